//! Builds the trees of a copy from the results of the walk and the readers, in order.

use std::path::{Path, PathBuf};

use crate::backup::error::BackupError;
use crate::base::error_kind::ErrorKind;
use crate::base::monitor::{Event, Monitor};
use crate::browse::error::BrowseError;
use crate::browse::stream::Output;
use crate::remake::contents::{Contents, Unusable};
use crate::remake::error::RemakeError;
use crate::remake::sink::Sink;
use crate::remake::source::Mark;
use crate::repo::read::{IndexedRepository, ReadError};
use crate::repo::snapshot::attachment;
use crate::repo::tree::lookup::show;
use crate::repo::tree::{ChunkList, Entry, LOST_DIRECTORY, LeftOut, TreeError, encode_entry};

/// Maximum losses listed by name; the rest are only counted.
const NAMED_MAX: usize = 1000;

/// Data of the snapshot that the copy lacks.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Loss {
    /// The path, for display.
    pub path: String,
    pub why: String,
}

/// The first `NAMED_MAX` losses and the total count.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Losses {
    pub named: Vec<Loss>,
    pub count: u64,
    /// All losses in the attachments' directory.
    #[serde(skip)]
    attached: Vec<Loss>,
}

impl Losses {
    pub(super) fn add(&mut self, loss: Loss) {
        self.count += 1;
        if loss.path.split('/').nth(1) == Some(attachment::DIRECTORY) {
            self.attached.push(loss.clone());
        }
        if self.named.len() < NAMED_MAX {
            self.named.push(loss);
        }
    }

    /// The first loss at, below or above the attachment's directory `path`.
    pub fn of_attachment(&self, path: &str) -> Option<&Loss> {
        let path = PathBuf::from(show(path.as_bytes()));
        self.attached
            .iter()
            .find(|loss| path.starts_with(&loss.path) || Path::new(&loss.path).starts_with(&path))
    }
}

/// A directory that is being rebuilt.
struct Dir {
    entry: Option<Entry>,
    left_out: LeftOut,
    lines: Vec<u8>,
    path_len: usize,
}

pub(super) struct Rebuild<'b, 's> {
    source: &'b IndexedRepository,
    sink: &'b mut Sink<'s>,
    monitor: &'b dyn Monitor,
    is_rechunked: bool,
    dirs: Vec<Dir>,
    path: Vec<u8>,
    file: Option<Contents>,
    root: Option<ChunkList>,
    losses: Losses,
}

impl<'b, 's> Rebuild<'b, 's> {
    pub fn new(
        source: &'b IndexedRepository,
        sink: &'b mut Sink<'s>,
        monitor: &'b dyn Monitor,
        is_rechunked: bool,
    ) -> Self {
        let (dirs, path, file, root, losses) = Default::default();
        Self { source, sink, monitor, is_rechunked, dirs, path, file, root, losses }
    }

    /// The root's tree, and the losses; `None` if the walk did not reach its end.
    pub fn finish(self) -> Option<(ChunkList, Losses)> {
        Some((self.root?, self.losses))
    }

    pub fn take(&mut self, output: Output<Mark>) -> Result<(), RemakeError> {
        match output {
            Output::Mark(mark) => self.mark(mark)?,
            Output::Chunk(chunk) => {
                self.monitor.event(Event::Advance { files: 0, bytes: chunk.len() as u64 });
                if let Some(file) = &mut self.file {
                    file.push(chunk, self.sink);
                }
            }
            Output::Lost(_, error) if error.kind() != ErrorKind::Damage => {
                return Err(BrowseError::Read { path: show(&self.path), source: error }.into());
            }
            Output::Lost(len, error) => {
                let missing = match &*error {
                    ReadError::Missing { id } => self.source.index().len_of(id),
                    _ => None,
                };
                if let Some(file) = &mut self.file {
                    // An unknown length is taken as 0; `Contents::finish` then reports the size mismatch.
                    file.lose(len.or(missing).unwrap_or(0));
                }
            }
        }
        Ok(())
    }

    fn mark(&mut self, mark: Mark) -> Result<(), RemakeError> {
        match mark {
            Mark::Enter(entry, left_out) => {
                let path_len = self.path.len();
                if let Some(entry) = &entry {
                    self.path.push(b'/');
                    self.path.extend_from_slice(&entry.name);
                }
                self.dirs.push(Dir { entry, left_out, lines: Vec::new(), path_len });
            }
            Mark::Ready(entry) => self.add(&entry)?,
            Mark::File(entry) => self.file = Some(Contents::new(entry, self.is_rechunked)),
            Mark::Known(id, len) => {
                if let Some(file) = &mut self.file {
                    file.push_known(id, len);
                }
            }
            Mark::EndFile(unlisted) => self.end_file(unlisted)?,
            Mark::Unreadable(mut entry) => {
                entry.chunks = self.store(LeftOut::everything(), Vec::new())?;
                entry.fault = Some(LOST_DIRECTORY.into());
                self.lose(&entry.name, LOST_DIRECTORY.into());
                self.add(&entry)?;
            }
            Mark::Leave => {
                let Some(dir) = self.dirs.pop() else { return Ok(()) };
                let chunks = self.store(dir.left_out, dir.lines)?;
                self.path.truncate(dir.path_len);
                match dir.entry {
                    Some(entry) => self.add(&Entry { chunks, ..entry })?,
                    None => self.root = Some(chunks),
                }
            }
        }
        Ok(())
    }

    fn end_file(&mut self, unlisted: Option<String>) -> Result<(), RemakeError> {
        let Some(file) = self.file.take() else { return Ok(()) };
        self.monitor.event(Event::Advance { files: 1, bytes: 0 });
        let name = file.name().to_vec();
        let has_lost = file.is_incomplete();
        let finished = match unlisted {
            None => file.finish(self.sink),
            Some(why) => Err(Unusable(why)),
        };
        match finished {
            Ok(entry) => {
                if let Some(fault) = entry.fault.as_ref().filter(|_| has_lost) {
                    self.lose(&name, fault.clone());
                }
                self.add(&entry)
            }
            Err(Unusable(why)) => {
                self.lose(&name, why);
                if let Some(dir) = self.dirs.last_mut() {
                    dir.left_out.unread.push(name);
                    if let Some(entry) = &mut dir.entry {
                        entry.fault.get_or_insert_with(|| "some of its entries are lost".into());
                    }
                }
                Ok(())
            }
        }
    }

    /// Adds an entry to the current directory.
    fn add(&mut self, entry: &Entry) -> Result<(), RemakeError> {
        let Some(dir) = self.dirs.last_mut() else { return Ok(()) };
        encode_entry(entry, &mut dir.lines).map_err(|error| self.unencodable(error))
    }

    /// Stores the tree of a directory.
    fn store(&mut self, mut left_out: LeftOut, lines: Vec<u8>) -> Result<ChunkList, RemakeError> {
        let mut tree = Vec::new();
        left_out.encode(&mut tree).map_err(|error| self.unencodable(error))?;
        tree.extend_from_slice(&lines);
        Ok(self.sink.tree(tree))
    }

    fn unencodable(&self, source: TreeError) -> RemakeError {
        BackupError::Tree { path: show(&self.path), source }.into()
    }

    fn lose(&mut self, name: &[u8], why: String) {
        let path = show(&[&self.path, &b"/"[..], name].concat());
        self.losses.add(Loss { path, why });
    }
}

#[cfg(test)]
mod tests {
    use super::{Loss, Losses, NAMED_MAX};

    #[test]
    fn a_loss_at_above_or_below_an_attachment_is_found_after_any_number_of_others() {
        for (end, is_hit) in [("", true), ("/db/main", true), ("/db/main/dump", true), ("/db/main2", false)] {
            let mut losses = Losses::default();
            (0..NAMED_MAX).for_each(|_| losses.add(Loss { path: "/.a".into(), why: String::new() }));
            losses.add(Loss { path: format!("/.lifeboat{end}"), why: String::new() });
            assert_eq!(losses.of_attachment("/.lifeboat/db/main").is_some(), is_hit, "{end}");
        }
    }
}
