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
    vanished_by_inode: BTreeMap<u64, Vec<u8>>,
    /// The directories from which an entry has vanished since the last scan.
    shrunk_dirs: BTreeSet<Vec<u8>>,
    /// Directories reopened in this rescan, by path.
    reopened: BTreeMap<Vec<u8>, u64>,
    /// The inode numbers of directories that have moved since they were listed.
    moved_dir_inodes: HashSet<u64>,
    /// The entry of `/`, once its tree is stored.
    pub(super) root_entry: Option<(TreeEntry, StatKey)>,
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
        let (dir_path, stat) = (scanned.dir.dir_path(), &scanned.stat);
        let Some(filter) = scanned.filter.as_ref().filter(|_| scanned.contents_excluded.is_none()) else {
            return;
        };
        // Skip directories read from a file system snapshot, which cannot change.
        if dir_path.path() == path {
            self.visited.push(VisitedDir {
                dir_path: dir_path.clone(),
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
        self.vanished_by_inode.insert(ino, join(path, name));
        self.shrunk_dirs.insert(path.to_vec());
    }

    /// Notes that the file `ino` was found, under whatever name.
    pub(super) fn record_found(&mut self, ino: u64) {
        self.vanished_by_inode.remove(&ino);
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
        let (mut changed, unchanged): (Vec<_>, Vec<_>) = visited.partition(VisitedDir::may_have_changed);
        self.rescans.moved_dir_inodes =
            changed.iter().filter(|dir| !dir.still_exists()).map(|dir| dir.ino).collect();
        let was_renamed =
            |dir: &&VisitedDir| self.rescans.moved_dir_inodes.contains(&dir.ino) && dir.still_exists();
        let renamed = unchanged.iter().chain(&changed).filter(was_renamed);
        renamed.for_each(|dir| self.context.tracker.record_renamed(&dir.dir_path.path()));
        drop(unchanged);
        for round in 1..=RESCANS_MAX {
            let shrunk = std::mem::take(&mut self.rescans.shrunk_dirs);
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
                    self.rescans.shrunk_dirs.insert(path.clone());
                }
                let has_shrunk = shrunk.contains(&path);
                frames.extend(self.reopen_if_incomplete(scanned, path, has_shrunk, round == RESCANS_MAX));
            }
            for number in std::mem::take(&mut self.rescans.reopened).into_values() {
                self.decrement_pending(number)?;
            }
            self.process_frames(frames)?;
            if self.rescans.shrunk_dirs.is_empty() {
                break;
            }
        }
        for path in std::mem::take(&mut self.rescans.vanished_by_inode).into_values() {
            self.context.tracker.record_vanished(&path);
        }
        Ok(())
    }

    /// Reopens the directory `path` if it now has an entry that its tree lacks.
    fn reopen_if_incomplete(
        &mut self,
        mut scanned: SourceDir,
        path: Vec<u8>,
        has_shrunk: bool,
        is_last_round: bool,
    ) -> Option<AssemblerFrame<'c>> {
        let stored = self.files_cache.read(&path);
        let Some((record, omitted)) = stored.as_deref().and_then(decode) else {
            if has_shrunk {
                let message = "it changed while it was read, and cannot be rescanned without the files cache";
                self.context.tracker.record_fault(&path, message);
            }
            return None;
        };
        if omitted.excludes_all_others {
            return None;
        }
        let vanished = std::mem::take(&mut scanned.vanished);
        let stored_inodes: BTreeSet<u64> = if vanished.is_empty() {
            BTreeSet::new()
        } else {
            record.entries().map(|old| old.key.ino()).collect()
        };
        let mut has_missing_entries = false;
        for (name, ino) in vanished.iter().filter(|(_, ino)| !stored_inodes.contains(ino)) {
            self.rescans.record_vanished(&path, name, *ino);
            has_missing_entries = true;
        }
        let excluded = scanned.omitted_entries();
        let ignore_inode = self.context.options.ignored_metadata.ignore_inode;
        keep_missing(&mut scanned, &record, &omitted, ignore_inode);
        let is_missed =
            |found: &WalkEntry| self.rescans.vanished_by_inode.contains_key(&found.listed.stat.ino);
        has_missing_entries = if is_last_round {
            has_missing_entries || scanned.entries.iter().any(is_missed)
        } else {
            !scanned.entries.is_empty()
        };
        if !has_missing_entries {
            return None;
        }
        let number = self.reopen(&path)?;
        let node = self.nodes.get_mut(&number)?;
        if is_last_round {
            let message = "some of its entries kept being renamed and were not backed up";
            node.omitted =
                OmittedEntries { rules: node.omitted.rules.take(), ..OmittedEntries::everything() };
            node.entry.fault = Some(message.into());
            self.context.tracker.record_fault(&path, message);
            return None;
        }
        for WalkEntry { listed, .. } in &scanned.entries {
            if listed.stat.kind == FileKind::Dir && self.rescans.moved_dir_inodes.contains(&listed.stat.ino) {
                self.context.tracker.record_renamed(&join(&path, &listed.name));
            }
        }
        node.omitted.excluded.extend(excluded.excluded);
        scanned.entries.retain(|found| drop_old_entry(node.slots.unencoded_mut(), &found.listed.name));
        node.pending_count += 1;
        scanned.dir.close_if_over_limit();
        let old = self.context.files_cache.and_then(|catalogue| catalogue.directory(&path));
        let old = old.map(|old| old.entries()).unwrap_or_default();
        Some(AssemblerFrame { node: number, scanned, old_entries: old })
    }

    /// Recreates nodes for the stored directory `path` and its ancestors, and returns its node number. The
    /// caller must close the nodes afterwards.
    fn reopen(&mut self, path: &[u8]) -> Option<u64> {
        if let Some(number) = self.rescans.reopened.get(path) {
            return Some(*number);
        }
        let stored = self.files_cache.read(path)?;
        let (record, omitted) = decode(&stored)?;
        let slots = record.entries().map(|old| EntrySlot {
            name: old.name.to_vec(),
            key: old.key,
            is_trusted: !old.reusable_line.is_empty(),
            state: EntryState::Stored(old.stored_line.to_vec()),
        });
        let slots = DirSlots::from_sorted(slots.collect());
        let (parent, entry, key) = if path == b"/" {
            let (entry, key) = self.rescans.root_entry.take()?;
            self.root = None;
            (None, entry, key)
        } else {
            let slash = path.iter().rposition(|byte| *byte == b'/')?;
            let number = self.reopen(&path[..slash.max(1)])?;
            let parent_node = self.nodes.get_mut(&number)?;
            let name = &path[slash + 1..];
            let index = parent_node
                .slots
                .unencoded_mut()
                .binary_search_by(|slot| slot.name.as_slice().cmp(name))
                .ok()?;
            let EntryState::Stored(line) = &parent_node.slots[index].state else { return None };
            let entry = decode_entry(line, 1).ok()?;
            parent_node.slots[index].state = EntryState::Pending;
            parent_node.pending_count += 1;
            (Some((number, index)), entry, parent_node.slots[index].key)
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
            omitted,
            pending_count: pending,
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
fn drop_old_entry(slots: &mut [EntrySlot<'_>], name: &[u8]) -> bool {
    let Ok(at) = slots.binary_search_by(|slot| slot.name.as_slice().cmp(name)) else { return true };
    if matches!(slots[at].state, EntryState::Pending) {
        return false;
    }
    slots[at].state = EntryState::Vanished;
    true
}

/// Decodes a directory's record and its list of omitted entries.
fn decode(stored: &[u8]) -> Option<(DirRecord<'_>, OmittedEntries)> {
    let record = DirRecord::decode(stored)?;
    let (_, omitted) = decode_directory(record.omitted_line).ok()?;
    Some((record, omitted))
}

/// Removes from `scanned` the entries that the tree of `record` already contains, under any name.
fn keep_missing(
    scanned: &mut SourceDir,
    record: &DirRecord<'_>,
    omitted: &OmittedEntries,
    ignore_inode: bool,
) {
    let mut stored_entries = SpillVec::<EntryRecord<'_>>::default();
    stored_entries.extend(record.entries());
    let is_listed = |name: &[u8]| {
        scanned.entries.binary_search_by(|found| found.listed.name.as_slice().cmp(name)).is_ok()
    };
    // Renamed files are skipped. A renamed directory is backed up again under its new name, because the
    // rename may have hidden part of its contents.
    let renamed: BTreeMap<u64, &StatKey> = stored_entries
        .iter()
        .filter(|old| !is_listed(old.name))
        .map(|old| (old.key.ino(), &old.key))
        .collect();
    scanned.entries.retain(|WalkEntry { listed, .. }| {
        let key = StatKey::of(&listed.stat);
        let same_name = stored_entries.binary_search_by(|old| old.name.cmp(&listed.name)).ok();
        let is_stored = same_name.is_some_and(|at| ignore_inode || stored_entries[at].key.ino() == key.ino());
        let is_renamed = listed.stat.kind != FileKind::Dir
            && renamed.get(&key.ino()).is_some_and(|old| old.is_renamed(&key));
        !is_stored && !is_renamed && !omitted.covers(&listed.name)
    });
    scanned.entries.shrink_to_fit();
}
