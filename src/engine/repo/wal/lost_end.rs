//! Notices that the newest segments of a log are lost, by the side files that they have left.
//!
//! A log without its end has no gap, and a recovery would pass for complete. Releases without side files leave
//! some behind too, but they delete the start of a timeline or all of it, and never the end of the newest.

use std::collections::HashMap;

use crate::repo::wal::name::Stored;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::{ObjectMeta, side};

/// Lists the log below `prefix`, and the segments that are lost at the end of each cluster's.
pub fn list(client: &Client, prefix: &str) -> Result<(Vec<ObjectMeta>, Vec<Stored>), StoreError> {
    let (sides, listed) =
        client.beside(|| client.list(&format!("{}{prefix}", side::PREFIX)), || client.list(prefix));
    let listed = listed?;
    let mut lost = among(&listed, &sides.unwrap_or_default());
    // It may have been stored between the two listings.
    lost.retain(|one| client.stat(&one.key).is_err_and(|error| error.is_not_found()));
    Ok((listed, lost))
}

/// The segments that have one of `sides`, and follow the last that is `listed`. Both may hold other objects too.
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
