//! The wrapper around every remote store: enforces limits, times out stalled operations, and retries
//! transient failures.
//!
//! A permanent error fails at once; `attempts` decides about the others, and `reads` resumes interrupted downloads.
//! Waiting for bandwidth, credentials or a connection does not count against time limits, and no connection is held
//! between attempts.
//!
//! A write whose acknowledgement was lost is not a conflict. If a retry finds an existing object, the object
//! is read back, and the write succeeds if the contents match.

mod attempts;
mod reads;
mod vault;

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;

use crate::store::archive::ColdStorage;
use crate::store::bandwidth::Bandwidth;
use crate::store::clock::{AsyncClock, RealClock, with_timeout};
use crate::store::connections::ConcurrencyLimiter;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::operation::StoreOperation;
use crate::store::options::StoreOptions;
use crate::store::random::Random;
use crate::store::remote::attempts::RetryState;
use crate::store::ssh::ServerCapabilities;
use crate::store::vault::Vault;
use crate::store::{ObjectMeta, Store, StoreFuture};

/// Maximum read-backs of a write. A mismatch is believed once two consecutive reads agree.
const READ_BACKS_MAX: u32 = 8;
/// The speed below which a transfer counts as stalled.
const SLOWEST_BYTES_PER_SECOND: u64 = 64 << 10;
/// Cap on the size used to calculate a read's time limit.
const READ_MAX_BYTES: u64 = 64 << 20;
/// Time limit multiplier for listings, which take many requests.
const LIST_TIMEOUT_FACTOR: u32 = 10;
/// How long a store may be silent before the user is notified.
const SLOW_NOTICE_DELAY: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(crate) struct RemoteStore {
    inner: Arc<dyn Store>,
    options: StoreOptions,
    clock: Arc<dyn AsyncClock>,
    random: Random,
    limiter: ConcurrencyLimiter,
    upload_bandwidth: Bandwidth,
    download_bandwidth: Bandwidth,
    has_responded: AtomicBool,
    /// Set once the store has accepted the credentials of a request.
    has_authenticated: AtomicBool,
    /// Set once the user was notified of an interrupted download.
    has_notified_resume: AtomicBool,
    has_notified: AtomicBool,
}

#[derive(Debug)]
struct RequestSpec {
    action: StoreOperation,
    key: String,
    sent_bytes: u64,
    /// Bytes charged to the download limit in advance, so that concurrent reads share the bandwidth.
    expected_bytes: u64,
    timeout: Duration,
}

/// The result of reading back an object after a write.
enum ReadBack {
    Identical,
    Different,
    Missing,
}

impl RemoteStore {
    fn new(inner: Arc<dyn Store>, options: StoreOptions, clock: Arc<dyn AsyncClock>, random: Random) -> Self {
        let counters = Arc::clone(&options.counters);
        Self {
            inner,
            limiter: ConcurrencyLimiter::new(options.connections_max, Arc::clone(&clock), counters),
            upload_bandwidth: Bandwidth::new(Arc::clone(&clock)),
            download_bandwidth: Bandwidth::new(Arc::clone(&clock)),
            options,
            clock,
            random,
            has_responded: AtomicBool::new(false),
            has_authenticated: AtomicBool::new(false),
            has_notified_resume: AtomicBool::new(false),
            has_notified: AtomicBool::new(false),
        }
    }

    /// Describes a request that transfers at most `bytes`.
    fn request_spec(&self, action: StoreOperation, key: impl ToString, bytes: u64) -> RequestSpec {
        let factor = if action == StoreOperation::List { LIST_TIMEOUT_FACTOR } else { 1 };
        let transfer_time = Duration::from_secs(bytes / SLOWEST_BYTES_PER_SECOND);
        let timeout = self.options.attempt_timeout.saturating_mul(factor).saturating_add(transfer_time);
        RequestSpec { action, key: key.to_string(), sent_bytes: 0, expected_bytes: 0, timeout }
    }

    /// Describes a read. `bytes` is unverified, so it is capped when calculating the time limit.
    fn read_spec(&self, action: StoreOperation, key: &ObjectKey, bytes: u64) -> RequestSpec {
        self.request_spec(action, key, bytes.min(READ_MAX_BYTES))
    }

    fn write_spec(&self, action: StoreOperation, key: &ObjectKey, body: &Bytes) -> RequestSpec {
        let sent_bytes = body.len() as u64;
        RequestSpec { sent_bytes, ..self.request_spec(action, key, sent_bytes) }
    }

    /// Makes one attempt; `received` returns the size of the result in bytes.
    async fn attempt<T>(
        &self,
        spec: &RequestSpec,
        retry_state: &RetryState<'_>,
        operation: StoreFuture<'_, T>,
        received: fn(&T) -> u64,
    ) -> Result<T, StoreError> {
        let rates = self.options.current_rate_limits();
        if let Some(rate) = rates.upload.filter(|_| spec.sent_bytes > 0) {
            self.upload_bandwidth.take(spec.sent_bytes, rate).await;
        }
        if let Some(rate) = rates.download {
            self.download_bandwidth.take(spec.expected_bytes, rate).await;
        }
        let permit = self.limiter.acquire().await;
        if let Some(preparing) = self.inner.prepare() {
            preparing.await?;
        }
        let timeout = retry_state.attempt_timeout(spec);
        let result = with_timeout(&*self.clock, timeout, operation).await.unwrap_or_else(|| {
            let why = format!("no response within {} s", timeout.as_secs_f32().ceil());
            let source = io::Error::new(io::ErrorKind::TimedOut, why);
            let (location, key) = (self.location(), spec.key.clone());
            Err(StoreError::Io { location, key, action: spec.action.as_str(), source })
        });
        if let Some(rate) = rates.download {
            self.download_bandwidth.charge(result.as_ref().map_or(0, received), rate);
            if matches!(result, Err(StoreError::NotFound { .. })) {
                self.download_bandwidth.refund(spec.expected_bytes, rate);
            }
        }
        if !matches!(result, Err(StoreError::Io { .. } | StoreError::Expired { .. })) {
            self.has_responded.store(true, Ordering::Relaxed);
        }
        if !result.as_ref().is_err_and(StoreError::is_transient) {
            self.has_authenticated.store(true, Ordering::Relaxed);
            self.has_notified.store(false, Ordering::Relaxed);
        }
        permit.release(&result);
        result
    }

    /// Runs an operation that can safely be repeated.
    fn with_retries<'a, T: Send + 'a>(
        &'a self,
        spec: RequestSpec,
        received: fn(&T) -> u64,
        operation: impl Fn() -> StoreFuture<'a, T> + Send + 'a,
    ) -> StoreFuture<'a, T> {
        self.notify_if_slow(Box::pin(async move {
            let mut retry_state = RetryState::begin(self);
            loop {
                let request = operation();
                match self.attempt(&spec, &retry_state, request, received).await {
                    Err(error) if retry_state.wait_for_retry(&error).await => {}
                    result => return result,
                }
            }
        }))
    }

    /// Runs `work`, and notifies the user if the store's first response is slow to arrive.
    fn notify_if_slow<'a, T: Send + 'a>(&'a self, mut work: StoreFuture<'a, T>) -> StoreFuture<'a, T> {
        if self.has_responded.load(Ordering::Relaxed) {
            return work;
        }
        Box::pin(async move {
            if let Some(result) = with_timeout(&*self.clock, SLOW_NOTICE_DELAY, work.as_mut()).await {
                return result;
            }
            if !self.has_responded.load(Ordering::Relaxed) {
                self.notify(|| format!("waiting for {}, which has not responded yet", self.location()));
            }
            work.await
        })
    }

    /// Notifies the user, at most once until the store responds again.
    fn notify(&self, text: impl FnOnce() -> String) {
        if let Some(notice) =
            self.options.on_notice.as_ref().filter(|_| !self.has_notified.swap(true, Ordering::Relaxed))
        {
            (notice.0)(&text());
        }
    }

    /// Reads `key` back after a write of `body` whose outcome is unknown.
    async fn read_back(
        &self,
        key: &ObjectKey,
        body: &Bytes,
        retry_state: &mut RetryState<'_>,
    ) -> Result<ReadBack, StoreError> {
        let size = body.len() as u64;
        let spec = self.request_spec(StoreOperation::Get, key, size);
        let mut previous: Option<Bytes> = None;
        for _ in 0..READ_BACKS_MAX {
            let result = self.attempt(&spec, retry_state, self.inner.get_bounded(key, size), body_len).await;
            let error = match result {
                Ok(found) if found == *body => return Ok(ReadBack::Identical),
                // Damage in transit must not be mistaken for another writer's object.
                Ok(found) if previous.as_ref() == Some(&found) => return Ok(ReadBack::Different),
                Ok(found) => {
                    previous = Some(found);
                    continue;
                }
                Err(StoreError::TooLarge { .. }) => return Ok(ReadBack::Different),
                Err(StoreError::NotFound { .. }) => return Ok(ReadBack::Missing),
                // Credentials that may add a pack may lack permission to read it.
                Err(StoreError::Denied { .. }) if !key.is_contested() => {
                    match self.confirm_by_listing(key, size).await {
                        Ok(found) => return Ok(found),
                        Err(error) => error,
                    }
                }
                Err(error) => error,
            };
            if !retry_state.wait_for_retry(&error).await {
                return Err(error);
            }
        }
        Err(StoreError::Io {
            location: self.location(),
            key: key.to_string(),
            action: "read back",
            source: io::Error::other("every read returns different data"),
        })
    }

    /// Checks a write by listing, for credentials that cannot read. The key is unique, so its size suffices.
    async fn confirm_by_listing(&self, key: &ObjectKey, size: u64) -> Result<ReadBack, StoreError> {
        let listed = self.inner.list(&format!("{}/", key.split().0)).await?;
        Ok(match listed.iter().find(|meta| meta.key == *key) {
            Some(meta) if meta.size == size => ReadBack::Identical,
            Some(_) => ReadBack::Different,
            None => ReadBack::Missing,
        })
    }
}

fn body_len(body: &Bytes) -> u64 {
    body.len() as u64
}

fn no_bytes<T>(_: &T) -> u64 {
    0
}

impl Store for RemoteStore {
    fn location(&self) -> String {
        self.inner.location()
    }

    fn server_capabilities(&self) -> Option<ServerCapabilities> {
        self.inner.server_capabilities()
    }

    fn lacks_exclusive_create(&self) -> bool {
        self.inner.lacks_exclusive_create()
    }

    fn vault(&self) -> Option<&dyn Vault> {
        self.inner.vault().map(|_| self as &dyn Vault)
    }

    fn cold_storage(&self) -> Option<&dyn ColdStorage> {
        self.inner.cold_storage().map(|_| self as &dyn ColdStorage)
    }

    fn create<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        let spec = self.write_spec(StoreOperation::Create, key, &body);
        self.notify_if_slow(Box::pin(async move {
            let mut retry_state = RetryState::begin(self);
            let mut ambiguous_failure: Option<StoreError> = None;
            loop {
                let request = self.inner.create(key, body.clone());
                let Err(mut error) = self.attempt(&spec, &retry_state, request, no_bytes).await else {
                    return Ok(());
                };
                if let (StoreError::AlreadyExists { .. }, Some(earlier_error)) =
                    (&error, ambiguous_failure.take())
                {
                    match self.read_back(key, &body, &mut retry_state).await? {
                        ReadBack::Identical => {
                            self.options.counters.update(|counts| counts.lost_acknowledgements += 1);
                            return Ok(());
                        }
                        ReadBack::Different => return Err(error),
                        // The object was deleted before the read-back, so the outcome is still unknown.
                        ReadBack::Missing => error = earlier_error,
                    }
                }
                if !retry_state.wait_for_retry(&error).await {
                    return Err(error);
                }
                // A write that failed with a transient error may have been carried out.
                ambiguous_failure = Some(error);
            }
        }))
    }

    fn put<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        self.with_retries(self.write_spec(StoreOperation::Put, key, &body), no_bytes, move || {
            self.inner.put(key, body.clone())
        })
    }

    fn get_bounded<'a>(&'a self, key: &'a ObjectKey, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        let get_object = move || self.inner.get_bounded(key, max_bytes);
        self.read_object(key, max_bytes, get_object, move |range| self.inner.get_range(key, range))
    }

    fn get_range<'a>(&'a self, key: &'a ObjectKey, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        self.read_range(key, range, move |range| self.inner.get_range(key, range))
    }

    fn stat<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ObjectMeta> {
        self.with_retries(self.request_spec(StoreOperation::Stat, key, 0), no_bytes, move || {
            self.inner.stat(key)
        })
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        self.with_retries(self.request_spec(StoreOperation::List, prefix, 0), no_bytes, move || {
            self.inner.list(prefix)
        })
    }

    /// Not retried: the caller falls back to the whole listing, which is.
    fn list_folders<'a>(&'a self, prefix: &'a str) -> Option<StoreFuture<'a, BTreeSet<String>>> {
        let (spec, listing) =
            (self.request_spec(StoreOperation::List, prefix, 0), self.inner.list_folders(prefix)?);
        Some(Box::pin(async move { self.attempt(&spec, &RetryState::begin(self), listing, no_bytes).await }))
    }

    fn delete<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ()> {
        self.with_retries(self.request_spec(StoreOperation::Delete, key, 0), no_bytes, move || {
            self.inner.delete(key)
        })
    }

    /// Not retried: the caller falls back to single deletions, which are.
    fn delete_batch<'a>(&'a self, keys: &'a [ObjectKey]) -> Option<StoreFuture<'a, ()>> {
        let (spec, deleting) =
            (self.request_spec(StoreOperation::Delete, "objects", 0), self.inner.delete_batch(keys)?);
        Some(Box::pin(async move { self.attempt(&spec, &RetryState::begin(self), deleting, no_bytes).await }))
    }
}

pub fn wrap(backend: Arc<dyn Store>, options: &StoreOptions) -> Arc<dyn Store> {
    let random = Random::seeded(RandomState::new().hash_one(0u8));
    Arc::new(RemoteStore::new(backend, options.clone(), Arc::new(RealClock(Instant::now())), random))
}

/// Like [`wrap`], with another clock and seed.
#[cfg(test)]
pub(crate) fn wrap_with(
    backend: Arc<dyn Store>,
    options: &StoreOptions,
    clock: Arc<dyn AsyncClock>,
    random: Random,
) -> Arc<dyn Store> {
    Arc::new(RemoteStore::new(backend, options.clone(), clock, random))
}

#[cfg(test)]
mod tests;
