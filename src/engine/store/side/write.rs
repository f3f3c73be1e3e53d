//! Writes and deletes side files along with their objects.

use bytes::Bytes;

use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::Side;
use crate::store::side;
use crate::store::side::file;
use crate::store::side::layout::Layout;

impl Client {
    /// The layout that the setting gives to an object of this size, if it gives it a side file.
    pub fn layout(&self, side: Side, object_bytes: u64) -> Option<Layout> {
        Layout::choose(side, self.share?, object_bytes)
    }

    /// Like [`Client::layout`], for a new object.
    pub fn layout_of(&self, key: &Key, object_bytes: u64) -> Option<Layout> {
        self.layout(side::side_for(key)?, object_bytes)
    }

    /// Gives its side file to the stored object `key`, which has these contents.
    pub fn add_side(&self, key: &Key, object: &[u8]) {
        if let Some(layout) = self.layout_of(key, object.len() as u64) {
            self.excuse(self.store_side(key, file::encode(layout, object)));
        }
    }

    /// Stores `body` as the side file of the object `key`, in place of any other.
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

    /// Turns the failure to store a side file into a warning.
    pub(in crate::store) fn excuse(&self, stored: Result<(), StoreError>) {
        match stored {
            Ok(()) | Err(StoreError::Interrupted { .. }) => {}
            Err(error) => self.watch().note_unprotected(&error),
        }
    }

    /// The side files that this client gives to `objects`. In a versioned bucket, deleting others would only
    /// leave markers; `prune` finds those that exist.
    pub fn sides_of(&self, objects: &[Key]) -> Vec<Key> {
        objects.iter().filter(|key| self.layout_of(key, 1).is_some()).filter_map(side::key_of).collect()
    }
}
