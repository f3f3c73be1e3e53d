//! Cuts large files into pieces of whole chunks, so that all workers can work on one file together.
//!
//! A piece is as long as a block should be, so that a block holds a continuous stretch of the file.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use crate::backup::blocks::BlockWriter;
use crate::backup::error::BackupError;
use crate::backup::read::{FileRead, READ_BYTES};
use crate::backup::storer::Storer;
use crate::base::ids::ChunkId;
use crate::base::{limits, recycle};
use crate::sys::table::Table;

/// The entry that a result belongs to: the directory's number, and the index of the entry in it.
pub type Slot = (u64, usize);

pub struct Piece {
    file: Arc<LargeFile>,
    number: usize,
    data: Vec<u8>,
    ends: Vec<usize>,
    /// Set in the last piece: the file's metadata.
    last: Option<Box<FileRead>>,
}

struct LargeFile {
    slot: Slot,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    /// The chunks of the first `joined` pieces.
    ids: Table<ChunkId>,
    joined: usize,
    /// Pieces that were stored before an earlier one.
    early: BTreeMap<usize, Vec<ChunkId>>,
    total: Option<usize>,
    read: Option<Box<FileRead>>,
}

pub struct Pieces<'k> {
    storer: &'k Storer<'k>,
    /// The length at which `data` becomes a piece.
    target_bytes: usize,
    file: Arc<LargeFile>,
    number: usize,
    data: Vec<u8>,
    /// Ends of the chunks found in `data`.
    ends: Vec<usize>,
}

impl<'k> Pieces<'k> {
    pub fn new(storer: &'k Storer<'k>, slot: Slot) -> Self {
        let file = Arc::new(LargeFile { slot, progress: Mutex::default() });
        let (target_bytes, data) = begin_piece(storer);
        Self { storer, target_bytes, file, number: 0, data, ends: Vec::new() }
    }

    /// Begins the file with chunks that are stored already.
    pub fn with_known(self, ids: &[ChunkId]) -> Self {
        self.file.progress.lock().unwrap_or_else(PoisonError::into_inner).ids.extend_from_slice(ids);
        self
    }

    /// Adds more of the stream, and passes complete pieces to the callback.
    pub fn push(&mut self, more: &[u8], give: &mut dyn FnMut(Piece)) {
        for part in more.chunks(READ_BYTES) {
            self.data.extend_from_slice(part);
            self.grown(give);
        }
    }

    /// The end of the stream so far. Append at most `READ_BYTES`, then call [`Pieces::grown`].
    pub fn buffer(&mut self) -> &mut Vec<u8> {
        &mut self.data
    }

    /// Passes a piece to the callback if one is complete.
    pub fn grown(&mut self, give: &mut dyn FnMut(Piece)) {
        self.cut(false);
        if let Some(end) = self.ends.last().filter(|end| **end >= self.target_bytes) {
            let (target_bytes, mut next) = begin_piece(self.storer);
            next.extend_from_slice(&self.data[*end..]);
            self.target_bytes = target_bytes;
            give(self.split_off(next, None));
        }
    }

    fn cut(&mut self, ended: bool) {
        let mut at = self.ends.last().copied().unwrap_or(0);
        while let Some(len) = self.storer.chunker().first_len(&self.data[at..], ended) {
            at += len;
            self.ends.push(at);
        }
    }

    fn split_off(&mut self, next: Vec<u8>, last: Option<Box<FileRead>>) -> Piece {
        let data = std::mem::replace(&mut self.data, next);
        let number = self.number;
        self.number += 1;
        Piece { file: Arc::clone(&self.file), number, data, ends: std::mem::take(&mut self.ends), last }
    }

    /// Returns the last piece, with the file's metadata `read`.
    pub fn finish(mut self, read: Box<FileRead>) -> Piece {
        self.cut(true);
        self.split_off(Vec::new(), Some(read))
    }
}

/// The length that the next piece should have, and a buffer for it. All buffers can hold the longest piece, so
/// that any can be used again; untouched memory costs nothing.
fn begin_piece(storer: &Storer<'_>) -> (usize, Vec<u8>) {
    (
        storer.block_bytes(),
        recycle::take(limits::BLOCK_TARGET_MAX_BYTES + storer.chunker().max_bytes() + READ_BYTES),
    )
}

/// Stores a piece. Returns the file's result once all its pieces are stored.
pub fn store_piece(
    piece: Piece,
    writer: &mut BlockWriter<'_, '_>,
) -> Result<Option<(Slot, Box<FileRead>)>, BackupError> {
    let ids = writer.put_piece(piece.data, &piece.ends)?;
    let complete = {
        let progress = &mut *piece.file.progress.lock().unwrap_or_else(PoisonError::into_inner);
        progress.early.insert(piece.number, ids);
        while let Some(ids) = progress.early.remove(&progress.joined) {
            progress.ids.extend_from_slice(&ids);
            progress.joined += 1;
        }
        if let Some(read) = piece.last {
            progress.total = Some(piece.number + 1);
            progress.read = Some(read);
        }
        if progress.total == Some(progress.joined) {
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
