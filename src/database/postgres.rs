//! PostgreSQL with `pg_dump`: one custom-format dump per database, and the cluster's roles and tablespaces.
//!
//! First a transaction is opened in every database, all within milliseconds, and its snapshot is exported.
//! The dumps are then taken from these snapshots, one after another. So each dump is consistent, the
//! position in the log and the checksums belong to the same snapshot, and databases that are used together
//! differ only by the milliseconds between the first and the last snapshot, which the record shows as two
//! positions. (PostgreSQL has no snapshot across databases: an exported one can only be imported in its own
//! database.) The price is that each transaction stays open until its database has been dumped, which delays
//! vacuum a little.
//!
//! Compression is off, because compressed data does not deduplicate.
//!
//! Templates are dumped last, one at a time, because a template cannot be copied while it is in use. Unless
//! explicitly named, `template0` is skipped, and so is an unmodified `template1`.
//!
//! Nothing is converted to another encoding, because not every byte survives the round trip.

pub(crate) mod daemon;
pub(crate) mod driver;
mod load;
pub mod needed_roles;
pub mod parallel_load;
mod pooler;
mod privileges;
mod records;
mod roles;
pub(crate) mod session;

use std::io::Read as _;

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};
use engine::repo::wal::name::Lsn;
use engine::sys::command::Invocation;
use serde::Deserialize;

use crate::caveats;
use crate::client::{DumpSource, attached_file, io_context};
use crate::manifest::{DatabaseEntry, DumpManifest, TABLESPACE_DIRS_KEY};
use crate::origin::RUN_KEY;
use crate::postgres::daemon::{CLUSTER_FACTS, LOAD_SETTINGS};
use crate::postgres::records::PgCaveats;
use crate::postgres::roles::PgGlobals;
use crate::postgres::session::PsqlSession;
use crate::spec::{ServerConnection, file_name};

/// Maximum number of databases with a snapshot open at once; each needs a connection.
const DATABASES_MAX: usize = 64;
/// The client encoding that takes bytes as the server has them.
const RAW_ENCODING: &str = "SQL_ASCII";
/// A transaction sits idle while other databases are dumped. Not every version knows each of these limits.
const DISABLE_TIMEOUTS: &str = "SELECT set_config(name, '0', false) FROM pg_settings WHERE name IN ('statement_timeout', \
    'lock_timeout', 'transaction_timeout', 'idle_session_timeout', 'idle_in_transaction_session_timeout')";
/// The databases that belong to PostgreSQL itself, or to the provider of a managed server.
const SYSTEM_DATABASES: [&str; 9] = [
    "template0",
    "rdsadmin",
    "cloudsqladmin",
    "alloydbadmin",
    "alloydbmetadata",
    "azure_maintenance",
    "azure_sys",
    "_aiven",
    "_dodb",
];
/// Prints the server's `origin::ServerRun`. A later timeline means that it was a standby, or recovered from a backup.
const RUN_QUERY: &str = "SELECT json_build_object('now', extract(epoch FROM now())::bigint, 'started', started::bigint, \
    'place', started::text, 'position', json_build_array(txid_snapshot_xmax(txid_current_snapshot()), lsn), 'log_position', lsn, \
    'is_replica', CASE WHEN pg_is_in_recovery() THEN true ELSE left(pg_walfile_name(pg_current_wal_lsn()), 8) <> '00000001' END) \
    FROM (SELECT extract(epoch FROM pg_postmaster_start_time()), (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() \
    ELSE pg_current_wal_flush_lsn() END - '0/0')::bigint) AS its(started, lsn)";
/// Maximum number of attempts at a dump, which restarts if tables are truncated as it begins.
const ATTEMPTS_MAX: usize = 8;

#[derive(Debug, Deserialize)]
struct PgServerInfo {
    version: String,
    system: String,
    /// The encoding of the queried database.
    encoding: String,
    /// The data directory; `None` if the user may not read that setting.
    directory: Option<String>,
    /// The values of `daemon::CLUSTER_FACTS`.
    facts: Vec<Option<String>>,
    /// The values of `daemon::LOAD_SETTINGS`, as far as the user may read them.
    settings: Vec<Option<String>>,
    reads_passwords: bool,
    makes_roles: bool,
    /// The directories of tablespaces, one on each line.
    spaces: Option<String>,
    databases: Vec<PgDatabase>,
    /// The result of [`RUN_QUERY`], if the server answers it.
    #[serde(skip)]
    run: Option<String>,
}

#[derive(Debug, Deserialize)]
struct PgDatabase {
    name: String,
    is_template: bool,
    is_open: bool,
}

struct ExportedSnapshot {
    database: String,
    session: PsqlSession,
    encoding: String,
    snapshot: String,
    position: String,
}

impl DumpSource {
    fn session(&self, database: &str) -> Result<PsqlSession, ContributeError> {
        let child =
            self.start(psql(&self.spec.server, database).with_env("PGCLIENTENCODING", RAW_ENCODING))?;
        Ok(PsqlSession::new(child, database))
    }

    /// A session that may sit idle for as long as a backup takes.
    pub(super) fn long_lived_session(&self, database: &str) -> Result<PsqlSession, ContributeError> {
        let mut session = self.session(database)?;
        session.query(DISABLE_TIMEOUTS).map_err(|error| self.with_hint(error))?;
        Ok(session)
    }

    fn server_info(&self) -> Result<PgServerInfo, ContributeError> {
        let initial_database = self.spec.databases.first().map_or("postgres", String::as_str);
        let mut session = self.session(initial_database)?;
        self.ensure_no_pooler(&mut session, initial_database).map_err(|error| self.with_hint(error))?;
        let result = session.query(
            "SELECT json_build_object('version', current_setting('server_version'), \
             'system', (SELECT system_identifier::text FROM pg_control_system()), \
             'encoding', getdatabaseencoding(), 'directory', \
             (SELECT setting FROM pg_settings WHERE name = 'data_directory'), \
             'facts', (SELECT json_build_array((SELECT rolname FROM pg_roles WHERE oid = 10), \
             pg_encoding_to_char(encoding), datcollate, datctype, current_setting('data_checksums')) \
             FROM pg_database ORDER BY datname <> 'template0' LIMIT 1), \
             'settings', json_build_array((SELECT nullif(setting, '') FROM pg_settings WHERE name = 'shared_preload_libraries'), \
             (SELECT setting FROM pg_settings WHERE name = 'cron.database_name')), \
             'reads_passwords', has_table_privilege('pg_catalog.pg_authid', 'SELECT'), \
             'makes_roles', (SELECT rolcreaterole FROM pg_roles WHERE rolname = current_user), \
             'spaces', (SELECT string_agg(place || '/PG_' || current_setting('server_version_num')::int / 10000 \
             || '_' || catalog_version_no, chr(10)) FROM pg_tablespace, pg_tablespace_location(oid) AS place, \
             pg_control_system() WHERE place LIKE '/%'), \
             'databases', (SELECT json_agg(json_build_object('name', datname, 'is_template', datistemplate, \
             'is_open', datallowconn AND datconnlimit <> -2) ORDER BY datname) FROM pg_database))::text",
        );
        let output = result.map_err(|error| self.with_hint(error))?;
        let run = session.try_query(RUN_QUERY)?;
        session.close()?;
        let cluster: PgServerInfo = serde_json::from_str(&output)
            .map_err(|error| ContributeError(format!("unexpected output from psql: {error}")))?;
        let available: Vec<&str> = cluster.databases.iter().map(|one| one.name.as_str()).collect();
        match self.spec.databases.iter().find(|name| !available.contains(&name.as_str())) {
            Some(name) => Err(ContributeError(format!(
                "there is no database {name:?}; the server has {}",
                available.join(", ")
            ))),
            None => Ok(PgServerInfo { run, ..cluster }),
        }
    }

    /// The databases to dump, in groups that are snapshotted together. Reports any that refuse connections.
    fn database_groups(
        &self,
        databases: Vec<PgDatabase>,
        sink: &mut dyn AttachmentSink,
    ) -> Result<Vec<Vec<String>>, ContributeError> {
        let is_named = |name: &str| self.spec.databases.iter().any(|one| one == name);
        let selected = databases.into_iter().filter(|one| self.spec.is_selected(&one.name));
        let selected =
            selected.filter(|one| !SYSTEM_DATABASES.contains(&one.name.as_str()) || is_named(&one.name));
        let (non_utf8, selected): (Vec<PgDatabase>, Vec<PgDatabase>) =
            selected.partition(|one| one.name.contains(char::REPLACEMENT_CHARACTER));
        for PgDatabase { name, .. } in non_utf8 {
            sink.report_omission(&format!(
                "not dumped, because its name is not UTF-8: {name} (ALTER DATABASE … RENAME)"
            ));
        }
        let (connectable, unconnectable): (Vec<PgDatabase>, Vec<PgDatabase>) =
            selected.into_iter().partition(|one| one.is_open);
        if !unconnectable.is_empty() {
            let names: Vec<&str> = unconnectable.iter().map(|one| one.name.as_str()).collect();
            sink.report_omission(&format!(
                "not dumped, because the server allows no connections to them: {} (ALTER DATABASE … \
                 ALLOW_CONNECTIONS true, or list them in `exclude`)",
                names.join(", ")
            ));
        }
        let (templates, others): (Vec<PgDatabase>, Vec<PgDatabase>) =
            connectable.into_iter().partition(|one| one.is_template);
        if others.len() > DATABASES_MAX {
            sink.warn(&format!(
                "database {}: {} databases are dumped from snapshots taken at different times, {DATABASES_MAX} \
                 at a time",
                self.spec.name,
                others.len()
            ));
        }
        let others: Vec<String> = others.into_iter().map(|one| one.name).collect();
        let mut groups: Vec<Vec<String>> = others.chunks(DATABASES_MAX).map(<[String]>::to_vec).collect();
        for PgDatabase { name, .. } in templates {
            if name != "template1" || is_named(&name) || self.has_contents(&name)? {
                groups.push(vec![name]);
            }
        }
        Ok(groups)
    }

    /// True if a dump of `database` would create anything.
    fn has_contents(&self, database: &str) -> Result<bool, ContributeError> {
        let mut arguments: Vec<String> = ["--schema-only", "--no-password"].map(String::from).into();
        arguments.extend(connection_args(&self.spec.server));
        arguments.push(format!("--dbname={}", conninfo(database)));
        Ok(self.output_of(self.invocation("pg_dump", arguments), "")?.contains("\n-- Name: "))
    }

    /// Adds a `run_as` hint to `error` if the server has rejected the current system account.
    fn with_hint(&self, error: ContributeError) -> ContributeError {
        let is_rejected = ["Peer authentication failed", "role \""].iter().any(|mark| error.0.contains(mark));
        if is_rejected && self.spec.server.run_as.is_none() {
            ContributeError(format!("{error} (`run_as = \"postgres\"` runs the programs as that account)"))
        } else {
            error
        }
    }

    /// Opens a transaction in `database`, and exports its snapshot.
    fn export_snapshot(&self, database: &str) -> Result<ExportedSnapshot, ContributeError> {
        let mut session = self.long_lived_session(database)?;
        let encoding = session.query("SHOW server_encoding")?;
        session.query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")?;
        let snapshot = session.query("SELECT pg_export_snapshot()")?;
        let position = session.query(
            "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() \
             ELSE pg_current_wal_lsn() END::text",
        )?;
        Ok(ExportedSnapshot { database: database.to_owned(), session, encoding, snapshot, position })
    }

    fn pg_dump(&self, exported: &ExportedSnapshot) -> Invocation {
        let mut arguments: Vec<String> =
            ["--format=custom", "--compress=0", "--no-password"].map(String::from).into();
        arguments.push(format!("--snapshot={}", exported.snapshot));
        arguments.push(format!("--encoding={}", exported.encoding));
        arguments.extend(connection_args(&self.spec.server));
        arguments.extend(self.spec.server.options.iter().cloned());
        arguments.push(format!("--dbname={}", conninfo(&exported.database)));
        self.invocation("pg_dump", arguments)
    }

    /// A snapshot does not protect from TRUNCATE. If one has come before `pg_dump` had its locks, the dump would have
    /// an empty table, so it restarts from a new snapshot.
    fn dump_database(
        &self,
        exported: &mut ExportedSnapshot,
        sink: &mut dyn AttachmentSink,
    ) -> Result<DatabaseEntry, ContributeError> {
        let (name, dump_name) = (exported.database.clone(), &self.spec.name);
        let file_name = format!("{}.dump", file_name(&name));
        let mut database = DatabaseEntry { name: name.clone(), file: file_name, ..DatabaseEntry::default() };
        let (has_all_rows, mut attempts) = (records::dumps_all_rows(&self.spec.server.options), 1);
        let (output, first_byte, is_locked, rewritten) = loop {
            // It writes nothing until it has all its locks.
            let (mut output, mut first_byte) = (self.start_without_stdin(self.pg_dump(exported))?, [0]);
            let first_read = output.read_exact(&mut first_byte);
            let is_locked = first_read.is_ok()
                && self.spec.verify
                && has_all_rows
                && records::lock_tables(&mut exported.session)?;
            let rewritten = records::rewritten_tables(&mut exported.session)?;
            if rewritten.is_empty() || attempts == ATTEMPTS_MAX {
                first_read.map_err(io_context(&name))?;
                break (output, first_byte, is_locked, rewritten);
            }
            drop(output);
            exported.session.query("ROLLBACK")?;
            (*exported, attempts) = (self.export_snapshot(&name)?, attempts + 1);
        };
        if !rewritten.is_empty() {
            let text = format!(
                "database {dump_name}: each time the dump of {name} began, tables were truncated, rewritten or renamed; these \
                 tables may be empty in the dump: {}",
                rewritten.join(", ")
            );
            // The options may leave them out anyway.
            if has_all_rows { sink.report_omission(&text) } else { sink.warn(&text) }
        } else if self.spec.verify && has_all_rows && !is_locked {
            sink.warn(&format!("database {dump_name}: a statement was waiting for a lock on a table in {name}, so no checksums are recorded"));
        }
        let attached = attached_file(&database.file, "dump", &name);
        let dump = || {
            sink.put(attached, &mut first_byte.as_slice().chain(output)).map(drop).map_err(io_context(&name))
        };
        if !is_locked {
            dump()?;
        } else if let Err(error) = records::dump_with_checksums(&mut exported.session, &mut database, dump)? {
            self.warn_not_recorded("checksums", &name, error, sink)?;
            if let Ok(later_snapshot) = self.export_snapshot(&name) {
                exported.session = later_snapshot.session;
            }
        }
        Ok(database)
    }

    /// Warns that `what` could not be recorded for `database`. Its dump is kept regardless.
    fn warn_not_recorded(
        &self,
        what: &str,
        database: &str,
        error: ContributeError,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        if self.interrupt.is_set() {
            return Err(error);
        }
        sink.warn(&format!(
            "database {}: {database} is dumped, but no {what} are recorded: {error}",
            self.spec.name
        ));
        Ok(())
    }

    fn output_bytes(&self, invocation: Invocation) -> Result<Vec<u8>, ContributeError> {
        let mut bytes = Vec::new();
        self.start_without_stdin(invocation)?
            .read_to_end(&mut bytes)
            .map_err(|error| ContributeError(error.to_string()))?;
        Ok(bytes)
    }

    fn dump_globals(
        &self,
        encoding: &str,
        with_passwords: bool,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        let initial_database = self.spec.databases.first().map_or("postgres", String::as_str);
        let mut arguments: Vec<String> = ["--globals-only", "--no-password"].map(String::from).into();
        arguments.extend(connection_args(&self.spec.server));
        arguments.push(format!("--database={initial_database}"));
        arguments.extend((!with_passwords).then(|| "--no-role-passwords".into()));
        let mut text = self.output_bytes(self.invocation("pg_dumpall", arguments)).map_err(|error| {
            ContributeError(format!("{error} (`globals = false` skips roles and tablespaces)"))
        })?;
        // `pg_dumpall` omits `ALTER ROLE ALL` settings. Lists are stored quoted; other values need quoting.
        let all_roles_query = "SELECT format('ALTER ROLE ALL SET %I TO %s;', name, CASE WHEN name IN ('search_path', \
             'temp_tablespaces', 'local_preload_libraries', 'session_preload_libraries') \
             THEN value ELSE quote_literal(value) END) \
             FROM pg_db_role_setting, unnest(setconfig) AS its, split_part(its, '=', 1) AS name, \
             substr(its, length(name) + 2) AS value WHERE setdatabase = 0 AND setrole = 0";
        let mut invocation =
            psql(&self.spec.server, initial_database).with_env("PGCLIENTENCODING", RAW_ENCODING);
        invocation.arguments.push(format!("--command={all_roles_query}").into());
        text.push(b'\n');
        text.extend(self.output_bytes(invocation)?);
        let [roles, tablespaces] = split_globals(text, encoding);
        let mut put = |name: &str, role: &str, mut text: &[u8]| {
            sink.put(attached_file(name, role, "roles"), &mut text).map(drop).map_err(io_context(name))
        };
        put("globals.sql", "globals", &roles)?;
        if tablespaces.is_empty() { Ok(()) } else { put("tablespaces.sql", "tablespaces", &tablespaces) }
    }

    fn invocation(&self, program: &str, arguments: Vec<String>) -> Invocation {
        with_secrets(&self.spec.server, self.spec.server.invocation(program, arguments))
            .with_env("PGCLIENTENCODING", RAW_ENCODING)
    }

    pub(super) fn dump_postgres(
        &self,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        attachment.tool = Some(self.version_of("pg_dump")?);
        let cluster = self.server_info()?;
        attachment.version = Some(cluster.version);
        attachment.details.insert("system_identifier".into(), cluster.system);
        attachment.details.extend(cluster.run.map(|run| (RUN_KEY.to_owned(), run)));
        attachment.details.extend(cluster.directory.map(|path| ("data_directory".to_owned(), path)));
        let facts =
            CLUSTER_FACTS.into_iter().zip(cluster.facts).chain([(TABLESPACE_DIRS_KEY, cluster.spaces)]);
        let facts = facts.chain(LOAD_SETTINGS.into_iter().zip(cluster.settings));
        attachment.details.extend(facts.filter_map(|(name, value)| Some((name.to_owned(), value?))));
        attachment.details.extend(
            records::is_selective(&self.spec.server.options)
                .then(|| (records::SELECTIVE_KEY.into(), "true".into())),
        );
        let groups = self.database_groups(cluster.databases, sink)?;
        // The roles of a server that this account neither administers nor backs up may be those of other customers.
        let has_globals = self.spec.globals && (cluster.reads_passwords || cluster.makes_roles);
        if has_globals {
            self.dump_globals(&cluster.encoding, cluster.reads_passwords, sink)?;
        }
        if self.spec.globals && !cluster.reads_passwords {
            let omitted = if has_globals {
                "the passwords of roles"
            } else {
                "roles (`globals = false` silences this warning)"
            };
            caveats::record(
                attachment,
                sink,
                "the job's account is not a superuser, so the dump lacks",
                &[omitted.into()],
            );
        }
        let mut databases = Vec::new();
        let mut positions: Vec<String> = Vec::new();
        let mut caveats = PgCaveats::default();
        for group in &groups {
            let mut snapshots = Vec::new();
            for name in group {
                snapshots.push(self.export_snapshot(name)?);
            }
            for mut exported in snapshots {
                let options = &self.spec.server.options;
                records::record_unread_rows(
                    (&mut exported.session, &exported.database),
                    options,
                    attachment,
                )?;
                let dumped = self.dump_database(&mut exported, sink);
                databases
                    .push(dumped.map_err(|error| self.with_missing_privileges(&exported.database, error))?);
                attachment.details.insert(format!("lsn {}", exported.database), exported.position.clone());
                positions.push(exported.position.clone());
                let ExportedSnapshot { mut session, database, .. } = exported;
                let collected = caveats.collect(&mut session, options);
                if let Err(error) =
                    collected.and_then(|()| session.query("COMMIT")).and_then(|_| session.close())
                {
                    self.warn_not_recorded("caveats", &database, error, sink)?;
                }
            }
        }
        caveats.record(attachment, sink);
        positions.sort_by_key(|position| position.parse::<Lsn>().ok());
        attachment.position = match (positions.first(), positions.last()) {
            (Some(first), Some(last)) if first != last => Some(format!("{first} to {last}")),
            (first, _) => first.cloned(),
        };
        let mut manifest = DumpManifest { counts_in_order: true, ..DumpManifest::of(attachment) };
        if has_globals {
            manifest
                .restore
                .push("psql -d postgres -f globals.sql   # do the same for tablespaces.sql".into());
        }
        manifest.restore.extend(databases.iter().map(|database| match database.name.as_str() {
            name @ ("postgres" | "template1") => {
                format!("pg_restore --clean --if-exists -d {name} < {}", database.file)
            }
            _ => format!("pg_restore --create --exit-on-error -d postgres < {}", database.file),
        }));
        manifest.databases = databases;
        manifest.put(sink)
    }
}

/// The roles and tablespaces in the output of `pg_dumpall`, whose bytes are kept. Names that are not UTF-8 are
/// taken to have the `encoding` of the database that they were read in.
fn split_globals(bytes: Vec<u8>, encoding: &str) -> [Vec<u8>; 2] {
    match String::from_utf8(bytes) {
        Ok(text) => {
            let PgGlobals { roles, tablespaces } = PgGlobals::read(&text);
            [roles, tablespaces].map(String::into_bytes)
        }
        Err(other) => {
            // Decode as Latin-1, so that every byte survives.
            let text: String = other.into_bytes().into_iter().map(char::from).collect();
            let text = text.replacen(
                &format!("encoding = '{RAW_ENCODING}'"),
                &format!("encoding = '{encoding}'"),
                1,
            );
            let PgGlobals { roles, tablespaces } = PgGlobals::read(&text);
            [roles, tablespaces].map(|text| text.chars().map(|c| c as u8).collect())
        }
    }
}

/// The server's address as arguments for all PostgreSQL programs.
pub(crate) fn connection_args(server: &ServerConnection) -> Vec<String> {
    let socket = server.socket.as_ref().map(|dir| dir.to_string_lossy().into_owned());
    let host = socket.or_else(|| server.host.clone());
    [
        host.map(|host| format!("--host={host}")),
        server.port.map(|port| format!("--port={port}")),
        server.user.as_ref().map(|user| format!("--username={user}")),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// Adds the variables in which libpq finds passwords.
pub(crate) fn with_secrets(server: &ServerConnection, mut invocation: Invocation) -> Invocation {
    if let Some(file) = &server.credentials_file {
        invocation = invocation.with_env("PGPASSFILE", file);
    }
    if let Some(password) = &server.password {
        invocation = invocation.with_env("PGPASSWORD", password.expose());
    }
    invocation.with_env("PGAPPNAME", "lifeboat").with_env("PGCLIENTENCODING", "UTF8")
}

/// `psql` on `database`, quiet, unaligned, and stopping at the first error.
pub(crate) fn psql(server: &ServerConnection, database: &str) -> Invocation {
    let mut arguments: Vec<String> =
        ["--no-psqlrc", "--quiet", "--no-align", "--tuples-only", "--no-password", "--set=ON_ERROR_STOP=1"]
            .map(String::from)
            .into();
    arguments.extend(connection_args(server));
    arguments.push(format!("--dbname={}", conninfo(database)));
    with_secrets(server, server.invocation("psql", arguments))
}

/// Wraps `database` in a connection string, because a bare name containing `=` would be misparsed.
fn conninfo(database: &str) -> String {
    format!("dbname='{}'", database.replace('\\', "\\\\").replace('\'', "\\'"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_never_taken_for_a_connection_string() {
        assert_eq!(conninfo("a=b 'c' \\"), "dbname='a=b \\'c\\' \\\\'");
    }

    #[test]
    fn a_password_is_in_no_argument() {
        let server = ServerConnection {
            password: Some(engine::base::secret::SecretText::new("hunter2".into())),
            port: Some(5433),
            user: Some("backup".into()),
            ..ServerConnection::default()
        };
        let invocation = psql(&server, "postgres");
        assert!(!invocation.display().contains("hunter2"), "{}", invocation.display());
        assert!(invocation.display().contains("--port=5433 --username=backup"));
    }
}
