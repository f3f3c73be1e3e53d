//! Dumps that become files: created under a temporary name, verified, and renamed.

use machine::action::CommandLine;
use machine::action::task::EXIT_STATUS_VARIABLES;
use machine::script;

use crate::restore::LoadPlanner;

/// Fails if a file exists.
const FAIL_IF_EXISTS: &str = script!("files/not_there.sh");

impl LoadPlanner<'_> {
    /// Commands that fail if `path` exists; empty if it may be replaced.
    pub(crate) fn fail_if_exists(&self, path: &str) -> Vec<CommandLine> {
        if self.target.replace {
            Vec::new()
        } else {
            vec![self.target.script(&[EXIT_STATUS_VARIABLES, FAIL_IF_EXISTS].concat(), &[path])]
        }
    }

    pub(crate) fn as_owner(&self, command: CommandLine) -> CommandLine {
        CommandLine { user: self.target.run_as.clone(), ..command }
    }
}

/// The temporary name of a file before it is moved to `path`.
pub(crate) fn temporary_path(path: &str) -> String {
    format!("{path}.lifeboat-restore")
}
