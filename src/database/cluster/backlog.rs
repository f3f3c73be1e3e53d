//! Drops WAL segments that are waiting to be archived, so that an unreachable store cannot fill the server's disk.
//!
//! The gap cannot be recorded in the store, so a file beside the segments records it for `status`.

use std::fs;
use std::path::Path;

use engine::repo::wal::base::BackupSpan;
use engine::repo::wal::local::ready_files;
use engine::repo::wal::name::{WalFile, segment_name};

/// The file with the name and size of the last dropped segment.
const DROPPED_FILE: &str = "lifeboat-dropped";

/// Whether to drop the file `path` because more than `limit_bytes` are waiting. Timeline history files are never
/// dropped.
pub fn should_drop(path: &Path, limit_bytes: u64) -> bool {
    let dropped = || {
        let (dir, name, bytes) = (path.parent()?, path.file_name()?.to_str()?, path.metadata().ok()?.len());
        let is_segment = |name: &str| matches!(WalFile::parse(name), Some(WalFile::Segment(_)));
        let ready_names = ready_files(dir).ok()?;
        let first_segment = ready_names.iter().find(|name| is_segment(name))?;
        // A small file, such as the label of a backup, would hold back the segments behind it.
        let bytes = if is_segment(name) { bytes } else { dir.join(first_segment).metadata().ok()?.len() };
        let backlog_count =
            ready_names.iter().filter(|other| is_segment(other) && *other != name).count() as u64;
        if backlog_count.saturating_mul(bytes) < limit_bytes.max(1)
            || matches!(WalFile::parse(name)?, WalFile::History(_))
        {
            return None;
        }
        // If the disk is too full for this record, the segment is still dropped; the repository shows the gap later.
        let _ = is_segment(name).then(|| fs::write(dir.join(DROPPED_FILE), format!("{name} {bytes}")));
        Some(())
    };
    dropped().is_some()
}

/// The last dropped segment in the WAL directory `dir`, if a recovery from `base` would need it.
pub fn dropped_after(dir: &Path, base: &BackupSpan) -> Option<String> {
    let text = fs::read_to_string(dir.join(DROPPED_FILE)).ok()?;
    let (name, bytes) = text.split_once(' ')?;
    let bits = bytes.parse::<u32>().ok()?.checked_ilog2()?;
    (name >= segment_name(base.timeline, base.end.segment_before(bits), bits).as_str())
        .then(|| name.to_owned())
}
