//! Ends a process that does not react to an interrupt.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use engine::base::monitor::Interrupt;

/// A guard that, until dropped, exits the process a grace period after an interrupt. For work that is safe to
/// abort but may block without checking for interrupts, e.g. on a dead mount or a mail server.
pub struct ExitDeadline(Arc<AtomicBool>);

impl ExitDeadline {
    /// Grace period for commands with nothing to finish.
    pub const SHORT_GRACE: Duration = Duration::from_millis(1500);
    const POLL_INTERVAL: Duration = Duration::from_millis(100);

    /// Exits the process with `status` once `interrupt` has been set for `grace`.
    pub fn start(interrupt: &Interrupt, grace: Duration, status: u8) -> Self {
        let is_cancelled = Arc::new(AtomicBool::new(false));
        let (interrupt, cancelled) = (interrupt.clone(), Arc::clone(&is_cancelled));
        thread::spawn(move || {
            let mut interrupted_at: Option<Instant> = None;
            while !cancelled.load(Ordering::Relaxed) {
                if interrupt.is_set() && interrupted_at.get_or_insert_with(Instant::now).elapsed() >= grace {
                    engine::sys::status_line::suspend(|| std::process::exit(status.into()));
                }
                thread::sleep(Self::POLL_INTERVAL);
            }
        });
        Self(is_cancelled)
    }
}

impl Drop for ExitDeadline {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
