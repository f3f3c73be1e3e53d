//! Turns names into deliveries: recipients, channels, times, and escalations.
//!
//! A contact's channels are tried one after another within one delivery, until one has reached the person.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::notify::entry::{Delivery, EscalationState, QueuedEscalationStep};
use crate::notify::event::{AlertAction, EventSeverity};
use crate::notify::model::{Contact, ContactGroup, Escalation, NamedRecipient, NotifyConfig};
use crate::notify::quiet::not_before;

/// The default time for a person on call to acknowledge.
pub const DEFAULT_ACK_TIMEOUT: Duration = Duration::from_secs(15 * 60);
/// Maximum steps in an escalation, including repeats.
const STEPS_MAX: usize = 1000;

/// The parts of an event that decide who is notified, and when.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RoutingKey {
    /// Whether the event reports a problem, resolves one, or neither.
    pub action: AlertAction,
    pub severity: EventSeverity,
    /// Seconds since 1970.
    pub now: i64,
}

/// A list of deliveries without duplicate recipients.
#[derive(Debug, Default)]
pub(crate) struct DeliveryPlan {
    pub deliveries: Vec<Delivery>,
    pub escalations: Vec<EscalationState>,
    seen_recipients: BTreeSet<String>,
}

impl DeliveryPlan {
    /// An empty plan that skips anyone who is already a recipient in `deliveries`.
    pub(crate) fn skipping_recipients(deliveries: &[Delivery]) -> Self {
        let seen = deliveries.iter().map(|one| one.recipient().to_owned()).collect();
        Self { seen_recipients: seen, ..Self::default() }
    }

    /// Adds the recipients that `name` refers to. An unknown name is ignored.
    pub(crate) fn add(&mut self, config: &NotifyConfig, name: &str, routing_key: RoutingKey) {
        match config.find(name) {
            Some(NamedRecipient::Contact(contact)) => self.push_contact(name, contact, routing_key),
            Some(NamedRecipient::Channel(_)) => self.push_channel(name, routing_key),
            Some(NamedRecipient::Group(group)) if group.is_on_call => {
                self.add_on_call(config, group, routing_key)
            }
            Some(NamedRecipient::Group(group)) => {
                group.members.iter().for_each(|member| self.add_contact(config, member, routing_key));
            }
            None => {}
        }
    }

    fn add_contact(&mut self, config: &NotifyConfig, name: &str, routing_key: RoutingKey) {
        if let Some(contact) = config.contacts.get(name) {
            self.push_contact(name, contact, routing_key);
        }
    }

    fn push_channel(&mut self, name: &str, routing_key: RoutingKey) {
        if self.seen_recipients.insert(name.to_owned()) {
            let channels = [name.to_owned()];
            self.deliveries.push(Delivery::new(
                None,
                routing_key.action,
                &channels,
                routing_key.now,
                routing_key.now,
            ));
        }
    }

    fn push_contact(&mut self, name: &str, contact: &Contact, routing_key: RoutingKey) {
        if !self.seen_recipients.insert(name.to_owned()) {
            return;
        }
        let due = not_before(&contact.quiet_hours, contact.zone, routing_key.severity, routing_key.now);
        let mut push = |channels: &[String]| {
            self.deliveries.push(Delivery::new(
                Some(name),
                routing_key.action,
                channels,
                routing_key.now,
                due,
            ));
        };
        if contact.uses_all_channels {
            contact.channels.chunks(1).for_each(push)
        } else {
            push(&contact.channels)
        }
    }

    /// Adds the contact currently on call, with the other members as escalation steps.
    fn add_on_call(&mut self, config: &NotifyConfig, group: &ContactGroup, routing_key: RoutingKey) {
        let order = call_order(group, routing_key.now);
        let Some((first, others)) = order.split_first() else { return };
        let first_index = self.deliveries.len();
        self.add_contact(config, first, routing_key);
        let ack_within = seconds(group.ack_within.unwrap_or(DEFAULT_ACK_TIMEOUT));
        let steps = others.iter().map(|name| QueuedEscalationStep { to: vec![name.clone()], ack_within });
        self.start_escalation(steps.collect(), ack_within, first_index, routing_key);
    }

    /// Adds the first step of an escalation, and keeps the others for later.
    pub(crate) fn add_escalation(
        &mut self,
        config: &NotifyConfig,
        escalation: &Escalation,
        routing_key: RoutingKey,
    ) {
        let rounds = usize::try_from(escalation.repeat_count).unwrap_or(0) + 1;
        let repeated_steps = escalation.steps.iter().cycle().take(escalation.steps.len() * rounds);
        let mut steps = repeated_steps.take(STEPS_MAX);
        let Some(first) = steps.next() else { return };
        let first_index = self.deliveries.len();
        first.to.iter().for_each(|name| self.add(config, name, routing_key));
        let steps = steps
            .map(|step| QueuedEscalationStep { to: step.to.clone(), ack_within: seconds(step.ack_within) });
        self.start_escalation(steps.collect(), seconds(first.ack_within), first_index, routing_key);
    }

    fn start_escalation(
        &mut self,
        steps: Vec<QueuedEscalationStep>,
        ack_within: i64,
        first_index: usize,
        routing_key: RoutingKey,
    ) {
        if routing_key.action == AlertAction::Trigger && !steps.is_empty() {
            // The acknowledgement timeout starts when quiet hours end.
            let due =
                self.deliveries[first_index..].iter().map(|one| one.due).max().unwrap_or(routing_key.now);
            self.escalations.push(EscalationState { steps, next: 0, due: due.saturating_add(ack_within) });
        }
    }
}

/// The members of a group, beginning with the one on call at `now`.
pub fn call_order(group: &ContactGroup, now: i64) -> Vec<String> {
    let mut order = group.members.clone();
    if let (Some(every), false) = (group.rotate_every, order.is_empty()) {
        let rotation_count = now.saturating_sub(group.rotate_from).div_euclid(seconds(every).max(1));
        let first = rotation_count.rem_euclid(order.len() as i64);
        order.rotate_left(usize::try_from(first).unwrap_or(0));
    }
    order
}

pub fn seconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_secs()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notify::fixture::directory;

    const NOW: RoutingKey =
        RoutingKey { action: AlertAction::Trigger, severity: EventSeverity::Error, now: 1_767_312_000 };

    fn told(route: &DeliveryPlan) -> Vec<(&str, Vec<&str>)> {
        let names = |one: &'_ Delivery| one.route.len();
        assert!(route.deliveries.iter().all(|one| names(one) > 0));
        let channels = |one| -> Vec<&str> {
            let one: &Delivery = one;
            one.route.iter().map(|hop| hop.channel.as_str()).collect()
        };
        route.deliveries.iter().map(|one| (one.recipient(), channels(one))).collect()
    }

    #[test]
    fn names_stand_for_people_groups_and_channels_and_nobody_is_told_twice() {
        let config = directory();
        let mut route = DeliveryPlan::default();
        for name in ["anna", "all", "hook", "hook", "nobody"] {
            route.add(&config, name, NOW);
        }
        let expected = vec![
            ("anna", vec!["hook", "backup"]),
            ("ben", vec!["backup"]),
            ("cleo", vec!["hook"]),
            ("cleo", vec!["backup"]),
            ("hook", vec!["hook"]),
        ];
        assert_eq!(told(&route), expected);
        assert!(route.escalations.is_empty());
    }

    #[test]
    fn on_call_asks_one_after_the_other_and_turns_with_time() {
        let config = directory();
        let mut route = DeliveryPlan::default();
        route.add(&config, "oncall", NOW);
        assert_eq!(told(&route), [("anna", vec!["hook", "backup"])]);
        assert_eq!(route.escalations[0].steps.len(), 2);
        assert_eq!(route.escalations[0].due, NOW.now + 600);
        let week = 7 * 24 * 3600;
        let group = ContactGroup {
            members: vec!["a".into(), "b".into(), "c".into()],
            rotate_every: Some(Duration::from_secs(week)),
            rotate_from: 1000,
            ..ContactGroup::default()
        };
        let week = week as i64;
        for (now, first) in
            [(1000, "a"), (999 + week, "a"), (1000 + week, "b"), (1000 + 2 * week, "c"), (999, "c")]
        {
            assert_eq!(call_order(&group, now)[0], first, "{now}");
        }
    }

    #[test]
    fn escalations_go_on_step_by_step_and_begin_again_as_often_as_they_say() {
        let config = directory();
        let mut route = DeliveryPlan::default();
        route.add_escalation(&config, &config.escalations["site"], NOW);
        assert_eq!(told(&route), [("anna", vec!["hook", "backup"])]);
        let steps: Vec<&str> = route.escalations[0].steps.iter().map(|step| step.to[0].as_str()).collect();
        assert_eq!(steps, ["ben", "anna", "ben"]);
        let mut route = DeliveryPlan::default();
        let notice = RoutingKey { action: AlertAction::Notice, ..NOW };
        route.add_escalation(&config, &config.escalations["site"], notice);
        assert!(route.escalations.is_empty());
    }
}
