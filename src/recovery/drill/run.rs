//! Runs a recovery in the sandbox. Files are compared straight after they are restored, because later steps may change
//! them.

use std::time::Instant;
use std::{panic, thread};

use engine::base::error_kind::{ErrorKind, chain};
use engine::base::monitor::MonitorEvent;
use engine::base::warnings;
use engine::sys::process;
use machine::container::record::KIND;

use crate::drill::error::DrillError;
use crate::drill::group::DrillGroup;
use crate::drill::prepare::PreparedDrill;
use crate::drill::project::databases::ProjectDatabases;
use crate::plan::apply::commands::RUN_VARIABLE;
use crate::plan::apply::context::ApplyOptions;
use crate::plan::apply::record::{RunRecord, StepRecord};
use crate::plan::artefact::{BuiltPlan, PlanStep, StepWork};
use crate::rescue::context::RescueContext;
use crate::rescue::error::RescueError;
use crate::rescue::evaluate::{
    NEVER_COMPARED, apply_plan, compare_restored_files, data_age_seconds, evaluate_run,
};
use crate::rescue::record::{FILES_CHECK, JobRecovery, RecoveryVerdict};

/// Runs one recovery; an error ends the whole drill. Also returns whether all its processes have ended.
pub fn execute(
    context: &RescueContext<'_>,
    prepared: PreparedDrill,
) -> Result<(JobRecovery, bool), DrillError> {
    finish(context, restore(context, prepared))
}

/// Like [`execute`], for the numbered `members` of `group`. Their files are restored one after the other, to bound the
/// memory; the rest of their plans runs at the same time.
pub fn execute_together(
    context: &RescueContext<'_>,
    group: &DrillGroup,
    members: Vec<(usize, PreparedDrill)>,
) -> Result<Vec<(JobRecovery, bool)>, DrillError> {
    let mut members =
        Vec::from_iter(members.into_iter().map(|(number, one)| (number, restore(context, one))));
    if let Err(why) = group.begin() {
        for (_, (prepared, restored)) in &mut members {
            let why =
                format!("the project was not started, because its shared networks cannot be created: {why}");
            prepared.recovery.report(RecoveryVerdict::Partial, KIND, prepared.recovery.name.clone(), why);
            (prepared.plan, *restored) = (None, None);
        }
    }
    let results = thread::scope(|scope| {
        let run = |(number, member)| {
            scope.spawn(move || {
                let result = panic::catch_unwind(panic::AssertUnwindSafe(|| finish(context, member)));
                warnings::record(group.leave(number), "the other projects may wait for this one");
                result
            })
        };
        let threads = Vec::from_iter(members.into_iter().map(run));
        let joined = threads.into_iter().map(|thread| thread.join().and_then(|result| result));
        Vec::from_iter(joined.map(|result| result.unwrap_or_else(|payload| panic::resume_unwind(payload))))
    });
    group.end();
    results.into_iter().collect()
}

/// A drill, with the result of restoring its files if it has a plan.
type RestoredDrill = (PreparedDrill, Option<Result<PlanProgress, RescueError>>);

enum PlanProgress {
    Finished(Box<RunRecord>),
    /// The other steps are to be applied with these options.
    Pending(Box<ApplyOptions>),
}

fn restore(context: &RescueContext<'_>, mut prepared: PreparedDrill) -> RestoredDrill {
    let PreparedDrill { recovery, plan, databases } = &mut prepared;
    recovery.rpo_seconds = data_age_seconds(recovery, context.clock.now());
    let progress = plan.as_ref().map(|plan| restore_and_compare(context, plan, databases.as_mut(), recovery));
    (prepared, progress)
}

fn finish(
    context: &RescueContext<'_>,
    (prepared, progress): RestoredDrill,
) -> Result<(JobRecovery, bool), DrillError> {
    let PreparedDrill { mut recovery, plan, databases } = prepared;
    let (mut has_ended, mut run_record) = (true, None);
    if let Some((plan, progress)) = plan.as_ref().zip(progress) {
        recovery.target = plan.content.target.root.clone();
        match progress.and_then(|progress| apply_rest(context, plan, progress)) {
            Ok(record) => {
                let env_marker = format!("{RUN_VARIABLE}={}", record.run);
                has_ended = process::find_by_environment(&[env_marker]).is_empty();
                evaluate_run(plan, &record, &mut recovery);
                run_record = Some(record);
            }
            Err(error) if context.interrupt.is_set() => return Err(error.into()),
            Err(error) => {
                let verdict = if error.kind() == ErrorKind::Damage {
                    RecoveryVerdict::Damage
                } else {
                    RecoveryVerdict::Partial
                };
                let why = match &error {
                    RescueError::Plan(error) => chain(error),
                    error => chain(error),
                };
                recovery.report(verdict, FILES_CHECK, recovery.name.clone(), why);
            }
        }
    }
    databases.iter().for_each(|databases| databases.evaluate(run_record.as_ref(), &mut recovery));
    recovery.not_compared.push(NEVER_COMPARED.into());
    Ok((recovery, has_ended))
}

/// Applies the plan up to its last files, compares them, and checks the `databases` among them.
fn restore_and_compare(
    context: &RescueContext<'_>,
    plan: &BuiltPlan,
    databases: Option<&mut ProjectDatabases>,
    recovery: &mut JobRecovery,
) -> Result<PlanProgress, RescueError> {
    let steps = &plan.content.steps;
    let last_files_step = steps.iter().rposition(|step| matches!(step.work, StepWork::Files(_)));
    let mut options = ApplyOptions { keep_sandbox: true, ..ApplyOptions::default() };
    if let Some(last_files_step) = last_files_step {
        options.until = Some(steps[last_files_step].id.clone());
        let record = apply_plan(context, plan, &options)?;
        let started = Instant::now();
        for step in steps {
            let StepWork::Files(files) = &step.work else { continue };
            let step_record = record.steps.iter().find(|step_record| step_record.id == step.id);
            compare_restored_files(context, plan, (step, files), step_record, recovery)?;
            if !step_record.is_some_and(StepRecord::is_done) {
                // The failure is already recorded. Treat the step as done so that its dependants are tested.
                options.assume_done.push(step.id.clone());
            }
        }
        if let Some(databases) = databases {
            databases.check_files(context.interrupt, recovery);
            let is_unneeded =
                |step: &&PlanStep| databases.unneeded_components().any(|name| *name == step.component);
            options.assume_done.extend(steps.iter().filter(is_unneeded).map(|step| step.id.clone()));
        }
        recovery.compare_seconds = started.elapsed().as_secs_f64();
        options.until = None;
        if last_files_step + 1 == steps.len() {
            return Ok(PlanProgress::Finished(Box::new(record)));
        }
    }
    Ok(PlanProgress::Pending(Box::new(options)))
}

fn apply_rest(
    context: &RescueContext<'_>,
    plan: &BuiltPlan,
    progress: PlanProgress,
) -> Result<RunRecord, RescueError> {
    let options = match progress {
        PlanProgress::Finished(record) => return Ok(*record),
        PlanProgress::Pending(options) => options,
    };
    let has_dumps = plan.content.steps.iter().any(|step| step.dump().is_some());
    context.monitor.event(MonitorEvent::Stage(if has_dumps { "loading databases" } else { "running steps" }));
    apply_plan(context, plan, &options)
}
