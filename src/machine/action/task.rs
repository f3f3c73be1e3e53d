//! What an action does with a dump, and why it failed, as types.
//!
//! A built plan stores only an action's id, and its hash covers the scripts that the action runs. So this is
//! the one place that writes and reads those ids, and that knows what the scripts' exit statuses mean.

/// The preamble of a script that reports a [`Cause`], as in `exit "$DIFFERS"`.
pub const STATUSES: &str =
    "EXISTS=71 DIFFERS=72 TABLE_ABSENT=73 FLAWED=74 OLD_PROGRAMS=75 NO_EXTENSION=76 NOT_CHECKED=77\n";

/// Prefix of a stderr line that is shown to the user even if the command succeeds.
pub const REMARK: &str = "remark: ";

/// The heading of the differences that a comparison has found.
pub const DIFFERS: &str = "the data differ from the dump:";

/// One part of restoring a dump. The names are those of databases in the dump.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Task {
    /// Starts a temporary server.
    Server,
    /// Checks that the server answers, and has none of the databases.
    Begin,
    Roles,
    Tablespaces,
    /// Compares the roles that the server already had.
    RolesKept,
    Users,
    Rights,
    /// Loads a dump that is restored in one piece, such as a file.
    Whole,
    /// Asks whether the server has a database.
    Find(String),
    Load(String),
    Verify(String),
    /// Tests the creation of objects that can only be created for real after the existing database is gone.
    Trial(String),
    /// Waits until no transaction uses the tables that will be replaced.
    Wait,
    /// Gives a loaded database its final name.
    Place(String),
    VerifyRows(String),
    /// Creates views, routines, triggers and events.
    Programs(String),
}

/// A reason for a failed task that callers act on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The destination has databases of the dump, and nothing was changed.
    Exists,
    /// The comparison ran, and found other data than the dump records.
    Differs,
    /// The comparison asked for a table that does not exist.
    TableAbsent,
    /// The database's programs, or the account that runs them, are not on this machine.
    NotInstalled,
    /// The load ran to its end, but some statements failed. What it made is kept.
    Flawed,
    /// The database's programs on this machine are too old to read the dump.
    OldPrograms,
    /// Like `Flawed`, where the server lacks an extension.
    NoExtension,
    /// A check could not run, which says nothing about the data.
    NotChecked,
}

impl Cause {
    /// What one of our scripts means by exiting with `status`; see [`STATUSES`].
    pub fn of_status(status: i32) -> Option<Self> {
        match status {
            71 => Some(Cause::Exists),
            72 => Some(Cause::Differs),
            73 => Some(Cause::TableAbsent),
            74 => Some(Cause::Flawed),
            75 => Some(Cause::OldPrograms),
            76 => Some(Cause::NoExtension),
            77 => Some(Cause::NotChecked),
            // The shell's own status for a program that it cannot find.
            127 => Some(Cause::NotInstalled),
            _ => None,
        }
    }

    /// The reverse of `of_status`.
    pub fn status(self) -> i32 {
        (2..128).find(|status| Self::of_status(*status) == Some(self)).unwrap_or(1)
    }

    /// True if a database is loaded despite this, so that `--accept` can put it in place.
    pub fn is_acceptable(self) -> bool {
        matches!(self, Cause::Flawed | Cause::NoExtension | Cause::Differs | Cause::TableAbsent)
    }
}

impl Task {
    pub fn word(&self) -> &'static str {
        match self {
            Task::Server => "server",
            Task::Begin => "begin",
            Task::Roles => "roles",
            Task::Tablespaces => "tablespaces",
            Task::RolesKept => "roles-kept",
            Task::Users => "users",
            Task::Rights => "rights",
            Task::Find(_) => "find",
            Task::Whole | Task::Load(_) => "load",
            Task::Verify(_) => "verify",
            Task::Trial(_) => "trial",
            Task::Wait => "wait",
            Task::Place(_) => "place",
            Task::VerifyRows(_) => "verify-rows",
            Task::Programs(_) => "programs",
        }
    }

    /// The database that the task is about; `None` if it is about the whole dump.
    pub fn database(&self) -> Option<&str> {
        match self {
            Task::Find(name)
            | Task::Load(name)
            | Task::Verify(name)
            | Task::Trial(name)
            | Task::Place(name)
            | Task::VerifyRows(name)
            | Task::Programs(name) => Some(name),
            _ => None,
        }
    }

    pub fn compares(&self) -> bool {
        matches!(self, Task::Verify(_) | Task::VerifyRows(_))
    }

    /// The id of the action that does this with `dump`: `database:main:load:shop`.
    pub fn id(&self, dump: &str) -> String {
        let database = self.database().map(|name| format!(":{name}")).unwrap_or_default();
        format!("database:{dump}:{}{database}", self.word())
    }

    /// Every task, with `name` for those that are about one database.
    fn all(name: &str) -> impl Iterator<Item = Task> {
        use Task::{Begin, Rights, Roles, RolesKept, Server, Tablespaces, Users, Wait, Whole};
        let named = [
            Task::Find,
            Task::Load,
            Task::Verify,
            Task::Trial,
            Task::Place,
            Task::VerifyRows,
            Task::Programs,
        ];
        let named = named.map(|task| task(name.to_owned()));
        [Server, Begin, Roles, Tablespaces, RolesKept, Users, Rights, Wait, Whole].into_iter().chain(named)
    }
}

/// A task with the name of its dump.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DumpTask {
    pub name: String,
    pub task: Task,
}

impl DumpTask {
    /// Decodes the id of an action in a stored plan; `None` if the action has nothing to do with a dump.
    pub fn of_stored(id: &str) -> Option<Self> {
        let rest = id.strip_prefix("database:")?;
        // The names of dumps and of databases may contain colons.
        rest.match_indices(':').find_map(|(at, _)| {
            let name = &rest[..at];
            let database = rest[at + 1..].split_once(':').map_or("", |(_, database)| database);
            let task = Task::all(database).find(|task| task.id(name) == id)?;
            Some(Self { name: name.to_owned(), task })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_task_is_read_back_from_its_id() {
        for name in ["main", "a:b", "load"] {
            for task in ["shop", "x:verify:y", "begin"].into_iter().flat_map(Task::all) {
                let id = task.id(name);
                assert_eq!(DumpTask::of_stored(&id), Some(DumpTask { name: name.into(), task }), "{id}");
            }
        }
        assert_eq!(Task::VerifyRows("shop".into()).id("main"), "database:main:verify-rows:shop");
        assert_eq!(DumpTask::of_stored("mkfs:/boot"), None);
    }

    #[test]
    fn scripts_and_the_executor_mean_the_same_by_a_status() {
        for pair in STATUSES.split_whitespace() {
            let (name, status) = pair.split_once('=').unwrap();
            let cause = Cause::of_status(status.parse().unwrap()).unwrap();
            assert_eq!(format!("{cause:?}").to_uppercase(), name.replace('_', ""));
        }
    }
}
