//! Manages the space of a file: preallocation and holes. Parts that are never written remain holes.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use rustix::fs::{FallocateFlags, StatVfs};
use rustix::io::Errno;

use crate::sys::capabilities::{is_in_memory, is_on_btrfs, is_unsupported};

/// Reserves space for the range without changing the length, so that a full disk is detected early and the
/// file is contiguous. Does nothing if the file system does not support it.
fn preallocate(file: &File, offset: u64, length_bytes: u64) -> io::Result<()> {
    if length_bytes == 0 {
        return Ok(());
    }
    match allocate(file, FallocateFlags::KEEP_SIZE, offset, length_bytes) {
        Err(error) if is_unsupported(error) => Ok(()),
        result => Ok(result?),
    }
}

/// Like [`preallocate`], for a new file. On tmpfs, allocating is as slow as writing and contiguity is meaningless, so
/// it is enough that the space is free now. Skipped on btrfs, which does not compress preallocated extents, so files
/// that fitted before might no longer fit.
pub(crate) fn preallocate_new(file: &File, size_bytes: u64) -> io::Result<()> {
    let is_free = |found: StatVfs| found.f_bavail.saturating_mul(found.f_frsize) >= size_bytes;
    if is_on_btrfs(file) || is_in_memory(file) && rustix::fs::fstatvfs(file).is_ok_and(is_free) {
        return Ok(());
    }
    preallocate(file, 0, size_bytes)
}

/// Reserves space for overwriting `file` with `size_bytes`, where the file system can. A failure leaves the
/// contents as they are.
pub(crate) fn reserve(file: &File, size_bytes: u64) -> io::Result<()> {
    let old_bytes = file.metadata()?.len();
    preallocate(file, 0, size_bytes).inspect_err(|_| {
        // Gives back what was reserved beyond the end; the original error is reported.
        let _ = file.set_len(old_bytes);
    })
}

/// Makes the range read as zeros, as a hole if possible. The length only changes if zeros are written.
pub(crate) fn punch_hole(file: &File, offset: u64, length_bytes: u64) -> io::Result<()> {
    if length_bytes == 0 {
        return Ok(());
    }
    let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
    match allocate(file, flags, offset, length_bytes) {
        Err(error) if is_unsupported(error) => write_zeros(file, offset, length_bytes),
        result => Ok(result?),
    }
}

fn allocate(file: &File, flags: FallocateFlags, offset: u64, length: u64) -> Result<(), Errno> {
    rustix::io::retry_on_intr(|| rustix::fs::fallocate(file, flags, offset, length))
}

fn write_zeros(file: &File, mut offset: u64, mut length: u64) -> io::Result<()> {
    static ZEROS: [u8; 64 << 10] = [0; 64 << 10];
    while length > 0 {
        let step = length.min(ZEROS.len() as u64);
        file.write_all_at(&ZEROS[..step as usize], offset)?;
        (offset, length) = (offset + step, length - step);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use super::*;

    #[test]
    fn what_is_not_written_or_is_punched_takes_no_space_and_reads_as_zeros() {
        let file = tempfile::tempfile().unwrap();
        file.set_len(8 << 20).unwrap();
        file.write_all_at(&[7; 1 << 20], 1 << 20).unwrap();
        assert!(file.metadata().unwrap().blocks() * 512 <= 2 << 20);
        punch_hole(&file, 1 << 20, 1 << 20).unwrap();
        assert!(file.metadata().unwrap().blocks() * 512 <= 1 << 20);
        let mut bytes = vec![1; 4 << 20];
        file.read_exact_at(&mut bytes, 0).unwrap();
        assert!(bytes.iter().all(|byte| *byte == 0));
        assert_eq!(file.metadata().unwrap().len(), 8 << 20);
    }

    #[test]
    fn zeros_written_for_want_of_holes_are_as_many_as_asked() {
        let file = tempfile::tempfile().unwrap();
        file.write_all_at(&[7; 200_002], 0).unwrap();
        write_zeros(&file, 1, 200_000).unwrap();
        let mut bytes = vec![1; 200_002];
        file.read_exact_at(&mut bytes, 0).unwrap();
        assert_eq!((bytes[0], bytes[200_001]), (7, 7));
        assert!(bytes[1..200_001].iter().all(|byte| *byte == 0));
    }

    #[test]
    fn reserving_space_keeps_the_length() {
        let file = tempfile::tempfile().unwrap();
        preallocate(&file, 0, 1 << 20).unwrap();
        preallocate(&file, 0, 0).unwrap();
        assert_eq!(file.metadata().unwrap().len(), 0);
    }
}
