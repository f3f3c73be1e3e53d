//! Streams a directory as a tar archive, or a file as it is.
//!
//! Sparse files are written in full. Sockets are skipped with a warning, because tar does not support them. A
//! lost chunk does not abort the archive: the header has already given the file's length, so lost data is
//! replaced with zeros and the report names the file.

use std::io::Write;

use serde::Serialize;

use crate::base::error_kind::ErrorKind;
use crate::base::monitor::Event;
use crate::browse::archive::members::{Member, Members};
use crate::browse::cat::{note_log, warn_of_fault, write_file};
use crate::browse::content::{Body, BodyError, write_zeros};
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::reading::{Reading, root_of};
use crate::browse::stream::{self, Feeder, Output};
use crate::browse::tar_header::{end_blocks, member_header, padding_len};
use crate::browse::walk::{TolerantVisitor, Unreadable, look_up, walk};
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::lookup::show;
use crate::repo::tree::{ChunkList, Entry, EntryKind};

const DUMP_SCHEMA: &str = "lifeboat.dump/1";
/// Maximum number of damaged files listed by name; all are counted.
const NAMED_MAX: usize = 1000;

#[derive(Clone, Debug, Default, Serialize)]
pub struct DumpReport {
    pub schema: &'static str,
    pub entries: u64,
    pub content_bytes: u64,
    /// Sockets left out.
    pub sockets: u64,
    /// Entries that were not backed up completely.
    pub incomplete: u64,
    /// The first incomplete entries, with the reasons.
    pub incomplete_entries: Vec<(String, String)>,
    /// Files with incomplete contents.
    pub damaged: u64,
    /// The first damaged files, with the reasons.
    pub damaged_files: Vec<(String, String)>,
    /// Directories whose contents could not be read.
    pub unreadable: Unreadable,
}

impl DumpReport {
    /// `Damage` if stored contents were lost; `Partial` if the backup itself was incomplete.
    pub fn failure(&self) -> Option<ErrorKind> {
        match (self.damaged, self.incomplete) {
            (0, 0) => None,
            (0, _) => Some(ErrorKind::Partial),
            _ => Some(ErrorKind::Damage),
        }
    }

    fn new() -> Self {
        Self { schema: DUMP_SCHEMA, ..Self::default() }
    }

    fn note_fault(&mut self, path: &[u8], entry: &Entry) {
        let Some(fault) = &entry.fault else { return };
        self.incomplete += 1;
        if self.incomplete_entries.len() < NAMED_MAX {
            self.incomplete_entries.push((show(path), fault.clone()));
        }
    }
}

/// Writes `path` of `snapshot` to `out`: a file's contents, anything else as a tar archive.
pub fn dump(
    reading: &Reading<'_>,
    snapshot: &Snapshot,
    path: &SnapPath,
    out: &mut dyn Write,
) -> Result<DumpReport, BrowseError> {
    let root = root_of(snapshot)?;
    if let Some(mut entry) = look_up(reading, &root, path)?
        && entry.kind == EntryKind::File
    {
        write_file(reading, &path.to_bytes(), &entry, out)?;
        note_log(reading, &root, path, &mut entry)?;
        let mut report = DumpReport { entries: 1, content_bytes: entry.size, ..DumpReport::new() };
        report.note_fault(&path.to_bytes(), &entry);
        return Ok(report);
    }
    dump_tar(reading, &root, path, out)
}

/// Writes everything at and below `path` of the tree `root` as a tar archive.
fn dump_tar(
    reading: &Reading<'_>,
    root: &ChunkList,
    path: &SnapPath,
    out: &mut dyn Write,
) -> Result<DumpReport, BrowseError> {
    let mut archive = Archive { out, reading: *reading, open: None, report: DumpReport::new() };
    let mut unreadable = Unreadable::default();
    let walk = |feeder: &mut Feeder<'_, Member>| feed(reading, root, path, feeder, &mut unreadable);
    stream::run(reading, walk, |output| archive.take(output))?;
    Ok(DumpReport { unreadable, ..archive.finish()? })
}

/// Walks the tree, and feeds a mark for each entry, followed by its chunks.
fn feed(
    reading: &Reading<'_>,
    root: &ChunkList,
    start: &SnapPath,
    feeder: &mut Feeder<'_, Member>,
    unreadable: &mut Unreadable,
) -> Result<(), BrowseError> {
    let mut members = Members::new(reading, feeder, true);
    let see = |path: &[u8], entry: &mut Entry| members.feed(path, entry);
    walk(reading, root, start, &mut TolerantVisitor { see, unreadable })
}

struct Archive<'a, 'r> {
    out: &'a mut dyn Write,
    reading: Reading<'r>,
    open: Option<Open>,
    report: DumpReport,
}

/// The file whose contents are being written.
struct Open {
    path: Vec<u8>,
    size: u64,
    body: Body,
    damage: Option<String>,
    /// True if the position of the next chunk is unknown, so that nothing more can be written.
    is_lost: bool,
}

impl Archive<'_, '_> {
    fn take(&mut self, output: Output<Member>) -> Result<(), BrowseError> {
        match output {
            Output::Mark(member) => {
                self.close()?;
                self.begin(member)
            }
            Output::Chunk(bytes) => {
                self.reading.monitor.event(Event::Advance { files: 0, bytes: bytes.len() as u64 });
                let Some(open) = self.open.as_mut().filter(|open| !open.is_lost) else { return Ok(()) };
                let written = open.body.write(&bytes, self.out);
                open.handle_write(written)
            }
            Output::Lost(len, error) if error.kind() == ErrorKind::Damage => {
                let Some(open) = &mut self.open else { return Ok(()) };
                open.damage.get_or_insert_with(|| error.to_string());
                match len {
                    Some(len) if !open.is_lost => {
                        let written = open.body.write_lost(u64::from(len), self.out);
                        open.handle_write(written)
                    }
                    _ => {
                        open.is_lost = true;
                        Ok(())
                    }
                }
            }
            // A permission error or an unreachable store is not damage to this file, so abort.
            Output::Lost(_, source) => {
                let path = self.open.as_ref().map_or_else(String::new, |open| show(&open.path));
                Err(BrowseError::Read { path, source })
            }
        }
    }

    fn begin(&mut self, member: Member) -> Result<(), BrowseError> {
        let Member { path, entry, link_to } = member;
        self.reading.monitor.event(Event::Current(&show(&path)));
        let Some(header) = member_header(&path, &entry, link_to.as_deref()) else {
            let text = format!("{}: a socket, which a tar archive cannot hold, is left out", show(&path));
            self.reading.monitor.event(Event::Warning(&text));
            self.report.sockets += 1;
            return Ok(());
        };
        warn_of_fault(&self.reading, &path, &entry);
        self.report.note_fault(&path, &entry);
        self.out.write_all(&header).map_err(BrowseError::Output)?;
        self.report.entries += 1;
        if entry.kind == EntryKind::File && link_to.is_none() {
            let body = Body::new(&entry);
            self.open = Some(Open { path, size: entry.size, body, damage: None, is_lost: false });
        }
        Ok(())
    }

    fn close(&mut self) -> Result<(), BrowseError> {
        let Some(mut open) = self.open.take() else { return Ok(()) };
        let left = open.body.finish(self.out).or_else(|error| open.handle_write(Err(error)).map(|()| 0))?;
        if left > 0 {
            open.damage.get_or_insert_with(|| format!("{left} bytes of its contents are missing"));
        }
        open.body.fill(self.out).map_err(BrowseError::Output)?;
        write_zeros(padding_len(open.size), self.out).map_err(BrowseError::Output)?;
        self.report.content_bytes = self.report.content_bytes.saturating_add(open.size);
        self.reading.monitor.event(Event::Advance { files: 1, bytes: 0 });
        if let Some(why) = open.damage {
            let path = show(&open.path);
            self.reading.monitor.event(Event::Warning(&format!("{path}: {why}; it is filled with zeros")));
            self.report.damaged += 1;
            if self.report.damaged_files.len() < NAMED_MAX {
                self.report.damaged_files.push((path, why));
            }
        }
        Ok(())
    }

    fn finish(mut self) -> Result<DumpReport, BrowseError> {
        self.close()?;
        self.out.write_all(&end_blocks()).map_err(BrowseError::Output)?;
        self.out.flush().map_err(BrowseError::Output)?;
        Ok(self.report)
    }
}

impl Open {
    /// Handles a write result: excess data marks the file as damaged; an output error aborts the dump.
    fn handle_write(&mut self, written: Result<(), BodyError>) -> Result<(), BrowseError> {
        match written {
            Ok(()) => Ok(()),
            Err(BodyError::Output(error)) => Err(BrowseError::Output(error)),
            Err(BodyError::TooLong) => {
                self.damage.get_or_insert_with(|| "its chunks are longer than the file".to_owned());
                self.is_lost = true;
                Ok(())
            }
        }
    }
}
