//! Encodes directories as trees: assembles lines, and stores and records them for the next backup.
//!
//! An entry that a reader would refuse is left out and reported by name: one odd entry must not make a
//! directory or a whole snapshot unreadable.

use std::ops::{Index, IndexMut};

use crate::backup::blocks::BlockWriter;
use crate::backup::error::BackupError;
use crate::base::limits;
use crate::repo::tree::{ChunkList, OmittedEntries, TreeEntry, TreeError, check_entry, encode_entry};
use crate::sources::files_cache::{DirPayload, DirRecordBuilder, StatKey};
use crate::sys::error::show_path;

/// Finished entries of a directory are encoded each time this many have been added.
const ENCODE_EVERY: usize = 2048;

/// State of one entry of a directory that is being backed up.
#[derive(Debug)]
pub(crate) enum EntryState<'c> {
    /// A file that is still being read, or a directory that is not finished.
    Pending,
    /// The entry vanished before it was read.
    Vanished,
    /// The entry exists but cannot be backed up.
    Skipped,
    /// Unchanged: the previous backup's line.
    Reused(&'c [u8]),
    /// A line that this backup has already stored.
    Stored(Vec<u8>),
    Fresh(Box<TreeEntry>),
}

/// An entry with its name and the metadata that the next backup compares.
#[derive(Debug)]
pub(crate) struct EntrySlot<'c> {
    pub name: Vec<u8>,
    pub key: StatKey,
    /// True if the next backup can rely on the metadata to notice a change.
    pub is_trusted: bool,
    pub state: EntryState<'c>,
}

/// The entries of a directory, numbered in arrival order. Those of a large one are encoded while it is walked, so that
/// only their lines take up memory.
#[derive(Debug, Default)]
pub(crate) struct DirSlots<'c> {
    lines: EncodedLines,
    /// The number of entries in `lines`, including those that produced no line.
    encoded_count: usize,
    unencoded: Vec<EntrySlot<'c>>,
    /// True if entries may come out of order, so that none can be encoded before the last.
    is_unsorted: bool,
}

#[derive(Debug, Default)]
struct EncodedLines {
    record: DirRecordBuilder,
    tree_bytes: u64,
    skipped_names: Vec<Vec<u8>>,
    faults: Vec<(Vec<u8>, String)>,
    last_name: Vec<u8>,
    scratch: Vec<u8>,
}

impl<'c> DirSlots<'c> {
    /// Sorted entries, to which more may be added in any order.
    pub(crate) fn from_sorted(unencoded: Vec<EntrySlot<'c>>) -> Self {
        Self { unencoded, is_unsorted: true, ..Self::default() }
    }

    /// The entries that are not encoded yet: all, if they began with [`DirSlots::from_sorted`].
    pub(crate) fn unencoded_mut(&mut self) -> &mut [EntrySlot<'c>] {
        &mut self.unencoded
    }

    pub(crate) fn count(&self) -> usize {
        self.encoded_count + self.unencoded.len()
    }

    /// Adds an entry, and returns its number.
    pub(crate) fn push(&mut self, slot: EntrySlot<'c>) -> usize {
        self.unencoded.push(slot);
        self.count() - 1
    }

    /// True every few thousand entries, when it is time for [`DirSlots::encode_finished`].
    pub(crate) fn is_encoding_due(&self) -> bool {
        !self.is_unsorted && self.count() > 0 && self.count().is_multiple_of(ENCODE_EVERY)
    }

    /// True if so many entries wait behind a pending one that no more should be added.
    pub(crate) fn is_congested(&self) -> bool {
        self.unencoded.len() >= 8 * ENCODE_EVERY
    }

    /// Encodes the entries before the first pending one. They can no longer be accessed.
    pub(crate) fn encode_finished(&mut self) -> Result<(), TreeError> {
        let count =
            self.unencoded.iter().take_while(|slot| !matches!(slot.state, EntryState::Pending)).count();
        self.encoded_count += count;
        self.unencoded.drain(..count).try_for_each(|slot| self.lines.add(slot))
    }
}

impl<'c> Index<usize> for DirSlots<'c> {
    type Output = EntrySlot<'c>;

    fn index(&self, number: usize) -> &Self::Output {
        &self.unencoded[number - self.encoded_count]
    }
}

impl IndexMut<usize> for DirSlots<'_> {
    fn index_mut(&mut self, number: usize) -> &mut Self::Output {
        &mut self.unencoded[number - self.encoded_count]
    }
}

impl EncodedLines {
    fn add(&mut self, mut slot: EntrySlot<'_>) -> Result<(), TreeError> {
        self.faults.extend(enforce_limits(&mut slot).map(|what| (slot.name.clone(), what)));
        let line = match &slot.state {
            EntryState::Reused(line) => line,
            EntryState::Stored(line) => &line[..],
            EntryState::Fresh(entry) => {
                self.scratch.clear();
                encode_entry(entry, &mut self.scratch)?;
                &self.scratch[..]
            }
            EntryState::Skipped => {
                self.skipped_names.push(slot.name);
                return Ok(());
            }
            EntryState::Pending | EntryState::Vanished => return Ok(()),
        };
        if self.last_name >= slot.name {
            // A reader would refuse the whole directory.
            return Err(TreeError::Value {
                line: self.record.count() + 1,
                reason: "names are not in ascending order",
            });
        }
        self.tree_bytes += line.len() as u64;
        self.record.push(&slot.name, &slot.key, line, slot.is_trusted);
        self.last_name = slot.name;
        Ok(())
    }
}

#[derive(Debug)]
pub(crate) struct TreeJob<'c> {
    pub node: u64,
    /// The directory's path, for messages.
    pub path: Vec<u8>,
    /// The directory's entries; none is pending.
    pub slots: DirSlots<'c>,
    pub omitted: OmittedEntries,
}

#[derive(Debug)]
pub(crate) struct EncodedTree {
    pub node: u64,
    pub chunks: ChunkList,
    pub record: DirPayload,
    /// Entries that were dropped or trimmed during encoding, with the reason.
    pub faults: Vec<(Vec<u8>, String)>,
}

pub(crate) fn encode_tree(
    mut job: TreeJob<'_>,
    writer: &mut BlockWriter<'_, '_>,
) -> Result<EncodedTree, BackupError> {
    let tree_error = |source| BackupError::Tree { path: show_path(&job.path), source };
    let DirSlots { mut lines, mut unencoded, .. } = std::mem::take(&mut job.slots);
    // Entries found by a rescan were appended out of order.
    unencoded.sort_by(|one, other| one.name.cmp(&other.name));
    unencoded.into_iter().try_for_each(|slot| lines.add(slot)).map_err(tree_error)?;
    let EncodedLines { record, tree_bytes, skipped_names, mut faults, .. } = lines;
    job.omitted.unreadable.extend(skipped_names);
    let mut omitted_line = Vec::new();
    job.omitted.encode(&mut omitted_line).map_err(tree_error)?;
    if omitted_line.len() as u64 + tree_bytes > limits::TREE_MAX_BYTES {
        job.omitted = OmittedEntries { rules: job.omitted.rules, ..OmittedEntries::everything() };
        faults.push((b"*".to_vec(), "skipped: the directory is too large for a snapshot".into()));
        let encoded = encode_tree(job, writer)?;
        return Ok(EncodedTree { faults, ..encoded });
    }
    let ids = writer.put_joined(std::iter::once(&omitted_line[..]).chain(record.lines()))?;
    let chunks = writer.put_list(&ids)?;
    let record = record.finish(&chunks, &omitted_line);
    Ok(EncodedTree { node: job.node, chunks, record, faults })
}

/// Drops or trims an entry that a reader would refuse, and returns the reason.
fn enforce_limits(slot: &mut EntrySlot<'_>) -> Option<String> {
    let EntryState::Fresh(entry) = &mut slot.state else { return None };
    if let Err(reason) = check_entry(entry) {
        (slot.state, slot.is_trusted) = (EntryState::Skipped, false);
        return Some(format!("skipped: {reason}"));
    }
    // Base64 turns three bytes into four; names and the rest of a line are short in comparison.
    let bytes: usize =
        entry.xattrs.iter().map(|(name, value)| 2 * name.len() + value.len() / 3 * 4 + 16).sum();
    let name_bytes: usize =
        entry.acl_names.iter().map(|(_, name)| name.as_ref().map_or(0, String::len) + 32).sum();
    if bytes + name_bytes <= limits::TREE_LINE_MAX_BYTES / 2 {
        return None;
    }
    entry.xattrs.clear();
    entry.acl_names.clear();
    entry.fault = Some("its extended attributes were skipped: their total size is too large".into());
    slot.is_trusted = false;
    entry.fault.clone()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::repo::tree::decode_tree;
    use crate::sys::stat::Stat;

    proptest! {
        #[test]
        fn a_tree_is_encoded_only_if_a_reader_accepts_it(names in prop::collection::vec("[a-f]", 0..5)) {
            let stat = Stat::of_path(b"/").unwrap();
            let (mut lines, mut tree, mut is_encoded) = (EncodedLines::default(), Vec::new(), true);
            for name in names.into_iter().map(String::into_bytes) {
                let entry = TreeEntry::new(&name, &stat);
                encode_entry(&entry, &mut tree).unwrap();
                let (key, state) = (StatKey::of(&stat), EntryState::Fresh(Box::new(entry)));
                is_encoded &= lines.add(EntrySlot { name, key, is_trusted: true, state }).is_ok();
            }
            prop_assert_eq!(is_encoded, decode_tree(&tree).is_ok());
        }
    }
}
