//! The status of archived WAL: the recovery window, its gaps, and the archiving lag.
//!
//! The window and gaps are recorded whenever this machine has the repository open: after a backup, and when it is
//! queried. The lag needs no repository, and must be known even if the repository is unreachable: it is read from the
//! server's own directory.

pub mod binlog;

use std::path::{Path, PathBuf};
use std::time::Duration;

use database::cluster::backlog::dropped_after;
use engine::base::error_kind::ErrorKind;
use engine::base::time::{Clock as _, Timestamp};
use engine::repo::open::Repository;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::wal::archive::WalArchive;
use engine::repo::wal::base::{BackupSpan, has_window};
use engine::repo::wal::error::WalError;
use engine::repo::wal::local::ready_files;
use engine::repo::wal::window;
use engine::sys::clock::SystemClock;
use engine::sys::error::SysError;
use engine::sys::file::{read_json_files, remove_if_present, write_json};
use engine::text::format;
use serde::{Deserialize, Serialize};

use crate::health::goals::{backup_command, remote_command};
use crate::health::kind::ProblemKind;
use crate::health::report::{HealthGoal, HealthProblem, JobHealth, WalHealth, format_elapsed, format_span};

/// The kind of goals and events.
const KIND: &str = "wal";
const DIRECTORY: &str = "logs";
const FILE_MAX_BYTES: u64 = 16 << 20;
/// How long a finished segment may wait, unless an objective says otherwise.
const LAG_DEFAULT: Duration = Duration::from_secs(15 * 60);

/// What the state directory holds about one database.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct WalStatusRecord {
    pub health: WalHealth,
    /// The server's data directory, if this machine has backed it up.
    pub directory: Option<PathBuf>,
    /// The base backups within the window, which a writer's key could not find in the repository.
    pub bases: Vec<BackupSpan>,
    /// Used in place of those two for MySQL and MariaDB.
    #[serde(default)]
    pub binlog: binlog::BinlogRecord,
}

impl WalStatusRecord {
    pub fn list(state_dir: &Path) -> Vec<Self> {
        let mut records: Vec<Self> = read_json_files(&state_dir.join(DIRECTORY), FILE_MAX_BYTES);
        records.sort_by_key(Self::key);
        records.dedup_by_key(|record| record.key());
        records
    }

    pub fn key(&self) -> [String; 4] {
        let WalHealth { repository, host, job, name, .. } = &self.health;
        [repository, host, job, name].map(String::clone)
    }

    fn file(&self, state_dir: &Path) -> PathBuf {
        state_dir.join(DIRECTORY).join(&blake3::hash(self.key().join("\0").as_bytes()).to_hex()[..32])
    }

    pub fn save(&self, state_dir: &Path) -> Result<(), SysError> {
        write_json(&self.file(state_dir), self)
    }

    pub fn remove(&self, state_dir: &Path) -> Result<(), SysError> {
        remove_if_present(&self.file(state_dir))
    }

    /// The recorded status, with the lag at `now`.
    pub fn health_at(mut self, now: Timestamp) -> WalHealth {
        if self.health.is_binlog {
            return self.binlog.with_lag(self.health, now);
        }
        let dir = self.directory.map(|directory| directory.join("pg_wal"));
        let Some((names, dir)) = dir.and_then(|dir| Some((ready_files(&dir).ok()?, dir))) else {
            return self.health;
        };
        // From the repository alone, it takes ten minutes to distinguish such a gap from segments still in transit.
        if self.health.gaps.is_empty() {
            self.health.gaps.extend(self.bases.first().and_then(|base| dropped_after(&dir, base)));
        }
        if let Some(name) = self.bases.last().and_then(|base| dropped_after(&dir, base)) {
            self.health.is_broken = true;
            self.health.flaw = Some(format!(
                "has a gap up to {name}, because the unarchived WAL exceeded `waiting_wal_limit`"
            ));
        }
        let since =
            |name: &String| dir.join(format!("archive_status/{name}.ready")).metadata().ok()?.modified().ok();
        let oldest = names.iter().filter_map(since).min().map_or(now, Timestamp::from);
        let lag_seconds = Some(u64::try_from(now.seconds - oldest.seconds).unwrap_or(0));
        WalHealth { waiting: Some(names.len() as u64), lag_seconds, ..self.health }
    }
}

impl WalHealth {
    fn log_name(&self) -> &'static str {
        if self.is_binlog { "binary log" } else { "WAL" }
    }

    pub(crate) fn belongs_to(&self, job: &JobHealth) -> bool {
        (&self.repository, &self.host, &self.job) == (&job.repository, &job.host, &job.job)
    }

    /// The goal that recovery to the present is possible, as seen from the machine `local_host`.
    pub(crate) fn goal(&self, job: &JobHealth, local_host: &str) -> HealthGoal {
        let limit = job.objectives.log_lag.unwrap_or(LAG_DEFAULT).as_secs();
        let (name, lag) = (&self.name, self.lag_seconds.unwrap_or(0));
        let (text, command) = if let Some(error) = self.archiver_fault.as_ref().filter(|_| !self.is_broken) {
            (format!("{name}: {error}"), format!("lifeboat wal setup {}/{name} --apply", job.job))
        } else if self.is_broken && lag <= limit {
            let flaw = self.flaw.clone().unwrap_or_else(|| format!("lacks {}", self.gaps.join(", ")));
            let text =
                format!("the {} of {name} {flaw}, and nothing after that can be recovered", self.log_name());
            (text, if job.is_remote { remote_command(job) } else { backup_command(&job.job) })
        } else if self.is_binlog {
            let (lag, limit) = (format_span(lag as i64), format_span(limit as i64));
            let text = format!("the binary log of {name} was last archived {lag} ago; the limit is {limit}");
            (
                self.last_failure.iter().fold(text, |text, why| format!("{text}: {why}")),
                format!("lifeboat wal archive {}", job.job),
            )
        } else {
            let count =
                format::pluralize(self.waiting.unwrap_or(0), "segment is waiting", "segments are waiting");
            let (lag, limit) = (format_span(lag as i64), format_span(limit as i64));
            let text =
                format!("the WAL of {name} is {lag} behind ({count} to be archived); the limit is {limit}");
            let flaw = self.flaw.iter().filter(|_| self.is_broken);
            (flaw.fold(text, |text, flaw| format!("{text}, and it {flaw}")), "lifeboat wal setup".to_owned())
        };
        HealthGoal {
            kind: KIND.into(),
            name: job.title(),
            host: local_host.to_owned(),
            is_missed: self.is_broken || lag > limit || self.archiver_fault.is_some(),
            text,
            command,
            other: job.is_remote.then(|| (job.host.clone(), job.title())),
            ..HealthGoal::default()
        }
    }

    /// Reports two timelines in use, or a gap before a newer base backup. Such a gap eventually drops out of the
    /// recovery window.
    pub(crate) fn problem(&self, job: &JobHealth) -> Option<HealthProblem> {
        let (name, own_timeline) = (&self.name, self.timeline);
        let text = match (self.rival_timeline, self.gaps.first().filter(|_| !self.is_broken)) {
            (Some(other), _) => format!(
                "the WAL of {name} has the timelines {own_timeline} and {other}, and a recovery would ask which is meant; \
                 a backup of the server in use settles that"
            ),
            (None, first) => {
                format!(
                    "the {} of {name} lacks {}: some earlier moments cannot be recovered",
                    self.log_name(),
                    first?
                )
            }
        };
        let problem = HealthProblem::new(&job.title(), text, "lifeboat wal list".into())
            .of_kind(ProblemKind::LogArchive)
            .acknowledgeable();
        Some(HealthProblem { host: job.is_remote.then(|| job.host.clone()), ..problem })
    }

    /// One sentence about window, gaps and lag.
    pub(crate) fn summary(&self, now: Timestamp) -> String {
        let subject = format!("{}/{}/{}", self.host, self.job, self.name);
        let window = match self.from.zip(self.until) {
            Some((from, until)) => {
                format!("from {} to {}", format::timestamp(from), format::timestamp(until))
            }
            None => "to no point in time".to_owned(),
        };
        let window =
            self.server_changes.iter().fold(window, |text, change| format!("{text}, but not from {change}"));
        let gaps = format::pluralize(self.gaps.len() as u64, "gap", "gaps");
        let lag = self.lag_seconds.map(|lag| format!("; archiving is {} behind", format_span(lag as i64)));
        let query_age = format_elapsed(self.asked, now);
        format!(
            "{subject} can be recovered {window}, with {gaps}, as of {query_age} ago{}",
            lag.unwrap_or_default()
        )
    }
}

#[derive(Debug, thiserror::Error)]
pub enum WalStatusError {
    #[error(transparent)]
    Wal(#[from] WalError),
    #[error(transparent)]
    State(#[from] SysError),
}

impl WalStatusError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            WalStatusError::Wal(error) => error.kind(),
            WalStatusError::State(error) => error.kind(),
        }
    }
}

pub fn new_record(title: &str, (host, job): (&str, &str), name: &str) -> WalStatusRecord {
    let (job, name, host, repository) = (job.into(), name.into(), host.into(), title.into());
    WalStatusRecord {
        health: WalHealth { job, name, host, repository, ..WalHealth::default() },
        ..WalStatusRecord::default()
    }
}

/// Inspects the WAL that belongs to the record's base backups, and saves the result.
pub fn inspect_wal(
    mut record: WalStatusRecord,
    repository: &Repository,
    state_dir: &Path,
) -> Result<(), WalStatusError> {
    if !record.binlog.dumps.is_empty() {
        record.binlog.inspect(&mut record.health, repository, SystemClock.now())?;
        return Ok(record.save(state_dir)?);
    }
    let (Some(newest), now) = (record.bases.last().copied(), SystemClock.now()) else { return Ok(()) };
    record.bases.retain(|base| base.system == newest.system);
    // Read before the listing: every segment that the server counts as archived must then already be in the repository.
    let archived = WalArchive::archived_by_server(record.directory.as_deref(), &newest);
    let archive =
        WalArchive::load(repository, newest.system)?.validated(repository)?.with_timelines_of(&record.bases);
    let archive = archive.with_archived(archived.clone());
    let mut coverage = window::coverage(&archive, &record.bases, now);
    coverage.gaps.retain(|(gap, _)| gap.is_settled(now));
    let needed = window::needed_timelines(&archive, &record.bases, now);
    record.bases.retain(|base| *base == newest || needed.iter().any(|one| one.bases.contains(base)));
    record.health = WalHealth {
        asked: now,
        timeline: coverage.timeline,
        rival_timeline: coverage.rival,
        flaw: coverage.gaps.iter().find(|(_, is_passed)| !is_passed).map(|(gap, _)| gap.describe()),
        from: coverage.from,
        until: coverage.until,
        is_broken: coverage.gaps.iter().any(|(_, is_passed)| !is_passed),
        gaps: coverage.gaps.into_iter().map(|(gap, _)| gap.name).collect(),
        ..record.health
    };
    if let Some(lost) = archived.into_iter().find(|name| !archive.has(name)) {
        record.health.is_broken = true;
        if !record.health.gaps.contains(&lost) {
            record.health.gaps.push(lost);
        }
    }
    Ok(record.save(state_dir)?)
}

/// Records the base backups among the `attachments` of a backup that `host` has just made for `job`.
pub fn after_backup(
    state_dir: &Path,
    (repository, title): (&Repository, &str),
    (host, job): (&str, &str),
    attachments: &[Attachment],
) -> Result<(), WalStatusError> {
    for dump in attachments.iter().filter(|dump| has_window(dump)) {
        let Some(span) = BackupSpan::of(dump, SystemClock.now()) else { continue };
        let new = new_record(title, (host, job), &dump.name);
        let mut record = WalStatusRecord::list(state_dir)
            .into_iter()
            .find(|known| known.key() == new.key())
            .unwrap_or(new);
        record.directory = dump.details.get("data_directory").map(Into::into);
        record.bases.push(span);
        inspect_wal(record, repository, state_dir)?;
    }
    Ok(())
}
