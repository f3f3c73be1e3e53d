//! Names of snapshots, in one syntax for commands, plan files and runbooks.
//!
//! A name is `latest`, an id prefix, or a time; `@HOST` or `@HOST/JOB` narrows it down, and `~1` selects the
//! previous snapshot of the same host and job.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use crate::base::period;
use crate::repo::layout::host_for_key;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::attachment::{Attachment, KIND_DATABASE};
use crate::repo::snapshot::choose::host_of;
use crate::text::escape;

/// Minimum length of an id prefix.
const ID_DIGITS_MIN: usize = 4;

/// The first part of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotSelector {
    Latest,
    /// The snapshot whose id starts with these hexadecimal digits.
    Id(String),
    /// The newest snapshot started at or before this time, which is kept as the user typed it.
    Time(String),
}

/// A user-supplied snapshot name: `latest`, `latest@web1/nightly~2`, `1f3a9c7e`, `last tuesday`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotName {
    pub base: SnapshotSelector,
    /// Any host if `None`.
    pub host: Option<String>,
    /// Any job if `None`.
    pub job: Option<String>,
    /// How many snapshots of the same host and job to go back.
    pub steps_back: usize,
}

impl SnapshotName {
    pub const LATEST: Self = Self { base: SnapshotSelector::Latest, host: None, job: None, steps_back: 0 };

    /// True if `snapshot` is of the host and job in this name.
    pub fn admits(&self, snapshot: &Snapshot) -> bool {
        (self.job.is_none() || snapshot.job == self.job)
            && self.host.as_ref().is_none_or(|wanted| machine_matches(wanted, snapshot))
    }
}

impl fmt::Display for SnapshotName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match &self.base {
            SnapshotSelector::Latest => "latest",
            SnapshotSelector::Id(text) | SnapshotSelector::Time(text) => text,
        })?;
        if self.host.is_some() || self.job.is_some() {
            write!(f, "@{}", self.host.as_deref().unwrap_or_default())?;
        }
        if let Some(job) = &self.job {
            write!(f, "/{job}")?;
        }
        if self.steps_back > 0 { write!(f, "~{}", self.steps_back) } else { Ok(()) }
    }
}

impl FromStr for SnapshotName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let expected = || {
            format!(
                "a snapshot is `latest`, `latest@HOST`, `latest@HOST/JOB`, `latest~1`, at least \
                 {ID_DIGITS_MIN} digits of its id, or a time: {}",
                period::ACCEPTED_FORMATS
            )
        };
        let (rest, steps_back) = match text.rsplit_once('~') {
            Some((rest, back)) => (rest, back.parse().map_err(|_| expected())?),
            None => (text, 0),
        };
        let (base, host_and_job) = rest.split_once('@').unwrap_or((rest, ""));
        let (host, job) = host_and_job.split_once('/').unwrap_or((host_and_job, ""));
        let is_host =
            host.is_empty() || host_for_key(strip_machine_suffix(host)) == strip_machine_suffix(host);
        // A job name cannot contain a colon, which would introduce a path.
        if !is_host || job.contains(':') || (base.len() < rest.len() && host_and_job.is_empty()) {
            return Err(expected());
        }
        let non_empty = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let (host, job) = (non_empty(host), non_empty(job));
        let is_id = base.bytes().all(|byte| byte.is_ascii_hexdigit());
        let base = match base {
            "latest" => SnapshotSelector::Latest,
            _ if is_id && (ID_DIGITS_MIN..=32).contains(&base.len()) => {
                SnapshotSelector::Id(base.to_ascii_lowercase())
            }
            _ if period::has_day(base) => SnapshotSelector::Time(base.to_owned()),
            _ => return Err(expected()),
        };
        Ok(Self { base, host, job, steps_back })
    }
}

/// Selects snapshots: every field that is set must match.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SnapshotFilter {
    /// One of these hosts. `web[d0a5]` selects one of several machines that share a host name.
    pub hosts: Vec<String>,
    /// One of these jobs.
    pub jobs: Vec<String>,
    /// All of these tags.
    pub tags: Vec<String>,
    /// A source that is or contains one of these absolute paths.
    pub paths: Vec<PathBuf>,
    /// A complete database dump with this name; an empty name matches any dump.
    pub dump: Option<String>,
    /// This machine's id. Its snapshots are preferred if several active machines share its host name.
    pub machine: Option<String>,
    /// This machine's host names. If it has snapshots that match, a name without a host means one of those.
    pub own_hosts: Vec<String>,
}

impl SnapshotFilter {
    pub fn matches(&self, snapshot: &Snapshot) -> bool {
        let has_job = || snapshot.job.as_ref().is_some_and(|job| self.jobs.contains(job));
        let has_path = |path: &PathBuf| snapshot.source_paths().iter().any(|source| path.starts_with(source));
        (self.hosts.is_empty() || self.hosts.iter().any(|wanted| machine_matches(wanted, snapshot)))
            && (self.jobs.is_empty() || has_job())
            && self.tags.iter().all(|tag| snapshot.tags.contains(tag))
            && (self.paths.is_empty() || self.paths.iter().any(has_path))
            && self.dump.as_ref().is_none_or(|name| has_dump(snapshot, name))
    }

    /// True if some snapshots do not match. What only prefers this machine does not count.
    pub fn narrows(&self) -> bool {
        Self { machine: None, own_hosts: Vec::new(), ..self.clone() } != Self::default()
    }

    pub fn is_own(&self, snapshot: &Snapshot) -> bool {
        self.own_hosts.iter().any(|own| host_matches(own, &snapshot.host))
    }

    pub fn matches_host(&self, host: &str) -> bool {
        self.hosts.is_empty() || self.hosts.iter().any(|wanted| host_matches(wanted, host))
    }
}

/// True if `host_spec`, a host or a machine as in `web[d0a5]`, has the host name `host`.
pub fn host_matches(host_spec: &str, host: &str) -> bool {
    host_for_key(strip_machine_suffix(host_spec)) == host_for_key(host)
}

/// True if `host_spec` matches the host of `snapshot`, including any machine suffix in `host_spec`.
pub fn machine_matches(host_spec: &str, snapshot: &Snapshot) -> bool {
    host_matches(host_spec, &snapshot.host)
        && (strip_machine_suffix(host_spec) == host_spec || host_of(snapshot) == host_spec)
}

/// Strips the machine suffix: `web[d0a5]` becomes `web`.
pub fn strip_machine_suffix(host_spec: &str) -> &str {
    host_spec.strip_suffix(']').and_then(|rest| rest.rsplit_once('[')).map_or(host_spec, |(host, _)| host)
}

/// True if `snapshot` holds a complete database dump called `name`; an empty name matches any dump.
fn has_dump(snapshot: &Snapshot, name: &str) -> bool {
    let is_selected = |one: &Attachment| name.is_empty() || one.name == name;
    snapshot
        .attachments
        .iter()
        .any(|one| one.kind == KIND_DATABASE && one.fault.is_none() && is_selected(one))
}

impl fmt::Display for SnapshotFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let paths: Vec<String> = self.paths.iter().map(escape::path).collect();
        let options = [("host", &self.hosts), ("job", &self.jobs), ("tag", &self.tags), ("path", &paths)];
        options.iter().try_for_each(|(name, values)| {
            values.iter().try_for_each(|value| write!(f, " --{name} {value}"))
        })?;
        match self.dump.as_deref() {
            None => Ok(()),
            Some("") => f.write_str(" with a database dump"),
            Some(name) => write!(f, " with a dump of the database {name}"),
        }
    }
}
