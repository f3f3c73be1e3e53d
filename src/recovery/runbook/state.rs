//! The state of a run, computed from its journal. Used by the run itself and by its observers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use engine::base::time::Timestamp;
use serde_json::{Value, json};

use crate::runbook::model::{Runbook, RunbookStep, StepAction, StepEffect};
use crate::runbook::partial::PartialSuccess;
use crate::runbook::read;
use crate::runbook::record::{
    BY_TIME_OUT, FinishedStep, OperatorAction, OperatorAnswer, OperatorQuestion, RecoveryPoint, RunEnd,
    RunHeader, RunbookEntry, RunbookRecord, SkipReason, StepEnd, UndeliveredMessage,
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
    /// The step had begun or ended on another machine, and the run will come to it again.
    Reopened,
    Ended(StepEnd),
}

impl StepStatus {
    pub fn as_str(self) -> &'static str {
        match self {
            StepStatus::Running => "running",
            StepStatus::Waiting => "waiting",
            StepStatus::Retrying => "retrying",
            StepStatus::InDoubt => "in doubt",
            StepStatus::Reopened => "reopened",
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
    /// The machine on which the step last began.
    pub host: String,
    /// `None` in journals of earlier releases.
    pub effect: Option<StepEffect>,
    /// The status before a take-over reopened the step, until it begins or ends again.
    pub reopened: Option<StepStatus>,
    /// How often the step has begun again after a take-over.
    pub redo_count: u32,
    /// The id of the snapshot that it had restored before that.
    pub earlier_snapshot: Option<String>,
    pub target: Option<String>,
    pub recovery_point: Option<RecoveryPoint>,
    pub undelivered: Option<UndeliveredMessage>,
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
    /// The messages that had not reached everybody when the run ended, as sentences.
    pub undelivered: Vec<String>,
    /// The header's runbooks, parsed on first use.
    runbooks: Arc<OnceLock<BTreeMap<String, Runbook>>>,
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
    pub fn apply(&mut self, entry: &RunbookEntry) {
        let time = entry.time;
        self.last_event_at = self.last_event_at.max(time);
        match &entry.record {
            RunbookRecord::Began(_) => {}
            RunbookRecord::Resumed { operator, host, reopens, .. } => {
                self.resume(operator, host);
                self.reopen(reopens);
            }
            RunbookRecord::Intent { step, kind, title, phase, attempt, effect, reopens, .. } => {
                self.reopen(reopens);
                self.begin_again(step);
                let order = &mut self.step_order;
                let step_state = self.steps.entry(step.clone()).or_insert_with(|| {
                    order.push(step.clone());
                    RunStepState::new(kind, title, phase, time)
                });
                if let Some(asked) = step_state.consent_question() {
                    step_state.answer_wait += duration_between(asked.first_asked_at, time);
                }
                (step_state.progress, step_state.attempts, step_state.attempt_started_at) =
                    (StepStatus::Running, *attempt, time);
                // A new attempt asks its question again: an earlier refusal or timeout no longer applies.
                (step_state.ended_at, step_state.error, step_state.question_state) = (None, None, None);
                (step_state.host, step_state.effect) = (self.host.clone(), *effect);
                (step_state.kind, step_state.title) = (kind.clone(), title.clone());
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
            RunbookRecord::Ended(finished) => {
                self.update_step(&finished.step, |step| step.end(finished, time))
            }
            RunbookRecord::Halted { step, why } => self.halted_at_step = Some((step.clone(), why.clone())),
            RunbookRecord::RollingBack { step } => self.rollback_cause = Some(step.clone()),
            RunbookRecord::Finished { end, why, undelivered, .. } => {
                self.undelivered.clone_from(undelivered);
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

    fn reopen(&mut self, paths: &[String]) {
        for path in paths {
            let Some(step) = self.steps.get_mut(path) else { continue };
            step.reopened.get_or_insert(step.progress);
            (step.progress, step.error) = (StepStatus::Reopened, None);
            self.decisions.remove(path);
        }
    }

    /// Discards the earlier result of a reopened step, and the handlers that ran for it.
    fn begin_again(&mut self, path: &str) {
        let Some(step) = self.steps.get_mut(path).filter(|step| step.reopened.is_some()) else { return };
        *step = RunStepState {
            redo_count: step.redo_count + 1,
            earlier_snapshot: step.output["snapshot"]
                .as_str()
                .map(str::to_owned)
                .or(step.earlier_snapshot.take()),
            repeat_answer_id: step.repeat_answer_id.take(),
            // A `wait` step and a nested runbook's objectives count from the first start.
            ..RunStepState::new(&step.kind, &step.title, &step.phase, step.started_at)
        };
        if step.kind != "wait" && step.kind != "runbook" {
            step.started_at = self.last_event_at;
        }
        let (prefix, id) = path.split_at(path.rfind('/').map_or(0, |at| at + 1));
        let is_handler = |other: &str| {
            let name = other.strip_prefix(prefix).and_then(|rest| rest.split('/').next());
            name.and_then(|name| name.split_once('@')).is_some_and(|(_, owner)| owner == id)
        };
        self.steps.retain(|other, _| !is_handler(other));
        self.step_order.retain(|other| !is_handler(other));
    }

    fn update_step(&mut self, path: &str, change: impl FnOnce(&mut RunStepState)) {
        if !self.steps.contains_key(path) {
            // The journal has the kind and phase only of steps that start.
            let declared = self.declared(path).map(|(_, step)| (step.action.kind(), step.phase.as_str()));
            let (kind, phase) = declared.unwrap_or_default();
            self.step_order.push(path.to_owned());
            self.steps.insert(path.to_owned(), RunStepState::new(kind, path, phase, self.last_event_at));
        }
        if let Some(step) = self.steps.get_mut(path) {
            change(step);
        }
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

    /// The values of the step at `path` that later steps can use, if it has begun or was skipped.
    pub(crate) fn step_values(&self, path: &str) -> Option<Value> {
        let (step, end) = (self.steps.get(path)?, self.step_end(path));
        Some(json!({
            "output": step.output,
            "state": step.progress.as_str(),
            "done": end == Some(StepEnd::Done),
            "failed": end == Some(StepEnd::Failed),
            "skipped": end == Some(StepEnd::Skipped),
            "error": step.error.clone().unwrap_or_default(),
            "status": step.status_code.unwrap_or(0),
            "by": step.decided_by.clone().unwrap_or_default(),
            "target": step.target.clone().unwrap_or_default(),
        }))
    }

    /// The run's runbook and those that it nests, by name.
    pub fn runbooks(&self) -> &BTreeMap<String, Runbook> {
        self.runbooks.get_or_init(|| read::read_all(&self.header.texts))
    }

    pub fn runbook(&self) -> Option<&Runbook> {
        self.runbooks().get(&self.header.runbook)
    }

    /// The step at `path`, and the runbook that declares it.
    pub(crate) fn declared(&self, path: &str) -> Option<(&Runbook, &RunbookStep)> {
        let (mut runbook, mut found) = (self.runbook(), None);
        for part in path.split('/') {
            let step = runbook?.step(part.split('@').next()?)?;
            found = runbook.map(|runbook| (runbook, step));
            if let StepAction::Nested(nested) = &step.action {
                runbook = self.runbooks().get(&nested.name);
            }
        }
        found
    }

    /// The commands that settle the step at `path`, which is in doubt.
    pub fn how_to_decide(&self, path: &str) -> String {
        let resume = format!("lifeboat runbook resume {}", self.header.run);
        if self.steps.get(path).is_some_and(|step| step.reopened.is_some()) {
            format!("Do it again? {resume} --repeat {path} (or --done {path}, to leave it as it is)")
        } else {
            format!("Was it done? {resume} --done {path} (or --repeat {path})")
        }
    }

    /// The steps that a drill has skipped, or for which it has loaded nothing.
    pub fn untested_steps(&self) -> Vec<String> {
        let restores = |path: &str| self.declared(path).is_some_and(|(_, step)| step.action.restores());
        let is_untested = |path: &&String| {
            self.steps
                .get(*path)
                .is_some_and(|step| step.is_skipped_by_drill() || step.has_loaded_nothing() && restores(path))
        };
        self.step_order.iter().filter(is_untested).cloned().collect()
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

impl RunStepState {
    fn end(&mut self, finished: &FinishedStep, time: Timestamp) {
        if let Some(question) = self.question_state.as_ref().filter(|_| self.reopened.is_none()) {
            self.answer_wait = duration_between(question.first_asked_at, time);
        }
        (self.progress, self.ended_at, self.reopened) = (StepStatus::Ended(finished.end), Some(time), None);
        (self.output, self.status_code) = (finished.output.clone(), finished.status);
        (self.error, self.decided_by) = (finished.error.clone(), finished.by.clone());
        (self.target, self.recovery_point) = (finished.target.clone(), finished.recovery_point);
        self.undelivered = finished.undelivered.clone();
        let legacy_reason = finished.error.as_deref().filter(|_| finished.end == StepEnd::Skipped);
        self.skip_reason = finished.skip.or(legacy_reason.map(SkipReason::from_legacy_error));
    }

    /// The open question of a step that waits for approval to overwrite unsaved contents.
    pub fn consent_question(&self) -> Option<&QuestionState> {
        let may_overwrite = ["restore", "rescue"].contains(&self.kind.as_str());
        self.question_state.as_ref().filter(|_| may_overwrite && self.progress == StepStatus::Waiting)
    }

    /// Whether it is a `database` step that has only shown what it would do.
    pub fn has_loaded_nothing(&self) -> bool {
        self.kind == "database" && self.output["dry_run"] == true
    }

    pub fn is_skipped_by_drill(&self) -> bool {
        self.progress == StepStatus::Ended(StepEnd::Skipped) && self.skip_reason == Some(SkipReason::Drill)
    }

    /// Whether the step was skipped because a dependency failed.
    pub(crate) fn is_blocked(&self) -> bool {
        self.progress == StepStatus::Ended(StepEnd::Skipped) && self.skip_reason == Some(SkipReason::Blocked)
    }

    /// Whether the step continued because nobody answered. A person who answers under the name "time-out" does not
    /// count.
    pub fn has_timed_out(&self) -> bool {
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
