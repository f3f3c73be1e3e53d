//! Padmé padding (Nikitin et al., "Reducing Metadata Leakage from Encrypted Files", PETS 2019).
//!
//! A padded length leaks at most O(log log n) bits of the true length. The overhead is at most 12 %, and 3 %
//! for packs.

/// Magic number of the skippable frame that holds padding (and a pack's trailer).
const PADDING_MAGIC: u32 = 0x184D_2A5D;
/// Size of a skippable frame's header.
const SKIPPABLE_HEADER_BYTES: usize = 8;

pub fn padded_len(len: u64) -> u64 {
    if len < 2 {
        return len;
    }
    let exponent = u64::from(len.ilog2());
    let last_bits = exponent - (u64::from(exponent.ilog2()) + 1).min(exponent);
    let mask = (1u64 << last_bits) - 1;
    len.saturating_add(mask) & !mask
}

/// The zeros that [`pad_after`] puts between `len` bytes and a trailer.
pub(crate) fn padding_bytes(len: u64, trailer_bytes: usize) -> u64 {
    let min_len = len + (SKIPPABLE_HEADER_BYTES + trailer_bytes) as u64;
    padded_len(min_len) - min_len
}

/// Appends a skippable frame that ends in `trailer` and brings `plain` to a Padmé length.
pub(crate) fn pad_with_trailer(plain: &mut Vec<u8>, trailer: &[u8]) {
    pad_after(plain.len() as u64, plain, trailer);
}

/// Like [`pad_with_trailer`], for a plaintext of `len` bytes of which `out` has only the end.
pub(crate) fn pad_after(len: u64, out: &mut Vec<u8>, trailer: &[u8]) {
    let zeros = padding_bytes(len, trailer.len()) as usize;
    out.extend_from_slice(&PADDING_MAGIC.to_le_bytes());
    out.extend_from_slice(&((zeros + trailer.len()) as u32).to_le_bytes());
    out.resize(out.len() + zeros, 0);
    out.extend_from_slice(trailer);
}

#[cfg(test)]
mod tests {
    use super::padded_len;

    #[test]
    fn padding_is_bounded_and_leaves_few_lengths() {
        for len in [2u64, 9, 100, 1 << 10, 12_345, (1 << 20) + 1, (32 << 20) + 77_777, 1 << 40] {
            let padded = padded_len(len);
            assert!(padded >= len && padded as f64 <= len as f64 * 1.12 + 1.0, "{len} to {padded}");
            assert_eq!(padded_len(padded), padded);
        }
        let lengths: std::collections::HashSet<u64> = (1 << 20..2 << 20).map(padded_len).collect();
        assert!(lengths.len() <= 64, "{}", lengths.len());
    }
}
