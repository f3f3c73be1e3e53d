//! Determines the status of every snapshot: visible, forgotten, void, revoked, unreadable or lost.
//!
//! [`SnapshotStatuses::of`] is a pure function of its inputs, which a submodule collects. A missing snapshot can be detected in
//! four ways: the ledger or a protection names it, its successor holds its hash, its index segments announce it, or the
//! machine that made it has a local record of it. If a pruned snapshot cannot be distinguished from a lost one, it
//! counts as lost, because keeping garbage is cheap. Deleting from the repository requires a prune permit, which is
//! refused while there is a loss.

mod commit_markers;
pub mod compute;
pub mod freshness;
mod gaps;
pub(crate) mod loss;
pub mod permit;
pub mod protections;
pub(crate) mod records;
pub mod retained;

use std::collections::BTreeSet;
use std::collections::{BTreeMap, HashSet};

use crate::base::ids::{ObjectHash, SnapshotId};
use crate::repo::read::damage::KnownDamage;
use crate::repo::remedy::Remedy;
use crate::repo::snapshot::local_heads::ChainHead;
use crate::repo::snapshot::{Snapshot, StoredSnapshot};
use crate::repo::status::commit_markers::CommitMarkers;
use crate::repo::status::loss::{LossEvidence, SnapshotLoss};
use crate::repo::status::records::ValidityRecords;
use crate::repo::validity::visible::Visibility;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SnapshotStatus {
    /// Stored, readable and shown.
    Visible,
    /// Hidden by a decision, which can be undone until a prune makes the snapshot void.
    Forgotten,
    /// Permanently discarded or invalidated by a prune.
    Void,
    /// Signed by a key that was removed before the snapshot was seen. A user can still accept it.
    Revoked,
    /// Stored and not forgotten, but unreadable, so the data that it needs is unknown.
    Unreadable,
    /// Missing, or missing during a prune, without having been deliberately deleted.
    Lost,
}

/// All that is known about the snapshots of a repository.
#[derive(Debug, Default)]
pub(crate) struct StatusInputs {
    /// The heads that this machine remembers, by host. Read first.
    pub local_heads: Vec<(String, ChainHead)>,
    /// The snapshots that this machine has seen protected. Read first too.
    pub protected: BTreeSet<SnapshotId>,
    pub records: ValidityRecords,
    pub commit_markers: CommitMarkers,
    /// The stored snapshots. Listed after the records were read.
    pub listed: Vec<StoredSnapshot>,
    /// Holds the losses that a user has accepted.
    pub known_damage: KnownDamage,
}

#[derive(Debug)]
pub struct SnapshotStatuses {
    inputs: StatusInputs,
    losses: Vec<SnapshotLoss>,
}

impl SnapshotStatuses {
    fn of(inputs: StatusInputs) -> Self {
        let stored: HashSet<SnapshotId> = inputs.listed.iter().map(|entry| entry.id).collect();
        let mut expected: Vec<SnapshotId> = inputs.records.expected().difference(&stored).copied().collect();
        expected.sort_unstable();
        let has_missing_ledger_entry =
            expected.iter().any(|id| inputs.records.visibility.ledger.contains(id));
        let mut evidence_list: Vec<LossEvidence> =
            expected.into_iter().map(|id| LossEvidence::Expected { id }).collect();
        let mut hosts: BTreeMap<&str, Vec<&StoredSnapshot>> = BTreeMap::new();
        for entry in &inputs.listed {
            hosts.entry(&entry.host).or_default().push(entry);
        }
        for (host, listed) in &hosts {
            evidence_list.extend(gaps::find(host, listed, &inputs, has_missing_ledger_entry));
        }
        for (host, head) in &inputs.local_heads {
            // A case-insensitive share has one folder for all spellings of a name.
            let matching_hosts = hosts.iter().filter(|(name, _)| name.eq_ignore_ascii_case(host));
            let listed: Vec<&StoredSnapshot> =
                matching_hosts.flat_map(|(_, listed)| listed.iter().copied()).collect();
            evidence_list.extend(lost_head(host, head, &listed, &inputs.records));
        }
        let mut from_index = inputs.commit_markers.losses(&inputs.records, &inputs.listed);
        from_index
            .retain(|trace| !trace.is_duplicate_of(&evidence_list, &inputs.listed, &inputs.known_damage));
        evidence_list.extend(
            from_index.into_iter().map(|trace| trace.or_accepted_gap(&inputs.listed, &inputs.known_damage)),
        );
        let unprotected = protections::lost(&inputs.records, &inputs.listed, &inputs.protected);
        evidence_list.extend(unprotected.into_iter().map(|id| LossEvidence::Protection { id }));
        let losses =
            evidence_list.into_iter().map(|trace| SnapshotLoss::new(trace, &inputs.known_damage)).collect();
        Self { inputs, losses }
    }

    /// All detected losses, accepted or not. One snapshot may appear several times.
    pub(crate) fn losses(&self) -> &[SnapshotLoss] {
        &self.losses
    }

    /// The losses that nobody has accepted.
    pub fn unaccepted_losses(&self) -> impl Iterator<Item = &SnapshotLoss> {
        self.losses.iter().filter(|loss| !loss.is_accepted)
    }

    /// The snapshots whose protection is lost, if nobody has accepted that.
    fn unprotected(&self) -> impl Iterator<Item = SnapshotId> {
        self.unaccepted_losses().filter_map(|loss| {
            if let LossEvidence::Protection { id } = loss.evidence { Some(id) } else { None }
        })
    }

    /// The snapshots that the epoch record and the local state must list as protected from now on.
    pub(crate) fn protected(&self) -> BTreeSet<SnapshotId> {
        let Visibility { epoch, decisions, .. } = self.visibility();
        let mut all = decisions.protected(epoch.time);
        all.retain(|id, _| !decisions.is_forgotten(id));
        all.into_keys().chain(self.unprotected()).collect()
    }

    /// The stored records with their statuses, oldest first; unreadable ones at the end.
    pub(crate) fn stored(&self) -> impl Iterator<Item = (&StoredSnapshot, SnapshotStatus)> {
        self.inputs.listed.iter().map(|entry| (entry, self.inputs.records.status_of(entry)))
    }

    /// The readable snapshots with this status, oldest first.
    pub(crate) fn snapshots(&self, wanted: SnapshotStatus) -> impl Iterator<Item = &Snapshot> {
        self.stored().filter(move |(_, status)| *status == wanted).flat_map(|(entry, _)| &entry.snapshot)
    }

    /// True if no record is stored, and no prune is deleting packs. Any data then belongs to backups that never
    /// finished, or all records are lost.
    pub(crate) fn has_no_records(&self) -> bool {
        self.inputs.listed.is_empty() && self.visibility().epoch.doomed.is_none()
    }

    /// The next step towards discarding the unreadable snapshot `id`. A protection must be released first, because it
    /// overrides `forget`.
    pub(crate) fn remedy_for_unreadable(&self, id: SnapshotId) -> Remedy {
        let Visibility { epoch, decisions, .. } = self.visibility();
        if decisions.protected(epoch.time).contains_key(&id) {
            Remedy::Release { snapshot: id }
        } else {
            Remedy::forget(id)
        }
    }

    /// Whether a recent prune deleted the record with this hash.
    pub(crate) fn has_deleted(&self, record: &ObjectHash) -> bool {
        self.inputs.records.has_deleted(record)
    }

    pub(crate) fn visibility(&self) -> &Visibility {
        &self.inputs.records.visibility
    }

    /// Returns the records that were read, so that they can be reused.
    pub(crate) fn into_listed(self) -> Vec<StoredSnapshot> {
        self.inputs.listed
    }
}

/// Returns the evidence of loss if the locally recorded `head` is lost. `listed` holds the records of its host.
fn lost_head(
    host: &str,
    head: &ChainHead,
    listed: &[&StoredSnapshot],
    records: &ValidityRecords,
) -> Option<LossEvidence> {
    // An unreadable record has a status of its own; a readable one with another hash is a replacement.
    let is_head =
        |entry: &&StoredSnapshot| entry.id == head.id && (entry.hash == head.hash || entry.snapshot.is_err());
    if records.status_of_head(host, head, listed.iter().any(is_head)) != SnapshotStatus::Lost {
        return None;
    }
    let followers = readable(listed).filter(|(one, _)| one.previous == Some(head.hash));
    Some(LossEvidence::Head {
        host: host.to_owned(),
        id: head.id,
        followers: followers.map(|(one, _)| one.id).collect(),
    })
}

/// The readable snapshots among `listed`, each with the hash of its record.
fn readable<'a>(listed: &[&'a StoredSnapshot]) -> impl Iterator<Item = (&'a Snapshot, ObjectHash)> {
    listed.iter().copied().filter_map(|entry| Some((entry.snapshot.as_ref().ok()?, entry.hash)))
}

#[cfg(test)]
mod tests;
