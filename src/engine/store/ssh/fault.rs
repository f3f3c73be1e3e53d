//! Why an operation over SSH failed, without the store and object that it concerns.
//!
//! `lifeboat serve` sends these to its client, which treats their text as untrusted.

use std::io;

use bytes::Bytes;
use rustix::io::Errno;
use serde::{Deserialize, Serialize};

use crate::base::error_kind::chain;
use crate::store::error::LINK;
use crate::store::error::StoreError;
use crate::sys::error::is_harmless;

const TEXT_MAX_CHARS: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Fault {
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
    /// The request makes no sense to the server.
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

impl Fault {
    /// A listing found a symlink at `key`. Clients of every release show this text.
    pub fn link(key: &str) -> Self {
        Fault::Failed { why: format!("{key}: {LINK}"), is_transient: false }
    }

    pub fn lost(why: impl Into<String>) -> Self {
        Fault::Lost { why: why.into(), received: Bytes::new(), announced_bytes: 0 }
    }

    pub fn failed(why: impl Into<String>) -> Self {
        Fault::Failed { why: why.into(), is_transient: false }
    }

    pub fn is_lost(&self) -> bool {
        matches!(self, Fault::Lost { .. })
    }

    pub fn into_error(self, location: String, key: &str, action: &'static str) -> StoreError {
        let key = key.to_owned();
        let service = |location, key, code: &str, why: &str, is_transient| {
            let (code, message) = (code.into(), harmless(why).into());
            StoreError::Service { location, key, action, code, message, is_transient }
        };
        let broken = |location, key, cause, why: &str| StoreError::Io {
            location,
            key,
            action,
            source: io::Error::new(cause, harmless(why)),
        };
        match self {
            Fault::NotFound => StoreError::NotFound { location, key },
            Fault::Exists => StoreError::AlreadyExists { location, key },
            Fault::Short { start, end, size } => {
                StoreError::ShortRead { location, key, range: start..end, size }
            }
            Fault::TooLarge { size, max } => StoreError::TooLarge { location, key, size, max },
            Fault::Denied { why } => {
                StoreError::Denied { location, key, action, said: harmless(&why).into() }
            }
            Fault::ReadOnly => StoreError::ReadOnly { location, key },
            Fault::Full => StoreError::Full { location, key },
            Fault::OverQuota { why } => StoreError::OverQuota { location, why: harmless(&why) },
            Fault::NotAFile => StoreError::Refused { location, key, why: "it is not a regular file" },
            Fault::Unreadable => StoreError::Io { location, key, action, source: Errno::IO.into() },
            Fault::NoStore => StoreError::NoStore { location },
            Fault::Invalid { why } => StoreError::Unsupported { location, why: harmless(&why) },
            Fault::Failed { why, is_transient } => {
                service(location, key, "with an error", &why, is_transient)
            }
            Fault::Garbled => service(location, key, "with a malformed reply", "it is not valid SFTP", false),
            Fault::Login { why } => StoreError::Credentials { location, why: harmless(&why) },
            Fault::Unreachable { cause, why } => broken(location, key, cause, &why),
            Fault::Lost { why, received, announced_bytes } => {
                broken(location, key, io::ErrorKind::ConnectionAborted, &why).after(received, announced_bytes)
            }
        }
    }
}

impl From<StoreError> for Fault {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::NotFound { .. } => Fault::NotFound,
            StoreError::AlreadyExists { .. } => Fault::Exists,
            StoreError::ShortRead { range, size, .. } => {
                Fault::Short { start: range.start, end: range.end, size }
            }
            StoreError::TooLarge { size, max, .. } => Fault::TooLarge { size, max },
            StoreError::Denied { .. } => Fault::Denied { why: "its account lacks the permission".into() },
            StoreError::ReadOnly { .. } => Fault::ReadOnly,
            StoreError::Full { .. } => Fault::Full,
            StoreError::Refused { ref key, why: LINK, .. } => Fault::link(key),
            StoreError::Refused { .. } => Fault::NotAFile,
            StoreError::NoStore { .. } => Fault::NoStore,
            StoreError::InvalidKey { .. } => Fault::Invalid { why: error.to_string() },
            StoreError::Io { .. } if error.is_of_one_object() => Fault::Unreadable,
            _ => Fault::Failed { why: chain(&error), is_transient: error.is_transient() },
        }
    }
}

/// `text` as one short line that cannot control a terminal.
fn harmless(text: &str) -> String {
    text.chars().take(TEXT_MAX_CHARS).map(|c| if is_harmless(c) { c } else { ' ' }).collect()
}
