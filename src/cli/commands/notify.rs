//! `lifeboat notify`: tests channels, manages the outbox, acknowledges events, and drills the contact list.

mod ack;
mod call_tree;
mod digest;
mod outbox;
mod test;

use std::io::Read as _;
use std::time::Duration;

use clap::builder::PossibleValuesParser;
use config::values::parse_duration;
use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::selection;
use engine::base::error_kind::ErrorKind;
use engine::base::text_decode;
use engine::text::escape;
use monitoring::notify::entry::{DeliveryState, OutboxEntry};
use monitoring::notify::error::NotifyError;
use monitoring::notify::event::{EventOutcome, EventSeverity, NotifyEvent};
use monitoring::notify::model::NotifyRule;
use monitoring::notify::notifier::RaiseResult;
use operations::notify::{self, Notifications};

const OUTBOX_EXAMPLES: &str = examples! {
    "lifeboat notify outbox": "List messages that are waiting or did not arrive.",
    "lifeboat notify outbox show 3f2a": "Show one event with every recipient, channel and error.",
    "lifeboat notify outbox retry 3f2a": "Resend messages that failed or may not have arrived.",
    "lifeboat notify outbox drop 3f2a": "Cancel undelivered messages.",
};

/// Commands for notifications.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum NotifyCommand {
    /// Send a test message through a channel, or through every channel of a contact
    ///
    /// Bypasses the outbox: each channel is tried once, and its response is shown. A webhook that returns 410
    /// (Gone) is disabled, and enabled again once a test succeeds. The exit status is 1 if a channel does not
    /// work.
    #[command(after_help = examples! {
        "lifeboat notify test oncall-phone": "Send a test message through one channel.",
        "lifeboat notify test anna": "Send one through every channel of a contact, and see which work.",
    })]
    Test(NotifyTestArgs),
    /// List, retry or drop undelivered messages
    #[command(after_help = OUTBOX_EXAMPLES, args_conflicts_with_subcommands = true)]
    Outbox(OutboxArgs),
    /// Deliver messages that are due
    ///
    /// Every other command also does this before it exits. The exit status is 1 if a message could not be
    /// delivered.
    #[command(after_help = examples! {
        "lifeboat notify flush": "Deliver due messages, and continue escalations.",
    })]
    Flush(FlushArgs),
    /// Acknowledge a problem, which ends its escalation and its reminders
    ///
    /// You are notified again if the problem gets worse, and when it is resolved. Acknowledging also closes a
    /// problem that needs a human decision, such as a mass change or a failing disk; see lifeboat-alarms(7).
    #[command(after_help = examples! {
        "lifeboat notify ack 3f2a --by anna --note coming":
            "Acknowledge, so that nobody else is called.",
        "lifeboat notify ack files": "Close the mass change of the job `files`: it was intended, or has been handled.",
    })]
    Ack(NotifyAckArgs),
    /// Send a message of your own
    ///
    /// The exit status is 1 if every delivery has failed permanently, and 3 if some have. A message that stays
    /// in the outbox for another attempt is not a failure.
    #[command(after_help = examples! {
        "lifeboat notify send --to oncall --outcome failed --title ups-on-battery":
            "Notify whoever is on call.",
        "lifeboat notify send --to all --severity critical --title fire-in-room-2 --escalation site":
            "Notify everybody, and escalate until somebody acknowledges.",
    })]
    Send(Box<SendArgs>),
    /// Show the daily digest: one message about all hosts
    ///
    /// `lifeboat watch` sends it every day if [notify] has `digest_to`, even if there are no problems.
    #[command(after_help = examples! {
        "lifeboat notify digest": "Print what the digest would say now.",
        "lifeboat notify digest --to anna": "Send it to anna now.",
    })]
    Digest(DigestArgs),
    /// Drill the contact list: see who acknowledges, and how fast
    ///
    /// Everybody on it gets a message marked [DRILL] and is asked to acknowledge it: by a button, by a link,
    /// or with `lifeboat notify ack`. The exit status is 5 if somebody could not be reached or did not
    /// acknowledge in time.
    #[command(name = "call-tree", after_help = examples! {
        "lifeboat notify call-tree all --wait 30m":
            "Ask everybody in a group to acknowledge, and report who did and how fast.",
    })]
    CallTree(CallTreeArgs),
}

#[derive(Clone, Debug, clap::Args)]
pub struct NotifyTestArgs {
    /// A channel, a contact or a group
    #[arg(value_name = "NAME")]
    pub name: String,
}

#[derive(Clone, Debug, clap::Args)]
pub struct OutboxArgs {
    /// List, retry or drop messages; lists them by default
    #[command(subcommand)]
    pub action: Option<OutboxAction>,
    /// List delivered events as well
    #[arg(long)]
    pub all: bool,
}

/// Commands for the outbox.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum OutboxAction {
    /// Show everything about one event
    #[command(after_help = OUTBOX_EXAMPLES)]
    Show(EventArg),
    /// Resend messages that failed or may not have arrived
    #[command(after_help = OUTBOX_EXAMPLES)]
    Retry(EventArg),
    /// Cancel undelivered messages
    #[command(after_help = OUTBOX_EXAMPLES)]
    Drop(EventArg),
}

/// Names an event.
#[derive(Clone, Debug, clap::Args)]
pub struct EventArg {
    /// The event's id, or an id prefix
    #[arg(value_name = "EVENT")]
    pub event: String,
}

#[derive(Clone, Debug, clap::Args)]
pub struct FlushArgs {
    /// Longest time to keep trying
    #[arg(long, value_name = "TIME", value_parser = parse_duration, default_value = "5m")]
    pub wait: Duration,
}

#[derive(Clone, Debug, clap::Args)]
pub struct NotifyAckArgs {
    /// An event id prefix, or a problem's name in `status` (default: the only unacknowledged one)
    #[arg(value_name = "EVENT")]
    pub event: Option<String>,
    /// Your name, as the person who handles the problem (default: your user name)
    #[arg(long, value_name = "NAME")]
    pub by: Option<String>,
    /// A note for the other recipients
    #[arg(long, value_name = "TEXT")]
    pub note: Option<String>,
}

#[derive(Clone, Debug, clap::Args)]
pub struct SendArgs {
    /// Names of contacts, groups or channels; may be given several times
    #[arg(long, value_name = "NAME", required_unless_present = "escalation")]
    pub to: Vec<String>,
    /// The title, one line
    #[arg(long, value_name = "TEXT")]
    pub title: String,
    /// The message body; `-` reads standard input
    #[arg(long, value_name = "TEXT")]
    pub text: Option<String>,
    /// The outcome; bad outcomes can be acknowledged and escalated
    #[arg(long, value_name = "WORD", default_value = "notice", value_parser = choices_parser(EventOutcome::NAMES))]
    pub outcome: String,
    /// The severity (default: depends on the outcome)
    #[arg(long, value_name = "WORD", value_parser = choices_parser(EventSeverity::NAMES))]
    pub severity: Option<String>,
    /// A key that identifies the problem: it is reported once, and the same people are notified when it is resolved
    #[arg(long, value_name = "KEY")]
    pub key: Option<String>,
    /// The escalation to follow if nobody acknowledges
    #[arg(long, value_name = "NAME")]
    pub escalation: Option<String>,
    /// Mark the message as a drill
    #[arg(long)]
    pub drill: bool,
}

#[derive(Clone, Debug, clap::Args)]
pub struct DigestArgs {
    /// Send the digest to this contact, group or channel; may be given several times
    #[arg(long, value_name = "NAME")]
    pub to: Vec<String>,
}

#[derive(Clone, Debug, clap::Args)]
pub struct CallTreeArgs {
    /// Contacts and groups; may be given several times
    #[arg(value_name = "NAME", required = true)]
    pub names: Vec<String>,
    /// How long to wait for acknowledgements
    #[arg(long, value_name = "TIME", value_parser = parse_duration, default_value = "15m")]
    pub wait: Duration,
    /// The text of the message
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "This is a drill of the contact list. Please acknowledge."
    )]
    pub text: String,
}

fn choices_parser(words: &'static [&'static str]) -> PossibleValuesParser {
    PossibleValuesParser::new(words)
}

pub(crate) fn run(command: &NotifyCommand, context: &Context) -> CommandResult {
    match command {
        NotifyCommand::Test(args) => test::run(args, context),
        NotifyCommand::Outbox(args) => outbox::run(args, context),
        NotifyCommand::Flush(args) => flush(args, context),
        NotifyCommand::Ack(args) => ack::run(args, context),
        NotifyCommand::Send(args) => send(args, context),
        NotifyCommand::Digest(args) => digest::run(args, context),
        NotifyCommand::CallTree(args) => call_tree::run(args, context),
    }
}

fn flush(args: &FlushArgs, context: &Context) -> CommandResult {
    let notifications = Notifications::open(context)?;
    let report = notifications.notifier()?.run(args.wait)?;
    if context.output.json {
        context.output.document(&object! {
            schema: "lifeboat.notify-flush/1",
            delivered: report.delivered,
            failed: report.failed,
            in_doubt: report.in_doubt,
            pending: report.pending,
            troubles: &report.errors,
        })?;
    } else {
        context.output.note(&format!(
            "{} delivered, {} waiting, {} failed, {} in doubt",
            report.delivered, report.pending, report.failed, report.in_doubt
        ));
    }
    notify::warn_of_delivery_errors(context, &report);
    Ok(if report.errors.is_empty() {
        CommandOutcome::Done
    } else {
        CommandOutcome::Reported(ErrorKind::Failed)
    })
}

/// Maximum bytes read from standard input.
const TEXT_MAX_BYTES: u64 = 64 << 10;

fn send(args: &SendArgs, context: &Context) -> CommandResult {
    let notifications = Notifications::open(context)?;
    let notifier = notifications.notifier()?;
    if let Some(name) = notifications.config.unknown_recipients(&args.to).first() {
        return Err(Failure::from(NotifyError::NoRecipient((*name).to_owned())));
    }
    if let Some(name) =
        args.escalation.as_ref().filter(|name| !notifications.config.escalations.contains_key(*name))
    {
        return Err(Failure::from(NotifyError::NoEscalation(name.clone())));
    }
    // Clap accepts no other words.
    let outcome = EventOutcome::parse(&args.outcome).unwrap_or(EventOutcome::Notice);
    let host = selection::event_host(context);
    let subject = args.key.clone().unwrap_or_else(|| args.title.clone());
    let mut event = NotifyEvent::new(notifier.now(), &host, "message", outcome, &subject, &args.title)
        .with_text(text_of(args)?);
    event.severity = args.severity.as_deref().and_then(EventSeverity::parse).unwrap_or(event.severity);
    event.is_drill = args.drill;
    let all_outcomes = EventOutcome::ALL.to_vec();
    let rule = NotifyRule {
        outcomes: all_outcomes,
        escalation: args.escalation.clone(),
        ..NotifyRule::to(args.to.clone())
    };
    let raised = notifier.raise(event, &[&rule])?;
    let report = notifier.run(notifications.config.delivery_timeout)?;
    let id = match &raised {
        RaiseResult::Queued(id, _) | RaiseResult::Repeated(id) => id,
        RaiseResult::NoRecipients => {
            return Err(Failure::usage("there is nobody to notify: the group is empty"));
        }
    };
    let entry = notifier.status(id.as_str())?;
    if context.output.json {
        outbox::print_document(context, &entry)?;
    } else if let RaiseResult::Repeated(_) = raised {
        context.output.note(&format!("already reported as event {id}; nobody is notified again"));
    } else {
        let delivered_count =
            entry.deliveries.iter().filter(|one| one.state == DeliveryState::Delivered).count();
        context.output.note(&escape::text(&format!("event {id}: {delivered_count} notified")));
    }
    notify::warn_of_delivery_errors(context, &report);
    Ok(outcome_of(&entry))
}

/// The outcome of sending `entry`. Pending messages are kept and tried again, so they are not failures yet.
fn outcome_of(entry: &OutboxEntry) -> CommandOutcome {
    match entry.deliveries.iter().filter(|one| one.is_undelivered()).count() {
        0 if entry.deliveries.iter().all(|one| one.rejected_addresses().is_none()) => CommandOutcome::Done,
        lost if lost == entry.deliveries.len() => CommandOutcome::Reported(ErrorKind::Failed),
        _ => CommandOutcome::Reported(ErrorKind::Partial),
    }
}

fn text_of(args: &SendArgs) -> Result<String, Failure> {
    match args.text.as_deref() {
        Some("-") => {
            let mut bytes = Vec::new();
            let read = std::io::stdin().lock().take(TEXT_MAX_BYTES).read_to_end(&mut bytes);
            read.map_err(|error| Failure::usage(format!("cannot read standard input as text: {error}")))?;
            text_decode::text(&bytes).map_err(|why| Failure::usage(format!("standard input: {why}")))
        }
        text => Ok(text.unwrap_or_default().to_owned()),
    }
}
