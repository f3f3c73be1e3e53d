//! Estimates the total size of a backup, so that progress can be shown as a percentage.
//!
//! The backup's own walk keeps just ahead of the reading, so it knows the total only at the end. A second walk, which
//! reads no contents, runs concurrently. It starts after a delay, and only if progress is displayed, so that short and
//! scheduled backups pay nothing.

use std::thread;
use std::time::Duration;

use crossbeam_channel::{RecvTimeoutError, bounded};

use crate::backup::dry_run::dry_run;
use crate::backup::notes::Notes;
use crate::backup::prepare::Resolved;
use crate::base::monitor::{Event, Interrupt, Monitor, Silent};
use crate::sources::catalogue::Leniency;
use crate::sources::root::RootNode;
use crate::sources::walk::Walk;

/// How long a backup runs before the estimate starts.
const DELAY: Duration = Duration::from_millis(500);
/// The file descriptor budget of the second walk; the backup needs the rest.
const DESCRIPTORS: u64 = 16;

/// Runs `back_up`, and reports the total of `roots` to `monitor` if it is computed in time.
pub fn beside<T>(
    resolved: &Resolved,
    roots: &RootNode,
    monitor: &dyn Monitor,
    back_up: impl FnOnce() -> T,
) -> T {
    // Dumps are not part of the total, so the count starts again.
    monitor.event(Event::Stage("backing up"));
    if !monitor.is_watched() {
        return back_up();
    }
    let walk = Walk::new(&resolved.filter, DESCRIPTORS).redirected(&resolved.redirects);
    let (over, (running, ended)) = (Interrupt::default(), bounded::<()>(0));
    thread::scope(|scope| {
        scope.spawn(|| {
            if ended.recv_timeout(DELAY) != Err(RecvTimeoutError::Timeout) {
                return;
            }
            // The backup itself reports what cannot be read.
            let (notes, leniency) = (Notes::new(&Silent), Leniency::default());
            if let Ok(found) = dry_run(&walk, roots.clone(), None, leniency, &notes, &over, &mut |_| {}) {
                let (files, bytes) = (found.statistics.files_new, found.statistics.total_bytes);
                monitor.event(Event::Total { files, bytes });
            }
        });
        let result = back_up();
        over.set();
        drop(running);
        result
    })
}
