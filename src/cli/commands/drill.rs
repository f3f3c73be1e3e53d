//! `lifeboat drill`: rehearses recoveries, and shows what earlier drills proved.

pub(super) mod show;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::ValueEnum;
use config::values::{parse_duration, parse_size};
use context::Context;
use context::exit::{CommandResult, Failure};
use context::output_file::OutputGuard;
use context::safeguards::TrustedArg;
use engine::sys::error::SysError;
use engine::sys::file::remove_if_present;
use operations::drill;
use operations::drill::DrillRequest;
use recovery::drill::saved;
use support::schema::values::parse_percent;

use crate::cli::values::parse_secret;

/// Rehearse recoveries, and prove that they work
///
/// Restores the newest snapshot of every job into a temporary directory, loads its databases into temporary
/// servers, compares every file and database with the snapshot, measures the time, removes everything, and
/// signs the result. Nothing else on this machine is touched. Exit status 0 if everything was restored
/// correctly, 3 if something could not be compared, 4 if something was restored incorrectly, 5 if it took too
/// long or the data is too old.
///
/// Loading databases requires root. The signed record is stored in the repository, where other machines find it.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat drill": "Restore and compare the newest snapshot of every job, and sign the result.",
    "lifeboat drill web1 --rto 4h --rpo 24h": "Only the jobs of one host, measured against objectives.",
    "lifeboat drill --sample 5%": "Restore a different sample of the files each time; suits nightly drills.",
    "lifeboat drill web1 --boot --check pg_isready":
        "Rebuild web1 into an image, boot it in QEMU without a network, and run a check inside.",
    "lifeboat drill web1.toml":
        "Rehearse a plan file with its services and checks; see lifeboat-plan-file(5).",
    "lifeboat drill --without-cache --without-replica paris":
        "Find out whether a new machine can recover when that site is lost.",
    "lifeboat drill report latest --format html > drill.html": "The last drill, for an auditor.",
}, args_conflicts_with_subcommands = true)]
pub struct Args {
    #[command(subcommand)]
    pub command: Option<DrillCommand>,

    #[command(flatten)]
    pub run: DrillRunArgs,
}

/// Options of a new drill.
#[derive(Clone, Debug, clap::Args)]
pub struct DrillRunArgs {
    /// Jobs, hosts, HOST/JOB, or plan files whose target is a sandbox (default: every job)
    #[arg(value_name = "JOB|HOST|PLAN")]
    pub names: Vec<String>,

    /// Drill the jobs of the other hosts that [fleet.NAME] covers, in addition to any specified jobs
    #[arg(long)]
    pub fleet: bool,

    /// Restore a snapshot chosen at random instead of the newest
    #[arg(long)]
    pub random: bool,

    /// Restore only this percentage of the files; databases are still loaded in full
    ///
    /// At least about 100 files of each job, different ones each time. The recovery time is not evaluated.
    #[arg(long, value_name = "PERCENT", value_parser = parse_percent)]
    pub sample: Option<f64>,

    /// Restore below this directory (default: /var/tmp or $TMPDIR, whichever has more free space)
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,

    /// Leave the restored files in this directory, used by rehearsed runbooks for their later steps
    #[arg(long, hide = true, value_name = "DIR", conflicts_with_all = ["dir", "boot", "tool_less"])]
    pub keep: Option<PathBuf>,

    /// The recovery time objective, such as 4h (default: from the configuration)
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub rto: Option<Duration>,

    /// How old the data may be, such as 24h (default: the `rpo` that the job's host has declared)
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub rpo: Option<Duration>,

    /// How old the data may be if the job's host has declared neither an `rpo` nor a schedule (default: any age)
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub default_rpo: Option<Duration>,

    /// Also write the signed record to this file, for `drill report FILE` and `drill verify FILE`
    ///
    /// An earlier record is removed first, so the file never holds another drill.
    #[arg(long, value_name = "FILE")]
    pub save_record: Option<PathBuf>,

    #[command(flatten)]
    pub guard: OutputGuard,

    /// Simulate the loss of this replica; repeatable
    #[arg(long, value_name = "NAME")]
    pub without_replica: Vec<String>,

    /// Simulate a new machine, without local index and state
    #[arg(long)]
    pub without_cache: bool,

    /// Restore with Python, age and zstd alone, as if there were no Lifeboat
    ///
    /// Needs a repository in a local directory and an age identity file.
    #[arg(long, conflicts_with_all = ["sample", "without_replica"])]
    pub tool_less: bool,

    /// Rebuild each host inside QEMU, and boot it without a network; saved disk images are booted too
    ///
    /// Requires a backup of / with the system state; see lifeboat-drills(7).
    #[arg(long, conflicts_with_all = ["sample", "tool_less"])]
    pub boot: bool,

    /// A command that must succeed in the booted machine, in addition to the job's `boot_checks`; repeatable
    #[arg(long, value_name = "COMMAND", requires = "boot")]
    pub check: Vec<String>,

    /// Timeout for the machine to boot (default: 10m with KVM, 30m without)
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, requires = "boot")]
    pub boot_timeout: Option<Duration>,

    /// The machine's memory (default: the original's, up to half of what is free here)
    #[arg(long, value_name = "SIZE", value_parser = parse_size, requires = "boot")]
    pub memory: Option<u64>,

    /// Read a passphrase from a file, for a LUKS container whose header was saved, as in luks-root=FILE; repeatable
    #[arg(long, value_name = "NAME=FILE", value_parser = parse_secret, requires = "boot")]
    pub secret: Vec<(String, PathBuf)>,

    #[command(flatten)]
    pub trust: TrustedArg,

    /// Who runs the drill (default: the current user)
    #[arg(long, value_name = "NAME")]
    pub by: Option<String>,

    /// Who approved the drill
    #[arg(long, value_name = "NAME")]
    pub approved_by: Option<String>,

    /// Who is responsible for the findings (default: the person who runs the drill)
    #[arg(long, value_name = "NAME")]
    pub owner: Option<String>,
}

/// Commands for past drills.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum DrillCommand {
    /// List the repository's drills and rescues, wherever they ran, and show which are due again
    ///
    /// If the repository cannot be asked, this says so, and lists those that this machine has run or fetched before.
    #[command(after_help = examples! {
        "lifeboat drill list": "List the drills of all machines, and say which are due again.",
    })]
    List {
        /// Only the drills that ran on this machine; do not ask the repository
        #[arg(long)]
        local: bool,
    },
    /// Show one drill, or write a report on it
    #[command(visible_alias = "report", after_help = examples! {
        "lifeboat drill show": "Show the last drill.",
        "lifeboat drill report --format html > drill.html": "Write a page that can be printed.",
        "lifeboat drill report latest --format junit > drill.xml": "Write test results for a CI server.",
        "lifeboat drill report latest --format signed > drill.json": "Get the signed record, wherever the drill ran.",
    })]
    Show(DrillShowArgs),
    /// Verify the signed record of a drill, without the repository
    ///
    /// The record is an in-toto statement in a DSSE envelope, which other tools can verify, too; see
    /// lifeboat-drills(7). Exit status 4 if it was altered or no restorer's key has signed it, 12 if it belongs to a repository that this
    /// machine does not know.
    #[command(after_help = examples! {
        "lifeboat drill verify drill.json":
            "Check a signed record against the repositories that this machine knows.",
        "lifeboat drill verify drill.json --fingerprint \"$FINGERPRINT\"":
            "Check it on another machine, against the fingerprint that `lifeboat init` showed.",
    })]
    Verify(DrillVerifyArgs),
}

#[derive(Clone, Debug, clap::Args)]
pub struct DrillShowArgs {
    /// The drill: an id prefix, `latest`, or a file
    #[arg(value_name = "DRILL", default_value = "latest")]
    pub drill: String,

    /// The format
    #[arg(long, value_name = "FORMAT", value_enum, default_value = "text")]
    pub format: DrillReportFormat,

    /// Choose among the drills that ran on this machine; do not ask the repository
    #[arg(long)]
    pub local: bool,

    /// The fingerprint of the repository that must have signed the record
    #[arg(long, value_name = "HEX")]
    pub fingerprint: Option<String>,
}

/// Formats of a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum DrillReportFormat {
    /// Text for a terminal
    Text,
    /// One HTML page, for printing or archiving
    Html,
    /// Markdown
    Md,
    /// The record as JSON
    Json,
    /// JUnit XML
    Junit,
    /// The signed record itself, for `drill verify` and auditors
    Signed,
}

#[derive(Clone, Debug, clap::Args)]
pub struct DrillVerifyArgs {
    /// The signed record
    #[arg(value_name = "FILE")]
    pub file: PathBuf,

    /// The repository's fingerprint, if this machine does not know it
    #[arg(long, value_name = "HEX")]
    pub fingerprint: Option<String>,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    args.run.trust.apply(context);
    let request = request!(args.run => DrillRequest {
        names, fleet, random, sample, dir, rto, rpo, default_rpo, without_replica, without_cache, tool_less,
        boot, check, boot_timeout, memory, secret, by, approved_by, owner, keep
    });
    match &args.command {
        None => run_drill(&request, args.run.save_record.as_deref(), &args.run.guard, context),
        Some(DrillCommand::List { local }) => show::list(*local, context),
        Some(DrillCommand::Show(args)) => show::show(args, context),
        Some(DrillCommand::Verify(args)) => show::verify(args, context),
    }
}

fn run_drill(
    request: &DrillRequest,
    record_copy: Option<&Path>,
    guard: &OutputGuard,
    context: &Context,
) -> CommandResult {
    if let Some(copy) = record_copy {
        if copy.symlink_metadata().is_ok_and(|found| !found.is_file()) {
            return Err(Failure::usage(format!(
                "--save-record needs a regular file, not {}",
                copy.display()
            )));
        }
        guard.check(copy, |path| saved::load((path.to_owned(), false)).is_some(), context)?;
        // Find a wrong path now, not after hours of restoring.
        remove_if_present(copy)?;
        fs::write(copy, b"")
            .map_err(|error| Failure::usage(format!("cannot write {}: {error}", copy.display())))?;
        remove_if_present(copy)?;
    }
    drill::run(request, context, &|record, file, context| {
        let shown = show::print_finished(record, file, context);
        if let Some(copy) = record_copy {
            // Not `fs::copy`, which would keep the mode: a runner must read what root has written.
            let copied = fs::read(file).and_then(|bytes| fs::write(copy, bytes));
            copied.map_err(|error| SysError::at("write", copy, error))?;
        }
        shown
    })
}
