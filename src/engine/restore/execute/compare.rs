//! Updates existing files: keeps the parts that already match, and fetches only the rest.
//!
//! A chunk at its expected offset is recognised by its hash; all threads share that work in a large file. To find
//! chunks that have moved, the old file is run through the repository's chunker. A small file, or one whose chunks
//! have moved, is written to a temporary file that replaces it when complete; a large file is updated in place.

use std::collections::{HashMap, HashSet};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use crate::base::ids::ChunkId;
use crate::chunker::Chunker;
use crate::repo::tree::EntryKind;
use crate::restore::execute::content::segments;
use crate::restore::execute::run::{PartialFile, RestoreRun, WriteMode};
use crate::restore::execute::verify::{has_chunk, has_holes};
use crate::restore::guard::unsaved::Clearance;
use crate::restore::plan::items::{EntryAction, Hole, Placement, PlanItem};
use crate::sys::error::{SysError, SysResult};
use crate::sys::parallel;
use crate::sys::process;
use crate::sys::stat::Stat;
use crate::sys::target::attributes::FileAttributes;
use crate::sys::target::{TargetDir, content};

/// Smaller files are replaced via a temporary file, which is cheap and never leaves a partial update.
const IN_PLACE_MIN_BYTES: u64 = 16 << 20;

/// Chunks of a large file that one thread compares at a time.
const CHUNKS_PER_TASK: usize = 64;

/// Marks the placements that must still be fetched; `None` means all.
pub(crate) type FetchMask = Option<Vec<AtomicBool>>;

impl RestoreRun<'_> {
    /// Compares all files to be updated; returns the placements that must be fetched.
    pub(crate) fn compare(&self, clearance: &Clearance) -> FetchMask {
        let items = &self.plan.items;
        let is_update = |number: &u32| {
            let item = items.get(*number);
            let is_link = items.extra(*number).is_some_and(|extra| extra.hard_link_target.is_some());
            item.kind == EntryKind::File && item.action == EntryAction::Update && !is_link
        };
        let updates: Vec<u32> = (0..items.len()).filter(is_update).collect();
        if updates.is_empty() {
            return None;
        }
        let changes = |placement: &Placement| items.get(placement.item).changes_contents();
        let fetch_mask: Vec<AtomicBool> =
            items.placements().iter().map(|placement| AtomicBool::new(changes(placement))).collect();
        let unread: Vec<u32> =
            updates.iter().copied().filter(|item| !clearance.is_identical(*item)).collect();
        self.find_unmoved(&unread, &fetch_mask);
        let init_worker = || self.dirs();
        parallel::for_each(self.workers, updates.len(), 1, init_worker, |dirs, at| {
            let number = updates[at];
            let compared = dirs
                .get(items.get(number).parent)
                .and_then(|dir| self.compare_file(&dir, number, clearance.is_identical(number), &fetch_mask));
            if let Err(error) = compared {
                self.fail(number, &error);
                if let Ok(dir) = dirs.get(items.get(number).parent) {
                    self.abandon_file(&dir, number);
                }
            }
            if self.has_failed(number) {
                let (first, list) = items.placements_of(number);
                fetch_mask[first..first + list.len()]
                    .iter()
                    .for_each(|placement| placement.store(false, Ordering::Relaxed));
            }
            !self.is_stopped()
        });
        Some(fetch_mask)
    }

    /// Clears from `fetch_mask` the chunks that the large files among `updates` already have at the right offsets.
    fn find_unmoved(&self, updates: &[u32], fetch_mask: &[AtomicBool]) {
        let items = &self.plan.items;
        let runs = |number: &u32| {
            let (number, count) = (*number, items.placements_of(*number).1.len());
            (0..count).step_by(CHUNKS_PER_TASK).map(move |at| (number, at..count.min(at + CHUNKS_PER_TASK)))
        };
        let runs: Vec<_> =
            updates.iter().filter(|number| is_large(items.get(**number))).flat_map(runs).collect();
        let init_worker = || (self.dirs(), Vec::new());
        parallel::for_each(self.workers, runs.len(), 1, init_worker, |(dirs, buffer), at| {
            let (number, run) = runs[at].clone();
            let ((first, placements), holes) = (items.placements_of(number), items.holes(number));
            let dir = dirs.get(items.get(number).parent);
            let old = dir.and_then(|dir| dir.handle().open_regular_child(items.name(number))).ok();
            for at in run {
                let is_unmoved =
                    |(old, _): &(File, Stat)| has_chunk(self.source, old, &placements[at], holes, buffer);
                fetch_mask[first + at].store(!old.as_ref().is_some_and(is_unmoved), Ordering::Relaxed);
            }
            !self.is_stopped()
        });
    }

    /// `is_identical` spares reading a file that is known to have the right contents.
    fn compare_file(
        &self,
        dir: &TargetDir,
        item_number: u32,
        is_identical: bool,
        fetch_mask: &[AtomicBool],
    ) -> SysResult<()> {
        let items = &self.plan.items;
        let (item, name) = (items.get(item_number), items.name(item_number));
        let (first, placements) = items.placements_of(item_number);
        let holes = items.holes(item_number);
        let Ok((old, stat)) = dir.handle().open_regular_child(name) else {
            // An unreadable file can still be replaced.
            fetch_mask[first..first + placements.len()]
                .iter()
                .for_each(|placement| placement.store(true, Ordering::Relaxed));
            self.set_write_mode(item_number, WriteMode::Replace);
            return self.finish_if_complete(dir, item_number, &[]);
        };
        let mut reader = OldFileReader { run: self, file: &old, size: stat.size, buffer: Vec::new() };
        let is_unmoved = |(placement, is_wanted): (&Placement, &AtomicBool)| {
            if is_identical {
                true
            } else if is_large(item) {
                !is_wanted.swap(true, Ordering::Relaxed)
            } else {
                reader.is_in_place(placement, holes)
            }
        };
        let mut matches: Vec<Option<ChunkMatch>> = placements
            .iter()
            .zip(&fetch_mask[first..])
            .map(is_unmoved)
            .map(|is| is.then_some(ChunkMatch::SameOffset))
            .collect();
        let all_match = matches.iter().all(Option::is_some);
        if all_match && stat.size == item.size && has_holes(&old, &stat, holes) {
            fetch_mask[first..first + placements.len()]
                .iter()
                .for_each(|placement| placement.store(false, Ordering::Relaxed));
            let metadata = self.metadata_for(item_number, false);
            let mut attributes = metadata.attributes();
            if attributes.matches(&stat) {
                // Skip matching attributes: setting them would only bump the ctime, which backups use to
                // detect changes.
                attributes = FileAttributes {
                    xattrs: attributes.xattrs,
                    flags: attributes.flags,
                    ..FileAttributes::default()
                };
            }
            self.record_metadata_errors(item_number, &dir.set_child_attributes(name, &attributes));
            self.count_matching(item_number);
            return Ok(());
        }
        // An update in place has no use for moved chunks, so skip the search if no result could change the write mode.
        let best_case: Vec<Option<ChunkMatch>> =
            matches.iter().map(|place| place.or(Some(ChunkMatch::Moved(0)))).collect();
        let may_gain =
            choose_write_mode(&stat, item, all_match, placements, &best_case) != WriteMode::InPlace;
        if !all_match && holes.is_empty() && (may_gain || is_running(dir, name)) {
            reader.find_moved(placements, &mut matches);
        }
        let mut mode = choose_write_mode(&stat, item, all_match, placements, &matches);
        if mode == WriteMode::InPlace && is_running(dir, name) {
            mode = WriteMode::Replace;
        } else if stat.is_mount_root() && !dir.is_writable() {
            mode = WriteMode::InPlace;
        }
        self.set_write_mode(item_number, mode);
        if mode == WriteMode::InPlace {
            matches
                .iter_mut()
                .filter(|place| **place != Some(ChunkMatch::SameOffset))
                .for_each(|place| *place = None);
        }
        self.reuse_chunks(dir, item_number, &mut reader, &mut matches)?;
        for (at, chunk_match) in matches.iter().enumerate() {
            if chunk_match.is_some() {
                fetch_mask[first + at].store(false, Ordering::Relaxed);
                self.counters.reused_bytes.fetch_add(u64::from(placements[at].len), Ordering::Relaxed);
            }
        }
        self.finish_if_complete(dir, item_number, &matches)
    }

    fn set_write_mode(&self, item_number: u32, mode: WriteMode) {
        let slot = PartialFile { mode, ..PartialFile::default() };
        let mut slots = self.partial_files.lock().unwrap_or_else(PoisonError::into_inner);
        slots.insert(item_number, Arc::new(Mutex::new(slot)));
    }

    /// Copies chunks found in the old file to their new offsets. A chunk that has changed in the meantime is
    /// fetched instead.
    fn reuse_chunks(
        &self,
        dir: &TargetDir,
        item_number: u32,
        reader: &mut OldFileReader<'_>,
        matches: &mut [Option<ChunkMatch>],
    ) -> SysResult<()> {
        let items = &self.plan.items;
        let (_, placements) = items.placements_of(item_number);
        let holes = items.holes(item_number);
        let write_error = |error| SysError::new("write", self.path(item_number), error);
        if self.write_mode(item_number) == WriteMode::InPlace {
            if reader.size != items.get(item_number).size || !holes.is_empty() {
                let file = self.open_partial(dir, item_number)?;
                file.set_len(items.get(item_number).size).map_err(write_error)?;
                for hole in holes {
                    content::punch_hole(&file, hole.offset, hole.len).map_err(write_error)?;
                }
            }
            return Ok(());
        }
        if matches.iter().all(Option::is_none) {
            return Ok(());
        }
        let file = self.open_partial(dir, item_number)?;
        for (placement, chunk_match) in placements.iter().zip(matches) {
            let still_matches = match chunk_match {
                None => continue,
                Some(ChunkMatch::SameOffset) => reader.is_in_place(placement, holes),
                Some(ChunkMatch::Moved(offset)) => reader.is_at(placement, *offset),
            };
            if !still_matches {
                *chunk_match = None;
                continue;
            }
            let mut remaining = reader.buffer.as_slice();
            for (offset, len) in segments(holes, placement.content_offset, u64::from(placement.len)) {
                let (piece, after) = remaining.split_at(len as usize);
                file.write_all_at(piece, offset).map_err(write_error)?;
                remaining = after;
            }
            if self.is_stopped() {
                return Ok(());
            }
        }
        Ok(())
    }

    /// Finishes a file for which nothing needs to be fetched.
    fn finish_if_complete(
        &self,
        dir: &TargetDir,
        item_number: u32,
        matches: &[Option<ChunkMatch>],
    ) -> SysResult<()> {
        let count = self.plan.items.get(item_number).chunk_count as usize;
        if matches.iter().flatten().count() == count && !self.is_stopped() {
            self.finish_file(dir, item_number)?;
            self.record_finished_file(item_number);
        }
        Ok(())
    }
}

/// Where in the old file a chunk was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ChunkMatch {
    SameOffset,
    /// At another offset.
    Moved(u64),
}

/// True if the file is a running executable, which cannot be written to but can be replaced.
fn is_running(dir: &TargetDir, name: &[u8]) -> bool {
    let opened = dir.open_existing_for_update(name);
    opened.is_err_and(|error| error.io_kind() == io::ErrorKind::ExecutableFileBusy)
}

fn is_large(item: &PlanItem) -> bool {
    item.size >= IN_PLACE_MIN_BYTES
}

fn choose_write_mode(
    stat: &Stat,
    item: &PlanItem,
    all_match: bool,
    placements: &[Placement],
    matches: &[Option<ChunkMatch>],
) -> WriteMode {
    let bytes = |predicate: fn(&ChunkMatch) -> bool| -> u64 {
        let pairs = placements.iter().zip(matches);
        pairs
            .filter(|(_, place)| place.as_ref().is_some_and(predicate))
            .map(|(placement, _)| u64::from(placement.len))
            .sum()
    };
    let moved = bytes(|place| matches!(place, ChunkMatch::Moved(_)));
    let unmoved = bytes(|place| *place == ChunkMatch::SameOffset);
    let has_other_links = stat.nlink > 1 && !item.keeps_links;
    if has_other_links || (stat.mode12 & 0o600 != 0o600 && !process::is_root()) {
        // Replace the file: either it is not writable, or it has hard links that may be separate files in the
        // snapshot.
        WriteMode::Replace
    } else if all_match || item.keeps_links || (is_large(item) && unmoved >= moved && unmoved > 0) {
        WriteMode::InPlace
    } else {
        WriteMode::Replace
    }
}

struct OldFileReader<'a> {
    run: &'a RestoreRun<'a>,
    file: &'a File,
    size: u64,
    buffer: Vec<u8>,
}

impl OldFileReader<'_> {
    fn is_in_place(&mut self, placement: &Placement, holes: &[Hole]) -> bool {
        has_chunk(self.run.source, self.file, placement, holes, &mut self.buffer)
    }

    fn is_at(&mut self, placement: &Placement, offset: u64) -> bool {
        self.buffer.resize(placement.len as usize, 0);
        self.file.read_exact_at(&mut self.buffer, offset).is_ok()
            && self.run.source.chunk_id(&self.buffer) == placement.id
    }

    /// Searches the whole old file for chunks that are not at their expected offsets.
    fn find_moved(&mut self, placements: &[Placement], matches: &mut [Option<ChunkMatch>]) {
        let pairs = placements.iter().zip(matches.iter());
        let missing: HashSet<ChunkId> =
            pairs.filter(|(_, place)| place.is_none()).map(|(placement, _)| placement.id).collect();
        // Without a chunker, or if reading fails, everything is simply fetched.
        let Ok(chunker) = self.run.source.chunker() else { return };
        let moved = self.scan_chunks(&chunker, &missing);
        for (placement, chunk_match) in placements.iter().zip(matches).filter(|(_, place)| place.is_none()) {
            *chunk_match = moved.get(&placement.id).map(|offset| ChunkMatch::Moved(*offset));
        }
    }

    fn scan_chunks(&mut self, chunker: &Chunker, missing: &HashSet<ChunkId>) -> HashMap<ChunkId, u64> {
        let mut moved = HashMap::new();
        let window = chunker.max_bytes().max(1 << 20) * 2;
        let (mut data, mut start, mut offset, mut read) = (Vec::new(), 0, 0u64, 0u64);
        loop {
            let is_eof = read >= self.size;
            let Some(len) = chunker.first_chunk_len(&data[start..], is_eof) else {
                if is_eof || self.run.is_stopped() {
                    return moved;
                }
                data.drain(..start);
                start = 0;
                let step = ((window - data.len()) as u64).min(self.size - read) as usize;
                let at = data.len();
                data.resize(at + step, 0);
                if self.file.read_exact_at(&mut data[at..], read).is_err() {
                    return moved;
                }
                read += step as u64;
                continue;
            };
            let id = self.run.source.chunk_id(&data[start..start + len]);
            if missing.contains(&id) {
                moved.entry(id).or_insert(offset);
            }
            start += len;
            offset += len as u64;
        }
    }
}
