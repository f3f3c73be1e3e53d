//! Restores the users of a dump, and those grants that concern what is being restored.

use engine::repo::snapshot::attachment::AttachedFile;
use machine::action::dump_filter::{DumpFilter, LoadScope};
use machine::action::{CommandLine, StdoutHandling};

use crate::mysql::origin::SERVER_ID_KEY;
use crate::mysql::quoted;
use crate::restore::{LoadPlanner, StagingNames};

impl LoadPlanner<'_> {
    /// The dump of users, unless the restore is of a copy under another name, which gets none of its original's.
    fn mysql_users_file(&self, stages: &[StagingNames]) -> Option<&AttachedFile> {
        self.files("globals").next().filter(|_| stages.iter().all(|stage| stage.name == stage.source))
    }

    /// The command that must precede every load, for the sake of `mysql_users`.
    pub(super) fn mysql_mark_new_server(&self, stages: &[StagingNames]) -> Option<CommandLine> {
        Some(
            self.on_stored(
                self.mysql_users_file(stages)?,
                DumpFilter::MarkNewServer(self.origin(SERVER_ID_KEY)),
            ),
        )
    }

    /// The commands that restore users and grants. The privileges on a database that is not restored stay as they are.
    pub(super) fn mysql_users(&self, stages: &[StagingNames], is_last: bool) -> Option<Vec<CommandLine>> {
        let file = self.mysql_users_file(stages)?;
        let scopes: Vec<LoadScope> = stages.iter().map(|stage| self.scope(stage)).collect();
        let is_left_out = |dump: &&AttachedFile| {
            !self.is_selection() && scopes.iter().all(|scope| scope.from != dump.subject)
        };
        let without =
            self.files("dump").filter(is_left_out).flat_map(|dump| grant_spellings(&dump.subject)).collect();
        let definers = |programs: &AttachedFile| {
            let scope = scopes.iter().find(|scope| scope.from == programs.subject)?;
            let command = self.filtered_client(programs, DumpFilter::Definers(scope.clone()));
            Some(CommandLine { stdout: StdoutHandling::Accounts, ..command })
        };
        let mut commands: Vec<CommandLine> = self.files("programs").filter_map(definers).collect();
        commands.push(self.filtered_client(
            file,
            DumpFilter::NeededUsers { scopes, origin: self.origin(SERVER_ID_KEY), without, is_last },
        ));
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
