//! Compares the index entries of a pack with the pack's own directory.
//!
//! Any key can sign a segment, so a stolen key can claim that a pack contains chunks that it does not.
//! Readers try every location of a chunk, so this only costs time, as long as another segment is correct.

use std::collections::{HashMap, HashSet};

use crate::base::ids::{ChunkId, PackName};
use crate::maintain::check::CheckContext;
use crate::pack::directory::PackDirectory;

/// A checksum of each pack's rows in the index: their number, and the sum of their hashes.
pub(crate) type RowChecksums = HashMap<PackName, (u64, u64)>;

/// A mismatch between the index and a pack.
#[derive(Clone, Debug)]
pub(crate) struct IndexMismatch {
    /// Number of the pack's chunks that the index omits or lists at the wrong position.
    pub missing_count: usize,
    /// Chunks that the index lists for the pack, but the pack does not contain.
    pub spurious: Vec<ChunkId>,
}

pub(crate) fn index_checksums(context: &CheckContext<'_>) -> RowChecksums {
    let mut sums = RowChecksums::new();
    context.repository.index().for_each(|id, location| {
        let (count, sum) = sums.entry(location.pack).or_default();
        *count += 1;
        *sum = sum.wrapping_add(row_hash(id, location.block_offset, location.offset, location.len));
    });
    sums
}

/// A hash of one row, chosen so that different sets of rows have different sums.
fn row_hash(id: &ChunkId, block: u32, offset: u32, len: u32) -> u64 {
    let mut number =
        u64::from_le_bytes([id.0[8], id.0[9], id.0[10], id.0[11], id.0[12], id.0[13], id.0[14], id.0[15]]);
    for part in [block, offset, len] {
        number = (number ^ u64::from(part)).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29);
    }
    number
}

/// Compares the rows of `pack` with its directory; `None` if they agree.
pub(crate) fn compare(
    context: &CheckContext<'_>,
    pack: &PackName,
    directory: &PackDirectory,
    sums: &RowChecksums,
) -> Option<IndexMismatch> {
    let (mut count, mut sum) = (0u64, 0u64);
    let mut pack_rows: HashSet<(ChunkId, u32, u32, u32)> = HashSet::new();
    for block in &directory.blocks {
        let mut offset = 0u32;
        for (id, len) in &block.chunks {
            count += 1;
            sum = sum.wrapping_add(row_hash(id, block.offset, offset, *len));
            pack_rows.insert((*id, block.offset, offset, *len));
            // `PackDirectory::decode` has checked that the lengths add up to the block's.
            offset = offset.saturating_add(*len);
        }
    }
    let (indexed_count, indexed_sum) = sums.get(pack).copied().unwrap_or_default();
    // Several segments may describe the same pack, each completely.
    let copy_count = indexed_count.checked_div(count).unwrap_or(1);
    if copy_count > 0 && indexed_count == count * copy_count && indexed_sum == sum.wrapping_mul(copy_count) {
        return None;
    }
    let (mut seen, mut spurious) = (HashSet::new(), HashSet::new());
    context.repository.index().for_each(|id, location| {
        let row = (*id, location.block_offset, location.offset, location.len);
        if location.pack == *pack {
            if pack_rows.contains(&row) {
                seen.insert(row)
            } else {
                spurious.insert(*id)
            };
        }
    });
    // A chunk listed at the wrong position is not spurious: the pack does contain it.
    for (id, ..) in &pack_rows {
        spurious.remove(id);
    }
    Some(IndexMismatch {
        missing_count: pack_rows.len() - seen.len(),
        spurious: spurious.into_iter().collect(),
    })
}
