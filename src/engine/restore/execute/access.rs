//! Makes read-only directories writable for the restore, and gives them their proper permissions afterwards.
//!
//! Symbolic links in ancestor paths are resolved once at the start, and their targets stay open. Read-only
//! directories that we own are made writable, as are immutable ones if we are root. Requested directories
//! immediately lose any permissions beyond the snapshot's. Immutable and append-only flags are set after all
//! other work.

use std::collections::HashSet;
use std::sync::PoisonError;

use crate::repo::tree::EntryKind;
use crate::restore::execute::run::RestoreRun;
use crate::restore::plan::items::{EntryAction, ROOT};
use crate::sys::meta::flags::LOCKING;
use crate::sys::process;

impl RestoreRun<'_> {
    /// Makes directories writable if their contents will change.
    pub(crate) fn make_writable(&self) {
        let items = &self.plan.items;
        let is_root_locked = self.target.root().handle().stat().is_ok_and(|stat| stat.needs_unlocking());
        if !is_root_locked && items.list().iter().all(|item| !item.needs_chmod) {
            return;
        }
        let changes = |action| matches!(action, EntryAction::Create | EntryAction::Update);
        let changed = items.list().iter().filter(|item| changes(item.action)).map(|item| item.parent);
        let changed = changed.chain(self.plan.case_renames.iter().map(|one| one.parent));
        let changed_dirs: HashSet<u32> =
            changed.chain(self.plan.deletions.iter().map(|one| one.parent)).collect();
        if is_root_locked && changed_dirs.contains(&ROOT) {
            match self.target.root().make_self_writable(None) {
                Ok(opened) => self.unlocked_dirs.lock().unwrap_or_else(PoisonError::into_inner).push(opened),
                Err(error) => self.warn(&error),
            }
        }
        let mut dirs = self.dirs();
        for number in (0..items.len()).filter(|number| items.get(*number).needs_chmod) {
            let item = items.get(number);
            if item.is_ancestor && process::is_root() && !changed_dirs.contains(&number) {
                continue;
            }
            let final_mode = (!item.is_ancestor).then_some(u32::from(item.mode));
            let opened = match self.linked_dirs.get(&number) {
                Some(dir) => dir.make_self_writable(final_mode),
                None => {
                    dirs.get(item.parent).and_then(|dir| dir.make_writable(items.name(number), final_mode))
                }
            };
            match opened {
                // Only ancestors need resetting: requested directories get the snapshot's permissions at the
                // end.
                Ok(opened) if item.is_ancestor => {
                    self.unlocked_dirs.lock().unwrap_or_else(PoisonError::into_inner).push(opened);
                }
                Err(error) if changed_dirs.contains(&number) => self.fail(number, &error),
                _ => {}
            }
        }
    }

    /// Restores the original permissions of directories that are only ancestors of the requested paths.
    pub(crate) fn restore_ancestor_modes(&self) {
        let mut unlocked =
            std::mem::take(&mut *self.unlocked_dirs.lock().unwrap_or_else(PoisonError::into_inner));
        while let Some(dir) = unlocked.pop() {
            if let Err(error) = dir.restore_permissions() {
                self.warn(&error);
            }
        }
    }

    /// Makes files immutable or append-only again. Afterwards they can be neither renamed nor linked.
    pub(crate) fn set_immutable_flags(&self) {
        if !process::is_root() {
            // Only root can set these flags; the plan has already reported that.
            return;
        }
        let items = &self.plan.items;
        let mut dirs = self.dirs();
        for number in 0..items.len() {
            let Some(extra) = items.extra(number).filter(|extra| extra.flags & LOCKING != 0) else {
                continue;
            };
            let item = items.get(number);
            let is_restored =
                !matches!(item.action, EntryAction::Kept | EntryAction::Refuse | EntryAction::Lost);
            if item.kind != EntryKind::File || !is_restored || self.has_failed(number) {
                continue;
            }
            let locked =
                dirs.get(item.parent).and_then(|dir| dir.set_file_flags(items.name(number), extra.flags));
            if let Err(error) = locked {
                self.record_metadata_errors(number, &[error]);
            }
        }
    }
}
