//! A continued rescue ignores the snapshots that were made after it began. If its own were forgotten meanwhile, those are
//! all that is left, and it must not claim that there is no backup.

use context::exit::Failure;
use context::missing_jobs::{MissingJob, missing_job_result};
use engine::base::error_kind::ErrorKind;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::SnapshotList;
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
