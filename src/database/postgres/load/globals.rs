//! The actions for what belongs to a whole PostgreSQL server: roles and tablespaces.

use engine::repo::snapshot::attachment::AttachedFile;
use machine::action::dump_filter::DumpFilter;
use machine::action::task::LoadTask;
use machine::action::{CommandLine, PlanAction, StdoutHandling};
use machine::script;

use crate::postgres::load::{DESCRIBE, MAINTENANCE_DATABASE, MAKE_ROLES, flag};
use crate::postgres::roles::ROLE_KEPT_WARNING;
use crate::restore::LoadPlanner;

const ROLES: &str = include_str!("roles.sh");
const NEEDED_ROLES: &str = include_str!("globals/needed_roles.sh");

/// Runs the roles file on standard input. Fails and prints the warnings if existing roles differ. The file is already
/// in snapshots, so its warnings can only be recognised by the text `$1`. It compares by applying the changes and
/// rolling back, which needs a superuser.
const COMPARE_ROLES: &str = script!("globals/kept_roles.sh");

/// Creates missing tablespace directories, owned by `$1`, where permitted. Errors are ignored, because the
/// server reports any problem with the directories.
const CREATE_DIRECTORIES: &str = script!("globals/directories.sh");

/// Creates tablespaces with their owners, and adds `$1` to an error.
const CREATE_TABLESPACES: &str = script!("globals/tablespaces.sh");

impl LoadPlanner<'_> {
    fn with_input(&self, file: &AttachedFile, command: CommandLine) -> CommandLine {
        CommandLine { stdin: self.stdin_from(&file.path), ..command }
    }

    /// Creates the roles in `file` that the server lacks: all of them, or those that a selection of `dumps` needs.
    fn postgres_roles(&self, file: &AttachedFile, dumps: &[&AttachedFile]) -> PlanAction {
        let create =
            self.with_input(file, self.server_script(&[MAKE_ROLES, ROLES], &[flag(self.is_selection())]));
        if !self.is_selection() {
            let title = "create the roles that the server lacks, unless the dump is of this server";
            return self.action(LoadTask::Roles, title.into(), &[LoadTask::Preflight], vec![create]);
        }
        let list_needed_roles = |dump: &&AttachedFile| CommandLine {
            stdout: StdoutHandling::Accounts,
            ..self.dump_script(dump, &[MAKE_ROLES, DESCRIBE, NEEDED_ROLES], &[])
        };
        let create = CommandLine { through: Some(DumpFilter::NeededRoles), ..create };
        let title = "create the roles that are needed, unless the dump is of this server";
        self.action(
            LoadTask::Roles,
            title.into(),
            &[LoadTask::Preflight],
            dumps.iter().map(list_needed_roles).chain([create]).collect(),
        )
    }

    /// Creates the roles and tablespaces that the server lacks for `dumps`.
    pub(super) fn postgres_globals(&self, dumps: &[&AttachedFile]) -> Vec<PlanAction> {
        let roles =
            self.files("globals").next().map(|file| self.with_origin(self.postgres_roles(file, dumps)));
        let tablespaces = self.files("tablespaces").next().filter(|_| !self.target.is_drill()).map(|file| {
            let mut commands = Vec::new();
            if self.target.host.is_none() {
                let account = self.target.run_as.as_deref().unwrap_or(MAINTENANCE_DATABASE);
                commands.push(self.with_input(file, self.target.script(CREATE_DIRECTORIES, &[account])));
            }
            commands.push(self.with_input(
                file,
                self.server_script(&[MAKE_ROLES, CREATE_TABLESPACES], &[DEFAULT_TABLESPACE_NOTE]),
            ));
            let title = "create the tablespaces that the server lacks";
            let after = roles.iter().map(|roles| roles.id.clone()).collect();
            PlanAction {
                after,
                ..self.action(LoadTask::Tablespaces, title.into(), &[LoadTask::Preflight], commands)
            }
        });
        roles.into_iter().chain(tablespaces).collect()
    }

    /// Fails if existing roles differ from the dump. A drill's server has no roles of its own, and the dump's own server
    /// has changed them on purpose.
    pub(super) fn postgres_compare_roles(&self) -> Option<PlanAction> {
        let file =
            self.files("globals").next().filter(|_| !self.target.is_drill() && !self.is_selection())?;
        let command = self.with_input(file, self.server_script(&[COMPARE_ROLES], &[ROLE_KEPT_WARNING]));
        let title = "compare existing roles with the dump";
        Some(self.with_origin(self.action(
            LoadTask::CompareRoles,
            title.into(),
            &[LoadTask::Roles],
            vec![command],
        )))
    }
}

/// The end of the message about a tablespace that cannot be created.
const DEFAULT_TABLESPACE_NOTE: &str = "databases are loaded into the server's default tablespace instead";
