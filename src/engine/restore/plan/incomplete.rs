//! Tracks entries that are restored incompletely, because the backup could not read them fully or the target
//! rejects some of their metadata. All are counted, and the first thousand are listed by name. Any such entry
//! makes the restore partial.

use std::sync::PoisonError;

use crate::repo::tree::{EntryKind, OmittedEntries, TreeEntry};
use crate::restore::execute::run::RestoreRun;
use crate::restore::plan::items::ROOT;
use crate::restore::plan::listing::DirEntryQueue;
use crate::restore::plan::scope::is_below;
use crate::restore::plan::selection::SelectionMatch;
use crate::restore::plan::walk::{PlanFrame, RestorePlanner};
use crate::restore::summary::{IncompleteEntries, LISTED_MAX};
use crate::sys::error::{SysError, show_path};

impl RestorePlanner<'_> {
    /// Records that `entry`, at the current path, was not backed up completely.
    pub(in crate::restore) fn record_fault(&mut self, entry: &TreeEntry) {
        if let Some(fault) = &entry.fault {
            let suffix = if self.options.delete && entry.kind == EntryKind::Dir {
                "; so none of its current contents are deleted"
            } else {
                ""
            };
            let why = format!("it is incomplete in the snapshot: {}{suffix}", show_path(fault.as_bytes()));
            self.draft.incomplete.add(&self.current_path, why);
        }
    }

    /// Records requested entries in the directory of `frame` that the backup could not read.
    pub(in crate::restore) fn record_unread(
        &mut self,
        frame: &PlanFrame,
        entries: &DirEntryQueue,
        omitted: &OmittedEntries,
    ) {
        if !frame.scope.is_requested {
            return;
        }
        let path_len = self.current_path.len();
        for name in &omitted.unreadable {
            if entries.has(name) {
                continue;
            }
            self.current_path.push(b'/');
            self.current_path.extend_from_slice(name);
            // Match the entry as a file: the snapshot does not say whether it was a directory.
            let is_selected = frame.selected && frame.item != ROOT;
            if self.patterns.verdict(&self.current_path, false, is_selected) == SelectionMatch::Selected {
                let why = "the snapshot does not have it: the backup could not read it".to_owned();
                self.draft.incomplete.add(&self.current_path, why);
            }
            self.current_path.truncate(path_len);
        }
    }
}

impl RestorePlanner<'_> {
    /// Records requested sources that the backup could not reach.
    pub(in crate::restore) fn record_missing(&mut self) {
        let (prefix, requested): (String, Vec<String>) =
            (show_path(&self.prefix), self.paths.iter().map(|path| show_path(path)).collect());
        for source in &self.origin.missing_sources {
            let Some(path) = source.strip_prefix(&prefix).filter(|path| path.starts_with('/')) else {
                continue;
            };
            let is_in =
                |requested: &String| source == requested || is_below(source.as_bytes(), requested.as_bytes());
            let is_requested = requested.is_empty() || requested.iter().any(is_in);
            let is_known = || self.draft.incomplete.named.iter().any(|known| known.path == path);
            let is_selected =
                || self.patterns.verdict(path.as_bytes(), true, false) == SelectionMatch::Selected;
            if is_requested && is_selected() && !is_known() {
                let why = "the snapshot does not have it: the backup could not reach this source".to_owned();
                self.draft.incomplete.push(path.to_owned(), why);
            }
        }
    }
}

impl RestoreRun<'_> {
    /// Records metadata that could not be set on the entry `item_number`, or on the target itself for [`ROOT`].
    pub(crate) fn record_metadata_errors(&self, item_number: u32, errors: &[SysError]) {
        let mut reasons: Vec<String> = errors
            .iter()
            .map(|error| format!("cannot {}: {}", error.op.trim_end_matches(" of"), error.source))
            .collect();
        reasons.sort_unstable();
        reasons.dedup();
        if !reasons.is_empty() {
            self.record_incomplete(item_number, reasons.join("; "));
        }
    }

    /// Records that the entry `item_number` was restored, but differs from the snapshot.
    pub(crate) fn record_incomplete(&self, item_number: u32, reason: String) {
        let mut reasons = self.incomplete.lock().unwrap_or_else(PoisonError::into_inner);
        let is_named = reasons.len() < LISTED_MAX;
        reasons.entry(item_number).or_insert_with(|| if is_named { reason } else { String::new() });
    }

    /// Whether the entry `item_number` is known to differ from the snapshot.
    pub(crate) fn is_incomplete(&self, item_number: u32) -> bool {
        self.incomplete.lock().unwrap_or_else(PoisonError::into_inner).contains_key(&item_number)
    }

    /// All entries that the backup could not read completely, or that differ at the target.
    pub(crate) fn all_incomplete(&self) -> IncompleteEntries {
        let mut incomplete = self.plan.incomplete.clone();
        let reasons = std::mem::take(&mut *self.incomplete.lock().unwrap_or_else(PoisonError::into_inner));
        for (number, reason) in reasons {
            if reason.is_empty() {
                incomplete.count += 1;
            } else {
                incomplete.add(&self.plan.items.path(number), reason);
            }
        }
        incomplete
    }
}
