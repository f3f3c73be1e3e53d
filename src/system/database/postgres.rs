//! PostgreSQL with `pg_dump`: one custom-format dump per database, and the cluster's roles and tablespaces.
//!
//! First a transaction is opened in every database, all within milliseconds, and its snapshot is exported.
//! The dumps are then taken from these snapshots, one after another. So each dump is consistent, the
//! position in the log and the row counts belong to the same snapshot, and databases that are used together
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
//! The rows of all tables are counted, however large they are: a comparison without the largest tables would
//! say little. That reads each table once more; `verify = false` saves the time.

pub mod roles;

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::repo::attachment::{Attachment, ContributeError, Sink};
use crate::sys::command::Invocation;
use crate::sys::dialogue::Dialogue;
use crate::system::database::caveats;
use crate::system::database::client::{Source, fault, file};
use crate::system::database::manifest::{Database, Manifest, POSTGRES_TABLES};
use crate::system::database::postgres::roles::Globals;
use crate::system::database::spec::{Server, file_name};

const COUNTED_AT_ONCE: usize = 100;
/// Maximum number of databases with a snapshot open at once; each needs a connection.
const DATABASES_MAX: usize = 64;
/// `pg_dump` options that leave out tables or rows, so that row counts would not match the dump.
const SELECTING: [&str; 12] = [
    "--exclude-",
    "--table",
    "--schema",
    "--section",
    "--filter",
    "--no-unlogged",
    "--no-large",
    "-t",
    "-T",
    "-n",
    "-N",
    "-s",
];
const SUBSCRIPTIONS: &str = "SELECT format('%I in %I', subname, datname) FROM pg_subscription \
    JOIN pg_database d ON d.oid = subdbid WHERE subenabled AND datname = current_database() ORDER BY 1";
const DISABLED: &str = "these subscriptions are restored disabled (`lifeboat man databases` says what to do)";
const MARK: &str = "--lifeboat-end-of-answer--";

#[derive(Debug, Deserialize)]
struct Cluster {
    version: String,
    system: String,
    /// The data directory; `None` if the user may not read that setting.
    directory: Option<String>,
    databases: Vec<Found>,
}

#[derive(Debug, Deserialize)]
struct Found {
    name: String,
    is_template: bool,
    is_open: bool,
}

struct Moment {
    database: String,
    session: Session,
    snapshot: String,
    position: String,
}

impl Source {
    fn session(&self, database: &str) -> Result<Session, ContributeError> {
        let dialogue = self.start(psql(&self.spec.server, database))?;
        Ok(Session { dialogue, database: database.to_owned() })
    }

    fn cluster(&self) -> Result<Cluster, ContributeError> {
        let first = self.spec.databases.first().map_or("postgres", String::as_str);
        let mut session = self.session(first)?;
        let asked = session.ask(
            "SELECT json_build_object('version', current_setting('server_version'), \
             'system', (SELECT system_identifier::text FROM pg_control_system()), \
             'directory', (SELECT setting FROM pg_settings WHERE name = 'data_directory'), \
             'databases', (SELECT json_agg(json_build_object('name', datname, 'is_template', datistemplate, \
             'is_open', datallowconn AND datconnlimit <> -2) ORDER BY datname) FROM pg_database))::text",
        );
        let answer = asked.map_err(|error| self.with_hint(error))?;
        session.close()?;
        let cluster: Cluster = serde_json::from_str(&answer)
            .map_err(|error| ContributeError(format!("unexpected answer from psql: {error}")))?;
        let there: Vec<&str> = cluster.databases.iter().map(|one| one.name.as_str()).collect();
        match self.spec.databases.iter().find(|name| !there.contains(&name.as_str())) {
            Some(name) => {
                Err(ContributeError(format!("there is no database {name:?}; there are {}", there.join(", "))))
            }
            None => Ok(cluster),
        }
    }

    /// The databases to dump, in groups that are snapshotted together. Reports any that refuse connections.
    fn groups(&self, all: Vec<Found>, sink: &mut dyn Sink) -> Result<Vec<Vec<String>>, ContributeError> {
        let is_named = |name: &str| self.spec.databases.iter().any(|one| one == name);
        let meant = all.into_iter().filter(|one| self.spec.is_selected(&one.name));
        let meant = meant.filter(|one| one.name != "template0" || is_named(&one.name));
        let (open, closed): (Vec<Found>, Vec<Found>) = meant.partition(|one| one.is_open);
        if !closed.is_empty() {
            let names: Vec<&str> = closed.iter().map(|one| one.name.as_str()).collect();
            sink.lack(&format!(
                "not dumped, because the server allows no connections to them: {} (ALTER DATABASE … \
                 ALLOW_CONNECTIONS true, or name them in `exclude`)",
                names.join(", ")
            ));
        }
        let (templates, others): (Vec<Found>, Vec<Found>) = open.into_iter().partition(|one| one.is_template);
        if others.len() > DATABASES_MAX {
            sink.warn(&format!(
                "database {}: {} databases are dumped from snapshots of several moments, {DATABASES_MAX} \
                 at a time",
                self.spec.name,
                others.len()
            ));
        }
        let others: Vec<String> = others.into_iter().map(|one| one.name).collect();
        let mut groups: Vec<Vec<String>> = others.chunks(DATABASES_MAX).map(<[String]>::to_vec).collect();
        for Found { name, .. } in templates {
            if name != "template1" || is_named(&name) || self.has_contents(&name)? {
                groups.push(vec![name]);
            }
        }
        Ok(groups)
    }

    /// True if a dump of `database` would create anything.
    fn has_contents(&self, database: &str) -> Result<bool, ContributeError> {
        let mut arguments: Vec<String> = ["--schema-only", "--no-password"].map(String::from).into();
        arguments.extend(connection(&self.spec.server));
        arguments.push(format!("--dbname={}", conninfo(database)));
        Ok(self.ask(self.invocation("pg_dump", arguments), "")?.contains("\n-- Name: "))
    }

    /// Adds a `run_as` hint to `error` if the server has rejected the current system account.
    fn with_hint(&self, error: ContributeError) -> ContributeError {
        let is_stranger = ["Peer authentication failed", "role \""].iter().any(|mark| error.0.contains(mark));
        if is_stranger && self.spec.server.run_as.is_none() {
            ContributeError(format!("{error} (`run_as = \"postgres\"` runs the programs as that account)"))
        } else {
            error
        }
    }

    /// Opens a transaction in `database`, and exports its snapshot.
    fn moment(&self, database: &str) -> Result<Moment, ContributeError> {
        let mut session = self.session(database)?;
        session.ask("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")?;
        // This transaction sits idle while other databases are dumped.
        session.ask("SET LOCAL idle_in_transaction_session_timeout = 0")?;
        session.ask("SET LOCAL statement_timeout = 0")?;
        let snapshot = session.ask("SELECT pg_export_snapshot()")?;
        let position = session.ask(
            "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() \
             ELSE pg_current_wal_lsn() END::text",
        )?;
        Ok(Moment { database: database.to_owned(), session, snapshot, position })
    }

    fn dump_database(&self, moment: &mut Moment, sink: &mut dyn Sink) -> Result<Database, ContributeError> {
        let name = &moment.database;
        let mut database = Database { name: name.clone(), ..Database::default() };
        database.file = format!("{}.dump", file_name(name));
        let options = &self.spec.server.options;
        let is_whole = !options.iter().any(|word| SELECTING.iter().any(|start| word.starts_with(start)));
        if self.spec.verify && is_whole {
            database.expect = counts(&mut moment.session)?;
        }
        let mut arguments: Vec<String> =
            ["--format=custom", "--compress=0", "--no-password"].map(String::from).into();
        arguments.push(format!("--snapshot={}", moment.snapshot));
        arguments.extend(connection(&self.spec.server));
        arguments.extend(self.spec.server.options.iter().cloned());
        arguments.push(format!("--dbname={}", conninfo(name)));
        let invocation = self.invocation("pg_dump", arguments);
        self.stream(invocation, file(&database.file, "dump", name), sink)?;
        Ok(database)
    }

    fn globals(&self, sink: &mut dyn Sink) -> Result<(), ContributeError> {
        let first = self.spec.databases.first().map_or("postgres", String::as_str);
        let mut arguments: Vec<String> = ["--globals-only", "--no-password"].map(String::from).into();
        arguments.extend(connection(&self.spec.server));
        arguments.push(format!("--database={first}"));
        let text = self.ask(self.invocation("pg_dumpall", arguments), "").map_err(|error| {
            ContributeError(format!(
                "{error} (dumping roles with their passwords needs a superuser; `globals = false` leaves \
                them out)"
            ))
        })?;
        // `pg_dumpall` omits `ALTER ROLE ALL` settings. Lists are stored quoted; other values need quoting.
        let for_all = "SELECT format('ALTER ROLE ALL SET %I TO %s;', name, CASE WHEN name IN ('search_path', \
             'temp_tablespaces', 'local_preload_libraries', 'session_preload_libraries') \
             THEN value ELSE quote_literal(value) END) \
             FROM pg_db_role_setting, unnest(setconfig) AS its, split_part(its, '=', 1) AS name, \
             substr(its, length(name) + 2) AS value WHERE setdatabase = 0 AND setrole = 0";
        let for_all = self.ask(psql(&self.spec.server, first), for_all)?;
        let Globals { roles, tablespaces } = Globals::read(&format!("{text}\n{for_all}"));
        let mut put = |name: &str, role: &str, text: &str| {
            sink.put(file(name, role, "roles"), &mut text.as_bytes()).map(drop).map_err(fault(name))
        };
        put("globals.sql", "globals", &roles)?;
        if tablespaces.is_empty() { Ok(()) } else { put("tablespaces.sql", "tablespaces", &tablespaces) }
    }

    fn invocation(&self, program: &str, arguments: Vec<String>) -> Invocation {
        with_secrets(&self.spec.server, self.spec.server.invocation(program, arguments))
    }

    pub(super) fn dump_postgres(
        &self,
        into: &mut Attachment,
        sink: &mut dyn Sink,
    ) -> Result<(), ContributeError> {
        into.tool = Some(self.version_of("pg_dump")?);
        let cluster = self.cluster()?;
        into.version = Some(cluster.version);
        into.details.insert("system_identifier".into(), cluster.system);
        into.details.extend(cluster.directory.map(|path| ("data_directory".to_owned(), path)));
        let groups = self.groups(cluster.databases, sink)?;
        if self.spec.globals {
            self.globals(sink)?;
        }
        let mut databases = Vec::new();
        let mut positions: Vec<String> = Vec::new();
        let mut subscriptions = Vec::new();
        for group in &groups {
            let mut moments = Vec::new();
            for name in group {
                moments.push(self.moment(name)?);
            }
            for moment in &mut moments {
                into.details.insert(format!("lsn {}", moment.database), moment.position.clone());
                positions.push(moment.position.clone());
                databases.push(self.dump_database(moment, sink)?);
                subscriptions.extend(moment.session.ask(SUBSCRIPTIONS)?.lines().map(str::to_owned));
                moment.session.ask("COMMIT")?;
            }
            for moment in moments {
                moment.session.close()?;
            }
        }
        caveats::record(into, sink, DISABLED, &subscriptions);
        into.position = match (positions.first(), positions.last()) {
            (Some(first), Some(last)) if first != last => Some(format!("{first} to {last}")),
            (first, _) => first.cloned(),
        };
        let mut manifest = Manifest { counts_in_order: true, ..Manifest::of(into) };
        if self.spec.globals {
            manifest.restore.push("psql -d postgres -f globals.sql   # tablespaces.sql likewise".into());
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

/// The row count of each dumped table, keyed by the query that counts it.
fn counts(session: &mut Session) -> Result<BTreeMap<String, String>, ContributeError> {
    let list = session.ask(
        "SELECT coalesce(json_agg(format('%I.%I', n.nspname, c.relname) ORDER BY 1), '[]'::json)::text \
         FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
         WHERE c.relkind = 'r' AND c.relpersistence <> 't' \
         AND (c.relpersistence = 'p' OR NOT pg_is_in_recovery()) AND n.nspname <> 'information_schema' \
         AND n.nspname NOT LIKE 'pg\\_%' AND has_table_privilege(c.oid, 'SELECT') \
         AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.objid = c.oid AND d.deptype = 'e')",
    )?;
    let tables: Vec<String> = serde_json::from_str(&list)
        .map_err(|error| ContributeError(format!("unexpected answer from psql: {error}")))?;
    let queries: Vec<String> =
        tables.iter().map(|table| format!("SELECT count(*) FROM ONLY {table}")).collect();
    // Also compare the table count, so that a database without tables is still verified.
    let mut counts = BTreeMap::from([(POSTGRES_TABLES.to_owned(), session.ask(POSTGRES_TABLES)?)]);
    for group in queries.chunks(COUNTED_AT_ONCE) {
        // One column per table: the rows of a UNION ALL arrive in any order under a parallel plan.
        let answer = session.ask(&format!("SELECT ({})", group.join("), (")))?;
        let numbers: Vec<&str> = answer.split('|').collect();
        if numbers.len() != group.len() {
            return Err(ContributeError(format!(
                "psql counted the rows of {} of {} tables",
                numbers.len(),
                group.len()
            )));
        }
        counts.extend(group.iter().cloned().zip(numbers.into_iter().map(str::to_owned)));
    }
    Ok(counts)
}

/// The server's address as arguments for all PostgreSQL programs.
pub fn connection(server: &Server) -> Vec<String> {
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
pub fn with_secrets(server: &Server, mut invocation: Invocation) -> Invocation {
    if let Some(file) = &server.credentials_file {
        invocation = invocation.variable("PGPASSFILE", file);
    }
    if let Some(password) = &server.password {
        invocation = invocation.variable("PGPASSWORD", password.expose());
    }
    invocation.variable("PGAPPNAME", "lifeboat").variable("PGCLIENTENCODING", "UTF8")
}

/// `psql` on `database`, quiet, unaligned, and stopping at the first error.
pub fn psql(server: &Server, database: &str) -> Invocation {
    let mut arguments: Vec<String> =
        ["--no-psqlrc", "--quiet", "--no-align", "--tuples-only", "--no-password", "--set=ON_ERROR_STOP=1"]
            .map(String::from)
            .into();
    arguments.extend(connection(server));
    arguments.push(format!("--dbname={}", conninfo(database)));
    with_secrets(server, server.invocation("psql", arguments))
}

/// Wraps `database` in a connection string, because a bare name containing `=` would be misparsed.
pub fn conninfo(database: &str) -> String {
    format!("dbname='{}'", database.replace('\\', "\\\\").replace('\'', "\\'"))
}

/// A connection that is kept open.
struct Session {
    dialogue: Dialogue,
    database: String,
}

impl Session {
    /// The result of `query`, line by line.
    fn ask(&mut self, query: &str) -> Result<String, ContributeError> {
        let failed = fault(format!("database {:?}", self.database));
        self.dialogue.say(&format!("{query};\n\\echo {MARK}\n")).map_err(&failed)?;
        let mut answer = Vec::new();
        loop {
            match self.dialogue.line().map_err(&failed)? {
                line if line == MARK => return Ok(answer.join("\n")),
                line => answer.push(line),
            }
        }
    }

    fn close(self) -> Result<(), ContributeError> {
        let failed = fault(format!("database {:?}", self.database));
        self.dialogue.finish().map_err(failed)
    }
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
        let server = Server {
            password: Some(crate::base::secret::SecretText::new("hunter2".into())),
            port: Some(5433),
            user: Some("backup".into()),
            ..Server::default()
        };
        let invocation = psql(&server, "postgres");
        assert!(!invocation.display().contains("hunter2"), "{}", invocation.display());
        assert!(invocation.display().contains("--port=5433 --username=backup"));
    }
}
