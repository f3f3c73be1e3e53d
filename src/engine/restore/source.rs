//! The parts of a repository that a restore needs, as a trait, so that tests can simulate damage.

use std::ops::Range;
use std::path::PathBuf;

use bytes::Bytes;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ChunkId, PackName, SnapshotId};
use crate::base::monitor::Interrupt;
use crate::chunker::Chunker;
use crate::index::rows::ChunkLocation;
use crate::repo::read::ReadError;
use crate::repo::tree::{ChunkList, OmittedEntries, TreeEntry};
use crate::store::archive::{ArchiveStatus, WarmUpRequest};

/// A part of the repository cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct SourceError {
    /// The kind of failure. Damage affects individual files; any other kind aborts the restore.
    pub kind: ErrorKind,
    /// The failed operation, with the name of the object.
    pub message: String,
    pub source: Option<Box<dyn std::error::Error + Send + Sync>>,
}

impl SourceError {
    pub(crate) fn is_missing_pack(&self) -> bool {
        self.source.as_ref().and_then(|source| source.downcast_ref()).is_some_and(ReadError::is_missing_pack)
    }

    pub(crate) fn damage(message: impl Into<String>) -> Self {
        Self { kind: ErrorKind::Damage, message: message.into(), source: None }
    }
}

/// A restore's reference to a pack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PackRef {
    pub name: PackName,
    /// Size of the stored object in bytes.
    pub sealed_len: u64,
}

pub type EntryCallback<'a> = dyn FnMut(TreeEntry) -> Result<(), SourceError> + 'a;
pub type ChunkIdBatches<'a> = Box<dyn Iterator<Item = Result<Vec<ChunkId>, SourceError>> + 'a>;

pub trait RestoreSource: Sync {
    fn repository_id(&self) -> String;
    /// The repository's state directory on this machine, where backups record what they have saved.
    fn state_dir(&self) -> Option<PathBuf> {
        None
    }
    /// The entries of the tree in `list`, sorted by name and checked.
    fn tree(&self, list: &ChunkList) -> Result<Vec<TreeEntry>, SourceError>;
    /// Passes the entries of a directory to `visit`, and returns the names that the backup left out.
    fn for_each_entry(
        &self,
        list: &ChunkList,
        visit: &mut EntryCallback<'_>,
    ) -> Result<OmittedEntries, SourceError>;
    /// Announces that most trees of a snapshot will be read.
    fn prefetch_all_trees(&self) {}
    /// Announces that the directory `list` is read next, with all below it. False if they are too many to prepare for:
    /// its subdirectories are then announced one by one.
    fn prefetch_subtree(&self, _list: &ChunkList, _interrupt: &Interrupt) -> bool {
        true
    }
    /// Frees what was kept for reading trees.
    fn release_trees(&self) {}
    /// The chunk ids of `list`, with any indirection resolved.
    fn resolve(&self, list: &ChunkList) -> Result<Vec<ChunkId>, SourceError>;
    /// Like [`RestoreSource::resolve`], for a part of the list at a time: that of a large disk fills hundreds of megabytes.
    fn resolve_parts<'s>(&'s self, list: &'s ChunkList) -> ChunkIdBatches<'s> {
        Box::new(std::iter::once(self.resolve(list)))
    }
    /// Where a chunk is. Its pack may be missing: see [`RestoreSource::confirm_packs`].
    fn locate(&self, id: &ChunkId) -> Result<ChunkLocation, SourceError>;
    /// False if one of the located `packs` is not stored. [`RestoreSource::locate`] gives only stored ones from then on.
    fn confirm_packs(&self, _packs: &[PackRef]) -> Result<bool, SourceError> {
        Ok(true)
    }
    /// Makes [`RestoreSource::locate`] use the full index from here on.
    fn complete_index(&self) -> Result<(), SourceError> {
        Ok(())
    }

    /// Fetches and decrypts one range of a data pack's plaintext.
    fn read_plain(&self, pack: &PackRef, plain: Range<u64>) -> Result<Vec<u8>, SourceError>;
    /// Reads the range from another copy of the pack, if there is one for which `is_right` returns true.
    fn read_other_copy(
        &self,
        _pack: &PackRef,
        _plain: Range<u64>,
        _is_valid: &dyn Fn(&[u8]) -> bool,
    ) -> Option<Vec<u8>> {
        None
    }
    /// Records that the block at `offset` of a pack is damaged in all copies, for the next backup.
    fn record_damage(&self, _pack: PackName, _offset: u32) {}
    /// Reads one chunk from any location that has it.
    fn chunk(&self, id: &ChunkId) -> Result<Bytes, SourceError>;
    /// True if the store reports which packs must be warmed up before reading.
    fn reports_archive_status(&self) -> bool {
        false
    }
    /// Reports for each of `packs` whether it can be read now.
    fn archive_status(&self, packs: &[PackRef]) -> Result<Vec<ArchiveStatus>, SourceError>;
    /// Asks the store to make `packs` readable.
    fn warm_up(&self, packs: &[PackRef], request: WarmUpRequest) -> Result<(), SourceError>;
    /// The id of a data chunk with these contents.
    fn chunk_id(&self, plain: &[u8]) -> ChunkId;
    fn chunker(&self) -> Result<Chunker, SourceError>;
}

#[derive(Clone, Debug)]
pub struct SnapshotToRestore {
    pub snapshot: SnapshotId,
    /// The tree of `/`.
    pub root: ChunkList,
    /// The backup's sources, as absolute paths. Nothing outside them may be deleted.
    pub sources: Vec<String>,
    /// Sources that the backup could not reach.
    pub missing_sources: Vec<String>,
    pub job: Option<String>,
}
