//! Caches small, verified objects for runs that read them repeatedly, since each read from a remote store
//! costs a round trip. Only suitable for immutable objects.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;

use crate::store::key::Key;
use crate::store::kind::ObjectKind;

/// Maximum total size of the cache.
const MAX_BYTES: usize = 32 << 20;

#[derive(Clone, Debug, Default)]
pub struct Recall(Arc<Mutex<Known>>);

#[derive(Debug, Default)]
struct Known {
    objects: HashMap<Key, Bytes>,
    bytes: usize,
    /// The kinds that are cached, unless all are.
    only: Option<&'static [ObjectKind]>,
}

impl Recall {
    pub fn of_kinds(kinds: &'static [ObjectKind]) -> Self {
        Self(Arc::new(Mutex::new(Known { only: Some(kinds), ..Known::default() })))
    }

    pub fn get(&self, key: &Key) -> Option<Bytes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).objects.get(key).cloned()
    }

    /// Caches a verified `body`, if there is enough room.
    pub fn insert(&self, key: &Key, body: &Bytes) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.bytes + body.len() <= MAX_BYTES && known.only.is_none_or(|kinds| kinds.contains(&key.kind()))
        {
            known.bytes += body.len();
            known.objects.insert(key.clone(), body.clone());
        }
    }
}
