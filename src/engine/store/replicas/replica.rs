//! One replica in use: its store, its health, and every request to it.
//!
//! All requests go through [`Replica::request`], which applies a timeout, measures speed and updates the breaker.

use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::{Duration, Instant};

use bytes::Bytes;

use crate::base::error_kind::chain;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::breaker::{BreakerState, CircuitBreaker};
use crate::store::replicas::policy::ReadCandidate;
use crate::store::replicas::queue::ReplicaQueue;
use crate::store::replicas::spec::{ReplicaRole, ReplicaSpec, ReplicaTimeouts};
use crate::store::replicas::speed::SpeedEstimate;
use crate::store::{ObjectMeta, Store};

/// Minimum speed tolerated from an unmeasured replica when another replica can be asked.
const UNMEASURED_BYTES_PER_SECOND: u64 = 1 << 20;

pub type ListResult = Result<Vec<ObjectMeta>, StoreError>;

#[derive(Debug)]
pub struct Replica {
    pub spec: ReplicaSpec,
    pub queue: ReplicaQueue,
    /// Writes that continue after the quorum has acknowledged them.
    pub background_writes: AtomicUsize,
    /// Objects this replica has missed since the set was opened.
    pub missed: AtomicU64,
    /// Copies that were replaced since the set was opened.
    pub repaired: AtomicU64,
    /// Objects that its last listing lacked, although they are not queued for it.
    pub unqueued_missing: AtomicU64,
    /// Whether that listing lacked a snapshot or data that a snapshot may need, queued or not.
    pub lacks_data: AtomicBool,
    /// True while the replica is excluded pending its first response.
    pub is_awaited: AtomicBool,
    /// Set once the replica has refused a sidecar.
    pub refuses_sidecars: AtomicBool,
    /// Number of damaged objects this replica has returned.
    damaged_reads: AtomicU32,
    store: RwLock<Result<Arc<dyn Store>, String>>,
    cold: Mutex<HashSet<ObjectKey>>,
    health: Mutex<ReplicaMetrics>,
    requests: AtomicU64,
    outstanding_bytes: AtomicU64,
    epoch: Instant,
    timing: ReplicaTimeouts,
}

#[derive(Debug, Default)]
struct ReplicaMetrics {
    breaker: CircuitBreaker,
    speed: SpeedEstimate,
    error: Option<String>,
    answered: Option<Instant>,
    /// When a write to this replica was last moved to the background.
    backgrounded_at: Option<Instant>,
}

impl Replica {
    /// Creates a replica from its store, or from the reason the store could not be opened.
    pub(crate) fn new(
        spec: ReplicaSpec,
        store: Result<Arc<dyn Store>, String>,
        queue: ReplicaQueue,
        timing: ReplicaTimeouts,
        seed: u64,
    ) -> Self {
        let health = ReplicaMetrics { breaker: CircuitBreaker::new(seed), ..ReplicaMetrics::default() };
        Self {
            spec,
            queue,
            background_writes: AtomicUsize::new(0),
            missed: AtomicU64::new(0),
            repaired: AtomicU64::new(0),
            lacks_data: AtomicBool::new(false),
            unqueued_missing: AtomicU64::new(0),
            is_awaited: AtomicBool::new(false),
            refuses_sidecars: AtomicBool::new(false),
            damaged_reads: AtomicU32::new(0),
            store: RwLock::new(store),
            cold: Mutex::default(),
            health: Mutex::new(health),
            requests: AtomicU64::new(0),
            outstanding_bytes: AtomicU64::new(0),
            epoch: Instant::now(),
            timing,
        }
    }

    pub fn is_required(&self) -> bool {
        self.spec.role == ReplicaRole::Required
    }

    /// The replica's store, unless the replica is excluded.
    pub fn store(&self) -> Option<Arc<dyn Store>> {
        self.store.read().unwrap_or_else(PoisonError::into_inner).as_ref().ok().cloned()
    }

    pub(crate) fn is_cold(&self, key: &ObjectKey) -> bool {
        self.cold.lock().unwrap_or_else(PoisonError::into_inner).contains(key)
    }

    /// Records whether this replica's copy of `key` is warm.
    pub(crate) fn set_warm(&self, key: &ObjectKey, is_warm: bool) {
        let mut cold = self.cold.lock().unwrap_or_else(PoisonError::into_inner);
        if is_warm {
            cold.remove(key);
        } else {
            cold.insert(key.clone());
        }
    }

    pub(crate) fn exclude(&self, why: String) {
        *self.store.write().unwrap_or_else(PoisonError::into_inner) = Err(why);
    }

    pub fn include(&self, store: Arc<dyn Store>) {
        *self.store.write().unwrap_or_else(PoisonError::into_inner) = Ok(store);
    }

    /// Why the replica is excluded, or else its last error.
    pub fn last_error(&self) -> Option<String> {
        match &*self.store.read().unwrap_or_else(PoisonError::into_inner) {
            Err(why) => Some(why.clone()),
            Ok(_) => self.health().error.clone(),
        }
    }

    pub(crate) fn state(&self) -> BreakerState {
        match self.store() {
            Some(_) => self.health().breaker.state(self.epoch.elapsed()),
            None => BreakerState::Open,
        }
    }

    /// Whether the breaker opened because of damaged data rather than failed requests.
    pub(crate) fn is_avoided_for_damage(&self) -> bool {
        self.store().is_some() && self.health().breaker.opened_by_damage
    }

    pub(crate) fn allow_request(&self) -> bool {
        self.store().is_some() && self.health().breaker.allow_request(self.epoch.elapsed())
    }

    /// Whether to include it in requests to all replicas. Returning damaged data does not exclude it.
    pub(crate) fn is_participating(&self) -> bool {
        self.allow_request() || self.is_avoided_for_damage()
    }

    pub(crate) fn candidate(&self) -> ReadCandidate<'_> {
        let state = self.state();
        let outstanding_bytes = self.outstanding_bytes.load(Ordering::Relaxed);
        let (name, weight) = (self.spec.name.as_str(), self.spec.weight);
        let requests = self.requests.load(Ordering::Relaxed);
        ReadCandidate { name, weight, state, speed: self.health().speed, requests, outstanding_bytes }
    }

    /// How long a read of `bytes` may take if no other replica is left to ask.
    pub(crate) fn read_limit(&self, bytes: u64) -> Duration {
        self.timing.read_limit + Duration::from_secs(bytes / self.timing.slowest_bytes_per_second.max(1))
    }

    /// How long a read may take if another replica can be asked; `late` is when it counts as late.
    pub(crate) fn failover_read_limit(&self, bytes: u64, late: Option<Duration>) -> Duration {
        let longest = self.read_limit(bytes);
        match late {
            Some(late) => (late * 8).clamp(self.timing.read_limit / 10, longest),
            None => {
                longest.min(self.timing.read_limit + Duration::from_secs(bytes / UNMEASURED_BYTES_PER_SECOND))
            }
        }
    }

    /// How long a write of `bytes` may take.
    fn write_limit(&self, bytes: u64) -> Duration {
        self.timing.write_limit + Duration::from_secs(bytes / self.timing.slowest_bytes_per_second.max(1))
    }

    /// How long a read of `bytes` may take before it counts as late.
    pub(crate) fn late_after(&self, bytes: u64) -> Option<Duration> {
        self.health().speed.late_after(bytes, self.outstanding_bytes.load(Ordering::Relaxed))
    }

    /// Sends a request with timeout `limit`. If `bytes` is given, also measures the read speed.
    pub(crate) async fn request<T, F: Future<Output = Result<T, StoreError>>>(
        &self,
        limit: Duration,
        bytes: Option<u64>,
        request: impl FnOnce(Arc<dyn Store>) -> F,
    ) -> Result<T, StoreError> {
        let store = self.store().ok_or_else(|| self.excluded_error())?;
        let location = store.location();
        let in_flight = InFlightGuard::new(self, bytes.unwrap_or(0));
        let began = Instant::now();
        let answered = tokio::time::timeout(limit, request(store)).await;
        let took = began.elapsed();
        drop(in_flight);
        let result = answered.unwrap_or_else(|_| {
            let why = format!("it did not respond within {:.1} s", limit.as_secs_f64());
            let source = std::io::Error::new(std::io::ErrorKind::TimedOut, why);
            Err(StoreError::Io { location, key: "the replica".into(), action: "use", source })
        });
        let mut health = self.health();
        match &result {
            Ok(_) => {
                health.answered = Some(Instant::now());
                health.breaker.record_success();
                if let Some(bytes) = bytes {
                    health.speed.record(bytes, took);
                }
                health.error = None;
            }
            Err(error)
                if is_definite_response(error)
                    || error.is_unreadable()
                    || matches!(error, StoreError::Cold { .. }) =>
            {
                health.answered = Some(Instant::now());
                health.breaker.record_success();
                if bytes.is_some() {
                    health.speed.record(0, took);
                }
            }
            Err(error) => {
                health.breaker.record_failure(self.epoch.elapsed());
                health.error = Some(chain(error));
            }
        }
        drop(health);
        result
    }

    /// Reads this replica's copy of `key` within `limit`, without measuring its speed.
    pub(crate) async fn get(
        &self,
        key: &ObjectKey,
        max_bytes: u64,
        limit: Duration,
    ) -> Result<Bytes, StoreError> {
        self.request(limit, None, |store| async move { store.get_bounded(key, max_bytes).await }).await
    }

    /// Writes `body`; with `replaces`, it overwrites an existing object.
    pub(crate) async fn write(&self, key: &ObjectKey, body: Bytes, replaces: bool) -> Result<(), StoreError> {
        let limit = self.write_limit(body.len() as u64);
        let request = |store: Arc<dyn Store>| async move {
            if replaces {
                store.put(key, body).await
            } else {
                self.ignore_sidecar_refusal(key, store.create(key, body).await)
            }
        };
        self.request(limit, None, request).await
    }

    pub(crate) async fn delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        self.request(self.read_limit(0), None, |store| async move {
            self.ignore_sidecar_refusal(key, store.delete(key).await)
        })
        .await
    }

    /// An older `serve` or bucket policy refuses all sidecars. Such a replica is neither down nor behind.
    fn ignore_sidecar_refusal(
        &self,
        key: &ObjectKey,
        result: Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        match result {
            Err(StoreError::Denied { .. }) if key.kind() == ObjectKind::Parity => {
                self.refuses_sidecars.store(true, Ordering::Relaxed);
                Ok(())
            }
            result => result,
        }
    }

    pub async fn list(&self, prefix: &str) -> ListResult {
        self.request(self.timing.list_limit, None, |store| async move { store.list(prefix).await }).await
    }

    /// Records that a write to this replica continues in the background.
    pub(crate) fn record_background_write(&self) {
        self.background_writes.fetch_add(1, Ordering::SeqCst);
        self.health().backgrounded_at = Some(Instant::now());
    }

    /// How long the replica has been silent while writes to it continue in the background.
    pub(crate) fn silence(&self) -> Option<Duration> {
        let health = self.health();
        let since = health.backgrounded_at.filter(|_| self.background_writes.load(Ordering::SeqCst) > 0)?;
        health.answered.is_none_or(|answered| answered < since).then(|| since.elapsed())
    }

    /// Records that a request was abandoned because enough other replicas had answered much earlier.
    pub(crate) fn record_too_slow(&self) {
        let mut health = self.health();
        health.breaker.record_failure(self.epoch.elapsed());
        health.error = Some("it was too slow".into());
    }

    /// Records that this replica's copy of `key` is damaged, or was damaged in transit.
    pub(crate) fn record_damage(&self, key: &ObjectKey) {
        let times = self.damaged_reads.fetch_add(1, Ordering::Relaxed).saturating_add(1);
        let mut health = self.health();
        health.breaker.record_damage(self.epoch.elapsed(), times);
        health.error = Some(format!("it returned a damaged copy of {key}"));
    }

    pub(crate) fn excluded_error(&self) -> StoreError {
        let why = self.last_error().unwrap_or_else(|| "it is excluded".into());
        let source = std::io::Error::new(std::io::ErrorKind::NotConnected, why);
        let location = format!("replica {} ({})", self.spec.name, self.spec.url);
        StoreError::Io { location, key: "the replica".into(), action: "use", source }
    }

    fn health(&self) -> MutexGuard<'_, ReplicaMetrics> {
        self.health.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether the error shows that the replica responded.
pub(crate) fn is_definite_response(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::AlreadyExists { .. }
            | StoreError::NotFound { .. }
            | StoreError::ShortRead { .. }
            | StoreError::TooLarge { .. }
            | StoreError::Refused { .. }
            | StoreError::InvalidKey { .. }
    )
}

/// Counts a request and its bytes as outstanding on a replica, until dropped.
struct InFlightGuard<'a> {
    member: &'a Replica,
    bytes: u64,
}

impl<'a> InFlightGuard<'a> {
    fn new(member: &'a Replica, bytes: u64) -> Self {
        member.requests.fetch_add(1, Ordering::Relaxed);
        member.outstanding_bytes.fetch_add(bytes, Ordering::Relaxed);
        Self { member, bytes }
    }
}

impl Drop for InFlightGuard<'_> {
    fn drop(&mut self) {
        self.member.requests.fetch_sub(1, Ordering::Relaxed);
        self.member.outstanding_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
