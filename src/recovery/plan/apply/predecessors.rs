//! Keeps a plan from replacing a database that the unfinished run of another plan has already put in place.
//!
//! Editing a plan file produces a new plan with its own journal, and its loads would discard what was written since the
//! first run. Each database is checked separately, so that keeping one does not skip the restore of another.

use std::collections::BTreeSet;
use std::path::Path;

use engine::base::time::Timestamp;
use machine::action::Action;

use crate::plan::apply::choose::{all_selected, choose};
use crate::plan::apply::context::Options;
use crate::plan::apply::cut_off::{InterruptedRun, cut_off, give_up};
use crate::plan::apply::keep::open_journal;
use crate::plan::apply::record::{directory, done_once};
use crate::plan::artefact::{Plan, Step, Work};
use crate::plan::error::PlanError;
use crate::plan::file::model::TargetKind;

/// The database loads of a plan that an unfinished run may already have performed.
pub struct RepeatedLoads {
    /// When that run began.
    pub began: Timestamp,
    /// The name of its plan.
    pub name: String,
    /// The titles of the steps that would load again.
    pub titles: Vec<String>,
    /// What `--assume-done` must name to keep the present data: steps, or whole components.
    pub done: BTreeSet<String>,
}

/// An unfinished run of another plan.
struct Predecessor {
    run: InterruptedRun,
    plan: Plan,
}

impl Predecessor {
    fn all(runs: Vec<InterruptedRun>, state_dir: &Path, plan: &Plan) -> impl Iterator<Item = Self> {
        runs.into_iter().rev().filter(|run| run.plan != plan.id).filter_map(move |run| {
            let plan = Plan::read(&directory(state_dir).join(format!("{}.json", run.plan))).ok()?;
            Some(Self { run, plan })
        })
    }

    /// Its actions that have put a database in place, or may have.
    fn loads(&self) -> impl Iterator<Item = &Action> {
        live_loads(&self.plan).filter(|(step, _)| self.run.acted.contains(&step.id)).map(|(_, action)| action)
    }

    /// Whether `later`, an action of `plan`, loads the same database as `own`, an action of this run. An edit may have
    /// changed how a server is addressed, so within versions of one plan the same dump counts too.
    fn is_repeated(&self, own: &Action, plan: &Plan, later: &Action) -> bool {
        own.replaces.is_some() && own.replaces == later.replaces
            || self.plan.content.name == plan.content.name && own.id == later.id
    }

    /// The steps of `plan` that this run has done for the databases of `loads`.
    fn done_in(&self, plan: &Plan, loads: &[(&Step, &Action)]) -> BTreeSet<String> {
        let acted = actions(&self.plan).filter(|(step, _)| self.run.acted.contains(&step.id));
        let acted: BTreeSet<&str> = acted.map(|(_, action)| action.id.as_str()).collect();
        let mut done = BTreeSet::new();
        for (load, its) in loads {
            let is_done =
                |step: &Step, action: &Action| step.id == load.id || acted.contains(action.id.as_str());
            let component = || actions(plan).filter(|(step, _)| step.component == load.component);
            let is_repeated = |step: &Step| loads.iter().any(|(load, _)| load.id == step.id);
            if component().all(|(step, action)| is_done(step, action))
                && live_loads(plan).all(|(step, _)| step.component != load.component || is_repeated(step))
            {
                done.insert(load.component.clone());
            } else {
                let steps = component()
                    .filter(|(step, action)| subject(action) == subject(its) && is_done(step, action));
                done.extend(steps.map(|(step, _)| step.id.clone()));
            }
        }
        done
    }
}

/// The dump and the database that `action` works on.
fn subject(action: &Action) -> Option<(&str, Option<&str>)> {
    action.dump.as_ref().map(|dump| (dump.name.as_str(), dump.task.database()))
}

fn actions(plan: &Plan) -> impl Iterator<Item = (&Step, &Action)> {
    plan.content.steps.iter().filter_map(|step| match &step.work {
        Work::Action(action) => Some((step, &**action)),
        _ => None,
    })
}

/// The steps of `plan` that put a database in place on the running system.
fn live_loads(plan: &Plan) -> impl Iterator<Item = (&Step, &Action)> {
    let is_live = plan.content.target.kind == TargetKind::RunningSystem;
    actions(plan)
        .filter(move |(_, action)| is_live && (action.overwrites.is_some() || action.places_database()))
}

/// The loads that `plan` would repeat, unless `options` or its own journal say what to do about them.
pub fn repeated_loads(
    state_dir: &Path,
    plan: &Plan,
    options: &Options,
) -> Result<Option<RepeatedLoads>, PlanError> {
    let done_before = options.once.as_ref().map(|once| done_once(state_dir, &plan.id, once)).transpose()?;
    if options.restart || done_before.flatten().is_some() {
        return Ok(None);
    }
    let runs = cut_off(state_dir);
    let mut decided = all_selected(plan, &[&options.assume_done[..], &options.repeat].concat())?;
    decided.extend(runs.iter().filter(|run| run.plan == plan.id).flat_map(|run| run.acted.clone()));
    let open = &choose(plan, options)? - &decided;
    Ok(Predecessor::all(runs, state_dir, plan).find_map(|earlier| {
        let is_repeated = |later: &Action| earlier.loads().any(|own| earlier.is_repeated(own, plan, later));
        let loads: Vec<(&Step, &Action)> = live_loads(plan)
            .filter(|(step, action)| open.contains(&step.id) && is_repeated(action))
            .collect();
        (!loads.is_empty()).then(|| RepeatedLoads {
            began: earlier.run.began,
            name: earlier.run.name.clone(),
            titles: loads.iter().map(|(step, _)| step.title.clone()).collect(),
            done: earlier.done_in(plan, &loads),
        })
    }))
}

/// Once the run of `plan` has ended, abandons the runs of its other versions, unless they have loaded further databases.
pub fn supersede(state_dir: &Path, plan: &Plan) -> Result<(), PlanError> {
    if open_journal(state_dir, &plan.id).exists() {
        return Ok(());
    }
    let is_superseded = |earlier: &Predecessor| {
        let is_covered = |own| live_loads(plan).any(|(_, later)| earlier.is_repeated(own, plan, later));
        earlier.run.name == plan.content.name
            && earlier.loads().next().is_some()
            && earlier.loads().all(is_covered)
    };
    let earlier = Predecessor::all(cut_off(state_dir), state_dir, plan);
    earlier.filter(is_superseded).try_for_each(|earlier| give_up(state_dir, &earlier.run.plan))
}
