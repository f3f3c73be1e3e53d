//! The fixed-size rows of segments and runs: packs, blocks, chunks. All numbers are little-endian.

use std::ops::Range;

use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::limits;

/// Bytes of a pack's row: name 16, kind 1, zero 7, sealed length 8.
pub(crate) const PACK_ROW_BYTES: usize = 32;
/// Bytes of a block's row: pack 4, offset 4, frame length 4, raw length 4.
pub(crate) const BLOCK_ROW_BYTES: usize = 16;
/// Bytes of a chunk's row: id 32, block 4, offset in the block 4, length 4.
pub(crate) const CHUNK_ROW_BYTES: usize = 44;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PackRow {
    pub name: PackName,
    pub kind: ChunkKind,
    /// Bytes of the stored object.
    pub sealed_len: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockRow {
    pub pack: u32,
    /// Offset of the block's frame in the pack's plaintext.
    pub offset: u32,
    pub frame_len: u32,
    /// Bytes of the block's plaintext.
    pub raw_len: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChunkRow {
    pub id: ChunkId,
    pub block: u32,
    pub offset: u32,
    pub len: u32,
}

pub(crate) const ROW_BYTES: usize = 56;

/// A chunk together with its block, as runs store it: one read is enough to locate the chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct IndexRow {
    pub id: ChunkId,
    pub pack: u32,
    /// Offset of the block's frame in the pack's plaintext.
    pub block_offset: u32,
    pub frame_len: u32,
    /// Bytes of the block's plaintext.
    pub raw_len: u32,
    /// Offset of the chunk in the block.
    pub offset: u32,
    pub len: u32,
}

impl IndexRow {
    /// Combines a segment's block row and chunk row.
    pub(crate) fn join(block: &BlockRow, chunk: &ChunkRow) -> Self {
        Self {
            id: chunk.id,
            pack: block.pack,
            block_offset: block.offset,
            frame_len: block.frame_len,
            raw_len: block.raw_len,
            offset: chunk.offset,
            len: chunk.len,
        }
    }

    /// The chunk's location in `pack`; `None` if the offsets and lengths are inconsistent.
    pub(crate) fn location(&self, pack: &PackRow) -> Option<ChunkLocation> {
        let (offset, frame_len, raw_len) = (self.block_offset, self.frame_len, self.raw_len);
        let block = BlockRow { pack: self.pack, offset, frame_len, raw_len };
        ChunkLocation::join(
            pack,
            &block,
            &ChunkRow { id: self.id, block: 0, offset: self.offset, len: self.len },
        )
    }

    pub(crate) fn encode(&self) -> [u8; ROW_BYTES] {
        let mut row = [0; ROW_BYTES];
        let (id, rest) = row.split_at_mut(32);
        id.copy_from_slice(&self.id.0);
        let numbers = [self.pack, self.block_offset, self.frame_len, self.raw_len, self.offset, self.len];
        for (field, number) in rest.as_chunks_mut::<4>().0.iter_mut().zip(numbers) {
            *field = number.to_le_bytes();
        }
        row
    }

    pub(crate) fn decode(row: &[u8; ROW_BYTES]) -> Self {
        let mut id = [0; 32];
        id.copy_from_slice(&row[..32]);
        let read_u32 = |at: usize| u32::from_le_bytes([row[at], row[at + 1], row[at + 2], row[at + 3]]);
        Self {
            id: ChunkId(id),
            pack: read_u32(32),
            block_offset: read_u32(36),
            frame_len: read_u32(40),
            raw_len: read_u32(44),
            offset: read_u32(48),
            len: read_u32(52),
        }
    }
}

/// The location of a chunk, with everything needed to read it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ChunkLocation {
    pub pack: PackName,
    pub kind: ChunkKind,
    pub pack_len: u64,
    /// Offset of the block's frame in the pack's plaintext.
    pub block_offset: u32,
    pub frame_len: u32,
    /// Bytes of the block's plaintext.
    pub raw_len: u32,
    /// Offset of the chunk in the block.
    pub offset: u32,
    pub len: u32,
}

impl PackRow {
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.name.0);
        out.extend_from_slice(&[self.kind.number(), 0, 0, 0, 0, 0, 0, 0]);
        out.extend_from_slice(&self.sealed_len.to_le_bytes());
    }

    /// Decodes a row of exactly [`PACK_ROW_BYTES`]; `None` if it is invalid.
    pub(crate) fn decode(row: &[u8]) -> Option<Self> {
        Some(Self {
            name: PackName(row.get(..16)?.try_into().ok()?),
            kind: ChunkKind::from_number(*row.get(16)?)?,
            sealed_len: u64::from_le_bytes(row.get(24..32)?.try_into().ok()?),
        })
    }
}

impl BlockRow {
    pub fn encode(&self, out: &mut Vec<u8>) {
        for number in [self.pack, self.offset, self.frame_len, self.raw_len] {
            out.extend_from_slice(&number.to_le_bytes());
        }
    }

    /// Decodes a row of exactly [`BLOCK_ROW_BYTES`]; `None` if it is truncated.
    pub(crate) fn decode(row: &[u8]) -> Option<Self> {
        Some(Self {
            pack: read_u32(row, 0)?,
            offset: read_u32(row, 4)?,
            frame_len: read_u32(row, 8)?,
            raw_len: read_u32(row, 12)?,
        })
    }
}

impl ChunkRow {
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.id.0);
        for number in [self.block, self.offset, self.len] {
            out.extend_from_slice(&number.to_le_bytes());
        }
    }

    /// Decodes a row of exactly [`CHUNK_ROW_BYTES`]; `None` if it is truncated.
    pub(crate) fn decode(row: &[u8]) -> Option<Self> {
        Some(Self {
            id: ChunkId(row.get(..32)?.try_into().ok()?),
            block: read_u32(row, 32)?,
            offset: read_u32(row, 36)?,
            len: read_u32(row, 40)?,
        })
    }
}

impl ChunkLocation {
    /// The byte range of the block's compressed frame in the pack's plaintext.
    pub(crate) fn frame(&self) -> Range<u64> {
        let start = u64::from(self.block_offset);
        start..start + u64::from(self.frame_len)
    }

    /// The chunk's share of its block's compressed frame, in bytes.
    pub(crate) fn stored_share(&self) -> u64 {
        u64::from(self.frame_len) * u64::from(self.len) / u64::from(self.raw_len.max(1))
    }

    /// Combines the rows; `None` if they contradict each other or exceed a limit.
    pub(crate) fn join(pack: &PackRow, block: &BlockRow, chunk: &ChunkRow) -> Option<Self> {
        let end = chunk.offset.checked_add(chunk.len)?;
        let fits = end <= block.raw_len
            && block.raw_len as usize <= limits::BLOCK_MAX_BYTES
            && u64::from(block.offset) + u64::from(block.frame_len) <= pack.sealed_len
            && pack.sealed_len <= limits::PACK_MAX_BYTES;
        fits.then_some(Self {
            pack: pack.name,
            kind: pack.kind,
            pack_len: pack.sealed_len,
            block_offset: block.offset,
            frame_len: block.frame_len,
            raw_len: block.raw_len,
            offset: chunk.offset,
            len: chunk.len,
        })
    }
}

/// The key of a chunk id in the filters: its first eight bytes.
pub(crate) fn filter_key(id: &[u8; 32]) -> u64 {
    u64::from_be_bytes([id[0], id[1], id[2], id[3], id[4], id[5], id[6], id[7]])
}

fn read_u32(row: &[u8], offset: usize) -> Option<u32> {
    Some(u32::from_le_bytes(row.get(offset..offset + 4)?.try_into().ok()?))
}
