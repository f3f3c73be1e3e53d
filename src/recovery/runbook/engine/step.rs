//! Executes one step: decides whether it is due, retries it, and handles its failure.

use std::time::Duration;

use engine::crypto::derive::random_bytes;
use serde_json::Value;

use crate::runbook::engine::action::ActionResult;
use crate::runbook::engine::condition::UnmetCondition;
use crate::runbook::engine::describe::describe;
use crate::runbook::engine::program::orphaned_processes;
use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::engine::{RunbookEngine, StepFlow, is_composite};
use crate::runbook::error::RunbookError;
use crate::runbook::model::{DrillPolicy, RunbookFailurePolicy, RunbookStep, StepAction};
use crate::runbook::partial::PartialSuccess;
use crate::runbook::record::{
    FinishedStep, OperatorAction, OperatorAnswer, RunMode, RunbookRecord, SkipReason, StepEnd,
};
use crate::runbook::state::{RunStepState, StepStatus};

/// How long to wait for a program that is still running after its run was interrupted.
const ORPHAN_TIMEOUT: Duration = Duration::from_secs(60);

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

    /// Like `step`; `should_retry` says whether to try again if the step failed before the run was resumed.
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
            None => {}
            Some(StepStatus::InDoubt) if !is_composite(&step.action) => {
                match self.resolve_in_doubt(scope, step, &path)? {
                    InDoubtResolution::Done => return Ok(StepFlow::Continue),
                    InDoubtResolution::Repeat => attempts = attempts.saturating_sub(1),
                    InDoubtResolution::Unresolved => return Ok(StepFlow::AwaitAnswer),
                }
            }
            _ => {}
        }
        let is_waiting = status == Some(StepStatus::Waiting);
        if matches!(status, None | Some(StepStatus::Ended(StepEnd::Failed))) {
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
        self.run_attempts(scope, step, &path, attempts, is_waiting)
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
                self.log.write(self.intent_record(scope, step, path, attempts))?;
            }
            is_waiting = false;
            let (error, status, decided_by, may_retry) = match self.run_action(scope, step, path)? {
                ActionResult::Unfinished(flow) => return Ok(flow),
                ActionResult::Succeeded { output, status, decided_by: by } => {
                    let delivery_error =
                        output.get("not_told").filter(|_| matches!(step.action, StepAction::Notify(_)));
                    let incomplete_reason = PartialSuccess::of(step.action.kind(), status, &output)
                        .and_then(PartialSuccess::incomplete_reason);
                    let error =
                        delivery_error.and_then(Value::as_str).map(str::to_owned).or(incomplete_reason);
                    let finished =
                        FinishedStep { output, status, by, ..FinishedStep::new(path, StepEnd::Done, error) };
                    self.log.write(RunbookRecord::Ended(finished))?;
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

    fn intent_record(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
        attempt: u32,
    ) -> RunbookRecord {
        let values = self.log.with_state(|state| scope.template_values(state, Some(step)));
        RunbookRecord::Intent {
            step: path.to_owned(),
            kind: step.action.kind().to_owned(),
            title: step.render_title(&values),
            phase: step.phase.as_str().to_owned(),
            attempt,
            what: if is_composite(&step.action) { Vec::new() } else { describe(step, &values) },
        }
    }

    /// Whether a step should be done at all.
    fn should_run(&self, scope: &RunbookScope<'_>, step: &RunbookStep) -> RunDecision {
        for need in &step.needs {
            let dependency_path = format!("{}{}", scope.prefix, need.name);
            let (end, is_blocked) = self.log.with_state(|state| {
                let step_state = state.steps.get(&dependency_path);
                (state.step_end(&dependency_path), step_state.is_some_and(RunStepState::is_blocked))
            });
            match end {
                Some(StepEnd::Failed) => {
                    return RunDecision::No(
                        SkipReason::Blocked,
                        format!("it needs {}, which failed", need.name),
                    );
                }
                Some(StepEnd::Skipped) if is_blocked => {
                    return RunDecision::No(
                        SkipReason::Blocked,
                        format!("it needs {}, which was skipped", need.name),
                    );
                }
                _ => {}
            }
        }
        let values = self.log.with_state(|state| scope.template_values(state, Some(step)));
        match step.when.as_ref().map(|when| (when.evaluate(&values), &when.text)) {
            None | Some((Ok(true), _)) => {}
            Some((Ok(false), text)) => {
                return RunDecision::No(SkipReason::Condition, format!("`{text}` is false"));
            }
            // If the condition cannot be evaluated, treat that as an ordinary step failure.
            Some((Err(error), _)) => return RunDecision::Unknown(error),
        }
        let is_drill = self.log.with_state(|state| state.header.mode == RunMode::Drill);
        if is_drill && step.drill == DrillPolicy::Skip {
            RunDecision::No(SkipReason::Drill, "this is a drill".into())
        } else {
            RunDecision::Yes
        }
    }

    /// Marks a step as done because a person or the step's check confirmed it. A person may supply the output.
    fn mark_done(
        &self,
        path: &str,
        how: &str,
        decision: Option<&OperatorAnswer>,
    ) -> Result<StepFlow, RunbookError> {
        self.log.write(RunbookRecord::Settled { step: path.to_owned(), done: true, how: how.to_owned() })?;
        let output = decision.and_then(|decision| decision.value.clone()).map_or(Value::Null, Value::from);
        let by = Some(decision.map_or(how, |decision| decision.by.as_str()).to_owned());
        self.log.write(RunbookRecord::Ended(FinishedStep {
            output,
            by,
            ..FinishedStep::new(path, StepEnd::Done, None)
        }))?;
        Ok(StepFlow::Continue)
    }

    /// Determines whether a step with an unknown result was done.
    fn resolve_in_doubt(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
    ) -> Result<InDoubtResolution, RunbookError> {
        let run = self.log.with_state(|state| state.header.run.clone());
        let deadline =
            self.context.clock.elapsed() + step.timeout.unwrap_or(ORPHAN_TIMEOUT).min(ORPHAN_TIMEOUT);
        let mut orphan_pids = orphaned_processes(&run, path);
        while !orphan_pids.is_empty() && self.context.clock.elapsed() < deadline {
            if !self.pause(Duration::from_millis(200)) {
                return Ok(InDoubtResolution::Unresolved);
            }
            orphan_pids = orphaned_processes(&run, path);
        }
        let settle = |done, how: &str| {
            self.log.write(RunbookRecord::Settled { step: path.to_owned(), done, how: how.to_owned() })
        };
        match self.log.with_state(|state| state.decisions.get(path).cloned()) {
            Some(decision) if decision.deed == OperatorAction::Done => {
                self.mark_done(path, "a person", Some(&decision))?;
                return Ok(InDoubtResolution::Done);
            }
            Some(_) => {
                settle(false, "a person")?;
                return Ok(InDoubtResolution::Repeat);
            }
            None => {}
        }
        let check_result = step.check.as_ref().map(|check| self.test_condition(scope, step, path, check));
        let mut remark = String::new();
        // A step is never started while its earlier processes are still running, whatever the check says.
        match check_result {
            Some(Ok(Ok(()))) => {
                self.mark_done(path, "its check", None)?;
                return Ok(InDoubtResolution::Done);
            }
            Some(Ok(Err(UnmetCondition::False(_)))) if orphan_pids.is_empty() => {
                settle(false, "its check")?;
                return Ok(InDoubtResolution::Repeat);
            }
            None | Some(Ok(Err(UnmetCondition::Unknown(_))))
                if step.may_repeat() && orphan_pids.is_empty() =>
            {
                settle(false, "safe to repeat")?;
                return Ok(InDoubtResolution::Repeat);
            }
            Some(Ok(Err(UnmetCondition::Unknown(why)))) => {
                remark = format!("; its check was inconclusive: {why}")
            }
            _ => {}
        }
        let why = format!("{}{remark}", in_doubt_reason(&orphan_pids));
        self.log.write(RunbookRecord::Doubt { step: path.to_owned(), why })?;
        Ok(InDoubtResolution::Unresolved)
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

/// Explains why a step is in doubt. `orphan_pids` lists its surviving processes.
fn in_doubt_reason(orphan_pids: &[u32]) -> String {
    if orphan_pids.is_empty() {
        return "the run was interrupted during this step, so it may or may not be done".to_owned();
    }
    let pids = orphan_pids.iter().map(u32::to_string).collect::<Vec<_>>().join(", ");
    format!("its programs are still running (process {pids}), so it may or may not be done")
}

enum RunDecision {
    Yes,
    No(SkipReason, String),
    Unknown(String),
}

enum InDoubtResolution {
    Done,
    Repeat,
    Unresolved,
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
