//! Prepares a run: looks for an earlier run with its `--once` name, generates an id, checks the target.

use std::path::Path;

use engine::base::hex;

use crate::plan::apply::context::ApplyContext;
use crate::plan::apply::record::{PlanOutcome, RunRecord, find_run_by_idempotency_key};
use crate::plan::apply::{housekeeping, log};
use crate::plan::artefact::RootState;
use crate::plan::error::PlanError;
use crate::plan::file::model::TargetKind;

/// Finds an earlier successful run with the same `--once` name. If that run was killed after writing its
/// record but before archiving its journal, the journal is archived now.
pub(crate) fn find_completed_run(
    context: &ApplyContext<'_>,
    journal: &Path,
) -> Result<Option<RunRecord>, PlanError> {
    let Some(idempotency_key) = &context.options.idempotency_key else { return Ok(None) };
    let id = &context.plan.id;
    let Some(record) = find_run_by_idempotency_key(context.state_dir, id, idempotency_key)? else {
        return Ok(None);
    };
    if record.outcome != PlanOutcome::Unfinished && journal.exists() {
        let stale_history = log::open(journal, id)?.1.filter(|past| past.has_ended && past.run == record.run);
        if stale_history.is_some() {
            log::archive_journal(journal, &record.run)?;
            housekeeping::remove_run_files(context.state_dir, id)?;
        }
    }
    Ok(Some(RunRecord { done_before: true, ..record }))
}

/// A run's id: its start time plus a hash that distinguishes runs started in the same second.
pub(crate) fn run_id(context: &ApplyContext<'_>) -> String {
    let now = context.clock.now();
    let salt = format!("{} {} {}", context.plan.id, now.nanos, std::process::id());
    let hash = blake3::hash(salt.as_bytes());
    let time = chrono::DateTime::from_timestamp(now.seconds, 0);
    let time = time.map_or_else(|| now.seconds.to_string(), |time| time.format("%Y%m%dT%H%M%SZ").to_string());
    format!("{time}-{}", hex::encode(&hash.as_bytes()[..4]))
}

/// Refuses to create a sandbox where files already exist.
pub(crate) fn ensure_sandbox_unused(context: &ApplyContext<'_>) -> Result<(), PlanError> {
    let target = &context.plan.content.target;
    if target.kind != TargetKind::Sandbox {
        return Ok(());
    }
    let refused = |what: String| Err(PlanError::Sandbox { what });
    if crate::plan::environment::root_state(&target.root)? == RootState::Filled {
        return refused(format!(
            "cannot be created: {} is not empty, and it would be removed at the end",
            target.root
        ));
    }
    match &target.image {
        Some(image) if Path::new(&image.path).symlink_metadata().is_ok() => {
            refused(format!("cannot be created: {} already exists", image.path))
        }
        _ => Ok(()),
    }
}
