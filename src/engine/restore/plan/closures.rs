//! Applies `guard::audience` while planning: to restored entries, and to those that the snapshot lacks in a directory
//! that gets the wider mode that it once had.

use std::collections::HashSet;

use crate::repo::tree::{EntryKind, TreeEntry};
use crate::restore::execute::run::RestoreRun;
use crate::restore::plan::items::Closure;
use crate::restore::plan::walk::{PlanFrame, RestorePlanner};
use crate::sys::dir::DirHandle;
use crate::sys::exact_path::path_of;
use crate::sys::meta::acl::{ACCESS_ACL, mode_without_acl};
use crate::sys::stat::Stat;
use crate::sys::target::attributes::FileAttributes;

impl RestorePlanner<'_> {
    /// Takes from `entry` the permissions that would give access to somebody who had none when it was saved.
    pub(super) fn confine(&mut self, frame: &PlanFrame, entry: &mut TreeEntry, existing: Option<&Stat>) {
        // An entry that is open at its own place has been opened on purpose.
        let is_open = self.is_in_place && existing.is_some_and(|stat| stat.mode12 & 0o007 != 0);
        let mut is_confined = !is_open && frame.audiences.confine(entry, &self.resolver);
        let keeps_group = |stat: &Stat| {
            stat.gid == entry.gid
                && (entry.kind == EntryKind::Dir || (stat.size, stat.mtime) == (entry.size, entry.mtime))
        };
        let only_for_group = entry.mode & 0o070 & !(entry.mode << 3);
        if only_for_group != 0
            && self.resolver.passes_to_shared_group(entry)
            && !existing.is_some_and(keeps_group)
        {
            (entry.mode, is_confined) = (entry.mode & !only_for_group, true);
        }
        self.draft.confined_count += u64::from(is_confined);
        // Whoever keeps the existing files keeps their protection too, also for a copy beside one. An interrupted restore
        // has closed the directories itself.
        if let Some(stat) = existing.filter(|stat| stat.kind == entry.kind && self.previous_journal.is_none())
            && self.options.overwrite.may_keep()
            && entry.mode & !stat.mode12 & 0o055 != 0
        {
            entry.mode = mode_without_acl(entry.mode, &entry.xattrs) & (stat.mode12 | !0o077);
            entry.xattrs.retain(|(name, _)| name != ACCESS_ACL);
        }
    }

    /// Whether `entry` lets others read what was closed to them after the backup: in place the `existing` entry, and otherwise
    /// the original.
    pub(super) fn reopens(
        &self,
        frame: &PlanFrame,
        entry: &TreeEntry,
        existing: Option<(&DirHandle, &Stat)>,
    ) -> bool {
        let is_closed = |stat: &Stat| {
            // `mktemp` makes its files private.
            let is_unfinished = stat.kind == EntryKind::File && stat.size == 0;
            let gained = entry.mode & !stat.mode12 & if entry.gid == 0 { 0o004 } else { 0o044 };
            gained != 0 && entry.kind == stat.kind && !is_unfinished
        };
        // A restore keeps its files private until they are complete.
        if frame.audiences.is_private() || self.previous_journal.is_some() {
            return false;
        }
        if self.is_in_place {
            return existing
                .is_some_and(|(dir, stat)| is_closed(stat) && dir.capabilities().keeps_metadata());
        }
        // A copy that is open already gives nobody anything new.
        let is_open = existing.is_some_and(|(_, stat)| entry.mode & !stat.mode12 & 0o044 == 0);
        let Some(originals) = self.originals.as_ref().filter(|_| !is_open && entry.mode & 0o055 != 0) else {
            return false;
        };
        let path = if self.draft.is_single_file {
            self.draft.subpath.clone()
        } else {
            [&self.prefix[..], &self.current_path].concat()
        };
        frame.audiences.exposes(entry, &self.resolver)
            || originals.stat(&path_of(path)).is_some_and(|stat| is_closed(&stat))
    }

    /// Plans the closures in the directory of `frame`, whose deletions begin at `first_deletion`.
    pub(super) fn plan_closures(&mut self, frame: &PlanFrame, first_deletion: usize) {
        // An interrupted restore has closed the directories itself.
        if !frame.audiences.is_reopened() || self.previous_journal.is_some() {
            return;
        }
        // A directory that cannot be listed is reported for its entries.
        let Ok(Some(dir)) = self.open(frame.existing.as_ref()) else { return };
        let deletions = self.draft.deletions[first_deletion..].iter().filter(|one| one.components.is_empty());
        let deleted: HashSet<&Vec<u8>> = deletions.map(|one| &one.name).collect();
        for name in dir.read_names().unwrap_or_default().into_iter().map(|listed| listed.name) {
            if !frame.entries.has(&name)
                && !deleted.contains(&name)
                && let Some(mode) =
                    dir.stat_child(&name).ok().and_then(|stat| frame.audiences.closed_mode(&stat))
            {
                self.draft.closures.push(Closure { parent: frame.item, name, mode });
            }
        }
    }
}

impl RestoreRun<'_> {
    /// A directory in which that fails keeps its mode.
    pub(in crate::restore) fn apply_closures(&self) {
        let mut dirs = self.dirs();
        for Closure { parent, name, mode } in &self.plan.closures {
            let attributes =
                FileAttributes { mode12: Some(*mode), keep_setid: true, ..FileAttributes::default() };
            let errors = dirs
                .get(*parent)
                .map_or_else(|error| vec![error], |dir| dir.set_child_attributes(name, &attributes));
            errors.iter().filter(|error| !error.is_not_found()).for_each(|error| self.fail(*parent, error));
        }
    }
}
