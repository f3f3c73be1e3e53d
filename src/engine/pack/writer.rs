//! Writes packs: turns frames into one encrypted object, in memory or streamed to a store.

use bytes::Bytes;

use crate::base::budget::MemoryBudget;
use crate::base::buffer_pool;
use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::limits;
use crate::crypto::derive::random_bytes;
use crate::crypto::error::CryptoError;
use crate::crypto::sealed;
use crate::crypto::x25519::Recipient;
use crate::pack::directory::{PackBlock, PackDirectory, PackTrailer, TRAILER_BYTES};
use crate::pack::padding::{pad_after, padding_bytes};
use crate::pack::reader::is_meta_name;

/// A pack that is nearly full ends early if its padding would be at most this fraction of it.
const PADDING_DIVISOR: u64 = 256;

/// What is in a pack so far, without the frames themselves.
#[derive(Debug)]
pub(crate) struct PackLayout {
    directory: PackDirectory,
    frame_bytes: usize,
    chunk_count: usize,
}

impl PackLayout {
    pub(crate) fn new(kind: ChunkKind) -> Self {
        Self { directory: PackDirectory { kind, blocks: Vec::new() }, frame_bytes: 0, chunk_count: 0 }
    }

    /// Adds a block: the length of its zstd frame, and its chunks in order.
    pub(crate) fn push(&mut self, frame_len: usize, chunks: Vec<(ChunkId, u32)>) {
        let raw_len = chunks.iter().map(|(_, len)| len).sum();
        // A pack is finished long before it reaches 4 GiB (see `is_full`), so offsets fit.
        let (offset, frame_len) = (self.frame_bytes as u32, frame_len as u32);
        self.frame_bytes += frame_len as usize;
        self.chunk_count += chunks.len();
        self.directory.blocks.push(PackBlock { offset, frame_len, raw_len, chunks });
    }

    /// Whether a pack that aims for `target_bytes` should end here. Once it reaches three quarters of that size, or
    /// half the maximum number of chunks, it ends as soon as little padding is needed.
    pub(crate) fn is_full(&self, target_bytes: usize) -> bool {
        let directory_bytes = PackDirectory::encoded_len(self.directory.blocks.len(), self.chunk_count);
        let bytes = self.frame_bytes + directory_bytes;
        let needs_little_padding =
            || padding_bytes(bytes as u64, TRAILER_BYTES) <= bytes as u64 / PADDING_DIVISOR;
        let chunks_max = MemoryBudget::current().backup_segment_chunks();
        bytes >= target_bytes
            || self.chunk_count >= chunks_max
            || (bytes >= target_bytes / 4 * 3 || self.chunk_count >= chunks_max / 2) && needs_little_padding()
    }

    /// Total size of the frames added so far.
    pub(crate) fn frame_bytes(&self) -> usize {
        self.frame_bytes
    }

    /// Appends what follows the frames to `out`: the directory, the padding and the trailer.
    pub(crate) fn finish(self, out: &mut Vec<u8>) -> PackDirectory {
        let directory_offset = self.frame_bytes as u64;
        let directory_len = self.directory.encode(out);
        let trailer = PackTrailer { directory_offset, directory_len };
        pad_after(directory_offset + u64::from(directory_len), out, &trailer.encode());
        self.directory
    }
}

/// Collects blocks in memory until there are enough for a pack.
#[derive(Debug)]
pub struct PackWriter {
    plain: Vec<u8>,
    layout: PackLayout,
}

/// An encrypted pack with its name, ready to be stored.
#[derive(Debug)]
pub struct SealedPack {
    /// Random, used once.
    pub name: PackName,
    /// The object's bytes: an age file.
    pub body: Bytes,
    pub directory: PackDirectory,
}

impl PackWriter {
    pub fn create(kind: ChunkKind) -> Self {
        Self { plain: Vec::new(), layout: PackLayout::new(kind) }
    }

    /// Adds a block: its zstd frame, its length before compression, and its chunks in order.
    pub fn push(&mut self, frame: &[u8], raw_len: u32, chunks: Vec<(ChunkId, u32)>) {
        assert_eq!(chunks.iter().map(|(_, len)| u64::from(*len)).sum::<u64>(), u64::from(raw_len));
        if self.plain.capacity() == 0 {
            // Allocate the full size up front: untouched memory costs nothing, and the pack is encrypted in
            // place.
            self.plain = buffer_pool::take(capacity_for(MemoryBudget::current().pack_bytes()));
        }
        self.plain.extend_from_slice(frame);
        self.layout.push(frame.len(), chunks);
    }

    /// See [`PackLayout::is_full`].
    pub(crate) fn is_full(&self, target_bytes: usize) -> bool {
        self.layout.is_full(target_bytes)
    }

    /// Adds the directory and padding, and encrypts the pack for `recipient`.
    pub fn finish(mut self, recipient: &Recipient) -> Result<SealedPack, CryptoError> {
        let directory = self.layout.finish(&mut self.plain);
        let body = buffer_pool::into_bytes(sealed::seal_in_place(recipient, self.plain)?);
        Ok(SealedPack { name: new_name(directory.kind), body, directory })
    }
}

/// Buffer capacity for a pack that aims for `target_bytes`, with its last block and its padding.
pub(crate) fn capacity_for(target_bytes: usize) -> usize {
    target_bytes + target_bytes / 16 + 2 * limits::BLOCK_TARGET_BYTES
}

/// A random name. Its first digit distinguishes packs of trees from packs of contents (`META_PACK_DIGIT`).
pub(crate) fn new_name(kind: ChunkKind) -> PackName {
    loop {
        let name = PackName(random_bytes());
        if is_meta_name(&name) == (kind == ChunkKind::Meta) {
            return name;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::new_name;
    use crate::base::ids::ChunkKind;
    use crate::pack::reader::pack_key;

    #[test]
    fn names_tell_packs_of_trees_from_packs_of_contents() {
        for _ in 0..200 {
            assert!(pack_key(&new_name(ChunkKind::Meta)).starts_with("packs/0"));
            assert!(!pack_key(&new_name(ChunkKind::Data)).starts_with("packs/0"));
        }
    }
}
