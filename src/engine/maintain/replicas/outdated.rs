//! Finds the snapshots of an outage on a mirror that had missed a prune, from the stores alone.
//!
//! They rely on an old epoch. Beside the other replicas they are void, so they are not listed, and `prune` deletes them.
//! The machine that made them has a record of them, but after a disaster no machine has.

use crate::repo::open::Repository;
use crate::repo::snapshot::{parse_key, session};
use crate::store::client::Client;
use crate::store::replicas::Replica;
use crate::store::replicas::outdated::{MirrorSnapshots, suspects};

/// Each mirror that has such snapshots. One that cannot be searched is excluded from this run.
pub fn find(repository: &Repository) -> Vec<MirrorSnapshots<'_>> {
    let mut found = suspects(repository.client());
    found.retain_mut(|(mirror, keys)| {
        let Some(store) = mirror.store() else { return false };
        let failed = Client::new(store).and_then(|alone| session::unfinished(&alone, repository.keyring()));
        let failed = mirror.exclude_on_error(failed);
        keys.retain(|key| parse_key(key.as_str()).is_some_and(|(_, id)| failed.contains_key(&id)));
        !keys.is_empty()
    });
    found
}

/// Takes `mirror` out of this run, which could bring it a newer epoch.
pub fn keep_apart(mirror: &Replica) {
    mirror.exclude("it has snapshots of an outage, which `lifeboat replica sync` must copy first".into());
}
