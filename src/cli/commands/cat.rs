//! `lifeboat cat`: prints files from a snapshot.
use std::io::{BufWriter, Write as _};

use clap::builder::{OsStringValueParser, TypedValueParser};
use config::values::SnapshotPath;
use context::Context;
use context::browsing::BrowseSession;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::selection::FilterArgs;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::browse::cat;
use engine::sys::status_line::StatusAwareStdout;

use crate::cli::values::parse_snapshot_path;

/// Print files from a snapshot
///
/// Writes the contents of files to standard output, one after another. If a file was not backed up
/// completely, it is reported on standard error and the exit status is 3. The same applies to a SQLite file
/// whose newest changes are in a separate log file.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat cat latest:/etc/fstab": "Print one file.",
    "lifeboat cat latest~1:/etc/fstab": "Print the same file from the previous snapshot.",
    "lifeboat cat latest@db1:/all.sql | psql": "Feed a dump to a program.",
})]
pub struct Args {
    /// A snapshot, and a file in it
    #[arg(value_name = "SNAP:PATH", required = true,
          value_parser = OsStringValueParser::new().try_map(parse_snapshot_path))]
    pub files: Vec<SnapshotPath>,

    #[command(flatten)]
    pub filter: FilterArgs,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let session = BrowseSession::new(context, Role::Restorer, "reading files")?;
    let mut out = BufWriter::with_capacity(1 << 20, StatusAwareStdout::lock());
    let mut outcome = CommandOutcome::Done;
    for file in &args.files {
        if file.path.is_none() {
            return Err(Failure::usage("specify a file: SNAP:PATH"));
        }
        let (snapshot, path) = session.resolve_path(file, &args.filter)?;
        if cat::cat(&session.browse_context()?, &snapshot, &path, &mut out)?.fault.is_some() {
            outcome = CommandOutcome::Reported(ErrorKind::Partial);
        }
    }
    out.flush().map_err(|error| Failure::from_output_error(&error))?;
    session.finish();
    Ok(outcome)
}
