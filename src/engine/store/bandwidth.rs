//! A limit on bytes per second.
//!
//! Bodies are sent whole, so the limit holds only on average: later operations wait to make up for earlier
//! ones.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::store::clock::AsyncClock;

/// Maximum idle time that can be saved up for a burst.
const BURST_MAX: Duration = Duration::from_secs(1);

/// A token bucket that may be overdrawn by one body. Its rate may change from one body to the next.
#[derive(Debug)]
pub(crate) struct Bandwidth {
    clock: Arc<dyn AsyncClock>,
    /// When the bucket will no longer be overdrawn.
    overdrawn_until: Mutex<Duration>,
}

impl Bandwidth {
    pub(crate) fn new(clock: Arc<dyn AsyncClock>) -> Self {
        let overdrawn_until = Mutex::new(clock.now());
        Self { clock, overdrawn_until }
    }

    /// Takes `bytes` from the bucket and waits until any earlier overdraft has cleared.
    pub(crate) async fn take(&self, bytes: u64, bytes_per_second: u64) {
        let wait = self.charge(bytes, bytes_per_second);
        if !wait.is_zero() {
            self.clock.sleep(wait).await;
        }
    }

    /// Charges `bytes` without waiting; returns the time until any earlier overdraft clears.
    pub(crate) fn charge(&self, bytes: u64, bytes_per_second: u64) -> Duration {
        let now = self.clock.now();
        let cost = Duration::try_from_secs_f64(bytes as f64 / bytes_per_second.max(1) as f64);
        let mut overdrawn_until = self.overdrawn_until.lock().unwrap_or_else(PoisonError::into_inner);
        let start = (*overdrawn_until).max(now.saturating_sub(BURST_MAX));
        *overdrawn_until = start.saturating_add(cost.unwrap_or(Duration::MAX));
        start.saturating_sub(now)
    }

    /// Gives back `bytes` that were taken and not transferred.
    pub(crate) fn refund(&self, bytes: u64, bytes_per_second: u64) {
        let cost = Duration::try_from_secs_f64(bytes as f64 / bytes_per_second.max(1) as f64);
        let mut overdrawn_until = self.overdrawn_until.lock().unwrap_or_else(PoisonError::into_inner);
        *overdrawn_until = overdrawn_until.saturating_sub(cost.unwrap_or(Duration::MAX));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use super::Bandwidth;
    use crate::store::clock::VirtualClock;

    #[test]
    fn a_pause_is_made_up_for_but_no_longer_one_than_a_second() {
        let clock = VirtualClock::default();
        let bandwidth = Bandwidth::new(Arc::new(clock.clone()));
        clock.advance(Duration::from_secs(3600));
        assert_eq!(bandwidth.charge(1000, 1000), Duration::ZERO);
        assert_eq!(bandwidth.charge(1000, 1000), Duration::ZERO);
        assert_eq!(bandwidth.charge(1, 1000), Duration::from_secs(1));
    }

    #[test]
    fn what_is_refunded_delays_nobody() {
        let bandwidth = Bandwidth::new(Arc::new(VirtualClock::default()));
        bandwidth.charge(5000, 1000);
        bandwidth.refund(3000, 1000);
        assert_eq!(bandwidth.charge(1, 1000), Duration::from_secs(2));
    }

    #[test]
    fn no_claim_of_bytes_overflows() {
        let bandwidth = Bandwidth::new(Arc::new(VirtualClock::default()));
        bandwidth.charge(u64::MAX, 0);
        bandwidth.charge(u64::MAX, 0);
        assert!(bandwidth.charge(1, 0) > Duration::from_secs(1 << 40));
    }
}
