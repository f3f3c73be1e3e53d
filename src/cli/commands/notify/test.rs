//! `lifeboat notify test`: tests whether a channel works.

use context::Context;
use context::choosing;
use context::exit::{CommandResult, Failure, Outcome};
use engine::base::error_kind::ErrorKind;
use engine::text::escape;
use engine::text::table::Table;
use monitoring::notify::channel::{Attempt, Message, Verdict};
use monitoring::notify::event::{Action, Event, Outcome as EventOutcome};
use monitoring::notify::model::{Contact, Named};
use monitoring::notify::template::words;
use operations::notify::{CliSecrets, Notifications};
use serde::Serialize;

use crate::cli::commands::notify::TestArgs;

#[derive(Serialize)]
struct TestResult {
    channel: String,
    contact: Option<String>,
    ok: bool,
    said: Option<String>,
    #[serde(skip)]
    is_gone: bool,
}

pub fn run(args: &TestArgs, context: &Context) -> CommandResult {
    let notifications = Notifications::open(context)?;
    let directory = &notifications.directory;
    let mut tried = Vec::new();
    match directory.find(&args.name) {
        Some(Named::Channel(_)) => tried.push(attempt(context, &notifications, &args.name, None)),
        Some(Named::Contact(contact)) => each(context, &notifications, &args.name, contact, &mut tried),
        Some(Named::Group(group)) => {
            for name in &group.members {
                if let Some(contact) = directory.contacts.get(name) {
                    each(context, &notifications, name, contact, &mut tried);
                }
            }
        }
        None => {
            let names = directory.names();
            let failure =
                Failure::usage(format!("there is no channel, contact or group named {}", args.name));
            let nearest = support::schema::mistake::nearest(&args.name, names.iter().copied());
            return Err(match nearest {
                Some(name) => failure.hint(format!("did you mean {name}?")),
                None if names.is_empty() => {
                    failure.hint("the configuration names none: see lifeboat.toml(5)")
                }
                None => failure.hint(format!("there are {}", names.join(", "))),
            });
        }
    }
    remember(context, &notifications, &mut tried)?;
    let ok = tried.iter().all(|one| one.ok);
    if context.output.json {
        context.output.document(&object! { schema: "lifeboat.notify-test/1", ok, attempts: &tried })?;
    } else {
        let mut table = Table::of("CHANNEL  CONTACT  RESULT  SAID…");
        for one in &tried {
            let contact = one.contact.clone().unwrap_or_default();
            let said = one.said.clone().unwrap_or_default();
            table.row([one.channel.clone(), contact, if one.ok { "ok" } else { "failed" }.into(), said]);
        }
        context.output.table(&table)?;
        // Repeat the errors in full, because a narrow table truncates them.
        for one in tried.iter().filter(|one| !one.ok) {
            let said = one.said.as_deref().unwrap_or_default();
            context.output.warn(&escape::text(&format!("{}: {said}", one.channel)));
        }
    }
    Ok(if ok { Outcome::Done } else { Outcome::Told(ErrorKind::Failed) })
}

/// Enables a channel that works, and disables one whose receiver wants no more messages.
fn remember(
    context: &Context,
    notifications: &Notifications,
    tried: &mut [TestResult],
) -> Result<(), Failure> {
    let notifier = notifications.notifier()?;
    for one in tried {
        let Some(channel) = notifications.directory.channels.get(&one.channel) else { continue };
        if one.is_gone {
            let why = one.said.clone().unwrap_or_default();
            notifier.disable_channel(&one.channel, channel, &why)?;
            one.said =
                Some(format!("{why}; it is disabled until its configuration changes or this test succeeds"));
        } else if one.ok && notifier.disabled.remove(&one.channel)? {
            context.output.note(&escape::text(&format!("{} was disabled and is enabled again", one.channel)));
        }
    }
    Ok(())
}

fn each(
    context: &Context,
    notifications: &Notifications,
    name: &str,
    contact: &Contact,
    tried: &mut Vec<TestResult>,
) {
    for channel in &contact.channels {
        tried.push(attempt(context, notifications, channel, Some((name, contact))));
    }
}

fn attempt(
    context: &Context,
    notifications: &Notifications,
    name: &str,
    contact: Option<(&str, &Contact)>,
) -> TestResult {
    let answer = |ok, said| TestResult {
        channel: name.to_owned(),
        contact: contact.map(|(name, _)| name.to_owned()),
        ok,
        said,
        is_gone: false,
    };
    let Some(channel) = notifications.directory.channels.get(name) else {
        return answer(false, Some("there is no such channel".into()));
    };
    let now = engine::base::time::Clock::now(&engine::sys::clock::SystemClock);
    let host = choosing::host(context);
    let title = format!("Test from lifeboat on {host}");
    let text = format!("If you can read this, the channel `{name}` works.");
    let event = Event::new(now, &host, "test", EventOutcome::Notice, name, title).with_text(text);
    let person = contact.map(|(_, contact)| contact);
    let audience = person.map_or(channel.audience, |contact| contact.audience);
    let zone = person.map(|contact| contact.zone).unwrap_or_default();
    // An incident service can only be tested by opening an incident, so resolve it immediately.
    let actions: &[Action] =
        if channel.kind.has_incidents() { &[Action::Trigger, Action::Resolve] } else { &[Action::Notice] };
    let secrets = CliSecrets::of(context);
    let mut said = None;
    for action in actions {
        // This tests the channel and not the templates, so it uses the default text.
        let message = Message {
            event: &event,
            trigger: None,
            action: *action,
            words: words(&[], &event, *action, None, "", audience, &zone),
            key: format!("{}.0", event.id),
            answers: None,
            ack_url: None,
            token: "",
            contact: person,
            reached: &[],
            check_down: None,
            now,
        };
        match (Attempt { channel, secrets: &secrets, limit: channel.timeout }).send(&message) {
            Verdict::Delivered(receipt) => said = receipt,
            Verdict::Later(_, why) | Verdict::Refused(why) | Verdict::Partly { why, .. } => {
                return answer(false, Some(why));
            }
            Verdict::Gone(why) => return TestResult { is_gone: true, ..answer(false, Some(why)) },
            Verdict::InDoubt(why) => return answer(false, Some(format!("it may have arrived: {why}"))),
        }
    }
    answer(true, said)
}
