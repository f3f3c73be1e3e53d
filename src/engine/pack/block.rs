//! Compresses a block of chunks, and verifies that the frame decompresses to them before it is stored.
//!
//! Parity cannot repair data that bad memory or a faulty compressor corrupted before the parity was computed. So each
//! frame is decompressed at once. Hashing its chunks a second time would cost too much (benches/README.md). Instead,
//! each chunk gets a 64-bit checksum *before* its id is computed, and the id is folded into it: whatever changes the
//! chunk or its id from then on changes the sum. An incompressible block is framed without copying, and verified in
//! place.

use twox_hash::XxHash3_64;

use crate::base::ids::ChunkId;
use crate::compress::{CompressError, Compressor, Decompressor, raw};

/// A chunk's id, length and checksum, kept until its block is verified.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ChecksummedChunk {
    pub id: ChunkId,
    pub len: u32,
    checksum: u64,
}

impl ChecksummedChunk {
    pub(crate) fn of(plain: &[u8], id_of: impl FnOnce(&[u8]) -> ChunkId) -> Self {
        let sum = XxHash3_64::oneshot(plain);
        let id = id_of(plain);
        let words = id.0.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word));
        Self {
            id,
            len: plain.len() as u32,
            checksum: words.fold(sum, |sum, word| sum.rotate_left(13) ^ word),
        }
    }

    /// Fails unless the chunk still has the `id` that it had when it was read.
    pub(crate) fn expect_id(self, id: &ChunkId) -> Result<Self, CompressError> {
        if self.id == *id { Ok(self) } else { Err(CompressError::RoundTripMismatch) }
    }
}

/// Compresses and verifies blocks; one per thread.
pub(crate) struct BlockCompressor {
    compressor: Compressor,
    decompressor: Decompressor,
}

impl BlockCompressor {
    pub(crate) fn new(level: i32) -> Result<Self, CompressError> {
        Ok(Self { compressor: Compressor::new(level)?, decompressor: Decompressor::new()? })
    }

    /// See [`Compressor::for_versions`].
    pub(crate) fn for_versions() -> Result<Self, CompressError> {
        Ok(Self { compressor: Compressor::for_versions()?, decompressor: Decompressor::new()? })
    }

    /// Appends the block `plain` to `out` as one frame, and returns the rows of its `chunks`. The frame is
    /// decompressed over `plain`, which takes no further memory.
    pub(crate) fn compress(
        &mut self,
        plain: &mut [u8],
        chunks: &[ChecksummedChunk],
        out: &mut Vec<u8>,
    ) -> Result<Vec<(ChunkId, u32)>, CompressError> {
        let start = out.len();
        self.compressor.compress(plain, out)?;
        self.verify(&out[start..], plain, chunks).ok_or(CompressError::RoundTripMismatch)
    }

    /// Like [`Self::compress`], but does not copy an incompressible block. The scratch buffer may be overwritten.
    pub(crate) fn frame<'a>(
        &mut self,
        plain: &'a mut [u8],
        chunks: &[ChecksummedChunk],
        buffer: &'a mut Vec<u8>,
    ) -> Result<BlockFrame<'a>, CompressError> {
        buffer.clear();
        let (rows, parts) = if self.compressor.try_compress(plain, buffer)? {
            (self.verify(buffer, plain, chunks), vec![&buffer[..]])
        } else {
            (verified_rows(plain, chunks), raw::frame_parts(plain, buffer))
        };
        Ok(BlockFrame { parts, rows: rows.ok_or(CompressError::RoundTripMismatch)? })
    }

    fn verify(
        &mut self,
        frame: &[u8],
        buffer: &mut [u8],
        chunks: &[ChecksummedChunk],
    ) -> Option<Vec<(ChunkId, u32)>> {
        verified_rows(self.decompressor.decompress_to_slice(frame, buffer).ok()?, chunks)
    }
}

/// A block, ready to be sealed.
pub(crate) struct BlockFrame<'a> {
    /// The frame is the concatenation of these slices.
    pub parts: Vec<&'a [u8]>,
    /// Its chunks, in order.
    pub rows: Vec<(ChunkId, u32)>,
}

impl BlockFrame<'_> {
    pub(crate) fn byte_len(&self) -> usize {
        self.parts.iter().map(|part| part.len()).sum()
    }
}

/// `None` unless `block` consists of `chunks`.
fn verified_rows(mut block: &[u8], chunks: &[ChecksummedChunk]) -> Option<Vec<(ChunkId, u32)>> {
    let mut rows = Vec::with_capacity(chunks.len());
    for chunk in chunks {
        let actual = ChecksummedChunk::of(block.split_off(..chunk.len as usize)?, |_| chunk.id);
        rows.push((actual.checksum == chunk.checksum).then_some((actual.id, actual.len))?);
    }
    block.is_empty().then_some(rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block() -> (Vec<u8>, Vec<ChecksummedChunk>) {
        let plain: Vec<u8> =
            (0..400).flat_map(|line: u32| format!("line {}\n", line * line).into_bytes()).collect();
        let id_of = |chunk: &[u8]| ChunkId(*blake3::hash(chunk).as_bytes());
        let chunks = plain.chunks(1000).map(|chunk| ChecksummedChunk::of(chunk, id_of)).collect();
        (plain, chunks)
    }

    #[test]
    fn a_bit_that_flips_in_a_waiting_chunk_or_in_its_row_stops_the_block() {
        let mut compressor = BlockCompressor::new(3).unwrap();
        let mut is_refused = |harm: &dyn Fn(&mut [u8], &mut ChecksummedChunk)| {
            let (mut plain, mut chunks) = block();
            harm(&mut plain, &mut chunks[2]);
            matches!(
                compressor.compress(&mut plain, &chunks, &mut Vec::new()),
                Err(CompressError::RoundTripMismatch)
            )
        };
        assert!(!is_refused(&|_, _| ()));
        assert!((0..block().0.len()).all(|at| is_refused(&|plain, _| plain[at] ^= 1 << (at % 8))));
        assert!((0..256).all(|bit| is_refused(&|_, chunk| chunk.id.0[bit / 8] ^= 1 << (bit % 8))));
        assert!((0..32).all(|bit| is_refused(&|_, chunk| chunk.len ^= 1 << bit)));
    }

    #[test]
    fn a_block_that_does_not_shrink_is_checked_and_not_copied() {
        let (mut plain, mut buffer) = (vec![0; 300_000], Vec::new());
        blake3::Hasher::new().finalize_xof().fill(&mut plain);
        let chunks: Vec<ChecksummedChunk> =
            plain.chunks(70_000).map(|chunk| ChecksummedChunk::of(chunk, |_| ChunkId([1; 32]))).collect();
        let mut compressor = BlockCompressor::new(3).unwrap();
        let frame = compressor.frame(&mut plain, &chunks, &mut buffer).unwrap().parts.concat();
        assert!(zstd::bulk::decompress(&frame, plain.len()).unwrap() == plain && buffer.len() < 100);
        for at in (0..plain.len()).step_by(9_999) {
            plain[at] ^= 1;
            assert!(
                matches!(
                    compressor.frame(&mut plain, &chunks, &mut buffer),
                    Err(CompressError::RoundTripMismatch)
                ),
                "{at}"
            );
            plain[at] ^= 1;
        }
    }

    #[test]
    fn a_faulty_frame_passes_only_if_a_reader_gets_the_same_bytes_from_it() {
        let ((plain, chunks), mut frame) = (block(), Vec::new());
        let mut compressor = BlockCompressor::new(3).unwrap();
        compressor.compress(&mut plain.clone(), &chunks, &mut frame).unwrap();
        for bit in 0..frame.len() * 8 {
            let mut faulty = frame.clone();
            faulty[bit / 8] ^= 1 << (bit % 8);
            let is_right = zstd::bulk::decompress(&faulty, plain.len()).is_ok_and(|read| read == plain);
            assert_eq!(
                compressor.verify(&faulty, &mut plain.clone(), &chunks).is_some(),
                is_right,
                "bit {bit}"
            );
        }
    }
}
