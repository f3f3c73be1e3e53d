//! Brings two stores together that have diverged, so that no snapshot of either is lost.
//!
//! One store gets the data of the snapshots that count only on the other, then a record above both histories
//! (`repo::validity::merge`), and then those snapshots, under their own ids. The other store is only read. It is behind
//! afterwards, and catches up like any replica. Each store restores alone at every moment, and an interrupted run is repeated.

use std::collections::HashSet;

use crate::base::ids::{PackName, SnapshotId};
use crate::base::monitor::{Interrupt, Monitor};
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::maintain::collect::{mark, segments};
use crate::maintain::replicas::error::ReconcileError;
use crate::maintain::replicas::transfer::{ExistingObjects, copy_objects};
use crate::pack::reader::pack_name;
use crate::repo::keys::slots::removal;
use crate::repo::legacy;
use crate::repo::open::Repository;
use crate::repo::snapshot::parse_key;
use crate::repo::validity::epoch::{Epoch, PruneStep};
use crate::repo::validity::epoch_store::{self, EpochError};
use crate::repo::validity::merge::{self, Merge, MergeSide};
use crate::repo::validity::standing::{Standing, StoreHistory, standing};
use crate::store::client::Client;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

#[derive(Clone, Copy)]
pub struct ReconcileContext<'a> {
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
    pub now: Timestamp,
    /// Consent to lose the snapshots that count on one side, and whose key the other has removed.
    pub deletes_revoked: bool,
}

/// If `other` has diverged from or is ahead of the store of `repository`, secures its snapshots there, and leaves it behind. That needs a
/// maintainer's key. Returns the snapshots that only `other` had.
pub fn reconcile(
    repository: &Repository,
    other: &Client,
    context: ReconcileContext<'_>,
) -> Result<Vec<SnapshotId>, ReconcileError> {
    let client = repository.client();
    let histories = || {
        let read = |client| StoreHistory::read(client, &repository.config().public);
        Ok::<_, EpochError>((read(other)?, read(client)?))
    };
    let (their_history, own_history) = histories()?;
    match standing(&their_history, &own_history) {
        Standing::Equal | Standing::Behind => return Ok(Vec::new()),
        Standing::Unknown(error) => return Err(error.into()),
        Standing::Ahead | Standing::Diverged => {}
    }
    repository.keyring().require_role(Role::Maintainer, "bringing two histories together")?;
    if their_history.has_other_keys_than(&own_history) {
        return Err(ReconcileError::RotatedApart);
    }
    // Its keys read both stores.
    let source = repository.with_client(other.clone()).with_newest_keys()?;
    source.keyring().require_newest_keys()?;
    let (keyring, target) = (source.keyring(), source.with_client(client.clone()));
    let copy = |is_wanted: &dyn Fn(&ObjectKey) -> bool| {
        copy_objects((other, client), ExistingObjects::Keep, is_wanted, context.monitor).map(drop)
    };
    client.replica_set().inspect(|set| set.require_all());
    let theirs = MergeSide::read(other, keyring)?;
    if theirs.epoch().removed_keys().any(|key| *key == keyring.signing_key().public()) {
        return Err(ReconcileError::Revoked);
    }
    let secure_data = |ours: &MergeSide| {
        let merge = Merge::of(ours, &theirs);
        // A thief may have made them, so they never count again. But this may be their only copy.
        if !merge.revoked.is_empty() && !context.deletes_revoked {
            let ids = Vec::from_iter(merge.revoked.iter().map(SnapshotId::short)).join(", ");
            return Err(ReconcileError::RevokedSnapshots { ids });
        }
        let packs = packs_of(&merge, (&source, client), context.interrupt)?;
        ensure_no_prune_takes(&packs, ours.epoch(), &target)?;
        copy(&|key| pack_name(key.as_str()).is_some_and(|name| packs.contains(&name)))?;
        Ok::<_, ReconcileError>(packs)
    };
    // The long copy comes before the first record, so that a failure of it restarts no backup.
    secure_data(&MergeSide::read(client, keyring)?)?;
    if their_history.generations.len() > own_history.generations.len() {
        copy(&|key| key.kind() == ObjectKind::Slot)?;
        copy(&|key| key.kind() == ObjectKind::Generation)?;
        removal::delete_all_leftovers(client)?;
    }
    legacy::block_legacy_writers(&target)?;
    let fence = merge::raise_floor(client, keyring, theirs.epoch(), context.now)?;
    let ours = MergeSide::read(client, keyring)?;
    segments::copy_rows(&source, &target, &secure_data(&ours)?)?;
    copy(&|key| key.kind() == ObjectKind::Decision)?;
    let merge = Merge::of(&ours, &theirs);
    merge.write(client, keyring, &fence, context.now)?;
    let secured = Vec::from_iter(merge.arriving.iter().map(|entry| entry.id));
    copy(&|key| parse_key(key.as_str()).is_some_and(|(_, id)| secured.contains(&id)))?;
    let (their_history, own_history) = histories()?;
    match standing(&their_history, &own_history) {
        Standing::Behind => Ok(secured),
        Standing::Unknown(error) => Err(error.into()),
        _ => Err(ReconcileError::Changed),
    }
}

/// The packs of `source` that the arriving snapshots need; all, if they are damaged. Fails if `target` has no room for them.
fn packs_of(
    merge: &Merge<'_>,
    (source, target): (&Repository, &Client),
    interrupt: &Interrupt,
) -> Result<HashSet<PackName>, ReconcileError> {
    if merge.arriving.is_empty() {
        return Ok(HashSet::new());
    }
    let survey = source.clone().load_with_all_packs()?;
    let snapshots = Vec::from_iter(merge.arriving.iter().flat_map(|entry| &entry.snapshot).cloned());
    let needed = mark::needed_packs(&survey, &snapshots, &HashSet::new(), interrupt)?;
    let needed = needed.filter(|_| snapshots.len() == merge.arriving.len());
    let packs = needed.unwrap_or_else(|| survey.stored_packs.keys().copied().collect());
    let listed = target.list_stored(ObjectKind::Pack.prefix())?;
    let present: HashSet<PackName> = listed.iter().filter_map(|meta| pack_name(meta.key.as_str())).collect();
    let bytes = packs.difference(&present).filter_map(|name| survey.stored_packs.get(name)).sum();
    match target.location_without_room(bytes).filter(|_| bytes > 0) {
        Some(location) => Err(ReconcileError::NoRoom { location }),
        None => Ok(packs),
    }
}

/// Fails if a collector may be deleting any of `packs`, or if the store could not keep it from overwriting our records.
fn ensure_no_prune_takes(
    packs: &HashSet<PackName>,
    epoch: &Epoch,
    target: &Repository,
) -> Result<(), ReconcileError> {
    let doomed = epoch.doomed.map(|list| epoch_store::read_packs(target.client(), &list)).transpose()?;
    let may_race = !target.config().has_exclusive_create() && epoch.next_step() != PruneStep::Condemn;
    if may_race || doomed.is_some_and(|doomed| !doomed.is_disjoint(packs)) {
        Err(ReconcileError::Pruning)
    } else {
        Ok(())
    }
}
