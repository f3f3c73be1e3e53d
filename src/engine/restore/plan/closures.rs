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
        // Whoever keeps the existing files keeps their protection, also in a copy elsewhere.
        let existing = existing.filter(|stat| !self.is_unfinished(entry, stat));
        if existing.is_none() && self.options.overwrite.may_keep() && self.exposes_original(frame, entry) {
            (entry.mode, is_confined) = (mode_without_acl(entry.mode, &entry.xattrs) & !0o077, true);
            entry.xattrs.retain(|(name, _)| name != ACCESS_ACL);
        }
        self.draft.confined_count += u64::from(is_confined);
        // The same holds for a copy beside a file.
        if let Some(stat) = existing.filter(|stat| stat.kind == entry.kind)
            && self.options.overwrite.may_keep()
            && entry.mode & !stat.mode12 & 0o055 != 0
        {
            entry.mode = mode_without_acl(entry.mode, &entry.xattrs) & (stat.mode12 | !0o077);
            entry.xattrs.retain(|(name, _)| name != ACCESS_ACL);
        }
    }

    /// Whether `entry` lets others read what was closed to them after the backup: the `existing` entry, or the original of a copy.
    pub(super) fn reopens(
        &self,
        frame: &PlanFrame,
        entry: &TreeEntry,
        existing: Option<(&DirHandle, &Stat)>,
    ) -> bool {
        if frame.audiences.is_private() {
            return false;
        }
        match existing.filter(|(_, stat)| !self.is_unfinished(entry, stat)) {
            // Elsewhere, a closed directory may only have been made for the restore.
            Some((dir, stat))
                if is_closed(stat, entry) && (self.is_in_place || stat.kind == EntryKind::File) =>
            {
                dir.capabilities().keeps_metadata()
            }
            // A copy that is open already gives nobody anything new.
            Some((_, stat)) if entry.mode & !stat.mode12 & 0o044 == 0 => false,
            _ => self.exposes_original(frame, entry),
        }
    }

    /// Whether an interrupted restore may have left `stat` in the place of `entry`. It keeps both files and new directories
    /// private until they are complete, so their modes say nothing about what a person has closed.
    fn is_unfinished(&self, entry: &TreeEntry, stat: &Stat) -> bool {
        self.previous_journal.is_some_and(|past| match stat.kind {
            EntryKind::Dir => stat.btime.zip(past.created_at).is_none_or(|(made, began)| made >= began),
            _ => (stat.size, stat.mtime) != (entry.size, entry.mtime) && !past.was_kept(&self.current_path),
        })
    }

    /// Whether `entry` is a copy that others can read, of an original that they cannot.
    fn exposes_original(&self, frame: &PlanFrame, entry: &TreeEntry) -> bool {
        let is_open_copy = !self.is_in_place && !frame.audiences.is_private() && entry.mode & 0o055 != 0;
        let Some(originals) = self.originals.as_ref().filter(|_| is_open_copy) else { return false };
        let path = if self.draft.is_single_file { self.draft.subpath.clone() } else { self.full_path() };
        frame.audiences.exposes(entry, &self.resolver)
            || originals.stat(&path_of(path)).is_some_and(|stat| is_closed(&stat, entry))
    }

    /// Plans the closures in the directory `entry` of `frame`, whose deletions begin at `first_deletion`.
    pub(super) fn plan_closures(&mut self, frame: &PlanFrame, entry: &TreeEntry, first_deletion: usize) {
        if !frame.audiences.is_reopened()
            || frame.stat.as_ref().is_some_and(|stat| self.is_unfinished(entry, stat))
        {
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

/// Whether `stat` is closed to somebody to whom `saved` was open.
fn is_closed(stat: &Stat, saved: &TreeEntry) -> bool {
    // `mktemp` makes its files private.
    let is_unfinished = stat.kind == EntryKind::File && stat.size == 0;
    let gained = saved.mode & !stat.mode12 & if saved.gid == 0 { 0o004 } else { 0o044 };
    gained != 0 && saved.kind == stat.kind && !is_unfinished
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
