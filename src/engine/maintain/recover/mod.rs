//! Brings a repository back from the versions that its bucket has kept.
//!
//! No time has to be known. Objects are written once and signed, so each has a version that is `sound`, or it
//! was planted. Those versions make a view that opens like a repository, and the `survey` of that view says
//! which of the hidden objects are needed. Nothing that was added is lost: the newest good backup may be there.
//!
//! A thief's `forget` and `prune` are signed like honest ones. They are not rolled back, which every host
//! would take for an attack: new records `revive` their snapshots. At last the result is opened as on a new
//! machine, for the `proof`. The sweep of old versions goes by the same survey.

pub mod apply;
pub mod history;
mod keys;
pub mod plan;
pub mod proof;
pub mod revive;
mod sound;
pub mod survey;
pub mod sweep;

use crate::base::error_kind::ErrorKind;
use crate::base::time::Timestamp;
use crate::maintain::check::error::CheckError;
use crate::maintain::collect::error::CollectError;
use crate::maintain::lock::LockError;
use crate::repo::open::OpenError;
use crate::repo::snapshot::SnapshotError;
use crate::repo::validity::epoch_store::EpochError;
use crate::repo::validity::forget::DecisionError;
use crate::store::error::StoreError;

/// What a person has said about the recovery.
#[derive(Clone, Debug, Default)]
pub struct Request {
    /// What was given up until then stays so. Without it, every snapshot comes back that is still whole.
    pub as_of: Option<Timestamp>,
    /// Undo the removals of key slots since `as_of`.
    pub restores_keys: bool,
    /// The repository's fingerprint, if it is known.
    pub pinned: Option<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Lock(#[from] LockError),
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    Epoch(#[from] EpochError),
    #[error(transparent)]
    Decision(#[from] DecisionError),
    #[error(transparent)]
    Collect(#[from] CollectError),
    #[error(transparent)]
    Check(#[from] CheckError),
    /// Each with its fingerprint and the last time at which its config was the current one, oldest first.
    #[error("{location} has held {} different repositories", .found.len())]
    Several { location: String, found: Vec<(String, Timestamp)> },
    #[error("{location} holds another repository, and no version of the config of {pinned} is left")]
    Displaced { location: String, pinned: String },
}

impl RecoverError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            RecoverError::Store(error) => error.kind(),
            RecoverError::Lock(error) => error.kind(),
            RecoverError::Open(error) => error.kind(),
            RecoverError::Snapshot(error) => error.kind(),
            RecoverError::Epoch(error) => error.kind(),
            RecoverError::Decision(error) => error.kind(),
            RecoverError::Collect(error) => error.kind(),
            RecoverError::Check(error) => error.kind(),
            RecoverError::Several { .. } => ErrorKind::Usage,
            RecoverError::Displaced { .. } => ErrorKind::Damage,
        }
    }
}

#[cfg(test)]
mod tests;
