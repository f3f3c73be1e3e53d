//! The data model of a runbook.
//!
//! Everything that lint may report carries its position in the file. Actions are plain data, which the engine
//! executes.

mod action;
mod expressions;

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use monitoring::notify::model::SecretSource;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::runbook::expr::{BoolExpression, TextTemplate};
pub use crate::runbook::model::action::{
    AnswerPolicy, ApprovalStep, BackupStep, ChoiceStep, CommandStep, DatabaseStep, DrillStep, EvidenceForm,
    Executable, HttpCall, HttpStep, ManualStep, NestedRunbook, NotifyStep, OnTimeout, OutputForm,
    ProgramSpec, RecoverStep, RescueStep, RestorePlanStep, RestoreStep, StepAction, StepCondition,
    TextOrSecret, WaitStep,
};
pub(crate) use crate::runbook::model::expressions::Evaluable;

#[derive(Clone, Debug, Default)]
pub struct Runbook {
    /// The runbook's name, taken from its file name.
    pub name: String,
    /// Whether the file has schema 1. Only lint asks; see `read::migrate`.
    pub is_migrated: bool,
    pub title: String,
    /// The runbook's purpose and when to use it.
    pub description: String,
    /// The person responsible for the runbook.
    pub owner: Option<String>,
    /// The recovery time objective: the maximum duration of a recovery.
    pub rto: Option<Duration>,
    /// The recovery point objective: the maximum age of restored data.
    pub rpo: Option<Duration>,
    /// Values that a run needs.
    pub inputs: Vec<NamedValue<RunbookInput>>,
    /// Named strings derived from the inputs.
    pub variables: Vec<NamedValue<TextTemplate>>,
    pub secrets: Vec<NamedValue<SecretSource>>,
    /// Values returned to a parent runbook that runs this one as a step.
    pub outputs: Vec<NamedValue<TextTemplate>>,
    /// The steps, in file order.
    pub steps: Vec<RunbookStep>,
}

/// A value with a name, and the position of the name in the file.
#[derive(Clone, Debug)]
pub struct NamedValue<T> {
    pub name: String,
    pub span: Range<usize>,
    pub value: T,
}

/// A value that is requested when the runbook is run.
#[derive(Clone, Debug)]
pub struct RunbookInput {
    pub kind: InputKind,
    pub default: Option<Value>,
    pub help: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InputKind {
    Text,
    Integer,
    Boolean,
    /// An absolute path.
    Path,
    /// A duration, such as `90s`.
    Duration,
    /// One of these words.
    Choice(Vec<String>),
}

/// The three phases of NIST SP 800-34.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// The incident is assessed, and people are notified.
    #[default]
    Activation,
    /// Service is restored, on other machines or with restrictions.
    Recovery,
    /// The normal state is restored, and the disaster is declared over.
    Reconstitution,
}

impl Phase {
    pub(crate) const ALL: [Phase; 3] = [Phase::Activation, Phase::Recovery, Phase::Reconstitution];
    pub(crate) const NAMES: &'static [&'static str] = &["activation", "recovery", "reconstitution"];

    pub(crate) fn as_str(self) -> &'static str {
        Self::NAMES[self as usize]
    }

    pub(crate) fn parse(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|phase| phase.as_str() == word)
    }

    pub(crate) fn title(self) -> &'static str {
        match self {
            Phase::Activation => "Activation and notification",
            Phase::Recovery => "Recovery",
            Phase::Reconstitution => "Reconstitution",
        }
    }
}

#[derive(Clone, Debug)]
pub struct RunbookStep {
    /// The step's id, unique within its runbook.
    pub id: String,
    /// The position of the id in the file.
    pub span: Range<usize>,
    pub title: String,
    pub phase: Phase,
    pub action: StepAction,
    /// Overrides the run's repository, for an action that is a command of Lifeboat.
    pub repository: Option<TextTemplate>,
    /// Whether the step fails if the name of its snapshot fits several hosts or jobs.
    pub requires_unambiguous_snapshot: bool,
    /// Steps that must be done before this one.
    pub needs: Vec<NamedValue<()>>,
    /// The condition for running the step; `None` if it always runs.
    pub when: Option<BoolExpression>,
    /// The timeout for one attempt, or for a person to answer.
    pub timeout: Option<Duration>,
    pub retry: StepRetry,
    /// The action to take if the last attempt fails.
    pub on_failure: RunbookFailurePolicy,
    /// The step that undoes this step in a rollback.
    pub rollback: Option<NamedValue<()>>,
    /// Whether the step is safe to repeat. The default depends on its kind.
    pub idempotent: Option<bool>,
    /// Tests whether the step completed, if a crash has left it in doubt.
    pub check: Option<StepCondition>,
    /// `None` leaves it to the kind; see `rehearsal`.
    pub drill: Option<DrillPolicy>,
    /// `None` leaves it to the kind; see `take_over`.
    pub effect: Option<StepEffect>,
}

/// Where the effect of a step lies. This string is stored in journals.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StepEffect {
    /// The step only looks or asks.
    None,
    /// On the machine that executes the run, so it is lost with that machine.
    Machine,
    Outside,
    /// A command that does not say.
    Unknown,
}

/// How often and when a step is retried.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct StepRetry {
    /// Attempts beyond the first.
    pub count: u32,
    /// The delay before the second attempt.
    pub backoff: Duration,
    /// The multiplier for each subsequent delay.
    pub factor: f64,
    pub max_delay: Duration,
    /// The random variation of each delay, as a fraction from 0 to 1.
    pub jitter: f64,
}

impl Default for StepRetry {
    fn default() -> Self {
        let (backoff, max_delay) = (Duration::from_secs(5), Duration::from_secs(300));
        Self { count: 0, backoff, factor: 2.0, max_delay, jitter: 0.1 }
    }
}

/// The action to take if a step fails permanently.
#[derive(Clone, Debug, Default)]
pub enum RunbookFailurePolicy {
    /// The run stops here, and can be resumed.
    #[default]
    Halt,
    /// The run continues; steps that need this one are skipped.
    Continue,
    /// Another step runs first; then the run continues.
    Step(NamedValue<()>),
    /// All finished steps are undone in reverse order, and the run ends.
    Rollback,
}

/// How a drill treats a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DrillPolicy {
    /// The step runs as usual; messages are marked `[DRILL]`.
    Run,
    Skip,
    /// The step's messages go to these recipients instead.
    Redirect(Vec<TextTemplate>),
}

impl RunbookStep {
    /// The step's title, with all known values filled in.
    pub(crate) fn render_title(&self, values: &serde_json::Value) -> String {
        TextTemplate::of(self.title.as_str()).preview(values)
    }

    /// Whether the step may be repeated after a crash has left it in doubt.
    pub(crate) fn may_repeat(&self) -> bool {
        self.idempotent.unwrap_or_else(|| self.action.is_idempotent())
    }

    /// The child steps of a `parallel` step; empty for other kinds.
    pub(crate) fn children(&self) -> &[RunbookStep] {
        match &self.action {
            StepAction::Parallel(steps) => steps,
            _ => &[],
        }
    }

    /// The steps that this step can trigger: its failure handler, escalation and rollback.
    pub(crate) fn handlers(&self) -> impl Iterator<Item = &NamedValue<()>> {
        let failure = match &self.on_failure {
            RunbookFailurePolicy::Step(step) => Some(step),
            _ => None,
        };
        let escalate = self.action.answer_policy().and_then(|policy| policy.escalation_step.as_ref());
        failure.into_iter().chain(escalate).chain(&self.rollback)
    }
}

impl Runbook {
    /// Every step, with the children of a `parallel` step directly after their parent.
    pub fn all_steps(&self) -> Vec<&RunbookStep> {
        fn add<'a>(steps: &'a [RunbookStep], all: &mut Vec<&'a RunbookStep>) {
            for step in steps {
                all.push(step);
                add(step.children(), all);
            }
        }
        let mut all = Vec::new();
        add(&self.steps, &mut all);
        all
    }

    pub(crate) fn step(&self, id: &str) -> Option<&RunbookStep> {
        self.lineage(id).pop()
    }

    /// The `parallel` steps that contain the step `id`, outermost first, and then that step. Empty if there is none.
    pub(crate) fn lineage(&self, id: &str) -> Vec<&RunbookStep> {
        fn find<'a>(steps: &'a [RunbookStep], id: &str) -> Option<Vec<&'a RunbookStep>> {
            steps.iter().find_map(|step| {
                let inner = if step.id == id { Vec::new() } else { find(step.children(), id)? };
                Some([vec![step], inner].concat())
            })
        }
        find(&self.steps, id).unwrap_or_default()
    }

    /// The ids of steps that run only when another step triggers them.
    pub(crate) fn handler_ids(&self) -> BTreeSet<String> {
        self.all_steps().iter().flat_map(|step| step.handlers()).map(|name| name.name.clone()).collect()
    }

    /// The runbooks that this one runs as steps.
    pub(crate) fn nested_runbooks(&self) -> Vec<&NestedRunbook> {
        let is_nested = |step: &&'_ RunbookStep| matches!(step.action, StepAction::Nested(_));
        let steps = self.all_steps().into_iter().filter(is_nested);
        steps
            .filter_map(
                |step| if let StepAction::Nested(nested) = &step.action { Some(nested) } else { None },
            )
            .collect()
    }
}

/// The tag with which the starter runbook for a damaged database keeps that state.
pub(crate) const DAMAGED_TAG: &str = "damaged";

/// Whether `program` is a POSIX shell, by its name.
pub(crate) fn is_shell(program: &str) -> bool {
    ["sh", "bash", "dash", "zsh", "ksh", "ash"].contains(&program.rsplit('/').next().unwrap_or(program))
}
