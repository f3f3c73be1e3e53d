//! A wrapper that writes down every operation, so that tests can assert on what was asked of a store:
//! how often, of which objects, how many bytes. It changes nothing.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use crate::store::archive::ColdStorage;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::operation::StoreOperation;
use crate::store::vault::Vault;
use crate::store::{ObjectMeta, Store, StoreFuture};

/// One operation, written down when it ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The sort of operation.
    pub action: StoreOperation,
    /// Of which object; of a listing, the prefix.
    pub key: String,
    /// Body bytes that came back.
    pub read_bytes: u64,
    /// How many operations had ended when it began.
    pub began_after: usize,
}

/// Wraps a store and records. Clones share the record.
#[derive(Clone, Debug)]
pub struct RecordingStore {
    inner: Arc<dyn Store>,
    log: Arc<Mutex<Vec<Operation>>>,
}

impl RecordingStore {
    /// Wraps `inner`, with an empty record.
    pub fn new(inner: Arc<dyn Store>) -> Self {
        Self { inner, log: Arc::default() }
    }

    /// Everything so far, in the order in which it ended.
    pub fn operations(&self) -> Vec<Operation> {
        self.log().clone()
    }

    /// How many operations of one sort on keys that begin with `prefix`.
    pub fn count(&self, action: StoreOperation, prefix: &str) -> usize {
        self.log().iter().filter(|one| one.action == action && one.key.starts_with(prefix)).count()
    }

    /// The longest chain of operations on keys that begin with `prefix`, each begun after the one before had ended.
    pub fn round_trips(&self, prefix: &str) -> usize {
        let (mut count, mut ended) = (0, 0);
        for (at, one) in self.log().iter().enumerate().filter(|(_, one)| one.key.starts_with(prefix)) {
            if one.began_after >= ended {
                (count, ended) = (count + 1, at + 1);
            }
        }
        count
    }

    /// The record stays whole even where a thread died holding it.
    fn log(&self) -> MutexGuard<'_, Vec<Operation>> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs one operation and writes it down; `read_bytes` counts what a success brought.
    fn record<'a, T: 'a>(
        &'a self,
        action: StoreOperation,
        key: &str,
        run: impl Future<Output = Result<T, StoreError>> + Send + 'a,
        read_bytes: impl FnOnce(&T) -> usize + Send + 'a,
    ) -> StoreFuture<'a, T> {
        let key = key.to_owned();
        Box::pin(async move {
            let began_after = self.log().len();
            let result = run.await;
            let read_bytes = result.as_ref().map_or(0, read_bytes) as u64;
            self.log().push(Operation { action, key, read_bytes, began_after });
            result
        })
    }
}

impl Store for RecordingStore {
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
        self.record(StoreOperation::Create, key.as_str(), self.inner.create(key, body), |_| 0)
    }

    fn put<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        self.record(StoreOperation::Put, key.as_str(), self.inner.put(key, body), |_| 0)
    }

    fn get_bounded<'a>(&'a self, key: &'a ObjectKey, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        let run = self.inner.get_bounded(key, max_bytes);
        self.record(StoreOperation::Get, key.as_str(), run, Bytes::len)
    }

    fn get_range<'a>(&'a self, key: &'a ObjectKey, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        self.record(StoreOperation::GetRange, key.as_str(), self.inner.get_range(key, range), Bytes::len)
    }

    fn stat<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ObjectMeta> {
        self.record(StoreOperation::Stat, key.as_str(), self.inner.stat(key), |_| 0)
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        self.record(StoreOperation::List, prefix, self.inner.list(prefix), |_| 0)
    }

    fn delete<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ()> {
        self.record(StoreOperation::Delete, key.as_str(), self.inner.delete(key), |_| 0)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;

    use super::RecordingStore;
    use crate::store::client::Client;
    use crate::store::contract::check_contract;
    use crate::store::key::ObjectKey;
    use crate::store::memory::MemoryStore;
    use crate::store::operation::StoreOperation;

    #[test]
    fn a_recorded_store_keeps_the_contract() {
        check_contract(|| Arc::new(RecordingStore::new(Arc::new(MemoryStore::new()))));
    }

    #[test]
    fn the_record_tells_what_was_asked_and_how_many_bytes_moved() {
        let store = RecordingStore::new(Arc::new(MemoryStore::new()));
        let client = Client::new(Arc::new(store.clone())).unwrap();
        let key = ObjectKey::new("packs/00/a").unwrap();
        client.create(&key, Bytes::from_static(b"12345")).unwrap();
        assert!(client.create(&key, Bytes::from_static(b"123")).is_err());
        client.get_range(&key, 1..3).unwrap();
        client.get(&key).unwrap();
        client.list("packs/").unwrap();
        assert_eq!(store.count(StoreOperation::Create, "packs/"), 2);
        let log = store.operations();
        assert_eq!(log.iter().map(|one| one.read_bytes).collect::<Vec<_>>(), [0, 0, 2, 5, 0]);
        assert_eq!((log[2].action, log[2].key.as_str()), (StoreOperation::GetRange, "packs/00/a"));
    }
}
