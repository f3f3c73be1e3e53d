//! Metadata of a file, without opening it.
//!
//! One `statx` per file provides everything that a backup stores. If the kernel or a sandbox does not support
//! `statx`, falls back to `fstatat`, which lacks the creation time and mount id.

use std::io;
use std::os::fd::AsFd;

use rustix::fs::{AtFlags, FileType, Statx, StatxAttributes, StatxFlags, StatxTimestamp};
use rustix::io::Errno;
use serde::{Deserialize, Serialize};

use crate::base::time::Timestamp;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FileKind {
    File,
    Dir,
    Symlink,
    Fifo,
    /// A socket's entry in the file system.
    Socket,
    CharDev,
    BlockDev,
}

impl FileKind {
    /// Converts the system's file type; `None` for types that Linux does not have.
    pub(crate) fn from_type(file_type: FileType) -> Option<Self> {
        match file_type {
            FileType::RegularFile => Some(FileKind::File),
            FileType::Directory => Some(FileKind::Dir),
            FileType::Symlink => Some(FileKind::Symlink),
            FileType::Fifo => Some(FileKind::Fifo),
            FileType::Socket => Some(FileKind::Socket),
            FileType::CharacterDevice => Some(FileKind::CharDev),
            FileType::BlockDevice => Some(FileKind::BlockDev),
            FileType::Unknown => None,
        }
    }
}

/// A file's metadata at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stat {
    pub kind: FileKind,
    /// Permission bits with setuid, setgid and sticky: `0..=0o7777`.
    pub mode12: u32,
    pub uid: u32,
    pub gid: u32,
    pub size: u64,
    /// Allocated space, in units of 512 bytes.
    pub blocks512: u64,
    pub mtime: Timestamp,
    /// When anything about the file last changed.
    pub ctime: Timestamp,
    pub atime: Timestamp,
    /// The creation time, if the file system stores it.
    pub btime: Option<Timestamp>,
    pub ino: u64,
    /// Device number of the file system, in the system's packed format.
    pub dev: u64,
    /// Major and minor number of a device node; zeros for everything else.
    pub rdev: (u32, u32),
    pub nlink: u32,
    /// The mount id, if the kernel provides it. Distinguishes bind mounts, which share a device.
    pub mount_id: Option<u64>,
    /// `STATX_ATTR_*` bits: immutable, append-only, nodump, mount root and others.
    pub attributes: u64,
}

impl Stat {
    /// Metadata of `name` in the directory `dir`; never follows a link or triggers an automount.
    pub(in crate::sys) fn of_child(dir: impl AsFd, name: &[u8]) -> io::Result<Self> {
        let flags = AtFlags::SYMLINK_NOFOLLOW | AtFlags::NO_AUTOMOUNT;
        Self::stat_at(dir, name, flags)
    }

    /// Metadata of the entry at `path`; for a link, of the link itself. Never triggers an automount.
    pub(crate) fn of_path(path: &[u8]) -> io::Result<Self> {
        Self::of_child(rustix::fs::CWD, path)
    }

    pub fn of_fd(file: impl AsFd) -> io::Result<Self> {
        Self::stat_at(file, b"", AtFlags::EMPTY_PATH)
    }

    fn stat_at(dir: impl AsFd, name: &[u8], flags: AtFlags) -> io::Result<Self> {
        let mask = StatxFlags::BASIC_STATS | StatxFlags::BTIME | StatxFlags::MNT_ID;
        match rustix::fs::statx(dir.as_fd(), name, flags, mask) {
            Ok(found) => Self::from_statx(&found),
            Err(Errno::NOSYS) => Self::from_stat(&rustix::fs::statat(dir.as_fd(), name, flags)?),
            Err(error) => Err(error.into()),
        }
    }

    fn from_statx(statx: &Statx) -> io::Result<Self> {
        let mode = u32::from(statx.stx_mode);
        let has = |bit: StatxFlags| statx.stx_mask & bit.bits() != 0;
        Ok(Self {
            kind: kind_of(mode)?,
            mode12: mode & 0o7777,
            uid: statx.stx_uid,
            gid: statx.stx_gid,
            size: statx.stx_size,
            blocks512: statx.stx_blocks,
            mtime: timestamp(statx.stx_mtime),
            ctime: timestamp(statx.stx_ctime),
            atime: timestamp(statx.stx_atime),
            btime: has(StatxFlags::BTIME).then(|| timestamp(statx.stx_btime)),
            ino: statx.stx_ino,
            dev: rustix::fs::makedev(statx.stx_dev_major, statx.stx_dev_minor),
            rdev: (statx.stx_rdev_major, statx.stx_rdev_minor),
            nlink: statx.stx_nlink,
            mount_id: has(StatxFlags::MNT_ID).then_some(statx.stx_mnt_id),
            attributes: statx.stx_attributes.bits(),
        })
    }

    /// The fields' types differ between architectures, hence the conversions.
    #[allow(clippy::unnecessary_cast)]
    fn from_stat(raw: &rustix::fs::Stat) -> io::Result<Self> {
        let mode = raw.st_mode as u32;
        let time = |seconds: i64, nanos: i64| Timestamp::from((seconds, u32::try_from(nanos).unwrap_or(0)));
        let rdev = raw.st_rdev as u64;
        Ok(Self {
            kind: kind_of(mode)?,
            mode12: mode & 0o7777,
            uid: raw.st_uid,
            gid: raw.st_gid,
            size: raw.st_size as u64,
            blocks512: raw.st_blocks as u64,
            mtime: time(raw.st_mtime as i64, raw.st_mtime_nsec as i64),
            ctime: time(raw.st_ctime as i64, raw.st_ctime_nsec as i64),
            atime: time(raw.st_atime as i64, raw.st_atime_nsec as i64),
            btime: None,
            ino: raw.st_ino as u64,
            dev: raw.st_dev as u64,
            rdev: (rustix::fs::major(rdev), rustix::fs::minor(rdev)),
            nlink: u32::try_from(raw.st_nlink).unwrap_or(u32::MAX),
            mount_id: None,
            attributes: 0,
        })
    }

    /// Whether `other` is the same file, by device and inode.
    pub fn is_same_file(&self, other: &Stat) -> bool {
        self.dev == other.dev && self.ino == other.ino && self.kind == other.kind
    }

    /// Whether `other` is on the same mount; compares devices if the kernel provides no mount ids.
    pub fn is_same_mount(&self, other: &Stat) -> bool {
        match (self.mount_id, other.mount_id) {
            (Some(one), Some(two)) => one == two,
            _ => self.dev == other.dev,
        }
    }

    /// Whether this is a mount point. Always false before Linux 5.8, which does not report it.
    pub(crate) fn is_mount_root(&self) -> bool {
        self.attributes & StatxAttributes::MOUNT_ROOT.bits() != 0
    }

    /// Whether the file occupies less space than its length, and so may have holes.
    pub(crate) fn may_have_holes(&self) -> bool {
        self.kind == FileKind::File && self.blocks512.saturating_mul(512) < self.size
    }
}

fn kind_of(mode: u32) -> io::Result<FileKind> {
    FileKind::from_type(FileType::from_raw_mode(mode))
        .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "its file type is unknown"))
}

fn timestamp(time: StatxTimestamp) -> Timestamp {
    Timestamp { seconds: time.tv_sec, nanos: time.tv_nsec.min(999_999_999) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_system_calls_tell_the_same() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("f"), b"12345").unwrap();
        let handle = std::fs::File::open(dir.path()).unwrap();
        for (name, flags) in [(&b"f"[..], AtFlags::SYMLINK_NOFOLLOW), (b"", AtFlags::EMPTY_PATH)] {
            let new = Stat::stat_at(&handle, name, flags).unwrap();
            let old = Stat::from_stat(&rustix::fs::statat(&handle, name, flags).unwrap()).unwrap();
            let (btime, mount_id, attributes) = (new.btime, new.mount_id, new.attributes);
            assert_eq!(new, Stat { btime, mount_id, attributes, ..old });
        }
    }
}
