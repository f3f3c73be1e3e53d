//! Counts retries, waits and other difficulties with a store.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

#[derive(Debug, Default)]
pub struct StoreCounters(Mutex<StoreStats>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreStats {
    pub operations: u64,
    /// Bytes of bodies handed to the connections of object stores, counted while they are being sent.
    pub sent_bytes: u64,
    /// Attempts after an operation's first.
    pub retries: u64,
    /// Attempts that the store refused because there were too many requests.
    pub throttled_attempts: u64,
    pub timeouts: u64,
    /// Writes whose acknowledgement was lost, but which a read-back showed to have succeeded.
    pub lost_acknowledgements: u64,
    /// Operations that ran out of attempts or time while failing with transient errors.
    pub abandoned_operations: u64,
    /// Total time spent between attempts, across all operations.
    pub retry_wait: Duration,
    /// Peak number of concurrent operations.
    pub connections_peak: u64,
    /// Number of times the concurrency limit was halved.
    pub back_offs: u64,
}

impl StoreCounters {
    pub fn read(&self) -> StoreStats {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn update(&self, change: impl FnOnce(&mut StoreStats)) {
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner));
    }
}
