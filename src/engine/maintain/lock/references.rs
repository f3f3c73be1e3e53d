//! Determines the packs that each snapshot needs, as a graph of the distinct trees.
//!
//! Each distinct tree is read once, however many snapshots share it, and is stored after its subtrees. A
//! property of all snapshots can then be computed in one pass over the trees.

use std::collections::HashMap;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ChunkId, ChunkKind, PackName, SnapshotId};
use crate::base::limits;
use crate::base::monitor::MonitorEvent;
use crate::base::time::Timestamp;
use crate::maintain::lock::chosen::{ChosenSnapshots, SnapshotFault};
use crate::maintain::lock::extend::ObjectFailure;
use crate::maintain::lock::{LockContext, ObjectLockError};
use crate::repo::layout::host_for_key;
use crate::repo::read::{IndexedRepository, ReadError};
use crate::repo::snapshot::snapshot_key;
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};

/// A distinct tree.
#[derive(Debug, Default)]
struct TreeRefs {
    /// Indices of the packs that this tree and its files need.
    packs: Box<[u32]>,
    /// Indices of the direct subtrees, all smaller than this tree's index.
    subtrees: Box<[u32]>,
    /// Why part of this tree cannot be read.
    fault: Option<String>,
}

/// A snapshot in the graph.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotRoot {
    pub id: SnapshotId,
    pub host: String,
    pub time: Timestamp,
    root: u32,
}

/// A snapshot, the smallest value over its packs, and the reason if it cannot be read.
pub(crate) type SnapshotMinimum<'a, V> = (&'a SnapshotRoot, Option<V>, Option<&'a str>);

/// The packs that snapshots need.
#[derive(Debug, Default)]
pub struct PackReferences {
    trees: Vec<TreeRefs>,
    packs: Vec<PackName>,
    snapshots: Vec<SnapshotRoot>,
    damaged: Vec<SnapshotFault>,
}

/// A directory being walked.
struct RefsFrame {
    key: [u8; 16],
    entries: std::vec::IntoIter<TreeEntry>,
    packs: Vec<u32>,
    subtrees: Vec<u32>,
    fault: Option<String>,
}

struct RefsWalker<'a> {
    repository: &'a IndexedRepository,
    context: &'a LockContext<'a>,
    pack_indices: HashMap<PackName, u32>,
    tree_indices: HashMap<[u8; 16], u32>,
    references: PackReferences,
}

impl PackReferences {
    /// Determines the packs that the `chosen` snapshots need. Damage is recorded for each snapshot; an
    /// error means that the repository cannot be read.
    pub fn of(
        repository: &IndexedRepository,
        chosen: ChosenSnapshots,
        context: &LockContext<'_>,
    ) -> Result<Self, ObjectLockError> {
        let ChosenSnapshots { snapshots, damaged } = chosen;
        let (pack_indices, tree_indices) = (HashMap::new(), HashMap::new());
        let references = PackReferences { damaged, ..PackReferences::default() };
        let mut walker = RefsWalker { repository, context, pack_indices, tree_indices, references };
        context.monitor.event(MonitorEvent::Total { files: snapshots.len() as u64, bytes: 0 });
        for snapshot in &snapshots {
            context.monitor.event(MonitorEvent::CurrentItem(&snapshot.id.short()));
            // `snapshot::decode` rejects a record without a root.
            let root = walker.walk_tree(&snapshot.root.decode().unwrap_or_default())?;
            let (id, host, time) = (snapshot.id, snapshot.host.clone(), snapshot.time);
            walker.references.snapshots.push(SnapshotRoot { id, host, time, root });
            context.monitor.event(MonitorEvent::Advance { files: 1, bytes: 0 });
        }
        Ok(walker.references)
    }

    /// Every pack that any of the snapshots needs.
    pub(crate) fn packs(&self) -> &[PackName] {
        &self.packs
    }

    pub(crate) fn snapshots(&self) -> &[SnapshotRoot] {
        &self.snapshots
    }

    pub(crate) fn damaged(&self) -> &[SnapshotFault] {
        &self.damaged
    }

    /// Returns the packs to keep locked and the snapshots with unreadable parts. If any snapshot has such a
    /// part, all packs in the index are included: the data below an unreadable tree is probably intact, and
    /// must not lose its lock before the tree is repaired.
    pub fn packs_to_lock(
        &self,
        repository: &IndexedRepository,
    ) -> Result<(Vec<PackName>, Vec<ObjectFailure>), ObjectLockError> {
        let damaged = self.damaged.iter().map(|one| (&one.host, &one.id, one.reason.as_str()));
        let minimums = self.min_by_pack(|_| ());
        let faulty = minimums.iter().filter_map(|(one, _, fault)| Some((&one.host, &one.id, (*fault)?)));
        let mut failures = Vec::new();
        for (host, id, reason) in damaged.chain(faulty) {
            let key = if host.is_empty() {
                format!("snapshot {id}")
            } else {
                snapshot_key(&host_for_key(host), id)
            };
            failures.push(ObjectFailure::new(key, reason));
        }
        let mut packs = self.packs.clone();
        if !failures.is_empty() {
            packs.extend(repository.index().live_packs());
            packs.sort_unstable();
            packs.dedup();
        }
        Ok((packs, failures))
    }

    /// For each snapshot, the minimum `value` over the packs that it needs, plus any read fault.
    pub(crate) fn min_by_pack<V: Ord + Copy>(
        &self,
        value: impl Fn(&PackName) -> V,
    ) -> Vec<SnapshotMinimum<'_, V>> {
        let pack_values: Vec<V> = self.packs.iter().map(value).collect();
        let mut minimums: Vec<Option<V>> = Vec::with_capacity(self.trees.len());
        let mut faults: Vec<Option<&str>> = Vec::with_capacity(self.trees.len());
        for tree in &self.trees {
            let own_values = tree.packs.iter().map(|pack| pack_values[*pack as usize]);
            let subtree_minimums = tree.subtrees.iter().filter_map(|tree| minimums[*tree as usize]);
            let lowest = own_values.chain(subtree_minimums).min();
            let fault = tree.subtrees.iter().find_map(|tree| faults[*tree as usize]);
            faults.push(tree.fault.as_deref().or(fault));
            minimums.push(lowest);
        }
        self.snapshots
            .iter()
            .map(|one| (one, minimums[one.root as usize], faults[one.root as usize]))
            .collect()
    }
}

impl RefsWalker<'_> {
    /// The index of the tree `list`, which is walked if it is new.
    fn walk_tree(&mut self, list: &ChunkList) -> Result<u32, ObjectLockError> {
        let mut stack: Vec<RefsFrame> = Vec::new();
        let mut finished = self.enter(list, &mut stack)?;
        loop {
            match (finished.take(), stack.last_mut()) {
                (Some(number), Some(level)) => level.subtrees.push(number),
                (Some(number), None) => return Ok(number),
                (None, _) => {}
            }
            let Some(level) = stack.last_mut() else { return Ok(0) };
            match level.entries.next() {
                None => finished = stack.pop().map(|level| self.leave(level)),
                Some(entry) if entry.kind == EntryKind::Dir => {
                    finished = self.enter(&entry.chunks, &mut stack)?;
                }
                Some(entry) if entry.kind == EntryKind::File => {
                    self.add_list(&entry.chunks, ChunkKind::Data, level)?;
                }
                Some(_) => {}
            }
        }
    }

    /// Enters the tree `list`; returns its index at once if it was seen before or cannot be read.
    fn enter(
        &mut self,
        list: &ChunkList,
        stack: &mut Vec<RefsFrame>,
    ) -> Result<Option<u32>, ObjectLockError> {
        if self.context.interrupt.is_set() {
            return Err(ObjectLockError::Interrupted);
        }
        let key = list.key(b"");
        if let Some(number) = self.tree_indices.get(&key) {
            return Ok(Some(*number));
        }
        let (packs, subtrees, entries) = (Vec::new(), Vec::new(), Vec::new().into_iter());
        let mut frame = RefsFrame { key, entries, packs, subtrees, fault: None };
        if stack.len() >= limits::TREE_DEPTH_MAX {
            frame.fault = Some("a directory is nested too deeply".into());
            return Ok(Some(self.leave(frame)));
        }
        self.add_list(list, ChunkKind::Meta, &mut frame)?;
        match self.repository.read_tree(list) {
            Ok(entries) => frame.entries = entries.into_iter(),
            Err(error) => record_damage(&mut frame, error)?,
        }
        stack.push(frame);
        Ok(None)
    }

    fn leave(&mut self, mut frame: RefsFrame) -> u32 {
        for list in [&mut frame.packs, &mut frame.subtrees] {
            list.sort_unstable();
            list.dedup();
        }
        // The cast is safe: memory would run out long before 2^32 trees.
        let number = self.references.trees.len() as u32;
        self.tree_indices.insert(frame.key, number);
        let (packs, subtrees) = (frame.packs.into_boxed_slice(), frame.subtrees.into_boxed_slice());
        self.references.trees.push(TreeRefs { packs, subtrees, fault: frame.fault });
        number
    }

    /// Records the packs of the chunks in `list`, and of the list itself.
    fn add_list(
        &mut self,
        list: &ChunkList,
        kind: ChunkKind,
        frame: &mut RefsFrame,
    ) -> Result<(), ObjectLockError> {
        if !list.indirect {
            list.ids.iter().for_each(|id| self.add_chunk(kind, id, frame));
            return Ok(());
        }
        list.ids.iter().for_each(|id| self.add_chunk(ChunkKind::Meta, id, frame));
        match self.repository.resolve_chunk_list(list) {
            Ok(ids) => ids.iter().for_each(|id| self.add_chunk(kind, id, frame)),
            Err(error) => record_damage(frame, error)?,
        }
        Ok(())
    }

    fn add_chunk(&mut self, kind: ChunkKind, id: &ChunkId, frame: &mut RefsFrame) {
        let pack = match self.repository.locate(kind, id) {
            Ok(location) => location.pack,
            Err(error) => {
                frame.fault.get_or_insert_with(|| error.to_string());
                return;
            }
        };
        let packs = &mut self.references.packs;
        let number = *self.pack_indices.entry(pack).or_insert_with(|| {
            packs.push(pack);
            // The cast is safe: a repository has far fewer than 2^32 packs.
            (packs.len() - 1) as u32
        });
        if frame.packs.last() != Some(&number) {
            frame.packs.push(number);
        }
    }
}

/// Records damage; any other error ends the walk.
fn record_damage(frame: &mut RefsFrame, error: ReadError) -> Result<(), ObjectLockError> {
    if error.kind() != ErrorKind::Damage {
        return Err(ObjectLockError::Read(error));
    }
    frame.fault.get_or_insert_with(|| error.to_string());
    Ok(())
}
