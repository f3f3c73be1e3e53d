//! Errors that end a recovery. Its findings are not errors.

use std::path::PathBuf;

use engine::base::error_kind::ErrorKind;
use engine::browse::error::BrowseError;
use engine::sys::error::SysError;
use engine::text::escape;

use crate::plan::error::PlanError;

#[derive(Debug, thiserror::Error)]
pub enum RescueError {
    #[error(transparent)]
    Sys(#[from] SysError),
    #[error(transparent)]
    Plan(#[from] PlanError),
    #[error(transparent)]
    Browse(#[from] BrowseError),
    #[error("cannot encode the state of the rescue")]
    Encode(#[source] serde_json::Error),
    #[error("cannot restore into {}: {why}", escape::path(path))]
    Target { path: PathBuf, why: &'static str },
    /// The backups or this machine do not allow the rebuild that was asked for.
    #[error("{0}")]
    Infeasible(String),
    #[error("required programs are not installed: {}", programs.join(", "))]
    MissingPrograms { programs: Vec<String> },
}

impl RescueError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            RescueError::Sys(error) => error.kind(),
            RescueError::Plan(error) => error.kind(),
            RescueError::Browse(error) => error.kind(),
            RescueError::Encode(_) | RescueError::MissingPrograms { .. } => ErrorKind::Failed,
            RescueError::Target { .. } | RescueError::Infeasible(_) => ErrorKind::Usage,
        }
    }
}
