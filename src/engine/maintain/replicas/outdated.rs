//! Finds the snapshots of an outage on a mirror that had missed a prune, from the stores alone.
//!
//! They rely on an old epoch. Beside the other replicas they are void, so they are not listed, and `prune` deletes them.
//! The machine that made them has a record of them, but after a disaster no machine has.

use std::collections::BTreeSet;

use crate::base::error_kind::chain;
use crate::repo::open::Repository;
use crate::repo::snapshot::{parse_key, session};
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::replicas::Replica;

/// A mirror, and the keys of snapshots that only it has.
pub type MirrorSnapshots<'a> = (&'a Replica, BTreeSet<ObjectKey>);

/// Each mirror that has such snapshots. One that cannot be searched is excluded from this run.
pub fn find(repository: &Repository) -> Vec<MirrorSnapshots<'_>> {
    let mut found = suspects(repository.client());
    found.retain_mut(|(mirror, keys)| {
        let Some(store) = mirror.store() else { return false };
        let failed = Client::new(store).and_then(|alone| session::unfinished(&alone, repository.keyring()));
        let failed = exclude_on_error(mirror, failed);
        keys.retain(|key| parse_key(key.as_str()).is_some_and(|(_, id)| failed.contains_key(&id)));
        !keys.is_empty()
    });
    found
}

/// What [`find`] can tell without a key: this includes the snapshots that the missed prune has deleted.
pub fn suspects(client: &Client) -> Vec<MirrorSnapshots<'_>> {
    let members = client.store().replicas().into_iter().flat_map(|replicas| replicas.replica_set().members());
    let search = members.filter(|one| !one.is_required()).filter_map(|mirror| {
        let store = mirror.store()?;
        let keys = client.with_replicas_interruptible(|set| set.suspect_snapshots(mirror, store))?;
        Some((&**mirror, exclude_on_error(mirror, keys)))
    });
    search.filter(|(_, keys)| !keys.is_empty()).collect()
}

fn exclude_on_error<T: Default>(mirror: &Replica, result: Result<T, StoreError>) -> T {
    result.inspect_err(|error| mirror.exclude(chain(error))).unwrap_or_default()
}

/// Takes `mirror` out of this run, which could bring it a newer epoch.
pub fn keep_apart(mirror: &Replica) {
    mirror.exclude("it has snapshots of an outage, which `lifeboat replica sync` must copy first".into());
}
