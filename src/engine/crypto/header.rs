//! age's header, which says who can open the object.
//!
//! Key slot headers are written by the age library. Packs, segments and records use a fixed-length header
//! instead, because a reader that knows where the payload begins can fetch a block with one request instead
//! of two. That header has the standard recipient stanza, but omits the library's random-length "grease"
//! stanza. Reading accepts every header that age accepts, and age always verifies the MAC.

use std::cell::RefCell;
use std::collections::HashSet;

use age::secrecy::ExposeSecret;
use age_core::format::{FileKey, Stanza};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use ring::hmac;
use zeroize::Zeroize;

use crate::crypto::derive::random_bytes;
use crate::crypto::error::{CryptoError, from_decrypt, from_encrypt};
use crate::crypto::payload::{NONCE_LEN, PayloadKey, hkdf_sha256};
use crate::crypto::x25519::Recipient;

const VERSION_LINE: &str = "age-encryption.org/v1\n";

/// Writes header and nonce for one X25519 recipient; always `X25519_HEADER_LEN` bytes.
pub(crate) fn write_x25519(recipient: &Recipient, out: &mut Vec<u8>) -> Result<PayloadKey, CryptoError> {
    write_with_nonce(recipient, out, |_| random_bytes())
}

/// Like `write_x25519`, but `nonce_of` derives the nonce from the header, which is unique.
pub(crate) fn write_with_nonce(
    recipient: &Recipient,
    out: &mut Vec<u8>,
    nonce_of: impl FnOnce(&[u8]) -> [u8; NONCE_LEN],
) -> Result<PayloadKey, CryptoError> {
    use age::Recipient as _;
    let mut raw_key = random_bytes::<16>();
    let file_key = FileKey::new(Box::new(raw_key));
    raw_key.zeroize();
    let (stanzas, _labels) = recipient.0.wrap_file_key(&file_key).map_err(from_encrypt)?;
    let start = out.len();
    out.extend_from_slice(VERSION_LINE.as_bytes());
    for stanza in &stanzas {
        let arguments = stanza.args.join(" ");
        // An X25519 stanza's body is 32 bytes, so it fits on one 64-character line without wrapping.
        let body = BASE64.encode(&stanza.body);
        out.extend_from_slice(format!("-> {} {arguments}\n{body}\n", stanza.tag).as_bytes());
    }
    out.extend_from_slice(b"---");
    let mac_key = hkdf_sha256(&[], file_key.expose_secret(), b"header");
    let mac = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, mac_key.expose()), &out[start..]);
    out.extend_from_slice(format!(" {}\n", BASE64.encode(mac.as_ref())).as_bytes());
    let nonce = nonce_of(&out[start..]);
    out.extend_from_slice(&nonce);
    Ok(PayloadKey::derive(file_key.expose_secret(), &nonce))
}

/// Writes header and nonce as age's library does, for any recipient.
pub(crate) fn write_for_recipient(
    recipient: &dyn age::Recipient,
    out: &mut Vec<u8>,
) -> Result<PayloadKey, CryptoError> {
    let capture = CapturingRecipient { inner: recipient, file_key: RefCell::default() };
    let encryptor = age::Encryptor::with_recipients(std::iter::once(&capture as _)).map_err(from_encrypt)?;
    // Dropped without `finish`: the library has written the header and nonce, but no payload yet.
    drop(encryptor.wrap_output(&mut *out).map_err(|source| from_encrypt(source.into()))?);
    let file_key = capture.file_key.into_inner().ok_or(CryptoError::InvalidHeader)?;
    let nonce = last_nonce(out).ok_or(CryptoError::InvalidHeader)?;
    Ok(PayloadKey::derive(file_key.expose_secret(), &nonce))
}

/// Parses the header at the start of `prefix`; returns its length (with nonce) and the payload key.
///
/// Callers must keep `prefix` short, because age re-parses the header for each line.
pub(crate) fn read<'a>(
    identities: impl Iterator<Item = &'a dyn age::Identity>,
    prefix: &[u8],
) -> Result<(usize, PayloadKey), CryptoError> {
    let captured = RefCell::default();
    let capturing: Vec<_> =
        identities.map(|inner| CapturingIdentity { inner, file_key: &captured }).collect();
    let mut rest = prefix;
    let decryptor = age::Decryptor::new_buffered(&mut rest).map_err(from_decrypt)?;
    // The returned reader is not needed: this call is made to verify the header's MAC.
    drop(decryptor.decrypt(capturing.iter().map(|identity| identity as _)).map_err(from_decrypt)?);
    let header_len = prefix.len() - rest.len();
    let file_key = captured.into_inner().ok_or(CryptoError::InvalidHeader)?;
    let nonce = last_nonce(&prefix[..header_len]).ok_or(CryptoError::InvalidHeader)?;
    Ok((header_len, PayloadKey::derive(file_key.expose_secret(), &nonce)))
}

/// The tags and arguments of a header's stanzas, without opening or verifying anything.
pub(crate) fn stanzas(prefix: &[u8]) -> Vec<Vec<String>> {
    let mut stanzas = Vec::new();
    for line in prefix.split(|byte| *byte == b'\n') {
        if line.starts_with(b"---") {
            break;
        }
        if let Some(words) = line.strip_prefix(b"-> ").and_then(|words| std::str::from_utf8(words).ok()) {
            stanzas.push(words.split(' ').map(str::to_owned).collect());
        }
    }
    stanzas
}

fn last_nonce(bytes: &[u8]) -> Option<[u8; NONCE_LEN]> {
    bytes.last_chunk::<NONCE_LEN>().copied()
}

fn clone_file_key(file_key: &FileKey) -> FileKey {
    FileKey::init_with_mut(|bytes| bytes.copy_from_slice(file_key.expose_secret()))
}

/// Wraps a recipient to capture the file key, which age does not expose.
struct CapturingRecipient<'a> {
    inner: &'a dyn age::Recipient,
    file_key: RefCell<Option<FileKey>>,
}

impl age::Recipient for CapturingRecipient<'_> {
    fn wrap_file_key(&self, file_key: &FileKey) -> Result<(Vec<Stanza>, HashSet<String>), age::EncryptError> {
        self.file_key.replace(Some(clone_file_key(file_key)));
        self.inner.wrap_file_key(file_key)
    }
}

/// Captures the file key when a header is opened.
struct CapturingIdentity<'a> {
    inner: &'a dyn age::Identity,
    file_key: &'a RefCell<Option<FileKey>>,
}

impl CapturingIdentity<'_> {
    fn capture_file_key(
        &self,
        unwrapped: Option<Result<FileKey, age::DecryptError>>,
    ) -> Option<Result<FileKey, age::DecryptError>> {
        if let Some(Ok(file_key)) = &unwrapped {
            self.file_key.replace(Some(clone_file_key(file_key)));
        }
        unwrapped
    }
}

impl age::Identity for CapturingIdentity<'_> {
    fn unwrap_stanza(&self, stanza: &Stanza) -> Option<Result<FileKey, age::DecryptError>> {
        self.capture_file_key(self.inner.unwrap_stanza(stanza))
    }

    fn unwrap_stanzas(&self, stanzas: &[Stanza]) -> Option<Result<FileKey, age::DecryptError>> {
        self.capture_file_key(self.inner.unwrap_stanzas(stanzas))
    }
}
