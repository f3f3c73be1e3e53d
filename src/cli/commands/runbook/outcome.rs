//! Says how far a run got, and which exit status follows from that and from its objectives.

use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use engine::base::error_kind::ErrorKind;
use engine::text::escape;
use recovery::runbook::engine::StopReason;
use recovery::runbook::record::{RunEnd, RunMode, StepEnd};
use recovery::runbook::report::objectives::{ObjectiveReport, objectives, objectives_kind};
use recovery::runbook::state::RunState;

use crate::cli::commands::runbook::view::waiting_lines;

/// `is_cut_off` is true if the repository, and so the answers from other machines, could not be read.
pub(crate) fn report_outcome(
    context: &Context,
    state: &RunState,
    stop_reason: StopReason,
    is_cut_off: bool,
) -> CommandResult {
    let run = &state.header.run;
    let failed: Vec<&str> = state
        .step_order
        .iter()
        .filter(|path| state.step_end(path) == Some(StepEnd::Failed))
        .map(String::as_str)
        .collect();
    let is_done = matches!(stop_reason, StopReason::End(RunEnd::Done | RunEnd::DoneWithFailures));
    let objectives = if is_done { objectives(state) } else { Vec::new() };
    if context.output.json {
        context.output.document(&object! {
            schema: "lifeboat.runbook-run/1",
            run,
            runbook: &state.header.runbook,
            state: state.status_label(),
            steps: state.steps.len(),
            failed: failed.clone(),
            waiting: state.waiting_steps().map(|(path, _)| path).collect::<Vec<_>>(),
            halted: state.halted_at_step.as_ref().map(|(step, _)| step.as_str()),
            objectives: &objectives,
        })?;
    }
    let note = |text: &str| context.output.note(&escape::lines(text));
    let unanswered =
        state.steps.iter().find(|(_, step)| is_cut_off && step.kind == "approval" && step.has_timed_out());
    if let Some((path, _)) = unanswered {
        context.output.warning(&format!(
            "step {path} has proceeded without an answer, but a refusal from another machine could not be read"
        ));
    }
    let outcome = match stop_reason {
        StopReason::End(RunEnd::Done) => {
            let doubt = unanswered.map(|_| ErrorKind::Partial);
            objectives_kind(&objectives).or(doubt).map_or(CommandOutcome::Done, CommandOutcome::Reported)
        }
        StopReason::End(RunEnd::DoneWithFailures) if failed.is_empty() => {
            CommandOutcome::Reported(ErrorKind::Partial)
        }
        StopReason::End(_) => CommandOutcome::Reported(ErrorKind::Failed),
        StopReason::Halt => CommandOutcome::Reported(ErrorKind::Failed),
        StopReason::AwaitingAnswer => CommandOutcome::Reported(ErrorKind::Waiting),
        StopReason::Interrupt => CommandOutcome::Reported(ErrorKind::Interrupted),
    };
    match stop_reason {
        StopReason::End(end) => {
            print_shortfalls(context, state, &objectives);
            note(&format!("run {run} has ended: {}; see `lifeboat runbook report {run}`", end.as_str()))
        }
        StopReason::Halt => {
            let (step, why) = state.halted_at_step.clone().unwrap_or_default();
            let is_approval = state.steps.get(&step).is_some_and(|known| known.kind == "approval");
            let next_step = if is_approval {
                format!("`lifeboat runbook resume {run}` asks again")
            } else {
                format!(
                    "fix that, then run `lifeboat runbook resume {run}` (with --done {step} if you have done \
                     it by hand)"
                )
            };
            note(&format!("run {run} has halted at {step}: {why}\nhint: {next_step}"));
            if !is_approval {
                note(
                    "hint: a run keeps its inputs and the text of its runbook; to change them, abort it and start another",
                );
                drill_hints(state).for_each(|hint| note(&hint));
            }
        }
        StopReason::AwaitingAnswer => waiting_lines(state).iter().for_each(|line| note(line)),
        StopReason::Interrupt => {
            note(&format!("run {run} was interrupted; `lifeboat runbook resume {run}` continues it"))
        }
    }
    if let Some(repo) = context.global.repo.as_ref().filter(|_| state.end.is_none()) {
        note(&format!(
            "hint: resume with --repo {}, so that the remaining steps use it too",
            escape::shell(repo)
        ));
    }
    Ok(outcome)
}

/// What a drill has done otherwise than a live run, and may have made a later step fail.
fn drill_hints(state: &RunState) -> impl Iterator<Item = String> {
    let steps = state.step_order.iter().filter_map(|path| Some((path, state.steps.get(path)?)));
    steps.filter(|_| state.header.mode == RunMode::Drill).filter_map(|(path, step)| match &step.target {
        Some(dir) => Some(format!(
            "hint: this drill has restored {path} into {dir}; steps find it at {{{{ steps.{path}.target }}}}"
        )),
        None => (step.is_skipped_by_drill() || step.kind == "database").then(|| {
            format!("hint: this drill has not carried out {path}; it skips a check that has it in `needs`")
        }),
    })
}

/// Lists what an ended run has left undone, and how it did against its objectives.
fn print_shortfalls(context: &Context, state: &RunState, objectives: &[ObjectiveReport]) {
    for missing in state.incomplete_steps().iter().chain(&state.undelivered) {
        context.output.warn(&escape::lines(missing));
    }
    let skipped = state.untested_steps();
    if !skipped.is_empty() {
        context.output.note(&format!("skipped in this drill, and so not tested: {}", skipped.join(", ")));
    }
    for objective in objectives {
        let text = escape::lines(&objective.to_string()).into_owned();
        if objective.check.prevents_success() {
            context.output.warn(&text)
        } else {
            context.output.note(&text)
        }
    }
}
