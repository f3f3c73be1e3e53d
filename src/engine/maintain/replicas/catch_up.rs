//! Passes on the writes that replicas have missed, at the end of a command that wrote.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use crate::base::error_kind::chain;
use crate::base::monitor::{Interrupt, Silent};
use crate::base::role::Role;
use crate::maintain::collect::error::CollectError;
use crate::maintain::needs;
use crate::repo::census::clearance::Clearance;
use crate::repo::census::kept::Need;
use crate::repo::keys::slots::removal;
use crate::repo::objects::spare;
use crate::repo::open::Repository;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::replicas::breaker::State;
use crate::store::replicas::status::SetState;
use crate::store::replicas::{FillContext, Member};

/// How long to wait for background work at the end of a command.
const SETTLE_LIMIT: Duration = Duration::from_secs(10);

/// How long to wait for snapshots that another host may be storing right now.
const COMMIT_GRACE: Duration = Duration::from_secs(2);
/// How long a backup may spend on writes that replicas have missed.
const DRAIN_LIMIT: Duration = Duration::from_secs(300);
/// The same limit for a disk that has been disconnected. It may be weeks behind, and must not be unplugged half synced.
const LEVEL_LIMIT: Duration = Duration::from_secs(4 * 3600);

/// Like [`finish`], but also compares the contents of disk replicas, so that each one reported as up to date can
/// restore on its own.
pub fn complete(repository: &Repository, interrupt: &Interrupt) -> Option<SetState> {
    let client = repository.client();
    let members = client.store().replicas()?.set().members();
    pass_on(client, interrupt);
    // A replica that was unreachable may still have a removed slot, which must not spread. `replica sync` reports a
    // failure.
    let _ = removal::repeat(client);
    let left_over = level(client, |_| true, interrupt);
    if left_over.iter().any(|key| needs::may_matter(key)) && repository.keyring().role() >= Role::Maintainer {
        if let Err(error) = judge_and_clear(repository, &left_over, interrupt) {
            repository
                .listener()
                .warn(&format!("a mirror keeps what was pruned while it was away: {}", chain(&error)));
        }
        // There may be room now for what did not fit.
        level(client, |_| true, interrupt);
    }
    // Objects read from a mirror alone were queued for the other replicas. They may have been deleted since, and a full
    // mirror could not be queried.
    if members.iter().any(|one| one.is_disk_mirror()) {
        within(client, interrupt, Duration::ZERO, SETTLE_LIMIT);
    }
    state(client)
}

/// To be called before anything is forgotten or deleted. Syncs the disk mirrors, and excludes any that still lacks
/// data.
pub fn before_deleting(client: &Client, interrupt: &Interrupt) {
    fill_mirrors(client, interrupt);
    let members = client.store().replicas().into_iter().flat_map(|replicas| replicas.set().members());
    for mirror in members.filter(|one| one.is_disk_mirror() && one.store().is_some()) {
        if mirror.lacks_data.load(Ordering::Relaxed) {
            mirror.exclude(
                "it lacks newer data, so it keeps its older snapshots; run `lifeboat replica sync`".into(),
            );
        }
    }
}

/// Copies to the mirrors on disks what they lack. Returns false if one still lacks anything.
pub fn fill_mirrors(client: &Client, interrupt: &Interrupt) -> bool {
    level(client, |one| !one.is_required(), interrupt);
    let mut members = client.store().replicas().into_iter().flat_map(|replicas| replicas.set().members());
    members.all(|one| one.lacking.load(Ordering::Relaxed) == 0)
}

/// Copies to the `wanted` disks among the replicas what they lack. Returns what only mirrors have.
fn level(client: &Client, wanted: fn(&Member) -> bool, interrupt: &Interrupt) -> BTreeSet<String> {
    let until = Some(Instant::now() + LEVEL_LIMIT);
    let filling = FillContext { vouching: spare::VOUCHING, monitor: &Silent, interrupt, until };
    client.ask_replicas(|set| set.level(wanted, &filling)).unwrap_or_default()
}

fn judge_and_clear(
    repository: &Repository,
    keys: &BTreeSet<String>,
    interrupt: &Interrupt,
) -> Result<(), CollectError> {
    let needs = needs::judge_now(repository, keys, interrupt)?;
    let Some(clearance) = &needs.clearance else { return Ok(()) };
    Ok(clear_mirrors(repository.client(), (clearance, &needs.with(Need::Garbage)), &|_| true, interrupt)?)
}

/// Deletes `garbage` from the `wanted` mirrors on disks alone. A running backup may be about to store some of it on the
/// others, so the mirrors have to be synced afterwards.
pub fn clear_mirrors(
    client: &Client,
    (clearance, garbage): (&Clearance, &BTreeSet<String>),
    wanted: &dyn Fn(&Member) -> bool,
    interrupt: &Interrupt,
) -> Result<(), StoreError> {
    let Some(replicas) = client.store().replicas() else { return Ok(()) };
    let garbage = garbage.iter().flat_map(Key::new);
    // A snapshot goes before its data, and before the decision that hides it.
    let (snapshots, rest): (Vec<Key>, Vec<Key>) = garbage.partition(|key| key.kind() == ObjectKind::Snapshot);
    for mirror in replicas
        .set()
        .members()
        .iter()
        .filter(|one| one.is_disk_mirror() && wanted(one))
        .filter_map(|one| one.store())
    {
        let mirror = Client::new(mirror)?.with_interrupt(interrupt);
        clearance.delete(&mirror, &snapshots).and_then(|()| clearance.delete(&mirror, &rest))?;
    }
    Ok(())
}

/// Brings replicas up to date by their queues, within a time limit, and returns their state.
pub fn finish(client: &Client, interrupt: &Interrupt) -> Option<SetState> {
    pass_on(client, interrupt);
    state(client)
}

fn pass_on(client: &Client, interrupt: &Interrupt) {
    client.ask_replicas(|set| set.settle(SETTLE_LIMIT));
    client.ask_replicas(|set| set.leave_out_silent());
    within(client, interrupt, Duration::ZERO, DRAIN_LIMIT);
}

fn state(client: &Client) -> Option<SetState> {
    let set = client.store().replicas()?.set();
    client.with_replicas(|set| set.count_thin_snapshots());
    if set.state().thin_snapshots > 0 {
        thread::sleep(COMMIT_GRACE);
        client.with_replicas(|set| set.count_thin_snapshots());
    }
    Some(set.state())
}

/// Waits up to `settling` for the writes in flight, and drains the queues for up to `draining`.
pub fn within(client: &Client, interrupt: &Interrupt, settling: Duration, draining: Duration) {
    let Some(set) = client.store().replicas().map(|replicas| replicas.set()) else { return };
    client.ask_replicas(|set| set.settle(settling));
    let until = Some(Instant::now() + draining);
    let filling = FillContext { vouching: spare::VOUCHING, monitor: &Silent, interrupt, until };
    for (at, member) in set.members().iter().enumerate() {
        // A replica that still stalls or fails is left to `replica sync` and the next backup.
        let is_well = member.state() == State::Closed && member.tails.load(Ordering::SeqCst) == 0;
        if !member.queue.is_empty() && is_well {
            client.with_replicas(|set| set.drain(at, &filling));
        }
    }
}
