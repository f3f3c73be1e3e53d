//! `runbook report`: reports on a run, after verifying its journal.

use std::path::PathBuf;

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::output_file::OutputGuard;
use engine::base::error_kind::ErrorKind;
use engine::repo::objects::evidence::EvidenceError;
use engine::sys::journal;
use recovery::runbook::catalog::{RunPlace, unpublished_steps};
use recovery::runbook::evidence::RunArchive;
use recovery::runbook::record::{OperatorAction, RunbookRecord};
use recovery::runbook::report::objectives::objectives_kind;
use recovery::runbook::report::{RunReport, document, report};
use recovery::runbook::runs::{RunStore, replay};

use crate::cli::commands::runbook::archive::require_archive;
use crate::cli::commands::runbook::library::write_output;
use crate::cli::commands::runbook::lookup::{FoundRun, RunLookup};
use crate::cli::commands::runbook::resume::warn_of_ignored;

#[derive(Clone, Debug, clap::Args)]
pub struct ReportArgs {
    /// The run
    #[arg(value_name = "RUN", default_value = "latest")]
    pub run: String,
    /// The format; --json prints a JSON document
    #[arg(long, value_name = "FORMAT", value_enum, default_value = "markdown")]
    pub format: RunbookReportFormat,
    /// Write the report to a file
    #[arg(long, short, value_name = "FILE")]
    pub output: Option<PathBuf>,
    #[command(flatten)]
    pub guard: OutputGuard,
    /// Compare with the signed journal and approvals in the repository as well
    #[arg(long)]
    pub repository: bool,
}

/// Formats for reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum RunbookReportFormat {
    /// Markdown
    Markdown,
    /// An HTML page
    Html,
    /// A JSON document
    Json,
}

/// Compares the journal with the repository's copy; returns the number of matching lines.
fn compare_journals(found: &FoundRun, archive: &RunArchive, context: &Context) -> Result<usize, Failure> {
    let (run, runs) = (&found.id, RunStore::of(&context.state_dir()?));
    let copy = archive.fetch_journal(run)?;
    warn_of_ignored(&copy.ignored, context);
    let copy = copy.lines;
    let contents = journal::verify(&copy, "in the repository")?;
    replay(run, &contents)?;
    let local = std::fs::read(runs.journal_path(run)).unwrap_or_default();
    if found.place == RunPlace::Repository || local.starts_with(&copy) {
        return Ok(contents.records.len());
    }
    let common_len = local.iter().zip(&copy).take_while(|(one, other)| one == other).count();
    let line = local[..common_len].iter().filter(|byte| **byte == b'\n').count() + 1;
    let message = if copy.starts_with(&local) {
        format!(
            "the journal of run {run} is truncated: it ends before line {line}, and the repository has {} \
             lines",
            contents.records.len()
        )
    } else {
        format!("the journal of run {run} differs from its signed copy in the repository at line {line}")
    };
    Err(Failure::new(ErrorKind::Damage, message).hint("the copy in the repository is the signed one"))
}

/// Requires a signed record for each answer that the journal attributes to a key on another machine, or to a second key.
fn verify_signers(found: &FoundRun, archive: &RunArchive) -> Result<(), Failure> {
    for entry in &found.loaded.entries {
        let RunbookRecord::Answered { answer } = &entry.record else { continue };
        let question =
            found.loaded.state.steps.get(&answer.step).and_then(|step| step.question_state.as_ref());
        let needs_key =
            answer.deed == OperatorAction::Approve && question.is_some_and(|asked| asked.question.other_key);
        let Some(key) = answer.key.as_ref().filter(|_| needs_key || answer.slot.is_some()) else { continue };
        match archive.answer_signer(&found.id, &answer.id) {
            Ok(signer) if signer == *key => {}
            Err(error @ EvidenceError::Store { .. }) => return Err(Failure::from(&error)),
            _ => {
                let message =
                    format!("the answer of {} to step {} is not signed by {key}", answer.by, answer.step);
                return Err(Failure::new(ErrorKind::Damage, message));
            }
        }
    }
    Ok(())
}

pub(crate) fn run(args: &ReportArgs, context: &Context) -> CommandResult {
    let (found, archive) = RunLookup::find_one(context, &args.run)?;
    let mut matching_lines = None;
    if args.repository {
        let archive = archive.map_or_else(|| require_archive(context), Ok)?;
        matching_lines = Some(compare_journals(&found, &archive, context)?);
        verify_signers(&found, &archive)?;
    }
    let mut report = report(&found.loaded, matching_lines);
    let local = RunStore::of(&context.state_dir()?)
        .read(&found.id)
        .ok()
        .filter(|_| found.place == RunPlace::Repository);
    if let Some(local) = local {
        let note = |step: &String| {
            format!("step {step} also ran on {}, unknown to the machine that took over", local.state.host)
        };
        report.gaps.extend(unpublished_steps(&local, &found.loaded).iter().map(note));
    }
    let outcome = objectives_kind(&report.objectives).filter(|kind| *kind == ErrorKind::Objective);
    let outcome = outcome.map_or(CommandOutcome::Done, CommandOutcome::Reported);
    write(args, context, &report)?;
    Ok(outcome)
}

fn write(args: &ReportArgs, context: &Context, report: &RunReport) -> CommandResult {
    let format = if context.output.json { RunbookReportFormat::Json } else { args.format };
    let text = match format {
        RunbookReportFormat::Markdown => document(report).markdown(),
        RunbookReportFormat::Html => document(report).html(),
        // Strings, numbers and lists always serialise to JSON.
        RunbookReportFormat::Json => format!("{}\n", serde_json::to_string(report).unwrap_or_default()),
    };
    write_output(&text, args.output.as_deref(), &args.guard, context)
}
