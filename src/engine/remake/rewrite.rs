//! Rewrites snapshots: removes files from them, or changes their tags.
//!
//! The new snapshots are stored before the old ones are forgotten. A run that is interrupted in between
//! leaves both, and the same command then finds the new ones and forgets the old. Contents are not read, so a
//! maintainer's key is enough. The decision that forgets them asks the next prune to purge the removed data.

mod copies;

use std::collections::{HashMap, HashSet};
use std::vec::IntoIter;

use crate::backup::error::BackupError;
use crate::base::ids::SnapshotId;
use crate::base::limits;
use crate::browse::browse_context::{BrowseContext, read_error, root_of};
use crate::browse::error::BrowseError;
use crate::filter::{DirFilter, Filter, FilterOptions};
use crate::remake::RemakeContext;
use crate::remake::error::RemakeError;
use crate::remake::sink::with_sink;
use crate::remake::target::RemakeTarget;
use crate::repo::keys::author::is_known;
use crate::repo::snapshot::attachment::{Attachment, DIRECTORY};
use crate::repo::snapshot::{RootChunks, Snapshot, SnapshotStats};
use crate::repo::tree::lookup::show;
use crate::repo::tree::{ChunkList, EntryKind, OmittedEntries, TreeEntry, encode_entry};

/// Maximum paths listed per snapshot; the rest are only counted.
const LISTED_MAX: usize = 1000;

#[derive(Clone, Debug, Default)]
pub struct RewriteOptions {
    /// Patterns, with the same syntax as for a backup.
    pub exclude: Vec<String>,
    pub add_tags: Vec<String>,
    pub remove_tags: Vec<String>,
}

/// The paths that were removed from a snapshot, with everything below them.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct RemovedPaths {
    /// The first thousand, for display.
    pub paths: Vec<String>,
    pub count: u64,
    /// Number of files at and below these paths; `bytes` is their total size.
    pub files: u64,
    pub bytes: u64,
}

impl RemovedPaths {
    fn add(&mut self, path: &[u8]) {
        self.count += 1;
        if self.paths.len() < LISTED_MAX {
            self.paths.push(show(path));
        }
    }

    fn extend(&mut self, other: &RemovedPaths) {
        self.count += other.count;
        self.files += other.files;
        self.bytes += other.bytes;
        let room = LISTED_MAX.saturating_sub(self.paths.len());
        self.paths.extend(other.paths.iter().take(room).cloned());
    }
}

/// Subtracts the `removed` files from a snapshot's statistics.
fn subtract_removed(mut counts: SnapshotStats, removed: &RemovedPaths) -> SnapshotStats {
    counts.total_bytes = counts.total_bytes.saturating_sub(removed.bytes);
    let mut files = removed.files;
    for count in [&mut counts.files_unmodified, &mut counts.files_changed, &mut counts.files_new] {
        let subtracted = files.min(*count);
        *count -= subtracted;
        files -= subtracted;
    }
    counts
}

/// Identifies a hard-linked file by its inode and contents; `None` for empty files and other entries.
fn link_key(entry: &TreeEntry) -> Option<[u8; 16]> {
    entry.hardlink.filter(|_| entry.size > 0).map(|(_, inode)| entry.chunks.key(&inode.to_le_bytes()))
}

/// The result for a snapshot.
#[derive(Clone, Debug)]
pub struct RewriteResult {
    /// The new snapshot; `None` if nothing changes, or for a preview.
    pub new_snapshot: Option<SnapshotId>,
    pub removed: RemovedPaths,
    pub tags: Vec<String>,
}

type StoreTree<'s> = dyn FnMut(Vec<u8>) -> ChunkList + 's;

/// A directory that the patterns change; all others are kept as they are.
#[derive(Clone)]
struct ChangedTree {
    list: ChunkList,
    removed: RemovedPaths,
}

pub struct Rewriter<'a> {
    source_context: &'a BrowseContext<'a>,
    context: &'a RemakeContext<'a>,
    snapshots: &'a [Snapshot],
    target: RemakeTarget<'a>,
    changes: RewriteOptions,
    filter: Filter,
    rules: DirFilter,
    /// Results for processed directories, keyed by path and chunks. Snapshots share most directories.
    tree_cache: HashMap<[u8; 16], Option<Box<ChangedTree>>>,
    replaced: Vec<SnapshotId>,
    /// True if one of them has lost files.
    has_removed: bool,
    /// The [`link_key`] of every removed file that has one.
    removed_links: HashSet<[u8; 16]>,
    /// A hash of the contents of every removed file that is not empty.
    removed_contents: HashSet<[u8; 16]>,
}

impl<'a> Rewriter<'a> {
    /// Prepares to apply `changes`. `snapshots` must list every visible snapshot.
    pub fn new(
        source_context: &'a BrowseContext<'a>,
        snapshots: &'a [Snapshot],
        changes: RewriteOptions,
        context: &'a RemakeContext<'a>,
    ) -> Result<Self, RemakeError> {
        let options =
            FilterOptions { exclude: changes.exclude.clone(), ignore_files: false, ..Default::default() };
        let filter = Filter::new(options)?;
        let (rules, tree_cache, replaced) = (filter.for_snapshot(), HashMap::new(), Vec::new());
        let target = RemakeTarget::new(source_context.repository.repository().clone(), context);
        let removed_links = HashSet::new();
        Ok(Self {
            source_context,
            context,
            snapshots,
            target,
            changes,
            filter,
            rules,
            tree_cache,
            replaced,
            has_removed: false,
            removed_links,
            removed_contents: HashSet::new(),
        })
    }

    /// Patterns that have not matched anything so far.
    pub fn unmatched_patterns(&self) -> Vec<String> {
        self.filter.unmatched()
    }

    /// Applies the changes to `old`, but writes nothing.
    pub fn preview(&mut self, old: &Snapshot) -> Result<RewriteResult, RemakeError> {
        let (_, removed) = self.filter_tree(old, &mut |_| ChunkList::default())?;
        Ok(RewriteResult { new_snapshot: None, removed, tags: self.tags_of(old) })
    }

    /// Stores the new snapshot, unless nothing changes. [`Rewriter::finish`] forgets the old one.
    pub fn rewrite(&mut self, old: &Snapshot) -> Result<RewriteResult, RemakeError> {
        let repository = self.source_context.repository.repository();
        let is_untrusted = !is_known(repository.client(), repository.keyring(), old);
        let tags = self.tags_of(old);
        let mut removed = RemovedPaths::default();
        let (mut existing, mut is_retry) = (None, false);
        let dating = self.target.dating(repository, old)?;
        let mut target =
            std::mem::replace(&mut self.target, RemakeTarget::new(repository.clone(), self.context));
        let committed = target.commit(&old.host, |session| {
            // Chunks that a failed attempt stored may have been deleted.
            if std::mem::replace(&mut is_retry, true) {
                self.tree_cache.clear();
            }
            let (root, removed_paths) = with_sink(session, self.context.threads, |sink| {
                self.filter_tree(old, &mut |tree| sink.store_tree(tree))
            })?;
            removed = removed_paths;
            if removed.count == 0 && tags == old.tags {
                return Ok(None);
            }
            let (origin, replaces) = old.lineage(repository.id(), removed.count == 0);
            let new = Snapshot {
                root: RootChunks::encode(&root),
                sources: self.sources_of(old)?,
                attachments: self.attachments_of(old),
                tags: tags.clone(),
                statistics: subtract_removed(old.statistics, &removed),
                origin,
                replaces,
                is_untrusted,
                dating,
                ..old.clone()
            };
            let is_identical = |one: &&Snapshot| {
                (one.replaces, one.origin, &one.root, &one.tags)
                    == (new.replaces, new.origin, &new.root, &new.tags)
            };
            existing = self.snapshots.iter().find(is_identical).map(|one| one.id);
            Ok(existing.is_none().then_some(new))
        });
        self.target = target;
        if committed.is_err() {
            self.tree_cache.clear();
        }
        let new = committed?.map(|new| new.id).or(existing);
        if new.is_some() {
            self.replaced.push(old.id);
            self.has_removed |= removed.count > 0;
        }
        Ok(RewriteResult { new_snapshot: new, removed, tags })
    }

    /// Forgets the old versions of rewritten snapshots. Call it even if the run has failed.
    pub fn finish(self) -> Result<(), RemakeError> {
        self.target.forget_with_purge(self.replaced, self.has_removed)
    }

    fn tags_of(&self, old: &Snapshot) -> Vec<String> {
        let mut tags: Vec<String> = old.tags.iter().chain(&self.changes.add_tags).cloned().collect();
        tags.retain(|tag| !self.changes.remove_tags.contains(tag));
        tags.sort();
        tags.dedup();
        tags
    }

    fn sources_of(&self, old: &Snapshot) -> Result<Vec<String>, RemakeError> {
        let is_kept =
            |source: &&String| !self.is_removed(&format!("/{}", source.trim_start_matches('/')), None);
        let sources: Vec<String> = old.sources.iter().filter(is_kept).cloned().collect();
        if sources.is_empty() && !old.sources.is_empty() {
            return Err(RemakeError::Empty { id: old.id.short() });
        }
        Ok(sources)
    }

    /// The remaining attachments, with their remaining files.
    fn attachments_of(&self, old: &Snapshot) -> Vec<Attachment> {
        let mut attachments = old.attachments.clone();
        if self.keeps_attachments() {
            return attachments;
        }
        attachments.retain(|one| !self.is_removed(&one.path, None));
        for attachment in &mut attachments {
            let path = attachment.path.clone();
            attachment
                .files
                .retain(|file| !self.is_removed(&format!("{path}/{}", file.path), Some(EntryKind::File)));
        }
        attachments
    }

    /// True if the entry at `path`, or a directory above it, is removed.
    fn is_removed(&self, path: &str, kind: Option<EntryKind>) -> bool {
        let mut ancestors = path.match_indices('/').skip(1).map(|(at, _)| &path[..at]);
        ancestors.any(|dir| self.rules.evaluate_path(dir.as_bytes(), None).is_some())
            || self.rules.evaluate_path(path.as_bytes(), kind).is_some()
    }

    /// True if no pattern starts with `/.lifeboat`. As in a backup, dumps are then left alone.
    fn keeps_attachments(&self) -> bool {
        let attachment_dir = format!("/{DIRECTORY}");
        !self.changes.exclude.iter().any(|pattern| pattern.starts_with(&attachment_dir))
    }

    /// Removes everything that the patterns match from the trees of `old`, and returns the new root.
    fn filter_tree(
        &mut self,
        old: &Snapshot,
        store: &mut StoreTree<'_>,
    ) -> Result<(ChunkList, RemovedPaths), RemakeError> {
        let root = root_of(old)?;
        if self.changes.exclude.is_empty() {
            return Ok((root, RemovedPaths::default()));
        }
        let keeps_attachments = !old.attachments.is_empty() && self.keeps_attachments();
        let mut stack = vec![self.open_dir(b"", &root, None)?];
        loop {
            self.source_context.check_interrupt()?;
            // The stack is never empty here: closing the root returns from the function.
            let Some(dir) = stack.last_mut() else { return Err(RemakeError::Interrupted) };
            let Some(entry) = dir.entries.next() else {
                let Some(finished) = stack.pop() else { continue };
                let (entry, path, changed) = finished.close(store)?;
                let changed = changed.map(Box::new);
                let Some((parent, entry)) = stack.last_mut().zip(entry) else {
                    let changed = changed.map(|changed| (changed.list, changed.removed));
                    return Ok(changed.unwrap_or((root, RemovedPaths::default())));
                };
                self.tree_cache.insert(entry.chunks.key(&path), changed.clone());
                parent.keep(entry, changed.as_deref());
                continue;
            };
            let path = [&dir.path[..], b"/", &entry.name].concat();
            let is_exempt = keeps_attachments && dir.path.is_empty() && entry.name == DIRECTORY.as_bytes();
            if !is_exempt && self.rules.evaluate_path(&path, Some(entry.kind)).is_some() {
                let (files, bytes) = self.count_removed(&entry)?;
                dir.remove(&path);
                dir.removed.files += files;
                dir.removed.bytes += bytes;
            } else if is_exempt || entry.kind != EntryKind::Dir {
                dir.keep(entry, None);
            } else if let Some(seen) = self.tree_cache.get(&entry.chunks.key(&path)) {
                dir.keep(entry, seen.as_deref());
            } else {
                if stack.len() > limits::TREE_DEPTH_MAX {
                    return Err(BrowseError::TooDeep { path: show(&path) }.into());
                }
                let chunks = entry.chunks.clone();
                stack.push(self.open_dir(&path, &chunks, Some(entry))?);
            }
        }
    }

    /// Counts the files and bytes in `entry`, skipping unreadable directories, and notes hard links and contents.
    fn count_removed(&mut self, entry: &TreeEntry) -> Result<(u64, u64), RemakeError> {
        let (mut files, mut bytes) = (0, 0);
        let mut pending = vec![entry.clone()];
        while let Some(entry) = pending.pop() {
            self.source_context.check_interrupt()?;
            self.removed_links.extend(link_key(&entry));
            match entry.kind {
                EntryKind::File => {
                    (files, bytes) = (files + 1, bytes + entry.size);
                    self.removed_contents.extend((entry.size > 0).then(|| entry.chunks.key(b"")));
                }
                EntryKind::Dir => {
                    pending
                        .extend(self.source_context.repository.read_tree(&entry.chunks).unwrap_or_default());
                }
                _ => {}
            }
        }
        Ok((files, bytes))
    }

    fn open_dir(
        &self,
        path: &[u8],
        list: &ChunkList,
        entry: Option<TreeEntry>,
    ) -> Result<RewriteFrame, RemakeError> {
        let read = self.source_context.repository.read_directory(list);
        let (entries, omitted) = read.map_err(|source| read_error(path, source))?;
        let (entries, path) = (entries.into_iter(), path.to_vec());
        let (kept, removed) = Default::default();
        Ok(RewriteFrame { path, entry, entries, omitted, kept, removed, is_changed: false })
    }
}

/// A finished directory: its entry, its path, and its new tree if it has changed.
type FinishedDir = (Option<TreeEntry>, Vec<u8>, Option<ChangedTree>);

/// A directory that is being processed.
struct RewriteFrame {
    path: Vec<u8>,
    entry: Option<TreeEntry>,
    entries: IntoIter<TreeEntry>,
    omitted: OmittedEntries,
    kept: Vec<TreeEntry>,
    removed: RemovedPaths,
    is_changed: bool,
}

impl RewriteFrame {
    /// Removes an entry and its name, which may itself be the secret. A hash of the name is kept, so that a
    /// restore with `--delete` does not delete the file on disk.
    fn remove(&mut self, path: &[u8]) {
        self.is_changed = true;
        self.omitted.record_removed(path.rsplit(|byte| *byte == b'/').next().unwrap_or_default());
        self.removed.add(path);
    }

    /// Keeps `entry`, pointing it at the `changed` tree if there is one.
    fn keep(&mut self, mut entry: TreeEntry, changed: Option<&ChangedTree>) {
        if let Some(changed) = changed {
            self.is_changed = true;
            self.removed.extend(&changed.removed);
            entry.chunks = changed.list.clone();
        }
        self.kept.push(entry);
    }

    /// Stores the directory if it has changed.
    fn close(mut self, store: &mut StoreTree<'_>) -> Result<FinishedDir, RemakeError> {
        if !self.is_changed {
            return Ok((self.entry, self.path, None));
        }
        let tree_error = |source| RemakeError::from(BackupError::Tree { path: show(&self.path), source });
        let mut tree = Vec::new();
        self.omitted.encode(&mut tree).map_err(tree_error)?;
        self.kept.iter().try_for_each(|entry| encode_entry(entry, &mut tree)).map_err(tree_error)?;
        let changed = ChangedTree { list: store(tree), removed: self.removed };
        Ok((self.entry, self.path, Some(changed)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repo::tree::decode_directory;

    #[test]
    fn what_is_taken_out_leaves_no_name_and_is_still_spared_by_a_restore_that_deletes() {
        let mut dir = RewriteFrame {
            path: Vec::new(),
            entry: None,
            entries: Vec::new().into_iter(),
            omitted: OmittedEntries::default(),
            kept: Vec::new(),
            removed: RemovedPaths::default(),
            is_changed: false,
        };
        dir.remove(b"/secret");
        let mut stored = Vec::new();
        let (.., changed) = dir
            .close(&mut |tree| {
                stored = tree;
                ChunkList::default()
            })
            .unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(changed.unwrap().removed.paths, ["/secret"]);
        let left_out = decode_directory(&stored).unwrap().1;
        assert!(left_out.covers(b"secret") && !left_out.covers(b"made since"));
        assert!(!String::from_utf8(stored).unwrap().contains("secret"));
    }
}
