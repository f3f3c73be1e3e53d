//! MySQL and MariaDB with `mysqldump` or `mariadb-dump`: the tables of all databases from one transaction.
//!
//! `--single-transaction` reads InnoDB tables from one snapshot, so all databases in a dump are from the same moment,
//! and writers are not blocked. Tables of other engines (MyISAM, Aria, MEMORY…) have no snapshots, and are locked
//! (`locked`). If the server keeps a binary log, the dump starts with the position of its snapshot, which is copied to
//! the record. MySQL reveals it only to accounts with global privileges; others get a dump without it.
//!
//! Where the dump program would change values, `exact` reads the rows instead.
//!
//! Each database becomes two files, neither of which mentions the database's name: one for its tables, and one for its
//! stored programs (views, routines, triggers and events). Tables can then be loaded beside the tables they replace;
//! programs cannot be moved, so they are loaded last. Users and grants are in a separate file. The `mysql` database
//! itself is not dumped, because it is incompatible with other server versions.

mod account;
pub mod binlog;
mod catalogue;
mod clients;
mod collations;
mod compare;
mod connection;
pub(crate) mod daemon;
mod definers;
mod dependent_views;
mod driver;
pub mod dump_filter;
mod exact;
mod grants;
mod hazards;
mod in_database;
mod load;
mod locked;
mod needed_users;
mod origin;
mod parallel_load;
mod privileges;
mod replay_facts;
mod schema;
mod script;
mod session;
pub mod split;
mod staging;
mod stored_programs;
mod system_zone;
mod table;
mod tables;
mod trial;
mod unsaved;
mod users;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};
use engine::repo::snapshot::engine::DatabaseEngine;
use engine::sys::command::Invocation;

use crate::caveats;
use crate::client::{DumpSource, attached_file, io_context};
use crate::manifest::{DatabaseEntry, DumpManifest};
use crate::mysql::connection::{JobOptions, server_invocation};
use crate::mysql::exact::ConsistentRead;
use crate::mysql::locked::LockedOutput;
use crate::mysql::schema::MysqlSchema;
use crate::mysql::script::unescape;
use crate::mysql::session::MysqlSession;
use crate::mysql::split::{DumpMetadata, DumpSplitter};
pub(crate) use crate::mysql::table::quoted;
use crate::origin::RUN_KEY;
use crate::spec::{ServerConnection, file_name};

/// Counts MySQL's tables in the current database, excluding the marker table created by a load.
const MYSQL_TABLE_COUNT_QUERY: &str = "SELECT COUNT(*) FROM information_schema.tables \
    WHERE table_schema = DATABASE() \
    AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') \
    AND table_name <> 'lifeboat_loaded'";

/// The detail of a dump whose server had no database to dump.
const EMPTY_KEY: &str = "empty";

/// Options common to all table and program dumps.
const DUMP_OPTIONS: [&str; 6] = [
    "--single-transaction",
    "--quick",
    "--hex-blob",
    "--skip-dump-date",
    "--default-character-set=utf8mb4",
    "--max-allowed-packet=1G",
];
/// Prefixes of the dump program's options that do not affect a table's rows.
const ROW_NEUTRAL_OPTIONS: [&str; 15] = [
    "--hex-blob",
    "--set-gtid-purged",
    "--skip-dump-date",
    "--skip-lock-tables",
    "--default-character-set=utf8mb4",
    "--ignore-table=",
    "--no-tablespaces",
    "--column-statistics",
    "--skip-column-statistics",
    "--max-allowed-packet",
    "--single-transaction",
    "--quick",
    "--routines",
    "--events",
    "--triggers",
];

fn starts_with_any(option: &str, prefixes: &[&str]) -> bool {
    prefixes.iter().any(|start| option.starts_with(start))
}

/// A server that is being dumped, and the programs for it.
struct DumpEnvironment<'a> {
    dump: &'a str,
    client: &'a str,
    version: &'a str,
    /// Whether there is a binary log whose position this account may read.
    has_binlog: bool,
    /// Whether the programs are MariaDB's. Debian has no others, whatever the server is.
    has_mariadb_tools: bool,
}

impl DumpEnvironment<'_> {
    fn is_mariadb(&self) -> bool {
        self.version.contains("MariaDB")
    }

    /// Each vendor's dump program knows only its own server's generated columns, log and users.
    fn has_vendor_mismatch(&self) -> bool {
        self.is_mariadb() != self.has_mariadb_tools
    }
}

impl DumpSource {
    pub(super) fn query_rows(&self, client: &str, sql: &str) -> Result<Vec<Vec<String>>, ContributeError> {
        let output = self.output_of(client_invocation(&self.spec.server, client), sql)?;
        Ok(output.lines().map(fields).collect())
    }

    /// Builds an invocation of the dump program.
    fn dump_invocation<'w>(
        &self,
        environment: &DumpEnvironment<'_>,
        extra_args: impl IntoIterator<Item = &'w str>,
    ) -> Invocation {
        let options = JobOptions::of(&self.spec.server.options).dump;
        let options = options.iter().map(String::as_str);
        let compat_option = (environment.has_vendor_mismatch() && environment.is_mariadb())
            .then_some("--loose-skip-column-statistics");
        let extra_args = extra_args.into_iter().collect::<Vec<&str>>();
        let args: Vec<&str> =
            DUMP_OPTIONS.into_iter().chain(compat_option).chain(options).chain(extra_args).collect();
        server_invocation(&self.spec.server, environment.dump, &args)
    }

    /// Starts the dump of all databases' tables, as one stream.
    fn stream_tables(
        &self,
        environment: &DumpEnvironment<'_>,
        schemas: &[MysqlSchema],
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<Box<dyn Read>, ContributeError> {
        let lossy = self.lossy_columns(environment.client, schemas)?;
        let to_lock = self.nontransactional_tables(environment.client, schemas)?;
        let options = JobOptions::of(&self.spec.server.options).dump;
        let blocking_option = options.iter().find(|it| !starts_with_any(it, &ROW_NEUTRAL_OPTIONS));
        let is_exact = (lossy.has_any() || environment.has_vendor_mismatch() || !to_lock.names.is_empty())
            && blocking_option.is_none();
        if let Some(option) = blocking_option {
            let reason = format!("with the option {option}, rows are read by the dump program, which");
            caveats::record(
                attachment,
                sink,
                &format!("{reason} rounds FLOAT to six digits"),
                &lossy.rounded,
            );
            let description = format!("{reason} changes characters that have no Unicode equivalent");
            caveats::record(attachment, sink, &description, &lossy.converted);
            if environment.has_vendor_mismatch() && !environment.is_mariadb() {
                let description =
                    format!("{reason} is MariaDB's, so MySQL will reject rows with these generated columns");
                caveats::record(
                    attachment,
                    sink,
                    &description,
                    &self.generated_columns(environment.client, schemas)?,
                );
            }
        }
        let mut args = vec!["--skip-triggers", "--skip-routines", "--skip-events", "--no-create-db"];
        let dumps_binlog_position = environment.has_binlog && !environment.has_vendor_mismatch();
        match (is_exact, environment.has_mariadb_tools) {
            (true, true) => args.push("--no-data"),
            (true, false) => args.extend(["--no-data", "--set-gtid-purged=OFF"]),
            (false, true) => {
                args.extend(dumps_binlog_position.then_some("--master-data=2"));
                // Include the history of system-versioned tables. Older versions only warn about this option.
                args.extend((!lossy.has_transaction_history).then_some("--loose-dump-history"));
            }
            (false, false) => {
                args.extend(dumps_binlog_position.then_some("--source-data=2"));
                // Otherwise the dump would overwrite the record of executed transactions on the target server.
                let has_gtids = dumps_binlog_position
                    && self.query_rows(environment.client, "SELECT @@gtid_mode")?.concat() == ["ON"];
                args.push(if has_gtids { "--set-gtid-purged=COMMENTED" } else { "--set-gtid-purged=OFF" });
            }
        }
        let ignored: Vec<String> = schemas
            .iter()
            .flat_map(|it| it.excluded().map(move |name| ignore_table_option(it, name)))
            .collect();
        args.extend(ignored.iter().map(String::as_str).chain(["--databases"]));
        args.extend(schemas.iter().map(|schema| schema.name.as_str()));
        let invocation = self.dump_invocation(environment, args);
        let mut client = client_invocation(&self.spec.server, environment.client);
        client.arguments.extend(session::OPTIONS.map(Into::into));
        let open = || MysqlSession::open(self.start(client.clone())?).map_err(io_context("the dump"));
        if let Some(option) = blocking_option {
            let lock = to_lock.lock_for_program(
                (option, &options),
                environment.is_mariadb(),
                environment.has_binlog,
                open,
                sink,
            )?;
            return Ok(Box::new(LockedOutput { output: self.start_without_stdin(invocation)?, _lock: lock }));
        } else if !is_exact {
            return Ok(Box::new(self.start_without_stdin(invocation)?));
        }
        let lock_session = (!to_lock.names.is_empty()).then(open).transpose()?;
        let lock = || lock_session.map_or(Ok(None), |session| to_lock.lock(session, sink));
        let transaction = ConsistentRead::begin(open()?, environment.version, environment.has_binlog, lock);
        // The definitions come second, so that their counters are not behind the rows.
        let (snapshot, mut definitions) = (transaction.map_err(io_context("the dump"))?, Vec::new());
        self.start_without_stdin(invocation)?
            .read_to_end(&mut definitions)
            .map_err(io_context("the dump"))?;
        Ok(Box::new(snapshot.insert_rows(definitions).map_err(io_context("the dump"))?))
    }

    /// Dumps the tables of all databases, and returns what each contains.
    fn dump_tables(
        &self,
        environment: &DumpEnvironment<'_>,
        schemas: &[MysqlSchema],
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<BTreeMap<String, DumpMetadata>, ContributeError> {
        let output = self.stream_tables(environment, schemas, attachment, sink)?;
        let dump_error = io_context("the dump");
        let mut splitter = DumpSplitter::new(output).map_err(&dump_error)?;
        let preamble = std::mem::take(&mut splitter.preamble);
        let mut metadata_by_database: BTreeMap<String, DumpMetadata> = BTreeMap::new();
        while let Some(name) = splitter.next_database().map_err(&dump_error)? {
            let Some(schema) = schemas.iter().find(|schema| schema.name == name) else {
                return Err(ContributeError(format!(
                    "the dump contains a database {name:?} that was not requested"
                )));
            };
            let head = [&preamble[..], schema.character_set.as_bytes()].concat();
            let attached = attached_file(format!("{}.sql", file_name(&name)), "dump", &name);
            sink.put(attached, &mut head.chain(&mut splitter)).map_err(io_context(&name))?;
            metadata_by_database.insert(name, std::mem::take(&mut splitter.metadata));
        }
        let qualified_names = |pick: fn(&DumpMetadata) -> &BTreeSet<String>| -> Vec<String> {
            metadata_by_database
                .iter()
                .flat_map(|(name, its)| pick(its).iter().map(move |one| format!("{name}.{one}")))
                .collect()
        };
        let description = "these tables store their rows elsewhere, so only their definitions are dumped";
        caveats::record(attachment, sink, description, &qualified_names(|its| &its.indirect));
        let description =
            "the history of these tables cannot be loaded, so only their current rows are dumped";
        caveats::record(attachment, sink, description, &qualified_names(|its| &its.missing_history));
        hazards::report_name_collisions(schemas, &metadata_by_database, sink);
        let options = JobOptions::of(&self.spec.server.options);
        hazards::record_ignored(schemas, &metadata_by_database, &options, attachment);
        for (name, metadata) in &metadata_by_database {
            metadata.unsaved.record_in(attachment, name, options.tables_after("ignore-table-data", name));
        }
        attachment.position = parse_position(&preamble, &splitter.tail);
        match schemas.iter().find(|schema| !metadata_by_database.contains_key(&schema.name)) {
            Some(schema) => {
                Err(ContributeError(format!("the dump is missing the database {:?}", schema.name)))
            }
            None => Ok(metadata_by_database),
        }
    }

    /// Dumps views, routines, triggers and events of one database.
    fn dump_stored_programs(
        &self,
        environment: &DumpEnvironment<'_>,
        schema: &MysqlSchema,
        defaults: &str,
        attachment: &Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        // mysqldump inspects every view, whatever it is dumping, and fails at the first broken view.
        let ignore_options = schema.broken_objects().map(|name| ignore_table_option(schema, name));
        // The dump would otherwise claim transactions that the target server has not seen.
        let extra_options = ignore_options
            .chain((!environment.has_mariadb_tools).then(|| "--set-gtid-purged=OFF".to_owned()));
        let common_options: Vec<String> = extra_options.chain(["--no-tablespaces".into()]).collect();
        let common_options = || common_options.iter().map(String::as_str);
        let program_options =
            ["--no-data", "--no-create-info", "--no-create-db", "--add-drop-trigger"].into_iter();
        let option = |kind| {
            format!(
                "--{}{kind}",
                if privileges::was_hidden(attachment, &schema.name, kind) { "skip-" } else { "" }
            )
        };
        let kinds = ["routines", "triggers", "events"].map(option);
        let program_options = program_options.chain(kinds.iter().map(String::as_str)).chain(common_options());
        // Read to its end first: it could wait behind a statement that waits for the dump of the views.
        let (what, mut programs) =
            (format!("views, routines, triggers and events of {}", schema.name), Vec::new());
        let mut output = self.start_without_stdin(
            self.dump_invocation(environment, program_options.chain([schema.name.as_str()])),
        )?;
        output.read_to_end(&mut programs).map_err(io_context(&what))?;
        let attached =
            attached_file(format!("{}.programs.sql", file_name(&schema.name)), "programs", &schema.name);
        let head = [schema.character_set.as_str(), schema.properties.as_str(), defaults].concat();
        let mut text = head.as_bytes().chain(programs.as_slice());
        // Views come last, because they may call functions.
        let result = if schema.views.is_empty() {
            sink.put(attached, &mut text)
        } else {
            let args =
                ["--no-data", "--skip-triggers"].into_iter().chain(common_options()).chain([&*schema.name]);
            let args = args.chain(schema.views.iter().map(String::as_str));
            let views = self.start_without_stdin(self.dump_invocation(environment, args))?;
            sink.put(attached, &mut text.chain(views))
        };
        result.map(drop).map_err(io_context(what))
    }

    pub(super) fn dump_mysql(
        &self,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        let (dumpers, clients) = tool_names(self.spec.engine);
        let (dump, tool_version) = self.first_available(dumpers)?;
        let (client, _) = self.first_available(clients)?;
        let has_mariadb_tools = tool_version.contains("MariaDB");
        attachment.tool = Some(tool_version);
        JobOptions::of(&self.spec.server.options).record_in(attachment);
        let facts = self.query_rows(client, "SELECT VERSION(), @@log_bin, @@datadir")?;
        let [version, log_bin, directory] = facts.first().map(Vec::as_slice).unwrap_or_default() else {
            return Err(ContributeError(format!("unexpected output from {client}: {facts:?}")));
        };
        attachment.version = Some(version.clone());
        attachment.details.insert("data_directory".into(), directory.trim_end_matches('/').to_owned());
        let mut environment = DumpEnvironment { dump, client, version, has_binlog: false, has_mariadb_tools };
        let mut schemas = self.schemas(client, sink)?;
        self.check_privileges(client, version, &schemas, attachment, sink)?;
        let has_users = self.spec.globals && self.may_read_users(client);
        if self.spec.globals && !has_users {
            let omitted = ["users and grants (`globals = false` silences this warning)".to_owned()];
            caveats::record(
                attachment,
                sink,
                "the job's account may not read the database mysql, so the dump lacks",
                &omitted,
            );
        }
        if has_users {
            let id = self.query_rows(client, origin::server_id_query(environment.is_mariadb()));
            attachment
                .details
                .extend(id.ok().map(|rows| (origin::SERVER_ID_KEY.to_owned(), rows.concat().concat())));
            let run = self.query_rows(client, origin::RUN_QUERY).ok().and_then(origin::parse_run);
            attachment
                .details
                .extend(run.and_then(|run| Some((RUN_KEY.to_owned(), serde_json::to_string(&run).ok()?))));
            self.dump_users(&environment, attachment, sink).map_err(|error| {
                let hint =
                    "dumping users needs an account that can read them; set `globals = false` to skip them";
                ContributeError(format!("{error} ({hint})"))
            })?;
        }
        if schemas.is_empty() {
            attachment.details.insert(EMPTY_KEY.into(), "true".into());
            sink.warn(&format!("database {}: the server has only system databases", self.spec.name));
            return Ok(());
        }
        self.classify_tables(client, &mut schemas, sink)?;
        self.record_read_only(client, &schemas, attachment, sink)?;
        environment.has_binlog =
            log_bin == "1" && (environment.is_mariadb() || self.may_read_binlog_position(client)?);
        let contents = self.dump_tables(&environment, &schemas, attachment, sink)?;
        self.record_dependent_views(client, &schemas, attachment, sink)?;
        let mut manifest = DumpManifest::of(attachment);
        for schema in &schemas {
            let contents = &contents[&schema.name];
            self.dump_stored_programs(&environment, schema, &contents.defaults, attachment, sink)?;
            let (name, file) = (quoted(&schema.name), file_name(&schema.name));
            manifest.restore.push(format!("{client} -e 'CREATE DATABASE {name}'"));
            manifest.restore.push(format!("{client} {:?} < {file:?}.sql", schema.name));
            let count = |(table, rows): (&String, &u64)| {
                let history = if contents.with_history.contains(table) { " FOR SYSTEM_TIME ALL" } else { "" };
                (format!("SELECT COUNT(*) FROM {}{history}", quoted(table)), rows.to_string())
            };
            // Also compare the table count, so that a database without tables is still verified.
            let tables = (MYSQL_TABLE_COUNT_QUERY.to_owned(), contents.rows.len().to_string());
            let direct_tables = contents.rows.iter().filter(|(table, _)| !contents.indirect.contains(*table));
            let expect = if self.spec.verify {
                direct_tables.map(count).chain([tables]).collect()
            } else {
                BTreeMap::new()
            };
            let file = format!("{file}.sql");
            manifest.databases.push(DatabaseEntry {
                name: schema.name.clone(),
                file,
                expect,
                ..DatabaseEntry::default()
            });
        }
        if has_users {
            manifest.restore.push(format!("{client} --force < users.sql"));
        }
        for schema in &schemas {
            let file = file_name(&schema.name);
            manifest.restore.push(format!("{client} {:?} < {file:?}.programs.sql", schema.name));
        }
        manifest.put(sink)
    }
}

fn ignore_table_option(schema: &MysqlSchema, table: &str) -> String {
    format!("--ignore-table={}.{table}", schema.name)
}

/// The values in a line that the client prints.
fn fields(line: &str) -> Vec<String> {
    line.split('\t').map(|value| String::from_utf8_lossy(&unescape(value.as_bytes())).into_owned()).collect()
}

/// Quotes `text` as an SQL literal.
fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}

/// The possible names of the dump program and of the client.
fn tool_names(engine: DatabaseEngine) -> (&'static [&'static str], &'static [&'static str]) {
    match engine {
        DatabaseEngine::Mysql => (&["mysqldump"], &["mysql"]),
        _ => (&["mariadb-dump", "mysqldump"], &["mariadb", "mysql"]),
    }
}

/// Builds an invocation of the client that prints plain, tab-separated rows.
fn client_invocation(server: &ServerConnection, client: &str) -> Invocation {
    server_invocation(server, client, &["--batch", "--skip-column-names", "--default-character-set=utf8mb4"])
}

/// The GTID and binary log position recorded in a dump, where present.
fn parse_position(head: &[u8], tail: &[u8]) -> Option<String> {
    let (head, tail) = (String::from_utf8_lossy(head), String::from_utf8_lossy(tail));
    let value_after = |text: &str, mark: &str| {
        let rest = text.split_once(mark)?.1.trim_start_matches(['=', ' ', '\'']);
        let end = rest.find(['\'', ';', ',']).unwrap_or(rest.len());
        Some(rest[..end].replace('\n', "")).filter(|text| !text.is_empty())
    };
    let first_value = |marks: &[&str]| {
        marks.iter().find_map(|mark| value_after(&head, mark).or_else(|| value_after(&tail, mark)))
    };
    let gtid = first_value(&["gtid_slave_pos", "GTID_PURGED=/*!80000 '+'*/", "GTID_PURGED"]);
    let log = first_value(&["MASTER_LOG_FILE", "SOURCE_LOG_FILE"])
        .zip(first_value(&["MASTER_LOG_POS", "SOURCE_LOG_POS"]));
    match (gtid, log) {
        (None, None) => None,
        (gtid, log) => {
            let log = log.map(|(file, at)| format!("{file}:{at}"));
            let parts = [gtid.map(|gtid| format!("GTID {gtid}")), log];
            Some(parts.into_iter().flatten().collect::<Vec<_>>().join(", "))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dump_tells_its_position_as_mariadb_and_as_mysql_write_it() {
        let head = b"-- x\n-- CHANGE MASTER TO MASTER_LOG_FILE='bin.000001', MASTER_LOG_POS=1645;\n";
        let tail = b"--\n-- SET GLOBAL gtid_slave_pos='0-1-8';\n-- Dump completed";
        assert_eq!(parse_position(head, tail).as_deref(), Some("GTID 0-1-8, bin.000001:1645"));
        let mysql = b"/* SET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ '3E11FA47-71CA:1-5,\nA:1';*/\n\
            -- CHANGE REPLICATION SOURCE TO SOURCE_LOG_FILE='binlog.000002', SOURCE_LOG_POS=157;\n";
        assert_eq!(parse_position(mysql, b"").as_deref(), Some("GTID 3E11FA47-71CA:1-5, binlog.000002:157"));
        assert_eq!(parse_position(b"-- MariaDB dump", b""), None);
    }

    #[test]
    fn values_are_what_they_were_before_the_client_escaped_them() {
        assert_eq!(fields(r"a\\b\tc\nd\0\\n"), ["a\\b\tc\nd\0\\n"]);
    }

    #[test]
    fn the_file_of_credentials_comes_first_and_no_password_is_an_argument() {
        let server = ServerConnection {
            credentials_file: Some("/etc/my.cnf".into()),
            password: Some(engine::base::secret::SecretText::new("hunter2".into())),
            user: Some("backup".into()),
            ..ServerConnection::default()
        };
        let shown = client_invocation(&server, "mariadb").display();
        assert!(shown.contains(" mariadb --defaults-extra-file=/etc/my.cnf --user=backup"), "{shown}");
        assert!(!shown.contains("hunter2"));
    }
}
