//! The snapshots whose locks are renewed. `repo::census::kept` chooses them.

use std::time::Duration;

use crate::base::ids::SnapshotId;
use crate::repo::census::kept::Kept;
use crate::repo::census::loss::Trace;
use crate::repo::census::{Census, Standing};
use crate::repo::snapshot::Snapshot;

/// A snapshot that is lost, or whose record cannot be read.
#[derive(Clone, Debug)]
pub struct Damaged {
    pub id: SnapshotId,
    /// Empty if it is unknown.
    pub host: String,
    pub what: String,
}

#[derive(Debug, Default)]
pub struct ChosenSnapshots {
    /// Readable snapshots, oldest first.
    pub snapshots: Vec<Snapshot>,
    /// Those whose age and required objects are unknown.
    pub damaged: Vec<Damaged>,
}

impl ChosenSnapshots {
    /// Anyone with write access can store garbage as a snapshot of any host, so a damaged record is reported
    /// and does not keep the others from being locked.
    pub fn of(census: &Census, kept: &Kept, young: Duration) -> Self {
        let unreadable = census.stored().filter(|(_, standing)| *standing == Standing::Unreadable);
        let unreadable = unreadable.filter_map(|(entry, _)| {
            let what = entry.snapshot.as_ref().err()?.to_string();
            Some(Damaged { id: entry.id, host: entry.host.clone(), what })
        });
        let lost = census.open_losses().filter_map(|loss| {
            let (host, id) = match &loss.trace {
                // Its snapshot is intact, and stays locked.
                Trace::Protection { .. } => return None,
                Trace::Expected { id } => (String::new(), *id),
                Trace::Gap { host, next: id, .. }
                | Trace::Head { host, id, .. }
                | Trace::Finished { host, id }
                | Trace::Returned { host, id } => (host.clone(), *id),
            };
            Some(Damaged { id, host, what: loss.trace.what() })
        });
        Self { snapshots: kept.to_lock(young), damaged: unreadable.chain(lost).collect() }
    }
}
