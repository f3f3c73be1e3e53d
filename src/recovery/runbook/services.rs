//! Services that a run needs from higher layers: messages, secrets, and lifeboat's own commands.
//!
//! Backups, restores and plans run as child `lifeboat` processes. This isolates their crashes from the run,
//! makes the commands shown the ones that actually run, and lets each resume from its own journal.

use std::path::{Path, PathBuf};

use engine::base::secret::SecretText;
use engine::sys::command::Invocation;
use engine::sys::home::HomeDir;
use monitoring::notify::event::EventSeverity;
use monitoring::notify::model::SecretSource;

use crate::runbook::record::{OperatorQuestion, RunbookEntry};
use crate::runbook::state::RunState;

#[derive(Clone, Debug, PartialEq)]
pub struct RunMessage {
    /// An idempotency key: a message submitted twice is sent only once.
    pub id: String,
    /// The run that sends it.
    pub run: String,
    /// Contacts, groups or channels.
    pub to: Vec<String>,
    pub title: String,
    /// The text below the title.
    pub text: String,
    pub severity: EventSeverity,
    /// Whether the message is part of a drill, in which case the sender marks it as such.
    pub is_drill: bool,
    /// The question that the message asks, if any.
    pub question: Option<OpenQuestion>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct OpenQuestion {
    pub run: String,
    pub step: String,
    pub question: OperatorQuestion,
}

/// The result of submitting a message.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SubmitResult {
    /// The recipients who were, or may have been, reached.
    pub recipients: Vec<String>,
    /// Describes who was not reached and why. Delivery to them is retried.
    pub delivery_error: Option<String>,
}

pub trait RunServices: Sync {
    /// Queues a message durably, and waits briefly for its delivery. Each id is sent only once.
    fn notify(&self, message: &RunMessage) -> Result<SubmitResult, String>;

    /// Whether the message `id` has by now reached all of `to`.
    fn is_delivered(&self, id: &str, to: &[String]) -> bool;

    /// A private directory into which the step `path` of the drill `run` restores. The files are meant for `wanted`.
    fn stage(&self, run: &str, path: &str, wanted: Option<&Path>) -> Result<PathBuf, String>;

    /// Moves those files to where later steps find them, and returns that directory: `wanted`, if it was missing or empty.
    /// They are removed when the run ends.
    fn unstage(&self, run: &str, path: &str) -> Result<PathBuf, String>;

    /// Prepares `lifeboat ARGUMENTS` with the same configuration and repository.
    fn lifeboat_invocation(&self, arguments: &[String], repository: Option<&str>) -> Invocation;

    fn secret(&self, source: &SecretSource) -> Result<SecretText, String>;

    /// The home directory that `~` expands to in step paths.
    fn home(&self) -> HomeDir {
        HomeDir::default()
    }
}

/// Receives the events of a run.
pub trait RunObserver: Sync {
    /// Called after a record was written, with the new state of the run.
    fn on_entry(&self, entry: &RunbookEntry, state: &RunState);

    /// Reports a message that is not recorded in the run's journal.
    fn note(&self, text: &str);
}
