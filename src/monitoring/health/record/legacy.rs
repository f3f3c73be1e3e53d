//! Reads the records of the first release, so that an upgrade does not forget what is overdue. A legacy record is used
//! until a new record of the same name is written.

use std::path::Path;

use engine::base::error_kind::ErrorKind;
use engine::base::time::Timestamp;
use engine::sys::file::read_json;
use engine::sys::process;
use serde::Deserialize;

use super::{RECORD_MAX_BYTES, RunMetrics, TaskHistory, TaskRun};
use crate::notify::event::EventOutcome;

/// Their directory, in the state directory.
pub(crate) const DIRECTORY: &str = "status";

#[derive(Deserialize)]
struct LegacyRecord {
    kind: String,
    name: String,
    known_since: Timestamp,
    began: Option<Timestamp>,
    ended: Option<Timestamp>,
    outcome: Option<EventOutcome>,
    #[serde(default)]
    message: String,
    /// The start time of the last run that succeeded, at least in part.
    done: Option<Timestamp>,
    ok: Option<Timestamp>,
    #[serde(default)]
    failures: u64,
}

pub(crate) fn read(path: &Path) -> Option<TaskHistory> {
    let legacy: LegacyRecord = read_json(path, RECORD_MAX_BYTES)?;
    let last = legacy.began.zip(legacy.ended).zip(legacy.outcome);
    let last = last.map(|((began, ended), outcome)| attempt(began, ended, outcome, legacy.message));
    let done = legacy.done.map(|began| match &last {
        Some(last) if last.began == began => last.clone(),
        _ if legacy.ok == Some(began) => attempt(began, began, EventOutcome::Ok, String::new()),
        _ => attempt(began, began, EventOutcome::Partial, String::new()),
    });
    let empty = TaskHistory::new(&legacy.kind, &legacy.name, legacy.known_since);
    Some(TaskHistory { last, done, ok: legacy.ok, failures: legacy.failures, ..empty })
}

fn attempt(began: Timestamp, ended: Timestamp, outcome: EventOutcome, message: String) -> TaskRun {
    let kind = match outcome {
        EventOutcome::Ok | EventOutcome::Started | EventOutcome::Notice => None,
        EventOutcome::Degraded => Some(ErrorKind::Degraded),
        EventOutcome::Partial => Some(ErrorKind::Partial),
        EventOutcome::Damage => Some(ErrorKind::Damage),
        EventOutcome::Missed => Some(ErrorKind::Objective),
        EventOutcome::Failed => Some(ErrorKind::Failed),
    };
    let (host, exit_status) = (process::host_name(), kind.map_or(0, ErrorKind::exit_status));
    TaskRun { host, began, ended, outcome, exit_status, message, figures: RunMetrics::default() }
}
