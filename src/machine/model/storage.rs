//! Disks and everything built on them, in the order in which they must be rebuilt.
//!
//! Every block device is a [`StorageDevice`], with a kind ([`DeviceKind`]: a disk, a partition, an array, an opened
//! LUKS container, a logical volume), the devices it is made of (`parents`), and a content ([`DeviceContent`]: a
//! partition table, an array's member, a LUKS header, a physical volume, a file system, swap). Typically:
//! disk (table) → partition (array member) → raid (LUKS) → opened (physical volume) → volume (ext4).
//!
//! A rebuild goes through [`StorageLayout::devices`] once, in order, and creates each device and then its content.
//! Devices refer to each other by `key`, which is the same after every boot and in every capture; kernel
//! names (`/dev/sda`) are only for display and never decide anything.

pub mod content;
pub mod mounts;
pub(crate) mod settle;

use serde::{Deserialize, Serialize};

use crate::model::storage::content::{DeviceContent, VolumeGroup};
use crate::model::storage::mounts::{CapturedMount, CrypttabEntry, FstabEntry, Swap};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StorageLayout {
    /// Every relevant block device, each after all its parents.
    pub devices: Vec<StorageDevice>,
    pub volume_groups: Vec<VolumeGroup>,
    /// Mounts, in the order in which they were made.
    pub mounts: Vec<CapturedMount>,
    pub fstab: Vec<FstabEntry>,
    pub crypttab: Vec<CrypttabEntry>,
    pub swaps: Vec<Swap>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StorageDevice {
    /// The device's stable name: `disk:wwn-0x5000…`, `disk:serial-…`, `disk:name-vda` (if it has no
    /// identity), `part:UUID`, `md:UUID`, `luks:UUID`, `lv:GROUP/VOLUME`, `loop:FILE`.
    pub key: String,
    /// The device node when captured, such as `/dev/sda1` or `/dev/mapper/vg-root`.
    pub name: String,
    pub size_bytes: u64,
    pub kind: DeviceKind,
    /// Keys of the underlying devices; empty for a disk.
    pub parents: Vec<String>,
    pub content: Option<DeviceContent>,
    pub is_read_only: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum DeviceKind {
    Disk(PhysicalDisk),
    /// A partition of the parent device.
    Partition(Partition),
    /// An md array. Its members are its parents.
    Raid(Raid),
    /// An opened LUKS (or other dm-crypt) container over its parent.
    Opened(CryptMapping),
    /// A logical volume. Its parents are the physical volumes of its group.
    Volume(LogicalVolume),
    Loop(LoopDevice),
    /// A multipath device. Its parents are the individual paths to one disk.
    Multipath {
        /// The name below `/dev/mapper`.
        name: String,
    },
    /// Any other device type, as `lsblk` names it; not rebuilt.
    Other {
        name: String,
    },
    #[default]
    Unknown,
}

/// The identity of a disk. A rebuild matches by `wwn` or `serial`, never by size alone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PhysicalDisk {
    /// World-wide name, such as `0x5002538e40a1b2c3` or `eui.…`.
    pub wwn: Option<String>,
    pub serial: Option<String>,
    pub vendor: Option<String>,
    pub model: Option<String>,
    /// Names below `/dev/disk/by-id`, sorted.
    pub by_id: Vec<String>,
    /// Names below `/dev/disk/by-path`, sorted. They identify the disk's port.
    pub by_path: Vec<String>,
    /// How the disk is connected: `nvme`, `sata`, `usb`, `virtio`…
    pub transport: Option<String>,
    pub is_rotational: bool,
    pub is_removable: bool,
    /// The smallest addressable unit.
    pub logical_sector_bytes: u32,
    /// The smallest unit that is written.
    pub physical_sector_bytes: u32,
    /// True if the first sector contains GRUB's first stage.
    pub has_grub: bool,
}

/// A partition. Its disk is its parent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Partition {
    /// Starts at 1; logical partitions start at 5.
    pub number: u32,
    pub start_bytes: u64,
    /// The type code in the table: an upper-case GUID, or a hexadecimal number such as `83`.
    pub partition_type: String,
    /// The `PARTUUID`, in lower case; `None` if the table has none.
    pub uuid: Option<String>,
    /// The `PARTLABEL`.
    pub name: Option<String>,
    /// Attributes as `sfdisk` spells them, such as `RequiredPartition` or `GUID:63`.
    pub attributes: Vec<String>,
    /// The boot flag of a DOS table.
    pub is_bootable: bool,
    /// True for the container of logical partitions.
    pub is_extended: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Raid {
    /// The UUID in `mdadm`'s format (`xxxxxxxx:xxxxxxxx:…`).
    pub uuid: String,
    /// The array name, such as `host:0`.
    pub name: Option<String>,
    /// `raid1`, `raid5`, `linear`…; `container` for IMSM and DDF.
    pub level: String,
    /// The metadata version: `1.2`, `0.90`, `imsm`…
    pub metadata: String,
    pub devices: u32,
    pub spares: u32,
    /// The chunk size per member; 0 for RAID levels without striping.
    pub chunk_bytes: u64,
    /// `left-symmetric`, `near=2`…
    pub layout: Option<String>,
    /// The location of the write-intent bitmap, if any: `internal` or a path.
    pub bitmap: Option<String>,
    /// `clean`, `active`, `degraded`… when captured.
    pub state: Option<String>,
    /// The members, sorted by role.
    pub members: Vec<RaidMember>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RaidMember {
    pub device: String,
    /// The member's position in the array; `None` for a spare.
    pub role: Option<u32>,
    /// `sync`, `spare`, `faulty`…
    pub state: String,
}

/// A dm-crypt mapping that is open.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CryptMapping {
    /// The name below `/dev/mapper`.
    pub name: String,
    /// The UUID in the parent's LUKS header; `None` for plain dm-crypt.
    pub uuid: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LogicalVolume {
    pub group: String,
    pub name: String,
    /// The UUID in LVM's format.
    pub uuid: String,
    /// `linear`, `striped`, `raid1`, `thin`, `thin-pool`, `cache`…
    pub segment_type: String,
    /// Attributes as `lvs` prints them, such as `-wi-ao----`.
    pub attributes: String,
    pub pool: Option<String>,
    pub origin: Option<String>,
    /// The number of stripes, or of images for a mirror.
    pub stripes: u32,
    /// The stripe size; 0 if the volume is not striped.
    pub stripe_bytes: u64,
    /// How much of a thin pool is in use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub used_bytes: Option<u64>,
    /// The size of a thin pool's metadata.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata_bytes: Option<u64>,
    pub tags: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LoopDevice {
    pub file: String,
    /// The device's offset in the backing file.
    pub offset_bytes: u64,
}

impl StorageDevice {
    /// The UUID of the device's content, unless that is a partition table.
    pub(crate) fn uuid(&self) -> Option<&str> {
        match self.content.as_ref()? {
            DeviceContent::FileSystem(fs) => fs.uuid.as_deref(),
            DeviceContent::Swap(swap) => swap.uuid.as_deref(),
            DeviceContent::Luks(luks) => Some(&luks.uuid),
            DeviceContent::PhysicalVolume(volume) => Some(&volume.uuid),
            DeviceContent::RaidMember { array } => Some(array),
            DeviceContent::Other { uuid, .. } => uuid.as_deref(),
            DeviceContent::PartitionTable(_) => None,
        }
    }

    pub(crate) fn is_efi_partition(&self) -> bool {
        let types = ["c12a7328-f81f-11d2-ba4b-00a0c93ec93b", "ef"];
        matches!(&self.kind, DeviceKind::Partition(part) if types.contains(&part.partition_type.to_lowercase().as_str()))
    }

    /// The device paths that a job may have used to refer to this device.
    pub(crate) fn nodes(&self) -> Vec<String> {
        let mut nodes = vec![self.name.clone()];
        if let DeviceKind::Volume(volume) = &self.kind {
            nodes.push(format!("/dev/{}/{}", volume.group, volume.name));
        }
        nodes
    }

    pub(crate) fn is_thin_pool(&self) -> bool {
        matches!(&self.kind, DeviceKind::Volume(volume) if volume.segment_type == "thin-pool")
    }

    /// Whether it is an internal LVM device that only exposes a volume's contents: a mirror leg, a thin pool, or the
    /// device below a snapshot.
    fn is_lvm_internal(&self) -> bool {
        self.is_thin_pool() || matches!(&self.kind, DeviceKind::Other { name } if name == "lvm")
    }

    /// True for an LVM snapshot. A cached volume also has an origin, but a hidden one, shown in brackets.
    pub fn is_snapshot(&self) -> bool {
        let DeviceKind::Volume(volume) = &self.kind else { return false };
        volume.origin.as_ref().is_some_and(|origin| !origin.starts_with('['))
    }
}

impl StorageLayout {
    pub fn device(&self, key: &str) -> Option<&StorageDevice> {
        self.devices.iter().find(|device| device.key == key)
    }

    /// The direct children of the device `key`, in order.
    pub fn children<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a StorageDevice> {
        self.devices.iter().filter(move |device| device.parents.iter().any(|parent| parent == key))
    }

    /// The device `key` and, if it belongs to a multi-device btrfs, the other members. A mount names any one of them.
    pub(crate) fn members(&self, key: &str) -> Vec<&StorageDevice> {
        fn btrfs_uuid(device: &StorageDevice) -> Option<&str> {
            let is_btrfs =
                matches!(&device.content, Some(DeviceContent::FileSystem(fs)) if fs.fs_type == "btrfs");
            device.uuid().filter(|_| is_btrfs && !device.is_snapshot() && !device.is_lvm_internal())
        }
        let own_uuid = self.device(key).and_then(btrfs_uuid);
        self.devices
            .iter()
            .filter(|one| one.key == key || own_uuid.is_some() && btrfs_uuid(one) == own_uuid)
            .collect()
    }

    /// The keys of the disks (and loop devices) that store the content of the device `key`, in order.
    pub fn disks_below(&self, key: &str) -> Vec<String> {
        let mut pending = Vec::from_iter(self.members(key).iter().rev().map(|one| one.key.clone()));
        let mut seen: Vec<String> = Vec::new();
        let mut disks = Vec::new();
        while let Some(key) = pending.pop() {
            // A malicious document may contain cycles.
            if seen.contains(&key) {
                continue;
            }
            if let Some(device) = self.device(&key) {
                if device.parents.is_empty() {
                    disks.push(key.clone())
                } else {
                    pending.extend(device.parents.iter().rev().cloned())
                }
            }
            seen.push(key);
        }
        disks
    }
}
