//! Describes the restore of a PostgreSQL base backup; `database::cluster::recover` performs it.

use std::collections::BTreeMap;

use engine::repo::wal::name::Lsn;
use engine::repo::wal::stream::ReplayRange;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterRecovery {
    /// The base backup's name in the snapshot.
    pub dump: String,
    /// The id of an earlier snapshot to take the base backup from, because this snapshot's copy has known faults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot: Option<String>,
    /// The paths of the base backup's tar file or directories in the snapshot.
    pub entries: Vec<String>,
    /// The data directory.
    pub directory: String,
    /// New locations for `pg_wal`, or for a tablespace by its name or location.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub map: BTreeMap<String, String>,
    /// Server settings for the WAL replay and for the recovered cluster.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, String>,
    /// `None` to restore only the base backup, without replaying archived WAL.
    pub replay: Option<WalReplay>,
    pub purpose: ClusterRole,
    pub occupant: ExistingClusterPolicy,
    /// The server's user account and program directory, if they differ from those recorded in the backup.
    pub account: Option<String>,
    pub programs: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WalReplay {
    pub stretch: ReplayRange,
    /// The start LSN of the last record to replay; `None` to stop as soon as the base backup is consistent.
    pub record: Option<Lsn>,
}

/// The role of the recovered cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClusterRole {
    /// Replaces the original, and so continues to archive WAL.
    Successor,
    /// Must not archive WAL: its timeline would be mistaken for the newest.
    Copy,
    /// Replicates from a primary.
    Standby,
    /// A temporary cluster, which a sandbox starts with its own settings.
    Throwaway,
}

/// How to handle a stopped cluster that already exists at the destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ExistingClusterPolicy {
    Refuse,
    /// Moves it aside only if it has no tables, like one that a package has just installed. Its server is stopped
    /// first.
    SetAsideUnused,
    SetAside,
    /// Restores in place, writing only the data that differs.
    Overwrite,
}

impl ClusterRecovery {
    /// Describes the steps, for display in a plan.
    pub fn outline(&self) -> Vec<String> {
        let mut lines = vec![format!("restore {} to {}", self.entries.join(", "), self.directory)];
        lines.extend(self.snapshot.iter().map(|id| format!("read the base backup from snapshot {id}")));
        lines.extend(self.map.iter().map(|(from, to)| format!("relocate {from} to {to}")));
        let replay = self.replay.as_ref().map(|replay| &replay.stretch);
        lines.extend(
            replay.map(|ReplayRange { from, to, .. }| format!("replay the archived WAL from {from} to {to}")),
        );
        // A value may hold a password.
        lines.extend(self.settings.keys().map(|name| format!("set {name}")));
        lines.extend(match self.occupant {
            ExistingClusterPolicy::Refuse => None,
            ExistingClusterPolicy::SetAsideUnused => {
                Some("move any existing cluster aside if it has no tables".into())
            }
            ExistingClusterPolicy::SetAside => Some("move the existing cluster aside".into()),
            ExistingClusterPolicy::Overwrite => {
                Some("restore in place, overwriting the existing cluster, whose data is lost".into())
            }
        });
        lines
    }
}
