//! Turns an attachment into the actions that load it, for `lifeboat database restore` and for plans.
//!
//! Dumps are streamed from the snapshot to the programs' standard input. If the destination already exists,
//! the load fails before changing anything, unless replacing is allowed. Files and databases are created
//! under a temporary name, checked against the results recorded with the dump, and then renamed. A failure or
//! interruption before the rename leaves the old data unchanged.

use std::path::Path;

use engine::repo::snapshot::attachment::{AttachedFile, Attachment};
use engine::repo::snapshot::engine::Engine;
use machine::action::task::Task;
use machine::action::{Action, Check, CommandLine, Operation, Stdin};
use machine::programs::find_program;

use crate::cluster::PLACE;
use crate::driver::{Ability, Facts};
use crate::engines;
use crate::manifest::Manifest;
use crate::restore::{ClusterRequest, Restore, RestoreError, Target, wrong};
use crate::spec::is_unfinished;

/// The longest name of a database that no server truncates.
const NAME_MAX_BYTES: usize = 63;

/// The actions that load `attachment` into `target`, in order. There is a `manifest` unless the dump was
/// incomplete.
pub fn actions(
    attachment: &Attachment,
    manifest: Option<&Manifest>,
    target: &Target,
) -> Result<Vec<Action>, RestoreError> {
    let name = attachment.engine.as_deref().unwrap_or_default();
    let Some(engine) = Engine::parse(name) else {
        return wrong(format!("{} is of a kind {name:?} that this version does not know", attachment.name));
    };
    let target = target.completed(attachment, engine);
    let Facts { common, table_count, abilities, .. } = engines::facts(engine);
    let restore = Restore { attachment, manifest, target: &target, engine, common, table_count };
    if !target.databases.is_empty() && !abilities.contains(&Ability::Only) {
        return wrong(format!("a dump of {name} is restored whole: leave out the names of databases"));
    }
    if target.container.is_some() && !engine.loads_by_client() && !target.is_ours {
        return wrong(format!(
            "a dump of {name} is restored as files: name their place on this machine with --to"
        ));
    }
    restore.admit_request()?;
    let actions = engines::driver(engine).load(&restore);
    Ok(actions?.into_iter().map(|action| target.placed(action)).collect())
}

/// A check of whether a server has one database of a dump.
pub struct Presence {
    pub database: String,
    /// Whether every server has this database. It then counts as present only if something was made in it.
    pub is_common: bool,
    /// Changes nothing. It is "done already" if the server has the database, and fails if none answers.
    pub action: Action,
}

/// The checks that show which databases of `attachment` the server has; none for a dump without a server.
pub fn presence(attachment: &Attachment, target: &Target) -> Vec<Presence> {
    let engine = attachment.engine();
    let Some((engine, server)) = engine.zip(engines::server(engine)) else { return Vec::new() };
    let target = target.completed(attachment, engine);
    let Facts { common, table_count, .. } = engines::facts(engine);
    let restore = Restore { attachment, manifest: None, target: &target, engine, common, table_count };
    let ask = |file: &AttachedFile| {
        let (database, command) = (file.subject.clone(), server.has(&restore, &file.subject));
        let title = format!("look for the database {database}");
        let action = restore.action(Task::Find(database.clone()), title, &[], vec![command.clone()]);
        let action = Action { check: Some(Check::Prints { command, text: "1".into() }), ..action };
        Presence {
            is_common: restore.common.contains(&database.as_str()),
            database,
            action: target.placed(action),
        }
    };
    restore.files("dump").map(ask).collect()
}

/// True if `action` would feed `dump` to the user's own program, and nobody has allowed replacing data.
/// Unlike the built-in engines, such a program cannot be asked whether its database is empty.
pub fn replaces_unasked(action: &Action, dump: &Attachment) -> bool {
    let Operation::Run { commands } = &action.operation else { return false };
    let reads = |command: &CommandLine| match &command.stdin {
        Stdin::Entry(path) => Path::new(path).starts_with(&dump.path),
        _ => false,
    };
    dump.engine() == Some(Engine::Command) && !action.repeatable && commands.iter().any(reads)
}

/// True if `task` does not change existing data.
pub fn touches_nothing(task: &Task) -> bool {
    match task {
        Task::Begin
        | Task::Roles
        | Task::RolesKept
        | Task::Tablespaces
        | Task::Verify(_)
        | Task::Wait
        | Task::Trial(_) => true,
        Task::Load(name) => !is_common(name),
        _ => false,
    }
}

/// The database that is restored once `task`, which is that of one of `actions`, is done.
pub fn completes<'t>(task: &'t Task, actions: &[Action]) -> Option<&'t str> {
    let is_placed = |name: &String| actions.iter().any(|one| one.task() == Some(&Task::Place(name.clone())));
    match task {
        Task::Place(name) => Some(name),
        Task::Load(name) if is_common(name) && !is_placed(name) => Some(name),
        _ => None,
    }
}

impl Target {
    fn completed(&self, attachment: &Attachment, engine: Engine) -> Self {
        let mut target = self.clone();
        if target.is_ours {
            return target;
        }
        target.container = self.container_for(attachment);
        // Addresses and accounts inside a container mean nothing outside, and the other way round.
        let fits = target.container.is_some() == attachment.details.contains_key("container");
        let recorded = |name: &str| attachment.details.get(name).filter(|_| fits || name == "path").cloned();
        let is_inside = target.container.is_some();
        // Take the whole address from either the target or the attachment: one host's port means nothing on
        // another host.
        if target.host.is_none() && target.socket.is_none() && target.port.is_none() {
            (target.host, target.socket, target.port) =
                (recorded("host"), recorded("socket"), recorded("port"));
        }
        target.user = target.user.or_else(|| recorded("user"));
        // A cluster belongs to the owner of its files, whoever has made the backup.
        let is_owner = !engine.is_base_backup() || !attachment.files.iter().any(|file| file.role == PLACE);
        target.run_as = target.run_as.or_else(|| recorded("run_as").filter(|_| is_owner));
        target.credentials_file = target.credentials_file.or_else(|| recorded("credentials_file"));
        target.bin_dir = target
            .bin_dir
            .or_else(|| recorded("bin_dir").filter(|dir| is_inside || self.has_client(dir, engine)));
        if engine.is_file() {
            target.path = target.path.or_else(|| recorded("path"));
        }
        target
    }

    /// Whether `dir`, where the backup found its programs, has those for a load on this machine.
    fn has_client(&self, dir: &str, engine: Engine) -> bool {
        let root = self.chroot.as_deref().unwrap_or_default();
        let Facts { clients, greeting, .. } = engines::facts(engine);
        // An engine that prefers the machine's own programs still needs these where there are none.
        let usual = greeting.filter(|_| engine.loads_by_client()).map(|it| it.clients).unwrap_or_default();
        clients
            .iter()
            .chain(usual.iter().filter(|program| find_program(program).is_none()))
            .any(|program| Path::new(&format!("{root}{dir}/{program}")).is_file())
    }
}

impl Restore<'_> {
    /// Refuses an option that the engine would otherwise ignore.
    fn admit_request(&self) -> Result<(), RestoreError> {
        let (target, engine) = (self.target, self.engine.name());
        for (is_asked, ability, what) in [
            (target.rename.is_some(), Ability::Rename, "under another name (--as); --to names another place"),
            (!target.tables.is_empty(), Ability::Tables, "table by table (--table)"),
            (target.accept, Ability::Accept, "with errors (--accept)"),
            (target.jobs.is_some(), Ability::Jobs, "over several connections (--jobs)"),
        ] {
            if is_asked && !engines::facts(self.engine).abilities.contains(&ability) {
                return wrong(format!("a dump of engine {engine} cannot be loaded {what}"));
            }
        }
        if !self.engine.is_base_backup() && target.cluster != ClusterRequest::default() {
            return wrong(format!(
                "--delta, --standby, --map and --set are for base backups, not for a dump of {engine}"
            ));
        }
        if target.tables.iter().any(String::is_empty) {
            return wrong("the name of a table is empty");
        }
        match target.rename.as_deref() {
            Some(name)
                if name.is_empty() || name.len() > NAME_MAX_BYTES || name.contains(char::is_control) =>
            {
                wrong(format!("{name:?} cannot name a database: use 1 to {NAME_MAX_BYTES} bytes of text"))
            }
            Some(name) if is_unfinished(name) => {
                wrong(format!("{name:?} is the name of an unfinished load, which backups leave out"))
            }
            _ => Ok(()),
        }
    }
}

/// Whether some engine has the database `name` on every server, and so loads it in place.
fn is_common(name: &str) -> bool {
    Engine::ALL.into_iter().any(|engine| engines::facts(engine).common.contains(&name))
}

#[cfg(test)]
mod tests;
