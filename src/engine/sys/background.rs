//! Optional work that must not delay a result: it runs on a background thread, and callers wait for it only briefly.

use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, TryRecvError, bounded};

use crate::sys::parallel::lock;

/// When the latest run began, and a channel that closes when it ends.
#[derive(Default)]
pub struct BackgroundTask(Mutex<Option<(Instant, Receiver<()>)>>);

impl BackgroundTask {
    /// Starts `work`, unless the previous run is still active or began within the interval. Then waits for the latest
    /// run, until the timeout has passed since its start.
    pub fn run(&self, interval: Duration, timeout: Duration, work: impl FnOnce() + Send + 'static) {
        let mut latest = lock(&self.0);
        let has_ended = |ended: &Receiver<()>| ended.try_recv() == Err(TryRecvError::Disconnected);
        if latest.as_ref().is_none_or(|(began, ended)| has_ended(ended) && began.elapsed() >= interval) {
            let (running, ended) = bounded(0);
            // Without a thread the work is left undone, and a later caller tries again.
            let _ = thread::Builder::new().spawn(move || {
                work();
                drop(running);
            });
            *latest = Some((Instant::now(), ended));
        }
        let Some((started_at, ended)) = latest.clone() else { return };
        drop(latest);
        let _ = ended.recv_deadline(started_at + timeout);
    }
}
