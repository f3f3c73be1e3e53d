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
use engine::sys::child::Ending;
use engine::sys::command::{Input, Invocation};
use engine::sys::file::absolute;
use engine::sys::holders::service;
use engine::sys::meta::owners::account;

use crate::setup::archiver::sharing_command;
use crate::setup::call::call;
use crate::setup::compare::done;
use crate::status::inventory::server;

/// Whether `database` needs the step.
pub fn archives(database: &DatabaseSettings) -> bool {
    database.point_in_time.is_some() && database.container.is_none() && database.run_as.is_some()
}

/// Runs the step for the databases of the job `name`. A server that has never archived is restarted.
pub fn switch_on(name: &str, context: &Context) -> Result<(), Failure> {
    let Some(job) = context.settings()?.job.get(name) else { return Ok(()) };
    let stores: Vec<PathBuf> =
        context.repository(Some(job))?.urls().filter_map(directory_of).map(absolute).collect();
    let run = |invocation: Invocation| {
        let finished = invocation.without_secrets().run(Input::Nothing, Some(context.interrupt()?))?;
        let failed = || Failure::new(ErrorKind::Failed, format!("a command {}", finished.describe()));
        if finished.is_success() { Ok(()) } else { Err(failed()) }
    };
    for database in job.database.iter().filter(|database| archives(database)) {
        let group = database.run_as.as_deref().and_then(account).map(|account| account.gid);
        let is_open = |store: &PathBuf| store.metadata().is_ok_and(|found| Some(found.gid()) == group);
        if let Some(group) = group.filter(|_| !stores.iter().all(is_open)) {
            run(Invocation::shell(&sharing_command(group, &stores)))?;
        }
        let wal_setup = |options: &[&str]| {
            context.output.note(&format!(
                "\n$ lifeboat wal setup {}",
                [&[database.name.as_str()], options].concat().join(" ")
            ));
            let words = ["wal", "setup", &database.name].into_iter().chain(options.iter().copied());
            call(words.map(OsString::from).collect(), Input::Nothing, !context.output.json, context)
        };
        let mut finished = wal_setup(&["--apply"])?;
        let own = servers().into_iter().find(|running| server(database).is_some_and(|it| it.is(running)));
        if finished.ending == Ending::Exited(ErrorKind::Waiting.exit_status().into()) {
            let unit = own.and_then(|running| service(running.process)).ok_or_else(|| {
                Failure::new(
                    ErrorKind::Waiting,
                    "the server has to be restarted, and no service of systemd runs it",
                )
            })?;
            context.output.note(&format!("\n$ systemctl restart {unit}"));
            run(Invocation::new("systemctl", ["restart", &unit]))?;
            finished = wal_setup(&[])?;
        }
        done(finished, "wal setup")?;
    }
    Ok(())
}
