//! Regrouping: puts the versions of a chunk side by side in one block, where zstd finds what they share.
//!
//! A dump in which a few rows change everywhere shares no chunk with the one before. Regrouping needs no deltas and no
//! new format, and is as safe as repacking: the new packs are read back and published, and the old ones are deleted
//! only after the next mark phase. Chunks that a job's newest snapshot needs keep their order.
//!
//! Each batch of packs must pass three tests of rising cost: a sample contains similar chunks; a pack has enough of
//! them; trial blocks compress better. The cache remembers the packs that were not worth rewriting.

mod family;
pub(super) mod lots;
mod read;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::atomic::{AtomicU64, Ordering};

use family::{Families, Kin, Sketch};
use lots::{Candidate, WORTHY_PARTS};
use read::{LotReader, Planned};

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::{ChunkKind, PackName};
use crate::base::monitor::{Event, Silent};
use crate::maintain::collect::Context;
use crate::maintain::collect::copier::{self, Moved};
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::mark::{Marked, Use};
use crate::maintain::collect::output::Output;
use crate::pack::grouping::Grouping;
use crate::pack::reader::pack_key;
use crate::repo::open::cache::{cache, cached};
use crate::repo::open::survey::Survey;
use crate::repo::read::ReadError;
use crate::repo::snapshot::Snapshot;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::sys::parallel;

/// The cache file with the packs that have been examined.
const FILE: &str = "regroup-tried";
/// A batch is examined again once 1/N of it is new.
const NEW_PARTS: u64 = 4;
/// The sample is three neighbours of every sixteen packs.
const SAMPLE_PACKS: (usize, usize) = (3, 16);
const TRIAL_BLOCKS: usize = 12;
/// Packs are rewritten if that saves 1/N of their size.
const GAIN_PARTS: u64 = 6;

#[derive(Clone, Copy, Debug)]
pub struct RegroupLimits {
    /// Minimum saving for a batch to be rewritten.
    pub min_gain_bytes: u64,
    /// Most bytes of packs to rewrite in one run.
    pub max_bytes: u64,
}

impl Default for RegroupLimits {
    fn default() -> Self {
        Self { min_gain_bytes: 512 << 10, max_bytes: u64::MAX }
    }
}

#[derive(Debug, Default)]
pub(super) struct Regrouped {
    /// Packs whose needed chunks are all in others now.
    pub emptied: HashSet<PackName>,
    pub written: Vec<PackName>,
    /// Packs that were left out, because they have turned out to be damaged.
    pub damaged: Vec<PackName>,
    /// True if packs may have been stored, even ones that were not published.
    pub has_stored: bool,
}

/// Regroups the packs where that saves space, until `is_late`. Deleting does not depend on it, so a failure is only a
/// warning.
pub(super) fn regroup(
    context: Context<'_>,
    (survey, marked, snapshots): (&Survey, &Marked, &[Snapshot]),
    limits: RegroupLimits,
    is_late: &dyn Fn() -> bool,
) -> Result<Regrouped, CollectError> {
    let (repository, indexed) = (context.repository, &survey.indexed);
    let may_move = |name: &PackName| {
        !indexed.index().is_suspect(name)
            && Key::new(pack_key(name)).is_ok_and(|key| {
                let client = repository.client();
                !client.is_archived_or_renewed(&key)
                    && !client.has_bill(&key, |bill| bill.charges_reads || bill.until > context.clock.now())
            })
    };
    let before: BTreeSet<PackName> = cached(repository, FILE);
    let tried = before.iter().filter(|name| survey.stored.contains_key(name)).copied().collect();
    let reader = LotReader { indexed, interrupt: context.interrupt };
    let mut regrouper =
        Regrouper { context, survey, marked, reader, limits, tried, done: Regrouped::default() };
    for lot in lots::find(marked, snapshots, may_move)?.into_iter().take_while(|_| !is_late()) {
        match regrouper.take_intact(lot) {
            Ok(()) => {}
            Err(_) if context.interrupt.is_set() => return Err(CollectError::Interrupted),
            // Another collector has deleted it.
            Err(CollectError::Repack(ReadError::Fetch { source: StoreError::NotFound { .. }, .. })) => break,
            Err(CollectError::Repack(error)) if error.kind() == ErrorKind::Damage => {
                repository.listener().warn(&format!(
                    "some old versions were not regrouped: {}; run `lifeboat check --read-data`",
                    chain(&error)
                ))
            }
            Err(error) => {
                repository.listener().warn(&format!("old versions were not regrouped: {}", chain(&error)));
                break;
            }
        }
    }
    if regrouper.tried != before {
        cache(repository, FILE, &regrouper.tried);
    }
    Ok(regrouper.done)
}

/// A needed chunk in a batch.
#[derive(Clone, Copy)]
struct Member {
    chunk: Moved,
    /// `None` if it keeps its order.
    kin: Option<Kin>,
    age: usize,
    /// A pack outside the batch has it too, as after a run that was killed.
    is_spare: bool,
}

struct Regrouper<'a> {
    context: Context<'a>,
    survey: &'a Survey,
    marked: &'a Marked,
    reader: LotReader<'a>,
    limits: RegroupLimits,
    tried: BTreeSet<PackName>,
    done: Regrouped,
}

impl Regrouper<'_> {
    fn take_intact(&mut self, mut lot: Vec<Candidate>) -> Result<(), CollectError> {
        loop {
            match self.take(lot.clone()) {
                Err(CollectError::Repack(
                    error @ (ReadError::Pack { pack, .. } | ReadError::Mismatch { pack, .. }),
                )) if error.kind() == ErrorKind::Damage && lot.iter().any(|one| one.pack.name == pack) => {
                    self.examine(pack)?;
                    lot.retain(|one| one.pack.name != pack);
                }
                taken => return taken,
            }
        }
    }

    /// Reads the needed chunks of `pack` as a restore would, which records its damaged blocks.
    fn examine(&mut self, pack: PackName) -> Result<(), CollectError> {
        let mut chunks: Vec<Moved> = Vec::new();
        self.marked
            .for_each_needed(&mut |id, place| chunks.extend((place.pack == pack).then_some((*id, *place))))?;
        chunks.sort_unstable_by_key(|(_, place)| (place.block_offset, place.offset));
        for block in chunks.chunk_by(|(_, one), (_, next)| one.block_offset == next.block_offset) {
            // One failed read marks the whole block as damaged.
            let _ = block.iter().try_for_each(|(id, place)| self.survey.indexed.read_at(id, place).map(drop));
        }
        self.done.damaged.push(pack);
        Ok(())
    }

    fn take(&mut self, mut lot: Vec<Candidate>) -> Result<(), CollectError> {
        if !self.is_due(&lot) {
            return Ok(());
        }
        let (client, now) = (self.context.repository.client(), self.context.clock.now());
        let is_free = |one: &Candidate| {
            Key::new(pack_key(&one.pack.name)).is_ok_and(|key| !client.is_locked(&key, now))
                && self.reader.has_newest_key(&one.pack)
        };
        lot = parallel::map(client.at_once(lot.len()), &lot, |one| is_free(one).then_some(*one))
            .into_iter()
            .flatten()
            .collect();
        let (count, mut room) = (lot.len(), self.limits.max_bytes);
        lot.retain(|one| room.checked_sub(one.pack.sealed_len).map(|left| room = left).is_some());
        if !self.is_due(&lot) {
            return Ok(());
        }
        self.context.monitor.event(Event::Stage("regrouping old versions"));
        if self.has_versions(&lot)? {
            let (packs, members) = self.worthy(&lot)?;
            self.rewrite(&packs, members)?;
        }
        // If the size limit excluded packs, they may hold the similar chunks, so try the batch again later.
        if lot.len() == count {
            self.tried
                .extend(lot.iter().map(|one| one.pack.name).filter(|name| !self.done.emptied.contains(name)));
        }
        Ok(())
    }

    fn is_due(&self, lot: &[Candidate]) -> bool {
        let is_new = |one: &&Candidate| {
            Grouping::of(&one.pack.name) == Grouping::Plain && !self.tried.contains(&one.pack.name)
        };
        let new_bytes: u64 = lot.iter().filter(is_new).map(|one| one.history_bytes).sum();
        new_bytes > self.limits.min_gain_bytes
            && new_bytes * NEW_PARTS >= lot.iter().map(|one| one.history_bytes).sum()
    }

    /// Whether a sample of `lot` has packs that are worth rewriting.
    fn has_versions(&self, lot: &[Candidate]) -> Result<bool, CollectError> {
        let (few, many) = SAMPLE_PACKS;
        if lot.len() <= 2 * few {
            return Ok(true);
        }
        for stretch in lot.chunks(many) {
            // The largest packs have most to gain.
            let bytes = |packs: &&[Candidate]| packs.iter().map(|one| one.history_bytes).sum::<u64>();
            if !self.worthy(stretch.windows(few).max_by_key(bytes).unwrap_or(stretch))?.0.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Reads `lot`. Returns the packs with enough chunks that have similar ones elsewhere, and their chunks sorted by
    /// cluster.
    fn worthy(&self, lot: &[Candidate]) -> Result<(Vec<Candidate>, Vec<Member>), CollectError> {
        let mut members = self.members(lot)?;
        members.sort_by_key(|one| (one.kin, one.age));
        leave_united(&mut members);
        let mut related: HashMap<PackName, u64> = HashMap::new();
        for Member { chunk: (_, place), .. } in members.iter().filter(|one| one.kin.is_some() || one.is_spare)
        {
            *related.entry(place.pack).or_default() += place.stored_share();
        }
        let is_worthy = |one: &&Candidate| {
            related.get(&one.pack.name).is_some_and(|bytes| bytes * WORTHY_PARTS >= one.needed_bytes)
        };
        let packs: Vec<Candidate> = lot.iter().filter(is_worthy).copied().collect();
        let (names, mut seen): (HashSet<PackName>, _) =
            (packs.iter().map(|one| one.pack.name).collect(), HashSet::new());
        members.retain(|one| names.contains(&one.chunk.1.pack) && !one.is_spare && seen.insert(one.chunk.0));
        Ok((packs, members))
    }

    fn members(&self, lot: &[Candidate]) -> Result<Vec<Member>, CollectError> {
        let going = lot.iter().map(|one| &one.pack.name).chain(&self.done.emptied).copied().collect();
        let threads = self.context.repository.client().at_once(lot.len());
        let listed = parallel::try_map(threads, lot, |one| self.reader.chunks_of(&one.pack))
            .map_err(CollectError::Repack)?;
        let (mut members, mut history) = (Vec::new(), Vec::new());
        for (Candidate { age, .. }, chunks) in lot.iter().zip(listed) {
            for chunk in chunks {
                let Some(used) = self.marked.use_of(&chunk.0, &chunk.1)? else { continue };
                let is_spare = used == Use::History
                    && self.marked.is_elsewhere(&chunk.0, &self.survey.stored, &going)?;
                let member = Member { chunk, kin: None, age: *age, is_spare };
                if used == Use::History && !is_spare { history.push(member) } else { members.push(member) }
            }
        }
        let (sketches, mut families) =
            (self.reader.map(history.iter().map(|one| one.chunk.1), Sketch::of)?, Families::default());
        members.extend(
            history
                .into_iter()
                .zip(sketches)
                .map(|(one, sketch)| Member { kin: Some(families.add(&sketch)), ..one }),
        );
        Ok(members)
    }

    /// Copies `members`, which are all that is needed of `packs`, if a trial shows that it pays.
    fn rewrite(&mut self, packs: &[Candidate], members: Vec<Member>) -> Result<(), CollectError> {
        let (grouped, others): (Vec<Member>, Vec<Member>) =
            members.into_iter().partition(|one| one.kin.is_some());
        let blocks = family::blocks(grouped.chunk_by(is_same_family), |one| one.chunk.1.len as usize);
        let chunks = |members: Vec<Member>| members.iter().map(|one| one.chunk).collect::<Vec<Moved>>();
        let blocks: Vec<Planned> =
            blocks.into_iter().map(|(grouping, block)| (grouping, chunks(block))).collect();
        let mut others = chunks(others);
        let before: u64 = packs.iter().map(|one| one.needed_bytes).sum();
        let after = stored_bytes(&others) + self.foresee(&blocks)?;
        let gain = before.saturating_sub(after);
        if gain <= self.limits.min_gain_bytes.max(before / GAIN_PARTS) {
            return Ok(());
        }
        if let Some(location) = self.context.repository.client().too_full_for(after + after / 2) {
            return Err(CollectError::Cramped { location });
        }
        self.done.has_stored = true;
        let (output, Context { monitor, interrupt, .. }) = (Output::reading_back(self.survey), self.context);
        monitor.event(Event::Total { files: grouped.len() as u64, bytes: 0 });
        self.reader.compress(&blocks, &|grouping, frame, rows| {
            monitor.event(Event::Advance {
                files: rows.len() as u64,
                bytes: rows.iter().map(|(_, len)| u64::from(*len)).sum(),
            });
            output.push((ChunkKind::Data, grouping), frame, rows)
        })?;
        others.sort_unstable_by_key(|(_, place)| (place.pack, place.block_offset, place.offset));
        copier::copy_to(&output, &self.survey.indexed, &others, &Silent, interrupt, &|| false)?;
        let written = output.finish()?;
        self.tried.extend(&written);
        self.done.written.extend(written);
        self.done.emptied.extend(packs.iter().map(|one| one.pack.name));
        self.limits.max_bytes -= packs.iter().map(|one| one.pack.sealed_len).sum::<u64>();
        Ok(())
    }

    /// Estimates the stored size of `blocks`.
    fn foresee(&self, blocks: &[Planned]) -> Result<u64, CollectError> {
        let trial: Vec<Planned> = blocks.iter().step_by(blocks.len() / TRIAL_BLOCKS + 1).cloned().collect();
        let after = AtomicU64::new(0);
        self.reader.compress(&trial, &|_, frame, _| {
            after.fetch_add(frame.len() as u64, Ordering::Relaxed);
            Ok(())
        })?;
        let before =
            |blocks: &[Planned]| blocks.iter().map(|(_, chunks)| stored_bytes(chunks)).sum::<u64>() as f64;
        Ok((before(blocks) * after.into_inner() as f64 / before(&trial).max(1.0)) as u64)
    }
}

fn stored_bytes(chunks: &[Moved]) -> u64 {
    chunks.iter().map(|(_, place)| place.stored_share()).sum()
}

fn is_same_family(one: &Member, next: &Member) -> bool {
    one.kin.map(|kin| kin.family) == next.kin.map(|kin| kin.family)
}

/// Drops the clusters whose chunks are already in one block.
fn leave_united(members: &mut [Member]) {
    let block = |one: &Member| (one.chunk.1.pack, one.chunk.1.block_offset);
    for family in members.chunk_by_mut(is_same_family) {
        if family.iter().all(|one| block(one) == block(&family[0])) {
            family.iter_mut().for_each(|one| one.kin = None);
        }
    }
}
