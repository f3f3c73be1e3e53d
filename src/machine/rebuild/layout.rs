//! Places partitions on a disk of another size.
//!
//! On a larger disk one partition grows: the one that holds `/`, or else the largest suitable one. On a smaller disk,
//! `sizes` decides how much each shrinks. The partitions after them move by whole MiB, so that they stay aligned.

use crate::action::DiskLocation;
use crate::model::storage::content::{DeviceContent, PartitionTable};
use crate::model::storage::{DeviceKind, Partition, StorageDevice};
use crate::parse::sfdisk;
use crate::rebuild::error::RebuildError;
use crate::rebuild::request::{DiskMapping, ResizePolicy};
use crate::rebuild::sizes::{self, data_members, distribute_shrinkage};
use crate::rebuild::stack::{DeviceStack, PartitionExtent};

/// Partitions are moved and resized by multiples of this value.
const ALIGN_BYTES: u64 = 1 << 20;
/// The size of a GPT's entry array, which has a backup copy at the end of the disk.
const GPT_ENTRIES_BYTES: u64 = 16 << 10;
/// Maximum number of sectors that a DOS table can address.
const DOS_SECTORS_MAX: u64 = 1 << 32;
const FIRST_LOGICAL: u32 = 5;

impl DeviceStack<'_> {
    /// Places the partitions, and computes the new size of every device.
    pub(crate) fn compute_sizes(&mut self) -> Result<(), RebuildError> {
        for device in &self.storage().devices {
            if !self.is_rebuilt(&device.key) {
                continue;
            }
            let size = match &device.kind {
                DeviceKind::Partition(_) => {
                    self.extents.get(device.key.as_str()).map(|place| place.size_bytes)
                }
                DeviceKind::Volume(volume) => {
                    let group = self.storage().volume_groups.iter().find(|group| group.name == volume.group);
                    group.map(|group| sizes::volume_size(self, device, group)).transpose()?
                }
                _ => self.mapping.get(device.key.as_str()).map(|mapped| mapped.to.size_bytes),
            };
            let size = size.unwrap_or_else(|| self.size_from_parents(device));
            self.sizes.insert(&device.key, size);
            match &device.content {
                Some(DeviceContent::PartitionTable(table)) => {
                    let placed = place_partitions(self, device, table)?;
                    self.extents.extend(placed);
                }
                _ => self.check_whole_disk(device)?,
            }
        }
        Ok(())
    }

    /// Checks that the contents of an unpartitioned disk fit on its target.
    fn check_whole_disk(&self, device: &StorageDevice) -> Result<(), RebuildError> {
        let Some(mapped) = self.mapping.get(device.key.as_str()) else { return Ok(()) };
        match distribute_shrinkage(self, &[device], device.size_bytes.saturating_sub(mapped.to.size_bytes), 1)
        {
            Err(missing) if device.content.is_some() => {
                Err(too_small(mapped, device, mapped.to.size_bytes + missing, ""))
            }
            _ => Ok(()),
        }
    }

    /// The new size of a device, derived from the change in size of its parents.
    fn size_from_parents(&self, device: &StorageDevice) -> u64 {
        let changes = device.parents.iter().filter(|key| self.is_rebuilt(key)).filter_map(|key| {
            let parent = self.storage().device(key)?;
            Some(self.size(key) as i128 - parent.size_bytes as i128)
        });
        let change = match &device.kind {
            DeviceKind::Opened(_) => changes.min().unwrap_or(0),
            DeviceKind::Raid(raid) => {
                changes.min().unwrap_or(0) * i128::from(data_members(&raid.level, raid.devices))
            }
            _ => 0,
        };
        u64::try_from(device.size_bytes as i128 + change).unwrap_or(0)
    }
}

/// The partitions of `disk`, by key, with their positions on its target.
fn place_partitions<'a>(
    stack: &DeviceStack<'a>,
    disk: &'a StorageDevice,
    table: &PartitionTable,
) -> Result<Vec<(&'a str, PartitionExtent)>, RebuildError> {
    let Some(mapped) = stack.mapping.get(disk.key.as_str()) else { return Ok(Vec::new()) };
    let children: Vec<(&StorageDevice, &Partition)> = partitions(stack, disk).collect();
    let end = usable_end_bytes(table, mapped);
    let old_extent = |(device, part): &(&StorageDevice, &Partition)| PartitionExtent {
        start_bytes: part.start_bytes,
        size_bytes: if part.is_extended { extended_bytes(table, part, &children) } else { device.size_bytes },
    };
    let used_bytes = children.iter().map(|child| old_extent(child).end_bytes()).max().unwrap_or(0);
    let growable = growable_partition(stack, &children);
    // Round down, so that growth never exceeds the free space and shrinking always covers the shortfall.
    let free_units = (i128::from(end) - i128::from(used_bytes)).div_euclid(i128::from(ALIGN_BYTES));
    let free_bytes = free_units * i128::from(ALIGN_BYTES);
    let changes: Vec<i128> = if free_bytes < 0 {
        let devices: Vec<&StorageDevice> = children.iter().map(|(device, _)| *device).collect();
        let too_small_error = |missing: u64| {
            let (missing, hint) = match (stack.options.resize, growable) {
                (_, None) => (used_bytes - end, ""),
                (ResizePolicy::Fit, _) => (missing, ", even after shrinking its file systems"),
                _ => (used_bytes - end, "; or allow file systems to shrink with room = \"fit\""),
            };
            too_small(mapped, disk, mapped.to.size_bytes.saturating_add(missing), hint)
        };
        distribute_shrinkage(stack, &devices, used_bytes - end, ALIGN_BYTES)
            .map_err(too_small_error)?
            .into_iter()
            .map(|cut| -i128::from(cut))
            .collect()
    } else {
        let growing =
            growable.filter(|_| stack.options.resize != ResizePolicy::Keep).map(|(_, part)| part.number);
        children.iter().map(|(_, part)| if Some(part.number) == growing { free_bytes } else { 0 }).collect()
    };
    let changes: Vec<(PartitionExtent, i128)> = children.iter().map(old_extent).zip(changes).collect();
    let new_extent = |child: &(&'a StorageDevice, &'a Partition)| {
        (child.0.key.as_str(), align_to_sectors(shifted(old_extent(child), &changes), child.1, table, mapped))
    };
    Ok(children.iter().map(new_extent).collect())
}

/// The size of an extended partition. Its device cannot be used for that: the kernel shows only the first sectors.
fn extended_bytes(
    table: &PartitionTable,
    extended: &Partition,
    partitions: &[(&StorageDevice, &Partition)],
) -> u64 {
    let dumped = table.dump.as_deref().and_then(|dump| sfdisk::parse(dump, table.sector_bytes));
    let dumped =
        dumped.into_iter().flat_map(|(_, all)| all).filter(|one| one.partition.number == extended.number);
    let logical_partitions =
        partitions.iter().filter(|(_, part)| part.number >= FIRST_LOGICAL || part.number == extended.number);
    let end_offsets = logical_partitions.map(|(device, part)| {
        part.start_bytes.saturating_add(device.size_bytes).saturating_sub(extended.start_bytes)
    });
    dumped.map(|one| one.size_bytes).chain(end_offsets).max().unwrap_or(0)
}

/// The partitions of `disk` in the order of their numbers.
pub(super) fn partitions<'a>(
    stack: &DeviceStack<'a>,
    disk: &'a StorageDevice,
) -> impl Iterator<Item = (&'a StorageDevice, &'a Partition)> {
    let mut partitions: Vec<_> = stack
        .storage()
        .children(&disk.key)
        .filter_map(|device| match &device.kind {
            DeviceKind::Partition(part) => Some((device, part)),
            _ => None,
        })
        .collect();
    partitions.sort_by_key(|(_, part)| part.number);
    partitions.into_iter()
}

fn usable_end_bytes(table: &PartitionTable, mapped: &DiskMapping) -> u64 {
    let sector_bytes = u64::from(mapped.sector_bytes.max(512));
    let size = mapped.to.size_bytes / sector_bytes * sector_bytes;
    match table.label.as_str() {
        "gpt" => {
            let entries_bytes = table.length.map_or(GPT_ENTRIES_BYTES, |length| u64::from(length) * 128);
            size.saturating_sub(
                sector_bytes + entries_bytes.max(GPT_ENTRIES_BYTES).next_multiple_of(sector_bytes),
            )
        }
        _ => size.min(DOS_SECTORS_MAX * sector_bytes),
    }
}

/// The partition that takes the additional space of a larger disk.
fn growable_partition<'a>(
    stack: &DeviceStack<'a>,
    children: &[(&'a StorageDevice, &'a Partition)],
) -> Option<(&'a StorageDevice, &'a Partition)> {
    let candidates = children.iter().filter(|(device, part)| {
        !part.is_extended
            && match &device.content {
                Some(DeviceContent::FileSystem(fs)) => fs.fs_type != "vfat",
                Some(
                    DeviceContent::Luks(_)
                    | DeviceContent::PhysicalVolume(_)
                    | DeviceContent::RaidMember { .. },
                ) => true,
                _ => false,
            }
    });
    candidates.max_by_key(|(device, _)| (stack.holds_root(&device.key), device.size_bytes)).copied()
}

/// The position of a partition after applying `changes` in size. An extended partition resizes with its logical ones.
fn shifted(old: PartitionExtent, changes: &[(PartitionExtent, i128)]) -> PartitionExtent {
    let moved = |bytes: u64| {
        let change: i128 =
            changes.iter().filter(|(other, _)| other.end_bytes() <= bytes).map(|(_, change)| change).sum();
        u64::try_from(i128::from(bytes) + change).unwrap_or(0)
    };
    let start_bytes = moved(old.start_bytes);
    PartitionExtent { start_bytes, size_bytes: moved(old.end_bytes()).saturating_sub(start_bytes) }
}

/// The first sector available for partitions in a GPT.
pub(super) fn first_usable_sector(sector_bytes: u64) -> u64 {
    2 + GPT_ENTRIES_BYTES.div_ceil(sector_bytes)
}

/// Aligns a partition to the larger sectors of its new disk. An extended partition starts earlier instead, because its
/// first sector contains a partition table.
fn align_to_sectors(
    extent: PartitionExtent,
    part: &Partition,
    table: &PartitionTable,
    mapped: &DiskMapping,
) -> PartitionExtent {
    let sector_bytes = u64::from(mapped.sector_bytes);
    if sector_bytes <= u64::from(table.sector_bytes.max(512)) {
        return extent;
    }
    let start = if part.is_extended {
        extent.start_bytes / sector_bytes
    } else {
        extent.start_bytes.div_ceil(sector_bytes)
    };
    let start_bytes = start.max(first_usable_sector(sector_bytes)).saturating_mul(sector_bytes);
    PartitionExtent {
        start_bytes,
        size_bytes: (extent.end_bytes() / sector_bytes * sector_bytes).saturating_sub(start_bytes),
    }
}

fn too_small(mapped: &DiskMapping, disk: &StorageDevice, needed_bytes: u64, hint: &str) -> RebuildError {
    let resize = match mapped.to.place {
        // Sizes in plan files use binary units: `G` means GiB.
        DiskLocation::Image { .. } => {
            format!("; set `size = \"{}G\"` for it", needed_bytes.div_ceil(1 << 30))
        }
        DiskLocation::Device(_) => String::new(),
    };
    RebuildError::TooSmall {
        target: mapped.to.place.to_string(),
        disk: disk.name.clone(),
        needed_bytes,
        size_bytes: mapped.to.size_bytes,
        hint: format!("{hint}{resize}"),
    }
}
