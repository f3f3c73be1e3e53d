//! `lifeboat backup`: takes a snapshot.

mod report;
mod rootless;

use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::path::PathBuf;

use config::excludes::ExcludeArgs;
use config::values::{parse_host, parse_tag, parse_time};
use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::successor::take_over_if_rebuilt;
use engine::base::error_kind::ErrorKind;
use engine::base::time::Timestamp;
use operations::backup::project::rootless_prefix;
use operations::backup::request::{BackupRequest, SourceReadOptions, StreamOptions};
use operations::backup::run::JobRun;
use operations::backup::supervise::run_one;
use operations::backup::task::selected_jobs;
use operations::notify;

use crate::cli::commands::backup::report::dry_run;

/// Take a snapshot of files, or of a program's output
///
/// Takes one snapshot of the given paths, or runs configured jobs.
///
/// Only files that changed since the previous snapshot are read, and only new data is stored. If a file
/// changes while it is read, a file cannot be read, or a path does not exist, the backup reports it, saves
/// everything else, and exits with status 3. A file that is renamed or moved during the backup is included
/// under one of its names. An interrupted backup loses nothing: the next backup reuses the stored data.
///
/// When a program changes a file through a memory mapping, the file's timestamps are not updated at once.
/// Such a file is read until two reads match, and is read again by the next backup. However, a file larger
/// than 2 MiB may mix two states, and on an in-memory file system (tmpfs) such changes are never detected. If
/// that matters, as for databases and virtual machines, configure the job to take a file system snapshot.
///
/// Every specified path is backed up, even if it is excluded from another: `backup -x / /home` includes both
/// disks. If a path is a symbolic link, only the link is saved, with a warning if it points to a directory; add
/// a slash (`/data/`) to back up that directory. A block device, or a link to one, is saved with its contents:
/// see `lifeboat man disks`. For a pipe or a socket, only the name is saved, with a warning: use --stdin. A
/// path that has become empty, or a disk that is no longer mounted, causes exit status 3 on every run until
/// the data is back or you pass --force. The repository itself is never backed up.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat backup /etc /home --repo /backup/repo": "Back up two directories.",
    "lifeboat backup home": "Run the configured job `home`.",
    "lifeboat backup --all": "Run every configured job.",
    "lifeboat backup /home --exclude '*.tmp' --exclude-caches --one-file-system --dry-run":
        "Show what would be backed up or excluded, and why.",
    "find /srv -name '*.pdf' -print0 | lifeboat backup --files-from -": "Back up a list of files.",
    "lifeboat backup / --system --one-file-system":
        "Back up a whole machine, with everything needed to rebuild it.",
    "pg_dumpall | lifeboat backup --stdin --stdin-name all.sql": "Back up data from a pipe.",
    "lifeboat backup --command all.sql -- pg_dumpall --clean":
        "The same, but if pg_dumpall fails, the backup fails and nothing is kept.",
})]
pub struct Args {
    /// Configured jobs, or paths
    ///
    /// If the configuration has jobs, a word without a slash selects the job with that name or a similar one.
    /// If there is no such job, the word is treated as a path, with a warning. ./WORD is always a path.
    #[arg(value_name = "JOB|PATH", required_unless_present_any = ["all", "stdin", "command", "system", "files_from"])]
    pub sources: Vec<OsString>,

    /// Back up the paths listed in FILE as well; `-` is standard input; may be given several times
    ///
    /// List one path per line, or separate paths with NULs as `find -print0` does. Paths are literal: wildcards
    /// are not expanded. Only if a line matches no file is it retried without surrounding whitespace, or
    /// skipped if it is empty or begins with `#`.
    ///
    /// Only new or changed files are read, even if the list differs every time. Specify a job as well to cover
    /// these snapshots with one retention policy.
    #[arg(long, value_name = "FILE", aliases = ["files-from-raw", "files-from-verbatim"],
          conflicts_with_all = ["all", "stdin", "command"])]
    pub files_from: Vec<PathBuf>,

    /// Run only this one of the selected jobs, for which the parent has entered a user namespace
    #[arg(long, hide = true, value_name = "JOB")]
    pub only_job: Option<String>,

    /// Run every configured job, one after another
    ///
    /// If one fails, the others still run.
    #[arg(long, conflicts_with_all = ["sources", "stdin", "command"])]
    pub all: bool,

    /// Tag the snapshot; may be given several times
    #[arg(long, value_name = "TAG", value_parser = parse_tag)]
    pub tag: Vec<String>,

    /// Record the snapshot under this host name instead of the machine's own
    #[arg(long, value_name = "NAME", value_parser = parse_host)]
    pub host: Option<String>,

    /// Use this time for the snapshot instead of the current time
    ///
    /// `rescue --before` uses the time at which the snapshot was actually created.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub time: Option<Timestamp>,

    #[command(flatten)]
    pub excludes: ExcludeArgs,

    #[command(flatten)]
    pub reading: ReadingArgs,

    #[command(flatten)]
    pub stream: StreamArgs,

    #[command(flatten)]
    pub system: SystemArgs,
}

/// Options for the system's state.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "System state")]
pub struct SystemArgs {
    /// Capture the system state as well: disks, boot loader, packages, services, accounts, network
    ///
    /// The state is stored below /.lifeboat/system in the snapshot, and is used to plan a rebuild of the whole
    /// machine; `lifeboat system show` prints it. Parts that cannot be captured only cause warnings.
    #[arg(long)]
    pub system: bool,

    /// Include LUKS headers: a header plus any passphrase it ever had can unlock the disk
    #[arg(long)]
    pub with_luks_headers: bool,
}

/// Options for reading and storing files.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "How to read and store")]
pub struct ReadingArgs {
    /// Show which files would be backed up or excluded, and why; store nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,

    /// Read every file again, changed or not
    ///
    /// This finds changes that left no trace in a file's metadata. It does not verify the repository:
    /// `lifeboat check --read-data` does, and the next backup stores again any data that it finds damaged.
    /// It also clears the warnings about emptied sources and disks that are no longer mounted.
    #[arg(long)]
    pub force: bool,

    /// Do not treat a new ctime as a change; for network and FUSE file systems
    #[arg(long)]
    pub ignore_ctime: bool,

    /// Do not treat a new inode number as a change; for network and FUSE file systems
    #[arg(long)]
    pub ignore_inode: bool,

    /// Record access times as well
    #[arg(long)]
    pub with_atime: bool,

    /// The zstd level, from -7 (fastest) to 22 (smallest)
    #[arg(long, value_name = "LEVEL", allow_negative_numbers = true,
          value_parser = clap::value_parser!(i32).range(-7..=22))]
    pub compression: Option<i32>,

    /// Read this many files at once
    #[arg(long, value_name = "N")]
    pub read_concurrency: Option<NonZeroUsize>,
}

/// Options for backing up a stream instead of files.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "Streams instead of files")]
pub struct StreamArgs {
    /// Back up standard input
    #[arg(long, conflicts_with_all = ["sources", "command"])]
    pub stdin: bool,

    /// The name of standard input in the snapshot
    #[arg(long, value_name = "NAME", requires = "stdin", default_value = "stdin")]
    pub stdin_name: OsString,

    /// Back up the output of PROGRAM under this name; if the program fails, so does the backup
    #[arg(long, value_name = "NAME", requires = "program", conflicts_with = "sources")]
    pub command: Option<OsString>,

    /// Take a snapshot even if the stream is empty, which is otherwise an error
    #[arg(long)]
    pub allow_empty: bool,

    /// The program of --command, and its arguments
    #[arg(last = true, value_name = "PROGRAM", requires = "command")]
    pub program: Vec<OsString>,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    context.state_dir().iter().for_each(|state_dir| take_over_if_rebuilt(state_dir));
    let request = args.request();
    let mut jobs = selected_jobs(&request, context)?;
    match &args.only_job {
        Some(only) => jobs.retain(|job| job.is_some_and(|(name, _)| name == only)),
        None => context.lint_settings(),
    }
    let has_multiple_jobs = jobs.len() > 1;
    let mut worst_outcome: Option<CommandOutcome> = None;
    let mut failures: Vec<Failure> = Vec::new();
    for job in jobs {
        let namespace = job
            .filter(|_| args.only_job.is_none())
            .and_then(|job| Some((job.0, rootless_prefix(job, context)?)));
        let is_delegated = namespace.is_some();
        let result = if let Some((name, prefix)) = namespace {
            rootless::run_job(name, &prefix)
        } else if args.reading.dry_run {
            let previewed = JobRun::new(&request, context, job).and_then(|run| run.preview());
            previewed.and_then(|(options, resolved)| dry_run(context, job, &options, resolved))
        } else {
            run_one(&request, context, job, &|done| {
                report::print_result(context, job, &done.report, done.replicas.as_ref())
            })
        };
        if has_multiple_jobs {
            // Send this job's notifications now, without waiting for the other jobs.
            notify::finish(context, ErrorKind::Interrupted.exit_status());
        }
        match result {
            Ok(CommandOutcome::Done) => {}
            // A second process has already printed its failure.
            Ok(CommandOutcome::Reported(kind))
                if is_delegated && ![ErrorKind::Partial, ErrorKind::Degraded].contains(&kind) =>
            {
                failures.push(Failure::new(kind, ""))
            }
            // A partial backup takes precedence over lagging replicas.
            Ok(outcome) if worst_outcome != Some(CommandOutcome::Reported(ErrorKind::Partial)) => {
                worst_outcome = Some(outcome)
            }
            Ok(_) => {}
            Err(failure) if has_multiple_jobs && failure.kind() != ErrorKind::Interrupted => {
                // The other jobs still run.
                let failure = failure.in_job(job.map_or("", |(name, _)| name));
                context.output.failure(&failure);
                failures.push(failure);
            }
            Err(failure) => return Err(failure),
        }
    }
    match failures.first() {
        Some(first) => Ok(CommandOutcome::Reported(first.kind())),
        None => Ok(worst_outcome.unwrap_or(CommandOutcome::Done)),
    }
}

impl Args {
    fn request(&self) -> BackupRequest {
        request!(self => BackupRequest {
            sources, files_from, all, tag, host, time, excludes,
            reading: request!(self.reading => SourceReadOptions {
                force, ignore_ctime, ignore_inode, with_atime, compression, read_concurrency
            }),
            stream: request!(self.stream => StreamOptions { stdin, stdin_name, command, allow_empty, program }),
            system: self.system.system,
            with_luks_headers: self.system.with_luks_headers
        })
    }
}
