//! Builds the notification events for open problems and their resolutions.
//!
//! Each problem carries its own events, so channels report exactly what `status` shows. A failure and a missed
//! objective of the same job share a key, so they are reported as one problem. A host with a writer's key needs no
//! channel: the machine that monitors it forwards its failures.

use crate::health::goals::{key, subject};
use crate::health::kind::Kind;
use crate::health::knowledge::Knowledge;
use crate::health::picture::{Alarm, Cadence, Goal, Health, JobHealth, Problem, SCHEDULE};
use crate::health::record::Record;
use crate::health::reported::Reported;
use crate::notify::alarm::advice;
use crate::notify::event::{Event, LAST_SOUND, Outcome, Severity};

impl Health {
    pub fn alarm_of_goal(&self, goal: &Goal) -> Alarm {
        let repository = match goal.other {
            Some(_) => {
                self.jobs.iter().find(|job| job.goals.contains(goal)).map(|job| job.repository.clone())
            }
            None => (!goal.is_of_job()).then(|| Problem::from(goal).about),
        };
        let cadence = if goal.is_alarming(self.time) { Cadence::Always } else { Cadence::Waiting };
        Alarm { event: goal.event(self.time), repository, cadence }
    }

    /// The alarm for the failed run in `record`, in case the run did not send one itself.
    pub(super) fn alarm_of_run(&self, record: &Record, problem: &Problem, cadence: Cadence) -> Option<Alarm> {
        let (Record { kind, name, .. }, outcome) = (record, record.last.as_ref()?.outcome);
        let job = self.jobs.iter().find(|job| problem.kind.is_of_job() && job.title() == *name);
        let repository = job.map_or(name, |job| &job.repository).clone();
        let title = format!("{}: {kind} of {name} failed", self.host);
        let event =
            Event::new(self.time, &self.host, kind, outcome, name, title).with_text(problem.message());
        let event = Event { job: job.map(|job| job.job.clone()), ..event };
        (!name.ends_with('/')).then_some(Alarm { event, repository: Some(repository), cadence })
    }

    pub(super) fn alarm_of_other_host(&self, job: &JobHealth, problem: &Problem) -> Option<Alarm> {
        let outcome = job.last_attempt.as_ref()?.outcome;
        let how = if outcome == Outcome::Failed { "failed" } else { "is incomplete" };
        let title = format!("{}: backup of {} {how}", job.host, subject(&job.job));
        let event = Event::new(self.time, &job.host, "backup", outcome, &job.job, title);
        let event = Event { job: Some(job.job.clone()), ..event.with_text(problem.message()) };
        Some(Alarm { event, repository: Some(job.repository.clone()), cadence: Cadence::Always })
    }

    /// The alarm for a problem that is not the outcome of a run. There is none for notification failures, which could
    /// not be sent, or for an interrupted restore, which the operator already knows about.
    pub(super) fn alarm_of_state(&self, problem: &Problem, knowledge: &Knowledge) -> Option<Alarm> {
        let job = self.jobs.iter().find(|job| problem.kind.is_of_job() && job.title() == problem.about);
        let (host, name) =
            (problem.host.as_ref().unwrap_or(&self.host), job.map_or(&problem.about, |job| &job.job));
        let (kind, matter, says) = match problem.kind {
            Kind::MassChange => {
                ("mass-change", "", format!("mass-change of {name}: contents were destroyed"))
            }
            Kind::DiskFailing => ("check", "/disk", format!("the disk of {name} may be failing")),
            Kind::DiskDue => ("check", "/turn", format!("a disk of {name} is due")),
            Kind::KitOutdated => ("kit", "", problem.text.clone()),
            Kind::LogArchive => ("wal", "/past", format!("the WAL of {name} needs attention")),
            _ => return None,
        };
        let loss = knowledge.losses.get(&problem.about).filter(|_| problem.kind == Kind::MassChange);
        let event = Event {
            is_lasting: true,
            details: loss
                .iter()
                .map(|loss| (LAST_SOUND.to_owned(), loss.sound.id.short().to_string()))
                .collect(),
            severity: if problem.kind == Kind::MassChange { Severity::Error } else { Severity::Warning },
            job: job.map(|job| job.job.clone()),
            text: loss.iter().fold(problem.message(), |text, loss| {
                format!(
                    "{text}\nTo get the files back: lifeboat restore {} --target DIR",
                    loss.sound.id.short()
                )
            }),
            ..Event::new(
                self.time,
                host,
                kind,
                Outcome::Notice,
                &format!("{name}{matter}"),
                format!("{host}: {says}"),
            )
        };
        Some(Alarm {
            event,
            repository: Some(job.map_or(name, |job| &job.repository).clone()),
            cadence: Cadence::Once,
        })
    }

    /// Attaches a failure that a run reported to the matching problem, or adds it as a new problem.
    pub(super) fn add_reported(&self, reported: &Reported, problems: &mut Vec<Problem>) {
        let Reported { event, about, repository, command } = reported.clone();
        if event.kind == SCHEDULE {
            return problems.push(reported.task_problem());
        }
        let job = self.jobs.iter().find(|job| job.title() == about && event.job.is_some());
        let is_late_drill = event.kind == "drill" && event.outcome == Outcome::Missed;
        let is_lag = event.outcome == Outcome::Degraded && !event.key.ends_with("/copies");
        let kind = if is_lag { Kind::Replicas } else { Kind::of_failed(&event.kind) };
        let is_it = |one: &Problem| match one.kind {
            _ if one.alarms.iter().any(|alarm| alarm.event.key == event.key) => true,
            Kind::Replicas if is_lag => one.about == *job.map_or(&about, |job| &job.repository),
            Kind::RecoverySlow | Kind::BackupOverdue => is_late_drill && one.about == about,
            Kind::CheckOverdue => event.kind == "check" && one.about == about,
            other => other == kind && kind != Kind::Other && one.about == about,
        };
        let alarm = Alarm { event: event.clone(), repository, cadence: Cadence::Once };
        if let Some(problem) = problems.iter_mut().find(|one| is_it(one)) {
            // The run's own event replaces the one generated from its record.
            problem.alarms.retain(|one| one.cadence != Cadence::Once || one.event.began.is_some());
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
        let problem = Problem::new(&about, text, command).of_kind(kind);
        problems.push(Problem { alarms: vec![alarm], occasion: Some(event.id.to_string()), ..problem });
    }

    /// The event that resolves `alarm`, whose problem is gone. It must not claim that a backup succeeded if the job was
    /// only muted.
    pub fn end_of(&self, alarm: &Event) -> Event {
        let is_it = |host: &str, job: &str| key("backup", host, job) == alarm.key;
        let (host, name) = (&alarm.host, alarm.job.as_deref().unwrap_or("its data"));
        let succeeded = |job: &JobHealth| {
            job.backed_up.is_some() && is_it(if job.is_remote { &job.host } else { &self.host }, &job.job)
        };
        let title = match self.resting.iter().find(|one| is_it(&one.host, &one.job)) {
            _ if alarm.kind != "backup" => alarm.title.clone(),
            Some(resting) => format!("{host}: backup of {name} is no longer watched ({})", resting.rest),
            None if self.jobs.iter().any(succeeded) => format!("{host}: backup of {name} succeeded"),
            None if alarm.job.is_none() && self.jobs.iter().any(|job| job.host == *host) => {
                format!("{host}: it has reported to the repository")
            }
            None => format!("{host}: backup of {name} is no longer expected"),
        };
        let event = Event::new(self.time, host, &alarm.kind, Outcome::Ok, name, title);
        Event { key: alarm.key.clone(), job: alarm.job.clone(), ..event }
    }
}

impl Reported {
    /// The problem of a task that cannot start. If the task is not configured, no run can resolve the problem, so it
    /// can be acknowledged.
    fn task_problem(&self) -> Problem {
        let Self { event, about, repository, .. } = self.clone();
        let text = format!("{about}: {}", event.text.lines().next().unwrap_or_default());
        Problem {
            occasion: repository.is_none().then(|| event.id.to_string()),
            alarms: vec![Alarm { event, repository, cadence: Cadence::Once }],
            ..Problem::new(SCHEDULE, text, "lifeboat schedule install".into()).of_kind(Kind::ScheduleInactive)
        }
    }
}

impl Problem {
    /// The alarm text: the cause, the command to run, and what resolves the problem.
    fn message(&self) -> String {
        let end =
            self.acknowledgement().map_or_else(|| self.ends.into(), |command| format!("you run: {command}"));
        advice(&format!("{}\nThis stays open until {end}", self.text), &self.command)
    }
}
