//! A continued rescue ignores the snapshots that were made after it began. If its own were forgotten meanwhile, those are
//! all that is left, and it must not claim that there is no backup.

use std::fs;

use context::Context;
use context::exit::Failure;
use context::missing_jobs::{MissingJob, missing_job_result};
use engine::base::error_kind::ErrorKind;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::{SkipWarning, SnapshotList};
use engine::text::escape;
use recovery::rescue::components::is_selected;
use recovery::rescue::record::FindingCause;
use recovery::rescue::state::RescueState;

const ONLY_LATER: &str =
    "its snapshots were all made after this rescue began; run the command again to restore the newest";

/// Corrects the reason of the `missing` jobs that have `later` snapshots. Fails if nothing that `rescue` wants is `left`.
pub(super) fn explain(
    rescue: &RescueState,
    (left, later): (&SnapshotList, &[Snapshot]),
    missing: &mut [MissingJob],
) -> Result<(), Failure> {
    let is_wanted =
        |one: &Snapshot| rescue.names.is_empty() || rescue.names.iter().any(|name| is_selected(name, one));
    if later.iter().any(is_wanted) && left.unreadable.is_empty() && !left.snapshots.iter().any(is_wanted) {
        return Err(Failure::new(
            ErrorKind::Failed,
            "the snapshots that this rescue began with have been forgotten since",
        )
        .hint("add --restart to restore the newer ones"));
    }
    for (host, result) in missing {
        let is_of_job = |one: &&Snapshot| one.host == *host && one.job == result.job;
        if let Some(job) = later.iter().find(is_of_job).and_then(|one| one.job.as_ref()) {
            *result = missing_job_result(host, job, ONLY_LATER, FindingCause::Other);
        }
    }
    Ok(())
}

/// Reports that `rescue` writes other snapshots over what one of the `discarded` rescues has restored. It deletes nothing.
pub(super) fn report_remnants(discarded: &[RescueState], rescue: &RescueState, context: &Context) {
    let is_other = |one: &RescueState| {
        one.target == rescue.target
            && one.until != rescue.until
            && one.disks.is_empty()
            && !one.plans.is_empty()
    };
    if discarded.iter().any(is_other)
        && fs::read_dir(&rescue.target).is_ok_and(|mut all| all.next().is_some())
    {
        let text = format!(
            "warning: the interrupted rescue had begun to restore other snapshots to {}: files found only in those are still there",
            escape::path(&rescue.target)
        );
        context.report_skipped(&SkipWarning { text, kind: ErrorKind::Partial });
    }
}
