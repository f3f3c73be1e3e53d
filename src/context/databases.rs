//! Finds the snapshot or the configured databases that a command names, by the rules of `database::name`.

use std::collections::BTreeSet;

use config::database::DatabaseSettings;
use config::model::JobSettings;
use database::name::{self, DatabaseName, DatabaseNameError};
use engine::base::error_kind::ErrorKind;
use engine::browse::browse_context::BrowseContext;
use engine::browse::select;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::name::{SnapshotFilter, SnapshotName, SnapshotSelector, host_matches};
use engine::text::escape;

use crate::Context;
use crate::exit::Failure;
use crate::selection::{FilterArgs, own_host, own_hosts, print_notes};

impl From<DatabaseNameError> for Failure {
    fn from(error: DatabaseNameError) -> Self {
        Failure::from_error(ErrorKind::Usage, &error)
    }
}

/// Resolves `name` among the snapshots with a complete dump of the database `dump`, or of any. If the dump will replace
/// local data (`is_own`), a name without a host matches only this machine's snapshots.
pub fn choose_dump(
    context: &Context,
    browse_context: &BrowseContext<'_>,
    name: &SnapshotName,
    filter: &FilterArgs,
    (dump, is_own): (Option<&str>, bool),
) -> Result<Snapshot, Failure> {
    let (repository, now) = (browse_context.repository.repository(), context.clock.now());
    let (own_hosts, typed_filter) =
        (own_hosts(context)?, filter.preferring_this_machine(context, repository));
    let mut known = name::dumped(repository, name, &typed_filter, now)?;
    if is_own && name.host.is_none() && filter.host.is_empty() {
        known.retain(|one| own_hosts.contains(&one.host));
    }
    let mut job_filter = typed_filter.clone();
    if let Some(DatabaseName { host, job, .. }) = name::resolve_job(dump, known, &own_hosts)? {
        job_filter.jobs = Vec::from_iter(Some(job).filter(|job| !job.is_empty()));
        // A typed host may also tell machines of one name apart.
        job_filter.hosts.retain(|typed| host_matches(typed, &host));
        if job_filter.hosts.is_empty() {
            job_filter.hosts.push(host);
        }
    }
    let choose = |filter: &SnapshotFilter| {
        if is_own {
            select::choose_for_this_host(browse_context, name, filter, &own_hosts, now)
        } else {
            select::choose(browse_context, name, filter, now)
        }
    };
    let with_dump = |filter: &SnapshotFilter| SnapshotFilter {
        dump: Some(dump.unwrap_or_default().to_owned()),
        ..filter.clone()
    };
    // Ignore `dump` for an id or if nothing matches, so the caller can say which snapshot lacks it.
    let chosen = match name.base {
        SnapshotSelector::Id(_) => choose(&job_filter),
        _ => choose(&with_dump(&job_filter)).or_else(|_| choose(&job_filter)),
    };
    // A replacement machine may be named differently from the machine that made the backup.
    let add_other_host_hint = |failure: Failure| {
        let name = SnapshotName { host: None, ..name.clone() };
        let Ok(other) = select::choose(browse_context, &name, &with_dump(&typed_filter), now) else {
            return failure;
        };
        if job_filter.hosts.contains(&other.snapshot.host) {
            return failure;
        }
        let (host, id) = (escape::text(&other.snapshot.host), other.snapshot.id.short());
        failure.add_hint(&format!("the host {host} has such a snapshot, {id}: specify that host to use it"))
    };
    Ok(print_notes(context, (repository, name), chosen.map_err(Failure::from).map_err(add_other_host_hint)?))
}

/// A `[[job.NAME.database]]`.
#[derive(Clone)]
pub struct ConfiguredDatabase<'a> {
    pub name: DatabaseName,
    pub job_name: &'a str,
    pub job: &'a JobSettings,
    pub settings: &'a DatabaseSettings,
}

/// The databases that satisfy `applies`, and that one of `names` means: a job, or a database. All without names. It is an
/// error if a name fits several things; `None` if one fits nothing, or no database applies.
pub fn configured<'a>(
    context: &'a Context,
    names: &[String],
    applies: impl Fn(&DatabaseSettings) -> bool,
) -> Result<Option<Vec<ConfiguredDatabase<'a>>>, Failure> {
    let (mut all, default_host) = (Vec::new(), own_host(context)?);
    for (job_name, job) in &context.settings()?.job {
        for settings in job.database.iter().filter(|one| applies(one)) {
            let host = job.host.as_ref().unwrap_or(&default_host).clone();
            let name = DatabaseName { host, job: job_name.clone(), name: settings.name.clone() };
            all.push(ConfiguredDatabase { name, job_name, job, settings });
        }
    }
    let (known, mut meant) = (BTreeSet::from_iter(all.iter().map(|one| one.name.clone())), BTreeSet::new());
    for typed in names {
        let fitting =
            BTreeSet::from_iter(known.iter().filter(|one| one.job == *typed || one.fits(typed)).cloned());
        if fitting.is_empty() {
            return Ok(None);
        }
        if fitting.len() > 1 && fitting.iter().any(|one| one.job != *typed) {
            return Err(name::ambiguous(Some(typed), &fitting).into());
        }
        meant.extend(fitting);
    }
    all.retain(|one| names.is_empty() || meant.contains(&one.name));
    Ok(Some(all).filter(|all| !all.is_empty()))
}
