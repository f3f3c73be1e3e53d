//! Finds out whether a store is behind what this machine knows.
//!
//! A mirror that was unplugged, another disk of a rotation and an old copy all look like an intact repository. Only the
//! heads that this machine remembers, from any location of the repository, show that they lack its newest snapshots.

use std::fmt;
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
use crate::store::error::StoreError;
use crate::store::kind::ObjectKind;
use crate::text::format;

type HostHeads = Vec<(String, ChainHead)>;

/// A snapshot that this machine has made, and that no reachable store has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AbsentSnapshot {
    pub id: SnapshotId,
    pub finished: Timestamp,
}

impl fmt::Display for AbsentSnapshot {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (id, time) = (self.id.short(), format::timestamp(self.finished));
        write!(out, "snapshot {id} of {time}, which this machine has made")
    }
}

/// The newest snapshot of the host of `chosen`, if that is absent and was made later.
pub fn absent_after(
    repository: &Repository,
    chosen: &Snapshot,
) -> Result<Option<AbsentSnapshot>, StoreError> {
    let is_newer = |(host, head): &(String, ChainHead)| {
        *host == host_for_key(&chosen.host) && head.finished > Some(chosen.finished)
    };
    let (acknowledged, unacknowledged) = newest_heads(repository);
    // One that has missed the quorum may be void here, and still wait on its mirror.
    let waiting =
        first_absent(repository.client(), unacknowledged.into_iter().filter(is_newer), |_, _| false)?;
    let is_pruned = |host: &str, head: &ChainHead| was_pruned(repository, host, head);
    Ok(waiting.or(first_absent(repository.client(), acknowledged.into_iter().filter(is_newer), is_pruned)?))
}

/// A snapshot that `store` lacks, among the newest of each host and its newest that has reached the quorum.
pub fn absent_head(repository: &Repository, store: &Client) -> Result<Option<AbsentSnapshot>, StoreError> {
    let (acknowledged, unacknowledged) = newest_heads(repository);
    first_absent(store, unacknowledged.into_iter().chain(acknowledged), |host, head| {
        was_pruned(repository, host, head)
    })
}

/// The names of the required replicas that are known to lack the newest snapshot of this machine. After a rollback of the
/// store, no queue says so.
pub fn stale_replicas(repository: &Repository) -> Vec<String> {
    let is_stale =
        |store| matches!(Client::new(store).and_then(|store| absent_head(repository, &store)), Ok(Some(_)));
    let members = repository.client().replica_members().iter();
    let required = members.filter(|one| one.is_required() && one.is_participating());
    required.filter(|one| one.store().is_some_and(is_stale)).map(|one| one.spec.name.clone()).collect()
}

/// Whether this machine has made a snapshot of `host`, and so can tell whether a store lacks it.
pub fn has_head(repository: &Repository, host: &str) -> bool {
    last_backup(repository, host).is_some()
}

/// This machine's newest snapshot of `host`, and when it has finished if that is recorded.
pub(crate) fn last_backup(repository: &Repository, host: &str) -> Option<Option<Timestamp>> {
    let (acknowledged, unacknowledged) = newest_heads(repository);
    let own = acknowledged.into_iter().chain(unacknowledged).filter(|(own, _)| *own == host_for_key(host));
    own.map(|(_, head)| head.finished).max()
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

/// The first of `heads` that `store` lacks, unless that `is_explained`. A failed request is an error, and no answer.
fn first_absent(
    store: &Client,
    heads: impl Iterator<Item = (String, ChainHead)>,
    is_explained: impl Fn(&str, &ChainHead) -> bool,
) -> Result<Option<AbsentSnapshot>, StoreError> {
    for (host, head) in heads {
        let key = object_key(&host, &head.id)?;
        let is_absent = match store.stat(&key) {
            Ok(_) => false,
            Err(error) if error.is_not_found() => true,
            // While a replica is down, only a listing shows what the others lack.
            Err(_) => store.list(ObjectKind::Snapshot.prefix())?.iter().all(|meta| meta.key != key),
        };
        if let Some(finished) = head.finished.filter(|_| is_absent && !is_explained(&host, &head)) {
            return Ok(Some(AbsentSnapshot { id: head.id, finished }));
        }
    }
    Ok(None)
}

fn was_pruned(repository: &Repository, host: &str, head: &ChainHead) -> bool {
    let records = ValidityRecords::read_gc_state(repository.client(), repository.keyring());
    records.is_ok_and(|records| records.status_of_head(host, head, false) == SnapshotStatus::Void)
}
