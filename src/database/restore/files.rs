//! Dumps that become files: created under a temporary name, verified, and renamed.

use machine::action::CommandLine;
use machine::action::task::STATUSES;
use machine::script;

use crate::restore::Restore;

/// Fails if a file exists.
const NOT_THERE: &str = script!("files/not_there.sh");

impl Restore<'_> {
    /// Commands that fail if `path` exists; empty if it may be replaced.
    pub fn unless_there(&self, path: &str) -> Vec<CommandLine> {
        if self.target.replace {
            Vec::new()
        } else {
            vec![self.target.script(&[STATUSES, NOT_THERE].concat(), &[path])]
        }
    }

    pub fn as_owner(&self, command: CommandLine) -> CommandLine {
        CommandLine { user: self.target.run_as.clone(), ..command }
    }
}

/// The temporary name of a file before it is moved to `path`.
pub fn beside(path: &str) -> String {
    format!("{path}.lifeboat-restore")
}
