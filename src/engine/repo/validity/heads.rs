//! The heads list: the highest sequence number that prunes have seen for each host, and the records that recent prunes
//! deleted. For a store that returns after years, it also keeps every earlier epoch record's hash, every deleted
//! snapshot's id and every decision's key. They are in this list because every release copies the entries that it does not know.
//!
//! After a prune, a snapshot that it deleted looks like one that was lost before it: both are missing and void.
//! `repo::status` tells them apart by this list. Some writers update only the hosts' entries and copy the others
//! unchanged, so the list also records the range of epochs for which its deletions are complete.

use std::collections::HashMap;

use crate::base::ids::{ObjectHash, SnapshotId};
use crate::repo::validity::decisions::{self, Decision};
use crate::repo::validity::epoch::Epoch;
use crate::repo::validity::epoch_store::{self, EpochError};
use crate::store::client::Client;

// No host has any of these names.
/// The entry that holds the epoch from which the hosts' entries are complete.
const COMPLETE_FROM: &str = "";
/// The entry that holds the lowest `epoch` of snapshots whose deletion the list is sure to show.
const DELETIONS_FROM: &str = "deletions from";
/// The entry that holds `settled` of the last prune that listed its deletions.
const DELETIONS_UNTIL: &str = "deletions until";
/// The entry that shows that a prune has named the decisions that it knew.
const DECISIONS_NAMED: &str = "decisions named";

/// Marks the entry of a deleted record. The other bits are `settled` of the prune that deleted it.
const DELETED_BIT: u64 = 1 << 63;
/// A deletion stays listed for this many epoch records: eight prunes.
const DELETIONS_KEPT: u64 = 32;

#[derive(Clone, Debug)]
pub(crate) struct HeadsList {
    /// Values keyed by the hash of a name: a host name as in object keys, an unreadable snapshot's id, or one of the
    /// constants above.
    entries: HashMap<[u8; 8], u64>,
    /// `settled` of the epoch record that names the list.
    settled: u64,
}

fn hash(name: &str) -> [u8; 8] {
    blake3::hash(name.as_bytes()).as_bytes().as_chunks::<8>().0[0]
}

fn deleted_name(record: &ObjectHash) -> String {
    format!("deleted {record}")
}

fn ancestor_name(record: &ObjectHash) -> String {
    format!("ancestor {record}")
}

fn discarded_name(id: &SnapshotId) -> String {
    format!("discarded {id}")
}

impl HeadsList {
    /// A new list, with no record of the snapshots that prunes up to `epoch` have deleted.
    pub(in crate::repo) fn begin(epoch: &Epoch) -> Self {
        Self { entries: [(hash(COMPLETE_FROM), epoch.settled)].into(), settled: epoch.settled }
    }

    /// The list of `epoch`; `None` if it has none, or the list is lost.
    pub(in crate::repo) fn read(client: &Client, epoch: &Epoch) -> Result<Option<Self>, EpochError> {
        let entries = match epoch.heads.map(|name| epoch_store::read_list(client, &name)) {
            Some(Err(error)) if error.is_loss() => return Ok(None),
            Some(entries) => entries?,
            None => return Ok(None),
        };
        let halves = entries.iter().map(|entry| entry.as_chunks::<8>().0);
        let entries = halves.map(|half| (half[0], u64::from_be_bytes(half[1]))).collect();
        Ok(Some(Self { entries, settled: epoch.settled }))
    }

    fn entry(&self, name: &str) -> Option<u64> {
        self.entries.get(&hash(name)).copied()
    }

    /// The highest sequence number that a prune has seen for `host`.
    pub(in crate::repo) fn highest(&self, host: &str) -> Option<u64> {
        self.entry(host)
    }

    /// Whether the hosts' entries go back to the first prune.
    pub(in crate::repo) fn is_complete(&self) -> bool {
        self.entry(COMPLETE_FROM) == Some(0)
    }

    /// Whether a prune has seen the snapshot `id`, and could not read it.
    pub(in crate::repo) fn saw_unreadable(&self, id: &SnapshotId) -> bool {
        self.entry(&id.to_string()).is_some()
    }

    /// False if no prune can have seen the snapshot `id`, whose backup began in `epoch`.
    pub(in crate::repo) fn covers(&self, host: &str, id: &SnapshotId, sequence: u64, epoch: u64) -> bool {
        self.highest(host) >= Some(sequence)
            || self.entry(COMPLETE_FROM) > Some(epoch)
            || self.saw_unreadable(id)
    }

    /// Whether a recent prune deleted the record with this hash.
    pub(in crate::repo) fn has_deleted(&self, record: &ObjectHash) -> bool {
        self.entry(&deleted_name(record)).is_some()
    }

    /// The lowest `epoch` of snapshots for which [`Self::has_deleted`] misses no deletion; `None` if the last prune did
    /// not list its deletions.
    pub(in crate::repo) fn deletions_from(&self) -> Option<u64> {
        self.entry(DELETIONS_FROM).filter(|_| self.entry(DELETIONS_UNTIL) == Some(self.settled))
    }

    /// Turns this into the list of the next prune, which sets `settled`, and drops old deletions.
    pub(in crate::repo) fn advance(&mut self, settled: u64) {
        let oldest = settled.saturating_sub(DELETIONS_KEPT);
        let from = self.deletions_from().unwrap_or(self.settled).max(oldest);
        self.entries.retain(|_, value| value.checked_sub(DELETED_BIT).is_none_or(|since| since > oldest));
        self.entries.extend([(hash(DELETIONS_FROM), from), (hash(DELETIONS_UNTIL), settled)]);
        self.settled = settled;
    }

    pub(in crate::repo) fn record_sequence(&mut self, host: &str, sequence: u64) {
        let highest = self.entries.entry(hash(host)).or_default();
        *highest = sequence.max(*highest);
    }

    /// Records a snapshot whose sequence number cannot be read.
    pub(in crate::repo) fn record_unreadable(&mut self, id: &SnapshotId) {
        self.record_sequence(&id.to_string(), 0);
    }

    /// Records that this prune deletes the record with this hash.
    pub(in crate::repo) fn record_deleted(&mut self, record: &ObjectHash) {
        self.record_sequence(&deleted_name(record), DELETED_BIT | self.settled);
    }

    /// Records for ever that the snapshot `id` was deleted on purpose.
    pub(in crate::repo) fn record_discarded(&mut self, id: &SnapshotId) {
        self.record_sequence(&discarded_name(id), 0);
    }

    pub(in crate::repo) fn has_discarded(&self, id: &SnapshotId) -> bool {
        self.entry(&discarded_name(id)).is_some()
    }

    /// Records for ever that a prune has known `decisions`, which it may delete.
    pub(in crate::repo) fn record_decisions(&mut self, decisions: &[Decision]) {
        self.record_sequence(DECISIONS_NAMED, 0);
        decisions.iter().for_each(|one| self.record_sequence(&decisions::name_of(&one.name), 0));
    }

    /// Whether no prune has known the decision at `key`, as far as the list tells.
    pub(in crate::repo) fn has_missed_decision(&self, key: &str) -> bool {
        self.entry(DECISIONS_NAMED).is_some() && self.entry(key).is_none()
    }

    /// Whether the epoch record with this hash precedes the one that names this list.
    pub(in crate::repo) fn has_ancestor(&self, record: &ObjectHash) -> bool {
        self.entry(&ancestor_name(record)).is_some()
    }

    /// The list of a record that follows two histories, and sets `settled`.
    pub(in crate::repo) fn unite(mut self, other: Self, settled: u64) -> Self {
        let from = [&self, &other].map(|list| list.deletions_from().unwrap_or(list.settled));
        for (name, value) in other.entries {
            self.entries.entry(name).and_modify(|own| *own = value.max(*own)).or_insert(value);
        }
        self.entries.extend([(hash(DELETIONS_FROM), from[0].max(from[1])), (hash(DELETIONS_UNTIL), settled)]);
        Self { settled, ..self }
    }

    /// Stores the list with the ancestors of the unwritten record `epoch`, and returns that record with the list.
    pub(crate) fn attach_to(mut self, client: &Client, mut epoch: Epoch) -> Result<Epoch, EpochError> {
        epoch.previous.iter().for_each(|record| self.record_sequence(&ancestor_name(record), 0));
        // The direct predecessor stays, so that a store that has missed one record is judged without the list.
        epoch.previous = Vec::from_iter(epoch.previous.pop());
        let entry = |(name, value): (&[u8; 8], &u64)| {
            (u128::from(u64::from_be_bytes(*name)) << 64 | u128::from(*value)).to_be_bytes()
        };
        let heads = epoch_store::write_list(client, epoch.number, self.entries.iter().map(entry).collect())?;
        Ok(Epoch { heads: Some(heads), ..epoch })
    }
}
