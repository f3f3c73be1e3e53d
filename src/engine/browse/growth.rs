//! Explains repository growth: the new data that snapshots added, by directory.
//!
//! A chunk counts once, for the oldest snapshot and the first path that has it. So a renamed or copied file
//! adds nothing, and a large file adds only the parts that changed. That takes a walk over all earlier
//! snapshots, in which each tree is read only once.

use std::collections::{BTreeMap, HashMap, HashSet};

use serde::Serialize;

use crate::base::ids::{ChunkKind, SnapshotId};
use crate::base::monitor::MonitorEvent;
use crate::browse::browse_context::{BrowseContext, first_roots, read_error, root_of};
use crate::browse::directory::PartId;
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::walk::{TreeVisitor, UnreadableDirs, WalkControl, walk};
use crate::index::rows::filter_key;
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::{EntryKind, FilePeek, TreeEntry};
use crate::sys::process::run_concurrently;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct AddedData {
    /// Before compression.
    pub added_bytes: u64,
    /// The chunks' share of their compressed blocks.
    pub stored_bytes: u64,
    /// Versions of files that added something.
    pub files: u64,
}

#[derive(Clone, Debug, Default)]
pub struct GrowthReport {
    /// What was added in and below each directory; `/` is the empty path.
    pub directories: BTreeMap<Vec<u8>, AddedData>,
    /// The bytes that each snapshot added, before compression.
    pub snapshots: HashMap<SnapshotId, u64>,
    /// New chunks that are missing from the index.
    pub missing_chunks: u64,
    pub unreadable: UnreadableDirs,
}

/// What the `chosen` snapshots added. `all` has every snapshot of the repository, oldest first.
pub fn growth(
    context: &BrowseContext<'_>,
    all: &[Snapshot],
    chosen: &HashSet<SnapshotId>,
) -> Result<GrowthReport, BrowseError> {
    let (trees, chunks, snapshot, growth) = Default::default();
    let mut count = GrowthVisitor { context, trees, chunks, snapshot, is_chosen: false, growth };
    let end = all.iter().rposition(|snapshot| chosen.contains(&snapshot.id)).map_or(0, |last| last + 1);
    // A walk over the history needs most of the index, and would otherwise ask the store for each pack.
    let (completed, _) = run_concurrently(
        || context.repository.complete_index(),
        || context.repository.fetch_trees_ahead(&first_roots(&all[..end])),
    );
    completed.map_err(|error| read_error(b"", error))?;
    for snapshot in context.with_roots_ahead(&all[..end]) {
        (count.snapshot, count.is_chosen) = (snapshot.id.short(), chosen.contains(&snapshot.id));
        context.monitor.event(MonitorEvent::Current(&count.snapshot));
        let before = count.total_bytes();
        match root_of(snapshot).and_then(|root| walk(context, &root, &SnapPath::default(), &mut count)) {
            Err(error) if error.is_partial() => count.unreadable(error)?,
            walked => walked?,
        }
        count.growth.snapshots.insert(snapshot.id, count.total_bytes() - before);
    }
    Ok(count.growth)
}

struct GrowthVisitor<'a, 'r> {
    context: &'a BrowseContext<'r>,
    trees: HashSet<PartId>,
    /// Eight bytes of each id: a collision would only hide one chunk.
    chunks: HashSet<u64>,
    snapshot: String,
    is_chosen: bool,
    growth: GrowthReport,
}

impl GrowthVisitor<'_, '_> {
    fn total_bytes(&self) -> u64 {
        self.growth.directories.get(&b""[..]).map_or(0, |all| all.added_bytes)
    }

    fn file(&mut self, path: &[u8], entry: &TreeEntry) -> Result<(), BrowseError> {
        let (context, mut added) = (self.context, AddedData::default());
        context.each_id(path, &entry.chunks, |id| {
            if self.chunks.insert(filter_key(&id.0)) && self.is_chosen {
                match context.repository.locate(ChunkKind::Data, &id) {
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

impl TreeVisitor for GrowthVisitor<'_, '_> {
    fn entry(&mut self, path: &[u8], entry: &mut TreeEntry) -> Result<WalkControl, BrowseError> {
        if entry.kind == EntryKind::Dir {
            return Ok(WalkControl::Descend);
        }
        match self.file(path, entry) {
            Err(error) if error.is_partial() => self.unreadable(error)?,
            counted => counted?,
        }
        Ok(WalkControl::Skip)
    }

    fn wants_part(&mut self, _path: &[u8], part_id: PartId) -> bool {
        self.trees.insert(part_id)
    }

    fn wants_file(&mut self, file: FilePeek<'_>) -> bool {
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
