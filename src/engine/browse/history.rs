//! The versions of one path: where its contents changed from one snapshot to the next.
//!
//! Each host has one sequence of versions, regardless of which jobs saved the path. The path counts as deleted only if
//! it is missing from a job that saved it before.

use std::collections::{BTreeMap, HashSet};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use serde::Serialize;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::browse::browse_context::{BrowseContext, root_of};
use crate::browse::directory::DirectoryReader;
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::walk::UnreadableDirs;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::choose::{host_of, series};
use crate::repo::tree::lookup::{self, LookupError, MissingPath};
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};
use crate::sys::parallel;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum VersionChange {
    New,
    Changed,
    Gone,
    /// The backup could not read it, or a directory above it.
    Unreadable,
    Excluded,
    /// It is saved again, with the contents that it had before it was unreadable or excluded.
    Unchanged,
}

/// One state of the path, in consecutive snapshots.
#[derive(Clone, Debug)]
pub struct PathVersion {
    pub host: String,
    pub change: VersionChange,
    /// The first snapshot with this state, and its time.
    pub first: (SnapshotId, Timestamp),
    pub last: (SnapshotId, Timestamp),
    pub snapshot_count: u64,
    /// As in the first snapshot; `None` if that lacks the path.
    pub entry: Option<TreeEntry>,
    is_imported: bool,
}

#[derive(Clone, Debug, Default)]
pub struct PathHistory {
    /// By host, oldest first.
    pub versions: Vec<PathVersion>,
    /// Snapshots in which the path cannot be looked up.
    pub unreadable: UnreadableDirs,
}

/// The history of `path` in `snapshots`, which are sorted oldest first.
pub fn history(
    context: &BrowseContext<'_>,
    snapshots: &[Snapshot],
    path: &SnapPath,
) -> Result<PathHistory, BrowseError> {
    let readers = context.repository.repository().client().concurrency(snapshots.len()).max(context.threads);
    let lookups = parallel::map(readers, snapshots, |snapshot| find(context, snapshot, path));
    let mut hosts: BTreeMap<String, Vec<PathVersion>> = BTreeMap::new();
    let (mut series_with_path, mut unreadable) = (HashSet::new(), UnreadableDirs::default());
    for (snapshot, found) in snapshots.iter().zip(lookups) {
        let found = match found {
            Ok(found) => found,
            Err(error) if error.is_localized_damage() => {
                unreadable.add(Some(&snapshot.id.short()), &error);
                continue;
            }
            Err(error) => return Err(error),
        };
        let should_record = match found {
            Ok(_) | Err(VersionChange::Unreadable) => {
                series_with_path.insert(series(snapshot));
                true
            }
            Err(_) => series_with_path.remove(&series(snapshot)),
        };
        if should_record {
            add_version(context, hosts.entry(host_of(snapshot)).or_default(), snapshot, found);
        }
    }
    Ok(PathHistory { versions: hosts.into_values().flatten().collect(), unreadable })
}

/// The entry at `path`, or why `snapshot` has none.
fn find(
    context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    path: &SnapPath,
) -> Result<Result<TreeEntry, VersionChange>, BrowseError> {
    let (root, mut last_tree) = (root_of(snapshot)?, ChunkList::default());
    let found = lookup::look_up_with_name(&root, &path.to_bytes(), |above, list, name| {
        last_tree.clone_from(list);
        Ok(Vec::from_iter(DirectoryReader::open(context, above, list)?.find(name)?))
    });
    let missing_path = match found {
        Ok(found) => return Ok(found.entry.ok_or(VersionChange::Gone)),
        Err(LookupError::Unreadable(error)) => return Err(error),
        Err(LookupError::Missing(MissingPath::NotFound { path, .. })) => path,
        Err(LookupError::Missing(_)) => return Ok(Err(VersionChange::Gone)),
    };
    let (parent_path, name) =
        missing_path.split_at(missing_path.iter().rposition(|byte| *byte == b'/').map_or(0, |at| at + 1));
    let omitted = DirectoryReader::open(context, parent_path, &last_tree)
        .and_then(|one| one.omitted_entries())
        .unwrap_or_default();
    let has_fault = || {
        let directory = lookup::look_up(&root, parent_path, |above, list| context.read_tree(above, list));
        directory.is_ok_and(|found| found.entry.is_some_and(|entry| entry.fault.is_some()))
    };
    let is_in_source = || {
        snapshot
            .source_paths()
            .iter()
            .any(|source| Path::new(OsStr::from_bytes(parent_path)).starts_with(source))
    };
    Ok(Err(if omitted.excluded.iter().any(|one| one == name) {
        VersionChange::Excluded
    } else if omitted.unreadable.iter().any(|one| one == name)
        || snapshot.faults > 0 && omitted.unreadable.is_empty() && has_fault()
    {
        VersionChange::Unreadable
    } else if omitted.excludes_all_others && snapshot.records_exclusions() && is_in_source() {
        VersionChange::Excluded
    } else {
        VersionChange::Gone
    }))
}

fn add_version(
    context: &BrowseContext<'_>,
    versions: &mut Vec<PathVersion>,
    snapshot: &Snapshot,
    lookup: Result<TreeEntry, VersionChange>,
) {
    let (id_and_time, is_imported) = ((snapshot.id, snapshot.time), snapshot.imported.is_some());
    let is_unseen =
        |one: &PathVersion| matches!(one.change, VersionChange::Unreadable | VersionChange::Excluded);
    let change = match (versions.iter().rfind(|one| !is_unseen(one)), &lookup) {
        (Some(before @ PathVersion { entry: Some(old), .. }), Ok(new)) => {
            if has_same_contents(old, new)
                || (is_imported || before.is_imported) && is_same_after_import(context, old, new)
            {
                versions.last().is_some_and(is_unseen).then_some(VersionChange::Unchanged)
            } else {
                Some(VersionChange::Changed)
            }
        }
        (_, Ok(_)) => Some(VersionChange::New),
        (_, Err(why)) => Some(*why).filter(|why| versions.last().is_none_or(|last| last.change != *why)),
    };
    match (change, versions.last_mut()) {
        (Some(change), _) => {
            let host = host_of(snapshot);
            versions.push(PathVersion {
                host,
                change,
                first: id_and_time,
                last: id_and_time,
                snapshot_count: 1,
                entry: lookup.ok(),
                is_imported,
            });
        }
        (None, Some(last)) => (last.last, last.snapshot_count) = (id_and_time, last.snapshot_count + 1),
        (None, None) => {}
    }
}

/// True if both have the same contents. An incompletely read file is a version of its own.
fn has_same_contents(old: &TreeEntry, new: &TreeEntry) -> bool {
    (old.kind, old.size, &old.chunks, &old.holes) == (new.kind, new.size, &new.chunks, &new.holes)
        && (&old.target, old.device) == (&new.target, new.device)
        && (old.kind == EntryKind::Dir || old.fault.is_some() == new.fault.is_some())
}

/// Compares an imported entry with another. Imports record less about the entries of a directory, and find other holes,
/// so that equal files are chunked differently; such files are compared by size and time.
fn is_same_after_import(context: &BrowseContext<'_>, old: &TreeEntry, new: &TreeEntry) -> bool {
    let mut pending = vec![(old.clone(), new.clone())];
    while let Some((old, new)) = pending.pop() {
        let attributes = |one: &TreeEntry| (one.kind, one.size, one.mtime.seconds, one.fault.is_some());
        if has_same_contents(&old, &new) || old.holes != new.holes && attributes(&old) == attributes(&new) {
            continue;
        }
        let children = |one: &TreeEntry| {
            (one.kind == EntryKind::Dir).then(|| context.read_tree(&one.name, &one.chunks).ok())?
        };
        match children(&old).zip(children(&new)) {
            Some((old, new)) if old.iter().map(|one| &one.name).eq(new.iter().map(|one| &one.name)) => {
                pending.extend(old.into_iter().zip(new))
            }
            _ => return false,
        }
    }
    true
}
