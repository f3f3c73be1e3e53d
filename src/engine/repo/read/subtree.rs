//! Reads all trees below a directory from a remote store, one level at a time.
//!
//! After many backups, these trees lie in the packs of all of them. A walk in the order of the names would wait for one
//! pack after the other; this one waits once for each level.
//!
//! It only saves time: whatever it fails to read, the caller's walk reads itself, and that alone reports damage.

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::Mutex;

use crate::base::budget::MemoryBudget;
use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ChunkId, ChunkKind};
use crate::base::monitor::Interrupt;
use crate::compress::Decompressor;
use crate::index::rows::ChunkLocation;
use crate::repo::read::cache::BlockCacheKey;
use crate::repo::read::{IndexedRepository, ReadError};
use crate::repo::tree::{ChunkList, EntryKind, FilePeek, decode_entry, entry_lines};
use crate::sys::parallel::{self, lock};

/// A level with more blocks bypasses the block cache, which would grow to hold them all.
const CACHED_BLOCKS_MAX: usize = 4;

type LocatedChunk = (ChunkId, ChunkLocation);

/// Verified chunks of trees.
#[derive(Debug, Default)]
pub(crate) struct TreeChunks {
    bytes: Vec<u8>,
    ranges: HashMap<ChunkId, Range<usize>>,
}

impl TreeChunks {
    pub(crate) fn get(&self, id: &ChunkId) -> Option<&[u8]> {
        self.ranges.get(id).map(|range| &self.bytes[range.clone()])
    }

    fn subdirectories(&self, list: &ChunkList) -> Vec<ChunkList> {
        let parts: Option<Vec<&[u8]>> = list.ids.iter().map(|id| self.get(id)).collect();
        let tree = parts.unwrap_or_default().concat();
        let lines = entry_lines(&tree).filter(|(_, line)| FilePeek::of_line(line).is_none());
        let entries = lines.filter_map(|(number, line)| decode_entry(line, number).ok());
        entries.filter(|entry| entry.kind == EntryKind::Dir).map(|entry| entry.chunks).collect()
    }
}

impl IndexedRepository {
    /// The trees of `root` and of all directories below it, without the damaged ones. `None` if they do not fit in memory,
    /// or the store fails.
    pub(crate) fn read_subtree(&self, root: &ChunkList, interrupt: &Interrupt) -> Option<TreeChunks> {
        let reader = SubtreeReader {
            repository: self,
            chunks: Mutex::default(),
            frames: Mutex::default(),
            decoders: (0..parallel::worker_count(0)).map(|_| Mutex::default()).collect(),
        };
        let (mut level, mut seen) = (vec![root.clone()], HashSet::new());
        while !level.is_empty() {
            if interrupt.is_set() || level.iter().any(|list| list.indirect) {
                return None;
            }
            reader.read_level(&level)?;
            let chunks = lock(&reader.chunks);
            let below = level.iter().flat_map(|list| chunks.subdirectories(list));
            level = below.filter(|list| seen.insert(list.key(b""))).collect();
        }
        reader.chunks.into_inner().ok()
    }
}

struct SubtreeReader<'a> {
    repository: &'a IndexedRepository,
    chunks: Mutex<TreeChunks>,
    /// The frames that no read-ahead has kept: most levels need the same blocks.
    frames: Mutex<HashMap<BlockCacheKey, Vec<u8>>>,
    /// More threads download than decompress, so they share these.
    decoders: Vec<Mutex<(Option<Decompressor>, Vec<u8>)>>,
}

impl SubtreeReader<'_> {
    fn read_level(&self, level: &[ChunkList]) -> Option<()> {
        let repository = self.repository;
        repository.expect_directories(level.len()).ok()?;
        let mut wanted: Vec<LocatedChunk> = Vec::new();
        for id in level.iter().flat_map(|list| &list.ids) {
            wanted.extend(
                unless_damaged(repository.locate(ChunkKind::Meta, id)).ok()?.map(|place| (*id, place)),
            );
        }
        let block_of =
            |(_, place): &LocatedChunk| (place.pack, place.block_offset, place.frame_len, place.raw_len);
        wanted.sort_unstable_by_key(|chunk| (block_of(chunk), chunk.0));
        wanted.dedup();
        let blocks: Vec<&[LocatedChunk]> =
            wanted.chunk_by(|one, next| block_of(one) == block_of(next)).collect();
        let wanted_bytes: usize = wanted.iter().map(|(_, place)| place.len as usize).sum();
        self.has_room_for(wanted_bytes).then(|| lock(&self.chunks).bytes.reserve_exact(wanted_bytes))?;
        let read = |chunks: &&[LocatedChunk]| {
            if blocks.len() > CACHED_BLOCKS_MAX {
                return self.read_uncached(chunks).ok_or(());
            }
            let block = unless_damaged(repository.read_block(&chunks[0].1)).map_err(drop)?;
            self.keep(chunks, &block.unwrap_or_default());
            Ok(())
        };
        parallel::try_map(repository.repository().client().concurrency(blocks.len()), &blocks, read)
            .ok()
            .map(drop)
    }

    fn has_room_for(&self, bytes: usize) -> bool {
        let frame_bytes: usize = lock(&self.frames).values().map(Vec::len).sum();
        lock(&self.chunks).bytes.len() + frame_bytes + bytes <= MemoryBudget::current().cache_bytes()
    }

    /// Reads `chunks`, which lie in one block.
    fn read_uncached(&self, chunks: &[LocatedChunk]) -> Option<()> {
        let (repository, (id, place)) = (self.repository, &chunks[0]);
        let key = (place.pack, place.block_offset);
        let kept_frame = lock(&self.frames).remove(&key);
        let fetch =
            || unless_damaged(repository.read_plain(&place.pack, place.kind, place.pack_len, place.frame()));
        let Some(frame) = kept_frame.map_or_else(fetch, |frame| Ok(Some(frame))).ok()? else {
            return Some(());
        };
        let idle = self.decoders.iter().find_map(|decoder| decoder.try_lock().ok());
        let mut decoder =
            idle.unwrap_or_else(|| lock(&self.decoders[usize::from(id.0[0]) % self.decoders.len()]));
        let (decompressor, block) = &mut *decoder;
        *decompressor = decompressor.take().or_else(|| Decompressor::new().ok());
        if decompressor.as_mut()?.decompress_into(&frame, place.raw_len as usize, block).is_ok() {
            self.keep(chunks, block);
        }
        drop(decoder);
        if !repository.is_read_ahead(place) {
            self.has_room_for(frame.len()).then(|| lock(&self.frames).insert(key, frame))?;
        }
        Some(())
    }

    fn keep(&self, chunks: &[LocatedChunk], block: &[u8]) {
        for (id, place) in chunks {
            let chunk = block.get(place.offset as usize..).and_then(|rest| rest.get(..place.len as usize));
            if let Some(chunk) = chunk.filter(|chunk| self.repository.verify(ChunkKind::Meta, id, chunk)) {
                let TreeChunks { bytes, ranges } = &mut *lock(&self.chunks);
                ranges.insert(*id, bytes.len()..bytes.len() + chunk.len());
                bytes.extend_from_slice(chunk);
            }
        }
    }
}

fn unless_damaged<T>(result: Result<T, ReadError>) -> Result<Option<T>, ReadError> {
    match result {
        Err(error) if error.kind() == ErrorKind::Damage => Ok(None),
        result => result.map(Some),
    }
}
