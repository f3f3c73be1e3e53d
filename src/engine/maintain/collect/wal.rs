//! Deletes archived WAL that is outside every recovery window.
//!
//! No epoch is needed: a backup that is running starts at the end of the log, never in its expired part.

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::maintain::collect::error::CollectError;
use crate::repo::open::Repository;
use crate::repo::status::compute;
use crate::repo::status::retained::RetainedSet;
use crate::repo::wal::archive::WalArchive;
use crate::store::ObjectMeta;

/// Deletes what has expired, and returns it. Nothing is deleted unless the snapshot statuses permit deletion.
pub fn expire(
    repository: &Repository,
    is_dry_run: bool,
    assumed: &[SnapshotId],
    now: Timestamp,
) -> Result<Vec<ObjectMeta>, CollectError> {
    let logs = WalArchive::all(repository)?;
    if logs.is_empty() {
        return Ok(Vec::new());
    }
    let mut kept = RetainedSet::of(&compute::current(repository)?, now);
    if is_dry_run {
        kept.after_forgetting(assumed);
    }
    let found = kept.expired_wal(logs);
    if let Some(clearance) = kept.prune_permit.filter(|_| !is_dry_run) {
        clearance
            .delete(repository.client(), &found.iter().map(|meta| meta.key.clone()).collect::<Vec<_>>())?;
    }
    Ok(found)
}
