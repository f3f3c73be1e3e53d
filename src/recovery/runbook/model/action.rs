//! The actions of steps, one type for each kind.

use std::ops::Range;
use std::time::Duration;

use monitoring::notify::event::EventSeverity;
use serde::{Deserialize, Serialize};

use crate::runbook::expr::encode::TextSyntax;
use crate::runbook::expr::{BoolExpression, TextTemplate};
use crate::runbook::model::{NamedValue, RunbookStep};

/// The action that a step performs.
#[derive(Clone, Debug)]
pub enum StepAction {
    Notify(NotifyStep),
    Approval(ApprovalStep),
    Command(CommandStep),
    Http(HttpStep),
    Check(StepCondition),
    Wait(WaitStep),
    Manual(ManualStep),
    Backup(BackupStep),
    Restore(RestoreStep),
    Rescue(RescueStep),
    Recover(RecoverStep),
    Drill(DrillStep),
    Database(DatabaseStep),
    Plan(RestorePlanStep),
    Parallel(Vec<RunbookStep>),
    Nested(NestedRunbook),
    Choice(ChoiceStep),
}

impl StepAction {
    /// The name of the one snapshot that the action reads.
    pub(crate) fn snapshot(&self) -> Option<&TextTemplate> {
        match self {
            StepAction::Restore(restore) => Some(&restore.snapshot),
            StepAction::Database(database) => Some(&database.snapshot),
            _ => None,
        }
    }

    /// The value of `kind` in the file.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            StepAction::Notify(_) => "notify",
            StepAction::Approval(_) => "approval",
            StepAction::Command(_) => "command",
            StepAction::Http(_) => "http",
            StepAction::Check(_) => "check",
            StepAction::Wait(_) => "wait",
            StepAction::Manual(_) => "manual",
            StepAction::Backup(_) => "backup",
            StepAction::Restore(_) => "restore",
            StepAction::Rescue(_) => "rescue",
            StepAction::Recover(_) => "recover",
            StepAction::Drill(_) => "drill",
            StepAction::Database(_) => "database",
            StepAction::Plan(_) => "plan",
            StepAction::Parallel(_) => "parallel",
            StepAction::Nested(_) => "runbook",
            StepAction::Choice(_) => "choice",
        }
    }

    /// Whether the action is safe to repeat by default. The outbox deduplicates messages; `restore`, `rescue`
    /// and `plan` resume an interrupted run; a second backup just adds a snapshot. A database that is replaced a second
    /// time loses what was written since the first.
    pub(crate) fn is_idempotent(&self) -> bool {
        match self {
            StepAction::Command(_) => false,
            StepAction::Database(database) => !database.replace || database.dry_run,
            StepAction::Http(http) => http.call.is_safe(),
            _ => true,
        }
    }

    /// Whether the action is just a container for other steps.
    pub(crate) fn is_composite(&self) -> bool {
        matches!(self, StepAction::Parallel(_) | StepAction::Nested(_))
    }

    /// Whether the action restores data, at least in a live run.
    pub(crate) fn restores(&self) -> bool {
        match self {
            StepAction::Restore(_) | StepAction::Rescue(_) | StepAction::Drill(_) => true,
            StepAction::Database(database) => !database.dry_run,
            StepAction::Plan(plan) => plan.subcommand == "apply",
            _ => false,
        }
    }

    /// Whether the action only looks at something.
    pub(crate) fn is_observation(&self) -> bool {
        match self {
            StepAction::Check(_) | StepAction::Wait(WaitStep::Until { .. }) => true,
            StepAction::Http(http) => http.call.is_safe(),
            _ => false,
        }
    }

    /// Whether the action puts a question to people.
    pub(crate) fn is_question(&self) -> bool {
        matches!(self, StepAction::Approval(_) | StepAction::Manual(_) | StepAction::Choice(_))
    }

    /// Who is asked and what happens if they do not answer; `None` if the action asks nobody.
    pub(crate) fn answer_policy(&self) -> Option<&AnswerPolicy> {
        match self {
            StepAction::Notify(notify) => notify.acknowledge.as_ref(),
            StepAction::Approval(approval) => Some(&approval.answer_policy),
            StepAction::Manual(manual) => Some(&manual.answer_policy),
            StepAction::Choice(choice) => Some(&choice.answer_policy),
            _ => None,
        }
    }
}

#[derive(Clone, Debug)]
pub struct NotifyStep {
    /// Names of contacts, groups or channels.
    pub to: Vec<TextTemplate>,
    /// The text below the title.
    pub message: TextTemplate,
    pub severity: EventSeverity,
    /// Whether the step fails if nobody could be notified.
    pub required: bool,
    /// Set if the step waits for an acknowledgement.
    pub acknowledge: Option<AnswerPolicy>,
}

/// Settings of every action that waits for people.
#[derive(Clone, Debug, Default)]
pub struct AnswerPolicy {
    /// Who may answer; empty means anybody.
    pub responders: Vec<TextTemplate>,
    /// Recipients who are notified that an answer is needed.
    pub notify: Vec<TextTemplate>,
    /// The step to run if no answer arrives in time. The timeout then restarts.
    pub escalation_step: Option<NamedValue<()>>,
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
pub struct ApprovalStep {
    pub question: TextTemplate,
    pub quorum: u32,
    /// Whether each approval needs a key of its own, other than the one that started the run.
    pub other_key: bool,
    /// Who may answer, and what happens on timeout.
    pub answer_policy: AnswerPolicy,
}

#[derive(Clone, Debug)]
pub struct CommandStep {
    pub program: ProgramSpec,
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
pub struct ProgramSpec {
    pub executable: Executable,
    /// Additional environment variables, besides the runbook's inputs and variables.
    pub environment: Vec<NamedValue<TextOrSecret>>,
    /// The working directory; defaults to lifeboat's own.
    pub directory: Option<TextTemplate>,
    /// The user to run as; defaults to the current user.
    pub user: Option<TextTemplate>,
    /// The group to run as; defaults to the group named after `user`.
    pub group: Option<TextTemplate>,
    pub stdin: Option<TextTemplate>,
    /// Exit statuses that mean success.
    pub success_codes: Vec<i32>,
}

/// A program with arguments, or a script.
#[derive(Clone, Debug)]
pub enum Executable {
    /// A program and its arguments; no shell is involved.
    Arguments(Vec<TextTemplate>),
    /// A shell script. Values are passed as environment variables, never interpolated.
    Script {
        text: String,
        shell: Option<String>,
        /// Sets the shell's options. It shares the script's first line, so that the shell's line numbers stay right.
        prelude: &'static str,
    },
}

/// A value that may be a secret.
#[derive(Clone, Debug)]
pub enum TextOrSecret {
    Text(TextTemplate),
    /// The name of a secret, and its position in the file.
    Secret(NamedValue<()>),
}

#[derive(Clone, Debug)]
pub struct HttpStep {
    pub call: HttpCall,
    pub output: OutputForm,
}

/// An HTTP request and its expected response.
#[derive(Clone, Debug)]
pub struct HttpCall {
    pub method: String,
    pub url: TextTemplate,
    /// Which of the values in `url` are encoded.
    pub(crate) url_syntax: TextSyntax,
    pub headers: Vec<NamedValue<TextOrSecret>>,
    pub body: Option<TextTemplate>,
    /// Statuses that mean success; if empty, any 2xx.
    pub expected_statuses: Vec<u16>,
    /// Text that the response must contain.
    pub expected_text: Option<TextTemplate>,
}

impl HttpCall {
    /// Whether the method changes nothing (RFC 9110, section 9.2.1).
    pub(crate) fn is_safe(&self) -> bool {
        ["GET", "HEAD"].contains(&self.method.as_str())
    }
}

/// A condition that is true or false.
#[derive(Clone, Debug)]
pub enum StepCondition {
    Program(Box<ProgramSpec>),
    /// A server responds as expected.
    Http(Box<HttpCall>),
    /// Something listens at HOST:PORT.
    Tcp(TextTemplate),
    /// A file with this path exists.
    File(TextTemplate),
    Expression(BoolExpression),
}

#[derive(Clone, Debug)]
pub enum WaitStep {
    Time(Duration),
    /// Wait for a condition, which is checked repeatedly.
    Until {
        condition: StepCondition,
        /// The polling interval.
        poll_interval: Duration,
    },
}

#[derive(Clone, Debug)]
pub struct ManualStep {
    pub instruction: TextTemplate,
    pub evidence: EvidenceForm,
    /// Who may answer, and what happens on timeout.
    pub answer_policy: AnswerPolicy,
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
pub struct ChoiceStep {
    pub question: TextTemplate,
    /// Values with their descriptions.
    pub options: Vec<(String, String)>,
    /// Who may answer, and what happens on timeout.
    pub answer_policy: AnswerPolicy,
}

#[derive(Clone, Debug)]
pub struct BackupStep {
    /// Names of configured jobs.
    pub jobs: Vec<TextTemplate>,
    pub tags: Vec<TextTemplate>,
}

#[derive(Clone, Debug)]
pub struct RestoreStep {
    pub snapshot: TextTemplate,
    /// The path to restore; everything by default.
    pub path: Option<TextTemplate>,
    /// The target directory; `None` restores in place.
    pub target: Option<TextTemplate>,
    /// Read everything back and compare it.
    pub verify: bool,
    /// The value of `restore --overwrite`, which is consent to lose unsaved contents.
    pub overwrite: Option<String>,
    /// Delete files that are not in the snapshot.
    pub delete: bool,
    /// Trust snapshots whose key has been removed.
    pub trust_removed_keys: bool,
}

#[derive(Clone, Debug)]
pub struct RecoverStep {
    /// Snapshots forgotten up to this time stay forgotten.
    pub as_of: Option<TextTemplate>,
}

#[derive(Clone, Debug)]
pub struct RescueStep {
    /// Hosts, jobs or HOST/JOB; every host if empty.
    pub names: Vec<TextTemplate>,
    /// Use only snapshots taken up to this time.
    pub before: Option<TextTemplate>,
    /// The target directory; `/` for the running system.
    pub target: TextTemplate,
    /// Overwrite files without waiting for an approval.
    pub overwrite: bool,
    /// Trust snapshots whose key has been removed.
    pub trust_removed_keys: bool,
}

#[derive(Clone, Debug)]
pub struct DrillStep {
    /// Hosts, jobs, HOST/JOB or plan files; every job if empty.
    pub names: Vec<TextTemplate>,
}

#[derive(Clone, Debug)]
pub struct DatabaseStep {
    pub snapshot: TextTemplate,
    /// The dump, if the snapshot has several.
    pub dump: Option<TextTemplate>,
    /// Load only these databases from the dump.
    pub only: Vec<TextTemplate>,
    /// The name under which the one chosen database is loaded.
    pub rename: Option<TextTemplate>,
    pub tables: Vec<TextTemplate>,
    /// Keep the loaded database even if the load had known errors.
    pub accept_errors: bool,
    /// The destination server or file; defaults to the original.
    pub to: Option<TextTemplate>,
    /// The point in time to which a base backup is recovered.
    pub at: Option<TextTemplate>,
    pub replace: bool,
    /// Trust snapshots whose key has been removed.
    pub trust_removed_keys: bool,
    /// Find the snapshot and its dump, but load nothing.
    pub dry_run: bool,
}

#[derive(Clone, Debug)]
pub struct RestorePlanStep {
    /// The path or id of a built plan or, for `build`, the path of a plan file.
    pub file: TextTemplate,
    /// `apply`, `verify` or `build`.
    pub subcommand: String,
    /// Extra arguments for `lifeboat plan`.
    pub arguments: Vec<TextTemplate>,
}

#[derive(Clone, Debug)]
pub struct NestedRunbook {
    pub name: String,
    /// The position of the name in the file.
    pub span: Range<usize>,
    pub inputs: Vec<NamedValue<TextTemplate>>,
}
