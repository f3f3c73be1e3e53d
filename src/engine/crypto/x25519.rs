//! X25519 keys, in age's format: thin newtypes, so that age's types are not used outside this layer.

#![expect(deprecated, reason = "the format is made of X25519 keys; SECURITY.md names the limit")]

use std::fmt;
use std::str::FromStr;

use age::secrecy::ExposeSecret;
use bech32::{Bech32, Hrp};
use ring::digest;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use crate::base::secret::{Secret32, SecretText};
use crate::crypto::error::CryptoError;

/// The public key, for which objects are encrypted: `age1…`.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Recipient(pub(crate) age::x25519::Recipient);

impl FromStr for Recipient {
    type Err = CryptoError;

    fn from_str(text: &str) -> Result<Self, CryptoError> {
        // Bech32 may be written in either case, but age takes only one.
        text.to_ascii_lowercase().parse().map(Self).map_err(|reason: &str| CryptoError::InvalidRecipient {
            text: text.chars().take(100).collect(),
            reason: reason.into(),
        })
    }
}

impl fmt::Display for Recipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for Recipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Recipient({})", self.0)
    }
}

impl Serialize for Recipient {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Recipient {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<str>::deserialize(deserializer)?;
        text.parse().map_err(|_| D::Error::custom("no X25519 recipient (age1…)"))
    }
}

/// The private key, which opens objects. Wiped when dropped.
#[derive(Clone)]
pub struct Identity(pub(crate) age::x25519::Identity);

impl Identity {
    /// Generates a new key pair.
    pub fn generate() -> Self {
        Self(age::x25519::Identity::generate())
    }

    /// The identity whose bytes are SHA-256 of `context` and `seed`. Python's library lacks BLAKE3, and the
    /// restore script has to compute this too.
    pub(crate) fn derive(context: &str, seed: &Secret32) -> Self {
        let mut hash = digest::Context::new(&digest::SHA256);
        hash.update(context.as_bytes());
        hash.update(seed.expose());
        let prefix = Hrp::parse_unchecked("age-secret-key-");
        // Cannot fail: 32 bytes fit into Bech32.
        let text = bech32::encode_upper::<Bech32>(prefix, hash.finish().as_ref()).expect("short enough");
        // Cannot fail: any 32 bytes are an identity.
        Self::parse(&SecretText::new(text)).expect("an identity")
    }

    /// The matching public key.
    pub fn to_recipient(&self) -> Recipient {
        Recipient(self.0.to_public())
    }

    /// Parses an identity (`AGE-SECRET-KEY-1…`), also one that was typed in lower case.
    pub fn parse(text: &SecretText) -> Result<Self, CryptoError> {
        let text = SecretText::new(text.expose().to_ascii_uppercase());
        text.expose().parse().map(Self).map_err(|reason: &str| CryptoError::InvalidIdentity {
            name: "the text".into(),
            reason: reason.into(),
        })
    }

    /// The identity's text form, `AGE-SECRET-KEY-1…`.
    pub fn to_secret_text(&self) -> SecretText {
        SecretText::new(self.0.to_string().expose_secret().to_owned())
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Identity(of {})", self.0.to_public())
    }
}

#[cfg(test)]
mod tests {
    use super::{Identity, Recipient};
    use crate::base::secret::SecretText;

    #[test]
    fn both_halves_survive_their_spelling_and_nothing_secret_is_printed() {
        let identity = Identity::generate();
        let again = Identity::parse(&identity.to_secret_text()).unwrap();
        assert_eq!(again.to_recipient(), identity.to_recipient());
        let recipient: Recipient = identity.to_recipient().to_string().parse().unwrap();
        assert_eq!(recipient, identity.to_recipient());
        assert!(!format!("{identity:?}").contains("SECRET"));
        assert!(Identity::parse(&SecretText::new(recipient.to_string())).is_err());
        assert!("age1nothing".parse::<Recipient>().is_err());
    }

    #[test]
    fn keys_are_read_in_either_case() {
        let identity = Identity::generate();
        let recipient = identity.to_recipient();
        let typed = SecretText::new(identity.to_secret_text().expose().to_lowercase());
        assert_eq!(Identity::parse(&typed).unwrap().to_recipient(), recipient);
        assert_eq!(recipient.to_string().to_uppercase().parse::<Recipient>().unwrap(), recipient);
    }
}
