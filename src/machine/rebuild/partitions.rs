//! Attaches the target disks, and writes their partition tables.

use std::fmt::Write as _;

use crate::action::{ActionOperation, CommandLine, PlanAction, RestoreStage, disk_placeholder};
use crate::model::storage::StorageDevice;
use crate::model::storage::content::{DeviceContent, PartitionTable};
use crate::parse::sfdisk::unescape;
use crate::rebuild::error::RebuildError;
use crate::rebuild::layout::{first_usable_sector, partitions};
use crate::rebuild::request::{DiskMapping, RebuildPlan};
use crate::rebuild::stack::DeviceStack;
use crate::script;

/// Waits for the partition nodes of the disk `$0`. udev rereads the table after it is written, which briefly removes the
/// nodes, and `udevadm settle` may return before that. So the nodes must exist in two consecutive checks.
const SETTLE_SCRIPT: &str = script!("partitions/settle.sh");

pub(super) fn plan(stack: &DeviceStack<'_>, rebuild: &mut RebuildPlan) -> Result<(), RebuildError> {
    for device in stack.devices() {
        let Some(mapped) = stack.mapping.get(device.key.as_str()) else { continue };
        rebuild.actions.push(attach(mapped));
        if let Some(DeviceContent::PartitionTable(table)) = &device.content {
            rebuild.actions.push(partition(stack, device, table, mapped)?);
        }
    }
    Ok(())
}

fn attach(mapped: &DiskMapping) -> PlanAction {
    let title = format!("use {} as {}", mapped.to.place, mapped.to.name);
    let operation = ActionOperation::Attach(mapped.to.clone());
    PlanAction {
        volatile: true,
        ..PlanAction::new(format!("attach:{}", mapped.to.name), title, RestoreStage::Disks, operation)
    }
}

fn partition(
    stack: &DeviceStack<'_>,
    device: &StorageDevice,
    table: &PartitionTable,
    mapped: &DiskMapping,
) -> Result<PlanAction, RebuildError> {
    let node = disk_placeholder(&mapped.to.name);
    let sfdisk = CommandLine::new(["sfdisk", "--quiet", "--wipe=always", "--wipe-partitions=always", &node]);
    let parts = partitions(stack, device).map(|(part, _)| stack.node(part));
    let commands = vec![
        CommandLine::new(["wipefs", "--quiet", "--all", "--force", &node]),
        sfdisk.with_stdin(sfdisk_script(stack, device, table, mapped)?),
        CommandLine::new(["partx", "--update", &node]),
        // `--update` stops at a gap in the numbers, as before logical partitions. `--add` fails for partitions that
        // already exist.
        CommandLine::new(["partx", "--add", &node]).with_accepted_statuses(&[1]),
        CommandLine::new(["sh", "-c", SETTLE_SCRIPT, &node].map(str::to_owned).into_iter().chain(parts)),
    ];
    let name = &mapped.to.name;
    let title = format!("partition {name} like {}", device.name);
    Ok(PlanAction {
        destroys: vec![name.clone()],
        needs: vec![format!("attach:{name}")],
        ..PlanAction::new(format!("partition:{name}"), title, RestoreStage::Disks, commands)
    })
}

/// The input for `sfdisk`.
fn sfdisk_script(
    stack: &DeviceStack<'_>,
    device: &StorageDevice,
    table: &PartitionTable,
    mapped: &DiskMapping,
) -> Result<String, RebuildError> {
    let invalid_name = |what, name: &str| Err(RebuildError::InvalidName { what, name: name.to_owned() });
    if !matches!(table.label.as_str(), "gpt" | "dos") {
        let what = format!("a partition table of type {}", table.label);
        return Err(RebuildError::Unsupported { device: device.name.clone(), what });
    }
    let sector_bytes = u64::from(mapped.sector_bytes.max(512));
    let mut text = format!("label: {}\n", table.label);
    if let Some(uuid) = &table.uuid {
        if !is_word(uuid) {
            return invalid_name("partition table identifier", uuid);
        }
        text.push_str(&format!("label-id: {uuid}\n"));
    }
    text.push_str(&format!("unit: sectors\nsector-size: {sector_bytes}\n"));
    if table.label == "gpt" {
        if let Some(first) = table.first_sector.filter(|_| u64::from(table.sector_bytes) == sector_bytes) {
            text.push_str(&format!("first-lba: {first}\n"));
        } else if table.length.is_none()
            && partitions(stack, device).any(|(_, part)| part.start_bytes < 1 << 20)
        {
            text.push_str(&format!("first-lba: {}\n", first_usable_sector(sector_bytes)));
        }
        if let Some(length) = table.length {
            text.push_str(&format!("table-length: {length}\n"));
        }
    }
    for (child, part) in partitions(stack, device) {
        let Some(extent) = stack.extents.get(child.key.as_str()) else { continue };
        let words = [Some(&part.partition_type), part.uuid.as_ref()];
        if let Some(word) = words.into_iter().flatten().find(|word| !is_word(word)) {
            return invalid_name("partition type or UUID", word);
        }
        // sfdisk takes the partition number from the end of any name. Writing to a string cannot fail.
        let _ = write!(
            text,
            "p{} : start={}, size={}, type={}",
            part.number,
            extent.start_bytes / sector_bytes,
            extent.size_bytes / sector_bytes,
            part.partition_type
        );
        if let (Some(uuid), "gpt") = (&part.uuid, table.label.as_str()) {
            text.push_str(&format!(", uuid={uuid}"));
        }
        if let Some(name) = part.name.as_ref().filter(|name| !name.is_empty()) {
            // Older captures left non-ASCII characters escaped.
            let name = unescape(name);
            if name.contains(char::is_control) {
                return invalid_name("partition name", &name);
            }
            let name = name.replace('\\', "\\x5c").replace('"', "\\x22");
            text.push_str(&format!(", name=\"{name}\""));
        }
        if !part.attributes.is_empty() {
            if let Some(attribute) = part.attributes.iter().find(|attribute| !is_word(attribute)) {
                return invalid_name("partition attribute", attribute);
            }
            text.push_str(&format!(", attrs=\"{}\"", part.attributes.join(" ")));
        }
        if part.is_bootable {
            text.push_str(", bootable");
        }
        text.push('\n');
    }
    Ok(text)
}

fn is_word(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "-:_,".contains(c))
}
