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
use crate::remake::import::{ImportOutcome, ImportStatus, record};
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
    files: &'a ResticRepository,
    /// All snapshots of the source.
    originals: &'a [ResticSnapshot],
    context: &'a RemakeContext<'a>,
    interrupt: &'a Interrupt,
    target: RemakeTarget<'a>,
    known: ImportHistory,
    /// Read when the first snapshot needs it.
    blobs: Option<BlobIndex<'a>>,
    cache: ImportCache,
    /// Whether snapshots that were imported before are processed again, because the target has lost data.
    pub heals: bool,
}

/// Results cached during this run. They are valid for one epoch: after that, a collection may have deleted chunks.
#[derive(Default)]
struct ImportCache {
    epoch: u64,
    seen: WalkCache,
    converted: ConversionCache,
    learned: HashSet<ResticId>,
    /// The snapshots that were imported since this cache was created.
    imported: HashSet<ResticId>,
}

impl<'a> ResticImporter<'a> {
    pub fn new(
        files: &'a ResticRepository,
        originals: &'a [ResticSnapshot],
        target: Repository,
        context: &'a RemakeContext<'a>,
        interrupt: &'a Interrupt,
    ) -> Result<Self, RemakeError> {
        let known = ImportHistory::read(&target, context.clock.now())?;
        let (target, cache) = (RemakeTarget::new(target, context), ImportCache::default());
        Ok(Self { files, originals, context, interrupt, target, known, blobs: None, cache, heals: false })
    }

    /// Decides whether to import `original`; writes nothing.
    pub fn plan(&self, original: &ResticSnapshot) -> ImportOutcome {
        self.known.plan(&original.identity)
    }

    /// Whether `target` has every import's root tree: the only way to notice packs lost with their index.
    pub fn has_roots(&self, target: &IndexedRepository) -> bool {
        let imports = self.originals.iter().filter_map(|one| self.known.get(&one.identity));
        let mut ids = imports.filter_map(|one| one.root.decode()).flat_map(|root| root.ids);
        ids.all(|id| target.locate(ChunkKind::Meta, &id).is_ok())
    }

    /// The tags of `original` that its import lacks: restic can change tags at any time.
    pub fn missing_tags<'o>(&self, original: &'o ResticSnapshot) -> Vec<&'o str> {
        let ours = self.known.get(&original.identity);
        let is_missing = |tag: &&String| ours.is_some_and(|ours| !ours.tags.contains(*tag));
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
        let before = self.known.get(&original.identity).filter(|one| one.replaces.is_none()).cloned();
        let healed = before.as_ref().filter(|_| self.heals && plan.result == ImportStatus::Present);
        if plan.result != ImportStatus::Planned && healed.is_none() {
            return Ok(plan);
        }
        let Self { files, originals, context, interrupt, target, known, blobs, cache, .. } = self;
        let blobs = match blobs {
            Some(blobs) => blobs,
            None => blobs.insert(BlobIndex::load(files, context.monitor, context.threads)?),
        };
        let earlier = nearest(originals, known, original);
        let mut result = Ok(ImportTotals::default());
        let made = target.commit(&original.host, |session| {
            if cache.epoch != session.epoch {
                *cache = ImportCache { epoch: session.epoch, ..ImportCache::default() };
            }
            let mut run = ResticImport { blobs, cache, session, context, interrupt };
            if let Some((theirs, ours)) = earlier {
                run.learn(theirs, ours)?;
            }
            let converted = run.convert(original)?;
            result = converted.as_ref().map(|(_, totals)| totals.clone()).map_err(String::clone);
            let Ok((mut new, _)) = converted else { return Ok(None) };
            let Some(old) = &before else { return Ok(Some(new)) };
            new.tags.clone_from(&old.tags);
            // With the same root, the old snapshot is complete again. A different root needs a new snapshot.
            let is_better =
                new.faults < old.faults || (healed.is_some() && new.faults == 0 && new.root != old.root);
            Ok(is_better.then_some(new))
        })?;
        Ok(match (result, made) {
            (Err(why), _) => unreadable(why),
            (Ok(totals), None) if totals.lost == 0 => plan,
            (Ok(totals), None) => totals.outcome(ImportStatus::Incomplete, before.map(|old| old.id), 0),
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
        self.target.forget(self.known.take_superseded())
    }
}

/// The outcome of a snapshot of which nothing can be read.
pub fn unreadable(why: String) -> ImportOutcome {
    let mut outcome = ImportOutcome { is_damaged: true, ..ImportOutcome::of(ImportStatus::Unreadable, None) };
    outcome.lost.add(LostEntry { path: "/".into(), why });
    outcome
}

/// The imported snapshot that has most in common with `original`: of its host and paths, and near in time.
fn nearest<'k>(
    all: &'k [ResticSnapshot],
    known: &'k ImportHistory,
    original: &ResticSnapshot,
) -> Option<(&'k ResticSnapshot, &'k Snapshot)> {
    let imported = all.iter().filter(|one| one.host == original.host);
    let imported = imported.filter_map(|one| Some((one, known.get(&one.identity)?)));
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
        Ok(layout::find(self.blobs, &mut self.cache.seen.reader, original.tree, &original.paths)?)
    }

    fn learn(&mut self, theirs: &ResticSnapshot, ours: &Snapshot) -> Result<(), RemakeError> {
        let Some(root) = ours.root.decode().filter(|_| !self.cache.imported.contains(&theirs.id)) else {
            return Ok(());
        };
        let top = absolute(&self.layout(theirs)?.top);
        let Ok(found) = look_up(&root, &top, |_, list| self.session.indexed.read_tree(list)) else {
            return Ok(());
        };
        let ImportCache { seen, converted: made, learned, .. } = &mut *self.cache;
        let mut learner =
            CutLearner { blobs: self.blobs, session: self.session, seen, cuts: &mut made.cuts, learned };
        learner.learn(theirs.tree, found.entry.map_or(root, |entry| entry.chunks), self.interrupt)
    }

    /// The record of `original` and its totals, or why its top directory cannot be read.
    fn convert(
        &mut self,
        original: &ResticSnapshot,
    ) -> Result<Result<(Snapshot, ImportTotals), String>, RemakeError> {
        let nodes = match self.cache.seen.reader.read(self.blobs, &original.tree)? {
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
        let (ImportCache { seen, converted: made, .. }, before) =
            (&mut **cache, blobs.read_bytes.load(Ordering::Relaxed));
        let (root, totals) = with_sink(session, context.threads, |sink| {
            let (chunker, monitor, state) = (session.storer.chunker(), context.monitor, Default::default());
            let mut build = TreeConverter { blobs, cache: made, sink: &mut *sink, chunker, monitor, state };
            walk::run(blobs, seen, nodes, context.threads, |step| {
                if interrupt.is_set() { Err(RemakeError::Interrupted) } else { build.apply(step) }
            })?;
            let top = build.finish()?;
            add_ancestors(top, &layout, original, sink)
        })?;
        let mark = ImportSource {
            from: "restic".into(),
            name: original.id.to_string(),
            identity: original.identity.clone(),
        };
        let mut snapshot =
            totals.complete(record(&original.host, original.time, &original.tags, mark), &root);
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
    let mut mode = if layout.sources.contains(&show_path(&absolute(&layout.top))) { 0o700 } else { 0o755 };
    layout.top.iter().rev().try_fold(top, |(chunks, totals), name| {
        let mut above = TreeBuilder::default();
        above.totals.add(name, &totals);
        let bare = TreeEntry::minimal(name, EntryKind::Dir, mode, original.owner, original.time);
        above.push(&TreeEntry { chunks, ..bare })?;
        mode = 0o755;
        above.finish(sink)
    })
}
