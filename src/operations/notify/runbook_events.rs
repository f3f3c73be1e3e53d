//! Rule-based notifications for runs that halt or end, and for steps that fail, are in doubt or lack consent.
//!
//! A runbook's own messages go to the people it names; this module applies the configured rules, as for any
//! other command. A step that halts the run is reported once, with the run. When a run ends, its alerts and
//! those of its steps are resolved. Alert keys omit the host, because another host may take over and end the
//! run. Drills and live runs are tracked separately.

use std::collections::BTreeSet;

use context::Context;
use context::exit::{CommandResult, Failure};
use engine::base::error_kind::ErrorKind;
use monitoring::notify::event::{EventOutcome, EventSeverity};
use recovery::runbook::engine::StopReason;
use recovery::runbook::record::{RunEnd, RunMode, StepEnd};
use recovery::runbook::state::{RunState, StepStatus};

use crate::notify::{self, Activity, EventSender};

const STEP_KIND: &str = "runbook-step";

/// The `Activity` for notifications about a run.
pub fn activity(context: &Context, state: &RunState) -> Activity {
    let header = &state.header;
    let is_drill = header.mode == RunMode::Drill;
    let mut activity = Activity::begin(if is_drill { "drill" } else { "runbook" }, &header.runbook);
    activity.is_drill = is_drill;
    activity.key_subject = Some(header.run.clone());
    activity.is_host_independent = true;
    activity.repository = context.repository(None).ok().and_then(|choice| choice.name);
    activity.add_detail("runbook_run", &header.run);
    activity.add_detail("operator", &state.operator);
    activity
}

/// Re-raises the alert of a run that halted on another host, under the same key, so that the end of the run
/// resolves both.
pub fn raise_again(context: &Context, activity: &Activity, state: &RunState) {
    let Some((step, why)) = &state.halted_at_step else { return };
    let is_reported = EventSender::open(context, activity)
        .and_then(|sender| sender.map_or(Ok(true), |sender| sender.has_open_problem(activity)));
    match is_reported {
        Ok(true) => {}
        Ok(false) => {
            let outcome_text = Some("had halted, and is resuming on this host".to_owned());
            let activity = Activity { outcome_text, ..activity.clone() };
            let findings = format!("It had halted at {step}: {why}");
            notify::notify(context, &activity, EventOutcome::Failed, &findings);
        }
        Err(failure) => notify::report_failure(context, &failure),
    }
}

/// Resolves the alerts of all steps when the run ends, whatever its result.
fn resolve_step_alerts(context: &Context, activity: &Activity, state: &RunState) -> Result<(), Failure> {
    let Some(sender) = EventSender::open(context, activity)? else { return Ok(()) };
    let open_keys = sender.open_keys()?;
    for name in state.step_order.iter().map(|path| format!("{}/{path}", state.header.run)) {
        let activity = Activity {
            name,
            kind: STEP_KIND,
            key_subject: None,
            outcome_text: Some("ended with its run".into()),
            severity: None,
            ..activity.clone()
        };
        if open_keys.contains(&activity.key("")) {
            sender.raise(&activity, EventOutcome::Ok, "")?;
        }
    }
    Ok(())
}

/// Reports how far a run got.
pub fn report_stop(
    context: &Context,
    activity: &Activity,
    state: &RunState,
    stop_reason: StopReason,
    result: &CommandResult,
) {
    let run = &state.header.run;
    if stop_reason == StopReason::End(RunEnd::Done)
        && let Err(failure) = resolve_step_alerts(context, activity, state)
    {
        notify::report_failure(context, &failure);
    }
    match stop_reason {
        StopReason::End(end @ (RunEnd::DoneWithFailures | RunEnd::RolledBack | RunEnd::Aborted)) => {
            report_unsuccessful_end(context, activity, state, end);
        }
        StopReason::Halt => {
            let (step, why) = state.halted_at_step.clone().unwrap_or_default();
            let is_approval = state.steps.get(&step).is_some_and(|known| known.kind == "approval");
            let next_step = if is_approval {
                format!("It was not approved. To end the run: lifeboat runbook abort {run}\nTo ask again")
            } else {
                "Once the cause is fixed".to_owned()
            };
            let findings =
                format!("It has halted at {step}: {why}\n\n{next_step}, type: lifeboat runbook resume {run}");
            let outcome_text =
                Some(format!("has halted at {step}: {}", why.lines().next().unwrap_or_default()));
            let activity = Activity { outcome_text, findings, ..activity.clone() };
            notify::report_result(context, &activity, result);
        }
        StopReason::End(RunEnd::Done) | StopReason::AwaitingAnswer | StopReason::Interrupt => {
            notify::report_result(context, activity, result);
        }
    }
}

/// Reports that a run ended unsuccessfully, and resolves its open alerts.
pub fn report_unsuccessful_end(context: &Context, activity: &Activity, state: &RunState, end: RunEnd) {
    let failed = state.step_order.iter().filter(|path| state.step_end(path) == Some(StepEnd::Failed));
    let failed: Vec<&str> = failed.map(String::as_str).collect();
    let mut text = String::new();
    if let Some(why) = state.end.as_ref().and_then(|(_, _, why)| why.as_ref()) {
        text.push_str(&format!("{why}\n"));
    }
    if !failed.is_empty() {
        text.push_str(&format!("Failed: {}\n", failed.join(", ")));
    }
    text.extend(
        state.incomplete_steps().into_iter().chain(state.undelivered.clone()).map(|missing| missing + "\n"),
    );
    text.push_str(&format!("Type: lifeboat runbook report {}", state.header.run));
    let activity = Activity {
        outcome_text: Some(format!("is over: {}", end.as_str())),
        severity: Some(EventSeverity::Warning),
        ..activity.clone()
    };
    let (outcome, kind) = match end {
        RunEnd::DoneWithFailures => (EventOutcome::Partial, ErrorKind::Partial),
        _ => (EventOutcome::Failed, ErrorKind::Failed),
    };
    notify::record_result(context, &activity, outcome, kind.exit_status(), &text);
    notify::resolve(context, &activity, Some(&text));
    if let Err(failure) = resolve_step_alerts(context, &activity, state) {
        notify::report_failure(context, &failure);
    }
}

/// Reports each change in a step's state once.
pub struct StepNotifier {
    sender: EventSender,
    activity: Activity,
    failed_steps: BTreeSet<String>,
    steps_in_doubt: BTreeSet<String>,
    steps_without_consent: BTreeSet<String>,
}

impl StepNotifier {
    /// Treats the current state as already reported. `None` if no rule subscribes to these events.
    pub fn begin(context: &Context, activity: &Activity, state: &RunState) -> Result<Option<Self>, Failure> {
        let Some(sender) = EventSender::open(context, activity)? else { return Ok(None) };
        let activity = Activity { kind: STEP_KIND, key_subject: None, ..activity.clone() };
        let steps_where = |wanted: fn(&RunState, &String) -> bool| {
            state.step_order.iter().filter(|path| wanted(state, path)).cloned().collect()
        };
        Ok(Some(Self {
            sender,
            activity,
            failed_steps: steps_where(has_failed),
            steps_in_doubt: steps_where(is_in_doubt),
            steps_without_consent: steps_where(lacks_consent),
        }))
    }

    /// Reports the step changes since the previous call.
    pub fn report_changes(&mut self, state: &RunState) -> Result<(), Failure> {
        for path in &state.step_order {
            let (outcome, severity, outcome_text) =
                if has_failed(state, path) && self.failed_steps.insert(path.clone()) {
                    (EventOutcome::Notice, Some(EventSeverity::Warning), "failed, and the run continues")
                } else if is_in_doubt(state, path) && self.steps_in_doubt.insert(path.clone()) {
                    (EventOutcome::Failed, None, "is in doubt")
                } else if state.step_end(path).is_some() && self.steps_in_doubt.remove(path) {
                    (EventOutcome::Ok, None, "is no longer in doubt")
                } else if lacks_consent(state, path) && self.steps_without_consent.insert(path.clone()) {
                    (EventOutcome::Failed, None, "waits for approval to overwrite files")
                } else if state.step_end(path).is_some() && self.steps_without_consent.remove(path) {
                    (EventOutcome::Ok, None, "no longer waits for approval")
                } else {
                    continue;
                };
            let Some(step) = state.steps.get(path) else { continue };
            let activity = Activity {
                name: format!("{}/{path}", state.header.run),
                outcome_text: Some(outcome_text.to_owned()),
                severity,
                ..self.activity.clone()
            };
            let mut text = format!("{}\n{}", step.title, step.error.clone().unwrap_or_default());
            if let Some(asked) = step.consent_question() {
                let (question, run) = (&asked.question.question, &state.header.run);
                text.push_str(&format!("{question}\nlifeboat runbook approve {run} {path}"));
            } else if outcome == EventOutcome::Failed {
                text.push_str(&format!("\n{}", state.how_to_decide(path)));
            }
            self.sender.raise(&activity, outcome, text.trim())?;
        }
        Ok(())
    }
}

/// True if a step has failed permanently without halting the run.
fn has_failed(state: &RunState, path: &String) -> bool {
    let is_halt = state.halted_at_step.as_ref().is_some_and(|(halted, _)| halted == path);
    state.step_end(path) == Some(StepEnd::Failed) && !is_halt
}

fn lacks_consent(state: &RunState, path: &String) -> bool {
    state.steps.get(path).is_some_and(|step| step.consent_question().is_some())
}

/// True if a step is in doubt and checking it was inconclusive, as shown by a recorded error.
fn is_in_doubt(state: &RunState, path: &String) -> bool {
    state.steps.get(path).is_some_and(|step| step.progress == StepStatus::InDoubt && step.error.is_some())
}
