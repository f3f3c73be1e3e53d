//! Sends requests concurrently to remote stores, and sequentially to local directories.

use crate::store::client::Client;
use crate::sys::process;

/// Maximum concurrent requests.
const REQUESTS: usize = 32;

impl Client {
    pub fn is_distant(&self) -> bool {
        self.store().blocking().is_none()
    }

    /// The number of threads for `count` requests.
    pub fn at_once(&self, count: usize) -> usize {
        if self.is_distant() { count.min(REQUESTS) } else { 1 }
    }

    /// Calls both functions, at the same time if that saves a round trip.
    pub fn beside<A: Send, B>(&self, first: impl Fn() -> A + Sync, second: impl FnOnce() -> B) -> (A, B) {
        if self.is_distant() { process::beside(first, second) } else { (first(), second()) }
    }
}
