//! Paths inside a snapshot. They are absolute, need not be UTF-8, and are escaped for display.

use std::fmt;

use crate::browse::error::BrowseError;
use crate::repo::tree::lookup::show;
use crate::sys::path::{absolute, names_in};

/// A path in a snapshot, as its components from the root down. The root is the empty list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct SnapPath(Vec<Vec<u8>>);

impl SnapPath {
    /// Parses `/a/b`, `a/b` or `/a//b/`, which are all the same path; skips `.`.
    pub fn parse(text: &[u8]) -> Result<Self, BrowseError> {
        let names: Vec<Vec<u8>> = names_in(text).map(<[u8]>::to_vec).collect();
        if names.iter().any(|name| name == b".." || name.contains(&0)) {
            return Err(BrowseError::InvalidPath { path: show(text) });
        }
        Ok(Self(names))
    }

    pub fn names(&self) -> &[Vec<u8>] {
        &self.0
    }

    /// The path of the entry `name` in this directory.
    pub fn child(&self, name: &[u8]) -> Self {
        self.join(&Self(vec![name.to_vec()]))
    }

    pub fn join(&self, relative: &Self) -> Self {
        Self([&self.0[..], &relative.0].concat())
    }

    /// The root is its own parent.
    pub fn parent(&self) -> Self {
        Self(self.0[..self.0.len().saturating_sub(1)].to_vec())
    }

    /// The rest of this path, if it is at or below `prefix`.
    pub fn strip_prefix(&self, prefix: &Self) -> Option<Self> {
        self.0.strip_prefix(&prefix.0[..]).map(|rest| Self(rest.to_vec()))
    }

    pub fn is_root(&self) -> bool {
        self.0.is_empty()
    }

    /// The path's bytes, with a `/` before every name; `/` for the root.
    pub fn to_bytes(&self) -> Vec<u8> {
        absolute(&self.0)
    }
}

impl fmt::Display for SnapPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&show(&self.to_bytes()))
    }
}

/// Appends a name to a path; here, the root is the empty path.
pub fn push(path: &mut Vec<u8>, name: &[u8]) {
    path.push(b'/');
    path.extend_from_slice(name);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_one_path_are_one_path() {
        let path = SnapPath::parse(b"/etc/ssh").unwrap();
        for text in [&b"etc/ssh"[..], b"/etc//ssh/", b"./etc/./ssh"] {
            assert_eq!(SnapPath::parse(text).unwrap(), path);
        }
        assert_eq!(path.to_bytes(), b"/etc/ssh");
        assert!(SnapPath::parse(b"/").unwrap().is_root());
        assert_eq!(SnapPath::parse(b"").unwrap().to_bytes(), b"/");
    }

    #[test]
    fn paths_that_climb_are_refused_and_control_characters_are_shown() {
        assert!(SnapPath::parse(b"a/../b").is_err());
        assert!(SnapPath::parse(b"a\0b").is_err());
        assert_eq!(show(b"/a\x1b[31m\n\xff"), "/a\\x1b[31m\\n\\xff");
    }
}
