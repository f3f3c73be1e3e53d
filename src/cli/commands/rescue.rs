//! `lifeboat rescue`: fully restores lost hosts onto an empty machine and verifies the data.
//!
//! It does what `drill` rehearses, without the sandbox, and accepts the same names.

mod advice;
mod ask;
mod damaged;
mod disks;
mod hosts;
mod room;
mod show;

use std::path::{Path, PathBuf};

use crate::app::context::Context;
use crate::app::exit::{CommandResult, Failure, Outcome};
use crate::app::guarding::TrustedArg;
use crate::app::opening;
use crate::app::operator::operator;
use crate::app::published::mark_recovered;
use crate::base::moment;
use crate::base::role::Role;
use crate::bootstrap;
use crate::cli::commands::drill::finish;
use crate::cli::commands::rescue::ask::Asked;
use crate::cli::values::parse_secret;
use crate::drill::record::Drill;
use crate::notifying::{self, Activity};
use crate::repo::open::prefetch::Purpose;
use crate::repo::read::IndexedRepository;
use crate::rescue::disks::mapping;
use crate::rescue::state::{Rescue, unfinished};
use crate::settings::values::parse_size;
use crate::sys::file::absolute;
use crate::text::{escape, format};

const EXAMPLES: &str = "\
Examples:
  lifeboat rescue
      Ask which hosts are lost and where to restore them, show the plan, and run it.
  lifeboat rescue web1 --target /
      Turn this freshly installed machine into web1.
  lifeboat rescue web1 --to-disk S3Z9NX0M
      From a rescue system: rebuild web1 on the empty disk with this serial number, ready to boot.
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
    #[arg(long, value_name = "DISK", conflicts_with = "target", value_parser = mapping::spell)]
    pub to_disk: Vec<String>,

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
    /// `point_in_time` are recovered to this time; without it, to the end of their WAL.
    #[arg(long, value_name = "TIME")]
    pub before: Option<String>,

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

pub fn run(args: &Args, context: &Context) -> CommandResult {
    args.trust.apply(context);
    let choice = context.repository(None)?;
    let activity = Activity::of_repository("restore", &choice);
    match rescue(args, context) {
        Ok(Some(drill)) => {
            drill
                .rehearsals
                .iter()
                .for_each(|one| finish::record_and_notify(one, &drill.id, &activity, context));
            Ok(drill.result.kind().map_or(Outcome::Done, Outcome::Told))
        }
        Ok(None) => Ok(Outcome::Done),
        Err(failure) => {
            let result = Err(failure);
            notifying::ended(context, &activity, &result);
            result
        }
    }
}

/// Runs the rescue and returns its record, or `None` for a dry run.
fn rescue(args: &Args, context: &Context) -> Result<Option<Drill>, Failure> {
    context.interrupt()?;
    let state_dir = context.state_dir()?;
    let _lock = hosts::lock(&state_dir)?;
    let repository = opening::repository(context, None, Role::Restorer)?;
    repository.keyring().need(Role::Restorer, "restoring files")?;
    let is_selected = |names: &[String], target: &PathBuf| {
        (args.names.is_empty() || args.names == names)
            && args.target.as_ref().is_none_or(|wanted| absolute(wanted) == *target)
    };
    let mut open = unfinished(&state_dir);
    open.retain(|rescue| is_selected(&rescue.names, &rescue.target) && rescue.disks == args.to_disk);
    // A rebuild that was refused before its first step has nothing to continue.
    for idle in
        open.extract_if(.., |one| !one.disks.is_empty() && disks::open_plan(one, &state_dir).is_none())
    {
        idle.remove(&state_dir)?;
    }
    if args.restart && !args.dry_run {
        open.drain(..).try_for_each(|rescue| {
            hosts::end_session(&rescue, &state_dir)?;
            Ok::<_, Failure>(rescue.remove(&state_dir)?)
        })?;
    }
    let begun = open.pop().filter(|_| !args.restart);
    let mut asked = ask::ask(args, begun.as_ref(), context, &repository)?;
    let is_new = begun.is_none();
    let mut rescue = begun.unwrap_or_else(|| hosts::begin(&asked));
    if let Some(text) = &args.before {
        rescue.before = Some(moment::parse(text, context.clock.now()).map_err(Failure::usage)?.last);
    }
    let began = format::timestamp(rescue.began);
    if !is_new && rescue.disks.is_empty() {
        context.output.note(&format!(
            "continuing the rescue to {} that was begun at {began}: restored data is compared again; \
             --restart takes newer snapshots",
            escape::path(&rescue.target)
        ));
    } else if !is_new {
        context
            .output
            .note(&format!("continuing the rebuild that was begun at {began}; --restart --wipe starts over"));
    }
    if !args.dry_run && rescue.disks.is_empty() {
        hosts::end_session(&rescue, &state_dir)?;
    }
    let indexed = repository.load_for_reading(Purpose::Other)?;
    // Read before the rescue, which may bring back a configuration with an outdated address.
    let url = context.repository(None)?.url;
    let is_configured =
        context.settings()?.repository.values().any(|one| Path::new(&one.url) == Path::new(&url));
    let drill = if rescue.disks.is_empty() {
        restore(args, (&mut asked, &mut rescue), is_new, context, &indexed)?
    } else {
        disks::rebuild(args, (&mut asked, &mut rescue), context, &indexed)?
    };
    let Some(mut drill) = drill else {
        context.output.note("nothing was done");
        return Ok(None);
    };
    drill.rehearsals.iter_mut().for_each(|job| advice::annotate(job, &asked.snapshot_list));
    drill.conclude(&operator(None), context.clock.now());
    finish::keep(&mut drill, indexed.repository(), &state_dir, context)?;
    rescue.remove(&state_dir)?;
    if is_configured && asked.target == Path::new("/") {
        bootstrap::keep_address(&url, context)?;
    }
    if rescue.disks.is_empty() {
        advice::next(&drill, rescue.before, &asked.snapshot_list, context, &indexed)?;
    } else {
        advice::after_rebuild(&drill, rescue.before, context);
    }
    Ok(Some(drill))
}

/// Restores the hosts below the target. Returns the record, or `None` for a dry run.
fn restore(
    args: &Args,
    (asked, rescue): (&mut Asked, &mut Rescue),
    is_new: bool,
    context: &Context,
    indexed: &IndexedRepository,
) -> Result<Option<Drill>, Failure> {
    let hosts = hosts::prepare(asked, rescue, context, indexed)?;
    if args.dry_run {
        return Ok(None);
    }
    if asked.target == Path::new("/") {
        mark_recovered(context)?;
    }
    hosts::execute(rescue, (hosts, is_new), &args.confirm, context, indexed).map(Some)
}
