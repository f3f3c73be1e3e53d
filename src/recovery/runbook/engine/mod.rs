//! Executes a run, journalling each action's start and result so that any process can resume the run.
//!
//! Only a take-over repeats a completed step. A step whose result is unknown is in doubt: it is checked, repeated if
//! that is safe, or left for an operator to decide. Each answer is used only once, however it arrives, and a
//! single thread reads the run's inbox. The clock decides only how long to wait, never what was done.

mod action;
mod arguments;
mod builtin;
mod condition;
mod consent;
mod describe;
mod http;
mod log;
mod messages;
mod preview;
mod program;
mod questions;
mod redo;
mod scope;
mod skip;
mod step;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use engine::base::monitor::Interrupt;
use engine::base::time::Clock;
use engine::sys::file::remove_if_present;
use engine::sys::journal::Journal;
use serde_json::Value;

use crate::runbook::answer::{read_inbox, validate_answer};
use crate::runbook::engine::log::RunLog;
pub(crate) use crate::runbook::engine::preview::plan_scope;
pub use crate::runbook::engine::preview::{PlannedStep, plan};
pub use crate::runbook::engine::redo::is_occupied;
pub(crate) use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::error::RunbookError;
use crate::runbook::model::{
    NestedRunbook, Runbook, RunbookFailurePolicy, RunbookStep, StepAction, StepEffect,
};
use crate::runbook::order::order_steps;
use crate::runbook::record::{OperatorAction, RunEnd, RunbookRecord, StepEnd};
use crate::runbook::services::{RunObserver, RunServices};
use crate::runbook::state::{RunState, RunStepState, StepStatus};

/// The interval for polling the inbox.
const INBOX_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum nesting depth of runbooks.
const DEPTH_MAX: u32 = 8;

pub struct RunContext<'a> {
    /// Services provided by higher layers.
    pub services: &'a dyn RunServices,
    pub observer: &'a dyn RunObserver,
    pub clock: &'a dyn Clock,
    pub interrupt: &'a Interrupt,
    /// The directory in which answers arrive.
    pub inbox: PathBuf,
    /// Whether to wait for people; otherwise the run pauses when nothing else can be done.
    pub waits_for_answers: bool,
    /// Copies the journal to the repository, so that a machine that takes over knows what may have been done. False if
    /// one has taken over already.
    pub publish_journal: &'a (dyn Fn() -> bool + Sync),
}

/// Why a process stopped executing a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopReason {
    End(RunEnd),
    /// A step failed; the run can be resumed.
    Halt,
    /// A question is waiting for an answer; the run can be resumed.
    AwaitingAnswer,
    /// The user interrupted the run, which can be resumed.
    Interrupt,
}

/// How the run continues after a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum StepFlow {
    /// Continue with the next step.
    Continue,
    /// Undo all finished steps.
    RollBack,
    /// Stop, because a step failed.
    Halt,
    /// Pause until a person answers.
    AwaitAnswer,
    /// Stop, because the run was interrupted or aborted.
    Stop,
}

struct RunbookEngine<'a> {
    log: &'a RunLog<'a>,
    context: &'a RunContext<'a>,
    runbooks: &'a BTreeMap<String, Runbook>,
    /// Set on an interrupt or abort, to cancel running programs and waits.
    stop: Interrupt,
}

/// Executes a run, new or resumed, as far as possible.
pub fn execute(
    journal: Journal,
    state: RunState,
    context: &RunContext<'_>,
) -> Result<(StopReason, RunState), RunbookError> {
    let runbooks = state.runbooks().clone();
    let invalid = |what: String| RunbookError::InvalidJournal { run: state.header.run.clone(), what };
    let runbook = runbooks
        .get(&state.header.runbook)
        .ok_or_else(|| invalid("it does not contain the run's runbook".into()))?;
    let scope =
        RunbookScope::top(runbook, state.header.inputs.clone().into_iter().collect(), state.header.mode);
    let log = RunLog::new(journal, state, context.clock, context.observer);
    let engine = RunbookEngine { log: &log, context, runbooks: &runbooks, stop: Interrupt::default() };
    let finished = Interrupt::default();
    // Process any answers that are already waiting before running the first step.
    engine.process_inbox()?;
    let result = thread::scope(|threads| {
        let inbox_thread = threads.spawn(|| engine.poll_inbox(&finished));
        let finish_guard = OnDrop(|| finished.set());
        let result = engine.run(&scope);
        drop(finish_guard);
        match inbox_thread.join() {
            Ok(polled) => result.and_then(|reached| polled.map(|()| reached)),
            Err(panic) => std::panic::resume_unwind(panic),
        }
    });
    drop(engine);
    result.map(|reached| (reached, log.into_state()))
}

impl RunbookEngine<'_> {
    fn run(&self, scope: &RunbookScope<'_>) -> Result<StopReason, RunbookError> {
        if let Some((end, _, _)) = self.log.with_state(|state| state.end.clone()) {
            return Ok(StopReason::End(end));
        }
        let flow = match self.log.with_state(|state| state.rollback_cause.clone()) {
            Some(_) => StepFlow::RollBack,
            None => self.run_scope(scope)?,
        };
        if let Some(abort) = self.log.with_state(|state| state.abort.clone()) {
            self.log.write(RunbookRecord::aborted(&abort))?;
            return Ok(StopReason::End(RunEnd::Aborted));
        }
        match flow {
            StepFlow::Continue => {
                let undelivered = self.undelivered_messages();
                let has_failures = !undelivered.is_empty()
                    || self
                        .log
                        .with_state(|state| state.has_failed_steps() || !state.incomplete_steps().is_empty());
                self.finish(if has_failures { RunEnd::DoneWithFailures } else { RunEnd::Done }, undelivered)
            }
            StepFlow::RollBack => match self.roll_back(scope)? {
                StepFlow::Continue => self.finish(RunEnd::RolledBack, self.undelivered_messages()),
                flow => Ok(flow.stop_reason()),
            },
            flow => Ok(flow.stop_reason()),
        }
    }

    fn finish(&self, end: RunEnd, undelivered: Vec<String>) -> Result<StopReason, RunbookError> {
        self.log.write(RunbookRecord::Finished { end, why: None, by: None, undelivered })?;
        Ok(StopReason::End(end))
    }

    /// Identifies the step at `path` among all runs. It stays the same when the run is resumed, and changes when the step
    /// begins again after a take-over.
    fn step_id(&self, path: &str) -> String {
        self.log.with_state(|state| match state.steps.get(path).map_or(0, |known| known.redo_count) {
            0 => format!("{}/{path}", state.header.run),
            count => format!("{}/{path}~{count}", state.header.run),
        })
    }

    /// Executes the steps of a runbook, one after the other.
    fn run_scope(&self, scope: &RunbookScope<'_>) -> Result<StepFlow, RunbookError> {
        let handlers = scope.runbook.handler_ids();
        let steps =
            order_steps(&scope.runbook.steps, &handlers).map_err(|cycle| RunbookError::InvalidJournal {
                run: self.log.with_state(|state| state.header.run.clone()),
                what: format!("steps depend on each other: {}", cycle.join(", ")),
            })?;
        for step in steps {
            let flow = self.run_step(scope, step, scope.path(step))?;
            if flow != StepFlow::Continue {
                return Ok(flow);
            }
        }
        Ok(StepFlow::Continue)
    }

    /// Executes steps in parallel, each as soon as the steps that it needs have ended.
    fn run_parallel(
        &self,
        scope: &RunbookScope<'_>,
        steps: &[RunbookStep],
    ) -> Result<StepFlow, RunbookError> {
        let handlers = scope.runbook.handler_ids();
        let steps: Vec<&RunbookStep> = steps.iter().filter(|step| !handlers.contains(&step.id)).collect();
        let pending = std::sync::Mutex::new(steps.iter().map(|step| step.id.clone()).collect::<Vec<_>>());
        let is_pending = |id: &String| pending.lock().is_ok_and(|left| left.contains(id));
        // Steps that stopped the run. Their dependants are left for when the run is resumed.
        let stopped = std::sync::Mutex::new(Vec::<String>::new());
        let has_stopped = |id: &String| stopped.lock().is_ok_and(|stopped| stopped.contains(id));
        let flows = thread::scope(|threads| {
            let handles: Vec<_> = steps
                .iter()
                .map(|step| {
                    let (pending, is_pending, stopped, has_stopped) =
                        (&pending, &is_pending, &stopped, &has_stopped);
                    threads.spawn(move || {
                        while step.needs.iter().any(|need| is_pending(&need.name)) && !self.stop.is_set() {
                            self.log.wait(INBOX_POLL_INTERVAL);
                        }
                        let _finish_guard = OnDrop(|| {
                            // After a panic this step's result is unknown, so its dependants must not start.
                            if thread::panicking() {
                                self.stop.set();
                            }
                            if let Ok(mut pending) = pending.lock() {
                                pending.retain(|id| *id != step.id);
                            }
                            self.log.wake();
                        });
                        let flow = if step.needs.iter().any(|need| has_stopped(&need.name)) {
                            None
                        } else {
                            Some(self.run_step(scope, step, scope.path(step)))
                        };
                        if !matches!(flow, Some(Ok(StepFlow::Continue)))
                            && let Ok(mut stopped) = stopped.lock()
                        {
                            stopped.push(step.id.clone());
                        }
                        flow.unwrap_or(Ok(StepFlow::Continue))
                    })
                })
                .collect();
            handles.into_iter().map(|thread| thread.join()).collect::<Vec<_>>()
        });
        let mut worst = StepFlow::Continue;
        for flow in flows {
            match flow {
                Ok(flow) => worst = worst.max(flow?),
                Err(panic) => std::panic::resume_unwind(panic),
            }
        }
        Ok(worst)
    }

    /// The scope of the runbook that the step at `path` runs.
    fn nested_scope(
        &self,
        scope: &RunbookScope<'_>,
        path: &str,
        nested: &NestedRunbook,
        values: &Value,
    ) -> Result<RunbookScope<'_>, String> {
        let runbook = self.runbooks.get(&nested.name).filter(|_| scope.depth < DEPTH_MAX);
        let runbook = runbook.ok_or_else(|| format!("runbook {} is not part of this run", nested.name))?;
        let inputs = RunbookScope::inputs_of(runbook, &nested.inputs, values)?;
        Ok(scope.nested(runbook, path, inputs))
    }

    /// Undoes a runbook's finished steps, and halts the run if any of them could not be undone.
    fn roll_back(&self, scope: &RunbookScope<'_>) -> Result<StepFlow, RunbookError> {
        let mut failed = Vec::new();
        let flow = self.undo_all(scope, &mut failed)?;
        let (StepFlow::Continue, Some(step)) = (flow, failed.first().cloned()) else { return Ok(flow) };
        let why = format!("the rollback is incomplete: {} did not succeed", failed.join(", "));
        self.log.write(RunbookRecord::Halted { step, why })?;
        Ok(StepFlow::Halt)
    }

    /// Runs undo steps in reverse order. Those that fail without stopping the run are added to `failed`.
    fn undo_all(&self, scope: &RunbookScope<'_>, failed: &mut Vec<String>) -> Result<StepFlow, RunbookError> {
        for path in self.log.with_state(|state| state.step_order.clone()).into_iter().rev() {
            let id = path.strip_prefix(scope.prefix.as_str());
            let Some(step) = id.and_then(|id| scope.runbook.step(id)) else { continue };
            let is_done = self.log.with_state(|state| state.steps.get(&path).is_some_and(is_in_effect));
            let undo = step.rollback.as_ref().and_then(|undo| scope.runbook.step(&undo.name));
            let flow = match (undo, &step.action) {
                (Some(undo), _) if is_done => self.undo(scope, undo, step, failed)?,
                (_, StepAction::Nested(nested)) => {
                    let values = self.log.with_state(|state| scope.template_values(state, step));
                    match self.nested_scope(scope, &path, nested, &values) {
                        Ok(inner) => self.undo_all(&inner, failed)?,
                        Err(_) => {
                            failed.extend(is_done.then_some(path));
                            StepFlow::Continue
                        }
                    }
                }
                _ => StepFlow::Continue,
            };
            if flow > StepFlow::RollBack {
                return Ok(flow);
            }
        }
        Ok(StepFlow::Continue)
    }

    /// Runs the step that undoes `step`. If `undo` fails, a successful `on_failure` step takes its place.
    fn undo(
        &self,
        scope: &RunbookScope<'_>,
        undo: &RunbookStep,
        step: &RunbookStep,
        failed: &mut Vec<String>,
    ) -> Result<StepFlow, RunbookError> {
        let path = format!("{}@{}", scope.path(undo), step.id);
        let fallback = match &undo.on_failure {
            RunbookFailurePolicy::Step(handler) => {
                Some(format!("{}{}@{}", scope.prefix, handler.name, undo.id))
            }
            _ => None,
        };
        let should_retry =
            fallback.is_none() || self.log.with_state(|state| state.decisions.contains_key(&path));
        let flow = self.run_or_retry_step(scope, undo, path.clone(), should_retry)?;
        let has_failed = self.log.with_state(|state| match state.step_end(&path) {
            Some(StepEnd::Failed) => fallback.is_none_or(|path| state.step_end(&path) != Some(StepEnd::Done)),
            _ => state.steps.get(&path).is_some_and(|known| known.is_blocked()),
        });
        failed.extend(has_failed.then_some(path));
        Ok(flow)
    }

    /// Polls the inbox and forwards interrupts until `finished` is set.
    fn poll_inbox(&self, finished: &Interrupt) -> Result<(), RunbookError> {
        loop {
            if self.context.interrupt.is_set() && !self.stop.is_set() {
                self.stop.set();
                self.log.wake();
            }
            self.process_inbox()?;
            if finished.is_set() {
                return Ok(());
            }
            self.log.wait(INBOX_POLL_INTERVAL);
        }
    }

    /// Processes the answers in the inbox.
    fn process_inbox(&self) -> Result<(), RunbookError> {
        for (file, answer) in read_inbox(&self.context.inbox) {
            if self.log.with_state(|state| state.processed_answers.contains(&answer.id)) {
                remove_if_present(&file)?;
                continue;
            }
            let is_abort = answer.deed == OperatorAction::Abort;
            let record = match self.log.with_state(|state| validate_answer(state, &answer)) {
                Ok(()) => RunbookRecord::Answered { answer },
                Err(why) => RunbookRecord::Ignored { answer, why },
            };
            let is_accepted = matches!(record, RunbookRecord::Answered { .. });
            self.log.write(record)?;
            remove_if_present(&file)?;
            if is_abort && is_accepted {
                self.stop.set();
            }
        }
        Ok(())
    }

    /// Sleeps for `duration`. Returns false if the run was stopped first.
    fn pause(&self, duration: Duration) -> bool {
        let deadline = self.context.clock.elapsed() + duration;
        loop {
            let now = self.context.clock.elapsed();
            if self.stop.is_set() {
                return false;
            }
            if now >= deadline {
                return true;
            }
            self.log.wait((deadline - now).min(INBOX_POLL_INTERVAL));
        }
    }
}

/// Runs a function on drop, even during a panic, so that no other thread waits forever.
struct OnDrop<F: Fn()>(F);

impl<F: Fn()> Drop for OnDrop<F> {
    fn drop(&mut self) {
        (self.0)();
    }
}

impl StepFlow {
    fn stop_reason(self) -> StopReason {
        match self {
            StepFlow::Halt => StopReason::Halt,
            StepFlow::AwaitAnswer => StopReason::AwaitingAnswer,
            _ => StopReason::Interrupt,
        }
    }
}

/// Whether a step is done, or was done on an earlier machine and may have left something outside it.
fn is_in_effect(step: &RunStepState) -> bool {
    let done = StepStatus::Ended(StepEnd::Done);
    step.progress == done || (step.reopened == Some(done) && step.effect != Some(StepEffect::Machine))
}

#[cfg(test)]
mod tests;
