//! Rotates the repository's keys, so that all future data is encrypted with new keys.
//!
//! Each remaining slot gets the new private keys for its role, encrypted for its own recipient. Then the new
//! generation is published, and all new data is encrypted for it. The generation is unused until then, so an
//! interrupted rotation simply starts again. Existing data is not re-encrypted.

use std::collections::HashSet;

use bytes::Bytes;

use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::crypto::sealed;
use crate::crypto::sign::PublicKey;
use crate::repo::config::{GENERATIONS_MAX, KeyGeneration, PublicParams, generations};
use crate::repo::keys::certificate::Certificate;
use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::slots::certificates::{certificate_of, is_rotated_keys_file, rotated_keys_key};
use crate::repo::keys::slots::contents::{GenerationKeys, RotatedKeys};
use crate::repo::keys::slots::{SlotError, list_slots};
use crate::repo::layout::KEYS_PREFIX;
use crate::repo::legacy;
use crate::repo::objects::spare;
use crate::repo::open::Repository;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyRotation {
    pub generation: u32,
    pub slots: Vec<String>,
}

/// Gives every key slot new keys, except the slots `leaving` and those whose signing keys were `revoked`. Needs a
/// restorer's key.
pub fn rotate(
    repository: &Repository,
    revoked: &HashSet<PublicKey>,
    leaving: &[String],
) -> Result<KeyRotation, SlotError> {
    let (client, config, keyring) = (repository.client(), repository.config(), repository.keyring());
    let root = keyring.root_key("rotating the keys")?;
    keyring.require_newest_keys()?;
    let number = config.public.generations.len() as u32 + 1;
    if number as usize > GENERATIONS_MAX {
        return Err(store_error(StoreError::Unsupported {
            location: client.location(),
            why: format!("it has had {GENERATIONS_MAX} generations of keys, and no more are allowed"),
        }));
    }
    ensure_generation_unused(client, keyring, number)?;
    let mut keys: Vec<GenerationKeys> = keyring.contents().keys.clone();
    keys.push(GenerationKeys::generate(number));
    let public_generations: Option<Vec<KeyGeneration>> =
        keys.iter().map(GenerationKeys::recipients).collect();
    // `require_newest_keys` and the restorer's role ensure that no private key is missing.
    let public_generations = public_generations.expect("a restorer has all keys");
    let newest = &public_generations[public_generations.len() - 1];
    let holders = slots_to_rekey(repository, revoked, leaving)?;
    for (slot, certificate) in &holders {
        rekey_slot(client, slot, certificate, &keys, newest)?;
    }
    if !generations::add(client, root, &public_generations).map_err(store_error)? {
        return Err(SlotError::ConcurrentRotation);
    }
    repository.record_generation(number);
    delete_outdated(client, newest)?;
    Ok(KeyRotation { generation: number, slots: holders.into_iter().map(|(slot, _)| slot).collect() })
}

/// Fails if this slot has received keys for generation `number` before. Reusing the number would make the data
/// encrypted with those keys unreadable.
fn ensure_generation_unused(client: &Client, keyring: &Keyring, number: u32) -> Result<(), SlotError> {
    for generation in
        generations::deleted_generations(client, keyring.signer(), number).map_err(store_error)?
    {
        let key = rotated_keys_key(keyring.origin(), &generation)?;
        if client.stat(&key).is_ok() || client.deleted_at(&key).is_some() {
            return Err(SlotError::HiddenRotation);
        }
    }
    Ok(())
}

/// The slots that get new keys. Fails if one would be left without them.
fn slots_to_rekey(
    repository: &Repository,
    revoked: &HashSet<PublicKey>,
    leaving: &[String],
) -> Result<Vec<(String, Certificate)>, SlotError> {
    let (client, config) = (repository.client(), repository.config());
    legacy::certify_own_slot(client, repository.keyring(), config)?;
    let (mut holders, mut legacy_slots) = (Vec::new(), Vec::new());
    for slot in list_slots(client)?.into_iter().filter(|slot| !leaving.contains(&slot.name)) {
        match legacy::certificate(client, config, &slot.name)? {
            Some(certificate) if revoked.contains(&certificate.public_key) => {}
            Some(certificate) if certificate.recipient.is_some() => holders.push((slot.name, certificate)),
            _ => legacy_slots.push(slot.name),
        }
    }
    if !legacy_slots.is_empty() {
        return Err(SlotError::LegacySlots { slots: legacy_slots });
    }
    let has_restorer = holders.iter().any(|(_, certificate)| certificate.role == Role::Restorer);
    if has_restorer { Ok(holders) } else { Err(SlotError::NoRestorerLeft) }
}

/// Whether `slot` lacks the keys of the last rotation. A slot created after the rotation already contains them.
pub(crate) fn missed_rotation(
    client: &Client,
    public: &PublicParams,
    slot: &str,
    (stored, rotated): (Timestamp, Timestamp),
) -> bool {
    let [_, .., newest] = &public.generations[..] else { return false };
    stored <= rotated
        && rotated_keys_key(slot, newest)
            .is_ok_and(|key| client.stat(&key).is_err_and(|error| error.is_not_found()))
}

/// Gives `slot` the newest keys, unless it has them: a rotation skips a slot that is missing.
pub(crate) fn ensure_newest_keys(
    client: &Client,
    public: &PublicParams,
    keyring: &Keyring,
    slot: &str,
) -> Result<(), SlotError> {
    let [_, .., newest] = &public.generations[..] else { return Ok(()) };
    keyring.require_newest_keys()?;
    if client.stat(&rotated_keys_key(slot, newest)?).is_ok() {
        return Ok(());
    }
    rekey_slot(client, slot, &certificate_of(client, public, slot)?, &keyring.contents().keys, newest)
}

/// Stores the `keys` that the holder of `certificate` may have, encrypted for that holder.
fn rekey_slot(
    client: &Client,
    slot: &str,
    certificate: &Certificate,
    keys: &[GenerationKeys],
    newest: &KeyGeneration,
) -> Result<(), SlotError> {
    let keys = keys.iter().map(|keys| keys.for_role(certificate.role)).collect();
    let recipient =
        certificate.recipient.as_ref().ok_or_else(|| SlotError::LegacySlots { slots: vec![slot.into()] })?;
    let sealed = sealed::seal(recipient, &RotatedKeys { keys }.encode())
        .map_err(|source| SlotError::Seal { recipient: slot.into(), source })?;
    spare::create(client, &rotated_keys_key(slot, newest)?, Bytes::from(sealed))
        .map_err(|source| SlotError::store(slot, source))
}

/// Deletes the key files of earlier rotations; the newest files include their keys.
fn delete_outdated(client: &Client, newest: &KeyGeneration) -> Result<(), SlotError> {
    let listed = client.list(KEYS_PREFIX).map_err(store_error)?;
    for key in spare::logical_keys(listed.iter().map(|meta| meta.key.as_str())) {
        if is_outdated(key, newest) {
            ObjectKey::new(key).and_then(|key| spare::delete(client, &key)).map_err(store_error)?;
        }
    }
    Ok(())
}

/// True if `key` names a slot's key file from a rotation other than `newest`.
pub(crate) fn is_outdated(key: &str, newest: &KeyGeneration) -> bool {
    let newest_key = rotated_keys_key("", newest);
    is_rotated_keys_file(key)
        && newest_key.is_ok_and(|own| !key.ends_with(own.as_str().trim_start_matches(KEYS_PREFIX)))
}

fn store_error(source: StoreError) -> SlotError {
    SlotError::store("generations", source)
}
