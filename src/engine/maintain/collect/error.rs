//! Errors that abort a prune. Keeping garbage is cheaper than losing data, so anything unreadable aborts it.

use std::error::Error;
use std::iter;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{SegmentName, SnapshotId};
use crate::base::time::Timestamp;
use crate::compress::CompressError;
use crate::crypto::error::CryptoError;
use crate::index::segment::SegmentError;
use crate::repo::hosts::HostsError;
use crate::repo::keys::keyring::KeyError;
use crate::repo::open::OpenError;
use crate::repo::read::ReadError;
use crate::repo::remedy::Remedy;
use crate::repo::snapshot::SnapshotError;
use crate::repo::validity::decisions::DecisionError;
use crate::repo::validity::epoch_store::EpochError;
use crate::repo::wal::error::WalError;
use crate::store::error::StoreError;
use crate::text::format;

/// A collection that ended early. Nothing that a snapshot needs was deleted.
#[derive(Debug, thiserror::Error)]
pub enum CollectError {
    #[error("{location} does not have enough space for the new packs")]
    InsufficientSpace { location: String },
    #[error(transparent)]
    Key(#[from] KeyError),
    #[error("cannot prune the repository")]
    Store(#[from] StoreError),
    #[error(transparent)]
    Epoch(#[from] EpochError),
    #[error(transparent)]
    Decisions(#[from] DecisionError),
    #[error(transparent)]
    Wal(#[from] WalError),
    #[error(transparent)]
    Hosts(#[from] HostsError),
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Snapshots(Box<SnapshotError>),
    #[error("cannot prune while snapshot {id} cannot be read: the data it needs is unknown")]
    UnreadableSnapshot { id: SnapshotId, remedy: Remedy, source: Box<SnapshotError> },
    #[error("cannot prune while {key} cannot be read ({what}): it may undelete a snapshot")]
    InvalidDecision { key: String, what: String },
    #[error("cannot prune while index segment {name} cannot be read ({reason})")]
    DamagedSegment { name: SegmentName, reason: String },
    #[error(
        "cannot prune while the records of {count} or more snapshots are lost: their data may still be \
         intact"
    )]
    LostSnapshots { count: usize },
    #[error(
        "{key} is missing or truncated, but can be repaired; until it is repaired, only `lifeboat prune \
         --delete-only` deletes anything"
    )]
    NeedsRepair { key: String },
    #[error(
        "there is no snapshot, so nothing is deleted: either no backup has finished yet, or `snapshots/` is \
         lost and must be restored from another copy"
    )]
    NoSnapshot,
    #[error(
        "nothing is deleted: {} signed with a removed key appeared after the key was removed",
        format::pluralize(*.count as u64, "snapshot", "snapshots")
    )]
    RevokedSnapshots { count: usize },
    /// Something that a snapshot needs cannot be read or found.
    #[error("cannot prune while {path} of snapshot {id} is damaged")]
    Damaged { id: SnapshotId, path: String, source: Box<ReadError> },
    #[error("cannot prune while {path} of snapshot {id} cannot be read")]
    Unreadable { id: SnapshotId, path: String, source: Box<ReadError> },
    /// An unreachable replica may have what seems to be lost.
    #[error(
        "cannot prune while replica {replica} is unreachable: it may have data that the others lack; retry \
         when it is reachable, or remove it from the configuration if it is permanently lost"
    )]
    ReplicaUnreachable { replica: String },
    #[error("cannot prune yet: {what}")]
    Awaits { what: String, hint: &'static str },
    #[error("cannot prune while replica {replica} has another history; run `lifeboat replica sync` first")]
    ReplicaDiverged { replica: String },
    #[error("cannot prune: a replica timed out; run the command again")]
    ReplicaTimeout,
    #[error("cannot prune while too few replicas have {key}")]
    UnderReplicated { key: String },
    /// They `are_expendable` if each of their jobs has another snapshot.
    #[error("cannot prune while the required replicas lack snapshots that were made without them: {ids}")]
    Unacknowledged { ids: String, are_expendable: bool },
    #[error("{key} was not written by lifeboat: delete it, and find out who can write to the store")]
    ForeignObject { key: String },
    #[error("an index segment cannot be written")]
    Merge(#[source] SegmentError),
    /// Contents to be repacked cannot be read.
    #[error("a chunk cannot be repacked")]
    Repack(#[source] ReadError),
    #[error("a pack cannot be compressed")]
    Compress(#[source] CompressError),
    #[error("a pack cannot be encrypted")]
    Seal(#[source] CryptoError),
    /// This machine's cache of the index was damaged during the run.
    #[error("the local index cache was damaged while it was being read; run the command again")]
    CacheDamaged,
    /// Another machine collects garbage here, and the store cannot coordinate two.
    #[error(
        "{machine} prunes this repository, and the store cannot coordinate two machines; run prune \
         there, or take over with `lifeboat prune --take-over` once that machine no longer prunes"
    )]
    OtherMachine { machine: String, last_pruned: Timestamp },
    #[error("an incomplete snapshot replaces a snapshot whose data may be available again")]
    Replaced,
    #[error("interrupted; the next run continues from here")]
    Interrupted,
}

impl From<SnapshotError> for CollectError {
    fn from(error: SnapshotError) -> Self {
        match error {
            SnapshotError::Decisions(error) => CollectError::Decisions(error),
            error => CollectError::Snapshots(Box::new(error)),
        }
    }
}

impl CollectError {
    /// True if something is missing that may be there a moment later, or on an unreachable replica.
    pub(crate) fn is_missing_data(&self) -> bool {
        self.kind() == ErrorKind::Damage || self.is_quorum_failure()
    }

    /// The action that resolves this error.
    pub fn remedy(&self) -> Remedy {
        match self {
            CollectError::UnderReplicated { .. } | CollectError::Unacknowledged { .. } => {
                Remedy::Sync { replica: None }
            }
            CollectError::Replaced => Remedy::Repair,
            CollectError::RevokedSnapshots { .. } => Remedy::DeleteRevoked,
            CollectError::ForeignObject { .. } => Remedy::None,
            _ if self.kind() != ErrorKind::Damage => Remedy::None,
            CollectError::UnreadableSnapshot { remedy, .. } => remedy.clone(),
            CollectError::Repack(_) => Remedy::ReadData,
            _ => Remedy::Repair,
        }
    }

    fn is_quorum_failure(&self) -> bool {
        let causes = iter::successors(Some(self as &(dyn Error + 'static)), |error| (**error).source());
        causes
            .filter_map(|error| error.downcast_ref())
            .any(|error| matches!(error, StoreError::Quorum { .. }))
    }

    pub fn kind(&self) -> ErrorKind {
        match self {
            CollectError::InsufficientSpace { .. } => ErrorKind::Failed,
            // Collecting can wait until the replicas are back.
            _ if self.is_quorum_failure() => ErrorKind::Deferred,
            CollectError::Key(error) => error.kind(),
            CollectError::Store(error) => error.kind(),
            CollectError::Epoch(error) => error.kind(),
            CollectError::Decisions(error) => error.kind(),
            CollectError::Wal(error) => error.kind(),
            CollectError::Hosts(error) => error.kind(),
            CollectError::Open(error) => error.kind(),
            CollectError::Snapshots(error) | CollectError::UnreadableSnapshot { source: error, .. } => {
                error.kind()
            }
            CollectError::Damaged { source, .. } | CollectError::Unreadable { source, .. } => source.kind(),
            CollectError::Repack(source) => source.kind(),
            CollectError::UnderReplicated { .. }
            | CollectError::ForeignObject { .. }
            | CollectError::InvalidDecision { .. }
            | CollectError::LostSnapshots { .. }
            | CollectError::NeedsRepair { .. }
            | CollectError::DamagedSegment { .. } => ErrorKind::Damage,
            CollectError::CacheDamaged
            | CollectError::Unacknowledged { .. }
            | CollectError::Replaced
            | CollectError::Merge(_)
            | CollectError::Compress(_)
            | CollectError::Seal(_) => ErrorKind::Failed,
            CollectError::OtherMachine { .. } => ErrorKind::Usage,
            CollectError::ReplicaUnreachable { .. }
            | CollectError::Awaits { .. }
            | CollectError::ReplicaDiverged { .. }
            | CollectError::ReplicaTimeout
            | CollectError::NoSnapshot => ErrorKind::Deferred,
            CollectError::RevokedSnapshots { .. } => ErrorKind::Waiting,
            CollectError::Interrupted => ErrorKind::Interrupted,
        }
    }
}
