//! `lifeboat host list`: lists all hosts, with the state of each job.

use context::Context;
use context::exit::CommandResult;
use context::opening;
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::text::table::TextTable;
use monitoring::health::goals::goals;
use monitoring::health::host_list::{ExpectedJob, MuteKind};
use monitoring::health::inputs::HealthInputs;
use monitoring::health::report::{RepositoryHealth, format_elapsed, format_span};
use monitoring::health::screen;
use monitoring::health::view::{NO_JOB, RepositoryView};
use operations::status::health;
use serde::Serialize;

#[derive(Serialize)]
struct HostJobRow {
    host: String,
    job: Option<String>,
    state: &'static str,
    backed_up: Option<Timestamp>,
    rpo_seconds: Option<u64>,
    snapshots: u64,
    retention: Option<String>,
    drilled: Option<Timestamp>,
    until: Option<Timestamp>,
    remark: Option<String>,
    #[serde(skip)]
    kept: String,
}

pub(crate) fn run(context: &Context) -> CommandResult {
    let repository = opening::with_role(context, None, Role::Maintainer, "listing hosts")?;
    let view = health::update_view(context, &repository, &context.repository(None)?.title())?.0;
    let inputs = health::collect_inputs(context, false)?;
    let rows: Vec<HostJobRow> =
        inputs.host_list(&view).iter().map(|entry| row(entry, &view, &inputs)).collect();
    if context.output.json {
        return context
            .output
            .document(&object! { schema: "lifeboat.host-list/1", time: view.asked, hosts: rows });
    }
    if rows.is_empty() {
        return context
            .output
            .text("No host has a writer's key or a snapshot; `lifeboat host add NAME` adds one.\n");
    }
    let mut table = TextTable::from_header("HOST…  JOB…  STATE  AGE / LIMIT  KEPT…  DRILLED  REMARK…");
    for row in rows {
        let format_age = |time: Option<Timestamp>| {
            time.map_or("never".to_owned(), |time| format_elapsed(time, view.asked))
        };
        let limit = row
            .rpo_seconds
            .map(|limit| format!(" / {}", format_span(i64::try_from(limit).unwrap_or(i64::MAX))));
        let (age, job) =
            (format_age(row.backed_up) + &limit.unwrap_or_default(), row.job.unwrap_or("-".into()));
        table.add_row([
            row.host,
            job,
            row.state.into(),
            age,
            row.kept,
            format_age(row.drilled),
            row.remark.unwrap_or_default(),
        ]);
    }
    context.output.table(&table)
}

fn row(entry: &ExpectedJob, view: &RepositoryView, inputs: &HealthInputs) -> HostJobRow {
    let mut job = inputs.remote_job(view, entry);
    if inputs.is_own(entry) {
        let drills = inputs.records.iter().find(|record| record.kind == "drill" && record.name == entry.job);
        job.drilled = drills.and_then(|record| record.ok);
    }
    let goals = goals(&job, &RepositoryHealth::default(), &inputs.host, inputs.now);
    let is_overdue = goals.iter().any(|goal| goal.kind == "backup" && goal.is_missed);
    let failure = job.remote_failure(inputs.now).map(|problem| problem.text);
    let state = match entry.mute.as_ref().map(|mute| mute.state) {
        Some(MuteKind::Paused) => "paused",
        Some(MuteKind::Retired) => "retired",
        Some(MuteKind::KeyRemoved) => "key-removed",
        Some(MuteKind::Dropped) => "dropped",
        None if is_overdue => "overdue",
        None if failure.is_some() => "failing",
        None if job.objectives.rpo.is_none() => "no-objective",
        None => "ok",
    };
    HostJobRow {
        kept: screen::retention_cell(&job),
        host: job.host,
        job: Some(job.job).filter(|job| job != NO_JOB),
        state,
        backed_up: job.backed_up,
        rpo_seconds: job.objectives.rpo.map(|rpo| rpo.as_secs()),
        snapshots: job.snapshots.unwrap_or(0),
        retention: job.retention,
        drilled: job.drilled,
        until: entry.mute.as_ref().and_then(|rest| rest.until),
        remark: entry.mute.as_ref().map(ToString::to_string).or(failure),
    }
}
