//! File system capabilities, as used by sources, targets and directory repositories.
//!
//! Native Linux file systems give all POSIX guarantees. USB drives, network shares and FUSE mounts do not, and they
//! vary by server and mount option. So the file system type only decides whether a guarantee can be relied on, and an
//! unknown type guarantees nothing. The handling of a specific name or timestamp is observed, in `names` and `times`.
//! Detection writes nothing, and costs one system call per directory.

pub(crate) mod names;
pub(crate) mod times;

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, IntoRawFd as _};

use rustix::io::Errno;

const TMPFS_MAGIC: u32 = 0x0102_1994;
const BTRFS_MAGIC: u32 = 0x9123_683e;

/// The guarantees that one file system gives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FsCapabilities(FsFamily);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FsFamily {
    /// Made for Unix, and written by this kernel alone.
    Native,
    /// Made for another system, but written by this kernel to a local device.
    Foreign,
    /// Served by a FUSE daemon, which may make up metadata that it lacks.
    Fuse,
    /// Served by another machine, or of unknown type.
    Network,
}

impl FsCapabilities {
    /// The capabilities of the file system that holds the open file or directory.
    pub(crate) fn of(file: impl AsFd) -> Self {
        Self::from_magic(fs_magic(file))
    }

    /// The numbers are those of statfs(2).
    fn from_magic(magic: u32) -> Self {
        Self(match magic {
            // ext2 to ext4, XFS, btrfs, ZFS, F2FS
            0xef53 | 0x5846_5342 | BTRFS_MAGIC | 0x2fc1_2fc1 | 0xf2f5_2010 => FsFamily::Native,
            // bcachefs, tmpfs, ramfs, overlay
            0xca45_1a4e | TMPFS_MAGIC | 0x8584_58f6 | 0x794c_7630 => FsFamily::Native,
            // FAT, exFAT, NTFS by both drivers, HFS+, UDF
            0x4d44 | 0x2011_bab0 | 0x5346_544e | 0x7366_746e | 0x482b | 0x1501_3346 => FsFamily::Foreign,
            0x6573_5546 => FsFamily::Fuse,
            _ => FsFamily::Network,
        })
    }

    /// Whether a file with the same inode number and change time as before is guaranteed to be unchanged.
    pub(crate) fn tracks_changes(self) -> bool {
        self.0 == FsFamily::Native
    }

    /// Whether two names with one inode number are sure to be one file.
    pub(crate) fn has_real_inodes(self) -> bool {
        self.0 != FsFamily::Fuse
    }

    /// Whether modes, owners and times are stored as they are set, unless the call fails.
    pub(crate) fn keeps_metadata(self) -> bool {
        self.0 == FsFamily::Native
    }

    /// Whether names that differ in more than their case are sure to be different entries.
    pub(crate) fn has_distinct_names(self) -> bool {
        self.0 == FsFamily::Native
    }

    /// Whether an unnamed file (`O_TMPFILE`) can be written in any order, and linked into place.
    pub(crate) fn supports_tmpfile(self) -> bool {
        self.0 == FsFamily::Native
    }

    /// Whether a write may seem to succeed, and fail only when that very file is synced or closed. Syncing
    /// the whole file system does not report it; [`sync_file`] does.
    pub(crate) fn reports_errors_late(self) -> bool {
        matches!(self.0, FsFamily::Fuse | FsFamily::Network)
    }

    /// Whether `error`, from making a hard link, only means that the file system does not support them. Some FUSE
    /// libraries, such as rclone's, return an I/O error.
    pub(crate) fn is_link_unsupported(self, error: Errno) -> bool {
        error == Errno::PERM || is_unsupported(error) || (error == Errno::IO && self.0 == FsFamily::Fuse)
    }

    /// Whether `error`, from setting the mode or owner of a file that we are allowed to change, only means that the
    /// file system does not support modes or owners.
    pub(crate) fn is_mode_or_owner_unsupported(self, error: &io::Error) -> bool {
        let is_refusal = |errno| errno == Errno::PERM || is_unsupported(errno);
        !self.keeps_metadata() && Errno::from_io_error(error).is_some_and(is_refusal)
    }
}

// The field's type differs between architectures; the numbers have 32 bits on all.
#[allow(clippy::unnecessary_cast)]
fn fs_magic(file: impl AsFd) -> u32 {
    rustix::fs::fstatfs(file).map_or(0, |found| found.f_type as u32)
}

pub(crate) fn is_on_btrfs(file: impl AsFd) -> bool {
    fs_magic(file) == BTRFS_MAGIC
}

pub(crate) fn is_in_memory(file: impl AsFd) -> bool {
    fs_magic(file) == TMPFS_MAGIC
}

/// Whether `error` is one of those that file systems return for an unsupported operation.
pub(crate) fn is_unsupported(error: Errno) -> bool {
    matches!(error, Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP | Errno::NOTTY)
}

/// Makes what was written to `file` durable, and returns any deferred write error.
pub(crate) fn sync_file(file: &File) -> io::Result<()> {
    sync(file)?;
    // Some file systems report errors only at `close`, whose result `File` ignores. Closing a duplicate descriptor
    // reports them too.
    let duplicate = file.try_clone()?.into_raw_fd();
    // SAFETY: the descriptor was just taken from its only owner, and is not used again.
    match unsafe { libc::close(duplicate) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Makes the changes in a directory durable. Succeeds if the file system cannot sync directories.
pub(crate) fn sync_directory(directory: impl AsFd) -> io::Result<()> {
    sync(directory)
}

fn sync(file: impl AsFd) -> io::Result<()> {
    match rustix::io::retry_on_intr(|| rustix::fs::fsync(&file)) {
        Err(error) if is_unsupported(error) => Ok(()),
        result => Ok(result?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_system_that_is_not_known_is_relied_on_for_nothing_that_could_lose_data() {
        let proc = FsCapabilities::of(File::open("/proc").unwrap());
        for habits in [proc, FsCapabilities::from_magic(0)] {
            assert!(!habits.tracks_changes() && !habits.keeps_metadata() && !habits.has_distinct_names());
            assert!(habits.reports_errors_late());
        }
        let refusal = io::Error::from(Errno::PERM);
        assert!(
            proc.is_mode_or_owner_unsupported(&refusal)
                && !FsCapabilities::from_magic(0xef53).is_mode_or_owner_unsupported(&refusal)
        );
        assert!(!proc.is_mode_or_owner_unsupported(&Errno::IO.into()));
    }
}
