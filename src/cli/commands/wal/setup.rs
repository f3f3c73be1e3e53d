//! `lifeboat wal setup`: prints or applies the settings for WAL archiving, and verifies that archiving works.

mod binlog;

use std::thread;
use std::time::{Duration, Instant};

use config::database::DatabaseSettings;
use config::model::JobSettings;
use config::values::parse_duration;
use context::Context;
use context::databases::{ConfiguredDatabase, configured};
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::opening;
use database::client::DumpSource;
use database::cluster::archiver::{ArchiveSettings, FOREIGN_WAL_MESSAGE, POSITION_QUERY, statement};
use database::cluster::installer::ArchiverInstaller;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::repo::open::Repository;
use engine::repo::wal::archive::{end_of, is_stored};
use engine::repo::wal::name::Lsn;
use engine::text::escape;
use operations::backup::binlog::ArchivedDatabase;
use operations::backup::databases;
use operations::wal_archiver::{self, failed, find_misplaced, open_installer};
use serde::Serialize;

const RELOAD_SQL: &str = "SELECT pg_reload_conf();";
/// How often to check whether the segment has arrived.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Prepare a database server for the archiving of its log, and verify that it works
///
/// Applies to each database that has `point_in_time` in a job. Without --apply, it prints the settings that the
/// server lacks. For MySQL and MariaDB, --apply writes an option file that turns the binary log on.
///
/// For PostgreSQL, --apply creates a private directory beside the data directory, DATA.lifeboat (a script, the
/// repository's address and access key, and a writer's key), and changes the settings. Run it again after the
/// repository's address, replicas or access key have changed.
///
/// Once archiving is enabled, it forces a segment switch and waits until the repository has the segment. Only then
/// is the exit status 0. It is 13 if the server still needs --apply or a restart; you must restart it yourself.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat wal setup": "Show what the servers need, or verify that they archive.",
    "lifeboat wal setup nightly --apply": "Apply the settings for the databases of the job `nightly`.",
})]
pub struct Args {
    /// Only these jobs, or these databases as NAME or JOB/NAME
    #[arg(value_name = "JOB|DATABASE")]
    pub names: Vec<String>,

    /// Change the server's settings, and write its files
    #[arg(long)]
    pub apply: bool,

    /// Replace another program's archive_command
    #[arg(long, requires = "apply")]
    pub replace: bool,

    /// How long to wait for the segment
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "2m")]
    pub wait: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum WalSetupState {
    NeedsSettings,
    NeedsRestart,
    Standby,
    Proved,
}

#[derive(Serialize)]
struct WalSetupRow<'a> {
    job: &'a str,
    name: &'a str,
    state: WalSetupState,
    statements: Vec<String>,
    segment: Option<String>,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let Some(databases) = configured(context, &args.names, |one| one.point_in_time.is_some())? else {
        let subject = if args.names.is_empty() { "no database" } else { "no database of that name or job" };
        return Err(Failure::usage(format!("{subject} has the setting `point_in_time`"))
            .hint("add `point_in_time = \"14d\"` to a [[job.NAME.database]] of the engine postgres, mysql or mariadb"));
    };
    let mut rows = Vec::new();
    for ConfiguredDatabase { name, job_name, job, settings } in databases {
        let result = if settings.archives_binlog() {
            binlog::set_up(ArchivedDatabase { job_name, job, settings }, args.apply, context)
        } else {
            set_up(args, (job_name, job), settings, context).map(|row| (summary(&row, args), row))
        };
        let (text, row) = result.map_err(|failure| failure.context(name.in_job()))?;
        if !context.output.json {
            context.output.text(&text)?;
        }
        rows.push(row);
    }
    if context.output.json {
        context.output.document(&object! { schema: "lifeboat.wal-setup/1", databases: &rows })?;
    }
    let is_done = rows.iter().all(|row| row.state == WalSetupState::Proved);
    Ok(if is_done { CommandOutcome::Done } else { CommandOutcome::Reported(ErrorKind::Waiting) })
}

fn set_up<'a>(
    args: &Args,
    (name, job): (&'a str, &JobSettings),
    database: &'a DatabaseSettings,
    context: &Context,
) -> Result<WalSetupRow<'a>, Failure> {
    let source = databases::source(database, context)?;
    let archiving = source.archive_settings().map_err(failed)?;
    let repository = opening::repository(context, Some(job), Role::Writer)?;
    let statements: Vec<String> = archiving.required_changes().into_iter().map(statement).collect();
    if let Some(other) = archiving.other_archiver().filter(|_| args.apply && !args.replace) {
        return Err(Failure::usage(format!("the server archives with {other:?} already")).hint(
            "use --replace to replace that command, or see `lifeboat man point-in-time` to keep both",
        ));
    }
    if !archiving.is_standby {
        expect_own_timeline(&source, &archiving, &repository)?;
    }
    if let Some(fault) = (!args.apply).then(|| find_misplaced(&source)?.location.fault()).flatten() {
        return Err(
            Failure::new(ErrorKind::Waiting, fault).hint(context.command_line.with(&["--apply"]).to_string())
        );
    }
    let installer = args.apply.then(|| open_installer(&source, &archiving)).transpose()?;
    if let Some(installer) = &installer {
        wal_archiver::install(installer, &source, &repository, job, context)?;
        source.run_sql(&(statements.concat() + RELOAD_SQL)).map_err(failed)?;
    }
    let (state, segment) = match () {
        () if !args.apply && !archiving.is_enabled() => (WalSetupState::NeedsSettings, None),
        () if archiving.mode == "off" => (WalSetupState::NeedsRestart, None),
        () if archiving.is_standby => (WalSetupState::Standby, None),
        () => match (verify_archiving(&source, &archiving, &repository, args.wait, context), &installer) {
            (Err(failure), Some(home)) => return Err(revert(home, &source, &archiving, failure)),
            (proved, _) => (WalSetupState::Proved, Some(proved?)),
        },
    };
    installer.iter().try_for_each(ArchiverInstaller::confirm).map_err(failed)?;
    Ok(WalSetupRow { job: name, name: &database.name, state, statements, segment })
}

/// Fails if the repository has more of the server's timeline than the server has written.
fn expect_own_timeline(
    source: &DumpSource,
    archiving: &ArchiveSettings,
    repository: &Repository,
) -> Result<(), Failure> {
    let timeline =
        source.run_sql("SELECT left(pg_walfile_name(pg_current_wal_insert_lsn()), 8)").map_err(failed)?;
    let timeline = u32::from_str_radix(&timeline, 16).unwrap_or_default();
    let end = end_of(repository, archiving.system.parse().unwrap_or_default(), timeline)?;
    let written: Lsn =
        source.run_sql(POSITION_QUERY).map_err(failed)?.trim_matches('"').parse().map_err(Failure::usage)?;
    if end > written { Err(Failure::new(ErrorKind::Failed, FOREIGN_WAL_MESSAGE)) } else { Ok(()) }
}

/// Restores the previous archive settings if they worked and the new ones fail.
fn revert(
    installer: &ArchiverInstaller<'_>,
    source: &DumpSource,
    previous: &ArchiveSettings,
    failure: Failure,
) -> Failure {
    if previous.failing.is_some() || source.archive_settings().is_ok_and(|now| now.failing.is_none()) {
        return failure;
    }
    let settings = [("archive_command", &previous.command), ("archive_library", &previous.library)];
    let statements: String =
        settings.iter().filter_map(|(name, value)| Some(statement((name, value.as_deref()?)))).collect();
    match installer.revert().and_then(|()| source.run_sql(&(statements + RELOAD_SQL))) {
        Ok(_) => failure.hint("see the server's log for the reason; the server archives as it did before"),
        Err(error) => failure.hint(format!("the previous archive settings could not be restored: {error}")),
    }
}

/// Forces a segment switch, and returns its name once the repository has it.
fn verify_archiving(
    source: &DumpSource,
    archiving: &ArchiveSettings,
    repository: &Repository,
    timeout: Duration,
    context: &Context,
) -> Result<String, Failure> {
    let segment = source.finish_segment().map_err(failed)?;
    let system = archiving.system.parse().unwrap_or_default();
    let (started, interrupt) = (Instant::now(), context.interrupt()?);
    // Another server may have stored a segment of this name, so also check that this server has archived it.
    let ready_count_query =
        format!("SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name = '{segment}.ready'");
    while started.elapsed() < timeout && !interrupt.is_set() {
        if is_stored(repository, system, &segment)?
            && source.run_sql(&ready_count_query).map_err(failed)? == "0"
        {
            return Ok(segment);
        }
        thread::sleep(POLL_INTERVAL);
    }
    let hint = match source.archive_settings().map_err(failed)?.failing {
        Some(file) => {
            format!(
                "the server cannot archive {file}, see its log for the reason; `--apply` rewrites the archiving files"
            )
        }
        None => "the server archives elsewhere, or is behind; try --apply, or a longer --wait".to_owned(),
    };
    Err(Failure::new(ErrorKind::Failed, format!("the WAL segment {segment} has not reached the repository"))
        .hint(hint))
}

fn summary(row: &WalSetupRow<'_>, args: &Args) -> String {
    let statements: String = row.statements.iter().map(|one| format!("  {one}\n")).collect();
    let name = escape::shell(&format!("{}/{}", row.job, row.name));
    let applied_text = if args.apply && !statements.is_empty() {
        format!("{name}: set\n{statements}")
    } else {
        String::new()
    };
    applied_text
        + &match row.state {
            WalSetupState::NeedsSettings => format!(
                "{name}: the server does not archive its WAL with Lifeboat. It needs\n{statements}and the files \
             that this command uses; `lifeboat wal setup {name} --apply` does both\n"
            ),
            WalSetupState::NeedsRestart => {
                format!("{name}: restart the server, and run `lifeboat wal setup {name}` again\n")
            }
            WalSetupState::Standby => {
                format!("{name}: the server is a standby; run this again once it is promoted\n")
            }
            WalSetupState::Proved => {
                format!(
                    "{name}: the server archives; the repository has {}\n",
                    row.segment.as_deref().unwrap_or_default()
                )
            }
        }
}
