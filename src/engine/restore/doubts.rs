//! Checks files whose size and mtime match the snapshot, but whose ctime is later than the backup: something
//! may have changed their contents and reset the mtime.
//!
//! These files are read during planning, so that the plan is accurate and no data is fetched or warmed up for
//! files that already match.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::base::monitor::Event;
use crate::repo::tree::{Entry, EntryKind};
use crate::restore::compare::has_holes;
use crate::restore::error::RestoreError;
use crate::restore::items::Action;
use crate::restore::options::Overwrite;
use crate::restore::verify::has_chunk;
use crate::restore::walk::{Doubt, Walk};
use crate::sys::dir::DirHandle;
use crate::sys::error::show_path;
use crate::sys::parallel;
use crate::sys::stat::Stat;

impl Walk<'_> {
    /// True if a file that seems to match `entry` has been touched since the backup began. False if the
    /// snapshot's copy is incomplete, because it cannot be compared.
    pub(super) fn is_doubtful(&self, entry: &Entry, stat: &Stat) -> bool {
        entry.kind == EntryKind::File
            && entry.size > 0
            && entry.fault.is_none()
            && self.options.overwrite == Overwrite::IfChanged
            && stat.ctime >= self.origin.time
            && !self.past.is_some_and(|past| past.is_done(&self.path, stat.size, stat.mtime))
    }

    /// Queues the file `item` in `dir` for comparison. Its placements must already be planned.
    pub(super) fn doubt(&mut self, item: u32, dir: DirHandle) -> Result<(), RestoreError> {
        self.doubts.push(Doubt { item, dir });
        if self.doubts.len() >= self.open_depth_max { self.settle_doubts() } else { Ok(()) }
    }

    /// Compares the queued files, and plans an update for those that differ.
    pub(super) fn settle_doubts(&mut self) -> Result<(), RestoreError> {
        let doubts = std::mem::take(&mut self.doubts);
        let differs: Vec<AtomicBool> = doubts.iter().map(|_| AtomicBool::new(true)).collect();
        let (items, source, monitor, interrupt) =
            (&self.found.items, self.source, self.monitor, self.interrupt);
        let workers = parallel::workers(self.options.workers);
        parallel::for_each(workers, doubts.len(), 1, Vec::new, |buffer, at| {
            let Doubt { item, dir } = &doubts[at];
            monitor.event(Event::Current(&show_path(&items.path(*item))));
            let holes = items.holes(*item);
            let is_right = dir.open_regular_child(items.name(*item)).is_ok_and(|(file, stat)| {
                let mut placements = items.placements_of(*item).1.iter();
                has_holes(&file, &stat, holes)
                    && placements
                        .all(|want| !interrupt.is_set() && has_chunk(source, &file, want, holes, buffer))
            });
            differs[at].store(!is_right, Ordering::Relaxed);
            !interrupt.is_set()
        });
        if interrupt.is_set() {
            return Err(RestoreError::Interrupted);
        }
        for (doubt, differs) in doubts.iter().zip(differs) {
            if differs.into_inner() {
                self.found.items.get_mut(doubt.item).action = Action::Update;
            }
        }
        Ok(())
    }
}
