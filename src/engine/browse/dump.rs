//! Streams a directory as a tar archive, or a file as it is.
//!
//! Sparse files are written in full. Sockets are skipped with a warning, because tar does not support them. A
//! lost chunk does not abort the archive: the header has already given the file's length, so lost data is
//! replaced with zeros and the report names the file.

use std::io::Write;

use serde::Serialize;

use crate::base::error_kind::ErrorKind;
use crate::base::monitor::MonitorEvent;
use crate::browse::archive::members::{ArchiveMember, MemberFeeder};
use crate::browse::browse_context::{BrowseContext, root_of};
use crate::browse::cat::{warn_if_incomplete, warn_of_sqlite_log, write_file};
use crate::browse::content::{ContentWriteError, ContentWriter, write_zeros};
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::stream::{self, ChunkFeeder, StreamItem};
use crate::browse::tar_header::{end_blocks, member_header, padding_len};
use crate::browse::walk::{TolerantVisitor, UnreadableDirs, look_up, walk};
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::lookup::show;
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};

const DUMP_SCHEMA: &str = "lifeboat.dump/1";
/// Maximum number of damaged files listed by name; all are counted.
const LISTED_MAX: usize = 1000;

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
    pub unreadable: UnreadableDirs,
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

    fn record_incomplete(&mut self, path: &[u8], entry: &TreeEntry) {
        let Some(fault) = &entry.fault else { return };
        self.incomplete += 1;
        if self.incomplete_entries.len() < LISTED_MAX {
            self.incomplete_entries.push((show(path), fault.clone()));
        }
    }
}

/// Writes `path` of `snapshot` to `out`: a file's contents, anything else as a tar archive.
pub fn dump(
    context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    path: &SnapPath,
    out: &mut dyn Write,
) -> Result<DumpReport, BrowseError> {
    let root = root_of(snapshot)?;
    if let Some(mut entry) = look_up(context, &root, path)?
        && entry.kind == EntryKind::File
    {
        write_file(context, &path.to_bytes(), &entry, out)?;
        warn_of_sqlite_log(context, &root, path, &mut entry)?;
        let mut report = DumpReport { entries: 1, content_bytes: entry.size, ..DumpReport::new() };
        report.record_incomplete(&path.to_bytes(), &entry);
        return Ok(report);
    }
    dump_tar(context, &root, path, out)
}

/// Writes everything at and below `path` of the tree `root` as a tar archive.
fn dump_tar(
    context: &BrowseContext<'_>,
    root: &ChunkList,
    path: &SnapPath,
    out: &mut dyn Write,
) -> Result<DumpReport, BrowseError> {
    let mut archive = TarDumper { out, context: *context, open_member: None, report: DumpReport::new() };
    let mut unreadable = UnreadableDirs::default();
    let walk = |feeder: &mut ChunkFeeder<'_, ArchiveMember>| {
        feed_entries(context, root, path, feeder, &mut unreadable)
    };
    stream::run(context, walk, |output| archive.consume(output))?;
    Ok(DumpReport { unreadable, ..archive.finish()? })
}

/// Walks the tree, and feeds a mark for each entry, followed by its chunks.
fn feed_entries(
    context: &BrowseContext<'_>,
    root: &ChunkList,
    start: &SnapPath,
    feeder: &mut ChunkFeeder<'_, ArchiveMember>,
    unreadable: &mut UnreadableDirs,
) -> Result<(), BrowseError> {
    let mut members = MemberFeeder::new(context, feeder, true);
    let visit = |path: &[u8], entry: &mut TreeEntry| members.feed(path, entry);
    walk(context, root, start, &mut TolerantVisitor { visit, unreadable })
}

struct TarDumper<'a, 'r> {
    out: &'a mut dyn Write,
    context: BrowseContext<'r>,
    open_member: Option<OpenMember>,
    report: DumpReport,
}

/// The file whose contents are being written.
struct OpenMember {
    path: Vec<u8>,
    size: u64,
    body: ContentWriter,
    damage: Option<String>,
    /// True if the position of the next chunk is unknown, so that nothing more can be written.
    is_position_lost: bool,
}

impl TarDumper<'_, '_> {
    fn consume(&mut self, output: StreamItem<ArchiveMember>) -> Result<(), BrowseError> {
        match output {
            StreamItem::Mark(member) => {
                self.close()?;
                self.begin(member)
            }
            StreamItem::Chunk(bytes) => {
                self.context.monitor.event(MonitorEvent::Advance { files: 0, bytes: bytes.len() as u64 });
                let Some(open) = self.open_member.as_mut().filter(|open| !open.is_position_lost) else {
                    return Ok(());
                };
                let written = open.body.write(&bytes, self.out);
                open.handle_write(written)
            }
            StreamItem::Lost(len, error) if error.kind() == ErrorKind::Damage => {
                let Some(open) = &mut self.open_member else { return Ok(()) };
                open.damage.get_or_insert_with(|| error.to_string());
                match len {
                    Some(len) if !open.is_position_lost => {
                        let written = open.body.write_lost(u64::from(len), self.out);
                        open.handle_write(written)
                    }
                    _ => {
                        open.is_position_lost = true;
                        Ok(())
                    }
                }
            }
            // A permission error or an unreachable store is not damage to this file, so abort.
            StreamItem::Lost(_, source) => {
                let path = self.open_member.as_ref().map_or_else(String::new, |open| show(&open.path));
                Err(BrowseError::Read { path, source })
            }
        }
    }

    fn begin(&mut self, member: ArchiveMember) -> Result<(), BrowseError> {
        let ArchiveMember { path, entry, hard_link_target: link_to } = member;
        self.context.monitor.event(MonitorEvent::CurrentItem(&show(&path)));
        let Some(header) = member_header(&path, &entry, link_to.as_deref()) else {
            let text = format!("{}: socket skipped: tar archives cannot store sockets", show(&path));
            self.context.monitor.event(MonitorEvent::Warning(&text));
            self.report.sockets += 1;
            return Ok(());
        };
        warn_if_incomplete(&self.context, &path, &entry);
        self.report.record_incomplete(&path, &entry);
        self.out.write_all(&header).map_err(BrowseError::Output)?;
        self.report.entries += 1;
        if entry.kind == EntryKind::File && link_to.is_none() {
            let body = ContentWriter::new(&entry);
            self.open_member =
                Some(OpenMember { path, size: entry.size, body, damage: None, is_position_lost: false });
        }
        Ok(())
    }

    fn close(&mut self) -> Result<(), BrowseError> {
        let Some(mut member) = self.open_member.take() else { return Ok(()) };
        let missing_bytes =
            member.body.finish(self.out).or_else(|error| member.handle_write(Err(error)).map(|()| 0))?;
        if missing_bytes > 0 {
            member.damage.get_or_insert_with(|| format!("{missing_bytes} bytes of its contents are missing"));
        }
        member.body.pad_with_zeros(self.out).map_err(BrowseError::Output)?;
        write_zeros(padding_len(member.size), self.out).map_err(BrowseError::Output)?;
        self.report.content_bytes = self.report.content_bytes.saturating_add(member.size);
        self.context.monitor.event(MonitorEvent::Advance { files: 1, bytes: 0 });
        if let Some(reason) = member.damage {
            let path = show(&member.path);
            self.context.monitor.event(MonitorEvent::Warning(&format!(
                "{path}: {reason}; the missing data is filled with zeros"
            )));
            self.report.damaged += 1;
            if self.report.damaged_files.len() < LISTED_MAX {
                self.report.damaged_files.push((path, reason));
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

impl OpenMember {
    /// Handles a write result: excess data marks the file as damaged; an output error aborts the dump.
    fn handle_write(&mut self, result: Result<(), ContentWriteError>) -> Result<(), BrowseError> {
        match result {
            Ok(()) => Ok(()),
            Err(ContentWriteError::Output(error)) => Err(BrowseError::Output(error)),
            Err(ContentWriteError::TooLong) => {
                self.damage.get_or_insert_with(|| "its chunks are longer than the file".to_owned());
                self.is_position_lost = true;
                Ok(())
            }
        }
    }
}
