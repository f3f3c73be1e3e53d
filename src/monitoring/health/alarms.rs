//! Builds the notification events for open problems and their resolutions.
//!
//! Each problem carries its own events, so channels report exactly what `status` shows. A failure and a missed
//! objective of the same job share a key, so they are reported as one problem. A host with a writer's key needs no
//! channel: the machine that monitors it forwards its failures.

use crate::health::goals::{problem_key, subject};
use crate::health::inputs::HealthInputs;
use crate::health::kind::ProblemKind;
use crate::health::record::TaskHistory;
use crate::health::report::{
    Alarm, AlarmCadence, HealthGoal, HealthProblem, HealthReport, JobHealth, SCHEDULE_SUBJECT,
};
use crate::health::reported::ReportedFailure;
use crate::notify::alarm::alarm_body;
use crate::notify::event::{
    EventOutcome, EventSeverity, LAGGING_REPLICAS_KEY, LAST_GOOD_SNAPSHOT_KEY, NotifyEvent,
};

impl HealthReport {
    pub fn alarm_of_goal(&self, goal: &HealthGoal) -> Alarm {
        let repository = match goal.other {
            Some(_) => {
                self.jobs.iter().find(|job| job.goals.contains(goal)).map(|job| job.repository.clone())
            }
            None => (!goal.is_for_job()).then(|| HealthProblem::from(goal).about),
        };
        let cadence = if goal.is_alarming(self.time) { AlarmCadence::Always } else { AlarmCadence::Deferred };
        Alarm { event: goal.event(self.time), repository, cadence }
    }

    /// The alarm for the failed run in `record`, in case the run did not send one itself.
    pub(super) fn alarm_of_run(
        &self,
        record: &TaskHistory,
        problem: &HealthProblem,
        cadence: AlarmCadence,
    ) -> Option<Alarm> {
        let (TaskHistory { kind, name, .. }, outcome) = (record, record.last.as_ref()?.outcome);
        let job = self.jobs.iter().find(|job| problem.kind.is_for_job() && job.title() == *name);
        let repository = job.map_or(name, |job| &job.repository).clone();
        let title = format!("{}: {kind} of {name} failed", self.host);
        let event =
            NotifyEvent::new(self.time, &self.host, kind, outcome, name, title).with_text(problem.message());
        let event = NotifyEvent { job: job.map(|job| job.job.clone()), ..event };
        (!name.ends_with('/')).then_some(Alarm { event, repository: Some(repository), cadence })
    }

    pub(super) fn alarm_of_other_host(&self, job: &JobHealth, problem: &HealthProblem) -> Option<Alarm> {
        let outcome = job.last_attempt.as_ref()?.outcome;
        let verb = if outcome == EventOutcome::Failed { "failed" } else { "is incomplete" };
        let title = format!("{}: backup of {} {verb}", job.host, subject(&job.job));
        let event = NotifyEvent::new(self.time, &job.host, "backup", outcome, &job.job, title);
        let event = NotifyEvent { job: Some(job.job.clone()), ..event.with_text(problem.message()) };
        Some(Alarm { event, repository: Some(job.repository.clone()), cadence: AlarmCadence::Always })
    }

    /// The alarm for a problem that is not the outcome of a run. There is none for notification failures, which could
    /// not be sent, or for an interrupted restore, which the operator already knows about.
    pub(super) fn alarm_of_state(&self, problem: &HealthProblem, inputs: &HealthInputs) -> Option<Alarm> {
        let job = self.jobs.iter().find(|job| problem.kind.is_for_job() && job.title() == problem.about);
        let (host, name) =
            (problem.host.as_ref().unwrap_or(&self.host), job.map_or(&problem.about, |job| &job.job));
        let (kind, key_suffix, summary) = match problem.kind {
            ProblemKind::MassChange => {
                ("mass-change", "", format!("mass-change of {name}: contents were destroyed"))
            }
            ProblemKind::DiskFailing => {
                let logs = inputs.repair_logs.iter().filter(|log| log.repository == problem.about);
                ("check", "/disk", Vec::from_iter(logs.map(|log| log.suspicion())).join("; "))
            }
            // With a check's own key, so that one that confirms the loss continues this alarm instead of resolving it.
            ProblemKind::PacksMissing => ("check", "", format!("packs of {name} are missing")),
            ProblemKind::DiskDue => ("check", "/turn", format!("{name}: {}", problem.text)),
            ProblemKind::KitOutdated => ("kit", "", problem.text.clone()),
            ProblemKind::LogArchive => ("wal", "/past", format!("the WAL of {name} needs attention")),
            _ => return None,
        };
        let loss = inputs.losses.get(&problem.about).filter(|_| problem.kind == ProblemKind::MassChange);
        let event = NotifyEvent {
            is_lasting: true,
            details: loss
                .iter()
                .map(|loss| (LAST_GOOD_SNAPSHOT_KEY.to_owned(), loss.sound.id.short().to_string()))
                .collect(),
            severity: if problem.kind == ProblemKind::MassChange {
                EventSeverity::Error
            } else {
                EventSeverity::Warning
            },
            job: job.map(|job| job.job.clone()),
            text: loss.iter().fold(problem.message(), |text, loss| {
                format!(
                    "{text}\nTo restore the files: lifeboat restore {} --target DIR",
                    loss.sound.id.short()
                )
            }),
            ..NotifyEvent::new(
                self.time,
                host,
                kind,
                EventOutcome::Notice,
                &format!("{name}{key_suffix}"),
                format!("{host}: {summary}"),
            )
        };
        Some(Alarm {
            event,
            repository: Some(job.map_or(name, |job| &job.repository).clone()),
            cadence: AlarmCadence::Once,
        })
    }

    /// Attaches a failure that a run reported to the matching problem, or adds it as a new problem.
    pub(super) fn add_reported(&self, reported: &ReportedFailure, problems: &mut Vec<HealthProblem>) {
        let ReportedFailure { event, about, repository, command } = reported.clone();
        if event.kind == SCHEDULE_SUBJECT {
            return problems.push(reported.task_problem());
        }
        let job = self.jobs.iter().find(|job| job.title() == about && event.job.is_some());
        let is_late_drill = event.kind == "drill" && event.outcome == EventOutcome::Missed;
        let is_lag = event.outcome == EventOutcome::Degraded && !event.key.ends_with("/copies");
        let kind = if is_lag { ProblemKind::Replicas } else { ProblemKind::of_failed(&event.kind) };
        let is_match = |one: &HealthProblem| match one.kind {
            _ if one.alarms.iter().any(|alarm| alarm.event.key == event.key) => true,
            ProblemKind::Replicas if is_lag => {
                one.about == *job.map_or(&about, |job| &job.repository)
                    && !self.has_caught_up(&one.about, &event)
            }
            ProblemKind::RecoverySlow | ProblemKind::BackupOverdue => is_late_drill && one.about == about,
            ProblemKind::CheckOverdue => event.kind == "check" && one.about == about,
            other => other == kind && kind != ProblemKind::Other && one.about == about,
        };
        let alarm = Alarm { event: event.clone(), repository, cadence: AlarmCadence::Once };
        if let Some(problem) = problems.iter_mut().find(|one| is_match(one)) {
            // The run's own event replaces the one generated from its record.
            problem.alarms.retain(|one| one.cadence != AlarmCadence::Once || one.event.began.is_some());
            return problem.alarms.push(alarm);
        }
        // Replicas catch up in any run, and a newer backup resolves a drill's finding that the data was too old.
        if is_lag && event.kind != "copy"
            || is_late_drill && job.is_some_and(|job| job.backed_up > Some(event.time))
        {
            return;
        }
        let title = event.title.strip_prefix(&format!("{}: ", event.host)).unwrap_or(&event.title);
        let text = [title].into_iter().chain(event.text.lines().next()).collect::<Vec<_>>().join(": ");
        let problem = HealthProblem::new(&about, text, command).of_kind(kind);
        problems.push(HealthProblem { alarms: vec![alarm], occasion: Some(event.id.to_string()), ..problem });
    }

    /// Whether the replicas of `repository` that `event` names are all well now, so that only others can be lagging.
    fn has_caught_up(&self, repository: &str, event: &NotifyEvent) -> bool {
        let replicas = self.repository(repository).and_then(|one| one.replicas.as_ref());
        let is_well = |name: &str| {
            replicas
                .into_iter()
                .flatten()
                .any(|one| one.name == name && one.is_up && one.missing_objects == 0)
        };
        event.details.get(LAGGING_REPLICAS_KEY).is_some_and(|names| names.split(", ").all(is_well))
    }

    /// The event that resolves `alarm`, whose problem is gone. It must not claim that a backup succeeded if the job was
    /// only muted.
    pub fn resolution_of(&self, alarm: &NotifyEvent) -> NotifyEvent {
        let is_match = |host: &str, job: &str| problem_key("backup", host, job) == alarm.key;
        let (host, name) = (&alarm.host, alarm.job.as_deref().unwrap_or("its data"));
        let succeeded = |job: &JobHealth| {
            job.backed_up.is_some() && is_match(if job.is_remote { &job.host } else { &self.host }, &job.job)
        };
        let title = match self.resting.iter().find(|one| is_match(&one.host, &one.job)) {
            _ if alarm.kind != "backup" => alarm.title.clone(),
            Some(resting) => format!("{host}: backup of {name} is no longer monitored ({})", resting.rest),
            None if self.jobs.iter().any(succeeded) => format!("{host}: backup of {name} succeeded"),
            None if alarm.job.is_none() && self.jobs.iter().any(|job| job.host == *host) => {
                format!("{host}: the host has reported to the repository")
            }
            None => format!("{host}: backup of {name} is no longer expected"),
        };
        let event = NotifyEvent::new(self.time, host, &alarm.kind, EventOutcome::Ok, name, title);
        NotifyEvent { key: alarm.key.clone(), job: alarm.job.clone(), ..event }
    }
}

impl ReportedFailure {
    /// The problem of a task that cannot start. If the task is not configured, no run can resolve the problem, so it
    /// can be acknowledged.
    fn task_problem(&self) -> HealthProblem {
        let Self { event, about, repository, .. } = self.clone();
        let text = format!("{about}: {}", event.text.lines().next().unwrap_or_default());
        HealthProblem {
            occasion: repository.is_none().then(|| event.id.to_string()),
            alarms: vec![Alarm { event, repository, cadence: AlarmCadence::Once }],
            ..HealthProblem::new(SCHEDULE_SUBJECT, text, "lifeboat schedule install".into())
                .of_kind(ProblemKind::ScheduleInactive)
        }
    }
}

impl HealthProblem {
    /// The alarm text: the cause, the command to run, and what resolves the problem.
    fn message(&self) -> String {
        let resolution =
            self.ack_command().map_or_else(|| self.ends.into(), |command| format!("you run: {command}"));
        alarm_body(&format!("{}\nThis stays open until {resolution}", self.text), &self.command)
    }
}
