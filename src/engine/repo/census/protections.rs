//! A second witness for protections: nothing else refers to the decision that protects a snapshot.
//!
//! Each collection names the protected snapshots in its epoch record, and each machine remembers those that it
//! has seen. A protection and its release both stay for as long as their snapshot does. So if no decision
//! mentions such a snapshot, one is lost.

use std::collections::BTreeSet;
use std::fs;

use crate::base::ids::SnapshotId;
use crate::repo::census::Standing;
use crate::repo::census::records::Records;
use crate::repo::open::Repository;
use crate::repo::snapshot::Listed;
use crate::repo::validity::forget::DecisionKind;
use crate::repo::validity::visible::Visibility;
use crate::sys::file::{atomic_write, create_private_dir};

const FILE: &str = "protected";

/// The snapshots that this machine has last seen protected.
pub(super) fn remembered(repository: &Repository) -> BTreeSet<SnapshotId> {
    let text = fs::read_to_string(repository.history_dir().join(FILE)).unwrap_or_default();
    text.lines().filter_map(SnapshotId::parse).collect()
}

/// Adds `snapshots` to them.
pub fn remember(repository: &Repository, snapshots: &[SnapshotId]) {
    let mut all = remembered(repository);
    all.extend(snapshots);
    replace(repository, &all);
}

/// If this fails, the next census tries again.
pub(super) fn replace(repository: &Repository, snapshots: &BTreeSet<SnapshotId>) {
    let (dir, text) = (repository.history_dir(), snapshots.iter().map(|id| format!("{id}\n")));
    let text: String = text.collect();
    let _ = create_private_dir(&dir).and_then(|()| atomic_write(&dir.join(FILE), text.as_bytes()));
}

/// The snapshots whose protection is gone without a release.
pub(super) fn lost(
    records: &Records,
    listed: &[Listed],
    remembered: &BTreeSet<SnapshotId>,
) -> Vec<SnapshotId> {
    let known = unmentioned(&records.visibility, remembered);
    let is_lost = |entry: &&Listed| known.contains(&entry.id) && records.of_stored(entry) != Standing::Void;
    listed.iter().filter(is_lost).map(|entry| entry.id).collect()
}

/// Like `lost`, without a listing, so it may also name snapshots that are gone.
pub fn missing(repository: &Repository, visibility: &Visibility) -> BTreeSet<SnapshotId> {
    unmentioned(visibility, &remembered(repository))
}

fn unmentioned(visibility: &Visibility, remembered: &BTreeSet<SnapshotId>) -> BTreeSet<SnapshotId> {
    let decisions = visibility.decisions.all.iter().filter(|one| one.kind != DecisionKind::Forget);
    let mentioned: BTreeSet<&SnapshotId> = decisions.flat_map(|one| &one.snapshots).collect();
    visibility.epoch.protected.union(remembered).filter(|id| !mentioned.contains(id)).copied().collect()
}
