//! Finds out whether a store is behind what this machine knows.
//!
//! A mirror that was unplugged, another disk of a rotation and an old copy all look like an intact repository. Only the
//! heads that this machine remembers, from any location of the repository, show that they lack its newest snapshots.

use std::path::{Path, PathBuf};

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::repo::layout::host_for_key;
use crate::repo::open::Repository;
use crate::repo::snapshot::local_heads::{self, ChainHead};
use crate::repo::snapshot::{Snapshot, object_key};
use crate::repo::status::SnapshotStatus;
use crate::repo::status::records::ValidityRecords;
use crate::store::client::Client;

type HostHeads = Vec<(String, ChainHead)>;

/// A snapshot that this machine has made, and that no reachable store has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AbsentSnapshot {
    pub id: SnapshotId,
    pub finished: Timestamp,
}

/// The newest snapshot of the host of `chosen`, if that is absent and was made later.
pub fn absent_after(repository: &Repository, chosen: &Snapshot) -> Option<AbsentSnapshot> {
    let is_newer = |(host, head): &(String, ChainHead)| {
        *host == host_for_key(&chosen.host) && head.finished > Some(chosen.finished)
    };
    let (acknowledged, unacknowledged) = newest_heads(repository);
    // One that has missed the quorum may be void here, and still wait on its mirror.
    let waiting =
        unacknowledged.into_iter().filter(is_newer).find_map(|(host, head)| absent(repository, &host, &head));
    waiting.or_else(|| {
        acknowledged.into_iter().filter(is_newer).find_map(|(host, head)| unpruned(repository, &host, &head))
    })
}

/// The newest snapshot of each host, and its newest that has reached the quorum, if they are absent.
pub fn absent_heads(repository: &Repository) -> Vec<AbsentSnapshot> {
    let (acknowledged, unacknowledged) = newest_heads(repository);
    unacknowledged
        .iter()
        .chain(&acknowledged)
        .filter_map(|(host, head)| unpruned(repository, host, head))
        .collect()
}

/// The names of the required replicas that lack the newest snapshot of this machine. After a rollback of the store, no
/// queue says so.
pub fn stale_replicas(repository: &Repository) -> Vec<String> {
    let Some(replicas) = repository.client().store().replicas() else { return Vec::new() };
    let (acknowledged, unacknowledged) = newest_heads(repository);
    let is_stale = |store: Client| {
        unacknowledged.iter().chain(&acknowledged).any(|(host, head)| {
            let found = object_key(host, &head.id).and_then(|key| store.stat(&key));
            found.is_err_and(|error| error.is_not_found()) && !was_pruned(repository, host, head)
        })
    };
    let required =
        replicas.replica_set().members().iter().filter(|one| one.is_required() && one.is_participating());
    let stale =
        required.filter(|one| one.store().and_then(|store| Client::new(store).ok()).is_some_and(is_stale));
    stale.map(|one| one.spec.name.clone()).collect()
}

/// Whether this machine has made a snapshot of `host`, and so can tell whether a store lacks it.
pub fn has_head(repository: &Repository, host: &str) -> bool {
    let (acknowledged, unacknowledged) = newest_heads(repository);
    acknowledged.iter().chain(&unacknowledged).any(|(own, _)| *own == host_for_key(host))
}

/// What this machine has recorded at each location of the repository.
fn history_dirs(repository: &Repository) -> Vec<PathBuf> {
    let entries =
        std::fs::read_dir(repository.state_dir()).into_iter().flatten().flatten().map(|entry| entry.path());
    entries.filter(|dir| local_heads::directory(dir).is_dir()).collect()
}

/// The head of each host, and the later snapshots that have missed the quorum.
fn newest_heads(repository: &Repository) -> (HostHeads, HostHeads) {
    let newest = |read: fn(&Path) -> HostHeads| {
        let mut heads = Vec::from_iter(history_dirs(repository).iter().flat_map(|dir| read(dir)));
        heads.sort_by_key(|(host, head)| (host.clone(), std::cmp::Reverse(head.finished)));
        heads.dedup_by_key(|(host, _)| host.clone());
        heads
    };
    let (acknowledged, mut unacknowledged) = (newest(local_heads::all), newest(local_heads::unacknowledged));
    unacknowledged.retain(|(host, head)| {
        acknowledged.iter().all(|(other, newer)| other != host || newer.finished < head.finished)
    });
    (acknowledged, unacknowledged)
}

fn absent(repository: &Repository, host: &str, head: &ChainHead) -> Option<AbsentSnapshot> {
    repository.client().stat(&object_key(host, &head.id).ok()?).err()?;
    Some(AbsentSnapshot { id: head.id, finished: head.finished? })
}

/// Like [`absent`], unless a prune explains the absence.
fn unpruned(repository: &Repository, host: &str, head: &ChainHead) -> Option<AbsentSnapshot> {
    absent(repository, host, head).filter(|_| !was_pruned(repository, host, head))
}

fn was_pruned(repository: &Repository, host: &str, head: &ChainHead) -> bool {
    let records = ValidityRecords::read_gc_state(repository.client(), repository.keyring());
    records.is_ok_and(|records| records.status_of_head(host, head, false) == SnapshotStatus::Void)
}
