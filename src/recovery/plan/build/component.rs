//! The context in which the steps of one component are built.

use engine::base::ids::SnapshotId;
use machine::action::CommandLine;

use crate::plan::error::PlanError;
use crate::plan::file::model::{ComponentSpec, PlanCommand, PlanFile};

/// Values that all steps of one component share.
pub(crate) struct ComponentContext<'a> {
    pub file: &'a PlanFile,
    pub root: &'a str,
    pub name: &'a str,
    pub component: &'a ComponentSpec,
    pub snapshot: SnapshotId,
    /// The steps that must finish before this component starts.
    pub prerequisites: Vec<String>,
    /// False if the programs below `root` are for another processor.
    pub can_chroot: bool,
}

impl ComponentContext<'_> {
    /// Converts a command from the plan file into a runnable command line.
    pub(crate) fn command_line(&self, command: &PlanCommand, in_target: bool) -> CommandLine {
        CommandLine {
            argv: command.0.clone(),
            chroot: (in_target && self.root != "/").then(|| self.root.to_owned()),
            limit_seconds: self.component.time_limit.map(|limit| limit.as_secs()),
            ..CommandLine::default()
        }
    }

    /// An error about this component.
    pub(crate) fn error(&self, why: impl Into<String>) -> PlanError {
        PlanError::Component { component: self.name.to_owned(), why: why.into() }
    }
}
