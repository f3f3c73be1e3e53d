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
    pub snapshots: u64,
    /// Snapshots that should be listed, and are not.
    pub missing: Vec<SnapshotId>,
    /// Objects that should be there, and are not.
    pub absent: Vec<ObjectKey>,
}

impl RecoverVerification {
    /// Checks `indexed`, which was opened without any local files, against `plan`. Packs are read whole only if
    /// they do not open, or were found damaged before.
    pub fn of(
        plan: &RecoverPlan,
        indexed: &IndexedRepository,
        now: Timestamp,
        context: &LockContext<'_>,
    ) -> Result<Self, RecoverError> {
        let LockContext { monitor, interrupt } = *context;
        let checking = check::CheckContext {
            repository: indexed,
            monitor,
            interrupt,
            threads: parallel::workers(0),
            now,
            is_historical: false,
        };
        let options = CheckOptions {
            read_data: ReadData::Damaged,
            opens_packs: true,
            reads_evidence: true,
            ..CheckOptions::default()
        };
        let mut report = check::check(&checking, &options)?;
        report.mark_accepted();
        let (client, keyring) = (indexed.repository().client(), indexed.repository().keyring());
        let listed = match listing::list(client, keyring) {
            Err(_) if report.failure().is_some() => Vec::new(),
            listed => listed?,
        };
        let listed: HashSet<SnapshotId> =
            listed.iter().filter(|one| one.snapshot.is_ok()).map(|one| one.id).collect();
        let missing = plan.revival.wanted.iter().filter(|id| !listed.contains(id)).copied().collect();
        let stored: HashSet<ObjectKey> = client.list("")?.into_iter().map(|meta| meta.key).collect();
        let absent = plan.history.objects.keys().filter(|key| plan.has(key) && !stored.contains(*key));
        Ok(Self { report, snapshots: listed.len() as u64, missing, absent: absent.cloned().collect() })
    }

    pub fn is_ok(&self) -> bool {
        self.report.failure().is_none() && self.missing.is_empty() && self.absent.is_empty()
    }
}
