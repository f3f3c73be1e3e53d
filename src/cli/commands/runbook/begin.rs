//! `runbook run`: executes a run, with threads for messages and for the repository.

use std::io::IsTerminal as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use context::Context;
use context::choosing;
use context::exit::{CommandResult, Failure, Outcome};
use context::operator::operator;
use engine::base::error_kind::ErrorKind;
use engine::base::monitor::Interrupt;
use engine::base::time::Clock as _;
use engine::repo::objects::evidence::EvidenceError;
use engine::sys::clock::SystemClock;
use engine::sys::journal::Journal;
use engine::text::escape;
use operations::notify;
use operations::notify::announce::{self, Announcer};
use operations::runbook::CliServices;
use recovery::runbook::engine::{Context as RunContext, Reached, execute};
use recovery::runbook::error::RunbookError;
use recovery::runbook::evidence::{Archive, JournalSync};
use recovery::runbook::record::{Header, Mode, RunEnd, SCHEMA};
use recovery::runbook::runs::{Runs, new_id};
use recovery::runbook::state::RunState;
use recovery::runbook::{library, lint, read};

use crate::cli::commands::runbook::archive::{
    ExecutionArgs, archive_of_run, claim, passed_over_here, remember_repository,
};
use crate::cli::commands::runbook::library::{DirArgs, dir};
use crate::cli::commands::runbook::prepare::{dry_run, inputs};
use crate::cli::commands::runbook::view::{View, listen, waiting_lines};
use crate::cli::values::{Words, one_of};

#[derive(Clone, Debug, clap::Args)]
pub struct RunArgs {
    /// The runbook
    #[arg(value_name = "RUNBOOK")]
    pub runbook: String,
    /// Set an input; repeatable
    #[arg(long = "input", short = 'I', value_name = "NAME=VALUE")]
    pub inputs: Vec<String>,
    /// Run it for real, or as a drill
    #[arg(long, value_name = "MODE", value_parser = one_of(MODES), default_value = "live")]
    pub mode: Mode,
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
    pub place: DirArgs,
}

const MODES: &Words<Mode> = &[
    ("live", Mode::Live, "A real run"),
    ("drill", Mode::Drill, "A drill: messages say so, and steps may be skipped"),
];

/// Polling interval for the repository and for messages.
const ATTEND_EVERY: Duration = Duration::from_secs(2);

pub fn run(args: &RunArgs, context: &Context) -> CommandResult {
    let dir = dir(&args.place, context)?;
    let texts = library::closure(&args.runbook, &dir)?;
    let known = lint::Context { runbooks: texts.clone(), ..lint::Context::default() };
    for (name, text) in &texts {
        if lint::has_errors(&lint::lint(name, text, &known).1) {
            return Err(Failure::from(RunbookError::Mistakes { name: name.clone() }));
        }
    }
    let runbook = read::read(&args.runbook, &texts[&args.runbook]).0;
    let may_ask = std::io::stdin().is_terminal() && !context.output.json;
    let inputs = inputs(&runbook, &args.inputs, may_ask, context)?;
    let now = context.clock.now();
    let header = Header {
        schema: SCHEMA.into(),
        run: new_id(&args.runbook, now),
        runbook: args.runbook.clone(),
        texts,
        inputs,
        mode: args.mode,
        operator: operator(args.execution.name.as_ref()),
        host: choosing::host(context),
        tool: format!("lifeboat {}", env!("CARGO_PKG_VERSION")),
    };
    if args.dry_run {
        return dry_run(&header, context);
    }
    let runs = Runs::of(&context.state_dir()?);
    let lock = runs.lock(&args.runbook)?;
    let open = runs.open_runs(Some(&args.runbook)).first().cloned();
    if let Some(open) = open.as_ref().filter(|_| !args.another) {
        let failure = Failure::new(ErrorKind::Busy, format!("run {open} of {} has not ended", args.runbook));
        return Err(failure.hint(format!(
            "`lifeboat runbook status {open}` shows it, `lifeboat runbook resume {open}` continues it; \
             --another --reason … starts another one"
        )));
    }
    let archive = archive_of_run(context, &args.execution);
    let passed_over = claim(context, archive.as_ref(), &header, args.another, args.reason.as_ref())?;
    let passed_over = passed_over.or_else(|| passed_over_here(&runs, open.as_ref()?, args.reason.as_ref()));
    let (mut journal, mut state) = runs.begin(header, now)?;
    if let Some(record) = passed_over {
        Runs::note(&mut journal, &mut state, now, record)?;
    }
    drop(lock);
    go(context, &args.execution, &runs, archive, journal, state)
}

/// Executes the run, and reports how far it got.
pub fn go(
    context: &Context,
    execution: &ExecutionArgs,
    runs: &Runs,
    archive: Option<Archive>,
    journal: Journal,
    state: RunState,
) -> CommandResult {
    let interrupt = context.interrupt()?;
    let (run, runbook) = (state.header.run.clone(), state.header.runbook.clone());
    remember_repository(context, runs, &run)?;
    let services = CliServices::open(context, runs)?;
    let activity = announce::activity(context, &state);
    notify::begun(context, &activity);
    announce::raise_again(context, &activity, &state);
    let mut announcer = Announcer::begin(context, &activity, &state)?;
    let view = View::begin(&context.output, &state);
    let journal_sync = archive
        .clone()
        .map(|archive| JournalSync::new(archive, &run, &runs.journal(&run), &runs.inbox(&run)));
    let run_context = RunContext {
        services: &services,
        watcher: &view,
        clock: &SystemClock,
        interrupt,
        inbox: runs.inbox(&run),
        is_patient: !execution.no_wait,
    };
    let over = AtomicBool::new(false);
    let result = thread::scope(|threads| {
        threads.spawn(|| exchange_messages(&services, &view, &over, &runs.inbox(&run), announcer.as_mut()));
        threads.spawn(|| view.tick(&over));
        let copying =
            journal_sync.map(|journal_sync| threads.spawn(|| copy(journal_sync, &view, interrupt, &over)));
        let _listening = view.listens().then(|| listen(runs, &run, operator(execution.name.as_ref())));
        let result = execute(journal, state, &run_context);
        over.store(true, Ordering::Release);
        if let Some(copying) = copying {
            // The panic hook already reports a panic in that thread, and it must not stop the run.
            let _ = copying.join();
        }
        result
    });
    view.finish();
    let (reached, state) = result?;
    if matches!(reached, Reached::End(_)) {
        services.close(&run);
    }
    if let (Reached::End(_), Some(archive)) = (reached, &archive)
        && let Err(error) = archive.release(&runbook, &run, SystemClock.now())
    {
        let why = Failure::from(&error);
        context.output.warn(&format!(
            "warning: cannot release the claim on {runbook}: {}",
            escape::lines(why.message())
        ));
    }
    let result = conclude(context, &state, reached);
    announce::reached(context, &activity, &state, reached, &result);
    result
}

/// Sends messages and receives acknowledgements until the run is over.
fn exchange_messages(
    services: &CliServices,
    view: &View,
    over: &AtomicBool,
    inbox: &std::path::Path,
    mut announcer: Option<&mut Announcer>,
) {
    use recovery::runbook::services::Watcher as _;
    if !services.has_channels() {
        return;
    }
    let mut known = std::collections::BTreeSet::new();
    loop {
        let is_over = over.load(Ordering::Acquire);
        let state = view.state();
        let told = announcer.as_mut().map_or(Ok(()), |announcer| announcer.look(&state));
        let undelivered = told.err().map(|failure| failure.message().to_owned());
        for problem in undelivered.into_iter().chain(services.exchange_messages(inbox, &state)) {
            if known.insert(problem.clone()) {
                view.note(&format!("not notified: {problem}"));
            }
        }
        if is_over {
            return;
        }
        pause(over);
    }
}

/// Copies the journal to the repository and fetches answers from there until the run is over.
fn copy(mut journal_sync: JournalSync, view: &View, interrupt: &Interrupt, over: &AtomicBool) {
    use recovery::runbook::services::Watcher as _;
    let mut has_problems = false;
    loop {
        let is_over = over.load(Ordering::Acquire);
        let copied = journal_sync.copy(SystemClock.now());
        let collected = journal_sync.collect().map(drop);
        match copied.map(drop).map_err(RunbookError::Evidence).and(collected) {
            Ok(()) => has_problems = false,
            Err(RunbookError::Evidence(EvidenceError::Taken { .. })) => {
                view.note("another host has taken over this run, so it ends here");
                interrupt.set();
                return;
            }
            Err(error) if !has_problems => {
                has_problems = true;
                let why = Failure::from(&error);
                view.note(&format!("cannot update the repository: {}", why.message()));
            }
            Err(_) => {}
        }
        if is_over {
            return;
        }
        pause(over);
    }
}

fn pause(over: &AtomicBool) {
    let step = Duration::from_millis(50);
    for _ in 0..(ATTEND_EVERY.as_millis() / step.as_millis()) {
        if over.load(Ordering::Acquire) {
            return;
        }
        thread::sleep(step);
    }
}

fn conclude(context: &Context, state: &RunState, reached: Reached) -> CommandResult {
    let run = &state.header.run;
    let failed: Vec<&str> = state
        .order
        .iter()
        .filter(|path| state.ended(path) == Some(recovery::runbook::record::StepEnd::Failed))
        .map(String::as_str)
        .collect();
    if context.output.json {
        context.output.document(&object! {
            schema: "lifeboat.runbook-run/1",
            run,
            runbook: &state.header.runbook,
            state: state.word(),
            steps: state.steps.len(),
            failed: failed.clone(),
            waiting: state.waiting().map(|(path, _)| path).collect::<Vec<_>>(),
            halted: state.halted.as_ref().map(|(step, _)| step.as_str()),
        })?;
    }
    let say = |text: &str| context.output.note(&escape::lines(text));
    let outcome = match reached {
        Reached::End(RunEnd::Done) => Outcome::Done,
        Reached::End(RunEnd::DoneWithFailures) if failed.is_empty() => Outcome::Told(ErrorKind::Partial),
        Reached::End(_) => Outcome::Told(ErrorKind::Failed),
        Reached::Halt => Outcome::Told(ErrorKind::Failed),
        Reached::People => Outcome::Told(ErrorKind::Waiting),
        Reached::Interrupt => Outcome::Told(ErrorKind::Interrupted),
    };
    match reached {
        Reached::End(end) => {
            state.missing().iter().for_each(|missing| context.output.warn(&escape::lines(missing)));
            say(&format!("run {run} has ended: {}; see `lifeboat runbook report {run}`", end.as_str()))
        }
        Reached::Halt => {
            let (step, why) = state.halted.clone().unwrap_or_default();
            let is_approval = state.steps.get(&step).is_some_and(|known| known.kind == "approval");
            let then = if is_approval {
                format!("`lifeboat runbook resume {run}` asks again")
            } else {
                format!(
                    "fix that, then run `lifeboat runbook resume {run}` (with --done {step} if you have done \
                     it by hand)"
                )
            };
            say(&format!("run {run} has halted at {step}: {why}\nhint: {then}"));
        }
        Reached::People => waiting_lines(state).iter().for_each(|line| say(line)),
        Reached::Interrupt => {
            say(&format!("run {run} was interrupted; `lifeboat runbook resume {run}` continues it"))
        }
    }
    if let Some(repo) = context.global.repo.as_ref().filter(|_| state.end.is_none()) {
        say(&format!(
            "hint: resume with --repo {}, so that the remaining steps use it too",
            escape::shell(repo)
        ));
    }
    Ok(outcome)
}
