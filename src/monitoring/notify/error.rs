//! Outbox errors. Channel failures are stored with the delivery instead.

use std::path::PathBuf;

use engine::base::error_kind::ErrorKind;
use engine::sys::error::{SysError, show_path};
use engine::sys::lock::FileLockError;

#[derive(Debug, thiserror::Error)]
pub enum NotifyError {
    /// The state directory cannot be used.
    #[error("cannot use the outbox")]
    Sys(#[from] SysError),
    #[error("cannot lock the outbox")]
    Lock(#[source] FileLockError),
    /// A file in the outbox is not a valid entry.
    #[error("{} is not a valid outbox event: {why}", show_path(path.as_os_str().as_encoded_bytes()))]
    Damaged { path: PathBuf, why: String },
    #[error("there is no event {0} in the outbox")]
    NoEvent(String),
    #[error("several event ids in the outbox begin with {0}")]
    Ambiguous(String),
    #[error("there is no contact, group or channel named {0}")]
    NoRecipient(String),
    #[error("there is no escalation named {0}")]
    NoEscalation(String),
}

impl NotifyError {
    /// The kind of the failure, for the exit status.
    pub fn kind(&self) -> ErrorKind {
        match self {
            NotifyError::NoEvent(_)
            | NotifyError::Ambiguous(_)
            | NotifyError::NoRecipient(_)
            | NotifyError::NoEscalation(_) => ErrorKind::Usage,
            _ => ErrorKind::Failed,
        }
    }
}
