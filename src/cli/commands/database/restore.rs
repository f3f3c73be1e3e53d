//! `lifeboat database restore`: loads a dump of a snapshot into a database.

use std::path::PathBuf;

use config::database::DatabaseSettings;
use config::environment;
use config::values::parse_snapshot;
use context::Context;
use context::browsing::BrowseSession;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::safeguards::{self, TrustedArg};
use context::selection::FilterArgs;
use context::unambiguous::{RestoredPart, qualify};
use context::{databases, passwords};
use database::manifest::{self, DumpManifest};
use database::restore::LoadTarget;
use database::{caveats, load};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::browse::browse_context::BrowseContext;
use engine::browse::path::SnapPath;
use engine::browse::pipe::with_contents;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::snapshot::choose::describe;
use engine::repo::snapshot::choose::name::{SnapshotName, SnapshotSelector};
use engine::repo::snapshot::engine::DatabaseEngine;
use engine::repo::wal::base::has_log;
use engine::repo::wal::binlog::locate::BinlogStop;
use engine::sys::file::absolute;
use engine::text::escape;
use machine::container::exec::ContainerExec;
use operations::database_server;
use recovery::plan::command_env::InheritedEnvironment;
use recovery::plan::load::DumpLoader;

use crate::cli::commands::database::binlog::{BinlogPointOutput, BinlogRequest};
use crate::cli::commands::database::destination::parse_destination;
use crate::cli::commands::database::loading::LoadRunner;
use crate::cli::commands::database::point_in_time::{self, PointInTimeArgs, RecoveryPointOutput};
use crate::cli::commands::database::report::{self, ActionRow};
use crate::cli::commands::database::{available, databases_of, find_dump, parse_names};

const MANIFEST_MAX_BYTES: u64 = 64 << 20;

/// The options of `database restore`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat database restore":
        "List all dumps with their age, size and the command that restores each.",
    "lifeboat database restore latest main --dry-run":
        "Show every command that would load the dump `main` into its original server.",
    "lifeboat database restore wiki/mariadb --replace": "Roll back the database `mariadb` of the job `wiki`.",
    "lifeboat database restore latest main --to /run/postgresql:5433 --run-as postgres":
        "Load it into another PostgreSQL server, whose socket is in /run/postgresql.",
    "lifeboat database restore latest main --to root@/run/mysqld/mysqld.sock":
        "Load a MariaDB dump as the administrator, if the backup user lacks the privileges.",
    "lifeboat database restore latest main --only shop --as shop_0217": "Load a copy beside the live database.",
    "lifeboat database restore latest main --only shop --table orders": "Restore a table that was dropped.",
    "lifeboat database restore main --at 14:06:59 --only shop --as shop_then":
        "Recover a database of MySQL or MariaDB to that second, beside the live one.",
    "lifeboat database restore cluster --at 14:06:59 --to /var/lib/postgresql/15/then":
        "Recover a PostgreSQL cluster to that second, in a new directory.",
    "lifeboat database restore cluster --at 14:06:59 --replace --delta":
        "Roll back the stopped cluster in place, writing only the differences.",
    "lifeboat database restore latest app --to /srv/app/restored.db": "Restore to a SQLite file.",
    "lifeboat restore latest:/.lifeboat/databases/main --target dumps":
        "Only fetch the plain dumps; manifest.json has the commands that load them.",
})]
pub struct DatabaseRestoreArgs {
    /// The snapshot: `latest`, `latest@HOST`, `latest~1`, a time, or an id prefix
    ///
    /// `latest` is the newest snapshot with the dump. Without a snapshot and a name, the dumps that can be
    /// restored are listed.
    #[arg(value_name = "SNAP")]
    pub snapshot: Option<String>,

    /// For runbooks: fail if the snapshot's name could mean several hosts or jobs
    #[arg(long, hide = true)]
    pub unambiguous: bool,

    #[command(flatten)]
    pub filter: FilterArgs,

    /// The dump, as NAME, JOB/NAME or HOST/JOB/NAME; may be omitted if there is only one
    ///
    /// A name that several jobs have is refused.
    #[arg(value_name = "NAME")]
    pub name: Option<String>,

    /// The destination: [USER@]HOST[:PORT] or [USER@]SOCKET[:PORT] of a server, or a file or directory
    ///
    /// Defaults to the database that the dump came from; a snapshot name without a host then matches only this
    /// machine's snapshots. A value with a slash is a socket for postgres, mysql and mariadb, and the location of
    /// the files for sqlite, redis and base backups.
    #[arg(long, value_name = "PLACE")]
    pub to: Option<String>,

    /// Load the dump with the programs in this Docker or podman container
    ///
    /// By default, a dump that was taken in a container is loaded into that container.
    #[arg(long, value_name = "NAME")]
    pub container: Option<String>,

    /// Restore only this database from a dump that contains several; may be given several times
    #[arg(long, value_name = "DATABASE")]
    pub only: Vec<String>,

    /// Load the database under this name, beside the live one
    ///
    /// If the dump has several databases, choose one with --only.
    #[arg(long = "as", value_name = "NEWNAME")]
    pub rename: Option<String>,

    /// Restore only this table, with its keys, indexes, policies and grants; may be given several times
    ///
    /// The table is loaded into the live database, or with --as into a new one. If the dump has several databases, choose
    /// one with --only.
    #[arg(long = "table", value_name = "TABLE")]
    pub tables: Vec<String>,

    /// Accept a database even if loading it had errors, or it differs from the dump
    ///
    /// Without this option, such a database is kept under a temporary name for inspection. With it, the errors
    /// are still reported, and the exit status is 3. A replay of a binary log then skips the transactions that fail,
    /// and replaces the live data even if its result may differ from the original.
    #[arg(long)]
    pub accept: bool,

    /// The number of connections that load and compare a database [default: one for each CPU, at most 8]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=256))]
    pub jobs: Option<u16>,

    #[command(flatten)]
    pub moment: PointInTimeArgs,

    /// Replace existing data
    ///
    /// The new data is loaded under another name, compared with the dump, and only then replaces the old
    /// data. That needs space for both. Tables and rows that the job leaves out stay, or else nothing is changed. A dump of engine `command` is loaded only with this option, because
    /// its program writes into whatever database is there.
    #[arg(long)]
    pub replace: bool,

    #[command(flatten)]
    pub trust: TrustedArg,

    /// Show the commands without running them
    #[arg(long, short = 'n')]
    pub dry_run: bool,

    /// The account that the programs run as
    #[arg(long, value_name = "ACCOUNT")]
    pub run_as: Option<String>,

    /// The directory of the database programs, if they are not in PATH
    #[arg(long, value_name = "DIR")]
    pub bin_dir: Option<PathBuf>,

    /// Read the database user's password from the first line of a file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["password_env", "password_command"])]
    pub password_file: Option<PathBuf>,

    /// Read the password from an environment variable
    #[arg(long, value_name = "NAME", conflicts_with = "password_command")]
    pub password_env: Option<String>,

    /// Read the password from the first line that a command prints
    #[arg(long, value_name = "COMMAND")]
    pub password_command: Option<String>,

    /// A file in the database's own format with user and password: PGPASSFILE, or a mysql option file
    #[arg(long, value_name = "FILE")]
    pub credentials_file: Option<PathBuf>,

    /// The program that reads a dump of engine `command`, and its arguments
    #[arg(last = true, value_name = "PROGRAM")]
    pub program: Vec<String>,
}

pub(crate) fn run(args: &DatabaseRestoreArgs, context: &Context) -> CommandResult {
    let session = BrowseSession::new(context, Role::Restorer, "restoring databases")?;
    let Some((name, dump)) = args.requested_dump()? else {
        return available::show(&args.filter, &session, context);
    };
    let browse_context = session.browse_context()?;
    let (choice, part) = ((dump, args.to.is_none()), (RestoredPart::Dump(dump), args.to.is_none()));
    let name = if args.unambiguous { qualify(context, &browse_context, &name, part)? } else { name };
    let snapshot = databases::choose_dump(context, &browse_context, &name, &args.filter, choice)?;
    args.trust.apply(context);
    let safeguards = safeguards::safeguards(&context.repository(None)?, context)?;
    let (named_dump, is_pinned) = (
        find_dump(&snapshot, dump.or_else(|| only_file(args, &snapshot)))?.clone(),
        matches!(name.base, SnapshotSelector::Id(_)),
    );
    let (snapshot, stop, binlog) = match args.moment.at.as_ref() {
        Some(target) if named_dump.engine().is_some_and(DatabaseEngine::has_binlog) => {
            if args.moment.timeline.is_some() {
                return Err(Failure::usage("--timeline is for PostgreSQL; a binary log has no timelines"));
            }
            let request = BinlogRequest {
                target,
                snapshot: &snapshot,
                dump: &named_dump,
                is_pinned,
                is_dry_run: args.dry_run,
            };
            let (snapshot, stop) = request.resolve(&browse_context, &safeguards, context)?;
            (snapshot, None, Some(stop))
        }
        _ => match args.moment.choose_base_backup(
            &browse_context,
            &safeguards,
            (&snapshot, &named_dump),
            is_pinned,
        )? {
            Some((base, stop)) => (base, Some(stop), None),
            None => (snapshot, None, None),
        },
    };
    let attachment = find_dump(&snapshot, Some(&named_dump.name))?;
    for gap in attachment.fault.iter().chain(&attachment.omissions) {
        context.output.warn(&escape::lines(&format!("the dump of {} is incomplete: {gap}", attachment.name)));
    }
    caveats::list(attachment).for_each(|text| context.output.warn(&escape::text(text)));
    let (manifest, manifest_error) = match manifest_of(&browse_context, &snapshot, attachment) {
        Err(failure) if failure.kind() == ErrorKind::Damage => (None, Some(failure)),
        read => (read?, None),
    };
    if let Some(failure) = &manifest_error {
        context.output.warn(&format!("nothing can be compared: {}", escape::lines(failure.message())));
    }
    let target =
        args.moment.apply_to(target(args, &snapshot, attachment)?, stop, (&snapshot, attachment), context)?;
    let scratch_dir =
        context.environment.path("TMPDIR").map(|dir| absolute(dir).to_string_lossy().into_owned());
    let target = LoadTarget { binlog, scratch_dir, ..target };
    args.moment.check_later_segments(&browse_context, &target, (attachment, manifest.as_ref()), context)?;
    let actions = load::actions(attachment, manifest.as_ref(), &target)
        .map_err(|error| Failure::from_error(ErrorKind::Usage, &error))?;
    let id = snapshot.id.short();
    let mut rows: Vec<ActionRow<'_>> = actions.iter().map(|action| report::row_of(action, &id)).collect();
    let mut is_complete = true;
    let loader = DumpLoader::new(browse_context, &snapshot, &safeguards);
    match actions.iter().try_for_each(|action| loader.authorize(action)) {
        Err(refusal) if args.dry_run => context.output.warn(&escape::text(&refusal.message)),
        admitted => admitted?,
    }
    if !args.dry_run {
        let container =
            target.container_for(attachment).map(|inside| running_container(&inside.name)).transpose()?;
        context.output.note(&format!("loading {} from {}", attachment.name, describe(&snapshot)));
        if args.rename.is_some() && !args.tables.is_empty() {
            context.output.note("a new database gets foreign keys only between the specified tables");
        }
        let environment = args.child_environment(attachment)?;
        let warn = || {
            context.output.note(&format!(
                "if the restore is interrupted from here on, complete it with: {}",
                args.retry_command(&id, target.binlog.as_ref())
            ))
        };
        let runner = LoadRunner {
            loader: &loader,
            interrupt: browse_context.interrupt,
            attachment,
            environment,
            before_first_change: &warn,
        };
        let mut failures = runner.execute(&actions, &mut rows);
        // Start a server only if the first action found none; a later failure means that the server died.
        if let Some(why) = rows.first().and_then(|first| first.failed.as_deref())
            && container.is_none()
            && database_server::start_empty_server(attachment.engine(), why, context)?
        {
            rows.iter_mut().for_each(|rows| rows.failed = None);
            failures = runner.execute(&actions, &mut rows);
        }
        for action in actions.iter().filter(|action| action.volatile) {
            loader
                .release(action, &runner.environment)
                .unwrap_or_else(|error| context.output.warning(&error.message));
        }
        if failures.is_err() {
            session.finish();
        }
        let failures = failures?;
        failures.iter().for_each(|failure| context.output.warn(failure.message_with_hint().trim_end()));
        let accepted: Vec<&String> = rows.iter().filter_map(|row| row.accepted.as_ref()).collect();
        for errors in &accepted {
            context.output.warn(&format!("accepted with errors: {}", escape::lines(errors)));
        }
        let flaw = rows.iter().find_map(|row| row.cluster.as_ref()?.flaw.as_ref());
        flaw.iter().for_each(|flaw| context.output.warn(&escape::lines(flaw)));
        is_complete = failures.is_empty() && accepted.is_empty() && flaw.is_none();
    }
    session.finish();
    let (recovery_point, cluster) =
        (RecoveryPointOutput::of(&target.cluster), rows.iter().find_map(|row| row.cluster.clone()));
    let shown = report::show(
        context,
        &snapshot,
        (attachment, manifest.as_ref()),
        rows,
        (recovery_point, target.binlog.as_ref().map(BinlogPointOutput::of)),
        args.dry_run,
    )?;
    if let Some(recovered) = &cluster {
        point_in_time::print_next_steps(&target.cluster, recovered, (&snapshot, attachment), context);
    }
    if has_log(attachment) && cluster.is_none() && target.binlog.is_none() && !args.dry_run {
        context.output.note(
            "restored to the time of the backup; `--at latest` also replays the binary log archived since",
        );
    }
    let is_complete = is_complete && attachment.fault.is_none();
    Ok(if is_complete && manifest_error.is_none() {
        shown
    } else {
        CommandOutcome::Reported(ErrorKind::Partial)
    })
}

fn is_single_file(attachment: &Attachment) -> bool {
    attachment.engine().is_some_and(|engine| !engine.loads_by_client())
}

/// The dump of a single file that `--only` names.
fn only_file<'s>(args: &DatabaseRestoreArgs, snapshot: &'s Snapshot) -> Option<&'s str> {
    let mut files = databases_of(snapshot).filter(|one| is_single_file(one)).map(|one| one.name.as_str());
    files.find(|name| args.only == [*name])
}

fn target(
    args: &DatabaseRestoreArgs,
    snapshot: &Snapshot,
    attachment: &Attachment,
) -> Result<LoadTarget, Failure> {
    let mut target = LoadTarget {
        run_as: args.run_as.clone(),
        credentials_file: args.credentials_file.as_ref().map(|file| file.to_string_lossy().into_owned()),
        bin_dir: args.bin_dir.as_ref().map(|dir| dir.to_string_lossy().into_owned()),
        program: args.program.clone(),
        // A dump of a single file has no other name than its own.
        databases: if is_single_file(attachment) && args.only == [attachment.name.as_str()] {
            Vec::new()
        } else {
            args.only.clone()
        },
        rename: args.rename.clone(),
        tables: args.tables.clone(),
        replace: args.replace,
        accept_errors: args.accept,
        jobs: args.jobs,
        snapshot: snapshot.id.short(),
        ..LoadTarget::default()
    };
    target.container = args.container.as_deref().map(running_container).transpose()?;
    let Some(destination) = &args.to else { return Ok(target) };
    if attachment.engine().is_some_and(|engine| !engine.has_server()) {
        let is_cluster = attachment.engine().is_some_and(DatabaseEngine::is_base_backup);
        // The programs that run as the server's account start in `/`.
        target.path = Some(if is_cluster {
            absolute(destination).to_string_lossy().into_owned()
        } else {
            destination.clone()
        });
        return Ok(target);
    }
    parse_destination(destination, &mut target).ok_or_else(|| {
        Failure::usage(format!("--to {destination:?} is neither [USER@]HOST[:PORT] nor [USER@]SOCKET[:PORT]"))
    })?;
    Ok(target)
}

fn running_container(name: &str) -> Result<ContainerExec, Failure> {
    ContainerExec::find(name, None).map(|(inside, _)| inside).map_err(|error| {
        let advice = "start the database's container, such as with `docker compose up -d`, and retry; use --container \
                   for another container, or --to for a server outside it";
        Failure::from_error(ErrorKind::Failed, &error).hint(advice)
    })
}

impl DatabaseRestoreArgs {
    /// The requested snapshot and dump, if any.
    fn requested_dump(&self) -> Result<Option<(SnapshotName, Option<&str>)>, Failure> {
        let Some(first) = &self.snapshot else {
            return Ok(self.moment.is_given().then_some((SnapshotName::LATEST, None)));
        };
        parse_names(first, self.name.as_deref()).map(Some)
    }

    /// This command line, pinned to the snapshot `id`, because a newer snapshot may exist when it is retried.
    /// So is its target to `stop`, because the log will then have the changes of this attempt.
    fn retry_command(&self, id: &str, stop: Option<&BinlogStop>) -> String {
        let mut words: Vec<String> = environment::command_line_args().collect();
        if let Some((index, stop)) =
            words.iter().position(|word| word == "--at" || word.starts_with("--at=")).zip(stop)
        {
            let count = if words[index] == "--at" { 2 } else { 1 };
            words.splice(index..index + count, ["--at".to_owned(), stop.position.clone()]);
        }
        if let Some(index) =
            words.windows(2).position(|pair| pair[0] == "restore" && Some(&pair[1]) == self.snapshot.as_ref())
        {
            let replaced_count = usize::from(parse_snapshot(&words[index + 1]).is_ok());
            words.splice(index + 1..index + 1 + replaced_count, [id.to_owned()]);
        }
        // The password command may contain the password.
        let display_word = |word: &String| match &self.password_command {
            Some(command) => escape::shell(&word.replace(command, "COMMAND")).to_string(),
            None => escape::shell(word).to_string(),
        };
        words.iter().map(display_word).collect::<Vec<_>>().join(" ")
    }

    fn child_environment(&self, attachment: &Attachment) -> Result<InheritedEnvironment, Failure> {
        let password = passwords::password(&DatabaseSettings {
            name: attachment.name.clone(),
            engine: attachment.engine.clone().unwrap_or_default(),
            password_file: self.password_file.clone(),
            password_env: self.password_env.clone(),
            password_command: self.password_command.clone(),
            ..DatabaseSettings::default()
        })?;
        Ok(InheritedEnvironment::new(attachment.engine(), password))
    }
}

fn manifest_of(
    browse_context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    attachment: &Attachment,
) -> Result<Option<DumpManifest>, Failure> {
    let Some(file) = attachment.files.iter().find(|file| file.role == manifest::ROLE) else {
        return Ok(None);
    };
    let path = format!("{}/{}", attachment.path, file.path);
    let read_error = |what: String| Failure::new(ErrorKind::Damage, format!("{path} cannot be read: {what}"));
    if file.bytes > MANIFEST_MAX_BYTES {
        return Err(read_error("the file is too large".into()));
    }
    let snap_path = SnapPath::parse(path.as_bytes())?;
    let text =
        with_contents(browse_context, snapshot, &snap_path, |contents| std::io::read_to_string(contents))
            .map_err(|error| read_error(error.to_string()))?;
    serde_json::from_str(&text).map(Some).map_err(|error| read_error(error.to_string()))
}
