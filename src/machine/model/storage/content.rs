//! The content of a device: a partition table, a RAID, LUKS or LVM header, a file system, or swap.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum DeviceContent {
    /// A partition table. Each partition is a child of this device.
    PartitionTable(PartitionTable),
    /// A RAID member. The array is a child of this device.
    RaidMember {
        array: String,
    },
    /// A LUKS header. If the container was open, the decrypted mapping is a child of this device.
    Luks(Luks),
    PhysicalVolume(PhysicalVolume),
    FileSystem(FileSystem),
    Swap(SwapArea),
    /// Something else that `blkid` has a name for, such as `zfs_member`, `BitLocker`; not rebuilt.
    Other {
        name: String,
        uuid: Option<String>,
        label: Option<String>,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PartitionTable {
    /// `gpt` or `dos`.
    pub label: String,
    /// The disk's GUID in lower case, or a DOS table's `0x…` id.
    pub uuid: Option<String>,
    /// The sector size that the table uses.
    pub sector_bytes: u32,
    /// The first usable sector (GPT only).
    pub first_sector: Option<u64>,
    pub last_sector: Option<u64>,
    /// Number of entries in the table, if it is not the usual 128.
    pub length: Option<u32>,
    /// The output of `sfdisk --dump`, which `sfdisk` can read.
    pub dump: Option<String>,
}

/// A LUKS header, without secrets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Luks {
    /// 1 or 2.
    pub version: u32,
    pub uuid: String,
    pub label: Option<String>,
    pub subsystem: Option<String>,
    /// Persistent flags, such as `allow-discards`.
    pub flags: Vec<String>,
    /// Cipher and mode, such as `aes-xts-plain64`.
    pub cipher: Option<String>,
    pub key_bits: Option<u32>,
    /// The encryption sector size (512 for LUKS 1).
    pub sector_bytes: Option<u32>,
    pub data_offset_bytes: Option<u64>,
    /// The hash algorithm of the key digest, such as `sha256`.
    pub hash: Option<String>,
    pub slots: Vec<LuksSlot>,
    /// Token types, such as `systemd-tpm2` or `clevis`.
    pub tokens: Vec<String>,
    /// Path of the saved header below the state's directory, if the user agreed to keep it.
    pub header_file: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LuksSlot {
    pub number: u32,
    /// `argon2id`, `pbkdf2`…
    pub kdf: Option<String>,
    /// `normal`, `prefer`, `ignore`.
    pub priority: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PhysicalVolume {
    /// The UUID in LVM's format.
    pub uuid: String,
    /// The volume group, if any.
    pub group: Option<String>,
    /// The offset of the first extent.
    pub data_offset_bytes: u64,
    /// The size that the group can use.
    pub size_bytes: u64,
    pub free_bytes: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct VolumeGroup {
    pub name: String,
    /// The UUID in LVM's format.
    pub uuid: String,
    pub extent_bytes: u64,
    pub size_bytes: u64,
    pub free_bytes: u64,
    /// Device keys of the group's physical volumes.
    pub devices: Vec<String>,
    pub tags: Vec<String>,
    /// The file that `vgcfgbackup` wrote, for `vgcfgrestore`.
    pub backup: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FileSystem {
    /// `ext4`, `xfs`, `btrfs`, `vfat`…
    pub fs_type: String,
    /// The UUID as `blkid` prints it (`1234-ABCD` for FAT).
    pub uuid: Option<String>,
    pub label: Option<String>,
    /// The block size, or the cluster size for FAT.
    pub block_bytes: Option<u32>,
    /// The file system's size, which may be less than the device's.
    pub size_bytes: Option<u64>,
    /// Used bytes at the time of the capture; `None` if it was not mounted.
    pub used_bytes: Option<u64>,
    /// Number of inodes; `None` if they are created as needed.
    pub inodes: Option<u64>,
    pub used_inodes: Option<u64>,
    /// Enabled features, as the file system's tools name them, sorted.
    pub features: Vec<String>,
    /// Further options for `mkfs`: `inode_bytes`, `reserved_blocks`, `fat_bits`…
    pub options: BTreeMap<String, String>,
    /// btrfs only: the subvolumes, parents first.
    pub subvolumes: Vec<Subvolume>,
    /// btrfs: profiles by kind (`data`, `metadata`, `system`).
    pub profiles: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Subvolume {
    pub id: u64,
    /// The path from the root of the file system.
    pub path: String,
    /// True for the subvolume that is mounted by default.
    pub is_default: bool,
    pub is_read_only: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SwapArea {
    pub uuid: Option<String>,
    pub label: Option<String>,
}
