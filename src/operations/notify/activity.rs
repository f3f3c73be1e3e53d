//! Activities: descriptions of what a command did, for events and records.

use std::collections::BTreeMap;

use config::environment;
use context::{Context, RepositoryChoice};
use engine::base::time::{Clock as _, Timestamp};
use engine::sys::clock::{SystemClock, awake_and_asleep_seconds};
use engine::sys::process;
use monitoring::health::goals::problem_key;
use monitoring::health::record::{RunMetrics, TaskHistory, TaskHistoryStore};
use monitoring::notify::channel::traces;
use monitoring::notify::event::{EventOutcome, EventSeverity, LAGGING_REPLICAS_KEY, NotifyEvent};

/// An action of a command, as events describe it.
#[derive(Clone, Debug, Default)]
pub struct Activity {
    /// `backup`, `check`, `restore`, `replica-sync`, …
    pub kind: &'static str,
    pub name: String,
    pub job: Option<String>,
    /// The repository, if it has a name in the configuration.
    pub repository: Option<String>,
    pub started_at: Timestamp,
    /// The id that links a run's start and end events.
    pub run_id: String,
    pub metrics: RunMetrics,
    /// The process's CPU time when the activity began, in seconds.
    pub cpu_seconds_at_start: f64,
    /// For how long the machine had been suspended by then.
    pub asleep_seconds_at_start: i64,
    pub details: BTreeMap<String, String>,
    pub is_drill: bool,
    /// Overrides `name` in the problem key, so that a quick check cannot resolve a thorough check's alert.
    pub key_subject: Option<String>,
    /// Overrides `name` in records.
    pub record_name_override: Option<String>,
    /// True if the problem is not tied to one host, so any host can resolve it.
    pub is_host_independent: bool,
    /// Overrides the title generated from the other fields.
    pub title: Option<String>,
    /// Overrides how the title words the outcome.
    pub outcome_text: Option<String>,
    /// Details of the result beyond the exit status.
    pub findings: String,
    /// The command that resolves a problem, if that is not the one that found it.
    pub command: Option<String>,
    /// Overrides the outcome's default severity.
    pub severity: Option<EventSeverity>,
}

impl Activity {
    pub(crate) fn begin(kind: &'static str, name: &str) -> Self {
        Self {
            kind,
            name: name.to_owned(),
            started_at: SystemClock.now(),
            run_id: monitoring::notify::channel::ping::run_id(),
            cpu_seconds_at_start: process::cpu_seconds(),
            asleep_seconds_at_start: awake_and_asleep_seconds().1,
            ..Self::default()
        }
    }

    /// Begins an activity named after a repository.
    pub fn of_repository(kind: &'static str, choice: &RepositoryChoice) -> Self {
        Self { repository: choice.name.clone(), ..Self::begin(kind, &choice.title()) }
    }

    pub(crate) fn key(&self, host: &str) -> String {
        let subject = self.key_subject.as_ref().unwrap_or(&self.name);
        if self.is_host_independent {
            format!("{}/{subject}", self.kind)
        } else {
            problem_key(self.kind, host, subject)
        }
    }

    /// The name used in records. Ad hoc backups get a trailing slash, so they cannot collide with a job name.
    pub(super) fn record_name(&self) -> String {
        let is_ad_hoc_backup = self.kind == "backup" && self.job.is_none();
        if is_ad_hoc_backup { format!("{}/", self.name) } else { self.name.clone() }
    }

    pub(crate) fn load_history(&self, context: &Context) -> Option<TaskHistory> {
        TaskHistoryStore::open(&context.state_dir().ok()?).load(self.kind, &self.record_key())
    }

    pub(super) fn record_key(&self) -> String {
        self.record_name_override.clone().unwrap_or_else(|| self.record_name())
    }

    pub fn add_detail(&mut self, name: &str, value: impl std::fmt::Display) {
        self.details.insert(name.to_owned(), value.to_string());
    }
}

pub(super) fn event(host: &str, activity: &Activity, outcome: EventOutcome, text: &str) -> NotifyEvent {
    let (kind, name) = (activity.kind, &activity.name);
    let lagging =
        activity.metrics.replicas.iter().flatten().filter(|one| !one.is_up || one.missing_objects > 0);
    let lagging = Vec::from_iter(lagging.map(|one| one.name.as_str())).join(", ");
    let degraded_text =
        format!("succeeded, but not on {}", if lagging.is_empty() { "all replicas" } else { &lagging });
    let outcome_text = match outcome {
        EventOutcome::Missed if kind == "lock-audit" => "found objects whose lock is missing or expires soon",
        EventOutcome::Missed if kind == "lock-extend" => "could not lock everything",
        EventOutcome::Started => "started",
        EventOutcome::Ok => "succeeded",
        EventOutcome::Degraded => &degraded_text,
        EventOutcome::Partial => "is incomplete",
        EventOutcome::Failed => "failed",
        EventOutcome::Missed => "is overdue",
        EventOutcome::Damage => "found damage",
        EventOutcome::Notice => "has a notice",
    };
    let outcome_text = activity.outcome_text.as_deref().unwrap_or(outcome_text);
    let subject = match kind {
        "runbook" => format!("runbook {name}"),
        "runbook-step" => format!("runbook step {name}"),
        _ => format!("{kind} of {name}"),
    };
    let title = activity.title.clone().unwrap_or_else(|| format!("{host}: {subject} {outcome_text}"));
    let mut event = NotifyEvent::new(SystemClock.now(), host, kind, outcome, name, title).with_text(text);
    event.job = activity.job.clone();
    event.details = activity.details.clone();
    event.details.insert("run".into(), activity.run_id.clone());
    if outcome.is_bad() && !lagging.is_empty() {
        event.details.insert(LAGGING_REPLICAS_KEY.into(), lagging);
    }
    // By convention, a caller passes its trace context in this variable.
    let parent = environment::named("TRACEPARENT").and_then(|text| text.into_string().ok());
    let parent = parent.filter(|text| traces::parse_traceparent(text).is_some());
    event.details.extend(parent.map(|parent| ("traceparent".to_owned(), parent)));
    event.began = Some(activity.started_at);
    event.is_drill = activity.is_drill;
    event.severity = activity.severity.unwrap_or(event.severity);
    event.key = activity.key(host);
    event
}
