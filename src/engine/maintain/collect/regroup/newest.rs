//! Chooses the packs that make the restore of a job's newest snapshot slow, without reading any.
//!
//! A restore fetches whole blocks. With every backup, more of what the old blocks hold is needed by no newest snapshot,
//! and the trees spread over more packs. That is the restore's *overhead*. A pack is rewritten only if its overhead is
//! a third of what has to be copied, so in the long run `prune` copies at most three times as much as the backups change.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use crate::base::budget::MemoryBudget;
use crate::base::ids::{ChunkKind, PackName, SnapshotId};
use crate::index::rows::{ChunkLocation, PackRow};
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::mark::{ChunkUse, MarkResult};
use crate::pack::grouping::PackGrouping;
use crate::repo::read::pack_row;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::choose::series;

/// A pack is rewritten only if its overhead is 1/N of its needed bytes.
const PACK_OVERHEAD_DIVISOR: u64 = 3;
/// A job's packs of one kind are left alone until rewriting saves 1/N of what its newest snapshots need.
const JOB_OVERHEAD_DIVISOR: u64 = 8;
/// What a request for a pack of trees costs, in bytes of the line. Nothing is written until all have been answered.
const TREE_REQUEST_BYTES: u64 = 64 << 10;

/// What snapshots need of a pack.
#[derive(Clone, Debug)]
struct PackUse {
    pack: PackRow,
    needed_bytes: u64,
    chunk_count: usize,
    /// The part of `needed_bytes` that a newest snapshot needs.
    current_bytes: u64,
    /// The offsets of the blocks that hold those, sorted, and their total size.
    current_blocks: Vec<u32>,
    fetched_bytes: u64,
}

impl PackUse {
    fn new(pack: PackRow) -> Self {
        Self {
            pack,
            needed_bytes: 0,
            chunk_count: 0,
            current_bytes: 0,
            current_blocks: Vec::new(),
            fetched_bytes: 0,
        }
    }

    fn add(&mut self, place: &ChunkLocation, chunk_use: ChunkUse) {
        self.needed_bytes += place.stored_share();
        self.chunk_count += 1;
        if chunk_use == ChunkUse::Current {
            self.current_bytes += place.stored_share();
            if let Err(at) = self.current_blocks.binary_search(&place.block_offset) {
                self.current_blocks.insert(at, place.block_offset);
                self.fetched_bytes += u64::from(place.frame_len);
            }
        }
    }

    fn overhead_bytes(&self) -> u64 {
        self.fetched_bytes.saturating_sub(self.current_bytes) + request_bytes(self.pack.kind)
    }
}

fn request_bytes(kind: ChunkKind) -> u64 {
    if kind == ChunkKind::Meta { TREE_REQUEST_BYTES } else { 0 }
}

/// Batches of packs to rewrite, each of one job and one kind, and within each job the worst first. Includes only packs
/// for which `may_move` is true.
pub(super) fn find(
    marked: &MarkResult,
    snapshots: &[Snapshot],
    min_overhead_bytes: u64,
    may_move: impl Fn(&PackName) -> bool,
) -> Result<Vec<Vec<PackRow>>, CollectError> {
    let mut packs: HashMap<PackName, PackUse> = HashMap::new();
    marked.for_each_use(&mut |place, chunk_use| {
        if marked.newest_users.contains_key(&place.pack) && marked.needed_packs.contains_key(&place.pack) {
            packs.entry(place.pack).or_insert_with(|| PackUse::new(pack_row(place))).add(place, chunk_use);
        }
    })?;
    let by_id: HashMap<SnapshotId, &Snapshot> = snapshots.iter().map(|one| (one.id, one)).collect();
    let mut jobs: BTreeMap<(ChunkKind, String), Vec<PackUse>> = BTreeMap::new();
    for (name, one) in packs {
        jobs.entry((one.pack.kind, series(by_id[&marked.newest_users[&name]]))).or_default().push(one);
    }
    let may_move = |name: &PackName| PackGrouping::of(name) == PackGrouping::Plain && may_move(name);
    Ok(jobs.into_values().flat_map(|packs| choose(packs, min_overhead_bytes, may_move)).collect())
}

fn choose(
    mut packs: Vec<PackUse>,
    min_overhead_bytes: u64,
    may_move: impl Fn(&PackName) -> bool,
) -> Vec<Vec<PackRow>> {
    let current_bytes: u64 = packs.iter().map(|one| one.current_bytes).sum();
    packs.retain(|one| {
        one.overhead_bytes() * PACK_OVERHEAD_DIVISOR >= one.needed_bytes && may_move(&one.pack.name)
    });
    // The new pack takes a request too.
    let new_pack_bytes = packs.first().map_or(0, |one| request_bytes(one.pack.kind));
    let saved_bytes = packs.iter().map(PackUse::overhead_bytes).sum::<u64>() - new_pack_bytes;
    if saved_bytes <= min_overhead_bytes.max(current_bytes / JOB_OVERHEAD_DIVISOR) {
        return Vec::new();
    }
    packs.sort_unstable_by_key(|one| {
        (Reverse(one.overhead_bytes() * 1000 / one.needed_bytes.max(1)), one.pack.name)
    });
    // Fewer than a segment takes, so that the new packs of a batch are published all at once.
    let max_chunks = MemoryBudget::current().segment_chunks() / 2;
    let (mut batches, mut batch, mut chunk_count) = (Vec::new(), Vec::new(), 0);
    for one in packs {
        if chunk_count + one.chunk_count > max_chunks && !batch.is_empty() {
            batches.push(std::mem::take(&mut batch));
            chunk_count = 0;
        }
        chunk_count += one.chunk_count;
        batch.push(one.pack);
    }
    batches.push(batch);
    batches
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A pack with a block for each word of `blocks`, and in it a chunk of 1 KiB for each letter: `c` is current, `h` is
    /// history, and `-` is not needed.
    fn pack(number: u8, kind: ChunkKind, blocks: &str) -> PackUse {
        let pack = PackName([number; 16]);
        let mut pack_use = PackUse::new(PackRow { name: pack, kind, sealed_len: 1 << 20 });
        for (block, word) in (0..).zip(blocks.split(' ')) {
            let frame_len = word.len() as u32 * 1024;
            let (block_offset, raw_len, pack_len) = (block << 16, frame_len, 1 << 20);
            let place = ChunkLocation {
                pack,
                kind,
                pack_len,
                block_offset,
                frame_len,
                raw_len,
                offset: 0,
                len: 1024,
            };
            for letter in word.chars().filter(|letter| *letter != '-') {
                pack_use.add(&place, if letter == 'c' { ChunkUse::Current } else { ChunkUse::History });
            }
        }
        pack_use
    }

    fn chosen(kind: ChunkKind, packs: &[&str], min_overhead_bytes: u64) -> Vec<u8> {
        let packs = (0..).zip(packs).map(|(number, blocks)| pack(number, kind, blocks)).collect();
        choose(packs, min_overhead_bytes, |name| name.0[0] != 3)
            .concat()
            .iter()
            .map(|row| row.name.0[0])
            .collect()
    }

    #[test]
    fn only_what_shares_a_block_with_current_chunks_is_overhead_and_the_worst_pack_comes_first() {
        assert_eq!(chosen(ChunkKind::Data, &["ccc hhh ---", "cch", "c---", "chhh", "ccch"], 0), [2, 1]);
    }

    #[test]
    fn a_small_gain_is_not_worth_a_rewrite() {
        assert_eq!(chosen(ChunkKind::Data, &["ch", "cccccc"], 0), [0]);
        assert_eq!(chosen(ChunkKind::Data, &["ch", "ccccccc"], 0), [0; 0]);
        assert_eq!(chosen(ChunkKind::Data, &["ch", "cccccc"], 1024), [0; 0]);
    }

    #[test]
    fn small_packs_of_trees_are_joined_once() {
        assert_eq!(chosen(ChunkKind::Meta, &["c", "cc"], 0), [0, 1]);
        assert_eq!(chosen(ChunkKind::Meta, &["ccc"], 0), [0; 0]);
        assert_eq!(chosen(ChunkKind::Data, &["c", "cc"], 0), [0; 0]);
    }
}
