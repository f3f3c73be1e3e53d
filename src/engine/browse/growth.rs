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

/// What the `selected_ids` snapshots added. `all_snapshots` has every snapshot of the repository, oldest first.
pub fn growth(
    context: &BrowseContext<'_>,
    all_snapshots: &[Snapshot],
    selected_ids: &HashSet<SnapshotId>,
) -> Result<GrowthReport, BrowseError> {
    let (trees, chunks, snapshot, growth) = Default::default();
    let mut visitor =
        GrowthVisitor { context, seen_parts: trees, seen_chunks: chunks, snapshot, is_chosen: false, growth };
    let end = all_snapshots
        .iter()
        .rposition(|snapshot| selected_ids.contains(&snapshot.id))
        .map_or(0, |last| last + 1);
    // A walk over the history needs most of the index, and would otherwise ask the store for each pack.
    let (completed, _) = run_concurrently(
        || context.repository.complete_index(),
        || context.repository.fetch_trees_ahead(&first_roots(&all_snapshots[..end])),
    );
    completed.map_err(|error| read_error(b"", error))?;
    for snapshot in context.iter_with_prefetch(&all_snapshots[..end]) {
        (visitor.snapshot, visitor.is_chosen) = (snapshot.id.short(), selected_ids.contains(&snapshot.id));
        context.monitor.event(MonitorEvent::CurrentItem(&visitor.snapshot));
        let bytes_before = visitor.total_bytes();
        match root_of(snapshot).and_then(|root| walk(context, &root, &SnapPath::default(), &mut visitor)) {
            Err(error) if error.is_localized_damage() => visitor.on_unreadable(error)?,
            walked => walked?,
        }
        visitor.growth.snapshots.insert(snapshot.id, visitor.total_bytes() - bytes_before);
    }
    Ok(visitor.growth)
}

struct GrowthVisitor<'a, 'r> {
    context: &'a BrowseContext<'r>,
    seen_parts: HashSet<PartId>,
    /// Eight bytes of each id: a collision would only hide one chunk.
    seen_chunks: HashSet<u64>,
    snapshot: String,
    is_chosen: bool,
    growth: GrowthReport,
}

impl GrowthVisitor<'_, '_> {
    fn total_bytes(&self) -> u64 {
        self.growth.directories.get(&b""[..]).map_or(0, |all| all.added_bytes)
    }

    fn count_file(&mut self, path: &[u8], entry: &TreeEntry) -> Result<(), BrowseError> {
        let (context, mut added) = (self.context, AddedData::default());
        context.for_each_id(path, &entry.chunks, |id| {
            if self.seen_chunks.insert(filter_key(&id.0)) && self.is_chosen {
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
    fn visit_entry(&mut self, path: &[u8], entry: &mut TreeEntry) -> Result<WalkControl, BrowseError> {
        if entry.kind == EntryKind::Dir {
            return Ok(WalkControl::Descend);
        }
        match self.count_file(path, entry) {
            Err(error) if error.is_localized_damage() => self.on_unreadable(error)?,
            counted => counted?,
        }
        Ok(WalkControl::Skip)
    }

    fn wants_part(&mut self, _path: &[u8], part_id: PartId) -> bool {
        self.seen_parts.insert(part_id)
    }

    fn wants_file(&mut self, file: FilePeek<'_>) -> bool {
        let Some(key) = file.only_chunk().map(|id| filter_key(&id.0)) else { return true };
        if !self.is_chosen {
            self.seen_chunks.insert(key);
        }
        self.is_chosen && !self.seen_chunks.contains(&key)
    }

    fn on_unreadable(&mut self, error: BrowseError) -> Result<(), BrowseError> {
        self.growth.unreadable.add(Some(&self.snapshot), &error);
        Ok(())
    }
}
