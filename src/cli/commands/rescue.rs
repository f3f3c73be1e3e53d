//! `lifeboat rescue`: fully restores lost hosts onto an empty machine and verifies the data.
//!
//! It does what `drill` rehearses, without the sandbox, and accepts the same names.

use std::path::PathBuf;

use config::values::parse_size;
use context::Context;
use context::exit::CommandResult;
use context::safeguards::TrustedArg;
use machine::rebuild::network::NetworkChoice;
use operations::rescue::{self, RescueRequest};
use operations::setup::take_over::take_over;
use recovery::rescue::disks::mapping;

use crate::cli::commands::drill::show::print_finished;
use crate::cli::values::parse_secret;

const EXAMPLES: &str = "\
Examples:
  lifeboat rescue
      Ask which hosts are lost and where to restore them, show the plan, and run it.
  lifeboat rescue web1 --target / --take-over
      Turn this freshly installed machine into web1, and back it up from now on.
  lifeboat rescue web1 --to-disk S3Z9NX0M
      From a rescue system: rebuild web1 on the empty disk with this serial number, ready to boot.
  lifeboat rescue shop --target / --replace
      After a bad upgrade: roll back the compose project of the job `shop` to its last backup.
  lifeboat rescue --target /mnt/new --dry-run
      Show how long restoring every host would take, and whether there is enough space.
  lifeboat rescue web1 db1/shop --target /mnt/new --confirm standby
      Restore one host and one job of another host without prompts, on the machine `standby`.";

/// Rescue lost hosts: restore all of their jobs, and verify the result
///
/// Uses the newest snapshot of each job. Sources and dumps that it lacks, and files that are damaged in it,
/// come from the newest snapshot that has them intact; the report lists them. Shows what will be restored, how
/// old it is, which files will be overwritten, and whether there is enough space. Then restores the files,
/// compares them with the snapshot, and loads the databases into this machine's servers. `lifeboat drill`
/// rehearses this without changing anything.
///
/// When restoring onto a running system at `/`, packages, accounts and units are restored first. The system keeps
/// its own files, such as /boot, /etc/fstab and /usr outside /usr/local; the report lists these paths. If
/// anything that exists would change, you are asked to confirm by typing the machine's name.
///
/// With --to-disk, a host whose backup includes `/` and the system state is rebuilt on new disks, including
/// partitions, databases and the boot loader; see lifeboat-rebuild(7).
///
/// After an interruption, run the same command to resume. It compares everything again, including database rows,
/// and restores whatever is missing or differs. A database that an earlier rescue restored is never overwritten
/// once it is in use, and the report lists it. A database that failed to load is loaded again.
///
/// Exit status 0 only if every job was restored completely; 3 if something is missing or could not be
/// compared, 4 if something was restored incorrectly, 5 if an objective was missed, 13 if it is waiting for
/// user action.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct Args {
    /// Hosts, jobs or HOST/JOB (default: every host of the repository)
    #[arg(value_name = "HOST|JOB")]
    pub names: Vec<String>,

    /// Restore below this directory, with one subdirectory per host if there are several; `/` is this system
    #[arg(long, short, value_name = "DIR")]
    pub target: Option<PathBuf>,

    /// Rebuild the machine on this disk: SERIAL, wwn:WWN, /dev/NODE or image:FILE; once for each of its disks
    ///
    /// The first disk replaces the one that contained `/`. OLD=NEW specifies which old disk to replace, as in
    /// sdb=S3Z9NX0M. `ask` lets you pick the backup, the disks and the network settings. A surviving data disk needs no replacement: it is kept.
    #[arg(long, value_name = "DISK", conflicts_with = "target", value_parser = mapping::normalize)]
    pub to_disk: Vec<String>,

    /// Replace network interface OLD with NEW, given by name or MAC address, as in eno1=enp3s0; repeatable
    #[arg(long, value_name = "OLD=NEW", alias = "card", requires = "to_disk")]
    pub interface: Vec<String>,

    /// Give the machine its old network settings, or keep the present ones
    ///
    /// By default it keeps the present ones only if the old ones conflict with them; see lifeboat-network(7).
    #[arg(long, value_name = "SETTINGS", value_parser = NetworkChoice::NAMES)]
    pub network: Option<String>,

    /// A script to run in the rebuilt system, used by drills to add their probe
    #[arg(long, hide = true, requires = "to_disk")]
    pub then: Option<String>,

    /// The size of each image (default: that of the old disk)
    #[arg(long, value_name = "SIZE", requires = "to_disk", value_parser = parse_size)]
    pub size: Option<u64>,

    /// Overwrite disks and images that are not empty
    #[arg(long, requires = "to_disk")]
    pub wipe: bool,

    /// Read the passphrase of a LUKS container from a file, as in luks-root=FILE; repeatable
    #[arg(long, value_name = "NAME=FILE", requires = "to_disk", value_parser = parse_secret)]
    pub secret: Vec<(String, PathBuf)>,

    /// Use the newest snapshots up to this time, such as the last hour before an attack
    ///
    /// A snapshot that was finished or stored later is skipped, regardless of its recorded date. Databases with
    /// `point_in_time` are recovered to this time; without this option, to the end of their WAL. `mass-change` means
    /// the time of the last snapshot before that alarm; see lifeboat-alarms(7).
    #[arg(long, value_name = "TIME")]
    pub before: Option<String>,

    /// Roll back compose projects that have data on this machine to their snapshots, and LOSE newer data
    ///
    /// Each project is stopped, gets the files, databases and images of its snapshot, and is started again.
    #[arg(long, conflicts_with = "to_disk")]
    pub replace: bool,

    /// Afterwards, give this machine the host's name, and resume its backups, schedule and alarms
    ///
    /// Only for a host that is permanently lost: two machines must not back up under one name. Requires --target /.
    #[arg(long, conflicts_with = "to_disk")]
    pub take_over: bool,

    /// Show the plan, and restore nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,

    /// Confirm in advance, by name, that this machine may be changed or a disk overwritten; repeatable
    #[arg(long, value_name = "MACHINE|DISK")]
    pub confirm: Vec<String>,

    /// For runbooks: change this machine without --confirm, unless that overwrites files
    #[arg(long, hide = true, conflicts_with = "to_disk")]
    pub unattended: bool,

    /// Start over instead of continuing an interrupted rescue
    #[arg(long)]
    pub restart: bool,

    #[command(flatten)]
    pub trust: TrustedArg,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    args.trust.apply(context);
    let request = request!(args => RescueRequest {
        names, target, to_disk, interface, network, then, size, wipe, secret, before, replace, dry_run, confirm, restart,
        unattended
    });
    rescue::run(&request, context, &print_finished, args.take_over.then_some(take_over))
}
