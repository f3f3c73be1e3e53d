//! The versions of one path: where its contents changed from one snapshot to the next.
//!
//! Each host has one sequence of versions, whichever jobs saved the path. A job that never had the path says nothing
//! about it, so only one that had it can show that it is gone.

use std::collections::{BTreeMap, HashSet};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use serde::Serialize;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::browse::directory::Directory;
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::reading::{Reading, root_of};
use crate::browse::walk::Unreadable;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::choose::{host_of, series};
use crate::repo::tree::lookup::{self, LookupError, Missing};
use crate::repo::tree::{ChunkList, Entry, EntryKind};
use crate::sys::parallel;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Change {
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
pub struct Version {
    pub host: String,
    pub change: Change,
    /// The first snapshot with this state, and its time.
    pub first: (SnapshotId, Timestamp),
    pub last: (SnapshotId, Timestamp),
    pub snapshots: u64,
    /// As in the first snapshot; `None` if that lacks the path.
    pub entry: Option<Entry>,
    is_imported: bool,
}

#[derive(Clone, Debug, Default)]
pub struct History {
    /// By host, oldest first.
    pub versions: Vec<Version>,
    /// Snapshots in which the path cannot be looked up.
    pub unreadable: Unreadable,
}

/// The history of `path` in `snapshots`, which are sorted oldest first.
pub fn history(
    reading: &Reading<'_>,
    snapshots: &[Snapshot],
    path: &SnapPath,
) -> Result<History, BrowseError> {
    let readers = reading.repository.repository().client().at_once(snapshots.len()).max(reading.threads);
    let found = parallel::map(readers, snapshots, |snapshot| find(reading, snapshot, path));
    let mut hosts: BTreeMap<String, Vec<Version>> = BTreeMap::new();
    let (mut had_it, mut unreadable) = (HashSet::new(), Unreadable::default());
    for (snapshot, found) in snapshots.iter().zip(found) {
        let found = match found {
            Ok(found) => found,
            Err(error) if error.is_partial() => {
                unreadable.add(Some(&snapshot.id.short()), &error);
                continue;
            }
            Err(error) => return Err(error),
        };
        let counts = match found {
            Ok(_) | Err(Change::Unreadable) => {
                had_it.insert(series(snapshot));
                true
            }
            Err(_) => had_it.remove(&series(snapshot)),
        };
        if counts {
            add(reading, hosts.entry(host_of(snapshot)).or_default(), snapshot, found);
        }
    }
    Ok(History { versions: hosts.into_values().flatten().collect(), unreadable })
}

/// The entry at `path`, or why `snapshot` has none.
fn find(
    reading: &Reading<'_>,
    snapshot: &Snapshot,
    path: &SnapPath,
) -> Result<Result<Entry, Change>, BrowseError> {
    let (root, mut last) = (root_of(snapshot)?, ChunkList::default());
    let found = lookup::look_up_near(&root, &path.to_bytes(), |above, list, name| {
        last.clone_from(list);
        Ok(Vec::from_iter(Directory::open(reading, above, list)?.find(name)?))
    });
    let missing = match found {
        Ok(found) => return Ok(found.entry.ok_or(Change::Gone)),
        Err(LookupError::Unreadable(error)) => return Err(error),
        Err(LookupError::Missing(Missing::NotFound { path, .. })) => path,
        Err(LookupError::Missing(_)) => return Ok(Err(Change::Gone)),
    };
    let (above, name) =
        missing.split_at(missing.iter().rposition(|byte| *byte == b'/').map_or(0, |at| at + 1));
    let left_out = Directory::open(reading, above, &last).and_then(|one| one.left_out()).unwrap_or_default();
    let has_fault = || {
        let directory = lookup::look_up(&root, above, |above, list| reading.tree(above, list));
        directory.is_ok_and(|found| found.entry.is_some_and(|entry| entry.fault.is_some()))
    };
    let is_in_source = || {
        snapshot.source_paths().iter().any(|source| Path::new(OsStr::from_bytes(above)).starts_with(source))
    };
    Ok(Err(if left_out.names.iter().any(|one| one == name) {
        Change::Excluded
    } else if left_out.unread.iter().any(|one| one == name)
        || snapshot.faults > 0 && left_out.unread.is_empty() && has_fault()
    {
        Change::Unreadable
    } else if left_out.rest && snapshot.knows_left_out() && is_in_source() {
        Change::Excluded
    } else {
        Change::Gone
    }))
}

fn add(
    reading: &Reading<'_>,
    versions: &mut Vec<Version>,
    snapshot: &Snapshot,
    found: Result<Entry, Change>,
) {
    let (seen, is_imported) = ((snapshot.id, snapshot.time), snapshot.imported.is_some());
    let is_unseen = |one: &Version| matches!(one.change, Change::Unreadable | Change::Excluded);
    let change = match (versions.iter().rfind(|one| !is_unseen(one)), &found) {
        (Some(before @ Version { entry: Some(old), .. }), Ok(new)) => {
            if is_same(old, new) || (is_imported || before.is_imported) && is_alike(reading, old, new) {
                versions.last().is_some_and(is_unseen).then_some(Change::Unchanged)
            } else {
                Some(Change::Changed)
            }
        }
        (_, Ok(_)) => Some(Change::New),
        (_, Err(why)) => Some(*why).filter(|why| versions.last().is_none_or(|last| last.change != *why)),
    };
    match (change, versions.last_mut()) {
        (Some(change), _) => {
            let host = host_of(snapshot);
            versions.push(Version {
                host,
                change,
                first: seen,
                last: seen,
                snapshots: 1,
                entry: found.ok(),
                is_imported,
            });
        }
        (None, Some(last)) => (last.last, last.snapshots) = (seen, last.snapshots + 1),
        (None, None) => {}
    }
}

/// True if both have the same contents. An incompletely read file is a version of its own.
fn is_same(old: &Entry, new: &Entry) -> bool {
    (old.kind, old.size, &old.chunks, &old.holes) == (new.kind, new.size, &new.chunks, &new.holes)
        && (&old.target, old.device) == (&new.target, new.device)
        && (old.kind == EntryKind::Dir || old.fault.is_some() == new.fault.is_some())
}

/// Compares an imported entry with another. Imports record less about the entries of a directory, and find other holes,
/// so that equal files are chunked differently; such files are compared by size and time.
fn is_alike(reading: &Reading<'_>, old: &Entry, new: &Entry) -> bool {
    let mut pending = vec![(old.clone(), new.clone())];
    while let Some((old, new)) = pending.pop() {
        let facts = |one: &Entry| (one.kind, one.size, one.mtime.seconds, one.fault.is_some());
        if is_same(&old, &new) || old.holes != new.holes && facts(&old) == facts(&new) {
            continue;
        }
        let inside =
            |one: &Entry| (one.kind == EntryKind::Dir).then(|| reading.tree(&one.name, &one.chunks).ok())?;
        match inside(&old).zip(inside(&new)) {
            Some((old, new)) if old.iter().map(|one| &one.name).eq(new.iter().map(|one| &one.name)) => {
                pending.extend(old.into_iter().zip(new))
            }
            _ => return false,
        }
    }
    true
}
