//! Transfers the contents of one file to another repository: rechunks them, or copies them chunk by chunk if
//! both repositories use the same chunk ids.
//!
//! Lost parts become holes, because the rest of a large file is still useful. The entry records the loss, so
//! a restore reports the file and exits with a non-zero status.

use bytes::Bytes;

use crate::base::ids::{ChunkId, ChunkKind};
use crate::base::limits;
use crate::remake::sink::ChunkSink;
use crate::repo::tree::{LOST_CONTENTS_PREFIX, TreeEntry};
use crate::text::format;

/// Bytes to buffer before chunking.
const CHUNKING_BUFFER_BYTES: usize = 4 << 20;

/// A file that is being transferred.
pub(crate) struct FileTransfer {
    entry: TreeEntry,
    is_rechunked: bool,
    ids: Vec<ChunkId>,
    /// Data that has not been chunked yet.
    buffer: Vec<u8>,
    /// Bytes of contents so far, including lost ones.
    position: u64,
    /// Offset and length of each lost part of the contents.
    lost_ranges: Vec<(u64, u64)>,
}

/// Why no part of a file can be kept.
pub(crate) struct UnusableFile(pub String);

impl FileTransfer {
    pub(crate) fn new(entry: TreeEntry, is_rechunked: bool) -> Self {
        Self {
            entry,
            is_rechunked,
            ids: Vec::new(),
            buffer: Vec::new(),
            position: 0,
            lost_ranges: Vec::new(),
        }
    }

    pub(crate) fn name(&self) -> &[u8] {
        &self.entry.name
    }

    /// True if any part could not be read from the source.
    pub(crate) fn is_incomplete(&self) -> bool {
        !self.lost_ranges.is_empty()
    }

    /// Adds the next chunk.
    pub(crate) fn push(&mut self, chunk: Bytes, sink: &mut ChunkSink<'_>) {
        self.position += chunk.len() as u64;
        if !self.is_rechunked {
            self.ids.push(sink.put(ChunkKind::Data, chunk));
            return;
        }
        self.buffer.extend_from_slice(&chunk);
        if self.buffer.len() >= CHUNKING_BUFFER_BYTES {
            self.ids.extend(sink.cut(ChunkKind::Data, &mut self.buffer, false));
        }
    }

    /// Adds the next chunk by id, when the target repository already has it.
    pub(crate) fn push_known(&mut self, id: ChunkId, len: u32) {
        self.position += u64::from(len);
        self.ids.push(id);
    }

    /// Records that the next `len` bytes are lost.
    pub(crate) fn push_lost(&mut self, len: u32) {
        self.lost_ranges.push((self.position, u64::from(len)));
        self.position += u64::from(len);
    }

    /// The entry for the new tree.
    pub(crate) fn finish(mut self, sink: &mut ChunkSink<'_>) -> Result<TreeEntry, UnusableFile> {
        self.ids.extend(sink.cut(ChunkKind::Data, &mut self.buffer, true));
        let expected = self.entry.content_bytes();
        if self.position != expected {
            return Err(UnusableFile(format!(
                "its chunks contain {} bytes instead of {expected}",
                self.position
            )));
        }
        self.entry.chunks = sink.list(self.ids);
        if self.lost_ranges.is_empty() {
            return Ok(self.entry);
        }
        let bytes = self.lost_ranges.iter().map(|(_, len)| len).sum();
        self.entry.holes = merge_lost_ranges(self.entry.size, &self.entry.holes, &self.lost_ranges);
        if self.entry.holes.len() > limits::HOLES_MAX {
            return Err(UnusableFile("too many parts of it are lost".into()));
        }
        let new_fault = format!("{LOST_CONTENTS_PREFIX} {} of lost data", format::size(bytes));
        self.entry.fault = Some(match self.entry.fault {
            Some(old) => format!("{old}; {new_fault}"),
            None => new_fault,
        });
        Ok(self.entry)
    }
}

/// Merges the `lost` ranges into the `holes` of a file of `size` bytes. Offsets in `lost`, like chunk
/// offsets, count only data and skip holes.
fn merge_lost_ranges(size: u64, holes: &[(u64, u64)], lost: &[(u64, u64)]) -> Vec<(u64, u64)> {
    let mut ranges = holes.to_vec();
    // For each stretch of data between two holes: its start in the file and in the contents.
    let (mut start, mut content_offset) = (0u64, 0u64);
    for (hole, len) in holes.iter().copied().chain([(size, 0)]) {
        let end = content_offset + (hole - start);
        for (from, bytes) in lost {
            let (from, to) = ((*from).max(content_offset), (from + bytes).min(end));
            if from < to {
                ranges.push((start + (from - content_offset), to - from));
            }
        }
        (start, content_offset) = (hole + len, end);
    }
    ranges.sort_unstable();
    let mut merged: Vec<(u64, u64)> = Vec::with_capacity(ranges.len());
    for (start, len) in ranges {
        match merged.last_mut() {
            Some((before, length)) if *before + *length == start => *length += len,
            _ => merged.push((start, len)),
        }
    }
    merged
}

#[cfg(test)]
mod tests {
    use super::merge_lost_ranges;

    #[test]
    fn lost_parts_become_holes_at_their_places_in_the_file() {
        assert_eq!(merge_lost_ranges(10, &[], &[(2, 3)]), [(2, 3)]);
        assert_eq!(merge_lost_ranges(10, &[], &[(2, 3), (5, 5)]), [(2, 8)]);
        // The contents are bytes 0..2 and 6..10 of the file.
        assert_eq!(merge_lost_ranges(10, &[(2, 4)], &[(0, 1), (3, 2)]), [(0, 1), (2, 4), (7, 2)]);
        assert_eq!(merge_lost_ranges(10, &[(2, 4)], &[(1, 2)]), [(1, 6)], "across a hole");
        assert_eq!(merge_lost_ranges(10, &[(0, 4), (8, 2)], &[(0, 4)]), [(0, 10)]);
    }
}
