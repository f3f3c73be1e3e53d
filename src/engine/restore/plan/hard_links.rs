//! Preserves hard links to names outside the restored part of a snapshot.
//!
//! An updated file is normally written beside the old one and renamed, which breaks its hard links. A partial
//! restore therefore looks up the file's other names. If every name it has at the target also belongs to it
//! in the snapshot, the file is updated in place. If it has gained a name since the backup, that name must
//! keep its contents, so the link is broken with a warning.

use std::collections::{HashMap, HashSet};

use crate::base::limits;
use crate::repo::tree::links::{FileIdentity, identity};
use crate::repo::tree::{ChunkList, EntryKind};
use crate::restore::options::RestoreSelection;
use crate::restore::plan::items::{EntryAction, ITEMS_MAX};
use crate::restore::plan::walk::{HardLinkedFile, RestorePlanner};
use crate::restore::source::SourceError;
use crate::sys::dir::DirHandle;
use crate::sys::stat::Stat;

impl RestorePlanner<'_> {
    /// Decides how files with several names are updated.
    pub(in crate::restore) fn keep_links(&mut self) {
        let linked_files = std::mem::take(&mut self.hard_linked);
        let is_update =
            |shared: &HardLinkedFile| self.draft.items.get(shared.item).action == EntryAction::Update;
        let linked_files: Vec<HardLinkedFile> = linked_files.into_iter().filter(is_update).collect();
        let RestoreSelection { subpath, paths, include, exclude, sample } = &self.options.selection;
        let is_narrowed = !(paths.is_empty() && include.is_empty() && exclude.is_empty());
        let is_full_restore = subpath.is_none() && sample.is_none() && !is_narrowed;
        let Some(root) = self.root.clone().filter(|_| !is_full_restore && !linked_files.is_empty()) else {
            return;
        };
        let identities = linked_files.iter().map(|shared| shared.identity).collect();
        // Names in unreadable trees are missed, so they are treated as separate files.
        let names = self.names_of(&identities);
        for HardLinkedFile { item, identity, stat } in linked_files {
            let is_same_file =
                |path: &&Vec<u8>| stat_below(&root, path).is_some_and(|there| there.is_same_file(&stat));
            let known_link_count = names.get(&identity).into_iter().flatten().filter(is_same_file).count();
            if known_link_count as u64 == u64::from(stat.nlink) {
                self.draft.items.get_mut(item).keeps_links = true;
            } else {
                let path = self.display_path(&self.draft.items.path(item));
                self.draft.warnings.push(format!(
                    "{path} has hard links at the target that the snapshot does not have: it becomes a \
                     separate file, and the other links keep their contents"
                ));
            }
        }
    }

    /// All names of the `identities` files in the snapshot, as paths below the target.
    fn names_of(&self, identities: &HashSet<FileIdentity>) -> HashMap<FileIdentity, Vec<Vec<u8>>> {
        let mut names: HashMap<FileIdentity, Vec<Vec<u8>>> = HashMap::new();
        let mut pending: Vec<(Vec<u8>, ChunkList)> = vec![(Vec::new(), self.origin.root.clone())];
        let mut count = 0;
        while let Some((path, list)) = pending.pop() {
            let entries = self.source.tree(&list).unwrap_or_else(|_: SourceError| Vec::new());
            count += entries.len();
            // The plan's own limit: a tree this large is assumed to contain a cycle.
            if count > ITEMS_MAX || self.interrupt.is_set() {
                break;
            }
            for entry in entries {
                let child_path = [&path[..], b"/", &entry.name].concat();
                if entry.kind == EntryKind::Dir {
                    let depth = child_path.iter().filter(|byte| **byte == b'/').count();
                    if depth < limits::TREE_DEPTH_MAX {
                        pending.push((child_path, entry.chunks));
                    }
                } else if let Some(identity) =
                    identity(&entry).filter(|identity| identities.contains(identity))
                    && let Some(path) = child_path.strip_prefix(&self.prefix[..])
                {
                    names.entry(identity).or_default().push(path.to_vec());
                }
            }
        }
        names
    }
}

/// The metadata of the entry at this path below `root`.
fn stat_below(root: &DirHandle, path: &[u8]) -> Option<Stat> {
    let names: Vec<&[u8]> = path.split(|byte| *byte == b'/').filter(|name| !name.is_empty()).collect();
    let (name, parents) = names.split_last()?;
    root.open_below(parents).ok()?.stat_child(name).ok()
}
