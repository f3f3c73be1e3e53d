//! Gathers one worker's chunks into blocks, and compresses them.
//!
//! Chunks that were read together are compressed together. The better data shrinks, the larger its blocks
//! become: zstd gains from the longer context, and reading one file still fetches about as much.

use std::sync::atomic::Ordering;

use crate::backup::error::BackupError;
use crate::backup::uploader::PackUploader;
use crate::base::ids::{ChunkId, ChunkKind};
use crate::base::{buffer_pool, limits};
use crate::pack::block::{BlockCompressor, ChecksummedChunk};
use crate::repo::tree::ChunkList;

pub(crate) struct BlockWriter<'s, 'a> {
    pub uploader: &'s PackUploader<'a>,
    compressor: BlockCompressor,
    data: OpenBlock,
    meta: OpenBlock,
    frame: Vec<u8>,
    sealed: Vec<u8>,
}

#[derive(Default)]
struct OpenBlock {
    plain: Vec<u8>,
    chunks: Vec<ChecksummedChunk>,
}

/// The size of the next block of contents, given that the last shrank from `plain_bytes` to `frame_bytes` bytes.
fn next_target_bytes(plain_bytes: usize, frame_bytes: usize) -> usize {
    (plain_bytes.saturating_mul(limits::BLOCK_TARGET_BYTES) / frame_bytes.max(1))
        .clamp(limits::BLOCK_TARGET_BYTES, limits::BLOCK_TARGET_MAX_BYTES)
}

impl<'s, 'a> BlockWriter<'s, 'a> {
    /// Creates a writer for one thread.
    pub(crate) fn new(uploader: &'s PackUploader<'a>) -> Result<Self, BackupError> {
        let compressor = BlockCompressor::new(uploader.level).map_err(BackupError::Compress)?;
        let (data, meta, frame, sealed) = Default::default();
        Ok(Self { uploader, compressor, data, meta, frame, sealed })
    }

    /// Stores `plain` unless the repository has it; returns its id.
    fn put(&mut self, kind: ChunkKind, plain: &[u8]) -> Result<ChunkId, BackupError> {
        assert!(plain.len() <= limits::CHUNK_MAX_BYTES);
        let chunk = self.hash_chunk(kind, plain);
        if self.uploader.claim(&chunk.id, plain.len()) {
            self.append(kind, chunk, plain)?;
        }
        Ok(chunk.id)
    }

    /// Stores `plain`, whose id is known already, unless the repository has it.
    pub(crate) fn put_with_id(
        &mut self,
        kind: ChunkKind,
        id: ChunkId,
        plain: &[u8],
    ) -> Result<(), BackupError> {
        if !self.uploader.claim(&id, plain.len()) {
            return Ok(());
        }
        self.append(kind, self.hash_chunk(kind, plain).expect_id(&id).map_err(BackupError::Compress)?, plain)
    }

    fn hash_chunk(&self, kind: ChunkKind, plain: &[u8]) -> ChecksummedChunk {
        ChecksummedChunk::of(plain, |plain| self.uploader.id_of(kind, plain))
    }

    fn append(&mut self, kind: ChunkKind, chunk: ChecksummedChunk, plain: &[u8]) -> Result<(), BackupError> {
        let (block, target) = match kind {
            ChunkKind::Data => (&mut self.data, self.uploader.block_bytes()),
            // Trees are read one by one, so their blocks stay small.
            ChunkKind::Meta => (&mut self.meta, limits::BLOCK_TARGET_BYTES),
        };
        if block.plain.capacity() == 0 {
            // Preallocate: untouched pages cost nothing, whereas reallocating leaves the old buffer in the heap.
            block.plain =
                Vec::with_capacity(limits::BLOCK_TARGET_MAX_BYTES + self.uploader.chunker().max_bytes());
        }
        block.plain.extend_from_slice(plain);
        block.chunks.push(chunk);
        if block.plain.len() >= target { self.flush_block(kind) } else { Ok(()) }
    }

    /// Stores the data chunks in `piece`, which end at the offsets `ends`, and returns their ids. If the new chunks
    /// fill a block, they are compressed without copying.
    pub(crate) fn put_piece(
        &mut self,
        mut piece: Vec<u8>,
        ends: &[usize],
    ) -> Result<Vec<ChunkId>, BackupError> {
        let (mut ids, mut new_chunks) = (Vec::with_capacity(ends.len()), Vec::with_capacity(ends.len()));
        let (mut start, mut new_bytes) = (0, 0);
        for end in ends.iter().copied() {
            let (chunk, len) = (self.hash_chunk(ChunkKind::Data, &piece[start..end]), end - start);
            if self.uploader.claim(&chunk.id, len) {
                if new_bytes < start {
                    piece.copy_within(start..end, new_bytes);
                }
                new_chunks.push(chunk);
                new_bytes += len;
            }
            ids.push(chunk.id);
            start = end;
        }
        if new_bytes >= self.uploader.block_bytes() / 4 * 3 {
            self.store(ChunkKind::Data, &mut piece[..new_bytes], &new_chunks)?;
        } else {
            let mut offset = 0;
            for chunk in new_chunks {
                self.append(ChunkKind::Data, chunk, &piece[offset..offset + chunk.len as usize])?;
                offset += chunk.len as usize;
            }
        }
        buffer_pool::release(piece);
        Ok(ids)
    }

    /// Cuts `plain` into chunks, stores them, and returns their ids.
    pub(crate) fn put_all(&mut self, kind: ChunkKind, plain: &[u8]) -> Result<Vec<ChunkId>, BackupError> {
        let mut ids = Vec::new();
        self.put_complete_chunks(kind, plain, true, &mut ids)?;
        Ok(ids)
    }

    /// Like [`Self::put_all`], for a tree or a list that consists of `parts`; the parts are never joined in memory.
    pub(crate) fn put_joined<'p>(
        &mut self,
        parts: impl Iterator<Item = &'p [u8]>,
    ) -> Result<Vec<ChunkId>, BackupError> {
        let (mut ids, mut plain) = (Vec::new(), Vec::new());
        for part in parts {
            plain.extend_from_slice(part);
            plain.drain(..self.put_complete_chunks(ChunkKind::Meta, &plain, false, &mut ids)?);
        }
        self.put_complete_chunks(ChunkKind::Meta, &plain, true, &mut ids)?;
        Ok(ids)
    }

    /// Stores the chunks at the start of `plain` that are complete, or all if it has `is_eof`. Adds them to
    /// `ids`, and returns their length.
    fn put_complete_chunks(
        &mut self,
        kind: ChunkKind,
        plain: &[u8],
        is_eof: bool,
        ids: &mut Vec<ChunkId>,
    ) -> Result<usize, BackupError> {
        let mut offset = 0;
        while let Some(len) = self.uploader.chunker().first_chunk_len(&plain[offset..], is_eof) {
            ids.push(self.put(kind, &plain[offset..offset + len])?);
            offset += len;
        }
        Ok(offset)
    }

    /// Builds an entry's chunk list: inline if short, otherwise stored in separate chunks.
    pub(crate) fn put_list(&mut self, ids: &[ChunkId]) -> Result<ChunkList, BackupError> {
        if ids.len() <= limits::INLINE_CHUNKS_MAX {
            return Ok(ChunkList { ids: ids.to_vec(), indirect: false });
        }
        Ok(ChunkList { ids: self.put_joined(ids.iter().map(|id| &id.0[..]))?, indirect: true })
    }

    /// Compresses the open blocks and passes them to the uploader. The writer remains usable.
    pub(crate) fn flush(&mut self) -> Result<(), BackupError> {
        self.flush_block(ChunkKind::Data)?;
        self.flush_block(ChunkKind::Meta)
    }

    fn open_block_mut(&mut self, kind: ChunkKind) -> &mut OpenBlock {
        match kind {
            ChunkKind::Data => &mut self.data,
            ChunkKind::Meta => &mut self.meta,
        }
    }

    fn flush_block(&mut self, kind: ChunkKind) -> Result<(), BackupError> {
        let OpenBlock { mut plain, chunks } = std::mem::take(self.open_block_mut(kind));
        let stored = if plain.is_empty() { Ok(()) } else { self.store(kind, &mut plain, &chunks) };
        plain.clear();
        self.open_block_mut(kind).plain = plain;
        stored
    }

    fn store(
        &mut self,
        kind: ChunkKind,
        plain: &mut [u8],
        chunks: &[ChecksummedChunk],
    ) -> Result<(), BackupError> {
        if self.frame.capacity() == 0 {
            self.frame.reserve(2 * limits::BLOCK_TARGET_MAX_BYTES);
        }
        let len = plain.len();
        let frame = self.compressor.frame(plain, chunks, &mut self.frame).map_err(BackupError::Compress)?;
        if kind == ChunkKind::Data {
            self.uploader.block_bytes.store(next_target_bytes(len, frame.byte_len()), Ordering::Relaxed);
        }
        self.uploader.push_block(kind, frame, &mut self.sealed)
    }
}
