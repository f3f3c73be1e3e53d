//! Reconstructs damaged packs in memory from their sidecars.
//!
//! Anybody with the public keys can encrypt a pack, so it is not enough that a reconstructed pack decrypts. It is
//! *verified* once it has been read completely and holds every chunk that the index expects in it. Only then is it used
//! in place of the stored pack. An unverified patch may still recover individual chunks, each checked against its id.

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use crate::base::budget::Budget;
use crate::base::ids::{ChunkId, PackName};
use crate::index::rows::PackRow;
use crate::pack::directory::Directory;
use crate::pack::reader::{PackError, PackReader, pack_key};
use crate::repo::objects::copies::{has_copies, slice};
use crate::repo::read::IndexedRepository;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::side::file::SideFile;
use crate::store::side::patch::Patch;

/// Fetches a range of one pack.
pub type Fetch<'a> = dyn FnMut(Range<u64>) -> Result<Bytes, StoreError> + 'a;

#[derive(Debug)]
struct Mending {
    pack: PackRow,
    /// `None` if the pack has no usable sidecar.
    patch: Option<Patch>,
    is_proven: bool,
}

#[derive(Debug, Default)]
pub(super) struct Mendings(Mutex<HashMap<PackName, Arc<Mending>>>);

impl Mendings {
    fn all(&self) -> MutexGuard<'_, HashMap<PackName, Arc<Mending>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn get(&self, pack: &PackName) -> Option<Arc<Mending>> {
        self.all().get(pack).cloned()
    }

    fn insert(&self, mending: &Arc<Mending>) {
        let mut all = self.all();
        let held_bytes: usize = all.values().flat_map(|one| &one.patch).map(Patch::held_bytes).sum();
        if held_bytes > Budget::of_process().cache_bytes() {
            all.clear();
        }
        all.insert(mending.pack.name, Arc::clone(mending));
    }
}

impl IndexedRepository {
    /// Fetches `range` of a pack, with any reconstructed parts applied.
    pub fn fetch(&self, pack: &PackName, range: Range<u64>) -> Result<Bytes, StoreError> {
        let key = Key::new(pack_key(pack))?;
        match self.mendings.get(pack).as_deref() {
            Some(Mending { patch: Some(patch), is_proven: true, .. }) => {
                self.fetch_patched(&key, patch, range)
            }
            _ => self.repository().client().get_range(&key, range),
        }
    }

    pub(super) fn fetch_patched(
        &self,
        key: &Key,
        patch: &Patch,
        range: Range<u64>,
    ) -> Result<Bytes, StoreError> {
        patch.read(range, |offset, buffer| self.repository().client().read_remains(key, offset, buffer))
    }

    /// Calls `read` on the reconstructed `pack`, if that passes verification.
    pub(super) fn read_mended<T>(
        &self,
        pack: &PackRow,
        read: impl Fn(&PackReader, &mut Fetch<'_>) -> Option<T>,
    ) -> Option<T> {
        self.can_mend(pack).then(|| self.read_patched(pack, read))?
    }

    /// Calls `read` on `pack` with the patch from its sidecar, verified or not. The caller must verify each chunk.
    pub(super) fn read_patched<T>(
        &self,
        pack: &PackRow,
        read: impl Fn(&PackReader, &mut Fetch<'_>) -> Option<T>,
    ) -> Option<T> {
        let (mending, key) = (self.mending(pack)?, Key::new(pack_key(&pack.name)).ok()?);
        let patch = mending.patch.as_ref()?;
        let mut fetch = |range| self.fetch_patched(&key, patch, range);
        read(&PackReader::open(self.identities(pack.kind).ok()?, pack.sealed_len, fetch).ok()?, &mut fetch)
    }

    /// Whether the damaged `pack` passes verification after reconstruction. If so, [`Self::fetch`] returns the repaired
    /// bytes from then on.
    pub fn can_mend(&self, pack: &PackRow) -> bool {
        self.mending(pack).is_some_and(|mending| mending.is_proven)
    }

    /// All bytes of the damaged `pack`, if it can be repaired.
    pub fn fetch_mended(&self, pack: &PackRow) -> Option<Bytes> {
        self.read_mended(pack, |_, fetch| fetch(0..pack.sealed_len).ok())
    }

    /// Whether the sidecar of `pack` has a header that this key opens.
    pub fn opens_patched(&self, pack: &PackRow) -> bool {
        self.read_patched(pack, |_, _| Some(())).is_some()
    }

    /// Like [`Self::can_mend`], but reports no damage: for a pack that may turn out to be garbage.
    pub fn can_mend_quietly(&self, pack: &PackRow) -> bool {
        self.quiet_mending(pack).is_some_and(|mending| mending.is_proven)
    }

    fn mending(&self, pack: &PackRow) -> Option<Arc<Mending>> {
        let mending = self.quiet_mending(pack)?;
        if mending.is_proven {
            self.repository().client().watch().note_mended(&Key::new(pack_key(&pack.name)).ok()?);
        }
        Some(mending)
    }

    /// `None` if the store has failed, so that the next reader tries again.
    fn quiet_mending(&self, pack: &PackRow) -> Option<Arc<Mending>> {
        let _rescuing = self.rescuing.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = self.mendings.get(&pack.name).filter(|known| known.pack == *pack) {
            return Some(known);
        }
        let key = Key::new(pack_key(&pack.name)).ok()?;
        let mending = Arc::new(self.mend(pack, &key).ok()?);
        self.mendings.insert(&mending);
        if mending.is_proven {
            self.forget_cached(&pack.name);
        }
        Some(mending)
    }

    fn mend(&self, pack: &PackRow, key: &Key) -> Result<Mending, StoreError> {
        let client = self.repository().client();
        // Keep the whole pack in memory, because the next read may go to a replica that is damaged elsewhere.
        if has_copies(client)
            && let Some(whole) = self.get_mended(pack, key)?
        {
            return Ok(Mending { pack: *pack, patch: Some(Patch::whole(whole)), is_proven: true });
        }
        let side = client.get_side(key, pack.sealed_len)?.as_ref().and_then(SideFile::parse);
        let Some(side) = side.filter(|side| side.layout.object_bytes == pack.sealed_len) else {
            return Ok(Mending { pack: *pack, patch: None, is_proven: false });
        };
        let patch = side.patch(|offset, buffer| client.read_remains(key, offset, buffer))?;
        let is_proven = self.prove(pack, |range| self.fetch_patched(key, &patch, range))?;
        Ok(Mending { pack: *pack, patch: Some(patch), is_proven })
    }

    /// All bytes of the reconstructed `pack`, if they pass verification.
    fn get_mended(&self, pack: &PackRow, key: &Key) -> Result<Option<Bytes>, StoreError> {
        let accept = |body: &Bytes| self.is_proven(pack, key, body).then(|| body.clone());
        self.repository().client().get_mended(key, pack.sealed_len, accept)
    }

    /// Whether `body` is the `pack` that the index describes. That takes a pass over the index.
    pub fn is_proven(&self, pack: &PackRow, key: &Key, body: &Bytes) -> bool {
        body.len() as u64 == pack.sealed_len
            && self.prove(pack, |range| slice(key, body, range)).unwrap_or(false)
    }

    fn prove(
        &self,
        pack: &PackRow,
        mut fetch: impl FnMut(Range<u64>) -> Result<Bytes, StoreError>,
    ) -> Result<bool, StoreError> {
        let Ok(identities) = self.identities(pack.kind) else { return Ok(false) };
        let is_right = |kind, id: &ChunkId, chunk: &[u8]| kind == pack.kind && self.verify(kind, id, chunk);
        let reader = PackReader::open(identities, pack.sealed_len, &mut fetch);
        match reader.and_then(|reader| reader.read_whole(&mut fetch, is_right)) {
            Ok(directory) => Ok(self.is_as_indexed(pack, &directory)),
            Err(PackError::Fetch(error)) => Err(error),
            Err(_) => Ok(false),
        }
    }

    fn is_as_indexed(&self, pack: &PackRow, directory: &Directory) -> bool {
        let mut held = HashSet::new();
        for block in &directory.blocks {
            let mut offset = 0;
            for (id, len) in &block.chunks {
                held.insert((*id, block.offset, block.frame_len, block.raw_len, offset));
                offset += len;
            }
        }
        let mut has_all = self.complete_index().is_ok();
        self.index().for_each(|id, place| {
            has_all &= place.pack != pack.name
                || held.contains(&(*id, place.block_offset, place.frame_len, place.raw_len, place.offset));
        });
        has_all
    }
}
