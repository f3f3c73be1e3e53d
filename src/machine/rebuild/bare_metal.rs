//! Plans the rebuild of a whole machine on empty disks, turning a request into ordered actions.

use std::collections::BTreeSet;

use crate::action::{DiskIdentity, DiskLocation, TargetDisk};
use crate::model::SystemState;
use crate::model::storage::mounts::MountClass;
use crate::model::storage::{DeviceKind, PhysicalDisk, StorageDevice, StorageLayout};
use crate::rebuild::error::RebuildError;
use crate::rebuild::request::{BareMetalRequest, DiskMapping, RebuildOptions, RebuildPlan};
use crate::rebuild::stack::DeviceStack;
use crate::rebuild::{boot, compare, file_systems, identity, interfaces, layers, partitions};

/// Paths of a snapshot, in gitignore syntax, that are never restored to a bare machine: those that the
/// kernel creates itself, and lifeboat's attachments.
pub const NEVER_RESTORED: &[&str] =
    &["/.lifeboat", "/dev/*", "/proc/*", "/sys/*", "/run/*", "/tmp/*", "lost+found"];

/// Plans the rebuild, or says why it is impossible.
pub fn plan(request: &BareMetalRequest<'_>) -> Result<RebuildPlan, RebuildError> {
    check_mapping(request)?;
    let mut rebuild = RebuildPlan::default();
    let mut stack = DeviceStack::new(request, &mut rebuild.warnings)?;
    stack.compute_sizes()?;
    partitions::plan(&stack, &mut rebuild)?;
    layers::plan(&stack, &mut rebuild)?;
    file_systems::plan(&stack, &mut rebuild)?;
    identity::plan(&stack, &mut rebuild)?;
    compare::compare_disks(&stack, &mut rebuild)?;
    interfaces::plan(&stack, &mut rebuild)?;
    compare::compare_firmware(&stack, &mut rebuild.hardware);
    boot::plan(&stack, &mut rebuild)?;
    Ok(rebuild)
}

/// Returns an error if `/` is on the machine's own disks, but not on a device that a rebuild can recreate, as with ZFS.
pub fn root_blocker(storage: &StorageLayout) -> Option<RebuildError> {
    let root = storage.mounts.iter().rfind(|mount| mount.target == "/")?;
    // A path below /dev that lsblk has not listed is reported as disks that were not captured.
    let is_pooled =
        root.device.is_none() && root.class() == MountClass::Local && !root.source.starts_with("/dev/");
    is_pooled.then(|| RebuildError::RootType { fs_type: root.fs_type.clone() })
}

/// The reason why a rebuild would be impossible even on identical disks. Also `None` if `/` is not on a disk.
pub(crate) fn rebuild_blocker(state: &SystemState) -> Option<RebuildError> {
    let storage = &state.storage;
    if let Some(blocker) = root_blocker(storage) {
        return Some(blocker);
    }
    let root = storage.mounts.iter().rfind(|mount| mount.target == "/")?.device.as_ref()?;
    let used_devices = storage.fstab.iter().flat_map(|entry| &entry.device).chain([root]);
    let keys: BTreeSet<String> = used_devices.flat_map(|key| storage.disks_below(key)).collect();
    let identical_mapping = |(number, device): (usize, &StorageDevice)| {
        let DeviceKind::Disk(disk) = &device.kind else { return None };
        let name = format!("disk{number}");
        let to = TargetDisk {
            place: DiskLocation::Image { path: format!("/{name}") },
            name,
            size_bytes: device.size_bytes,
        };
        Some(DiskMapping { from: device.key.clone(), to, sector_bytes: disk.logical_sector_bytes })
    };
    let devices = storage.devices.iter().filter(|device| keys.contains(&device.key));
    let disks: Vec<DiskMapping> = devices.enumerate().filter_map(identical_mapping).collect();
    plan(&BareMetalRequest { state, disks: &disks, root: "/mnt", options: &RebuildOptions::default() }).err()
}

/// Finds the captured disk `identity`: by path only if it has no WWN or serial, and never by size.
pub fn captured_disk<'a>(
    storage: &'a StorageLayout,
    identity: &DiskIdentity,
) -> Result<&'a StorageDevice, RebuildError> {
    let disks = storage.devices.iter().filter_map(|device| match &device.kind {
        DeviceKind::Disk(disk) => Some((device, disk)),
        _ => None,
    });
    let matches: Vec<_> =
        disks.clone().filter(|(device, disk)| is_selected(device, disk, identity)).collect();
    let show = |(device, disk): &(&StorageDevice, &PhysicalDisk)| identity_of(device, disk).to_string();
    match matches.as_slice() {
        [(device, _)] => Ok(device),
        [] => Err(RebuildError::NoSuchDisk {
            identity: identity.clone(),
            known: disks.map(|pair| show(&pair)).collect(),
        }),
        several => Err(RebuildError::Ambiguous {
            identity: identity.clone(),
            matches: several.iter().map(show).collect(),
        }),
    }
}

/// True if `identity` identifies this disk, by WWN and serial number if given, otherwise by path.
fn is_selected(device: &StorageDevice, disk: &PhysicalDisk, identity: &DiskIdentity) -> bool {
    let disk_identity = identity_of(device, disk);
    if !identity.is_anonymous() {
        return identity.identifies(&disk_identity);
    }
    let Some(path) = &identity.path else { return false };
    let matches_link = |dir: &str, names: &[String]| names.iter().any(|name| *path == format!("{dir}{name}"));
    *path == device.name
        || matches_link("/dev/disk/by-id/", &disk.by_id)
        || matches_link("/dev/disk/by-path/", &disk.by_path)
}

/// The properties that distinguish the disk from all others.
pub fn identity_of(device: &StorageDevice, disk: &PhysicalDisk) -> DiskIdentity {
    DiskIdentity {
        wwn: disk.wwn.clone(),
        serial: disk.serial.clone(),
        model: disk.model.clone(),
        path: Some(device.name.clone()),
    }
}

fn check_mapping(request: &BareMetalRequest<'_>) -> Result<(), RebuildError> {
    let mut seen = BTreeSet::new();
    for mapping in request.disks {
        let (from, to) = (format!("the captured disk {}", mapping.from), mapping.to.place.to_string());
        if request.state.storage.device(&mapping.from).is_none() {
            return Err(RebuildError::NoSuchDisk {
                identity: DiskIdentity { path: Some(mapping.from.clone()), ..DiskIdentity::default() },
                known: request.state.storage.devices.iter().map(|device| device.key.clone()).collect(),
            });
        }
        for what in [from, to.clone(), format!("the target named {}", mapping.to.name)] {
            if !seen.insert(what.clone()) {
                return Err(RebuildError::MappedTwice { what });
            }
        }
        if let DiskLocation::Device(identity) = &mapping.to.place {
            if request.options.protected_disks.iter().any(|protected| protected.may_match(identity)) {
                return Err(RebuildError::Protected { target: to });
            }
            let duplicates = request.disks.iter().filter(|other| match &other.to.place {
                DiskLocation::Device(other) => other.may_match(identity),
                DiskLocation::Image { .. } => false,
            });
            if duplicates.count() > 1 {
                return Err(RebuildError::MappedTwice { what: to });
            }
        }
    }
    Ok(())
}
