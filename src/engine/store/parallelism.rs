//! Sends requests concurrently to remote stores, and sequentially to local directories.

use std::collections::BTreeSet;

use crate::store::DELETE_BATCH_MAX;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::window::REQUESTS_MAX;
use crate::sys::{parallel, process};

impl Client {
    pub fn is_remote(&self) -> bool {
        self.store().as_blocking().is_none()
    }

    /// The number of threads for `request_count` requests.
    pub fn concurrency(&self, request_count: usize) -> usize {
        if self.is_remote() { request_count.min(REQUESTS_MAX) } else { 1 }
    }

    /// Calls both functions, at the same time if that saves a round trip.
    pub fn join<A: Send, B>(&self, first: impl Fn() -> A + Sync, second: impl FnOnce() -> B) -> (A, B) {
        if self.is_remote() { process::run_concurrently(first, second) } else { (first(), second()) }
    }

    /// See [`crate::store::Store::list_folders`].
    pub(crate) fn list_folders(&self, prefix: &str) -> Option<Result<BTreeSet<String>, StoreError>> {
        Some(self.block_on(self.store().list_folders(prefix)?))
    }

    /// Deletes `keys`, in any order. If a batch fails, its keys are deleted one by one: not every server
    /// supports batches, and the error then names the object.
    pub(super) fn delete_all(&self, keys: &[ObjectKey]) -> Result<(), StoreError> {
        if let Some(store) = self.store().as_blocking() {
            return store.blocking_delete_batch(keys);
        }
        for batch in keys.chunks(DELETE_BATCH_MAX) {
            if self.store().delete_batch(batch).is_none_or(|deleting| self.block_on(deleting).is_err()) {
                parallel::try_map(self.concurrency(batch.len()), batch, |key| self.delete(key))?;
            }
        }
        Ok(())
    }
}
