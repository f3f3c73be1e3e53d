//! Executes one step: decides whether it is due, retries it, and handles its failure.

use std::time::Duration;

use engine::crypto::derive::random_bytes;
use serde_json::Value;

use crate::runbook::engine::act::Done;
use crate::runbook::engine::condition::Unmet;
use crate::runbook::engine::describe::describe;
use crate::runbook::engine::program::survivors;
use crate::runbook::engine::scope::Scope;
use crate::runbook::engine::{Engine, Flow, is_composite};
use crate::runbook::error::RunbookError;
use crate::runbook::model::{Action, Drill, OnFailure, Step};
use crate::runbook::record::{Answer, Ended, Mode, OperatorAction, Record, Skip, StepEnd};
use crate::runbook::shortfall::Shortfall;
use crate::runbook::state::{Progress, StepState};

/// How long to wait for a program that is still running after its run was interrupted.
const SURVIVORS_LIMIT: Duration = Duration::from_secs(60);

impl Engine<'_> {
    /// Runs or resumes a step, and returns how the run continues.
    pub fn step(&self, scope: &Scope<'_>, step: &Step, path: String) -> Result<Flow, RunbookError> {
        self.step_or_retry(scope, step, path, matches!(step.on_failure, OnFailure::Halt))
    }

    /// Like `step`; `retries` says whether to try again if the step failed before the run was resumed.
    pub fn step_or_retry(
        &self,
        scope: &Scope<'_>,
        step: &Step,
        path: String,
        retries: bool,
    ) -> Result<Flow, RunbookError> {
        if self.stop.is_set() {
            return Ok(Flow::Stop);
        }
        let progress = self.log.with(|state| state.steps.get(&path).map(|known| known.progress));
        let mut attempts = self.log.with(|state| state.steps.get(&path).map_or(0, |known| known.attempts));
        match progress {
            Some(Progress::Ended(StepEnd::Done | StepEnd::Skipped)) => return Ok(Flow::On),
            // A resumed run tries the step again, unless somebody has done it by hand.
            Some(Progress::Ended(StepEnd::Failed)) if retries => {
                match self.log.with(|state| state.decisions.get(&path).cloned()) {
                    Some(told) if told.deed == OperatorAction::Done => {
                        return self.mark_done(&path, "a person", Some(&told));
                    }
                    _ => attempts = 0,
                }
            }
            Some(Progress::Ended(StepEnd::Failed)) => return self.failed(scope, step, &path, String::new()),
            None => {}
            Some(Progress::InDoubt) if !is_composite(&step.action) => {
                match self.settle(scope, step, &path)? {
                    Settled::Done => return Ok(Flow::On),
                    Settled::Repeat => attempts = attempts.saturating_sub(1),
                    Settled::Open => return Ok(Flow::People),
                }
            }
            _ => {}
        }
        let is_waiting = progress == Some(Progress::Waiting);
        if matches!(progress, None | Some(Progress::Ended(StepEnd::Failed))) {
            match self.is_due(scope, step) {
                Due::Yes => {}
                Due::No(skip, why) => {
                    let ended = Ended { skip: Some(skip), ..Ended::new(&path, StepEnd::Skipped, Some(why)) };
                    self.log.write(Record::Ended(ended))?;
                    return Ok(Flow::On);
                }
                Due::Unclear(why) => {
                    self.log.write(Record::Ended(Ended::new(&path, StepEnd::Failed, Some(why.clone()))))?;
                    return self.failed(scope, step, &path, why);
                }
            }
        }
        self.attempts(scope, step, &path, attempts, is_waiting)
    }

    /// Runs the step, retrying up to its limit.
    fn attempts(
        &self,
        scope: &Scope<'_>,
        step: &Step,
        path: &str,
        mut attempts: u32,
        mut is_waiting: bool,
    ) -> Result<Flow, RunbookError> {
        loop {
            // A step that is already waiting for people continues to wait, and does not start again.
            if !is_waiting {
                attempts += 1;
                self.log.write(self.intent(scope, step, path, attempts))?;
            }
            is_waiting = false;
            let (error, status, by, may_retry) = match self.act(scope, step, path)? {
                Done::Unfinished(flow) => return Ok(flow),
                Done::Succeeded { output, status, by } => {
                    let unknown = output.get("not_told").filter(|_| matches!(step.action, Action::Notify(_)));
                    let missing =
                        Shortfall::of(step.action.kind(), status, &output).and_then(Shortfall::missing);
                    let error = unknown.and_then(Value::as_str).map(str::to_owned).or(missing);
                    let ended = Ended { output, status, by, ..Ended::new(path, StepEnd::Done, error) };
                    self.log.write(Record::Ended(ended))?;
                    return Ok(Flow::On);
                }
                Done::Failed { error, status, by, may_retry } => (error, status, by, may_retry),
            };
            if may_retry && attempts <= step.retry.count {
                let wait = wait_before(step, attempts);
                let after_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
                self.log.write(Record::Retrying { step: path.to_owned(), error, after_ms })?;
                if !self.pause(wait) {
                    return Ok(Flow::Stop);
                }
                continue;
            }
            let ended = Ended { status, by, ..Ended::new(path, StepEnd::Failed, Some(error.clone())) };
            self.log.write(Record::Ended(ended))?;
            return self.failed(scope, step, path, error);
        }
    }

    fn intent(&self, scope: &Scope<'_>, step: &Step, path: &str, attempt: u32) -> Record {
        let values = self.log.with(|state| scope.values(state, Some(step)));
        Record::Intent {
            step: path.to_owned(),
            kind: step.action.kind().to_owned(),
            title: step.title_with(&values),
            phase: step.phase.as_str().to_owned(),
            attempt,
            what: if is_composite(&step.action) { Vec::new() } else { describe(step, &values) },
        }
    }

    /// Whether a step should be done at all.
    fn is_due(&self, scope: &Scope<'_>, step: &Step) -> Due {
        for need in &step.needs {
            let needed = format!("{}{}", scope.prefix, need.name);
            let (end, is_blocked) = self.log.with(|state| {
                let known = state.steps.get(&needed);
                (state.ended(&needed), known.is_some_and(StepState::is_blocked))
            });
            match end {
                Some(StepEnd::Failed) => {
                    return Due::No(Skip::Blocked, format!("it needs {}, which failed", need.name));
                }
                Some(StepEnd::Skipped) if is_blocked => {
                    return Due::No(Skip::Blocked, format!("it needs {}, which was left out", need.name));
                }
                _ => {}
            }
        }
        let values = self.log.with(|state| scope.values(state, Some(step)));
        match step.when.as_ref().map(|when| (when.holds(&values), &when.text)) {
            None | Some((Ok(true), _)) => {}
            Some((Ok(false), text)) => return Due::No(Skip::Condition, format!("`{text}` is false")),
            // If the condition cannot be evaluated, treat that as an ordinary step failure.
            Some((Err(error), _)) => return Due::Unclear(error),
        }
        let is_drill = self.log.with(|state| state.header.mode == Mode::Drill);
        if is_drill && step.drill == Drill::Skip {
            Due::No(Skip::Drill, "this is a drill".into())
        } else {
            Due::Yes
        }
    }

    /// Marks a step as done because a person or the step's check confirmed it. A person may supply the output.
    fn mark_done(&self, path: &str, how: &str, told: Option<&Answer>) -> Result<Flow, RunbookError> {
        self.log.write(Record::Settled { step: path.to_owned(), done: true, how: how.to_owned() })?;
        let output = told.and_then(|told| told.value.clone()).map_or(Value::Null, Value::from);
        let by = Some(told.map_or(how, |told| told.by.as_str()).to_owned());
        self.log.write(Record::Ended(Ended { output, by, ..Ended::new(path, StepEnd::Done, None) }))?;
        Ok(Flow::On)
    }

    /// Determines whether a step with an unknown result was done.
    fn settle(&self, scope: &Scope<'_>, step: &Step, path: &str) -> Result<Settled, RunbookError> {
        let run = self.log.with(|state| state.header.run.clone());
        let limit =
            self.context.clock.elapsed() + step.timeout.unwrap_or(SURVIVORS_LIMIT).min(SURVIVORS_LIMIT);
        let mut alive = survivors(&run, path);
        while !alive.is_empty() && self.context.clock.elapsed() < limit {
            if !self.pause(Duration::from_millis(200)) {
                return Ok(Settled::Open);
            }
            alive = survivors(&run, path);
        }
        let settled = |done, how: &str| {
            self.log.write(Record::Settled { step: path.to_owned(), done, how: how.to_owned() })
        };
        match self.log.with(|state| state.decisions.get(path).cloned()) {
            Some(told) if told.deed == OperatorAction::Done => {
                self.mark_done(path, "a person", Some(&told))?;
                return Ok(Settled::Done);
            }
            Some(_) => {
                settled(false, "a person")?;
                return Ok(Settled::Repeat);
            }
            None => {}
        }
        let checked = step.check.as_ref().map(|check| self.condition(scope, step, path, check));
        let mut remark = String::new();
        // A step is never started while its earlier processes are still running, whatever the check says.
        match checked {
            Some(Ok(Ok(()))) => {
                self.mark_done(path, "its check", None)?;
                return Ok(Settled::Done);
            }
            Some(Ok(Err(Unmet::False(_)))) if alive.is_empty() => {
                settled(false, "its check")?;
                return Ok(Settled::Repeat);
            }
            None | Some(Ok(Err(Unmet::Unknown(_)))) if step.may_repeat() && alive.is_empty() => {
                settled(false, "it may be repeated")?;
                return Ok(Settled::Repeat);
            }
            Some(Ok(Err(Unmet::Unknown(why)))) => remark = format!("; its check was inconclusive: {why}"),
            _ => {}
        }
        let why = format!("{}{remark}", unseen(&alive));
        self.log.write(Record::Doubt { step: path.to_owned(), why })?;
        Ok(Settled::Open)
    }

    /// Applies `on_failure` after the last attempt.
    fn failed(&self, scope: &Scope<'_>, step: &Step, path: &str, why: String) -> Result<Flow, RunbookError> {
        match &step.on_failure {
            OnFailure::Continue => Ok(Flow::On),
            OnFailure::Halt => {
                self.log.write(Record::Halted { step: path.to_owned(), why })?;
                Ok(Flow::Halt)
            }
            OnFailure::Step(handler) => match scope.runbook.step(&handler.name) {
                Some(handler) => {
                    self.step(scope, handler, format!("{}{}@{}", scope.prefix, handler.id, step.id))
                }
                None => Ok(Flow::On),
            },
            OnFailure::Rollback => {
                if scope.prefix.is_empty() && self.log.with(|state| state.rolling_back.is_none()) {
                    self.log.write(Record::RollingBack { step: path.to_owned() })?;
                }
                Ok(Flow::RollBack)
            }
        }
    }
}

/// Explains why a step is in doubt. `alive` lists its surviving processes.
fn unseen(alive: &[u32]) -> String {
    if alive.is_empty() {
        return "the run was interrupted during this step, so it may or may not be done".to_owned();
    }
    let pids = alive.iter().map(u32::to_string).collect::<Vec<_>>().join(", ");
    format!("its programs are still running (process {pids}), so it may or may not be done")
}

enum Due {
    Yes,
    No(Skip, String),
    Unclear(String),
}

enum Settled {
    Done,
    Repeat,
    Open,
}

/// The back-off delay after `attempts` attempts.
fn wait_before(step: &Step, attempts: u32) -> Duration {
    let retry = &step.retry;
    let grown = retry.backoff.as_secs_f64() * retry.factor.powi(attempts.saturating_sub(1).min(64) as i32);
    let chance = f64::from(u32::from_le_bytes(random_bytes())) / f64::from(u32::MAX) * 2.0 - 1.0;
    let seconds = grown.min(retry.max.as_secs_f64()) * (1.0 + retry.jitter * chance);
    // The limits above ensure that the value is valid.
    Duration::try_from_secs_f64(seconds).unwrap_or(retry.max)
}
