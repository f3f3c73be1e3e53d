//! `runbook report`: reports on a run, after verifying its journal.

use std::path::PathBuf;

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use engine::base::error_kind::ErrorKind;
use engine::sys::journal;
use recovery::runbook::read;
use recovery::runbook::report::{RunReport, document, report};
use recovery::runbook::runs::{RunStore, replay};

use crate::cli::commands::runbook::archive::require_archive;
use crate::cli::commands::runbook::library::write_output;
use crate::cli::commands::runbook::resume::warn_of_ignored;
use crate::cli::commands::runbook::status::find;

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
    /// Compare with the copy in the repository as well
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
fn compare_journals(run: &str, runs: &RunStore, context: &Context) -> Result<usize, Failure> {
    let archive = require_archive(context)?;
    let copy = archive.fetch_journal(run)?;
    warn_of_ignored(&copy.ignored, context);
    let copy = copy.lines;
    let contents = journal::verify(&copy, "in the repository")?;
    replay(run, &contents)?;
    let local = std::fs::read(runs.journal_path(run)).unwrap_or_default();
    if local.is_empty() || local.starts_with(&copy) {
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

pub(crate) fn run(args: &ReportArgs, context: &Context) -> CommandResult {
    let runs = RunStore::of(&context.state_dir()?);
    let (run, loaded) = find(&args.run, &runs, context)?;
    let matching_lines = if args.repository { Some(compare_journals(&run, &runs, context)?) } else { None };
    let header = &loaded.state.header;
    let runbook = header.texts.get(&header.runbook).map(|text| read::read(&header.runbook, text).0);
    let report = report(&loaded, runbook.as_ref(), matching_lines);
    let outcome = match report.rto_met {
        Some(false) => CommandOutcome::Reported(ErrorKind::Objective),
        _ => CommandOutcome::Done,
    };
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
    write_output(&text, args.output.as_deref(), context)
}
