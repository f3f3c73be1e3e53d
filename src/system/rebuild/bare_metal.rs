//! Plans the rebuild of a whole machine on empty disks, turning a request into ordered actions.

use std::collections::BTreeSet;

use crate::system::action::{Action, DiskIdentity, Place, TargetDisk};
use crate::system::model::SystemState;
use crate::system::model::boot::Firmware;
use crate::system::model::storage::{Device, DeviceKind, Disk, Storage};
use crate::system::rebuild::error::RebuildError;
use crate::system::rebuild::stack::Stack;
use crate::system::rebuild::{boot, file_systems, identity, layers, partitions};

/// Paths of a snapshot, in gitignore syntax, that are never restored to a bare machine: those that the
/// kernel creates itself, and lifeboat's attachments.
pub const NEVER_RESTORED: &[&str] =
    &["/.lifeboat", "/dev/*", "/proc/*", "/sys/*", "/run/*", "/tmp/*", "lost+found"];

/// A captured disk and its replacement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mapped {
    /// Key of the captured disk; see [`captured_disk`].
    pub from: String,
    pub to: TargetDisk,
    /// The smallest addressable unit of the target, in bytes: 512 for an image.
    pub sector_bytes: u32,
}

/// A machine to rebuild, with its target disks.
pub struct BareMetal<'a> {
    pub state: &'a SystemState,
    pub disks: &'a [Mapped],
    /// The directory below which the new machine is assembled.
    pub root: &'a str,
    pub options: &'a Options,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options {
    pub room: Room,
    /// The firmware of the machine running the rebuild. Boot entries can only be created there.
    pub firmware: Firmware,
    /// True if the hardware matches the captured machine's, so the captured initial RAM disk will work.
    pub is_same_hardware: bool,
    pub identity: Identity,
    /// Maps this machine's MAC addresses to captured interface names.
    pub interfaces: Vec<InterfaceHere>,
    pub protected: Vec<DiskIdentity>,
}

/// How partitions use a larger disk, or fit on a smaller one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Room {
    /// Partitions keep their sizes.
    Keep,
    /// The partition that contains `/` (or else the largest suitable one) takes the remaining space.
    #[default]
    Grow,
    /// Like `Grow`, but the partition may also shrink on a smaller disk, as long as its files fit.
    Fit,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    /// Create a new `machine-id` at the first boot, for a copy that runs beside the original.
    pub new_machine_id: bool,
    pub new_ssh_host_keys: bool,
    pub host_name: Option<String>,
}

/// A network interface that keeps its captured name on other hardware.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InterfaceHere {
    /// The captured name, such as `enp3s0`.
    pub name: String,
    pub mac: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rebuild {
    /// The actions, in dependency order. Files are restored after the `Disks` and `FileSystems` stages and
    /// before `Boot`; the executor adds that dependency.
    pub actions: Vec<Action>,
    /// Human-readable warnings about differences from the captured machine.
    pub warnings: Vec<String>,
    /// Ids of the actions that mount file systems: restoring files needs all of them.
    pub mounts: Vec<String>,
}

/// Plans the rebuild, or says why it is impossible.
pub fn plan(asked: &BareMetal<'_>) -> Result<Rebuild, RebuildError> {
    check_mapping(asked)?;
    let mut rebuild = Rebuild::default();
    let stack = Stack::new(asked, &mut rebuild.warnings)?;
    partitions::plan(&stack, &mut rebuild)?;
    layers::plan(&stack, &mut rebuild)?;
    file_systems::plan(&stack, &mut rebuild)?;
    identity::plan(&stack, &mut rebuild)?;
    boot::plan(&stack, &mut rebuild)?;
    Ok(rebuild)
}

/// Finds the captured disk `wanted`: by path only if it has no WWN or serial, and never by size.
pub fn captured_disk<'a>(storage: &'a Storage, wanted: &DiskIdentity) -> Result<&'a Device, RebuildError> {
    let disks = storage.devices.iter().filter_map(|device| match &device.kind {
        DeviceKind::Disk(disk) => Some((device, disk)),
        _ => None,
    });
    let matches: Vec<_> = disks.clone().filter(|(device, disk)| is_meant(device, disk, wanted)).collect();
    let show = |(device, disk): &(&Device, &Disk)| identity_of(device, disk).to_string();
    match matches.as_slice() {
        [(device, _)] => Ok(device),
        [] => Err(RebuildError::NoSuchDisk {
            identity: wanted.clone(),
            known: disks.map(|pair| show(&pair)).collect(),
        }),
        several => Err(RebuildError::Ambiguous {
            identity: wanted.clone(),
            matches: several.iter().map(show).collect(),
        }),
    }
}

/// True if `wanted` identifies this disk, by WWN and serial number if given, otherwise by path.
fn is_meant(device: &Device, disk: &Disk, wanted: &DiskIdentity) -> bool {
    let own = identity_of(device, disk);
    if !wanted.is_anonymous() {
        return wanted.names(&own);
    }
    let Some(path) = &wanted.path else { return false };
    let below = |dir: &str, names: &[String]| names.iter().any(|name| *path == format!("{dir}{name}"));
    *path == device.name
        || below("/dev/disk/by-id/", &disk.by_id)
        || below("/dev/disk/by-path/", &disk.by_path)
}

/// The properties that distinguish the disk from all others.
pub fn identity_of(device: &Device, disk: &Disk) -> DiskIdentity {
    DiskIdentity {
        wwn: disk.wwn.clone(),
        serial: disk.serial.clone(),
        model: disk.model.clone(),
        path: Some(device.name.clone()),
    }
}

fn check_mapping(asked: &BareMetal<'_>) -> Result<(), RebuildError> {
    let mut seen = BTreeSet::new();
    for mapped in asked.disks {
        let (from, to) = (format!("the captured disk {}", mapped.from), mapped.to.place.to_string());
        if asked.state.storage.device(&mapped.from).is_none() {
            return Err(RebuildError::NoSuchDisk {
                identity: DiskIdentity { path: Some(mapped.from.clone()), ..DiskIdentity::default() },
                known: asked.state.storage.devices.iter().map(|device| device.key.clone()).collect(),
            });
        }
        for what in [from, to.clone(), format!("the target called {}", mapped.to.name)] {
            if !seen.insert(what.clone()) {
                return Err(RebuildError::MappedTwice { what });
            }
        }
        if let Place::Device(identity) = &mapped.to.place {
            if asked.options.protected.iter().any(|protected| protected.may_be(identity)) {
                return Err(RebuildError::Protected { target: to });
            }
            let twice = asked.disks.iter().filter(|other| match &other.to.place {
                Place::Device(other) => other.may_be(identity),
                Place::Image { .. } => false,
            });
            if twice.count() > 1 {
                return Err(RebuildError::MappedTwice { what: to });
            }
        }
    }
    Ok(())
}
