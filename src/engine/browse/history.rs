//! The versions of one path: where its contents changed from one snapshot to the next.
//!
//! Each host has one line of versions, whichever jobs saved the path. A job that never had the path says
//! nothing about it, so only one that had it can show that it is gone.

use std::collections::{BTreeMap, HashSet};

use serde::Serialize;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::reading::{Reading, root_of};
use crate::browse::walk::{Unreadable, look_up};
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::choose::{host_of, series};
use crate::repo::tree::{Entry, EntryKind};
use crate::sys::parallel;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Change {
    New,
    Changed,
    Gone,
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
    /// As in the first snapshot; `None` if the path is gone.
    pub entry: Option<Entry>,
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
    let found = parallel::map(readers, snapshots, |snapshot| look_up(reading, &root_of(snapshot)?, path));
    let mut hosts: BTreeMap<String, Vec<Version>> = BTreeMap::new();
    let (mut had_it, mut unreadable) = (HashSet::new(), Unreadable::default());
    for (snapshot, found) in snapshots.iter().zip(found) {
        let entry = match found {
            Ok(entry) => entry,
            Err(BrowseError::NotFound { .. } | BrowseError::NotDirectory { .. }) => None,
            Err(error) if error.is_partial() => {
                unreadable.add(Some(&snapshot.id.short()), &error);
                continue;
            }
            Err(error) => return Err(error),
        };
        let counts = match entry {
            Some(_) => {
                had_it.insert(series(snapshot));
                true
            }
            None => had_it.remove(&series(snapshot)),
        };
        if counts {
            add(hosts.entry(host_of(snapshot)).or_default(), snapshot, entry);
        }
    }
    Ok(History { versions: hosts.into_values().flatten().collect(), unreadable })
}

fn add(versions: &mut Vec<Version>, snapshot: &Snapshot, entry: Option<Entry>) {
    let seen = (snapshot.id, snapshot.time);
    let change = match (versions.last().and_then(|last| last.entry.as_ref()), &entry) {
        (Some(old), Some(new)) => (!is_same(old, new)).then_some(Change::Changed),
        (Some(_), None) => Some(Change::Gone),
        (None, Some(_)) => Some(Change::New),
        (None, None) => None,
    };
    match (change, versions.last_mut()) {
        (Some(change), _) => {
            let host = host_of(snapshot);
            versions.push(Version { host, change, first: seen, last: seen, snapshots: 1, entry });
        }
        (None, Some(last)) => (last.last, last.snapshots) = (seen, last.snapshots + 1),
        (None, None) => {}
    }
}

/// True if both have the same contents. An incomplete reading is a version of its own.
fn is_same(old: &Entry, new: &Entry) -> bool {
    (old.kind, old.size, &old.chunks, &old.holes) == (new.kind, new.size, &new.chunks, &new.holes)
        && (&old.target, old.device) == (&new.target, new.device)
        && (old.kind == EntryKind::Dir || old.fault.is_some() == new.fault.is_some())
}
