//! Plans directories: which action each needs, and how an existing one is reached.

use std::collections::HashSet;

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::limits;
use crate::filter::DirFilter;
use crate::repo::tree::{OmittedEntries, TreeEntry};
use crate::restore::error::RestoreError;
use crate::restore::plan::case_folding;
use crate::restore::plan::extraneous::crosses_file_system;
use crate::restore::plan::items::{EntryAction, PlanItem};
use crate::restore::plan::listing::DirEntryQueue;
use crate::restore::plan::walk::{DirAccess, DirScope, PlanFrame, RestorePlanner};
use crate::sys::dir::{DirHandle, StatEntry};
use crate::sys::error::SysResult;
use crate::sys::process;
use crate::sys::stat::{FileKind, Stat};
use crate::sys::symlinks;

/// An existing directory at the target.
struct ExistingDir {
    stat: Stat,
    /// The link's destination, if the directory is reached through a symbolic link.
    destination: Option<DirHandle>,
}

impl ExistingDir {
    /// Records in `planned` how the directory is reached and whether its permissions must change first.
    fn record_in(&self, planned: &mut PlanItem, parent: &PlanFrame, entry: &TreeEntry) {
        let ExistingDir { stat, destination } = self;
        let is_wider = !planned.is_ancestor && stat.mode12 & 0o777 & !entry.mode != 0;
        planned.via_symlink = destination.is_some();
        planned.needs_chmod = is_wider || stat.needs_unlocking();
        planned.begins_file_system = destination.is_some()
            || parent.stat.as_ref().is_none_or(|parent| crosses_file_system(stat, parent));
    }
}

impl RestorePlanner<'_> {
    /// Records the fault and privileges of a directory, unless it only leads to the selection.
    fn record_directory(&mut self, entry: &TreeEntry, is_ancestor: bool, is_empty: bool) {
        // Patterns might have selected something in a directory of which the snapshot has nothing.
        if !is_ancestor || is_empty && self.patterns.may_select_below(&self.current_path) {
            self.record_fault(entry);
        }
        if !is_ancestor {
            self.count_root_only(entry);
        }
    }

    /// Plans the directory `entry`. `there` is the entry of the same name at the target, and `selected` is
    /// true if the patterns select everything in the directory.
    pub(in crate::restore) fn plan_dir(
        &mut self,
        entry: &TreeEntry,
        frames: &[PlanFrame],
        existing_stat: Option<Stat>,
        (scope, selected): (DirScope, bool),
    ) -> Result<Option<PlanFrame>, RestoreError> {
        let Some(parent) = frames.last() else { return Ok(None) };
        let is_ancestor = scope.is_ancestor || !selected;
        let conflicting_kind =
            existing_stat.as_ref().map(|stat| stat.kind).filter(|kind| *kind != FileKind::Dir);
        let existing_dir = match self.resolve_existing(existing_stat, is_ancestor || scope.is_named) {
            Ok(there) => there,
            Err(error) => {
                self.refuse_with_error(parent.item, entry, &error)?;
                return Ok(None);
            }
        };
        if let Some(destination) = existing_dir.as_ref().and_then(|there| there.destination.as_ref())
            && self.refuses_link(parent, entry, destination)?
        {
            return Ok(None);
        }
        let action = match &existing_dir {
            Some(_) if is_ancestor => EntryAction::Unchanged,
            Some(_) => EntryAction::Metadata,
            None if matches!(parent.existing, Some(DirAccess::Unreadable)) => EntryAction::Update,
            None => EntryAction::Create,
        };
        let item = self.draft.items.push(parent.item, entry, action)?;
        let planned = self.draft.items.get_mut(item);
        planned.is_ancestor = is_ancestor;
        if let Some(existing_dir) = &existing_dir {
            existing_dir.record_in(planned, parent, entry);
            self.draft.inherits_group |= existing_dir.stat.mode12 & 0o2000 != 0;
        } else if let Some(kind) = conflicting_kind
            && !self.replace_with_dir(kind, item)
        {
            return Ok(None);
        }
        let is_prefetched = parent.is_prefetched
            || selected && scope.is_requested && self.source.prefetch_subtree(&entry.chunks, self.interrupt);
        let Some((entries, omitted)) = self.entries_of(item, entry, frames)? else { return Ok(None) };
        self.record_directory(entry, is_ancestor, entries.names().len() == 0);
        let existing = match existing_dir.as_ref().map(|there| self.enter(there, parent, entry, frames.len()))
        {
            Some(Err(error)) => {
                self.refuse(item, chain(&error));
                return Ok(None);
            }
            Some(Ok(existing)) => Some(existing),
            None if action == EntryAction::Update => Some(DirAccess::Unreadable),
            None => None,
        };
        let (stat, destination) =
            existing_dir.map_or((None, None), |there| (Some(there.stat), there.destination));
        let (rules, colliding) =
            self.rules_and_collisions(parent, (entry, &entries), stat.as_ref(), existing.as_ref());
        let frame = PlanFrame {
            item,
            tree: entry.chunks.clone(),
            entries: DirEntryQueue::default(),
            base: destination.or_else(|| parent.base.clone()),
            boundary: self.boundary_of(parent, stat.as_ref(), scope),
            rules,
            collisions: colliding,
            existing,
            stat,
            selected,
            is_prefetched,
            scope,
            path_len: self.current_path.len(),
            audiences: parent.audiences,
        };
        self.record_unread(&frame, &entries, &omitted);
        let may_delete = !is_ancestor && entry.fault.is_none();
        may_delete.then(|| self.plan_deletions(&frame, &entries, &omitted)).transpose()?;
        Ok(Some(PlanFrame { entries, ..frame }))
    }

    /// Returns the backup's filter rules for this directory, and the names in `entries` that collide with
    /// earlier ones on a case-insensitive target.
    fn rules_and_collisions(
        &mut self,
        parent: &PlanFrame,
        (entry, entries): (&TreeEntry, &DirEntryQueue),
        existing_stat: Option<&Stat>,
        existing: Option<&DirAccess>,
    ) -> (Option<DirFilter>, HashSet<Vec<u8>>) {
        // A failure to open the directory is reported later, for its entries.
        let dir = self.open(existing).ok().flatten();
        let rules = existing_stat.filter(|_| self.options.delete).and_then(|there| {
            let listed = StatEntry { name: entry.name.clone(), stat: there.clone() };
            let inherited = self.inherited_rules(parent, &listed);
            self.rules_inside(
                inherited.as_ref(),
                (&self.full_path(), entries.ignore_file()),
                there,
                dir.as_ref(),
            )
        });
        (rules, dir.map(|dir| case_folding::collisions(&dir, entries)).unwrap_or_default())
    }

    /// Plans to replace a non-directory with the directory `item`; returns false if that is not allowed.
    fn replace_with_dir(&mut self, kind: FileKind, item: u32) -> bool {
        if self.draft.items.get(item).is_ancestor || self.options.overwrite.may_keep() {
            self.refuse(item, "an entry that is not a directory is in the way");
            return false;
        }
        self.draft.items.get_mut(item).replaces_other_kind = true;
        if kind == FileKind::Symlink {
            let path = self.display_path(&self.current_path);
            self.draft.warnings.push(format!(
                "{path} is a link at the target and a directory in the snapshot: the directory replaces \
                the link, and the link's destination is left unchanged"
            ));
        }
        true
    }

    /// Opens the directory at the target; follows a link only if `follows_symlink` is set.
    fn resolve_existing(
        &self,
        existing_stat: Option<Stat>,
        follows_symlink: bool,
    ) -> SysResult<Option<ExistingDir>> {
        match (existing_stat, &self.root) {
            (Some(stat), _) if stat.kind == FileKind::Dir => {
                Ok(Some(ExistingDir { stat, destination: None }))
            }
            (Some(stat), Some(root)) if stat.kind == FileKind::Symlink && follows_symlink => {
                let names: Vec<&[u8]> = self.current_path[1..].split(|byte| *byte == b'/').collect();
                let destination = symlinks::follow(root, &names)?;
                Ok(Some(ExistingDir { stat: destination.stat()?, destination: Some(destination) }))
            }
            _ => Ok(None),
        }
    }

    /// The entries of a directory in the snapshot, and the names that the backup left out; `None` if they
    /// are lost.
    fn entries_of(
        &mut self,
        item: u32,
        entry: &TreeEntry,
        frames: &[PlanFrame],
    ) -> Result<Option<(DirEntryQueue, OmittedEntries)>, RestoreError> {
        let is_cycle = |frame: &PlanFrame| frame.tree == entry.chunks && !entry.chunks.ids.is_empty();
        let reason = if frames.len() >= limits::TREE_DEPTH_MAX {
            "the snapshot's directories are nested too deeply".to_owned()
        } else if frames.iter().any(is_cycle) {
            "the directory contains itself: the snapshot was forged".to_owned()
        } else {
            match DirEntryQueue::read(self.source, &entry.chunks) {
                Ok(directory) => return Ok(Some(directory)),
                Err(error) if error.kind == ErrorKind::Damage => chain(&error),
                Err(error) => return Err(error.into()),
            }
        };
        self.mark_lost(item, reason);
        Ok(None)
    }

    fn enter(
        &self,
        existing_dir: &ExistingDir,
        parent: &PlanFrame,
        entry: &TreeEntry,
        depth: usize,
    ) -> SysResult<DirAccess> {
        let stat = &existing_dir.stat;
        if let Some(destination) = &existing_dir.destination {
            return Ok(DirAccess::Open(destination.clone()));
        }
        let is_owner = stat.uid == process::uid_and_gid().0 && !process::is_root();
        if is_owner && stat.mode12 & 0o500 != 0o500 {
            return Ok(DirAccess::Unreadable);
        }
        let Some(dir) = self.open(parent.existing.as_ref())? else { return Ok(DirAccess::Unreadable) };
        let opened = dir.open_child(&entry.name)?;
        match &parent.base {
            Some(base) if depth >= self.open_depth_max => {
                Ok(DirAccess::Deferred(base.clone(), opened.dir_path().clone()))
            }
            _ => Ok(DirAccess::Open(opened)),
        }
    }

    /// The file system boundary, if any, that protects this directory from deletions. A directory that the
    /// user named explicitly has none.
    fn boundary_of(&mut self, parent: &PlanFrame, stat: Option<&Stat>, scope: DirScope) -> Option<usize> {
        if scope.is_requested && !parent.scope.is_requested {
            return None;
        }
        let is_boundary = |(outer, inner)| crosses_file_system(inner, outer);
        if self.options.delete && parent.stat.as_ref().zip(stat).is_some_and(is_boundary) {
            return Some(self.boundary());
        }
        parent.boundary
    }
}
