//! The entries of a directory of the snapshot, while it is planned.
//!
//! A decoded entry takes 500 bytes, and a directory may have millions. So only the first few thousand are kept
//! that way. The others wait as lines, in a table that can move to the disk.

use std::collections::VecDeque;

use crate::base::error_kind::chain;
use crate::filter::IGNORE_FILE;
use crate::repo::tree::{ChunkList, Entry, LeftOut, TreeError, decode_entry, encode_entry, entry_lines};
use crate::restore::source::{Source, SourceError};
use crate::sys::path::check_name;
use crate::sys::table::Table;

const DECODED_MAX: usize = 4096;

#[derive(Default)]
pub(in crate::restore) struct Listing {
    names: Table<u8>,
    /// Where each name begins and ends in `names`.
    bounds: Table<(usize, usize)>,
    ignore_file: Option<Entry>,
    decoded: VecDeque<Entry>,
    lines: Table<u8>,
    /// Bytes of `lines` that were taken.
    taken_bytes: usize,
}

impl Listing {
    /// Reads the tree `list`, and rejects invalid, repeated or unsorted names. Also returns what the backup left
    /// out.
    pub fn read(source: &dyn Source, list: &ChunkList) -> Result<(Self, LeftOut), SourceError> {
        let mut listing = Self::default();
        let left_out = source.each_entry(list, &mut |entry| {
            let what = if check_name(&entry.name).is_err() {
                "an entry with an unsafe name"
            } else if listing.names().next_back().is_some_and(|last| *last >= *entry.name) {
                "a name twice or out of order"
            } else {
                return listing.push(entry);
            };
            Err(SourceError::damage(format!("the directory has {what}: the snapshot was forged")))
        })?;
        Ok((listing, left_out))
    }

    /// Adds the next entry by name.
    pub fn push(&mut self, entry: Entry) -> Result<(), SourceError> {
        self.bounds.push((self.names.len(), self.names.len() + entry.name.len()));
        self.names.extend_from_slice(&entry.name);
        if entry.name == IGNORE_FILE {
            self.ignore_file = Some(entry.clone());
        }
        if self.bounds.len() <= DECODED_MAX {
            self.decoded.push_back(entry);
        } else {
            let mut line = Vec::new();
            encode_entry(&entry, &mut line).map_err(damage)?;
            self.lines.extend_from_slice(&line);
        }
        Ok(())
    }

    /// All names, also of the entries that were taken.
    pub fn names(&self) -> impl DoubleEndedIterator<Item = &[u8]> + ExactSizeIterator {
        self.bounds.iter().map(|(start, end)| &self.names[*start..*end])
    }

    pub fn has(&self, name: &[u8]) -> bool {
        self.bounds.binary_search_by(|(start, end)| self.names[*start..*end].cmp(name)).is_ok()
    }

    pub fn ignore_file(&self) -> Option<&Entry> {
        self.ignore_file.as_ref()
    }

    /// Takes the next entry.
    pub fn take(&mut self) -> Result<Option<Entry>, SourceError> {
        if let Some(entry) = self.decoded.pop_front() {
            return Ok(Some(entry));
        }
        let Some((number, line)) = entry_lines(&self.lines[self.taken_bytes..]).next() else {
            return Ok(None);
        };
        self.taken_bytes += line.len();
        decode_entry(line, number).map(Some).map_err(damage)
    }
}

fn damage(error: TreeError) -> SourceError {
    SourceError::damage(chain(&error))
}
