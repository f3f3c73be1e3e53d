//! What makes a repository grow: the contents that snapshots were the first to have, by directory.
//!
//! A chunk counts once, for the oldest snapshot and the first path that has it. So a renamed or copied file
//! adds nothing, and a large file adds only the parts that changed. That takes a walk over all earlier
//! snapshots, in which each tree is read only once.

use std::collections::{BTreeMap, HashMap, HashSet};

use serde::Serialize;

use crate::base::ids::{ChunkKind, SnapshotId};
use crate::base::monitor::Event;
use crate::browse::directory::Joint;
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::reading::{Reading, at, first_roots, root_of};
use crate::browse::walk::{Step, Unreadable, Visitor, walk};
use crate::index::rows::filter_key;
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::{Entry, EntryKind, Glance};
use crate::sys::process::beside;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Added {
    /// Before compression.
    pub added_bytes: u64,
    /// The chunks' share of their compressed blocks.
    pub stored_bytes: u64,
    /// Versions of files that added something.
    pub files: u64,
}

#[derive(Clone, Debug, Default)]
pub struct Growth {
    /// What was added in and below each directory; `/` is the empty path.
    pub directories: BTreeMap<Vec<u8>, Added>,
    /// The bytes that each snapshot added, before compression.
    pub snapshots: HashMap<SnapshotId, u64>,
    /// New chunks that the index lacks.
    pub missing_chunks: u64,
    pub unreadable: Unreadable,
}

/// What the `chosen` snapshots added. `all` has every snapshot of the repository, oldest first.
pub fn growth(
    reading: &Reading<'_>,
    all: &[Snapshot],
    chosen: &HashSet<SnapshotId>,
) -> Result<Growth, BrowseError> {
    let (trees, chunks, snapshot, growth) = Default::default();
    let mut count = Count { reading, trees, chunks, snapshot, is_chosen: false, growth };
    let end = all.iter().rposition(|snapshot| chosen.contains(&snapshot.id)).map_or(0, |last| last + 1);
    // A walk over the history needs most of the index, and would otherwise ask the store for each pack.
    let (completed, _) = beside(
        || reading.repository.complete_index(),
        || reading.repository.fetch_trees_ahead(&first_roots(&all[..end])),
    );
    completed.map_err(|error| at(b"", error))?;
    for snapshot in reading.with_roots_ahead(&all[..end]) {
        (count.snapshot, count.is_chosen) = (snapshot.id.short(), chosen.contains(&snapshot.id));
        reading.monitor.event(Event::Current(&count.snapshot));
        let before = count.total_bytes();
        match root_of(snapshot).and_then(|root| walk(reading, &root, &SnapPath::default(), &mut count)) {
            Err(error) if error.is_partial() => count.unreadable(error)?,
            walked => walked?,
        }
        count.growth.snapshots.insert(snapshot.id, count.total_bytes() - before);
    }
    Ok(count.growth)
}

struct Count<'a, 'r> {
    reading: &'a Reading<'r>,
    trees: HashSet<Joint>,
    /// Eight bytes of each id: a collision would only hide one chunk.
    chunks: HashSet<u64>,
    snapshot: String,
    is_chosen: bool,
    growth: Growth,
}

impl Count<'_, '_> {
    fn total_bytes(&self) -> u64 {
        self.growth.directories.get(&b""[..]).map_or(0, |all| all.added_bytes)
    }

    fn file(&mut self, path: &[u8], entry: &Entry) -> Result<(), BrowseError> {
        let (reading, mut added) = (self.reading, Added::default());
        reading.each_id(path, &entry.chunks, |id| {
            if self.chunks.insert(filter_key(&id.0)) && self.is_chosen {
                match reading.repository.locate(ChunkKind::Data, &id) {
                    Ok(place) => {
                        added.added_bytes += u64::from(place.len);
                        added.stored_bytes += place.stored_share();
                    }
                    Err(_) => self.growth.missing_chunks += 1,
                }
            }
            Ok(())
        })?;
        for end in (0..path.len()).filter(|at| added.added_bytes > 0 && path[*at] == b'/') {
            let sum = self.growth.directories.entry(path[..end].to_vec()).or_default();
            sum.added_bytes += added.added_bytes;
            sum.stored_bytes += added.stored_bytes;
            sum.files += 1;
        }
        Ok(())
    }
}

impl Visitor for Count<'_, '_> {
    fn entry(&mut self, path: &[u8], entry: &mut Entry) -> Result<Step, BrowseError> {
        if entry.kind == EntryKind::Dir {
            return Ok(Step::Into);
        }
        match self.file(path, entry) {
            Err(error) if error.is_partial() => self.unreadable(error)?,
            counted => counted?,
        }
        Ok(Step::Over)
    }

    fn wants_part(&mut self, _path: &[u8], joint: Joint) -> bool {
        self.trees.insert(joint)
    }

    fn wants_file(&mut self, file: Glance<'_>) -> bool {
        let Some(key) = file.only_chunk().map(|id| filter_key(&id.0)) else { return true };
        if !self.is_chosen {
            self.chunks.insert(key);
        }
        self.is_chosen && !self.chunks.contains(&key)
    }

    fn unreadable(&mut self, error: BrowseError) -> Result<(), BrowseError> {
        self.growth.unreadable.add(Some(&self.snapshot), &error);
        Ok(())
    }
}
