//! Why an operation over SSH failed, without the store and object that it concerns.
//!
//! `lifeboat serve` sends these to its client, which treats their text as untrusted.

use std::io;

use bytes::Bytes;
use rustix::io::Errno;
use serde::{Deserialize, Serialize};

use crate::base::error_kind::chain;
use crate::store::error::SYMLINK_HINT;
use crate::store::error::StoreError;
use crate::sys::error::is_printable;

const TEXT_MAX_CHARS: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum RemoteError {
    NotFound,
    Exists,
    Short {
        start: u64,
        end: u64,
        size: u64,
    },
    TooLarge {
        size: u64,
        max: u64,
    },
    Denied {
        why: String,
    },
    ReadOnly,
    Full,
    OverQuota {
        why: String,
    },
    /// A link or a special file is in the way.
    NotAFile,
    /// The server's disk cannot read these bytes.
    Unreadable,
    NoStore,
    /// The server rejects the request as invalid.
    Invalid {
        why: String,
    },
    Failed {
        why: String,
        is_transient: bool,
    },
    /// The server breaks its protocol. SSH delivers bytes unchanged, so asking again would not help.
    #[serde(skip)]
    Garbled,
    /// ssh could not log in, and an immediate retry would not help.
    #[serde(skip)]
    Login {
        why: String,
    },
    /// There is no connection, for a reason that may be transient.
    #[serde(skip)]
    Unreachable {
        cause: io::ErrorKind,
        why: String,
    },
    /// The connection ended or sent invalid data, after `received` of a read's `announced_bytes`.
    #[serde(skip)]
    Lost {
        why: String,
        received: Bytes,
        announced_bytes: u64,
    },
}

impl RemoteError {
    /// A listing found a symlink at `key`. Clients of every release show this text.
    pub(crate) fn symlink(key: &str) -> Self {
        RemoteError::Failed { why: format!("{key}: {SYMLINK_HINT}"), is_transient: false }
    }

    pub(crate) fn lost(why: impl Into<String>) -> Self {
        RemoteError::Lost { why: why.into(), received: Bytes::new(), announced_bytes: 0 }
    }

    pub(crate) fn failed(why: impl Into<String>) -> Self {
        RemoteError::Failed { why: why.into(), is_transient: false }
    }

    pub(crate) fn is_connection_lost(&self) -> bool {
        matches!(self, RemoteError::Lost { .. })
    }

    pub(crate) fn into_store_error(self, location: String, key: &str, action: &'static str) -> StoreError {
        let key = key.to_owned();
        let service_error = |location, key, code: &str, why: &str, is_transient| {
            let (code, message) = (code.into(), sanitize(why).into());
            StoreError::Service { location, key, action, code, message, is_transient }
        };
        let io_error = |location, key, cause, why: &str| StoreError::Io {
            location,
            key,
            action,
            source: io::Error::new(cause, sanitize(why)),
        };
        match self {
            RemoteError::NotFound => StoreError::NotFound { location, key },
            RemoteError::Exists => StoreError::AlreadyExists { location, key },
            RemoteError::Short { start, end, size } => {
                StoreError::ShortRead { location, key, range: start..end, size }
            }
            RemoteError::TooLarge { size, max } => StoreError::TooLarge { location, key, size, max },
            RemoteError::Denied { why } => {
                StoreError::Denied { location, key, action, server_message: sanitize(&why).into() }
            }
            RemoteError::ReadOnly => StoreError::ReadOnly { location, key },
            RemoteError::Full => StoreError::Full { location, key },
            RemoteError::OverQuota { why } => StoreError::OverQuota { location, why: sanitize(&why) },
            RemoteError::NotAFile => StoreError::Refused { location, key, why: "it is not a regular file" },
            RemoteError::Unreadable => StoreError::Io { location, key, action, source: Errno::IO.into() },
            RemoteError::NoStore => StoreError::NoStore { location },
            RemoteError::Invalid { why } => StoreError::Unsupported { location, why: sanitize(&why) },
            RemoteError::Failed { why, is_transient } => {
                service_error(location, key, "an error", &why, is_transient)
            }
            RemoteError::Garbled => {
                service_error(location, key, "a malformed reply", "it is not valid SFTP", false)
            }
            RemoteError::Login { why } => StoreError::Credentials { location, why: sanitize(&why) },
            RemoteError::Unreachable { cause, why } => io_error(location, key, cause, &why),
            RemoteError::Lost { why, received, announced_bytes } => {
                io_error(location, key, io::ErrorKind::ConnectionAborted, &why)
                    .with_partial_body(received, announced_bytes)
            }
        }
    }
}

impl From<StoreError> for RemoteError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::NotFound { .. } => RemoteError::NotFound,
            StoreError::AlreadyExists { .. } => RemoteError::Exists,
            StoreError::ShortRead { range, size, .. } => {
                RemoteError::Short { start: range.start, end: range.end, size }
            }
            StoreError::TooLarge { size, max, .. } => RemoteError::TooLarge { size, max },
            StoreError::Denied { .. } => {
                RemoteError::Denied { why: "the account on the server lacks permission".into() }
            }
            StoreError::ReadOnly { .. } => RemoteError::ReadOnly,
            StoreError::Full { .. } => RemoteError::Full,
            StoreError::Refused { ref key, why: SYMLINK_HINT, .. } => RemoteError::symlink(key),
            StoreError::Refused { .. } => RemoteError::NotAFile,
            StoreError::NoStore { .. } => RemoteError::NoStore,
            StoreError::InvalidKey { .. } => RemoteError::Invalid { why: error.to_string() },
            StoreError::Io { .. } if error.affects_one_object() => RemoteError::Unreadable,
            _ => RemoteError::Failed { why: chain(&error), is_transient: error.is_transient() },
        }
    }
}

/// `text` as one short line that cannot control a terminal.
fn sanitize(text: &str) -> String {
    text.chars().take(TEXT_MAX_CHARS).map(|c| if is_printable(c) { c } else { ' ' }).collect()
}
