//! Turns a result into an event for the configured recipients.
//!
//! A notification never fails a command, or delays it for longer than `[notify] wait`. An event that cannot
//! be delivered stays in the outbox, and the next command, `notify flush` or `watch` tries again.

mod activity;
mod configured;
pub mod contacts;
pub mod runbook_events;
pub(crate) mod triage;

use std::cell::Cell;
use std::time::Duration;

use context::Context;
use context::deadline::ExitDeadline;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::selection::event_host;
use engine::base::error_kind::ErrorKind;
use engine::base::monitor::LocalDir;
use engine::repo::remedy::RemedyCommand;
use engine::sys::{memory, process, terminal};
use engine::text::format;
use monitoring::health::goals::backup_command;
use monitoring::health::record::{RunMetrics, TaskHistoryStore, TaskRun};
use monitoring::notify::alarm::{OverdueTask, alarm_body};
use monitoring::notify::deliver::DeliveryStats;
use monitoring::notify::entry::OutboxEntry;
use monitoring::notify::event::EventOutcome;
use monitoring::notify::model::{ChannelKind, NotifyRule};
use monitoring::notify::notifier::RaiseResult;
use support::schedule::postpone::is_laptop;

pub use self::activity::Activity;
pub use self::configured::{CliSecrets, Notifications};
pub(crate) use self::configured::{config_id, rules};
pub use self::triage::is_scheduled;
use crate::notify::activity::event;

/// Maximum time a command waits for its start notification to be delivered.
const START_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum time a command with no events of its own spends delivering other commands' events.
const BACKLOG_TIMEOUT: Duration = Duration::from_secs(3);

/// Raises events from threads that cannot read the configuration: everything needed is read in advance.
pub(crate) struct EventSender {
    notifications: Notifications,
    rules: Vec<NotifyRule>,
    host: String,
}

impl EventSender {
    /// A sender for events of `activity`; `None` if no rule subscribes to them.
    fn open(context: &Context, activity: &Activity) -> Result<Option<Self>, Failure> {
        let notifications = Notifications::open(context)?;
        let rules = rules(context, &notifications, activity.job.as_ref(), activity.repository.as_ref())?;
        let has_listeners = !notifications.config.channels.is_empty() && !rules.is_empty();
        Ok(has_listeners.then(|| Self { notifications, rules, host: event_host(context) }))
    }

    /// True if the activity has a problem that was reported and is not yet resolved.
    fn has_open_problem(&self, activity: &Activity) -> Result<bool, Failure> {
        let key = activity.key(&self.host);
        Ok(self.open_keys()?.contains(&key))
    }

    /// The keys of all unresolved problems.
    fn open_keys(&self) -> Result<Vec<String>, Failure> {
        let listing = self.notifications.notifier()?.outbox.list()?;
        Ok(listing.entries.into_iter().filter(OutboxEntry::is_open).map(|entry| entry.event.key).collect())
    }

    fn raise(&self, activity: &Activity, outcome: EventOutcome, text: &str) -> Result<RaiseResult, Failure> {
        let rules: Vec<&NotifyRule> = self.rules.iter().collect();
        let raised = self.notifications.notifier()?.raise(event(&self.host, activity, outcome, text), &rules);
        raised.map_err(Failure::from)
    }
}

fn raise(
    context: &Context,
    activity: &Activity,
    outcome: EventOutcome,
    text: &str,
) -> Result<RaiseResult, Failure> {
    match EventSender::open(context, activity)? {
        Some(sender) => sender.raise(activity, outcome, text),
        None => Ok(RaiseResult::NoRecipients),
    }
}

/// Sends a start event to the monitors that subscribe to it. Healthchecks is skipped on laptops and in interactive
/// runs, because it raises an alarm unless an end event follows soon. A laptop cannot guarantee one, and an interactive
/// run sends one only on success.
pub fn report_start(context: &Context, activity: &Activity) {
    let raised = EventSender::open(context, activity).and_then(|sender| {
        let Some(mut sender) = sender else { return Ok(RaiseResult::NoRecipients) };
        if is_laptop() || triage::is_interactive(context, activity) {
            let kind = |name: &String| Some(&sender.notifications.config.channels.get(name)?.kind);
            for rule in &mut sender.rules {
                rule.to.retain(|name| !matches!(kind(name), Some(ChannelKind::Healthchecks { .. })));
            }
        }
        sender.raise(activity, EventOutcome::Started, "")
    });
    match raised {
        Ok(RaiseResult::Queued(..)) => {
            report_delivery(context, deliver(context, START_TIMEOUT, ErrorKind::Interrupted.exit_status()))
        }
        Ok(_) => {}
        Err(failure) => report_failure(context, &failure),
    }
}

/// Runs `work`, which adds metrics and findings to `activity`, and reports the result.
pub fn run_and_report(
    context: &Context,
    mut activity: Activity,
    work: impl FnOnce(&mut Activity) -> CommandResult,
) -> CommandResult {
    let result = work(&mut activity);
    report_result(context, &activity, &result);
    result
}

/// Records and reports a result, unless the command is waiting, was already running, or has failed in an interactive
/// session.
pub fn report_result(context: &Context, activity: &Activity, result: &CommandResult) {
    let findings = &activity.findings;
    let (outcome, text) = match result {
        Ok(CommandOutcome::Done) => (EventOutcome::Ok, findings.trim_end().to_owned()),
        Ok(CommandOutcome::Reported(kind)) if is_benign(*kind) => return,
        Ok(CommandOutcome::Reported(kind)) if findings.is_empty() => {
            (outcome_of(*kind), kind.description().to_owned())
        }
        Ok(CommandOutcome::Reported(kind)) => (outcome_of(*kind), findings.trim_end().to_owned()),
        Err(failure) if is_benign(failure.kind()) => return,
        Err(failure) => (outcome_of(failure.kind()), failure.message().to_owned()),
    };
    let has_failed = outcome == EventOutcome::Failed;
    let error = result.as_ref().err().filter(|_| has_failed).map(Failure::kind);
    // Damage and incomplete job snapshots persist, so they are reported even in an interactive session.
    let is_transient = has_failed || outcome == EventOutcome::Partial && activity.job.is_none();
    if is_transient && triage::is_interactive(context, activity)
        || triage::is_likely_typo(context, activity, error)
    {
        return;
    }
    let was_interrupted = has_failed && triage::was_interrupted(context, activity);
    let exit_status = result.as_ref().map_or_else(Failure::exit_status, |ending| ending.exit_status());
    let remedy = result.as_ref().err().and_then(Failure::remedy);
    let remedy_command = remedy.cloned().map(RemedyCommand::from).or_else(|| activity.metrics.remedy.clone());
    let metrics =
        RunMetrics { remedy: remedy_command, is_cut_off: was_interrupted, ..activity.metrics.clone() };
    record_result(context, &Activity { metrics, ..activity.clone() }, outcome, exit_status, &text);
    match (activity.kind, outcome, remedy) {
        // `watch` resumes the run, and raises the alarm if that fails.
        _ if was_interrupted => {}
        ("backup", EventOutcome::Failed, _) => report_failed_backup(context, activity, &text),
        (.., Some(remedy)) => {
            let repo =
                if activity.job.is_some() { activity.repository.as_ref() } else { Some(&activity.name) };
            let repo = repo.map(String::as_str);
            let command = RemedyCommand::from(remedy.clone()).safe_command_line(repo);
            notify(
                context,
                activity,
                outcome,
                &alarm_body(&format!("{text}\n{}", remedy.advice(repo)), &command),
            );
        }
        // A command that has found a remedy has put it into the text.
        _ if matches!(outcome, EventOutcome::Failed | EventOutcome::Partial)
            && triage::is_scheduled(context)
            && activity.metrics.remedy.is_none() =>
        {
            notify(context, activity, outcome, &alarm_body(&text, &triage::command_line()));
        }
        _ => notify(context, activity, outcome, &text),
    }
}

/// Reports a failed backup, with the time since the last successful one.
fn report_failed_backup(context: &Context, activity: &Activity, text: &str) {
    let job =
        context.settings().ok().and_then(|all| activity.job.as_ref().and_then(|name| all.job.get(name)));
    let host = job.and_then(|job| job.host.clone()).unwrap_or_else(|| event_host(context));
    let overdue_after = context.settings().ok().and_then(|settings| {
        job.map_or_else(|| settings.objectives.clone(), |job| job.objectives.or(&settings.objectives)).rpo
    });
    let last_success = activity.load_history(context).and_then(|record| record.done_at());
    let overdue = OverdueTask {
        host: &host,
        name: &activity.name,
        noun: "backup",
        last_success,
        max_age: overdue_after,
    };
    let title = Some(overdue.failure_title(context.clock.now()));
    let summary = format!(
        "The backup of {} failed: {text}",
        format::weekday_or_date(activity.started_at, context.clock.now())
    );
    let text = alarm_body(&summary, &backup_command(&activity.record_name()));
    notify(context, &Activity { title, ..activity.clone() }, EventOutcome::Failed, &text);
}

/// Records a result and its metrics.
pub(crate) fn record_result(
    context: &Context,
    activity: &Activity,
    outcome: EventOutcome,
    exit_status: u8,
    text: &str,
) {
    let metrics = RunMetrics {
        cpu_seconds: Some(process::cpu_seconds() - activity.cpu_seconds_at_start),
        peak_memory_bytes: memory::peak_bytes(),
        ..activity.metrics.clone()
    };
    let attempt = TaskRun {
        host: event_host(context),
        began: activity.started_at,
        ended: context.clock.now(),
        outcome,
        exit_status,
        message: text.to_owned(),
        figures: metrics,
    };
    let recorded = context.state_dir().and_then(|state| {
        let recorded = TaskHistoryStore::open(&state).append(activity.kind, &activity.record_key(), attempt);
        recorded.map_err(Failure::from)
    });
    if let Err(failure) = recorded {
        context.listener.report_unusable_dir(LocalDir::State, failure.message());
    }
}

/// Raises an event for a command.
pub(crate) fn notify(context: &Context, activity: &Activity, outcome: EventOutcome, text: &str) {
    update_failures(context, activity, outcome, text);
    await_delivery(context, raise(context, activity, outcome, text));
}

/// Opens or resolves the problem of `activity`, and sends nothing.
pub(crate) fn update_failures(context: &Context, activity: &Activity, outcome: EventOutcome, text: &str) {
    if let Err(failure) = triage::update_failures(context, activity, outcome, text) {
        context.listener.report_unusable_dir(LocalDir::State, failure.message());
    }
}

/// Makes this command deliver what it has `raised` before it ends.
pub fn await_delivery(context: &Context, raised: Result<RaiseResult, Failure>) {
    match raised {
        Ok(RaiseResult::Queued(..) | RaiseResult::Repeated(_)) => HAS_RAISED_EVENT.set(true),
        Ok(RaiseResult::NoRecipients) => {}
        Err(failure) => report_failure(context, &failure),
    }
}

/// Resolves the activity's open problem. If there is none, sends `notice`, if given.
pub fn resolve(context: &Context, activity: &Activity, notice: Option<&str>) {
    update_failures(context, activity, EventOutcome::Ok, "");
    let raised = EventSender::open(context, activity).and_then(|sender| match (sender, notice) {
        (Some(sender), _) if sender.has_open_problem(activity)? => {
            sender.raise(activity, EventOutcome::Ok, notice.unwrap_or_default())
        }
        (Some(sender), Some(notice)) => sender.raise(activity, EventOutcome::Notice, notice),
        _ => Ok(RaiseResult::NoRecipients),
    });
    await_delivery(context, raised);
}

fn is_benign(kind: ErrorKind) -> bool {
    // A user at a terminal knows about the interrupt; an unattended one, such as a timeout, is a failure.
    let is_user_interrupt = kind == ErrorKind::Interrupted && terminal::stderr_is_terminal();
    is_user_interrupt || matches!(kind, ErrorKind::Busy | ErrorKind::Waiting | ErrorKind::Deferred)
}

fn outcome_of(kind: ErrorKind) -> EventOutcome {
    match kind {
        ErrorKind::Partial => EventOutcome::Partial,
        ErrorKind::Degraded => EventOutcome::Degraded,
        ErrorKind::Damage => EventOutcome::Damage,
        ErrorKind::Objective => EventOutcome::Missed,
        _ => EventOutcome::Failed,
    }
}

thread_local! {
    /// True if this command raised an event, and so must wait for delivery before exiting.
    static HAS_RAISED_EVENT: Cell<bool> = const { Cell::new(false) };
}

/// Called at the end of a command with `status`: delivers all pending events, within time limits.
pub fn finish(context: &Context, status: u8) {
    if !context.has_settings() {
        return;
    }
    let has_raised = HAS_RAISED_EVENT.replace(false);
    let Ok(notifications) = Notifications::open(context) else { return };
    let has_outbox = notifications.state_dir.join("notify").join("outbox").is_dir();
    if notifications.config.channels.is_empty()
        || !(has_raised || has_outbox && has_due_deliveries(&notifications))
    {
        return;
    }
    let timeout = if has_raised {
        notifications.config.delivery_timeout
    } else {
        notifications.config.delivery_timeout.min(BACKLOG_TIMEOUT)
    };
    report_delivery(context, deliver(context, timeout, status));
}

fn has_due_deliveries(notifications: &Notifications) -> bool {
    let Ok(notifier) = notifications.notifier() else { return false };
    let now = notifier.now().seconds;
    let entries = notifier.outbox.list().map(|found| found.entries).unwrap_or_default();
    let pending = monitoring::notify::entry::DeliveryState::Pending;
    entries.iter().any(|entry| {
        entry.deliveries.iter().any(|one| one.state == pending && one.due <= now)
            || entry.next_step().is_some_and(|(_, due)| due <= now)
    })
}

/// Delivers pending events. An interrupt abandons a hung server, leaving them in the outbox for later.
fn deliver(context: &Context, timeout: Duration, status: u8) -> Result<DeliveryStats, Failure> {
    let interrupt = context.interrupt_flag();
    // An interrupted command has already used up most of its grace period.
    let grace = if interrupt.is_set() { ExitDeadline::SHORT_GRACE / 3 } else { ExitDeadline::SHORT_GRACE };
    let _deadline = ExitDeadline::start(interrupt, grace, status);
    let notifications = Notifications::open(context)?;
    notifications.notifier()?.run(timeout).map_err(Failure::from)
}

fn report_delivery(context: &Context, result: Result<DeliveryStats, Failure>) {
    match result {
        Ok(delivered) => warn_of_delivery_errors(context, &delivered),
        Err(failure) => report_failure(context, &failure),
    }
}

pub fn warn_of_delivery_errors(context: &Context, delivered: &DeliveryStats) {
    for error in &delivered.errors {
        context.output.warning(error);
    }
    if delivered.pending > 0 && !delivered.errors.is_empty() {
        context
            .output
            .note("the message stays in the outbox and will be retried; see `lifeboat notify outbox`");
    }
}

pub(crate) fn report_failure(context: &Context, failure: &Failure) {
    context.output.warning(&format!("notifications cannot be sent: {}", failure.message()));
}
