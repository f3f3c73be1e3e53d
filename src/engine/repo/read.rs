//! Reads chunks: locates, fetches, decrypts and decompresses them, and always compares them with their ids.
//!
//! Recent blocks are kept in memory, because chunks of the same block are usually needed together.

mod cache;
mod cold;
pub mod damage;
pub(crate) mod extents;
mod headers;
mod partial;
pub(crate) mod presence;
mod read_ahead;
mod reconstruct;
pub mod repair_log;
mod salvage;
mod search;
mod spans;
pub(crate) mod subtree;
pub(crate) mod verified;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use bytes::Bytes;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::secret::Secret32;
use crate::base::time::Timestamp;
use crate::base::{buffer_pool, limits};
use crate::compress::{CompressError, Decompressor};
use crate::crypto::x25519::Identity;
use crate::index::cache::Index;
use crate::index::error::IndexError;
use crate::index::rows::{ChunkLocation, PackRow};
use crate::pack::directory::PackDirectory;
use crate::pack::reader::{PackError, PackReader, chunk_id, pack_key};
use crate::repo::keys::keyring::KeyError;
use crate::repo::open::Repository;
use crate::repo::read::cache::BlockCache;
use crate::repo::read::damage::KnownDamage;
use crate::repo::read::headers::HeaderCache;
use crate::repo::read::read_ahead::ReadAhead;
use crate::repo::read::reconstruct::ReconstructionCache;
use crate::repo::tree::{self, ChunkList, OmittedEntries, TreeEntry, TreeError};
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::refetch::with_refetch;

/// A chunk or tree that cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error(transparent)]
    Key(#[from] KeyError),
    /// The chunk is neither in the index nor in any unindexed pack.
    #[error("chunk {id} is lost: no pack contains it")]
    Missing { id: ChunkId },
    #[error(transparent)]
    Index(#[from] IndexError),
    #[error("the packs cannot be listed")]
    List(#[source] StoreError),
    #[error("pack {pack} cannot be fetched")]
    Fetch { pack: PackName, source: StoreError },
    #[error("pack {pack} is damaged")]
    Pack { pack: PackName, source: Box<PackError<StoreError>> },
    /// The chunk's contents do not match its id.
    #[error("chunk {id} in pack {pack} does not match its id: the pack was damaged or replaced")]
    Mismatch { id: ChunkId, pack: PackName },
    #[error("a tree is damaged")]
    Tree(#[source] TreeError),
    #[error("{0}")]
    Limit(&'static str),
    #[error("zstd cannot be initialised")]
    Setup(#[source] CompressError),
}

impl ReadError {
    /// True if the store lacks the pack. That is no damage if `prune` has moved its chunks since the index was read.
    pub(crate) fn is_missing_pack(&self) -> bool {
        matches!(self, ReadError::Fetch { source: StoreError::NotFound { .. }, .. })
    }

    /// True if the store fails as a whole, which says nothing about the data in it.
    fn is_store_failure(&self) -> bool {
        match self {
            ReadError::Fetch { source, .. } | ReadError::Index(IndexError::Store(source)) => {
                !source.affects_one_object()
            }
            ReadError::List(_) => true,
            _ => false,
        }
    }

    pub fn kind(&self) -> ErrorKind {
        match self {
            ReadError::Key(error) => error.kind(),
            ReadError::Fetch {
                source: StoreError::NotFound { .. } | StoreError::ShortRead { .. }, ..
            } => ErrorKind::Damage,
            ReadError::Fetch { source, .. }
            | ReadError::List(source)
            | ReadError::Index(IndexError::Store(source)) => source.kind(),
            ReadError::Setup(_) => ErrorKind::Failed,
            _ => ErrorKind::Damage,
        }
    }
}

/// A repository with its index, from which chunks can be read.
#[derive(Debug)]
pub struct IndexedRepository {
    repository: Repository,
    index: Index,
    damage: KnownDamage,
    /// Blocks that this run could not read, as (pack, offset).
    damaged_blocks: Mutex<BTreeSet<(PackName, u32)>>,
    data_key: Secret32,
    meta_key: Secret32,
    headers: HeaderCache<PackReader>,
    blocks: Mutex<BlockCache>,
    read_ahead: ReadAhead,
    /// The last pack that was damaged in one replica and intact in another.
    repaired_pack: Mutex<Option<(PackName, Bytes)>>,
    reconstructions: ReconstructionCache,
    /// The most recently salvaged block.
    salvaged: Mutex<Option<((PackName, u32), Bytes)>>,
    /// Held while replicas are compared or a pack is reconstructed, so that other threads wait and reuse the result.
    repair_lock: Mutex<()>,
    /// True after searching all packs for chunks that are not in the index.
    has_searched_packs: Mutex<bool>,
    /// Packs that this run has written, and publishes itself.
    own_packs: Mutex<BTreeSet<PackName>>,
    /// The missing packs for which the index was refreshed.
    followed_packs: Mutex<BTreeSet<PackName>>,
    /// `None` if the index is fully loaded.
    partial_index: Mutex<Option<partial::PartialIndex>>,
    /// `None` if a backup has listed all packs, or this is not a backup.
    presence: Option<RwLock<presence::PackPresence>>,
}

impl IndexedRepository {
    /// `damage` is the known damage from earlier checks.
    pub(crate) fn new(repository: Repository, index: Index, damage: KnownDamage) -> Self {
        let key = |kind| repository.keyring().chunk_key(kind);
        let (data_key, meta_key) = (key(ChunkKind::Data), key(ChunkKind::Meta));
        let (headers, blocks) = (HeaderCache::new(), Mutex::default());
        let (repaired_pack, repair_lock, salvaged) = (Mutex::default(), Mutex::default(), Mutex::default());
        let (read_ahead, has_searched_packs) = (ReadAhead::default(), Mutex::default());
        Self {
            repository,
            index,
            damage,
            damaged_blocks: Mutex::default(),
            own_packs: Mutex::default(),
            followed_packs: Mutex::default(),
            partial_index: Mutex::default(),
            presence: None,
            reconstructions: ReconstructionCache::default(),
            data_key,
            meta_key,
            headers,
            blocks,
            read_ahead,
            repaired_pack,
            salvaged,
            repair_lock,
            has_searched_packs,
        }
    }

    pub fn repository(&self) -> &Repository {
        &self.repository
    }

    pub fn index(&self) -> &Index {
        &self.index
    }

    pub fn damage(&self) -> &KnownDamage {
        &self.damage
    }

    /// Records that the block at `offset` of `pack` is damaged in all copies.
    pub(crate) fn record_damage(&self, pack: PackName, offset: u32) {
        self.damaged_blocks.lock().unwrap_or_else(PoisonError::into_inner).insert((pack, offset));
    }

    /// The updated damage record, or `None` if this run found no new damage.
    pub fn updated_damage(&self, now: Timestamp) -> Option<KnownDamage> {
        let mut damage = self.damage.clone();
        self.repository
            .client()
            .repair_tracker()
            .repaired_keys()
            .iter()
            .for_each(|key| damage.mended.record_damaged(key.as_str(), now));
        for (pack, offset) in &*self.damaged_blocks.lock().unwrap_or_else(PoisonError::into_inner) {
            damage.packs.entry(*pack).or_default().blocks.insert(*offset);
        }
        (damage != self.damage).then_some(damage)
    }

    pub(crate) fn identities(&self, kind: ChunkKind) -> Result<&[Identity], KeyError> {
        match kind {
            ChunkKind::Data => self.repository.keyring().data_identities("reading file contents"),
            ChunkKind::Meta => self.repository.keyring().meta_identities("reading file names"),
        }
    }

    /// The location of a chunk. Searches unindexed packs before reporting the chunk as missing.
    pub fn locate(&self, kind: ChunkKind, id: &ChunkId) -> Result<ChunkLocation, ReadError> {
        let found = self.find_in_partial_index(kind, id)?.filter(|location| self.is_confirmed(location));
        found.map_or_else(|| self.locate_in_whole_index(kind, id), Ok)
    }

    /// Like [`Self::locate`] for a data chunk, if the caller passes its pack to [`Self::confirm_packs`] before relying on it.
    pub(crate) fn locate_unconfirmed(&self, id: &ChunkId) -> Result<ChunkLocation, ReadError> {
        let found = self.find_in_partial_index(ChunkKind::Data, id)?;
        found.map_or_else(|| self.locate_in_whole_index(ChunkKind::Data, id), Ok)
    }

    fn locate_in_whole_index(&self, kind: ChunkKind, id: &ChunkId) -> Result<ChunkLocation, ReadError> {
        self.complete_index()?;
        if let Some(location) = self.find(kind, id)? {
            return Ok(location);
        }
        self.index_unindexed_packs()?;
        self.find(kind, id)?.ok_or(ReadError::Missing { id: *id })
    }

    /// The best location of a chunk, verified first if segments disagree about its length.
    fn find(&self, kind: ChunkKind, id: &ChunkId) -> Result<Option<ChunkLocation>, ReadError> {
        let Some(best) = self.index.find(kind, id)? else { return Ok(None) };
        if !best.is_disputed {
            return Ok(Some(best.location));
        }
        let locations = self.index.locations(id)?.into_iter().filter(|location| location.kind == kind);
        let valid = locations.into_iter().find(|location| self.read_at(id, location).is_ok());
        Ok(Some(valid.unwrap_or(best.location)))
    }

    pub fn id_of(&self, kind: ChunkKind, plain: &[u8]) -> ChunkId {
        match kind {
            ChunkKind::Data => chunk_id(&self.data_key, plain),
            ChunkKind::Meta => chunk_id(&self.meta_key, plain),
        }
    }

    pub(crate) fn verify(&self, kind: ChunkKind, id: &ChunkId, plain: &[u8]) -> bool {
        self.id_of(kind, plain) == *id
    }

    /// A reader for a pack of `sealed_len` bytes; its header is read at most once.
    pub(crate) fn pack_reader(
        &self,
        pack: &PackName,
        kind: ChunkKind,
        sealed_len: u64,
    ) -> Result<Arc<PackReader>, ReadError> {
        if let Some(reader) = self.headers.get(pack) {
            return Ok(reader);
        }
        let reader = PackReader::open(self.identities(kind)?, sealed_len, |range| self.fetch(pack, range))
            .map_err(|error| pack_error(*pack, error))?;
        let reader = Arc::new(reader);
        self.headers.insert(*pack, &reader);
        Ok(reader)
    }

    /// The directory stored in `pack` itself.
    pub(crate) fn pack_directory(&self, pack: &PackRow) -> Result<PackDirectory, ReadError> {
        let reader = self.pack_reader(&pack.name, pack.kind, pack.sealed_len)?;
        let directory = reader.read_directory(&mut |range| self.fetch(&pack.name, range));
        directory.map_err(|error| pack_error(pack.name, error))
    }

    /// Runs `read` with a larger header cache, for reads that revisit many packs.
    pub(crate) fn with_large_header_cache(&self, read: impl FnOnce()) {
        self.headers.with_max_capacity(read);
    }

    /// The verified plaintext of one chunk, from any of its locations.
    pub(crate) fn read_chunk(&self, kind: ChunkKind, id: &ChunkId) -> Result<Bytes, ReadError> {
        let location = self.locate(kind, id)?;
        match self.read_at(id, &location) {
            Err(error) if error.kind() == ErrorKind::Damage => {
                match self.read_elsewhere(kind, id, &location, error.is_missing_pack()) {
                    Ok(Some(chunk)) => Ok(chunk),
                    // The chunk may only have moved, so nothing is known to be damaged.
                    Err(failure) if failure.is_store_failure() && error.is_missing_pack() => Err(failure),
                    _ => Err(error),
                }
            }
            read => read,
        }
    }

    /// Reads and verifies the copy of a chunk at `location`, without trying other packs.
    pub(crate) fn read_at(&self, id: &ChunkId, location: &ChunkLocation) -> Result<Bytes, ReadError> {
        let start = location.offset as usize;
        let slice_chunk = |block: Bytes| Some(block.slice(start..start + location.len as usize));
        let is_valid = |chunk: &Bytes| self.verify(location.kind, id, chunk);
        if let Some(chunk) = self.cached_salvaged_block(location).and_then(slice_chunk).filter(&is_valid) {
            return Ok(chunk);
        }
        let error = match self.read_block(location).map(slice_chunk) {
            Ok(Some(chunk)) if is_valid(&chunk) => return Ok(chunk),
            Ok(_) => ReadError::Mismatch { id: *id, pack: location.pack },
            Err(error) if error.kind() == ErrorKind::Damage => error,
            Err(error) => return Err(error),
        };
        // Another replica or the sidecar may give a better copy of the pack.
        let key = (location.pack, location.block_offset);
        let from_better_copy = self.read_better_copy(&pack_row(location), |reader, fetch| {
            let block = Bytes::from(fetch_block(reader, location, &mut |range| fetch(range)).ok()?);
            slice_chunk(block.clone()).filter(&is_valid).map(|chunk| (block, chunk))
        });
        match from_better_copy {
            Some((block, chunk)) => {
                self.cache_block(key, &block);
                Ok(chunk)
            }
            None => {
                if !error.is_missing_pack() && self.is_at_location(id, location) {
                    self.record_damage(location.pack, location.block_offset);
                }
                let intact_chunk = |block: Bytes| slice_chunk(block).filter(&is_valid);
                self.salvage(location)
                    .and_then(intact_chunk)
                    .or_else(|| self.salvage_copies(location, intact_chunk))
                    .ok_or(error)
            }
        }
    }

    /// Reads one plaintext range of a pack. If verification fails, refetches both the range and the header, because
    /// damage in the header's last bytes only shows when data is decrypted. If that fails too, tries the other replicas
    /// and the sidecar.
    pub(crate) fn read_plain(
        &self,
        pack: &PackName,
        kind: ChunkKind,
        sealed_len: u64,
        plain: Range<u64>,
    ) -> Result<Vec<u8>, ReadError> {
        let is_damage = |error: &ReadError| matches!(error, ReadError::Pack { .. });
        let row = PackRow { name: *pack, kind, sealed_len };
        let mut was_damaged = false;
        let read = with_refetch(is_damage, || {
            let read = self.read_once(&row, plain.clone());
            if read.as_ref().is_err_and(is_damage) {
                was_damaged = true;
                ObjectKey::new(pack_key(pack))
                    .iter()
                    .for_each(|key| self.repository.client().mark_suspect(key));
            }
            read
        });
        match read {
            Err(error) if error.kind() == ErrorKind::Damage => {
                self.read_plain_from_copies(&row, plain, &|_| true).ok_or(error)
            }
            Ok(read) => {
                if was_damaged {
                    // Best effort: compare all replicas to find and replace the damaged copy.
                    let _ = self.read_from_replicas(&row, |_, _| Some(()));
                }
                Ok(read)
            }
            Err(error) => Err(error),
        }
    }

    fn read_once(&self, pack: &PackRow, plain: Range<u64>) -> Result<Vec<u8>, ReadError> {
        if let Some(read) = self.read_with_header(pack, plain.clone()) {
            return read;
        }
        let reader = self.pack_reader(&pack.name, pack.kind, pack.sealed_len)?;
        reader
            .read_range(plain, &mut |range| self.fetch_ahead(pack, range))
            .map_err(|error| self.evict_on_error(pack, error))
    }

    /// Reads the range from each copy, until `is_valid` accepts one.
    pub(crate) fn read_plain_from_copies(
        &self,
        pack: &PackRow,
        plain: Range<u64>,
        is_valid: &dyn Fn(&[u8]) -> bool,
    ) -> Option<Vec<u8>> {
        self.read_better_copy(pack, |reader, fetch| {
            let read = reader.read_range(plain.clone(), &mut |range| fetch(range)).ok();
            read.filter(|bytes| is_valid(bytes))
        })
    }

    /// The pack last fetched from another replica, if it is `pack`.
    fn cached_repaired_pack(&self, pack: &PackName) -> Option<Bytes> {
        let repaired_pack = self.repaired_pack.lock().unwrap_or_else(PoisonError::into_inner);
        repaired_pack.as_ref().filter(|(name, _)| name == pack).map(|(_, body)| body.clone())
    }

    /// Keeps a pack from another replica, and discards cached data of the damaged copy.
    fn cache_repaired_pack(&self, pack: PackName, body: Bytes) {
        *self.repaired_pack.lock().unwrap_or_else(PoisonError::into_inner) = Some((pack, body));
        self.headers.remove(&pack);
    }

    /// The block at `location`; its chunks are not verified yet.
    pub(crate) fn read_block(&self, location: &ChunkLocation) -> Result<Bytes, ReadError> {
        let key = (location.pack, location.block_offset);
        if let Some(block) = self.blocks.lock().unwrap_or_else(PoisonError::into_inner).get(&key)
            && block.len() == location.raw_len as usize
        {
            return Ok(block);
        }
        let mut decompressor = Decompressor::new().map_err(ReadError::Setup)?;
        let frame = self.read_plain(&location.pack, location.kind, location.pack_len, location.frame())?;
        let block = decompressor
            .decompress(&frame, location.raw_len as usize)
            .map_err(|error| pack_error(location.pack, PackError::Block(error)))?;
        buffer_pool::release(frame);
        let block = Bytes::from(block);
        self.cache_block(key, &block);
        Ok(block)
    }

    /// Frees the cached blocks.
    pub(crate) fn release_blocks(&self) {
        *self.blocks.lock().unwrap_or_else(PoisonError::into_inner) = BlockCache::default();
    }

    fn cache_block(&self, key: (PackName, u32), block: &Bytes) {
        self.blocks.lock().unwrap_or_else(PoisonError::into_inner).insert(key, block.clone());
    }

    /// Calls `visit` with each id of `list` in order; an indirect list is read one chunk at a time.
    pub(crate) fn for_each_id<E>(
        &self,
        list: &ChunkList,
        map_error: impl Fn(ReadError) -> E,
        mut visit: impl FnMut(ChunkId) -> Result<(), E>,
    ) -> Result<(), E> {
        self.id_batches(list)
            .try_for_each(|ids| ids.map_err(&map_error)?.into_iter().try_for_each(&mut visit))
    }

    /// The ids of `list` in batches, one batch for each chunk of an indirect list.
    pub(crate) fn id_batches<'s>(
        &'s self,
        list: &'s ChunkList,
    ) -> impl Iterator<Item = Result<Vec<ChunkId>, ReadError>> {
        let mut pending_bytes: Vec<u8> = Vec::new();
        (0..if list.indirect { list.ids.len() } else { 1 }).map(move |at| {
            if !list.indirect {
                return Ok(list.ids.clone());
            }
            pending_bytes.extend_from_slice(&self.read_chunk(ChunkKind::Meta, &list.ids[at])?);
            let ids: Vec<ChunkId> = pending_bytes.as_chunks::<32>().0.iter().map(|id| ChunkId(*id)).collect();
            pending_bytes.drain(..ids.len() * 32);
            let is_truncated = at + 1 == list.ids.len() && !pending_bytes.is_empty();
            if is_truncated { Err(ReadError::Limit("a chunk list is truncated")) } else { Ok(ids) }
        })
    }

    /// The ids in `list`; an indirect list is read and expanded.
    pub(crate) fn resolve_chunk_list(&self, list: &ChunkList) -> Result<Vec<ChunkId>, ReadError> {
        let mut ids = Vec::new();
        for part in self.id_batches(list) {
            ids.extend(part?);
        }
        Ok(ids)
    }

    pub fn read_tree_bytes(&self, list: &ChunkList) -> Result<Vec<u8>, ReadError> {
        let mut bytes = Vec::new();
        for id in self.resolve_chunk_list(list)? {
            bytes.extend_from_slice(&self.read_chunk(ChunkKind::Meta, &id)?);
            if bytes.len() as u64 > limits::TREE_MAX_BYTES {
                return Err(ReadError::Limit("a directory exceeds the size limit"));
            }
        }
        Ok(bytes)
    }

    /// The entries of a directory, sorted by name, and the record of what the backup left out.
    pub fn read_directory(&self, list: &ChunkList) -> Result<(Vec<TreeEntry>, OmittedEntries), ReadError> {
        tree::decode_directory(&self.read_tree_bytes(list)?).map_err(ReadError::Tree)
    }

    /// The entries of a directory, sorted by name.
    pub(crate) fn read_tree(&self, list: &ChunkList) -> Result<Vec<TreeEntry>, ReadError> {
        tree::decode_tree(&self.read_tree_bytes(list)?).map_err(ReadError::Tree)
    }
}

pub(crate) fn pack_row(location: &ChunkLocation) -> PackRow {
    PackRow { name: location.pack, kind: location.kind, sealed_len: location.pack_len }
}

/// The block at `location`, read by `fetch`.
fn fetch_block(
    reader: &PackReader,
    location: &ChunkLocation,
    fetch: &mut impl FnMut(Range<u64>) -> Result<Bytes, StoreError>,
) -> Result<Vec<u8>, ReadError> {
    let mut decompressor = Decompressor::new().map_err(ReadError::Setup)?;
    reader
        .read_block(location.frame(), location.raw_len, &mut decompressor, fetch)
        .map_err(|error| pack_error(location.pack, error))
}

/// Converts a `PackError`, separating store failures from damage.
pub(crate) fn pack_error(pack: PackName, error: PackError<StoreError>) -> ReadError {
    match error {
        PackError::Fetch(source) => ReadError::Fetch { pack, source },
        error => ReadError::Pack { pack, source: Box::new(error) },
    }
}
