//! `runbook history`: lists runs.

use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use engine::base::time::Timestamp;
use engine::text::format;
use engine::text::table::TextTable;
use recovery::runbook::runs::{LoadedRun, RunStore};
use recovery::runbook::state::duration_between;
use serde::Serialize;

use crate::cli::commands::runbook::archive::require_archive;
use crate::cli::commands::runbook::status::find_in_repository;

#[derive(Clone, Debug, clap::Args)]
pub struct HistoryArgs {
    /// Only runs of this runbook
    #[arg(value_name = "RUNBOOK")]
    pub runbook: Option<String>,
    /// Include runs in the repository
    #[arg(long)]
    pub repository: bool,
}

#[derive(Default, Serialize)]
struct RunHistoryRow {
    run: String,
    runbook: String,
    mode: &'static str,
    state: String,
    began: Option<Timestamp>,
    seconds: Option<f64>,
    operator: String,
    host: String,
    place: &'static str,
}

fn row(run: &str, loaded: Result<LoadedRun, String>, place: &'static str) -> RunHistoryRow {
    match loaded {
        Ok(read) => {
            let state = &read.state;
            let end = state.end.as_ref().map_or(state.last_event_at, |(_, time, _)| *time);
            RunHistoryRow {
                run: run.to_owned(),
                runbook: state.header.runbook.clone(),
                mode: state.header.mode.as_str(),
                state: state.status_label().to_owned(),
                began: Some(state.started_at),
                seconds: Some(duration_between(state.started_at, end).as_secs_f64()),
                operator: state.header.operator.clone(),
                host: state.header.host.clone(),
                place,
            }
        }
        Err(why) => RunHistoryRow { run: run.to_owned(), state: why, place, ..RunHistoryRow::default() },
    }
}

pub(crate) fn run(args: &HistoryArgs, context: &Context) -> CommandResult {
    let runs = RunStore::of(&context.state_dir()?);
    let ids = runs.ids();
    let read = |run: &String| runs.read(run).map_err(|error| error.to_string());
    let mut rows: Vec<RunHistoryRow> = ids.iter().map(|run| row(run, read(run), "here")).collect();
    if args.repository {
        let archive = require_archive(context)?;
        let archived_runs = archive.runs()?;
        for run in archived_runs.iter().filter(|run| !ids.contains(run)) {
            let loaded = match find_in_repository(run, context) {
                Ok(Some((_, read))) => Ok(read),
                Ok(None) => continue,
                Err(failure) => Err(failure.message().to_owned()),
            };
            rows.push(row(run, loaded, "repository"));
        }
    }
    rows.retain(|row| args.runbook.as_ref().is_none_or(|name| row.runbook == *name));
    rows.sort_by_key(|row| row.began);
    if context.output.json {
        return context.output.document(&object! { schema: "lifeboat.runbook-history/1", runs: rows });
    }
    if rows.is_empty() {
        context.output.note("no runbook has been run yet");
        return Ok(CommandOutcome::Done);
    }
    let mut table = TextTable::from_header("RUN  MODE  STATE…  BEGAN  TOOK  BY…  WHERE");
    for one in &rows {
        let took = one.seconds.map(|seconds| format::duration(std::time::Duration::from_secs_f64(seconds)));
        table.add_row([
            one.run.as_str(),
            one.mode,
            &one.state,
            &one.began.map(format::timestamp).unwrap_or_default(),
            &took.unwrap_or_default(),
            &one.operator,
            one.place,
        ]);
    }
    context.output.table(&table)
}
