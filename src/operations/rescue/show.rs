//! Shows the plan of a rescue before it starts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use context::Context;
use context::exit::Failure;
use engine::base::time::Clock as _;
use engine::sys::clock::SystemClock;
use engine::text::escape;
use engine::text::format;
use machine::action::DiskLocation;
use machine::rebuild::hardware::HardwareComparison;
use recovery::plan::artefact::{BuiltPlan, PlanDisk, StepWork};
use recovery::plan::changes::{deletions, describe_overwritten};
use recovery::plan::disks;
use recovery::plan::explain::format_estimate;
use recovery::plan::forecast::SpaceRequirement;
use recovery::record::RecoveryRecord;
use recovery::rescue::host::HostRescue;
use recovery::rescue::record::{FindingCause, JobRecovery, RecoveryVerdict, RestoredSnapshot};

use crate::rescue::screen;

/// The space needed by all plans combined, and the space available, per destination.
pub(crate) fn total_space(plans: &[&BuiltPlan]) -> Vec<SpaceRequirement> {
    let mut by_destination: BTreeMap<&str, SpaceRequirement> = BTreeMap::new();
    for space in plans.iter().flat_map(|plan| &plan.forecast.space) {
        by_destination.entry(&space.place).and_modify(|all| all.add(space)).or_insert_with(|| space.clone());
    }
    by_destination.into_values().collect()
}

/// The lines about the files that `plans` overwrite or delete.
fn describe_losses(plans: &[&BuiltPlan]) -> String {
    plans
        .iter()
        .filter_map(|plan| describe_overwritten(plan))
        .map(|files| format!("OVERWRITES {}\n", escape::text(&files)))
        .chain(plans.iter().flat_map(|plan| deletions(plan)).map(|line| format!("{}\n", escape::text(&line))))
        .collect()
}

pub(crate) fn print_plan(
    target: &str,
    hosts: &[HostRescue],
    plans: &[&BuiltPlan],
    context: &Context,
) -> Result<(), Failure> {
    if !context.output.json {
        return context.output.text(&describe_plan(target, hosts, plans, context)).map(drop);
    }
    let losses = describe_losses(plans);
    if !losses.is_empty() {
        context.output.note(losses.trim_end());
    }
    Ok(())
}

/// The jobs with their age and size, what they overwrite or delete, and the free space.
pub(crate) fn describe_plan(
    target: &str,
    hosts: &[HostRescue],
    plans: &[&BuiltPlan],
    context: &Context,
) -> String {
    let (output, mut rows) = (&context.output, Vec::new());
    for host in hosts {
        for job in &host.jobs {
            rows.extend(job.snapshots.iter().map(|own| row(job, own, host.plan.as_ref()).to_vec()));
        }
    }
    let disks = || plans.iter().flat_map(|plan| &plan.content.target.disks);
    // A rebuild replaces no single file, but whole disks.
    let last_column = if disks().next().is_some() { "" } else { "  #OVERWRITES" };
    let header = format!("JOB  SNAPSHOT  DATA OF  #AGE  #FILES  #SIZE  #DUMPS{last_column}");
    let mut text = screen::table(&header, &rows, output.width, output.style);
    text.push_str(&format!("\ntarget    {}\n", escape::text(target)));
    for space in total_space(plans) {
        let (needed, free) = (format::size(space.needed_bytes), format::size(space.free_bytes));
        text.push_str(&format!("space     {needed} needed in {}, {free} free\n", escape::text(&space.place)));
    }
    for plan in plans {
        let name = escape::text(&plan.content.name);
        let time = format_estimate(&plan.forecast.total);
        text.push_str(&format!(
            "expected  {time} (`lifeboat plan show {}` lists every step of {name})\n",
            plan.short_id()
        ));
    }
    text.push_str(&describe_losses(plans));
    for disk in disks() {
        let contents = erased_contents(disk);
        if !contents.is_empty() {
            let line = format!("ERASES    {}: {}", short_name(&disk.disk.place), contents.join(", "));
            text.push_str(&format!("{}\n", escape::text(&line)));
        }
    }
    let jobs = || hosts.iter().flat_map(|host| &host.jobs);
    text.extend(jobs().flat_map(|job| job.findings.iter().map(move |one| (job, one))).map(|(job, one)| {
        let (name, what) = (escape::text(&job.name), escape::text(&one.what));
        let word = match one.verdict {
            RecoveryVerdict::Damage => "DAMAGED",
            _ if matches!(one.problem, FindingCause::ExistingFile(_)) => "KEEPS  ",
            _ => "MISSING",
        };
        format!("{word}   {name}: {what}: {}\n", escape::text(&one.why))
    }));
    text
}

/// The node of a disk, which is shorter than its model and its numbers.
fn short_name(place: &DiskLocation) -> String {
    match place {
        DiskLocation::Device(identity) => disks::find(identity).map_or(place.to_string(), |disk| disk.path),
        DiskLocation::Image { .. } => place.to_string(),
    }
}

/// What is now on a disk that a plan overwrites.
pub(crate) fn erased_contents(disk: &PlanDisk) -> Vec<String> {
    let DiskLocation::Device(identity) = &disk.disk.place else { return Vec::new() };
    // A disk that cannot be examined is refused before it is written.
    disks::find(identity).and_then(|found| disks::signatures(&found)).unwrap_or_default()
}

/// The old and new hardware side by side.
pub(crate) fn describe_hardware(comparison: &HardwareComparison, context: &Context) -> String {
    let rows = comparison.rows.iter().map(|row| vec![row.part.clone(), row.old.clone(), row.new.clone()]);
    screen::table("PART  OLD  NEW", &Vec::from_iter(rows), context.output.width, context.output.style)
}

pub(crate) fn print_hardware(comparison: &HardwareComparison, context: &Context) -> Result<(), Failure> {
    let text = describe_hardware(comparison, context);
    if context.output.json {
        context.output.note(text.trim_end());
        return Ok(());
    }
    context.output.text(&format!("\n{text}\n")).map(drop)
}

/// The summary and the findings of a finished rescue, in place of its full report.
pub(crate) fn describe_result(record: &RecoveryRecord) -> String {
    let findings = record.jobs.iter().flat_map(|job| &job.findings);
    let findings = findings.map(|one| format!("{}: {}: {}", one.verdict.as_str(), one.what, one.why));
    let report = format!("Full report: lifeboat drill report {}", record.id);
    let lines = [record.summary.clone()].into_iter().chain(findings).chain([report]);
    lines.map(|line| format!("{}\n", escape::text(&line))).collect()
}

/// The row of `job` for one of its snapshots.
fn row(job: &JobRecovery, snapshot: &RestoredSnapshot, plan: Option<&BuiltPlan>) -> [String; 8] {
    let steps = plan.iter().flat_map(|plan| &plan.content.steps);
    let (mut files, mut bytes, mut replaced) = (0, 0, 0);
    let mut databases = BTreeSet::new();
    for step in steps.filter(|step| snapshot.id == step.snapshot) {
        replaced += step.amount().replaced;
        match &step.work {
            StepWork::Files(work) => {
                files += work.amount.files;
                bytes += work.amount.bytes;
            }
            _ => databases.extend(step.dump().map(|dump| &dump.name)),
        }
    }
    let age = SystemClock.now().seconds.saturating_sub(snapshot.time.seconds).max(0) as u64;
    [
        job.name.clone(),
        snapshot.id.short(),
        format::timestamp(snapshot.time),
        format::duration(Duration::from_secs(age)),
        format::count(files),
        format::size(bytes),
        format::count(databases.len() as u64),
        format::count(replaced),
    ]
}
