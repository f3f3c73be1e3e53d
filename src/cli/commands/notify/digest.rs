//! `lifeboat notify digest`: one message about all hosts, which `watch` sends daily.

use context::Context;
use context::exit::CommandResult;
use engine::text::escape;
use monitoring::health::digest::digest;
use monitoring::notify::entry::OutboxEntry;
use monitoring::notify::event::AlertAction;
use operations::notify::{self, Notifications};

use crate::cli::commands::notify::{DigestArgs, outbox, outcome_of};
use crate::cli::commands::status;

pub(crate) fn run(args: &DigestArgs, context: &Context) -> CommandResult {
    let notifications = Notifications::open(context)?;
    let notifier = notifications.notifier()?;
    let event = digest(&status::health_report(context)?, &notifier.unresolved()?);
    if args.to.is_empty() && context.output.json {
        return outbox::print_document(context, &OutboxEntry::new(event, AlertAction::Notice));
    }
    if args.to.is_empty() {
        return context.output.text(&escape::lines(&format!("{}\n\n{}\n", event.title, event.text)));
    }
    let id = notifier.send(event, AlertAction::Notice, &args.to, None)?;
    notify::warn_of_delivery_errors(context, &notifier.run(notifications.config.delivery_timeout)?);
    let entry = notifier.status(id.as_str())?;
    if context.output.json {
        outbox::print_document(context, &entry)?;
    }
    Ok(outcome_of(&entry))
}
