//! `lifeboat backup`: takes a snapshot.

mod report;

use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::path::PathBuf;

use config::excludes::ExcludeArgs;
use config::values::{parse_host, parse_tag, parse_time};
use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use engine::base::error_kind::ErrorKind;
use engine::base::time::Timestamp;
use operations::backup::request::{BackupRequest, SourceReadOptions, StreamOptions};
use operations::backup::run::JobRun;
use operations::backup::supervise::run_one;
use operations::backup::task::selected_jobs;
use operations::notify;

use crate::cli::commands::backup::report::dry_run;

/// Take a snapshot of files, or of a program's output
///
/// Takes one snapshot of the given paths, or runs jobs of the configuration.
///
/// Only what has changed since the previous snapshot is read, and only what the repository does not have is
/// stored. If a file changes while it is read, or cannot be read, or a path does not exist, that is reported
/// with exit status 3, and everything else is still backed up. A file that is renamed or moved during the
/// backup is included under one of its names. An interrupted backup loses nothing: the next one reuses what
/// was stored.
///
/// If a program changes a file through a memory mapping, the file's times do not show that at first. Such a
/// file is read until two readings agree, and again by the next backup. But a file above 2 MiB may mix two
/// states, and in a file system in memory (tmpfs) such changes are never detected. If that matters, as for
/// databases and virtual machines, let the job take a snapshot of the file system.
///
/// Every given path is backed up, even if it is left out of another: `backup -x / /home` includes both disks.
/// If a path is a symbolic link, only the link is saved, with a warning if it leads to a directory; add a
/// slash (`/data/`) to back up that directory. A block device, or a link to one, is saved with its contents:
/// see `lifeboat man disks`. Of a pipe or a socket only the name is saved, with a warning: use --stdin. A
/// path that has become empty, or a disk that is no longer mounted, is reported with exit status 3 every
/// time, until the data is back or --force is given. The repository itself is never backed up.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat backup /etc /home --repo /backup/repo": "Back up two directories.",
    "lifeboat backup home": "Run the job `home` of the configuration.",
    "lifeboat backup --all": "Run every job of the configuration.",
    "lifeboat backup /home --exclude '*.tmp' --exclude-caches --one-file-system --dry-run":
        "Show what would be backed up or left out, and why.",
    "find /srv -name '*.pdf' -print0 | lifeboat backup --files-from -": "Back up a list of files.",
    "lifeboat backup / --system --one-file-system":
        "Back up a whole machine, with everything needed to rebuild it.",
    "pg_dumpall | lifeboat backup --stdin --stdin-name all.sql": "Back up data from a pipe.",
    "lifeboat backup --command all.sql -- pg_dumpall --clean":
        "The same, but if pg_dumpall fails, so does the backup, and nothing is kept.",
})]
pub struct Args {
    /// Jobs of the configuration, or paths
    ///
    /// If the configuration has jobs, a word without a slash means the job of that or a similar name, and
    /// otherwise a path, with a warning; ./WORD is always the path.
    #[arg(value_name = "JOB|PATH", required_unless_present_any = ["all", "stdin", "command", "system", "files_from"])]
    pub sources: Vec<OsString>,

    /// Back up the paths listed in FILE as well; `-` is standard input; may be given several times
    ///
    /// Paths stand one on a line, or are separated by NULs as `find -print0` writes them. They are taken as
    /// they stand, without wildcards. Only a line that names no file is tried without the blanks around it,
    /// or skipped if it is empty or begins with `#`.
    ///
    /// Only what is new or changed is read, even if the list differs every time. Name a job as well if one
    /// retention policy is to cover such snapshots.
    #[arg(long, value_name = "FILE", aliases = ["files-from-raw", "files-from-verbatim"],
          conflicts_with_all = ["all", "stdin", "command"])]
    pub files_from: Vec<PathBuf>,

    /// Run every job of the configuration, one after another
    ///
    /// If one fails, the others still run.
    #[arg(long, conflicts_with_all = ["sources", "stdin", "command"])]
    pub all: bool,

    /// Tag the snapshot; may be given several times
    #[arg(long, value_name = "TAG", value_parser = parse_tag)]
    pub tag: Vec<String>,

    /// Record the snapshot for this host instead of the machine's own name
    #[arg(long, value_name = "NAME", value_parser = parse_host)]
    pub host: Option<String>,

    /// Record this time as the snapshot's, instead of now
    ///
    /// `rescue --before` goes by when the snapshot was really made.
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
#[command(next_help_heading = "The system's state")]
pub struct SystemArgs {
    /// Capture the system's state as well: disks, boot loader, packages, services, accounts, network
    ///
    /// The snapshot keeps it below /.lifeboat/system, and rebuilding the whole machine is planned from it;
    /// `lifeboat system show` prints it. Parts that cannot be captured are only warnings.
    #[arg(long)]
    pub system: bool,

    /// Include LUKS headers: with one and any passphrase it ever had, the disk can be opened
    #[arg(long)]
    pub with_luks_headers: bool,
}

/// Options for reading and storing files.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "How to read and store")]
pub struct ReadingArgs {
    /// Show which files would be backed up or left out, and why; store nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,

    /// Read every file again, changed or not
    ///
    /// This finds changes that left no trace in a file's metadata. It does not verify the repository:
    /// `lifeboat check --read-data` does, and the next backup stores again any data that it finds damaged.
    /// It also stops the warnings about emptied sources and disks that are no longer mounted.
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
    let request = args.request();
    let chosen = selected_jobs(&request, context)?;
    context.lint_settings();
    let several = chosen.len() > 1;
    let mut worst: Option<CommandOutcome> = None;
    let mut failures: Vec<Failure> = Vec::new();
    for job in chosen {
        let result = if args.reading.dry_run {
            let previewed = JobRun::new(&request, context, job).and_then(|run| run.preview());
            previewed.and_then(|(options, resolved)| dry_run(context, job, &options, resolved))
        } else {
            run_one(&request, context, job, &|done| {
                report::print_result(context, job, &done.report, done.replicas.as_ref())
            })
        };
        if several {
            // Send this job's notifications now, without waiting for the other jobs.
            notify::finish(context, ErrorKind::Interrupted.exit_status());
        }
        match result {
            Ok(CommandOutcome::Done) => {}
            // A partial backup takes precedence over lagging replicas.
            Ok(outcome) if worst != Some(CommandOutcome::Reported(ErrorKind::Partial)) => {
                worst = Some(outcome)
            }
            Ok(_) => {}
            Err(failure) if several && failure.kind() != ErrorKind::Interrupted => {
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
        None => Ok(worst.unwrap_or(CommandOutcome::Done)),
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
