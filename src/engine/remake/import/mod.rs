//! Imports the backups of other programs as snapshots: restic repositories and tar archives.
//!
//! An imported snapshot has no job, so it never counts as a job's recent backup. Its record names its origin, so no
//! machine imports it twice, and retention skips it by default.

pub mod error;
mod history;
pub mod restic;
pub mod tar;
mod trees;

use serde::Serialize;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::remake::rebuild::LostEntries;
use crate::repo::snapshot::{ImportSource, Snapshot};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ImportStatus {
    /// Imported in this run.
    Imported,
    /// Dry run: it would be imported.
    Planned,
    /// Imported before.
    Present,
    /// Imported before with parts missing, which are still missing.
    Incomplete,
    /// Imported before, and then forgotten.
    Forgotten,
    /// Nothing of it can be read.
    Unreadable,
}

/// What became of one snapshot or archive.
#[derive(Clone, Debug, Serialize)]
pub struct ImportOutcome {
    pub result: ImportStatus,
    /// The snapshot in this repository.
    pub snapshot: Option<SnapshotId>,
    pub stored_bytes: u64,
    pub lost: LostEntries,
    /// True if something is lost to damage, and not only because a snapshot cannot represent it.
    #[serde(skip)]
    pub is_damaged: bool,
}

impl ImportOutcome {
    fn new(result: ImportStatus, snapshot: Option<SnapshotId>) -> Self {
        Self { result, snapshot, stored_bytes: 0, lost: LostEntries::default(), is_damaged: false }
    }
}

/// The record of an import, without contents. Its session fills in id and number.
fn new_snapshot_record(host: &str, time: Timestamp, tags: &[String], imported: ImportSource) -> Snapshot {
    let mut tags = tags.to_vec();
    tags.sort();
    tags.dedup();
    Snapshot { tags, imported: Some(imported), ..Snapshot::empty(SnapshotId([0; 16]), host, time) }
}

/// Hashes the `parts` that identify a snapshot. The result is stored, so it must never change.
fn hash_identity(host: &str, time: Timestamp, parts: &[&[u8]]) -> String {
    let mut hasher = blake3::Hasher::new_derive_key("lifeboat v1 imported snapshot");
    hasher.update(&time.seconds.to_le_bytes()).update(&time.nanos.to_le_bytes());
    for part in [host.as_bytes()].iter().chain(parts) {
        hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
    }
    hasher.finalize().to_hex()[..32].to_owned()
}
