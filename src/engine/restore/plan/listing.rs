//! The entries of a directory of the snapshot, while it is planned.
//!
//! A decoded entry takes 500 bytes, and a directory may have millions, so only the first few thousand are kept
//! decoded. The rest are kept as encoded lines, in a table that can spill to disk.

use std::collections::VecDeque;

use crate::base::error_kind::chain;
use crate::filter::IGNORE_FILE;
use crate::repo::tree::{
    ChunkList, OmittedEntries, TreeEntry, TreeError, decode_entry, encode_entry, entry_lines,
};
use crate::restore::source::{RestoreSource, SourceError};
use crate::sys::path::check_name;
use crate::sys::spill_vec::SpillVec;

const DECODED_ENTRIES_MAX: usize = 4096;

#[derive(Default)]
pub(in crate::restore) struct DirEntryQueue {
    names: SpillVec<u8>,
    /// Where each name begins and ends in `names`.
    bounds: SpillVec<(usize, usize)>,
    ignore_file: Option<TreeEntry>,
    decoded: VecDeque<TreeEntry>,
    lines: SpillVec<u8>,
    /// Bytes of `lines` that were taken.
    taken_bytes: usize,
}

impl DirEntryQueue {
    /// Reads the tree `list`, and rejects invalid, repeated or unsorted names. Also returns what the backup left
    /// out.
    pub(crate) fn read(
        source: &dyn RestoreSource,
        list: &ChunkList,
    ) -> Result<(Self, OmittedEntries), SourceError> {
        let mut listing = Self::default();
        let omitted = source.for_each_entry(list, &mut |entry| {
            let problem = if check_name(&entry.name).is_err() {
                "an entry with an unsafe name"
            } else if listing.names().next_back().is_some_and(|last| *last >= *entry.name) {
                "duplicate or unsorted names"
            } else {
                return listing.push(entry);
            };
            Err(SourceError::damage(format!("the directory has {problem}: the snapshot was forged")))
        })?;
        Ok((listing, omitted))
    }

    /// Adds the next entry by name.
    pub(crate) fn push(&mut self, entry: TreeEntry) -> Result<(), SourceError> {
        self.bounds.push((self.names.len(), self.names.len() + entry.name.len()));
        self.names.extend_from_slice(&entry.name);
        if entry.name == IGNORE_FILE {
            self.ignore_file = Some(entry.clone());
        }
        if self.bounds.len() <= DECODED_ENTRIES_MAX {
            self.decoded.push_back(entry);
        } else {
            let mut line = Vec::new();
            encode_entry(&entry, &mut line).map_err(damage_error)?;
            self.lines.extend_from_slice(&line);
        }
        Ok(())
    }

    /// All names, also of the entries that were taken.
    pub(crate) fn names(&self) -> impl DoubleEndedIterator<Item = &[u8]> + ExactSizeIterator {
        self.bounds.iter().map(|(start, end)| &self.names[*start..*end])
    }

    pub(crate) fn has(&self, name: &[u8]) -> bool {
        self.bounds.binary_search_by(|(start, end)| self.names[*start..*end].cmp(name)).is_ok()
    }

    pub(crate) fn ignore_file(&self) -> Option<&TreeEntry> {
        self.ignore_file.as_ref()
    }

    /// Takes the next entry.
    pub(crate) fn take(&mut self) -> Result<Option<TreeEntry>, SourceError> {
        if let Some(entry) = self.decoded.pop_front() {
            return Ok(Some(entry));
        }
        let Some((number, line)) = entry_lines(&self.lines[self.taken_bytes..]).next() else {
            return Ok(None);
        };
        self.taken_bytes += line.len();
        decode_entry(line, number).map(Some).map_err(damage_error)
    }
}

fn damage_error(error: TreeError) -> SourceError {
    SourceError::damage(chain(&error))
}
