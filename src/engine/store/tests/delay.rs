//! A wrapper that is as slow as a network: how tests get replicas that are distant or stand still.
//! Every operation waits one round trip, and bodies go through a link of a given speed, one for each
//! direction, which all operations share. It changes nothing else.
//!
//! It models neither the slow start of TCP nor losses, and its waits are real time.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;

use crate::store::archive::ColdStorage;
use crate::store::key::ObjectKey;
use crate::store::vault::Vault;
use crate::store::{ObjectMeta, Store, StoreFuture};

/// Bytes that an entry of a listing takes on the wire, about what S3 sends for one.
const LISTED_BYTES: u64 = 300;

/// How slow the network is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Latency {
    /// The least wait of every operation.
    pub round_trip: Duration,
    /// The speed of the link in each direction; `None` takes no time for bodies.
    pub bytes_per_second: Option<u64>,
}

/// Wraps a store and makes it slow. Clones share the link and the counter.
#[derive(Clone, Debug)]
pub struct DelayedStore {
    inner: Arc<dyn Store>,
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    latency: Latency,
    received_bytes: u64,
    /// Until when the links are taken.
    up_taken: Option<Instant>,
    down_taken: Option<Instant>,
}

#[derive(Clone, Copy)]
enum Direction {
    Up,
    Down,
}

impl DelayedStore {
    /// Wraps `inner`.
    pub fn new(inner: Arc<dyn Store>, latency: Latency) -> Self {
        let state = State { latency, received_bytes: 0, up_taken: None, down_taken: None };
        Self { inner, state: Arc::new(Mutex::new(state)) }
    }

    /// Changes the round trip of the operations that begin from now on.
    pub fn set_round_trip(&self, milliseconds: u64) {
        self.state().latency.round_trip = Duration::from_millis(milliseconds);
    }

    /// Body bytes that came back so far, and listings. An operation that is dropped half way counts as none.
    pub fn received_bytes(&self) -> u64 {
        self.state().received_bytes
    }

    /// The state stays whole even where a thread died holding it.
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until the link has carried `bytes`, after everything it had to carry before.
    async fn carry(&self, direction: Direction, bytes: u64) {
        let Some(speed) = self.state().latency.bytes_per_second else { return };
        let took = Duration::from_secs_f64(bytes as f64 / speed.max(1) as f64);
        let until = {
            let mut state = self.state();
            let taken = match direction {
                Direction::Up => &mut state.up_taken,
                Direction::Down => &mut state.down_taken,
            };
            let now = Instant::now();
            let until = taken.map_or(now, |taken| taken.max(now)) + took;
            *taken = Some(until);
            until
        };
        tokio::time::sleep_until(until.into()).await;
    }

    /// Runs one operation between the waits; `received` counts the bytes that a success brings.
    fn run<'a, T: Send + 'a>(
        &'a self,
        sent_bytes: u64,
        operation: StoreFuture<'a, T>,
        received: impl FnOnce(&T) -> u64 + Send + 'a,
    ) -> StoreFuture<'a, T> {
        Box::pin(async move {
            let round_trip = self.state().latency.round_trip;
            if sent_bytes > 0 {
                self.carry(Direction::Up, sent_bytes).await;
            }
            tokio::time::sleep(round_trip).await;
            let result = operation.await;
            let received_bytes = result.as_ref().map_or(0, received);
            if received_bytes > 0 {
                self.carry(Direction::Down, received_bytes).await;
            }
            self.state().received_bytes += received_bytes;
            result
        })
    }
}

fn none<T>(_: &T) -> u64 {
    0
}

impl Store for DelayedStore {
    fn location(&self) -> String {
        self.inner.location()
    }

    fn vault(&self) -> Option<&dyn Vault> {
        self.inner.vault()
    }

    fn cold_storage(&self) -> Option<&dyn ColdStorage> {
        self.inner.cold_storage()
    }

    fn create<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        self.run(body.len() as u64, self.inner.create(key, body), none)
    }

    fn put<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        self.run(body.len() as u64, self.inner.put(key, body), none)
    }

    fn get_bounded<'a>(&'a self, key: &'a ObjectKey, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        self.run(0, self.inner.get_bounded(key, max_bytes), |body| body.len() as u64)
    }

    fn get_range<'a>(&'a self, key: &'a ObjectKey, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        self.run(0, self.inner.get_range(key, range), |body| body.len() as u64)
    }

    fn stat<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ObjectMeta> {
        self.run(0, self.inner.stat(key), none)
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        let bytes = |list: &Vec<ObjectMeta>| LISTED_BYTES * list.len() as u64;
        self.run(0, self.inner.list(prefix), bytes)
    }

    fn delete<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ()> {
        self.run(0, self.inner.delete(key), none)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::{Duration, Instant};

    use bytes::Bytes;

    use super::{DelayedStore, Latency};
    use crate::store::client::{Client, PendingCreate};
    use crate::store::contract::{check_contract, key};
    use crate::store::error::StoreError;
    use crate::store::memory::MemoryStore;

    fn delayed(milliseconds: u64, bytes_per_second: Option<u64>) -> (DelayedStore, Client) {
        let latency = Latency { round_trip: Duration::from_millis(milliseconds), bytes_per_second };
        let store = DelayedStore::new(Arc::new(MemoryStore::new()), latency);
        (store.clone(), Client::new(Arc::new(store)).unwrap())
    }

    #[test]
    fn a_delayed_store_keeps_the_contract() {
        check_contract(|| Arc::new(delayed(0, Some(10 << 30)).0));
    }

    #[test]
    fn waits_are_no_shorter_than_the_round_trip_and_the_link_make_them() {
        let (store, client) = delayed(20, Some(1_000_000));
        let began = Instant::now();
        let body = Bytes::from(vec![0; 25_000]);
        let pending: Vec<_> =
            ["a", "b"].map(|name| client.create_in_background(key(name), body.clone())).into();
        pending.into_iter().try_for_each(PendingCreate::wait).unwrap();
        // Both bodies share the link: 50 ms, and then the round trip of the second.
        assert!(began.elapsed() >= Duration::from_millis(70), "{:?}", began.elapsed());
        let began = Instant::now();
        client.get(&key("a")).unwrap();
        assert!(began.elapsed() >= Duration::from_millis(45), "{:?}", began.elapsed());
        assert_eq!(store.received_bytes(), 25_000);
    }

    #[test]
    fn failures_wait_too_and_are_passed_on() {
        let (client, began) = (delayed(5, None).1, Instant::now());
        assert!(matches!(client.get(&key("missing")), Err(StoreError::NotFound { .. })));
        assert!(began.elapsed() >= Duration::from_millis(5), "{:?}", began.elapsed());
    }
}
