//! `runbook approve`, `ack` and `abort`: answers to a run.
//!
//! If the run is on this machine, the answer is put in its inbox; otherwise it goes through the repository,
//! signed with the current key slot. Either way, the answer takes effect only once the run accepts it.

use std::path::PathBuf;
use std::time::Duration;

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::operator::operator_name;
use engine::base::error_kind::ErrorKind;
use engine::base::time::Clock as _;
use engine::sys::clock::SystemClock;
use engine::sys::file::read_bounded;
use engine::sys::journal::Journal;
use engine::text::escape;
use operations::notify::{Notifications, runbook_events};
use operations::runbook::close_questions;
use operations::runbook::sandbox::remove_sandboxes;
use recovery::runbook::answer::{find_step, validate_answer, write_answer};
use recovery::runbook::catalog::{RunListing, RunPlace};
use recovery::runbook::evidence::JournalSync;
use recovery::runbook::record::{
    FileEvidence, KeyIdentity, OperatorAction, OperatorAnswer, RunEnd, RunbookRecord,
};
use recovery::runbook::runs::{LoadedRun, RunStore};

use crate::cli::commands::runbook::lookup::{FoundRun, OPEN_TIMEOUT, RunLookup, take};

#[derive(Clone, Debug, clap::Args)]
pub struct ApproveArgs {
    /// The run (default: the only one that is waiting)
    #[arg(value_name = "RUN")]
    pub run: Option<String>,
    /// The step (default: the only one that is waiting)
    #[arg(value_name = "STEP")]
    pub step: Option<String>,
    /// Refuse instead
    #[arg(long)]
    pub refuse: bool,
    /// A note for the journal
    #[arg(long, value_name = "TEXT")]
    pub note: Option<String>,
    /// Your name (default: your user name)
    #[arg(long = "as", value_name = "NAME")]
    pub name: Option<String>,
}

#[derive(Clone, Debug, clap::Args)]
pub struct RunbookAckArgs {
    /// The run (default: the only one that is waiting)
    #[arg(value_name = "RUN")]
    pub run: Option<String>,
    /// The step (default: the only one that is waiting)
    #[arg(value_name = "STEP")]
    pub step: Option<String>,
    /// A note for the journal, such as what you saw
    #[arg(long, value_name = "TEXT")]
    pub note: Option<String>,
    /// A file as evidence; its name, length and hash are recorded
    #[arg(long, value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// The option you choose
    #[arg(long, value_name = "VALUE", conflicts_with = "failed")]
    pub choose: Option<String>,
    /// Report that the step could not be done
    #[arg(long)]
    pub failed: bool,
    /// Your name (default: your user name)
    #[arg(long = "as", value_name = "NAME")]
    pub name: Option<String>,
}

#[derive(Clone, Debug, clap::Args)]
pub struct AbortArgs {
    /// The run
    #[arg(value_name = "RUN")]
    pub run: String,
    /// The reason
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// Your name (default: your user name)
    #[arg(long = "as", value_name = "NAME")]
    pub name: Option<String>,
}

const FILE_MAX_BYTES: u64 = 1 << 30;
/// How long to wait for the repository while a run is executing here, whose answers only take the key's name from it.
const LOCAL_OPEN_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) fn approve(args: &ApproveArgs, context: &Context) -> CommandResult {
    let action = if args.refuse { OperatorAction::Refuse } else { OperatorAction::Approve };
    let mut answer = new_answer(args.step.as_deref().unwrap_or_default(), action, args.name.as_ref());
    answer.note = args.note.clone();
    submit(args.run.as_deref(), answer, context)
}

pub(crate) fn ack(args: &RunbookAckArgs, context: &Context) -> CommandResult {
    let action = match (&args.choose, args.failed) {
        (Some(_), _) => OperatorAction::Choose,
        (None, true) => OperatorAction::Fail,
        (None, false) => OperatorAction::Ack,
    };
    let mut answer = new_answer(args.step.as_deref().unwrap_or_default(), action, args.name.as_ref());
    (answer.note, answer.value) = (args.note.clone(), args.choose.clone());
    if let Some(file) = &args.file {
        let bytes = read_bounded(file, FILE_MAX_BYTES)
            .map_err(|error| Failure::from_error(ErrorKind::Usage, &error))?;
        answer.file = Some(FileEvidence {
            name: file.to_string_lossy().into_owned(),
            bytes: bytes.len() as u64,
            hash: blake3::hash(&bytes).to_hex().to_string(),
        });
    }
    submit(args.run.as_deref(), answer, context)
}

pub(crate) fn abort(args: &AbortArgs, context: &Context) -> CommandResult {
    let mut answer = new_answer("", OperatorAction::Abort, args.name.as_ref());
    answer.note = args.reason.clone();
    submit(Some(&args.run), answer, context)
}

/// Ends a local run that no process executes.
fn end_run(
    mut journal: Journal,
    found: &FoundRun,
    answer: &OperatorAnswer,
    lookup: &RunLookup<'_>,
    context: &Context,
) -> CommandResult {
    let (run, runs, now) = (&found.id, &lookup.runs, context.clock.now());
    for record in [RunbookRecord::Answered { answer: answer.clone() }, RunbookRecord::aborted(answer)] {
        journal.append(now, &record)?;
    }
    drop(journal);
    if let Ok(archive) = &lookup.archive {
        let mut sync = JournalSync::new(archive.clone(), run, &runs.journal_path(run), &runs.inbox_dir(run));
        let runbook = &found.loaded.state.header.runbook;
        if let Err(error) = sync.upload(now).and_then(|_| archive.release(runbook, run, now)) {
            context
                .output
                .warning(&format!("cannot update the repository: {}", Failure::from(&error).message()));
        }
    }
    remove_sandboxes(context, runs, run);
    if let Ok(LoadedRun { state, .. }) = runs.read(run) {
        let activity = runbook_events::activity(context, &state);
        runbook_events::report_unsuccessful_end(context, &activity, &state, RunEnd::Aborted);
        Notifications::open(context).iter().for_each(|notifications| close_questions(notifications, run));
    }
    report_answer(context, run, answer, false, "the run has ended")
}

fn new_answer(step: &str, action: OperatorAction, name: Option<&String>) -> OperatorAnswer {
    OperatorAnswer::new(step, action, &operator_name(name), "command", SystemClock.now())
}

/// The run that an answer is for. Without a name, and for `latest`, an open run of this machine comes first, so that a
/// script that answers its own rehearsal never answers a colleague's run. A lone argument may name the `step` instead.
fn choose_run(listing: &mut RunListing, spec: Option<&str>, step: &mut String) -> Result<FoundRun, Failure> {
    let waiting_for = |listing: &RunListing, wanted: Option<&str>| {
        let mut waiting: Vec<_> = listing
            .open_runs()
            .filter(|(_, run)| {
                run.state.waiting_steps().any(|(path, _)| wanted.is_none_or(|step| path == step))
            })
            .map(|(listed, _)| listed)
            .collect();
        if waiting.iter().any(|listed| listed.place == RunPlace::Here) {
            waiting.retain(|listed| listed.place == RunPlace::Here);
        }
        waiting.into_iter().map(|listed| listed.id.clone()).collect::<Vec<String>>()
    };
    let own_latest = listing.runs.iter().rfind(|listed| listed.place == RunPlace::Here);
    let own_open = own_latest.filter(|listed| listed.run.as_ref().is_ok_and(|run| run.state.end.is_none()));
    let id = match (spec, waiting_for(listing, spec).as_slice()) {
        (None, [only]) => only.clone(),
        (None, []) => return Err(Failure::usage("no run is waiting for an answer")),
        (None, several) => {
            let message = format!("{} runs are waiting for an answer: specify one", several.len());
            return Err(Failure::usage(message).hint(several.join(", ")));
        }
        (Some("latest"), _) => own_open.map_or("latest", |listed| &listed.id).to_owned(),
        (Some(spec), [only])
            if step.is_empty() && !listing.runs.iter().any(|run| run.id.starts_with(spec)) =>
        {
            spec.clone_into(step);
            only.clone()
        }
        (Some(spec), _) => spec.to_owned(),
    };
    take(listing, &id)
}

/// Delivers an answer to a run, locally or through the repository.
fn submit(spec: Option<&str>, mut answer: OperatorAnswer, context: &Context) -> CommandResult {
    let runs = RunStore::of(&context.state_dir()?);
    let is_named = |run: &String| spec.is_none_or(|spec| spec == "latest" || run.starts_with(spec));
    let is_executing = runs.ids().iter().any(|run| is_named(run) && runs.is_active(run));
    let lookup = RunLookup::open(context, if is_executing { LOCAL_OPEN_TIMEOUT } else { OPEN_TIMEOUT })?;
    let found = choose_run(&mut lookup.list().0, spec, &mut answer.step)?;
    let (run, state) = (&found.id, &found.loaded.state);
    resolve_step(&mut answer, &found.loaded)?;
    answer.key = lookup.archive.as_ref().ok().map(|archive| KeyIdentity::of(&archive.keyring));
    if found.place == RunPlace::Repository {
        let archive = lookup.archive?;
        // The repository's copy may be stale, so the run validates the answer again; catch obvious errors now.
        let slot = Some((archive.keyring.label().to_owned(), archive.keyring.role()));
        validate_answer(state, &OperatorAnswer { slot, ..answer.clone() }).map_err(Failure::usage)?;
        archive.put_answer(run, &answer)?;
        let next_step = format!(
            "{} fetches the answer when it executes the run; if it is lost, `lifeboat runbook resume {run} --take-over` does",
            escape::text(&state.host)
        );
        return report_answer(context, run, &answer, false, &next_step);
    }
    validate_answer(state, &answer).map_err(Failure::usage)?;
    if answer.deed == OperatorAction::Abort
        && let Ok((journal, _)) = Journal::open(&runs.journal_path(run))
    {
        return end_run(journal, &found, &answer, &lookup, context);
    }
    // The journal's word for a second key is not enough: whoever started the run can write to its inbox.
    let question = state.steps.get(&answer.step).and_then(|step| step.question_state.as_ref());
    if let (Ok(archive), true) = (&lookup.archive, question.is_some_and(|asked| asked.question.other_key)) {
        archive.put_answer(run, &answer)?;
    }
    write_answer(&runs.inbox_dir(run), &answer)?;
    let is_active = runs.is_active(run);
    let next_step = if is_active {
        "the run continues with this answer".to_owned()
    } else {
        format!("the run uses this answer once resumed: lifeboat runbook resume {run}")
    };
    report_answer(context, run, &answer, is_active, &next_step)
}

fn resolve_step(answer: &mut OperatorAnswer, loaded: &LoadedRun) -> Result<(), Failure> {
    if answer.deed == OperatorAction::Abort {
        return Ok(());
    }
    let mut waiting = loaded.state.waiting_steps().map(|(path, _)| path.to_owned());
    let found = match (answer.step.is_empty(), waiting.next(), waiting.next()) {
        (true, Some(only), None) => Some(only),
        (true, Some(_), Some(_)) => None,
        _ => find_step(&loaded.state, &answer.step),
    };
    answer.step = found.ok_or_else(|| {
        let waiting: Vec<&str> = loaded.state.waiting_steps().map(|(path, _)| path).collect();
        let failure = Failure::usage(match answer.step.as_str() {
            "" => "specify a step".to_owned(),
            step => format!("step {step} has not begun, or does not exist"),
        });
        if waiting.is_empty() {
            failure.hint("no step is waiting")
        } else {
            failure.hint(format!("waiting: {}", waiting.join(", ")))
        }
    })?;
    Ok(())
}

fn report_answer(
    context: &Context,
    run: &str,
    answer: &OperatorAnswer,
    is_active: bool,
    next_step: &str,
) -> CommandResult {
    if context.output.json {
        return context
            .output
            .document(&object! { schema: "lifeboat.runbook-answer/1", run, answer, is_active });
    }
    let step = if answer.step.is_empty() { String::new() } else { format!(" step {} of", answer.step) };
    context.output.note(&format!(
        "{} {}:{step} run {run}; {next_step}",
        escape::text(&answer.by),
        answer.deed.past_tense()
    ));
    Ok(CommandOutcome::Done)
}
