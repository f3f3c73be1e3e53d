//! Makes void snapshots valid again, if all their data is still stored.
//!
//! A prune voids the snapshots that it has not seen, whether or not it has deleted anything that they need.

use crate::base::monitor::Interrupt;
use crate::base::time::Timestamp;
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::mark;
use crate::repo::open::Repository;
use crate::repo::snapshot::Snapshot;
use crate::repo::validity::amend::{self, EpochAmendment};
use crate::repo::validity::epoch::Epoch;
use crate::repo::validity::epoch_store;

/// Those of `snapshots` whose data is all stored, and is not being deleted under the record `epoch`.
pub fn with_all_data<'a>(
    repository: &Repository,
    (snapshots, epoch): (&[&'a Snapshot], &Epoch),
    interrupt: &Interrupt,
) -> Result<Vec<&'a Snapshot>, CollectError> {
    if snapshots.is_empty() {
        return Ok(Vec::new());
    }
    let doomed = epoch.doomed.map(|list| epoch_store::read_packs(repository.client(), &list)).transpose()?;
    let doomed = doomed.unwrap_or_default();
    let (survey, mut whole) = (repository.clone().load_for_prune(&doomed)?, Vec::new());
    for &snapshot in snapshots {
        let packs = mark::needed_packs(&survey, std::slice::from_ref(snapshot), &doomed, interrupt)?;
        whole.extend(packs.map(|_| snapshot));
    }
    Ok(whole)
}

/// Puts those of the void `snapshots` into the ledger whose data is all there. A removed key's snapshots must not be among them.
pub fn revive(
    repository: &Repository,
    snapshots: &[&Snapshot],
    now: Timestamp,
    interrupt: &Interrupt,
) -> Result<(), CollectError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let newest = epoch_store::newest_decided(client, keyring)?;
    let whole = with_all_data(repository, (snapshots, &newest.epoch), interrupt)?;
    let amendment =
        EpochAmendment { snapshots: whole.into_iter().cloned().collect(), ..EpochAmendment::default() };
    if !amendment.is_empty() {
        amend::write_after(&newest, (client, keyring), &amendment, now)?;
    }
    Ok(())
}
