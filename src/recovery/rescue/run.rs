//! Runs the plan of one host in stages, so that each job is compared before the next is restored.

use std::collections::BTreeSet;

use machine::action::task::Task;

use crate::plan::apply::context::Options;
use crate::plan::apply::record::{RunRecord, StepRecord, StepState};
use crate::plan::artefact::{Plan, Step, Work};
use crate::rescue::context::Context;
use crate::rescue::error::RescueError;
use crate::rescue::host::Host;
use crate::rescue::judge::{applied, examine, judge};
use crate::rescue::record::{Finding, Problem, Rehearsal, Verdict};
use crate::rescue::state::{Loading, Loads, loading_of};
use crate::rescue::{again, project};

/// Runs the plan of `host`, and compares each job right after it was restored. The callback receives the dumps that are
/// about to be loaded, whose databases do not exist yet. Returns what was loaded, or `None` if a step waits for a
/// person, so that the rescue is not over.
pub fn execute(
    context: &Context<'_>,
    host: &mut Host,
    confirmed: &[String],
    begins: &mut dyn FnMut(BTreeSet<Loading>) -> Result<(), RescueError>,
) -> Result<Option<Loads>, RescueError> {
    let Some(plan) = &host.plan else { return Ok(Some(Loads::default())) };
    let mut options = Options { confirmed: confirmed.to_vec(), ..Options::default() };
    let (steps, mut record) = (&plan.content.steps, None);
    let is_load = |step: &Step| step.dump().is_some();
    let late = late(steps);
    for step in steps {
        if !late.contains(step.id.as_str()) {
            options.only.push(step.id.clone());
        }
        let Work::Files(files) = &step.work else { continue };
        let restored = apply_despite_failures(context, plan, &mut options, &mut host.jobs)?;
        let known = restored.steps.iter().find(|known| known.id == step.id);
        let is_given_up = known.is_some_and(|known| known.state == StepState::Assumed);
        if let Some(job) = job_of(&mut host.jobs, step).filter(|_| !is_given_up) {
            examine(context, plan, (step, files), known, job)?;
        }
        if !known.is_some_and(|known| known.is_done()) {
            // The comparison lists whatever is missing; everything else is still restored.
            options.assume_done.push(step.id.clone());
        }
        record = (options.only.len() == steps.len()).then_some(restored);
    }
    if steps.iter().any(is_load) {
        let mut looks: Vec<&Step> = steps.iter().filter(|step| step.does(&Task::Begin)).collect();
        while let Some(look) = looks.pop() {
            options.only.push(look.id.clone());
            looks.extend(
                steps.iter().filter(|step| look.needs.contains(&step.id) && !options.only.contains(&step.id)),
            );
        }
        let looked = if options.only.is_empty() {
            None
        } else {
            Some(apply_despite_failures(context, plan, &mut options, &mut host.jobs)?)
        };
        begins(free(plan, looked.as_ref()))?;
    }
    options.only.clear();
    let record = match record {
        Some(record) => record,
        None => apply_despite_failures(context, plan, &mut options, &mut host.jobs)?,
    };
    if record.steps.iter().any(|step| step.state == StepState::Waiting) {
        return Ok(None);
    }
    host.jobs.iter_mut().for_each(|job| judge(plan, &record, job));
    again::take_up(context, (plan, &record), &host.restored, &mut host.jobs).map(Some)
}

/// The steps that load a dump, or wait for one that does. They run after all files were compared.
fn late(steps: &[Step]) -> BTreeSet<&str> {
    let mut late = BTreeSet::new();
    for step in steps {
        if step.dump().is_some() || step.needs.iter().any(|need| late.contains(need.as_str())) {
            late.insert(step.id.as_str());
        }
    }
    late
}

/// Applies the plan, and continues after failed steps. Failures to set up the machine, such as an unavailable package,
/// become findings; files and databases are evaluated elsewhere.
fn apply_despite_failures(
    context: &Context<'_>,
    plan: &Plan,
    options: &mut Options,
    jobs: &mut [Rehearsal],
) -> Result<RunRecord, RescueError> {
    let mut done: Vec<StepRecord> = Vec::new();
    loop {
        let mut record = applied(context, plan, options)?;
        for known in &mut record.steps {
            if let Some(earlier) = done.iter().find(|earlier| earlier.id == known.id) {
                known.clone_from(earlier);
            }
        }
        let mut goes_on = false;
        for (step, known) in plan.content.steps.iter().zip(&record.steps) {
            let is_other = matches!(step.work, Work::Files(_)) || step.dump().is_some();
            if is_other || known.state != StepState::Failed {
                continue;
            }
            // Installers are verbose, and print the cause of a failure on the last line.
            let why = known.why.as_deref().unwrap_or_default();
            let why = why.lines().rfind(|line| !line.trim().is_empty()).unwrap_or_default();
            let is_machine = ["users", "packages", "services"].contains(&step.component.as_str());
            let problem = if is_machine { Problem::Machine } else { Problem::Other };
            let finding = Finding::new(Verdict::Partial, &step.id, &step.title, why).because(problem);
            job_of(jobs, step).into_iter().for_each(|job| job.add(finding.clone()));
            options.assume_done.extend(given_up_with(step, &plan.content.steps));
            goes_on = true;
        }
        if !goes_on {
            return Ok(record);
        }
        // A run ends once every step has been attempted, and the next run would repeat them all.
        done = record.steps.into_iter().filter(StepRecord::is_done).collect();
        options.assume_done.extend(done.iter().map(|known| known.id.clone()));
    }
}

/// The steps that are skipped when `failed` fails. Nothing is written to a project that may still be running.
fn given_up_with(failed: &Step, steps: &[Step]) -> Vec<String> {
    let mut ids = vec![failed.id.clone()];
    let is_stop = failed.id.rsplit('/').next() == Some(project::STOP);
    for step in steps.iter().filter(|step| is_stop && step.snapshot == failed.snapshot) {
        if step.needs.iter().any(|need| ids.contains(need)) {
            ids.push(step.id.clone());
        }
    }
    ids
}

/// The dumps that are safe to load, because their databases do not exist yet or were created by this rescue.
/// A dump qualifies if the inspection of its server succeeded in `looked`.
fn free(plan: &Plan, looked: Option<&RunRecord>) -> BTreeSet<Loading> {
    let has_failed = |step: &Step| {
        let known = looked.and_then(|record| record.steps.iter().find(|known| known.id == step.id));
        step.does(&Task::Begin) && !known.is_some_and(|known| known.is_done())
    };
    let steps = || plan.content.steps.iter();
    let taken: BTreeSet<Loading> = steps().filter(|step| has_failed(step)).filter_map(loading_of).collect();
    steps().filter_map(loading_of).filter(|dump| !taken.contains(dump)).collect()
}

fn job_of<'a>(jobs: &'a mut [Rehearsal], step: &Step) -> Option<&'a mut Rehearsal> {
    jobs.iter_mut().find(|job| job.uses(step.snapshot))
}
