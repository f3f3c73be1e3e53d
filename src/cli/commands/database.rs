//! `lifeboat database`: lists the database dumps of a snapshot, and loads them.

mod available;
pub(crate) mod binlog;
mod destination;
mod list;
mod loading;
mod point_in_time;
mod report;
mod restore;

use config::values::parse_snapshot;
use context::Context;
use context::exit::{CommandResult, Failure};
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::{Attachment, KIND_DATABASE};
use engine::repo::snapshot::choose::name::SnapshotName;
use operations::notify::{self, Activity};

use crate::cli::commands::database::list::DatabaseListArgs;
use crate::cli::commands::database::restore::DatabaseRestoreArgs;

/// Commands for database dumps.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum DatabaseCommand {
    /// List the database dumps of a snapshot
    ///
    /// Shows each dump with its engine, the server's version, its position in the server's log, and files.
    List(DatabaseListArgs),
    /// Load a dump into a database
    ///
    /// Streams the dump from the snapshot into the database's own program (pg_restore, mariadb, sqlite3), or
    /// writes the file to where the server reads it. Then verifies the result against the information recorded in
    /// the dump: row counts, checksums, and the server's own verification. An existing database is replaced only
    /// after that.
    ///
    /// Existing data is only replaced with --replace. Without arguments, it lists what can be restored.
    Restore(Box<DatabaseRestoreArgs>),
}

pub(crate) fn run(command: &DatabaseCommand, context: &Context) -> CommandResult {
    match command {
        DatabaseCommand::List(args) => list::run(args, context),
        DatabaseCommand::Restore(args)
            if args.dry_run || args.snapshot.is_none() && !args.moment.is_given() =>
        {
            restore::run(args, context)
        }
        DatabaseCommand::Restore(args) => {
            let repository_activity = Activity::of_repository("restore", &context.repository(None)?);
            let database =
                args.name.clone().or(args.snapshot.clone()).unwrap_or_else(|| "the only one".into());
            let name = format!("{}/{database}", repository_activity.name);
            let activity = Activity { name, ..repository_activity };
            notify::run_and_report(context, activity, |_| restore::run(args, context))
        }
    }
}

/// The snapshot, and the dump's name in it, that the arguments `SNAP [NAME]` mean. A lone argument that is no snapshot
/// names the dump.
fn parse_names<'a>(
    first: &'a str,
    second: Option<&'a str>,
) -> Result<(SnapshotName, Option<&'a str>), Failure> {
    let (snapshot, dump) = match (parse_snapshot(first), second) {
        (Ok(snapshot), None) => return Ok((snapshot, None)),
        (Ok(snapshot), Some(dump)) => (snapshot, dump),
        (Err(_), None) => (SnapshotName::LATEST, first),
        (Err(why), Some(_)) => return Err(Failure::usage(format!("{first:?} is not a snapshot: {why}"))),
    };
    let (snapshot, dump) = database::name::narrow(&snapshot, dump)?;
    Ok((snapshot, Some(dump)))
}

fn databases_of(snapshot: &Snapshot) -> impl Iterator<Item = &Attachment> {
    snapshot.attachments.iter().filter(|one| one.kind == KIND_DATABASE)
}

fn find_dump<'s>(snapshot: &'s Snapshot, name: Option<&str>) -> Result<&'s Attachment, Failure> {
    let dumps: Vec<&Attachment> = databases_of(snapshot).collect();
    let names = dumps.iter().map(|one| one.name.as_str()).collect::<Vec<_>>().join(", ");
    let id = snapshot.id.short();
    match (name, &dumps[..]) {
        (_, []) => Err(Failure::usage(format!("snapshot {id} has no database dump"))
            .hint("a job dumps only the databases listed in its [[job.NAME.database]]")),
        (None, [one]) => Ok(one),
        (None, _) => Err(Failure::usage(format!("snapshot {id} has several dumps: specify one of {names}"))),
        (Some(name), all) => all.iter().find(|one| one.name == name).copied().ok_or_else(|| {
            Failure::usage(format!("snapshot {id} has no dump {name:?}"))
                .hint(format!("available dumps: {names}"))
        }),
    }
}
