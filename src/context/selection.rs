//! Snapshot selection on the command line: filter options and notes about the selected snapshot.

use std::collections::BTreeSet;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use config::values::{parse_host, parse_tag};
use engine::base::error_kind::ErrorKind;
use engine::base::time::Clock as _;
use engine::base::time::Timestamp;
use engine::browse::browse_context::{BrowseContext, root_of};
use engine::browse::path::SnapPath;
use engine::browse::select;
use engine::browse::walk::look_up;
use engine::repo::hosts::info;
use engine::repo::hosts::moves::{self, HostMove};
use engine::repo::layout::host_for_key;
use engine::repo::open::Repository;
use engine::repo::snapshot::choose::SkipWarning;
use engine::repo::snapshot::choose::name::{SnapshotFilter, SnapshotName, SnapshotSelector};
use engine::repo::snapshot::choose::outline::HostSelection;
use engine::repo::snapshot::choose::{self, ChosenSnapshot, SnapshotList};
use engine::repo::snapshot::{Snapshot, id_belongs_to, parse_key};
use engine::repo::status::freshness;
use engine::repo::validity::epoch_store;
use engine::repo::validity::visible::describe_revoked;
use engine::store::location;
use engine::sys::clock::SystemClock;
use engine::sys::file::absolute;
use engine::sys::process;
use engine::text::{escape, format};
use recovery::rescue::components::is_selected;

use crate::Context;
use crate::exit::Failure;
use crate::recovered::recovered_host;

const SERIES_LISTED_MAX: usize = 10;

/// Options that filter snapshots; a snapshot must match every kind of option given.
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
    ///
    /// This differs from restic, where a repeated --tag means any of them.
    #[arg(long, value_name = "TAG", value_parser = parse_tag)]
    pub tag: Vec<String>,

    /// Only snapshots with a source at or above this path; may be given several times
    #[arg(long, value_name = "PATH")]
    pub path: Vec<PathBuf>,
}

impl FilterArgs {
    /// The filter as typed, with absolute paths.
    pub fn filter(&self) -> SnapshotFilter {
        SnapshotFilter {
            hosts: self.host.clone(),
            jobs: self.job.clone(),
            tags: self.tag.clone(),
            paths: self.path.iter().map(absolute).collect(),
            dump: None,
            machine: None,
            own_hosts: Vec::new(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.filter() == SnapshotFilter::default()
    }

    /// The filter for resolving a name. Without `--host`, this host is preferred over others, and this machine over others
    /// that share its host name.
    pub fn preferring_this_machine(&self, context: &Context, repository: &Repository) -> SnapshotFilter {
        let machine = if self.host.is_empty() { repository.machine_id() } else { None };
        // A configuration that cannot be read does not keep a command from reading the repository.
        let own_hosts = own_hosts(context).unwrap_or_else(|_| vec![process::host_name()]);
        SnapshotFilter { machine, own_hosts, ..self.filter() }
    }
}

/// Finds the snapshot called `name`; says which one it is if that is not obvious.
pub fn choose(
    context: &Context,
    browse_context: &BrowseContext<'_>,
    name: &SnapshotName,
    filter: &FilterArgs,
) -> Result<Snapshot, Failure> {
    choose_for(context, browse_context, (name, None), filter)
}

/// Like [`choose`], for a command that wants only `path` of it.
pub fn choose_for(
    context: &Context,
    browse_context: &BrowseContext<'_>,
    (name, path): (&SnapshotName, Option<&Path>),
    filter: &FilterArgs,
) -> Result<Snapshot, Failure> {
    let repository = browse_context.repository.repository();
    let filter = filter.preferring_this_machine(context, repository);
    let chosen = select::path::choose(browse_context, (name, &path_of(path)?), &filter, context.clock.now())?;
    Ok(print_notes(context, (repository, name), chosen))
}

/// Like `choose_for`, for overwriting local files: a name without a host matches only this machine's snapshots.
pub fn choose_own(
    context: &Context,
    browse_context: &BrowseContext<'_>,
    (name, path): (&SnapshotName, Option<&Path>),
    filter: &FilterArgs,
) -> Result<Snapshot, Failure> {
    let (repository, now) = (browse_context.repository.repository(), context.clock.now());
    let (own_hosts, filter) = (own_hosts(context)?, filter.preferring_this_machine(context, repository));
    let names_host =
        matches!(name.base, SnapshotSelector::Id(_)) || name.host.is_some() || !filter.hosts.is_empty();
    let own_filter = SnapshotFilter {
        hosts: if names_host { filter.hosts.clone() } else { own_hosts.clone() },
        ..filter.clone()
    };
    // The second choice fails too, and says whose snapshot the name would be.
    let chosen = select::path::choose(browse_context, (name, &path_of(path)?), &own_filter, now)
        .or_else(|_| select::choose_for_this_host(browse_context, name, &filter, &own_hosts, now))?;
    Ok(print_notes(context, (repository, name), chosen))
}

/// The host name for this machine's backups, unless a job or an option overrides it.
pub fn own_host(context: &Context) -> Result<String, Failure> {
    let configured = context.settings()?.defaults.host.clone();
    Ok(configured.unwrap_or_else(|| host_for_key(&process::host_name())))
}

/// All host names that this machine backs up under: its own and any set by its jobs.
pub fn own_hosts(context: &Context) -> Result<Vec<String>, Failure> {
    let mut hosts = vec![own_host(context)?];
    for host in context.settings()?.job.values().filter_map(|job| job.host.as_ref()) {
        if !hosts.contains(host) {
            hosts.push(host.clone());
        }
    }
    Ok(hosts)
}

/// The named snapshots, oldest first; without names, all that `filter` matches. Reports unreadable ones, and the
/// options that made the result empty.
pub fn select(
    context: &Context,
    repository: &Repository,
    names: &[SnapshotName],
    filter: &FilterArgs,
) -> Result<SnapshotList, Failure> {
    let mut snapshot_list = SnapshotList::read_for(repository.client(), repository.keyring(), names)?;
    let (filter_args, filter) = (filter, filter.preferring_this_machine(context, repository));
    if names.is_empty() {
        if let Some(damage) = snapshot_list.damage_warning(|host| filter.matches_host(host)) {
            context.report_skipped(&damage);
        }
        let revoked =
            snapshot_list.revoked_hosts.iter().map(String::as_str).filter(|host| filter.matches_host(host));
        if let Some(text) = describe_revoked(&revoked.collect::<Vec<_>>()) {
            context.output.note(&text);
        }
        if let Some(text) = explain_no_match(&filter_args.filter(), &snapshot_list.snapshots) {
            context.output.note(&escape::text(&text));
        }
        snapshot_list.snapshots.retain(|snapshot| filter.matches(snapshot));
        snapshot_list.unreadable.retain(|one| filter.matches_host(&one.host));
        return Ok(snapshot_list);
    }
    let choose = |name| {
        Ok(print_notes(
            context,
            (repository, name),
            snapshot_list.choose(name, &filter, context.clock.now())?,
        ))
    };
    let mut snapshots: Vec<Snapshot> = names.iter().map(choose).collect::<Result<_, Failure>>()?;
    snapshots.sort_by_key(|snapshot| (snapshot.time, snapshot.sequence, snapshot.id));
    snapshots.dedup_by_key(|snapshot| snapshot.id);
    snapshot_list.snapshots = snapshots;
    Ok(snapshot_list)
}

/// Formats the given `options` with their resolved times, each preceded by a space.
pub fn time_options(options: [(&str, Option<Timestamp>); 2]) -> String {
    options
        .into_iter()
        .filter_map(|(name, time)| Some(format!(" {name} {}", format::rfc3339(time?))))
        .collect()
}

/// Names the options of `filter` that match none of `snapshots`; `None` if some snapshot matches, or `snapshots` is empty.
fn explain_no_match(filter: &SnapshotFilter, snapshots: &[Snapshot]) -> Option<String> {
    let matches_none = |filter: &SnapshotFilter| !snapshots.iter().any(|snapshot| filter.matches(snapshot));
    if snapshots.is_empty() || !matches_none(filter) {
        return None;
    }
    let SnapshotFilter { hosts, jobs, tags, paths, .. } = filter.clone();
    let single_filters = [
        SnapshotFilter { hosts, ..SnapshotFilter::default() },
        SnapshotFilter { jobs, ..SnapshotFilter::default() },
        SnapshotFilter { tags, ..SnapshotFilter::default() },
        SnapshotFilter { paths, ..SnapshotFilter::default() },
    ];
    let options: String =
        single_filters.iter().filter(|one| matches_none(one)).map(SnapshotFilter::to_string).collect();
    let options = if options.is_empty() { format!("{filter} together") } else { options };
    let series: BTreeSet<String> = snapshots.iter().map(choose::series).collect();
    let available = Vec::from_iter(series.into_iter().take(SERIES_LISTED_MAX)).join("; ");
    Some(format!("no snapshot matches{options}; there are snapshots of {available}"))
}

/// If `name` means the newest snapshot, and the reachable stores are known to lack newer ones than `chosen`, says so. The
/// command continues, but exits with a non-zero status.
pub fn report_if_behind(context: &Context, repository: &Repository, name: &SnapshotName, chosen: &Snapshot) {
    let is_judged = name.base == SnapshotSelector::Latest
        && context.global.as_of.is_none()
        && !context.has_lost_snapshots.get();
    let doubt = || {
        let behind = match freshness::absent_after(repository, chosen) {
            Ok(Some(absent)) => Some(("is behind", format!("it lacks {absent}"))),
            Ok(None) => why_behind(repository, chosen).map(|reason| ("is behind", reason)),
            Err(error) => Some(("may be behind", format!("its newest snapshots cannot be listed: {error}"))),
        };
        behind.or_else(|| Some(("may be behind", what_may_be_newer(context, repository, chosen)?)))
    };
    if let Some((state, reason)) = is_judged.then(doubt).flatten() {
        let text = format!(
            "warning: {} {state}: {}; `latest` is {} of {}",
            crate::replicas::reachable_names(repository.client()),
            escape::text(&reason),
            chosen.id.short(),
            format::timestamp(chosen.time),
        );
        context.report_skipped(&SkipWarning { text, kind: ErrorKind::Degraded });
    }
    let choice = context.repository(None).ok().filter(|choice| is_judged && choice.replicas.is_empty());
    if let Some(name) = choice.as_ref().and_then(|choice| context.repository_with_replica(&choice.url)) {
        context.output.warning(&format!(
            "this store is one replica of {name}, and the others may have newer snapshots; --repo {name} reads them all"
        ));
    }
}

fn why_behind(repository: &Repository, chosen: &Snapshot) -> Option<String> {
    let set = repository.client().replica_set();
    for (member, diverged) in set.iter().flat_map(|set| set.diverged_members()) {
        let mut ids = diverged.snapshots.iter().filter_map(|key| Some(parse_key(key.as_str())?.1));
        if let Some(id) = ids.find(|id| id_belongs_to(&chosen.host, id)) {
            let (id, name) = (id.short(), &member.spec.name);
            return Some(format!(
                "snapshot {id} lies only on {name}, and `lifeboat replica sync` copies it from there"
            ));
        }
    }
    let HostMove { to, is_pending, time } = if freshness::has_head(repository, &chosen.host) {
        moves::missed(repository, &chosen.host, &repository.client().location())?
    } else {
        moves::last(repository, &chosen.host)?
    };
    if is_pending {
        let (time, host) = (format::timestamp(time), &chosen.host);
        return Some(format!(
            "when the repository moved on {time}, {host} stayed on {to}; look there for newer snapshots"
        ));
    }
    Some(format!(
        "on {}, {} moved its backups to {to}; use a newer kit, or that address",
        format::timestamp(time),
        chosen.host
    ))
}

/// Where a machine that remembers no backup may find newer ones. A mirror has none that the required replicas lack.
fn what_may_be_newer(context: &Context, repository: &Repository, chosen: &Snapshot) -> Option<String> {
    if freshness::has_head(repository, &chosen.host) {
        return None;
    }
    let client = repository.client();
    let Ok(set) = crate::replicas::replica_set(client) else {
        let url = context.repository(None).ok()?.url;
        if let Some(name) = context.repository_with_replica(&url) {
            let first = &context.settings().ok()?.repository.get(name)?.url;
            let text = format!(
                "the first store, {}, was not read, and may have newer snapshots",
                location::without_options(first)
            );
            return (!location::is_same(first, &url)).then_some(text);
        }
        let names = chosen.other_disks.join(" and ");
        let is_rotating = !names.is_empty() && chosen.origin.is_none();
        return is_rotating
            .then(|| format!("its disk takes turns with {names}, which may have newer snapshots"));
    };
    let unread = crate::replicas::unreachable(client).into_iter().filter(|one| one.role == "required");
    let names = Vec::from_iter(unread.map(|one| one.name)).join(" and ");
    (set.is_incomplete() && !names.is_empty())
        .then(|| format!("{names} cannot be read, and may have newer snapshots"))
}

/// Prints any notes and warnings about the selection, and returns the snapshot.
pub(crate) fn print_notes(
    context: &Context,
    (repository, name): (&Repository, &SnapshotName),
    chosen: ChosenSnapshot,
) -> Snapshot {
    report_if_behind(context, repository, name, &chosen.snapshot);
    if let Some(damage) = &chosen.damage {
        context.report_skipped(damage);
    }
    if let Some(warning) = &chosen.warning {
        context.output.warn(warning);
    }
    if let Some(note) = &chosen.note {
        let lost_host =
            recovered_host(context).filter(|host| name.host.is_none() && *host != chosen.snapshot.host);
        let other = lost_host.map(|host| SnapshotName { host: Some(host), ..name.clone() });
        let other = other.map(|name| {
            format!("; that of the host that this one replaces is {}", escape::text(&name.to_string()))
        });
        context.output.note(&format!("{note}{}", other.unwrap_or_default()));
    }
    chosen.snapshot
}

/// The snapshots of the hosts and jobs `names`, and at least an outline of all others. Without names, all.
pub fn read_named(repository: &Repository, names: &[String]) -> Result<SnapshotList, Failure> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let select = |mut newest: Vec<Snapshot>| {
        let revoked = epoch_store::newest_intact(client, keyring).unwrap_or_default().revoked;
        let needs_all = info::annotate_renames(repository, &mut newest, &revoked, |_| true).is_err();
        let is_named = |one: &Snapshot, name: &String| {
            [&one.host, one.current_host()].contains(&host_in(name)) || is_selected(name, one)
        };
        // Any host may have begun a job of this name.
        let may_be_job = |name: &String| {
            let is_from_host = |one: &Snapshot| [&one.host, one.current_host()].contains(&host_in(name));
            !newest.iter().any(is_from_host)
                || newest.iter().any(|one| one.job.as_ref() == Some(name) && !is_from_host(one))
        };
        let needs_newest = needs_all || names.iter().any(may_be_job);
        newest.retain(|one| needs_all || names.iter().any(|name| is_named(one, name)));
        HostSelection { hosts: newest.into_iter().map(|one| one.host).collect(), needs_newest }
    };
    let mut snapshot_list = if names.is_empty() {
        SnapshotList::read(client, keyring)?
    } else {
        SnapshotList::read_wanted(client, keyring, SystemClock.now(), select)?
    };
    snapshot_list.mark_missing_as_unreadable(|one| {
        names.is_empty() || names.iter().any(|name| is_selected(name, one))
    });
    Ok(snapshot_list)
}

/// The host in a name such as `HOST/JOB` or `HOST[MACHINE]`.
fn host_in(name: &str) -> &str {
    name.split(['/', '[']).next().unwrap_or(name)
}

/// Attributes the jobs of a renamed host to its new name, unless `names` contains the old name.
pub fn follow_renames(
    context: &Context,
    repository: &Repository,
    snapshot_list: &mut SnapshotList,
    names: &[String],
) {
    let is_wanted = |(old, new): (&str, &str)| {
        let is_named = names.iter().any(|name| host_in(name) == old);
        if is_named {
            let (old, new) = (escape::text(old), escape::text(new));
            context.output.warning(&format!("{old} was renamed: its later snapshots are listed under {new}"));
        }
        !is_named
    };
    let revoked =
        epoch_store::newest_intact(repository.client(), repository.keyring()).unwrap_or_default().revoked;
    // Only a warning: hosts must remain restorable under their old names.
    if let Err(error) = info::annotate_renames(repository, &mut snapshot_list.snapshots, &revoked, is_wanted)
    {
        context.output.warning(&format!(
            "cannot determine which hosts were renamed: {}",
            Failure::from(error).message()
        ));
    }
}

pub(crate) fn has_path(browse_context: &BrowseContext<'_>, snapshot: &Snapshot, path: &Path) -> bool {
    let (root, path) = (root_of(snapshot).ok(), path_of(Some(path)).ok());
    root.zip(path).is_some_and(|(root, path)| look_up(browse_context, &root, &path).is_ok())
}

/// Converts a typed path to a path in a snapshot; the root if there is none.
pub fn path_of(path: Option<&Path>) -> Result<SnapPath, Failure> {
    let bytes = path.map(|path| path.as_os_str().as_bytes()).unwrap_or_default();
    SnapPath::parse(bytes).map_err(Failure::from)
}

/// Builds a hint that names the newest snapshot for which `predicate` is true.
pub(crate) fn suggest_other(
    repository: &Repository,
    predicate: impl Fn(&Snapshot) -> bool,
) -> Option<String> {
    let snapshot_list = SnapshotList::read(repository.client(), repository.keyring()).ok()?;
    let found = snapshot_list.snapshots.iter().rfind(|snapshot| predicate(snapshot))?;
    Some(format!("{} has one; refer to it as {}", choose::describe(found), snapshot_list.name_of(found)))
}

/// The name of this machine in events.
pub fn event_host(context: &Context) -> String {
    let configured = context.settings().ok().and_then(|settings| settings.defaults.host.clone());
    configured.unwrap_or_else(|| host_for_key(&process::host_name()))
}
