//! Resolves the names of databases: `NAME`, `JOB/NAME` or `HOST/JOB/NAME`.
//!
//! A name is unique only within its job, and `setup` gives the same one to the servers of all compose projects. So a name
//! that fits several databases is refused. Only this host's own come before those of other hosts; age decides nothing.

use std::collections::BTreeSet;

use engine::base::time::Timestamp;
use engine::repo::open::Repository;
use engine::repo::snapshot::attachment::{Attachment, KIND_DATABASE};
use engine::repo::snapshot::choose::SnapshotList;
use engine::repo::snapshot::choose::name::{SnapshotFilter, SnapshotName, SnapshotSelector};
use engine::repo::snapshot::{Snapshot, SnapshotError};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DatabaseName {
    pub host: String,
    pub job: String,
    pub name: String,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DatabaseNameError {
    #[error("{typed} could be any of {}; name one of them", candidates.join(", "))]
    Ambiguous { typed: String, candidates: Vec<String> },
    #[error("{database} is not a database of {snapshot}")]
    Contradicts { database: String, snapshot: String },
}

impl DatabaseName {
    pub fn of(snapshot: &Snapshot, dump: &Attachment) -> Self {
        Self {
            host: snapshot.host.clone(),
            job: snapshot.job.clone().unwrap_or_default(),
            name: dump.name.clone(),
        }
    }

    /// `JOB/NAME`.
    pub fn in_job(&self) -> String {
        format!("{}/{}", self.job, self.name)
    }

    /// `HOST/JOB/NAME`.
    pub fn in_full(&self) -> String {
        format!("{}/{}", self.host, self.in_job())
    }

    pub fn fits(&self, typed: &str) -> bool {
        typed == self.name || typed == self.in_job() || typed == self.in_full()
    }
}

/// The one database among `known` that `typed` means; `None` if it fits none. Without `typed`, all fit.
pub fn resolve(
    typed: Option<&str>,
    known: impl IntoIterator<Item = DatabaseName>,
    own_hosts: &[String],
) -> Result<Option<DatabaseName>, DatabaseNameError> {
    let mut fitting = fitting(typed, known, own_hosts);
    if fitting.len() > 1 { Err(ambiguous(typed, &fitting)) } else { Ok(fitting.pop_first()) }
}

/// Like [`resolve`], for choosing a snapshot: the databases that fit may be several, if they are of one job.
pub fn resolve_job(
    typed: Option<&str>,
    known: impl IntoIterator<Item = DatabaseName>,
    own_hosts: &[String],
) -> Result<Option<DatabaseName>, DatabaseNameError> {
    let mut fitting = fitting(typed, known, own_hosts);
    let jobs = BTreeSet::from_iter(fitting.iter().map(|one| (&one.host, &one.job))).len();
    if jobs > 1 { Err(ambiguous(typed, &fitting)) } else { Ok(fitting.pop_first()) }
}

fn fitting(
    typed: Option<&str>,
    known: impl IntoIterator<Item = DatabaseName>,
    own_hosts: &[String],
) -> BTreeSet<DatabaseName> {
    let (own, others): (BTreeSet<_>, BTreeSet<_>) = known
        .into_iter()
        .filter(|one| typed.is_none_or(|typed| one.fits(typed)))
        .partition(|one| own_hosts.contains(&one.host));
    if own.is_empty() { others } else { own }
}

/// The refusal of `typed`, which lists `candidates` by names that tell them apart.
pub fn ambiguous(typed: Option<&str>, candidates: &BTreeSet<DatabaseName>) -> DatabaseNameError {
    let is_one_host = BTreeSet::from_iter(candidates.iter().map(|one| &one.host)).len() == 1;
    let name_of: fn(&DatabaseName) -> String =
        if is_one_host { DatabaseName::in_job } else { DatabaseName::in_full };
    DatabaseNameError::Ambiguous {
        typed: typed.unwrap_or("the database").to_owned(),
        candidates: candidates.iter().map(name_of).collect(),
    }
}

/// Moves the host and job of the database `typed` to the name of its `snapshot`. Returns that, and the name in the job.
pub fn narrow<'t>(
    snapshot: &SnapshotName,
    typed: &'t str,
) -> Result<(SnapshotName, &'t str), DatabaseNameError> {
    let Some((job, name)) = typed.rsplit_once('/') else { return Ok((snapshot.clone(), typed)) };
    let (host, job) = job.split_once('/').map_or((None, job), |(host, job)| (Some(host), job));
    let merged = |named: &Option<String>, part: Option<&str>| match (named, part) {
        (Some(named), Some(part)) if named != part => {
            Err(DatabaseNameError::Contradicts { database: typed.to_owned(), snapshot: snapshot.to_string() })
        }
        _ => Ok(named.clone().or(part.map(str::to_owned))),
    };
    let (host, job) = (merged(&snapshot.host, host)?, merged(&snapshot.job, Some(job))?);
    Ok((SnapshotName { host, job, ..snapshot.clone() }, name))
}

/// The databases of all jobs that the snapshot `name` could be of; none for an id, which leaves no choice. A failed dump
/// counts too, because the server that is to be restored is the likeliest to have one.
pub fn dumped(
    repository: &Repository,
    name: &SnapshotName,
    filter: &SnapshotFilter,
    now: Timestamp,
) -> Result<BTreeSet<DatabaseName>, SnapshotError> {
    if matches!(name.base, SnapshotSelector::Id(_)) {
        return Ok(BTreeSet::new());
    }
    let newest = SnapshotName { host: name.host.clone(), ..SnapshotName::LATEST };
    let list = SnapshotList::read_to_choose(repository.client(), repository.keyring(), &newest, filter, now)?;
    let snapshots = list.snapshots.iter().filter(|one| filter.matches(one) && name.admits(one));
    let mut names = BTreeSet::new();
    for snapshot in snapshots {
        let dumps = snapshot.attachments.iter().filter(|one| one.kind == KIND_DATABASE);
        names.extend(dumps.map(|dump| DatabaseName::of(snapshot, dump)));
    }
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn known() -> [DatabaseName; 5] {
        [
            ("a", "cloud", "db"),
            ("a", "wiki", "db"),
            ("a", "wiki", "cache"),
            ("b", "wiki", "cache"),
            ("b", "mail", "box"),
        ]
        .map(|(host, job, name)| DatabaseName {
            host: host.into(),
            job: job.into(),
            name: name.into(),
        })
    }

    fn resolved(typed: &str, own_host: &str) -> String {
        match resolve(Some(typed), known(), &[own_host.to_owned()]) {
            Ok(found) => found.map(|one| one.in_full()).unwrap_or_default(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn a_name_means_one_database_or_is_refused_with_all_that_it_fits() {
        assert_eq!(resolved("db", "a"), "db could be any of cloud/db, wiki/db; name one of them");
        assert_eq!(
            resolved("cache", "c"),
            "cache could be any of a/wiki/cache, b/wiki/cache; name one of them"
        );
        for (typed, meant) in [
            ("wiki/db", "a/wiki/db"),
            ("cache", "a/wiki/cache"),
            ("b/wiki/cache", "b/wiki/cache"),
            ("box", "b/mail/box"),
            ("iki/db", ""),
        ] {
            assert_eq!(resolved(typed, "a"), meant);
        }
    }

    #[test]
    fn without_a_name_only_the_job_must_be_clear() {
        assert!(resolve_job(None, known(), &["a".into()]).is_err());
        let wiki = || known().into_iter().filter(|one| one.job == "wiki");
        assert_eq!(resolve_job(None, wiki(), &["a".into()]).unwrap().unwrap().host, "a");
        assert!(resolve(None, wiki(), &["a".into()]).is_err());
    }

    #[test]
    fn the_job_of_a_database_narrows_its_snapshot() {
        let narrowed = |snapshot: &str, typed| {
            narrow(&snapshot.parse().unwrap(), typed)
                .ok()
                .map(|(snapshot, name)| format!("{snapshot} {name}"))
        };
        assert_eq!(narrowed("latest~1", "wiki/db").unwrap(), "latest@/wiki~1 db");
        assert_eq!(narrowed("latest@a", "a/wiki/db").unwrap(), "latest@a/wiki db");
        assert_eq!(narrowed("latest@a/cloud", "wiki/db"), None);
    }
}
