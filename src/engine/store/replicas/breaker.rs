//! The circuit breaker: after failures, a replica gets no requests for a while, then a single trial.
//!
//! A closed breaker lets every request through, and opens after a few consecutive failures. The open period
//! doubles with every failed trial and is jittered, so that hosts do not all return at once. A half-open
//! breaker lets one trial request through, which closes or reopens it. Callers pass in the time.

use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use crate::store::random::fraction;

/// Consecutive failures that open the breaker.
const FAILURES_MAX: u32 = 3;
/// How long the breaker stays open the first time.
const INITIAL_COOLDOWN: Duration = Duration::from_secs(1);
/// Maximum time the breaker stays open, before jitter.
const COOLDOWN_MAX: Duration = Duration::from_secs(60);
/// A trial without an outcome counts as failed after this time.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(120);

/// A breaker's state, which determines the requests it lets through.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BreakerState {
    Closed,
    Open,
    /// Lets one trial request through.
    HalfOpen,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct CircuitBreaker {
    consecutive_failures: u32,
    /// Failed trials since the breaker was last closed.
    failed_trials: u32,
    open_until: Option<Duration>,
    trial_started_at: Option<Duration>,
    /// The breaker opened because of damaged data, so only a successful trial closes it.
    pub opened_by_damage: bool,
}

impl CircuitBreaker {
    pub(crate) fn state(&self, now: Duration) -> BreakerState {
        match self.open_until {
            None => BreakerState::Closed,
            Some(until) if now < until => BreakerState::Open,
            Some(_) => BreakerState::HalfOpen,
        }
    }

    /// Whether a request may be sent at `now`; a half-open breaker allows only one.
    pub(crate) fn allow_request(&mut self, now: Duration) -> bool {
        match self.state(now) {
            BreakerState::Closed => true,
            BreakerState::Open => false,
            BreakerState::HalfOpen => {
                let in_flight =
                    self.trial_started_at.is_some_and(|since| now.saturating_sub(since) < TRIAL_TIMEOUT);
                if !in_flight {
                    self.trial_started_at = Some(now);
                }
                !in_flight
            }
        }
    }

    pub(crate) fn record_success(&mut self) {
        if self.opened_by_damage && self.trial_started_at.is_none() {
            self.consecutive_failures = 0;
            return;
        }
        self.opened_by_damage = false;
        (self.consecutive_failures, self.failed_trials, self.open_until, self.trial_started_at) =
            (0, 0, None, None);
    }

    pub(crate) fn record_failure(&mut self, now: Duration) {
        let was_trial = self.trial_started_at.take().is_some();
        self.consecutive_failures = self.consecutive_failures.saturating_add(1);
        self.opened_by_damage &= self.consecutive_failures < FAILURES_MAX;
        if was_trial || (self.open_until.is_none() && self.consecutive_failures >= FAILURES_MAX) {
            self.open(now, self.failed_trials);
            self.failed_trials = self.failed_trials.saturating_add(1);
        }
    }

    /// Records the `damage_count`th damaged response. From the third on, the breaker opens even if requests succeed.
    pub(crate) fn record_damage(&mut self, now: Duration, damage_count: u32) {
        if damage_count >= FAILURES_MAX {
            (self.trial_started_at, self.opened_by_damage) = (None, true);
            self.open(now, damage_count - FAILURES_MAX);
        }
    }

    /// Opens the breaker for a time that is doubled so often, and scaled by a random factor between 0.5 and 1.5.
    fn open(&mut self, now: Duration, doublings: u32) {
        let cooldown = INITIAL_COOLDOWN.saturating_mul(1 << doublings.min(6)).min(COOLDOWN_MAX);
        self.open_until = Some(now + cooldown.mul_f64(0.5 + fraction(RandomState::new().hash_one(now))));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    #[test]
    fn it_opens_after_failures_in_a_row_and_a_success_between_them_starts_anew() {
        let mut breaker = CircuitBreaker::default();
        breaker.record_failure(at(0));
        breaker.record_failure(at(1));
        breaker.record_success();
        breaker.record_failure(at(2));
        breaker.record_failure(at(3));
        assert!(breaker.allow_request(at(3)));
        breaker.record_failure(at(4));
        assert_eq!(breaker.state(at(5)), BreakerState::Open);
        assert!(!breaker.allow_request(at(400)));
    }

    #[test]
    fn half_open_lets_one_through_and_its_outcome_decides() {
        let mut breaker = CircuitBreaker::default();
        (0..3).for_each(|_| breaker.record_failure(at(0)));
        let later = at(1_600);
        assert_eq!(breaker.state(later), BreakerState::HalfOpen);
        assert!(breaker.allow_request(later) && !breaker.allow_request(later));
        breaker.record_failure(later);
        assert_eq!(breaker.state(later + at(900)), BreakerState::Open, "the second pause is twice as long");
        let still_later = later + at(3_100);
        assert!(breaker.allow_request(still_later));
        breaker.record_success();
        assert_eq!(breaker.state(still_later), BreakerState::Closed);
    }

    #[test]
    fn pauses_grow_to_a_bound_and_differ_between_hosts() {
        let mut pauses = Vec::new();
        for _host in 0..2 {
            let mut breaker = CircuitBreaker::default();
            let mut now = at(0);
            (0..3).for_each(|_| breaker.record_failure(now));
            for _ in 0..12 {
                let until = breaker.open_until.unwrap();
                pauses.push(until - now);
                now = until;
                assert!(breaker.allow_request(now));
                breaker.record_failure(now);
            }
        }
        assert!(pauses.iter().all(|pause| *pause <= COOLDOWN_MAX.mul_f64(1.5)));
        assert!(pauses[11] > at(30_000));
        assert_ne!(pauses[..12], pauses[12..]);
    }

    #[test]
    fn wrong_answers_open_it_for_longer_each_time_and_only_a_trial_closes_it() {
        let mut breaker = CircuitBreaker::default();
        let mut pauses = Vec::new();
        for times in 1..=8 {
            breaker.record_damage(at(0), times);
            let until = breaker.open_until.unwrap_or_default();
            pauses.push(until);
            breaker.record_success();
            assert_eq!(
                breaker.open_until.is_some(),
                times > 2,
                "an answer that was under way closes nothing"
            );
            assert!(breaker.allow_request(until));
            breaker.record_success();
            assert_eq!(breaker.state(until), BreakerState::Closed, "a trial does");
        }
        assert_eq!(pauses[..2], [at(0); 2]);
        assert!(pauses[2] >= at(500) && pauses[7] >= at(16_000), "{pauses:?}");
    }

    #[test]
    fn a_trial_that_never_ends_does_not_close_the_way_forever() {
        let mut breaker = CircuitBreaker::default();
        (0..3).for_each(|_| breaker.record_failure(at(0)));
        assert!(breaker.allow_request(at(2_000)));
        assert!(!breaker.allow_request(at(60_000)));
        assert!(breaker.allow_request(at(2_000) + TRIAL_TIMEOUT));
    }
}
