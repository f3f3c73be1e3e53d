//! The order in which snapshots were made, which their dates may contradict.
//!
//! A machine numbers its snapshots independently of its clock. If a later snapshot has an earlier date,
//! either the clock was slow or the snapshot was backdated (`backup --time`). A backdated snapshot never
//! displaces one that its period already had. Otherwise an attacker with a stolen key could replace all good
//! snapshots with bad ones.

use crate::base::time::Timestamp;
use crate::maintain::retention::RetentionCandidate;

const DAY_SECONDS: i64 = 86_400;

/// A snapshot's sequence number on the machine that made it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SequenceNumber {
    /// When the machine started numbering. Numbers are comparable only if `since` is equal.
    pub since: i64,
    pub number: u64,
    pub finished: Timestamp,
}

/// A snapshot's position in creation order.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CreationOrder {
    /// The earliest time at which the snapshot can have been made.
    pub created: Timestamp,
    number: u64,
    /// 0, or higher if the snapshot was backdated. Within a period, the lowest rank is kept.
    pub rank: u32,
}

/// The positions of all snapshots. Only the snapshots indexed by `eligible` influence others.
pub(crate) fn creation_order(snapshots: &[RetentionCandidate], eligible: &[usize]) -> Vec<CreationOrder> {
    let initial_position = |one: &RetentionCandidate| CreationOrder { created: one.time, number: 0, rank: 0 };
    let mut positions: Vec<CreationOrder> = snapshots.iter().map(initial_position).collect();
    let numbered = eligible.iter().filter_map(|at| Some((snapshots[*at].sequence?, *at)));
    let mut numbered: Vec<(SequenceNumber, usize)> = numbered.collect();
    numbered.sort_by_key(|(one, at)| (one.since, one.number, *at));
    for series in numbered.chunk_by(|(one, _), (next, _)| one.since == next.since) {
        let (mut latest, mut last_backdated, mut rank) = (Timestamp::default(), Timestamp::default(), 1);
        for (SequenceNumber { number, finished, .. }, at) in series {
            let position = &mut positions[*at];
            position.number = *number;
            let is_late = finished.seconds - position.created.seconds > DAY_SECONDS;
            if is_late || position.created < latest && *finished >= latest {
                // A step back in time starts a new backdated series, which must not displace the previous
                // one.
                rank += u32::from(position.created < last_backdated);
                (last_backdated, position.rank) = (position.created, rank);
            } else {
                latest = latest.max(position.created);
                position.created = latest;
            }
        }
    }
    positions
}

/// Sorts the indices in `eligible`, newest first.
pub(crate) fn newest_first(positions: &[CreationOrder], mut eligible: Vec<usize>) -> Vec<usize> {
    eligible.sort_by_key(|at| std::cmp::Reverse((positions[*at].created, positions[*at].number, *at)));
    eligible
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, HashSet};

    use super::SequenceNumber;
    use crate::base::ids::SnapshotId;
    use crate::base::time::Timestamp;
    use crate::maintain::retention::interval::KeepRule;
    use crate::maintain::retention::{RetentionCandidate, RetentionPeriod, RetentionPolicy, evaluate};
    use crate::text::zone::Zone;

    const HOUR: i64 = 3600;
    const DAY: i64 = 24 * HOUR;

    /// The snapshots that a machine made one after the other, given by their dates and when they were made.
    fn made(times: &[(i64, i64)]) -> Vec<RetentionCandidate> {
        let at = |seconds| Timestamp { seconds: 1_767_225_600 + seconds, nanos: 0 };
        let of = |(number, (time, finished)): (usize, &(i64, i64))| RetentionCandidate {
            sequence: Some(SequenceNumber { since: 0, number: number as u64, finished: at(*finished) }),
            ..RetentionCandidate::complete(SnapshotId([number as u8; 16]), at(*time), 100)
        };
        let mut made: Vec<RetentionCandidate> = times.iter().enumerate().map(of).collect();
        made.sort_by_key(|one| one.time);
        made
    }

    /// The numbers of those that stay.
    fn kept(policy: &RetentionPolicy, snapshots: &[RetentionCandidate]) -> Vec<u8> {
        let now = Timestamp { seconds: 1_767_225_600 + 90 * DAY, nanos: 0 };
        let verdicts = evaluate(policy, snapshots, &HashSet::new(), now);
        let mut kept: Vec<u8> =
            verdicts.iter().filter(|one| !one.is_forgotten).map(|one| one.id.0[0]).collect();
        kept.sort_unstable();
        kept
    }

    fn daily(keep: &str) -> RetentionPolicy {
        let periods = BTreeMap::from([(RetentionPeriod::Day, KeepRule::parse(keep).unwrap())]);
        let max_forget_percent = Some(100.0);
        RetentionPolicy {
            periods,
            max_forget_percent,
            zone: Zone::parse("UTC"),
            ..RetentionPolicy::default()
        }
    }

    #[test]
    fn snapshots_made_with_a_slow_clock_are_the_newest() {
        let days = [30, 31, 32, 2, 3, 4].map(|day| (day * DAY, day * DAY + HOUR));
        let last =
            RetentionPolicy { last: Some(3), max_forget_percent: Some(100.0), ..RetentionPolicy::default() };
        assert_eq!(kept(&last, &made(&days)), [3, 4, 5]);
        assert_eq!(kept(&daily("3"), &made(&days)), [3, 4, 5]);
        assert_eq!(kept(&daily("58d"), &made(&days)), [2, 3, 4, 5], "they are no older than the one before");
        // The same days a second time replace nothing.
        let again = [1, 2, 3, 1, 2, 3].map(|day| (day * DAY, day * DAY + HOUR));
        assert_eq!(kept(&daily("9"), &made(&again)).len(), 6);
        // A machine that has lost its state counts from a lower number.
        let mut anew = made(&[1, 2, 3, 4, 5, 6].map(|day| (day * DAY, day * DAY + HOUR)));
        for (at, one) in anew.iter_mut().enumerate().skip(3) {
            let finished = one.time;
            one.sequence = Some(SequenceNumber { since: DAY, number: at as u64 - 2, finished });
        }
        assert_eq!(kept(&last, &anew), [3, 4, 5]);
    }

    #[test]
    fn a_chosen_date_replaces_nothing_that_was_made_earlier() {
        let policy = daily("30");
        let good = |day: i64| (day * DAY, day * DAY + HOUR);
        let bad = |day: i64| (day * DAY + 2 * HOUR, 12 * DAY);
        // The last complete one always stays.
        let expected: Vec<u8> = (0..10).chain([19]).collect();
        let all: Vec<(i64, i64)> = (1..11).map(good).chain((1..11).map(bad)).collect();
        assert_eq!(kept(&policy, &made(&all)), expected);
        // Neither if the good ones have chosen dates too.
        let all: Vec<(i64, i64)> = all.iter().map(|(time, _)| (*time, 20 * DAY)).collect();
        assert_eq!(kept(&policy, &made(&all)), expected);
        // Old archives that are imported in their order are like other snapshots.
        let imported = [(DAY, 50 * DAY), (DAY + HOUR, 50 * DAY), (2 * DAY, 50 * DAY)];
        assert_eq!(kept(&policy, &made(&imported)), [1, 2]);
    }
}
