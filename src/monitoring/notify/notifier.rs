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

use crate::notify::channel::Secrets;
use crate::notify::disabled::DisabledChannels;
use crate::notify::entry::{Acknowledgement, Delivery, Entry, State};
use crate::notify::error::NotifyError;
use crate::notify::event::{Action, Event, EventId, Outcome};
use crate::notify::model::{Directory, Named, Rule};
use crate::notify::outbox::Outbox;
use crate::notify::route::{Route, RoutingKey, seconds};

pub struct Notifier<'a> {
    /// The configured channels and recipients.
    pub directory: &'a Directory,
    pub outbox: Outbox,
    pub clock: &'a dyn Clock,
    pub secrets: &'a dyn Secrets,
    /// Channels whose receiver wants no more messages.
    pub disabled: DisabledChannels,
    /// Identifies the configuration, because several may share an outbox.
    pub origin: String,
    /// When each rate-limited channel accepts the next message.
    pub(super) turns: Mutex<BTreeMap<String, Instant>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Raised {
    /// The event was queued in the outbox for this many recipients.
    Queued(EventId, usize),
    /// The problem was already reported by the given event.
    Repeated(EventId),
    /// No rule applies to the event.
    Nobody,
}

impl<'a> Notifier<'a> {
    /// A notifier with the outbox in the state directory `state`.
    pub fn open(
        state: &Path,
        directory: &'a Directory,
        clock: &'a dyn Clock,
        secrets: &'a dyn Secrets,
    ) -> Result<Self, NotifyError> {
        Ok(Self {
            directory,
            outbox: Outbox::open(state)?,
            clock,
            secrets,
            disabled: DisabledChannels::of(state),
            origin: String::new(),
            turns: Mutex::default(),
        })
    }

    pub fn now(&self) -> Timestamp {
        self.clock.now()
    }

    /// Raises an event for the recipients in `rules`. The event is durable when this returns.
    pub fn raise(&self, event: Event, rules: &[&Rule]) -> Result<Raised, NotifyError> {
        let now = self.now().seconds;
        self.outbox.correct_clock(self.now())?;
        let _lock = self.outbox.lock()?;
        let mut entries = self.outbox.list()?.entries;
        if event.is_problem() {
            self.reopen(&mut entries, &event.key)?;
        }
        let open = open_matters(&entries, &event.key);
        let newest = open.last().copied();
        let rules: Vec<&Rule> = rules.iter().copied().filter(|rule| wants(rule, &event)).collect();
        let is_told = event.is_problem()
            && newest.is_some_and(|open| {
                let age = now.saturating_sub(open.event.time.seconds);
                event.severity <= open.event.severity
                    && (age < seconds(self.directory.repeat_after) || !open.acknowledged.is_empty())
                    && !self.reached_nobody(open)
                    && !event.is_news_after(&open.event)
            });
        let action = match event.outcome {
            _ if is_told => Action::Notice,
            _ if event.is_problem() => Action::Trigger,
            Outcome::Ok if newest.is_some() => Action::Resolve,
            _ => Action::Notice,
        };
        let mut entry = Entry { origin: self.origin.clone(), ..Entry::new(event, action) };
        self.damp(&mut entry, newest, &entries);
        let mut route = Route::default();
        if action == Action::Resolve {
            self.answer(&open, &mut entry)?;
            route = Route::skipping_recipients(&entry.deliveries);
        }
        for rule in &rules {
            self.apply(rule, &entry, is_told, &mut route);
        }
        entry.deliveries.append(&mut route.deliveries);
        entry.ladders = route.ladders;
        self.settle(entry, &open, is_told)
    }

    /// Whether an alert has failed permanently. Monitors count only if there is no other recipient.
    pub fn reached_nobody(&self, entry: &Entry) -> bool {
        let (monitors, others): (Vec<_>, Vec<_>) =
            entry.deliveries.iter().partition(|one| self.gets_all(one.recipient()));
        let recipients = if others.is_empty() { monitors } else { others };
        entry.acknowledged.is_empty()
            && entry.next_step().is_none()
            && recipients.into_iter().all(Delivery::is_lost)
    }

    /// Whether `name` is a channel with `every`.
    fn gets_all(&self, name: &str) -> bool {
        matches!(self.directory.find(name), Some(Named::Channel(channel)) if channel.every)
    }

    /// Writes the new entry, then marks older entries for the same problem as resolved or replaced.
    fn settle(&self, mut entry: Entry, open: &[&Entry], is_told: bool) -> Result<Raised, NotifyError> {
        let told = Raised::Queued(entry.event.id.clone(), entry.deliveries.len());
        let goes_on = open.first().map(|first| first.trigger.clone().unwrap_or(first.event.clone()));
        if matches!(entry.action, Action::Trigger | Action::Resolve) {
            entry.trigger = goes_on;
            entry.closes = open.iter().map(|one| one.event.id.clone()).collect();
        }
        let ends_something = entry.action == Action::Resolve;
        if !entry.deliveries.is_empty() || ends_something {
            self.outbox.save(&entry)?;
        }
        if is_told {
            let Some(newest) = open.last() else { return Ok(told) };
            let mut newest = (*newest).clone();
            newest.repeats += 1;
            newest.last = entry.event.time;
            self.outbox.save(&newest)?;
            return Ok(Raised::Repeated(newest.event.id));
        }
        if entry.deliveries.is_empty() && !ends_something {
            return Ok(Raised::Nobody);
        }
        for older in open.iter().filter(|_| !entry.closes.is_empty()) {
            let mut older = (*older).clone();
            older.resolved = Some(entry.event.id.clone());
            if ends_something && entry.calm_at.is_none() {
                older.deliveries.iter_mut().filter(|one| is_held(one)).for_each(|one| {
                    one.state = State::Dropped;
                });
            }
            self.outbox.save(&older)?;
        }
        Ok(if entry.deliveries.is_empty() { Raised::Nobody } else { told })
    }

    /// Adds a resolution message for everyone who was notified of the problem.
    fn answer(&self, open: &[&Entry], entry: &mut Entry) -> Result<(), NotifyError> {
        let now = self.now().seconds;
        let mut seen = BTreeSet::new();
        for older in open.iter().rev() {
            for (index, told) in older.deliveries.iter().enumerate() {
                let reached = matches!(told.state, State::Delivered | State::InDoubt | State::Pending);
                if told.action != Action::Trigger || !reached || is_held(told) && entry.calm_at.is_none() {
                    continue;
                }
                let route: Vec<String> = match &told.by {
                    // Prefer the channel that delivered the original alert.
                    Some(by) => {
                        let others = told.route.iter().map(|hop| hop.channel.clone());
                        [by.clone()].into_iter().chain(others.filter(|name| name != by)).collect()
                    }
                    None => told.route.iter().map(|hop| hop.channel.clone()).collect(),
                };
                if !seen.insert((told.contact.clone(), route.first().cloned())) {
                    continue;
                }
                let calm = entry.calm_at.filter(|_| !self.gets_all(told.recipient()));
                let due = told.due.max(calm.unwrap_or(now));
                let mut delivery = Delivery::new(told.contact.as_deref(), Action::Resolve, &route, now, due);
                delivery.answers = Some(older.message_key(index));
                entry.deliveries.push(delivery);
            }
        }
        Ok(())
    }

    fn apply(&self, rule: &Rule, entry: &Entry, is_told: bool, route: &mut Route) {
        let outcome = entry.event.outcome;
        let routing_key = RoutingKey {
            action: if is_told { Action::Trigger } else { entry.action },
            severity: rule.severity.unwrap_or(entry.event.severity),
            now: self.now().seconds,
        };
        // A rule for failures also matches persistent notices, such as suspected ransomware.
        let is_asked =
            rule.on.contains(&outcome) || entry.event.is_lasting && rule.on.contains(&Outcome::Failed);
        let wants_it = is_asked && !is_told && entry.event.severity >= rule.min_severity;
        for name in &rule.to {
            if wants_it || self.gets_all(name) {
                route.add(self.directory, name, routing_key);
            }
        }
        let escalation = rule.escalation.as_ref().and_then(|name| self.directory.escalations.get(name));
        if let Some(escalation) = escalation.filter(|_| wants_it) {
            route.escalation(self.directory, escalation, routing_key);
        }
    }

    /// Sends an event to the recipients in `to`, regardless of rules. An event whose id is already in the
    /// outbox is not sent again. With `Action::Trigger`, the event can be acknowledged and escalated.
    pub fn send(
        &self,
        event: Event,
        action: Action,
        to: &[String],
        escalation: Option<&str>,
    ) -> Result<EventId, NotifyError> {
        if let Some(name) = self.directory.unknown(to).first() {
            return Err(NotifyError::Nobody((*name).to_owned()));
        }
        let _lock = self.outbox.lock()?;
        match self.outbox.load(&event.id) {
            Ok(_) => return Ok(event.id),
            Err(NotifyError::NoEvent(_)) => {}
            Err(error) => return Err(error),
        }
        let routing_key = RoutingKey { action, severity: event.severity, now: self.now().seconds };
        let mut route = Route::default();
        to.iter().for_each(|name| route.add(self.directory, name, routing_key));
        if let Some(name) = escalation {
            let found = self.directory.escalations.get(name);
            let escalation = found.ok_or_else(|| NotifyError::NoEscalation(name.to_owned()))?;
            route.escalation(self.directory, escalation, routing_key);
        }
        let mut entry = Entry::new(event, action);
        entry.deliveries = route.deliveries;
        entry.ladders = route.ladders;
        self.outbox.save(&entry)?;
        Ok(entry.event.id)
    }

    /// Finds an event's entry by id or id prefix.
    pub fn status(&self, id: &str) -> Result<Entry, NotifyError> {
        self.outbox.find(id)
    }

    /// Acknowledges an event, which stops its reminders, and its escalation both here and in incident services. If a
    /// reminder has replaced the event, the acknowledgement applies to the reminder.
    pub fn acknowledge(&self, id: &EventId, ack: Acknowledgement) -> Result<Entry, NotifyError> {
        let now = self.now().seconds;
        let event = self.outbox.load(id)?;
        let first = |entry: &Entry| entry.trigger.as_ref().unwrap_or(&entry.event).id.clone();
        let is_reminder =
            |one: &Entry| first(one) == first(&event) && one.event.severity <= event.event.severity;
        let current = self.unsettled()?.into_iter().rfind(is_reminder).map(|one| one.event.id);
        self.outbox.change(current.as_ref().unwrap_or(id), |entry| {
            let is_same = |one: &Acknowledgement| one.by == ack.by && one.via == ack.via;
            if entry.acknowledged.iter().any(is_same) {
                return;
            }
            if entry.acknowledged.is_empty() && entry.is_open() {
                self.notify_services(entry, Action::Acknowledge, now);
            }
            entry.acknowledged.push(ack);
        })
    }

    /// Closes a question without sending a message; services that manage incidents are updated.
    pub fn close(&self, id: &EventId) -> Result<Entry, NotifyError> {
        let now = self.now().seconds;
        self.outbox.change(id, |entry| {
            if !entry.is_open() {
                return;
            }
            self.notify_services(entry, Action::Resolve, now);
            entry.ladders.clear();
            entry.resolved = Some(entry.event.id.clone());
        })
    }

    /// Queues `action` for each incident service that accepted this event.
    fn notify_services(&self, entry: &mut Entry, action: Action, now: i64) {
        let is_incident =
            |hop: &str| self.directory.channels.get(hop).is_some_and(|channel| channel.kind.has_incidents());
        let took =
            |one: &Delivery| one.action == Action::Trigger && one.by.as_deref().is_some_and(is_incident);
        let all = entry.deliveries.iter().cloned().enumerate();
        let told: Vec<(usize, Delivery)> = all.filter(|(_, one)| took(one)).collect();
        for (index, one) in told {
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
        self.outbox.change(id, |entry| {
            for one in &mut entry.deliveries {
                let is_done = matches!(one.state, State::Delivered | State::Dropped);
                if is_done || one.claim.is_some() {
                    continue;
                }
                (one.state, one.due, one.made, one.next, one.rounds) = (State::Pending, now, now, 0, 0);
                one.route.iter_mut().for_each(|hop| (hop.refused, hop.attempts) = (None, 0));
                count += 1;
            }
        })?;
        Ok(count)
    }

    /// Cancels an event's escalation and pending deliveries.
    pub fn drop_pending(&self, id: &EventId) -> Result<usize, NotifyError> {
        let mut count = 0;
        self.outbox.change(id, |entry| {
            entry.ladders.clear();
            for one in entry.deliveries.iter_mut().filter(|one| one.state == State::Pending) {
                one.state = State::Dropped;
                count += 1;
            }
        })?;
        Ok(count)
    }
}

/// Whether the delivery is held for quiet hours and has never been attempted.
fn is_held(delivery: &Delivery) -> bool {
    delivery.state == State::Pending
        && delivery.due > delivery.made
        && delivery.claim.is_none()
        && delivery.route.iter().all(|hop| hop.attempts == 0 && !hop.in_doubt)
}

/// Entries of an unresolved problem, the oldest first.
fn open_matters<'e>(entries: &'e [Entry], key: &str) -> Vec<&'e Entry> {
    let closed: BTreeSet<&EventId> = entries.iter().flat_map(|entry| &entry.closes).collect();
    let of_key = entries.iter().filter(|entry| entry.event.key == key);
    of_key.filter(|entry| entry.is_open() && !closed.contains(&entry.event.id)).collect()
}

fn wants(rule: &Rule, event: &Event) -> bool {
    rule.events.is_empty() || rule.events.contains(&event.kind)
}
