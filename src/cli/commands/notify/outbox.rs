//! `lifeboat notify outbox`: shows undelivered and delivered events.

use std::fmt::Write as _;

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use engine::text::table::TextTable;
use engine::text::zone::Zone;
use engine::text::{escape, format};
use monitoring::notify::disabled::DisabledChannel;
use monitoring::notify::entry::{Delivery, DeliveryState, OutboxEntry};
use monitoring::notify::error::NotifyError;
use monitoring::notify::notifier::Notifier;
use operations::notify::Notifications;
use serde::Serialize;

use crate::cli::commands::notify::{OutboxAction, OutboxArgs};

fn event_row(entry: &OutboxEntry) -> impl Serialize {
    object! {
        event: &entry.event,
        action: entry.action.as_str(),
        state: delivery_state(entry),
        repeats: entry.repeats,
        resolved_by: entry.resolved.as_ref().map(|id| id.as_str()),
        acknowledged: &entry.acknowledged,
        deliveries: entry.deliveries.iter().map(delivery_row).collect::<Vec<_>>(),
        next_step: entry.next_step().map(|(_, due)| due),
    }
}

fn delivery_row(delivery: &Delivery) -> impl Serialize {
    object! {
        contact: delivery.contact.as_deref(),
        channels: delivery.route.iter().map(|hop| hop.channel.as_str()).collect::<Vec<_>>(),
        action: delivery.action.as_str(),
        state: delivery.state.as_str(),
        step: delivery.step,
        by: delivery.by.as_deref(),
        at: delivery.at,
        receipt: delivery.receipt.as_deref(),
        error: delivery.error.as_deref(),
        due: (delivery.state == DeliveryState::Pending).then_some(delivery.due),
    }
}

/// The event's state in one word: the worst of its deliveries.
fn delivery_state(entry: &OutboxEntry) -> &'static str {
    let has_state = |state: DeliveryState| entry.deliveries.iter().any(|one| one.state == state);
    let order =
        [DeliveryState::Failed, DeliveryState::InDoubt, DeliveryState::Pending, DeliveryState::Delivered];
    order.into_iter().find(|state| has_state(*state)).unwrap_or(DeliveryState::Dropped).as_str()
}

fn failed(error: NotifyError) -> Failure {
    let kind = error.kind();
    let failure = Failure::from_error(kind, &error);
    match error {
        NotifyError::NoEvent(_) => failure.hint("`lifeboat notify outbox --all` lists all events"),
        _ => failure,
    }
}

/// Prints one event.
pub(crate) fn print_document(context: &Context, entry: &OutboxEntry) -> CommandResult {
    context
        .output
        .document(&object! { schema: "lifeboat.notify-event/1", #[serde(flatten)] row: event_row(entry) })
}

pub(crate) fn run(args: &OutboxArgs, context: &Context) -> CommandResult {
    let notifications = Notifications::open(context)?;
    let notifier = notifications.notifier()?;
    let (count, new_state) = match &args.action {
        None => return list(args, context, &notifier),
        Some(OutboxAction::Show(arg)) => {
            let entry = notifier.status(&arg.event).map_err(failed)?;
            return show(context, &entry);
        }
        Some(OutboxAction::Retry(arg)) => {
            let entry = notifier.status(&arg.event).map_err(failed)?;
            (notifier.retry(&entry.event.id).map_err(failed)?, "due again")
        }
        Some(OutboxAction::Drop(arg)) => {
            let entry = notifier.status(&arg.event).map_err(failed)?;
            (notifier.drop_pending(&entry.event.id).map_err(failed)?, "cancelled")
        }
    };
    context
        .output
        .note(&format!("{} {new_state}", format::pluralize(count as u64, "delivery is", "deliveries are")));
    Ok(CommandOutcome::Done)
}

/// Channels that are disabled because the receiver wants no more messages.
fn disabled_channels(notifier: &Notifier<'_>) -> Result<Vec<DisabledChannel>, Failure> {
    let lookup =
        |name: &String| notifier.disabled.get(name, notifier.config.channels.get(name)?, notifier.secrets);
    Ok(notifier.disabled.names().map_err(failed)?.iter().filter_map(lookup).collect())
}

fn list(args: &OutboxArgs, context: &Context, notifier: &Notifier<'_>) -> CommandResult {
    let listing = notifier.outbox.list().map_err(failed)?;
    let disabled = disabled_channels(notifier)?;
    let is_shown = |entry: &&OutboxEntry| {
        let is_undelivered = |one: &Delivery| {
            matches!(one.state, DeliveryState::Pending | DeliveryState::Failed | DeliveryState::InDoubt)
        };
        args.all || entry.deliveries.iter().any(is_undelivered) || entry.is_open()
    };
    let shown: Vec<&OutboxEntry> = listing.entries.iter().filter(is_shown).collect();
    let damaged: Vec<String> =
        listing.damaged.iter().map(|(path, why)| format!("{}: {why}", escape::path(path))).collect();
    if context.output.json {
        let row = |one: &DisabledChannel| object! { channel: one.channel.clone(), since: one.since, why: one.why.clone() };
        let disabled: Vec<_> = disabled.iter().map(row).collect();
        return context.output.document(&object! {
            schema: "lifeboat.notify-outbox/1",
            events: shown.into_iter().map(event_row).collect::<Vec<_>>(),
            disabled,
            damaged,
        });
    }
    let zone = Zone::default();
    let mut table = TextTable::from_header("EVENT  TIME  DELIVERY  STATUS  REACHED  TITLE…");
    for entry in &shown {
        let delivered = entry.deliveries.iter().filter(|one| one.state == DeliveryState::Delivered).count();
        table.add_row([
            entry.event.id.to_string(),
            zone.format_time(entry.event.time.seconds),
            delivery_state(entry).into(),
            event_status(entry).into(),
            format!("{delivered} of {}", entry.deliveries.len()),
            entry.event.title.clone(),
        ]);
    }
    if shown.is_empty() {
        context.output.note("nothing is waiting to be sent");
    } else {
        context.output.table(&table)?;
    }
    for one in &disabled {
        context.output.warn(&escape::text(&format!(
            "channel {} is disabled since {} because it {}; `lifeboat notify test {}` enables it again if it \
             works",
            one.channel,
            zone.format_time(one.since.seconds),
            one.why,
            escape::shell(&one.channel)
        )));
    }
    damaged.iter().for_each(|one| context.output.warning(one));
    Ok(CommandOutcome::Done)
}

fn event_status(entry: &OutboxEntry) -> &'static str {
    match (entry.is_open(), entry.acknowledged.is_empty()) {
        (true, true) => "open",
        (true, false) => "acknowledged",
        (false, _) if entry.resolved.is_some() => "resolved",
        (false, _) => "",
    }
}

fn show(context: &Context, entry: &OutboxEntry) -> CommandResult {
    if context.output.json {
        return print_document(context, entry);
    }
    let zone = Zone::default();
    let event = &entry.event;
    let mut text = String::new();
    // Writing to a string cannot fail.
    let mut write_field = |name: &str, value: &str| {
        let _ = writeln!(text, "{name:<13}{}", escape::text(value));
    };
    write_field("event", event.id.as_str());
    write_field("title", &event.title);
    write_field("kind", &format!("{} {} ({})", event.kind, event.outcome.as_str(), event.severity.as_str()));
    write_field("key", &event.key);
    write_field("time", &zone.format_time(event.time.seconds));
    if entry.repeats > 0 {
        write_field(
            "repeated",
            &format!(
                "{}, last at {}",
                format::pluralize(entry.repeats, "time", "times"),
                zone.format_time(entry.last.seconds)
            ),
        );
    }
    if let Some(id) = &entry.resolved {
        write_field("resolved by", id.as_str());
    }
    for ack in &entry.acknowledged {
        let note = ack.note.as_ref().map(|note| format!(": {note}")).unwrap_or_default();
        write_field(
            "acknowledged",
            &format!("by {} at {} ({}){note}", ack.by, zone.format_time(ack.time.seconds), ack.via),
        );
    }
    if let Some((_, due)) = entry.next_step() {
        write_field("next step", &format!("at {} unless somebody acknowledges", zone.format_time(due)));
    }
    for delivery in &entry.deliveries {
        let channels: Vec<&str> = delivery.route.iter().map(|hop| hop.channel.as_str()).collect();
        let how = match (&delivery.by, delivery.state) {
            (Some(by), _) => format!("{} by {by}", delivery.state.as_str()),
            (None, DeliveryState::Pending) => format!("pending, due at {}", zone.format_time(delivery.due)),
            (None, state) => state.as_str().to_owned(),
        };
        write_field("sent to", &format!("{} ({}): {how}", delivery.recipient(), channels.join(", ")));
        if let Some(error) = delivery.error.as_ref().filter(|_| delivery.state != DeliveryState::Delivered) {
            write_field("", error);
        }
        if let Some(why) = delivery.rejected_addresses() {
            write_field("but not to", why);
        }
    }
    context.output.text(&text)
}
