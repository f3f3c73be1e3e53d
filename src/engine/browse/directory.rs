//! Reads a directory in parts, so that only the needed parts of a large directory are loaded.
//!
//! A tree consists of sorted lines, split into chunks at arbitrary bytes. Part `n` runs from after the first line feed
//! of chunk `n` to the next line feed in a later chunk; part 0 starts at the beginning. So a name is found by binary
//! search, and two trees that share a pair of adjacent chunks have the same lines in that part.

use std::cell::RefCell;
use std::collections::HashSet;

use bytes::Bytes;

use crate::base::ids::{ChunkId, ChunkKind};
use crate::base::limits;
use crate::browse::browse_context::{BrowseContext, read_error};
use crate::browse::error::BrowseError;
use crate::repo::read::ReadError;
use crate::repo::tree::{
    ChunkList, FilePeek, OmittedEntries, TreeEntry, TreeError, decode_entry, decode_omitted, entry_lines,
};
use crate::sys::parallel;

/// In a directory of up to this many chunks, every name is considered as a suggestion for a mistyped name.
const SMALL_CHUNKS_MAX: usize = 8;

/// Identifies a part by its chunk and the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct PartId([u8; 16]);

impl PartId {
    /// Makes this id specific to the directory `path`.
    pub(crate) fn in_directory(mut self, path: &[u8]) -> Self {
        blake3::Hasher::new().update(&self.0).update(path).finalize_xof().fill(&mut self.0);
        self
    }
}

pub struct DirectoryReader<'r> {
    context: BrowseContext<'r>,
    /// For errors.
    path: Vec<u8>,
    ids: Vec<ChunkId>,
    /// Each chunk belongs to two parts, and is verified once.
    last_chunk: RefCell<Option<(usize, Bytes)>>,
}

impl<'r> DirectoryReader<'r> {
    pub fn open(context: &BrowseContext<'r>, path: &[u8], list: &ChunkList) -> Result<Self, BrowseError> {
        let ids = context.repository.resolve_chunk_list(list).map_err(|source| read_error(path, source))?;
        Ok(Self { context: *context, path: path.to_vec(), ids, last_chunk: RefCell::default() })
    }

    pub fn omitted_entries(&self) -> Result<OmittedEntries, BrowseError> {
        decode_omitted(&self.text(0)?).map_err(|error| self.damage_error(error))
    }

    pub fn find(&self, name: &[u8]) -> Result<Option<TreeEntry>, BrowseError> {
        Ok(self
            .read_part(self.part_of(name)?, &mut |file| file.name == name)?
            .into_iter()
            .find(|entry| entry.name == name))
    }

    /// The entry `name`, or similarly named candidates if it does not exist.
    pub(crate) fn find_or_neighbours(self, name: &[u8]) -> Result<Vec<TreeEntry>, BrowseError> {
        match self.find(name)? {
            Some(entry) => Ok(vec![entry]),
            None if self.ids.len() > SMALL_CHUNKS_MAX => self.read_part(self.part_of(name)?, &mut |_| true),
            None => self.entries().collect(|_| true),
        }
    }

    /// Up to `count` entries, from the first whose name is not before `name`.
    pub fn entries_from(&self, name: &[u8], count: usize) -> Result<Vec<TreeEntry>, BrowseError> {
        let (mut parts, mut entries) = (self.part_of(name)?..self.ids.len(), Vec::new());
        while let Some(part) = parts.next().filter(|_| entries.len() < count) {
            entries.extend(
                self.read_part(part, &mut |_| true)?.into_iter().filter(|entry| *entry.name >= *name),
            );
        }
        entries.truncate(count);
        Ok(entries)
    }

    /// Up to `count` entries before `name`, the nearest first.
    pub fn entries_before(&self, name: &[u8], count: usize) -> Result<Vec<TreeEntry>, BrowseError> {
        let (mut parts, mut entries) = (0..=self.part_of(name)?, Vec::new());
        while let Some(part) = parts.next_back().filter(|_| entries.len() < count) {
            entries.extend(
                self.read_part(part, &mut |_| true)?.into_iter().rev().filter(|entry| *entry.name < *name),
            );
        }
        entries.truncate(count);
        Ok(entries)
    }

    pub(crate) fn entries(self) -> DirectoryCursor<'r> {
        self.context.repository.fetch_trees_ahead(&self.ids);
        DirectoryCursor {
            directory: self,
            next_part: 0,
            first_skipped_part: 0,
            buffered_entries: Vec::new().into_iter(),
            last_name: Vec::new(),
        }
    }

    fn part_id(&self, part: usize) -> PartId {
        let ids = self.ids[part..].iter().take(2).copied().collect();
        PartId(ChunkList { ids, indirect: false }.key(&[u8::from(part == 0)]))
    }

    /// The last part that begins at or before `name`, or else the first.
    fn part_of(&self, name: &[u8]) -> Result<usize, BrowseError> {
        let (mut low, mut high) = (0, self.ids.len());
        while high - low > 1 && !name.is_empty() {
            let middle = low + (high - low) / 2;
            let first = |part| Some((part, self.first_name(part).transpose()?));
            match (middle..high).find_map(first) {
                Some((_, Err(error))) => return Err(error),
                Some((part, Ok(first))) if *first <= *name => low = part,
                _ => high = middle,
            }
        }
        Ok(low)
    }

    /// The first name in `part`, which must not be part 0.
    fn first_name(&self, part: usize) -> Result<Option<Vec<u8>>, BrowseError> {
        let chunk = self.chunk(part)?;
        let mut text = chunk.slice(line_len(&chunk).unwrap_or(chunk.len())..);
        if line_len(&text).is_none() {
            text = self.text(part)?.into();
        }
        let first = entry_lines(&text).next().map(|(number, line)| decode_entry(line, number));
        Ok(first.transpose().map_err(|error| self.damage_error(error))?.map(|entry| entry.name))
    }

    /// The entries of `part`, perhaps without the regular files that are not `is_wanted`.
    fn read_part(
        &self,
        part: usize,
        is_wanted: &mut dyn FnMut(FilePeek<'_>) -> bool,
    ) -> Result<Vec<TreeEntry>, BrowseError> {
        let (text, mut entries) = (self.text(part)?, Vec::<TreeEntry>::new());
        for (number, line) in
            entry_lines(&text).filter(|(_, line)| FilePeek::of_line(line).is_none_or(&mut *is_wanted))
        {
            let entry = decode_entry(line, number).map_err(|error| self.damage_error(error))?;
            self.check_order(entries.last().map_or(&[], |last| &last.name), &entry, number)?;
            entries.push(entry);
        }
        Ok(entries)
    }

    fn text(&self, part: usize) -> Result<Vec<u8>, BrowseError> {
        let chunk = self.chunk(part)?;
        let Some(start) = (if part == 0 { Some(0) } else { line_len(&chunk) }) else { return Ok(Vec::new()) };
        let mut text = chunk[start..].to_vec();
        for next in part + 1..self.ids.len() {
            let chunk = self.chunk(next)?;
            let end = line_len(&chunk);
            text.extend_from_slice(&chunk[..end.unwrap_or(chunk.len())]);
            if text.len() as u64 > limits::TREE_MAX_BYTES {
                return Err(read_error(&self.path, ReadError::Limit("a directory exceeds the size limit")));
            }
            if end.is_some() {
                break;
            }
        }
        Ok(text)
    }

    fn chunk(&self, index: usize) -> Result<Bytes, BrowseError> {
        self.context.check_interrupt()?;
        let Some(id) = self.ids.get(index) else { return Ok(Bytes::new()) };
        let chunk = match self.last_chunk.take() {
            Some((last, chunk)) if last == index => chunk,
            _ => self
                .context
                .repository
                .read_chunk(ChunkKind::Meta, id)
                .map_err(|source| read_error(&self.path, source))?,
        };
        self.last_chunk.replace(Some((index, chunk.clone())));
        Ok(chunk)
    }

    fn check_order(&self, previous_name: &[u8], entry: &TreeEntry, line: usize) -> Result<(), BrowseError> {
        if *previous_name >= *entry.name {
            return Err(
                self.damage_error(TreeError::Value { line, reason: "names are not in ascending order" })
            );
        }
        Ok(())
    }

    fn damage_error(&self, error: TreeError) -> BrowseError {
        read_error(&self.path, ReadError::Tree(error))
    }
}

/// The length of the first line, with its line feed.
fn line_len(text: &[u8]) -> Option<usize> {
    text.iter().position(|byte| *byte == b'\n').map(|at| at + 1)
}

/// The entries of a directory in order. The caller decides for each part whether it is read.
pub(crate) struct DirectoryCursor<'r> {
    directory: DirectoryReader<'r>,
    next_part: usize,
    /// The first of the parts that were skipped just before the next one.
    first_skipped_part: usize,
    buffered_entries: std::vec::IntoIter<TreeEntry>,
    last_name: Vec<u8>,
}

impl DirectoryCursor<'_> {
    /// The next part, once all entries before it are taken.
    pub(crate) fn next_part(&self) -> Option<PartId> {
        (self.buffered_entries.len() == 0 && self.next_part < self.directory.ids.len())
            .then(|| self.directory.part_id(self.next_part))
    }

    pub(crate) fn skip_part(&mut self) {
        self.next_part += 1;
    }

    /// Regular files that are not `is_wanted` may be left out.
    pub(crate) fn read_part(
        &mut self,
        is_wanted: &mut dyn FnMut(FilePeek<'_>) -> bool,
    ) -> Result<(), BrowseError> {
        let mut part = self.next_part;
        // A line that is longer than a chunk has begun in a part that was skipped.
        while part > self.first_skipped_part && line_len(&self.directory.chunk(part)?).is_none() {
            part -= 1;
        }
        let entries = self.directory.read_part(part, is_wanted)?;
        if let Some((first, last)) = entries.first().zip(entries.last()) {
            self.directory.check_order(&self.last_name, first, 1)?;
            self.last_name.clone_from(&last.name);
        }
        self.next_part += 1;
        (self.first_skipped_part, self.buffered_entries) = (self.next_part, entries.into_iter());
        Ok(())
    }

    pub(crate) fn take(&mut self) -> Option<TreeEntry> {
        self.buffered_entries.next()
    }

    fn collect(mut self, is_wanted: impl Fn(PartId) -> bool) -> Result<Vec<TreeEntry>, BrowseError> {
        let mut entries = Vec::new();
        while let Some(part_id) = self.next_part() {
            if is_wanted(part_id) {
                self.read_part(&mut |_| true)?;
                entries.extend(&mut self.buffered_entries);
            } else {
                self.skip_part();
            }
        }
        Ok(entries)
    }
}

/// The entries of two versions of the directory `path`, without the parts that they share.
pub(crate) fn differing_entries(
    context: &BrowseContext<'_>,
    path: &[u8],
    trees: [&ChunkList; 2],
) -> Result<[Vec<TreeEntry>; 2], BrowseError> {
    let sides =
        [DirectoryReader::open(context, path, trees[0])?, DirectoryReader::open(context, path, trees[1])?];
    // With a chunk that occurs twice, parts with equal ids could have different lines.
    let has_repeats = sides.iter().any(|side| side.ids.iter().collect::<HashSet<_>>().len() < side.ids.len());
    let part_ids: [HashSet<PartId>; 2] =
        sides.each_ref().map(|side| (0..side.ids.len()).map(|part| side.part_id(part)).collect());
    let differs = |part_id| has_repeats || part_ids.iter().any(|side| !side.contains(&part_id));
    let workers =
        if sides.iter().all(|side| side.ids.len() > SMALL_CHUNKS_MAX) { context.threads } else { 1 };
    let lists = sides.map(|side| ChunkList { ids: side.ids, indirect: false });
    let entry_lists = parallel::try_map(workers, &lists, |list| {
        DirectoryReader::open(context, path, list)?.entries().collect(differs)
    })?;
    Ok(entry_lists.try_into().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::browse::fixture::{Fixture, SILENT, Spec, noise};
    use crate::repo::tree::EntryKind;

    /// Lines of these lengths, by name. The `changed` ones keep their length, so that chunks stay shared.
    fn spec(lengths: &[usize], changed: &[usize]) -> Spec {
        lengths.iter().enumerate().fold(Spec::default(), |spec, (at, len)| {
            let mut value = if at % 7 == 0 { vec![0; *len] } else { noise(at as u64, *len) };
            value[len - 1] ^= u8::from(changed.contains(&at));
            let name = format!("{at:03}{}", ["", "\"", "ü"][at % 3]);
            spec.node(name.as_bytes(), EntryKind::File, b"", |entry| {
                entry.xattrs = vec![(b"user.a".into(), value)]
            })
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(60 / testutils::soak::stride(3) as u32))]
        #[test]
        fn reading_by_parts_gives_what_reading_the_whole_tree_gives(
            lengths in prop::collection::vec(prop_oneof![6 => 1..2000usize, 1 => 7000..40_000usize], 0..60),
            changed in prop::collection::vec(0..60usize, 0..9),
            cut in 0..3usize,
        ) {
            let mut fixture = Fixture::new();
            let specs = [spec(&lengths, &[]), spec(&lengths[..lengths.len().saturating_sub(cut)], &changed)];
            let trees = specs.map(|spec| fixture.backup("host", &spec).root.decode().unwrap());
            let repository = fixture.open();
            let context = BrowseContext { repository: &repository, monitor: &SILENT, interrupt: &fixture.interrupt, threads: 1 };
            let whole = trees.each_ref().map(|tree| repository.read_tree(tree).unwrap());
            let directory = DirectoryReader::open(&context, b"", &trees[0]).unwrap();
            for (at, entry) in whole[0].iter().enumerate() {
                prop_assert!(directory.find(&entry.name).unwrap().as_ref() == Some(entry));
                prop_assert!(directory.find(&[&entry.name[..], b"x"].concat()).unwrap().is_none());
                prop_assert!(directory.entries_from(&entry.name, 9).unwrap().iter().eq(whole[0][at..].iter().take(9)));
                prop_assert!(directory.entries_before(&entry.name, 9).unwrap().iter().eq(whole[0][..at].iter().rev().take(9)));
            }
            let only = |sides: &[Vec<TreeEntry>; 2]| {
                [0, 1].map(|at| sides[at].iter().filter(|one| !sides[1 - at].contains(one)).cloned().collect::<Vec<_>>())
            };
            prop_assert!(only(&differing_entries(&context, b"", trees.each_ref()).unwrap()) == only(&whole));
        }
    }
}
