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

use crate::store::action::Action;
use crate::store::archive::Archive;
use crate::store::bandwidth::Bandwidth;
use crate::store::clock::{Clock, RealClock, within};
use crate::store::connections::Connections;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::random::Random;
use crate::store::remote::attempts::Attempts;
use crate::store::ssh::ServerFacts;
use crate::store::tuning::Tuning;
use crate::store::vault::Vault;
use crate::store::{ObjectMeta, Store, StoreFuture};

/// Maximum read-backs of a write. A mismatch is believed once two consecutive reads agree.
const READ_BACKS_MAX: u32 = 8;
/// The speed below which a transfer counts as stalled.
const SLOWEST_BYTES_PER_SECOND: u64 = 64 << 10;
/// Cap on the size used to calculate a read's time limit.
const READ_MAX_BYTES: u64 = 64 << 20;
/// Time limit multiplier for listings, which take many requests.
const LISTING_FACTOR: u32 = 10;
/// How long a store may be silent before the user is notified.
const SILENCE_MAX: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub struct RemoteStore {
    inner: Arc<dyn Store>,
    tuning: Tuning,
    clock: Arc<dyn Clock>,
    random: Random,
    connections: Connections,
    upload: Bandwidth,
    download: Bandwidth,
    has_answered: AtomicBool,
    /// Set once the store has accepted the credentials of a request.
    has_accepted: AtomicBool,
    /// Set once the user was notified of an interrupted download.
    has_resumed: AtomicBool,
    has_notified: AtomicBool,
}

#[derive(Debug)]
struct Task {
    action: Action,
    key: String,
    sent_bytes: u64,
    /// Bytes charged to the download limit in advance, so that concurrent reads take turns.
    expected_bytes: u64,
    limit: Duration,
}

/// The result of reading back an object after a write.
enum Found {
    Own,
    Other,
    Nothing,
}

impl RemoteStore {
    pub fn new(inner: Arc<dyn Store>, tuning: Tuning, clock: Arc<dyn Clock>, random: Random) -> Self {
        let counters = Arc::clone(&tuning.counters);
        Self {
            inner,
            connections: Connections::new(tuning.connections_max, Arc::clone(&clock), counters),
            upload: Bandwidth::new(Arc::clone(&clock)),
            download: Bandwidth::new(Arc::clone(&clock)),
            tuning,
            clock,
            random,
            has_answered: AtomicBool::new(false),
            has_accepted: AtomicBool::new(false),
            has_resumed: AtomicBool::new(false),
            has_notified: AtomicBool::new(false),
        }
    }

    /// Describes a request that transfers at most `bytes`.
    fn task(&self, action: Action, key: impl ToString, bytes: u64) -> Task {
        let factor = if action == Action::List { LISTING_FACTOR } else { 1 };
        let for_bytes = Duration::from_secs(bytes / SLOWEST_BYTES_PER_SECOND);
        let limit = self.tuning.attempt_limit.saturating_mul(factor).saturating_add(for_bytes);
        Task { action, key: key.to_string(), sent_bytes: 0, expected_bytes: 0, limit }
    }

    /// Describes a read. `bytes` is unverified, so it is capped when calculating the time limit.
    fn reading(&self, action: Action, key: &Key, bytes: u64) -> Task {
        self.task(action, key, bytes.min(READ_MAX_BYTES))
    }

    fn sending(&self, action: Action, key: &Key, body: &Bytes) -> Task {
        let sent_bytes = body.len() as u64;
        Task { sent_bytes, ..self.task(action, key, sent_bytes) }
    }

    /// Makes one attempt; `received` returns the size of the result in bytes.
    async fn attempt<T>(
        &self,
        task: &Task,
        tries: &Attempts<'_>,
        operation: StoreFuture<'_, T>,
        received: fn(&T) -> u64,
    ) -> Result<T, StoreError> {
        let rates = self.tuning.rates();
        if let Some(rate) = rates.upload.filter(|_| task.sent_bytes > 0) {
            self.upload.take(task.sent_bytes, rate).await;
        }
        if let Some(rate) = rates.download {
            self.download.take(task.expected_bytes, rate).await;
        }
        let connection = self.connections.enter().await;
        if let Some(preparing) = self.inner.prepare() {
            preparing.await?;
        }
        let limit = tries.limit(task);
        let result = within(&*self.clock, limit, operation).await.unwrap_or_else(|| {
            let why = format!("no answer within {} s", limit.as_secs_f32().ceil());
            let source = io::Error::new(io::ErrorKind::TimedOut, why);
            let (location, key) = (self.location(), task.key.clone());
            Err(StoreError::Io { location, key, action: task.action.as_str(), source })
        });
        if let Some(rate) = rates.download {
            self.download.charge(result.as_ref().map_or(0, received), rate);
        }
        if !matches!(result, Err(StoreError::Io { .. } | StoreError::Expired { .. })) {
            self.has_answered.store(true, Ordering::Relaxed);
        }
        if !result.as_ref().is_err_and(StoreError::is_transient) {
            self.has_accepted.store(true, Ordering::Relaxed);
            self.has_notified.store(false, Ordering::Relaxed);
        }
        connection.leave(&result);
        result
    }

    /// Runs an operation that can safely be repeated.
    fn repeat<'a, T: Send + 'a>(
        &'a self,
        task: Task,
        received: fn(&T) -> u64,
        operation: impl Fn() -> StoreFuture<'a, T> + Send + 'a,
    ) -> StoreFuture<'a, T> {
        self.notify_if_slow(Box::pin(async move {
            let mut tries = Attempts::begin(self);
            loop {
                let begun = operation();
                match self.attempt(&task, &tries, begun, received).await {
                    Err(error) if tries.again(&error).await => {}
                    result => return result,
                }
            }
        }))
    }

    /// Runs `work`, and notifies the user if the store's first answer is slow to arrive.
    fn notify_if_slow<'a, T: Send + 'a>(&'a self, mut work: StoreFuture<'a, T>) -> StoreFuture<'a, T> {
        if self.has_answered.load(Ordering::Relaxed) {
            return work;
        }
        Box::pin(async move {
            if let Some(done) = within(&*self.clock, SILENCE_MAX, work.as_mut()).await {
                return done;
            }
            if !self.has_answered.load(Ordering::Relaxed) {
                self.notify(|| format!("waiting for {}, which has not answered yet", self.location()));
            }
            work.await
        })
    }

    /// Notifies the user, at most once until the store answers again.
    fn notify(&self, text: impl FnOnce() -> String) {
        if let Some(notice) =
            self.tuning.notice.as_ref().filter(|_| !self.has_notified.swap(true, Ordering::Relaxed))
        {
            (notice.0)(&text());
        }
    }

    /// Reads `key` back after a write of `body` whose outcome is unknown.
    async fn read_back(
        &self,
        key: &Key,
        body: &Bytes,
        tries: &mut Attempts<'_>,
    ) -> Result<Found, StoreError> {
        let size = body.len() as u64;
        let task = self.task(Action::Get, key, size);
        let mut before: Option<Bytes> = None;
        for _ in 0..READ_BACKS_MAX {
            let read = self.attempt(&task, tries, self.inner.get_bounded(key, size), length).await;
            let error = match read {
                Ok(found) if found == *body => return Ok(Found::Own),
                // Damage in transit must not be mistaken for another writer's object.
                Ok(found) if before.as_ref() == Some(&found) => return Ok(Found::Other),
                Ok(found) => {
                    before = Some(found);
                    continue;
                }
                Err(StoreError::TooLarge { .. }) => return Ok(Found::Other),
                Err(StoreError::NotFound { .. }) => return Ok(Found::Nothing),
                // Credentials that may add a pack may lack the right to read it.
                Err(StoreError::Denied { .. }) if !key.is_contested() => {
                    match self.look_up(key, size).await {
                        Ok(found) => return Ok(found),
                        Err(error) => error,
                    }
                }
                Err(error) => error,
            };
            if !tries.again(&error).await {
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
    async fn look_up(&self, key: &Key, size: u64) -> Result<Found, StoreError> {
        let listed = self.inner.list(&format!("{}/", key.split().0)).await?;
        Ok(match listed.iter().find(|meta| meta.key == *key) {
            Some(meta) if meta.size == size => Found::Own,
            Some(_) => Found::Other,
            None => Found::Nothing,
        })
    }
}

fn length(body: &Bytes) -> u64 {
    body.len() as u64
}

fn nothing<T>(_: &T) -> u64 {
    0
}

impl Store for RemoteStore {
    fn location(&self) -> String {
        self.inner.location()
    }

    fn server(&self) -> Option<ServerFacts> {
        self.inner.server()
    }

    fn is_lax(&self) -> bool {
        self.inner.is_lax()
    }

    fn vault(&self) -> Option<&dyn Vault> {
        self.inner.vault().map(|_| self as &dyn Vault)
    }

    fn archive(&self) -> Option<&dyn Archive> {
        self.inner.archive().map(|_| self as &dyn Archive)
    }

    fn create<'a>(&'a self, key: &'a Key, body: Bytes) -> StoreFuture<'a, ()> {
        let task = self.sending(Action::Create, key, &body);
        self.notify_if_slow(Box::pin(async move {
            let mut tries = Attempts::begin(self);
            let mut doubt: Option<StoreError> = None;
            loop {
                let begun = self.inner.create(key, body.clone());
                let Err(mut error) = self.attempt(&task, &tries, begun, nothing).await else {
                    return Ok(());
                };
                if let (StoreError::AlreadyExists { .. }, Some(doubted)) = (&error, doubt.take()) {
                    match self.read_back(key, &body, &mut tries).await? {
                        Found::Own => {
                            self.tuning.counters.note(|counts| counts.lost_acknowledgements += 1);
                            return Ok(());
                        }
                        Found::Other => return Err(error),
                        // The object was deleted before the read-back, so the outcome is still unknown.
                        Found::Nothing => error = doubted,
                    }
                }
                if !tries.again(&error).await {
                    return Err(error);
                }
                // A write that failed with a transient error may have been carried out.
                doubt = Some(error);
            }
        }))
    }

    fn put<'a>(&'a self, key: &'a Key, body: Bytes) -> StoreFuture<'a, ()> {
        self.repeat(self.sending(Action::Put, key, &body), nothing, move || self.inner.put(key, body.clone()))
    }

    fn get_bounded<'a>(&'a self, key: &'a Key, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        let whole = move || self.inner.get_bounded(key, max_bytes);
        self.read_whole(key, max_bytes, whole, move |range| self.inner.get_range(key, range))
    }

    fn get_range<'a>(&'a self, key: &'a Key, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        self.read_range(key, range, move |range| self.inner.get_range(key, range))
    }

    fn stat<'a>(&'a self, key: &'a Key) -> StoreFuture<'a, ObjectMeta> {
        self.repeat(self.task(Action::Stat, key, 0), nothing, move || self.inner.stat(key))
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        self.repeat(self.task(Action::List, prefix, 0), nothing, move || self.inner.list(prefix))
    }

    /// Not retried: the caller falls back to the whole listing, which is.
    fn folders<'a>(&'a self, prefix: &'a str) -> Option<StoreFuture<'a, BTreeSet<String>>> {
        let (task, listing) = (self.task(Action::List, prefix, 0), self.inner.folders(prefix)?);
        Some(Box::pin(async move { self.attempt(&task, &Attempts::begin(self), listing, nothing).await }))
    }

    fn delete<'a>(&'a self, key: &'a Key) -> StoreFuture<'a, ()> {
        self.repeat(self.task(Action::Delete, key, 0), nothing, move || self.inner.delete(key))
    }

    /// Not retried: the caller falls back to single deletions, which are.
    fn delete_batch<'a>(&'a self, keys: &'a [Key]) -> Option<StoreFuture<'a, ()>> {
        let (task, deleting) = (self.task(Action::Delete, "objects", 0), self.inner.delete_batch(keys)?);
        Some(Box::pin(async move { self.attempt(&task, &Attempts::begin(self), deleting, nothing).await }))
    }
}

pub fn wrap(backend: Arc<dyn Store>, tuning: &Tuning) -> Arc<dyn Store> {
    let random = Random::seeded(RandomState::new().hash_one(0u8));
    Arc::new(RemoteStore::new(backend, tuning.clone(), Arc::new(RealClock(Instant::now())), random))
}

/// Like [`wrap`], with another clock and seed.
#[cfg(test)]
pub fn wrap_with(
    backend: Arc<dyn Store>,
    tuning: &Tuning,
    clock: Arc<dyn Clock>,
    random: Random,
) -> Arc<dyn Store> {
    Arc::new(RemoteStore::new(backend, tuning.clone(), clock, random))
}

#[cfg(test)]
mod tests;
