//! Detects the loss of the newest WAL segments from the sidecars that they left behind.
//!
//! A truncated WAL has no gap, so a recovery would appear complete. Releases that predate sidecars also leave orphans,
//! but they delete the start of a timeline or all of it, never the end of the newest.

use std::collections::HashMap;

use crate::repo::wal::name::WalObject;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::{ObjectMeta, sidecar};

/// Lists the WAL below `prefix`, and the segments that are lost at the end of each cluster's WAL.
pub(crate) fn list(client: &Client, prefix: &str) -> Result<(Vec<ObjectMeta>, Vec<WalObject>), StoreError> {
    let (sidecars, listed) =
        client.join(|| client.list(&format!("{}{prefix}", sidecar::PREFIX)), || client.list(prefix));
    let listed = listed?;
    let mut lost = from_listing(&listed, &sidecars.unwrap_or_default());
    // It may have been stored between the two listings.
    lost.retain(|one| client.stat(&one.key).is_err_and(|error| error.is_not_found()));
    Ok((listed, lost))
}

/// The segments that have a sidecar in the second listing, and follow the last that is `listed`. Both may hold other
/// objects too.
pub(crate) fn from_listing(listed: &[ObjectMeta], sidecars: &[ObjectMeta]) -> Vec<WalObject> {
    let is_segment = |one: &WalObject| one.summary.is_some();
    let stored = listed.iter().filter_map(|meta| WalObject::parse(&meta.key)).filter(is_segment);
    let last: HashMap<u64, WalObject> = stored.map(|one| (one.system_id, one)).collect();
    let follows = |one: &WalObject| {
        last.get(&one.system_id)
            .is_some_and(|last| last.file.timeline() == one.file.timeline() && last.name < one.name)
    };
    sidecars
        .iter()
        .filter_map(|meta| WalObject::parse(&sidecar::object_of(&meta.key)?))
        .filter(is_segment)
        .filter(follows)
        .collect()
}
