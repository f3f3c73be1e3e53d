//! The sizes of directories. Trees do not record them, so they are counted, and remembered for each tree.

use std::sync::Mutex;

use crate::base::lru::Lru;
use crate::browse::browse_context::BrowseContext;
use crate::browse::error::BrowseError;
use crate::browse::walk::{TreeVisitor, WalkControl, walk_below};
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::sys::parallel::lock;

/// Maximum cached sizes; each takes about 100 bytes.
const CACHED_SIZES_MAX: u64 = 100_000;

pub struct DirectorySizes(Mutex<Lru<[u8; 16], u64>>);

impl Default for DirectorySizes {
    fn default() -> Self {
        Self(Mutex::new(Lru::new(CACHED_SIZES_MAX)))
    }
}

impl DirectorySizes {
    /// The length of a file, or of all files below a directory if that was counted.
    pub fn cached_size(&self, entry: &TreeEntry) -> Option<u64> {
        if entry.kind == EntryKind::Dir {
            lock(&self.0).get(&entry.chunks.key(b""))
        } else {
            Some(entry.size)
        }
    }

    /// Counts `directory`. If that is interrupted, the directories below it that were finished stay known.
    pub fn compute(&self, context: &BrowseContext<'_>, directory: &TreeEntry) -> Result<(), BrowseError> {
        let mut visitor = SizeVisitor { sizes: self, size_stack: vec![0] };
        walk_below(context, &mut Vec::new(), &directory.chunks, Some(directory.clone()), &mut visitor)
    }
}

struct SizeVisitor<'a> {
    sizes: &'a DirectorySizes,
    /// The bytes so far of each directory on the way down.
    size_stack: Vec<u64>,
}

impl SizeVisitor<'_> {
    fn add(&mut self, bytes: u64) {
        if let Some(sum) = self.size_stack.last_mut() {
            *sum = sum.saturating_add(bytes);
        }
    }
}

impl TreeVisitor for SizeVisitor<'_> {
    fn visit_entry(&mut self, _path: &[u8], entry: &mut TreeEntry) -> Result<WalkControl, BrowseError> {
        let Some(bytes) = self.sizes.cached_size(entry) else {
            self.size_stack.push(0);
            return Ok(WalkControl::Descend);
        };
        self.add(bytes);
        Ok(WalkControl::Skip)
    }

    fn leave_dir(&mut self, _path: &[u8], directory: &TreeEntry) {
        let bytes = self.size_stack.pop().unwrap_or(0);
        lock(&self.sizes.0).insert(directory.chunks.key(b""), bytes, 1);
        self.add(bytes);
    }
}
