//! Asks people, waits for their answers, and escalates if none come.

use std::time::Duration;

use serde_json::{Value, json};

use crate::runbook::engine::action::ActionResult;
use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::engine::{INBOX_POLL_INTERVAL, RunbookEngine, StepFlow};
use crate::runbook::error::RunbookError;
use crate::runbook::expr::TextTemplate;
use crate::runbook::model::{AnswerPolicy, EvidenceForm, OnTimeout, RunbookStep, StepAction};
use crate::runbook::record::{
    BY_TIME_OUT, OperatorAction, OperatorAnswer, OperatorQuestion, QuestionKind, RunbookRecord, StepEnd,
};
use crate::runbook::state::{QuestionState, duration_between};

impl RunbookEngine<'_> {
    /// Asks the step's question, unless already asked, and waits for the answer. If the message reached nobody,
    /// escalates at once.
    pub(crate) fn await_answer(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
        (values, reached_nobody): (&Value, bool),
    ) -> Result<ActionResult, RunbookError> {
        let Some(policy) = step.action.answer_policy() else {
            return Ok(ActionResult::failed_permanently("the step does not ask for an answer"));
        };
        if let Some(result) = self.record_question(scope, step, path, values)? {
            return Ok(result);
        }
        // The outbox of a machine that has taken over would send even a question that is answered.
        if self.question_state(path).is_some_and(|question| result_from_answers(&question).is_none()) {
            self.request_answer(step, path, policy, values);
        }
        self.await_decision(scope, step, path, (policy, reached_nobody))
    }

    /// Waits until answers or a timeout decide the question that has been recorded.
    pub(super) fn await_decision(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
        (policy, reached_nobody): (&AnswerPolicy, bool),
    ) -> Result<ActionResult, RunbookError> {
        loop {
            let Some(question) = self.question_state(path) else {
                return Ok(ActionResult::failed_permanently("the step's question is missing"));
            };
            if let Some(result) = result_from_answers(&question) {
                return Ok(result);
            }
            if self.stop.is_set() {
                return Ok(ActionResult::Unfinished(StepFlow::Stop));
            }
            if reached_nobody && !self.has_escalated(scope, step, policy, &question) {
                match self.handle_timeout(scope, step, path, policy, (&question, "nobody was reached"))? {
                    Some(done) => return Ok(done),
                    None => continue,
                }
            }
            if let Some(timeout) = question.question.within_ms.map(Duration::from_millis) {
                let waited = duration_between(question.last_asked_at, self.context.clock.now());
                if waited >= timeout {
                    match self.handle_timeout(
                        scope,
                        step,
                        path,
                        policy,
                        (&question, "nobody answered in time"),
                    )? {
                        Some(done) => return Ok(done),
                        None => continue,
                    }
                }
                if self.context.waits_for_answers {
                    self.log.wait((timeout - waited).min(INBOX_POLL_INTERVAL));
                    continue;
                }
            }
            if !self.context.waits_for_answers && !self.has_pending_answers() {
                // The inbox thread may have recorded an answer since the check above.
                return Ok(self
                    .question_state(path)
                    .as_ref()
                    .and_then(result_from_answers)
                    .unwrap_or(ActionResult::Unfinished(StepFlow::AwaitAnswer)));
            }
            self.log.wait(INBOX_POLL_INTERVAL);
        }
    }

    /// Records the question of `step`, unless already recorded. Answers are valid only after this, so call it
    /// before sending any message with a link. Returns the step's failure if the question cannot be rendered.
    pub(crate) fn record_question(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
        values: &Value,
    ) -> Result<Option<ActionResult>, RunbookError> {
        let Some(policy) = step.action.answer_policy().filter(|_| self.question_state(path).is_none()) else {
            return Ok(None);
        };
        match render_question(step, policy, &|template| self.render_for_people(scope, template, values)) {
            Ok(mut ask) => {
                if ask.kind == QuestionKind::Manual && scope.is_drill && step.drill.is_none() {
                    ask.question.insert_str(0, "In this drill, go through it, but change nothing: ");
                }
                self.log.write(RunbookRecord::Asked { step: path.to_owned(), ask })?;
            }
            Err(why) => return Ok(Some(ActionResult::failed_permanently(why))),
        }
        Ok(None)
    }

    fn has_pending_answers(&self) -> bool {
        !crate::runbook::answer::read_inbox(&self.context.inbox).is_empty()
    }

    pub(super) fn question_state(&self, path: &str) -> Option<QuestionState> {
        self.log.with_state(|state| state.steps.get(path).and_then(|known| known.question_state.clone()))
    }

    /// Whether the escalation of `step` has finished and reached somebody.
    fn has_escalated(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        policy: &AnswerPolicy,
        question: &QuestionState,
    ) -> bool {
        let Some(handler) = policy.escalation_step.as_ref().filter(|_| question.escalated) else {
            return false;
        };
        let handler_path = escalation_path(scope, &handler.name, step);
        self.log.with_state(|state| {
            let notified = state.steps.get(&handler_path).map(|known| known.output.get("told"));
            state.step_end(&handler_path) == Some(StepEnd::Done)
                && !notified.flatten().and_then(Value::as_array).is_some_and(Vec::is_empty)
        })
    }

    /// Handles an unanswered question by escalating or applying `on_timeout`. `why` is the failure text.
    fn handle_timeout(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
        policy: &AnswerPolicy,
        (asked, why): (&QuestionState, &str),
    ) -> Result<Option<ActionResult>, RunbookError> {
        let handler = policy.escalation_step.as_ref().and_then(|name| scope.runbook.step(&name.name));
        if let Some(handler) = handler.filter(|_| !asked.escalated) {
            let handler_path = escalation_path(scope, &handler.id, step);
            let flow = self.run_step(scope, handler, handler_path.clone())?;
            if flow > StepFlow::RollBack {
                return Ok(Some(ActionResult::Unfinished(flow)));
            }
            self.log.write(RunbookRecord::Escalated { step: path.to_owned(), with: handler_path })?;
            return Ok(None);
        }
        Ok(Some(match &policy.on_timeout {
            OnTimeout::Fail => ActionResult::failed_permanently(why),
            OnTimeout::Proceed => ActionResult::decided(Value::Null, BY_TIME_OUT),
            OnTimeout::Choose(value) => ActionResult::decided(value.as_str(), BY_TIME_OUT),
        }))
    }
}

/// The path under which `handler` runs when it escalates `step`.
fn escalation_path(scope: &RunbookScope<'_>, handler: &str, step: &RunbookStep) -> String {
    format!("{}{handler}@{}", scope.prefix, step.id)
}

fn kind_of(action: &StepAction) -> QuestionKind {
    match action {
        StepAction::Approval(_) => QuestionKind::Approval,
        StepAction::Manual(_) => QuestionKind::Manual,
        StepAction::Choice(_) => QuestionKind::Choice,
        _ => QuestionKind::Acknowledgement,
    }
}

fn render_question(
    step: &RunbookStep,
    policy: &AnswerPolicy,
    render: &dyn Fn(&TextTemplate) -> Result<String, String>,
) -> Result<OperatorQuestion, String> {
    let (template, quorum, options, evidence) = match &step.action {
        StepAction::Approval(approval) => {
            (&approval.question, approval.quorum, Vec::new(), EvidenceForm::None)
        }
        StepAction::Manual(manual) => (&manual.instruction, 1, Vec::new(), manual.evidence),
        StepAction::Choice(choice) => (&choice.question, 1, choice.options.clone(), EvidenceForm::None),
        StepAction::Notify(notify) => (&notify.message, 1, Vec::new(), EvidenceForm::None),
        _ => return Err("the step does not ask for an answer".into()),
    };
    Ok(OperatorQuestion {
        kind: kind_of(&step.action),
        question: render(template)?,
        who: policy.responders.iter().map(render).collect::<Result<_, String>>()?,
        quorum,
        options,
        evidence,
        within_ms: step.timeout.map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX)),
        other_key: matches!(&step.action, StepAction::Approval(approval) if approval.other_key),
    })
}

/// The step's result, if the answers so far are enough to decide it.
fn result_from_answers(question: &QuestionState) -> Option<ActionResult> {
    let answers_with =
        |action: OperatorAction| question.answers.iter().filter(move |answer| answer.deed == action);
    let note_suffix =
        |answer: &OperatorAnswer| answer.note.as_ref().map(|note| format!(": {note}")).unwrap_or_default();
    let refused = answers_with(OperatorAction::Refuse).chain(answers_with(OperatorAction::Fail)).next();
    if let Some(answer) = refused {
        return Some(ActionResult::Failed {
            error: format!("{} {}{}", answer.by, answer.deed.past_tense(), note_suffix(answer)),
            status: None,
            decided_by: Some(answer.by.clone()),
            may_retry: false,
        });
    }
    match question.question.kind {
        QuestionKind::Approval => {
            let names: Vec<&str> =
                answers_with(OperatorAction::Approve).map(|answer| answer.by.as_str()).collect();
            (names.len() >= question.question.quorum as usize)
                .then(|| ActionResult::decided(json!(names), &names.join(", ")))
        }
        QuestionKind::Choice => answers_with(OperatorAction::Choose)
            .next()
            .map(|answer| ActionResult::decided(json!(answer.value), &answer.by)),
        QuestionKind::Manual | QuestionKind::Acknowledgement => {
            answers_with(OperatorAction::Ack).next().map(|answer| match &answer.file {
                Some(file) => ActionResult::decided(json!(file), &answer.by),
                None => ActionResult::decided(json!(answer.note), &answer.by),
            })
        }
    }
}
