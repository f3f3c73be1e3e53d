//! A store in memory: the model of the contract, and what fast tests run on.

// Several crates compile this file, and each needs only some of it.
#![allow(dead_code)]

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use engine::base::time::Timestamp;
use engine::store::error::StoreError;
use engine::store::key::{ObjectKey, check_prefix};
use engine::store::{BlockingStore, ObjectMeta};

/// Objects in a sorted map. Clones share it.
#[derive(Clone, Default)]
pub struct MemoryStore {
    objects: Arc<Mutex<BTreeMap<ObjectKey, Bytes>>>,
    /// When each object was written, if the store tells.
    times: Option<Arc<Mutex<BTreeMap<ObjectKey, Timestamp>>>>,
}

/// The clock of all stores that tell times, in seconds. It moves on with each write.
static NOW: AtomicI64 = AtomicI64::new(1_700_000_000);

const LOCATION: &str = "memory";

impl MemoryStore {
    /// An empty store.
    pub fn new() -> Self {
        Self::default()
    }

    /// An empty store that tells when each object was written.
    pub fn timed() -> Self {
        Self { times: Some(Arc::default()), ..Self::default() }
    }

    fn touch(&self, key: &ObjectKey) {
        if let Some(times) = &self.times {
            let now = Timestamp { seconds: NOW.fetch_add(1, Ordering::Relaxed), nanos: 0 };
            times.lock().unwrap_or_else(PoisonError::into_inner).insert(key.clone(), now);
        }
    }

    fn modified(&self, key: &ObjectKey) -> Option<Timestamp> {
        self.times.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner).get(key).copied()
    }

    /// Puts `body` at `key` whatever stands there: how tests do damage.
    pub fn overwrite(&self, key: &ObjectKey, body: impl Into<Bytes>) {
        self.touch(key);
        self.objects().insert(key.clone(), body.into());
    }

    /// How many objects there are.
    pub fn len(&self) -> usize {
        self.objects().len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.objects().is_empty()
    }

    /// The map stays whole even where a thread died holding it: every change to it is one insertion.
    fn objects(&self) -> MutexGuard<'_, BTreeMap<ObjectKey, Bytes>> {
        self.objects.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn body(&self, key: &ObjectKey) -> Result<Bytes, StoreError> {
        self.objects()
            .get(key)
            .cloned()
            .ok_or_else(|| StoreError::NotFound { location: LOCATION.into(), key: key.to_string() })
    }
}

impl std::fmt::Debug for MemoryStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "MemoryStore({} objects)", self.len())
    }
}

impl BlockingStore for MemoryStore {
    fn blocking_location(&self) -> String {
        LOCATION.into()
    }

    fn blocking_create(&self, key: &ObjectKey, body: &Bytes) -> Result<(), StoreError> {
        let mut objects = self.objects();
        if objects.contains_key(key) {
            return Err(StoreError::AlreadyExists { location: LOCATION.into(), key: key.to_string() });
        }
        self.touch(key);
        objects.insert(key.clone(), body.clone());
        Ok(())
    }

    fn blocking_put(&self, key: &ObjectKey, body: &Bytes) -> Result<(), StoreError> {
        self.overwrite(key, body.clone());
        Ok(())
    }

    fn blocking_get(&self, key: &ObjectKey, max_bytes: u64) -> Result<Bytes, StoreError> {
        let body = self.body(key)?;
        let size = body.len() as u64;
        if size > max_bytes {
            return Err(StoreError::TooLarge {
                location: LOCATION.into(),
                key: key.to_string(),
                size,
                max: max_bytes,
            });
        }
        Ok(body)
    }

    fn blocking_get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
        let body = self.body(key)?;
        let size = body.len() as u64;
        if range.start > range.end || range.end > size {
            return Err(StoreError::ShortRead {
                location: LOCATION.into(),
                key: key.to_string(),
                range,
                size,
            });
        }
        // Both ends are at most the length of a slice, therefore they fit.
        Ok(body.slice(range.start as usize..range.end as usize))
    }

    fn blocking_stat(&self, key: &ObjectKey) -> Result<ObjectMeta, StoreError> {
        let size = self.body(key)?.len() as u64;
        Ok(ObjectMeta { key: key.clone(), size, modified: self.modified(key) })
    }

    fn blocking_list(&self, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError> {
        check_prefix(prefix)?;
        let objects = self.objects();
        let under = objects.iter().filter(|(key, _)| key.as_str().starts_with(prefix));
        let meta = |(key, body): (&ObjectKey, &Bytes)| ObjectMeta {
            key: key.clone(),
            size: body.len() as u64,
            modified: self.modified(key),
        };
        Ok(under.map(meta).collect())
    }

    fn blocking_delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        self.objects().remove(key);
        Ok(())
    }
}
