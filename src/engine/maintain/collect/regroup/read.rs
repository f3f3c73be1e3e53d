//! Reads the chunks of a batch, to sketch them and to compress them in their new order.

use std::sync::Mutex;

use bytes::Bytes;

use crate::base::budget::MemoryBudget;
use crate::base::ids::{ChunkId, ChunkKind};
use crate::base::monitor::Interrupt;
use crate::index::rows::{ChunkLocation, PackRow};
use crate::index::segment::SegmentRows;
use crate::maintain::collect::copier::LocatedChunk;
use crate::maintain::collect::error::CollectError;
use crate::pack::block::{BlockCompressor, ChecksummedChunk};
use crate::pack::grouping::PackGrouping;
use crate::pack::reader::PackReader;
use crate::repo::read::{IndexedRepository, ReadError};
use crate::sys::parallel::{self, lock};

/// Maximum memory for one download, counting its frames and its decompressed blocks.
const DOWNLOAD_MAX_BYTES: usize = 12 << 20;

/// The chunks of a new block.
pub(crate) type PlannedBlock = (PackGrouping, Vec<LocatedChunk>);
/// Takes a block's frame and its rows.
type FrameCallback<'a> =
    dyn Fn(PackGrouping, &[u8], Vec<(ChunkId, u32)>) -> Result<(), CollectError> + Sync + 'a;

#[derive(Clone, Copy)]
pub(crate) struct BatchReader<'a> {
    pub indexed: &'a IndexedRepository,
    pub interrupt: &'a Interrupt,
}

impl BatchReader<'_> {
    /// The chunks of each pack in storage order, by its own directory. That saves a pass over the index for each batch.
    pub(crate) fn chunks_of_all(&self, packs: &[PackRow]) -> Result<Vec<Vec<LocatedChunk>>, CollectError> {
        let threads = self.indexed.repository().client().concurrency(packs.len());
        parallel::try_map(threads, packs, |pack| self.chunks_of(pack)).map_err(CollectError::Repack)
    }

    fn chunks_of(&self, pack: &PackRow) -> Result<Vec<LocatedChunk>, ReadError> {
        let mut rows = SegmentRows::default();
        rows.add_pack(*pack, &self.indexed.pack_directory(pack)?);
        let chunks = rows.chunks.iter();
        Ok(chunks
            .filter_map(|one| {
                Some((one.id, ChunkLocation::join(pack, &rows.blocks[one.block as usize], one)?))
            })
            .collect())
    }

    /// False for a pack written before a key rotation: keys exported back then must still be able to decrypt its data.
    pub(crate) fn has_newest_key(&self, pack: &PackRow) -> bool {
        let newest = self.indexed.repository().keyring().pack_recipient(pack.kind).to_string();
        let mut identities = self.indexed.identities(pack.kind).unwrap_or_default().to_vec();
        let older_key_count =
            identities.extract_if(.., |one| one.to_recipient().to_string() != newest).count();
        older_key_count == 0
            || PackReader::open(&identities, pack.sealed_len, |range| self.indexed.fetch(&pack.name, range))
                .is_ok()
    }

    /// Applies `transform` to the unverified contents of each of `chunks`.
    pub(crate) fn map_chunks<T: Send>(
        &self,
        chunks: impl Iterator<Item = ChunkLocation>,
        transform: impl Fn(&[u8]) -> T + Sync,
    ) -> Result<Vec<T>, CollectError> {
        let spans = self.indexed.spans(chunks.zip(0usize..).collect());
        let downloads = self
            .indexed
            .repository()
            .client()
            .concurrency(MemoryBudget::current().fetch_bytes() / DOWNLOAD_MAX_BYTES);
        let results = parallel::try_map(downloads.max(parallel::worker_count(0)), &spans, |span| {
            if self.interrupt.is_set() {
                return Err(CollectError::Interrupted);
            }
            let map_chunk = |((location, index), block): (&(ChunkLocation, usize), Bytes)| {
                (*index, transform(&block[location.offset as usize..][..location.len as usize]))
            };
            Ok(span
                .iter()
                .zip(self.indexed.read_span(span).map_err(CollectError::Repack)?)
                .map(map_chunk)
                .collect::<Vec<_>>())
        })?;
        let mut results: Vec<(usize, T)> = results.into_iter().flatten().collect();
        results.sort_unstable_by_key(|(at, _)| *at);
        Ok(results.into_iter().map(|(_, one)| one).collect())
    }

    /// Verifies and compresses `blocks`, as many at a time as memory allows.
    pub(crate) fn compress(
        &self,
        mut blocks: &[PlannedBlock],
        on_frame: &FrameCallback<'_>,
    ) -> Result<(), CollectError> {
        let idle_compressors = Mutex::new(Vec::new());
        while !blocks.is_empty() {
            let mut remaining_bytes = MemoryBudget::current().regroup_bytes();
            let fits = |(_, chunks): &&PlannedBlock| {
                remaining_bytes.checked_sub(raw_bytes(chunks)).map(|left| remaining_bytes = left).is_some()
            };
            let batch;
            (batch, blocks) = blocks.split_at(blocks.iter().take_while(fits).count().max(1));
            let contents = self.map_chunks(
                batch.iter().flat_map(|(_, chunks)| chunks).map(|(_, place)| *place),
                <[u8]>::to_vec,
            )?;
            let mut rest = &contents[..];
            let filled: Vec<_> =
                batch.iter().filter_map(|block| Some((block, rest.split_off(..block.1.len())?))).collect();
            parallel::try_map(parallel::worker_count(0), &filled, |((grouping, chunks), contents)| {
                let sums = chunks.iter().zip(*contents).map(|(chunk, plain)| self.verify_chunk(chunk, plain));
                let (sums, mut frame) = (sums.collect::<Result<Vec<_>, _>>()?, Vec::new());
                let mut compressor = lock(&idle_compressors)
                    .pop()
                    .map_or_else(BlockCompressor::for_versions, Ok)
                    .map_err(CollectError::Compress)?;
                let rows = compressor
                    .compress(&mut contents.concat(), &sums, &mut frame)
                    .map_err(CollectError::Compress)?;
                lock(&idle_compressors).push(compressor);
                on_frame(*grouping, &frame, rows)
            })?;
        }
        Ok(())
    }

    fn verify_chunk(
        &self,
        (id, location): &LocatedChunk,
        plain: &[u8],
    ) -> Result<ChecksummedChunk, CollectError> {
        let chunk = ChecksummedChunk::of(plain, |plain| self.indexed.id_of(ChunkKind::Data, plain));
        chunk
            .expect_id(id)
            .map_err(|_| CollectError::Repack(ReadError::Mismatch { id: *id, pack: location.pack }))
    }
}

fn raw_bytes(chunks: &[LocatedChunk]) -> usize {
    chunks.iter().map(|(_, place)| place.len as usize).sum()
}
