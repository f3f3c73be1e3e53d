//! The actions of steps, one type for each kind.

use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::notify::event::Severity;
use crate::runbook::expr::{Expression, Template};
use crate::runbook::model::{Named, Step};

/// The work of a step.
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
            Action::Drill(_) => "drill",
            Action::Database(_) => "database",
            Action::Plan(_) => "plan",
            Action::Parallel(_) => "parallel",
            Action::Nested(_) => "runbook",
            Action::Choice(_) => "choice",
        }
    }

    /// The repository that the step names for a command of lifeboat.
    pub fn repository(&self) -> Option<&Template> {
        match self {
            Action::Backup(Backup { repository, .. })
            | Action::Restore(Restore { repository, .. })
            | Action::Rescue(Rescue { repository, .. })
            | Action::Drill(Rehearsal { repository, .. })
            | Action::Database(Database { repository, .. }) => repository.as_ref(),
            _ => None,
        }
    }

    /// Whether it can be repeated safely by default. The outbox recognizes repeated messages; `restore`,
    /// `rescue` and `plan` continue an interrupted run; a second backup adds a snapshot.
    pub fn is_idempotent(&self) -> bool {
        match self {
            Action::Command(_) => false,
            Action::Http(http) => ["GET", "HEAD"].contains(&http.call.method.as_str()),
            _ => true,
        }
    }

    /// Whom it asks, and what happens if they do not answer; none if it asks nobody.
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
    /// Whether, and how long, to wait for an acknowledgement.
    pub acknowledge: Option<Asking>,
}

/// Settings of every action that waits for people.
#[derive(Clone, Debug, Default)]
pub struct Asking {
    /// Who may answer; anybody if nobody is named.
    pub who: Vec<Template>,
    /// Recipients who are told that an answer is needed.
    pub notify: Vec<Template>,
    /// The step that runs if no answer comes in time; then the same time is waited again.
    pub escalate: Option<Named<()>>,
    pub on_timeout: OnTimeout,
}

/// The action if nobody answers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum OnTimeout {
    #[default]
    Fail,
    /// Continue as if they had approved, acknowledged or done it.
    Proceed,
    /// Continue with this option.
    Choose(String),
}

#[derive(Clone, Debug)]
pub struct Approval {
    pub question: Template,
    pub quorum: u32,
    /// Who may answer, and the time limit.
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
    pub what: What,
    /// Additional environment variables, besides the runbook's inputs and variables.
    pub environment: Vec<Named<Setting>>,
    /// Its working directory; that of lifeboat by default.
    pub directory: Option<Template>,
    /// The user that it runs as; the current one by default.
    pub user: Option<Template>,
    /// The group that it runs as; the one with the user's name by default.
    pub group: Option<Template>,
    pub stdin: Option<Template>,
    /// Exit statuses that mean success.
    pub success: Vec<i32>,
}

/// A program with arguments, or a script.
#[derive(Clone, Debug)]
pub enum What {
    /// A program and its arguments; no shell is involved.
    Arguments(Vec<Template>),
    /// A script for a shell. Values are passed as variables, never inserted.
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

/// A request and the expected answer.
#[derive(Clone, Debug)]
pub struct HttpCall {
    pub method: String,
    pub url: Template,
    pub headers: Vec<Named<Setting>>,
    pub body: Option<Template>,
    /// Statuses that mean success; if empty, any 2xx.
    pub expect: Vec<u16>,
    /// Text that the answer must contain.
    pub contains: Option<Template>,
}

/// A condition that is true or false.
#[derive(Clone, Debug)]
pub enum Condition {
    Program(Box<Program>),
    /// A server answers as expected.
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
        /// The time between two checks.
        every: Duration,
    },
}

#[derive(Clone, Debug)]
pub struct Manual {
    pub instruction: Template,
    pub evidence: EvidenceForm,
    /// Who may answer, and the time limit.
    pub asking: Asking,
}

/// The evidence that a manual step requires.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EvidenceForm {
    #[default]
    None,
    /// A text that describes the result.
    Text,
    /// A file, whose name, size and hash are recorded.
    File,
}

#[derive(Clone, Debug)]
pub struct Choice {
    pub question: Template,
    /// Values with their descriptions.
    pub options: Vec<(String, String)>,
    /// Who may answer, and the time limit.
    pub asking: Asking,
}

#[derive(Clone, Debug)]
pub struct Backup {
    /// Names of configured jobs.
    pub jobs: Vec<Template>,
    pub tags: Vec<Template>,
    /// The repository, if it is not the run's.
    pub repository: Option<Template>,
}

#[derive(Clone, Debug)]
pub struct Restore {
    pub snapshot: Template,
    /// The path to restore; everything by default.
    pub path: Option<Template>,
    /// The target; the original location if none.
    pub target: Option<Template>,
    /// Read everything back and compare it.
    pub verify: bool,
    /// Delete files that the snapshot does not have.
    pub delete: bool,
    /// The repository, if it is not the run's.
    pub repository: Option<Template>,
}

#[derive(Clone, Debug)]
pub struct Rescue {
    /// Hosts, jobs or HOST/JOB; every host if empty.
    pub names: Vec<Template>,
    /// Use only snapshots until this time.
    pub before: Option<Template>,
    /// The target directory; `/` for the running system.
    pub target: Template,
    /// The repository, if it is not the run's.
    pub repository: Option<Template>,
}

#[derive(Clone, Debug)]
pub struct Rehearsal {
    /// Hosts, jobs, HOST/JOB or plan files; every job if empty.
    pub names: Vec<Template>,
    /// The repository, if it is not the run's.
    pub repository: Option<Template>,
}

#[derive(Clone, Debug)]
pub struct Database {
    pub snapshot: Template,
    /// The dump, if the snapshot has several.
    pub dump: Option<Template>,
    /// Load only these databases from it.
    pub only: Vec<Template>,
    /// The destination server or file; the original one if none.
    pub to: Option<Template>,
    pub replace: bool,
    /// Only find the snapshot and its dump.
    pub dry_run: bool,
    /// The repository, if it is not the run's.
    pub repository: Option<Template>,
}

#[derive(Clone, Debug)]
pub struct Plan {
    /// The plan: its file or id, or, for `build`, the plan file.
    pub file: Template,
    /// `apply`, `verify` or `build`.
    pub verb: String,
    /// Further arguments of `lifeboat plan`.
    pub arguments: Vec<Template>,
}

#[derive(Clone, Debug)]
pub struct Nested {
    pub name: String,
    /// The position of the name in the file.
    pub span: Range<usize>,
    pub inputs: Vec<Named<Template>>,
}
