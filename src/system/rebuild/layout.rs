//! Places partitions on a disk of another size.
//!
//! As little as possible is changed. Only one partition is resized: the one that holds `/`, or else the
//! largest suitable one. It absorbs the difference in size, and the partitions after it move by whole MiB so
//! that they stay aligned.

use crate::system::action::Place;
use crate::system::model::storage::content::{Content, PartitionTable};
use crate::system::model::storage::{Device, DeviceKind, Partition};
use crate::system::parse::sfdisk;
use crate::system::rebuild::error::RebuildError;
use crate::system::rebuild::request::{Mapped, Room};
use crate::system::rebuild::stack::{Placed, Stack};

/// Partitions are moved and resized by multiples of this value.
const ALIGN_BYTES: u64 = 1 << 20;
/// The size of a GPT's entry array, which has a backup copy at the end of the disk.
const GPT_ENTRIES_BYTES: u64 = 16 << 10;
/// Allowance for file system overhead, in addition to a tenth of the used space.
const SPARE_BYTES: u64 = 64 << 20;
/// Maximum number of sectors that a DOS table can address.
const DOS_SECTORS: u64 = 1 << 32;
const FIRST_LOGICAL: u32 = 5;

impl Stack<'_> {
    /// Places the partitions, and computes the sizes of the devices on them.
    /// Places the partitions, and computes the new size of every device.
    pub fn measure(&mut self) -> Result<(), RebuildError> {
        for device in &self.storage().devices {
            if !self.is_rebuilt(&device.key) {
                continue;
            }
            let size = match &device.kind {
                DeviceKind::Partition(_) => {
                    self.places.get(device.key.as_str()).map(|place| place.size_bytes)
                }
                _ => self.mapping.get(device.key.as_str()).map(|mapped| mapped.to.size_bytes),
            };
            let size = size.unwrap_or_else(|| self.size_above(device));
            self.sizes.insert(&device.key, size);
            match &device.content {
                Some(Content::PartitionTable(table)) => {
                    let placed = place(self, device, table)?;
                    self.places.extend(placed);
                }
                _ => self.check_whole_disk(device)?,
            }
        }
        Ok(())
    }

    /// Checks that the contents of an unpartitioned disk fit on its target.
    fn check_whole_disk(&self, device: &Device) -> Result<(), RebuildError> {
        let Some(mapped) = self.mapping.get(device.key.as_str()) else { return Ok(()) };
        let needed_bytes = minimum(self, device);
        if device.content.is_none() || mapped.to.size_bytes >= needed_bytes {
            Ok(())
        } else {
            Err(too_small(mapped, device, needed_bytes, ""))
        }
    }

    /// The new size of a device, derived from the change in size of its parents.
    fn size_above(&self, device: &Device) -> u64 {
        let changes = device.parents.iter().filter_map(|key| {
            let parent = self.storage().device(key)?;
            Some(self.size(key) as i128 - parent.size_bytes as i128)
        });
        let change = match &device.kind {
            DeviceKind::Opened(_) => changes.min().unwrap_or(0),
            DeviceKind::Raid(raid) => {
                let data = match raid.level.as_str() {
                    "raid1" => 1,
                    "raid4" | "raid5" => raid.devices.saturating_sub(1),
                    "raid6" => raid.devices.saturating_sub(2),
                    "raid10" => raid.devices / 2,
                    _ => raid.devices,
                };
                changes.min().unwrap_or(0) * i128::from(data)
            }
            // A volume keeps its size; `lvm` distributes the additional space of its group.
            _ => 0,
        };
        u64::try_from(device.size_bytes as i128 + change).unwrap_or(0)
    }
}

/// The partitions of `disk`, by key, with their positions on its target.
fn place<'a>(
    stack: &Stack<'a>,
    disk: &'a Device,
    table: &PartitionTable,
) -> Result<Vec<(&'a str, Placed)>, RebuildError> {
    let Some(mapped) = stack.mapping.get(disk.key.as_str()) else { return Ok(Vec::new()) };
    let children: Vec<(&Device, &Partition)> = partitions(stack, disk).collect();
    let end = end_of(table, mapped);
    let old = |(device, part): &(&Device, &Partition)| Placed {
        start_bytes: part.start_bytes,
        size_bytes: if part.is_extended { extended_bytes(table, part, &children) } else { device.size_bytes },
    };
    let used = children.iter().map(|child| old(child).end_bytes()).max().unwrap_or(0);
    let flexible = flexible(stack, &children);
    // Round down, so that growth never exceeds the free space and shrinking always covers the shortfall.
    let room = (i128::from(end) - i128::from(used)).div_euclid(i128::from(ALIGN_BYTES));
    let room = room * i128::from(ALIGN_BYTES);
    let change = match (stack.options.room, flexible) {
        (Room::Grow | Room::Fit, Some(_)) if room > 0 => room,
        (Room::Fit, Some((device, _))) if room < 0 => {
            let least = minimum(stack, device);
            if i128::from(device.size_bytes) + room < i128::from(least) {
                let missing = i128::from(least) - i128::from(device.size_bytes) - room;
                let needed = u64::try_from(i128::from(mapped.to.size_bytes) + missing).unwrap_or(u64::MAX);
                return Err(too_small(
                    mapped,
                    disk,
                    needed,
                    ", even with its largest file system made smaller",
                ));
            }
            room
        }
        _ if room < 0 => {
            let hint = match (stack.options.room, flexible) {
                (Room::Keep | Room::Grow, Some(_)) => "; or let a file system become smaller: room = \"fit\"",
                _ => "",
            };
            let needed = used.saturating_add(mapped.to.size_bytes.saturating_sub(end));
            return Err(too_small(mapped, disk, needed, hint));
        }
        _ => 0,
    };
    let placed =
        children.iter().map(|child| (child.0.key.as_str(), shifted(old(child), child.1, flexible, change)));
    let placed: Vec<_> = placed.collect();
    check_alignment(mapped, disk, &children, &placed)?;
    Ok(placed)
}

/// The size of an extended partition. Its device does not tell: the kernel shows only the first sectors.
fn extended_bytes(table: &PartitionTable, extended: &Partition, all: &[(&Device, &Partition)]) -> u64 {
    let dumped = table.dump.as_deref().and_then(|dump| sfdisk::parse(dump, table.sector_bytes));
    let dumped =
        dumped.into_iter().flat_map(|(_, all)| all).filter(|one| one.partition.number == extended.number);
    let inside =
        all.iter().filter(|(_, part)| part.number >= FIRST_LOGICAL || part.number == extended.number);
    let reached = inside.map(|(device, part)| {
        part.start_bytes.saturating_add(device.size_bytes).saturating_sub(extended.start_bytes)
    });
    dumped.map(|one| one.size_bytes).chain(reached).max().unwrap_or(0)
}

/// The partitions of `disk` in the order of their numbers.
pub(super) fn partitions<'a>(
    stack: &Stack<'a>,
    disk: &'a Device,
) -> impl Iterator<Item = (&'a Device, &'a Partition)> {
    let mut found: Vec<_> = stack
        .storage()
        .children(&disk.key)
        .filter_map(|device| match &device.kind {
            DeviceKind::Partition(part) => Some((device, part)),
            _ => None,
        })
        .collect();
    found.sort_by_key(|(_, part)| part.number);
    found.into_iter()
}

fn end_of(table: &PartitionTable, mapped: &Mapped) -> u64 {
    let sector = u64::from(mapped.sector_bytes.max(512));
    let size = mapped.to.size_bytes / sector * sector;
    match table.label.as_str() {
        "gpt" => {
            let entries = table.length.map_or(GPT_ENTRIES_BYTES, |length| u64::from(length) * 128);
            size.saturating_sub(sector + entries.max(GPT_ENTRIES_BYTES).next_multiple_of(sector))
        }
        _ => size.min(DOS_SECTORS * sector),
    }
}

/// The partition that absorbs the difference in disk size.
fn flexible<'a>(
    stack: &Stack<'a>,
    children: &[(&'a Device, &'a Partition)],
) -> Option<(&'a Device, &'a Partition)> {
    let can = children.iter().filter(|(device, part)| {
        !part.is_extended
            && match &device.content {
                Some(Content::FileSystem(fs)) => fs.fs_type != "vfat",
                Some(Content::Luks(_) | Content::PhysicalVolume(_) | Content::RaidMember { .. }) => true,
                _ => false,
            }
    });
    can.max_by_key(|(device, _)| (stack.carries_root(&device.key), device.size_bytes)).copied()
}

/// The position of a partition after `flexible` has changed by `change` bytes.
fn shifted(old: Placed, part: &Partition, flexible: Option<(&Device, &Partition)>, change: i128) -> Placed {
    let Some((device, chosen)) = flexible else { return old };
    let add = |bytes: u64| u64::try_from(i128::from(bytes) + change).unwrap_or(0);
    let begins_after = part.start_bytes >= chosen.start_bytes + device.size_bytes;
    let holds = part.is_extended
        && part.start_bytes <= chosen.start_bytes
        && chosen.start_bytes + device.size_bytes <= old.end_bytes();
    match () {
        () if part.number == chosen.number || holds => Placed { size_bytes: add(old.size_bytes), ..old },
        () if begins_after => Placed { start_bytes: add(old.start_bytes), ..old },
        () => old,
    }
}

/// Checks that partitions from a disk with small sectors fit on one with large sectors.
fn check_alignment(
    mapped: &Mapped,
    disk: &Device,
    children: &[(&Device, &Partition)],
    placed: &[(&str, Placed)],
) -> Result<(), RebuildError> {
    let sector = u64::from(mapped.sector_bytes.max(512));
    let uneven = |place: &Placed| {
        !place.start_bytes.is_multiple_of(sector) || !place.size_bytes.is_multiple_of(sector)
    };
    match children.iter().zip(placed).find(|(_, (_, place))| uneven(place)) {
        None => Ok(()),
        Some(((_, part), _)) => Err(RebuildError::Alignment {
            target: mapped.to.place.to_string(),
            disk: disk.name.clone(),
            number: part.number,
            sector_bytes: mapped.sector_bytes,
        }),
    }
}

fn too_small(mapped: &Mapped, disk: &Device, needed_bytes: u64, hint: &str) -> RebuildError {
    let resize = match mapped.to.place {
        // Sizes in plan files use binary units: `G` means GiB.
        Place::Image { .. } => format!("; set `size = \"{}G\"` for it", needed_bytes.div_ceil(1 << 30)),
        Place::Device(_) => String::new(),
    };
    RebuildError::TooSmall {
        target: mapped.to.place.to_string(),
        disk: disk.name.clone(),
        needed_bytes,
        size_bytes: mapped.to.size_bytes,
        hint: format!("{hint}{resize}"),
    }
}

/// The smallest size for the contents of `device`; its full size, unless shrinking is allowed.
fn minimum(stack: &Stack<'_>, device: &Device) -> u64 {
    minimum_within(stack, device, 0)
}

fn minimum_within(stack: &Stack<'_>, device: &Device, depth: usize) -> u64 {
    // A malicious document may contain cycles; no real stack is that deep.
    if stack.options.room != Room::Fit || depth > 16 {
        return device.size_bytes;
    }
    let child = || stack.storage().children(&device.key).next();
    let with_overhead = |child: &Device| {
        let overhead = device.size_bytes.saturating_sub(child.size_bytes);
        minimum_within(stack, child, depth + 1).saturating_add(overhead)
    };
    let least = match &device.content {
        Some(Content::FileSystem(fs)) => {
            fs.used_bytes.map(|used| used.saturating_add(used / 10).saturating_add(SPARE_BYTES))
        }
        Some(Content::Luks(_)) => child().map(with_overhead),
        Some(Content::RaidMember { .. }) => child()
            .filter(|array| matches!(&array.kind, DeviceKind::Raid(raid) if raid.level == "raid1"))
            .map(with_overhead),
        Some(Content::PhysicalVolume(volume)) => {
            let sole = stack.storage().volume_groups.iter().any(|group| {
                Some(&group.name) == volume.group.as_ref() && group.devices == [device.key.clone()]
            });
            sole.then(|| device.size_bytes.saturating_sub(volume.free_bytes))
        }
        _ => None,
    };
    least.unwrap_or(device.size_bytes).min(device.size_bytes)
}
