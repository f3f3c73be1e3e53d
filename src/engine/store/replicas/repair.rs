//! Reads individual copies, and replaces bad ones with a copy known to be good.
//!
//! This module cannot verify a copy: the layers above check encryption, ids and signatures. They request the copies one
//! by one and report which is good.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;

use crate::base::error_kind::chain;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::replicas::ReplicaSet;
use crate::store::replicas::breaker::BreakerState;
use crate::store::replicas::gather::gather;
use crate::store::replicas::queue::MissedOperation;
use crate::store::replicas::read::TYPICAL_OBJECT_BYTES;
use crate::store::replicas::replica::{Replica, is_definite_response};

/// Time limits assume no more bytes than this, even if the caller accepts larger objects.
const TIMEOUT_SIZE_MAX_BYTES: u64 = 64 << 20;

/// The shortest wait for the other copies once there is a good one.
const GRACE: Duration = Duration::from_millis(500);

impl ReplicaSet {
    /// The copy of `key` on replica `index`; an error if that replica is unavailable.
    pub async fn read_copy(
        &self,
        index: usize,
        key: &ObjectKey,
        max_bytes: u64,
    ) -> Result<Bytes, StoreError> {
        let member = &self.members[index];
        if member.queue.has_pending_delete(key) {
            return Err(self.not_found(key));
        }
        if member.state() == BreakerState::Open && !member.is_avoided_for_damage() {
            return Err(member.excluded_error());
        }
        member.get(key, max_bytes, member.read_timeout(max_bytes.min(TIMEOUT_SIZE_MAX_BYTES))).await
    }

    /// The copies of `key` on all replicas, requested at once. Once `accept_early` accepts a copy, the other
    /// replicas only get their usual time to answer; `None` stands for those that have not answered by then.
    pub(crate) async fn read_copies(
        self: &Arc<Self>,
        key: &ObjectKey,
        max_bytes: u64,
        mut accept_early: Option<&mut dyn FnMut(&Bytes) -> bool>,
    ) -> Vec<Option<Result<Bytes, StoreError>>> {
        let bytes = max_bytes.min(TYPICAL_OBJECT_BYTES);
        let threshold_of = |at: usize| self.hedge_threshold(at, bytes);
        let request = |(index, member): (usize, &Arc<Replica>)| {
            // With `accept_early`, briefly try replicas with open breakers too: one may have the only good copy.
            let is_brief = accept_early.is_some() && !member.queue.has_pending_delete(key);
            let timeout = member.failover_read_timeout(bytes, threshold_of(index));
            let (set, key) = (Arc::clone(self), key.clone());
            Some(async move {
                let member = &set.members[index];
                if is_brief {
                    member.get(&key, max_bytes, timeout).await
                } else {
                    set.read_copy(index, &key, max_bytes).await
                }
            })
        };
        let requests = self.members.iter().enumerate().map(request).collect();
        let grace = (0..self.members.len()).filter_map(threshold_of).fold(GRACE, Duration::max);
        gather(requests, grace, |all| {
            accept_early.as_mut().is_some_and(|is_good| all.iter().flatten().flatten().any(is_good))
        })
        .await
    }

    /// Every replica's copy, if it can be read.
    pub(crate) async fn readable_copies(&self, key: &ObjectKey, max_bytes: u64) -> Vec<Option<Bytes>> {
        let mut copies = Vec::new();
        for index in 0..self.members.len() {
            copies.push(self.read_copy(index, key, max_bytes).await.ok());
        }
        copies
    }

    /// Records that a copy could not be checked during a repair because its replica did not answer. The copy
    /// is checked when the replica's queue is drained.
    pub(crate) fn queue_unchecked(&self, index: usize, key: &ObjectKey) {
        self.record_missed(&self.members[index], key, MissedOperation::Put);
        let name = &self.members[index].spec.name;
        self.warn(format!("the copy of {key} in replica {name} could not be read: queued for repair"));
    }

    /// Replaces the copy of `key` on replica `index` with `valid_body`, which the caller has verified. Returns whether
    /// a write was needed. A failed repair is queued.
    pub(crate) async fn replace_copy(
        &self,
        index: usize,
        key: &ObjectKey,
        valid_body: Bytes,
    ) -> Result<bool, StoreError> {
        let member = &self.members[index];
        let result = replace_if_different(member, key, valid_body).await;
        let description = format!("the bad or missing copy of {key} in replica {}", member.spec.name);
        match &result {
            Ok(true) => {
                member.repaired_count.fetch_add(1, Ordering::Relaxed);
                self.warn(format!("{description} was replaced"));
                self.record_caught_up(member, key);
            }
            Ok(false) => self.record_caught_up(member, key),
            Err(error) => {
                self.warn(format!("{description} cannot be replaced: {}", chain(error)));
                self.record_missed(member, key, MissedOperation::Put);
            }
        }
        result
    }
}

async fn replace_if_different(
    member: &Replica,
    key: &ObjectKey,
    valid_body: Bytes,
) -> Result<bool, StoreError> {
    let max_bytes = (valid_body.len() as u64).saturating_mul(2).max(1 << 20);
    match member.get(key, max_bytes, member.read_timeout(max_bytes.min(TIMEOUT_SIZE_MAX_BYTES))).await {
        Ok(body) if body == valid_body => Ok(false),
        Err(error) if !is_definite_response(&error) && !error.is_unreadable() => Err(error),
        _ => member.write(key, valid_body, true).await.map(|()| true),
    }
}
