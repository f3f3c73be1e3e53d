//! Uses a configuration, usually the one that a lost host has published, to find jobs that have no backup.

use std::collections::BTreeMap;

use config::check::check;
use engine::repo::layout::host_for_key;
use engine::repo::open::Repository;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::SnapshotList;
use engine::sys::parallel;
use engine::text::escape;
use recovery::rescue::record::{FILES_CHECK, FindingCause, JobRecovery, RecoveryFinding, RecoveryVerdict};
use recovery::runbook::library;

use crate::Context;
use crate::exit::Failure;
use crate::published::CONFIG_NAME;
use crate::selection::own_host;

const NO_BACKUP: &str = "there is no backup of it";

/// A host with a job that cannot be restored, and the finding that says so.
pub type MissingJob = (String, JobRecovery);

/// The jobs without a backup in all published configurations, or only in the one from `publisher`.
pub fn find_missing(
    context: &Context,
    repository: &Repository,
    snapshot_list: &SnapshotList,
    publisher: Option<&str>,
) -> Result<Vec<MissingJob>, Failure> {
    let texts = configurations(context, repository)?;
    let mut missing = Vec::new();
    for (publishing_host, text) in
        texts.iter().filter(|(own, _)| publisher.is_none_or(|wanted| wanted == *own))
    {
        let Ok(settings) = check(text) else {
            warn(context, publishing_host, "this version cannot read its configuration");
            continue;
        };
        for (job, settings) in &settings.job {
            let host = settings.host.clone().unwrap_or_else(|| publishing_host.clone());
            // Several hosts may share one configuration, each running only some of its jobs.
            let is_shared = |other: &Snapshot| {
                settings.host.is_none() && texts.get(&other.host).is_none_or(|other| other == text)
            };
            let is_same_host = |name: &str| host_for_key(name) == host_for_key(&host);
            let is_from_host = |one: &Snapshot| {
                is_same_host(&one.host) || is_same_host(one.current_host()) || is_shared(one)
            };
            if !snapshot_list.snapshots.iter().any(|one| one.job.as_ref() == Some(job) && is_from_host(one)) {
                let (why, problem) = match &settings.repository {
                    Some(other) => (
                        format!("no backup in this repository; the job is configured to back up to {other}"),
                        FindingCause::Other,
                    ),
                    None => (NO_BACKUP.to_owned(), FindingCause::NoBackup),
                };
                missing.push((host.clone(), missing_job_result(&host, job, &why, problem)));
            }
        }
    }
    Ok(missing)
}

/// The jobs that a drill of `repository` should find there, but which have no backup. A machine without jobs of its
/// own, such as a CI runner, uses the published configurations.
pub fn missing_for_drill(
    context: &Context,
    repository: &Repository,
    snapshot_list: &SnapshotList,
) -> Result<Vec<MissingJob>, Failure> {
    let (settings, choice) = (context.settings()?, context.repository(None)?);
    if settings.job.is_empty() {
        let mut missing = find_missing(context, repository, snapshot_list, None)?;
        // A job that names a repository may be in another one, which has its own drill.
        missing
            .retain(|(_, job)| job.findings.iter().all(|finding| finding.problem == FindingCause::NoBackup));
        return Ok(missing);
    }
    let mut missing = Vec::new();
    for (name, job) in &settings.job {
        let job_repository = settings.repository_of(job).and_then(|name| settings.repository.get(name));
        let uses_this_repository = job_repository.is_none_or(|its| its.url == choice.url);
        if uses_this_repository && !snapshot_list.snapshots.iter().any(|one| one.job.as_ref() == Some(name)) {
            let host = job.host.clone().map_or_else(|| own_host(context), Ok)?;
            let why = format!("{NO_BACKUP}; run `lifeboat backup {}`", escape::shell(name));
            missing.push((host.clone(), missing_job_result(&host, name, &why, FindingCause::NoBackup)));
        }
    }
    Ok(missing)
}

/// The jobs that `find` reports as missing, checked again with every host's newest snapshots if `snapshot_list` is only
/// an outline, which cannot prove that a job has no backup.
pub fn confirm_missing(
    context: &Context,
    repository: &Repository,
    snapshot_list: &SnapshotList,
    find: impl Fn(&SnapshotList) -> Result<Vec<MissingJob>, Failure>,
) -> Result<Vec<MissingJob>, Failure> {
    let missing = find(snapshot_list)?;
    if missing.is_empty() || !snapshot_list.is_outline {
        return Ok(missing);
    }
    find(&snapshot_list.with_newest(repository.client(), repository.keyring(), context.clock.now())?)
}

/// Whether `name` is the job, its host, or `HOST/JOB`.
pub fn is_named(name: &str, (host, job): &MissingJob) -> bool {
    name == host || name == job.name || job.job.as_deref() == Some(name)
}

/// The published configurations, by the host that published them.
fn configurations(context: &Context, repository: &Repository) -> Result<BTreeMap<String, String>, Failure> {
    let (client, mut texts) = (repository.client(), BTreeMap::new());
    let files = library::published_files(client)?.into_iter();
    let publishers: Vec<String> =
        files.filter(|(file, _)| file == CONFIG_NAME).map(|(_, host)| host).collect();
    let fetch = |publisher: &String| {
        library::fetch(client, repository.keyring(), &format!("{CONFIG_NAME}@{publisher}"), None)
    };
    let results = parallel::map(client.concurrency(publishers.len()), &publishers, fetch);
    for (publisher, fetched) in publishers.into_iter().zip(results) {
        match fetched {
            Ok(fetched) => drop(texts.insert(publisher, fetched.published.text)),
            Err(error) => warn(context, &publisher, Failure::from(&error).message()),
        }
    }
    Ok(texts)
}

fn warn(context: &Context, publisher: &str, why: &str) {
    let text = format!("warning: cannot determine whether jobs of {publisher} are missing: {why}");
    context.output.warn(&escape::text(&text));
}

/// The result of a drill for a job that cannot be restored.
pub fn missing_job_result(host: &str, job: &str, why: &str, cause: FindingCause) -> JobRecovery {
    let name = format!("{host}/{job}");
    let mut recovery =
        JobRecovery { name: name.clone(), job: Some(job.to_owned()), ..JobRecovery::default() };
    recovery.not_compared.push("a job without a backup".into());
    recovery.add_finding(
        RecoveryFinding::new(RecoveryVerdict::Partial, FILES_CHECK, name, why).with_cause(cause),
    );
    recovery
}
