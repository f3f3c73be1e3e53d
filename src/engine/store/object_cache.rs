//! Caches small, verified objects for runs that read them repeatedly, since each read from a remote store
//! costs a round trip. Only suitable for immutable objects.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;

use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

/// Maximum total size of the cache.
const MAX_BYTES: usize = 32 << 20;

#[derive(Clone, Debug, Default)]
pub(crate) struct ObjectCache(Arc<Mutex<CachedObjects>>);

#[derive(Debug, Default)]
struct CachedObjects {
    objects: HashMap<ObjectKey, Bytes>,
    total_bytes: usize,
    /// The kinds that are cached, unless all are.
    kind_filter: Option<&'static [ObjectKind]>,
}

impl ObjectCache {
    pub(crate) fn for_kinds(kinds: &'static [ObjectKind]) -> Self {
        Self(Arc::new(Mutex::new(CachedObjects { kind_filter: Some(kinds), ..CachedObjects::default() })))
    }

    pub(crate) fn get(&self, key: &ObjectKey) -> Option<Bytes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).objects.get(key).cloned()
    }

    /// Caches a verified `body`, if there is enough room.
    pub(crate) fn insert(&self, key: &ObjectKey, body: &Bytes) {
        let mut cached = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if cached.total_bytes + body.len() <= MAX_BYTES
            && cached.kind_filter.is_none_or(|kinds| kinds.contains(&key.kind()))
        {
            cached.total_bytes += body.len();
            cached.objects.insert(key.clone(), body.clone());
        }
    }
}
