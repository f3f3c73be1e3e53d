//! `lifeboat system capture` and `system diff`: examine a machine without a backup, and compare two states.

use std::path::PathBuf;
use std::time::Duration;

use clap::ValueEnum;
use clap::builder::{OsStringValueParser, TypedValueParser};
use config::values::parse_duration;
use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::output_file::OutputGuard;
use context::selection::FilterArgs;
use context::system_state::{self, SystemStateSource, parse_state};
use engine::base::error_kind::ErrorKind;
use engine::sys::file::atomic_write;
use engine::text::report::{ReportDocument, SectionBody};
use engine::text::{escape, format};
use machine::diff::{ChangeSeverity, StateChange, StateDiff, diff};
use machine::model::CollectorOutcome;
use serde_json::json;

use crate::cli::commands::system::{SystemReportFormat, print_result};
use crate::cli::system_report::SystemSection;

#[derive(Clone, Debug, clap::Args)]
pub struct CaptureArgs {
    /// Write to this file; or to this new or empty directory, with the captured files (end it with /)
    #[arg(long, short, value_name = "FILE|DIR")]
    pub output: Option<PathBuf>,

    #[command(flatten)]
    pub guard: OutputGuard,

    /// Capture the system below this directory instead of the running one
    #[arg(long, value_name = "DIR", default_value = "/")]
    pub root: PathBuf,

    /// Include LUKS headers (needs an --output directory and --with-secrets)
    ///
    /// Anyone with a header and any passphrase that it ever had can open the disk, even later.
    #[arg(long, requires_all = ["output", "with_secrets"])]
    pub with_luks_headers: bool,

    /// Include password hashes, container environment variables and files with secrets
    #[arg(long)]
    pub with_secrets: bool,

    /// Timeout for each part, such as 30s (default: two minutes)
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    pub timeout: Option<Duration>,
}

pub(crate) fn capture_state(args: &CaptureArgs, context: &Context) -> CommandResult {
    if let Some(path) = &args.output {
        args.guard.check(path, |path| system_state::from_file(path).is_ok(), context)?;
    }
    let mut captured = system_state::capture_live(&args.root, args.timeout, args.with_luks_headers, context)?;
    if !args.with_secrets {
        captured.state.redact();
        captured.files.retain(|kept| !kept.file.is_secret);
    }
    match &args.output {
        None => {
            context.output.document(&captured.state.to_value()?)?;
        }
        Some(path) => {
            let is_directory = path.as_os_str().as_encoded_bytes().ends_with(b"/") || path.is_dir();
            if args.with_luks_headers && !is_directory {
                return Err(Failure::usage("LUKS headers are separate files: --output must be a directory")
                    .hint("end the name with a slash"));
            }
            if is_directory {
                system_state::write_directory(path, &mut captured)?
            } else {
                atomic_write(path, &captured.state.to_json()?)?
            }
            context.output.note(&format!("wrote the machine's state to {}", escape::path(path)));
        }
    }
    let is_missing = |outcome| matches!(outcome, CollectorOutcome::Failed | CollectorOutcome::TimedOut);
    Ok(if captured.state.collectors.iter().any(|report| is_missing(report.outcome)) {
        CommandOutcome::Reported(ErrorKind::Partial)
    } else {
        CommandOutcome::Done
    })
}

/// The levels of [`ChangeSeverity`], in its order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum SeverityArg {
    /// Any difference
    Info,
    /// Works slightly differently
    Minor,
    /// A service or connection works differently
    Major,
    /// May not boot, or needs other disks
    Critical,
}

#[derive(Clone, Debug, clap::Args)]
pub struct SystemDiffArgs {
    /// The old state: SNAP, `live`, `live:DIR`, or a file from `system capture`
    #[arg(value_name = "OLD", value_parser = OsStringValueParser::new().try_map(parse_state))]
    pub old: SystemStateSource,

    /// The new state
    #[arg(value_name = "NEW", value_parser = OsStringValueParser::new().try_map(parse_state))]
    pub new: SystemStateSource,

    #[command(flatten)]
    pub filter: FilterArgs,

    /// Compare only this section; may be given several times
    #[arg(long, short, value_name = "NAME", value_enum)]
    pub section: Vec<SystemSection>,

    /// Omit less severe differences
    #[arg(long, value_name = "LEVEL", value_enum, default_value = "info")]
    pub severity: SeverityArg,

    /// Exit with status 5 if any listed difference exists
    #[arg(long)]
    pub exit_code: bool,

    /// The format
    #[arg(long, value_name = "FORMAT", value_enum, default_value = "text", conflicts_with = "json")]
    pub format: SystemReportFormat,
}

pub(crate) fn compare(args: &SystemDiffArgs, context: &Context) -> CommandResult {
    let (old, old_name) = system_state::load(&args.old, &args.filter, context)?;
    let (new, new_name) = system_state::load(&args.new, &args.filter, context)?;
    let mut state_diff = diff(&old, &new, (&old_name, &new_name))?;
    let min_severity = ChangeSeverity::ALL[args.severity as usize];
    let is_wanted = |change: &StateChange| {
        let section = args.section.is_empty() || args.section.iter().any(|one| one.has_name(&change.section));
        section && change.severity >= min_severity
    };
    state_diff.changes.retain(is_wanted);
    state_diff.update_counts();
    if context.output.json {
        context.output.document(&json!(state_diff))?;
    } else {
        print_result(&diff_report(&state_diff), args.format, context)?;
    }
    Ok(if args.exit_code && !state_diff.changes.is_empty() {
        CommandOutcome::Reported(ErrorKind::Objective)
    } else {
        CommandOutcome::Done
    })
}

fn diff_report(state_diff: &StateDiff) -> ReportDocument {
    let mut report = ReportDocument::new(format!("from {} to {}", state_diff.old, state_diff.new));
    if state_diff.changes.is_empty() {
        report.continue_section(SectionBody::Text("No difference.".to_owned()));
        return report;
    }
    let cell = |text: &Option<String>| text.clone().unwrap_or_default();
    let row = |change: &StateChange| {
        vec![
            change.severity.as_str().to_owned(),
            change.change.as_str().to_owned(),
            change.path.clone(),
            cell(&change.old),
            cell(&change.new),
            change.meaning.into(),
        ]
    };
    report.continue_section(SectionBody::Records {
        titles: vec!["SEVERITY", "CHANGE", "WHAT", "OLD", "NEW", "FOR A RESTORE"],
        rows: state_diff.changes.iter().map(row).collect(),
    });
    let counts = ChangeSeverity::ALL.iter().rev().map(|severity| {
        format!("{} {}", state_diff.counts.get(severity.as_str()).copied().unwrap_or(0), severity.as_str())
    });
    let total = format::pluralize(state_diff.changes.len() as u64, "difference", "differences");
    report.continue_section(SectionBody::Text(format!("{total}: {}", counts.collect::<Vec<_>>().join(", "))));
    report
}
