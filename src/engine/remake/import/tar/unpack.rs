//! Detects an archive's compression from its first bytes, and decompresses it.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use flate2::bufread::GzDecoder;

use crate::compress::foreign_decoder;
use crate::remake::import::error::ImportError;
use crate::remake::import::tar::header::{BLOCK_BYTES, TarHeader};

const BUFFER_BYTES: usize = 256 << 10;
/// Compressors that are not built in, by their magic numbers.
const UNSUPPORTED_COMPRESSORS: [(&[u8], &str); 4] =
    [(b"\xfd7zXZ\0", "xz"), (b"BZh", "bzip2"), (b"\x04\x22\x4d\x18", "lz4"), (b"LZIP", "lzip")];

/// The tar stream in `input`, which is called `name`.
pub(crate) fn open<'i>(input: Box<dyn Read + 'i>, name: &str) -> Result<Box<dyn Read + 'i>, ImportError> {
    let archive_error = |source| ImportError::Archive { name: name.to_owned(), source };
    let (head, input) = peek(input).map_err(archive_error)?;
    if is_tar(&head) {
        return Ok(Box::new(input));
    }
    let plain: Box<dyn Read + 'i> = match head.as_slice() {
        [] => return Err(ImportError::Empty { name: name.to_owned() }),
        [0x1f, 0x8b, ..] => Box::new(PaddedGzipReader(Some(GzDecoder::new(input)))),
        // A zstd frame, or a skippable frame, which pzstd writes first.
        [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => {
            Box::new(foreign_decoder(input).map_err(archive_error)?)
        }
        _ => {
            let name = name.to_owned();
            return Err(match UNSUPPORTED_COMPRESSORS.iter().find(|(mark, _)| head.starts_with(mark)) {
                Some((_, program)) => ImportError::Compressed { name, program },
                None => ImportError::NotTar { name },
            });
        }
    };
    match peek(plain).map_err(archive_error)? {
        (head, plain) if is_tar(&head) => Ok(Box::new(plain)),
        _ => Err(ImportError::NotTar { name: name.to_owned() }),
    }
}

/// The first block of `input`, and a reader for the whole input.
fn peek<'i>(mut input: Box<dyn Read + 'i>) -> io::Result<(Vec<u8>, impl BufRead + 'i)> {
    let mut head = Vec::new();
    input.by_ref().take(BLOCK_BYTES as u64).read_to_end(&mut head)?;
    Ok((head.clone(), BufReader::with_capacity(BUFFER_BYTES, Cursor::new(head).chain(input))))
}

fn is_tar(head: &[u8]) -> bool {
    head.try_into().map(TarHeader).is_ok_and(|header| header.is_valid() || header.is_zeros())
}

/// Any number of gzip members. Unlike `MultiGzDecoder`, it accepts the zeros that tar pads a pipe with.
struct PaddedGzipReader<R>(Option<GzDecoder<R>>);

impl<R: BufRead> Read for PaddedGzipReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(member) = self.0.as_mut().filter(|_| !buffer.is_empty()) {
            let len = member.read(buffer)?;
            if len > 0 {
                return Ok(len);
            }
            let input = member.get_mut();
            while input.fill_buf()?.first() == Some(&0) {
                input.consume(1);
            }
            let has_more = !input.fill_buf()?.is_empty();
            self.0 = self.0.take().filter(|_| has_more).map(|member| GzDecoder::new(member.into_inner()));
        }
        Ok(0)
    }
}
