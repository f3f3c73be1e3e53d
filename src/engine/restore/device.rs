//! Restores one file of a snapshot, usually a saved disk, onto a block device.
//!
//! [`DeviceTarget::open`] is the only way to a device, and like `plan` it requires the guards. From then on the
//! device is held exclusively. [`DeviceTarget::compare`] reads it and changes nothing; [`DeviceTarget::write`] fetches
//! and writes what differs, verified. There is no journal: after an interruption, the comparison finds what
//! is left to do.

mod compatibility;
mod safety;
mod transfer;

use std::ops::Range;
use std::path::{Path, PathBuf};

use crate::base::error_kind::ErrorKind;
use crate::base::ids::ChunkKind;
use crate::base::monitor::{Interrupt, Monitor};
use crate::repo::read::extents::Extents;
use crate::repo::read::{IndexedRepository, ReadError};
use crate::repo::tree::TreeEntry;
use crate::restore::guard::{RestoreGuards, RestoreRefusal};
use crate::sys::block::{BlockDevice, is_block_device};
use crate::sys::disk::DiskInfo;
use crate::sys::error::SysError;
use crate::text::escape;

#[derive(Debug, thiserror::Error)]
pub enum DeviceError {
    #[error("{} is not a block device", escape::path(.0))]
    NoDevice(PathBuf),
    #[error("refusing to overwrite {}: {reason}", escape::path(device))]
    Refused { device: PathBuf, reason: String },
    #[error(transparent)]
    Protected(#[from] RestoreRefusal),
    #[error(
        "the repository no longer has the key that signed this snapshot, and a disk image can contain \
         privileged programs; pass --trusted to restore it"
    )]
    Untrusted,
    #[error("the snapshot cannot be read")]
    Read(#[from] ReadError),
    #[error(transparent)]
    System(#[from] SysError),
    #[error("interrupted; run the same command again to continue")]
    Interrupted,
}

impl DeviceError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            DeviceError::NoDevice(_) | DeviceError::Protected(_) | DeviceError::Untrusted => ErrorKind::Usage,
            DeviceError::Refused { .. } => ErrorKind::Failed,
            DeviceError::Read(error) => error.kind(),
            DeviceError::System(error) => error.kind(),
            DeviceError::Interrupted => ErrorKind::Interrupted,
        }
    }
}

/// Progress reporting and cancellation.
#[derive(Clone, Copy)]
pub struct DeviceProgress<'a> {
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
}

/// A device that may be overwritten with one file.
pub struct DeviceTarget<'a> {
    repository: &'a IndexedRepository,
    entry: &'a TreeEntry,
    extents: Extents,
    device: BlockDevice,
}

/// The parts of a device that differ from the snapshot.
#[derive(Clone, Debug, Default)]
pub struct DeviceDiff {
    /// The numbers of the chunks, ascending.
    chunk_indices: Vec<usize>,
    /// The ranges of the device that should be zeros.
    zero_ranges: Vec<Range<u64>>,
    pub data_bytes: u64,
    pub zero_bytes: u64,
}

impl DeviceDiff {
    pub fn bytes(&self) -> u64 {
        self.data_bytes + self.zero_bytes
    }
}

/// Ranges of the device that keep their old contents, because the repository has lost the right ones.
#[derive(Clone, Debug, Default)]
pub struct LostRanges {
    pub ranges: Vec<Range<u64>>,
    /// Why the first of them cannot be read.
    pub reason: Option<String>,
}

impl LostRanges {
    pub fn bytes(&self) -> u64 {
        self.ranges.iter().map(|range| range.end - range.start).sum()
    }
}

impl<'a> DeviceTarget<'a> {
    /// Opens the device at `path` for the file `entry`, unless it is protected, in use, too small, or incompatible with
    /// the image.
    pub fn open(
        repository: &'a IndexedRepository,
        entry: &'a TreeEntry,
        path: &Path,
        guards: RestoreGuards<'_>,
    ) -> Result<Self, DeviceError> {
        let device = safety::open(path, entry.size, guards)?;
        let target = Self { repository, entry, extents: Extents::of(repository, entry)?, device };
        target.check_compatible().map(|()| target)
    }

    /// Passes if the file's beginning cannot be read: it may be lost, or in cold storage until the writing begins.
    fn check_compatible(&self) -> Result<(), DeviceError> {
        match self
            .read_head()
            .and_then(|head| compatibility::incompatibility(self.entry, &head, &self.device))
        {
            Some(why) => {
                Err(DeviceError::Refused { device: self.device.disk.path.clone().into(), reason: why })
            }
            None => Ok(()),
        }
    }

    fn read_head(&self) -> Option<[u8; compatibility::HEAD_BYTES]> {
        let mut head = [0; compatibility::HEAD_BYTES];
        let content_range = self.extents.content_range_of(&(0..self.entry.size.min(head.len() as u64)));
        let mut contents = Vec::new();
        for number in self.extents.chunks_of(&content_range) {
            contents
                .extend(self.repository.read_chunk(ChunkKind::Data, self.extents.ids().get(number)?).ok()?);
        }
        let mut rest = &contents[..];
        for file_range in self.extents.file_ranges_of(content_range) {
            let (piece, remainder) = rest.split_at_checked((file_range.end - file_range.start) as usize)?;
            head.get_mut(file_range.start as usize..file_range.end as usize)?.copy_from_slice(piece);
            rest = remainder;
        }
        Some(head)
    }

    pub fn disk(&self) -> &DiskInfo {
        &self.device.disk
    }

    /// True if it is known beforehand that the snapshot does not have all of the file.
    pub fn is_incomplete(&self) -> bool {
        self.entry.fault.is_some() || self.extents.has_gap()
    }
}

/// Why a file restore skips `entry`, which would be written to `path`: a disk image must not replace its device
/// node, or fill the memory that backs /dev.
pub(super) fn refusal_reason(entry: &TreeEntry, path: impl FnOnce() -> PathBuf) -> Option<String> {
    let path = entry.is_disk().then(path)?;
    let is_among_devices = path.starts_with("/dev") && !path.starts_with("/dev/shm");
    let reason =
        "it is a saved disk: write it to a device with --to-device, or to a file elsewhere with --target";
    (is_among_devices || is_block_device(&path)).then(|| reason.to_owned())
}
