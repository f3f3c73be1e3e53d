//! All locations of all chunks, for garbage collection.
//!
//! A look-up needs only one location. Garbage collection needs all of them to decide which packs can be
//! deleted. It stores its marks as one bit per row, because there may be hundreds of millions of chunks.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::base::ids::ChunkId;
use crate::index::rows::ChunkLocation;
use crate::index::run::{BrokenRun, IndexRun};
use crate::index::trust::Publisher;

/// The runs of an index at one moment, with their rows numbered consecutively.
#[derive(Debug, Default)]
pub(crate) struct LocationTable {
    /// Each run, with the number of its first row.
    runs: Vec<(usize, Arc<IndexRun>)>,
    row_count: usize,
}

impl LocationTable {
    pub(super) fn new(runs: Vec<Arc<IndexRun>>) -> Self {
        let mut row_count = 0;
        let numbered = runs.into_iter().map(|run| {
            let first = row_count;
            row_count += run.chunk_count;
            (first, run)
        });
        Self { runs: numbered.collect(), row_count }
    }

    /// Visits every row. An error means that the cache was damaged in the meantime: try again later.
    pub(crate) fn for_each(
        &self,
        visit: &mut dyn FnMut(usize, &ChunkId, &ChunkLocation),
    ) -> Result<(), BrokenRun> {
        for (first_row, run) in &self.runs {
            for (index, row) in run.rows().enumerate() {
                let row = row?;
                if let Some(location) = run.location(&row) {
                    visit(first_row + index, &row.id, &location);
                }
            }
        }
        Ok(())
    }

    pub(crate) fn row_count(&self) -> usize {
        self.row_count
    }

    /// Collects the locations of `id` in `found`, always in the same order.
    pub(crate) fn find(&self, id: &ChunkId, found: &mut Vec<LocatedRow>) -> Result<(), BrokenRun> {
        found.clear();
        for (first_row, run) in &self.runs {
            run.find_row(id, &mut |row, publisher, location| {
                found.push(LocatedRow {
                    row: first_row + row,
                    publisher: publisher.copied(),
                    location: *location,
                });
                false
            })?;
        }
        Ok(())
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct LocatedRow {
    pub row: usize,
    /// The key that published the pack; `None` if only the pack's own directory describes it.
    pub publisher: Option<Publisher>,
    pub location: ChunkLocation,
}

/// One bit per row, which several threads may set.
#[derive(Debug, Default)]
pub(crate) struct AtomicBitSet(Vec<AtomicU64>);

impl AtomicBitSet {
    /// `len` bits, all clear.
    pub(crate) fn new(len: usize) -> Self {
        Self((0..len.div_ceil(64)).map(|_| AtomicU64::new(0)).collect())
    }

    /// The bits as they are now.
    pub(crate) fn copy(&self) -> Self {
        Self(self.0.iter().map(|word| AtomicU64::new(word.load(Ordering::Relaxed))).collect())
    }

    pub(crate) fn is_set(&self, index: usize) -> bool {
        self.0[index / 64].load(Ordering::Relaxed) & (1 << (index % 64)) != 0
    }

    /// Sets a bit; returns true if it was clear. If several threads set it, only one gets true.
    pub(crate) fn set(&self, index: usize) -> bool {
        let bit = 1 << (index % 64);
        self.0[index / 64].fetch_or(bit, Ordering::Relaxed) & bit == 0
    }
}

#[cfg(test)]
mod tests {
    use super::AtomicBitSet;

    #[test]
    fn a_bit_is_new_once() {
        let bits = AtomicBitSet::new(130);
        for at in [0, 63, 64, 129] {
            assert!(!bits.is_set(at) && bits.set(at) && !bits.set(at) && bits.is_set(at), "{at}");
        }
        assert!(!bits.is_set(1));
    }
}
