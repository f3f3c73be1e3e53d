//! State of an open index: its runs, and which of their packs can be relied on.

use std::collections::HashSet;
use std::path::Path;
use std::sync::Arc;

use crate::base::ids::{ChunkId, ChunkKind, PackName, SegmentName};
use crate::index::rows::{ChunkLocation, PackRow};
use crate::index::run::{BrokenRun, IndexRun};
use crate::index::trust::{Publisher, PublisherTrust, SegmentOrigin};

/// The runs, and the state of their packs.
#[derive(Debug, Default)]
pub(crate) struct IndexState {
    /// The runs; the newest come last.
    pub runs: Vec<Arc<IndexRun>>,
    /// The segments in the repository.
    pub present_segments: HashSet<SegmentName>,
    /// Packs that look-ups ignore.
    pub excluded: HashSet<PackName>,
    /// Rows that differ from the stored packs. Another segment may still describe the same packs correctly.
    pub mismatched: HashSet<PackRow>,
    /// Packs that are known to be damaged.
    pub suspect: HashSet<PackName>,
    /// Packs that no segment in the repository describes, so that other hosts cannot find their chunks.
    pub undescribed: HashSet<PackName>,
    /// The publishers whose packs are trusted for deduplication.
    pub trust: PublisherTrust,
}

/// The best location of a chunk.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BestLocation {
    pub location: ChunkLocation,
    /// True if segments disagree about the length of the chunk: only reading it shows which is right.
    pub is_disputed: bool,
}

impl IndexState {
    /// Offers each usable location of `id` to `accept` until it returns true; fails on a broken run.
    pub(crate) fn look_up(
        &self,
        id: &ChunkId,
        accept: &mut dyn FnMut(Option<&Publisher>, &ChunkLocation) -> bool,
    ) -> Result<bool, Arc<IndexRun>> {
        for run in self.runs.iter().rev() {
            let found = run.find_row(id, &mut |_, publisher, location| {
                self.is_usable(location) && accept(publisher, location)
            });
            if found.map_err(|BrokenRun| Arc::clone(run))?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn is_usable(&self, location: &ChunkLocation) -> bool {
        let row = || PackRow { name: location.pack, kind: location.kind, sealed_len: location.pack_len };
        !self.excluded.contains(&location.pack)
            && (self.mismatched.is_empty() || !self.mismatched.contains(&row()))
    }

    /// The best location of chunk `id` of this kind, preferring intact packs to suspect ones.
    pub(crate) fn find(&self, kind: ChunkKind, id: &ChunkId) -> Result<Option<BestLocation>, Arc<IndexRun>> {
        let mut best: Option<(bool, BestLocation)> = None;
        self.look_up(id, &mut |_, location| {
            if location.kind != kind {
                return false;
            }
            let is_good = self.is_reliable(&location.pack);
            match &mut best {
                Some((_, found)) if found.location.len != location.len => found.is_disputed = true,
                Some((true, _)) => {}
                Some((was_good, found)) if is_good => (*was_good, found.location) = (true, *location),
                Some(_) => {}
                None => best = Some((is_good, BestLocation { location: *location, is_disputed: false })),
            }
            false
        })?;
        Ok(best.map(|(_, found)| found))
    }

    /// An intact pack that every host can find, and in which a trusted publisher lists `id`.
    pub(crate) fn trusted_pack_of(&self, id: &ChunkId) -> Result<Option<PackName>, Arc<IndexRun>> {
        let mut last = None;
        let is_found = self.look_up(id, &mut |publisher, location| {
            last = Some(location.pack);
            self.is_reliable(&location.pack) && publisher.is_some_and(|one| self.trust.trusts(one))
        })?;
        Ok(last.filter(|_| is_found))
    }

    pub(crate) fn is_reliable(&self, pack: &PackName) -> bool {
        !self.suspect.contains(pack) && !self.undescribed.contains(pack)
    }

    /// Packs that a segment in the repository describes.
    pub(crate) fn described_packs(&self) -> HashSet<PackName> {
        self.described_by(|_| true)
    }

    /// Packs described by a segment that is in the repository and satisfies `predicate`.
    pub(crate) fn described_by(&self, predicate: impl Fn(&SegmentOrigin) -> bool) -> HashSet<PackName> {
        let mut described = HashSet::new();
        for run in &self.runs {
            let sources = run.sources.iter();
            let is_source_included: Vec<bool> =
                sources.map(|one| self.present_segments.contains(&one.name) && predicate(one)).collect();
            let packs =
                run.packs.iter().filter(|(_, of)| is_source_included.get(*of as usize) == Some(&true));
            described.extend(packs.map(|(pack, _)| pack.name));
        }
        described
    }

    /// Finds the packs that no segment describes.
    pub(crate) fn find_undescribed(&mut self) {
        let described = self.described_packs();
        let names = self.runs.iter().flat_map(|run| &run.packs).map(|(pack, _)| pack.name);
        self.undescribed = names.filter(|name| !described.contains(name)).collect();
    }
}

/// Opens the usable runs of the cache, and removes the others.
pub(crate) fn cached_runs(directory: &Path, present: &HashSet<SegmentName>) -> Vec<Arc<IndexRun>> {
    let mut candidates: Vec<(usize, IndexRun)> = Vec::new();
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    for path in entries.map(|entry| entry.path()).filter(|path| path.extension() == Some("run".as_ref())) {
        match IndexRun::open(&path) {
            Some(run) => {
                candidates.push((run.sources.iter().filter(|one| present.contains(&one.name)).count(), run))
            }
            None => drop(std::fs::remove_file(&path)),
        }
    }
    candidates.sort_by_key(|(count, _)| std::cmp::Reverse(*count));
    let mut covered = HashSet::new();
    let mut runs = Vec::new();
    for (count, run) in candidates {
        // Keep a run even if some of its segments were deleted, unless it overlaps a run already kept.
        let names = run.sources.iter().map(|origin| origin.name);
        let names: Vec<SegmentName> = names.filter(|name| present.contains(name)).collect();
        if count > 0 && !names.iter().any(|name| covered.contains(name)) {
            covered.extend(names);
            runs.push(Arc::new(run));
        } else if let Some(path) = run.path() {
            // Runs are only a cache: a file that cannot be removed is checked again next time.
            let _ = std::fs::remove_file(path);
        }
    }
    runs
}
