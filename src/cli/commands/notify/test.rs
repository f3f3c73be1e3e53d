//! `lifeboat notify test`: tests whether a channel works.

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::selection;
use engine::base::error_kind::ErrorKind;
use engine::text::escape;
use engine::text::table::TextTable;
use monitoring::notify::channel::{ChannelMessage, SendAttempt, SendResult};
use monitoring::notify::event::{AlertAction, EventOutcome, NotifyEvent};
use monitoring::notify::model::{Contact, NamedRecipient};
use monitoring::notify::template::render_message;
use operations::notify::{CliSecrets, Notifications};
use serde::Serialize;

use crate::cli::commands::notify::NotifyTestArgs;

#[derive(Serialize)]
struct ChannelTestResult {
    channel: String,
    contact: Option<String>,
    ok: bool,
    said: Option<String>,
    #[serde(skip)]
    is_gone: bool,
}

pub(crate) fn run(args: &NotifyTestArgs, context: &Context) -> CommandResult {
    let notifications = Notifications::open(context)?;
    let config = &notifications.config;
    let mut results = Vec::new();
    match config.find(&args.name) {
        Some(NamedRecipient::Channel(_)) => {
            results.push(test_channel(context, &notifications, &args.name, None))
        }
        Some(NamedRecipient::Contact(contact)) => {
            test_contact(context, &notifications, &args.name, contact, &mut results)
        }
        Some(NamedRecipient::Group(group)) => {
            for name in &group.members {
                if let Some(contact) = config.contacts.get(name) {
                    test_contact(context, &notifications, name, contact, &mut results);
                }
            }
        }
        None => {
            let names = config.names();
            let failure =
                Failure::usage(format!("there is no channel, contact or group named {}", args.name));
            let nearest = support::schema::diagnostic::closest_match(&args.name, names.iter().copied());
            return Err(match nearest {
                Some(name) => failure.hint(format!("did you mean {name}?")),
                None if names.is_empty() => failure.hint("none are configured: see lifeboat.toml(5)"),
                None => failure.hint(format!("available names: {}", names.join(", "))),
            });
        }
    }
    update_disabled(context, &notifications, &mut results)?;
    let ok = results.iter().all(|one| one.ok);
    if context.output.json {
        context.output.document(&object! { schema: "lifeboat.notify-test/1", ok, attempts: &results })?;
    } else {
        let mut table = TextTable::from_header("CHANNEL  CONTACT  RESULT  SAID…");
        for result in &results {
            let contact = result.contact.clone().unwrap_or_default();
            let message = result.said.clone().unwrap_or_default();
            table.add_row([
                result.channel.clone(),
                contact,
                if result.ok { "ok" } else { "failed" }.into(),
                message,
            ]);
        }
        context.output.table(&table)?;
        // Repeat the errors in full, because a narrow table truncates them.
        for result in results.iter().filter(|one| !one.ok) {
            let message = result.said.as_deref().unwrap_or_default();
            context.output.warn(&escape::text(&format!("{}: {message}", result.channel)));
        }
    }
    Ok(if ok { CommandOutcome::Done } else { CommandOutcome::Reported(ErrorKind::Failed) })
}

/// Enables a channel that works, and disables one whose receiver wants no more messages.
fn update_disabled(
    context: &Context,
    notifications: &Notifications,
    results: &mut [ChannelTestResult],
) -> Result<(), Failure> {
    let notifier = notifications.notifier()?;
    for result in results {
        let Some(channel) = notifications.config.channels.get(&result.channel) else { continue };
        if result.is_gone {
            let reason = result.said.clone().unwrap_or_default();
            notifier.disable_channel(&result.channel, channel, &reason)?;
            result.said = Some(format!(
                "{reason}; it is disabled until its configuration changes or this test succeeds"
            ));
        } else if result.ok && notifier.disabled.remove(&result.channel)? {
            context
                .output
                .note(&escape::text(&format!("{} was disabled and is enabled again", result.channel)));
        }
    }
    Ok(())
}

fn test_contact(
    context: &Context,
    notifications: &Notifications,
    name: &str,
    contact: &Contact,
    results: &mut Vec<ChannelTestResult>,
) {
    for channel in &contact.channels {
        results.push(test_channel(context, notifications, channel, Some((name, contact))));
    }
}

fn test_channel(
    context: &Context,
    notifications: &Notifications,
    name: &str,
    contact: Option<(&str, &Contact)>,
) -> ChannelTestResult {
    let test_result = |ok, said| ChannelTestResult {
        channel: name.to_owned(),
        contact: contact.map(|(name, _)| name.to_owned()),
        ok,
        said,
        is_gone: false,
    };
    let Some(channel) = notifications.config.channels.get(name) else {
        return test_result(false, Some("there is no such channel".into()));
    };
    let now = engine::base::time::Clock::now(&engine::sys::clock::SystemClock);
    let host = selection::event_host(context);
    let title = format!("Test from lifeboat on {host}");
    let text = format!("If you can read this, the channel `{name}` works.");
    let event = NotifyEvent::new(now, &host, "test", EventOutcome::Notice, name, title).with_text(text);
    let person = contact.map(|(_, contact)| contact);
    let audience = person.map_or(channel.audience, |contact| contact.audience);
    let zone = person.map(|contact| contact.zone).unwrap_or_default();
    // An incident service can only be tested by opening an incident, so resolve it immediately.
    let actions: &[AlertAction] = if channel.kind.has_incidents() {
        &[AlertAction::Trigger, AlertAction::Resolve]
    } else {
        &[AlertAction::Notice]
    };
    let secrets = CliSecrets::new(context);
    let mut last_receipt = None;
    for action in actions {
        // This tests the channel and not the templates, so it uses the default text.
        let message = ChannelMessage {
            event: &event,
            trigger: None,
            action: *action,
            content: render_message(&[], &event, *action, None, "", audience, &zone),
            key: format!("{}.0", event.id),
            in_reply_to: None,
            ack_url: None,
            token: "",
            contact: person,
            reached_addresses: &[],
            check_down: None,
            now,
        };
        match (SendAttempt { channel, secrets: &secrets, timeout: channel.timeout }).send(&message) {
            SendResult::Delivered(receipt) => last_receipt = receipt,
            SendResult::Retry(_, why)
            | SendResult::Refused(why)
            | SendResult::Partial { reason: why, .. } => {
                return test_result(false, Some(why));
            }
            SendResult::Gone(why) => {
                return ChannelTestResult { is_gone: true, ..test_result(false, Some(why)) };
            }
            SendResult::InDoubt(why) => {
                return test_result(false, Some(format!("it may have arrived: {why}")));
            }
        }
    }
    test_result(true, last_receipt)
}
