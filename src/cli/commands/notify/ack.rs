//! `lifeboat notify ack`: stops the reminders for a problem, and closes a problem that needs a human decision.

use context::Context;
use context::exit::{CommandResult, Failure, Outcome};
use engine::text::{escape, format};
use monitoring::health::acknowledged::Acknowledged;
use monitoring::health::picture::{Health, Problem};
use monitoring::notify::entry::{Acknowledgement, Entry};
use monitoring::notify::event::{Action, Event, Outcome as EventOutcome};
use monitoring::notify::notifier::Notifier;
use operations::notify::{self, Notifications};
use operations::status::health;

use crate::cli::commands::notify::{AckArgs, outbox};

fn tells_of(entry: &Entry, problem: &Problem) -> bool {
    problem.alarms.iter().any(|alarm| alarm.event.key == entry.event.key)
}

/// The outbox entries and problems that `name` refers to. If several problems have that name, prefers those that can be
/// closed.
fn chosen<'h>(
    name: Option<&str>,
    health: &'h Health,
    notifier: &Notifier<'_>,
) -> Result<(Vec<Entry>, Vec<&'h Problem>), Failure> {
    let mut open = notifier.unsettled()?;
    let mut problems: Vec<&Problem> =
        health.problems.iter().filter(|one| name.is_none_or(|name| one.about == name)).collect();
    if name.is_none() || problems.iter().any(|one| one.occasion.is_some()) {
        problems.retain(|one| one.occasion.is_some());
    }
    match name {
        Some(name) if health.jobs.iter().any(|job| job.title() == name) || !problems.is_empty() => {
            open.retain(|entry| problems.iter().any(|problem| tells_of(entry, problem)));
        }
        Some(id) => open = vec![notifier.status(id)?],
        None => {
            open.retain(|entry| entry.acknowledged.is_empty());
            problems.retain(|problem| !open.iter().any(|entry| tells_of(entry, problem)));
            let told = open.iter().map(|entry| format!("{}: {}", entry.event.id, entry.event.title));
            let all = told.chain(problems.iter().map(|one| format!("{}: {}", one.about, one.text)));
            let all: Vec<String> = all.map(|line| escape::text(&line).into_owned()).collect();
            if all.len() > 1 {
                return Err(Failure::usage(format!("{} problems are open: name one", all.len()))
                    .hint(all.join("\n  ")));
            }
        }
    }
    Ok((open, problems))
}

pub fn run(args: &AckArgs, context: &Context) -> CommandResult {
    let notifications = Notifications::open(context)?;
    let (notifier, health) = (notifications.notifier()?, health::picture(context, false)?);
    let (told, named) = chosen(args.event.as_deref(), &health, &notifier)?;
    let user = || context.environment.get("USER").map(|user| user.to_string_lossy().into_owned());
    let by = args.by.clone().or_else(user).unwrap_or_else(|| "somebody".into());
    let ack = Acknowledgement {
        by: by.clone(),
        time: notifier.now(),
        via: "command".into(),
        note: args.note.clone(),
    };
    let mut entries: Vec<Entry> =
        told.iter().map(|one| notifier.acknowledge(&one.event.id, ack.clone())).collect::<Result<_, _>>()?;
    for problem in &health.problems {
        let is_told = entries.iter().any(|entry| entry.is_open() && tells_of(entry, problem));
        let Some(occasion) = problem.occasion.as_ref().filter(|_| is_told || named.contains(&problem)) else {
            continue;
        };
        Acknowledged::add(&context.state_dir()?, occasion)?;
        for alarm in &problem.alarms {
            let text = format!("{by} has closed this. {}", args.note.as_deref().unwrap_or_default());
            notify::await_delivery(
                context,
                Ok(notifier.raise(health.end_of(&alarm.event).with_text(text.trim()), &[])?),
            );
        }
        if !is_told {
            let (kind, about) = (problem.kind.word(), &problem.about);
            let event =
                Event::new(health.time, &health.host, kind, EventOutcome::Notice, about, &problem.text);
            entries.push(Entry { acknowledged: vec![ack.clone()], ..Entry::new(event, Action::Notice) });
        }
    }
    let first = entries.first().ok_or_else(|| Failure::usage("there is nothing to acknowledge"))?;
    if context.output.json {
        return outbox::document(context, first);
    }
    for entry in &entries {
        let also = match entry.acknowledged.len() as u64 - 1 {
            0 => String::new(),
            count => format!(" (besides {})", format::counted(count, "other", "others")),
        };
        context.output.note(&escape::text(&format!("acknowledged by {by}{also}: {}", entry.event.title)));
    }
    Ok(Outcome::Done)
}
