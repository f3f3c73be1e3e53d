//! `lifeboat rescue`: fully restores lost hosts onto an empty machine and verifies the data.
//!
//! It does what `drill` rehearses, without the sandbox, and accepts the same names.

use std::path::PathBuf;

use config::values::parse_size;
use context::Context;
use context::exit::CommandResult;
use context::safeguards::TrustedArg;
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
      After a bad upgrade: put the compose project of the job `shop` back to its last backup.
  lifeboat rescue --target /mnt/new --dry-run
      Show how long restoring every host would take, and whether there is room.
  lifeboat rescue web1 db1/shop --target /mnt/new --confirm standby
      Bring back a host and a job of another one without questions, on the machine `standby`.";

/// Rescue lost hosts: restore all of their jobs, and compare them
///
/// Takes the newest snapshot of each job. A source or a dump that it lacks, and files that are damaged in it,
/// come from the newest snapshot that has them whole; the report names them. Shows what comes back, how old
/// it is, which files it overwrites, and whether there is room. Then restores the files, compares them with
/// the snapshot, and loads the databases into the servers of this machine. `lifeboat drill` rehearses this
/// without changing anything.
///
/// Onto `/`, a running system, packages, accounts and units come first, and the system keeps what is its own,
/// such as /boot, /etc/fstab and /usr outside /usr/local; the report names these paths. Where something that
/// exists would change, the machine's name is asked for.
///
/// With --to-disk, a host that has saved `/` and its system's state is rebuilt on new disks, from their
/// partitions to its databases and its boot loader; see lifeboat-rebuild(7).
///
/// After an interruption, the same command continues. It compares everything again, rows of databases
/// included, and restores what is missing or differs by then. A database that an earlier rescue has restored
/// is never overwritten once people use it, and the report names it. A database that failed is loaded.
///
/// Exit status 0 only if every job was restored completely; 3 if something is missing or could not be
/// compared, 4 if something was restored incorrectly, 5 if an objective was missed, 13 if it waits for a
/// person.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct Args {
    /// Hosts, jobs or HOST/JOB (default: every host of the repository)
    #[arg(value_name = "HOST|JOB")]
    pub names: Vec<String>,

    /// Restore below this directory, with a separate one for each of several hosts; `/` is this system
    #[arg(long, short, value_name = "DIR")]
    pub target: Option<PathBuf>,

    /// Rebuild the machine on this disk: SERIAL, wwn:WWN, /dev/NODE or image:FILE; once for each of its disks
    ///
    /// The first replaces the disk that held `/`. OLD=NEW says which old one is meant, as in sdb=S3Z9NX0M.
    /// `ask` lists the disks, and lets you pick. A data disk that has survived needs none: it is kept.
    #[arg(long, value_name = "DISK", conflicts_with = "target", value_parser = mapping::normalize)]
    pub to_disk: Vec<String>,

    /// Let this network interface, given by name or hardware address, replace that one, as in eno1=enp3s0; repeatable
    #[arg(long, value_name = "OLD=NEW", alias = "card", requires = "to_disk")]
    pub interface: Vec<String>,

    /// A script to run in the rebuilt system, by which a drill adds its probe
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

    /// Take the newest snapshots until this time, such as the last hour before an attack
    ///
    /// A snapshot that was finished or stored later is skipped, whatever date it bears. Databases with
    /// `point_in_time` are recovered to this time; without it, to the end of their WAL. `mass-change` stands
    /// for the time of the last snapshot before that alarm; see lifeboat-alarms(7).
    #[arg(long, value_name = "TIME")]
    pub before: Option<String>,

    /// Put compose projects that have data here back to their snapshots, and LOSE what is newer
    ///
    /// Each is stopped, gets the files, databases and images of its snapshot, and is started again.
    #[arg(long, conflicts_with = "to_disk")]
    pub replace: bool,

    /// Afterwards, give this machine the host's name, and resume its backups, schedule and alarms
    ///
    /// For a host that is gone for good: two machines must not back up under one name. Needs --target /.
    #[arg(long, conflicts_with = "to_disk")]
    pub take_over: bool,

    /// Show the plan, and restore nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,

    /// Confirm in advance that this machine may be changed, or a disk overwritten, by its name; repeatable
    #[arg(long, value_name = "MACHINE|DISK")]
    pub confirm: Vec<String>,

    /// Start over instead of continuing an interrupted rescue
    #[arg(long)]
    pub restart: bool,

    #[command(flatten)]
    pub trust: TrustedArg,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    args.trust.apply(context);
    let request = request!(args => RescueRequest {
        names, target, to_disk, interface, then, size, wipe, secret, before, replace, dry_run, confirm, restart
    });
    rescue::run(&request, context, print_finished, args.take_over.then_some(take_over))
}
