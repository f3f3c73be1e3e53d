//! The context of every reading operation: the repository, a monitor, and an interrupt.

use std::sync::Arc;

use crate::base::ids::{ChunkId, ChunkKind};
use crate::base::monitor::{Interrupt, Monitor};
use crate::browse::error::BrowseError;
use crate::repo::read::{IndexedRepository, ReadError};
use crate::repo::snapshot::{Snapshot, SnapshotError};
use crate::repo::tree::lookup::show;
use crate::repo::tree::{ChunkList, TreeEntry};

const ROOT_PREFETCH_COUNT: usize = 32;

#[derive(Clone, Copy)]
pub struct BrowseContext<'a> {
    pub repository: &'a IndexedRepository,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
    /// Threads that decrypt and decompress; at least 1.
    pub threads: usize,
}

impl BrowseContext<'_> {
    pub fn check_interrupt(&self) -> Result<(), BrowseError> {
        if self.interrupt.is_set() { Err(BrowseError::Interrupted) } else { Ok(()) }
    }

    /// The entries of the directory `path`, whose tree is `list`.
    pub fn read_tree(&self, path: &[u8], list: &ChunkList) -> Result<Vec<TreeEntry>, BrowseError> {
        self.check_interrupt()?;
        self.repository.read_tree(list).map_err(|source| read_error(path, source))
    }

    /// Iterates over `snapshots`, prefetching the packs of their root trees, which also contain their other new trees.
    pub(crate) fn iter_with_prefetch<'s>(
        &self,
        snapshots: &'s [Snapshot],
    ) -> impl Iterator<Item = &'s Snapshot> {
        snapshots.chunks(ROOT_PREFETCH_COUNT).flat_map(|batch| {
            let roots = first_roots(batch);
            // A partial index must look up the roots' locations first. Errors are reported later, when a root is read.
            let locate = |id| self.repository.locate(ChunkKind::Meta, id).map(drop);
            let _ = roots.iter().take_while(|_| !self.interrupt.is_set()).try_for_each(locate);
            self.repository.fetch_trees_ahead(&roots);
            batch
        })
    }

    /// Calls `visit` for each id in `list`, in order. An indirect list is read one chunk at a time.
    pub(crate) fn for_each_id(
        &self,
        path: &[u8],
        list: &ChunkList,
        mut visit: impl FnMut(ChunkId) -> Result<(), BrowseError>,
    ) -> Result<(), BrowseError> {
        self.repository.for_each_id(
            list,
            |source| read_error(path, source),
            |id| {
                self.check_interrupt()?;
                visit(id)
            },
        )
    }
}

pub fn read_error(path: &[u8], source: ReadError) -> BrowseError {
    BrowseError::Read { path: show(path), source: Arc::new(source) }
}

pub fn root_of(snapshot: &Snapshot) -> Result<ChunkList, BrowseError> {
    let damaged =
        || SnapshotError::Damaged { id: snapshot.id.to_string(), what: "it has no root tree".into() };
    snapshot.root.decode().ok_or_else(|| damaged().into())
}

/// The last chunk of each root tree in the first prefetch batch of `snapshots`.
pub(super) fn first_roots(snapshots: &[Snapshot]) -> Vec<ChunkId> {
    snapshots.iter().take(ROOT_PREFETCH_COUNT).filter_map(|one| one.root.decode()?.ids.pop()).collect()
}
