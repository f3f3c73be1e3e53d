//! Determines where a restore begins, and which directories only lead to the requested ones.
//!
//! A request for `/srv/www/site` does not include `/srv`, nor does a restore of a snapshot of `/home/ann`
//! include `/home`. Such directories, and links that lead to a source, are created as in the snapshot if they
//! are missing, and otherwise left alone.

use std::ops::Bound;

use crate::repo::tree::lookup::{LookupCache, LookupError, ResolvedPath, look_up};
use crate::repo::tree::{ChunkList, EntryKind, OmittedEntries, TreeEntry};
use crate::restore::error::RestoreError;
use crate::restore::guard::audience::Audiences;
use crate::restore::plan::case_folding;
use crate::restore::plan::items::ROOT;
use crate::restore::plan::listing::DirEntryQueue;
use crate::restore::plan::walk::{DirAccess, DirScope, PlanFrame, RestorePlanner};
use crate::sys::error::show_path;
use crate::sys::exact_path::path_of;
use crate::sys::file::absolute;

impl RestorePlanner<'_> {
    /// Creates the first frame.
    pub(in crate::restore) fn start(&mut self) -> Result<PlanFrame, RestoreError> {
        let mut lookup_cache = LookupCache::default();
        for path in &self.options.selection.paths {
            let resolved = match lookup_cache.find(&self.origin.root, path, |list| self.source.tree(list)) {
                Some(place) => place,
                None => self.find(path)?,
            };
            self.warn_if_dir_link(&resolved);
            self.paths.push(resolved.path());
        }
        self.paths.sort_unstable();
        let resolved = self.find(self.options.selection.subpath.as_deref().unwrap_or_default())?;
        let (tree, (entries, omitted)) = match &resolved.entry {
            Some(entry) if entry.kind != EntryKind::Dir => {
                self.warn_if_dir_link(&resolved);
                let logs = self.logs_of(&resolved.path());
                let mut entries = DirEntryQueue::default();
                [entry.clone()].into_iter().chain(logs).try_for_each(|entry| entries.push(entry))?;
                (None, (entries, OmittedEntries::default()))
            }
            entry => {
                let tree =
                    entry.as_ref().map_or_else(|| self.origin.root.clone(), |entry| entry.chunks.clone());
                let directory = DirEntryQueue::read(self.source, &tree)?;
                (Some(tree), directory)
            }
        };
        self.prefix = resolved.path();
        if tree.is_none() {
            // A single file is restored into the target itself, under its own name.
            self.prefix.truncate(self.prefix.iter().rposition(|byte| *byte == b'/').unwrap_or(0));
        }
        (self.draft.subpath, self.draft.is_single_file) = (resolved.path(), tree.is_none());
        let original_place = path_of([&self.prefix[..], b"/"].concat());
        self.is_in_place = self.options.target.canonicalize().is_ok_and(|target| target == original_place);
        let mut root_entry = resolved.entry.clone().filter(|_| tree.is_some());
        let mut audiences = self.audiences_at_start(&resolved.names, root_entry.as_mut())?;
        if let Some(originals) = &self.originals {
            audiences = audiences.for_copy_of(&original_place, originals);
        }
        // Without explicit paths, everything is requested.
        let is_everything = self.paths.is_empty() || self.paths.iter().any(Vec::is_empty);
        let is_in_source = self.is_source_or_below(&self.prefix);
        let is_ancestor = tree.is_some() && (!is_everything || !is_in_source);
        let scope = DirScope { is_requested: is_everything, is_in_source, is_ancestor, is_named: true };
        self.patterns.set_prefix(&self.prefix);
        let selected = self.patterns.selects_all();
        let is_prefetched = selected
            && is_everything
            && tree.as_ref().is_some_and(|tree| self.source.prefetch_subtree(tree, self.interrupt));
        let stat = self.root.as_ref().map(|root| root.stat()).transpose().map_err(RestoreError::Target)?;
        let frame = PlanFrame {
            item: ROOT,
            tree: tree.clone().unwrap_or_default(),
            entries: DirEntryQueue::default(),
            collisions: self
                .root
                .as_ref()
                .map(|root| case_folding::collisions(root, &entries))
                .unwrap_or_default(),
            existing: self.root.clone().map(DirAccess::Open),
            base: self.root.clone(),
            rules: self.rules_at_start(&entries, stat.as_ref()),
            stat,
            selected,
            is_prefetched,
            scope,
            boundary: None,
            path_len: 0,
            audiences,
        };
        self.draft.root = root_entry;
        let fault = self.draft.root.clone().filter(|entry| entry.fault.is_some());
        fault.iter().for_each(|entry| self.record_fault(entry));
        self.record_unread(&frame, &entries, &omitted);
        if tree.is_some() && fault.is_none() {
            self.plan_deletions(&frame, &entries, &omitted)?;
        }
        Ok(PlanFrame { entries, ..frame })
    }

    /// The audiences inside the target. `directory` is the entry at the requested path `names`, unless that is the root or
    /// a single file. It is confined if it becomes a new target.
    fn audiences_at_start(
        &mut self,
        names: &[Vec<u8>],
        directory: Option<&mut TreeEntry>,
    ) -> Result<Audiences, RestoreError> {
        let (root, target, read) =
            (&self.origin.root, &self.options.target, |list: &ChunkList| self.source.tree(list));
        let above = &names[..names.len().saturating_sub(1)];
        let is_new = self.root.is_none() || self.previous_journal.is_some_and(|past| past.made_target);
        match directory {
            Some(directory) if is_new => {
                let parent = absolute(target);
                let outside =
                    Audiences::of((root, above), parent.parent().unwrap_or(target), &self.resolver, read)?;
                let saved_mode = directory.mode;
                self.draft.confined_count += u64::from(outside.confine(directory, &self.resolver));
                Ok(outside.inside((directory, saved_mode), (None, false), &self.resolver))
            }
            Some(_) => Ok(Audiences::of((root, names), target, &self.resolver, read)?),
            None => Ok(Audiences::of((root, above), target, &self.resolver, read)?),
        }
    }

    pub(in crate::restore) fn find(&self, path: &[u8]) -> Result<ResolvedPath, RestoreError> {
        look_up(&self.origin.root, path, |_, list| self.source.tree(list)).map_err(|error| match error {
            LookupError::Missing(missing) => missing.into(),
            LookupError::Unreadable(error) => error.into(),
        })
    }

    /// Warns that a requested link to a directory is restored only as a link, and names the directory.
    fn warn_if_dir_link(&mut self, resolved: &ResolvedPath) {
        let Some(TreeEntry { kind: EntryKind::Symlink, target: Some(target), .. }) = &resolved.entry else {
            return;
        };
        let path = [&resolved.path()[..], b"/"].concat();
        if let Ok(destination) = self.find(&path) {
            self.draft.warnings.push(format!(
                "{} is a link to {}, and only the link is restored; the directory is at {}",
                show_path(&resolved.path()),
                show_path(target),
                show_path(&destination.path())
            ));
        }
    }

    /// The scope of the current entry; `None` if it has nothing to do with the request.
    pub(in crate::restore) fn scope_of(&self, above: DirScope, kind: EntryKind) -> Option<DirScope> {
        if above.is_requested && (above.is_in_source || !above.is_ancestor) {
            return Some(DirScope { is_ancestor: false, is_named: false, ..above });
        }
        let is_dir = kind == EntryKind::Dir;
        let is_requested = above.is_requested || self.paths.binary_search(&self.current_path).is_ok();
        let leads_to_request = is_dir && {
            let inside = [&self.current_path[..], b"/"].concat();
            let next = self.paths.get(self.paths.partition_point(|path| *path <= inside));
            next.is_some_and(|path| is_below(path, &self.current_path))
        };
        if !is_requested && !leads_to_request {
            return None;
        }
        let full = [&self.prefix[..], &self.current_path].concat();
        let is_in_source = above.is_in_source || self.is_source_or_below(&full);
        let leads_to_source = || {
            let inside = show_path(&full) + "/";
            let from = (Bound::Included(inside.as_str()), Bound::Unbounded);
            self.sources.range::<str, _>(from).next().is_some_and(|source| source.starts_with(&inside))
        };
        Some(DirScope {
            is_requested,
            is_in_source,
            is_ancestor: match kind {
                EntryKind::Dir => !is_requested || (!is_in_source && leads_to_source()),
                // A snapshot contains a link outside of its sources only if the link leads to one.
                EntryKind::Symlink => above.is_requested && !is_in_source,
                _ => false,
            },
            is_named: (is_requested && !above.is_requested) || (is_in_source && !above.is_in_source),
        })
    }

    /// True if the directory `path` in the snapshot was backed up as a whole.
    fn is_source_or_below(&self, path: &[u8]) -> bool {
        // Snapshots record their sources in escaped display form.
        let path = show_path(path);
        let ends = path.match_indices('/').map(|(at, _)| at).chain([path.len()]);
        ends.into_iter().any(|end| self.sources.contains(&path[..end]))
    }
}

/// True if `path` is strictly below `directory`, where an empty string also means `/`.
pub(in crate::restore) fn is_below(path: &[u8], directory: &[u8]) -> bool {
    path.strip_prefix(directory).is_some_and(|rest| rest.len() > 1 && rest.starts_with(b"/"))
}
