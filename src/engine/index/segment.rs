//! Segments: the index as the repository stores it, in immutable objects, each sealed and signed.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::base::ids::{ChunkId, ObjectHash, SegmentName, SnapshotId};
use crate::base::limits;
use crate::compress::{self, CompressError};
use crate::crypto::derive::random_bytes;
use crate::crypto::error::CryptoError;
use crate::crypto::sealed;
use crate::crypto::x25519::{Identity, Recipient};
use crate::index::rows::{
    BLOCK_ROW_BYTES, BlockRow, CHUNK_ROW_BYTES, ChunkLocation, ChunkRow, PACK_ROW_BYTES, PackRow,
};
use crate::pack::directory::PackDirectory;
use crate::pack::padding::pad_with_trailer;
use crate::store::kind::ObjectKind;

/// First bytes of a segment's body; the last byte is the version.
const MAGIC: &[u8; 8] = b"LBSEG\0\0\x01";
/// Bytes of the Ed25519 signature that ends the body.
const SIGNATURE_BYTES: usize = 64;
/// The zstd level for segments. Ids are incompressible, and the rest compresses well at any level.
const COMPRESSION_LEVEL: i32 = 1;
pub(crate) const SIGN_CONTEXT: &str = "segment";

/// The publisher of a segment, and its place in the publisher's sequence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SegmentHeader<C = serde_json::Value> {
    pub session: SnapshotId,
    pub host: String,
    /// Number within the session, from 0.
    pub number: u32,
    /// Hash of the session's previous segment; `None` for the first.
    pub previous: Option<ObjectHash>,
    /// The host's certificate, as defined by `repo::keys::certificate`.
    pub certificate: C,
    /// For merged segments: the certificate of the key that published the packs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub publisher: Option<C>,
    /// For a merged segment: the segments that it replaces.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replaces: Vec<SegmentName>,
    /// The number of the epoch record that the session uses; `None` if merged, or from an earlier release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<u64>,
    /// True if the session commits its snapshot next; see `repo::status::commit_markers`.
    #[serde(default, rename = "last", skip_serializing_if = "std::ops::Not::not")]
    pub is_last: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SegmentRows {
    pub packs: Vec<PackRow>,
    pub blocks: Vec<BlockRow>,
    /// Chunks, sorted by id.
    pub chunks: Vec<ChunkRow>,
}

#[derive(Clone, Debug)]
pub struct Segment {
    pub header: SegmentHeader,
    pub rows: SegmentRows,
    /// The signed hash: BLAKE3 of the body, excluding the signature.
    pub signed_hash: [u8; 32],
    /// The host's signature over `signed_hash`.
    pub signature: [u8; 64],
}

/// A segment that cannot be encoded or decoded.
#[derive(Debug, thiserror::Error)]
pub enum SegmentError {
    /// The segment cannot be decrypted, or was altered.
    #[error("it cannot be decrypted")]
    Crypto(#[source] CryptoError),
    #[error("it cannot be decompressed")]
    Compress(#[source] CompressError),
    /// The header is not valid JSON of the expected shape.
    #[error("its header is damaged")]
    Header(#[source] serde_json::Error),
    #[error("it is damaged: {0}")]
    Rows(&'static str),
    /// The signature is not valid, or not one that the caller accepts.
    #[error("its signature is invalid: {0}")]
    Signature(String),
}

impl<C> SegmentHeader<C> {
    /// The header of a session's first segment, with no optional fields set.
    pub(crate) fn first(session: SnapshotId, host: &str, certificate: C) -> Self {
        Self {
            session,
            host: host.to_owned(),
            number: 0,
            previous: None,
            certificate,
            publisher: None,
            replaces: Vec::new(),
            epoch: None,
            is_last: false,
        }
    }
}

impl SegmentRows {
    /// Adds everything that a pack's directory contains.
    pub fn add_pack(&mut self, pack: PackRow, directory: &PackDirectory) {
        let pack_row = self.packs.len() as u32;
        self.packs.push(pack);
        for block in &directory.blocks {
            let block_row = self.blocks.len() as u32;
            self.blocks.push(BlockRow {
                pack: pack_row,
                offset: block.offset,
                frame_len: block.frame_len,
                raw_len: block.raw_len,
            });
            let mut offset = 0;
            for (id, len) in &block.chunks {
                self.chunks.push(ChunkRow { id: *id, block: block_row, offset, len: *len });
                offset += len;
            }
        }
    }

    /// Adds the rows of another segment.
    pub(crate) fn append(&mut self, other: SegmentRows) {
        let (pack_base, block_base) = (self.packs.len() as u32, self.blocks.len() as u32);
        self.packs.extend(other.packs);
        self.blocks
            .extend(other.blocks.into_iter().map(|row| BlockRow { pack: row.pack + pack_base, ..row }));
        self.chunks
            .extend(other.chunks.into_iter().map(|row| ChunkRow { block: row.block + block_base, ..row }));
    }

    /// The location of the chunk `id`, once the chunks are sorted.
    pub(crate) fn find(&self, id: &ChunkId) -> Option<ChunkLocation> {
        let chunk = &self.chunks[self.chunks.binary_search_by_key(id, |chunk| chunk.id).ok()?];
        let block = self.blocks.get(chunk.block as usize)?;
        ChunkLocation::join(self.packs.get(block.pack as usize)?, block, chunk)
    }

    /// Sorts the chunks; call it before encoding.
    pub fn sort(&mut self) {
        self.chunks.sort_unstable_by_key(|a| a.id);
    }
}

/// Encodes the object; `sign` signs the 32-byte hash of the body with [`SIGN_CONTEXT`].
pub fn encode_segment(
    header: &SegmentHeader<impl Serialize>,
    rows: &SegmentRows,
    recipient: &Recipient,
    sign: impl FnOnce(&[u8; 32]) -> [u8; 64],
) -> Result<Bytes, SegmentError> {
    let header_json = serde_json::to_vec(header).map_err(SegmentError::Header)?;
    let mut body = Vec::with_capacity(
        64 + header_json.len()
            + rows.packs.len() * PACK_ROW_BYTES
            + rows.blocks.len() * BLOCK_ROW_BYTES
            + rows.chunks.len() * CHUNK_ROW_BYTES,
    );
    body.extend_from_slice(MAGIC);
    for count in [header_json.len(), rows.packs.len(), rows.blocks.len(), rows.chunks.len()] {
        body.extend_from_slice(&(count as u32).to_le_bytes());
    }
    body.extend_from_slice(&header_json);
    rows.packs.iter().for_each(|row| row.encode(&mut body));
    rows.blocks.iter().for_each(|row| row.encode(&mut body));
    rows.chunks.iter().for_each(|row| row.encode(&mut body));
    let signature = sign(blake3::hash(&body).as_bytes());
    body.extend_from_slice(&signature);
    let mut plain = compress::compress_record(&body, COMPRESSION_LEVEL).map_err(SegmentError::Compress)?;
    drop(body);
    pad_with_trailer(&mut plain, &[]);
    sealed::seal_in_place(recipient, plain).map(Bytes::from).map_err(SegmentError::Crypto)
}

/// Decodes a segment; the caller checks the signature.
pub fn decode_segment(identities: &[Identity], object: &[u8]) -> Result<Segment, SegmentError> {
    let plain = sealed::open(identities, object).map_err(SegmentError::Crypto)?;
    let body = compress::decompress_stream(&plain, limits::SEGMENT_MAX_BYTES as usize)
        .map_err(SegmentError::Compress)?;
    drop(plain);
    let truncated_error = SegmentError::Rows("it is truncated");
    let Some((signed, signature)) = body.split_last_chunk::<SIGNATURE_BYTES>() else {
        return Err(truncated_error);
    };
    let Some((head, rest)) = signed.split_first_chunk::<24>() else { return Err(truncated_error) };
    if &head[..8] != MAGIC {
        return Err(SegmentError::Rows("its magic number or version is unknown"));
    }
    let count = |at: usize| u32::from_le_bytes([head[at], head[at + 1], head[at + 2], head[at + 3]]) as usize;
    let (header_len, pack_count, block_count, chunk_count) = (count(8), count(12), count(16), count(20));
    let pack_bytes = pack_count.checked_mul(PACK_ROW_BYTES);
    let block_bytes = block_count.checked_mul(BLOCK_ROW_BYTES);
    let chunk_bytes = chunk_count.checked_mul(CHUNK_ROW_BYTES);
    let (Some(pack_bytes), Some(block_bytes), Some(chunk_bytes)) = (pack_bytes, block_bytes, chunk_bytes)
    else {
        return Err(SegmentError::Rows("its counts are out of range"));
    };
    let total =
        [pack_bytes, block_bytes, chunk_bytes].iter().try_fold(header_len, |sum, n| sum.checked_add(*n));
    if total != Some(rest.len()) {
        return Err(SegmentError::Rows("its length does not match its row counts"));
    }
    let (header_json, rest) = rest.split_at(header_len);
    let (pack_rows, rest) = rest.split_at(pack_bytes);
    let (block_rows, chunk_rows) = rest.split_at(block_bytes);
    let header = serde_json::from_slice(header_json).map_err(SegmentError::Header)?;
    let rows = decode_rows(pack_rows, block_rows, chunk_rows).map_err(SegmentError::Rows)?;
    Ok(Segment { header, rows, signed_hash: *blake3::hash(signed).as_bytes(), signature: *signature })
}

fn decode_rows(packs: &[u8], blocks: &[u8], chunks: &[u8]) -> Result<SegmentRows, &'static str> {
    fn decode_all<const N: usize, Row>(
        bytes: &[u8],
        decode: impl Fn(&[u8]) -> Option<Row>,
    ) -> Option<Vec<Row>> {
        bytes.as_chunks::<N>().0.iter().map(|row| decode(row)).collect()
    }
    let rows = SegmentRows {
        packs: decode_all::<PACK_ROW_BYTES, _>(packs, PackRow::decode).ok_or("a pack's row is damaged")?,
        blocks: decode_all::<BLOCK_ROW_BYTES, _>(blocks, BlockRow::decode)
            .ok_or("a block's row is damaged")?,
        chunks: decode_all::<CHUNK_ROW_BYTES, _>(chunks, ChunkRow::decode)
            .ok_or("a chunk's row is damaged")?,
    };
    if rows.blocks.iter().any(|block| block.pack as usize >= rows.packs.len()) {
        return Err("a block refers to an unknown pack");
    }
    if rows.chunks.iter().any(|chunk| chunk.block as usize >= rows.blocks.len()) {
        return Err("a chunk refers to an unknown block");
    }
    if rows.chunks.windows(2).any(|pair| pair[0].id > pair[1].id) {
        return Err("its chunks are not sorted");
    }
    Ok(rows)
}

/// A name for a segment of `session`. It has the same suffix as the session's id, and so as all snapshot ids of its host.
pub(crate) fn new_name(session: &SnapshotId) -> SegmentName {
    let mut name = session.0;
    name[..12].copy_from_slice(&random_bytes::<12>());
    SegmentName(name)
}

/// Whether the name suggests that the host of `snapshot` has written the segment.
pub(crate) fn is_of_host(name: &SegmentName, snapshot: &SnapshotId) -> bool {
    name.0[12..] == snapshot.0[12..]
}

pub(crate) fn segment_key(name: &SegmentName) -> String {
    format!("{}{name}", ObjectKind::Segment.prefix())
}

/// Parses an object key; `None` if it is not a segment's.
pub(crate) fn segment_name(key: &str) -> Option<SegmentName> {
    SegmentName::parse(key.strip_prefix(ObjectKind::Segment.prefix())?)
}
