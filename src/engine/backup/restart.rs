//! Restarts a backup that a concurrent garbage collection has invalidated.

use crate::backup::BackupContext;
use crate::backup::error::BackupError;
use crate::backup::options::BackupOptions;
use crate::backup::report::BackupReport;
use crate::base::monitor::MonitorEvent;
use crate::repo::snapshot::session;

/// Repeats `attempt`, which prepares the sources and calls `run::backup`, until its snapshot is valid. A stream that
/// cannot be read again is not repeated. A preparation error (the outer `Err`) is not retried.
pub fn retry_until_valid<E: From<BackupError>>(
    options: &BackupOptions,
    context: &BackupContext<'_>,
    mut attempt: impl FnMut() -> Result<Result<BackupReport, BackupError>, E>,
) -> Result<BackupReport, E> {
    let attempt = |is_restart| {
        if is_restart {
            context
                .monitor
                .event(MonitorEvent::Warning("`lifeboat prune` has invalidated this backup; restarting it"));
        }
        match attempt() {
            Ok(backed_up) => backed_up.map(Ok),
            Err(unprepared) => Ok(Err(unprepared)),
        }
    };
    session::retry_until_valid(attempt, |error: &BackupError| {
        error.is_invalidated_by_gc() && options.source.can_be_repeated()
    })?
}
