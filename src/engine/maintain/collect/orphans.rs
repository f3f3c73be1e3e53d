//! Deletes sidecars whose objects are gone. Killed runs leave them, as do releases that predate sidecars.
//!
//! A spare copy may be all that is left of a lost object, so it stays while its snapshot is valid or the index has its
//! pack. Sidecars that prove that the end of the WAL was lost stay too.

use std::collections::HashSet;

use crate::base::error_kind::chain;
use crate::maintain::collect::error::CollectError;
use crate::maintain::sides::inventory;
use crate::pack::reader::pack_name;
use crate::repo::census::clearance::Clearance;
use crate::repo::census::records::Records;
use crate::repo::open::Repository;
use crate::repo::snapshot::spares;
use crate::repo::wal::lost_end;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::side;
use crate::sys::parallel;

/// Orphans do no harm, so a failure is only a warning.
pub fn sweep(repository: &Repository, clearance: &Clearance) {
    if let Err(error) =
        find(repository).and_then(|orphans| Ok(clearance.delete(repository.client(), &orphans)?))
    {
        repository
            .listener()
            .warn(&format!("the parity of deleted objects was not deleted: {}", chain(&error)));
    }
}

fn find(repository: &Repository) -> Result<Vec<Key>, CollectError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let listed = client.list("")?;
    let lost: HashSet<Key> = lost_end::among(&listed, &listed).into_iter().map(|one| one.key).collect();
    let lone =
        inventory(&listed).into_iter().filter(|(key, sizes)| sizes.object.is_none() && !lost.contains(key));
    let lone: Vec<Key> = lone.map(|(key, _)| key).collect();
    if lone.is_empty() {
        return Ok(lone);
    }
    let records = Records::read_collected(client, keyring)?;
    let described = if lone.iter().any(|key| key.kind() == ObjectKind::Pack) {
        repository.clone().load_index()?.index().described()
    } else {
        HashSet::new()
    };
    let orphans = parallel::try_map(client.at_once(lone.len()), &lone, |key| {
        // The listing may be incomplete, or older than the object.
        let is_orphan = client.stat(key).is_err_and(|error| error.is_not_found())
            && pack_name(key.as_str()).is_none_or(|name| !described.contains(&name))
            && !spares::stands_in(client, keyring, &records, key)?;
        Ok::<_, StoreError>(side::key_of(key).filter(|_| is_orphan))
    })?;
    Ok(orphans.into_iter().flatten().collect())
}
