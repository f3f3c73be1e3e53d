//! Rescans that find files renamed or moved during the backup.
//!
//! The walk misses a file that is renamed between being listed and being read, or moved into a directory that
//! was already listed. This happens to mail marked as read, rotated logs and whole directories. Every such
//! move changes a directory's timestamps, so after the walk each directory with changed timestamps is listed
//! again, and anything missing is added. If entries keep vanishing, the directory is listed a few more times;
//! if it never settles, its tree is marked incomplete and the snapshot is partial.
//!
//! The trees of the directory and its ancestors are already stored by then, so they are rebuilt from the lines in the
//! files cache.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use crate::backup::assemble::Assembler;
use crate::backup::error::BackupError;
use crate::backup::frames::{AssemblerFrame, DirNode};
use crate::backup::pieces::SlotId;
use crate::backup::trees::{DirSlots, EntrySlot, EntryState};
use crate::base::time::Timestamp;
use crate::filter::DirFilter;
use crate::repo::tree::{OmittedEntries, TreeEntry, decode_directory, decode_entry};
use crate::sources::files_cache::{DirRecord, EntryRecord, StatKey};
use crate::sources::list::join;
use crate::sources::scanned::{SourceDir, WalkEntry};
use crate::sys::capabilities::times::is_settled;
use crate::sys::path::SharedPath;
use crate::sys::spill_vec::SpillVec;
use crate::sys::stat::{FileKind, Stat};

/// Maximum number of rescans of a directory.
const RESCANS_MAX: usize = 10;

/// The state of the rescans.
#[derive(Default)]
pub(super) struct Rescans {
    /// The directories that were listed.
    visited: Vec<VisitedDir>,
    /// Entries that vanished and have not been found since, by inode number.
    missed: BTreeMap<u64, Vec<u8>>,
    /// The directories from which an entry has vanished since the last scan.
    shrunk: BTreeSet<Vec<u8>>,
    /// Directories reopened in this rescan, by path.
    reopened: BTreeMap<Vec<u8>, u64>,
    /// The inode numbers of directories that have moved since they were listed.
    gone: HashSet<u64>,
    /// The entry of `/`, once its tree is stored.
    pub(super) top: Option<(TreeEntry, StatKey)>,
}

/// A directory as it was when it was listed.
struct VisitedDir {
    dir_path: SharedPath,
    filter: Arc<DirFilter>,
    ino: u64,
    mtime: Timestamp,
    ctime: Timestamp,
    /// Whether any change after the listing is sure to alter the directory's timestamps.
    is_settled: bool,
}

impl VisitedDir {
    fn may_have_changed(&self) -> bool {
        let is_same = |stat: Stat| {
            (stat.ino, stat.mtime, stat.ctime) == (self.ino, self.mtime, self.ctime) && self.is_settled
        };
        !Stat::of_path(&self.dir_path.path()).is_ok_and(is_same)
    }

    fn still_exists(&self) -> bool {
        Stat::of_path(&self.dir_path.path()).is_ok_and(|stat| stat.ino == self.ino)
    }
}

impl Rescans {
    /// Records the state in which the directory `path` was listed.
    pub(super) fn visit(&mut self, scanned: &SourceDir, path: &[u8]) {
        let (place, stat) = (scanned.dir.dir_path(), &scanned.stat);
        let Some(filter) = scanned.filter.as_ref().filter(|_| scanned.contents_excluded.is_none()) else {
            return;
        };
        // Skip directories read from a file system snapshot, which cannot change.
        if place.path() == path {
            self.visited.push(VisitedDir {
                dir_path: place.clone(),
                filter: Arc::clone(filter),
                ino: stat.ino,
                mtime: stat.mtime,
                ctime: stat.ctime,
                is_settled: is_settled(scanned.stat_time, stat),
            });
        }
    }

    /// Notes that `name` has vanished from the directory `path`.
    pub(super) fn record_vanished(&mut self, path: &[u8], name: &[u8], ino: u64) {
        self.missed.insert(ino, join(path, name));
        self.shrunk.insert(path.to_vec());
    }

    /// Notes that the file `ino` was found, under whatever name.
    pub(super) fn record_found(&mut self, ino: u64) {
        self.missed.remove(&ino);
    }
}

impl<'c> Assembler<'_, '_, 'c> {
    /// Notes that the entry listed for `slot` has vanished.
    pub(super) fn record_vanished(&mut self, slot: SlotId) {
        if let Some(node) = self.nodes.get(&slot.0) {
            let missing = &node.slots[slot.1];
            self.rescans.record_vanished(&node.path, &missing.name, missing.key.ino());
        }
    }

    /// Adds whatever was renamed or moved since its directory was listed.
    pub(super) fn rescan(&mut self) -> Result<(), BackupError> {
        // No rescan after a pause: the paused writers renamed nothing, and later changes are not part of that point in
        // time.
        let visited = std::mem::take(&mut self.rescans.visited).into_iter().filter(|_| self.copies.is_none());
        let (mut changed, steady): (Vec<_>, Vec<_>) = visited.partition(VisitedDir::may_have_changed);
        self.rescans.gone = changed.iter().filter(|dir| !dir.still_exists()).map(|dir| dir.ino).collect();
        let again = |dir: &&VisitedDir| self.rescans.gone.contains(&dir.ino) && dir.still_exists();
        let renamed = steady.iter().chain(&changed).filter(again);
        renamed.for_each(|dir| self.context.tracker.renamed(&dir.dir_path.path()));
        drop(steady);
        for round in 1..=RESCANS_MAX {
            let shrunk = std::mem::take(&mut self.rescans.shrunk);
            if round > 1 {
                changed.append(&mut self.rescans.visited);
                changed.retain(|dir| shrunk.contains(&dir.dir_path.path()));
            }
            let mut frames = Vec::new();
            for dir in &changed {
                self.check_stopped()?;
                // If the directory itself has vanished, its parent has changed as well.
                let Ok(scanned) = self.context.walk.list_again(&dir.dir_path, &dir.filter) else { continue };
                let path = dir.dir_path.path();
                // A file renamed while a large directory is being listed may appear under neither name.
                if Stat::of_path(&path).is_ok_and(|now| now.ctime != scanned.stat.ctime) {
                    self.rescans.shrunk.insert(path.clone());
                }
                let has_shrunk = shrunk.contains(&path);
                frames.extend(self.compare(scanned, path, has_shrunk, round == RESCANS_MAX));
            }
            for number in std::mem::take(&mut self.rescans.reopened).into_values() {
                self.close(number)?;
            }
            self.process_frames(frames)?;
            if self.rescans.shrunk.is_empty() {
                break;
            }
        }
        for path in std::mem::take(&mut self.rescans.missed).into_values() {
            self.context.tracker.vanished(&path);
        }
        Ok(())
    }

    /// Reopens the directory `path` if it now has an entry that its tree lacks.
    fn compare(
        &mut self,
        mut scanned: SourceDir,
        path: Vec<u8>,
        has_shrunk: bool,
        is_last: bool,
    ) -> Option<AssemblerFrame<'c>> {
        let stored = self.files_cache.read(&path);
        let Some((record, left_out)) = stored.as_deref().and_then(decode) else {
            if has_shrunk {
                let what = "it changed while it was read, and cannot be rescanned without the files cache";
                self.context.tracker.fault(&path, what);
            }
            return None;
        };
        if left_out.rest {
            return None;
        }
        let vanished = std::mem::take(&mut scanned.vanished);
        let had: BTreeSet<u64> = if vanished.is_empty() {
            BTreeSet::new()
        } else {
            record.entries().map(|old| old.key.ino()).collect()
        };
        let mut lacks = false;
        for (name, ino) in vanished.iter().filter(|(_, ino)| !had.contains(ino)) {
            self.rescans.record_vanished(&path, name, *ino);
            lacks = true;
        }
        let excluded = scanned.left_out();
        let ignore_inode = self.context.options.leniency.ignore_inode;
        keep_missing(&mut scanned, &record, &left_out, ignore_inode);
        let is_missed = |found: &WalkEntry| self.rescans.missed.contains_key(&found.listed.stat.ino);
        lacks = if is_last {
            lacks || scanned.entries.iter().any(is_missed)
        } else {
            !scanned.entries.is_empty()
        };
        if !lacks {
            return None;
        }
        let number = self.reopen(&path)?;
        let node = self.nodes.get_mut(&number)?;
        if is_last {
            let what = "some of its entries kept being renamed and were not backed up";
            node.left_out =
                OmittedEntries { rules: node.left_out.rules.take(), ..OmittedEntries::everything() };
            node.entry.fault = Some(what.into());
            self.context.tracker.fault(&path, what);
            return None;
        }
        for WalkEntry { listed, .. } in &scanned.entries {
            if listed.stat.kind == FileKind::Dir && self.rescans.gone.contains(&listed.stat.ino) {
                self.context.tracker.renamed(&join(&path, &listed.name));
            }
        }
        node.left_out.names.extend(excluded.names);
        scanned.entries.retain(|found| replace(node.slots.open(), &found.listed.name));
        node.pending += 1;
        scanned.dir.close_if_over_limit();
        let old = self.context.files_cache.and_then(|catalogue| catalogue.directory(&path));
        let old = old.map(|old| old.entries()).unwrap_or_default();
        Some(AssemblerFrame { node: number, scanned, old })
    }

    /// Recreates nodes for the stored directory `path` and its ancestors, and returns its node number. The
    /// caller must close the nodes afterwards.
    fn reopen(&mut self, path: &[u8]) -> Option<u64> {
        if let Some(number) = self.rescans.reopened.get(path) {
            return Some(*number);
        }
        let stored = self.files_cache.read(path)?;
        let (record, left_out) = decode(&stored)?;
        let slots = record.entries().map(|old| EntrySlot {
            name: old.name.to_vec(),
            key: old.key,
            trusted: !old.line.is_empty(),
            state: EntryState::Stored(old.stored.to_vec()),
        });
        let slots = DirSlots::of(slots.collect());
        let (parent, entry, key) = if path == b"/" {
            let (entry, key) = self.rescans.top.take()?;
            self.root = None;
            (None, entry, key)
        } else {
            let slash = path.iter().rposition(|byte| *byte == b'/')?;
            let number = self.reopen(&path[..slash.max(1)])?;
            let above = self.nodes.get_mut(&number)?;
            let name = &path[slash + 1..];
            let at = above.slots.open().binary_search_by(|slot| slot.name.as_slice().cmp(name)).ok()?;
            let EntryState::Stored(line) = &above.slots[at].state else { return None };
            let entry = decode_entry(line, 1).ok()?;
            above.slots[at].state = EntryState::Pending;
            above.pending += 1;
            (Some((number, at)), entry, above.slots[at].key)
        };
        let (path, pending) = (path.to_vec(), 1);
        let number = self.next_node;
        self.next_node += 1;
        self.rescans.reopened.insert(path.clone(), number);
        let node = DirNode {
            parent,
            path,
            entry,
            key,
            slots,
            left_out,
            pending,
            old: None,
            is_unchanged: false,
            old_line: None,
        };
        self.nodes.insert(number, node);
        Some(number)
    }
}

/// Drops the old entry `name` from `slots` to make way for a new one. Returns false if the entry is a
/// directory that was reopened separately.
fn replace(slots: &mut [EntrySlot<'_>], name: &[u8]) -> bool {
    let Ok(at) = slots.binary_search_by(|slot| slot.name.as_slice().cmp(name)) else { return true };
    if matches!(slots[at].state, EntryState::Pending) {
        return false;
    }
    slots[at].state = EntryState::Gone;
    true
}

/// Decodes a directory's record and its list of omitted entries.
fn decode(stored: &[u8]) -> Option<(DirRecord<'_>, OmittedEntries)> {
    let record = DirRecord::decode(stored)?;
    let (_, left_out) = decode_directory(record.left_out).ok()?;
    Some((record, left_out))
}

/// Removes from `scanned` the entries that the tree of `record` already contains, under any name.
fn keep_missing(
    scanned: &mut SourceDir,
    record: &DirRecord<'_>,
    left_out: &OmittedEntries,
    ignore_inode: bool,
) {
    let mut had = SpillVec::<EntryRecord<'_>>::default();
    had.extend(record.entries());
    let has = |name: &[u8]| {
        scanned.entries.binary_search_by(|found| found.listed.name.as_slice().cmp(name)).is_ok()
    };
    // Renamed files are skipped. A renamed directory is backed up again under its new name, because the
    // rename may have hidden part of its contents.
    let renamed: BTreeMap<u64, &StatKey> =
        had.iter().filter(|old| !has(old.name)).map(|old| (old.key.ino(), &old.key)).collect();
    scanned.entries.retain(|WalkEntry { listed, .. }| {
        let key = StatKey::of(&listed.stat);
        let same_name = had.binary_search_by(|old| old.name.cmp(&listed.name)).ok();
        let is_taken = same_name.is_some_and(|at| ignore_inode || had[at].key.ino() == key.ino());
        let is_renamed = listed.stat.kind != FileKind::Dir
            && renamed.get(&key.ino()).is_some_and(|old| old.is_renamed(&key));
        !is_taken && !is_renamed && !left_out.covers(&listed.name)
    });
    scanned.entries.shrink_to_fit();
}
