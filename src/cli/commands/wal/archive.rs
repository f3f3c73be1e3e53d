//! `lifeboat wal archive`: archives the binary logs of MySQL and MariaDB, as their timer does.

use std::time::Duration;

use config::database::DatabaseSettings;
use context::Context;
use context::databases::{ConfiguredDatabase, configured};
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::{opening, replicas};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::text::{escape, format};
use operations::backup::binlog::ArchivedDatabase;
use operations::setup::point_in_time::{back_up, repair_archivers};
use serde::Serialize;

/// How long after a backup that a gap has caused another gap causes the next.
const BACKUP_INTERVAL: Duration = Duration::from_secs(3600);

/// Archive the binary log of MySQL or MariaDB up to now
///
/// Applies to each such database that has `point_in_time` in a job; `lifeboat schedule install` runs it every three
/// minutes. It makes the server begin a new file, and stores the files that the repository lacks. A writer's key is enough.
///
/// If the log has a gap after the last dump, it runs the job's backup, from which recoveries are possible again, and the
/// exit status is 4.
///
/// PostgreSQL archives by itself. For a job that has it in a container, this installs the archiver again if the
/// container was recreated.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat wal archive": "Store everything that the servers have committed so far.",
})]
pub struct Args {
    /// Only these jobs, or these databases as NAME or JOB/NAME
    #[arg(value_name = "JOB|DATABASE")]
    pub names: Vec<String>,
}

#[derive(Default, Serialize)]
struct BinlogArchiveRow<'a> {
    job: &'a str,
    name: &'a str,
    files: u64,
    stored_bytes: u64,
    /// What has gone wrong, if anything.
    problem: Option<String>,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let applies = |one: &DatabaseSettings| one.archives_binlog() || one.archives_in_container();
    // The timers name their jobs, whatever the databases of other jobs are called.
    let mut names = Vec::new();
    for typed in &args.names {
        let databases = context.settings()?.job.get(typed).into_iter().flat_map(|job| &job.database);
        let of_job =
            Vec::from_iter(databases.filter(|one| applies(one)).map(|one| format!("{typed}/{}", one.name)));
        names.extend(if of_job.is_empty() { vec![typed.clone()] } else { of_job });
    }
    let Some(named) = configured(context, &names, applies)? else {
        let subject = if args.names.is_empty() { "no database" } else { "no database of that name or job" };
        return Err(Failure::usage(format!(
            "{subject} has the engine mysql or mariadb, and `point_in_time`"
        ))
        .hint("PostgreSQL archives its WAL by itself; see `lifeboat man point-in-time`"));
    };
    let (binlogs, mut in_containers): (Vec<_>, Vec<_>) =
        named.into_iter().partition(|one| one.settings.archives_binlog());
    in_containers.dedup_by_key(|one| one.job_name);
    let repaired = Vec::from_iter(in_containers.iter().map(|one| repair_archivers(one.job, context)));
    let databases =
        Vec::from_iter(binlogs.into_iter().map(|ConfiguredDatabase { job_name, job, settings, .. }| {
            ArchivedDatabase { job_name, job, settings }
        }));
    let outcome = if databases.is_empty() && repaired.iter().any(Result::is_err) {
        CommandOutcome::Done
    } else {
        archive_binlogs(&databases, context)?
    };
    repaired.into_iter().collect::<Result<(), _>>().map(|()| outcome)
}

fn archive_binlogs(databases: &[ArchivedDatabase<'_>], context: &Context) -> CommandResult {
    let (mut rows, mut failures) = (Vec::new(), Vec::new());
    for database in databases {
        let mut row =
            BinlogArchiveRow { job: database.job_name, name: &database.settings.name, ..Default::default() };
        let failure = archive(database, &mut row, context).err().map(|failure| failure.context(row.name));
        row.problem = failure.as_ref().map(|failure| failure.message().to_owned());
        failures.extend(failure);
        rows.push(row);
    }
    if context.output.json {
        context.output.document(&object! { schema: "lifeboat.wal-archive/1", databases: &rows })?;
    }
    // Lost snapshots are for the commands that can do something about them.
    context.has_lost_snapshots.set(false);
    let Some(last) = failures.pop() else { return Ok(CommandOutcome::Done) };
    failures.iter().for_each(|failure| context.output.warn(failure.message_with_hint().trim_end()));
    if context.output.json { Ok(CommandOutcome::Reported(last.kind())) } else { Err(last) }
}

fn archive(
    database: &ArchivedDatabase<'_>,
    row: &mut BinlogArchiveRow<'_>,
    context: &Context,
) -> Result<(), Failure> {
    let repository = opening::repository(context, Some(database.job), Role::Writer)?;
    let Some(report) = database.archive(&repository, context)? else {
        context.output.note(&format!("{}: the log begins with the next backup", row.name));
        return Ok(());
    };
    replicas::catch_up_briefly(repository.client(), context);
    (row.files, row.stored_bytes) = (report.pushed.file_count, report.pushed.stored_bytes);
    report
        .damaged
        .iter()
        .for_each(|why| context.output.warn(&format!("damaged on the server: {}", escape::text(why))));
    let (files, size) = (format::pluralize(row.files, "file", "files"), format::size(row.stored_bytes));
    context.output.note(&format!("{}: archived {files} ({size})", row.name));
    let (mut record, now) = (database.record(context)?, context.clock.now());
    let Some(flaw) = record.health.flaw.clone() else { return Ok(()) };
    let gap = Failure::new(ErrorKind::Damage, format!("the archived binary log {flaw}"));
    if record.binlog.backup_begun.is_none_or(|begun| now < begun || begun.plus(BACKUP_INTERVAL) <= now) {
        record.binlog.backup_begun = Some(now);
        record.save(&context.state_dir()?)?;
        back_up(database.job_name, context)?;
    }
    if database.record(context)?.health.is_broken {
        return Err(gap.hint(format!(
            "nothing after that can be recovered until `lifeboat backup {}` succeeds",
            database.job_name
        )));
    }
    Err(gap.hint("a new backup was made, so only the time in between cannot be recovered"))
}
