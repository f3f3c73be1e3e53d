//! Streams the contents of one file.

use std::io::Write;

use crate::base::ids::ChunkKind;
use crate::base::monitor::MonitorEvent;
use crate::browse::browse_context::{BrowseContext, root_of};
use crate::browse::content::{ContentWriteError, ContentWriter};
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::row::kind_name;
use crate::browse::stream::{self, StreamItem};
use crate::browse::walk::look_up;
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::lookup::show;
use crate::repo::tree::sqlite::{LOG_FORMATS, LOG_HEADER_BYTES, is_log};
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};

/// Writes the contents of the file `path` in `snapshot` to `out`, and returns its entry. The entry's `fault`
/// is set if the file was backed up incompletely, or is a database whose latest changes are in a separate
/// log. Each chunk is verified before it is written, and the first unreadable chunk is an error.
pub fn cat(
    context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    path: &SnapPath,
    out: &mut dyn Write,
) -> Result<TreeEntry, BrowseError> {
    let root = root_of(snapshot)?;
    let mut entry = match look_up(context, &root, path)? {
        Some(entry) if entry.kind == EntryKind::File => entry,
        Some(entry) => {
            return Err(BrowseError::NotFile { path: path.to_string(), kind: kind_name(entry.kind) });
        }
        None => return Err(BrowseError::NotFile { path: "/".into(), kind: kind_name(EntryKind::Dir) }),
    };
    write_file(context, &path.to_bytes(), &entry, out)?;
    warn_of_sqlite_log(context, &root, path, &mut entry)?;
    Ok(entry)
}

/// Warns, and sets `entry.fault`, if `entry` is an SQLite database whose latest changes are in a log beside
/// it.
pub fn warn_of_sqlite_log(
    context: &BrowseContext<'_>,
    root: &ChunkList,
    path: &SnapPath,
    entry: &mut TreeEntry,
) -> Result<(), BrowseError> {
    for (suffix, _) in LOG_FORMATS {
        let log_path = [&path.to_bytes()[..], suffix.as_bytes()].concat();
        let Ok(Some(log)) = look_up(context, root, &SnapPath::parse(&log_path)?) else { continue };
        if log.kind != EntryKind::File || log.size <= LOG_HEADER_BYTES {
            continue;
        }
        let first_id =
            context.repository.resolve_chunk_list(&log.chunks).ok().and_then(|ids| ids.first().copied());
        let first_chunk =
            first_id.and_then(|first| context.repository.read_chunk(ChunkKind::Data, &first).ok());
        if first_chunk.is_none_or(|start| is_log(&log_path, &start)) {
            let (database, log) = (show(&path.to_bytes()), show(&log_path));
            let text = format!(
                "{database}: the newest changes of this database are in {log}; `lifeboat restore` restores \
                 both"
            );
            context.monitor.event(MonitorEvent::Warning(&text));
            entry.fault.get_or_insert(text);
        }
    }
    Ok(())
}

/// Writes the contents of the file `entry`, whose path is `path`.
pub fn write_file(
    context: &BrowseContext<'_>,
    path: &[u8],
    entry: &TreeEntry,
    out: &mut dyn Write,
) -> Result<(), BrowseError> {
    context.monitor.event(MonitorEvent::Total { files: 1, bytes: entry.size });
    let mut body = ContentWriter::new(entry);
    stream::run::<()>(
        context,
        |feeder| {
            context.for_each_id(path, &entry.chunks, |id| {
                if feeder.push_chunk(id) { Ok(()) } else { Err(BrowseError::Interrupted) }
            })
        },
        |output| match output {
            StreamItem::Chunk(bytes) => {
                context.monitor.event(MonitorEvent::Advance { files: 0, bytes: bytes.len() as u64 });
                body.write(&bytes, out).map_err(|error| browse_error(error, path, entry))
            }
            StreamItem::Lost(_, source) => Err(BrowseError::Read { path: show(path), source }),
            StreamItem::Mark(()) => Ok(()),
        },
    )?;
    let missing_bytes = body.finish(out).map_err(|error| browse_error(error, path, entry))?;
    if missing_bytes > 0 {
        let (expected, actual) = (entry.size, entry.size - missing_bytes);
        return Err(BrowseError::LengthMismatch { path: show(path), expected, actual });
    }
    context.monitor.event(MonitorEvent::Advance { files: 1, bytes: 0 });
    out.flush().map_err(BrowseError::Output)?;
    warn_if_incomplete(context, path, entry);
    Ok(())
}

/// Warns if `entry` was not backed up completely.
pub(crate) fn warn_if_incomplete(context: &BrowseContext<'_>, path: &[u8], entry: &TreeEntry) {
    if let Some(fault) = &entry.fault {
        let text = format!("{}: it is incomplete in the snapshot: {fault}", show(path));
        context.monitor.event(MonitorEvent::Warning(&text));
    }
}

pub(super) fn browse_error(error: ContentWriteError, path: &[u8], entry: &TreeEntry) -> BrowseError {
    match error {
        ContentWriteError::Output(error) => BrowseError::Output(error),
        ContentWriteError::TooLong => BrowseError::LengthMismatch {
            path: show(path),
            expected: entry.size,
            actual: entry.size.saturating_add(1),
        },
    }
}
