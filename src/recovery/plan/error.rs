//! Errors of building, reading and applying plans. Failures of single steps go into the run's record.

use std::path::PathBuf;

use engine::base::error_kind::{ErrorKind, chain};
use engine::browse::error::BrowseError;
use engine::repo::objects::evidence::EvidenceError;
use engine::repo::snapshot::SnapshotError;
use engine::restore::cold::ColdCounts;
use engine::restore::error::RestoreError;
use engine::restore::source::SourceError;
use engine::store::error::StoreError;
use engine::sys::error::{SysError, show_path};
use engine::sys::journal::JournalError;
use engine::sys::lock::FileLockError;
use engine::text::format::pluralize;
use machine::action::task::FailureCause;

#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    #[error("cannot read the plan")]
    Read(#[source] SysError),
    #[error("cannot write the plan")]
    Write(#[source] SysError),
    #[error("cannot encode the plan")]
    Encode(#[source] serde_json::Error),
    #[error("{} is not a usable plan: {why}", show_path(path.as_os_str().as_encoded_bytes()))]
    Invalid { path: PathBuf, why: String },
    #[error("{what}")]
    NoPlan { what: String },
    #[error("{component}: {why}")]
    Component { component: String, why: String },
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error("{component}: cannot restore the files")]
    Restore { component: String, source: RestoreError },
    #[error("cannot read the snapshot")]
    Source(#[from] SourceError),
    #[error("cannot read the snapshot")]
    Browse(#[from] BrowseError),
    #[error("cannot read the repository")]
    Store(#[source] StoreError),
    #[error("cannot examine the target")]
    Inspect(#[source] SysError),
    #[error("cannot write the run's journal")]
    JournalIo(#[source] SysError),
    #[error("cannot use the run's journal")]
    Log(#[source] JournalError),
    #[error("cannot continue from the journal {}: {why}", show_path(path.as_os_str().as_encoded_bytes()))]
    InvalidJournal { path: PathBuf, why: String },
    #[error(transparent)]
    Evidence(EvidenceError),
    #[error("this plan is already being applied")]
    Busy(#[source] FileLockError),
    #[error("the plan is out of date:\n{}", changes.join("\n"))]
    Changed { changes: Vec<String> },
    #[error("refusing to overwrite {disk}: {why}")]
    Refused { disk: String, why: String },
    #[error("overwriting {disk} was not confirmed")]
    Unconfirmed { disk: String, image: Option<String> },
    #[error("changing the running system of {machine} was not confirmed:\n  {}", changes.join("\n  "))]
    UnconfirmedSystem { machine: String, changes: Vec<String>, unsaved: Vec<String> },
    #[error("the sandbox {what}")]
    Sandbox { what: String },
    #[error("the plan has no step, component or group {name:?}")]
    NoStep { name: String },
    #[error(
        "{} that the plan needs {} in cold storage and must be warmed up first ({} already requested); \
         nothing was done",
        pluralize(counts.packs, "pack", "packs"), if counts.packs == 1 { "is" } else { "are" }, counts.warming
    )]
    ColdStorage { counts: ColdCounts },
    #[error("the plan reads packs in a deep archive class, which cannot be warmed up at the speed {speed}")]
    UnsupportedSpeed { speed: &'static str },
    #[error("interrupted; run the same command again to continue")]
    Interrupted,
}

impl PlanError {
    pub(crate) fn component(component: &str, why: impl Into<String>) -> Self {
        Self::Component { component: component.to_owned(), why: why.into() }
    }

    pub fn kind(&self) -> ErrorKind {
        match self {
            PlanError::Snapshot(error) => error.kind(),
            PlanError::Restore { source, .. } => source.kind(),
            PlanError::Source(error) => error.kind,
            PlanError::Store(error) => error.kind(),
            PlanError::Browse(error) => error.kind(),
            PlanError::Busy(error) => error.kind(),
            PlanError::Log(error) => error.kind(),
            PlanError::Evidence(error) => error.kind(),
            PlanError::Read(error) | PlanError::Write(error) | PlanError::Inspect(error) => error.kind(),
            PlanError::NoPlan { .. } | PlanError::Component { .. } | PlanError::NoStep { .. } => {
                ErrorKind::Usage
            }
            PlanError::Invalid { .. } => ErrorKind::Usage,
            PlanError::Unconfirmed { .. }
            | PlanError::UnconfirmedSystem { .. }
            | PlanError::ColdStorage { .. } => ErrorKind::Waiting,
            PlanError::UnsupportedSpeed { .. } => ErrorKind::Usage,
            PlanError::Interrupted => ErrorKind::Interrupted,
            _ => ErrorKind::Failed,
        }
    }
}

/// The reason why a step has not succeeded.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum StepError {
    Failed {
        why: String,
        /// Whether the failure needs user intervention.
        needs_operator: bool,
        cause: Option<FailureCause>,
    },
    Interrupted,
}

impl<E: std::error::Error> From<E> for StepError {
    fn from(error: E) -> Self {
        StepError::failed(chain(&error))
    }
}

impl StepError {
    pub(crate) fn failed(why: String) -> Self {
        StepError::Failed { why, needs_operator: false, cause: None }
    }

    /// An error for a step that is waiting for the user; `why` says what they must do.
    pub(crate) fn waiting(why: String) -> Self {
        StepError::Failed { why, needs_operator: true, cause: None }
    }
}
