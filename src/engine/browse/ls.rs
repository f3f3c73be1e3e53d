//! Lists a directory, or everything below it.

use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::reading::{Reading, root_of};
use crate::browse::row::Row;
use crate::browse::walk::{Step, TolerantVisitor, Unreadable, look_up, walk_below};
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::{Entry, EntryKind};

/// Calls the callback for each entry of the directory `path` in name order, descending if `is_recursive`. If `path` is
/// a file, lists only that file. Returns the directories that could not be read.
pub fn list(
    reading: &Reading<'_>,
    snapshot: &Snapshot,
    path: &SnapPath,
    is_recursive: bool,
    see: &mut dyn FnMut(Row) -> Result<(), BrowseError>,
) -> Result<Unreadable, BrowseError> {
    let root = root_of(snapshot)?;
    let mut bytes = if path.is_root() { Vec::new() } else { path.to_bytes() };
    let mut unreadable = Unreadable::default();
    let directory = match look_up(reading, &root, path)? {
        None => root,
        Some(entry) if entry.kind == EntryKind::Dir => {
            unreadable.add_if_lost(None, &bytes, &entry);
            entry.chunks
        }
        Some(entry) => {
            see(Row::new(None, &bytes, &entry))?;
            return Ok(unreadable);
        }
    };
    let see = |path: &[u8], entry: &mut Entry| {
        see(Row::new(None, path, entry))?;
        Ok(if is_recursive { Step::Into } else { Step::Over })
    };
    walk_below(
        reading,
        &mut bytes,
        &directory,
        None,
        &mut TolerantVisitor { see, unreadable: &mut unreadable },
    )?;
    Ok(unreadable)
}
