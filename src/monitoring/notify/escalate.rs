//! Escalates events that nobody acknowledges, and fetches acknowledgements from channels.

use std::time::Duration;

use crate::notify::channel::{SendAttempt, ntfy};
use crate::notify::deliver::DeliveryStats;
use crate::notify::entry::{Acknowledgement, Delivery, OutboxEntry};
use crate::notify::error::NotifyError;
use crate::notify::event::{AlertAction, EventId};
use crate::notify::model::ChannelKind;
use crate::notify::notifier::Notifier;
use crate::notify::route::{DeliveryPlan, RoutingKey, seconds};

impl Notifier<'_> {
    /// Does everything that is due: acknowledgements, escalations, deliveries, and removing old entries.
    pub fn run(&self, budget: Duration) -> Result<DeliveryStats, NotifyError> {
        let deadline = self.clock.elapsed() + budget;
        self.outbox.correct_clock(self.now())?;
        let mut errors = self.fetch_acks(budget / 3)?;
        self.escalate()?;
        let mut stats = self.deliver(deadline.saturating_sub(self.clock.elapsed()))?;
        // If nobody in a step could be reached, escalate to the next step at once.
        while self.escalate()? > 0 {
            let second_round = self.deliver(deadline.saturating_sub(self.clock.elapsed()))?;
            stats.delivered += second_round.delivered;
            stats.failed += second_round.failed;
            stats.in_doubt += second_round.in_doubt;
            stats.pending = second_round.pending;
            errors.extend(second_round.errors);
        }
        stats.errors.splice(0..0, errors);
        // Without today's digest in the outbox, it would be sent again.
        let keep_min_seconds = if self.config.digest.is_some() { 25 * 3600 } else { 0 };
        self.outbox
            .remove_expired(self.now().seconds, seconds(self.config.keep_for).max(keep_min_seconds))?;
        Ok(stats)
    }

    /// Runs every escalation step that is due, and returns how many ran.
    fn escalate(&self) -> Result<usize, NotifyError> {
        let now = self.now().seconds;
        let mut count = 0;
        for entry in self.outbox.list()?.entries {
            if due_escalation(&entry, now).is_none() {
                continue;
            }
            self.outbox.update(&entry.event.id, |entry| {
                while let Some(index) = due_escalation(entry, now) {
                    self.run_escalation_step(entry, index, now);
                    count += 1;
                }
            })?;
        }
        Ok(count)
    }

    fn run_escalation_step(&self, entry: &mut OutboxEntry, index: usize, now: i64) {
        let escalation_state = &mut entry.ladders[index];
        let step = escalation_state.steps[escalation_state.next].clone();
        escalation_state.next += 1;
        let step_number = latest_step(entry) + 1;
        let routing_key = RoutingKey { action: AlertAction::Trigger, severity: entry.event.severity, now };
        let mut plan = DeliveryPlan::default();
        step.to.iter().for_each(|name| plan.add(self.config, name, routing_key));
        let due = plan.deliveries.iter().map(|one| one.due).max().unwrap_or(now);
        entry.ladders[index].due = due.saturating_add(step.ack_within);
        entry.ladders.extend(plan.escalations);
        for mut delivery in plan.deliveries {
            delivery.step = step_number;
            entry.deliveries.push(delivery);
        }
    }

    /// Fetches acknowledgements sent with ntfy buttons. Returns a message for each channel that failed.
    fn fetch_acks(&self, budget: Duration) -> Result<Vec<String>, NotifyError> {
        let mut errors = Vec::new();
        let entries = self.outbox.list()?.entries;
        let waiting: Vec<&OutboxEntry> =
            entries.iter().filter(|entry| entry.is_open() && entry.acknowledged.is_empty()).collect();
        let Some(since) = waiting.iter().map(|entry| entry.event.time.seconds).min() else {
            return Ok(errors);
        };
        for (name, channel) in &self.config.channels {
            if !matches!(channel.kind, ChannelKind::Ntfy { ack_topic: Some(_), .. }) {
                continue;
            }
            let attempt =
                SendAttempt { channel, secrets: self.secrets, timeout: channel.timeout.min(budget) };
            match ntfy::fetch_acks(&attempt, since.saturating_sub(60)) {
                Ok(acks) => {
                    for ack in acks {
                        self.apply_ack(&waiting, ack)?;
                    }
                }
                Err(verdict) => errors.extend(
                    verdict.error().map(|why| format!("cannot fetch acknowledgements from {name}: {why}")),
                ),
            }
        }
        Ok(errors)
    }

    fn apply_ack(&self, waiting: &[&OutboxEntry], ack: ntfy::NtfyAck) -> Result<(), NotifyError> {
        let matches_id = |entry: &&&OutboxEntry| entry.event.id.as_str() == ack.id;
        if let Some(entry) = waiting.iter().find(matches_id) {
            self.acknowledge_with_token(&entry.event.id, &ack.token, ack.by.as_deref(), "ntfy")?;
        }
        Ok(())
    }

    /// Acknowledges an event for somebody who has its token; `false` if the token is wrong.
    pub(crate) fn acknowledge_with_token(
        &self,
        id: &EventId,
        token: &str,
        by: Option<&str>,
        via: &str,
    ) -> Result<bool, NotifyError> {
        let entry = self.outbox.load(id)?;
        // Compare hashes, so that timing reveals nothing about the token.
        if blake3::hash(entry.token.as_bytes()) != blake3::hash(token.as_bytes()) {
            return Ok(false);
        }
        let by = by.unwrap_or("a recipient of the message").to_owned();
        self.acknowledge(id, Acknowledgement { by, time: self.now(), via: via.to_owned(), note: None })?;
        Ok(true)
    }
}

/// The escalation to advance, because its current step timed out or reached nobody.
fn due_escalation(entry: &OutboxEntry, now: i64) -> Option<usize> {
    let (index, due) = entry.next_step()?;
    if due <= now {
        return Some(index);
    }
    let last_step = latest_step(entry);
    let mut last_deliveries =
        entry.deliveries.iter().filter(|one| one.step == last_step && one.action == AlertAction::Trigger);
    (last_deliveries.clone().count() > 0 && last_deliveries.all(Delivery::is_undelivered)).then_some(index)
}

/// The number of the latest step. Steps are numbered across all of an event's escalations.
fn latest_step(entry: &OutboxEntry) -> usize {
    entry.deliveries.iter().map(|one| one.step).max().unwrap_or(0)
}
