//! Reads damaged blocks as far as possible.
//!
//! A single damaged byte makes 64 KiB fail verification, and stops a megabyte block with perhaps hundreds of
//! small files from decompressing. The data before the damage still decompresses, and each chunk in it is
//! verified against its id as usual.

use std::sync::PoisonError;

use bytes::Bytes;

use crate::base::ids::PackName;
use crate::base::limits;
use crate::compress::Decompressor;
use crate::index::rows::{ChunkLocation, PackRow};
use crate::pack::reader::{PackReader, pack_key};
use crate::repo::objects::copies::{CopyValidity, has_replicas, slice, verify_copy};
use crate::repo::read::reconstruct::FetchRange;
use crate::repo::read::{IndexedRepository, pack_row};
use crate::store::key::ObjectKey;
use crate::store::read_repair::RepairedObject;
use crate::store::sidecar::patch::RepairPatch;

impl IndexedRepository {
    /// The block at `location`, if it is the most recently salvaged block.
    pub(super) fn cached_salvaged_block(&self, location: &ChunkLocation) -> Option<Bytes> {
        let last = self.salvaged.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (location.pack, location.block_offset);
        let is_same_block =
            |(salvaged, block): &&_| *salvaged == key && Bytes::len(block) == location.raw_len as usize;
        last.as_ref().filter(is_same_block).map(|(_, block)| block.clone())
    }

    /// Reads the damaged block at `location`. The result is correct up to the damage and arbitrary after it.
    pub(super) fn salvage(&self, location: &ChunkLocation) -> Option<Bytes> {
        if let Some(block) = self.cached_salvaged_block(location) {
            return Some(block);
        }
        let reader = self.pack_reader(&location.pack, location.kind, location.pack_len).ok()?;
        let frame = location.frame();
        let key = ObjectKey::new(pack_key(&location.pack)).ok()?;
        let mut fetch = |range| self.fetch_patched(&key, &RepairPatch::default(), range);
        let mut decompressor = Decompressor::new().ok()?;
        let block = reader.read_damaged_block(frame, location.raw_len, &mut decompressor, &mut fetch).ok()?;
        let block = Bytes::from(block);
        self.cache_salvaged_block(location, &block);
        Some(block)
    }

    fn cache_salvaged_block(&self, location: &ChunkLocation, block: &Bytes) {
        let key = (location.pack, location.block_offset);
        *self.salvaged.lock().unwrap_or_else(PoisonError::into_inner) = Some((key, block.clone()));
    }

    /// Like `salvage`, on each replica's copy and with the sidecar, until `intact_chunk` finds its chunk.
    pub(super) fn salvage_copies(
        &self,
        location: &ChunkLocation,
        intact_chunk: impl Fn(Bytes) -> Option<Bytes>,
    ) -> Option<Bytes> {
        let read = |reader: &PackReader, fetch: &mut FetchRange<'_>| {
            let (frame, mut decompressor) = (location.frame(), Decompressor::new().ok()?);
            let block = reader
                .read_damaged_block(frame, location.raw_len, &mut decompressor, &mut |range| fetch(range));
            let block = Bytes::from(block.ok()?);
            if self.cached_salvaged_block(location).is_none() {
                self.cache_salvaged_block(location, &block);
            }
            intact_chunk(block)
        };
        self.read_from_replicas(&pack_row(location), read)
            .or_else(|| self.read_patched(&pack_row(location), read))
    }

    /// Calls `read` on a better copy of a damaged pack: another replica's, or the one reconstructed from its sidecar.
    pub(crate) fn read_better_copy<T>(
        &self,
        pack: &PackRow,
        read: impl Fn(&PackReader, &mut FetchRange<'_>) -> Option<T>,
    ) -> Option<T> {
        self.read_from_replicas(pack, &read).or_else(|| self.read_repaired(pack, read))
    }

    /// Calls `read` on another replica's copy of a damaged pack. Prefers an intact copy, which then replaces
    /// the damaged ones; otherwise uses the first copy on which `read` succeeds.
    pub(super) fn read_from_replicas<T>(
        &self,
        pack: &PackRow,
        read: impl Fn(&PackReader, &mut FetchRange<'_>) -> Option<T>,
    ) -> Option<T> {
        let client = self.repository().client();
        if !has_replicas(client) {
            return None;
        }
        let key = ObjectKey::new(pack_key(&pack.name)).ok()?;
        let identities = self.identities(pack.kind).ok()?;
        let read_copy = |body: &Bytes| {
            let mut fetch = |range| slice(&key, body, range);
            let reader = PackReader::open(identities, pack.sealed_len, fetch).ok()?;
            read(&reader, &mut fetch)
        };
        let _guard = self.repair_lock.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(body) = self.cached_repaired_pack(&pack.name)
            && let Some(found) = read_copy(&body)
        {
            return Some(found);
        }
        let is_valid = |body: &Bytes| {
            let row = |_: &PackName| Some(*pack);
            verify_copy(self.repository().keyring(), &row, &key, body) == CopyValidity::Valid
        };
        if let Some(RepairedObject { body, .. }) = client.read_repair(&key, pack.sealed_len, &is_valid) {
            self.cache_repaired_pack(pack.name, body.clone());
            return read_copy(&body);
        }
        let mut found = None;
        client.for_each_copy(&key, limits::PACK_MAX_BYTES, |body| {
            found = read_copy(&body);
            found.is_some()
        });
        found
    }
}
