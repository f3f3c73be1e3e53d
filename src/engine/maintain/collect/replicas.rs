//! Replica requirements for garbage collection, and diagnosis of the errors that replicas cause.

use std::collections::HashSet;

use crate::base::ids::{PackName, SnapshotId};
use crate::maintain::collect::error::CollectError;
use crate::pack::reader::{pack_key, pack_name};
use crate::repo::open::Repository;
use crate::repo::open::load_index::IndexAndPacks;
use crate::repo::read::ReadError;
use crate::repo::snapshot::choose::{SnapshotList, series};
use crate::repo::snapshot::{parse_key, session};
use crate::repo::validity::epoch;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::kind::ObjectKind;

/// Makes every later listing wait for all required replicas, and fails if one is unreachable: a quorum sees every
/// snapshot only while no replica has been replaced.
pub fn require_all(client: &Client) -> Result<(), CollectError> {
    let Some(replicas) = client.store().replicas() else { return Ok(()) };
    replicas.replica_set().require_all();
    let listed = client.list(epoch::PREFIX);
    if let Some((member, _)) = replicas.replica_set().diverged_members().find(|(one, _)| one.is_required()) {
        return Err(CollectError::ReplicaDiverged { replica: member.spec.name.clone() });
    }
    match (listed, client.unreachable_replicas()) {
        (Err(_), unreachable) if !unreachable.is_empty() => {
            Err(CollectError::ReplicaUnreachable { replica: unreachable.join(", ") })
        }
        (listed, _) => Ok(listed.map(drop)?),
    }
}

/// The packs that a required replica lacks.
pub(super) fn unsynced_packs(client: &Client) -> Result<HashSet<PackName>, StoreError> {
    let keys = client.with_replicas(|set| set.list_unsynced(ObjectKind::Pack.prefix())).transpose()?;
    Ok(keys.iter().flatten().filter_map(|key| pack_name(key.as_str())).collect())
}

/// Replaces an `error` about missing data with a more precise one if the replicas are the cause.
pub(crate) fn refine_error(repository: &Repository, error: CollectError) -> CollectError {
    let specific = if repository.client().unreachable_replicas().is_empty() {
        under_replicated_error(repository, &error)
    } else {
        None
    };
    // The search may have been the first to notice that a replica is unreachable.
    match repository.client().unreachable_replicas().join(", ") {
        unreachable if unreachable.is_empty() => specific.unwrap_or(error),
        unreachable => CollectError::ReplicaUnreachable { replica: unreachable },
    }
}

/// The error for a chunk that `error` reports as lost, if it exists.
fn under_replicated_error(repository: &Repository, error: &CollectError) -> Option<CollectError> {
    repository.client().store().replicas()?;
    let CollectError::Damaged { source, .. } = error else { return None };
    let ReadError::Missing { id } = &**source else { return None };
    let IndexAndPacks { indexed, stored_packs: stored } = repository.clone().load_with_all_packs().ok()?;
    let locations = indexed.index().locations(id).ok()?;
    let location = locations.iter().find(|place| stored.get(&place.pack) == Some(&place.pack_len))?;
    let key = pack_key(&location.pack);
    let has_reappeared = repository
        .client()
        .list_stored(ObjectKind::Pack.prefix())
        .ok()?
        .iter()
        .any(|meta| meta.key.as_str() == key);
    if has_reappeared {
        return Some(CollectError::ReplicaTimeout);
    }
    Some(unacknowledged_error(repository).unwrap_or(CollectError::UnderReplicated { key }))
}

/// The ids of the failed backups whose snapshots, if they have any, are on too few replicas.
pub fn unacknowledged_snapshots(repository: &Repository) -> Result<HashSet<SnapshotId>, StoreError> {
    let client = repository.client();
    if client.store().replicas().is_none() {
        return Ok(HashSet::new());
    }
    let mut ids = HashSet::from_iter(session::unfinished(client, repository.keyring())?.into_keys());
    for meta in client.list_stored(ObjectKind::Snapshot.prefix())? {
        if let Some((_, id)) = parse_key(meta.key.as_str()) {
            ids.remove(&id);
        }
    }
    Ok(ids)
}

/// The error for snapshots of failed backups, which too few replicas have, if there are any.
fn unacknowledged_error(repository: &Repository) -> Option<CollectError> {
    let ids = unacknowledged_snapshots(repository).ok()?;
    let all = SnapshotList::read(repository.client(), repository.keyring()).ok()?.snapshots;
    let (waiting, stored): (Vec<_>, Vec<_>) = all.iter().partition(|one| ids.contains(&one.id));
    let are_expendable = waiting.iter().all(|one| stored.iter().any(|other| series(other) == series(one)));
    let ids = Vec::from_iter(waiting.iter().map(|one| one.id.short())).join(" ");
    (!waiting.is_empty()).then_some(CollectError::Unacknowledged { ids, are_expendable })
}
