//! The circuit breaker: after failures, a replica gets no requests for a while, then a single trial.
//!
//! A closed breaker lets every request through, and opens after a few consecutive failures. The open period
//! doubles with every failed trial and is jittered, so that hosts do not all return at once. A half-open
//! breaker lets one trial request through, which closes or reopens it. The module is pure: callers pass in
//! the time.

use std::time::Duration;

use crate::store::random::{fraction, mix};

/// Consecutive failures that open the breaker.
const FAILURES_MAX: u32 = 3;
/// How long the breaker stays open the first time.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// Maximum time the breaker stays open, before jitter.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// A trial without an outcome counts as failed after this time.
const TRIAL_LIMIT: Duration = Duration::from_secs(120);

/// A breaker's state, which determines the requests it lets through.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Closed,
    Open,
    /// Lets one trial request through.
    HalfOpen,
}

#[derive(Clone, Debug, Default)]
pub struct Breaker {
    failures: u32,
    /// Failed trials since the breaker was last closed.
    trials: u32,
    until: Option<Duration>,
    trial_since: Option<Duration>,
    /// The breaker opened because of damaged data, so only a successful trial closes it.
    pub is_misled: bool,
    random: u64,
}

impl Breaker {
    /// A closed breaker; `seed` drives the jitter of its pauses.
    pub fn new(seed: u64) -> Self {
        Self { random: seed, ..Self::default() }
    }

    pub fn state(&self, now: Duration) -> State {
        match self.until {
            None => State::Closed,
            Some(until) if now < until => State::Open,
            Some(_) => State::HalfOpen,
        }
    }

    /// Whether a request may be sent at `now`; a half-open breaker allows only one.
    pub fn admit(&mut self, now: Duration) -> bool {
        match self.state(now) {
            State::Closed => true,
            State::Open => false,
            State::HalfOpen => {
                let under_way = self.trial_since.is_some_and(|since| now.saturating_sub(since) < TRIAL_LIMIT);
                if !under_way {
                    self.trial_since = Some(now);
                }
                !under_way
            }
        }
    }

    pub fn succeeded(&mut self) {
        if self.is_misled && self.trial_since.is_none() {
            self.failures = 0;
            return;
        }
        self.is_misled = false;
        (self.failures, self.trials, self.until, self.trial_since) = (0, 0, None, None);
    }

    pub fn failed(&mut self, now: Duration) {
        let was_trial = self.trial_since.take().is_some();
        self.failures = self.failures.saturating_add(1);
        self.is_misled &= self.failures < FAILURES_MAX;
        if was_trial || (self.until.is_none() && self.failures >= FAILURES_MAX) {
            let doubled = FIRST_PAUSE.saturating_mul(1 << self.trials.min(6)).min(LONGEST_PAUSE);
            self.trials = self.trials.saturating_add(1);
            self.until = Some(now.saturating_add(self.spread(doubled)));
        }
    }

    /// Records the `times`th wrong answer. From the third on, the breaker opens even if requests succeed.
    pub fn misled(&mut self, now: Duration, times: u32) {
        if times >= FAILURES_MAX {
            let doubled = FIRST_PAUSE.saturating_mul(1 << (times - FAILURES_MAX).min(6)).min(LONGEST_PAUSE);
            (self.trial_since, self.is_misled) = (None, true);
            self.until = Some(now.saturating_add(self.spread(doubled)));
        }
    }

    /// Adds jitter: scales `pause` by a random factor between 0.5 and 1.5.
    fn spread(&mut self, pause: Duration) -> Duration {
        self.random = mix(self.random);
        pause / 2 + pause.mul_f64(fraction(self.random))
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
        let mut breaker = Breaker::new(1);
        breaker.failed(at(0));
        breaker.failed(at(1));
        breaker.succeeded();
        breaker.failed(at(2));
        breaker.failed(at(3));
        assert!(breaker.admit(at(3)));
        breaker.failed(at(4));
        assert_eq!(breaker.state(at(5)), State::Open);
        assert!(!breaker.admit(at(400)));
    }

    #[test]
    fn half_open_lets_one_through_and_its_outcome_decides() {
        let mut breaker = Breaker::new(2);
        (0..3).for_each(|_| breaker.failed(at(0)));
        let later = at(1_600);
        assert_eq!(breaker.state(later), State::HalfOpen);
        assert!(breaker.admit(later) && !breaker.admit(later));
        breaker.failed(later);
        assert_eq!(breaker.state(later + at(900)), State::Open, "the second pause is twice as long");
        let still_later = later + at(3_100);
        assert!(breaker.admit(still_later));
        breaker.succeeded();
        assert_eq!(breaker.state(still_later), State::Closed);
    }

    #[test]
    fn pauses_grow_to_a_bound_and_differ_between_hosts() {
        let mut pauses = Vec::new();
        for seed in [3, 4] {
            let mut breaker = Breaker::new(seed);
            let mut now = at(0);
            (0..3).for_each(|_| breaker.failed(now));
            for _ in 0..12 {
                let until = breaker.until.unwrap();
                pauses.push(until - now);
                now = until;
                assert!(breaker.admit(now));
                breaker.failed(now);
            }
        }
        assert!(pauses.iter().all(|pause| *pause <= LONGEST_PAUSE.mul_f64(1.5)));
        assert!(pauses[11] > at(30_000));
        assert_ne!(pauses[..12], pauses[12..]);
    }

    #[test]
    fn wrong_answers_open_it_for_longer_each_time_and_only_a_trial_closes_it() {
        let mut breaker = Breaker::new(6);
        let mut pauses = Vec::new();
        for times in 1..=8 {
            breaker.misled(at(0), times);
            let until = breaker.until.unwrap_or_default();
            pauses.push(until);
            breaker.succeeded();
            assert_eq!(breaker.until.is_some(), times > 2, "an answer that was under way closes nothing");
            assert!(breaker.admit(until));
            breaker.succeeded();
            assert_eq!(breaker.state(until), State::Closed, "a trial does");
        }
        assert_eq!(pauses[..2], [at(0); 2]);
        assert!(pauses[2] >= at(500) && pauses[7] >= at(16_000), "{pauses:?}");
    }

    #[test]
    fn a_trial_that_never_ends_does_not_close_the_way_forever() {
        let mut breaker = Breaker::new(5);
        (0..3).for_each(|_| breaker.failed(at(0)));
        assert!(breaker.admit(at(2_000)));
        assert!(!breaker.admit(at(60_000)));
        assert!(breaker.admit(at(2_000) + TRIAL_LIMIT));
    }
}
