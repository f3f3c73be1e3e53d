//! Pack headers that have been decrypted, each at the cost of a public-key operation.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::base::budget::MemoryBudget;
use crate::base::ids::PackName;

const DEFAULT_CAPACITY: usize = 4096;
/// The memory of one header, including its map entry.
const HEADER_BYTES: usize = 160;

#[derive(Debug)]
pub(super) struct HeaderCache<H>(Mutex<HeaderMap<H>>);

#[derive(Debug)]
struct HeaderMap<H> {
    headers: HashMap<PackName, Arc<H>>,
    capacity: usize,
}

impl<H> HeaderCache<H> {
    pub(super) fn new() -> Self {
        Self(Mutex::new(HeaderMap { headers: HashMap::new(), capacity: DEFAULT_CAPACITY }))
    }

    pub(super) fn get(&self, pack: &PackName) -> Option<Arc<H>> {
        self.locked().headers.get(pack).cloned()
    }

    pub(super) fn insert(&self, pack: PackName, header: &Arc<H>) {
        let mut cache = self.locked();
        if cache.headers.len() >= cache.capacity {
            cache.headers.clear();
        }
        cache.headers.insert(pack, Arc::clone(header));
    }

    pub(super) fn remove(&self, pack: &PackName) {
        self.locked().headers.remove(pack);
    }

    /// Keeps as many headers as memory allows until `read` returns.
    pub(super) fn with_max_capacity(&self, read: impl FnOnce()) {
        self.locked().capacity = MemoryBudget::current().index_bytes() / HEADER_BYTES;
        read();
        let mut cache = self.locked();
        cache.capacity = DEFAULT_CAPACITY;
        if cache.headers.len() > DEFAULT_CAPACITY {
            cache.headers = HashMap::new();
        }
    }

    fn locked(&self) -> MutexGuard<'_, HeaderMap<H>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many headers have to be decrypted in two passes over `count` packs.
    fn misses(cache: &HeaderCache<()>, count: u128) -> usize {
        let packs = (0..count).chain(0..count).map(|number| PackName(number.to_le_bytes()));
        packs
            .filter(|pack| cache.get(pack).is_none().then(|| cache.insert(*pack, &Arc::new(()))).is_some())
            .count()
    }

    #[test]
    fn it_holds_many_packs_only_while_it_is_enlarged() {
        let cache = HeaderCache::new();
        cache.with_max_capacity(|| assert_eq!(misses(&cache, 10_000), 10_000));
        assert_eq!(cache.locked().headers.capacity(), 0);
        assert_eq!(misses(&cache, 10_000), 20_000);
        assert_eq!(misses(&HeaderCache::new(), 4000), 4000);
    }

    #[test]
    fn it_stays_within_the_budget_while_it_is_enlarged() {
        let cache = HeaderCache::new();
        cache.with_max_capacity(|| {
            misses(&cache, 250_000);
            assert!(cache.locked().headers.len() * HEADER_BYTES <= MemoryBudget::current().index_bytes());
        });
    }
}
