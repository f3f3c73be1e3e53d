//! Writes the trees of an imported snapshot, and counts what is in them and what is lost.
//!
//! Neither restic nor tar records what a backup left out. So every directory is marked as possibly incomplete, and
//! `restore --delete` removes no file that the backup may have excluded.

use crate::backup::error::BackupError;
use crate::base::ids::SnapshotId;
use crate::remake::error::RemakeError;
use crate::remake::import::{ImportOutcome, ImportStatus};
use crate::remake::rebuild::LostEntry;
use crate::remake::sink::ChunkSink;
use crate::repo::snapshot::{RootChunks, Snapshot};
use crate::repo::tree::lookup::show;
use crate::repo::tree::{ChunkList, EntryKind, OmittedEntries, TreeEntry, encode_entry};

/// Maximum losses of one snapshot that are listed by name.
const LISTED_MAX: usize = 100;

/// What is below one directory.
#[derive(Clone, Debug, Default)]
pub(crate) struct ImportTotals {
    files: u64,
    dirs: u64,
    specials: u64,
    bytes: u64,
    pub lost_count: u64,
    is_damaged: bool,
    /// The first losses: the path below the directory, and the reason.
    listed_losses: Vec<(Vec<u8>, String)>,
}

impl ImportTotals {
    fn count(&mut self, entry: &TreeEntry) {
        match entry.kind {
            EntryKind::File => self.files = self.files.saturating_add(1),
            EntryKind::Dir => self.dirs = self.dirs.saturating_add(1),
            _ => self.specials = self.specials.saturating_add(1),
        }
        self.bytes = self.bytes.saturating_add(entry.size);
    }

    pub(crate) fn add_loss(&mut self, path: &[u8], reason: String, is_damage: bool) {
        (self.lost_count, self.is_damaged) =
            (self.lost_count.saturating_add(1), self.is_damaged || is_damage);
        if self.listed_losses.len() < LISTED_MAX {
            self.listed_losses.push((path.to_vec(), reason));
        }
    }

    /// Adds the totals of the subdirectory `name`.
    pub(crate) fn add(&mut self, name: &[u8], subdir: &ImportTotals) {
        let sums =
            [&mut self.files, &mut self.dirs, &mut self.specials, &mut self.bytes, &mut self.lost_count];
        for (sum, more) in sums.into_iter().zip([
            subdir.files,
            subdir.dirs,
            subdir.specials,
            subdir.bytes,
            subdir.lost_count,
        ]) {
            *sum = sum.saturating_add(more);
        }
        self.is_damaged |= subdir.is_damaged;
        let named = subdir.listed_losses.iter().take(LISTED_MAX - self.listed_losses.len());
        self.listed_losses.extend(named.map(|(path, why)| ([name, b"/", path].concat(), why.clone())));
    }

    /// Adds the losses of `other`, whose paths begin in the same directory.
    pub(crate) fn take_losses(&mut self, other: ImportTotals) {
        (self.lost_count, self.is_damaged) =
            (self.lost_count.saturating_add(other.lost_count), self.is_damaged || other.is_damaged);
        self.listed_losses.extend(other.listed_losses);
        self.listed_losses.truncate(LISTED_MAX);
    }

    /// Completes the record of a snapshot whose top directory has these totals.
    pub(crate) fn complete_snapshot(&self, mut snapshot: Snapshot, root: &ChunkList) -> Snapshot {
        (snapshot.root, snapshot.faults) = (RootChunks::encode(root), self.lost_count);
        let counts = &mut snapshot.statistics;
        (counts.files_new, counts.dirs, counts.specials) = (self.files, self.dirs, self.specials);
        counts.total_bytes = self.bytes;
        snapshot
    }

    pub(crate) fn outcome(
        &self,
        result: ImportStatus,
        snapshot: Option<SnapshotId>,
        stored_bytes: u64,
    ) -> ImportOutcome {
        let mut outcome = ImportOutcome {
            stored_bytes,
            is_damaged: self.is_damaged,
            ..ImportOutcome::new(result, snapshot)
        };
        for (path, why) in &self.listed_losses {
            outcome.lost.add(LostEntry { path: show(&[b"/", &path[..]].concat()), why: why.clone() });
        }
        outcome.lost.count = self.lost_count;
        outcome
    }
}

/// A directory that is being written.
#[derive(Default)]
pub(crate) struct TreeBuilder {
    lines: Vec<u8>,
    /// Names that belong in it and are lost.
    pub unread: Vec<Vec<u8>>,
    pub totals: ImportTotals,
}

impl TreeBuilder {
    /// Adds the next entry in the order of names.
    pub(crate) fn push(&mut self, entry: &TreeEntry) -> Result<(), RemakeError> {
        self.totals.count(entry);
        let tree_error = |source| BackupError::Tree { path: show(&entry.name), source };
        Ok(encode_entry(entry, &mut self.lines).map_err(tree_error)?)
    }

    pub(crate) fn finish(self, sink: &mut ChunkSink<'_>) -> Result<(ChunkList, ImportTotals), RemakeError> {
        let mut tree = Vec::with_capacity(self.lines.len() + 64);
        let mut omitted = OmittedEntries { unreadable: self.unread, ..OmittedEntries::everything() };
        omitted
            .encode(&mut tree)
            .map_err(|source| BackupError::Tree { path: "a directory".into(), source })?;
        tree.extend_from_slice(&self.lines);
        Ok((sink.store_tree(tree), self.totals))
    }
}
