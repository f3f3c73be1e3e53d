//! `runbook history`: lists runs.

use context::Context;
use context::exit::{CommandResult, Outcome};
use engine::base::time::Timestamp;
use engine::text::format;
use engine::text::table::Table;
use recovery::runbook::runs::{Read, Runs};
use recovery::runbook::state::between;
use serde::Serialize;

use crate::cli::commands::runbook::archive::needed_archive;
use crate::cli::commands::runbook::status::of_repository;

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
struct Row {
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

fn row(run: &str, read: Result<Read, String>, place: &'static str) -> Row {
    match read {
        Ok(read) => {
            let state = &read.state;
            let end = state.end.as_ref().map_or(state.latest, |(_, time, _)| *time);
            Row {
                run: run.to_owned(),
                runbook: state.header.runbook.clone(),
                mode: state.header.mode.as_str(),
                state: state.word().to_owned(),
                began: Some(state.began),
                seconds: Some(between(state.began, end).as_secs_f64()),
                operator: state.header.operator.clone(),
                host: state.header.host.clone(),
                place,
            }
        }
        Err(why) => Row { run: run.to_owned(), state: why, place, ..Row::default() },
    }
}

pub fn run(args: &HistoryArgs, context: &Context) -> CommandResult {
    let runs = Runs::of(&context.state_dir()?);
    let ids = runs.ids();
    let read = |run: &String| runs.read(run).map_err(|error| error.to_string());
    let mut rows: Vec<Row> = ids.iter().map(|run| row(run, read(run), "here")).collect();
    if args.repository {
        let archive = needed_archive(context)?;
        let known = archive.runs()?;
        for run in known.iter().filter(|run| !ids.contains(run)) {
            let read = match of_repository(run, context) {
                Ok(Some((_, read))) => Ok(read),
                Ok(None) => continue,
                Err(failure) => Err(failure.message().to_owned()),
            };
            rows.push(row(run, read, "repository"));
        }
    }
    rows.retain(|row| args.runbook.as_ref().is_none_or(|name| row.runbook == *name));
    rows.sort_by_key(|row| row.began);
    if context.output.json {
        return context.output.document(&object! { schema: "lifeboat.runbook-history/1", runs: rows });
    }
    if rows.is_empty() {
        context.output.note("no runbook has been run yet");
        return Ok(Outcome::Done);
    }
    let mut table = Table::of("RUN  MODE  STATE…  BEGAN  TOOK  BY…  WHERE");
    for one in &rows {
        let took = one.seconds.map(|seconds| format::duration(std::time::Duration::from_secs_f64(seconds)));
        table.row([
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
