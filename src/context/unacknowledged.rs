//! Remembers the snapshots that have missed the write quorum, until the required replicas have them.
//!
//! Their mirror may be away when the required replicas return. Nothing else would then show that they exist, and somebody
//! might give the mirror up.

use engine::maintain::replicas::catch_up;
use engine::repo::config::Config;
use engine::store::client::Client;
use engine::store::key::ObjectKey;
use monitoring::health::rotation::RotationStatus;

use crate::{Context, RepositoryChoice, rotation};

/// Records that only the replicas `holders`, with the disks that they have now, have the object `snapshot`.
pub fn record(context: &Context, choice: &RepositoryChoice, snapshot: &ObjectKey, holders: &[String]) {
    let is_holder = |at: &RotationStatus| at.replica.as_ref().is_some_and(|name| holders.contains(name));
    for status in rotation::rotations(context, choice).into_iter().filter(is_holder) {
        rotation::update(context, &status.location, |all| {
            all.unacknowledged.insert(snapshot.as_str().to_owned(), all.disks.last().map(|disk| disk.id));
        });
    }
}

/// Drops the records of snapshots that have reached the quorum since, or were forgotten. Returns a description of the
/// others, if their replica or disk is away.
pub fn settle(
    context: &Context,
    choice: &RepositoryChoice,
    (client, config): (&Client, &Config),
) -> Option<String> {
    if rotation::rotations(context, choice).iter().all(|at| at.rotation.unacknowledged.is_empty()) {
        return None;
    }
    let acknowledged = catch_up::acknowledged_snapshots(client).unwrap_or_default();
    rotation::record_replicas(context, (client, config), |_| false);
    let exists = |key: &str| {
        !ObjectKey::new(key.to_owned())
            .and_then(|key| client.stat(&key))
            .is_err_and(|error| error.is_not_found())
    };
    let mut absent = None;
    for mut status in rotation::rotations(context, choice) {
        let mut members = client.replica_state().into_iter().flat_map(|state| state.replicas);
        let is_reachable = members.any(|one| Some(&one.name) == status.replica.as_ref() && one.is_reachable);
        let connected = status.rotation.disks.last().map(|disk| disk.id);
        let is_here = |disk| is_reachable && disk == connected;
        status.rotation = rotation::update(context, &status.location, |all| {
            all.unacknowledged
                .retain(|key, disk| !acknowledged.contains(key) && (!is_here(*disk) || exists(key)));
        });
        absent = absent.or(status.describe_unacknowledged(|disk| !is_here(disk)));
    }
    absent
}

/// Names the snapshots that only the replica `name` has, on any of its disks.
pub fn on_replica(context: &Context, choice: &RepositoryChoice, name: &str) -> Option<String> {
    let mut statuses = rotation::rotations(context, choice).into_iter();
    statuses.find(|at| at.replica.as_deref() == Some(name))?.describe_unacknowledged(|_| true)
}
