//! Turns a result into an event for the configured recipients.
//!
//! A notification never fails a command, or delays it for longer than `[notify] wait`. An event that cannot
//! be delivered stays in the outbox, and the next command, `notify flush` or `watch` tries again.

mod activity;
pub mod announce;
mod configured;
pub mod people;
pub mod standing;

use std::cell::Cell;
use std::time::Duration;

use context::Context;
use context::choosing::host;
use context::deadline::Deadline;
use context::exit::{CommandResult, Failure, Outcome as Ending};
use engine::base::error_kind::ErrorKind;
use engine::base::monitor::Local;
use engine::repo::remedy::Step;
use engine::sys::{memory, process, terminal};
use engine::text::format;
use monitoring::health::goals::backup_command;
use monitoring::health::record::{Attempt, Figures, Records};
use monitoring::notify::alarm::{Lapse, advice};
use monitoring::notify::deliver::Delivered;
use monitoring::notify::entry::Entry;
use monitoring::notify::event::Outcome;
use monitoring::notify::model::{ChannelKind, Rule};
use monitoring::notify::notifier::Raised;
use support::schedule::later::is_laptop;

pub use self::activity::Activity;
pub use self::configured::{CliSecrets, Notifications, origin, rules};
use crate::notify::activity::event;

/// Maximum time a command waits for its start notification to be delivered.
const START_LIMIT: Duration = Duration::from_secs(3);
/// Maximum time a command with no events of its own spends delivering other commands' events.
const OTHERS_LIMIT: Duration = Duration::from_secs(3);

/// Raises events from threads that cannot read the configuration: everything needed is read in advance.
pub struct EventSender {
    notifications: Notifications,
    rules: Vec<Rule>,
    host: String,
}

impl EventSender {
    /// A sender for events of `activity`; `None` if no rule asks for any.
    pub fn open(context: &Context, activity: &Activity) -> Result<Option<Self>, Failure> {
        let notifications = Notifications::open(context)?;
        let rules = rules(context, &notifications, activity.job.as_ref(), activity.repository.as_ref())?;
        let has_listeners = !notifications.directory.channels.is_empty() && !rules.is_empty();
        Ok(has_listeners.then(|| Self { notifications, rules, host: host(context) }))
    }

    /// True if the activity has a problem that was reported and is not yet resolved.
    pub fn is_open(&self, activity: &Activity) -> Result<bool, Failure> {
        let key = activity.key(&self.host);
        Ok(self.open_keys()?.contains(&key))
    }

    /// The keys of all unresolved problems.
    pub fn open_keys(&self) -> Result<Vec<String>, Failure> {
        let found = self.notifications.notifier()?.outbox.list()?;
        Ok(found.entries.into_iter().filter(Entry::is_open).map(|entry| entry.event.key).collect())
    }

    pub fn raise(&self, activity: &Activity, outcome: Outcome, text: &str) -> Result<Raised, Failure> {
        let rules: Vec<&Rule> = self.rules.iter().collect();
        let raised = self.notifications.notifier()?.raise(event(&self.host, activity, outcome, text), &rules);
        raised.map_err(Failure::from)
    }
}

fn raise(context: &Context, activity: &Activity, outcome: Outcome, text: &str) -> Result<Raised, Failure> {
    match EventSender::open(context, activity)? {
        Some(sender) => sender.raise(activity, outcome, text),
        None => Ok(Raised::Nobody),
    }
}

/// Sends a start event to the monitors that subscribe to it. Healthchecks is skipped on laptops and in interactive
/// runs, because it raises an alarm unless an end event follows soon. A laptop cannot guarantee one, and an interactive
/// run sends one only on success.
pub fn begun(context: &Context, activity: &Activity) {
    let told = EventSender::open(context, activity).and_then(|sender| {
        let Some(mut sender) = sender else { return Ok(Raised::Nobody) };
        if is_laptop() || standing::is_seen(context, activity) {
            let kind = |name: &String| Some(&sender.notifications.directory.channels.get(name)?.kind);
            for rule in &mut sender.rules {
                rule.to.retain(|name| !matches!(kind(name), Some(ChannelKind::Healthchecks { .. })));
            }
        }
        sender.raise(activity, Outcome::Started, "")
    });
    match told {
        Ok(Raised::Queued(..)) => {
            report(context, deliver(context, START_LIMIT, ErrorKind::Interrupted.exit_status()))
        }
        Ok(_) => {}
        Err(failure) => report_failure(context, &failure),
    }
}

/// Runs `work`, which adds metrics and findings to `activity`, and reports the result.
pub fn reported(
    context: &Context,
    mut activity: Activity,
    work: impl FnOnce(&mut Activity) -> CommandResult,
) -> CommandResult {
    let result = work(&mut activity);
    ended(context, &activity, &result);
    result
}

/// Records and reports a result, unless the command is waiting, was already running, or has failed in an interactive
/// session.
pub fn ended(context: &Context, activity: &Activity, result: &CommandResult) {
    let found = &activity.found;
    let (outcome, text) = match result {
        Ok(Ending::Done) => (Outcome::Ok, found.trim_end().to_owned()),
        Ok(Ending::Told(kind)) if is_unremarkable(*kind) => return,
        Ok(Ending::Told(kind)) if found.is_empty() => (outcome_of(*kind), kind.meaning().to_owned()),
        Ok(Ending::Told(kind)) => (outcome_of(*kind), found.trim_end().to_owned()),
        Err(failure) if is_unremarkable(failure.kind()) => return,
        Err(failure) => (outcome_of(failure.kind()), failure.message().to_owned()),
    };
    let has_failed = outcome == Outcome::Failed;
    let error = result.as_ref().err().filter(|_| has_failed).map(Failure::kind);
    // Damage and incomplete job snapshots persist, so they are reported even in an interactive session.
    let is_passing = has_failed || outcome == Outcome::Partial && activity.job.is_none();
    if is_passing && standing::is_seen(context, activity) || standing::is_slip(context, activity, error) {
        return;
    }
    let is_cut_off = has_failed && standing::is_cut_off(context, activity);
    let exit_status = result.as_ref().map_or_else(Failure::exit_status, |ending| ending.exit_status());
    let remedy = result.as_ref().err().and_then(Failure::remedy);
    let step = remedy.cloned().map(Step::from).or_else(|| activity.figures.remedy.clone());
    let figures = Figures { remedy: step, is_cut_off, ..activity.figures.clone() };
    note(context, &Activity { figures, ..activity.clone() }, outcome, exit_status, &text);
    match (activity.kind, outcome, remedy) {
        // `watch` resumes the run, and raises the alarm if that fails.
        _ if is_cut_off => {}
        ("backup", Outcome::Failed, _) => unprotected(context, activity, &text),
        (.., Some(remedy)) => {
            let repo =
                if activity.job.is_some() { activity.repository.as_ref() } else { Some(&activity.name) };
            let repo = repo.map(String::as_str);
            let command = Step::from(remedy.clone()).harmless_line(repo);
            tell(context, activity, outcome, &advice(&format!("{text}\n{}", remedy.advice(repo)), &command));
        }
        // A command that has found a remedy has put it into the text.
        _ if matches!(outcome, Outcome::Failed | Outcome::Partial)
            && standing::is_scheduled(context)
            && activity.figures.remedy.is_none() =>
        {
            tell(context, activity, outcome, &advice(&text, &standing::command_line()));
        }
        _ => tell(context, activity, outcome, &text),
    }
}

/// Reports a failed backup, with the time since the last successful one.
fn unprotected(context: &Context, activity: &Activity, text: &str) {
    let job =
        context.settings().ok().and_then(|all| activity.job.as_ref().and_then(|name| all.job.get(name)));
    let host = job.and_then(|job| job.host.clone()).unwrap_or_else(|| host(context));
    let limit = context.settings().ok().and_then(|settings| {
        job.map_or_else(|| settings.objectives.clone(), |job| job.objectives.or(&settings.objectives)).rpo
    });
    let last = activity.record(context).and_then(|record| record.done_at());
    let lapse = Lapse { host: &host, name: &activity.name, noun: "backup", last, limit };
    let title = Some(lapse.failure_title(context.clock.now()));
    let tried =
        format!("The backup of {} failed: {text}", format::weekday(activity.began, context.clock.now()));
    let text = advice(&tried, &backup_command(&activity.record_name()));
    tell(context, &Activity { title, ..activity.clone() }, Outcome::Failed, &text);
}

/// Records a result and its metrics.
pub fn note(context: &Context, activity: &Activity, outcome: Outcome, exit_status: u8, text: &str) {
    let figures = Figures {
        cpu_seconds: Some(process::cpu_seconds() - activity.began_cpu_seconds),
        peak_memory_bytes: memory::peak_bytes(),
        ..activity.figures.clone()
    };
    let attempt = Attempt {
        host: host(context),
        began: activity.began,
        ended: context.clock.now(),
        outcome,
        exit_status,
        message: text.to_owned(),
        figures,
    };
    let noted = context.state_dir().and_then(|state| {
        let noted = Records::open(&state).note(activity.kind, &activity.record_key(), attempt);
        noted.map_err(Failure::from)
    });
    if let Err(failure) = noted {
        context.listener.unusable(Local::State, failure.message());
    }
}

/// The last run that was recorded for the subject of `activity`.
pub fn last_attempt(context: &Context, activity: &Activity) -> Option<Attempt> {
    Records::open(&context.state_dir().ok()?).load(activity.kind, &activity.record_key())?.last
}

/// Raises an event for a command.
pub fn tell(context: &Context, activity: &Activity, outcome: Outcome, text: &str) {
    enter(context, activity, outcome, text);
    await_delivery(context, raise(context, activity, outcome, text));
}

fn enter(context: &Context, activity: &Activity, outcome: Outcome, text: &str) {
    if let Err(failure) = standing::enter(context, activity, outcome, text) {
        context.listener.unusable(Local::State, failure.message());
    }
}

/// Makes this command deliver what it has `raised` before it ends.
pub fn await_delivery(context: &Context, raised: Result<Raised, Failure>) {
    match raised {
        Ok(Raised::Queued(..) | Raised::Repeated(_)) => IS_REPORTED.set(true),
        Ok(Raised::Nobody) => {}
        Err(failure) => report_failure(context, &failure),
    }
}

/// Resolves the activity's open problem. If there is none, sends `notice`, if given.
pub fn resolve(context: &Context, activity: &Activity, notice: Option<&str>) {
    enter(context, activity, Outcome::Ok, "");
    let raised = EventSender::open(context, activity).and_then(|sender| match (sender, notice) {
        (Some(sender), _) if sender.is_open(activity)? => {
            sender.raise(activity, Outcome::Ok, notice.unwrap_or_default())
        }
        (Some(sender), Some(notice)) => sender.raise(activity, Outcome::Notice, notice),
        _ => Ok(Raised::Nobody),
    });
    await_delivery(context, raised);
}

fn is_unremarkable(kind: ErrorKind) -> bool {
    // A user at a terminal knows about the interrupt; an unattended one, such as a timeout, is a failure.
    let by_hand = kind == ErrorKind::Interrupted && terminal::stderr_is_terminal();
    by_hand || matches!(kind, ErrorKind::Busy | ErrorKind::Waiting | ErrorKind::NotNow)
}

fn outcome_of(kind: ErrorKind) -> Outcome {
    match kind {
        ErrorKind::Partial => Outcome::Partial,
        ErrorKind::Degraded => Outcome::Degraded,
        ErrorKind::Damage => Outcome::Damage,
        ErrorKind::Objective => Outcome::Missed,
        _ => Outcome::Failed,
    }
}

thread_local! {
    /// True if this command raised an event, and so must wait for delivery before exiting.
    static IS_REPORTED: Cell<bool> = const { Cell::new(false) };
}

/// Called at the end of a command with `status`: delivers all pending events, within time limits.
pub fn finish(context: &Context, status: u8) {
    if !context.has_settings() {
        return;
    }
    let told = IS_REPORTED.replace(false);
    let Ok(notifications) = Notifications::open(context) else { return };
    let has_outbox = notifications.state.join("notify").join("outbox").is_dir();
    if notifications.directory.channels.is_empty() || !(told || has_outbox && has_due(&notifications)) {
        return;
    }
    let limit =
        if told { notifications.directory.wait } else { notifications.directory.wait.min(OTHERS_LIMIT) };
    report(context, deliver(context, limit, status));
}

fn has_due(notifications: &Notifications) -> bool {
    let Ok(notifier) = notifications.notifier() else { return false };
    let now = notifier.now().seconds;
    let entries = notifier.outbox.list().map(|found| found.entries).unwrap_or_default();
    let pending = monitoring::notify::entry::State::Pending;
    entries.iter().any(|entry| {
        entry.deliveries.iter().any(|one| one.state == pending && one.due <= now)
            || entry.next_step().is_some_and(|(_, due)| due <= now)
    })
}

/// Delivers pending events. An interrupt abandons a hung server, leaving them in the outbox for later.
fn deliver(context: &Context, limit: Duration, status: u8) -> Result<Delivered, Failure> {
    let interrupt = context.interrupt_flag();
    // An interrupted command has already used up most of its grace period.
    let grace = if interrupt.is_set() { Deadline::SHORT / 3 } else { Deadline::SHORT };
    let _deadline = Deadline::start(interrupt, grace, status);
    let notifications = Notifications::open(context)?;
    notifications.notifier()?.run(limit).map_err(Failure::from)
}

fn report(context: &Context, result: Result<Delivered, Failure>) {
    match result {
        Ok(delivered) => warn(context, &delivered),
        Err(failure) => report_failure(context, &failure),
    }
}

pub fn warn(context: &Context, delivered: &Delivered) {
    for what in &delivered.troubles {
        context.output.warning(what);
    }
    if delivered.pending > 0 && !delivered.troubles.is_empty() {
        context.output.note("it stays in the outbox and is sent again later; see `lifeboat notify outbox`");
    }
}

pub fn report_failure(context: &Context, failure: &Failure) {
    context.output.warning(&format!("notifications cannot be sent: {}", failure.message()));
}
