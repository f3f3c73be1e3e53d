//! The directories of mounted snapshots, and a cache of their trees.
//!
//! A tree is kept as it is stored, and a line is decoded when it is needed: that takes half the memory.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, OnceLock};

use crate::base::error_kind::ErrorKind;
use crate::base::ids::SnapshotId;
use crate::base::lru::Lru;
use crate::base::time::Timestamp;
use crate::mount::inodes::InodeKey;
use crate::repo::read::ReadError;
use crate::repo::reloading::{ReadFailure, ReloadingRepository};
use crate::repo::tree::links::FileIdentity;
use crate::repo::tree::{
    ChunkList, EntryKind, TreeEntry, TreeError, decode_entry, encode_entry, entry_lines,
};
use crate::sys::parallel::lock;
use crate::sys::process;

const CACHE_BYTES: u64 = 64 << 20;
/// Memory overhead per cached tree.
const OVERHEAD_BYTES: usize = 256;
/// A tree of more chunks is read by one thread at a time, so that it is in memory only once.
const SMALL_CHUNKS_MAX: usize = 16;

/// The entries of one directory.
pub(crate) struct CachedTree {
    text: Vec<u8>,
    lines: Vec<Range<usize>>,
}

impl CachedTree {
    fn parse(mut text: Vec<u8>) -> Result<Self, TreeError> {
        text.shrink_to_fit();
        let (mut lines, mut last_name) = (Vec::new(), Vec::new());
        let mut end = text.len() - entry_lines(&text).map(|(_, line)| line.len()).sum::<usize>();
        for (number, line) in entry_lines(&text) {
            let name = decode_entry(line, number)?.name;
            if name <= last_name {
                return Err(TreeError::Value { line: number, reason: "names are not in ascending order" });
            }
            lines.push(end..end + line.len());
            (last_name, end) = (name, end + line.len());
        }
        Ok(Self { text, lines })
    }

    pub(crate) fn get(&self, index: u32) -> Option<TreeEntry> {
        self.decode(self.lines.get(index as usize)?)
    }

    pub(crate) fn find(&self, name: &[u8]) -> Option<(u32, TreeEntry)> {
        let is_before = |line: &Range<usize>| self.decode(line).is_some_and(|entry| *entry.name < *name);
        let index = u32::try_from(self.lines.partition_point(is_before)).ok()?;
        self.get(index).filter(|entry| entry.name == name).map(|entry| (index, entry))
    }

    /// Never `None`, because every line was decoded before.
    fn decode(&self, line: &Range<usize>) -> Option<TreeEntry> {
        decode_entry(&self.text[line.clone()], 0).ok()
    }
}

/// What is mounted of one snapshot.
pub(crate) struct MountRoot {
    pub snapshot: SnapshotId,
    /// The directory that everything else is in.
    pub entry: TreeEntry,
    /// How many names each hard-linked file has below it, once counted; `None` if that failed.
    pub link_counts: OnceLock<Option<HashMap<FileIdentity, u32>>>,
}

enum DirContents {
    /// The tree's chunks, and its key in the cache.
    Stored(ChunkList, [u8; 16]),
    Synthetic(Arc<CachedTree>),
    Lost,
}

pub(crate) struct MountedDir {
    pub root: Arc<MountRoot>,
    /// The directory that this one is in, and its index there.
    pub parent: Option<(Arc<MountedDir>, u32)>,
    /// The key of the first entry.
    first_key: InodeKey,
    name: Vec<u8>,
    contents: DirContents,
}

impl MountedDir {
    /// The top of a mounted snapshot, which is the directory `entry`.
    pub(crate) fn new_root(snapshot: SnapshotId, key: InodeKey, entry: TreeEntry) -> Arc<Self> {
        let contents = contents_of(&entry);
        let root = Arc::new(MountRoot { snapshot, entry, link_counts: OnceLock::new() });
        Arc::new(Self { root, parent: None, first_key: key.child(b"/"), name: Vec::new(), contents })
    }

    /// A synthetic top directory that contains only `entry`.
    pub(crate) fn with_single_entry(
        snapshot: SnapshotId,
        key: InodeKey,
        entry: &TreeEntry,
    ) -> Result<Arc<Self>, ReadFailure> {
        let mut text = Vec::new();
        let tree =
            encode_entry(entry, &mut text).and_then(|()| CachedTree::parse(text)).map_err(ReadError::Tree)?;
        let link_counts = OnceLock::from(Some(HashMap::new()));
        let root = Arc::new(MountRoot { snapshot, entry: synthetic_dir(entry.mtime), link_counts });
        let contents = DirContents::Synthetic(Arc::new(tree));
        Ok(Arc::new(Self { root, parent: None, first_key: key.child(b"/"), name: Vec::new(), contents }))
    }

    /// The directory `entry`, which is at `index` in this one.
    pub(crate) fn child(self: &Arc<Self>, index: u32, entry: &TreeEntry) -> Arc<Self> {
        let (root, parent, key) =
            (Arc::clone(&self.root), Some((Arc::clone(self), index)), self.key_of(index));
        let (name, contents) = (entry.name.clone(), contents_of(entry));
        Arc::new(Self { root, parent, first_key: key.child(b"/"), name, contents })
    }

    pub(crate) fn key_of(&self, index: u32) -> InodeKey {
        self.first_key.offset_by(index)
    }

    /// The path below the top; empty for the top itself.
    pub(crate) fn path(&self) -> Vec<u8> {
        let ancestors =
            std::iter::successors(Some(self), |dir| dir.parent.as_ref().map(|(parent, _)| &**parent));
        let names: Vec<&[u8]> = ancestors.map(|dir| &dir.name[..]).collect();
        names.into_iter().rev().collect::<Vec<_>>().join(&b'/')
    }
}

fn contents_of(entry: &TreeEntry) -> DirContents {
    if entry.is_lost_directory() {
        return DirContents::Lost;
    }
    DirContents::Stored(entry.chunks.clone(), entry.chunks.key(b""))
}

/// The entry of a directory that no snapshot describes. It belongs to the user who mounted.
pub(crate) fn synthetic_dir(mtime: Timestamp) -> TreeEntry {
    TreeEntry::minimal(b"", EntryKind::Dir, 0o755, process::uid_and_gid(), mtime)
}

pub(crate) struct MountTreeCache {
    source: Arc<ReloadingRepository>,
    cache: Mutex<Lru<[u8; 16], Arc<CachedTree>>>,
    large_read_lock: Mutex<()>,
}

impl MountTreeCache {
    pub(crate) fn new(source: Arc<ReloadingRepository>) -> Self {
        Self { source, cache: Mutex::new(Lru::new(CACHE_BYTES)), large_read_lock: Mutex::default() }
    }

    pub(crate) fn tree_of(&self, dir: &MountedDir) -> Result<Arc<CachedTree>, ReadFailure> {
        let (list, key) = match &dir.contents {
            DirContents::Stored(list, key) => (list, key),
            DirContents::Synthetic(tree) => return Ok(Arc::clone(tree)),
            DirContents::Lost => {
                return Err(ReadFailure::new(ErrorKind::Damage, "everything in it was lost"));
            }
        };
        let cached = || lock(&self.cache).get(key);
        if let Some(tree) = cached() {
            return Ok(tree);
        }
        let _guard =
            (list.indirect || list.ids.len() > SMALL_CHUNKS_MAX).then(|| lock(&self.large_read_lock));
        if let Some(tree) = cached() {
            return Ok(tree);
        }
        let text = self.source.read(|repository| {
            repository.expect_snapshot(dir.root.snapshot);
            Ok(repository.read_tree_bytes(list)?)
        })?;
        let tree = Arc::new(CachedTree::parse(text).map_err(ReadError::Tree)?);
        let bytes = tree.text.len() + size_of_val(&tree.lines[..]) + OVERHEAD_BYTES;
        lock(&self.cache).insert(*key, Arc::clone(&tree), bytes as u64);
        Ok(tree)
    }

    /// The entry at `index` in `dir`.
    pub(crate) fn entry(&self, dir: &MountedDir, index: u32) -> Result<TreeEntry, ReadFailure> {
        let entry = self.tree_of(dir)?.get(index);
        entry.ok_or_else(|| ReadFailure::new(ErrorKind::Failed, "its directory has no such entry"))
    }
}
