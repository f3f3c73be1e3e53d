//! Remembers which chunks each of restic's blobs became, so that a blob is read once, however many snapshots
//! have it, and a changed file costs only its changed blobs and their neighbours.
//!
//! Files are cut exactly as a backup would cut them, so that the first backup after an import stores nothing again.
//! Chunks therefore span blobs: after each blob some bytes are left over, the *carry*. A blob's chunks depend only on
//! the carry before it and on whether the file ends, so those form the cache key.

use std::collections::{HashMap, HashSet};

use crate::base::ids::ChunkId;
use crate::remake::import::restic::node::FileBlob;

pub(crate) type CutKey = [u8; 16];

#[derive(Default)]
pub(crate) struct CutCache {
    /// Where the chunks begin in `ids`, their number, and the length of the carry after them.
    cuts: HashMap<CutKey, (usize, u32, u32)>,
    ids: Vec<ChunkId>,
}

/// The last of `pieces` that together hold a carry of `len` bytes.
pub(crate) fn carry_pieces(pieces: &[FileBlob], len: usize) -> &[FileBlob] {
    let (mut from, mut total_len) = (pieces.len(), 0);
    while total_len < len && from > 0 {
        from -= 1;
        total_len += pieces[from].len as usize;
    }
    &pieces[from..]
}

/// The key of the piece `index` of a file, after a carry of `carry_len` bytes.
pub(crate) fn key(pieces: &[FileBlob], index: usize, carry_len: usize) -> CutKey {
    let mut key = [0; 16];
    if carry_len == 0 && index + 1 == pieces.len() {
        // Most files are one blob, whose id is a hash already.
        key.copy_from_slice(&pieces[index].id.0[..16]);
        return key;
    }
    let mut hasher = blake3::Hasher::new();
    hasher.update(&(carry_len as u64).to_le_bytes()).update(&[u8::from(index + 1 == pieces.len())]);
    for piece in carry_pieces(&pieces[..index], carry_len).iter().chain([&pieces[index]]) {
        hasher.update(&piece.id.0);
    }
    key.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
    key
}

impl CutCache {
    /// The chunks, and the length of the carry after them.
    pub(crate) fn get(&self, key: &CutKey) -> Option<(&[ChunkId], usize)> {
        let (start, count, carry_len) = *self.cuts.get(key)?;
        Some((&self.ids[start..start + count as usize], carry_len as usize))
    }

    pub(crate) fn insert(&mut self, key: CutKey, ids: &[ChunkId], carry_len: usize) {
        self.cuts.entry(key).or_insert_with(|| {
            self.ids.extend_from_slice(ids);
            (self.ids.len() - ids.len(), ids.len() as u32, carry_len as u32)
        });
    }

    /// Learns from a file that was imported earlier as `ids` with the lengths `lens`. The chunker cuts as soon
    /// as it has `max_bytes`, so the lengths tell which blob each chunk came with.
    pub(crate) fn learn(&mut self, pieces: &[FileBlob], ids: &[ChunkId], lens: &[u32], max_bytes: usize) {
        let (mut next, mut carry_len) = (0, 0);
        for (at, piece) in pieces.iter().enumerate() {
            let (key, first) = (key(pieces, at, carry_len), next);
            carry_len += piece.len as usize;
            while next < ids.len() && (carry_len >= max_bytes || at + 1 == pieces.len()) {
                let Some(remaining) = carry_len.checked_sub(lens[next] as usize) else { return };
                (carry_len, next) = (remaining, next + 1);
            }
            self.insert(key, &ids[first..next], carry_len);
        }
    }
}

/// Predicts which blobs [`CutCache`] will not know, so that they can be fetched ahead: those that have never followed the
/// blob before them. A wrong guess costs time only.
#[derive(Default)]
pub(crate) struct FetchPredictor(HashSet<u64>);

impl FetchPredictor {
    /// Records the pieces of a file, and returns for each whether it will be needed.
    pub(crate) fn predict(&mut self, pieces: &[FileBlob]) -> Vec<bool> {
        let mut needs = vec![false; pieces.len()];
        let mut previous_hash = 0u64;
        for (at, piece) in pieces.iter().enumerate() {
            let hash = piece.id.0[..8].iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
            if self.0.insert(hash ^ previous_hash.rotate_left(1) ^ u64::from(at + 1 == pieces.len())) {
                // The blob before it has the carry.
                needs[at.saturating_sub(1)..=at].fill(true);
            }
            previous_hash = hash;
        }
        needs
    }
}
