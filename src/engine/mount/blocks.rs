//! The cache of decompressed blocks of file contents. A block enters it when somebody begins to fetch it, so
//! that it is fetched once, whoever needs it meanwhile.

pub mod ahead;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use bytes::Bytes;

use crate::base::budget::Budget;
use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::lru::Lru;
use crate::index::rows::Location;
use crate::mount::blocks::ahead::Marker;
use crate::repo::following::{Source, Unread};
use crate::repo::read::{IndexedRepository, ReadError};
use crate::store::error::StoreError;
use crate::sys::parallel::lock;

const LOCAL_CACHE_BYTES: u64 = 64 << 20;
const DISTANT_CACHE_BYTES: u64 = 192 << 20;
/// Memory overhead per block.
const OVERHEAD_BYTES: u64 = 512;
/// Shorter chunks are verified at each read, which costs less than remembering them.
const REMEMBERED_MIN_BYTES: u32 = 32 << 10;

type Key = (PackName, u32, u32, u32);

fn key_of(place: &Location) -> Key {
    (place.pack, place.block_offset, place.frame_len, place.raw_len)
}

#[derive(Default)]
pub struct Block {
    data: OnceLock<Result<Bytes, Arc<ReadError>>>,
    /// Chunks that have matched their ids, with offset and length.
    verified: Mutex<Vec<(ChunkId, u32, u32)>>,
    marker: Mutex<Marker>,
}

/// The obligation to fetch a block. If it is dropped first, waiting readers fetch their chunks themselves.
pub struct Claim {
    blocks: Arc<Blocks>,
    block: Arc<Block>,
    place: Location,
}

impl Drop for Claim {
    fn drop(&mut self) {
        let data = self.block.data.get_or_init(|| Err(Arc::new(ReadError::Limit("it was not fetched"))));
        if data.is_err() {
            lock(&self.blocks.cache).remove(&key_of(&self.place));
        }
        self.blocks.claimed_bytes.fetch_sub(self.place.raw_len.into(), Ordering::Relaxed);
    }
}

/// Blocks that are fetched with one request.
pub type Span = Vec<(Location, Claim)>;

pub struct Blocks {
    source: Arc<Source>,
    cache: Mutex<Lru<Key, Arc<Block>>>,
    limit_bytes: u64,
    /// The size of the blocks that are not fetched yet.
    claimed_bytes: AtomicU64,
}

impl Blocks {
    pub fn new(source: Arc<Source>) -> Self {
        let most = if source.current().is_distant() { DISTANT_CACHE_BYTES } else { LOCAL_CACHE_BYTES };
        // Blocks in flight can take the same amount again.
        let limit_bytes = most.min(Budget::of_process().limit_bytes() / 4);
        Self {
            source,
            cache: Mutex::new(Lru::new(limit_bytes)),
            limit_bytes,
            claimed_bytes: AtomicU64::new(0),
        }
    }

    /// Returns the block at the given location. If it is neither cached nor being fetched, it is added to `claims`, and
    /// the caller must fetch it.
    pub fn claim(self: &Arc<Self>, place: &Location, claims: &mut Span) -> Arc<Block> {
        let mut cache = lock(&self.cache);
        if let Some(block) = cache.get(&key_of(place)) {
            return block;
        }
        let block = Arc::new(Block::default());
        cache.insert(key_of(place), Arc::clone(&block), u64::from(place.raw_len) + OVERHEAD_BYTES);
        self.claimed_bytes.fetch_add(place.raw_len.into(), Ordering::Relaxed);
        claims.push((*place, Claim { blocks: Arc::clone(self), block: Arc::clone(&block), place: *place }));
        block
    }

    /// Waits for `block`, and returns the chunk `id` in it, verified.
    pub fn chunk(
        &self,
        repository: &IndexedRepository,
        block: &Block,
        (id, place): (&ChunkId, &Location),
    ) -> Result<Bytes, Unread> {
        match block.data.wait().as_ref().map_err(|error| &**error) {
            Ok(data) => {
                // `Location::join` has checked that the chunk lies within the block.
                let chunk = data.slice(place.offset as usize..(place.offset + place.len) as usize);
                let mark = (*id, place.offset, place.len);
                if lock(&block.verified).contains(&mark) {
                    return Ok(chunk);
                }
                if repository.verify(ChunkKind::Data, id, &chunk) {
                    lock(&block.verified).extend((place.len >= REMEMBERED_MIN_BYTES).then_some(mark));
                    return Ok(chunk);
                }
            }
            // Most likely `prune` has moved the chunk.
            Err(ReadError::Fetch { source: StoreError::NotFound { .. }, .. }) => {
                repository.index().doubt([place.pack]);
                self.source.renew()?;
            }
            Err(error) if error.kind() != ErrorKind::Damage => return Err(Unread::of(error)),
            Err(_) => {}
        }
        // Another replica or another pack may have it, or the damage may have spared this chunk.
        Ok(self.source.current().read_chunk(ChunkKind::Data, id)?)
    }
}

/// Fetches the blocks of `span`, and wakes those who wait for them.
pub fn fetch(repository: &IndexedRepository, span: &Span) {
    let read = repository.read_span(span).map_err(Arc::new);
    for (number, (_, claim)) in span.iter().enumerate() {
        claim
            .block
            .data
            .get_or_init(|| read.as_ref().map(|blocks| blocks[number].clone()).map_err(Arc::clone));
    }
}
