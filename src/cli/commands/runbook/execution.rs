//! `runbook run`: executes a run, with threads for messages and for the repository.

use std::io::IsTerminal as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::operator::operator_name;
use context::selection;
use engine::base::error_kind::ErrorKind;
use engine::base::monitor::Interrupt;
use engine::base::time::Clock as _;
use engine::repo::objects::evidence::EvidenceError;
use engine::sys::clock::SystemClock;
use engine::sys::journal::Journal;
use engine::text::escape;
use operations::notify;
use operations::notify::runbook_events::{self, StepNotifier};
use operations::runbook::CliServices;
use recovery::runbook::engine::{RunContext, StopReason, execute};
use recovery::runbook::error::RunbookError;
use recovery::runbook::evidence::{JournalSync, RunArchive};
use recovery::runbook::record::{RunEnd, RunHeader, RunMode, SCHEMA};
use recovery::runbook::runs::{RunStore, new_id};
use recovery::runbook::state::RunState;
use recovery::runbook::{library, lint, read};

use crate::cli::commands::runbook::archive::{
    ExecutionArgs, archive_of_run, claim, local_override_record, remember_repository,
};
use crate::cli::commands::runbook::library::{RunbookDirArgs, runbook_dir};
use crate::cli::commands::runbook::prepare::{collect_inputs, dry_run};
use crate::cli::commands::runbook::view::{RunView, listen, waiting_lines};
use crate::cli::values::{Choices, one_of};

#[derive(Clone, Debug, clap::Args)]
pub struct RunbookRunArgs {
    /// The runbook
    #[arg(value_name = "RUNBOOK")]
    pub runbook: String,
    /// Set an input; repeatable
    #[arg(long = "input", short = 'I', value_name = "NAME=VALUE")]
    pub inputs: Vec<String>,
    /// Run it for real, or as a drill
    #[arg(long, value_name = "MODE", value_parser = one_of(MODES), default_value = "live")]
    pub mode: RunMode,
    /// Print every command, recipient, approval and wait, and do nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,
    /// Start even if another run of this runbook is open, here or in the repository
    #[arg(long)]
    pub another: bool,
    /// The reason for starting another run, for the journal and the report
    #[arg(long, value_name = "TEXT", requires = "another")]
    pub reason: Option<String>,
    #[command(flatten)]
    pub execution: ExecutionArgs,
    #[command(flatten)]
    pub place: RunbookDirArgs,
}

const MODES: &Choices<RunMode> = &[
    ("live", RunMode::Live, "A real run"),
    ("drill", RunMode::Drill, "A drill: messages say so, and steps may be skipped"),
];

/// Polling interval for the repository and for messages.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) fn run(args: &RunbookRunArgs, context: &Context) -> CommandResult {
    let dir = runbook_dir(&args.place, context)?;
    let texts = library::load_with_nested(&args.runbook, &dir)?;
    let lint_context = lint::LintContext { runbooks: texts.clone(), ..lint::LintContext::default() };
    for (name, text) in &texts {
        if lint::has_errors(&lint::lint(name, text, &lint_context).1) {
            return Err(Failure::from(RunbookError::Invalid { name: name.clone() }));
        }
    }
    let runbook = read::read(&args.runbook, &texts[&args.runbook]).0;
    let may_ask = std::io::stdin().is_terminal() && !context.output.json;
    let inputs = collect_inputs(&runbook, &args.inputs, may_ask, context)?;
    let now = context.clock.now();
    let header = RunHeader {
        schema: SCHEMA.into(),
        run: new_id(&args.runbook, now),
        runbook: args.runbook.clone(),
        texts,
        inputs,
        mode: args.mode,
        operator: operator_name(args.execution.name.as_ref()),
        host: selection::event_host(context),
        tool: format!("lifeboat {}", env!("CARGO_PKG_VERSION")),
    };
    if args.dry_run {
        return dry_run(&header, context);
    }
    let runs = RunStore::of(&context.state_dir()?);
    let lock = runs.lock(&args.runbook)?;
    let open_run = runs.open_runs(Some(&args.runbook)).first().cloned();
    if let Some(open_run) = open_run.as_ref().filter(|_| !args.another) {
        let failure =
            Failure::new(ErrorKind::Busy, format!("run {open_run} of {} has not ended", args.runbook));
        return Err(failure.hint(format!(
            "`lifeboat runbook status {open_run}` shows it, `lifeboat runbook resume {open_run}` continues it; \
             --another --reason … starts another one"
        )));
    }
    let archive = archive_of_run(context, &args.execution);
    let override_record = claim(context, archive.as_ref(), &header, args.another, args.reason.as_ref())?;
    let override_record =
        override_record.or_else(|| local_override_record(&runs, open_run.as_ref()?, args.reason.as_ref()));
    let (mut journal, mut state) = runs.begin(header, now)?;
    if let Some(record) = override_record {
        RunStore::append_record(&mut journal, &mut state, now, record)?;
    }
    drop(lock);
    execute_run(context, &args.execution, &runs, archive, journal, state)
}

/// Executes the run, and reports how far it got.
pub(crate) fn execute_run(
    context: &Context,
    execution: &ExecutionArgs,
    runs: &RunStore,
    archive: Option<RunArchive>,
    journal: Journal,
    state: RunState,
) -> CommandResult {
    let interrupt = context.interrupt()?;
    let (run, runbook) = (state.header.run.clone(), state.header.runbook.clone());
    remember_repository(context, runs, &run)?;
    let services = CliServices::open(context, runs)?;
    let activity = runbook_events::activity(context, &state);
    notify::report_start(context, &activity);
    runbook_events::raise_again(context, &activity, &state);
    let mut step_notifier = StepNotifier::begin(context, &activity, &state)?;
    let view = RunView::begin(&context.output, &state);
    let journal_sync = archive
        .clone()
        .map(|archive| JournalSync::new(archive, &run, &runs.journal_path(&run), &runs.inbox_dir(&run)));
    let run_context = RunContext {
        services: &services,
        observer: &view,
        clock: &SystemClock,
        interrupt,
        inbox: runs.inbox_dir(&run),
        waits_for_answers: !execution.no_wait,
    };
    let done = AtomicBool::new(false);
    let result = thread::scope(|threads| {
        threads.spawn(|| {
            exchange_messages(&services, &view, &done, &runs.inbox_dir(&run), step_notifier.as_mut())
        });
        threads.spawn(|| view.tick(&done));
        let sync_thread = journal_sync
            .map(|journal_sync| threads.spawn(|| sync_journal(journal_sync, &view, interrupt, &done)));
        let _listener_thread =
            view.accepts_input().then(|| listen(runs, &run, operator_name(execution.name.as_ref())));
        let result = execute(journal, state, &run_context);
        done.store(true, Ordering::Release);
        if let Some(sync_thread) = sync_thread {
            // The panic hook already reports a panic in that thread, and it must not stop the run.
            let _ = sync_thread.join();
        }
        result
    });
    view.finish();
    let (stop_reason, state) = result?;
    if matches!(stop_reason, StopReason::End(_)) {
        services.close(&run);
    }
    if let (StopReason::End(_), Some(archive)) = (stop_reason, &archive)
        && let Err(error) = archive.release(&runbook, &run, SystemClock.now())
    {
        let failure = Failure::from(&error);
        context.output.warn(&format!(
            "warning: cannot release the claim on {runbook}: {}",
            escape::lines(failure.message())
        ));
    }
    let result = report_outcome(context, &state, stop_reason);
    runbook_events::report_stop(context, &activity, &state, stop_reason, &result);
    result
}

/// Sends messages and receives acknowledgements until the run is over.
fn exchange_messages(
    services: &CliServices,
    view: &RunView,
    done: &AtomicBool,
    inbox: &std::path::Path,
    mut step_notifier: Option<&mut StepNotifier>,
) {
    use recovery::runbook::services::RunObserver as _;
    if !services.has_channels() {
        return;
    }
    let mut reported_problems = std::collections::BTreeSet::new();
    loop {
        let is_over = done.load(Ordering::Acquire);
        let state = view.state();
        let notified = step_notifier.as_mut().map_or(Ok(()), |announcer| announcer.report_changes(&state));
        let undelivered = notified.err().map(|failure| failure.message().to_owned());
        for problem in undelivered.into_iter().chain(services.exchange_messages(inbox, &state)) {
            if reported_problems.insert(problem.clone()) {
                view.note(&format!("not notified: {problem}"));
            }
        }
        if is_over {
            return;
        }
        pause(done);
    }
}

/// Copies the journal to the repository and fetches answers from there until the run is over.
fn sync_journal(mut journal_sync: JournalSync, view: &RunView, interrupt: &Interrupt, done: &AtomicBool) {
    use recovery::runbook::services::RunObserver as _;
    let mut has_problems = false;
    loop {
        let is_over = done.load(Ordering::Acquire);
        let upload_result = journal_sync.upload(SystemClock.now());
        let fetch_result = journal_sync.fetch_answers().map(drop);
        match upload_result.map(drop).map_err(RunbookError::Evidence).and(fetch_result) {
            Ok(()) => has_problems = false,
            Err(RunbookError::Evidence(EvidenceError::AlreadyExists { .. })) => {
                view.note("another host has taken over this run, so it stops on this host");
                interrupt.set();
                return;
            }
            Err(error) if !has_problems => {
                has_problems = true;
                let failure = Failure::from(&error);
                view.note(&format!("cannot update the repository: {}", failure.message()));
            }
            Err(_) => {}
        }
        if is_over {
            return;
        }
        pause(done);
    }
}

fn pause(done: &AtomicBool) {
    let step = Duration::from_millis(50);
    for _ in 0..(POLL_INTERVAL.as_millis() / step.as_millis()) {
        if done.load(Ordering::Acquire) {
            return;
        }
        thread::sleep(step);
    }
}

fn report_outcome(context: &Context, state: &RunState, stop_reason: StopReason) -> CommandResult {
    let run = &state.header.run;
    let failed: Vec<&str> = state
        .step_order
        .iter()
        .filter(|path| state.step_end(path) == Some(recovery::runbook::record::StepEnd::Failed))
        .map(String::as_str)
        .collect();
    if context.output.json {
        context.output.document(&object! {
            schema: "lifeboat.runbook-run/1",
            run,
            runbook: &state.header.runbook,
            state: state.status_label(),
            steps: state.steps.len(),
            failed: failed.clone(),
            waiting: state.waiting_steps().map(|(path, _)| path).collect::<Vec<_>>(),
            halted: state.halted_at_step.as_ref().map(|(step, _)| step.as_str()),
        })?;
    }
    let note = |text: &str| context.output.note(&escape::lines(text));
    let outcome = match stop_reason {
        StopReason::End(RunEnd::Done) => CommandOutcome::Done,
        StopReason::End(RunEnd::DoneWithFailures) if failed.is_empty() => {
            CommandOutcome::Reported(ErrorKind::Partial)
        }
        StopReason::End(_) => CommandOutcome::Reported(ErrorKind::Failed),
        StopReason::Halt => CommandOutcome::Reported(ErrorKind::Failed),
        StopReason::AwaitingAnswer => CommandOutcome::Reported(ErrorKind::Waiting),
        StopReason::Interrupt => CommandOutcome::Reported(ErrorKind::Interrupted),
    };
    match stop_reason {
        StopReason::End(end) => {
            state.incomplete_steps().iter().for_each(|missing| context.output.warn(&escape::lines(missing)));
            note(&format!("run {run} has ended: {}; see `lifeboat runbook report {run}`", end.as_str()))
        }
        StopReason::Halt => {
            let (step, why) = state.halted_at_step.clone().unwrap_or_default();
            let is_approval = state.steps.get(&step).is_some_and(|known| known.kind == "approval");
            let next_step = if is_approval {
                format!("`lifeboat runbook resume {run}` asks again")
            } else {
                format!(
                    "fix that, then run `lifeboat runbook resume {run}` (with --done {step} if you have done \
                     it by hand)"
                )
            };
            note(&format!("run {run} has halted at {step}: {why}\nhint: {next_step}"));
        }
        StopReason::AwaitingAnswer => waiting_lines(state).iter().for_each(|line| note(line)),
        StopReason::Interrupt => {
            note(&format!("run {run} was interrupted; `lifeboat runbook resume {run}` continues it"))
        }
    }
    if let Some(repo) = context.global.repo.as_ref().filter(|_| state.end.is_none()) {
        note(&format!(
            "hint: resume with --repo {}, so that the remaining steps use it too",
            escape::shell(repo)
        ));
    }
    Ok(outcome)
}
