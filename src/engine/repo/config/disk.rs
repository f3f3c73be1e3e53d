//! The label in the config of a rotating disk; see `repo::disk_rotation`.

use serde::{Deserialize, Serialize};

use crate::base::ids::hex_id;
use crate::crypto::derive::random_bytes;
use crate::repo::config::Config;

const CAPABILITY: &str = "disk";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskLabel {
    pub id: DiskId,
    pub name: String,
}

/// Random, except that a store without a label has the default.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct DiskId(pub [u8; 8]);
hex_id!(DiskId, 8, "not a disk id (16 hexadecimal digits)");

impl DiskId {
    /// The suffix for this machine's local files about the disk. Empty for a store without a label.
    pub fn suffix(self) -> String {
        if self == Self::default() { String::new() } else { format!("-{self}") }
    }
}

impl DiskLabel {
    pub fn new(name: String) -> Self {
        Self { id: DiskId(random_bytes()), name }
    }
}

impl Config {
    pub fn label(&self) -> Option<DiskLabel> {
        serde_json::from_value(self.capabilities.get(CAPABILITY)?.clone()).ok()
    }

    pub fn disk(&self) -> DiskId {
        self.label().map(|label| label.id).unwrap_or_default()
    }

    pub(crate) fn set_label(&mut self, label: &DiskLabel) {
        self.capabilities.insert(CAPABILITY.into(), serde_json::json!(label));
    }
}
