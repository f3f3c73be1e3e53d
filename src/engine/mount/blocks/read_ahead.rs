//! Reads ahead: within a file, and on through the files that follow it in the snapshot.
//!
//! A backup fills its packs in the order of names, and programs that copy read in about that order. When a reader
//! misses a block, a *stream* begins there. A planner thread walks ahead through the trees, so it knows which blocks
//! come next even where later backups have scattered them. Adjacent blocks of a pack are fetched together.
//!
//! The planner leaves a marker on each block. A reader that reaches one advances the stream and widens its window, so
//! the read-ahead grows only as it is used, and a stream that nobody follows ends with its blocks.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::thread;

use crossbeam_channel::{Receiver, Sender, bounded, unbounded};

use crate::base::ids::{ChunkId, ChunkKind};
use crate::mount::blocks::{CachedBlock, ClaimedSpan, MountBlockCache, fetch};
use crate::mount::trees::{MountTreeCache, MountedDir};
use crate::repo::read::IndexedRepository;
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::sys::parallel::lock;
use crate::sys::process;

/// The window of a new stream. It grows by `WINDOW_GROWTH_FACTOR` times what is read, up to a third of the cache.
const INITIAL_WINDOW_BYTES: u64 = 2 << 20;
const WINDOW_GROWTH_FACTOR: u64 = 3;
/// Blocks are handed to the fetchers in batches of this size.
const BATCH_BYTES: u64 = 12 << 20;
/// The window cost of an entry or chunk, and of a directory, so that every walk terminates.
const STEP_COST_BYTES: u64 = 256;
const DIRECTORY_COST_BYTES: u64 = 16 << 10;
const PLANNER_THREADS: usize = 2;
const REMOTE_FETCHERS: usize = 12;
const LOCAL_FETCHERS_MAX: usize = 8;
/// Maximum streams that wait for a planner; further ones are not advanced.
const QUEUED_STREAMS_MAX: usize = 64;

/// The stream that has planned for a block.
#[derive(Default)]
pub(crate) struct ReadAheadMarker {
    stream: Weak<ReadAheadStream>,
    /// The stream and the block's position in it, until the block is read.
    unread: Option<(Arc<ReadAheadStream>, u64)>,
}

/// Positions in a stream count the bytes of its blocks.
struct ReadAheadStream {
    read_position: AtomicU64,
    planned_position: AtomicU64,
    is_queued: AtomicBool,
    cursor: Mutex<ReadAheadCursor>,
}

/// The position from which planning continues.
pub(crate) struct ReadAheadCursor {
    /// The chunks of the current file, and the number of the next.
    ids: Arc<Vec<ChunkId>>,
    next_id: usize,
    /// The entry after the current file.
    next_entry: Option<(Arc<MountedDir>, u32)>,
    /// The position at which the first file ends, once it is planned.
    first_file_end: Option<u64>,
}

impl ReadAheadCursor {
    /// At the chunk `next_id` of the file at `index` in `dir`.
    pub(crate) fn new(dir: &Arc<MountedDir>, index: u32, ids: &Arc<Vec<ChunkId>>, next_id: usize) -> Self {
        let next_entry = Some((Arc::clone(dir), index.saturating_add(1)));
        Self { ids: Arc::clone(ids), next_id, next_entry, first_file_end: None }
    }

    /// Steps to the next entry, and returns its window cost; `None` at the end.
    fn step(&mut self, trees: &MountTreeCache, repository: &IndexedRepository) -> Option<u64> {
        let (dir, index) = self.next_entry.take()?;
        let Some(entry) = trees.tree_of(&dir).ok().and_then(|tree| tree.get(index)) else {
            self.next_entry = dir.parent.clone().map(|(parent, index)| (parent, index.saturating_add(1)));
            return Some(STEP_COST_BYTES);
        };
        if entry.kind == EntryKind::Dir {
            self.next_entry = Some((dir.child(index, &entry), 0));
            return Some(DIRECTORY_COST_BYTES);
        }
        // Only the start of a huge file is planned. Reading beyond it starts a new stream.
        self.next_entry = (!entry.chunks.indirect).then(|| (dir, index.saturating_add(1)));
        (self.ids, self.next_id) = (Arc::new(first_ids(entry, repository)), 0);
        Some(STEP_COST_BYTES)
    }
}

fn first_ids(entry: TreeEntry, repository: &IndexedRepository) -> Vec<ChunkId> {
    if !entry.chunks.indirect {
        return entry.chunks.ids;
    }
    let list = entry.chunks.ids.first().and_then(|id| repository.read_chunk(ChunkKind::Meta, id).ok());
    list.unwrap_or_default().as_chunks::<32>().0.iter().map(|id| ChunkId(*id)).collect()
}

/// The threads that read ahead. They end when this is dropped.
pub(crate) struct ReadAheadPool {
    stream_queue: Sender<Arc<ReadAheadStream>>,
    window_max_bytes: u64,
}

impl ReadAheadPool {
    pub(crate) fn start(blocks: &Arc<MountBlockCache>, trees: &Arc<MountTreeCache>) -> Self {
        let window_max_bytes = blocks.limit_bytes / 3;
        let (stream_queue, streams) = bounded(QUEUED_STREAMS_MAX);
        let (fetchers, spans) = unbounded::<ClaimedSpan>();
        let is_remote = blocks.source.current().is_remote();
        // If threads cannot be started, readers fetch their blocks themselves.
        for _ in
            0..if is_remote { REMOTE_FETCHERS } else { process::cpu_count().clamp(2, LOCAL_FETCHERS_MAX) }
        {
            let (source, spans) = (Arc::clone(&blocks.source), spans.clone());
            let work = move || spans.iter().for_each(|span| fetch(&source.current(), &span));
            let _ = thread::Builder::new().name("mount-fetch".into()).spawn(work);
        }
        for _ in 0..PLANNER_THREADS {
            let (blocks, trees, fetchers) = (Arc::clone(blocks), Arc::clone(trees), fetchers.clone());
            let (planner, streams) =
                (ReadAheadPlanner { blocks, trees, fetchers, window_max_bytes }, streams.clone());
            let _ = thread::Builder::new().name("mount-scout".into()).spawn(move || planner.run(&streams));
        }
        Self { stream_queue, window_max_bytes }
    }

    /// Begins a stream after a block that a reader has missed.
    pub(crate) fn begin(&self, cursor: ReadAheadCursor) {
        let (read_position, planned_position, is_queued) = Default::default();
        self.enqueue(Arc::new(ReadAheadStream {
            read_position,
            planned_position,
            is_queued,
            cursor: Mutex::new(cursor),
        }));
    }

    /// Notes that a reader has come to `block`.
    pub(crate) fn record_read(&self, block: &CachedBlock) {
        let Some((stream, position)) = lock(&block.marker).unread.take() else { return };
        let read = stream.read_position.fetch_max(position, Ordering::Relaxed).max(position);
        let window = window_bytes(read, self.window_max_bytes);
        // Advancing in large steps lets neighbouring blocks share a request.
        if stream.planned_position.load(Ordering::Relaxed) <= read + window / 4 * 3 {
            self.enqueue(stream);
        }
    }

    fn enqueue(&self, stream: Arc<ReadAheadStream>) {
        if !stream.is_queued.swap(true, Ordering::AcqRel)
            && let Err(refused) = self.stream_queue.try_send(stream)
        {
            refused.into_inner().is_queued.store(false, Ordering::Release);
        }
    }
}

fn window_bytes(read_bytes: u64, max_bytes: u64) -> u64 {
    read_bytes.saturating_mul(WINDOW_GROWTH_FACTOR).saturating_add(INITIAL_WINDOW_BYTES).min(max_bytes)
}

struct ReadAheadPlanner {
    blocks: Arc<MountBlockCache>,
    trees: Arc<MountTreeCache>,
    fetchers: Sender<ClaimedSpan>,
    window_max_bytes: u64,
}

impl ReadAheadPlanner {
    fn run(&self, streams: &Receiver<Arc<ReadAheadStream>>) {
        for stream in streams {
            stream.is_queued.store(false, Ordering::Release);
            let (mut cursor, repository) = (lock(&stream.cursor), self.blocks.source.current());
            let mut has_room = true;
            while has_room {
                let mut claims = ClaimedSpan::new();
                has_room = self.plan(&stream, &mut cursor, &repository, &mut claims);
                for span in repository.spans(claims) {
                    let _ = self.fetchers.send(span);
                }
            }
        }
    }

    /// Claims one batch of blocks; returns true if the window has room for more.
    fn plan(
        &self,
        stream: &Arc<ReadAheadStream>,
        cursor: &mut ReadAheadCursor,
        repository: &IndexedRepository,
        claims: &mut ClaimedSpan,
    ) -> bool {
        let batch_start = stream.planned_position.load(Ordering::Relaxed);
        let mut planned = batch_start;
        while planned < batch_start + BATCH_BYTES {
            let is_backlogged =
                self.blocks.claimed_bytes.load(Ordering::Relaxed) > self.blocks.limit_bytes / 2;
            if is_backlogged || planned >= self.plan_limit(stream, cursor) {
                return false;
            }
            planned += match cursor.ids.get(cursor.next_id).copied() {
                Some(id) => {
                    cursor.next_id += 1;
                    self.plan_block(stream, planned, repository, &id, claims).unwrap_or(STEP_COST_BYTES)
                }
                None => {
                    cursor.first_file_end.get_or_insert(planned);
                    let Some(bytes) = cursor.step(&self.trees, repository) else { return false };
                    bytes
                }
            };
            stream.planned_position.store(planned, Ordering::Relaxed);
        }
        true
    }

    /// How far `stream` may be planned. Reading one long file is no sign that the next ones will be read.
    fn plan_limit(&self, stream: &ReadAheadStream, cursor: &ReadAheadCursor) -> u64 {
        let read = stream.read_position.load(Ordering::Relaxed);
        let limit = read + window_bytes(read, self.window_max_bytes);
        cursor
            .first_file_end
            .filter(|end| read <= *end)
            .map_or(limit, |end| limit.min(end + INITIAL_WINDOW_BYTES))
    }

    /// Adds the block of the chunk `id` to `stream` at `position`, and returns its size, unless it is already planned.
    fn plan_block(
        &self,
        stream: &Arc<ReadAheadStream>,
        position: u64,
        repository: &IndexedRepository,
        id: &ChunkId,
        claims: &mut ClaimedSpan,
    ) -> Option<u64> {
        let location = repository.locate_cached(ChunkKind::Data, id)?;
        let block = self.blocks.claim(&location, claims);
        let mut marker = lock(&block.marker);
        if std::ptr::eq(marker.stream.as_ptr(), Arc::as_ptr(stream)) {
            return None;
        }
        let bytes = u64::from(location.raw_len).max(STEP_COST_BYTES);
        *marker = ReadAheadMarker {
            stream: Arc::downgrade(stream),
            unread: Some((Arc::clone(stream), position + bytes)),
        };
        Some(bytes)
    }
}
