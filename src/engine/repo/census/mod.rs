//! The one judge of snapshots: which are there, forgotten, void, revoked, unreadable or lost.
//!
//! [`Census::of`] is a pure function of the evidence; `take` gathers that. A snapshot that is gone leaves up
//! to four traces: the ledger or a protection names it, its successor holds its hash (`gaps`), its segments
//! announce it (`witness`), or the machine that made it remembers it. When the evidence cannot tell a
//! collected snapshot from a lost one, it is lost: garbage is cheap. Whoever deletes from the repository needs
//! a `clearance`, which a loss withholds.

pub mod clearance;
mod gaps;
pub mod kept;
pub mod loss;
pub mod protections;
pub mod records;
pub mod take;
pub mod witness;

use std::collections::BTreeSet;
use std::collections::{BTreeMap, HashSet};

use crate::base::ids::{ObjectHash, SnapshotId};
use crate::repo::census::loss::{Loss, Trace};
use crate::repo::census::records::Records;
use crate::repo::census::witness::Witnesses;
use crate::repo::read::damage::KnownDamage;
use crate::repo::remedy::Remedy;
use crate::repo::snapshot::remembered::Head;
use crate::repo::snapshot::{Listed, Snapshot};
use crate::repo::validity::visible::Visibility;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// Stored, readable and shown.
    There,
    /// Hidden by a decision, which can be undone until a collection makes the snapshot void.
    Forgotten,
    /// Given up or overtaken by a collection, for ever.
    Void,
    /// Signed by a key that was removed before the snapshot was seen. A person can still vouch for it.
    Revoked,
    /// Stored and wanted, but what it needs is unknown.
    Unreadable,
    /// Gone, or gone while a collection ran, without having been given up.
    Lost,
}

/// All that is known about the snapshots of a repository.
#[derive(Debug, Default)]
pub struct Evidence {
    /// The heads that this machine remembers, by host. Read first.
    pub remembered: Vec<(String, Head)>,
    /// The snapshots that this machine has seen protected. Read first too.
    pub protected: BTreeSet<SnapshotId>,
    pub records: Records,
    pub witnesses: Witnesses,
    /// The stored snapshots. Listed after the records were read.
    pub listed: Vec<Listed>,
    /// Holds the losses that a person has accepted.
    pub known: KnownDamage,
}

#[derive(Debug)]
pub struct Census {
    evidence: Evidence,
    losses: Vec<Loss>,
}

impl Census {
    pub fn of(evidence: Evidence) -> Self {
        let stored: HashSet<SnapshotId> = evidence.listed.iter().map(|entry| entry.id).collect();
        let mut expected: Vec<SnapshotId> =
            evidence.records.expected().difference(&stored).copied().collect();
        expected.sort_unstable();
        let lacks_expected = expected.iter().any(|id| evidence.records.visibility.ledger.contains(id));
        let mut traces: Vec<Trace> = expected.into_iter().map(|id| Trace::Expected { id }).collect();
        let mut hosts: BTreeMap<&str, Vec<&Listed>> = BTreeMap::new();
        for entry in &evidence.listed {
            hosts.entry(&entry.host).or_default().push(entry);
        }
        for (host, listed) in &hosts {
            traces.extend(gaps::find(host, listed, &evidence, lacks_expected));
        }
        for (host, head) in &evidence.remembered {
            // A share that ignores case has one folder for all spellings of a name.
            let folders = hosts.iter().filter(|(name, _)| name.eq_ignore_ascii_case(host));
            let listed: Vec<&Listed> = folders.flat_map(|(_, listed)| listed.iter().copied()).collect();
            traces.extend(lost_head(host, head, &listed, &evidence.records));
        }
        let mut witnessed = evidence.witnesses.traces(&evidence.records, &evidence.listed);
        witnessed.retain(|trace| !trace.is_shown_by(&traces, &evidence.listed, &evidence.known));
        traces.extend(witnessed);
        let unprotected = protections::lost(&evidence.records, &evidence.listed, &evidence.protected);
        traces.extend(unprotected.into_iter().map(|id| Trace::Protection { id }));
        let losses = traces.into_iter().map(|trace| Loss::new(trace, &evidence.known)).collect();
        Self { evidence, losses }
    }

    /// Every trace of a lost snapshot, accepted or not. One snapshot may leave several.
    pub fn losses(&self) -> &[Loss] {
        &self.losses
    }

    /// The losses that nobody has accepted.
    pub fn open_losses(&self) -> impl Iterator<Item = &Loss> {
        self.losses.iter().filter(|loss| !loss.is_accepted)
    }

    /// The snapshots whose protection is lost, if nobody has accepted that.
    pub fn unprotected(&self) -> impl Iterator<Item = SnapshotId> {
        self.open_losses()
            .filter_map(|loss| if let Trace::Protection { id } = loss.trace { Some(id) } else { None })
    }

    /// The snapshots that the `protections` witnesses have to name from now on.
    pub fn protected(&self) -> BTreeSet<SnapshotId> {
        let Visibility { epoch, decisions, .. } = self.visibility();
        let mut all = decisions.protected(epoch.time);
        all.retain(|id, _| !decisions.is_forgotten(id));
        all.into_keys().chain(self.unprotected()).collect()
    }

    /// The stored records with their standings, oldest first; unreadable ones at the end.
    pub fn stored(&self) -> impl Iterator<Item = (&Listed, Standing)> {
        self.evidence.listed.iter().map(|entry| (entry, self.evidence.records.of_stored(entry)))
    }

    /// The readable snapshots of this standing, oldest first.
    pub fn snapshots(&self, wanted: Standing) -> impl Iterator<Item = &Snapshot> {
        self.stored().filter(move |(_, standing)| *standing == wanted).flat_map(|(entry, _)| &entry.snapshot)
    }

    /// True if no record is stored, and no collection is deleting. Any data then belongs to backups that
    /// never finished, or all records are lost.
    pub fn is_bare(&self) -> bool {
        self.evidence.listed.is_empty() && self.visibility().epoch.doomed.is_none()
    }

    /// The next step towards giving up the unreadable snapshot `id`. A protection would outlast a `forget`.
    pub fn remedy_for_unreadable(&self, id: SnapshotId) -> Remedy {
        let Visibility { epoch, decisions, .. } = self.visibility();
        if decisions.protected(epoch.time).contains_key(&id) {
            Remedy::Release { snapshot: id }
        } else {
            Remedy::forget(id)
        }
    }

    /// Whether one of the last collections has given up the record with this hash.
    pub fn has_deleted(&self, record: &ObjectHash) -> bool {
        self.evidence.records.has_deleted(record)
    }

    pub fn visibility(&self) -> &Visibility {
        &self.evidence.records.visibility
    }

    /// The records that were read, so that a later census need not read them again.
    pub fn into_listed(self) -> Vec<Listed> {
        self.evidence.listed
    }
}

/// The trace of the remembered `head`, if it is lost. `listed` holds the records of its host.
fn lost_head(host: &str, head: &Head, listed: &[&Listed], records: &Records) -> Option<Trace> {
    // An unreadable record has a standing of its own; a readable one with another hash is a replacement.
    let is_it = |entry: &&Listed| entry.id == head.id && (entry.hash == head.hash || entry.snapshot.is_err());
    if records.of_head(host, head, listed.iter().any(is_it)) != Standing::Lost {
        return None;
    }
    let followers = readable(listed).filter(|(one, _)| one.previous == Some(head.hash));
    Some(Trace::Head {
        host: host.to_owned(),
        id: head.id,
        followers: followers.map(|(one, _)| one.id).collect(),
    })
}

/// The readable snapshots among `listed`, each with the hash of its record.
fn readable<'a>(listed: &[&'a Listed]) -> impl Iterator<Item = (&'a Snapshot, ObjectHash)> {
    listed.iter().copied().filter_map(|entry| Some((entry.snapshot.as_ref().ok()?, entry.hash)))
}

#[cfg(test)]
mod tests;
