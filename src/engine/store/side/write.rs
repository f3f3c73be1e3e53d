//! Writes and deletes sidecars along with their objects.

use bytes::Bytes;

use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::Side;
use crate::store::side;
use crate::store::side::file;
use crate::store::side::layout::Layout;

impl Client {
    /// The sidecar layout for an object of this size; `None` if the parity setting gives it no sidecar.
    pub fn layout(&self, side: Side, object_bytes: u64) -> Option<Layout> {
        Layout::choose(side, self.share?, object_bytes)
    }

    /// Like [`Client::layout`], for a new object.
    pub fn layout_of(&self, key: &Key, object_bytes: u64) -> Option<Layout> {
        self.layout(side::side_for(key)?, object_bytes)
    }

    /// Writes the sidecar for the stored object `key`, whose contents are `object`.
    pub fn add_side(&self, key: &Key, object: &[u8]) {
        if let Some(layout) = self.layout_of(key, object.len() as u64) {
            self.excuse(self.store_side(key, file::encode(layout, object)));
        }
    }

    /// Stores `body` as the sidecar of the object `key`, replacing any existing one.
    pub fn store_side(&self, key: &Key, body: Bytes) -> Result<(), StoreError> {
        let Some(side) = side::key_of(key) else { return Ok(()) };
        match self.create_alone(&side, body.clone()) {
            Err(StoreError::AlreadyExists { .. }) => {}
            created => return created,
        }
        match self.put(&side, body.clone()) {
            Err(StoreError::Denied { .. }) => {}
            replaced => return replaced,
        }
        if self.get_bounded(&side, body.len() as u64).is_ok_and(|there| there == body) {
            return Ok(());
        }
        // No role may replace an object, but a maintainer may delete this one.
        self.delete(&side).and_then(|()| self.create_alone(&side, body))
    }

    /// Turns the failure to store a sidecar into a warning.
    pub(in crate::store) fn excuse(&self, stored: Result<(), StoreError>) {
        match stored {
            Ok(()) | Err(StoreError::Interrupted { .. }) => {}
            Err(error) => self.watch().note_unprotected(&error),
        }
    }

    /// The keys of the sidecars that this client would write for `objects`. In a versioned bucket, deleting others
    /// would only leave markers; `prune` finds those that exist.
    pub fn sides_of(&self, objects: &[Key]) -> Vec<Key> {
        objects.iter().filter(|key| self.layout_of(key, 1).is_some()).filter_map(side::key_of).collect()
    }
}
