//! Mounts the new file systems as the machine had them, so that each file is restored to the one that it came from.

use std::collections::BTreeMap;
use std::path::Path;

use crate::action::{CommandLine, DoneCheck, PlanAction, RestoreStage};
use crate::model::storage::content::{DeviceContent, FileSystem};
use crate::model::storage::mounts::CapturedMount;
use crate::model::storage::{StorageDevice, StorageLayout};
use crate::rebuild::actions::{guarded_command, volatile_bind};
use crate::rebuild::mkfs::words;
use crate::rebuild::request::{BindMount, RebuildPlan};
use crate::rebuild::stack::DeviceStack;
use crate::script;

/// Whether `mount` shows a whole file system or subvolume.
fn is_full_mount(storage: &StorageLayout, mount: &CapturedMount) -> bool {
    let is_subvolume = match mount.device.as_ref().and_then(|key| storage.device(key)?.content.as_ref()) {
        Some(DeviceContent::FileSystem(fs)) if !fs.subvolumes.is_empty() => {
            fs.subvolumes.iter().any(|one| one.path.trim_matches('/') == mount.fs_root.trim_matches('/'))
        }
        _ => mount.fs_type == "btrfs",
    };
    mount.fs_root == "/" || is_subvolume
}

/// The file system that belongs at each mount point: its device's key, and its subvolume.
fn mount_table(storage: &StorageLayout) -> BTreeMap<&str, (&str, Option<String>)> {
    let mut table: BTreeMap<&str, (&str, Option<String>)> = BTreeMap::new();
    let has_option =
        |options: &[String], names: &[&str]| options.iter().any(|option| names.contains(&option.as_str()));
    let is_bound = |target: &str| {
        storage
            .fstab
            .iter()
            .any(|entry| entry.target == target && has_option(&entry.options, &["bind", "rbind"]))
    };
    // Combine the captured mounts with fstab, skipping repeated mounts of a file system.
    for mount in
        storage.mounts.iter().filter(|mount| is_full_mount(storage, mount) && !is_bound(&mount.target))
    {
        if let Some(key) = &mount.device {
            let is_duplicate = table.values().any(|(other, _)| other == key) && mount.fs_type != "btrfs";
            let subvolume = Some(mount.fs_root.clone()).filter(|root| root != "/");
            if !is_duplicate {
                table.insert(&mount.target, (key, subvolume));
            }
        }
    }
    for entry in
        storage.fstab.iter().filter(|entry| !has_option(&entry.options, &["bind", "rbind", "noauto"]))
    {
        if let Some(key) = entry.device.as_deref().filter(|_| entry.target.starts_with('/')) {
            let subvolume = entry.options.iter().find_map(|option| option.strip_prefix("subvol="));
            let mounted_subvolume =
                table.get(entry.target.as_str()).and_then(|(_, subvolume)| subvolume.clone());
            table.insert(&entry.target, (key, subvolume.map(str::to_owned).or(mounted_subvolume)));
        }
    }
    table
}

/// The bind mounts of the captured machine, including those of single files.
pub fn binds(storage: &StorageLayout) -> Vec<BindMount> {
    let table = mount_table(storage);
    let is_primary = |mount: &&CapturedMount| table.contains_key(mount.target.as_str());
    let bind = |mount: &CapturedMount| {
        let full_mount = storage
            .mounts
            .iter()
            .filter(is_primary)
            .filter(|one| one.contains(mount))
            .max_by_key(|one| one.fs_root.len())?;
        let source = Path::new(&full_mount.target)
            .join(Path::new(&mount.fs_root).strip_prefix(&full_mount.fs_root).ok()?);
        let is_disjoint =
            !source.starts_with(&mount.target) && !Path::new(&mount.target).starts_with(&source);
        // The kernel marks a source that was deleted.
        let is_valid = !mount.fs_root.contains("//") && mount.fs_root.split('/').all(|name| name != "..");
        let source = source.to_str()?.trim_end_matches('/').to_owned();
        (is_disjoint && is_valid).then(|| BindMount { source, target: mount.target.clone() })
    };
    let all = storage.mounts.iter().filter(|mount| !is_primary(mount)).filter_map(bind);
    BTreeMap::from_iter(all.map(|bind| (bind.target.clone(), bind))).into_values().collect()
}

/// Mounts in the right order: `/` before `/boot` before `/boot/efi`.
pub(super) fn plan(
    stack: &DeviceStack<'_>,
    mkfs_action_ids: &BTreeMap<&str, String>,
    rebuild: &mut RebuildPlan,
) {
    let storage = stack.storage();
    let mut earlier_mounts: Vec<(&str, String)> = Vec::new();
    // Sorting by path puts each mount point after its parent.
    for (target, (key, subvolume)) in mount_table(storage) {
        rebuild.hardware.kept.extend(stack.has_survived(key).then(|| target.to_owned()));
        let Some(device) = storage.device(key).filter(|_| stack.is_rebuilt(key)) else { continue };
        let Some(DeviceContent::FileSystem(fs)) = &device.content else { continue };
        let mut action = mount(stack, device, fs, target, subvolume.as_deref());
        let mkfs_action_id = mkfs_action_ids.get(key).cloned().or_else(|| {
            stack
                .storage()
                .members(&device.key)
                .into_iter()
                .find_map(|device| mkfs_action_ids.get(device.key.as_str()).cloned())
        });
        action.needs.extend(mkfs_action_id);
        let parent_mount = earlier_mounts.iter().rev().find(|(holder, _)| is_below(target, holder));
        action.needs.extend(parent_mount.map(|(_, id)| id.clone()));
        earlier_mounts.push((target, action.id.clone()));
        rebuild.mount_action_ids.push(action.id.clone());
        rebuild.mount_points.push(target.to_owned());
        rebuild.actions.push(action);
    }
    for BindMount { source, target } in &stack.options.binds {
        let is_kept = |mount: &CapturedMount| {
            mount.target == *target && mount.device.as_ref().is_some_and(|key| stack.has_survived(key))
        };
        if storage.mounts.iter().any(is_kept) {
            rebuild.hardware.kept.push(target.clone());
        } else if !rebuild.mount_points.iter().any(|point| is_below(point, target)) {
            let [from, to] = [source, target].map(|path| format!("{}{path}", stack.root));
            let commands = vec![
                CommandLine::new(["mkdir", "-p", &from, &to]),
                CommandLine::new(["mount", "--bind", &from, &to]),
            ];
            let action = PlanAction::new(
                format!("mount:{target}"),
                format!("bind-mount {source} to {target}"),
                RestoreStage::FileSystems,
                commands,
            );
            rebuild.actions.push(PlanAction {
                needs: rebuild.mount_action_ids.clone(),
                ..volatile_bind(action, &from, &to)
            });
            rebuild.mount_action_ids.push(format!("mount:{target}"));
        }
    }
    rebuild.hardware.rebuilt.clone_from(&rebuild.mount_points);
}

/// Whether a mount's `option` makes btrfs compress what is written.
pub fn is_compression(option: &str) -> bool {
    ["compress=", "compress-force="].iter().any(|start| option.starts_with(start)) && !option.contains(',')
}

fn is_below(target: &str, parent: &str) -> bool {
    parent == "/" || target.strip_prefix(parent).is_some_and(|rest| rest.starts_with('/'))
}

/// Tests whether the device mounted at `$0` is one of the arguments, rather than an unrelated device.
const IS_MOUNTED_SCRIPT: &str = script!("file_systems/mounted.sh").trim_ascii();

fn mount(
    stack: &DeviceStack<'_>,
    device: &StorageDevice,
    fs: &FileSystem,
    target: &str,
    subvolume: Option<&str>,
) -> PlanAction {
    let mount_point = format!("{}{}", stack.root.trim_end_matches('/'), target.trim_end_matches('/'));
    let mut argv = words(&["mount", "-t", &fs.fs_type]);
    if let Some(subvolume) = subvolume {
        argv.extend(words(&["-o", &format!("subvol={subvolume}")]));
    }
    // Without the compression option, the files may no longer fit.
    let captured_options =
        stack.storage().mounts.iter().filter(|mount| mount.target == target).flat_map(|mount| &mount.options);
    captured_options
        .filter(|option| is_compression(option))
        .for_each(|option| argv.extend(words(&["-o", option])));
    if fs.fs_type == "xfs" {
        // The original, which has the same UUID, may be mounted here.
        argv.extend(words(&["-o", "nouuid"]));
    }
    argv.extend([stack.node(device), mount_point.clone()]);
    // A file system on several devices can be mounted from any of them.
    let mut source_nodes = vec![stack.node(device)];
    if fs.fs_type == "btrfs" {
        source_nodes
            .extend(stack.storage().members(&device.key).into_iter().map(|device| stack.node(device)));
    }
    let check_args: Vec<&str> =
        std::iter::once(&mount_point).chain(&source_nodes).map(String::as_str).collect();
    let commands = vec![CommandLine::new(["mkdir", "-p", &mount_point]), CommandLine::new(argv)];
    PlanAction {
        check: Some(DoneCheck::Succeeds(guarded_command(IS_MOUNTED_SCRIPT, "", &check_args))),
        volatile: true,
        release: vec![guarded_command(IS_MOUNTED_SCRIPT, "umount \"$0\"", &check_args)],
        needs: vec![stack.ready_action_id(&device.key)],
        ..PlanAction::new(
            format!("mount:{target}"),
            format!("mount {target}"),
            RestoreStage::FileSystems,
            commands,
        )
    }
}
