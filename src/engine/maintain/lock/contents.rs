//! Determines whether two versions of an object have the same contents.
//!
//! An ETag is a hash of the contents only on some stores. With SSE-KMS every upload gets a new one, so an object
//! that `recover` has written again would count as overwritten for ever. Versions of one length whose tags
//! differ are therefore compared byte by byte.

use crate::maintain::lock::{LockStore, ObjectLockError};
use crate::store::error::StoreError;
use crate::store::vault::{ObjectVersion, Vault};

/// The first read is small, because differing contents nearly always differ at the start.
const FIRST_READ_BYTES: u64 = 64 << 10;
const PIECE_BYTES: u64 = 8 << 20;

/// The versions below `prefix`. An older version has the tag of the newest if its contents are the same.
pub(crate) fn list_versions(
    store: &LockStore,
    vault: &dyn Vault,
    prefix: &str,
) -> Result<Vec<ObjectVersion>, StoreError> {
    let mut all = store.client.block_on(vault.versions(prefix))?;
    for versions in all.chunk_by_mut(|one, next| one.key == next.key) {
        let [newest, older @ ..] = versions else { continue };
        if newest.is_delete_marker {
            continue;
        }
        for old in older.iter_mut().filter(|old| !old.is_delete_marker) {
            let needs_comparison = old.size == newest.size && (old.etag.is_none() || old.etag != newest.etag);
            if needs_comparison && are_equal(store, vault, newest, old)? {
                old.etag = Some(newest.etag.get_or_insert_with(|| newest.id.0.clone()).clone());
            }
        }
    }
    Ok(all)
}

/// Like [`versions`]; `None` if they cannot be listed.
pub(super) fn try_list_versions(
    store: &LockStore,
    prefix: &str,
) -> Result<Option<Vec<ObjectVersion>>, ObjectLockError> {
    let Some(vault) = store.client.store().vault() else { return Ok(None) };
    match list_versions(store, vault, prefix) {
        Ok(all) => Ok(Some(all)),
        Err(StoreError::Denied { .. } | StoreError::Unsupported { .. }) => Ok(None),
        Err(error) => Err(ObjectLockError::Store(error)),
    }
}

/// Unreadable versions count as different, so that they are kept.
fn are_equal(
    store: &LockStore,
    vault: &dyn Vault,
    one: &ObjectVersion,
    other: &ObjectVersion,
) -> Result<bool, StoreError> {
    let mut range = 0..one.size.min(FIRST_READ_BYTES);
    while !range.is_empty() {
        let read = |version: &ObjectVersion| {
            store.client.block_on(vault.get_version_range(&version.key, &version.id, range.clone()))
        };
        match read(one).and_then(|bytes| Ok(bytes == read(other)?)) {
            Ok(true) => range = range.end..one.size.min(range.end.saturating_add(PIECE_BYTES)),
            Err(error) if !error.affects_one_object() => return Err(error),
            _ => return Ok(false),
        }
    }
    Ok(true)
}
