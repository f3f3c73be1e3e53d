//! Reads any range of a file in a snapshot.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;

use crate::base::buffer_pool;
use crate::base::error_kind::ErrorKind;
use crate::base::ids::ChunkKind;
use crate::base::lru::Lru;
use crate::mount::blocks::read_ahead::{ReadAheadCursor, ReadAheadPool};
use crate::mount::blocks::{ClaimedSpan, MountBlockCache, fetch};
use crate::mount::inodes::InodeKey;
use crate::mount::trees::{MountTreeCache, MountedDir};
use crate::repo::read::IndexedRepository;
use crate::repo::read::extents::{Extents, LENGTH_MISMATCH};
use crate::repo::reloading::{ReadFailure, ReloadingRepository};
use crate::repo::tree::TreeEntry;
use crate::sys::parallel;
use crate::sys::parallel::lock;

const CACHE_BYTES: u64 = 32 << 20;
/// Shorter files are read with one request, so their extents are not kept.
const CACHED_MIN_BYTES: u64 = 16 << 10;
/// A read counts as sequential if it begins this near to the end of the previous one. The kernel sends
/// several at once, in any order.
const SEQUENTIAL_GAP_MAX_BYTES: u64 = 4 << 20;

pub(crate) struct MountedFile {
    pub entry: TreeEntry,
    extents: Extents,
    /// The generation of the index that `extents` are from.
    generation: u64,
    /// Where the latest read ended, in the contents.
    last_read_end: AtomicU64,
}

pub(crate) struct MountFileReader {
    source: Arc<ReloadingRepository>,
    trees: Arc<MountTreeCache>,
    blocks: Arc<MountBlockCache>,
    read_ahead: ReadAheadPool,
    cache: Mutex<Lru<InodeKey, Arc<MountedFile>>>,
    /// Held while a long list of chunks is read, so that it is in memory only once.
    large_open_lock: Mutex<()>,
}

impl MountFileReader {
    pub(crate) fn new(source: Arc<ReloadingRepository>, trees: Arc<MountTreeCache>) -> Self {
        let blocks = Arc::new(MountBlockCache::new(Arc::clone(&source)));
        let (read_ahead, cache) = (ReadAheadPool::start(&blocks, &trees), Mutex::new(Lru::new(CACHE_BYTES)));
        Self { source, trees, blocks, read_ahead, cache, large_open_lock: Mutex::default() }
    }

    /// The file at `index` in `dir`.
    pub(crate) fn open(&self, dir: &MountedDir, index: u32) -> Result<Arc<MountedFile>, ReadFailure> {
        self.source.read(|repository| self.open_in(repository, dir, index))
    }

    fn open_in(
        &self,
        repository: &IndexedRepository,
        dir: &MountedDir,
        index: u32,
    ) -> Result<Arc<MountedFile>, ReadFailure> {
        let (key, generation) = (dir.key_of(index), self.source.generation());
        let is_valid = |file: &Arc<MountedFile>| !file.extents.has_gap() || file.generation == generation;
        let cached = || lock(&self.cache).get(&key).filter(is_valid);
        if let Some(file) = cached() {
            return Ok(file);
        }
        let entry = self.trees.entry(dir, index)?;
        let guard = entry.chunks.indirect.then(|| lock(&self.large_open_lock));
        if let Some(file) = guard.as_ref().and_then(|_| cached()) {
            return Ok(file);
        }
        repository.expect_snapshot(dir.root.snapshot);
        let extents = Extents::of(repository, &entry)?;
        let xattr_bytes: usize = entry.xattrs.iter().map(|(name, value)| name.len() + value.len()).sum();
        let bytes =
            40 * (extents.ids().len() + entry.chunks.ids.len() + entry.holes.len()) + xattr_bytes + 1024;
        let file = Arc::new(MountedFile { entry, extents, generation, last_read_end: AtomicU64::new(0) });
        if file.entry.size >= CACHED_MIN_BYTES {
            lock(&self.cache).insert(key, Arc::clone(&file), bytes as u64);
        }
        Ok(file)
    }

    /// The bytes in `range` of the file at `index` in `dir`; fewer only at its end.
    pub(crate) fn read(
        &self,
        dir: &Arc<MountedDir>,
        index: u32,
        range: Range<u64>,
    ) -> Result<(Arc<MountedFile>, Bytes), ReadFailure> {
        self.source.read(|repository| {
            let file = self.open_in(repository, dir, index)?;
            let range = range.start.min(file.entry.size)..range.end.min(file.entry.size);
            let contents = file.extents.content_range_of(&range);
            if file.entry.has_lost_contents() && contents.end - contents.start < range.end - range.start {
                return Err(ReadFailure::new(
                    ErrorKind::Damage,
                    "a part was lost before the snapshot was repaired",
                ));
            }
            let pieces = self.read_pieces(repository, (dir, index), &file, &contents)?;
            let bytes = assemble(&range, file.extents.file_ranges_of(contents), pieces);
            Ok((file, bytes))
        })
    }

    /// The range `contents` of `file`, in a piece for each chunk.
    fn read_pieces(
        &self,
        repository: &IndexedRepository,
        (dir, index): (&Arc<MountedDir>, u32),
        file: &MountedFile,
        contents: &Range<u64>,
    ) -> Result<Vec<Bytes>, ReadFailure> {
        let (chunk_indices, ids) = (file.extents.chunks_of(contents), file.extents.ids());
        let locations = ids[chunk_indices.clone()].iter().map(|id| repository.locate(ChunkKind::Data, id));
        let locations = locations.collect::<Result<Vec<_>, _>>()?;
        let mut missed = ClaimedSpan::new();
        let blocks: Vec<_> = locations.iter().map(|place| self.blocks.claim(place, &mut missed)).collect();
        blocks.iter().for_each(|block| self.read_ahead.record_read(block));
        let last_read_end = file.last_read_end.swap(contents.end, Ordering::Relaxed);
        if !missed.is_empty() {
            if contents.start == 0 || contents.start.abs_diff(last_read_end) <= SEQUENTIAL_GAP_MAX_BYTES {
                self.read_ahead.begin(ReadAheadCursor::new(dir, index, ids, chunk_indices.end));
            }
            let spans = repository.spans(missed);
            let concurrency = repository.repository().client().concurrency(spans.len());
            parallel::map(concurrency, &spans, |span| fetch(repository, span));
        }
        let mut pieces = Vec::with_capacity(locations.len());
        for ((number, location), block) in chunk_indices.zip(&locations).zip(&blocks) {
            let chunk = self.blocks.wait_for_chunk(repository, block, (&ids[number], location))?;
            let chunk_range = file.extents.chunk_range(number);
            if chunk.len() as u64 != chunk_range.end - chunk_range.start {
                return Err(LENGTH_MISMATCH.into());
            }
            let (from, to) = (contents.start.max(chunk_range.start), contents.end.min(chunk_range.end));
            pieces.push(chunk.slice((from - chunk_range.start) as usize..(to - chunk_range.start) as usize));
        }
        Ok(pieces)
    }
}

/// The bytes of `range`: `pieces` one after another at `file_ranges`, and zeros between them.
fn assemble(
    range: &Range<u64>,
    file_ranges: impl Iterator<Item = Range<u64>>,
    mut pieces: Vec<Bytes>,
) -> Bytes {
    let len = (range.end - range.start) as usize;
    if pieces.first().is_some_and(|piece| piece.len() == len) {
        return pieces.swap_remove(0);
    }
    let (mut bytes, mut pieces) = (buffer_pool::take(len), pieces.into_iter());
    let mut piece = Bytes::new();
    for file_range in file_ranges {
        bytes.resize((file_range.start - range.start) as usize, 0);
        let end = (file_range.end - range.start) as usize;
        while bytes.len() < end {
            if piece.is_empty() {
                // The pieces are as long as the places.
                let Some(next) = pieces.next() else { break };
                piece = next;
            }
            bytes.extend_from_slice(&piece.split_to(piece.len().min(end - bytes.len())));
        }
    }
    bytes.resize(len, 0);
    buffer_pool::into_bytes(bytes)
}
