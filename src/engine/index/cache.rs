//! The whole index: runs in the cache directory, kept up to date with the repository.
//!
//! Opening the index lists the segments, keeps the runs made from segments that still exist, and fetches the
//! others. Small runs are merged, so that their number stays logarithmic. The cache is never essential: a
//! broken run is rebuilt from the repository, and without the directory, new runs stay in memory.

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use crate::base::ids::{ChunkId, ChunkKind, PackName, SegmentName};
use crate::base::monitor::{LocalDir, SharedMonitor};
use crate::index::error::{DamagedSegment, IndexError};
use crate::index::fetch::{SegmentListing, SegmentReader};
use crate::index::locations::LocationTable;
use crate::index::rows::{ChunkLocation, PackRow};
use crate::index::run::IndexRun;
use crate::index::run_writer::{KeepFilter, MergeSource, RunWriteError, build_run_in_memory, write_run};
use crate::index::segment::SegmentRows;
use crate::index::state::{BestLocation, IndexState, cached_runs};
use crate::index::trust::{Publisher, PublisherTrust, SegmentOrigin};
use crate::sys::error::SysError;

/// Maximum number of runs before some are merged.
const RUNS_MAX: usize = 8;

/// The index of a repository, for look-ups from any thread.
#[derive(Debug)]
pub struct Index {
    directory: PathBuf,
    segments: SegmentReader,
    monitor: SharedMonitor,
    state: RwLock<IndexState>,
    /// Held while runs are replaced.
    runs_lock: Mutex<()>,
    /// Set if the cache directory cannot be used: new runs stay in memory.
    in_memory: AtomicBool,
    /// Set after the first broken run. After a second, the disk cache is no longer used.
    was_broken: AtomicBool,
    damaged: Vec<DamagedSegment>,
}

impl Index {
    /// Opens the index, with its cache in `directory`. `trust` says whose packs can be relied on; `revoke`
    /// may narrow it later.
    pub(crate) fn open(
        segments: SegmentReader,
        directory: &Path,
        trust: PublisherTrust,
        monitor: SharedMonitor,
    ) -> Result<Self, IndexError> {
        let listed = segments.list()?;
        let mut index = Self::open_cached(segments, &listed, directory, trust, monitor);
        index.damaged = index.fetch(listed, &|_| true, None)?;
        Ok(index)
    }

    /// Like [`Self::open`], but loads only the `listed` segments that are already cached.
    pub(crate) fn open_cached(
        segments: SegmentReader,
        listed: &SegmentListing,
        directory: &Path,
        trust: PublisherTrust,
        monitor: SharedMonitor,
    ) -> Self {
        let present: HashSet<SegmentName> = listed.keys().copied().collect();
        let runs = cached_runs(directory, &present);
        let index = Self {
            directory: directory.to_path_buf(),
            segments,
            monitor,
            state: RwLock::new(IndexState {
                runs,
                present_segments: present,
                trust,
                ..IndexState::default()
            }),
            runs_lock: Mutex::default(),
            in_memory: AtomicBool::new(false),
            was_broken: AtomicBool::new(false),
            damaged: Vec::new(),
        };
        index.state_mut().find_undescribed();
        index
    }

    /// Adds the wanted segments among `listed`.
    pub(crate) fn load(
        &self,
        listed: &SegmentListing,
        is_wanted: &dyn Fn(&SegmentName) -> bool,
    ) -> Result<(), IndexError> {
        self.fetch(listed.clone(), is_wanted, None).map(drop)
    }

    pub(super) fn runs(&self) -> Vec<Arc<IndexRun>> {
        self.state().runs.clone()
    }

    fn state(&self) -> RwLockReadGuard<'_, IndexState> {
        // Every change is a single assignment or insertion, so the state is valid even after a panic.
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn state_mut(&self) -> RwLockWriteGuard<'_, IndexState> {
        self.state.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads the `listed` segments that are wanted, and not yet in any run other than `broken`.
    fn fetch(
        &self,
        listed: SegmentListing,
        is_wanted: &dyn Fn(&SegmentName) -> bool,
        broken: Option<&Arc<IndexRun>>,
    ) -> Result<Vec<DamagedSegment>, IndexError> {
        let runs = self.state().runs.clone();
        let intact_runs = runs.iter().filter(|run| !broken.is_some_and(|broken| Arc::ptr_eq(broken, run)));
        let cached = intact_runs.flat_map(|run| &run.sources).map(|origin| origin.name);
        let covered = cached.chain(listed.keys().copied().filter(|name| !is_wanted(name))).collect();
        // When rebuilding a broken run, distrust packs that are new to the index. They have not been checked
        // against the store, and a suspended backup may have published packs that `prune` has deleted.
        let known_packs: Option<HashSet<PackName>> =
            broken.map(|_| self.packs().iter().map(|pack| pack.name).collect());
        let (present, damaged) = self.segments.read(listed, covered, &mut |mut batch| {
            batch.rows.sort();
            if let Some(known) = &known_packs {
                let packs = batch.rows.packs.iter().map(|pack| pack.name);
                self.mark_suspect(packs.filter(|name| !known.contains(name)));
            }
            self.add(&MergeSource::Rows(&batch.origins, &batch.rows, &batch.sources));
        })?;
        let mut state = self.state_mut();
        state.present_segments = present;
        state.find_undescribed();
        Ok(damaged)
    }

    /// Adds the segments published since the index was opened.
    pub(crate) fn refresh(&self) -> Result<(), IndexError> {
        self.fetch(self.segments.list()?, &|_| true, None).map(drop)
    }

    pub(crate) fn rebuild(&self) -> Result<(), IndexError> {
        let runs = self.state().runs.clone();
        self.replace(&runs, None);
        self.refresh()
    }

    /// Adds the rows of the segment `name`, which this key has just published, to the index and the cache.
    pub(crate) fn add_segment(&self, name: SegmentName, rows: &mut SegmentRows) {
        rows.sort();
        let publisher = self.state().trust.own_publisher();
        self.add(&MergeSource::Rows(&[SegmentOrigin { name, publisher }], rows, &vec![0; rows.packs.len()]));
    }

    /// Adds the rows of packs that no segment describes.
    pub(crate) fn add_undescribed(&self, rows: &mut SegmentRows) {
        rows.sort();
        self.add(&MergeSource::Rows(&[], rows, &[]));
        self.state_mut().find_undescribed();
    }

    fn add(&self, source: &MergeSource<'_>) {
        let names: HashSet<SegmentName> = source.origins().iter().map(|origin| origin.name).collect();
        let keep = KeepFilter { present: &names, obsolete: &HashSet::new() };
        let sources = std::slice::from_ref(source);
        let mut written = None;
        if !names.is_empty() && !self.in_memory.load(Ordering::Relaxed) {
            match write_run(&self.directory, sources, &keep) {
                Ok(run) => written = Some(run),
                Err(RunWriteError::Disk(error)) => self.fall_back_to_memory(&error),
                Err(RunWriteError::Source(_)) => {}
            }
        }
        let Some(run) = written.or_else(|| build_run_in_memory(sources, &keep).ok()) else { return };
        let mut state = self.state_mut();
        state.present_segments.extend(names);
        state.runs.push(Arc::new(run));
        drop(state);
        self.compact();
    }

    fn fall_back_to_memory(&self, error: &SysError) {
        if !self.in_memory.swap(true, Ordering::Relaxed) {
            self.monitor.report_unusable_dir(LocalDir::Cache, &format!("{error}: {}", error.source));
        }
    }

    /// Merges small runs while there are too many; one thread at a time is enough.
    fn compact(&self) {
        let Ok(guard) = self.runs_lock.try_lock() else { return };
        let in_memory = self.in_memory.load(Ordering::Relaxed);
        let mut runs = self.state().runs.clone();
        // In memory mode, do not merge on-disk runs, as that would load them into memory.
        runs.retain(|run| !in_memory || run.path().is_none());
        if runs.len() <= RUNS_MAX {
            return;
        }
        runs.sort_by_key(|run| run.chunk_count);
        let mut merge_count = 0;
        let mut merged_chunks = 0;
        for run in &runs {
            if merge_count >= 2 && run.chunk_count > 2 * merged_chunks && runs.len() - merge_count < RUNS_MAX
            {
                break;
            }
            merge_count += 1;
            merged_chunks += run.chunk_count;
        }
        runs.truncate(merge_count);
        let state = self.state();
        let (present, mut obsolete_packs) = (state.present_segments.clone(), state.described_packs());
        obsolete_packs.extend(&state.excluded);
        drop(state);
        let keep = KeepFilter { present: &present, obsolete: &obsolete_packs };
        let sources: Vec<MergeSource<'_>> = runs.iter().map(|run| MergeSource::Run(run)).collect();
        let written = if in_memory {
            build_run_in_memory(&sources, &keep)
        } else {
            write_run(&self.directory, &sources, &keep)
        };
        match written {
            Ok(run) => self.replace(&runs, Some(run)),
            Err(RunWriteError::Source(number)) => {
                drop(guard);
                // If the store fails now, the next look-up tries again.
                let _ = self.rebuild_run(&runs[number]);
            }
            Err(RunWriteError::Disk(error)) => self.fall_back_to_memory(&error),
        }
    }

    fn replace(&self, old: &[Arc<IndexRun>], new: Option<IndexRun>) {
        let mut state = self.state_mut();
        state.runs.retain(|run| !old.iter().any(|gone| Arc::ptr_eq(gone, run)));
        state.runs.extend(new.map(Arc::new));
        drop(state);
        for path in old.iter().filter_map(|run| run.path()) {
            // Safe to unlink: other processes keep their handles. If this fails, the next open of the index removes it.
            let _ = std::fs::remove_file(path);
        }
    }

    fn rebuild_run(&self, broken: &Arc<IndexRun>) -> Result<(), IndexError> {
        let _guard = self.runs_lock.lock().unwrap_or_else(PoisonError::into_inner);
        if !self.state().runs.iter().any(|run| Arc::ptr_eq(run, broken)) {
            return Ok(());
        }
        let listed = self.segments.list()?;
        let path = broken.path().unwrap_or(&self.directory);
        let source = std::io::Error::new(std::io::ErrorKind::InvalidData, "it was damaged");
        let error = SysError::at("read the index in", path, source);
        if self.was_broken.swap(true, Ordering::Relaxed) {
            self.fall_back_to_memory(&error);
        } else {
            self.monitor.warn(&format!("{error}: {}; reloading it from the repository", error.source));
        }
        self.fetch(listed, &|_| true, Some(broken))?;
        self.replace(std::slice::from_ref(broken), None);
        Ok(())
    }

    /// Runs a query, rebuilding any broken run that it hits and retrying.
    fn query<T>(&self, query: impl Fn(&IndexState) -> Result<T, Arc<IndexRun>>) -> Result<T, IndexError> {
        loop {
            let result = query(&self.state());
            match result {
                Ok(found) => return Ok(found),
                Err(broken) => self.rebuild_run(&broken)?,
            }
        }
    }

    /// The best location of a chunk, preferring an intact pack to a suspect one.
    pub(crate) fn find(&self, kind: ChunkKind, id: &ChunkId) -> Result<Option<BestLocation>, IndexError> {
        self.query(|state| state.find(kind, id))
    }

    /// The length of `id`, even if the packs that contained it are gone.
    pub(crate) fn len_of(&self, id: &ChunkId) -> Option<u32> {
        let runs = self.state().runs.clone();
        let location = runs.iter().find_map(|run| run.find(id, &mut |_| true).ok().flatten());
        location.map(|location| location.len)
    }

    pub(crate) fn locations(&self, id: &ChunkId) -> Result<Vec<ChunkLocation>, IndexError> {
        self.query(|state| {
            let mut locations = Vec::new();
            state.look_up(id, &mut |_, location| {
                locations.push(*location);
                false
            })?;
            Ok(locations)
        })
    }

    /// True if a trusted publisher has stored `id` where every host can find it. Returns false if in doubt,
    /// so that the chunk is stored again.
    pub(crate) fn contains(&self, id: &ChunkId) -> bool {
        self.trusted_pack_of(id).is_some()
    }

    /// The pack for which [`Self::contains`] is true.
    pub(crate) fn trusted_pack_of(&self, id: &ChunkId) -> Option<PackName> {
        self.query(|state| state.trusted_pack_of(id)).ok()?
    }

    /// Stops trusting everything that `keys` published.
    pub(crate) fn revoke(&self, keys: impl IntoIterator<Item = [u8; 32]>) {
        self.state_mut().trust.revoke(keys);
    }

    pub(crate) fn exclude(&self, names: &[PackName]) {
        self.state_mut().excluded.extend(names);
    }

    /// Ignores the rows in the sorted `packs` that do not match a `stored` pack and its length. Returns the packs that
    /// have no row left.
    pub(crate) fn exclude_missing(
        &self,
        packs: &[PackRow],
        stored: &HashMap<PackName, u64>,
    ) -> Vec<PackName> {
        let is_mismatched =
            |pack: &&PackRow| stored.get(&pack.name).is_some_and(|len| *len != pack.sealed_len);
        self.state_mut().mismatched.extend(packs.iter().filter(is_mismatched));
        let missing = missing_packs(packs, stored);
        self.exclude(&missing);
        missing
    }

    /// Uses the ignored packs `names` again, but only as a last resort.
    pub(crate) fn readmit(&self, names: &HashSet<PackName>) {
        let mut state = self.state_mut();
        state.excluded.retain(|name| !names.contains(name));
        state.mismatched.retain(|row| !names.contains(&row.name));
        state.suspect.extend(names);
    }

    /// True if look-ups pass over `pack`, because it is excluded or is stored with another length.
    pub(crate) fn is_ignored(&self, pack: &PackRow) -> bool {
        let state = self.state();
        state.excluded.contains(&pack.name) || state.mismatched.contains(pack)
    }

    /// True if `pack` is known to be damaged, or no segment describes it.
    pub(crate) fn is_suspect(&self, pack: &PackName) -> bool {
        !self.state().is_reliable(pack)
    }

    /// Treats the packs `names` as damaged from now on.
    pub(crate) fn mark_suspect(&self, names: impl IntoIterator<Item = PackName>) {
        self.state_mut().suspect.extend(names);
    }

    /// Every pack in the index, including excluded ones, sorted by name.
    pub(crate) fn packs(&self) -> Vec<PackRow> {
        let state = self.state();
        let mut packs: Vec<PackRow> =
            state.runs.iter().flat_map(|run| &run.packs).map(|(pack, _)| *pack).collect();
        packs.sort_unstable_by_key(|pack| pack.name);
        packs.dedup();
        packs
    }

    /// About the number of packs, without the cost of [`Self::packs`]: one that several runs describe counts for each.
    pub(crate) fn pack_row_count(&self) -> usize {
        self.state().runs.iter().map(|run| run.packs.len()).sum()
    }

    /// All locations of all chunks in the current index. Verifies every row first.
    pub(crate) fn all_locations(&self) -> Result<LocationTable, IndexError> {
        self.verify()?;
        Ok(LocationTable::new(self.state().runs.clone()))
    }

    /// Packs that a segment in the repository describes.
    pub(crate) fn described_packs(&self) -> HashSet<PackName> {
        self.state().described_packs()
    }

    /// Packs that one of `segments` describes.
    pub(crate) fn described_in(&self, segments: &HashSet<SegmentName>) -> HashSet<PackName> {
        self.state().described_by(|one| segments.contains(&one.name))
    }

    /// Packs described by a publisher that this key trusts.
    pub(crate) fn trusted_packs(&self) -> HashSet<PackName> {
        let state = self.state();
        state.described_by(|one| state.trust.trusts(&one.publisher))
    }

    /// Packs described both by a universally trusted publisher and by one that is not.
    pub(crate) fn endorsed_packs(&self) -> HashSet<PackName> {
        let state = self.state();
        let untrusted_packs = state.described_by(|one| !state.trust.is_trusted_by_all(&one.publisher));
        if untrusted_packs.is_empty() {
            return untrusted_packs;
        }
        let shared_packs = state.described_by(|one| state.trust.is_trusted_by_all(&one.publisher));
        untrusted_packs.into_iter().filter(|pack| shared_packs.contains(pack)).collect()
    }

    /// Packs that no universally trusted publisher describes. Empty if all publishers trust each other and
    /// none is revoked.
    pub(crate) fn unshared_packs(&self) -> HashSet<PackName> {
        let state = self.state();
        let mut publishers: HashSet<Publisher> = HashSet::new();
        for origin in state.runs.iter().flat_map(|run| &run.sources) {
            publishers.extend(state.present_segments.contains(&origin.name).then_some(origin.publisher));
        }
        let is_trusted_by_all =
            |one: &Publisher| publishers.iter().all(|other| PublisherTrust::of(*other).trusts(one));
        if publishers.iter().all(|one| is_trusted_by_all(one) && !state.trust.has_revoked(one)) {
            return HashSet::new();
        }
        let shared_packs = state.described_by(|one| state.trust.is_trusted_by_all(&one.publisher));
        state.described_packs().difference(&shared_packs).copied().collect()
    }

    /// Packs that are known to be damaged.
    pub(crate) fn suspect_packs(&self) -> HashSet<PackName> {
        self.state().suspect.clone()
    }

    /// Packs that no segment in the repository describes.
    pub(crate) fn undescribed_packs(&self) -> HashSet<PackName> {
        self.state().undescribed.clone()
    }

    /// Packs that count as stored, sorted by name.
    pub fn live_packs(&self) -> Vec<PackName> {
        let mut names: Vec<PackName> = self.packs().iter().map(|pack| pack.name).collect();
        names.dedup();
        let state = self.state();
        names.retain(|name| !state.excluded.contains(name) && state.is_reliable(name));
        names
    }

    pub(crate) fn segments(&self) -> HashSet<SegmentName> {
        let state = self.state();
        let names = state.runs.iter().flat_map(|run| &run.sources).map(|origin| origin.name);
        names.filter(|name| state.present_segments.contains(name)).collect()
    }

    /// Number of rows: one for each location of each chunk.
    pub(crate) fn chunk_count(&self) -> u64 {
        self.state().runs.iter().map(|run| run.chunk_count as u64).sum()
    }

    /// Reads all rows and rebuilds broken runs. Call before [`Index::for_each`], which skips unreadable rows.
    pub(crate) fn verify(&self) -> Result<(), IndexError> {
        self.query(|state| {
            let is_broken = |run: &&Arc<IndexRun>| run.rows().any(|row| row.is_err());
            state.runs.iter().find(is_broken).map_or(Ok(()), |run| Err(Arc::clone(run)))
        })
    }

    pub fn for_each(&self, mut visit: impl FnMut(&ChunkId, &ChunkLocation)) {
        let runs = self.state().runs.clone();
        for run in runs {
            for row in run.rows().flatten() {
                if let Some(location) = run.location(&row) {
                    visit(&row.id, &location);
                }
            }
        }
    }

    /// The segments that could not be used when the index was opened.
    pub(crate) fn damaged_segments(&self) -> &[DamagedSegment] {
        &self.damaged
    }
}

/// Indexed packs that are missing from the store, or whose stored length matches no segment.
pub(crate) fn missing_packs(packs: &[PackRow], stored: &HashMap<PackName, u64>) -> Vec<PackName> {
    let rows_by_pack = packs.chunk_by(|one, next| one.name == next.name);
    let is_missing =
        |rows: &&[PackRow]| !rows.iter().any(|row| stored.get(&row.name) == Some(&row.sealed_len));
    rows_by_pack.filter(is_missing).map(|rows| rows[0].name).collect()
}
