//! LVM: a volume group with its physical and logical volumes.
//!
//! If LVM's own backup of the group was captured and no physical volume has shrunk, that backup is restored
//! and everything keeps its UUID. Otherwise the group is created volume by volume. Groups with pools or
//! snapshots are always created that way, because the backup lacks their metadata.

use std::cmp::Reverse;

use crate::action::{CommandLine, DoneCheck, PlanAction};
use crate::model::storage::content::{DeviceContent, PhysicalVolume, VolumeGroup};
use crate::model::storage::{LogicalVolume, StorageDevice};
use crate::rebuild::actions::{activation, creation, guarded_command};
use crate::rebuild::error::RebuildError;
use crate::rebuild::sizes::{data_members, gain_bytes};
use crate::rebuild::stack::DeviceStack;
use crate::script;

/// Internal volume types, which LVM creates as part of other volumes.
const INTERNAL_TYPES: &[&str] = &["cache-pool", "error"];

/// Tests that group `$0` is on exactly the listed devices: the running machine may use the same name.
const IS_ON_TARGETS_SCRIPT: &str = script!("lvm/on_targets.sh").trim_ascii();

pub(super) fn group_actions(stack: &DeviceStack<'_>, name: &str) -> Result<Vec<PlanAction>, RebuildError> {
    let Some(group) = stack.storage().volume_groups.iter().find(|group| group.name == name) else {
        return Err(RebuildError::NotCaptured { what: "volume groups", why: format!("{name} is missing") });
    };
    let physical: Vec<(&StorageDevice, &PhysicalVolume)> = group
        .devices
        .iter()
        .filter_map(|key| stack.storage().device(key))
        .filter_map(|device| match &device.content {
            Some(DeviceContent::PhysicalVolume(volume)) => Some((device, volume)),
            _ => None,
        })
        .collect();
    let Some((first, _)) = physical.first() else {
        let why = format!("the group {name} has no physical volumes");
        return Err(RebuildError::NotCaptured { what: "volume groups", why });
    };
    let volumes = stack.volumes(name);
    let has_only_plain_volumes =
        volumes.iter().all(|(_, volume)| !volume.segment_type.starts_with("thin") && volume.pool.is_none());
    let has_snapshots = stack.storage().children(&first.key).any(StorageDevice::is_snapshot);
    let still_fits = physical.iter().all(|(device, _)| stack.size(&device.key) >= device.size_bytes);
    let mut commands =
        match group.backup.as_deref().filter(|_| has_only_plain_volumes && still_fits && !has_snapshots) {
            Some(backup) => restore_commands(stack, name, backup, &physical),
            None => recreate_commands(stack, group, &physical, &volumes)?,
        };
    commands.extend(grow_commands(stack, group, &physical, &volumes));
    let physical_nodes: Vec<String> = physical.iter().map(|(device, _)| stack.node(device)).collect();
    let check_args: Vec<&str> =
        std::iter::once(name).chain(physical_nodes.iter().map(String::as_str)).collect();
    let fail_script = "{ echo \"the volume group $0 is not on the target disks alone\" >&2; exit 1; }";
    let assert_on_targets =
        guarded_command(&format!("{IS_ON_TARGETS_SCRIPT} || {fail_script}"), "", &check_args);
    let (id, title) = (format!("volumes:{name}"), format!("create the volume group {name}"));
    let create = PlanAction {
        // No check: an interruption may leave volumes missing, so the action must be repeated.
        check: None,
        needs: physical.iter().map(|(device, _)| stack.ready_action_id(&device.key)).collect(),
        destroys: physical.iter().flat_map(|(device, _)| stack.targets(&device.key)).collect(),
        ..creation(stack, first, id, title, commands)
    };
    let nodes: Vec<String> = volumes
        .iter()
        .filter(|(device, _)| !device.is_thin_pool())
        .map(|(device, _)| stack.node(device))
        .collect();
    let all_exist_script = "printenv VOLUMES | while read -r at; do test -b \"$at\" || exit 1; done";
    let check = guarded_command(&format!("{all_exist_script} && {IS_ON_TARGETS_SCRIPT}"), "", &check_args);
    let check = check.with_env("VOLUMES", &nodes.join("\n"));
    let (id, title) = (format!("activate:{name}"), format!("activate the volume group {name}"));
    let commands = vec![assert_on_targets, CommandLine::new(["vgchange", "--activate", "y", name])];
    let activate = PlanAction {
        check: Some(DoneCheck::Succeeds(check)),
        release: vec![guarded_command(IS_ON_TARGETS_SCRIPT, "vgchange --activate n \"$0\"", &check_args)],
        ..activation(id, title, &create, commands)
    };
    Ok(vec![create, activate])
}

/// Removes the leftovers of an interrupted attempt, so that a retry starts from scratch.
fn wipe_commands(
    stack: &DeviceStack<'_>,
    name: &str,
    physical: &[(&StorageDevice, &PhysicalVolume)],
) -> Vec<CommandLine> {
    // A group of that name that is not on the targets belongs to the current machine, and is left alone.
    let deactivate_script = script!("lvm/deactivate.sh");
    let mut commands = Vec::new();
    for (device, _) in physical {
        commands.push(CommandLine::new(["sh", "-c", deactivate_script, name, &stack.node(device)]));
    }
    for (device, _) in physical {
        commands.push(CommandLine::new(["wipefs", "--quiet", "--all", "--force", &stack.node(device)]));
    }
    commands
}

fn restore_commands(
    stack: &DeviceStack<'_>,
    name: &str,
    backup: &str,
    physical: &[(&StorageDevice, &PhysicalVolume)],
) -> Vec<CommandLine> {
    let file = format!("/run/lifeboat-lvm-{name}");
    let mut commands = wipe_commands(stack, name, physical);
    commands.push(CommandLine::new(["sh", "-c", "umask 077 && cat > \"$0\"", &file]).with_stdin(backup));
    for (device, volume) in physical {
        let (uuid, node) = (format!("--uuid={}", volume.uuid), stack.node(device));
        let restore = format!("--restorefile={file}");
        commands.push(CommandLine::new(["pvcreate", "--yes", "--force", "--force", &uuid, &restore, &node]));
    }
    commands.push(CommandLine::new(["vgcfgrestore", "--force", "--file", &file, name]));
    commands.push(CommandLine::new(["rm", "-f", &file]));
    commands.push(CommandLine::new(["vgchange", "--activate", "y", name]));
    commands
}

fn recreate_commands(
    stack: &DeviceStack<'_>,
    group: &VolumeGroup,
    physical: &[(&StorageDevice, &PhysicalVolume)],
    volumes: &[(&StorageDevice, &LogicalVolume)],
) -> Result<Vec<CommandLine>, RebuildError> {
    let mut commands = wipe_commands(stack, &group.name, physical);
    for (device, volume) in physical {
        let (uuid, node) = (format!("--uuid={}", volume.uuid), stack.node(device));
        commands.push(CommandLine::new([
            "pvcreate",
            "--yes",
            "--force",
            "--force",
            &uuid,
            "--norestorefile",
            &node,
        ]));
    }
    let extent = format!("{}b", group.extent_bytes);
    let mut argv: Vec<String> = ["vgcreate", "--physicalextentsize", &extent].map(Into::into).to_vec();
    argv.extend(group.tags.iter().map(|tag| format!("--addtag={tag}")));
    argv.push(group.name.clone());
    argv.extend(physical.iter().map(|(device, _)| stack.node(device)));
    commands.push(CommandLine::new(argv));
    // Striped and mirrored volumes need space on each disk, and thin volumes need their pool, so order matters.
    let mut volumes = volumes.to_vec();
    volumes.sort_by_key(|(device, volume)| (Reverse(volume.stripes.max(1)), !device.is_thin_pool()));
    for (device, volume) in volumes {
        if INTERNAL_TYPES.contains(&volume.segment_type.as_str()) {
            continue;
        }
        commands.push(create_volume(volume, stack.size(&device.key))?);
    }
    Ok(commands)
}

fn create_volume(volume: &LogicalVolume, size_bytes: u64) -> Result<CommandLine, RebuildError> {
    let size = format!("{size_bytes}b");
    let mut argv: Vec<String> = ["lvcreate", "--yes"].map(Into::into).to_vec();
    // lvcreate refuses this for thin volumes, which are empty anyway.
    if !volume.segment_type.starts_with("thin") {
        argv.extend(["--wipesignatures", "y"].map(Into::into));
    }
    argv.extend(["--name".to_owned(), volume.name.clone()]);
    argv.extend(volume.tags.iter().map(|tag| format!("--addtag={tag}")));
    let mut add_args = |words: &[&str]| argv.extend(words.iter().map(|word| (*word).to_owned()));
    match (volume.segment_type.as_str(), &volume.pool) {
        ("linear", _) => add_args(&["--size", &size]),
        (kind, _) if kind == "striped" || kind.starts_with("raid") && kind != "raid1" => {
            // The stripe count of lvs includes parity and mirror stripes.
            let stripes = data_members(kind.split('_').next().unwrap_or(kind), volume.stripes);
            add_args(&["--size", &size, "--type", kind, "--stripes", &stripes.to_string()]);
            if volume.stripe_bytes > 0 {
                add_args(&["--stripesize", &format!("{}b", volume.stripe_bytes)]);
            }
        }
        ("raid1", _) => {
            let mirrors = volume.stripes.saturating_sub(1).max(1).to_string();
            add_args(&["--size", &size, "--type", "raid1", "--mirrors", &mirrors]);
        }
        ("thin-pool", _) => {
            add_args(&["--size", &size, "--type", "thin-pool"]);
            if let Some(bytes) = volume.metadata_bytes {
                add_args(&["--poolmetadatasize", &format!("{bytes}b")]);
            }
        }
        ("thin", Some(pool)) => add_args(&["--virtualsize", &size, "--thinpool", pool]),
        (segment_type, _) => {
            return Err(RebuildError::Volume {
                volume: format!("{}/{}", volume.group, volume.name),
                segment_type: segment_type.to_owned(),
            });
        }
    }
    argv.push(volume.group.clone());
    Ok(CommandLine::new(argv))
}

/// Gives any added space to the volume with `/`, or else the largest. Previously free space stays free.
fn grow_commands(
    stack: &DeviceStack<'_>,
    group: &VolumeGroup,
    physical: &[(&StorageDevice, &PhysicalVolume)],
    volumes: &[(&StorageDevice, &LogicalVolume)],
) -> Vec<CommandLine> {
    let gain = gain_bytes(stack, group);
    let candidates =
        volumes.iter().filter(|(_, volume)| volume.segment_type == "linear" && volume.origin.is_none());
    let chosen = candidates.max_by_key(|(device, _)| (stack.holds_root(&device.key), device.size_bytes));
    let Some((_, volume)) = chosen.filter(|_| gain > 0) else { return Vec::new() };
    let mut commands: Vec<CommandLine> =
        physical.iter().map(|(device, _)| CommandLine::new(["pvresize", &stack.node(device)])).collect();
    let (size, name) = (format!("+{gain}b"), format!("{}/{}", volume.group, volume.name));
    // Fall back to all free space: larger metadata may leave the group one extent short.
    let extend = "lvextend --size \"$0\" \"$1\" || lvextend --extents +100%FREE \"$1\"";
    commands.push(CommandLine::new(["sh", "-c", extend, &size, &name]));
    commands
}
