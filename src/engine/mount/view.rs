//! The file system itself: serves requests by inode number, and knows nothing of FUSE.

use std::ops::Range;
use std::sync::{Arc, Mutex};

use bytes::Bytes;

use crate::base::error_kind::ErrorKind;
use crate::base::time::Timestamp;
use crate::mount::files::MountFileReader;
use crate::mount::inodes::{InodeKey, InodeTable};
use crate::mount::links::{LinkCounter, UNKNOWN_LINK_COUNT};
use crate::mount::problems::ProblemReporter;
use crate::mount::snapshot_dirs::{
    LATEST, LATEST_REFRESH_TIMEOUT, REFRESH_TIMEOUT, SnapshotDirEntry, SnapshotDirs,
};
use crate::mount::trees::{CachedTree, MountTreeCache, MountedDir, synthetic_dir};
use crate::mount::{MountContents, MountOutcome};
use crate::repo::reloading::{ReadFailure, ReloadingRepository};
use crate::repo::tree::links::identity;
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::sys::parallel::lock;

/// Why a request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ViewError {
    NotFound,
    /// The inode is unknown, or of the wrong type for the request.
    Invalid,
    /// The repository could not be read. The reason was reported.
    Unreadable,
}

pub(crate) type ViewResult<T> = Result<T, ViewError>;

/// All that is known of an inode.
pub(crate) struct InodeInfo {
    pub number: u64,
    pub entry: TreeEntry,
    pub link_count: u32,
    /// False if the name or the attributes may change.
    pub is_immutable: bool,
}

#[derive(Clone)]
enum MountNode {
    /// A directory above the snapshots, by its path.
    SnapshotDir(Arc<String>),
    Latest(Arc<TreeEntry>),
    Dir(Arc<MountedDir>),
    /// Anything else in a snapshot, by its index in a directory, and whether it has extended attributes.
    Leaf(Arc<MountedDir>, u32, bool),
}

pub(crate) struct MountView {
    source: Arc<ReloadingRepository>,
    /// `None` if one snapshot is mounted.
    snapshot_dirs: Option<SnapshotDirs>,
    inodes: Mutex<InodeTable<MountNode>>,
    trees: Arc<MountTreeCache>,
    files: MountFileReader,
    link_counter: LinkCounter,
    problems: ProblemReporter,
}

impl MountView {
    pub(crate) fn open(
        source: Arc<ReloadingRepository>,
        contents: MountContents,
    ) -> Result<Self, ReadFailure> {
        let trees = Arc::new(MountTreeCache::new(Arc::clone(&source)));
        let (dirs, root) = match contents {
            MountContents::All(filter) => (
                Some(SnapshotDirs::open(Arc::clone(&source), filter)?),
                MountNode::SnapshotDir(Arc::default()),
            ),
            MountContents::One(snapshot, entry) => {
                let chunks = snapshot
                    .root
                    .decode()
                    .ok_or(ReadFailure::new(ErrorKind::Damage, "it has no root tree"))?;
                let entry =
                    entry.map_or(TreeEntry { chunks, ..synthetic_dir(snapshot.time) }, |entry| *entry);
                let top = match entry.kind {
                    EntryKind::Dir => MountedDir::new_root(snapshot.id, InodeKey::ROOT, entry),
                    _ => MountedDir::with_single_entry(snapshot.id, InodeKey::ROOT, &entry)?,
                };
                trees.tree_of(&top)?;
                (None, MountNode::Dir(top))
            }
        };
        Ok(Self {
            snapshot_dirs: dirs,
            inodes: Mutex::new(InodeTable::new(root)),
            files: MountFileReader::new(Arc::clone(&source), Arc::clone(&trees)),
            trees,
            link_counter: LinkCounter::new(Arc::clone(&source)),
            problems: ProblemReporter::new(source.repository().clone()),
            source,
        })
    }

    pub(crate) fn outcome(&self) -> MountOutcome {
        MountOutcome { worst_problem: self.problems.worst_kind(), repository: self.source.current() }
    }

    pub(crate) fn forget(&self, number: u64, lookups: u64) {
        lock(&self.inodes).forget(number, lookups);
    }

    /// Finds `name` in the directory `parent`. The inode is kept until it is forgotten.
    pub(crate) fn look_up(&self, parent: u64, name: &[u8]) -> ViewResult<InodeInfo> {
        match (self.node(parent)?, &self.snapshot_dirs) {
            (MountNode::Dir(dir), _) => {
                let (index, entry) = self.tree(&dir)?.find(name).ok_or(ViewError::NotFound)?;
                Ok(self.acquire(&dir, index, entry))
            }
            (MountNode::SnapshotDir(path), Some(dirs)) => {
                let name = str::from_utf8(name).map_err(|_| ViewError::NotFound)?;
                // The top directory lists all hosts even before it is fully loaded.
                if (name == LATEST || !path.is_empty()) && !dirs.load(&path) {
                    return Err(ViewError::Unreadable);
                }
                if name == LATEST || !dirs.get(&path).items.contains_key(name) {
                    dirs.refresh(if name == LATEST { LATEST_REFRESH_TIMEOUT } else { REFRESH_TIMEOUT });
                }
                let (item, time) = dirs.get(&path).items.get(name).cloned().ok_or(ViewError::NotFound)?;
                Ok(self.acquire_item(&path, name, item, time))
            }
            _ => Err(ViewError::Invalid),
        }
    }

    /// Fetches the directory `number`, however long that takes. Call it before [`Self::list`].
    pub(crate) fn load(&self, number: u64) -> ViewResult<()> {
        match (self.node(number)?, &self.snapshot_dirs) {
            (MountNode::Dir(dir), _) => self.tree(&dir).map(drop),
            (MountNode::SnapshotDir(path), Some(dirs)) if !path.is_empty() && !dirs.load(&path) => {
                Err(ViewError::Unreadable)
            }
            _ => Ok(()),
        }
    }

    /// Passes the entries of the directory `number` that come after the position `after` to `emit`, with
    /// their positions, until it returns false. The first position is 1. Inodes that are taken count as
    /// looked up.
    pub(crate) fn list(
        &self,
        number: u64,
        after: u64,
        emit: &mut dyn FnMut(u64, &InodeInfo) -> bool,
    ) -> ViewResult<()> {
        let mut offer = |position: u64, info: InodeInfo| {
            let is_accepted = emit(position, &info);
            if !is_accepted {
                self.forget(info.number, 1);
            }
            is_accepted
        };
        match (self.node(number)?, &self.snapshot_dirs) {
            (MountNode::Dir(dir), _) => {
                let tree = self.tree(&dir)?;
                if let Some(fault) = (after == 0).then(|| self.entry(number).ok()?.fault).flatten() {
                    self.problems.report_incomplete(dir.root.snapshot, dir.path(), &fault);
                }
                for index in u32::try_from(after).unwrap_or(u32::MAX)..u32::MAX {
                    let Some(entry) = tree.get(index) else { break };
                    if !offer(u64::from(index) + 1, self.acquire(&dir, index, entry)) {
                        break;
                    }
                }
            }
            (MountNode::SnapshotDir(path), Some(dirs)) => {
                if after == 0 {
                    dirs.refresh(REFRESH_TIMEOUT);
                }
                // Positions follow from the names, so that they hold while snapshots come and go.
                let snapshot_dir = dirs.get(&path);
                let position = |name: &String| InodeKey::ROOT.child(name.as_bytes()).number;
                let mut items: Vec<_> = snapshot_dir.listed().map(|item| (position(item.0), item)).collect();
                items.sort_by_key(|(position, _)| *position);
                for (position, (name, (item, time))) in items {
                    if position > after
                        && !offer(position, self.acquire_item(&path, name, item.clone(), *time))
                    {
                        break;
                    }
                }
            }
            _ => return Err(ViewError::Invalid),
        }
        Ok(())
    }

    pub(crate) fn info(&self, number: u64) -> ViewResult<InodeInfo> {
        let entry = self.entry(number)?;
        Ok(match self.node(number)? {
            MountNode::Leaf(dir, ..) | MountNode::Dir(dir) => self.info_in(&dir, number, entry),
            MountNode::SnapshotDir(_) | MountNode::Latest(_) => {
                InodeInfo { number, entry, link_count: 1, is_immutable: false }
            }
        })
    }

    pub(crate) fn entry(&self, number: u64) -> ViewResult<TreeEntry> {
        let entry_at = |dir: &MountedDir, index: u32| self.tree(dir)?.get(index).ok_or(ViewError::Invalid);
        match self.node(number)? {
            MountNode::Leaf(dir, index, _) => entry_at(&dir, index),
            MountNode::Dir(dir) => match &dir.parent {
                Some((parent, index)) => entry_at(parent, *index),
                None => Ok(dir.root.entry.clone()),
            },
            MountNode::Latest(entry) => Ok((*entry).clone()),
            MountNode::SnapshotDir(path) => {
                Ok(synthetic_dir(self.snapshot_dirs.as_ref().ok_or(ViewError::Invalid)?.get(&path).time))
            }
        }
    }

    /// Extended attribute names and values. Three of the four requests that `cp -a` makes for a small file are for these.
    pub(crate) fn xattrs(&self, number: u64) -> ViewResult<Vec<(Vec<u8>, Vec<u8>)>> {
        match self.node(number)? {
            MountNode::Leaf(.., false) => Ok(Vec::new()),
            _ => Ok(self.entry(number)?.xattrs),
        }
    }

    /// The bytes in `range` of the file `number`; fewer only at its end.
    pub(crate) fn read(&self, number: u64, range: Range<u64>) -> ViewResult<Bytes> {
        let MountNode::Leaf(dir, index, _) = self.node(number)? else { return Err(ViewError::Invalid) };
        let (file, bytes) =
            self.files.read(&dir, index, range).map_err(|why| self.report_unreadable(&dir, index, &why))?;
        if let Some(fault) = &file.entry.fault {
            self.problems.report_incomplete(dir.root.snapshot, path_of(&dir, &file.entry.name), fault);
        }
        Ok(bytes)
    }

    /// The offset of the first hole, or else the first data, at or after `offset`. The end counts as a hole.
    pub(crate) fn seek(&self, number: u64, offset: u64, wants_hole: bool) -> ViewResult<Option<u64>> {
        let MountNode::Leaf(dir, index, _) = self.node(number)? else { return Err(ViewError::Invalid) };
        let file =
            self.files.open(&dir, index).map_err(|error| self.report_unreadable(&dir, index, &error))?;
        let (holes, size) = (holes_of(&file.entry), file.entry.size);
        let mut later_holes = holes[holes.partition_point(|(start, len)| start + len <= offset)..].iter();
        if wants_hole {
            return Ok(
                (offset < size).then(|| later_holes.next().map_or(size, |(start, _)| offset.max(*start)))
            );
        }
        let mut data_offset = offset;
        while let Some((start, len)) = later_holes.next().filter(|(start, _)| *start <= data_offset) {
            data_offset = start + len;
        }
        Ok((data_offset < size).then_some(data_offset))
    }

    fn node(&self, number: u64) -> ViewResult<MountNode> {
        lock(&self.inodes).get(number).ok_or(ViewError::Invalid)
    }

    fn tree(&self, dir: &MountedDir) -> ViewResult<Arc<CachedTree>> {
        self.trees.tree_of(dir).map_err(|why| {
            self.problems.report_unreadable(dir.root.snapshot, dir.path(), &why);
            ViewError::Unreadable
        })
    }

    /// Reports that the entry at `index` in `dir` cannot be read.
    fn report_unreadable(&self, dir: &MountedDir, index: u32, error: &ReadFailure) -> ViewError {
        let path =
            self.trees.entry(dir, index).map_or_else(|_| dir.path(), |entry| path_of(dir, &entry.name));
        self.problems.report_unreadable(dir.root.snapshot, path, error);
        ViewError::Unreadable
    }

    /// Assigns an inode number to `entry`, which is at `index` in `dir`. All hard links to a file share one number.
    fn acquire(&self, dir: &Arc<MountedDir>, index: u32, entry: TreeEntry) -> InodeInfo {
        let link_key =
            identity(&entry).map(|identity| InodeKey::ROOT.child(&dir.root.snapshot.0).child(&identity));
        let node = match entry.kind {
            EntryKind::Dir => MountNode::Dir(dir.child(index, &entry)),
            _ => MountNode::Leaf(Arc::clone(dir), index, !entry.xattrs.is_empty()),
        };
        let number = lock(&self.inodes).acquire(link_key.unwrap_or(dir.key_of(index)), node);
        self.info_in(dir, number, entry)
    }

    fn info_in(&self, dir: &MountedDir, number: u64, entry: TreeEntry) -> InodeInfo {
        let link_count = self.link_counter.link_count(&dir.root, &entry);
        InodeInfo {
            number,
            entry,
            link_count: link_count.unwrap_or(UNKNOWN_LINK_COUNT),
            is_immutable: link_count.is_some(),
        }
    }

    /// Gives a number to `item`, which is called `name` in the directory `path`.
    fn acquire_item(&self, path: &str, name: &str, item: SnapshotDirEntry, time: Timestamp) -> InodeInfo {
        let mut key = InodeKey::ROOT.child(path.as_bytes()).child(name.as_bytes());
        let mut entry = TreeEntry { name: name.into(), ..synthetic_dir(time) };
        let node = match item {
            SnapshotDirEntry::Dir(path) => MountNode::SnapshotDir(Arc::new(path)),
            SnapshotDirEntry::Snapshot(id, chunks) => {
                key = key.child(&id.0);
                MountNode::Dir(MountedDir::new_root(id, key, TreeEntry { chunks, ..synthetic_dir(time) }))
            }
            SnapshotDirEntry::Latest(target) => {
                // The kernel remembers targets, so a new target takes a new inode.
                key = key.child(target.as_bytes());
                (entry.kind, entry.mode, entry.target) =
                    (EntryKind::Symlink, 0o777, Some(target.into_bytes()));
                MountNode::Latest(Arc::new(entry.clone()))
            }
        };
        InodeInfo { number: lock(&self.inodes).acquire(key, node), entry, link_count: 1, is_immutable: false }
    }
}

/// The holes that a reader may skip. Holes that stand for lost data are not reported, because reading them fails.
pub(crate) fn holes_of(entry: &TreeEntry) -> &[(u64, u64)] {
    if entry.has_lost_contents() { &[] } else { &entry.holes }
}

fn path_of(dir: &MountedDir, name: &[u8]) -> Vec<u8> {
    [&dir.path()[..], b"/", name].concat()
}
