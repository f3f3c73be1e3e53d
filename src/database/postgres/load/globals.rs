//! The actions for what belongs to a whole PostgreSQL server: roles and tablespaces.

use engine::repo::snapshot::attachment::AttachedFile;
use machine::action::task::Task;
use machine::action::through::{Origin, Through};
use machine::action::{Action, CommandLine, Stdout};
use machine::script;

use crate::postgres::load::{COMMON, DESCRIBE, MAKE_ROLES, flag};
use crate::postgres::roles::KEPT;
use crate::restore::Restore;

const ROLES: &str = include_str!("roles.sh");
const NEEDED_ROLES: &str = include_str!("globals/needed_roles.sh");

/// Runs the roles file on standard input. Fails and prints the warnings if existing roles differ. The file is already
/// in snapshots, so its warnings can only be recognised by the text `$1`. It compares by applying the changes and
/// rolling back, which needs a superuser.
const KEPT_ROLES: &str = script!("globals/kept_roles.sh");

/// Creates missing tablespace directories, owned by `$1`, where permitted. Errors are ignored, because the
/// server reports any problem with the directories.
const DIRECTORIES: &str = script!("globals/directories.sh");

/// Creates tablespaces with their owners, and adds `$1` to an error.
const TABLESPACES: &str = script!("globals/tablespaces.sh");

impl Restore<'_> {
    fn reading(&self, file: &AttachedFile, command: CommandLine) -> CommandLine {
        CommandLine { stdin: self.entry(&file.path), ..command }
    }

    /// Creates the roles in `file` that the server lacks: all of them, or those that a selection of `dumps` needs.
    fn postgres_roles(&self, file: &AttachedFile, dumps: &[&AttachedFile]) -> Action {
        let Origin { id, is_assumed } = self.origin("system_identifier");
        let words = [flag(self.is_selection()), id.as_deref().unwrap_or_default(), flag(is_assumed)];
        let create = self.reading(file, self.on_server(&[MAKE_ROLES, ROLES], &words));
        if !self.is_selection() {
            return self.action(
                Task::Roles,
                "create the roles that the server lacks".into(),
                &[Task::Begin],
                vec![create],
            );
        }
        let needs = |dump: &&AttachedFile| CommandLine {
            stdout: Stdout::Accounts,
            ..self.on_dump(dump, &[MAKE_ROLES, DESCRIBE, NEEDED_ROLES], &[])
        };
        let create = CommandLine { through: Some(Through::NeededRoles), ..create };
        let title = "create the roles that are needed, unless the dump is of this server";
        self.action(
            Task::Roles,
            title.into(),
            &[Task::Begin],
            dumps.iter().map(needs).chain([create]).collect(),
        )
    }

    /// Creates the roles and tablespaces that the server lacks for `dumps`.
    pub(super) fn postgres_globals(&self, dumps: &[&AttachedFile]) -> Vec<Action> {
        let roles = self.files("globals").next().map(|file| self.postgres_roles(file, dumps));
        let spaces = self.files("tablespaces").next().filter(|_| !self.target.is_rehearsal()).map(|file| {
            let mut commands = Vec::new();
            if self.target.host.is_none() {
                let account = self.target.run_as.as_deref().unwrap_or(COMMON);
                commands.push(self.reading(file, self.target.script(DIRECTORIES, &[account])));
            }
            commands.push(self.reading(file, self.on_server(&[MAKE_ROLES, TABLESPACES], &[WITHOUT_SPACES])));
            let title = "create the tablespaces that the server lacks";
            let after = roles.iter().map(|roles| roles.id.clone()).collect();
            Action { after, ..self.action(Task::Tablespaces, title.into(), &[Task::Begin], commands) }
        });
        roles.into_iter().chain(spaces).collect()
    }

    /// Fails if existing roles differ from the dump. A drill's server has no roles of its own.
    pub(super) fn postgres_kept(&self) -> Option<Action> {
        let file =
            self.files("globals").next().filter(|_| !self.target.is_rehearsal() && !self.is_selection())?;
        let command = self.reading(file, self.on_server(&[KEPT_ROLES], &[KEPT]));
        let title = "give existing roles the rights and settings of the dump";
        Some(self.action(Task::RolesKept, title.into(), &[Task::Roles], vec![command]))
    }
}

/// The end of the message about a tablespace that cannot be created.
const WITHOUT_SPACES: &str = "databases are loaded into the server's default tablespace instead";
