//! Imports the snapshots of a restic repository, in formats 1 and 2, with a reader of the documented format.
//!
//! A restic library would add a second set of storage backends, with their own addresses and credentials. This reader
//! needs only [`crate::store`], and so supports every store that Lifeboat does.
//!
//! Snapshots are imported oldest first. One thread walks the trees that are new ([`walk`]), others fetch and
//! verify blobs ahead, and the caller's thread cuts them into chunks and writes the trees ([`build`]). What
//! each tree and blob became is kept in memory, so history costs only what changed.

pub mod address;
mod blobs;
mod build;
mod cuts;
mod decrypt;
pub mod files;
mod layout;
pub mod linked;
pub mod listing;
pub mod node;
mod resume;
mod walk;

use std::collections::HashSet;
use std::sync::atomic::Ordering;

use crate::base::ids::ChunkKind;
use crate::base::monitor::{Interrupt, MonitorEvent};
use crate::remake::RemakeContext;
use crate::remake::error::RemakeError;
use crate::remake::import::history::ImportHistory;
use crate::remake::import::restic::blobs::BlobIndex;
use crate::remake::import::restic::build::{ConversionCache, TreeConverter};
use crate::remake::import::restic::files::{ResticId, ResticRepository};
use crate::remake::import::restic::layout::RootLayout;
use crate::remake::import::restic::listing::ResticSnapshot;
use crate::remake::import::restic::resume::CutLearner;
use crate::remake::import::restic::walk::WalkCache;
use crate::remake::import::trees::{ImportTotals, TreeBuilder};
use crate::remake::import::{ImportOutcome, ImportStatus, new_snapshot_record};
use crate::remake::rebuild::LostEntry;
use crate::remake::sink::{ChunkSink, with_sink};
use crate::remake::target::{RemakeSession, RemakeTarget};
use crate::repo::open::Repository;
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::{ImportSource, Snapshot};
use crate::repo::tree::lookup::look_up;
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};
use crate::sys::error::show_path;
use crate::sys::path::absolute;

pub struct ResticImporter<'a> {
    restic: &'a ResticRepository,
    /// All snapshots of the source.
    originals: &'a [ResticSnapshot],
    context: &'a RemakeContext<'a>,
    interrupt: &'a Interrupt,
    target: RemakeTarget<'a>,
    history: ImportHistory,
    /// Read when the first snapshot needs it.
    blobs: Option<BlobIndex<'a>>,
    cache: ImportCache,
    /// Whether snapshots that were imported before are processed again, because the target has lost data.
    pub repairs_existing: bool,
}

/// Results cached during this run. They are valid for one epoch: after that, a collection may have deleted chunks.
#[derive(Default)]
struct ImportCache {
    epoch: u64,
    walk_cache: WalkCache,
    converted: ConversionCache,
    learned_trees: HashSet<ResticId>,
    /// The snapshots that were imported since this cache was created.
    imported: HashSet<ResticId>,
}

impl<'a> ResticImporter<'a> {
    pub fn new(
        restic: &'a ResticRepository,
        originals: &'a [ResticSnapshot],
        target: Repository,
        context: &'a RemakeContext<'a>,
        interrupt: &'a Interrupt,
    ) -> Result<Self, RemakeError> {
        let history = ImportHistory::read(&target, context.clock.now())?;
        let (target, cache) = (RemakeTarget::new(target, context), ImportCache::default());
        Ok(Self {
            restic,
            originals,
            context,
            interrupt,
            target,
            history,
            blobs: None,
            cache,
            repairs_existing: false,
        })
    }

    /// Decides whether to import `original`; writes nothing.
    pub fn plan(&self, original: &ResticSnapshot) -> ImportOutcome {
        self.history.plan(&original.identity)
    }

    /// Whether `target` has every import's root tree: the only way to notice packs lost with their index.
    pub fn has_roots(&self, target: &IndexedRepository) -> bool {
        let imports = self.originals.iter().filter_map(|one| self.history.get(&one.identity));
        let mut ids = imports.filter_map(|one| one.root.decode()).flat_map(|root| root.ids);
        ids.all(|id| target.locate(ChunkKind::Meta, &id).is_ok())
    }

    /// The tags of `original` that its import lacks: restic can change tags at any time.
    pub fn missing_tags<'o>(&self, original: &'o ResticSnapshot) -> Vec<&'o str> {
        let imported = self.history.get(&original.identity);
        let is_missing = |tag: &&String| imported.is_some_and(|imported| !imported.tags.contains(*tag));
        original.tags.iter().filter(is_missing).map(String::as_str).collect()
    }

    /// Bytes of files' contents that were read from restic so far.
    pub fn read_bytes(&self) -> u64 {
        self.blobs.as_ref().map_or(0, |blobs| blobs.read_bytes.load(Ordering::Relaxed))
    }

    /// Imports `original`, unless that was done before. After an error, call nothing but [`Self::finish`].
    pub fn import(&mut self, original: &ResticSnapshot) -> Result<ImportOutcome, RemakeError> {
        let plan = self.plan(original);
        // A rewritten import is not healed, because that would bring back what was removed from it.
        let existing = self.history.get(&original.identity).filter(|one| one.replaces.is_none()).cloned();
        let to_repair =
            existing.as_ref().filter(|_| self.repairs_existing && plan.result == ImportStatus::Present);
        if plan.result != ImportStatus::Planned && to_repair.is_none() {
            return Ok(plan);
        }
        let Self {
            restic: files, originals, context, interrupt, target, history: known, blobs, cache, ..
        } = self;
        let blobs = match blobs {
            Some(blobs) => blobs,
            None => blobs.insert(BlobIndex::load(files, context.monitor, context.threads)?),
        };
        let earlier = nearest_import(originals, known, original);
        let mut result = Ok(ImportTotals::default());
        let committed = target.commit(&original.host, |session| {
            if cache.epoch != session.epoch {
                *cache = ImportCache { epoch: session.epoch, ..ImportCache::default() };
            }
            let mut run = ResticImport { blobs, cache, session, context, interrupt };
            if let Some((earlier_original, earlier_import)) = earlier {
                run.learn_cuts(earlier_original, earlier_import)?;
            }
            let converted = run.convert(original)?;
            result = converted.as_ref().map(|(_, totals)| totals.clone()).map_err(String::clone);
            let Ok((mut new, _)) = converted else { return Ok(None) };
            let Some(old) = &existing else { return Ok(Some(new)) };
            new.tags.clone_from(&old.tags);
            // With the same root, the old snapshot is complete again. A different root needs a new snapshot.
            let is_better =
                new.faults < old.faults || (to_repair.is_some() && new.faults == 0 && new.root != old.root);
            Ok(is_better.then_some(new))
        })?;
        Ok(match (result, committed) {
            (Err(why), _) => unreadable_outcome(why),
            (Ok(totals), None) if totals.lost_count == 0 => plan,
            (Ok(totals), None) => totals.outcome(ImportStatus::Incomplete, existing.map(|old| old.id), 0),
            (Ok(totals), Some(new)) => {
                let outcome =
                    totals.outcome(ImportStatus::Imported, Some(new.id), new.statistics.stored_bytes);
                cache.imported.insert(original.id);
                known.replace(new);
                outcome
            }
        })
    }

    /// Forgets incomplete imports that better ones have replaced. Call it even if the run has failed.
    pub fn finish(&mut self) -> Result<(), RemakeError> {
        self.target.forget(self.history.take_superseded())
    }
}

/// The outcome of a snapshot of which nothing can be read.
pub fn unreadable_outcome(reason: String) -> ImportOutcome {
    let mut outcome =
        ImportOutcome { is_damaged: true, ..ImportOutcome::new(ImportStatus::Unreadable, None) };
    outcome.lost.add(LostEntry { path: "/".into(), why: reason });
    outcome
}

/// The imported snapshot that has most in common with `original`: of its host and paths, and near in time.
fn nearest_import<'k>(
    originals: &'k [ResticSnapshot],
    history: &'k ImportHistory,
    original: &ResticSnapshot,
) -> Option<(&'k ResticSnapshot, &'k Snapshot)> {
    let imported = originals.iter().filter(|one| one.host == original.host);
    let imported = imported.filter_map(|one| Some((one, history.get(&one.identity)?)));
    imported.min_by_key(|(one, _)| {
        (one.paths != original.paths, one.time.seconds.abs_diff(original.time.seconds))
    })
}

/// One attempt at one snapshot.
struct ResticImport<'r> {
    blobs: &'r BlobIndex<'r>,
    cache: &'r mut ImportCache,
    session: &'r RemakeSession<'r>,
    context: &'r RemakeContext<'r>,
    interrupt: &'r Interrupt,
}

impl ResticImport<'_> {
    fn layout(&mut self, original: &ResticSnapshot) -> Result<RootLayout, RemakeError> {
        Ok(layout::find(self.blobs, &mut self.cache.walk_cache.reader, original.tree, &original.paths)?)
    }

    fn learn_cuts(&mut self, original: &ResticSnapshot, imported: &Snapshot) -> Result<(), RemakeError> {
        let Some(root) = imported.root.decode().filter(|_| !self.cache.imported.contains(&original.id))
        else {
            return Ok(());
        };
        let root_path = absolute(&self.layout(original)?.root_path);
        let Ok(found) = look_up(&root, &root_path, |_, list| self.session.indexed.read_tree(list)) else {
            return Ok(());
        };
        let ImportCache { walk_cache: seen, converted: conversions, learned_trees: learned, .. } =
            &mut *self.cache;
        let mut learner = CutLearner {
            blobs: self.blobs,
            session: self.session,
            walk_cache: seen,
            cuts: &mut conversions.cuts,
            learned_trees: learned,
        };
        learner.learn(original.tree, found.entry.map_or(root, |entry| entry.chunks), self.interrupt)
    }

    /// The record of `original` and its totals, or why its top directory cannot be read.
    fn convert(
        &mut self,
        original: &ResticSnapshot,
    ) -> Result<Result<(Snapshot, ImportTotals), String>, RemakeError> {
        let nodes = match self.cache.walk_cache.reader.read(self.blobs, &original.tree)? {
            Ok(nodes) => nodes,
            Err(why) => return Ok(Err(why)),
        };
        let layout = self.layout(original)?;
        let Self { blobs, cache, session, context, interrupt } = self;
        if !layout.is_exact {
            context.monitor.event(MonitorEvent::Warning(&format!(
                "restic snapshot {} does not record the base of its relative paths; they are placed at the top of \
                 the snapshot, as restic restores them",
                original.id.short()
            )));
        }
        let (ImportCache { walk_cache: seen, converted: conversions, .. }, before) =
            (&mut **cache, blobs.read_bytes.load(Ordering::Relaxed));
        let (root, totals) = with_sink(session, context.threads, |sink| {
            let (chunker, monitor, state) = (session.uploader.chunker(), context.monitor, Default::default());
            let mut converter =
                TreeConverter { blobs, cache: conversions, sink: &mut *sink, chunker, monitor, state };
            walk::run(blobs, seen, nodes, context.threads, |step| {
                if interrupt.is_set() { Err(RemakeError::Interrupted) } else { converter.apply(step) }
            })?;
            let top = converter.finish()?;
            add_ancestors(top, &layout, original, sink)
        })?;
        let import_source = ImportSource {
            from: "restic".into(),
            name: original.id.to_string(),
            identity: original.identity.clone(),
        };
        let mut snapshot = totals.complete_snapshot(
            new_snapshot_record(&original.host, original.time, &original.tags, import_source),
            &root,
        );
        (snapshot.sources, snapshot.user) = (layout.sources, original.user.clone());
        snapshot.statistics.read_bytes = blobs.read_bytes.load(Ordering::Relaxed) - before;
        Ok(Ok((snapshot, totals)))
    }
}

/// Adds the ancestors of the `top` directory, for which restic recorded no metadata. An ancestor that is itself a
/// source gets private permissions, because its contents may have been private.
fn add_ancestors(
    top: (ChunkList, ImportTotals),
    layout: &RootLayout,
    original: &ResticSnapshot,
    sink: &mut ChunkSink<'_>,
) -> Result<(ChunkList, ImportTotals), RemakeError> {
    let mut mode =
        if layout.sources.contains(&show_path(&absolute(&layout.root_path))) { 0o700 } else { 0o755 };
    layout.root_path.iter().rev().try_fold(top, |(chunks, totals), name| {
        let mut parent = TreeBuilder::default();
        parent.totals.add(name, &totals);
        let minimal_entry = TreeEntry::minimal(name, EntryKind::Dir, mode, original.owner, original.time);
        parent.push(&TreeEntry { chunks, ..minimal_entry })?;
        mode = 0o755;
        parent.finish(sink)
    })
}
