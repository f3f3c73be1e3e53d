//! Copies chunks into new packs, for repacking.
//!
//! Downloading, compressing and uploading overlap, and memory does not grow with the amount copied. Every
//! chunk is verified against its id. A block whose chunks are all needed keeps its compressed frame, which
//! saves time and preserves the compression level that the backup chose.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::base::budget::Budget;
use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::monitor::{Event, Interrupt, Monitor};
use crate::base::{limits, recycle};
use crate::compress::{CompressError, DEFAULT_LEVEL, Decompressor, is_self_contained};
use crate::index::rows::{Location, PackRow};
use crate::index::segment::SegmentRows;
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::segments;
use crate::pack::block::{BlockCompressor, Summed};
use crate::pack::directory::Directory;
use crate::pack::reader::pack_key;
use crate::pack::writer::PackWriter;
use crate::repo::open::Repository;
use crate::repo::open::survey::Survey;
use crate::repo::read::IndexedRepository;
use crate::store::client::Pending;
use crate::store::key::Key;
use crate::sys::{parallel, process};

/// One read covers the blocks that begin within this many bytes.
const LOCAL_SPAN_BYTES: u32 = 256 << 10;
const REMOTE_SPAN_BYTES: u32 = 1 << 20;
/// Maximum concurrent reads: enough for 150 MB/s at a latency of 50 ms.
const DOWNLOADS: usize = 8;
/// Concurrent uploads to a remote store; each holds a whole pack in memory.
const UPLOADS: usize = 2;
/// A new pack takes at most this fraction of the repository. Small repositories get smaller packs, which
/// need less memory now and less rewriting next time.
const PACKS_MIN: u64 = 256;
const PACK_MIN_BYTES: u64 = 4 << 20;

/// A chunk to copy, with its current location.
pub type Moved = (ChunkId, Location);

/// Copies the chunks `moved`, which are in storage order, until `is_late`, and publishes the new packs.
/// Returns their names.
pub fn copy(
    survey: &Survey,
    moved: &[Moved],
    monitor: &dyn Monitor,
    interrupt: &Interrupt,
    is_late: &(dyn Fn() -> bool + Sync),
) -> Result<Vec<PackName>, CollectError> {
    let indexed = &survey.indexed;
    let (span_bytes, threads) = if indexed.is_distant() {
        (REMOTE_SPAN_BYTES, DOWNLOADS)
    } else {
        (LOCAL_SPAN_BYTES, process::cpus().min(DOWNLOADS))
    };
    let span = |(_, place): &Moved| (place.kind, place.pack, place.pack_len, place.block_offset / span_bytes);
    let spans: Vec<&[Moved]> = moved.chunk_by(|one, next| span(one) == span(next)).collect();
    let output = Output::new(survey);
    // More threads download than compress, so they share the workers.
    let workers = (0..process::cpus().min(threads)).map(|_| Worker::new(indexed, &output).map(Mutex::new));
    let workers = workers.collect::<Result<Vec<_>, _>>().map_err(CollectError::Compress)?;
    parallel::try_map(threads, &spans, |span| {
        if interrupt.is_set() {
            return Err(CollectError::Interrupted);
        }
        if is_late() {
            return Ok(());
        }
        let frames = fetch(indexed, span);
        let idle = workers.iter().find_map(|worker| worker.try_lock().ok());
        let any = || lock(&workers[usize::from(span[0].0.0[0]) % workers.len()]);
        let copied = idle.unwrap_or_else(any).copy_span(span, &frames);
        recycle::give(frames);
        let bytes = span.iter().map(|(_, place)| u64::from(place.len)).sum();
        monitor.event(Event::Advance { files: span.len() as u64, bytes });
        copied
    })?;
    workers.iter().try_for_each(|worker| lock(worker).flush())?;
    output.finish()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // A panic in any thread ends the whole run.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The frames of a span. Empty if they cannot be read: each chunk is then read on its own.
fn fetch(indexed: &IndexedRepository, span: &[Moved]) -> Vec<u8> {
    let (first, last) = (&span[0].1, &span[span.len() - 1].1);
    if first.block_offset >= REMOTE_SPAN_BYTES {
        // Otherwise the header would be fetched together with everything up to this span.
        let _ = indexed.pack_reader(&first.pack, first.kind, first.pack_len);
    }
    let range = u64::from(first.block_offset)..u64::from(last.block_offset) + u64::from(last.frame_len);
    indexed.read_plain(&first.pack, first.kind, first.pack_len, range).unwrap_or_default()
}

/// Verifies chunks and compresses them into new blocks.
struct Worker<'a> {
    indexed: &'a IndexedRepository,
    output: &'a Output<'a>,
    compressor: BlockCompressor,
    decompressor: Decompressor,
    /// The decompressed block being read.
    old: Vec<u8>,
    /// The block being filled, which `kind` and `chunks` describe.
    new: Vec<u8>,
    kind: ChunkKind,
    chunks: Vec<Summed>,
}

impl<'a> Worker<'a> {
    fn new(indexed: &'a IndexedRepository, output: &'a Output<'a>) -> Result<Self, CompressError> {
        let (compressor, decompressor) = (BlockCompressor::new(DEFAULT_LEVEL)?, Decompressor::new()?);
        let (old, new, chunks) = Default::default();
        Ok(Self { indexed, output, compressor, decompressor, old, new, kind: ChunkKind::Data, chunks })
    }

    fn copy_span(&mut self, span: &[Moved], frames: &[u8]) -> Result<(), CollectError> {
        let first = &span[0].1;
        if first.kind != self.kind {
            self.flush()?;
            self.kind = first.kind;
        }
        for chunks in span.chunk_by(|(_, one), (_, next)| one.block_offset == next.block_offset) {
            let start = (chunks[0].1.block_offset - first.block_offset) as usize;
            self.copy_block(
                chunks,
                frames.get(start..start + chunks[0].1.frame_len as usize).unwrap_or_default(),
            )?;
        }
        Ok(())
    }

    fn copy_block(&mut self, chunks: &[Moved], frame: &[u8]) -> Result<(), CollectError> {
        let raw_len = chunks[0].1.raw_len;
        let range = |place: &Location| place.offset as usize..place.offset as usize + place.len as usize;
        let is_intact = self.decompressor.decompress_into(frame, raw_len as usize, &mut self.old).is_ok()
            && chunks.iter().all(|(id, place)| {
                self.old.get(range(place)).is_some_and(|chunk| self.indexed.verify(self.kind, id, chunk))
            });
        let end = chunks
            .iter()
            .try_fold(0, |end, (_, place)| (range(place).start == end).then_some(range(place).end));
        // A stolen key's frame must not make the other hosts' blocks in the new pack unreadable.
        if is_intact && end == Some(raw_len as usize) && is_self_contained(frame, raw_len as usize) {
            return self.output.push(
                self.kind,
                frame,
                chunks.iter().map(|(id, place)| (*id, place.len)).collect(),
            );
        }
        for (id, place) in chunks {
            let start = self.new.len();
            if is_intact {
                self.new.extend_from_slice(&self.old[range(place)]);
            } else {
                // This also tries other packs and replicas.
                self.new.extend_from_slice(
                    &self.indexed.read_chunk(self.kind, id).map_err(CollectError::Repack)?,
                );
            }
            let chunk = Summed::of(&self.new[start..], |plain| self.indexed.id_of(self.kind, plain));
            self.chunks.push(chunk.known_as(id).map_err(CollectError::Compress)?);
            if self.new.len() >= limits::BLOCK_TARGET_BYTES {
                self.flush()?;
            }
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), CollectError> {
        if self.chunks.is_empty() {
            return Ok(());
        }
        let mut frame = Vec::new();
        let chunks = self.compressor.compress(&mut self.new, &std::mem::take(&mut self.chunks), &mut frame);
        self.new.clear();
        self.output.push(self.kind, &frame, chunks.map_err(CollectError::Compress)?)
    }
}

/// Collects blocks from all workers into packs, and uploads them.
struct Output<'a> {
    repository: &'a Repository,
    pack_bytes: usize,
    unpublished: Mutex<Unpublished>,
}

struct Unpublished {
    data: PackWriter,
    meta: PackWriter,
    /// Uploads in progress, each with the index rows that are added once it has succeeded.
    uploads: VecDeque<(Pending, PackRow, Directory)>,
    rows: SegmentRows,
    written: Vec<PackName>,
}

impl Unpublished {
    fn pack(&mut self, kind: ChunkKind) -> &mut PackWriter {
        if kind == ChunkKind::Data { &mut self.data } else { &mut self.meta }
    }

    /// Waits until at most `left` uploads are in progress.
    fn wait(&mut self, left: usize) -> Result<(), CollectError> {
        while self.uploads.len() > left
            && let Some((upload, pack, directory)) = self.uploads.pop_front()
        {
            upload.wait()?;
            self.written.push(pack.name);
            self.rows.add_pack(pack, &directory);
        }
        Ok(())
    }
}

impl Drop for Unpublished {
    /// After a failure, no upload may outlive the run. The next run deletes its pack.
    fn drop(&mut self) {
        self.uploads.drain(..).for_each(|(upload, ..)| drop(upload.wait()));
    }
}

impl<'a> Output<'a> {
    fn new(survey: &'a Survey) -> Self {
        let pack_bytes = (survey.stored.values().sum::<u64>() / PACKS_MIN).max(PACK_MIN_BYTES);
        let pack_bytes = pack_bytes.min(Budget::of_process().pack_bytes() as u64) as usize;
        let (data, meta) = (PackWriter::create(ChunkKind::Data), PackWriter::create(ChunkKind::Meta));
        let (uploads, rows, written) = Default::default();
        let unpublished = Unpublished { data, meta, uploads, rows, written };
        Self { repository: survey.indexed.repository(), pack_bytes, unpublished: Mutex::new(unpublished) }
    }

    fn push(&self, kind: ChunkKind, frame: &[u8], chunks: Vec<(ChunkId, u32)>) -> Result<(), CollectError> {
        let mut state = lock(&self.unpublished);
        let pack = state.pack(kind);
        pack.push(frame, chunks.iter().map(|(_, len)| len).sum(), chunks);
        if pack.is_full(self.pack_bytes) {
            self.upload(&mut state, kind)?;
        }
        if state.rows.chunks.len() >= Budget::of_process().segment_chunks() {
            self.publish(&mut state)
        } else {
            Ok(())
        }
    }

    fn upload(&self, state: &mut Unpublished, kind: ChunkKind) -> Result<(), CollectError> {
        let pack = std::mem::replace(state.pack(kind), PackWriter::create(kind));
        if pack.is_empty() {
            return Ok(());
        }
        let (client, keyring) = (self.repository.client(), self.repository.keyring());
        let sealed = pack.finish(keyring.pack_recipient(kind)).map_err(CollectError::Seal)?;
        let row = PackRow { name: sealed.name, kind, sealed_len: sealed.body.len() as u64 };
        state.wait(client.at_once(UPLOADS) - 1)?;
        let upload = client.create_in_background(Key::new(pack_key(&sealed.name))?, sealed.body);
        state.uploads.push_back((upload, row, sealed.directory));
        Ok(())
    }

    fn publish(&self, state: &mut Unpublished) -> Result<(), CollectError> {
        let mut rows = std::mem::take(&mut state.rows);
        if rows.packs.is_empty() {
            return Ok(());
        }
        segments::write(self.repository, &mut rows, self.repository.keyring().certificate(), Vec::new())
    }

    fn finish(&self) -> Result<Vec<PackName>, CollectError> {
        let mut state = lock(&self.unpublished);
        self.upload(&mut state, ChunkKind::Data)?;
        self.upload(&mut state, ChunkKind::Meta)?;
        state.wait(0)?;
        self.publish(&mut state)?;
        Ok(std::mem::take(&mut state.written))
    }
}
