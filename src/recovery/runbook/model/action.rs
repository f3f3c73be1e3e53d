//! The actions of steps, one type for each kind.

use std::ops::Range;
use std::time::Duration;

use monitoring::notify::event::Severity;
use serde::{Deserialize, Serialize};

use crate::runbook::expr::{Expression, Template};
use crate::runbook::model::{Named, Step};

/// The action that a step performs.
#[derive(Clone, Debug)]
pub enum Action {
    Notify(Notify),
    Approval(Approval),
    Command(Command),
    Http(Http),
    Check(Condition),
    Wait(Wait),
    Manual(Manual),
    Backup(Backup),
    Restore(Restore),
    Rescue(Rescue),
    Recover(Recover),
    Drill(Rehearsal),
    Database(Database),
    Plan(Plan),
    Parallel(Vec<Step>),
    Nested(Nested),
    Choice(Choice),
}

impl Action {
    /// The value of `kind` in the file.
    pub fn kind(&self) -> &'static str {
        match self {
            Action::Notify(_) => "notify",
            Action::Approval(_) => "approval",
            Action::Command(_) => "command",
            Action::Http(_) => "http",
            Action::Check(_) => "check",
            Action::Wait(_) => "wait",
            Action::Manual(_) => "manual",
            Action::Backup(_) => "backup",
            Action::Restore(_) => "restore",
            Action::Rescue(_) => "rescue",
            Action::Recover(_) => "recover",
            Action::Drill(_) => "drill",
            Action::Database(_) => "database",
            Action::Plan(_) => "plan",
            Action::Parallel(_) => "parallel",
            Action::Nested(_) => "runbook",
            Action::Choice(_) => "choice",
        }
    }

    /// Whether the action is safe to repeat by default. The outbox deduplicates messages; `restore`, `rescue`
    /// and `plan` resume an interrupted run; a second backup just adds a snapshot. A database that is replaced a second
    /// time loses what was written since the first.
    pub fn is_idempotent(&self) -> bool {
        match self {
            Action::Command(_) => false,
            Action::Database(database) => !database.replace || database.dry_run,
            Action::Http(http) => ["GET", "HEAD"].contains(&http.call.method.as_str()),
            _ => true,
        }
    }

    /// Who is asked and what happens if they do not answer; `None` if the action asks nobody.
    pub fn asks(&self) -> Option<&Asking> {
        match self {
            Action::Notify(notify) => notify.acknowledge.as_ref(),
            Action::Approval(approval) => Some(&approval.asking),
            Action::Manual(manual) => Some(&manual.asking),
            Action::Choice(choice) => Some(&choice.asking),
            _ => None,
        }
    }
}

#[derive(Clone, Debug)]
pub struct Notify {
    /// Names of contacts, groups or channels.
    pub to: Vec<Template>,
    /// The text below the title.
    pub message: Template,
    pub severity: Severity,
    /// Whether the step fails if nobody could be notified.
    pub required: bool,
    /// Set if the step waits for an acknowledgement.
    pub acknowledge: Option<Asking>,
}

/// Settings of every action that waits for people.
#[derive(Clone, Debug, Default)]
pub struct Asking {
    /// Who may answer; empty means anybody.
    pub who: Vec<Template>,
    /// Recipients who are notified that an answer is needed.
    pub notify: Vec<Template>,
    /// The step to run if no answer arrives in time. The timeout then restarts.
    pub escalate: Option<Named<()>>,
    pub on_timeout: OnTimeout,
}

/// The action to take if nobody answers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum OnTimeout {
    #[default]
    Fail,
    /// Continue as if the step had been approved, acknowledged or done.
    Proceed,
    /// Continue with this option.
    Choose(String),
}

#[derive(Clone, Debug)]
pub struct Approval {
    pub question: Template,
    pub quorum: u32,
    /// Who may answer, and what happens on timeout.
    pub asking: Asking,
}

#[derive(Clone, Debug)]
pub struct Command {
    pub program: Program,
    pub output: OutputForm,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OutputForm {
    /// Text, without surrounding white space.
    #[default]
    Text,
    Json,
}

#[derive(Clone, Debug)]
pub struct Program {
    pub what: Executable,
    /// Additional environment variables, besides the runbook's inputs and variables.
    pub environment: Vec<Named<Setting>>,
    /// The working directory; defaults to lifeboat's own.
    pub directory: Option<Template>,
    /// The user to run as; defaults to the current user.
    pub user: Option<Template>,
    /// The group to run as; defaults to the group named after `user`.
    pub group: Option<Template>,
    pub stdin: Option<Template>,
    /// Exit statuses that mean success.
    pub success: Vec<i32>,
}

/// A program with arguments, or a script.
#[derive(Clone, Debug)]
pub enum Executable {
    /// A program and its arguments; no shell is involved.
    Arguments(Vec<Template>),
    /// A shell script. Values are passed as environment variables, never interpolated.
    Script { text: String, shell: String },
}

/// A value that may be a secret.
#[derive(Clone, Debug)]
pub enum Setting {
    Text(Template),
    /// The name of a secret, and its position in the file.
    Secret(Named<()>),
}

#[derive(Clone, Debug)]
pub struct Http {
    pub call: HttpCall,
    pub output: OutputForm,
}

/// An HTTP request and its expected response.
#[derive(Clone, Debug)]
pub struct HttpCall {
    pub method: String,
    pub url: Template,
    pub headers: Vec<Named<Setting>>,
    pub body: Option<Template>,
    /// Statuses that mean success; if empty, any 2xx.
    pub expect: Vec<u16>,
    /// Text that the response must contain.
    pub contains: Option<Template>,
}

/// A condition that is true or false.
#[derive(Clone, Debug)]
pub enum Condition {
    Program(Box<Program>),
    /// A server responds as expected.
    Http(Box<HttpCall>),
    /// Something listens at HOST:PORT.
    Tcp(Template),
    /// A file with this path exists.
    File(Template),
    Expression(Expression),
}

#[derive(Clone, Debug)]
pub enum Wait {
    Time(Duration),
    /// Wait for a condition, which is checked repeatedly.
    Until {
        condition: Condition,
        /// The polling interval.
        every: Duration,
    },
}

#[derive(Clone, Debug)]
pub struct Manual {
    pub instruction: Template,
    pub evidence: EvidenceForm,
    /// Who may answer, and what happens on timeout.
    pub asking: Asking,
}

/// The evidence that a manual step requires.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EvidenceForm {
    #[default]
    None,
    /// A written description of the result.
    Text,
    /// A file, whose name, size and hash are recorded.
    File,
}

#[derive(Clone, Debug)]
pub struct Choice {
    pub question: Template,
    /// Values with their descriptions.
    pub options: Vec<(String, String)>,
    /// Who may answer, and what happens on timeout.
    pub asking: Asking,
}

#[derive(Clone, Debug)]
pub struct Backup {
    /// Names of configured jobs.
    pub jobs: Vec<Template>,
    pub tags: Vec<Template>,
}

#[derive(Clone, Debug)]
pub struct Restore {
    pub snapshot: Template,
    /// The path to restore; everything by default.
    pub path: Option<Template>,
    /// The target directory; `None` restores in place.
    pub target: Option<Template>,
    /// Read everything back and compare it.
    pub verify: bool,
    /// Delete files that are not in the snapshot.
    pub delete: bool,
    /// Trust snapshots whose key has been removed.
    pub trusted: bool,
}

#[derive(Clone, Debug)]
pub struct Recover {
    /// Snapshots forgotten up to this time stay forgotten.
    pub as_of: Option<Template>,
}

#[derive(Clone, Debug)]
pub struct Rescue {
    /// Hosts, jobs or HOST/JOB; every host if empty.
    pub names: Vec<Template>,
    /// Use only snapshots taken up to this time.
    pub before: Option<Template>,
    /// The target directory; `/` for the running system.
    pub target: Template,
    /// Trust snapshots whose key has been removed.
    pub trusted: bool,
}

#[derive(Clone, Debug)]
pub struct Rehearsal {
    /// Hosts, jobs, HOST/JOB or plan files; every job if empty.
    pub names: Vec<Template>,
}

#[derive(Clone, Debug)]
pub struct Database {
    pub snapshot: Template,
    /// The dump, if the snapshot has several.
    pub dump: Option<Template>,
    /// Load only these databases from the dump.
    pub only: Vec<Template>,
    /// The name under which the one chosen database is loaded.
    pub rename: Option<Template>,
    pub tables: Vec<Template>,
    /// Keep the loaded database even if the load had known errors.
    pub accept: bool,
    /// The destination server or file; defaults to the original.
    pub to: Option<Template>,
    /// The point in time to which a base backup is recovered.
    pub at: Option<Template>,
    pub replace: bool,
    /// Trust snapshots whose key has been removed.
    pub trusted: bool,
    /// Find the snapshot and its dump, but load nothing.
    pub dry_run: bool,
}

#[derive(Clone, Debug)]
pub struct Plan {
    /// The path or id of a built plan or, for `build`, the path of a plan file.
    pub file: Template,
    /// `apply`, `verify` or `build`.
    pub verb: String,
    /// Extra arguments for `lifeboat plan`.
    pub arguments: Vec<Template>,
}

#[derive(Clone, Debug)]
pub struct Nested {
    pub name: String,
    /// The position of the name in the file.
    pub span: Range<usize>,
    pub inputs: Vec<Named<Template>>,
}
