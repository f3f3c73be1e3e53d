//! The report of a backup.

use serde::Serialize;

use crate::base::ids::{PackName, SnapshotId};
use crate::base::time::Timestamp;
use crate::repo::snapshot::SnapshotStats;
use crate::repo::snapshot::attachment::Attachment;
use crate::repo::tree::live_servers::LiveServer;

/// Maximum number of warnings kept in the report. All are counted, and shown as they occur.
pub(crate) const KEPT_WARNINGS_MAX: usize = 1000;

#[derive(Clone, Debug, Serialize)]
pub struct BackupReport {
    /// Always `lifeboat.backup/1`.
    pub schema: &'static str,
    pub snapshot: SnapshotId,
    pub host: String,
    pub time: Timestamp,
    /// The previous snapshot, if its files cache was used to skip unchanged files.
    pub parent: Option<SnapshotId>,
    #[serde(flatten)]
    pub statistics: SnapshotStats,
    /// Databases and other data stored beside the files.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attachments: Vec<Attachment>,
    pub duration_seconds: f64,
    /// Sources that could not be read completely; if there are any, the exit status is "partial".
    pub faults: u64,
    /// Sources, and disks mounted below them, that could not be reached.
    pub missing: Vec<String>,
    pub warning_count: u64,
    /// The first warnings.
    pub warnings: Vec<String>,
    /// The first warnings that make the backup partial.
    #[serde(skip)]
    pub first_faults: Vec<String>,
    /// Every pack that this or a later backup may rely on, for renewing their locks.
    #[serde(skip)]
    pub live_packs: Vec<PackName>,
    /// Database servers that were running on directories of the snapshot.
    #[serde(skip)]
    pub live_servers: Vec<LiveServer>,
    /// Files that kept changing while they were read.
    #[serde(skip)]
    pub changing_files: u64,
    #[serde(skip)]
    pub missing_packs: MissingPacks,
}

/// The packs that the index lists and the store lacks, apart from those that a check has recorded as damaged.
#[derive(Clone, Debug, Default)]
pub struct MissingPacks {
    pub packs: Vec<PackName>,
    /// False if the backup has not seen all packs, so that others may be missing too.
    pub is_complete: bool,
}

#[derive(Clone, Debug, Serialize)]
pub struct DryRunReport {
    /// Always `lifeboat.backup-plan/1`.
    pub schema: &'static str,
    /// Counts of what would be backed up; nothing is read or stored.
    #[serde(flatten)]
    pub statistics: SnapshotStats,
    pub warning_count: u64,
    /// The first warnings.
    pub warnings: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unmatched_patterns: Vec<String>,
}

impl Default for DryRunReport {
    fn default() -> Self {
        let statistics = SnapshotStats::default();
        let (warnings, unmatched_patterns) = (Vec::new(), Vec::new());
        Self { schema: "lifeboat.backup-plan/1", statistics, warning_count: 0, warnings, unmatched_patterns }
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct DryRunEntry<'a> {
    /// The path, for display: invalid UTF-8 is replaced.
    pub path: &'a str,
    /// `new`, `changed`, `unmodified`, `excluded` or `attach`.
    pub action: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    pub bytes: u64,
}
