//! Compares a job with its objectives. Each missed goal carries a message and a command to fix it.

use std::time::Duration;

use engine::base::time::Timestamp;
use engine::text::escape::shell;
use engine::text::figure;

use crate::health::record::{TaskHistory, TaskRun};
use crate::health::report::{HealthGoal, JobHealth, RepositoryHealth, format_elapsed, format_span};
use crate::health::view::NO_JOB;
use crate::notify::alarm::{OverdueTask, alarm_body};
use crate::notify::event::{EventOutcome, NotifyEvent};

const DAY_SECONDS: i64 = 86_400;

impl HealthGoal {
    /// True if an alert is due. A task that has never run is reported only once it is overdue.
    pub fn is_alarming(&self, now: Timestamp) -> bool {
        self.is_missed && !self.is_excused && self.due.is_none_or(|due| now.seconds > due)
    }

    /// The problem's key. A failed task and an overdue one share a key, so they are resolved together.
    pub fn key(&self) -> String {
        problem_key(&self.kind, &self.host, &self.name)
    }

    /// The event for a missed goal, or for one that is met again.
    pub(crate) fn event(&self, now: Timestamp) -> NotifyEvent {
        let HealthGoal { kind, name, host, is_missed, .. } = self;
        let (outcome, verb) = if *is_missed {
            (EventOutcome::Missed, "misses its objective")
        } else {
            (EventOutcome::Ok, "meets its objective again")
        };
        let title = match self.recurrence.as_ref().filter(|_| *is_missed) {
            Some((host, last, limit)) => {
                let name = name.strip_prefix(&format!("{host}/")).unwrap_or(name).trim_end_matches('/');
                OverdueTask {
                    host,
                    name: subject(name),
                    noun: kind,
                    last_success: *last,
                    max_age: Some(*limit),
                }
                .title(now)
            }
            None => format!("{host}: {kind} of {} {verb}", subject(name)),
        };
        let mut event = NotifyEvent::new(now, host, kind, outcome, name, title);
        if *is_missed {
            event.text = alarm_body(&self.text, &self.command);
        }
        event.job = (self.is_for_job() && name != NO_JOB).then(|| name.clone());
        event
    }

    /// True if the goal concerns a job rather than its repository.
    pub(crate) fn is_for_job(&self) -> bool {
        matches!(self.kind.as_str(), "backup" | "drill" | "recovery" | "wal")
    }
}

/// The name of `job` for use in a message.
pub(crate) fn subject(job: &str) -> &str {
    if job == NO_JOB { "its data" } else { job }
}

/// The command to run on another host to back up its job.
pub(crate) fn remote_command(job: &JobHealth) -> String {
    let command = match job.backed_up {
        _ if job.job != NO_JOB => backup_command(&job.job),
        Some(_) => "lifeboat backup PATH".into(),
        None => "lifeboat setup --join FILE".into(),
    };
    format!("{command}  # on {}", job.host)
}

pub fn problem_key(kind: &str, host: &str, name: &str) -> String {
    format!("{kind}/{host}/{name}")
}

/// The command that backs up the job `name`. A name like `REPOSITORY/` stands for manual backups.
pub fn backup_command(name: &str) -> String {
    match name.strip_suffix('/') {
        Some(repository) => format!("lifeboat backup PATH --repo {}", shell(repository)),
        None => format!("lifeboat backup {}", shell(name)),
    }
}

/// The command that runs a drill of the job `name`, or of a repository's manual backups.
fn drill_command(name: &str) -> String {
    match name.strip_suffix('/') {
        Some(repository) => format!("lifeboat drill --repo {}", shell(repository)),
        None => format!("lifeboat drill {}", shell(name)),
    }
}

struct RecurringTask<'a> {
    kind: &'a str,
    name: String,
    /// `host` runs the task; `of` is the host that owns the data.
    host: &'a str,
    owner: &'a str,
    interval: Option<Duration>,
    last_success: Option<Timestamp>,
    /// Start of the first interval, used until the task has succeeded once.
    since: Timestamp,
    attempt: Option<&'a TaskRun>,
    command: String,
}

impl RecurringTask<'_> {
    fn goal(self, noun: &str, now: Timestamp) -> Option<HealthGoal> {
        let interval_seconds = i64::try_from(self.interval?.as_secs()).unwrap_or(i64::MAX);
        let due = self.last_success.unwrap_or(self.since).seconds.saturating_add(interval_seconds);
        // Without any backup there is nothing to restore, so the goal is missed from the start.
        let is_missed = now.seconds > due || self.last_success.is_none() && self.kind == "backup";
        let mut text = match self.last_success {
            Some(last) => {
                format!(
                    "the last {noun} is {} old; the limit is {}",
                    format_elapsed(last, now),
                    format_span(interval_seconds)
                )
            }
            None => format!("there is no {noun} yet; the limit is {}", format_span(interval_seconds)),
        };
        if let Some(failed) = self.attempt.and_then(|attempt| attempt.describe_failure("attempt", now)) {
            text.push_str(&format!("; {failed}"));
        }
        let recurrence = Some((self.owner.to_owned(), self.last_success, self.interval?));
        let RecurringTask { kind, name, host, command, attempt, .. } = self;
        let (kind, host, due) = (kind.to_owned(), host.to_owned(), Some(due));
        let last_outcome = attempt.map(|attempt| attempt.outcome);
        Some(HealthGoal {
            kind,
            name,
            host,
            is_missed,
            due,
            text,
            command,
            recurrence,
            last_outcome,
            ..HealthGoal::default()
        })
    }
}

/// The goal that the machine `local_host` does a task of this `kind` for `name` at least once in `interval`.
pub(crate) fn recurring_goal(
    (kind, name): (&str, &str),
    interval: Duration,
    record: Option<&TaskHistory>,
    local_host: &str,
    now: Timestamp,
) -> Option<HealthGoal> {
    let command = match kind {
        "backup" => backup_command(name),
        "drill" => drill_command(name),
        "check" | "prune" | "replica-sync" | "lock-audit" | "lock-extend" => {
            format!("lifeboat {} --repo {}", kind.replace('-', " "), shell(name))
        }
        "replica" => format!("lifeboat replica status --repo {}", shell(name)),
        _ => "lifeboat man monitoring".into(),
    };
    let task = RecurringTask {
        kind,
        name: name.to_owned(),
        host: local_host,
        owner: local_host,
        interval: Some(interval),
        last_success: record.and_then(TaskHistory::done_at),
        since: record.map_or(now, |record| record.known_since),
        attempt: record.and_then(|record| record.last.as_ref()),
        command,
    };
    task.goal(kind, now)
}

/// The goals of `job` and its `repository`, as seen from the machine `local_host`.
pub fn goals(
    job: &JobHealth,
    repository: &RepositoryHealth,
    local_host: &str,
    now: Timestamp,
) -> Vec<HealthGoal> {
    let objectives = &job.objectives;
    let backup = RecurringTask {
        kind: "backup",
        name: job.job.clone(),
        host: if job.is_remote { &job.host } else { local_host },
        owner: &job.host,
        interval: objectives.rpo,
        last_success: job.backed_up,
        since: job.known_since,
        attempt: job.last_attempt.as_ref(),
        command: if job.is_remote { remote_command(job) } else { backup_command(&job.job) },
    };
    // Evaluate as of `known_at`: another host may have made backups since that query.
    let noun = if job.figures.lacks_source { "complete backup" } else { "backup" };
    let mut backup = backup.goal(noun, job.known_at);
    if let Some(goal) = backup.as_mut().filter(|goal| goal.is_missed && !goal.is_alarming(job.known_at)) {
        goal.due = goal.due.max(Some(now.seconds));
    }
    let drill = RecurringTask {
        kind: "drill",
        name: job.title(),
        host: local_host,
        owner: &job.host,
        interval: objectives.drill_every,
        last_success: job.drilled,
        since: job.known_since,
        attempt: job.last_drill.as_ref(),
        command: drill_command(&job.title()),
    };
    let job_goals =
        [backup, drill.goal("successful drill", now), recovery_goal(job, local_host)].into_iter().flatten();
    if job.is_remote {
        return job_goals
            .map(|goal| HealthGoal { other: Some((job.host.clone(), job.title())), ..goal })
            .collect();
    }
    job_goals.chain(repository_goals(job, repository, local_host, now).into_iter().flatten()).collect()
}

/// The goal that the view of other hosts is recent. `since` is when this machine began to watch them.
pub(crate) fn view_goal(
    repository: &RepositoryHealth,
    since: Timestamp,
    local_host: &str,
    now: Timestamp,
) -> Option<HealthGoal> {
    let task = RecurringTask {
        kind: "refresh",
        name: repository.repository.clone(),
        host: local_host,
        owner: local_host,
        interval: repository.view_limit_seconds.map(Duration::from_secs),
        last_success: repository.asked,
        since,
        attempt: None,
        command: "lifeboat status --refresh".into(),
    };
    let goal = task.goal("view of the other hosts", now)?;
    Some(HealthGoal { is_missed: goal.is_missed || repository.asked.is_none(), ..goal })
}

fn recovery_goal(job: &JobHealth, local_host: &str) -> Option<HealthGoal> {
    let limit = job.objectives.rto?.as_secs_f64();
    let recovery_seconds = job.recovery_seconds?;
    Some(HealthGoal {
        kind: "recovery".into(),
        name: job.title(),
        host: local_host.to_owned(),
        is_missed: recovery_seconds > limit,
        text: format!(
            "the last drill took {}; the limit is {}",
            figure::time(recovery_seconds),
            figure::time(limit)
        ),
        command: drill_command(&job.title()),
        ..HealthGoal::default()
    })
}

/// The goals that the objectives of `job` set for its repository.
pub(crate) fn repository_goals(
    job: &JobHealth,
    repository: &RepositoryHealth,
    local_host: &str,
    now: Timestamp,
) -> [Option<HealthGoal>; 4] {
    let objectives = &job.objectives;
    let name = &repository.repository;
    let check = |data: &str, every, last, option: &str| RecurringTask {
        kind: "check",
        name: format!("{name}{data}"),
        host: local_host,
        owner: local_host,
        interval: every,
        last_success: last,
        since: job.known_since,
        attempt: repository.last_check.as_ref(),
        command: format!("lifeboat check{option} --repo {}", shell(name)),
    };
    let check_task = check("", objectives.check_every, repository.checked, "");
    let read_data_task =
        check("/data", objectives.verified_within, repository.all_read_since, " --read-data");
    let state_goal = |kind: &str, is_missed, text, command: &str| HealthGoal {
        kind: kind.to_owned(),
        name: name.clone(),
        host: local_host.to_owned(),
        is_missed,
        text,
        command: format!("lifeboat {command} --repo {}", shell(name)),
        ..HealthGoal::default()
    };
    let replicas = objectives.replicas.zip(repository.complete_replicas()).map(|(limit, complete)| {
        let store_count = repository.replicas.as_ref().map_or(0, Vec::len).max(1) as u64;
        let text = format!("{complete} of {store_count} stores are complete; the objective is {limit}");
        let mut goal = state_goal("replica", complete < limit, text, "replica sync");
        if store_count < limit {
            goal.command = "lifeboat man replicas".into();
        }
        goal
    });
    let locks = objectives.lock_cover.map(|limit| {
        let limit = i64::try_from(limit.as_secs()).unwrap_or(i64::MAX);
        let remaining_seconds = repository.lock_expiry.map(|expiry| expiry.saturating_sub(now.seconds));
        let text = match remaining_seconds {
            Some(left) => {
                format!(
                    "the first lock expires in {}; the limit is {}",
                    format_span(left.max(0)),
                    format_span(limit)
                )
            }
            None => "the earliest lock expiry is unknown".to_owned(),
        };
        // Locks may have been renewed since the last audit.
        let is_fresh =
            repository.locks_audited.is_some_and(|audited| now.seconds - audited.seconds < DAY_SECONDS);
        let command = if is_fresh { "lock extend" } else { "lock audit" };
        state_goal("lock-audit", remaining_seconds.is_none_or(|left| left < limit), text, command)
    });
    [check_task.goal("check", now), read_data_task.goal("read of all packs", now), replicas, locks]
}
