//! Replays the writes that replicas have missed, at the end of a command that wrote.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use crate::base::error_kind::chain;
use crate::base::ids::{PackName, SnapshotId};
use crate::base::monitor::{Interrupt, NullMonitor};
use crate::base::role::Role;
use crate::maintain::collect::error::CollectError;
use crate::maintain::needs;
use crate::pack::reader::pack_key;
use crate::repo::config::Config;
use crate::repo::keys::slots::removal;
use crate::repo::objects::spare;
use crate::repo::open::Repository;
use crate::repo::snapshot::object_key;
use crate::repo::status::permit::PrunePermit;
use crate::repo::status::retained::ObjectNeed;
use crate::repo::validity::standing::StoreHistory;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::breaker::BreakerState;
use crate::store::replicas::status::ReplicaSetState;
use crate::store::replicas::{Replica, SyncContext};

/// How long to wait for background work at the end of a command.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long to wait for snapshots that another host may be storing right now.
const COMMIT_GRACE: Duration = Duration::from_secs(2);
/// How long a backup may spend on writes that replicas have missed.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(300);
/// The same limit for a disk that has been disconnected. It may be weeks behind, and must not be unplugged half synced.
const DISK_SYNC_TIMEOUT: Duration = Duration::from_secs(4 * 3600);

/// Like [`finish`], but also compares the contents of disk replicas, so that each one reported as up to date can
/// restore on its own.
pub fn finish_with_disks(repository: &Repository, interrupt: &Interrupt) -> Option<ReplicaSetState> {
    let client = repository.client();
    let members = client.replica_set()?.members();
    flush_queues(client, interrupt);
    // A replica that was unreachable may still have a removed slot, which must not spread. `replica sync` reports a
    // failure.
    let _ = removal::delete_all_leftovers(client);
    let mirror_only_keys = sync_disks(client, |_| true, interrupt);
    if mirror_only_keys.iter().any(|key| needs::may_be_needed(key))
        && repository.keyring().role() >= Role::Maintainer
    {
        if let Err(error) = settle_mirror_only(repository, &mirror_only_keys, interrupt) {
            repository.monitor().warn(&format!(
                "a mirror still has data that was pruned while it was offline: {}",
                chain(&error)
            ));
        }
        // There may be room now for what did not fit.
        sync_disks(client, |_| true, interrupt);
    }
    // Objects read from a mirror alone were queued for the other replicas. They may have been deleted since, and a full
    // mirror could not be queried.
    if members.iter().any(|one| one.is_disk_mirror()) {
        drain_within(client, interrupt, Duration::ZERO, SETTLE_TIMEOUT);
    }
    state(client)
}

/// Gives the required replicas what earlier backups had to store without them, so that the next one can rely on it.
pub fn restore_quorum(client: &Client, interrupt: &Interrupt) {
    let Some(set) = client.replica_set() else { return };
    let required = || set.members().iter().filter(|one| one.is_required());
    if required().filter(|one| !one.lacks_data()).count() < set.state().write_quorum {
        drain_within(client, interrupt, Duration::ZERO, DISK_SYNC_TIMEOUT);
    }
}

/// Completes the mirrors after a backup that has missed the write quorum, and returns the replicas from which its
/// snapshot can be restored. It may rely on any of `live_packs`.
pub fn finish_without_quorum(
    client: &Client,
    (host, snapshot): (&str, SnapshotId),
    live_packs: &[PackName],
    interrupt: &Interrupt,
) -> Vec<String> {
    // A store that is full can still be read, and has what a mirror has missed.
    sync_selected(client, |one| !one.is_required(), &BTreeSet::new(), interrupt);
    let (packs, key) = (live_packs.iter().map(pack_key).collect(), object_key(host, &snapshot));
    key.ok()
        .and_then(|key| client.with_replicas(|set| set.complete_holders(&key, &packs)))
        .unwrap_or_default()
}

/// The keys of the snapshots that have reached the write quorum.
pub fn acknowledged_snapshots(client: &Client) -> Result<BTreeSet<String>, StoreError> {
    let listed = client.list_stored(ObjectKind::Snapshot.prefix())?;
    Ok(listed.iter().map(|meta| meta.key.as_str().to_owned()).collect())
}

fn sync_selected(
    client: &Client,
    is_selected: fn(&Replica) -> bool,
    forced_keys: &BTreeSet<String>,
    interrupt: &Interrupt,
) {
    let members = client.replica_members().iter().enumerate();
    let indices = members.filter(|(_, one)| is_selected(one) && one.store().is_some()).map(|(at, _)| at);
    let (indices, context) = (Vec::from_iter(indices), within(DISK_SYNC_TIMEOUT, interrupt));
    client.with_replicas_interruptible(|set| set.sync(&indices, forced_keys, &context));
}

/// To be called before anything is forgotten or deleted. Syncs the disk mirrors, and excludes any that still lacks
/// data.
pub fn prepare_for_deletion(client: &Client, interrupt: &Interrupt) {
    restore_quorum(client, interrupt);
    sync_mirrors(client, interrupt);
    let mirrors = client.replica_members().iter().filter(|one| one.is_disk_mirror() && one.store().is_some());
    let why = "it is missing newer data, so its older snapshots are kept; run `lifeboat replica sync`";
    mirrors.filter(|one| one.is_missing_data.load(Ordering::Relaxed)).for_each(|one| one.exclude(why.into()));
}

/// Copies missing objects to the disk mirrors. Returns false if any mirror is still incomplete.
pub fn sync_mirrors(client: &Client, interrupt: &Interrupt) -> bool {
    sync_disks(client, |one| !one.is_required(), interrupt);
    client.replica_members().iter().all(|one| one.unqueued_missing_count.load(Ordering::Relaxed) == 0)
}

/// Copies missing objects to the `is_selected` disk replicas. Returns the keys that only mirrors have.
fn sync_disks(client: &Client, is_selected: fn(&Replica) -> bool, interrupt: &Interrupt) -> BTreeSet<String> {
    let context = within(DISK_SYNC_TIMEOUT, interrupt);
    client.with_replicas_interruptible(|set| set.sync_disks(is_selected, &context)).unwrap_or_default()
}

fn within(timeout: Duration, interrupt: &Interrupt) -> SyncContext<'_> {
    let deadline = Some(Instant::now() + timeout);
    SyncContext { spare_rules: spare::SPARE_RULES, monitor: &NullMonitor, interrupt, deadline }
}

/// Of the `keys` that only mirrors have, copies those that snapshots need to the required replicas, which were down when
/// they were written. Deletes those that were pruned while the mirror was offline.
fn settle_mirror_only(
    repository: &Repository,
    keys: &BTreeSet<String>,
    interrupt: &Interrupt,
) -> Result<(), CollectError> {
    let needs = needs::classify_now(repository, keys, interrupt)?;
    let needed = needs.keys_with(ObjectNeed::Needed);
    if !needed.is_empty() {
        sync_selected(repository.client(), Replica::is_required, &needed, interrupt);
    }
    let Some(permit) = &needs.permit else { return Ok(()) };
    let garbage = needs.keys_with(ObjectNeed::Garbage);
    Ok(clear_mirrors(repository.client(), (permit, &garbage), &|_| true, interrupt)?)
}

/// Deletes `garbage` from the `is_selected` mirrors on disks alone. A running backup may be about to store some of it on the
/// others, so the mirrors have to be synced afterwards.
pub fn clear_mirrors(
    client: &Client,
    (permit, garbage): (&PrunePermit, &BTreeSet<String>),
    is_selected: &dyn Fn(&Replica) -> bool,
    interrupt: &Interrupt,
) -> Result<(), StoreError> {
    let garbage = garbage.iter().flat_map(ObjectKey::new);
    // Delete a snapshot before its data, and before the decision that hides it.
    let (snapshots, other_keys): (Vec<ObjectKey>, Vec<ObjectKey>) =
        garbage.partition(|key| key.kind() == ObjectKind::Snapshot);
    let mirrors = client.replica_members().iter().filter(|one| one.is_disk_mirror() && is_selected(one));
    for mirror in mirrors.filter_map(|one| one.store()) {
        let mirror = Client::new(mirror)?.with_interrupt(interrupt);
        permit.delete(&mirror, &snapshots).and_then(|()| permit.delete(&mirror, &other_keys))?;
    }
    Ok(())
}

/// Brings replicas up to date by their queues, within a time limit, and returns their state.
pub fn finish(client: &Client, interrupt: &Interrupt) -> Option<ReplicaSetState> {
    flush_queues(client, interrupt);
    state(client)
}

/// Waits for the writes in flight, and replays those that replicas have missed.
pub fn flush_queues(client: &Client, interrupt: &Interrupt) {
    client.with_replicas_interruptible(|set| set.await_background_writes(SETTLE_TIMEOUT));
    client.with_replicas_interruptible(|set| set.exclude_unresponsive());
    drain_within(client, interrupt, Duration::ZERO, DRAIN_TIMEOUT);
}

fn state(client: &Client) -> Option<ReplicaSetState> {
    let set = client.replica_set()?;
    let count = || {
        let keys = client.with_replicas(|set| set.list_under_replicated()).unwrap_or_default();
        let undeleted = || {
            let history = StoreHistory::read(client, &Config::load(client).ok()?.public).ok()?;
            history.without_deleted(keys.clone(), client).ok()
        };
        if keys.is_empty() { 0 } else { undeleted().map_or(keys.len(), |undeleted| undeleted.len()) }
    };
    let recount = (count() > 0).then(|| thread::sleep(COMMIT_GRACE)).map(|()| count());
    set.record_under_replicated(recount.unwrap_or(0));
    Some(set.state())
}

/// Waits up to `settle_timeout` for the writes in flight, and drains the queues for up to `drain_timeout`.
pub fn drain_within(
    client: &Client,
    interrupt: &Interrupt,
    settle_timeout: Duration,
    drain_timeout: Duration,
) {
    client.with_replicas_interruptible(|set| set.await_background_writes(settle_timeout));
    let sync_context = within(drain_timeout, interrupt);
    for (at, member) in client.replica_members().iter().enumerate() {
        // A replica that still stalls or fails is left to `replica sync` and the next backup.
        let is_healthy =
            member.state() == BreakerState::Closed && member.background_writes.load(Ordering::SeqCst) == 0;
        if !member.queue.is_empty() && is_healthy {
            client.with_replicas(|set| set.drain_queue(at, &sync_context));
        }
    }
}
