//! Collects the inputs for the snapshot statuses, and records the results for this machine's own snapshots.

use std::collections::BTreeSet;

use crate::base::ids::SnapshotId;
use crate::repo::census::loss::Trace;
use crate::repo::census::protections;
use crate::repo::census::records::Records;
use crate::repo::census::witness::Witnesses;
use crate::repo::census::{Census, Evidence, Standing};
use crate::repo::open::Repository;
use crate::repo::read::damage;
use crate::repo::snapshot::remembered::{self, Head};
use crate::repo::snapshot::{self, Listed, SnapshotError, listing, session, snapshot_key};
use crate::store::error::StoreError;
use crate::store::key::Key;

/// Maximum number of passes while each one shows a different loss.
const LOOKS_MAX: usize = 4;

/// The current snapshot statuses. Needs a maintainer's key.
pub fn now(repository: &Repository) -> Result<Census, SnapshotError> {
    again(repository, Vec::new())
}

/// Like [`now`], but reuses the intact records of an `earlier` listing.
pub fn again(repository: &Repository, earlier: Vec<Listed>) -> Result<Census, SnapshotError> {
    take(repository, true, || listing::list_again(repository.client(), repository.keyring(), earlier))
}

/// Like [`now`], but gets the snapshots from `list` and does not read the index. If that shows a loss, falls back on a
/// full listing.
pub(in crate::repo) fn starting_with(
    repository: &Repository,
    list: impl FnOnce() -> Result<Vec<Listed>, SnapshotError>,
) -> Result<Census, SnapshotError> {
    take(repository, false, list)
}

fn take(
    repository: &Repository,
    reads_index: bool,
    list: impl FnOnce() -> Result<Vec<Listed>, SnapshotError>,
) -> Result<Census, SnapshotError> {
    let (client, keyring, state_dir) = (repository.client(), repository.keyring(), repository.history_dir());
    let memory = || (remembered::all(&state_dir), protections::remembered(repository));
    let signs = || if reads_index { Witnesses::read(repository) } else { Ok(Witnesses::default()) };
    // Read the sessions before the listing too. Otherwise one that ends between the listing and the later read would
    // appear in neither.
    let signs_and_sessions = || {
        let signs = signs()?;
        Ok(Witnesses { explained: session::unfinished(client, keyring)?, ..signs })
    };
    let mut census = look(repository, memory(), signs, list)?;
    // The inputs are not read atomically, so a concurrent prune or backup can cause a spurious loss.
    for _ in 1..LOOKS_MAX {
        if census.open_losses().next().is_none() {
            break;
        }
        let (number, losses) = (census.visibility().epoch.number, census.losses.clone());
        let earlier = census.into_listed();
        let list = || listing::list_again(client, keyring, earlier);
        census = look(repository, memory(), signs_and_sessions, list)?;
        if census.visibility().epoch.number == number && census.losses == losses {
            break;
        }
    }
    for (host, head) in &census.evidence.remembered {
        let is_it = |trace: &Trace| matches!(trace, Trace::Head { id, .. } if *id == head.id);
        head.note(&state_dir, host, census.losses.iter().any(|loss| is_it(&loss.trace)));
    }
    let protected = census.protected();
    if protected != census.evidence.protected {
        protections::replace(repository, &protected);
    }
    Ok(census)
}

/// The snapshot statuses in a past state of the repository. Ignores this machine's local state, which is newer.
pub fn past(repository: &Repository) -> Result<Census, SnapshotError> {
    look(
        repository,
        Default::default(),
        || Witnesses::read(repository),
        || listing::list_all(repository.client(), repository.keyring()),
    )
}

/// The snapshot statuses in a view of all object versions, reusing the records of an `earlier` listing. Ignores the
/// index, because this view includes segments of sessions that were cleaned up.
pub fn of_view(repository: &Repository, earlier: Vec<Listed>) -> Result<Census, SnapshotError> {
    look(
        repository,
        Default::default(),
        || Ok(Witnesses::default()),
        || listing::list_again(repository.client(), repository.keyring(), earlier),
    )
}

fn look(
    repository: &Repository,
    (remembered, protected): (Vec<(String, Head)>, BTreeSet<SnapshotId>),
    signs: impl Fn() -> Result<Witnesses, StoreError> + Sync,
    list: impl FnOnce() -> Result<Vec<Listed>, SnapshotError>,
) -> Result<Census, SnapshotError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let (witnesses, records) = client.beside(signs, || Records::read(client, keyring));
    let (records, mut witnesses) = (records?, witnesses.map_err(SnapshotError::Store)?);
    let listed = list()?;
    witnesses.explain(repository, &records, &listed).map_err(SnapshotError::Store)?;
    let evidence = Evidence { remembered, protected, records, witnesses, listed, ..Evidence::default() };
    let census = Census::of(evidence);
    // Accepted damage only matters if something is lost.
    if census.losses.is_empty() {
        return Ok(census);
    }
    Ok(Census::of(Evidence { known: damage::load(repository), ..census.evidence }))
}

/// The keys of the lost snapshots that this machine made. Works with any role, and costs one request per host. A head
/// does not count as missing if the request for it fails.
pub fn lost_heads(repository: &Repository) -> Vec<String> {
    let (client, state_dir) = (repository.client(), repository.history_dir());
    let is_stored = |host: &str, head: &Head| {
        let Ok(key) = Key::new(snapshot_key(host, &head.id)) else { return true };
        !matches!(client.stat(&key), Err(StoreError::NotFound { .. }))
            || snapshot::spares::holds(client, &key, &head.hash)
    };
    let mut suspects = remembered::all(&state_dir);
    suspects.retain(|(host, head)| head.is_lost || !is_stored(host, head));
    if suspects.is_empty() {
        return Vec::new();
    }
    match Records::read_collected(client, repository.keyring()) {
        Ok(records) => suspects.retain(|(host, head)| {
            let is_back = head.is_lost && is_stored(host, head);
            let is_lost = records.of_head(host, head, is_back) == Standing::Lost;
            head.note(&state_dir, host, is_lost);
            is_lost
        }),
        // A damaged epoch record is reported separately, and hides what was deleted on purpose.
        Err(error) => suspects.retain(|(_, head)| head.is_lost || !error.is_loss()),
    }
    let mut keys: Vec<String> = suspects.iter().map(|(host, head)| snapshot_key(host, &head.id)).collect();
    keys.sort();
    keys
}
