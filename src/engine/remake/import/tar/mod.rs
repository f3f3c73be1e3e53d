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
use crate::remake::import::{ImportOutcome, ImportStatus, hash_identity, new_snapshot_record};
use crate::remake::sink::{ChunkSink, with_sink};
use crate::remake::target::RemakeTarget;
use crate::repo::open::Repository;
use crate::repo::snapshot::{ImportSource, Snapshot};
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::sys::meta::owners::OwnerCache;

/// Bytes that are read before chunks are cut.
const CHUNKING_BUFFER_BYTES: u64 = 4 << 20;

pub struct TarImportOptions {
    /// For messages, and for the snapshot's record.
    pub name: String,
    /// The directory that the archive's top becomes in the snapshot.
    pub root_path: Vec<u8>,
    pub host: String,
    pub tags: Vec<String>,
    /// By default, that of the newest member that is not dated in the future.
    pub time: Option<Timestamp>,
}

/// Imports `options`, unless that was done before; returns the snapshot's time too. `open` gives its bytes, and is
/// called again if a garbage collection invalidates the import.
pub fn import<'i>(
    repository: Repository,
    options: &TarImportOptions,
    mut open: impl FnMut() -> io::Result<Box<dyn Read + 'i>>,
    context: &RemakeContext<'_>,
    interrupt: &Interrupt,
) -> Result<(ImportOutcome, Timestamp), RemakeError> {
    let mut history = ImportHistory::read(&repository, context.clock.now())?;
    let mut target = RemakeTarget::new(repository, context);
    let mut read_result = None;
    let committed = target.commit(&options.host, |session| {
        let input = open().map_err(|source| ImportError::Open { name: options.name.clone(), source })?;
        let members = TarReader::new(unpack::open(input, &options.name)?);
        let (snapshot, totals) = with_sink(session, context.threads, |sink| {
            let (tree, lost, newest) = (TarTree::new(&options.root_path), ImportTotals::default(), None);
            TarImport { options, members, sink, context, interrupt, tree, lost, newest }.read()
        })?;
        let identity = snapshot.imported.as_ref().map(|mark| mark.identity.as_str()).unwrap_or_default();
        // The user asked for this archive explicitly, so one that was forgotten is imported again.
        let earlier = history.find_at_least_as_good(identity, snapshot.faults);
        read_result = Some((totals, earlier, snapshot.time));
        Ok(earlier.is_none().then_some(snapshot))
    });
    let committed =
        committed.map_err(|error| if interrupt.is_set() { RemakeError::Interrupted } else { error })?;
    let (totals, earlier, time) = read_result.ok_or(RemakeError::Interrupted)?;
    let Some(new) = committed else {
        return Ok((
            totals.outcome(
                if totals.lost_count == 0 { ImportStatus::Present } else { ImportStatus::Incomplete },
                earlier,
                0,
            ),
            time,
        ));
    };
    let outcome = totals.outcome(ImportStatus::Imported, Some(new.id), new.statistics.stored_bytes);
    history.replace(new);
    target.forget(history.take_superseded())?;
    Ok((outcome, time))
}

struct TarImport<'r, 's, R> {
    options: &'r TarImportOptions,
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
        let TarImportOptions { name, host, tags, time, .. } = self.options;
        self.read_members().map_err(|source| ImportError::Archive { name: name.clone(), source })?;
        if self.tree.member_count == 0 && self.lost.lost_count == 0 {
            return Err(ImportError::Empty { name: name.clone() }.into());
        }
        if self.members.has_trailer {
            self.lost.add_loss(b"", "trailing data after the end of the archive was skipped".into(), false);
        }
        let time = time.or(self.newest).unwrap_or_default();
        let (root, mut totals) = self.tree.store(time, self.sink)?;
        totals.take_losses(self.lost);
        let identity = hash_identity(host, time, &[b"tar", &root.key(b"")]);
        let import_source = ImportSource { from: "tar".into(), name: name.clone(), identity };
        let snapshot = totals.complete_snapshot(new_snapshot_record(host, time, tags, import_source), &root);
        Ok((Snapshot { sources: self.tree.sources(), ..snapshot }, totals))
    }

    fn read_members(&mut self) -> io::Result<()> {
        let (owners, now) = (OwnerCache::new(), self.context.clock.now());
        while let Some(member) = self.members.next_member()? {
            self.check_interrupt()?;
            let path = entry::path(&member);
            let result = match entry::parse_member(&member, &owners) {
                Ok(ParsedMember::Entry(mut entry)) => {
                    if entry.kind == EntryKind::File {
                        self.store_contents(&member, &mut entry)?;
                    } else if self.lists_missing_file(&member, &path)? {
                        entry.fault = Some("the archive is incremental, and lacks this directory's unchanged or excluded files".into());
                    }
                    self.newest = self.newest.max(Some(entry.mtime).filter(|time| *time <= now));
                    self.tree.insert(&path, *entry)
                }
                Ok(ParsedMember::Link(target)) => self.tree.link(&path, &target),
                Ok(ParsedMember::Label) => Ok(()),
                Err(why) => Err(why),
            };
            if let Err(why) = result {
                self.lost.add_loss(&self.tree.snapshot_path(&path), format!("skipped: {why}"), false);
            }
        }
        Ok(())
    }

    /// Whether `member` is a directory of an incremental archive, and lists a file that no earlier member has.
    fn lists_missing_file(&mut self, member: &TarMember, path: &[u8]) -> io::Result<bool> {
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
    fn store_contents(&mut self, member: &TarMember, entry: &mut TreeEntry) -> io::Result<()> {
        let (mut buffer, mut ids, mut end) = (Vec::new(), Vec::new(), 0);
        for (offset, len) in member.extents.iter().copied().chain([(member.size, 0)]) {
            let (mut zeros, mut data) = (offset - end, len);
            if zeros > 0 && entry.holes.len() < limits::HOLES_MAX {
                entry.holes.push((end, std::mem::take(&mut zeros)));
            }
            while zeros + data > 0 {
                self.check_interrupt()?;
                let source: &mut dyn Read = if zeros > 0 { &mut io::repeat(0) } else { &mut self.members };
                let remaining = if zeros > 0 { &mut zeros } else { &mut data };
                let bytes = CHUNKING_BUFFER_BYTES.min(*remaining);
                buffer.reserve(bytes as usize);
                source.take(bytes).read_to_end(&mut buffer)?;
                *remaining -= bytes;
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
