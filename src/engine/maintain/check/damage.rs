//! Records damaged locations in the store, and determines which chunks are lost.
//!
//! A chunk may be in several packs, and is lost only if every copy is damaged. If there is damage, lost chunks are
//! found in two passes over the index, so that memory use grows with the damage and not with the repository. Chunks
//! that a restore can still salvage from a damaged location are not lost.

use std::collections::{HashMap, HashSet};

use crate::base::ids::{ChunkId, PackName};
use crate::index::rows::ChunkLocation;
use crate::maintain::check::CheckContext;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::report::FindingId;
use crate::repo::objects::copies::has_replicas;
use crate::repo::read::damage::{BadPack, KnownDamage};
use crate::repo::read::{IndexedRepository, pack_row};

/// Damaged locations, with the finding for each.
#[derive(Debug, Default)]
pub(crate) struct DamageMap {
    packs: HashMap<PackName, FindingId>,
    blocks: HashMap<(PackName, u32), FindingId>,
    chunks: HashMap<(PackName, ChunkId), FindingId>,
    read_packs: HashSet<PackName>,
    damaged_packs: HashSet<PackName>,
}

/// Chunks that are stored only in damaged locations.
#[derive(Debug, Default)]
pub(crate) struct LostChunks {
    lost: HashMap<ChunkId, FindingId>,
    /// Chunks that are still readable and match their ids.
    salvaged: HashMap<ChunkId, FindingId>,
}

impl DamageMap {
    /// Records that nothing in `pack` can be read.
    pub(crate) fn add_pack(&mut self, pack: PackName, finding: FindingId) {
        self.packs.insert(pack, finding);
    }

    /// Records that the block at `offset` of `pack` cannot be read.
    pub(crate) fn add_block(&mut self, pack: PackName, offset: u32, finding: FindingId) {
        self.blocks.insert((pack, offset), finding);
    }

    /// Records that `pack` has other data in place of `chunk`.
    pub(crate) fn add_chunk(&mut self, pack: PackName, chunk: ChunkId, finding: FindingId) {
        self.chunks.insert((pack, chunk), finding);
    }

    pub(crate) fn mark_read(&mut self, pack: PackName) {
        self.read_packs.insert(pack);
    }

    /// Records that some part of `pack` is damaged.
    pub(crate) fn mark_damaged(&mut self, pack: PackName) {
        self.damaged_packs.insert(pack);
    }

    /// Adopts the results of an earlier check for a pack that this one has not read.
    pub(crate) fn add_known(&mut self, pack: PackName, bad: &BadPack, finding: FindingId) {
        if bad.is_lost {
            self.add_pack(pack, finding);
        }
        bad.blocks.iter().for_each(|offset| self.add_block(pack, *offset, finding));
        bad.chunks.iter().for_each(|chunk| self.add_chunk(pack, *chunk, finding));
    }

    pub(crate) fn has_read(&self, pack: &PackName) -> bool {
        self.read_packs.contains(pack)
    }

    /// Merges this check's results with the damage known `previous`. `stored_packs` lists the existing packs.
    pub(crate) fn merge_known(
        &self,
        previous: &KnownDamage,
        stored_packs: &HashMap<PackName, u64>,
    ) -> KnownDamage {
        let mut known = previous.clone();
        known.packs.retain(|pack, _| stored_packs.contains_key(pack) && !self.read_packs.contains(pack));
        for pack in &self.damaged_packs {
            let bad = known.packs.entry(*pack).or_default();
            bad.is_lost |= self.packs.contains_key(pack);
            bad.blocks.extend(self.blocks.keys().filter(|(of, _)| of == pack).map(|(_, offset)| *offset));
            bad.chunks.extend(self.chunks.keys().filter(|(of, _)| of == pack).map(|(_, chunk)| *chunk));
        }
        known
    }

    /// The finding about `pack`, if it is damaged as a whole.
    pub(crate) fn pack_finding(&self, pack: &PackName) -> Option<FindingId> {
        self.packs.get(pack).copied()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.packs.is_empty() && self.blocks.is_empty() && self.chunks.is_empty()
    }

    fn chunk_finding(&self, id: &ChunkId, location: &ChunkLocation) -> Option<FindingId> {
        let by_pack = self.packs.get(&location.pack);
        let by_block = || self.blocks.get(&(location.pack, location.block_offset));
        by_pack.or_else(by_block).or_else(|| self.chunks.get(&(location.pack, *id))).copied()
    }

    /// The chunks of the index that are lost to this damage. If several findings affect a chunk, one that is
    /// not `accepted` takes precedence, so that the loss is reported as new.
    pub(crate) fn lost_chunks(
        &self,
        context: &CheckContext<'_>,
        accepted: &HashSet<FindingId>,
    ) -> Result<LostChunks, CheckError> {
        let (index, mut locations) = (context.repository.index(), Vec::new());
        let mut lost: HashMap<ChunkId, FindingId> = HashMap::new();
        if self.is_empty() {
            return Ok(LostChunks::default());
        }
        index.for_each(|id, location| {
            if let Some(finding) = self.chunk_finding(id, location) {
                locations.push((*id, *location, finding));
                let cause = lost.entry(*id).or_insert(finding);
                if accepted.contains(cause) {
                    *cause = finding;
                }
            }
        });
        let mut intact_elsewhere: HashSet<ChunkId> = HashSet::new();
        index.for_each(|id, location| {
            if lost.contains_key(id) && self.chunk_finding(id, location).is_none() {
                intact_elsewhere.insert(*id);
            }
        });
        lost.retain(|id, _| !intact_elsewhere.contains(id));
        // In storage order, so that each block is salvaged once.
        locations
            .sort_unstable_by_key(|(_, location, _)| (location.pack, location.block_offset, location.offset));
        let mut salvaged = HashMap::new();
        for pack_chunks in locations.chunk_by(|(_, one, _), (_, next, _)| one.pack == next.pack) {
            let is_wanted = pack_chunks.iter().any(|(id, ..)| lost.contains_key(id));
            if !is_wanted || !may_be_readable(context.repository, &pack_chunks[0].1) {
                continue;
            }
            for (id, location, finding) in pack_chunks {
                context.check_interrupt()?;
                if lost.contains_key(id) && context.repository.read_chunk(location.kind, id).is_ok() {
                    lost.remove(id);
                    salvaged.insert(*id, *finding);
                }
            }
        }
        Ok(LostChunks { lost, salvaged })
    }
}

/// False if no chunk can be read from the pack of `location`, which saves trying each.
fn may_be_readable(repository: &IndexedRepository, location: &ChunkLocation) -> bool {
    has_replicas(repository.repository().client())
        || repository.pack_reader(&location.pack, location.kind, location.pack_len).is_ok()
        || repository.opens_patched(&pack_row(location))
}

impl LostChunks {
    /// The finding that explains the loss of `id`, if it is lost.
    pub(crate) fn get(&self, id: &ChunkId) -> Option<FindingId> {
        self.lost.get(id).copied()
    }

    /// The finding for the damaged location that `id` must be salvaged from, if there is no intact copy.
    pub(crate) fn salvage_finding(&self, id: &ChunkId) -> Option<FindingId> {
        self.salvaged.get(id).copied()
    }
}
