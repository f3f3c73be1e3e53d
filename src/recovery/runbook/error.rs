//! Errors of runbooks and runs. Each names the runbook or run concerned.

use std::path::PathBuf;

use engine::base::error_kind::ErrorKind;
use engine::repo::objects::evidence::EvidenceError;
use engine::sys::error::{SysError, show_path};
use engine::sys::journal::JournalError;

/// A runbook or run that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum RunbookError {
    #[error("there is no runbook {name} in {}", show_path(dir.as_os_str().as_encoded_bytes()))]
    NoRunbook { name: String, dir: PathBuf },
    /// The file cannot be used.
    #[error("the runbook {} {why}", show_path(path.as_os_str().as_encoded_bytes()))]
    File { path: PathBuf, why: String },
    #[error("the runbook {name} has errors and cannot be run")]
    Invalid { name: String },
    #[error("no run matches {spec:?}")]
    NoRun { spec: String },
    #[error("{spec:?} matches several runs: {}", runs.join(", "))]
    Ambiguous { spec: String, runs: Vec<String> },
    /// Another process or person is running the runbook.
    #[error("{message}")]
    Busy {
        /// A message that says who is running it and what to do.
        message: String,
    },
    #[error("run {run} has ended: {outcome}")]
    AlreadyEnded { run: String, outcome: String },
    /// The journal cannot be used, or was tampered with.
    #[error(transparent)]
    Journal(#[from] JournalError),
    /// The journal is intact, but does not describe a valid run.
    #[error("the journal of run {run} is invalid: {what}")]
    InvalidJournal { run: String, what: String },
    /// The repository cannot be used.
    #[error(transparent)]
    Evidence(#[from] EvidenceError),
    /// A local file cannot be used.
    #[error(transparent)]
    Sys(#[from] SysError),
    /// The server cannot start.
    #[error("cannot listen on {address}: {source}")]
    Serve { address: String, source: std::io::Error },
}

impl RunbookError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            RunbookError::NoRunbook { .. }
            | RunbookError::File { .. }
            | RunbookError::Invalid { .. }
            | RunbookError::NoRun { .. }
            | RunbookError::Ambiguous { .. }
            | RunbookError::AlreadyEnded { .. } => ErrorKind::Usage,
            RunbookError::Busy { .. } => ErrorKind::Busy,
            RunbookError::Journal(error) => error.kind(),
            RunbookError::InvalidJournal { .. } => ErrorKind::Damage,
            RunbookError::Evidence(error) => error.kind(),
            RunbookError::Sys(error) => error.kind(),
            RunbookError::Serve { .. } => ErrorKind::Failed,
        }
    }
}
