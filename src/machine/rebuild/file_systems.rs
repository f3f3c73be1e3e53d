//! Creates file systems and swap with their former UUIDs and labels.

use std::collections::{BTreeMap, BTreeSet};

use crate::action::{Action, Check, CommandLine, Stage};
use crate::model::storage::content::{Content, FileSystem, SwapArea};
use crate::model::storage::{Device, DeviceKind};
use crate::rebuild::error::RebuildError;
use crate::rebuild::mkfs::{self, words};
use crate::rebuild::mounts;
use crate::rebuild::request::{Rebuild, Unmounted};
use crate::rebuild::stack::Stack;
use crate::script;

pub(super) fn plan(stack: &Stack<'_>, rebuild: &mut Rebuild) -> Result<(), RebuildError> {
    let mut made: BTreeMap<&str, String> = BTreeMap::new();
    let mut seen: BTreeSet<&str> = BTreeSet::new();
    // Skip thin pools: a pool's device exposes the signature of one of its volumes.
    for device in stack.devices().filter(|device| !device.is_thin_pool()) {
        rebuild.unmounted.extend(unmounted(stack, device));
        let action = match &device.content {
            Some(Content::FileSystem(fs))
                if stack.mounted_at(&device.key).is_none() && mkfs::command(stack, device, fs).is_none() =>
            {
                None
            }
            Some(Content::FileSystem(fs)) => {
                if let Some(uuid) = fs.uuid.as_deref().filter(|_| fs.fs_type == "btrfs")
                    && !seen.insert(uuid)
                {
                    continue;
                }
                Some(file_system(stack, device, fs, rebuild)?)
            }
            Some(Content::Swap(swap)) => Some(swap_area(stack, device, swap)),
            Some(Content::Other { name, .. }) => {
                rebuild.warnings.push(format!(
                    "{} held {name}, which is not recreated: the device stays empty",
                    stack.title(device)
                ));
                None
            }
            _ => None,
        };
        if let Some(action) = action {
            made.insert(&device.key, action.id.clone());
            rebuild.actions.push(action);
        }
    }
    mounts::plan(stack, &made, rebuild);
    Ok(())
}

fn unmounted(stack: &Stack<'_>, device: &Device) -> Option<Unmounted> {
    match (&device.kind, &device.content) {
        (_, Some(Content::Swap(_))) => return None,
        (DeviceKind::Volume(_), _) => {}
        (_, Some(Content::FileSystem(_) | Content::Luks(_))) if !device.is_efi_partition() => {}
        _ => return None,
    }
    let is_used =
        stack.mounted_at(&device.key).is_some() || stack.storage().children(&device.key).next().is_some();
    (!is_used).then(|| Unmounted { names: device.nodes(), node: stack.node(device) })
}

fn step(stack: &Stack<'_>, device: &Device, title: String, commands: Vec<CommandLine>) -> Action {
    let id = format!("mkfs:{}", stack.title(device));
    Action {
        destroys: stack.targets(&device.key),
        needs: vec![stack.ready(&device.key)],
        ..Action::new(id, title, Stage::FileSystems, commands)
    }
}

/// A check that passes if the device already has the expected UUID.
fn holds(node: &str, uuid: Option<&str>) -> Option<Check> {
    let command = CommandLine::new(["blkid", "-p", "-s", "UUID", "-o", "value", node]);
    uuid.map(|uuid| Check::Prints { command, text: uuid.to_owned() })
}

fn swap_area(stack: &Stack<'_>, device: &Device, swap: &SwapArea) -> Action {
    let node = stack.node(device);
    let mut argv = vec!["mkswap".to_owned(), "--force".to_owned()];
    argv.extend(swap.uuid.iter().map(|uuid| format!("--uuid={uuid}")));
    argv.extend(swap.label.iter().filter(|label| !label.is_empty()).map(|label| format!("--label={label}")));
    argv.push(node.clone());
    let title = format!("make the swap space {}", device.name);
    let check = holds(&node, swap.uuid.as_deref());
    Action {
        id: format!("mkswap:{}", device.name),
        check,
        ..step(stack, device, title, vec![CommandLine::new(argv)])
    }
}

fn file_system(
    stack: &Stack<'_>,
    device: &Device,
    fs: &FileSystem,
    rebuild: &mut Rebuild,
) -> Result<Action, RebuildError> {
    let nodes = members(stack, device)?;
    if nodes.len() > 1 && fs.profiles.is_empty() {
        let title = stack.title(device);
        rebuild.hardware.lacks.push(format!(
            "the backup does not say whether {title} was mirrored, so it is not; see btrfs-balance(8)"
        ));
    }
    let Some(argv) = mkfs::command(stack, device, fs) else {
        let what = format!("a file system of the type {}", fs.fs_type);
        return Err(RebuildError::Unknown { device: stack.title(device).to_owned(), what });
    };
    let mut commands = vec![CommandLine::new(argv.into_iter().chain(nodes.iter().cloned()))];
    if fs.fs_type == "btrfs" {
        commands.extend(subvolumes(fs, &nodes[0], &mut rebuild.warnings));
    }
    let title = format!("make the {} file system of {}", fs.fs_type, stack.title(device));
    // blkid cannot tell whether the subvolumes exist, so a btrfs with subvolumes gets no check.
    let check = holds(&nodes[0], fs.uuid.as_deref()).filter(|_| fs.subvolumes.is_empty());
    let mut action = Action { check, ..step(stack, device, title, commands) };
    for other in stack.storage().members(&device.key).into_iter().filter(|other| other.key != device.key) {
        action.needs.push(stack.ready(&other.key));
    }
    action.destroys.sort();
    Ok(action)
}

fn members(stack: &Stack<'_>, first: &Device) -> Result<Vec<String>, RebuildError> {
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
fn subvolumes(fs: &FileSystem, node: &str, warnings: &mut Vec<String>) -> Vec<CommandLine> {
    let (left, wanted): (Vec<_>, Vec<_>) = fs.subvolumes.iter().partition(|subvolume| subvolume.is_read_only);
    if !left.is_empty() {
        let names: Vec<&str> = left.iter().map(|subvolume| subvolume.path.as_str()).collect();
        warnings.push(format!("read-only snapshots of btrfs are not restored: {}", names.join(", ")));
    }
    let wanted: Vec<_> = wanted.into_iter().filter(|subvolume| is_below(&subvolume.path)).collect();
    if wanted.is_empty() {
        return Vec::new();
    }
    let script = script!("file_systems/subvolumes.sh");
    let default =
        wanted.iter().find(|subvolume| subvolume.is_default).map_or("", |found| found.path.as_str());
    let fixed = words(&["sh", "-c", script, "sh", node, default.trim_matches('/')]);
    let paths = wanted.iter().map(|subvolume| subvolume.path.trim_matches('/').to_owned());
    vec![CommandLine::new(fixed.into_iter().chain(paths))]
}

/// True if a subvolume's path is not empty and cannot escape the file system's root.
fn is_below(path: &str) -> bool {
    let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
    !parts.is_empty() && parts.iter().all(|part| !matches!(*part, "." | "..")) && !path.starts_with('<')
}
