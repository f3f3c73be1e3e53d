//! Reads a block device that is named as a source. It is stored as a sparse file under that name.
//!
//! A device's times say nothing about its contents, so it is read whole every time, by several threads. The
//! copy is consistent only if nothing is written meanwhile and no file system keeps changes in memory.
//! Otherwise it is stored as it was read, and the snapshot says so.

use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::{io, thread};

use crossbeam_channel::bounded;

use crate::backup::read::FileRead;
use crate::base::limits;
use crate::base::time::Clock as _;
use crate::sys::block::{AlignedBuffer, BlockDevice, is_block_device};
use crate::sys::clock::SystemClock;
use crate::sys::error::{SysError, SysResult, show_path};
use crate::sys::mounts::MountEntry;
use crate::sys::stat::Stat;

/// Reads in flight, and their size.
const READER_COUNT: usize = 4;
const PIECE_BYTES: usize = 4 << 20;
/// Zeros are looked for in blocks of this size.
const BLOCK_BYTES: usize = 64 << 10;
static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];

const ADVICE: &str = "configure the job to snapshot or freeze it; see `lifeboat man disks`";

/// A device to read.
#[derive(Debug)]
pub(crate) struct DiskJob {
    /// The source, or the snapshot that stands in for it.
    pub path: PathBuf,
    /// True if the job's `freeze` is in effect while it is read.
    pub is_frozen: bool,
}

/// The fault for a source that is a symlink to a missing device, which would otherwise silently be saved as a link.
pub(crate) fn missing_device_fault(source: &Path) -> Option<String> {
    let target = std::fs::read_link(source).ok().filter(|_| !source.exists())?;
    let is_device_path = |path: &Path| path.starts_with("/dev") && !path.starts_with("/dev/shm");
    let display_path = show_path(target.as_os_str().as_bytes());
    (is_device_path(&target) || is_device_path(source) && target.is_relative())
        .then(|| format!("it is a link to the device {display_path}, which does not exist"))
}

/// Passes the contents of the device, without its holes, to `sink` until that returns false.
pub(crate) fn read_disk(job: &DiskJob, sink: &mut dyn FnMut(&[u8]) -> bool) -> SysResult<FileRead> {
    let read_error = |why: &str| SysError::at("read", &job.path, io::Error::other(why.to_owned()));
    if !is_block_device(&job.path) {
        return Err(read_error("it is not a block device, or is no longer one"));
    }
    let device = BlockDevice::open_direct(&job.path)?;
    let size = device.disk.size_bytes;
    if size == 0 {
        return Err(read_error("it has no medium"));
    }
    let (start_time, sectors_before) = (SystemClock.now(), device.changed_sectors());
    let use_by_others = if job.is_frozen { None } else { writable_use(&device)? };
    let mut holes = HoleDetector::new(size);
    if !read_in_order(&device, &mut |piece| holes.push(piece, sink) && sink(&[]))? || !holes.end_run(sink) {
        return Err(read_error("the backup has stopped"));
    }
    let write_fault = (device.changed_sectors() != sectors_before)
        .then(|| "it was written to while it was read".to_owned());
    let hole_bytes: u64 = holes.ranges.iter().map(|(_, len)| len).sum();
    // The time of reading, so that no two versions look alike. Size 0 keeps the files cache from trusting it.
    let stat = Stat { mtime: start_time, atime: start_time, nlink: 1, size: 0, ..device.stat };
    Ok(FileRead {
        holes: holes.ranges,
        read_bytes: size - hole_bytes,
        sector_bytes: Some(device.disk.sector_bytes),
        fault: use_by_others
            .or(write_fault)
            .map(|what| format!("{what}, so the copy may be inconsistent; {ADVICE}")),
        ..FileRead::complete(stat, size)
    })
}

/// Describes any use of the device that may hold unwritten changes.
fn writable_use(device: &BlockDevice) -> SysResult<Option<String>> {
    let mounts = device.disk.mounts();
    for mount in mounts.iter().filter(|mount| mount.is_writable) {
        if !is_frozen_ext(device, mount)? {
            let point = show_path(mount.mount_point.as_os_str().as_bytes());
            return Ok(Some(format!("it is mounted read-write at {point}")));
        }
    }
    let is_hidden = mounts.is_empty() && device.disk.uses().is_empty() && !device.disk.is_unused()?;
    Ok(is_hidden.then(|| "it is in use, perhaps by a mount in another namespace".into()))
}

/// True if `mount` is an ext3 or ext4 on `device` itself that somebody has frozen. The kernel cannot be
/// asked, but these two mark their superblock as needing recovery whenever they are mounted for writing and
/// not frozen.
fn is_frozen_ext(device: &BlockDevice, mount: &MountEntry) -> SysResult<bool> {
    const SUPERBLOCK_OFFSET: usize = 1024;
    const HAS_JOURNAL: (usize, u8) = (0x5c, 4);
    const NEEDS_RECOVERY: (usize, u8) = (0x60, 4);
    let (major, minor) = device.stat.rdev;
    if !matches!(mount.fs_type.as_str(), "ext3" | "ext4") || mount.device != format!("{major}:{minor}") {
        return Ok(false);
    }
    let mut start = AlignedBuffer::new(BLOCK_BYTES);
    device.read_direct(0, BLOCK_BYTES, &mut start)?;
    let has_flag = |(at, bit): (usize, u8)| start.get(BLOCK_BYTES)[SUPERBLOCK_OFFSET + at] & bit != 0;
    Ok(has_flag(HAS_JOURNAL) && !has_flag(NEEDS_RECOVERY))
}

/// Passes the whole device to `sink`; returns false as soon as `sink` does.
fn read_in_order(device: &BlockDevice, sink: &mut dyn FnMut(&[u8]) -> bool) -> SysResult<bool> {
    let size = device.disk.size_bytes;
    let len_at = |offset: u64| (size - offset).min(PIECE_BYTES as u64) as usize;
    thread::scope(|scope| {
        // Each reader has two buffers, which it exchanges with the consumer, and reads every `READER_COUNT`th piece.
        let spawn_reader = |number: usize| {
            let ((filled_tx, filled_rx), (empty_tx, empty_rx)) = (bounded(2), bounded::<AlignedBuffer>(2));
            scope.spawn(move || {
                let buffers =
                    std::iter::repeat_with(|| AlignedBuffer::new(PIECE_BYTES)).take(2).chain(empty_rx);
                let offsets = ((number * PIECE_BYTES) as u64..size).step_by(READER_COUNT * PIECE_BYTES);
                for (offset, mut buffer) in offsets.zip(buffers) {
                    let read = device.read_direct(offset, len_at(offset), &mut buffer);
                    if filled_tx.send(read.map(|()| buffer)).is_err() {
                        return;
                    }
                }
            });
            (filled_rx, empty_tx)
        };
        let readers: Vec<_> = (0..READER_COUNT).map(spawn_reader).collect();
        for (offset, (filled_rx, empty_tx)) in (0..size).step_by(PIECE_BYTES).zip(readers.iter().cycle()) {
            // A reader ends early only by a panic, which the scope passes on.
            let Ok(read) = filled_rx.recv() else { return Ok(false) };
            let buffer: AlignedBuffer = read?;
            if !sink(buffer.get(len_at(offset))) {
                return Ok(false);
            }
            let _ = empty_tx.send(buffer);
        }
        Ok(true)
    })
}

/// Turns long runs of zeros in a stream into holes.
struct HoleDetector {
    ranges: Vec<(u64, u64)>,
    /// Minimum hole size, chosen so that all holes of the device fit into its entry. Shorter runs are stored, which
    /// costs little.
    min_bytes: u64,
    position: u64,
    /// The zeros just before `position` that were not passed on.
    pending_zero_bytes: u64,
}

impl HoleDetector {
    fn new(size: u64) -> Self {
        let min_bytes = size.div_ceil(limits::HOLES_MAX as u64).max(BLOCK_BYTES as u64);
        Self { ranges: Vec::new(), min_bytes, position: 0, pending_zero_bytes: 0 }
    }

    fn push(&mut self, piece: &[u8], sink: &mut dyn FnMut(&[u8]) -> bool) -> bool {
        for block in piece.chunks(BLOCK_BYTES) {
            if *block == ZEROS[..block.len()] {
                self.pending_zero_bytes += block.len() as u64;
            } else if !self.end_run(sink) || !sink(block) {
                return false;
            }
            self.position += block.len() as u64;
        }
        true
    }

    /// Ends the current run of zeros: makes it a hole, or passes it on.
    fn end_run(&mut self, sink: &mut dyn FnMut(&[u8]) -> bool) -> bool {
        let zeros = std::mem::take(&mut self.pending_zero_bytes);
        if zeros >= self.min_bytes {
            self.ranges.push((self.position - zeros, zeros));
            return true;
        }
        (0..zeros)
            .step_by(BLOCK_BYTES)
            .all(|at| sink(&ZEROS[..(zeros - at).min(BLOCK_BYTES as u64) as usize]))
    }
}
