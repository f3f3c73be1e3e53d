//! A per-worker cache of open directories at the target.
//!
//! A block holds neighbouring files, so the next file's directory is usually a recently used one. No symbolic
//! links are followed here: `access` has already opened the directories behind links.

use std::collections::HashMap;

use crate::restore::plan::items::{PlanItems, ROOT};
use crate::sys::error::{SysError, SysResult};
use crate::sys::target::{TargetDir, TargetRoot};

/// Maximum directories that one worker keeps open.
const OPEN_DIRS_MAX: usize = 24;

/// One worker's open directories.
#[derive(Debug)]
pub(crate) struct DirCache<'a> {
    target: &'a TargetRoot,
    items: &'a PlanItems,
    linked: &'a LinkedDirs,
    open_max: usize,
    /// The most recently used is last.
    open_dirs: Vec<(u32, TargetDir)>,
}

impl<'a> DirCache<'a> {
    /// An empty cache for up to `open_max` directories.
    pub(crate) fn new(
        target: &'a TargetRoot,
        items: &'a PlanItems,
        linked: &'a LinkedDirs,
        open_max: usize,
    ) -> Self {
        let open_max = open_max.clamp(2, OPEN_DIRS_MAX);
        Self { target, items, linked, open_max, open_dirs: Vec::with_capacity(open_max) }
    }

    /// Opens the directory of item `dir`, which must exist.
    pub(crate) fn get(&mut self, dir: u32) -> SysResult<TargetDir> {
        if dir == ROOT {
            return Ok(self.target.root().clone());
        }
        if let Some(dir) = self.linked.get(&dir) {
            return Ok(dir.clone());
        }
        if let Some(at) = self.open_dirs.iter().rposition(|(cached, _)| *cached == dir) {
            if at + 1 == self.open_dirs.len() {
                return Ok(self.open_dirs[at].1.clone());
            }
            let entry = self.open_dirs.remove(at);
            let handle = entry.1.clone();
            self.open_dirs.push(entry);
            return Ok(handle);
        }
        let parent = self.items.get(dir).parent;
        let parent_dir = match parent {
            ROOT => Some(self.target.root()),
            _ => self.open_dirs.iter().find(|(known, _)| *known == parent).map(|(_, handle)| handle),
        };
        let handle = match parent_dir {
            Some(above) => above.open_dir(self.items.name(dir))?,
            None => self.open_from_ancestor(dir)?,
        };
        self.put(dir, handle.clone());
        Ok(handle)
    }

    /// Opens a directory, starting from its nearest ancestor behind a link, or else from the target's root.
    fn open_from_ancestor(&self, dir: u32) -> SysResult<TargetDir> {
        if self.linked.is_empty() {
            return self.target.dir(&self.items.names(dir));
        }
        let (mut names, mut at) = (Vec::new(), dir);
        while at != ROOT && !self.linked.contains_key(&at) {
            names.push(self.items.name(at));
            at = self.items.get(at).parent;
        }
        names.reverse();
        self.linked.get(&at).unwrap_or_else(|| self.target.root()).open_below(&names)
    }

    /// Adds the directory `dir`, which the caller has just created.
    pub(crate) fn put(&mut self, dir: u32, handle: TargetDir) {
        if self.open_dirs.len() >= self.open_max {
            self.open_dirs.remove(0);
        }
        self.open_dirs.push((dir, handle));
    }
}

/// Open handles, by item, for planned directories that are symbolic links at the target.
pub(crate) type LinkedDirs = HashMap<u32, TargetDir>;

/// Opens the directories that are reached through symbolic links; also returns the failures.
pub(crate) fn open_linked_dirs(target: &TargetRoot, items: &PlanItems) -> (LinkedDirs, Vec<(u32, SysError)>) {
    let (mut linked, mut failed) = (LinkedDirs::new(), Vec::new());
    for number in (0..items.len()).filter(|number| items.get(*number).via_symlink) {
        match target.ancestor_dir(&items.names(number)) {
            Ok(dir) => drop(linked.insert(number, dir)),
            Err(error) => failed.push((number, error)),
        }
    }
    (linked, failed)
}
