//! Turns the entries of a walk into the members of an archive, each followed by its chunks.

use std::collections::HashMap;
use std::collections::hash_map::Entry as Slot;

use crate::browse::browse_context::BrowseContext;
use crate::browse::error::BrowseError;
use crate::browse::stream::ChunkFeeder;
use crate::browse::walk::WalkControl;
use crate::repo::tree::links::{FileIdentity, identity};
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};

pub(crate) struct ArchiveMember {
    /// Without a leading `/`.
    pub path: Vec<u8>,
    pub entry: TreeEntry,
    /// The earlier member that this one is a hard link to.
    pub hard_link_target: Option<Vec<u8>>,
}

pub(crate) struct MemberFeeder<'a, 'f> {
    context: &'a BrowseContext<'a>,
    feeder: &'a mut ChunkFeeder<'f, ArchiveMember>,
    has_hard_links: bool,
    /// The first path seen for each hard-linked file. Other files take no memory here.
    first_paths: HashMap<FileIdentity, Vec<u8>>,
}

impl<'a, 'f> MemberFeeder<'a, 'f> {
    /// If `has_hard_links` is false, the contents are repeated for each hard link.
    pub(crate) fn new(
        context: &'a BrowseContext<'a>,
        feeder: &'a mut ChunkFeeder<'f, ArchiveMember>,
        has_hard_links: bool,
    ) -> Self {
        Self { context, feeder, has_hard_links, first_paths: HashMap::new() }
    }

    pub(crate) fn feed(&mut self, path: &[u8], entry: &mut TreeEntry) -> Result<WalkControl, BrowseError> {
        let check_sent = |sent: bool| if sent { Ok(()) } else { Err(BrowseError::Interrupted) };
        let name = path.strip_prefix(b"/").unwrap_or(path).to_vec();
        let identity = identity(entry).filter(|_| self.has_hard_links);
        let link_to = identity.and_then(|identity| match self.first_paths.entry(identity) {
            Slot::Occupied(first) => Some(first.get().clone()),
            Slot::Vacant(free) => {
                free.insert(name.clone());
                None
            }
        });
        let chunks = match entry.kind {
            EntryKind::File if link_to.is_none() => std::mem::take(&mut entry.chunks),
            _ => ChunkList::default(),
        };
        let entry = TreeEntry { chunks: ChunkList::default(), ..entry.clone() };
        check_sent(self.feeder.push_mark(ArchiveMember { path: name, entry, hard_link_target: link_to }))?;
        self.context.for_each_id(path, &chunks, |id| check_sent(self.feeder.push_chunk(id)))?;
        Ok(WalkControl::Descend)
    }
}
