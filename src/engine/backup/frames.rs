//! The assembler's records of directories and linked files in progress.

use crate::backup::pieces::SlotId;
use crate::backup::read::FileRead;
use crate::backup::trees::DirSlots;
use crate::backup::worker::FileJob;
use crate::repo::tree::{OmittedEntries, TreeEntry};
use crate::sources::files_cache::{DirRecord, EntryRecords, StatKey};
use crate::sources::scanned::SourceDir;
use crate::sys::stat::Stat;

/// A directory in progress.
pub(crate) struct DirNode<'c> {
    /// The directory's slot in its parent; `None` for `/`.
    pub parent: Option<SlotId>,
    pub path: Vec<u8>,
    /// The directory's own entry, without chunks.
    pub entry: TreeEntry,
    pub key: StatKey,
    pub slots: DirSlots<'c>,
    pub omitted: OmittedEntries,
    /// Number of unfinished entries, plus one while the directory is being walked.
    pub pending_count: usize,
    pub old: Option<DirRecord<'c>>,
    /// True if every entry so far is unchanged.
    pub is_unchanged: bool,
    /// The directory's line in its parent's previous tree, if its own metadata is unchanged.
    pub old_line: Option<&'c [u8]>,
}

/// A directory that is being walked.
pub(crate) struct AssemblerFrame<'c> {
    pub node: u64,
    /// The entries not yet visited.
    pub scanned: SourceDir,
    /// The previous backup's entries, from the current position on.
    pub old_entries: EntryRecords<'c>,
}

/// A file with several hard links.
pub(crate) enum HardLinkState {
    /// The file is being read through one link; these other links wait for the result.
    Waiting(Vec<(FileJob, Stat)>),
    /// The file was read, and this many of its links have not been seen yet.
    Read(Box<FileRead>, usize),
}
