//! Compresses a block of chunks, and proves that the frame gives them back before it is stored.
//!
//! Parity cannot mend what bad memory or a faulty compressor has spoilt before it was computed. So each frame is
//! decompressed at once. Hashing its chunks a second time would cost too much (benches/README.md). Instead, each
//! chunk gets a 64-bit checksum *before* its id is computed, and the id is folded into it: whatever changes the
//! chunk or its id from then on changes the sum.

use twox_hash::XxHash3_64;

use crate::base::ids::ChunkId;
use crate::compress::{CompressError, Compressor, Decompressor};

/// A chunk on its way into a block.
#[derive(Clone, Copy, Debug)]
pub struct Summed {
    pub id: ChunkId,
    pub len: u32,
    sum: u64,
}

impl Summed {
    pub fn of(plain: &[u8], id_of: impl FnOnce(&[u8]) -> ChunkId) -> Self {
        let sum = XxHash3_64::oneshot(plain);
        let id = id_of(plain);
        let words = id.0.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word));
        Self { id, len: plain.len() as u32, sum: words.fold(sum, |sum, word| sum.rotate_left(13) ^ word) }
    }

    /// Fails unless the chunk still has the `id` that it had when it was read.
    pub fn known_as(self, id: &ChunkId) -> Result<Self, CompressError> {
        if self.id == *id { Ok(self) } else { Err(CompressError::Altered) }
    }
}

/// Each thread has its own.
pub struct BlockCompressor {
    compressor: Compressor,
    decompressor: Decompressor,
}

impl BlockCompressor {
    pub fn new(level: i32) -> Result<Self, CompressError> {
        Ok(Self { compressor: Compressor::new(level)?, decompressor: Decompressor::new()? })
    }

    /// See [`Compressor::for_versions`].
    pub fn for_versions() -> Result<Self, CompressError> {
        Ok(Self { compressor: Compressor::for_versions()?, decompressor: Decompressor::new()? })
    }

    /// Appends the block `plain` to `out` as one frame, and returns the rows of its `chunks`. The frame is
    /// decompressed over `plain`, which takes no further memory.
    pub fn compress(
        &mut self,
        plain: &mut [u8],
        chunks: &[Summed],
        out: &mut Vec<u8>,
    ) -> Result<Vec<(ChunkId, u32)>, CompressError> {
        let start = out.len();
        self.compressor.compress(plain, out)?;
        self.prove(&out[start..], plain, chunks).ok_or(CompressError::Altered)
    }

    fn prove(&mut self, frame: &[u8], room: &mut [u8], chunks: &[Summed]) -> Option<Vec<(ChunkId, u32)>> {
        let mut rest = self.decompressor.decompress_over(frame, room).ok()?;
        let mut rows = Vec::with_capacity(chunks.len());
        for chunk in chunks {
            let found = Summed::of(rest.split_off(..chunk.len as usize)?, |_| chunk.id);
            rows.push((found.sum == chunk.sum).then_some((found.id, found.len))?);
        }
        rest.is_empty().then_some(rows)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block() -> (Vec<u8>, Vec<Summed>) {
        let plain: Vec<u8> =
            (0..400).flat_map(|line: u32| format!("line {}\n", line * line).into_bytes()).collect();
        let id_of = |chunk: &[u8]| ChunkId(*blake3::hash(chunk).as_bytes());
        let chunks = plain.chunks(1000).map(|chunk| Summed::of(chunk, id_of)).collect();
        (plain, chunks)
    }

    #[test]
    fn a_bit_that_flips_in_a_waiting_chunk_or_in_its_row_stops_the_block() {
        let mut compressor = BlockCompressor::new(3).unwrap();
        let mut is_refused = |harm: &dyn Fn(&mut [u8], &mut Summed)| {
            let (mut plain, mut chunks) = block();
            harm(&mut plain, &mut chunks[2]);
            matches!(compressor.compress(&mut plain, &chunks, &mut Vec::new()), Err(CompressError::Altered))
        };
        assert!(!is_refused(&|_, _| ()));
        assert!((0..block().0.len()).all(|at| is_refused(&|plain, _| plain[at] ^= 1 << (at % 8))));
        assert!((0..256).all(|bit| is_refused(&|_, chunk| chunk.id.0[bit / 8] ^= 1 << (bit % 8))));
        assert!((0..32).all(|bit| is_refused(&|_, chunk| chunk.len ^= 1 << bit)));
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
                compressor.prove(&faulty, &mut plain.clone(), &chunks).is_some(),
                is_right,
                "bit {bit}"
            );
        }
    }
}
