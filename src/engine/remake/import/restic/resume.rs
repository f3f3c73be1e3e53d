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
    pub seen: &'l mut WalkCache,
    pub cuts: &'l mut CutCache,
    /// restic's trees that were learned from.
    pub learned: &'l mut HashSet<ResticId>,
}

impl CutLearner<'_> {
    /// Learns from restic's tree `theirs`, which was imported as `ours`.
    pub(crate) fn learn(
        &mut self,
        theirs: ResticId,
        ours: ChunkList,
        interrupt: &Interrupt,
    ) -> Result<(), RemakeError> {
        let mut open = vec![(theirs, ours)];
        while let Some((theirs, ours)) = open.pop() {
            if interrupt.is_set() {
                return Err(RemakeError::Interrupted);
            }
            if self.seen.trees.contains(&theirs) || !self.learned.insert(theirs) {
                continue;
            }
            let entries = self.session.indexed.read_tree(&ours).unwrap_or_default();
            // In reverse, so that directories come off the stack in the order in which they are stored.
            for node in self.seen.reader.read(self.blobs, &theirs)?.unwrap_or_default().into_iter().rev() {
                let Ok(at) = entries.binary_search_by(|entry| entry.name.as_slice().cmp(node.name())) else {
                    continue;
                };
                match (node, &entries[at]) {
                    (ResticNode::Directory(_, tree), own) if own.kind == EntryKind::Dir => {
                        open.push((tree, own.chunks.clone()))
                    }
                    (ResticNode::Leaf(entry, pieces), own) => _ = self.file(&entry, &pieces, own),
                    _ => {}
                }
            }
        }
        Ok(())
    }

    fn file(&mut self, theirs: &TreeEntry, pieces: &[FileBlob], ours: &TreeEntry) -> Option<()> {
        let facts = |entry: &TreeEntry| (entry.kind, entry.size, entry.mtime);
        if facts(theirs) != facts(ours) || theirs.holes != ours.holes || ours.fault.is_some() {
            return None;
        }
        let RemakeSession { indexed, storer, .. } = self.session;
        let ids = indexed.resolve(&ours.chunks).ok()?;
        let lens = ids.iter().map(|id| indexed.index().len_of(id).filter(|_| storer.has(id)));
        let lens: Vec<u32> = lens.collect::<Option<_>>()?;
        if lens.iter().copied().map(u64::from).sum::<u64>() == theirs.content_bytes() {
            self.cuts.learn(pieces, &ids, &lens, storer.chunker().max_bytes());
            self.seen.predictor.needs(pieces);
        }
        Some(())
    }
}
