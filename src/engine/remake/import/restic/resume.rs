//! Learns from an earlier import which chunks restic's blobs became, so that a later run does not read them.
//!
//! Both trees are walked side by side. Only files whose chunks the repository may still rely on are learned, and
//! whatever cannot be read is skipped: that only means more reading.

use std::collections::HashSet;

use crate::base::monitor::Interrupt;
use crate::remake::error::RemakeError;
use crate::remake::import::restic::blobs::BlobIndex;
use crate::remake::import::restic::cuts::CutCache;
use crate::remake::import::restic::files::ResticId;
use crate::remake::import::restic::node::{FileBlob, ResticNode};
use crate::remake::import::restic::walk::WalkCache;
use crate::remake::target::RemakeSession;
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};

pub(crate) struct CutLearner<'l> {
    pub blobs: &'l BlobIndex<'l>,
    pub session: &'l RemakeSession<'l>,
    pub walk_cache: &'l mut WalkCache,
    pub cuts: &'l mut CutCache,
    /// restic's trees that were learned from.
    pub learned_trees: &'l mut HashSet<ResticId>,
}

impl CutLearner<'_> {
    /// Learns from restic's tree `restic_tree`, which was imported as `imported_tree`.
    pub(crate) fn learn(
        &mut self,
        restic_tree: ResticId,
        imported_tree: ChunkList,
        interrupt: &Interrupt,
    ) -> Result<(), RemakeError> {
        let mut pending = vec![(restic_tree, imported_tree)];
        while let Some((restic_tree, imported_tree)) = pending.pop() {
            if interrupt.is_set() {
                return Err(RemakeError::Interrupted);
            }
            if self.walk_cache.trees.contains(&restic_tree) || !self.learned_trees.insert(restic_tree) {
                continue;
            }
            let entries = self.session.indexed.read_tree(&imported_tree).unwrap_or_default();
            // In reverse, so that directories come off the stack in the order in which they are stored.
            for node in
                self.walk_cache.reader.read(self.blobs, &restic_tree)?.unwrap_or_default().into_iter().rev()
            {
                let Ok(at) = entries.binary_search_by(|entry| entry.name.as_slice().cmp(node.name())) else {
                    continue;
                };
                match (node, &entries[at]) {
                    (ResticNode::Directory(_, tree), own) if own.kind == EntryKind::Dir => {
                        pending.push((tree, own.chunks.clone()))
                    }
                    (ResticNode::Leaf(entry, pieces), own) => _ = self.learn_file(&entry, &pieces, own),
                    _ => {}
                }
            }
        }
        Ok(())
    }

    fn learn_file(&mut self, original: &TreeEntry, pieces: &[FileBlob], imported: &TreeEntry) -> Option<()> {
        let attributes = |entry: &TreeEntry| (entry.kind, entry.size, entry.mtime);
        if attributes(original) != attributes(imported)
            || original.holes != imported.holes
            || imported.fault.is_some()
        {
            return None;
        }
        let RemakeSession { indexed, uploader: storer, .. } = self.session;
        let ids = indexed.resolve_chunk_list(&imported.chunks).ok()?;
        let lens = ids.iter().map(|id| indexed.index().len_of(id).filter(|_| storer.has(id)));
        let lens: Vec<u32> = lens.collect::<Option<_>>()?;
        if lens.iter().copied().map(u64::from).sum::<u64>() == original.content_bytes() {
            self.cuts.learn(pieces, &ids, &lens, storer.chunker().max_bytes());
            self.walk_cache.predictor.predict(pieces);
        }
        Some(())
    }
}
