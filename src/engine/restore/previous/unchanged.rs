//! Decides whether a file whose size and modification time match the snapshot has its contents too.
//!
//! The contents are known to match if the file is the one that a backup saved (`sources::unchanged`) or that a restore
//! wrote (`receipt`, `journal`). Every other file is compared, and so is one that is named singly.
//!
//! These files are read during planning, so that the plan is accurate and no data is fetched or warmed up for
//! files that already match.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::base::monitor::MonitorEvent;
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::restore::error::RestoreError;
use crate::restore::execute::verify::{has_chunk, has_holes};
use crate::restore::options::OverwriteMode;
use crate::restore::plan::items::EntryAction;
use crate::restore::plan::walk::{PendingComparison, PlanFrame, RestorePlanner};
use crate::restore::previous::journal::JournalState;
use crate::restore::previous::receipt::ReceiptHash;
use crate::sys::dir::DirHandle;
use crate::sys::error::show_path;
use crate::sys::parallel;
use crate::sys::stat::Stat;

impl RestorePlanner<'_> {
    /// True if `entry` must be compared before an existing file may count as unchanged. An incomplete copy in
    /// the snapshot cannot be compared.
    pub(in crate::restore) fn needs_comparison(&self, entry: &TreeEntry) -> bool {
        entry.kind == EntryKind::File
            && entry.size > 0
            && entry.fault.is_none()
            && matches!(self.options.overwrite, OverwriteMode::IfChanged | OverwriteMode::Always)
    }

    /// True if `stat` in `dir`, at the current path, is known to be what a backup saved as `entry`.
    pub(in crate::restore) fn is_saved(&mut self, entry: &TreeEntry, dir: &DirHandle, stat: &Stat) -> bool {
        let path = self.full_path();
        self.unchanged_files.as_mut().is_some_and(|saved| saved.matches(&path, entry, dir, stat))
    }

    /// True if the file `stat` in `dir`, the directory of `frame`, is known to be what a restore left there.
    pub(in crate::restore) fn is_restored(
        &self,
        fingerprint: ReceiptHash,
        frame: &PlanFrame,
        dir: &DirHandle,
        stat: &Stat,
    ) -> bool {
        let is_finished = |journal: &JournalState| {
            journal.is_done(&self.current_path, stat.size, stat.mtime) && stat.ctime <= journal.modified_at
        };
        let receipt = self.receipt.as_ref().zip(frame.stat.as_ref());
        (receipt.is_some_and(|(receipt, above)| receipt.matches(fingerprint, above, stat))
            || self.previous_journal.is_some_and(is_finished))
            && dir.tracks_changes_of(stat)
    }

    /// Queues the file `item` in `dir` for comparison. Its placements must already be planned.
    pub(in crate::restore) fn queue_comparison(
        &mut self,
        item: u32,
        dir: DirHandle,
    ) -> Result<(), RestoreError> {
        self.to_compare.push(PendingComparison { item, dir });
        if self.to_compare.len() >= self.open_depth_max { self.compare_queued() } else { Ok(()) }
    }

    /// Compares the queued files, and plans an update for those that differ.
    pub(in crate::restore) fn compare_queued(&mut self) -> Result<(), RestoreError> {
        let queued = std::mem::take(&mut self.to_compare);
        let differs: Vec<AtomicBool> = queued.iter().map(|_| AtomicBool::new(true)).collect();
        let (items, source, monitor, interrupt) =
            (&self.draft.items, self.source, self.monitor, self.interrupt);
        let workers = parallel::worker_count(self.options.workers);
        parallel::for_each(workers, queued.len(), 1, Vec::new, |buffer, at| {
            let PendingComparison { item, dir } = &queued[at];
            monitor.event(MonitorEvent::CurrentItem(&show_path(&items.path(*item))));
            let holes = items.holes(*item);
            let is_match = dir.open_regular_child(items.name(*item)).is_ok_and(|(file, stat)| {
                let mut placements = items.placements_of(*item).1.iter();
                has_holes(&file, &stat, holes)
                    && placements
                        .all(|want| !interrupt.is_set() && has_chunk(source, &file, want, holes, buffer))
            });
            differs[at].store(!is_match, Ordering::Relaxed);
            !interrupt.is_set()
        });
        if interrupt.is_set() {
            return Err(RestoreError::Interrupted);
        }
        for (pending, differs) in queued.iter().zip(differs) {
            if differs.into_inner() {
                self.draft.items.get_mut(pending.item).action = EntryAction::Update;
            }
        }
        Ok(())
    }
}
