//! The step that makes this machine's database servers archive their logs, including the manual steps that `lifeboat
//! wal setup` asks for.

use std::ffi::OsString;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use config::database::DatabaseSettings;
use config::model::JobSettings;
use context::Context;
use context::exit::Failure;
use context::opening;
use database::client::DumpSource;
use database::mysql::binlog::server::BinlogSource;
use database::running::servers;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::store::directory_of;
use engine::sys::child::ExitReason;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::file::absolute;
use engine::sys::meta::owners::account;
use engine::sys::open_files::systemd_service;
use machine::container;

use crate::backup::databases;
use crate::setup::invoke::{invocation, run_self};
use crate::setup::test_restore::ensure_success;
use crate::status::inventory::dumped_server;
use crate::wal_archiver::{self, sharing_command};

const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Whether `database` needs the step.
pub fn needs_archiving(database: &DatabaseSettings) -> bool {
    database.archives_binlog()
        || database.point_in_time.is_some() && database.container.is_none() && database.run_as.is_some()
}

/// Runs the step for the databases of the job `name`. A server that has never archived is restarted.
pub(crate) fn enable_archiving(name: &str, context: &Context) -> Result<(), Failure> {
    let Some(job) = context.settings()?.job.get(name) else { return Ok(()) };
    let stores: Vec<PathBuf> =
        context.repository(Some(job))?.urls().filter_map(directory_of).map(absolute).collect();
    let run = |invocation: Invocation| {
        let output = invocation.without_secrets().run(ChildInput::Nothing, Some(context.interrupt()?))?;
        let failed = || Failure::new(ErrorKind::Failed, format!("a command {}", output.describe()));
        if output.is_success() { Ok(()) } else { Err(failed()) }
    };
    for database in job.database.iter().filter(|database| needs_archiving(database)) {
        // PostgreSQL writes to the repository itself.
        let group = database
            .run_as
            .as_deref()
            .filter(|_| !database.archives_binlog())
            .and_then(account)
            .map(|account| account.gid);
        let is_group_owned = |store: &PathBuf| store.metadata().is_ok_and(|found| Some(found.gid()) == group);
        if let Some(group) = group.filter(|_| !stores.iter().all(is_group_owned)) {
            run(Invocation::shell(&sharing_command(group, &stores)))?;
        }
        let full_name = format!("{name}/{}", database.name);
        let wal_setup = |options: &[&str]| {
            context.output.note(&format!(
                "\n$ lifeboat wal setup {}",
                [&[full_name.as_str()], options].concat().join(" ")
            ));
            let args = ["wal", "setup", &full_name].into_iter().chain(options.iter().copied());
            run_self(args.map(OsString::from).collect(), ChildInput::Nothing, !context.output.json, context)
        };
        let mut output = wal_setup(&["--apply"])?;
        let running_server = servers()
            .into_iter()
            .find(|running| dumped_server(database).is_some_and(|it| it.matches(running)));
        if output.exit == ExitReason::Exited(ErrorKind::Waiting.exit_status().into()) {
            let restart = restart_command(database, running_server.map(|running| running.pid))?;
            context.output.note(&format!("\n$ {}", restart.join(" ")));
            run(Invocation::new(&restart[0], &restart[1..]))?;
            wait_for_server(database, context)?;
            output = wal_setup(&[])?;
        }
        ensure_success(output, "wal setup")?;
    }
    Ok(())
}

/// The servers of `job` that archive by themselves, and can be asked.
fn archiving_servers(job: &JobSettings, context: &Context) -> Vec<DumpSource> {
    let archiving = job.database.iter().filter(|one| one.point_in_time.is_some() && !one.archives_binlog());
    archiving.filter_map(|one| databases::source(one, context).ok()).collect()
}

/// Whether [`repair_archivers`] has anything to do.
pub(crate) fn has_misplaced_archiver(job: &JobSettings, context: &Context) -> bool {
    archiving_servers(job, context).iter().any(|source| wal_archiver::find_misplaced(source).is_some())
}

/// Puts the archivers of the servers of `job` into their private directories.
pub fn repair_archivers(job: &JobSettings, context: &Context) -> Result<(), Failure> {
    for misplaced in archiving_servers(job, context).iter().filter_map(wal_archiver::find_misplaced) {
        let repository = opening::repository(context, Some(job), Role::Writer)?;
        wal_archiver::repair(misplaced, &repository, job, context)?;
    }
    Ok(())
}

/// The command that restarts the server of `database`, which has the process `pid`.
fn restart_command(database: &DatabaseSettings, pid: Option<u32>) -> Result<[String; 3], Failure> {
    if let Some((runtime, container)) =
        database.container.as_ref().and_then(|name| container::find(name).ok())
    {
        return Ok([runtime.program().into(), "restart".into(), container.name]);
    }
    let unit = pid.and_then(systemd_service).ok_or_else(|| {
        Failure::new(
            ErrorKind::Waiting,
            "the server has to be restarted, but it is not run by a systemd service",
        )
    })?;
    Ok(["systemctl".into(), "restart".into(), unit])
}

/// A container counts as restarted before its server answers.
fn wait_for_server(database: &DatabaseSettings, context: &Context) -> Result<(), Failure> {
    let started = Instant::now();
    let answers =
        || databases::source(database, context).is_ok_and(|source| BinlogSource::connect(&source).is_ok());
    while database.archives_binlog()
        && !answers()
        && started.elapsed() < START_TIMEOUT
        && !context.interrupt()?.is_set()
    {
        thread::sleep(Duration::from_millis(500));
    }
    Ok(())
}

/// Runs the backup of the job `name` as its timer does. The backup itself reports how it has ended.
pub fn back_up(name: &str, context: &Context) -> Result<(), Failure> {
    let mut backup = invocation(["backup", name].map(OsString::from).into(), context)?;
    // The archiver has opened the repository with these, if they are set.
    backup.environment.removed_variables.clear();
    backup.inherits_output = !context.output.json;
    Ok(backup.run(ChildInput::Nothing, Some(context.interrupt()?)).map(drop)?)
}
