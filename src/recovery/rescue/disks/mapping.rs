//! Maps old disks and network interfaces to their replacements.

use std::path::Path;

use engine::sys::file::absolute;
use engine::text::format::size;
use machine::action::DiskIdentity;
use machine::model::SystemState;
use machine::model::storage::{DeviceKind, PhysicalDisk, StorageDevice};
use machine::rebuild::bare_metal::identity_of;
use machine::rebuild::hardware::TargetInterface;

use crate::plan::file::model::{DiskName, DiskSpec, InterfaceSpec};
use crate::plan::init::is_permanent_disk;
use crate::rescue::error::RescueError;

/// The value that lets the user pick the disks from a list.
pub const ASK: &str = "ask";

/// The disks that belong to the machine; those with `/` come first.
pub fn system_disks(state: &SystemState) -> Vec<(&StorageDevice, &PhysicalDisk)> {
    let storage = &state.storage;
    let root =
        storage.mounts.iter().rfind(|mount| mount.target == "/").and_then(|mount| mount.device.as_ref());
    let below_root = root.map(|key| storage.disks_below(key)).unwrap_or_default();
    let mut disks = Vec::new();
    for device in storage.devices.iter().filter(|device| is_permanent_disk(state, &device.key)) {
        if let DeviceKind::Disk(disk) = &device.kind {
            disks.push((device, disk));
        }
    }
    disks.sort_by_key(|(device, _)| !below_root.contains(&device.key));
    disks
}

/// Parses `[OLD=]NEW` and normalises it, so that it does not depend on the working directory.
pub fn normalize(input: &str) -> Result<String, String> {
    if input == ASK {
        return Ok(ASK.into());
    }
    let (old, new) = split(input);
    let new = match new.split_once(':') {
        Some(("image", "")) => return Err("specify an image as image:FILE".into()),
        Some(("image", file)) => format!("image:{}", absolute(Path::new(file)).display()),
        Some(("serial" | "wwn" | "path", _)) => new.to_owned(),
        _ if new.starts_with("/dev/") => new.to_owned(),
        _ if new.contains('/') => return Err(format!("for a file, write image:{new}")),
        _ => format!("serial:{new}"),
    };
    DiskName::parse(&new)?;
    Ok(old.map(|old| format!("{old}={new}")).unwrap_or(new))
}

fn split(input: &str) -> (Option<&str>, &str) {
    match input.split_once('=').filter(|(old, _)| !old.starts_with("image:")) {
        Some((old, new)) => (Some(old), new),
        None => (None, input),
    }
}

/// The mapping for `mappings` disks, in normalised form. Those without `OLD=` replace the remaining old disks in order.
pub fn map_disks(
    state: &SystemState,
    mappings: &[String],
    size_bytes: Option<u64>,
    wipe: bool,
) -> Result<Vec<DiskSpec>, RescueError> {
    let mut unmapped = system_disks(state);
    let disk_list = describe(&unmapped);
    let mut mappings: Vec<(Option<&str>, &str)> = mappings.iter().map(|one| split(one)).collect();
    mappings.sort_by_key(|(old, _)| old.is_none());
    let mut mapped = Vec::new();
    for (old, new) in mappings {
        let is_match = |(device, disk): &(&StorageDevice, &PhysicalDisk)| {
            let serial = DiskIdentity { serial: old.map(str::to_owned), ..DiskIdentity::default() };
            let name = old.and_then(|old| DiskName::parse(old).ok()).unwrap_or(DiskName::Device(serial));
            old.is_none_or(|old| device.name.strip_prefix("/dev/") == Some(old))
                || matches!(name, DiskName::Device(name) if name.identifies(&identity_of(device, disk)))
        };
        let Some((device, disk)) = unmapped.iter().position(is_match).map(|at| unmapped.remove(at)) else {
            return Err(RescueError::Infeasible(format!(
                "{new} has no disk to replace; the machine had {disk_list}"
            )));
        };
        let to = DiskName::parse(new).map_err(RescueError::Infeasible)?;
        let size = size_bytes.filter(|_| matches!(to, DiskName::Image(_)));
        mapped.push(DiskSpec { from: DiskName::Device(identity_of(device, disk)), to, size, wipe });
    }
    Ok(mapped)
}

/// Parses `OLD=NEW`, where `NEW` is a MAC address or the name of an interface in `available`.
pub fn parse_interface(
    state: &SystemState,
    input: &str,
    available: &[TargetInterface],
) -> Result<InterfaceSpec, RescueError> {
    let (old, new) = input.split_once('=').unwrap_or((input, ""));
    let original_interfaces = state.network.interfaces.iter().filter(|one| one.hardware_mac().is_some());
    let original_names: Vec<&str> = original_interfaces.map(|one| one.name.as_str()).collect();
    let is_address = new.len() == 17
        && new.split(':').all(|pair| pair.len() == 2 && pair.chars().all(|c| c.is_ascii_hexdigit()));
    let mac = available
        .iter()
        .find(|one| one.name == new)
        .map(|one| one.mac.clone())
        .or(is_address.then(|| new.to_lowercase()));
    mac.filter(|_| original_names.contains(&old)).map(|mac| InterfaceSpec { name: old.into(), mac }).ok_or_else(|| {
        let alternatives: String = available.iter().map(|one| format!(", or {}", one.name)).collect();
        RescueError::Infeasible(format!(
            "--interface {input} is not OLD=NEW: OLD must be one of [{}]; NEW must be a MAC address{alternatives}",
            original_names.join(", ")
        ))
    })
}

fn describe(disks: &[(&StorageDevice, &PhysicalDisk)]) -> String {
    let describe_disk = |(device, disk): &(&StorageDevice, &PhysicalDisk)| {
        format!("{} ({})", identity_of(device, disk), size(device.size_bytes))
    };
    if disks.is_empty() {
        "no disks recorded in its backup".into()
    } else {
        disks.iter().map(describe_disk).collect::<Vec<_>>().join("; ")
    }
}

#[cfg(test)]
mod tests {
    use machine::model::storage::mounts::CapturedMount;

    use super::*;

    fn mapped(typed: &[&str]) -> Result<Vec<String>, String> {
        let mut state = SystemState::default();
        for (name, point) in [("sda", "/srv"), ("sdb", "/"), ("sdc", "/mnt/backup")] {
            let kind = DeviceKind::Disk(PhysicalDisk {
                serial: Some(name.to_uppercase()),
                ..PhysicalDisk::default()
            });
            state.storage.devices.push(StorageDevice {
                key: name.into(),
                name: format!("/dev/{name}"),
                kind,
                ..StorageDevice::default()
            });
            state.storage.mounts.push(CapturedMount {
                target: point.into(),
                device: Some(name.into()),
                ..CapturedMount::default()
            });
        }
        let named: Vec<String> = typed.iter().map(|one| normalize(one)).collect::<Result<_, _>>()?;
        let disks = map_disks(&state, &named, None, false).map_err(|error| error.to_string())?;
        Ok(disks.iter().map(|disk| format!("{} {}", disk.from.to_spec(), disk.to.to_spec())).collect())
    }

    #[test]
    fn the_first_disk_replaces_that_of_the_root_unless_the_old_one_is_named() {
        assert_eq!(
            mapped(&["N1", "/dev/vdb"]).unwrap(),
            ["serial:SDB serial:N1", "serial:SDA path:/dev/vdb"]
        );
        for old in ["sdb", "/dev/sdb", "SDB", "serial:SDB"] {
            let found = mapped(&["image:/a=b", &format!("{old}=wwn:5")]).unwrap();
            assert_eq!(found, ["serial:SDB wwn:5", "serial:SDA image:/a=b"]);
        }
        for typed in [&["a", "b", "c"][..], &["sdc=a"], &["sda=a", "sda=b"]] {
            assert!(mapped(typed).unwrap_err().contains("has no disk to replace"), "{typed:?}");
        }
        assert!(mapped(&["out/disk.img"]).unwrap_err().contains("image:out/disk.img"));
    }
}
