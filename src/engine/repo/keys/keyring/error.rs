//! Errors about a slot's keys. Messages always name the slot.

use crate::base::error_kind::ErrorKind;
use crate::base::role::Role;
use crate::repo::keys::certificate::CertificateError;

/// A key slot that cannot be used, or not for this purpose.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    #[error(
        "{operation} needs a {required} slot, but {slot} is a {actual} slot; specify the identity file or passphrase \
         of a {required} slot, for example with --identity FILE"
    )]
    InsufficientRole { slot: String, actual: Role, required: Role, operation: String },
    #[error(
        "key slot {slot} is for host {allowed} and cannot sign as {host}; \
         use that host's own slot, or have a restorer add one"
    )]
    WrongHost { slot: String, allowed: String, host: String },
    #[error(
        "key slot {slot} and the config of the repository disagree about the {field}: one of them was \
         swapped or rolled back, so nothing is read or written"
    )]
    ConfigMismatch { slot: String, field: &'static str },
    #[error("key slot {slot} is damaged or forged: {reason}")]
    Malformed { slot: String, reason: &'static str },
    #[error("key slot {slot} is damaged or forged")]
    Certificate { slot: String, source: CertificateError },
    /// The slot was written by a later release.
    #[error(
        "key slot {slot} was created by a newer version of lifeboat (schema {schema}); install a newer lifeboat"
    )]
    NewerSchema { slot: String, schema: u32 },
    #[error("{slot} is older than the newest keys of the repository; use a current key slot or export")]
    Outdated { slot: String },
    #[error(
        "\"{label}\" is not a valid key slot label: it must have 1 to 64 letters, digits or any of . _ @ + - \
         and begin with a letter or digit"
    )]
    Label { label: String },
    #[error(
        "\"{host}\" is not a valid host name: it must consist of letters, digits or any of . _ - \
         and begin with a letter or digit"
    )]
    HostName { host: String },
}

impl KeyError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            KeyError::InsufficientRole { .. } | KeyError::WrongHost { .. } | KeyError::Outdated { .. } => {
                ErrorKind::Key
            }
            KeyError::ConfigMismatch { .. } | KeyError::Malformed { .. } | KeyError::Certificate { .. } => {
                ErrorKind::Damage
            }
            KeyError::NewerSchema { .. } => ErrorKind::Failed,
            KeyError::Label { .. } | KeyError::HostName { .. } => ErrorKind::Usage,
        }
    }
}
