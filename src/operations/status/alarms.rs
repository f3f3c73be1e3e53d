//! Reconciles notifications with the list of open problems: raises alarms for listed problems, and resolves the others.

use std::collections::{BTreeMap, BTreeSet};

use context::Context;
use context::exit::Failure;
use monitoring::health::kind::ProblemKind;
use monitoring::health::report::{Alarm, AlarmCadence, HealthProblem, HealthReport};
use monitoring::notify::entry::OutboxEntry;
use monitoring::notify::event::{EventId, EventOutcome, NotifyEvent};
use monitoring::notify::notifier::{Notifier, RaiseResult};
use monitoring::notify::route::seconds;

use crate::notify::{self, Notifications};
use crate::status::health;

pub struct AlarmSync<'a> {
    context: &'a Context,
    notifications: &'a Notifications,
    notifier: Notifier<'a>,
    /// The open outbox entries, by problem key.
    open_alerts: BTreeMap<String, OutboxEntry>,
}

impl<'a> AlarmSync<'a> {
    /// Call this before computing the health report, so that an alarm from a run that ends in between is not wrongly
    /// resolved.
    pub fn open(context: &'a Context, notifications: &'a Notifications) -> Result<Self, Failure> {
        let notifier = notifications.notifier()?;
        let open = notifier.outbox.list()?.entries.into_iter().filter(OutboxEntry::is_open);
        Ok(Self {
            context,
            notifications,
            notifier,
            open_alerts: open.map(|one| (one.event.key.clone(), one)).collect(),
        })
    }

    pub fn reconcile(&self, health: &HealthReport) -> Result<(), Failure> {
        health.problems.iter().try_for_each(|problem| self.raise(problem).map(drop))?;
        let listed: BTreeSet<&String> =
            health.problems.iter().flat_map(|one| &one.alarms).map(|one| &one.event.key).collect();
        // Earlier releases did not add failed runs to the list, so only the next run can resolve their alarms.
        let is_own = |entry: &&OutboxEntry| {
            entry.origin == self.notifier.origin || entry.origin.is_empty() && entry.event.began.is_none()
        };
        let notified = self.open_alerts.values().filter(is_own).map(|entry| &entry.event);
        let goals: BTreeMap<String, _> = health.goals().into_iter().map(|goal| (goal.key(), goal)).collect();
        for event in notified.filter(|event| !event.is_one_off() && !listed.contains(&event.key)) {
            match goals
                .get(&event.key)
                .filter(|goal| event.outcome == EventOutcome::Missed && !goal.is_missed)
            {
                Some(goal) => self.send(&health.alarm_of_goal(goal), goal.other.is_some())?,
                None => self.notifier.raise(health.resolution_of(event), &[])?,
            };
        }
        Ok(())
    }

    fn raise(&self, problem: &HealthProblem) -> Result<RaiseResult, Failure> {
        let is_recent = |entry: &OutboxEntry| {
            let age = self.notifier.now().seconds - entry.event.time.seconds;
            age < seconds(self.notifier.config.repeat_after) && !self.notifier.reached_nobody(entry)
        };
        let is_due = |alarm: &&Alarm| match alarm.cadence {
            AlarmCadence::Deferred => false,
            AlarmCadence::Once => self.open_alerts.get(&alarm.event.key).is_none_or(|it| {
                it.acknowledged.is_empty() && !is_recent(it) || alarm.event.is_new_loss_since(&it.event)
            }),
            AlarmCadence::Always => true,
        };
        problem
            .alarms
            .iter()
            .filter(is_due)
            .try_fold(RaiseResult::NoRecipients, |_, alarm| self.send(alarm, problem.host.is_some()))
    }

    fn send(&self, alarm: &Alarm, is_other_host: bool) -> Result<RaiseResult, Failure> {
        let (job, repository) = (alarm.event.job.as_ref(), alarm.repository.as_ref());
        let rules_for = |job| notify::rules(self.context, self.notifications, job, repository);
        // The rules of a job with the same name are the last resort: they may feed this machine's heartbeat.
        let general_rules = rules_for(None)?;
        let rules = if is_other_host && !general_rules.is_empty() { general_rules } else { rules_for(job)? };
        let mut event = NotifyEvent {
            id: EventId::random(),
            time: self.notifier.now(),
            began: None,
            ..alarm.event.clone()
        };
        event.details.remove("run");
        Ok(self.notifier.raise(event, &rules.iter().collect::<Vec<_>>())?)
    }
}

/// Raises this machine's problems of one `kind` now, for a command that has just found one.
pub fn raise(context: &Context, kind: ProblemKind) {
    let raised = Notifications::open(context).and_then(|notifications| {
        if !notifications.config.channels.is_empty() {
            let alarms = AlarmSync::open(context, &notifications)?;
            for problem in health::health_report(context, false)?
                .problems
                .iter()
                .filter(|it| it.kind == kind && it.host.is_none())
            {
                notify::await_delivery(context, alarms.raise(problem));
            }
        }
        Ok(())
    });
    raised.unwrap_or_else(|failure| notify::report_failure(context, &failure));
}
