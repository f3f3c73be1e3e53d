//! Computes the link counts of hard-linked files.
//!
//! A tree says that a file has other names, but not how many. Finding out takes every tree of the snapshot,
//! so it begins with the first such file and goes on in the background. Until it is done these files show two
//! names, which is enough for `cp`, `tar` and `rsync` to keep them linked.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use crate::mount::trees::MountRoot;
use crate::repo::reloading::ReloadingRepository;
use crate::repo::tree::links::{FileIdentity, identity};
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry, decode_entry, entry_lines};
use crate::sys::background::BackgroundTask;

/// How long the first listing waits for the count.
const COUNT_TIMEOUT: Duration = Duration::from_millis(500);
/// Counting stops beyond this many hard-linked files, which take about 80 MB.
const FILES_MAX: usize = 3 << 20;
/// Counting also stops beyond this many directories: a few forged trees that share each other can hold any number.
const DIRECTORIES_MAX: usize = 1 << 24;
/// The link count reported for a hard-linked file until the real one is known.
pub(crate) const UNKNOWN_LINK_COUNT: u32 = 2;

pub(crate) struct LinkCounter {
    source: Arc<ReloadingRepository>,
    count_task: BackgroundTask,
}

impl LinkCounter {
    pub(crate) fn new(source: Arc<ReloadingRepository>) -> Self {
        Self { source, count_task: BackgroundTask::default() }
    }

    /// How many names `entry` has below `root`; `None` while they are not counted yet.
    pub(crate) fn link_count(&self, root: &Arc<MountRoot>, entry: &TreeEntry) -> Option<u32> {
        let Some(identity) = identity(entry) else { return Some(1) };
        if root.link_counts.get().is_none() {
            let (source, root) = (Arc::clone(&self.source), Arc::clone(root));
            self.count_task.run(Duration::ZERO, COUNT_TIMEOUT, move || {
                root.link_counts.get_or_init(|| count_links(&source, &root.entry.chunks));
            });
        }
        let counts = root.link_counts.get()?.as_ref();
        Some(counts.map_or(UNKNOWN_LINK_COUNT, |counts| counts.get(&identity).copied().unwrap_or(1)))
    }
}

fn count_links(source: &ReloadingRepository, root: &ChunkList) -> Option<HashMap<FileIdentity, u32>> {
    let (mut counts, mut pending) = (HashMap::new(), vec![root.clone()]);
    for _ in 0..DIRECTORIES_MAX {
        let Some(list) = pending.pop() else { return Some(counts) };
        let tree = source.read(|repository| Ok(repository.read_tree_bytes(&list)?)).ok()?;
        // Searching is much cheaper than decoding every line.
        let is_relevant = |line: &str| line.contains("\"hardlink\"") || line.contains("\"dir\"");
        for (number, line) in
            entry_lines(&tree).filter(|(_, line)| str::from_utf8(line).is_ok_and(is_relevant))
        {
            let entry = decode_entry(line, number).ok()?;
            if let Some(identity) = identity(&entry) {
                let count: &mut u32 = counts.entry(identity).or_default();
                *count = count.saturating_add(1);
            } else if entry.kind == EntryKind::Dir {
                pending.push(entry.chunks);
            }
        }
        if counts.len() > FILES_MAX {
            break;
        }
    }
    None
}
