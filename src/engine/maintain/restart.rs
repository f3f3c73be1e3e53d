//! Replaces a lost epoch record, without which no backup is acknowledged and no garbage is collected.
//!
//! The new record assumes the worst about the lost one. Every running backup starts over, and every pack that
//! a collector may be deleting is condemned. Its ledger has all stored snapshots that may be valid, so it can
//! bring back one that was void, but hides none.

use std::collections::HashSet;

use crate::base::ids::PackName;
use crate::base::time::Timestamp;
use crate::maintain::collect::error::CollectError;
use crate::repo::epoch::Epoch;
use crate::repo::epoch_store::{self, EpochError, Newest};
use crate::repo::open::Repository;
use crate::repo::snapshot;
use crate::repo::visible::Visibility;

/// The damage to the newest epoch record or its lists, if no spare copy makes up for it.
pub fn damage(repository: &Repository) -> Result<Option<EpochError>, CollectError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    match Visibility::read_collected(client, keyring).and_then(|_| epoch_store::standing(client, keyring)) {
        Err(error) if error.is_loss() => Ok(Some(error)),
        read => Ok(read.map(|_| None)?),
    }
}

/// Writes the new record. Call only if there is [`damage`].
pub fn restart(repository: &Repository, machine: &str, now: Timestamp) -> Result<(), CollectError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let number = epoch_store::highest(client)?.max(epoch_store::seen(&repository.history_dir())) + 1;
    let (before, _) = Visibility::read_past_damage(client, keyring)?;
    let listed =
        snapshot::list_all(client, keyring).map_err(|error| CollectError::Snapshots(error.into()))?;
    let (mut ledger, mut settled) = (Vec::new(), number);
    for entry in &listed {
        match &entry.snapshot {
            // Without the old ledger, a removed key's genuine snapshots cannot be told from later ones.
            Ok(one) if before.epoch.ledger.is_some() && !before.counts(one) => {
                settled = if before.can_admit(one) { settled.min(one.epoch.max(1)) } else { settled };
            }
            _ => ledger.push(entry.id.0),
        }
    }
    let mut condemned: HashSet<PackName> = HashSet::new();
    for list in [before.epoch.condemned, before.epoch.doomed].into_iter().flatten() {
        match epoch_store::read_packs(client, &list) {
            Err(error) if error.is_loss() => {}
            packs => condemned.extend(packs?),
        }
    }
    let condemned = epoch_store::write_list(client, number, condemned.iter().map(|name| name.0).collect())?;
    let ledger = Some(epoch_store::write_list(client, number, ledger)?);
    let next = epoch_store::successor(&Newest { epoch: before.epoch, next: number }, machine, now);
    let epoch = Epoch { settled, ledger, doomed: None, heads: None, ..next.condemn(condemned).raise() };
    if epoch_store::write(client, keyring, &epoch)? { Ok(()) } else { Err(EpochError::Restless.into()) }
}
