//! The only way to delete an object from outside `store`, and it is private to `repo`.
//!
//! `repo` deletes its own bookkeeping: sessions, removed key slots, replaced lists. Every other module needs one of the
//! types of `status::permit`, so code that skips the check for lost snapshots does not compile.

use crate::store::client::{Client, DeletePermit};
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;

struct InternalDeletePermit;

impl DeletePermit for InternalDeletePermit {}

pub(in crate::repo) fn one(client: &Client, key: &ObjectKey) -> Result<(), StoreError> {
    all(client, std::slice::from_ref(key))
}

/// Deletes `keys` in any order, and then their sidecars.
pub(in crate::repo) fn all(client: &Client, keys: &[ObjectKey]) -> Result<(), StoreError> {
    client.delete_permitted(InternalDeletePermit, keys)?;
    // A sidecar that is left behind is an orphan, which the next `prune` deletes.
    let _ = client.delete_permitted(InternalDeletePermit, &client.sidecar_keys(keys));
    Ok(())
}

/// Deletes `key`, and leaves its sidecar.
pub(in crate::repo) fn keeping_sidecar(client: &Client, key: &ObjectKey) -> Result<(), StoreError> {
    client.delete_permitted(InternalDeletePermit, std::slice::from_ref(key))
}
