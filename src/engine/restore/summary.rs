//! The result of a restore. Serialises as `lifeboat.restore/1`.

use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use serde::Serialize;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::SnapshotId;
use crate::sys::error::show_path;

/// The JSON schema's name.
pub(crate) const SCHEMA: &str = "lifeboat.restore/1";

/// A file or directory that was not restored.
#[derive(Clone, Debug, Serialize)]
pub struct EntryFailure {
    /// The path below the target, starting with `/` and escaped for display.
    pub path: String,
    pub why: String,
    /// True if the cause is damage to the repository.
    pub damage: bool,
}

impl EntryFailure {
    /// The whole path, for messages.
    pub fn full_path(&self, target: impl AsRef<Path>) -> String {
        let target = show_path(target.as_ref().as_os_str().as_bytes());
        if self.path == "/" { target } else { format!("{}{}", target.trim_end_matches('/'), self.path) }
    }
}

/// The whole path of `relative_path`, a path below `target` that is empty or starts with `/`.
pub(super) fn at_target(target: &Path, relative_path: &[u8]) -> Vec<u8> {
    let target = target.as_os_str().as_bytes();
    [target.strip_suffix(b"/").filter(|_| !relative_path.is_empty()).unwrap_or(target), relative_path]
        .concat()
}

#[derive(Clone, Debug, Serialize)]
pub struct RestoreSummary {
    pub schema: &'static str,
    pub snapshot: SnapshotId,
    /// The target, for display: invalid UTF-8 is replaced.
    pub target: String,
    pub files: u64,
    /// Directories created or updated.
    pub dirs: u64,
    /// Symbolic links, hard links, pipes, sockets and devices created.
    pub others: u64,
    /// Entries whose contents were already up to date.
    pub unchanged: u64,
    /// Entries left alone as requested.
    pub kept: u64,
    /// Entries removed.
    pub deleted: u64,
    /// Number of entries not restored for reasons that the user can fix; `refusals` lists them.
    pub refused: u64,
    pub refusals: Vec<EntryFailure>,
    /// Everything that could not be restored.
    pub failed: Vec<EntryFailure>,
    /// The first thousand entries that were not restored exactly, because the target rejected their metadata
    /// or the backup could not read them completely.
    pub incomplete: Vec<EntryFailure>,
    /// Total number of incomplete entries.
    pub incomplete_count: u64,
    /// Include patterns that match nothing in the snapshot.
    pub unmatched: Vec<String>,
    /// The first thousand warnings.
    pub warnings: Vec<String>,
    pub warning_count: u64,
    /// Bytes written to files.
    pub written_bytes: u64,
    /// Bytes fetched, before decompression.
    pub fetched_bytes: u64,
    /// Number of ranged reads.
    pub requests: u64,
    /// Bytes reused from existing files.
    pub reused_bytes: u64,
    /// Files read and found correct, including existing ones; `None` if verification was not requested.
    pub verified: Option<u64>,
    pub duration_seconds: f64,
    /// True if an interrupted restore was continued.
    pub resumed: bool,
}

impl RestoreSummary {
    /// The kind of failure, if anything was not restored exactly.
    pub fn kind(&self) -> Option<ErrorKind> {
        if self.failed.iter().any(|failure| failure.damage) {
            Some(ErrorKind::Damage)
        } else if !self.failed.is_empty() {
            Some(ErrorKind::Failed)
        } else if self.refused > 0 || self.incomplete_count > 0 || !self.unmatched.is_empty() {
            Some(ErrorKind::Partial)
        } else {
            None
        }
    }
}

/// Maximum entries listed by name; the rest are only counted.
pub(super) const LISTED_MAX: usize = 1000;

/// Incomplete entries: the total count, and the first thousand by name.
#[derive(Clone, Debug, Default)]
pub struct IncompleteEntries {
    pub named: Vec<EntryFailure>,
    pub count: u64,
}

impl IncompleteEntries {
    /// Adds the entry at `path`, which is relative to the target and empty for the target itself.
    pub(crate) fn add(&mut self, path: &[u8], why: String) {
        self.push(display_path(path), why);
    }

    pub(super) fn push(&mut self, path: String, why: String) {
        self.count += 1;
        if self.named.len() < LISTED_MAX {
            self.named.push(EntryFailure { path, why, damage: false });
        }
    }
}

fn display_path(path: &[u8]) -> String {
    if path.is_empty() { "/".to_owned() } else { show_path(path) }
}
