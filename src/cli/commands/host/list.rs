//! `lifeboat host list`: lists all hosts, with the state of each job.

use context::Context;
use context::exit::CommandResult;
use context::opening;
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::text::table::Table;
use monitoring::health::goals::goals;
use monitoring::health::knowledge::Knowledge;
use monitoring::health::picture::{RepositoryHealth, ago, span};
use monitoring::health::roster::{Entry, State};
use monitoring::health::screen;
use monitoring::health::seen::{NO_JOB, Seen};
use operations::status::health;
use serde::Serialize;

#[derive(Serialize)]
struct Row {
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

pub fn run(context: &Context) -> CommandResult {
    let repository = opening::able(context, None, Role::Maintainer, "listing hosts")?;
    let seen = health::learn(context, &repository, &context.repository(None)?.title())?.0;
    let knowledge = health::knowledge(context, false)?;
    let rows: Vec<Row> = knowledge.roster(&seen).iter().map(|entry| row(entry, &seen, &knowledge)).collect();
    if context.output.json {
        return context
            .output
            .document(&object! { schema: "lifeboat.host-list/1", time: seen.asked, hosts: rows });
    }
    if rows.is_empty() {
        return context
            .output
            .text("No host has a writer's key or a snapshot; `lifeboat host add NAME` adds one.\n");
    }
    let mut table = Table::of("HOST…  JOB…  STATE  AGE / LIMIT  KEPT…  DRILLED  REMARK…");
    for row in rows {
        let since = |time: Option<Timestamp>| time.map_or("never".to_owned(), |time| ago(time, seen.asked));
        let limit =
            row.rpo_seconds.map(|limit| format!(" / {}", span(i64::try_from(limit).unwrap_or(i64::MAX))));
        let (age, job) = (since(row.backed_up) + &limit.unwrap_or_default(), row.job.unwrap_or("-".into()));
        table.row([
            row.host,
            job,
            row.state.into(),
            age,
            row.kept,
            since(row.drilled),
            row.remark.unwrap_or_default(),
        ]);
    }
    context.output.table(&table)
}

fn row(entry: &Entry, seen: &Seen, knowledge: &Knowledge) -> Row {
    let mut job = knowledge.other_job(seen, entry);
    if knowledge.is_own(entry) {
        let drills =
            knowledge.records.iter().find(|record| record.kind == "drill" && record.name == entry.job);
        job.drilled = drills.and_then(|record| record.ok);
    }
    let goals = goals(&job, &RepositoryHealth::default(), &knowledge.host, knowledge.now);
    let is_overdue = goals.iter().any(|goal| goal.kind == "backup" && goal.is_missed);
    let failure = job.remote_failure(knowledge.now).map(|problem| problem.text);
    let state = match entry.rest.as_ref().map(|rest| rest.state) {
        Some(State::Paused) => "paused",
        Some(State::Retired) => "retired",
        Some(State::KeyRemoved) => "key-removed",
        Some(State::Dropped) => "dropped",
        None if is_overdue => "overdue",
        None if failure.is_some() => "failing",
        None if job.objectives.rpo.is_none() => "no-objective",
        None => "ok",
    };
    Row {
        kept: screen::kept(&job),
        host: job.host,
        job: Some(job.job).filter(|job| job != NO_JOB),
        state,
        backed_up: job.backed_up,
        rpo_seconds: job.objectives.rpo.map(|rpo| rpo.as_secs()),
        snapshots: job.snapshots.unwrap_or(0),
        retention: job.retention,
        drilled: job.drilled,
        until: entry.rest.as_ref().and_then(|rest| rest.until),
        remark: entry.rest.as_ref().map(ToString::to_string).or(failure),
    }
}
