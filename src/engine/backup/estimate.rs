//! Estimates the total size of a backup, so that progress can be shown as a percentage.
//!
//! The backup's own walk keeps just ahead of the reading, so it knows the total only at the end. A second walk, which
//! reads no contents, runs concurrently. It starts after a delay, and only if progress is displayed, so that short and
//! scheduled backups pay nothing.

use std::thread;
use std::time::Duration;

use crossbeam_channel::{RecvTimeoutError, bounded};

use crate::backup::dry_run::dry_run;
use crate::backup::prepare::PreparedSources;
use crate::backup::tracker::BackupTracker;
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent, NullMonitor};
use crate::sources::files_cache::IgnoredMetadata;
use crate::sources::root::RootNode;
use crate::sources::walk::SourceWalk;

/// How long a backup runs before the estimate starts.
const DELAY: Duration = Duration::from_millis(500);
/// The file descriptor budget of the second walk; the backup needs the rest.
const OPEN_FILES_BUDGET: u64 = 16;

/// Runs `back_up`, and reports the total of `roots` to `monitor` if it is computed in time.
pub(crate) fn with_estimate<T>(
    prepared: &PreparedSources,
    roots: &RootNode,
    monitor: &dyn Monitor,
    back_up: impl FnOnce() -> T,
) -> T {
    // Dumps are not part of the total, so the count starts again.
    monitor.event(MonitorEvent::Stage("backing up"));
    if !monitor.shows_progress() {
        return back_up();
    }
    let walk = SourceWalk::new(&prepared.filter, OPEN_FILES_BUDGET).redirected(&prepared.redirects);
    let (cancel, (done_tx, done_rx)) = (Interrupt::default(), bounded::<()>(0));
    thread::scope(|scope| {
        scope.spawn(|| {
            if done_rx.recv_timeout(DELAY) != Err(RecvTimeoutError::Timeout) {
                return;
            }
            // The backup itself reports what cannot be read.
            let (tracker, ignored_metadata) = (BackupTracker::new(&NullMonitor), IgnoredMetadata::default());
            if let Ok(report) =
                dry_run(&walk, roots.clone(), None, ignored_metadata, &tracker, &cancel, &mut |_| {})
            {
                let (files, bytes) = (report.statistics.files_new, report.statistics.total_bytes);
                monitor.event(MonitorEvent::Total { files, bytes });
            }
        });
        let result = back_up();
        cancel.set();
        drop(done_tx);
        result
    })
}
