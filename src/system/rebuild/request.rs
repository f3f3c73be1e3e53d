//! A request to rebuild a machine on empty disks, and the actions that answer it.

use crate::system::action::{Action, DiskIdentity, TargetDisk};
use crate::system::model::SystemState;
use crate::system::model::boot::Firmware;

/// A captured disk and its replacement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mapped {
    /// Key of the captured disk; see `bare_metal::captured_disk`.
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
    /// The mount points of those, as the rebuilt machine has them.
    pub points: Vec<String>,
    /// Ids of the actions that give the new root /dev, /proc and the like: its own programs need all of them.
    pub binds: Vec<String>,
}
