//! Finds stalled runs: those that were interrupted, or stopped at a failed or waiting step.

use std::collections::BTreeSet;
use std::path::Path;

use engine::base::time::Timestamp;
use engine::sys::file::remove_if_present;
use engine::sys::journal;
use engine::sys::lock::{FileLock, FileLockError};

use crate::plan::apply::housekeeping;
use crate::plan::apply::housekeeping::active_journal_path;
use crate::plan::apply::log::{self, RunHistory};
use crate::plan::apply::record::directory;
use crate::plan::apply::record::list_plan_files;
use crate::plan::artefact::BuiltPlan;
use crate::plan::error::PlanError;

/// A run that can be resumed.
#[derive(Clone, Debug, serde::Serialize)]
pub struct InterruptedRun {
    /// The plan's id.
    pub plan: String,
    pub name: String,
    pub run: String,
    pub began: Timestamp,
    pub steps_done: usize,
    pub steps: usize,
    /// The ids of the steps that are done, or may be.
    #[serde(skip)]
    pub acted: BTreeSet<String>,
}

impl InterruptedRun {
    /// The command that resumes the run.
    pub fn resume_command(&self) -> String {
        format!("lifeboat plan apply {}", &self.plan[..12.min(self.plan.len())])
    }
}

/// All resumable runs on this machine, oldest first. Unreadable runs are skipped; applying the plan reports
/// the error.
pub fn interrupted_runs(state_dir: &Path) -> Vec<InterruptedRun> {
    let plans = list_plan_files(state_dir).unwrap_or_default();
    let mut runs: Vec<InterruptedRun> = plans
        .iter()
        .filter_map(|path| housekeeping::plan_id_of(path))
        .filter_map(|id| read_interrupted_run(state_dir, id))
        .collect();
    runs.sort_by_key(|one| one.began);
    runs
}

/// Abandons the interrupted run of plan `id`, and archives its journal.
pub fn abandon_run(state_dir: &Path, id: &str) -> Result<(), PlanError> {
    let path = active_journal_path(state_dir, id);
    if !path.exists() {
        return Ok(());
    }
    match log::open(&path, id)?.1 {
        Some(past) => drop(log::archive_journal(&path, &past.run)?),
        None => remove_if_present(&path).map_err(PlanError::JournalIo)?,
    }
    housekeeping::remove_run_files(state_dir, id)
}

fn read_interrupted_run(state_dir: &Path, id: &str) -> Option<InterruptedRun> {
    let path = active_journal_path(state_dir, id);
    let records = journal::read(&path).ok()?.records;
    let history = RunHistory::read(&records, id, &path).ok().filter(|past| !past.steps.is_empty())?;
    let lock = FileLock::acquire(&directory(state_dir).join(format!("{id}.lock")));
    if matches!(lock, Err(FileLockError::Busy { .. })) {
        return None;
    }
    let plan = BuiltPlan::read(&directory(state_dir).join(format!("{id}.json"))).ok()?;
    let started_steps =
        history.steps.iter().filter(|(_, step_history)| step_history.in_doubt || step_history.done.is_some());
    Some(InterruptedRun {
        plan: id.to_owned(),
        name: plan.content.name,
        run: history.run,
        began: history.started_at,
        steps_done: history.steps.values().filter(|step| step.done.is_some()).count(),
        steps: plan.content.steps.len(),
        acted: started_steps.map(|(id, _)| id.clone()).collect(),
    })
}
