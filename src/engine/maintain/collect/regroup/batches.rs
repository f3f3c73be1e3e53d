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
const DATE_DIGITS: usize = 8;

#[derive(Clone, Copy, Debug)]
pub(crate) struct CandidatePack {
    pub pack: PackRow,
    /// The rank of a snapshot that needs it; older ones have lower ranks.
    pub age: usize,
    pub needed_bytes: u64,
    /// The needed bytes that no job's newest snapshot needs.
    pub history_bytes: u64,
    chunks: usize,
}

/// Each job's newest snapshots: by date, by sequence number, and with all its dumps. `snapshots` is sorted oldest first.
pub(crate) fn newest(snapshots: &[Snapshot]) -> HashSet<SnapshotId> {
    let mut jobs: HashMap<String, Vec<&Snapshot>> = HashMap::new();
    snapshots.iter().for_each(|one| jobs.entry(series(one)).or_default().push(one));
    let mut ids = HashSet::new();
    for own in jobs.values() {
        let is_complete = |one: &&&Snapshot| one.attachments.iter().all(|dump| dump.fault.is_none());
        let last = [own.last(), own.iter().max_by_key(|one| one.number()), own.iter().rfind(is_complete)];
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
    let is_open = |name: &&PackName| {
        PackGrouping::of(name) != PackGrouping::Closed && marked.needed.contains_key(name) && may_move(name)
    };
    let mut packs: HashMap<PackName, Option<CandidatePack>> =
        marked.anchors.keys().filter(is_open).map(|name| (*name, None)).collect();
    if packs.is_empty() {
        return Ok(Vec::new());
    }
    marked.for_each_use(&mut |place, used| {
        let Some(one) = packs.get_mut(&place.pack) else { return };
        let one = one.get_or_insert(CandidatePack {
            pack: pack_row(place),
            age: 0,
            needed_bytes: 0,
            history_bytes: 0,
            chunks: 0,
        });
        one.chunks += 1;
        one.needed_bytes += place.stored_share();
        one.history_bytes += if used == ChunkUse::History { place.stored_share() } else { 0 };
    })?;

    let ages: HashMap<SnapshotId, usize> =
        snapshots.iter().enumerate().map(|(age, one)| (one.id, age)).collect();
    let mut jobs: BTreeMap<String, BTreeMap<_, CandidatePack>> = BTreeMap::new();
    for one in packs
        .into_values()
        .flatten()
        .filter(|one| one.history_bytes * SIMILAR_SHARE_DIVISOR >= one.needed_bytes)
    {
        let anchor = &marked.anchors[&one.pack.name];
        let age = ages[&anchor.snapshot];
        let place = (without_dates(&anchor.path), anchor.position, age, one.pack.name);
        jobs.entry(series(&snapshots[age])).or_default().insert(place, CandidatePack { age, ..one });
    }

    // Fewer than a segment takes, so that the new packs of a batch are published all at once.
    let (max_chunks, mut batches) = (MemoryBudget::current().segment_chunks() / 2, Vec::new());
    for packs in jobs.into_values() {
        let (mut batch, mut chunks) = (Vec::new(), 0);
        for one in packs.into_values() {
            if chunks + one.chunks > max_chunks && !batch.is_empty() {
                batches.push(std::mem::take(&mut batch));
                chunks = 0;
            }
            chunks += one.chunks;
            batch.push(one);
        }
        batches.push(batch);
    }
    Ok(batches)
}

/// The same path for `dump-2026-12-01.sql` and `dump-2026-12-02.sql`.
fn without_dates(path: &[u8]) -> Vec<u8> {
    let is_of_date = |byte: &u8| byte.is_ascii_digit() || b"-_:.T".contains(byte);
    let parts = path.chunk_by(|one, next| is_of_date(one) == is_of_date(next));
    parts
        .filter(|part| part.iter().filter(|byte| byte.is_ascii_digit()).count() < DATE_DIGITS)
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
