//! The report of a collection: what it did, and what it left.

use std::collections::{BTreeSet, HashMap};

use serde::Serialize;

use crate::base::ids::PackName;
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::mark::MarkResult;
use crate::maintain::collect::purge::PurgeReport;
use crate::maintain::collect::segments::MergeStats;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum CollectOutcome {
    /// Nothing is left to collect.
    #[default]
    Done,
    /// Backups that began earlier are still running; the next run continues.
    Waits,
    /// The time was up; the next run continues.
    OutOfTime,
    /// Packs could not be deleted yet; the next run tries again.
    Left,
    /// Packs were deleted, but are still in the index; the next run removes them.
    IndexLeft,
    /// Dry run: nothing was done.
    Foreseen,
    /// Dry run, and an earlier collection has not ended.
    ForeseenUnderWay,
}

/// The document of `prune --json`: schema `lifeboat.prune/1`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct CollectReport {
    pub ending: CollectOutcome,
    pub waits_for: Vec<String>,
    pub snapshots_deleted: u64,
    pub packs_deleted: u64,
    /// Size of the deleted packs.
    pub bytes_freed: u64,
    /// Size of the packs that repacking wrote.
    pub bytes_written: u64,
    /// Whether the bucket keeps the deleted packs as old versions.
    pub keeps_versions: bool,
    /// Whether repacking was skipped because the store is full.
    pub lacked_room: bool,
    /// Packs that turned out to be damaged; other copies of their chunks were kept.
    pub damaged: BTreeSet<PackName>,
    /// Wasteful packs whose needed part was rewritten.
    pub packs_repacked: u64,
    /// Wasteful packs that were not repacked, because the store would keep billing for them.
    pub packs_prepaid: u64,
    /// Packs that were rewritten so that old versions of the same data are stored together.
    pub packs_regrouped: u64,
    /// Packs that could not be deleted yet.
    pub packs_left: u64,
    /// WAL files outside every recovery window, and their size.
    pub log_files_deleted: u64,
    pub log_bytes_freed: u64,
    pub segments_deleted: u64,
    pub segments_written: u64,
    pub packs_kept: u64,
    pub bytes_kept: u64,
    /// Unneeded bytes in them, which repacking would free.
    pub bytes_unused: u64,
    /// `None` unless data that `rewrite` has removed was due for deletion.
    pub purge: Option<PurgeReport>,
}

impl CollectReport {
    /// Records what is kept, and how much of it is not needed. Only the chunks of a pack count, because
    /// repacking would not save the rest.
    pub(crate) fn measure(
        &mut self,
        stored: &HashMap<PackName, u64>,
        marked: &MarkResult,
    ) -> Result<(), CollectError> {
        let wasteful = marked.partly_unused_packs()?;
        (self.packs_kept, self.bytes_kept, self.bytes_unused) = (0, 0, 0);
        for (name, used) in &marked.needed_packs {
            let Some(size) = stored.get(name) else { continue };
            self.packs_kept += 1;
            self.bytes_kept += size;
            if wasteful.contains(name) {
                self.bytes_unused += size.saturating_sub(*used);
            }
        }
        Ok(())
    }

    /// Records what a run would delete.
    pub(crate) fn estimate(
        &mut self,
        stored: &HashMap<PackName, u64>,
        sidecars: &HashMap<PackName, u64>,
        marked: &MarkResult,
        hidden_count: usize,
    ) -> Result<(), CollectError> {
        self.measure(stored, marked)?;
        self.snapshots_deleted = hidden_count as u64;
        for (name, size) in stored.iter().filter(|(name, _)| !marked.needed_packs.contains_key(*name)) {
            self.packs_deleted += 1;
            self.bytes_freed += size + sidecars.get(name).unwrap_or(&0);
        }
        Ok(())
    }

    /// Records that a run would rewrite a pack of `size` bytes, of which `used_bytes` are needed.
    pub(crate) fn estimate_repack(&mut self, size: u64, used_bytes: u64, sidecar_bytes: u64) {
        self.packs_repacked += 1;
        self.packs_deleted += 1;
        self.bytes_freed += size + sidecar_bytes;
        self.bytes_written += used_bytes + sidecar_bytes.saturating_mul(used_bytes) / size.max(1);
        self.bytes_kept -= size.saturating_sub(used_bytes);
        self.bytes_unused -= size.saturating_sub(used_bytes);
    }

    /// Records changes to segments.
    pub(crate) fn add_merged(&mut self, merged: MergeStats) {
        self.segments_deleted += merged.deleted;
        self.segments_written += merged.written;
    }
}
