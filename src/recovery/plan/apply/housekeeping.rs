//! Decides which plans, records and journals stay in the state directory, and removes the others.
//!
//! Built plans, run records, run journals and restore journals all live below `plans/`. Files that only an
//! unfinished run needs are removed when it ends. The newest runs and built plans are kept per plan name, so
//! that a plan built every night does not displace the others. A built plan is never removed while it has a
//! recorded or unfinished run. The signed records in the repository (`plan::apply::evidence`) are not touched.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use engine::sys::error::SysError;
use engine::sys::file::read_json;
use serde::Deserialize;

use crate::plan::apply::record::directory;
use crate::plan::apply::record::{RunRecord, list_plan_files, read_one, run_record_paths};
use crate::plan::error::PlanError;

/// Runs kept per plan name. This is enough for predictions, which use the newest runs.
const RUNS_KEPT: usize = 50;
/// Built plans kept per plan name.
pub const PLANS_KEPT: usize = 100;
/// Maximum size of a built plan that is read to find its name.
const PLAN_MAX_BYTES: u64 = 256 << 20;
pub(crate) const ID_LEN: usize = 64;
/// How many digits of the plan id are used to name the directory of restore journals.
const SHORT_ID_LEN: usize = 12;

/// The directory for the restore journals of a run in progress.
pub(crate) fn restore_journal_dir(state_dir: &Path, plan: &str) -> PathBuf {
    directory(state_dir).join(&plan[..SHORT_ID_LEN.min(plan.len())])
}

/// The journal of an unfinished run of `plan`.
pub fn active_journal_path(state_dir: &Path, plan: &str) -> PathBuf {
    directory(state_dir).join(format!("{plan}.journal"))
}

/// Removes files that only an unfinished run needs.
pub(crate) fn remove_run_files(state_dir: &Path, plan: &str) -> Result<(), PlanError> {
    ignore_not_found(
        fs::remove_dir_all(restore_journal_dir(state_dir, plan)),
        &restore_journal_dir(state_dir, plan),
    )
}

/// Removes all but the newest runs of the plan `name`.
pub(crate) fn prune_runs(state_dir: &Path, name: &str) -> Result<(), PlanError> {
    let mut run_paths: Vec<PathBuf> = Vec::new();
    for path in run_record_paths(state_dir)? {
        if read_one(&path).is_some_and(|record: RunRecord| record.name == name) {
            run_paths.push(path);
        }
    }
    let excess_count = run_paths.len().saturating_sub(RUNS_KEPT);
    for path in &run_paths[..excess_count] {
        let journal = path.with_extension("journal");
        ignore_not_found(fs::remove_file(&journal), &journal)?;
        ignore_not_found(fs::remove_file(path), path)?;
    }
    Ok(())
}

/// The only part of a built plan that is read here.
#[derive(Deserialize)]
struct PlanName {
    content: PlanNameContent,
}

#[derive(Deserialize)]
struct PlanNameContent {
    name: String,
}

/// Removes old built plans called `name`, and returns their ids. Keeps the newest plans, plans with a
/// recorded or unfinished run, and unreadable files.
pub(crate) fn prune_plans(state_dir: &Path, name: &str) -> Result<Vec<String>, PlanError> {
    let mut plans: BTreeMap<(SystemTime, String), PathBuf> = BTreeMap::new();
    for path in list_plan_files(state_dir)? {
        let Some(id) = plan_id_of(&path).map(str::to_owned) else { continue };
        let modified = fs::metadata(&path).and_then(|stat| stat.modified());
        plans.insert((modified.unwrap_or(SystemTime::UNIX_EPOCH), id), path);
    }
    // If the total is within the limit, no single name can exceed it.
    if plans.len() <= PLANS_KEPT {
        return Ok(Vec::new());
    }
    plans.retain(|_, path| read_plan_name(path).is_some_and(|called| called == name));
    let excess_count = plans.len().saturating_sub(PLANS_KEPT);
    let mut removed = Vec::new();
    let applied = if excess_count > 0 { applied_plan_ids(state_dir)? } else { BTreeSet::new() };
    for ((_, id), path) in plans.into_iter().take(excess_count) {
        if !active_journal_path(state_dir, &id).exists() && !applied.contains(&id) {
            remove_run_files(state_dir, &id)?;
            ignore_not_found(fs::remove_file(&path), &path)?;
            removed.push(id);
        }
    }
    Ok(removed)
}

fn read_plan_name(path: &Path) -> Option<String> {
    let plan: PlanName = read_json(path, PLAN_MAX_BYTES)?;
    Some(plan.content.name)
}

/// The ids of plans with recorded runs.
fn applied_plan_ids(state_dir: &Path) -> Result<BTreeSet<String>, PlanError> {
    let records = run_record_paths(state_dir)?;
    Ok(records.iter().filter_map(|path| Some(read_one(path)?.plan)).collect())
}

/// Extracts a built plan's id from its file name.
pub(crate) fn plan_id_of(path: &Path) -> Option<&str> {
    let id = path.file_name()?.to_str()?.strip_suffix(".json")?;
    (id.len() == ID_LEN && id.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(id)
}

fn ignore_not_found(removed: io::Result<()>, path: &Path) -> Result<(), PlanError> {
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(PlanError::JournalIo(SysError::at("remove", path, error)))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use engine::sys::file::create_private_dir;

    use super::*;
    use crate::plan::apply::record::SCHEMA;

    fn touch(path: &Path, text: &str) {
        fs::write(path, text).unwrap();
    }

    fn record(plans: &Path, run: &str, plan: &str, name: &str) {
        let json = serde_json::json!({
            "schema": SCHEMA, "run": run, "plan": plan, "name": name, "outcome": "done", "sessions": 1,
            "started": [1, 0], "finished": [2, 0],
            "machine_seconds": 1.0, "waited_seconds": 0.0, "steps": [], "verdicts": [], "warnings": [],
            "predicted": {"low_seconds": 0.0, "expected_seconds": 0.0, "high_seconds": 0.0, "basis": ""},
            "sandbox": null, "journal": "", "observations": []
        });
        touch(&plans.join(format!("run-{run}.json")), &json.to_string());
        touch(&plans.join(format!("run-{run}.journal")), "");
    }

    #[test]
    fn the_newest_runs_of_each_plan_stay_with_their_journals() {
        let dir = tempfile::tempdir().unwrap();
        let plans = directory(dir.path());
        create_private_dir(&plans).unwrap();
        let record = |run: &str, name: &str| record(&plans, run, "p", name);
        for number in 0..RUNS_KEPT + 3 {
            record(&format!("{number:04}-a"), "one");
        }
        record("0000-b", "other");
        prune_runs(dir.path(), "one").unwrap();
        let left = run_record_paths(dir.path()).unwrap();
        assert_eq!(left.len(), RUNS_KEPT + 1);
        assert!(left[0].ends_with("run-0000-b.json") && left[1].ends_with("run-0003-a.json"), "{left:?}");
        assert!(!plans.join("run-0002-a.journal").exists() && plans.join("run-0003-a.journal").exists());
    }

    fn id(number: usize) -> String {
        format!("{number:012x}{number:052x}")
    }

    /// A built plan, of the second `number`.
    fn built(plans: &Path, number: usize, name: &str) {
        let path = plans.join(format!("{}.json", id(number)));
        touch(&path, &serde_json::json!({"schema": "", "content": {"name": name, "steps": []}}).to_string());
        let time = SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(1000 + number as u64);
        fs::File::options().append(true).open(&path).unwrap().set_modified(time).unwrap();
    }

    #[test]
    fn a_plan_that_a_run_needs_or_has_applied_is_never_removed() {
        let dir = tempfile::tempdir().unwrap();
        let plans = directory(dir.path());
        create_private_dir(&plans).unwrap();
        (0..PLANS_KEPT + 4).for_each(|number| built(&plans, number, "web"));
        touch(&active_journal_path(dir.path(), &id(0)), "");
        fs::create_dir(restore_journal_dir(dir.path(), &id(1))).unwrap();
        record(&plans, "0000-a", &id(2), "web");
        let removed = prune_plans(dir.path(), "web").unwrap();
        assert_eq!(removed, [id(1), id(3)]);
        let there = |number: usize| plans.join(format!("{}.json", id(number))).exists();
        assert!(there(0) && !there(1) && there(2) && !there(3) && there(4));
        assert!(!restore_journal_dir(dir.path(), &id(1)).exists());
    }

    #[test]
    fn building_a_plan_every_night_removes_none_of_another_name() {
        let dir = tempfile::tempdir().unwrap();
        let plans = directory(dir.path());
        create_private_dir(&plans).unwrap();
        built(&plans, 0, "reviewed");
        touch(&plans.join(format!("{}.json", id(1))), "nothing that can be read");
        (2..PLANS_KEPT + 3).for_each(|number| built(&plans, number, "nightly"));
        assert_eq!(prune_plans(dir.path(), "nightly").unwrap(), [id(2)]);
        let there = |number: usize| plans.join(format!("{}.json", id(number))).exists();
        assert!(there(0) && there(1) && !there(2) && there(3));
    }
}
