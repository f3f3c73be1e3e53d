//! Reads blocks of file contents that are close together in a pack with one request.

use bytes::Bytes;

use crate::base::buffer_pool;
use crate::compress::Decompressor;
use crate::index::rows::ChunkLocation;
use crate::pack::reader::PackError;
use crate::repo::read::{IndexedRepository, ReadError, pack_error};
use crate::store::window::REMOTE_GAP_BYTES;

/// Maximum size of a span, both as fetched and uncompressed, unless it is a single block.
const SPAN_MAX_BYTES: u64 = 4 << 20;

fn is_same_block(one: &ChunkLocation, other: &ChunkLocation) -> bool {
    let block = |location: &ChunkLocation| {
        (location.pack, location.block_offset, location.frame_len, location.raw_len)
    };
    block(one) == block(other)
}

impl IndexedRepository {
    /// Groups `items` into pack ranges that [`Self::read_span`] fetches with one request each, in the order of `items`.
    pub(crate) fn spans<T>(&self, items: Vec<(ChunkLocation, T)>) -> Vec<Vec<(ChunkLocation, T)>> {
        let gap_bytes = if self.is_remote() { REMOTE_GAP_BYTES } else { 0 };
        let mut items: Vec<_> = items.into_iter().enumerate().collect();
        items.sort_by_key(|(_, (place, _))| (place.pack, place.block_offset));
        let mut spans: Vec<(usize, Vec<(ChunkLocation, T)>)> = Vec::new();
        let mut span_bytes = 0;
        for (rank, (location, item)) in items {
            let last = spans.last().and_then(|(_, span)| span.last()).map(|(last, _)| *last);
            let last = last.filter(|last| (last.pack, last.pack_len) == (location.pack, location.pack_len));
            let gap = last.map(|last| u64::from(location.block_offset).saturating_sub(last.frame().end));
            let is_shared = last.is_some_and(|last| is_same_block(&last, &location));
            let block_bytes = if is_shared { 0 } else { u64::from(location.raw_len.max(location.frame_len)) };
            let gap = gap.filter(|gap| {
                is_shared || *gap <= gap_bytes && span_bytes + gap + block_bytes <= SPAN_MAX_BYTES
            });
            match spans.last_mut().zip(gap) {
                Some(((first, span), gap)) => {
                    (*first, span_bytes) = (rank.min(*first), span_bytes + gap + block_bytes);
                    span.push((location, item));
                }
                None => {
                    span_bytes = block_bytes;
                    spans.push((rank, vec![(location, item)]));
                }
            }
        }
        spans.sort_by_key(|(first, _)| *first);
        spans.into_iter().map(|(_, span)| span).collect()
    }

    /// The block of each item of `span`. Their chunks are not verified yet.
    pub(crate) fn read_span<T>(&self, span: &[(ChunkLocation, T)]) -> Result<Vec<Bytes>, ReadError> {
        let Some((first, _)) = span.first() else { return Ok(Vec::new()) };
        let start = u64::from(first.block_offset);
        let end = span.iter().map(|(location, _)| location.frame().end).fold(start, u64::max);
        let frames = self.read_plain(&first.pack, first.kind, first.pack_len, start..end)?;
        let mut decompressor = Decompressor::new().map_err(ReadError::Setup)?;
        let mut blocks = Vec::with_capacity(span.len());
        for block_items in span.chunk_by(|(one, _), (other, _)| is_same_block(one, other)) {
            let location = &block_items[0].0;
            let frame = &frames[(location.block_offset - first.block_offset) as usize..]
                [..location.frame_len as usize];
            let mut block = buffer_pool::take(location.raw_len as usize);
            decompressor
                .decompress_into(frame, location.raw_len as usize, &mut block)
                .map_err(|error| pack_error(location.pack, PackError::Block(error)))?;
            blocks.extend(std::iter::repeat_n(buffer_pool::into_bytes(block), block_items.len()));
        }
        buffer_pool::release(frames);
        Ok(blocks)
    }
}
