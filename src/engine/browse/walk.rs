//! Walks a snapshot's tree depth-first in name order. An explicit stack avoids overflow on very deep trees.

use serde::Serialize;

use crate::base::error_kind::chain;
use crate::base::limits;
use crate::browse::browse_context::BrowseContext;
use crate::browse::directory::{DirectoryCursor, DirectoryReader, PartId};
use crate::browse::error::BrowseError;
use crate::browse::path::{SnapPath, push};
use crate::repo::tree::lookup::{self, LookupError, MissingPath, show, suggestion_text};
use crate::repo::tree::{ChunkList, EntryKind, FilePeek, TreeEntry};

/// How the walk continues after an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WalkControl {
    /// Continue, descending if the entry is a directory.
    Descend,
    /// Continue without descending.
    Skip,
}

/// Receives the entries of a walk. Paths start with `/`.
pub(crate) trait TreeVisitor {
    /// Called for each entry, parents first. May move fields out of a file's entry, but must leave a
    /// directory's chunks in place.
    fn visit_entry(&mut self, path: &[u8], entry: &mut TreeEntry) -> Result<WalkControl, BrowseError>;

    /// False to skip a part of the directory `path`, because a part with the same id was seen.
    fn wants_part(&mut self, _path: &[u8], _part_id: PartId) -> bool {
        true
    }

    /// False if this file may be skipped. It is asked before any entry of its part is passed.
    fn wants_file(&mut self, _file: FilePeek<'_>) -> bool {
        true
    }

    /// Called after everything readable below `directory`.
    fn leave_dir(&mut self, _path: &[u8], _directory: &TreeEntry) {}

    /// Called for an unreadable directory. The walk continues, unless this returns an error.
    fn on_unreadable(&mut self, error: BrowseError) -> Result<(), BrowseError> {
        Err(error)
    }
}

impl<F: FnMut(&[u8], &mut TreeEntry) -> Result<WalkControl, BrowseError>> TreeVisitor for F {
    fn visit_entry(&mut self, path: &[u8], entry: &mut TreeEntry) -> Result<WalkControl, BrowseError> {
        self(path, entry)
    }
}

/// A visitor that calls a closure, and records unreadable directories without stopping.
pub(crate) struct TolerantVisitor<'a, F> {
    /// Called for each entry.
    pub visit: F,
    pub unreadable: &'a mut UnreadableDirs,
}

impl<F: FnMut(&[u8], &mut TreeEntry) -> Result<WalkControl, BrowseError>> TreeVisitor
    for TolerantVisitor<'_, F>
{
    fn visit_entry(&mut self, path: &[u8], entry: &mut TreeEntry) -> Result<WalkControl, BrowseError> {
        let step = (self.visit)(path, entry)?;
        if step == WalkControl::Descend {
            self.unreadable.add_if_lost(None, path, entry);
        }
        Ok(step)
    }

    fn on_unreadable(&mut self, error: BrowseError) -> Result<(), BrowseError> {
        self.unreadable.add(None, &error);
        Ok(())
    }
}

/// Directories that were skipped because they cannot be read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct UnreadableDirs {
    pub count: u64,
    /// The first errors.
    pub reasons: Vec<String>,
}

impl UnreadableDirs {
    const REASONS_MAX: usize = 20;

    /// Adds the directories that another walk skipped.
    pub fn merge(&mut self, other: Self) {
        self.count += other.count;
        self.reasons.extend(other.reasons);
        self.reasons.truncate(Self::REASONS_MAX);
    }

    /// Records `entry` if it is a directory that only looks empty, because its contents were lost.
    pub(crate) fn add_if_lost(&mut self, snapshot: Option<&str>, path: &[u8], entry: &TreeEntry) {
        if entry.is_lost_directory() {
            self.add(snapshot, &BrowseError::DirectoryLost { path: show(path) });
        }
    }

    /// Records an unreadable directory. Pass the `snapshot` id when walking several snapshots.
    pub(crate) fn add(&mut self, snapshot: Option<&str>, error: &BrowseError) {
        self.count += 1;
        if self.reasons.len() < Self::REASONS_MAX {
            let origin = snapshot.map(|id| format!("{}:", id.get(..8).unwrap_or(id))).unwrap_or_default();
            self.reasons.push(format!("{origin}{}", chain(error)));
        }
    }
}

struct WalkFrame<'r> {
    /// `None` if the directory cannot be read.
    entries: Option<DirectoryCursor<'r>>,
    path_len: usize,
    directory: Option<TreeEntry>,
}

/// Finds the entry at `path` in the tree `root`, following links; `None` for the root, which has no entry.
pub fn look_up(
    context: &BrowseContext<'_>,
    root: &ChunkList,
    path: &SnapPath,
) -> Result<Option<TreeEntry>, BrowseError> {
    find(context, root, &path.to_bytes())
}

/// Like [`look_up`], but follows no link at all, and a missing path is `None` too.
pub fn look_up_no_follow(
    context: &BrowseContext<'_>,
    root: &ChunkList,
    path: &SnapPath,
) -> Result<Option<TreeEntry>, BrowseError> {
    let (mut parent_path, mut found) = (Vec::new(), None::<TreeEntry>);
    for name in path.names() {
        let tree = match &found {
            None if parent_path.is_empty() => root,
            Some(entry) if entry.is_lost_directory() => {
                return Err(BrowseError::DirectoryLost { path: show(&parent_path) });
            }
            Some(entry) if entry.kind == EntryKind::Dir => &entry.chunks,
            _ => return Ok(None),
        };
        found = DirectoryReader::open(context, &parent_path, tree)?.find(name)?;
        push(&mut parent_path, name);
    }
    Ok(found)
}

/// Like [`look_up`], but also follows a link at the end of `path`.
pub fn look_up_following(
    context: &BrowseContext<'_>,
    root: &ChunkList,
    path: &SnapPath,
) -> Result<Option<TreeEntry>, BrowseError> {
    find(context, root, &[&path.to_bytes()[..], b"/"].concat())
}

fn find(
    context: &BrowseContext<'_>,
    root: &ChunkList,
    path: &[u8],
) -> Result<Option<TreeEntry>, BrowseError> {
    let found = lookup::look_up_with_name(root, path, |above, list, name| {
        DirectoryReader::open(context, above, list)?.find_or_neighbours(name)
    });
    found.map(|found| found.entry).map_err(|error| match error {
        LookupError::Unreadable(error) => error,
        LookupError::Missing(MissingPath::NotFound { path, suggestions: near, link }) => {
            BrowseError::NotFound { path: show(&path), instead: suggestion_text(&near, link.as_ref()) }
        }
        LookupError::Missing(MissingPath::NotADirectory { path } | MissingPath::SymlinkLoop { path }) => {
            BrowseError::NotDirectory { path: show(&path) }
        }
    })
}

/// Calls `visitor` for the entry at `start` and everything below it; the root itself is not passed.
pub(crate) fn walk(
    context: &BrowseContext<'_>,
    root: &ChunkList,
    start: &SnapPath,
    visitor: &mut dyn TreeVisitor,
) -> Result<(), BrowseError> {
    let Some(mut entry) = look_up(context, root, start)? else {
        return walk_below(context, &mut Vec::new(), root, None, visitor);
    };
    let mut path = start.to_bytes();
    match visitor.visit_entry(&path, &mut entry)? {
        WalkControl::Descend if entry.kind == EntryKind::Dir => {
            let list = entry.chunks.clone();
            walk_below(context, &mut path, &list, Some(entry), visitor)
        }
        _ => Ok(()),
    }
}

/// Calls `visitor` for everything below the directory `path`, whose tree is `list`.
pub(crate) fn walk_below(
    context: &BrowseContext<'_>,
    path: &mut Vec<u8>,
    list: &ChunkList,
    directory: Option<TreeEntry>,
    visitor: &mut dyn TreeVisitor,
) -> Result<(), BrowseError> {
    let entries = Some(DirectoryReader::open(context, path, list)?.entries());
    let mut stack = vec![WalkFrame { entries, path_len: path.len(), directory }];
    while let Some((frame, ancestors)) = stack.split_last_mut() {
        path.truncate(frame.path_len);
        let next = match frame.entries.as_mut().map_or(Ok(None), |entries| next_entry(entries, path, visitor))
        {
            Err(error) if error.is_localized_damage() && !ancestors.is_empty() => {
                visitor.on_unreadable(error).map(|()| None)?
            }
            next => next?,
        };
        let Some(mut entry) = next else {
            if let Some(directory) = &frame.directory {
                visitor.leave_dir(path, directory);
            }
            stack.pop();
            continue;
        };
        context.check_interrupt()?;
        push(path, &entry.name);
        match visitor.visit_entry(path, &mut entry)? {
            WalkControl::Descend if entry.kind == EntryKind::Dir => {
                let read = if stack.len() >= limits::TREE_DEPTH_MAX {
                    Err(BrowseError::TooDeep { path: show(path) })
                } else {
                    DirectoryReader::open(context, path, &entry.chunks)
                };
                let entries = match read {
                    Err(error) if error.is_localized_damage() => {
                        visitor.on_unreadable(error)?;
                        None
                    }
                    read => Some(read?.entries()),
                };
                stack.push(WalkFrame { entries, path_len: path.len(), directory: Some(entry) });
            }
            _ => {}
        }
    }
    Ok(())
}

fn next_entry(
    entries: &mut DirectoryCursor<'_>,
    path: &[u8],
    visitor: &mut dyn TreeVisitor,
) -> Result<Option<TreeEntry>, BrowseError> {
    while let Some(part_id) = entries.next_part() {
        if visitor.wants_part(path, part_id) {
            entries.read_part(&mut |file| visitor.wants_file(file))?;
        } else {
            entries.skip_part();
        }
    }
    Ok(entries.take())
}
