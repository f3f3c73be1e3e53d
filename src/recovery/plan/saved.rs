//! Stores built plans, and finds them by file or by a prefix of their id.

use std::path::{Path, PathBuf};

use engine::sys::file::create_private_dir;

use crate::plan::apply::housekeeping::{self, ID_LEN, plan_id_of};
use crate::plan::apply::record;
use crate::plan::apply::record::directory;
use crate::plan::artefact::BuiltPlan;
use crate::plan::error::PlanError;

/// The shortest accepted prefix of an id.
const PREFIX_MIN_LEN: usize = 4;

/// Stores a plan and prunes old plans with the same name. Returns the ids of the pruned plans.
pub fn put(state_dir: &Path, plan: &BuiltPlan) -> Result<Vec<String>, PlanError> {
    let plans_dir = directory(state_dir);
    create_private_dir(&plans_dir).map_err(PlanError::Write)?;
    let path = plans_dir.join(format!("{}.json", plan.id));
    plan.write(&path)?;
    housekeeping::prune_plans(state_dir, &plan.content.name)
}

/// The plan that `name` refers to: a file, or the only stored plan whose id begins with it.
pub fn find(state_dir: &Path, name: &Path) -> Result<BuiltPlan, PlanError> {
    if name.is_file() {
        return BuiltPlan::read(name);
    }
    let text = name.to_str().unwrap_or_default().to_ascii_lowercase();
    let is_prefix =
        text.len() >= PREFIX_MIN_LEN && text.len() <= ID_LEN && text.bytes().all(|b| b.is_ascii_hexdigit());
    let shown = name.display();
    if !is_prefix {
        return Err(PlanError::NoPlan { what: format!("{shown} is neither a file nor the id of a plan") });
    }
    let stored = stored_plan_paths(state_dir)?;
    let matches: Vec<&PathBuf> =
        stored.iter().filter(|path| plan_id_of(path).is_some_and(|id| id.starts_with(&text))).collect();
    match matches.as_slice() {
        [one] => BuiltPlan::read(one),
        [] => Err(PlanError::NoPlan {
            what: format!("no plan built on this machine has an id that begins with {shown}"),
        }),
        several => {
            let what =
                format!("{} plans have ids that begin with {shown}; specify more digits", several.len());
            Err(PlanError::NoPlan { what })
        }
    }
}

pub fn newest(state_dir: &Path) -> Result<BuiltPlan, PlanError> {
    let modified_time = |path: &PathBuf| path.metadata().and_then(|found| found.modified()).ok();
    let newest = stored_plan_paths(state_dir)?.into_iter().max_by_key(modified_time);
    let none = || PlanError::NoPlan { what: "no plan has been built on this machine yet".into() };
    BuiltPlan::read(&newest.ok_or_else(none)?)
}

/// The files of all stored plans.
fn stored_plan_paths(state_dir: &Path) -> Result<Vec<PathBuf>, PlanError> {
    let mut paths = record::list_plan_files(state_dir)?;
    paths.retain(|path| plan_id_of(path).is_some());
    Ok(paths)
}
