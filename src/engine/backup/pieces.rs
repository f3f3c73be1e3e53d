//! Cuts large files into pieces of whole chunks, so that all workers can work on one file together.
//!
//! A piece is as long as a block should be, so that a block holds a continuous stretch of the file.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use crate::backup::blocks::BlockWriter;
use crate::backup::error::BackupError;
use crate::backup::read::{FileRead, READ_BYTES};
use crate::backup::uploader::PackUploader;
use crate::base::ids::ChunkId;
use crate::base::{buffer_pool, limits};
use crate::sys::spill_vec::SpillVec;

/// The entry that a result belongs to: the directory's number, and the index of the entry in it.
pub(crate) type SlotId = (u64, usize);

pub(crate) struct FilePiece {
    file: Arc<LargeFile>,
    number: usize,
    data: Vec<u8>,
    chunk_ends: Vec<usize>,
    /// Set in the last piece: the file's metadata.
    final_read: Option<Box<FileRead>>,
}

struct LargeFile {
    slot: SlotId,
    progress: Mutex<PieceProgress>,
}

#[derive(Default)]
struct PieceProgress {
    /// The chunks of the first `joined_count` pieces.
    ids: SpillVec<ChunkId>,
    joined_count: usize,
    /// Pieces that were stored before an earlier one.
    out_of_order: BTreeMap<usize, Vec<ChunkId>>,
    piece_count: Option<usize>,
    read: Option<Box<FileRead>>,
}

pub(crate) struct PieceSplitter<'k> {
    uploader: &'k PackUploader<'k>,
    /// The length at which `data` becomes a piece.
    target_bytes: usize,
    file: Arc<LargeFile>,
    number: usize,
    data: Vec<u8>,
    /// Ends of the chunks found in `data`.
    chunk_ends: Vec<usize>,
}

impl<'k> PieceSplitter<'k> {
    pub(crate) fn new(uploader: &'k PackUploader<'k>, slot: SlotId) -> Self {
        let file = Arc::new(LargeFile { slot, progress: Mutex::default() });
        let (target_bytes, data) = begin_piece(uploader);
        Self { uploader, target_bytes, file, number: 0, data, chunk_ends: Vec::new() }
    }

    /// Starts the file with chunks that are already stored.
    pub(crate) fn with_stored_chunks(self, ids: &[ChunkId]) -> Self {
        self.file.progress.lock().unwrap_or_else(PoisonError::into_inner).ids.extend_from_slice(ids);
        self
    }

    /// Adds more of the stream, and passes complete pieces to the callback.
    pub(crate) fn push(&mut self, bytes: &[u8], emit: &mut dyn FnMut(FilePiece)) {
        for part in bytes.chunks(READ_BYTES) {
            self.data.extend_from_slice(part);
            self.process_appended(emit);
        }
    }

    /// The end of the stream so far. Append at most `READ_BYTES`, then call [`PieceSplitter::process_appended`].
    pub(crate) fn buffer(&mut self) -> &mut Vec<u8> {
        &mut self.data
    }

    /// Passes a piece to the callback if one is complete.
    pub(crate) fn process_appended(&mut self, emit: &mut dyn FnMut(FilePiece)) {
        self.cut(false);
        if let Some(end) = self.chunk_ends.last().filter(|end| **end >= self.target_bytes) {
            let (target_bytes, mut next) = begin_piece(self.uploader);
            next.extend_from_slice(&self.data[*end..]);
            self.target_bytes = target_bytes;
            emit(self.split_off(next, None));
        }
    }

    fn cut(&mut self, is_eof: bool) {
        let mut offset = self.chunk_ends.last().copied().unwrap_or(0);
        while let Some(len) = self.uploader.chunker().first_chunk_len(&self.data[offset..], is_eof) {
            offset += len;
            self.chunk_ends.push(offset);
        }
    }

    fn split_off(&mut self, next: Vec<u8>, final_read: Option<Box<FileRead>>) -> FilePiece {
        let data = std::mem::replace(&mut self.data, next);
        let number = self.number;
        self.number += 1;
        FilePiece {
            file: Arc::clone(&self.file),
            number,
            data,
            chunk_ends: std::mem::take(&mut self.chunk_ends),
            final_read,
        }
    }

    /// Returns the last piece, with the file's metadata `read`.
    pub(crate) fn finish(mut self, read: Box<FileRead>) -> FilePiece {
        self.cut(true);
        self.split_off(Vec::new(), Some(read))
    }
}

/// The length that the next piece should have, and a buffer for it. All buffers can hold the longest piece, so
/// that any can be used again; untouched memory costs nothing.
fn begin_piece(uploader: &PackUploader<'_>) -> (usize, Vec<u8>) {
    (
        uploader.block_bytes(),
        buffer_pool::take(limits::BLOCK_TARGET_MAX_BYTES + uploader.chunker().max_bytes() + READ_BYTES),
    )
}

/// Stores a piece. Returns the file's result once all its pieces are stored.
pub(crate) fn store_piece(
    piece: FilePiece,
    writer: &mut BlockWriter<'_, '_>,
) -> Result<Option<(SlotId, Box<FileRead>)>, BackupError> {
    let ids = writer.put_piece(piece.data, &piece.chunk_ends)?;
    let complete = {
        let progress = &mut *piece.file.progress.lock().unwrap_or_else(PoisonError::into_inner);
        progress.out_of_order.insert(piece.number, ids);
        while let Some(ids) = progress.out_of_order.remove(&progress.joined_count) {
            progress.ids.extend_from_slice(&ids);
            progress.joined_count += 1;
        }
        if let Some(read) = piece.final_read {
            progress.piece_count = Some(piece.number + 1);
            progress.read = Some(read);
        }
        if progress.piece_count == Some(progress.joined_count) {
            Some((std::mem::take(&mut progress.ids), progress.read.take()))
        } else {
            None
        }
    };
    let Some((ids, Some(mut read))) = complete else { return Ok(None) };
    read.chunks = writer.put_list(&ids)?;
    read.all_ids.iter_mut().for_each(|all| all.extend_from_slice(&ids));
    Ok(Some((piece.file.slot, read)))
}
