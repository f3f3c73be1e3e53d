//! The free space of a file system.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use crate::sys::error::{SysError, SysResult};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FreeSpace {
    /// The device number of the file system.
    pub device: u64,
    pub free_bytes: u64,
    /// 0 if the file system does not report it, as with some FUSE mounts.
    pub total_bytes: u64,
    /// The allocation unit.
    pub block_bytes: u64,
    /// Free inodes; none if the file system creates them as needed.
    pub free_inodes: Option<u64>,
}

/// The free space of the file system that contains `path`, which must exist.
pub fn free(path: &Path) -> SysResult<FreeSpace> {
    let failed = |error: std::io::Error| SysError::at("stat the file system of", path, error);
    let device = std::fs::metadata(path).map_err(failed)?.dev();
    let stats = rustix::fs::statvfs(path).map_err(|error| failed(error.into()))?;
    Ok(FreeSpace {
        device,
        free_bytes: stats.f_bavail.saturating_mul(stats.f_frsize),
        total_bytes: stats.f_blocks.saturating_mul(stats.f_frsize),
        block_bytes: stats.f_frsize,
        free_inodes: (stats.f_files > 0).then_some(stats.f_favail),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_has_room_and_what_is_not_there_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let room = free(dir.path()).unwrap();
        assert!(room.free_bytes > 0 && room.free_inodes != Some(0));
        assert!(free(&dir.path().join("none")).unwrap_err().is_not_found());
    }
}
