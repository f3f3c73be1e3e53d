//! Distinguishes the files of an interrupted `--overwrite never` restore from files that the user has written since.
//!
//! The journal lists only finished files, because recording each new file first would slow every restore.
//! An unfinished file is recognised by its contents instead: each byte is either the snapshot's or zero.

use std::fs::File;
use std::os::unix::fs::FileExt as _;

use crate::base::ids::ChunkId;
use crate::base::limits;
use crate::base::monitor::Interrupt;
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::restore::execute::content::segments;
use crate::restore::options::OverwriteMode;
use crate::restore::plan::items::{EntryAction, Hole};
use crate::restore::plan::walk::RestorePlanner;
use crate::restore::source::RestoreSource;
use crate::sys::dir::DirHandle;
use crate::sys::meta::sparse;
use crate::sys::stat::Stat;

impl RestorePlanner<'_> {
    /// Keeps the existing entry `stat` unless the interrupted restore created it; returns true if kept.
    pub(in crate::restore) fn keep_unless_remnant(
        &mut self,
        item: u32,
        entry: &TreeEntry,
        dir: &DirHandle,
        stat: &Stat,
    ) -> bool {
        // An older file is updated in place, so it may be half restored although it has other data too.
        let may_be_mixed = self.options.overwrite == OverwriteMode::IfNewer
            && self
                .previous_journal
                .is_some_and(|past| !past.is_done(&self.current_path, entry.size, entry.mtime));
        match self.is_remnant(item, entry, dir, stat).filter(|is_remnant| *is_remnant || !may_be_mixed) {
            Some(true) => return false,
            Some(false) => self.draft.items.get_mut(item).action = EntryAction::Kept,
            None => {
                let reason = "the existing file is kept, but the interrupted restore may have left it \
                    incomplete; move it away and run again";
                self.refuse(item, reason);
            }
        }
        true
    }

    /// Whether the interrupted restore created the existing entry `stat`; `None` if that is uncertain.
    fn is_remnant(&self, item: u32, entry: &TreeEntry, dir: &DirHandle, stat: &Stat) -> Option<bool> {
        if entry.kind != EntryKind::File || entry.kind != stat.kind {
            // Links and special files are created atomically, so only their metadata can be missing.
            return Some(matches!(
                self.draft.items.get(item).action,
                EntryAction::Unchanged | EntryAction::Metadata
            ));
        }
        let has_full_size = stat.size == entry.size;
        if has_full_size && stat.mtime == entry.mtime {
            return Some(true);
        }
        let was_finished = self
            .previous_journal
            .is_some_and(|past| past.is_done(&self.current_path, entry.size, entry.mtime));
        if was_finished || stat.size > entry.size {
            return Some(false);
        }
        // A restore keeps each file private until the contents are complete.
        let is_private = stat.mode12 & 0o077 == 0;
        let (file, opened) = dir.open_regular_child(&entry.name).ok()?;
        let (ids, holes) = (self.source.resolve(&entry.chunks).ok()?, self.draft.items.holes(item));
        if has_only_snapshot_data(self.source, (&file, &opened), ids, holes, self.interrupt)? {
            // A power failure may have shortened a finished file, but so may its user.
            let is_shortened = stat.size > 0
                && self.previous_journal.is_some_and(|past| past.was_done_earlier(&self.current_path));
            (has_full_size || is_private && !is_shortened).then_some(true)
        } else {
            (!has_full_size || !is_private).then_some(false)
        }
    }
}

/// Whether each byte of `file` is zero or matches the chunks `ids`, laid out around `holes`; `None` if either is unreadable.
pub(in crate::restore) fn has_only_snapshot_data(
    source: &dyn RestoreSource,
    (file, stat): (&File, &Stat),
    ids: impl IntoIterator<Item = ChunkId>,
    holes: &[Hole],
    interrupt: &Interrupt,
) -> Option<bool> {
    let (mut content_offset, mut actual) = (0, Vec::new());
    for id in ids {
        let len = u64::from(source.locate(&id).ok()?.len);
        if len > limits::CHUNK_MAX_BYTES as u64 || interrupt.is_set() {
            return None;
        }
        actual.clear();
        for (offset, len) in segments(holes, content_offset, len) {
            let start = actual.len();
            actual.resize(start + len.min(stat.size.saturating_sub(offset)) as usize, 0);
            file.read_exact_at(&mut actual[start..], offset).ok()?;
        }
        content_offset += len;
        if actual.iter().any(|byte| *byte != 0) && source.chunk_id(&actual) != id {
            let expected = source.chunk(&id).ok()?;
            if actual.iter().zip(&expected).any(|(found, wanted)| *found != 0 && found != wanted) {
                return Some(false);
            }
        }
    }
    // The snapshot's holes must still be holes. Ranges that were not written yet add further ones.
    let existing_holes = sparse::holes(file, stat.size, limits::HOLE_MIN_BYTES, limits::HOLES_MAX).ok()?;
    let is_empty = |hole: &Hole| {
        let before = &existing_holes[..existing_holes.partition_point(|(offset, _)| *offset <= hole.offset)];
        before.last().is_some_and(|(offset, len)| offset + len >= hole.offset + hole.len)
    };
    (stat.size == 0 || holes.iter().all(is_empty)).then_some(true)
}
