//! Gives up segments of the log that wait to be archived, so that a store that is away cannot fill the server's disk.
//!
//! The store cannot be told of that gap, so a file beside the segments has it for `status`.

use std::fs;
use std::path::Path;

use engine::repo::wal::base::Span;
use engine::repo::wal::local::waiting;
use engine::repo::wal::name::{File, segment_name};

/// The name and size of the last segment that was given up.
const RECORD: &str = "lifeboat-dropped";

/// Whether the file `path` is to be given up, because more than `limit_bytes` wait. The history of a timeline never is.
pub fn drops(path: &Path, limit_bytes: u64) -> bool {
    let dropped = || {
        let (dir, name, bytes) = (path.parent()?, path.file_name()?.to_str()?, path.metadata().ok()?.len());
        let is_segment = |name: &str| matches!(File::parse(name), Some(File::Segment(_)));
        let all = waiting(dir).ok()?;
        let first = all.iter().find(|name| is_segment(name))?;
        // A small file, such as the label of a backup, would hold back the segments behind it.
        let bytes = if is_segment(name) { bytes } else { dir.join(first).metadata().ok()?.len() };
        let behind = all.iter().filter(|other| is_segment(other) && *other != name).count() as u64;
        if behind.saturating_mul(bytes) < limit_bytes.max(1) || matches!(File::parse(name)?, File::History(_))
        {
            return None;
        }
        // On a full disk it is given up all the same; the repository shows the gap later.
        let _ = is_segment(name).then(|| fs::write(dir.join(RECORD), format!("{name} {bytes}")));
        Some(())
    };
    dropped().is_some()
}

/// The last segment that was given up in the log directory `dir`, if a recovery from `base` would need it.
pub fn dropped_after(dir: &Path, base: &Span) -> Option<String> {
    let text = fs::read_to_string(dir.join(RECORD)).ok()?;
    let (name, bytes) = text.split_once(' ')?;
    let bits = bytes.parse::<u32>().ok()?.checked_ilog2()?;
    (name >= segment_name(base.timeline, base.end.segment_before(bits), bits).as_str())
        .then(|| name.to_owned())
}
