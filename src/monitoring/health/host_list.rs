//! The host list: which backups a repository expects from which hosts, and which objectives apply to them.
//!
//! It is derived, never stored: every host with a writer's key, a host report or a snapshot is on it. A job is muted
//! only by a signed record. `status`, `watch`, `host list`, drills and `forget` all use this list.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use engine::base::error_kind::ErrorKind;
use engine::base::time::Timestamp;
use engine::repo::hosts::info::HostInfo;
use engine::repo::hosts::notes::{HostAction, HostDirective, JobReport, RunProblem};
use engine::repo::snapshot::machines;
use engine::text::format;
use serde::Serialize;

use crate::health::objectives::Objectives;
use crate::health::record::{RunMetrics, TaskRun};
use crate::health::view::{NO_JOB, RepositoryView, SnapshotSeries};
use crate::notify::event::EventOutcome;

/// How long a host may take for its first backup if no objective says so.
const FIRST_BACKUP_GRACE: Duration = Duration::from_secs(26 * 3600);
/// A machine may make a last backup after it was retired. A later one means that it is in use again.
const RETIREMENT_GRACE: Duration = Duration::from_secs(86_400);
/// The name of the retention policy that a host applies to itself.
const SELF_POLICY_NAME: &str = "its host";

/// The retention and objectives that this machine applies to some jobs of other hosts.
#[derive(Clone, Debug, Default)]
pub struct FleetPolicy {
    pub name: String,
    pub repository: String,
    /// Empty matches all hosts; the same applies to `jobs`.
    pub hosts: Vec<String>,
    pub jobs: Vec<String>,
    pub has_retention: bool,
    pub objectives: Objectives,
    /// False for the `retention_hosts` of one of this machine's jobs.
    pub is_fleet: bool,
}

/// The policies that cover a job, in order of precedence: a job's own, then those that name host and job, the host, the
/// job, and neither.
pub fn matching_policies<'a>(
    policies: &'a [FleetPolicy],
    repository: &str,
    host: &str,
    job: &str,
) -> Vec<&'a FleetPolicy> {
    let has = |names: &[String], name: &str| names.is_empty() || names.iter().any(|one| one == name);
    let covers =
        |one: &&FleetPolicy| one.repository == repository && has(&one.hosts, host) && has(&one.jobs, job);
    let mut matching: Vec<&FleetPolicy> = policies.iter().filter(covers).collect();
    matching.sort_by_key(|one| (one.is_fleet, one.hosts.is_empty(), one.jobs.is_empty()));
    matching
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum MuteKind {
    Paused,
    Retired,
    KeyRemoved,
    /// The host has reported that the job is no longer in its configuration.
    Dropped,
}

/// Why a job raises no alarms.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct JobMute {
    pub state: MuteKind,
    pub until: Option<Timestamp>,
    pub reason: Option<String>,
}

impl fmt::Display for JobMute {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.state {
            MuteKind::Paused => "paused",
            MuteKind::Retired => "retired",
            MuteKind::KeyRemoved => "its key was removed",
            MuteKind::Dropped => "no longer configured",
        })?;
        self.until.iter().try_for_each(|until| write!(f, " until {}", format::timestamp(*until)))?;
        self.reason.iter().try_for_each(|reason| write!(f, ": {reason}"))
    }
}

/// One job of one host.
#[derive(Clone, Debug)]
pub struct ExpectedJob {
    /// The host name, with the machine in brackets if several machines share the name.
    pub host: String,
    /// `NO_JOB` if the host has none.
    pub job: String,
    pub mute: Option<JobMute>,
    /// Only the per-job objectives: `rpo`, `rto` and `drill_every`.
    pub objectives: Objectives,
    /// Whose retention policy covers it.
    pub retention: Option<String>,
    pub series: Option<SnapshotSeries>,
    /// Since when a first backup has been expected.
    pub since: Timestamp,
    /// The last backup, according to the host report or the snapshot.
    pub attempt: Option<TaskRun>,
}

impl ExpectedJob {
    /// True if the job has no snapshot yet, and its first backup is overdue.
    pub fn is_first_backup_overdue(&self, now: Timestamp) -> bool {
        let is_late = self.objectives.rpo.is_some_and(|rpo| now > self.since.plus(rpo));
        self.series.is_none() && self.mute.is_none() && is_late
    }
}

/// What this machine's configuration says about other hosts.
pub(crate) struct HostListRules<'a> {
    pub policies: &'a [FleetPolicy],
    /// The objectives of this machine's jobs. They apply to jobs of the same name on hosts that have reported none.
    pub local_objectives: BTreeMap<&'a str, &'a Objectives>,
    pub default_objectives: &'a Objectives,
}

impl HostListRules<'_> {
    /// Every job in the repository view, by host and name.
    pub(crate) fn host_list(&self, view: &RepositoryView, now: Timestamp) -> Vec<ExpectedJob> {
        let mut hosts: BTreeMap<&str, (Option<&HostInfo>, Vec<&SnapshotSeries>)> = BTreeMap::new();
        for series in view.series.iter().chain(&view.manual) {
            hosts.entry(host_name(&series.host)).or_default().1.push(series);
        }
        for member in &view.members {
            hosts.entry(&member.host).or_default().0 = Some(member);
        }
        let (mut entries, unknown) = (Vec::new(), HostInfo::default());
        for (host, (member, host_series)) in hosts {
            let member = member.unwrap_or(&unknown);
            let job_series = host_series.iter().filter(|one| one.job != NO_JOB);
            let mut jobs: Vec<(&str, Option<&SnapshotSeries>)> =
                job_series.map(|one| (&*one.job, Some(*one))).collect();
            let without_snapshots = member
                .duties
                .iter()
                .filter(|job_report| host_series.iter().all(|one| one.job != job_report.name));
            let has_rpo = |job: &str| {
                let policies = matching_policies(self.policies, &view.repository, host, job);
                policies.iter().any(|policy| policy.objectives.rpo.is_some())
            };
            let expected =
                without_snapshots.filter(|job_report| is_expected(job_report, has_rpo(&job_report.name)));
            jobs.extend(expected.map(|job_report| (&*job_report.name, None)));
            if jobs.is_empty() && (!host_series.is_empty() || member.key_since.is_some()) {
                jobs.push((NO_JOB, host_series.first().copied()));
            }
            jobs.sort_by_key(|(job, _)| *job);
            entries.extend(jobs.into_iter().map(|job| self.entry(view, (host, member), job, now)));
        }
        entries
    }

    fn entry(
        &self,
        view: &RepositoryView,
        (host, member): (&str, &HostInfo),
        (job, series): (&str, Option<&SnapshotSeries>),
        now: Timestamp,
    ) -> ExpectedJob {
        let job_report = member.duties.iter().find(|job_report| job_report.name == job);
        let policies = matching_policies(self.policies, &view.repository, host, job);
        let policy = policies.iter().find(|policy| policy.has_retention).map(|policy| policy.name.clone());
        let mut objectives = self.objectives(job, job_report, &policies);
        if series.is_none() {
            objectives.drill_every = None;
        }
        if series.is_none() && job == NO_JOB {
            objectives.rpo.get_or_insert(FIRST_BACKUP_GRACE);
        }
        ExpectedJob {
            host: series.map_or(host, |series| series.host.as_str()).to_owned(),
            job: job.to_owned(),
            mute: mute_of(member, job, job_report, series, now),
            objectives,
            retention: policy.or(job_report
                .filter(|job_report| job_report.has_retention)
                .map(|_| SELF_POLICY_NAME.into())),
            series: series.cloned(),
            since: expected_since(member, job_report, series).min(view.asked),
            attempt: last_run(
                host,
                job_report.and_then(|job_report| job_report.trouble.as_ref()),
                series,
                view.asked,
            ),
        }
    }

    /// The host's own objectives; failing those, a policy's, what its schedule implies, or this machine's.
    fn objectives(&self, job: &str, job_report: Option<&JobReport>, policies: &[&FleetPolicy]) -> Objectives {
        let reported =
            |field: fn(&JobReport) -> Option<u64>| job_report.and_then(field).map(Duration::from_secs);
        let fleet = policies.iter().fold(Objectives::default(), |all, policy| all.or(&policy.objectives));
        let local = self.local_objectives.get(job).copied().unwrap_or(self.default_objectives);
        let default_drill_every =
            self.default_objectives.drill_every.filter(|_| policies.iter().any(|policy| policy.is_fleet));
        Objectives {
            rpo: reported(|job_report| job_report.rpo_seconds)
                .or(fleet.rpo)
                .or(reported(|job_report| job_report.scheduled_seconds))
                .or(local.rpo),
            rto: reported(|job_report| job_report.rto_seconds).or(fleet.rto).or(local.rto),
            // A writer cannot drill, so drills are left to the machine that has a policy for the job.
            drill_every: fleet.drill_every.or(default_drill_every).filter(|_| job != NO_JOB),
            ..Objectives::default()
        }
    }
}

/// The host's name in `title`, which may have a machine in brackets.
pub fn host_name(title: &str) -> &str {
    title.split_once('[').map_or(title, |(host, _)| host)
}

/// Whether a job without a snapshot is expected to have one. A manual job that has never run is not.
fn is_expected(job_report: &JobReport, has_rpo: bool) -> bool {
    let is_active = job_report.rpo_seconds.is_some()
        || job_report.scheduled_seconds.is_some()
        || job_report.trouble.is_some();
    (is_active || has_rpo) && job_report.dropped.is_none()
}

/// Since when a job has been expected: since its host first reported it, or else since its host got a key.
fn expected_since(
    member: &HostInfo,
    job_report: Option<&JobReport>,
    series: Option<&SnapshotSeries>,
) -> Timestamp {
    let reported_at = job_report.and_then(|job_report| job_report.since.or(member.stated));
    series.map(|series| series.oldest).or(reported_at).or(member.key_since).unwrap_or_default()
}

fn mute_of(
    member: &HostInfo,
    job: &str,
    job_report: Option<&JobReport>,
    series: Option<&SnapshotSeries>,
    now: Timestamp,
) -> Option<JobMute> {
    let last_backup = series.map(|series| series.last.map_or(series.newest, |last| last.began));
    let mute_of_directive = |directive: &HostDirective| {
        let has_new_key = directive.subject() == (None, None)
            && member.key_since.is_some_and(|since| since > directive.time);
        let is_active_again =
            has_new_key || last_backup.is_some_and(|last| last > directive.time.plus(RETIREMENT_GRACE));
        let state = match directive.deed {
            HostAction::Retire if !is_active_again => MuteKind::Retired,
            HostAction::Pause if directive.until.is_some_and(|until| now < until) => MuteKind::Paused,
            HostAction::Retire | HostAction::Pause | HostAction::Resume => return None,
        };
        Some(JobMute { state, until: directive.until, reason: directive.reason.clone() })
    };
    let is_same_machine = |machine: &str| {
        series.and_then(|one| one.machine.as_ref()).is_some_and(|own| machines::is_same_machine(own, machine))
    };
    let applies_to_job = |(machine, name): (Option<&str>, Option<&str>)| {
        machine.is_none_or(is_same_machine) && name.is_none_or(|name| name == job)
    };
    let directives = member.marks.iter().filter(|mark| applies_to_job(mark.subject()));
    // If several machines share a host name, one machine's report does not apply to the others.
    let is_only_machine = series.is_none_or(|series| series.host == member.host);
    let dropped = job_report.and_then(|job_report| job_report.dropped).filter(|_| is_only_machine);
    let is_dropped = dropped.is_some_and(|dropped| last_backup.is_none_or(|last| last < dropped));
    let state =
        member.is_key_removed.then_some(MuteKind::KeyRemoved).or(is_dropped.then_some(MuteKind::Dropped));
    let directed_mute =
        directives.filter_map(mute_of_directive).max_by_key(|rest| rest.state == MuteKind::Retired);
    directed_mute.or(state.map(|state| JobMute { state, until: None, reason: None }))
}

/// The last run: the failure that the host reported, unless a snapshot has been made since.
fn last_run(
    host: &str,
    failure: Option<&RunProblem>,
    series: Option<&SnapshotSeries>,
    queried_at: Timestamp,
) -> Option<TaskRun> {
    let (last_snapshot, partial) = (series.and_then(|series| series.last), ErrorKind::Partial.exit_status());
    let snapshot_run = last_snapshot.map(|made| RunProblem {
        began: made.began,
        ended: made.ended,
        exit_status: if made.faults > 0 { partial } else { 0 },
        ..RunProblem::default()
    });
    let run = failure
        .filter(|failure| last_snapshot.is_none_or(|made| made.began <= failure.ended))
        .cloned()
        .or(snapshot_run)?;
    let outcome = match run.exit_status {
        0 => EventOutcome::Ok,
        status if status == partial => EventOutcome::Partial,
        status if status == ErrorKind::Degraded.exit_status() => EventOutcome::Ok,
        status if status == ErrorKind::Objective.exit_status() => EventOutcome::Missed,
        _ => EventOutcome::Failed,
    };
    // Another machine's clock cannot be trusted.
    let clamp_time = |time: Timestamp| time.min(queried_at).max(Timestamp::default());
    Some(TaskRun {
        host: host.to_owned(),
        began: clamp_time(run.began),
        ended: clamp_time(run.ended),
        outcome,
        exit_status: run.exit_status,
        message: run.message,
        figures: RunMetrics {
            suspicion: failure.and_then(|failure| failure.suspicion.clone()),
            ..RunMetrics::default()
        },
    })
}
