//! Writes and deletes sidecars along with their objects.

use bytes::Bytes;

use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::SidecarKind;
use crate::store::sidecar;
use crate::store::sidecar::file;
use crate::store::sidecar::layout::ShardLayout;

impl Client {
    /// The sidecar layout for an object of this size; `None` if the parity setting gives it no sidecar.
    pub(crate) fn sidecar_layout(&self, sidecar: SidecarKind, object_bytes: u64) -> Option<ShardLayout> {
        ShardLayout::choose(sidecar, self.parity_ratio()?, object_bytes)
    }

    /// Like [`Client::sidecar_layout`], for a new object.
    pub(crate) fn sidecar_layout_of(&self, key: &ObjectKey, object_bytes: u64) -> Option<ShardLayout> {
        self.sidecar_layout(sidecar::kind_for(key)?, object_bytes)
    }

    /// Writes the sidecar for the stored object `key`, whose contents are `object`.
    pub(crate) fn add_sidecar(&self, key: &ObjectKey, object: &[u8]) {
        if let Some(layout) = self.sidecar_layout_of(key, object.len() as u64) {
            self.warn_if_unprotected(self.store_sidecar(key, file::encode(layout, object)));
        }
    }

    /// Stores `body` as the sidecar of the object `key`, replacing any existing one.
    pub(crate) fn store_sidecar(&self, key: &ObjectKey, body: Bytes) -> Result<(), StoreError> {
        let Some(sidecar) = sidecar::key_of(key) else { return Ok(()) };
        match self.create_without_sidecar(&sidecar, body.clone()) {
            Err(StoreError::AlreadyExists { .. }) => {}
            created => return created,
        }
        match self.put(&sidecar, body.clone()) {
            Err(StoreError::Denied { .. }) => {}
            replaced => return replaced,
        }
        if self.get_bounded(&sidecar, body.len() as u64).is_ok_and(|there| there == body) {
            return Ok(());
        }
        // No role may replace an object, but a maintainer may delete this one.
        self.delete(&sidecar).and_then(|()| self.create_without_sidecar(&sidecar, body))
    }

    /// Turns the failure to store a sidecar into a warning.
    pub(in crate::store) fn warn_if_unprotected(&self, stored: Result<(), StoreError>) {
        match stored {
            Ok(()) | Err(StoreError::Interrupted { .. }) => {}
            Err(error) => self.repair_tracker().record_unprotected(&error),
        }
    }

    /// The keys of the sidecars that this client would write for `objects`. In a versioned bucket, deleting others
    /// would only leave markers; `prune` finds those that exist.
    pub(crate) fn sidecar_keys(&self, objects: &[ObjectKey]) -> Vec<ObjectKey> {
        objects
            .iter()
            .filter(|key| self.sidecar_layout_of(key, 1).is_some())
            .filter_map(sidecar::key_of)
            .collect()
    }
}
