//! Errors that abort a check. Damage is reported as a finding, not as an error.

use crate::base::error_kind::ErrorKind;
use crate::repo::open::OpenError;
use crate::repo::read::ReadError;
use crate::repo::snapshot::SnapshotError;
use crate::store::error::StoreError;

#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    #[error("the repository cannot be checked")]
    Store(#[from] StoreError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// A read failed for a reason other than damage.
    #[error("the check cannot continue")]
    Read(#[source] ReadError),
    #[error("packs were deleted during the check, and the new index cannot be loaded")]
    Reload(#[source] Box<OpenError>),
    #[error("interrupted")]
    Interrupted,
}

impl CheckError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            CheckError::Store(error) => error.kind(),
            CheckError::Snapshot(error) => error.kind(),
            CheckError::Read(error) => error.kind(),
            CheckError::Reload(error) => error.kind(),
            CheckError::Interrupted => ErrorKind::Interrupted,
        }
    }
}
