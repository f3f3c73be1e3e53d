//! Executes a run, journalling each action's start and result so that any process can resume the run.
//!
//! A completed step is never repeated. A step whose result is unknown is in doubt: it is checked, repeated if
//! that is safe, or left for an operator to decide. Each answer is used only once, however it arrives, and a
//! single thread reads the run's inbox. The clock decides only how long to wait, never what was done.

mod act;
mod condition;
mod describe;
mod log;
mod people;
mod program;
mod scope;
mod step;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use engine::base::monitor::Interrupt;
use engine::base::time::Clock;
use engine::sys::file::remove_if_present;
use engine::sys::journal::Journal;
use serde_json::{Map, Value};

use crate::runbook::answer::{judge, read_inbox};
pub use crate::runbook::engine::describe::{PlannedStep, plan, plan_scope};
use crate::runbook::engine::log::Log;
pub use crate::runbook::engine::scope::Scope;
use crate::runbook::error::RunbookError;
use crate::runbook::model::{Action, Nested, OnFailure, Runbook, Step};
use crate::runbook::order::order;
use crate::runbook::read;
use crate::runbook::record::{OperatorAction, Record, RunEnd, StepEnd};
use crate::runbook::services::{Services, Watcher};
use crate::runbook::state::RunState;

/// The interval for polling the inbox.
const INBOX_EVERY: Duration = Duration::from_millis(100);
/// Maximum nesting depth of runbooks.
const DEPTH_MAX: u32 = 8;

pub struct Context<'a> {
    /// Services provided by higher layers.
    pub services: &'a dyn Services,
    pub watcher: &'a dyn Watcher,
    pub clock: &'a dyn Clock,
    pub interrupt: &'a Interrupt,
    /// The directory in which answers arrive.
    pub inbox: PathBuf,
    /// Whether to wait for people; otherwise the run pauses when nothing else can be done.
    pub is_patient: bool,
}

/// Why a process stopped executing a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reached {
    End(RunEnd),
    /// A step failed; the run can be resumed.
    Halt,
    /// A question is waiting for an answer; the run can be resumed.
    People,
    /// The user interrupted the run, which can be resumed.
    Interrupt,
}

/// How the run continues after a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Flow {
    /// Continue with the next step.
    On,
    /// Undo all finished steps.
    RollBack,
    /// Stop, because a step failed.
    Halt,
    /// Pause until a person answers.
    People,
    /// Stop, because the run was interrupted or aborted.
    Stop,
}

struct Engine<'a> {
    log: &'a Log<'a>,
    context: &'a Context<'a>,
    runbooks: &'a BTreeMap<String, Runbook>,
    /// Set on an interrupt or abort, to cancel running programs and waits.
    stop: Interrupt,
}

/// Executes a run, new or resumed, as far as possible.
pub fn execute(
    journal: Journal,
    state: RunState,
    context: &Context<'_>,
) -> Result<(Reached, RunState), RunbookError> {
    let runbooks = read::read_all(&state.header.texts);
    let unknown = |what: String| RunbookError::Record { run: state.header.run.clone(), what };
    let runbook = runbooks
        .get(&state.header.runbook)
        .ok_or_else(|| unknown("it does not contain the run's runbook".into()))?;
    let inputs: Map<String, Value> = state.header.inputs.clone().into_iter().collect();
    let log = Log::new(journal, state, context.clock, context.watcher);
    let engine = Engine { log: &log, context, runbooks: &runbooks, stop: Interrupt::default() };
    let scope = Scope { runbook, prefix: String::new(), inputs, depth: 0 };
    let over = Interrupt::default();
    // Process any answers that are already waiting before running the first step.
    engine.take_mail()?;
    let result = thread::scope(|threads| {
        let listening = threads.spawn(|| engine.listen(&over));
        let ending = OnDrop(|| over.set());
        let result = engine.run(&scope);
        drop(ending);
        match listening.join() {
            Ok(heard) => result.and_then(|reached| heard.map(|()| reached)),
            Err(panic) => std::panic::resume_unwind(panic),
        }
    });
    drop(engine);
    result.map(|reached| (reached, log.into_state()))
}

impl Engine<'_> {
    fn run(&self, scope: &Scope<'_>) -> Result<Reached, RunbookError> {
        if let Some((end, _, _)) = self.log.with(|state| state.end.clone()) {
            return Ok(Reached::End(end));
        }
        let flow = match self.log.with(|state| state.rolling_back.clone()) {
            Some(_) => Flow::RollBack,
            None => self.scope(scope)?,
        };
        if let Some(abort) = self.log.with(|state| state.abort.clone()) {
            let (why, by) = (abort.note, Some(abort.by));
            self.log.write(Record::Finished { end: RunEnd::Aborted, why, by })?;
            return Ok(Reached::End(RunEnd::Aborted));
        }
        match flow {
            Flow::On => {
                let failed = |state: &RunState| state.has_failed_steps() || !state.missing().is_empty();
                let end = if self.log.with(failed) { RunEnd::DoneWithFailures } else { RunEnd::Done };
                self.log.write(Record::Finished { end, why: None, by: None })?;
                Ok(Reached::End(end))
            }
            Flow::RollBack => match self.roll_back(scope)? {
                Flow::On => {
                    self.log.write(Record::Finished { end: RunEnd::RolledBack, why: None, by: None })?;
                    Ok(Reached::End(RunEnd::RolledBack))
                }
                flow => Ok(flow.reached()),
            },
            flow => Ok(flow.reached()),
        }
    }

    /// Executes the steps of a runbook, one after the other.
    fn scope(&self, scope: &Scope<'_>) -> Result<Flow, RunbookError> {
        let handlers = scope.runbook.handler_ids();
        let steps = order(&scope.runbook.steps, &handlers).map_err(|circle| RunbookError::Record {
            run: self.log.with(|state| state.header.run.clone()),
            what: format!("steps need each other: {}", circle.join(", ")),
        })?;
        for step in steps {
            let flow = self.step(scope, step, scope.path(step))?;
            if flow != Flow::On {
                return Ok(flow);
            }
        }
        Ok(Flow::On)
    }

    /// Executes steps in parallel, each as soon as the steps that it needs have ended.
    fn parallel(&self, scope: &Scope<'_>, steps: &[Step]) -> Result<Flow, RunbookError> {
        let handlers = scope.runbook.handler_ids();
        let steps: Vec<&Step> = steps.iter().filter(|step| !handlers.contains(&step.id)).collect();
        let left = std::sync::Mutex::new(steps.iter().map(|step| step.id.clone()).collect::<Vec<_>>());
        let still = |id: &String| left.lock().is_ok_and(|left| left.contains(id));
        // Steps that stopped the run. Their dependants are left for when the run is resumed.
        let stopped = std::sync::Mutex::new(Vec::<String>::new());
        let has_stopped = |id: &String| stopped.lock().is_ok_and(|stopped| stopped.contains(id));
        let flows = thread::scope(|threads| {
            let running: Vec<_> = steps
                .iter()
                .map(|step| {
                    let (left, still, stopped, has_stopped) = (&left, &still, &stopped, &has_stopped);
                    threads.spawn(move || {
                        while step.needs.iter().any(|need| still(&need.name)) && !self.stop.is_set() {
                            self.log.wait(INBOX_EVERY);
                        }
                        let _ending = OnDrop(|| {
                            // After a panic this step's result is unknown, so its dependants must not start.
                            if thread::panicking() {
                                self.stop.set();
                            }
                            if let Ok(mut left) = left.lock() {
                                left.retain(|id| *id != step.id);
                            }
                            self.log.wake();
                        });
                        let flow = if step.needs.iter().any(|need| has_stopped(&need.name)) {
                            None
                        } else {
                            Some(self.step(scope, step, scope.path(step)))
                        };
                        if !matches!(flow, Some(Ok(Flow::On)))
                            && let Ok(mut stopped) = stopped.lock()
                        {
                            stopped.push(step.id.clone());
                        }
                        flow.unwrap_or(Ok(Flow::On))
                    })
                })
                .collect();
            running.into_iter().map(|thread| thread.join()).collect::<Vec<_>>()
        });
        let mut worst = Flow::On;
        for flow in flows {
            match flow {
                Ok(flow) => worst = worst.max(flow?),
                Err(panic) => std::panic::resume_unwind(panic),
            }
        }
        Ok(worst)
    }

    /// The scope of the runbook that the step at `path` runs.
    fn inner_scope(
        &self,
        scope: &Scope<'_>,
        path: &str,
        nested: &Nested,
        values: &Value,
    ) -> Result<Scope<'_>, String> {
        let runbook = self.runbooks.get(&nested.name).filter(|_| scope.depth < DEPTH_MAX);
        let runbook = runbook.ok_or_else(|| format!("runbook {} is not part of this run", nested.name))?;
        let inputs = Scope::inputs_of(runbook, &nested.inputs, values)?;
        Ok(Scope { runbook, prefix: format!("{path}/"), inputs, depth: scope.depth + 1 })
    }

    /// Undoes a runbook's finished steps, and halts the run if any of them could not be undone.
    fn roll_back(&self, scope: &Scope<'_>) -> Result<Flow, RunbookError> {
        let mut failed = Vec::new();
        let flow = self.undo_all(scope, &mut failed)?;
        let (Flow::On, Some(step)) = (flow, failed.first().cloned()) else { return Ok(flow) };
        let why = format!("the rollback is incomplete: {} did not succeed", failed.join(", "));
        self.log.write(Record::Halted { step, why })?;
        Ok(Flow::Halt)
    }

    /// Runs undo steps in reverse order. Those that fail without stopping the run are added to `failed`.
    fn undo_all(&self, scope: &Scope<'_>, failed: &mut Vec<String>) -> Result<Flow, RunbookError> {
        for path in self.log.with(|state| state.order.clone()).into_iter().rev() {
            let id = path.strip_prefix(scope.prefix.as_str());
            let Some(step) = id.and_then(|id| scope.runbook.step(id)) else { continue };
            let is_done = self.log.with(|state| state.ended(&path) == Some(StepEnd::Done));
            let undo = step.rollback.as_ref().and_then(|undo| scope.runbook.step(&undo.name));
            let flow = match (undo, &step.action) {
                (Some(undo), _) if is_done => self.undo(scope, undo, step, failed)?,
                (_, Action::Nested(nested)) => {
                    let values = self.log.with(|state| scope.values(state, Some(step)));
                    match self.inner_scope(scope, &path, nested, &values) {
                        Ok(inner) => self.undo_all(&inner, failed)?,
                        Err(_) => {
                            failed.extend(is_done.then_some(path));
                            Flow::On
                        }
                    }
                }
                _ => Flow::On,
            };
            if flow > Flow::RollBack {
                return Ok(flow);
            }
        }
        Ok(Flow::On)
    }

    /// Runs the step that undoes `step`. If `undo` fails, a successful `on_failure` step takes its place.
    fn undo(
        &self,
        scope: &Scope<'_>,
        undo: &Step,
        step: &Step,
        failed: &mut Vec<String>,
    ) -> Result<Flow, RunbookError> {
        let path = format!("{}@{}", scope.path(undo), step.id);
        let fallback = match &undo.on_failure {
            OnFailure::Step(handler) => Some(format!("{}{}@{}", scope.prefix, handler.name, undo.id)),
            _ => None,
        };
        let retries = fallback.is_none() || self.log.with(|state| state.decisions.contains_key(&path));
        let flow = self.step_or_retry(scope, undo, path.clone(), retries)?;
        let has_failed = self.log.with(|state| match state.ended(&path) {
            Some(StepEnd::Failed) => fallback.is_none_or(|path| state.ended(&path) != Some(StepEnd::Done)),
            _ => state.steps.get(&path).is_some_and(|known| known.is_blocked()),
        });
        failed.extend(has_failed.then_some(path));
        Ok(flow)
    }

    /// Polls the inbox and forwards interrupts until `over` is set.
    fn listen(&self, over: &Interrupt) -> Result<(), RunbookError> {
        loop {
            if self.context.interrupt.is_set() && !self.stop.is_set() {
                self.stop.set();
                self.log.wake();
            }
            self.take_mail()?;
            if over.is_set() {
                return Ok(());
            }
            self.log.wait(INBOX_EVERY);
        }
    }

    /// Processes the answers in the inbox.
    fn take_mail(&self) -> Result<(), RunbookError> {
        for (file, answer) in read_inbox(&self.context.inbox) {
            if self.log.with(|state| state.taken.contains(&answer.id)) {
                remove_if_present(&file)?;
                continue;
            }
            let is_abort = answer.deed == OperatorAction::Abort;
            let record = match self.log.with(|state| judge(state, &answer)) {
                Ok(()) => Record::Answered { answer },
                Err(why) => Record::Ignored { answer, why },
            };
            let counts = matches!(record, Record::Answered { .. });
            self.log.write(record)?;
            remove_if_present(&file)?;
            if is_abort && counts {
                self.stop.set();
            }
        }
        Ok(())
    }

    /// Sleeps for `time`. Returns false if the run was stopped first.
    fn pause(&self, time: Duration) -> bool {
        let until = self.context.clock.elapsed() + time;
        loop {
            let now = self.context.clock.elapsed();
            if self.stop.is_set() {
                return false;
            }
            if now >= until {
                return true;
            }
            self.log.wait((until - now).min(INBOX_EVERY));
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

impl Flow {
    fn reached(self) -> Reached {
        match self {
            Flow::Halt => Reached::Halt,
            Flow::People => Reached::People,
            _ => Reached::Interrupt,
        }
    }
}

/// Whether an action is just a container for other steps.
fn is_composite(action: &Action) -> bool {
    matches!(action, Action::Parallel(_) | Action::Nested(_))
}

#[cfg(test)]
mod tests;
