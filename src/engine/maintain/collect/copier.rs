//! Copies chunks into new packs, for repacking.
//!
//! Downloading, compressing and uploading overlap, and memory does not grow with the amount copied. Every
//! chunk is verified against its id. A block whose chunks are all needed keeps its compressed frame, which
//! saves time and preserves the compression level that the backup chose.

use std::sync::Mutex;

use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::base::{buffer_pool, limits};
use crate::compress::{CompressError, DEFAULT_LEVEL, Decompressor, is_self_contained};
use crate::index::rows::ChunkLocation;
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::output::PackOutput;
use crate::pack::block::{BlockCompressor, ChecksummedChunk};
use crate::pack::grouping::PackGrouping;
use crate::repo::open::load_index::IndexAndPacks;
use crate::repo::read::IndexedRepository;
use crate::sys::parallel::{self, lock};
use crate::sys::process;

/// One read covers the blocks that begin within this many bytes.
const LOCAL_SPAN_BYTES: u32 = 256 << 10;
const REMOTE_SPAN_BYTES: u32 = 1 << 20;
/// Maximum concurrent reads: enough for 150 MB/s at a latency of 50 ms.
const DOWNLOADS_MAX: usize = 8;

/// A chunk to copy, with its current location.
pub(crate) type LocatedChunk = (ChunkId, ChunkLocation);

/// Copies the chunks `chunks`, which are in storage order, until `is_past_deadline`, and publishes the new packs.
/// Returns their names.
pub(crate) fn copy(
    survey: &IndexAndPacks,
    chunks: &[LocatedChunk],
    monitor: &dyn Monitor,
    interrupt: &Interrupt,
    is_past_deadline: &(dyn Fn() -> bool + Sync),
) -> Result<Vec<PackName>, CollectError> {
    let output = PackOutput::new(survey);
    copy_to(&output, &survey.indexed, chunks, monitor, interrupt, is_past_deadline)?;
    output.finish()
}

/// Like [`copy`], but leaves it to the caller to finish `output`.
pub(super) fn copy_to(
    output: &PackOutput<'_>,
    indexed: &IndexedRepository,
    chunks: &[LocatedChunk],
    monitor: &dyn Monitor,
    interrupt: &Interrupt,
    is_past_deadline: &(dyn Fn() -> bool + Sync),
) -> Result<(), CollectError> {
    let (span_bytes, threads) = if indexed.is_remote() {
        (REMOTE_SPAN_BYTES, DOWNLOADS_MAX)
    } else {
        (LOCAL_SPAN_BYTES, process::cpu_count().min(DOWNLOADS_MAX))
    };
    let span = |(_, location): &LocatedChunk| {
        (location.kind, location.pack, location.pack_len, location.block_offset / span_bytes)
    };
    let spans: Vec<&[LocatedChunk]> = chunks.chunk_by(|one, next| span(one) == span(next)).collect();

    // More threads download than compress, so they share the workers.
    let workers =
        (0..process::cpu_count().min(threads)).map(|_| CopyWorker::new(indexed, output).map(Mutex::new));
    let workers = workers.collect::<Result<Vec<_>, _>>().map_err(CollectError::Compress)?;
    parallel::try_map(threads, &spans, |span| {
        if interrupt.is_set() {
            return Err(CollectError::Interrupted);
        }
        if is_past_deadline() {
            return Ok(());
        }
        let frames = fetch(indexed, span);
        let idle = workers.iter().find_map(|worker| worker.try_lock().ok());
        let wait_for_worker = || lock(&workers[usize::from(span[0].0.0[0]) % workers.len()]);
        let copied = idle.unwrap_or_else(wait_for_worker).copy_span(span, &frames);
        buffer_pool::release(frames);
        let bytes = span.iter().map(|(_, location)| u64::from(location.len)).sum();
        monitor.event(MonitorEvent::Advance { files: span.len() as u64, bytes });
        copied
    })?;
    workers.iter().try_for_each(|worker| lock(worker).flush())
}

/// The frames of a span. Empty if they cannot be read: each chunk is then read on its own.
fn fetch(indexed: &IndexedRepository, span: &[LocatedChunk]) -> Vec<u8> {
    let (first, last) = (&span[0].1, &span[span.len() - 1].1);
    if first.block_offset >= REMOTE_SPAN_BYTES {
        // Otherwise the header would be fetched together with everything up to this span.
        let _ = indexed.pack_reader(&first.pack, first.kind, first.pack_len);
    }
    let range = first.frame().start..last.frame().end;
    indexed.read_plain(&first.pack, first.kind, first.pack_len, range).unwrap_or_default()
}

/// Verifies chunks and compresses them into new blocks.
struct CopyWorker<'a> {
    indexed: &'a IndexedRepository,
    output: &'a PackOutput<'a>,
    compressor: BlockCompressor,
    version_compressor: BlockCompressor,
    decompressor: Decompressor,
    /// The decompressed block being read.
    source_block: Vec<u8>,
    /// The block being filled, which `kind` and `chunks` describe.
    output_block: Vec<u8>,
    kind: ChunkKind,
    grouping: PackGrouping,
    chunks: Vec<ChecksummedChunk>,
}

impl<'a> CopyWorker<'a> {
    fn new(indexed: &'a IndexedRepository, output: &'a PackOutput<'a>) -> Result<Self, CompressError> {
        let (compressor, decompressor) = (BlockCompressor::new(DEFAULT_LEVEL)?, Decompressor::new()?);
        let (old, new, chunks) = Default::default();
        let (versions, grouping) = (BlockCompressor::for_versions()?, PackGrouping::Plain);
        Ok(Self {
            indexed,
            output,
            version_compressor: versions,
            grouping,
            compressor,
            decompressor,
            source_block: old,
            output_block: new,
            kind: ChunkKind::Data,
            chunks,
        })
    }

    fn copy_span(&mut self, span: &[LocatedChunk], frames: &[u8]) -> Result<(), CollectError> {
        let first = &span[0].1;
        let class = (first.kind, PackGrouping::of(&first.pack));
        if class != (self.kind, self.grouping) {
            self.flush()?;
            (self.kind, self.grouping) = class;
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

    fn copy_block(&mut self, chunks: &[LocatedChunk], frame: &[u8]) -> Result<(), CollectError> {
        let raw_len = chunks[0].1.raw_len;
        let range = |location: &ChunkLocation| {
            location.offset as usize..location.offset as usize + location.len as usize
        };
        let is_intact =
            self.decompressor.decompress_into(frame, raw_len as usize, &mut self.source_block).is_ok()
                && chunks.iter().all(|(id, location)| {
                    self.source_block
                        .get(range(location))
                        .is_some_and(|chunk| self.indexed.verify(self.kind, id, chunk))
                });
        let end = chunks
            .iter()
            .try_fold(0, |end, (_, location)| (range(location).start == end).then_some(range(location).end));
        // A stolen key's frame must not make the other hosts' blocks in the new pack unreadable.
        if is_intact && end == Some(raw_len as usize) && is_self_contained(frame, raw_len as usize) {
            return self.output.push(
                (self.kind, self.grouping),
                frame,
                chunks.iter().map(|(id, location)| (*id, location.len)).collect(),
            );
        }
        // Keep the remaining versions of the same data in one block.
        let is_plain = self.grouping == PackGrouping::Plain;
        let max_bytes = if is_plain { limits::BLOCK_TARGET_BYTES } else { limits::BLOCK_TARGET_MAX_BYTES };
        for (id, location) in chunks {
            let start = self.output_block.len();
            if is_intact {
                self.output_block.extend_from_slice(&self.source_block[range(location)]);
            } else {
                // This also tries other packs and replicas.
                self.output_block.extend_from_slice(
                    &self.indexed.read_chunk(self.kind, id).map_err(CollectError::Repack)?,
                );
            }
            let chunk = ChecksummedChunk::of(&self.output_block[start..], |plain| {
                self.indexed.id_of(self.kind, plain)
            });
            self.chunks.push(chunk.expect_id(id).map_err(CollectError::Compress)?);
            if self.output_block.len() >= max_bytes {
                self.flush()?;
            }
        }
        if self.output_block.len() >= limits::BLOCK_TARGET_BYTES { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> Result<(), CollectError> {
        if self.chunks.is_empty() {
            return Ok(());
        }
        let mut frame = Vec::new();
        let compressor = if self.grouping == PackGrouping::Plain {
            &mut self.compressor
        } else {
            &mut self.version_compressor
        };
        let chunks =
            compressor.compress(&mut self.output_block, &std::mem::take(&mut self.chunks), &mut frame);
        self.output_block.clear();
        self.output.push((self.kind, self.grouping), &frame, chunks.map_err(CollectError::Compress)?)
    }
}
