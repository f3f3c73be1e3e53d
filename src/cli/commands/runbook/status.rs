//! `runbook status`: shows runs, including active ones, and who they are waiting for, from any machine.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use context::Context;
use context::exit::{CommandResult, Failure, Outcome};
use engine::base::role::Role;
use engine::base::time::Clock as _;
use engine::sys::clock::SystemClock;
use engine::sys::journal;
use engine::text::{escape, format};
use recovery::runbook::error::RunbookError;
use recovery::runbook::record::Entry;
use recovery::runbook::report::line;
use recovery::runbook::runs::{Read, Runs, understand};
use recovery::runbook::services::Watcher as _;
use recovery::runbook::state::{Progress, RunState, between};
use serde::Serialize;

use crate::cli::commands::runbook::archive::archive;
use crate::cli::commands::runbook::resume::warn_of;
use crate::cli::commands::runbook::view::{View, waiting_lines};

#[derive(Clone, Debug, clap::Args)]
pub struct StatusArgs {
    /// The run: its id, the beginning of one, or `latest` (default: all open runs)
    #[arg(value_name = "RUN")]
    pub run: Option<String>,
    /// Keep showing it until it ends
    #[arg(long, short, requires = "run")]
    pub watch: bool,
}

/// Polling interval for a local run.
const WATCH_EVERY: Duration = Duration::from_millis(500);
/// Polling interval for a run in the repository; longer, because each poll costs requests.
const WATCH_REPOSITORY_EVERY: Duration = Duration::from_secs(5);

/// Finds a run on this machine, or else in the repository.
pub fn find(spec: &str, runs: &Runs, context: &Context) -> Result<(String, Read), Failure> {
    match runs.find(spec) {
        Ok(run) => {
            let read = runs.read(&run)?;
            Ok((run, read))
        }
        Err(error @ RunbookError::NoRun { .. }) => match of_repository(spec, context)? {
            Some(found) => Ok(found),
            None => Err(Failure::from(&error)),
        },
        Err(error) => Err(Failure::from(&error)),
    }
}

pub fn of_repository(spec: &str, context: &Context) -> Result<Option<(String, Read)>, Failure> {
    let Some(archive) = archive(context, Role::Maintainer)? else { return Ok(None) };
    let known = archive.runs()?;
    let fits: Vec<&String> = known.iter().filter(|run| run.starts_with(spec)).collect();
    let [run] = fits.as_slice() else { return Ok(None) };
    let fetched = archive.fetch_journal(run)?;
    warn_of(&fetched.ignored, context);
    let contents = journal::verify(&fetched.lines, run)?;
    Ok(Some(((*run).clone(), understand(run, &contents)?)))
}

fn shown<'a>(run: &'a str, state: &'a RunState, runs: &Runs) -> impl Serialize {
    let step = |path: &'a String| {
        let step = state.steps.get(path)?;
        let ask = step.asked.as_ref().map(|asked| &asked.ask);
        Some(object! {
            step: path,
            title: &step.title,
            kind: &step.kind,
            phase: &step.phase,
            state: step.progress.as_str(),
            began: step.began,
            ended: step.ended,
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
        state: state.word(),
        is_active: runs.is_active(run),
        operator: &state.operator,
        host: &state.host,
        began: state.began,
        latest: state.latest,
        steps: state.order.iter().filter_map(step).collect::<Vec<_>>(),
    }
}

fn text_of(run: &str, state: &RunState, is_active: bool) -> String {
    let now = SystemClock.now();
    let end = state.end.as_ref().map_or(now, |(_, time, _)| *time);
    // Without a local lock, the run was either interrupted or is running on another machine.
    let is_cut_off = state.word() == "running" && !is_active;
    let mut text = format!(
        "{run}  {}{}, {} after it began\n  {} by {} on {}{}\n",
        if is_cut_off { "unfinished" } else { state.word() },
        if state.header.mode == recovery::runbook::record::Mode::Drill { " (drill)" } else { "" },
        format::duration(between(state.began, end)),
        state.header.runbook,
        escape::text(&state.operator),
        escape::text(&state.host),
        match (&state.end, is_active) {
            (None, false) => "; not running on this machine",
            _ => "",
        },
    );
    for path in &state.order {
        let Some(step) = state.steps.get(path) else { continue };
        let (word, until) = match step.progress {
            Progress::Running | Progress::Retrying if !is_active => ("unfinished", state.latest),
            progress => (progress.as_str(), step.ended.unwrap_or(end)),
        };
        let time = format::duration(between(step.began, until));
        let error = step.error.as_ref().map(|error| format!(": {error}")).unwrap_or_default();
        let title = if step.title == *path { String::new() } else { format!("  {}", step.title) };
        let line = format!("  {word:<10} {path}{title}, {time}{error}");
        text.push_str(&format!("{}\n", escape::text(&line)));
    }
    if let Some((step, why)) = &state.halted {
        text.push_str(&format!("  halted at {}: {}\n", escape::text(step), escape::text(why)));
        text.push_str(&format!("  lifeboat runbook resume {run}\n"));
    }
    if is_cut_off {
        text.push_str(&format!("  unless another machine runs it: lifeboat runbook resume {run}\n"));
    }
    for line in waiting_lines(state) {
        text.push_str(&format!("  {}\n", escape::text(&line)));
    }
    text
}

pub fn run(args: &StatusArgs, context: &Context) -> CommandResult {
    let runs = Runs::of(&context.state_dir()?);
    let Some(spec) = &args.run else { return all(&runs, context) };
    if args.watch {
        return watch(spec, &runs, context);
    }
    let (run, read) = find(spec, &runs, context)?;
    if context.output.json {
        let shown = vec![shown(&run, &read.state, &runs)];
        context.output.document(&object! { schema: "lifeboat.runbook-status/1", runs: shown })?;
    } else {
        context.output.text(&text_of(&run, &read.state, runs.is_active(&run)))?;
    }
    Ok(Outcome::Done)
}

fn all(runs: &Runs, context: &Context) -> CommandResult {
    let mut open = Vec::new();
    for run in runs.ids() {
        match runs.read(&run) {
            Ok(read) if read.state.end.is_none() => open.push((run, read)),
            Ok(_) => {}
            // A run with an altered journal must not hide the others.
            Err(error) => {
                let why = Failure::from(&error);
                context.output.warn(&format!("warning: run {run}: {}", escape::lines(why.message())));
            }
        }
    }
    if context.output.json {
        let runs: Vec<_> = open.iter().map(|(run, read)| shown(run, &read.state, runs)).collect();
        return context.output.document(&object! { schema: "lifeboat.runbook-status/1", runs });
    }
    if open.is_empty() {
        context.output.note("no run is open; `lifeboat runbook history` lists ended ones");
    }
    for (run, read) in &open {
        context.output.text(&text_of(run, &read.state, runs.is_active(run)))?;
    }
    Ok(Outcome::Done)
}

/// Prints records until the run is over; on a terminal, shows the current steps below.
fn watch(spec: &str, runs: &Runs, context: &Context) -> CommandResult {
    let (run, read) = find(spec, runs, context)?;
    let view = View::watch(&context.output, &read.state);
    let over = AtomicBool::new(false);
    std::thread::scope(|threads| {
        threads.spawn(|| view.tick(&over));
        let result = follow(&run, read, runs, context, &view);
        over.store(true, Ordering::Release);
        view.finish();
        result
    })
}

fn follow(run: &str, mut read: Read, runs: &Runs, context: &Context, view: &View) -> CommandResult {
    let interrupt = context.interrupt()?;
    let is_here = runs.find(run).is_ok();
    let every = if is_here { WATCH_EVERY } else { WATCH_REPOSITORY_EVERY };
    let (mut seen, mut has_problems) = (0, false);
    loop {
        for entry in &read.entries[seen.min(read.entries.len())..] {
            show_entry(run, entry, &read.state, context, view)?;
        }
        seen = read.entries.len();
        if read.state.end.is_some() || interrupt.is_set() {
            return Ok(Outcome::Done);
        }
        let looked = Instant::now();
        while looked.elapsed() < every && !interrupt.is_set() {
            std::thread::sleep(WATCH_EVERY.min(every));
        }
        // A bad connection is reported, and watching continues.
        match find(run, runs, context) {
            Ok((_, found)) => (read, has_problems) = (found, false),
            Err(failure) if is_here => return Err(failure),
            Err(failure) if !has_problems => {
                has_problems = true;
                view.note(&format!("cannot read the run at the moment: {}", failure.message()));
            }
            Err(_) => {}
        }
    }
}

fn show_entry(run: &str, entry: &Entry, state: &RunState, context: &Context, view: &View) -> CommandResult {
    if view.is_live() {
        view.on_entry(entry, state);
        return Ok(Outcome::Done);
    }
    let text = if context.output.json {
        let event = serde_json::json!({
            "schema": "lifeboat.runbook-event/1",
            "time": entry.time,
            "run": run,
            "what": line(entry),
            "record": entry.record,
        });
        format!("{event}\n")
    } else {
        format!("{}  {}\n", format::timestamp(entry.time), escape::text(&line(entry)))
    };
    context.output.write(|out| out.write_all(text.as_bytes()))
}
