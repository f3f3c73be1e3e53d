//! Keeps a restore from overwriting the only copy of a file's contents.
//!
//! `execute` needs a [`Clearance`]: either somebody has consented, or a snapshot is known to have everything that the
//! plan replaces. That a chunk is in the index proves nothing, because the next `prune` may delete it. So a file counts
//! as saved only if a snapshot has the same contents, at the file's own path or at the path that it is restored from.
//!
//! Likewise, a restore needs consent to reopen what somebody has closed to other accounts since the backup, also as a copy.
//! What `delete` removes is not examined: that option asks for exactly that.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use crate::base::monitor::Interrupt;
use crate::base::time::Timestamp;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::choose::name::host_matches;
use crate::repo::snapshot::choose::{SnapshotList, series};
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};
use crate::restore::error::{RestoreError, UnsavedFiles};
use crate::restore::execute::verify::{has_chunk, has_contents, has_holes};
use crate::restore::plan::RestorePlan;
use crate::restore::plan::items::is_device;
use crate::restore::previous::remnants::has_only_snapshot_data;
use crate::restore::repository::RepositorySource;
use crate::restore::source::{PackRef, RestoreSource};
use crate::restore::summary::at_target;
use crate::sys::dir::DirHandle;
use crate::sys::error::SysResult;
use crate::sys::exact_path::{bytes_of, path_of};
use crate::sys::parallel;
use crate::sys::stat::Stat;

/// The newest snapshots that are searched in any case. Of the older ones, only those that followed a file's last change are.
const NEWEST_SEARCHED: usize = 32;

/// Permission to execute a plan.
#[derive(Debug)]
pub struct Clearance {
    /// The items whose files were read, and already have the right contents; sorted.
    identical: Vec<u32>,
}

impl Clearance {
    /// For a restore that a person, or an option that asks for exactly that, has allowed to overwrite files.
    pub fn by_consent() -> Self {
        Self { identical: Vec::new() }
    }

    /// Fails with [`RestoreError::Unsaved`] unless the snapshots of `hosts` have everything that `plan` overwrites,
    /// and it reopens nothing.
    pub fn if_saved(
        source: &RepositorySource<'_>,
        plan: &RestorePlan,
        hosts: &[String],
        interrupt: &Interrupt,
    ) -> Result<Self, RestoreError> {
        let replaced: Vec<u32> = plan.replaced().filter(|item| !plan.items.get(*item).was_saved).collect();
        let verdicts = parallel::map(parallel::worker_count(0), &replaced, |item| {
            if interrupt.is_set() { FileVerdict::Expendable } else { examine(source, plan, *item, interrupt) }
        });
        let (mut identical, mut pending) = (Vec::new(), BTreeMap::new());
        for (item, verdict) in replaced.into_iter().zip(verdicts) {
            match verdict {
                FileVerdict::Identical => identical.push(item),
                FileVerdict::Expendable => {}
                FileVerdict::Different(modified) => drop(pending.insert(item, modified)),
            }
        }
        if !pending.is_empty() {
            let repository = source.repository();
            // Without the list, nothing more is known to be saved.
            let list = SnapshotList::read_hosts(repository.client(), repository.keyring(), hosts);
            let mut snapshots = list.map(|list| list.snapshots).unwrap_or_default();
            snapshots.retain(|snapshot| hosts.iter().any(|host| host_matches(host, &snapshot.host)));
            let roots = likely_roots(&snapshots, &pending.values().copied().collect());
            SnapshotSearch { source, plan, pending: &mut pending, interrupt }.run(roots);
        }
        if interrupt.is_set() {
            return Err(RestoreError::Interrupted);
        }
        if pending.is_empty() && plan.reopened.is_empty() {
            return Ok(Self { identical });
        }
        let reopened = plan.reopened().collect();
        let overwritten = pending.into_keys().map(|item| full_path(plan, item)).collect();
        Err(UnsavedFiles { overwritten, reopened }.into())
    }

    pub(in crate::restore) fn is_identical(&self, item: u32) -> bool {
        self.identical.binary_search(&item).is_ok()
    }
}

enum FileVerdict {
    /// It has the contents that would be restored.
    Identical,
    /// It has no contents of its own: it is empty, a pipe or socket, or what an interrupted restore has left.
    Expendable,
    /// It differs or cannot be read, and was modified at this time.
    Different(Timestamp),
}

fn full_path(plan: &RestorePlan, item: u32) -> PathBuf {
    path_of(at_target(&plan.target, &plan.items.path(item)))
}

/// The directory of `item` at the target, and the existing entry there.
fn existing(plan: &RestorePlan, item: u32) -> SysResult<(DirHandle, Stat)> {
    let dir = DirHandle::open_root(full_path(plan, item).parent().unwrap_or(&plan.target))?;
    let stat = dir.stat_child(plan.items.name(item))?;
    Ok((dir, stat))
}

/// Compares the existing entry of `item` with the one that replaces it.
fn examine(source: &dyn RestoreSource, plan: &RestorePlan, item: u32, interrupt: &Interrupt) -> FileVerdict {
    let (items, different) = (&plan.items, FileVerdict::Different);
    let (dir, stat) = match existing(plan, item) {
        Ok(found) => found,
        Err(error) if error.is_not_found() => return FileVerdict::Expendable,
        Err(_) => return different(Timestamp::default()),
    };
    match stat.kind {
        EntryKind::File if stat.size > 0 => {}
        EntryKind::Symlink => return different(stat.mtime),
        kind if is_device(kind) && kind != items.get(item).kind => return different(stat.mtime),
        _ => return FileVerdict::Expendable,
    }
    // Of several hard links, the first has the chunks.
    let first_link = items.extra(item).and_then(|extra| extra.hard_link_target).unwrap_or(item);
    let (wanted, (_, placements), holes) =
        (items.get(item), items.placements_of(first_link), items.holes(item));
    let opened = dir.open_regular_child(items.name(item)).ok();
    let has_chunks =
        wanted.kind == EntryKind::File && (!placements.is_empty() || items.content_bytes(item) == 0);
    let Some((file, stat)) = opened.filter(|_| has_chunks) else { return different(stat.mtime) };
    let mut buffer = Vec::new();
    if stat.size == wanted.size
        && has_holes(&file, &stat, holes)
        && placements
            .iter()
            .all(|one| !interrupt.is_set() && has_chunk(source, &file, one, holes, &mut buffer))
    {
        return FileVerdict::Identical;
    }
    // A restore keeps each file private until its contents are complete.
    let may_be_remnant =
        plan.resumes && (stat.size == wanted.size || stat.size < wanted.size && stat.mode12 & 0o077 == 0);
    let ids = placements.iter().map(|one| one.id);
    if may_be_remnant && has_only_snapshot_data(source, (&file, &stat), ids, holes, interrupt) == Some(true) {
        return FileVerdict::Expendable;
    }
    different(stat.mtime)
}

/// The root trees of those `snapshots`, given oldest first, that may have files with these modification times.
fn likely_roots(snapshots: &[Snapshot], modified: &BTreeSet<Timestamp>) -> Vec<ChunkList> {
    let mut previous_starts = BTreeMap::new();
    let mut roots = Vec::new();
    for (at, snapshot) in snapshots.iter().enumerate() {
        let previous_start = previous_starts.insert(series(snapshot), snapshot.time);
        let last_change = modified.range(..=snapshot.finished).next_back();
        let follows_change =
            last_change.is_some_and(|time| previous_start.is_none_or(|start| *time >= start));
        if follows_change || at + NEWEST_SEARCHED >= snapshots.len() {
            roots.extend(snapshot.root.decode());
        }
    }
    roots.reverse();
    roots
}

/// Removes from `pending` the items whose existing entries a snapshot has.
struct SnapshotSearch<'a> {
    source: &'a dyn RestoreSource,
    plan: &'a RestorePlan,
    pending: &'a mut BTreeMap<u32, Timestamp>,
    interrupt: &'a Interrupt,
}

/// A path at which a snapshot may have the existing entry of an item.
type WantedPath = (PathBuf, u32);

impl SnapshotSearch<'_> {
    fn run(&mut self, roots: Vec<ChunkList>) {
        let mut wanted: Vec<WantedPath> = Vec::new();
        for item in self.pending.keys().copied() {
            let path = full_path(self.plan, item);
            let parent = path.parent().and_then(|parent| fs::canonicalize(parent).ok());
            wanted.extend(parent.zip(path.file_name()).map(|(parent, name)| (parent.join(name), item)));
            wanted.push((path_of(self.plan.path_in_snapshot(item)), item));
        }
        wanted.sort();
        wanted.dedup();
        // Snapshots share most of their trees, and each is read once.
        let mut visited = HashSet::new();
        let mut stack: Vec<_> = roots.into_iter().rev().map(|root| (root, 1, &wanted[..])).collect();
        while let Some((tree, depth, below)) = stack.pop().filter(|_| !self.interrupt.is_set()) {
            let is_needed = below.iter().any(|(_, item)| self.pending.contains_key(item));
            if !is_needed || !visited.insert((tree.key(bytes_of(&below[0].0)), depth)) {
                continue;
            }
            let entries = self.source.tree(&tree).unwrap_or_default();
            for group in below.chunk_by(|one, other| name_at(&one.0, depth) == name_at(&other.0, depth)) {
                let name = name_at(&group[0].0, depth).unwrap_or_default();
                let Ok(at) = entries.binary_search_by(|entry| entry.name.as_slice().cmp(name)) else {
                    continue;
                };
                let (here, deeper) =
                    group.split_at(group.partition_point(|one| name_at(&one.0, depth + 1).is_none()));
                here.iter().for_each(|(_, item)| self.compare(*item, &entries[at]));
                if entries[at].kind == EntryKind::Dir {
                    stack.push((entries[at].chunks.clone(), depth + 1, deeper));
                }
            }
        }
    }

    fn compare(&mut self, item: u32, saved: &TreeEntry) {
        let name = self.plan.items.name(item);
        let is_copy = |(file, stat): (File, Stat)| {
            has_contents(self.source, (&file, &stat), saved) == Some(true)
                && self.is_stored(saved) == Some(true)
        };
        let is_saved = self.pending.contains_key(&item)
            && existing(self.plan, item).is_ok_and(|(dir, stat)| match stat.kind {
                _ if saved.kind != stat.kind || saved.fault.is_some() => false,
                EntryKind::Symlink => dir.read_link_child(name).ok() == saved.target,
                _ => dir.open_regular_child(name).is_ok_and(is_copy),
            });
        if is_saved {
            self.pending.remove(&item);
        }
    }

    /// Whether the store has the packs with the contents of `saved`.
    fn is_stored(&self, saved: &TreeEntry) -> Option<bool> {
        let locations =
            self.source.resolve(&saved.chunks).ok()?.into_iter().map(|id| self.source.locate(&id).ok());
        let packs = locations
            .map(|found| found.map(|found| PackRef { name: found.pack, sealed_len: found.pack_len }));
        let packs: HashSet<PackRef> = packs.collect::<Option<_>>()?;
        self.source.confirm_packs(&Vec::from_iter(packs)).ok()
    }
}

/// The component of the absolute `path` at `depth`, where 0 is the root.
fn name_at(path: &Path, depth: usize) -> Option<&[u8]> {
    path.iter().nth(depth).map(|name| bytes_of(Path::new(name)))
}
