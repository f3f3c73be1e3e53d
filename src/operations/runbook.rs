//! Services for a run: messages through the outbox, secrets, and lifeboat's own commands as processes.

pub mod pending;
pub mod sandbox;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use config::environment;
use context::Context;
use context::exit::Failure;
use context::selection::event_host;
use engine::base::duration::format_duration;
use engine::base::error_kind::chain;
use engine::base::secret::SecretText;
use engine::base::time::Clock as _;
use engine::sys::clock::SystemClock;
use engine::sys::command::Invocation;
use engine::sys::file::absolute;
use engine::sys::home::HomeDir;
use engine::text::escape::shell;
use monitoring::notify::channel::SecretResolver as _;
use monitoring::notify::entry::{Acknowledgement, DeliveryState, OutboxEntry};
use monitoring::notify::event::{AlertAction, AnswerLink, EventId, EventOutcome, EventSeverity, NotifyEvent};
use monitoring::notify::model::{NamedRecipient, SecretSource};
use monitoring::notify::route::call_order;
use recovery::runbook::answer::write_answer;
use recovery::runbook::link::{LinkGrant, LinkSigner};
use recovery::runbook::model::EvidenceForm;
use recovery::runbook::record::{OperatorAction, OperatorAnswer, OperatorQuestion, QuestionKind};
use recovery::runbook::runs::RunStore;
use recovery::runbook::services::{OpenQuestion, RunMessage, RunServices, SubmitResult};
use recovery::runbook::state::RunState;

use crate::notify::{CliSecrets, Notifications};

/// How long to try delivering a message before leaving it to other processes.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(10);
/// Polling interval for a message that another thread is sending.
const DELIVERY_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Link lifetime for questions without a time limit.
const LINK_LIFETIME_SECONDS: i64 = 7 * 86_400;
/// Maximum question length in a message with links; each link takes about 350 characters.
const QUESTION_MAX_CHARS: usize = 700;

/// Names of everybody who can receive messages, if there is a configuration.
pub fn recipients(context: &Context) -> Option<BTreeSet<String>> {
    let notifications = Notifications::open(context).ok()?;
    let names: BTreeSet<String> = notifications.config.names().into_iter().map(str::to_owned).collect();
    (!names.is_empty() || !context.settings().ok()?.repository.is_empty()).then_some(names)
}

/// A message that can also be acknowledged through its channel.
struct PendingAcknowledgement {
    event: EventId,
    step: String,
    recipient: String,
}

impl PendingAcknowledgement {
    /// Passes the acknowledgement of `entry` to the run. False if there is none yet.
    fn forward(&self, entry: &OutboxEntry, inbox: &Path) -> bool {
        let Some(ack) = entry.acknowledged.first() else { return false };
        let by = if ack.by.is_empty() { self.recipient.clone() } else { ack.by.clone() };
        let mut answer = OperatorAnswer::new(&self.step, OperatorAction::Ack, &by, &ack.via, ack.time);
        // Derive the id from the event, so that the acknowledgement is counted only once.
        answer.id = format!("n{}", self.event);
        answer.note = ack.note.clone();
        write_answer(inbox, &answer).is_ok()
    }
}

pub struct CliServices {
    notifications: Option<Notifications>,
    secrets: CliSecrets,
    program: PathBuf,
    global_args: Vec<OsString>,
    /// The value of `--repo`, for steps that name no repository.
    repository: Option<String>,
    links: Option<(LinkSigner, String)>,
    host: String,
    runs: RunStore,
    temporary_dir: PathBuf,
    /// Held while a sandbox is chosen or filled, which parallel steps may do at once.
    sandbox_lock: Mutex<()>,
    pending_acks: Mutex<Vec<PendingAcknowledgement>>,
}

impl CliServices {
    /// Builds the services from the command line and the configuration.
    pub fn open(context: &Context, runs: &RunStore) -> Result<Self, Failure> {
        let notifications = Notifications::open(context)?;
        let program = environment::current_exe()?;
        let state = context.state_dir()?;
        let links = match runs.served_url() {
            Some(url) => Some((LinkSigner::open(&state)?, url)),
            None => None,
        };
        Ok(Self {
            notifications: (!notifications.config.channels.is_empty()).then_some(notifications),
            secrets: CliSecrets::new(context),
            program,
            global_args: global_args(context),
            repository: context.global.repo.clone(),
            links,
            host: event_host(context),
            runs: runs.clone(),
            temporary_dir: absolute(sandbox::temporary_dir(context)),
            sandbox_lock: Mutex::default(),
            pending_acks: Mutex::default(),
        })
    }

    /// Expands the groups in `names`, so that each member gets their own message and links.
    fn expand_groups(&self, notifications: &Notifications, names: &[String]) -> Vec<String> {
        let mut recipients = Vec::new();
        for name in names {
            match notifications.config.find(name) {
                Some(NamedRecipient::Group(group)) => {
                    recipients.extend(call_order(group, SystemClock.now().seconds))
                }
                _ => recipients.push(name.clone()),
            }
        }
        let mut seen = BTreeSet::new();
        recipients.retain(|name| seen.insert(name.clone()));
        recipients
    }

    /// The links by which a person can answer.
    fn answer_links(&self, question: &OpenQuestion, recipient: &str) -> Vec<AnswerLink> {
        let Some((links, base)) = &self.links else { return Vec::new() };
        let now = SystemClock.now().seconds;
        let seconds = seconds_to_answer(&question.question)
            .and_then(|seconds| i64::try_from(seconds).ok())
            .unwrap_or(LINK_LIFETIME_SECONDS);
        // Double the time, because an escalation restarts the wait and the link must still work.
        let expires = now.saturating_add(seconds.saturating_mul(2)).saturating_add(60);
        answer_grants(&question.run, &question.step, &question.question, recipient, expires)
            .into_iter()
            .map(|(label, grant)| AnswerLink {
                label,
                url: format!("{base}/a/{}", links.token(&grant)),
                opens: question.question.evidence != EvidenceForm::None && grant.deed == OperatorAction::Ack,
            })
            .collect()
    }

    fn send(
        &self,
        notifications: &Notifications,
        message: &RunMessage,
        recipient: &str,
    ) -> Result<EventId, String> {
        let event_id = event_id(&message.id, recipient).ok_or("cannot derive an event id")?;
        let outcome = match message.severity {
            EventSeverity::Info => EventOutcome::Notice,
            _ => EventOutcome::Failed,
        };
        let mut event = NotifyEvent::new(
            SystemClock.now(),
            &self.host,
            "runbook",
            outcome,
            &message.id,
            message.title.clone(),
        );
        event.id = event_id.clone();
        event.severity = message.severity;
        event.text = message.text.clone();
        event.is_drill = message.is_drill;
        event.details.insert("run".into(), message.run.clone());
        if let Some(question) = &message.question {
            event.links = self.answer_links(question, recipient);
            if !event.links.is_empty() {
                event.text = truncate_question(&event.text, &question.run);
            }
            let lines = event.links.iter().map(|link| format!("\n{}: {}", link.label, link.url));
            let lines: String = lines.collect();
            event.text.push_str(&format!("\n{lines}"));
            // Acknowledgeable messages already include their own instructions.
            if question.question.kind != QuestionKind::Acknowledgement {
                event.text.push_str(&how_to_answer(question));
            }
            event.details.insert("step".into(), question.step.clone());
        }
        let needs_ack =
            message.question.as_ref().is_some_and(|asks| asks.question.kind == QuestionKind::Acknowledgement);
        let action = if needs_ack { AlertAction::Trigger } else { AlertAction::Notice };
        let notifier = notifications.notifier().map_err(|failure| failure.message().to_owned())?;
        notifier.send(event, action, &[recipient.to_owned()], None).map_err(|error| chain(&error))?;
        if let Some(question) = message.question.as_ref().filter(|_| needs_ack) {
            let mut pending_acks = self.pending_acks.lock().unwrap_or_else(PoisonError::into_inner);
            if !pending_acks.iter().any(|one| one.event == event_id) {
                let (event, step) = (event_id.clone(), question.step.clone());
                let pending = PendingAcknowledgement { event, step, recipient: recipient.to_owned() };
                // Pass on an earlier acknowledgement now: a run resumed with `--no-wait` would miss it.
                let entry = notifier.status(event_id.as_str());
                if !entry.is_ok_and(|entry| pending.forward(&entry, &self.runs.inbox_dir(&question.run))) {
                    pending_acks.push(pending);
                }
            }
        }
        Ok(event_id)
    }

    /// Delivers `event`, or waits for another thread to do so. The error says why it is still undelivered.
    fn deliver(&self, notifications: &Notifications, event: &EventId, recipient: &str) -> Result<(), String> {
        let notifier = notifications.notifier().map_err(|failure| failure.message().to_owned())?;
        let started = Instant::now();
        loop {
            let remaining = DELIVERY_TIMEOUT.saturating_sub(started.elapsed());
            notifier.deliver(remaining).map_err(|error| error.to_string())?;
            let entry = notifier.status(event.as_str()).map_err(|error| error.to_string())?;
            if has_arrived(&entry) {
                return Ok(());
            }
            if remaining.is_zero() || entry.deliveries.iter().all(|one| one.claim.is_none()) {
                let why = entry.deliveries.iter().find_map(|one| one.error.as_deref());
                return Err(format!("{recipient} was not notified {}", why.unwrap_or("yet")));
            }
            thread::sleep(DELIVERY_POLL_INTERVAL);
        }
    }

    /// Sends due messages; passes acknowledgements from channels to the run, and from the run to channels.
    pub fn exchange_messages(&self, inbox: &Path, state: &RunState) -> Vec<String> {
        let Some(notifications) = &self.notifications else { return Vec::new() };
        let Ok(notifier) = notifications.notifier() else { return Vec::new() };
        let errors = match notifier.run(DELIVERY_TIMEOUT) {
            Ok(delivered) => delivered.errors,
            Err(error) => vec![error.to_string()],
        };
        let mut pending_acks = self.pending_acks.lock().unwrap_or_else(PoisonError::into_inner);
        pending_acks.retain(|one| {
            let Ok(entry) = notifier.status(one.event.as_str()) else { return true };
            if let Some(by) = answered_by(state, &one.step) {
                let (time, via) = (SystemClock.now(), "runbook".to_owned());
                let ack = Acknowledgement { by, time, via, note: None };
                return notifier.acknowledge(&one.event, ack).is_err();
            }
            !one.forward(&entry, inbox)
        });
        errors
    }

    /// Closes the open questions of a run that is over.
    pub fn close(&self, run: &str) {
        if let Some(notifications) = &self.notifications {
            close_questions(notifications, run);
        }
    }

    /// True if any notification channel is configured.
    pub fn has_channels(&self) -> bool {
        self.notifications.is_some()
    }
}

/// The id of the event that carries the message `id` to one recipient.
fn event_id(id: &str, recipient: &str) -> Option<EventId> {
    EventId::parse(&blake3::hash(format!("{id}\0{recipient}").as_bytes()).to_hex()[..12])
}

/// Whether any channel has, or may have, delivered the event.
fn has_arrived(entry: &OutboxEntry) -> bool {
    entry.deliveries.iter().any(|one| matches!(one.state, DeliveryState::Delivered | DeliveryState::InDoubt))
}

/// Closes the open questions of a finished run, so that none of its alarms stay open.
pub fn close_questions(notifications: &Notifications, run: &str) {
    let Ok(notifier) = notifications.notifier() else { return };
    let entries = notifier.outbox.list().map(|found| found.entries).unwrap_or_default();
    let belongs_to_run = |entry: &&OutboxEntry| {
        entry.is_open()
            && entry.event.kind == "runbook"
            && entry.event.details.get("run").is_some_and(|of| of == run)
    };
    for entry in entries.iter().filter(belongs_to_run) {
        // If this fails, the question merely stays in the list.
        let _ = notifier.close(&entry.event.id);
    }
}

/// The person who last answered a finished step, if any.
fn answered_by(state: &RunState, step: &str) -> Option<String> {
    state.step_end(step)?;
    let answers = &state.steps.get(step)?.question_state.as_ref()?.answers;
    answers.last().map(|answer| answer.by.clone())
}

/// Shortens a question to leave room for links: chats and text messages are truncated at the end.
fn truncate_question(text: &str, run: &str) -> String {
    match text.char_indices().nth(QUESTION_MAX_CHARS) {
        None => text.to_owned(),
        Some((end, _)) => format!("{}… (lifeboat runbook status {run} shows the full text)", &text[..end]),
    }
}

/// All possible answers to a question, with labels for their links.
pub fn answer_grants(
    run: &str,
    step: &str,
    question: &OperatorQuestion,
    recipient: &str,
    expires: i64,
) -> Vec<(String, LinkGrant)> {
    let make_grant = |label: &str, operator_action: OperatorAction| {
        (label.to_owned(), LinkSigner::grant(run, step, operator_action, recipient, expires))
    };
    match question.kind {
        QuestionKind::Approval if question.other_key => vec![make_grant("Refuse", OperatorAction::Refuse)],
        QuestionKind::Approval => {
            vec![make_grant("Approve", OperatorAction::Approve), make_grant("Refuse", OperatorAction::Refuse)]
        }
        QuestionKind::Acknowledgement => vec![make_grant("Acknowledge", OperatorAction::Ack)],
        QuestionKind::Manual => {
            vec![
                make_grant("Done", OperatorAction::Ack),
                make_grant("It cannot be done", OperatorAction::Fail),
            ]
        }
        QuestionKind::Choice => question
            .options
            .iter()
            .map(|(value, meaning)| {
                let (_, mut grant) = make_grant("", OperatorAction::Choose);
                grant.value = Some(value.clone());
                (format!("{value} ({meaning})"), grant)
            })
            .collect(),
    }
}

fn seconds_to_answer(question: &OperatorQuestion) -> Option<u64> {
    question.within_ms.map(|ms| (ms / 1000).max(1))
}

/// The instructions for answering, appended to a question.
fn how_to_answer(question: &OpenQuestion) -> String {
    let mut text = format!(
        "\n\nType: lifeboat runbook {}",
        answer_commands(&question.run, &question.step, &question.question).join("\nor: lifeboat runbook ")
    );
    if question.question.kind == QuestionKind::Approval {
        text += &format!("\nTo refuse: lifeboat runbook approve {} {} --refuse", question.run, question.step);
    }
    if question.question.other_key {
        text += "\nUse your own key: the one that started the run cannot approve.";
    }
    if let Some(seconds) = seconds_to_answer(&question.question) {
        text += &format!("\nAnswer within {}.", format_duration(Duration::from_secs(seconds)));
    }
    text
}

/// The commands that answer a question, without the program's name: one for each option of a choice.
pub fn answer_commands(run: &str, step: &str, question: &OperatorQuestion) -> Vec<String> {
    let choose = |(value, meaning): &(String, String)| {
        format!("ack {run} {step} --choose {}  # {}", shell(value), meaning.replace('\n', " "))
    };
    match (question.kind, question.evidence) {
        (QuestionKind::Approval, _) => vec![format!("approve {run} {step}")],
        (QuestionKind::Choice, _) => question.options.iter().map(choose).collect(),
        (_, EvidenceForm::None) => vec![format!("ack {run} {step}")],
        (_, EvidenceForm::Text) => vec![format!("ack {run} {step} --note 'done, and looked at'")],
        (_, EvidenceForm::File) => vec![format!("ack {run} {step} --file 'the evidence'")],
    }
}

/// The global options that a child process needs to use the same keys, files and limits.
fn global_args(context: &Context) -> Vec<OsString> {
    let global = &context.global;
    let mut args: Vec<OsString> = Vec::new();
    let mut add = |flag: &str, value: OsString| args.extend([flag.into(), value]);
    if let Some(config) = &global.config {
        add("--config", absolute(config).into());
    }
    global.identity.iter().for_each(|identity| add("--identity", absolute(identity).into()));
    let paths = [
        ("--passphrase-file", &global.passphrase_file),
        ("--cache-dir", &global.cache_dir),
        ("--state-dir", &global.state_dir),
    ];
    for (flag, path) in paths {
        if let Some(path) = path {
            add(flag, absolute(path).into());
        }
    }
    if let Some(command) = &global.passphrase_command {
        add("--passphrase-command", command.into());
    }
    let limits = [
        ("--memory-limit", global.memory_limit),
        ("--limit-upload", global.limit_upload),
        ("--limit-download", global.limit_download),
        ("--connections", global.connections.map(u64::from)),
    ];
    for (flag, limit) in limits {
        if let Some(limit) = limit {
            add(flag, limit.to_string().into());
        }
    }
    // A failed child's output goes into the journal, which progress and success messages would clutter.
    args.extend(["--no-progress".into(), "--quiet".into()]);
    args
}

impl RunServices for CliServices {
    fn notify(&self, message: &RunMessage) -> Result<SubmitResult, String> {
        let Some(notifications) = &self.notifications else {
            return Err("notifications cannot be sent: the configuration has no channels (see \
                        lifeboat.toml(5))"
                .into());
        };
        let recipients = self.expand_groups(notifications, &message.to);
        let (mut sent, mut notified, mut failures) = (Vec::new(), Vec::new(), Vec::new());
        for recipient in &recipients {
            match self.send(notifications, message, recipient) {
                Ok(event) => sent.push((event, recipient)),
                Err(why) => failures.push(format!("{recipient} was not notified: {why}")),
            }
        }
        for (event, recipient) in sent {
            match self.deliver(notifications, &event, recipient) {
                Ok(()) => notified.push(recipient.clone()),
                Err(why) => failures.push(why),
            }
        }
        let unreached = (!failures.is_empty()).then(|| failures.join("; "));
        Ok(SubmitResult { recipients: notified, delivery_error: unreached })
    }

    fn is_delivered(&self, id: &str, to: &[String]) -> bool {
        let Some(notifications) = &self.notifications else { return false };
        let Ok(notifier) = notifications.notifier() else { return false };
        // A failure leaves the messages undelivered, which the answer says.
        let _ = notifier.deliver(DELIVERY_TIMEOUT);
        self.expand_groups(notifications, to).iter().all(|recipient| {
            let entry = event_id(id, recipient).and_then(|event| notifier.status(event.as_str()).ok());
            entry.is_some_and(|entry| has_arrived(&entry))
        })
    }

    fn stage(&self, run: &str, path: &str, wanted: Option<&Path>) -> Result<PathBuf, String> {
        let _lock = self.sandbox_lock.lock().unwrap_or_else(PoisonError::into_inner);
        sandbox::stage(&self.runs.dir(run), path, wanted, &self.temporary_dir).map_err(|error| chain(&error))
    }

    fn unstage(&self, run: &str, path: &str) -> Result<PathBuf, String> {
        let _lock = self.sandbox_lock.lock().unwrap_or_else(PoisonError::into_inner);
        sandbox::unstage(&self.runs.dir(run), path)
    }

    fn lifeboat_invocation(&self, arguments: &[String], repository: Option<&str>) -> Invocation {
        let mut args: Vec<OsString> = arguments.iter().map(OsString::from).collect();
        args.extend(self.global_args.iter().cloned());
        if let Some(repository) = repository.or(self.repository.as_deref()) {
            args.extend(["--repo".into(), OsString::from(repository)]);
        }
        Invocation::new(&self.program, args)
    }

    fn secret(&self, source: &SecretSource) -> Result<SecretText, String> {
        self.secrets.read(source)
    }

    fn home(&self) -> HomeDir {
        self.secrets.home.clone()
    }
}
