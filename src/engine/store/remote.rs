//! The wrapper around every remote store: enforces limits, times out stalled operations, and retries
//! transient failures.
//!
//! Waits between attempts are exponential with full jitter: a random time between zero and a bound that
//! doubles (Brooker 2015, "Exponential Backoff and Jitter", AWS Architecture Blog), so that not all clients
//! return to a recovering store at once. After throttling, the wait is longer, and at least as long as the
//! store asks. A permanent error fails at once. Waiting for bandwidth or a connection does not count against
//! time limits, and no connection is held between attempts.
//!
//! A write whose acknowledgement was lost is not a conflict. If a retry finds an existing object, the object
//! is read back, and the write succeeds if the contents match.
//!
//! If a store has never answered, its address may be misspelt, so retries stop after half a minute, or after
//! two seconds if it refuses connections. After three seconds the user is told what the program is waiting
//! for.

mod vault;

use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;

use crate::base::duration;
use crate::base::error_kind::chain;
use crate::store::action::Action;
use crate::store::archive::Archive;
use crate::store::bandwidth::Bandwidth;
use crate::store::clock::{Clock, RealClock, within};
use crate::store::connections::Connections;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::random::{Random, fraction};
use crate::store::tuning::Tuning;
use crate::store::vault::Vault;
use crate::store::{ObjectMeta, Store, StoreFuture};

/// Maximum pause that a store can request, so that a hostile store cannot stall the run forever.
const AFTER_MAX: Duration = Duration::from_secs(120);
/// Cap on the back-off, as a multiple of the first wait.
const WAIT_GROWTH_MAX: u32 = 200;
/// How much longer the wait is after throttling.
const THROTTLED_FACTOR: u32 = 10;
/// At least this many attempts are made, however long each takes.
const ATTEMPTS_MIN: u32 = 4;
/// Maximum read-backs of a write. A mismatch is believed once two consecutive reads agree.
const READ_BACKS_MAX: u32 = 8;
/// The speed below which a transfer counts as stalled.
const SLOWEST_BYTES_PER_SECOND: u64 = 64 << 10;
/// Cap on the size used to calculate a read's time limit.
const READ_MAX_BYTES: u64 = 64 << 20;
/// Minimum size of the pieces in which a range is read under a download limit.
const PIECE_MIN_BYTES: u64 = 256 << 10;
/// Time limit multiplier for listings, which take many requests.
const LISTING_FACTOR: u32 = 10;
/// Time limit per attempt until the store first answers. The first response is always small.
const FIRST_ATTEMPT_MAX: Duration = Duration::from_secs(10);
/// How long to retry a store that refuses connections and has never answered.
const REFUSED_MAX: Duration = Duration::from_secs(2);
/// How long a store may be silent before the user is told.
const SILENCE_MAX: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub struct RemoteStore {
    inner: Arc<dyn Store>,
    tuning: Tuning,
    clock: Arc<dyn Clock>,
    random: Random,
    connections: Connections,
    upload: Option<Bandwidth>,
    download: Option<Bandwidth>,
    has_answered: AtomicBool,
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

struct Attempts<'a> {
    store: &'a RemoteStore,
    made: u32,
    began: Duration,
}

/// The result of reading back an object after a write.
enum Found {
    Own,
    Other,
    Nothing,
}

impl RemoteStore {
    pub fn new(inner: Arc<dyn Store>, tuning: Tuning, clock: Arc<dyn Clock>, random: Random) -> Self {
        let bandwidth = |rate: Option<u64>| rate.map(|rate| Bandwidth::new(rate, Arc::clone(&clock)));
        let counters = Arc::clone(&tuning.counters);
        Self {
            inner,
            connections: Connections::new(tuning.connections_max, Arc::clone(&clock), counters),
            upload: bandwidth(tuning.upload_bytes_per_second),
            download: bandwidth(tuning.download_bytes_per_second),
            tuning,
            clock,
            random,
            has_answered: AtomicBool::new(false),
            has_notified: AtomicBool::new(false),
        }
    }

    /// A task that transfers at most `bytes`.
    fn task(&self, action: Action, key: impl ToString, bytes: u64) -> Task {
        let factor = if action == Action::List { LISTING_FACTOR } else { 1 };
        let for_bytes = Duration::from_secs(bytes / SLOWEST_BYTES_PER_SECOND);
        let limit = self.tuning.attempt_limit.saturating_mul(factor).saturating_add(for_bytes);
        Task { action, key: key.to_string(), sent_bytes: 0, expected_bytes: 0, limit }
    }

    /// A read task. `bytes` is unverified, so it is capped when calculating the time limit.
    fn reading(&self, action: Action, key: &Key, bytes: u64) -> Task {
        self.task(action, key, bytes.min(READ_MAX_BYTES))
    }

    fn sending(&self, action: Action, key: &Key, body: &Bytes) -> Task {
        let sent_bytes = body.len() as u64;
        Task { sent_bytes, ..self.task(action, key, sent_bytes) }
    }

    fn tries(&self) -> Attempts<'_> {
        self.tuning.counters.note(|counts| counts.operations += 1);
        Attempts { store: self, made: 1, began: self.clock.now() }
    }

    /// Makes one attempt; `received` returns the size of the result in bytes.
    async fn attempt<T>(
        &self,
        task: &Task,
        tries: &Attempts<'_>,
        operation: StoreFuture<'_, T>,
        received: fn(&T) -> u64,
    ) -> Result<T, StoreError> {
        if let Some(upload) = self.upload.as_ref().filter(|_| task.sent_bytes > 0) {
            upload.take(task.sent_bytes).await;
        }
        if let Some(download) = &self.download {
            download.take(task.expected_bytes).await;
        }
        let connection = self.connections.enter().await;
        let limit = tries.limit(task);
        let result = within(&*self.clock, limit, operation).await.unwrap_or_else(|| {
            let why = format!("no answer within {} s", limit.as_secs_f32().ceil());
            let source = io::Error::new(io::ErrorKind::TimedOut, why);
            let (location, key) = (self.location(), task.key.clone());
            Err(StoreError::Io { location, key, action: task.action.as_str(), source })
        });
        if let Some(download) = &self.download {
            download.charge(result.as_ref().map_or(0, received));
        }
        if !matches!(result, Err(StoreError::Io { .. })) {
            self.has_answered.store(true, Ordering::Relaxed);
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
            let mut tries = self.tries();
            loop {
                let begun = operation();
                match self.attempt(&task, &tries, begun, received).await {
                    Err(error) if tries.again(&error).await => {}
                    result => return result,
                }
            }
        }))
    }

    /// Reads `range` with `read`. Under a download limit, each request fetches one second's worth.
    fn read_range<'a>(
        &'a self,
        key: &'a Key,
        range: Range<u64>,
        read: impl Fn(Range<u64>) -> StoreFuture<'a, Bytes> + Copy + Send + 'a,
    ) -> StoreFuture<'a, Bytes> {
        let fetch = move |piece: Range<u64>| {
            let expected_bytes = piece.end.saturating_sub(piece.start);
            let task = Task { expected_bytes, ..self.reading(Action::GetRange, key, expected_bytes) };
            self.repeat(task, nothing, move || read(piece.clone()))
        };
        let step = self.tuning.download_bytes_per_second.map_or(u64::MAX, |rate| rate.max(PIECE_MIN_BYTES));
        if range.end.saturating_sub(range.start) <= step {
            return fetch(range);
        }
        Box::pin(async move {
            let (mut body, mut at) = (Vec::new(), range.start);
            while at < range.end {
                let end = range.end.min(at.saturating_add(step));
                let piece = fetch(at..end);
                body.extend_from_slice(&piece.await?);
                at = end;
            }
            Ok(body.into())
        })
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

impl Attempts<'_> {
    /// Time limit for the next attempt: shorter for small requests until the store first answers.
    fn limit(&self, task: &Task) -> Duration {
        if self.store.has_answered.load(Ordering::Relaxed) || task.sent_bytes > SLOWEST_BYTES_PER_SECOND {
            return task.limit;
        }
        // Short enough for a second and third attempt: a single connection may hang.
        task.limit.min(FIRST_ATTEMPT_MAX)
    }

    /// Waits for the next attempt after one that failed with `error`; `false` if there will be none.
    async fn again(&mut self, error: &StoreError) -> bool {
        let RemoteStore { tuning, clock, random, .. } = self.store;
        tuning.counters.note(|counts| match error {
            StoreError::Throttled { .. } => counts.throttled += 1,
            StoreError::Io { source, .. } if source.kind() == io::ErrorKind::TimedOut => {
                counts.timed_out += 1
            }
            _ => {}
        });
        if !error.is_transient() {
            return false;
        }
        let wait = wait(tuning.first_wait, error, self.made, random.next());
        let passed = clock.now().saturating_sub(self.began).saturating_add(wait);
        let has_answered = self.store.has_answered.load(Ordering::Relaxed);
        let is_late = if has_answered {
            self.made >= ATTEMPTS_MIN && passed > tuning.retry_deadline
        } else {
            let is_refused = matches!(error, StoreError::Io { source, .. }
                if source.kind() == io::ErrorKind::ConnectionRefused);
            let limit = if is_refused { REFUSED_MAX } else { tuning.first_answer_limit };
            passed >= limit.min(tuning.first_answer_limit).min(tuning.retry_deadline)
        };
        if self.made >= tuning.attempts || is_late {
            tuning.counters.note(|counts| counts.given_up += 1);
            return false;
        }
        if has_answered && passed >= SILENCE_MAX && matches!(error, StoreError::Io { .. }) {
            let limit = duration::spell(tuning.retry_deadline);
            self.store.notify(|| format!("{}; trying again for up to {limit}", chain(error)));
        }
        self.made += 1;
        tuning.counters.note(|counts| {
            counts.retries += 1;
            counts.waited = counts.waited.saturating_add(wait);
        });
        clock.sleep(wait).await;
        true
    }
}

/// How long to wait after attempt number `made` failed with `error`; `random` provides the jitter.
fn wait(first: Duration, error: &StoreError, made: u32, random: u64) -> Duration {
    let growth = 2u32.saturating_pow(made.saturating_sub(1).min(31)).min(WAIT_GROWTH_MAX);
    let bound = first.saturating_mul(growth);
    match error {
        StoreError::Throttled { after, .. } => {
            let asked = after.unwrap_or_default().min(AFTER_MAX);
            let bound = first.saturating_mul(THROTTLED_FACTOR).saturating_mul(growth.min(64));
            asked.saturating_add(bound.mul_f64(fraction(random)))
        }
        _ => bound.mul_f64(fraction(random)),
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

    fn vault(&self) -> Option<&dyn Vault> {
        self.inner.vault().map(|_| self as &dyn Vault)
    }

    fn archive(&self) -> Option<&dyn Archive> {
        self.inner.archive().map(|_| self as &dyn Archive)
    }

    fn create<'a>(&'a self, key: &'a Key, body: Bytes) -> StoreFuture<'a, ()> {
        let task = self.sending(Action::Create, key, &body);
        self.notify_if_slow(Box::pin(async move {
            let mut tries = self.tries();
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
        let task = self.reading(Action::Get, key, max_bytes);
        self.repeat(task, length, move || self.inner.get_bounded(key, max_bytes))
    }

    /// Treats a response of the wrong length as truncated in transit, and retries.
    fn get_range<'a>(&'a self, key: &'a Key, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        self.read_range(key, range, move |range| {
            let wanted = range.end.saturating_sub(range.start);
            let reading = self.inner.get_range(key, range);
            Box::pin(async move {
                let got = reading.await?;
                if got.len() as u64 == wanted {
                    return Ok(got);
                }
                let why = format!("the answer had {} of {wanted} bytes", got.len());
                let source = io::Error::new(io::ErrorKind::ConnectionAborted, why);
                let (location, key) = (self.location(), key.to_string());
                Err(StoreError::Io { location, key, action: "read", source })
            })
        })
    }

    fn stat<'a>(&'a self, key: &'a Key) -> StoreFuture<'a, ObjectMeta> {
        self.repeat(self.task(Action::Stat, key, 0), nothing, move || self.inner.stat(key))
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        self.repeat(self.task(Action::List, prefix, 0), nothing, move || self.inner.list(prefix))
    }

    fn delete<'a>(&'a self, key: &'a Key) -> StoreFuture<'a, ()> {
        self.repeat(self.task(Action::Delete, key, 0), nothing, move || self.inner.delete(key))
    }

    /// Not retried: the caller falls back to single deletions, which are.
    fn delete_batch<'a>(&'a self, keys: &'a [Key]) -> Option<StoreFuture<'a, ()>> {
        let (task, deleting) = (self.task(Action::Delete, "objects", 0), self.inner.delete_batch(keys)?);
        Some(Box::pin(async move { self.attempt(&task, &self.tries(), deleting, nothing).await }))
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
