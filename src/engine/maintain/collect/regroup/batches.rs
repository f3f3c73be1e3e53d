//! Chooses the packs that are examined together, without reading any.
//!
//! The versions of a chunk are at about the same offset in the same file of one job. So packs are sorted by where the
//! mark phase first found them, and split into batches that fit in memory.

use std::collections::{BTreeMap, HashMap, HashSet};

use crate::base::budget::MemoryBudget;
use crate::base::ids::{PackName, SnapshotId};
use crate::index::rows::PackRow;
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::mark::{ChunkUse, MarkResult};
use crate::pack::grouping::PackGrouping;
use crate::repo::read::pack_row;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::choose::series;

/// A pack is rewritten only if at least 1/N of its needed bytes can be regrouped.
pub(crate) const SIMILAR_SHARE_DIVISOR: u64 = 3;
/// A run of digits in a name is a date if it has this many.
const DATE_DIGITS_MIN: usize = 8;

#[derive(Clone, Copy, Debug)]
pub(crate) struct CandidatePack {
    pub pack: PackRow,
    /// The rank of a snapshot that needs it; older ones have lower ranks.
    pub age: usize,
    pub needed_bytes: u64,
    /// The needed bytes that no job's newest snapshot needs.
    pub history_bytes: u64,
    chunk_count: usize,
}

/// Each job's newest snapshots: by date, by sequence number, and with all its dumps. `snapshots` is sorted oldest first.
pub(crate) fn newest_snapshot_ids(snapshots: &[Snapshot]) -> HashSet<SnapshotId> {
    let mut jobs: HashMap<String, Vec<&Snapshot>> = HashMap::new();
    snapshots.iter().for_each(|one| jobs.entry(series(one)).or_default().push(one));
    let mut ids = HashSet::new();
    for job_snapshots in jobs.values() {
        let is_complete = |one: &&&Snapshot| one.attachments.iter().all(|dump| dump.fault.is_none());
        let last = [
            job_snapshots.last(),
            job_snapshots.iter().max_by_key(|one| one.number()),
            job_snapshots.iter().rfind(is_complete),
        ];
        ids.extend(last.into_iter().flatten().map(|one| one.id));
    }
    ids
}

/// Returns the batches, each ordered by path and offset. Includes only packs for which `may_move` is true.
pub(crate) fn find(
    marked: &MarkResult,
    snapshots: &[Snapshot],
    may_move: impl Fn(&PackName) -> bool,
) -> Result<Vec<Vec<CandidatePack>>, CollectError> {
    let is_candidate = |name: &&PackName| {
        PackGrouping::of(name) != PackGrouping::Closed
            && marked.needed_packs.contains_key(name)
            && may_move(name)
    };
    let mut packs: HashMap<PackName, Option<CandidatePack>> =
        marked.anchors.keys().filter(is_candidate).map(|name| (*name, None)).collect();
    if packs.is_empty() {
        return Ok(Vec::new());
    }
    marked.for_each_use(&mut |place, used| {
        let Some(slot) = packs.get_mut(&place.pack) else { return };
        let candidate = slot.get_or_insert(CandidatePack {
            pack: pack_row(place),
            age: 0,
            needed_bytes: 0,
            history_bytes: 0,
            chunk_count: 0,
        });
        candidate.chunk_count += 1;
        candidate.needed_bytes += place.stored_share();
        candidate.history_bytes += if used == ChunkUse::History { place.stored_share() } else { 0 };
    })?;

    let ages: HashMap<SnapshotId, usize> =
        snapshots.iter().enumerate().map(|(age, one)| (one.id, age)).collect();
    let mut jobs: BTreeMap<String, BTreeMap<_, CandidatePack>> = BTreeMap::new();
    for candidate in packs
        .into_values()
        .flatten()
        .filter(|one| one.history_bytes * SIMILAR_SHARE_DIVISOR >= one.needed_bytes)
    {
        let anchor = &marked.anchors[&candidate.pack.name];
        let age = ages[&anchor.snapshot];
        let sort_key = (without_dates(&anchor.path), anchor.position_ppm, age, candidate.pack.name);
        jobs.entry(series(&snapshots[age])).or_default().insert(sort_key, CandidatePack { age, ..candidate });
    }

    // Fewer than a segment takes, so that the new packs of a batch are published all at once.
    let (max_chunks, mut batches) = (MemoryBudget::current().segment_chunks() / 2, Vec::new());
    for packs in jobs.into_values() {
        let (mut batch, mut chunks) = (Vec::new(), 0);
        for candidate in packs.into_values() {
            if chunks + candidate.chunk_count > max_chunks && !batch.is_empty() {
                batches.push(std::mem::take(&mut batch));
                chunks = 0;
            }
            chunks += candidate.chunk_count;
            batch.push(candidate);
        }
        batches.push(batch);
    }
    Ok(batches)
}

/// The same path for `dump-2026-12-01.sql` and `dump-2026-12-02.sql`.
fn without_dates(path: &[u8]) -> Vec<u8> {
    let is_date_char = |byte: &u8| byte.is_ascii_digit() || b"-_:.T".contains(byte);
    let parts = path.chunk_by(|one, next| is_date_char(one) == is_date_char(next));
    parts
        .filter(|part| part.iter().filter(|byte| byte.is_ascii_digit()).count() < DATE_DIGITS_MIN)
        .flatten()
        .copied()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_leave_a_path_and_the_numbers_of_tables_stay() {
        assert_eq!(without_dates(b"/20261201/shop-2026-12-01T03:00.sql"), b"//shopsql");
        assert_eq!(without_dates(b"/base/16384/16397.2"), b"/base/16384/16397.2");
    }
}
