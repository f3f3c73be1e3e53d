//! The state of a run, computed from its journal. Used by the run itself and by its observers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine::base::time::Timestamp;
use serde_json::{Value, json};

use crate::runbook::model::StepAction;
use crate::runbook::partial::PartialSuccess;
use crate::runbook::read;
use crate::runbook::record::{
    BY_TIME_OUT, FinishedStep, OperatorAction, OperatorAnswer, OperatorQuestion, RunEnd, RunHeader,
    RunbookEntry, RunbookRecord, SkipReason, StepEnd,
};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StepStatus {
    /// The step is running, or was running when the journal ended.
    #[default]
    Running,
    Waiting,
    /// The step failed and will be retried.
    Retrying,
    /// A crash has left it unknown whether the step completed.
    InDoubt,
    Ended(StepEnd),
}

impl StepStatus {
    pub fn as_str(self) -> &'static str {
        match self {
            StepStatus::Running => "running",
            StepStatus::Waiting => "waiting",
            StepStatus::Retrying => "retrying",
            StepStatus::InDoubt => "in doubt",
            StepStatus::Ended(end) => end.as_str(),
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct RunStepState {
    pub kind: String,
    pub title: String,
    pub phase: String,
    pub progress: StepStatus,
    /// Attempts since the run began or was last resumed.
    pub attempts: u32,
    /// When the first attempt began.
    pub started_at: Timestamp,
    /// When the current attempt began.
    pub attempt_started_at: Timestamp,
    pub ended_at: Option<Timestamp>,
    /// The open question.
    pub question_state: Option<QuestionState>,
    pub output: Value,
    /// The exit status of a command, or the status code of a response.
    pub status_code: Option<i64>,
    /// Why the step failed or was skipped.
    pub error: Option<String>,
    pub skip_reason: Option<SkipReason>,
    /// The person who decided the step's outcome.
    pub decided_by: Option<String>,
    /// Time spent waiting for people.
    pub answer_wait: Duration,
    /// The id of the latest answer that asked for this step to be repeated.
    pub repeat_answer_id: Option<String>,
}

/// A question, open or answered.
#[derive(Clone, Debug)]
pub struct QuestionState {
    pub question: OperatorQuestion,
    /// When the question was asked, or asked again after an escalation.
    pub last_asked_at: Timestamp,
    /// When the question was first asked.
    pub first_asked_at: Timestamp,
    pub escalated: bool,
    pub answers: Vec<OperatorAnswer>,
}

#[derive(Clone, Debug, Default)]
pub struct RunState {
    /// The run's first record.
    pub header: RunHeader,
    pub started_at: Timestamp,
    /// The time of the last event.
    pub last_event_at: Timestamp,
    pub steps: BTreeMap<String, RunStepState>,
    /// The paths of the steps, in the order in which they began.
    pub step_order: Vec<String>,
    /// How, when and why the run ended.
    pub end: Option<(RunEnd, Timestamp, Option<String>)>,
    /// The step at which the run has stopped, and why.
    pub halted_at_step: Option<(String, String)>,
    /// The step whose failure caused the rollback.
    pub rollback_cause: Option<String>,
    /// Answers that have been processed.
    pub processed_answers: BTreeSet<String>,
    /// Operators' decisions on steps that failed or are in doubt, by step path.
    pub decisions: BTreeMap<String, OperatorAnswer>,
    /// The answer that ends the run, if there is one.
    pub abort: Option<OperatorAnswer>,
    /// The person who started or last resumed the run.
    pub operator: String,
    pub host: String,
}

/// The time from `from` to `to`, or zero if `to` is earlier.
pub fn duration_between(from: Timestamp, to: Timestamp) -> Duration {
    let nanos = |time: Timestamp| i128::from(time.seconds) * 1_000_000_000 + i128::from(time.nanos);
    let nanos = (nanos(to) - nanos(from)).max(0);
    Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
}

impl RunState {
    /// Computes the state from `entries`; `None` if the first one is not the beginning of a run.
    pub(crate) fn from_entries(entries: &[RunbookEntry]) -> Option<Self> {
        let (first, rest) = entries.split_first()?;
        let RunbookRecord::Began(header) = &first.record else { return None };
        let mut state = Self::begin(header.as_ref().clone(), first.time);
        rest.iter().for_each(|entry| state.apply(entry));
        Some(state)
    }

    pub(crate) fn has_failed_steps(&self) -> bool {
        self.steps.values().any(|step| step.progress == StepStatus::Ended(StepEnd::Failed))
    }

    /// One sentence for each step that was done only in part.
    pub fn incomplete_steps(&self) -> Vec<String> {
        let sentence = |path: &String| {
            let why = self.steps.get(path)?.partial_success()?.incomplete_reason()?;
            Some(format!("step {path} did not fully succeed: {why}"))
        };
        self.step_order.iter().filter_map(sentence).collect()
    }

    /// The state of a run that has just begun.
    pub(crate) fn begin(header: RunHeader, time: Timestamp) -> Self {
        Self {
            operator: header.operator.clone(),
            host: header.host.clone(),
            header,
            started_at: time,
            last_event_at: time,
            ..Self::default()
        }
    }

    /// Updates the state with one more record.
    pub(crate) fn apply(&mut self, entry: &RunbookEntry) {
        let time = entry.time;
        self.last_event_at = self.last_event_at.max(time);
        match &entry.record {
            RunbookRecord::Began(_) => {}
            RunbookRecord::Resumed { operator, host } => self.resume(operator, host),
            RunbookRecord::Intent { step, kind, title, phase, attempt, .. } => {
                let order = &mut self.step_order;
                let step_state = self.steps.entry(step.clone()).or_insert_with(|| {
                    order.push(step.clone());
                    RunStepState::new(kind, title, phase, time)
                });
                (step_state.progress, step_state.attempts, step_state.attempt_started_at) =
                    (StepStatus::Running, *attempt, time);
                // A new attempt asks its question again: an earlier refusal or timeout no longer applies.
                (step_state.ended_at, step_state.error, step_state.question_state) = (None, None, None);
                self.halted_at_step = None;
                self.decisions.remove(step);
            }
            RunbookRecord::Retrying { step, error, .. } => self.update_step(step, |step_state| {
                step_state.progress = StepStatus::Retrying;
                step_state.error = Some(error.clone());
            }),
            RunbookRecord::Asked { step, ask } => self.update_step(step, |step_state| {
                step_state.progress = StepStatus::Waiting;
                step_state.question_state = Some(QuestionState {
                    question: ask.clone(),
                    last_asked_at: time,
                    first_asked_at: time,
                    escalated: false,
                    answers: Vec::new(),
                });
            }),
            RunbookRecord::Answered { answer } => self.apply_answer(answer),
            RunbookRecord::Ignored { answer, .. } => {
                self.processed_answers.insert(answer.id.clone());
            }
            RunbookRecord::Escalated { step, .. } => self.update_step(step, |step_state| {
                if let Some(question) = &mut step_state.question_state {
                    (question.escalated, question.last_asked_at) = (true, time);
                }
            }),
            RunbookRecord::Doubt { step, why } => self.update_step(step, |step_state| {
                step_state.progress = StepStatus::InDoubt;
                step_state.error = Some(why.clone());
            }),
            RunbookRecord::Settled { .. } | RunbookRecord::PassedOver { .. } => {}
            RunbookRecord::Ended(FinishedStep { step, end, output, status, error, by, skip }) => self
                .update_step(step, |step_state| {
                    if let Some(question) = &step_state.question_state {
                        step_state.answer_wait = duration_between(question.first_asked_at, time);
                    }
                    (step_state.progress, step_state.ended_at) = (StepStatus::Ended(*end), Some(time));
                    (step_state.output, step_state.status_code) = (output.clone(), *status);
                    (step_state.error, step_state.decided_by) = (error.clone(), by.clone());
                    let legacy_reason = error
                        .as_deref()
                        .filter(|_| *end == StepEnd::Skipped)
                        .map(SkipReason::from_legacy_error);
                    step_state.skip_reason = skip.or(legacy_reason);
                }),
            RunbookRecord::Halted { step, why } => self.halted_at_step = Some((step.clone(), why.clone())),
            RunbookRecord::RollingBack { step } => self.rollback_cause = Some(step.clone()),
            RunbookRecord::Finished { end, why, .. } => {
                self.end = Some((*end, time, why.clone()));
                self.halted_at_step = None;
            }
        }
    }

    /// Records that another process resumes the run: steps that were running are in doubt.
    fn resume(&mut self, operator: &str, host: &str) {
        (self.operator, self.host) = (operator.to_owned(), host.to_owned());
        for step in self.steps.values_mut() {
            if step.progress == StepStatus::Running {
                step.progress = StepStatus::InDoubt;
            }
        }
    }

    fn update_step(&mut self, step: &str, change: impl FnOnce(&mut RunStepState)) {
        let order = &mut self.step_order;
        let step_state = self.steps.entry(step.to_owned()).or_insert_with(|| {
            order.push(step.to_owned());
            let (kind, phase) = declared_kind_and_phase(&self.header, step).unwrap_or_default();
            RunStepState::new(kind, step, phase, self.last_event_at)
        });
        change(step_state);
    }

    fn apply_answer(&mut self, answer: &OperatorAnswer) {
        self.processed_answers.insert(answer.id.clone());
        match answer.deed {
            OperatorAction::Abort => self.abort = Some(answer.clone()),
            OperatorAction::Done | OperatorAction::Repeat => {
                if let Some(step) =
                    self.steps.get_mut(&answer.step).filter(|_| answer.deed == OperatorAction::Repeat)
                {
                    step.repeat_answer_id = Some(answer.id.clone());
                }
                self.decisions.insert(answer.step.clone(), answer.clone());
            }
            _ => {
                if let Some(question) =
                    self.steps.get_mut(&answer.step).and_then(|step| step.question_state.as_mut())
                {
                    question.answers.push(answer.clone());
                }
            }
        }
    }

    /// How the step at `path` ended; `None` if it has not ended.
    pub fn step_end(&self, path: &str) -> Option<StepEnd> {
        match self.steps.get(path)?.progress {
            StepStatus::Ended(end) => Some(end),
            _ => None,
        }
    }

    /// Steps that wait for an answer or a decision.
    pub fn waiting_steps(&self) -> impl Iterator<Item = (&str, &RunStepState)> {
        let is_waiting =
            |step: &RunStepState| matches!(step.progress, StepStatus::Waiting | StepStatus::InDoubt);
        self.steps.iter().filter(move |(_, step)| is_waiting(step)).map(|(path, step)| (path.as_str(), step))
    }

    /// The values of finished steps that later steps at `prefix` (empty, or ending in `/`) can use.
    pub(crate) fn step_values(&self, prefix: &str) -> Value {
        let mut steps = serde_json::Map::new();
        for (path, step) in &self.steps {
            let Some(id) = path.strip_prefix(prefix).filter(|id| !id.contains('/')) else { continue };
            let end = if let StepStatus::Ended(end) = step.progress { Some(end) } else { None };
            let values = json!({
                "output": step.output,
                "state": step.progress.as_str(),
                "done": end == Some(StepEnd::Done),
                "failed": end == Some(StepEnd::Failed),
                "skipped": end == Some(StepEnd::Skipped),
                "error": step.error.clone().unwrap_or_default(),
                "status": step.status_code.unwrap_or(0),
                "by": step.decided_by.clone().unwrap_or_default(),
            });
            steps.insert(id.to_owned(), values);
        }
        Value::Object(steps)
    }

    pub fn status_label(&self) -> &'static str {
        match (&self.end, &self.halted_at_step) {
            (Some((end, _, _)), _) => end.as_str(),
            (None, Some(_)) => "halted",
            (None, None) if self.waiting_steps().next().is_some() => "waiting",
            (None, None) => "running",
        }
    }
}

/// The kind and phase of the step at `path`. The journal records them only for steps that start.
fn declared_kind_and_phase(header: &RunHeader, path: &str) -> Option<(&'static str, &'static str)> {
    let (mut name, mut found) = (header.runbook.clone(), None);
    for part in path.split('/') {
        let (runbook, _) = read::read(&name, header.texts.get(&name)?);
        let step = runbook.step(part.split('@').next()?)?;
        found = Some((step.action.kind(), step.phase.as_str()));
        if let StepAction::Nested(nested) = &step.action {
            name.clone_from(&nested.name);
        }
    }
    found
}

impl RunStepState {
    /// Whether the step was skipped because a dependency failed.
    pub(crate) fn is_blocked(&self) -> bool {
        self.progress == StepStatus::Ended(StepEnd::Skipped) && self.skip_reason == Some(SkipReason::Blocked)
    }

    /// Whether the step continued because nobody answered. A person who answers under the name "time-out" does not
    /// count.
    pub(crate) fn has_timed_out(&self) -> bool {
        let mut answers = self.question_state.iter().flat_map(|asked| &asked.answers);
        self.decided_by.as_deref() == Some(BY_TIME_OUT) && answers.all(|answer| answer.by != BY_TIME_OUT)
    }

    /// Why the step was not a full success, if it counts as done.
    pub(crate) fn partial_success(&self) -> Option<PartialSuccess> {
        let is_done = self.progress == StepStatus::Ended(StepEnd::Done);
        PartialSuccess::of(&self.kind, self.status_code.filter(|_| is_done), &self.output)
    }

    fn new(kind: &str, title: &str, phase: &str, time: Timestamp) -> Self {
        Self {
            kind: kind.to_owned(),
            title: title.to_owned(),
            phase: phase.to_owned(),
            started_at: time,
            attempt_started_at: time,
            ..Self::default()
        }
    }
}
