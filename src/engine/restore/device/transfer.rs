//! Compares a device with a file's chunks, and writes those that differ. Both go through the device from its
//! beginning to its end, in batches that several threads share.

use std::collections::HashSet;
use std::ops::Range;

use bytes::Bytes;

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::ChunkKind;
use crate::base::monitor::MonitorEvent;
use crate::base::{buffer_pool, limits};
use crate::index::rows::ChunkLocation;
use crate::repo::read::ReadError;
use crate::repo::read::extents::LENGTH_MISMATCH;
use crate::restore::device::{DeviceDiff, DeviceError, DeviceProgress, DeviceTarget, LostRanges};
use crate::restore::source::PackRef;
use crate::sys::{parallel, process};

/// The contents that one thread deals with at a time.
const BATCH_BYTES: u64 = 8 << 20;
const THREADS_MAX: usize = 8;
/// Holes are compared, and written, in blocks of this size.
const BLOCK_BYTES: usize = 64 << 10;
static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];

/// A part of the device to compare.
enum DevicePart<'a> {
    Chunks(&'a [usize]),
    Hole(Range<u64>),
}

fn len_of(range: &Range<u64>) -> u64 {
    range.end - range.start
}

/// Appends `range` to `ranges`, joined with the last one if they touch.
fn append(ranges: &mut Vec<Range<u64>>, range: Range<u64>) {
    match ranges.last_mut().filter(|last| last.end == range.start) {
        Some(last) => last.end = range.end,
        None => ranges.push(range),
    }
}

impl DeviceProgress<'_> {
    fn begin(self, stage: &str, bytes: u64) {
        self.monitor.event(MonitorEvent::Stage(stage));
        self.monitor.event(MonitorEvent::Total { files: 1, bytes });
    }

    fn advance(self, bytes: u64) -> Result<(), DeviceError> {
        self.monitor.event(MonitorEvent::Advance { files: 0, bytes });
        if self.interrupt.is_set() { Err(DeviceError::Interrupted) } else { Ok(()) }
    }
}

impl DeviceTarget<'_> {
    /// Reads the device, bypassing the cache, and finds what differs. Nothing is fetched: chunks are known by their
    /// ids.
    pub fn compare(&self, progress: DeviceProgress<'_>) -> Result<DeviceDiff, DeviceError> {
        progress.begin("comparing", self.entry.size);
        self.device.sync()?;
        let all: Vec<usize> = (0..self.extents.ids().len()).collect();
        let start_of =
            |batch: &[usize]| self.extents.file_ranges_of(self.extents.chunk_range(batch[0])).next();
        let mut parts: Vec<(u64, DevicePart<'_>)> = Vec::new();
        for batch in self.batches(&all) {
            parts.push((start_of(batch).unwrap_or_default().start, DevicePart::Chunks(batch)));
        }
        for (start, len) in self.entry.holes.iter().copied() {
            let starts = (start..start + len).step_by(BATCH_BYTES as usize);
            parts.extend(starts.map(|at| (at, DevicePart::Hole(at..(start + len).min(at + BATCH_BYTES)))));
        }
        parts.sort_by_key(|(start, _)| *start);
        let results =
            parallel::try_map(process::cpu_count().clamp(2, THREADS_MAX), &parts, |(_, part)| match part {
                DevicePart::Chunks(numbers) => Ok((self.differing_chunks(numbers, progress)?, Vec::new())),
                DevicePart::Hole(range) => {
                    self.nonzero_ranges(range, progress).map(|zeros| (Vec::new(), zeros))
                }
            })?;
        let mut differences = DeviceDiff::default();
        for (chunks, zeros) in results {
            differences.data_bytes += chunks.iter().map(|number| self.chunk_len(*number)).sum::<u64>();
            differences.zero_bytes += zeros.iter().map(len_of).sum::<u64>();
            differences.chunk_indices.extend(chunks);
            differences.zero_ranges.extend(zeros);
        }
        Ok(differences)
    }

    fn chunk_len(&self, number: usize) -> u64 {
        len_of(&self.extents.chunk_range(number))
    }

    /// Cuts `numbers` into batches, none of them empty.
    fn batches<'n>(&self, numbers: &'n [usize]) -> Vec<&'n [usize]> {
        let (mut batches, mut first, mut bytes) = (Vec::new(), 0, 0);
        for (at, number) in numbers.iter().enumerate() {
            bytes += self.chunk_len(*number);
            if bytes >= BATCH_BYTES || at + 1 == numbers.len() {
                batches.push(&numbers[first..=at]);
                (first, bytes) = (at + 1, 0);
            }
        }
        batches
    }

    fn differing_chunks(
        &self,
        numbers: &[usize],
        progress: DeviceProgress<'_>,
    ) -> Result<Vec<usize>, DeviceError> {
        let (mut differing, mut on_device) = (Vec::new(), Vec::new());
        for number in numbers.iter().copied() {
            on_device.clear();
            // A longer range stands for several lost chunks, and cannot match.
            if self.chunk_len(number) <= limits::CHUNK_MAX_BYTES as u64 {
                for file_range in self.extents.file_ranges_of(self.extents.chunk_range(number)) {
                    let filled = on_device.len();
                    on_device.resize(filled + len_of(&file_range) as usize, 0);
                    self.device.read(file_range.start, &mut on_device[filled..])?;
                }
            }
            if !self.repository.verify(ChunkKind::Data, &self.extents.ids()[number], &on_device) {
                differing.push(number);
            }
            progress.advance(self.chunk_len(number))?;
        }
        Ok(differing)
    }

    fn nonzero_ranges(
        &self,
        hole: &Range<u64>,
        progress: DeviceProgress<'_>,
    ) -> Result<Vec<Range<u64>>, DeviceError> {
        let (mut nonzero, mut block) = (Vec::new(), vec![0; BLOCK_BYTES]);
        for at in hole.clone().step_by(BLOCK_BYTES) {
            let on_device = &mut block[..(hole.end - at).min(BLOCK_BYTES as u64) as usize];
            self.device.read(at, on_device)?;
            if *on_device != ZEROS[..on_device.len()] {
                append(&mut nonzero, at..at + on_device.len() as u64);
            }
        }
        progress.advance(len_of(hole))?;
        Ok(nonzero)
    }

    fn locate(&self, number: usize) -> Result<ChunkLocation, ReadError> {
        self.repository.locate(ChunkKind::Data, &self.extents.ids()[number])
    }

    /// The packs that [`Self::write`] will read.
    pub fn packs(&self, differences: &DeviceDiff) -> Vec<PackRef> {
        let mut seen = HashSet::new();
        let locations = differences.chunk_indices.iter().filter_map(|number| self.locate(*number).ok());
        let packs = locations.map(|location| PackRef { name: location.pack, sealed_len: location.pack_len });
        packs.filter(|pack| seen.insert(*pack)).collect()
    }

    /// Writes `differences`, and waits until they are on disk. Damage in the repository affects only the damaged
    /// chunks.
    pub fn write(
        &self,
        differences: &DeviceDiff,
        progress: DeviceProgress<'_>,
    ) -> Result<LostRanges, DeviceError> {
        self.check_compatible()?;
        progress.begin("restoring", differences.bytes());
        for range in &differences.zero_ranges {
            self.device.write_zeros(range.clone())?;
            progress.advance(len_of(range))?;
        }
        let threads =
            if self.repository.is_remote() { THREADS_MAX } else { process::cpu_count().min(THREADS_MAX) };
        let batches = self.batches(&differences.chunk_indices);
        let lost_chunks = parallel::try_map(threads, &batches, |batch| self.write_batch(batch, progress))?;
        progress.monitor.event(MonitorEvent::Stage("waiting for the disk"));
        self.device.sync()?;
        let mut lost = LostRanges::default();
        for (number, reason) in lost_chunks.into_iter().flatten() {
            self.extents
                .file_ranges_of(self.extents.chunk_range(number))
                .for_each(|place| append(&mut lost.ranges, place));
            lost.reason.get_or_insert(reason);
        }
        Ok(lost)
    }

    /// Writes the chunks `numbers`; returns those that are lost, with the reason.
    fn write_batch(
        &self,
        numbers: &[usize],
        progress: DeviceProgress<'_>,
    ) -> Result<Vec<(usize, String)>, DeviceError> {
        // Write adjacent chunks together, because the kernel must read every page that a write covers only in part.
        let (mut lost, mut run, mut end) = (Vec::new(), buffer_pool::take(2 * BATCH_BYTES as usize), 0);
        for (number, fetched) in numbers.iter().copied().zip(self.fetch(numbers)?) {
            let id = &self.extents.ids()[number];
            // Another replica or another pack may have what was not in its block.
            let chunk = fetched.map_or_else(|| self.repository.read_chunk(ChunkKind::Data, id), Ok);
            let check_len = |chunk: Bytes| {
                if chunk.len() as u64 == self.chunk_len(number) { Ok(chunk) } else { Err(LENGTH_MISMATCH) }
            };
            let contents = self.extents.chunk_range(number);
            match chunk.and_then(check_len) {
                Ok(chunk) => {
                    if contents.start != end {
                        self.write_run(end, &mut run)?;
                    }
                    run.extend_from_slice(&chunk);
                    end = contents.end;
                }
                Err(error) if error.kind() == ErrorKind::Damage => lost.push((number, chain(&error))),
                Err(error) => return Err(error.into()),
            }
            progress.advance(len_of(&contents))?;
        }
        self.write_run(end, &mut run)?;
        buffer_pool::release(run);
        Ok(lost)
    }

    /// Writes and empties `run`, the contents that end at `end`.
    fn write_run(&self, end: u64, run: &mut Vec<u8>) -> Result<(), DeviceError> {
        let mut rest = &run[..];
        for file_range in self.extents.file_ranges_of(end - run.len() as u64..end) {
            let (piece, remainder) = rest.split_at(len_of(&file_range) as usize);
            self.device.write(file_range.start, piece)?;
            rest = remainder;
        }
        run.clear();
        Ok(())
    }

    /// Each of the chunks `numbers` that is intact at its first location.
    fn fetch(&self, numbers: &[usize]) -> Result<Vec<Option<Bytes>>, DeviceError> {
        let mut chunks = vec![None; numbers.len()];
        let locations =
            numbers.iter().enumerate().filter_map(|(at, number)| Some((self.locate(*number).ok()?, at)));
        for span in self.repository.spans(locations.collect()) {
            let blocks = match self.repository.read_span(&span) {
                Err(error) if error.kind() == ErrorKind::Damage => continue,
                blocks => blocks?,
            };
            for ((location, at), block) in span.iter().zip(blocks) {
                // `ChunkLocation::join` has checked that the chunk lies within the block.
                let chunk = &block[location.offset as usize..][..location.len as usize];
                let is_valid =
                    self.repository.verify(ChunkKind::Data, &self.extents.ids()[numbers[*at]], chunk);
                // A copy, so that a scattered batch does not hold all its blocks in memory.
                chunks[*at] = is_valid.then(|| Bytes::copy_from_slice(chunk));
            }
        }
        Ok(chunks)
    }
}
