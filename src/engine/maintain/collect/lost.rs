//! Refuses to collect while snapshots are lost: their records may yet be recovered from another copy, so
//! their data must be kept.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::ids::ObjectHash;
use crate::maintain::check::chains::{gaps, lost_since};
use crate::maintain::collect::error::CollectError;
use crate::pack::reader::pack_key;
use crate::repo::chain::Head;
use crate::repo::layout::host_for_key;
use crate::repo::open::Repository;
use crate::repo::read::ReadError;
use crate::repo::snapshot::{Listed, Snapshot, snapshot_key};
use crate::repo::survey::Survey;
use crate::repo::visible::Visibility;
use crate::repo::{chain, damage};

/// Fails if a snapshot is missing without having been forgotten, unless the loss was accepted. Losses show in
/// the ledger (snapshots from before the last collection), in protections, in gaps in a host's chain (later
/// snapshots), and in this machine's record of its own newest snapshots.
pub fn refuse(
    repository: &Repository,
    listed: &[Listed],
    visibility: &Visibility,
) -> Result<(), CollectError> {
    let mut gone = visibility.expected();
    let mut hosts: BTreeMap<&str, Vec<(&Snapshot, ObjectHash)>> = BTreeMap::new();
    for entry in listed {
        gone.remove(&entry.id);
        if let Ok(snapshot) = &entry.snapshot {
            hosts.entry(&entry.host).or_default().push((snapshot, entry.hash));
        }
    }
    let has_damaged = |host: &str| listed.iter().any(|entry| entry.host == host && entry.snapshot.is_err());
    let ledger = gone.iter().map(|id| format!("snapshot-missing snapshot {id}"));
    let chains = hosts.iter().filter(|(host, _)| !has_damaged(host)).flat_map(|(host, links)| {
        let key = |after: &Snapshot| format!("chain-gap {}", snapshot_key(&host_for_key(host), &after.id));
        gaps(links, visibility).into_iter().map(key).collect::<Vec<String>>()
    });
    let mut lost: Vec<String> = ledger.chain(chains).collect();
    if !lost.is_empty() {
        let known = damage::load(repository);
        // An accepted gap does not cover the snapshots before it that have vanished since.
        let links: Vec<_> = hosts.values().flatten().copied().collect();
        let has_grown =
            |key| !lost_since(known.accepted.get(key), &links, visibility.epoch.settled).is_empty();
        lost = lost
            .iter()
            .filter(|key| !known.has_accepted(key, &BTreeSet::new()) || has_grown(*key))
            .cloned()
            .collect();
    }
    let history = repository.history_dir();
    let is_listed =
        |(host, head): &(String, Head)| listed.iter().any(|entry| entry.id == head.id && entry.host == *host);
    if !chain::remembered(&history).iter().all(is_listed) {
        lost.extend(chain::lost(repository.client(), repository.keyring(), &history));
    }
    if lost.is_empty() { Ok(()) } else { Err(CollectError::Lost { count: lost.len() }) }
}

/// Replaces an `error` about missing data with a more precise one if the replicas are the cause.
pub fn explain(repository: &Repository, error: CollectError) -> CollectError {
    let thin = if repository.client().away().is_empty() { thin(repository, &error) } else { None };
    // The search may have been the first to notice that a replica is away.
    match repository.client().away().join(", ") {
        away if away.is_empty() => thin.unwrap_or(error),
        away => CollectError::Away { away },
    }
}

/// The error for a chunk that `error` reports as lost, if it exists.
fn thin(repository: &Repository, error: &CollectError) -> Option<CollectError> {
    repository.client().store().replicas()?;
    let CollectError::Damaged { source, .. } = error else { return None };
    let ReadError::Missing { id } = &**source else { return None };
    let Survey { indexed, stored } = repository.clone().survey_all().ok()?;
    let places = indexed.index().places(id).ok()?;
    let place = places.iter().find(|place| stored.get(&place.pack) == Some(&place.pack_len))?;
    let key = pack_key(&place.pack);
    let is_back = repository.client().list_stored("packs/").ok()?.iter().any(|meta| meta.key.as_str() == key);
    Some(if is_back { CollectError::Late } else { CollectError::Thin { key } })
}
