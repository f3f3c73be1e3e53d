//! The companion files of a key slot: the certificate of its signing key, `keys/<slot>.json`, and the keys
//! added by rotations, `keys/<slot>.<8 hex>`.
//!
//! Only its holder can open a slot. But removing a slot requires knowing which key to revoke, and a rotation
//! must encrypt new keys for the holder. The certificate provides both, so it is stored unencrypted.

use bytes::Bytes;

use crate::base::hex;
use crate::base::limits;
use crate::crypto::sign::PublicKey;
use crate::repo::certificate::{Certificate, SignedCertificate};
use crate::repo::config::{Generation, PublicHalves, RepositoryId, generations};
use crate::repo::keyring::Keyring;
use crate::repo::slots::PREFIX;
use crate::repo::slots::error::SlotError;
use crate::repo::slots::name::SlotName;
use crate::repo::slots::removal;
use crate::repo::spare;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::refetch::Unread;

/// The suffix of a certificate's name.
const SUFFIX: &str = ".json";

/// True if `key` names a slot's companion file or a list of key generations.
pub fn is_companion(key: &str) -> bool {
    let Some(name) = key.strip_prefix(PREFIX) else { return false };
    let of_slot = |suffix| name.strip_suffix(suffix).is_some_and(|slot| SlotName::parse(slot).is_some());
    name.starts_with("generations/") || of_slot(SUFFIX) || of_slot(removal::SUFFIX) || is_renewal(key)
}

/// True if `key` names a file of rotated keys for a slot.
pub fn is_renewal(key: &str) -> bool {
    let parts = key.strip_prefix(PREFIX).and_then(|name| name.rsplit_once('.'));
    parts.is_some_and(|(slot, digits)| SlotName::parse(slot).is_some() && hex::decode::<4>(digits).is_some())
}

fn key_of(slot: &str, suffix: &str) -> Result<Key, SlotError> {
    Key::new(format!("{PREFIX}{slot}{suffix}")).map_err(|source| failed(slot, source))
}

pub(super) fn failed(slot: &str, source: StoreError) -> SlotError {
    SlotError::Store { slot: slot.into(), source: Box::new(source) }
}

/// The name of the file that gives `slot` the keys of generation `newest`. The name differs for each attempt,
/// so that leftovers of an interrupted rotation do not block the next.
pub(in crate::repo) fn renewal_key(slot: &str, newest: &Generation) -> Result<Key, SlotError> {
    let digits = hex::encode(&blake3::hash(newest.index.to_string().as_bytes()).as_bytes()[..4]);
    key_of(slot, &format!(".{digits}"))
}

pub(super) fn store_certificate(
    client: &Client,
    slot: &str,
    certificate: &SignedCertificate,
) -> Result<(), SlotError> {
    // Serialising two strings cannot fail.
    let body = Bytes::from(serde_json::to_vec(certificate).expect("serialisable"));
    spare::create(client, &key_of(slot, SUFFIX)?, body).map_err(|source| failed(slot, source))
}

/// Reads the certificate of `slot`. Checks its role and label against the name, to detect a swap.
pub fn certificate_of(client: &Client, public: &PublicHalves, slot: &str) -> Result<Certificate, SlotError> {
    let unknown = |what: String| SlotError::Certificate { slot: slot.into(), what };
    let decode = |body: &Bytes| decode(slot, body, &public.signer, public.id);
    let read = spare::get_verified(client, &key_of(slot, SUFFIX)?, limits::SLOT_MAX_BYTES, decode);
    read.map_err(|error| match error {
        Unread::Damaged(what) => unknown(what),
        Unread::Store(StoreError::NotFound { .. }) => unknown("it is missing".into()),
        Unread::Store(source) => failed(slot, source),
    })
}

fn decode(
    slot: &str,
    body: &[u8],
    signer: &PublicKey,
    repository: RepositoryId,
) -> Result<Certificate, String> {
    let signed: SignedCertificate = serde_json::from_slice(body).map_err(|_| "it is damaged".to_owned())?;
    let certificate = signed.verify(signer, repository).map_err(|error| error.to_string())?;
    match SlotName::parse(slot) {
        Some(name) if (name.role, &name.label) == (certificate.role, &certificate.label) => Ok(certificate),
        _ => Err("it belongs to another slot".to_owned()),
    }
}

/// Whether `body` is valid for the object `key` below `keys/`; `None` if only its owner can verify it.
pub fn is_sound(keyring: &Keyring, key: &str, body: &[u8]) -> Option<bool> {
    if key.starts_with(generations::PREFIX) {
        return Some(generations::is_signed(body, keyring.signer()));
    }
    let (root, id) = (keyring.signer(), keyring.repository());
    let slot_of = |suffix| key.strip_prefix(PREFIX).and_then(|name| name.strip_suffix(suffix));
    if let Some(slot) = slot_of(removal::SUFFIX) {
        return Some(removal::decode(root, id, slot, body).is_some());
    }
    match slot_of(SUFFIX) {
        Some(slot) => Some(decode(slot, body, root, id).is_ok()),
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
    let Some(mac) = rest.windows(5).position(|window| window == b"\n--- ") else { return false };
    let line = &rest[mac + 5..];
    let Some(end) = line.iter().position(|byte| *byte == b'\n') else { return false };
    // The MAC is 32 bytes, or 43 characters of unpadded base64.
    end == 43 && rest.starts_with(b"-> ") && line.len() - end > AGE_PAYLOAD_MIN
}

/// Deletes the companion files of the removed slot `slot`.
pub(super) fn delete_companions(client: &Client, slot: &str) -> Result<(), StoreError> {
    let start = format!("{PREFIX}{slot}.");
    let listed = client.list(PREFIX)?;
    for key in spare::doubled(listed.iter().map(|meta| meta.key.as_str())) {
        if key.starts_with(&start) && !key.ends_with(removal::SUFFIX) {
            spare::delete(client, &Key::new(key)?)?;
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
