//! `lifeboat notify ack`: stops the reminders for a problem, and closes a problem that needs a human decision.

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use engine::text::{escape, format};
use monitoring::health::acknowledged::AcknowledgedProblems;
use monitoring::health::report::{HealthProblem, HealthReport};
use monitoring::notify::entry::{Acknowledgement, OutboxEntry};
use monitoring::notify::event::{AlertAction, EventOutcome, NotifyEvent};
use monitoring::notify::notifier::Notifier;
use operations::notify::{self, Notifications};
use operations::status::health;

use crate::cli::commands::notify::{NotifyAckArgs, outbox};

fn is_about(entry: &OutboxEntry, problem: &HealthProblem) -> bool {
    problem.alarms.iter().any(|alarm| alarm.event.key == entry.event.key)
}

/// The outbox entries and problems that `name` refers to. If several problems have that name, prefers those that can be
/// closed.
fn resolve_name<'h>(
    name: Option<&str>,
    health: &'h HealthReport,
    notifier: &Notifier<'_>,
) -> Result<(Vec<OutboxEntry>, Vec<&'h HealthProblem>), Failure> {
    let mut unresolved = notifier.unresolved()?;
    let mut problems: Vec<&HealthProblem> =
        health.problems.iter().filter(|one| name.is_none_or(|name| one.about == name)).collect();
    if name.is_none() || problems.iter().any(|one| one.occasion.is_some()) {
        problems.retain(|one| one.occasion.is_some());
    }
    match name {
        Some(name) if health.jobs.iter().any(|job| job.title() == name) || !problems.is_empty() => {
            unresolved.retain(|entry| problems.iter().any(|problem| is_about(entry, problem)));
        }
        Some(id) => unresolved = vec![notifier.status(id)?],
        None => {
            unresolved.retain(|entry| entry.acknowledged.is_empty());
            problems.retain(|problem| !unresolved.iter().any(|entry| is_about(entry, problem)));
            let notified =
                unresolved.iter().map(|entry| format!("{}: {}", entry.event.id, entry.event.title));
            let candidates =
                notified.chain(problems.iter().map(|one| format!("{}: {}", one.about, one.text)));
            let candidates: Vec<String> = candidates.map(|line| escape::text(&line).into_owned()).collect();
            if candidates.len() > 1 {
                return Err(Failure::usage(format!("{} problems are open: specify one", candidates.len()))
                    .hint(candidates.join("\n  ")));
            }
        }
    }
    Ok((unresolved, problems))
}

pub(crate) fn run(args: &NotifyAckArgs, context: &Context) -> CommandResult {
    let notifications = Notifications::open(context)?;
    let (notifier, health) = (notifications.notifier()?, health::health_report(context, false)?);
    let (notified, named_problems) = resolve_name(args.event.as_deref(), &health, &notifier)?;
    let user = || context.environment.get("USER").map(|user| user.to_string_lossy().into_owned());
    let by = args.by.clone().or_else(user).unwrap_or_else(|| "somebody".into());
    let ack = Acknowledgement {
        by: by.clone(),
        time: notifier.now(),
        via: "command".into(),
        note: args.note.clone(),
    };
    let mut entries: Vec<OutboxEntry> = notified
        .iter()
        .map(|one| notifier.acknowledge(&one.event.id, ack.clone()))
        .collect::<Result<_, _>>()?;
    for problem in &health.problems {
        let was_notified = entries.iter().any(|entry| entry.is_open() && is_about(entry, problem));
        let Some(occasion) =
            problem.occasion.as_ref().filter(|_| was_notified || named_problems.contains(&problem))
        else {
            continue;
        };
        AcknowledgedProblems::add(&context.state_dir()?, occasion)?;
        for alarm in &problem.alarms {
            let text = format!("{by} has closed this. {}", args.note.as_deref().unwrap_or_default());
            notify::await_delivery(
                context,
                Ok(notifier.raise(health.resolution_of(&alarm.event).with_text(text.trim()), &[])?),
            );
        }
        if !was_notified {
            let (kind, about) = (problem.kind.as_str(), &problem.about);
            let event =
                NotifyEvent::new(health.time, &health.host, kind, EventOutcome::Notice, about, &problem.text);
            entries.push(OutboxEntry {
                acknowledged: vec![ack.clone()],
                ..OutboxEntry::new(event, AlertAction::Notice)
            });
        }
    }
    let first = entries.first().ok_or_else(|| Failure::usage("there is nothing to acknowledge"))?;
    if context.output.json {
        return outbox::print_document(context, first);
    }
    for entry in &entries {
        let others_note = match entry.acknowledged.len() as u64 - 1 {
            0 => String::new(),
            count => format!(" (besides {})", format::pluralize(count, "other", "others")),
        };
        context
            .output
            .note(&escape::text(&format!("acknowledged by {by}{others_note}: {}", entry.event.title)));
    }
    Ok(CommandOutcome::Done)
}
