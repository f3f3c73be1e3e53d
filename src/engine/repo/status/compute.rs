//! Collects the inputs for the snapshot statuses, and records the results for this machine's own snapshots.

use std::collections::BTreeSet;

use crate::base::ids::SnapshotId;
use crate::repo::open::Repository;
use crate::repo::read::damage;
use crate::repo::snapshot::local_heads::{self, ChainHead};
use crate::repo::snapshot::{self, SnapshotError, StoredSnapshot, listing, session, snapshot_key};
use crate::repo::status::commit_markers::CommitMarkers;
use crate::repo::status::loss::LossEvidence;
use crate::repo::status::protections;
use crate::repo::status::records::ValidityRecords;
use crate::repo::status::{SnapshotStatus, SnapshotStatuses, StatusInputs};
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;

/// Maximum number of passes while each one shows a different loss.
const ATTEMPTS_MAX: usize = 4;

/// The current snapshot statuses. Needs a maintainer's key.
pub fn current(repository: &Repository) -> Result<SnapshotStatuses, SnapshotError> {
    refresh(repository, Vec::new())
}

/// Like [`current`], but reuses the intact records of an `earlier` listing.
pub(crate) fn refresh(
    repository: &Repository,
    earlier: Vec<StoredSnapshot>,
) -> Result<SnapshotStatuses, SnapshotError> {
    collect_stable(repository, true, || {
        listing::list_again(repository.client(), repository.keyring(), earlier)
    })
}

/// Like [`current`], but gets the snapshots from `list` and does not read the index. If that shows a loss, falls back on a
/// full listing.
pub(in crate::repo) fn with_listing(
    repository: &Repository,
    list: impl FnOnce() -> Result<Vec<StoredSnapshot>, SnapshotError>,
) -> Result<SnapshotStatuses, SnapshotError> {
    collect_stable(repository, false, list)
}

fn collect_stable(
    repository: &Repository,
    reads_index: bool,
    list: impl FnOnce() -> Result<Vec<StoredSnapshot>, SnapshotError>,
) -> Result<SnapshotStatuses, SnapshotError> {
    let (client, keyring, state_dir) = (repository.client(), repository.keyring(), repository.history_dir());
    let local_state = || (local_heads::all(&state_dir), protections::load_local(repository));
    let markers = || if reads_index { CommitMarkers::read(repository) } else { Ok(CommitMarkers::default()) };
    // Read the sessions before the listing too. Otherwise one that ends between the listing and the later read would
    // appear in neither.
    let markers_and_sessions = || {
        let markers = markers()?;
        Ok(CommitMarkers { unfinished_sessions: session::unfinished(client, keyring)?, ..markers })
    };
    let mut statuses = collect_once(repository, local_state(), markers, list)?;
    // The inputs are not read atomically, so a concurrent prune or backup can cause a spurious loss.
    for _ in 1..ATTEMPTS_MAX {
        if statuses.unaccepted_losses().next().is_none() {
            break;
        }
        let (number, losses) = (statuses.visibility().epoch.number, statuses.losses.clone());
        let earlier = statuses.into_listed();
        let list = || listing::list_again(client, keyring, earlier);
        statuses = collect_once(repository, local_state(), markers_and_sessions, list)?;
        if statuses.visibility().epoch.number == number && statuses.losses == losses {
            break;
        }
    }
    for (host, head) in &statuses.inputs.local_heads {
        let is_loss_of_head =
            |evidence: &LossEvidence| matches!(evidence, LossEvidence::Head { id, .. } if *id == head.id);
        head.record_status(
            &state_dir,
            host,
            statuses.losses.iter().any(|loss| is_loss_of_head(&loss.evidence)),
        );
    }
    let protected = statuses.protected();
    if protected != statuses.inputs.protected {
        protections::save_local(repository, &protected);
    }
    Ok(statuses)
}

/// The snapshot statuses in a past state of the repository. Ignores this machine's local state, which is newer.
pub fn historical(repository: &Repository) -> Result<SnapshotStatuses, SnapshotError> {
    collect_once(
        repository,
        Default::default(),
        || CommitMarkers::read(repository),
        || listing::list_all(repository.client(), repository.keyring()),
    )
}

/// The snapshot statuses in a view of all object versions, reusing the records of an `earlier` listing. Ignores the
/// index, because this view includes segments of sessions that were cleaned up.
pub(crate) fn of_all_versions(
    repository: &Repository,
    earlier: Vec<StoredSnapshot>,
) -> Result<SnapshotStatuses, SnapshotError> {
    collect_once(
        repository,
        Default::default(),
        || Ok(CommitMarkers::default()),
        || listing::list_again(repository.client(), repository.keyring(), earlier),
    )
}

fn collect_once(
    repository: &Repository,
    (remembered, protected): (Vec<(String, ChainHead)>, BTreeSet<SnapshotId>),
    markers: impl Fn() -> Result<CommitMarkers, StoreError> + Sync,
    list: impl FnOnce() -> Result<Vec<StoredSnapshot>, SnapshotError>,
) -> Result<SnapshotStatuses, SnapshotError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let (commit_markers, records) = client.join(markers, || ValidityRecords::read(client, keyring));
    let (records, mut commit_markers) = (records?, commit_markers.map_err(SnapshotError::Store)?);
    let listed = list()?;
    commit_markers.load_explanations(repository, &records, &listed).map_err(SnapshotError::Store)?;
    let inputs = StatusInputs {
        local_heads: remembered,
        protected,
        records,
        commit_markers,
        listed,
        ..StatusInputs::default()
    };
    let statuses = SnapshotStatuses::of(inputs);
    // Accepted damage only matters if something is lost.
    if statuses.losses.is_empty() {
        return Ok(statuses);
    }
    Ok(SnapshotStatuses::of(StatusInputs { known_damage: damage::load(repository), ..statuses.inputs }))
}

/// The keys of the lost snapshots that this machine made. Works with any role, and costs one request per host. A head
/// does not count as missing if the request for it fails.
pub fn lost_heads(repository: &Repository) -> Vec<String> {
    let (client, state_dir) = (repository.client(), repository.history_dir());
    let is_stored = |host: &str, head: &ChainHead| {
        let Ok(key) = ObjectKey::new(snapshot_key(host, &head.id)) else { return true };
        !matches!(client.stat(&key), Err(StoreError::NotFound { .. }))
            || snapshot::spares::matches_hash(client, &key, &head.hash)
    };
    let mut suspects = local_heads::all(&state_dir);
    suspects.retain(|(host, head)| head.is_lost || !is_stored(host, head));
    if suspects.is_empty() {
        return Vec::new();
    }
    match ValidityRecords::read_gc_state(client, repository.keyring()) {
        Ok(records) => suspects.retain(|(host, head)| {
            let has_reappeared = head.is_lost && is_stored(host, head);
            let is_lost = records.status_of_head(host, head, has_reappeared) == SnapshotStatus::Lost;
            head.record_status(&state_dir, host, is_lost);
            is_lost
        }),
        // A damaged epoch record is reported separately, and hides what was deleted on purpose.
        Err(error) => suspects.retain(|(_, head)| head.is_lost || !error.is_loss()),
    }
    let mut keys: Vec<String> = suspects.iter().map(|(host, head)| snapshot_key(host, &head.id)).collect();
    keys.sort();
    keys
}
