//! The FFTs that compute a shard group's contribution to the parity.
//!
//! The library's fast engines first build 8 MiB of tables, for all 65,536 factors. A group has a few dozen, so with
//! AVX2 only their tables are made, and the shards are transformed a column at a time, which stays in the cache.

use reed_solomon_simd::engine::{DefaultEngine, Engine as _, ShardsRefMut, utils};

pub(crate) type SimdLane = [u8; 64];

/// Adds the inverse transform of `work`, which is `shard_count` shards, to `accumulator`. `position` follows the last of them.
pub(crate) fn add_inverse(
    accumulator: &mut [SimdLane],
    work: &mut [SimdLane],
    shard_count: usize,
    position: usize,
) {
    #[cfg(target_arch = "x86_64")]
    if let Some(processor) = crate::sys::galois::Avx2::detect() {
        return columns::add_inverse(processor, accumulator, work, shard_count, position);
    }
    DefaultEngine::new().ifft(
        &mut ShardsRefMut::new(shard_count, work.len() / shard_count, work),
        0,
        shard_count,
        shard_count,
        position,
    );
    utils::xor(accumulator, work);
}

/// Turns `accumulator`, which is `shard_count` shards, into the parity.
pub(crate) fn forward(accumulator: &mut [SimdLane], shard_count: usize) {
    #[cfg(target_arch = "x86_64")]
    if let Some(processor) = crate::sys::galois::Avx2::detect() {
        return columns::forward(processor, accumulator, shard_count);
    }
    DefaultEngine::new().fft(
        &mut ShardsRefMut::new(shard_count, accumulator.len() / shard_count, accumulator),
        0,
        shard_count,
        shard_count,
        0,
    );
}

#[cfg(target_arch = "x86_64")]
mod columns {
    use std::ops::Range;

    use reed_solomon_simd::engine::{GF_MODULUS, tables};

    use super::SimdLane;
    use crate::sys::galois::{Avx2, ProductTables};

    /// The width of a column: 4 KiB, which is the smallest shard.
    const COLUMN_LANES: usize = 64;

    pub(crate) fn add_inverse(
        processor: Avx2,
        accumulator: &mut [SimdLane],
        work: &mut [SimdLane],
        shard_count: usize,
        position: usize,
    ) {
        let (factors, width) = (factors(shard_count, position), work.len() / shard_count);
        for column in columns(width) {
            for distance in (0..shard_count.ilog2()).map(|level| 1 << level) {
                butterfly_level::<true>(processor, work, (width, &column), distance, &factors);
            }
            for (total, work) in accumulator.chunks_mut(width).zip(work.chunks(width)) {
                processor.add(&mut total[column.clone()], &work[column.clone()]);
            }
        }
    }

    pub(crate) fn forward(processor: Avx2, accumulator: &mut [SimdLane], shard_count: usize) {
        let (factors, width) = (factors(shard_count, 0), accumulator.len() / shard_count);
        for column in columns(width) {
            for distance in (0..shard_count.ilog2()).rev().map(|level| 1 << level) {
                butterfly_level::<false>(processor, accumulator, (width, &column), distance, &factors);
            }
        }
    }

    fn columns(width: usize) -> impl Iterator<Item = Range<usize>> {
        (0..width).step_by(COLUMN_LANES).map(move |start| start..width.min(start + COLUMN_LANES))
    }

    /// Combines the shards that lie `distance` apart, in one column.
    fn butterfly_level<const IS_INVERSE: bool>(
        processor: Avx2,
        shards: &mut [SimdLane],
        (width, column): (usize, &Range<usize>),
        distance: usize,
        factors: &[ProductTables],
    ) {
        for (number, run) in shards.chunks_mut(2 * distance * width).enumerate() {
            let ((lower, upper), factor) =
                (run.split_at_mut(distance * width), &factors[(2 * number + 1) * distance - 1]);
            for (lower, upper) in lower.chunks_mut(width).zip(upper.chunks_mut(width)) {
                processor.butterflies::<IS_INVERSE>(
                    &mut lower[column.clone()],
                    &mut upper[column.clone()],
                    factor,
                );
            }
        }
    }

    fn factors(shard_count: usize, position: usize) -> Vec<ProductTables> {
        let field = tables::get_exp_log();
        let products = |logarithm: &u16| {
            let mut products = ProductTables::default();
            // The modulus stands for the logarithm of zero.
            for (nibble, value) in (0..64).map(|at| (at / 16, at % 16)).filter(|_| *logarithm != GF_MODULUS) {
                let product = tables::mul((value << (4 * nibble)) as u16, *logarithm, &field.exp, &field.log);
                [products[0][nibble][value], products[1][nibble][value]] = product.to_le_bytes();
            }
            products
        };
        tables::get_skew()[position..][..shard_count - 1].iter().map(products).collect()
    }
}

#[cfg(test)]
mod tests {
    use reed_solomon_simd::engine::Naive;

    use super::*;

    #[test]
    fn both_transforms_give_what_the_library_gives() {
        for (count, width, position) in
            [(1, 64, 1), (2, 64, 2), (16, 128, 496), (16, 100, 16), (128, 64, 32_768)]
        {
            let mut work = vec![[0; 64]; count * width];
            blake3::Hasher::new()
                .update(&position.to_string().into_bytes())
                .finalize_xof()
                .fill(work.as_flattened_mut());
            let (mut expected, mut total) = (work.clone(), vec![[0; 64]; count * width]);
            Naive::new().ifft(&mut ShardsRefMut::new(count, width, &mut expected), 0, count, count, position);
            add_inverse(&mut total, &mut work, count, position);
            assert!(total == expected, "{count} shards before {position}");
            Naive::new().fft(&mut ShardsRefMut::new(count, width, &mut expected), 0, count, count, 0);
            forward(&mut total, count);
            assert!(total == expected, "{count} shards");
        }
    }
}
