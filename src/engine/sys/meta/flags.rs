//! Inode flags, as set by `chattr`: only those that can be restored.
//!
//! The bits are Linux's `FS_*_FL` (include/uapi/linux/fs.h). Internal flags of the file system (extents,
//! inline data, encryption, verity) are neither reported nor changed.

use std::io;
use std::os::fd::AsFd;

use rustix::fs::IFlags;

use crate::sys::capabilities::is_unsupported;

const SECURE_DELETION: u32 = 0x0000_0001;
const UNDELETABLE: u32 = 0x0000_0002;
const COMPRESSED: u32 = 0x0000_0004;
const SYNC: u32 = 0x0000_0008;
pub(crate) const IMMUTABLE: u32 = 0x0000_0010;
pub(crate) const APPEND: u32 = 0x0000_0020;
pub(crate) const NODUMP: u32 = 0x0000_0040;
pub(crate) const NOATIME: u32 = 0x0000_0080;
const NOCOMPRESS: u32 = 0x0000_0400;
const JOURNAL_DATA: u32 = 0x0000_4000;
const NOTAIL: u32 = 0x0000_8000;
/// Changes to the directory are synchronous.
const DIRSYNC: u32 = 0x0001_0000;
/// The top of a hierarchy, for the allocator.
pub(crate) const TOPDIR: u32 = 0x0002_0000;
const NOCOW: u32 = 0x0080_0000;
/// New entries inherit the directory's project.
const PROJECT_INHERIT: u32 = 0x2000_0000;

/// All flags that are reported and restored.
const RESTORABLE: u32 = SECURE_DELETION
    | UNDELETABLE
    | COMPRESSED
    | SYNC
    | IMMUTABLE
    | APPEND
    | NODUMP
    | NOATIME
    | NOCOMPRESS
    | JOURNAL_DATA
    | NOTAIL
    | DIRSYNC
    | TOPDIR
    | NOCOW
    | PROJECT_INHERIT;
/// Flags that forbid every later change, and so are set last and cleared first.
pub(crate) const LOCKING: u32 = IMMUTABLE | APPEND;

/// The restorable flags of an open regular file or directory; 0 if the file system has none. Never call it on
/// a device, whose driver may interpret the request differently.
pub(crate) fn get(file: impl AsFd) -> io::Result<u32> {
    match rustix::fs::ioctl_getflags(file) {
        Ok(flags) => Ok(flags.bits() & RESTORABLE),
        Err(error) if is_unsupported(error) => Ok(0),
        Err(error) => Err(error.into()),
    }
}

/// Sets the restorable flags of an open regular file or directory to exactly `wanted`, leaving other flags
/// alone. If some cannot be set, sets the rest and returns an error.
pub(crate) fn set(file: impl AsFd, wanted: u32) -> io::Result<()> {
    let wanted = wanted & RESTORABLE;
    let current = match rustix::fs::ioctl_getflags(&file) {
        Err(error) if is_unsupported(error) && wanted == 0 => return Ok(()),
        present => present?.bits(),
    };
    let target_flags = current & !RESTORABLE | wanted;
    if target_flags == current {
        return Ok(());
    }
    let Err(first_error) = rustix::fs::ioctl_setflags(&file, IFlags::from_bits_retain(target_flags)) else {
        return Ok(());
    };
    let mut applied_flags = current;
    let changes = current ^ target_flags;
    // Retry one flag at a time. Immutable and append-only go last, because they block further changes.
    let bits = (0..32).map(|shift| 1u32 << shift).filter(|bit| changes & bit != 0);
    let (locking_bits, other_bits): (Vec<u32>, Vec<u32>) = bits.partition(|bit| LOCKING & bit != 0);
    for bit in other_bits.into_iter().chain(locking_bits) {
        if rustix::fs::ioctl_setflags(&file, IFlags::from_bits_retain(applied_flags ^ bit)).is_ok() {
            applied_flags ^= bit;
        }
    }
    if applied_flags == target_flags { Ok(()) } else { Err(first_error.into()) }
}
