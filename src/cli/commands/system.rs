//! `lifeboat system`: the state of a machine apart from its files.

mod capture;

use clap::ValueEnum;
use clap::builder::{OsStringValueParser, TypedValueParser};
use context::Context;
use context::exit::CommandResult;
use context::selection::FilterArgs;
use context::system_state::{self, SystemStateSource, parse_state};
use engine::text::report::ReportDocument;
use serde_json::{Map, Value};

use crate::cli::commands::system::capture::{CaptureArgs, SystemDiffArgs};
use crate::cli::system_report;
use crate::cli::system_report::SystemSection;

/// Commands for the state of machines.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum SystemCommand {
    /// Capture the machine's state without a backup
    ///
    /// Examines disks, boot loader, packages, services, accounts, network and containers in parallel, each
    /// with a timeout. Missing facts cause warnings; the exit status is 3 if a whole section is missing.
    /// `lifeboat backup --system` does the same and keeps the state in the snapshot.
    ///
    /// Password hashes, container environment variables and files with secrets are omitted unless --with-secrets
    /// is given; a snapshot includes them, because it is encrypted.
    #[command(after_help = examples! {
        "lifeboat system capture": "Print the machine's state as JSON, without secrets.",
        "lifeboat system capture --output /root/state/":
            "Write it with the files it comes from (fstab, keyrings, …) into a new directory.",
        "lifeboat system capture --root /mnt/new --output new.json":
            "Capture the system that is mounted at /mnt/new.",
    })]
    Capture(CaptureArgs),
    /// Show a machine's state
    ///
    /// Shows the state in a snapshot (from `lifeboat backup --system`), in a file (from `lifeboat system
    /// capture`), or of this machine. Secrets are never shown.
    #[command(after_help = examples! {
        "lifeboat system show latest": "Show the state in the newest snapshot.",
        "lifeboat system show live --section storage --section boot":
            "Show disks and boot configuration of this machine.",
        "lifeboat system show latest@web1 --format html > web1.html":
            "Write one page, to be printed and kept in a safe.",
    })]
    Show(SystemShowArgs),
    /// Compare two states, and show what the differences mean for a restore
    ///
    /// Lists everything added, removed or changed from OLD to NEW, the worst first. The severity shows how
    /// much it matters when OLD is restored: `critical` (it may not boot, or needs other disks), `major` (a
    /// service or connection works differently), `minor`, `info` (changes by itself). If a fact could not be
    /// captured on one side, the difference is `unknown` rather than `removed`.
    #[command(after_help = examples! {
        "lifeboat system diff latest live":
            "Show what has changed on this machine since then, and what that means for a restore.",
        "lifeboat system diff latest live --severity major --exit-code":
            "For monitoring: exit status 5 if something important has changed.",
        "lifeboat system diff ./before.json live:/mnt/new --section packages --section accounts":
            "Compare a file with a system in a directory.",
    })]
    Diff(SystemDiffArgs),
}

/// Formats for reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum SystemReportFormat {
    /// Tables and trees
    #[default]
    Text,
    /// A self-contained HTML page
    Html,
}

pub(crate) fn run(command: &SystemCommand, context: &Context) -> CommandResult {
    match command {
        SystemCommand::Capture(args) => capture::capture_state(args, context),
        SystemCommand::Show(args) => show(args, context),
        SystemCommand::Diff(args) => capture::compare(args, context),
    }
}

fn print_result(report: &ReportDocument, format: SystemReportFormat, context: &Context) -> CommandResult {
    match format {
        SystemReportFormat::Text => {
            context.output.text(&report.text(context.output.width, context.output.style))
        }
        SystemReportFormat::Html => context.output.text(&report.html()),
    }
}

#[derive(Clone, Debug, clap::Args)]
pub struct SystemShowArgs {
    /// SNAP, `live`, `live:DIR`, or a file from `system capture`
    #[arg(value_name = "STATE", default_value = "latest",
          value_parser = OsStringValueParser::new().try_map(parse_state))]
    pub state: SystemStateSource,

    #[command(flatten)]
    pub filter: FilterArgs,

    /// Show only this section; may be given several times
    #[arg(long, short, value_name = "NAME", value_enum)]
    pub section: Vec<SystemSection>,

    /// The format
    #[arg(long, value_name = "FORMAT", value_enum, default_value = "text", conflicts_with = "json")]
    pub format: SystemReportFormat,
}

fn show(args: &SystemShowArgs, context: &Context) -> CommandResult {
    let (mut state, source_name) = system_state::load(&args.state, &args.filter, context)?;
    state.redact();
    if context.output.json {
        return context.output.document(&filter_sections(state.to_value()?, &args.section));
    }
    let title = format!("{}: the state of {}", source_name, system_report::machine_name(&state));
    let report = system_report::report(&state, title, &args.section);
    print_result(&report, args.format, context)
}

/// The document with only the chosen sections, and the fields that identify it.
fn filter_sections(document: Value, sections: &[SystemSection]) -> Value {
    let Value::Object(fields) = document else { return document };
    if sections.is_empty() {
        return Value::Object(fields);
    }
    let is_header_field = |name: &str| matches!(name, "schema" | "captured" | "tool" | "root");
    let is_wanted = |name: &str| sections.iter().any(|section| section.has_name(name));
    let kept: Map<String, Value> =
        fields.into_iter().filter(|(name, _)| is_header_field(name) || is_wanted(name)).collect();
    Value::Object(kept)
}
