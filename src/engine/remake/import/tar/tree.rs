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

const UNFIT: &str = "its attributes do not fit into a snapshot";

pub(crate) struct TarTree {
    nodes: TarNodes,
    /// The node that the archive's root maps to.
    top: usize,
    top_names: Vec<Vec<u8>>,
    links: u64,
    pub members: u64,
}

impl TarTree {
    pub(crate) fn new(top: &[u8]) -> Self {
        let top_names: Vec<Vec<u8>> = names_in(top).map(<[u8]>::to_vec).collect();
        let mut nodes = TarNodes::new();
        let top = top_names.iter().fold(ROOT, |at, name| nodes.find_or_add(at, name));
        Self { nodes, top, top_names, links: 0, members: 0 }
    }

    /// The path of a member in the snapshot, without the first slash.
    pub(crate) fn shown(&self, path: &[u8]) -> Vec<u8> {
        let top = self.top_names.iter().map(Vec::as_slice);
        absolute(&top.chain(names_in(path)).collect::<Vec<_>>()).split_off(1)
    }

    /// Puts `entry` at `path`, in the place of an earlier member of that name, as unpacking would.
    pub(crate) fn insert(&mut self, path: &[u8], mut entry: TreeEntry) -> Result<(), &'static str> {
        let names: Vec<&[u8]> = names_in(path).collect();
        if names.contains(&&b".."[..]) {
            return Err("its path contains `..`, which could lead out of the archive");
        }
        let is_name = |name: &&[u8]| name.len() <= limits::NAME_MAX_BYTES && !name.contains(&0);
        if self.top_names.len() + names.len() >= limits::TREE_DEPTH_MAX || !names.iter().all(is_name) {
            return Err("its path is too deep, or has a component that is too long or contains a NUL");
        }
        entry.name =
            names.last().copied().or(self.top_names.last().map(Vec::as_slice)).unwrap_or(b"top").to_vec();
        check_entry(&entry)?;
        let mut at = self.top;
        for name in names {
            if !self.nodes.is_directory(at) {
                return Err("its parent is a link or a file, not a directory");
            }
            at = self.nodes.find_or_add(at, name);
        }
        if entry.kind != EntryKind::Dir && (at == self.top || self.nodes.has_children(at)) {
            return Err("a directory with the same name exists");
        }
        self.nodes.set_entry(at, &entry).map_err(|_| UNFIT)?;
        self.members += 1;
        Ok(())
    }

    /// The node of the member with this path.
    pub(crate) fn find(&self, path: &[u8]) -> Option<usize> {
        names_in(path).try_fold(self.top, |at, name| self.nodes.find(at, name))
    }

    /// Adds `path` as a hard link to the member `target`.
    pub(crate) fn link(&mut self, path: &[u8], target: &[u8]) -> Result<(), &'static str> {
        let found = self.find(target).filter(|at| !self.nodes.is_directory(*at));
        let (at, mut entry) = found
            .and_then(|at| Some((at, self.nodes.entry(at).ok()??)))
            .ok_or("it is a hard link to a file that is not in the archive")?;
        self.links += 1;
        if entry.hardlink.is_none() {
            entry.hardlink = Some((0, self.links));
            self.nodes.set_entry(at, &entry).map_err(|_| UNFIT)?;
        }
        self.insert(path, entry)
    }

    /// The topmost members. Directories above them only lead there, so a restore leaves them as they are.
    pub(crate) fn sources(&self) -> Vec<String> {
        let (mut sources, mut open) = (Vec::new(), vec![(Vec::new(), 0)]);
        while let Some((path, at)) = open.pop()
            && sources.len() <= SOURCES_MAX
        {
            if self.nodes.is_member(at) {
                sources.push(show_path(if at == 0 { b"/" } else { &path }));
            } else {
                open.extend(
                    self.nodes
                        .children(at)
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
        vec![show_path(&absolute(&self.top_names))]
    }

    /// Stores all directories. Directories that are not archive members get the time `time`.
    pub(crate) fn store(
        &self,
        time: Timestamp,
        sink: &mut ChunkSink<'_>,
    ) -> Result<(ChunkList, ImportTotals), RemakeError> {
        let mut stored: BTreeMap<usize, (ChunkList, ImportTotals)> = BTreeMap::new();
        for at in (0..self.nodes.count()).rev().filter(|at| self.nodes.is_directory(*at)) {
            let mut directory = TreeBuilder::default();
            for child in self.nodes.children(at) {
                let name = self.nodes.name(child);
                let failed = |source| BackupError::Tree { path: show_path(name), source };
                let made = || TreeEntry::minimal(name, EntryKind::Dir, 0o755, process::own_ids(), time);
                let mut entry = self.nodes.entry(child).map_err(failed)?.unwrap_or_else(made);
                if let Some((chunks, totals)) = stored.remove(&child) {
                    directory.totals.add(name, &totals);
                    entry.chunks = chunks;
                }
                if let Some(fault) = &entry.fault {
                    directory.totals.add_loss(name, fault.clone(), false);
                }
                directory.push(&entry)?;
            }
            stored.insert(at, directory.finish(sink)?);
        }
        Ok(stored.remove(&0).unwrap_or_default())
    }
}
