//! One event in the outbox, with its recipients and the state of each delivery.
//!
//! An entry is the only record of an event and its messages. Before a message is sent, its delivery gets a
//! *claim*. If a claim has no result and its process has died, the message may or may not have been sent.

use engine::base::hex;
use engine::base::time::Timestamp;
use engine::crypto::derive::random_bytes;
use serde::{Deserialize, Serialize};

use crate::notify::event::{AlertAction, EventId, NotifyEvent};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DeliveryState {
    Pending,
    /// A channel accepted the message.
    Delivered,
    /// A channel may or may not have accepted the message, and no other is left to try.
    InDoubt,
    /// No channel accepted the message.
    Failed,
    /// Withdrawn, for example because the problem was resolved before the message was sent.
    Dropped,
}

impl DeliveryState {
    pub fn as_str(self) -> &'static str {
        match self {
            DeliveryState::Pending => "pending",
            DeliveryState::Delivered => "delivered",
            DeliveryState::InDoubt => "in-doubt",
            DeliveryState::Failed => "failed",
            DeliveryState::Dropped => "dropped",
        }
    }
}

/// Identifies the process that is currently sending a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryClaim {
    /// The channel: an index into the route.
    pub channel: usize,
    pub time: Timestamp,
    pub pid: u32,
    /// The boot id, because PIDs are reused after a reboot.
    pub boot: String,
}

/// A channel on a recipient's route.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteHop {
    pub channel: String,
    #[serde(default)]
    pub attempts: u32,
    /// The reason, if this channel can no longer be used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
    /// Whether the message may already have been sent through this channel.
    #[serde(default)]
    pub in_doubt: bool,
    /// The channel's addresses that received the message, if some did not.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reached: Vec<String>,
}

/// One message to one recipient.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery {
    /// The contact; `None` if the channel itself is the recipient.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contact: Option<String>,
    /// Whether the message reports a problem, resolves one, or neither.
    pub action: AlertAction,
    /// Channels, in order of preference.
    pub route: Vec<RouteHop>,
    pub state: DeliveryState,
    /// When the next attempt is due: seconds since 1970.
    pub due: i64,
    pub made: i64,
    /// The escalation step that created this delivery, counted from 0.
    #[serde(default)]
    pub step: usize,
    /// The channel that accepted the message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
    /// The id that the channel assigned to the message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub receipt: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The number of failed rounds through the whole route.
    #[serde(default)]
    pub rounds: u32,
    /// The next channel to try in this round.
    #[serde(default)]
    pub next: usize,
    /// The key of the message that reported the problem to the same recipient.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answers: Option<String>,
    /// The process that is sending now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub claim: Option<DeliveryClaim>,
}

impl Delivery {
    /// A delivery that will be due at `due`.
    pub(crate) fn new(
        contact: Option<&str>,
        action: AlertAction,
        channels: &[String],
        now: i64,
        due: i64,
    ) -> Self {
        let hop = |name: &String| RouteHop { channel: name.clone(), ..RouteHop::default() };
        Self {
            contact: contact.map(str::to_owned),
            action,
            route: channels.iter().map(hop).collect(),
            state: DeliveryState::Pending,
            due,
            made: now,
            step: 0,
            by: None,
            at: None,
            receipt: None,
            error: None,
            rounds: 0,
            next: 0,
            answers: None,
            claim: None,
        }
    }

    /// Whether all attempts have ended without a channel confirming the message.
    pub fn is_undelivered(&self) -> bool {
        matches!(self.state, DeliveryState::Failed | DeliveryState::InDoubt)
    }

    /// The addresses that were refused although others got the message, with the reasons.
    pub fn rejected_addresses(&self) -> Option<&str> {
        self.route.iter().find(|hop| Some(&hop.channel) == self.by.as_ref())?.refused.as_deref()
    }

    /// The recipient's name, for display.
    pub fn recipient(&self) -> &str {
        let first = || self.route.first().map_or("nobody", |hop| hop.channel.as_str());
        self.contact.as_deref().unwrap_or_else(first)
    }
}

/// An escalation in progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EscalationState {
    /// The steps after the first.
    pub steps: Vec<QueuedEscalationStep>,
    pub next: usize,
    /// When the next step is due, in seconds since 1970.
    pub due: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueuedEscalationStep {
    /// Names of contacts and channels.
    pub to: Vec<String>,
    /// How long the recipients have to acknowledge, in seconds.
    pub ack_within: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acknowledgement {
    pub by: String,
    pub time: Timestamp,
    /// How the acknowledgement arrived: `command`, `ntfy` or `link`.
    pub via: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// One event with everything known about it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutboxEntry {
    pub version: u32,
    pub event: NotifyEvent,
    /// Whether the event reported a problem, resolved one, or neither.
    pub action: AlertAction,
    /// The event that reported the problem, if this one resolves it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trigger: Option<NotifyEvent>,
    /// Earlier events about the same problem, which this event resolves or replaces.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub closes: Vec<EventId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolved: Option<EventId>,
    pub deliveries: Vec<Delivery>,
    /// Escalations in progress.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ladders: Vec<EscalationState>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub acknowledged: Vec<Acknowledgement>,
    /// The secret needed to acknowledge the event remotely.
    pub token: String,
    /// How many times the event recurred without being reported again.
    #[serde(default)]
    pub repeats: u64,
    /// When the event last occurred.
    pub last: Timestamp,
    /// How many times in a row the problem has recurred soon after being resolved.
    #[serde(default)]
    pub returns: u32,
    /// For the resolution of a flapping problem: when it takes effect, in seconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub calm_at: Option<i64>,
    /// Identifies the configuration that raised the event.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub origin: String,
}

/// An event further in the future than this implies a wrong clock; normal skew is only seconds.
const CLOCK_TOLERANCE_SECONDS: i64 = 3600;
/// An upper bound on delays: quiet hours, retry delays and acknowledgement timeouts are all shorter.
const DUE_MAX_SECONDS: i64 = 31 * 86_400;

/// The only version of the format.
pub(crate) const VERSION: u32 = 1;

impl OutboxEntry {
    /// An entry without recipients.
    pub fn new(event: NotifyEvent, action: AlertAction) -> Self {
        let token: [u8; 12] = random_bytes();
        Self {
            version: VERSION,
            last: event.time,
            event,
            action,
            trigger: None,
            closes: Vec::new(),
            resolved: None,
            deliveries: Vec::new(),
            ladders: Vec::new(),
            acknowledged: Vec::new(),
            token: hex::encode(&token),
            repeats: 0,
            returns: 0,
            calm_at: None,
            origin: String::new(),
        }
    }

    /// The idempotency key of a delivery: unique to its message, and unchanged across retries.
    pub(crate) fn message_key(&self, delivery: usize) -> String {
        format!("{}.{delivery}", self.event.id)
    }

    /// Describes who else was notified of the problem, before or together with delivery `index`.
    pub(crate) fn describe_other_recipients(&self, index: usize) -> String {
        let delivery = &self.deliveries[index];
        if delivery.action != AlertAction::Trigger {
            return String::new();
        }
        let others = self.deliveries.iter().enumerate().filter(|(other, one)| {
            *other != index && one.action == AlertAction::Trigger && one.step <= delivery.step
        });
        let describe = |one: &Delivery| match (one.state, one.step < delivery.step) {
            (DeliveryState::Failed, _) => format!("{} could not be reached.\n", one.recipient()),
            (_, true) => {
                format!(
                    "{} did not respond within {} min.\n",
                    one.recipient(),
                    (delivery.made - one.made) / 60
                )
            }
            (_, false) => format!("{} is notified as well.\n", one.recipient()),
        };
        let others_text: String = others.map(|(_, one)| describe(one)).collect();
        if others_text.is_empty() { others_text } else { others_text + "\n" }
    }

    /// Whether this entry reports an unresolved problem.
    pub fn is_open(&self) -> bool {
        self.action == AlertAction::Trigger && self.resolved.is_none()
    }

    /// Corrects times written while the clock was ahead, which would delay messages; true if there were any.
    pub(crate) fn correct_clock(&mut self, now: Timestamp) -> bool {
        let mut is_changed = false;
        for time in [&mut self.event.time, &mut self.last] {
            if time.seconds > now.seconds + CLOCK_TOLERANCE_SECONDS {
                (*time, is_changed) = (now, true);
            }
        }
        let pending = self.deliveries.iter_mut().filter(|one| one.state == DeliveryState::Pending);
        let due_times = pending
            .map(|one| &mut one.due)
            .chain(self.ladders.iter_mut().map(|escalation_state| &mut escalation_state.due))
            .chain(&mut self.calm_at);
        for due in due_times {
            if *due > now.seconds + DUE_MAX_SECONDS {
                (*due, is_changed) = (now.seconds, true);
            }
        }
        is_changed
    }

    pub(crate) fn is_pending(&self) -> bool {
        self.deliveries.iter().any(|one| one.state == DeliveryState::Pending) || self.next_step().is_some()
    }

    /// The index and due time of the escalation whose next step comes first.
    pub fn next_step(&self) -> Option<(usize, i64)> {
        if !self.acknowledged.is_empty() || self.resolved.is_some() {
            return None;
        }
        let unfinished = self
            .ladders
            .iter()
            .enumerate()
            .filter(|(_, escalation_state)| escalation_state.next < escalation_state.steps.len());
        unfinished.map(|(index, escalation_state)| (index, escalation_state.due)).min_by_key(|(_, due)| *due)
    }
}
