//! Counts distinct chunks in bounded memory: exactly while they fit, and by a sample beyond that.
//!
//! The method is Wegman's adaptive sampling (Flajolet, "On adaptive sampling", Computing 43, 1990): when the
//! table is full, only ids with one more zero bit are kept. Ids are keyed hashes, so their bits are evenly
//! distributed. With 2 to 4 million ids kept, the standard error is below 0.1 %.

use std::collections::HashMap;

use crate::base::ids::ChunkId;
use crate::index::rows::{ChunkLocation, filter_key};

/// Maximum number of ids kept, which takes about 100 MB.
const SAMPLE_MAX: usize = 4 << 20;

#[derive(Debug, Default)]
pub(crate) struct DistinctCounter {
    sample: HashMap<u64, (u32, u32)>,
    sampling_level: u32,
    max_sample_len: usize,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DistinctTotals {
    pub chunks: u64,
    pub raw_bytes: u64,
    /// The chunks' share of the compressed frames.
    pub stored_bytes: u64,
    /// True if the numbers come from a sample.
    pub is_estimate: bool,
}

impl DistinctCounter {
    pub(crate) fn new() -> Self {
        Self { sample: HashMap::new(), sampling_level: 0, max_sample_len: SAMPLE_MAX }
    }

    /// Counts a chunk, ignoring duplicates.
    pub(crate) fn add(&mut self, id: &ChunkId, location: &ChunkLocation) {
        let key = filter_key(&id.0);
        if key.trailing_zeros() < self.sampling_level {
            return;
        }
        // The cast is safe: a chunk lies within its block, so its share is at most the frame length.
        self.sample.insert(key, (location.len, location.stored_share() as u32));
        while self.sample.len() > self.max_sample_len {
            self.sampling_level += 1;
            let level = self.sampling_level;
            self.sample.retain(|key, _| key.trailing_zeros() >= level);
        }
    }

    pub(crate) fn totals(&self) -> DistinctTotals {
        let mut totals = DistinctTotals { is_estimate: self.sampling_level > 0, ..Default::default() };
        let scale =
            |number: u64| number.saturating_mul(1u64.checked_shl(self.sampling_level).unwrap_or(u64::MAX));
        for (raw, stored) in self.sample.values() {
            totals.raw_bytes += u64::from(*raw);
            totals.stored_bytes += u64::from(*stored);
        }
        totals.chunks = scale(self.sample.len() as u64);
        totals.raw_bytes = scale(totals.raw_bytes);
        totals.stored_bytes = scale(totals.stored_bytes);
        totals
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::ids::{ChunkKind, PackName};

    #[test]
    fn counts_are_exact_while_they_fit_and_close_beyond() {
        let place = ChunkLocation {
            pack: PackName([0; 16]),
            kind: ChunkKind::Data,
            pack_len: 1000,
            block_offset: 0,
            frame_len: 50,
            raw_len: 100,
            offset: 0,
            len: 10,
        };
        let id = |n: u64| ChunkId(*blake3::hash(&n.to_le_bytes()).as_bytes());
        for (count, max, slack) in [(1000, 4096, 0.0), (200_000, 4096, 0.08)] {
            let mut distinct = DistinctCounter { max_sample_len: max, ..DistinctCounter::new() };
            (0..count).chain(0..count).for_each(|n| distinct.add(&id(n), &place));
            let totals = distinct.totals();
            let off = (totals.chunks as f64 - count as f64).abs() / count as f64;
            assert!(off <= slack, "{} for {count}", totals.chunks);
            assert_eq!(totals.raw_bytes, totals.chunks * 10);
            assert_eq!(totals.stored_bytes, totals.chunks * 5);
            assert_eq!(totals.is_estimate, slack > 0.0);
        }
    }
}
