//! Builds the trees of a copy from the results of the walk and the readers, in order.

use std::path::{Path, PathBuf};

use crate::backup::error::BackupError;
use crate::base::error_kind::ErrorKind;
use crate::base::monitor::{Monitor, MonitorEvent};
use crate::browse::error::BrowseError;
use crate::browse::stream::StreamItem;
use crate::remake::contents::{FileTransfer, UnusableFile};
use crate::remake::error::RemakeError;
use crate::remake::sink::ChunkSink;
use crate::remake::source::CopyEvent;
use crate::repo::read::{IndexedRepository, ReadError};
use crate::repo::snapshot::attachment;
use crate::repo::tree::lookup::show;
use crate::repo::tree::{
    ChunkList, LOST_DIRECTORY_PREFIX, OmittedEntries, TreeEntry, TreeError, encode_entry,
};

/// Maximum losses listed by name; the rest are only counted.
const LISTED_MAX: usize = 1000;

/// Data of the snapshot that the copy lacks.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct LostEntry {
    /// The path, for display.
    pub path: String,
    pub why: String,
}

/// The first `LISTED_MAX` losses and the total count.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct LostEntries {
    pub named: Vec<LostEntry>,
    pub count: u64,
    /// All losses in the attachments' directory.
    #[serde(skip)]
    attached: Vec<LostEntry>,
}

impl LostEntries {
    pub(super) fn add(&mut self, loss: LostEntry) {
        self.count += 1;
        if loss.path.split('/').nth(1) == Some(attachment::DIRECTORY) {
            self.attached.push(loss.clone());
        }
        if self.named.len() < LISTED_MAX {
            self.named.push(loss);
        }
    }

    /// The first loss at, below or above the attachment's directory `path`.
    pub(crate) fn of_attachment(&self, path: &str) -> Option<&LostEntry> {
        let path = PathBuf::from(show(path.as_bytes()));
        self.attached
            .iter()
            .find(|loss| path.starts_with(&loss.path) || Path::new(&loss.path).starts_with(&path))
    }
}

/// A directory that is being rebuilt.
struct RebuildFrame {
    entry: Option<TreeEntry>,
    omitted: OmittedEntries,
    lines: Vec<u8>,
    path_len: usize,
}

pub(super) struct TreeRebuilder<'b, 's> {
    source: &'b IndexedRepository,
    sink: &'b mut ChunkSink<'s>,
    monitor: &'b dyn Monitor,
    is_rechunked: bool,
    dirs: Vec<RebuildFrame>,
    path: Vec<u8>,
    file: Option<FileTransfer>,
    root: Option<ChunkList>,
    losses: LostEntries,
}

impl<'b, 's> TreeRebuilder<'b, 's> {
    pub(crate) fn new(
        source: &'b IndexedRepository,
        sink: &'b mut ChunkSink<'s>,
        monitor: &'b dyn Monitor,
        is_rechunked: bool,
    ) -> Self {
        let (dirs, path, file, root, losses) = Default::default();
        Self { source, sink, monitor, is_rechunked, dirs, path, file, root, losses }
    }

    /// The root's tree, and the losses; `None` if the walk did not reach its end.
    pub(crate) fn finish(self) -> Option<(ChunkList, LostEntries)> {
        Some((self.root?, self.losses))
    }

    pub(crate) fn apply(&mut self, output: StreamItem<CopyEvent>) -> Result<(), RemakeError> {
        match output {
            StreamItem::Mark(mark) => self.mark(mark)?,
            StreamItem::Chunk(chunk) => {
                self.monitor.event(MonitorEvent::Advance { files: 0, bytes: chunk.len() as u64 });
                if let Some(file) = &mut self.file {
                    file.push(chunk, self.sink);
                }
            }
            StreamItem::Lost(_, error) if error.kind() != ErrorKind::Damage => {
                return Err(BrowseError::Read { path: show(&self.path), source: error }.into());
            }
            StreamItem::Lost(len, error) => {
                let missing = match &*error {
                    ReadError::Missing { id } => self.source.index().len_of(id),
                    _ => None,
                };
                if let Some(file) = &mut self.file {
                    // An unknown length is taken as 0; `FileTransfer::finish` then reports the size mismatch.
                    file.push_lost(len.or(missing).unwrap_or(0));
                }
            }
        }
        Ok(())
    }

    fn mark(&mut self, mark: CopyEvent) -> Result<(), RemakeError> {
        match mark {
            CopyEvent::Enter(entry, left_out) => {
                let path_len = self.path.len();
                if let Some(entry) = &entry {
                    self.path.push(b'/');
                    self.path.extend_from_slice(&entry.name);
                }
                self.dirs.push(RebuildFrame { entry, omitted: left_out, lines: Vec::new(), path_len });
            }
            CopyEvent::Ready(entry) => self.add(&entry)?,
            CopyEvent::File(entry) => self.file = Some(FileTransfer::new(entry, self.is_rechunked)),
            CopyEvent::KnownChunk(id, len) => {
                if let Some(file) = &mut self.file {
                    file.push_known(id, len);
                }
            }
            CopyEvent::EndFile(unlisted) => self.end_file(unlisted)?,
            CopyEvent::Unreadable(mut entry) => {
                entry.chunks = self.store_tree(OmittedEntries::everything(), Vec::new())?;
                entry.fault = Some(LOST_DIRECTORY_PREFIX.into());
                self.record_loss(&entry.name, LOST_DIRECTORY_PREFIX.into());
                self.add(&entry)?;
            }
            CopyEvent::Leave => {
                let Some(dir) = self.dirs.pop() else { return Ok(()) };
                let chunks = self.store_tree(dir.omitted, dir.lines)?;
                self.path.truncate(dir.path_len);
                match dir.entry {
                    Some(entry) => self.add(&TreeEntry { chunks, ..entry })?,
                    None => self.root = Some(chunks),
                }
            }
        }
        Ok(())
    }

    fn end_file(&mut self, listing_error: Option<String>) -> Result<(), RemakeError> {
        let Some(file) = self.file.take() else { return Ok(()) };
        self.monitor.event(MonitorEvent::Advance { files: 1, bytes: 0 });
        let name = file.name().to_vec();
        let is_incomplete = file.is_incomplete();
        let finished = match listing_error {
            None => file.finish(self.sink),
            Some(why) => Err(UnusableFile(why)),
        };
        match finished {
            Ok(entry) => {
                if let Some(fault) = entry.fault.as_ref().filter(|_| is_incomplete) {
                    self.record_loss(&name, fault.clone());
                }
                self.add(&entry)
            }
            Err(UnusableFile(why)) => {
                self.record_loss(&name, why);
                if let Some(dir) = self.dirs.last_mut() {
                    dir.omitted.unreadable.push(name);
                    if let Some(entry) = &mut dir.entry {
                        entry.fault.get_or_insert_with(|| "some of its entries are lost".into());
                    }
                }
                Ok(())
            }
        }
    }

    /// Adds an entry to the current directory.
    fn add(&mut self, entry: &TreeEntry) -> Result<(), RemakeError> {
        let Some(dir) = self.dirs.last_mut() else { return Ok(()) };
        encode_entry(entry, &mut dir.lines).map_err(|error| self.encode_error(error))
    }

    /// Stores the tree of a directory.
    fn store_tree(&mut self, mut omitted: OmittedEntries, lines: Vec<u8>) -> Result<ChunkList, RemakeError> {
        let mut tree = Vec::new();
        omitted.encode(&mut tree).map_err(|error| self.encode_error(error))?;
        tree.extend_from_slice(&lines);
        Ok(self.sink.store_tree(tree))
    }

    fn encode_error(&self, source: TreeError) -> RemakeError {
        BackupError::Tree { path: show(&self.path), source }.into()
    }

    fn record_loss(&mut self, name: &[u8], reason: String) {
        let path = show(&[&self.path, &b"/"[..], name].concat());
        self.losses.add(LostEntry { path, why: reason });
    }
}

#[cfg(test)]
mod tests {
    use super::{LISTED_MAX, LostEntries, LostEntry};

    #[test]
    fn a_loss_at_above_or_below_an_attachment_is_found_after_any_number_of_others() {
        for (end, is_hit) in [("", true), ("/db/main", true), ("/db/main/dump", true), ("/db/main2", false)] {
            let mut losses = LostEntries::default();
            (0..LISTED_MAX).for_each(|_| losses.add(LostEntry { path: "/.a".into(), why: String::new() }));
            losses.add(LostEntry { path: format!("/.lifeboat{end}"), why: String::new() });
            assert_eq!(losses.of_attachment("/.lifeboat/db/main").is_some(), is_hit, "{end}");
        }
    }
}
