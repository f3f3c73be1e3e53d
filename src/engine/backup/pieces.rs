//! Cuts large files into pieces of whole chunks, so that all workers can work on one file together.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use crate::backup::error::BackupError;
use crate::backup::read::FileRead;
use crate::backup::storer::BlockWriter;
use crate::base::ids::{ChunkId, ChunkKind};
use crate::chunker::Chunker;

const PIECE_BYTES: usize = 1 << 20;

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
    pieces: BTreeMap<usize, Vec<ChunkId>>,
    total: Option<usize>,
    read: Option<Box<FileRead>>,
}

pub struct Pieces<'k> {
    chunker: &'k Chunker,
    file: Arc<LargeFile>,
    number: usize,
    data: Vec<u8>,
    /// Ends of the chunks found in `data`.
    ends: Vec<usize>,
}

impl<'k> Pieces<'k> {
    pub fn new(chunker: &'k Chunker, slot: Slot) -> Self {
        let file = Arc::new(LargeFile { slot, progress: Mutex::default() });
        Self { chunker, file, number: 0, data: Vec::new(), ends: Vec::new() }
    }

    /// Adds more of the stream, and passes complete pieces to `give`.
    pub fn push(&mut self, mut more: &[u8], give: &mut dyn FnMut(Piece)) {
        while !more.is_empty() {
            let room = (PIECE_BYTES + self.chunker.max_bytes()).saturating_sub(self.data.len()).max(1);
            let (now, later) = more.split_at(room.min(more.len()));
            self.data.extend_from_slice(now);
            more = later;
            self.cut(false);
            if self.ends.last().is_some_and(|end| *end >= PIECE_BYTES) {
                give(self.split_off(None));
            }
        }
    }

    fn cut(&mut self, ended: bool) {
        let mut at = self.ends.last().copied().unwrap_or(0);
        while let Some(len) = self.chunker.first_len(&self.data[at..], ended) {
            at += len;
            self.ends.push(at);
        }
    }

    fn split_off(&mut self, last: Option<Box<FileRead>>) -> Piece {
        let end = self.ends.last().copied().unwrap_or(0);
        let mut rest = Vec::with_capacity(PIECE_BYTES + 2 * self.chunker.max_bytes());
        rest.extend_from_slice(&self.data[end..]);
        let data = std::mem::replace(&mut self.data, rest);
        let number = self.number;
        self.number += 1;
        Piece { file: Arc::clone(&self.file), number, data, ends: std::mem::take(&mut self.ends), last }
    }

    /// Returns the last piece, with the file's metadata `read`.
    pub fn finish(mut self, read: Box<FileRead>) -> Piece {
        self.cut(true);
        self.split_off(Some(read))
    }
}

/// Stores a piece. Returns the file's result once all its pieces are stored.
pub fn store_piece(
    piece: Piece,
    writer: &mut BlockWriter<'_, '_>,
) -> Result<Option<(Slot, Box<FileRead>)>, BackupError> {
    let mut ids = Vec::with_capacity(piece.ends.len());
    let mut start = 0;
    for end in &piece.ends {
        ids.push(writer.put(ChunkKind::Data, &piece.data[start..*end])?);
        start = *end;
    }
    let complete = {
        let mut progress = piece.file.progress.lock().unwrap_or_else(PoisonError::into_inner);
        progress.pieces.insert(piece.number, ids);
        if let Some(read) = piece.last {
            progress.total = Some(piece.number + 1);
            progress.read = Some(read);
        }
        if progress.total == Some(progress.pieces.len()) {
            Some((std::mem::take(&mut progress.pieces), progress.read.take()))
        } else {
            None
        }
    };
    let Some((pieces, Some(mut read))) = complete else { return Ok(None) };
    read.chunks = writer.put_list(pieces.into_values().flatten().collect())?;
    Ok(Some((piece.file.slot, read)))
}
