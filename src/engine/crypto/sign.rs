//! Ed25519 signatures (RFC 8032), each bound to a context.
//!
//! age does not authenticate the sender, so records are signed. The signed bytes are `"lifeboat v1 " +
//! context + 0x00 + message`: a signature for one purpose is never valid for another.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair as _, UnparsedPublicKey};

use crate::base::ids::hex_id;
use crate::base::secret::Secret32;
use crate::crypto::derive::random_secret;
use crate::crypto::error::CryptoError;

/// Length of a signature in bytes.
pub(crate) const SIGNATURE_LEN: usize = 64;

/// The private key of a signer: the repository's root, or a host. Wiped when dropped.
#[derive(Clone)]
pub struct SigningKey {
    /// Only the seed is kept: ring's expanded key would not be wiped, and signing is rare.
    seed: Secret32,
    public: PublicKey,
}

impl SigningKey {
    pub(crate) fn generate() -> Self {
        Self::from_seed(random_secret())
    }

    /// The key with this seed (RFC 8032's private key).
    pub fn from_seed(seed: Secret32) -> Self {
        let mut public = [0; 32];
        public.copy_from_slice(key_pair_from_seed(&seed).public_key().as_ref());
        Self { seed, public: PublicKey(public) }
    }

    /// The seed, for storing in a key slot.
    pub(crate) fn seed(&self) -> &Secret32 {
        &self.seed
    }

    pub fn public(&self) -> PublicKey {
        self.public
    }

    /// The signature over `message` for the purpose `context`.
    pub fn sign(&self, context: &str, message: &[u8]) -> [u8; SIGNATURE_LEN] {
        let mut signature = [0; SIGNATURE_LEN];
        signature
            .copy_from_slice(key_pair_from_seed(&self.seed).sign(&frame_message(context, message)).as_ref());
        signature
    }

    /// Signs `payload` for a DSSE envelope (github.com/secure-systems-lab/dsse, version 1), which other
    /// programs can verify. Its encoding begins differently from all other messages that this key signs.
    pub fn sign_envelope(&self, payload_type: &str, payload: &[u8]) -> [u8; SIGNATURE_LEN] {
        let mut signature = [0; SIGNATURE_LEN];
        signature.copy_from_slice(
            key_pair_from_seed(&self.seed).sign(&dsse_encode(payload_type, payload)).as_ref(),
        );
        signature
    }
}

fn key_pair_from_seed(seed: &Secret32) -> Ed25519KeyPair {
    // Any 32 bytes are a valid seed; ring only refuses other lengths.
    Ed25519KeyPair::from_seed_unchecked(seed.expose()).expect("a seed of 32 bytes")
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SigningKey(of {})", self.public)
    }
}

/// A signer's public key; 64 hexadecimal digits in JSON and messages.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct PublicKey(pub [u8; 32]);
hex_id!(PublicKey, 32, "not an Ed25519 public key (64 hexadecimal digits)");

impl PublicKey {
    /// Whether `signature` was made by this key over `message` for `context`.
    pub(crate) fn verify(
        &self,
        context: &str,
        message: &[u8],
        signature: &[u8; SIGNATURE_LEN],
    ) -> Result<(), CryptoError> {
        UnparsedPublicKey::new(&ED25519, &self.0)
            .verify(&frame_message(context, message), signature)
            .map_err(|_| CryptoError::InvalidSignature)
    }

    /// Whether `signature` was made by `sign_envelope` with this key.
    pub fn verify_envelope(
        &self,
        payload_type: &str,
        payload: &[u8],
        signature: &[u8],
    ) -> Result<(), CryptoError> {
        UnparsedPublicKey::new(&ED25519, &self.0)
            .verify(&dsse_encode(payload_type, payload), signature)
            .map_err(|_| CryptoError::InvalidSignature)
    }
}

/// A signature for JSON: base64 without padding (86 characters).
pub fn signature_to_text(signature: &[u8; SIGNATURE_LEN]) -> String {
    BASE64.encode(signature)
}

/// Parses a signature from JSON.
pub(crate) fn signature_from_text(text: &str) -> Option<[u8; SIGNATURE_LEN]> {
    // Longer text cannot be a signature, and decoding it would waste memory.
    if text.len() != 86 {
        return None;
    }
    BASE64.decode(text).ok()?.try_into().ok()
}

/// The bytes to sign: context, NUL, message. The NUL stops one context being a prefix of another.
fn frame_message(context: &str, message: &[u8]) -> Vec<u8> {
    assert!(!context.contains('\0'), "the NUL ends the context");
    let mut bytes = Vec::with_capacity(12 + context.len() + 1 + message.len());
    bytes.extend_from_slice(b"lifeboat v1 ");
    bytes.extend_from_slice(context.as_bytes());
    bytes.push(0);
    bytes.extend_from_slice(message);
    bytes
}

/// DSSE's pre-authentication encoding: the lengths separate type and payload.
fn dsse_encode(payload_type: &str, payload: &[u8]) -> Vec<u8> {
    let head = format!("DSSEv1 {} {payload_type} {} ", payload_type.len(), payload.len());
    [head.as_bytes(), payload].concat()
}

#[cfg(test)]
mod tests {
    use super::{PublicKey, SigningKey, frame_message, signature_from_text, signature_to_text};
    use crate::base::hex;
    use crate::base::secret::Secret32;

    #[test]
    fn a_signature_holds_for_its_key_context_and_message_only() {
        let key = SigningKey::generate();
        let signature = key.sign("snapshot", b"message");
        key.public().verify("snapshot", b"message", &signature).unwrap();
        assert!(key.public().verify("segment", b"message", &signature).is_err());
        assert!(key.public().verify("snapshot", b"Message", &signature).is_err());
        assert!(SigningKey::generate().public().verify("snapshot", b"message", &signature).is_err());
        for bit in [0, 255, 511] {
            let mut flipped = signature;
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(key.public().verify("snapshot", b"message", &flipped).is_err(), "bit {bit}");
        }
        assert!(PublicKey([0xff; 32]).verify("snapshot", b"message", &signature).is_err());
    }

    #[test]
    fn a_context_cannot_run_into_the_message() {
        assert_eq!(frame_message("a", b"bc"), b"lifeboat v1 a\0bc");
        assert_ne!(frame_message("a", b"bc"), frame_message("ab", b"c"));
    }

    /// RFC 8032, section 7.1, test 1: the seed's public key.
    #[test]
    fn a_seed_gives_the_public_key_of_the_rfc() {
        let seed = hex::decode("9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60").unwrap();
        let key = SigningKey::from_seed(Secret32::new(seed));
        assert_eq!(
            key.public().to_string(),
            "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"
        );
        assert_eq!(key.seed(), &Secret32::new(seed));
    }

    #[test]
    fn keys_and_signatures_survive_their_spelling_and_nothing_secret_is_printed() {
        let key = SigningKey::generate();
        let json = serde_json::to_string(&key.public()).unwrap();
        assert_eq!(serde_json::from_str::<PublicKey>(&json).unwrap(), key.public());
        assert!(serde_json::from_str::<PublicKey>("\"00\"").is_err());
        let signature = key.sign("c", b"m");
        assert_eq!(signature_from_text(&signature_to_text(&signature)), Some(signature));
        assert_eq!(signature_from_text("AAAA"), None);
        assert!(!format!("{key:?}").contains(&hex::encode(key.seed().expose())));
    }
}
