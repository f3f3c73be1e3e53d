//! The assembler's handling of files, links and devices. New and changed files go to the workers.
//!
//! A file with several hard links is read once. Links are matched by their current device and inode numbers,
//! never the previous backup's: both numbers are reused, so an old pair could now belong to a different file.

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::sync::Arc;

use crate::backup::assemble::Assembler;
use crate::backup::copies::Copies;
use crate::backup::disk::DiskJob;
use crate::backup::error::BackupError;
use crate::backup::frames::{Frame, Linked};
use crate::backup::pieces::Slot;
use crate::backup::read::FileRead;
use crate::backup::trees::EntryState;
use crate::backup::worker::{FileJob, Job, SMALL_FILE_MAX_BYTES};
use crate::repo::tree::{Entry, decode_entry, is_in_group};
use crate::sources::catalogue::{EntryRecord, Leniency, StatKey};
use crate::sources::folder::Folder;
use crate::sources::list::join;
use crate::sources::texture::Texture;
use crate::sys::dir::Listed;
use crate::sys::error::{SysError, SysResult};
use crate::sys::stat::{FileKind, Stat};

/// The most small files in one batch, which is otherwise as large as a block.
const BATCH_FILES: usize = 256;

/// Files being read, and what is known about their links.
#[derive(Default)]
pub(super) struct Files<'c> {
    /// Hard-linked files, by device and inode.
    links: HashMap<(u64, u64), Linked>,
    /// The key in `links` for each hard-linked file being read.
    reading: HashMap<Slot, (u64, u64)>,
    /// Whether each device's inode numbers are reliable.
    reliable: HashMap<u64, bool>,
    /// The previous backup's tree line for each file being read.
    previous: HashMap<Slot, &'c [u8]>,
    /// Entries that the user named as sources.
    sources: HashSet<Slot>,
    batch: Vec<FileJob>,
    batch_bytes: u64,
}

impl Files<'_> {
    /// True if the file has hard links that can be matched by inode.
    fn is_one_file(&mut self, dir: &Folder, stat: &Stat) -> bool {
        let ask = || dir.open().is_ok_and(|dir| dir.habits().has_real_inodes());
        stat.nlink > 1 && *self.reliable.entry(stat.dev).or_insert_with(ask)
    }

    /// True if other links wait for `slot`, but a different file was `opened` under that name.
    fn is_replaced(&self, slot: Slot, opened: &Stat) -> bool {
        let link = self.reading.get(&slot).and_then(|link| self.links.get(link));
        let Some(Linked::Waiting(waiting)) = link else { return false };
        // The creation time reveals a reused inode number.
        waiting.iter().any(|(_, listed)| !listed.is_same_file(opened) || listed.btime != opened.btime)
    }
}

impl<'c> Assembler<'_, '_, 'c> {
    pub(super) fn file(
        &mut self,
        frame: &Frame<'c>,
        slot: Slot,
        listed: Listed,
        old: Option<EntryRecord<'c>>,
        unchanged: Option<EntryRecord<'c>>,
        is_source: bool,
    ) -> Result<(), BackupError> {
        let notes = self.context.notes;
        notes.size(listed.stat.size);
        if let Some(old) = unchanged.filter(|old| self.is_there(old.line)) {
            notes.unmodified(&self.nodes[&slot.0].path, &listed);
            return self.reuse(slot, &listed, old);
        }
        notes.to_read(old.is_some());
        if self.files.batch.is_empty() || listed.stat.size > SMALL_FILE_MAX_BYTES {
            notes.at(&self.nodes[&slot.0].path, &listed.name);
        }
        if let Some(old) = old {
            self.files.previous.insert(slot, old.stored);
        }
        // Assign the link group now, in name order, so that its number does not depend on read timing.
        self.maker.group(&listed.stat);
        if is_source {
            self.files.sources.insert(slot);
        }
        let Listed { name, stat } = listed;
        let ignore_ctime = self.context.options.leniency.ignore_ctime;
        let listed = (stat.size <= SMALL_FILE_MAX_BYTES && self.copies.is_none()).then(|| stat.clone());
        let job =
            FileJob { slot, dir: Arc::clone(&frame.scanned.dir), name, listed, ignore_ctime, disk: None };
        if self.files.is_one_file(&job.dir, &stat) {
            let link = (stat.dev, stat.ino);
            match self.files.links.get_mut(&link) {
                Some(Linked::Waiting(waiting)) => {
                    notes.passed(stat.size);
                    waiting.push((job, stat));
                    return Ok(());
                }
                Some(Linked::Read(read, unmet)) if StatKey::of(&read.stat) == StatKey::of(&stat) => {
                    notes.passed(stat.size);
                    let (entry, texture) = (self.maker.file(&job.name, read), read.texture);
                    *unmet -= 1;
                    if *unmet == 0 {
                        self.files.links.remove(&link);
                    }
                    return self.resolve_file(slot, entry, texture);
                }
                // The file has not been read yet, or has changed since it was read.
                Some(Linked::Read(..)) | None => {
                    self.files.links.insert(link, Linked::Waiting(Vec::new()));
                    self.files.reading.insert(slot, link);
                }
            }
        }
        let job = match &mut self.copies {
            Some(copies) => copies.take(job, stat.size),
            None => Some(job),
        };
        job.map_or(Ok(()), |job| self.hand_out(job, stat.size))
    }

    /// Resumes paused writers once all in-place reads have finished, and then queues the copies for reading.
    pub(super) fn end_pause(&mut self) -> Result<(), BackupError> {
        while self.copies.as_ref().is_some_and(Copies::is_reading_in_place) {
            self.send_batch()?;
            let done = self.context.done.recv().map_err(|_| BackupError::Worker)?;
            self.take(done)?;
            self.check()?;
        }
        for (job, size) in self.copies.as_mut().map(Copies::resume).unwrap_or_default() {
            self.hand_out(job, size)?;
            self.drain()?;
            self.check()?;
        }
        Ok(())
    }

    fn hand_out(&mut self, job: FileJob, size: u64) -> Result<(), BackupError> {
        if size > SMALL_FILE_MAX_BYTES {
            self.send_batch()?;
            return self.context.large.send(job).map_err(|_| self.worker_error());
        }
        self.context.notes.passed(size);
        self.files.batch.push(job);
        self.files.batch_bytes += size;
        if self.files.batch_bytes >= self.context.storer.block_bytes() as u64
            || self.files.batch.len() >= BATCH_FILES
        {
            self.send_batch()?;
        }
        Ok(())
    }

    /// The device to read for the source `listed`, if it is a disk.
    pub(super) fn disk_of(&self, frame: &Frame<'c>, listed: &Listed) -> Option<PathBuf> {
        self.context.walk.disk(&join(&self.nodes[&frame.node].path, &listed.name), listed.stat.kind)
    }

    /// Queues a read of the device at `path` for the source `listed`, regardless of the previous backup.
    pub(super) fn disk(
        &mut self,
        frame: &Frame<'c>,
        slot: Slot,
        listed: Listed,
        is_known: bool,
        path: PathBuf,
    ) -> Result<(), BackupError> {
        self.context.notes.to_read(is_known);
        self.context.notes.at(&self.nodes[&slot.0].path, &listed.name);
        self.distrust(slot);
        self.files.sources.insert(slot);
        let (dir, disk) =
            (Arc::clone(&frame.scanned.dir), DiskJob { path, is_frozen: self.context.is_frozen });
        self.send_batch()?;
        let job =
            FileJob { slot, dir, name: listed.name, listed: None, ignore_ctime: true, disk: Some(disk) };
        self.context.large.send(job).map_err(|_| self.worker_error())
    }

    /// Reuses the previous backup's entry, updating its hard link group.
    fn reuse(&mut self, slot: Slot, listed: &Listed, old: EntryRecord<'c>) -> Result<(), BackupError> {
        let group = self.maker.group(&listed.stat);
        let state = match group.filter(|group| !is_in_group(old.line, *group)) {
            None => EntryState::Reused(old.line),
            Some(group) => {
                let failed = |source| BackupError::Tree { path: "the catalogue".into(), source };
                let mut entry = decode_entry(old.line, 1).map_err(failed)?;
                entry.hardlink = Some(group);
                EntryState::Fresh(Box::new(entry))
            }
        };
        self.resolve(slot, state)
    }

    /// True if every chunk that `line` refers to is stored.
    fn is_there(&self, line: &[u8]) -> bool {
        if self.context.all_there {
            return true;
        }
        let Ok(entry) = decode_entry(line, 1) else { return false };
        // A writer cannot read an indirect list, so the chunks in it are unknown.
        !entry.chunks.indirect && entry.chunks.ids.iter().all(|id| self.context.storer.has(id))
    }

    pub(super) fn special(
        &mut self,
        dir: &Folder,
        slot: Slot,
        listed: Listed,
        unchanged: Option<EntryRecord<'c>>,
        is_source: bool,
    ) -> Result<(), BackupError> {
        self.context.notes.special();
        if let Some(old) = unchanged {
            return self.reuse(slot, &listed, old);
        }
        let made = dir.open().and_then(|dir| self.maker.special(&dir, &listed));
        match made {
            Ok(entry) => {
                if let Some(fault) = &entry.fault {
                    self.context.notes.fault(&join(&self.nodes[&slot.0].path, &listed.name), fault);
                    self.distrust(slot);
                }
                self.resolve(slot, EntryState::Fresh(Box::new(entry)))
            }
            Err(error) => self.untaken(slot, error, is_source),
        }
    }

    pub(super) fn send_batch(&mut self) -> Result<(), BackupError> {
        if self.files.batch.is_empty() {
            return Ok(());
        }
        self.files.batch_bytes = 0;
        let batch = std::mem::take(&mut self.files.batch);
        self.context.jobs.send(Job::Batch(batch)).map_err(|_| self.worker_error())
    }

    pub(super) fn file_read(
        &mut self,
        slot: Slot,
        mut result: SysResult<Box<FileRead>>,
    ) -> Result<(), BackupError> {
        if let Some(copies) = &mut self.copies {
            copies.finish(slot, result.as_deref_mut().ok());
        }
        match result {
            Ok(read) => self.file_done(slot, *read),
            Err(error) => self.file_failed(slot, error),
        }
    }

    fn file_done(&mut self, slot: Slot, read: FileRead) -> Result<(), BackupError> {
        let notes = self.context.notes;
        notes.read(read.read_bytes);
        if read.stat.kind == FileKind::BlockDev {
            // Its size was unknown until it was opened.
            notes.size(read.size);
        }
        let Some(node) = self.nodes.get_mut(&slot.0) else { return Err(BackupError::Worker) };
        let name = node.slots[slot.1].name.clone();
        let key = StatKey::of(&read.stat);
        // `trusted` was set before the read. Clear it if the file has changed since, or could change
        // unnoticed.
        node.slots[slot.1].trusted &=
            node.slots[slot.1].key.matches(&key, Leniency::default()) && read.reveals_changes();
        node.slots[slot.1].key = key;
        if read.has_changed && read.is_journal {
            notes.busy_journal(&join(&node.path, &name));
        } else if read.has_changed {
            notes.changing();
        }
        if let Some(fault) = &read.fault {
            notes.torn(&join(&node.path, &name), fault);
            self.distrust(slot);
        }
        let (entry, texture) = (self.maker.file(&name, &read), read.texture);
        if self.files.is_replaced(slot, &read.stat) {
            self.read_next_link(slot)?;
        }
        if let Some(link) = self.files.reading.remove(&slot) {
            let mut unmet = (read.stat.nlink as usize).saturating_sub(1);
            if let Some(Linked::Waiting(waiting)) = self.files.links.remove(&link) {
                unmet = unmet.saturating_sub(waiting.len());
                for (other, stat) in waiting {
                    if StatKey::of(&stat) != key || read.fault.is_some() || !read.reveals_changes() {
                        self.distrust(other.slot);
                    }
                    let entry = self.maker.file(&other.name, &read);
                    self.resolve_file(other.slot, entry, texture)?;
                }
            }
            // If it is seen more often than its link count, through a bind mount for example, it is read again.
            if unmet > 0 {
                self.files.links.insert(link, Linked::Read(Box::new(read), unmet));
            }
        }
        self.resolve_file(slot, entry, texture)
    }

    /// Records a file that was read, counting it as unmodified if its entry equals the previous one. This
    /// happens because a file written just before one backup is always read again by the next.
    fn resolve_file(&mut self, slot: Slot, entry: Entry, texture: Texture) -> Result<(), BackupError> {
        self.nodes.get_mut(&slot.0).ok_or(BackupError::Worker)?.slots[slot.1].key.texture = texture;
        if let Some(old) = self.files.previous.remove(&slot)
            && let Ok(old) = decode_entry(old, 1)
        {
            let are_whole = old.fault.is_none() && entry.fault.is_none() && old.kind == entry.kind;
            if are_whole && (old.size, old.mtime) == (entry.size, entry.mtime) && old.chunks != entry.chunks {
                self.context.notes.disguised();
            } else if (Entry { hardlink: entry.hardlink, ..old }) == entry {
                self.context.notes.read_the_same();
            }
        }
        self.resolve(slot, EntryState::Fresh(Box::new(entry)))
    }

    /// Reads a hard-linked file through its next link, because `slot` is unreadable or was replaced.
    fn read_next_link(&mut self, slot: Slot) -> Result<(), BackupError> {
        if let Some(link) = self.files.reading.remove(&slot)
            && let Some(Linked::Waiting(mut waiting)) = self.files.links.remove(&link)
            && let Some((next, _)) = waiting.pop()
        {
            self.files.reading.insert(next.slot, link);
            self.files.links.insert(link, Linked::Waiting(waiting));
            self.context.jobs.send(Job::Batch(vec![next])).map_err(|_| self.worker_error())?;
        }
        Ok(())
    }

    fn file_failed(&mut self, slot: Slot, error: SysError) -> Result<(), BackupError> {
        self.read_next_link(slot)?;
        self.files.previous.remove(&slot);
        let is_source = self.files.sources.remove(&slot);
        self.untaken(slot, error, is_source)
    }

    /// Leaves out an entry that cannot be read.
    fn untaken(&mut self, slot: Slot, error: SysError, is_source: bool) -> Result<(), BackupError> {
        let node = self.nodes.get(&slot.0).ok_or(BackupError::Worker)?;
        let path = join(&node.path, &node.slots[slot.1].name);
        let state = if error.is_not_found() { EntryState::Gone } else { EntryState::Untaken };
        if is_source {
            self.lose(path, error);
        } else if error.is_not_found() {
            self.miss(slot);
        } else {
            self.context.notes.unreadable(&path, &error);
        }
        self.resolve(slot, state)
    }
}
