//! `runbook resume`: continues a local run, or takes over a run from another machine.

use std::collections::BTreeMap;

use context::Context;
use context::exit::{CommandResult, Failure};
use context::operator::operator_name;
use context::selection;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::repo::keys::certificate::Certificate;
use engine::sys::journal;
use engine::text::escape;
use engine::text::format::pluralize;
use recovery::runbook::answer::{find_step, validate_answer, write_answer};
use recovery::runbook::evidence::{FetchedJournal, RunArchive};
use recovery::runbook::library;
use recovery::runbook::record::{OperatorAction, OperatorAnswer, RunHeader, RunbookRecord};
use recovery::runbook::runs::{RunStore, replay};

use crate::cli::commands::runbook::archive::{
    ExecutionArgs, archive_of_run, claim, expect_same_repository, open_archive,
};
use crate::cli::commands::runbook::execution::execute_run;
use crate::cli::commands::runbook::library::{RunbookDirArgs, runbook_dir};

#[derive(Clone, Debug, clap::Args)]
pub struct ResumeArgs {
    /// The run: its id, an id prefix, or `latest` (default: the only unfinished one)
    #[arg(value_name = "RUN")]
    pub run: Option<String>,
    /// Treat a failed step, or a step with an unknown outcome, as done, optionally with its output
    #[arg(long, value_name = "STEP[=OUTPUT]")]
    pub done: Vec<String>,
    /// Rerun a step whose outcome is unknown
    #[arg(long, value_name = "STEP")]
    pub repeat: Vec<String>,
    /// Take over the run from another host
    #[arg(long, requires = "run", conflicts_with = "no_repository")]
    pub take_over: bool,
    /// The reason for the takeover, for the journal and the report
    #[arg(long, value_name = "TEXT", requires = "take_over")]
    pub reason: Option<String>,
    #[command(flatten)]
    pub execution: ExecutionArgs,
}

pub(crate) fn resume(args: &ResumeArgs, context: &Context) -> CommandResult {
    let runs = RunStore::of(&context.state_dir()?);
    let operator = operator_name(args.execution.name.as_ref());
    let archive = if args.take_over {
        open_archive(context, Role::Maintainer)?
    } else {
        archive_of_run(context, &args.execution)
    };
    let run = match (args.take_over, &archive) {
        (true, Some(archive)) => take_over(args, &runs, archive, context)?,
        (true, None) => {
            return Err(Failure::usage("taking over a run needs the repository")
                .hint("specify it with --repo, and its key with --identity"));
        }
        (false, _) if args.run.is_none() => only_open_run(&runs)?,
        (false, _) => runs.find(run_argument(args)).map_err(|error| {
            let failure = Failure::from(&error);
            failure.hint("this run belongs to another host; add --take-over to continue it here")
        })?,
    };
    if let Some(archive) = archive.as_ref().filter(|_| !args.take_over) {
        catch_up(&run, &runs, archive)?;
    }
    let loaded = runs.read(&run)?;
    if loaded.state.end.is_none() {
        expect_same_repository(context, &runs, &run)?;
    }
    let now = context.clock.now();
    let opened = runs.resume(&run, &operator, &selection::event_host(context), now)?;
    let header =
        RunHeader { operator: operator.clone(), host: selection::event_host(context), ..loaded.state.header };
    let override_record = claim(context, archive.as_ref(), &header, args.take_over, args.reason.as_ref())?;
    // Always record a takeover, even if the other host held no claim or shares this machine's name.
    let takeover_record = || RunbookRecord::PassedOver {
        run: run.clone(),
        operator: loaded.state.operator.clone(),
        host: loaded.state.host.clone(),
        why: args.reason.clone(),
    };
    let override_record = override_record.or_else(|| args.take_over.then(takeover_record));
    let (mut journal, mut state) = opened;
    if let Some(record) = override_record {
        RunStore::append_record(&mut journal, &mut state, now, record)?;
    }
    for (names, action) in [(&args.done, OperatorAction::Done), (&args.repeat, OperatorAction::Repeat)] {
        for word in names {
            let (name, output) =
                word.split_once('=').map_or((word.as_str(), None), |(name, output)| (name, Some(output)));
            let step = find_step(&state, name).ok_or_else(|| {
                Failure::usage(format!("run {run} has no step {name} that is in doubt or failed"))
            })?;
            let mut answer = OperatorAnswer::new(&step, action, &operator, "command", now);
            answer.value = output.map(str::to_owned);
            validate_answer(&state, &answer).map_err(Failure::usage)?;
            write_answer(&runs.inbox_dir(&run), &answer)?;
        }
    }
    execute_run(context, &args.execution, &runs, archive, journal, state)
}

/// Updates the local journal from the repository's copy, so that no step runs twice. Host names cannot be relied on,
/// because a replacement machine has the same name. An unreadable copy does not block the run.
fn catch_up(run: &str, runs: &RunStore, archive: &RunArchive) -> Result<(), Failure> {
    let Ok(FetchedJournal { lines, .. }) = archive.fetch_journal(run) else { return Ok(()) };
    let copy = journal::verify(&lines, run).ok().and_then(|contents| replay(run, &contents).ok());
    let (Some(copy), local_entries) = (copy, runs.read(run)?.entries) else { return Ok(()) };
    let common_len = copy.entries.iter().zip(&local_entries).take_while(|(one, other)| one == other).count();
    let is_taken =
        copy.entries[common_len..].iter().any(|entry| matches!(entry.record, RunbookRecord::Resumed { .. }));
    if common_len == local_entries.len() && (!is_taken || copy.state.end.is_some()) {
        return Ok(runs.adopt(run, &lines)?);
    }
    if !is_taken {
        return Ok(());
    }
    let hint = if common_len == local_entries.len() {
        "--take-over continues the run here, from the point that the other host has reached"
    } else {
        "the run has also progressed here; --no-repository continues it anyway, and may repeat the other host's steps"
    };
    let (operator, host) = (escape::text(&copy.state.operator), escape::text(&copy.state.host));
    Err(Failure::new(ErrorKind::Busy, format!("{operator} has taken over run {run}, on {host}")).hint(hint))
}

/// The run given on the command line.
fn run_argument(args: &ResumeArgs) -> &str {
    args.run.as_deref().unwrap_or_default()
}

/// The only unfinished run on this machine.
fn only_open_run(runs: &RunStore) -> Result<String, Failure> {
    let open = runs.open_runs(None);
    match open.as_slice() {
        [one] => Ok(one.clone()),
        [] => Err(Failure::usage("no run is unfinished on this machine")
            .hint("`lifeboat runbook history --repository` lists those of other machines")),
        several => Err(Failure::usage("several runs are unfinished; specify one")
            .hint(format!("unfinished runs: {}", several.join(", ")))),
    }
}

/// Fetches the journal of another host's run.
fn take_over(
    args: &ResumeArgs,
    runs: &RunStore,
    archive: &RunArchive,
    context: &Context,
) -> Result<String, Failure> {
    let archived_runs = archive.runs()?;
    let matching: Vec<&String> =
        archived_runs.iter().filter(|run| run.starts_with(run_argument(args))).collect();
    let [run] = matching.as_slice() else {
        return Err(Failure::usage(format!(
            "{:?} matches {} in the repository",
            run_argument(args),
            pluralize(matching.len() as u64, "run", "runs")
        ))
        .hint("`lifeboat runbook history --repository` lists them"));
    };
    let FetchedJournal { lines, signer, ignored } = archive.fetch_journal(run)?;
    warn_of_ignored(&ignored, context);
    let contents = journal::verify(&lines, run)?;
    let header = replay(run, &contents)?.state.header;
    // A local journal is trusted. A fetched journal must be vetted, because it could run commands here.
    if runs.read(run).is_err() {
        require_trusted(run, &header.texts, &signer, archive, context)?;
    }
    runs.adopt(run, &lines)?;
    Ok((*run).clone())
}

/// Warns about invalid records beside a run's journal in the repository.
pub(crate) fn warn_of_ignored(ignored: &[String], context: &Context) {
    for what in ignored {
        let what = escape::text(what);
        context.output.warn(&format!("warning: ignored while reading the run's journal: {what}"));
    }
}

/// Refuses runbook texts not signed by a restorer, unless identical texts exist locally or are published.
fn require_trusted(
    run: &str,
    texts: &BTreeMap<String, String>,
    signer: &Certificate,
    archive: &RunArchive,
    context: &Context,
) -> Result<(), Failure> {
    if signer.role >= Role::Restorer {
        return Ok(());
    }
    let dir = runbook_dir(&RunbookDirArgs { dir: None }, context).ok();
    let untrusted = library::first_untrusted(texts, dir.as_deref(), &archive.client, &archive.keyring);
    let Some(name) = untrusted? else { return Ok(()) };
    let name = escape::text(name);
    let message = format!(
        "run {run} has its own version of the runbook {name}, signed by {}, a {}'s key slot; only a \
         restorer's version is trusted",
        escape::text(&signer.label),
        signer.role
    );
    let dir_text = dir.as_deref().map_or_else(|| "the directory of runbooks".to_owned(), escape::path);
    Err(Failure::new(ErrorKind::Key, message).hint(format!(
        "put an identical copy into {dir_text}, or publish it with a restorer's key (`lifeboat runbook \
         publish {name}`)"
    )))
}
