//! Everything that a key slot can be encrypted for: X25519 and ssh keys, age plugins, and passphrases.

use std::fmt;
use std::sync::Arc;

use age::ssh::ParseRecipientKeyError;

use crate::base::limits::WORK_FACTOR_MAX;
use crate::base::secret::SecretText;
use crate::crypto::error::{CryptoError, from_encrypt};
use crate::crypto::header;
use crate::crypto::payload::PayloadLayout;
use crate::crypto::prompts::{KeyPrompts, PromptAdapter, secret_string};
use crate::crypto::x25519::Recipient;

/// Base-2 logarithm of scrypt's N for new passphrase slots: about a quarter of a second and 64 MiB, as in
/// comparable programs. The strength must come from the passphrase; slots with any accepted factor can be
/// opened.
pub const WORK_FACTOR_DEFAULT: u8 = 16;

/// A key slot's single recipient.
#[derive(Clone)]
pub enum SlotRecipient {
    /// An X25519 key, `age1…`.
    X25519(Recipient),
    /// An ssh key, `ssh-ed25519 …` or `ssh-rsa …` (2048 bits and more).
    #[expect(deprecated, reason = "key slots for ssh keys are part of the format")]
    Ssh(Box<age::ssh::Recipient>),
    /// A key of an age plugin, `age1NAME1…`.
    Plugin(age::plugin::Recipient),
    Passphrase {
        passphrase: SecretText,
        /// Base-2 logarithm of scrypt's N, 1 to `WORK_FACTOR_MAX`.
        work_factor: u8,
    },
}

impl SlotRecipient {
    /// Parses a recipient: `age1…`, `age1NAME1…`, `ssh-ed25519 …` or `ssh-rsa …`.
    pub fn parse(text: &str) -> Result<Self, CryptoError> {
        let text = text.trim();
        let invalid_recipient = |reason: &str| CryptoError::InvalidRecipient {
            text: text.chars().take(100).collect(),
            reason: reason.into(),
        };
        if text.starts_with("AGE-") || text.contains("PRIVATE KEY") {
            // The user gave a private key by mistake, so do not echo it.
            return Err(CryptoError::InvalidRecipient {
                text: "(hidden)".into(),
                reason: "this is a private key; specify the public key".into(),
            });
        }
        if text.starts_with("ssh-") || text.starts_with("ecdsa-") || text.starts_with("sk-") {
            return text.parse().map(|key| Self::Ssh(Box::new(key))).map_err(|error| match error {
                ParseRecipientKeyError::RsaModulusTooSmall => {
                    invalid_recipient("the RSA key is shorter than 2048 bits")
                }
                ParseRecipientKeyError::RsaModulusTooLarge => invalid_recipient("the RSA key is too large"),
                ParseRecipientKeyError::Unsupported(_) | ParseRecipientKeyError::Ignore => {
                    invalid_recipient("age supports only ssh-ed25519 and ssh-rsa keys")
                }
                _ => invalid_recipient("it is not an ssh public key"),
            });
        }
        if let Ok(recipient) = text.parse::<Recipient>() {
            return Ok(Self::X25519(recipient));
        }
        if let Ok(recipient) = text.parse::<age::plugin::Recipient>() {
            return Ok(Self::Plugin(recipient));
        }
        Err(invalid_recipient("expected age1…, ssh-ed25519 …, ssh-rsa …, or an age plugin's recipient"))
    }

    /// A passphrase slot; `work_factor` is the base-2 logarithm of scrypt's N.
    pub fn passphrase(passphrase: SecretText, work_factor: u8) -> Result<Self, CryptoError> {
        if passphrase.expose().is_empty() {
            return Err(CryptoError::EmptyPassphrase);
        }
        if !(1..=WORK_FACTOR_MAX).contains(&work_factor) {
            return Err(CryptoError::InvalidWorkFactor { work_factor, max: WORK_FACTOR_MAX });
        }
        Ok(Self::Passphrase { passphrase, work_factor })
    }

    /// Encrypts the contents of a slot; `prompts` answers a plugin's questions.
    pub fn seal_slot(&self, plaintext: &[u8], prompts: &Arc<dyn KeyPrompts>) -> Result<Vec<u8>, CryptoError> {
        match self {
            Self::X25519(recipient) => seal_to(&recipient.0, plaintext),
            Self::Ssh(recipient) => seal_to(recipient.as_ref(), plaintext),
            Self::Plugin(recipient) => {
                let plugin = age::plugin::RecipientPluginV1::new(
                    recipient.plugin(),
                    std::slice::from_ref(recipient),
                    &[],
                    PromptAdapter(Arc::clone(prompts)),
                )
                .map_err(|source| from_encrypt(age::EncryptError::PluginResolve(source)))?;
                seal_to(&plugin, plaintext)
            }
            Self::Passphrase { passphrase, work_factor } => {
                let mut recipient = age::scrypt::Recipient::new(secret_string(passphrase));
                recipient.set_work_factor(*work_factor);
                seal_to(&recipient, plaintext)
            }
        }
    }

    /// The recipient for display; "passphrase" for a passphrase.
    pub fn describe(&self) -> String {
        match self {
            Self::X25519(recipient) => recipient.to_string(),
            Self::Ssh(recipient) => recipient.to_string(),
            Self::Plugin(recipient) => recipient.to_string(),
            Self::Passphrase { .. } => "passphrase".into(),
        }
    }
}

impl fmt::Debug for SlotRecipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SlotRecipient({})", self.describe())
    }
}

fn seal_to(recipient: &dyn age::Recipient, plaintext: &[u8]) -> Result<Vec<u8>, CryptoError> {
    let mut header = Vec::new();
    let payload_key = header::write_for_recipient(recipient, &mut header)?;
    let mut sealed = Vec::with_capacity(header.len() + PayloadLayout::sealed_len(plaintext.len()));
    sealed.extend_from_slice(plaintext);
    payload_key.seal(&header, &mut sealed);
    Ok(sealed)
}
