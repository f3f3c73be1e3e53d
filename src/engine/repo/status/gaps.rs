//! Finds gaps in a host's snapshot chain that indicate a lost snapshot.
//!
//! Only snapshots that no prune has seen yet are checked; the ledger covers the others. A gap is not a loss if a prune
//! deleted the missing record, or if the record is stored but unreadable. Chains are linked by hashes, and sequence
//! numbers show how many snapshots are missing: a snapshot that follows its own machine's last one takes the next
//! number, and any other jumps to the store's time in milliseconds.

use std::collections::{BTreeMap, HashSet};

use crate::base::ids::{ObjectHash, SnapshotId};
use crate::repo::snapshot::{Snapshot, StoredSnapshot};
use crate::repo::status::loss::{self, LossEvidence};
use crate::repo::status::{StatusInputs, readable};
use crate::repo::validity::epoch::Epoch;
use crate::repo::validity::heads::HeadsList;

/// Sequence numbers at or above this value are derived from a timestamp.
const TIME_BASED_SEQUENCE_MIN: u64 = 1_000_000_000_000;
/// Between time-based numbers, a larger difference is another jump, not a count of snapshots.
const STEP_MAX: u64 = 16;

/// The records of one host.
struct HostChain<'a> {
    name: &'a str,
    listed: &'a [&'a StoredSnapshot],
    inputs: &'a StatusInputs,
    /// The readable snapshots that no prune has seen, with their hashes.
    recent: Vec<(&'a Snapshot, ObjectHash)>,
    /// True if a snapshot that the ledger names is missing.
    has_missing_ledger_entry: bool,
}

/// The gaps of the host `name`, whose records are `listed`.
pub(super) fn find<'a>(
    name: &'a str,
    listed: &'a [&'a StoredSnapshot],
    inputs: &'a StatusInputs,
    has_missing_ledger_entry: bool,
) -> Vec<LossEvidence> {
    let is_recent =
        |(snapshot, hash): &(&Snapshot, ObjectHash)| !inputs.records.has_seen(name, snapshot, hash);
    let host = HostChain {
        name,
        listed,
        inputs,
        recent: readable(listed).filter(is_recent).collect(),
        has_missing_ledger_entry,
    };
    let stored: HashSet<ObjectHash> = listed.iter().map(|entry| entry.hash).collect();
    let first = host.first_predecessor();
    // After a fork, several snapshots follow one missing record.
    let mut gaps: BTreeMap<ObjectHash, Vec<&Snapshot>> = BTreeMap::new();
    for &(next, _) in &host.recent {
        if let Some(missing) = next.previous.filter(|hash| !stored.contains(hash))
            && !host.was_collected(next, &missing, first == Some(missing))
        {
            gaps.entry(missing).or_default().push(next);
        }
    }
    let mut unreadable: Vec<SnapshotId> =
        listed.iter().filter(|entry| entry.snapshot.is_err()).map(|entry| entry.id).collect();
    let mut gaps: Vec<Vec<&Snapshot>> = gaps.into_values().collect();
    // Match an unreadable record first with the snapshot that names it as its parent.
    gaps.sort_by_key(|next| (!next[0].parent.is_some_and(|id| unreadable.contains(&id)), next[0].sequence));
    gaps.retain(|next| !host.fill_with_unreadable(next[0], &mut unreadable));
    let mut lost: Vec<&Snapshot> = gaps.into_iter().flatten().collect();
    lost.sort_by_key(|next| (next.sequence, next.id));
    lost.into_iter().map(|next| host.gap_evidence(next)).collect()
}

impl HostChain<'_> {
    fn heads(&self) -> Option<&HeadsList> {
        self.inputs.records.heads.as_ref()
    }

    fn has(&self, id: &SnapshotId) -> bool {
        self.listed.iter().any(|entry| entry.id == *id)
    }

    /// The hash of the record that precedes the first recent snapshot.
    fn first_predecessor(&self) -> Option<ObjectHash> {
        let recent: HashSet<ObjectHash> = self.recent.iter().map(|(_, hash)| *hash).collect();
        let chain_starts =
            self.recent.iter().filter(|(one, _)| one.previous.is_none_or(|hash| !recent.contains(&hash)));
        chain_starts.min_by_key(|(one, _)| (one.time, one.id))?.0.previous
    }

    /// Whether a prune has seen the record `missing`, which precedes `next`. If so, it was deleted, or the ledger
    /// reveals its loss. Unless the prune listed it as deleted, this is possible only for the predecessor of the first
    /// recent snapshot.
    fn was_collected(&self, next: &Snapshot, missing: &ObjectHash, is_first: bool) -> bool {
        let epoch = &self.inputs.records.visibility.epoch;
        if self.inputs.records.has_deleted(missing) {
            return true;
        }
        if next.follows_loss || epoch.settled == 0 || !is_first {
            return false;
        }
        // A backup links to a record that it has just listed. It links to a missing one only if the listing is empty.
        let doom_epoch = epoch.heads.or(epoch.ledger).map_or(epoch.number, |list| list.number);
        let ran_concurrently = epoch.doomed.is_some() || next.epoch <= doom_epoch;
        let prune_saw_none = self.recent.len() == readable(self.listed).count();
        let Some(heads) = self.heads() else { return ran_concurrently || prune_saw_none };
        if (ran_concurrently || prune_saw_none) && next.parent.is_some_and(|id| heads.saw_unreadable(&id)) {
            return true;
        }
        let (highest, previous_sequence) = (heads.highest(self.name), Some(next.sequence.saturating_sub(1)));
        match heads.deletions_from() {
            Some(from) => {
                from > 0 && prune_saw_none && highest >= previous_sequence
                    || self.has_missing_ledger_entry && highest == previous_sequence
            }
            // Only sequence numbers are available, and a jump means nothing if a prune ran concurrently.
            None => {
                highest == previous_sequence
                    || (ran_concurrently || prune_saw_none) && highest > previous_sequence
                    || ran_concurrently && self.gap_width(next).is_none()
            }
        }
    }

    /// How many snapshots before `next` are neither readable nor seen by a prune; `None` if the sequence numbers do not
    /// show that.
    fn gap_width(&self, next: &Snapshot) -> Option<u64> {
        let seen = match self.heads() {
            Some(heads) => heads.highest(self.name).or(heads.is_complete().then_some(0))?,
            None => (self.inputs.records.visibility.epoch.settled == 0).then_some(0)?,
        };
        let lower_sequences =
            readable(self.listed).map(|(one, _)| one.sequence).filter(|one| *one < next.sequence);
        let width = next.sequence.checked_sub(lower_sequences.fold(seen, u64::max))?.checked_sub(1)?;
        (next.sequence < TIME_BASED_SEQUENCE_MIN || width <= STEP_MAX).then_some(width)
    }

    /// Removes from `unreadable` the records that fill the gap before `next`. Returns false, and removes none, if too
    /// few of them fit.
    fn fill_with_unreadable(&self, next: &Snapshot, unreadable: &mut Vec<SnapshotId>) -> bool {
        if unreadable.is_empty() {
            return false;
        }
        let width = self.gap_width(next);
        let needed = usize::try_from(width.unwrap_or(1).max(1)).unwrap_or(usize::MAX);
        let mut candidates: Vec<SnapshotId> =
            unreadable.iter().copied().filter(|id| self.may_precede(id, next, width)).collect();
        candidates.sort_by_key(|id| next.parent != Some(*id));
        candidates.truncate(needed);
        unreadable.retain(|id| candidates.len() < needed || !candidates.contains(id));
        candidates.len() == needed
    }

    /// False if there is evidence that the unreadable record `id` does not belong in the gap before `next`.
    fn may_precede(&self, id: &SnapshotId, next: &Snapshot, width: Option<u64>) -> bool {
        if let Some((_, head)) = self.inputs.local_heads.iter().find(|(_, head)| head.id == *id) {
            return next.previous == Some(head.hash) || width > Some(1) && head.sequence < next.sequence;
        }
        if self.inputs.records.visibility.ledger.contains(id) && self.heads().is_some() {
            // The record is older than every snapshot that no prune has seen.
            return width.map_or(next.parent == Some(*id), |width| width == 0);
        }
        // The parent is the job's previous snapshot. If the parent is gone, it is the missing record.
        next.parent.is_none_or(|parent| self.has(&parent))
    }

    fn gap_evidence(&self, next: &Snapshot) -> LossEvidence {
        let Epoch { settled, number, .. } = self.inputs.records.visibility.epoch;
        // A chain tip from before the last prune may have been deleted by that prune; the ledger covers those.
        let accepted_tips =
            loss::accepted_chain_tips(&self.inputs.known_damage, self.name, &next.id).into_iter();
        let lost_tips =
            accepted_tips.filter(|(epoch, id)| *epoch >= settled && !self.has(id)).map(|(_, id)| id);
        let followed: HashSet<ObjectHash> =
            readable(self.listed).filter_map(|(one, _)| one.previous).collect();
        let tips = self.listed.iter().filter(|entry| !followed.contains(&entry.hash));
        LossEvidence::Gap {
            host: self.name.to_owned(),
            next: next.id,
            lost_tips: lost_tips.collect(),
            tips: tips.map(|end| (end.snapshot.as_ref().map_or(number, |one| one.epoch), end.id)).collect(),
        }
    }
}
