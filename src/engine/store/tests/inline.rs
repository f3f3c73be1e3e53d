//! A wrapper that runs a store that blocks by nature right where it is asked, so that each of its
//! answers is ready at once: what a test by a virtual clock needs. Not for anything that really blocks.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use crate::store::key::ObjectKey;
use crate::store::{BlockingStore, ObjectMeta, Store, StoreFuture};

/// Wraps a store that blocks by nature.
#[derive(Clone, Debug)]
pub struct InlineStore(Arc<dyn BlockingStore>);

impl InlineStore {
    /// Wraps `inner`.
    pub fn new(inner: Arc<dyn BlockingStore>) -> Self {
        Self(inner)
    }
}

impl Store for InlineStore {
    fn location(&self) -> String {
        self.0.blocking_location()
    }

    fn create<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        let key = key.clone();
        Box::pin(async move { self.0.blocking_create(&key, &body) })
    }

    fn put<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        let key = key.clone();
        Box::pin(async move { self.0.blocking_put(&key, &body) })
    }

    fn get_bounded<'a>(&'a self, key: &'a ObjectKey, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        let key = key.clone();
        Box::pin(async move { self.0.blocking_get(&key, max_bytes) })
    }

    fn get_range<'a>(&'a self, key: &'a ObjectKey, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        let key = key.clone();
        Box::pin(async move { self.0.blocking_get_range(&key, range) })
    }

    fn stat<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ObjectMeta> {
        let key = key.clone();
        Box::pin(async move { self.0.blocking_stat(&key) })
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        let prefix = prefix.to_owned();
        Box::pin(async move { self.0.blocking_list(&prefix) })
    }

    fn delete<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ()> {
        let key = key.clone();
        Box::pin(async move { self.0.blocking_delete(&key) })
    }
}
