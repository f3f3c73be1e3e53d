//! Combines run records and repository state by job and repository.

use std::collections::BTreeMap;
use std::time::Duration;

use engine::base::check::{CheckRecord, CheckResult};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::time::Timestamp;

use crate::health::acknowledged::AcknowledgedProblems;
use crate::health::change::history::OpenLoss;
use crate::health::exposure::Exposure;
use crate::health::goals::{goals, recurring_goal, repository_goals, view_goal};
use crate::health::host_list::{ExpectedJob, FleetPolicy, HostListRules, MuteKind};
use crate::health::missing_packs::MissingPackLog;
use crate::health::objectives::Objectives;
use crate::health::record::{DailySummary, RunMetrics, TaskHistory};
use crate::health::report::{
    HealthGoal, HealthProblem, HealthReport, JobHealth, MutedJob, RepositoryHealth, WalHealth, title,
};
use crate::health::reported::ReportedFailure;
use crate::health::rotation::RotationStatus;
use crate::health::uptime::WakeHistory;
use crate::health::view::{NO_JOB, RepositoryView};
use crate::health::wear::StoredRepairLog;

/// The period over which growth is computed, in days.
const GROWTH_DAYS: i64 = 30;
/// A view of other hosts may get as old as their strictest RPO, within these bounds. It is refreshed hourly.
const VIEW_LIMIT_SECONDS: (u64, u64) = (3 * 3600, 24 * 3600);
/// The kind of the record that says since when this machine has monitored the hosts of a repository.
pub const FLEET_KIND: &str = "fleet";

/// A task that this machine has to do regularly, apart from the objectives of its jobs.
#[derive(Clone, Debug)]
pub struct ExpectedTask {
    /// The task kind, as in run records.
    pub kind: String,
    pub name: String,
    pub interval: Duration,
}

#[derive(Clone, Debug)]
pub struct ConfiguredJob {
    pub name: String,
    pub host: String,
    /// The repository's name, or its address if it has none.
    pub repository: String,
    pub objectives: Objectives,
}

/// The data that the health report is computed from.
#[derive(Clone, Debug, Default)]
pub struct HealthInputs {
    pub now: Timestamp,
    pub host: String,
    pub jobs: Vec<ConfiguredJob>,
    /// Default objectives, for jobs configured only on other hosts.
    pub default_objectives: Objectives,
    /// This machine's policies for other hosts.
    pub policies: Vec<FleetPolicy>,
    /// The repositories that `watch` queries.
    pub watched_repositories: Vec<String>,
    pub exposures: Vec<Exposure>,
    pub wal_health: Vec<WalHealth>,
    pub expectations: Vec<ExpectedTask>,
    pub records: Vec<TaskHistory>,
    pub views: Vec<RepositoryView>,
    pub repair_logs: Vec<StoredRepairLog>,
    pub missing_packs: Vec<MissingPackLog>,
    /// Notifications that have not been delivered yet.
    pub undelivered_count: u64,
    pub not_checked: Vec<CheckRecord>,
    /// Problems found elsewhere, such as unfinished runs.
    pub other_problems: Vec<HealthProblem>,
    pub reported_failures: Vec<ReportedFailure>,
    /// Unacknowledged data losses, by job.
    pub losses: BTreeMap<String, OpenLoss>,
    pub acknowledged: AcknowledgedProblems,
    pub wake_history: WakeHistory,
    /// True while a backup of a job is running.
    pub is_backing_up: bool,
    /// The repositories whose disks are not mounted. Only `watch` checks this, because a hung mount would block
    /// `status`.
    pub unmounted: Vec<String>,
    /// The repository locations with rotating disks.
    pub rotations: Vec<RotationStatus>,
    /// The repositories that are stored only in buckets. An empty bucket means data loss, whereas an empty directory
    /// may be an unmounted disk.
    pub bucket_repositories: Vec<String>,
    /// The jobs whose backups are running on this machine.
    pub running_jobs: Vec<String>,
    /// The repositories whose drills this machine's key cannot read, each with the last time that another key has.
    pub unread_drills: BTreeMap<String, Option<Timestamp>>,
}

impl HealthInputs {
    pub(super) fn is_write_only(&self, repository: &str) -> bool {
        self.exposures.iter().any(|key| key.repository == repository && key.role == Role::Writer)
    }

    pub(super) fn record(&self, kind: &str, name: &str) -> Option<&TaskHistory> {
        self.records.iter().find(|record| record.kind == kind && record.name == name)
    }

    /// The record of `kind` that last succeeded among those with one of `names`, and those of the backups that `host`
    /// has made without a job, which are named by their sources.
    fn latest_success(&self, kind: &str, names: &[&str], host: Option<&str>) -> Option<&TaskHistory> {
        let is_manual = |name: &str| {
            host.and_then(|host| name.strip_prefix(host)).is_some_and(|rest| rest.starts_with(" ("))
        };
        let records = self.records.iter().filter(|record| record.kind == kind);
        records
            .filter(|record| names.contains(&record.name.as_str()) || is_manual(&record.name))
            .max_by_key(|record| record.ok)
    }

    fn own_job(&self, job: &ConfiguredJob) -> JobHealth {
        let record = self.record("backup", &job.name);
        // A drill may be recorded for the job, or for the whole host.
        let manual_host = job.name.ends_with('/').then_some(job.host.as_str());
        let [drill, boot] =
            ["drill", "boot"].map(|kind| self.latest_success(kind, &[&job.name, &job.host], manual_host));
        let view = self.views.iter().filter(|view| view.repository == job.repository);
        let last_success = record.and_then(|record| record.done.as_ref());
        let newest_snapshot = |view: &RepositoryView| {
            // The machine may have been renamed since its last backup.
            let former_host = last_success.map(|done| &done.host).filter(|_| job.host == self.host);
            let series_of =
                |host: &String| view.series.iter().find(|one| one.job == job.name && one.host == *host);
            series_of(&job.host).or_else(|| series_of(former_host?)).map(|one| one.newest)
        };
        // A repository query made after the last backup overrides the local record, because snapshots can be
        // forgotten or lost. Manual backups (records named `REPOSITORY/`) are the exception: the query does
        // not list them separately.
        let is_newer = |view: &RepositoryView| last_success.is_none_or(|done| view.asked > done.ended);
        let empty_bucket_run = record.and_then(|record| record.last.as_ref()).filter(|last| {
            last.exit_status == ErrorKind::NoRepository.exit_status()
                && self.bucket_repositories.contains(&job.repository)
        });
        let backed_up = match view.max_by_key(|view| view.asked) {
            view if empty_bucket_run.map(|last| last.ended) > view.map(|view| view.asked) => None,
            Some(view) if is_newer(view) && !job.name.ends_with('/') => newest_snapshot(view),
            view => record.and_then(TaskHistory::last_complete_at).max(view.and_then(newest_snapshot)),
        };
        let days = record.map(|record| record.days.clone()).unwrap_or_default();
        let drill_done = drill.and_then(|record| record.done.as_ref());
        JobHealth {
            job: job.name.clone(),
            host: job.host.clone(),
            repository: job.repository.clone(),
            objectives: job.objectives.clone(),
            known_since: record.map_or(self.now, |record| record.known_since),
            known_at: self.now,
            last_attempt: record.and_then(|record| record.last.clone()),
            backed_up,
            figures: last_success.map(|done| done.figures.clone()).unwrap_or_default(),
            growth_bytes: growth(&days),
            last_drill: drill.and_then(|record| record.last.clone()),
            drilled: drill.and_then(|record| record.ok),
            booted: boot.and_then(|record| record.ok),
            recovery_seconds: drill_done.and_then(|done| done.figures.recovery_seconds),
            goals: Vec::new(),
            days,
            drill_days: drill.map(|record| record.days.clone()).unwrap_or_default(),
            ..JobHealth::default()
        }
    }

    /// The expected jobs of all hosts in a repository, including this machine.
    pub fn host_list(&self, view: &RepositoryView) -> Vec<ExpectedJob> {
        let objectives_by_job = self.jobs.iter().map(|job| (job.name.as_str(), &job.objectives)).collect();
        HostListRules {
            policies: &self.policies,
            local_objectives: objectives_by_job,
            default_objectives: &self.default_objectives,
        }
        .host_list(view, self.now)
    }

    /// Whether this machine's own records cover `entry`.
    pub fn is_own(&self, entry: &ExpectedJob) -> bool {
        entry.host == self.host || self.jobs.iter().any(|job| job.name == entry.job && job.host == entry.host)
    }

    /// Removes the missed goal of a drill of `job`, if another machine may have met it unseen, and returns it as not
    /// checked. A machine that has run the last drill itself is expected to run the next.
    fn take_unchecked_drill(&self, job: &mut JobHealth) -> Option<CheckRecord> {
        let fetched_at = self.unread_drills.get(&job.repository)?.map(|time| time.seconds);
        let drills_itself = job.last_drill.as_ref().is_some_and(|last| last.host == self.host);
        let is_unknown = |goal: &HealthGoal| goal.kind == "drill" && goal.is_missed && fetched_at <= goal.due;
        job.goals.remove(job.goals.iter().position(is_unknown).filter(|_| !drills_itself)?);
        let why = "a writer's key can neither drill nor read the drills of other machines; move `drill_every` to \
                   the machine that maintains the repository";
        Some(CheckRecord::required(
            format!("`drill_every` of {}", job.title()),
            CheckResult::not_checked(why),
        ))
    }

    /// Since when this machine has monitored the hosts of `repository`.
    fn fleet_since(&self, repository: &str) -> Timestamp {
        self.record(FLEET_KIND, repository).map_or(self.now, |record| record.known_since)
    }

    pub fn remote_job(&self, view: &RepositoryView, entry: &ExpectedJob) -> JobHealth {
        let manual_host = (entry.job == NO_JOB).then_some(entry.host.as_str());
        let [drill, boot] = ["drill", "boot"]
            .map(|kind| self.latest_success(kind, &[&title(&entry.host, &entry.job)], manual_host));
        let series = entry.series.as_ref();
        let figures = entry.attempt.as_ref().map(|attempt| attempt.figures.clone()).unwrap_or_default();
        let first = series.map(|series| series.oldest.max(self.fleet_since(&view.repository)));
        JobHealth {
            job: entry.job.clone(),
            host: entry.host.clone(),
            repository: view.repository.clone(),
            objectives: entry.objectives.clone(),
            is_remote: true,
            snapshots: Some(series.map_or(0, |series| series.snapshots)),
            retention: entry.retention.clone(),
            known_since: first.unwrap_or(entry.since),
            known_at: view.asked,
            last_attempt: entry.attempt.clone(),
            backed_up: series.map(|series| series.newest),
            figures: RunMetrics { source_bytes: series.map(|series| series.source_bytes), ..figures },
            last_drill: drill.and_then(|record| record.last.clone()),
            drilled: drill.and_then(|record| record.ok),
            booted: boot.and_then(|record| record.ok),
            recovery_seconds: drill.and_then(|record| record.done.as_ref()?.figures.recovery_seconds),
            drill_days: drill.map(|record| record.days.clone()).unwrap_or_default(),
            ..JobHealth::default()
        }
    }

    /// This machine's jobs and those of the other hosts, and the jobs that raise no alarms.
    fn all_jobs(&self) -> (Vec<JobHealth>, Vec<MutedJob>) {
        let mut jobs: Vec<JobHealth> = self.jobs.iter().map(|job| self.own_job(job)).collect();
        let mut muted = Vec::new();
        for view in &self.views {
            for entry in self.host_list(view) {
                let is_own = self.is_own(&entry);
                let is_match = |job: &&mut JobHealth| {
                    (&job.job, &job.host, &job.repository) == (&entry.job, &entry.host, &view.repository)
                };
                let Some(mute) = entry.mute.clone() else {
                    jobs.extend((!is_own).then(|| self.remote_job(view, &entry)));
                    continue;
                };
                if is_own {
                    // For this machine's own jobs and keys, local state takes precedence; only a pause or retirement
                    // applies.
                    let is_muted_by_admin = matches!(mute.state, MuteKind::Paused | MuteKind::Retired);
                    let Some(job) = jobs.iter_mut().find(is_match).filter(|_| is_muted_by_admin) else {
                        continue;
                    };
                    (job.objectives.rpo, job.objectives.drill_every, job.last_attempt) = (None, None, None);
                }
                let repository = view.repository.clone();
                muted.push(MutedJob { job: entry.job, host: entry.host, repository, rest: mute });
            }
        }
        (jobs, muted)
    }

    /// How old the view of `repository` may get; `None` if no other host's health depends on it.
    fn view_limit_seconds(&self, repository: &RepositoryHealth, jobs: &[JobHealth]) -> Option<u64> {
        let name = &repository.repository;
        let remote_jobs = jobs.iter().filter(|job| job.is_remote && job.repository == *name);
        let strictest = remote_jobs.filter_map(|job| job.objectives.rpo).min().map(|rpo| rpo.as_secs());
        let has_fleet_policy =
            self.policies.iter().any(|policy| policy.is_fleet && policy.repository == *name);
        let limit = strictest
            .or(has_fleet_policy.then_some(u64::MAX))
            .filter(|_| self.watched_repositories.contains(name))?;
        Some(limit.clamp(VIEW_LIMIT_SECONDS.0, VIEW_LIMIT_SECONDS.1))
    }

    /// The goals of a machine that monitors the hosts of `repository`, with or without jobs of its own.
    fn fleet_goals(&self, repository: &RepositoryHealth) -> Vec<HealthGoal> {
        let known_since = self.fleet_since(&repository.repository);
        let policy_goals = |policy: &FleetPolicy| {
            let objectives = policy.objectives.or(&self.default_objectives);
            let job = JobHealth { objectives, known_since, ..JobHealth::default() };
            repository_goals(&job, repository, &self.host, self.now)
        };
        let policies =
            self.policies.iter().filter(|one| one.is_fleet && one.repository == repository.repository);
        let view = view_goal(repository, known_since, &self.host, self.now);
        policies.flat_map(policy_goals).chain([view]).flatten().collect()
    }

    fn repository(&self, name: &str) -> RepositoryHealth {
        let last = |kind| self.record(kind, name).and_then(|record| record.last.as_ref());
        let jobs = self.jobs.iter().filter(|job| job.repository == name);
        let backups = jobs.filter_map(|job| self.record("backup", &job.name)?.last.as_ref());
        let replicas = backups.chain(last("replica")).chain(last("replica-sync")).chain(last("prune"));
        let replicas = replicas.filter(|attempt| attempt.figures.replicas.is_some());
        let view = self.views.iter().find(|view| view.repository == name);
        let (check, audit, prune) = (self.record("check", name), last("lock-audit"), last("prune"));
        let last_check = check.and_then(|record| record.last.clone());
        RepositoryHealth {
            repository: name.to_owned(),
            asked: view.map(|view| view.asked),
            view_limit_seconds: None,
            checked: check.and_then(TaskHistory::done_at),
            all_read_since: check.and_then(TaskHistory::all_read_since),
            damaged_objects: last_check.as_ref().and_then(|check| check.figures.damaged_objects),
            mended_objects: self
                .repair_logs
                .iter()
                .filter(|note| note.repository == name)
                .map(|note| note.wear.len() as u64)
                .sum(),
            snapshots: view
                .map(|view| view.snapshots)
                .or_else(|| last_check.as_ref().and_then(|check| check.figures.snapshots)),
            stored_bytes: view
                .map(|view| view.stored_bytes)
                .or_else(|| prune.and_then(|prune| prune.figures.repository_bytes)),
            unused_bytes: prune.and_then(|prune| prune.figures.unused_bytes),
            replicas: replicas.max_by_key(|attempt| attempt.ended).and_then(|attempt| {
                let mut replicas = attempt.figures.replicas.clone()?;
                let stale = view.filter(|view| view.asked > attempt.ended).map(|view| &view.stale_replicas);
                for one in
                    replicas.iter_mut().filter(|one| stale.is_some_and(|names| names.contains(&one.name)))
                {
                    one.missing_objects = one.missing_objects.max(1);
                }
                Some(replicas)
            }),
            lock_expiry: audit.and_then(|audit| audit.figures.lock_expiry),
            locks_audited: audit.map(|audit| audit.ended),
            last_check,
        }
    }
}

impl HealthReport {
    pub fn new(inputs: &HealthInputs) -> Self {
        let now = inputs.now;
        let mut names: Vec<&String> = inputs.jobs.iter().map(|job| &job.repository).collect();
        names.extend(inputs.views.iter().map(|view| &view.repository));
        names.extend(inputs.policies.iter().map(|policy| &policy.repository));
        names.extend(inputs.repair_logs.iter().map(|note| &note.repository));
        names.sort();
        names.dedup();
        let mut repositories: Vec<RepositoryHealth> =
            names.into_iter().map(|name| inputs.repository(name)).collect();
        let (mut jobs, muted) = inputs.all_jobs();
        for repository in &mut repositories {
            repository.view_limit_seconds = inputs.view_limit_seconds(repository, &jobs);
        }
        let mut not_checked = inputs.not_checked.clone();
        for job in &mut jobs {
            for rotation in inputs.rotations.iter().filter(|at| at.repository == job.repository) {
                job.backed_up =
                    rotation.rotation.last_backup_time(&title(&job.host, &job.job), job.backed_up, now);
            }
            let repository = repositories.iter().find(|one| one.repository == job.repository);
            job.goals = goals(job, repository.unwrap_or(&RepositoryHealth::default()), &inputs.host, now);
            if !job.is_remote && inputs.running_jobs.contains(&job.job) {
                let missed = job.goals.iter_mut().filter(|goal| goal.kind == "backup" && goal.is_missed);
                missed.for_each(|goal| goal.text += "; a backup is still running");
            }
            not_checked.extend(inputs.take_unchecked_drill(job));
            let open_loss = inputs.losses.get(&job.title()).map(|open| open.text.clone());
            job.figures.suspicion =
                open_loss.or(job.figures.suspicion.take()).filter(|text| !inputs.acknowledged.contains(text));
        }
        let goal = |ExpectedTask { kind, name, interval: every }: &ExpectedTask| {
            recurring_goal((kind, name), *every, inputs.record(kind, name), &inputs.host, now)
        };
        let mut expected: Vec<_> = inputs.expectations.iter().filter_map(goal).collect();
        expected.extend(repositories.iter().flat_map(|repository| inputs.fleet_goals(repository)));
        let mut logs = Vec::new();
        for job in &jobs {
            for log in inputs.wal_health.iter().filter(|log| log.belongs_to(job)) {
                expected.push(log.goal(job, &inputs.host));
                logs.push(log.clone());
            }
        }
        for goal in jobs.iter_mut().flat_map(|job| &mut job.goals).chain(&mut expected) {
            let is_excused = |due| inputs.wake_history.is_in_grace_period(due, inputs.is_backing_up, now);
            goal.is_excused = goal.is_alarming(now) && goal.due.is_some_and(is_excused);
        }
        let mut health = Self {
            schema: "lifeboat.status/1",
            time: now,
            host: inputs.host.clone(),
            is_met: jobs.iter().flat_map(|job| &job.goals).chain(&expected).all(|goal| !goal.is_missed),
            has_objectives: !expected.is_empty()
                || jobs.iter().any(|job| job.objectives != Objectives::default()),
            jobs,
            resting: muted,
            repositories,
            disks: inputs.rotations.iter().flat_map(RotationStatus::rows).collect(),
            exposures: inputs.exposures.clone(),
            logs,
            expected,
            problems: Vec::new(),
            undelivered: inputs.undelivered_count,
            not_checked,
        };
        health.problems = health.find_problems(inputs);
        health
    }
}

/// How much the source has grown in the last 30 days, or since the first backup.
fn growth(days: &[DailySummary]) -> Option<i64> {
    // Skip days before the first backup, which have no size.
    let days = &days[days.iter().position(|day| day.source_bytes > 0)?..];
    let (last, earlier) = days.split_last()?;
    let baseline = earlier.iter().rev().find(|day| last.day - day.day >= GROWTH_DAYS).or(earlier.first())?;
    Some(last.source_bytes as i64 - baseline.source_bytes as i64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::record::tests::attempt;
    use crate::health::record::{RunMetrics, TaskRun};
    use crate::notify::event::EventOutcome;

    #[test]
    fn a_day_of_failures_neither_shrinks_nor_grows_the_source() {
        let mut record = TaskHistory::new("backup", "home", Timestamp::default());
        let mut grown = |day: i64, outcome, source_bytes| {
            let figures = RunMetrics { source_bytes, ..RunMetrics::default() };
            record.add(TaskRun { figures, ..attempt(day * 86_400, outcome) });
            growth(&record.days)
        };
        assert_eq!(grown(1, EventOutcome::Failed, None), None);
        grown(2, EventOutcome::Ok, Some(100));
        assert_eq!(grown(3, EventOutcome::Ok, Some(150)), Some(50));
        assert_eq!(grown(4, EventOutcome::Failed, None), Some(50));
        assert_eq!(grown(5, EventOutcome::Ok, Some(90)), Some(-10));
    }
}
