//! `lifeboat ls`: lists the contents of a snapshot.
use std::io::{BufWriter, Write as _};

use clap::builder::{OsStringValueParser, TypedValueParser};
use config::values::SnapshotPath;
use context::Context;
use context::browsing::{BrowseSession, write_row};
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::selection::FilterArgs;
use engine::base::role::Role;
use engine::browse::error::BrowseError;
use engine::browse::ls;
use engine::browse::row::EntryRow;
use engine::sys::status_line::StatusAwareStdout;

use crate::cli::values::parse_snapshot_path;

/// List the contents of a snapshot
///
/// Lists the entries of a directory in a snapshot.
///
/// Control characters in names are shown escaped; --json has the exact names.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat ls latest": "List the sources of the newest snapshot.",
    "lifeboat ls latest@web1:/srv": "One directory of the newest snapshot of one host.",
    "lifeboat ls yesterday:/etc --job nightly": "What a job had saved by the end of yesterday.",
    "lifeboat ls --long --recursive 1f3a9c7e:/etc":
        "Everything below one directory, with modes, owners, sizes and times.",
})]
pub struct Args {
    /// The snapshot, and a path in it
    #[arg(value_name = "SNAP[:PATH]", value_parser = OsStringValueParser::new().try_map(parse_snapshot_path))]
    pub snapshot: SnapshotPath,

    /// Show mode, owner, size and modification time
    #[arg(long, short)]
    pub long: bool,

    /// List subdirectories recursively
    #[arg(long, short = 'R')]
    pub recursive: bool,

    #[command(flatten)]
    pub filter: FilterArgs,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let session = BrowseSession::new(context, Role::Maintainer, "listing files")?;
    let (snapshot, path) = session.resolve_path(&args.snapshot, &args.filter)?;
    let mut out = BufWriter::new(StatusAwareStdout::lock());
    let json = context.output.json;
    let mut is_empty = true;
    let mut on_entry = |row: EntryRow| {
        is_empty = false;
        write_row(&mut out, &row, json, args.long).map_err(BrowseError::Output)
    };
    let result = ls::list(&session.browse_context()?, &snapshot, &path, args.recursive, &mut on_entry);
    let flushed = out.flush();
    session.finish();
    let unreadable = result?;
    flushed.map_err(|error| Failure::from_output_error(&error))?;
    session.finish_with_unreadable(&unreadable);
    if is_empty && unreadable.count == 0 {
        context.output.note(&format!("{path} is empty"));
    }
    Ok(CommandOutcome::Done)
}
