//! `lifeboat database`: lists the database dumps of a snapshot, and loads them.

pub mod args;
mod available;
pub mod load;
mod place;
mod report;
pub mod restore;
pub mod server;

use crate::base::role::Role;
use crate::cli::browsing::Opened;
use crate::cli::choosing::FilterArgs;
use crate::cli::commands::database::args::RestoreArgs;
use crate::cli::context::Context;
use crate::cli::exit::{CommandResult, Outcome};
use crate::cli::notifying::{self, Activity};
use crate::cli::values::parse_snapshot;
use crate::repo::attachment::{Attachment, KIND_DATABASE};
use crate::repo::choose::name::SnapshotName;
use crate::repo::snapshot::Snapshot;
use crate::system::database::manifest;
use crate::text::format;
use crate::text::table::Table;

/// Commands for database dumps.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum Command {
    /// List the database dumps of a snapshot
    ///
    /// Shows each dump with its engine, the server's version, its position in the server's log, and files.
    List(ListArgs),
    /// Load a dump into a database
    ///
    /// Streams the dump from the snapshot into the database's own program (pg_restore, mariadb, sqlite3), or
    /// writes the file where the server reads it, and compares the result with the facts recorded in the
    /// dump: numbers of rows, checksums, the server's own verification. Only then does it replace an existing
    /// database.
    ///
    /// Existing data is only replaced with --replace. Without arguments, it lists what can be restored.
    Restore(Box<RestoreArgs>),
}

pub fn run(command: &Command, context: &Context) -> CommandResult {
    match command {
        Command::List(args) => list(args, context),
        Command::Restore(args) if args.dry_run || args.snapshot.is_none() => restore::run(args, context),
        Command::Restore(args) => {
            let of_repository = Activity::of_repository("restore", &context.repository(None)?);
            let database =
                args.name.clone().or(args.snapshot.clone()).unwrap_or_else(|| "the only one".into());
            let name = format!("{}/{database}", of_repository.name);
            let activity = Activity { name, ..of_repository };
            notifying::reported(context, activity, |_| restore::run(args, context))
        }
    }
}

fn databases_of(snapshot: &Snapshot) -> impl Iterator<Item = &Attachment> {
    snapshot.attachments.iter().filter(|one| one.kind == KIND_DATABASE)
}

/// The options of `database list`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat database list latest": "Show the dumps in the newest snapshot: engines, versions, positions, \
                                      files.",
})]
pub struct ListArgs {
    /// The snapshot: `latest`, `latest@HOST`, `latest~1`, a time, or the beginning of an id
    #[arg(value_name = "SNAP", value_parser = parse_snapshot)]
    pub snapshot: SnapshotName,

    #[command(flatten)]
    pub filter: FilterArgs,
}

pub fn list(args: &ListArgs, context: &Context) -> CommandResult {
    let opened = Opened::new(context, Role::Maintainer, "listing a snapshot's dumps")?;
    let snapshot = opened.snapshot(&args.snapshot, &args.filter)?;
    let databases: Vec<&Attachment> = databases_of(&snapshot).collect();
    opened.finish();
    if context.output.json {
        let schema = "lifeboat.database-list/1";
        return context.output.document(&object! { schema, snapshot: snapshot.id, databases });
    }
    if databases.is_empty() {
        let other = opened.other(|other| databases_of(other).next().is_some());
        let other = other.map(|other| format!("; {other}")).unwrap_or_default();
        context.output.note(&format!("snapshot {} has no database dump{other}", snapshot.id.short()));
        return Ok(Outcome::Done);
    }
    let mut table = Table::of("NAME  ENGINE  VERSION…  POSITION…  FILES…  #SIZE");
    for database in databases {
        let files: Vec<&str> = database
            .files
            .iter()
            .filter(|file| file.role != manifest::ROLE)
            .map(|file| file.path.as_str())
            .collect();
        let fault = database.fault.as_ref().map(|why| format!(" (incomplete: {why})")).unwrap_or_default();
        table.row([
            database.name.clone(),
            database.engine.clone().unwrap_or_default(),
            database.version.clone().unwrap_or_default(),
            database.position.clone().unwrap_or_default(),
            format!("{}{fault}", files.join(" ")),
            format::size(database.files.iter().map(|file| file.bytes).sum()),
        ]);
    }
    context.output.table(&table)
}
