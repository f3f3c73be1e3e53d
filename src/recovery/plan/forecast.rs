//! The forecast for a plan: times, objectives, free space, packs to warm up. `build` computes it.

use std::collections::BTreeMap;
use std::path::PathBuf;

use engine::base::ids::{PackName, SnapshotId};
use engine::base::time::Timestamp;
use engine::repo::tree::is_zero;
use engine::restore::error::DatabaseInUse;
use engine::text::format;
use machine::rebuild::hardware::HardwareComparison;
use serde::{Deserialize, Serialize};

/// Expected times, objectives, free space and packs to warm up.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Forecast {
    pub time: Timestamp,
    /// The estimated duration of each step, keyed by id.
    pub steps: BTreeMap<String, Estimate>,
    /// The expected start and end of each step, in seconds from the start of the run, keyed by id.
    pub timeline: BTreeMap<String, (f64, f64)>,
    pub total: Estimate,
    /// Whether the recovery time and recovery point objectives will be met.
    pub verdicts: Vec<ObjectiveVerdict>,
    pub space: Vec<SpaceRequirement>,
    /// Packs in cold storage, which must be warmed up before they can be read.
    pub warm_up: Vec<PackWarmUp>,
    /// The worst-case warm-up time at standard speed, in seconds; `None` if nothing is cold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warm_up_seconds: Option<u64>,
    /// Warnings to show the user before confirmation.
    pub warnings: Vec<String>,
    /// The number of entries that will be missing or not restored exactly.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub missing: u64,
    /// For a rebuild: the old machine's hardware compared with this one's.
    #[serde(default, skip_serializing_if = "HardwareComparison::is_empty")]
    pub hardware: HardwareComparison,
    /// Missing entries lost to damage, each with its snapshot; only known right after building the plan.
    #[serde(skip)]
    pub lost: Vec<DamagedPath>,
    /// Programs that a step needs, and that are not installed; only known right after building the plan.
    #[serde(skip)]
    pub uninstalled: Vec<String>,
    /// Databases in use whose files would be replaced, each with the snapshot; known only after building.
    #[serde(skip)]
    pub in_use: Vec<(SnapshotId, DatabaseInUse)>,
}

/// An expected time with its range.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Estimate {
    /// The best-case time, in seconds.
    pub low_seconds: f64,
    /// The most likely time, in seconds.
    pub expected_seconds: f64,
    /// The worst-case time, in seconds.
    pub high_seconds: f64,
    /// The human-readable basis of the estimate: "as the last 5 runs".
    pub basis: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ObjectiveVerdict {
    pub objective: ObjectiveKind,
    /// The component that the verdict applies to; `None` for the whole plan.
    pub component: Option<String>,
    pub limit_seconds: u64,
    pub expected_seconds: f64,
    pub high_seconds: f64,
    pub state: VerdictState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ObjectiveKind {
    Rto,
    Rpo,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum VerdictState {
    /// Met even in the worst case.
    Met,
    /// Met in the expected case, but not in the worst.
    AtRisk,
    /// Missed even in the expected case.
    Missed,
}

/// The required and available space on a file system.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SpaceRequirement {
    /// The path of the directory or image file.
    pub place: String,
    pub needed_bytes: u64,
    pub free_bytes: u64,
    pub needed_inodes: u64,
    /// Free inodes; none if the file system creates them as needed.
    pub free_inodes: Option<u64>,
    pub fits: bool,
}

impl SpaceRequirement {
    /// Adds another plan's requirements for the same location.
    pub fn add(&mut self, other: &SpaceRequirement) {
        self.needed_bytes += other.needed_bytes;
        self.needed_inodes += other.needed_inodes;
        self.fits = self.needed_bytes <= self.free_bytes
            && self.free_inodes.is_none_or(|free| self.needed_inodes <= free);
    }

    pub(crate) fn describe(&self) -> String {
        let inodes = self.free_inodes.map_or(String::new(), |free| {
            format!(
                "; it needs {} inodes, and {} are free",
                format::count(self.needed_inodes),
                format::count(free)
            )
        });
        let (needed, free) = (format::size(self.needed_bytes), format::size(self.free_bytes));
        format!("{} needs up to {needed}, and {free} are free{inodes}", self.place)
    }
}

/// A path that is damaged in a snapshot.
pub type DamagedPath = (SnapshotId, PathBuf);

/// A pack in cold storage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PackWarmUp {
    pub pack: PackName,
    pub class: String,
    pub bytes: u64,
}

impl Forecast {
    pub fn misses_objective(&self) -> bool {
        self.verdicts.iter().any(|verdict| verdict.state == VerdictState::Missed)
    }

    pub fn has_enough_space(&self) -> bool {
        self.space.iter().all(|space| space.fits)
    }
}
