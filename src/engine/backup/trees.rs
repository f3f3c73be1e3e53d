//! Encodes directories as trees: assembles lines, and stores and records them for the next backup.
//!
//! An entry that a reader would refuse is left out and reported by name: one odd entry must not make a
//! directory or a whole snapshot unreadable.

use crate::backup::error::BackupError;
use crate::backup::storer::BlockWriter;
use crate::base::ids::ChunkKind;
use crate::base::limits;
use crate::repo::tree::{ChunkList, Entry, LeftOut, check_entry, encode_entry};
use crate::sources::catalogue::{RecordBuilder, StatKey};
use crate::sys::error::show_path;

/// State of one entry of a directory that is being backed up.
#[derive(Debug)]
pub enum EntryState<'c> {
    /// A file that is still being read, or a directory that is not finished.
    Pending,
    /// The entry vanished before it was read.
    Gone,
    /// The entry exists but cannot be backed up.
    Untaken,
    /// Unchanged: the previous backup's line.
    Reused(&'c [u8]),
    /// A line that this backup has already stored.
    Stored(Vec<u8>),
    Fresh(Box<Entry>),
}

/// An entry with its name and the metadata that the next backup compares.
#[derive(Debug)]
pub struct EntrySlot<'c> {
    pub name: Vec<u8>,
    pub key: StatKey,
    /// True if the next backup can rely on the metadata to notice a change.
    pub trusted: bool,
    pub state: EntryState<'c>,
}

#[derive(Debug)]
pub struct TreeJob<'c> {
    pub node: u64,
    /// The directory's path, for messages.
    pub path: Vec<u8>,
    /// The directory's entries, sorted by name; none is pending.
    pub slots: Vec<EntrySlot<'c>>,
    pub left_out: LeftOut,
}

#[derive(Debug)]
pub struct Encoded {
    pub node: u64,
    pub chunks: ChunkList,
    pub record: Vec<u8>,
    /// Entries that were dropped or trimmed during encoding, with the reason.
    pub faults: Vec<(Vec<u8>, String)>,
}

pub fn encode_tree(mut job: TreeJob<'_>, writer: &mut BlockWriter<'_, '_>) -> Result<Encoded, BackupError> {
    let mut faults = shorten(&mut job.slots);
    let untaken = job.slots.iter().filter(|slot| matches!(slot.state, EntryState::Untaken));
    job.left_out.unread.extend(untaken.map(|slot| slot.name.clone()));
    let mut tree = Vec::new();
    let failed = |source| BackupError::Tree { path: show_path(&job.path), source };
    job.left_out.encode(&mut tree).map_err(failed)?;
    let left_out = tree.clone();
    let mut record = RecordBuilder::default();
    for slot in &job.slots {
        let start = tree.len();
        match &slot.state {
            EntryState::Reused(line) => tree.extend_from_slice(line),
            EntryState::Stored(line) => tree.extend_from_slice(line),
            EntryState::Fresh(entry) => encode_entry(entry, &mut tree).map_err(failed)?,
            EntryState::Pending | EntryState::Gone | EntryState::Untaken => continue,
        }
        record.push(&slot.name, &slot.key, &tree[start..], slot.trusted);
    }
    if tree.len() as u64 > limits::TREE_MAX_BYTES {
        job.slots.clear();
        job.left_out = LeftOut { rules: job.left_out.rules, ..LeftOut::everything() };
        faults.push((b"*".to_vec(), "left out: the directory is too large for a snapshot".into()));
        let encoded = encode_tree(job, writer)?;
        return Ok(Encoded { faults, ..encoded });
    }
    let ids = writer.put_all(ChunkKind::Meta, &tree)?;
    let chunks = writer.put_list(ids)?;
    let record = record.finish(&chunks, &left_out);
    Ok(Encoded { node: job.node, chunks, record, faults })
}

/// Removes entries that a reader would refuse, and returns them with the reason.
fn shorten(slots: &mut [EntrySlot<'_>]) -> Vec<(Vec<u8>, String)> {
    let mut faults = Vec::new();
    for slot in slots {
        let EntryState::Fresh(entry) = &mut slot.state else { continue };
        if let Err(what) = check_entry(entry) {
            faults.push((slot.name.clone(), format!("left out: {what}")));
            (slot.state, slot.trusted) = (EntryState::Untaken, false);
            continue;
        }
        // Base64 turns three bytes into four; names and the rest of a line are short in comparison.
        let bytes: usize =
            entry.xattrs.iter().map(|(name, value)| 2 * name.len() + value.len() / 3 * 4 + 16).sum();
        if bytes > limits::TREE_LINE_MAX_BYTES / 2 {
            let what = "its attributes are left out: together they are too long";
            entry.xattrs.clear();
            entry.fault = Some(what.into());
            faults.push((slot.name.clone(), what.into()));
            slot.trusted = false;
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sys::dir::DirHandle;

    fn slot(change: impl FnOnce(&mut Entry)) -> EntrySlot<'static> {
        let dir = tempfile::tempdir().unwrap();
        let stat = DirHandle::open_root(dir.path()).unwrap().stat().unwrap();
        let mut entry = Entry::new(b"x", &stat);
        change(&mut entry);
        let state = EntryState::Fresh(Box::new(entry));
        EntrySlot { name: b"x".to_vec(), key: StatKey::of(&stat), trusted: true, state }
    }

    #[test]
    fn what_a_reader_would_refuse_is_left_out_by_name() {
        let long = vec![b'x'; limits::NAME_MAX_BYTES + 1];
        let mut slots = [slot(|_| {}), slot(|entry| entry.name = long)];
        let faults = shorten(&mut slots);
        assert_eq!(faults.len(), 1);
        assert!(matches!(slots[0].state, EntryState::Fresh(_)) && slots[0].trusted);
        assert!(matches!(slots[1].state, EntryState::Untaken) && !slots[1].trusted);
    }

    #[test]
    fn attributes_that_make_a_line_too_long_go_and_the_entry_stays() {
        let value = vec![0; 13 << 20];
        let pairs = (0..3).map(|number| (vec![b'u', number], value.clone())).collect();
        let mut slots = [slot(|entry| entry.xattrs = pairs)];
        assert_eq!(shorten(&mut slots).len(), 1);
        let EntryState::Fresh(entry) = &slots[0].state else { panic!("the entry itself is gone") };
        assert!(entry.xattrs.is_empty() && entry.fault.is_some());
    }
}
