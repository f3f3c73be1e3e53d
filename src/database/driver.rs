//! What Lifeboat needs to know of a database engine. Each engine implements it in its own module; `engines` lists them.

use std::io;
use std::path::{Path, PathBuf};

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};
use engine::repo::snapshot::engine::DatabaseEngine;
use machine::action::{CommandLine, PlanAction};

use crate::client::DumpSource;
use crate::restore::{LoadPlanner, LoadRequestError};

/// The options of a restore that only some engines have.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum RestoreCapability {
    Only,
    Rename,
    Tables,
    Accept,
    Jobs,
}

pub trait DatabaseDriver: Sync {
    fn dump(
        &self,
        source: &DumpSource,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError>;
    /// The actions that load a dump, in order.
    fn load(&self, planner: &LoadPlanner<'_>) -> Result<Vec<PlanAction>, LoadRequestError>;
    fn properties(&self) -> EngineProperties;
    /// Its server, if a restore needs one.
    fn server_control(&self) -> Option<&dyn ServerControl> {
        None
    }
    /// Where the server in the directory `data` listens, if its files say so. Its clients then run as its account.
    fn address_in(&self, _data: &Path) -> Option<io::Result<(Option<PathBuf>, Option<u16>)>> {
        None
    }
    /// The command that prints the unformatted result of `query`, if the engine takes SQL.
    fn query_command(&self, _query: &SqlQuery<'_>) -> Option<CommandLine> {
        None
    }
    /// Whether `dump` is known to lack tables or rows of its databases, because its job leaves them out.
    fn leaves_out_data(&self, _dump: &Attachment) -> bool {
        false
    }
    /// What is likely to be wrong with a dump whose load has failed with `message`.
    fn diagnose(&self, _message: &str) -> Option<String> {
        None
    }
    /// How to connect instead, if `message` says that the user may not load `dump`.
    fn administrator_hint(&self, _dump: &Attachment, _message: &str) -> Option<String> {
        None
    }
}

#[derive(Default)]
pub struct EngineProperties {
    pub capabilities: &'static [RestoreCapability],
    /// A directory with one of these programs can load a dump.
    pub clients: &'static [&'static str],
    pub password_variable: Option<&'static str>,
    /// The databases that every server has.
    pub default_databases: &'static [&'static str],
    /// The query for the number of tables, which is the only manifest query that is not a row count.
    pub table_count_query: &'static str,
    /// The SQL dialect as plans name it, and how the client prints "true".
    pub dialect: Option<(DatabaseEngine, &'static str)>,
    /// The state of a database whose load was cut off after its first change, if repeating the load fixes it.
    pub partial_load_state: Option<&'static str>,
    pub probe: Option<ConnectionProbe>,
}

/// How to find a running server, and test whether it accepts a login.
pub struct ConnectionProbe {
    pub processes: &'static [&'static str],
    pub clients: &'static [&'static str],
    /// The options for a socket and for a port.
    pub flags: [&'static str; 2],
    pub query: &'static [&'static str],
    pub expected_output: &'static str,
    /// The user to try if the client's own is refused.
    pub fallback_user: Option<&'static str>,
}

pub struct SqlQuery<'a> {
    pub sql: &'a str,
    /// A name, or the path of a socket.
    pub host: Option<&'a str>,
    pub port: Option<u16>,
    pub user: Option<&'a str>,
    /// A name, or the path of an embedded database.
    pub database: Option<&'a str>,
    /// True for a temporary server, to which this machine's option files do not apply.
    pub is_temporary_server: bool,
}

/// The server of an engine: this machine's own, a temporary one, or that of a machine which is being rebuilt.
pub trait ServerControl {
    fn defaults(&self) -> ServerDefaults;
    /// The engine whose server has made `dump`.
    fn source_engine(&self, dump: &Attachment) -> DatabaseEngine;
    /// Whether `dir` has the server's programs.
    fn is_installed_in(&self, dir: &Path) -> bool;
    /// The directory of a server that can load dumps of the version `major`; `Some(None)` if it is in `PATH`.
    fn find_bin_dir(&self, major: Option<u32>) -> Option<Option<String>>;
    /// Prints 1 if the server has `database`.
    fn has_database_command(&self, planner: &LoadPlanner<'_>, database: &str) -> CommandLine;
    /// Succeeds if the temporary server responds.
    fn ping_command(&self, socket: &str, port: &str) -> CommandLine;
    /// The command that starts this machine's server, and the address that the connection error `message` names.
    fn start_hint<'m>(&self, message: &'m str) -> (Option<String>, Option<&'m str>);
    /// The start command, if the unreachable server in `message` is the packaged one and has no data.
    fn start_command_if_empty(&self, message: &str) -> Option<String>;
    /// The last arguments of `ServerDefaults::start_script`: what a temporary server inherits from the server that made `dump`.
    fn settings(&self, _dump: &Attachment) -> Vec<String> {
        Vec::new()
    }
    /// How a rebuild starts the server of `dump`, with its socket in the directory `socket_dir`.
    fn launch<'a>(&self, dump: &'a Attachment, socket_dir: &str) -> ServerLaunch<'a>;
}

/// A server as its package sets it up, and a temporary one like it.
pub struct ServerDefaults {
    pub account: &'static str,
    pub superuser: &'static str,
    pub port: u16,
    pub unit: &'static str,
    /// The directory with the data of the package's servers.
    pub data_root: &'static str,
    /// An `awk -F /` condition that matches the path of a user table.
    pub table_path_condition: &'static str,
    /// The programs that a dump needs, for a message.
    pub required_programs: &'static str,
    /// What clients add to the directory of a temporary server's socket.
    pub socket_suffix: &'static str,
    /// The parts of the script that starts a temporary server.
    pub start_script: &'static [&'static str],
}

pub struct ServerLaunch<'a> {
    pub script: &'static str,
    /// The script's arguments, after the common ones.
    pub arguments: Vec<&'a str>,
    /// The signal that stops the server.
    pub stop_signal: &'static str,
    pub socket: String,
    pub port: Option<&'static str>,
    pub user: &'a str,
    /// A script that restores the superuser's login from the dump of users, and the client that it runs.
    pub login: Option<(&'static str, &'static str)>,
}
