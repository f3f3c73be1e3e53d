//! Checks a restored SQLite file for damage, with the SQLite that is built into the program.
//!
//! `quick_check` reads every page. Unlike `integrity_check`, it needs none of the functions by which an application computes
//! its indexes. The file is opened as its application would open it, so its journal or WAL is applied.

use std::fs::File;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use engine::base::check::CheckResult;
use engine::base::hex::percent_encode_except;
use engine::base::monitor::Interrupt;
use rusqlite::config::DbConfig;
use rusqlite::{Connection, ErrorCode, OpenFlags};

const HEADER: &[u8] = b"SQLite format 3\0";
/// Ends a journal that names a super-journal, which SQLite would open and delete wherever it is.
const JOURNAL_MAGIC: [u8; 8] = [0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7];
const EXTENSIONS: [&str; 5] = ["db", "db3", "s3db", "sqlite", "sqlite3"];
/// Applications keep a file under such a name after they have found it damaged.
const KNOWN_CORRUPT_NAMES: [&str; 4] = ["broken", "corrupt", "damaged", "malformed"];
const PAGE_MIN_BYTES: u64 = 512;
const PAGE_DEFAULT_BYTES: u16 = 4096;
/// Complaints of `quick_check` that depend on an application's own collations, tokenizers or history.
const BENIGN_FINDINGS: [&str; 3] = ["not in PRIMARY KEY order", "inverted index", "NULL value in"];

/// The result for the regular file `path` of `size_bytes`; `None` if it is not a SQLite database in use.
pub fn check(path: &Path, size_bytes: u64, interrupt: &Interrupt) -> Option<CheckResult> {
    let name = path.file_name()?.to_string_lossy().to_lowercase();
    let has_sqlite_extension =
        EXTENSIONS.iter().any(|extension| path.extension().is_some_and(|own| own == *extension));
    let has_whole_pages = size_bytes.is_multiple_of(PAGE_MIN_BYTES);
    if size_bytes == 0
        || !has_sqlite_extension && !has_whole_pages
        || KNOWN_CORRUPT_NAMES.iter().any(|word| name.contains(word))
    {
        return None;
    }
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) => return has_sqlite_extension.then(|| CheckResult::not_checked(error.to_string())),
    };
    if bytes_at::<16>(&file, 0).is_none_or(|start| start != HEADER) {
        return (has_sqlite_extension && has_btree_pages(&file))
            .then(|| CheckResult::failed("its header is overwritten"));
    }
    if has_super_journal(path) {
        return Some(CheckResult::not_checked("it was in a transaction with other databases"));
    }
    Some(result_of(path, OpenFlags::SQLITE_OPEN_READ_WRITE, interrupt))
}

/// The result for a dump at `path`. It has no journal or WAL, and none is created.
pub fn check_copy(path: &Path, interrupt: &Interrupt) -> CheckResult {
    let uri = format!("file:{}?immutable=1", percent_encode_except(path.as_os_str().as_bytes(), b"._-"));
    result_of(Path::new(&uri), OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_URI, interrupt)
}

fn result_of(path: &Path, flags: OpenFlags, interrupt: &Interrupt) -> CheckResult {
    match open(path, flags, interrupt).and_then(|database| first_damage(&database)) {
        Ok(damage) => damage.map_or(CheckResult::Passed, CheckResult::failed),
        Err(error) if is_damage(&error) => CheckResult::failed(error.to_string()),
        Err(error) => CheckResult::not_checked(error.to_string()),
    }
}

fn open(path: &Path, flags: OpenFlags, interrupt: &Interrupt) -> rusqlite::Result<Connection> {
    let mut database = Connection::open_with_flags(path, flags)?;
    database.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
    database.set_db_config(DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, false)?;
    // Do not checkpoint: services must start with the same WAL as after a rescue.
    database.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
    // An index cannot be opened without its collation, although the check does not compare by it.
    database.collation_needed(|database, name| database.create_collation(name, str::cmp))?;
    let interrupt = interrupt.clone();
    database.progress_handler(10_000, Some(move || interrupt.is_set()))?;
    database.execute_batch("PRAGMA cell_size_check = ON; PRAGMA ignore_check_constraints = ON")?;
    Ok(database)
}

fn first_damage(database: &Connection) -> rusqlite::Result<Option<String>> {
    let query_strings = |query: &str| -> rusqlite::Result<Vec<String>> {
        database.prepare(query)?.query_map([], |row| row.get(0))?.collect()
    };
    let damage_in = |scope: &str| {
        let findings = query_strings(&format!("PRAGMA quick_check({scope})"))?;
        let is_damage =
            |text: &String| text != "ok" && !BENIGN_FINDINGS.iter().any(|harmless| text.contains(harmless));
        let first_line = |text: String| text.lines().find(|line| !line.starts_with("***")).map(str::to_owned);
        Ok(findings.into_iter().find(is_damage).and_then(first_line))
    };
    match damage_in(&i32::MAX.to_string()) {
        Err(error) if !is_damage(&error) => {}
        result => return result,
    }
    // A virtual table needs its application's code, but keeps its data in ordinary tables.
    let tables =
        query_strings("SELECT quote(name) FROM sqlite_schema WHERE type = 'table' AND rootpage > 0")?;
    let results: Vec<rusqlite::Result<Option<String>>> =
        tables.iter().map(|table| damage_in(table)).collect();
    let severity = |result: &rusqlite::Result<Option<String>>| match result {
        Ok(None) => 0,
        Err(error) if !is_damage(error) => 1,
        _ => 2,
    };
    results.into_iter().max_by_key(severity).unwrap_or(Ok(None))
}

fn is_damage(error: &rusqlite::Error) -> bool {
    matches!(error.sqlite_error_code(), Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase))
}

/// Whether pages after the first begin as those of a b-tree do. Those of other engines and of encrypted files do not.
fn has_btree_pages(file: &File) -> bool {
    let page_headers: Vec<[u8; 8]> =
        (1..=16).map_while(|page| bytes_at(file, page * u64::from(PAGE_DEFAULT_BYTES))).collect();
    let is_btree = |start: &&[u8; 8]| {
        let number = |at: usize| u16::from_be_bytes([start[at], start[at + 1]]);
        let (free_block, cell_count, content_offset) = (number(1), number(3), number(5));
        [2, 5, 10, 13].contains(&start[0])
            && free_block < PAGE_DEFAULT_BYTES
            && cell_count < PAGE_DEFAULT_BYTES / 4
            && (8..=PAGE_DEFAULT_BYTES).contains(&content_offset)
    };
    page_headers.iter().filter(is_btree).count() * 4 > page_headers.len()
}

fn has_super_journal(path: &Path) -> bool {
    let mut journal = PathBuf::from(path).into_os_string();
    journal.push("-journal");
    let read_trailer = || {
        let size = std::fs::symlink_metadata(&journal).ok().filter(|found| found.is_file())?.len();
        bytes_at(&File::open(&journal).ok()?, size.checked_sub(8)?)
    };
    read_trailer() == Some(JOURNAL_MAGIC)
}

fn bytes_at<const N: usize>(file: &File, offset: u64) -> Option<[u8; N]> {
    let mut bytes = [0; N];
    file.read_exact_at(&mut bytes, offset).ok().map(|()| bytes)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const ROWS: &str = "CREATE TABLE t (v TEXT);
        WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000)
        INSERT INTO t SELECT hex(randomblob(50)) FROM n;";

    /// The result for a file called `name` that `sql` has made, after `harm`.
    fn result(name: &str, sql: &str, harm: impl Fn(&mut Vec<u8>)) -> Option<&'static str> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(name);
        let database = Connection::open(&path).unwrap();
        database.create_collation("backwards", |left, right| right.cmp(left)).unwrap();
        database.execute_batch(sql).unwrap();
        drop(database);
        let mut bytes = fs::read(&path).unwrap();
        harm(&mut bytes);
        fs::write(&path, &bytes).unwrap();
        check(&path, bytes.len() as u64, &Interrupt::default()).map(|result| result.label())
    }

    fn zero_page(number: usize) -> impl Fn(&mut Vec<u8>) {
        move |bytes| bytes[number * 4096..][..4096].fill(0)
    }

    #[test]
    fn damage_is_found_whatever_the_file_is_called_and_wherever_it_lies() {
        for name in ["app.db", "storage"] {
            assert_eq!(result(name, ROWS, |_| ()), Some("passed"));
            assert_eq!(result(name, ROWS, zero_page(20)), Some("failed"));
            assert_eq!(result(name, ROWS, |bytes| bytes.truncate(8 * 4096)), Some("failed"));
            assert_eq!(result(name, ROWS, |bytes| bytes[100..4096].fill(7)), Some("failed"));
        }
        assert_eq!(result("app.db", ROWS, zero_page(0)), Some("failed"));
    }

    #[test]
    fn an_application_s_own_collations_and_tokenizers_neither_cause_nor_hide_damage() {
        let collation = "CREATE INDEX i ON t (v COLLATE backwards);
            CREATE TABLE w (v TEXT COLLATE backwards PRIMARY KEY) WITHOUT ROWID; INSERT INTO w SELECT v FROM t;";
        let tokenizer =
            "CREATE VIRTUAL TABLE f USING fts5 (v, tokenize = porter); PRAGMA writable_schema = ON;
            UPDATE sqlite_schema SET sql = replace(sql, 'porter', 'its_own') WHERE name = 'f';";
        for sql in [collation, tokenizer].map(|more| [ROWS, more].concat()) {
            assert_eq!(result("app.db", &sql, |_| ()), Some("passed"), "{sql}");
            assert_eq!(result("app.db", &sql, zero_page(20)), Some("failed"), "{sql}");
        }
    }

    #[test]
    fn a_dump_is_checked_and_gets_no_file_beside_it() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a b?%41.lifeboat-restore");
        let result = || check_copy(&path, &Interrupt::default()).label();
        assert_eq!(result(), "not checked");
        Connection::open(&path)
            .unwrap()
            .execute_batch(&["PRAGMA journal_mode = wal;", ROWS].concat())
            .unwrap();
        assert_eq!(result(), "passed");
        let mut bytes = fs::read(&path).unwrap();
        zero_page(20)(&mut bytes);
        fs::write(&path, bytes).unwrap();
        assert_eq!(result(), "failed");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    #[test]
    fn other_formats_and_files_that_were_set_aside_have_no_result() {
        let encrypt = |bytes: &mut Vec<u8>| blake3::Hasher::new().finalize_xof().fill(bytes);
        assert_eq!(result("app.db", ROWS, encrypt), None);
        assert_eq!(result("app.db.corrupt.2026-01-02", ROWS, zero_page(20)), None);
    }
}
