//! The values of a runbook.
//!
//! Everything that lint may report has its position in the file. Actions are data for the engine.

mod action;

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::notify::model::SecretSource;
use crate::runbook::expr::{Expression, Template};

pub use crate::runbook::model::action::{
    Action, Approval, Asking, Backup, Choice, Command, Condition, Database, EvidenceForm, Http, HttpCall,
    Manual, Nested, Notify, OnTimeout, OutputForm, Plan, Program, Rehearsal, Rescue, Restore, Setting, Wait,
    What,
};

/// The value of the first key in a runbook's file.
pub const SCHEMA: &str = "lifeboat.runbook/1";

#[derive(Clone, Debug, Default)]
pub struct Runbook {
    /// Its name, which is that of its file.
    pub name: String,
    pub title: String,
    /// Its purpose, and when to use it.
    pub description: String,
    /// The person responsible for it.
    pub owner: Option<String>,
    /// The objective for the duration of a recovery.
    pub rto: Option<Duration>,
    /// The objective for the age of restored data.
    pub rpo: Option<Duration>,
    /// Values that a run needs.
    pub inputs: Vec<Named<Input>>,
    /// Named texts made from inputs.
    pub variables: Vec<Named<Template>>,
    pub secrets: Vec<Named<SecretSource>>,
    /// Values for a runbook that runs this one as a step.
    pub outputs: Vec<Named<Template>>,
    /// The steps, in the order of the file.
    pub steps: Vec<Step>,
}

/// A value with a name, and the position of the name in the file.
#[derive(Clone, Debug)]
pub struct Named<T> {
    pub name: String,
    pub span: Range<usize>,
    pub value: T,
}

/// A value that is requested when the runbook is run.
#[derive(Clone, Debug)]
pub struct Input {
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
    pub const ALL: [Phase; 3] = [Phase::Activation, Phase::Recovery, Phase::Reconstitution];
    pub const WORDS: &'static [&'static str] = &["activation", "recovery", "reconstitution"];

    pub fn as_str(self) -> &'static str {
        Self::WORDS[self as usize]
    }

    pub fn parse(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|phase| phase.as_str() == word)
    }

    pub fn title(self) -> &'static str {
        match self {
            Phase::Activation => "Activation and notification",
            Phase::Recovery => "Recovery",
            Phase::Reconstitution => "Reconstitution",
        }
    }
}

#[derive(Clone, Debug)]
pub struct Step {
    /// Its id, unique in its runbook.
    pub id: String,
    /// The position of the id in the file.
    pub span: Range<usize>,
    pub title: String,
    pub phase: Phase,
    pub action: Action,
    /// Steps that must be done before this one.
    pub needs: Vec<Named<()>>,
    /// The condition for doing it; always done if none.
    pub when: Option<Expression>,
    /// Time limit for one attempt, or for a person.
    pub timeout: Option<Duration>,
    pub retry: Retry,
    /// The action after the last attempt.
    pub on_failure: OnFailure,
    /// The step that undoes it in a rollback.
    pub rollback: Option<Named<()>>,
    /// Whether it can be repeated safely; the kind decides by default.
    pub idempotent: Option<bool>,
    /// Tests whether it was done, if a crash leaves that unknown.
    pub check: Option<Condition>,
    pub drill: Drill,
}

/// How often and when a step is retried.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Retry {
    /// Attempts beyond the first.
    pub count: u32,
    /// The wait before the second attempt.
    pub backoff: Duration,
    /// The factor by which each further wait is longer.
    pub factor: f64,
    pub max: Duration,
    /// The random part of a wait, as a share from 0 to 1.
    pub jitter: f64,
}

impl Default for Retry {
    fn default() -> Self {
        let (backoff, max) = (Duration::from_secs(5), Duration::from_secs(300));
        Self { count: 0, backoff, factor: 2.0, max, jitter: 0.1 }
    }
}

/// The action if a step fails permanently.
#[derive(Clone, Debug, Default)]
pub enum OnFailure {
    /// The run stops here, and can be resumed.
    #[default]
    Halt,
    /// The run continues; steps that need this one are skipped.
    Continue,
    /// Another step runs first; then the run continues.
    Step(Named<()>),
    /// All finished steps are undone, last first, and the run ends.
    Rollback,
}

/// How a drill treats a step.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Drill {
    /// It runs as usual; messages are marked `[DRILL]`.
    #[default]
    Run,
    Skip,
    /// Its messages go to these recipients instead.
    Redirect(Vec<Template>),
}

impl Step {
    /// Its title, with those of `values` filled in that are known.
    pub fn title_with(&self, values: &serde_json::Value) -> String {
        Template::of(self.title.as_str()).preview(values)
    }

    /// Whether it may be repeated if a crash leaves unknown whether it was done.
    pub fn may_repeat(&self) -> bool {
        self.idempotent.unwrap_or_else(|| self.action.is_idempotent())
    }

    /// The steps inside it, if it is `parallel`.
    pub fn children(&self) -> &[Step] {
        match &self.action {
            Action::Parallel(steps) => steps,
            _ => &[],
        }
    }

    /// Steps that are only done because of this one: after a failure, in a rollback, or to escalate.
    pub fn handlers(&self) -> impl Iterator<Item = &Named<()>> {
        let failure = match &self.on_failure {
            OnFailure::Step(step) => Some(step),
            _ => None,
        };
        let escalate = self.action.asks().and_then(|asking| asking.escalate.as_ref());
        failure.into_iter().chain(escalate).chain(&self.rollback)
    }
}

impl Runbook {
    /// Every step; those inside `parallel` follow it.
    pub fn all_steps(&self) -> Vec<&Step> {
        fn add<'a>(steps: &'a [Step], all: &mut Vec<&'a Step>) {
            for step in steps {
                all.push(step);
                add(step.children(), all);
            }
        }
        let mut all = Vec::new();
        add(&self.steps, &mut all);
        all
    }

    pub fn step(&self, id: &str) -> Option<&Step> {
        self.all_steps().into_iter().find(|step| step.id == id)
    }

    /// Ids of steps that are only done because of others.
    pub fn handler_ids(&self) -> BTreeSet<String> {
        self.all_steps().iter().flat_map(|step| step.handlers()).map(|name| name.name.clone()).collect()
    }

    /// The runbooks that this one runs as steps.
    pub fn nested(&self) -> Vec<&Nested> {
        let nested = |step: &&'_ Step| matches!(step.action, Action::Nested(_));
        let steps = self.all_steps().into_iter().filter(nested);
        steps
            .filter_map(|step| if let Action::Nested(nested) = &step.action { Some(nested) } else { None })
            .collect()
    }
}
