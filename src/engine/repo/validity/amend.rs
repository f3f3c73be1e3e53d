//! Writes the epoch record with which a recovery or `undelete` reverts what a prune has discarded.
//!
//! This is the only way to make a void snapshot valid again; the caller must have recovered all of its data. Packs that
//! were being deleted are condemned again, so that the next prune re-examines them.

use std::collections::BTreeSet;

use crate::base::ids::{ObjectHash, PackName};
use crate::base::time::Timestamp;
use crate::crypto::sign::PublicKey;
use crate::repo::keys::keyring::Keyring;
use crate::repo::layout::host_for_key;
use crate::repo::snapshot::Snapshot;
use crate::repo::validity::epoch::Epoch;
use crate::repo::validity::epoch_store::{self, EpochError, NewestEpoch};
use crate::repo::validity::heads::HeadsList;
use crate::store::client::Client;

#[derive(Clone, Debug, Default)]
pub struct EpochAmendment {
    /// Void snapshots that enter the ledger.
    pub snapshots: Vec<Snapshot>,
    /// The hashes of forged records that later backups link to. The gaps that they leave are not losses.
    pub forged_records: Vec<ObjectHash>,
    /// Packs that the index names again, although they are gone.
    pub missing_packs: Vec<PackName>,
    /// Removed keys that become valid again.
    pub reinstated_keys: BTreeSet<PublicKey>,
}

impl EpochAmendment {
    pub(crate) fn is_empty(&self) -> bool {
        self.snapshots.is_empty()
            && self.forged_records.is_empty()
            && self.missing_packs.is_empty()
            && self.reinstated_keys.is_empty()
    }
}

/// Writes the next record, if there is anything to amend.
pub(crate) fn write(
    client: &Client,
    keyring: &Keyring,
    amendment: &EpochAmendment,
    now: Timestamp,
) -> Result<(), EpochError> {
    if amendment.is_empty() {
        return Ok(());
    }
    write_after(&epoch_store::newest_decided(client, keyring)?, (client, keyring), amendment, now)
}

/// Like [`write`], but fails if `newest` is no longer the newest record.
pub(crate) fn write_after(
    newest: &NewestEpoch,
    (client, keyring): (&Client, &Keyring),
    amendment: &EpochAmendment,
    now: Timestamp,
) -> Result<(), EpochError> {
    let (previous, number) = (&newest.epoch, newest.next_number);
    // Keep the previous record's host, which determines the machine that may prune.
    let mut epoch = epoch_store::successor(newest, &previous.host, now);
    epoch.closing.retain(|key| !amendment.reinstated_keys.contains(key));
    epoch.revoked.retain(|key| !amendment.reinstated_keys.contains(key));
    let mut heads = HeadsList::read(client, previous)?.unwrap_or_else(|| HeadsList::begin(previous));
    amendment.forged_records.iter().for_each(|hash| heads.record_deleted(hash));
    for snapshot in &amendment.snapshots {
        heads.record_sequence(&host_for_key(&snapshot.host), snapshot.sequence);
    }
    epoch = heads.attach_to(client, epoch)?;
    if !amendment.snapshots.is_empty() {
        let ledger = epoch_store::read_ledger(client, previous)?;
        let ledger_ids = ledger.into_iter().chain(amendment.snapshots.iter().map(|one| one.id));
        epoch.ledger = Some(epoch_store::write_list(client, number, ledger_ids.map(|id| id.0).collect())?);
    }
    if previous.doomed.is_some() || !amendment.missing_packs.is_empty() {
        let mut packs = amendment.missing_packs.clone();
        for list in [previous.condemned, previous.doomed].into_iter().flatten() {
            packs.extend(epoch_store::read_packs(client, &list)?);
        }
        let list = epoch_store::write_list(client, number, packs.into_iter().map(|name| name.0).collect())?;
        epoch = Epoch { doomed: None, ..epoch.condemn(list) };
    }
    // A concurrent prune may be deleting the recovered data, so the recovery has to start over.
    if epoch_store::write(client, keyring, &epoch)? { Ok(()) } else { Err(EpochError::Contended) }
}
