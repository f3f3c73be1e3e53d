//! The checksum of a page of a table or an index, as PostgreSQL's `checksum_impl.h` defines it: 32 parallel hashes,
//! each a variant of FNV-1a over every 32nd word.

use crate::repo::wal::control::field;
use crate::repo::wal::name::Lsn;

const LANES: usize = 32;
const PRIME: u32 = 16_777_619;
const SEEDS: [u32; LANES] = [
    0x5B1F_36E9,
    0xB852_5960,
    0x02AB_50AA,
    0x1DE6_6D2A,
    0x79FF_467A,
    0x9BB9_F8A3,
    0x217E_7CD2,
    0x83E1_3D2C,
    0xF8D4_474F,
    0xE39E_B970,
    0x42C6_AE16,
    0x9932_16FA,
    0x7B09_3B5D,
    0x98DA_FF3C,
    0xF718_902A,
    0x0B1C_9CDB,
    0xE58F_764B,
    0x1876_36BC,
    0x5D7B_3BB1,
    0xE73D_E7DE,
    0x92BE_C979,
    0xCCA6_C0B2,
    0x304A_0979,
    0x85AA_43D4,
    0x7831_25BB,
    0x6CA8_EAA2,
    0xE407_EAC6,
    0x4B5C_FC3E,
    0x9FBF_8C76,
    0x15CA_20BE,
    0xF2CA_9FD3,
    0x959B_D756,
];
type LaneWords = [u8; 4 * LANES];

/// True if `page` has the checksum of the block `number` of its relation, or has never been written.
pub fn has_valid_checksum(page: &[u8], number: u32) -> bool {
    let Some((first, rest)) = page.as_chunks::<{ 4 * LANES }>().0.split_first() else { return false };
    // The offset of the end of the free space is 0 only in a new page.
    if first[14..16] == [0, 0] {
        return page.iter().all(|byte| *byte == 0);
    }
    let mut head = *first;
    head[8..10].fill(0);
    let mut sums = SEEDS;
    mix(&mut sums, &[head]);
    mix(&mut sums, rest);
    mix(&mut sums, &[[0; 4 * LANES]; 2]);
    let sum = sums.into_iter().fold(number, |all, one| all ^ one) % 65_535 + 1;
    first[8..10] == (sum as u16).to_le_bytes()
}

fn mix(sums: &mut [u32; LANES], rows: &[LaneWords]) {
    for row in rows {
        for (sum, word) in sums.iter_mut().zip(row.as_chunks::<4>().0) {
            let mixed = *sum ^ u32::from_le_bytes(*word);
            *sum = mixed.wrapping_mul(PRIME) ^ (mixed >> 17);
        }
    }
}

/// The end of the last record that has changed `page`.
pub fn position(page: &[u8]) -> Lsn {
    let half = |at: usize| u64::from(field(page, at).map_or(0, u32::from_le_bytes));
    Lsn(half(0) << 32 | half(4))
}
