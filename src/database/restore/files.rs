//! Dumps that become files: created under a temporary name, verified, and renamed.

use crate::database::restore::{Restore, RestoreError, wrong};
use crate::system::action::task::{STATUSES, Task};
use crate::system::action::{Action, CommandLine};

/// Fails if a file exists.
const NOT_THERE: &str = r#"
if [ -e "$1" ]; then
  echo "$1 is there already" >&2
  exit "$EXISTS"
fi"#;

impl Restore<'_> {
    pub fn program(&self) -> Result<Vec<Action>, RestoreError> {
        let target = self.target;
        if target.resumes {
            return wrong(
                "loading was interrupted, so the dump may be partly loaded: check the database first",
            );
        }
        if target.path.is_some() && target.program.is_empty() {
            return wrong(
                "--to cannot redirect the program that loads this dump: name another one after `--`",
            );
        }
        let file = self.file("dump")?;
        let recorded = self.attachment.details.get("restore").map(String::as_str).unwrap_or("[]");
        let words: Vec<String> = if target.program.is_empty() {
            serde_json::from_str(recorded).unwrap_or_default()
        } else {
            target.program.clone()
        };
        if words.is_empty() {
            let name = &self.attachment.name;
            return wrong(format!("no program is known that loads {name}: name one"));
        }
        let title = format!("load {} with {}", self.attachment.name, words[0]);
        let mut command = target.script("", &[]);
        (command.argv, command.user, command.stdin) = (words, target.run_as.clone(), self.entry(file));
        // `repeatable` carries the permission to replace, which the executor requires of this engine.
        Ok(vec![Action { repeatable: target.replace, ..self.action(Task::Whole, title, &[], vec![command]) }])
    }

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
