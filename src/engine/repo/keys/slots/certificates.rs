//! The companion files of a key slot: the certificate of its signing key, `keys/<slot>.json`, and the keys
//! added by rotations, `keys/<slot>.<8 hex>`.
//!
//! Only its holder can open a slot. But removing a slot requires knowing which key to revoke, and a rotation
//! must encrypt new keys for the holder. The certificate provides both, so it is stored unencrypted.

use bytes::Bytes;

use crate::base::hex;
use crate::base::limits;
use crate::crypto::sign::PublicKey;
use crate::repo::config::{KeyGeneration, PublicParams, RepositoryId};
use crate::repo::keys::certificate::{Certificate, SignedCertificate};
use crate::repo::keys::slots::error::SlotError;
use crate::repo::keys::slots::name::SlotName;
use crate::repo::layout::KEYS_PREFIX;
use crate::repo::objects::spare;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::refetch::VerifiedReadError;

/// The suffix of a certificate's name.
pub(super) const SUFFIX: &str = ".json";

/// True if `key` names a file of rotated keys for a slot.
pub(crate) fn is_rotated_keys_file(key: &str) -> bool {
    let parts = key.strip_prefix(KEYS_PREFIX).and_then(|name| name.rsplit_once('.'));
    parts.is_some_and(|(slot, digits)| SlotName::parse(slot).is_some() && hex::decode::<4>(digits).is_some())
}

/// The key of the certificate of `slot`.
pub(crate) fn certificate_key(slot: &str) -> String {
    format!("{KEYS_PREFIX}{slot}{SUFFIX}")
}

fn key_of(slot: &str, suffix: &str) -> Result<ObjectKey, SlotError> {
    ObjectKey::new(format!("{KEYS_PREFIX}{slot}{suffix}")).map_err(|source| SlotError::store(slot, source))
}

/// The name of the file that gives `slot` the keys of generation `newest`. The name differs for each attempt,
/// so that leftovers of an interrupted rotation do not block the next.
pub(in crate::repo) fn rotated_keys_key(slot: &str, newest: &KeyGeneration) -> Result<ObjectKey, SlotError> {
    let digits = hex::encode(&blake3::hash(newest.index.to_string().as_bytes()).as_bytes()[..4]);
    key_of(slot, &format!(".{digits}"))
}

pub(in crate::repo) fn store_certificate(
    client: &Client,
    slot: &str,
    certificate: &SignedCertificate,
) -> Result<(), SlotError> {
    // Serialising two strings cannot fail.
    let body = Bytes::from(serde_json::to_vec(certificate).expect("serialisable"));
    spare::create(client, &key_of(slot, SUFFIX)?, body).map_err(|source| SlotError::store(slot, source))
}

/// Reads the certificate of `slot`. Checks its role and label against the name, to detect a swap.
pub fn certificate_of(client: &Client, public: &PublicParams, slot: &str) -> Result<Certificate, SlotError> {
    stored_certificate(client, public, slot)?.ok_or_else(|| missing_certificate(slot))
}

pub(in crate::repo) fn missing_certificate(slot: &str) -> SlotError {
    SlotError::Certificate { slot: slot.into(), reason: "it is missing".into() }
}

/// Like [`certificate_of`], but `None` if the store has no certificate for `slot`.
pub(in crate::repo) fn stored_certificate(
    client: &Client,
    public: &PublicParams,
    slot: &str,
) -> Result<Option<Certificate>, SlotError> {
    let decode = |body: &Bytes| decode(slot, body, &public.signer, public.id);
    match spare::get_verified(client, &key_of(slot, SUFFIX)?, limits::SLOT_MAX_BYTES, decode) {
        Ok(certificate) => Ok(Some(certificate)),
        Err(VerifiedReadError::Store(StoreError::NotFound { .. })) => Ok(None),
        Err(VerifiedReadError::Damaged(what)) => {
            Err(SlotError::Certificate { slot: slot.into(), reason: what })
        }
        Err(VerifiedReadError::Store(source)) => Err(SlotError::store(slot, source)),
    }
}

pub(super) fn decode(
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
