//! Shares one stream of statements among several `psql`, so that a parallel load needs no temporary file.
//!
//! The stream is as `pg_restore` prints data: settings, which every connection gets, and then entries, each of which goes to
//! whichever connection is free. A large `COPY` is cut into several, so that one table can keep all of them busy.

use std::io::{self, BufRead, BufReader, Read};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use crossbeam_channel::{Receiver, Sender, bounded, unbounded};
use engine::base::error_kind::chain;
use engine::base::monitor::Interrupt;
use engine::sys::command::{ChildInput, Invocation};
use machine::action::checksums::{DatabaseChecksums, postgres};
use memchr::{memmem, memrchr};

use crate::generator::GeneratorReader;

/// The line before the stream, with the number of connections, and perhaps [`UNORDERED`].
const HEADER_PREFIX: &str = "-- connections: ";
const ENTRY_PREFIX: &[u8] = b"-- Data for Name: ";
const END_OF_ROWS: &[u8] = b"\\.\n";
/// Without this word, all parts of a table go to one connection, which keeps the order of its rows.
pub(crate) const UNORDERED: &str = "unordered";
/// Each connection holds one such part in memory.
const PART_BYTES: usize = 8 << 20;
const PIPE_BYTES: usize = 64 << 10;

/// Parts that one connection takes in a row.
type PartSequence = Receiver<Vec<u8>>;

/// Returns the checksums of the data that the copies of `worker` print; `None` if `text` has no stream.
pub fn run_parallel(
    text: &mut dyn Read,
    worker: &Invocation,
    interrupt: &Interrupt,
) -> io::Result<Option<DatabaseChecksums>> {
    let mut text = BufReader::with_capacity(PIPE_BYTES, text);
    let parse_header = |line: Vec<u8>| {
        let mut words = str::from_utf8(&line).ok()?.strip_prefix(HEADER_PREFIX)?.split(' ');
        Some((words.next()?.parse::<u16>().ok()?, words.next() != Some(UNORDERED)))
    };
    let Some((connection_count, is_ordered)) =
        (&mut text).split(b'\n').map_while(Result::ok).find_map(parse_header)
    else {
        return Ok(None);
    };
    let (recycle_sender, recycle_receiver) = unbounded();
    let (mut parts, recycle_sender) =
        (PartReader { text, copy: None, free_buffers: recycle_receiver }, &recycle_sender);
    let (settings, has_failed) = (&parts.read()?, &AtomicBool::new(false));
    thread::scope(|scope| {
        let (sender, receiver) = bounded(0);
        let start = |receiver| {
            scope.spawn(move || {
                run_worker(worker, settings, receiver, recycle_sender, interrupt)
                    .inspect_err(|_| has_failed.store(true, Ordering::Relaxed))
            })
        };
        let workers: Vec<_> = std::iter::repeat_n(receiver, connection_count.into()).map(start).collect();
        parts.distribute(sender, is_ordered, has_failed)?;
        let mut checksums = DatabaseChecksums::default();
        for worker in workers {
            checksums.merge(worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?);
        }
        Ok(Some(checksums))
    })
}

fn run_worker(
    worker: &Invocation,
    settings: &[u8],
    sequences: Receiver<PartSequence>,
    recycle_sender: &Sender<Vec<u8>>,
    interrupt: &Interrupt,
) -> io::Result<DatabaseChecksums> {
    let mut parts = sequences.into_iter().flatten();
    let mut input = settings.chain(GeneratorReader::new(|out: &mut Vec<u8>| {
        Ok(parts.next().map(|part| recycle_sender.send(std::mem::replace(out, part))).is_some())
    }));
    let mut checksums = Ok(DatabaseChecksums::default());
    let mut reader =
        |text: &mut dyn Read| checksums = read_checksums(&mut BufReader::with_capacity(PIPE_BYTES, text));
    let finished = worker.run_into(ChildInput::Stream(&mut input), Some(interrupt), Some(&mut reader));
    let finished = finished.map_err(|error| io::Error::other(chain(&error)))?;
    if finished.is_success() {
        checksums
    } else {
        Err(io::Error::other(format!("psql {}", finished.describe())))
    }
}

fn read_checksums(text: &mut dyn BufRead) -> io::Result<DatabaseChecksums> {
    let mut checksums = DatabaseChecksums::default();
    while !text.fill_buf()?.is_empty() {
        checksums.merge(postgres::read(text)?);
    }
    Ok(checksums)
}

struct PartReader<R> {
    text: BufReader<R>,
    /// The statement whose rows are being read.
    copy: Option<Vec<u8>>,
    /// Buffers to reuse. A new one would cost a page fault for each of its pages.
    free_buffers: Receiver<Vec<u8>>,
}

impl<R: Read> PartReader<R> {
    fn distribute(
        &mut self,
        sequences: Sender<PartSequence>,
        is_ordered: bool,
        has_failed: &AtomicBool,
    ) -> io::Result<()> {
        while !has_failed.load(Ordering::Relaxed) {
            let (mut part, (part_sender, part_receiver)) = (self.read()?, bounded(0));
            if part.is_empty() || sequences.send(part_receiver).is_err() {
                break;
            }
            while part_sender.send(part).is_ok() && self.copy.is_some() && is_ordered {
                part = self.read()?;
            }
        }
        Ok(())
    }

    /// Moves the whole rows in the buffer to `part`, without looking at each.
    fn take_buffered_rows(&mut self, part: &mut Vec<u8>) {
        let text = self.text.buffer();
        let rows = &text[..memmem::find(text, END_OF_ROWS).unwrap_or(text.len())];
        let len = memrchr(b'\n', rows).map_or(0, |last| last + 1);
        part.extend_from_slice(&rows[..len]);
        self.text.consume(len);
    }

    /// Reads whole statements, and stops before the next TOC entry. Returns an empty buffer at the end of the dump.
    fn read(&mut self) -> io::Result<Vec<u8>> {
        let mut part = self.free_buffers.try_recv().unwrap_or_default();
        part.extend(self.copy.iter().flatten());
        while part.len() < PART_BYTES {
            if self.copy.is_some() {
                self.take_buffered_rows(&mut part);
            }
            let start = part.len();
            if self.text.read_until(b'\n', &mut part)? == 0 {
                return if self.copy.is_none() { Ok(part) } else { Err(io::ErrorKind::UnexpectedEof.into()) };
            }
            let line = &part[start..];
            if self.copy.is_some() {
                self.copy.take_if(|_| line == END_OF_ROWS);
            } else if line.starts_with(ENTRY_PREFIX) {
                break;
            } else if line == b"SET transaction_timeout = 0;\n" {
                // Older servers do not support this setting, and newer ones get it as an option.
                part.truncate(start);
            } else if !line.starts_with(b"--") {
                let mut statement = part.split_off(start);
                statement.pop();
                postgres::complete_statement(&mut self.text, &mut statement)?;
                statement.push(b'\n');
                part.extend_from_slice(&statement);
                self.copy = statement.starts_with(b"COPY ").then_some(statement);
            }
        }
        part.extend(self.copy.iter().flat_map(|_| END_OF_ROWS));
        Ok(part)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_is_in_one_part_whatever_it_looks_like() {
        let rows: String = (0..2000).map(|n| format!("-- Data for Name: '{n:0$}\\\\.\n", n * 10)).collect();
        let text = format!(
            "COPY public.\"a\nb\" (x) FROM stdin;\n{rows}\\.\n-- Data for Name: c\nCOPY public.c (x) FROM stdin;\n1\n\\.\n"
        );
        let sums = |text: &[u8]| {
            postgres::read(&mut &[text, postgres::END_MARKER.as_bytes(), b"\n"].concat()[..]).unwrap()
        };
        let parts = |len| PartReader {
            text: BufReader::new(&text.as_bytes()[..len]),
            copy: None,
            free_buffers: unbounded().1,
        };
        for (is_ordered, lengths) in [(true, vec![3, 1]), (false, vec![1; 4])] {
            let ((sender, receiver), mut all) = (bounded(0), DatabaseChecksums::default());
            let turns: Vec<Vec<Vec<u8>>> = thread::scope(|scope| {
                scope.spawn(|| {
                    parts(text.len()).distribute(sender, is_ordered, &AtomicBool::new(false)).unwrap()
                });
                receiver.into_iter().map(Vec::from_iter).collect()
            });
            assert_eq!(turns.iter().map(Vec::len).collect::<Vec<_>>(), lengths);
            turns.iter().flatten().for_each(|part| all.merge(sums(part)));
            assert_eq!(all, sums(text.as_bytes()));
        }
        assert!(parts(50_000).read().is_err());
    }
}
