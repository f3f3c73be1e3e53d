//! Builds files and trees from the steps of a walk.
//!
//! A lost blob becomes a hole, because the rest of a large file is still useful. The entry records the loss, so a
//! restore names the file and exits with a non-zero status.

use std::collections::HashMap;

use bytes::Bytes;

use crate::base::ids::{ChunkId, ChunkKind};
use crate::base::limits;
use crate::base::monitor::{Event, Monitor};
use crate::chunker::Chunker;
use crate::remake::error::RemakeError;
use crate::remake::import::restic::blobs::{Blobs, Reader};
use crate::remake::import::restic::cuts::{self, Cuts};
use crate::remake::import::restic::files::{Found, Id};
use crate::remake::import::restic::node::Piece;
use crate::remake::import::restic::walk::Step;
use crate::remake::import::trees::{Directory, Totals};
use crate::remake::sink::Sink;
use crate::repo::tree::{ChunkList, Entry, LOST_CONTENTS, LOST_DIRECTORY};
use crate::text::format;

/// Maps restic's trees and blobs to stored chunks. Valid until a garbage collection begins.
#[derive(Default)]
pub struct Made {
    pub trees: HashMap<Id, (ChunkList, Totals)>,
    pub cuts: Cuts,
}

pub struct Build<'b, 's> {
    pub blobs: &'b Blobs<'b>,
    pub made: &'b mut Made,
    pub sink: &'b mut Sink<'s>,
    pub chunker: &'b Chunker,
    pub monitor: &'b dyn Monitor,
    pub state: State,
}

#[derive(Default)]
pub struct State {
    /// The innermost open directory.
    current: Directory,
    /// The entry of each open directory, with the directory that it is in.
    above: Vec<(Entry, Directory)>,
    file: Option<File>,
    reader: Reader,
}

struct File {
    entry: Entry,
    pieces: Vec<Piece>,
    /// The next piece.
    at: usize,
    ids: Vec<ChunkId>,
    carry_len: usize,
    /// Ends with the carry if it is at least that long; empty if the last piece was not read.
    carry: Bytes,
    lost: Vec<(u64, u64)>,
    /// The first damage, and whether nothing can be kept.
    damage: Option<String>,
    is_unusable: bool,
}

impl Build<'_, '_> {
    /// The top directory, once the walk has ended.
    pub fn finish(self) -> Result<(ChunkList, Totals), RemakeError> {
        self.state.current.finish(self.sink)
    }

    pub fn take(&mut self, step: Step) -> Result<(), RemakeError> {
        let state = &mut self.state;
        match step {
            Step::Enter(entry) => state.above.push((entry, std::mem::take(&mut state.current))),
            Step::Leave(tree) => {
                let Some((entry, parent)) = state.above.pop() else { return Ok(()) };
                let made = std::mem::replace(&mut state.current, parent).finish(self.sink)?;
                self.made.trees.insert(tree, made);
                return self.take(Step::Known(entry, tree));
            }
            Step::Known(entry, tree) => {
                // The walk reports a tree as known only after leaving it, and steps are applied in order.
                let (chunks, totals) = self.made.trees.get(&tree).expect("a known tree was made");
                state.current.totals.add(&entry.name, totals);
                let entry = Entry { chunks: chunks.clone(), ..entry };
                self.add(&entry, false)?;
            }
            Step::Unreadable(entry, why) => {
                let (chunks, _) = Directory::default().finish(self.sink)?;
                self.add(&Entry { chunks, fault: Some(format!("{LOST_DIRECTORY}: {why}")), ..entry }, true)?;
            }
            Step::Leaf(entry, pieces) if pieces.is_empty() => self.add(&entry, false)?,
            Step::Leaf(entry, pieces) => {
                let (at, ids, carry_len, carry, lost, damage, is_unusable) = Default::default();
                state.file =
                    Some(File { entry, pieces, at, ids, carry_len, carry, lost, damage, is_unusable });
            }
            Step::Piece(fetched) => {
                let Some(mut file) = state.file.take() else { return Ok(()) };
                if !file.is_unusable {
                    self.piece(&mut file, fetched)?;
                }
                file.at += 1;
                if file.at == file.pieces.len() { self.end(file)? } else { self.state.file = Some(file) }
            }
            Step::Lost { name, why, is_damage } => self.lose(name, why, is_damage),
        }
        Ok(())
    }

    fn add(&mut self, entry: &Entry, is_damaged: bool) -> Result<(), RemakeError> {
        if let Some(fault) = &entry.fault {
            self.state.current.totals.lose(&entry.name, fault.clone(), is_damaged);
        }
        self.state.current.push(entry)
    }

    fn lose(&mut self, name: Vec<u8>, why: String, is_damage: bool) {
        self.state.current.totals.lose(&name, why, is_damage);
        self.state.current.unread.push(name);
    }

    fn piece(&mut self, file: &mut File, fetched: Option<Result<Bytes, String>>) -> Result<(), RemakeError> {
        let (piece, key) = (file.pieces[file.at], cuts::key(&file.pieces, file.at, file.carry_len));
        if let Some((ids, carry_len)) = self.made.cuts.get(&key) {
            file.ids.extend_from_slice(ids);
            (file.carry_len, file.carry) = (carry_len, fetched.and_then(Result::ok).unwrap_or_default());
            return Ok(());
        }
        let carry = match self.carry(file)? {
            Ok(carry) => carry,
            Err(why) => {
                (file.damage, file.is_unusable) = (Some(why), true);
                return Ok(());
            }
        };
        let first = file.ids.len();
        match fetched.map_or_else(|| self.blobs.read_data(&piece.id, &mut self.state.reader), Ok)? {
            Ok(blob) => {
                self.monitor
                    .event(Event::Advance { files: u64::from(file.at == 0), bytes: blob.len() as u64 });
                let data = self.join(file, carry, blob);
                self.cut(file, data, file.at + 1 == file.pieces.len());
                self.made.cuts.insert(key, &file.ids[first..], file.carry_len);
            }
            Err(why) => {
                self.cut(file, carry, true);
                file.lost.push((piece.offset, u64::from(piece.len)));
                file.damage.get_or_insert(why);
            }
        }
        Ok(())
    }

    /// The bytes that the pieces so far have left over. They are read now if those pieces were known.
    fn carry(&mut self, file: &File) -> Found<Bytes> {
        if let Some(start) = file.carry.len().checked_sub(file.carry_len) {
            return Ok(Ok(file.carry.slice(start..)));
        }
        let mut held = Vec::new();
        for piece in cuts::carriers(&file.pieces[..file.at], file.carry_len) {
            match self.blobs.read_data(&piece.id, &mut self.state.reader)? {
                Ok(blob) => held.extend_from_slice(&blob),
                damage => return Ok(damage),
            }
        }
        let start = held.len().saturating_sub(file.carry_len);
        Ok(Ok(Bytes::from(held).slice(start..)))
    }

    /// Cuts the chunks that begin in `carry`, and returns what is left. Only the start of `blob` is copied.
    fn join(&mut self, file: &mut File, carry: Bytes, blob: Bytes) -> Bytes {
        let max = self.chunker.max_bytes();
        if carry.is_empty() {
            return blob;
        }
        let mut seam = Bytes::from([&carry[..], &blob[..max.min(blob.len())]].concat());
        if blob.len() <= max {
            return seam;
        }
        while seam.len() > max
            && let Some(len) = self.chunker.first_len(&seam, false)
        {
            file.ids.push(self.sink.put(ChunkKind::Data, seam.split_to(len)));
        }
        blob.slice(max - seam.len()..)
    }

    fn cut(&mut self, file: &mut File, mut data: Bytes, ended: bool) {
        while let Some(len) = self.chunker.first_len(&data, ended) {
            file.ids.push(self.sink.put(ChunkKind::Data, data.split_to(len)));
        }
        (file.carry_len, file.carry) = (data.len(), data);
    }

    fn end(&mut self, file: File) -> Result<(), RemakeError> {
        let File { mut entry, ids, lost, damage, is_unusable, .. } = file;
        let is_damaged = damage.is_some();
        if let Some(why) = damage {
            if is_unusable || entry.holes.len() + lost.len() > limits::HOLES_MAX {
                self.lose(entry.name, why, true);
                return Ok(());
            }
            let bytes = format::size(lost.iter().map(|(_, len)| len).sum());
            entry.fault = Some(format!("{LOST_CONTENTS} {bytes} of lost data: {why}"));
            entry.holes.extend(lost.into_iter().filter(|(_, len)| *len > 0));
            entry.holes.sort_unstable();
        }
        entry.chunks = self.sink.list(ids);
        self.add(&entry, is_damaged)
    }
}
