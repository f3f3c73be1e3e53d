//! Records damaged locations in the store, and determines which chunks are lost.
//!
//! A chunk may be in several packs, and is lost only if every copy is damaged. If there is damage, lost
//! chunks are found in two passes over the index, so that memory use grows with the damage and not with the
//! repository.

use std::collections::{HashMap, HashSet};

use crate::base::ids::{ChunkId, PackName};
use crate::index::cache::Index;
use crate::index::rows::Location;
use crate::maintain::check::report::FindingId;
use crate::repo::damage::{BadPack, KnownDamage};

/// Damaged locations, with the finding for each.
#[derive(Debug, Default)]
pub struct Damage {
    packs: HashMap<PackName, FindingId>,
    blocks: HashMap<(PackName, u32), FindingId>,
    chunks: HashMap<(PackName, ChunkId), FindingId>,
    read: HashSet<PackName>,
    flawed: HashSet<PackName>,
}

/// Chunks without an intact copy.
#[derive(Debug, Default)]
pub struct LostChunks(HashMap<ChunkId, FindingId>);

impl Damage {
    /// Records that nothing in `pack` can be read.
    pub fn pack(&mut self, pack: PackName, finding: FindingId) {
        self.packs.insert(pack, finding);
    }

    /// Records that the block at `offset` of `pack` cannot be read.
    pub fn block(&mut self, pack: PackName, offset: u32, finding: FindingId) {
        self.blocks.insert((pack, offset), finding);
    }

    /// Records that `pack` has other data in place of `chunk`.
    pub fn chunk(&mut self, pack: PackName, chunk: ChunkId, finding: FindingId) {
        self.chunks.insert((pack, chunk), finding);
    }

    pub fn was_read(&mut self, pack: PackName) {
        self.read.insert(pack);
    }

    /// Records that some part of `pack` is damaged.
    pub fn note_flawed(&mut self, pack: PackName) {
        self.flawed.insert(pack);
    }

    /// Adopts the results of an earlier check for a pack that this one has not read.
    pub fn recall(&mut self, pack: PackName, bad: &BadPack, finding: FindingId) {
        if bad.is_lost {
            self.pack(pack, finding);
        }
        bad.blocks.iter().for_each(|offset| self.block(pack, *offset, finding));
        bad.chunks.iter().for_each(|chunk| self.chunk(pack, *chunk, finding));
    }

    pub fn has_read(&self, pack: &PackName) -> bool {
        self.read.contains(pack)
    }

    /// Merges this check's results with the damage known `before`. `stored` lists the existing packs.
    pub fn known(&self, before: &KnownDamage, stored: &HashMap<PackName, u64>) -> KnownDamage {
        let mut known = before.clone();
        known.packs.retain(|pack, _| stored.contains_key(pack) && !self.read.contains(pack));
        for pack in &self.flawed {
            let bad = known.packs.entry(*pack).or_default();
            bad.is_lost |= self.packs.contains_key(pack);
            bad.blocks.extend(self.blocks.keys().filter(|(of, _)| of == pack).map(|(_, offset)| *offset));
            bad.chunks.extend(self.chunks.keys().filter(|(of, _)| of == pack).map(|(_, chunk)| *chunk));
        }
        known
    }

    /// The finding about `pack`, if it is damaged as a whole.
    pub fn of_pack(&self, pack: &PackName) -> Option<FindingId> {
        self.packs.get(pack).copied()
    }

    pub fn is_empty(&self) -> bool {
        self.packs.is_empty() && self.blocks.is_empty() && self.chunks.is_empty()
    }

    fn of(&self, id: &ChunkId, place: &Location) -> Option<FindingId> {
        let by_pack = self.packs.get(&place.pack);
        let by_block = || self.blocks.get(&(place.pack, place.block_offset));
        by_pack.or_else(by_block).or_else(|| self.chunks.get(&(place.pack, *id))).copied()
    }

    /// The chunks of `index` that are lost to this damage. If several findings affect a chunk, one that is
    /// not `accepted` takes precedence, so that the loss is reported as new.
    pub fn lost_chunks(&self, index: &Index, accepted: &HashSet<FindingId>) -> LostChunks {
        let mut lost: HashMap<ChunkId, FindingId> = HashMap::new();
        if self.is_empty() {
            return LostChunks(lost);
        }
        index.for_each(|id, place| {
            if let Some(finding) = self.of(id, place) {
                let cause = lost.entry(*id).or_insert(finding);
                if accepted.contains(cause) {
                    *cause = finding;
                }
            }
        });
        let mut found: HashSet<ChunkId> = HashSet::new();
        index.for_each(|id, place| {
            if lost.contains_key(id) && self.of(id, place).is_none() {
                found.insert(*id);
            }
        });
        lost.retain(|id, _| !found.contains(id));
        LostChunks(lost)
    }
}

impl LostChunks {
    /// The finding that explains the loss of `id`, if it is lost.
    pub fn get(&self, id: &ChunkId) -> Option<FindingId> {
        self.0.get(id).copied()
    }
}
