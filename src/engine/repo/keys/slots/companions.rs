//! Recognises, verifies and deletes the files that accompany key slots: certificates, rotated keys, removal
//! records, and lists of key generations.

use crate::crypto::sign::PublicKey;
use crate::repo::config::RepositoryId;
use crate::repo::config::{KeyGeneration, generations};
use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::slots::certificates::{self, is_rotated_keys_file, rotated_keys_key};
use crate::repo::keys::slots::name::SlotName;
use crate::repo::keys::slots::removal;
use crate::repo::layout::{KEYS_PREFIX, QUARANTINE_PREFIX};
use crate::repo::objects::delete;
use crate::repo::objects::spare;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;

/// True if `key` names a slot's companion file or a list of key generations.
pub(crate) fn is_companion(key: &str) -> bool {
    let Some(name) = key.strip_prefix(KEYS_PREFIX) else { return false };
    let is_slot_file = |suffix| name.strip_suffix(suffix).is_some_and(|slot| SlotName::parse(slot).is_some());
    name.starts_with("generations/")
        || is_slot_file(certificates::SUFFIX)
        || is_slot_file(removal::SUFFIX)
        || is_rotated_keys_file(key)
}

/// The slot that depends on the object `key`, which is the slot itself, its certificate, or its `newest` keys.
pub(crate) fn dependent_slot<'a>(key: &'a str, newest: &KeyGeneration) -> Option<&'a str> {
    let (slot, _) = key.strip_prefix(KEYS_PREFIX)?.rsplit_once('.')?;
    let is_newest = rotated_keys_key(slot, newest).is_ok_and(|rotated_key| rotated_key.as_str() == key);
    let is_needed = key.ends_with(".age") || key.ends_with(certificates::SUFFIX) || is_newest;
    is_needed.then_some(slot)
}

/// Whether `body` is valid for the object `key` below `keys/`; `None` if only its owner can verify it.
pub(crate) fn is_valid(keyring: &Keyring, key: &str, body: &[u8]) -> Option<bool> {
    is_valid_for(keyring.signer(), keyring.repository(), key, body)
}

/// Like [`is_valid`], for the repository `id` with this `root` key.
pub(crate) fn is_valid_for(root: &PublicKey, id: RepositoryId, key: &str, body: &[u8]) -> Option<bool> {
    if key.starts_with(generations::PREFIX) {
        return Some(generations::is_valid(key, body, root));
    }
    let slot_of = |suffix| key.strip_prefix(KEYS_PREFIX).and_then(|name| name.strip_suffix(suffix));
    if let Some(slot) = slot_of(removal::SUFFIX) {
        return Some(removal::decode(root, id, slot, body).is_some());
    }
    match slot_of(certificates::SUFFIX) {
        Some(slot) => Some(certificates::decode(slot, body, root, id).is_ok()),
        None if is_age_file(body) => None,
        None => Some(false),
    }
}

/// First bytes of every age file.
const AGE_INTRO: &[u8] = b"age-encryption.org/v1\n";

/// Shortest age payload: a nonce and an empty chunk.
const AGE_PAYLOAD_MIN: usize = 16 + 16;

/// True if `body` has the format of an age file: stanzas, a MAC line, a payload.
fn is_age_file(body: &[u8]) -> bool {
    let Some(rest) = body.strip_prefix(AGE_INTRO) else { return false };
    let Some(mac_offset) = rest.windows(5).position(|window| window == b"\n--- ") else { return false };
    let line = &rest[mac_offset + 5..];
    let Some(end) = line.iter().position(|byte| *byte == b'\n') else { return false };
    // The MAC is 32 bytes, or 43 characters of unpadded base64.
    end == 43 && rest.starts_with(b"-> ") && line.len() - end > AGE_PAYLOAD_MIN
}

/// Deletes the companion files of the removed slot `slot`, and any copies that `repair` has quarantined.
pub(super) fn delete_companions(client: &Client, slot: &str) -> Result<(), StoreError> {
    let prefix = format!("{KEYS_PREFIX}{slot}.");
    let listed = client.list(KEYS_PREFIX)?;
    for key in spare::logical_keys(listed.iter().map(|meta| meta.key.as_str())) {
        if key.starts_with(&prefix) && !key.ends_with(removal::SUFFIX) {
            spare::delete(client, &ObjectKey::new(key)?)?;
        }
    }
    // A slightly damaged slot may still open, so delete quarantined copies too. Credentials that cannot write to the
    // quarantine cannot delete from it either.
    let prefix = format!("{QUARANTINE_PREFIX}{prefix}");
    for meta in client.list(&format!("{QUARANTINE_PREFIX}{KEYS_PREFIX}"))? {
        match meta.key.as_str().starts_with(&prefix).then(|| delete::one(client, &meta.key)) {
            Some(Err(StoreError::Denied { .. })) | None => {}
            Some(deleted) => deleted?,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::is_age_file;

    #[test]
    fn the_shape_of_an_age_file_is_known() {
        let mac = "m".repeat(43);
        let good = format!("age-encryption.org/v1\n-> X25519 abc\ndef\n--- {mac}\n{}", "p".repeat(40));
        assert!(is_age_file(good.as_bytes()));
        for wrong in ["", "age-encryption.org/v2\n", &good[1..], &good[..good.len() - 9], &good[..60]] {
            assert!(!is_age_file(wrong.as_bytes()), "{wrong:?}");
        }
    }
}
