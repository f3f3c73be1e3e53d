//! Regrouping: puts the versions of a chunk side by side in one block, where zstd finds what they share. Then it
//! separates what the newest snapshots need from the rest, where `newest` finds that this speeds up their restores.
//!
//! A dump in which a few rows change everywhere shares no chunk with the one before. Regrouping needs no deltas and no
//! new format, and is as safe as repacking: the new packs are read back and published, and the old ones are deleted
//! only after the next mark phase. Chunks that a job's newest snapshot needs keep their order.
//!
//! Each batch of versions must pass three tests of rising cost: a sample contains similar chunks; a pack has enough of
//! them; trial blocks compress better. The cache remembers the packs that were not worth rewriting.

pub(super) mod batches;
mod newest;
mod read;
mod similarity;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::atomic::{AtomicU64, Ordering};

use batches::{CandidatePack, SIMILAR_SHARE_DIVISOR};
use read::{BatchReader, PlannedBlock};
use similarity::{ClusterId, Clusterer, Sketch};

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::{ChunkKind, PackName};
use crate::base::monitor::{MonitorEvent, NullMonitor};
use crate::index::rows::PackRow;
use crate::maintain::collect::CollectContext;
use crate::maintain::collect::copier::{self, LocatedChunk};
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::mark::{ChunkUse, MarkResult};
use crate::maintain::collect::output::PackOutput;
use crate::pack::grouping::PackGrouping;
use crate::pack::reader::pack_key;
use crate::repo::open::cache::{read_cache_file, write_cache_file};
use crate::repo::open::load_index::IndexAndPacks;
use crate::repo::read::ReadError;
use crate::repo::snapshot::Snapshot;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::sys::parallel;

/// The cache file with the packs that have been examined.
const TRIED_PACKS_FILE: &str = "regroup-tried";
/// A batch is examined again once 1/N of it is new.
const NEW_SHARE_DIVISOR: u64 = 4;
/// Sample three adjacent packs out of every sixteen.
const SAMPLE_PACKS: (usize, usize) = (3, 16);
const TRIAL_BLOCKS: usize = 12;
/// Packs are rewritten if that saves 1/N of their size.
const GAIN_DIVISOR: u64 = 6;
/// For the newest snapshots, one run rewrites at most 1/N of the repository, or this many bytes if that is more. The packs of
/// a large file age together, and the store needs room for the old and the new ones.
const NEWEST_SHARE_DIVISOR: u64 = 8;
const NEWEST_MIN_BYTES: u64 = 1 << 30;

#[derive(Clone, Copy, Debug)]
pub struct RegroupLimits {
    /// Minimum saving for a batch to be rewritten.
    pub min_gain_bytes: u64,
    /// Minimum saving in the restore of a job's newest snapshot, for its packs to be rewritten.
    pub min_overhead_bytes: u64,
    /// Most bytes of packs to rewrite in one run.
    pub max_bytes: u64,
}

impl Default for RegroupLimits {
    fn default() -> Self {
        Self { min_gain_bytes: 512 << 10, min_overhead_bytes: 4 << 20, max_bytes: u64::MAX }
    }
}

#[derive(Debug, Default)]
pub(super) struct RegroupResult {
    /// Packs whose needed chunks are all in others now.
    pub emptied_packs: HashSet<PackName>,
    pub written: Vec<PackName>,
    /// Packs that were skipped because they are damaged.
    pub damaged: Vec<PackName>,
    /// True if packs may have been stored, even ones that were not published.
    pub may_have_stored: bool,
}

/// Regroups the packs where that saves space or speeds up restores, until `is_past_deadline`. Deleting does not depend on
/// it, so a failure is only a warning.
pub(super) fn regroup(
    context: CollectContext<'_>,
    (survey, marked, snapshots): (&IndexAndPacks, &MarkResult, &[Snapshot]),
    limits: RegroupLimits,
    is_past_deadline: &dyn Fn() -> bool,
) -> Result<RegroupResult, CollectError> {
    let (repository, indexed) = (context.repository, &survey.indexed);
    let may_move = |name: &PackName| {
        !indexed.index().is_suspect(name)
            && ObjectKey::new(pack_key(name)).is_ok_and(|key| {
                let client = repository.client();
                !client.may_be_cold_or_locked(&key)
                    && !client.has_billing_terms(&key, |bill| {
                        bill.charges_reads || bill.billed_until > context.clock.now()
                    })
            })
    };
    let previously_tried: BTreeSet<PackName> = read_cache_file(repository, TRIED_PACKS_FILE);
    let tried =
        previously_tried.iter().filter(|name| survey.stored_packs.contains_key(name)).copied().collect();
    let reader = BatchReader { indexed, interrupt: context.interrupt };
    let mut regrouper = Regrouper {
        context,
        survey,
        marked,
        reader,
        limits,
        tried_packs: tried,
        result: RegroupResult::default(),
    };
    let versions = batches::find(marked, snapshots, may_move)?;
    if regrouper.run(versions, |one| one.pack.name, Regrouper::process, is_past_deadline)?
        && !is_past_deadline()
    {
        let share_bytes =
            (survey.stored_packs.values().sum::<u64>() / NEWEST_SHARE_DIVISOR).max(NEWEST_MIN_BYTES);
        regrouper.limits.max_bytes = regrouper.limits.max_bytes.min(share_bytes);
        let is_left = |name: &PackName| may_move(name) && !regrouper.result.emptied_packs.contains(name);
        let batches = newest::find(marked, snapshots, limits.min_overhead_bytes, is_left)?;
        regrouper.run(batches, |pack| pack.name, Regrouper::separate_newest, is_past_deadline)?;
    }
    if regrouper.tried_packs != previously_tried {
        write_cache_file(repository, TRIED_PACKS_FILE, &regrouper.tried_packs);
    }
    Ok(regrouper.result)
}

/// A needed chunk in a batch.
#[derive(Clone, Copy)]
struct BatchChunk {
    chunk: LocatedChunk,
    /// `None` if it keeps its order.
    cluster: Option<ClusterId>,
    age: usize,
    /// A pack outside the batch has it too, as after a run that was killed.
    is_duplicate: bool,
}

type ProcessBatch<R, P> = fn(&mut R, Vec<P>) -> Result<(), CollectError>;

struct Regrouper<'a> {
    context: CollectContext<'a>,
    survey: &'a IndexAndPacks,
    marked: &'a MarkResult,
    reader: BatchReader<'a>,
    limits: RegroupLimits,
    tried_packs: BTreeSet<PackName>,
    result: RegroupResult,
}

impl<'a> Regrouper<'a> {
    /// Calls `process` for each batch. Returns false after a failure that would affect the others too.
    fn run<P: Clone>(
        &mut self,
        batches: Vec<Vec<P>>,
        name_of: fn(&P) -> PackName,
        process: ProcessBatch<Self, P>,
        is_past_deadline: &dyn Fn() -> bool,
    ) -> Result<bool, CollectError> {
        let monitor = self.context.repository.monitor();
        for batch in batches.into_iter().take_while(|_| !is_past_deadline()) {
            match self.process_skipping_damage(batch, name_of, process) {
                Ok(()) => {}
                Err(_) if self.context.interrupt.is_set() => return Err(CollectError::Interrupted),
                // Another collector has deleted it.
                Err(CollectError::Repack(ReadError::Fetch {
                    source: StoreError::NotFound { .. }, ..
                })) => return Ok(false),
                Err(CollectError::Repack(error)) if error.kind() == ErrorKind::Damage => {
                    monitor.warn(&format!(
                        "some packs were not regrouped: {}; run `lifeboat check --read-data`",
                        chain(&error)
                    ))
                }
                Err(error) => {
                    monitor.warn(&format!("regrouping stopped: {}", chain(&error)));
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    fn process_skipping_damage<P: Clone>(
        &mut self,
        mut batch: Vec<P>,
        name_of: fn(&P) -> PackName,
        process: ProcessBatch<Self, P>,
    ) -> Result<(), CollectError> {
        loop {
            match process(self, batch.clone()) {
                Err(CollectError::Repack(
                    error @ (ReadError::Pack { pack, .. } | ReadError::Mismatch { pack, .. }),
                )) if error.kind() == ErrorKind::Damage && batch.iter().any(|one| name_of(one) == pack) => {
                    self.record_damage(pack)?;
                    batch.retain(|one| name_of(one) != pack);
                }
                taken => return taken,
            }
        }
    }

    /// Reads the needed chunks of `pack` as a restore would, which records its damaged blocks.
    fn record_damage(&mut self, pack: PackName) -> Result<(), CollectError> {
        let mut chunks: Vec<LocatedChunk> = Vec::new();
        self.marked
            .for_each_needed(&mut |id, place| chunks.extend((place.pack == pack).then_some((*id, *place))))?;
        chunks.sort_unstable_by_key(|(_, place)| (place.block_offset, place.offset));
        for block in chunks.chunk_by(|(_, one), (_, next)| one.block_offset == next.block_offset) {
            // One failed read marks the whole block as damaged.
            let _ = block.iter().try_for_each(|(id, place)| self.survey.indexed.read_at(id, place).map(drop));
        }
        self.result.damaged.push(pack);
        Ok(())
    }

    fn process(&mut self, mut batch: Vec<CandidatePack>) -> Result<(), CollectError> {
        if !self.is_due(&batch) {
            return Ok(());
        }
        let is_complete = self.retain_movable(&mut batch, |one| one.pack);
        if !self.is_due(&batch) {
            return Ok(());
        }
        self.context.monitor.event(MonitorEvent::Stage("regrouping old versions"));
        if self.has_versions(&batch)? {
            let (packs, members) = self.select_packs(&batch)?;
            self.rewrite(&packs, members)?;
        }
        // If the size limit excluded packs, they may hold the similar chunks, so try the batch again later.
        if is_complete {
            self.tried_packs.extend(
                batch
                    .iter()
                    .map(|one| one.pack.name)
                    .filter(|name| !self.result.emptied_packs.contains(name)),
            );
        }
        Ok(())
    }

    /// Keeps the packs that are not locked, have the newest key, and fit in the size limit. False if that limit excluded any.
    fn retain_movable<P: Copy + Send + Sync>(&self, batch: &mut Vec<P>, row_of: fn(&P) -> PackRow) -> bool {
        let (client, now, reader) = (self.context.repository.client(), self.context.clock.now(), self.reader);
        let can_rewrite = |pack: PackRow| {
            ObjectKey::new(pack_key(&pack.name)).is_ok_and(|key| !client.is_locked(&key, now))
                && reader.has_newest_key(&pack)
        };
        let movable = parallel::map(client.concurrency(batch.len()), batch, |one| {
            can_rewrite(row_of(one)).then_some(*one)
        });
        *batch = movable.into_iter().flatten().collect();
        let (count, mut remaining_bytes) = (batch.len(), self.limits.max_bytes);
        batch.retain(|one| {
            remaining_bytes.checked_sub(row_of(one).sealed_len).map(|left| remaining_bytes = left).is_some()
        });
        batch.len() == count
    }

    /// Copies the needed chunks of `packs`: those of the newest snapshots to some packs, and the rest to others.
    fn separate_newest(&mut self, mut packs: Vec<PackRow>) -> Result<(), CollectError> {
        self.retain_movable(&mut packs, |pack| *pack);
        if packs.is_empty() {
            return Ok(());
        }
        let CollectContext { monitor, interrupt, .. } = self.context;
        monitor.event(MonitorEvent::Stage("regrouping the newest snapshots"));
        let doomed = packs.iter().map(|pack| &pack.name).chain(&self.result.emptied_packs).copied().collect();
        let (mut current, mut history, mut seen) = (Vec::new(), Vec::new(), HashSet::new());
        for chunk @ (id, place) in self.reader.chunks_of_all(&packs)?.into_iter().flatten() {
            let Some(chunk_use) = self.marked.use_of(&id, &place)? else { continue };
            if seen.insert(id) && !self.marked.has_other_copy(&id, &self.survey.stored_packs, &doomed)? {
                if chunk_use == ChunkUse::Current { &mut current } else { &mut history }.push(chunk);
            }
        }
        let output = self.begin_output(stored_bytes(&current) + stored_bytes(&history))?;
        monitor.event(MonitorEvent::Total { files: (current.len() + history.len()) as u64, bytes: 0 });
        for mut chunks in [current, history] {
            chunks.sort_unstable_by_key(|(_, place)| (place.pack, place.block_offset, place.offset));
            copier::copy_to(&output, &self.survey.indexed, &chunks, monitor, interrupt, &|| false)?;
            output.close_packs()?;
        }
        self.record_rewrite(&packs, output.finish()?);
        Ok(())
    }

    fn begin_output(&mut self, bytes: u64) -> Result<PackOutput<'a>, CollectError> {
        if let Some(location) = self.context.repository.client().location_without_room(bytes + bytes / 2) {
            return Err(CollectError::InsufficientSpace { location });
        }
        self.result.may_have_stored = true;
        Ok(PackOutput::with_read_back(self.survey))
    }

    fn record_rewrite(&mut self, emptied: &[PackRow], written: Vec<PackName>) {
        self.result.written.extend(written);
        self.result.emptied_packs.extend(emptied.iter().map(|pack| pack.name));
        self.limits.max_bytes -= emptied.iter().map(|pack| pack.sealed_len).sum::<u64>();
    }

    fn is_due(&self, batch: &[CandidatePack]) -> bool {
        let is_new = |one: &&CandidatePack| {
            PackGrouping::of(&one.pack.name) == PackGrouping::Plain
                && !self.tried_packs.contains(&one.pack.name)
        };
        let new_bytes: u64 = batch.iter().filter(is_new).map(|one| one.history_bytes).sum();
        new_bytes > self.limits.min_gain_bytes
            && new_bytes * NEW_SHARE_DIVISOR >= batch.iter().map(|one| one.history_bytes).sum()
    }

    /// Whether a sample of `batch` has packs that are worth rewriting.
    fn has_versions(&self, batch: &[CandidatePack]) -> Result<bool, CollectError> {
        let (sample_len, stride) = SAMPLE_PACKS;
        if batch.len() <= 2 * sample_len {
            return Ok(true);
        }
        for group in batch.chunks(stride) {
            // The largest packs have most to gain.
            let bytes = |packs: &&[CandidatePack]| packs.iter().map(|one| one.history_bytes).sum::<u64>();
            if !self.select_packs(group.windows(sample_len).max_by_key(bytes).unwrap_or(group))?.0.is_empty()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Reads `batch`. Returns the packs with enough chunks that have similar ones elsewhere, and their chunks sorted by
    /// cluster.
    fn select_packs(
        &self,
        batch: &[CandidatePack],
    ) -> Result<(Vec<CandidatePack>, Vec<BatchChunk>), CollectError> {
        let mut members = self.read_members(batch)?;
        members.sort_by_key(|one| (one.cluster, one.age));
        skip_colocated(&mut members);
        let mut similar_bytes: HashMap<PackName, u64> = HashMap::new();
        for BatchChunk { chunk: (_, place), .. } in
            members.iter().filter(|one| one.cluster.is_some() || one.is_duplicate)
        {
            *similar_bytes.entry(place.pack).or_default() += place.stored_share();
        }
        let is_worthwhile = |one: &&CandidatePack| {
            similar_bytes
                .get(&one.pack.name)
                .is_some_and(|bytes| bytes * SIMILAR_SHARE_DIVISOR >= one.needed_bytes)
        };
        let packs: Vec<CandidatePack> = batch.iter().filter(is_worthwhile).copied().collect();
        let (names, mut seen): (HashSet<PackName>, _) =
            (packs.iter().map(|one| one.pack.name).collect(), HashSet::new());
        members
            .retain(|one| names.contains(&one.chunk.1.pack) && !one.is_duplicate && seen.insert(one.chunk.0));
        Ok((packs, members))
    }

    fn read_members(&self, batch: &[CandidatePack]) -> Result<Vec<BatchChunk>, CollectError> {
        let doomed =
            batch.iter().map(|one| &one.pack.name).chain(&self.result.emptied_packs).copied().collect();
        let listed = self.reader.chunks_of_all(&Vec::from_iter(batch.iter().map(|one| one.pack)))?;
        let (mut members, mut history) = (Vec::new(), Vec::new());
        for (CandidatePack { age, .. }, chunks) in batch.iter().zip(listed) {
            for chunk in chunks {
                let Some(chunk_use) = self.marked.use_of(&chunk.0, &chunk.1)? else { continue };
                let is_duplicate = chunk_use == ChunkUse::History
                    && self.marked.has_other_copy(&chunk.0, &self.survey.stored_packs, &doomed)?;
                let member = BatchChunk { chunk, cluster: None, age: *age, is_duplicate };
                if chunk_use == ChunkUse::History && !is_duplicate {
                    history.push(member)
                } else {
                    members.push(member)
                }
            }
        }
        let (sketches, mut clusterer) = (
            self.reader.map_chunks(history.iter().map(|one| one.chunk.1), Sketch::of)?,
            Clusterer::default(),
        );
        members.extend(
            history
                .into_iter()
                .zip(sketches)
                .map(|(one, sketch)| BatchChunk { cluster: Some(clusterer.add(&sketch)), ..one }),
        );
        Ok(members)
    }

    /// Copies `members`, the needed chunks of `packs`, if a trial compression shows enough savings.
    fn rewrite(&mut self, packs: &[CandidatePack], members: Vec<BatchChunk>) -> Result<(), CollectError> {
        let (grouped, others): (Vec<BatchChunk>, Vec<BatchChunk>) =
            members.into_iter().partition(|one| one.cluster.is_some());
        let blocks =
            similarity::split_into_blocks(grouped.chunk_by(is_same_cluster), |one| one.chunk.1.len as usize);
        let chunks =
            |members: Vec<BatchChunk>| members.iter().map(|one| one.chunk).collect::<Vec<LocatedChunk>>();
        let blocks: Vec<PlannedBlock> =
            blocks.into_iter().map(|(grouping, block)| (grouping, chunks(block))).collect();
        let mut others = chunks(others);
        let bytes_before: u64 = packs.iter().map(|one| one.needed_bytes).sum();
        let bytes_after = stored_bytes(&others) + self.estimate_size(&blocks)?;
        let gain = bytes_before.saturating_sub(bytes_after);
        if gain <= self.limits.min_gain_bytes.max(bytes_before / GAIN_DIVISOR) {
            return Ok(());
        }
        let (output, CollectContext { monitor, interrupt, .. }) =
            (self.begin_output(bytes_after)?, self.context);
        monitor.event(MonitorEvent::Total { files: grouped.len() as u64, bytes: 0 });
        self.reader.compress(&blocks, &|grouping, frame, rows| {
            monitor.event(MonitorEvent::Advance {
                files: rows.len() as u64,
                bytes: rows.iter().map(|(_, len)| u64::from(*len)).sum(),
            });
            output.push((ChunkKind::Data, grouping), frame, rows)
        })?;
        others.sort_unstable_by_key(|(_, place)| (place.pack, place.block_offset, place.offset));
        copier::copy_to(&output, &self.survey.indexed, &others, &NullMonitor, interrupt, &|| false)?;
        let written = output.finish()?;
        self.tried_packs.extend(&written);
        self.record_rewrite(&Vec::from_iter(packs.iter().map(|one| one.pack)), written);
        Ok(())
    }

    /// Estimates the stored size of `blocks`.
    fn estimate_size(&self, blocks: &[PlannedBlock]) -> Result<u64, CollectError> {
        let trial: Vec<PlannedBlock> =
            blocks.iter().step_by(blocks.len() / TRIAL_BLOCKS + 1).cloned().collect();
        let compressed_bytes = AtomicU64::new(0);
        self.reader.compress(&trial, &|_, frame, _| {
            compressed_bytes.fetch_add(frame.len() as u64, Ordering::Relaxed);
            Ok(())
        })?;
        let current_bytes = |blocks: &[PlannedBlock]| {
            blocks.iter().map(|(_, chunks)| stored_bytes(chunks)).sum::<u64>() as f64
        };
        Ok((current_bytes(blocks) * compressed_bytes.into_inner() as f64 / current_bytes(&trial).max(1.0))
            as u64)
    }
}

fn stored_bytes(chunks: &[LocatedChunk]) -> u64 {
    chunks.iter().map(|(_, place)| place.stored_share()).sum()
}

fn is_same_cluster(one: &BatchChunk, next: &BatchChunk) -> bool {
    one.cluster.map(|kin| kin.root) == next.cluster.map(|kin| kin.root)
}

/// Drops the clusters whose chunks are already in one block.
fn skip_colocated(members: &mut [BatchChunk]) {
    let block = |one: &BatchChunk| (one.chunk.1.pack, one.chunk.1.block_offset);
    for cluster in members.chunk_by_mut(is_same_cluster) {
        if cluster.iter().all(|one| block(one) == block(&cluster[0])) {
            cluster.iter_mut().for_each(|one| one.cluster = None);
        }
    }
}
