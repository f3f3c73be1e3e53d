//! In a group with several machines, stops one machine's snapshots from displacing another's.
//!
//! `repo::snapshot::machines` gives a group of its own to each machine that it can tell apart. What is left is a machine
//! that seems to have been replaced, and clones that agree in every name and id. Clones are detected only by their
//! backup counters: a count that does not increase, or two tokens that alternate.

use std::collections::HashSet;
use std::time::Duration;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::repo::snapshot::machines::{self, EPHEMERAL_MIN, SHORT_LIVED_SECONDS};
use crate::repo::snapshot::{Snapshot, SnapshotMachine};

/// Time for a machine that has made one backup to make another, and so to show that it still exists.
const GRACE_PERIOD: Duration = Duration::from_secs(2 * 86_400);
/// Clones count as active for this long after their snapshots last alternated.
const ACTIVE: Duration = Duration::from_secs(14 * 86_400);

const REPLACED: &str =
    "the last snapshot of another machine with this name; if that machine no longer exists, forget the snapshot by its id";
const IN_GRACE_PERIOD: &str =
    "kept for two days: it may be the last snapshot of another machine with this name";
const CLONE: &str = "it may be from an indistinguishable clone of this machine; forget it by its id";

/// The snapshots of a group to keep for the sake of other machines, each with the reason.
pub(super) fn kept_for_other_machines(
    snapshots: &[&Snapshot],
    now: Timestamp,
) -> Vec<(SnapshotId, &'static str)> {
    let pairs = alternations(snapshots);
    let is_recent = |turn: &&(&Snapshot, &Snapshot)| {
        pairs.last().is_some_and(|last| turn.1.time.plus(ACTIVE) > last.1.time)
    };
    let is_active = pairs.last().is_some_and(|last| last.1.time.plus(ACTIVE) > now);
    let kept = pairs.iter().rev().filter(is_recent).take(if is_active { usize::MAX } else { 1 });
    let clones = kept.flat_map(|(one, next)| [(one.id, CLONE), (next.id, CLONE)]);
    clones.chain(last_of_replaced(snapshots, now)).collect()
}

/// Whether machines that cannot be told apart make the snapshots of a group. A single alternation may come from a
/// machine that was rolled back; its next backup settles that.
pub(super) fn has_clones(snapshots: &[&Snapshot], now: Timestamp) -> bool {
    let newest = snapshots.iter().max_by_key(|one| one.time).map(|one| one.id);
    let pairs = alternations(snapshots);
    let recent: Vec<_> = pairs.iter().filter(|(_, next)| next.time.plus(ACTIVE) > now).collect();
    recent.len() > 1 || recent.iter().any(|(one, next)| [Some(one.id), Some(next.id)].contains(&newest))
}

/// The pairs of successive snapshots that one machine cannot both have made.
fn alternations<'a>(snapshots: &[&'a Snapshot]) -> Vec<(&'a Snapshot, &'a Snapshot)> {
    let counted =
        |one: &&'a Snapshot| Some((*one, one.machine.as_ref()?, one.machine.as_ref()?.tally.as_ref()?));
    let mut all: Vec<_> = snapshots.iter().filter_map(counted).collect();
    all.sort_by_key(|(one, machine, _)| (machine.sequence, one.finished));
    let mut seen = HashSet::new();
    let turn = |pair: &[(&'a Snapshot, &'a SnapshotMachine, &'a machines::BackupCounter)]| {
        let ((one, _, before), (next, _, tally)) = (pair[0], pair[1]);
        seen.insert(&before.token);
        let is_turn = if before.token == tally.token {
            tally.count <= before.count
        } else {
            seen.contains(&tally.token)
        };
        is_turn.then_some((one, next))
    };
    all.windows(2).filter_map(turn).collect()
}

/// The last snapshot of each machine that seems to have been replaced, but may only be switched off. Containers come
/// and go, so if many machines were short-lived, their snapshots stay only for the grace period.
fn last_of_replaced(snapshots: &[&Snapshot], now: Timestamp) -> Vec<(SnapshotId, &'static str)> {
    let (mut seen, mut earlier): (Vec<&SnapshotMachine>, Vec<(&Snapshot, Option<bool>)>) =
        (Vec::new(), Vec::new());
    let token = |machine: &'_ SnapshotMachine| machine.tally.as_ref().map(|tally| tally.token.clone());
    for (snapshot, machine) in snapshots.iter().rev().filter_map(|one| Some((*one, one.machine.as_ref()?))) {
        let same: Vec<&&SnapshotMachine> = seen.iter().filter(|one| machine.is(&one.identity())).collect();
        if !same.is_empty()
            && (machine.tally.is_none() || same.iter().any(|one| token(one) == token(machine)))
        {
            continue;
        }
        let shares_id = seen.iter().any(|one| machines::is_same(&one.id, &machine.id));
        let lived = snapshot.time.seconds - machine.since.seconds;
        // `None` for another state directory on what seems to be the same machine.
        let has_lasted =
            same.is_empty().then_some(if shares_id { lived > SHORT_LIVED_SECONDS } else { lived != 0 });
        earlier.extend((!seen.is_empty()).then_some((snapshot, has_lasted)));
        seen.push(machine);
    }
    let are_few =
        earlier.iter().filter(|(_, has_lasted)| *has_lasted == Some(false)).count() + 1 < EPHEMERAL_MIN;
    let reason = |(snapshot, has_lasted): &(&Snapshot, Option<bool>)| match has_lasted {
        Some(has_lasted) if *has_lasted || are_few => Some((snapshot.id, REPLACED)),
        _ => (snapshot.time.plus(GRACE_PERIOD) > now).then_some((snapshot.id, IN_GRACE_PERIOD)),
    };
    earlier.iter().filter_map(reason).collect()
}
