//! Choosing snapshots on the command line: the filter options, and remarks on the choice.

use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use crate::base::time::Clock as _;
use crate::browse::choosing;
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::reading::{Reading, root_of};
use crate::browse::walk::look_up;
use crate::cli::context::Context;
use crate::cli::exit::Failure;
use crate::cli::values::{parse_host, parse_tag};
use crate::repo::choose::name::{Base, Filter, SnapshotName};
use crate::repo::choose::{self, Chosen, Shelf};
use crate::repo::open::Repository;
use crate::repo::snapshot::{Snapshot, host_for_key};
use crate::repo::visible::tell_revoked;
use crate::sys::clock::SystemClock;
use crate::sys::file::absolute;
use crate::sys::process;
use crate::system::action::CommandLine;
use crate::text::escape;

/// Older snapshots that are searched for a path that the chosen one does not have.
const SEARCHED_MAX: usize = 50;

/// Options that limit which snapshots a name can mean; all given kinds must match.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "Which snapshots")]
pub struct FilterArgs {
    /// Only snapshots of this host; may be given several times
    #[arg(long, value_name = "NAME", value_parser = parse_host)]
    pub host: Vec<String>,

    /// Only snapshots of this job; may be given several times
    #[arg(long, value_name = "NAME")]
    pub job: Vec<String>,

    /// Only snapshots with this tag; if given several times, with all of them
    #[arg(long, value_name = "TAG", value_parser = parse_tag)]
    pub tag: Vec<String>,

    /// Only snapshots with a source at or above this path; may be given several times
    #[arg(long, value_name = "PATH")]
    pub path: Vec<PathBuf>,
}

impl FilterArgs {
    /// The filter as typed, with absolute paths.
    pub fn filter(&self) -> Filter {
        let paths = self.path.iter().map(|path| absolute(path).to_string_lossy().into_owned());
        Filter {
            hosts: self.host.clone(),
            jobs: self.job.clone(),
            tags: self.tag.clone(),
            paths: paths.collect(),
            dump: None,
            machine: None,
        }
    }

    /// The filter for a name. Without a host, it prefers this machine to others with its host name.
    fn preferring_own(&self, repository: &Repository) -> Filter {
        let machine = if self.host.is_empty() { repository.machine_id() } else { None };
        Filter { machine, ..self.filter() }
    }
}

/// Finds the snapshot called `name`; says which one it is if that is not obvious.
pub fn choose(
    context: &Context,
    reading: &Reading<'_>,
    name: &SnapshotName,
    filter: &FilterArgs,
) -> Result<Snapshot, Failure> {
    let filter = filter.preferring_own(reading.repository.repository());
    Ok(tell(context, choosing::choose(reading, name, &filter, SystemClock.now())?))
}

/// The snapshot `name`, for writing over this machine's own files: without a host, only its snapshots count.
pub fn choose_own(
    context: &Context,
    reading: &Reading<'_>,
    name: &SnapshotName,
    filter: &FilterArgs,
) -> Result<Snapshot, Failure> {
    let own = own_hosts(context)?;
    let filter = filter.preferring_own(reading.repository.repository());
    Ok(tell(context, choosing::choose_own(reading, name, &filter, &own, SystemClock.now())?))
}

/// The snapshot called `name` among those with a complete dump of the database `dump`, or of any if it is
/// empty. If the dump will replace own data (`is_own`), names without a host mean this machine's.
pub fn choose_dump(
    context: &Context,
    reading: &Reading<'_>,
    name: &SnapshotName,
    filter: &FilterArgs,
    (dump, is_own): (&str, bool),
) -> Result<Snapshot, Failure> {
    let choose = |filter: &Filter| {
        if is_own {
            Ok(choosing::choose_own(reading, name, filter, &own_hosts(context)?, SystemClock.now())?)
        } else {
            Ok(choosing::choose(reading, name, filter, SystemClock.now())?)
        }
    };
    let any = filter.preferring_own(reading.repository.repository());
    // If there is no such snapshot, or the name is an id, the error is about the selected snapshot.
    let chosen = match name.base {
        Base::Id(_) => choose(&any),
        _ => {
            choose(&Filter { dump: Some(dump.to_owned()), ..any.clone() }).or_else(|_: Failure| choose(&any))
        }
    };
    // A replacement machine may have another name than the one that made the backup.
    let elsewhere = |failure: Failure| {
        let name = SnapshotName { host: None, ..name.clone() };
        let filter = Filter { dump: Some(dump.to_owned()), ..any.clone() };
        let Ok(other) = choosing::choose(reading, &name, &filter, SystemClock.now()) else { return failure };
        let (host, id) = (escape::text(&other.snapshot.host), other.snapshot.id.short());
        failure.also_hint(&format!("the host {host} has such a snapshot, {id}: name that host to use it"))
    };
    Ok(tell(context, chosen.map_err(elsewhere)?))
}

/// The host that this machine's backups are recorded for, unless a job or an option names another.
pub fn own_host(context: &Context) -> Result<String, Failure> {
    let configured = context.settings()?.defaults.host.clone();
    Ok(configured.unwrap_or_else(|| host_for_key(&process::host_name())))
}

/// All hosts that this machine's backups are recorded for: its own, and those that its jobs name.
pub fn own_hosts(context: &Context) -> Result<Vec<String>, Failure> {
    let mut hosts = vec![own_host(context)?];
    for host in context.settings()?.job.values().filter_map(|job| job.host.as_ref()) {
        if !hosts.contains(host) {
            hosts.push(host.clone());
        }
    }
    Ok(hosts)
}

/// The named snapshots, oldest first; without names, all that `filter` matches. Reports unreadable ones.
pub fn select(
    context: &Context,
    repository: &Repository,
    names: &[SnapshotName],
    filter: &FilterArgs,
) -> Result<Shelf, Failure> {
    let mut shelf = Shelf::read(repository.client(), repository.keyring())?;
    let filter = filter.preferring_own(repository);
    if names.is_empty() {
        if let Some(damage) = shelf.damage(|host| filter.fits_host(host)) {
            context.read_past(&damage);
        }
        let revoked = shelf.revoked.iter().map(String::as_str).filter(|host| filter.fits_host(host));
        if let Some(text) = tell_revoked(&revoked.collect::<Vec<_>>()) {
            context.output.note(&text);
        }
        shelf.snapshots.retain(|snapshot| filter.fits(snapshot));
        shelf.unreadable.retain(|one| filter.fits_host(&one.host));
        return Ok(shelf);
    }
    let choose = |name| Ok(tell(context, shelf.choose(name, &filter, SystemClock.now())?));
    let mut named: Vec<Snapshot> = names.iter().map(choose).collect::<Result<_, Failure>>()?;
    named.sort_by_key(|snapshot| (snapshot.time, snapshot.sequence, snapshot.id));
    named.dedup_by_key(|snapshot| snapshot.id);
    shelf.snapshots = named;
    Ok(shelf)
}

/// Prints the remarks on a choice.
fn tell(context: &Context, chosen: Chosen) -> Snapshot {
    if let Some(damage) = &chosen.damage {
        context.read_past(damage);
    }
    if let Some(warning) = &chosen.warning {
        context.output.warn(warning);
    }
    if let Some(note) = &chosen.note {
        context.output.note(note);
    }
    chosen.snapshot
}

/// Converts a typed path to a path in a snapshot; the root if there is none.
pub fn path_of(path: Option<&Path>) -> Result<SnapPath, Failure> {
    let bytes = path.map(|path| path.as_os_str().as_bytes()).unwrap_or_default();
    SnapPath::parse(bytes).map_err(Failure::from)
}

/// Checks that `snapshot` has the typed path. Otherwise the failure suggests similar paths, another snapshot
/// that has it, and the command to type: `verb`, the place, and `options`.
pub fn expect_path(
    reading: &Reading<'_>,
    snapshot: &Snapshot,
    typed: Option<&Path>,
    (verb, options): (&str, &[&str]),
) -> Result<SnapPath, Failure> {
    let path = path_of(typed)?;
    let missing = match look_up(reading, &root_of(snapshot)?, &path) {
        Ok(_) => return Ok(path),
        Err(error @ (BrowseError::NotFound { .. } | BrowseError::NotDirectory { .. })) => error,
        Err(error) => return Err(error.into()),
    };
    let failure = Failure::from(missing);
    let repository = reading.repository.repository();
    // Without the records there is no suggestion, but the failure is the same.
    let Ok(shelf) = Shelf::read(repository.client(), repository.keyring()) else { return Err(failure) };
    Err(match elsewhere(reading, &shelf, snapshot, &path) {
        None => failure,
        Some(other) => {
            let place = format!("{}:{path}", shelf.name_of(other));
            let words = ["lifeboat", verb, &place].into_iter().chain(options.iter().copied());
            let command = CommandLine::new(words).display();
            failure.hint(format!("{} has it: {command}", choose::describe(other)))
        }
    })
}

/// Names the newest snapshot for which `has` is true, after something was missing in another.
pub fn other(repository: &Repository, has: impl Fn(&Snapshot) -> bool) -> Option<String> {
    let shelf = Shelf::read(repository.client(), repository.keyring()).ok()?;
    let found = shelf.snapshots.iter().rfind(|snapshot| has(snapshot))?;
    Some(format!("{} has one; name it {}", choose::describe(found), shelf.name_of(found)))
}

/// The snapshot that has `path`: the newest of another job of this host, an older one of the same job, or the
/// newest of another host.
fn elsewhere<'a>(
    reading: &Reading<'_>,
    shelf: &'a Shelf,
    chosen: &Snapshot,
    path: &SnapPath,
) -> Option<&'a Snapshot> {
    let (host, own) = (choose::host_of(chosen), choose::series(chosen));
    let older = shelf.snapshots.iter().rev().filter(|snapshot| choose::series(snapshot) == own);
    let has_path =
        |snapshot: &&Snapshot| root_of(snapshot).is_ok_and(|root| look_up(reading, &root, path).is_ok());
    let newest = shelf.newest_of_each(SystemClock.now()).into_iter();
    let (here, others): (Vec<_>, Vec<_>) = newest.partition(|snapshot| choose::host_of(snapshot) == host);
    here.into_iter().chain(older.take(SEARCHED_MAX)).chain(others).find(has_path)
}
