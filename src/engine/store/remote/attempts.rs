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
use crate::store::remote::{RemoteStore, RequestSpec, SLOW_NOTICE_DELAY, SLOWEST_BYTES_PER_SECOND};

/// Maximum pause that a store can request, so that a hostile store cannot stall the run forever.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(120);
/// Cap on the back-off, as a multiple of the first wait.
const BACKOFF_FACTOR_MAX: u32 = 200;
/// How much longer the wait is after throttling.
const THROTTLED_BACKOFF_FACTOR: u32 = 10;
/// At least this many attempts are made, however long each takes.
const ATTEMPTS_MIN: u32 = 4;
/// Time limit per attempt until the store first responds. The first response is always small.
const FIRST_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to retry a store that refuses connections and has never responded.
const CONNECTION_REFUSED_TIMEOUT: Duration = Duration::from_secs(2);

/// The attempts of one operation.
pub(super) struct RetryState<'a> {
    store: &'a RemoteStore,
    attempt_count: u32,
    started_at: Duration,
    /// The time between the attempts.
    total_wait: Duration,
}

impl<'a> RetryState<'a> {
    pub(super) fn begin(store: &'a RemoteStore) -> Self {
        store.options.counters.update(|counts| counts.operations += 1);
        Self { store, attempt_count: 1, started_at: store.clock.now(), total_wait: Duration::ZERO }
    }

    /// Time limit for the next attempt: shorter for small requests until the store first responds.
    pub(super) fn attempt_timeout(&self, spec: &RequestSpec) -> Duration {
        if self.store.has_responded.load(Ordering::Relaxed) || spec.sent_bytes > SLOWEST_BYTES_PER_SECOND {
            return spec.timeout;
        }
        // Short enough for a second and third attempt: a single connection may hang.
        spec.timeout.min(FIRST_ATTEMPT_TIMEOUT)
    }

    /// Waits for the next attempt after one that failed with `error`; `false` if there will be none.
    pub(super) async fn wait_for_retry(&mut self, error: &StoreError) -> bool {
        let RemoteStore { options, clock, random, .. } = self.store;
        options.counters.update(|counts| match error {
            StoreError::Throttled { .. } => counts.throttled_attempts += 1,
            StoreError::Io { source, .. } if source.kind() == io::ErrorKind::TimedOut => counts.timeouts += 1,
            _ => {}
        });
        // A host name that resolved earlier may stop resolving while the network or VPN is down.
        let is_dns_failure = matches!(error, StoreError::Io { source, .. }
            if source.kind() == io::ErrorKind::NotFound && source.raw_os_error().is_none());
        if !(error.is_transient() || is_dns_failure && self.store.has_responded.load(Ordering::Relaxed)) {
            return false;
        }
        let wait = backoff_delay(options.initial_backoff, error, self.attempt_count, random.next());
        let elapsed = clock.now().saturating_sub(self.started_at).saturating_add(wait);
        self.total_wait = self.total_wait.saturating_add(wait);
        if self.attempt_count >= options.attempts_max || self.is_past_deadline(error, elapsed) {
            options.counters.update(|counts| counts.abandoned_operations += 1);
            return false;
        }
        if self.store.has_responded.load(Ordering::Relaxed) && elapsed >= SLOW_NOTICE_DELAY {
            self.store.notify(|| format!("{}; retrying {}", chain(error), self.describe_retry_budget()));
        }
        self.attempt_count += 1;
        options.counters.update(|counts| {
            counts.retries += 1;
            counts.retry_wait = counts.retry_wait.saturating_add(wait);
        });
        clock.sleep(wait).await;
        true
    }

    /// Whether an attempt that begins `elapsed` after the first would be too late.
    fn is_past_deadline(&self, error: &StoreError, elapsed: Duration) -> bool {
        let options = &self.store.options;
        if matches!(error, StoreError::Expired { .. })
            && !self.store.has_authenticated.load(Ordering::Relaxed)
        {
            return self.attempt_count >= ATTEMPTS_MIN;
        }
        if self.store.has_responded.load(Ordering::Relaxed) {
            return self.attempt_count >= ATTEMPTS_MIN && elapsed > options.retry_deadline;
        }
        let has_kind =
            |kind: io::ErrorKind| matches!(error, StoreError::Io { source, .. } if source.kind() == kind);
        // An established connection shows that a server exists, so the time until it broke does not count.
        let elapsed = if has_kind(io::ErrorKind::ConnectionAborted) { self.total_wait } else { elapsed };
        let is_refused =
            has_kind(io::ErrorKind::ConnectionRefused) || has_kind(io::ErrorKind::NetworkUnreachable);
        let timeout = if is_refused { CONNECTION_REFUSED_TIMEOUT } else { options.first_response_timeout };
        elapsed >= timeout.min(options.first_response_timeout).min(options.retry_deadline)
    }

    fn describe_retry_budget(&self) -> String {
        let options = &self.store.options;
        let deadline = duration::format_duration(options.retry_deadline);
        match options.attempts_max {
            u32::MAX => format!("for up to {deadline}"),
            attempts => format!("within {deadline}; attempts left: {}", attempts - self.attempt_count),
        }
    }
}

/// How long to wait after attempt number `attempt_count` failed with `error`; `random` provides the jitter.
pub(super) fn backoff_delay(
    initial_backoff: Duration,
    error: &StoreError,
    attempt_count: u32,
    random: u64,
) -> Duration {
    let factor = 2u32.saturating_pow(attempt_count.saturating_sub(1).min(31)).min(BACKOFF_FACTOR_MAX);
    let max_delay = initial_backoff.saturating_mul(factor);
    match error {
        StoreError::Throttled { retry_after: after, .. } => {
            let requested_delay = after.unwrap_or_default().min(RETRY_AFTER_MAX);
            let max_delay =
                initial_backoff.saturating_mul(THROTTLED_BACKOFF_FACTOR).saturating_mul(factor.min(64));
            requested_delay.saturating_add(max_delay.mul_f64(fraction(random)))
        }
        _ => max_delay.mul_f64(fraction(random)),
    }
}
