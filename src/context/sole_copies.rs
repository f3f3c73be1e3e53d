//! Remembers the snapshots that have missed the write quorum, until the required replicas have them.
//!
//! Their mirror may be away when the required replicas return. Nothing else would then show that they exist, and a prune
//! would make them void.

use std::collections::BTreeSet;
use std::slice;

use engine::base::error_kind::ErrorKind;
use engine::maintain::replicas::{catch_up, outdated};
use engine::repo::config::Config;
use engine::repo::open::Repository;
use engine::repo::open::stores::{ExpectedContents, connect};
use engine::store::client::Client;
use engine::store::key::ObjectKey;
use engine::store::kind::ObjectKind;
use engine::store::replicas::outdated::newest_epoch;
use engine::store::replicas::spec::{ReplicaRole, ReplicaSpec};
use monitoring::health::rotation::RotationStatus;

use crate::exit::Failure;
use crate::{Context, RepositoryChoice, replicas, rotation};

/// Records that only the replicas `holders`, with the disks that they have now, have the object `snapshot`.
pub fn record(context: &Context, choice: &RepositoryChoice, snapshot: &ObjectKey, holders: &[String]) {
    let is_holder = |at: &RotationStatus| at.replica.as_ref().is_some_and(|name| holders.contains(name));
    for status in rotation::rotations(context, choice).into_iter().filter(is_holder) {
        rotation::update(context, &status.location, |all| {
            all.sole_copies.insert(snapshot.as_str().to_owned(), all.disks.last().map(|disk| disk.id));
        });
    }
}

/// Records the snapshots that another machine has left on an outdated mirror, and keeps that out of this run.
pub(crate) fn discover(context: &Context, choice: &RepositoryChoice, repository: &Repository) {
    for (mirror, mut keys) in outdated::find(repository) {
        let statuses = rotation::rotations(context, choice);
        let status = statuses.iter().find(|at| at.replica.as_ref() == Some(&mirror.spec.name));
        keys.retain(|key| status.is_none_or(|at| !at.rotation.copied_back.contains(key.as_str())));
        if !keys.is_empty() {
            rotation::record_replicas(context, (repository.client(), repository.config()), |_| false);
            keys.iter().for_each(|key| record(context, choice, key, slice::from_ref(&mirror.spec.name)));
            outdated::keep_apart(mirror);
        }
    }
}

/// Drops the records of snapshots that have reached the quorum since, or were forgotten. Returns a description of the
/// others, if their replica or disk is away.
pub fn settle(
    context: &Context,
    choice: &RepositoryChoice,
    (client, config): (&Client, &Config),
) -> Option<String> {
    if rotation::rotations(context, choice).iter().all(|at| at.rotation.sole_copies.is_empty()) {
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
        let members = replicas::replica_set(client).map(|set| set.state().replicas).unwrap_or_default();
        let is_reachable =
            members.iter().any(|one| Some(&one.name) == status.replica.as_ref() && one.is_reachable);
        let connected = status.rotation.disks.last().map(|disk| disk.id);
        let is_here = |disk| is_reachable && disk == connected;
        status.rotation = rotation::update(context, &status.location, |all| {
            all.sole_copies
                .retain(|key, disk| !acknowledged.contains(key) && (!is_here(*disk) || exists(key)));
        });
        absent = absent.or(status.describe_sole_copies(|disk| !is_here(disk)));
    }
    absent
}

/// Fails while a prune would make a snapshot void that lies on a replica or disk that is away.
pub fn ensure_none_absent(
    context: &Context,
    choice: &RepositoryChoice,
    repository: &Repository,
) -> Result<(), Failure> {
    let Some(text) = settle(context, choice, (repository.client(), repository.config())) else {
        return Ok(());
    };
    Err(Failure::new(ErrorKind::Deferred, format!("cannot prune yet: {text}")).hint(
        "connect it, and run `lifeboat replica sync`; if it is lost, give it up with `lifeboat disk remove` or \
         `lifeboat setup --remove-mirror`",
    ))
}

/// A connected mirror that has missed a prune, and has taken `snapshots` since. The next epoch record that reaches it makes
/// them void, so it stays out of the replica set until they have been copied.
pub struct OutdatedMirror {
    pub name: String,
    pub url: String,
    /// Their keys.
    pub snapshots: BTreeSet<String>,
    location: String,
}

impl OutdatedMirror {
    /// Lets it rejoin the other replicas.
    pub fn release(&self, context: &Context) {
        rotation::update(context, &self.location, |all| {
            all.sole_copies.retain(|key, _| !self.snapshots.contains(key));
            all.copied_back.extend(self.snapshots.iter().cloned());
        });
    }
}

/// The outdated mirrors of `choice`; none while the outage lasts.
pub fn outdated_mirrors(context: &Context, choice: &RepositoryChoice) -> Vec<OutdatedMirror> {
    let list = |url: &str, kind: ObjectKind| {
        let quick = replicas::with_short_timeout(choice);
        let client =
            connect(&quick.stores().only(url), ExpectedContents::Anything, None, context.interrupt_flag())
                .ok()?;
        Some(BTreeSet::from_iter(
            client.list(kind.prefix()).ok()?.iter().map(|meta| meta.key.as_str().to_owned()),
        ))
    };
    let outdated = |(spec, status): (&ReplicaSpec, RotationStatus)| {
        if spec.role != ReplicaRole::Mirror || status.rotation.sole_copies.is_empty() {
            return None;
        }
        let epoch_of = |url: &str| {
            list(url, ObjectKind::Epoch)
                .map(|keys| newest_epoch(keys.iter().map(String::as_str)).map(str::to_owned))
        };
        let required = choice.replicas.iter().filter(|one| one.role == ReplicaRole::Required);
        let current = required.filter_map(|one| epoch_of(&one.url)).max()?;
        let mut snapshots =
            (epoch_of(&spec.url)? < current).then(|| list(&spec.url, ObjectKind::Snapshot))??;
        snapshots.retain(|key| status.rotation.sole_copies.contains_key(key));
        let (name, url, location) = (spec.name.clone(), spec.url.clone(), status.location);
        (!snapshots.is_empty()).then_some(OutdatedMirror { name, url, snapshots, location })
    };
    choice.replicas.iter().zip(rotation::rotations(context, choice)).filter_map(outdated).collect()
}
