//! The table of mounts, from `/proc/self/mountinfo`.

use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

use crate::sys::error::{SysError, SysResult};
use crate::sys::file::sync_file_system;
use crate::sys::open_files::identity;

const MOUNTINFO: &str = "/proc/self/mountinfo";
/// The source of the mounts that `lifeboat mount` makes.
pub const LIFEBOAT_MOUNT_SOURCE: &str = "lifeboat";

/// Pseudo file systems, which expose kernel state and are recreated at every boot.
pub const PSEUDO_FS_TYPES: [&str; 21] = [
    "binfmt_misc",
    "bpf",
    "cgroup",
    "cgroup2",
    "configfs",
    "debugfs",
    "devpts",
    "devtmpfs",
    "efivarfs",
    "fusectl",
    "hugetlbfs",
    "mqueue",
    "nfsd",
    "nsfs",
    "proc",
    "pstore",
    "rpc_pipefs",
    "securityfs",
    "selinuxfs",
    "sysfs",
    "tracefs",
];

/// The files that the kernel swaps to.
pub(crate) fn swap_files() -> Vec<PathBuf> {
    let file = |line: &[u8]| {
        let mut words = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
        let (name, kind) = (words.next()?, words.next()?);
        (kind == b"file").then(|| PathBuf::from(OsString::from_vec(unescape(name))))
    };
    fs::read("/proc/swaps").unwrap_or_default().split(|byte| *byte == b'\n').filter_map(file).collect()
}

/// Whether this kernel can mount file systems of the type `fs_type`, or has a module that can.
pub fn can_mount(fs_type: &str) -> bool {
    let supported_types = fs::read_to_string("/proc/filesystems").unwrap_or_default();
    let release = rustix::system::uname().release().to_string_lossy().into_owned();
    let modules = fs::read_to_string(Path::new("/lib/modules").join(release).join("modules.dep"));
    supported_types.lines().any(|line| line.split_whitespace().last() == Some(fs_type))
        || modules.is_ok_and(|modules| modules.contains(&format!("/{fs_type}.ko")))
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MountEntry {
    pub mount_point: PathBuf,
    /// The directory of the file system that appears at `mount_point`: `/`, except for bind mounts and subvolumes.
    pub root: PathBuf,
    /// The device number as `major:minor`. A multi-device file system has a number of its own.
    pub device: String,
    pub fs_type: String,
    /// The device path, or a placeholder name such as `tmpfs`.
    pub source: String,
    /// Whether the file system can be written, through this mount or any other.
    pub is_writable: bool,
}

/// All mounts, in the order in which they were mounted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MountTable(Vec<MountEntry>);

impl MountTable {
    pub fn read() -> SysResult<Self> {
        let contents =
            fs::read(MOUNTINFO).map_err(|error| SysError::at("read", Path::new(MOUNTINFO), error))?;
        Ok(Self::parse(&contents))
    }

    /// Parses the lines of `mountinfo`; invalid ones are left out.
    pub fn parse(text: &[u8]) -> Self {
        let parse_line = |line: &[u8]| {
            let fields: Vec<&[u8]> = line.split(|byte| *byte == b' ').collect();
            let separator = fields.iter().position(|field| *field == b"-")?;
            let to_text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
            Some(MountEntry {
                device: to_text(fields.get(2)?),
                root: PathBuf::from(OsString::from_vec(unescape(fields.get(3)?))),
                mount_point: PathBuf::from(OsString::from_vec(unescape(fields.get(4)?))),
                fs_type: to_text(fields.get(separator + 1)?),
                source: to_text(&unescape(fields.get(separator + 2)?)),
                is_writable: fields.get(separator + 3).is_none_or(|options| !options.starts_with(b"ro")),
            })
        };
        Self(text.split(|byte| *byte == b'\n').filter_map(parse_line).collect())
    }

    /// The mount that contains `path`: the most recent mount at the longest matching mount point.
    pub fn containing(&self, path: &Path) -> Option<&MountEntry> {
        let candidates = self.0.iter().filter(|mount| path.starts_with(&mount.mount_point));
        candidates.max_by_key(|mount| mount.mount_point.as_os_str().len())
    }

    /// Mount points strictly below `path`.
    pub fn mount_points_below<'m>(&'m self, path: &Path) -> impl Iterator<Item = &'m Path> {
        let path = path.to_owned();
        let points = self.0.iter().map(|mount| mount.mount_point.as_path());
        points.filter(move |point| *point != path && point.starts_with(&path))
    }

    pub fn mounts_at_or_below(&self, path: &Path) -> Vec<&MountEntry> {
        let mut mounts: Vec<&MountEntry> =
            self.0.iter().filter(|mount| mount.mount_point.starts_with(path)).collect();
        mounts.sort_by_key(|mount| std::cmp::Reverse(mount.mount_point.components().count()));
        mounts
    }

    /// The mount points of `device`, given as `major:minor`.
    pub(crate) fn mount_points_of<'m>(&'m self, device: &str) -> impl Iterator<Item = &'m Path> {
        self.0.iter().filter(move |mount| mount.device == device).map(|mount| mount.mount_point.as_path())
    }

    /// The paths outside `directory` at which part of its contents is also mounted.
    pub(crate) fn outside_aliases(&self, directory: &Path) -> Vec<PathBuf> {
        let Ok(directory) = fs::canonicalize(directory) else { return Vec::new() };
        let mut aliases = Vec::new();
        for mount in &self.0 {
            // What `mount` contributes to the directory: its path here, and its path in the file system.
            let (visible_path, fs_path) = match directory.strip_prefix(&mount.mount_point) {
                Ok(below) => (&directory, joined(&mount.root, below)),
                Err(_) if mount.mount_point.starts_with(&directory) => {
                    (&mount.mount_point, mount.root.clone())
                }
                Err(_) => continue,
            };
            for other in self.0.iter().filter(|other| other.device == mount.device) {
                let (inside, outside) =
                    match (other.root.strip_prefix(&fs_path), fs_path.strip_prefix(&other.root)) {
                        (Ok(below), _) => (joined(visible_path, below), other.mount_point.clone()),
                        (_, Ok(below)) => (visible_path.clone(), joined(&other.mount_point, below)),
                        _ => continue,
                    };
                // A later mount may hide either path.
                let is_same = || identity(&inside).is_some_and(|one| identity(&outside) == Some(one));
                if inside != directory && !outside.starts_with(&directory) && is_same() {
                    aliases.push(outside);
                }
            }
        }
        aliases
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &MountEntry> {
        self.0.iter()
    }

    /// Where snapshots are mounted.
    pub(crate) fn snapshot_mount_points(&self) -> impl Iterator<Item = &Path> {
        let snapshot_mounts =
            self.iter().filter(|mount| mount.source == LIFEBOAT_MOUNT_SOURCE && mount.is_fuse());
        snapshot_mounts.map(|mount| mount.mount_point.as_path())
    }

    pub fn is_mount_point(&self, path: &Path) -> bool {
        self.0.iter().any(|mount| mount.mount_point == path)
    }
}

/// Joins two paths without the trailing slash that `join` adds for an empty path, which is invalid for a file.
fn joined(base: &Path, relative: &Path) -> PathBuf {
    base.components().chain(relative.components()).collect()
}

impl MountEntry {
    /// Syncs the mounted file system. Ignores a vanished mount or another user's private FUSE mount, since we
    /// have written nothing there.
    pub(crate) fn sync(&self) -> SysResult<()> {
        match sync_file_system(&self.mount_point) {
            Err(error) if error.is_not_found() || error.is_denied() && self.is_fuse() => Ok(()),
            synced => synced,
        }
    }

    pub(crate) fn is_pseudo_fs(&self) -> bool {
        PSEUDO_FS_TYPES.contains(&self.fs_type.as_str())
    }

    /// The device number, as `stat` has it.
    pub(crate) fn device_number(&self) -> Option<u64> {
        let (major, minor) = self.device.split_once(':')?;
        Some(rustix::fs::makedev(major.parse().ok()?, minor.parse().ok()?))
    }

    /// Whether the mount is backed by a local device.
    fn is_local(&self) -> bool {
        self.source.starts_with("/dev/") && !self.is_fuse() || self.fs_type == "zfs"
    }

    /// Whether a request may wait for ever, for a server or a daemon.
    pub(crate) fn may_hang(&self) -> bool {
        !self.is_local() && !self.is_pseudo_fs() && !["tmpfs", "overlay"].contains(&self.fs_type.as_str())
    }

    /// Whether this is a FUSE mount. Device-backed ones have the type `fuseblk` and do not count.
    fn is_fuse(&self) -> bool {
        self.fs_type == "fuse" || self.fs_type.starts_with("fuse.")
    }
}

/// Makes everything written at or below `directory` durable: on its own file system, and on each local device
/// mounted below it. Network file systems, which may hang, are not waited for, nor those that this user cannot open,
/// such as /boot/efi.
pub fn sync_below(directory: &Path) -> SysResult<()> {
    // If the directory does not exist, nothing can be mounted below it.
    let Ok(canonical) = fs::canonicalize(directory) else { return Ok(()) };
    sync_file_system(&canonical)?;
    let mounts = MountTable::read()?;
    mounts.mounts_at_or_below(&canonical).into_iter().filter(|mount| mount.is_local()).try_for_each(|mount| {
        mount.sync().or_else(|error| if error.is_denied() { Ok(()) } else { Err(error) })
    })
}

/// Decodes `\040` and similar escapes, which the kernel and fstab use for spaces.
pub fn unescape(bytes: &[u8]) -> Vec<u8> {
    let mut unescaped = Vec::with_capacity(bytes.len());
    let mut rest = bytes;
    while let Some((first, after)) = rest.split_first() {
        let octal_digits = (*first == b'\\').then(|| after.get(..3)).flatten();
        let escaped_byte =
            octal_digits.and_then(|digits| u8::from_str_radix(std::str::from_utf8(digits).ok()?, 8).ok());
        match escaped_byte {
            Some(byte) => {
                unescaped.push(byte);
                rest = &after[3..];
            }
            None => {
                unescaped.push(*first);
                rest = after;
            }
        }
    }
    unescaped
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLE: &[u8] = b"22 1 254:1 / / rw,relatime shared:1 - ext4 /dev/vda1 rw\n\
        30 22 254:2 / /srv rw shared:5 - xfs /dev/mapper/vg0-srv rw,attr2\n\
        31 30 254:3 / /srv/my\\040files rw shared:6 - fuseblk /dev/sdb1 rw\n\
        32 22 0:50 / /srv/\xff rw shared:7 - btrfs /dev/sdc rw\n\
        33 22 0:51 / /run/doc rw - fuse.portal portal rw\n\
        34 22 0:52 / /run/old rw - fuse /dev/fuse rw\n\
        35 22 0:40 / /tank rw shared:8 - zfs tank rw,xattr\n\
        36 22 0:41 / /net rw - nfs4 host:/x rw\nno line\n";

    #[test]
    fn blanks_in_mount_points_are_read_as_blanks() {
        assert_eq!(unescape(b"/mnt/a\\040b\\134c\\"), b"/mnt/a b\\c\\");
    }

    #[test]
    fn one_odd_name_hides_no_other_mount() {
        let mounts = MountTable::parse(TABLE);
        let below = mounts.mounts_at_or_below(Path::new("/srv"));
        let kinds: Vec<&str> = below.iter().map(|mount| mount.fs_type.as_str()).collect();
        assert_eq!(kinds, ["fuseblk", "btrfs", "xfs"]);
        assert_eq!(mounts.mount_points_of("254:3").collect::<Vec<_>>(), [Path::new("/srv/my files")]);
        assert_eq!(mounts.containing(Path::new("/srv/my files/x")).unwrap().source, "/dev/sdb1");
    }

    #[test]
    fn what_is_on_a_device_is_synced_and_what_a_program_answers_for_is_not() {
        let mounts = MountTable::parse(TABLE);
        let local = mounts.0.iter().filter(|mount| mount.is_local()).map(|mount| mount.fs_type.as_str());
        assert_eq!(local.collect::<Vec<_>>(), ["ext4", "xfs", "fuseblk", "btrfs", "zfs"]);
    }
}
