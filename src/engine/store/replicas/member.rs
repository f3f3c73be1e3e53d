//! One replica in use: its store, its health, and every request to it.
//!
//! All requests go through [`Member::ask`], which applies a timeout, measures speed and updates the breaker.

use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::{Duration, Instant};

use bytes::Bytes;

use crate::base::error_kind::chain;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::replicas::breaker::{Breaker, State};
use crate::store::replicas::policy::Candidate;
use crate::store::replicas::queue::Queue;
use crate::store::replicas::spec::{ReplicaSpec, Role, Timing};
use crate::store::replicas::speed::Speed;
use crate::store::{ObjectMeta, Store};

/// Minimum speed tolerated from an unmeasured replica when another replica can be asked.
const UNTRIED_BYTES_PER_SECOND: u64 = 1 << 20;

pub type Listing = Result<Vec<ObjectMeta>, StoreError>;

#[derive(Debug)]
pub struct Member {
    pub spec: ReplicaSpec,
    pub queue: Queue,
    /// Writes that continue after the quorum has acknowledged them.
    pub tails: AtomicUsize,
    /// Objects this replica has missed since the set was opened.
    pub missed: AtomicU64,
    /// Copies that were replaced since the set was opened.
    pub repaired: AtomicU64,
    /// Objects that its last listing lacked, although they are not queued for it.
    pub lacking: AtomicU64,
    /// Whether that listing lacked a snapshot or data that a snapshot may need, queued or not.
    pub lacks_data: AtomicBool,
    /// True while the replica is excluded pending its first answer.
    pub is_awaited: AtomicBool,
    /// Set once the replica has refused a sidecar.
    pub refuses_sides: AtomicBool,
    /// Number of damaged objects this replica has returned.
    damages: AtomicU32,
    store: RwLock<Result<Arc<dyn Store>, String>>,
    cold: Mutex<HashSet<Key>>,
    health: Mutex<Health>,
    requests: AtomicU64,
    outstanding_bytes: AtomicU64,
    epoch: Instant,
    timing: Timing,
}

#[derive(Debug, Default)]
struct Health {
    breaker: Breaker,
    speed: Speed,
    error: Option<String>,
    answered: Option<Instant>,
    /// When a write to this replica was last moved to the background.
    left_behind: Option<Instant>,
}

impl Member {
    /// Creates a replica from its store, or from the reason the store could not be opened.
    pub fn new(
        spec: ReplicaSpec,
        store: Result<Arc<dyn Store>, String>,
        queue: Queue,
        timing: Timing,
        seed: u64,
    ) -> Self {
        let health = Health { breaker: Breaker::new(seed), ..Health::default() };
        Self {
            spec,
            queue,
            tails: AtomicUsize::new(0),
            missed: AtomicU64::new(0),
            repaired: AtomicU64::new(0),
            lacks_data: AtomicBool::new(false),
            lacking: AtomicU64::new(0),
            is_awaited: AtomicBool::new(false),
            refuses_sides: AtomicBool::new(false),
            damages: AtomicU32::new(0),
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
        self.spec.role == Role::Required
    }

    /// The replica's store, unless the replica is excluded.
    pub fn store(&self) -> Option<Arc<dyn Store>> {
        self.store.read().unwrap_or_else(PoisonError::into_inner).as_ref().ok().cloned()
    }

    pub fn is_cold(&self, key: &Key) -> bool {
        self.cold.lock().unwrap_or_else(PoisonError::into_inner).contains(key)
    }

    /// Records whether this replica's copy of `key` is warm.
    pub fn note_warmth(&self, key: &Key, is_warm: bool) {
        let mut cold = self.cold.lock().unwrap_or_else(PoisonError::into_inner);
        if is_warm {
            cold.remove(key);
        } else {
            cold.insert(key.clone());
        }
    }

    pub fn exclude(&self, why: String) {
        *self.store.write().unwrap_or_else(PoisonError::into_inner) = Err(why);
    }

    pub fn include(&self, store: Arc<dyn Store>) {
        *self.store.write().unwrap_or_else(PoisonError::into_inner) = Ok(store);
    }

    /// Why the replica is excluded, or else its last error.
    pub fn trouble(&self) -> Option<String> {
        match &*self.store.read().unwrap_or_else(PoisonError::into_inner) {
            Err(why) => Some(why.clone()),
            Ok(_) => self.health().error.clone(),
        }
    }

    pub fn state(&self) -> State {
        match self.store() {
            Some(_) => self.health().breaker.state(self.epoch.elapsed()),
            None => State::Open,
        }
    }

    /// Whether the breaker opened because of damaged data rather than failed requests.
    pub fn is_misled(&self) -> bool {
        self.store().is_some() && self.health().breaker.is_misled
    }

    pub fn admits(&self) -> bool {
        self.store().is_some() && self.health().breaker.admit(self.epoch.elapsed())
    }

    /// Whether to include it in requests to all replicas. Returning damaged data does not exclude it.
    pub fn takes_part(&self) -> bool {
        self.admits() || self.is_misled()
    }

    pub fn candidate(&self) -> Candidate<'_> {
        let state = self.state();
        let outstanding_bytes = self.outstanding_bytes.load(Ordering::Relaxed);
        let (name, weight) = (self.spec.name.as_str(), self.spec.weight);
        let requests = self.requests.load(Ordering::Relaxed);
        Candidate { name, weight, state, speed: self.health().speed, requests, outstanding_bytes }
    }

    /// How long a read of `bytes` may take if no other replica is left to ask.
    pub fn read_limit(&self, bytes: u64) -> Duration {
        self.timing.read_limit + Duration::from_secs(bytes / self.timing.slowest_bytes_per_second.max(1))
    }

    /// How long a read may take if another replica can be asked; `late` is when it counts as late.
    pub fn hasty_read_limit(&self, bytes: u64, late: Option<Duration>) -> Duration {
        let longest = self.read_limit(bytes);
        match late {
            Some(late) => (late * 8).clamp(self.timing.read_limit / 10, longest),
            None => {
                longest.min(self.timing.read_limit + Duration::from_secs(bytes / UNTRIED_BYTES_PER_SECOND))
            }
        }
    }

    /// How long a write of `bytes` may take.
    pub fn write_limit(&self, bytes: u64) -> Duration {
        self.timing.write_limit + Duration::from_secs(bytes / self.timing.slowest_bytes_per_second.max(1))
    }

    /// How long a read of `bytes` may take before it counts as late.
    pub fn late_after(&self, bytes: u64) -> Option<Duration> {
        self.health().speed.late_after(bytes, self.outstanding_bytes.load(Ordering::Relaxed))
    }

    /// Sends a request with timeout `limit`. If `bytes` is given, also measures the read speed.
    pub async fn ask<T, F: Future<Output = Result<T, StoreError>>>(
        &self,
        limit: Duration,
        bytes: Option<u64>,
        request: impl FnOnce(Arc<dyn Store>) -> F,
    ) -> Result<T, StoreError> {
        let store = self.store().ok_or_else(|| self.left_out())?;
        let location = store.location();
        let under_way = UnderWay::new(self, bytes.unwrap_or(0));
        let began = Instant::now();
        let answered = tokio::time::timeout(limit, request(store)).await;
        let took = began.elapsed();
        drop(under_way);
        let result = answered.unwrap_or_else(|_| {
            let why = format!("it has not answered within {:.1} s", limit.as_secs_f64());
            let source = std::io::Error::new(std::io::ErrorKind::TimedOut, why);
            Err(StoreError::Io { location, key: "the replica".into(), action: "use", source })
        });
        let mut health = self.health();
        match &result {
            Ok(_) => {
                health.answered = Some(Instant::now());
                health.breaker.succeeded();
                if let Some(bytes) = bytes {
                    health.speed.measured(bytes, took);
                }
                health.error = None;
            }
            Err(error)
                if is_answer(error) || error.is_unreadable() || matches!(error, StoreError::Cold { .. }) =>
            {
                health.answered = Some(Instant::now());
                health.breaker.succeeded();
                if bytes.is_some() {
                    health.speed.measured(0, took);
                }
            }
            Err(error) => {
                health.breaker.failed(self.epoch.elapsed());
                health.error = Some(chain(error));
            }
        }
        drop(health);
        result
    }

    /// Reads this replica's copy of `key` within `limit`, without measuring its speed.
    pub async fn get(&self, key: &Key, max_bytes: u64, limit: Duration) -> Result<Bytes, StoreError> {
        self.ask(limit, None, |store| async move { store.get_bounded(key, max_bytes).await }).await
    }

    /// Writes `body`; with `replaces`, it overwrites an existing object.
    pub async fn write(&self, key: &Key, body: Bytes, replaces: bool) -> Result<(), StoreError> {
        let limit = self.write_limit(body.len() as u64);
        let request = |store: Arc<dyn Store>| async move {
            if replaces {
                store.put(key, body).await
            } else {
                self.excuse(key, store.create(key, body).await)
            }
        };
        self.ask(limit, None, request).await
    }

    pub async fn delete(&self, key: &Key) -> Result<(), StoreError> {
        self.ask(self.read_limit(0), None, |store| async move { self.excuse(key, store.delete(key).await) })
            .await
    }

    /// An older `serve` or bucket policy refuses all sidecars. Such a replica is neither down nor behind.
    fn excuse(&self, key: &Key, result: Result<(), StoreError>) -> Result<(), StoreError> {
        match result {
            Err(StoreError::Denied { .. }) if key.kind() == ObjectKind::Parity => {
                self.refuses_sides.store(true, Ordering::Relaxed);
                Ok(())
            }
            result => result,
        }
    }

    pub async fn list(&self, prefix: &str) -> Listing {
        self.ask(self.timing.list_limit, None, |store| async move { store.list(prefix).await }).await
    }

    /// Records that a write to this replica continues in the background.
    pub fn leave_behind(&self) {
        self.tails.fetch_add(1, Ordering::SeqCst);
        self.health().left_behind = Some(Instant::now());
    }

    /// How long the replica has been silent while writes to it continue in the background.
    pub fn silence(&self) -> Option<Duration> {
        let health = self.health();
        let since = health.left_behind.filter(|_| self.tails.load(Ordering::SeqCst) > 0)?;
        health.answered.is_none_or(|answered| answered < since).then(|| since.elapsed())
    }

    /// Records that a request was abandoned because enough other replicas had answered much earlier.
    pub fn was_late(&self) {
        let mut health = self.health();
        health.breaker.failed(self.epoch.elapsed());
        health.error = Some("it was too slow".into());
    }

    /// Records that this replica's copy of `key` is damaged, or was damaged in transit.
    pub fn returned_damage(&self, key: &Key) {
        let times = self.damages.fetch_add(1, Ordering::Relaxed).saturating_add(1);
        let mut health = self.health();
        health.breaker.misled(self.epoch.elapsed(), times);
        health.error = Some(format!("it returned a damaged copy of {key}"));
    }

    pub fn left_out(&self) -> StoreError {
        let why = self.trouble().unwrap_or_else(|| "it is left out".into());
        let source = std::io::Error::new(std::io::ErrorKind::NotConnected, why);
        let location = format!("replica {} ({})", self.spec.name, self.spec.url);
        StoreError::Io { location, key: "the replica".into(), action: "use", source }
    }

    fn health(&self) -> MutexGuard<'_, Health> {
        self.health.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether the error shows that the replica did answer.
pub fn is_answer(error: &StoreError) -> bool {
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
struct UnderWay<'a> {
    member: &'a Member,
    bytes: u64,
}

impl<'a> UnderWay<'a> {
    fn new(member: &'a Member, bytes: u64) -> Self {
        member.requests.fetch_add(1, Ordering::Relaxed);
        member.outstanding_bytes.fetch_add(bytes, Ordering::Relaxed);
        Self { member, bytes }
    }
}

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        self.member.requests.fetch_sub(1, Ordering::Relaxed);
        self.member.outstanding_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
