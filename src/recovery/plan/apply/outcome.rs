//! The outcome of a step.

use crate::plan::apply::log::Completion;

#[derive(Clone, Debug, PartialEq)]
pub enum PlanStepOutcome {
    Done(Completion),
    Failed(String),
    Waiting(String),
    Skipped(StepSkipReason),
}

/// Why a selected step did not run.
#[derive(Clone, Debug, PartialEq)]
pub enum StepSkipReason {
    Halted,
    /// The named dependency has not completed.
    UnmetDependency(String),
}
