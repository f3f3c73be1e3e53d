//! Resolves a snapshot's name for a runbook. A person sees which snapshot `latest` was, and can stop; a runbook goes on, on
//! whichever machine runs it. So its names must mean one host, and without a path or a dump, one job.
//! The same holds for a restore of files to their own paths.

use std::collections::BTreeSet;
use std::path::Path;

use engine::browse::browse_context::BrowseContext;
use engine::repo::open::Repository;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::KIND_DATABASE;
use engine::repo::snapshot::choose::SnapshotList;
use engine::repo::snapshot::choose::name::{SnapshotFilter, SnapshotName, SnapshotSelector};

use crate::Context;
use crate::exit::Failure;
use crate::selection::{FilterArgs, has_path, own_hosts};

/// What is restored from the snapshot.
#[derive(Clone, Copy, Debug)]
pub enum RestoredPart<'a> {
    Files(Option<&'a Path>),
    Dump(Option<&'a str>),
}

/// `name` with the only host that it can mean. With `is_in_place`, a machine that has backups of its own is never given
/// those of another.
pub fn qualify(
    context: &Context,
    browse_context: &BrowseContext<'_>,
    name: &SnapshotName,
    (part, is_in_place): (RestoredPart<'_>, bool),
) -> Result<SnapshotName, Failure> {
    let is_part_named = match part {
        RestoredPart::Files(path) => path.is_some_and(|path| path != Path::new("/")),
        RestoredPart::Dump(dump) => dump.is_some(),
    };
    if matches!(name.base, SnapshotSelector::Id(_))
        || name.host.is_some() && (name.job.is_some() || is_part_named)
    {
        return Ok(name.clone());
    }
    let repository = browse_context.repository.repository();
    let list = SnapshotList::read(repository.client(), repository.keyring())?;
    let has_part = |one: &Snapshot| match part {
        RestoredPart::Files(path) => path.is_none_or(|path| has_path(browse_context, one, path)),
        RestoredPart::Dump(dump) => one
            .attachments
            .iter()
            .any(|it| it.kind == KIND_DATABASE && dump.is_none_or(|dump| it.name == dump)),
    };
    let series = BTreeSet::from_iter(list.snapshots.iter().map(|one| (one.current_host(), &one.job)));
    let candidates = series.iter().filter_map(|(host, job)| {
        let is_named =
            name.host.as_ref().is_none_or(|it| it == host) && (name.job.is_none() || name.job == **job);
        let name = SnapshotName { host: Some((*host).to_owned()), job: (*job).clone(), ..name.clone() };
        let chosen = list.choose(&name, &SnapshotFilter::default(), context.clock.now()).ok()?.snapshot;
        (is_named && chosen.job == **job && has_part(&chosen)).then_some(name)
    });
    let candidates = Vec::from_iter(candidates);
    let Some(first) = candidates.first() else { return Ok(name.clone()) };
    if candidates.iter().any(|other| other.host != first.host || (other.job != first.job && !is_part_named)) {
        let names = Vec::from_iter(candidates.iter().map(ToString::to_string)).join(", ");
        return Err(Failure::usage(format!(
            "{name} could be any of {names}; the step's `snapshot` must say which"
        )));
    }
    let own_hosts = own_hosts(context)?;
    let has_own_backups = series.iter().any(|(host, _)| own_hosts.iter().any(|own| own == host));
    Ok(if is_in_place && has_own_backups {
        name.clone()
    } else {
        SnapshotName { host: first.host.clone(), ..name.clone() }
    })
}

/// Fails if `chosen` is another host's snapshot that `name` does not ask for, and is about to take the place of this
/// machine's files. That is only no guess if this machine has no backups, and no third host has `path`.
pub fn refuse_guessed_host(
    context: &Context,
    browse_context: &BrowseContext<'_>,
    (name, path): (&SnapshotName, Option<&Path>),
    filter: &FilterArgs,
    chosen: &Snapshot,
) -> Result<(), Failure> {
    let (repository, now) = (browse_context.repository.repository(), context.clock.now());
    let filter = filter.preferring_this_machine(context, repository);
    let names_host =
        matches!(name.base, SnapshotSelector::Id(_)) || name.host.is_some() || !filter.hosts.is_empty();
    if names_host || filter.is_own(chosen) {
        return Ok(());
    }
    let list = SnapshotList::read_selected(repository.client(), repository.keyring(), now, |_| Vec::new())?;
    let fits = |one: &&Snapshot| {
        name.admits(one) && filter.matches(one) && path.is_none_or(|path| has_path(browse_context, one, path))
    };
    let others = list.newest_of_each(now).into_iter().filter(fits);
    let hosts: BTreeSet<&str> = others.chain([chosen]).map(|one| one.host.as_str()).collect();
    if hosts.len() == 1 && !list.snapshots.iter().any(|one| filter.is_own(one)) {
        return Ok(());
    }
    let names =
        hosts.iter().map(|host| SnapshotName { host: Some((*host).to_owned()), ..name.clone() }.to_string());
    let names = Vec::from_iter(names).join(", ");
    Err(Failure::usage(format!("this host has no such snapshot, and {name} could be {names}"))
        .hint("name the host whose files are to be restored here"))
}

/// Fails unless `name` leaves no doubt about the host and job of `chosen`, which is about to be forgotten or rewritten.
pub fn refuse_guess(
    repository: &Repository,
    (name, filter): (&SnapshotName, &SnapshotFilter),
    chosen: &Snapshot,
) -> Result<(), Failure> {
    if matches!(name.base, SnapshotSelector::Id(_)) {
        return Ok(());
    }
    if name.host.is_none() && !filter.is_own(chosen) {
        let full_name = SnapshotName { host: Some(chosen.host.clone()), ..name.clone() };
        return Err(Failure::usage(format!("this host has no snapshot {name}"))
            .hint(format!("that of {} is {full_name}", chosen.host)));
    }
    let hosts = std::slice::from_ref(&chosen.host);
    let list = SnapshotList::read_hosts(repository.client(), repository.keyring(), hosts)?;
    let fitting = list.snapshots.iter().filter(|one| one.host == chosen.host && name.admits(one));
    let jobs: BTreeSet<&String> = fitting.filter_map(|one| one.job.as_ref()).collect();
    if jobs.len() < 2 {
        return Ok(());
    }
    let names =
        jobs.into_iter().map(|job| SnapshotName { job: Some(job.clone()), ..name.clone() }.to_string());
    Err(Failure::usage(format!("{name} could be any of {}", Vec::from_iter(names).join(", ")))
        .hint("name the job, or the snapshot's id"))
}
