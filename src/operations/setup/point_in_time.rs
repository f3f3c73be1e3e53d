//! The step that makes this machine's PostgreSQL servers archive their WAL, including the manual steps that `lifeboat
//! wal setup` asks for.

use std::ffi::OsString;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

use config::database::DatabaseSettings;
use context::Context;
use context::exit::Failure;
use database::running::servers;
use engine::base::error_kind::ErrorKind;
use engine::store::directory_of;
use engine::sys::child::ExitReason;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::file::absolute;
use engine::sys::meta::owners::account;
use engine::sys::open_files::systemd_service;

use crate::setup::archiver::sharing_command;
use crate::setup::invoke::run_self;
use crate::setup::test_restore::ensure_success;
use crate::status::inventory::dumped_server;

/// Whether `database` needs the step.
pub fn needs_archiving(database: &DatabaseSettings) -> bool {
    database.point_in_time.is_some() && database.container.is_none() && database.run_as.is_some()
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
        let group = database.run_as.as_deref().and_then(account).map(|account| account.gid);
        let is_group_owned = |store: &PathBuf| store.metadata().is_ok_and(|found| Some(found.gid()) == group);
        if let Some(group) = group.filter(|_| !stores.iter().all(is_group_owned)) {
            run(Invocation::shell(&sharing_command(group, &stores)))?;
        }
        let wal_setup = |options: &[&str]| {
            context.output.note(&format!(
                "\n$ lifeboat wal setup {}",
                [&[database.name.as_str()], options].concat().join(" ")
            ));
            let args = ["wal", "setup", &database.name].into_iter().chain(options.iter().copied());
            run_self(args.map(OsString::from).collect(), ChildInput::Nothing, !context.output.json, context)
        };
        let mut output = wal_setup(&["--apply"])?;
        let running_server = servers()
            .into_iter()
            .find(|running| dumped_server(database).is_some_and(|it| it.matches(running)));
        if output.exit == ExitReason::Exited(ErrorKind::Waiting.exit_status().into()) {
            let unit = running_server.and_then(|running| systemd_service(running.pid)).ok_or_else(|| {
                Failure::new(
                    ErrorKind::Waiting,
                    "the server has to be restarted, but it is not run by a systemd service",
                )
            })?;
            context.output.note(&format!("\n$ systemctl restart {unit}"));
            run(Invocation::new("systemctl", ["restart", &unit]))?;
            output = wal_setup(&[])?;
        }
        ensure_success(output, "wal setup")?;
    }
    Ok(())
}
