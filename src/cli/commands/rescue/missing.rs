//! Uses a lost host's published configuration to find jobs that have no backup.

use std::collections::BTreeMap;

use crate::cli::context::Context;
use crate::cli::exit::Failure;
use crate::cli::published::CONFIGURATION;
use crate::cli::settings::check::check;
use crate::drill::prepare::FILES;
use crate::drill::record::{Rehearsal, Verdict};
use crate::repo::choose::SnapshotList;
use crate::repo::open::Repository;
use crate::repo::snapshot::{Snapshot, host_for_key};
use crate::runbook::library;
use crate::text::escape;

/// A host with a job that cannot be restored, and the finding that says so.
pub type Missing = (String, Rehearsal);

/// The jobs without a backup in all published configurations, or only in the one from `publisher`.
pub fn missing(
    context: &Context,
    repository: &Repository,
    shelf: &SnapshotList,
    publisher: Option<&str>,
) -> Result<Vec<Missing>, Failure> {
    let texts = configurations(context, repository)?;
    let mut missing = Vec::new();
    for (own, text) in texts.iter().filter(|(own, _)| publisher.is_none_or(|wanted| wanted == *own)) {
        let Ok(settings) = check(text) else {
            warn(context, own, "this version cannot read it");
            continue;
        };
        for (job, settings) in &settings.job {
            let host = settings.host.clone().unwrap_or_else(|| own.clone());
            // Several hosts may share one configuration, each running only some of its jobs.
            let is_shared = |other: &Snapshot| {
                settings.host.is_none() && texts.get(&other.host).is_none_or(|other| other == text)
            };
            let is_its = |one: &Snapshot| host_for_key(&one.host) == host_for_key(&host) || is_shared(one);
            if !shelf.snapshots.iter().any(|one| one.job.as_ref() == Some(job) && is_its(one)) {
                let why = match &settings.repository {
                    Some(other) => format!("no backup is here; its configuration sends it to {other}"),
                    None => "there is no backup of it".to_owned(),
                };
                missing.push((host.clone(), lacking(&host, job, &why)));
            }
        }
    }
    Ok(missing)
}

/// The published configurations, by the host that published them.
fn configurations(context: &Context, repository: &Repository) -> Result<BTreeMap<String, String>, Failure> {
    let mut texts = BTreeMap::new();
    for (file, publisher) in library::published_files(repository.client())? {
        if file != CONFIGURATION {
            continue;
        }
        let name = format!("{file}@{publisher}");
        match library::fetch(repository.client(), repository.keyring(), &name, None) {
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

fn lacking(host: &str, job: &str, why: &str) -> Rehearsal {
    let name = format!("{host}/{job}");
    let mut rehearsal = Rehearsal { name: name.clone(), job: Some(job.to_owned()), ..Rehearsal::default() };
    rehearsal.not_compared.push("a job without a backup".into());
    rehearsal.find(Verdict::Partial, FILES, name, why);
    rehearsal
}
