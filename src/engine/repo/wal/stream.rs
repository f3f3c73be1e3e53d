//! The range of WAL that a recovery replays, and its files in order.
//!
//! Plans that earlier releases have built hand it to a script, as one stream. Each file is a line with its name, a block size
//! and a number of blocks, and then its contents. The histories of all timelines come first, so that the new
//! timeline gets an unused number. A line `end` follows them, and another the segments.

use std::collections::VecDeque;
use std::io::{self, Cursor, Read};
use std::ops::RangeInclusive;
use std::thread;

use crossbeam_channel::{Receiver, bounded};
use serde::{Deserialize, Serialize};

use crate::base::monitor::Interrupt;
use crate::repo::wal::archive::WalArchive;
use crate::repo::wal::authors::WalReader;
use crate::repo::wal::error::WalError;
use crate::repo::wal::name::{Lsn, WalFile, WalObject};
use crate::repo::wal::records::{WalRecordKind, WalScanner};

/// Maximum number of files and bytes to prefetch.
const READ_AHEAD_FILES_MAX: usize = 16;
const READ_AHEAD_MAX_BYTES: usize = 256 << 20;
/// A local directory has low latency, so more read-ahead would only cost memory.
const READ_AHEAD_LOCAL_FILES: usize = 2;
/// Every segment is a multiple of this.
const BLOCK_BYTES: usize = 1 << 20;

/// The range of WAL that one recovery replays.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplayRange {
    /// Serialised as a string, because other JSON parsers round numbers this large.
    #[serde(with = "as_text")]
    pub system: u64,
    pub timeline: u32,
    /// The end of the base backup, which contains the WAL up to there.
    pub from: Lsn,
    pub to: Lsn,
    /// For [`with_stream`]: whether the server may replay the creation of a tablespace, which writes outside its
    /// own directory.
    pub makes_tablespaces: bool,
}

mod as_text {
    use serde::{Deserialize as _, Deserializer, Serializer, de::Error as _};

    pub(crate) fn serialize<S: Serializer>(number: &u64, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(number)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

impl ReplayRange {
    /// The segments that the base backup does not contain completely; none if nothing is to be replayed.
    pub(crate) fn segment_numbers(&self, size_bits: u32) -> RangeInclusive<u64> {
        let last = self.to.segment_before(size_bits);
        (if self.to > self.from { self.from.segment_before(size_bits) } else { last + 1 })..=last
    }

    /// The histories and the segments; fails unless the chain is complete.
    pub fn files<'a>(
        &self,
        archive: &'a WalArchive,
    ) -> Result<(Vec<&'a WalObject>, Vec<&'a WalObject>), WalError> {
        let is_history = |one: &&WalObject| matches!(one.file, WalFile::History(_)) && archive.is_intact(one);
        let histories = archive.files.iter().map(|(stored, _)| stored).filter(is_history).collect();
        let numbers = self.segment_numbers(archive.size_bits);
        match archive.timelines.iter().find(|line| line.timeline == self.timeline) {
            _ if numbers.is_empty() => Ok((histories, Vec::new())),
            Some(line) => Ok((histories, archive.contiguous_segments(line, numbers)?)),
            None => {
                Err(WalError::TargetBeyondEnd(format!("the WAL has no timeline {} any more", self.timeline)))
            }
        }
    }
}

/// How many files like `sample` to fetch at a time.
pub(crate) fn read_ahead_count(reader: &WalReader<'_>, sample: &WalObject) -> usize {
    let max_files =
        if reader.repository.client().is_remote() { READ_AHEAD_FILES_MAX } else { READ_AHEAD_LOCAL_FILES };
    (READ_AHEAD_MAX_BYTES >> sample.summary.map_or(0, |summary| summary.size_bits)).clamp(1, max_files)
}

/// Calls `on_file` with the contents of `files` in order, until it returns false. The next ones are fetched
/// meanwhile.
pub fn read_in_order(
    reader: &WalReader<'_>,
    files: &[&WalObject],
    interrupt: &Interrupt,
    mut on_file: impl FnMut(&WalObject, Vec<u8>) -> Result<bool, WalError>,
) -> Result<(), WalError> {
    let count = files.first().map_or(0, |first| read_ahead_count(reader, first));
    thread::scope(|scope| {
        let (mut waiting, mut in_flight) = (files.iter(), VecDeque::new());
        for stored in files {
            let next_files = waiting.by_ref().take(count - in_flight.len());
            in_flight.extend(next_files.map(|next| scope.spawn(move || reader.read(next))));
            let Some(first) = in_flight.pop_front() else { break };
            let contents = first.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
            if interrupt.is_set() {
                return Err(WalError::Interrupted);
            }
            if !on_file(stored, contents)? {
                break;
            }
        }
        Ok(())
    })
}

/// Calls `body` with the stream of the range. If a file cannot be read, the stream ends early, which its reader must
/// treat as a failure; the reason is returned in place of the result.
pub fn with_stream<T>(
    reader: &WalReader<'_>,
    range: &ReplayRange,
    interrupt: &Interrupt,
    body: impl FnOnce(&mut WalStream) -> T,
) -> Result<T, WalError> {
    let archive = WalArchive::load(reader.repository, range.system)?.validated(reader.repository)?;
    let (histories, segments) = range.files(&archive)?;
    let (sender, receiver) = bounded(2);
    thread::scope(|scope| {
        let feeder = scope.spawn(move || {
            let mut scanner = WalScanner::default();
            for files in [histories, segments] {
                read_in_order(reader, &files, interrupt, |stored, contents| {
                    if !range.makes_tablespaces {
                        refuse_tablespaces(&mut scanner, &contents, range)?;
                    }
                    let block = if stored.summary.is_some() { BLOCK_BYTES } else { contents.len().max(1) };
                    let line = format!("{} {block} {}\n", stored.name, contents.len() / block);
                    Ok(sender.send(line.into_bytes()).is_ok() && sender.send(contents).is_ok())
                })?;
                // The server may have stopped before it.
                let _ = sender.send(b"end\n".to_vec());
            }
            Ok(())
        });
        let result = body(&mut WalStream { receiver, piece: Cursor::default() });
        feeder.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)).map(|()| result)
    })
}

fn refuse_tablespaces(scanner: &mut WalScanner, segment: &[u8], range: &ReplayRange) -> Result<(), WalError> {
    let mut first = None;
    scanner.scan(segment, |record| {
        if matches!(record.kind, WalRecordKind::Tablespace { .. })
            && record.start >= range.from
            && record.end <= range.to
        {
            first.get_or_insert(record.start);
        }
    });
    first.map_or(Ok(()), |at| Err(WalError::Tablespace { position: at.to_string() }))
}

pub struct WalStream {
    receiver: Receiver<Vec<u8>>,
    piece: Cursor<Vec<u8>>,
}

impl Read for WalStream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.piece.position() == self.piece.get_ref().len() as u64 {
            let Ok(piece) = self.receiver.recv() else { return Ok(0) };
            self.piece = Cursor::new(piece);
        }
        self.piece.read(buffer)
    }
}
