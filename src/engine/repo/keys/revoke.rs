//! Revokes keys, so that their future snapshots are invalid.
//!
//! That takes two epoch records. After the first, no backup by these keys is acknowledged. Every backup
//! acknowledged earlier is stored by then, so a listing finds it. The second record revokes the keys, and its
//! ledger contains the snapshots of that listing: only those remain valid.

use std::collections::HashSet;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::crypto::sign::PublicKey;
use crate::repo::config::Config;
use crate::repo::keys::keyring::Keyring;
use crate::repo::open::Repository;
use crate::repo::snapshot::{Snapshot, SnapshotError, listing};
use crate::repo::validity::epoch::{Epoch, PruneStep};
use crate::repo::validity::epoch_store::{self, EpochError};
use crate::store::client::Client;

/// Maximum attempts to write a record when racing with a prune.
const ATTEMPTS_MAX: usize = 16;

#[derive(Debug, thiserror::Error)]
pub enum RevokeError {
    #[error(transparent)]
    Epoch(#[from] EpochError),
    /// The snapshots signed by the keys cannot be determined.
    #[error(transparent)]
    Snapshots(#[from] SnapshotError),
    /// A prune is running, and the store lacks the exclusive create needed to race with it.
    #[error(
        "{machine} is pruning, and the store cannot coordinate two machines; run `lifeboat prune` \
         there, and try again when it has finished"
    )]
    Busy { machine: String },
    #[error(
        "this key was removed from the repository, so it cannot make changes; its slot reappeared from a \
         replica that missed the deletion: remove the slot again with another key"
    )]
    Revoked,
}

impl RevokeError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            RevokeError::Epoch(error) => error.kind(),
            RevokeError::Snapshots(error) => error.kind(),
            RevokeError::Busy { .. } => ErrorKind::Busy,
            RevokeError::Revoked => ErrorKind::Key,
        }
    }
}

/// Fails if the key in `keyring` was removed; returns the newest epoch record.
pub fn ensure_not_revoked(client: &Client, keyring: &Keyring) -> Result<Epoch, RevokeError> {
    let own_key = keyring.signing_key().public();
    let epoch = epoch_store::newest_intact(client, keyring)?;
    if epoch.removed_keys().any(|key| *key == own_key) { Err(RevokeError::Revoked) } else { Ok(epoch) }
}

/// Revokes `keys`, resuming any interrupted attempt. Returns how many of their snapshots remain valid.
pub fn revoke(
    client: &Client,
    keyring: &Keyring,
    config: &Config,
    keys: &HashSet<PublicKey>,
    now: Timestamp,
) -> Result<usize, RevokeError> {
    let mut kept_count = 0;
    for _ in 0..ATTEMPTS_MAX {
        let newest = epoch_store::newest_decided(client, keyring)?;
        if keys.is_subset(&newest.epoch.revoked.iter().copied().collect()) {
            return Ok(kept_count);
        }
        if !config.has_exclusive_create() && newest.epoch.next_step() != PruneStep::Condemn {
            return Err(RevokeError::Busy { machine: newest.epoch.host });
        }
        // Keep the previous record's host, which determines the machine that may prune.
        let epoch = epoch_store::successor(&newest, &newest.epoch.host, now);
        let epoch = if keys.is_subset(&newest.epoch.removed_keys().copied().collect()) {
            let ledger = epoch_store::read_ledger(client, &newest.epoch)?;
            let signed = signed_by_removed_keys(client, keyring, &newest.epoch, &ledger)?;
            kept_count = signed.len();
            let ledger_ids = ledger.iter().chain(&signed).map(|id| id.0).collect();
            epoch.revoke(epoch_store::write_list(client, newest.next_number, ledger_ids)?)
        } else {
            epoch.begin_revocation(keys)
        };
        // If another writer won the race, the next iteration works out what remains to be done.
        epoch_store::write(client, keyring, &epoch)?;
    }
    Err(EpochError::Contended.into())
}

/// Accepts snapshots signed by a removed key, at the user's request: they may have been unreadable or on an offline
/// replica when the key was removed. Snapshots from before the `settled` epoch stay void.
pub fn accept_snapshots(
    repository: &Repository,
    snapshots: &[&Snapshot],
    machine: &str,
    now: Timestamp,
) -> Result<(), RevokeError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    for _ in 0..ATTEMPTS_MAX {
        let newest = epoch_store::newest_decided(client, keyring)?;
        // An unfinished prune waits for this decision, so the machine that prunes must be able to make it.
        let is_safe = repository.config().has_exclusive_create() || newest.epoch.host == machine;
        if !is_safe && newest.epoch.next_step() != PruneStep::Condemn {
            return Err(RevokeError::Busy { machine: newest.epoch.host });
        }
        let unsettled_ids =
            snapshots.iter().filter(|one| one.epoch >= newest.epoch.settled).map(|one| one.id);
        let ledger_ids = epoch_store::read_ledger(client, &newest.epoch)?.into_iter().chain(unsettled_ids);
        let ledger =
            Some(epoch_store::write_list(client, newest.next_number, ledger_ids.map(|id| id.0).collect())?);
        let epoch = Epoch { ledger, ..epoch_store::successor(&newest, &newest.epoch.host, now) };
        if epoch_store::write(client, keyring, &epoch)? {
            return Ok(());
        }
    }
    Err(EpochError::Contended.into())
}

/// Snapshots of the keys that are being removed, except those that are void.
fn signed_by_removed_keys(
    client: &Client,
    keyring: &Keyring,
    epoch: &Epoch,
    ledger: &HashSet<SnapshotId>,
) -> Result<Vec<SnapshotId>, SnapshotError> {
    let mut signed = Vec::new();
    for entry in listing::list_all(client, keyring)? {
        let Ok(snapshot) = entry.snapshot else { continue };
        let has_removed_signer =
            snapshot.signer.as_ref().is_some_and(|signer| epoch.closing.contains(&signer.public_key));
        if has_removed_signer && (snapshot.epoch >= epoch.settled || ledger.contains(&snapshot.id)) {
            signed.push(snapshot.id);
        }
    }
    Ok(signed)
}
