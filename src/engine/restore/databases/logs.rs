//! Keeps SQLite logs together with their databases.
//!
//! A database's newest changes may exist only in its log. The log is therefore restored with the database,
//! and never beside another version of it, which the log would corrupt.

use std::collections::HashMap;

use crate::base::ids::ChunkId;
use crate::repo::tree::sqlite::{LOG_FORMATS, database_of_log, is_log};
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::restore::execute::run::RestoreRun;
use crate::restore::plan::items::{EntryAction, ROOT};
use crate::restore::plan::selection::SelectionMatch;
use crate::restore::plan::walk::{DirScope, PlanFrame, RestorePlanner};

/// Why a log is not restored.
const ORPHANED_LOG_REASON: &str = "the database that it belongs to is not restored";

impl RestorePlanner<'_> {
    /// The scope of the current entry and the patterns' verdict; `None` if it is not restored.
    pub(in crate::restore) fn choose(
        &mut self,
        frame: &PlanFrame,
        entry: &TreeEntry,
    ) -> Option<(DirScope, SelectionMatch)> {
        let own_choice = self.choose_by_path(frame, entry.kind);
        let database = database_of_log(&self.current_path).filter(|_| entry.kind == EntryKind::File);
        let Some(database) = database.map(<[u8]>::to_vec) else { return own_choice };
        let is_excluded = self.patterns.excludes(&database, false);
        if own_choice.is_some() && !is_excluded || self.patterns.excludes(&self.current_path, false) {
            return own_choice;
        }
        let log = std::mem::replace(&mut self.current_path, database);
        let database_choice = self.choose_by_path(frame, entry.kind);
        self.current_path = log;
        if own_choice.is_some() == database_choice.is_some() || !self.is_log(entry) {
            own_choice
        } else {
            database_choice
        }
    }

    fn choose_by_path(&self, frame: &PlanFrame, kind: EntryKind) -> Option<(DirScope, SelectionMatch)> {
        let scope = self.scope_of(frame.scope, kind)?;
        let is_selected = frame.selected && frame.item != ROOT;
        let verdict = self.patterns.verdict(&self.current_path, kind == EntryKind::Dir, is_selected);
        (verdict != SelectionMatch::Skipped).then_some((scope, verdict))
    }

    /// The snapshot's SQLite logs for the database at `path`.
    pub(in crate::restore) fn logs_of(&self, path: &[u8]) -> Vec<TreeEntry> {
        let find = |(end, _): &(&str, _)| self.find(&[path, end.as_bytes()].concat()).ok()?.entry;
        LOG_FORMATS.iter().filter_map(find).filter(|entry| self.is_log(entry)).collect()
    }

    fn is_log(&self, entry: &TreeEntry) -> bool {
        let first = self.source.resolve(&entry.chunks).ok().and_then(|ids| ids.first().copied());
        entry.kind == EntryKind::File && first.is_some_and(|first| self.has_log_header(&entry.name, &first))
    }

    fn has_log_header(&self, name: &[u8], first: &ChunkId) -> bool {
        self.source.chunk(first).is_ok_and(|chunk| is_log(name, &chunk))
    }

    /// Skips the logs of databases that will not be restored.
    pub(in crate::restore) fn skip_orphaned_logs(&mut self) {
        let items = &self.draft.items;
        let mut logs: HashMap<(u32, &[u8]), u32> = HashMap::new();
        for number in 0..items.len() {
            let item = items.get(number);
            if item.kind == EntryKind::File
                && item.changes_contents()
                && let Some(main) = database_of_log(items.name(number))
            {
                logs.insert((item.parent, main), number);
            }
        }
        if logs.is_empty() {
            return;
        }
        let (mut skipped_logs, mut updated) = (Vec::new(), Vec::new());
        for number in 0..items.len() {
            let action = items.get(number).action;
            let is_untouched = matches!(action, EntryAction::Kept | EntryAction::Refuse | EntryAction::Lost);
            if (is_untouched || action == EntryAction::Update)
                && let Some(log) = logs.get(&(items.get(number).parent, items.name(number)))
                && let Some(first) = items.placements_of(*log).1.first()
                && self.has_log_header(items.name(*log), &first.id)
            {
                if is_untouched { skipped_logs.push((*log, action)) } else { updated.push((*log, number)) }
            }
        }
        for (log, action) in skipped_logs {
            match action {
                EntryAction::Kept => self.draft.items.get_mut(log).action = EntryAction::Kept,
                _ => self.refuse(log, ORPHANED_LOG_REASON),
            }
        }
        self.draft.database_logs = updated;
    }
}

impl RestoreRun<'_> {
    /// Removes the restored logs of databases that could not be updated.
    pub(in crate::restore) fn remove_orphaned_logs(&self) {
        let (items, mut dirs) = (&self.plan.items, self.dirs());
        for (log, file) in &self.plan.database_logs {
            if !self.has_failed(*file) || self.has_failed(*log) {
                continue;
            }
            let removed = dirs.get(items.get(*log).parent).and_then(|dir| dir.unlink(items.name(*log)));
            match removed {
                Ok(()) => self.fail_with_reason(*log, ORPHANED_LOG_REASON.into(), self.is_damage(*file)),
                Err(error) => self.fail(*log, &error),
            }
        }
    }
}
