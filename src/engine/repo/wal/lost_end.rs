//! Detects the loss of the newest WAL segments from the sidecars that they left behind.
//!
//! A truncated WAL has no gap, so a recovery would appear complete. Releases that predate sidecars also leave orphans,
//! but they delete the start of a timeline or all of it, never the end of the newest.

use std::collections::HashMap;

use crate::repo::wal::name::Stored;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::{ObjectMeta, side};

/// Lists the WAL below `prefix`, and the segments that are lost at the end of each cluster's WAL.
pub fn list(client: &Client, prefix: &str) -> Result<(Vec<ObjectMeta>, Vec<Stored>), StoreError> {
    let (sides, listed) =
        client.beside(|| client.list(&format!("{}{prefix}", side::PREFIX)), || client.list(prefix));
    let listed = listed?;
    let mut lost = among(&listed, &sides.unwrap_or_default());
    // It may have been stored between the two listings.
    lost.retain(|one| client.stat(&one.key).is_err_and(|error| error.is_not_found()));
    Ok((listed, lost))
}

/// The segments that have a sidecar in the second listing, and follow the last that is `listed`. Both may hold other
/// objects too.
pub fn among(listed: &[ObjectMeta], sides: &[ObjectMeta]) -> Vec<Stored> {
    let is_segment = |one: &Stored| one.summary.is_some();
    let stored = listed.iter().filter_map(|meta| Stored::parse(&meta.key)).filter(is_segment);
    let last: HashMap<u64, Stored> = stored.map(|one| (one.system, one)).collect();
    let follows = |one: &Stored| {
        last.get(&one.system)
            .is_some_and(|last| last.file.timeline() == one.file.timeline() && last.name < one.name)
    };
    sides
        .iter()
        .filter_map(|meta| Stored::parse(&side::object_of(&meta.key)?))
        .filter(is_segment)
        .filter(follows)
        .collect()
}
