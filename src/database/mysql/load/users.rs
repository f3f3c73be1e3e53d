//! Restores the users of a dump, and those grants that concern what is being restored.

use engine::repo::snapshot::attachment::AttachedFile;
use machine::action::dump_filter::{DumpFilter, LoadScope};
use machine::action::{CommandLine, StdoutHandling};

use crate::mysql::needed_users::SERVER_ID_KEY;
use crate::mysql::quoted;
use crate::restore::{LoadPlanner, StagingNames};

impl LoadPlanner<'_> {
    /// The commands that restore users and grants. A copy under another name gets none of its original's, and the
    /// privileges on a database that is not restored stay as they are.
    pub(super) fn mysql_users(
        &self,
        file: &AttachedFile,
        stages: &[StagingNames],
    ) -> Option<Vec<CommandLine>> {
        let scopes: Vec<LoadScope> = stages.iter().map(|stage| self.scope(stage)).collect();
        if scopes.iter().any(LoadScope::is_renamed) {
            return None;
        }
        if !self.is_selection() {
            let other_dumps =
                self.files("dump").filter(|dump| scopes.iter().all(|scope| scope.from != dump.subject));
            let without = other_dumps.flat_map(|dump| grant_spellings(&dump.subject)).collect();
            return Some(vec![self.filtered_client(file, DumpFilter::Users { without })]);
        }
        let definers = |programs: &AttachedFile| {
            let scope = scopes.iter().find(|scope| scope.from == programs.subject)?;
            let command = self.filtered_client(programs, DumpFilter::Definers(scope.clone()));
            Some(CommandLine { stdout: StdoutHandling::Accounts, ..command })
        };
        let mut commands: Vec<CommandLine> = self.files("programs").filter_map(definers).collect();
        commands.push(
            self.filtered_client(
                file,
                DumpFilter::NeededUsers { scopes, origin: self.origin(SERVER_ID_KEY) },
            ),
        );
        Some(commands)
    }
}

/// How grants refer to the database `name` or to something in it. They may escape an underscore, which is a wildcard.
fn grant_spellings(name: &str) -> Vec<String> {
    let name = quoted(name).replace('\n', " ");
    let mut spellings = vec![format!(" {}.", name.replace('_', "\\_")), format!(" {name}.")];
    spellings.dedup();
    spellings
}
