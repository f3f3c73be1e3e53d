//! The cache of decompressed blocks of file contents. A block is added when its fetch starts, so that concurrent
//! readers share one fetch.

pub(crate) mod read_ahead;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use bytes::Bytes;

use crate::base::budget::MemoryBudget;
use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::lru::Lru;
use crate::index::rows::ChunkLocation;
use crate::mount::blocks::read_ahead::ReadAheadMarker;
use crate::repo::read::{IndexedRepository, ReadError};
use crate::repo::reloading::{ReadFailure, ReloadingRepository};
use crate::store::error::StoreError;
use crate::sys::parallel::lock;

const LOCAL_CACHE_BYTES: u64 = 64 << 20;
const REMOTE_CACHE_BYTES: u64 = 192 << 20;
/// Memory overhead per block.
const OVERHEAD_BYTES: u64 = 512;
/// Shorter chunks are verified at each read, which costs less than remembering them.
const VERIFY_CACHE_MIN_BYTES: u32 = 32 << 10;

type BlockKey = (PackName, u32, u32, u32);

fn key_of(location: &ChunkLocation) -> BlockKey {
    (location.pack, location.block_offset, location.frame_len, location.raw_len)
}

#[derive(Default)]
pub(crate) struct CachedBlock {
    data: OnceLock<Result<Bytes, Arc<ReadError>>>,
    /// Chunks that have matched their ids, with offset and length.
    verified: Mutex<Vec<(ChunkId, u32, u32)>>,
    marker: Mutex<ReadAheadMarker>,
}

/// The obligation to fetch a block. If it is dropped first, waiting readers fetch their chunks themselves.
pub(crate) struct FetchClaim {
    blocks: Arc<MountBlockCache>,
    block: Arc<CachedBlock>,
    location: ChunkLocation,
}

impl Drop for FetchClaim {
    fn drop(&mut self) {
        let data = self.block.data.get_or_init(|| Err(Arc::new(ReadError::Limit("it was not fetched"))));
        if data.is_err() {
            lock(&self.blocks.cache).remove(&key_of(&self.location));
        }
        self.blocks.claimed_bytes.fetch_sub(self.location.raw_len.into(), Ordering::Relaxed);
    }
}

/// Blocks that are fetched with one request.
pub(crate) type ClaimedSpan = Vec<(ChunkLocation, FetchClaim)>;

pub(crate) struct MountBlockCache {
    source: Arc<ReloadingRepository>,
    cache: Mutex<Lru<BlockKey, Arc<CachedBlock>>>,
    limit_bytes: u64,
    /// The size of the blocks that are not fetched yet.
    claimed_bytes: AtomicU64,
}

impl MountBlockCache {
    pub(crate) fn new(source: Arc<ReloadingRepository>) -> Self {
        let max_bytes = if source.current().is_remote() { REMOTE_CACHE_BYTES } else { LOCAL_CACHE_BYTES };
        // Blocks in flight can take the same amount again.
        let limit_bytes = max_bytes.min(MemoryBudget::current().limit_bytes() / 4);
        Self {
            source,
            cache: Mutex::new(Lru::new(limit_bytes)),
            limit_bytes,
            claimed_bytes: AtomicU64::new(0),
        }
    }

    /// Returns the block at the given location. If it is neither cached nor being fetched, it is added to `claims`, and
    /// the caller must fetch it.
    pub(crate) fn claim(
        self: &Arc<Self>,
        location: &ChunkLocation,
        claims: &mut ClaimedSpan,
    ) -> Arc<CachedBlock> {
        let mut cache = lock(&self.cache);
        if let Some(block) = cache.get(&key_of(location)) {
            return block;
        }
        let block = Arc::new(CachedBlock::default());
        cache.insert(key_of(location), Arc::clone(&block), u64::from(location.raw_len) + OVERHEAD_BYTES);
        self.claimed_bytes.fetch_add(location.raw_len.into(), Ordering::Relaxed);
        claims.push((
            *location,
            FetchClaim { blocks: Arc::clone(self), block: Arc::clone(&block), location: *location },
        ));
        block
    }

    /// Waits for `block`, and returns the chunk `id` in it, verified.
    pub(crate) fn wait_for_chunk(
        &self,
        repository: &IndexedRepository,
        block: &CachedBlock,
        (id, location): (&ChunkId, &ChunkLocation),
    ) -> Result<Bytes, ReadFailure> {
        match block.data.wait().as_ref().map_err(|error| &**error) {
            Ok(data) => {
                // `ChunkLocation::join` has checked that the chunk lies within the block.
                let chunk = data.slice(location.offset as usize..(location.offset + location.len) as usize);
                let verified_key = (*id, location.offset, location.len);
                if lock(&block.verified).contains(&verified_key) {
                    return Ok(chunk);
                }
                if repository.verify(ChunkKind::Data, id, &chunk) {
                    lock(&block.verified)
                        .extend((location.len >= VERIFY_CACHE_MIN_BYTES).then_some(verified_key));
                    return Ok(chunk);
                }
            }
            // Most likely `prune` has moved the chunk.
            Err(ReadError::Fetch { source: StoreError::NotFound { .. }, .. }) => {
                repository.index().mark_suspect([location.pack]);
                self.source.reload()?;
            }
            Err(error) if error.kind() != ErrorKind::Damage => return Err(ReadFailure::of(error)),
            Err(_) => {}
        }
        // Another replica or another pack may have it, or the damage may have spared this chunk.
        Ok(self.source.current().read_chunk(ChunkKind::Data, id)?)
    }
}

/// Fetches the blocks of `span`, and wakes those who wait for them.
pub(crate) fn fetch(repository: &IndexedRepository, span: &ClaimedSpan) {
    let result = repository.read_span(span).map_err(Arc::new);
    for (number, (_, claim)) in span.iter().enumerate() {
        claim
            .block
            .data
            .get_or_init(|| result.as_ref().map(|blocks| blocks[number].clone()).map_err(Arc::clone));
    }
}
