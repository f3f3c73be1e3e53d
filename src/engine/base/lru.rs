//! A size-limited cache that evicts the least recently used entry.
//!
//! The largest value does not count against the limit. Otherwise one directory of a million entries, or the chunk list
//! of one disk, would be dropped and read again for every request.

use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;

pub struct Lru<K, V> {
    values: HashMap<K, LruEntry<V>>,
    keys_by_last_use: BTreeMap<u64, K>,
    use_counter: u64,
    total_bytes: u64,
    limit_bytes: u64,
    largest: Option<(K, u64)>,
}

struct LruEntry<V> {
    value: V,
    bytes: u64,
    last_used: u64,
}

impl<K: Copy + Eq + Hash, V: Clone> Lru<K, V> {
    pub fn new(limit_bytes: u64) -> Self {
        Self {
            values: HashMap::new(),
            keys_by_last_use: BTreeMap::new(),
            use_counter: 0,
            total_bytes: 0,
            limit_bytes,
            largest: None,
        }
    }

    pub fn get(&mut self, key: &K) -> Option<V> {
        let entry = self.values.get_mut(key)?;
        if entry.last_used != self.use_counter {
            self.keys_by_last_use.remove(&entry.last_used);
            self.use_counter += 1;
            entry.last_used = self.use_counter;
            self.keys_by_last_use.insert(self.use_counter, *key);
        }
        Some(entry.value.clone())
    }

    pub fn insert(&mut self, key: K, value: V, bytes: u64) {
        self.remove(&key);
        self.use_counter += 1;
        self.keys_by_last_use.insert(self.use_counter, key);
        self.values.insert(key, LruEntry { value, bytes, last_used: self.use_counter });
        self.total_bytes += bytes;
        loop {
            if self.largest.is_none_or(|(_, most)| bytes > most) {
                self.largest = Some((key, bytes));
            }
            let counted_bytes = self.total_bytes - self.largest.map_or(0, |(_, most)| most);
            let oldest = self.keys_by_last_use.values().next().copied();
            let Some(oldest) = oldest.filter(|_| counted_bytes > self.limit_bytes) else { return };
            self.remove(&oldest);
        }
    }

    pub(crate) fn remove(&mut self, key: &K) {
        let Some(entry) = self.values.remove(key) else { return };
        self.keys_by_last_use.remove(&entry.last_used);
        self.total_bytes -= entry.bytes;
        self.largest.take_if(|(heaviest, _)| heaviest == key);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::Lru;

    proptest! {
        #[test]
        fn it_keeps_the_most_recent_values_within_its_limit(
            steps in prop::collection::vec((0..12u8, 1..150u64), 1..80),
        ) {
            let (mut lru, mut recent) = (Lru::new(100), Vec::new());
            for (key, bytes) in steps {
                if lru.get(&key).is_none() {
                    lru.insert(key, bytes, bytes);
                }
                recent.retain(|other| *other != key);
                recent.insert(0, key);
                let value_of = |key: &u8| Some(lru.values.get(key)?.value);
                let entry: Vec<u64> = recent.iter().map_while(value_of).collect();
                prop_assert!(!entry.is_empty() && entry.len() == lru.values.len());
                prop_assert!(entry.iter().sum::<u64>() - entry.iter().max().unwrap() <= 100);
            }
        }
    }
}
