//! Errors while creating a snapshot from another one.

use crate::backup::error::BackupError;
use crate::base::error_kind::ErrorKind;
use crate::browse::error::BrowseError;
use crate::filter::FilterError;
use crate::remake::import::error::ImportError;
use crate::repo::open::OpenError;
use crate::repo::snapshot::SnapshotError;
use crate::repo::snapshot::chain::ChainError;
use crate::repo::snapshot::session::SessionError;
use crate::repo::validity::decisions::DecisionError;
use crate::repo::validity::epoch_store::EpochError;

/// No new snapshot was created. The old ones are unchanged.
#[derive(Debug, thiserror::Error)]
pub enum RemakeError {
    #[error(transparent)]
    Write(#[from] BackupError),
    #[error(transparent)]
    Read(BrowseError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    Decision(#[from] DecisionError),
    #[error(transparent)]
    Filter(#[from] FilterError),
    #[error(transparent)]
    Chain(#[from] ChainError),
    #[error(transparent)]
    Import(#[from] ImportError),
    /// The patterns match everything in the snapshot.
    #[error("nothing would be left of snapshot {id}; use `lifeboat forget {id}` to remove it")]
    Empty { id: String },
    #[error("cannot discard data while replica {away} is unreachable: it may have data that the others lack")]
    ReplicaUnreachable { away: String },
    #[error("interrupted; the data stored so far is kept; run the same command again to continue")]
    Interrupted,
}

impl RemakeError {
    /// True if a garbage collection has invalidated the new snapshot, which must then be created again.
    pub(crate) fn is_invalidated(&self) -> bool {
        matches!(self, RemakeError::Write(error) if error.is_invalidated_by_gc())
    }

    /// True if only this snapshot is unreadable, and others can still be read.
    pub fn affects_one_snapshot(&self) -> bool {
        matches!(self, RemakeError::Read(error) if error.is_localized_damage())
    }

    pub fn kind(&self) -> ErrorKind {
        match self {
            RemakeError::Write(error) => error.kind(),
            RemakeError::Read(error) => error.kind(),
            RemakeError::Snapshot(error) => error.kind(),
            RemakeError::Decision(error) => error.kind(),
            RemakeError::Import(error) => error.kind(),
            RemakeError::Chain(ChainError::Store(error)) => error.kind(),
            RemakeError::Filter(_) | RemakeError::Empty { .. } => ErrorKind::Usage,
            RemakeError::Chain(ChainError::Local(_)) => ErrorKind::Failed,
            RemakeError::ReplicaUnreachable { .. } => ErrorKind::Deferred,
            RemakeError::Interrupted => ErrorKind::Interrupted,
        }
    }
}

impl From<BrowseError> for RemakeError {
    fn from(error: BrowseError) -> Self {
        match error {
            BrowseError::Interrupted => RemakeError::Interrupted,
            error => RemakeError::Read(error),
        }
    }
}

/// Converts errors that also occur in backups by way of `BackupError`.
macro_rules! through_backup {
    ($($error:ty),*) => { $(
        impl From<$error> for RemakeError {
            fn from(error: $error) -> Self {
                RemakeError::Write(error.into())
            }
        }
    )* };
}

through_backup!(OpenError, SessionError);

impl From<EpochError> for RemakeError {
    fn from(error: EpochError) -> Self {
        SessionError::from(error).into()
    }
}
