//! The blocking interface to a store, for the threads that chunk, compress and encrypt.
//!
//! A blocking store is called directly. Asynchronous stores share one tokio runtime, which starts with their
//! first client and stops with their last.
//!
//! After an interrupt, operations get a short grace period and are then abandoned: a server that accepts
//! connections but never responds must not stop a command from exiting.

use std::ops::Range;
use std::path::Path;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::task::{Context, Poll, Waker};
use std::thread;
use std::time::{Duration, Instant};
use std::{io, panic};

use bytes::Bytes;
use tokio::runtime::{Builder, Runtime};

use crate::base::monitor::Interrupt;
use crate::base::time::Timestamp;
use crate::store::archive::BillingTerms;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::object_cache::ObjectCache;
use crate::store::prefetch::{Prefetch, PrefetchRequest, PrefetchResponse};
use crate::store::replicas::status::ReplicaSetState;
use crate::store::replicas::{Replica, ReplicaSet, ReplicatedStore};
use crate::store::reserve;
use crate::store::scheme::Scheme;
use crate::store::sidecar::file;
use crate::store::sidecar::ratio::{ParityChoice, ParityRatio};
use crate::store::sidecar::tracker::{RepairObserver, RepairTracker};
use crate::store::ssh::ServerCapabilities;
use crate::store::vault::LockPolicy;
use crate::store::window::Transfer;
use crate::store::{ObjectMeta, Store, StoreFuture};

/// How long a store may take to respond once the run is interrupted.
const INTERRUPT_GRACE: Duration = Duration::from_secs(1);
/// Assumed upload rate, used to extend the grace period for an upload in progress.
const UPLOAD_BYTES_PER_SECOND: usize = 4 << 20;
/// The longest time between two checks of the interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A store for callers that may block. Cheap to clone, and shared between threads.
///
/// Must not be used on a thread that drives asynchronous tasks.
#[derive(Clone, Debug)]
pub struct Client {
    store: Arc<dyn Store>,
    /// `None` for a blocking store.
    executor: Option<Arc<Executor>>,
    grace_period: GracePeriod,
    /// See [`Client::check_before_create`].
    checks_before_create: Arc<AtomicBool>,
    pub(super) cache: Option<ObjectCache>,
    pub(super) prefetch: Prefetch,
    /// `None` for a client that writes no sidecars.
    parity: Option<ParityChoice>,
    repair_tracker: RepairTracker,
}

/// Decides when to stop waiting for an unresponsive store, which happens only after an interrupt.
#[derive(Clone, Debug, Default)]
struct GracePeriod {
    interrupt: Interrupt,
    /// Set once an operation has been abandoned, so that later ones skip the grace period.
    is_over: Arc<AtomicBool>,
}

impl GracePeriod {
    /// Whether to abandon an operation with `bytes` to send; `interrupted_at` is when the interrupt was seen.
    fn has_expired(&self, interrupted_at: &mut Option<Instant>, bytes: usize) -> bool {
        if !self.interrupt.is_set() {
            return false;
        }
        let extra = Duration::from_secs((bytes / UPLOAD_BYTES_PER_SECOND) as u64);
        let is_expired = interrupted_at.get_or_insert_with(Instant::now).elapsed() >= INTERRUPT_GRACE + extra;
        self.is_over.fetch_or(is_expired, Ordering::Relaxed) || is_expired
    }
}

/// Permission to delete objects. Only a private type of `repo::objects::delete` has it.
pub(crate) trait DeletePermit {}

impl Client {
    /// A client of `store`; fails only if the runtime's threads cannot be started.
    pub fn new(store: Arc<dyn Store>) -> Result<Client, StoreError> {
        let executor = match store.as_blocking() {
            Some(_) => None,
            None => Some(Executor::shared(&*store)?),
        };
        let (grace_period, checks_before_create, cache, prefetch, parity, repair_tracker) =
            Default::default();
        Ok(Client {
            store,
            executor,
            grace_period,
            checks_before_create,
            cache,
            prefetch,
            parity,
            repair_tracker,
        })
    }

    /// Makes the client stop waiting for an unresponsive store shortly after `interrupt` is set.
    pub fn with_interrupt(mut self, interrupt: &Interrupt) -> Client {
        self.grace_period = GracePeriod { interrupt: interrupt.clone(), is_over: Arc::default() };
        self
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        self.grace_period.interrupt.is_set()
    }

    /// Makes the client write sidecars, with the given parity.
    pub fn with_sidecars(self, parity: ParityChoice, observer: Option<RepairObserver>) -> Client {
        Client { parity: Some(parity), repair_tracker: RepairTracker::new(observer), ..self }
    }

    /// How much parity new objects get; `None` for a client that writes no sidecars.
    pub(super) fn parity_ratio(&self) -> Option<ParityRatio> {
        Some(match self.parity? {
            ParityChoice::Fixed(ratio) => ratio,
            ParityChoice::ByStore if self.verifies_checksums() => ParityRatio::OFF,
            ParityChoice::ByStore => ParityRatio::DEFAULT,
        })
    }

    /// Whether every underlying store is known to verify checksums, as buckets do. Such stores keep redundancy of their
    /// own. Sends no request.
    pub fn verifies_checksums(&self) -> bool {
        self.servers().iter().all(|(location, server)| {
            Scheme::of(location).is_bucket()
                || server.as_ref().is_some_and(|server| server.verifies_checksums)
        })
    }

    pub(crate) fn repair_tracker(&self) -> &RepairTracker {
        &self.repair_tracker
    }

    pub fn store(&self) -> &Arc<dyn Store> {
        &self.store
    }

    pub fn location(&self) -> String {
        self.store.location()
    }

    /// Makes `create` check whether a contested key exists first, for stores that may overwrite it.
    pub(crate) fn check_before_create(&self) {
        self.checks_before_create.store(true, Ordering::Relaxed);
    }

    /// Creates an object, and then its sidecar.
    pub fn create(&self, key: &ObjectKey, body: Bytes) -> Result<(), StoreError> {
        self.create_without_sidecar(key, body.clone()).map(|()| self.add_sidecar(key, &body))
    }

    /// Creates an object only; the caller writes its sidecar.
    pub(crate) fn create_without_sidecar(&self, key: &ObjectKey, body: Bytes) -> Result<(), StoreError> {
        if self.checks_before_create.load(Ordering::Relaxed) && key.is_contested() && self.stat(key).is_ok() {
            return Err(StoreError::AlreadyExists { location: self.location(), key: key.to_string() });
        }
        self.prefetch.invalidate(key);
        self.block_on(self.store.create(key, body))
    }

    /// Tests whether the store refuses to create `key` again, so that racing creates have one winner.
    pub(crate) fn has_exclusive_create(&self, key: &ObjectKey, body: &Bytes) -> Result<bool, StoreError> {
        let lacks_exclusive_create =
            || self.backends().iter().any(|backend| backend.lacks_exclusive_create());
        if lacks_exclusive_create() {
            return Ok(false);
        }
        // Try twice: one success may be due to a lost refusal, or to a replica that lacked the object.
        for _ in 0..2 {
            match self.block_on(self.store.create(key, body.clone())) {
                Ok(()) => {}
                // Some stores discover that they lack exclusive create only when a key already exists.
                Err(StoreError::AlreadyExists { .. }) => return Ok(!lacks_exclusive_create()),
                Err(error) => return Err(error),
            }
        }
        Ok(false)
    }

    pub fn put(&self, key: &ObjectKey, body: Bytes) -> Result<(), StoreError> {
        self.prefetch.invalidate(key);
        self.block_on(self.store.put(key, body))
    }

    /// Starts `request` now, if the store is in a cloud: over SSH, another connection costs more than it saves.
    pub(crate) fn prefetch(&self, request: PrefetchRequest) {
        if self.store.vault().is_some()
            || self.store.replicas().is_none() && Scheme::of(&self.location()) == Scheme::Rclone
        {
            self.start_prefetch(request);
        }
    }

    pub(super) fn start_prefetch(&self, request: PrefetchRequest) {
        if let Some(executor) = &self.executor {
            self.prefetch.start(executor.runtime(), Arc::clone(&self.store), request);
        }
    }

    /// The outcome of `make_request`, if it was started early.
    fn take_prefetched(
        &self,
        make_request: impl FnOnce() -> PrefetchRequest,
    ) -> Option<Result<PrefetchResponse, StoreError>> {
        self.executor.as_ref()?;
        let prefetch_task = self.prefetch.take(&make_request())?;
        Some(self.block_on(Box::pin(async {
            // The task is cancelled only with the runtime, which this client keeps, so an error is a panic.
            prefetch_task.task.await.unwrap_or_else(|error| panic::resume_unwind(error.into_panic()))
        })))
    }

    /// The whole object; prefer [`Client::get_bounded`], because the store may return any size.
    pub fn get(&self, key: &ObjectKey) -> Result<Bytes, StoreError> {
        self.get_bounded(key, u64::MAX)
    }

    pub fn get_bounded(&self, key: &ObjectKey, max_bytes: u64) -> Result<Bytes, StoreError> {
        match self.take_prefetched(|| PrefetchRequest::Get(key.clone(), max_bytes)).transpose()? {
            Some(PrefetchResponse::Body(body)) => Ok(body),
            _ => self.block_on(self.store.get_bounded(key, max_bytes)),
        }
    }

    pub fn get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
        let body = self.block_on(self.store.get_range(key, range.clone()))?;
        // Every backend is checked here again, because a server may return any number of bytes.
        check_length(body, &*self.store, key, range)
    }

    pub fn stat(&self, key: &ObjectKey) -> Result<ObjectMeta, StoreError> {
        match self.take_prefetched(|| PrefetchRequest::Stat(key.clone())).transpose()? {
            Some(PrefetchResponse::Meta(meta)) => Ok(meta),
            _ => self.block_on(self.store.stat(key)),
        }
    }

    pub fn list(&self, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError> {
        match self.take_prefetched(|| PrefetchRequest::List(prefix.into())).transpose()? {
            Some(PrefetchResponse::Listing(listed)) => Ok(listed),
            _ => self.block_on(self.store.list(prefix)),
        }
    }

    /// Whether a backup is going on without its write quorum.
    pub(crate) fn is_below_quorum(&self) -> bool {
        self.store.replicas().is_some_and(|replicas| replicas.replica_set().is_below_quorum())
    }

    /// Like [`Client::list`], but omits objects held by fewer replicas than the write quorum.
    pub fn list_stored(&self, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError> {
        match self.with_replicas(|set| set.list_stored(prefix)) {
            Some(listed) => listed,
            None => self.list(prefix),
        }
    }

    /// Deletes `keys` in any order; `repo::objects::delete` holds the permit.
    pub(crate) fn delete_permitted(
        &self,
        _: impl DeletePermit,
        keys: &[ObjectKey],
    ) -> Result<(), StoreError> {
        keys.iter().for_each(|key| self.prefetch.invalidate(key));
        match keys {
            [only] => self.delete(only),
            keys => self.delete_all(keys),
        }
    }

    #[cfg(not(test))]
    pub(super) fn delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        self.block_on(self.store.delete(key))
    }

    /// Tests delete objects to simulate loss, and need no permit.
    #[cfg(test)]
    pub(crate) fn delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        self.prefetch.invalidate(key);
        self.block_on(self.store.delete(key))
    }

    pub fn replica_set(&self) -> Option<&Arc<ReplicaSet>> {
        self.store.replicas().map(ReplicatedStore::replica_set)
    }

    /// The replicas in their configured order; none for a single store.
    pub fn replica_members(&self) -> &[Arc<Replica>] {
        self.replica_set().map(|set| set.members()).unwrap_or_default()
    }

    pub fn replica_state(&self) -> Option<ReplicaSetState> {
        self.replica_set().map(|set| set.state())
    }

    /// Runs an operation on the individual replicas, if the store has several.
    pub fn with_replicas<'a, T, F: Future<Output = T> + 'a>(
        &'a self,
        work: impl FnOnce(&'a Arc<ReplicaSet>) -> F,
    ) -> Option<T> {
        let set = self.replica_set()?;
        self.executor.as_ref().map(|executor| executor.runtime().block_on(work(set)))
    }

    /// Like `with_replicas`, but returns `None` after an interrupt, for work that does not check for it.
    pub(crate) fn with_replicas_interruptible<'a, T, F: Future<Output = T> + 'a>(
        &'a self,
        work: impl FnOnce(&'a Arc<ReplicaSet>) -> F,
    ) -> Option<T> {
        let set = self.replica_set()?;
        self.executor.as_ref().and_then(|executor| self.block_on_interruptible(executor, work(set)))
    }

    /// Names of the unreachable replicas, which may hold objects that the others lack.
    pub fn unreachable_replicas(&self) -> Vec<String> {
        let state = self.replica_state();
        let unreachable = state.into_iter().flat_map(|state| state.replicas).filter(|one| !one.is_reachable);
        unreachable.map(|one| one.name).collect()
    }

    /// True if the replicas had not chosen a body for the contested `key` when it was last read.
    pub(crate) fn is_undecided(&self, key: &ObjectKey) -> bool {
        self.store.replicas().is_some_and(|replicas| replicas.replica_set().is_undecided(key))
    }

    /// Notes that a copy of `key` does not verify, so that another replica is asked next time.
    pub(crate) fn mark_suspect(&self, key: &ObjectKey) {
        if let Some(replicas) = self.store.replicas() {
            replicas.replica_set().mark_suspect(key);
        }
    }

    /// The underlying stores: the replicas in use, or the one store.
    fn backends(&self) -> Vec<Arc<dyn Store>> {
        match self.store.replicas() {
            Some(replicas) => {
                replicas.replica_set().members().iter().filter_map(|member| member.store()).collect()
            }
            None => vec![Arc::clone(&self.store)],
        }
    }

    /// The location of each underlying store, and what is known about its server if it is reached over SSH.
    pub fn servers(&self) -> Vec<(String, Option<ServerCapabilities>)> {
        let location_and_server =
            |backend: &Arc<dyn Store>| (backend.location(), backend.server_capabilities());
        let Some(replicas) = self.store.replicas() else { return vec![location_and_server(&self.store)] };
        let members = replicas.replica_set().members().iter();
        members
            .map(|member| {
                member.store().as_ref().map_or((member.spec.url.clone(), None), location_and_server)
            })
            .collect()
    }

    /// Locks new objects as the repository's config says, wherever objects can be locked.
    pub(crate) fn set_recorded_lock(&self, policy: LockPolicy) {
        for backend in self.backends() {
            if let Some(vault) = backend.vault() {
                vault.set_recorded_lock(policy);
            }
        }
    }

    /// The weakest policy by which the underlying stores lock objects; `None` if one of them locks nothing.
    pub fn weakest_lock_policy(&self) -> Option<LockPolicy> {
        let policies: Option<Vec<LockPolicy>> =
            self.backends().iter().map(|backend| backend.vault()?.lock_policy()).collect();
        policies?.into_iter().min_by_key(|policy| (policy.mode, policy.duration))
    }

    /// Whether any underlying store has a lock policy but left the object `key` unlocked.
    pub(crate) fn is_lock_missing(&self, key: &ObjectKey) -> Result<bool, StoreError> {
        for backend in self.backends() {
            if let Some(vault) = backend.vault().filter(|vault| vault.lock_policy().is_some())
                && self.block_on(vault.retention(key, None))?.is_none()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether any underlying store has a lock policy or, according to its last listing, may have `key` in an archive
    /// class. Sends no request.
    pub(crate) fn may_be_cold_or_locked(&self, key: &ObjectKey) -> bool {
        self.backends().iter().any(|backend| {
            backend.cold_storage().is_some_and(|archive| archive.may_be_cold(key))
                || backend.vault().is_some_and(|vault| vault.lock_policy().is_some())
        })
    }

    /// Whether any underlying store has billing terms for the pack `key` that satisfy `predicate`. Sends no request.
    pub(crate) fn has_billing_terms(
        &self,
        key: &ObjectKey,
        predicate: impl Fn(BillingTerms) -> bool,
    ) -> bool {
        self.backends().iter().filter_map(|backend| backend.cold_storage()?.billing_terms(key)).any(predicate)
    }

    /// The location of an underlying directory store that lacks space for another `bytes`, if any.
    pub(crate) fn location_without_room(&self, bytes: u64) -> Option<String> {
        self.backends()
            .iter()
            .map(|backend| backend.location())
            .find(|location| !reserve::leaves_room(Path::new(location), bytes))
    }

    /// Whether any underlying store says that `key` is locked at `now`.
    pub(crate) fn is_locked(&self, key: &ObjectKey, now: Timestamp) -> bool {
        let retention =
            |backend: &Arc<dyn Store>| self.block_on(backend.vault()?.retention(key, None)).ok()?;
        self.backends().iter().filter_map(retention).any(|retention| retention.until > now)
    }

    /// When `key` was deleted, if a versioned bucket still holds it; `None` otherwise or if unknown.
    pub(crate) fn deleted_at(&self, key: &ObjectKey) -> Option<Timestamp> {
        self.backends().iter().find_map(|backend| {
            let versions = self.block_on(backend.vault()?.versions(key.as_str())).ok()?;
            let newest = versions.first().filter(|newest| newest.is_delete_marker)?;
            versions.iter().any(|one| !one.is_delete_marker).then_some(newest.modified)
        })
    }

    /// Starts creating an object. The caller must limit concurrency: each call costs memory or a thread.
    pub fn create_in_background(&self, key: ObjectKey, body: Bytes) -> PendingCreate {
        self.create_as_transfer(key, body, None)
    }

    /// Like [`Self::create_in_background`], and ends `transfer` when the object is stored or has failed.
    pub(super) fn create_as_transfer(
        &self,
        key: ObjectKey,
        body: Bytes,
        transfer: Option<Transfer>,
    ) -> PendingCreate {
        let (name, bytes, client) = (key.clone(), body.len(), self.clone());
        let Some(executor) = &self.executor else {
            return self.spawn_create(&name, bytes, transfer, move || client.create(&key, body));
        };
        self.prefetch.invalidate(&key);
        let ((sender, receiver), store, contents) = (mpsc::channel(), Arc::clone(&self.store), body.clone());
        let (on_stored, stored) = mpsc::channel();
        executor.runtime().spawn(async move {
            let result = store.create(&key, body).await;
            // The receivers are gone if the run was interrupted.
            let _ = (on_stored.send(result.is_ok()), sender.send(result));
            drop(transfer);
        });
        let sidecar = self.sidecar_layout_of(&name, bytes as u64).map(|layout| {
            let key = name.clone();
            self.spawn_create(&name, layout.file_bytes() as usize, None, move || {
                let sidecar = file::encode(layout, &contents);
                drop(contents);
                if stored.recv() == Ok(true) {
                    client.warn_if_unprotected(client.store_sidecar(&key, sidecar));
                }
                Ok(())
            })
        });
        PendingCreate { sidecar: sidecar.map(Box::new), ..PendingCreate::new(receiver, self, &name, bytes) }
    }

    /// Runs `create` on a new thread. `key` and `bytes` are the object's name and size.
    pub(super) fn spawn_create(
        &self,
        key: &ObjectKey,
        bytes: usize,
        transfer: Option<Transfer>,
        create: impl FnOnce() -> Result<(), StoreError> + Send + 'static,
    ) -> PendingCreate {
        let (sender, receiver) = mpsc::channel();
        // If the thread cannot start, the sender is dropped and the receiver reports the failure.
        let _ = thread::Builder::new()
            .name("store-create".into())
            .spawn(move || drop((sender.send(create()), transfer)));
        PendingCreate::new(receiver, self, key, bytes)
    }

    /// Blocks until `operation` completes or is abandoned after an interrupt.
    pub fn block_on<T>(&self, mut operation: StoreFuture<'_, T>) -> Result<T, StoreError> {
        let executor = match &self.executor {
            Some(executor) => Arc::clone(executor),
            None => {
                // A blocking store finishes on the first poll, unless called from a runtime thread.
                if let Poll::Ready(result) = operation.as_mut().poll(&mut Context::from_waker(Waker::noop()))
                {
                    return result;
                }
                Executor::shared(&*self.store)?
            }
        };
        self.block_on_interruptible(&executor, operation)
            .unwrap_or_else(|| Err(StoreError::Interrupted { location: self.location() }))
            .inspect_err(|_| self.prefetch.clear())
    }

    /// Blocks until `work` completes; `None` if it is abandoned after an interrupt.
    fn block_on_interruptible<T>(&self, executor: &Executor, work: impl Future<Output = T>) -> Option<T> {
        executor.runtime().block_on(async {
            let (mut work, mut interrupted_at) = (pin!(work), None);
            loop {
                match tokio::time::timeout(POLL_INTERVAL, &mut work).await {
                    Ok(done) => return Some(done),
                    Err(_) if self.grace_period.has_expired(&mut interrupted_at, 0) => return None,
                    Err(_) => {}
                }
            }
        })
    }
}

/// Returns `body` if its length matches `range`, otherwise `ShortRead`.
pub(super) fn check_length(
    body: Bytes,
    store: &dyn Store,
    key: &ObjectKey,
    range: Range<u64>,
) -> Result<Bytes, StoreError> {
    let received_bytes = body.len() as u64;
    if range.end.checked_sub(range.start) == Some(received_bytes) {
        return Ok(body);
    }
    let size = range.start.saturating_add(received_bytes);
    Err(StoreError::ShortRead { location: store.location(), key: key.to_string(), range, size })
}

#[derive(Debug)]
struct Executor(Option<Runtime>);

impl Executor {
    /// Returns the shared executor, starting it if necessary.
    fn shared(store: &dyn Store) -> Result<Arc<Executor>, StoreError> {
        static SHARED: Mutex<Weak<Executor>> = Mutex::new(Weak::new());
        let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(executor) = shared.upgrade() {
            return Ok(executor);
        }
        let runtime = Builder::new_multi_thread().worker_threads(2).thread_name("store").enable_all().build();
        let runtime = runtime.map_err(|source| StoreError::Io {
            location: store.location(),
            key: "the async runtime".into(),
            action: "start the threads of",
            source,
        })?;
        let executor = Arc::new(Executor(Some(runtime)));
        *shared = Arc::downgrade(&executor);
        Ok(executor)
    }

    fn runtime(&self) -> &Runtime {
        // Only `drop` takes the runtime out.
        self.0.as_ref().expect("the runtime is taken out only when dropped")
    }
}

impl Drop for Executor {
    /// Does not wait for operations: each `PendingCreate` holds a client, and so keeps the runtime alive.
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// An object being created. Dropping it ends the wait, but the object may still appear.
#[derive(Debug)]
#[must_use = "an object is durable only once `PendingCreate::wait` has succeeded"]
pub struct PendingCreate {
    receiver: Receiver<Result<(), StoreError>>,
    result: Option<Result<(), StoreError>>,
    client: Client,
    key: String,
    bytes: usize,
    /// The write that follows this one on a remote store.
    sidecar: Option<Box<PendingCreate>>,
}

impl PendingCreate {
    fn new(
        receiver: Receiver<Result<(), StoreError>>,
        client: &Client,
        key: &ObjectKey,
        bytes: usize,
    ) -> Self {
        Self { receiver, result: None, client: client.clone(), key: key.to_string(), bytes, sidecar: None }
    }

    /// Blocks until the object and its sidecar are durable, or the write fails or is abandoned after an interrupt.
    pub fn wait(self) -> Result<(), StoreError> {
        self.wait_for_object()?.map_or(Ok(()), Self::wait)
    }

    /// Like `wait`, but returns the write of the sidecar, if that may still be going on.
    pub(crate) fn wait_for_object(mut self) -> Result<Option<Self>, StoreError> {
        let mut interrupted_at = None;
        loop {
            if let Some(result) = self.poll_outcome(POLL_INTERVAL) {
                return result.map(|()| self.sidecar.map(|sidecar| *sidecar));
            }
            if self.client.grace_period.has_expired(&mut interrupted_at, self.bytes) {
                return Err(StoreError::Interrupted { location: self.client.location() });
            }
        }
    }

    /// Whether `wait_for_object` would return at once.
    pub(crate) fn is_done(&mut self) -> bool {
        self.result = self.poll_outcome(Duration::ZERO);
        self.result.is_some()
    }

    /// The outcome, if it is known within `timeout`.
    fn poll_outcome(&mut self, timeout: Duration) -> Option<Result<(), StoreError>> {
        if self.result.is_some() {
            return self.result.take();
        }
        match self.receiver.recv_timeout(timeout) {
            Ok(result) => Some(result),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => Some(Err(StoreError::Io {
                location: self.client.location(),
                key: self.key.clone(),
                action: "write",
                source: io::Error::other("the writer thread exited early or could not be started"),
            })),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;
    use std::sync::Arc;
    use std::time::{Duration, Instant};

    use bytes::Bytes;

    use super::Client;
    use crate::base::error_kind::ErrorKind;
    use crate::base::monitor::Interrupt;
    use crate::store::error::StoreError;
    use crate::store::faulty::{Fault, FaultPlan, FaultyStore};
    use crate::store::key::ObjectKey;
    use crate::store::memory::MemoryStore;
    use crate::store::operation::StoreOperation;
    use crate::store::recording::RecordingStore;
    use crate::store::sidecar::ratio::{ParityChoice, ParityRatio};
    use crate::store::{BlockingStore, ObjectMeta, sidecar};

    fn key() -> ObjectKey {
        ObjectKey::new("packs/00/a").unwrap()
    }

    #[test]
    fn only_stores_that_do_not_block_by_nature_get_a_runtime_and_they_share_it() {
        let memory = Client::new(Arc::new(MemoryStore::new())).unwrap();
        assert!(memory.executor.is_none());
        let wrapped = || Client::new(Arc::new(RecordingStore::new(Arc::new(MemoryStore::new())))).unwrap();
        let (one, two) = (wrapped().executor.unwrap(), wrapped().executor);
        // Other tests may have ended the one and begun another meanwhile, but never while it is held.
        assert!(two.is_none_or(|two| Arc::ptr_eq(&one, &two)));
    }

    #[test]
    fn a_pending_create_outlives_its_client() {
        for client in [
            Client::new(Arc::new(MemoryStore::new())).unwrap(),
            Client::new(Arc::new(RecordingStore::new(Arc::new(MemoryStore::new())))).unwrap(),
        ] {
            let pending = client.create_in_background(key(), Bytes::from_static(b"a"));
            drop(client);
            pending.wait().unwrap();
        }
    }

    #[test]
    fn a_sidecar_follows_its_object_and_can_be_awaited_apart() {
        let client_of = |plan: FaultPlan| {
            let store = Arc::new(FaultyStore::new(Arc::new(MemoryStore::new()), plan));
            Client::new(store).unwrap().with_sidecars(ParityChoice::Fixed(ParityRatio::DEFAULT), None)
        };
        let pack = ObjectKey::new(format!("packs/ab/{}", "ab".repeat(16))).unwrap();
        let create = |client: &Client| client.create_in_background(pack.clone(), vec![7; 100_000].into());
        let failing =
            |prefix, fault| FaultPlan::new(1).chance(1.0, fault).only(StoreOperation::Create).under(prefix);

        let client = client_of(FaultPlan::new(1));
        create(&client).wait().unwrap();
        assert_eq!(client.list("").unwrap().len(), 2);

        let client = client_of(failing(sidecar::PREFIX, Fault::Stall));
        assert!(!create(&client).wait_for_object().unwrap().unwrap().is_done());
        client.stat(&pack).unwrap();

        let client = client_of(failing("packs/", Fault::Deny));
        let mut pending = create(&client);
        pending.sidecar.take().unwrap().wait().unwrap();
        assert!(pending.wait().is_err() && client.list("").unwrap().is_empty());
    }

    #[test]
    fn a_store_that_never_answers_is_given_up_a_moment_after_the_interrupt() {
        let plan = FaultPlan::new(1).chance(1.0, Fault::Stall);
        let silent = Arc::new(FaultyStore::new(Arc::new(MemoryStore::new()), plan));
        let interrupt = Interrupt::default();
        let client = Client::new(silent).unwrap().with_interrupt(&interrupt);
        let pending = client.create_in_background(key(), Bytes::from_static(b"a"));
        interrupt.set();
        let begun = Instant::now();
        for error in
            [client.get(&key()).unwrap_err(), pending.wait().unwrap_err(), client.list("").unwrap_err()]
        {
            assert_eq!(error.kind(), ErrorKind::Interrupted, "{error}");
        }
        assert!(begun.elapsed() < Duration::from_secs(60), "each operation waits anew");
    }

    /// Panics at whatever is asked.
    #[derive(Clone, Debug)]
    struct Panicking;

    impl BlockingStore for Panicking {
        fn blocking_location(&self) -> String {
            "nowhere".into()
        }
        fn blocking_create(&self, _: &ObjectKey, _: &Bytes) -> Result<(), StoreError> {
            panic!("as the test wants it")
        }
        fn blocking_put(&self, _: &ObjectKey, _: &Bytes) -> Result<(), StoreError> {
            unreachable!()
        }
        fn blocking_get(&self, _: &ObjectKey, _: u64) -> Result<Bytes, StoreError> {
            unreachable!()
        }
        fn blocking_get_range(&self, _: &ObjectKey, _: Range<u64>) -> Result<Bytes, StoreError> {
            unreachable!()
        }
        fn blocking_stat(&self, _: &ObjectKey) -> Result<ObjectMeta, StoreError> {
            unreachable!()
        }
        fn blocking_list(&self, _: &str) -> Result<Vec<ObjectMeta>, StoreError> {
            unreachable!()
        }
        fn blocking_delete(&self, _: &ObjectKey) -> Result<(), StoreError> {
            unreachable!()
        }
    }

    #[test]
    fn whoever_waits_hears_of_a_create_that_panicked() {
        let direct = Client::new(Arc::new(Panicking)).unwrap();
        let wrapped = Client::new(Arc::new(RecordingStore::new(Arc::new(Panicking)))).unwrap();
        for client in [direct, wrapped] {
            let error = client.create_in_background(key(), Bytes::new()).wait().unwrap_err();
            let message = error.to_string();
            assert!(message.contains("nowhere") && message.contains("packs/00/a"), "{message}");
        }
    }
}
