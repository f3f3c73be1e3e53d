//! Orders fetches by pack and block, and coalesces them into a few ranged reads. Does no I/O.

use crate::restore::plan::items::Placement;
use crate::sys::spill_vec::SpillVec;

/// A plan's reference to a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct BlockRef {
    pub pack: u32,
    /// Offset of the block's frame in the pack's plaintext.
    pub offset: u32,
    pub frame_len: u32,
    /// Uncompressed size in bytes.
    pub raw_len: u32,
}

impl BlockRef {
    pub(crate) fn end(&self) -> u64 {
        u64::from(self.offset) + u64::from(self.frame_len)
    }
}

/// The placements served by one block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BlockJob {
    pub block: u32,
    /// This job's range in [`FetchSchedule::order`].
    pub order_range: std::ops::Range<usize>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FetchSpan {
    pub pack: u32,
    pub plain_range: std::ops::Range<u64>,
    /// This span's range in [`FetchSchedule::jobs`].
    pub jobs: std::ops::Range<usize>,
}

/// Everything that must be fetched, in order.
#[derive(Debug, Default)]
pub(crate) struct FetchSchedule {
    /// Indices of placements, ordered by block, then file, then offset in the file.
    pub order: SpillVec<u32>,
    /// The blocks, by pack and offset.
    pub jobs: Vec<BlockJob>,
    pub spans: Vec<FetchSpan>,
}

impl FetchSchedule {
    /// Schedules those `placements` for which `is_wanted` is true.
    pub(crate) fn new(
        blocks: &[BlockRef],
        placements: &[Placement],
        is_wanted: impl Fn(usize) -> bool,
        gap_bytes: u64,
        span_max_bytes: u64,
    ) -> Self {
        // A counting sort. The placements are in order of file and offset already, and may be on the disk.
        let wanted_placements = || placements.iter().enumerate().filter(|(at, _)| is_wanted(*at));
        let mut next_slot = vec![0; blocks.len()];
        wanted_placements().for_each(|(_, placement)| next_slot[placement.block as usize] += 1);
        let mut needed: Vec<u32> =
            (0..blocks.len() as u32).filter(|block| next_slot[*block as usize] > 0).collect();
        needed.sort_unstable_by_key(|block| blocks[*block as usize]);
        let (mut jobs, mut order) = (Vec::with_capacity(needed.len()), SpillVec::default());
        for block in needed {
            let count = std::mem::replace(&mut next_slot[block as usize], order.len());
            jobs.push(BlockJob { block, order_range: order.len()..order.len() + count });
            order.extend(std::iter::repeat_n(0, count));
        }
        for (at, placement) in wanted_placements() {
            order[next_slot[placement.block as usize]] = at as u32;
            next_slot[placement.block as usize] += 1;
        }
        let spans = coalesce(blocks, &jobs, gap_bytes, span_max_bytes);
        Self { order, jobs, spans }
    }

    /// Total bytes of plaintext in all reads.
    pub(crate) fn fetch_bytes(&self) -> u64 {
        self.spans.iter().map(|span| span.plain_range.end - span.plain_range.start).sum()
    }
}

/// Joins neighbouring blocks into one read if the gap is short and the read does not become too large.
fn coalesce(blocks: &[BlockRef], jobs: &[BlockJob], gap_bytes: u64, span_max_bytes: u64) -> Vec<FetchSpan> {
    let mut spans: Vec<FetchSpan> = Vec::new();
    for (number, job) in jobs.iter().enumerate() {
        let block = &blocks[job.block as usize];
        let start = u64::from(block.offset);
        if let Some(span) = spans.last_mut() {
            let end = span.plain_range.end.max(block.end());
            let is_near = start <= span.plain_range.end.saturating_add(gap_bytes);
            if span.pack == block.pack && is_near && end - span.plain_range.start <= span_max_bytes {
                span.plain_range.end = end;
                span.jobs.end = number + 1;
                continue;
            }
        }
        spans.push(FetchSpan { pack: block.pack, plain_range: start..block.end(), jobs: number..number + 1 });
    }
    spans
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A small random generator, so that the property is tested on many shapes and repeats exactly.
    struct Numbers(u64);

    impl Numbers {
        fn below(&mut self, bound: u64) -> u64 {
            self.0 = self.0.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
            (self.0 >> 33) % bound
        }
    }

    fn random_blocks(numbers: &mut Numbers) -> (Vec<BlockRef>, Vec<BlockJob>) {
        let mut blocks = Vec::new();
        for pack in 0..1 + numbers.below(4) as u32 {
            let mut offset = 0u32;
            for _ in 0..numbers.below(40) {
                offset += numbers.below(200_000) as u32;
                let frame_len = 1 + numbers.below(2_000_000) as u32;
                blocks.push(BlockRef { pack, offset, frame_len, raw_len: 1 << 20 });
                offset += frame_len;
            }
        }
        let jobs = (0..blocks.len()).map(|n| BlockJob { block: n as u32, order_range: n..n + 1 }).collect();
        (blocks, jobs)
    }

    #[test]
    fn every_block_is_in_exactly_one_read_and_reads_keep_their_bounds() {
        let mut numbers = Numbers(1);
        for _ in 0..300 {
            let (blocks, jobs) = random_blocks(&mut numbers);
            let gap = numbers.below(100_000);
            let spans = coalesce(&blocks, &jobs, gap, 4 << 20);
            let mut next = 0;
            for span in &spans {
                assert_eq!(span.jobs.start, next);
                next = span.jobs.end;
                let inside: Vec<&BlockRef> =
                    jobs[span.jobs.clone()].iter().map(|job| &blocks[job.block as usize]).collect();
                assert!(inside.iter().all(|block| block.pack == span.pack
                    && u64::from(block.offset) >= span.plain_range.start
                    && block.end() <= span.plain_range.end));
                assert!(inside.len() == 1 || span.plain_range.end - span.plain_range.start <= 4 << 20);
                assert!(inside.windows(2).all(|pair| u64::from(pair[1].offset) <= pair[0].end() + gap));
            }
            assert_eq!(next, jobs.len());
        }
    }

    #[test]
    fn two_reads_that_could_be_one_are_one() {
        let mut numbers = Numbers(2);
        for _ in 0..300 {
            let (blocks, jobs) = random_blocks(&mut numbers);
            for pair in coalesce(&blocks, &jobs, 64 << 10, 4 << 20).windows(2) {
                let first_of_next = &blocks[jobs[pair[1].jobs.start].block as usize];
                let joined = pair[0].plain_range.start..first_of_next.end();
                let apart = pair[0].pack != pair[1].pack
                    || pair[1].plain_range.start > pair[0].plain_range.end + (64 << 10)
                    || joined.end - joined.start > 4 << 20;
                assert!(apart);
            }
        }
    }

    #[test]
    fn blocks_that_a_hostile_index_lets_overlap_are_still_read_whole() {
        let block = |offset, frame_len| BlockRef { pack: 0, offset, frame_len, raw_len: 9 };
        let blocks = [block(0, 100), block(10, 20), block(90, 50)];
        let jobs: Vec<BlockJob> = (0..3).map(|n| BlockJob { block: n, order_range: 0..1 }).collect();
        assert_eq!(
            coalesce(&blocks, &jobs, 0, 1000),
            [FetchSpan { pack: 0, plain_range: 0..140, jobs: 0..3 }]
        );
    }
}
