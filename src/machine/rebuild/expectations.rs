//! Compares a capture of the new disks with that of the old ones: a tool may not have created what was requested.

use serde::{Deserialize, Serialize};

use crate::model::storage::content::DeviceContent;
use crate::model::storage::{DeviceKind, StorageDevice};
use crate::rebuild::features::is_mkfs_feature;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RebuildExpectations {
    pub devices: Vec<ExpectedDevice>,
    /// The names that fstab and crypttab may use for the surviving devices.
    pub survivors: Vec<String>,
    /// The serial numbers and hardware addresses that the new machine does not have.
    pub old_names: Vec<String>,
    /// The drivers and bus addresses of the network interfaces that no longer exist. Settings that match an interface by those
    /// will not find the new one.
    pub old_cards: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectedDevice {
    pub title: String,
    /// The device node during the rebuild; may contain a target disk placeholder.
    pub node: String,
    /// The properties of the old device that the new one must have too.
    facts: Vec<String>,
    /// The old file system's features; the old kernel may not support any others. Empty if they were not captured.
    features: Vec<String>,
}

fn facts(device: &StorageDevice) -> Vec<String> {
    let kind = match &device.kind {
        DeviceKind::Raid(raid) => Some(format!("RAID level {} with {} members", raid.level, raid.devices)),
        DeviceKind::Volume(volume) if !device.is_snapshot() => {
            Some(format!("the type {}", volume.segment_type))
        }
        _ => None,
    };
    let (content, label) = match &device.content {
        Some(DeviceContent::FileSystem(fs)) => {
            (Some(format!("a file system of type {}", fs.fs_type)), fs.label.as_ref())
        }
        Some(DeviceContent::Swap(swap)) => (Some("swap".into()), swap.label.as_ref()),
        _ => (None, None),
    };
    let uuid = device.uuid().filter(|uuid| !uuid.is_empty()).map(|uuid| format!("the UUID {uuid}"));
    [kind, content, uuid, label.map(|label| format!("the label {label}"))].into_iter().flatten().collect()
}

fn features(device: &StorageDevice) -> &[String] {
    match &device.content {
        Some(DeviceContent::FileSystem(fs)) => &fs.features,
        _ => &[],
    }
}

impl RebuildExpectations {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl ExpectedDevice {
    /// `None` if nothing is known of the `old` device.
    pub(super) fn from_captured(old: &StorageDevice, title: &str, node: String) -> Option<Self> {
        let expected =
            Self { title: title.to_owned(), node, facts: facts(old), features: features(old).to_vec() };
        Some(expected).filter(|expected| !expected.facts.is_empty())
    }

    /// Lists how the newly created device `created` differs from the expected one.
    pub fn differences(&self, created: Option<&StorageDevice>) -> Vec<String> {
        let title = &self.title;
        let Some(created) = created else {
            return vec![format!("{title} is not listed by lsblk")];
        };
        let actual_facts = facts(created);
        let lost = self
            .facts
            .iter()
            .filter(|fact| !actual_facts.contains(fact))
            .map(|fact| format!("{title} no longer has {fact}"));
        let is_new = |feature: &&String| {
            !self.features.is_empty() && !self.features.contains(feature) && is_mkfs_feature(feature)
        };
        let gained = features(created).iter().filter(is_new);
        lost.chain(gained.map(|name| {
            format!("{title} has gained the feature {name}, which the restored kernel may not support")
        }))
        .collect()
    }
}
