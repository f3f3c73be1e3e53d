//! Shows the plan of a rescue before it starts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use context::Context;
use context::exit::Failure;
use engine::base::time::Clock as _;
use engine::sys::clock::SystemClock;
use engine::text::escape;
use engine::text::format;
use engine::text::table::TextTable;
use machine::rebuild::hardware::HardwareComparison;
use recovery::plan::artefact::{BuiltPlan, StepWork};
use recovery::plan::changes::{deletions, describe_overwritten};
use recovery::plan::explain::format_estimate;
use recovery::plan::forecast::SpaceRequirement;
use recovery::rescue::host::HostRescue;
use recovery::rescue::record::{FindingCause, JobRecovery, RecoveryVerdict, RestoredSnapshot};

/// The space needed by all plans combined, and the space available, per destination.
pub(crate) fn total_space(plans: &[&BuiltPlan]) -> Vec<SpaceRequirement> {
    let mut by_destination: BTreeMap<&str, SpaceRequirement> = BTreeMap::new();
    for space in plans.iter().flat_map(|plan| &plan.forecast.space) {
        by_destination.entry(&space.place).and_modify(|all| all.add(space)).or_insert_with(|| space.clone());
    }
    by_destination.into_values().collect()
}

/// Prints the jobs with their age and size, what they overwrite or delete, and the free space.
pub(crate) fn print_plan(
    target: &str,
    hosts: &[HostRescue],
    plans: &[&BuiltPlan],
    context: &Context,
) -> Result<(), Failure> {
    let output = &context.output;
    let overwrites: String = plans
        .iter()
        .filter_map(|plan| describe_overwritten(plan))
        .map(|files| format!("OVERWRITES {}\n", escape::text(&files)))
        .chain(plans.iter().flat_map(|plan| deletions(plan)).map(|line| format!("{}\n", escape::text(&line))))
        .collect();
    if output.json {
        if !overwrites.is_empty() {
            output.note(overwrites.trim_end());
        }
        return Ok(());
    }
    let mut table =
        TextTable::from_header("JOB  SNAPSHOT  DATA OF  #AGE  #FILES  #SIZE  #DUMPS  #OVERWRITES");
    for host in hosts {
        for job in &host.jobs {
            job.snapshots.iter().for_each(|own| table.add_row(row(job, own, host.plan.as_ref())));
        }
    }
    let mut text = table.render(output.width, output.style);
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
    text.push_str(&overwrites);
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
    output.text(&text).map(drop)
}

/// Prints the old and new hardware side by side. No cell is shortened: a rescue's console is narrow, and every digit
/// counts.
pub(crate) fn print_hardware(comparison: &HardwareComparison, context: &Context) -> Result<(), Failure> {
    let mut table = TextTable::from_header("PART  OLD  NEW");
    comparison
        .rows
        .iter()
        .for_each(|row| table.add_row([&row.part, &row.old, &row.new].map(|cell| escape::text(cell))));
    let text = table.render(None, context.output.style);
    if context.output.json {
        context.output.note(text.trim_end());
        return Ok(());
    }
    context.output.text(&format!("\n{text}\n")).map(drop)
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
