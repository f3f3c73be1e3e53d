//! A run's audit report: who did what and when, whether objectives were met, and any shortcomings.

pub mod objectives;
mod text;

use std::time::Duration;

use engine::base::check::CheckResult;
use engine::base::hex;
use engine::base::time::Timestamp;
use serde::Serialize;

use crate::runbook::model::{Phase, StepEffect};
use crate::runbook::record::{KeyIdentity, OperatorAnswer, RunEnd, RunMode, RunbookRecord, StepEnd};
use crate::runbook::report::objectives::{ObjectiveReport, RunPart, objectives};
pub use crate::runbook::report::text::{document, format_entry};
use crate::runbook::runs::LoadedRun;
use crate::runbook::state::{RunState, RunStepState, StepStatus, duration_between};

/// A report: schema `lifeboat.runbook-report/1`.
#[derive(Clone, Debug, Serialize)]
pub struct RunReport {
    /// Always `lifeboat.runbook-report/1`.
    pub schema: &'static str,
    pub run: String,
    pub runbook: String,
    pub title: String,
    /// `live` or `drill`.
    pub mode: &'static str,
    pub state: &'static str,
    /// `None` while the run is open.
    #[serde(skip)]
    pub end: Option<RunEnd>,
    /// The person who started the run.
    pub operator: String,
    pub host: String,
    /// The key that started the run.
    pub key: Option<KeyIdentity>,
    /// The machine that executed the run last.
    pub last_host: String,
    pub began: Timestamp,
    /// When the run ended or, if it is still open, the time of its last event.
    pub ended: Timestamp,
    pub total_seconds: f64,
    /// Seconds of machine time; parallel steps are added up.
    pub machine_seconds: f64,
    /// Seconds spent waiting for people, summed over all steps.
    pub people_seconds: f64,
    /// Seconds spent in `wait` steps.
    pub pause_seconds: f64,
    /// Seconds until the last recovery step ended; null if there was no complete recovery.
    pub recovered_seconds: Option<f64>,
    /// The recovery time objective (RTO), in seconds.
    pub rto_seconds: Option<u64>,
    /// Whether the RTO was met; null if there is no RTO, or the run or its recovery did not complete.
    pub rto_met: Option<bool>,
    /// The recovery point objective (maximum age of restored data), in seconds.
    pub rpo_seconds: Option<u64>,
    /// Whether the RPO was met; null if there is none, or it could not be checked.
    pub rpo_met: Option<bool>,
    /// Every objective of the runbook and of those that it nests, with its result.
    pub objectives: Vec<ObjectiveReport>,
    /// The answers that counted, in order.
    pub answers: Vec<OperatorAnswer>,
    /// The steps that a drill has skipped.
    pub skipped: Vec<String>,
    pub phases: Vec<PhaseReport>,
    /// The steps, in the order in which they began.
    pub steps: Vec<StepReport>,
    /// Human-readable descriptions of shortcomings.
    pub gaps: Vec<String>,
    pub timeline: Vec<TimelineEvent>,
    /// The number of lines in the journal, all of which were verified.
    pub journal_lines: usize,
    /// The hash of the last line, which covers all lines.
    pub journal_head: String,
    /// Lines in the repository's copy; null if it was not compared.
    pub copied_lines: Option<usize>,
}

/// Added to sums, because the sum of an empty list is -0.0.
const POSITIVE_ZERO: f64 = 0.0;

#[derive(Clone, Debug, Serialize)]
pub struct PhaseReport {
    pub phase: &'static str,
    /// How many steps of this phase were started.
    pub steps: usize,
    /// Seconds from the start of the phase's first step to the end of its last.
    pub seconds: f64,
}

#[derive(Clone, Debug, Serialize)]
pub struct StepReport {
    pub step: String,
    pub title: String,
    pub kind: String,
    pub phase: String,
    pub state: &'static str,
    pub began: Timestamp,
    pub ended: Option<Timestamp>,
    pub seconds: f64,
    pub people_seconds: f64,
    pub attempts: u32,
    /// The machine on which the step ran; null if it was skipped.
    pub host: Option<String>,
    /// The directory that the step restored into.
    pub target: Option<String>,
    /// The person who decided the outcome.
    pub by: Option<String>,
    /// Why the step failed or was skipped.
    pub error: Option<String>,
    /// The summary that the step's command printed.
    pub summary: Option<String>,
    /// False if the step was skipped without leaving work undone.
    #[serde(skip)]
    pub was_due: bool,
}

/// One line of the timeline.
#[derive(Clone, Debug, Serialize)]
pub struct TimelineEvent {
    pub time: Timestamp,
    pub what: String,
}

pub fn report(run: &LoadedRun, copied_lines: Option<usize>) -> RunReport {
    let (state, runbook) = (&run.state, run.state.runbook());
    let ended = state.end.as_ref().map_or(state.last_event_at, |(_, time, _)| *time);
    let seconds = |duration: Duration| duration.as_secs_f64();
    let steps: Vec<StepReport> = state
        .step_order
        .iter()
        .filter_map(|path| Some(step_report(path, state.steps.get(path)?, ended)))
        .collect();
    let is_pause = |step: &&StepReport| step.kind == "wait";
    let is_composite = |step: &&StepReport| step.kind == "parallel" || step.kind == "runbook";
    let machine_steps = steps.iter().filter(|step| !is_pause(step) && !is_composite(step));
    let rto = runbook.and_then(|runbook| runbook.rto);
    let recovery_duration = RunPart::whole(state).and_then(|whole| whole.recovery_time());
    let objectives = objectives(state);
    let rpo = objectives.iter().find(|one| one.objective == "rpo" && one.step.is_none());
    let answer = |record: &RunbookRecord| match record {
        RunbookRecord::Answered { answer } => Some(answer.clone()),
        _ => None,
    };
    let is_done = matches!(state.end, Some((RunEnd::Done | RunEnd::DoneWithFailures, _, _)));
    RunReport {
        schema: "lifeboat.runbook-report/1",
        run: state.header.run.clone(),
        runbook: state.header.runbook.clone(),
        title: runbook.map(|runbook| runbook.title.clone()).unwrap_or_default(),
        mode: state.header.mode.as_str(),
        state: state.status_label(),
        end: state.end.as_ref().map(|(end, ..)| *end),
        operator: state.header.operator.clone(),
        host: state.header.host.clone(),
        key: state.header.key.clone(),
        last_host: state.host.clone(),
        began: state.started_at,
        ended,
        total_seconds: seconds(duration_between(state.started_at, ended)),
        machine_seconds: machine_steps.map(|step| (step.seconds - step.people_seconds).max(0.0)).sum::<f64>()
            + POSITIVE_ZERO,
        people_seconds: steps.iter().map(|step| step.people_seconds).sum::<f64>() + POSITIVE_ZERO,
        pause_seconds: steps.iter().filter(is_pause).map(|step| step.seconds).sum::<f64>() + POSITIVE_ZERO,
        recovered_seconds: recovery_duration.map(seconds),
        rto_seconds: rto.map(|rto| rto.as_secs()),
        rto_met: rto.zip(recovery_duration).filter(|_| is_done).map(|(rto, took)| took <= rto),
        rpo_seconds: runbook.and_then(|runbook| runbook.rpo).map(|rpo| rpo.as_secs()),
        phases: phases(state, ended),
        rpo_met: rpo
            .filter(|rpo| !rpo.check.is_not_checked())
            .map(|rpo| rpo.check.result == CheckResult::Passed),
        gaps: gaps(run, &objectives),
        objectives,
        answers: run.entries.iter().filter_map(|entry| answer(&entry.record)).collect(),
        skipped: state.untested_steps(),
        steps,
        timeline: run
            .entries
            .iter()
            .map(|entry| TimelineEvent { time: entry.time, what: format_entry(entry) })
            .collect(),
        journal_lines: run.entries.len(),
        journal_head: hex::encode(&run.head_hash),
        copied_lines,
    }
}

fn step_report(path: &str, step: &RunStepState, now: Timestamp) -> StepReport {
    let end = step.ended_at.unwrap_or(now);
    let answer_wait = match (&step.question_state, step.ended_at) {
        (Some(asked), None) => duration_between(asked.first_asked_at, now),
        _ => step.answer_wait,
    };
    StepReport {
        step: path.to_owned(),
        title: step.title.clone(),
        kind: step.kind.clone(),
        phase: step.phase.clone(),
        state: step.progress.as_str(),
        began: step.started_at,
        ended: step.ended_at,
        seconds: duration_between(step.started_at, end).as_secs_f64(),
        people_seconds: answer_wait.as_secs_f64(),
        attempts: step.attempts,
        by: step.decided_by.clone(),
        error: step.error.clone(),
        host: Some(step.host.clone()).filter(|host| !host.is_empty()),
        target: step.target.clone(),
        was_due: was_due(step),
        summary: ["summary", "snapshot_summary"]
            .iter()
            .find_map(|field| step.output.get(field)?.as_str())
            .filter(|_| !step.has_loaded_nothing())
            .map(str::to_owned),
    }
}

fn was_due(step: &RunStepState) -> bool {
    step.progress != StepStatus::Ended(StepEnd::Skipped) || is_omitted(step)
}

/// Whether skipping the step left work undone, unlike a branch that `when` did not take.
fn is_omitted(step: &RunStepState) -> bool {
    let restores = ["restore", "rescue", "database", "plan"].contains(&step.kind.as_str());
    step.is_blocked() || (restores && step.is_skipped_by_drill())
}

/// Whether a drill reduced this recovery step to a dry run, whose time says nothing about the objective.
fn is_dry_run(state: &RunState, step: &RunStepState) -> bool {
    state.header.mode == RunMode::Drill && step.kind == "database" && step.phase == Phase::Recovery.as_str()
}

fn phases(state: &RunState, now: Timestamp) -> Vec<PhaseReport> {
    let phase_report = |phase: &'static Phase| {
        let steps: Vec<&RunStepState> =
            state.steps.values().filter(|step| step.phase == phase.as_str() && step.attempts > 0).collect();
        let first = steps.iter().map(|step| step.started_at).min()?;
        let last = steps.iter().map(|step| step.ended_at.unwrap_or(now)).max()?;
        let seconds = duration_between(first, last).as_secs_f64();
        Some(PhaseReport { phase: phase.as_str(), steps: steps.len(), seconds })
    };
    Phase::ALL.iter().filter_map(phase_report).collect()
}

fn gaps(run: &LoadedRun, objectives: &[ObjectiveReport]) -> Vec<String> {
    let state = &run.state;
    let untested = run.state.untested_steps();
    let unmet = objectives.iter().filter(|one| one.check.prevents_success());
    let mut gaps: Vec<String> = unmet.map(ObjectiveReport::to_string).collect();
    for path in &state.step_order {
        let Some(step) = state.steps.get(path) else { continue };
        let why = step.error.as_ref().map(|error| format!(": {error}")).unwrap_or_default();
        match step.progress {
            StepStatus::Ended(StepEnd::Failed) => gaps.push(format!("step {path} failed{why}")),
            StepStatus::Ended(StepEnd::Skipped) if is_omitted(step) => {
                gaps.push(format!("step {path} was skipped{why}"));
            }
            StepStatus::Ended(StepEnd::Done) if step.partial_success().is_some() => {
                gaps.extend(
                    step.partial_success()
                        .map(|short| format!("step {path} did not fully succeed: {}", short.why)),
                );
            }
            StepStatus::Ended(StepEnd::Done) if is_dry_run(state, step) || untested.contains(path) => gaps
                .push(format!(
                    "step {path} loaded nothing, because this is a drill; `lifeboat drill` tests the dump"
                )),
            StepStatus::Ended(_) if step.attempts > 1 => {
                gaps.push(format!("step {path} took {} attempts", step.attempts));
            }
            StepStatus::Ended(_) => {}
            other => gaps.push(format!("step {path} is {}{why}", other.as_str())),
        }
        if step.question_state.as_ref().is_some_and(|asked| asked.escalated) {
            gaps.push(format!("step {path}: nobody answered in time, so others were asked"));
        }
        let not_notified = step.undelivered.as_ref().map(|message| message.why.as_str());
        if let Some(why) = not_notified.or_else(|| step.output.get("not_told")?.as_str()) {
            gaps.push(format!("step {path} did not reach everybody: {why}"));
        }
        if is_left_behind(state, step) {
            gaps.push(format!("step {path} ran on {}, and was not repeated on {}", step.host, state.host));
        }
        if step.has_timed_out() {
            gaps.push(format!("step {path} continued although nobody answered"));
        }
    }
    for entry in &run.entries {
        match &entry.record {
            RunbookRecord::Settled { step, done, how } => {
                let what = if *done { "it is treated as done" } else { "it was repeated" };
                gaps.push(format!("step {step} had failed, or its outcome was unknown; {what} ({how})"));
            }
            RunbookRecord::Resumed { operator, host, keeps, .. } if !keeps.is_empty() => {
                gaps.push(format!("{operator} took over on {host} without repeating {}", keeps.join(", ")));
            }
            RunbookRecord::PassedOver { operator, host, why: None, .. } => {
                gaps.push(format!("the claim of {operator} on {host} was overridden without a reason"));
            }
            RunbookRecord::Ignored { answer, why } => {
                gaps.push(format!("an answer from {} was ignored: {why}", answer.by));
            }
            _ => {}
        }
    }
    gaps
}

/// Whether the step's effect lies, or may lie, on another machine than the run's last one.
fn is_left_behind(state: &RunState, step: &RunStepState) -> bool {
    step.progress == StepStatus::Ended(StepEnd::Done)
        && step.host != state.host
        && (step.effect == Some(StepEffect::Machine)
            || (step.effect == Some(StepEffect::Unknown) && step.decided_by.is_none()))
}
