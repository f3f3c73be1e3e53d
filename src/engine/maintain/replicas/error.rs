//! Why objects could not pass from one store of a repository to another.

use crate::base::error_kind::ErrorKind;
use crate::maintain::collect::error::CollectError;
use crate::repo::keys::keyring::KeyError;
use crate::repo::keys::slots::SlotError;
use crate::repo::open::OpenError;
use crate::repo::snapshot::SnapshotError;
use crate::repo::validity::epoch_store::EpochError;
use crate::store::error::StoreError;

#[derive(Debug, thiserror::Error)]
pub enum ReconcileError {
    #[error(transparent)]
    Key(#[from] KeyError),
    #[error(transparent)]
    Slot(#[from] SlotError),
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Epoch(#[from] EpochError),
    #[error(transparent)]
    Snapshots(#[from] SnapshotError),
    #[error(transparent)]
    Data(#[from] CollectError),
    #[error(
        "both stores have rotated the keys, each without the other; fetch its snapshots with `lifeboat copy`"
    )]
    RotatedApart,
    #[error("this machine's key was removed there; use a key that both stores accept")]
    Revoked,
    #[error(
        "only one side has the snapshots {ids}, and the other has removed their key; restore or copy what you need from \
         that store alone, and then delete them with `lifeboat replica sync --delete-revoked`"
    )]
    RevokedSnapshots { ids: String },
    #[error("a prune has not finished; run `lifeboat prune` first")]
    Pruning,
    #[error("{location} does not have enough space for its snapshots")]
    NoRoom { location: String },
    #[error("the new store has a copy of this repository with another history")]
    Diverged,
    #[error("the repository changes faster than it is copied; run this again while no backup is running")]
    Unsettled,
    #[error("a store has changed meanwhile; try again")]
    Changed,
}

impl ReconcileError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Key(error) => error.kind(),
            Self::Slot(error) => error.kind(),
            Self::Open(error) => error.kind(),
            Self::Store(error) => error.kind(),
            Self::Epoch(error) => error.kind(),
            Self::Snapshots(error) => error.kind(),
            Self::Data(error) => error.kind(),
            Self::Diverged | Self::Unsettled => ErrorKind::Busy,
            Self::RevokedSnapshots { .. } => ErrorKind::Waiting,
            Self::Revoked => ErrorKind::Key,
            Self::Pruning | Self::Changed => ErrorKind::Deferred,
            Self::RotatedApart | Self::NoRoom { .. } => ErrorKind::Failed,
        }
    }
}
