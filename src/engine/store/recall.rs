//! Caches small, verified objects for runs that read them repeatedly, since each read from a remote store
//! costs a round trip. Only suitable for immutable objects.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;

use crate::store::client::Client;
use crate::store::key::Key;

/// Maximum total size of the cache.
const MAX_BYTES: usize = 32 << 20;

#[derive(Clone, Debug, Default)]
pub struct Recall(Arc<Mutex<Known>>);

#[derive(Debug, Default)]
struct Known {
    objects: HashMap<Key, Bytes>,
    bytes: usize,
}

impl Client {
    /// A client whose `get_verified` caches small objects.
    pub fn remembering(&self) -> Client {
        let mut client = self.clone();
        client.recall.get_or_insert_default();
        client
    }

    /// The object `key`, if it is cached.
    pub fn recall(&self, key: &Key) -> Option<Bytes> {
        let Recall(known) = self.recall.as_ref()?;
        known.lock().unwrap_or_else(PoisonError::into_inner).objects.get(key).cloned()
    }

    /// Caches a verified `body`, if this client has a cache with enough room.
    pub fn remember(&self, key: &Key, body: &Bytes) {
        let Some(Recall(known)) = self.recall.as_ref().filter(|_| !self.is_undecided(key)) else { return };
        let mut known = known.lock().unwrap_or_else(PoisonError::into_inner);
        if known.bytes + body.len() <= MAX_BYTES {
            known.bytes += body.len();
            known.objects.insert(key.clone(), body.clone());
        }
    }
}
