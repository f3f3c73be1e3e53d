//! How an object is cut into shards, and how large its sidecar is.

use std::ops::Range;

use crate::base::limits::SECTOR_BYTES;
use crate::store::kind::SidecarKind;
use crate::store::sidecar::ratio::ParityRatio;

/// An age file's header and nonce. Without them nothing of an object decrypts, so they are stored as they are.
pub(crate) const OBJECT_PREFIX_BYTES: usize = 184;
pub(crate) const CHECKSUM_BYTES: usize = 8;
/// The magic number, the layout, the object's start, and a checksum.
pub(crate) const HEADER_BYTES: usize = 24 + OBJECT_PREFIX_BYTES + CHECKSUM_BYTES;
const SHARD_MAX_BYTES: usize = 64 << 10;
const SHARDS_MAX: u64 = 1 << 15;
/// Target number of shards. With more and smaller shards, more scattered errors can be repaired.
const SHARDS_TARGET: u64 = 512;
/// Parity always covers a burst error of this length, at any offset.
const BURST_ERROR_BYTES: usize = 16 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShardLayout {
    pub object_bytes: u64,
    /// A multiple of the sector size, so that a bad sector spoils only one shard.
    pub shard_bytes: usize,
    /// The number of Reed-Solomon shards; 0 for a spare copy.
    pub parity_shards: usize,
}

impl ShardLayout {
    /// The layout for an object of this size; `None` if it gets no sidecar.
    pub fn choose(kind: SidecarKind, ratio: ParityRatio, object_bytes: u64) -> Option<Self> {
        let shard_bytes = object_bytes.div_ceil(SHARDS_TARGET).next_power_of_two();
        let shard_bytes = shard_bytes.clamp(SECTOR_BYTES as u64, SHARD_MAX_BYTES as u64) as usize;
        let spare = Self { object_bytes, shard_bytes, parity_shards: 0 }.checked()?;
        let min_parity_shards = BURST_ERROR_BYTES.div_ceil(shard_bytes) + 1;
        let parity_shards = (spare.object_shards() * ratio.percent()).div_ceil(100).max(min_parity_shards);
        match kind {
            SidecarKind::Parity if ratio == ParityRatio::OFF => None,
            // A small object takes less space as a copy.
            SidecarKind::Parity => Self { parity_shards, ..spare }.checked().or(Some(spare)),
            SidecarKind::Spare => Some(spare),
        }
    }

    /// This layout, if the format allows it.
    pub(crate) fn checked(self) -> Option<Self> {
        let is_valid = self.shard_bytes.is_power_of_two()
            && (SECTOR_BYTES..=SHARD_MAX_BYTES).contains(&self.shard_bytes)
            && (1..=SHARDS_MAX * self.shard_bytes as u64).contains(&self.object_bytes)
            && self.parity_shards < self.object_shards();
        is_valid.then_some(self)
    }

    pub(crate) fn is_spare(self) -> bool {
        self.parity_shards == 0
    }

    pub(crate) fn object_shards(self) -> usize {
        self.object_bytes.div_ceil(self.shard_bytes as u64) as usize
    }

    /// The byte range in the object of `count` shards, starting at shard `first`. The last shard may be short.
    pub(crate) fn shard_range(self, first: usize, count: usize) -> Range<usize> {
        first * self.shard_bytes..((first + count) * self.shard_bytes).min(self.object_bytes as usize)
    }

    /// The size of the table with the checksum of each shard.
    pub(crate) fn table_bytes(self) -> usize {
        (self.object_shards() + self.parity_shards) * CHECKSUM_BYTES
    }

    /// The byte range of the copy or the parity in the sidecar.
    pub(crate) fn body_range(self) -> Range<usize> {
        let start = HEADER_BYTES + self.table_bytes();
        let parity_bytes = self.parity_shards * self.shard_bytes;
        start..start + if self.is_spare() { self.object_bytes as usize } else { parity_bytes }
    }

    pub(crate) fn file_bytes(self) -> u64 {
        (self.body_range().end + self.body_range().start) as u64
    }

    /// The maximum sidecar size for an object of up to `object_bytes`.
    pub(crate) fn file_max_bytes(object_bytes: u64) -> u64 {
        object_bytes.saturating_add(object_bytes / 64 + SECTOR_BYTES as u64)
    }
}
