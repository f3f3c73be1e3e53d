//! SQLite's logs: the files next to a database that may hold its latest changes.

use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use crate::repo::snapshot::attachment::Attachment;
use crate::repo::snapshot::engine::DatabaseEngine;
use crate::sys::file::begins_with;

/// The key in a dump's details that lists the database files which changed while the backup read them.
const TORN_FILES_KEY: &str = "torn_files";

/// The name suffix and magic bytes of each log (https://www.sqlite.org/fileformat2.html).
pub const LOG_FORMATS: [(&str, &[u8]); 2] =
    [("-journal", b"\xd9\xd5\x05\xf9\x20\xa1\x63\xd7"), ("-wal", b"\x37\x7f\x06")];
/// Size of a log's header. A log no longer than this holds no changes.
pub(crate) const LOG_HEADER_BYTES: u64 = 32;

/// Whether `file` has the header of a SQLite database.
pub fn is_sqlite(file: &Path) -> bool {
    begins_with(file, b"SQLite format 3\0")
}

/// The database to which a log with this path belongs.
pub(crate) fn database_of_log(log: &[u8]) -> Option<&[u8]> {
    LOG_FORMATS.iter().find_map(|(end, _)| log.strip_suffix(end.as_bytes()))
}

/// The files on this machine that `dump` makes redundant: none unless it is a complete SQLite dump.
pub(crate) fn dumped_files(dump: &Attachment) -> Vec<Vec<u8>> {
    let is_complete = dump.engine() == Some(DatabaseEngine::Sqlite) && dump.fault.is_none();
    let Some(path) = dump.details.get("path").filter(|_| is_complete).map(Path::new) else {
        return Vec::new();
    };
    let paths = [path.to_owned()].into_iter().chain(path.canonicalize());
    let suffixes = ["", "-wal", "-shm", "-journal"];
    paths
        .flat_map(|path| suffixes.map(|end| [path.as_os_str().as_bytes(), end.as_bytes()].concat()))
        .collect()
}

/// Notes in `dump` which of the `torn` files are its own.
pub(crate) fn record_torn(dump: &mut Attachment, torn: &[Vec<u8>]) {
    let dump_files = dumped_files(dump);
    let paths: Vec<_> = torn
        .iter()
        .filter(|path| dump_files.contains(*path))
        .map(|path| String::from_utf8_lossy(path))
        .collect();
    if !paths.is_empty() {
        // Serialising a list of strings cannot fail.
        dump.details.insert(TORN_FILES_KEY.into(), serde_json::to_string(&paths).unwrap_or_default());
    }
}

/// The paths that `record_torn` has noted.
pub fn torn_paths(dump: &Attachment) -> Vec<String> {
    dump.details.get(TORN_FILES_KEY).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

/// True if a file with this name and these first bytes is a log.
pub(crate) fn is_log(name: &[u8], start: &[u8]) -> bool {
    LOG_FORMATS.iter().any(|(end, mark)| name.ends_with(end.as_bytes()) && start.starts_with(mark))
}
