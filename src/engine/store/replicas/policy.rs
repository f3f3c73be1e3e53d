//! Orders replicas for a read by expected completion time, based on their measured speed.

use crate::store::random::mix;
use crate::store::replicas::breaker::State;
use crate::store::replicas::speed::Speed;

/// One read in this many starts with a replica other than the fastest, to keep the measurements up to date.
const EXPLORE_EVERY: u64 = 32;

/// The state of one replica when a read begins.
#[derive(Clone, Copy, Debug)]
pub struct Candidate {
    pub weight: u32,
    pub state: State,
    pub speed: Speed,
    /// Bytes requested from the replica but not yet delivered.
    pub outstanding_bytes: u64,
}

/// The order in which to ask for `bytes`; `turn` counts reads. Open breakers and weight 0 come last.
pub fn order(candidates: &[Candidate], bytes: u64, turn: u64) -> Vec<usize> {
    let expected = |one: &Candidate| {
        one.speed.expected_seconds(bytes, one.outstanding_bytes) / f64::from(one.weight.max(1))
    };
    let mut order: Vec<usize> = (0..candidates.len()).collect();
    order.sort_by(|left, right| {
        let (left, right) = (&candidates[*left], &candidates[*right]);
        rank(left).cmp(&rank(right)).then(expected(left).total_cmp(&expected(right)))
    });
    let usable = candidates.iter().filter(|one| rank(one) == 0).count();
    if usable > 1 && turn % EXPLORE_EVERY == EXPLORE_EVERY - 1 {
        let other = 1 + (mix(turn) % (usable as u64 - 1)) as usize;
        order[..=other].rotate_right(1);
    }
    order
}

fn rank(candidate: &Candidate) -> u8 {
    match candidate.state {
        State::Closed if candidate.weight > 0 => 0,
        // A half-open replica is worth trying, but only after all healthy ones.
        State::Closed => 1,
        State::HalfOpen => 2,
        State::Open => 3,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn candidate(weight: u32) -> Candidate {
        Candidate { weight, state: State::Closed, speed: Speed::default(), outstanding_bytes: 0 }
    }

    #[test]
    fn the_fastest_is_asked_and_the_others_now_and_then() {
        let mut candidates = [candidate(1); 3];
        for (one, latency) in candidates.iter_mut().zip([50, 5, 80]) {
            one.speed.measured(100, Duration::from_millis(latency));
        }
        let mut firsts = [0; 3];
        (0..3200).for_each(|turn| firsts[order(&candidates, 1000, turn)[0]] += 1);
        assert_eq!(firsts[1], 3100);
        assert!(firsts[0] > 20 && firsts[2] > 20, "{firsts:?}");
    }

    #[test]
    fn open_breakers_and_weight_zero_come_last() {
        let mut candidates = [candidate(5), candidate(0), candidate(1), candidate(1)];
        candidates[0].state = State::Open;
        for turn in 0..100 {
            assert_eq!(order(&candidates, 1, turn)[2..], [1, 0]);
        }
    }
}
