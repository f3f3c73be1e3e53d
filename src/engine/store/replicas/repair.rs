//! Reads individual copies, and replaces bad ones with a copy known to be good.
//!
//! This module cannot verify a copy: the layers above check encryption, ids and signatures. They request the copies one
//! by one and report which is good.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use tokio::task::JoinSet;

use crate::base::error_kind::chain;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::replicas::ReplicaSet;
use crate::store::replicas::breaker::BreakerState;
use crate::store::replicas::gather::gather;
use crate::store::replicas::queue::MissedOperation;
use crate::store::replicas::read::TYPICAL_BYTES;
use crate::store::replicas::replica::{Replica, is_definite_response};

/// Time limits assume no more bytes than this, even if the caller accepts larger objects.
const LARGE_BYTES: u64 = 64 << 20;

/// The shortest wait for the other copies once there is a good one.
const GRACE: Duration = Duration::from_millis(500);

impl ReplicaSet {
    /// The copy of `key` on replica `at`; an error if that replica is unavailable.
    pub async fn read_copy(&self, at: usize, key: &ObjectKey, max_bytes: u64) -> Result<Bytes, StoreError> {
        let member = &self.members[at];
        if member.queue.has_pending_delete(key) {
            return Err(StoreError::NotFound { location: member.spec.url.clone(), key: key.to_string() });
        }
        if member.state() == BreakerState::Open && !member.is_avoided_for_damage() {
            return Err(member.excluded_error());
        }
        member.get(key, max_bytes, member.read_limit(max_bytes.min(LARGE_BYTES))).await
    }

    /// The copies of `key` on all replicas, requested at once. Once `is_enough` accepts a copy, the other
    /// replicas only get their usual time to answer; `None` stands for those that have not answered by then.
    pub(crate) async fn read_copies(
        self: &Arc<Self>,
        key: &ObjectKey,
        max_bytes: u64,
        mut is_enough: Option<&mut dyn FnMut(&Bytes) -> bool>,
    ) -> Vec<Option<Result<Bytes, StoreError>>> {
        let bytes = max_bytes.min(TYPICAL_BYTES);
        let late = |at: usize| self.late_after(at, bytes);
        let mut work = JoinSet::new();
        for at in 0..self.members.len() {
            let (set, key) = (Arc::clone(self), key.clone());
            // With `is_enough`, briefly try replicas with open breakers too: one may have the only good copy.
            let short_limit =
                is_enough.as_ref().map(|_| self.members[at].failover_read_limit(bytes, late(at)));
            work.spawn(async move {
                let copy = match short_limit {
                    Some(limit) if !set.members[at].queue.has_pending_delete(&key) => {
                        set.members[at].get(&key, max_bytes, limit).await
                    }
                    _ => set.read_copy(at, &key, max_bytes).await,
                };
                (at, copy)
            });
        }
        let usual = (0..self.members.len()).filter_map(late).max();
        let mut found: Vec<Option<Result<Bytes, StoreError>>> = self.members.iter().map(|_| None).collect();
        gather(work, usual.unwrap_or_default().max(GRACE), |at, answer| {
            let is_it = answer.as_ref().is_ok_and(|body| is_enough.as_mut().is_some_and(|is| is(body)));
            found[at] = Some(answer);
            is_it
        })
        .await;
        found
    }

    /// Records that a copy could not be checked during a repair because its replica did not answer. The copy
    /// is checked when the replica's queue is drained.
    pub(crate) fn queue_unchecked(&self, at: usize, key: &ObjectKey) {
        self.record_missed(&self.members[at], key, MissedOperation::Put);
        let name = &self.members[at].spec.name;
        self.warn(format!("the copy of {key} in replica {name} could not be read: queued for repair"));
    }

    /// Replaces the copy of `key` on replica `at` with `good`, which the caller has verified. Returns whether
    /// a write was needed. A failed repair is queued.
    pub(crate) async fn replace(&self, at: usize, key: &ObjectKey, good: Bytes) -> Result<bool, StoreError> {
        let member = &self.members[at];
        let result = replace_at(member, key, good).await;
        let copy = format!("the bad or missing copy of {key} in replica {}", member.spec.name);
        match &result {
            Ok(true) => {
                member.repaired.fetch_add(1, Ordering::Relaxed);
                self.warn(format!("{copy} was replaced"));
                self.record_caught_up(member, key);
            }
            Ok(false) => self.record_caught_up(member, key),
            Err(error) => {
                self.warn(format!("{copy} cannot be replaced: {}", chain(error)));
                self.record_missed(member, key, MissedOperation::Put);
            }
        }
        result
    }
}

async fn replace_at(member: &Replica, key: &ObjectKey, good: Bytes) -> Result<bool, StoreError> {
    let room = (good.len() as u64).saturating_mul(2).max(1 << 20);
    match member.get(key, room, member.read_limit(room.min(LARGE_BYTES))).await {
        Ok(body) if body == good => Ok(false),
        Err(error) if !is_definite_response(&error) && !error.is_unreadable() => Err(error),
        _ => member.write(key, good, true).await.map(|()| true),
    }
}
