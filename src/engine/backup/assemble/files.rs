//! The assembler's handling of files, links and devices. New and changed files go to the workers.
//!
//! A file with several hard links is read once. Links are matched by their current device and inode numbers,
//! never the previous backup's: both numbers are reused, so an old pair could now belong to a different file.

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::sync::Arc;

use crate::backup::assemble::Assembler;
use crate::backup::disk::DiskJob;
use crate::backup::error::BackupError;
use crate::backup::frames::{AssemblerFrame, HardLinkState};
use crate::backup::pieces::SlotId;
use crate::backup::read::FileRead;
use crate::backup::staging::StagedCopies;
use crate::backup::trees::EntryState;
use crate::backup::worker::{FileJob, SMALL_FILE_MAX_BYTES, WorkerJob};
use crate::repo::tree::{TreeEntry, decode_entry, is_in_link_group};
use crate::sources::content_class::ContentClass;
use crate::sources::files_cache::{EntryRecord, IgnoredMetadata, StatKey};
use crate::sources::list::join;
use crate::sources::open_dirs::WalkDir;
use crate::sys::dir::StatEntry;
use crate::sys::error::{SysError, SysResult};
use crate::sys::stat::{FileKind, Stat};

/// Maximum number of small files in one batch. A batch is also limited to the size of a block.
const BATCH_FILES: usize = 256;

/// Files being read, and what is known about their links.
#[derive(Default)]
pub(super) struct FilesInFlight<'c> {
    /// Hard-linked files, by device and inode.
    links: HashMap<(u64, u64), HardLinkState>,
    /// The key in `links` for each hard-linked file being read.
    link_key_by_slot: HashMap<SlotId, (u64, u64)>,
    /// Whether each device's inode numbers are reliable.
    has_real_inodes_by_device: HashMap<u64, bool>,
    /// The previous backup's tree line for each file being read.
    previous_lines: HashMap<SlotId, &'c [u8]>,
    /// Entries that the user named as sources.
    sources: HashSet<SlotId>,
    batch: Vec<FileJob>,
    batch_bytes: u64,
}

impl FilesInFlight<'_> {
    /// True if the file has hard links that can be matched by inode.
    fn has_matchable_links(&mut self, dir: &WalkDir, stat: &Stat) -> bool {
        let query_real_inodes = || dir.open().is_ok_and(|dir| dir.capabilities().has_real_inodes());
        stat.nlink > 1 && *self.has_real_inodes_by_device.entry(stat.dev).or_insert_with(query_real_inodes)
    }

    /// True if other links wait for `slot`, but a different file was `opened` under that name.
    fn is_replaced(&self, slot: SlotId, opened: &Stat) -> bool {
        let link = self.link_key_by_slot.get(&slot).and_then(|link| self.links.get(link));
        let Some(HardLinkState::Waiting(waiting)) = link else { return false };
        // The creation time reveals a reused inode number.
        waiting.iter().any(|(_, listed)| !listed.is_same_file(opened) || listed.btime != opened.btime)
    }
}

impl<'c> Assembler<'_, '_, 'c> {
    pub(super) fn process_file(
        &mut self,
        frame: &AssemblerFrame<'c>,
        slot: SlotId,
        listed: StatEntry,
        old: Option<EntryRecord<'c>>,
        unchanged: Option<EntryRecord<'c>>,
        is_source: bool,
    ) -> Result<(), BackupError> {
        let tracker = self.context.tracker;
        tracker.add_size(listed.stat.size);
        if let Some(old) = unchanged.filter(|old| self.are_chunks_stored(old.reusable_line)) {
            tracker.count_unmodified(&self.nodes[&slot.0].path, &listed);
            return self.reuse(slot, &listed, old);
        }
        tracker.count_new_or_changed(old.is_some());
        if self.files.batch.is_empty() || listed.stat.size > SMALL_FILE_MAX_BYTES {
            tracker.set_current_path(&self.nodes[&slot.0].path, &listed.name);
        }
        if let Some(old) = old {
            self.files.previous_lines.insert(slot, old.stored_line);
        }
        // Assign the link group now, in name order, so that its number does not depend on read timing.
        self.builder.link_group(&listed.stat);
        if is_source {
            self.files.sources.insert(slot);
        }
        let StatEntry { name, stat } = listed;
        let ignore_ctime = self.context.options.ignored_metadata.ignore_ctime;
        let listed = (stat.size <= SMALL_FILE_MAX_BYTES && self.copies.is_none()).then(|| stat.clone());
        let job = FileJob {
            slot,
            dir: Arc::clone(&frame.scanned.dir),
            name,
            listed_stat: listed,
            ignore_ctime,
            disk: None,
        };
        if self.files.has_matchable_links(&job.dir, &stat) {
            let link = (stat.dev, stat.ino);
            match self.files.links.get_mut(&link) {
                Some(HardLinkState::Waiting(waiting)) => {
                    tracker.advance_progress(stat.size);
                    waiting.push((job, stat));
                    return Ok(());
                }
                Some(HardLinkState::Read(read, remaining_links))
                    if StatKey::of(&read.stat) == StatKey::of(&stat) =>
                {
                    tracker.advance_progress(stat.size);
                    let (entry, content_class) = (self.builder.file(&job.name, read), read.content_class);
                    *remaining_links -= 1;
                    if *remaining_links == 0 {
                        self.files.links.remove(&link);
                    }
                    return self.resolve_file(slot, entry, content_class);
                }
                // The file has not been read yet, or has changed since it was read.
                Some(HardLinkState::Read(..)) | None => {
                    self.files.links.insert(link, HardLinkState::Waiting(Vec::new()));
                    self.files.link_key_by_slot.insert(slot, link);
                }
            }
        }
        let job = match &mut self.copies {
            Some(copies) => copies.stage(job, stat.size),
            None => Some(job),
        };
        job.map_or(Ok(()), |job| self.dispatch(job, stat.size))
    }

    /// Resumes paused writers once all in-place reads have finished, and then queues the copies for reading.
    pub(super) fn end_pause(&mut self) -> Result<(), BackupError> {
        while self.copies.as_ref().is_some_and(StagedCopies::is_reading_in_place) {
            self.send_batch()?;
            let result = self.context.results.recv().map_err(|_| BackupError::WorkerPanicked)?;
            self.handle_result(result)?;
            self.check_stopped()?;
        }
        for (job, size) in self.copies.as_mut().map(StagedCopies::resume).unwrap_or_default() {
            self.dispatch(job, size)?;
            self.drain_results()?;
            self.check_stopped()?;
        }
        Ok(())
    }

    fn dispatch(&mut self, job: FileJob, size: u64) -> Result<(), BackupError> {
        if size > SMALL_FILE_MAX_BYTES {
            self.send_batch()?;
            return self.context.large_files.send(job).map_err(|_| self.worker_error());
        }
        self.context.tracker.advance_progress(size);
        self.files.batch.push(job);
        self.files.batch_bytes += size;
        if self.files.batch_bytes >= self.context.uploader.block_bytes() as u64
            || self.files.batch.len() >= BATCH_FILES
        {
            self.send_batch()?;
        }
        Ok(())
    }

    /// The device to read for the source `listed`, if it is a disk.
    pub(super) fn disk_path(&self, frame: &AssemblerFrame<'c>, listed: &StatEntry) -> Option<PathBuf> {
        self.context.walk.disk_path(&join(&self.nodes[&frame.node].path, &listed.name), listed.stat.kind)
    }

    /// Queues a read of the device at `path` for the source `listed`, regardless of the previous backup.
    pub(super) fn queue_disk(
        &mut self,
        frame: &AssemblerFrame<'c>,
        slot: SlotId,
        listed: StatEntry,
        has_old_entry: bool,
        path: PathBuf,
    ) -> Result<(), BackupError> {
        self.context.tracker.count_new_or_changed(has_old_entry);
        self.context.tracker.set_current_path(&self.nodes[&slot.0].path, &listed.name);
        self.mark_untrusted(slot);
        self.files.sources.insert(slot);
        let (dir, disk) =
            (Arc::clone(&frame.scanned.dir), DiskJob { path, is_frozen: self.context.is_frozen });
        self.send_batch()?;
        let job =
            FileJob { slot, dir, name: listed.name, listed_stat: None, ignore_ctime: true, disk: Some(disk) };
        self.context.large_files.send(job).map_err(|_| self.worker_error())
    }

    /// Reuses the previous backup's entry, updating its hard link group.
    fn reuse(&mut self, slot: SlotId, listed: &StatEntry, old: EntryRecord<'c>) -> Result<(), BackupError> {
        let group = self.builder.link_group(&listed.stat);
        let state = match group.filter(|group| !is_in_link_group(old.reusable_line, *group)) {
            None => EntryState::Reused(old.reusable_line),
            Some(group) => {
                let tree_error = |source| BackupError::Tree { path: "the files cache".into(), source };
                let mut entry = decode_entry(old.reusable_line, 1).map_err(tree_error)?;
                entry.hardlink = Some(group);
                EntryState::Fresh(Box::new(entry))
            }
        };
        self.resolve(slot, state)
    }

    /// True if every chunk that `line` refers to is stored.
    fn are_chunks_stored(&self, line: &[u8]) -> bool {
        if self.context.all_chunks_stored {
            return true;
        }
        let Ok(entry) = decode_entry(line, 1) else { return false };
        // A writer cannot read an indirect list, so the chunks in it are unknown.
        !entry.chunks.indirect && entry.chunks.ids.iter().all(|id| self.context.uploader.has(id))
    }

    pub(super) fn process_special_file(
        &mut self,
        dir: &WalkDir,
        slot: SlotId,
        listed: StatEntry,
        unchanged: Option<EntryRecord<'c>>,
        is_source: bool,
    ) -> Result<(), BackupError> {
        self.context.tracker.count_special();
        if let Some(old) = unchanged {
            return self.reuse(slot, &listed, old);
        }
        let result = dir.open().and_then(|dir| self.builder.special(&dir, &listed));
        match result {
            Ok(entry) => {
                if let Some(fault) = &entry.fault {
                    self.context.tracker.record_fault(&join(&self.nodes[&slot.0].path, &listed.name), fault);
                    self.mark_untrusted(slot);
                }
                self.resolve(slot, EntryState::Fresh(Box::new(entry)))
            }
            Err(error) => self.skip_unreadable(slot, error, is_source),
        }
    }

    pub(super) fn send_batch(&mut self) -> Result<(), BackupError> {
        if self.files.batch.is_empty() {
            return Ok(());
        }
        self.files.batch_bytes = 0;
        let batch = std::mem::take(&mut self.files.batch);
        self.context.jobs.send(WorkerJob::Batch(batch)).map_err(|_| self.worker_error())
    }

    pub(super) fn on_file_read(
        &mut self,
        slot: SlotId,
        mut result: SysResult<Box<FileRead>>,
    ) -> Result<(), BackupError> {
        if let Some(copies) = &mut self.copies {
            copies.finish(slot, result.as_deref_mut().ok());
        }
        match result {
            Ok(read) => self.record_file(slot, *read),
            Err(error) => self.on_file_failed(slot, error),
        }
    }

    fn record_file(&mut self, slot: SlotId, read: FileRead) -> Result<(), BackupError> {
        let tracker = self.context.tracker;
        tracker.count_read(read.read_bytes);
        if read.stat.kind == FileKind::BlockDev {
            // Its size was unknown until it was opened.
            tracker.add_size(read.size);
        }
        let Some(node) = self.nodes.get_mut(&slot.0) else { return Err(BackupError::WorkerPanicked) };
        let name = node.slots[slot.1].name.clone();
        let key = StatKey::of(&read.stat);
        // `trusted` was set before the read. Clear it if the file has changed since, or could change
        // unnoticed.
        node.slots[slot.1].is_trusted &=
            node.slots[slot.1].key.matches(&key, IgnoredMetadata::default()) && read.reveals_changes();
        node.slots[slot.1].key = key;
        if read.has_changed && read.is_journal {
            tracker.record_busy_journal(&join(&node.path, &name));
        } else if read.has_changed {
            tracker.count_changing();
        }
        if let Some(fault) = &read.fault {
            tracker.record_torn(&join(&node.path, &name), fault);
            self.mark_untrusted(slot);
        }
        let (entry, content_class) = (self.builder.file(&name, &read), read.content_class);
        if self.files.is_replaced(slot, &read.stat) {
            self.read_next_link(slot)?;
        }
        if let Some(link) = self.files.link_key_by_slot.remove(&slot) {
            let mut remaining_links = (read.stat.nlink as usize).saturating_sub(1);
            if let Some(HardLinkState::Waiting(waiting)) = self.files.links.remove(&link) {
                remaining_links = remaining_links.saturating_sub(waiting.len());
                for (other, stat) in waiting {
                    if StatKey::of(&stat) != key || read.fault.is_some() || !read.reveals_changes() {
                        self.mark_untrusted(other.slot);
                    }
                    let entry = self.builder.file(&other.name, &read);
                    self.resolve_file(other.slot, entry, content_class)?;
                }
            }
            // If it is seen more often than its link count, through a bind mount for example, it is read again.
            if remaining_links > 0 {
                self.files.links.insert(link, HardLinkState::Read(Box::new(read), remaining_links));
            }
        }
        self.resolve_file(slot, entry, content_class)
    }

    /// Records a file that was read, counting it as unmodified if its entry equals the previous one. This
    /// happens because a file written just before one backup is always read again by the next.
    fn resolve_file(
        &mut self,
        slot: SlotId,
        entry: TreeEntry,
        content_class: ContentClass,
    ) -> Result<(), BackupError> {
        self.nodes.get_mut(&slot.0).ok_or(BackupError::WorkerPanicked)?.slots[slot.1].key.content_class =
            content_class;
        if let Some(old) = self.files.previous_lines.remove(&slot)
            && let Ok(old) = decode_entry(old, 1)
        {
            let are_comparable = old.fault.is_none() && entry.fault.is_none() && old.kind == entry.kind;
            if are_comparable
                && (old.size, old.mtime) == (entry.size, entry.mtime)
                && old.chunks != entry.chunks
            {
                self.context.tracker.count_hidden_change();
            } else if (TreeEntry { hardlink: entry.hardlink, ..old }) == entry {
                self.context.tracker.recount_unmodified();
            }
        }
        self.resolve(slot, EntryState::Fresh(Box::new(entry)))
    }

    /// Reads a hard-linked file through its next link, because `slot` is unreadable or was replaced.
    fn read_next_link(&mut self, slot: SlotId) -> Result<(), BackupError> {
        if let Some(link) = self.files.link_key_by_slot.remove(&slot)
            && let Some(HardLinkState::Waiting(mut waiting)) = self.files.links.remove(&link)
            && let Some((next, _)) = waiting.pop()
        {
            self.files.link_key_by_slot.insert(next.slot, link);
            self.files.links.insert(link, HardLinkState::Waiting(waiting));
            self.context.jobs.send(WorkerJob::Batch(vec![next])).map_err(|_| self.worker_error())?;
        }
        Ok(())
    }

    fn on_file_failed(&mut self, slot: SlotId, error: SysError) -> Result<(), BackupError> {
        self.read_next_link(slot)?;
        self.files.previous_lines.remove(&slot);
        let is_source = self.files.sources.remove(&slot);
        self.skip_unreadable(slot, error, is_source)
    }

    /// Skips an entry that cannot be read.
    fn skip_unreadable(&mut self, slot: SlotId, error: SysError, is_source: bool) -> Result<(), BackupError> {
        let node = self.nodes.get(&slot.0).ok_or(BackupError::WorkerPanicked)?;
        let path = join(&node.path, &node.slots[slot.1].name);
        let state = if error.is_not_found() { EntryState::Vanished } else { EntryState::Skipped };
        if is_source {
            self.record_unreadable_source(path, error);
        } else if error.is_not_found() {
            self.record_vanished(slot);
        } else {
            self.context.tracker.record_unreadable(&path, &error);
        }
        self.resolve(slot, state)
    }
}
