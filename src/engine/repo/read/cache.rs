//! Decompressed blocks that may be needed again.
//!
//! A walk over fresh trees needs each block for a moment only, whereas one over a long history revisits many. So the
//! cache begins small, and grows by each block that is needed again after it was evicted.

use std::collections::{HashMap, HashSet, VecDeque};

use bytes::Bytes;

use crate::base::budget::MemoryBudget;
use crate::base::ids::PackName;

const INITIAL_CAPACITY_BYTES: usize = 5 << 20;
/// Maximum number of evicted blocks whose keys are remembered.
const EVICTED_KEYS_MAX: usize = 1 << 14;

/// A pack, and the offset of a block in it.
pub(super) type BlockCacheKey = (PackName, u32);

#[derive(Default)]
pub(super) struct BlockCache {
    /// Each block, and whether it was used since it last came to the end of `order`.
    blocks: HashMap<BlockCacheKey, (Bytes, bool)>,
    order: VecDeque<BlockCacheKey>,
    bytes: usize,
    evicted_keys: HashSet<BlockCacheKey>,
    grown_bytes: usize,
}

impl BlockCache {
    pub(super) fn get(&mut self, key: &BlockCacheKey) -> Option<Bytes> {
        let (block, was_used) = self.blocks.get_mut(key)?;
        *was_used = true;
        Some(block.clone())
    }

    pub(super) fn insert(&mut self, key: BlockCacheKey, block: Bytes) {
        self.bytes += block.len();
        if self.evicted_keys.remove(&key) {
            self.grown_bytes = self.grown_bytes.saturating_add(block.len());
        }
        match self.blocks.insert(key, (block, true)) {
            Some((old, _)) => self.bytes -= old.len(),
            None => self.order.push_back(key),
        }
        let max_bytes = INITIAL_CAPACITY_BYTES
            .saturating_add(self.grown_bytes)
            .min(MemoryBudget::current().cache_bytes());
        while self.bytes > max_bytes && self.order.len() > 1 {
            self.evict_oldest(&key);
        }
    }

    /// Drops the oldest block, unless it was used or is the `newest`; in that case it moves to the back of the queue.
    fn evict_oldest(&mut self, newest: &BlockCacheKey) {
        let Some(key) = self.order.pop_front() else { return };
        let Some((block, was_used)) = self.blocks.get_mut(&key) else { return };
        if std::mem::take(was_used) || key == *newest {
            return self.order.push_back(key);
        }
        self.bytes -= block.len();
        self.blocks.remove(&key);
        if self.evicted_keys.len() >= EVICTED_KEYS_MAX {
            self.evicted_keys.clear();
        }
        self.evicted_keys.insert(key);
    }
}

impl std::fmt::Debug for BlockCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "BlockCache({} blocks)", self.blocks.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many of the blocks `numbers`, of 1 MiB each, have to be read.
    fn misses(cache: &mut BlockCache, numbers: impl Iterator<Item = u32>) -> usize {
        let block = Bytes::from(vec![0; 1 << 20]);
        let mut is_miss = |number: &u32| {
            let key = (PackName([0; 16]), *number);
            cache.get(&key).is_none().then(|| cache.insert(key, block.clone())).is_some()
        };
        numbers.filter(&mut is_miss).count()
    }

    #[test]
    fn it_stays_small_for_one_pass_and_grows_for_a_walk_that_returns() {
        let mut cache = BlockCache::default();
        assert_eq!(misses(&mut cache, (100..400).flat_map(|number| [number, number])), 300);
        assert!(cache.bytes <= INITIAL_CAPACITY_BYTES);
        assert!(misses(&mut cache, (0..30).cycle().take(3000)) <= 90);
        misses(&mut cache, (0..200).cycle().take(3000));
        assert_eq!(cache.bytes, MemoryBudget::current().cache_bytes());
    }
}
