//! Waits for free file descriptors: some systems allow only 64 or 256, and other threads soon close theirs.

use std::thread;
use std::time::Duration;

use crate::sys::error::SysResult;

/// Longest wait for a descriptor.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// Pause between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(5);

/// Calls `open`, retrying while the system has no free descriptor.
pub(crate) fn with_fd_retry<T>(mut open: impl FnMut() -> SysResult<T>) -> SysResult<T> {
    let mut waited = Duration::ZERO;
    loop {
        match open() {
            Err(error) if error.is_out_of_descriptors() && waited < WAIT_MAX => {
                thread::sleep(RETRY_INTERVAL);
                waited += RETRY_INTERVAL;
            }
            result => return result,
        }
    }
}
