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

use crate::backup::assemble::files::Files;
use crate::backup::assemble::rescans::Rescans;
use crate::backup::copies::Copies;
use crate::backup::entries::EntryMaker;
use crate::backup::error::BackupError;
use crate::backup::feeder::slot;
use crate::backup::frames::{Frame, Node};
use crate::backup::notes::Notes;
use crate::backup::options::BackupOptions;
use crate::backup::pieces::Slot;
use crate::backup::storer::Storer;
use crate::backup::trees::{Encoded, EntrySlot, EntryState, Slots, TreeJob};
use crate::backup::worker::{Done, FileJob, Job};
use crate::base::monitor::Interrupt;
use crate::base::time::Clock;
use crate::repo::tree::{ChunkList, Entry, LeftOut};
use crate::sources::catalogue::{Catalogue, CatalogueWriter, StatKey};
use crate::sources::list::join;
use crate::sources::scanned::{Found, Next, Scanned, Ticket};
use crate::sources::walk::Walk;
use crate::sys::dir::Listed;
use crate::sys::error::{SysError, show_path};
use crate::sys::habits::times::{are_fixed, is_settled};
use crate::sys::stat::FileKind;

/// The longest wait for a worker between two checks of the interrupt.
const LOOK: Duration = Duration::from_millis(100);

/// The parts of the pipeline that the assembler works with.
pub struct Context<'e, 'c> {
    pub options: &'e BackupOptions,
    pub walk: &'e Walk<'e>,
    pub storer: &'e Storer<'e>,
    /// The previous backup, if it can be used.
    pub catalogue: Option<&'c Catalogue>,
    pub sources: usize,
    /// True if the job's `freeze` holds while the sources are read.
    pub is_frozen: bool,
    /// True if all chunks in the files cache are known to be stored, so they need not be looked up.
    pub all_there: bool,
    /// Queue for small files, pieces and trees.
    pub jobs: Sender<Job<'c>>,
    pub large: Sender<FileJob>,
    /// Results of the workers.
    pub done: Receiver<Done>,
    pub notes: &'e Notes<'e>,
    pub clock: &'e dyn Clock,
    pub interrupt: &'e Interrupt,
    /// Set when all threads must abort.
    pub stopped: &'e AtomicBool,
}

/// Backs up everything below `root`, adds `attached` to `/`, and returns the root tree's chunks.
pub(super) fn assemble<'c>(
    context: &Context<'_, 'c>,
    root: &Arc<Ticket>,
    attached: Option<Entry>,
    catalogue: &mut CatalogueWriter,
    copies: Option<Copies<'_>>,
) -> Result<ChunkList, BackupError> {
    let mut assembler = Assembler {
        context,
        catalogue,
        maker: EntryMaker::new(context.options.with_atime),
        nodes: BTreeMap::new(),
        next_node: 0,
        files: Files::default(),
        looks: Rescans::default(),
        lost: Vec::new(),
        root: None,
        has_attached: attached.is_some(),
        attached,
        copies,
    };
    let result = assembler.run(root);
    context.notes.keep_names(assembler.maker.names());
    result
}

struct Assembler<'a, 'e, 'c> {
    context: &'a Context<'e, 'c>,
    catalogue: &'a mut CatalogueWriter,
    maker: EntryMaker,
    nodes: BTreeMap<u64, Node<'c>>,
    next_node: u64,
    files: Files<'c>,
    looks: Rescans,
    /// Sources that cannot be read.
    lost: Vec<(Vec<u8>, SysError)>,
    root: Option<ChunkList>,
    has_attached: bool,
    /// Entry to be added to `/`.
    attached: Option<Entry>,
    /// Set in a pass that begins while the writers are paused.
    copies: Option<Copies<'a>>,
}

impl<'c> Assembler<'_, '_, 'c> {
    fn run(&mut self, root: &Arc<Ticket>) -> Result<ChunkList, BackupError> {
        let scanned = self
            .context
            .walk
            .take(root)
            .map_err(|source| BackupError::Source { path: "/".into(), source })?;
        let frame = self.enter(scanned, None, b"/".to_vec(), None);
        self.go_through(vec![frame])?;
        self.look_again()?;
        if self.lost.len() == self.context.sources && !self.has_attached {
            // No source was readable. Fail, because an empty snapshot would look like a successful backup.
            let lost = self.lost.swap_remove(0);
            return Err(BackupError::Source { path: show_path(&lost.0), source: lost.1 });
        }
        self.root.take().ok_or(BackupError::Worker)
    }

    /// Goes through `frames` and whatever lies below, until the root's tree is stored.
    fn go_through(&mut self, mut frames: Vec<Frame<'c>>) -> Result<(), BackupError> {
        while let Some(frame) = frames.last_mut() {
            self.check()?;
            self.attach(frame);
            match frame.scanned.next_entry() {
                Some(found) => {
                    if let Some(deeper) = self.entry(frame, found)? {
                        frame.scanned.dir.rest();
                        frames.push(deeper);
                    }
                }
                None => {
                    let node = frame.node;
                    frame.scanned.dir.rest();
                    frames.pop();
                    self.close(node)?;
                }
            }
            self.drain()?;
        }
        self.end_pause()?;
        self.send_batch()?;
        while self.root.is_none() {
            let done = self.context.done.recv().map_err(|_| BackupError::Worker)?;
            self.take(done)?;
            self.check()?;
        }
        Ok(())
    }

    /// Records a source that cannot be read; the other sources are still backed up.
    fn lose(&mut self, path: Vec<u8>, error: SysError) {
        let what = format!("this source cannot be read: {}", error.source);
        self.context.notes.lose(&path, &what);
        self.lost.push((path, error));
    }

    /// Inserts the attached entry into `/` once the walk reaches its position in name order.
    fn attach(&mut self, frame: &Frame<'c>) {
        let next = frame.scanned.entries.front().map(|found| &found.listed.name);
        let due = |entry: &mut Entry| next.is_none_or(|next| *next > entry.name);
        let Some(node) = self.nodes.get_mut(&frame.node).filter(|node| node.parent.is_none()) else { return };
        if let Some(entry) = self.attached.take_if(due) {
            node.slots.push(slot(entry, self.context.clock.now()));
            node.same = false;
        }
    }

    fn check(&self) -> Result<(), BackupError> {
        if self.context.interrupt.is_set() {
            return Err(BackupError::Interrupted);
        }
        if self.context.stopped.load(Ordering::Acquire) {
            return Err(BackupError::Worker);
        }
        Ok(())
    }

    fn drain(&mut self) -> Result<(), BackupError> {
        while let Ok(done) = self.context.done.try_recv() {
            self.take(done)?;
        }
        Ok(())
    }

    /// Opens a directory.
    fn enter(
        &mut self,
        mut scanned: Scanned,
        parent: Option<Slot>,
        path: Vec<u8>,
        old_line: Option<&'c [u8]>,
    ) -> Frame<'c> {
        let notes = self.context.notes;
        scanned.warnings.iter().for_each(|warning| notes.warn(warning));
        for (name, reason) in &scanned.excluded {
            notes.excluded(&join(&path, name), &reason.to_string());
        }
        if let Some(reason) = &scanned.contents {
            notes.excluded(&join(&path, b"*"), &reason.to_string());
        }
        scanned.faults.iter().for_each(|(name, what)| notes.fault(&join(&path, name), what));
        scanned.vanished.iter().for_each(|(name, ino)| self.looks.miss(&path, name, *ino));
        self.looks.visit(&scanned, &path);
        scanned.own_fault.iter().for_each(|what| notes.fault(&path, what));
        for (path, error) in std::mem::take(&mut scanned.lost) {
            self.lose(path, error);
        }
        notes.dir();
        notes.look_for_server(&path, &scanned);
        let mut entry =
            self.maker.dir(&scanned, path.rsplit(|byte| *byte == b'/').next().unwrap_or_default());
        let lacks = (!scanned.faults.is_empty()).then(|| "some of its entries could not be backed up".into());
        // A suspected missing disk takes precedence, because the next backup looks for that message.
        entry.fault = scanned.doubt.clone().or(lacks).or(entry.fault);
        let key = StatKey::of(&scanned.stat);
        let mut left_out = scanned.left_out();
        if parent.is_none() {
            left_out.rules = self.context.walk.filter().kept();
        }
        let node = self.begin(parent, path, entry, key, left_out, old_line);
        let old = self.nodes[&node].old.as_ref().map(|old| old.entries()).unwrap_or_default();
        Frame { node, scanned, old }
    }

    /// Creates the node of a directory whose entries have not been visited yet, and returns its number.
    fn begin(
        &mut self,
        parent: Option<Slot>,
        path: Vec<u8>,
        entry: Entry,
        key: StatKey,
        mut left_out: LeftOut,
        old_line: Option<&'c [u8]>,
    ) -> u64 {
        let old = self.context.catalogue.and_then(|catalogue| catalogue.directory(&path));
        let mut line = Vec::new();
        let same = self.context.all_there
            && left_out.encode(&mut line).is_ok()
            && old.as_ref().is_some_and(|old| old.left_out == line);
        // The walk through the directory itself counts as one pending entry.
        let (slots, pending) = (Slots::default(), 1);
        let node = Node { parent, path, entry, key, slots, left_out, pending, old, same, old_line };
        let number = self.next_node;
        self.next_node += 1;
        self.nodes.insert(number, node);
        number
    }

    /// Handles one entry; returns a frame if it is a directory to descend into.
    fn entry(&mut self, frame: &mut Frame<'c>, found: Found) -> Result<Option<Frame<'c>>, BackupError> {
        let Found { listed, next, is_source } = found;
        self.encode_finished(frame.node)?;
        let old = frame.old.seek(&listed.name);
        let key = StatKey::of(&listed.stat);
        let leniency = self.context.options.leniency;
        let is_mapped = self.copies.as_ref().is_some_and(|copies| copies.is_mapped(&listed.stat));
        let unchanged =
            old.filter(|old| old.key.matches(&key, leniency) && !old.line.is_empty() && !is_mapped);
        // Contents that are not read again are only known for the change time at which they were read.
        let reused = unchanged.filter(|_| listed.stat.kind == FileKind::File && !self.context.options.force);
        let slot =
            self.push_slot(frame.node, &listed, reused.map_or(key, |old| key.with_contents_of(&old.key)));
        if let Next::Take = next {
            let unchanged = unchanged.filter(|_| !self.context.options.force);
            if let Some(path) = is_source.then(|| self.disk_of(frame, &listed)).flatten() {
                self.disk(frame, slot, listed, old.is_some(), path)?;
            } else if listed.stat.kind == FileKind::File {
                self.file(frame, slot, listed, old, unchanged, is_source)?;
            } else {
                self.special(&frame.scanned.dir, slot, listed, unchanged, is_source)?;
            }
            return Ok(None);
        }
        let path = join(&self.nodes[&frame.node].path, &listed.name);
        let old_line = unchanged.map(|old| old.line);
        match next {
            Next::Take => {}
            Next::Enter(ticket) => match self.context.walk.take(&ticket) {
                Ok(mut scanned) => {
                    if !self.miss_mount(&mut scanned, &path, old, key) {
                        self.doubt_emptiness(&mut scanned, &path, old, is_source);
                    }
                    return Ok(Some(self.enter(scanned, Some(slot), path, old_line)));
                }
                Err(error) => self.closed_dir(slot, path, &listed, error, is_source)?,
            },
            Next::Closed(error) => self.closed_dir(slot, path, &listed, *error, is_source)?,
            Next::Keep(reason) => {
                self.context.notes.excluded(&join(&path, b"*"), &reason.to_string());
                let entry = self.maker.empty_dir(&listed);
                let node = self.begin(Some(slot), path, entry, key, LeftOut::everything(), old_line);
                self.close(node)?;
            }
        }
        Ok(None)
    }

    /// Keeps a directory that cannot be read as an entry without contents.
    fn closed_dir(
        &mut self,
        slot: Slot,
        path: Vec<u8>,
        listed: &Listed,
        error: SysError,
        is_source: bool,
    ) -> Result<(), BackupError> {
        let is_gone = error.is_not_found();
        let mut entry = self.maker.empty_dir(listed);
        entry.fault = Some(format!("its contents cannot be read: {}", error.source));
        if is_source {
            self.lose(path.clone(), error);
        } else if is_gone {
            self.miss(slot);
        } else {
            self.context.notes.unreadable(&path, &error);
        }
        if is_gone {
            return self.resolve(slot, EntryState::Gone);
        }
        self.distrust(slot);
        let key = StatKey::of(&listed.stat);
        let node = self.begin(Some(slot), path, entry, key, LeftOut::everything(), None);
        self.close(node)
    }

    fn push_slot(&mut self, node: u64, listed: &Listed, key: StatKey) -> Slot {
        let trusted = is_settled(self.context.clock.now(), &listed.stat) && !are_fixed(&listed.stat);
        self.looks.note_found(key.ino());
        // A node exists until its frame is closed.
        let Some(owner) = self.nodes.get_mut(&node) else { return (node, 0) };
        owner.pending += 1;
        let state = EntryState::Pending;
        (node, owner.slots.push(EntrySlot { name: listed.name.clone(), key, trusted, state }))
    }

    /// Encodes the finished entries of a large directory from time to time.
    fn encode_finished(&mut self, number: u64) -> Result<(), BackupError> {
        while let Some(node) = self.nodes.get_mut(&number).filter(|node| node.slots.is_due()) {
            let encoded = node.slots.encode_finished();
            encoded.map_err(|source| BackupError::Tree { path: show_path(&node.path), source })?;
            // Copies are not read before the walk is over.
            let is_congested =
                node.slots.is_congested() && !self.copies.as_ref().is_some_and(Copies::is_paused);
            // A file that waits in the batch would hold up all entries after it.
            self.send_batch()?;
            if !is_congested {
                self.context.catalogue.inspect(|old| old.release());
                break;
            }
            match self.context.done.recv_timeout(LOOK) {
                Ok(done) => self.take(done)?,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Err(BackupError::Worker),
            }
            self.check()?;
        }
        Ok(())
    }

    fn worker_error(&self) -> BackupError {
        // If a worker failed, its reason is already in the queue.
        self.context.done.try_iter().find_map(Done::failure).unwrap_or(BackupError::Worker)
    }

    fn take(&mut self, done: Done) -> Result<(), BackupError> {
        match done {
            Done::Failed(error) => Err(error),
            Done::Tree(encoded) => {
                let Encoded { node, chunks, record, faults } = encoded;
                for (name, what) in &faults {
                    self.context.notes.fault(&join(&self.nodes[&node].path, name), what);
                }
                self.catalogue.push(&self.nodes[&node].path, &record);
                self.tree_done(node, chunks)
            }
            Done::File(slot, result) => self.file_read(slot, result),
            Done::Batch(files) => {
                files.into_iter().try_for_each(|(slot, result)| self.file_read(slot, result))
            }
        }
    }

    fn distrust(&mut self, slot: Slot) {
        if let Some(node) = self.nodes.get_mut(&slot.0) {
            node.slots[slot.1].trusted = false;
        }
    }

    fn resolve(&mut self, slot: Slot, state: EntryState<'c>) -> Result<(), BackupError> {
        let node = self.nodes.get_mut(&slot.0).ok_or(BackupError::Worker)?;
        node.same &= matches!(state, EntryState::Reused(_));
        node.slots[slot.1].state = state;
        self.close(slot.0)
    }

    /// Counts down the pending entries of directory `number` and encodes it after the last one.
    fn close(&mut self, number: u64) -> Result<(), BackupError> {
        let node = self.nodes.get_mut(&number).ok_or(BackupError::Worker)?;
        node.pending -= 1;
        if node.pending > 0 {
            return Ok(());
        }
        if let Some(old) = node.old.as_ref().filter(|old| node.same && old.entry_count == node.slots.count())
        {
            // Nothing below has changed, so the stored tree is used again.
            self.catalogue.copy(old);
            let chunks = old.chunks.clone();
            return self.tree_done(number, chunks);
        }
        let slots = std::mem::take(&mut node.slots);
        let left_out = std::mem::take(&mut node.left_out);
        let job = TreeJob { node: number, path: node.path.clone(), slots, left_out };
        self.context.jobs.send(Job::Tree(Box::new(job))).map_err(|_| self.worker_error())
    }

    /// Records a directory in its parent, once the directory's tree has been stored.
    fn tree_done(&mut self, number: u64, chunks: ChunkList) -> Result<(), BackupError> {
        let mut node = self.nodes.remove(&number).ok_or(BackupError::Worker)?;
        let Some(parent) = node.parent else {
            self.looks.top = Some((node.entry, node.key));
            self.root = Some(chunks);
            return Ok(());
        };
        let same_tree = node.old.is_some_and(|old| old.chunks == chunks);
        let has_fault = node.entry.fault.is_some();
        let state = match node.old_line {
            Some(line) if self.context.all_there && same_tree => EntryState::Reused(line),
            _ => {
                node.entry.chunks = chunks;
                EntryState::Fresh(Box::new(node.entry))
            }
        };
        if let Some(owner) = self.nodes.get_mut(&parent.0) {
            let slot = &mut owner.slots[parent.1];
            // If the directory changed between stat and listing, the next backup reads it again.
            slot.trusted &= slot.key == node.key && !has_fault;
        }
        self.resolve(parent, state)
    }
}
