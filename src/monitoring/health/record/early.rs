//! Reads the records of the first release, so that an upgrade does not forget what is overdue. A legacy record is used
//! until a new record of the same name is written.

use std::path::Path;

use engine::base::error_kind::ErrorKind;
use engine::base::time::Timestamp;
use engine::sys::file::read_json;
use engine::sys::process;
use serde::Deserialize;

use super::{Attempt, Figures, RECORD_MAX_BYTES, Record};
use crate::notify::event::Outcome;

/// Their directory, in the state directory.
pub const DIRECTORY: &str = "status";

#[derive(Deserialize)]
struct Early {
    kind: String,
    name: String,
    known_since: Timestamp,
    began: Option<Timestamp>,
    ended: Option<Timestamp>,
    outcome: Option<Outcome>,
    #[serde(default)]
    message: String,
    /// When the last run began that succeeded, at least in part.
    done: Option<Timestamp>,
    ok: Option<Timestamp>,
    #[serde(default)]
    failures: u64,
}

pub fn read(path: &Path) -> Option<Record> {
    let early: Early = read_json(path, RECORD_MAX_BYTES)?;
    let last = early.began.zip(early.ended).zip(early.outcome);
    let last = last.map(|((began, ended), outcome)| attempt(began, ended, outcome, early.message));
    let done = early.done.map(|began| match &last {
        Some(last) if last.began == began => last.clone(),
        _ if early.ok == Some(began) => attempt(began, began, Outcome::Ok, String::new()),
        _ => attempt(began, began, Outcome::Partial, String::new()),
    });
    let empty = Record::new(&early.kind, &early.name, early.known_since);
    Some(Record { last, done, ok: early.ok, failures: early.failures, ..empty })
}

fn attempt(began: Timestamp, ended: Timestamp, outcome: Outcome, message: String) -> Attempt {
    let kind = match outcome {
        Outcome::Ok | Outcome::Started | Outcome::Notice => None,
        Outcome::Degraded => Some(ErrorKind::Degraded),
        Outcome::Partial => Some(ErrorKind::Partial),
        Outcome::Damage => Some(ErrorKind::Damage),
        Outcome::Missed => Some(ErrorKind::Objective),
        Outcome::Failed => Some(ErrorKind::Failed),
    };
    let (host, exit_status) = (process::host_name(), kind.map_or(0, ErrorKind::exit_status));
    Attempt { host, began, ended, outcome, exit_status, message, figures: Figures::default() }
}
