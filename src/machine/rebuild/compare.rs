//! Compares the old machine with the new one, for the table shown before a rebuild and for the check after it.

use std::collections::BTreeSet;

use engine::text::format::size;

use crate::action::is_same_serial;
use crate::model::boot::Firmware;
use crate::model::storage::content::DeviceContent;
use crate::model::storage::{DeviceKind, StorageDevice};
use crate::rebuild::error::RebuildError;
use crate::rebuild::expectations::{ExpectedDevice, RebuildExpectations};
use crate::rebuild::hardware::HardwareComparison;
use crate::rebuild::interfaces;
use crate::rebuild::request::RebuildPlan;
use crate::rebuild::stack::DeviceStack;
use crate::rebuild::survivors::has_fully_survived;

/// Minimum length of a serial number to search for; a shorter one would match unrelated text.
const NAME_MIN_BYTES: usize = 8;

pub(super) fn compare_disks(stack: &DeviceStack<'_>, rebuild: &mut RebuildPlan) -> Result<(), RebuildError> {
    let storage = stack.storage();
    for disk in storage.devices.iter().filter(|device| matches!(device.kind, DeviceKind::Disk(_))) {
        let devices_on_disk =
            || storage.devices.iter().filter(|device| storage.disks_below(&device.key).contains(&disk.key));
        let mount_points: BTreeSet<&str> =
            devices_on_disk().filter_map(|device| stack.mounted_at(&device.key)).collect();
        let candidates = [disk]
            .into_iter()
            .chain(storage.children(&disk.key))
            .filter(|one| !matches!(one.kind, DeviceKind::Raid(_)));
        let survivor = candidates.filter_map(|one| stack.survivors.get(one.key.as_str())).next();
        let new = match (stack.mapping.get(disk.key.as_str()), survivor) {
            (Some(mapped), _) => {
                let node = stack.options.machine.nodes.get(&mapped.to.name).cloned();
                format!(
                    "{}, {}",
                    node.unwrap_or_else(|| mapped.to.place.to_string()),
                    size(mapped.to.size_bytes)
                )
            }
            _ if mount_points.is_empty() => continue,
            (None, Some(here)) if has_fully_survived(storage, &stack.survivors, &disk.key) => {
                rebuild.hardware.kept_disks.push(disk.key.clone());
                format!("{here}, KEPT unchanged")
            }
            (None, Some(here)) => format!("{here}, incomplete, left unchanged"),
            (None, None) => "NONE".into(),
        };
        let mount_points = Vec::from_iter(mount_points).join(" ");
        rebuild.hardware.add(
            "disk",
            format!("{}, {}: {mount_points}", disk.name, size(disk.size_bytes)),
            new,
        );
    }
    rebuild.hardware.kept_nodes =
        stack.survivors.keys().filter_map(|key| storage.device(key)).flat_map(StorageDevice::nodes).collect();
    let is_leaf = |device: &&StorageDevice| {
        device.is_thin_pool()
            || matches!(device.content, Some(DeviceContent::FileSystem(_) | DeviceContent::Swap(_)))
    };
    for device in stack
        .devices()
        .filter(is_leaf)
        .filter(|device| stack.size(&device.key) >> 20 < device.size_bytes >> 20)
    {
        rebuild.hardware.add(
            "smaller",
            format!("{}, {}", stack.title(device), size(device.size_bytes)),
            size(stack.size(&device.key)),
        );
    }
    let maybe_unfinished =
        BTreeSet::from_iter(stack.survivors.values().filter(|here| may_be_unfinished(stack, here)));
    rebuild.hardware.lacks.extend(maybe_unfinished.into_iter().map(|here| {
        format!("{here} is kept, but an earlier rebuild may have left it partly restored; if so, rebuild on it too")
    }));
    check_duplicate_uuids(stack, &mut rebuild.warnings)
}

/// A rebuild gives its disks the old UUIDs before it restores their data. If serial numbers cannot distinguish such a disk from
/// the original, it is suspect if a target disk also has old UUIDs.
fn may_be_unfinished(stack: &DeviceStack<'_>, disk_node: &str) -> bool {
    let machine = &stack.options.machine;
    let old = Vec::from_iter(stack.storage().devices.iter().filter_map(|device| match &device.kind {
        DeviceKind::Disk(disk) if !stack.is_rebuilt(&device.key) => disk.serial.as_ref(),
        _ => None,
    }));
    match machine.signatures.iter().find(|one| one.disk == disk_node).and_then(|one| one.serial.as_ref()) {
        Some(serial) if !old.is_empty() => !old.iter().any(|old| is_same_serial(old, serial)),
        _ => {
            machine.overwritten_signatures.iter().any(|one| stack.devices().any(|device| one.matches(device)))
        }
    }
}

/// Detects a replaced disk that is still connected, and so has the same UUIDs as its replacement.
fn check_duplicate_uuids(stack: &DeviceStack<'_>, warnings: &mut Vec<String>) -> Result<(), RebuildError> {
    let mut disks = BTreeSet::new();
    for signature in &stack.options.machine.signatures {
        match stack
            .devices()
            .find(|device| signature.matches(device))
            .and_then(|device| device.content.as_ref())
        {
            Some(DeviceContent::PhysicalVolume(volume)) => {
                return Err(RebuildError::DuplicateGroup {
                    disk: signature.disk.clone(),
                    group: volume.group.clone().unwrap_or_default(),
                });
            }
            Some(_) => drop(disks.insert(&signature.disk)),
            None => {}
        }
    }
    let warn = |disk| {
        format!(
            "{disk} is an old disk with the same UUIDs: disconnect it before rebooting, or the machine may use it instead"
        )
    };
    warnings.extend(disks.into_iter().map(warn));
    Ok(())
}

pub(super) fn compare_firmware(stack: &DeviceStack<'_>, hardware: &mut HardwareComparison) {
    let (boot, is_uefi) = (&stack.state.boot, stack.options.firmware == Firmware::Uefi);
    let Some(first) = boot.loaders.first() else { return };
    let firmware_label = |is_uefi: bool, is_secure: bool| match (is_uefi, is_secure) {
        (true, true) => "UEFI with Secure Boot",
        (true, false) => "UEFI",
        (false, _) => "BIOS",
    };
    let old_firmware = firmware_label(first.platform.ends_with("efi"), boot.secure_boot == Some(true));
    if stack.boots_elsewhere() {
        return hardware.add("firmware", old_firmware.into(), "unknown".into());
    }
    let is_secure = stack.options.machine.has_secure_boot;
    let new_firmware = firmware_label(is_uefi, is_secure);
    hardware.add("firmware", old_firmware.into(), new_firmware.into());
    let has_shim =
        boot.loaders.iter().flat_map(|loader| &loader.efi_programs).any(|program| program.contains("/shim"));
    hardware.lacks.extend(if boot.loaders.iter().all(|loader| loader.platform.ends_with("efi") != is_uefi) {
        Some(format!("the old machine booted with {old_firmware}, but this rescue system uses {new_firmware}: set the firmware to {old_firmware} before rebooting"))
    } else if is_secure && boot.secure_boot != Some(true) && !has_shim {
        Some("the machine has no signed boot loader: disable Secure Boot before rebooting".into())
    } else if !is_uefi && stack.mapping.iter().any(|(key, new)| stack.holds_root(key) && new.sector_bytes > 512) {
        Some("a BIOS cannot boot from a disk with 4096-byte sectors".into())
    } else {
        None
    });
}

/// The properties that the final inspection verifies.
pub(super) fn expectations(stack: &DeviceStack<'_>) -> RebuildExpectations {
    let (storage, mut likeness) = (stack.storage(), RebuildExpectations::default());
    for device in stack.devices() {
        let is_used = stack.mounted_at(&device.key).is_some()
            || matches!(device.content, Some(DeviceContent::Swap(_)))
            || storage.children(&device.key).any(|child| stack.is_rebuilt(&child.key));
        likeness.devices.extend(
            ExpectedDevice::from_captured(device, stack.title(device), stack.node(device))
                .filter(|_| is_used),
        );
        if let (DeviceKind::Disk(disk), Some(new)) = (&device.kind, stack.mapping.get(device.key.as_str())) {
            let names = [&disk.serial, &disk.wwn].into_iter().flatten();
            let new = new.to.place.to_string();
            likeness
                .old_names
                .extend(names.filter(|name| name.len() >= NAME_MIN_BYTES && !new.contains(*name)).cloned());
        }
    }
    let fstab = storage.fstab.iter().map(|entry| (&entry.source, &entry.device));
    for (source, key) in fstab.chain(storage.crypttab.iter().map(|entry| (&entry.source, &entry.device))) {
        if let Some(device) =
            key.as_ref().filter(|key| stack.has_survived(key)).and_then(|key| storage.device(key))
        {
            likeness
                .survivors
                .extend(device.uuid().map(|uuid| format!("UUID={uuid}")).into_iter().chain([source.clone()]));
        }
    }
    let target_interfaces = &stack.options.machine.interfaces;
    for old in interfaces::used_interfaces(&stack.state.network) {
        let Some(mac) = old.hardware_mac().filter(|mac| target_interfaces.iter().all(|new| new.mac != *mac))
        else {
            continue;
        };
        likeness.old_names.push(mac.to_owned());
        let driver =
            old.driver.iter().filter(|_| target_interfaces.iter().all(|new| new.driver != old.driver));
        likeness.old_cards.extend(driver.chain(&old.bus).filter(|_| !target_interfaces.is_empty()).cloned());
    }
    likeness
}
