//! Limits the total memory used by objects that are being processed.

use std::sync::{Condvar, Mutex, PoisonError};

/// A shared pool of bytes. A request larger than the pool waits for the whole pool.
pub(crate) struct MemoryPool {
    free_bytes: Mutex<u64>,
    freed: Condvar,
    total_bytes: u64,
}

/// A reservation, released when dropped.
pub(crate) struct Reservation<'a>(&'a MemoryPool, u64);

impl MemoryPool {
    pub(crate) fn new(total_bytes: u64) -> Self {
        Self { free_bytes: Mutex::new(total_bytes), freed: Condvar::new(), total_bytes }
    }

    /// Waits until `bytes` are free, and reserves them.
    pub(crate) fn reserve(&self, bytes: u64) -> Reservation<'_> {
        let bytes = bytes.min(self.total_bytes);
        let mut available = self.free_bytes.lock().unwrap_or_else(PoisonError::into_inner);
        while *available < bytes {
            available = self.freed.wait(available).unwrap_or_else(PoisonError::into_inner);
        }
        *available -= bytes;
        Reservation(self, bytes)
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        *self.0.free_bytes.lock().unwrap_or_else(PoisonError::into_inner) += self.1;
        self.0.freed.notify_all();
    }
}
