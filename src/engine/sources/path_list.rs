//! Lists of sources, as `find` prints them or as people write them.
//!
//! A name is taken literally if possible: programs write most lists, and file names may have whitespace at either end, or
//! begin with `#`. Only a line that names no existing file is trimmed, or treated as a comment.

use std::path::{Path, PathBuf};

use crate::base::text_decode::{self, EncodingError};
use crate::sys::exact_path::path_of;
use crate::sys::home::HomeDir;

/// Maximum size of a list. The snapshot's record contains every source, and has its own size limit.
pub const MAX_BYTES: u64 = 32 << 20;

/// The paths in `list`, which are separated by NULs or by line ends.
pub fn parse_paths(list: &[u8], home: &HomeDir) -> Result<Vec<PathBuf>, EncodingError> {
    if list.contains(&0) && !is_utf16(list) {
        return Ok(list.split(|byte| *byte == 0).filter(|name| !name.is_empty()).map(path_of).collect());
    }
    Ok(text_decode::bytes(list)?.split(|byte| *byte == b'\n').filter_map(|line| path(line, home)).collect())
}

/// True if the NULs in `list` are halves of UTF-16 characters. Without a byte order mark, `a NUL b NUL` could
/// be either, so a line feed is required as well.
fn is_utf16(list: &[u8]) -> bool {
    let has = |unit: &[u8; 2]| list.as_chunks::<2>().0.contains(unit);
    match list {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, 0, 0xfe, 0xff, ..] => true,
        [1..=255, 0, 1..=255, 0, ..] => has(b"\n\0"),
        [0, 1..=255, 0, 1..=255, ..] => has(b"\0\n"),
        _ => false,
    }
}

fn path(line: &[u8], home: &HomeDir) -> Option<PathBuf> {
    let exists = |path: &Path| path.symlink_metadata().is_ok();
    let literal_path = home.resolve_argument(&path_of(line));
    if exists(&literal_path) {
        return Some(literal_path);
    }
    let trimmed = str::from_utf8(line)
        .map_or(line, |text| text.trim_matches(text_decode::is_whitespace_or_invisible).as_bytes());
    if trimmed.is_empty() || trimmed.starts_with(b"#") {
        return None;
    }
    Some(Some(home.resolve_argument(&path_of(trimmed))).filter(|bare| exists(bare)).unwrap_or(literal_path))
}
