//! Imports a tar archive as one snapshot. The archive is read once, so it may be a pipe.
//!
//! Contents are stored as they pass; only the entries are kept until the end. An archive that cannot be
//! read to its end gives no snapshot, because nobody could tell what is missing from it.

pub mod entry;
mod header;
pub mod members;
mod nodes;
mod tree;
mod unpack;

use std::io::{self, BufRead as _, BufReader, Read};

use crate::base::ids::ChunkKind;
use crate::base::limits;
use crate::base::monitor::{Interrupt, MonitorEvent};
use crate::base::time::Timestamp;
use crate::remake::RemakeContext;
use crate::remake::error::RemakeError;
use crate::remake::import::error::ImportError;
use crate::remake::import::history::ImportHistory;
use crate::remake::import::tar::entry::ParsedMember;
use crate::remake::import::tar::members::{TarMember, TarReader};
use crate::remake::import::tar::tree::TarTree;
use crate::remake::import::trees::ImportTotals;
use crate::remake::import::{ImportOutcome, ImportStatus, identity, record};
use crate::remake::sink::{ChunkSink, with_sink};
use crate::remake::target::RemakeTarget;
use crate::repo::open::Repository;
use crate::repo::snapshot::{ImportSource, Snapshot};
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::sys::meta::owners::OwnerCache;

/// Bytes that are read before chunks are cut.
const CUT_BYTES: u64 = 4 << 20;

pub struct TarImportOptions {
    /// For messages, and for the snapshot's record.
    pub name: String,
    /// The directory that the archive's top becomes in the snapshot.
    pub top: Vec<u8>,
    pub host: String,
    pub tags: Vec<String>,
    /// By default, that of the newest member that is not dated in the future.
    pub time: Option<Timestamp>,
}

/// Imports `archive`, unless that was done before; returns the snapshot's time too. `open` gives its bytes, and is
/// called again if a garbage collection invalidates the import.
pub fn import<'i>(
    repository: Repository,
    archive: &TarImportOptions,
    mut open: impl FnMut() -> io::Result<Box<dyn Read + 'i>>,
    context: &RemakeContext<'_>,
    interrupt: &Interrupt,
) -> Result<(ImportOutcome, Timestamp), RemakeError> {
    let mut known = ImportHistory::read(&repository, context.clock.now())?;
    let mut target = RemakeTarget::new(repository, context);
    let mut read = None;
    let made = target.commit(&archive.host, |session| {
        let input = open().map_err(|source| ImportError::Open { name: archive.name.clone(), source })?;
        let members = TarReader::new(unpack::open(input, &archive.name)?);
        let (snapshot, totals) = with_sink(session, context.threads, |sink| {
            let (tree, lost, newest) = (TarTree::new(&archive.top), ImportTotals::default(), None);
            TarImport { archive, members, sink, context, interrupt, tree, lost, newest }.read()
        })?;
        let identity = snapshot.imported.as_ref().map(|mark| mark.identity.as_str()).unwrap_or_default();
        // The user asked for this archive explicitly, so one that was forgotten is imported again.
        let earlier = known.at_least_as_good(identity, snapshot.faults);
        read = Some((totals, earlier, snapshot.time));
        Ok(earlier.is_none().then_some(snapshot))
    });
    let made = made.map_err(|error| if interrupt.is_set() { RemakeError::Interrupted } else { error })?;
    let (totals, earlier, time) = read.ok_or(RemakeError::Interrupted)?;
    let Some(new) = made else {
        return Ok((
            totals.outcome(
                if totals.lost == 0 { ImportStatus::Present } else { ImportStatus::Incomplete },
                earlier,
                0,
            ),
            time,
        ));
    };
    let outcome = totals.outcome(ImportStatus::Imported, Some(new.id), new.statistics.stored_bytes);
    known.replace(new);
    target.forget(known.take_superseded())?;
    Ok((outcome, time))
}

struct TarImport<'r, 's, R> {
    archive: &'r TarImportOptions,
    members: TarReader<R>,
    sink: &'r mut ChunkSink<'s>,
    context: &'r RemakeContext<'r>,
    interrupt: &'r Interrupt,
    tree: TarTree,
    /// Members that are left out.
    lost: ImportTotals,
    newest: Option<Timestamp>,
}

impl<R: Read> TarImport<'_, '_, R> {
    fn read(mut self) -> Result<(Snapshot, ImportTotals), RemakeError> {
        let TarImportOptions { name, host, tags, time, .. } = self.archive;
        self.read_members().map_err(|source| ImportError::Archive { name: name.clone(), source })?;
        if self.tree.members == 0 && self.lost.lost == 0 {
            return Err(ImportError::Empty { name: name.clone() }.into());
        }
        if self.members.has_trailer {
            self.lost.add_loss(
                b"",
                "trailing data after the end of the archive was skipped".into(),
                false,
            );
        }
        let time = time.or(self.newest).unwrap_or_default();
        let (root, mut totals) = self.tree.store(time, self.sink)?;
        totals.take_losses(self.lost);
        let identity = identity(host, time, &[b"tar", &root.key(b"")]);
        let mark = ImportSource { from: "tar".into(), name: name.clone(), identity };
        let snapshot = totals.complete(record(host, time, tags, mark), &root);
        Ok((Snapshot { sources: self.tree.sources(), ..snapshot }, totals))
    }

    fn read_members(&mut self) -> io::Result<()> {
        let (owners, now) = (OwnerCache::new(), self.context.clock.now());
        while let Some(member) = self.members.next_member()? {
            self.check_interrupt()?;
            let path = entry::path(&member);
            let taken = match entry::parse_member(&member, &owners) {
                Ok(ParsedMember::Entry(mut entry)) => {
                    if entry.kind == EntryKind::File {
                        self.contents(&member, &mut entry)?;
                    } else if self.lacks_listed(&member, &path)? {
                        entry.fault = Some("the archive is incremental, and lacks this directory's unchanged or excluded files".into());
                    }
                    self.newest = self.newest.max(Some(entry.mtime).filter(|time| *time <= now));
                    self.tree.insert(&path, *entry)
                }
                Ok(ParsedMember::Link(target)) => self.tree.link(&path, &target),
                Ok(ParsedMember::Label) => Ok(()),
                Err(why) => Err(why),
            };
            if let Err(why) = taken {
                self.lost.add_loss(&self.tree.shown(&path), format!("skipped: {why}"), false);
            }
        }
        Ok(())
    }

    /// Whether `member` is a directory of an incremental archive, and lists a file that no earlier member has.
    fn lacks_listed(&mut self, member: &TarMember, path: &[u8]) -> io::Result<bool> {
        let list: &mut dyn Read = match member.records.get("GNU.dumpdir") {
            Some(list) => &mut { list },
            None if member.header.kind() == b'D' => &mut self.members,
            None => return Ok(false),
        };
        // Each name ends with a NUL, and begins with `N` if its file is not in the archive.
        let mut list = BufReader::new(list);
        loop {
            let mut item = Vec::new();
            list.by_ref().take(limits::NAME_MAX_BYTES as u64 + 2).read_until(0, &mut item)?;
            match &item[..] {
                [] => return Ok(false),
                [b'N', name @ .., 0] if self.tree.find(&[path, b"/", name].concat()).is_none() => {
                    return Ok(true);
                }
                _ => {}
            }
        }
    }

    fn check_interrupt(&self) -> io::Result<()> {
        if self.interrupt.is_set() { Err(io::Error::other("interrupted")) } else { Ok(()) }
    }

    /// Stores the data of a file. Holes beyond the limit of an entry are stored as zeros.
    fn contents(&mut self, member: &TarMember, entry: &mut TreeEntry) -> io::Result<()> {
        let (mut buffer, mut ids, mut end) = (Vec::new(), Vec::new(), 0);
        for (offset, len) in member.extents.iter().copied().chain([(member.size, 0)]) {
            let (mut zeros, mut data) = (offset - end, len);
            if zeros > 0 && entry.holes.len() < limits::HOLES_MAX {
                entry.holes.push((end, std::mem::take(&mut zeros)));
            }
            while zeros + data > 0 {
                self.check_interrupt()?;
                let source: &mut dyn Read = if zeros > 0 { &mut io::repeat(0) } else { &mut self.members };
                let left = if zeros > 0 { &mut zeros } else { &mut data };
                let bytes = CUT_BYTES.min(*left);
                buffer.reserve(bytes as usize);
                source.take(bytes).read_to_end(&mut buffer)?;
                *left -= bytes;
                self.context.monitor.event(MonitorEvent::Advance { files: 0, bytes });
                ids.extend(self.sink.cut(ChunkKind::Data, &mut buffer, false));
            }
            end = offset + len;
        }
        ids.extend(self.sink.cut(ChunkKind::Data, &mut buffer, true));
        entry.chunks = self.sink.list(ids);
        self.context.monitor.event(MonitorEvent::Advance { files: 1, bytes: 0 });
        Ok(())
    }
}
