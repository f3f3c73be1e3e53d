//! Counts the contents of snapshots, the distinct data in them, and its size in the store.
//!
//! Each tree's totals are remembered, so that a hundred snapshots of one host cost little more than one.

use std::collections::HashMap;

use serde::Serialize;

use crate::base::ids::{ChunkId, ChunkKind};
use crate::base::monitor::MonitorEvent;
use crate::browse::browse_context::{BrowseContext, read_error, root_of};
use crate::browse::distinct::{DistinctCounter, DistinctTotals};
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::walk::{TreeVisitor, UnreadableDirs, WalkControl, walk};
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::store::kind::ObjectKind;

const STATS_SCHEMA: &str = "lifeboat.stats/1";
/// Maximum number of trees whose totals are cached.
const CACHED_TREES_MAX: usize = 1 << 20;

#[derive(Clone, Debug, Serialize)]
pub struct StatsReport {
    pub schema: &'static str,
    pub snapshots: u64,
    /// Regular files; each hard link counts separately.
    pub files: u64,
    pub dirs: u64,
    /// Links, pipes, sockets and devices.
    pub specials: u64,
    /// Bytes of all files, including holes; each hard link counts separately.
    pub logical_bytes: u64,
    /// Bytes of all files, excluding holes.
    pub content_bytes: u64,
    /// Distinct data chunks.
    pub chunks: u64,
    /// Bytes of distinct chunks, before compression.
    pub unique_bytes: u64,
    /// The distinct chunks' share of the compressed blocks, in bytes.
    pub stored_bytes: u64,
    /// `content_bytes / unique_bytes`; 1 if there is no content.
    pub dedup_ratio: f64,
    /// `unique_bytes / stored_bytes`; 1 if there is no content.
    pub compression_ratio: f64,
    /// True if the figures for distinct chunks are sampled, which happens above four million chunks.
    pub is_estimate: bool,
    /// Chunks that are not in the index; run `check` if there are any.
    pub missing_chunks: u64,
    /// Directories that could not be counted.
    pub unreadable: UnreadableDirs,
    /// The objects of the whole repository.
    pub repository: RepositoryStats,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RepositoryStats {
    pub packs: u64,
    pub pack_bytes: u64,
    pub segments: u64,
    pub segment_bytes: u64,
    pub snapshots: u64,
    pub snapshot_bytes: u64,
    /// The archived WAL of databases.
    pub log_files: u64,
    pub log_bytes: u64,
    /// Sidecars: parity and redundant copies.
    pub side_files: u64,
    pub side_bytes: u64,
    /// Keys, records, runbooks, and all else that the store holds.
    pub others: u64,
    pub other_bytes: u64,
    /// Rows of the index, one for each location of a chunk.
    pub chunks: u64,
}

#[derive(Clone, Copy, Default)]
struct TreeTotals {
    files: u64,
    dirs: u64,
    specials: u64,
    logical_bytes: u64,
    content_bytes: u64,
}

impl TreeTotals {
    fn add(&mut self, other: &TreeTotals) {
        self.files = self.files.saturating_add(other.files);
        self.dirs = self.dirs.saturating_add(other.dirs);
        self.specials = self.specials.saturating_add(other.specials);
        self.logical_bytes = self.logical_bytes.saturating_add(other.logical_bytes);
        self.content_bytes = self.content_bytes.saturating_add(other.content_bytes);
    }
}

/// Counts the contents of `snapshots` at and below `path`, and the size of the repository.
pub fn stats(
    context: &BrowseContext<'_>,
    snapshots: &[Snapshot],
    path: &SnapPath,
) -> Result<StatsReport, BrowseError> {
    let mut visitor = StatsVisitor {
        context,
        distinct: DistinctCounter::new(),
        cached_totals: HashMap::new(),
        totals_stack: vec![TreeTotals::default()],
        missing_chunk_count: 0,
        snapshot: String::new(),
        unreadable: UnreadableDirs::default(),
    };
    for snapshot in snapshots {
        context.monitor.event(MonitorEvent::CurrentItem(&snapshot.id.short()));
        visitor.snapshot = snapshot.id.short();
        match walk(context, &root_of(snapshot)?, path, &mut visitor) {
            // If there are many snapshots, some may not have the path.
            Err(BrowseError::NotFound { .. }) if snapshots.len() > 1 => {}
            Err(error) if error.is_localized_damage() => {
                visitor.unreadable.add(Some(&visitor.snapshot), &error)
            }
            counted => counted?,
        }
        // If a walk ended early, its open directories are still on the stack.
        while visitor.totals_stack.len() > 1 {
            let totals = visitor.totals_stack.pop().unwrap_or_default();
            visitor.add(&totals);
        }
    }
    let totals = visitor.totals_stack.first().copied().unwrap_or_default();
    let DistinctTotals { chunks, raw_bytes, stored_bytes, is_estimate } = visitor.distinct.totals();
    let ratio = |numerator: u64, denominator: u64| {
        if denominator == 0 { 1.0 } else { numerator as f64 / denominator as f64 }
    };
    Ok(StatsReport {
        schema: STATS_SCHEMA,
        snapshots: snapshots.len() as u64,
        files: totals.files,
        dirs: totals.dirs,
        specials: totals.specials,
        logical_bytes: totals.logical_bytes,
        content_bytes: totals.content_bytes,
        chunks,
        unique_bytes: raw_bytes,
        stored_bytes,
        dedup_ratio: ratio(totals.content_bytes, raw_bytes),
        compression_ratio: ratio(raw_bytes, stored_bytes),
        is_estimate,
        missing_chunks: visitor.missing_chunk_count,
        unreadable: visitor.unreadable,
        repository: repository_stats(context)?,
    })
}

/// Counts the repository's objects from listings alone, which every role may do.
fn repository_stats(context: &BrowseContext<'_>) -> Result<RepositoryStats, BrowseError> {
    context.repository.complete_index().map_err(|error| read_error(b"", error))?;
    let mut stats =
        RepositoryStats { chunks: context.repository.index().chunk_count(), ..Default::default() };
    for meta in context.repository.repository().client().list("")? {
        let (count, bytes) = match meta.key.kind() {
            ObjectKind::Pack => (&mut stats.packs, &mut stats.pack_bytes),
            ObjectKind::Segment => (&mut stats.segments, &mut stats.segment_bytes),
            ObjectKind::Snapshot => (&mut stats.snapshots, &mut stats.snapshot_bytes),
            ObjectKind::Parity => (&mut stats.side_files, &mut stats.side_bytes),
            ObjectKind::Log => (&mut stats.log_files, &mut stats.log_bytes),
            ObjectKind::Config
            | ObjectKind::Generation
            | ObjectKind::Slot
            | ObjectKind::Session
            | ObjectKind::Epoch
            | ObjectKind::Decision
            | ObjectKind::HostNote
            | ObjectKind::Evidence
            | ObjectKind::Runbook
            | ObjectKind::Probe
            | ObjectKind::Aside
            | ObjectKind::Lookup
            | ObjectKind::Barrier
            | ObjectKind::EarlyClaim
            | ObjectKind::Foreign => (&mut stats.others, &mut stats.other_bytes),
        };
        (*count, *bytes) = (*count + 1, bytes.saturating_add(meta.size));
    }
    Ok(stats)
}

struct StatsVisitor<'a, 'r> {
    context: &'a BrowseContext<'r>,
    distinct: DistinctCounter,
    cached_totals: HashMap<[u8; 16], TreeTotals>,
    /// Totals of the open directories; the first is the overall total.
    totals_stack: Vec<TreeTotals>,
    missing_chunk_count: u64,
    snapshot: String,
    unreadable: UnreadableDirs,
}

impl TreeVisitor for StatsVisitor<'_, '_> {
    fn visit_entry(&mut self, path: &[u8], entry: &mut TreeEntry) -> Result<WalkControl, BrowseError> {
        let mut totals = TreeTotals::default();
        match entry.kind {
            EntryKind::Dir => totals.dirs = 1,
            EntryKind::File => {
                (totals.files, totals.logical_bytes, totals.content_bytes) =
                    (1, entry.size, entry.content_bytes());
                let (distinct, missing) = (&mut self.distinct, &mut self.missing_chunk_count);
                let repository = self.context.repository;
                let counted = self.context.for_each_id(path, &entry.chunks, |id: ChunkId| {
                    match repository.locate(ChunkKind::Data, &id) {
                        Ok(place) => distinct.add(&id, &place),
                        Err(_) => *missing += 1,
                    }
                    Ok(())
                });
                match counted {
                    Err(error) if error.is_localized_damage() => {
                        self.unreadable.add(Some(&self.snapshot), &error)
                    }
                    counted => counted?,
                }
                self.context.monitor.event(MonitorEvent::Advance { files: 1, bytes: entry.size });
            }
            _ => totals.specials = 1,
        }
        self.add(&totals);
        if entry.kind != EntryKind::Dir {
            return Ok(WalkControl::Skip);
        }
        if let Some(cached) = self.cached_totals.get(&entry.chunks.key(b"")).copied() {
            self.add(&cached);
            return Ok(WalkControl::Skip);
        }
        self.totals_stack.push(TreeTotals::default());
        Ok(WalkControl::Descend)
    }

    fn leave_dir(&mut self, _path: &[u8], directory: &TreeEntry) {
        let Some(totals) = self.totals_stack.pop() else { return };
        self.add(&totals);
        if self.cached_totals.len() < CACHED_TREES_MAX {
            self.cached_totals.insert(directory.chunks.key(b""), totals);
        }
    }

    fn on_unreadable(&mut self, error: BrowseError) -> Result<(), BrowseError> {
        self.unreadable.add(Some(&self.snapshot), &error);
        Ok(())
    }
}

impl StatsVisitor<'_, '_> {
    fn add(&mut self, totals: &TreeTotals) {
        if let Some(open) = self.totals_stack.last_mut() {
            open.add(totals);
        }
    }
}
