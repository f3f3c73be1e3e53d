//! The actions of a rebuild, as pure data that can be shown, hashed and compared before anything is done.
//!
//! `system::rebuild` and `database` create them from captured state. The `plan` module then puts
//! them in order, asks for consent and executes them. Two things may change after planning, and are
//! determined when a run begins. One is the device node of a target disk: actions write `%{disk0}` for the
//! disk, or `%{disk0:2}` for its second partition. The other is secrets, which actions only name.
//!
//! There are two classes of actions. Changes to a disk are *persistent*, so they are made once. Changes to
//! the running machine (a loop device, a mount, an opened LUKS container) are lost on reboot, so those
//! actions are `volatile`. Volatile actions have a `check` and a `release`. They are checked again whenever a
//! run that needs them starts or resumes, and are released in reverse order at the end of the run, whatever
//! its result.
//!
//! Execution, journals and consent are in `plan`; `rebuild` decides which actions a machine needs.

pub mod contents;
mod disks;
pub mod recovery;
pub mod task;
pub mod through;

use std::collections::BTreeMap;

use engine::repo::wal::stream::Stretch;
use engine::sys::child::Ending;
use engine::sys::command::Finished;
use engine::sys::error::is_harmless;
use engine::sys::quote;
use serde::{Deserialize, Serialize};

pub use self::disks::{Bindings, DiskIdentity, Place, TargetDisk, Unbound, disk, partition, same_number};
use crate::action::contents::{Contents, Format};
use crate::action::recovery::Recovery;
use crate::action::task::{DumpTask, Task};
use crate::action::through::Through;
use crate::container::inside::Inside;
use crate::rebuild::inspect::Inspection;
use crate::rebuild::rewrite::Rewrite;

/// Path prefix for an action's temporary files and mounts.
pub const SCRATCH: &str = "/run/lifeboat-";
/// Maximum length of a command line quoted in an error message.
const BRIEF_MAX_BYTES: usize = 60;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Action {
    /// Unique within a plan, and always the same for the same state: `mkfs:/boot`.
    pub id: String,
    /// A human-readable title: "make the ext4 file system of /boot".
    pub title: String,
    /// The part of the machine that this action restores.
    pub stage: Stage,
    /// The dump that this action works on, and what it does with it. It is stored as `id`.
    #[serde(skip)]
    pub dump: Option<DumpTask>,
    pub operation: Operation,
    /// Tests whether the action is already done. Runs after an interruption and before any volatile action.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<Check>,
    /// The names of the target disks that this action overwrites, wholly or partly.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub destroys: Vec<String>,
    /// The local path of the database file that this action creates or replaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes: Option<String>,
    /// The directory of the database's programs, if they are not in `PATH`. A sandbox must not hide it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub programs: Option<String>,
    /// The number of rows that this action expects in a loaded database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows: Option<u64>,
    /// The checksums that the backup read from the server, to compare with a command whose output is `Stdout::Dumped`.
    #[serde(default, skip_serializing_if = "Contents::is_empty")]
    pub recorded: Contents,
    /// True if known errors of a load and differences from its dump are reported, but do not fail the action.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accepts_errors: bool,
    /// For a recovery to a point in time: a description of its last transaction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reaches: Option<String>,
    /// True if the action can simply be repeated after an interruption. Otherwise, if the check says that it
    /// is not done, a person must decide.
    pub repeatable: bool,
    /// Set if the action replaces live data, so that a second run would discard what was written since the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overwrites: Option<Overwrite>,
    /// Identifies the live database that the action replaces, so that other plans can tell that they replace the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<String>,
    /// True if the effect is lost on reboot; see the module documentation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub volatile: bool,
    /// Commands that undo a volatile action, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub release: Vec<CommandLine>,
    /// Ids of the actions that must succeed first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub needs: Vec<String>,
    /// Ids of the actions that must finish first, successfully or not.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fallback: Option<Fallback>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_way: Option<Box<OtherWay>>,
    /// True if the commands connect to the dump's own server as its job did, and so may get that job's password.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub connects_as_job: bool,
}

/// How to tell whether an attempt to replace live data has taken effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Overwrite {
    /// Prints one word that identifies the destination, then a marker that the action changes but ordinary writes do
    /// not. Prints another word, or nothing, if the action detects a repeat by itself. `None` if there is nothing to
    /// query.
    pub generation: Option<CommandLine>,
}

/// The check and commands that replace those of a load step if `question` is met.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OtherWay {
    /// A description of the condition, phrased to follow "if".
    pub condition: String,
    pub question: Check,
    pub check: Option<Check>,
    pub commands: Vec<CommandLine>,
}

/// Alternative commands that an action runs if an earlier action has failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fallback {
    /// The id of the earlier action, which is also listed in `after`.
    pub without: String,
    pub commands: Vec<CommandLine>,
}

impl Action {
    /// A permanent, repeatable action without dependencies.
    pub fn new(
        id: impl Into<String>,
        title: impl Into<String>,
        stage: Stage,
        operation: impl Into<Operation>,
    ) -> Self {
        Self {
            id: id.into(),
            title: title.into(),
            stage,
            dump: None,
            operation: operation.into(),
            check: None,
            destroys: Vec::new(),
            writes: None,
            programs: None,
            rows: None,
            reaches: None,
            recorded: Contents::default(),
            accepts_errors: false,
            repeatable: true,
            overwrites: None,
            replaces: None,
            volatile: false,
            release: Vec::new(),
            needs: Vec::new(),
            after: Vec::new(),
            fallback: None,
            other_way: None,
            connects_as_job: false,
        }
    }

    /// Every command that the action may run.
    pub fn commands_mut(&mut self) -> impl Iterator<Item = &mut CommandLine> {
        let main = match &mut self.operation {
            Operation::Run { commands } => &mut commands[..],
            _ => &mut [],
        };
        let check = self.check.iter_mut().map(Check::command_mut);
        let other = self.other_way.iter_mut().flat_map(|way| {
            way.commands
                .iter_mut()
                .chain(way.check.iter_mut().chain([&mut way.question]).map(Check::command_mut))
        });
        let fallback = self.fallback.iter_mut().flat_map(|fallback| &mut fallback.commands);
        let generation = self.overwrites.iter_mut().flat_map(|overwrite| &mut overwrite.generation);
        main.iter_mut().chain(check).chain(fallback).chain(other).chain(generation).chain(&mut self.release)
    }

    /// What this action does with its dump, if it has one.
    pub fn task(&self) -> Option<&Task> {
        self.dump.as_ref().map(|dump| &dump.task)
    }

    /// True if this action gives a database its final name or path.
    pub fn places_database(&self) -> bool {
        matches!(self.task(), Some(Task::Place(_) | Task::Whole))
    }

    /// True if this action compares the values in a database with those in its dump.
    pub fn compares_contents(&self) -> bool {
        let Operation::Run { commands } = &self.operation else { return false };
        matches!(self.task(), Some(Task::VerifyRows(_)))
            || commands.iter().any(|command| matches!(command.stdout, Stdout::Dumped(_)))
            || commands.iter().any(|command| matches!(command.through, Some(Through::Comparison { .. })))
    }

    /// The fallback action, if `has_failed` is true for the action that triggers it.
    pub fn instead(&self, has_failed: impl Fn(&str) -> bool) -> Option<Action> {
        let fallback = self.fallback.as_ref().filter(|fallback| has_failed(&fallback.without))?;
        Some(Action { operation: fallback.commands.clone().into(), ..self.clone() })
    }
}

impl From<Vec<CommandLine>> for Operation {
    fn from(commands: Vec<CommandLine>) -> Self {
        Operation::Run { commands }
    }
}

/// The parts of a machine, in the order in which they are restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// Attaches the target disks, and creates partitions and the md, LUKS and LVM layers.
    Disks,
    FileSystems,
    Users,
    Packages,
    Files,
    /// Hardware-dependent settings, the boot loader and the initramfs.
    Boot,
    Services,
    Databases,
    /// Commands from the plan file.
    Custom,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Operation {
    /// Runs commands one after another, and stops at the first that fails.
    Run { commands: Vec<CommandLine> },
    /// Restores a base backup of PostgreSQL.
    Recover(Box<Recovery>),
    /// Finds the target disk by its identity, or creates the image if necessary and attaches it to a loop
    /// device. Then registers the partitions with the kernel (`partx --add`, because not every kernel
    /// reads tables itself) and binds the disk's name. Releasing the action detaches whatever it attached.
    Attach(TargetDisk),
    /// Writes a temporary file and renames it into place. Creates missing parent directories.
    WriteFile {
        /// The directory in which `path` is resolved; symlinks cannot escape it.
        root: String,
        /// Absolute, as seen from `root`.
        path: String,
        contents: String,
        /// The file's permissions, such as `0o644`.
        mode: u32,
    },
    /// Changes an existing file in place; does nothing if it is missing.
    RewriteFile {
        /// The directory in which `path` is resolved; symlinks cannot escape it.
        root: String,
        /// Absolute, as seen from `root`.
        path: String,
        rewrite: Rewrite,
    },
    /// Fails unless a rebuilt machine has what its next boot needs.
    Inspect(Inspection),
    /// Writes the disk that the plan's snapshot has at `path` to a device that the rebuild has made, and reads it back.
    RestoreDisk { path: String, node: String },
    /// Restores files from the plan's snapshot to their original paths below `target`.
    RestoreFiles {
        target: String,
        /// Only files that match one of these patterns, in gitignore syntax.
        include: Vec<String>,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CommandLine {
    /// The program and its arguments; may name target disks.
    pub argv: Vec<String>,
    #[serde(default, skip_serializing_if = "Stdin::is_nothing")]
    pub stdin: Stdin,
    /// The filter applied to a dump between `stdin` and the program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub through: Option<Through>,
    #[serde(default, skip_serializing_if = "Stdout::is_ignored")]
    pub stdout: Stdout,
    /// Environment variables besides the few that the executor sets.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// The root directory for the command; the machine's own if `None`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chroot: Option<String>,
    /// The user to run as (looked up inside `chroot` if set); the current user if `None`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The container in which the command runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<Inside>,
    /// True if the command talks to a container runtime, which a sandbox would hide from it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unconfined: bool,
    /// Exit statuses that count as success, besides 0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accept: Vec<i32>,
    /// Time limit; unlimited if `None`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit_seconds: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Stdin {
    #[default]
    Nothing,
    Text(String),
    /// The named secret. The executor asks for it, and neither shows nor stores it.
    Secret(String),
    /// A file of the plan's snapshot, such as a dump.
    Entry(String),
    /// A part of the archived log of PostgreSQL, in plans of earlier releases; see `repo::wal::stream`.
    Log(Stretch),
}

/// What the executor of loads does with a command's output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Stdout {
    #[default]
    Ignored,
    /// The data of a dump. The action fails unless the `Loaded` commands after this one print the same.
    Dumped(Format),
    /// The data of the loaded database. A further such command runs only while differences remain.
    Loaded(Format),
    /// Like `Dumped`, but only the sequences: the rest is compared with the checksums that the backup recorded.
    Recorded(Format),
    /// Rows, distributed over parallel instances of the next command. The command after that runs only if all rows were
    /// loaded.
    SharedRows,
    /// Queries, distributed over parallel instances of the next command. If their results match the dump, the action is
    /// done.
    SharedQueries,
    /// The accounts that the chosen databases need, for the `through` of a later command.
    Accounts,
    /// The path of a SQLite file that the command could not check, if any. The built-in SQLite checks it instead.
    UncheckedSqlite,
}

impl Stdout {
    fn is_ignored(&self) -> bool {
        *self == Stdout::Ignored
    }
}

impl Stdin {
    fn is_nothing(&self) -> bool {
        *self == Stdin::Nothing
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Check {
    /// Done if the command exits with status 0.
    Succeeds(CommandLine),
    /// Done if the command exits with 0 and prints exactly this text, ignoring surrounding whitespace.
    Prints { command: CommandLine, text: String },
}

impl Check {
    pub fn command(&self) -> &CommandLine {
        match self {
            Check::Succeeds(command) | Check::Prints { command, .. } => command,
        }
    }

    fn command_mut(&mut self) -> &mut CommandLine {
        let (Check::Succeeds(command) | Check::Prints { command, .. }) = self;
        command
    }

    /// True if the result of the command shows that the work is done.
    pub fn is_met(&self, finished: &Finished) -> bool {
        match self {
            Check::Succeeds(command) => command.is_accepted(finished),
            Check::Prints { command, text } => {
                command.is_accepted(finished) && finished.text().trim() == text.trim()
            }
        }
    }
}

impl CommandLine {
    pub fn new<W: Into<String>>(words: impl IntoIterator<Item = W>) -> Self {
        Self { argv: words.into_iter().map(Into::into).collect(), ..Self::default() }
    }

    /// True if the program succeeded or exited with a status listed in `accept`.
    pub fn is_accepted(&self, finished: &Finished) -> bool {
        let is_other = |status: i32| self.accept.contains(&status);
        finished.is_success()
            || finished.cut.is_none() && matches!(finished.ending, Ending::Exited(status) if is_other(status))
    }

    /// Wraps the command in `docker exec` or `podman exec`; `None` if it has no container.
    pub fn outside(&self) -> Option<Self> {
        let mut argv = self.container.as_ref()?.words_of_load(self.env.keys().cloned());
        if !self.stdout.is_ignored() {
            argv.extend(Inside::TO_END_OF_INPUT.map(str::to_owned));
        }
        argv.extend(self.argv.iter().cloned());
        Some(Self { argv, user: None, chroot: None, container: None, unconfined: true, ..self.clone() })
    }

    pub fn reads(mut self, text: impl Into<String>) -> Self {
        self.stdin = Stdin::Text(text.into());
        self
    }

    pub fn within(mut self, root: &str) -> Self {
        self.chroot = Some(root.to_owned());
        self
    }

    pub fn variable(mut self, name: &str, value: &str) -> Self {
        self.env.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Treats `statuses` as success, in addition to 0.
    pub fn accepts(mut self, statuses: &[i32]) -> Self {
        self.accept = statuses.to_vec();
        self
    }

    /// A short form of the command for error messages, where a long line would obscure the cause.
    fn brief(&self) -> String {
        let line = CommandLine::new(&self.argv).display();
        match self.argv.first() {
            Some(program) if line.len() > BRIEF_MAX_BYTES || line.contains('\n') => program.clone(),
            _ => line,
        }
    }

    /// True for our own scripts, whose `$0` is `sh`.
    pub fn is_script(&self) -> bool {
        matches!(&self.argv[..], [_, flag, _, name, ..] if flag == "-c" && name == "sh")
    }

    /// Explains why the command failed. For our own scripts, this is just their stderr.
    pub fn failure(&self, finished: &Finished) -> String {
        let has_exited = finished.cut.is_none() && matches!(finished.ending, Ending::Exited(_));
        match finished.stderr_tail.trim() {
            reason if self.is_script() && has_exited && !reason.is_empty() => reason.to_owned(),
            _ => format!("{} {}", self.brief(), finished.describe()),
        }
    }

    /// The command as typed in a shell; secrets and dumps are named, not shown.
    pub fn display(&self) -> String {
        self.display_with("SNAPSHOT")
    }

    /// Like `display`, but names the snapshot that the command reads from.
    pub fn display_with(&self, snapshot: &str) -> String {
        if let Some(outside) = self.outside() {
            return outside.display_with(snapshot);
        }
        let mut words = Vec::new();
        if let Some(root) = &self.chroot {
            words.extend(["chroot".to_owned(), quote(root)]);
        }
        if !self.env.is_empty() {
            words.push("env".to_owned());
            words.extend(self.env.iter().map(|(name, value)| format!("{name}={}", quote(value))));
        }
        if let Some(user) = &self.user {
            words.extend(["runuser".to_owned(), "-u".to_owned(), quote(user), "--".to_owned()]);
        }
        words.extend(self.argv.iter().map(|word| quote(word)));
        let line = match self.stdout {
            Stdout::Ignored | Stdout::UncheckedSqlite => words.join(" "),
            Stdout::SharedRows | Stdout::SharedQueries => {
                format!("{} > (several copies of the next command)", words.join(" "))
            }
            Stdout::Dumped(_) | Stdout::Recorded(_) => {
                format!("{} > (checksums of the dump)", words.join(" "))
            }
            Stdout::Accounts => format!("{} > (the accounts that are needed)", words.join(" ")),
            Stdout::Loaded(_) => format!("{} > (checksums of what was loaded)", words.join(" ")),
        };
        let line = self.through.iter().fold(line, |line, through| format!("({}) | {line}", through.title()));
        match &self.stdin {
            Stdin::Nothing => line,
            Stdin::Text(text) => format!("{line} <<'END'\n{}\nEND", text.trim_end()),
            Stdin::Secret(name) => format!("{line} < (the secret {name})"),
            Stdin::Log(Stretch { from, to, .. }) => {
                format!("{line} < (the archived WAL from {from} to {to})")
            }
            Stdin::Entry(path) => format!("lifeboat cat {snapshot}:{} | {line}", quote(path)),
        }
    }
}

/// Quotes a word; a placeholder such as `%{disk0:2}` stands for a device's path, which needs no quotes.
fn quote(word: &str) -> String {
    let bare = word.replace("%{", "").replace('}', "");
    if quote::script(&bare) == bare {
        word.to_owned()
    } else if word.chars().all(|c| is_harmless(c) || c == '\n') {
        // Keep the line breaks of a script, for readability.
        quote::script(word)
    } else {
        quote::printed(word)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn action(id: &str, needs: &[&str]) -> Action {
        let needs = needs.iter().map(|id| (*id).to_owned()).collect();
        Action { needs, ..Action::new(id, id, Stage::Custom, vec![CommandLine::new(["true"])]) }
    }

    #[test]
    fn names_of_target_disks_become_device_nodes() {
        let mut bindings = Bindings::default();
        bindings.bind("disk0", "/dev/loop3");
        bindings.bind("disk1", "/dev/sdb");
        bindings.bind("disk2", "/dev/disk/by-id/wwn-0x5");
        for (word, expected) in [
            ("%{disk0}", "/dev/loop3"),
            ("%{disk0:2}", "/dev/loop3p2"),
            ("%{disk1:12}", "/dev/sdb12"),
            ("%{disk2:1}", "/dev/disk/by-id/wwn-0x5-part1"),
            ("--a=%{disk0:1},%{disk1:1}", "--a=/dev/loop3p1,/dev/sdb1"),
            ("100%", "100%"),
            ("%{http_code} %{disk0} %{disk", "%{http_code} /dev/loop3 %{disk"),
            ("%{%{disk1}", "%{/dev/sdb"),
        ] {
            assert_eq!(bindings.resolve(word).unwrap(), expected);
        }
        for word in ["%{disk9}", "%{disk0:x}", "%{disk0"] {
            assert_eq!(bindings.resolve(word).unwrap_err().word, word);
        }
    }

    #[test]
    fn a_disk_is_named_only_by_numbers_that_it_tells() {
        let disk = |wwn: Option<&str>, serial: Option<&str>, path: &str| DiskIdentity {
            wwn: wwn.map(Into::into),
            serial: serial.map(Into::into),
            model: None,
            path: Some(path.into()),
        };
        let one = disk(Some("0x5"), Some("S1  "), "/dev/sda");
        assert!(disk(Some("naa.5"), Some("s1"), "/dev/sdb").names(&one));
        assert!(disk(None, Some("S1"), "/dev/sdb").names(&one));
        assert!(!one.names(&disk(None, Some("S1"), "/dev/sda")), "it does not tell its world-wide name");
        assert!(one.may_be(&disk(None, Some("S1"), "/dev/sdb")));
        assert!(!one.may_be(&disk(Some("0x5"), Some("S2"), "/dev/sda")));
        assert!(disk(None, None, "/dev/vda").names(&disk(None, None, "/dev/vda")));
        assert!(!disk(None, None, "/dev/vda").names(&disk(None, None, "/dev/vdb")));
    }

    #[test]
    fn a_command_is_shown_as_it_could_be_typed_and_shows_no_secret() {
        let command = CommandLine::new(["cryptsetup", "open", "%{disk0:2}", "it's"]);
        let command = CommandLine { stdin: Stdin::Secret("luks-root".into()), ..command.within("/mnt/a b") };
        assert_eq!(
            command.display(),
            "chroot '/mnt/a b' cryptsetup open %{disk0:2} 'it'\\''s' < (the secret luks-root)"
        );
    }

    #[test]
    fn an_action_survives_the_way_through_json() {
        let mut all = action("a", &["b"]);
        all.check = Some(Check::Prints { command: CommandLine::new(["blkid"]), text: "x".into() });
        all.operation = Operation::Attach(TargetDisk {
            name: "disk0".into(),
            place: Place::Image { path: "/tmp/disk.img".into() },
            size_bytes: 1,
        });
        let text = serde_json::to_string(&all).unwrap();
        assert_eq!(serde_json::from_str::<Action>(&text).unwrap(), all);
    }
}
