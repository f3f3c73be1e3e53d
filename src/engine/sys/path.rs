//! Validates directory entry names, and represents paths as chains of names from a root (`SharedPath`).
//!
//! Such a path is a chain of shared nodes instead of a string: a hundred thousand entries below one deep directory
//! share its path, and text is only created for messages.

use std::fmt;
use std::io;
use std::sync::Arc;

use crate::sys::error::show_path;

/// Rejects invalid names of directory entries: empty ones, `.`, `..`, and those with a `/` or a NUL.
pub(crate) fn check_name(name: &[u8]) -> io::Result<()> {
    let problem = match name {
        b"" => "the name is empty",
        b"." | b".." => "the name is `.` or `..`",
        _ if name.contains(&b'/') => "the name contains a `/`",
        _ if name.contains(&0) => "the name contains a NUL byte",
        _ => return Ok(()),
    };
    Err(io::Error::new(io::ErrorKind::InvalidInput, problem))
}

/// The names in `path`, without empty ones and `.`.
pub(crate) fn names_in(path: &[u8]) -> impl DoubleEndedIterator<Item = &[u8]> {
    path.split(|byte| *byte == b'/').filter(|name| !name.is_empty() && *name != b".")
}

/// `names`, each with a `/` before it; empty if there are none.
pub(crate) fn join(names: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Vec<u8> {
    let mut path = Vec::new();
    for name in names {
        path.push(b'/');
        path.extend_from_slice(name.as_ref());
    }
    path
}

/// Like [`join`], but `/` if there are no names.
pub(crate) fn absolute(names: &[impl AsRef<[u8]>]) -> Vec<u8> {
    if names.is_empty() { b"/".to_vec() } else { join(names) }
}

/// A root as the user named it, and the names below it.
#[derive(Clone)]
pub(crate) struct SharedPath(Arc<PathNode>);

struct PathNode {
    parent: Option<SharedPath>,
    name: Box<[u8]>,
    /// The number of names below the root.
    depth: usize,
}

impl SharedPath {
    /// A root, with its path as given.
    pub(crate) fn root(path: &[u8]) -> Self {
        Self(Arc::new(PathNode { parent: None, name: path.into(), depth: 0 }))
    }

    pub(crate) fn child(&self, name: &[u8]) -> Self {
        let depth = self.0.depth.saturating_add(1);
        Self(Arc::new(PathNode { parent: Some(self.clone()), name: name.into(), depth }))
    }

    /// The last name; for a root, its whole path.
    pub(crate) fn name(&self) -> &[u8] {
        &self.0.name
    }

    pub(crate) fn root_path(&self) -> &[u8] {
        let mut node = &self.0;
        while let Some(parent) = &node.parent {
            node = &parent.0;
        }
        &node.name
    }

    /// The names below the root, topmost first.
    pub(crate) fn names(&self) -> Vec<&[u8]> {
        let mut names = Vec::with_capacity(self.0.depth);
        let mut node = &self.0;
        while let Some(parent) = &node.parent {
            names.push(&*node.name);
            node = &parent.0;
        }
        names.reverse();
        names
    }

    /// The whole path's bytes: the root's path, then the names, joined by `/`.
    pub(crate) fn path(&self) -> Vec<u8> {
        let mut path = self.root_path().to_vec();
        for name in self.names() {
            if path.last().is_some_and(|last| *last != b'/') {
                path.push(b'/');
            }
            path.extend_from_slice(name);
        }
        path
    }

    pub(crate) fn path_of(&self, name: &[u8]) -> Vec<u8> {
        let mut path = self.path();
        if path.last().is_some_and(|last| *last != b'/') {
            path.push(b'/');
        }
        path.extend_from_slice(name);
        path
    }
}

impl Drop for PathNode {
    /// Iterative, because dropping a chain of a million names recursively would overflow the stack.
    fn drop(&mut self) {
        let mut next = self.parent.take();
        while let Some(shared) = next {
            next = Arc::into_inner(shared.0).and_then(|mut node| node.parent.take());
        }
    }
}

impl fmt::Debug for SharedPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&show_path(&self.path()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_lead_elsewhere_are_refused() {
        for wrong in [&b""[..], b".", b"..", b"a/b", b"/", b"a\0"] {
            assert!(check_name(wrong).is_err(), "{wrong:?}");
        }
        for right in [&b"..."[..], b"a", b"\xff", b" ", b"-rf"] {
            assert!(check_name(right).is_ok(), "{right:?}");
        }
    }

    #[test]
    fn a_place_spells_its_path_and_its_names() {
        let shared = SharedPath::root(b"/").child(b"etc").child(b"ssh");
        assert_eq!(shared.path(), b"/etc/ssh");
        assert_eq!(shared.names(), [&b"etc"[..], b"ssh"]);
        assert_eq!(SharedPath::root(b"/srv").path_of(b"x"), b"/srv/x");
        assert_eq!((shared.names().len(), SharedPath::root(b"").child(b"x").path()), (2, b"x".to_vec()));
    }

    #[test]
    fn a_very_deep_place_can_be_dropped() {
        let mut shared = SharedPath::root(b"/");
        for _ in 0..1_000_000 {
            shared = shared.child(b"d");
        }
        assert_eq!(shared.names().len(), 1_000_000);
        drop(shared);
    }
}
