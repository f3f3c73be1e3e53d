//! ssh private keys as identities.
//!
//! age's own wrapper asks for an encrypted key's passphrase once per stanza, even for stanzas meant for other
//! keys. This module first compares the public key, which OpenSSH stores unencrypted. It then prompts only
//! once, and caches the unlocked key.

use std::sync::{Arc, Mutex, PoisonError};

use age::ssh;
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use ring::digest;

use crate::crypto::error::CryptoError;
use crate::crypto::prompts::{KeyPrompts, secret_string};

/// An ssh private key, possibly still encrypted.
pub(crate) struct SshIdentity {
    /// Name of the file, for prompts and messages.
    name: String,
    key: ssh::Identity,
    /// The tag and first argument of stanzas addressed to this key.
    stanza_prefix: [String; 2],
    unlocked: Mutex<Option<ssh::Identity>>,
    prompts: Arc<dyn KeyPrompts>,
}

impl SshIdentity {
    /// Parses the text of a private key file.
    pub(crate) fn parse(text: &str, name: &str, prompts: &Arc<dyn KeyPrompts>) -> Result<Self, CryptoError> {
        let invalid_identity =
            |reason: &str| CryptoError::InvalidIdentity { name: name.into(), reason: reason.into() };
        let begin = text.find("-----BEGIN").ok_or_else(|| invalid_identity("it is not a private key"))?;
        let key = ssh::Identity::from_buffer(&text.as_bytes()[begin..], Some(name.into()))
            .map_err(|_| invalid_identity("it is not an OpenSSH private key of type ed25519 or RSA"))?;
        if let ssh::Identity::Unsupported(why) = &key {
            return Err(invalid_identity(match why {
                ssh::UnsupportedKey::EncryptedPem => {
                    "its old PEM encryption is insecure; convert it with: ssh-keygen -p -f FILE"
                }
                ssh::UnsupportedKey::EncryptedSsh(_) => "its cipher is not supported",
                ssh::UnsupportedKey::Hardware(_) => "keys on ssh hardware tokens cannot decrypt",
                ssh::UnsupportedKey::Type(_) => "age supports only ssh-ed25519 and ssh-rsa keys",
            }));
        }
        #[expect(deprecated, reason = "key slots for ssh keys are part of the format")]
        let public = ssh::Recipient::try_from(key.clone())
            .map_err(|_| invalid_identity("age does not support the type of its public key"))?
            .to_string();
        let (kind, blob) =
            public.split_once(' ').ok_or_else(|| invalid_identity("its public key is damaged"))?;
        let blob = STANDARD.decode(blob).map_err(|_| invalid_identity("its public key is damaged"))?;
        let tag = STANDARD_NO_PAD.encode(&digest::digest(&digest::SHA256, &blob).as_ref()[..4]);
        Ok(Self {
            name: name.into(),
            key,
            stanza_prefix: [kind.into(), tag],
            unlocked: Mutex::default(),
            prompts: Arc::clone(prompts),
        })
    }

    /// Whether one of these stanzas is for this key.
    pub(crate) fn matches_any_stanza(&self, stanzas: &[Vec<String>]) -> bool {
        stanzas.iter().any(|words| words.len() >= 2 && words[..2] == self.stanza_prefix)
    }

    /// Whether using the key may prompt for a passphrase.
    pub(crate) fn is_encrypted(&self) -> bool {
        matches!(self.key, ssh::Identity::Encrypted(_))
    }

    /// The decrypted key; asks for its passphrase if necessary.
    pub(crate) fn unlock(&self) -> Result<ssh::Identity, CryptoError> {
        let ssh::Identity::Encrypted(encrypted) = &self.key else { return Ok(self.key.clone()) };
        let mut unlocked = self.unlocked.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(key) = unlocked.as_ref() {
            return Ok(key.clone());
        }
        let locked_error = |reason| CryptoError::Locked { name: self.name.clone(), reason };
        let passphrase = self
            .prompts
            .prompt_passphrase(&format!("Passphrase of the ssh key {}", self.name))
            .ok_or_else(|| locked_error("there is no terminal to ask for it"))?;
        let key = encrypted
            .decrypt(secret_string(&passphrase))
            .map(ssh::Identity::from)
            .map_err(|_| locked_error("the passphrase is wrong"))?;
        *unlocked = Some(key.clone());
        Ok(key)
    }
}
