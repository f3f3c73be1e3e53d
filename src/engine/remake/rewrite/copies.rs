//! Finds where removed contents stay: in hard links, in dumps, and in snapshots that are not rewritten.

use std::collections::{BTreeSet, HashSet};

use super::{Rewriter, link_key};
use crate::base::ids::SnapshotId;
use crate::browse::browse_context::root_of;
use crate::remake::error::RemakeError;
use crate::repo::snapshot::attachment::Attachment;
use crate::repo::snapshot::engine::DatabaseEngine;
use crate::repo::snapshot::{Snapshot, StoredSnapshot, listing};
use crate::repo::tree::EntryKind;
use crate::repo::tree::lookup::show;
use crate::repo::validity::visible::{UndeleteOutcome, Visibility};

impl Rewriter<'_> {
    /// The paths in `snapshots` that no pattern matches, but that are hard links to removed files.
    pub fn remaining_links(&self, snapshots: &[Snapshot]) -> Result<BTreeSet<String>, RemakeError> {
        let (mut found, mut seen) = (BTreeSet::new(), HashSet::new());
        if self.removed_links.is_empty() {
            return Ok(found);
        }
        // The rewrite itself has reported unreadable trees.
        let mut pending: Vec<_> = snapshots.iter().flat_map(root_of).map(|root| (Vec::new(), root)).collect();
        while let Some((dir, list)) = pending.pop() {
            self.source_context.check_interrupt()?;
            for entry in self.source_context.repository.read_tree(&list).unwrap_or_default() {
                let path = [&dir[..], b"/", &entry.name].concat();
                if self.rules.evaluate_path(&path, Some(entry.kind)).is_some() {
                    continue;
                }
                if entry.kind == EntryKind::Dir && seen.insert(entry.chunks.key(&path)) {
                    pending.push((path, entry.chunks));
                } else if link_key(&entry).is_some_and(|key| self.removed_links.contains(&key)) {
                    found.insert(show(&path));
                }
            }
        }
        Ok(found)
    }

    /// The dumps in `snapshots` that stay, although the patterns match the file that they are a copy of.
    pub fn remaining_dumps(&self, snapshots: &[Snapshot]) -> BTreeSet<String> {
        let is_copy = |one: &Attachment| {
            one.engine().is_some_and(DatabaseEngine::is_file)
                && one.details.get("path").is_some_and(|path| self.is_removed(path, Some(EntryKind::File)))
        };
        snapshots
            .iter()
            .flat_map(|old| self.attachments_of(old))
            .filter(is_copy)
            .map(|one| one.path)
            .collect()
    }

    /// The forgotten snapshots in which the patterns match, or may match in a damaged part. Unless it `is_preview`,
    /// [`Rewriter::finish`] asks for their purge.
    pub fn purge_forgotten(&mut self, is_preview: bool) -> Result<Vec<SnapshotId>, RemakeError> {
        let repository = self.source_context.repository.repository();
        let (client, keyring) = (repository.client(), repository.keyring());
        let visibility = Visibility::read(client, keyring)?;
        let decisions = &visibility.decisions;
        let mut found = Vec::new();
        for StoredSnapshot { id, snapshot, .. } in listing::list_all(client, keyring)? {
            if !decisions.is_forgotten(&id) || decisions.has_removed_files(&id) {
                continue;
            }
            let may_match = match snapshot.map(|old| (self.preview(&old), old)) {
                Ok((Ok(result), _)) => result.removed.count > 0,
                Ok((Err(error), _)) if !error.affects_one_snapshot() => return Err(error),
                // A prune may have deleted its trees.
                Ok((Err(_), old)) => visibility.undelete_outcome(&old) != UndeleteOutcome::TooLate,
                Err(_) => true,
            };
            found.extend(may_match.then_some(id));
        }
        // A preview has stored none of the trees that it has cached.
        self.tree_cache.clear();
        if !is_preview && !found.is_empty() {
            self.replaced.extend(&found);
            self.has_removed = true;
        }
        Ok(found)
    }

    /// The first of `others` in which the patterns match a file with contents that were removed. A prune cannot delete those.
    /// Call it last.
    pub fn first_holder<'s>(
        &mut self,
        others: impl Iterator<Item = &'s Snapshot>,
    ) -> Result<Option<SnapshotId>, RemakeError> {
        let removed = std::mem::take(&mut self.removed_contents);
        self.tree_cache.clear();
        for other in others.filter(|_| !removed.is_empty()) {
            match self.preview(other) {
                Err(error) if !error.affects_one_snapshot() => return Err(error),
                _ if self.removed_contents.drain().any(|key| removed.contains(&key)) => {
                    return Ok(Some(other.id));
                }
                _ => {}
            }
        }
        Ok(None)
    }
}
