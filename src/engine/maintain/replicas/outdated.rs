//! Finds the snapshots of an outage on a mirror that had missed a prune, from the stores alone.
//!
//! They rely on an old epoch. Beside the other replicas they are void, so they are not listed, and `prune` deletes them.
//! The machine that made them has a record of them, but after a disaster no machine has.

use crate::repo::open::Repository;
use crate::repo::snapshot::{parse_key, session};
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::Replica;

/// The key of the newest epoch record among `keys`. Those with a hyphen are the lists of a record.
pub fn newest_epoch<'a>(keys: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    keys.into_iter().filter(|key| !key.contains('-')).max()
}

/// A mirror, and the keys of snapshots that only it has.
pub type MirrorSnapshots<'a> = (&'a Replica, Vec<ObjectKey>);

/// Each mirror that has such snapshots. One that does not respond in time is passed over.
pub fn find(repository: &Repository) -> Result<Vec<MirrorSnapshots<'_>>, StoreError> {
    let mut found = Vec::new();
    for (mirror, mut keys) in suspects(repository.client()).unwrap_or_default() {
        let Some(store) = mirror.store() else { continue };
        let failed = session::unfinished(&Client::new(store)?, repository.keyring())?;
        keys.retain(|key| parse_key(key.as_str()).is_some_and(|(_, id)| failed.contains_key(&id)));
        found.extend((!keys.is_empty()).then_some((mirror, keys)));
    }
    Ok(found)
}

/// What [`find`] can tell without a key: this includes the snapshots that the missed prune has deleted.
pub fn suspects(client: &Client) -> Option<Vec<MirrorSnapshots<'_>>> {
    let members = client.store().replicas()?.replica_set().members();
    let mut mirrors = Vec::from_iter((0..members.len()).filter(|at| !members[*at].is_required()));
    mirrors.retain(|at| members[*at].store().is_some());
    // What each replica lists, and what the required ones list together; nothing once no mirror is left.
    let list = |kind: ObjectKind, mirrors: &[usize]| {
        mirrors.first()?;
        let each = client.with_replicas_interruptible(|set| set.list_each(kind.prefix()))?;
        let required = members.iter().zip(&each).filter(|(member, _)| member.is_required());
        let required = required.filter_map(|(_, keys)| keys.clone()).reduce(|all, keys| &all | &keys)?;
        Some((Vec::from_iter(each.into_iter().map(Option::unwrap_or_default)), required))
    };
    // Such a backup fails, and leaves a record of that where its snapshot is. This listing is the shortest.
    let (sessions, required) = list(ObjectKind::Session, &mirrors)?;
    mirrors.retain(|at| !sessions[*at].is_subset(&required));
    let (epochs, required) = list(ObjectKind::Epoch, &mirrors)?;
    let current = newest_epoch(required.iter().map(ObjectKey::as_str));
    mirrors.retain(|at| newest_epoch(epochs[*at].iter().map(ObjectKey::as_str)) < current);
    let (snapshots, required) = list(ObjectKind::Snapshot, &mirrors)?;
    mirrors.retain(|at| !snapshots[*at].is_subset(&required));
    let with_keys = |at: &usize| (&*members[*at], snapshots[*at].difference(&required).cloned().collect());
    (!mirrors.is_empty()).then(|| mirrors.iter().map(with_keys).collect())
}

/// Takes `mirror` out of this run, which could bring it a newer epoch.
pub fn keep_apart(mirror: &Replica) {
    mirror.exclude("it has snapshots of an outage, which `lifeboat replica sync` must copy first".into());
}
