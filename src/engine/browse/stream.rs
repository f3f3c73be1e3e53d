//! Reads chunks ahead, in parallel, and returns them in order. Each block is fetched and decoded once.
//!
//! A feeder turns a sequence of marks and chunk ids into batches of a few MiB of blocks. Workers fetch,
//! decrypt, decompress and verify, and the consumer receives everything in order. The first batch to need a
//! block decodes it, and later batches share it while it remains in a sliding window. Memory is bounded by
//! the window and the current batches, however much is read.

use std::collections::{HashMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use crossbeam_channel::{Receiver, Sender, bounded};

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::browse::browse_context::BrowseContext;
use crate::browse::error::BrowseError;
use crate::compress::Decompressor;
use crate::index::rows::ChunkLocation;
use crate::pack::reader::PackError;
use crate::repo::read::{IndexedRepository, ReadError};

/// Target plaintext bytes of new blocks per batch.
const BATCH_BYTES: u64 = 4 << 20;
/// Maximum marks and chunks per batch.
const BATCH_ITEMS_MAX: usize = 4096;
/// Maximum plaintext bytes of blocks kept for later batches.
const WINDOW_BYTES: u64 = 32 << 20;
/// Maximum size of a request that combines adjacent blocks.
const FETCH_MAX_BYTES: u64 = 8 << 20;

/// An item of the output, in the order of the input.
pub(crate) enum StreamItem<T> {
    /// A mark that the caller inserted.
    Mark(T),
    /// A chunk's plaintext, verified.
    Chunk(Bytes),
    /// An unreadable chunk, with its length if the index has it.
    Lost(Option<u32>, Arc<ReadError>),
}

type WindowKey = (PackName, u32, u32, u32);

/// A block that is decoded once and shared.
struct SharedBlock {
    location: ChunkLocation,
    block: OnceLock<Result<Bytes, Arc<ReadError>>>,
}

enum BatchItem<T> {
    Mark(T),
    Chunk { id: ChunkId, location: ChunkLocation, cell: Arc<SharedBlock> },
    Lost(Arc<ReadError>),
}

struct ReadBatch<T> {
    items: Vec<BatchItem<T>>,
    /// Cells that this batch was the first to need, and must fill.
    owned_blocks: Vec<Arc<SharedBlock>>,
    bytes: u64,
}

struct DecodeJob<T> {
    batch: ReadBatch<T>,
    reply: Sender<Vec<StreamItem<T>>>,
}

/// Receives marks and chunk ids in order.
pub(crate) struct ChunkFeeder<'a, T> {
    repository: &'a IndexedRepository,
    batch: ReadBatch<T>,
    window: HashMap<WindowKey, Arc<SharedBlock>>,
    eviction_order: VecDeque<(WindowKey, u64)>,
    window_bytes: u64,
    jobs: Sender<DecodeJob<T>>,
    replies: Sender<Receiver<Vec<StreamItem<T>>>>,
}

impl<T> ChunkFeeder<'_, T> {
    /// Adds a mark; returns false if the receiver is gone.
    pub(crate) fn push_mark(&mut self, mark: T) -> bool {
        self.batch.items.push(BatchItem::Mark(mark));
        self.flush_if_full()
    }

    /// Adds a chunk of a file's contents; returns false if the receiver is gone.
    pub(crate) fn push_chunk(&mut self, id: ChunkId) -> bool {
        match self.repository.locate(ChunkKind::Data, &id) {
            Ok(place) => {
                let cell = self.shared_block(&place);
                self.batch.items.push(BatchItem::Chunk { id, location: place, cell });
            }
            Err(error) => self.batch.items.push(BatchItem::Lost(Arc::new(error))),
        }
        self.flush_if_full()
    }

    fn shared_block(&mut self, location: &ChunkLocation) -> Arc<SharedBlock> {
        let key = (location.pack, location.block_offset, location.frame_len, location.raw_len);
        if let Some(cell) = self.window.get(&key) {
            return Arc::clone(cell);
        }
        let cell = Arc::new(SharedBlock { location: *location, block: OnceLock::new() });
        let bytes = u64::from(location.raw_len);
        self.window.insert(key, Arc::clone(&cell));
        self.eviction_order.push_back((key, bytes));
        self.window_bytes += bytes;
        self.batch.owned_blocks.push(Arc::clone(&cell));
        self.batch.bytes += bytes;
        while self.window_bytes > WINDOW_BYTES && self.eviction_order.len() > 1 {
            if let Some((oldest, bytes)) = self.eviction_order.pop_front() {
                self.window.remove(&oldest);
                self.window_bytes -= bytes;
            }
        }
        cell
    }

    fn flush_if_full(&mut self) -> bool {
        if self.batch.bytes < BATCH_BYTES && self.batch.items.len() < BATCH_ITEMS_MAX {
            return true;
        }
        self.flush()
    }

    fn flush(&mut self) -> bool {
        let empty = ReadBatch { items: Vec::new(), owned_blocks: Vec::new(), bytes: 0 };
        let batch = std::mem::replace(&mut self.batch, empty);
        let (reply, reply_receiver) = bounded(1);
        // Queue the reply before the job, because the bounded reply queue provides the back-pressure.
        self.replies.send(reply_receiver).is_ok() && self.jobs.send(DecodeJob { batch, reply }).is_ok()
    }
}

/// Runs `feed` alongside the workers, and passes the output to `consume` in order. If both fail, the error
/// from `consume` is returned.
pub(crate) fn run<T: Send>(
    context: &BrowseContext<'_>,
    feed: impl FnOnce(&mut ChunkFeeder<'_, T>) -> Result<(), BrowseError> + Send,
    mut consume: impl FnMut(StreamItem<T>) -> Result<(), BrowseError>,
) -> Result<(), BrowseError> {
    let threads = context.threads.max(1);
    let repository = context.repository;
    let cancelled = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let (jobs, job_receiver) = bounded::<DecodeJob<T>>(threads);
        let (replies, reply_queue) = bounded(threads + 2);
        for _ in 0..threads {
            let (work, cancelled) = (job_receiver.clone(), &cancelled);
            scope.spawn(move || decode_jobs(repository, &work, cancelled));
        }
        drop(job_receiver);
        let feeder = scope.spawn(move || {
            let mut feeder = ChunkFeeder {
                repository,
                batch: ReadBatch { items: Vec::new(), owned_blocks: Vec::new(), bytes: 0 },
                window: HashMap::new(),
                eviction_order: VecDeque::new(),
                window_bytes: 0,
                jobs,
                replies,
            };
            let feed_result = feed(&mut feeder);
            feeder.flush();
            feed_result
        });
        let consume_result = drain(context, reply_queue, &mut consume);
        if consume_result.is_err() {
            cancelled.store(true, Ordering::Release);
        }
        let feed_result = match feeder.join() {
            Ok(fed) => fed,
            Err(panic) => std::panic::resume_unwind(panic),
        };
        consume_result.and(feed_result)
    })
}

fn drain<T>(
    context: &BrowseContext<'_>,
    reply_queue: Receiver<Receiver<Vec<StreamItem<T>>>>,
    consume: &mut impl FnMut(StreamItem<T>) -> Result<(), BrowseError>,
) -> Result<(), BrowseError> {
    for reply in reply_queue {
        context.check_interrupt()?;
        // A panicking worker drops its sender; the panic is propagated when the scope ends.
        let Ok(outputs) = reply.recv() else { break };
        outputs.into_iter().try_for_each(&mut *consume)?;
    }
    Ok(())
}

fn decode_jobs<T>(
    repository: &IndexedRepository,
    job_receiver: &Receiver<DecodeJob<T>>,
    cancelled: &AtomicBool,
) {
    let mut decompressor = None;
    for job in job_receiver {
        let _fill_guard = FillOnDrop(&job.batch.owned_blocks);
        if cancelled.load(Ordering::Acquire) {
            continue;
        }
        fill_blocks(repository, &job.batch.owned_blocks, &mut decompressor);
        let outputs = job.batch.items.into_iter().map(|slot| to_stream_item(repository, slot)).collect();
        // After an error the receiver is gone, and the result is not needed.
        let _ = job.reply.send(outputs);
    }
}

/// Fills unset cells on drop, so that no thread waits for ever on a cancelled or panicked owner.
struct FillOnDrop<'a>(&'a [Arc<SharedBlock>]);

impl Drop for FillOnDrop<'_> {
    fn drop(&mut self) {
        for cell in self.0 {
            let _ = cell.block.set(Err(Arc::new(ReadError::Limit("reading was cancelled"))));
        }
    }
}

fn to_stream_item<T>(repository: &IndexedRepository, item: BatchItem<T>) -> StreamItem<T> {
    let (id, location, cell) = match item {
        BatchItem::Mark(mark) => return StreamItem::Mark(mark),
        BatchItem::Lost(error) => return StreamItem::Lost(None, error),
        BatchItem::Chunk { id, location: place, cell } => (id, place, cell),
    };
    // The owner is this batch or an earlier one, which a worker has already taken, so there is no deadlock.
    let error = match cell.block.wait() {
        Ok(block) => {
            let start = location.offset as usize;
            // `ChunkLocation::join` has checked that the chunk lies within the block.
            let chunk = block.slice(start..start + location.len as usize);
            if repository.verify(ChunkKind::Data, &id, &chunk) {
                return StreamItem::Chunk(chunk);
            }
            Arc::new(ReadError::Mismatch { id, pack: location.pack })
        }
        Err(error) => Arc::clone(error),
    };
    if error.kind() != ErrorKind::Damage {
        return StreamItem::Lost(Some(location.len), error);
    }
    // Another pack may hold a copy of the chunk.
    match repository.read_chunk(ChunkKind::Data, &id) {
        Ok(chunk) => StreamItem::Chunk(chunk),
        Err(failure) if failure.kind() != ErrorKind::Damage => {
            StreamItem::Lost(Some(location.len), Arc::new(failure))
        }
        Err(_) => StreamItem::Lost(Some(location.len), error),
    }
}

/// Fills `cells`; neighbouring blocks are fetched with one request.
fn fill_blocks(
    repository: &IndexedRepository,
    cells: &[Arc<SharedBlock>],
    decompressor: &mut Option<Decompressor>,
) {
    if decompressor.is_none() {
        match Decompressor::new() {
            Ok(made) => *decompressor = Some(made),
            Err(error) => return fail_all(cells, ReadError::Setup(error)),
        }
    }
    let Some(decompressor) = decompressor else { return };
    let mut rest = cells;
    while !rest.is_empty() {
        let (run, after) = rest.split_at(run_len(rest));
        if let Err(error) = fill_run(repository, run, decompressor) {
            match run {
                [cell] => drop(cell.block.set(Err(Arc::new(error)))),
                // Retry block by block, so that one damaged block does not fail its neighbours.
                run => run.iter().for_each(|cell| fill_alone(repository, cell, decompressor)),
            }
        }
        rest = after;
    }
}

fn fill_alone(repository: &IndexedRepository, cell: &Arc<SharedBlock>, decompressor: &mut Decompressor) {
    if let Err(error) = fill_run(repository, std::slice::from_ref(cell), decompressor) {
        let _ = cell.block.set(Err(Arc::new(error)));
    }
}

/// How many of the first `cells` are adjacent in one pack and worth a single request.
fn run_len(cells: &[Arc<SharedBlock>]) -> usize {
    let first = &cells[0].location;
    let mut end = first.frame().end;
    let mut count = 1;
    for cell in &cells[1..] {
        let location = &cell.location;
        let next_end = location.frame().end;
        let is_adjacent = location.pack == first.pack
            && location.pack_len == first.pack_len
            && u64::from(location.block_offset) == end;
        if !is_adjacent || next_end - u64::from(first.block_offset) > FETCH_MAX_BYTES {
            break;
        }
        end = next_end;
        count += 1;
    }
    count
}

fn fill_run(
    repository: &IndexedRepository,
    run: &[Arc<SharedBlock>],
    decompressor: &mut Decompressor,
) -> Result<(), ReadError> {
    let (first, last) = (&run[0].location, &run[run.len() - 1].location);
    let pack = first.pack;
    let start = u64::from(first.block_offset);
    let frames = repository.read_plain(&pack, first.kind, first.pack_len, start..last.frame().end)?;
    for cell in run {
        let offset = (u64::from(cell.location.block_offset) - start) as usize;
        let frame = &frames[offset..offset + cell.location.frame_len as usize];
        let block = decompressor
            .decompress(frame, cell.location.raw_len as usize)
            .map(Bytes::from)
            .map_err(|error| Arc::new(ReadError::Pack { pack, source: Box::new(PackError::Block(error)) }));
        let _ = cell.block.set(block);
    }
    Ok(())
}

fn fail_all(cells: &[Arc<SharedBlock>], error: ReadError) {
    let error = Arc::new(error);
    for cell in cells {
        let _ = cell.block.set(Err(Arc::clone(&error)));
    }
}
