//! The actions of a rebuild, as pure data that can be shown, hashed and compared before anything is done.
//!
//! `machine::rebuild` and `database` create them from captured state. The `plan` module then puts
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

pub mod checksums;
mod disks;
pub mod dump_filter;
pub mod recovery;
pub mod replay;
pub mod task;

use std::collections::BTreeMap;

use engine::repo::wal::stream::ReplayRange;
use engine::sys::child::ExitReason;
use engine::sys::command::CommandOutput;
use engine::sys::error::is_printable;
use engine::sys::quote;
use serde::{Deserialize, Serialize};

pub use self::disks::{
    DiskBindings, DiskIdentity, DiskLocation, TargetDisk, UnboundDiskError, is_same_serial,
};
pub(crate) use self::disks::{disk_placeholder, partition_placeholder};
use crate::action::checksums::{DataFormat, DatabaseChecksums};
use crate::action::dump_filter::{DumpFilter, DumpOrigin};
use crate::action::recovery::ClusterRecovery;
use crate::action::replay::{BinlogReplay, ReplayDestination};
use crate::action::task::{DumpTask, LoadTask};
use crate::container::exec::ContainerExec;
use crate::container::recreate::ContainerTask;
use crate::rebuild::inspect::BootInspection;
use crate::rebuild::rewrite::Rewrite;

/// Path prefix for an action's temporary files and mounts.
pub const SCRATCH_PREFIX: &str = "/run/lifeboat-";
/// Maximum length of a command line quoted in an error message.
const SHORT_FORM_MAX_BYTES: usize = 60;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanAction {
    /// Unique within a plan, and always the same for the same state: `mkfs:/boot`.
    pub id: String,
    /// A human-readable title: "create the ext4 file system of /boot".
    pub title: String,
    /// The part of the machine that this action restores.
    pub stage: RestoreStage,
    /// The dump that this action works on, and the task that it performs. Serialised as part of `id`.
    #[serde(skip)]
    pub dump: Option<DumpTask>,
    pub operation: ActionOperation,
    /// Tests whether the action is already done. Runs after an interruption and before any volatile action.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<DoneCheck>,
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
    /// The checksums that the backup read from the server, to compare with a command whose output is `StdoutHandling::Dumped`.
    #[serde(default, skip_serializing_if = "DatabaseChecksums::is_empty")]
    pub recorded: DatabaseChecksums,
    /// The dump's server, to compare with a command whose output is `StdoutHandling::Server`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Box<DumpOrigin>>,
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
    pub overwrites: Option<OverwriteGuard>,
    /// Identifies the live database that the action replaces, so that other plans can detect that they target it too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<String>,
    /// True if the action leaves a live database incomplete until the later ones of its dump have run. An interrupt waits
    /// for those.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub begins_swap: bool,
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
    pub other_way: Option<Box<ConditionalBranch>>,
    /// True if the commands connect to the dump's source server as the backup job did, and so may use the job's password.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub connects_as_job: bool,
}

/// How to tell whether an attempt to replace live data has taken effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OverwriteGuard {
    /// Prints a word that identifies the destination, then a marker that this action changes but ordinary writes do
    /// not. Prints a different word, or nothing, if the action detects a repeated run by itself. `None` if there is
    /// nothing to query.
    pub generation: Option<CommandLine>,
}

/// The check and commands that replace those of a load step if `question` is met.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ConditionalBranch {
    /// A description of the condition, phrased to follow "if".
    pub condition: String,
    pub question: DoneCheck,
    pub check: Option<DoneCheck>,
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

impl PlanAction {
    /// A permanent, repeatable action without dependencies.
    pub fn new(
        id: impl Into<String>,
        title: impl Into<String>,
        stage: RestoreStage,
        operation: impl Into<ActionOperation>,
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
            recorded: DatabaseChecksums::default(),
            origin: None,
            accepts_errors: false,
            repeatable: true,
            overwrites: None,
            replaces: None,
            begins_swap: false,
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
            ActionOperation::Run { commands } => &mut commands[..],
            ActionOperation::Replay(replay) => match &mut replay.destination {
                ReplayDestination::Server { client, .. } => std::slice::from_mut(&mut **client),
                ReplayDestination::Dump { .. } => &mut [],
            },
            _ => &mut [],
        };
        let check = self.check.iter_mut().map(DoneCheck::command_mut);
        let branch_commands = self.other_way.iter_mut().flat_map(|way| {
            way.commands
                .iter_mut()
                .chain(way.check.iter_mut().chain([&mut way.question]).map(DoneCheck::command_mut))
        });
        let fallback = self.fallback.iter_mut().flat_map(|fallback| &mut fallback.commands);
        let generation = self.overwrites.iter_mut().flat_map(|overwrite| &mut overwrite.generation);
        main.iter_mut()
            .chain(check)
            .chain(fallback)
            .chain(branch_commands)
            .chain(generation)
            .chain(&mut self.release)
    }

    /// What this action does with its dump, if it has one.
    pub fn task(&self) -> Option<&LoadTask> {
        self.dump.as_ref().map(|dump| &dump.task)
    }

    /// True if this action gives a database its final name or path.
    pub fn finalizes_database(&self) -> bool {
        matches!(self.task(), Some(LoadTask::Finalize(_) | LoadTask::LoadWhole))
    }

    /// True if this action compares the values in a database with those in its dump.
    pub fn compares_contents(&self) -> bool {
        let ActionOperation::Run { commands } = &self.operation else { return false };
        matches!(self.task(), Some(LoadTask::VerifyRows(_)))
            || commands.iter().any(|command| matches!(command.stdout, StdoutHandling::Dumped(_)))
            || commands.iter().any(|command| matches!(command.through, Some(DumpFilter::Comparison { .. })))
    }

    /// The fallback action, if `has_failed` is true for the action that triggers it.
    pub fn triggered_fallback(&self, has_failed: impl Fn(&str) -> bool) -> Option<PlanAction> {
        let fallback = self.fallback.as_ref().filter(|fallback| has_failed(&fallback.without))?;
        Some(PlanAction { operation: fallback.commands.clone().into(), ..self.clone() })
    }
}

impl From<Vec<CommandLine>> for ActionOperation {
    fn from(commands: Vec<CommandLine>) -> Self {
        ActionOperation::Run { commands }
    }
}

impl From<ContainerTask> for ActionOperation {
    fn from(task: ContainerTask) -> Self {
        ActionOperation::Containers(task)
    }
}

/// The parts of a machine, in the order in which they are restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RestoreStage {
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
pub enum ActionOperation {
    /// Runs commands one after another, and stops at the first that fails.
    Run { commands: Vec<CommandLine> },
    /// Restores a base backup of PostgreSQL.
    Recover(Box<ClusterRecovery>),
    /// Replays the binary log of MySQL or MariaDB.
    Replay(Box<BinlogReplay>),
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
    /// Verifies that a rebuilt machine has the devices and files that it needs to boot.
    Inspect(BootInspection),
    /// Creates or compares the containers that the plan's snapshot records.
    Containers(ContainerTask),
    /// Writes the disk image at `path` in the plan's snapshot to a newly created device, and reads it back.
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
    #[serde(default, skip_serializing_if = "StdinSource::is_nothing")]
    pub stdin: StdinSource,
    /// The filter applied to a dump between `stdin` and the program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub through: Option<DumpFilter>,
    #[serde(default, skip_serializing_if = "StdoutHandling::is_ignored")]
    pub stdout: StdoutHandling,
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
    pub container: Option<ContainerExec>,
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
pub enum StdinSource {
    #[default]
    Nothing,
    Text(String),
    /// The named secret. The executor asks for it, and neither shows nor stores it.
    Secret(String),
    /// A file of the plan's snapshot, such as a dump.
    Entry(String),
    /// A file of a dump that an earlier action has written on this machine.
    File(String),
    /// A part of the archived log of PostgreSQL, in plans of earlier releases; see `repo::wal::stream`.
    Log(ReplayRange),
}

/// How the database load executor handles a command's output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum StdoutHandling {
    #[default]
    Ignored,
    /// The data of a dump. The action fails unless the `Loaded` commands after this one print the same data.
    Dumped(DataFormat),
    /// The data of the loaded database. Later `Loaded` commands run only while differences remain.
    Loaded(DataFormat),
    /// Like `Dumped`, but only the sequences: the rest is compared with the checksums that the backup recorded.
    Recorded(DataFormat),
    /// Rows, distributed over parallel instances of the next command. The command after that runs only if all rows were
    /// loaded.
    SharedRows,
    /// Queries, distributed over parallel instances of the next command. If their results match the dump, the action is
    /// done.
    SharedQueries,
    /// The accounts that the chosen databases need, passed to a later command's `through` filter.
    Accounts,
    /// What the server says about itself. If it is the dump's own, the later commands get `IS_OWN_SERVER=1`.
    Server,
    /// The path of a SQLite file that the command could not check, if any. The built-in SQLite checks it instead.
    UncheckedSqlite,
}

impl StdoutHandling {
    fn is_ignored(&self) -> bool {
        *self == StdoutHandling::Ignored
    }
}

impl StdinSource {
    fn is_nothing(&self) -> bool {
        *self == StdinSource::Nothing
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum DoneCheck {
    /// Done if the command exits with status 0.
    Succeeds(CommandLine),
    /// Done if the command exits with 0 and prints exactly this text, ignoring surrounding whitespace.
    Prints { command: CommandLine, text: String },
}

impl DoneCheck {
    pub fn command(&self) -> &CommandLine {
        match self {
            DoneCheck::Succeeds(command) | DoneCheck::Prints { command, .. } => command,
        }
    }

    fn command_mut(&mut self) -> &mut CommandLine {
        let (DoneCheck::Succeeds(command) | DoneCheck::Prints { command, .. }) = self;
        command
    }

    /// True if the result of the command shows that the work is done.
    pub fn is_met(&self, output: &CommandOutput) -> bool {
        match self {
            DoneCheck::Succeeds(command) => command.is_accepted(output),
            DoneCheck::Prints { command, text } => {
                command.is_accepted(output) && output.text().trim() == text.trim()
            }
        }
    }
}

impl CommandLine {
    pub fn new<W: Into<String>>(words: impl IntoIterator<Item = W>) -> Self {
        Self { argv: words.into_iter().map(Into::into).collect(), ..Self::default() }
    }

    /// True if the program succeeded or exited with a status listed in `accept`.
    pub fn is_accepted(&self, output: &CommandOutput) -> bool {
        let is_accepted_status = |status: i32| self.accept.contains(&status);
        output.is_success()
            || output.kill_reason.is_none()
                && matches!(output.exit, ExitReason::Exited(status) if is_accepted_status(status))
    }

    /// Wraps the command in `docker exec` or `podman exec`; `None` if it has no container.
    pub fn to_host_command(&self) -> Option<Self> {
        let mut argv = self.container.as_ref()?.load_argv(self.env.keys().cloned());
        if !self.stdout.is_ignored() {
            argv.extend(ContainerExec::DRAIN_STDIN.map(str::to_owned));
        }
        argv.extend(self.argv.iter().cloned());
        Some(Self { argv, user: None, chroot: None, container: None, unconfined: true, ..self.clone() })
    }

    pub fn with_stdin(mut self, text: impl Into<String>) -> Self {
        self.stdin = StdinSource::Text(text.into());
        self
    }

    pub fn with_chroot(mut self, root: &str) -> Self {
        self.chroot = Some(root.to_owned());
        self
    }

    pub fn with_env(mut self, name: &str, value: &str) -> Self {
        self.env.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Treats `statuses` as success, in addition to 0.
    pub fn with_accepted_statuses(mut self, statuses: &[i32]) -> Self {
        self.accept = statuses.to_vec();
        self
    }

    /// A short form of the command for error messages, where a long line would obscure the cause.
    fn short_form(&self) -> String {
        let line = CommandLine::new(&self.argv).display();
        match self.argv.first() {
            Some(program) if line.len() > SHORT_FORM_MAX_BYTES || line.contains('\n') => program.clone(),
            _ => line,
        }
    }

    /// True for our own scripts, whose `$0` is `sh`.
    pub fn is_script(&self) -> bool {
        matches!(&self.argv[..], [_, flag, _, name, ..] if flag == "-c" && name == "sh")
    }

    /// Explains why the command failed. For our own scripts, this is just their stderr.
    pub fn failure_message(&self, output: &CommandOutput) -> String {
        let has_exited = output.kill_reason.is_none() && matches!(output.exit, ExitReason::Exited(_));
        match output.stderr_tail.trim() {
            reason if self.is_script() && has_exited && !reason.is_empty() => reason.to_owned(),
            _ => format!("{} {}", self.short_form(), output.describe()),
        }
    }

    /// The command as typed in a shell; secrets and dumps are named, not shown.
    pub fn display(&self) -> String {
        self.display_with("SNAPSHOT")
    }

    /// Like `display`, but names the snapshot that the command reads from.
    pub fn display_with(&self, snapshot: &str) -> String {
        if let Some(host_command) = self.to_host_command() {
            return host_command.display_with(snapshot);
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
            StdoutHandling::Ignored | StdoutHandling::UncheckedSqlite => words.join(" "),
            StdoutHandling::SharedRows | StdoutHandling::SharedQueries => {
                format!("{} > (parallel instances of the next command)", words.join(" "))
            }
            StdoutHandling::Dumped(_) | StdoutHandling::Recorded(_) => {
                format!("{} > (checksums of the dump)", words.join(" "))
            }
            StdoutHandling::Accounts => format!("{} > (required accounts)", words.join(" ")),
            StdoutHandling::Server => format!("{} > (IS_OWN_SERVER for the next commands)", words.join(" ")),
            StdoutHandling::Loaded(_) => format!("{} > (checksums of the loaded data)", words.join(" ")),
        };
        let line = self.through.iter().fold(line, |line, through| format!("({}) | {line}", through.title()));
        match &self.stdin {
            StdinSource::Nothing => line,
            StdinSource::Text(text) => format!("{line} <<'END'\n{}\nEND", text.trim_end()),
            StdinSource::File(path) => format!("cat {} | {line}", quote(path)),
            StdinSource::Secret(name) => format!("{line} < (the secret {name})"),
            StdinSource::Log(ReplayRange { from, to, .. }) => {
                format!("{line} < (the archived WAL from {from} to {to})")
            }
            StdinSource::Entry(path) => format!("lifeboat cat {snapshot}:{} | {line}", quote(path)),
        }
    }
}

/// Quotes a word; a placeholder such as `%{disk0:2}` stands for a device's path, which needs no quotes.
fn quote(word: &str) -> String {
    let bare = word.replace("%{", "").replace('}', "");
    if quote::for_script(&bare) == bare {
        word.to_owned()
    } else if word.chars().all(|c| is_printable(c) || c == '\n') {
        // Keep the line breaks of a script, for readability.
        quote::for_script(word)
    } else {
        quote::for_display(word)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn action(id: &str, needs: &[&str]) -> PlanAction {
        let needs = needs.iter().map(|id| (*id).to_owned()).collect();
        PlanAction {
            needs,
            ..PlanAction::new(id, id, RestoreStage::Custom, vec![CommandLine::new(["true"])])
        }
    }

    #[test]
    fn names_of_target_disks_become_device_nodes() {
        let mut bindings = DiskBindings::default();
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
        assert!(disk(Some("naa.5"), Some("s1"), "/dev/sdb").identifies(&one));
        assert!(disk(None, Some("S1"), "/dev/sdb").identifies(&one));
        assert!(!one.identifies(&disk(None, Some("S1"), "/dev/sda")), "it does not tell its world-wide name");
        assert!(one.may_match(&disk(None, Some("S1"), "/dev/sdb")));
        assert!(!one.may_match(&disk(Some("0x5"), Some("S2"), "/dev/sda")));
        assert!(disk(None, None, "/dev/vda").identifies(&disk(None, None, "/dev/vda")));
        assert!(!disk(None, None, "/dev/vda").identifies(&disk(None, None, "/dev/vdb")));
    }

    #[test]
    fn a_command_is_shown_as_it_could_be_typed_and_shows_no_secret() {
        let command = CommandLine::new(["cryptsetup", "open", "%{disk0:2}", "it's"]);
        let command =
            CommandLine { stdin: StdinSource::Secret("luks-root".into()), ..command.with_chroot("/mnt/a b") };
        assert_eq!(
            command.display(),
            "chroot '/mnt/a b' cryptsetup open %{disk0:2} 'it'\\''s' < (the secret luks-root)"
        );
    }

    #[test]
    fn an_action_survives_the_way_through_json() {
        let mut all = action("a", &["b"]);
        all.check = Some(DoneCheck::Prints { command: CommandLine::new(["blkid"]), text: "x".into() });
        all.operation = ActionOperation::Attach(TargetDisk {
            name: "disk0".into(),
            place: DiskLocation::Image { path: "/tmp/disk.img".into() },
            size_bytes: 1,
        });
        let text = serde_json::to_string(&all).unwrap();
        assert_eq!(serde_json::from_str::<PlanAction>(&text).unwrap(), all);
    }
}
