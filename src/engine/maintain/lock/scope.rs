//! Determines the objects that the chosen snapshots need in each store.
//!
//! Besides its packs, a snapshot needs the config, the key slots, the segments that locate its chunks, and
//! its own record. A role that can read trees knows the exact packs of each snapshot. A writer cannot read
//! trees, so it locks every pack in the index; this excludes condemned packs, so garbage is not renewed for
//! long. Evidence and runbooks belong to no snapshot, and have their own retention period.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::base::ids::PackName;
use crate::base::time::Timestamp;
use crate::maintain::lock::{LockStore, ObjectLockError};
use crate::pack::reader::pack_key;
use crate::repo::config::config_key;
use crate::repo::snapshot::parse_key;
use crate::store::ObjectMeta;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

/// The objects that are locked whichever snapshots are chosen. `prune` trims the WAL to its recovery windows.
pub fn common_keys(store: &LockStore) -> Result<Vec<ObjectKey>, ObjectLockError> {
    let mut keys = Vec::new();
    for kind in ObjectKind::locked_kinds() {
        match kind {
            ObjectKind::Config => keys.push(config_key()),
            ObjectKind::Slot
            | ObjectKind::Generation
            | ObjectKind::Segment
            | ObjectKind::Epoch
            | ObjectKind::Decision
            | ObjectKind::HostNote
            | ObjectKind::Log => keys.extend(list_kind(store, kind)?.map(|meta| meta.key)),
            // These are chosen one by one.
            ObjectKind::Pack | ObjectKind::Snapshot | ObjectKind::Evidence | ObjectKind::Runbook => {}
            ObjectKind::Session
            | ObjectKind::Probe
            | ObjectKind::Aside
            | ObjectKind::Lookup
            | ObjectKind::Parity
            | ObjectKind::Barrier
            | ObjectKind::EarlyClaim
            | ObjectKind::Foreign => {}
        }
    }
    Ok(keys)
}

fn list_kind(
    store: &LockStore,
    kind: ObjectKind,
) -> Result<impl Iterator<Item = ObjectMeta> + use<>, ObjectLockError> {
    Ok(store.client.list(kind.prefix()).map_err(ObjectLockError::Store)?.into_iter())
}

/// The records of all snapshots. They are small, and a writer cannot tell which of them matter.
pub fn all_snapshots(store: &LockStore) -> Result<Vec<ObjectKey>, ObjectLockError> {
    let keys = list_kind(store, ObjectKind::Snapshot)?.map(|meta| meta.key);
    Ok(keys.filter(|key| parse_key(key.as_str()).is_some()).collect())
}

/// Records that are kept for their own sake: evidence younger than `keep_evidence`, by the store's clock, and all
/// runbooks, which a recovery needs. Deleted ones are not included: see `versions::HiddenObjects`.
pub fn record_keys(
    store: &LockStore,
    keep_evidence: Duration,
    now: Timestamp,
) -> Result<Vec<ObjectKey>, ObjectLockError> {
    let cutoff = now.minus(keep_evidence);
    // Evidence without a timestamp is treated as recent.
    let recent = list_kind(store, ObjectKind::Evidence)?
        .filter(|meta| meta.modified.is_none_or(|time| time >= cutoff));
    Ok(recent.chain(list_kind(store, ObjectKind::Runbook)?).map(|meta| meta.key).collect())
}

pub fn pack_keys(names: impl IntoIterator<Item = PackName>) -> Result<Vec<ObjectKey>, ObjectLockError> {
    let distinct: BTreeSet<PackName> = names.into_iter().collect();
    distinct.iter().map(|name| ObjectKey::new(pack_key(name)).map_err(ObjectLockError::Store)).collect()
}
