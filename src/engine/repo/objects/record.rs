//! Signed records: the format of snapshots, sessions and other statements of a host.
//!
//! A record has two lines. The first is JSON; the second is JSON with the host's certificate (signed by the
//! repository's root key) and the host's signature over the first line, including its line feed. A simple
//! recovery script can use the first line and ignore the second.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::compress::{self, CompressError};
use crate::crypto::error::CryptoError;
use crate::crypto::sealed;
use crate::crypto::sign::{PublicKey, signature_from_text, signature_to_text};
use crate::crypto::x25519::{Identity, Recipient};
use crate::pack::padding::pad_with_trailer;
use crate::repo::config::{PublicParams, RepositoryId};
use crate::repo::keys::certificate::{Certificate, CertificateError, SignedCertificate};
use crate::repo::keys::keyring::Keyring;

/// The second line of a record.
#[derive(Serialize, Deserialize)]
struct RecordSignature {
    certificate: SignedCertificate,
    signature: String,
}

#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    /// Not two lines of JSON of the expected shape.
    #[error("it is not a signed record: {0}")]
    Malformed(&'static str),
    #[error("it is damaged")]
    Json(#[source] serde_json::Error),
    /// The certificate is not valid in this repository.
    #[error("its host is not enrolled in this repository")]
    Certificate(#[source] CertificateError),
    #[error("its signature is invalid: it was forged or altered")]
    Signature,
    #[error("its size would be {0} bytes, which exceeds the limit for readers")]
    TooLong(usize),
    #[error(transparent)]
    Compress(#[from] CompressError),
    #[error(transparent)]
    Crypto(#[from] CryptoError),
}

/// What verifies the records of a repository: an open key, or only its config.
pub trait RecordVerifier {
    /// The root key, and the repository's id.
    fn root(&self) -> (&PublicKey, RepositoryId);
}

impl RecordVerifier for Keyring {
    fn root(&self) -> (&PublicKey, RepositoryId) {
        (self.signer(), self.repository())
    }
}

impl RecordVerifier for PublicParams {
    fn root(&self) -> (&PublicKey, RepositoryId) {
        (&self.signer, self.id)
    }
}

/// Encodes `body` as two lines, signed with the host key of `keyring` for `context`.
pub(crate) fn encode(
    keyring: &Keyring,
    context: &str,
    body: &impl Serialize,
) -> Result<Vec<u8>, RecordError> {
    let mut text = serde_json::to_vec(body).map_err(RecordError::Json)?;
    text.push(b'\n');
    let signature_line = RecordSignature {
        certificate: keyring.certificate().clone(),
        signature: signature_to_text(&keyring.sign(context, &text)),
    };
    serde_json::to_writer(&mut text, &signature_line).map_err(RecordError::Json)?;
    text.push(b'\n');
    Ok(text)
}

/// Signs, compresses, pads and encrypts `body` for `recipient`. Fails if the text exceeds `max_bytes`.
pub(crate) fn seal(
    keyring: &Keyring,
    context: &str,
    body: &impl Serialize,
    recipient: &Recipient,
    max_bytes: u64,
) -> Result<Vec<u8>, RecordError> {
    let text = encode(keyring, context, body)?;
    if text.len() as u64 > max_bytes {
        return Err(RecordError::TooLong(text.len()));
    }
    let mut plain = compress::compress_record(&text, 3)?;
    pad_with_trailer(&mut plain, &[]);
    Ok(sealed::seal(recipient, &plain)?)
}

/// Decodes the output of [`seal`], with one of `identities`.
pub(crate) fn unseal<T: DeserializeOwned>(
    keyring: &Keyring,
    context: &str,
    object: &[u8],
    identities: &[Identity],
    max_bytes: u64,
) -> Result<(T, Certificate), RecordError> {
    let plain = sealed::open(identities, object)?;
    decode(keyring, context, &compress::decompress_stream(&plain, max_bytes as usize)?)
}

/// Decodes a record of `context`, verifies it with the root key in `keyring`, and returns its signer too.
pub(crate) fn decode<T: DeserializeOwned>(
    keyring: &Keyring,
    context: &str,
    text: &[u8],
) -> Result<(T, Certificate), RecordError> {
    decode_for(keyring.signer(), keyring.repository(), context, text)
}

/// Like [`decode`], without a keyring.
pub fn decode_for<T: DeserializeOwned>(
    root: &PublicKey,
    repository: RepositoryId,
    context: &str,
    text: &[u8],
) -> Result<(T, Certificate), RecordError> {
    let end = text
        .iter()
        .position(|byte| *byte == b'\n')
        .ok_or(RecordError::Malformed("it has no signature line"))?;
    let (body, signature_line) = text.split_at(end + 1);
    let signature_line: RecordSignature =
        serde_json::from_slice(signature_line).map_err(RecordError::Json)?;
    let certificate =
        signature_line.certificate.verify(root, repository).map_err(RecordError::Certificate)?;
    let signature = signature_from_text(&signature_line.signature).ok_or(RecordError::Signature)?;
    certificate.public_key.verify(context, body, &signature).map_err(|_| RecordError::Signature)?;
    Ok((serde_json::from_slice(body).map_err(RecordError::Json)?, certificate))
}
