//! Reads ranges of packs: the directory, single blocks, or adjacent blocks.
//!
//! The reader does no I/O itself; the caller passes a function that fetches a range of the object.

use std::ops::Range;

use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::limits;
use crate::base::secret::Secret32;
use crate::compress::{CompressError, Decompressor};
use crate::crypto::error::CryptoError;
use crate::crypto::sealed::{self, SealedHeader};
use crate::crypto::x25519::Identity;
use crate::pack::directory::{DirectoryError, PackDirectory, PackTrailer, TRAILER_BYTES};
use crate::store::kind::ObjectKind;

/// A pack that cannot be read. The caller adds the pack's name.
#[derive(Debug, thiserror::Error)]
pub enum PackError<E: std::error::Error + 'static> {
    /// The range could not be fetched.
    #[error("it cannot be fetched")]
    Fetch(#[source] E),
    /// The pack cannot be decrypted, or its bytes were altered.
    #[error("it cannot be decrypted")]
    Crypto(#[source] CryptoError),
    #[error(transparent)]
    Directory(DirectoryError),
    #[error("a block cannot be decompressed")]
    Block(#[source] CompressError),
    #[error("chunk {0} does not match its id")]
    Chunk(ChunkId),
    #[error("{0} bytes is not a valid pack size")]
    Length(u64),
}

/// A pack whose header is known.
#[derive(Clone)]
pub struct PackReader {
    header: SealedHeader,
    sealed_len: u64,
    plain_len: u64,
}

impl PackReader {
    /// Opens a pack of `sealed_len` bytes from its first bytes, with the identities for its kind.
    pub fn open<E: std::error::Error>(
        identities: &[Identity],
        sealed_len: u64,
        fetch: impl FnOnce(Range<u64>) -> Result<bytes::Bytes, E>,
    ) -> Result<Self, PackError<E>> {
        if sealed_len > limits::PACK_MAX_BYTES {
            return Err(PackError::Length(sealed_len));
        }
        let prefix =
            fetch(0..sealed_len.min(sealed::SEALED_HEADER_MAX_BYTES as u64)).map_err(PackError::Fetch)?;
        let header = sealed::open_header(identities, &prefix).map_err(PackError::Crypto)?;
        let plain_len = header.plaintext_len(sealed_len).map_err(PackError::Crypto)?;
        Ok(Self { header, sealed_len, plain_len })
    }

    /// The ciphertext range that covers the plaintext range `plain`.
    pub(crate) fn sealed_range<E: std::error::Error>(
        &self,
        plain: Range<u64>,
    ) -> Result<Range<u64>, PackError<E>> {
        self.header.sealed_range(plain, self.sealed_len).map_err(PackError::Crypto)
    }

    /// Decrypts the range `plain`. From `start` on, `fetched` is exactly its [`PackReader::sealed_range`]. Decrypts in
    /// place unless the buffer is shared.
    pub(crate) fn open_range<E: std::error::Error>(
        &self,
        plain: Range<u64>,
        fetched: bytes::Bytes,
        start: usize,
    ) -> Result<Vec<u8>, PackError<E>> {
        let opened = if fetched.is_unique() {
            self.header.open_in_place(plain, self.sealed_len, fetched.into(), start)
        } else {
            self.header.open_range(plain, self.sealed_len, fetched.get(start..).unwrap_or_default())
        };
        opened.map_err(PackError::Crypto)
    }

    /// Fetches and decrypts one range of the plaintext.
    pub(crate) fn read_range<E: std::error::Error>(
        &self,
        plain: Range<u64>,
        fetch: &mut impl FnMut(Range<u64>) -> Result<bytes::Bytes, E>,
    ) -> Result<Vec<u8>, PackError<E>> {
        let ciphertext = fetch(self.sealed_range(plain.clone())?).map_err(PackError::Fetch)?;
        self.open_range(plain, ciphertext, 0)
    }

    pub fn read_directory<E: std::error::Error>(
        &self,
        fetch: &mut impl FnMut(Range<u64>) -> Result<bytes::Bytes, E>,
    ) -> Result<PackDirectory, PackError<E>> {
        let Some(trailer_offset) = self.plain_len.checked_sub(TRAILER_BYTES as u64) else {
            return Err(PackError::Length(self.sealed_len));
        };
        let bytes = self.read_range(trailer_offset..self.plain_len, fetch)?;
        let bytes: &[u8; TRAILER_BYTES] =
            bytes.as_slice().try_into().map_err(|_| PackError::Length(self.sealed_len))?;
        let trailer = PackTrailer::decode(bytes, trailer_offset).map_err(PackError::Directory)?;
        let start = trailer.directory_offset;
        let frame = self.read_range(start..start + u64::from(trailer.directory_len), fetch)?;
        PackDirectory::decode(&frame, start).map_err(PackError::Directory)
    }

    /// Fetches one block and decompresses it.
    pub(crate) fn read_block<E: std::error::Error>(
        &self,
        frame: Range<u64>,
        raw_len: u32,
        decompressor: &mut Decompressor,
        fetch: &mut impl FnMut(Range<u64>) -> Result<bytes::Bytes, E>,
    ) -> Result<Vec<u8>, PackError<E>> {
        let frame = self.read_range(frame, fetch)?;
        decompressor.decompress(&frame, raw_len as usize).map_err(PackError::Block)
    }

    /// Like [`PackReader::read_block`], but for a damaged block: the result is correct up to the damage and
    /// arbitrary after it. The caller must verify each chunk.
    pub fn read_damaged_block<E: std::error::Error>(
        &self,
        frame: Range<u64>,
        raw_len: u32,
        decompressor: &mut Decompressor,
        fetch: &mut impl FnMut(Range<u64>) -> Result<bytes::Bytes, E>,
    ) -> Result<Vec<u8>, PackError<E>> {
        let ciphertext = fetch(self.sealed_range(frame.clone())?).map_err(PackError::Fetch)?;
        let frame =
            self.header.open_damaged(frame, self.sealed_len, &ciphertext).map_err(PackError::Crypto)?;
        decompressor.decompress_damaged(&frame, raw_len as usize).map_err(PackError::Block)
    }

    /// Reads a whole pack; returns its directory if the callback confirms that every chunk matches its id.
    pub fn verify_all_chunks<E: std::error::Error>(
        &self,
        fetch: &mut impl FnMut(Range<u64>) -> Result<bytes::Bytes, E>,
        matches_id: impl Fn(ChunkKind, &ChunkId, &[u8]) -> bool,
    ) -> Result<PackDirectory, PackError<E>> {
        let directory = self.read_directory(fetch)?;
        // The padding may fill whole pieces, which nothing else decrypts.
        let frames_end = directory.blocks.iter().map(|block| u64::from(block.frame_len)).sum();
        self.read_range(frames_end..self.plain_len, fetch)?;
        let mut decompressor = Decompressor::new().map_err(PackError::Block)?;
        for block in &directory.blocks {
            let frame = u64::from(block.offset)..u64::from(block.offset) + u64::from(block.frame_len);
            let plain = self.read_block(frame, block.raw_len, &mut decompressor, fetch)?;
            let mut rest = plain.as_slice();
            for (id, len) in &block.chunks {
                // `PackDirectory::decode` has checked that the lengths add up.
                let (chunk, after) = rest.split_at(*len as usize);
                if !matches_id(directory.kind, id, chunk) {
                    return Err(PackError::Chunk(*id));
                }
                rest = after;
            }
        }
        Ok(directory)
    }
}

/// The id of a chunk with the contents `plain`, under the key for its kind.
pub fn chunk_id(key: &Secret32, plain: &[u8]) -> ChunkId {
    ChunkId(*blake3::keyed_hash(key.expose(), plain).as_bytes())
}

pub fn pack_key(name: &PackName) -> String {
    let name = name.to_string();
    format!("{}{}/{}", ObjectKind::Pack.prefix(), &name[..2], name)
}

/// True if the name marks a pack of trees. Breaks the tie when segments disagree on a pack's kind.
pub fn is_meta_name(name: &PackName) -> bool {
    name.0[0] < 0x10
}

pub(crate) fn pack_name(key: &str) -> Option<PackName> {
    let (prefix, name) = key.strip_prefix(ObjectKind::Pack.prefix())?.split_once('/')?;
    if !name.starts_with(prefix) || prefix.len() != 2 {
        return None;
    }
    PackName::parse(name)
}

impl std::fmt::Debug for PackReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PackReader({} bytes)", self.sealed_len)
    }
}
