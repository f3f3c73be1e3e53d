//! Walks a snapshot that is being copied, and requests the contents that the target lacks.
//!
//! An already copied snapshot of the same job serves as the reference. Directories and files whose chunks
//! match the reference are already in the target, so they are not read.

use std::collections::HashSet;
use std::vec::IntoIter;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ChunkId, ChunkKind};
use crate::base::limits;
use crate::browse::browse_context::{BrowseContext, read_error};
use crate::browse::error::BrowseError;
use crate::browse::stream::ChunkFeeder;
use crate::remake::target::RemakeSession;
use crate::repo::read::{IndexedRepository, ReadError};
use crate::repo::tree::lookup::show;
use crate::repo::tree::{ChunkList, EntryKind, OmittedEntries, TreeEntry};

/// One step of the walk. The chunks of a file follow its `File` event.
pub(crate) enum CopyEvent {
    /// A directory begins; the root has no entry.
    Enter(Option<TreeEntry>, OmittedEntries),
    /// An entry that has no contents, or whose contents the target already has.
    Ready(TreeEntry),
    File(TreeEntry),
    /// A chunk of the current file that the target already has under the same id.
    KnownChunk(ChunkId, u32),
    /// The current file ends. Holds the reason if its chunks could not be listed.
    EndFile(Option<String>),
    /// An unreadable directory.
    Unreadable(TreeEntry),
    /// The current directory ends.
    Leave,
}

/// The trees of a snapshot and of its copy.
#[derive(Clone, Debug)]
pub(crate) struct CopyReference {
    pub source: ChunkList,
    pub copy: ChunkList,
}

pub(crate) struct CopyWalker<'w> {
    pub source_context: &'w BrowseContext<'w>,
    pub session: &'w RemakeSession<'w>,
    pub reuse: Reuse<'w>,
}

/// The parts of a snapshot that the new one can refer to without reading them.
#[derive(Clone, Copy)]
pub(crate) enum Reuse<'w> {
    /// The repositories use different chunk ids.
    Nothing,
    /// The chunks that the target has.
    Chunks,
    /// Within one repository: every readable chunk, and the trees with these keys.
    Intact(&'w HashSet<[u8; 16]>),
}

/// A directory being walked.
struct CopyFrame {
    entries: IntoIter<TreeEntry>,
    /// This directory's entries in the reference snapshot and in its copy.
    reference_entries: (Vec<TreeEntry>, Vec<TreeEntry>),
    path_len: usize,
}

impl CopyFrame {
    /// The chunks of the corresponding entry in the reference, and those in its copy.
    fn reference_for(&self, entry: &TreeEntry) -> Option<CopyReference> {
        let chunks = |entries: &[TreeEntry]| {
            let at = entries.binary_search_by(|one| one.name.cmp(&entry.name)).ok()?;
            Some(&entries[at]).filter(|one| one.kind == entry.kind).map(|one| one.chunks.clone())
        };
        Some(CopyReference {
            source: chunks(&self.reference_entries.0)?,
            copy: chunks(&self.reference_entries.1)?,
        })
    }
}

impl CopyWalker<'_> {
    /// Passes everything below `root` to `feeder`.
    pub(crate) fn run(
        &self,
        feeder: &mut ChunkFeeder<'_, CopyEvent>,
        root: &ChunkList,
        reference: Option<&CopyReference>,
    ) -> Result<(), BrowseError> {
        let mut path = Vec::new();
        let (frame, omitted) = self.open_dir(b"/", root, reference, 0)?;
        let mut frames = vec![frame];
        feeder.push_mark(CopyEvent::Enter(None, omitted));
        while let Some(frame) = frames.last_mut() {
            self.source_context.check_interrupt()?;
            path.truncate(frame.path_len);
            let Some(mut entry) = frame.entries.next() else {
                frames.pop();
                if !feeder.push_mark(CopyEvent::Leave) {
                    break;
                }
                continue;
            };
            path.push(b'/');
            path.extend_from_slice(&entry.name);
            let entry_reference = frame.reference_for(&entry);
            if let Some(entry_reference) =
                entry_reference.as_ref().filter(|known| known.source == entry.chunks)
            {
                entry.chunks = entry_reference.copy.clone();
                feeder.push_mark(CopyEvent::Ready(entry));
            } else if entry.kind == EntryKind::Dir && self.is_intact(&entry.chunks) {
                feeder.push_mark(CopyEvent::Ready(entry));
            } else if entry.kind == EntryKind::Dir {
                if frames.len() > limits::TREE_DEPTH_MAX {
                    return Err(BrowseError::TooDeep { path: show(&path) });
                }
                match self.open_dir(&path, &entry.chunks, entry_reference.as_ref(), path.len()) {
                    Ok((frame, left_out)) => {
                        frames.push(frame);
                        feeder.push_mark(CopyEvent::Enter(Some(entry), left_out));
                    }
                    Err(error) if error.is_localized_damage() => {
                        feeder.push_mark(CopyEvent::Unreadable(entry));
                    }
                    Err(error) => return Err(error),
                }
            } else if entry.chunks.ids.is_empty() {
                feeder.push_mark(CopyEvent::Ready(entry));
            } else {
                self.feed_file(feeder, entry, &path)?;
            }
        }
        Ok(())
    }

    fn is_intact(&self, tree: &ChunkList) -> bool {
        matches!(self.reuse, Reuse::Intact(trees) if trees.contains(&tree.key(b"")))
    }

    /// Reads the directory with the tree `list`.
    fn open_dir(
        &self,
        path: &[u8],
        list: &ChunkList,
        reference: Option<&CopyReference>,
        path_len: usize,
    ) -> Result<(CopyFrame, OmittedEntries), BrowseError> {
        let read = self.source_context.repository.read_directory(list);
        let (entries, omitted) = read.map_err(|source| read_error(path, source))?;
        let reference_entries = reference.and_then(|reference| {
            let source = self.source_context.repository.read_tree(&reference.source).ok()?;
            Some((source, self.session.indexed.read_tree(&reference.copy).ok()?))
        });
        // An unreadable reference only costs time: everything is read instead.
        Ok((
            CopyFrame {
                entries: entries.into_iter(),
                reference_entries: reference_entries.unwrap_or_default(),
                path_len,
            },
            omitted,
        ))
    }

    fn feed_file(
        &self,
        feeder: &mut ChunkFeeder<'_, CopyEvent>,
        entry: TreeEntry,
        path: &[u8],
    ) -> Result<(), BrowseError> {
        let list = entry.chunks.clone();
        feeder.push_mark(CopyEvent::File(entry));
        let result = self.source_context.for_each_id(path, &list, |id| {
            let known_len = match self.reuse {
                Reuse::Nothing => None,
                Reuse::Chunks => self.known_len(&id),
                Reuse::Intact(_) => readable_len(self.source_context.repository, &id)
                    .map_err(|error| read_error(path, error))?,
            };
            let is_sent = match known_len {
                Some(len) => feeder.push_mark(CopyEvent::KnownChunk(id, len)),
                None => feeder.push_chunk(id),
            };
            if is_sent { Ok(()) } else { Err(BrowseError::Interrupted) }
        });
        match result {
            Err(error) if !error.is_localized_damage() => return Err(error),
            listed => feeder.push_mark(CopyEvent::EndFile(listed.err().map(|error| error.to_string()))),
        };
        Ok(())
    }

    /// The length of chunk `id`, if the target has it or is about to.
    fn known_len(&self, id: &ChunkId) -> Option<u32> {
        if !self.session.uploader.has(id) {
            return None;
        }
        let source_len = self.source_context.repository.index().len_of(id);
        source_len.or_else(|| self.session.indexed.index().len_of(id))
    }
}

/// The length of a chunk of contents; `None` if it is lost.
pub(crate) fn readable_len(repository: &IndexedRepository, id: &ChunkId) -> Result<Option<u32>, ReadError> {
    let len = repository.locate(ChunkKind::Data, id).and_then(|location| {
        if repository.index().is_suspect(&location.pack) {
            repository.read_chunk(ChunkKind::Data, id)?;
        }
        Ok(location.len)
    });
    match len {
        Err(error) if error.kind() == ErrorKind::Damage => Ok(None),
        len => len.map(Some),
    }
}
