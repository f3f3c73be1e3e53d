//! Creates file systems and swap with their former UUIDs, labels and features, and mounts them in order.
//!
//! All features are set explicitly, on or off. With the defaults of a newer rescue system, the older kernel
//! or boot loader of the restored machine might be unable to read the file systems.

use std::collections::{BTreeMap, BTreeSet};

use crate::system::action::{Action, Check, CommandLine, Stage};
use crate::system::model::storage::Device;
use crate::system::model::storage::content::{Content, FileSystem, SwapArea};
use crate::system::rebuild::actions::ours;
use crate::system::rebuild::error::RebuildError;
use crate::system::rebuild::request::Rebuild;
use crate::system::rebuild::stack::Stack;
use crate::system::script::script;

/// The ext2/3/4 features passed to `mkfs`. Any others are runtime state or implied by this list.
const EXT_FEATURES: &[&str] = &[
    "64bit",
    "bigalloc",
    "casefold",
    "dir_index",
    "dir_nlink",
    "ea_inode",
    "encrypt",
    "ext_attr",
    "extent",
    "extra_isize",
    "filetype",
    "flex_bg",
    "has_journal",
    "huge_file",
    "inline_data",
    "large_dir",
    "large_file",
    "metadata_csum",
    "metadata_csum_seed",
    "mmp",
    "orphan_file",
    "project",
    "quota",
    "resize_inode",
    "sparse_super",
    "sparse_super2",
    "uninit_bg",
    "verity",
];
/// Features of XFS that `mkfs` accepts, with the option that each belongs to.
const XFS_FEATURES: &[(&str, &str)] = &[
    ("crc", "-m"),
    ("finobt", "-m"),
    ("rmapbt", "-m"),
    ("reflink", "-m"),
    ("inobtcount", "-m"),
    ("bigtime", "-m"),
    ("sparse", "-i"),
    ("nrext64", "-i"),
    ("ftype", "-n"),
];
/// The default bytes per inode. A ratio close to this needs no `mkfs` option.
const USUAL_INODE_RATIO: u64 = 16 << 10;

pub(super) fn plan(stack: &Stack<'_>, rebuild: &mut Rebuild) -> Result<(), RebuildError> {
    let mut made: BTreeMap<&str, String> = BTreeMap::new();
    let mut seen: BTreeSet<&str> = BTreeSet::new();
    for device in stack.devices() {
        let action = match &device.content {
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
    mounts(stack, &made, rebuild);
    Ok(())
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
    let nodes = match fs.fs_type.as_str() {
        "btrfs" => members(stack, device, fs)?,
        _ => vec![stack.node(device)],
    };
    let argv = match fs.fs_type.as_str() {
        "ext2" | "ext3" | "ext4" => ext(fs, device.size_bytes),
        "xfs" => xfs(fs),
        "btrfs" => btrfs(fs),
        "vfat" => vfat(fs),
        other => {
            let what = format!("a file system of the type {other}");
            return Err(RebuildError::Unknown { device: stack.title(device).to_owned(), what });
        }
    };
    let mut commands = vec![CommandLine::new(argv.into_iter().chain(nodes.iter().cloned()))];
    if fs.fs_type == "btrfs" {
        commands.extend(subvolumes(fs, &nodes[0], &mut rebuild.warnings));
    }
    let title = format!("make the {} file system of {}", fs.fs_type, stack.title(device));
    // blkid cannot tell whether the subvolumes exist, so a btrfs with subvolumes gets no check.
    let check = holds(&nodes[0], fs.uuid.as_deref()).filter(|_| fs.subvolumes.is_empty());
    let mut action = Action { check, ..step(stack, device, title, commands) };
    for other in btrfs_devices(stack, fs).filter(|other| other.key != device.key) {
        action.needs.push(stack.ready(&other.key));
        action.destroys.extend(stack.targets(&other.key));
    }
    action.destroys.sort();
    action.destroys.dedup();
    Ok(action)
}

fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

fn mkfs(fs_type: &str, flags: &[&str], options: Vec<(&str, Option<String>)>) -> Vec<String> {
    let mut argv = vec![format!("mkfs.{fs_type}")];
    argv.extend(words(flags));
    for (option, value) in options {
        argv.extend(value.into_iter().flat_map(|value| [option.to_owned(), value]));
    }
    argv
}

fn label_of(fs: &FileSystem) -> Option<String> {
    fs.label.clone().filter(|label| !label.is_empty())
}

fn ext(fs: &FileSystem, old_size_bytes: u64) -> Vec<String> {
    let features = fs.features.iter().map(String::as_str).filter(|name| EXT_FEATURES.contains(name));
    let features: Vec<&str> = features.collect();
    let options = vec![
        ("-U", fs.uuid.clone()),
        ("-L", label_of(fs)),
        ("-b", fs.block_bytes.map(|bytes| bytes.to_string())),
        ("-I", fs.options.get("inode_bytes").cloned()),
        ("-i", inode_ratio(fs, old_size_bytes).map(|ratio| ratio.to_string())),
        ("-O", (!features.is_empty()).then(|| format!("none,{}", features.join(",")))),
    ];
    mkfs(&fs.fs_type, &["-q", "-F"], options)
}

/// Bytes per inode, if the number of inodes was unusual.
fn inode_ratio(fs: &FileSystem, old_size_bytes: u64) -> Option<u64> {
    let inodes = fs.inodes.filter(|inodes| *inodes > 0)?;
    let ratio = fs.size_bytes.unwrap_or(old_size_bytes) / inodes;
    let usual = USUAL_INODE_RATIO * 7 / 10..USUAL_INODE_RATIO * 14 / 10;
    (ratio >= 1024 && !usual.contains(&ratio)).then_some(ratio)
}

fn xfs(fs: &FileSystem) -> Vec<String> {
    let mut parts: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    if let Some(uuid) = &fs.uuid {
        parts.entry("-m").or_default().push(format!("uuid={uuid}"));
    }
    if let Some(bytes) = fs.options.get("inode_bytes") {
        parts.entry("-i").or_default().push(format!("size={bytes}"));
    }
    // `sunit` and `swidth` in fstab need a file system that was made with stripes.
    let blocks = |name| fs.options.get(name)?.parse::<u64>().ok().filter(|blocks| *blocks > 0);
    if let (Some(unit), Some(width), Some(bytes)) =
        (blocks("stripe_unit_blocks"), blocks("stripe_width_blocks"), fs.block_bytes)
    {
        parts.entry("-d").or_default().push(format!("su={},sw={}", unit * u64::from(bytes), width / unit));
    }
    // If no features were captured, use the defaults of `mkfs`.
    for (name, option) in XFS_FEATURES.iter().filter(|_| !fs.features.is_empty()) {
        let is_on = fs.features.iter().any(|feature| feature == name);
        // Features that this version of `mkfs` may not know are only mentioned if they must be enabled.
        let is_old =
            matches!(*name, "crc" | "finobt" | "rmapbt" | "reflink" | "sparse" | "ftype" | "bigtime");
        if is_on || is_old {
            parts.entry(option).or_default().push(format!("{name}={}", u8::from(is_on)));
        }
    }
    let mut options = vec![("-L", label_of(fs)), ("-b", fs.block_bytes.map(|bytes| format!("size={bytes}")))];
    options.extend(parts.into_iter().map(|(option, values)| (option, Some(values.join(",")))));
    mkfs("xfs", &["-q", "-f"], options)
}

fn btrfs(fs: &FileSystem) -> Vec<String> {
    let profile = |kind: &str| fs.profiles.get(kind).map(|profile| profile.to_lowercase());
    let options = vec![
        ("-U", fs.uuid.clone()),
        ("-L", label_of(fs)),
        ("-d", profile("data")),
        ("-m", profile("metadata")),
    ];
    mkfs("btrfs", &["-q", "-f"], options)
}

fn vfat(fs: &FileSystem) -> Vec<String> {
    let options = vec![
        ("-F", fs.options.get("fat_bits").cloned()),
        ("-i", fs.uuid.as_ref().map(|uuid| uuid.replace('-', ""))),
        ("-n", label_of(fs)),
    ];
    mkfs("vfat", &[], options)
}

/// All member devices of a btrfs file system.
fn btrfs_devices<'a>(stack: &'a Stack<'_>, fs: &'a FileSystem) -> impl Iterator<Item = &'a Device> {
    stack.storage().devices.iter().filter(move |device| match &device.content {
        Some(Content::FileSystem(other)) => {
            fs.fs_type == "btrfs" && other.fs_type == "btrfs" && fs.uuid.is_some() && other.uuid == fs.uuid
        }
        _ => false,
    })
}

fn members(stack: &Stack<'_>, first: &Device, fs: &FileSystem) -> Result<Vec<String>, RebuildError> {
    let mut nodes = vec![stack.node(first)];
    for device in btrfs_devices(stack, fs).filter(|device| device.key != first.key) {
        if !stack.is_rebuilt(&device.key) {
            let disk = stack.storage().disks_below(&device.key).join(", ");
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

/// Mounts in the right order: `/` before `/boot` before `/boot/efi`.
fn mounts(stack: &Stack<'_>, made: &BTreeMap<&str, String>, rebuild: &mut Rebuild) {
    let storage = stack.storage();
    let mut wanted: BTreeMap<&str, (&str, Option<String>)> = BTreeMap::new();
    // Combine the captured mounts with fstab, skipping repeated mounts of a file system.
    for mount in storage.mounts.iter().filter(|mount| mount.fs_root == "/" || mount.fs_type == "btrfs") {
        if let Some(key) = &mount.device {
            let again = wanted.values().any(|(other, _)| other == key) && mount.fs_type != "btrfs";
            let subvolume = Some(mount.fs_root.clone()).filter(|root| root != "/");
            if !again {
                wanted.insert(&mount.target, (key, subvolume));
            }
        }
    }
    for entry in &storage.fstab {
        let is_bind =
            entry.options.iter().any(|option| matches!(option.as_str(), "bind" | "rbind" | "noauto"));
        if let Some(key) = entry.device.as_deref().filter(|_| !is_bind && entry.target.starts_with('/')) {
            let subvolume = entry.options.iter().find_map(|option| option.strip_prefix("subvol="));
            let known = wanted.get(entry.target.as_str()).and_then(|(_, subvolume)| subvolume.clone());
            wanted.insert(&entry.target, (key, subvolume.map(str::to_owned).or(known)));
        }
    }
    let mut above: Vec<(&str, String)> = Vec::new();
    // Sorting by path puts each mount point after its parent.
    for (target, (key, subvolume)) in wanted {
        let Some(device) = storage.device(key).filter(|_| stack.is_rebuilt(key)) else { continue };
        let Some(Content::FileSystem(fs)) = &device.content else { continue };
        let mut action = mount(stack, device, fs, target, subvolume.as_deref());
        let maker = made
            .get(key)
            .cloned()
            .or_else(|| btrfs_devices(stack, fs).find_map(|device| made.get(device.key.as_str()).cloned()));
        action.needs.extend(maker);
        let holder = above.iter().rev().find(|(holder, _)| is_in(target, holder));
        action.needs.extend(holder.map(|(_, id)| id.clone()));
        above.push((target, action.id.clone()));
        rebuild.mounts.push(action.id.clone());
        rebuild.points.push(target.to_owned());
        rebuild.actions.push(action);
    }
}

fn is_in(target: &str, holder: &str) -> bool {
    holder == "/" || target.strip_prefix(holder).is_some_and(|rest| rest.starts_with('/'))
}

/// Tests whether the device mounted at `$0` is one of the arguments, rather than an unrelated device.
const MOUNTED: &str = script!("file_systems/mounted.sh").trim_ascii();

fn mount(
    stack: &Stack<'_>,
    device: &Device,
    fs: &FileSystem,
    target: &str,
    subvolume: Option<&str>,
) -> Action {
    let place = format!("{}{}", stack.root.trim_end_matches('/'), target.trim_end_matches('/'));
    let mut argv = words(&["mount", "-t", &fs.fs_type]);
    if let Some(subvolume) = subvolume {
        argv.extend(words(&["-o", &format!("subvol={subvolume}")]));
    }
    if fs.fs_type == "xfs" {
        // The original, which has the same UUID, may be mounted here.
        argv.extend(words(&["-o", "nouuid"]));
    }
    argv.extend([stack.node(device), place.clone()]);
    // A file system on several devices can be mounted from any of them.
    let mut from = vec![stack.node(device)];
    if fs.fs_type == "btrfs" {
        from.extend(btrfs_devices(stack, fs).map(|device| stack.node(device)));
    }
    let own: Vec<&str> = std::iter::once(&place).chain(&from).map(String::as_str).collect();
    let commands = vec![CommandLine::new(["mkdir", "-p", &place]), CommandLine::new(argv)];
    Action {
        check: Some(Check::Succeeds(ours(MOUNTED, "", &own))),
        volatile: true,
        release: vec![ours(MOUNTED, "umount \"$0\"", &own)],
        needs: vec![stack.ready(&device.key)],
        ..Action::new(format!("mount:{target}"), format!("mount {target}"), Stage::FileSystems, commands)
    }
}
