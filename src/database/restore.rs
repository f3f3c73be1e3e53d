//! The target of a load, and the helpers with which all engines build their load actions.

pub(crate) mod files;

mod request;

use std::collections::BTreeMap;
use std::path::Path;

use engine::base::hex;
use engine::repo::snapshot::attachment::{AttachedFile, Attachment};
use engine::repo::snapshot::engine::DatabaseEngine;
use engine::repo::wal::binlog::locate::BinlogStop;
use engine::repo::wal::locate::StopPoint;
use machine::action::dump_filter::DumpOrigin;
use machine::action::task::{DumpTask, LoadTask};
use machine::action::{CommandLine, OverwriteGuard, PlanAction, RestoreStage, StdinSource};
use machine::container::exec::ContainerExec;
use machine::programs::PATH;
use machine::script;

use crate::manifest::{DatabaseEntry, DumpManifest};
use crate::origin::RUN_KEY;

/// The longest name to which a temporary suffix can be added: servers allow 63 bytes.
const STAGED_NAME_MAX_BYTES: usize = 44;
/// Dumps below this size are not worth loading in parallel.
const PARALLEL_MIN_BYTES: u64 = 32 << 20;

/// The destination of a restored database. Missing values are taken from the attachment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoadTarget {
    pub host: Option<String>,
    /// The socket: a directory for PostgreSQL, a file for the others.
    pub socket: Option<String>,
    pub port: Option<String>,
    pub user: Option<String>,
    /// A file in the database's own format with user and password.
    pub credentials_file: Option<String>,
    pub run_as: Option<String>,
    /// The file or directory of a database without a server.
    pub path: Option<String>,
    /// The directory of the programs, if they are not in `PATH`.
    pub bin_dir: Option<String>,
    /// The program that loads a `command` dump, with its arguments.
    pub program: Vec<String>,
    /// Only these databases; all if empty.
    pub databases: Vec<String>,
    /// Databases to leave out. The roles and users of the dump are restored even if no database is left.
    pub excluded_databases: Vec<String>,
    /// The name that the one chosen database gets, in place of its own.
    pub rename: Option<String>,
    /// Only these tables of the one chosen database; all if empty.
    pub tables: Vec<String>,
    pub replace: bool,
    /// Put a database in place although its load has known errors, or differs from the dump.
    pub accept_errors: bool,
    /// The number of connections that load a database; `None` leaves it to the engine.
    pub jobs: Option<u16>,
    /// True if an interrupted run may already have moved the databases into place. Existing databases are
    /// then compared with the dump and kept.
    pub is_resuming: bool,
    /// The snapshot's short id, which lets a retry find the data loaded by an earlier attempt.
    pub snapshot: String,
    /// True if the server was started for this run, so that the addresses in the attachment do not apply.
    pub is_temporary_server: bool,
    /// True if such a server is kept afterwards, so that it needs all that the original had.
    pub is_persistent: bool,
    pub cluster: ClusterRequest,
    /// Where the replay of the binary log stops; `None` to load the dump itself.
    pub binlog: Option<BinlogStop>,
    /// Where that replay may put its files; `/var/tmp` if `None`.
    pub scratch_dir: Option<String>,
    /// The directory on this machine that has the dump's files, in place of the snapshot.
    pub dump_dir: Option<String>,
    /// The container in which the programs run.
    pub container: Option<ContainerExec>,
    /// The root directory for the commands; the machine's own if `None`.
    pub chroot: Option<String>,
}

/// An attachment that cannot be restored as requested.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct LoadRequestError(pub String);

pub(crate) fn invalid_request<T>(message: impl Into<String>) -> Result<T, LoadRequestError> {
    Err(LoadRequestError(message.into()))
}

impl LoadTarget {
    /// The container that `attachment` is loaded in: the chosen one, or its own if no other address is given.
    pub fn container_for(&self, attachment: &Attachment) -> Option<ContainerExec> {
        let has_client = attachment.engine().is_some_and(DatabaseEngine::loads_by_client);
        let has_address = self.host.is_some() || self.socket.is_some() || self.port.is_some();
        let dump_container = || (has_client && !has_address).then(|| ContainerExec::from_dump(attachment))?;
        let container = self.container.clone().or_else(dump_container)?;
        Some(ContainerExec { account: self.run_as.clone().or(container.account), ..container })
    }

    pub(crate) fn is_drill(&self) -> bool {
        self.is_temporary_server && !self.is_persistent
    }

    pub(crate) fn in_container(&self, mut action: PlanAction) -> PlanAction {
        let commands = action.commands_mut().filter(|command| !command.unconfined);
        commands.for_each(|command| command.container.clone_from(&self.container));
        action
    }

    /// Builds a command that runs `program` with the target's account and paths.
    pub(crate) fn command<'w>(&self, program: &str, args: impl IntoIterator<Item = &'w str>) -> CommandLine {
        let program = match &self.bin_dir {
            Some(dir) => format!("{}/{program}", dir.trim_end_matches('/')),
            None => program.to_owned(),
        };
        let args = args.into_iter().map(str::to_owned);
        let mut command = CommandLine::new(std::iter::once(program).chain(args)).with_env("LC_ALL", "C");
        command.user = self.run_as.clone();
        command.chroot = self.chroot.clone();
        command
    }

    /// Whether that command would find `program` on this machine now.
    pub(crate) fn has_program(&self, program: &str) -> bool {
        let dirs = self.bin_dir.as_deref().unwrap_or(PATH);
        self.container.is_none()
            && self.chroot.is_none()
            && dirs.split(':').any(|dir| Path::new(dir).join(program).is_file())
    }

    /// A short shell script; `args` are its parameters, never inserted into its text.
    pub(crate) fn script(&self, script: &str, args: &[&str]) -> CommandLine {
        let mut command =
            CommandLine::new(["sh", "-c", script, "sh"].into_iter().chain(args.iter().copied()));
        command.chroot = self.chroot.clone();
        command
    }

    /// Fails unless `command`, which reads no input, prints exactly `text`.
    pub(crate) fn expect_output(&self, command: &CommandLine, text: &str) -> CommandLine {
        let script = script!("restore/expect.sh");
        let args: Vec<&str> = std::iter::once(text).chain(command.argv.iter().map(String::as_str)).collect();
        let mut wrapper = self.script(script, &args);
        (wrapper.user, wrapper.env) = (command.user.clone(), command.env.clone());
        wrapper
    }

    /// `--flag=value` for each value that is set.
    pub(crate) fn flags(&self, flags: &[(&str, &Option<String>)]) -> Vec<String> {
        let options_given =
            flags.iter().filter_map(|(flag, value)| Some(format!("{flag}={}", value.as_ref()?)));
        options_given.collect()
    }
}

pub struct LoadPlanner<'a> {
    pub attachment: &'a Attachment,
    pub manifest: Option<&'a DumpManifest>,
    pub target: &'a LoadTarget,
    pub engine: DatabaseEngine,
    /// The databases that every server of the engine has.
    pub default_databases: &'a [&'a str],
    pub table_count_query: &'static str,
}

impl LoadPlanner<'_> {
    pub(crate) fn stdin_from(&self, file: &str) -> StdinSource {
        match &self.target.dump_dir {
            Some(directory) => StdinSource::File(format!("{directory}/{file}")),
            None => StdinSource::Entry(format!("{}/{file}", self.attachment.path)),
        }
    }

    pub(crate) fn files(&self, role: &str) -> impl Iterator<Item = &AttachedFile> {
        self.attachment.files.iter().filter(move |file| file.role == role)
    }

    pub(crate) fn file(&self, role: &str) -> Result<&str, LoadRequestError> {
        match self.files(role).next() {
            Some(file) => Ok(&file.path),
            None => invalid_request(format!(
                "{} contains no {role}: the dump is incomplete",
                self.attachment.name
            )),
        }
    }

    pub(crate) fn action(
        &self,
        task: LoadTask,
        title: String,
        needs: &[LoadTask],
        commands: Vec<CommandLine>,
    ) -> PlanAction {
        let name = &self.attachment.name;
        let compared =
            if let LoadTask::Verify(database) = &task { self.expectations(database) } else { None };
        let recorded =
            if let LoadTask::Verify(database) = &task { self.manifest_entry(database) } else { None };
        let mut recorded = recorded.map(|one| one.contents.clone()).unwrap_or_default();
        if !self.target.tables.is_empty() {
            recorded.large_objects = None;
        }
        PlanAction {
            recorded,
            replaces: self.replaced_by(&task),
            connects_as_job: self.connects_as_job(),
            accepts_errors: self.target.accept_errors,
            programs: self.target.bin_dir.clone(),
            // A partial load would block a retry, unless it may be replaced or used a temporary name.
            repeatable: self.target.replace || self.engine.has_server(),
            rows: compared.map(|database| database.total_rows(self.table_count_query)),
            needs: needs.iter().map(|need| need.id(name)).collect(),
            dump: Some(DumpTask { name: name.clone(), task: task.clone() }),
            ..PlanAction::new(task.id(name), title, RestoreStage::Databases, commands)
        }
    }

    /// The server and name, or the file, of the database that `task` replaces.
    fn replaced_by(&self, task: &LoadTask) -> Option<String> {
        let LoadTarget { container, host, socket, port, path, rename, replace, .. } = self.target;
        let name = match task {
            LoadTask::Load(name) | LoadTask::Finalize(name) => Some(rename.as_ref().unwrap_or(name)),
            LoadTask::LoadWhole if path.is_some() => rename.as_ref(),
            LoadTask::LoadWhole => Some(&self.attachment.name),
            _ => return None,
        };
        let container = container.as_ref().map(|inside| &inside.name);
        let parts = [container, host.as_ref(), socket.as_ref(), port.as_ref(), path.as_ref(), name];
        let parts: Vec<&str> = parts.into_iter().flatten().map(String::as_str).collect();
        replace.then(|| format!("{} {}", self.engine.name(), parts.join(" ")))
    }

    fn connects_as_job(&self) -> bool {
        let LoadTarget {
            host,
            socket,
            port,
            user,
            credentials_file,
            container,
            is_temporary_server: is_ours,
            ..
        } = self.target;
        let container = container.as_ref().map(|inside| inside.name.clone());
        let address = [
            ("host", host),
            ("socket", socket),
            ("port", port),
            ("user", user),
            ("credentials_file", credentials_file),
            ("container", &container),
        ];
        self.engine.has_server()
            && !is_ours
            && address.iter().all(|(name, value)| self.attachment.details.get(*name) == value.as_ref())
    }

    /// True if only some databases or tables of the dump were asked for. The server's other accounts are then left alone.
    pub(crate) fn is_selection(&self) -> bool {
        let LoadTarget { databases, rename, tables, .. } = self.target;
        !databases.is_empty() || rename.is_some() || !tables.is_empty()
    }

    /// The dump's own server, whose id is in the detail `name`.
    pub(crate) fn origin(&self, name: &str) -> DumpOrigin {
        let is_assumed = !self.target.is_temporary_server && (self.connects_as_job() || self.target.replace);
        let [id, run] = [name, RUN_KEY].map(|key| self.attachment.details.get(key).cloned());
        DumpOrigin { id, is_assumed, run, is_whole: !self.is_selection() }
    }

    /// Whether several connections share the rows of `file`.
    pub(crate) fn is_parallel(&self, file: &AttachedFile) -> bool {
        self.target.jobs.map_or(file.bytes >= PARALLEL_MIN_BYTES, |jobs| jobs > 1)
    }

    /// The action that writes the dump to the file `path`.
    pub(crate) fn write_file_action(
        &self,
        path: &str,
        title: String,
        commands: Vec<CommandLine>,
    ) -> PlanAction {
        let written_path = self.target.chroot.is_none().then(|| path.to_owned());
        let inode = self.target.script(r#"echo "file $(stat -c %i -- "$1" 2> /dev/null)""#, &[path]);
        PlanAction {
            writes: written_path,
            overwrites: self.overwrite_guard(Some(inode)),
            ..self.action(LoadTask::LoadWhole, title, &[], commands)
        }
    }

    /// The guard for the action that replaces live data, if the restore may replace any.
    pub(crate) fn overwrite_guard(&self, generation: Option<CommandLine>) -> Option<OverwriteGuard> {
        self.target.replace.then_some(OverwriteGuard { generation })
    }

    /// What the manifest says of the dump's `database`.
    pub(crate) fn manifest_entry(&self, database: &str) -> Option<&DatabaseEntry> {
        self.manifest?.databases.iter().find(|one| one.name == database)
    }

    /// The manifest entry of `database`, if it has queries. They are about the whole database, so they do not apply to
    /// single tables.
    pub(crate) fn expectations(&self, database: &str) -> Option<&DatabaseEntry> {
        self.manifest_entry(database).filter(|one| !one.expect.is_empty() && self.target.tables.is_empty())
    }
}

/// The names of a database during its restore.
pub(crate) struct StagingNames {
    /// The name in the dump, by which tasks and the manifest know the database.
    pub source: String,
    /// The final name.
    pub name: String,
    /// The common prefix of the temporary names below.
    pub prefix: String,
    /// The name while the database is being loaded.
    pub loading: String,
    /// The name once the load is complete.
    pub loaded: String,
    /// The name under which a load with known errors is kept.
    pub flawed: String,
    /// The name under which the replaced data is temporarily kept.
    pub old: String,
}

impl LoadPlanner<'_> {
    pub(crate) fn staging_names(&self, source: &str) -> StagingNames {
        let name = self.target.rename.as_deref().unwrap_or(source);
        let short_name = if name.len() <= STAGED_NAME_MAX_BYTES {
            name.to_owned()
        } else {
            hex::encode(&blake3::hash(name.as_bytes()).as_bytes()[..16])
        };
        // A load of some tables must never be mistaken for a load of the whole, nor one database for another.
        let short_name = if self.target.tables.is_empty() && name == source {
            short_name
        } else {
            let request = format!("{source:?} {name:?} {:?}", self.target.tables);
            let name_prefix: String =
                short_name.chars().filter(char::is_ascii_alphanumeric).take(30).collect();
            format!("{name_prefix}_{}", hex::encode(&blake3::hash(request.as_bytes()).as_bytes()[..4]))
        };
        let prefix = format!("{short_name}_lifeboat_");
        let loaded = format!("{prefix}{}", self.target.snapshot);
        let flawed = format!("{prefix}x{}", self.target.snapshot);
        let (loading, old) = (format!("{prefix}loading"), format!("{prefix}old"));
        StagingNames {
            source: source.to_owned(),
            name: name.to_owned(),
            loading,
            loaded,
            flawed,
            old,
            prefix,
        }
    }
}

/// The options for restoring a base backup, apart from its data directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterRequest {
    /// Where the replay of the archived WAL stops; `None` to restore the backup itself.
    pub stop: Option<StopPoint>,
    /// The id of an earlier snapshot whose base backup the replay starts from instead.
    pub snapshot: Option<String>,
    /// True if the data directory and the host are those of the original.
    pub succeeds_original: bool,
    pub is_standby: bool,
    /// Write only what differs into the cluster that is replaced.
    pub is_delta: bool,
    pub directory_map: BTreeMap<String, String>,
    pub settings: BTreeMap<String, String>,
}
