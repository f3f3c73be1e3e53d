//! The nodes of an archive's tree, in tables that move to the disk when there are many.

use std::hash::{BuildHasher as _, RandomState};

use crate::repo::tree::{EntryKind, TreeEntry, TreeError, decode_entry, encode_entry};
use crate::sys::spill_vec::SpillVec;

/// The node number of `/`. The root is never a child, so in a link this value means none.
pub(crate) const ROOT: usize = 0;

const TAG_BITS: u32 = 24;

/// A start and an end in [`TarNodes::text`].
type TextRange = (usize, usize);

#[derive(Clone, Copy, Default)]
struct TarNode {
    parent: usize,
    name: TextRange,
    /// Its line in a tree; empty for a directory that is not itself a member.
    line: TextRange,
    is_leaf: bool,
    last_child: usize,
    previous_sibling: usize,
}

/// Each node has a higher number than its directory.
pub(crate) struct TarNodes {
    rows: SpillVec<TarNode>,
    text: SpillVec<u8>,
    /// The nodes by parent and name, with linear probing: each number with [`TAG_BITS`] of its hash below it. They are
    /// accessed randomly, so they stay in memory, at about 12 bytes a node.
    slots: Vec<u64>,
    hasher: RandomState,
}

impl TarNodes {
    pub(crate) fn new() -> Self {
        let mut nodes = Self {
            rows: SpillVec::default(),
            text: SpillVec::default(),
            slots: Vec::new(),
            hasher: RandomState::new(),
        };
        nodes.rows.push(TarNode::default());
        nodes.rehash();
        nodes
    }

    pub(crate) fn count(&self) -> usize {
        self.rows.len()
    }

    pub(crate) fn name(&self, node: usize) -> &[u8] {
        &self.text[self.rows[node].name.0..self.rows[node].name.1]
    }

    pub(crate) fn is_directory(&self, node: usize) -> bool {
        !self.rows[node].is_leaf
    }

    pub(crate) fn is_member(&self, node: usize) -> bool {
        self.rows[node].line != TextRange::default()
    }

    pub(crate) fn has_children(&self, node: usize) -> bool {
        self.rows[node].last_child != ROOT
    }

    pub(crate) fn entry(&self, node: usize) -> Result<Option<TreeEntry>, TreeError> {
        let line = &self.text[self.rows[node].line.0..self.rows[node].line.1];
        self.is_member(node).then(|| decode_entry(line, 1)).transpose()
    }

    pub(crate) fn set_entry(&mut self, node: usize, entry: &TreeEntry) -> Result<(), TreeError> {
        let mut line = Vec::new();
        encode_entry(entry, &mut line)?;
        self.rows[node].line = self.append_text(&line);
        self.rows[node].is_leaf = entry.kind != EntryKind::Dir;
        Ok(())
    }

    /// In the order of their names.
    pub(crate) fn children(&self, node: usize) -> Vec<usize> {
        let all = std::iter::successors(Some(self.rows[node].last_child), |child| {
            Some(self.rows[*child].previous_sibling)
        });
        let mut children: Vec<usize> = all.take_while(|child| *child != ROOT).collect();
        children.sort_unstable_by_key(|child| self.name(*child));
        children
    }

    pub(crate) fn find(&self, parent: usize, name: &[u8]) -> Option<usize> {
        self.search(parent, name).ok()
    }

    pub(crate) fn find_or_add(&mut self, parent: usize, name: &[u8]) -> usize {
        let (slot, tag) = match self.search(parent, name) {
            Ok(known) => return known,
            Err(free) => free,
        };
        let new = self.count();
        let (name, previous_sibling) =
            (self.append_text(name), std::mem::replace(&mut self.rows[parent].last_child, new));
        self.rows.push(TarNode { parent, name, previous_sibling, ..TarNode::default() });
        self.slots[slot] = (new as u64) << TAG_BITS | tag;
        if self.count() * 8 > self.slots.len() * 7 {
            self.rehash();
        }
        new
    }

    fn append_text(&mut self, bytes: &[u8]) -> TextRange {
        self.text.extend_from_slice(bytes);
        (self.text.len() - bytes.len(), self.text.len())
    }

    /// The child of this name, or else the slot and the tag that it would have.
    fn search(&self, parent: usize, name: &[u8]) -> Result<usize, (usize, u64)> {
        let hash = self.hasher.hash_one((parent, name));
        let (mut slot, tag) = (hash as usize % self.slots.len(), hash >> (64 - TAG_BITS));
        while let slot_value @ 1.. = self.slots[slot] {
            let node = (slot_value >> TAG_BITS) as usize;
            if slot_value % (1 << TAG_BITS) == tag
                && self.rows[node].parent == parent
                && self.name(node) == name
            {
                return Ok(node);
            }
            slot = (slot + 1) % self.slots.len();
        }
        Err((slot, tag))
    }

    fn rehash(&mut self) {
        self.slots = vec![0; self.count() * 2];
        for at in 1..self.count() {
            if let Err((slot, tag)) = self.search(self.rows[at].parent, self.name(at)) {
                self.slots[slot] = (at as u64) << TAG_BITS | tag;
            }
        }
    }
}
