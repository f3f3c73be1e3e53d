//! Finds the devices of a lost machine that are still present.
//!
//! A device is identified by the UUID of its content, not by its disk's serial number: a cloud volume may get a new serial
//! number, and a wiped disk keeps its old one.

use std::collections::BTreeMap;

use crate::model::storage::{DeviceKind, Raid, StorageDevice, StorageLayout};

/// A file system, or the header of an array, container or volume group, on this machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceSignature {
    /// The node of the whole disk.
    pub disk: String,
    pub serial: Option<String>,
    pub uuid: String,
}

impl DeviceSignature {
    pub(crate) fn matches(&self, device: &StorageDevice) -> bool {
        // mdadm and blkid group the digits differently.
        let digits = |uuid: &str| uuid.to_lowercase().replace(['-', ':'], "");
        device.uuid().is_some_and(|own| digits(own) == digits(&self.uuid))
    }
}

/// Whether an array can run with only `present` of its `total` members.
pub(super) fn can_run(raid: &Raid, present: usize, total: usize) -> bool {
    let redundancy = match raid.level.as_str() {
        "raid1" => total,
        "raid4" | "raid5" => 1,
        "raid6" => 2,
        _ => 0,
    };
    present > 0 && total - present <= redundancy
}

/// The keys of the devices that can be reused unchanged, each with the local disk that contains it. Devices on an old
/// disk that `is_replaced` never count as survivors.
pub fn find<'a>(
    storage: &'a StorageLayout,
    signatures: &'a [DeviceSignature],
    is_replaced: impl Fn(&str) -> bool,
) -> BTreeMap<&'a str, &'a str> {
    let (mut survivors, mut unclaimed) = (BTreeMap::new(), Vec::from_iter(signatures));
    for device in &storage.devices {
        let parent_disks: Vec<&str> =
            device.parents.iter().filter_map(|key| survivors.get(key.as_str()).copied()).collect();
        let disk = match &device.kind {
            DeviceKind::Disk(_) | DeviceKind::Partition(_) => {
                let is_free = !storage.disks_below(&device.key).iter().any(|disk| is_replaced(disk));
                // RAID members share a UUID. Remove each match, so that two devices cannot claim the same disk.
                unclaimed
                    .iter()
                    .position(|one| is_free && one.matches(device))
                    .map(|at| unclaimed.remove(at).disk.as_str())
            }
            DeviceKind::Raid(raid) => parent_disks
                .first()
                .copied()
                .filter(|_| can_run(raid, parent_disks.len(), device.parents.len())),
            _ => parent_disks.first().copied().filter(|_| parent_disks.len() == device.parents.len()),
        };
        survivors.extend(disk.map(|disk| (device.key.as_str(), disk)));
    }
    // A btrfs that lacks a member is not mounted at boot.
    let parts = survivors.clone();
    survivors.retain(|key, _| storage.members(key).iter().all(|one| parts.contains_key(one.key.as_str())));
    survivors
}

/// Whether every file system that the machine had mounted from the old `disk` is among the `survivors`.
pub fn has_fully_survived(storage: &StorageLayout, survivors: &BTreeMap<&str, &str>, disk: &str) -> bool {
    let used = storage
        .fstab
        .iter()
        .map(|entry| &entry.device)
        .chain(storage.mounts.iter().map(|mount| &mount.device));
    let devices_on_disk: Vec<&String> =
        used.flatten().filter(|key| storage.disks_below(key).iter().any(|one| one == disk)).collect();
    !devices_on_disk.is_empty() && devices_on_disk.iter().all(|key| survivors.contains_key(key.as_str()))
}
