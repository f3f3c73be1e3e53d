//! Detects lost protections. Nothing else refers to the decision that protects a snapshot, so its loss would go
//! unnoticed.
//!
//! The epoch record names the protected snapshots, and each machine remembers those that it has seen. A protection and
//! its release both stay for as long as their snapshot does. So if no decision mentions such a snapshot, a decision has
//! been lost.

use std::collections::{BTreeSet, HashMap};
use std::fs;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::repo::open::Repository;
use crate::repo::snapshot::StoredSnapshot;
use crate::repo::status::SnapshotStatus;
use crate::repo::status::records::ValidityRecords;
use crate::repo::validity::decisions::{DecisionError, DecisionKind, NewDecision, write_decision};
use crate::repo::validity::epoch_store::{self, EpochError};
use crate::repo::validity::visible::Visibility;
use crate::sys::file::{atomic_write, create_private_dir};

const FILE: &str = "protected";
/// Maximum attempts to write an epoch record when racing with a prune.
const ATTEMPTS_MAX: u32 = 16;

pub type Protections = HashMap<SnapshotId, Option<Timestamp>>;

/// The snapshots that this machine has last seen protected.
pub(super) fn load_local(repository: &Repository) -> BTreeSet<SnapshotId> {
    let text = fs::read_to_string(repository.history_dir().join(FILE)).unwrap_or_default();
    text.lines().filter_map(SnapshotId::parse).collect()
}

/// Protects `snapshots` until a time or indefinitely, and records that locally and in the epoch record.
pub fn protect(
    repository: &Repository,
    snapshots: &[SnapshotId],
    until: Option<Timestamp>,
    now: Timestamp,
) -> Result<(), DecisionError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    write_decision(client, keyring, NewDecision::protect(snapshots, until), now)?;
    let mut protected = load_local(repository);
    protected.extend(snapshots);
    save_local(repository, &protected);
    // With replicas, the other copies reveal a lost decision. Without exclusive create, our epoch record could
    // overwrite that of a prune.
    if client.store().replicas().is_some() || !repository.config().has_exclusive_create() {
        return Ok(());
    }
    for _ in 0..ATTEMPTS_MAX {
        let newest = epoch_store::newest_decided(client, keyring)?;
        // Keep the previous record's host, which determines the machine that may prune.
        let mut epoch = epoch_store::successor(&newest, &newest.epoch.host, now);
        epoch.protected.extend(snapshots);
        if epoch.protected == newest.epoch.protected || epoch_store::write(client, keyring, &epoch)? {
            return Ok(());
        }
    }
    Err(EpochError::Contended.into())
}

/// If this fails, the next status computation tries again.
pub(super) fn save_local(repository: &Repository, snapshots: &BTreeSet<SnapshotId>) {
    let (dir, text) = (repository.history_dir(), snapshots.iter().map(|id| format!("{id}\n")));
    let text: String = text.collect();
    let _ = create_private_dir(&dir).and_then(|()| atomic_write(&dir.join(FILE), text.as_bytes()));
}

/// The snapshots whose protection is gone without a release.
pub(super) fn lost(
    records: &ValidityRecords,
    listed: &[StoredSnapshot],
    remembered: &BTreeSet<SnapshotId>,
) -> Vec<SnapshotId> {
    let undecided = without_decision(&records.visibility, remembered);
    let is_lost = |entry: &&StoredSnapshot| {
        undecided.contains(&entry.id) && records.status_of(entry) != SnapshotStatus::Void
    };
    listed.iter().filter(is_lost).map(|entry| entry.id).collect()
}

/// The snapshots that nothing may forget or replace at `now`, each with its expiry time; `None` means never. A lost
/// protection holds until it is released. It may also name snapshots that are gone.
pub fn in_force(repository: &Repository, visibility: &Visibility, now: Timestamp) -> Protections {
    let mut protections = visibility.decisions.protected(now);
    protections
        .extend(without_decision(visibility, &load_local(repository)).into_iter().map(|id| (id, None)));
    protections
}

/// Reads the records for [`in_force`].
pub fn read(repository: &Repository, now: Timestamp) -> Result<Protections, DecisionError> {
    Ok(in_force(repository, &Visibility::read(repository.client(), repository.keyring())?, now))
}

fn without_decision(visibility: &Visibility, remembered: &BTreeSet<SnapshotId>) -> BTreeSet<SnapshotId> {
    let decisions = visibility.decisions.all.iter();
    let decisions = decisions.filter(|one| one.kind == DecisionKind::Protect || one.is_release);
    let mentioned: BTreeSet<&SnapshotId> = decisions.flat_map(|one| &one.snapshots).collect();
    visibility.epoch.protected.union(remembered).filter(|id| !mentioned.contains(id)).copied().collect()
}
