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
use crate::store::{ObjectMeta, Store, StoreFuture};

/// The assumed size of an object whose size is unknown.
pub(super) const TYPICAL_OBJECT_BYTES: u64 = limits::PACK_TARGET_BYTES as u64;
/// Maximum share of reads hedged to a second replica. Kept small in case all replicas are slow.
const HEDGED_PERCENT_MAX: u64 = 3;

/// A request that can be sent to any replica.
type ReadFn<T> = Arc<dyn Fn(Arc<dyn Store>, ObjectKey) -> StoreFuture<'static, T> + Send + Sync>;

struct ReadState<T> {
    key: ObjectKey,
    bytes: u64,
    request: ReadFn<T>,
    attempts: JoinSet<(usize, Result<T, StoreError>)>,
    /// The replicas still to ask, as a stack: the next is at the end.
    remaining: Vec<usize>,
    missing_on: Vec<usize>,
    failure: Option<StoreError>,
    missing_required_count: usize,
    reply_state: ReplyState,
}

/// Whether the most recently asked replica is late.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReplyState {
    /// Not late yet.
    OnTime,
    /// Late, but the hedging budget did not allow asking another replica.
    Late,
    /// Another replica was asked as well.
    Hedged,
}

impl ReplicaSet {
    pub(super) async fn get_anywhere(&self, key: &ObjectKey, max_bytes: u64) -> Result<Bytes, StoreError> {
        let request: ReadFn<Bytes> =
            Arc::new(move |store, key| Box::pin(async move { store.get_bounded(&key, max_bytes).await }));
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
        let bytes = range.end.saturating_sub(range.start);
        let request: ReadFn<Bytes> = Arc::new(move |store, key| {
            let range = range.clone();
            // A response of the wrong length counts as a failure, so that another replica is asked.
            Box::pin(async move {
                check_length(store.get_range(&key, range.clone()).await?, &*store, &key, range)
            })
        });
        self.read_anywhere(key, bytes, request).await
    }

    pub(super) async fn stat_anywhere(&self, key: &ObjectKey) -> Result<ObjectMeta, StoreError> {
        let request: ReadFn<ObjectMeta> =
            Arc::new(|store, key| Box::pin(async move { store.stat(&key).await }));
        self.read_anywhere(key, 0, request).await
    }

    /// How many reads were also sent to a second replica because the first was late.
    pub(crate) fn hedged_read_count(&self) -> u64 {
        self.hedged_read_count.load(Ordering::Relaxed)
    }

    async fn read_anywhere<T: Send + 'static>(
        &self,
        key: &ObjectKey,
        bytes: u64,
        request: ReadFn<T>,
    ) -> Result<T, StoreError> {
        self.probe_half_open(key);
        let mut read_state = ReadState {
            key: key.clone(),
            bytes,
            request,
            attempts: JoinSet::new(),
            remaining: self.read_order(key, bytes),
            missing_on: Vec::new(),
            failure: None,
            missing_required_count: 0,
            reply_state: ReplyState::OnTime,
        };
        let mut current = self.start_next_attempt(&mut read_state);
        loop {
            let joined = match self.hedge_delay(&read_state, current) {
                None => read_state.attempts.join_next().await,
                Some((wait, is_known)) => {
                    match tokio::time::timeout(wait, read_state.attempts.join_next()).await {
                        Ok(joined) => joined,
                        // Without a measurement, just recompute the wait: there may be one by now.
                        Err(_) => {
                            if is_known {
                                self.hedge(&mut read_state);
                            }
                            continue;
                        }
                    }
                }
            };
            match joined {
                Some(Ok((_, Ok(found)))) => {
                    // Do not queue snapshots or segments here: they must not arrive before their packs. A missed
                    // write has already queued them; otherwise `replica sync` copies them, packs first.
                    let is_record = [ObjectKind::Snapshot, ObjectKind::Segment].contains(&key.kind());
                    for index in read_state.missing_on.into_iter().filter(|_| !is_record) {
                        self.record_missed(&self.members[index], key, MissedOperation::Put);
                    }
                    return Ok(found);
                }
                Some(Ok((at, Err(error)))) => {
                    self.record_read_failure(&mut read_state, at, error);
                    if let Some(next) = self.start_next_attempt(&mut read_state) {
                        (current, read_state.reply_state) = (Some(next), ReplyState::OnTime);
                    }
                }
                // The attempt's thread died; the others may still answer.
                Some(Err(_)) => drop(self.start_next_attempt(&mut read_state)),
                None if read_state.remaining.is_empty() => return Err(self.read_error(read_state)),
                None => current = self.start_next_attempt(&mut read_state),
            }
        }
    }

    /// How long to wait before asking another replica, and whether that was measured; `None` if none is left.
    fn hedge_delay<T>(&self, read_state: &ReadState<T>, index: Option<usize>) -> Option<(Duration, bool)> {
        let index = index.filter(|_| !read_state.remaining.is_empty())?;
        let threshold = self.hedge_threshold(index, read_state.bytes);
        let fallback_delay = self.options.timeouts.read_timeout / 10;
        match read_state.reply_state {
            ReplyState::OnTime => Some((threshold.unwrap_or(fallback_delay), threshold.is_some())),
            ReplyState::Late => {
                Some((self.members[index].failover_read_timeout(read_state.bytes, threshold), true))
            }
            ReplyState::Hedged => None,
        }
    }

    /// Asks another replica as well, if the hedging budget allows or the first has timed out.
    fn hedge<T: Send + 'static>(&self, read_state: &mut ReadState<T>) {
        if read_state.reply_state == ReplyState::OnTime {
            if (self.hedged_read_count() + 1) * 100
                > self.read_count.load(Ordering::Relaxed) * HEDGED_PERCENT_MAX
            {
                read_state.reply_state = ReplyState::Late;
                return;
            }
            self.hedged_read_count.fetch_add(1, Ordering::Relaxed);
        }
        read_state.reply_state = ReplyState::Hedged;
        self.start_next_attempt(read_state);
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

    /// Asks the next replica, and returns its number.
    fn start_next_attempt<T: Send + 'static>(&self, read_state: &mut ReadState<T>) -> Option<usize> {
        let index = read_state.remaining.pop()?;
        let (member, bytes) = (Arc::clone(&self.members[index]), read_state.bytes);
        let is_last = read_state.remaining.iter().all(|at| self.members[*at].state() == BreakerState::Open);
        let timeout = if is_last {
            member.read_timeout(bytes)
        } else {
            member.failover_read_timeout(bytes, self.hedge_threshold(index, bytes))
        };
        let (request, key) = (Arc::clone(&read_state.request), read_state.key.clone());
        read_state.attempts.spawn(async move {
            (index, member.request(timeout, Some(bytes), |store| request(store, key)).await)
        });
        Some(index)
    }

    fn record_read_failure<T>(&self, read_state: &mut ReadState<T>, index: usize, error: StoreError) {
        let member = &self.members[index];
        match error {
            StoreError::NotFound { .. } => {
                read_state.missing_on.push(index);
                read_state.missing_required_count += usize::from(member.is_required());
            }
            // A truncated or overlong copy: another one may be intact.
            StoreError::ShortRead { .. } | StoreError::TooLarge { .. } => read_state.failure = Some(error),
            // Another replica may have a warm copy.
            StoreError::Cold { .. } => {
                member.set_warm(&read_state.key, false);
                read_state.failure = Some(error);
            }
            error => drop(read_state.failure.get_or_insert(error)),
        }
    }

    fn read_error<T>(&self, read_state: ReadState<T>) -> StoreError {
        let pending_deletes =
            self.required_members().filter(|member| member.queue.has_pending_delete(&read_state.key)).count();
        let proves_existence = |error: &StoreError| {
            matches!(
                error,
                StoreError::ShortRead { .. } | StoreError::TooLarge { .. } | StoreError::Cold { .. }
            )
        };
        let failure = read_state.failure.filter(|error| {
            read_state.missing_required_count + pending_deletes < self.read_quorum()
                || proves_existence(error)
        });
        failure.unwrap_or_else(|| self.not_found(&read_state.key))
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
