//! The three roles and their permissions.
//!
//! A role is not a setting: it follows from the keys in a slot. Each role has all permissions of the one before, so
//! `have >= need` is the whole check.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The permissions that a key slot grants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Adds snapshots and deduplicates; cannot read old data or delete anything.
    Writer,
    /// Sees names and structure, and collects garbage; cannot read contents.
    Maintainer,
    /// Reads everything, adds hosts, manages slots.
    Restorer,
}

impl Role {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text {
            "writer" => Some(Role::Writer),
            "maintainer" => Some(Role::Maintainer),
            "restorer" => Some(Role::Restorer),
            _ => None,
        }
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Role::Writer => "writer",
            Role::Maintainer => "maintainer",
            Role::Restorer => "restorer",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
