//! The contents of a key slot, as JSON: the plaintext of a small age file.
//!
//! The format can be used without Lifeboat: `age -d` decrypts a restorer's slot, and the identities under
//! `keys` decrypt every object. Secrets are read directly into memory that is wiped on drop, and parse errors
//! never quote the input.

use std::fmt;

use serde::de::Visitor;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use zeroize::{Zeroize, Zeroizing};

use crate::base::hex;
use crate::base::role::Role;
use crate::base::secret::{Secret32, SecretText};
use crate::base::time::Timestamp;
use crate::crypto::x25519::Identity;
use crate::repo::config::PublicParams;
use crate::repo::keys::certificate::SignedCertificate;

/// The schema version that this release reads and writes.
pub(crate) const SCHEMA_VERSION: u32 = 1;

/// A slot's JSON object. The order of the fields is part of the format.
#[derive(Clone, Serialize, Deserialize)]
pub struct SlotContents {
    pub schema: u32,
    /// The slot's role, which must match its keys.
    pub role: Role,
    pub label: String,
    pub created: Timestamp,
    /// The data that must match `config`.
    pub public: PublicParams,
    /// Seed of the slot's Ed25519 signing key (64 hexadecimal digits).
    pub signing_seed: HexSecret,
    /// The root key's certificate for the signing key.
    pub certificate: SignedCertificate,
    /// The private key of the certificate's recipient, which opens later generations of `keys`. Legacy slots have none:
    /// see `legacy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<IdentityField>,
    /// The dedup secret (64 hexadecimal digits).
    pub dedup_secret: HexSecret,
    /// The private keys, one entry per generation.
    pub keys: Vec<GenerationKeys>,
    /// Seed of the root key; only in a restorer's slot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub root_seed: Option<HexSecret>,
}

/// The private keys of one generation.
#[derive(Clone, Serialize, Deserialize)]
pub struct GenerationKeys {
    pub number: u32,
    /// Decrypts segments.
    pub index: IdentityField,
    /// Decrypts trees and snapshots; only for maintainers and restorers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub meta: Option<IdentityField>,
    /// Decrypts contents; only for restorers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<IdentityField>,
}

/// The plaintext of the age file that a rotation writes for a slot: the keys of all generations so far.
#[derive(Serialize, Deserialize)]
pub(crate) struct RotatedKeys {
    pub keys: Vec<GenerationKeys>,
}

#[derive(Deserialize)]
struct SchemaOnly {
    schema: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SlotDecodeError {
    /// The slot has a newer schema, written by a later release.
    NewerSchema(u32),
    Malformed,
}

impl SlotContents {
    /// The identity that opens later generations of `keys`.
    pub(crate) fn own_identity(&self) -> Identity {
        match &self.identity {
            Some(field) => field.0.clone(),
            None => Identity::derive("lifeboat v1 slot identity", &self.signing_seed.0),
        }
    }

    pub fn encode(&self) -> Zeroizing<Vec<u8>> {
        encode(self, self.keys.len())
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, SlotDecodeError> {
        // Discard serde_json's errors, because they quote the secret input.
        let SchemaOnly { schema } = serde_json::from_slice(bytes).map_err(|_| SlotDecodeError::Malformed)?;
        match schema {
            SCHEMA_VERSION => serde_json::from_slice(bytes).map_err(|_| SlotDecodeError::Malformed),
            0 => Err(SlotDecodeError::Malformed),
            newer => Err(SlotDecodeError::NewerSchema(newer)),
        }
    }
}

impl GenerationKeys {
    /// A copy with only the keys that `role` may hold.
    pub(crate) fn for_role(&self, role: Role) -> Self {
        let mut keys = self.clone();
        keys.data = keys.data.filter(|_| role >= Role::Restorer);
        keys.meta = keys.meta.filter(|_| role >= Role::Maintainer);
        keys
    }
}

impl RotatedKeys {
    pub(crate) fn encode(&self) -> Zeroizing<Vec<u8>> {
        encode(self, self.keys.len())
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, SlotDecodeError> {
        serde_json::from_slice(bytes).map_err(|_| SlotDecodeError::Malformed)
    }
}

/// Serialises `value` as one line of JSON; `generation_count` determines the buffer size.
fn encode(value: &impl Serialize, generation_count: usize) -> Zeroizing<Vec<u8>> {
    // Preallocate, because reallocation would leave unwiped copies. A generation takes less than 1 KiB.
    let mut bytes = Zeroizing::new(Vec::with_capacity((16 << 10) + generation_count * 1024));
    // Every field is serialisable, and writing to a `Vec` cannot fail.
    serde_json::to_writer(&mut *bytes, value).expect("serialisable");
    bytes.push(b'\n');
    bytes
}

/// 32 secret bytes as hexadecimal.
#[derive(Clone)]
pub struct HexSecret(pub Secret32);

impl Serialize for HexSecret {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&Zeroizing::new(hex::encode(self.0.expose())))
    }
}

impl<'de> Deserialize<'de> for HexSecret {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(SecretVisitor(|text: &str| secret_from_hex(text).map(Self)))
    }
}

/// Parses 64 hexadecimal digits.
pub(crate) fn secret_from_hex(text: &str) -> Option<Secret32> {
    let mut bytes = hex::decode::<32>(text)?;
    let secret = Secret32::new(bytes);
    bytes.zeroize();
    Some(secret)
}

/// An X25519 identity in age's format.
#[derive(Clone)]
pub struct IdentityField(pub Identity);

impl Serialize for IdentityField {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.0.to_secret_text().expose())
    }
}

impl<'de> Deserialize<'de> for IdentityField {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(SecretVisitor(|text: &str| {
            Identity::parse(&SecretText::new(text.to_owned())).ok().map(Self)
        }))
    }
}

/// Reads a string in place, without a copy that would not be wiped.
struct SecretVisitor<F>(F);

impl<'de, T, F: FnOnce(&str) -> Option<T>> Visitor<'de> for SecretVisitor<F> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a secret")
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<T, E> {
        (self.0)(text).ok_or_else(|| E::custom("not a secret of the expected form"))
    }
}
