//! `lifeboat wal setup`: prints or sets what a server needs to archive its log, and proves that it does.

mod files;

use std::os::unix::fs::MetadataExt as _;
use std::thread;
use std::time::{Duration, Instant};

use serde::Serialize;

use crate::base::error_kind::ErrorKind;
use crate::base::role::Role;
use crate::cli::context::Context;
use crate::cli::exit::{CommandResult, Failure, Outcome};
use crate::cli::settings::database::DatabaseSettings;
use crate::cli::settings::model::JobSettings;
use crate::cli::values::parse_duration;
use crate::cli::{databases, opening};
use crate::database::archiver::{Archiving, Home, statement};
use crate::database::client::Source;
use crate::repo::open::Repository;
use crate::repo::snapshot::attachment::ContributeError;
use crate::repo::wal::name::{Stored, folder_of};
use crate::repo::wal::push::system_of;
use crate::sys::process;
use crate::text::escape;

/// The pause between two looks for the segment.
const LOOK: Duration = Duration::from_millis(200);

/// Make PostgreSQL archive its log into the repository, and prove it with one segment
///
/// For each database with `point_in_time` in a job. Without --apply, it prints the settings that the server
/// lacks. With it, it writes the directory `lifeboat` into the server's data directory (a script, the
/// repository's address, and a writer's key), and changes the settings. Repeat that after the repository's
/// address, replicas or access key have changed.
///
/// Once the server archives, this ends a segment and waits until the repository has it. Exit status 0 only
/// then; 13 if the server still needs --apply or a restart, which Lifeboat leaves to you.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat wal setup": "Show what the servers need, or prove that they archive.",
    "lifeboat wal setup nightly --apply": "Set it, for the databases of the job `nightly`.",
})]
pub struct Args {
    /// Only these jobs or databases
    #[arg(value_name = "JOB|DATABASE")]
    pub names: Vec<String>,

    /// Change the server's settings, and write its files
    #[arg(long)]
    pub apply: bool,

    /// Take the place of another program's archive_command
    #[arg(long, requires = "apply")]
    pub replace: bool,

    /// How long to wait for the segment
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "2m")]
    pub wait: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum State {
    NeedsSettings,
    NeedsRestart,
    Standby,
    Proved,
}

#[derive(Serialize)]
struct Row<'a> {
    job: &'a str,
    name: &'a str,
    state: State,
    statements: Vec<String>,
    segment: Option<String>,
}

pub fn run(args: &Args, context: &Context) -> CommandResult {
    let mut rows = Vec::new();
    for (name, job) in &context.settings()?.job {
        let is_named = |one: &DatabaseSettings| {
            args.names.is_empty() || args.names.contains(name) || args.names.contains(&one.name)
        };
        for database in job.database.iter().filter(|one| one.point_in_time.is_some() && is_named(one)) {
            let row = set_up(args, (name, job), database, context);
            let row = row.map_err(|failure| failure.context(&database.name))?;
            if !context.output.json {
                context.output.text(&told(&row, args))?;
            }
            rows.push(row);
        }
    }
    if rows.is_empty() {
        let which = if args.names.is_empty() { "no database" } else { "no database of that name or job" };
        return Err(Failure::usage(format!("{which} has the setting `point_in_time`"))
            .hint("add `point_in_time = \"14d\"` to a [[job.NAME.database]] of the engine postgres"));
    }
    if context.output.json {
        context.output.document(&object! { schema: "lifeboat.wal-setup/1", databases: &rows })?;
    }
    let is_done = rows.iter().all(|row| row.state == State::Proved);
    Ok(if is_done { Outcome::Done } else { Outcome::Told(ErrorKind::Waiting) })
}

fn failed(error: ContributeError) -> Failure {
    Failure::of(ErrorKind::Failed, &error)
}

fn set_up<'a>(
    args: &Args,
    (name, job): (&'a str, &JobSettings),
    database: &'a DatabaseSettings,
    context: &Context,
) -> Result<Row<'a>, Failure> {
    let source = databases::source(database, context)?;
    let archiving = source.archiving().map_err(failed)?;
    let repository = opening::repository(context, Some(job), Role::Writer)?;
    let statements: Vec<String> = archiving.changes().into_iter().map(statement).collect();
    if args.apply {
        if let Some(other) = archiving.other_archiver().filter(|_| !args.replace) {
            return Err(Failure::usage(format!("the server archives with {other:?} already"))
                .hint("--replace takes its place; `lifeboat man point-in-time` says how to keep both"));
        }
        files::install(&home(&source, &archiving)?, &repository, job, context)?;
        source.sql(&(statements.concat() + "SELECT pg_reload_conf();")).map_err(failed)?;
    }
    let (state, segment) = match () {
        () if !args.apply && !archiving.is_on() => (State::NeedsSettings, None),
        () if archiving.mode == "off" => (State::NeedsRestart, None),
        () if archiving.is_standby => (State::Standby, None),
        () => (State::Proved, Some(prove(&source, &archiving, &repository, args.wait, context)?)),
    };
    Ok(Row { job: name, name: &database.name, state, statements, segment })
}

/// The server's data directory, which must be on this machine.
fn home<'a>(source: &'a Source, archiving: &Archiving) -> Result<Home<'a>, Failure> {
    let Some(directory) = archiving.directory.clone() else {
        return Err(Failure::usage("this user may not change the server's settings")
            .hint("set `user` or `run_as` of the database to a superuser, at least for this command"));
    };
    let is_here = system_of(&directory).is_ok_and(|system| system.to_string() == archiving.system);
    let Some(stat) = directory.metadata().ok().filter(|_| is_here) else {
        let directory = escape::path(&directory);
        return Err(Failure::usage(format!("the server's files in {directory} cannot be read here"))
            .hint("run this on the server's machine, as root or as the server's account"));
    };
    let owner = (stat.uid() != process::own_ids().0).then(|| (stat.uid(), stat.gid()));
    Ok(Home { source, directory, owner })
}

/// Ends a segment, and returns its name once the repository has it.
fn prove(
    source: &Source,
    archiving: &Archiving,
    repository: &Repository,
    wait: Duration,
    context: &Context,
) -> Result<String, Failure> {
    let segment = source.finish_segment().map_err(failed)?;
    let folder = folder_of(archiving.system.parse().unwrap_or_default(), &segment);
    let (begun, interrupt) = (Instant::now(), context.interrupt()?);
    // Another server may have stored a segment of this name, so this one has to say that it succeeded.
    let is_done = format!("SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name = '{segment}.ready'");
    while begun.elapsed() < wait && !interrupt.is_set() {
        let listed = repository.client().list(&folder)?;
        let is_stored =
            listed.iter().filter_map(|meta| Stored::parse(&meta.key)).any(|one| one.name == segment);
        if is_stored && source.sql(&is_done).map_err(failed)? == "0" {
            return Ok(segment);
        }
        thread::sleep(LOOK);
    }
    let hint = match source.archiving().map_err(failed)?.failing {
        Some(file) => {
            format!("the server cannot archive {file}, and its log says why; `--apply` renews its files")
        }
        None => "the server archives elsewhere, or is behind; try --apply, or a longer --wait".to_owned(),
    };
    Err(Failure::new(ErrorKind::Failed, format!("the segment {segment} has not reached the repository"))
        .hint(hint))
}

fn told(row: &Row<'_>, args: &Args) -> String {
    let statements: String = row.statements.iter().map(|one| format!("  {one}\n")).collect();
    let name = row.name;
    let set = if args.apply && !statements.is_empty() {
        format!("{name}: set\n{statements}")
    } else {
        String::new()
    };
    set + &match row.state {
        State::NeedsSettings => format!(
            "{name}: the server does not archive its log with Lifeboat. It needs\n{statements}and the files \
             of that command; `lifeboat wal setup --apply` does both\n"
        ),
        State::NeedsRestart => format!("{name}: restart the server, and run `lifeboat wal setup` again\n"),
        State::Standby => format!("{name}: the server is a standby; run this again once it is promoted\n"),
        State::Proved => {
            format!(
                "{name}: the server archives; the repository has {}\n",
                row.segment.as_deref().unwrap_or_default()
            )
        }
    }
}
