//! A pack's directory: the blocks in it, and the chunks in each block.
//!
//! It is part of the pack, so that the pack alone is enough to rebuild its part of the index.

use crate::base::ids::{ChunkId, ChunkKind};
use crate::base::limits;

/// Magic number of the skippable frame that holds the directory.
const DIRECTORY_MAGIC: u32 = 0x184D_2A5C;
/// First bytes of the directory.
const MAGIC: &[u8; 4] = b"LBPD";
/// First bytes of the trailer.
const TRAILER_MAGIC: &[u8; 4] = b"LBPT";
const VERSION: u8 = 1;
/// Size of a skippable frame's header.
const FRAME_HEADER_BYTES: usize = 8;
/// Size of the directory's header, which precedes the block rows.
const HEADER_BYTES: usize = 16;
/// Size of a block row.
const BLOCK_ROW_BYTES: usize = 12;
/// Size of a chunk row.
const CHUNK_ROW_BYTES: usize = 36;
/// Size of the trailer at the end of a pack's plaintext.
pub const TRAILER_BYTES: usize = 24;

/// An invalid directory or trailer.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the pack's directory is damaged: {0}")]
pub struct DirectoryError(pub &'static str);

/// One block: the position of its frame, and its chunks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PackBlock {
    /// Offset of the zstd frame in the pack's plaintext.
    pub offset: u32,
    /// Compressed size in bytes.
    pub frame_len: u32,
    /// Uncompressed size in bytes.
    pub raw_len: u32,
    /// Ids and lengths of the chunks, in order; the lengths add up to `raw_len`.
    pub chunks: Vec<(ChunkId, u32)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PackDirectory {
    pub kind: ChunkKind,
    /// The blocks, in order, without gaps, from offset 0.
    pub blocks: Vec<PackBlock>,
}

impl PackDirectory {
    /// The length of a directory's frame, including its header.
    pub(crate) fn encoded_len(block_count: usize, chunk_count: usize) -> usize {
        FRAME_HEADER_BYTES + HEADER_BYTES + block_count * BLOCK_ROW_BYTES + chunk_count * CHUNK_ROW_BYTES
    }

    /// Appends the directory as a skippable frame; returns its length in bytes, including the header.
    pub fn encode(&self, out: &mut Vec<u8>) -> u32 {
        let start = out.len();
        let chunk_count: usize = self.blocks.iter().map(|block| block.chunks.len()).sum();
        let content_len = Self::encoded_len(self.blocks.len(), chunk_count) - FRAME_HEADER_BYTES;
        out.extend_from_slice(&DIRECTORY_MAGIC.to_le_bytes());
        out.extend_from_slice(&(content_len as u32).to_le_bytes());
        out.extend_from_slice(MAGIC);
        out.extend_from_slice(&[VERSION, self.kind.number(), 0, 0]);
        out.extend_from_slice(&(self.blocks.len() as u32).to_le_bytes());
        out.extend_from_slice(&(chunk_count as u32).to_le_bytes());
        for block in &self.blocks {
            for number in [block.frame_len, block.raw_len, block.chunks.len() as u32] {
                out.extend_from_slice(&number.to_le_bytes());
            }
        }
        for (id, len) in self.blocks.iter().flat_map(|block| &block.chunks) {
            out.extend_from_slice(&id.0);
            out.extend_from_slice(&len.to_le_bytes());
        }
        (out.len() - start) as u32
    }

    /// Decodes a directory from its skippable frame; `frames_bytes` is the frame's offset in the pack.
    pub fn decode(frame: &[u8], frames_bytes: u64) -> Result<Self, DirectoryError> {
        let mut rest = frame;
        let magic = take_u32(&mut rest)?;
        let content_len = take_u32(&mut rest)? as usize;
        if magic != DIRECTORY_MAGIC || content_len != rest.len() || content_len < HEADER_BYTES {
            return Err(DirectoryError("it is not a directory frame"));
        }
        let (header, after) = rest.split_at(8);
        rest = after;
        if &header[..4] != MAGIC || header[4] != VERSION {
            return Err(DirectoryError("its magic number or version is unknown"));
        }
        let kind = ChunkKind::from_number(header[5]).ok_or(DirectoryError("its kind is unknown"))?;
        let block_count = take_u32(&mut rest)? as usize;
        let chunk_count = take_u32(&mut rest)? as usize;
        if block_count > limits::PACK_MAX_BLOCKS || chunk_count > limits::PACK_MAX_CHUNKS {
            return Err(DirectoryError("it lists more entries than a pack may contain"));
        }
        if rest.len() != block_count * BLOCK_ROW_BYTES + chunk_count * CHUNK_ROW_BYTES {
            return Err(DirectoryError("its length does not match its row counts"));
        }
        let (mut block_rows, mut chunk_rows) = rest.split_at(block_count * BLOCK_ROW_BYTES);
        let mut blocks = Vec::with_capacity(block_count);
        let mut offset = 0u64;
        for _ in 0..block_count {
            let block = decode_block(offset, &mut block_rows, &mut chunk_rows)?;
            offset += u64::from(block.frame_len);
            blocks.push(block);
        }
        if offset != frames_bytes || !chunk_rows.is_empty() {
            return Err(DirectoryError("its blocks do not fill the pack"));
        }
        Ok(Self { kind, blocks })
    }
}

fn decode_block(offset: u64, blocks: &mut &[u8], chunks: &mut &[u8]) -> Result<PackBlock, DirectoryError> {
    let offset = u32::try_from(offset).map_err(|_| DirectoryError("a block is out of range"))?;
    let (frame_len, raw_len, count) = (take_u32(blocks)?, take_u32(blocks)?, take_u32(blocks)? as usize);
    if raw_len as usize > limits::BLOCK_MAX_BYTES {
        return Err(DirectoryError("a block exceeds the size limit"));
    }
    if chunks.len() / CHUNK_ROW_BYTES < count {
        return Err(DirectoryError("a block lists more chunks than there are"));
    }
    let mut list = Vec::with_capacity(count);
    let mut total = 0u64;
    for _ in 0..count {
        let (id, after) = chunks.split_at(ChunkId::LEN);
        *chunks = after;
        let len = take_u32(chunks)?;
        total += u64::from(len);
        list.push((ChunkId(id.try_into().map_err(|_| DirectoryError("an id is truncated"))?), len));
    }
    if total != u64::from(raw_len) {
        return Err(DirectoryError("a block's chunks do not fill it"));
    }
    Ok(PackBlock { offset, frame_len, raw_len, chunks: list })
}

/// The last bytes of a pack's plaintext, which locate its directory frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PackTrailer {
    /// Offset of the directory's frame in the pack's plaintext.
    pub directory_offset: u64,
    /// Length of the directory's frame, including its header.
    pub directory_len: u32,
}

impl PackTrailer {
    pub fn encode(&self) -> [u8; TRAILER_BYTES] {
        let mut bytes = [0; TRAILER_BYTES];
        bytes[..4].copy_from_slice(TRAILER_MAGIC);
        bytes[4] = VERSION;
        bytes[8..16].copy_from_slice(&self.directory_offset.to_le_bytes());
        bytes[16..20].copy_from_slice(&self.directory_len.to_le_bytes());
        bytes
    }

    /// Decodes the trailer from the end of a plaintext of `plain_len` bytes.
    pub fn decode(bytes: &[u8; TRAILER_BYTES], plain_len: u64) -> Result<Self, DirectoryError> {
        if &bytes[..4] != TRAILER_MAGIC || bytes[4] != VERSION {
            return Err(DirectoryError("the trailer's magic number or version is unknown"));
        }
        let mut rest = &bytes[8..];
        let (low, high) = (take_u32(&mut rest)?, take_u32(&mut rest)?);
        let trailer = Self {
            directory_offset: u64::from(high) << 32 | u64::from(low),
            directory_len: take_u32(&mut rest)?,
        };
        let end = trailer.directory_offset.checked_add(u64::from(trailer.directory_len));
        if end.is_none_or(|end| end > plain_len) {
            return Err(DirectoryError("the trailer points past the end"));
        }
        if trailer.directory_len as usize > limits::PACK_DIRECTORY_MAX_BYTES {
            return Err(DirectoryError("it exceeds the size limit for a pack directory"));
        }
        Ok(trailer)
    }
}

fn take_u32(bytes: &mut &[u8]) -> Result<u32, DirectoryError> {
    let (number, rest) = bytes.split_first_chunk::<4>().ok_or(DirectoryError("it is truncated"))?;
    *bytes = rest;
    Ok(u32::from_le_bytes(*number))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn directory() -> PackDirectory {
        let chunks = vec![(ChunkId([1; 32]), 10), (ChunkId([2; 32]), 20)];
        PackDirectory {
            kind: ChunkKind::Data,
            blocks: vec![
                PackBlock { offset: 0, frame_len: 15, raw_len: 30, chunks },
                PackBlock { offset: 15, frame_len: 5, raw_len: 7, chunks: vec![(ChunkId([3; 32]), 7)] },
            ],
        }
    }

    #[test]
    fn a_directory_survives_encoding() {
        let mut frame = Vec::new();
        let len = directory().encode(&mut frame);
        assert_eq!(len as usize, frame.len());
        assert_eq!(PackDirectory::decode(&frame, 20).unwrap(), directory());
    }

    #[test]
    fn every_cut_and_every_flipped_count_is_refused_or_harmless() {
        let mut frame = Vec::new();
        directory().encode(&mut frame);
        for len in 0..frame.len() {
            assert!(PackDirectory::decode(&frame[..len], 20).is_err());
        }
        for at in 0..8 + HEADER_BYTES + 2 * BLOCK_ROW_BYTES {
            for bit in 0..8 {
                let mut damaged = frame.clone();
                damaged[at] ^= 1 << bit;
                if let Ok(read) = PackDirectory::decode(&damaged, 20) {
                    assert!((14..16).contains(&at) || at == 13, "byte {at} bit {bit}: {read:?}");
                }
            }
        }
    }

    #[test]
    fn a_trailer_that_points_outside_is_refused() {
        let trailer = PackTrailer { directory_offset: 90, directory_len: 10 };
        assert_eq!(PackTrailer::decode(&trailer.encode(), 100), Ok(trailer));
        assert!(PackTrailer::decode(&trailer.encode(), 99).is_err());
        let far = PackTrailer { directory_offset: u64::MAX, directory_len: 10 };
        assert!(PackTrailer::decode(&far.encode(), 100).is_err());
    }
}
