//! Reads the trees of all snapshots, on several threads, to find the chunks that they refer to.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ChunkId, ChunkKind, PackName, SnapshotId};
use crate::base::monitor::{Event, Interrupt, Monitor};
use crate::index::places::{Bits, Place, Places};
use crate::index::rows::Location;
use crate::index::run::Broken;
use crate::maintain::collect::error::CollectError;
use crate::repo::open::survey::Survey;
use crate::repo::read::ReadError;
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::{self, ChunkList, Entry, EntryKind};
use crate::sys::{parallel, process};

/// Directories that one thread reads before it starts others.
const ALONE: usize = 64;
/// Threads that read trees from a remote store, where they mostly wait.
const REMOTE_THREADS: usize = 32;
/// Maximum number of tree lines whose hashes are remembered: about 4 MB.
const LINES_MAX: usize = 200_000;
const LINES_AT_ONCE: usize = 1024;

/// A directory that has not been read yet.
struct Tree {
    list: ChunkList,
    path: Vec<u8>,
    snapshot: SnapshotId,
}

/// The file position at which the walk first found a data pack.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Anchor {
    pub path: Vec<u8>,
    /// How far into the file, in millionths.
    pub position: usize,
    pub snapshot: SnapshotId,
}

#[derive(Default)]
struct Work {
    anchors: HashMap<PackName, Anchor>,
    todo: Vec<Tree>,
    /// Threads that are reading a directory, and may find others in it.
    busy: usize,
    needed: HashMap<PackName, u64>,
    failure: Option<CollectError>,
}

pub(super) struct Walk<'a> {
    survey: &'a Survey,
    /// Packs that count as deleted.
    doomed: &'a HashSet<PackName>,
    monitor: &'a dyn Monitor,
    interrupt: &'a Interrupt,
    pub(super) places: Places,
    /// For the first row of a chunk that is a whole tree: whether it was read.
    walked: Bits,
    /// For each row: whether the chunk is needed.
    pub(super) seen: Bits,
    /// For the first row of a chunk: whether several packs contain that chunk.
    pub(super) several: Bits,
    has_several: AtomicBool,
    /// For each row: whether the newest snapshot of a job needs the chunk. Set once those have been read.
    pub(super) current: Option<Bits>,
    /// Trees and lists of several chunks that have been marked.
    lists: Mutex<HashSet<(EntryKind, [u8; 16])>>,
    /// Hashes of recently marked tree lines.
    lines: Mutex<HashSet<[u8; 16]>>,
    work: Mutex<Work>,
    changed: Condvar,
}

/// Why something could not be marked.
enum Unmarked {
    Read(ReadError),
    Cache,
}

impl From<ReadError> for Unmarked {
    fn from(error: ReadError) -> Self {
        Unmarked::Read(error)
    }
}

/// The results of one thread.
#[derive(Default)]
struct Notes {
    found: Vec<Place>,
    anchors: HashMap<PackName, Anchor>,
    needed: HashMap<PackName, u64>,
}

/// Counts a thread as busy until it is dropped.
struct Turn<'a>(&'a Walk<'a>);

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let mut work = self.0.work();
        work.busy -= 1;
        if thread::panicking() {
            // The others must not wait for directories that this thread would have found.
            work.failure.get_or_insert(CollectError::Interrupted);
        }
        self.0.changed.notify_all();
    }
}

impl<'a> Walk<'a> {
    pub(super) fn new(
        survey: &'a Survey,
        doomed: &'a HashSet<PackName>,
        places: Places,
        (monitor, interrupt): (&'a dyn Monitor, &'a Interrupt),
    ) -> Self {
        let bits = || Bits::new(places.rows());
        let (walked, seen, several) = (bits(), bits(), bits());
        Self {
            survey,
            doomed,
            monitor,
            interrupt,
            places,
            walked,
            seen,
            several,
            has_several: AtomicBool::new(false),
            lists: Mutex::default(),
            lines: Mutex::default(),
            current: None,
            work: Mutex::default(),
            changed: Condvar::new(),
        }
    }

    /// Whether there are chunks that several packs have.
    pub(super) fn has_several(&self) -> bool {
        self.has_several.load(Ordering::Relaxed)
    }

    fn work(&self) -> MutexGuard<'_, Work> {
        // A thread that panicked ends the whole run.
        self.work.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads all trees. Returns the packs that hold the only copy of a needed chunk, with the bytes in use. If `newest`
    /// is given, also records which chunks those snapshots need, and anchors for the packs of all other chunks.
    pub(super) fn run(
        &mut self,
        snapshots: &[Snapshot],
        newest: Option<&HashSet<SnapshotId>>,
    ) -> Result<HashMap<PackName, u64>, CollectError> {
        self.monitor.event(Event::Total { files: snapshots.len() as u64, bytes: 0 });
        let (first, rest): (Vec<_>, Vec<_>) =
            snapshots.iter().partition(|one| newest.is_some_and(|ids| ids.contains(&one.id)));
        // The newest snapshots have trees in most packs of the others.
        self.survey.indexed.keeping_headers(|| {
            self.read_all(&first);
            self.current = newest.map(|_| self.seen.copy());
            self.read_all(&rest);
        });
        self.survey.indexed.release_blocks();
        let mut work = self.work();
        work.failure.take().map_or_else(|| Ok(std::mem::take(&mut work.needed)), Err)
    }

    /// The packs with chunks that only older snapshots need.
    pub(super) fn take_anchors(&self) -> HashMap<PackName, Anchor> {
        std::mem::take(&mut self.work().anchors)
    }

    fn read_all(&self, snapshots: &[&Snapshot]) {
        // `snapshot::decode` refuses a record without a root.
        let tree = |one: &&Snapshot| Tree {
            list: one.root.read().unwrap_or_default(),
            path: Vec::new(),
            snapshot: one.id,
        };
        self.work().todo = snapshots.iter().rev().map(tree).collect();
        let is_distant = self.survey.indexed.is_distant();
        self.survey.indexed.expect_all_trees();
        self.read_trees(if is_distant { 0 } else { ALONE });
        if !self.work().todo.is_empty() {
            let threads = if is_distant { REMOTE_THREADS } else { process::cpus().clamp(2, REMOTE_THREADS) };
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
    pub(super) fn repeat(&self, earlier: &Places, seen: &Bits) -> Option<HashMap<PackName, u64>> {
        let (mut notes, mut is_complete) = (Notes::default(), true);
        earlier
            .for_each(&mut |row, id, place| {
                is_complete &= !seen.is_set(row) || self.chunk(place.kind, id, &mut notes).is_ok();
            })
            .ok()?;
        is_complete.then_some(notes.needed)
    }

    /// Reads up to `max` directories; ends early if there are none left, or after a failure.
    fn read_trees(&self, max: usize) {
        let mut notes = Notes::default();
        for _ in 0..max {
            let Some(tree) = self.next() else { break };
            let turn = Turn(self);
            let read = if self.interrupt.is_set() {
                Err(CollectError::Interrupted)
            } else {
                self.tree(&tree, &mut notes)
            };
            match read {
                Ok(below) => self.work().todo.extend(below),
                Err(error) => drop(self.work().failure.get_or_insert(error)),
            }
            drop(turn);
        }
        let mut work = self.work();
        notes.needed.into_iter().for_each(|(pack, used)| *work.needed.entry(pack).or_default() += used);
        for (pack, anchor) in notes.anchors {
            if work.anchors.get(&pack).is_none_or(|other| anchor < *other) {
                work.anchors.insert(pack, anchor);
            }
        }
    }

    fn next(&self) -> Option<Tree> {
        let mut work = self.work();
        loop {
            if work.failure.is_some() {
                return None;
            }
            if let Some(tree) = work.todo.pop() {
                work.busy += 1;
                return Some(tree);
            }
            if work.busy == 0 {
                return None;
            }
            work = self.changed.wait(work).unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// Marks the chunks of a directory and its files; returns its subdirectories.
    fn tree(&self, tree: &Tree, notes: &mut Notes) -> Result<Vec<Tree>, CollectError> {
        let Tree { list, path, snapshot } = tree;
        if path.is_empty() {
            self.monitor.event(Event::Current(&snapshot.short()));
            self.monitor.event(Event::Advance { files: 1, bytes: 0 });
        }
        if !self.list(list, notes).map_err(|error| explain(error, snapshot, path))? {
            return Ok(Vec::new());
        }
        let entries = self.new_entries(list);
        let mut below = Vec::new();
        for entry in entries.map_err(|error| explain(error.into(), snapshot, path))? {
            let path_of_entry = || [path.as_slice(), b"/", &entry.name].concat();
            match entry.kind {
                EntryKind::Dir => {
                    let path = path_of_entry();
                    below.push(Tree { list: entry.chunks, path, snapshot: *snapshot });
                }
                EntryKind::File => {
                    let marked = self.file(&entry.chunks, notes, &|position| Anchor {
                        path: path_of_entry(),
                        position,
                        snapshot: *snapshot,
                    });
                    marked.map_err(|error| explain(error, snapshot, &path_of_entry()))?;
                }
                _ => {}
            }
        }
        Ok(below)
    }

    /// The entries of a directory, without those that were seen recently. Versions of a directory share most
    /// of their lines, and hashing a line is much cheaper than parsing it and looking up its chunks.
    /// The order of the names is left to `check`: it has no bearing on which chunks are needed.
    fn new_entries(&self, list: &ChunkList) -> Result<Vec<Entry>, ReadError> {
        let bytes = self.survey.indexed.read_tree_bytes(list)?;
        let hash = |line| blake3::hash(line).as_bytes().as_chunks::<16>().0[0];
        let mut lines = tree::entry_lines(&bytes).map(|(number, line)| (hash(line), number, line)).peekable();
        let mut entries = Vec::new();
        while lines.peek().is_some() {
            let mut batch: Vec<_> = lines.by_ref().take(LINES_AT_ONCE).collect();
            let mut seen = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
            if seen.len() > LINES_MAX {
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
    fn list(&self, list: &ChunkList, notes: &mut Notes) -> Result<bool, Unmarked> {
        let mut row = None;
        for id in &list.ids {
            row = Some(self.chunk(ChunkKind::Meta, id, notes)?);
        }
        match row {
            None => Ok(false),
            Some(row) if list.ids.len() == 1 && !list.indirect => Ok(self.walked.set(row)),
            Some(_) => {
                let is_new = self.is_new(EntryKind::Dir, list);
                if is_new && list.indirect {
                    for id in self.survey.indexed.resolve(list)? {
                        self.chunk(ChunkKind::Meta, &id, notes)?;
                    }
                }
                Ok(is_new)
            }
        }
    }

    fn file(
        &self,
        list: &ChunkList,
        notes: &mut Notes,
        anchor: &dyn Fn(usize) -> Anchor,
    ) -> Result<(), Unmarked> {
        if !list.indirect {
            return self.contents(&list.ids, notes, anchor);
        }
        for id in &list.ids {
            self.chunk(ChunkKind::Meta, id, notes)?;
        }
        if self.is_new(EntryKind::File, list) {
            self.contents(&self.survey.indexed.resolve(list)?, notes, anchor)?;
        }
        Ok(())
    }

    fn contents(
        &self,
        ids: &[ChunkId],
        notes: &mut Notes,
        anchor: &dyn Fn(usize) -> Anchor,
    ) -> Result<(), Unmarked> {
        for (at, id) in ids.iter().enumerate() {
            let row = self.chunk(ChunkKind::Data, id, notes)?;
            if self.current.as_ref().is_some_and(|current| !current.is_set(row)) {
                for place in &notes.found {
                    notes
                        .anchors
                        .entry(place.location.pack)
                        .or_insert_with(|| anchor(at.saturating_mul(1_000_000) / ids.len()));
                }
            }
        }
        Ok(())
    }

    fn is_new(&self, kind: EntryKind, list: &ChunkList) -> bool {
        self.lists.lock().unwrap_or_else(PoisonError::into_inner).insert((kind, list.key(b"")))
    }

    /// Marks a chunk; returns its first row.
    fn chunk(&self, kind: ChunkKind, id: &ChunkId, notes: &mut Notes) -> Result<usize, Unmarked> {
        self.find(kind, id, &mut notes.found).map_err(|Broken| Unmarked::Cache)?;
        let Some(first) = notes.found.first() else {
            return Err(Unmarked::Read(ReadError::Missing { id: *id }));
        };
        if self.seen.set(first.row) {
            for place in &notes.found {
                self.seen.set(place.row);
            }
            if notes.found.iter().all(|place| place.location.pack == first.location.pack) {
                need(&mut notes.needed, &first.location);
            } else {
                self.several.set(first.row);
                self.has_several.store(true, Ordering::Relaxed);
            }
        }
        Ok(first.row)
    }

    /// The existing copies of a chunk, always in the same order.
    pub(super) fn find(&self, kind: ChunkKind, id: &ChunkId, found: &mut Vec<Place>) -> Result<(), Broken> {
        self.places.find(id, found)?;
        found.retain(|Place { location, .. }| {
            let is_stored = self.survey.stored.get(&location.pack) == Some(&location.pack_len);
            location.kind == kind && is_stored && !self.doomed.contains(&location.pack)
        });
        Ok(())
    }
}

fn explain(error: Unmarked, id: &SnapshotId, path: &[u8]) -> CollectError {
    match error {
        Unmarked::Read(source) => {
            let path = if path.is_empty() { "/".into() } else { String::from_utf8_lossy(path).into_owned() };
            match (*id, Box::new(source)) {
                (id, source) if source.kind() == ErrorKind::Damage => {
                    CollectError::Damaged { id, path, source }
                }
                (id, source) => CollectError::Unread { id, path, source },
            }
        }
        Unmarked::Cache => CollectError::Cache,
    }
}

pub(super) fn need(needed: &mut HashMap<PackName, u64>, place: &Location) {
    *needed.entry(place.pack).or_default() += place.stored_share();
}
