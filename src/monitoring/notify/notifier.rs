//! Raises events: a problem is reported once, again after a while, and when it is resolved.
//!
//! The only state is the outbox. A recurring failure is counted, but reported again only after
//! `repeat_after` unless somebody has acknowledged it, if its severity rises, or if the last alert reached
//! nobody. Its resolution goes to the same recipients. Channels with `every` receive all events.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Mutex;
use std::time::Instant;

use engine::base::time::{Clock, Timestamp};

use crate::notify::channel::SecretResolver;
use crate::notify::disabled::DisabledChannels;
use crate::notify::entry::{Acknowledgement, Delivery, DeliveryState, OutboxEntry};
use crate::notify::error::NotifyError;
use crate::notify::event::{AlertAction, EventId, EventOutcome, NotifyEvent};
use crate::notify::model::{NamedRecipient, NotifyConfig, NotifyRule};
use crate::notify::outbox::Outbox;
use crate::notify::route::{DeliveryPlan, RoutingKey, seconds};

pub struct Notifier<'a> {
    /// The configured channels and recipients.
    pub config: &'a NotifyConfig,
    pub outbox: Outbox,
    pub clock: &'a dyn Clock,
    pub secrets: &'a dyn SecretResolver,
    /// Channels whose receiver wants no more messages.
    pub disabled: DisabledChannels,
    /// Identifies the configuration, because several may share an outbox.
    pub origin: String,
    /// When each rate-limited channel accepts the next message.
    pub(super) next_send_at: Mutex<BTreeMap<String, Instant>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RaiseResult {
    /// The event was queued in the outbox for this many recipients.
    Queued(EventId, usize),
    /// The problem was already reported by the given event.
    Repeated(EventId),
    /// No rule applies to the event.
    NoRecipients,
}

impl<'a> Notifier<'a> {
    /// A notifier with the outbox in the state directory `state`.
    pub fn open(
        state: &Path,
        config: &'a NotifyConfig,
        clock: &'a dyn Clock,
        secrets: &'a dyn SecretResolver,
    ) -> Result<Self, NotifyError> {
        Ok(Self {
            config,
            outbox: Outbox::open(state)?,
            clock,
            secrets,
            disabled: DisabledChannels::of(state),
            origin: String::new(),
            next_send_at: Mutex::default(),
        })
    }

    pub fn now(&self) -> Timestamp {
        self.clock.now()
    }

    /// Raises an event for the recipients in `rules`. The event is durable when this returns.
    pub fn raise(&self, event: NotifyEvent, rules: &[&NotifyRule]) -> Result<RaiseResult, NotifyError> {
        let now = self.now().seconds;
        self.outbox.correct_clock(self.now())?;
        let _lock = self.outbox.lock()?;
        let mut entries = self.outbox.list()?.entries;
        if event.is_problem() {
            self.reopen(&mut entries, &event.key)?;
        }
        let open = open_entries(&entries, &event.key);
        let newest = open.last().copied();
        let rules: Vec<&NotifyRule> =
            rules.iter().copied().filter(|rule| matches_kind(rule, &event)).collect();
        let is_repeat = event.is_problem()
            && newest.is_some_and(|open| {
                let age = now.saturating_sub(open.event.time.seconds);
                event.severity <= open.event.severity
                    && (age < seconds(self.config.repeat_after) || !open.acknowledged.is_empty())
                    && !self.reached_nobody(open)
                    && !event.is_new_loss_since(&open.event)
            });
        let action = match event.outcome {
            _ if is_repeat => AlertAction::Notice,
            _ if event.is_problem() => AlertAction::Trigger,
            EventOutcome::Ok if newest.is_some() => AlertAction::Resolve,
            _ => AlertAction::Notice,
        };
        let mut entry = OutboxEntry { origin: self.origin.clone(), ..OutboxEntry::new(event, action) };
        self.damp_flapping(&mut entry, newest, &entries);
        let mut route = DeliveryPlan::default();
        if action == AlertAction::Resolve {
            self.add_resolutions(&open, &mut entry)?;
            route = DeliveryPlan::skipping_recipients(&entry.deliveries);
        }
        for rule in &rules {
            self.apply_rule(rule, &entry, is_repeat, &mut route);
        }
        entry.deliveries.append(&mut route.deliveries);
        entry.ladders = route.escalations;
        self.save_entry(entry, &open, is_repeat)
    }

    /// Whether an alert has failed permanently. Monitors count only if there is no other recipient.
    pub fn reached_nobody(&self, entry: &OutboxEntry) -> bool {
        let (monitors, others): (Vec<_>, Vec<_>) =
            entry.deliveries.iter().partition(|one| self.receives_all(one.recipient()));
        let recipients = if others.is_empty() { monitors } else { others };
        entry.acknowledged.is_empty()
            && entry.next_step().is_none()
            && recipients.into_iter().all(Delivery::is_undelivered)
    }

    /// Whether `name` is a channel with `every`.
    fn receives_all(&self, name: &str) -> bool {
        matches!(self.config.find(name), Some(NamedRecipient::Channel(channel)) if channel.receives_all)
    }

    /// Writes the new entry, then marks older entries for the same problem as resolved or replaced.
    fn save_entry(
        &self,
        mut entry: OutboxEntry,
        open: &[&OutboxEntry],
        is_repeat: bool,
    ) -> Result<RaiseResult, NotifyError> {
        let notified = RaiseResult::Queued(entry.event.id.clone(), entry.deliveries.len());
        let first_event = open.first().map(|first| first.trigger.clone().unwrap_or(first.event.clone()));
        if matches!(entry.action, AlertAction::Trigger | AlertAction::Resolve) {
            entry.trigger = first_event;
            entry.closes = open.iter().map(|one| one.event.id.clone()).collect();
        }
        let is_resolution = entry.action == AlertAction::Resolve;
        if !entry.deliveries.is_empty() || is_resolution {
            self.outbox.save(&entry)?;
        }
        if is_repeat {
            let Some(newest) = open.last() else { return Ok(notified) };
            let mut newest = (*newest).clone();
            newest.repeats += 1;
            newest.last = entry.event.time;
            self.outbox.save(&newest)?;
            return Ok(RaiseResult::Repeated(newest.event.id));
        }
        if entry.deliveries.is_empty() && !is_resolution {
            return Ok(RaiseResult::NoRecipients);
        }
        for older in open.iter().filter(|_| !entry.closes.is_empty()) {
            let mut older = (*older).clone();
            older.resolved = Some(entry.event.id.clone());
            if is_resolution && entry.calm_at.is_none() {
                older.deliveries.iter_mut().filter(|one| is_held(one)).for_each(|one| {
                    one.state = DeliveryState::Dropped;
                });
            }
            self.outbox.save(&older)?;
        }
        Ok(if entry.deliveries.is_empty() { RaiseResult::NoRecipients } else { notified })
    }

    /// Adds a resolution message for everyone who was notified of the problem.
    fn add_resolutions(&self, open: &[&OutboxEntry], entry: &mut OutboxEntry) -> Result<(), NotifyError> {
        let now = self.now().seconds;
        let mut seen = BTreeSet::new();
        for older in open.iter().rev() {
            for (index, notified) in older.deliveries.iter().enumerate() {
                let reached = matches!(
                    notified.state,
                    DeliveryState::Delivered | DeliveryState::InDoubt | DeliveryState::Pending
                );
                if notified.action != AlertAction::Trigger
                    || !reached
                    || is_held(notified) && entry.calm_at.is_none()
                {
                    continue;
                }
                let route: Vec<String> = match &notified.by {
                    // Prefer the channel that delivered the original alert.
                    Some(by) => {
                        let others = notified.route.iter().map(|hop| hop.channel.clone());
                        [by.clone()].into_iter().chain(others.filter(|name| name != by)).collect()
                    }
                    None => notified.route.iter().map(|hop| hop.channel.clone()).collect(),
                };
                if !seen.insert((notified.contact.clone(), route.first().cloned())) {
                    continue;
                }
                let calm = entry.calm_at.filter(|_| !self.receives_all(notified.recipient()));
                let due = notified.due.max(calm.unwrap_or(now));
                let mut delivery =
                    Delivery::new(notified.contact.as_deref(), AlertAction::Resolve, &route, now, due);
                delivery.answers = Some(older.message_key(index));
                entry.deliveries.push(delivery);
            }
        }
        Ok(())
    }

    fn apply_rule(&self, rule: &NotifyRule, entry: &OutboxEntry, is_repeat: bool, route: &mut DeliveryPlan) {
        let outcome = entry.event.outcome;
        let routing_key = RoutingKey {
            action: if is_repeat { AlertAction::Trigger } else { entry.action },
            severity: rule.severity.unwrap_or(entry.event.severity),
            now: self.now().seconds,
        };
        // A rule for failures also matches persistent notices, such as suspected ransomware.
        let is_asked =
            rule.on.contains(&outcome) || entry.event.is_lasting && rule.on.contains(&EventOutcome::Failed);
        let wants_it = is_asked && !is_repeat && entry.event.severity >= rule.min_severity;
        for name in &rule.to {
            if wants_it || self.receives_all(name) {
                route.add(self.config, name, routing_key);
            }
        }
        let escalation = rule.escalation.as_ref().and_then(|name| self.config.escalations.get(name));
        if let Some(escalation) = escalation.filter(|_| wants_it) {
            route.escalation(self.config, escalation, routing_key);
        }
    }

    /// Sends an event to the recipients in `to`, regardless of rules. An event whose id is already in the
    /// outbox is not sent again. With `AlertAction::Trigger`, the event can be acknowledged and escalated.
    pub fn send(
        &self,
        event: NotifyEvent,
        action: AlertAction,
        to: &[String],
        escalation: Option<&str>,
    ) -> Result<EventId, NotifyError> {
        if let Some(name) = self.config.unknown_recipients(to).first() {
            return Err(NotifyError::NoRecipient((*name).to_owned()));
        }
        let _lock = self.outbox.lock()?;
        match self.outbox.load(&event.id) {
            Ok(_) => return Ok(event.id),
            Err(NotifyError::NoEvent(_)) => {}
            Err(error) => return Err(error),
        }
        let routing_key = RoutingKey { action, severity: event.severity, now: self.now().seconds };
        let mut route = DeliveryPlan::default();
        to.iter().for_each(|name| route.add(self.config, name, routing_key));
        if let Some(name) = escalation {
            let found = self.config.escalations.get(name);
            let escalation = found.ok_or_else(|| NotifyError::NoEscalation(name.to_owned()))?;
            route.escalation(self.config, escalation, routing_key);
        }
        let mut entry = OutboxEntry::new(event, action);
        entry.deliveries = route.deliveries;
        entry.ladders = route.escalations;
        self.outbox.save(&entry)?;
        Ok(entry.event.id)
    }

    /// Finds an event's entry by id or id prefix.
    pub fn status(&self, id: &str) -> Result<OutboxEntry, NotifyError> {
        self.outbox.find(id)
    }

    /// Acknowledges an event, which stops its reminders, and its escalation both here and in incident services. If a
    /// reminder has replaced the event, the acknowledgement applies to the reminder.
    pub fn acknowledge(&self, id: &EventId, ack: Acknowledgement) -> Result<OutboxEntry, NotifyError> {
        let now = self.now().seconds;
        let event = self.outbox.load(id)?;
        let first = |entry: &OutboxEntry| entry.trigger.as_ref().unwrap_or(&entry.event).id.clone();
        let is_reminder =
            |one: &OutboxEntry| first(one) == first(&event) && one.event.severity <= event.event.severity;
        let current = self.unresolved()?.into_iter().rfind(is_reminder).map(|one| one.event.id);
        self.outbox.update(current.as_ref().unwrap_or(id), |entry| {
            let is_same = |one: &Acknowledgement| one.by == ack.by && one.via == ack.via;
            if entry.acknowledged.iter().any(is_same) {
                return;
            }
            if entry.acknowledged.is_empty() && entry.is_open() {
                self.notify_services(entry, AlertAction::Acknowledge, now);
            }
            entry.acknowledged.push(ack);
        })
    }

    /// Closes a question without sending a message; services that manage incidents are updated.
    pub fn close(&self, id: &EventId) -> Result<OutboxEntry, NotifyError> {
        let now = self.now().seconds;
        self.outbox.update(id, |entry| {
            if !entry.is_open() {
                return;
            }
            self.notify_services(entry, AlertAction::Resolve, now);
            entry.ladders.clear();
            entry.resolved = Some(entry.event.id.clone());
        })
    }

    /// Queues `action` for each incident service that accepted this event.
    fn notify_services(&self, entry: &mut OutboxEntry, action: AlertAction, now: i64) {
        let is_incident =
            |hop: &str| self.config.channels.get(hop).is_some_and(|channel| channel.kind.has_incidents());
        let took =
            |one: &Delivery| one.action == AlertAction::Trigger && one.by.as_deref().is_some_and(is_incident);
        let all = entry.deliveries.iter().cloned().enumerate();
        let notified: Vec<(usize, Delivery)> = all.filter(|(_, one)| took(one)).collect();
        for (index, one) in notified {
            let channel = one.by.clone().unwrap_or_default();
            let mut more = Delivery::new(one.contact.as_deref(), action, &[channel], now, now);
            more.answers = Some(entry.message_key(index));
            entry.deliveries.push(more);
        }
    }

    /// Requeues an event's pending, failed and in-doubt deliveries on all their channels.
    pub fn retry(&self, id: &EventId) -> Result<usize, NotifyError> {
        let now = self.now().seconds;
        let mut count = 0;
        self.outbox.update(id, |entry| {
            for one in &mut entry.deliveries {
                let is_done = matches!(one.state, DeliveryState::Delivered | DeliveryState::Dropped);
                if is_done || one.claim.is_some() {
                    continue;
                }
                (one.state, one.due, one.made, one.next, one.rounds) =
                    (DeliveryState::Pending, now, now, 0, 0);
                one.route.iter_mut().for_each(|hop| (hop.refused, hop.attempts) = (None, 0));
                count += 1;
            }
        })?;
        Ok(count)
    }

    /// Cancels an event's escalation and pending deliveries.
    pub fn drop_pending(&self, id: &EventId) -> Result<usize, NotifyError> {
        let mut count = 0;
        self.outbox.update(id, |entry| {
            entry.ladders.clear();
            for one in entry.deliveries.iter_mut().filter(|one| one.state == DeliveryState::Pending) {
                one.state = DeliveryState::Dropped;
                count += 1;
            }
        })?;
        Ok(count)
    }
}

/// Whether the delivery is held for quiet hours and has never been attempted.
fn is_held(delivery: &Delivery) -> bool {
    delivery.state == DeliveryState::Pending
        && delivery.due > delivery.made
        && delivery.claim.is_none()
        && delivery.route.iter().all(|hop| hop.attempts == 0 && !hop.in_doubt)
}

/// Entries of an unresolved problem, the oldest first.
fn open_entries<'e>(entries: &'e [OutboxEntry], key: &str) -> Vec<&'e OutboxEntry> {
    let closed: BTreeSet<&EventId> = entries.iter().flat_map(|entry| &entry.closes).collect();
    let of_key = entries.iter().filter(|entry| entry.event.key == key);
    of_key.filter(|entry| entry.is_open() && !closed.contains(&entry.event.id)).collect()
}

fn matches_kind(rule: &NotifyRule, event: &NotifyEvent) -> bool {
    rule.events.is_empty() || rule.events.contains(&event.kind)
}
