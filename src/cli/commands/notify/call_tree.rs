//! `lifeboat notify call-tree`: drills the contact list.

use std::thread;
use std::time::{Duration, Instant};

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::selection;
use engine::base::error_kind::ErrorKind;
use engine::text::table::TextTable;
use engine::text::{escape, format};
use monitoring::notify::entry::{DeliveryState, OutboxEntry};
use monitoring::notify::error::NotifyError;
use monitoring::notify::event::{AlertAction, EventId, EventOutcome, NotifyEvent};
use monitoring::notify::model::NamedRecipient;
use monitoring::notify::notifier::Notifier;
use operations::notify::Notifications;
use serde::Serialize;

use crate::cli::commands::notify::CallTreeArgs;

/// Interval between two checks for acknowledgements.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Serialize)]
struct ContactResponse {
    contact: String,
    event: String,
    reached: bool,
    by_channel: Option<String>,
    reached_after_seconds: Option<i64>,
    acknowledged: bool,
    acknowledged_by: Option<String>,
    via: Option<String>,
    acknowledged_after_seconds: Option<i64>,
    error: Option<String>,
}

pub(crate) fn run(args: &CallTreeArgs, context: &Context) -> CommandResult {
    let notifications = Notifications::open(context)?;
    let contacts = contacts(args, &notifications)?;
    let notifier = notifications.notifier()?;
    let interrupt = context.interrupt()?;
    let host = selection::event_host(context);
    let mut events: Vec<(String, EventId)> = Vec::new();
    for contact in contacts {
        let title = format!("Drill of the contact list of {host}");
        let mut event =
            NotifyEvent::new(notifier.now(), &host, "call-tree", EventOutcome::Notice, &contact, title);
        event.text.clone_from(&args.text);
        event.is_drill = true;
        let to = [contact.clone()];
        let id = notifier.send(event, AlertAction::Trigger, &to, None)?;
        let quoted_contact = escape::shell(&contact);
        context
            .output
            .note(&escape::text(&format!("{contact}: lifeboat notify ack {id} --by {quoted_contact}")));
        events.push((contact, id));
    }
    let started = Instant::now();
    loop {
        notifier.run(DELIVERY_TIMEOUT.min(args.wait.max(POLL_INTERVAL)))?;
        let entries = read(&notifier, &events)?;
        let all_acknowledged = entries.iter().all(|entry| !entry.acknowledged.is_empty());
        if all_acknowledged || started.elapsed() >= args.wait || interrupt.is_set() {
            break;
        }
        thread::sleep(POLL_INTERVAL.min(args.wait.saturating_sub(started.elapsed())));
    }
    let entries = read(&notifier, &events)?;
    let responses: Vec<ContactResponse> =
        events.iter().zip(&entries).map(|((contact, id), entry)| response_of(contact, id, entry)).collect();
    for (_, id) in &events {
        // The drill is over, so cancel its pending messages and resolve its events.
        notifier.drop_pending(id)?;
        notifier.outbox.update(id, |entry| entry.resolved = Some(id.clone()))?;
    }
    print_result(context, &responses, started.elapsed())?;
    match interrupt.is_set() {
        true => Err(Failure::new(ErrorKind::Interrupted, "interrupted; the report above is incomplete")),
        false if responses.iter().all(|one| one.acknowledged) => Ok(CommandOutcome::Done),
        false => Ok(CommandOutcome::Reported(ErrorKind::Objective)),
    }
}

/// Expands the named contacts and groups into a list without duplicates.
fn contacts(args: &CallTreeArgs, notifications: &Notifications) -> Result<Vec<String>, Failure> {
    let mut contacts: Vec<String> = Vec::new();
    for name in &args.names {
        match notifications.config.find(name) {
            Some(NamedRecipient::Contact(_)) => contacts.push(name.clone()),
            Some(NamedRecipient::Group(group)) => contacts.extend(group.members.iter().cloned()),
            Some(NamedRecipient::Channel(_)) => {
                return Err(Failure::usage(format!("{name} is a channel; specify contacts or groups")));
            }
            None => {
                let error = NotifyError::NoRecipient(name.clone());
                return Err(error.into());
            }
        }
    }
    let mut seen = std::collections::BTreeSet::new();
    contacts.retain(|name| seen.insert(name.clone()));
    Ok(contacts)
}

fn read(notifier: &Notifier<'_>, events: &[(String, EventId)]) -> Result<Vec<OutboxEntry>, Failure> {
    let entries = events.iter().map(|(_, id)| notifier.outbox.load(id)).collect::<Result<Vec<_>, _>>();
    entries.map_err(Failure::from)
}

fn response_of(contact: &str, id: &EventId, entry: &OutboxEntry) -> ContactResponse {
    let seconds_after_event = |time: engine::base::time::Timestamp| time.seconds - entry.event.time.seconds;
    let delivered = entry.deliveries.iter().find(|one| one.state == DeliveryState::Delivered);
    let ack = entry.acknowledged.first();
    ContactResponse {
        contact: contact.to_owned(),
        event: id.to_string(),
        reached: delivered.is_some(),
        by_channel: delivered.and_then(|one| one.by.clone()),
        reached_after_seconds: delivered.and_then(|one| one.at).map(seconds_after_event),
        acknowledged: ack.is_some(),
        acknowledged_by: ack.map(|ack| ack.by.clone()),
        via: ack.map(|ack| ack.via.clone()),
        acknowledged_after_seconds: ack.map(|ack| seconds_after_event(ack.time)),
        error: match delivered {
            Some(_) => None,
            None => entry.deliveries.iter().find_map(|one| one.error.clone()),
        },
    }
}

fn print_result(context: &Context, responses: &[ContactResponse], waited: Duration) -> CommandResult {
    let ok = responses.iter().all(|one| one.acknowledged);
    if context.output.json {
        return context.output.document(&object! {
            schema: "lifeboat.notify-call-tree/1",
            ok,
            waited_seconds: waited.as_secs_f64(),
            contacts: responses,
        });
    }
    let mut table = TextTable::from_header("CONTACT  REACHED BY  AFTER  ACKNOWLEDGED  AFTER  TROUBLE…");
    let format_delay = |seconds: Option<i64>| {
        let seconds = seconds.and_then(|seconds| u64::try_from(seconds).ok());
        seconds.map(|seconds| format::duration(Duration::from_secs(seconds))).unwrap_or_default()
    };
    for response in responses {
        table.add_row([
            response.contact.clone(),
            response.by_channel.clone().unwrap_or_else(|| "nobody".into()),
            format_delay(response.reached_after_seconds),
            response.via.clone().unwrap_or_else(|| "no".into()),
            format_delay(response.acknowledged_after_seconds),
            response.error.clone().unwrap_or_default(),
        ]);
    }
    context.output.table(&table)?;
    let acknowledged_count = responses.iter().filter(|one| one.acknowledged).count();
    context.output.note(&format!("{acknowledged_count} of {} acknowledged", responses.len()));
    Ok(CommandOutcome::Done)
}
