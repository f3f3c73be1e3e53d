//! Writes blocks into files, after checking every chunk against its id.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::hex;
use crate::base::ids::ChunkId;
use crate::base::limits;
use crate::compress::Decompressor;
use crate::restore::execute::dirs::DirCache;
use crate::restore::execute::run::{PartialFile, RestoreRun, WriteMode};
use crate::restore::plan::items::{Hole, Placement};
use crate::restore::plan::schedule::{BlockJob, FetchSchedule};
use crate::restore::previous::journal::path_hash;
use crate::restore::source::SourceError;
use crate::sys::capabilities;
use crate::sys::error::{SysError, SysResult, show_path};
use crate::sys::target::{TargetDir, content};

/// Shortest run of zeros that becomes a hole with `--sparse`.
const ZERO_RUN_BYTES: usize = 64 << 10;
/// Maximum multi-block files kept open at once, if the process's descriptor limit allows.
const OPEN_FILES_MAX: usize = 192;
/// Minimum file size for preallocation.
const PREALLOCATE_MIN_BYTES: u64 = 4 << 20;

/// The temporary name of an incomplete file.
fn temp_name(path: &[u8]) -> Vec<u8> {
    format!(".lifeboat-{}", hex::encode(&path_hash(path))).into_bytes()
}

/// The name given to an existing file that could only be updated in part.
fn incomplete_name(path: &[u8]) -> Vec<u8> {
    format!(".lifeboat-incomplete-{}", hex::encode(&path_hash(path))).into_bytes()
}

/// What could be read of a block.
pub(crate) enum BlockRead {
    Frame(Bytes),
    /// Put together from the chunks of other packs, because its own is missing.
    Assembled(Vec<u8>),
    /// With the reason.
    Damaged(String),
}

/// The state of one writing thread.
pub(crate) struct FileWriter<'r> {
    run: &'r RestoreRun<'r>,
    dirs: DirCache<'r>,
    decompressor: Decompressor,
    block: Vec<u8>,
    /// Results for the chunks of the current block, by offset and length: the id, and whether it matched.
    checked: HashMap<(u32, u32), (ChunkId, bool)>,
}

impl<'r> FileWriter<'r> {
    pub(crate) fn new(run: &'r RestoreRun<'r>) -> Result<Self, SourceError> {
        let decompressor = Decompressor::new().map_err(|error| SourceError {
            kind: ErrorKind::Failed,
            message: "cannot initialise zstd".into(),
            source: Some(Box::new(error)),
        })?;
        // Untouched memory costs nothing, whereas growing leaves the old buffer behind.
        let block = Vec::with_capacity(2 * limits::BLOCK_TARGET_MAX_BYTES);
        Ok(Self { run, dirs: run.dirs(), decompressor, block, checked: HashMap::new() })
    }

    /// Writes the contents of a job's block.
    pub(crate) fn write_job(&mut self, schedule: &FetchSchedule, job: &BlockJob, read: BlockRead) {
        self.write_block(schedule, job, read);
        self.run.journal.flush();
    }

    fn fail_block(&mut self, schedule: &FetchSchedule, job: &BlockJob, reason: &str) {
        let block = &self.run.plan.blocks[job.block as usize];
        self.run.source.record_damage(self.run.plan.packs[block.pack as usize].name, block.offset);
        let placements = self.run.plan.items.placements();
        let numbers = &schedule.order[job.order_range.clone()];
        for group in numbers.chunk_by(|one, two| same_item(placements, *one, *two)) {
            let item = placements[group[0] as usize].item;
            self.run.fail_with_reason(item, reason.to_owned(), true);
            self.release(item, group.len());
        }
    }

    fn write_block(&mut self, schedule: &FetchSchedule, job: &BlockJob, read: BlockRead) {
        let run = self.run;
        let block_ref = &run.plan.blocks[job.block as usize];
        let mut block = std::mem::take(&mut self.block);
        let decoded = match read {
            BlockRead::Frame(frame) => {
                let decoded =
                    self.decompressor.decompress_into(&frame, block_ref.raw_len as usize, &mut block);
                let name = run.plan.packs[block_ref.pack as usize].name;
                decoded.map_err(|error| format!("pack {name} is damaged: {}", chain(&error)))
            }
            BlockRead::Assembled(assembled) => {
                block.clone_from(&assembled);
                Ok(())
            }
            BlockRead::Damaged(why) => Err(why),
        };
        let is_verified = decoded.is_ok() && run.is_block_valid(schedule, job, &block);
        if !is_verified && let Some(better) = run.recover_block(schedule, job) {
            block = better;
        } else if let Err(why) = decoded {
            self.fail_block(schedule, job, &why);
            self.block = block;
            return;
        }
        self.checked.clear();
        let placements = run.plan.items.placements();
        let numbers = &schedule.order[job.order_range.clone()];
        let (mut files, mut bytes) = (0, 0);
        for group in numbers.chunk_by(|one, two| same_item(placements, *one, *two)) {
            let item = placements[group[0] as usize].item;
            match self.write_group(item, group, &block, is_verified) {
                Ok(written) => bytes += written,
                Err(WriteFailure::System(error)) => run.fail(item, &error),
                Err(WriteFailure::Damage(why)) => run.fail_with_reason(item, why, true),
                Err(WriteFailure::AlreadyFailed) => {}
            }
            files += u64::from(self.release(item, group.len()));
            if run.is_stopped() {
                break;
            }
        }
        run.advance(files, bytes);
        self.block = block;
    }

    /// Writes one file's pieces of a block, verifying them unless `is_verified` is set. Returns the number of bytes
    /// written.
    fn write_group(
        &mut self,
        item_number: u32,
        group: &[u32],
        block: &[u8],
        is_verified: bool,
    ) -> Result<u64, WriteFailure> {
        let run = self.run;
        let items = &run.plan.items;
        if run.has_failed(item_number) {
            return Err(WriteFailure::AlreadyFailed);
        }
        for at in group.iter().filter(|_| !is_verified) {
            self.verify_chunk(&items.placements()[*at as usize], block)?;
        }
        let item = items.get(item_number);
        let is_simple = item.is_single_block && !run.is_update(item_number);
        let (dir, file) = if is_simple {
            let dir = self.dirs.get(item.parent)?;
            let file = dir.create_file(items.name(item_number))?;
            (Some(dir), Arc::new(file))
        } else {
            (None, self.open(item_number)?)
        };
        let is_new = is_simple || run.write_mode(item_number) != WriteMode::InPlace;
        let write_error = |error| SysError::new("write", run.path(item_number), error);
        let holes = items.holes(item_number);
        let skip_zeros = run.options.sparse && is_new;
        let write = || -> SysResult<u64> {
            if is_simple && (skip_zeros || !holes.is_empty()) {
                file.set_len(item.size).map_err(write_error)?;
            }
            let mut written = 0;
            for (content_at, bytes) in pieces(items.placements(), group, block) {
                write_content(&file, holes, content_at, bytes, skip_zeros).map_err(write_error)?;
                written += bytes.len() as u64;
            }
            Ok(written)
        };
        Ok(match dir {
            Some(dir) => run.write_new_file(&dir, item_number, &file, write)?,
            None => write()?,
        })
    }

    /// Checks a chunk against its id; each chunk of a block is hashed only once.
    fn verify_chunk(&mut self, placement: &Placement, block: &[u8]) -> Result<(), WriteFailure> {
        let key = (placement.offset, placement.len);
        let cached =
            self.checked.get(&key).filter(|(id, _)| *id == placement.id).map(|(_, is_valid)| *is_valid);
        let is_valid = cached.unwrap_or_else(|| {
            let start = placement.offset as usize;
            let chunk = block.get(start..start + placement.len as usize);
            chunk.is_some_and(|chunk| self.run.source.chunk_id(chunk) == placement.id)
        });
        self.checked.insert(key, (placement.id, is_valid));
        if is_valid {
            return Ok(());
        }
        let pack = self.run.plan.packs[self.run.plan.blocks[placement.block as usize].pack as usize].name;
        Err(WriteFailure::Damage(format!(
            "pack {pack} is damaged: chunk {} does not match its id",
            placement.id
        )))
    }

    /// Marks `count` placements of a file as handled. After the last placement, the file is finished or
    /// abandoned; returns true if it was finished.
    fn release(&mut self, item_number: u32, count: usize) -> bool {
        let run = self.run;
        let remaining =
            run.remaining_placements[item_number as usize].fetch_sub(count as u32, Ordering::AcqRel);
        if remaining != count as u32 || run.is_stopped() && !run.has_failed(item_number) {
            return false;
        }
        let is_simple = run.plan.items.get(item_number).is_single_block && !run.is_update(item_number);
        if !is_simple && !run.has_failed(item_number) {
            let finished = self.dirs.get(run.plan.items.get(item_number).parent);
            if let Err(error) = finished.and_then(|dir| run.finish_file(&dir, item_number)) {
                run.fail(item_number, &error);
            }
        }
        if run.has_failed(item_number) {
            if let Ok(dir) = self.dirs.get(run.plan.items.get(item_number).parent) {
                run.abandon_file(&dir, item_number);
            }
            return false;
        }
        run.record_finished_file(item_number);
        true
    }

    /// Opens the file `item_number`, creating it on first use.
    fn open(&mut self, item_number: u32) -> SysResult<Arc<File>> {
        let dir = self.dirs.get(self.run.plan.items.get(item_number).parent)?;
        self.run.open_partial(&dir, item_number)
    }
}

impl RestoreRun<'_> {
    /// Completes the new `file` in one step: `write` gives it its contents. Removes it if that fails.
    pub(crate) fn write_new_file<T>(
        &self,
        dir: &TargetDir,
        item_number: u32,
        file: &File,
        write: impl FnOnce() -> SysResult<T>,
    ) -> SysResult<T> {
        let name = self.plan.items.name(item_number);
        let confirm = |written| {
            if dir.handle().capabilities().reports_errors_late() {
                capabilities::sync_file(file).map_err(|error| dir.handle().error("write", name, error))?;
            }
            Ok(written)
        };
        let written = write().and_then(confirm);
        if written.is_err() {
            self.warn_all(dir.unlink(name).err().into_iter().collect());
        } else {
            let metadata = self.metadata_for(item_number, true);
            self.record_metadata_errors(
                item_number,
                &dir.set_file_attributes(name, file, &metadata.attributes()),
            );
            self.check_mode(dir, item_number, file);
        }
        written
    }

    /// Opens a file that is written in several steps, creating it on first use.
    pub(crate) fn open_partial(&self, dir: &TargetDir, item_number: u32) -> SysResult<Arc<File>> {
        let items = &self.plan.items;
        let slot = {
            let mut slots = self.partial_files.lock().unwrap_or_else(PoisonError::into_inner);
            if slots.len() > OPEN_FILES_MAX.min(self.open_files_max / 4) {
                close_idle(&slots);
            }
            Arc::clone(slots.entry(item_number).or_default())
        };
        let mut slot = slot.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(error) = slot.sync_error.take() {
            // Other threads must not finish the file meanwhile.
            let error = SysError::new("write", self.path(item_number), error);
            self.fail(item_number, &error);
            return Err(error);
        }
        if let Some(file) = &slot.file {
            return Ok(Arc::clone(file));
        }
        slot.needs_sync = needs_sync(dir, slot.mode);
        let temporary = temp_name(&items.path(item_number));
        let name =
            if slot.mode == WriteMode::Replace { temporary.as_slice() } else { items.name(item_number) };
        let file = if slot.is_started || slot.mode == WriteMode::InPlace {
            let file = match dir.open_existing_for_update(name) {
                Err(error) if error.is_denied() && dir.clear_locking_flags(name) => {
                    dir.open_existing_for_update(name)?.0
                }
                opened => opened?.0,
            };
            if slot.mode == WriteMode::InPlace && !slot.is_started {
                if self.is_dense(item_number) {
                    content::reserve(&file, self.plan.items.get(item_number).size)
                        .map_err(|error| SysError::new("reserve space for", self.path(item_number), error))?;
                }
                dir.make_private(name, &file, &self.metadata_for(item_number, false).attributes())?;
            }
            file
        } else {
            if slot.mode == WriteMode::Replace {
                dir.unlink(name)?;
            }
            let file = dir.create_file(name)?;
            // Set before `prepare`, so that a failure cannot leave a full-length file without contents
            // behind.
            slot.is_started = true;
            self.prepare(&file, item_number)
                .map_err(|error| SysError::new("reserve space for", self.path(item_number), error))?;
            file
        };
        slot.is_started = true;
        let file = Arc::new(file);
        slot.file = Some(Arc::clone(&file));
        Ok(file)
    }

    fn is_dense(&self, item_number: u32) -> bool {
        self.plan.items.holes(item_number).is_empty() && !self.options.sparse
    }

    fn prepare(&self, file: &File, item_number: u32) -> io::Result<()> {
        let size = self.plan.items.get(item_number).size;
        file.set_len(size)?;
        if self.is_dense(item_number) && size >= PREALLOCATE_MIN_BYTES {
            content::preallocate_new(file, size)?;
        }
        Ok(())
    }

    pub(crate) fn write_mode(&self, item_number: u32) -> WriteMode {
        let slots = self.partial_files.lock().unwrap_or_else(PoisonError::into_inner);
        slots
            .get(&item_number)
            .map_or(WriteMode::New, |slot| slot.lock().unwrap_or_else(PoisonError::into_inner).mode)
    }

    /// Sets the metadata of a file written in several steps, and renames it if necessary.
    pub(crate) fn finish_file(&self, dir: &TargetDir, item_number: u32) -> SysResult<()> {
        let items = &self.plan.items;
        let file = self.open_partial(dir, item_number)?;
        let mode = self.write_mode(item_number);
        if needs_sync(dir, mode) {
            capabilities::sync_file(&file)
                .map_err(|error| SysError::new("write", self.path(item_number), error))?;
        }
        let metadata = self.metadata_for(item_number, mode != WriteMode::InPlace);
        let temporary = temp_name(&items.path(item_number));
        let name = if mode == WriteMode::Replace { temporary.as_slice() } else { items.name(item_number) };
        let mut errors = dir.set_file_attributes(name, &file, &metadata.attributes());
        if mode == WriteMode::Replace {
            let (name, metadata) = (items.name(item_number), self.metadata_for(item_number, false));
            dir.clear_locking_flags(name);
            if let Some(mounted) = dir.put_in_place(&temporary, &file, name, &metadata.attributes())? {
                errors = dir.set_file_attributes(name, &mounted, &metadata.attributes());
            }
        }
        self.record_metadata_errors(item_number, &errors);
        self.partial_files.lock().unwrap_or_else(PoisonError::into_inner).remove(&item_number);
        Ok(())
    }

    /// Ensures that an incomplete file does not keep its name: a new file is removed, and a partly updated
    /// file is renamed.
    pub(crate) fn abandon_file(&self, dir: &TargetDir, item_number: u32) {
        let items = &self.plan.items;
        let Some(slot) =
            self.partial_files.lock().unwrap_or_else(PoisonError::into_inner).remove(&item_number)
        else {
            return;
        };
        let slot = slot.lock().unwrap_or_else(PoisonError::into_inner);
        if !slot.is_started {
            return;
        }
        let mode = slot.mode;
        let path = items.path(item_number);
        let result = match mode {
            WriteMode::New => dir.unlink(items.name(item_number)),
            WriteMode::Replace => dir.unlink(&temp_name(&path)),
            WriteMode::InPlace => {
                let incomplete = incomplete_name(&path);
                let renamed = dir.rename(items.name(item_number), dir, &incomplete, true);
                let outcome = match renamed {
                    Ok(()) => format!("was renamed to {}", show_path(&incomplete)),
                    Err(_) => "its old contents are lost".to_owned(),
                };
                self.warn_text(format!(
                    "{} was only partly updated, and {outcome}",
                    show_path(&self.path(item_number))
                ));
                renamed
            }
        };
        if let Err(error) = result {
            self.warn(&error);
        }
    }

    /// Removes the incomplete files of a restore that ends early.
    pub(crate) fn abandon_all(&self) {
        let open: Vec<u32> =
            self.partial_files.lock().unwrap_or_else(PoisonError::into_inner).keys().copied().collect();
        let mut dirs = self.dirs();
        for number in open.into_iter().filter(|number| self.write_mode(*number) != WriteMode::InPlace) {
            if let Ok(dir) = dirs.get(self.plan.items.get(number).parent) {
                self.abandon_file(&dir, number);
            }
        }
    }
}

/// Why a group of pieces was not written.
enum WriteFailure {
    /// A system call failed.
    System(SysError),
    Damage(String),
    /// The file had already failed.
    AlreadyFailed,
}

impl From<SysError> for WriteFailure {
    fn from(error: SysError) -> Self {
        WriteFailure::System(error)
    }
}

fn same_item(placements: &[Placement], one: u32, two: u32) -> bool {
    placements[one as usize].item == placements[two as usize].item
}

/// Whether a file in `dir` must be synced to detect write errors. One that is updated in place may be mounted from
/// another file system.
fn needs_sync(dir: &TargetDir, mode: WriteMode) -> bool {
    mode == WriteMode::InPlace || dir.handle().capabilities().reports_errors_late()
}

/// Closes files that no thread is writing to.
fn close_idle(slots: &HashMap<u32, Arc<Mutex<PartialFile>>>) {
    for slot in slots.values() {
        if let Ok(mut slot) = slot.try_lock()
            && let Some(file) = slot.file.take_if(|file| Arc::strong_count(file) == 1)
            && slot.needs_sync
        {
            slot.sync_error = capabilities::sync_file(&file).err();
        }
    }
}

/// The bytes of a group; pieces that are adjacent in both the block and the file are joined.
fn pieces<'b>(
    placements: &'b [Placement],
    group: &'b [u32],
    block: &'b [u8],
) -> impl Iterator<Item = (u64, &'b [u8])> {
    let is_adjacent = |one: &u32, two: &u32| {
        let (one, two) = (&placements[*one as usize], &placements[*two as usize]);
        one.offset.checked_add(one.len) == Some(two.offset)
            && one.content_offset.checked_add(u64::from(one.len)) == Some(two.content_offset)
    };
    group.chunk_by(is_adjacent).map(move |run| {
        let (first, last) = (&placements[run[0] as usize], &placements[run[run.len() - 1] as usize]);
        // In bounds: each piece has been sliced and verified.
        (first.content_offset, &block[first.offset as usize..(last.offset + last.len) as usize])
    })
}

/// Maps `len` content bytes at `content_at` to (offset, length) ranges in the file, skipping `holes`.
pub(crate) fn segments(holes: &[Hole], content_at: u64, len: u64) -> impl Iterator<Item = (u64, u64)> {
    let mut at = content_at;
    let end = content_at.saturating_add(len);
    std::iter::from_fn(move || {
        if at >= end {
            return None;
        }
        let holes_before = holes.partition_point(|hole| hole.content_offset <= at);
        let shift = match holes_before.checked_sub(1) {
            Some(last) => holes[last].offset + holes[last].len - holes[last].content_offset,
            None => 0,
        };
        let stop = holes.get(holes_before).map_or(end, |hole| hole.content_offset.min(end));
        let segment = (at.saturating_add(shift), stop - at);
        at = stop;
        Some(segment)
    })
}

fn write_content(
    file: &File,
    holes: &[Hole],
    content_at: u64,
    bytes: &[u8],
    skip_zeros: bool,
) -> io::Result<()> {
    let mut remaining = bytes;
    for (offset, len) in segments(holes, content_at, bytes.len() as u64) {
        let (piece, after) = remaining.split_at(len as usize);
        remaining = after;
        if skip_zeros { write_nonzero(file, piece, offset)? } else { file.write_all_at(piece, offset)? }
    }
    Ok(())
}

/// Writes everything but long runs of zeros, which remain holes.
fn write_nonzero(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    let mut start = 0;
    let mut at = 0;
    while at < bytes.len() {
        let end = bytes.len().min(at + ZERO_RUN_BYTES);
        let is_zero = end - at == ZERO_RUN_BYTES && bytes[at..end].iter().all(|byte| *byte == 0);
        if is_zero {
            if start < at {
                file.write_all_at(&bytes[start..at], offset + start as u64)?;
            }
            start = end;
        }
        at = end;
    }
    if start < bytes.len() {
        file.write_all_at(&bytes[start..], offset + start as u64)?;
    }
    Ok(())
}
