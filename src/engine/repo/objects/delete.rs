//! The only way to delete an object from outside `store`, and it is private to `repo`.
//!
//! `repo` deletes its own bookkeeping: sessions, removed key slots, replaced lists. Every other module needs one of the
//! types of `census::clearance`, so code that skips the check for lost snapshots does not compile.

use crate::store::client::{Client, DeletePermit};
use crate::store::error::StoreError;
use crate::store::key::Key;

struct Permit;

impl DeletePermit for Permit {}

pub(in crate::repo) fn one(client: &Client, key: &Key) -> Result<(), StoreError> {
    all(client, std::slice::from_ref(key))
}

/// Deletes `keys` in any order, and then their sidecars.
pub(in crate::repo) fn all(client: &Client, keys: &[Key]) -> Result<(), StoreError> {
    client.delete_permitted(Permit, keys)?;
    // A sidecar that is left behind is an orphan, which the next `prune` deletes.
    let _ = client.delete_permitted(Permit, &client.sides_of(keys));
    Ok(())
}

/// Deletes `key`, and leaves its sidecar.
pub(in crate::repo) fn alone(client: &Client, key: &Key) -> Result<(), StoreError> {
    client.delete_permitted(Permit, std::slice::from_ref(key))
}
