//! Reconstructs damaged packs in memory from their sidecars.
//!
//! Anybody with the public keys can encrypt a pack, so it is not enough that a reconstructed pack decrypts. It is
//! *verified* once it has been read completely and holds every chunk that the index expects in it. Only then is it used
//! in place of the stored pack. An unverified patch may still recover individual chunks, each checked against its id.

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use crate::base::budget::MemoryBudget;
use crate::base::ids::{ChunkId, PackName};
use crate::index::rows::PackRow;
use crate::pack::directory::PackDirectory;
use crate::pack::reader::{PackError, PackReader, pack_key};
use crate::repo::objects::copies::{has_replicas, slice};
use crate::repo::read::IndexedRepository;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::sidecar::file::Sidecar;
use crate::store::sidecar::patch::RepairPatch;

/// Fetches a range of one pack.
pub(crate) type FetchRange<'a> = dyn FnMut(Range<u64>) -> Result<Bytes, StoreError> + 'a;

#[derive(Debug)]
struct Reconstruction {
    pack: PackRow,
    /// `None` if the pack has no usable sidecar.
    patch: Option<RepairPatch>,
    is_verified: bool,
}

#[derive(Debug, Default)]
pub(super) struct ReconstructionCache(Mutex<HashMap<PackName, Arc<Reconstruction>>>);

impl ReconstructionCache {
    fn lock(&self) -> MutexGuard<'_, HashMap<PackName, Arc<Reconstruction>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn get(&self, pack: &PackName) -> Option<Arc<Reconstruction>> {
        self.lock().get(pack).cloned()
    }

    fn insert(&self, reconstruction: &Arc<Reconstruction>) {
        let mut cache = self.lock();
        let held_bytes: usize = cache.values().flat_map(|one| &one.patch).map(RepairPatch::size_bytes).sum();
        if held_bytes > MemoryBudget::current().cache_bytes() {
            cache.clear();
        }
        cache.insert(reconstruction.pack.name, Arc::clone(reconstruction));
    }
}

impl IndexedRepository {
    /// Fetches `range` of a pack, with any reconstructed parts applied.
    pub(crate) fn fetch(&self, pack: &PackName, range: Range<u64>) -> Result<Bytes, StoreError> {
        let key = ObjectKey::new(pack_key(pack))?;
        match self.reconstructions.get(pack).as_deref() {
            Some(Reconstruction { patch: Some(patch), is_verified: true, .. }) => {
                self.fetch_patched(&key, patch, range)
            }
            _ => self.repository().client().get_range(&key, range),
        }
    }

    pub(super) fn fetch_patched(
        &self,
        key: &ObjectKey,
        patch: &RepairPatch,
        range: Range<u64>,
    ) -> Result<Bytes, StoreError> {
        patch.read(range, |offset, buffer| self.repository().client().salvage_range(key, offset, buffer))
    }

    /// Calls `read` on the reconstructed `pack`, if that passes verification.
    pub(super) fn read_repaired<T>(
        &self,
        pack: &PackRow,
        read: impl Fn(&PackReader, &mut FetchRange<'_>) -> Option<T>,
    ) -> Option<T> {
        self.can_repair(pack).then(|| self.read_patched(pack, read))?
    }

    /// Calls `read` on `pack` with the patch from its sidecar, verified or not. The caller must verify each chunk.
    pub(super) fn read_patched<T>(
        &self,
        pack: &PackRow,
        read: impl Fn(&PackReader, &mut FetchRange<'_>) -> Option<T>,
    ) -> Option<T> {
        let (reconstruction, key) = (self.reconstruction(pack)?, ObjectKey::new(pack_key(&pack.name)).ok()?);
        let patch = reconstruction.patch.as_ref()?;
        let mut fetch = |range| self.fetch_patched(&key, patch, range);
        read(&PackReader::open(self.identities(pack.kind).ok()?, pack.sealed_len, fetch).ok()?, &mut fetch)
    }

    /// Whether the damaged `pack` passes verification after reconstruction. If so, [`Self::fetch`] returns the repaired
    /// bytes from then on.
    pub(crate) fn can_repair(&self, pack: &PackRow) -> bool {
        self.reconstruction(pack).is_some_and(|reconstruction| reconstruction.is_verified)
    }

    /// All bytes of the damaged `pack`, if it can be repaired.
    pub(crate) fn fetch_repaired(&self, pack: &PackRow) -> Option<Bytes> {
        self.read_repaired(pack, |_, fetch| fetch(0..pack.sealed_len).ok())
    }

    /// Whether the sidecar of `pack` has a header that this key opens.
    pub(crate) fn opens_patched(&self, pack: &PackRow) -> bool {
        self.read_patched(pack, |_, _| Some(())).is_some()
    }

    /// Like [`Self::can_repair`], but reports no damage: for a pack that may turn out to be garbage.
    pub(crate) fn can_repair_quietly(&self, pack: &PackRow) -> bool {
        self.quiet_reconstruction(pack).is_some_and(|reconstruction| reconstruction.is_verified)
    }

    fn reconstruction(&self, pack: &PackRow) -> Option<Arc<Reconstruction>> {
        let reconstruction = self.quiet_reconstruction(pack)?;
        if reconstruction.is_verified {
            self.repository()
                .client()
                .repair_tracker()
                .record_repaired(&ObjectKey::new(pack_key(&pack.name)).ok()?);
        }
        Some(reconstruction)
    }

    /// `None` if the store has failed, so that the next reader tries again.
    fn quiet_reconstruction(&self, pack: &PackRow) -> Option<Arc<Reconstruction>> {
        let _guard = self.repair_lock.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(cached) = self.reconstructions.get(&pack.name).filter(|known| known.pack == *pack) {
            return Some(cached);
        }
        let key = ObjectKey::new(pack_key(&pack.name)).ok()?;
        let reconstruction = Arc::new(self.reconstruct(pack, &key).ok()?);
        self.reconstructions.insert(&reconstruction);
        if reconstruction.is_verified {
            self.evict_pack(&pack.name);
        }
        Some(reconstruction)
    }

    fn reconstruct(&self, pack: &PackRow, key: &ObjectKey) -> Result<Reconstruction, StoreError> {
        let client = self.repository().client();
        // Keep the whole pack in memory, because the next read may go to a replica that is damaged elsewhere.
        if has_replicas(client)
            && let Some(whole) = self.reconstruct_whole(pack, key)?
        {
            return Ok(Reconstruction {
                pack: *pack,
                patch: Some(RepairPatch::replace_all(whole)),
                is_verified: true,
            });
        }
        let sidecar = client.get_sidecar(key, pack.sealed_len)?.as_ref().and_then(Sidecar::parse);
        let Some(sidecar) = sidecar.filter(|sidecar| sidecar.layout.object_bytes == pack.sealed_len) else {
            return Ok(Reconstruction { pack: *pack, patch: None, is_verified: false });
        };
        let patch = sidecar.compute_patch(|offset, buffer| client.salvage_range(key, offset, buffer))?;
        let is_verified = self.verify_pack(pack, |range| self.fetch_patched(key, &patch, range))?;
        Ok(Reconstruction { pack: *pack, patch: Some(patch), is_verified })
    }

    /// All bytes of the reconstructed `pack`, if they pass verification.
    fn reconstruct_whole(&self, pack: &PackRow, key: &ObjectKey) -> Result<Option<Bytes>, StoreError> {
        let accept = |body: &Bytes| self.is_verified_pack(pack, key, body).then(|| body.clone());
        self.repository().client().get_repaired(key, pack.sealed_len, accept)
    }

    /// Whether `body` is the `pack` that the index describes. That takes a pass over the index.
    pub(crate) fn is_verified_pack(&self, pack: &PackRow, key: &ObjectKey, body: &Bytes) -> bool {
        body.len() as u64 == pack.sealed_len
            && self.verify_pack(pack, |range| slice(key, body, range)).unwrap_or(false)
    }

    fn verify_pack(
        &self,
        pack: &PackRow,
        mut fetch: impl FnMut(Range<u64>) -> Result<Bytes, StoreError>,
    ) -> Result<bool, StoreError> {
        let Ok(identities) = self.identities(pack.kind) else { return Ok(false) };
        let matches_id = |kind, id: &ChunkId, chunk: &[u8]| kind == pack.kind && self.verify(kind, id, chunk);
        let reader = PackReader::open(identities, pack.sealed_len, &mut fetch);
        match reader.and_then(|reader| reader.verify_all_chunks(&mut fetch, matches_id)) {
            Ok(directory) => Ok(self.matches_index(pack, &directory)),
            Err(PackError::Fetch(error)) => Err(error),
            Err(_) => Ok(false),
        }
    }

    fn matches_index(&self, pack: &PackRow, directory: &PackDirectory) -> bool {
        let mut directory_chunks = HashSet::new();
        for block in &directory.blocks {
            let mut offset = 0;
            for (id, len) in &block.chunks {
                directory_chunks.insert((*id, block.offset, block.frame_len, block.raw_len, offset));
                offset += len;
            }
        }
        let mut has_all = self.complete_index().is_ok();
        self.index().for_each(|id, place| {
            has_all &= place.pack != pack.name
                || directory_chunks.contains(&(
                    *id,
                    place.block_offset,
                    place.frame_len,
                    place.raw_len,
                    place.offset,
                ));
        });
        has_all
    }
}
