//! Provides the contents of one file as a reader, for the standard input of a program.
//!
//! A separate thread reads and verifies. If data is missing, the reader gets an error, never a plain end of
//! file, so that a program cannot mistake half a dump for a complete one.

use std::io::{self, Read, Write};
use std::thread;

use crossbeam_channel::{Receiver, Sender, bounded};

use crate::browse::browse_context::BrowseContext;
use crate::browse::cat::cat;
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::repo::snapshot::Snapshot;

/// Maximum number of pieces buffered for the reader.
const BUFFERED_PIECES_MAX: usize = 8;

/// Calls `body` with the contents of the file `path` of `snapshot`.
pub fn with_contents<T>(
    context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    path: &SnapPath,
    body: impl FnOnce(&mut ContentReader) -> T,
) -> T {
    thread::scope(|scope| {
        let (sender, receiver) = bounded(BUFFERED_PIECES_MAX);
        scope.spawn(move || {
            let mut writer = ChannelWriter(sender);
            match cat(context, snapshot, path, &mut writer) {
                // The reader has stopped reading.
                Err(BrowseError::Output(_)) => {}
                Err(error) => drop(writer.0.send(Err(io::Error::other(error)))),
                Ok(_) => drop(writer.0.send(Ok(Vec::new()))),
            }
        });
        let mut contents = ContentReader { receiver, piece: Vec::new(), position: 0, is_eof: false };
        // `contents` is dropped before the thread is joined: closing the channel makes the thread exit.
        let result = body(&mut contents);
        drop(contents);
        result
    })
}

struct ChannelWriter(Sender<io::Result<Vec<u8>>>);

impl Write for ChannelWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !bytes.is_empty() {
            self.0.send(Ok(bytes.to_vec())).map_err(|_| io::ErrorKind::BrokenPipe)?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The contents, verified before they are returned.
#[derive(Debug)]
pub struct ContentReader {
    receiver: Receiver<io::Result<Vec<u8>>>,
    piece: Vec<u8>,
    position: usize,
    is_eof: bool,
}

impl Read for ContentReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.position == self.piece.len() && !self.is_eof {
            // An empty piece marks the end; if the thread disappears without one, that is an error.
            let lost = || io::Error::other("reading ended unexpectedly");
            self.piece = self.receiver.recv().map_err(|_| lost())??;
            (self.position, self.is_eof) = (0, self.piece.is_empty());
        }
        let len = buffer.len().min(self.piece.len() - self.position);
        buffer[..len].copy_from_slice(&self.piece[self.position..self.position + len]);
        self.position += len;
        Ok(len)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_no_end_and_neither_is_silence() {
        let (sender, receiver) = bounded(8);
        let mut contents = ContentReader { receiver, piece: Vec::new(), position: 0, is_eof: false };
        ChannelWriter(sender.clone()).write_all(b"half").unwrap();
        sender.send(Err(io::Error::other("a chunk is damaged"))).unwrap();
        let mut out = Vec::new();
        let error = contents.read_to_end(&mut out).unwrap_err();
        assert_eq!((&out[..], error.to_string().as_str()), (&b"half"[..], "a chunk is damaged"));
        drop(sender);
        assert!(contents.read(&mut [0; 4]).is_err());
    }

    #[test]
    fn a_whole_file_ends() {
        let (sender, receiver) = bounded(8);
        let mut contents = ContentReader { receiver, piece: Vec::new(), position: 0, is_eof: false };
        ChannelWriter(sender.clone()).write_all(b"whole").unwrap();
        sender.send(Ok(Vec::new())).unwrap();
        assert_eq!(io::read_to_string(&mut contents).unwrap(), "whole");
    }
}
