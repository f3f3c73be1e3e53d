//! Decides whether and when a failed operation is tried again.
//!
//! Waits between attempts are exponential with full jitter: a random time between zero and a bound that
//! doubles (Brooker 2015, "Exponential Backoff and Jitter", AWS Architecture Blog), so that not all clients
//! return to a recovering store at once. After throttling, the wait is longer, and at least as long as the
//! store asks.
//!
//! If a store has never responded, its address may be misspelt, so retries stop after half a minute, or after
//! two seconds if it refuses connections or has no route. Credentials that it has never accepted get a few attempts too.

use std::io;
use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::base::duration;
use crate::base::error_kind::chain;
use crate::store::error::StoreError;
use crate::store::random::fraction;
use crate::store::remote::{RemoteStore, RequestSpec, SILENCE_MAX, SLOWEST_BYTES_PER_SECOND};

/// Maximum pause that a store can request, so that a hostile store cannot stall the run forever.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(120);
/// Cap on the back-off, as a multiple of the first wait.
const WAIT_GROWTH_MAX: u32 = 200;
/// How much longer the wait is after throttling.
const THROTTLED_FACTOR: u32 = 10;
/// At least this many attempts are made, however long each takes.
const ATTEMPTS_MIN: u32 = 4;
/// Time limit per attempt until the store first responds. The first response is always small.
const FIRST_ATTEMPT_MAX: Duration = Duration::from_secs(10);
/// How long to retry a store that refuses connections and has never responded.
const REFUSED_MAX: Duration = Duration::from_secs(2);

/// The attempts of one operation.
pub(super) struct RetryState<'a> {
    store: &'a RemoteStore,
    made: u32,
    began: Duration,
    /// The time between the attempts.
    waited: Duration,
}

impl<'a> RetryState<'a> {
    pub(super) fn begin(store: &'a RemoteStore) -> Self {
        store.tuning.counters.update(|counts| counts.operations += 1);
        Self { store, made: 1, began: store.clock.now(), waited: Duration::ZERO }
    }

    /// Time limit for the next attempt: shorter for small requests until the store first responds.
    pub(super) fn limit(&self, spec: &RequestSpec) -> Duration {
        if self.store.has_answered.load(Ordering::Relaxed) || spec.sent_bytes > SLOWEST_BYTES_PER_SECOND {
            return spec.limit;
        }
        // Short enough for a second and third attempt: a single connection may hang.
        spec.limit.min(FIRST_ATTEMPT_MAX)
    }

    /// Waits for the next attempt after one that failed with `error`; `false` if there will be none.
    pub(super) async fn wait_for_retry(&mut self, error: &StoreError) -> bool {
        let RemoteStore { tuning, clock, random, .. } = self.store;
        tuning.counters.update(|counts| match error {
            StoreError::Throttled { .. } => counts.throttled += 1,
            StoreError::Io { source, .. } if source.kind() == io::ErrorKind::TimedOut => {
                counts.timed_out += 1
            }
            _ => {}
        });
        // A host name that resolved earlier may stop resolving while the network or VPN is down.
        let is_dns_failure = matches!(error, StoreError::Io { source, .. }
            if source.kind() == io::ErrorKind::NotFound && source.raw_os_error().is_none());
        if !(error.is_transient() || is_dns_failure && self.store.has_answered.load(Ordering::Relaxed)) {
            return false;
        }
        let wait = wait(tuning.first_wait, error, self.made, random.next());
        let passed = clock.now().saturating_sub(self.began).saturating_add(wait);
        self.waited = self.waited.saturating_add(wait);
        if self.made >= tuning.attempts || self.is_past_deadline(error, passed) {
            tuning.counters.update(|counts| counts.given_up += 1);
            return false;
        }
        if self.store.has_answered.load(Ordering::Relaxed) && passed >= SILENCE_MAX {
            self.store.notify(|| format!("{}; retrying {}", chain(error), self.describe_limit()));
        }
        self.made += 1;
        tuning.counters.update(|counts| {
            counts.retries += 1;
            counts.waited = counts.waited.saturating_add(wait);
        });
        clock.sleep(wait).await;
        true
    }

    /// Whether an attempt that begins `passed` after the first would be too late.
    fn is_past_deadline(&self, error: &StoreError, passed: Duration) -> bool {
        let tuning = &self.store.tuning;
        if matches!(error, StoreError::Expired { .. }) && !self.store.has_accepted.load(Ordering::Relaxed) {
            return self.made >= ATTEMPTS_MIN;
        }
        if self.store.has_answered.load(Ordering::Relaxed) {
            return self.made >= ATTEMPTS_MIN && passed > tuning.retry_deadline;
        }
        let is = |it: io::ErrorKind| matches!(error, StoreError::Io { source, .. } if source.kind() == it);
        // An established connection shows that a server exists, so the time until it broke does not count.
        let passed = if is(io::ErrorKind::ConnectionAborted) { self.waited } else { passed };
        let is_refused = is(io::ErrorKind::ConnectionRefused) || is(io::ErrorKind::NetworkUnreachable);
        let limit = if is_refused { REFUSED_MAX } else { tuning.first_answer_limit };
        passed >= limit.min(tuning.first_answer_limit).min(tuning.retry_deadline)
    }

    fn describe_limit(&self) -> String {
        let tuning = &self.store.tuning;
        let limit = duration::format_duration(tuning.retry_deadline);
        match tuning.attempts {
            u32::MAX => format!("for up to {limit}"),
            attempts => format!("within {limit}; attempts left: {}", attempts - self.made),
        }
    }
}

/// How long to wait after attempt number `made` failed with `error`; `random` provides the jitter.
pub(super) fn wait(first: Duration, error: &StoreError, made: u32, random: u64) -> Duration {
    let growth = 2u32.saturating_pow(made.saturating_sub(1).min(31)).min(WAIT_GROWTH_MAX);
    let bound = first.saturating_mul(growth);
    match error {
        StoreError::Throttled { with_partial_body: after, .. } => {
            let asked = after.unwrap_or_default().min(RETRY_AFTER_MAX);
            let bound = first.saturating_mul(THROTTLED_FACTOR).saturating_mul(growth.min(64));
            asked.saturating_add(bound.mul_f64(fraction(random)))
        }
        _ => bound.mul_f64(fraction(random)),
    }
}
