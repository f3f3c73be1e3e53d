//! Compares two snapshots, or a snapshot and the live tree that `diff_live` provides.
//!
//! Both trees are walked side by side. If a directory has the same tree on both sides, it is skipped without
//! being read, so the cost depends only on the differences. A file counts as modified if its chunks differ.

use std::sync::Arc;

use serde::Serialize;

use crate::base::limits;
use crate::browse::browse_context::{BrowseContext, root_of};
use crate::browse::directory::differing_entries;
use crate::browse::error::BrowseError;
use crate::browse::live::{LiveEntry, LiveTree, warn};
use crate::browse::path::{SnapPath, push};
use crate::browse::row::encode_path;
use crate::browse::walk::{UnreadableDirs, look_up};
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::attachment::DIRECTORY;
use crate::repo::tree::lookup::show;
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};
use crate::sources::scanned::{ListingTicket, WalkAction};

const CHANGE_SCHEMA: &str = "lifeboat.change/1";
const DIFF_SCHEMA: &str = "lifeboat.diff/1";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum DiffKind {
    Added,
    Removed,
    /// The contents or the link target differ.
    Modified,
    /// Only metadata differs.
    Metadata,
    Type,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DiffEntry {
    pub schema: &'static str,
    pub change: DiffKind,
    /// The path, for display: invalid UTF-8 is replaced.
    pub path: String,
    /// The path in base64, only if it is not valid UTF-8.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old_type: Option<EntryKind>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new_type: Option<EntryKind>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old_bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new_bytes: Option<u64>,
    /// Names of the metadata fields that differ.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<&'static str>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct DiffSummary {
    pub schema: &'static str,
    pub added: u64,
    pub removed: u64,
    pub modified: u64,
    pub metadata: u64,
    pub type_changed: u64,
    /// Bytes of added files, plus the new size of modified files.
    pub added_bytes: u64,
    /// Bytes of removed files, plus the old size of modified files.
    pub removed_bytes: u64,
    /// Directories that could not be compared.
    pub unreadable: UnreadableDirs,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct DiffOptions {
    /// Ignore entries with only metadata changes.
    pub contents_only: bool,
    /// Report a directory that only one side has, but not its contents.
    pub is_brief: bool,
}

/// Compares `path` in `old` with `path` in `new`, and calls the callback for each difference, in order.
pub fn diff_snapshots(
    context: &BrowseContext<'_>,
    old: &Snapshot,
    new: &Snapshot,
    path: &SnapPath,
    options: DiffOptions,
    visit: &mut dyn FnMut(DiffEntry) -> Result<(), BrowseError>,
) -> Result<DiffSummary, BrowseError> {
    let sides = [find_start(context, old, path)?, find_start(context, new, path)?];
    let mut diff = TreeDiffer::new(*context, options, visit);
    let [old, new] = sides;
    match (old, new) {
        (None, None) => return Err(BrowseError::not_found(path.to_string())),
        (Some(DiffStart::Root(one)), Some(DiffStart::Root(two))) => {
            diff.push(Vec::new(), Some(one), Some(NewSideDir::Tree(two)))?;
        }
        (one, two) => {
            let (old_entry, new_entry) = (one.and_then(DiffStart::entry), two.and_then(DiffStart::entry));
            diff.compare_entries(&path.to_bytes(), old_entry, new_entry.map(|entry| (entry, None)))?;
        }
    }
    diff.run()?;
    Ok(diff.finish())
}

pub(super) enum DiffStart {
    Root(ChunkList),
    Entry(Box<TreeEntry>),
}

impl DiffStart {
    pub(super) fn entry(self) -> Option<TreeEntry> {
        match self {
            DiffStart::Root(_) => None,
            DiffStart::Entry(entry) => Some(*entry),
        }
    }
}

pub(super) fn find_start(
    context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    path: &SnapPath,
) -> Result<Option<DiffStart>, BrowseError> {
    let root = root_of(snapshot)?;
    match look_up(context, &root, path) {
        Ok(Some(entry)) => Ok(Some(DiffStart::Entry(Box::new(entry)))),
        Ok(None) => Ok(Some(DiffStart::Root(root))),
        Err(BrowseError::NotFound { .. } | BrowseError::NotDirectory { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

/// An entry of the new side, with its location if it is live.
type NewSideEntry = (TreeEntry, Option<LiveEntry>);
type Children<T> = std::iter::Peekable<std::vec::IntoIter<T>>;

/// The contents of a directory of the new side.
pub(super) enum NewSideDir {
    Tree(ChunkList),
    Live(Arc<ListingTicket>),
}

struct DiffFrame {
    path: Vec<u8>,
    old: Children<TreeEntry>,
    new: Children<NewSideEntry>,
}

pub(super) struct TreeDiffer<'a, 'r> {
    context: BrowseContext<'r>,
    options: DiffOptions,
    visit: &'a mut dyn FnMut(DiffEntry) -> Result<(), BrowseError>,
    live: Option<LiveTree<'r>>,
    /// Ignore the attachments of the old side, which do not exist in the live `/`.
    ignores_attachments: bool,
    stack: Vec<DiffFrame>,
    summary: DiffSummary,
}

impl<'a, 'r> TreeDiffer<'a, 'r> {
    pub(crate) fn new(
        context: BrowseContext<'r>,
        options: DiffOptions,
        visit: &'a mut dyn FnMut(DiffEntry) -> Result<(), BrowseError>,
    ) -> Self {
        let summary = DiffSummary { schema: DIFF_SCHEMA, ..DiffSummary::default() };
        Self { context, options, visit, live: None, ignores_attachments: false, stack: Vec::new(), summary }
    }

    pub(crate) fn with_live(self, live: LiveTree<'r>, ignores_attachments: bool) -> Self {
        Self { live: Some(live), ignores_attachments, ..self }
    }

    pub(crate) fn finish(self) -> DiffSummary {
        self.summary
    }

    /// Descends into the directories `old` and `new` at `path`.
    pub(crate) fn push(
        &mut self,
        path: Vec<u8>,
        old: Option<ChunkList>,
        new: Option<NewSideDir>,
    ) -> Result<(), BrowseError> {
        // With the same tree on both sides, nothing below can differ.
        if let (Some(old_tree), Some(NewSideDir::Tree(new_tree))) = (&old, &new)
            && old_tree == new_tree
        {
            return Ok(());
        }
        if self.stack.len() >= limits::TREE_DEPTH_MAX {
            return Err(BrowseError::TooDeep { path: show(&path) });
        }
        let (mut old, new) = match self.read(&path, old, new) {
            // A directory that cannot be read on one side is skipped, and the others are still compared.
            Err(error) if error.is_localized_damage() && !self.stack.is_empty() => {
                self.summary.unreadable.add(None, &error);
                return Ok(());
            }
            read => read?,
        };
        if self.ignores_attachments && path.is_empty() {
            old.retain(|entry| entry.name != DIRECTORY.as_bytes());
        }
        self.stack.push(DiffFrame { path, old: old.into_iter().peekable(), new: new.into_iter().peekable() });
        Ok(())
    }

    /// The entries of both sides, possibly omitting some identical entries.
    fn read(
        &self,
        path: &[u8],
        old: Option<ChunkList>,
        new: Option<NewSideDir>,
    ) -> Result<(Vec<TreeEntry>, Vec<NewSideEntry>), BrowseError> {
        let (tree, live) = match (new, &self.live) {
            (Some(NewSideDir::Tree(tree)), _) => (tree, Vec::new()),
            (Some(NewSideDir::Live(ticket)), Some(live)) => {
                (ChunkList::default(), live.list(&self.context, &ticket))
            }
            _ => Default::default(),
        };
        let [old, new] = differing_entries(&self.context, path, [&old.unwrap_or_default(), &tree])?;
        let live = live.into_iter().map(|(entry, location)| (entry, Some(location)));
        Ok((old, new.into_iter().map(|one| (one, None)).chain(live).collect()))
    }

    /// Compares everything in the directories that were descended into.
    pub(crate) fn run(&mut self) -> Result<(), BrowseError> {
        while let Some(frame) = self.stack.last_mut() {
            let order = match (frame.old.peek(), frame.new.peek()) {
                (None, None) => {
                    self.stack.pop();
                    continue;
                }
                (Some(_), None) => std::cmp::Ordering::Less,
                (None, Some(_)) => std::cmp::Ordering::Greater,
                (Some(old), Some((new, _))) => old.name.cmp(&new.name),
            };
            let old = if order.is_le() { frame.old.next() } else { None };
            let new = if order.is_ge() { frame.new.next() } else { None };
            let mut path = frame.path.clone();
            if let Some(entry) = old.as_ref().or(new.as_ref().map(|(entry, _)| entry)) {
                push(&mut path, &entry.name);
            }
            self.context.check_interrupt()?;
            self.compare_entries(&path, old, new)?;
        }
        Ok(())
    }

    /// Compares two entries with the same name.
    pub(crate) fn compare_entries(
        &mut self,
        path: &[u8],
        old: Option<TreeEntry>,
        new: Option<NewSideEntry>,
    ) -> Result<(), BrowseError> {
        match (&old, &new) {
            (Some(one), None) => self.emit(path, DiffKind::Removed, Some(one), None, vec![])?,
            (None, Some((two, _))) => self.emit(path, DiffKind::Added, None, Some(two), vec![])?,
            (Some(one), Some((two, _))) if one.kind != two.kind => {
                self.emit(path, DiffKind::Type, Some(one), Some(two), vec!["type"])?;
            }
            (Some(one), Some((_, Some(live)))) if self.is_skipped_mount_point(one, live) => return Ok(()),
            (Some(old_entry), Some((new_entry, live))) => {
                let fields = metadata_changes(old_entry, new_entry, live.is_some());
                if self.contents_differ(path, old_entry, new_entry, live.as_ref())? {
                    self.emit(path, DiffKind::Modified, Some(old_entry), Some(new_entry), fields)?;
                } else if !fields.is_empty() && !self.options.contents_only {
                    self.emit(path, DiffKind::Metadata, Some(old_entry), Some(new_entry), fields)?;
                }
            }
            (None, None) => return Ok(()),
        }
        let old = old.filter(|entry| entry.kind == EntryKind::Dir).map(|entry| entry.chunks);
        let new = new.filter(|(entry, _)| entry.kind == EntryKind::Dir).and_then(|(entry, live)| match live
            .map(|live| live.action)
        {
            None => Some(NewSideDir::Tree(entry.chunks)),
            Some(WalkAction::Enter(ticket)) => Some(NewSideDir::Live(ticket)),
            Some(WalkAction::Unreadable(error)) => {
                warn(&self.context, &error);
                None
            }
            Some(WalkAction::SkipContents(_) | WalkAction::BackUp) => None,
        });
        match (&old, &new) {
            (None, None) => Ok(()),
            (None, _) | (_, None) if self.options.is_brief => Ok(()),
            _ => self.push(path.to_vec(), old, new),
        }
    }

    /// True for a mount point that the backup skipped. Uses the trees, because not every snapshot's rules record that
    /// the backup stayed on one file system.
    fn is_skipped_mount_point(&self, old: &TreeEntry, live: &LiveEntry) -> bool {
        let read = || self.context.repository.read_directory(&old.chunks);
        old.kind == EntryKind::Dir
            && old.fault.is_none()
            && live.stat.is_mount_root()
            && read().is_ok_and(|(entries, left_out)| entries.is_empty() && left_out.excludes_all_others)
    }

    fn contents_differ(
        &mut self,
        path: &[u8],
        old: &TreeEntry,
        new: &TreeEntry,
        live: Option<&LiveEntry>,
    ) -> Result<bool, BrowseError> {
        match (old.kind, self.live.as_mut().zip(live)) {
            (EntryKind::Symlink, _) => Ok(old.target != new.target),
            (EntryKind::CharDev | EntryKind::BlockDev, _) => Ok(old.device != new.device),
            (EntryKind::File, _) if old.size != new.size => Ok(true),
            (EntryKind::File, None) => Ok(old.chunks != new.chunks || old.holes != new.holes),
            (EntryKind::File, Some((tree, live))) if old.size > 0 => {
                tree.differs(&self.context, (path, old), (&new.name, live))
            }
            _ => Ok(false),
        }
    }

    fn emit(
        &mut self,
        path: &[u8],
        change: DiffKind,
        old: Option<&TreeEntry>,
        new: Option<&TreeEntry>,
        fields: Vec<&'static str>,
    ) -> Result<(), BrowseError> {
        let bytes =
            |entry: Option<&TreeEntry>| entry.filter(|entry| entry.kind == EntryKind::File).map(|e| e.size);
        let (old_bytes, new_bytes) = (bytes(old), bytes(new));
        let summary = &mut self.summary;
        *match change {
            DiffKind::Added => &mut summary.added,
            DiffKind::Removed => &mut summary.removed,
            DiffKind::Modified => &mut summary.modified,
            DiffKind::Metadata => &mut summary.metadata,
            DiffKind::Type => &mut summary.type_changed,
        } += 1;
        if change != DiffKind::Metadata {
            summary.added_bytes = summary.added_bytes.saturating_add(new_bytes.unwrap_or(0));
            summary.removed_bytes = summary.removed_bytes.saturating_add(old_bytes.unwrap_or(0));
        }
        let (text, path_base64) = encode_path(path);
        (self.visit)(DiffEntry {
            schema: CHANGE_SCHEMA,
            change,
            path: text,
            path_base64,
            old_type: old.map(|entry| entry.kind),
            new_type: new.map(|entry| entry.kind),
            old_bytes,
            new_bytes,
            fields,
        })
    }
}

/// Names of the metadata fields that differ, skipping fields that the live side does not provide.
pub fn metadata_changes(old: &TreeEntry, new: &TreeEntry, is_live: bool) -> Vec<&'static str> {
    // A link's permission bits have no meaning, and differ between systems.
    let mode_differs = old.kind != EntryKind::Symlink && old.mode != new.mode;
    let comparisons = [
        ("mode", mode_differs),
        ("uid", old.uid != new.uid),
        ("gid", old.gid != new.gid),
        ("mtime", old.mtime != new.mtime),
        ("xattrs", old.xattrs != new.xattrs),
        ("user", !is_live && old.user != new.user),
        ("group", !is_live && old.group != new.group),
        ("flags", !is_live && old.flags != new.flags),
    ];
    comparisons.into_iter().filter_map(|(name, differs)| differs.then_some(name)).collect()
}
