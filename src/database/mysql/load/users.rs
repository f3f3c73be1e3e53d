//! Restores the users of a dump, and those grants that concern what is being restored.

use crate::database::mysql::quoted;
use crate::database::restore::{Restore, Stages};
use crate::repo::snapshot::attachment::AttachedFile;
use crate::system::action::CommandLine;
use crate::system::action::through::Through;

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
            _ => Some(vec![self.passing(file, Through::Users { without: others })]),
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
