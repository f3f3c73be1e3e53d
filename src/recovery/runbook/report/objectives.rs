//! Judges the objectives that a run's runbooks state: the recovery time (RTO) and the age of the data (RPO).
//!
//! Both count from the start of the run, the only time of the disaster that is known. A nested runbook's RTO counts from
//! its own start.

use std::fmt;
use std::time::Duration;

use engine::base::check::{CheckRecord, CheckResult};
use engine::base::duration::format_duration;
use engine::base::error_kind::ErrorKind;
use engine::base::time::Timestamp;
use engine::text::format::seconds;
use serde::Serialize;

use crate::runbook::model::{Phase, Runbook, StepAction};
use crate::runbook::record::{RunEnd, RunMode, StepEnd};
use crate::runbook::report::{is_dry_run, is_omitted, was_due};
use crate::runbook::state::{RunState, RunStepState, StepStatus, duration_between};

#[derive(Clone, Debug, Serialize)]
pub struct ObjectiveReport {
    /// `rto` or `rpo`.
    pub objective: &'static str,
    /// The step that ran the runbook; `None` for the run's own.
    pub step: Option<String>,
    pub limit_seconds: u64,
    pub measured_seconds: Option<f64>,
    #[serde(flatten)]
    pub check: CheckRecord,
}

impl fmt::Display for ObjectiveReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}: ", self.check.subject, format_duration(Duration::from_secs(self.limit_seconds)))?;
        match &self.check.result {
            CheckResult::Passed => write!(f, "met ({})", seconds(self.measured_seconds.unwrap_or_default())),
            CheckResult::Failed { why } => write!(f, "MISSED: {why}"),
            CheckResult::NotChecked { why } => write!(f, "not checked: {why}"),
        }
    }
}

/// The exit status that `objectives` call for, if not 0.
pub fn objectives_kind(objectives: &[ObjectiveReport]) -> Option<ErrorKind> {
    let unmet = objectives.iter().filter(|one| one.check.prevents_success());
    let is_missed = unmet.map(|one| !one.check.is_not_checked()).max()?;
    Some(if is_missed { ErrorKind::Objective } else { ErrorKind::Partial })
}

pub fn objectives(state: &RunState) -> Vec<ObjectiveReport> {
    let nested = state.step_order.iter().filter_map(|path| {
        let known = state.steps.get(path).filter(|known| known.kind == "runbook" && known.attempts > 0)?;
        let StepAction::Nested(nested) = &state.declared(path)?.1.action else { return None };
        let runbook = state.runbooks().get(&nested.name)?;
        Some(RunPart { state, runbook, prefix: format!("{path}/"), started_at: known.started_at })
    });
    RunPart::whole(state).into_iter().chain(nested).flat_map(|part| part.objectives()).collect()
}

/// The steps of one runbook in a run, with those of the runbooks that it nests.
pub(super) struct RunPart<'a> {
    state: &'a RunState,
    runbook: &'a Runbook,
    prefix: String,
    started_at: Timestamp,
}

impl<'a> RunPart<'a> {
    pub(super) fn whole(state: &'a RunState) -> Option<Self> {
        Some(Self { state, runbook: state.runbook()?, prefix: String::new(), started_at: state.started_at })
    }

    fn steps(&self) -> impl Iterator<Item = (&'a String, &'a RunStepState)> + Clone {
        self.state.steps.iter().filter(|(path, _)| path.starts_with(&self.prefix))
    }

    /// The phase that the recovery consists of. A runbook that states an RTO and uses no phases is all recovery.
    fn recovery_phase(&self) -> Phase {
        let has_phase = self.runbook.all_steps().iter().any(|step| step.phase == Phase::Recovery)
            || self.steps().any(|(_, step)| step.phase == Phase::Recovery.as_str());
        if has_phase || self.runbook.rto.is_none() { Phase::Recovery } else { Phase::Activation }
    }

    /// The time until the last recovery step ended. `None` if any of them failed (even in part), was omitted or
    /// was never reached, or if the run was rolled back.
    pub(super) fn recovery_time(&self) -> Option<Duration> {
        let (state, phase, handlers) = (self.state, self.recovery_phase(), self.runbook.handler_ids());
        let mut main_steps = self.runbook.steps.iter().filter(|step| !handlers.contains(&step.id));
        let has_unreached = main_steps.any(|step| {
            step.phase == phase && !state.steps.contains_key(&format!("{}{}", self.prefix, step.id))
        });
        let steps = self.steps().map(|(_, step)| step).filter(|step| step.phase == phase.as_str());
        let is_complete = |step: &RunStepState| match step.progress {
            StepStatus::Ended(StepEnd::Done) if is_dry_run(state, step) => false,
            StepStatus::Ended(StepEnd::Done) => {
                step.status_code != Some(i64::from(ErrorKind::Partial.exit_status()))
            }
            StepStatus::Ended(StepEnd::Skipped) => !is_omitted(step),
            _ => false,
        };
        let is_reopened =
            self.steps().any(|(_, step)| step.reopened.is_some() && step.phase != "reconstitution");
        if has_unreached || is_reopened || state.rollback_cause.is_some() || !steps.clone().all(is_complete) {
            return None;
        }
        let done = steps.filter(|step| step.progress == StepStatus::Ended(StepEnd::Done));
        done.filter_map(|step| step.ended_at).max().map(|last| duration_between(self.started_at, last))
    }

    fn objectives(&self) -> Vec<ObjectiveReport> {
        let phase = self.recovery_phase().as_str();
        let is_over = matches!(self.state.end, Some((RunEnd::Done | RunEnd::DoneWithFailures, ..)));
        let mut recovery_steps = self.steps().filter(|(_, step)| step.phase == phase).peekable();
        // After a false alarm, `when` skips every recovery step.
        let is_needless = is_over
            && recovery_steps.peek().is_some()
            && !recovery_steps.any(|(_, step)| was_due(step) || step.is_skipped_by_drill());
        // A drill leaves steps out on purpose.
        let is_required = is_over && !is_needless && self.state.header.mode == RunMode::Live;
        let step = self.prefix.strip_suffix('/');
        let report =
            |objective, name: &str, limit: Duration, (measured, result): (Option<Duration>, CheckResult)| {
                let subject = step.map_or_else(|| name.to_owned(), |step| format!("{name} of step {step}"));
                let is_void = is_needless && measured.is_none();
                let result =
                    if is_void { CheckResult::not_checked("no recovery was needed") } else { result };
                ObjectiveReport {
                    objective,
                    step: step.map(str::to_owned),
                    limit_seconds: limit.as_secs(),
                    measured_seconds: measured.map(|time| time.as_secs_f64()),
                    check: CheckRecord { subject, result, is_required },
                }
            };
        let rto =
            self.runbook.rto.map(|rto| report("rto", "recovery time objective", rto, self.judge_rto(rto)));
        let rpo =
            self.runbook.rpo.map(|rpo| report("rpo", "recovery point objective", rpo, self.judge_rpo(rpo)));
        rto.into_iter().chain(rpo).collect()
    }

    fn judge_rto(&self, limit: Duration) -> (Option<Duration>, CheckResult) {
        let took = self.recovery_time();
        let result = match took {
            Some(took) if took > limit => {
                CheckResult::failed(format!("the recovery took {}", seconds(took.as_secs_f64())))
            }
            Some(_) => CheckResult::Passed,
            None => self.incomplete(),
        };
        (took, result)
    }

    fn incomplete(&self) -> CheckResult {
        CheckResult::not_checked(match (&self.state.end, self.state.header.mode) {
            (None, _) => "the recovery is not finished",
            (Some((RunEnd::Done, ..)), RunMode::Drill) => "this drill did not carry out the whole recovery",
            _ => "the recovery was not complete",
        })
    }

    fn judge_rpo(&self, limit: Duration) -> (Option<Duration>, CheckResult) {
        let restores = |path: &str| self.state.declared(path).is_some_and(|(_, step)| step.action.restores());
        let mut steps: Vec<_> = self.steps().filter(|(path, step)| was_due(step) && restores(path)).collect();
        // A `drill` step only tests backups, so it speaks for the data only if nothing was restored.
        if steps.iter().any(|(_, step)| step.kind != "drill") {
            steps.retain(|(_, step)| step.kind != "drill");
        }
        let is_done = |step: &RunStepState| step.progress == StepStatus::Ended(StepEnd::Done);
        let points = steps.iter().filter(|(_, step)| is_done(step));
        let points = points.filter_map(|(path, step)| Some((*path, step.recovery_point?)));
        let age = |time| duration_between(time, self.state.started_at);
        let oldest = points.clone().filter_map(|(path, point)| Some((age(point.snapshot?), path))).max();
        let oldest_base = points.filter_map(|(path, point)| Some((age(point.replayed_from?), path))).max();
        let unknown = steps.iter().find(|(_, step)| is_done(step) && step.recovery_point.is_none());
        let is_complete =
            steps.iter().all(|(_, step)| {
                is_done(step) && step.partial_success().is_none_or(|it| it.incomplete_reason().is_none())
            }) && (matches!(self.state.end, Some((RunEnd::Done | RunEnd::DoneWithFailures, ..)))
                || self.recovery_time().is_some());
        let why = match (oldest, oldest_base, unknown) {
            (Some((age, path)), ..) if age > limit => {
                let why = format!("step {path} restored data that was {} old", seconds(age.as_secs_f64()));
                return (Some(age), CheckResult::failed(why));
            }
            _ if !is_complete => return (None, self.incomplete()),
            (_, Some((age, path)), _) if age > limit => {
                format!("step {path} replayed a log, and its summary says how far")
            }
            (.., Some((path, _))) => format!("the age of the data of step {path} is not known"),
            (None, None, None) => "no step restored data with Lifeboat".to_owned(),
            _ => return (oldest.max(oldest_base).map(|(age, _)| age), CheckResult::Passed),
        };
        (None, CheckResult::not_checked(why))
    }
}
