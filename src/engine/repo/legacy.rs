//! Support for legacy repositories, those of the first release (FORMAT.md, chapter 18). They are used without
//! migration.
//!
//! Their key slots have no recipient for a rotation, and no certificate beside them that would tell which key to
//! revoke. Their writers know nothing of epoch records: a snapshot that one of them made after a prune would be void,
//! although its backup had succeeded. So `prune` blocks these writers first.

use std::collections::HashSet;

use bytes::Bytes;
use serde_json::json;

use crate::base::ids::SnapshotId;
use crate::crypto::sign::PublicKey;
use crate::repo::config::Config;
use crate::repo::keys::certificate::Certificate;
use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::slots::certificates::{missing_certificate, store_certificate, stored_certificate};
use crate::repo::keys::slots::name::SlotName;
use crate::repo::keys::slots::{SlotError, list_slots};
use crate::repo::objects::record;
use crate::repo::open::Repository;
use crate::repo::snapshot::StoredSnapshot;
use crate::repo::snapshot::session::SESSIONS_PREFIX;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

/// Legacy writers read this record after they have announced their session, and stop if they cannot read a list that it
/// names.
const BARRIER_KEY: &str = "gc/state";
/// The list that the barrier names, and that does not exist. Legacy writers print its name.
const BARRIER_LIST: &str = "gc/a-newer-lifeboat-has-pruned-this-repository--upgrade-this-host";

/// True for the barrier, and for objects that legacy writers left on stores without conditional writes.
pub(crate) fn is_legacy_object(key: &str) -> bool {
    key == BARRIER_KEY || ObjectKind::of(key) == ObjectKind::EarlyClaim
}

/// The id of the session whose record a legacy writer stored as `key`.
pub(crate) fn session_id(key: &str) -> Option<SnapshotId> {
    SnapshotId::parse(key.strip_prefix(SESSIONS_PREFIX)?)
}

/// Makes every backup of the first release fail from here on, if the repository may have such writers.
pub(crate) fn block_legacy_writers(repository: &Repository) -> Result<(), StoreError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    if !repository.config().is_legacy() && !keyring.is_legacy() {
        return Ok(());
    }
    let key = ObjectKey::new(BARRIER_KEY)?;
    match client.stat(&key) {
        Err(error) if error.is_not_found() => {}
        found => return found.map(drop),
    }
    let state = json!({ "schema": "lifeboat.gc-state/1", "epoch": 1, "lists": [BARRIER_LIST] });
    // Serialising a JSON value cannot fail.
    let body = record::encode(keyring, "gc state", &state).expect("serialisable");
    match client.create(&key, Bytes::from(body)) {
        Err(StoreError::AlreadyExists { .. }) => Ok(()),
        created => created,
    }
}

/// The certificate beside `slot`; `None` for a legacy slot, which has none.
pub(crate) fn certificate(
    client: &Client,
    config: &Config,
    slot: &str,
) -> Result<Option<Certificate>, SlotError> {
    match stored_certificate(client, &config.public, slot)? {
        None if !config.is_legacy() => Err(missing_certificate(slot)),
        stored => Ok(stored),
    }
}

/// Stores a certificate with a recipient beside the legacy slot that a restorer's `keyring` comes from.
pub(crate) fn certify_own_slot(client: &Client, keyring: &Keyring, config: &Config) -> Result<(), SlotError> {
    let slot = keyring.origin();
    if !keyring.is_legacy() || stored_certificate(client, &config.public, slot)?.is_some() {
        return Ok(());
    }
    store_certificate(client, slot, &keyring.completed_contents().certificate)
}

/// The signing keys of the slots that are being removed.
#[derive(Debug, Default)]
pub struct SigningKeys {
    pub known: HashSet<PublicKey>,
    /// Legacy slots whose key cannot be determined.
    pub unknown_slots: Vec<String>,
}

/// Finds the signing keys of `slots`. The key of a legacy slot is taken from the snapshots that it signed, which
/// `snapshots` lists on demand. Their certificates name only role and label, so a key is not attributed if it could
/// belong to a legacy slot that is not being removed.
pub fn signing_keys<E: From<SlotError>>(
    repository: &Repository,
    slots: &[String],
    snapshots: impl FnOnce() -> Result<Vec<StoredSnapshot>, E>,
) -> Result<SigningKeys, E> {
    let (client, keyring, config) = (repository.client(), repository.keyring(), repository.config());
    let key_of = |slot: &str| -> Result<Option<PublicKey>, SlotError> {
        if keyring.is_legacy() && slot == keyring.origin() {
            return Ok(Some(keyring.signing_key().public()));
        }
        Ok(certificate(client, config, slot)?.map(|certificate| certificate.public_key))
    };
    let mut keys = SigningKeys::default();
    for slot in slots {
        match key_of(slot)? {
            Some(key) => keys.known.extend([key]),
            None => keys.unknown_slots.push(slot.clone()),
        }
    }
    if keys.unknown_slots.is_empty() {
        return Ok(keys);
    }
    let (mut retained_keys, mut ambiguous_names) = (HashSet::new(), Vec::new());
    for slot in list_slots(client)?.into_iter().filter(|slot| !slots.contains(&slot.name)) {
        match key_of(&slot.name)? {
            Some(key) => retained_keys.extend([key]),
            None => ambiguous_names.extend(slot.parts.map(|name| (name.role, name.label))),
        }
    }
    let signers = snapshots()?.into_iter().filter_map(|listed| listed.snapshot.ok()?.signer);
    let signers: Vec<Certificate> =
        signers.filter(|one| one.recipient.is_none() && !retained_keys.contains(&one.public_key)).collect();
    keys.unknown_slots.retain(|slot| {
        let name = SlotName::parse(slot).map(|name| (name.role, name.label));
        let Some((role, label)) = name.filter(|name| !ambiguous_names.contains(name)) else { return true };
        let matching_signers = signers.iter().filter(|one| one.role == role && one.label == label);
        keys.known.extend(matching_signers.clone().map(|one| one.public_key));
        matching_signers.count() == 0
    });
    Ok(keys)
}
