//! Lists one directory for the walk: the entries to back up, the excluded ones, and the unreadable ones.
//!
//! A source that the user named is backed up whatever the rules of another source say. If it is below an
//! excluded directory, the directories and links that lead to it are included, and nothing else in them.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use crate::base::limits;
use crate::base::time::Clock as _;
use crate::filter::{DirFilter, ExcludeReason};
use crate::repo::snapshot::attachment::DIRECTORY;
use crate::sources::open_dirs::{WalkDir, reopen};
use crate::sources::root::RootNode;
use crate::sources::scanned::{
    ListingRequest, ListingTicket, NestedSources, SourceDir, UNUSED_CAPACITY_MAX, WalkAction, WalkDirKind,
    WalkEntry,
};
use crate::sources::walk::SourceWalk;
use crate::sys::clock::SystemClock;
use crate::sys::dir::{DirHandle, DirListing, StatEntry, StatFailure, scan};
use crate::sys::error::{SysError, SysResult};
use crate::sys::fd_retry::with_fd_retry;
use crate::sys::meta::{flags, xattrs};
use crate::sys::mounts::MountTable;
use crate::sys::path::SharedPath;
use crate::sys::stat::{FileKind, Stat};

/// Names and values of extended attributes.
type XattrValues = Vec<(Vec<u8>, Vec<u8>)>;

/// The extended attributes that could be read, and a fault if there are others.
pub(crate) fn xattrs_and_fault(read: io::Result<xattrs::Xattrs>) -> (XattrValues, Option<String>) {
    match read {
        Ok(found) => {
            let fault = found.unreadable.first().map(|(name, error)| unreadable_attribute(name, error));
            (found.pairs, fault)
        }
        Err(error) => (Vec::new(), Some(format!("its attributes cannot be read: {error}"))),
    }
}

impl SourceDir {
    fn open(walk: &SourceWalk<'_>, dir: DirHandle) -> SysResult<Self> {
        let stat_time = SystemClock.now();
        let stat = dir.stat()?;
        let (xattrs, metadata_fault) = xattrs_and_fault(xattrs::read(&dir));
        Ok(Self {
            stat,
            stat_time,
            filter: None,
            xattrs,
            flags: flags::get(&dir).unwrap_or(0),
            dir: Arc::new(WalkDir::new(dir, &walk.open_dirs)),
            entries: VecDeque::new(),
            excluded: Vec::new(),
            faults: Vec::new(),
            vanished: Vec::new(),
            unreachable: Vec::new(),
            contents_excluded: None,
            metadata_fault,
            warnings: Vec::new(),
            is_ancestor_only: false,
            incomplete_reason: None,
        })
    }

    /// Records that none of the sources at and below `path` can be reached.
    fn mark_unreachable(&mut self, path: &[u8], node: &RootNode, error: &SysError) {
        let copy_error = |path: &[u8]| {
            let source = io::Error::new(error.io_kind(), error.source.to_string());
            SysError::new(error.op, path, source)
        };
        if node.is_source {
            self.unreachable.push((path.to_vec(), copy_error(path)));
        }
        for (name, child) in &node.children {
            self.mark_unreachable(&join(path, name), child, error);
        }
    }
}

impl SourceWalk<'_> {
    pub(super) fn list(&self, request: ListingRequest) -> SysResult<SourceDir> {
        let ListingRequest { kind, path } = request;
        match kind {
            WalkDirKind::Inside { parent, name, filter, nested_sources: named } => {
                let parent = parent.open()?;
                let dir = with_fd_retry(|| parent.open_child(&name))?;
                self.list_inside(dir, &path, &filter, named)
            }
            WalkDirKind::Root(node) if node.is_source => {
                let dir = with_fd_retry(|| DirHandle::open_root(&self.redirect(&path)))?;
                let filter = Arc::new(self.filter().for_source(&path, &dir.stat()?));
                self.list_inside(dir, &path, &filter, node.children)
            }
            WalkDirKind::Root(node) => self.list_ancestor(&path, node.children),
        }
    }

    /// Lists a directory again, by the same rules.
    pub(crate) fn list_again(&self, dir_path: &SharedPath, filter: &Arc<DirFilter>) -> SysResult<SourceDir> {
        self.list_inside(reopen(dir_path)?, &dir_path.path(), filter, NestedSources::new())
    }

    fn list_inside(
        &self,
        dir: DirHandle,
        path: &[u8],
        filter: &Arc<DirFilter>,
        mut nested_sources: NestedSources,
    ) -> SysResult<SourceDir> {
        let mut scanned = SourceDir::open(self, dir.clone())?;
        scanned.filter = Some(Arc::clone(filter));
        let DirListing { entries, errors } = self.scan(&dir, path, &mut scanned)?;
        let listing = DirListing { entries, errors: Vec::new() };
        let entered = filter.enter(&dir, path, &listing);
        scanned.warnings = entered.warnings;
        let dir_filter = Arc::new(entered.filter);
        let mut walk_entries = Vec::with_capacity(listing.entries.len());
        let mut child_path = join(path, b"");
        let dir_path_len = child_path.len();
        for listed in drain_shrinking(listing.entries) {
            child_path.truncate(dir_path_len);
            child_path.extend_from_slice(&listed.name);
            let nested_node = nested_sources.remove(&listed.name).unwrap_or_default();
            if nested_node.is_source || nested_node.is_link || self.is_redirected(&child_path) {
                walk_entries.push(self.source_entry(child_path.clone(), listed, nested_node));
                continue;
            }
            let is_skipped =
                entered.contents_excluded.as_ref().is_some_and(|why| why.tag() != Some(&listed.name));
            let reason = if is_skipped { None } else { dir_filter.evaluate(&dir, &child_path, &listed) };
            if is_skipped || reason.is_some() {
                scanned.excluded.extend(reason.map(|reason| (listed.name.clone(), reason)));
                if !nested_node.children.is_empty() {
                    walk_entries.push(self.source_entry(child_path.clone(), listed, nested_node));
                }
                continue;
            }
            let action = match (listed.stat.kind, dir_filter.evaluate_before_open(&listed)) {
                (FileKind::Dir, Some(reason)) if nested_node.children.is_empty() => {
                    WalkAction::SkipContents(reason.into())
                }
                (FileKind::Dir, Some(_)) => {
                    walk_entries.push(self.source_entry(child_path.clone(), listed, nested_node));
                    continue;
                }
                (FileKind::Dir, None) => {
                    let (parent, name) = (Arc::clone(&scanned.dir), listed.name.clone());
                    let (filter, nested_sources) = (Arc::clone(&dir_filter), nested_node.children);
                    WalkAction::Enter(ListingTicket::new(
                        WalkDirKind::Inside { parent, name, filter, nested_sources },
                        child_path.clone(),
                    ))
                }
                _ => WalkAction::BackUp,
            };
            walk_entries.push(WalkEntry { listed, action, is_source: false });
        }
        for failure in errors {
            self.handle_stat_failure(&mut scanned, &mut walk_entries, path, &dir_filter, failure);
        }
        for (name, node) in &nested_sources {
            let child_path = join(path, name);
            let error = SysError::new("find", &child_path[..], io::Error::from(io::ErrorKind::NotFound));
            scanned.mark_unreachable(&child_path, node, &error);
        }
        walk_entries.sort_unstable_by(|one, other| one.listed.name.cmp(&other.listed.name));
        scanned.entries = walk_entries.into();
        scanned.contents_excluded = entered.contents_excluded;
        Ok(scanned)
    }

    /// Reads the directory, and leaves out entries that no snapshot can hold.
    fn scan(&self, dir: &DirHandle, path: &[u8], scanned: &mut SourceDir) -> SysResult<DirListing> {
        let mut listing = scan(dir)?;
        if self.reserves_attachment_dir && path == b"/" {
            let index = listing.entries.iter().position(|listed| listed.name == DIRECTORY.as_bytes());
            if let Some(listed) = index.map(|at| listing.entries.remove(at)) {
                let why = "skipped, because the snapshot stores its attachments there; rename or exclude \
                           it";
                scanned.faults.push((listed.name, why.into()));
            }
        }
        let depth = path.split(|byte| *byte == b'/').filter(|name| !name.is_empty()).count();
        if depth + 2 > limits::TREE_DEPTH_MAX {
            for listed in listing.entries.extract_if(.., |listed| listed.stat.kind == FileKind::Dir) {
                let why = format!(
                    "skipped: a snapshot can have at most {} levels of directories",
                    limits::TREE_DEPTH_MAX
                );
                scanned.faults.push((listed.name, why));
            }
        }
        Ok(listing)
    }

    /// Handles an entry for which `stat` fails, such as a dead mount point.
    fn handle_stat_failure(
        &self,
        scanned: &mut SourceDir,
        walk_entries: &mut Vec<WalkEntry>,
        path: &[u8],
        filter: &DirFilter,
        failure: StatFailure,
    ) {
        let StatFailure { name, kind, ino, error } = failure;
        let child_path = join(path, &name);
        if error.kind() == io::ErrorKind::NotFound {
            return scanned.vanished.push((name, ino));
        }
        if let Some(reason) = filter.evaluate_path(&child_path, kind) {
            return scanned.excluded.push((name, reason));
        }
        if kind != Some(FileKind::Dir) {
            return scanned.faults.push((name, error.to_string()));
        }
        let local_path = scanned.dir.path_of(&name);
        let is_mount = || MountTable::read().is_ok_and(|mounts| mounts.is_mount_point(&local_path));
        let action = if filter.is_one_file_system() && is_mount() {
            WalkAction::SkipContents(ExcludeReason::OtherFileSystem.into())
        } else {
            WalkAction::Unreadable(SysError::new("look at", &child_path[..], error).into())
        };
        // The owner is unknown, so use the parent directory's metadata.
        let stat = Stat { ino: 0, ..scanned.stat.clone() };
        walk_entries.push(WalkEntry { listed: StatEntry { name, stat }, action, is_source: false });
    }

    /// A source, or a directory or link that leads to one.
    fn source_entry(&self, path: Vec<u8>, listed: StatEntry, node: RootNode) -> WalkEntry {
        let is_source = node.is_source;
        let action = match listed.stat.kind {
            FileKind::Dir => WalkAction::Enter(ListingTicket::new(WalkDirKind::Root(node), path)),
            _ => WalkAction::BackUp,
        };
        WalkEntry { listed, action, is_source }
    }

    fn list_ancestor(&self, path: &[u8], nested_sources: NestedSources) -> SysResult<SourceDir> {
        let dir = with_fd_retry(|| DirHandle::open_ancestor(&self.redirect(path)))?;
        let mut scanned = SourceDir::open(self, dir.clone())?;
        scanned.is_ancestor_only = true;
        // The directory is not itself a source, so its unreadable attributes are not a fault.
        scanned.metadata_fault = None;
        for (name, node) in nested_sources {
            let child_path = join(path, &name);
            match dir.stat_child(&name) {
                Ok(stat) => {
                    scanned.entries.push_back(self.source_entry(child_path, StatEntry { name, stat }, node))
                }
                Err(error) => scanned.mark_unreachable(&child_path, &node, &error),
            }
        }
        Ok(scanned)
    }
}

/// The entries in order. A long listing is shrunk as it is consumed.
fn drain_shrinking(mut entries: Vec<StatEntry>) -> impl Iterator<Item = StatEntry> {
    entries.reverse();
    std::iter::from_fn(move || {
        if entries.capacity() - entries.len() > UNUSED_CAPACITY_MAX {
            entries.shrink_to_fit();
        }
        entries.pop()
    })
}

/// The fault message for an unreadable extended attribute.
fn unreadable_attribute(name: &[u8], error: &io::Error) -> String {
    format!("its attribute {} cannot be read: {error}", String::from_utf8_lossy(name))
}

pub fn join(path: &[u8], name: &[u8]) -> Vec<u8> {
    let mut joined = Vec::with_capacity(path.len() + 1 + name.len());
    joined.extend_from_slice(path);
    if !path.ends_with(b"/") {
        joined.push(b'/');
    }
    joined.extend_from_slice(name);
    joined
}
