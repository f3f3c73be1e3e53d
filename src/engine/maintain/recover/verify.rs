//! Checks a recovered repository as its next user would, on a machine that has never seen it.

use std::collections::HashSet;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::maintain::check::report::CheckReport;
use crate::maintain::check::{self, CheckOptions, ReadData};
use crate::maintain::lock::LockContext;
use crate::maintain::recover::RecoverError;
use crate::maintain::recover::plan::RecoverPlan;
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::listing;
use crate::store::key::ObjectKey;
use crate::sys::parallel;

#[derive(Debug)]
pub struct RecoverVerification {
    pub report: CheckReport,
    /// The number of snapshots that are listed.
    pub snapshot_count: u64,
    /// Snapshots that should be listed, and are not.
    pub missing_snapshots: Vec<SnapshotId>,
    /// Objects that should be there, and are not.
    pub missing_objects: Vec<ObjectKey>,
}

impl RecoverVerification {
    /// Checks `indexed`, which was opened without any local files, against `plan`. Packs are read whole only if
    /// they do not open, or were found damaged before.
    pub fn run(
        plan: &RecoverPlan,
        indexed: &IndexedRepository,
        now: Timestamp,
        context: &LockContext<'_>,
    ) -> Result<Self, RecoverError> {
        let LockContext { monitor, interrupt } = *context;
        let check_context = check::CheckContext {
            repository: indexed,
            monitor,
            interrupt,
            threads: parallel::worker_count(0),
            now,
            is_historical: false,
        };
        let options = CheckOptions {
            read_data: ReadData::Damaged,
            checks_pack_headers: true,
            reads_evidence: true,
            ..CheckOptions::default()
        };
        let mut report = check::check(&check_context, &options)?;
        report.mark_accepted();
        let (client, keyring) = (indexed.repository().client(), indexed.repository().keyring());
        let listed = match listing::list(client, keyring) {
            Err(_) if report.failure().is_some() => Vec::new(),
            listed => listed?,
        };
        let listed: HashSet<SnapshotId> =
            listed.iter().filter(|one| one.snapshot.is_ok()).map(|one| one.id).collect();
        let missing =
            plan.revival.expected_snapshots.iter().filter(|id| !listed.contains(id)).copied().collect();
        let stored: HashSet<ObjectKey> = client.list("")?.into_iter().map(|meta| meta.key).collect();
        let absent = plan.history.objects.keys().filter(|key| plan.contains(key) && !stored.contains(*key));
        Ok(Self {
            report,
            snapshot_count: listed.len() as u64,
            missing_snapshots: missing,
            missing_objects: absent.cloned().collect(),
        })
    }

    pub fn is_ok(&self) -> bool {
        self.report.failure().is_none()
            && self.missing_snapshots.is_empty()
            && self.missing_objects.is_empty()
    }
}
