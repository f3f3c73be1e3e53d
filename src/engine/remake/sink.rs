//! Stores chunks on background threads, but returns their ids immediately: trees only need the ids.

use std::sync::{Mutex, PoisonError};
use std::thread;

use bytes::Bytes;
use crossbeam_channel::{Receiver, Sender, bounded};

use crate::backup::blocks::BlockWriter;
use crate::backup::error::BackupError;
use crate::base::ids::{ChunkId, ChunkKind};
use crate::base::limits;
use crate::remake::error::RemakeError;
use crate::remake::target::RemakeSession;
use crate::repo::tree::ChunkList;

/// Chunks that one thread stores together, so that they are next to each other in a pack.
type ChunkBatch = Vec<(ChunkKind, ChunkId, Bytes)>;

/// Receives the chunks of one snapshot.
pub(crate) struct ChunkSink<'s> {
    session: &'s RemakeSession<'s>,
    batch: ChunkBatch,
    batch_bytes: usize,
    batches: Sender<ChunkBatch>,
}

/// Runs `body` with a sink backed by `threads` workers. Everything is stored when this returns.
pub(crate) fn with_sink<T>(
    session: &RemakeSession<'_>,
    threads: usize,
    body: impl FnOnce(&mut ChunkSink<'_>) -> Result<T, RemakeError>,
) -> Result<T, RemakeError> {
    let (batches, queue) = bounded(threads);
    let failure = Mutex::new(None);
    let result = thread::scope(|scope| {
        for _ in 0..threads {
            let (queue, failure) = (queue.clone(), &failure);
            scope.spawn(move || {
                if let Err(error) = store_batches(session, &queue) {
                    failure.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(error);
                    // Keeps emptying the queue, so that senders do not block.
                    queue.iter().for_each(drop);
                }
            });
        }
        drop(queue);
        let mut sink = ChunkSink { session, batch: ChunkBatch::new(), batch_bytes: 0, batches };
        let result = body(&mut sink);
        sink.send_batch();
        result
    });
    match failure.into_inner().unwrap_or_else(PoisonError::into_inner) {
        Some(error) => Err(error.into()),
        None => result,
    }
}

fn store_batches(session: &RemakeSession<'_>, queue: &Receiver<ChunkBatch>) -> Result<(), BackupError> {
    let mut writer = BlockWriter::new(session.uploader)?;
    for batch in queue {
        for (kind, id, plain) in batch {
            writer.put_with_id(kind, id, &plain)?;
        }
    }
    writer.flush()
}

impl ChunkSink<'_> {
    /// Stores `plain` unless the repository has it; returns its id.
    pub(crate) fn put(&mut self, kind: ChunkKind, plain: Bytes) -> ChunkId {
        let id = self.session.indexed.id_of(kind, &plain);
        if !self.session.uploader.has(&id) {
            self.batch_bytes += plain.len();
            self.batch.push((kind, id, plain));
            if self.batch_bytes >= self.session.uploader.block_bytes() {
                self.send_batch();
            }
        }
        id
    }

    fn send_batch(&mut self) {
        self.batch_bytes = 0;
        // Sending cannot fail: the workers keep receiving, even after an error.
        let _ = self.batches.send(std::mem::take(&mut self.batch));
    }

    /// Stores the complete chunks at the start of `data` and drains them. If `is_last`, stores the remainder
    /// too.
    pub(crate) fn cut(&mut self, kind: ChunkKind, data: &mut Vec<u8>, is_last: bool) -> Vec<ChunkId> {
        let (mut ids, mut start) = (Vec::new(), 0);
        while let Some(len) = self.session.uploader.chunker().first_chunk_len(&data[start..], is_last) {
            ids.push(self.put(kind, Bytes::copy_from_slice(&data[start..start + len])));
            start += len;
        }
        data.drain(..start);
        ids
    }

    /// Builds an entry's chunk list: inline if short, otherwise stored in meta chunks.
    pub(crate) fn list(&mut self, ids: Vec<ChunkId>) -> ChunkList {
        if ids.len() <= limits::INLINE_CHUNKS_MAX {
            return ChunkList { ids, indirect: false };
        }
        let mut bytes: Vec<u8> = ids.iter().flat_map(|id| id.0).collect();
        ChunkList { ids: self.cut(ChunkKind::Meta, &mut bytes, true), indirect: true }
    }

    pub(crate) fn store_tree(&mut self, mut tree: Vec<u8>) -> ChunkList {
        let ids = self.cut(ChunkKind::Meta, &mut tree, true);
        self.list(ids)
    }
}
