//! Marks the packs that snapshots need.
//!
//! Several threads read each distinct tree once, and look up every chunk in it. Marks take only three bits
//! per row of the index.
//!
//! A chunk may be in several packs. Of those published by one key, one is kept. Those published by different
//! keys are all kept, because a stolen key could publish packs that do not contain what they claim, and the
//! genuine ones must not be deleted for them. Everybody relies on a restorer's packs, so one of these is
//! enough. Packs that a check found damaged are the last choice, and never replace those of other keys. A pack that
//! every replica has is preferred to one that some lack.

use std::collections::{BTreeSet, HashMap, HashSet};

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ChunkId, PackName, SnapshotId};
use crate::base::monitor::{Interrupt, Monitor, NullMonitor};
use crate::index::locations::{AtomicBitSet, LocatedRow, LocationTable};
use crate::index::rows::ChunkLocation;
use crate::index::run::BrokenRun;
use crate::index::trust::{Publisher, TrustGroup};
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::replicas::unsynced_packs;
use crate::maintain::collect::walk::{MarkWalker, PackAnchor, mark_needed};
use crate::pack::grouping::PackGrouping;
use crate::repo::open::OpenError;
use crate::repo::open::load_index::IndexAndPacks;
use crate::repo::read::ReadError;
use crate::repo::snapshot::Snapshot;
use crate::store::error::StoreError;
use crate::sys::parallel;

/// Blocks that are verified concurrently on a remote store.
const CONCURRENT_READS: usize = 16;

#[derive(Debug, Default)]
pub(crate) struct MarkResult {
    /// Packs that are needed, with the stored bytes that are in use.
    pub needed_packs: HashMap<PackName, u64>,
    locations: LocationTable,
    /// For each row, whether the chunk is needed.
    needed_rows: AtomicBitSet,
    trust: PackTrust,
    /// Packs with a copy of a chunk that is kept in another pack.
    redundant_packs: HashSet<PackName>,
    /// For each row, whether one of [`MarkOptions::newest_snapshots`] needs the chunk.
    current_rows: Option<AtomicBitSet>,
    /// The packs with chunks that only other snapshots need.
    pub(super) anchors: HashMap<PackName, PackAnchor>,
    /// The packs with chunks that the newest snapshots need, each with one of those snapshots.
    pub(super) newest_users: HashMap<PackName, SnapshotId>,
}

/// Which snapshots need a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ChunkUse {
    /// The newest of some job.
    Current,
    History,
}

/// Decides which packs every host may rely on.
#[derive(Debug, Default)]
struct PackTrust {
    suspect_packs: HashSet<PackName>,
    /// Only this machine's cache may still know them.
    undescribed_packs: HashSet<PackName>,
    revoked_keys: HashSet<[u8; 32]>,
}

impl PackTrust {
    /// True if the chunk needs no second copy, because every backup may rely on this one.
    fn is_trusted_by_all(&self, row: &LocatedRow) -> bool {
        let is_for_all_hosts = |publisher: &Publisher| {
            publisher.trust_group == TrustGroup::ALL && !self.revoked_keys.contains(&publisher.key)
        };
        !self.suspect_packs.contains(&row.location.pack)
            && !self.undescribed_packs.contains(&row.location.pack)
            && row.publisher.as_ref().is_some_and(is_for_all_hosts)
    }
}

impl MarkResult {
    /// Whether a needed pack in `stored` that every host may rely on has the chunk. Packs in `doomed` are ignored.
    pub(crate) fn has_other_copy(
        &self,
        id: &ChunkId,
        stored: &HashMap<PackName, u64>,
        doomed: &HashSet<PackName>,
    ) -> Result<bool, CollectError> {
        let mut copies = Vec::new();
        self.locations.find(id, &mut copies).map_err(|BrokenRun| CollectError::CacheDamaged)?;
        let is_kept = |row: &LocatedRow| {
            let ChunkLocation { pack, pack_len, .. } = &row.location;
            stored.get(pack) == Some(pack_len)
                && self.needed_packs.contains_key(pack)
                && !doomed.contains(pack)
        };
        Ok(copies.iter().any(|place| is_kept(place) && self.trust.is_trusted_by_all(place)))
    }

    /// Reads the copies that stay before another copy of a chunk is deleted; `new_packs` packs need no reading.
    /// If they are damaged, keeps another copy. Returns the damaged packs that no check has reported yet.
    pub(crate) fn keep_intact_copies(
        &mut self,
        survey: &IndexAndPacks,
        new_packs: &HashSet<PackName>,
        interrupt: &Interrupt,
    ) -> Result<BTreeSet<PackName>, CollectError> {
        let (mut kept_copies, mut is_cache_damaged) = (Vec::new(), false);
        if self.redundant_packs.iter().all(|pack| self.needed_packs.contains_key(pack)) {
            return Ok(BTreeSet::new());
        }
        self.for_each_needed(&mut |id, place| {
            if self.needed_packs.contains_key(&place.pack) {
                return;
            }
            let Ok(mut copies) = self.copies(id) else { return is_cache_damaged = true };
            copies.retain(|place| self.needed_packs.contains_key(&place.pack));
            if !copies.iter().any(|place| new_packs.contains(&place.pack)) {
                kept_copies.extend(copies.into_iter().map(|place| (*id, place)));
            }
        })?;
        if is_cache_damaged {
            return Err(CollectError::CacheDamaged);
        }
        kept_copies.sort_unstable_by_key(|(id, place)| (place.pack, place.block_offset, *id));
        kept_copies.dedup();
        let blocks: Vec<_> = kept_copies
            .chunk_by(|(_, one), (_, next)| (one.pack, one.block_offset) == (next.pack, next.block_offset))
            .collect();
        let threads = survey.indexed.repository().client().concurrency(CONCURRENT_READS);
        let errors = parallel::try_map(threads, &blocks, |chunks| first_damage(survey, chunks, interrupt))?;
        let mut damaged = BTreeSet::new();
        for (chunks, error) in blocks.into_iter().zip(errors) {
            let Some(error) = error else { continue };
            // Another collector may have deleted the pack since it was listed.
            let is_missing = matches!(&error, ReadError::Fetch { source, .. } if source.is_not_found());
            for (id, location) in chunks {
                let is_unreported = !is_missing && !self.trust.suspect_packs.contains(&location.pack);
                if self.keep_one_intact(survey, id, interrupt)? && is_unreported {
                    damaged.insert(location.pack);
                }
            }
        }
        Ok(damaged)
    }

    /// Returns true if more packs had to be kept because none that stays has an intact copy of the chunk.
    fn keep_one_intact(
        &mut self,
        survey: &IndexAndPacks,
        id: &ChunkId,
        interrupt: &Interrupt,
    ) -> Result<bool, CollectError> {
        let (kept, unneeded): (Vec<_>, Vec<_>) =
            self.copies(id)?.into_iter().partition(|place| self.needed_packs.contains_key(&place.pack));
        for location in kept.iter().chain(&unneeded) {
            if first_damage(survey, &[(*id, *location)], interrupt)?.is_none() {
                mark_needed(&mut self.needed_packs, location);
                return Ok(unneeded.contains(location));
            }
        }
        // The read failure may be transient, so keep every copy.
        unneeded.iter().for_each(|place| mark_needed(&mut self.needed_packs, place));
        Ok(true)
    }

    /// The stored copies of a needed chunk.
    fn copies(&self, id: &ChunkId) -> Result<Vec<ChunkLocation>, CollectError> {
        let mut rows = Vec::new();
        self.locations.find(id, &mut rows).map_err(|BrokenRun| CollectError::CacheDamaged)?;
        Ok(rows
            .iter()
            .filter(|place| self.needed_rows.is_set(place.row))
            .map(|place| place.location)
            .collect())
    }

    /// Calls `visit` for every location of every needed chunk.
    pub(crate) fn for_each_needed(
        &self,
        visit: &mut dyn FnMut(&ChunkId, &ChunkLocation),
    ) -> Result<(), CollectError> {
        let result = self.locations.for_each(&mut |row, id, location| {
            if self.needed_rows.is_set(row) {
                visit(id, location);
            }
        });
        result.map_err(|BrokenRun| CollectError::CacheDamaged)
    }

    fn use_of_row(&self, row: usize) -> Option<ChunkUse> {
        let is_current = self.current_rows.as_ref().is_none_or(|current| current.is_set(row));
        self.needed_rows.is_set(row).then_some(if is_current { ChunkUse::Current } else { ChunkUse::History })
    }

    /// Which snapshots need the chunk `id`, if the index has it at `location`.
    pub(super) fn use_of(
        &self,
        id: &ChunkId,
        location: &ChunkLocation,
    ) -> Result<Option<ChunkUse>, CollectError> {
        let mut rows = Vec::new();
        self.locations.find(id, &mut rows).map_err(|BrokenRun| CollectError::CacheDamaged)?;
        Ok(rows.iter().find(|place| place.location == *location).and_then(|place| self.use_of_row(place.row)))
    }

    /// Calls `visit` for every location of every needed chunk.
    pub(super) fn for_each_use(
        &self,
        visit: &mut dyn FnMut(&ChunkLocation, ChunkUse),
    ) -> Result<(), CollectError> {
        let result = self.locations.for_each(&mut |row, _, location| {
            self.use_of_row(row).into_iter().for_each(|used| visit(location, used))
        });
        result.map_err(|BrokenRun| CollectError::CacheDamaged)
    }

    /// Corrects the bytes in use of regrouped packs. The versions in a block share most of their bytes, so dropping a
    /// few frees little: dropping half frees an eighth of the block, and dropping nine of ten about three quarters.
    fn adjust_grouped_usage(&mut self) -> Result<(), CollectError> {
        let is_grouped = |pack: &PackName| PackGrouping::of(pack) != PackGrouping::Plain;
        if !self.needed_packs.keys().any(is_grouped) {
            return Ok(());
        }
        let mut unneeded: HashMap<(PackName, u32, u32), f64> = HashMap::new();
        let result = self.locations.for_each(&mut |row, _, location| {
            if is_grouped(&location.pack) && !self.needed_rows.is_set(row) {
                *unneeded.entry((location.pack, location.block_offset, location.frame_len)).or_default() +=
                    f64::from(location.len) / f64::from(location.raw_len.max(1));
            }
        });
        result.map_err(|BrokenRun| CollectError::CacheDamaged)?;
        for ((pack, _, frame_len), share) in unneeded {
            self.needed_packs
                .entry(pack)
                .and_modify(|used| *used += (f64::from(frame_len) * (share - share.powi(3))) as u64);
        }
        Ok(())
    }

    /// Packs with at least one chunk that no snapshot needs, or that is kept elsewhere.
    pub(crate) fn partly_unused_packs(&self) -> Result<HashSet<PackName>, CollectError> {
        let mut wasteful = self.packs_with_unneeded_chunks()?;
        wasteful.extend(self.redundant_packs.difference(&self.trust.suspect_packs));
        Ok(wasteful)
    }

    /// Packs with at least one chunk that no snapshot needs.
    pub(super) fn packs_with_unneeded_chunks(&self) -> Result<HashSet<PackName>, CollectError> {
        let mut packs = HashSet::new();
        let result = self.locations.for_each(&mut |row, _, location| {
            if !self.needed_rows.is_set(row) {
                packs.insert(location.pack);
            }
        });
        result.map(|()| packs).map_err(|BrokenRun| CollectError::CacheDamaged)
    }
}

/// The first damage among `chunks`. Chunks in cold storage, or that this key cannot read, are assumed intact.
fn first_damage(
    survey: &IndexAndPacks,
    chunks: &[(ChunkId, ChunkLocation)],
    interrupt: &Interrupt,
) -> Result<Option<ReadError>, CollectError> {
    if interrupt.is_set() {
        return Err(CollectError::Interrupted);
    }
    match chunks.iter().find_map(|(id, place)| survey.indexed.read_at(id, place).err()) {
        None
        | Some(
            ReadError::Key(_)
            | ReadError::Fetch { source: StoreError::Cold { .. } | StoreError::Denied { .. }, .. },
        ) => Ok(None),
        Some(ReadError::Fetch { source, .. }) if !source.affects_one_object() => Err(source.into()),
        damage => Ok(damage),
    }
}

/// The inputs of a marking, other than the snapshots and the index.
#[derive(Debug)]
pub(crate) struct MarkOptions<'a> {
    /// Packs that are not chosen if there is another copy.
    pub condemned: &'a HashSet<PackName>,
    /// Packs that count as deleted.
    pub doomed: &'a HashSet<PackName>,
    /// Keys whose packs never replace those of others.
    pub revoked: HashSet<[u8; 32]>,
    /// An earlier marking of the same snapshots, which saves reading their trees again.
    pub previous_result: Option<&'a MarkResult>,
    /// The snapshots whose chunks are marked separately, for regrouping.
    pub newest_snapshots: Option<&'a HashSet<SnapshotId>>,
}

/// Finds the packs that `snapshots` need.
pub(crate) fn mark(
    survey: &IndexAndPacks,
    snapshots: &[Snapshot],
    options: &MarkOptions<'_>,
    monitor: &dyn Monitor,
    interrupt: &Interrupt,
) -> Result<MarkResult, CollectError> {
    let index = survey.indexed.index();
    let new_walker = || {
        let locations = index.all_locations().map_err(OpenError::Index)?;
        Ok::<_, CollectError>(MarkWalker::new(survey, options.doomed, locations, (monitor, interrupt)))
    };
    let mut walker = new_walker()?;
    let mut needed = match options
        .previous_result
        .map(|earlier| walker.replay(&earlier.locations, &earlier.needed_rows))
    {
        Some(Some(needed)) => needed,
        // A chunk has vanished since; only the trees tell which file it belongs to.
        Some(None) => {
            walker = new_walker()?;
            walker.run(snapshots, options.newest_snapshots)?
        }
        None => walker.run(snapshots, options.newest_snapshots)?,
    };
    let trust = PackTrust {
        suspect_packs: index.suspect_packs(),
        undescribed_packs: index.undescribed_packs(),
        revoked_keys: options.revoked.clone(),
    };
    let redundant = if walker.has_duplicates() {
        let unsynced = unsynced_packs(survey.indexed.repository().client())?;
        let disfavored = DisfavoredPacks { condemned: options.condemned, unsynced: &unsynced };
        walker.choose_copies(&trust, disfavored, &mut needed)?
    } else {
        HashSet::new()
    };
    let (anchors, newest_users) = (walker.take_anchors(), walker.take_newest_users());
    let MarkWalker { locations, needed_rows: seen, current_rows: current, .. } = walker;
    let mut marked = MarkResult {
        needed_packs: needed,
        locations,
        needed_rows: seen,
        trust,
        redundant_packs: redundant,
        current_rows: current,
        anchors,
        newest_users,
    };
    marked.adjust_grouped_usage()?;
    Ok(marked)
}

/// The packs that `snapshots` need, without those that are `doomed`; `None` if some of their data is missing.
pub(crate) fn needed_packs(
    survey: &IndexAndPacks,
    snapshots: &[Snapshot],
    doomed: &HashSet<PackName>,
    interrupt: &Interrupt,
) -> Result<Option<HashSet<PackName>>, CollectError> {
    let (condemned, revoked) = (&HashSet::new(), HashSet::new());
    let options = MarkOptions { condemned, doomed, revoked, previous_result: None, newest_snapshots: None };
    match mark(survey, snapshots, &options, &NullMonitor, interrupt) {
        Err(error) if error.kind() == ErrorKind::Damage => Ok(None),
        marked => Ok(Some(marked?.needed_packs.into_keys().collect())),
    }
}

/// Packs whose copy of a chunk is kept only if there is no better one.
#[derive(Clone, Copy)]
struct DisfavoredPacks<'a> {
    condemned: &'a HashSet<PackName>,
    unsynced: &'a HashSet<PackName>,
}

impl MarkWalker<'_> {
    /// Chooses among the copies of chunks that are in several packs. Returns the packs with a copy not chosen.
    fn choose_copies(
        &self,
        trust: &PackTrust,
        disfavored: DisfavoredPacks<'_>,
        needed: &mut HashMap<PackName, u64>,
    ) -> Result<HashSet<PackName>, CollectError> {
        let (mut copies, mut redundant, mut is_cache_damaged) = (Vec::new(), HashSet::new(), false);
        let result = self.locations.for_each(&mut |row, id, location| {
            if self.in_several_packs.is_set(row) {
                is_cache_damaged |= self.find_copies(location.kind, id, &mut copies).is_err();
                let kept = Self::keep_copies(&mut copies, trust, disfavored, needed);
                redundant.extend(
                    copies.iter().map(|place| place.location.pack).filter(|pack| !kept.contains(pack)),
                );
            }
        });
        if is_cache_damaged || result.is_err() { Err(CollectError::CacheDamaged) } else { Ok(redundant) }
    }

    /// Decides which of a chunk's copies are kept, and returns their packs.
    fn keep_copies(
        copies: &mut [LocatedRow],
        trust: &PackTrust,
        disfavored: DisfavoredPacks<'_>,
        needed: &mut HashMap<PackName, u64>,
    ) -> HashSet<PackName> {
        copies.sort_by_key(|LocatedRow { location: ChunkLocation { pack, .. }, .. }| {
            (
                trust.suspect_packs.contains(pack),
                trust.undescribed_packs.contains(pack),
                disfavored.condemned.contains(pack),
                disfavored.unsynced.contains(pack),
                !needed.contains_key(pack),
                PackGrouping::of(pack),
                *pack,
            )
        });
        if let Some(copy) = copies.iter().find(|place| trust.is_trusted_by_all(place)) {
            mark_needed(needed, &copy.location);
            return HashSet::from([copy.location.pack]);
        }
        let (mut covered_publishers, mut kept) = (HashSet::new(), HashSet::new());
        for copy in copies {
            // One copy per publisher is enough for the hosts that rely on it.
            let is_covered = copy.publisher.is_some_and(|publisher| !covered_publishers.insert(publisher));
            if !is_covered && kept.insert(copy.location.pack) {
                mark_needed(needed, &copy.location);
            }
        }
        kept
    }
}
