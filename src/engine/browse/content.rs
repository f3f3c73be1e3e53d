//! Assembles the contents of a file from its chunks and holes.

use std::io::{self, Write};

use crate::repo::tree::TreeEntry;

/// Zeros are written in pieces of this size.
static ZEROS: [u8; 64 << 10] = [0; 64 << 10];

/// Writes the contents of one file in order: chunks as they arrive, with zeros for the holes between them.
#[derive(Clone, Debug, Default)]
pub(crate) struct ContentWriter {
    size: u64,
    position: u64,
    later_holes: std::vec::IntoIter<(u64, u64)>,
    next_hole: Option<(u64, u64)>,
}

#[derive(Debug)]
pub(crate) enum ContentWriteError {
    /// The chunks are longer than the file.
    TooLong,
    Output(io::Error),
}

impl ContentWriter {
    pub(crate) fn new(entry: &TreeEntry) -> Self {
        let mut holes = entry.holes.clone().into_iter();
        let hole = holes.next();
        Self { size: entry.size, position: 0, later_holes: holes, next_hole: hole }
    }

    /// Remaining bytes.
    fn remaining_bytes(&self) -> u64 {
        self.size.saturating_sub(self.position)
    }

    /// Writes the next `bytes` of content, and the holes before and between them.
    pub(crate) fn write(&mut self, mut bytes: &[u8], out: &mut dyn Write) -> Result<(), ContentWriteError> {
        while !bytes.is_empty() {
            self.write_holes(out)?;
            let end = self.next_hole.map_or(self.size, |(start, _)| start);
            let available = end.saturating_sub(self.position);
            let write_len = usize::try_from(available).unwrap_or(usize::MAX).min(bytes.len());
            if write_len == 0 {
                return Err(ContentWriteError::TooLong);
            }
            let (head, rest) = bytes.split_at(write_len);
            out.write_all(head).map_err(ContentWriteError::Output)?;
            self.position += write_len as u64;
            bytes = rest;
        }
        Ok(())
    }

    /// Writes `len` zeros in place of a lost chunk.
    pub(crate) fn write_lost(&mut self, len: u64, out: &mut dyn Write) -> Result<(), ContentWriteError> {
        let mut remaining = len;
        while remaining > 0 {
            let write_len = remaining.min(ZEROS.len() as u64);
            self.write(&ZEROS[..write_len as usize], out)?;
            remaining -= write_len;
        }
        Ok(())
    }

    /// Writes the holes at the end; returns how many bytes of content are missing.
    pub(crate) fn finish(&mut self, out: &mut dyn Write) -> Result<u64, ContentWriteError> {
        self.write_holes(out)?;
        Ok(self.remaining_bytes())
    }

    /// Fills the rest with zeros.
    pub(crate) fn pad_with_zeros(&mut self, out: &mut dyn Write) -> io::Result<()> {
        let remaining = self.remaining_bytes();
        self.position = self.size;
        write_zeros(remaining, out)
    }

    fn write_holes(&mut self, out: &mut dyn Write) -> Result<(), ContentWriteError> {
        while let Some((start, len)) = self.next_hole.filter(|(start, _)| *start <= self.position) {
            // Checked when the tree was decoded: holes are in order, separate, and within the size.
            let end = start.saturating_add(len).min(self.size);
            write_zeros(end.saturating_sub(self.position), out).map_err(ContentWriteError::Output)?;
            self.position = end;
            self.next_hole = self.later_holes.next();
        }
        Ok(())
    }
}

pub(crate) fn write_zeros(len: u64, out: &mut dyn Write) -> io::Result<()> {
    let mut remaining = len;
    while remaining > 0 {
        let write_len = remaining.min(ZEROS.len() as u64);
        out.write_all(&ZEROS[..write_len as usize])?;
        remaining -= write_len;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn body(size: u64, holes: &[(u64, u64)]) -> ContentWriter {
        let mut holes = Vec::from(holes).into_iter();
        let hole = holes.next();
        ContentWriter { size, position: 0, later_holes: holes, next_hole: hole }
    }

    #[test]
    fn holes_come_out_as_zeros_at_their_places() {
        let mut out = Vec::new();
        let mut body = body(12, &[(0, 2), (5, 3), (10, 2)]);
        body.write(b"ab", &mut out).unwrap();
        body.write(b"cde", &mut out).unwrap();
        assert_eq!(body.finish(&mut out).unwrap(), 0);
        assert_eq!(out, b"\0\0abc\0\0\0de\0\0");
    }

    #[test]
    fn content_that_is_too_long_or_too_short_is_told() {
        let mut out = Vec::new();
        assert!(matches!(body(3, &[]).write(b"abcd", &mut out), Err(ContentWriteError::TooLong)));
        let mut short = body(9, &[(4, 2)]);
        short.write(b"abc", &mut out).unwrap();
        assert_eq!(short.finish(&mut out).unwrap(), 6);
        assert!(matches!(body(4, &[(0, 4)]).write(b"x", &mut out), Err(ContentWriteError::TooLong)));
    }
}
