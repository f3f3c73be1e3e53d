//! The contents of one block device, and who else may be changing them.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Seek as _, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use rustix::fs::{Advice, FallocateFlags};

use crate::sys::disk::{self, DiskInfo};
use crate::sys::error::{SysError, SysResult};
use crate::sys::open_files::{OtherProcess, other_processes};
use crate::sys::stat::Stat;

/// Direct reads need buffers at multiples of the sector size, which is at most this.
const ALIGNMENT_BYTES: usize = 64 << 10;

/// True if `path` is a block device, or a link to one.
pub fn is_block_device(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|found| found.file_type().is_block_device())
}

/// Memory for [`BlockDevice::read_direct`].
pub(crate) struct AlignedBuffer {
    bytes: Vec<u8>,
    start: usize,
}

impl AlignedBuffer {
    pub(crate) fn new(len: usize) -> Self {
        let bytes = vec![0; len.next_multiple_of(ALIGNMENT_BYTES) + ALIGNMENT_BYTES];
        Self { start: bytes.as_ptr().addr().wrapping_neg() % ALIGNMENT_BYTES, bytes }
    }

    pub(crate) fn get(&self, len: usize) -> &[u8] {
        &self.bytes[self.start..][..len]
    }
}

#[derive(Debug)]
pub(crate) struct BlockDevice {
    file: File,
    /// The device as the kernel describes it, with the path of its node.
    pub disk: DiskInfo,
    pub stat: Stat,
}

impl BlockDevice {
    /// Opens it for [`Self::read_direct`]. The device's page cache would not help, and may be stale: it misses later
    /// writes by a mounted file system.
    pub(crate) fn open_direct(path: &Path) -> SysResult<Self> {
        Self::open(path, OpenOptions::new().read(true).custom_flags(libc::O_DIRECT))
    }

    /// Opens it for writing. This fails as busy while anything on it is mounted, used as swap or part of an
    /// array or volume, in any namespace; and while it is open, none of that can begin.
    pub(crate) fn open_exclusive(path: &Path) -> SysResult<Self> {
        Self::open(path, OpenOptions::new().read(true).write(true).custom_flags(libc::O_EXCL))
    }

    fn open(path: &Path, options: &OpenOptions) -> SysResult<Self> {
        let open_error = |error: io::Error| SysError::at("open", path, error);
        let mut file = options.open(path).map_err(open_error)?;
        if !file.metadata().map_err(open_error)?.file_type().is_block_device() {
            return Err(open_error(io::Error::new(io::ErrorKind::InvalidInput, "it is not a block device")));
        }
        let size_bytes = file.seek(SeekFrom::End(0)).map_err(open_error)?;
        let stat = Stat::of_fd(&file).map_err(open_error)?;
        Ok(Self { file, disk: describe(path, stat.rdev, size_bytes), stat })
    }

    fn failed(&self, op: &'static str) -> impl Fn(io::Error) -> SysError {
        move |error| SysError::at(op, Path::new(&self.disk.path), error)
    }

    /// Reads `len` bytes at `offset`, both multiples of the sector size.
    pub(crate) fn read_direct(&self, offset: u64, len: usize, buffer: &mut AlignedBuffer) -> SysResult<()> {
        self.read(offset, &mut buffer.bytes[buffer.start..][..len])
    }

    pub(crate) fn read(&self, offset: u64, buffer: &mut [u8]) -> SysResult<()> {
        self.file.read_exact_at(buffer, offset).map_err(self.failed("read"))
    }

    pub(crate) fn write(&self, offset: u64, bytes: &[u8]) -> SysResult<()> {
        self.file.write_all_at(bytes, offset).map_err(self.failed("write"))
    }

    /// Makes `range` read as zeros. A thin volume reclaims the space if it guarantees that reads return zeros.
    pub(crate) fn write_zeros(&self, range: Range<u64>) -> SysResult<()> {
        static ZEROS: [u8; 1 << 20] = [0; 1 << 20];
        let punch = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        if rustix::fs::fallocate(&self.file, punch, range.start, range.end - range.start).is_ok() {
            return Ok(());
        }
        let write = |at: u64| self.write(at, &ZEROS[..(range.end - at).min(ZEROS.len() as u64) as usize]);
        (range.start..range.end).step_by(ZEROS.len()).try_for_each(write)
    }

    /// Flushes all writes to the device and drops the page cache, so that the next read comes from the device.
    pub(crate) fn sync(&self) -> SysResult<()> {
        self.file.sync_all().map_err(self.failed("sync"))?;
        let dropped = rustix::fs::fadvise(&self.file, 0, None, Advice::DontNeed);
        dropped.map_err(|error| self.failed("drop the cache of")(error.into()))
    }

    /// The sectors that this machine has written and discarded on the device so far; `None` if the kernel does not
    /// report them.
    pub(crate) fn changed_sectors(&self) -> Option<u64> {
        // What others have written may still be in the page cache. A read-only device has nothing to sync.
        let _ = self.file.sync_all();
        let counts = fs::read_to_string(sysfs_dir(self.stat.rdev).join("stat")).ok()?;
        // The fields are in the kernel's Documentation/block/stat.rst.
        let field = |at: usize| counts.split_whitespace().nth(at)?.parse::<u64>().ok();
        Some(field(6)?.wrapping_add(field(13).unwrap_or(0)))
    }

    /// The other processes that have the device open for writing, as far as our permissions show.
    pub(crate) fn writers(&self) -> Vec<String> {
        let number = rustix::fs::makedev(self.stat.rdev.0, self.stat.rdev.1);
        // A descriptor's link has the mode in which it was opened.
        let is_write_descriptor = |descriptor: PathBuf| {
            fs::read_link(&descriptor).is_ok_and(|target| target.starts_with("/dev"))
                && fs::symlink_metadata(&descriptor).is_ok_and(|link| link.mode() & 0o200 != 0)
                && fs::metadata(&descriptor)
                    .is_ok_and(|it| it.file_type().is_block_device() && it.rdev() == number)
        };
        let is_writer =
            |holder: &OtherProcess| holder.descriptors().any(|entry| is_write_descriptor(entry.path()));
        let name = |holder: OtherProcess| format!("{} (process {})", holder.program, holder.pid);
        other_processes().into_iter().filter(is_writer).map(name).collect()
    }
}

fn sysfs_dir((major, minor): (u32, u32)) -> PathBuf {
    format!("/sys/dev/block/{major}:{minor}").into()
}

/// Describes the device `device_number` at `path`. For a partition, only the name and size are known.
fn describe(path: &Path, device_number: (u32, u32), size_bytes: u64) -> DiskInfo {
    let directory = fs::canonicalize(sysfs_dir(device_number)).unwrap_or_default();
    let name = directory.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned()).to_string_lossy().into_owned();
    let is_read_only = fs::read_to_string(directory.join("ro")).is_ok_and(|text| text.trim() != "0");
    let fallback = DiskInfo { name: name.clone(), sector_bytes: 512, is_read_only, ..DiskInfo::default() };
    DiskInfo { path, size_bytes, ..disk::disk(&name).unwrap_or(fallback) }
}
