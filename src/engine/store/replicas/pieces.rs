//! One large read from several replicas at once.
//!
//! A whole pack arrives only as fast as one replica sends it. Until speeds are measured, packs are spread
//! evenly, so the slowest replica holds up the run. Large ranges are therefore read in pieces, each from the
//! replica expected to deliver it first. The number of pieces in flight is limited, so most are assigned
//! after speeds are known, and each replica's share is proportional to its speed.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::base::buffer_pool;
use crate::base::limits;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::replicas::ReplicaSet;
use crate::store::replicas::breaker::BreakerState;

/// The size of a piece: large enough that an additional request hardly matters.
pub(crate) const PIECE_BYTES: u64 = 4 << 20;
/// Maximum pieces in flight, per replica in the set.
pub(crate) const PIECES_PER_REPLICA: usize = 4;

impl ReplicaSet {
    /// Whether the range is large enough, and there are replicas to share it.
    pub(super) fn should_split(&self, range: &Range<u64>) -> bool {
        // No object is larger than a pack, so memory for a longer range is never allocated.
        let bytes = range.end.saturating_sub(range.start);
        let is_large = (2 * PIECE_BYTES..=limits::PACK_MAX_BYTES).contains(&bytes);
        let usable =
            self.members.iter().filter(|one| one.spec.weight > 0 && one.state() == BreakerState::Closed);
        is_large && usable.count() > 1
    }

    /// Reads exactly `range` in pieces, stopping at the first failure.
    pub(super) async fn get_in_pieces(
        self: &Arc<Self>,
        key: &ObjectKey,
        range: Range<u64>,
    ) -> Result<Bytes, StoreError> {
        let mut pieces = JoinSet::new();
        for start in range.clone().step_by(PIECE_BYTES as usize) {
            let (set, key) = (Arc::clone(self), key.clone());
            let piece = start..range.end.min(start + PIECE_BYTES);
            pieces.spawn(async move {
                let permits = || Semaphore::new(set.members.len() * PIECES_PER_REPLICA);
                // Fails only for a closed semaphore, and this one is never closed.
                let _permit = set.piece_permits.get_or_init(permits).acquire().await;
                (start, set.get_piece(&key, piece).await)
            });
        }
        // The range is no longer than a pack, so it fits in a `usize`.
        let length = (range.end - range.start) as usize;
        let mut body = buffer_pool::take(length);
        body.resize(length, 0);
        while let Some(piece) = pieces.join_next().await {
            // Tasks are cancelled only with the whole set, so an error is a panic, which means a bug.
            let (start, bytes) = piece.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
            let (offset, bytes) = ((start - range.start) as usize, bytes?);
            body[offset..offset + bytes.len()].copy_from_slice(&bytes);
        }
        Ok(buffer_pool::into_bytes(body))
    }
}
