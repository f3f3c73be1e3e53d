//! Limits the number of concurrent operations on a store.
//!
//! The limit starts low and grows by one after each success. It is halved when the store throttles or an
//! operation times out. From then on, a limit of N grows by one after N successes.

use std::io;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;

use crate::store::clock::AsyncClock;
use crate::store::counters::StoreCounters;
use crate::store::error::StoreError;

const INITIAL_LIMIT: usize = 4;
/// Maximum pause that a store can request, so that a hostile store cannot stall the run forever.
const HOLD_MAX: Duration = Duration::from_secs(120);

#[derive(Debug)]
pub(crate) struct ConcurrencyLimiter {
    max: usize,
    clock: Arc<dyn AsyncClock>,
    counters: Arc<StoreCounters>,
    slot_freed: Notify,
    state: Mutex<LimiterState>,
}

#[derive(Debug)]
struct LimiterState {
    limit: usize,
    in_flight: usize,
    /// Successes since the limit last changed.
    successes: usize,
    /// The limit was halved, so it grows slowly.
    grows_slowly: bool,
    /// When the limit was last halved. Operations begun earlier say nothing about the new limit.
    halved_at: Duration,
    hold_until: Duration,
}

/// One concurrency slot, released on drop.
#[derive(Debug)]
pub(crate) struct ConnectionPermit<'a> {
    limiter: &'a ConcurrencyLimiter,
    started_at: Duration,
}

impl ConcurrencyLimiter {
    pub(crate) fn new(max: usize, clock: Arc<dyn AsyncClock>, counters: Arc<StoreCounters>) -> Self {
        let max = max.max(1);
        let limit = INITIAL_LIMIT.min(max);
        let state = LimiterState {
            limit,
            in_flight: 0,
            successes: 0,
            grows_slowly: false,
            halved_at: Duration::ZERO,
            hold_until: Duration::ZERO,
        };
        Self { max, clock, counters, slot_freed: Notify::new(), state: Mutex::new(state) }
    }

    /// Waits for a free slot and for the end of any pause that the store requested.
    pub(crate) async fn acquire(&self) -> ConnectionPermit<'_> {
        loop {
            let mut freed = pin!(self.slot_freed.notified());
            // Registers before checking, so that no release is missed in between.
            freed.as_mut().enable();
            let started_at = self.clock.now();
            let hold = {
                let mut state = self.state();
                let hold = state.hold_until.saturating_sub(started_at);
                if hold.is_zero() && state.in_flight < state.limit {
                    state.in_flight += 1;
                    let in_flight = state.in_flight as u64;
                    self.counters
                        .update(|counts| counts.connections_peak = counts.connections_peak.max(in_flight));
                    return ConnectionPermit { limiter: self, started_at };
                }
                hold
            };
            if hold.is_zero() {
                freed.await;
            } else {
                self.clock.sleep(hold).await;
            }
        }
    }

    fn state(&self) -> MutexGuard<'_, LimiterState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn halve_limit(&self, started_at: Duration) {
        let mut state = self.state();
        if started_at >= state.halved_at {
            (state.halved_at, state.grows_slowly) = (self.clock.now(), true);
            (state.limit, state.successes) = ((state.limit / 2).max(1), 0);
            self.counters.update(|counts| counts.back_offs += 1);
        }
    }

    fn grow_limit(&self, started_at: Duration) {
        let mut state = self.state();
        if started_at < state.halved_at || state.limit >= self.max {
            return;
        }
        state.successes += 1;
        if !state.grows_slowly || state.successes >= state.limit {
            (state.limit, state.successes) = (state.limit + 1, 0);
            self.slot_freed.notify_one();
        }
    }
}

impl ConnectionPermit<'_> {
    /// Releases the slot and adjusts the limit according to `result`.
    pub(crate) fn release<T>(self, result: &Result<T, StoreError>) {
        match result {
            Err(StoreError::Throttled { retry_after: after, .. }) => {
                let hold = after.unwrap_or_default().min(HOLD_MAX);
                let until = self.limiter.clock.now().saturating_add(hold);
                let mut state = self.limiter.state();
                state.hold_until = state.hold_until.max(until);
                drop(state);
                self.limiter.halve_limit(self.started_at);
            }
            Err(StoreError::Io { source, .. }) if source.kind() == io::ErrorKind::TimedOut => {
                self.limiter.halve_limit(self.started_at);
            }
            // A broken network says nothing about how much load the store can take.
            Err(error) if error.is_transient() => {}
            _ => self.limiter.grow_limit(self.started_at),
        }
    }
}

impl Drop for ConnectionPermit<'_> {
    fn drop(&mut self) {
        self.limiter.state().in_flight -= 1;
        self.limiter.slot_freed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use std::future::Future as _;
    use std::pin::pin;
    use std::sync::Arc;
    use std::task::{Context, Poll, Waker};
    use std::time::Duration;

    use super::{ConcurrencyLimiter, ConnectionPermit};
    use crate::store::clock::{AsyncClock as _, VirtualClock};
    use crate::store::counters::StoreCounters;
    use crate::store::error::StoreError;

    struct World {
        clock: VirtualClock,
        counters: Arc<StoreCounters>,
        connections: ConcurrencyLimiter,
    }

    fn world(max: usize) -> World {
        let (clock, counters) = (VirtualClock::default(), Arc::<StoreCounters>::default());
        let connections = ConcurrencyLimiter::new(max, Arc::new(clock.clone()), Arc::clone(&counters));
        World { clock, counters, connections }
    }

    fn enter(connections: &ConcurrencyLimiter) -> Option<ConnectionPermit<'_>> {
        match pin!(connections.acquire()).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(connection) => Some(connection),
            Poll::Pending => None,
        }
    }

    fn throttled(after: Option<Duration>) -> Result<(), StoreError> {
        Err(StoreError::Throttled {
            location: "s".into(),
            key: "k".into(),
            action: "read",
            retry_after: after,
        })
    }

    impl World {
        /// Fills every place, lets all operations end with `result`, and returns how many there were.
        fn round(&self, result: &Result<(), StoreError>) -> usize {
            let in_flight: Vec<_> = std::iter::from_fn(|| enter(&self.connections)).collect();
            self.clock.advance(Duration::from_millis(100));
            let count = in_flight.len();
            in_flight.into_iter().for_each(|connection| connection.release(result));
            count
        }
    }

    #[test]
    fn it_doubles_round_by_round_up_to_the_bound() {
        let world = world(50);
        let sizes: Vec<usize> = (0..6).map(|_| world.round(&Ok(()))).collect();
        assert_eq!(sizes, [4, 8, 16, 32, 50, 50]);
        assert_eq!(world.counters.read().connections_peak, 50);
    }

    #[test]
    fn a_store_that_throttles_halves_it_once_a_round_and_it_grows_again_by_one() {
        let world = world(32);
        (0..4).for_each(|_| {
            world.round(&Ok(()));
        });
        assert_eq!(world.round(&throttled(None)), 32);
        let sizes: Vec<usize> = (0..4).map(|_| world.round(&Ok(()))).collect();
        assert_eq!(sizes, [16, 17, 18, 19]);
        assert_eq!(world.counters.read().back_offs, 1);
    }

    #[test]
    fn nobody_enters_while_the_store_wants_to_be_left_alone() {
        let world = world(8);
        world.round(&throttled(Some(Duration::from_secs(7))));
        let before = world.clock.now();
        drop(enter(&world.connections));
        assert!(world.clock.now() - before >= Duration::from_secs(7));
    }
}
