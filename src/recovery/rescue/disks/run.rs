//! Runs the plan of a rebuild, and turns its record into the results of the host's jobs.

use database::manifest::OUTER_DIRECTORIES;
use database::resident::Resident;
use engine::repo::snapshot::attachment::KIND_DATABASE;

use crate::plan::apply::context::Options;
use crate::plan::apply::record::{Outcome, RunRecord, StepState};
use crate::plan::artefact::{Plan, Step, Work};
use crate::plan::build::placing::{disk_of, has_survived};
use crate::plan::init::databases::{is_loaded_in_rebuild, options_after_rebuild};
use crate::rescue::context::Context;
use crate::rescue::disks::{BOOT, Original};
use crate::rescue::error::RescueError;
use crate::rescue::host::Host;
use crate::rescue::judge::{applied, judge_dumps, take_times};
use crate::rescue::record::{FILES, Finding, Problem, Rehearsal, Verdict};

/// How often the files of a snapshot are tried, before the rebuild goes on without those that fail.
const ATTEMPTS: u32 = 2;

/// How a rebuild has ended.
pub enum End {
    /// The machine is on its disks; the findings of its jobs say what it lacks.
    Built,
    /// A step that the machine needs to boot has failed. The run can be continued.
    Failed(String),
    /// A step needs a person. The run can be continued.
    Waiting(String),
}

pub fn execute(
    context: &Context<'_>,
    original: &Original<'_>,
    host: &mut Host,
    confirmed: &[String],
) -> Result<End, RescueError> {
    let Some(plan) = &host.plan else { return Ok(End::Failed("there is nothing to restore".into())) };
    // The run may be continued with other programs, from another rescue system. Its disks are checked in any case.
    let mut options = Options { confirmed: confirmed.to_vec(), accept_changes: true, ..Options::default() };
    let (mut attempts, mut lacks) = (0, Vec::new());
    let record = loop {
        let record = applied(context, plan, &options)?;
        let Some((step, why)) =
            open(plan, &record, StepState::Failed).find(|(step, _)| step.dump().is_none())
        else {
            break record;
        };
        if !matches!(step.work, Work::Files(_)) {
            return Ok(End::Failed(format!("{}: {why}", step.title)));
        }
        attempts += 1;
        if attempts % ATTEMPTS == 0 {
            options.assume_done.push(step.id.clone());
            lacks.push((step.id.clone(), why));
        }
    };
    if let Some((step, why)) = open(plan, &record, StepState::Waiting).next() {
        return Ok(End::Waiting(format!("{}: {why}", step.title)));
    }
    original.note_limits(plan, &mut host.jobs);
    for job in &mut host.jobs {
        job.survived.clone_from(&plan.forecast.hardware.kept);
        note_disks(original, plan, job);
        take_times(&record, job);
        judge_dumps(plan, &record, job);
        note_dumps(original, plan, job);
    }
    note_files(original, (plan, &record), &lacks, &mut host.jobs);
    if let Some(own) = original.own(&mut host.jobs) {
        own.check(BOOT);
        // A server that did not stop, or a file system that is still mounted, may not have written everything.
        record
            .warnings
            .iter()
            .filter(|text| text.starts_with("releasing"))
            .for_each(|why| own.find(Verdict::Partial, "disks", original.name, why));
    }
    Ok(End::Built)
}

/// The steps that are in `state`, each with its reason.
fn open<'p>(
    plan: &'p Plan,
    record: &RunRecord,
    state: StepState,
) -> impl Iterator<Item = (&'p Step, String)> {
    let steps = plan.content.steps.iter().zip(&record.steps).filter(|(_, known)| known.state == state);
    steps.map(|(step, known)| (step, known.why.clone().unwrap_or_default())).collect::<Vec<_>>().into_iter()
}

/// Adds the results of the file and disk steps to `jobs`. `lacks` lists the abandoned steps, with the reasons.
fn note_files(
    original: &Original<'_>,
    (plan, record): (&Plan, &RunRecord),
    lacks: &[(String, String)],
    jobs: &mut [Rehearsal],
) {
    for (step, known) in plan.content.steps.iter().zip(&record.steps) {
        let of = |id| jobs.iter().position(|job| job.uses(id));
        let Some(job) = of(step.snapshot).or(of(original.snapshot.id)).map(|at| &mut jobs[at]) else {
            continue;
        };
        if let Some(flaws) = known.why.as_ref().filter(|_| known.state == StepState::Done) {
            job.find(Verdict::Partial, "disks", &step.title, flaws);
            continue;
        }
        if !matches!(step.work, Work::Files(_)) && disk_of(step).is_none() {
            continue;
        }
        if known.state == StepState::Assumed {
            let why = lacks.iter().find(|(id, _)| *id == step.id).map(|(_, why)| why.as_str());
            job.find(Verdict::Damage, FILES, &step.title, why.unwrap_or("it has failed in an earlier run"));
            continue;
        }
        job.check(FILES);
        job.compared.files += step.amount().files;
        job.compared.bytes += step.amount().bytes;
    }
    let is_explained = jobs.iter().any(|job| job.verdict() >= Verdict::Partial);
    if let Some(own) = original.own(jobs).filter(|_| record.outcome != Outcome::Done && !is_explained) {
        own.find(
            Verdict::Partial,
            FILES,
            original.name,
            "some entries are incomplete; the lines above name them",
        );
    }
}

/// Reports the saved disks for which the rebuild has made no device.
fn note_disks(original: &Original<'_>, plan: &Plan, job: &mut Rehearsal) {
    for part in original.jobs.iter().flat_map(|job| &job.parts) {
        let is_left = |source: &&String| {
            source.starts_with("/dev/")
                && plan.content.steps.iter().filter_map(disk_of).all(|(path, _)| path != *source)
        };
        for source in Vec::from_iter(part.sources.iter().filter(is_left).filter(|_| job.uses(part.id))) {
            if plan.forecast.hardware.kept_nodes.contains(source) {
                job.not_compared.push(format!("{source}, which has survived"));
                job.survived.push(source.clone());
                continue;
            }
            let why = format!(
                "it is not on the new disks; if it was lost: lifeboat restore {}:{source} --to-device DEVICE",
                part.id.short()
            );
            job.find(Verdict::Partial, "disks", source, why);
        }
    }
}

/// Reports the databases that the rebuilt machine does not have.
fn note_dumps(original: &Original<'_>, plan: &Plan, job: &mut Rehearsal) {
    for part in original.jobs.iter().flat_map(|job| &job.parts) {
        for dump in part.attachments.iter().filter(|one| one.kind == KIND_DATABASE) {
            let is_its =
                |step: &Step| step.snapshot == part.id && step.dump().is_some_and(|it| it.name == dump.name);
            if !job.uses(part.id) || job.findings.iter().any(|finding| finding.is_about(&dump.name)) {
                continue;
            }
            let (hardware, outer) = (&plan.forecast.hardware, dump.details.get(OUTER_DIRECTORIES));
            let is_kept = has_survived(dump, hardware);
            if outer.iter().flat_map(|all| all.lines()).any(|path| hardware.keeps(path) != is_kept) {
                let why = "only a part of its files has survived, so its server will not work: make that anew, and load the dump";
                job.leave_out(&dump.name, why, Problem::Other);
            } else if is_kept {
                job.not_compared.push(format!("database {}, which has survived", dump.name));
            } else if !is_loaded_in_rebuild(dump) || !plan.content.steps.iter().any(is_its) {
                let problem = Problem::AfterBoot { snapshot: part.id, options: options_after_rebuild(dump) };
                job.leave_out(&dump.name, "it can only be restored once the machine has started", problem);
            } else if let Some(only) = dump.details.get("only").filter(|_| Resident::of(dump, "/").is_some())
            {
                let why = format!(
                    "the job dumps only {only}, so the server has lost any other database; name those that you do \
                     not need in `exclude` instead"
                );
                job.add(Finding::new(Verdict::Partial, "backup", &dump.name, why));
            }
        }
    }
}
