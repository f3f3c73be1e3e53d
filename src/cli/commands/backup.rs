//! `lifeboat backup`: takes a snapshot.

mod caller;
pub mod excludes;
mod report;
mod task;

use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

use crate::app::choosing;
use crate::app::context::Context;
use crate::app::deadline::Deadline;
use crate::app::exit::{CommandResult, Failure, Outcome};
use crate::base::error_kind::ErrorKind;
use crate::base::time::Timestamp;
use crate::cli::commands::backup::caller::CommandLine;
use crate::cli::commands::backup::excludes::ExcludeArgs;
use crate::cli::commands::backup::report::dry_run;
use crate::cli::commands::backup::task::chosen;
use crate::health::record::Records;
use crate::job::hooks;
use crate::job::run::{Reserved, back_up, complete, resolve};
use crate::notify::alarm::advice;
use crate::notify::event::{Outcome as EventOutcome, Severity};
use crate::notifying::{self, Activity};
use crate::oversight::{fleet, stating};
use crate::settings::model::Job;
use crate::settings::values::{parse_host, parse_tag, parse_time};
use crate::text::escape;

/// How long an interrupted backup may take to finish its uploads.
const UPLOAD_GRACE: Duration = Duration::from_secs(15);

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

pub fn run(args: &Args, context: &Context) -> CommandResult {
    let chosen = chosen(args, context)?;
    context.question_settings();
    let several = chosen.len() > 1;
    let mut worst: Option<Outcome> = None;
    let mut failures: Vec<Failure> = Vec::new();
    for job in chosen {
        let result =
            if args.reading.dry_run { preview(args, context, job) } else { run_one(args, context, job) };
        if several {
            // Send this job's notifications now, without waiting for the other jobs.
            notifying::finish(context, ErrorKind::Interrupted.exit_status());
        }
        match result {
            Ok(Outcome::Done) => {}
            // A partial backup takes precedence over lagging replicas.
            Ok(told) if worst != Some(Outcome::Told(ErrorKind::Partial)) => worst = Some(told),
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
        Some(first) => Ok(Outcome::Told(first.kind())),
        None => Ok(worst.unwrap_or(Outcome::Done)),
    }
}

/// Runs one job with its hooks, or backs up the typed paths, and sends notifications about the result.
fn run_one(args: &Args, context: &Context, job: Option<Job<'_>>) -> CommandResult {
    let typed = job.map(task::typed);
    let reserve = |job| match context.state_dir().and_then(|state| Ok(Reserved::new(job, &state)?)) {
        Err(failure) if failure.kind() != ErrorKind::Busy => Err(hooks::failed(job, failure)),
        reserved => reserved,
    };
    let reserved = typed.as_ref().map(reserve).transpose()?;
    let mut activity = activity(context, job);
    let is_elsewhere = activity.as_ref().is_some_and(|activity| activity.recorded_as.is_some());
    let _running = job.filter(|_| !is_elsewhere).and_then(|(name, _)| {
        let records = Records::open(&context.state_dir().ok()?);
        records.begin("backup", name, choosing::host(context), context.clock.now())
    });
    if let Some(activity) = &activity {
        notifying::begun(context, activity);
    }
    let caller = CommandLine::new(args, context, job)?;
    let done = match &reserved {
        Some(job) => job.run(&caller),
        None => {
            // Force an exit after an interrupt: reading a dead mount may hang, and there is nothing to undo.
            let interrupted = ErrorKind::Interrupted.exit_status();
            let _deadline = Deadline::start(context.interrupt_flag(), UPLOAD_GRACE, interrupted);
            back_up(&caller)
        }
    };
    let result = done.map(|done| done.shortfall().map_or(Outcome::Done, Outcome::Told));
    if let Some(activity) = &mut activity {
        (activity.figures, activity.found) = caller.findings.take();
        raise_suspicion(context, activity);
        // The job's recipients hear of a failure wherever it was meant to go.
        activity.job =
            activity.job.take().or(job.filter(|_| result.is_err()).map(|(name, _)| name.to_owned()));
        notifying::ended(context, activity, &result);
    }
    if let Some(job) = job.filter(|_| !is_elsewhere && !context.interrupt_flag().is_set()) {
        stating::after_backup(context, job, args.host.as_ref(), caller.reached.take(), result.is_err());
    }
    result
}

/// Raises an alarm on unusually many changes or deletions, as caused by ransomware or an unmounted disk.
fn raise_suspicion(context: &Context, activity: &Activity) {
    let Some(text) = &activity.figures.suspicion else { return };
    context.output.warning(&format!("{}: {text}", activity.name));
    let alarm = Activity {
        kind: "mass-change",
        says: Some("is far greater than usual".into()),
        severity: Some(Severity::Error),
        ..activity.clone()
    };
    let text =
        format!("{text}\nThe snapshot is marked; the last one before the mark may be the last good one.");
    let command = format!("lifeboat snapshots --job {}", escape::shell(&activity.name));
    notifying::tell(context, &alarm, EventOutcome::Notice, &advice(&text, &command));
}

/// The activity for notifications: named after the job, or else after the repository.
fn activity(context: &Context, job: Option<Job<'_>>) -> Option<Activity> {
    let choice = context.repository(job.map(|(_, job)| job)).ok();
    let activity = choice.as_ref().map(|choice| Activity::of_repository("backup", choice));
    let Some((name, job)) = job else { return activity };
    let activity = activity.unwrap_or_else(|| Activity::begin("backup", name));
    let settings = context.settings().ok()?;
    let own = settings.repository_of(job);
    let Some(other) = choice.filter(|choice| !fleet::is_at(settings, own, choice)) else {
        return Some(Activity { name: name.to_owned(), job: Some(name.to_owned()), ..activity });
    };
    // Under a name of its own, it neither makes the job look recent, nor ends its alarm, nor feeds its heartbeat.
    let (other, own) = (other.title(), own.unwrap_or_default());
    let by = if context.global.repo.is_some() { "--repo" } else { "LIFEBOAT_REPO" };
    context
        .output
        .warning(&format!("{by} sends {name} to {other}; that does not count as its backup in {own}"));
    let apart = Some(format!("{name} to {other}"));
    Some(Activity { name: name.to_owned(), matter: apart.clone(), recorded_as: apart, ..activity })
}

fn preview(args: &Args, context: &Context, job: Option<Job<'_>>) -> CommandResult {
    let caller = CommandLine::new(args, context, job)?;
    let work = complete(&caller)?;
    dry_run(context, job, &work.options, resolve(&work, &caller)?)
}
