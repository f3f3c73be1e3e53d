//! The one list of open problems, which `status`, the monitors and the channels show.

use engine::base::time::Timestamp;
use engine::text::escape::shell;
use engine::text::format;

use crate::health::goals::{backup_command, remote_command};
use crate::health::host_list::host_name;
use crate::health::inputs::HealthInputs;
use crate::health::kind::ProblemKind;
use crate::health::record::{ReplicaHealth, TaskHistory, TaskRun};
use crate::health::report::{
    AlarmCadence, HealthGoal, HealthProblem, HealthReport, JobHealth, format_elapsed, title,
};
use crate::health::wear::StoredRepairLog;
use crate::notify::event::EventOutcome;

/// Data about the hosts of a repository that `watch` does not query is stale after this many seconds.
const VIEW_FRESH_SECONDS: i64 = 86_400;

impl HealthReport {
    /// All problems, missed objectives first.
    pub(crate) fn find_problems(&self, inputs: &HealthInputs) -> Vec<HealthProblem> {
        let missed: Vec<&HealthGoal> = self.goals().into_iter().filter(|goal| goal.is_missed).collect();
        let mut problems: Vec<HealthProblem> =
            missed.iter().map(|goal| self.missed_goal_problem(goal, inputs)).collect();
        let is_reported = |kind: &str, name: &str| {
            missed.iter().any(|goal| (&*goal.kind, &*goal.name, &goal.host) == (kind, name, &self.host))
        };
        for record in &inputs.records {
            if !is_reported(&record.kind, &record.name) && !self.is_muted(&record.name) {
                problems.extend(
                    self.failure(record, inputs).map(|problem| self.with_alarm(problem, record, inputs)),
                );
            }
        }
        let is_overdue =
            |job: &JobHealth| job.goals.iter().any(|goal| goal.is_missed && goal.kind == "backup");
        problems.extend(
            self.jobs.iter().filter(|job| !is_overdue(job)).filter_map(|job| self.remote_failure(job)),
        );
        for job in &self.jobs {
            problems.extend(
                self.logs.iter().filter(|log| log.belongs_to(job)).filter_map(|log| log.problem(job)),
            );
            if let Some(text) = &job.figures.suspicion {
                let command = match inputs.losses.get(&job.title()) {
                    Some(open) => {
                        let suffix = if inputs.is_write_only(&job.repository) {
                            "  # on the maintenance host"
                        } else {
                            ""
                        };
                        format!("lifeboat diff {} {}{suffix}", open.sound.id.short(), open.marked.short())
                    }
                    None => format!("lifeboat snapshots --host {}", shell(host_name(&job.host))),
                };
                problems.push(
                    job.problem(text.clone(), command).of_kind(ProblemKind::MassChange).acknowledgeable(),
                );
            }
        }
        for repository in &self.repositories {
            let behind =
                repository.replicas.iter().flatten().filter(|one| !one.is_up || one.missing_objects > 0);
            let describe = |one: &ReplicaHealth| {
                let mut places = inputs.rotations.iter().filter(|at| at.repository == repository.repository);
                let title = places
                    .find(|at| at.replica.as_ref() == Some(&one.name))
                    .and_then(|at| at.replica_title());
                format!(
                    "replica {} is {}",
                    title.as_ref().unwrap_or(&one.name),
                    if one.is_up { "behind" } else { "down" }
                )
            };
            let text = Vec::from_iter(behind.map(describe)).join("; ");
            if !text.is_empty() && !is_reported("replica", &repository.repository) {
                let command = format!("lifeboat replica sync --repo {}", shell(&repository.repository));
                problems.push(
                    HealthProblem::new(&repository.repository, text, command).of_kind(ProblemKind::Replicas),
                );
            }
        }
        for view in inputs.views.iter().filter(|view| view.awaits_purge) {
            let text = "data that `rewrite` has removed is still stored".to_owned();
            let command = format!("lifeboat prune --repo {}", shell(&view.repository));
            problems.push(HealthProblem::new(&view.repository, text, command));
        }
        for rotation in &inputs.rotations {
            problems.extend(rotation.purge_problem());
            let check = self.repository(&rotation.repository).and_then(|one| one.last_check.as_ref());
            problems.extend(
                rotation.problem(check.is_some_and(|check| check.outcome == EventOutcome::Damage), self.time),
            );
        }
        problems.extend(inputs.repair_logs.iter().filter_map(StoredRepairLog::problem));
        problems.extend(inputs.missing_packs.iter().filter_map(|log| {
            log.problem(inputs.record("check", &log.repository), inputs.is_write_only(&log.repository))
        }));
        problems.extend(inputs.other_problems.iter().cloned());
        // Otherwise a monitor would take an objective that nobody checks for one that is met.
        let unchecked = self.not_checked.iter().filter(|check| check.prevents_success());
        problems.extend(
            unchecked.map(|check| {
                HealthProblem::new("objectives", check.to_string(), "lifeboat man drills".into())
            }),
        );
        if self.undelivered > 0 {
            let count = format::pluralize(self.undelivered, "message", "messages");
            problems.push(
                HealthProblem::new(
                    "notifications",
                    format!("{count} not delivered"),
                    "lifeboat notify outbox".into(),
                )
                .of_kind(ProblemKind::NotificationsFail),
            );
        }
        let unwatched_jobs = self
            .jobs
            .iter()
            .filter(|job| job.is_remote && !inputs.watched_repositories.contains(&job.repository));
        if let Some(refreshed_at) = unwatched_jobs.map(|job| job.known_at).min()
            && self.time.seconds - refreshed_at.seconds > VIEW_FRESH_SECONDS
        {
            let text =
                format!("their status was last refreshed {} ago", format_elapsed(refreshed_at, self.time));
            problems.push(
                HealthProblem::new("other hosts", text, "lifeboat status --refresh".into())
                    .of_kind(ProblemKind::ViewStale),
            );
        }
        self.finish_problems(problems, inputs)
    }

    /// Adds the remaining alarms and the failures that runs reported, and removes acknowledged problems.
    fn finish_problems(&self, mut problems: Vec<HealthProblem>, inputs: &HealthInputs) -> Vec<HealthProblem> {
        for problem in problems.iter_mut().filter(|one| one.alarms.is_empty() && !one.is_critical) {
            problem.alarms.extend(self.alarm_of_state(problem, inputs));
        }
        // A pause does not silence a host's own channels.
        for reported in inputs
            .reported_failures
            .iter()
            .filter(|one| one.event.kind == "backup" || !self.is_muted(&one.about))
        {
            self.add_reported(reported, &mut problems);
        }
        problems.retain(|one| {
            !one.occasion.as_ref().is_some_and(|occurrence| inputs.acknowledged.contains(occurrence))
        });
        problems
    }

    fn missed_goal_problem(&self, goal: &HealthGoal, inputs: &HealthInputs) -> HealthProblem {
        // A backup that is waiting for its disk records no attempt, so add the reason here.
        let waits_for_disk =
            |job: &JobHealth| job.goals.contains(goal) && inputs.unmounted.contains(&job.repository);
        let has_failed = goal.last_outcome.is_some_and(EventOutcome::is_bad);
        let cause = if goal.other.is_none() && !has_failed && self.jobs.iter().any(waits_for_disk) {
            "; the repository's disk is not mounted"
        } else {
            ""
        };
        let goal = &HealthGoal { text: format!("{}{cause}", goal.text), ..goal.clone() };
        let is_early = goal.other.is_some() && !goal.is_alarming(self.time) && !goal.is_excused;
        let alarms = match self.jobs.iter().find(|job| is_early && job.goals.contains(goal)) {
            // Another host's first backup is not due yet, but may have failed.
            Some(job) => self.remote_failure(job).map(|failure| failure.alarms).unwrap_or_default(),
            None => vec![self.alarm_of_goal(goal)],
        };
        HealthProblem { alarms, ..goal.into() }
    }

    fn remote_failure(&self, job: &JobHealth) -> Option<HealthProblem> {
        let problem = job.remote_failure(self.time)?;
        Some(HealthProblem { alarms: Vec::from_iter(self.alarm_of_other_host(job, &problem)), ..problem })
    }

    /// Adds the alarm for the last run of `record` to `problem`. If the job or repository is unknown, no scheduled run
    /// can resolve the problem, so it is made acknowledgeable instead.
    fn with_alarm(
        &self,
        problem: HealthProblem,
        record: &TaskHistory,
        inputs: &HealthInputs,
    ) -> HealthProblem {
        if self.repository(&record.name).is_none() && self.jobs.iter().all(|job| job.title() != record.name) {
            let occurrence = record.last.as_ref().map(|last| format!("{} {:?}", record.name, last.ended));
            return HealthProblem { occasion: occurrence, ..problem };
        }
        let cadence = if record.will_continue(&inputs.wake_history) {
            AlarmCadence::Deferred
        } else {
            AlarmCadence::Once
        };
        HealthProblem { alarms: Vec::from_iter(self.alarm_of_run(record, &problem, cadence)), ..problem }
    }

    /// Whether the records under `name` belong to a job that raises no alarms.
    fn is_muted(&self, name: &str) -> bool {
        self.resting
            .iter()
            .any(|one| title(&one.host, &one.job) == name || one.host == self.host && one.job == name)
    }

    fn is_only_repository(&self, name: &str) -> bool {
        self.repository(name).is_some() && self.jobs.iter().all(|job| job.job != name)
    }

    /// Returns a problem if the last run in `record` failed.
    fn failure(&self, record: &TaskHistory, inputs: &HealthInputs) -> Option<HealthProblem> {
        // Skip degraded runs: lagging replicas are reported separately, and may have caught up since.
        let last = record.last.as_ref().filter(|last| last.outcome != EventOutcome::Degraded)?;
        let text = last.describe_failure(&record.kind, self.time)?;
        let name = shell(&record.name);
        let boot = inputs.record("boot", &record.name).and_then(|boot| boot.last.as_ref());
        let command = match record.kind.as_str() {
            "backup" if self.jobs.iter().any(|job| !job.is_remote && job.job == record.name) => {
                backup_command(&record.name)
            }
            // A drill that fails as a whole is recorded for its repository, and a later one for each job.
            "drill" if self.is_only_repository(&record.name) => {
                let jobs = self.jobs.iter().filter(|job| job.repository == record.name);
                if jobs.filter_map(|job| job.last_drill.as_ref()).any(|drill| drill.ended > last.ended) {
                    return None;
                }
                format!("lifeboat drill --repo {name}")
            }
            "drill" if boot.is_some_and(|boot| boot.outcome.is_bad() && boot.ended >= last.ended) => {
                format!("lifeboat drill --boot {name}")
            }
            "drill" => format!("lifeboat drill {name}"),
            // A failed boot drill is reported under `drill` until a file-only drill has passed.
            "boot"
                if self
                    .jobs
                    .iter()
                    .any(|job| job.title() == record.name && job.drilled > Some(last.ended)) =>
            {
                format!("lifeboat drill --boot {name}")
            }
            "check" | "prune" => {
                // A later check, such as the one that ends a repair, has the more current remedy.
                let check = self.repository(&record.name).and_then(|one| one.last_check.as_ref());
                let newest = check.filter(|check| check.ended > last.ended).unwrap_or(last);
                match &newest.figures.remedy {
                    Some(remedy) => remedy.safe_command_line(Some(&record.name)),
                    None => format!("lifeboat {} --repo {name}", record.kind),
                }
            }
            "lock-audit" | "lock-extend" => format!("lifeboat lock extend --repo {name}"),
            // Other failures are not reported, as a later run of a different kind may have fixed them.
            _ => return None,
        };
        let is_critical = last.outcome == EventOutcome::Damage;
        let remote_job = self.jobs.iter().find(|job| job.is_remote && job.title() == record.name);
        let host = remote_job.map(|job| job.host.clone());
        Some(HealthProblem {
            is_critical,
            host,
            ..HealthProblem::new(&record.name, text, command).of_kind(ProblemKind::of_failed(&record.kind))
        })
    }
}

impl JobHealth {
    fn problem(&self, text: String, command: String) -> HealthProblem {
        HealthProblem {
            host: self.is_remote.then(|| self.host.clone()),
            ..HealthProblem::new(&self.title(), text, command)
        }
    }

    /// The problem with the last backup of another host's job, if it went wrong.
    pub fn remote_failure(&self, now: Timestamp) -> Option<HealthProblem> {
        let text = self.last_attempt.as_ref().filter(|_| self.is_remote)?.describe_failure("backup", now)?;
        Some(self.problem(text, remote_command(self)).of_kind(ProblemKind::BackupFailed))
    }
}

impl TaskRun {
    /// Describes this run's failure, if any: `the last backup, 3 h ago, failed: no space`.
    pub(crate) fn describe_failure(&self, noun: &str, now: Timestamp) -> Option<String> {
        let verb = match self.outcome {
            EventOutcome::Degraded => "did not reach all replicas",
            EventOutcome::Partial => "was incomplete",
            EventOutcome::Damage => "found damage",
            EventOutcome::Missed => "missed an objective",
            EventOutcome::Failed => "failed",
            EventOutcome::Ok | EventOutcome::Started | EventOutcome::Notice => return None,
        };
        let first_line = self.message.lines().next().map(|line| format!(": {line}")).unwrap_or_default();
        Some(format!("the last {noun}, {} ago, {verb}{first_line}", format_elapsed(self.ended, now)))
    }
}
