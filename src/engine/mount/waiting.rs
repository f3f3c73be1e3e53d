//! Replies that wait for the store, kept in a table so that they can be cancelled.
//!
//! The kernel lets no process end while its request is being answered, and an outage may take minutes. Only a reader
//! that is being killed has its request cancelled: others do not expect a file system to fail because of a signal.

use std::collections::HashMap;
use std::sync::Mutex;

use crate::sys::parallel::lock;
use crate::sys::process;

/// Each reply with the thread that waits for it, by the number of its request.
pub(crate) struct WaitingReplies<R>(Mutex<HashMap<u64, (u32, R)>>);

impl<R> WaitingReplies<R> {
    pub(crate) fn new() -> Self {
        Self(Mutex::default())
    }

    /// Keeps `reply` during `work`, and returns it unless it was cancelled.
    pub(crate) fn hold_during<T>(
        &self,
        (request, reader): (u64, u32),
        reply: R,
        work: impl FnOnce() -> T,
    ) -> (Option<R>, T) {
        lock(&self.0).insert(request, (reader, reply));
        let result = work();
        (self.take(request), result)
    }

    /// Cancels the reply to `request`, if its reader is being killed.
    pub(crate) fn take_if_killed(&self, request: u64) -> Option<R> {
        let reader = lock(&self.0).get(&request)?.0;
        process::is_being_killed(reader).then(|| self.take(request))?
    }

    fn take(&self, request: u64) -> Option<R> {
        lock(&self.0).remove(&request).map(|(_, reply)| reply)
    }
}
