//! Decides which devices shrink when the new disks are smaller.
//!
//! Each file system gives up the same share of its free space, so none ends up full while another is empty. In a volume group, the
//! unallocated space goes first. Swap and /boot shrink last. Unmounted devices never shrink, because their usage is unknown.

use crate::model::storage::content::{DeviceContent, PhysicalVolume, VolumeGroup};
use crate::model::storage::{DeviceKind, StorageDevice};
use crate::rebuild::error::RebuildError;
use crate::rebuild::request::ResizePolicy;
use crate::rebuild::stack::DeviceStack;

/// Allowance for file system overhead, in addition to a tenth of the used space.
const OVERHEAD_BYTES: u64 = 64 << 20;
/// The minimum size that mkfs.xfs accepts; btrfs needs nearly as much for its own metadata.
const FILE_SYSTEM_MIN_BYTES: u64 = 304 << 20;
/// A malicious document may contain cycles; no real stack is that deep.
const DEPTH_MAX: usize = 8;

/// Limits on how far devices may shrink.
#[derive(Clone, Copy)]
struct ShrinkLimits<'a> {
    stack: &'a DeviceStack<'a>,
    /// Whether swap and /boot may shrink too.
    is_aggressive: bool,
    depth: usize,
}

/// The capacity of an array, as a multiple of its member size.
pub(super) fn data_members(level: &str, members: u32) -> u32 {
    match level {
        "raid1" => 1,
        "raid4" | "raid5" => members.saturating_sub(1),
        "raid6" => members.saturating_sub(2),
        "raid10" => members / 2,
        _ => members,
    }
}

/// How much each of `devices` shrinks, in multiples of `unit_bytes`, to save `wanted_bytes`. The error has the bytes
/// that are missing.
pub(super) fn distribute_shrinkage(
    stack: &DeviceStack<'_>,
    devices: &[&StorageDevice],
    wanted_bytes: u64,
    unit_bytes: u64,
) -> Result<Vec<u64>, u64> {
    let slack = |is_aggressive| {
        let limits = ShrinkLimits { stack, is_aggressive, depth: 0 };
        Vec::from_iter(devices.iter().map(|device| u128::from(limits.slack(device) / unit_bytes)))
    };
    let mut wanted_units = u128::from(wanted_bytes.div_ceil(unit_bytes));
    let slack = Some(slack(false))
        .filter(|gentle| gentle.iter().sum::<u128>() >= wanted_units)
        .unwrap_or_else(|| slack(true));
    let mut remaining_slack: u128 = slack.iter().sum();
    if remaining_slack < wanted_units {
        return Err(((wanted_units - remaining_slack) as u64).saturating_mul(unit_bytes));
    }
    let share = |device_slack: u128| {
        let cut = (wanted_units * device_slack).div_ceil(remaining_slack.max(1));
        (wanted_units, remaining_slack) = (wanted_units - cut, remaining_slack - device_slack);
        cut as u64 * unit_bytes
    };
    Ok(slack.into_iter().map(share).collect())
}

/// The new size of the volume `device`, given the new sizes of its group's physical volumes.
pub(super) fn volume_size(
    stack: &DeviceStack<'_>,
    device: &StorageDevice,
    group: &VolumeGroup,
) -> Result<u64, RebuildError> {
    let volumes: Vec<&StorageDevice> = resizable_volumes(stack, group);
    let shortfall = -gain_bytes(stack, group) - i128::from(group.free_bytes);
    let cuts = distribute_shrinkage(
        stack,
        &volumes,
        u64::try_from(shortfall).unwrap_or(0),
        group.extent_bytes.max(1),
    )
    .map_err(|missing_bytes| RebuildError::GroupTooSmall { group: group.name.clone(), missing_bytes })?;
    Ok(device.size_bytes
        - volumes.iter().zip(cuts).find(|(one, _)| one.key == device.key).map_or(0, |(_, cut)| cut))
}

/// The minimum space that `group` gains on the new disks, rounded to whole extents; negative if it shrinks.
pub(super) fn gain_bytes(stack: &DeviceStack<'_>, group: &VolumeGroup) -> i128 {
    let extent = i128::from(group.extent_bytes.max(1));
    let physical = group.devices.iter().filter_map(|key| stack.storage().device(key));
    let changes = physical.map(|device| i128::from(stack.size(&device.key)) - i128::from(device.size_bytes));
    // A smaller physical volume is recreated, and its metadata may then take another extent.
    changes.map(|change| (change.div_euclid(extent) - i128::from(change < 0)) * extent).sum()
}

/// The volumes whose size equals the space that they occupy in `group`.
fn resizable_volumes<'a>(stack: &DeviceStack<'a>, group: &VolumeGroup) -> Vec<&'a StorageDevice> {
    let volumes = stack.volumes(&group.name).into_iter();
    volumes
        .filter(|(device, volume)| volume.segment_type == "linear" || device.is_thin_pool())
        .map(|(device, _)| device)
        .collect()
}

impl ShrinkLimits<'_> {
    /// The number of bytes by which `device` can shrink.
    fn slack(self, device: &StorageDevice) -> u64 {
        if self.stack.options.resize != ResizePolicy::Fit || self.depth > DEPTH_MAX {
            return 0;
        }
        let nested = Self { depth: self.depth + 1, ..self };
        let slack_above = |used: Option<u64>, min_bytes: u64| {
            let needed =
                used.map(|used| used.saturating_add(used / 10).saturating_add(OVERHEAD_BYTES).max(min_bytes));
            needed.map_or(0, |needed| device.size_bytes.saturating_sub(needed))
        };
        let child = self.stack.storage().children(&device.key).next();
        let slack = match (&device.kind, &device.content, child) {
            (DeviceKind::Volume(pool), ..) if device.is_thin_pool() => slack_above(pool.used_bytes, 0),
            (_, Some(DeviceContent::Swap(_)), _) if self.is_aggressive => {
                slack_above(Some(0), FILE_SYSTEM_MIN_BYTES)
            }
            (_, Some(DeviceContent::FileSystem(fs)), _) => {
                match (fs.fs_type.as_str(), self.stack.title(device)) {
                    ("vfat", _) => 0,
                    // An initial RAM disk is written beside the one that it replaces.
                    (_, "/boot") => slack_above(
                        fs.used_bytes.filter(|_| self.is_aggressive).map(|used| used.saturating_mul(2)),
                        FILE_SYSTEM_MIN_BYTES,
                    ),
                    ("xfs" | "btrfs", _) => slack_above(fs.used_bytes, FILE_SYSTEM_MIN_BYTES),
                    _ => slack_above(fs.used_bytes, 0),
                }
            }
            (_, Some(DeviceContent::Luks(_)), Some(opened)) => nested.slack(opened),
            (
                _,
                Some(DeviceContent::RaidMember { .. }),
                Some(array @ StorageDevice { kind: DeviceKind::Raid(raid), .. }),
            ) => nested.slack(array) / u64::from(data_members(&raid.level, raid.devices).max(1)),
            (_, Some(DeviceContent::PhysicalVolume(physical)), _) => nested.slack_of_group(physical),
            _ => 0,
        };
        slack.min(device.size_bytes.saturating_sub(OVERHEAD_BYTES))
    }

    /// Each physical volume may use the slack of its whole group; `volume_size` fails if together they shrink too much.
    fn slack_of_group(self, physical: &PhysicalVolume) -> u64 {
        let mut groups = self.stack.storage().volume_groups.iter();
        let Some(group) = groups.find(|group| Some(&group.name) == physical.group.as_ref()) else { return 0 };
        let extent = group.extent_bytes.max(1);
        // Striped and mirrored volumes need space on each disk.
        if self.stack.volumes(&group.name).iter().any(|(_, volume)| volume.stripes > 1) {
            return physical.free_bytes.saturating_sub(extent);
        }
        let volumes = resizable_volumes(self.stack, group)
            .into_iter()
            .map(|volume| self.slack(volume) / extent * extent);
        volumes.fold(group.free_bytes / extent * extent, u64::saturating_add).saturating_sub(extent)
    }
}
