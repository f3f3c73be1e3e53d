//! Detects that a database has lost most of its contents, from the size of a job's dump, a script's dump, or the
//! database file.

use std::collections::{BTreeMap, HashMap};

use engine::repo::snapshot::attachment::{Attachment, KIND_DATABASE};
use engine::sources::files_cache::EntryRecord;
use engine::sources::list::join;
use engine::sys::error::show_path;
use engine::sys::stat::FileKind;
use engine::text::format;

use crate::health::change::names::{is_database, is_dump};

/// The minimum previous size in bytes, and the minimum shrink factor. A smaller dump holds little more than its schema.
const DUMP_THRESHOLDS: (u64, u64) = (64 << 10, 4);
/// Higher than for dumps, because a database file also shrinks when it is vacuumed.
const DATABASE_THRESHOLDS: (u64, u64) = (1 << 20, 20);
/// With fewer digits, a name has no date.
const DATE_MIN_DIGITS: usize = 6;

/// The size of each database's complete dump.
pub(crate) fn sizes(attachments: &[Attachment]) -> BTreeMap<String, u64> {
    // A base backup does not list its files.
    let is_dump = |one: &&Attachment| {
        one.kind == KIND_DATABASE
            && one.fault.is_none()
            && one.engine().is_some_and(|engine| !engine.is_base_backup())
    };
    let size = |dump: &Attachment| (dump.name.clone(), dump.files.iter().map(|file| file.bytes).sum());
    attachments.iter().filter(is_dump).map(size).collect()
}

/// Describes a loss between the [`sizes`] of two backups.
pub(crate) fn describe_shrunk_dump(
    previous: &BTreeMap<String, u64>,
    current: &BTreeMap<String, u64>,
) -> Option<String> {
    current.iter().find_map(|(name, bytes)| {
        Some(format!(
            "the dump of {name} {}",
            describe_shrinkage(*previous.get(name)?, *bytes, DUMP_THRESHOLDS)?
        ))
    })
}

/// Describes a loss among the files of `folder`. A dated dump is compared with the smallest of its series.
pub(crate) fn describe_shrunk_file<'a>(
    folder: &[u8],
    old_entries: impl Iterator<Item = EntryRecord<'a>>,
    new_entries: impl Iterator<Item = EntryRecord<'a>>,
) -> Option<String> {
    let is_watched = |one: &EntryRecord<'_>| {
        one.key.is_kind(FileKind::File) && (is_dump(one.name) || is_database(one.name))
    };
    let mut smallest: HashMap<Vec<u8>, u64> = HashMap::new();
    for old_entry in old_entries.filter(is_watched) {
        let bytes = smallest.entry(series_name(old_entry.name)).or_insert(u64::MAX);
        *bytes = old_entry.key.size().min(*bytes);
    }
    new_entries.filter(is_watched).find_map(|is| {
        let limits = if is_dump(is.name) { DUMP_THRESHOLDS } else { DATABASE_THRESHOLDS };
        let shrinkage = describe_shrinkage(*smallest.get(&series_name(is.name))?, is.key.size(), limits)?;
        Some(format!("{} {shrinkage}", show_path(&join(folder, is.name))))
    })
}

fn series_name(name: &[u8]) -> Vec<u8> {
    let (digits, rest): (Vec<u8>, Vec<u8>) = name.iter().partition(|byte| byte.is_ascii_digit());
    if is_dump(name) && digits.len() >= DATE_MIN_DIGITS { rest } else { name.to_vec() }
}

fn describe_shrinkage(old_bytes: u64, bytes: u64, (min_bytes, factor): (u64, u64)) -> Option<String> {
    (old_bytes >= min_bytes && bytes < old_bytes / factor)
        .then(|| format!("shrank from {} to {}", format::size(old_bytes), format::size(bytes)))
}
