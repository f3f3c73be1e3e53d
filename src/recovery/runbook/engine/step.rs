//! Executes one step: decides whether it is due, retries it, and handles its failure.

use std::time::Duration;

use engine::crypto::derive::random_bytes;
use serde_json::Value;

use crate::runbook::engine::action::{ActionOutput, ActionResult};
use crate::runbook::engine::describe::describe;
use crate::runbook::engine::redo::RepeatDecision;
use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::engine::skip::RunDecision;
use crate::runbook::engine::{RunbookEngine, StepFlow};
use crate::runbook::error::RunbookError;
use crate::runbook::model::{RunbookFailurePolicy, RunbookStep, StepAction, StepEffect};
use crate::runbook::partial::PartialSuccess;
use crate::runbook::record::{FinishedStep, OperatorAction, RunbookRecord, StepEnd};
use crate::runbook::state::StepStatus;
use crate::runbook::take_over::{dependants, effect_of, has_dependants};

impl RunbookEngine<'_> {
    /// Runs or resumes a step, and returns how the run continues.
    pub(crate) fn run_step(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: String,
    ) -> Result<StepFlow, RunbookError> {
        self.run_or_retry_step(scope, step, path, matches!(step.on_failure, RunbookFailurePolicy::Halt))
    }

    /// Like `run_step`; `should_retry` says whether to try again if the step failed before the run was resumed.
    pub(crate) fn run_or_retry_step(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: String,
        should_retry: bool,
    ) -> Result<StepFlow, RunbookError> {
        if self.stop.is_set() {
            return Ok(StepFlow::Stop);
        }
        let status = self.log.with_state(|state| state.steps.get(&path).map(|known| known.progress));
        let mut attempts =
            self.log.with_state(|state| state.steps.get(&path).map_or(0, |known| known.attempts));
        match status {
            Some(StepStatus::Ended(StepEnd::Done | StepEnd::Skipped)) => return Ok(StepFlow::Continue),
            // A resumed run tries the step again, unless somebody has done it by hand.
            Some(StepStatus::Ended(StepEnd::Failed)) if should_retry => {
                match self.log.with_state(|state| state.decisions.get(&path).cloned()) {
                    Some(decision) if decision.deed == OperatorAction::Done => {
                        return self.mark_done(&path, "a person", Some(&decision));
                    }
                    _ => attempts = 0,
                }
            }
            Some(StepStatus::Ended(StepEnd::Failed)) => {
                return self.handle_failure(scope, step, &path, String::new());
            }
            _ => {}
        }
        if matches!(status, None | Some(StepStatus::Reopened | StepStatus::Ended(StepEnd::Failed))) {
            match self.should_run(scope, step) {
                RunDecision::Yes => {}
                RunDecision::No(skip, why) => {
                    let finished = FinishedStep {
                        skip: Some(skip),
                        ..FinishedStep::new(&path, StepEnd::Skipped, Some(why))
                    };
                    self.log.write(RunbookRecord::Ended(finished))?;
                    return Ok(StepFlow::Continue);
                }
                RunDecision::Unknown(why) => {
                    self.log.write(RunbookRecord::Ended(FinishedStep::new(
                        &path,
                        StepEnd::Failed,
                        Some(why.clone()),
                    )))?;
                    return self.handle_failure(scope, step, &path, why);
                }
            }
        }
        if matches!(status, Some(StepStatus::InDoubt | StepStatus::Reopened)) && !step.action.is_composite() {
            match self.decide_repeat(scope, step, &path)? {
                RepeatDecision::Done => return Ok(StepFlow::Continue),
                RepeatDecision::Repeat => attempts = attempts.saturating_sub(1),
                RepeatDecision::Unresolved => return Ok(StepFlow::AwaitAnswer),
            }
        }
        if self.log.with_state(|state| state.steps.get(&path).is_some_and(|known| known.reopened.is_some())) {
            attempts = 0;
        }
        self.run_attempts(scope, step, &path, attempts, status == Some(StepStatus::Waiting))
    }

    /// Runs the step, retrying up to its limit.
    fn run_attempts(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
        mut attempts: u32,
        mut is_waiting: bool,
    ) -> Result<StepFlow, RunbookError> {
        loop {
            // A step that is already waiting for people continues to wait, and does not start again.
            if !is_waiting {
                attempts += 1;
                let effect = self.record_intent(scope, step, path, attempts)?;
                let may_act_outside = matches!(effect, StepEffect::Outside | StepEffect::Unknown);
                if may_act_outside && !step.may_repeat() && !(self.context.publish_journal)() {
                    return Ok(StepFlow::Stop);
                }
            }
            is_waiting = false;
            let (error, status, decided_by, may_retry) = match self.run_action(scope, step, path)? {
                ActionResult::Unfinished(flow) => return Ok(flow),
                ActionResult::Succeeded(done) => {
                    self.log.write(RunbookRecord::Ended(finished_step(step, path, done)))?;
                    return Ok(StepFlow::Continue);
                }
                ActionResult::Failed { error, status, decided_by: by, may_retry } => {
                    (error, status, by, may_retry)
                }
            };
            if may_retry && attempts <= step.retry.count {
                let delay = retry_delay(step, attempts);
                let after_ms = u64::try_from(delay.as_millis()).unwrap_or(u64::MAX);
                self.log.write(RunbookRecord::Retrying { step: path.to_owned(), error, after_ms })?;
                if !self.pause(delay) {
                    return Ok(StepFlow::Stop);
                }
                continue;
            }
            let finished = FinishedStep {
                status,
                by: decided_by,
                ..FinishedStep::new(path, StepEnd::Failed, Some(error.clone()))
            };
            self.log.write(RunbookRecord::Ended(finished))?;
            return self.handle_failure(scope, step, path, error);
        }
    }

    /// Records that the step begins, and returns where its effect will lie.
    pub(super) fn record_intent(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
        attempt: u32,
    ) -> Result<StepEffect, RunbookError> {
        let (values, mode) =
            self.log.with_state(|state| (scope.template_values(state, step), state.header.mode));
        let effect = effect_of(step, mode, &values);
        let reopens = self.log.with_state(|state| {
            let is_redone = state.steps.get(path).is_some_and(|known| known.reopened.is_some());
            if is_redone && has_dependants(step, effect) { dependants(state, path) } else { Vec::new() }
        });
        self.log.write(RunbookRecord::Intent {
            step: path.to_owned(),
            kind: step.action.kind().to_owned(),
            title: step.render_title(&values),
            phase: step.phase.as_str().to_owned(),
            attempt,
            what: if step.action.is_composite() { Vec::new() } else { describe(scope, step, &values) },
            effect: Some(effect),
            reopens,
        })?;
        Ok(effect)
    }

    /// Applies `on_failure` after the last attempt.
    fn handle_failure(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
        why: String,
    ) -> Result<StepFlow, RunbookError> {
        match &step.on_failure {
            RunbookFailurePolicy::Continue => Ok(StepFlow::Continue),
            RunbookFailurePolicy::Halt => {
                self.log.write(RunbookRecord::Halted { step: path.to_owned(), why })?;
                Ok(StepFlow::Halt)
            }
            RunbookFailurePolicy::Step(handler) => match scope.runbook.step(&handler.name) {
                Some(handler) => {
                    self.run_step(scope, handler, format!("{}{}@{}", scope.prefix, handler.id, step.id))
                }
                None => Ok(StepFlow::Continue),
            },
            RunbookFailurePolicy::Rollback => {
                if scope.prefix.is_empty() && self.log.with_state(|state| state.rollback_cause.is_none()) {
                    self.log.write(RunbookRecord::RollingBack { step: path.to_owned() })?;
                }
                Ok(StepFlow::RollBack)
            }
        }
    }
}

fn finished_step(step: &RunbookStep, path: &str, done: ActionOutput) -> FinishedStep {
    let ActionOutput { output, status, decided_by: by, target, recovery_point, undelivered } = done;
    let delivery_error = output.get("not_told").filter(|_| matches!(step.action, StepAction::Notify(_)));
    let incomplete_reason =
        PartialSuccess::of(step.action.kind(), status, &output).and_then(PartialSuccess::incomplete_reason);
    let error = delivery_error.and_then(Value::as_str).map(str::to_owned).or(incomplete_reason);
    let finished = FinishedStep::new(path, StepEnd::Done, error);
    FinishedStep { output, status, by, target, recovery_point, undelivered, ..finished }
}

/// The back-off delay after `attempts` attempts.
fn retry_delay(step: &RunbookStep, attempts: u32) -> Duration {
    let retry = &step.retry;
    let backoff_seconds =
        retry.backoff.as_secs_f64() * retry.factor.powi(attempts.saturating_sub(1).min(64) as i32);
    let random_factor = f64::from(u32::from_le_bytes(random_bytes())) / f64::from(u32::MAX) * 2.0 - 1.0;
    let seconds = backoff_seconds.min(retry.max_delay.as_secs_f64()) * (1.0 + retry.jitter * random_factor);
    // The limits above ensure that the value is valid.
    Duration::try_from_secs_f64(seconds).unwrap_or(retry.max_delay)
}
