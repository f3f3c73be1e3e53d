//! One replica in use: its store, its health, and every request to it.
//!
//! All requests go through [`Replica::request`], which applies a timeout, measures speed and updates the breaker.

use std::collections::HashSet;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Mutex, OnceLock};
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
use crate::sys::parallel::lock;

/// Minimum speed tolerated from an unmeasured replica when another replica can be asked.
const UNMEASURED_BYTES_PER_SECOND: u64 = 1 << 20;

/// The breakers count time from here.
static START: LazyLock<Instant> = LazyLock::new(Instant::now);

pub type ListResult = Result<Vec<ObjectMeta>, StoreError>;

/// A replica's store that is left out, because its history differs from that of the others.
#[derive(Debug)]
pub struct DivergedStore {
    pub store: Arc<dyn Store>,
    /// The keys of its snapshots that the others do not know.
    pub snapshots: Vec<ObjectKey>,
}

#[derive(Debug, Default)]
pub struct Replica {
    pub spec: ReplicaSpec,
    pub queue: ReplicaQueue,
    /// Writes that continue after the quorum has acknowledged them.
    pub background_writes: AtomicUsize,
    /// Objects this replica has missed since the set was opened.
    pub missed_count: AtomicU64,
    /// Copies that were replaced since the set was opened.
    pub repaired_count: AtomicU64,
    /// Objects that its last listing lacked, although they are not queued for it.
    pub unqueued_missing_count: AtomicU64,
    /// Whether that listing lacked a snapshot or data that a snapshot may need, queued or not.
    pub is_missing_data: AtomicBool,
    /// True while the replica is excluded pending its first response.
    pub is_awaited: AtomicBool,
    /// Set once the replica has refused a sidecar.
    pub refuses_sidecars: AtomicBool,
    /// Number of damaged objects this replica has returned.
    damaged_reads: AtomicU32,
    diverged: OnceLock<DivergedStore>,
    cold_keys: Mutex<HashSet<ObjectKey>>,
    connection: Mutex<Connection>,
    in_flight_requests: AtomicU64,
    outstanding_bytes: AtomicU64,
    timeouts: ReplicaTimeouts,
}

#[derive(Debug, Default)]
struct Connection {
    /// `None` while the replica is excluded, for the reason `exclusion`.
    store: Option<Arc<dyn Store>>,
    exclusion: Option<String>,
    breaker: CircuitBreaker,
    speed: SpeedEstimate,
    last_error: Option<String>,
    last_response_at: Option<Instant>,
    /// When a write to this replica was last moved to the background.
    backgrounded_at: Option<Instant>,
}

impl Replica {
    /// Creates a replica from its store, or from the reason the store could not be opened.
    pub(crate) fn new(
        spec: ReplicaSpec,
        store: Result<Arc<dyn Store>, String>,
        queue: ReplicaQueue,
        timeouts: ReplicaTimeouts,
    ) -> Self {
        let connection =
            Connection { store: store.clone().ok(), exclusion: store.err(), ..Connection::default() };
        Self { spec, queue, timeouts, connection: Mutex::new(connection), ..Self::default() }
    }

    pub fn is_required(&self) -> bool {
        self.spec.role == ReplicaRole::Required
    }

    /// The replica's store, unless the replica is excluded.
    pub fn store(&self) -> Option<Arc<dyn Store>> {
        lock(&self.connection).store.clone()
    }

    pub(crate) fn is_cold(&self, key: &ObjectKey) -> bool {
        lock(&self.cold_keys).contains(key)
    }

    /// Records whether this replica's copy of `key` is warm.
    pub(crate) fn set_warm(&self, key: &ObjectKey, is_warm: bool) {
        let mut cold_keys = lock(&self.cold_keys);
        if is_warm {
            cold_keys.remove(key);
        } else {
            cold_keys.insert(key.clone());
        }
    }

    pub(crate) fn exclude(&self, why: String) {
        let mut connection = lock(&self.connection);
        (connection.store, connection.exclusion) = (None, Some(why));
    }

    pub(super) fn leave_out(&self, diverged: DivergedStore) {
        self.exclude("it has another history; run `lifeboat replica sync` with a maintainer's key".into());
        self.diverged.get_or_init(|| diverged);
    }

    /// The replica's store, if it is left out because of its history.
    pub fn diverged(&self) -> Option<&DivergedStore> {
        self.diverged.get()
    }

    pub fn include(&self, store: Arc<dyn Store>) {
        lock(&self.connection).store = Some(store);
    }

    /// Why the replica is excluded, or else its last error.
    pub fn last_error(&self) -> Option<String> {
        let Connection { store, exclusion, last_error, .. } = &*lock(&self.connection);
        if store.is_some() { last_error.clone() } else { exclusion.clone() }
    }

    pub(crate) fn state(&self) -> BreakerState {
        match self.store() {
            Some(_) => lock(&self.connection).breaker.state(START.elapsed()),
            None => BreakerState::Open,
        }
    }

    /// Whether the breaker opened because of damaged data rather than failed requests.
    pub(crate) fn is_avoided_for_damage(&self) -> bool {
        self.store().is_some() && lock(&self.connection).breaker.opened_by_damage
    }

    pub(crate) fn allow_request(&self) -> bool {
        self.store().is_some() && lock(&self.connection).breaker.allow_request(START.elapsed())
    }

    /// Whether to include it in requests to all replicas. Returning damaged data does not exclude it.
    pub(crate) fn is_participating(&self) -> bool {
        self.allow_request() || self.is_avoided_for_damage()
    }

    pub(crate) fn read_candidate(&self) -> ReadCandidate<'_> {
        let state = self.state();
        ReadCandidate {
            name: &self.spec.name,
            weight: self.spec.weight,
            state,
            speed: lock(&self.connection).speed,
            in_flight_requests: self.in_flight_requests.load(Ordering::Relaxed),
            outstanding_bytes: self.outstanding_bytes.load(Ordering::Relaxed),
        }
    }

    /// How long a read of `bytes` may take if no other replica is left to ask.
    pub(crate) fn read_timeout(&self, bytes: u64) -> Duration {
        self.timeouts.read_timeout + self.slowest_transfer(bytes)
    }

    fn slowest_transfer(&self, bytes: u64) -> Duration {
        Duration::from_secs(bytes / self.timeouts.slowest_bytes_per_second.max(1))
    }

    /// How long a read may take if another replica can be asked; `late` is when it counts as late.
    pub(crate) fn failover_read_timeout(&self, bytes: u64, hedge_threshold: Option<Duration>) -> Duration {
        let max_timeout = self.read_timeout(bytes);
        match hedge_threshold {
            Some(late) => (late * 8).clamp(self.timeouts.read_timeout / 10, max_timeout),
            None => max_timeout
                .min(self.timeouts.read_timeout + Duration::from_secs(bytes / UNMEASURED_BYTES_PER_SECOND)),
        }
    }

    /// How long a read of `bytes` may take before it counts as late.
    pub(crate) fn hedge_threshold(&self, bytes: u64) -> Option<Duration> {
        lock(&self.connection).speed.hedge_threshold(bytes, self.outstanding_bytes.load(Ordering::Relaxed))
    }

    /// Sends a request with timeout `timeout`. If `bytes` is given, also measures the read speed.
    pub(crate) async fn request<T, F: Future<Output = Result<T, StoreError>>>(
        &self,
        timeout: Duration,
        bytes: Option<u64>,
        request: impl FnOnce(Arc<dyn Store>) -> F,
    ) -> Result<T, StoreError> {
        let store = self.store().ok_or_else(|| self.excluded_error())?;
        let location = store.location();
        let in_flight = InFlightGuard::new(self, bytes.unwrap_or(0));
        let started_at = Instant::now();
        let response = tokio::time::timeout(timeout, request(store)).await;
        let elapsed = started_at.elapsed();
        drop(in_flight);
        let result = response.unwrap_or_else(|_| {
            let why = format!("it did not respond within {:.1} s", timeout.as_secs_f64());
            let source = std::io::Error::new(std::io::ErrorKind::TimedOut, why);
            Err(StoreError::Io { location, key: "the replica".into(), action: "use", source })
        });
        let is_response = |error: &StoreError| {
            is_definite_response(error) || error.is_unreadable() || matches!(error, StoreError::Cold { .. })
        };
        let mut connection = lock(&self.connection);
        if let Some(error) = result.as_ref().err().filter(|error| !is_response(error)) {
            connection.breaker.record_failure(START.elapsed());
            connection.last_error = Some(chain(error));
        } else {
            connection.last_response_at = Some(Instant::now());
            connection.breaker.record_success();
            connection.last_error.take_if(|_| result.is_ok());
            bytes.inspect(|bytes| connection.speed.record(if result.is_ok() { *bytes } else { 0 }, elapsed));
        }
        result
    }

    /// Reads this replica's copy of `key` within `timeout`, without measuring its speed.
    pub(crate) async fn get(
        &self,
        key: &ObjectKey,
        max_bytes: u64,
        timeout: Duration,
    ) -> Result<Bytes, StoreError> {
        self.request(timeout, None, |store| async move { store.get_bounded(key, max_bytes).await }).await
    }

    /// Writes `body`; with `overwrite`, it overwrites an existing object.
    pub(crate) async fn write(
        &self,
        key: &ObjectKey,
        body: Bytes,
        overwrite: bool,
    ) -> Result<(), StoreError> {
        let timeout = self.timeouts.write_timeout + self.slowest_transfer(body.len() as u64);
        let request = |store: Arc<dyn Store>| async move {
            if overwrite {
                store.put(key, body).await
            } else {
                self.ignore_sidecar_refusal(key, store.create(key, body).await)
            }
        };
        self.request(timeout, None, request).await
    }

    pub(crate) async fn delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        self.request(self.read_timeout(0), None, |store| async move {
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

    /// A long listing may take minutes, so a mirror has to show meanwhile that it does not hang.
    pub async fn list(&self, prefix: &str) -> ListResult {
        let request = |store: Arc<dyn Store>| async move { store.list(prefix).await };
        let mut listing = pin!(self.request(self.timeouts.list_timeout, None, request));
        loop {
            if let Ok(listed) = tokio::time::timeout(self.timeouts.read_timeout / 2, &mut listing).await {
                return listed;
            }
            let is_idle_mirror = !self.is_required() && self.background_writes.load(Ordering::SeqCst) == 0;
            if is_idle_mirror && !self.responds_within(self.timeouts.mirror_listing()).await {
                return Err(self.excluded_error());
            }
        }
    }

    /// Sends a small request, and excludes the replica unless it responds in time.
    pub(super) async fn responds_within(&self, timeout: Duration) -> bool {
        let (Some(store), Ok(key)) = (self.store(), ObjectKey::new(ObjectKind::Config.prefix())) else {
            return false;
        };
        let response = tokio::time::timeout(timeout, store.stat(&key)).await;
        response.inspect_err(|_| self.exclude(timeout_message(timeout))).is_ok()
    }

    /// Records that a write to this replica continues in the background.
    pub(crate) fn record_background_write(&self) {
        self.background_writes.fetch_add(1, Ordering::SeqCst);
        lock(&self.connection).backgrounded_at = Some(Instant::now());
    }

    /// How long the replica has been silent while writes to it continue in the background.
    pub(crate) fn time_without_response(&self) -> Option<Duration> {
        let connection = lock(&self.connection);
        let since =
            connection.backgrounded_at.filter(|_| self.background_writes.load(Ordering::SeqCst) > 0)?;
        connection.last_response_at.is_none_or(|answered| answered < since).then(|| since.elapsed())
    }

    /// Records that a request was abandoned because enough other replicas had answered much earlier.
    pub(crate) fn record_too_slow(&self) {
        let mut connection = lock(&self.connection);
        connection.breaker.record_failure(START.elapsed());
        connection.last_error = Some("it was too slow".into());
    }

    /// Records that this replica's copy of `key` is damaged, or was damaged in transit.
    pub(crate) fn record_damage(&self, key: &ObjectKey) {
        let damage_count = self.damaged_reads.fetch_add(1, Ordering::Relaxed).saturating_add(1);
        let mut connection = lock(&self.connection);
        connection.breaker.record_damage(START.elapsed(), damage_count);
        connection.last_error = Some(format!("it returned a damaged copy of {key}"));
    }

    pub(crate) fn excluded_error(&self) -> StoreError {
        let why = self.last_error().unwrap_or_else(|| "it is excluded".into());
        let source = std::io::Error::new(std::io::ErrorKind::NotConnected, why);
        let location = format!("replica {} ({})", self.spec.name, self.spec.url);
        StoreError::Io { location, key: "the replica".into(), action: "use", source }
    }
}

pub(crate) fn timeout_message(timeout: Duration) -> String {
    format!("it did not respond within {} s", timeout.as_secs())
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
        member.in_flight_requests.fetch_add(1, Ordering::Relaxed);
        member.outstanding_bytes.fetch_add(bytes, Ordering::Relaxed);
        Self { member, bytes }
    }
}

impl Drop for InFlightGuard<'_> {
    fn drop(&mut self) {
        self.member.in_flight_requests.fetch_sub(1, Ordering::Relaxed);
        self.member.outstanding_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
