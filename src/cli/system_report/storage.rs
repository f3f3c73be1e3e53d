//! The report on disks and their contents, as a tree.

use engine::text::format;
use engine::text::report::{ReportDocument, SectionBody};
use machine::model::SystemState;
use machine::model::storage::content::{DeviceContent, FileSystem};
use machine::model::storage::{DeviceKind, StorageDevice, StorageLayout};

use crate::cli::system_report::{add_table, row};

/// Maximum depth of the tree; no real device stack is deeper.
const DEPTH_MAX: usize = 16;
/// Maximum lines in the tree. A device that spans several others is repeated below each of them.
const LINES_MAX: usize = 10_000;

pub(crate) fn storage(state: &SystemState, report: &mut ReportDocument) {
    let storage = &state.storage;
    let mut lines = Vec::new();
    for device in storage.devices.iter().filter(|device| device.parents.is_empty()) {
        draw_tree(storage, device, &mut Vec::new(), &mut lines);
    }
    if !lines.is_empty() {
        report.add("Storage", SectionBody::Lines(lines));
    }
    let disks = storage.devices.iter().filter_map(|device| match &device.kind {
        DeviceKind::Disk(disk) => {
            let sectors = format!("{}/{}", disk.logical_sector_bytes, disk.physical_sector_bytes);
            let size = format::size(device.size_bytes);
            Some(row(&[&device.name, &size, &disk.model, &disk.serial, &disk.wwn, &disk.transport, &sectors]))
        }
        _ => None,
    });
    add_table(report, "Disks", &["DISK", "SIZE", "MODEL", "SERIAL", "WWN", "BUS", "SECTORS"], disks);
    let groups = storage.volume_groups.iter().map(|one| {
        let (size, free) = (format::size(one.size_bytes), format::size(one.free_bytes));
        row(&[&one.name, &size, &free, &one.uuid, &one.devices])
    });
    add_table(report, "Volume groups", &["GROUP", "SIZE", "FREE", "UUID", "ON"], groups);
    let mounts = storage.mounts.iter();
    let mounts = mounts.map(|one| row(&[&one.target, &one.fs_type, &one.source, &one.options.join(",")]));
    add_table(report, "Mounts", &["TARGET", "TYPE", "SOURCE", "OPTIONS"], mounts);
    let fstab = storage
        .fstab
        .iter()
        .map(|one| row(&[&one.target, &one.fs_type, &one.source, &one.options.join(","), &one.pass]));
    add_table(report, "fstab", &["TARGET", "TYPE", "SOURCE", "OPTIONS", "PASS"], fstab);
    let crypttab = storage.crypttab.iter();
    let crypttab = crypttab.map(|one| row(&[&one.name, &one.source, &one.key_file, &one.options.join(",")]));
    add_table(report, "crypttab", &["NAME", "SOURCE", "KEY FILE", "OPTIONS"], crypttab);
}

/// Draws a device and its descendants. `stems` says, for each level, whether more siblings follow.
fn draw_tree(
    storage: &StorageLayout,
    device: &StorageDevice,
    stems: &mut Vec<bool>,
    lines: &mut Vec<String>,
) {
    let mut line = String::new();
    if let Some((last, above)) = stems.split_last() {
        above.iter().for_each(|goes_on| line.push_str(if *goes_on { "│  " } else { "   " }));
        line.push_str(if *last { "├─ " } else { "└─ " });
    }
    line.push_str(&describe(storage, device));
    lines.push(line);
    if stems.len() >= DEPTH_MAX || lines.len() >= LINES_MAX {
        return;
    }
    let children: Vec<&StorageDevice> = storage.children(&device.key).collect();
    for (index, child) in children.iter().enumerate() {
        if lines.len() >= LINES_MAX {
            return;
        }
        stems.push(index + 1 < children.len());
        draw_tree(storage, child, stems, lines);
        stems.pop();
    }
}

fn describe(storage: &StorageLayout, device: &StorageDevice) -> String {
    let mut words = vec![device.name.clone(), format::size(device.size_bytes)];
    words.push(match &device.kind {
        DeviceKind::Disk(_) => format!("disk ({})", device.key.trim_start_matches("disk:")),
        DeviceKind::Partition(one) => {
            let name = one.name.as_ref().map(|name| format!(" {name:?}")).unwrap_or_default();
            format!("partition {}{name}", one.number)
        }
        DeviceKind::Raid(raid) => format!("{} of {}", raid.level, raid.devices),
        DeviceKind::Opened(opened) => format!("opened as {}", opened.name),
        DeviceKind::Volume(volume) => {
            format!("volume {} {}", volume.group, volume.segment_type).trim_end().to_owned()
        }
        DeviceKind::Loop(one) => format!("loop of {}", one.file),
        DeviceKind::Multipath { name } => format!("multipath {name}"),
        DeviceKind::Other { name } => name.clone(),
        DeviceKind::Unknown => "unknown".to_owned(),
    });
    words.extend(device.content.as_ref().map(describe_content));
    let mount_points: Vec<&str> = storage
        .mounts
        .iter()
        .filter(|mount| mount.device.as_deref() == Some(device.key.as_str()))
        .map(|mount| mount.target.as_str())
        .collect();
    if !mount_points.is_empty() {
        words.push(format!("at {}", mount_points.join(", ")));
    }
    words.join("  ")
}

fn describe_content(content: &DeviceContent) -> String {
    let with_ids = |name: &str, uuid: &Option<String>, label: &Option<String>| {
        let uuid = uuid.as_ref().map(|uuid| format!(" {uuid}")).unwrap_or_default();
        let label = label.as_ref().map(|label| format!(" {label:?}")).unwrap_or_default();
        format!("{name}{label}{uuid}")
    };
    match content {
        DeviceContent::PartitionTable(table) => {
            with_ids(&format!("{} table", table.label), &table.uuid, &None)
        }
        DeviceContent::RaidMember { array } => format!("member of {array}"),
        DeviceContent::Luks(luks) => {
            with_ids(&format!("LUKS {}", luks.version), &Some(luks.uuid.clone()), &luks.label)
        }
        DeviceContent::PhysicalVolume(one) => {
            format!("physical volume of {}", one.group.as_deref().unwrap_or("no group"))
        }
        DeviceContent::FileSystem(system) => {
            let FileSystem { fs_type, uuid, label, used_bytes, .. } = system;
            let used = used_bytes.map(|used| format!(", {} used", format::size(used))).unwrap_or_default();
            format!("{}{used}", with_ids(fs_type, uuid, label))
        }
        DeviceContent::Swap(area) => with_ids("swap", &area.uuid, &area.label),
        DeviceContent::Other { name, uuid, label } => with_ids(name, uuid, label),
    }
}
