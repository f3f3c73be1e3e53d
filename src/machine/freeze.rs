//! Freezes applications or file systems for as short a time as possible, and always thaws them.
//!
//! A watchdog process is started before anything is frozen, and only that process thaws: on request, at the
//! deadline, or if the main process ends. So a database never stays frozen for longer than configured.

use std::time::{Duration, Instant};

use engine::base::monitor::Interrupt;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::error::SysError;
use engine::sys::watchdog::{Watchdog, WatchdogSpec, WatchdogTrigger};

const THAW_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FreezeSpec {
    pub freeze: Vec<String>,
    /// Shell commands that thaw, in order. They may also run if freezing failed.
    pub thaw: Vec<String>,
    /// Maximum time that anything stays frozen, measured from before the first command.
    pub deadline: Duration,
    pub variables: Vec<(String, String)>,
}

/// Freezing or thawing failed. The thaw commands were run regardless.
#[derive(Debug, thiserror::Error)]
pub enum FreezeError {
    /// The watchdog could not be started, so nothing was frozen.
    #[error("nothing was frozen, because the thaw watchdog cannot be started")]
    Watchdog(#[source] SysError),
    #[error("`{command}` {how}; the thaw commands were run")]
    Freeze { command: String, how: String },
    #[error("IT MAY STILL BE FROZEN: {what}")]
    Thaw { what: String },
}

/// A frozen application or file system; thawed when dropped.
#[derive(Debug)]
pub struct FreezeGuard {
    watchdog: Watchdog,
    started: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThawReport {
    /// False if the deadline passed before the thaw was requested.
    pub in_time: bool,
    /// An upper bound on the time spent frozen.
    pub frozen_for: Duration,
}

pub fn freeze(spec: &FreezeSpec, interrupt: &Interrupt) -> Result<FreezeGuard, FreezeError> {
    let watchdog_spec = WatchdogSpec {
        deadline: spec.deadline,
        commands: spec.thaw.clone(),
        variables: spec.variables.clone(),
        limit: THAW_TIMEOUT,
    };
    let started = Instant::now();
    let watchdog = Watchdog::arm(&watchdog_spec).map_err(FreezeError::Watchdog)?;
    let guard = FreezeGuard { watchdog, started };
    for command in &spec.freeze {
        let remaining = spec.deadline.saturating_sub(started.elapsed());
        let mut invocation = Invocation::shell(command)
            .with_timeout(remaining.max(Duration::from_millis(1)))
            .without_secrets();
        for (name, value) in &spec.variables {
            invocation = invocation.with_env(name, value);
        }
        let how = match invocation.run(ChildInput::Nothing, Some(interrupt)) {
            Ok(finished) if finished.is_success() => continue,
            Ok(finished) => finished.describe(),
            Err(error) => format!("cannot be run: {}", error.source),
        };
        guard.thaw()?;
        return Err(FreezeError::Freeze { command: command.clone(), how });
    }
    Ok(guard)
}

impl FreezeGuard {
    pub fn thaw(self) -> Result<ThawReport, FreezeError> {
        let report =
            self.watchdog.trigger().map_err(|error| FreezeError::Thaw { what: error.to_string() })?;
        if report.failures.is_empty() {
            Ok(ThawReport {
                in_time: report.cause == WatchdogTrigger::Asked,
                frozen_for: self.started.elapsed(),
            })
        } else {
            Err(FreezeError::Thaw { what: report.failures.join("; ") })
        }
    }
}
