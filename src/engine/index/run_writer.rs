//! Writes runs: merges several sorted sources into one sorted file, in one pass and with bounded memory.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashSet};
use std::io::{self, BufWriter, Cursor, Seek, SeekFrom, Write};
use std::path::Path;

use xorf::{BinaryFuse8, DmaSerializable};

use crate::base::hex;
use crate::base::ids::{ChunkId, PackName, SegmentName};
use crate::crypto::derive::random_bytes;
use crate::index::rows::{IndexRow, PackRow, ROW_BYTES, filter_key};
use crate::index::run::{
    BrokenRun, CHUNKS_PER_PART, DESCRIPTOR_BYTES, HEADER_BYTES, IndexRun, IndexRunStorage, MAGIC, NO_SOURCE,
    ROWS_PER_GROUP, SOURCE_BYTES, group_checksum,
};
use crate::index::segment::SegmentRows;
use crate::index::trust::SegmentOrigin;
use crate::sys::error::SysError;
use crate::sys::file::{atomic_replace, create_private_dir};

/// A source of rows for a run.
pub enum MergeSource<'a> {
    /// Freshly fetched segments: their origins, their rows, and each pack's index into the origins. A pack
    /// without a valid index was read from its own directory, not from a segment.
    Rows(&'a [SegmentOrigin], &'a SegmentRows, &'a [u32]),
    /// An existing run, to be merged.
    Run(&'a IndexRun),
}

#[derive(Debug)]
pub enum RunWriteError {
    Disk(SysError),
    /// The source at this index is a broken run.
    Source(usize),
}

/// Which packs of deleted segments are still worth keeping.
pub struct KeepFilter<'a> {
    /// The segments in the repository.
    pub present: &'a HashSet<SegmentName>,
    /// Packs that are described elsewhere or have been deleted.
    pub obsolete: &'a HashSet<PackName>,
}

impl MergeSource<'_> {
    /// The segments that this source was built from.
    pub(crate) fn origins(&self) -> &[SegmentOrigin] {
        match self {
            MergeSource::Rows(origins, ..) => origins,
            MergeSource::Run(run) => &run.sources,
        }
    }

    fn packs(&self) -> Vec<(PackRow, u32)> {
        match self {
            MergeSource::Rows(_, rows, of) => {
                let source = |pack: usize| of.get(pack).copied().unwrap_or(NO_SOURCE);
                rows.packs.iter().enumerate().map(|(at, pack)| (*pack, source(at))).collect()
            }
            MergeSource::Run(run) => run.packs.clone(),
        }
    }

    fn rows(&self) -> Box<dyn Iterator<Item = Result<IndexRow, BrokenRun>> + '_> {
        match self {
            // `decode_segment` and `SegmentRows::add_pack` ensure that the block exists.
            MergeSource::Rows(_, rows, _) => Box::new(
                rows.chunks.iter().map(|chunk| Ok(IndexRow::join(&rows.blocks[chunk.block as usize], chunk))),
            ),
            MergeSource::Run(run) => Box::new(run.rows()),
        }
    }
}

/// Merges `sources` into one run in `directory`, and opens it.
pub(crate) fn write_run(
    directory: &Path,
    sources: &[MergeSource<'_>],
    keep: &KeepFilter<'_>,
) -> Result<IndexRun, RunWriteError> {
    create_private_dir(directory).map_err(RunWriteError::Disk)?;
    let path = directory.join(format!("{}.run", hex::encode(&random_bytes::<16>())));
    let mut broken = None;
    // No fsync is needed: after a power cut, the checksums reveal missing data and the run is rebuilt.
    let written = atomic_replace(&path, |file| {
        let mut out = BufWriter::with_capacity(1 << 20, file);
        match write_to(&mut out, sources, keep) {
            Err(MergeError::Source(source)) => {
                broken = Some(source);
                Err(io::ErrorKind::InvalidData.into())
            }
            Err(MergeError::Io(error)) => Err(error),
            Ok(()) => out.flush(),
        }
    });
    match (written, broken) {
        (_, Some(source)) => Err(RunWriteError::Source(source)),
        (Err(error), _) => Err(RunWriteError::Disk(error)),
        (Ok(()), _) => IndexRun::open(&path).ok_or_else(|| {
            let text = "it was damaged while it was written";
            RunWriteError::Disk(SysError::at("read", &path, io::Error::new(io::ErrorKind::InvalidData, text)))
        }),
    }
}

/// Merges `sources` into a run in memory.
pub fn build_run_in_memory(
    sources: &[MergeSource<'_>],
    keep: &KeepFilter<'_>,
) -> Result<IndexRun, RunWriteError> {
    let mut out = Cursor::new(Vec::new());
    match write_to(&mut out, sources, keep) {
        Err(MergeError::Source(source)) => Err(RunWriteError::Source(source)),
        Err(MergeError::Io(error)) => {
            Err(RunWriteError::Disk(SysError::new("create", "an index run", error)))
        }
        Ok(()) => IndexRun::load(IndexRunStorage::Memory(out.into_inner())).ok_or_else(|| {
            RunWriteError::Disk(SysError::new(
                "create",
                "an index run",
                io::Error::from(io::ErrorKind::InvalidData),
            ))
        }),
    }
}

enum MergeError {
    Io(io::Error),
    Source(usize),
}

/// The source at this index is a broken run.
pub(super) struct BrokenSource(usize);

impl From<BrokenSource> for MergeError {
    fn from(BrokenSource(source): BrokenSource) -> Self {
        MergeError::Source(source)
    }
}

impl From<io::Error> for MergeError {
    fn from(error: io::Error) -> Self {
        MergeError::Io(error)
    }
}

/// The packs and segments of a new run, with a map from each source's pack numbers to the new ones.
#[derive(Default)]
struct MergedTables {
    sources: Vec<SegmentOrigin>,
    packs: Vec<u8>,
    pack_count: u32,
    pack_number_maps: Vec<Vec<Option<u32>>>,
}

impl MergedTables {
    fn add(&mut self, source: &MergeSource<'_>, keep: &KeepFilter<'_>) {
        // Packs of a segment that is left out count as undescribed.
        let mut source_number_map = Vec::new();
        for origin in source.origins() {
            let is_present = keep.present.contains(&origin.name);
            source_number_map.push(if is_present { self.sources.len() as u32 } else { NO_SOURCE });
            self.sources.extend(is_present.then_some(*origin));
        }
        let mut numbers = Vec::new();
        for (pack, source_number) in source.packs() {
            let source_number = source_number_map.get(source_number as usize).copied().unwrap_or(NO_SOURCE);
            let is_kept = source_number != NO_SOURCE || !keep.obsolete.contains(&pack.name);
            numbers.push(is_kept.then_some(self.pack_count));
            if is_kept {
                pack.encode(&mut self.packs);
                self.packs.extend_from_slice(&source_number.to_le_bytes());
                self.pack_count += 1;
            }
        }
        self.pack_number_maps.push(numbers);
    }
}

fn write_to(
    out: &mut (impl Write + Seek),
    sources: &[MergeSource<'_>],
    keep: &KeepFilter<'_>,
) -> Result<(), MergeError> {
    let mut tables = MergedTables::default();
    sources.iter().for_each(|source| tables.add(source, keep));
    let mut leading_tables: Vec<u8> =
        Vec::with_capacity(tables.sources.len() * SOURCE_BYTES + tables.packs.len());
    for origin in &tables.sources {
        leading_tables.extend_from_slice(&origin.name.0);
        leading_tables.extend_from_slice(&origin.publisher.encode());
    }
    leading_tables.append(&mut tables.packs);
    out.write_all(&[0; HEADER_BYTES])?;
    out.write_all(&leading_tables)?;
    let mut parts = PartitionBuilder::default();
    let mut group = Vec::with_capacity(ROWS_PER_GROUP * ROW_BYTES);
    merge(sources, |source, mut row| {
        let Some(Some(pack)) = tables.pack_number_maps[source].get(row.pack as usize) else { return Ok(()) };
        row.pack = *pack;
        if group.is_empty() {
            parts.groups.extend_from_slice(&filter_key(&row.id.0).to_le_bytes());
        }
        group.extend_from_slice(&row.encode());
        parts.push(&row.id);
        if group.len() == ROWS_PER_GROUP * ROW_BYTES {
            parts.end_group(&mut group, out)?;
        }
        Ok::<_, MergeError>(())
    })?;
    if !group.is_empty() {
        parts.end_group(&mut group, out)?;
    }
    parts.finish_part();
    let mut header = MAGIC.to_vec();
    let counts = [
        tables.sources.len() as u64,
        u64::from(tables.pack_count),
        parts.chunk_count,
        parts.filters.len() as u64,
    ];
    counts.iter().for_each(|count| header.extend_from_slice(&count.to_le_bytes()));
    let mut hasher = blake3::Hasher::new();
    hasher.update(&header).update(&leading_tables);
    for table in [&parts.groups, &parts.filters, &parts.part_entries] {
        out.write_all(table)?;
        hasher.update(table);
    }
    header.extend_from_slice(hasher.finalize().as_bytes());
    out.seek(SeekFrom::Start(0))?;
    out.write_all(&header)?;
    Ok(())
}

/// Passes all rows to `on_row` in id order, each with the index of its source.
pub(super) fn merge<E: From<BrokenSource>>(
    sources: &[MergeSource<'_>],
    mut on_row: impl FnMut(usize, IndexRow) -> Result<(), E>,
) -> Result<(), E> {
    let mut rows: Vec<_> = sources.iter().map(MergeSource::rows).collect();
    let mut heads: Vec<Option<IndexRow>> = vec![None; sources.len()];
    let mut heap = BinaryHeap::with_capacity(sources.len());
    let mut next = |source: usize, heads: &mut [Option<IndexRow>]| match rows[source].next() {
        None => Ok(None),
        Some(Ok(row)) => {
            heads[source] = Some(row);
            Ok(Some(Reverse((row.id, source))))
        }
        Some(Err(BrokenRun)) => Err(BrokenSource(source)),
    };
    for source in 0..sources.len() {
        heap.extend(next(source, &mut heads)?);
    }
    while let Some(Reverse((_, source))) = heap.pop() {
        if let Some(row) = heads[source].take() {
            on_row(source, row)?;
        }
        heap.extend(next(source, &mut heads)?);
    }
    Ok(())
}

/// Builds the filters and the tables of groups and parts while chunks are written.
#[derive(Default)]
struct PartitionBuilder {
    keys: Vec<u64>,
    chunk_count: u64,
    groups: Vec<u8>,
    filters: Vec<u8>,
    part_entries: Vec<u8>,
}

impl PartitionBuilder {
    fn push(&mut self, id: &ChunkId) {
        self.keys.push(filter_key(&id.0));
        self.chunk_count += 1;
        if self.chunk_count.is_multiple_of(CHUNKS_PER_PART as u64) {
            self.finish_part();
        }
    }

    fn end_group(&mut self, group: &mut Vec<u8>, out: &mut impl Write) -> io::Result<()> {
        self.groups.extend_from_slice(&group_checksum(group).to_le_bytes());
        out.write_all(group)?;
        group.clear();
        Ok(())
    }

    fn finish_part(&mut self) {
        if self.keys.is_empty() {
            return;
        }
        self.keys.dedup();
        let mut descriptor = [0; DESCRIPTOR_BYTES];
        let offset = self.filters.len();
        // Construction practically never fails; a part without a filter is still searched.
        if let Ok(filter) = BinaryFuse8::try_from(&self.keys) {
            filter.dma_copy_descriptor_to(&mut descriptor[..BinaryFuse8::DESCRIPTOR_LEN]);
            self.filters.extend_from_slice(filter.dma_fingerprints());
        }
        for number in [offset as u64, (self.filters.len() - offset) as u64] {
            self.part_entries.extend_from_slice(&number.to_le_bytes());
        }
        self.part_entries.extend_from_slice(&descriptor);
        self.keys.clear();
    }
}
