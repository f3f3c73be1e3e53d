//! Finds the chunks that are versions of each other, and arranges them in blocks. Does no I/O.
//!
//! A chunk's sketch is the 32 smallest hashes of its 24-byte windows: two chunks share about as much of their
//! sketches as of their contents (Broder's MinHash).

use std::collections::HashMap;

use crate::base::limits;
use crate::pack::grouping::PackGrouping;

const WINDOW_BYTES: usize = 24;
const SKETCH_HASHES: usize = 32;
/// A chunk joins the cluster with which it shares this many hashes.
const SHARED_HASHES_MIN: usize = 4;
/// Maximum versions per block: restoring one version decompresses all the others.
const MEMBERS_MAX: usize = 10;
/// A block with this many versions is not rewritten just to add another.
const CLOSED_MEMBERS_MIN: usize = 7;
/// Clusters share a block until it has this size.
const BLOCK_MIN_BYTES: usize = 512 << 10;

#[derive(Clone, Debug, Default)]
pub(crate) struct Sketch(Vec<u32>);

impl Sketch {
    pub(crate) fn of(chunk: &[u8]) -> Self {
        let (mut smallest, mut bound) = (Vec::with_capacity(SKETCH_HASHES + 1), u64::MAX);
        for window in chunk.windows(WINDOW_BYTES) {
            let word = |at: usize| u64::from_le_bytes(window.as_chunks().0[at]);
            let mixed = word(0).wrapping_add(word(1).rotate_left(21)) ^ word(2).rotate_left(43);
            // Inverted, or runs of zeros would be in every sketch.
            let hash = (!mixed).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            if hash < bound
                && let Err(at) = smallest.binary_search(&hash)
            {
                smallest.insert(at, hash);
                smallest.truncate(SKETCH_HASHES);
                bound = smallest.get(SKETCH_HASHES - 1).copied().unwrap_or(u64::MAX);
            }
        }
        Self(smallest.iter().map(|hash| (hash ^ hash >> 32) as u32).collect())
    }
}

/// The indices of the chunks that started a cluster and a branch of it. Highly self-similar data forms one large
/// cluster; its branches still keep true versions together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ClusterId {
    pub root: u32,
    pub branch: u32,
}

#[derive(Debug, Default)]
pub(crate) struct Clusterer {
    /// For each hash, the branch that had it first.
    branches: HashMap<u32, u32>,
    clusters: Vec<ClusterId>,
}

impl Clusterer {
    /// Adds the next chunk.
    pub(crate) fn add(&mut self, Sketch(hashes): &Sketch) -> ClusterId {
        let index = self.clusters.len() as u32;
        let mut votes: Vec<u32> = hashes.iter().filter_map(|hash| self.branches.get(hash)).copied().collect();
        votes.sort_unstable();
        let cluster = match votes.chunk_by(PartialEq::eq).max_by_key(|same| same.len()) {
            Some(same) if same.len() * 2 >= hashes.len().max(2 * SHARED_HASHES_MIN) => {
                self.clusters[same[0] as usize]
            }
            Some(same) if same.len() >= SHARED_HASHES_MIN => {
                ClusterId { branch: index, ..self.clusters[same[0] as usize] }
            }
            _ => ClusterId { root: index, branch: index },
        };
        for hash in hashes {
            self.branches.entry(*hash).or_insert(cluster.branch);
        }
        self.clusters.push(cluster);
        cluster
    }
}

/// Splits `clusters` into blocks. A large cluster gives several of about equal length.
pub(crate) fn split_into_blocks<'a, T: Copy + 'a>(
    clusters: impl Iterator<Item = &'a [T]>,
    bytes_of: impl Fn(&T) -> usize,
) -> Vec<(PackGrouping, Vec<T>)> {
    let mut blocks = Vec::new();
    let mut open_blocks =
        [PackGrouping::Open, PackGrouping::Closed].map(|grouping| (grouping, Vec::new(), 0));
    for members in clusters {
        let (grouping, block, bytes) = &mut open_blocks[usize::from(members.len() >= CLOSED_MEMBERS_MIN)];
        for part in members.chunks(members.len().div_ceil(members.len().div_ceil(MEMBERS_MAX))) {
            for (at, member) in part.iter().enumerate() {
                let is_full = at == 0 && *bytes >= BLOCK_MIN_BYTES
                    || *bytes + bytes_of(member) > limits::BLOCK_TARGET_MAX_BYTES;
                if is_full {
                    blocks.push((*grouping, std::mem::take(block)));
                    *bytes = 0;
                }
                block.push(*member);
                *bytes += bytes_of(member);
            }
        }
    }
    blocks.extend(open_blocks.map(|(grouping, block, _)| (grouping, block)));
    blocks.retain(|(_, block)| !block.is_empty());
    blocks
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn noise(seed: u8) -> Vec<u8> {
        let mut bytes = vec![0; 20_000];
        blake3::Hasher::new().update(&[seed]).finalize_xof().fill(&mut bytes);
        bytes
    }

    #[test]
    fn shifted_and_edited_versions_meet_and_strangers_do_not() {
        let mut clusters = Clusterer::default();
        for version in 0..5 {
            for seed in 0..50 {
                let mut chunk = noise(seed).split_off(version * 101);
                chunk.iter_mut().step_by(997).for_each(|byte| *byte = 0);
                chunk.resize(30_000, 0);
                assert_eq!(clusters.add(&Sketch::of(&chunk)).root, u32::from(seed));
            }
        }
        assert_eq!(clusters.add(&Sketch::of(b"short")).root, 250);
    }

    proptest! {
        #[test]
        fn each_member_is_in_one_block_of_a_legal_size(
            clusters in prop::collection::vec(prop::collection::vec(1..limits::CHUNK_MAX_BYTES, 1..40), 0..9)
        ) {
            let blocks = split_into_blocks(clusters.iter().map(Vec::as_slice), |bytes| *bytes);
            for (_, block) in &blocks {
                prop_assert!(block.len() == 1 || block.iter().sum::<usize>() <= limits::BLOCK_TARGET_MAX_BYTES);
            }
            let mut placed: Vec<usize> = blocks.into_iter().flat_map(|(_, block)| block).collect();
            let mut given = clusters.concat();
            placed.sort_unstable();
            given.sort_unstable();
            prop_assert_eq!(placed, given);
        }
    }
}
