//! Builds files and trees from the steps of a walk.
//!
//! A lost blob becomes a hole, because the rest of a large file is still useful. The entry records the loss, so a
//! restore names the file and exits with a non-zero status.

use std::collections::HashMap;

use bytes::Bytes;

use crate::base::ids::{ChunkId, ChunkKind};
use crate::base::limits;
use crate::base::monitor::{Monitor, MonitorEvent};
use crate::chunker::Chunker;
use crate::remake::error::RemakeError;
use crate::remake::import::restic::blobs::{BlobIndex, BlobReader};
use crate::remake::import::restic::cuts::{self, CutCache};
use crate::remake::import::restic::files::{ReadOutcome, ResticId};
use crate::remake::import::restic::node::FileBlob;
use crate::remake::import::restic::walk::ImportStep;
use crate::remake::import::trees::{ImportTotals, TreeBuilder};
use crate::remake::sink::ChunkSink;
use crate::repo::tree::{ChunkList, LOST_CONTENTS_PREFIX, LOST_DIRECTORY_PREFIX, TreeEntry};
use crate::text::format;

/// Maps restic's trees and blobs to stored chunks. Valid until a garbage collection begins.
#[derive(Default)]
pub(crate) struct ConversionCache {
    pub trees: HashMap<ResticId, (ChunkList, ImportTotals)>,
    pub cuts: CutCache,
}

pub(crate) struct TreeConverter<'b, 's> {
    pub blobs: &'b BlobIndex<'b>,
    pub cache: &'b mut ConversionCache,
    pub sink: &'b mut ChunkSink<'s>,
    pub chunker: &'b Chunker,
    pub monitor: &'b dyn Monitor,
    pub state: ConverterState,
}

#[derive(Default)]
pub(crate) struct ConverterState {
    /// The innermost open directory.
    current: TreeBuilder,
    /// The entry of each open directory, with the directory that it is in.
    parents: Vec<(TreeEntry, TreeBuilder)>,
    file: Option<OpenResticFile>,
    reader: BlobReader,
}

struct OpenResticFile {
    entry: TreeEntry,
    pieces: Vec<FileBlob>,
    /// The next piece.
    next_piece: usize,
    ids: Vec<ChunkId>,
    carry_len: usize,
    /// Ends with the carry if it is at least that long; empty if the last piece was not read.
    carry: Bytes,
    lost_ranges: Vec<(u64, u64)>,
    /// The first damage, and whether nothing can be kept.
    damage: Option<String>,
    is_unusable: bool,
}

impl TreeConverter<'_, '_> {
    /// The top directory, once the walk has ended.
    pub(crate) fn finish(self) -> Result<(ChunkList, ImportTotals), RemakeError> {
        self.state.current.finish(self.sink)
    }

    pub(crate) fn apply(&mut self, step: ImportStep) -> Result<(), RemakeError> {
        let state = &mut self.state;
        match step {
            ImportStep::Enter(entry) => state.parents.push((entry, std::mem::take(&mut state.current))),
            ImportStep::Leave(tree) => {
                let Some((entry, parent)) = state.parents.pop() else { return Ok(()) };
                let converted = std::mem::replace(&mut state.current, parent).finish(self.sink)?;
                self.cache.trees.insert(tree, converted);
                return self.apply(ImportStep::KnownDir(entry, tree));
            }
            ImportStep::KnownDir(entry, tree) => {
                // The walk reports a tree as known only after leaving it, and steps are applied in order.
                let (chunks, totals) = self.cache.trees.get(&tree).expect("a known tree was made");
                state.current.totals.add(&entry.name, totals);
                let entry = TreeEntry { chunks: chunks.clone(), ..entry };
                self.add_entry(&entry, false)?;
            }
            ImportStep::Unreadable(entry, why) => {
                let (chunks, _) = TreeBuilder::default().finish(self.sink)?;
                self.add_entry(
                    &TreeEntry { chunks, fault: Some(format!("{LOST_DIRECTORY_PREFIX}: {why}")), ..entry },
                    true,
                )?;
            }
            ImportStep::Leaf(entry, pieces) if pieces.is_empty() => self.add_entry(&entry, false)?,
            ImportStep::Leaf(entry, pieces) => {
                let (next_piece, ids, carry_len, carry, lost_ranges, damage, is_unusable) =
                    Default::default();
                state.file = Some(OpenResticFile {
                    entry,
                    pieces,
                    next_piece,
                    ids,
                    carry_len,
                    carry,
                    lost_ranges,
                    damage,
                    is_unusable,
                });
            }
            ImportStep::Piece(fetched) => {
                let Some(mut file) = state.file.take() else { return Ok(()) };
                if !file.is_unusable {
                    self.add_piece(&mut file, fetched)?;
                }
                file.next_piece += 1;
                if file.next_piece == file.pieces.len() {
                    self.finish_file(file)?
                } else {
                    self.state.file = Some(file)
                }
            }
            ImportStep::Lost { name, why, is_damage } => self.record_loss(name, why, is_damage),
        }
        Ok(())
    }

    fn add_entry(&mut self, entry: &TreeEntry, is_damaged: bool) -> Result<(), RemakeError> {
        if let Some(fault) = &entry.fault {
            self.state.current.totals.add_loss(&entry.name, fault.clone(), is_damaged);
        }
        self.state.current.push(entry)
    }

    fn record_loss(&mut self, name: Vec<u8>, reason: String, is_damage: bool) {
        self.state.current.totals.add_loss(&name, reason, is_damage);
        self.state.current.unread.push(name);
    }

    fn add_piece(
        &mut self,
        file: &mut OpenResticFile,
        fetched: Option<Result<Bytes, String>>,
    ) -> Result<(), RemakeError> {
        let (piece, key) =
            (file.pieces[file.next_piece], cuts::key(&file.pieces, file.next_piece, file.carry_len));
        if let Some((ids, carry_len)) = self.cache.cuts.get(&key) {
            file.ids.extend_from_slice(ids);
            (file.carry_len, file.carry) = (carry_len, fetched.and_then(Result::ok).unwrap_or_default());
            return Ok(());
        }
        let carry = match self.read_carry(file)? {
            Ok(carry) => carry,
            Err(why) => {
                (file.damage, file.is_unusable) = (Some(why), true);
                return Ok(());
            }
        };
        let first = file.ids.len();
        match fetched.map_or_else(|| self.blobs.read_data(&piece.id, &mut self.state.reader), Ok)? {
            Ok(blob) => {
                self.monitor.event(MonitorEvent::Advance {
                    files: u64::from(file.next_piece == 0),
                    bytes: blob.len() as u64,
                });
                let data = self.join(file, carry, blob);
                self.cut(file, data, file.next_piece + 1 == file.pieces.len());
                self.cache.cuts.insert(key, &file.ids[first..], file.carry_len);
            }
            Err(why) => {
                self.cut(file, carry, true);
                file.lost_ranges.push((piece.offset, u64::from(piece.len)));
                file.damage.get_or_insert(why);
            }
        }
        Ok(())
    }

    /// The bytes that the pieces so far have left over. They are read now if those pieces were known.
    fn read_carry(&mut self, file: &OpenResticFile) -> ReadOutcome<Bytes> {
        if let Some(start) = file.carry.len().checked_sub(file.carry_len) {
            return Ok(Ok(file.carry.slice(start..)));
        }
        let mut carry_bytes = Vec::new();
        for piece in cuts::carry_pieces(&file.pieces[..file.next_piece], file.carry_len) {
            match self.blobs.read_data(&piece.id, &mut self.state.reader)? {
                Ok(blob) => carry_bytes.extend_from_slice(&blob),
                damage => return Ok(damage),
            }
        }
        let start = carry_bytes.len().saturating_sub(file.carry_len);
        Ok(Ok(Bytes::from(carry_bytes).slice(start..)))
    }

    /// Cuts the chunks that begin in `carry`, and returns what is left. Only the start of `blob` is copied.
    fn join(&mut self, file: &mut OpenResticFile, carry: Bytes, blob: Bytes) -> Bytes {
        let max = self.chunker.max_bytes();
        if carry.is_empty() {
            return blob;
        }
        let mut seam = Bytes::from([&carry[..], &blob[..max.min(blob.len())]].concat());
        if blob.len() <= max {
            return seam;
        }
        while seam.len() > max
            && let Some(len) = self.chunker.first_chunk_len(&seam, false)
        {
            file.ids.push(self.sink.put(ChunkKind::Data, seam.split_to(len)));
        }
        blob.slice(max - seam.len()..)
    }

    fn cut(&mut self, file: &mut OpenResticFile, mut data: Bytes, is_last: bool) {
        while let Some(len) = self.chunker.first_chunk_len(&data, is_last) {
            file.ids.push(self.sink.put(ChunkKind::Data, data.split_to(len)));
        }
        (file.carry_len, file.carry) = (data.len(), data);
    }

    fn finish_file(&mut self, file: OpenResticFile) -> Result<(), RemakeError> {
        let OpenResticFile { mut entry, ids, lost_ranges: lost, damage, is_unusable, .. } = file;
        let is_damaged = damage.is_some();
        if let Some(reason) = damage {
            if is_unusable || entry.holes.len() + lost.len() > limits::HOLES_MAX {
                self.record_loss(entry.name, reason, true);
                return Ok(());
            }
            let bytes = format::size(lost.iter().map(|(_, len)| len).sum());
            entry.fault = Some(format!("{LOST_CONTENTS_PREFIX} {bytes} of lost data: {reason}"));
            entry.holes.extend(lost.into_iter().filter(|(_, len)| *len > 0));
            entry.holes.sort_unstable();
        }
        entry.chunks = self.sink.list(ids);
        self.add_entry(&entry, is_damaged)
    }
}
