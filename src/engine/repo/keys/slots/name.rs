//! Names of key slots: `<role>-<label>-<8 hexadecimal digits>`, so that a listing shows who has keys.
//!
//! Names are not authenticated, because a store can rename objects. They only inform users and determine the
//! order in which slots are tried; a slot's permissions depend on its contents.

use std::fmt;

use crate::base::hex;
use crate::base::role::Role;
use crate::crypto::derive::random_bytes;

const LABEL_MAX_BYTES: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlotName {
    pub role: Role,
    pub label: String,
    /// Distinguishes slots with the same label.
    pub id: [u8; 4],
}

impl SlotName {
    /// Creates a new unique name; `label` must be valid.
    pub(crate) fn generate(role: Role, label: &str) -> Self {
        Self { role, label: label.into(), id: random_bytes() }
    }

    pub fn parse(text: &str) -> Option<Self> {
        let (role, rest) = text.split_once('-')?;
        let (label, id) = rest.rsplit_once('-')?;
        let role = Role::parse(role)?;
        is_label(label).then_some(Self { role, label: label.into(), id: hex::decode(id)? })
    }
}

impl fmt::Display for SlotName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.role, self.label, hex::encode(&self.id))
    }
}

/// True if `text` is a valid label: 1 to 64 of `[A-Za-z0-9._@+-]`, starting with a letter or digit.
pub fn is_label(text: &str) -> bool {
    text.len() <= LABEL_MAX_BYTES
        && text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._@+-".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::SlotName;
    use crate::base::role::Role;

    #[test]
    fn names_survive_their_spelling() {
        for label in ["web1", "web-1.example.org", "a", "alice@home+spare"] {
            let name = SlotName::generate(Role::Maintainer, label);
            assert_eq!(SlotName::parse(&name.to_string()), Some(name));
        }
        let wrong = ["", "writer", "writer-web1", "writer--01234567", "owner-a-01234567", "writer-a-0123456"];
        for text in wrong.iter().chain(&["writer-a/b-01234567", "writer-.a-01234567", "writer-a-0123456Z"]) {
            assert_eq!(SlotName::parse(text), None, "{text}");
        }
    }
}
