//! Determines the objects that protected snapshots need in each store.
//!
//! Besides its packs, a snapshot needs the config, the key slots, the segments that locate its chunks, and
//! its own record. A role that can read trees knows the exact packs of each snapshot. A writer cannot read
//! trees, so it locks every pack in the index; this excludes condemned packs, so garbage is not renewed for
//! long. Evidence and runbooks belong to no snapshot, and have their own retention period.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::base::ids::PackName;
use crate::base::time::Timestamp;
use crate::maintain::lock::protect::{Candidate, protected};
use crate::maintain::lock::{LockError, Place};
use crate::pack::reader::pack_key;
use crate::repo::objects::evidence::{EVIDENCE_PREFIX, RUNBOOKS_PREFIX};
use crate::repo::snapshot::parse_key;
use crate::repo::wal;
use crate::store::key::Key;

/// Objects that all snapshots need, and the log of databases, which `prune` keeps to its window.
pub fn common(place: &Place) -> Result<Vec<Key>, LockError> {
    let mut keys = vec![Key::new("config").map_err(LockError::Store)?];
    for folder in ["keys/", "index/", wal::PREFIX] {
        let listed = place.client.list(folder).map_err(LockError::Store)?;
        keys.extend(listed.into_iter().map(|meta| meta.key));
    }
    Ok(keys)
}

/// The keys of protected snapshots, selected by upload time, which even a writer can see.
pub fn snapshots_by_listing(place: &Place, window: Duration, now: Timestamp) -> Result<Vec<Key>, LockError> {
    let listed = place.client.list("snapshots/").map_err(LockError::Store)?;
    let ours: Vec<_> = listed
        .iter()
        .filter_map(|meta| {
            Some((meta, Candidate { host: parse_key(meta.key.as_str())?.0, time: meta.modified }))
        })
        .collect();
    let candidates: Vec<Candidate<'_>> = ours.iter().map(|(_, candidate)| *candidate).collect();
    let chosen = protected(&candidates, window, now);
    Ok(ours.iter().zip(chosen).filter(|(_, chosen)| *chosen).map(|((meta, _), _)| meta.key.clone()).collect())
}

/// Records that are kept for their own sake: evidence younger than `keep`, by the store's clock, and all
/// runbooks, which a recovery needs. Deleted ones are not included: see `versions::Struck`.
pub fn records(place: &Place, keep: Duration, now: Timestamp) -> Result<Vec<Key>, LockError> {
    let begin = now.minus(keep);
    let evidence = place.client.list(EVIDENCE_PREFIX).map_err(LockError::Store)?;
    let runbooks = place.client.list(RUNBOOKS_PREFIX).map_err(LockError::Store)?;
    // Evidence without a timestamp is treated as recent.
    let young = evidence.into_iter().filter(|meta| meta.modified.is_none_or(|time| time >= begin));
    Ok(young.chain(runbooks).map(|meta| meta.key).collect())
}

pub fn packs(names: impl IntoIterator<Item = PackName>) -> Result<Vec<Key>, LockError> {
    let distinct: BTreeSet<PackName> = names.into_iter().collect();
    distinct.iter().map(|name| Key::new(pack_key(name)).map_err(LockError::Store)).collect()
}
