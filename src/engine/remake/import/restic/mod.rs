//! Imports the snapshots of a restic repository, in formats 1 and 2, with a reader of the documented format.
//!
//! A library for it would bring a second set of stores, with their own addresses and credentials. This reader
//! needs only [`crate::store`], and so reaches whatever Lifeboat does.
//!
//! Snapshots are imported oldest first. One thread walks the trees that are new ([`walk`]), others fetch and
//! verify blobs ahead, and the caller's thread cuts them into chunks and writes the trees ([`build`]). What
//! each tree and blob became is kept in memory, so history costs only what changed.

pub mod address;
mod blobs;
mod build;
mod cuts;
pub mod files;
mod layout;
pub mod linked;
pub mod listing;
pub mod node;
mod resume;
mod seal;
mod walk;

use std::collections::HashSet;
use std::sync::atomic::Ordering;

use crate::base::ids::ChunkKind;
use crate::base::monitor::{Event, Interrupt};
use crate::remake::Context;
use crate::remake::error::RemakeError;
use crate::remake::import::known::Known;
use crate::remake::import::restic::blobs::Blobs;
use crate::remake::import::restic::build::{Build, Made};
use crate::remake::import::restic::files::{Files, Id};
use crate::remake::import::restic::layout::Layout;
use crate::remake::import::restic::listing::Original;
use crate::remake::import::restic::resume::Lesson;
use crate::remake::import::restic::walk::Seen;
use crate::remake::import::trees::{Directory, Totals};
use crate::remake::import::{Fate, Outcome, record};
use crate::remake::rebuild::Loss;
use crate::remake::sink::{Sink, with_sink};
use crate::remake::target::{Place, Target};
use crate::repo::open::Repository;
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::{Imported, Snapshot};
use crate::repo::tree::lookup::look_up;
use crate::repo::tree::{ChunkList, Entry, EntryKind};
use crate::sys::error::show_path;
use crate::sys::path::absolute;

pub struct Importer<'a> {
    files: &'a Files,
    /// All snapshots of the source.
    originals: &'a [Original],
    context: &'a Context<'a>,
    interrupt: &'a Interrupt,
    target: Target<'a>,
    known: Known,
    /// Read when the first snapshot needs it.
    blobs: Option<Blobs<'a>>,
    memory: Memory,
    /// Whether snapshots that were imported before are gone through again, because the target has lost data.
    pub heals: bool,
}

/// Results cached during this run. They are valid for one epoch: after that, a collection may have deleted chunks.
#[derive(Default)]
struct Memory {
    epoch: u64,
    seen: Seen,
    made: Made,
    learned: HashSet<Id>,
    /// The snapshots that were imported since this cache was created.
    imported: HashSet<Id>,
}

impl<'a> Importer<'a> {
    pub fn new(
        files: &'a Files,
        originals: &'a [Original],
        target: Repository,
        context: &'a Context<'a>,
        interrupt: &'a Interrupt,
    ) -> Result<Self, RemakeError> {
        let known = Known::read(&target, context.clock.now())?;
        let (target, memory) = (Target::new(target, context), Memory::default());
        Ok(Self { files, originals, context, interrupt, target, known, blobs: None, memory, heals: false })
    }

    /// Decides whether to import `original`; writes nothing.
    pub fn plan(&self, original: &Original) -> Outcome {
        self.known.plan(&original.identity)
    }

    /// Whether `target` has every import's root tree: the only way to notice packs lost with their index.
    pub fn has_roots(&self, target: &IndexedRepository) -> bool {
        let imports = self.originals.iter().filter_map(|one| self.known.get(&one.identity));
        let mut ids = imports.filter_map(|one| one.root.read()).flat_map(|root| root.ids);
        ids.all(|id| target.locate(ChunkKind::Meta, &id).is_ok())
    }

    /// The tags of `original` that its import lacks: restic can change tags at any time.
    pub fn missing_tags<'o>(&self, original: &'o Original) -> Vec<&'o str> {
        let ours = self.known.get(&original.identity);
        let is_missing = |tag: &&String| ours.is_some_and(|ours| !ours.tags.contains(*tag));
        original.tags.iter().filter(is_missing).map(String::as_str).collect()
    }

    /// Bytes of files' contents that were read from restic so far.
    pub fn read_bytes(&self) -> u64 {
        self.blobs.as_ref().map_or(0, |blobs| blobs.read_bytes.load(Ordering::Relaxed))
    }

    /// Imports `original`, unless that was done before. After an error, call nothing but [`Self::finish`].
    pub fn import(&mut self, original: &Original) -> Result<Outcome, RemakeError> {
        let plan = self.plan(original);
        // A rewritten import is not healed, because that would bring back what was removed from it.
        let before = self.known.get(&original.identity).filter(|one| one.replaces.is_none()).cloned();
        let healed = before.as_ref().filter(|_| self.heals && plan.result == Fate::Present);
        if plan.result != Fate::Planned && healed.is_none() {
            return Ok(plan);
        }
        let Self { files, originals, context, interrupt, target, known, blobs, memory, .. } = self;
        let blobs = match blobs {
            Some(blobs) => blobs,
            None => blobs.insert(Blobs::load(files, context.monitor, context.threads)?),
        };
        let earlier = nearest(originals, known, original);
        let mut result = Ok(Totals::default());
        let made = target.commit(&original.host, |place| {
            if memory.epoch != place.epoch {
                *memory = Memory { epoch: place.epoch, ..Memory::default() };
            }
            let mut run = Run { blobs, memory, place, context, interrupt };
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
            (Ok(totals), None) => totals.outcome(Fate::Incomplete, before.map(|old| old.id), 0),
            (Ok(totals), Some(new)) => {
                let outcome = totals.outcome(Fate::Imported, Some(new.id), new.statistics.stored_bytes);
                memory.imported.insert(original.id);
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
pub fn unreadable(why: String) -> Outcome {
    let mut outcome = Outcome { is_damaged: true, ..Outcome::of(Fate::Unreadable, None) };
    outcome.lost.add(Loss { path: "/".into(), why });
    outcome
}

/// The imported snapshot that has most in common with `original`: of its host and paths, and near in time.
fn nearest<'k>(
    all: &'k [Original],
    known: &'k Known,
    original: &Original,
) -> Option<(&'k Original, &'k Snapshot)> {
    let imported = all.iter().filter(|one| one.host == original.host);
    let imported = imported.filter_map(|one| Some((one, known.get(&one.identity)?)));
    imported.min_by_key(|(one, _)| {
        (one.paths != original.paths, one.time.seconds.abs_diff(original.time.seconds))
    })
}

/// One attempt at one snapshot.
struct Run<'r> {
    blobs: &'r Blobs<'r>,
    memory: &'r mut Memory,
    place: &'r Place<'r>,
    context: &'r Context<'r>,
    interrupt: &'r Interrupt,
}

impl Run<'_> {
    fn layout(&mut self, original: &Original) -> Result<Layout, RemakeError> {
        Ok(layout::find(self.blobs, &mut self.memory.seen.reader, original.tree, &original.paths)?)
    }

    fn learn(&mut self, theirs: &Original, ours: &Snapshot) -> Result<(), RemakeError> {
        let Some(root) = ours.root.read().filter(|_| !self.memory.imported.contains(&theirs.id)) else {
            return Ok(());
        };
        let top = absolute(&self.layout(theirs)?.top);
        let Ok(found) = look_up(&root, &top, |_, list| self.place.indexed.read_tree(list)) else {
            return Ok(());
        };
        let Memory { seen, made, learned, .. } = &mut *self.memory;
        let mut lesson = Lesson { blobs: self.blobs, place: self.place, seen, cuts: &mut made.cuts, learned };
        lesson.learn(theirs.tree, found.entry.map_or(root, |entry| entry.chunks), self.interrupt)
    }

    /// The record of `original` and its totals, or why its top directory cannot be read.
    fn convert(&mut self, original: &Original) -> Result<Result<(Snapshot, Totals), String>, RemakeError> {
        let nodes = match self.memory.seen.reader.read(self.blobs, &original.tree)? {
            Ok(nodes) => nodes,
            Err(why) => return Ok(Err(why)),
        };
        let layout = self.layout(original)?;
        let Self { blobs, memory, place, context, interrupt } = self;
        if !layout.is_exact {
            context.monitor.event(Event::Warning(&format!(
                "restic's snapshot {} does not say where its relative paths began; they lie at the top of \
                 the snapshot, as restic restores them",
                original.id.short()
            )));
        }
        let (Memory { seen, made, .. }, before) = (&mut **memory, blobs.read_bytes.load(Ordering::Relaxed));
        let (root, totals) = with_sink(place, context.threads, |sink| {
            let (chunker, monitor, state) = (place.storer.chunker(), context.monitor, Default::default());
            let mut build = Build { blobs, made, sink: &mut *sink, chunker, monitor, state };
            walk::run(blobs, seen, nodes, context.threads, |step| {
                if interrupt.is_set() { Err(RemakeError::Interrupted) } else { build.take(step) }
            })?;
            let top = build.finish()?;
            put_in_place(top, &layout, original, sink)
        })?;
        let mark = Imported {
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

/// Adds the directories above restic's `top` one, of which restic has recorded nothing. One that is a source
/// itself becomes private, because its contents may have been.
fn put_in_place(
    top: (ChunkList, Totals),
    layout: &Layout,
    original: &Original,
    sink: &mut Sink<'_>,
) -> Result<(ChunkList, Totals), RemakeError> {
    let mut mode = if layout.sources.contains(&show_path(&absolute(&layout.top))) { 0o700 } else { 0o755 };
    layout.top.iter().rev().try_fold(top, |(chunks, totals), name| {
        let mut above = Directory::default();
        above.totals.add(name, &totals);
        let bare = Entry::bare(name, EntryKind::Dir, mode, original.owner, original.time);
        above.push(&Entry { chunks, ..bare })?;
        mode = 0o755;
        above.finish(sink)
    })
}
