//! The captured devices that are rebuilt, with their names during the rebuild and their new sizes.

use std::collections::{BTreeMap, BTreeSet};

use crate::action::{DiskLocation, disk_placeholder, partition_placeholder};
use crate::model::SystemState;
use crate::model::storage::content::DeviceContent;
use crate::model::storage::{DeviceKind, LogicalVolume, StorageDevice, StorageLayout};
use crate::parse::lvm::mapper_name;
use crate::rebuild::error::RebuildError;
use crate::rebuild::request::{BareMetalRequest, DiskMapping, RebuildOptions};
use crate::rebuild::survivors::{self, can_run};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PartitionExtent {
    pub start_bytes: u64,
    pub size_bytes: u64,
}

impl PartitionExtent {
    pub(crate) fn end_bytes(self) -> u64 {
        self.start_bytes.saturating_add(self.size_bytes)
    }
}

/// The devices of the captured machine that are rebuilt.
pub(super) struct DeviceStack<'a> {
    pub state: &'a SystemState,
    pub options: &'a RebuildOptions,
    /// The directory below which the new machine is assembled.
    pub root: &'a str,
    /// The target of each disk, by the captured disk's key.
    pub mapping: BTreeMap<&'a str, &'a DiskMapping>,
    /// The new position of each partition, by key.
    pub extents: BTreeMap<&'a str, PartitionExtent>,
    /// Keys of the devices that are rebuilt.
    rebuilt: BTreeSet<&'a str>,
    /// The surviving devices, by key, each with the disk of this machine that contains it.
    pub survivors: BTreeMap<&'a str, &'a str>,
    /// The new size of each rebuilt device, in bytes.
    pub sizes: BTreeMap<&'a str, u64>,
}

impl<'a> DeviceStack<'a> {
    /// Decides which devices are rebuilt.
    pub(crate) fn new(
        request: &BareMetalRequest<'a>,
        warnings: &mut Vec<String>,
    ) -> Result<Self, RebuildError> {
        let mut stack = DeviceStack {
            state: request.state,
            options: request.options,
            root: request.root,
            mapping: request.disks.iter().map(|mapped| (mapped.from.as_str(), mapped)).collect(),
            extents: BTreeMap::new(),
            rebuilt: BTreeSet::new(),
            survivors: BTreeMap::new(),
            sizes: BTreeMap::new(),
        };
        stack.check_names()?;
        stack.select_devices(warnings);
        let is_replaced = |disk: &str| stack.mapping.contains_key(disk) || stack.holds_root(disk);
        stack.survivors = survivors::find(stack.storage(), &request.options.machine.signatures, is_replaced);
        stack.survivors.retain(|key, _| !stack.rebuilt.contains(key));
        stack.check_omitted_devices(warnings)?;
        Ok(stack)
    }

    pub(crate) fn storage(&self) -> &'a StorageLayout {
        &self.state.storage
    }

    /// The devices that are rebuilt, parents first.
    pub(crate) fn devices(&self) -> impl Iterator<Item = &'a StorageDevice> + '_ {
        self.storage().devices.iter().filter(|device| self.is_rebuilt(&device.key))
    }

    /// True if the device `key` is rebuilt.
    pub(crate) fn is_rebuilt(&self, key: &str) -> bool {
        self.rebuilt.contains(key)
    }

    pub(crate) fn has_survived(&self, key: &str) -> bool {
        self.survivors.contains_key(key)
    }

    /// The largest sectors among the new disks below the device `key`.
    pub(crate) fn sector_bytes(&self, key: &str) -> u32 {
        let disks = self.storage().disks_below(key);
        disks
            .iter()
            .filter_map(|disk| Some(self.mapping.get(disk.as_str())?.sector_bytes))
            .fold(512, u32::max)
    }

    /// The rebuilt volumes of `group`.
    pub(crate) fn volumes(&self, group: &str) -> Vec<(&'a StorageDevice, &'a LogicalVolume)> {
        let volume_in_group = |device: &'a StorageDevice| match &device.kind {
            DeviceKind::Volume(volume) if volume.group == group => Some((device, volume)),
            _ => None,
        };
        self.devices().filter_map(volume_in_group).collect()
    }

    /// True if all targets are images, so the machine will run on different hardware than the rebuild does.
    pub(crate) fn targets_only_images(&self) -> bool {
        self.mapping.values().all(|mapped| matches!(mapped.to.place, DiskLocation::Image { .. }))
    }

    /// True if the machine that runs the rebuild is not the one that will boot.
    pub(crate) fn boots_elsewhere(&self) -> bool {
        self.targets_only_images() || self.options.machine.is_foreign
    }

    pub(crate) fn size(&self, key: &str) -> u64 {
        self.sizes.get(key).copied().unwrap_or(0)
    }

    /// The device's node while the machine is rebuilt.
    pub(crate) fn node(&self, device: &StorageDevice) -> String {
        match &device.kind {
            DeviceKind::Disk(_) | DeviceKind::Loop(_) | DeviceKind::Multipath { .. } => self
                .mapping
                .get(device.key.as_str())
                .map(|mapped| disk_placeholder(&mapped.to.name))
                .unwrap_or_default(),
            DeviceKind::Partition(part) => {
                let parent = device.parents.first().and_then(|key| self.mapping.get(key.as_str()));
                parent.map(|mapped| partition_placeholder(&mapped.to.name, part.number)).unwrap_or_default()
            }
            DeviceKind::Opened(opened) => format!("/dev/mapper/{}", opened.name),
            DeviceKind::Volume(volume) => {
                format!("/dev/mapper/{}", mapper_name(&volume.group, &volume.name))
            }
            _ => device.name.clone(),
        }
    }

    /// The id of the action that makes the node of the device available.
    pub(crate) fn ready_action_id(&self, key: &str) -> String {
        let Some(device) = self.storage().device(key) else { return String::new() };
        let target =
            |key: &str| self.mapping.get(key).map(|mapped| mapped.to.name.clone()).unwrap_or_default();
        match &device.kind {
            DeviceKind::Partition(_) => {
                format!("partition:{}", device.parents.first().map(|key| target(key)).unwrap_or_default())
            }
            DeviceKind::Raid(_) => format!("assemble:{}", device.name),
            DeviceKind::Opened(opened) => format!("open:{}", opened.name),
            DeviceKind::Volume(volume) => format!("activate:{}", volume.group),
            _ => format!("attach:{}", target(key)),
        }
    }

    /// The names of the target disks that underlie the device `key`.
    pub(crate) fn targets(&self, key: &str) -> Vec<String> {
        let mut names: Vec<String> = Vec::new();
        for disk_key in self.storage().disks_below(key) {
            if let Some(mapped) = self.mapping.get(disk_key.as_str())
                && !names.contains(&mapped.to.name)
            {
                names.push(mapped.to.name.clone());
            }
        }
        names
    }

    /// The shortest mount point of a device's contents, from fstab and from the captured mounts.
    pub(crate) fn mounted_at(&self, key: &str) -> Option<&'a str> {
        let storage = self.storage();
        let members = storage.members(key);
        let is_member =
            |device_key: &Option<String>| members.iter().any(|one| device_key.as_ref() == Some(&one.key));
        let fstab = storage.fstab.iter().filter(|entry| is_member(&entry.device));
        let mounts = storage.mounts.iter().filter(|mount| is_member(&mount.device));
        let targets = fstab.map(|entry| &entry.target).chain(mounts.map(|mount| &mount.target));
        targets.map(String::as_str).filter(|target| target.starts_with('/')).min_by_key(|target| target.len())
    }

    /// A device's display name: its mount point, or else its captured name.
    pub(crate) fn title(&self, device: &'a StorageDevice) -> &'a str {
        self.mounted_at(&device.key).unwrap_or(&device.name)
    }

    pub(crate) fn holds_root(&self, key: &str) -> bool {
        let mut pending = vec![key];
        let mut seen = BTreeSet::new();
        while let Some(key) = pending.pop() {
            if !seen.insert(key) {
                continue;
            }
            if self.mounted_at(key) == Some("/") {
                return true;
            }
            pending.extend(self.storage().children(key).map(|child| child.key.as_str()));
        }
        false
    }

    /// Validates names, because they go into command lines and paths. A genuine capture has no name that
    /// looks like an option or escapes its directory.
    fn check_names(&self) -> Result<(), RebuildError> {
        let check_name = |what: &'static str, name: &str| {
            let is_plain = |c: char| c.is_ascii_alphanumeric() || "+_.-:".contains(c);
            if !name.is_empty() && !name.starts_with(['-', '.']) && name.chars().all(is_plain) {
                Ok(())
            } else {
                Err(RebuildError::InvalidName { what, name: name.to_owned() })
            }
        };
        for device in &self.storage().devices {
            match &device.kind {
                DeviceKind::Opened(opened) => check_name("device mapping", &opened.name)?,
                DeviceKind::Volume(volume) => {
                    check_name("volume group", &volume.group)?;
                    check_name("volume", &volume.name)?;
                }
                DeviceKind::Raid(_) => {
                    let name = device.name.strip_prefix("/dev/md/").or(device.name.strip_prefix("/dev/"));
                    check_name("array", name.unwrap_or_default())?;
                }
                _ => {}
            }
            if let Some(DeviceContent::FileSystem(fs)) = &device.content {
                check_name("file system type", &fs.fs_type)?;
                fs.uuid.as_deref().map_or(Ok(()), |uuid| check_name("UUID", uuid))?;
            }
        }
        let targets = self.storage().fstab.iter().map(|entry| &entry.target);
        for target in targets.chain(self.storage().mounts.iter().map(|mount| &mount.target)) {
            if target.split('/').any(|part| part == "..") {
                return Err(RebuildError::InvalidName { what: "mount point", name: target.clone() });
            }
        }
        Ok(())
    }

    /// Selects the devices to rebuild: those entirely on mapped disks, plus arrays that can run degraded.
    fn select_devices(&mut self, warnings: &mut Vec<String>) {
        for device in &self.storage().devices {
            let rebuilt_count = device.parents.iter().filter(|parent| self.is_rebuilt(parent)).count();
            let parent_count = device.parents.len();
            let can_rebuild = match &device.kind {
                _ if self.mapping.contains_key(device.key.as_str()) => true,
                _ if self.is_unused_snapshot(device) => {
                    warnings.push(format!("the LVM snapshot {} is not recreated", device.name));
                    false
                }
                DeviceKind::Other { name } if name == "lvm" && self.is_part_of_volume(device) => false,
                DeviceKind::Raid(raid) if rebuilt_count < parent_count && rebuilt_count > 0 => {
                    let is_viable = can_run(raid, rebuilt_count, parent_count);
                    if is_viable {
                        let name = &device.name;
                        warnings.push(format!(
                            "the array {name} is created with {rebuilt_count} of its {parent_count} members; \
                             add the others later with mdadm"
                        ));
                    }
                    is_viable
                }
                _ => parent_count > 0 && rebuilt_count == parent_count,
            };
            if can_rebuild {
                self.rebuilt.insert(&device.key);
            }
        }
    }

    /// True for an LVM snapshot that is not used at boot. Other snapshots are rebuilt as ordinary volumes.
    fn is_unused_snapshot(&self, device: &StorageDevice) -> bool {
        let fstab = self.storage().fstab.iter().flat_map(|entry| &entry.device);
        let mut used = fstab.chain(self.storage().crypttab.iter().flat_map(|entry| &entry.device));
        device.is_snapshot() && !used.any(|key| *key == device.key) && !self.holds_root(&device.key)
    }

    /// True for an internal device that LVM creates for a volume, such as `vg-root-real` or `vg-pool_tdata`.
    fn is_part_of_volume(&self, device: &StorageDevice) -> bool {
        let volumes = self.storage().devices.iter().filter(|one| matches!(one.kind, DeviceKind::Volume(_)));
        let mut suffixes = volumes.filter_map(|volume| device.name.strip_prefix(&self.node(volume)));
        suffixes.any(|suffix| suffix.starts_with(['-', '_']))
    }

    /// Fails if a device needed for booting is omitted. Warns about other omitted devices.
    fn check_omitted_devices(&self, warnings: &mut Vec<String>) -> Result<(), RebuildError> {
        if !self.storage().devices.iter().any(|device| self.holds_root(&device.key)) {
            let report = self.state.collectors.iter().find(|report| report.name == "storage");
            let why = report.and_then(|report| report.warnings.first().cloned());
            let why = why.unwrap_or_else(|| "no device is mounted at /; capture the state as root".into());
            return Err(RebuildError::NotCaptured { what: "disks", why });
        }
        for device in &self.storage().devices {
            let Some(target) = self.mounted_at(&device.key) else { continue };
            // The boot loader is installed by the machine's own programs, and to its own directories.
            let is_needed_for_boot = ["/", "/boot", "/boot/efi", "/usr", "/etc"].contains(&target);
            if self.is_rebuilt(&device.key) || self.has_survived(&device.key) && !is_needed_for_boot {
                continue;
            }
            let disk_keys = self.storage().disks_below(&device.key);
            let disk = Vec::from_iter(
                disk_keys.iter().filter_map(|key| Some(self.storage().device(key)?.name.as_str())),
            )
            .join(", ");
            if is_needed_for_boot || target == "/var" {
                return Err(RebuildError::Unmapped { what: target.to_owned(), disk });
            }
            if self.is_unused_snapshot(device) {
                continue;
            }
            warnings.push(format!(
                "{target} was on the disk {disk}, which has no replacement: its line in fstab is commented out, and its files \
                 are restored to the parent file system"
            ));
        }
        Ok(())
    }
}
