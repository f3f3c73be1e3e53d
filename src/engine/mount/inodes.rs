//! The table of inodes: what each number that the kernel holds stands for.
//!
//! An inode stays in the table until the kernel forgets it, and takes about 50 bytes, because it only points into a
//! directory. Its number is derived from its path, so it is stable across lookups; the table resolves collisions.
//! Numbers ascend within a directory, because `cp` and others read files in the order of their numbers, and the order
//! of names is that of the packs.

use std::collections::HashMap;

/// The number of the mount point.
const ROOT: u64 = 1;

/// Uniquely identifies an inode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct InodeKey {
    /// The preferred inode number, used unless it is taken.
    pub number: u64,
    fingerprint: u64,
}

impl InodeKey {
    pub(crate) const ROOT: Self = Self { number: ROOT, fingerprint: 0 };

    /// The key of the child `name`.
    pub(crate) fn child(self, name: &[u8]) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.number.to_le_bytes()).update(&self.fingerprint.to_le_bytes()).update(name);
        let hash = hasher.finalize();
        let (words, _) = hash.as_bytes().as_chunks::<8>();
        // The lowest numbers are special, and the highest would be negative as positions in a directory.
        Self { number: (u64::from_le_bytes(words[0]) >> 2) + 16, fingerprint: u64::from_le_bytes(words[1]) }
    }

    /// The key at `index` in the sequence of keys that begins with this one.
    pub(crate) fn offset_by(self, index: u32) -> Self {
        Self { number: self.number + u64::from(index), fingerprint: self.fingerprint ^ u64::from(index) }
    }
}

pub(crate) struct InodeTable<N>(HashMap<u64, InodeSlot<N>>);

struct InodeSlot<N> {
    node: N,
    fingerprint: u64,
    /// How often the kernel was given the number.
    lookup_count: u64,
}

impl<N: Clone> InodeTable<N> {
    pub(crate) fn new(root: N) -> Self {
        Self(HashMap::from([(ROOT, InodeSlot { node: root, fingerprint: 0, lookup_count: 1 })]))
    }

    pub(crate) fn get(&self, number: u64) -> Option<N> {
        self.0.get(&number).map(|slot| slot.node.clone())
    }

    /// The number for `key`, which the kernel is about to be given. `node` is kept if the key is new.
    pub(crate) fn acquire(&mut self, key: InodeKey, node: N) -> u64 {
        let mut number = key.number;
        while self.0.get(&number).is_some_and(|slot| slot.fingerprint != key.fingerprint) {
            number += 1;
        }
        self.0
            .entry(number)
            .or_insert(InodeSlot { node, fingerprint: key.fingerprint, lookup_count: 0 })
            .lookup_count += 1;
        number
    }

    pub(crate) fn forget(&mut self, number: u64, lookups: u64) {
        let Some(slot) = self.0.get_mut(&number).filter(|_| number != ROOT) else { return };
        slot.lookup_count = slot.lookup_count.saturating_sub(lookups);
        if slot.lookup_count == 0 {
            self.0.remove(&number);
            if self.0.len() < self.0.capacity() / 8 {
                self.0.shrink_to_fit();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{InodeKey, InodeTable};

    #[test]
    fn keys_that_ask_for_one_number_get_two_and_are_dropped_when_forgotten() {
        let mut inodes = InodeTable::new("root");
        let (one, other) = (InodeKey { number: 20, fingerprint: 1 }, InodeKey { number: 20, fingerprint: 2 });
        let numbers =
            [inodes.acquire(one, "one"), inodes.acquire(other, "other"), inodes.acquire(one, "again")];
        assert_eq!(numbers, [20, 21, 20]);
        inodes.forget(20, 1);
        assert_eq!((inodes.get(20), inodes.get(21)), (Some("one"), Some("other")));
        [1, 20, 21].into_iter().for_each(|number| inodes.forget(number, 1));
        assert_eq!((inodes.get(1), inodes.0.len()), (Some("root"), 1));
    }
}
