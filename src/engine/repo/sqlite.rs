//! SQLite's logs: the files next to a database that may hold its latest changes.

/// The name suffix and magic bytes of each log (https://www.sqlite.org/fileformat2.html).
pub const LOGS: [(&str, &[u8]); 2] =
    [("-journal", b"\xd9\xd5\x05\xf9\x20\xa1\x63\xd7"), ("-wal", b"\x37\x7f\x06")];
/// Size of a log's header. A log no longer than this holds no changes.
pub const LOG_HEADER_BYTES: u64 = 32;

/// The database to which a log with this path belongs.
pub fn main_of(log: &[u8]) -> Option<&[u8]> {
    LOGS.iter().find_map(|(end, _)| log.strip_suffix(end.as_bytes()))
}

/// True if a file with this name and these first bytes is a log.
pub fn is_log(name: &[u8], start: &[u8]) -> bool {
    LOGS.iter().any(|(end, mark)| name.ends_with(end.as_bytes()) && start.starts_with(mark))
}
