//! Chunks that this session has stored or is about to store: the mutable part of the index.
//!
//! Two threads that meet the same new chunk must not both store it, so the first one claims it. A claimed
//! chunk counts as stored, because the commit waits until everything is durable.

use std::collections::HashSet;
use std::sync::{Mutex, PoisonError};

use crate::base::ids::ChunkId;

const SHARD_COUNT: usize = 64;

/// Claimed chunks that are not in a run yet.
#[derive(Debug)]
pub(crate) struct SessionChunks {
    shards: Vec<Mutex<HashSet<ChunkId>>>,
}

impl Default for SessionChunks {
    fn default() -> Self {
        Self { shards: (0..SHARD_COUNT).map(|_| Mutex::default()).collect() }
    }
}

impl SessionChunks {
    /// Claims `id`; returns true if the caller is the first and must store it.
    pub(crate) fn claim(&self, id: &ChunkId) -> bool {
        self.shard(id).insert(*id)
    }

    pub(crate) fn contains(&self, id: &ChunkId) -> bool {
        self.shard(id).contains(id)
    }

    /// Forgets `ids` once they are in a run.
    pub(crate) fn release<'a>(&self, ids: impl IntoIterator<Item = &'a ChunkId>) {
        for id in ids {
            self.shard(id).remove(id);
        }
    }

    fn shard(&self, id: &ChunkId) -> std::sync::MutexGuard<'_, HashSet<ChunkId>> {
        // A panic cannot leave the set half-updated, so a poisoned lock is safe to use.
        self.shards[usize::from(id.0[31]) % SHARD_COUNT].lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_many_threads_exactly_one_claims_a_chunk() {
        let chunks = SessionChunks::default();
        let wins: usize = std::thread::scope(|scope| {
            let threads: Vec<_> = (0..8)
                .map(|_| scope.spawn(|| (0..=255u8).filter(|n| chunks.claim(&ChunkId([*n; 32]))).count()))
                .collect();
            threads.into_iter().map(|thread| thread.join().unwrap()).sum()
        });
        assert_eq!(wins, 256);
        chunks.release(&[ChunkId([7; 32])]);
        assert!(!chunks.contains(&ChunkId([7; 32])) && chunks.claim(&ChunkId([7; 32])));
    }
}
