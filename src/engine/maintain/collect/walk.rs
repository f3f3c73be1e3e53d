//! Reads the trees of all snapshots, on several threads, to find the chunks that they refer to.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ChunkId, ChunkKind, PackName, SnapshotId};
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::index::locations::{AtomicBitSet, LocatedRow, LocationTable};
use crate::index::rows::ChunkLocation;
use crate::index::run::BrokenRun;
use crate::maintain::collect::error::CollectError;
use crate::repo::open::load_index::IndexAndPacks;
use crate::repo::read::ReadError;
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::{self, ChunkList, EntryKind, TreeEntry};
use crate::sys::{parallel, process};

/// Directories that one thread reads before it starts others.
const SERIAL_TREES_MAX: usize = 64;
/// Threads that read trees from a remote store, where they mostly wait.
const REMOTE_THREADS: usize = 32;
/// Maximum number of tree lines whose hashes are remembered: about 4 MB.
const SEEN_LINES_MAX: usize = 200_000;
const LINE_BATCH_SIZE: usize = 1024;

/// A directory that has not been read yet.
struct PendingTree {
    list: ChunkList,
    path: Vec<u8>,
    snapshot: SnapshotId,
}

/// The file position at which the walk first found a data pack.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PackAnchor {
    pub path: Vec<u8>,
    /// How far into the file, in millionths.
    pub position_ppm: usize,
    pub snapshot: SnapshotId,
}

#[derive(Default)]
struct WalkQueue {
    newest_users: HashMap<PackName, SnapshotId>,
    anchors: HashMap<PackName, PackAnchor>,
    pending_trees: Vec<PendingTree>,
    /// Threads that are reading a directory, and may find others in it.
    busy_threads: usize,
    needed_packs: HashMap<PackName, u64>,
    failure: Option<CollectError>,
}

pub(super) struct MarkWalker<'a> {
    survey: &'a IndexAndPacks,
    /// Packs that count as deleted.
    doomed: &'a HashSet<PackName>,
    monitor: &'a dyn Monitor,
    interrupt: &'a Interrupt,
    pub(super) locations: LocationTable,
    /// For the first row of a chunk that is a whole tree: whether it was read.
    walked: AtomicBitSet,
    /// For each row: whether the chunk is needed.
    pub(super) needed_rows: AtomicBitSet,
    /// For the first row of a chunk: whether several packs contain that chunk.
    pub(super) in_several_packs: AtomicBitSet,
    has_duplicates: AtomicBool,
    /// For each row: whether the newest snapshot of a job needs the chunk. Set once those have been read.
    pub(super) current_rows: Option<AtomicBitSet>,
    is_reading_newest: bool,
    /// Trees and lists of several chunks that have been marked.
    seen_lists: Mutex<HashSet<(EntryKind, [u8; 16])>>,
    /// Hashes of recently marked tree lines.
    seen_lines: Mutex<HashSet<[u8; 16]>>,
    queue: Mutex<WalkQueue>,
    queue_changed: Condvar,
}

/// Why something could not be marked.
enum MarkError {
    Read(ReadError),
    CacheDamaged,
}

impl From<ReadError> for MarkError {
    fn from(error: ReadError) -> Self {
        MarkError::Read(error)
    }
}

/// The results of one thread.
#[derive(Default)]
struct ThreadMarks {
    copies: Vec<LocatedRow>,
    /// The snapshot that is being read, if it is among the newest.
    newest_snapshot: Option<SnapshotId>,
    newest_users: HashMap<PackName, SnapshotId>,
    anchors: HashMap<PackName, PackAnchor>,
    needed_packs: HashMap<PackName, u64>,
}

/// Counts a thread as busy until it is dropped.
struct BusyGuard<'a>(&'a MarkWalker<'a>);

impl Drop for BusyGuard<'_> {
    fn drop(&mut self) {
        let mut queue = self.0.lock_queue();
        queue.busy_threads -= 1;
        if thread::panicking() {
            // The others must not wait for directories that this thread would have found.
            queue.failure.get_or_insert(CollectError::Interrupted);
        }
        self.0.queue_changed.notify_all();
    }
}

impl<'a> MarkWalker<'a> {
    pub(super) fn new(
        survey: &'a IndexAndPacks,
        doomed: &'a HashSet<PackName>,
        locations: LocationTable,
        (monitor, interrupt): (&'a dyn Monitor, &'a Interrupt),
    ) -> Self {
        let bits = || AtomicBitSet::new(locations.row_count());
        let (walked, seen, several) = (bits(), bits(), bits());
        Self {
            survey,
            doomed,
            monitor,
            interrupt,
            locations,
            walked,
            needed_rows: seen,
            in_several_packs: several,
            has_duplicates: AtomicBool::new(false),
            seen_lists: Mutex::default(),
            seen_lines: Mutex::default(),
            current_rows: None,
            is_reading_newest: false,
            queue: Mutex::default(),
            queue_changed: Condvar::new(),
        }
    }

    /// Whether there are chunks that several packs have.
    pub(super) fn has_duplicates(&self) -> bool {
        self.has_duplicates.load(Ordering::Relaxed)
    }

    fn lock_queue(&self) -> MutexGuard<'_, WalkQueue> {
        // A thread that panicked ends the whole run.
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads all trees. Returns the packs that hold the only copy of a needed chunk, with the bytes in use. If `newest`
    /// is given, also records which chunks those snapshots need, and anchors for the packs of all other chunks.
    pub(super) fn run(
        &mut self,
        snapshots: &[Snapshot],
        newest: Option<&HashSet<SnapshotId>>,
    ) -> Result<HashMap<PackName, u64>, CollectError> {
        self.monitor.event(MonitorEvent::Total { files: snapshots.len() as u64, bytes: 0 });
        let (newest_snapshots, older_snapshots): (Vec<_>, Vec<_>) =
            snapshots.iter().partition(|one| newest.is_some_and(|ids| ids.contains(&one.id)));
        // The newest snapshots have trees in most packs of the others.
        self.survey.indexed.with_large_header_cache(|| {
            self.is_reading_newest = true;
            self.read_all(&newest_snapshots);
            self.is_reading_newest = false;
            self.current_rows = newest.map(|_| self.needed_rows.copy());
            self.read_all(&older_snapshots);
        });
        self.survey.indexed.release_blocks();
        let mut queue = self.lock_queue();
        queue.failure.take().map_or_else(|| Ok(std::mem::take(&mut queue.needed_packs)), Err)
    }

    /// The packs with chunks that only older snapshots need.
    pub(super) fn take_anchors(&self) -> HashMap<PackName, PackAnchor> {
        std::mem::take(&mut self.lock_queue().anchors)
    }

    /// The packs with chunks that the newest snapshots need, each with one of those snapshots.
    pub(super) fn take_newest_users(&self) -> HashMap<PackName, SnapshotId> {
        std::mem::take(&mut self.lock_queue().newest_users)
    }

    fn read_all(&self, snapshots: &[&Snapshot]) {
        // `snapshot::decode` refuses a record without a root.
        let tree = |one: &&Snapshot| PendingTree {
            list: one.root.decode().unwrap_or_default(),
            path: Vec::new(),
            snapshot: one.id,
        };
        self.lock_queue().pending_trees = snapshots.iter().rev().map(tree).collect();
        let is_remote = self.survey.indexed.is_remote();
        self.survey.indexed.expect_all_trees();
        self.read_trees(if is_remote { 0 } else { SERIAL_TREES_MAX });
        if !self.lock_queue().pending_trees.is_empty() {
            let threads =
                if is_remote { REMOTE_THREADS } else { process::cpu_count().clamp(2, REMOTE_THREADS) };
            parallel::for_each(
                threads,
                threads,
                1,
                || (),
                |(), _| {
                    self.read_trees(usize::MAX);
                    true
                },
            );
        }
    }

    /// Like [`Self::run`], but takes the needed chunks from an earlier marking of the same snapshots. Returns
    /// `None` if one of them is no longer stored.
    pub(super) fn replay(
        &self,
        previous_locations: &LocationTable,
        previous_needed_rows: &AtomicBitSet,
    ) -> Option<HashMap<PackName, u64>> {
        let (mut marks, mut is_complete) = (ThreadMarks::default(), true);
        previous_locations
            .for_each(&mut |row, id, place| {
                is_complete &=
                    !previous_needed_rows.is_set(row) || self.mark_chunk(place.kind, id, &mut marks).is_ok();
            })
            .ok()?;
        is_complete.then_some(marks.needed_packs)
    }

    /// Reads up to `max_trees` directories; ends early if there are none left, or after a failure.
    fn read_trees(&self, max_trees: usize) {
        let mut marks = ThreadMarks::default();
        for _ in 0..max_trees {
            let Some(tree) = self.next_tree() else { break };
            let busy_guard = BusyGuard(self);
            let result = if self.interrupt.is_set() {
                Err(CollectError::Interrupted)
            } else {
                self.mark_tree(&tree, &mut marks)
            };
            match result {
                Ok(below) => self.lock_queue().pending_trees.extend(below),
                Err(error) => drop(self.lock_queue().failure.get_or_insert(error)),
            }
            drop(busy_guard);
        }
        let mut queue = self.lock_queue();
        marks
            .needed_packs
            .into_iter()
            .for_each(|(pack, used)| *queue.needed_packs.entry(pack).or_default() += used);
        queue.newest_users.extend(marks.newest_users);
        for (pack, anchor) in marks.anchors {
            if queue.anchors.get(&pack).is_none_or(|other| anchor < *other) {
                queue.anchors.insert(pack, anchor);
            }
        }
    }

    fn next_tree(&self) -> Option<PendingTree> {
        let mut queue = self.lock_queue();
        loop {
            if queue.failure.is_some() {
                return None;
            }
            if let Some(tree) = queue.pending_trees.pop() {
                queue.busy_threads += 1;
                return Some(tree);
            }
            if queue.busy_threads == 0 {
                return None;
            }
            queue = self.queue_changed.wait(queue).unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// Marks the chunks of a directory and its files; returns its subdirectories.
    fn mark_tree(
        &self,
        tree: &PendingTree,
        marks: &mut ThreadMarks,
    ) -> Result<Vec<PendingTree>, CollectError> {
        let PendingTree { list, path, snapshot } = tree;
        marks.newest_snapshot = self.is_reading_newest.then_some(*snapshot);
        if path.is_empty() {
            self.monitor.event(MonitorEvent::CurrentItem(&snapshot.short()));
            self.monitor.event(MonitorEvent::Advance { files: 1, bytes: 0 });
        }
        if !self.mark_list(list, marks).map_err(|error| with_context(error, snapshot, path))? {
            return Ok(Vec::new());
        }
        let entries = self.new_entries(list);
        let mut subdirs = Vec::new();
        for entry in entries.map_err(|error| with_context(error.into(), snapshot, path))? {
            let path_of_entry = || [path.as_slice(), b"/", &entry.name].concat();
            match entry.kind {
                EntryKind::Dir => {
                    let path = path_of_entry();
                    subdirs.push(PendingTree { list: entry.chunks, path, snapshot: *snapshot });
                }
                EntryKind::File => {
                    let marked = self.mark_file(&entry.chunks, marks, &|position| PackAnchor {
                        path: path_of_entry(),
                        position_ppm: position,
                        snapshot: *snapshot,
                    });
                    marked.map_err(|error| with_context(error, snapshot, &path_of_entry()))?;
                }
                _ => {}
            }
        }
        Ok(subdirs)
    }

    /// The entries of a directory, without those that were seen recently. Versions of a directory share most
    /// of their lines, and hashing a line is much cheaper than parsing it and looking up its chunks.
    /// The order of the names is left to `check`: it has no bearing on which chunks are needed.
    fn new_entries(&self, list: &ChunkList) -> Result<Vec<TreeEntry>, ReadError> {
        let bytes = self.survey.indexed.read_tree_bytes(list)?;
        let hash = |line| blake3::hash(line).as_bytes().as_chunks::<16>().0[0];
        let mut lines = tree::entry_lines(&bytes).map(|(number, line)| (hash(line), number, line)).peekable();
        let mut entries = Vec::new();
        while lines.peek().is_some() {
            let mut batch: Vec<_> = lines.by_ref().take(LINE_BATCH_SIZE).collect();
            let mut seen = self.seen_lines.lock().unwrap_or_else(PoisonError::into_inner);
            if seen.len() > SEEN_LINES_MAX {
                seen.clear();
            }
            batch.retain(|(hash, ..)| seen.insert(*hash));
            drop(seen);
            for (_, number, line) in batch {
                entries.push(tree::decode_entry(line, number).map_err(ReadError::Tree)?);
            }
        }
        Ok(entries)
    }

    /// Marks the chunks of a tree; returns true if it has not been read yet.
    fn mark_list(&self, list: &ChunkList, marks: &mut ThreadMarks) -> Result<bool, MarkError> {
        let mut row = None;
        for id in &list.ids {
            row = Some(self.mark_chunk(ChunkKind::Meta, id, marks)?);
        }
        match row {
            None => Ok(false),
            Some(row) if list.ids.len() == 1 && !list.indirect => Ok(self.walked.set(row)),
            Some(_) => {
                let is_new = self.is_new(EntryKind::Dir, list);
                if is_new && list.indirect {
                    for id in self.survey.indexed.resolve_chunk_list(list)? {
                        self.mark_chunk(ChunkKind::Meta, &id, marks)?;
                    }
                }
                Ok(is_new)
            }
        }
    }

    fn mark_file(
        &self,
        list: &ChunkList,
        marks: &mut ThreadMarks,
        anchor: &dyn Fn(usize) -> PackAnchor,
    ) -> Result<(), MarkError> {
        if !list.indirect {
            return self.mark_contents(&list.ids, marks, anchor);
        }
        for id in &list.ids {
            self.mark_chunk(ChunkKind::Meta, id, marks)?;
        }
        if self.is_new(EntryKind::File, list) {
            self.mark_contents(&self.survey.indexed.resolve_chunk_list(list)?, marks, anchor)?;
        }
        Ok(())
    }

    fn mark_contents(
        &self,
        ids: &[ChunkId],
        marks: &mut ThreadMarks,
        anchor: &dyn Fn(usize) -> PackAnchor,
    ) -> Result<(), MarkError> {
        for (at, id) in ids.iter().enumerate() {
            let row = self.mark_chunk(ChunkKind::Data, id, marks)?;
            if self.current_rows.as_ref().is_some_and(|current| !current.is_set(row)) {
                for copy in &marks.copies {
                    marks
                        .anchors
                        .entry(copy.location.pack)
                        .or_insert_with(|| anchor(at.saturating_mul(1_000_000) / ids.len()));
                }
            }
        }
        Ok(())
    }

    fn is_new(&self, kind: EntryKind, list: &ChunkList) -> bool {
        self.seen_lists.lock().unwrap_or_else(PoisonError::into_inner).insert((kind, list.key(b"")))
    }

    /// Marks a chunk; returns its first row.
    fn mark_chunk(&self, kind: ChunkKind, id: &ChunkId, marks: &mut ThreadMarks) -> Result<usize, MarkError> {
        self.find_copies(kind, id, &mut marks.copies).map_err(|BrokenRun| MarkError::CacheDamaged)?;
        let Some(first) = marks.copies.first() else {
            return Err(MarkError::Read(ReadError::Missing { id: *id }));
        };
        if self.needed_rows.set(first.row) {
            for copy in &marks.copies {
                self.needed_rows.set(copy.row);
                marks.newest_users.extend(marks.newest_snapshot.map(|id| (copy.location.pack, id)));
            }
            if marks.copies.iter().all(|place| place.location.pack == first.location.pack) {
                mark_needed(&mut marks.needed_packs, &first.location);
            } else {
                self.in_several_packs.set(first.row);
                self.has_duplicates.store(true, Ordering::Relaxed);
            }
        }
        Ok(first.row)
    }

    /// The existing copies of a chunk, always in the same order.
    pub(super) fn find_copies(
        &self,
        kind: ChunkKind,
        id: &ChunkId,
        copies: &mut Vec<LocatedRow>,
    ) -> Result<(), BrokenRun> {
        self.locations.find(id, copies)?;
        copies.retain(|LocatedRow { location, .. }| {
            let is_stored = self.survey.stored_packs.get(&location.pack) == Some(&location.pack_len);
            location.kind == kind && is_stored && !self.doomed.contains(&location.pack)
        });
        Ok(())
    }
}

fn with_context(error: MarkError, id: &SnapshotId, path: &[u8]) -> CollectError {
    match error {
        MarkError::Read(source) => {
            let path = if path.is_empty() { "/".into() } else { String::from_utf8_lossy(path).into_owned() };
            match (*id, Box::new(source)) {
                (id, source) if source.kind() == ErrorKind::Damage => {
                    CollectError::Damaged { id, path, source }
                }
                (id, source) => CollectError::Unreadable { id, path, source },
            }
        }
        MarkError::CacheDamaged => CollectError::CacheDamaged,
    }
}

pub(super) fn mark_needed(needed: &mut HashMap<PackName, u64>, location: &ChunkLocation) {
    *needed.entry(location.pack).or_default() += location.stored_share();
}
