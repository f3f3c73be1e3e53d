//! The inner loops of Reed-Solomon coding over GF(2^16), with AVX2.
//!
//! A lane holds 32 numbers: first their low bytes, then their high bytes.

use std::arch::x86_64::{
    __m256i, _mm256_and_si256, _mm256_set1_epi8, _mm256_shuffle_epi8, _mm256_srli_epi64, _mm256_xor_si256,
};
use std::mem::transmute;

pub(crate) type GaloisLane = [u8; 64];

/// A factor's products with each value of each of a number's four nibbles: their low bytes, and their high bytes.
pub(crate) type ProductTables = [[[u8; 16]; 4]; 2];

/// Proof that the processor has AVX2.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Avx2(());

impl Avx2 {
    pub(crate) fn detect() -> Option<Self> {
        is_x86_feature_detected!("avx2").then_some(Self(()))
    }

    /// Adds `lower` to `upper`, and the product of `upper` to `lower`: in this order if `IS_INVERSE`, or else in the other.
    pub(crate) fn butterflies<const IS_INVERSE: bool>(
        self,
        lower: &mut [GaloisLane],
        upper: &mut [GaloisLane],
        factor: &ProductTables,
    ) {
        // SAFETY: the processor has AVX2.
        unsafe { butterflies::<IS_INVERSE>(lower, upper, factor) }
    }

    pub(crate) fn add(self, total: &mut [GaloisLane], addend: &[GaloisLane]) {
        // SAFETY: the processor has AVX2.
        unsafe { add(total, addend) }
    }
}

type Halves = [__m256i; 2];

fn load(lane: GaloisLane) -> Halves {
    // SAFETY: both types are 64 bytes, which may have any values.
    unsafe { transmute(lane) }
}

fn store(halves: Halves) -> GaloisLane {
    // SAFETY: both types are 64 bytes, which may have any values.
    unsafe { transmute(halves) }
}

#[target_feature(enable = "avx2")]
fn sum(left: Halves, right: Halves) -> Halves {
    [_mm256_xor_si256(left[0], right[0]), _mm256_xor_si256(left[1], right[1])]
}

#[target_feature(enable = "avx2")]
fn add(total: &mut [GaloisLane], addend: &[GaloisLane]) {
    for (total, more) in total.iter_mut().zip(addend) {
        *total = store(sum(load(*total), load(*more)));
    }
}

#[target_feature(enable = "avx2")]
fn butterflies<const IS_INVERSE: bool>(
    lower: &mut [GaloisLane],
    upper: &mut [GaloisLane],
    factor: &ProductTables,
) {
    // A shuffle looks up in each half of a register by itself, so each table is there twice.
    let tables: [Halves; 4] = std::array::from_fn(|nibble| {
        let mut lane = [0; 64];
        for (quarter, table) in lane.as_chunks_mut().0.iter_mut().enumerate() {
            *table = factor[quarter / 2][nibble];
        }
        load(lane)
    });
    let product = |[low, high]: Halves| {
        let look_up = |nibble: usize, bytes: __m256i| {
            let values = _mm256_and_si256(bytes, _mm256_set1_epi8(0x0f));
            [_mm256_shuffle_epi8(tables[nibble][0], values), _mm256_shuffle_epi8(tables[nibble][1], values)]
        };
        let low_product = sum(look_up(0, low), look_up(1, _mm256_srli_epi64::<4>(low)));
        sum(low_product, sum(look_up(2, high), look_up(3, _mm256_srli_epi64::<4>(high))))
    };
    for (lower, upper) in lower.iter_mut().zip(upper) {
        let (mut lower_halves, mut upper_halves) = (load(*lower), load(*upper));
        if IS_INVERSE {
            upper_halves = sum(upper_halves, lower_halves);
            lower_halves = sum(lower_halves, product(upper_halves));
        } else {
            lower_halves = sum(lower_halves, product(upper_halves));
            upper_halves = sum(upper_halves, lower_halves);
        }
        (*lower, *upper) = (store(lower_halves), store(upper_halves));
    }
}
