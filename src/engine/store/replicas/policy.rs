//! Orders replicas for a read, as the read policy says. Weights and health count under every policy.

use crate::store::random::{fraction, mix};
use crate::store::replicas::breaker::BreakerState;
use crate::store::replicas::spec::ReadPolicy;
use crate::store::replicas::speed::SpeedEstimate;

/// One read in this many starts with a replica other than the fastest, to keep the measurements up to date.
const EXPLORE_EVERY: u64 = 32;

/// The state of one replica when a read begins.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadCandidate<'a> {
    pub name: &'a str,
    pub weight: u32,
    pub state: BreakerState,
    pub speed: SpeedEstimate,
    /// Requests that the replica has not answered yet.
    pub in_flight_requests: u64,
    /// Bytes requested from the replica but not yet delivered.
    pub outstanding_bytes: u64,
}

/// The order in which to ask for `bytes` of the object `key`; `read_number` counts reads. Open breakers and weight 0
/// come last.
pub(crate) fn read_order(
    policy: ReadPolicy,
    candidates: &[ReadCandidate<'_>],
    key: &str,
    bytes: u64,
    read_number: u64,
) -> Vec<usize> {
    let cost = |candidate: &ReadCandidate<'_>| {
        let cost = match policy {
            ReadPolicy::Fastest => candidate.speed.expected_seconds(bytes, candidate.outstanding_bytes),
            ReadPolicy::RoundRobin => 0.0,
            ReadPolicy::LeastConnections => candidate.in_flight_requests as f64,
            ReadPolicy::Hash => rendezvous_score(candidate.name, key),
        };
        (rank(candidate), cost / f64::from(candidate.weight.max(1)))
    };
    let costs: Vec<(u8, f64)> = candidates.iter().map(cost).collect();
    let mut order: Vec<usize> = (0..candidates.len()).collect();
    order.sort_by(|left, right| {
        let (left, right) = (costs[*left], costs[*right]);
        left.0.cmp(&right.0).then(left.1.total_cmp(&right.1))
    });
    let usable_count = costs.iter().filter(|(rank, _)| *rank == 0).count();
    match policy {
        ReadPolicy::Fastest if usable_count > 1 && read_number % EXPLORE_EVERY == EXPLORE_EVERY - 1 => {
            let explored_position = 1 + (mix(read_number) % (usable_count as u64 - 1)) as usize;
            order[..=explored_position].rotate_right(1);
        }
        ReadPolicy::RoundRobin | ReadPolicy::LeastConnections => {
            let tied_count =
                order[..usable_count].iter().take_while(|at| costs[**at] == costs[order[0]]).count();
            weighted_round_robin(&mut order[..tied_count], candidates, read_number);
        }
        ReadPolicy::Fastest | ReadPolicy::Hash => {}
    }
    order
}

/// Rendezvous hashing. The result is exponentially distributed, so dividing it by the weights gives each replica a
/// proportional share of the objects. If a replica fails, only its own objects move.
fn rendezvous_score(name: &str, key: &str) -> f64 {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&(name.len() as u64).to_le_bytes()).update(name.as_bytes()).update(key.as_bytes());
    let mut bytes = [0; 8];
    hasher.finalize_xof().fill(&mut bytes);
    -fraction(u64::from_le_bytes(bytes)).ln()
}

/// Moves the replica whose turn it is to the front. Each replica gets `weight` turns per cycle.
fn weighted_round_robin(order: &mut [usize], candidates: &[ReadCandidate<'_>], read_number: u64) {
    let weights = || order.iter().map(|at| u64::from(candidates[*at].weight));
    let Some(mut position) = read_number.checked_rem(weights().sum()) else { return };
    // A cycle consists of rounds, and a replica takes part in `weight` of them.
    for round in 0.. {
        let members = || weights().enumerate().filter(|(_, weight)| *weight > round);
        let first = members().nth(position as usize);
        if let Some((first, _)) = first {
            return order.rotate_left(first);
        }
        position -= members().count() as u64;
    }
}

fn rank(candidate: &ReadCandidate<'_>) -> u8 {
    match candidate.state {
        BreakerState::Closed if candidate.weight > 0 => 0,
        // A half-open replica is worth trying, but only after all healthy ones.
        BreakerState::Closed => 1,
        BreakerState::HalfOpen => 2,
        BreakerState::Open => 3,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn candidate(weight: u32) -> ReadCandidate<'static> {
        let speed = SpeedEstimate::default();
        ReadCandidate {
            name: "",
            weight,
            state: BreakerState::Closed,
            speed,
            in_flight_requests: 0,
            outstanding_bytes: 0,
        }
    }

    fn firsts(policy: ReadPolicy, candidates: &[ReadCandidate<'_>], reads: u64) -> Vec<usize> {
        (0..reads).map(|turn| read_order(policy, candidates, &format!("packs/{turn}"), 1, turn)[0]).collect()
    }

    #[test]
    fn round_robin_takes_turns_by_weight() {
        let candidates = [3, 0, 1, 2].map(candidate);
        assert_eq!(firsts(ReadPolicy::RoundRobin, &candidates, 12), [0, 2, 3, 0, 3, 0].repeat(2));
    }

    #[test]
    fn least_connections_prefers_the_idle_and_takes_turns_among_equals() {
        let mut candidates = [1, 1, 4].map(candidate);
        for (requests, expected) in [([1, 0, 1], [1, 1]), ([1, 1, 3], [2, 2]), ([0, 0, 1], [0, 1])] {
            candidates.iter_mut().zip(requests).for_each(|(one, requests)| one.in_flight_requests = requests);
            assert_eq!(firsts(ReadPolicy::LeastConnections, &candidates, 2), expected, "{requests:?}");
        }
    }

    #[test]
    fn hash_shares_objects_by_weight_and_moves_only_those_of_a_replica_that_fails() {
        let named = |(name, weight)| ReadCandidate { name, ..candidate(weight) };
        let mut candidates = [("a", 1), ("b", 2), ("c", 1)].map(named);
        let before = firsts(ReadPolicy::Hash, &candidates, 4000);
        for (at, share) in [1000, 2000, 1000].into_iter().enumerate() {
            let count = before.iter().filter(|first| **first == at).count();
            assert!(count.abs_diff(share) < 120, "replica {at} has {count}");
        }
        candidates[2].state = BreakerState::Open;
        let after = firsts(ReadPolicy::Hash, &candidates, 4000);
        assert!(before.iter().zip(after).all(|(before, after)| after != 2 && [after, 2].contains(before)));
    }

    #[test]
    fn the_fastest_is_asked_and_the_others_now_and_then() {
        let mut candidates = [candidate(1); 3];
        for (one, latency) in candidates.iter_mut().zip([50, 5, 80]) {
            one.speed.record(100, Duration::from_millis(latency));
        }
        let mut firsts = [0; 3];
        (0..3200)
            .for_each(|turn| firsts[read_order(ReadPolicy::Fastest, &candidates, "", 1000, turn)[0]] += 1);
        assert_eq!(firsts[1], 3100);
        assert!(firsts[0] > 20 && firsts[2] > 20, "{firsts:?}");
    }

    #[test]
    fn open_breakers_and_weight_zero_come_last() {
        let mut candidates = [candidate(5), candidate(0), candidate(1), candidate(1)];
        candidates[0].state = BreakerState::Open;
        for policy in ReadPolicy::NAMES.iter().map(|word| ReadPolicy::parse(word).unwrap()) {
            for turn in 0..100 {
                assert_eq!(read_order(policy, &candidates, &turn.to_string(), 1, turn)[2..], [1, 0]);
            }
        }
    }
}
