//! `runbook status`: shows runs, including active ones, and who they are waiting for, from any machine.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use engine::base::role::Role;
use engine::base::time::Clock as _;
use engine::sys::clock::SystemClock;
use engine::sys::journal;
use engine::text::{escape, format};
use recovery::runbook::error::RunbookError;
use recovery::runbook::record::RunbookEntry;
use recovery::runbook::report::format_entry;
use recovery::runbook::runs::{LoadedRun, RunStore, replay};
use recovery::runbook::services::RunObserver as _;
use recovery::runbook::state::{RunState, StepStatus, duration_between};
use serde::Serialize;

use crate::cli::commands::runbook::archive::open_archive;
use crate::cli::commands::runbook::resume::warn_of_ignored;
use crate::cli::commands::runbook::view::{RunView, waiting_lines};

#[derive(Clone, Debug, clap::Args)]
pub struct RunbookStatusArgs {
    /// The run: its id, an id prefix, or `latest` (default: all open runs)
    #[arg(value_name = "RUN")]
    pub run: Option<String>,
    /// Follow the run until it ends
    #[arg(long, short, requires = "run")]
    pub watch: bool,
}

/// Polling interval for a local run.
const LOCAL_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Polling interval for a run in the repository; longer, because each poll costs requests.
const REPOSITORY_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Finds a run on this machine, or else in the repository.
pub(crate) fn find(spec: &str, runs: &RunStore, context: &Context) -> Result<(String, LoadedRun), Failure> {
    match runs.find(spec) {
        Ok(run) => {
            let loaded = runs.read(&run)?;
            Ok((run, loaded))
        }
        Err(error @ RunbookError::NoRun { .. }) => match find_in_repository(spec, context)? {
            Some(found) => Ok(found),
            None => Err(Failure::from(&error)),
        },
        Err(error) => Err(Failure::from(&error)),
    }
}

pub(crate) fn find_in_repository(
    spec: &str,
    context: &Context,
) -> Result<Option<(String, LoadedRun)>, Failure> {
    let Some(archive) = open_archive(context, Role::Maintainer)? else { return Ok(None) };
    let archived_runs = archive.runs()?;
    let matching: Vec<&String> = archived_runs.iter().filter(|run| run.starts_with(spec)).collect();
    let [run] = matching.as_slice() else { return Ok(None) };
    let fetched = archive.fetch_journal(run)?;
    warn_of_ignored(&fetched.ignored, context);
    let contents = journal::verify(&fetched.lines, run)?;
    Ok(Some(((*run).clone(), replay(run, &contents)?)))
}

fn run_document<'a>(run: &'a str, state: &'a RunState, runs: &RunStore) -> impl Serialize {
    let step = |path: &'a String| {
        let step = state.steps.get(path)?;
        let ask = step.question_state.as_ref().map(|asked| &asked.question);
        Some(object! {
            step: path,
            title: &step.title,
            kind: &step.kind,
            phase: &step.phase,
            state: step.progress.as_str(),
            began: step.started_at,
            ended: step.ended_at,
            attempts: step.attempts,
            question: ask.map(|ask| ask.question.as_str()),
            who: ask.map(|ask| ask.who.as_slice()).unwrap_or_default(),
            error: step.error.as_deref(),
        })
    };
    object! {
        run,
        runbook: &state.header.runbook,
        mode: state.header.mode.as_str(),
        state: state.status_label(),
        is_active: runs.is_active(run),
        operator: &state.operator,
        host: &state.host,
        began: state.started_at,
        latest: state.last_event_at,
        steps: state.step_order.iter().filter_map(step).collect::<Vec<_>>(),
    }
}

fn format_status(run: &str, state: &RunState, is_active: bool) -> String {
    let now = SystemClock.now();
    let end = state.end.as_ref().map_or(now, |(_, time, _)| *time);
    // Without a local lock, the run was either interrupted or is running on another machine.
    let is_interrupted = state.status_label() == "running" && !is_active;
    let mut text = format!(
        "{run}  {}{}, {} after it began\n  {} by {} on {}{}\n",
        if is_interrupted { "unfinished" } else { state.status_label() },
        if state.header.mode == recovery::runbook::record::RunMode::Drill { " (drill)" } else { "" },
        format::duration(duration_between(state.started_at, end)),
        state.header.runbook,
        escape::text(&state.operator),
        escape::text(&state.host),
        match (&state.end, is_active) {
            (None, false) => "; not running on this machine",
            _ => "",
        },
    );
    for path in &state.step_order {
        let Some(step) = state.steps.get(path) else { continue };
        let (label, until) = match step.progress {
            StepStatus::Running | StepStatus::Retrying if !is_active => ("unfinished", state.last_event_at),
            progress => (progress.as_str(), step.ended_at.unwrap_or(end)),
        };
        let time = format::duration(duration_between(step.started_at, until));
        let error = step.error.as_ref().map(|error| format!(": {error}")).unwrap_or_default();
        let title = if step.title == *path { String::new() } else { format!("  {}", step.title) };
        let line = format!("  {label:<10} {path}{title}, {time}{error}");
        text.push_str(&format!("{}\n", escape::text(&line)));
    }
    if let Some((step, why)) = &state.halted_at_step {
        text.push_str(&format!("  halted at {}: {}\n", escape::text(step), escape::text(why)));
        text.push_str(&format!("  lifeboat runbook resume {run}\n"));
    }
    if is_interrupted {
        text.push_str(&format!("  unless another machine runs it: lifeboat runbook resume {run}\n"));
    }
    for line in waiting_lines(state) {
        text.push_str(&format!("  {}\n", escape::text(&line)));
    }
    text
}

pub(crate) fn run(args: &RunbookStatusArgs, context: &Context) -> CommandResult {
    let runs = RunStore::of(&context.state_dir()?);
    let Some(spec) = &args.run else { return show_open_runs(&runs, context) };
    if args.watch {
        return watch(spec, &runs, context);
    }
    let (run, loaded) = find(spec, &runs, context)?;
    if context.output.json {
        let documents = vec![run_document(&run, &loaded.state, &runs)];
        context.output.document(&object! { schema: "lifeboat.runbook-status/1", runs: documents })?;
    } else {
        context.output.text(&format_status(&run, &loaded.state, runs.is_active(&run)))?;
    }
    Ok(CommandOutcome::Done)
}

fn show_open_runs(runs: &RunStore, context: &Context) -> CommandResult {
    let mut open_runs = Vec::new();
    for run in runs.ids() {
        match runs.read(&run) {
            Ok(read) if read.state.end.is_none() => open_runs.push((run, read)),
            Ok(_) => {}
            // A run with an altered journal must not hide the others.
            Err(error) => {
                let failure = Failure::from(&error);
                context.output.warn(&format!("warning: run {run}: {}", escape::lines(failure.message())));
            }
        }
    }
    if context.output.json {
        let runs: Vec<_> = open_runs.iter().map(|(run, read)| run_document(run, &read.state, runs)).collect();
        return context.output.document(&object! { schema: "lifeboat.runbook-status/1", runs });
    }
    if open_runs.is_empty() {
        context.output.note("no run is open; `lifeboat runbook history` lists finished runs");
    }
    for (run, loaded) in &open_runs {
        context.output.text(&format_status(run, &loaded.state, runs.is_active(run)))?;
    }
    Ok(CommandOutcome::Done)
}

/// Prints records until the run is over; on a terminal, shows the current steps below.
fn watch(spec: &str, runs: &RunStore, context: &Context) -> CommandResult {
    let (run, loaded) = find(spec, runs, context)?;
    let view = RunView::watch(&context.output, &loaded.state);
    let is_over = AtomicBool::new(false);
    std::thread::scope(|threads| {
        threads.spawn(|| view.tick(&is_over));
        let result = follow(&run, loaded, runs, context, &view);
        is_over.store(true, Ordering::Release);
        view.finish();
        result
    })
}

fn follow(
    run: &str,
    mut loaded: LoadedRun,
    runs: &RunStore,
    context: &Context,
    view: &RunView,
) -> CommandResult {
    let interrupt = context.interrupt()?;
    let is_local = runs.find(run).is_ok();
    let interval = if is_local { LOCAL_POLL_INTERVAL } else { REPOSITORY_POLL_INTERVAL };
    let (mut seen_count, mut has_problems) = (0, false);
    loop {
        for entry in &loaded.entries[seen_count.min(loaded.entries.len())..] {
            show_entry(run, entry, &loaded.state, context, view)?;
        }
        seen_count = loaded.entries.len();
        if loaded.state.end.is_some() || interrupt.is_set() {
            return Ok(CommandOutcome::Done);
        }
        let polled_at = Instant::now();
        while polled_at.elapsed() < interval && !interrupt.is_set() {
            std::thread::sleep(LOCAL_POLL_INTERVAL.min(interval));
        }
        // A bad connection is reported, and watching continues.
        match find(run, runs, context) {
            Ok((_, found)) => (loaded, has_problems) = (found, false),
            Err(failure) if is_local => return Err(failure),
            Err(failure) if !has_problems => {
                has_problems = true;
                view.note(&format!("cannot read the run at the moment: {}", failure.message()));
            }
            Err(_) => {}
        }
    }
}

fn show_entry(
    run: &str,
    entry: &RunbookEntry,
    state: &RunState,
    context: &Context,
    view: &RunView,
) -> CommandResult {
    if view.is_live() {
        view.on_entry(entry, state);
        return Ok(CommandOutcome::Done);
    }
    let text = if context.output.json {
        let event = serde_json::json!({
            "schema": "lifeboat.runbook-event/1",
            "time": entry.time,
            "run": run,
            "what": format_entry(entry),
            "record": entry.record,
        });
        format!("{event}\n")
    } else {
        format!("{}  {}\n", format::timestamp(entry.time), escape::text(&format_entry(entry)))
    };
    context.output.write(|out| out.write_all(text.as_bytes()))
}
