//! Runs the plan of a rebuild, and turns its record into the results of the host's jobs.

use database::manifest::TABLESPACE_DIRS_KEY;
use database::resident::ResidentServer;
use engine::repo::snapshot::attachment::KIND_DATABASE;

use crate::plan::apply::context::ApplyOptions;
use crate::plan::apply::record::{PlanOutcome, PlanStepState, RunRecord};
use crate::plan::artefact::{BuiltPlan, PlanStep, StepWork};
use crate::plan::build::placement::{disk_of, has_survived};
use crate::plan::init::databases::{is_loaded_in_rebuild, options_after_rebuild};
use crate::rescue::context::RescueContext;
use crate::rescue::disks::{BOOT, OriginalHost};
use crate::rescue::error::RescueError;
use crate::rescue::evaluate::{apply_plan, evaluate_dumps, record_times};
use crate::rescue::host::HostRescue;
use crate::rescue::record::{FILES_CHECK, FindingCause, JobRecovery, RecoveryFinding, RecoveryVerdict};

/// The number of attempts to restore a snapshot's files before the rebuild continues without the failed ones.
const ATTEMPTS: u32 = 2;

/// How a rebuild has ended.
pub enum RebuildOutcome {
    /// The machine is on its disks; the findings of its jobs say what it lacks.
    Built,
    /// A step that the machine needs to boot has failed. The run can be continued.
    Failed(String),
    /// A step needs a person. The run can be continued.
    Waiting(String),
}

pub fn execute(
    context: &RescueContext<'_>,
    original: &OriginalHost<'_>,
    host: &mut HostRescue,
    confirmed: &[String],
) -> Result<RebuildOutcome, RescueError> {
    let Some(plan) = &host.plan else {
        return Ok(RebuildOutcome::Failed("there is nothing to restore".into()));
    };
    // The run may be continued with other programs, from another rescue system. Its disks are checked in any case.
    let mut options =
        ApplyOptions { confirmed: confirmed.to_vec(), accept_changes: true, ..ApplyOptions::default() };
    let (mut attempts, mut abandoned) = (0, Vec::new());
    let record = loop {
        let record = apply_plan(context, plan, &options)?;
        let Some((step, why)) =
            steps_in_state(plan, &record, PlanStepState::Failed).find(|(step, _)| step.dump().is_none())
        else {
            break record;
        };
        if !matches!(step.work, StepWork::Files(_)) {
            return Ok(RebuildOutcome::Failed(format!("{}: {why}", step.title)));
        }
        attempts += 1;
        if attempts % ATTEMPTS == 0 {
            options.assume_done.push(step.id.clone());
            abandoned.push((step.id.clone(), why));
        }
    };
    if let Some((step, why)) = steps_in_state(plan, &record, PlanStepState::Waiting).next() {
        return Ok(RebuildOutcome::Waiting(format!("{}: {why}", step.title)));
    }
    original.report_limitations(plan, &mut host.jobs);
    for job in &mut host.jobs {
        job.survived.clone_from(&plan.forecast.hardware.kept);
        report_unrestored_disks(original, plan, job);
        record_times(&record, job);
        evaluate_dumps(plan, &record, job);
        report_unloaded_dumps(original, plan, job);
    }
    report_files(original, (plan, &record), &abandoned, &mut host.jobs);
    if let Some(system_job) = original.system_job(&mut host.jobs) {
        system_job.register_check(BOOT);
        // A server that did not stop, or a file system that is still mounted, may not have written everything.
        record
            .warnings
            .iter()
            .filter(|text| text.starts_with("releasing"))
            .for_each(|why| system_job.report(RecoveryVerdict::Partial, "disks", original.name, why));
    }
    Ok(RebuildOutcome::Built)
}

/// The steps that are in `state`, each with its reason.
fn steps_in_state<'p>(
    plan: &'p BuiltPlan,
    record: &RunRecord,
    state: PlanStepState,
) -> impl Iterator<Item = (&'p PlanStep, String)> {
    let steps =
        plan.content.steps.iter().zip(&record.steps).filter(|(_, step_record)| step_record.state == state);
    steps
        .map(|(step, step_record)| (step, step_record.why.clone().unwrap_or_default()))
        .collect::<Vec<_>>()
        .into_iter()
}

/// Adds the results of the file and disk steps to `jobs`. `abandoned` lists the abandoned steps, with the reasons.
fn report_files(
    original: &OriginalHost<'_>,
    (plan, record): (&BuiltPlan, &RunRecord),
    abandoned: &[(String, String)],
    jobs: &mut [JobRecovery],
) {
    for (step, step_record) in plan.content.steps.iter().zip(&record.steps) {
        let job_index = |id| jobs.iter().position(|job| job.uses_snapshot(id));
        let Some(job) = job_index(step.snapshot).or(job_index(original.snapshot.id)).map(|at| &mut jobs[at])
        else {
            continue;
        };
        if let Some(problems) = step_record.why.as_ref().filter(|_| step_record.state == PlanStepState::Done)
        {
            job.report(RecoveryVerdict::Partial, "disks", &step.title, problems);
            continue;
        }
        if !matches!(step.work, StepWork::Files(_)) && disk_of(step).is_none() {
            continue;
        }
        if step_record.state == PlanStepState::Assumed {
            let why = abandoned.iter().find(|(id, _)| *id == step.id).map(|(_, why)| why.as_str());
            job.report(
                RecoveryVerdict::Damage,
                FILES_CHECK,
                &step.title,
                why.unwrap_or("the step failed in an earlier run"),
            );
            continue;
        }
        job.register_check(FILES_CHECK);
        job.compared.files += step.amount().files;
        job.compared.bytes += step.amount().bytes;
    }
    let is_explained = jobs.iter().any(|job| job.verdict() >= RecoveryVerdict::Partial);
    if let Some(system_job) =
        original.system_job(jobs).filter(|_| record.outcome != PlanOutcome::Done && !is_explained)
    {
        system_job.report(
            RecoveryVerdict::Partial,
            FILES_CHECK,
            original.name,
            "some entries are incomplete; they are listed above",
        );
    }
}

/// Reports the saved disks for which the rebuild has created no device.
fn report_unrestored_disks(original: &OriginalHost<'_>, plan: &BuiltPlan, job: &mut JobRecovery) {
    for part in original.jobs.iter().flat_map(|job| &job.parts) {
        let is_unrestored = |source: &&String| {
            source.starts_with("/dev/")
                && plan.content.steps.iter().filter_map(disk_of).all(|(path, _)| path != *source)
        };
        for source in
            Vec::from_iter(part.sources.iter().filter(is_unrestored).filter(|_| job.uses_snapshot(part.id)))
        {
            if plan.forecast.hardware.kept_nodes.contains(source) {
                job.not_compared.push(format!("{source}, which has survived"));
                job.survived.push(source.clone());
                continue;
            }
            let why = format!(
                "it is not on the new disks; if it was lost: lifeboat restore {}:{source} --to-device DEVICE",
                part.id.short()
            );
            job.report(RecoveryVerdict::Partial, "disks", source, why);
        }
    }
}

/// Reports the databases that the rebuilt machine does not have.
fn report_unloaded_dumps(original: &OriginalHost<'_>, plan: &BuiltPlan, job: &mut JobRecovery) {
    for part in original.jobs.iter().flat_map(|job| &job.parts) {
        for dump in part.attachments.iter().filter(|one| one.kind == KIND_DATABASE) {
            let loads_dump = |step: &PlanStep| {
                step.snapshot == part.id && step.dump().is_some_and(|it| it.name == dump.name)
            };
            if !job.uses_snapshot(part.id) || job.findings.iter().any(|finding| finding.is_about(&dump.name))
            {
                continue;
            }
            let (hardware, outer) = (&plan.forecast.hardware, dump.details.get(TABLESPACE_DIRS_KEY));
            let survived = has_survived(dump, hardware);
            if outer
                .iter()
                .flat_map(|all| all.lines())
                .any(|path| hardware.is_on_surviving_fs(path) != survived)
            {
                let why = "only some of the database's files survived, so its server will not work: reinitialise the server, then load the dump";
                job.skip_dump(&dump.name, why, FindingCause::Other);
            } else if survived {
                job.not_compared.push(format!("database {}, which has survived", dump.name));
            } else if !is_loaded_in_rebuild(dump) || !plan.content.steps.iter().any(loads_dump) {
                let problem =
                    FindingCause::AfterBoot { snapshot: part.id, options: options_after_rebuild(dump) };
                job.skip_dump(&dump.name, "it can only be restored after the machine has booted", problem);
            } else if let Some(only) =
                dump.details.get("only").filter(|_| ResidentServer::of(dump, "/").is_some())
            {
                let why = format!(
                    "the job dumps only {only}, so the server has lost any other database; list the databases you do \
                     not need in `exclude` instead"
                );
                job.add_finding(RecoveryFinding::new(RecoveryVerdict::Partial, "backup", &dump.name, why));
            }
        }
    }
}
