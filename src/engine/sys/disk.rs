//! The disks of this machine according to the kernel, and whether they are in use.
//!
//! Read from sysfs, `/proc` and udev's database, not from a program's output, because this decides whether a
//! disk may be overwritten. The kernel itself says whether it is in use: an exclusive open fails while
//! anything on the disk is mounted, used as swap, or part of an array, in any namespace.

use std::collections::BTreeSet;
use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use crate::sys::error::{SysError, SysResult};
use crate::sys::mounts::{MountEntry, MountTable};

/// The unit of `/sys/block/*/size`, in bytes.
const SECTOR_BYTES: u64 = 512;
/// How deep devices may be stacked: loop on LVM on LUKS on md …
const STACK_DEPTH_MAX: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiskInfo {
    /// The kernel's name: `sda`.
    pub name: String,
    /// Its device node: `/dev/sda`.
    pub path: String,
    pub size_bytes: u64,
    pub sector_bytes: u32,
    pub wwn: Option<String>,
    pub serial: Option<String>,
    pub model: Option<String>,
    pub is_read_only: bool,
    /// The backing file of a loop device.
    pub backing_file: Option<PathBuf>,
    pub partitions: Vec<String>,
}

/// All whole disks, without partitions, arrays and logical volumes.
pub fn disks() -> SysResult<Vec<DiskInfo>> {
    let root = Path::new("/sys/block");
    let entries = fs::read_dir(root).map_err(|error| SysError::at("list", root, error))?;
    let mut disks = Vec::new();
    for entry in entries {
        let entry = entry.map_err(|error| SysError::at("list", root, error))?;
        let Ok(name) = entry.file_name().into_string() else { continue };
        let is_stacked =
            ["dm-", "md", "zram", "ram", "nbd", "sr", "fd"].iter().any(|kind| name.starts_with(kind));
        if !is_stacked && let Some(disk) = disk(&name) {
            disks.push(disk);
        }
    }
    disks.sort_by(|left, right| left.name.cmp(&right.name));
    Ok(disks)
}

/// The disk with the kernel's name `name`; none if it does not exist or has no medium.
pub fn disk(name: &str) -> Option<DiskInfo> {
    let sysfs_dir = Path::new("/sys/block").join(name);
    let size_bytes = read(&sysfs_dir.join("size"))?.parse::<u64>().ok()? * SECTOR_BYTES;
    if size_bytes == 0 {
        return None;
    }
    let udev = read(&sysfs_dir.join("dev"))
        .and_then(|number| fs::read_to_string(format!("/run/udev/data/b{number}")).ok());
    let udev_property = |key: &str| {
        let line = udev.as_deref()?.lines().find_map(|line| line.strip_prefix(key))?;
        Some(line.trim().to_owned()).filter(|text| !text.is_empty())
    };
    let wwn = udev_property("E:ID_WWN_WITH_EXTENSION=").or_else(|| udev_property("E:ID_WWN="));
    let serial = udev_property("E:ID_SERIAL_SHORT=");
    Some(DiskInfo {
        name: name.to_owned(),
        path: format!("/dev/{name}"),
        size_bytes,
        sector_bytes: read(&sysfs_dir.join("queue/logical_block_size"))
            .and_then(|text| text.parse().ok())
            .unwrap_or(SECTOR_BYTES as u32),
        wwn: wwn.or_else(|| read(&sysfs_dir.join("wwid"))).or_else(|| read(&sysfs_dir.join("device/wwid"))),
        serial: serial
            .or_else(|| read(&sysfs_dir.join("serial")))
            .or_else(|| read(&sysfs_dir.join("device/serial"))),
        model: read(&sysfs_dir.join("device/model")),
        is_read_only: read(&sysfs_dir.join("ro")).is_some_and(|text| text != "0"),
        backing_file: read(&sysfs_dir.join("loop/backing_file")).map(PathBuf::from),
        partitions: partitions(&sysfs_dir),
    })
}

/// The names in `directory`, sorted; none if it cannot be listed.
fn list_names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).into_iter().flatten();
    let mut names: Vec<String> =
        entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok()).collect();
    names.sort();
    names
}

/// The partitions of the device whose sysfs directory is `directory`.
fn partitions(directory: &Path) -> Vec<String> {
    list_names(directory).into_iter().filter(|part| directory.join(part).join("partition").exists()).collect()
}

fn read(path: &Path) -> Option<String> {
    let text = fs::read_to_string(path).ok()?;
    Some(text.trim().to_owned()).filter(|text| !text.is_empty())
}

impl DiskInfo {
    /// Whether this is a loop device for the file `path`. Resolves links in `path`, as the kernel does.
    pub fn is_backed_by(&self, path: &Path) -> bool {
        let canonical = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        self.backing_file.as_ref() == Some(&canonical)
    }

    /// Whether the disk is unused: nothing on it is mounted, used as swap, or part of an array or a volume.
    pub fn is_unused(&self) -> SysResult<bool> {
        let opened = OpenOptions::new().read(true).custom_flags(libc::O_EXCL).open(&self.path);
        match opened {
            Ok(_) => Ok(true),
            Err(error) if error.raw_os_error() == Some(libc::EBUSY) => Ok(false),
            Err(error) => Err(SysError::at("open", Path::new(&self.path), error)),
        }
    }

    /// The visible mounts of the disk, of its partitions, and of the devices stacked on them.
    pub(crate) fn mounts(&self) -> Vec<MountEntry> {
        let (class_dir, mut devices) = (Path::new("/sys/class/block"), Vec::new());
        collect_stacked(class_dir, &self.name, false, &mut devices);
        let device_numbers: Vec<String> =
            devices.iter().filter_map(|(name, _)| read(&class_dir.join(name).join("dev"))).collect();
        // Btrfs has a device number of its own, but names its source.
        let source_of = |mount: &MountEntry| {
            let number =
                fs::metadata(Some(&mount.source).filter(|source| source.starts_with("/dev/"))?).ok()?.rdev();
            Some(format!("{}:{}", rustix::fs::major(number), rustix::fs::minor(number)))
        };
        let is_on_disk = |mount: &&MountEntry| {
            device_numbers.contains(&mount.device)
                || source_of(mount).is_some_and(|number| device_numbers.contains(&number))
        };
        MountTable::read().unwrap_or_default().iter().filter(is_on_disk).cloned().collect()
    }

    /// Describes the disk's visible uses, direct or indirect: mounts, swap, arrays and volumes.
    pub fn uses(&self) -> Vec<DiskUse> {
        let class_dir = Path::new("/sys/class/block");
        let mounts = MountTable::read().unwrap_or_default();
        let mut devices = Vec::new();
        collect_stacked(class_dir, &self.name, false, &mut devices);
        let mut uses = Vec::new();
        for (name, is_holder) in &devices {
            uses.extend(is_holder.then(|| DiskUse::PartOf(name.clone())));
            let number = read(&class_dir.join(name).join("dev"));
            let mount_points = number.iter().flat_map(|number| mounts.mount_points_of(number));
            uses.extend(mount_points.map(|at| DiskUse::MountedAt(at.into())));
        }
        let swaps = fs::read_to_string("/proc/swaps").unwrap_or_default();
        let swap_devices = swaps.lines().skip(1).filter_map(|line| line.split_whitespace().next());
        let is_on_disk = |path: &&str| devices.iter().any(|(name, _)| *path == format!("/dev/{name}"));
        uses.extend(swap_devices.filter(is_on_disk).map(|path| DiskUse::Swap(path.to_owned())));
        uses
    }
}

/// One way in which a disk is in use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskUse {
    /// It is a member of this array or volume.
    PartOf(String),
    MountedAt(PathBuf),
    /// This device on it is active swap space.
    Swap(String),
}

impl DiskUse {
    /// `uses` on one line, for a message.
    pub fn list(uses: &[DiskUse]) -> String {
        let describe = |disk_use: &DiskUse| match disk_use {
            DiskUse::PartOf(name) => format!("part of {name}"),
            DiskUse::MountedAt(at) => format!("mounted at {}", at.display()),
            DiskUse::Swap(device) => format!("swap on {device}"),
        };
        uses.iter().map(describe).collect::<Vec<_>>().join(", ")
    }
}

/// Collects `name`, its partitions and the devices stacked on them. The flag marks a stacked device.
fn collect_stacked(class_dir: &Path, name: &str, is_holder: bool, devices: &mut Vec<(String, bool)>) {
    if devices.iter().any(|(known, _)| known == name) {
        return;
    }
    devices.push((name.to_owned(), is_holder));
    let directory = class_dir.join(name);
    for partition in partitions(&directory) {
        collect_stacked(class_dir, &partition, false, devices);
    }
    for holder in list_names(&directory.join("holders")) {
        collect_stacked(class_dir, &holder, true, devices);
    }
}

/// The names of the disks that store `path` or its nearest existing ancestor, traced through volumes, arrays
/// and loop devices. Empty for in-memory and network file systems.
pub fn disks_beneath(path: &Path) -> BTreeSet<String> {
    let mut disk_names = BTreeSet::new();
    let existing_ancestor = path.ancestors().find_map(|path| Some((path, fs::metadata(path).ok()?)));
    let Some((path, stat)) = existing_ancestor else { return disk_names };
    let device_number = if stat.file_type().is_block_device() { stat.rdev() } else { stat.dev() };
    collect_underlying(&device_directory(device_number, path), 0, &mut disk_names);
    disk_names
}

/// The sysfs directory of device `number` or, for an anonymous device, of the mount source of `path`.
fn device_directory(number: u64, path: &Path) -> Option<PathBuf> {
    let (major, minor) = (rustix::fs::major(number), rustix::fs::minor(number));
    if major != 0 {
        return fs::canonicalize(format!("/sys/dev/block/{major}:{minor}")).ok();
    }
    let mounts = MountTable::read().ok()?;
    let source = &mounts.containing(&fs::canonicalize(path).ok()?)?.source;
    let name = fs::canonicalize(source).ok()?;
    fs::canonicalize(Path::new("/sys/class/block").join(name.file_name()?)).ok()
}

fn collect_underlying(directory: &Option<PathBuf>, depth: usize, disk_names: &mut BTreeSet<String>) {
    let Some(directory) = directory.as_ref().filter(|_| depth < STACK_DEPTH_MAX) else { return };
    let disk_dir = if directory.join("partition").exists() {
        directory.parent().map(Path::to_owned)
    } else {
        Some(directory.clone())
    };
    let Some(disk_dir) = disk_dir else { return };
    let slaves: Vec<PathBuf> = fs::read_dir(directory.join("slaves"))
        .into_iter()
        .flatten()
        .filter_map(|entry| fs::canonicalize(entry.ok()?.path()).ok())
        .collect();
    for slave in &slaves {
        collect_underlying(&Some(slave.clone()), depth + 1, disk_names);
    }
    if slaves.is_empty() {
        disk_names.extend(disk_dir.file_name().and_then(|name| name.to_str()).map(str::to_owned));
    }
    if let Some(file) = read(&disk_dir.join("loop/backing_file")).map(PathBuf::from)
        && let Ok(stat) = fs::metadata(&file)
    {
        collect_underlying(&device_directory(stat.dev(), &file), depth + 1, disk_names);
    }
}

/// The length of the disk image at `path`; `None` if there is none and one can be created.
pub fn image_length(path: &Path) -> SysResult<Option<u64>> {
    match fs::symlink_metadata(path) {
        Ok(stat) if stat.is_file() => Ok(Some(stat.len())),
        Ok(_) => {
            let error = io::Error::new(io::ErrorKind::InvalidInput, "it is not a regular file");
            Err(SysError::at("use as a disk image", path, error))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(SysError::at("stat", path, error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_lies_on_a_disk_is_found_through_its_path() {
        // Where the machine's root is on a disk at all, that disk is in use.
        let named = disks_beneath(Path::new("/"));
        for disk in disks().unwrap().iter().filter(|disk| named.contains(&disk.name)) {
            if crate::sys::process::is_root() {
                // A container may not open it at all; that is no permission to overwrite it either.
                assert!(!matches!(disk.is_unused(), Ok(true)), "{disk:?}");
            }
        }
        assert_eq!(disks_beneath(Path::new("/proc/self/status")), BTreeSet::new());
    }

    #[test]
    fn what_is_made_of_a_disk_is_found_up_to_the_last_volume() {
        let class = tempfile::tempdir().unwrap();
        for (above, below) in [("md0", "sda/sda2"), ("dm-0", "md0"), ("dm-1", "dm-0"), ("dm-1", "sda/sda3")] {
            let name = below.rsplit('/').next().unwrap();
            for directory in [below, name] {
                fs::create_dir_all(class.path().join(directory).join("holders").join(above)).unwrap();
                fs::write(class.path().join(directory).join("partition"), "1").unwrap();
            }
        }
        let mut found = Vec::new();
        collect_stacked(class.path(), "sda", false, &mut found);
        let expected =
            [("sda", false), ("sda2", false), ("md0", true), ("dm-0", true), ("dm-1", true), ("sda3", false)];
        let expected = expected.map(|(name, is_holder)| (name.to_owned(), is_holder));
        assert_eq!(found, expected);
    }
}
