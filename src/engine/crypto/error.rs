//! Errors from keys, signatures and sealed objects. They never quote a secret.

use crate::base::error_kind::ErrorKind;

/// A cryptographic error. The caller adds the name of the object.
#[derive(Debug, thiserror::Error)]
pub enum CryptoError {
    /// The bytes do not begin with a valid age header.
    #[error("not an age file, or its header is damaged")]
    InvalidHeader,
    /// None of the identities opens a stanza of the header.
    #[error("encrypted for another key, or its header is damaged")]
    NoMatchingKey,
    /// There was no identity to try.
    #[error("no identity was provided for decryption")]
    NoIdentity,
    /// A piece of the payload failed authentication.
    #[error("piece {piece} of the encrypted payload is damaged")]
    PieceAuthentication {
        /// The zero-based index of the piece.
        piece: u64,
    },
    /// No encrypted object can have this length.
    #[error("{sealed_len} bytes is not a valid length: the object was truncated or extended")]
    InvalidLength {
        /// The object's length in bytes.
        sealed_len: u64,
    },
    /// A range beyond the end was requested.
    #[error("bytes {start}..{end} are out of range for a plaintext of {plaintext_len} bytes")]
    OutOfRange {
        /// First requested byte.
        start: u64,
        /// End of the requested range (exclusive).
        end: u64,
        /// Length of the plaintext in bytes.
        plaintext_len: u64,
    },
    /// The store returned more or fewer bytes than requested.
    #[error("read {actual} bytes of encrypted data, expected {expected}")]
    PieceLengthMismatch {
        /// Total length of the requested pieces.
        expected: u64,
        /// Bytes returned.
        actual: u64,
    },
    /// A signature is not valid for this key, context and message.
    #[error("the signature does not match")]
    InvalidSignature,
    /// A string is not a valid recipient.
    #[error("\"{text}\" is not a valid recipient: {reason}")]
    InvalidRecipient {
        /// The input, which is not secret.
        text: String,
        /// The expected form.
        reason: String,
    },
    /// A file contains no usable identity.
    #[error("{name} has no usable identity: {reason}")]
    InvalidIdentity {
        name: String,
        /// Never quotes the file's contents.
        reason: String,
    },
    /// The passphrase of an identity file or ssh key is wrong, or could not be prompted for.
    #[error("{name} is protected by a passphrase, and {reason}")]
    Locked {
        /// Name of the file or key.
        name: String,
        /// Why the passphrase cannot be used.
        reason: &'static str,
    },
    #[error("an empty passphrase is not allowed")]
    EmptyPassphrase,
    /// The work factor is not within the accepted range.
    #[error("invalid passphrase work factor {work_factor}: it must be from 1 to {max}")]
    InvalidWorkFactor {
        /// Base-2 logarithm of scrypt's N.
        work_factor: u8,
        /// The largest accepted work factor.
        max: u8,
    },
    /// A plugin failed or is not installed.
    #[error("age plugin: {message}")]
    Plugin {
        /// The message from the plugin or from age.
        message: String,
    },
    /// Any other error from age.
    #[error("age: {message}")]
    Age { message: String },
}

impl CryptoError {
    /// The kind of the failure.
    ///
    /// `NoMatchingKey` counts as damage: callers check beforehand that their role has the key, so an object that
    /// does not open is damaged or was swapped.
    pub fn kind(&self) -> ErrorKind {
        match self {
            CryptoError::InvalidHeader
            | CryptoError::NoMatchingKey
            | CryptoError::PieceAuthentication { .. }
            | CryptoError::InvalidLength { .. }
            | CryptoError::OutOfRange { .. }
            | CryptoError::PieceLengthMismatch { .. }
            | CryptoError::InvalidSignature => ErrorKind::Damage,
            CryptoError::InvalidRecipient { .. } => ErrorKind::Usage,
            CryptoError::NoIdentity
            | CryptoError::InvalidIdentity { .. }
            | CryptoError::Locked { .. }
            | CryptoError::EmptyPassphrase
            | CryptoError::InvalidWorkFactor { .. }
            | CryptoError::Plugin { .. } => ErrorKind::Key,
            CryptoError::Age { .. } => ErrorKind::Failed,
        }
    }
}

pub(crate) fn from_decrypt(error: age::DecryptError) -> CryptoError {
    match error {
        age::DecryptError::NoMatchingKeys | age::DecryptError::DecryptionFailed => CryptoError::NoMatchingKey,
        age::DecryptError::Plugin(_) | age::DecryptError::PluginResolve(_) => {
            CryptoError::Plugin { message: one_line(&error.to_string()) }
        }
        // Avoid this error's `Display`: a hostile object can make its 2^(required - target) overflow.
        age::DecryptError::ExcessiveWork { required, .. } => CryptoError::InvalidWorkFactor {
            work_factor: required,
            max: crate::base::limits::WORK_FACTOR_MAX,
        },
        age::DecryptError::KeyDecryptionFailed => {
            CryptoError::Locked { name: "the key".into(), reason: "the passphrase is wrong" }
        }
        age::DecryptError::InvalidHeader
        | age::DecryptError::InvalidMac
        | age::DecryptError::UnknownFormat => CryptoError::InvalidHeader,
        age::DecryptError::Io(ref source) if source.kind() == std::io::ErrorKind::ConnectionAborted => {
            CryptoError::Plugin { message: one_line(&source.to_string()) }
        }
        age::DecryptError::Io(_) => CryptoError::InvalidHeader,
        other => CryptoError::Age { message: one_line(&other.to_string()) },
    }
}

pub(crate) fn from_encrypt(error: age::EncryptError) -> CryptoError {
    match error {
        age::EncryptError::Plugin(_) | age::EncryptError::PluginResolve(_) => {
            CryptoError::Plugin { message: one_line(&error.to_string()) }
        }
        other => CryptoError::Age { message: one_line(&other.to_string()) },
    }
}

/// age's messages may span lines and isolate their arguments with bidi marks; ours do neither.
fn one_line(text: &str) -> String {
    let stripped: String = text.chars().filter(|c| !matches!(c, '\u{2068}' | '\u{2069}')).collect();
    stripped.split_whitespace().collect::<Vec<_>>().join(" ")
}
