//! Records of removed key slots: `keys/<slot>.removed`.
//!
//! A replica that missed a deletion still has the slot. The slot would open the repository there, and could
//! be mistaken for an object that the other replicas have lost. So a removal leaves a signed record on every
//! replica, which lets any machine repeat the deletion without a key. A slot may be removed by a restorer, or
//! by its own key, as when a passphrase is changed.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::base::limits;
use crate::base::role::Role;
use crate::crypto::sign::PublicKey;
use crate::repo::config::{Config, PublicParams, RepositoryId};
use crate::repo::keys::certificate::Certificate;
use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::slots::certificates::certificate_of;
use crate::repo::keys::slots::error::SlotError;
use crate::repo::layout::KEYS_PREFIX;
use crate::repo::objects::record;
use crate::repo::objects::spare;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;

pub(crate) const SUFFIX: &str = ".removed";
const SCHEMA: &str = "lifeboat.removal/1";
const SIGN_CONTEXT: &str = "removal";

#[derive(Serialize, Deserialize)]
struct SlotRemovalRecord {
    schema: String,
    slot: String,
}

/// The key of the record that `slot` was removed.
pub(crate) fn record_key(slot: &str) -> String {
    format!("{KEYS_PREFIX}{slot}{SUFFIX}")
}

/// Writes a removal record for `slot`, signed with `keyring`. Idempotent.
pub(super) fn write_record(client: &Client, keyring: &Keyring, slot: &str) -> Result<(), SlotError> {
    let body = SlotRemovalRecord { schema: SCHEMA.into(), slot: slot.into() };
    // Serialising two strings cannot fail.
    let body = record::encode(keyring, SIGN_CONTEXT, &body).expect("serialisable");
    let key = ObjectKey::new(record_key(slot)).map_err(|source| SlotError::store(slot, source))?;
    match spare::create(client, &key, Bytes::from(body)) {
        Ok(()) | Err(StoreError::AlreadyExists { .. }) => Ok(()),
        Err(source) => Err(SlotError::store(slot, source)),
    }
}

/// Verifies that `body` is a removal record for `slot` in this repository, and returns its signer.
pub(super) fn decode(root: &PublicKey, id: RepositoryId, slot: &str, body: &[u8]) -> Option<Certificate> {
    let (removal, signer) = record::decode_for::<SlotRemovalRecord>(root, id, SIGN_CONTEXT, body).ok()?;
    (removal.slot == slot).then_some(signer)
}

/// Maps each removed slot that still has objects in `listed` to the names of those objects.
pub(crate) fn leftover_objects<'a>(
    client: &Client,
    listed: impl Iterator<Item = &'a str> + Clone,
) -> BTreeMap<String, BTreeSet<String>> {
    let slot_of = |key: &'a str| key.strip_prefix(KEYS_PREFIX)?.rsplit_once('.').map(|(slot, _)| slot);
    let objects = spare::logical_keys(listed);
    let removed = objects.iter().filter_map(|key| key.strip_prefix(KEYS_PREFIX)?.strip_suffix(SUFFIX));
    let mut leftovers: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for slot in removed {
        let slot_objects = objects.iter().filter(|key| slot_of(key) == Some(slot) && !key.ends_with(SUFFIX));
        let slot_objects: BTreeSet<String> = slot_objects.map(|key| (*key).to_owned()).collect();
        if !slot_objects.is_empty() {
            leftovers.insert(slot.to_owned(), slot_objects);
        }
    }
    if leftovers.is_empty() {
        return leftovers;
    }
    // Verify the removal records: anyone with write access could have forged them.
    match Config::load(client) {
        Ok(config) => leftovers.retain(|slot, _| is_removed(client, &config.public, slot)),
        Err(_) => leftovers.clear(),
    }
    leftovers
}

/// Whether a valid record says that `slot` was removed.
pub(in crate::repo) fn is_removed(client: &Client, public: &PublicParams, slot: &str) -> bool {
    let slot_public_key = certificate_of(client, public, slot).ok().map(|own| own.public_key);
    let decode = |body: &Bytes| {
        let signer = decode(&public.signer, public.id, slot, body).ok_or(())?;
        (signer.role == Role::Restorer || slot_public_key == Some(signer.public_key)).then_some(()).ok_or(())
    };
    let key = ObjectKey::new(record_key(slot));
    key.is_ok_and(|key| spare::get_verified(client, &key, limits::SLOT_MAX_BYTES, decode).is_ok())
}

/// Deletes one leftover of a removed slot, with its redundant copy. A `key` outside `keys/` is left alone.
pub(crate) fn delete_leftover(client: &Client, key: &ObjectKey) -> Result<(), StoreError> {
    if key.as_str().starts_with(KEYS_PREFIX) { spare::delete(client, key) } else { Ok(()) }
}

/// Deletes the leftovers of removed slots from all replicas. Returns the names of those slots.
pub fn delete_all_leftovers(client: &Client) -> Result<Vec<String>, SlotError> {
    let listed = client.list(KEYS_PREFIX).map_err(|source| SlotError::List { source: Box::new(source) })?;
    let leftovers = leftover_objects(client, listed.iter().map(|meta| meta.key.as_str()));
    for (slot, keys) in &leftovers {
        for key in keys {
            let deleted = ObjectKey::new(key.clone()).and_then(|key| spare::delete(client, &key));
            deleted.map_err(|source| SlotError::store(slot, source))?;
        }
    }
    Ok(leftovers.into_keys().collect())
}
