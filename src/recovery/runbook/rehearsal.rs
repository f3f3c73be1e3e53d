//! How a run with `--mode drill` treats each step.
//!
//! A rehearsal is harmless: it skips what can change something, and restores into a sandbox. That holds in the runbooks
//! that it nests too.

use crate::runbook::model::{DrillPolicy, RunbookStep, StepAction, StepEffect};

/// What a run does with a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StepTreatment {
    Run,
    /// It runs, unless it looks at the result of a step that was skipped.
    RunIfPossible,
    /// It restores where it overwrites nothing, and the files are removed when the run ends.
    Sandbox,
    /// The step says that a drill skips it.
    Skip,
    /// It can change something, and does not say that a drill runs it.
    SkipByDefault,
}

/// The treatment of `step` in a drill.
pub(crate) fn treatment(step: &RunbookStep) -> StepTreatment {
    match (&step.drill, &step.action) {
        (Some(DrillPolicy::Skip), _) => StepTreatment::Skip,
        (_, StepAction::Rescue(_)) | (None, StepAction::Restore(_)) => StepTreatment::Sandbox,
        (Some(_), _) => StepTreatment::Run,
        (None, _) if can_change_something(step) => StepTreatment::SkipByDefault,
        (None, _) => StepTreatment::RunIfPossible,
    }
}

/// Whether the step has a real effect even in a drill. The other kinds look, ask, or have a harmless form.
fn can_change_something(step: &RunbookStep) -> bool {
    let declares_effect = step.effect.is_some_and(|effect| effect != StepEffect::None);
    match &step.action {
        StepAction::Check(_) | StepAction::Wait(_) => declares_effect,
        StepAction::Command(_) | StepAction::Backup(_) | StepAction::Restore(_) => true,
        StepAction::Http(http) => declares_effect || !http.call.is_safe(),
        StepAction::Plan(plan) => plan.subcommand == "apply",
        StepAction::Notify(_)
        | StepAction::Approval(_)
        | StepAction::Manual(_)
        | StepAction::Choice(_)
        | StepAction::Rescue(_)
        | StepAction::Recover(_)
        | StepAction::Drill(_)
        | StepAction::Database(_)
        | StepAction::Parallel(_)
        | StepAction::Nested(_) => false,
    }
}
