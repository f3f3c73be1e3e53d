//! Keeps a plan from replacing a database that the unfinished run of another plan has already loaded.
//!
//! Editing a plan file produces a new plan with its own journal, and its loads would discard what was written since the
//! first run. Each database is checked separately, so that keeping one does not skip the restore of another.

use std::collections::BTreeSet;
use std::path::Path;

use engine::base::time::Timestamp;
use machine::action::PlanAction;

use crate::plan::apply::context::ApplyOptions;
use crate::plan::apply::housekeeping::active_journal_path;
use crate::plan::apply::interrupted::{InterruptedRun, abandon_run, interrupted_runs};
use crate::plan::apply::record::{directory, find_run_by_idempotency_key};
use crate::plan::apply::select::{select_steps, steps_matching_any};
use crate::plan::artefact::{BuiltPlan, PlanStep, StepWork};
use crate::plan::error::PlanError;
use crate::plan::file::model::TargetKind;

/// The database loads of a plan that an unfinished run may already have performed.
pub struct RepeatedLoads {
    /// When that run began.
    pub started_at: Timestamp,
    /// The name of its plan.
    pub plan_name: String,
    /// The titles of the steps that would load again.
    pub titles: Vec<String>,
    /// What `--assume-done` must name to keep the present data: steps, or whole components.
    pub done_steps: BTreeSet<String>,
}

/// An unfinished run of another plan.
struct EarlierRun {
    run: InterruptedRun,
    plan: BuiltPlan,
}

impl EarlierRun {
    fn all(runs: Vec<InterruptedRun>, state_dir: &Path, plan: &BuiltPlan) -> impl Iterator<Item = Self> {
        runs.into_iter().rev().filter(|run| run.plan != plan.id).filter_map(move |run| {
            let plan = BuiltPlan::read(&directory(state_dir).join(format!("{}.json", run.plan))).ok()?;
            Some(Self { run, plan })
        })
    }

    /// The run's actions that have loaded a database, or may have.
    fn loads(&self) -> impl Iterator<Item = &PlanAction> {
        live_loads(&self.plan).filter(|(step, _)| self.run.acted.contains(&step.id)).map(|(_, action)| action)
    }

    /// Whether `later`, an action of `plan`, loads the same database as `earlier`, an action of this run. An edit may have
    /// changed how a server is addressed, so within versions of one plan the same dump counts too.
    fn is_repeated(&self, earlier: &PlanAction, plan: &BuiltPlan, later: &PlanAction) -> bool {
        earlier.replaces.is_some() && earlier.replaces == later.replaces
            || self.plan.content.name == plan.content.name && earlier.id == later.id
    }

    /// The steps of `plan` that this run has done for the databases of `loads`.
    fn done_steps_in(&self, plan: &BuiltPlan, loads: &[(&PlanStep, &PlanAction)]) -> BTreeSet<String> {
        let started_actions = actions(&self.plan).filter(|(step, _)| self.run.acted.contains(&step.id));
        let started_ids: BTreeSet<&str> = started_actions.map(|(_, action)| action.id.as_str()).collect();
        let mut done = BTreeSet::new();
        for (load, load_action) in loads {
            let is_done = |step: &PlanStep, action: &PlanAction| {
                step.id == load.id || started_ids.contains(action.id.as_str())
            };
            let component = || actions(plan).filter(|(step, _)| step.component == load.component);
            let is_repeated = |step: &PlanStep| loads.iter().any(|(load, _)| load.id == step.id);
            if component().all(|(step, action)| is_done(step, action))
                && live_loads(plan).all(|(step, _)| step.component != load.component || is_repeated(step))
            {
                done.insert(load.component.clone());
            } else {
                let steps = component().filter(|(step, action)| {
                    dump_and_database(action) == dump_and_database(load_action) && is_done(step, action)
                });
                done.extend(steps.map(|(step, _)| step.id.clone()));
            }
        }
        done
    }
}

/// The dump and the database that `action` works on.
fn dump_and_database(action: &PlanAction) -> Option<(&str, Option<&str>)> {
    action.dump.as_ref().map(|dump| (dump.name.as_str(), dump.task.database()))
}

fn actions(plan: &BuiltPlan) -> impl Iterator<Item = (&PlanStep, &PlanAction)> {
    plan.content.steps.iter().filter_map(|step| match &step.work {
        StepWork::Action(action) => Some((step, &**action)),
        _ => None,
    })
}

/// The steps of `plan` that load a database on the running system.
fn live_loads(plan: &BuiltPlan) -> impl Iterator<Item = (&PlanStep, &PlanAction)> {
    let is_live = plan.content.target.kind == TargetKind::RunningSystem;
    actions(plan)
        .filter(move |(_, action)| is_live && (action.overwrites.is_some() || action.finalizes_database()))
}

/// The loads that `plan` would repeat, unless `options` or its own journal say what to do about them.
pub fn repeated_loads(
    state_dir: &Path,
    plan: &BuiltPlan,
    options: &ApplyOptions,
) -> Result<Option<RepeatedLoads>, PlanError> {
    let done_before = options
        .idempotency_key
        .as_ref()
        .map(|once| find_run_by_idempotency_key(state_dir, &plan.id, once))
        .transpose()?;
    if options.restart || done_before.flatten().is_some() {
        return Ok(None);
    }
    let runs = interrupted_runs(state_dir);
    let mut decided = steps_matching_any(plan, &[&options.assume_done[..], &options.repeat].concat())?;
    decided.extend(runs.iter().filter(|run| run.plan == plan.id).flat_map(|run| run.acted.clone()));
    let undecided = &select_steps(plan, options)? - &decided;
    Ok(EarlierRun::all(runs, state_dir, plan).find_map(|earlier| {
        let is_repeated =
            |later: &PlanAction| earlier.loads().any(|own| earlier.is_repeated(own, plan, later));
        let loads: Vec<(&PlanStep, &PlanAction)> = live_loads(plan)
            .filter(|(step, action)| undecided.contains(&step.id) && is_repeated(action))
            .collect();
        (!loads.is_empty()).then(|| RepeatedLoads {
            started_at: earlier.run.began,
            plan_name: earlier.run.name.clone(),
            titles: loads.iter().map(|(step, _)| step.title.clone()).collect(),
            done_steps: earlier.done_steps_in(plan, &loads),
        })
    }))
}

/// Once the run of `plan` has ended, abandons the runs of its other versions, unless they have loaded further databases.
pub fn supersede(state_dir: &Path, plan: &BuiltPlan) -> Result<(), PlanError> {
    if active_journal_path(state_dir, &plan.id).exists() {
        return Ok(());
    }
    let is_superseded = |earlier: &EarlierRun| {
        let is_covered = |action| live_loads(plan).any(|(_, later)| earlier.is_repeated(action, plan, later));
        earlier.run.name == plan.content.name
            && earlier.loads().next().is_some()
            && earlier.loads().all(is_covered)
    };
    let earlier = EarlierRun::all(interrupted_runs(state_dir), state_dir, plan);
    earlier.filter(is_superseded).try_for_each(|earlier| abandon_run(state_dir, &earlier.run.plan))
}
