//! Restores the users of a dump, and those grants that concern what is being restored.

use crate::database::mysql::quoted;
use crate::database::restore::{Restore, Stages};
use crate::repo::snapshot::attachment::AttachedFile;
use crate::system::action::CommandLine;
use crate::system::action::through::Through;
use crate::system::script::script;

/// Creates users and grants their privileges. Ignores errors about missing objects, because the dump may
/// contain grants on dropped tables and routines, or on databases that are not being restored. Existing
/// foreign servers are kept.
const GRANT: &str = script!("users/grant.sh");

/// Runs the further arguments on the lines of input that contain no line of `$1`.
const WITHOUT: &str = script!("users/without.sh");

impl Restore<'_> {
    /// The commands that restore users and grants. A copy under another name gets none of its original's, and the
    /// rights on a database that is not restored stay as they are.
    pub(super) fn mysql_users(&self, file: &AttachedFile, stages: &[Stages]) -> Option<Vec<CommandLine>> {
        let stdin = self.entry(&file.path);
        let others =
            self.files("dump").filter(|dump| stages.iter().all(|stage| stage.source != dump.subject));
        let others: Vec<String> = others.flat_map(|dump| in_grants(&dump.subject)).collect();
        match stages.first().map(|stage| self.scope(stage)) {
            Some(scope) if scope.is_renamed() => None,
            Some(scope) if !scope.is_whole() => {
                let command = self.with_client(&self.reporting(), &[], None, stdin);
                Some(vec![CommandLine { through: Some(Through::Grants(scope)), ..command }])
            }
            _ if others.is_empty() => Some(vec![self.with_client(GRANT, &[], None, stdin)]),
            _ => Some(vec![self.with_client(
                WITHOUT,
                &[&others.join("\n"), "sh", "-c", GRANT, "sh"],
                None,
                stdin,
            )]),
        }
    }
}

/// How grants refer to the database `name` or to something in it. They may escape an underscore, which is a wildcard.
fn in_grants(name: &str) -> Vec<String> {
    let name = quoted(name).replace('\n', " ");
    let mut spellings = vec![format!(" {}.", name.replace('_', "\\_")), format!(" {name}.")];
    spellings.dedup();
    spellings
}
