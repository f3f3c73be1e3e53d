//! Maps a file's chunks to their offsets, for reading or comparing any part without the rest.
//!
//! A tree lists a file's chunks without their lengths, so those come from the index. There are two kinds of
//! offset: in the *file*, and in its *contents*, which are the file without its holes.

use std::ops::Range;
use std::sync::Arc;

use crate::base::ids::{ChunkId, ChunkKind};
use crate::repo::read::{IndexedRepository, ReadError};
use crate::repo::tree::TreeEntry;

/// Why a file cannot be read although its chunks can.
pub(crate) const LENGTH_MISMATCH: ReadError =
    ReadError::Limit("the chunks of the file do not add up to its length");

/// Data between two holes.
#[derive(Clone, Copy, Debug)]
struct DataExtent {
    file_offset: u64,
    content_offset: u64,
    len: u64,
}

#[derive(Debug)]
pub(crate) struct Extents {
    data_extents: Vec<DataExtent>,
    ids: Arc<Vec<ChunkId>>,
    /// Where each chunk ends in the contents.
    chunk_ends: Vec<u64>,
    has_gap: bool,
}

impl Extents {
    /// If the index does not know some chunks, those before the first and after the last of them still have known
    /// offsets. Everything between counts as one chunk, which cannot be read.
    pub(crate) fn of(repository: &IndexedRepository, entry: &TreeEntry) -> Result<Self, ReadError> {
        let ids = repository.resolve_chunk_list(&entry.chunks)?;
        if ids.len() == 1 {
            // The common case. No index look-up is needed, because readers check the length of each chunk.
            return Self::join(entry, ids, vec![Some(entry.content_bytes())]);
        }
        let len_of = |id: &ChunkId| match repository.locate(ChunkKind::Data, id) {
            Ok(place) => Ok(Some(u64::from(place.len))),
            Err(ReadError::Missing { .. }) => Ok(repository.index().len_of(id).map(u64::from)),
            Err(error) => Err(error),
        };
        let lens = ids.iter().map(len_of).collect::<Result<_, _>>()?;
        match Self::join(entry, ids, lens) {
            // Another segment may have the true lengths.
            Err(_) if repository.complete_index()? => Self::of(repository, entry),
            joined => joined,
        }
    }

    fn join(entry: &TreeEntry, mut ids: Vec<ChunkId>, mut lens: Vec<Option<u64>>) -> Result<Self, ReadError> {
        let gap = lens.iter().position(Option::is_none).zip(lens.iter().rposition(Option::is_none));
        if let Some((first, last)) = gap {
            ids.drain(first + 1..=last);
            lens.drain(first + 1..=last);
        }
        let known_bytes: u64 = lens.iter().flatten().sum();
        let gap_bytes =
            entry.content_bytes().checked_sub(known_bytes).filter(|rest| (*rest > 0) == gap.is_some());
        let (gap_bytes, mut end) = (gap_bytes.ok_or(LENGTH_MISMATCH)?, 0);
        let mut chunk_ends = Vec::with_capacity(lens.len());
        for len in lens {
            end += len.unwrap_or(gap_bytes);
            chunk_ends.push(end);
        }
        Ok(Self { data_extents: data_extents(entry), ids: Arc::new(ids), chunk_ends, has_gap: gap.is_some() })
    }

    pub(crate) fn ids(&self) -> &Arc<Vec<ChunkId>> {
        &self.ids
    }

    /// True if the index did not know every chunk.
    pub(crate) fn has_gap(&self) -> bool {
        self.has_gap
    }

    /// The part of the contents that the chunk `number` holds.
    pub(crate) fn chunk_range(&self, number: usize) -> Range<u64> {
        number.checked_sub(1).map_or(0, |before| self.chunk_ends[before])..self.chunk_ends[number]
    }

    /// The numbers of the chunks that hold `contents`.
    pub(crate) fn chunks_of(&self, contents: &Range<u64>) -> Range<usize> {
        let first = self.chunk_ends.partition_point(|end| *end <= contents.start);
        if contents.is_empty() {
            return first..first;
        }
        first..self.chunk_ends.partition_point(|end| *end < contents.end) + 1
    }

    /// Converts the file range `file_range` to a range of the contents.
    pub(crate) fn content_range_of(&self, file_range: &Range<u64>) -> Range<u64> {
        let to_content_offset = |offset: u64| {
            let after = self.data_extents.partition_point(|extent| extent.file_offset <= offset);
            let last = self.data_extents[..after].last();
            last.map_or(0, |one| one.content_offset + one.len.min(offset - one.file_offset))
        };
        to_content_offset(file_range.start)..to_content_offset(file_range.end)
    }

    /// Converts the range `contents` to file ranges, in order.
    pub(crate) fn file_ranges_of(&self, contents: Range<u64>) -> impl Iterator<Item = Range<u64>> + '_ {
        let Range { start, end } = contents;
        let first = self.data_extents.partition_point(|extent| extent.content_offset + extent.len <= start);
        let overlapping = self.data_extents[first..]
            .iter()
            .take_while(move |extent| extent.content_offset.max(start) < end);
        overlapping.map(move |one| {
            let (from, to) =
                (start.saturating_sub(one.content_offset), one.len.min(end - one.content_offset));
            one.file_offset + from..one.file_offset + to
        })
    }
}

fn data_extents(entry: &TreeEntry) -> Vec<DataExtent> {
    let (mut extents, mut file_offset, mut content_offset) = (Vec::new(), 0, 0);
    // Checked when the tree was decoded: holes are in order, separate, and within the size.
    for (hole, hole_len) in entry.holes.iter().copied().chain([(entry.size, 0)]) {
        let len = hole - file_offset;
        extents.extend((len > 0).then_some(DataExtent { file_offset, content_offset, len }));
        (file_offset, content_offset) = (hole + hole_len, content_offset + len);
    }
    extents
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::repo::tree::decode_entry;

    /// A file whose bytes are data where `is_data` says so.
    fn file(is_data: &[bool]) -> TreeEntry {
        let line = b"{\"name\":\"a\",\"type\":\"file\",\"mode\":0,\"uid\":0,\"gid\":0,\"mtime\":[0,0]}\n";
        let holes = (0..).zip(is_data).filter(|(_, is_data)| !**is_data).map(|(at, _)| (at, 1)).collect();
        TreeEntry { size: is_data.len() as u64, holes, ..decode_entry(line, 1).unwrap() }
    }

    fn ids(count: usize) -> Vec<ChunkId> {
        (0..count).map(|number| ChunkId([number as u8; 32])).collect()
    }

    proptest! {
        #[test]
        fn every_range_leads_to_its_own_bytes(
            is_data in prop::collection::vec(any::<bool>(), 0..40),
            (one, other, chunk_len) in (0..45u64, 0..45u64, 1..6usize),
        ) {
            let data: Vec<u64> = (0..).zip(&is_data).filter(|(_, is)| **is).map(|(at, _)| at).collect();
            let lens: Vec<_> = data.chunks(chunk_len).map(|chunk| Some(chunk.len() as u64)).collect();
            let extents = Extents::join(&file(&is_data), ids(lens.len()), lens).unwrap();
            let range = one.min(other)..one.max(other);
            let contents = extents.content_range_of(&range);
            let wanted: Vec<u64> = data.iter().copied().filter(|at| range.contains(at)).collect();
            prop_assert_eq!(&data[contents.start as usize..contents.end as usize], &wanted[..]);
            prop_assert_eq!(extents.file_ranges_of(contents.clone()).flatten().collect::<Vec<_>>(), wanted);
            let mut numbers: Vec<usize> = contents.clone().map(|at| at as usize / chunk_len).collect();
            numbers.dedup();
            prop_assert_eq!(extents.chunks_of(&contents).collect::<Vec<_>>(), numbers);
        }
    }

    #[test]
    fn unknown_chunks_leave_those_around_them_in_place() {
        let join = |lens: &[Option<u64>]| Extents::join(&file(&[true; 20]), ids(lens.len()), lens.to_vec());
        let extents = join(&[Some(3), None, Some(2), None, Some(4)]).unwrap();
        assert_eq!([0, 1, 2].map(|number| extents.chunk_range(number)), [0..3, 3..16, 16..20]);
        assert_eq!(extents.ids().iter().map(|id| id.0[0]).collect::<Vec<_>>(), [0, 1, 4]);
        assert!(join(&[Some(19)]).is_err() && join(&[Some(21)]).is_err() && join(&[Some(20), None]).is_err());
    }
}
