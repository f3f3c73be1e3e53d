//! The assembler: goes through the sources in order, compares them with the previous backup, hands out work,
//! and builds the trees bottom-up until the root's is stored.
//!
//! It runs on one thread and reads no files. Its memory use is bounded by the depth of the tree and the work
//! in progress.

mod files;
mod missing;
mod rescans;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender};

use crate::backup::assemble::files::FilesInFlight;
use crate::backup::assemble::rescans::Rescans;
use crate::backup::entries::EntryBuilder;
use crate::backup::error::BackupError;
use crate::backup::feeder::slot;
use crate::backup::frames::{AssemblerFrame, DirNode};
use crate::backup::options::BackupOptions;
use crate::backup::pieces::SlotId;
use crate::backup::staging::StagedCopies;
use crate::backup::tracker::BackupTracker;
use crate::backup::trees::{DirSlots, EncodedTree, EntrySlot, EntryState, TreeJob};
use crate::backup::uploader::PackUploader;
use crate::backup::worker::{FileJob, WorkerJob, WorkerResult};
use crate::base::monitor::Interrupt;
use crate::base::time::Clock;
use crate::repo::tree::{ChunkList, OmittedEntries, TreeEntry, lacks_acl_names};
use crate::sources::files_cache::{FilesCache, FilesCacheWriter, StatKey};
use crate::sources::list::join;
use crate::sources::scanned::{ListingTicket, SourceDir, WalkAction, WalkEntry};
use crate::sources::walk::SourceWalk;
use crate::sys::capabilities::times::{has_synthetic_times, is_settled};
use crate::sys::dir::StatEntry;
use crate::sys::error::{SysError, show_path};
use crate::sys::stat::FileKind;

/// The longest wait for a worker between two checks of the interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The parts of the pipeline that the assembler works with.
pub(crate) struct AssemblerContext<'e, 'c> {
    pub options: &'e BackupOptions,
    pub walk: &'e SourceWalk<'e>,
    pub uploader: &'e PackUploader<'e>,
    /// The previous backup, if it can be used.
    pub files_cache: Option<&'c FilesCache>,
    pub source_count: usize,
    /// True if the job's `freeze` is in effect while the sources are read.
    pub is_frozen: bool,
    /// True if all chunks in the files cache are known to be stored, so they need not be looked up.
    pub all_chunks_stored: bool,
    /// Queue for small files, pieces and trees.
    pub jobs: Sender<WorkerJob<'c>>,
    pub large_files: Sender<FileJob>,
    /// Results of the workers.
    pub results: Receiver<WorkerResult>,
    pub tracker: &'e BackupTracker<'e>,
    pub clock: &'e dyn Clock,
    pub interrupt: &'e Interrupt,
    /// Set when all threads must abort.
    pub stopped: &'e AtomicBool,
}

/// Backs up everything below `root`, adds `attached` to `/`, and returns the root tree's chunks.
pub(super) fn assemble<'c>(
    context: &AssemblerContext<'_, 'c>,
    root: &Arc<ListingTicket>,
    attached: Option<TreeEntry>,
    files_cache: &mut FilesCacheWriter,
    copies: Option<StagedCopies<'_>>,
) -> Result<ChunkList, BackupError> {
    let mut assembler = Assembler {
        context,
        files_cache,
        builder: EntryBuilder::new(context.options.with_atime),
        nodes: BTreeMap::new(),
        next_node: 0,
        files: FilesInFlight::default(),
        rescans: Rescans::default(),
        unreadable_sources: Vec::new(),
        root: None,
        has_attached: attached.is_some(),
        attached,
        copies,
    };
    let result = assembler.run(root);
    context.tracker.set_owner_names(assembler.builder.names());
    result
}

struct Assembler<'a, 'e, 'c> {
    context: &'a AssemblerContext<'e, 'c>,
    files_cache: &'a mut FilesCacheWriter,
    builder: EntryBuilder,
    nodes: BTreeMap<u64, DirNode<'c>>,
    next_node: u64,
    files: FilesInFlight<'c>,
    rescans: Rescans,
    /// Sources that cannot be read.
    unreadable_sources: Vec<(Vec<u8>, SysError)>,
    root: Option<ChunkList>,
    has_attached: bool,
    /// Entry to be added to `/`.
    attached: Option<TreeEntry>,
    /// Set in a pass that begins while the writers are paused.
    copies: Option<StagedCopies<'a>>,
}

impl<'c> Assembler<'_, '_, 'c> {
    fn run(&mut self, root: &Arc<ListingTicket>) -> Result<ChunkList, BackupError> {
        let scanned = self
            .context
            .walk
            .take_listing(root)
            .map_err(|source| BackupError::Source { path: "/".into(), source })?;
        let frame = self.enter_dir(scanned, None, b"/".to_vec(), None);
        self.process_frames(vec![frame])?;
        self.rescan()?;
        if self.unreadable_sources.len() == self.context.source_count && !self.has_attached {
            // No source was readable. Fail, because an empty snapshot would look like a successful backup.
            let first_failure = self.unreadable_sources.swap_remove(0);
            return Err(BackupError::Source { path: show_path(&first_failure.0), source: first_failure.1 });
        }
        self.root.take().ok_or(BackupError::WorkerPanicked)
    }

    /// Processes `frames` and their subdirectories, until the root tree is stored.
    fn process_frames(&mut self, mut frames: Vec<AssemblerFrame<'c>>) -> Result<(), BackupError> {
        while let Some(frame) = frames.last_mut() {
            self.check_stopped()?;
            self.attach(frame);
            match frame.scanned.next_entry() {
                Some(found) => {
                    if let Some(deeper) = self.process_entry(frame, found)? {
                        frame.scanned.dir.close_if_over_limit();
                        frames.push(deeper);
                    }
                }
                None => {
                    let node = frame.node;
                    frame.scanned.dir.close_if_over_limit();
                    frames.pop();
                    self.decrement_pending(node)?;
                }
            }
            self.drain_results()?;
        }
        self.end_pause()?;
        self.send_batch()?;
        while self.root.is_none() {
            let result = self.context.results.recv().map_err(|_| BackupError::WorkerPanicked)?;
            self.handle_result(result)?;
            self.check_stopped()?;
        }
        Ok(())
    }

    /// Records a source that cannot be read; the other sources are still backed up.
    fn record_unreadable_source(&mut self, path: Vec<u8>, error: SysError) {
        let message = format!("this source cannot be read: {}", error.source);
        self.context.tracker.record_missing(&path, &message);
        self.unreadable_sources.push((path, error));
    }

    /// Inserts the attached entry into `/` once the walk reaches its position in name order.
    fn attach(&mut self, frame: &AssemblerFrame<'c>) {
        let next_name = frame.scanned.entries.front().map(|found| &found.listed.name);
        let is_due = |entry: &mut TreeEntry| next_name.is_none_or(|next| *next > entry.name);
        let Some(node) = self.nodes.get_mut(&frame.node).filter(|node| node.parent.is_none()) else { return };
        if let Some(entry) = self.attached.take_if(is_due) {
            node.slots.push(slot(entry, self.context.clock.now()));
            node.is_unchanged = false;
        }
    }

    fn check_stopped(&self) -> Result<(), BackupError> {
        if self.context.interrupt.is_set() {
            return Err(BackupError::Interrupted);
        }
        if self.context.stopped.load(Ordering::Acquire) {
            return Err(BackupError::WorkerPanicked);
        }
        Ok(())
    }

    fn drain_results(&mut self) -> Result<(), BackupError> {
        while let Ok(result) = self.context.results.try_recv() {
            self.handle_result(result)?;
        }
        Ok(())
    }

    /// Opens a directory.
    fn enter_dir(
        &mut self,
        mut scanned: SourceDir,
        parent: Option<SlotId>,
        path: Vec<u8>,
        old_line: Option<&'c [u8]>,
    ) -> AssemblerFrame<'c> {
        let tracker = self.context.tracker;
        scanned.warnings.iter().for_each(|warning| tracker.warn(warning));
        for (name, reason) in &scanned.excluded {
            tracker.record_excluded(&join(&path, name), &reason.to_string());
        }
        if let Some(reason) = &scanned.contents_excluded {
            tracker.record_excluded(&join(&path, b"*"), &reason.to_string());
        }
        scanned.faults.iter().for_each(|(name, what)| tracker.record_fault(&join(&path, name), what));
        scanned.vanished.iter().for_each(|(name, ino)| self.rescans.record_vanished(&path, name, *ino));
        self.rescans.visit(&scanned, &path);
        scanned.metadata_fault.iter().for_each(|what| tracker.record_fault(&path, what));
        for (path, error) in std::mem::take(&mut scanned.unreachable) {
            self.record_unreadable_source(path, error);
        }
        tracker.count_dir();
        tracker.detect_database_server(&path, &scanned);
        let mut entry =
            self.builder.dir(&scanned, path.rsplit(|byte| *byte == b'/').next().unwrap_or_default());
        let incomplete_fault =
            (!scanned.faults.is_empty()).then(|| "some of its entries could not be backed up".into());
        // A suspected missing disk takes precedence, because the next backup looks for that message.
        entry.fault = scanned.incomplete_reason.clone().or(incomplete_fault).or(entry.fault);
        let key = StatKey::of(&scanned.stat);
        let mut omitted = scanned.omitted_entries();
        if parent.is_none() {
            omitted.rules = self.context.walk.filter().snapshot_rules();
        }
        let node = self.create_node(parent, path, entry, key, omitted, old_line);
        let old = self.nodes[&node].old.as_ref().map(|old| old.entries()).unwrap_or_default();
        AssemblerFrame { node, scanned, old_entries: old }
    }

    /// Creates the node of a directory whose entries have not been visited yet, and returns its number.
    fn create_node(
        &mut self,
        parent: Option<SlotId>,
        path: Vec<u8>,
        entry: TreeEntry,
        key: StatKey,
        mut omitted: OmittedEntries,
        old_line: Option<&'c [u8]>,
    ) -> u64 {
        let old = self.context.files_cache.and_then(|files_cache| files_cache.directory(&path));
        let mut line = Vec::new();
        let is_unchanged = self.context.all_chunks_stored
            && omitted.encode(&mut line).is_ok()
            && old.as_ref().is_some_and(|old| old.omitted_line == line);
        // The walk through the directory itself counts as one pending entry.
        let (slots, pending) = (DirSlots::default(), 1);
        let node = DirNode {
            parent,
            path,
            entry,
            key,
            slots,
            omitted,
            pending_count: pending,
            old,
            is_unchanged,
            old_line,
        };
        let number = self.next_node;
        self.next_node += 1;
        self.nodes.insert(number, node);
        number
    }

    /// Handles one entry; returns a frame if it is a directory to descend into.
    fn process_entry(
        &mut self,
        frame: &mut AssemblerFrame<'c>,
        walk_entry: WalkEntry,
    ) -> Result<Option<AssemblerFrame<'c>>, BackupError> {
        let WalkEntry { listed, action: next, is_source } = walk_entry;
        self.encode_finished(frame.node)?;
        let old = frame.old_entries.seek(&listed.name);
        let key = StatKey::of(&listed.stat);
        let leniency = self.context.options.ignored_metadata;
        let is_mapped = self.copies.as_ref().is_some_and(|copies| copies.is_mapped(&listed.stat));
        let unchanged =
            old.filter(|old| old.key.matches(&key, leniency) && !old.reusable_line.is_empty() && !is_mapped);
        let has_acl_names = self.context.files_cache.is_none_or(|cache| cache.header.has_acl_names);
        let unchanged = unchanged.filter(|old| has_acl_names || !lacks_acl_names(old.reusable_line));
        // Contents that are not read again are only known for the change time at which they were read.
        let reused = unchanged.filter(|_| listed.stat.kind == FileKind::File && !self.context.options.force);
        let slot =
            self.push_slot(frame.node, &listed, reused.map_or(key, |old| key.with_contents_of(&old.key)));
        if let WalkAction::BackUp = next {
            let unchanged = unchanged.filter(|_| !self.context.options.force);
            if let Some(path) = is_source.then(|| self.disk_path(frame, &listed)).flatten() {
                self.queue_disk(frame, slot, listed, old.is_some(), path)?;
            } else if listed.stat.kind == FileKind::File {
                self.process_file(frame, slot, listed, old, unchanged, is_source)?;
            } else {
                self.process_special_file(&frame.scanned.dir, slot, listed, unchanged, is_source)?;
            }
            return Ok(None);
        }
        let path = join(&self.nodes[&frame.node].path, &listed.name);
        let old_line = unchanged.map(|old| old.reusable_line);
        match next {
            WalkAction::BackUp => {}
            WalkAction::Enter(ticket) => match self.context.walk.take_listing(&ticket) {
                Ok(mut scanned) => {
                    if !self.report_missing_mount(&mut scanned, &path, old, key) {
                        self.report_emptied_source(&mut scanned, &path, old, is_source);
                    }
                    return Ok(Some(self.enter_dir(scanned, Some(slot), path, old_line)));
                }
                Err(error) => self.keep_unreadable_dir(slot, path, &listed, error, is_source)?,
            },
            WalkAction::Unreadable(error) => {
                self.keep_unreadable_dir(slot, path, &listed, *error, is_source)?
            }
            WalkAction::SkipContents(reason) => {
                self.context.tracker.record_excluded(&join(&path, b"*"), &reason.to_string());
                let entry = self.builder.empty_dir(&listed);
                let node =
                    self.create_node(Some(slot), path, entry, key, OmittedEntries::everything(), old_line);
                self.decrement_pending(node)?;
            }
        }
        Ok(None)
    }

    /// Keeps a directory that cannot be read as an entry without contents.
    fn keep_unreadable_dir(
        &mut self,
        slot: SlotId,
        path: Vec<u8>,
        listed: &StatEntry,
        error: SysError,
        is_source: bool,
    ) -> Result<(), BackupError> {
        let is_deleted = error.is_not_found();
        let mut entry = self.builder.empty_dir(listed);
        entry.fault = Some(format!("its contents cannot be read: {}", error.source));
        if is_source {
            self.record_unreadable_source(path.clone(), error);
        } else if is_deleted {
            self.record_vanished(slot);
        } else {
            self.context.tracker.record_unreadable(&path, &error);
        }
        if is_deleted {
            return self.resolve(slot, EntryState::Vanished);
        }
        self.mark_untrusted(slot);
        let key = StatKey::of(&listed.stat);
        let node = self.create_node(Some(slot), path, entry, key, OmittedEntries::everything(), None);
        self.decrement_pending(node)
    }

    fn push_slot(&mut self, node: u64, listed: &StatEntry, key: StatKey) -> SlotId {
        let trusted =
            is_settled(self.context.clock.now(), &listed.stat) && !has_synthetic_times(&listed.stat);
        self.rescans.record_found(key.ino());
        // A node exists until its frame is closed.
        let Some(owner) = self.nodes.get_mut(&node) else { return (node, 0) };
        owner.pending_count += 1;
        let state = EntryState::Pending;
        (node, owner.slots.push(EntrySlot { name: listed.name.clone(), key, is_trusted: trusted, state }))
    }

    /// Encodes the finished entries of a large directory from time to time.
    fn encode_finished(&mut self, number: u64) -> Result<(), BackupError> {
        while let Some(node) = self.nodes.get_mut(&number).filter(|node| node.slots.is_encoding_due()) {
            let encoded = node.slots.encode_finished();
            encoded.map_err(|source| BackupError::Tree { path: show_path(&node.path), source })?;
            // Copies are not read before the walk is over.
            let is_congested =
                node.slots.is_congested() && !self.copies.as_ref().is_some_and(StagedCopies::is_paused);
            // A file that waits in the batch would hold up all entries after it.
            self.send_batch()?;
            if !is_congested {
                self.context.files_cache.inspect(|old| old.release());
                break;
            }
            match self.context.results.recv_timeout(POLL_INTERVAL) {
                Ok(done) => self.handle_result(done)?,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Err(BackupError::WorkerPanicked),
            }
            self.check_stopped()?;
        }
        Ok(())
    }

    fn worker_error(&self) -> BackupError {
        // If a worker failed, its reason is already in the queue.
        self.context
            .results
            .try_iter()
            .find_map(WorkerResult::into_error)
            .unwrap_or(BackupError::WorkerPanicked)
    }

    fn handle_result(&mut self, done: WorkerResult) -> Result<(), BackupError> {
        match done {
            WorkerResult::Failed(error) => Err(error),
            WorkerResult::Tree(encoded) => {
                let EncodedTree { node, chunks, record, faults } = encoded;
                for (name, reason) in &faults {
                    self.context.tracker.record_fault(&join(&self.nodes[&node].path, name), reason);
                }
                self.files_cache.push(&self.nodes[&node].path, &record);
                self.on_tree_stored(node, chunks)
            }
            WorkerResult::File(slot, result) => self.on_file_read(slot, result),
            WorkerResult::Batch(files) => {
                files.into_iter().try_for_each(|(slot, result)| self.on_file_read(slot, result))
            }
        }
    }

    fn mark_untrusted(&mut self, slot: SlotId) {
        if let Some(node) = self.nodes.get_mut(&slot.0) {
            node.slots[slot.1].is_trusted = false;
        }
    }

    fn resolve(&mut self, slot: SlotId, state: EntryState<'c>) -> Result<(), BackupError> {
        let node = self.nodes.get_mut(&slot.0).ok_or(BackupError::WorkerPanicked)?;
        node.is_unchanged &= matches!(state, EntryState::Reused(_));
        node.slots[slot.1].state = state;
        self.decrement_pending(slot.0)
    }

    /// Counts down the pending entries of directory `number` and encodes it after the last one.
    fn decrement_pending(&mut self, number: u64) -> Result<(), BackupError> {
        let node = self.nodes.get_mut(&number).ok_or(BackupError::WorkerPanicked)?;
        node.pending_count -= 1;
        if node.pending_count > 0 {
            return Ok(());
        }
        if let Some(old) =
            node.old.as_ref().filter(|old| node.is_unchanged && old.entry_count == node.slots.count())
        {
            // Nothing below has changed, so the stored tree is used again.
            self.files_cache.copy(old);
            let chunks = old.chunks.clone();
            return self.on_tree_stored(number, chunks);
        }
        let slots = std::mem::take(&mut node.slots);
        let omitted = std::mem::take(&mut node.omitted);
        let job = TreeJob { node: number, path: node.path.clone(), slots, omitted };
        self.context.jobs.send(WorkerJob::Tree(Box::new(job))).map_err(|_| self.worker_error())
    }

    /// Records a directory in its parent, once the directory's tree has been stored.
    fn on_tree_stored(&mut self, number: u64, chunks: ChunkList) -> Result<(), BackupError> {
        let mut node = self.nodes.remove(&number).ok_or(BackupError::WorkerPanicked)?;
        let Some(parent) = node.parent else {
            self.rescans.root_entry = Some((node.entry, node.key));
            self.root = Some(chunks);
            return Ok(());
        };
        let same_tree = node.old.is_some_and(|old| old.chunks == chunks);
        let has_fault = node.entry.fault.is_some();
        let state = match node.old_line {
            Some(line) if self.context.all_chunks_stored && same_tree => EntryState::Reused(line),
            _ => {
                node.entry.chunks = chunks;
                EntryState::Fresh(Box::new(node.entry))
            }
        };
        if let Some(owner) = self.nodes.get_mut(&parent.0) {
            let slot = &mut owner.slots[parent.1];
            // If the directory changed between stat and listing, the next backup reads it again.
            slot.is_trusted &= slot.key == node.key && !has_fault;
        }
        self.resolve(parent, state)
    }
}
