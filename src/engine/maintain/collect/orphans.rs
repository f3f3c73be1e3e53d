//! Deletes sidecars whose objects are gone. Killed runs leave them, as do releases that predate sidecars.
//!
//! A redundant copy may be all that is left of a lost object, so it stays while its snapshot is valid or the index has its
//! pack. Sidecars that prove that the end of the WAL was lost stay too.

use std::collections::HashSet;

use crate::base::error_kind::chain;
use crate::maintain::collect::error::CollectError;
use crate::maintain::sidecars::inventory;
use crate::pack::reader::pack_name;
use crate::repo::open::Repository;
use crate::repo::snapshot::spares;
use crate::repo::status::permit::PrunePermit;
use crate::repo::status::records::ValidityRecords;
use crate::repo::wal::lost_end;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::sidecar;
use crate::sys::parallel;

/// Orphans do no harm, so a failure is only a warning.
pub(crate) fn sweep(repository: &Repository, permit: &PrunePermit) {
    if let Err(error) =
        find_orphans(repository).and_then(|orphans| Ok(permit.delete(repository.client(), &orphans)?))
    {
        repository
            .monitor()
            .warn(&format!("failed to delete the parity of deleted objects: {}", chain(&error)));
    }
}

fn find_orphans(repository: &Repository) -> Result<Vec<ObjectKey>, CollectError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let listed = client.list("")?;
    let lost: HashSet<ObjectKey> =
        lost_end::from_listing(&listed, &listed).into_iter().map(|one| one.key).collect();
    let candidates =
        inventory(&listed).into_iter().filter(|(key, sizes)| sizes.object.is_none() && !lost.contains(key));
    let candidates: Vec<ObjectKey> = candidates.map(|(key, _)| key).collect();
    if candidates.is_empty() {
        return Ok(candidates);
    }
    let records = ValidityRecords::read_gc_state(client, keyring)?;
    let described = if candidates.iter().any(|key| key.kind() == ObjectKind::Pack) {
        repository.clone().load_index()?.index().described_packs()
    } else {
        HashSet::new()
    };
    let orphans = parallel::try_map(client.concurrency(candidates.len()), &candidates, |key| {
        // The listing may be incomplete, or older than the object.
        let is_orphan = client.stat(key).is_err_and(|error| error.is_not_found())
            && pack_name(key.as_str()).is_none_or(|name| !described.contains(&name))
            && !spares::replaces_record(client, keyring, &records, key)?;
        Ok::<_, StoreError>(sidecar::key_of(key).filter(|_| is_orphan))
    })?;
    Ok(orphans.into_iter().flatten().collect())
}
