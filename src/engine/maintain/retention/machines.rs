//! In a group with several machines, stops one machine's snapshots from displacing another's.
//!
//! `repo::snapshot::machines` gives a group of its own to each machine that it can tell apart. What is left is a machine
//! that seems to have been replaced, and clones that agree in every name and id. Clones are detected only by their
//! backup counters: a count that does not increase, or two tokens that alternate.

use std::collections::HashSet;
use std::time::Duration;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::repo::snapshot::machines::{self, EPHEMERAL_MACHINES_MIN, SHORT_LIVED_SECONDS};
use crate::repo::snapshot::{Snapshot, SnapshotMachine};

/// Time for a machine that has made one backup to make another, and so to show that it still exists.
const GRACE_PERIOD: Duration = Duration::from_secs(2 * 86_400);
/// Clones count as active for this long after their snapshots last alternated.
const CLONE_ACTIVE_PERIOD: Duration = Duration::from_secs(14 * 86_400);

const REPLACED_REASON: &str = "the last snapshot of another machine with this name; if that machine no longer exists, forget the snapshot by its id";
const GRACE_PERIOD_REASON: &str =
    "kept for two days: it may be the last snapshot of another machine with this name";
const CLONE_REASON: &str = "it may be from an indistinguishable clone of this machine; forget it by its id";

/// The snapshots of a group to keep for the sake of other machines, each with the reason.
pub(super) fn kept_for_other_machines(
    snapshots: &[&Snapshot],
    now: Timestamp,
) -> Vec<(SnapshotId, &'static str)> {
    let pairs = alternations(snapshots);
    let is_recent = |turn: &&(&Snapshot, &Snapshot)| {
        pairs.last().is_some_and(|last| turn.1.time.plus(CLONE_ACTIVE_PERIOD) > last.1.time)
    };
    let is_active = pairs.last().is_some_and(|last| last.1.time.plus(CLONE_ACTIVE_PERIOD) > now);
    let kept = pairs.iter().rev().filter(is_recent).take(if is_active { usize::MAX } else { 1 });
    let clones = kept.flat_map(|(one, next)| [(one.id, CLONE_REASON), (next.id, CLONE_REASON)]);
    clones.chain(last_of_replaced(snapshots, now)).collect()
}

/// Whether machines that cannot be told apart make the snapshots of a group. A single alternation may come from a
/// machine that was rolled back; its next backup settles that.
pub(super) fn has_clones(snapshots: &[&Snapshot], now: Timestamp) -> bool {
    let newest = snapshots.iter().max_by_key(|one| one.time).map(|one| one.id);
    let mut pairs = alternations(snapshots);
    // One state directory has two values of `since` only after a rollback with the store.
    let origin = |one: &Snapshot| {
        one.machine.as_ref().and_then(|machine| Some((machine.tally.clone()?.token, machine.since)))
    };
    pairs.retain(|(one, next)| {
        origin(one).zip(origin(next)).is_none_or(|(one, next)| one.0 != next.0 || one.1 == next.1)
    });
    let recent: Vec<_> = pairs.iter().filter(|(_, next)| next.time.plus(CLONE_ACTIVE_PERIOD) > now).collect();
    recent.len() > 1 || recent.iter().any(|(one, next)| [Some(one.id), Some(next.id)].contains(&newest))
}

/// The pairs of successive snapshots that one machine cannot both have made.
fn alternations<'a>(snapshots: &[&'a Snapshot]) -> Vec<(&'a Snapshot, &'a Snapshot)> {
    let with_counter =
        |one: &&'a Snapshot| Some((*one, one.machine.as_ref()?, one.machine.as_ref()?.tally.as_ref()?));
    let mut all: Vec<_> = snapshots.iter().filter_map(with_counter).collect();
    all.sort_by_key(|(one, machine, _)| (machine.sequence, one.finished));
    let mut seen = HashSet::new();
    let alternation = |pair: &[(&'a Snapshot, &'a SnapshotMachine, &'a machines::BackupCounter)]| {
        let ((one, _, previous_counter), (next, _, next_counter)) = (pair[0], pair[1]);
        seen.insert(&previous_counter.token);
        let is_alternation = if previous_counter.token == next_counter.token {
            next_counter.count <= previous_counter.count
        } else {
            seen.contains(&next_counter.token)
        };
        is_alternation.then_some((one, next))
    };
    all.windows(2).filter_map(alternation).collect()
}

/// The last snapshot of each machine that seems to have been replaced, but may only be switched off. Containers come
/// and go, so if many machines were short-lived, their snapshots stay only for the grace period.
fn last_of_replaced(snapshots: &[&Snapshot], now: Timestamp) -> Vec<(SnapshotId, &'static str)> {
    let (mut seen, mut replaced): (Vec<&SnapshotMachine>, Vec<(&Snapshot, Option<bool>)>) =
        (Vec::new(), Vec::new());
    let token = |machine: &'_ SnapshotMachine| machine.tally.as_ref().map(|tally| tally.token.clone());
    for (snapshot, machine) in snapshots.iter().rev().filter_map(|one| Some((*one, one.machine.as_ref()?))) {
        let same_machines: Vec<&&SnapshotMachine> =
            seen.iter().filter(|one| machine.has_identity(&one.identity())).collect();
        if !same_machines.is_empty()
            && (machine.tally.is_none() || same_machines.iter().any(|one| token(one) == token(machine)))
        {
            continue;
        }
        let shares_id = seen.iter().any(|one| machines::is_same_machine(&one.id, &machine.id));
        let lifetime_seconds = snapshot.time.seconds - machine.since.seconds;
        // `None` for another state directory on what seems to be the same machine.
        let has_lasted = same_machines.is_empty().then_some(if shares_id {
            lifetime_seconds > SHORT_LIVED_SECONDS
        } else {
            lifetime_seconds != 0
        });
        replaced.extend((!seen.is_empty()).then_some((snapshot, has_lasted)));
        seen.push(machine);
    }
    let has_few_short_lived = replaced.iter().filter(|(_, has_lasted)| *has_lasted == Some(false)).count()
        + 1
        < EPHEMERAL_MACHINES_MIN;
    let reason = |(snapshot, has_lasted): &(&Snapshot, Option<bool>)| match has_lasted {
        Some(has_lasted) if *has_lasted || has_few_short_lived => Some((snapshot.id, REPLACED_REASON)),
        _ => (snapshot.time.plus(GRACE_PERIOD) > now).then_some((snapshot.id, GRACE_PERIOD_REASON)),
    };
    replaced.iter().filter_map(reason).collect()
}
