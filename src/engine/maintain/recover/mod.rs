//! Recovers a repository from the object versions in its bucket.
//!
//! The time of the attack need not be known. Objects are written once and signed, so each either has a valid version or
//! was planted. The valid versions form a view that opens like a repository, and the `survey` of that view determines
//! which deleted objects are needed. Objects added since are kept: they may include the newest good backup.
//!
//! An attacker's `forget` and `prune` are signed like legitimate ones. They are not rolled back, because every host
//! would detect that as an attack: new records `revive` their snapshots instead. Finally the result is opened and
//! checked as on a new machine. The sweep of old versions uses the same survey.

pub mod apply;
pub mod history;
mod keys;
pub mod plan;
pub mod revive;
pub mod survey;
pub mod sweep;
mod valid;
pub mod verify;

use crate::base::error_kind::ErrorKind;
use crate::base::time::Timestamp;
use crate::maintain::check::error::CheckError;
use crate::maintain::collect::error::CollectError;
use crate::maintain::lock::ObjectLockError;
use crate::repo::open::OpenError;
use crate::repo::snapshot::SnapshotError;
use crate::repo::validity::decisions::DecisionError;
use crate::repo::validity::epoch_store::EpochError;
use crate::store::error::StoreError;

#[derive(Clone, Debug, Default)]
pub struct RecoverOptions {
    /// Snapshots forgotten or deleted before this time are not recovered. Without it, every snapshot whose data is complete is
    /// recovered.
    pub as_of: Option<Timestamp>,
    /// Undo the removals of key slots since `as_of`.
    pub restores_keys: bool,
    /// The repository's fingerprint, if it is known.
    pub pinned_fingerprint: Option<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Lock(#[from] ObjectLockError),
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
    #[error("{location} has contained {} different repositories", .found.len())]
    MultipleRepositories { location: String, found: Vec<(String, Timestamp)> },
    #[error("{location} contains a different repository, and no version of the config of {pinned} is left")]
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
            RecoverError::MultipleRepositories { .. } => ErrorKind::Usage,
            RecoverError::Displaced { .. } => ErrorKind::Damage,
        }
    }
}

#[cfg(test)]
mod tests;
