//! Seals an object while it is written, so that the whole object is never held in memory.
//!
//! Several threads may feed one object. Only taking a [`PieceBatch`] needs the sealer: that assigns the numbers of its
//! pieces, and so its offset. Batches can then be encrypted and written in any order.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::crypto::error::CryptoError;
use crate::crypto::header;
use crate::crypto::payload::{PIECE_LEN, PayloadKey, SEALED_PIECE_LEN};
use crate::crypto::sealed::X25519_HEADER_LEN;
use crate::crypto::x25519::Recipient;

/// Encrypted bytes that are written at once: few enough to stay in the processor's cache.
const WRITE_BYTES: usize = 4 * SEALED_PIECE_LEN;

pub(crate) struct StreamSealer {
    key: Arc<PayloadKey>,
    /// Written with the first non-empty batch.
    header: Vec<u8>,
    /// Plaintext that is not yet in a batch. Even a full piece waits here, because it may be the last.
    pending: Vec<u8>,
    piece_count: u64,
}

/// Whole pieces of an object, not yet encrypted.
#[must_use = "an object is complete only once all its batches are written"]
pub(crate) struct PieceBatch<'a> {
    key: Arc<PayloadKey>,
    header: Vec<u8>,
    piece_numbers: std::ops::Range<u64>,
    /// The plaintext is `head`, which is at most one piece, and then the parts of `body`.
    head: Vec<u8>,
    body: VecDeque<&'a [u8]>,
    ends_object: bool,
}

impl StreamSealer {
    pub(crate) fn create(recipient: &Recipient) -> Result<Self, CryptoError> {
        let mut header = Vec::new();
        let key = Arc::new(header::write_x25519(recipient, &mut header)?);
        Ok(Self { key, header, pending: Vec::new(), piece_count: 0 })
    }

    /// Appends `parts`, and returns the pieces that are complete now.
    pub(crate) fn push<'a>(&mut self, parts: &[&'a [u8]]) -> PieceBatch<'a> {
        let len: usize = parts.iter().map(|part| part.len()).sum();
        let complete_pieces = (self.pending.len() + len).saturating_sub(1) / PIECE_LEN;
        let mut room_bytes = (complete_pieces * PIECE_LEN).saturating_sub(self.pending.len());
        let mut batch = self.take_batch(complete_pieces, VecDeque::new(), false);
        for part in parts {
            let (for_batch, remainder) = part.split_at(room_bytes.min(part.len()));
            room_bytes -= for_batch.len();
            batch.body.push_back(for_batch);
            self.pending.extend_from_slice(remainder);
        }
        batch
    }

    /// Ends the object with `plain`.
    pub(crate) fn finish(mut self, plain: &[u8]) -> PieceBatch<'_> {
        let count = (self.pending.len() + plain.len()).div_ceil(PIECE_LEN).max(1);
        self.take_batch(count, [plain].into(), true)
    }

    fn take_batch<'a>(
        &mut self,
        count: usize,
        body: VecDeque<&'a [u8]>,
        ends_object: bool,
    ) -> PieceBatch<'a> {
        let piece_numbers = self.piece_count..self.piece_count + count as u64;
        self.piece_count = piece_numbers.end;
        let take = |bytes: &mut Vec<u8>| if count > 0 { std::mem::take(bytes) } else { Vec::new() };
        let (header, head) = (take(&mut self.header), take(&mut self.pending));
        PieceBatch { key: Arc::clone(&self.key), header, piece_numbers, head, body, ends_object }
    }
}

impl PieceBatch<'_> {
    /// Encrypts the pieces in `buffer`, and passes them to `write` with their offset in the object.
    pub(crate) fn write<E>(
        self,
        buffer: &mut Vec<u8>,
        mut write: impl FnMut(u64, &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let Self { key, header, piece_numbers, mut head, mut body, ends_object } = self;
        let mut offset =
            (X25519_HEADER_LEN - header.len()) as u64 + piece_numbers.start * SEALED_PIECE_LEN as u64;
        buffer.clear();
        buffer.extend_from_slice(&header);
        for number in piece_numbers.clone() {
            let (start, is_final) = (buffer.len(), number + 1 == piece_numbers.end);
            buffer.append(&mut head);
            while let Some(part) = body.pop_front() {
                let (for_piece, remainder) = part.split_at(part.len().min(start + PIECE_LEN - buffer.len()));
                buffer.extend_from_slice(for_piece);
                if !remainder.is_empty() {
                    body.push_front(remainder);
                    break;
                }
            }
            let tag = key.seal_piece(number, is_final && ends_object, &mut buffer[start..]);
            buffer.extend_from_slice(tag.as_ref());
            if is_final || buffer.len() >= WRITE_BYTES {
                write(offset, buffer)?;
                offset += buffer.len() as u64;
                buffer.clear();
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use proptest::prelude::*;

    use super::*;
    use crate::crypto::sealed::sealed_len;
    use crate::crypto::x25519::Identity;

    fn lengths() -> impl Strategy<Value = usize> {
        let near_a_piece =
            (0..4usize, 0..3usize).prop_map(|(n, off)| (n * PIECE_LEN + off).saturating_sub(1));
        prop_oneof![near_a_piece, 0..400_000usize]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(100 / testutils::soak::stride(5) as u32))]

        #[test]
        fn the_age_library_reads_portions_that_were_written_backwards(
            lengths in prop::collection::vec(lengths(), 1..6),
        ) {
            let identity = Identity::generate();
            let plain: Vec<u8> = (0..lengths.iter().sum()).map(|at: usize| (at % 251) as u8).collect();
            let (mut sealer, mut rest) = (StreamSealer::create(&identity.to_recipient()).unwrap(), &plain[..]);
            let parts = |len: &usize| Vec::from_iter(rest.split_off(..*len).unwrap().chunks(lengths[0].max(1000)));
            let mut portions: Vec<PieceBatch<'_>> = lengths[1..].iter().map(parts).map(|parts| sealer.push(&parts)).collect();
            portions.push(sealer.finish(rest));
            let (mut object, mut written) = (vec![0; sealed_len(plain.len())], 0);
            for batch in portions.into_iter().rev() {
                let put = |offset: u64, bytes: &[u8]| {
                    object[offset as usize..][..bytes.len()].copy_from_slice(bytes);
                    written += bytes.len();
                    Ok::<_, ()>(())
                };
                batch.write(&mut Vec::new(), put).unwrap();
            }
            prop_assert_eq!(written, object.len());
            let (decryptor, mut opened) = (age::Decryptor::new(&object[..]).unwrap(), Vec::new());
            let mut reader = decryptor.decrypt(std::iter::once(&identity.0 as _)).unwrap();
            reader.read_to_end(&mut opened).unwrap();
            prop_assert!(opened == plain);
        }
    }
}
