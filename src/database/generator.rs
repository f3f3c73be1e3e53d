//! Generates a program's input on demand, while the program reads it.

use std::io::{self, Read};

/// A reader of the text that a function appends to a buffer, call by call, until it returns false.
pub(crate) struct GeneratorReader<F> {
    produce: F,
    buffer: Vec<u8>,
    offset: usize,
    has_ended: bool,
}

impl<F: FnMut(&mut Vec<u8>) -> io::Result<bool>> GeneratorReader<F> {
    pub(crate) fn new(produce: F) -> Self {
        Self { produce, buffer: Vec::new(), offset: 0, has_ended: false }
    }
}

impl<F: FnMut(&mut Vec<u8>) -> io::Result<bool>> Read for GeneratorReader<F> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        while self.offset == self.buffer.len() && !self.has_ended {
            self.buffer.clear();
            self.offset = 0;
            self.has_ended = !(self.produce)(&mut self.buffer)?;
        }
        let len = (&self.buffer[self.offset..]).read(buf)?;
        self.offset += len;
        Ok(len)
    }
}
