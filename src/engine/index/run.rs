//! Runs: index files on this machine, searched without loading them.
//!
//! A run holds the rows of one or more segments, sorted by chunk id. Memory holds only the filters and the
//! first id of each group of [`ROWS_PER_GROUP`] rows, about 11 bits per chunk. A look-up that passes the filter
//! reads one group and verifies its checksum, so rows corrupted on disk are never used. Files are read, not
//! mapped, so that truncating a file in use causes an error instead of a crash. A run is a cache: [`BrokenRun`]
//! means that it must be rebuilt from its segments.

use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use crc_fast::{CrcAlgorithm, checksum};
use xorf::{BinaryFuse8Ref, Filter, FilterRef};

use crate::base::ids::{ChunkId, SegmentName};
use crate::index::rows::{ChunkLocation, IndexRow, PACK_ROW_BYTES, PackRow, ROW_BYTES, filter_key};
use crate::index::trust::{PUBLISHER_BYTES, Publisher, SegmentOrigin};
use crate::sys::file::open_owned_file;

/// First bytes of a run; the last byte is the version.
pub(crate) const MAGIC: &[u8; 8] = b"LBRUN\0\0\x03";
/// Bytes of the header: magic, four counts (sources, packs, chunks, bytes of filters), checksum.
pub(crate) const HEADER_BYTES: usize = 8 + 4 * 8 + 32;
/// Bytes of a source: the segment's name, and who published its packs.
pub(crate) const SOURCE_BYTES: usize = 16 + PUBLISHER_BYTES;
/// Bytes of a pack: its row, and the number of the source that describes it.
const PACK_ENTRY_BYTES: usize = PACK_ROW_BYTES + 4;
/// Rows that are read and verified together.
pub(crate) const ROWS_PER_GROUP: usize = 64;
/// Bytes of a group's entry: the first eight bytes of its first id, and the checksum of its rows.
const GROUP_ENTRY_BYTES: usize = 16;
/// Maximum chunks per filter.
pub(crate) const CHUNKS_PER_PART: usize = 1 << 20;
/// Bytes of a part's entry: offset of its filter 8, length 8, descriptor 32.
const PART_ENTRY_BYTES: usize = 48;
/// Bytes reserved for a filter's descriptor.
pub(crate) const DESCRIPTOR_BYTES: usize = 32;
/// Source number of packs that no segment describes; their rows came from their own directories.
pub(crate) const NO_SOURCE: u32 = u32::MAX;

/// The file of a run was changed or truncated, or cannot be read any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrokenRun;

/// Where a run is stored.
pub(crate) enum IndexRunStorage {
    File(File, PathBuf),
    /// In memory, if the cache directory cannot be used.
    Memory(Vec<u8>),
}

/// One run, for look-ups from any thread.
pub struct IndexRun {
    storage: IndexRunStorage,
    /// The segments that the run was built from.
    pub sources: Vec<SegmentOrigin>,
    /// The run's packs, each with its index in `sources`, or [`NO_SOURCE`].
    pub packs: Vec<(PackRow, u32)>,
    groups: Vec<(u64, u64)>,
    parts: Vec<FilterPartition>,
    filters: Vec<u8>,
    rows_offset: u64,
    pub chunk_count: usize,
}

struct FilterPartition {
    /// First eight bytes of the part's first id.
    first_key: u64,
    filter: Range<usize>,
    descriptor: [u8; DESCRIPTOR_BYTES],
}

impl IndexRunStorage {
    fn len(&self) -> Option<u64> {
        match self {
            IndexRunStorage::File(file, _) => Some(file.metadata().ok()?.len()),
            IndexRunStorage::Memory(bytes) => Some(bytes.len() as u64),
        }
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> Result<(), BrokenRun> {
        match self {
            IndexRunStorage::File(file, _) => file.read_exact_at(buffer, offset).map_err(|_| BrokenRun),
            IndexRunStorage::Memory(bytes) => {
                let offset = usize::try_from(offset).map_err(|_| BrokenRun)?;
                let found = bytes.get(offset..).and_then(|rest| rest.get(..buffer.len())).ok_or(BrokenRun)?;
                buffer.copy_from_slice(found);
                Ok(())
            }
        }
    }
}

impl IndexRun {
    /// Opens the run at `path`; `None` if it is missing or damaged, and must be rebuilt.
    pub fn open(path: &Path) -> Option<Self> {
        Self::load(IndexRunStorage::File(open_owned_file(path).ok()?, path.to_path_buf()))
    }

    /// Reads and verifies everything but the rows.
    pub(crate) fn load(storage: IndexRunStorage) -> Option<Self> {
        let mut head = [0; HEADER_BYTES];
        storage.read(0, &mut head).ok()?;
        let (counts, checksum) = head.split_at(HEADER_BYTES - 32);
        let mut numbers = counts.strip_prefix(MAGIC)?.as_chunks::<8>().0.iter();
        let mut count = || usize::try_from(u64::from_le_bytes(*numbers.next()?)).ok();
        let (source_count, pack_count, chunk_count, filter_bytes) = (count()?, count()?, count()?, count()?);
        let packs_len = pack_count.checked_mul(PACK_ENTRY_BYTES)?;
        let leading_len = source_count.checked_mul(SOURCE_BYTES)?.checked_add(packs_len)?;
        let rows_len = chunk_count.checked_mul(ROW_BYTES)?;
        let groups_len = chunk_count.div_ceil(ROWS_PER_GROUP).checked_mul(GROUP_ENTRY_BYTES)?;
        let parts_len = chunk_count.div_ceil(CHUNKS_PER_PART).checked_mul(PART_ENTRY_BYTES)?;
        let trailing_len = groups_len.checked_add(filter_bytes)?.checked_add(parts_len)?;
        let rows_offset = leading_len.checked_add(HEADER_BYTES)?;
        let trailing_offset = rows_offset.checked_add(rows_len)?;
        // Check the counts against the file's length before allocating, as they may be corrupt.
        if trailing_offset.checked_add(trailing_len)? as u64 != storage.len()? {
            return None;
        }
        let (mut leading_tables, mut trailing_tables) = (vec![0; leading_len], vec![0; trailing_len]);
        storage.read(HEADER_BYTES as u64, &mut leading_tables).ok()?;
        storage.read(trailing_offset as u64, &mut trailing_tables).ok()?;
        if blake3::Hasher::new()
            .update(counts)
            .update(&leading_tables)
            .update(&trailing_tables)
            .finalize()
            .as_bytes()
            != checksum
        {
            return None;
        }
        let (sources, packs) = leading_tables.split_at(source_count * SOURCE_BYTES);
        let parts = trailing_tables.split_off(groups_len + filter_bytes);
        let filters = trailing_tables.split_off(groups_len);
        let number = |bytes: &[u8; 8]| u64::from_le_bytes(*bytes);
        let group = |[first, second]: &[[u8; 8]; 2]| (number(first), number(second));
        let groups: Vec<(u64, u64)> =
            trailing_tables.as_chunks::<8>().0.as_chunks().0.iter().map(group).collect();
        let first_keys = groups.iter().step_by(CHUNKS_PER_PART / ROWS_PER_GROUP).map(|(first, _)| *first);
        let parts = parts.as_chunks::<PART_ENTRY_BYTES>().0.iter().zip(first_keys);
        let parts = parts.map(|(entry, first)| decode_part(entry, first, filter_bytes));
        let parts = parts.collect::<Option<_>>()?;
        Some(Self {
            sources: sources.as_chunks().0.iter().map(decode_source).collect::<Option<_>>()?,
            packs: packs.as_chunks().0.iter().map(decode_pack).collect::<Option<_>>()?,
            groups,
            parts,
            filters,
            rows_offset: rows_offset as u64,
            chunk_count,
            storage,
        })
    }

    /// The run's file, if it has one.
    pub(crate) fn path(&self) -> Option<&Path> {
        match &self.storage {
            IndexRunStorage::File(_, path) => Some(path),
            IndexRunStorage::Memory(_) => None,
        }
    }

    /// The publisher of the pack in row `pack`, if a segment describes it.
    fn publisher_of(&self, pack: u32) -> Option<&Publisher> {
        let source = self.packs.get(pack as usize)?.1;
        self.sources.get(source as usize).map(|origin| &origin.publisher)
    }

    pub(crate) fn rows(&self) -> IndexRowIter<'_> {
        IndexRowIter { run: self, group: 0, buffer: Vec::new(), offset: 0 }
    }

    /// The chunk's location; `None` if the row is inconsistent.
    pub(crate) fn location(&self, row: &IndexRow) -> Option<ChunkLocation> {
        row.location(&self.packs.get(row.pack as usize)?.0)
    }

    /// The first location of `id` in this run for which `accept` is true.
    pub fn find(
        &self,
        id: &ChunkId,
        accept: &mut dyn FnMut(&ChunkLocation) -> bool,
    ) -> Result<Option<ChunkLocation>, BrokenRun> {
        self.find_row(id, &mut |_, _, location| accept(location))
    }

    /// Like [`IndexRun::find`], but also passes the row number and the pack's publisher to `accept`.
    pub(crate) fn find_row(
        &self,
        id: &ChunkId,
        accept: &mut dyn FnMut(usize, Option<&Publisher>, &ChunkLocation) -> bool,
    ) -> Result<Option<ChunkLocation>, BrokenRun> {
        let key = filter_key(&id.0);
        // Fast path: nearly always only one part could hold the id, and its filter rules the id out.
        let parts = self.parts.partition_point(|part| part.first_key <= key);
        match self.parts[..parts].last() {
            None => return Ok(None),
            Some(last) if last.first_key < key && self.filter_rules_out(last, key) => return Ok(None),
            Some(_) => {}
        }
        let end = self.groups_up_to(key);
        let start = self.groups[..end].iter().rposition(|(first, _)| *first < key).unwrap_or(0);
        let mut buffer = [0; ROWS_PER_GROUP * ROW_BYTES];
        for group in start..end {
            let rows = self.read_group(group, &mut buffer)?.as_chunks::<ROW_BYTES>().0;
            for (index, bytes) in rows.iter().enumerate() {
                if bytes[..32] != id.0 {
                    continue;
                }
                let row = IndexRow::decode(bytes);
                if let Some(location) = self.location(&row)
                    && accept(group * ROWS_PER_GROUP + index, self.publisher_of(row.pack), &location)
                {
                    return Ok(Some(location));
                }
            }
        }
        Ok(None)
    }

    /// The number of groups that begin at or before `key`. Ids are spread evenly, so interpolation is nearly exact, and
    /// saves the cache misses of a binary search.
    fn groups_up_to(&self, key: u64) -> usize {
        let (count, is_before) = (self.groups.len(), |(first, _): &(u64, u64)| *first <= key);
        let (guess, radius) = (((u128::from(key) * count as u128) >> 64) as usize, count.isqrt() / 8 + 1);
        let window = guess.saturating_sub(radius)..count.min(guess + radius);
        let found = window.start + self.groups[window.clone()].partition_point(is_before);
        if window.start < found && found < window.end {
            found
        } else {
            self.groups.partition_point(is_before)
        }
    }

    fn filter_rules_out(&self, part: &FilterPartition, key: u64) -> bool {
        if part.filter.is_empty() {
            return false;
        }
        let filter = BinaryFuse8Ref::from_dma(&part.descriptor[..], &self.filters[part.filter.clone()]);
        !filter.contains(&key)
    }

    fn read_group<'b>(&self, group: usize, buffer: &'b mut [u8]) -> Result<&'b [u8], BrokenRun> {
        let first = group * ROWS_PER_GROUP;
        let rows = ROWS_PER_GROUP.min(self.chunk_count - first);
        let bytes = &mut buffer[..rows * ROW_BYTES];
        self.storage.read(self.rows_offset + (first * ROW_BYTES) as u64, bytes)?;
        if group_checksum(bytes) == self.groups[group].1 { Ok(bytes) } else { Err(BrokenRun) }
    }
}

pub(crate) fn group_checksum(rows: &[u8]) -> u64 {
    checksum(CrcAlgorithm::Crc64Nvme, rows)
}

fn decode_source(entry: &[u8; SOURCE_BYTES]) -> Option<SegmentOrigin> {
    let (name, publisher) = entry.split_first_chunk::<16>()?;
    Some(SegmentOrigin { name: SegmentName(*name), publisher: Publisher::decode(publisher)? })
}

fn decode_pack(entry: &[u8; PACK_ENTRY_BYTES]) -> Option<(PackRow, u32)> {
    let (row, source) = entry.split_last_chunk::<4>()?;
    Some((PackRow::decode(row)?, u32::from_le_bytes(*source)))
}

fn decode_part(entry: &[u8], first_key: u64, filter_bytes: usize) -> Option<FilterPartition> {
    let number =
        |at: usize| usize::try_from(u64::from_le_bytes(entry.get(at..at + 8)?.try_into().ok()?)).ok();
    let start = number(0)?;
    let end = start.checked_add(number(8)?).filter(|end| *end <= filter_bytes)?;
    Some(FilterPartition { first_key, filter: start..end, descriptor: entry[16..].try_into().ok()? })
}

pub(crate) struct IndexRowIter<'r> {
    run: &'r IndexRun,
    group: usize,
    buffer: Vec<u8>,
    offset: usize,
}

impl Iterator for IndexRowIter<'_> {
    type Item = Result<IndexRow, BrokenRun>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.offset == self.buffer.len() {
            if self.group == self.run.groups.len() {
                return None;
            }
            self.buffer.resize(ROWS_PER_GROUP * ROW_BYTES, 0);
            match self.run.read_group(self.group, &mut self.buffer).map(<[u8]>::len) {
                Ok(len) => self.buffer.truncate(len),
                Err(broken) => {
                    self.group = self.run.groups.len();
                    self.buffer.clear();
                    self.offset = 0;
                    return Some(Err(broken));
                }
            }
            (self.group, self.offset) = (self.group + 1, 0);
        }
        let row = self.buffer[self.offset..].first_chunk::<ROW_BYTES>()?;
        self.offset += ROW_BYTES;
        Some(Ok(IndexRow::decode(row)))
    }
}

impl std::fmt::Debug for IndexRun {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Run({} chunks of {} segments)", self.chunk_count, self.sources.len())
    }
}
