//! Mounts, opened LUKS containers and swap, with the files that configure them.

use std::path::Path;

use engine::sys::mounts::LIFEBOAT_MOUNT_SOURCE;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CapturedMount {
    pub target: String,
    /// The source, as the kernel reports it: `/dev/sda1`, `server:/export`, `tmpfs`.
    pub source: String,
    /// The key of the device, if it was captured.
    pub device: Option<String>,
    /// The part of the file system that is mounted, such as a btrfs subvolume; `/` for all of it.
    pub fs_root: String,
    pub fs_type: String,
    pub options: Vec<String>,
    /// The propagation of mounts: `shared`, `private`…
    pub propagation: Option<String>,
}

/// File systems that do not survive a reboot, or are built once from files stored elsewhere.
const VOLATILE_FS_TYPES: [&str; 10] = [
    "erofs",
    "fuse.gvfsd-fuse",
    "fuse.lxcfs",
    "fuse.portal",
    "fuse.snapfuse",
    "fuse.squashfuse",
    "iso9660",
    "squashfs",
    "tmpfs",
    "udf",
];
/// Type prefixes of network file systems.
const REMOTE_FS_PREFIXES: [&str; 16] = [
    "9p",
    "afs",
    "ceph",
    "cifs",
    "davfs",
    "drvfs",
    "fuse.ceph",
    "fuse.gcsfuse",
    "fuse.glusterfs",
    "fuse.rclone",
    "fuse.s3fs",
    "fuse.sshfs",
    "lustre",
    "nfs",
    "smb",
    "virtiofs",
];
/// File systems that show the files of other directories.
const VIEW_FS_TYPES: [&str; 7] =
    ["ecryptfs", "fuse.bindfs", "fuse.cryfs", "fuse.encfs", "fuse.gocryptfs", "fuse.mergerfs", "overlay"];

/// Where the files of a mount are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MountClass {
    /// In this file system, on this machine. The default for unknown types.
    Local,
    View,
    Remote,
    Volatile,
}

impl CapturedMount {
    pub fn class(&self) -> MountClass {
        match self.fs_type.as_str() {
            kind if self.target == "/" && !VOLATILE_FS_TYPES.contains(&kind) => MountClass::Local,
            kind if VOLATILE_FS_TYPES.contains(&kind) || self.source == LIFEBOAT_MOUNT_SOURCE => {
                MountClass::Volatile
            }
            kind if REMOTE_FS_PREFIXES.iter().any(|remote| kind.starts_with(remote))
                || self.source.contains("://") =>
            {
                MountClass::Remote
            }
            kind if VIEW_FS_TYPES.contains(&kind) => MountClass::View,
            _ => MountClass::Local,
        }
    }

    /// Whether this mount has all the files of `other`, as when that is a bind mount or a subvolume.
    pub fn contains(&self, other: &Self) -> bool {
        let is_same = match (&self.device, &other.device) {
            // A ZFS dataset's source is unique, but other types may use the same source for all their mounts.
            (None, None) => {
                self.target == other.target
                    || self.source == other.source
                        && (self.fs_type == "zfs" || self.source.starts_with("/dev/"))
            }
            (one, other) => one == other,
        };
        is_same && Path::new(&other.fs_root).starts_with(&self.fs_root)
    }

    /// False for a transient mount that a program manages. A whole disk below `/run/media` or `/var/lib` is still
    /// recorded.
    pub(crate) fn is_recorded(&self) -> bool {
        let is_disk = self.fs_root == "/"
            && self.source.starts_with("/dev/")
            && !self.target.contains("/devicemapper/");
        Self::is_recorded_at(&self.target)
            || is_disk && ["/run/media/", "/var/lib/"].iter().any(|below| self.target.starts_with(below))
    }

    /// False for the directories in which programs create transient mounts.
    pub(crate) fn is_recorded_at(target: &str) -> bool {
        let transient_dirs =
            ["/run/", "/var/lib/docker/", "/var/lib/containers/", "/snap/", "/proc/", "/sys/", "/dev/"];
        target.starts_with('/') && !transient_dirs.iter().any(|below| target.starts_with(below))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FstabEntry {
    /// `UUID=…`, `LABEL=…`, `/dev/…`, `server:/export`.
    pub source: String,
    /// The mount point; `none` for swap. Octal escapes are decoded.
    pub target: String,
    pub fs_type: String,
    pub options: Vec<String>,
    /// The fifth field, used by dump(8).
    pub dump: u32,
    /// The sixth field: the fsck order.
    pub pass: u32,
    /// The key of the `source` device, if it was captured.
    pub device: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CrypttabEntry {
    /// Name below `/dev/mapper`.
    pub name: String,
    /// `UUID=…` or a device.
    pub source: String,
    /// The path of the key file, never its contents; `none` asks for a passphrase.
    pub key_file: String,
    pub options: Vec<String>,
    /// The key of the `source` device, if it was captured.
    pub device: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Swap {
    pub name: String,
    /// The key of the device, if it was captured.
    pub device: Option<String>,
    /// True for a swap file, false for a swap device.
    pub is_file: bool,
    pub size_bytes: u64,
    pub priority: i32,
}
