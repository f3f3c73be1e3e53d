//! Reads from a large repository with only the part of its index that is needed.
//!
//! A chunk that the index lacks so far is sought in three steps. The lookup table names its pack, whose directory
//! is read, or whose whole segment once that is cheaper. Then come the segments that are newer than the table:
//! first those of the snapshot's host, the newest first. The last step is the whole index.
//!
//! Only a chunk in a pack that is not known to be damaged is found in this way, and nobody relies on a data pack until it
//! is confirmed to be stored. At any sign of trouble the index is completed, so that nothing is reported as lost or
//! damaged based on an incomplete index.

use std::cell::OnceCell;
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::Mutex;

use crate::base::budget::MemoryBudget;
use crate::base::ids::{ChunkId, ChunkKind, PackName, SegmentName, SnapshotId};
use crate::index::fetch::{self, SegmentListing};
use crate::index::lookup::LookupTable;
use crate::index::rows::{ChunkLocation, PackRow};
use crate::index::segment::{self, SegmentRows};
use crate::index::state::BestLocation;
use crate::pack::reader::pack_key;
use crate::repo::read::{IndexedRepository, ReadError, pack_row};
use crate::store::key::ObjectKey;
use crate::sys::parallel::{self, lock};

/// The cost of fetching one pack's directory, expressed as the bytes of segments that could be fetched in the same
/// time.
const DIRECTORY_COST_BYTES: u64 = 512 << 10;
const DIRECTORIES_MAX: usize = 64;
/// Maximum pack directories read instead of a segment that was replaced after the lookup table was built.
const STALE_READS_MAX: u64 = 16;
/// Number of packs whose existence is checked one at a time. After that, all packs indexed so far are checked together.
const SINGLE_PACK_CHECKS_MAX: usize = 8;
/// The cost of one such check, in bytes of index: listing the packs that those bytes describe takes as long.
const CHECK_COST_BYTES: u64 = 256 << 10;
/// The bytes of index that one directory is worth: to find its tree and its files may take a round trip.
const TREE_COST_BYTES: u64 = 1 << 20;
/// However many they are: the search doubles its steps, and may not need the older segments.
const TREES_COST_MAX_BYTES: u64 = 32 << 20;

#[derive(Debug, Default)]
pub(super) struct PartialIndex {
    listed: SegmentListing,
    unread_segments: HashSet<SegmentName>,
    table: OnceCell<Option<LookupTable>>,
    /// The snapshot that is being read.
    snapshot: Option<SnapshotId>,
    /// The newest comes first.
    directories: VecDeque<SegmentRows>,
    /// How often the table has pointed to each segment.
    hits: HashMap<SegmentName, u64>,
    /// The packs that were found in the store, with their lengths.
    stored_packs: HashMap<PackName, u64>,
}

impl PartialIndex {
    /// `None` if the complete index is needed. `index_hit` is the result of the preceding index look-up.
    fn find(
        &mut self,
        indexed: &IndexedRepository,
        kind: ChunkKind,
        id: &ChunkId,
        index_hit: Option<BestLocation>,
    ) -> Result<Option<ChunkLocation>, ReadError> {
        let mut found = match index_hit {
            Some(_) => self.trusted_location(indexed, kind, id, index_hit),
            None => self.find_cached(indexed, kind, id)?,
        };
        if found.is_none() && !self.unread_segments.is_empty() {
            // The table has then cost as much as the whole index would.
            if self.hits.values().sum::<u64>()
                > STALE_READS_MAX + fetch::cost_bytes(&self.listed) / DIRECTORY_COST_BYTES
            {
                return Ok(None);
            }
            found = self.find_by_table(indexed, kind, id)?;
        }
        let mut bytes = DIRECTORY_COST_BYTES;
        while found.is_none()
            && let Some(names) = self.next_recent(bytes)
        {
            self.load(indexed, &names)?;
            (found, bytes) = (self.find_cached(indexed, kind, id)?, bytes.saturating_mul(2));
        }
        Ok(found)
    }

    fn find_cached(
        &self,
        indexed: &IndexedRepository,
        kind: ChunkKind,
        id: &ChunkId,
    ) -> Result<Option<ChunkLocation>, ReadError> {
        Ok(self.trusted_location(indexed, kind, id, indexed.index().find(kind, id)?))
    }

    /// The location `found` in the index, unless its pack is suspect; otherwise one from the cached pack directories.
    fn trusted_location(
        &self,
        indexed: &IndexedRepository,
        kind: ChunkKind,
        id: &ChunkId,
        found: Option<BestLocation>,
    ) -> Option<ChunkLocation> {
        let in_directories =
            || self.directories.iter().filter_map(|rows| rows.find(id)).find(|place| place.kind == kind);
        if found.is_some_and(|found| found.is_disputed) {
            return None;
        }
        found
            .map(|found| found.location)
            .filter(|place| !indexed.index().is_suspect(&place.pack))
            .or_else(in_directories)
    }

    fn table(&mut self, indexed: &IndexedRepository) -> Option<&mut LookupTable> {
        let repository = indexed.repository();
        self.table
            .get_or_init(|| LookupTable::find(repository.client(), repository.keyring().index_identities()));
        self.table.get_mut()?.as_mut()
    }

    fn find_by_table(
        &mut self,
        indexed: &IndexedRepository,
        kind: ChunkKind,
        id: &ChunkId,
    ) -> Result<Option<ChunkLocation>, ReadError> {
        for number in self.table(indexed).map(|table| table.packs_of(id)).unwrap_or_default() {
            let Some((pack, segment)) = self.table(indexed).and_then(|table| table.pack(number)) else {
                continue;
            };
            if pack.kind != kind || indexed.damage().packs.contains_key(&pack.name) {
                continue;
            }
            let hits = *self.hits.entry(segment).and_modify(|hits| *hits += 1).or_insert(1);
            let is_cheaper = match self.listed.get(&segment) {
                Some(listed) => hits * DIRECTORY_COST_BYTES < listed.bytes && !indexed.expects_all_trees(),
                None => hits <= STALE_READS_MAX,
            };
            // The directory of a cold pack cannot be read.
            if !is_cheaper || self.read_directory(indexed, pack).is_none() {
                self.load(indexed, &HashSet::from([segment]))?;
            }
            if let Some(location) = self.find_cached(indexed, kind, id)? {
                return Ok(Some(location));
            }
        }
        Ok(None)
    }

    fn read_directory(&mut self, indexed: &IndexedRepository, pack: PackRow) -> Option<()> {
        let reader = indexed.pack_reader(&pack.name, pack.kind, pack.sealed_len).ok()?;
        let Ok(directory) = reader.read_directory(&mut |range| indexed.fetch(&pack.name, range)) else {
            // The length may be wrong.
            indexed.evict_pack(&pack.name);
            return None;
        };
        let mut rows = SegmentRows::default();
        rows.add_pack(pack, &directory);
        rows.sort();
        let mut remaining_bytes = MemoryBudget::current().index_bytes();
        self.directories.truncate(DIRECTORIES_MAX - 1);
        self.directories.retain(|rows| {
            remaining_bytes
                .checked_sub(size_of_val(&rows.chunks[..]))
                .map(|left| remaining_bytes = left)
                .is_some()
        });
        self.directories.push_front(rows);
        self.stored_packs.insert(pack.name, pack.sealed_len);
        Some(())
    }

    fn is_of_snapshot_host(&self, name: &SegmentName) -> bool {
        self.snapshot.is_some_and(|id| segment::is_of_host(name, &id))
    }

    /// The most promising of the unread segments that the table does not cover, up to about `bytes` in total.
    fn next_recent(&self, mut bytes: u64) -> Option<HashSet<SegmentName>> {
        let table = self.table.get().and_then(Option::as_ref);
        let is_recent = |name: &&SegmentName| table.is_none_or(|table| !table.segments().contains(name));
        let is_from_snapshot_host = |name: &SegmentName| self.is_of_snapshot_host(name);
        let mut recent: Vec<SegmentName> = self.unread_segments.iter().filter(is_recent).copied().collect();
        if recent.iter().any(is_from_snapshot_host) {
            recent.retain(is_from_snapshot_host);
        }
        recent.sort_unstable_by_key(|name| (Reverse(self.listed[name].modified), self.listed[name].bytes));
        let fits = |name: &&SegmentName| {
            bytes.checked_sub(self.listed[*name].cost_bytes()).map(|left| bytes = left).is_some()
        };
        let count = recent.iter().take_while(fits).count().max(1);
        Some(recent.get(..count)?.iter().copied().collect())
    }

    fn load(&mut self, indexed: &IndexedRepository, names: &HashSet<SegmentName>) -> Result<(), ReadError> {
        if !self.unread_segments.is_disjoint(names) {
            indexed.index().load(&self.listed, &|name| names.contains(name))?;
            self.unread_segments.retain(|name| !names.contains(name));
        }
        Ok(())
    }

    /// For a reader that does not know which packs it needs next.
    fn is_stored(&mut self, indexed: &IndexedRepository, pack: PackRow) -> bool {
        if self.stored_packs.len() >= SINGLE_PACK_CHECKS_MAX && !self.stored_packs.contains_key(&pack.name) {
            let mut packs = indexed.index().packs();
            packs.retain(|row| row.kind == ChunkKind::Data);
            self.check_packs(indexed, &packs);
        }
        self.are_stored(indexed, &[pack])
    }

    fn are_stored(&mut self, indexed: &IndexedRepository, packs: &[PackRow]) -> bool {
        self.check_packs(indexed, packs);
        packs.iter().all(|pack| self.stored_packs.get(&pack.name) == Some(&pack.sealed_len))
    }

    /// Asks the store for those of `packs` that have not been found there yet.
    fn check_packs(&mut self, indexed: &IndexedRepository, packs: &[PackRow]) {
        let names = packs.iter().map(|pack| pack.name);
        let names: Vec<PackName> = names.filter(|name| !self.stored_packs.contains_key(name)).collect();
        if names.is_empty() {
            return;
        }
        let (repository, client) = (indexed.repository(), indexed.repository().client());
        if names.len() as u64 * CHECK_COST_BYTES > fetch::cost_bytes(&self.listed) {
            return self.stored_packs.extend(repository.stored_packs(false).unwrap_or_default());
        }
        let stat_pack =
            |name: &PackName| Some((*name, client.stat(&ObjectKey::new(pack_key(name)).ok()?).ok()?.size));
        self.stored_packs
            .extend(parallel::map(client.concurrency(names.len()), &names, stat_pack).into_iter().flatten());
    }
}

impl IndexedRepository {
    /// With a listing, the index may lack any of those segments, and has not been compared with the store.
    pub(in crate::repo) fn fetching_on_demand(mut self, listed: Option<SegmentListing>) -> Self {
        let cached = self.index().segments();
        self.partial_index = Mutex::new(listed.map(|listed| {
            let unread = listed.keys().filter(|name| !cached.contains(name)).copied().collect();
            PartialIndex { listed, unread_segments: unread, ..PartialIndex::default() }
        }));
        self
    }

    /// Announces which snapshot is read next.
    pub fn expect_snapshot(&self, id: SnapshotId) {
        lock(&self.partial_index).iter_mut().for_each(|partial| partial.snapshot = Some(id));
    }

    /// Announces that `count` directories are read next, with their files. Fetches all segments of the snapshot's host at
    /// once if that is faster than to seek in them, and lists the packs if these are the whole index.
    pub(super) fn expect_directories(&self, count: usize) -> Result<(), ReadError> {
        let max_bytes = (count as u64).saturating_mul(TREE_COST_BYTES).min(TREES_COST_MAX_BYTES);
        let mut guard = lock(&self.partial_index);
        let Some(partial) = guard.as_mut() else { return Ok(()) };
        let own: HashSet<SegmentName> = partial
            .unread_segments
            .iter()
            .filter(|name| partial.is_of_snapshot_host(name))
            .copied()
            .collect();
        if own.iter().map(|name| partial.listed[name].cost_bytes()).sum::<u64>() <= max_bytes {
            partial.load(self, &own)?;
        }
        if partial.unread_segments.is_empty() && fetch::cost_bytes(&partial.listed) <= max_bytes {
            drop(guard);
            self.complete_index()?;
        }
        Ok(())
    }

    /// The segments that the store had when the index was opened.
    pub(crate) fn listed_segments(&self) -> HashSet<SegmentName> {
        let listed =
            lock(&self.partial_index).as_ref().map(|partial| partial.listed.keys().copied().collect());
        listed.unwrap_or_else(|| self.index().segments())
    }

    /// Where a chunk is, if that is known without a request.
    pub(crate) fn locate_cached(&self, kind: ChunkKind, id: &ChunkId) -> Option<ChunkLocation> {
        match &*lock(&self.partial_index) {
            Some(partial) => partial.find_cached(self, kind, id).ok()?,
            None => Some(self.index().find(kind, id).ok()??.location),
        }
    }

    pub(super) fn find_in_partial_index(
        &self,
        kind: ChunkKind,
        id: &ChunkId,
    ) -> Result<Option<ChunkLocation>, ReadError> {
        if lock(&self.partial_index).is_none() {
            return Ok(None);
        }
        // This is most of the work, so threads do it in parallel, outside the lock.
        let index_hit = self.index().find(kind, id)?;
        lock(&self.partial_index).as_mut().map_or(Ok(None), |partial| partial.find(self, kind, id, index_hit))
    }

    /// Whether the pack of a `location` from the partial index may be relied on. Only data packs need a check: a tree is
    /// read immediately, but a plan relies on data packs long before it reads them.
    pub(super) fn is_confirmed(&self, location: &ChunkLocation) -> bool {
        location.kind == ChunkKind::Meta
            || lock(&self.partial_index)
                .as_mut()
                .is_some_and(|partial| partial.is_stored(self, pack_row(location)))
    }

    /// Checks all at once that the `packs` from [`Self::locate_unconfirmed`] are stored. If one is not, the index is
    /// complete afterwards, and the chunks must be located again.
    pub(crate) fn confirm_packs(&self, packs: &[PackRow]) -> Result<bool, ReadError> {
        let are_stored = match lock(&self.partial_index).as_mut() {
            Some(partial) => partial.are_stored(self, packs),
            None => !packs.iter().any(|pack| self.index().is_ignored(pack)),
        };
        if !are_stored {
            self.complete_index()?;
        }
        Ok(are_stored)
    }

    /// Fetches the rest of the index. Returns false if it was already complete.
    pub(crate) fn complete_index(&self) -> Result<bool, ReadError> {
        let mut partial = lock(&self.partial_index);
        if partial.is_some() {
            self.index().refresh()?;
            let stored = self.repository().stored_packs(false).map_err(ReadError::List)?;
            self.index().exclude_missing(&self.index().packs(), &stored);
        }
        Ok(partial.take().is_some())
    }

    /// The rows of the packs `names`, as far as the repository knows them.
    pub fn pack_rows(&self, names: &BTreeSet<PackName>) -> Result<Vec<PackRow>, ReadError> {
        loop {
            let mut rows = self.index().packs();
            rows.extend(
                lock(&self.partial_index)
                    .iter()
                    .flat_map(|partial| &partial.directories)
                    .flat_map(|rows| &rows.packs),
            );
            rows.retain(|row| names.contains(&row.name));
            rows.sort_by_key(|row| row.name);
            rows.dedup_by_key(|row| row.name);
            if rows.len() == names.len() || !self.complete_index()? {
                return Ok(rows);
            }
        }
    }
}
