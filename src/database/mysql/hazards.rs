//! Inspects the tables before a dump, for anything that would fail the dump or not be restored faithfully.

use std::collections::BTreeMap;
use std::time::Duration;

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};

use crate::caveats;
use crate::client::DumpSource;
use crate::mysql::connection::JobOptions;
use crate::mysql::schema::MysqlSchema;
use crate::mysql::split::DumpMetadata;
use crate::mysql::table::{is_indirect, quoted};
use crate::mysql::{client_invocation, fields, literal};
use crate::spec::is_temporary;

/// Time limit for opening every table, which waits for locks as the dump itself would.
const PROBE_TIMEOUT: Duration = Duration::from_secs(6 * 3600);
/// The server's error for a table that has been dropped since it was listed.
const NO_SUCH_TABLE: &str = "1146";

/// Columns whose values the dump program changes, as `database.table (column)`.
#[derive(Default)]
pub(crate) struct LossyColumns {
    /// Of type `FLOAT`.
    pub rounded: Vec<String>,
    /// In a character set that does not survive a round trip through UTF-8.
    pub converted: Vec<String>,
    /// Whether some history is ordered by transaction ids, which makes the program refuse all history.
    pub has_transaction_history: bool,
}

impl LossyColumns {
    pub(crate) fn has_any(&self) -> bool {
        self.has_transaction_history || !self.rounded.is_empty() || !self.converted.is_empty()
    }
}

/// The names of `schemas` as a list in SQL.
pub(super) fn list(schemas: &[MysqlSchema]) -> String {
    schemas.iter().map(|schema| literal(&schema.name)).collect::<Vec<_>>().join(", ")
}

/// The text before and after a table's name in an omission message. Stored dumps have no other record of omitted
/// tables.
const OMISSION_AFFIXES: (&str, &str) = ("the table ", " is not dumped, because ");

fn omission_message(table: &str, reason: &str) -> String {
    [OMISSION_AFFIXES.0, table, OMISSION_AFFIXES.1, reason].concat()
}

/// The key prefix of the detail with the tables of a database that the job's options have left out, one on each line.
const IGNORED_KEY_PREFIX: &str = "ignored in ";

pub(super) fn record_ignored(
    schemas: &[MysqlSchema],
    dumped: &BTreeMap<String, DumpMetadata>,
    options: &JobOptions,
    attachment: &mut Attachment,
) {
    for (schema, dumped) in schemas.iter().filter_map(|schema| Some((schema, dumped.get(&schema.name)?))) {
        // A table that the options name may be created only later.
        let mut later = options.tables_after("ignore-table", &schema.name);
        later.retain(|name| !schema.ignored.contains(name) && schema.excluded().all(|other| other != name));
        let tables = schema.tables.iter().chain(&schema.ignored).chain(&later).map(String::as_str);
        let missing: Vec<&str> = tables.filter(|table| !dumped.rows.contains_key(*table)).collect();
        attachment.details.extend(
            (!missing.is_empty())
                .then(|| (format!("{IGNORED_KEY_PREFIX}{}", schema.name), missing.join("\n"))),
        );
    }
}

pub(crate) fn has_ignored_tables(dump: &Attachment) -> bool {
    dump.details.keys().any(|key| key.starts_with(IGNORED_KEY_PREFIX))
}

/// The tables of `database` that its backup has not dumped.
pub(crate) fn omitted_tables<'a>(dump: &'a Attachment, database: &'a str) -> impl Iterator<Item = &'a str> {
    let ignored =
        dump.details.get(&format!("{IGNORED_KEY_PREFIX}{database}")).into_iter().flat_map(|all| all.lines());
    dump.omissions
        .iter()
        .filter_map(move |text| {
            text.strip_prefix(OMISSION_AFFIXES.0)?
                .split_once(OMISSION_AFFIXES.1)?
                .0
                .strip_prefix(database)?
                .strip_prefix('.')
        })
        .chain(ignored)
}

/// Names the tables that `dumped` lacks because something with nearly their name was left out: the dump program
/// compares names without case, and perhaps without accents. Other missing tables were dropped meanwhile, or are
/// left out by an option file.
pub(super) fn report_name_collisions(
    schemas: &[MysqlSchema],
    dumped: &BTreeMap<String, DumpMetadata>,
    sink: &mut dyn AttachmentSink,
) {
    let is_similar = |one: &str, other: &str| {
        one.chars().count() == other.chars().count()
            && one
                .chars()
                .zip(other.chars())
                .all(|(a, b)| a.eq_ignore_ascii_case(&b) || !a.is_ascii() || !b.is_ascii())
    };
    let excluded: Vec<String> =
        schemas.iter().flat_map(|it| it.excluded().map(move |name| format!("{}.{name}", it.name))).collect();
    for schema in schemas {
        let is_missing = |table: &&String| {
            !schema.unreadable.contains(table)
                && dumped.get(&schema.name).is_some_and(|it| !it.rows.contains_key(*table))
        };
        for table in schema.tables.iter().filter(is_missing).map(|table| format!("{}.{table}", schema.name)) {
            if let Some(similar) = excluded.iter().find(|name| is_similar(name, &table)) {
                sink.report_omission(&omission_message(
                    &table,
                    &format!("the dump program confuses it with {similar}; rename one of them"),
                ));
            }
        }
    }
}

impl DumpSource {
    /// Sets aside the tables that the server cannot read, so that they do not stop the dump of the others.
    pub(super) fn classify_tables(
        &self,
        client: &str,
        schemas: &mut [MysqlSchema],
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        let query = "SELECT table_schema, table_name, engine FROM information_schema.tables \
             WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') AND table_schema IN";
        let listed = self.query_rows(client, &format!("{query} ({}) ORDER BY 1, 2", list(schemas)))?;
        let is_ignored = |row: &[String]| {
            let name = format!("{}.{}", row[0], row[1]);
            self.spec.server.options.iter().any(|it| it.rsplit('=').next() == Some(name.as_str()))
        };
        for schema in schemas.iter_mut() {
            let schema_rows = listed.iter().filter(|row| row.len() == 3 && row[0] == schema.name);
            schema.ignored =
                schema_rows.clone().filter(|row| is_ignored(row)).map(|row| row[1].clone()).collect();
            (schema.temporary, schema.tables) = schema_rows
                .filter(|row| !is_ignored(row))
                .map(|row| row[1].clone())
                .partition(|name| is_temporary(name));
        }
        let is_read = |row: &&Vec<String>| row.len() == 3 && !is_indirect(&row[2]) && !is_ignored(row);
        let probe = |row: &Vec<String>| {
            let names = format!("{}, {}", literal(&row[0]), literal(&row[1]));
            format!(
                "SELECT {names}; SELECT 1 FROM {}.{} LIMIT 1; SHOW ERRORS;\n",
                quoted(&row[0]),
                quoted(&row[1])
            )
        };
        let probes: String = listed.iter().filter(is_read).map(probe).collect();
        let mut invocation = client_invocation(&self.spec.server, client);
        invocation.arguments.push("--force".into());
        let output =
            self.output_of(invocation.with_timeout(self.spec.timeout.unwrap_or(PROBE_TIMEOUT)), &probes)?;
        let mut probed = None;
        for row in output.lines().map(fields) {
            match &row[..] {
                [database, table] => probed = Some((database.clone(), table.clone())),
                [_, code, why] if code != NO_SUCH_TABLE => {
                    let Some((database, table)) = probed.take() else { continue };
                    let Some(schema) = schemas.iter_mut().find(|it| it.name == database) else { continue };
                    sink.report_omission(&omission_message(
                        &format!("{database}.{table}"),
                        &format!("it cannot be read: {why}"),
                    ));
                    schema.unreadable.push(table);
                }
                _ => {}
            }
        }
        Ok(())
    }

    pub(super) fn lossy_columns(
        &self,
        client: &str,
        schemas: &[MysqlSchema],
    ) -> Result<LossyColumns, ContributeError> {
        let query = "SELECT table_schema, table_name, column_name, data_type FROM information_schema.columns \
             WHERE (data_type = 'float' AND column_type NOT LIKE '%(%' \
             OR character_set_name NOT IN ('utf8', 'utf8mb3', 'utf8mb4', 'latin1', 'binary') \
             /*M!100304 OR data_type = 'bigint' AND generation_expression = 'ROW START' */) \
             AND table_schema IN";
        let mut lossy = LossyColumns::default();
        for row in self.query_rows(client, &format!("{query} ({}) ORDER BY 1, 2, 3", list(schemas)))? {
            let [database, table, column, kind] = &row[..] else { continue };
            let is_dumped =
                |schema: &MysqlSchema| schema.name == *database && schema.excluded().all(|it| it != table);
            match kind.as_str() {
                _ if !schemas.iter().any(is_dumped) => {}
                "bigint" => lossy.has_transaction_history = true,
                "float" => lossy.rounded.push(format!("{database}.{table} ({column})")),
                _ => lossy.converted.push(format!("{database}.{table} ({column})")),
            }
        }
        Ok(lossy)
    }

    /// The generated columns, as `database.table (column)`.
    pub(super) fn generated_columns(
        &self,
        client: &str,
        schemas: &[MysqlSchema],
    ) -> Result<Vec<String>, ContributeError> {
        let query = "SELECT CONCAT(table_schema, '.', table_name, ' (', column_name, ')') FROM information_schema.columns \
             WHERE extra LIKE '% GENERATED%' AND table_schema IN";
        Ok(self.query_rows(client, &format!("{query} ({}) ORDER BY 1", list(schemas)))?.concat())
    }

    /// Names MySQL's read-only databases. A load that restored the flag could not be repeated or replaced.
    pub(super) fn record_read_only(
        &self,
        client: &str,
        schemas: &[MysqlSchema],
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        let query = "SELECT '' FROM DUAL WHERE FALSE /*!80022 UNION SELECT schema_name \
             FROM information_schema.schemata_extensions WHERE options LIKE '%READ ONLY=1%' */";
        let mut names = self.query_rows(client, query)?.concat();
        names.retain(|name| schemas.iter().any(|schema| schema.name == *name));
        caveats::record(
            attachment,
            sink,
            "these databases are read-only, but are restored as writable",
            &names,
        );
        Ok(())
    }
}
