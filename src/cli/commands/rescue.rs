//! `lifeboat rescue`: fully restores lost hosts onto an empty machine and verifies the data.
//!
//! It does what `drill` rehearses, without the sandbox, and accepts the same names.

mod advice;
mod ask;
mod damaged;
mod hosts;
mod room;
mod show;

use std::path::{Path, PathBuf};

use crate::base::moment;
use crate::base::role::Role;
use crate::base::time::Clock as _;
use crate::cli::commands::bootstrap;
use crate::cli::commands::drill::finish;
use crate::cli::commands::runbook::begin::operator;
use crate::cli::context::Context;
use crate::cli::exit::{CommandResult, Failure, Outcome};
use crate::cli::guarding::TrustedArg;
use crate::cli::notifying::{self, Activity};
use crate::cli::opening;
use crate::cli::published::mark_recovered;
use crate::drill::record::Drill;
use crate::rescue::state::unfinished;
use crate::sys::clock::SystemClock;
use crate::sys::file::absolute;
use crate::text::{escape, format};

const EXAMPLES: &str = "\
Examples:
  lifeboat rescue
      Ask which hosts are lost and where to restore them, show the plan, and run it.
  lifeboat rescue web1 --target /
      Turn this freshly installed machine into web1.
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

    /// Take the newest snapshots until this time, such as the last hour before an attack
    ///
    /// A snapshot that was finished or stored later is skipped, whatever date it bears. Databases with
    /// `point_in_time` are recovered to this time; without it, to the end of their log.
    #[arg(long, value_name = "TIME")]
    pub before: Option<String>,

    /// Show the plan, and restore nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,

    /// Confirm in advance that this machine may be changed, by its name
    #[arg(long, value_name = "MACHINE")]
    pub confirm: Option<String>,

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
    open.retain(|rescue| is_selected(&rescue.names, &rescue.target));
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
        rescue.before = Some(moment::parse(text, SystemClock.now()).map_err(Failure::usage)?.last);
    }
    if !is_new {
        let (began, target) = (format::timestamp(rescue.began), escape::path(&rescue.target));
        context.output.note(&format!(
            "continuing the rescue to {target} that was begun at {began}: restored data is compared again; \
             --restart takes newer snapshots"
        ));
    }
    if !args.dry_run {
        hosts::end_session(&rescue, &state_dir)?;
    }
    let indexed = repository.load_index()?;
    let hosts = hosts::prepare(&mut asked, &mut rescue, context, &indexed)?;
    if args.dry_run {
        context.output.note("nothing was done");
        return Ok(None);
    }
    if asked.target == Path::new("/") {
        mark_recovered(context)?;
    }
    // Read before the rescue, which may bring back a configuration with an outdated address.
    let url = context.repository(None)?.url;
    let is_configured =
        context.settings()?.repository.values().any(|one| Path::new(&one.url) == Path::new(&url));
    let confirmed: Vec<String> = args.confirm.iter().cloned().collect();
    let mut drill = hosts::execute(&mut rescue, (hosts, is_new), &confirmed, context, &indexed)?;
    drill.rehearsals.iter_mut().for_each(|job| advice::annotate(job, &asked.snapshot_list));
    drill.conclude(&operator(None), SystemClock.now());
    finish::keep(&mut drill, indexed.repository(), &state_dir, context)?;
    rescue.remove(&state_dir)?;
    if is_configured && asked.target == Path::new("/") {
        bootstrap::keep_address(&url, context)?;
    }
    advice::next(&drill, rescue.before, &asked.snapshot_list, context, &indexed)?;
    Ok(Some(drill))
}
