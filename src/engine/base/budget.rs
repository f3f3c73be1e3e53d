//! How much memory the process may use, and the share of each part that grows with the data.
//!
//! All buffers, caches and collections are sized here, so that one limit covers them together. The shares of a backup
//! stay within a limit of 128 MiB or more, and so do those of a restore. Each also has a maximum, beyond which more
//! memory gains nothing. Less memory costs requests and time, never correctness.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::base::limits;

/// Lower limits are raised to this. Even so, two workers alone may exceed their share of it.
const LIMIT_MIN_BYTES: u64 = 64 << 20;
/// The program's code, its stacks and its small allocations.
const PROGRAM_BYTES: u64 = 40 << 20;
/// Memory of one compression or decompression thread: blocks, frames and zstd's tables.
const WORKER_BYTES: u64 = 12 << 20;
/// Memory of such a thread at the highest zstd levels.
const LARGE_WORKER_BYTES: u64 = 96 << 20;
/// Memory per chunk, from when it is claimed until its segment is stored.
const UNPUBLISHED_CHUNK_BYTES: u64 = 256;

static LIMIT_BYTES: AtomicU64 = AtomicU64::new(u64::MAX);

/// A limit in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryBudget(u64);

impl MemoryBudget {
    pub fn new(limit_bytes: u64) -> Self {
        Self(limit_bytes.max(LIMIT_MIN_BYTES))
    }

    /// The budget that was last applied; unlimited before that.
    pub fn current() -> Self {
        Self(LIMIT_BYTES.load(Ordering::Relaxed))
    }

    /// Makes this the budget of the process.
    pub fn apply(self) {
        LIMIT_BYTES.store(self.0, Ordering::Relaxed);
    }

    pub fn limit_bytes(self) -> u64 {
        self.0
    }

    /// Whether memory that is no longer needed must be returned to the system immediately.
    pub fn is_tight(self) -> bool {
        self.0 < 512 << 20
    }

    /// The limit minus `PROGRAM_BYTES`, divided by `divisor` and capped at `max_bytes`.
    fn share(self, divisor: u64, max_bytes: usize) -> usize {
        usize::try_from((self.0 - PROGRAM_BYTES) / divisor).unwrap_or(usize::MAX).min(max_bytes)
    }

    /// Threads that compress or decompress, on a machine with `cpu_count` processors.
    pub(crate) fn worker_count(self, cpu_count: usize) -> usize {
        self.share(4 * WORKER_BYTES, cpu_count).max(cpu_count.min(2))
    }

    /// Whether all workers can have the tables that the highest zstd levels require.
    pub(crate) fn has_room_for_large_tables(self, cpu_count: usize) -> bool {
        self.share(2 * LARGE_WORKER_BYTES, cpu_count) >= self.worker_count(cpu_count)
    }

    /// Memory for chunks that are buffered until they can share a block with their other versions.
    pub(crate) fn regroup_bytes(self) -> usize {
        self.share(5, 128 << 20)
    }

    /// The largest pack that is assembled in memory.
    pub(crate) fn pack_bytes(self) -> usize {
        self.share(12, limits::PACK_TARGET_BYTES)
    }

    /// Packs on their way to a remote store: at least four. An open pack of trees comes on top.
    pub(crate) fn upload_bytes(self) -> usize {
        self.share(3, 512 << 20)
    }

    /// Chunks after which a writer publishes a segment and drops them from memory.
    pub(crate) fn segment_chunks(self) -> usize {
        self.share(5 * UNPUBLISHED_CHUNK_BYTES, limits::SEGMENT_TARGET_CHUNKS)
    }

    /// Like `segment_chunks`, for a backup, which keeps several copies of each row. `prune` merges its segments later.
    pub(crate) fn backup_segment_chunks(self) -> usize {
        self.segment_chunks().min(limits::SEGMENT_TARGET_CHUNKS / 8)
    }

    /// Rows of the index that are sorted in memory, while it is read from the repository.
    pub(crate) fn index_bytes(self) -> usize {
        self.share(8, 32 << 20)
    }

    /// File data in flight from a remote store.
    pub(crate) fn fetch_bytes(self) -> usize {
        self.share(3, 128 << 20)
    }

    /// Decompressed blocks that may be needed again.
    pub(crate) fn cache_bytes(self) -> usize {
        self.share(4, 64 << 20)
    }

    /// Packs of trees that are read ahead from a remote store.
    pub(crate) fn read_ahead_bytes(self) -> usize {
        self.share(4, 128 << 20)
    }

    /// Idle buffers in the pool.
    pub(crate) fn buffer_pool_bytes(self) -> usize {
        self.share(6, 128 << 20)
    }

    /// One table with a row for each file; a larger one spills to disk.
    pub(crate) fn table_bytes(self) -> usize {
        self.share(24, usize::MAX)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_shares_of_a_command_stay_within_the_limit(limit in (128u64 << 20)..(4 << 30), cpus in 1usize..256) {
            let budget = MemoryBudget::new(limit);
            let workers = budget.worker_count(cpus) * WORKER_BYTES as usize;
            let chunks = budget.segment_chunks() * UNPUBLISHED_CHUNK_BYTES as usize;
            let tables = 5 * budget.table_bytes();
            let backup = workers + budget.upload_bytes() + budget.pack_bytes() + chunks;
            let planning = tables + budget.cache_bytes() + budget.read_ahead_bytes() + budget.buffer_pool_bytes();
            let writing = tables + workers + budget.fetch_bytes() + budget.buffer_pool_bytes();
            for used in [backup, planning, writing] {
                prop_assert!(PROGRAM_BYTES + used as u64 <= limit, "{used} of {limit}");
            }
            prop_assert!((1..=cpus).contains(&budget.worker_count(cpus)));
        }
    }

    #[test]
    fn the_smallest_budget_still_holds_a_block_and_the_largest_changes_no_target() {
        let (least, most) = (MemoryBudget::new(0), MemoryBudget::new(u64::MAX));
        assert!(least.pack_bytes() > limits::BLOCK_TARGET_BYTES && least.segment_chunks() > 10_000);
        assert!(least.cache_bytes().min(least.fetch_bytes()) > limits::BLOCK_TARGET_MAX_BYTES);
        assert_eq!(most.pack_bytes(), limits::PACK_TARGET_BYTES);
        assert_eq!((most.segment_chunks(), most.worker_count(200)), (limits::SEGMENT_TARGET_CHUNKS, 200));
    }
}
