//! A request to rebuild a machine on empty disks, and the resulting plan.

use std::collections::BTreeMap;

use crate::action::{DiskIdentity, PlanAction, TargetDisk};
use crate::model::SystemState;
use crate::model::boot::Firmware;
use crate::rebuild::hardware::{HardwareComparison, TargetMachine};
use crate::rebuild::network::NetworkChoice;

/// A captured disk and its replacement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskMapping {
    /// Key of the captured disk; see `bare_metal::captured_disk`.
    pub from: String,
    pub to: TargetDisk,
    /// The smallest addressable unit of the target, in bytes: 512 for an image.
    pub sector_bytes: u32,
}

/// A machine to rebuild, with its target disks.
pub struct BareMetalRequest<'a> {
    pub state: &'a SystemState,
    pub disks: &'a [DiskMapping],
    /// The directory below which the new machine is assembled.
    pub root: &'a str,
    pub options: &'a RebuildOptions,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RebuildOptions {
    pub resize: ResizePolicy,
    /// The firmware of the machine running the rebuild. Boot entries can only be created there.
    pub firmware: Firmware,
    /// True if the hardware matches the captured machine's, so the captured initial RAM disk will work.
    pub is_same_hardware: bool,
    pub identity: IdentityChanges,
    /// Maps this machine's MAC addresses to captured interface names. The others are matched automatically.
    pub interfaces: Vec<InterfaceMapping>,
    pub protected_disks: Vec<DiskIdentity>,
    pub machine: TargetMachine,
    /// The bind mounts of the captured machine.
    pub binds: Vec<BindMount>,
    /// `None` keeps the present settings of an interface only if the old ones conflict with them.
    pub network: Option<NetworkChoice>,
    /// The contents of the restored files that set addresses or resolvers, by path.
    pub network_files: BTreeMap<String, String>,
}

/// How partitions use a larger disk, or fit on a smaller one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ResizePolicy {
    /// Partitions keep their sizes.
    Keep,
    /// The partition that contains `/` (or else the largest suitable one) takes the remaining space.
    #[default]
    Grow,
    /// Like `Grow`, but partitions and volumes may also shrink on a smaller disk, as long as their files fit.
    Fit,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IdentityChanges {
    /// Create a new `machine-id` at the first boot, for a copy that runs beside the original.
    pub new_machine_id: bool,
    pub new_ssh_host_keys: bool,
    pub host_name: Option<String>,
}

/// A bind mount of `source` at `target`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BindMount {
    pub source: String,
    pub target: String,
}

/// A network interface that keeps its captured name on other hardware.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InterfaceMapping {
    /// The captured name, such as `enp3s0`.
    pub name: String,
    pub mac: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RebuildPlan {
    /// The actions, in dependency order. Files are restored after the `Disks` and `FileSystems` stages and
    /// before `Boot`; the executor adds that dependency.
    pub actions: Vec<PlanAction>,
    /// Human-readable warnings about differences from the captured machine.
    pub warnings: Vec<String>,
    /// Ids of the actions that mount file systems: restoring files needs all of them.
    pub mount_action_ids: Vec<String>,
    /// The corresponding mount points, as paths on the rebuilt machine.
    pub mount_points: Vec<String>,
    /// Ids of the actions that give the new root /dev, /proc and the like: its own programs need all of them.
    pub bind_action_ids: Vec<String>,
    pub hardware: HardwareComparison,
    /// The partitions and volumes that are created, but receive no restored files.
    pub unmounted: Vec<UnmountedDevice>,
}

/// A device that the machine had not mounted, such as a guest's volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnmountedDevice {
    /// The device's paths on the captured machine, kernel name first.
    pub names: Vec<String>,
    /// Its node during the rebuild.
    pub node: String,
}
