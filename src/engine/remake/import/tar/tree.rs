//! Arranges the members of an archive, which come in any order, as a tree.
//!
//! A member's place is found by its names alone. No link is followed and `..` is refused, so nothing can lie
//! outside the top, or be written through a link when the snapshot is restored.

use std::collections::BTreeMap;

use crate::backup::error::BackupError;
use crate::base::limits;
use crate::base::time::Timestamp;
use crate::remake::error::RemakeError;
use crate::remake::import::tar::nodes::{ROOT, TarNodes};
use crate::remake::import::trees::{ImportTotals, TreeBuilder};
use crate::remake::sink::ChunkSink;
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry, check_entry};
use crate::sys::error::show_path;
use crate::sys::path::{absolute, names_in};
use crate::sys::process;

/// An archive with more top-level members is recorded as one source, to keep the snapshot's record small.
const SOURCES_MAX: usize = 10_000;

const ATTRIBUTES_TOO_LARGE: &str = "its attributes do not fit into a snapshot";

pub(crate) struct TarTree {
    nodes: TarNodes,
    /// The node that the archive's root maps to.
    base_node: usize,
    base_components: Vec<Vec<u8>>,
    link_count: u64,
    pub member_count: u64,
}

impl TarTree {
    pub(crate) fn new(base_path: &[u8]) -> Self {
        let base_components: Vec<Vec<u8>> = names_in(base_path).map(<[u8]>::to_vec).collect();
        let mut nodes = TarNodes::new();
        let base_node = base_components.iter().fold(ROOT, |at, name| nodes.find_or_add(at, name));
        Self { nodes, base_node, base_components, link_count: 0, member_count: 0 }
    }

    /// The path of a member in the snapshot, without the first slash.
    pub(crate) fn snapshot_path(&self, path: &[u8]) -> Vec<u8> {
        let top = self.base_components.iter().map(Vec::as_slice);
        absolute(&top.chain(names_in(path)).collect::<Vec<_>>()).split_off(1)
    }

    /// Puts `entry` at `path`, in the place of an earlier member of that name, as unpacking would.
    pub(crate) fn insert(&mut self, path: &[u8], mut entry: TreeEntry) -> Result<(), &'static str> {
        let names: Vec<&[u8]> = names_in(path).collect();
        if names.contains(&&b".."[..]) {
            return Err("its path contains `..`, which could lead out of the archive");
        }
        let is_valid_name = |name: &&[u8]| name.len() <= limits::NAME_MAX_BYTES && !name.contains(&0);
        if self.base_components.len() + names.len() >= limits::TREE_DEPTH_MAX
            || !names.iter().all(is_valid_name)
        {
            return Err("its path is too deep, or has a component that is too long or contains a NUL");
        }
        entry.name = names
            .last()
            .copied()
            .or(self.base_components.last().map(Vec::as_slice))
            .unwrap_or(b"top")
            .to_vec();
        check_entry(&entry)?;
        let mut node = self.base_node;
        for name in names {
            if !self.nodes.is_directory(node) {
                return Err("its parent is a link or a file, not a directory");
            }
            node = self.nodes.find_or_add(node, name);
        }
        if entry.kind != EntryKind::Dir && (node == self.base_node || self.nodes.has_children(node)) {
            return Err("a directory with the same name exists");
        }
        self.nodes.set_entry(node, &entry).map_err(|_| ATTRIBUTES_TOO_LARGE)?;
        self.member_count += 1;
        Ok(())
    }

    /// The node of the member with this path.
    pub(crate) fn find(&self, path: &[u8]) -> Option<usize> {
        names_in(path).try_fold(self.base_node, |at, name| self.nodes.find(at, name))
    }

    /// Adds `path` as a hard link to the member `target`.
    pub(crate) fn link(&mut self, path: &[u8], target: &[u8]) -> Result<(), &'static str> {
        let found = self.find(target).filter(|at| !self.nodes.is_directory(*at));
        let (at, mut entry) = found
            .and_then(|at| Some((at, self.nodes.entry(at).ok()??)))
            .ok_or("it is a hard link to a file that is not in the archive")?;
        self.link_count += 1;
        if entry.hardlink.is_none() {
            entry.hardlink = Some((0, self.link_count));
            self.nodes.set_entry(at, &entry).map_err(|_| ATTRIBUTES_TOO_LARGE)?;
        }
        self.insert(path, entry)
    }

    /// The topmost members. Directories above them only lead there, so a restore leaves them as they are.
    pub(crate) fn sources(&self) -> Vec<String> {
        let (mut sources, mut pending) = (Vec::new(), vec![(Vec::new(), 0)]);
        while let Some((path, node)) = pending.pop()
            && sources.len() <= SOURCES_MAX
        {
            if self.nodes.is_member(node) {
                sources.push(show_path(if node == 0 { b"/" } else { &path }));
            } else {
                pending.extend(
                    self.nodes
                        .children(node)
                        .into_iter()
                        .take(SOURCES_MAX + 1)
                        .rev()
                        .map(|at| ([&path, &b"/"[..], self.nodes.name(at)].concat(), at)),
                );
            }
        }
        if sources.len() <= SOURCES_MAX {
            return sources;
        }
        vec![show_path(&absolute(&self.base_components))]
    }

    /// Stores all directories. Directories that are not archive members get the time `time`.
    pub(crate) fn store(
        &self,
        time: Timestamp,
        sink: &mut ChunkSink<'_>,
    ) -> Result<(ChunkList, ImportTotals), RemakeError> {
        let mut stored: BTreeMap<usize, (ChunkList, ImportTotals)> = BTreeMap::new();
        for node in (0..self.nodes.count()).rev().filter(|at| self.nodes.is_directory(*at)) {
            let mut directory = TreeBuilder::default();
            for child in self.nodes.children(node) {
                let name = self.nodes.name(child);
                let tree_error = |source| BackupError::Tree { path: show_path(name), source };
                let synthetic_dir =
                    || TreeEntry::minimal(name, EntryKind::Dir, 0o755, process::uid_and_gid(), time);
                let mut entry = self.nodes.entry(child).map_err(tree_error)?.unwrap_or_else(synthetic_dir);
                if let Some((chunks, totals)) = stored.remove(&child) {
                    directory.totals.add(name, &totals);
                    entry.chunks = chunks;
                }
                if let Some(fault) = &entry.fault {
                    directory.totals.add_loss(name, fault.clone(), false);
                }
                directory.push(&entry)?;
            }
            stored.insert(node, directory.finish(sink)?);
        }
        Ok(stored.remove(&0).unwrap_or_default())
    }
}
