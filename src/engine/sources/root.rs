//! Where a walk begins: the sources, and the directories and links that lead to them, as one tree.

use std::collections::BTreeMap;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

/// A source, or a directory on the way to one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RootNode {
    /// True if the user named this path as a source.
    pub is_source: bool,
    /// True for a symlink that leads to a source.
    pub is_link: bool,
    /// Children that are sources or lead to sources. Sources can nest: an inner source is backed up even if
    /// the outer one excludes it.
    pub children: BTreeMap<Vec<u8>, RootNode>,
}

impl RootNode {
    /// The node of `path`, created if it is missing.
    pub(crate) fn at(&mut self, path: &Path) -> &mut Self {
        let names = path.as_os_str().as_bytes().split(|byte| *byte == b'/').filter(|name| !name.is_empty());
        names.fold(self, |node, name| node.children.entry(name.to_vec()).or_default())
    }

    /// The paths of all sources. Call this on the root node.
    pub(crate) fn sources(&self) -> Vec<PathBuf> {
        let mut paths = Vec::new();
        let mut stack = vec![(PathBuf::from("/"), self)];
        while let Some((path, node)) = stack.pop() {
            let children = node.children.iter().rev();
            stack.extend(children.map(|(name, child)| (path.join(std::ffi::OsStr::from_bytes(name)), child)));
            if node.is_source {
                paths.push(path);
            }
        }
        paths
    }
}
