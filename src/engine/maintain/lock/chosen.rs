//! The snapshots whose locks are renewed. `repo::status::retained` chooses them.

use std::time::Duration;

use crate::base::ids::SnapshotId;
use crate::repo::snapshot::Snapshot;
use crate::repo::status::loss::LossEvidence;
use crate::repo::status::retained::RetainedSet;
use crate::repo::status::{SnapshotStatus, SnapshotStatuses};

/// A snapshot that is lost, or whose record cannot be read.
#[derive(Clone, Debug)]
pub struct SnapshotFault {
    pub id: SnapshotId,
    /// Empty if it is unknown.
    pub host: String,
    pub reason: String,
}

#[derive(Debug, Default)]
pub struct ChosenSnapshots {
    /// Readable snapshots, oldest first.
    pub snapshots: Vec<Snapshot>,
    /// Damaged snapshots, whose age and required objects are unknown.
    pub damaged: Vec<SnapshotFault>,
}

impl ChosenSnapshots {
    /// Anyone with write access can store garbage as a snapshot of any host, so a damaged record is reported
    /// and does not keep the others from being locked.
    pub fn of(statuses: &SnapshotStatuses, retained: &RetainedSet, max_age: Duration) -> Self {
        let unreadable = statuses.stored().filter(|(_, status)| *status == SnapshotStatus::Unreadable);
        let unreadable = unreadable.filter_map(|(entry, _)| {
            let reason = entry.snapshot.as_ref().err()?.to_string();
            Some(SnapshotFault { id: entry.id, host: entry.host.clone(), reason })
        });
        let lost = statuses.unaccepted_losses().filter_map(|loss| {
            let (host, id) = match &loss.evidence {
                // Its snapshot is intact, and stays locked.
                LossEvidence::Protection { .. } => return None,
                LossEvidence::Expected { id } => (String::new(), *id),
                LossEvidence::Gap { host, next: id, .. }
                | LossEvidence::Head { host, id, .. }
                | LossEvidence::Unlisted { host, id }
                | LossEvidence::Returned { host, id } => (host.clone(), *id),
            };
            Some(SnapshotFault { id, host, reason: loss.evidence.description() })
        });
        Self { snapshots: retained.snapshots_to_lock(max_age), damaged: unreadable.chain(lost).collect() }
    }
}
