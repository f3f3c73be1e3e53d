//! Compares a device with a file's chunks, and writes those that differ. Both go through the device from its
//! beginning to its end, in batches that several threads share.

use std::collections::HashSet;
use std::ops::Range;

use bytes::Bytes;

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::ChunkKind;
use crate::base::monitor::Event;
use crate::base::{limits, recycle};
use crate::index::rows::Location;
use crate::repo::read::ReadError;
use crate::repo::read::extents::MISFIT;
use crate::restore::device::{DeviceError, Differences, Lost, Target, Watch};
use crate::restore::source::PackRef;
use crate::sys::{parallel, process};

/// The contents that one thread deals with at a time.
const BATCH_BYTES: u64 = 8 << 20;
const THREADS_MAX: usize = 8;
/// Holes are compared, and written, in blocks of this size.
const BLOCK_BYTES: usize = 64 << 10;
static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];

/// A part of the device to compare.
enum Part<'a> {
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

impl Watch<'_> {
    fn begin(self, stage: &str, bytes: u64) {
        self.monitor.event(Event::Stage(stage));
        self.monitor.event(Event::Total { files: 1, bytes });
    }

    fn advance(self, bytes: u64) -> Result<(), DeviceError> {
        self.monitor.event(Event::Advance { files: 0, bytes });
        if self.interrupt.is_set() { Err(DeviceError::Interrupted) } else { Ok(()) }
    }
}

impl Target<'_> {
    /// Reads the device, bypassing the cache, and finds what differs. Nothing is fetched: chunks are known by their
    /// ids.
    pub fn compare(&self, watch: Watch<'_>) -> Result<Differences, DeviceError> {
        watch.begin("comparing", self.entry.size);
        self.device.sync()?;
        let all: Vec<usize> = (0..self.extents.ids().len()).collect();
        let start_of = |batch: &[usize]| self.extents.places_of(self.extents.chunk(batch[0])).next();
        let mut parts: Vec<(u64, Part<'_>)> = Vec::new();
        for batch in self.batches(&all) {
            parts.push((start_of(batch).unwrap_or_default().start, Part::Chunks(batch)));
        }
        for (start, len) in self.entry.holes.iter().copied() {
            let starts = (start..start + len).step_by(BATCH_BYTES as usize);
            parts.extend(starts.map(|at| (at, Part::Hole(at..(start + len).min(at + BATCH_BYTES)))));
        }
        parts.sort_by_key(|(start, _)| *start);
        let found =
            parallel::try_map(process::cpus().clamp(2, THREADS_MAX), &parts, |(_, part)| match part {
                Part::Chunks(numbers) => Ok((self.wrong_chunks(numbers, watch)?, Vec::new())),
                Part::Hole(range) => self.wrong_zeros(range, watch).map(|zeros| (Vec::new(), zeros)),
            })?;
        let mut differences = Differences::default();
        for (chunks, zeros) in found {
            differences.data_bytes += chunks.iter().map(|number| self.len(*number)).sum::<u64>();
            differences.zero_bytes += zeros.iter().map(len_of).sum::<u64>();
            differences.chunks.extend(chunks);
            differences.zeros.extend(zeros);
        }
        Ok(differences)
    }

    fn len(&self, number: usize) -> u64 {
        len_of(&self.extents.chunk(number))
    }

    /// Cuts `numbers` into batches, none of them empty.
    fn batches<'n>(&self, numbers: &'n [usize]) -> Vec<&'n [usize]> {
        let (mut batches, mut first, mut bytes) = (Vec::new(), 0, 0);
        for (at, number) in numbers.iter().enumerate() {
            bytes += self.len(*number);
            if bytes >= BATCH_BYTES || at + 1 == numbers.len() {
                batches.push(&numbers[first..=at]);
                (first, bytes) = (at + 1, 0);
            }
        }
        batches
    }

    fn wrong_chunks(&self, numbers: &[usize], watch: Watch<'_>) -> Result<Vec<usize>, DeviceError> {
        let (mut wrong, mut there) = (Vec::new(), Vec::new());
        for number in numbers.iter().copied() {
            there.clear();
            // A longer range stands for several lost chunks, and cannot match.
            if self.len(number) <= limits::CHUNK_MAX_BYTES as u64 {
                for place in self.extents.places_of(self.extents.chunk(number)) {
                    let filled = there.len();
                    there.resize(filled + len_of(&place) as usize, 0);
                    self.device.read(place.start, &mut there[filled..])?;
                }
            }
            if !self.repository.verify(ChunkKind::Data, &self.extents.ids()[number], &there) {
                wrong.push(number);
            }
            watch.advance(self.len(number))?;
        }
        Ok(wrong)
    }

    fn wrong_zeros(&self, hole: &Range<u64>, watch: Watch<'_>) -> Result<Vec<Range<u64>>, DeviceError> {
        let (mut wrong, mut block) = (Vec::new(), vec![0; BLOCK_BYTES]);
        for at in hole.clone().step_by(BLOCK_BYTES) {
            let there = &mut block[..(hole.end - at).min(BLOCK_BYTES as u64) as usize];
            self.device.read(at, there)?;
            if *there != ZEROS[..there.len()] {
                append(&mut wrong, at..at + there.len() as u64);
            }
        }
        watch.advance(len_of(hole))?;
        Ok(wrong)
    }

    fn locate(&self, number: usize) -> Result<Location, ReadError> {
        self.repository.locate(ChunkKind::Data, &self.extents.ids()[number])
    }

    /// The packs that [`Self::write`] will read.
    pub fn packs(&self, differences: &Differences) -> Vec<PackRef> {
        let mut seen = HashSet::new();
        let places = differences.chunks.iter().filter_map(|number| self.locate(*number).ok());
        let packs = places.map(|place| PackRef { name: place.pack, sealed_len: place.pack_len });
        packs.filter(|pack| seen.insert(*pack)).collect()
    }

    /// Writes `differences`, and waits until they are on disk. Damage in the repository affects only the damaged
    /// chunks.
    pub fn write(&self, differences: &Differences, watch: Watch<'_>) -> Result<Lost, DeviceError> {
        self.expect_fit()?;
        watch.begin("restoring", differences.bytes());
        for range in &differences.zeros {
            self.device.write_zeros(range.clone())?;
            watch.advance(len_of(range))?;
        }
        let threads =
            if self.repository.is_distant() { THREADS_MAX } else { process::cpus().min(THREADS_MAX) };
        let batches = self.batches(&differences.chunks);
        let missed = parallel::try_map(threads, &batches, |batch| self.write_batch(batch, watch))?;
        watch.monitor.event(Event::Stage("waiting for the disk"));
        self.device.sync()?;
        let mut lost = Lost::default();
        for (number, why) in missed.into_iter().flatten() {
            self.extents
                .places_of(self.extents.chunk(number))
                .for_each(|place| append(&mut lost.ranges, place));
            lost.why.get_or_insert(why);
        }
        Ok(lost)
    }

    /// Writes the chunks `numbers`; returns those that are lost, with the reason.
    fn write_batch(&self, numbers: &[usize], watch: Watch<'_>) -> Result<Vec<(usize, String)>, DeviceError> {
        // Neighbours are written together, for the kernel has to read every page that a write covers in part.
        let (mut lost, mut run, mut end) = (Vec::new(), recycle::take(2 * BATCH_BYTES as usize), 0);
        for (number, fetched) in numbers.iter().copied().zip(self.fetch(numbers)?) {
            let id = &self.extents.ids()[number];
            // Another replica or another pack may have what was not in its block.
            let chunk = fetched.map_or_else(|| self.repository.read_chunk(ChunkKind::Data, id), Ok);
            let fits =
                |chunk: Bytes| if chunk.len() as u64 == self.len(number) { Ok(chunk) } else { Err(MISFIT) };
            let contents = self.extents.chunk(number);
            match chunk.and_then(fits) {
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
            watch.advance(len_of(&contents))?;
        }
        self.write_run(end, &mut run)?;
        recycle::give(run);
        Ok(lost)
    }

    /// Writes and empties `run`, the contents that end at `end`.
    fn write_run(&self, end: u64, run: &mut Vec<u8>) -> Result<(), DeviceError> {
        let mut rest = &run[..];
        for place in self.extents.places_of(end - run.len() as u64..end) {
            let (now, later) = rest.split_at(len_of(&place) as usize);
            self.device.write(place.start, now)?;
            rest = later;
        }
        run.clear();
        Ok(())
    }

    /// Each of the chunks `numbers` that is intact at its first location.
    fn fetch(&self, numbers: &[usize]) -> Result<Vec<Option<Bytes>>, DeviceError> {
        let mut chunks = vec![None; numbers.len()];
        let wanted =
            numbers.iter().enumerate().filter_map(|(at, number)| Some((self.locate(*number).ok()?, at)));
        for span in self.repository.spans(wanted.collect()) {
            let blocks = match self.repository.read_span(&span) {
                Err(error) if error.kind() == ErrorKind::Damage => continue,
                blocks => blocks?,
            };
            for ((place, at), block) in span.iter().zip(blocks) {
                // `Location::join` has checked that the chunk lies within the block.
                let chunk = &block[place.offset as usize..][..place.len as usize];
                let is_right =
                    self.repository.verify(ChunkKind::Data, &self.extents.ids()[numbers[*at]], chunk);
                // A copy, so that a scattered batch does not hold all its blocks in memory.
                chunks[*at] = is_right.then(|| Bytes::copy_from_slice(chunk));
            }
        }
        Ok(chunks)
    }
}
