//! Chooses the packs to read, and measures how much of the repository was read recently.
//!
//! Every check records in the repository which packs it has read (`repo::read::verified`), so that the next check,
//! on any machine, starts with the least recently read packs.

use std::time::Duration;

use crate::base::ids::{ChunkKind, PackName};
use crate::base::time::Timestamp;
use crate::index::rows::PackRow;
use crate::maintain::check::objects::ObjectListing;
use crate::maintain::check::report::ReadCoverage;
use crate::maintain::check::{CheckContext, CheckOptions, ReadData};
use crate::pack::reader::is_meta_name;
use crate::repo::read::verified::VerifiedPacks;

/// A read dated further than this into the future comes from a wrong clock, and is ignored.
const CLOCK_SKEW_MAX_SECONDS: i64 = 24 * 60 * 60;

/// The packs to read, least recently read first.
pub(crate) fn choose_packs(
    context: &CheckContext<'_>,
    options: &CheckOptions,
    listing: &ObjectListing,
    verified: &VerifiedPacks,
) -> Vec<PackRow> {
    let mut chosen = packs_in_use(context, listing, options.read_data);
    let last = |pack: &PackRow| last_read(context, verified, &pack.name);
    if let Some(max_age) = options.max_age {
        let damaged = &context.repository.damage().packs;
        chosen.retain(|pack| is_due(context, last(pack), max_age) || damaged.contains_key(&pack.name));
    }
    chosen.sort_by_key(|pack| (last(pack), pack.name));
    chosen
}

/// Computes the read coverage of all packs, or only of this shard's packs.
pub(crate) fn measure_coverage(
    context: &CheckContext<'_>,
    options: &CheckOptions,
    listing: &ObjectListing,
    verified: &VerifiedPacks,
) -> ReadCoverage {
    let selection = if options.is_shard { options.read_data } else { ReadData::All };
    let mut packs = packs_in_use(context, listing, selection);
    // A damaged pack never counts as read. Once its data is stored again, it only waits for a prune.
    packs.retain(|pack| !context.repository.damage().packs.contains_key(&pack.name));
    let times: Vec<Option<Timestamp>> =
        packs.iter().map(|pack| last_read(context, verified, &pack.name)).collect();
    let is_overdue =
        |time: &&Option<Timestamp>| options.max_age.is_some_and(|max_age| is_due(context, **time, max_age));
    ReadCoverage {
        packs: times.len() as u64,
        never_read: times.iter().filter(|time| time.is_none()).count() as u64,
        overdue: times.iter().filter(is_overdue).count() as u64,
        oldest: times.iter().min().copied().flatten(),
    }
}

/// Packs that are stored, in the index, and not about to be deleted.
fn packs_in_use(context: &CheckContext<'_>, listing: &ObjectListing, selection: ReadData) -> Vec<PackRow> {
    let mut packs = context.repository.index().packs();
    packs.retain(|pack| {
        listing.packs.get(&pack.name) == Some(&pack.sealed_len)
            && !listing.gc_state.excluded.contains(&pack.name)
    });
    // If segments disagree about a pack's kind, go by its name, in which honest writers encode the kind.
    packs.sort_by_key(|pack| (pack.name, is_meta_name(&pack.name) != (pack.kind == ChunkKind::Meta)));
    packs.dedup_by_key(|pack| pack.name);
    select(selection, packs, |pack| (pack.name, pack.sealed_len))
}

fn last_read(context: &CheckContext<'_>, verified: &VerifiedPacks, pack: &PackName) -> Option<Timestamp> {
    verified.get(pack).filter(|time| time.seconds <= context.now.seconds + CLOCK_SKEW_MAX_SECONDS)
}

fn is_due(context: &CheckContext<'_>, last_read_time: Option<Timestamp>, max_age: Duration) -> bool {
    let max_age = i64::try_from(max_age.as_secs()).unwrap_or(i64::MAX);
    last_read_time.is_none_or(|time| time.seconds < context.now.seconds.saturating_sub(max_age))
}

/// The `objects` that `selection` asks for. `describe` gives the name and the size in bytes of each.
///
/// A percentage is a minimum for both count and bytes: otherwise it could select nothing, or only small objects.
pub(super) fn select<T>(
    selection: ReadData,
    mut objects: Vec<T>,
    describe: impl Fn(&T) -> (PackName, u64),
) -> Vec<T> {
    let ReadData::Percent { percent, seed } = selection else {
        objects.retain(|object| is_selected(selection, &describe(object).0));
        return objects;
    };
    objects.sort_by_cached_key(|object| rank(&describe(object).0, seed));
    let share = |total: f64| total * percent / 100.0;
    let size = |object: &T| describe(object).1 as f64;
    let (count_min, bytes_min) = (share(objects.len() as f64), share(objects.iter().map(size).sum()));
    let (mut count, mut bytes) = (0.0, 0.0);
    objects.retain(|object| {
        let is_needed = count < count_min || bytes < bytes_min;
        (count, bytes) = (count + 1.0, bytes + size(object));
        is_needed
    });
    objects
}

/// Whether `selection` selects the object `name`, regardless of other objects. A percentage is then a probability.
pub(super) fn is_selected(selection: ReadData, name: &PackName) -> bool {
    match selection {
        ReadData::None => false,
        ReadData::All | ReadData::Damaged => true,
        ReadData::Subset { part: n, part_count: m } => {
            rank(name, 0) % u64::from(m.max(1)) == u64::from(n.saturating_sub(1))
        }
        ReadData::Percent { percent, seed } => (rank(name, seed) as f64) < percent / 100.0 * u64::MAX as f64,
    }
}

fn rank(name: &PackName, seed: u64) -> u64 {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&name.0).update(&seed.to_le_bytes());
    let mut bytes = [0; 8];
    bytes.copy_from_slice(&hasher.finalize().as_bytes()[..8]);
    u64::from_le_bytes(bytes)
}

#[cfg(test)]
mod tests {
    use super::{is_selected, select};
    use crate::base::ids::PackName;
    use crate::maintain::check::ReadData;

    fn names() -> impl Iterator<Item = PackName> {
        (0..4000u32).map(|n| {
            let mut name = [0; 16];
            name.copy_from_slice(&blake3::hash(&n.to_le_bytes()).as_bytes()[..16]);
            PackName(name)
        })
    }

    #[test]
    fn the_subsets_are_all_of_the_packs_and_none_twice() {
        for name in names() {
            let hits =
                (1..=7).filter(|n| is_selected(ReadData::Subset { part: *n, part_count: 7 }, &name)).count();
            assert_eq!(hits, 1);
        }
    }

    /// A selection among packs of these sizes.
    fn chosen(percent: f64, seed: u64, sizes: &[u64]) -> Vec<(PackName, u64)> {
        select(ReadData::Percent { percent, seed }, names().zip(sizes.iter().copied()).collect(), |pack| {
            *pack
        })
    }

    #[test]
    fn a_percentage_of_equal_packs_is_rounded_up_and_differs_by_seed() {
        let count = |percent, packs| chosen(percent, 1, &vec![100; packs]).len();
        assert_eq!([count(10.0, 4000), count(100.0, 4000)], [400, 4000]);
        assert_eq!([count(2.5, 0), count(2.5, 1), count(2.5, 40), count(2.5, 41)], [0, 1, 1, 2]);
        assert_ne!(chosen(10.0, 1, &[100; 4000]), chosen(10.0, 2, &[100; 4000]));
    }

    #[test]
    fn small_packs_alone_do_not_make_up_a_percentage() {
        for seed in 0..100 {
            assert!(chosen(2.5, seed, &[300, 3_000_000, 200]).iter().any(|(_, size)| *size == 3_000_000));
        }
    }
}
