//! The raw storage data from which the model is built. Devices are identified by kernel name.

use std::collections::{BTreeMap, BTreeSet};

use crate::model::storage::Raid;
use crate::model::storage::content::{FileSystem, Luks, PartitionTable, PhysicalVolume, VolumeGroup};
use crate::model::storage::mounts::{CapturedMount, CrypttabEntry, FstabEntry, Swap};
use crate::parse::lsblk::LsblkDevice;
use crate::parse::lvm::LvsEntry;
use crate::parse::mounts::FsUsage;
use crate::parse::sfdisk::SfdiskPartition;

#[derive(Clone, Debug, Default)]
pub(crate) struct StorageFacts {
    pub blocks: Vec<LsblkDevice>,
    pub blkid: BTreeMap<String, BTreeMap<String, String>>,
    pub by_id: BTreeMap<String, Vec<String>>,
    pub by_path: BTreeMap<String, Vec<String>>,
    /// The file name of the target of each symlink below `/dev`, such as `dm-0`.
    pub links: BTreeMap<String, String>,
    pub serials: BTreeMap<String, String>,
    pub wwns: BTreeMap<String, String>,
    /// The backing file and offset of each loop device.
    pub loops: BTreeMap<String, (String, u64)>,
    /// Disks whose first sector contains GRUB.
    pub grub_disks: BTreeSet<String>,
    pub tables: BTreeMap<String, (PartitionTable, Vec<SfdiskPartition>)>,
    pub raids: BTreeMap<String, Raid>,
    pub luks: BTreeMap<String, Luks>,
    pub file_systems: BTreeMap<String, FileSystem>,
    /// Physical volumes, by node.
    pub physical_volumes: Vec<(String, PhysicalVolume)>,
    pub volume_groups: Vec<VolumeGroup>,
    pub logical_volumes: Vec<LvsEntry>,
    pub mounts: Vec<CapturedMount>,
    pub fstab: Vec<FstabEntry>,
    pub crypttab: Vec<CrypttabEntry>,
    pub swaps: Vec<Swap>,
    /// Usage of file systems, by mount point.
    pub usage: BTreeMap<String, FsUsage>,
}

impl StorageFacts {
    /// A value from lsblk, falling back to blkid: `fstype`, `uuid`, `label`, `pttype`…
    pub(crate) fn column(&self, block: &LsblkDevice, name: &str) -> Option<String> {
        let blkid_name = match name {
            "fstype" => "TYPE".to_owned(),
            name => name.to_ascii_uppercase(),
        };
        block.column(name).or_else(|| self.blkid.get(&block.path)?.get(&blkid_name).cloned())
    }

    /// Replaces the cached content information for the `probed` devices.
    pub(crate) fn apply_probed(&mut self, probed: BTreeMap<String, BTreeMap<String, String>>) {
        for block in self.blocks.iter_mut().filter(|block| probed.contains_key(&block.path)) {
            block.columns.retain(|name, _| !["fstype", "uuid", "label"].contains(&name.as_str()));
        }
        self.blkid.extend(probed);
    }

    /// The type of a device's content, as blkid names it.
    pub(crate) fn content_type(&self, block: &LsblkDevice) -> Option<String> {
        self.column(block, "fstype")
    }

    /// True if a device can have a partition table.
    pub(crate) fn may_hold_table(block: &LsblkDevice) -> bool {
        matches!(block.kind.as_str(), "disk" | "loop" | "mpath" | "dmraid") || is_raid(block)
    }

    /// Resolves every name that is used for a device: LVM, mdadm and fstab may use any of udev's symlinks.
    pub(crate) fn resolve_links(&mut self, read_link: impl Fn(&str) -> Option<String>) {
        let members = self.raids.values().flat_map(|raid| &raid.members).map(|one| &one.device);
        let nodes = members
            .chain(self.physical_volumes.iter().map(|(node, _)| node))
            .chain(self.mounts.iter().map(|one| &one.source))
            .chain(self.fstab.iter().map(|one| &one.source))
            .chain(self.crypttab.iter().map(|one| &one.source));
        let resolve = |node: &String| Some((node.clone(), read_link(node)?.rsplit('/').next()?.to_owned()));
        self.links = nodes.filter(|node| node.starts_with("/dev/")).filter_map(resolve).collect();
    }

    /// Finds a device by any of its paths under `/dev`.
    pub(crate) fn block_of(&self, node: &str) -> Option<&LsblkDevice> {
        let is_selected = |block: &&LsblkDevice| {
            node == block.path
                || node.strip_prefix("/dev/").is_some_and(|name| name == block.kname)
                || node.strip_prefix("/dev/mapper/").is_some_and(|name| name == block.name)
                || node.strip_prefix("/dev/md/").is_some_and(|name| name == block.name)
                || self.links.get(node).is_some_and(|name| *name == block.kname || *name == block.name)
        };
        self.blocks.iter().find(is_selected)
    }

    /// The type of the file system that is mounted from a device.
    pub(crate) fn mounted_type(&self, block: &LsblkDevice) -> Option<String> {
        let is_from_device =
            |mount: &&CapturedMount| self.block_of(&mount.source).is_some_and(|one| one.kname == block.kname);
        self.mounts.iter().find(is_from_device).map(|mount| mount.fs_type.clone())
    }

    /// The mount point of a device, preferring a mount of the whole file system.
    pub(crate) fn mount_point(&self, block: &LsblkDevice) -> Option<&str> {
        let uuid = self.column(block, "uuid");
        // A btrfs mount lists only one of its devices.
        let is_from_device = |mount: &&CapturedMount| {
            let is_member =
                |one| mount.fs_type == "btrfs" && uuid.is_some() && self.column(one, "uuid") == uuid;
            self.block_of(&mount.source).is_some_and(|one| one.kname == block.kname || is_member(one))
        };
        let full_mount = self.mounts.iter().find(|mount| is_from_device(mount) && mount.fs_root == "/");
        full_mount.or_else(|| self.mounts.iter().find(is_from_device)).map(|mount| mount.target.as_str())
    }
}

pub(crate) fn is_raid(block: &LsblkDevice) -> bool {
    let is_md =
        block.kname.strip_prefix("md").is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
    block.kind != "part" && (is_md || block.kind.starts_with("raid") || block.kind == "linear")
}
