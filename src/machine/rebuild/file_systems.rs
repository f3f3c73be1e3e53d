//! Creates file systems and swap with their former UUIDs and labels.

use std::collections::{BTreeMap, BTreeSet};

use crate::action::{CommandLine, DoneCheck, PlanAction, RestoreStage};
use crate::model::storage::content::{DeviceContent, FileSystem, SwapArea};
use crate::model::storage::{DeviceKind, StorageDevice};
use crate::rebuild::error::RebuildError;
use crate::rebuild::mkfs::{self, words};
use crate::rebuild::mounts;
use crate::rebuild::request::{RebuildPlan, UnmountedDevice};
use crate::rebuild::stack::DeviceStack;
use crate::script;

pub(super) fn plan(stack: &DeviceStack<'_>, rebuild: &mut RebuildPlan) -> Result<(), RebuildError> {
    let mut mkfs_action_ids: BTreeMap<&str, String> = BTreeMap::new();
    let mut seen: BTreeSet<&str> = BTreeSet::new();
    // Skip thin pools: a pool's device exposes the signature of one of its volumes.
    for device in stack.devices().filter(|device| !device.is_thin_pool()) {
        rebuild.unmounted.extend(unmounted(stack, device));
        let action = match &device.content {
            Some(DeviceContent::FileSystem(fs))
                if stack.mounted_at(&device.key).is_none() && mkfs::command(stack, device, fs).is_none() =>
            {
                None
            }
            Some(DeviceContent::FileSystem(fs)) => {
                if let Some(uuid) = fs.uuid.as_deref().filter(|_| fs.fs_type == "btrfs")
                    && !seen.insert(uuid)
                {
                    continue;
                }
                Some(file_system(stack, device, fs, rebuild)?)
            }
            Some(DeviceContent::Swap(swap)) => Some(swap_area(stack, device, swap)),
            Some(DeviceContent::Other { name, .. }) => {
                rebuild.warnings.push(format!(
                    "{} contained {name}, which is not recreated: the device stays empty",
                    stack.title(device)
                ));
                None
            }
            _ => None,
        };
        if let Some(action) = action {
            mkfs_action_ids.insert(&device.key, action.id.clone());
            rebuild.actions.push(action);
        }
    }
    mounts::plan(stack, &mkfs_action_ids, rebuild);
    Ok(())
}

fn unmounted(stack: &DeviceStack<'_>, device: &StorageDevice) -> Option<UnmountedDevice> {
    match (&device.kind, &device.content) {
        (_, Some(DeviceContent::Swap(_))) => return None,
        (DeviceKind::Volume(_), _) => {}
        (_, Some(DeviceContent::FileSystem(_) | DeviceContent::Luks(_))) if !device.is_efi_partition() => {}
        _ => return None,
    }
    let is_used =
        stack.mounted_at(&device.key).is_some() || stack.storage().children(&device.key).next().is_some();
    (!is_used).then(|| UnmountedDevice { names: device.nodes(), node: stack.node(device) })
}

fn mkfs_action(
    stack: &DeviceStack<'_>,
    device: &StorageDevice,
    title: String,
    commands: Vec<CommandLine>,
) -> PlanAction {
    let id = format!("mkfs:{}", stack.title(device));
    PlanAction {
        destroys: stack.targets(&device.key),
        needs: vec![stack.ready_action_id(&device.key)],
        ..PlanAction::new(id, title, RestoreStage::FileSystems, commands)
    }
}

/// A check that passes if the device already has the expected UUID.
fn uuid_check(node: &str, uuid: Option<&str>) -> Option<DoneCheck> {
    let command = CommandLine::new(["blkid", "-p", "-s", "UUID", "-o", "value", node]);
    uuid.map(|uuid| DoneCheck::Prints { command, text: uuid.to_owned() })
}

fn swap_area(stack: &DeviceStack<'_>, device: &StorageDevice, swap: &SwapArea) -> PlanAction {
    let node = stack.node(device);
    let mut argv = vec!["mkswap".to_owned(), "--force".to_owned()];
    argv.extend(swap.uuid.iter().map(|uuid| format!("--uuid={uuid}")));
    argv.extend(swap.label.iter().filter(|label| !label.is_empty()).map(|label| format!("--label={label}")));
    argv.push(node.clone());
    let title = format!("create the swap space {}", device.name);
    let check = uuid_check(&node, swap.uuid.as_deref());
    PlanAction {
        id: format!("mkswap:{}", device.name),
        check,
        ..mkfs_action(stack, device, title, vec![CommandLine::new(argv)])
    }
}

fn file_system(
    stack: &DeviceStack<'_>,
    device: &StorageDevice,
    fs: &FileSystem,
    rebuild: &mut RebuildPlan,
) -> Result<PlanAction, RebuildError> {
    let nodes = member_nodes(stack, device)?;
    if nodes.len() > 1 && fs.profiles.is_empty() {
        let title = stack.title(device);
        rebuild.hardware.lacks.push(format!(
            "the backup does not record whether {title} was mirrored, so it is recreated without mirroring; see btrfs-balance(8)"
        ));
    }
    let Some(argv) = mkfs::command(stack, device, fs) else {
        let what = format!("a file system of type {}", fs.fs_type);
        return Err(RebuildError::Unsupported { device: stack.title(device).to_owned(), what });
    };
    let mut commands = vec![CommandLine::new(argv.into_iter().chain(nodes.iter().cloned()))];
    if fs.fs_type == "btrfs" {
        commands.extend(subvolume_commands(fs, &nodes[0], &mut rebuild.warnings));
    }
    let title = format!("create the {} file system of {}", fs.fs_type, stack.title(device));
    // blkid cannot tell whether the subvolumes exist, so a btrfs with subvolumes gets no check.
    let check = uuid_check(&nodes[0], fs.uuid.as_deref()).filter(|_| fs.subvolumes.is_empty());
    let mut action = PlanAction { check, ..mkfs_action(stack, device, title, commands) };
    for other in stack.storage().members(&device.key).into_iter().filter(|other| other.key != device.key) {
        action.needs.push(stack.ready_action_id(&other.key));
    }
    action.destroys.sort();
    Ok(action)
}

fn member_nodes(stack: &DeviceStack<'_>, first: &StorageDevice) -> Result<Vec<String>, RebuildError> {
    let mut nodes = vec![stack.node(first)];
    for device in stack.storage().members(&first.key).into_iter().filter(|device| device.key != first.key) {
        if !stack.is_rebuilt(&device.key) {
            let disk = device.name.clone();
            return Err(RebuildError::Unmapped { what: format!("a part of {}", stack.title(first)), disk });
        }
        nodes.push(stack.node(device));
    }
    Ok(nodes)
}

/// Creates the subvolumes, except read-only snapshots, whose contents are not restored.
fn subvolume_commands(fs: &FileSystem, node: &str, warnings: &mut Vec<String>) -> Vec<CommandLine> {
    let (skipped, wanted): (Vec<_>, Vec<_>) =
        fs.subvolumes.iter().partition(|subvolume| subvolume.is_read_only);
    if !skipped.is_empty() {
        let names: Vec<&str> = skipped.iter().map(|subvolume| subvolume.path.as_str()).collect();
        warnings.push(format!("read-only snapshots of btrfs are not restored: {}", names.join(", ")));
    }
    let wanted: Vec<_> = wanted.into_iter().filter(|subvolume| is_safe_path(&subvolume.path)).collect();
    if wanted.is_empty() {
        return Vec::new();
    }
    let script = script!("file_systems/subvolumes.sh");
    let default =
        wanted.iter().find(|subvolume| subvolume.is_default).map_or("", |found| found.path.as_str());
    let prefix = words(&["sh", "-c", script, "sh", node, default.trim_matches('/')]);
    let paths = wanted.iter().map(|subvolume| subvolume.path.trim_matches('/').to_owned());
    vec![CommandLine::new(prefix.into_iter().chain(paths))]
}

/// True if a subvolume's path is not empty and cannot escape the file system's root.
fn is_safe_path(path: &str) -> bool {
    let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
    !parts.is_empty() && parts.iter().all(|part| !matches!(*part, "." | "..")) && !path.starts_with('<')
}
