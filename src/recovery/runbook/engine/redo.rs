//! Decides whether to repeat a step that a crash has left in doubt, or that a take-over has reopened.
//!
//! A person's decision comes first, then the step's check. Without either, the step is repeated only if that can do no harm.

use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use crate::runbook::engine::condition::UnmetCondition;
use crate::runbook::engine::program::orphaned_processes;
use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::engine::{RunbookEngine, StepFlow};
use crate::runbook::error::RunbookError;
use crate::runbook::model::{RunbookStep, StepAction, StepEffect};
use crate::runbook::record::{FinishedStep, OperatorAction, OperatorAnswer, RunbookRecord, StepEnd};
use crate::runbook::rehearsal::StepTreatment;
use crate::runbook::state::{RunStepState, StepStatus};
use crate::runbook::take_over::effect_of;

/// How long to wait for a program that is still running after its run was interrupted.
const ORPHAN_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) enum RepeatDecision {
    Done,
    Repeat,
    Unresolved,
}

impl RunbookEngine<'_> {
    pub(super) fn decide_repeat(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
    ) -> Result<RepeatDecision, RunbookError> {
        let Some(orphan_pids) = self.await_orphans(step, path) else { return Ok(RepeatDecision::Unresolved) };
        let (known, decision) = self.log.with_state(|state| {
            (state.steps.get(path).cloned().unwrap_or_default(), state.decisions.get(path).cloned())
        });
        let repeat = |how: &str| {
            let record = RunbookRecord::Settled { step: path.to_owned(), done: false, how: how.to_owned() };
            self.log.write(record).map(|()| RepeatDecision::Repeat)
        };
        match decision {
            Some(decision) if decision.deed == OperatorAction::Done => {
                return self.mark_done(path, "a person", Some(&decision)).map(|_| RepeatDecision::Done);
            }
            Some(_) => return repeat("a person"),
            None => {}
        }
        // A step is never started while its earlier processes are still running, whatever the check says.
        let is_idle = orphan_pids.is_empty();
        let risk = match known.reopened {
            _ if !is_idle => {
                let pids = orphan_pids.iter().map(u32::to_string).collect::<Vec<_>>().join(", ");
                Some(format!("its programs are still running (process {pids}), so it may or may not be done"))
            }
            Some(before) => match self.risk_of_redo(scope, step, &known, before) {
                None => return Ok(RepeatDecision::Repeat),
                risk => risk,
            },
            None if step.may_repeat() => None,
            None => Some("the run was interrupted during this step, so it may or may not be done".to_owned()),
        };
        let is_safe = is_idle && (risk.is_none() || (step.may_repeat() && !step.action.restores()));
        let mut why = risk.unwrap_or_default();
        match step.check.as_ref().map(|check| self.test_condition(scope, step, path, check)) {
            Some(Ok(Ok(()))) => return self.mark_done(path, "its check", None).map(|_| RepeatDecision::Done),
            Some(Ok(Err(UnmetCondition::False(_)))) if is_idle => return repeat("its check"),
            None | Some(Ok(Err(UnmetCondition::Unknown(_)))) if is_safe => return repeat("safe to repeat"),
            Some(Ok(Err(UnmetCondition::Unknown(reason)))) => {
                why += &format!("; its check was inconclusive: {reason}")
            }
            _ => {}
        }
        self.log.write(RunbookRecord::Doubt { step: path.to_owned(), why })?;
        Ok(RepeatDecision::Unresolved)
    }

    /// Waits for the step's surviving processes, and returns those that remain. `None` if the run was stopped.
    fn await_orphans(&self, step: &RunbookStep, path: &str) -> Option<Vec<u32>> {
        let run = self.log.with_state(|state| state.header.run.clone());
        let deadline =
            self.context.clock.elapsed() + step.timeout.unwrap_or(ORPHAN_TIMEOUT).min(ORPHAN_TIMEOUT);
        loop {
            let pids = orphaned_processes(&run, path);
            if pids.is_empty() || self.context.clock.elapsed() >= deadline {
                return Some(pids);
            }
            if !self.pause(Duration::from_millis(200)) {
                return None;
            }
        }
    }

    /// What could go wrong if a reopened step simply ran again. `before` is the status that it had.
    fn risk_of_redo(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        known: &RunStepState,
        before: StepStatus,
    ) -> Option<String> {
        let (values, mode) =
            self.log.with_state(|state| (scope.template_values(state, step), state.header.mode));
        let was = match before {
            StepStatus::Ended(StepEnd::Done) => format!("it was done on {}", known.host),
            StepStatus::InDoubt => format!("it may have been done on {}", known.host),
            _ => format!("it was not done on {}", known.host),
        };
        let may_have_acted = matches!(before, StepStatus::Ended(StepEnd::Done) | StepStatus::InDoubt);
        match effect_of(step, mode, &values) {
            StepEffect::Machine => {
                let occupant = self.occupant(scope, step, &values)?;
                Some(format!("{was}, and repeating it on this machine would overwrite {occupant}"))
            }
            StepEffect::None => None,
            _ if !may_have_acted
                || (step.may_repeat() && step.check.is_none() && !step.action.restores()) =>
            {
                None
            }
            StepEffect::Outside => Some(format!("{was}, and its effect may still refer to that machine")),
            StepEffect::Unknown => {
                Some(format!("{was}, and its effect may have been lost with that machine"))
            }
        }
    }

    /// What a restore would overwrite here. A disk that was moved from the old machine may have newer data, and the person
    /// who takes over may be sitting at a laptop.
    fn occupant(&self, scope: &RunbookScope<'_>, step: &RunbookStep, values: &Value) -> Option<String> {
        let target = match &step.action {
            StepAction::Database(database) if database.replace => {
                match database.to.as_ref().map(|to| to.preview(values)).filter(|to| to.starts_with('/')) {
                    Some(path) if !is_occupied(Path::new(&path)) => return None,
                    _ => return Some("the database, if it exists".to_owned()),
                }
            }
            StepAction::Rescue(_) if scope.is_drill => return None,
            _ if scope.treatment(step) == StepTreatment::Sandbox => return None,
            _ => self.restore_target(step, values).ok()??,
        };
        is_occupied(&target).then(|| format!("what is in {}", target.display()))
    }

    /// Marks a step as done because a person or the step's check confirmed it. A person may supply the output; a reopened
    /// step keeps its result.
    pub(super) fn mark_done(
        &self,
        path: &str,
        how: &str,
        decision: Option<&OperatorAnswer>,
    ) -> Result<StepFlow, RunbookError> {
        let was_done = |known: &&RunStepState| known.reopened == Some(StepStatus::Ended(StepEnd::Done));
        let known =
            self.log.with_state(|state| state.steps.get(path).filter(was_done).cloned()).unwrap_or_default();
        self.log.write(RunbookRecord::Settled { step: path.to_owned(), done: true, how: how.to_owned() })?;
        self.log.write(RunbookRecord::Ended(FinishedStep {
            output: decision.and_then(|decision| decision.value.clone()).map_or(known.output, Value::from),
            by: Some(decision.map_or(how, |decision| decision.by.as_str()).to_owned()),
            status: known.status_code,
            target: known.target,
            recovery_point: known.recovery_point,
            ..FinishedStep::new(path, StepEnd::Done, None)
        }))?;
        Ok(StepFlow::Continue)
    }
}

/// Whether there is anything at `path` but an empty directory or file system.
pub fn is_occupied(path: &Path) -> bool {
    match std::fs::read_dir(path) {
        Ok(mut entries) => entries.any(|entry| !entry.is_ok_and(|entry| entry.file_name() == "lost+found")),
        Err(error) => error.kind() != std::io::ErrorKind::NotFound,
    }
}
