//! What a backup finds out about a PostgreSQL database besides its dump: counts, checksums and caveats.
//!
//! All of it is read in the transaction whose snapshot `pg_dump` uses. The checksums take a second reading of
//! every table, which runs beside `pg_dump`; `verify = false` saves that work.
//!
//! The server cannot see that one of our sessions waits for another. If ours held a lock first, `pg_dump` could
//! wait behind a TRUNCATE that waits for it, for ever, and the application with both. So `pg_dump` takes its locks
//! first, and ours never waits for one.

use std::collections::BTreeMap;
use std::io::{self, BufReader, Read};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};
use machine::action::checksums::{self, DatabaseChecksums};

use crate::caveats;
use crate::client::io_context;
use crate::manifest::DatabaseEntry;
use crate::postgres::session::PsqlSession;

/// Counts PostgreSQL's tables, excluding temporary tables and those owned by extensions.
pub(crate) const POSTGRES_TABLE_COUNT_QUERY: &str = "SELECT count(*) FROM pg_class c \
    WHERE relkind IN ('r', 'p') AND relpersistence <> 't' \
    AND relnamespace::regnamespace::text NOT IN ('pg_catalog', 'information_schema') \
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.objid = c.oid AND d.deptype = 'e')";

/// `pg_dump` options that choose objects, and thereby leave out large objects unless those are asked for.
const SELECTING_OPTIONS: [&str; 7] = ["--table", "--schema", "--extension", "-t", "-n", "-s", "-e"];
const NO_LARGE_OBJECTS_OPTIONS: [&str; 3] = ["--no-large", "--no-blobs", "-B"];
const LARGE_OBJECTS_OPTIONS: [&str; 3] = ["--large-objects", "--blobs", "-b"];
/// Other options that leave out tables or rows, or that write values in another way.
const ALTERING_OPTIONS: [&str; 13] = [
    "--exclude-",
    "--section",
    "--filter",
    "--no-unlogged",
    "--no-data",
    "--statistics-only",
    "--enable-row-security",
    "--role",
    "--encoding",
    "--extra-float",
    "-T",
    "-N",
    "-E",
];

/// The ordinary tables that a dump has rows of, after `SELECT`. The privileges on one that was dropped since the
/// snapshot are NULL.
const TABLES_FROM_CLAUSE: &str = "FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
    WHERE c.relkind = 'r' AND c.relpersistence <> 't' \
    AND (c.relpersistence = 'p' OR NOT pg_is_in_recovery()) AND n.nspname <> 'information_schema' \
    AND left(n.nspname, 3) <> 'pg_' AND has_schema_privilege(n.oid, 'USAGE') IS NOT FALSE \
    AND has_table_privilege(c.oid, 'SELECT') IS NOT FALSE \
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.objid = c.oid AND d.deptype = 'e')";
/// The manifest is UTF-8, so a table whose name may not be UTF-8 is recorded only by its checksum.
const HAS_PLAIN_NAME: &str = "AND (getdatabaseencoding() = 'UTF8' OR nspname || relname !~ '[^[:ascii:]]')";
/// Rows that are hash-partitioned by an enum end up in different partitions after a load.
const KEEPS_ITS_ROWS: &str = "AND NOT EXISTS (SELECT FROM pg_partition_ancestors(c.oid) \
    JOIN pg_partitioned_table ON partrelid = relid JOIN pg_opclass o ON o.oid = ANY (partclass) \
    WHERE partstrat = 'h' AND opcname = 'enum_ops')";

const LARGE_OBJECTS_CAVEAT: (&str, &str) = (
    "the `options` exclude the large objects of these databases from the dump",
    "SELECT current_database() WHERE EXISTS (SELECT FROM pg_largeobject_metadata)",
);
/// What a restore does not reproduce exactly, each with the query that lists the affected objects.
const CAVEATS: [(&str, &str); 4] = [
    (
        "these tables or materialized views use a function that needs a search path, so a restore may not load them \
         completely (test it with `lifeboat drill`; see `lifeboat man postgres`)",
        include_str!("unqualified.sql"),
    ),
    (
        "these subscriptions are restored disabled (see `lifeboat man postgres`)",
        "SELECT format('%I in %I', subname, datname) FROM pg_subscription JOIN pg_database d \
         ON d.oid = subdbid WHERE subenabled AND datname = current_database() ORDER BY 1",
    ),
    (
        "these materialized views are filled from foreign tables, and stay empty if a restore cannot reach those tables",
        "WITH RECURSIVE far(oid) AS (SELECT oid FROM pg_class WHERE relkind = 'f' UNION SELECT ev_class FROM far \
         JOIN pg_depend ON refobjid = far.oid JOIN pg_rewrite r ON r.oid = objid AND classid = r.tableoid) \
         SELECT format('%I in %I', relname, current_database()) FROM far JOIN pg_class c ON c.oid = far.oid \
         WHERE relkind = 'm' AND relispopulated ORDER BY 1",
    ),
    (
        "the `money` values in these databases can be loaded only by a server with the same lc_monetary",
        "SELECT format('%I (%s)', current_database(), current_setting('lc_monetary')) \
         WHERE (-1234.5)::money::text <> '-$1,234.50' AND EXISTS (SELECT FROM pg_attribute \
         WHERE atttypid IN ('money'::regtype, 'money[]'::regtype) AND attrelid >= 16384)",
    ),
];

fn has_any(options: &[String], prefixes: &[&str]) -> bool {
    options.iter().any(|word| prefixes.iter().any(|start| word.starts_with(start)))
}

/// True if a dump with these `options` has every row, as the server prints it by default.
pub(super) fn dumps_all_rows(options: &[String]) -> bool {
    !has_any(options, &[&SELECTING_OPTIONS[..], &NO_LARGE_OBJECTS_OPTIONS, &ALTERING_OPTIONS].concat())
}

/// The detail of a dump that may lack tables, their rows, or large objects.
pub(crate) const SELECTIVE_KEY: &str = "is_selective";
/// The key prefix of the detail with the tables of a database of which row security may have hidden rows, one on each line.
pub(crate) const PARTIAL_KEY_PREFIX: &str = "partial tables in ";

/// The options of `pg_dump` that leave out no table, row or large object, row security aside.
const COMPLETE_OPTIONS: &str = "attribute-inserts blobs clean column-inserts compress create disable-dollar-quoting \
    disable-triggers enable-row-security encoding extra-float-digits host if-exists include-foreign-data inserts jobs \
    large-objects load-via-partition-root lock-wait-timeout no-acl no-comments no-owner no-password no-policies no-privileges \
    no-publications no-security-labels no-statistics no-subscriptions no-sync no-table-access-method no-tablespaces \
    no-toast-compression on-conflict-do-nothing port quote-all-identifiers restrict-key role rows-per-insert \
    serializable-deferrable statistics strict-names superuser sync-method use-set-session-authorization username verbose";
/// Their short forms: those without a value, and those with one.
const COMPLETE_FLAGS: [&str; 2] = ["bcCOvwx", "EhjpSUZ"];

/// True unless all `options` are known to leave nothing out.
pub(super) fn is_selective(options: &[String]) -> bool {
    options.iter().any(|word| match (word.strip_prefix("--"), word.strip_prefix('-')) {
        (Some(long), _) => !COMPLETE_OPTIONS.split(' ').any(|name| long.split('=').next() == Some(name)),
        (_, Some(flags)) => flags
            .chars()
            .find(|flag| !COMPLETE_FLAGS[0].contains(*flag))
            .is_some_and(|flag| !COMPLETE_FLAGS[1].contains(flag)),
        _ => false,
    })
}

/// Whether `dump` may lack tables, their rows, or large objects. Earlier releases noted the last only as a caveat.
pub(super) fn is_selective_dump(dump: &Attachment) -> bool {
    dump.details.contains_key(SELECTIVE_KEY)
        || caveats::list(dump).any(|text| text.contains(LARGE_OBJECTS_CAVEAT.0))
}

/// Records in `dump` the rows of `database` that `pg_dump` cannot read: those behind row security, and a standby's unlogged ones.
pub(super) fn record_unread_rows(
    (session, database): (&mut PsqlSession, &str),
    options: &[String],
    dump: &mut Attachment,
) -> Result<(), ContributeError> {
    if session
        .query("SELECT pg_is_in_recovery() AND EXISTS (SELECT FROM pg_class WHERE relpersistence = 'u')")?
        == "t"
    {
        dump.details.insert(SELECTIVE_KEY.into(), "true".into());
    }
    if has_any(options, &["--ena"]) {
        let is_active =
            if has_any(options, &["--rol"]) { "relrowsecurity" } else { "row_security_active(c.oid)" };
        let names = session.query(&format!(
            "SELECT format('%I.%I', nspname, relname) {TABLES_FROM_CLAUSE} AND {is_active} ORDER BY 1"
        ))?;
        dump.details.extend((!names.is_empty()).then(|| (format!("{PARTIAL_KEY_PREFIX}{database}"), names)));
    }
    Ok(())
}

/// Statements for `psql` that print a database's data as `contents::postgres` reads them; see the file.
pub(crate) fn contents_query(use_alternate_format: bool, with_sequences: bool) -> String {
    let lines: Vec<&str> =
        include_str!("contents.sql").lines().filter(|line| !line.starts_with("--")).collect();
    // Scripts that need only part of the data replace the first line.
    let variables = "\\set parts 1 \\set part 0 \\set chosen true \\set whole true";
    format!(
        "{variables}\n\\set again {use_alternate_format}\n\\set sequences {with_sequences}\n{}\n",
        lines.join("\n")
    )
}

/// Locks the tables, so that no TRUNCATE comes between the two readings; false if that would mean waiting.
pub(super) fn lock_tables(session: &mut PsqlSession) -> Result<bool, ContributeError> {
    session.query("SAVEPOINT unlocked")?;
    let table_list = "string_agg('ONLY ' || c.oid::regclass, ', ')";
    let locked = session.try_query(&format!(
        "SELECT 'LOCK ' || {table_list} || ' IN ACCESS SHARE MODE NOWAIT' {TABLES_FROM_CLAUSE} \\gexec"
    ));
    let is_locked = locked?.is_some();
    if !is_locked {
        session.query("ROLLBACK TO unlocked")?;
    }
    Ok(is_locked)
}

/// The tables that were truncated, rewritten, renamed or dropped since the transaction's snapshot.
pub(super) fn rewritten_tables(session: &mut PsqlSession) -> Result<Vec<String>, ContributeError> {
    // `pg_dump` finds tables in the snapshot's catalogue, but reads whatever has their names now.
    let differs = "AND relfilenode IS DISTINCT FROM pg_relation_filenode(to_regclass(format('%I.%I', nspname, relname)))";
    let names = session.query(&format!(
        "SELECT format('%I.%I', nspname, relname) {TABLES_FROM_CLAUSE} {differs} ORDER BY 1"
    ))?;
    Ok(names.lines().map(str::to_owned).collect())
}

/// Runs `dump`, and meanwhile records in `database` what the server has. The session has the tables locked.
/// The inner error says why nothing was recorded; the dump is then stored, and the session is of no more use.
pub(super) fn dump_with_checksums(
    session: &mut PsqlSession,
    database: &mut DatabaseEntry,
    dump: impl FnOnce() -> Result<(), ContributeError>,
) -> Result<Result<(), ContributeError>, ContributeError> {
    let has_failed = AtomicBool::new(false);
    thread::scope(|scope| {
        let recorder = scope.spawn(|| record_checksums(session, database, &has_failed));
        let dump_result = dump();
        has_failed.store(dump_result.is_err(), Ordering::Relaxed);
        let record_result = recorder.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        dump_result.map(|()| record_result)
    })
}

fn record_checksums(
    session: &mut PsqlSession,
    database: &mut DatabaseEntry,
    has_failed: &AtomicBool,
) -> Result<(), ContributeError> {
    let (tables, count) = (tables(session)?, session.query(POSTGRES_TABLE_COUNT_QUERY)?);
    database.contents = checksums(session, has_failed).map_err(io_context("reading its tables"))?;
    // Also compare the table count, so that a database without tables is still verified.
    database.expect = BTreeMap::from([(POSTGRES_TABLE_COUNT_QUERY.to_owned(), count)]);
    for (schema, name, quoted) in tables {
        let sum = database
            .contents
            .tables
            .get(&checksums::postgres::qualified_name(schema.as_bytes(), name.as_bytes()));
        database
            .expect
            .extend(sum.map(|sum| (format!("SELECT count(*) FROM ONLY {quoted}"), sum.rows.to_string())));
    }
    Ok(())
}

/// The tables whose rows a restore can count: schema, name, and both as SQL.
fn tables(session: &mut PsqlSession) -> Result<Vec<(String, String, String)>, ContributeError> {
    let has_partition_ancestors =
        session.query("SELECT current_setting('server_version_num')::int >= 120000")? == "t";
    let list = session.query(&format!(
        "SELECT coalesce(json_agg(json_build_array(nspname, relname, format('%I.%I', nspname, relname))), \
         '[]'::json)::text {TABLES_FROM_CLAUSE} {HAS_PLAIN_NAME} {}",
        if has_partition_ancestors { KEEPS_ITS_ROWS } else { "" }
    ))?;
    serde_json::from_str(&list)
        .map_err(|error| ContributeError(format!("unexpected output from psql: {error}")))
}

/// Sequences are left out, because they advance regardless of the snapshot.
fn checksums(session: &mut PsqlSession, has_failed: &AtomicBool) -> io::Result<DatabaseChecksums> {
    session.child.send(&contents_query(false, false))?;
    let output = AbortableReader { inner: &mut session.child, has_failed };
    checksums::postgres::read(&mut BufReader::with_capacity(64 << 10, output))
}

/// A reader that returns EOF once the dump has failed.
struct AbortableReader<'a, R> {
    inner: R,
    has_failed: &'a AtomicBool,
}

impl<R: Read> Read for AbortableReader<'_, R> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        if self.has_failed.load(Ordering::Relaxed) { Ok(0) } else { self.inner.read(buf) }
    }
}

/// The caveats of a server's databases: each sentence, with the objects that it is about.
#[derive(Default)]
pub(super) struct PgCaveats(BTreeMap<&'static str, Vec<String>>);

impl PgCaveats {
    pub(super) fn collect(
        &mut self,
        session: &mut PsqlSession,
        options: &[String],
    ) -> Result<(), ContributeError> {
        let omits_large_objects = has_any(options, &NO_LARGE_OBJECTS_OPTIONS)
            || has_any(options, &SELECTING_OPTIONS) && !has_any(options, &LARGE_OBJECTS_OPTIONS);
        for (description, query) in
            CAVEATS.into_iter().chain(omits_large_objects.then_some(LARGE_OBJECTS_CAVEAT))
        {
            self.0.entry(description).or_default().extend(session.query(query)?.lines().map(str::to_owned));
        }
        Ok(())
    }

    pub(super) fn record(self, attachment: &mut Attachment, sink: &mut dyn AttachmentSink) {
        self.0.into_iter().for_each(|(what, names)| caveats::record(attachment, sink, what, &names));
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_option_is_selective_unless_it_is_known_to_leave_nothing_out() {
        let is_selective =
            |words: &str| super::is_selective(&Vec::from_iter(words.split(' ').map(str::to_owned)));
        for words in
            ["--exclude-table-data log", "--exclude-table-d=log", "-Os", "-B", "--section=pre-data", "--new"]
        {
            assert!(is_selective(words), "{words}");
        }
        assert!(!is_selective("--no-owner -Ox -Etest --lock-wait-timeout 5s --role=saver"));
    }
}
