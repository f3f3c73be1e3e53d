//! `runbook run`: executes a run, with threads for messages and for the repository.

use std::io::IsTerminal as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::operator::operator_name;
use context::selection;
use engine::base::error_kind::ErrorKind;
use engine::base::time::Clock as _;
use engine::sys::clock::SystemClock;
use engine::sys::journal::Journal;
use engine::text::escape;
use operations::notify;
use operations::notify::runbook_events::{self, StepNotifier};
use operations::runbook::CliServices;
use operations::runbook::pending::publish_pending;
use operations::runbook::sandbox::remove_sandboxes;
use recovery::runbook::catalog::RunCatalog;
use recovery::runbook::engine::{RunContext, StopReason, execute};
use recovery::runbook::error::RunbookError;
use recovery::runbook::evidence::{JournalSync, RunArchive};
use recovery::runbook::record::{KeyIdentity, RunEnd, RunHeader, RunMode, SCHEMA};
use recovery::runbook::runs::{RunStore, new_id};
use recovery::runbook::state::RunState;
use recovery::runbook::{library, lint, read};

use crate::cli::commands::runbook::archive::{
    ExecutionArgs, archive_of_run, claim, local_override_record, remember_repository,
};
use crate::cli::commands::runbook::library::{RunbookDirArgs, runbook_dir};
use crate::cli::commands::runbook::outcome::report_outcome;
use crate::cli::commands::runbook::prepare::{collect_inputs, dry_run, require_key};
use crate::cli::commands::runbook::sync::SyncStatus;
use crate::cli::commands::runbook::view::{RunView, listen};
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
    ("drill", RunMode::Drill, "A rehearsal: messages say so, and it skips steps that can change something"),
];

/// Polling interval for messages.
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
    let runbooks = read::read_all(&texts);
    let may_ask = std::io::stdin().is_terminal() && !context.output.json;
    let inputs = collect_inputs(&runbooks[&args.runbook], &args.inputs, may_ask, context)?;
    let archive = if args.dry_run { None } else { archive_of_run(context, &args.execution) };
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
        key: archive.as_ref().map(|archive| KeyIdentity::of(&archive.keyring)),
    };
    if args.dry_run {
        return dry_run(&header, context);
    }
    require_key(&header, &runbooks)?;
    let runs = RunStore::of(&context.state_dir()?);
    let lock = runs.lock(&args.runbook)?;
    archive.iter().for_each(|archive| publish_pending(context, &runs, archive));
    // This notices runs that another machine has taken over.
    for run in runs.open_runs(Some(&args.runbook)) {
        RunCatalog { runs: &runs, archive: archive.as_ref() }.list(Some(&run));
    }
    let open_run = runs.open_runs(Some(&args.runbook)).first().cloned();
    if let Some(open_run) = open_run.as_ref().filter(|_| !args.another) {
        let failure =
            Failure::new(ErrorKind::Busy, format!("run {open_run} of {} has not ended", args.runbook));
        if runs.read(open_run).is_ok_and(|open| open.state.header.mode == RunMode::Drill) {
            return Err(failure.hint(format!(
                "it is only a drill: `lifeboat runbook abort {open_run}` ends it, and removes what it has restored"
            )));
        }
        return Err(failure.hint(format!(
            "`lifeboat runbook status {open_run}` shows it, `lifeboat runbook resume {open_run}` continues it; \
             --another --reason … starts another one"
        )));
    }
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
    let key = archive.as_ref().map(|archive| KeyIdentity::of(&archive.keyring));
    let (done, sync_status) = (AtomicBool::new(false), SyncStatus::default());
    let result = thread::scope(|threads| {
        threads.spawn(|| {
            exchange_messages(&services, &view, &done, &runs.inbox_dir(&run), step_notifier.as_mut())
        });
        threads.spawn(|| view.tick(&done));
        let (requests, receiver) = mpsc::channel();
        let (status, observer) = (&sync_status, &view);
        // Without a repository the receiver is dropped, so that no request waits.
        let sync_thread =
            journal_sync.map(|sync| threads.spawn(move || status.run(sync, receiver, observer, interrupt)));
        let _listener_thread =
            view.accepts_input().then(|| listen(runs, &run, (operator_name(execution.name.as_ref()), key)));
        // This also fetches the answers that were given while no process executed the run.
        sync_status.publish(&requests);
        let run_context = RunContext {
            services: &services,
            observer: &view,
            clock: &SystemClock,
            interrupt,
            inbox: runs.inbox_dir(&run),
            waits_for_answers: !execution.no_wait,
            publish_journal: &|| sync_status.publish(&requests),
        };
        let result = execute(journal, state, &run_context);
        done.store(true, Ordering::Release);
        drop(requests);
        if let Some(sync_thread) = sync_thread {
            // The panic hook already reports a panic in that thread, and it must not stop the run.
            let _ = sync_thread.join();
        }
        result
    });
    view.finish();
    let (stop_reason, state) = result?;
    if matches!(stop_reason, StopReason::End(_)) || sync_status.is_taken_over() {
        services.close(&run);
        remove_sandboxes(context, runs, &run);
    }
    if sync_status.is_taken_over() {
        runs.mark_taken_over(&run)?;
        let message =
            format!("run {run} continues on another host; `lifeboat runbook status {run}` shows it");
        context.output.note(&message);
        return Ok(CommandOutcome::Reported(ErrorKind::Interrupted));
    }
    let uses_repository = !execution.no_repository && context.repository(None).is_ok();
    let is_behind = uses_repository && (archive.is_none() || sync_status.is_failing());
    if uses_repository {
        runs.set_unpublished(&run, is_behind)?;
        if is_behind {
            context.output.warning(
                "other machines cannot see how far this run has got; once the repository is back, \
                 `lifeboat runbook status` or `lifeboat watch` on this machine tells them",
            );
        }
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
    let result = report_outcome(context, &state, stop_reason, is_behind);
    // Nobody can act on a missed objective afterwards, so it raises no alarm. The report has the figures.
    let is_done = stop_reason == StopReason::End(RunEnd::Done);
    let reported = if is_done { &Ok(CommandOutcome::Done) } else { &result };
    runbook_events::report_stop(context, &activity, &state, stop_reason, reported);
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

fn pause(done: &AtomicBool) {
    let step = Duration::from_millis(50);
    for _ in 0..(POLL_INTERVAL.as_millis() / step.as_millis()) {
        if done.load(Ordering::Acquire) {
            return;
        }
        thread::sleep(step);
    }
}
