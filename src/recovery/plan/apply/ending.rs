//! The outcome of a step.

use crate::plan::apply::log::Completion;

#[derive(Clone, Debug, PartialEq)]
pub enum Ending {
    Done(Completion),
    Failed(String),
    Waiting(String),
    Skipped(Skip),
}

/// Why a selected step did not run.
#[derive(Clone, Debug, PartialEq)]
pub enum Skip {
    Halted,
    /// It needs this step, which is not done.
    Needs(String),
}
