//! The hardware of the new machine, and a report of how it differs from the old one.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::rebuild::survivors::DeviceSignature;

/// The machine that runs a rebuild. Disk images boot on another machine, so for them only the tools' capabilities are
/// filled in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TargetMachine {
    /// The node of each disk that is overwritten, by its name in the plan.
    pub nodes: BTreeMap<String, String>,
    pub interfaces: Vec<TargetInterface>,
    /// The signatures on the disks that are not overwritten.
    pub signatures: Vec<DeviceSignature>,
    /// The signatures on the disks that are overwritten.
    pub overwritten_signatures: Vec<DeviceSignature>,
    pub has_secure_boot: bool,
    /// The `mkfs` help text that lists its features, by file system type.
    pub mkfs_help: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TargetInterface {
    pub name: String,
    pub mac: String,
    pub driver: Option<String>,
    /// `None` while the interface is down.
    pub has_link: Option<bool>,
    /// The subnets on which the rescue system uses this interface.
    pub subnets: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HardwareComparison {
    pub rows: Vec<HardwareChange>,
    /// The mount points of the file systems that have survived. Nothing is restored to them.
    pub kept: Vec<String>,
    /// The mount points of the file systems that are recreated.
    pub rebuilt: Vec<String>,
    /// The keys of the old disks whose file systems have all survived.
    pub kept_disks: Vec<String>,
    /// The old nodes of the devices that have survived.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_nodes: Vec<String>,
    /// Problems that prevent the rebuilt machine from working as the old one did.
    pub lacks: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HardwareChange {
    pub part: String,
    pub old: String,
    pub new: String,
}

impl HardwareComparison {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether `path` is on a file system that has survived.
    pub fn is_on_surviving_fs(&self, path: impl AsRef<Path>) -> bool {
        let depth = |points: &[String]| {
            points.iter().filter(|point| path.as_ref().starts_with(point)).map(String::len).max()
        };
        depth(&self.kept) > depth(&self.rebuilt)
    }

    pub(super) fn add(&mut self, part: &str, old: String, new: String) {
        self.rows.push(HardwareChange { part: part.into(), old, new });
    }
}
