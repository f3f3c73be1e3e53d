//! Reads a repository and its index for restores.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Mutex;

use bytes::Bytes;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::monitor::Interrupt;
use crate::base::secret::Secret32;
use crate::chunker::Chunker;
use crate::index::rows::{ChunkLocation, PackRow};
use crate::pack::reader::chunk_id;
use crate::repo::open::Repository;
use crate::repo::read::subtree::TreeChunks;
use crate::repo::read::{IndexedRepository, ReadError};
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::{ChunkList, OmittedEntries, TreeDecoder, TreeEntry};
use crate::repo::validity::visible::is_pruned;
use crate::restore::error::RestoreError;
use crate::restore::source::{
    ChunkIdBatches, EntryCallback, PackRef, RestoreSource, SnapshotToRestore, SourceError,
};
use crate::restore::summary::RestoreSummary;
use crate::store::archive::{ArchiveStatus, WarmUpRequest};
use crate::store::error::StoreError;
use crate::sys::memory;
use crate::sys::parallel::lock;

impl From<ReadError> for SourceError {
    fn from(error: ReadError) -> Self {
        Self {
            kind: error.kind(),
            message: "the repository cannot be read".into(),
            source: Some(Box::new(error)),
        }
    }
}

/// A repository as a restore source. Caches the chunk id key, so that it is derived only once.
#[derive(Debug)]
pub struct RepositorySource<'a> {
    repository: &'a IndexedRepository,
    chunk_id_key: Secret32,
    /// The subtree that was announced last.
    subtree: Mutex<TreeChunks>,
}

impl<'a> RepositorySource<'a> {
    /// Fails if the key slot's role does not allow reading files.
    pub fn new(repository: &'a IndexedRepository) -> Result<Self, SourceError> {
        repository.identities(ChunkKind::Data).map_err(|error| SourceError::from(ReadError::Key(error)))?;
        if repository.is_remote() {
            // Each of the many threads that download would keep its largest buffers in a heap of its own.
            memory::release_large_allocations_on_free();
        }
        let keyring = repository.repository().keyring();
        Ok(Self {
            repository,
            chunk_id_key: keyring.chunk_key(ChunkKind::Data).clone(),
            subtree: Mutex::default(),
        })
    }

    pub(in crate::restore) fn repository(&self) -> &Repository {
        self.repository.repository()
    }

    /// Fails if the damage in `summary` is none, because `snapshot` was pruned during its restore.
    pub fn ensure_not_pruned(
        &self,
        snapshot: &Snapshot,
        summary: &RestoreSummary,
    ) -> Result<(), RestoreError> {
        let repository = self.repository.repository();
        if summary.kind() == Some(ErrorKind::Damage)
            && is_pruned(repository.client(), repository.keyring(), snapshot)
        {
            return Err(RestoreError::Pruned {
                snapshot: snapshot.id,
                entry_count: summary.failed.len() as u64,
            });
        }
        Ok(())
    }
}

impl RestoreSource for RepositorySource<'_> {
    fn repository_id(&self) -> String {
        self.repository.repository().id().to_string()
    }

    fn tree(&self, list: &ChunkList) -> Result<Vec<TreeEntry>, SourceError> {
        Ok(self.repository.read_tree(list)?)
    }

    fn for_each_entry(
        &self,
        list: &ChunkList,
        visit: &mut EntryCallback<'_>,
    ) -> Result<OmittedEntries, SourceError> {
        let mut decoder = TreeDecoder::default();
        for id in self.repository.resolve_chunk_list(list)? {
            let prefetched = lock(&self.subtree).get(&id).map(|chunk| decoder.push(chunk));
            let entries = match prefetched {
                Some(entries) => entries,
                None => decoder
                    .push(&self.repository.read_chunk(ChunkKind::Meta, &id)?)
                    .inspect(|entries| self.repository.fetch_directories_ahead(entries)),
            };
            let entries = entries.map_err(ReadError::Tree)?;
            entries.into_iter().try_for_each(&mut *visit)?;
        }
        Ok(decoder.finish().map_err(ReadError::Tree)?)
    }

    fn prefetch_all_trees(&self) {
        self.repository.expect_all_trees();
    }

    fn prefetch_subtree(&self, list: &ChunkList, interrupt: &Interrupt) -> bool {
        if !self.repository.is_remote() {
            return true;
        }
        let mut subtree = lock(&self.subtree);
        *subtree = TreeChunks::default();
        self.repository.read_subtree(list, interrupt).map(|chunks| *subtree = chunks).is_some()
    }

    fn release_trees(&self) {
        *lock(&self.subtree) = TreeChunks::default();
        self.repository.release_trees();
    }

    fn resolve(&self, list: &ChunkList) -> Result<Vec<ChunkId>, SourceError> {
        Ok(self.repository.resolve_chunk_list(list)?)
    }

    fn resolve_parts<'s>(&'s self, list: &'s ChunkList) -> ChunkIdBatches<'s> {
        Box::new(self.repository.id_batches(list).map(|ids| Ok(ids?)))
    }

    fn locate(&self, id: &ChunkId) -> Result<ChunkLocation, SourceError> {
        Ok(self.repository.locate_unconfirmed(id)?)
    }

    fn confirm_packs(&self, packs: &[PackRef]) -> Result<bool, SourceError> {
        Ok(self.repository.confirm_packs(&Vec::from_iter(packs.iter().map(row_of)))?)
    }

    fn complete_index(&self) -> Result<(), SourceError> {
        Ok(self.repository.complete_index().map(drop)?)
    }

    fn read_plain(&self, pack: &PackRef, plain: Range<u64>) -> Result<Vec<u8>, SourceError> {
        Ok(self.repository.read_plain(&pack.name, ChunkKind::Data, pack.sealed_len, plain)?)
    }

    fn read_other_copy(
        &self,
        pack: &PackRef,
        plain: Range<u64>,
        is_valid: &dyn Fn(&[u8]) -> bool,
    ) -> Option<Vec<u8>> {
        self.repository.read_plain_from_copies(&row_of(pack), plain, is_valid)
    }

    fn record_damage(&self, pack: PackName, offset: u32) {
        self.repository.record_damage(pack, offset);
    }

    fn chunk(&self, id: &ChunkId) -> Result<Bytes, SourceError> {
        Ok(self.repository.read_chunk(ChunkKind::Data, id)?)
    }

    fn reports_archive_status(&self) -> bool {
        self.repository.reports_archive_status()
    }

    fn archive_status(&self, packs: &[PackRef]) -> Result<Vec<ArchiveStatus>, SourceError> {
        self.repository.archive_status(&names(packs)).map_err(|error| cold_error("queried", error))
    }

    fn warm_up(&self, packs: &[PackRef], request: WarmUpRequest) -> Result<(), SourceError> {
        self.repository.warm_up(&names(packs), request).map_err(|error| cold_error("warmed up", error))
    }

    fn state_dir(&self) -> Option<PathBuf> {
        Some(self.repository.repository().state_dir())
    }

    fn chunk_id(&self, plain: &[u8]) -> ChunkId {
        chunk_id(&self.chunk_id_key, plain)
    }

    fn chunker(&self) -> Result<Chunker, SourceError> {
        self.repository.repository().chunker().map_err(|error| SourceError {
            kind: ErrorKind::Damage,
            message: "the repository's chunker cannot be initialised".into(),
            source: Some(Box::new(error)),
        })
    }
}

fn row_of(pack: &PackRef) -> PackRow {
    PackRow { name: pack.name, kind: ChunkKind::Data, sealed_len: pack.sealed_len }
}

fn names(packs: &[PackRef]) -> Vec<PackName> {
    packs.iter().map(|pack| pack.name).collect()
}

fn cold_error(action: &str, error: StoreError) -> SourceError {
    SourceError {
        kind: error.kind(),
        message: format!("the required packs cannot be {action}"),
        source: Some(Box::new(error)),
    }
}

/// The parts of a snapshot's record that a restore needs.
pub fn origin_of(snapshot: &Snapshot) -> Result<SnapshotToRestore, SourceError> {
    let root = snapshot
        .root
        .decode()
        .ok_or_else(|| SourceError::damage(format!("snapshot {} has no root tree", snapshot.id)))?;
    Ok(SnapshotToRestore {
        snapshot: snapshot.id,
        root,
        sources: snapshot.sources.clone(),
        missing_sources: snapshot.missing.clone(),
        job: snapshot.job.clone(),
    })
}
