//! The command that recreates a captured file system.
//!
//! All features are set explicitly, on or off. With the defaults of a newer rescue system, the older kernel
//! or boot loader of the restored machine might be unable to read the file systems.

use std::collections::BTreeMap;

use crate::model::storage::StorageDevice;
use crate::model::storage::content::FileSystem;
use crate::rebuild::features::{BTRFS_FEATURES, EXT_FEATURES, XFS_FEATURES};
use crate::rebuild::stack::DeviceStack;

/// The default bytes per inode. A ratio close to this needs no `mkfs` option.
const DEFAULT_INODE_RATIO: u64 = 16 << 10;
/// FAT32 needs 65,525 clusters, and room for its tables.
const FAT32_MIN_SECTORS: u64 = 66_000;

/// The command without its devices; `None` for an unknown type.
pub(super) fn command(
    stack: &DeviceStack<'_>,
    device: &StorageDevice,
    fs: &FileSystem,
) -> Option<Vec<String>> {
    let (size_bytes, sector_bytes) = (stack.size(&device.key), stack.sector_bytes(&device.key));
    let help = stack.options.machine.mkfs_help.get(&fs.fs_type).map_or("", String::as_str);
    let fs = &FileSystem { block_bytes: fs.block_bytes.map(|bytes| bytes.max(sector_bytes)), ..fs.clone() };
    Some(match fs.fs_type.as_str() {
        "ext2" | "ext3" | "ext4" => ext(fs, device.size_bytes, size_bytes),
        "xfs" => xfs(fs, help),
        "btrfs" => btrfs(fs, help),
        "vfat" => vfat(fs, size_bytes, sector_bytes),
        _ => return None,
    })
}

pub(super) fn words(words: &[&str]) -> Vec<String> {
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

fn ext(fs: &FileSystem, old_size_bytes: u64, size_bytes: u64) -> Vec<String> {
    let features = fs.features.iter().map(String::as_str).filter(|name| EXT_FEATURES.contains(name));
    let features: Vec<&str> = features.collect();
    let options = vec![
        ("-U", fs.uuid.clone()),
        ("-L", label_of(fs)),
        ("-b", fs.block_bytes.map(|bytes| bytes.to_string())),
        ("-I", fs.options.get("inode_bytes").cloned()),
        ("-i", inode_ratio(fs, old_size_bytes, size_bytes).map(|ratio| ratio.to_string())),
        ("-O", (!features.is_empty()).then(|| format!("none,{}", features.join(",")))),
    ];
    mkfs(&fs.fs_type, &["-q", "-F"], options)
}

/// Bytes per inode, if the number of inodes was unusual, or would be too small for the files.
fn inode_ratio(fs: &FileSystem, old_size_bytes: u64, size_bytes: u64) -> Option<u64> {
    let inodes = fs.inodes.filter(|inodes| *inodes > 0)?;
    let ratio = fs.size_bytes.unwrap_or(old_size_bytes) / inodes;
    let max_ratio = size_bytes / fs.used_inodes.unwrap_or(0).saturating_mul(2).max(1);
    if size_bytes < old_size_bytes && max_ratio < ratio.max(DEFAULT_INODE_RATIO) {
        return Some(max_ratio.min(ratio).max(1024));
    }
    let usual_range = DEFAULT_INODE_RATIO * 7 / 10..DEFAULT_INODE_RATIO * 14 / 10;
    (ratio >= 1024 && !usual_range.contains(&ratio)).then_some(ratio)
}

/// `help` is the usage text of this machine's `mkfs`.
fn xfs(fs: &FileSystem, help: &str) -> Vec<String> {
    let mut parts: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    if let Some(uuid) = &fs.uuid {
        parts.entry("-m").or_default().push(format!("uuid={uuid}"));
    }
    if let Some(bytes) = fs.options.get("inode_bytes") {
        parts.entry("-i").or_default().push(format!("size={bytes}"));
    }
    // `sunit` and `swidth` in fstab need a file system that was created with stripes.
    let blocks = |name| fs.options.get(name)?.parse::<u64>().ok().filter(|blocks| *blocks > 0);
    if let (Some(unit), Some(width), Some(bytes)) =
        (blocks("stripe_unit_blocks"), blocks("stripe_width_blocks"), fs.block_bytes)
    {
        parts.entry("-d").or_default().push(format!("su={},sw={}", unit * u64::from(bytes), width / unit));
    }
    // If no features were captured, use the defaults of `mkfs`.
    for (name, option) in XFS_FEATURES.iter().filter(|_| !fs.features.is_empty()) {
        let is_enabled = fs.features.iter().any(|feature| feature == name);
        // Features that this version of `mkfs` may not know are only mentioned if they must be enabled.
        let is_old =
            matches!(*name, "crc" | "finobt" | "rmapbt" | "reflink" | "sparse" | "ftype" | "bigtime");
        if is_enabled || is_old || help.contains(&format!("{name}=0|1")) {
            parts.entry(option).or_default().push(format!("{name}={}", u8::from(is_enabled)));
        }
    }
    let mut options = vec![("-L", label_of(fs)), ("-b", fs.block_bytes.map(|bytes| format!("size={bytes}")))];
    options.extend(parts.into_iter().map(|(option, values)| (option, Some(values.join(",")))));
    mkfs("xfs", &["-q", "-f"], options)
}

fn btrfs(fs: &FileSystem, help: &str) -> Vec<String> {
    let known = BTRFS_FEATURES.iter().filter(|name| help.contains(*name) && !fs.features.is_empty());
    let switch = |name: &&str| {
        if fs.features.iter().any(|own| own == name) { (*name).to_owned() } else { format!("^{name}") }
    };
    let features = Vec::from_iter(known.map(switch)).join(",");
    // Before version 6.3, `free-space-tree` was set with a separate option.
    let omits_free_space_tree =
        !fs.features.iter().any(|own| own == "free-space-tree") && !fs.features.is_empty();
    let is_runtime_feature = help.contains("--runtime-features") && !help.contains("free-space-tree");
    let profile = |kind: &str| fs.profiles.get(kind).map(|profile| profile.to_lowercase());
    let options = vec![
        ("-U", fs.uuid.clone()),
        ("-L", label_of(fs)),
        ("-d", profile("data")),
        ("-m", profile("metadata")),
        ("-O", Some(features).filter(|all| !all.is_empty())),
        ("-R", (omits_free_space_tree && is_runtime_feature).then(|| "^free-space-tree".into())),
        ("--csum", fs.options.get("checksum").filter(|name| *name != "crc32c").cloned()),
    ];
    mkfs("btrfs", &["-q", "-f"], options)
}

fn vfat(fs: &FileSystem, size_bytes: u64, sector_bytes: u32) -> Vec<String> {
    // With large sectors, the old FAT width may leave too few clusters; firmware infers the width from the cluster count.
    let needs_fat32 = sector_bytes > 512 && size_bytes / u64::from(sector_bytes) >= FAT32_MIN_SECTORS;
    let bits = fs.options.get("fat_bits").filter(|_| sector_bytes == 512).cloned();
    let options = vec![
        ("-F", needs_fat32.then(|| "32".into()).or(bits)),
        ("-s", needs_fat32.then(|| "1".into())),
        ("-i", fs.uuid.as_ref().map(|uuid| uuid.replace('-', ""))),
        ("-n", label_of(fs)),
    ];
    mkfs("vfat", &[], options)
}
