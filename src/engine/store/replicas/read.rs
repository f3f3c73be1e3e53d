//! Reads from the replica that the policy prefers, and from the next if it fails, lacks the object or is
//! late.
//!
//! A replica whose breaker is half-open gets a separate trial request; no read depends on it.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use tokio::task::JoinSet;

use crate::base::limits;
use crate::store::client::check_length;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::breaker::BreakerState;
use crate::store::replicas::queue::MissedOperation;
use crate::store::replicas::replica::Replica;
use crate::store::replicas::{ReplicaSet, policy};
use crate::store::{ObjectMeta, Store};

/// The assumed size of an object whose size is unknown.
pub(super) const TYPICAL_OBJECT_BYTES: u64 = limits::PACK_TARGET_BYTES as u64;
/// Maximum share of reads hedged to a second replica. Kept small in case all replicas are slow.
const HEDGED_PERCENT_MAX: u64 = 3;

/// Whether the replica that was asked last is late.
#[derive(Clone, Copy)]
enum ReplyState {
    OnTime(usize),
    /// The hedging budget did not allow asking another replica.
    Late(usize),
    /// Another replica was asked as well, or none is left.
    Hedged,
}

impl ReplicaSet {
    pub(super) async fn get_anywhere(&self, key: &ObjectKey, max_bytes: u64) -> Result<Bytes, StoreError> {
        let request =
            move |store: Arc<dyn Store>, key| async move { store.get_bounded(&key, max_bytes).await };
        self.read_anywhere(key, TYPICAL_OBJECT_BYTES.min(max_bytes), request).await
    }

    pub(super) async fn get_range_anywhere(
        self: &Arc<Self>,
        key: &ObjectKey,
        range: Range<u64>,
    ) -> Result<Bytes, StoreError> {
        if self.should_split(&range) && self.failed_verifications(key) == 0 {
            self.get_in_pieces(key, range).await
        } else {
            self.get_piece(key, range).await
        }
    }

    pub(super) async fn get_piece(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
        let Range { start, end } = range;
        // A response of the wrong length counts as a failure, so that another replica is asked.
        let request = move |store: Arc<dyn Store>, key| async move {
            check_length(store.get_range(&key, start..end).await?, &*store, &key, start..end)
        };
        self.read_anywhere(key, end.saturating_sub(start), request).await
    }

    pub(super) async fn stat_anywhere(&self, key: &ObjectKey) -> Result<ObjectMeta, StoreError> {
        self.read_anywhere(key, 0, |store, key| async move { store.stat(&key).await }).await
    }

    async fn read_anywhere<T: Send + 'static, F: Future<Output = Result<T, StoreError>> + Send + 'static>(
        &self,
        key: &ObjectKey,
        bytes: u64,
        request: impl Fn(Arc<dyn Store>, ObjectKey) -> F + Copy + Send + Sync + 'static,
    ) -> Result<T, StoreError> {
        self.probe_half_open(key);
        let ask_next = |remaining: &mut Vec<usize>, attempts: &mut JoinSet<_>| {
            let Some(index) = remaining.pop() else { return ReplyState::Hedged };
            let (member, key) = (Arc::clone(&self.members[index]), key.clone());
            let is_last = remaining.iter().all(|at| self.members[*at].state() == BreakerState::Open);
            let brief = member.failover_read_timeout(bytes, self.hedge_threshold(index, bytes));
            let timeout = if is_last { member.read_timeout(bytes) } else { brief };
            attempts.spawn(async move {
                (index, member.request(timeout, Some(bytes), |store| request(store, key)).await)
            });
            if remaining.is_empty() { ReplyState::Hedged } else { ReplyState::OnTime(index) }
        };
        let (mut remaining, mut attempts) = (self.read_order(key, bytes), JoinSet::new());
        let (mut reply, mut missing_on, mut failure) =
            (ask_next(&mut remaining, &mut attempts), Vec::new(), None);
        loop {
            let delay = self.hedge_delay(reply, bytes);
            let wait = delay.unwrap_or(self.options.timeouts.read_timeout / 10);
            match (tokio::time::timeout(wait, attempts.join_next()).await, reply) {
                // Without a measurement, just recompute the wait: there may be one by now.
                (Err(_), _) if delay.is_none() => continue,
                (Err(_), ReplyState::OnTime(index)) if !self.spend_hedge() => {
                    reply = ReplyState::Late(index);
                    continue;
                }
                (Err(_), _) => {
                    (_, reply) = (ask_next(&mut remaining, &mut attempts), ReplyState::Hedged);
                    continue;
                }
                (Ok(Some(Ok((_, Ok(found))))), _) => {
                    return Ok(found).inspect(|_| self.queue_missing(key, &missing_on));
                }
                (Ok(Some(Ok((index, Err(StoreError::NotFound { .. }))))), _) => missing_on.push(index),
                (Ok(Some(Ok((index, Err(error))))), _) => {
                    if matches!(error, StoreError::Cold { .. }) {
                        self.members[index].set_warm(key, false);
                    }
                    failure = failure.filter(|_| !proves_existence(&error)).or(Some(error));
                }
                // The attempt's thread died; the others may still answer.
                (Ok(Some(Err(_))), _) => {}
                (Ok(None), _) => break,
            }
            reply = ask_next(&mut remaining, &mut attempts);
        }
        let lacks = |(at, one): &(usize, &Arc<Replica>)| {
            one.is_required() && (missing_on.contains(at) || one.queue.has_pending_delete(key))
        };
        let is_absent = self.members.iter().enumerate().filter(lacks).count() >= self.read_quorum();
        Err(failure
            .filter(|error| !is_absent || proves_existence(error))
            .unwrap_or_else(|| self.not_found(key)))
    }

    /// Queues an object that was found for the replicas `missing_on`. Snapshots and segments must not arrive before their
    /// packs: a missed write has already queued them, and otherwise `replica sync` copies them, packs first.
    fn queue_missing(&self, key: &ObjectKey, missing_on: &[usize]) {
        if ![ObjectKind::Snapshot, ObjectKind::Segment].contains(&key.kind()) {
            missing_on
                .iter()
                .for_each(|at| self.record_missed(&self.members[*at], key, MissedOperation::Put));
        }
    }

    /// How long to wait before asking another replica; `None` if none is to be asked, or nothing is measured yet.
    fn hedge_delay(&self, reply: ReplyState, bytes: u64) -> Option<Duration> {
        match reply {
            ReplyState::OnTime(index) => self.hedge_threshold(index, bytes),
            ReplyState::Late(index) => {
                Some(self.members[index].failover_read_timeout(bytes, self.hedge_threshold(index, bytes)))
            }
            ReplyState::Hedged => None,
        }
    }

    /// Counts a read that is sent to a second replica too, unless that would exceed the budget.
    fn spend_hedge(&self) -> bool {
        let budget = self.read_count.load(Ordering::Relaxed) * HEDGED_PERCENT_MAX / 100;
        let is_allowed = self.hedged_read_count.load(Ordering::Relaxed) < budget;
        self.hedged_read_count.fetch_add(u64::from(is_allowed), Ordering::Relaxed);
        is_allowed
    }

    /// Time until a replica is late. An unmeasured replica may have stalled, so it gets the slowest one's
    /// time.
    pub(super) fn hedge_threshold(&self, index: usize, bytes: u64) -> Option<Duration> {
        let threshold_of = |member: &Arc<Replica>| member.hedge_threshold(bytes);
        threshold_of(&self.members[index]).or_else(|| self.members.iter().filter_map(threshold_of).max())
    }

    /// The replicas to ask, best last, skipping those where the object is queued for deletion.
    fn read_order(&self, key: &ObjectKey, bytes: u64) -> Vec<usize> {
        let candidates: Vec<_> = self.members.iter().map(|member| member.read_candidate()).collect();
        let read_number = self.read_count.fetch_add(1, Ordering::Relaxed);
        let mut order =
            policy::read_order(self.options.read_policy, &candidates, key.as_str(), bytes, read_number);
        order.retain(|at| !self.members[*at].queue.has_pending_delete(key));
        // A replica that lacks the object is asked last, and one that has it in cold storage just before.
        order.sort_by_key(|at| {
            let member = &self.members[*at];
            (member.queue.contains(key), member.store().is_none(), member.is_cold(key))
        });
        let is_usable = |at: &&usize| {
            let member = &self.members[**at];
            member.state() == BreakerState::Closed && !member.queue.contains(key) && !member.is_cold(key)
        };
        let usable_count = order.iter().take_while(is_usable).count();
        let failures = self.failed_verifications(key);
        if failures > 0 && usable_count > 1 {
            // After a failed verification, rotate through the configured order, regardless of speed.
            order[..usable_count].sort_unstable();
            order[..usable_count].rotate_left(failures % usable_count);
        }
        order.reverse();
        order
    }

    /// Tests with one small request whether a replica has recovered.
    fn probe_half_open(&self, key: &ObjectKey) {
        for member in self.members.iter().filter(|member| member.state() == BreakerState::HalfOpen) {
            if member.allow_request() {
                let (member, key) = (Arc::clone(member), key.clone());
                let timeout = member.read_timeout(0).max(Duration::from_millis(100));
                // The breaker records the outcome.
                tokio::spawn(async move {
                    drop(
                        member.request(timeout, Some(0), |store| async move { store.stat(&key).await }).await,
                    );
                });
            }
        }
    }
}

/// Whether `error` is about a copy that is truncated, too long or cold.
fn proves_existence(error: &StoreError) -> bool {
    matches!(error, StoreError::ShortRead { .. } | StoreError::TooLarge { .. } | StoreError::Cold { .. })
}
