//! Lists a directory, or everything below it.

use crate::browse::browse_context::{BrowseContext, root_of};
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::row::EntryRow;
use crate::browse::walk::{TolerantVisitor, UnreadableDirs, WalkControl, look_up, walk_below};
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::{EntryKind, TreeEntry};

/// Calls the callback for each entry of the directory `path` in name order, descending if `is_recursive`. If `path` is
/// a file, lists only that file. Returns the directories that could not be read.
pub fn list(
    context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    path: &SnapPath,
    is_recursive: bool,
    visit: &mut dyn FnMut(EntryRow) -> Result<(), BrowseError>,
) -> Result<UnreadableDirs, BrowseError> {
    let root = root_of(snapshot)?;
    let mut bytes = if path.is_root() { Vec::new() } else { path.to_bytes() };
    let mut unreadable = UnreadableDirs::default();
    let directory = match look_up(context, &root, path)? {
        None => root,
        Some(entry) if entry.kind == EntryKind::Dir => {
            unreadable.add_if_lost(None, &bytes, &entry);
            entry.chunks
        }
        Some(entry) => {
            visit(EntryRow::new(None, &bytes, &entry))?;
            return Ok(unreadable);
        }
    };
    let visit = |path: &[u8], entry: &mut TreeEntry| {
        visit(EntryRow::new(None, path, entry))?;
        Ok(if is_recursive { WalkControl::Descend } else { WalkControl::Skip })
    };
    walk_below(
        context,
        &mut bytes,
        &directory,
        None,
        &mut TolerantVisitor { visit, unreadable: &mut unreadable },
    )?;
    Ok(unreadable)
}
