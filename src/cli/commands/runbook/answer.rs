//! `runbook approve`, `ack` and `abort`: answers to a run.
//!
//! If the run is on this machine, the answer is put in its inbox; otherwise it goes through the repository,
//! signed with the current key slot. Either way, the answer takes effect only once the run accepts it.

use std::path::PathBuf;

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::operator::operator_name;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::time::Clock as _;
use engine::sys::clock::SystemClock;
use engine::sys::file::read_bounded;
use engine::sys::journal::Journal;
use engine::text::escape;
use operations::notify::{Notifications, runbook_events};
use operations::runbook::close_questions;
use recovery::runbook::answer::{find_step, validate_answer, write_answer};
use recovery::runbook::error::RunbookError;
use recovery::runbook::record::{FileEvidence, OperatorAction, OperatorAnswer, RunEnd, RunbookRecord};
use recovery::runbook::runs::{LoadedRun, RunStore};

use crate::cli::commands::runbook::archive::open_archive;
use crate::cli::commands::runbook::status::find_in_repository;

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

pub(crate) fn approve(args: &ApproveArgs, context: &Context) -> CommandResult {
    let action = if args.refuse { OperatorAction::Refuse } else { OperatorAction::Approve };
    let (run, step) = resolve(args.run.as_deref(), args.step.as_deref(), context)?;
    let mut answer = new_answer(&step, action, args.name.as_ref());
    answer.note = args.note.clone();
    submit(&run, answer, context)
}

pub(crate) fn ack(args: &RunbookAckArgs, context: &Context) -> CommandResult {
    let action = match (&args.choose, args.failed) {
        (Some(_), _) => OperatorAction::Choose,
        (None, true) => OperatorAction::Fail,
        (None, false) => OperatorAction::Ack,
    };
    let (run, step) = resolve(args.run.as_deref(), args.step.as_deref(), context)?;
    let mut answer = new_answer(&step, action, args.name.as_ref());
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
    submit(&run, answer, context)
}

pub(crate) fn abort(args: &AbortArgs, context: &Context) -> CommandResult {
    let mut answer = new_answer("", OperatorAction::Abort, args.name.as_ref());
    answer.note = args.reason.clone();
    let runs = RunStore::of(&context.state_dir()?);
    let found = runs.find(&args.run);
    let Ok(run) = found else { return submit(&args.run, answer, context) };
    let loaded = runs.read(&run)?;
    validate_answer(&loaded.state, &answer).map_err(Failure::usage)?;
    // If no other process is executing the run, end it directly.
    match Journal::open(&runs.journal_path(&run)) {
        Ok((mut journal, _)) => {
            let now = context.clock.now();
            let (why, by) = (answer.note.clone(), Some(answer.by.clone()));
            let records = [
                RunbookRecord::Answered { answer: answer.clone() },
                RunbookRecord::Finished { end: RunEnd::Aborted, why, by },
            ];
            for record in records {
                journal.append(now, &record)?;
            }
            drop(journal);
            upload_and_release(context, &runs, &run, &loaded);
            if let Ok(LoadedRun { state, .. }) = runs.read(&run) {
                runbook_events::report_unsuccessful_end(
                    context,
                    &runbook_events::activity(context, &state),
                    &state,
                    RunEnd::Aborted,
                );
                Notifications::open(context)
                    .iter()
                    .for_each(|notifications| close_questions(notifications, &run));
            }
            report_answer(context, &run, &answer, false, "the run has ended")
        }
        Err(_) => submit(&run, answer, context),
    }
}

/// Copies the journal to the repository, and releases the claim on the runbook there.
fn upload_and_release(context: &Context, runs: &RunStore, run: &str, loaded: &LoadedRun) {
    let Ok(Some(archive)) = open_archive(context, Role::Maintainer) else { return };
    let now = context.clock.now();
    let mut journal_sync = recovery::runbook::evidence::JournalSync::new(
        archive.clone(),
        run,
        &runs.journal_path(run),
        &runs.inbox_dir(run),
    );
    let result =
        journal_sync.upload(now).and_then(|_| archive.release(&loaded.state.header.runbook, run, now));
    if let Err(error) = result {
        let failure = Failure::from(&error);
        context
            .output
            .warn(&format!("warning: cannot update the repository: {}", escape::lines(failure.message())));
    }
}

fn new_answer(step: &str, action: OperatorAction, name: Option<&String>) -> OperatorAnswer {
    OperatorAnswer::new(step, action, &operator_name(name), "command", SystemClock.now())
}

/// Resolves the run and the step. The run defaults to the only local run waiting for an answer. A missing
/// step stays empty and is resolved when the run is read.
fn resolve(run: Option<&str>, step: Option<&str>, context: &Context) -> Result<(String, String), Failure> {
    let runs = RunStore::of(&context.state_dir()?);
    let is_waiting = |run: &String, step: &str| {
        runs.read(run)
            .is_ok_and(|read| read.state.waiting_steps().any(|(path, _)| step.is_empty() || path == step))
    };
    let waiting_runs = |step: &str| -> Vec<String> {
        runs.open_runs(None).into_iter().filter(|run| is_waiting(run, step)).collect()
    };
    let step = step.unwrap_or_default().to_owned();
    let Some(run_spec) = run else {
        return match waiting_runs("").as_slice() {
            [only] => Ok((only.clone(), step)),
            [] => Err(Failure::usage("no run on this machine is waiting for an answer")
                .hint("if the run is on another machine, specify it; the notification contains the command")),
            several => {
                Err(Failure::usage(format!("{} runs are waiting for an answer: specify one", several.len()))
                    .hint(several.join(", ")))
            }
        };
    };
    // A lone argument may name the step instead of the run.
    match waiting_runs(run_spec).as_slice() {
        [only] if step.is_empty() && runs.find(run_spec).is_err() => Ok((only.clone(), run_spec.to_owned())),
        _ => Ok((run_spec.to_owned(), step)),
    }
}

/// Delivers an answer to a run, locally or through the repository.
fn submit(spec: &str, mut answer: OperatorAnswer, context: &Context) -> CommandResult {
    let runs = RunStore::of(&context.state_dir()?);
    match runs.find(spec) {
        Ok(run) => {
            let loaded = runs.read(&run)?;
            resolve_step(&mut answer, &loaded)?;
            validate_answer(&loaded.state, &answer).map_err(Failure::usage)?;
            write_answer(&runs.inbox_dir(&run), &answer)?;
            let is_active = runs.is_active(&run);
            let next_step = if is_active {
                "the run continues with this answer".to_owned()
            } else {
                format!("the run uses this answer once resumed: lifeboat runbook resume {run}")
            };
            report_answer(context, &run, &answer, is_active, &next_step)
        }
        Err(error @ RunbookError::NoRun { .. }) => submit_via_repository(spec, answer, context, &error),
        Err(error) => Err(Failure::from(&error)),
    }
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

fn submit_via_repository(
    spec: &str,
    mut answer: OperatorAnswer,
    context: &Context,
    not_found_error: &RunbookError,
) -> CommandResult {
    let Some(archive) = open_archive(context, Role::Maintainer)? else {
        return Err(Failure::from(not_found_error));
    };
    let run = match find_in_repository(spec, context) {
        Ok(Some((run, read))) => {
            resolve_step(&mut answer, &read)?;
            // The repository's copy may be stale, so the run validates the answer again; catch obvious errors now.
            validate_answer(
                &read.state,
                &OperatorAnswer {
                    slot: Some((archive.keyring.label().to_owned(), archive.keyring.role())),
                    ..answer.clone()
                },
            )
            .map_err(Failure::usage)?;
            run
        }
        Ok(None) => return Err(Failure::from(not_found_error)),
        Err(error) => return Err(error),
    };
    archive.put_answer(&run, &answer)?;
    report_answer(context, &run, &answer, false, "the run fetches the answer from the repository")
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
