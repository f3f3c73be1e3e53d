//! Repacking: copies what is still needed from wasteful packs to new ones, so that the old ones can be
//! deleted.
//!
//! That reads contents, so it needs a restorer's key, whose packs everybody relies on. It cannot lose data:
//! the new packs are published like any others, and only the marking that follows decides what is deleted.

use std::collections::{HashMap, HashSet};

use crate::base::ids::PackName;
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::maintain::collect::copier::{self, LocatedChunk};
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::mark::MarkResult;
use crate::pack::grouping::PackGrouping;
use crate::repo::open::load_index::IndexAndPacks;

#[derive(Clone, Copy, Debug)]
pub struct RepackLimits {
    /// Percent of the repository that unneeded chunks may take.
    pub max_unused_percent: f64,
    /// Most bytes of packs to rewrite in one run.
    pub max_bytes: Option<u64>,
}

/// Chooses the packs to rewrite, the most wasteful first, from those that hold anything unneeded: the others would come
/// out as large as they are.
pub(crate) fn choose(
    stored: &HashMap<PackName, u64>,
    needed: &HashMap<PackName, u64>,
    wasteful: &HashSet<PackName>,
    limits: &RepackLimits,
) -> HashSet<PackName> {
    let size_of = |name: &PackName| stored.get(name).copied().unwrap_or(0);
    let unused = |(name, used): (&PackName, &u64)| {
        let used = if wasteful.contains(name) { *used } else { u64::MAX };
        (
            size_of(name)
                .saturating_sub(used)
                .max(u64::from(wasteful.contains(name) && PackGrouping::of(name) != PackGrouping::Plain)),
            size_of(name),
            *name,
        )
    };
    let mut packs: Vec<(u64, u64, PackName)> = needed.iter().map(unused).collect();
    let kept_bytes: u64 = packs.iter().map(|(_, size, _)| size).sum();
    let mut unused_bytes: u64 = packs.iter().map(|(unused, _, _)| unused).sum();
    let max_unused_bytes = (kept_bytes as f64 * limits.max_unused_percent / 100.0) as u64;
    packs.sort_unstable_by_key(|(unused, size, name)| {
        (std::cmp::Reverse(u128::from(*unused) * 1_000_000 / u128::from(*size).max(1)), *name)
    });
    let (mut chosen, mut bytes) = (HashSet::new(), 0);
    for (unused, size, name) in packs {
        if unused_bytes <= max_unused_bytes || unused == 0 {
            break;
        }
        if limits.max_bytes.is_some_and(|max| bytes + size > max) {
            continue;
        }
        (unused_bytes, bytes) = (unused_bytes - unused, bytes + size);
        chosen.insert(name);
    }
    chosen
}

/// Copies the needed chunks of the packs `chosen` to new packs until `is_past_deadline`, and publishes them. Returns their
/// names. Copies in the packs `going`, which are about to be deleted, are not relied on.
pub(crate) fn repack(
    survey: &IndexAndPacks,
    marked: &MarkResult,
    (chosen, going): (&HashSet<PackName>, &HashSet<PackName>),
    monitor: &dyn Monitor,
    interrupt: &Interrupt,
    is_past_deadline: &(dyn Fn() -> bool + Sync),
) -> Result<Vec<PackName>, CollectError> {
    let mut chunks: Vec<LocatedChunk> = Vec::new();
    marked.for_each_needed(&mut |id, location| {
        if chosen.contains(&location.pack) {
            chunks.push((*id, *location));
        }
    })?;
    // In storage order, so that each block is fetched once.
    chunks.sort_unstable_by_key(|(_, location)| {
        (location.kind, location.pack, location.block_offset, location.offset)
    });
    // Collectors that raced or were killed may have repacked the same packs twice. Their shared chunks must not be
    // copied again, or they would stay duplicated forever.
    let (mut seen, mut unique) = (HashSet::new(), Vec::new());
    for chunk in chunks {
        if seen.insert(chunk.0) && !marked.has_other_copy(&chunk.0, &survey.stored_packs, going)? {
            unique.push(chunk);
        }
    }
    let chunks = unique;
    drop(seen);
    monitor.event(MonitorEvent::Stage("repacking"));
    monitor.event(MonitorEvent::Total { files: chunks.len() as u64, bytes: 0 });
    copier::copy(survey, &chunks, monitor, interrupt, is_past_deadline)
}

#[cfg(test)]
mod tests {
    use std::collections::{HashMap, HashSet};

    use super::{RepackLimits, choose};
    use crate::base::ids::PackName;

    #[test]
    fn the_most_wasteful_packs_go_first_and_no_more_than_necessary() {
        let name = |byte: u8| PackName([byte; 16]);
        let stored = HashMap::from([(name(1), 100), (name(2), 100), (name(3), 100), (name(4), 100)]);
        let used = [(name(1), 100), (name(2), 90), (name(3), 20), (name(4), 50)];
        let needed = HashMap::from(used);
        let wasteful = HashSet::from([name(2), name(3), name(4)]);
        let limits = |max_unused_percent, max_bytes| RepackLimits { max_unused_percent, max_bytes };
        let chosen = |limits: &RepackLimits| {
            let mut chosen: Vec<u8> =
                choose(&stored, &needed, &wasteful, limits).iter().map(|name| name.0[0]).collect();
            chosen.sort_unstable();
            chosen
        };
        assert_eq!(chosen(&limits(100.0, None)), [0; 0]);
        assert_eq!(chosen(&limits(15.0, None)), [3]);
        assert_eq!(chosen(&limits(5.0, None)), [3, 4]);
        assert_eq!(chosen(&limits(0.0, None)), [2, 3, 4]);
        assert_eq!(chosen(&limits(0.0, Some(250))), [3, 4]);
    }
}
