//! Asks a running server about its binary log, and reads the files of that log.

use std::collections::BTreeMap;
use std::io::{self, Read};

use engine::base::time::Timestamp;
use engine::repo::snapshot::attachment::ContributeError;
use engine::repo::wal::binlog::push::{BinlogServer, ServerFile};
use engine::repo::wal::binlog_format::events::LoggedQuery;
use engine::repo::wal::error::WalError;
use engine::repo::wal::name::from_micros;
use engine::sys::child_session::ChildSession;
use machine::script;

use crate::client::DumpSource;
use crate::mysql::binlog::crossing::{Crossing, LeftOutTables};
use crate::mysql::connection::{JobOptions, address_arguments, with_password};
use crate::mysql::replay_facts::ReplayFacts;
use crate::mysql::tool_names;

/// Prints a file of the log: from the disk if the server's files are readable here, and otherwise as a replica gets it.
const READ_FILE: &str = script!("read.sh");

/// What a server says when it cannot send a file of its own.
const DAMAGE_MESSAGES: [&str; 4] = ["truncated in the middle", "corrupt", "bogus data", "crc check"];

const VARIABLES_QUERY: &str = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('version', 'hostname', 'log_bin', \
    'log_bin_basename', 'binlog_format', 'sync_binlog', 'log_slave_updates', 'log_replica_updates', 'wsrep_on', \
    'encrypt_binlog', 'binlog_encryption', 'binlog_storage_engine', 'lower_case_table_names', 'pid_file', \
    'gtid_slave_pos'); \
    SHOW GLOBAL STATUS WHERE Variable_name IN ('Slave_running', 'Slaves_running')";

const REPLICATION_STOPPED: &str = "the server's replication has stopped, so its dumps and its log lack what its source has \
    committed since; if it is no replica any more, run RESET REPLICA ALL";

/// The message for a server whose log is off.
pub const LOG_IS_OFF: &str = "the server's binary log is off";

/// A server of MySQL or MariaDB, with its settings.
pub struct BinlogSource<'a> {
    pub(super) source: &'a DumpSource,
    client: &'static str,
    variables: BTreeMap<String, String>,
}

impl<'a> BinlogSource<'a> {
    pub fn connect(source: &'a DumpSource) -> Result<Self, ContributeError> {
        let (client, _) = source.first_available(tool_names(source.spec.engine).1)?;
        let pairs =
            source.query_rows(client, VARIABLES_QUERY)?.into_iter().filter_map(|row| row.try_into().ok());
        Ok(Self {
            source,
            client,
            variables: pairs.map(|[name, value]: [String; 2]| (name, value)).collect(),
        })
    }

    pub(super) fn variable(&self, name: &str) -> &str {
        self.variables.get(name).map_or("", String::as_str)
    }

    pub(super) fn query(&self, sql: &str) -> Result<Vec<Vec<String>>, ContributeError> {
        self.source.query_rows(self.client, sql)
    }

    pub(super) fn is_mariadb(&self) -> bool {
        self.variable("version").contains("MariaDB")
    }

    /// False if the server runs without its log, or leaves out the changes that it gets from another server.
    pub fn logs_every_change(&self) -> bool {
        let channels = || self.query("SELECT 1 FROM performance_schema.replication_connection_configuration");
        let is_replica = || {
            if self.is_mariadb() {
                self.variable("wsrep_on") == "ON" || !matches!(self.variable("Slaves_running"), "" | "0")
            } else {
                channels().is_ok_and(|rows| !rows.is_empty())
            }
        };
        let logs_updates =
            ["log_slave_updates", "log_replica_updates"].iter().any(|name| self.variable(name) == "ON");
        self.variable("log_bin") == "ON" && (logs_updates || !is_replica())
    }

    /// The facts that say which databases the job dumps.
    pub(super) fn chosen_databases(&self) -> ReplayFacts {
        let (only, exclude) = (self.source.spec.databases.clone(), self.source.spec.exclude.clone());
        let folds_table_names = self.variable("lower_case_table_names") != "0";
        ReplayFacts { only, exclude, folds_table_names, ..ReplayFacts::default() }
    }

    /// Why the server is not known to have what its source has committed, if it is a replica.
    pub fn why_stale(&self) -> Result<Option<String>, ContributeError> {
        /// The columns of the status with the states of the two threads.
        const THREADS: [usize; 2] = [10, 11];
        let is_stopped =
            |row: &Vec<String>| THREADS.iter().any(|at| row.get(*at).is_none_or(|it| it != "Yes"));
        match self.query("SHOW REPLICA STATUS").or_else(|_| self.query("SHOW SLAVE STATUS")) {
            Ok(sources) => Ok(sources.iter().any(is_stopped).then(|| REPLICATION_STOPPED.into())),
            Err(error) if self.is_mariadb() && error.0.contains("Access denied") => {
                let never_replicated =
                    self.variable("Slaves_running") == "0" && self.variable("gtid_slave_pos").is_empty();
                if never_replicated || self.variable("Slave_running") == "ON" {
                    return Ok(None);
                }
                Ok(Some(format!(
                    "the server is or was a replica, and its replication is not checked; an administrator can allow it: {}",
                    self.grant("SLAVE MONITOR")?
                )))
            }
            Err(error) => Err(error),
        }
    }

    /// Why the job's databases cannot be recovered from this server's log, if that is so.
    pub fn obstacle(&self) -> Result<Option<String>, ContributeError> {
        let spec = &self.source.spec;
        let chooses_rows = |option: &String| {
            ["--no-data", "-d"].contains(&option.as_str())
                || option.starts_with("--where")
                || option.starts_with("-w")
        };
        if self.variable("log_bin") != "ON" {
            return Ok(Some(LOG_IS_OFF.into()));
        } else if !self.logs_every_change() {
            return Ok(Some(
                "the server is a replica whose log lacks what it replicates (log_slave_updates)".into(),
            ));
        } else if !self.variable("binlog_storage_engine").is_empty() {
            return Ok(Some(
                "the server keeps its binary log in InnoDB (binlog_storage_engine), which cannot be archived"
                    .into(),
            ));
        } else if let Some(option) = JobOptions::of(&spec.server.options).dump.into_iter().find(chooses_rows)
        {
            return Ok(Some(format!("with the option {option}, the dump lacks rows that the log changes")));
        }
        // The statement has had another name since MySQL 8.2.
        let has_new_syntax = !self.is_mariadb() && self.query("SELECT 0 /*!80200 + 1 */")?.concat() == ["1"];
        let status = self
            .query(if has_new_syntax { "SHOW BINARY LOG STATUS" } else { "SHOW MASTER STATUS" })?
            .concat();
        let [logged, ignored] = [2, 3].map(|at| status.get(at).map_or("", String::as_str));
        let is_listed = |list: &str, name: &str| list.split(',').any(|one| one == name);
        let is_filtered = |name: &&String| {
            spec.is_selected(name)
                && if logged.is_empty() { is_listed(ignored, name) } else { !is_listed(logged, name) }
        };
        let query = "SELECT schema_name FROM information_schema.schemata \
                     WHERE schema_name NOT IN ('information_schema', 'mysql', 'performance_schema', 'sys')";
        let names =
            if logged.is_empty() && ignored.is_empty() { Vec::new() } else { self.query(query)?.concat() };
        let filtered = names.iter().find(is_filtered);
        Ok(filtered.map(|name| {
            format!("the server does not log the database {name} (binlog_do_db, binlog_ignore_db)")
        }))
    }

    /// The settings that make a recovery less certain, as sentences.
    pub fn warnings(&self) -> Vec<&'static str> {
        let sync =
            "with sync_binlog other than 1, a power failure can take transactions out of the log unnoticed";
        let format = "with binlog_format = STATEMENT, a replay repeats statements, and some give other results each time";
        let mixed =
            "unless binlog_format is ROW, a replay stops at a statement that uses what the job leaves out";
        let spec = &self.source.spec;
        let ignores_tables = spec.server.options.iter().any(|option| option.starts_with("--ignore-table"));
        let leaves_out = !spec.databases.is_empty() || !spec.exclude.is_empty() || ignores_tables;
        let found = [
            (self.variable("binlog_format") == "MIXED" && leaves_out, mixed),
            (self.variable("sync_binlog") != "1", sync),
            (self.variable("binlog_format") == "STATEMENT", format),
        ];
        found.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text).collect()
    }

    /// The statement that gives the job's account what archiving needs, if `message` says that it lacks a privilege.
    pub fn missing_grant(&self, message: &str) -> Option<String> {
        let privileges = "RELOAD, REPLICATION CLIENT, REPLICATION SLAVE";
        message.contains("Access denied").then(|| self.grant(privileges).ok()).flatten()
    }

    fn grant(&self, privileges: &str) -> Result<String, ContributeError> {
        let user = self.query("SELECT CURRENT_USER()")?.concat().concat();
        let (name, host) = user.rsplit_once('@').unwrap_or((&user, "%"));
        Ok(format!("GRANT {privileges} ON *.* TO '{name}'@'{host}';"))
    }

    fn is_encrypted(&self) -> bool {
        self.variable("encrypt_binlog") == "ON" || self.variable("binlog_encryption") == "ON"
    }

    fn server_error(&self, error: ContributeError) -> WalError {
        if self.source.interrupt.is_set() { WalError::Interrupted } else { WalError::Server(error.0) }
    }
}

impl BinlogServer for BinlogSource<'_> {
    fn list(&self) -> Result<(Timestamp, Vec<ServerFile>), WalError> {
        let query =
            "SET time_zone = '+00:00'; SELECT FLOOR(UNIX_TIMESTAMP(NOW(6)) * 1000000); SHOW BINARY LOGS";
        let rows = self.query(query).map_err(|error| self.server_error(error))?;
        let file = |row: &Vec<String>| {
            Some(ServerFile { name: row.first()?.clone(), bytes: row.get(1)?.parse().ok()? })
        };
        let parsed = rows.split_first().and_then(|(now, files)| {
            Some((from_micros(now.concat().parse().ok()?), files.iter().map(file).collect::<Option<_>>()?))
        });
        parsed.ok_or_else(|| {
            WalError::Server(format!("unexpected output from {}: {:?}", self.client, rows.first()))
        })
    }

    fn needs_left_out_table(&self, query: &LoggedQuery<'_>) -> bool {
        matches!(
            Crossing::of(query, &self.chosen_databases(), &mut LeftOutTables::default(), ""),
            Crossing::Enters(_)
        )
    }

    fn flush(&self) -> Result<(), WalError> {
        self.query("FLUSH NO_WRITE_TO_BINLOG BINARY LOGS").map(drop).map_err(|error| self.server_error(error))
    }

    fn open(&self, file: &ServerFile, limit: Option<u64>) -> Result<Box<dyn Read + '_>, WalError> {
        let server = &self.source.spec.server;
        let directory = self.variable("log_bin_basename").rsplit_once('/').filter(|_| !self.is_encrypted());
        let option_files = JobOptions::of(&server.options).files.into_iter();
        let option_files = option_files.filter_map(|option| Some(option.split_once("-file=")?.1.to_owned()));
        let option_files =
            option_files.chain(server.credentials_file.iter().map(|path| path.display().to_string()));
        let own = [
            file.name.clone(),
            file.bytes.to_string(),
            limit.map(|limit| limit.to_string()).unwrap_or_default(),
            directory.unwrap_or_default().0.to_owned(),
            self.variable("hostname").to_owned(),
            server.bin_dir.iter().map(|dir| dir.display().to_string()).collect(),
            if self.is_mariadb() { "mariadb-binlog" } else { "mysqlbinlog" }.to_owned(),
            option_files.collect::<Vec<_>>().join("\n"),
        ];
        let words = ["-c", READ_FILE, "sh"]
            .map(str::to_owned)
            .into_iter()
            .chain(own)
            .chain(address_arguments(server));
        let invocation = with_password(server.invocation("/bin/sh", words), server);
        let output = self.source.start_without_stdin(invocation).map_err(|error| self.server_error(error))?;
        // The server sends an encrypted file without its key.
        let expected_bytes = (limit.is_none() && !self.is_encrypted()).then_some(file.bytes);
        Ok(Box::new(FileReader { output, read_bytes: 0, expected_bytes }))
    }
}

struct FileReader {
    output: ChildSession,
    read_bytes: u64,
    expected_bytes: Option<u64>,
}

impl Read for FileReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.output.read(buffer).map_err(|error| {
            let message = error.to_string();
            let is_damage = DAMAGE_MESSAGES.iter().any(|part| message.to_lowercase().contains(part));
            io::Error::new(if is_damage { io::ErrorKind::InvalidData } else { io::ErrorKind::Other }, message)
        })?;
        self.read_bytes += len as u64;
        match self.expected_bytes.filter(|expected| len == 0 && *expected != self.read_bytes) {
            Some(expected) => Err(io::Error::other(format!(
                "the server lists {expected} bytes, but has sent {}",
                self.read_bytes
            ))),
            None => Ok(len),
        }
    }
}
