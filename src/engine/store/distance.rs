//! Sends requests concurrently to remote stores, and sequentially to local directories.

use std::collections::BTreeSet;

use crate::store::DELETE_BATCH_MAX;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::sys::{parallel, process};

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

    /// See [`crate::store::Store::folders`].
    pub fn folders(&self, prefix: &str) -> Option<Result<BTreeSet<String>, StoreError>> {
        Some(self.finish(self.store().folders(prefix)?))
    }

    /// Deletes `keys`, in any order. If a batch fails, its keys are deleted one by one: not every server
    /// supports batches, and the error then names the object.
    pub(super) fn delete_all(&self, keys: &[Key]) -> Result<(), StoreError> {
        if let Some(store) = self.store().blocking() {
            return store.delete_batch_now(keys);
        }
        for batch in keys.chunks(DELETE_BATCH_MAX) {
            if self.store().delete_batch(batch).is_none_or(|deleting| self.finish(deleting).is_err()) {
                parallel::try_map(self.at_once(batch.len()), batch, |key| self.delete(key))?;
            }
        }
        Ok(())
    }
}
