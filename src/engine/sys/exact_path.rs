//! Paths in formats that hold only text, such as JSON and TOML, without losing a byte.
//!
//! A path that is valid UTF-8 is written as it is. Any other is written as `escaped:` and the form of
//! [`show_path`]. That is not an absolute path, so a program that does not know the form refuses it.

use std::ffi::OsString;
use std::fmt;
use std::ops::Deref;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::sys::error::show_path;

const ESCAPED_PREFIX: &str = "escaped:";

/// A path that is stored as text, and read back with the same bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExactPath(pub PathBuf);

impl ExactPath {
    /// The path that [`ExactPath::encode`] encoded as `text`.
    pub fn decode(text: &str) -> Self {
        Self(unescape(text).unwrap_or_else(|| text.into()))
    }

    pub fn encode(&self) -> String {
        let plain = self.0.to_str().filter(|text| !text.starts_with(ESCAPED_PREFIX));
        plain.map_or_else(|| escape(&self.0), str::to_owned)
    }
}

pub fn bytes_of(path: &Path) -> &[u8] {
    path.as_os_str().as_bytes()
}

pub fn path_of(bytes: impl Into<Vec<u8>>) -> PathBuf {
    OsString::from_vec(bytes.into()).into()
}

/// `path` in the `escaped:` form, which can be printed and typed.
pub(crate) fn escape(path: &Path) -> String {
    format!("{ESCAPED_PREFIX}{}", show_path(bytes_of(path)))
}

/// The path in `text`, if that has the `escaped:` form.
pub(crate) fn unescape(text: &str) -> Option<PathBuf> {
    text.strip_prefix(ESCAPED_PREFIX).map(parse_escaped)
}

/// The inverse of [`show_path`]. A backslash that starts no escape sequence is literal.
pub fn parse_escaped(escaped: &str) -> PathBuf {
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    let (mut path, mut rest) = (Vec::with_capacity(escaped.len()), escaped.as_bytes());
    loop {
        let (byte, len) = match rest {
            [] => return path_of(path),
            [b'\\', b'\\', ..] => (b'\\', 2),
            [b'\\', b'n', ..] => (b'\n', 2),
            [b'\\', b'r', ..] => (b'\r', 2),
            [b'\\', b't', ..] => (b'\t', 2),
            [b'\\', b'x', high, low, ..] => match digit(high).zip(digit(low)) {
                Some((high, low)) => ((high * 16 + low) as u8, 4),
                None => (b'\\', 1),
            },
            [byte, ..] => (*byte, 1),
        };
        path.push(byte);
        rest = &rest[len..];
    }
}

impl Deref for ExactPath {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.0
    }
}

/// For messages, which are escaped for the terminal when they are printed.
impl fmt::Display for ExactPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.to_str() {
            Some(text) => f.write_str(text),
            None => f.write_str(&show_path(bytes_of(&self.0))),
        }
    }
}

impl Serialize for ExactPath {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.encode())
    }
}

impl<'de> Deserialize<'de> for ExactPath {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(|text| Self::decode(&text))
    }
}
