//! Recognises a file as the very one that a backup has read, so that it need not be read again.
//!
//! Size and modification time prove nothing: builds give every version the same. Neither does a change time
//! before the backup, because another directory may have been moved into place. The proof is the inode number
//! and change time in a catalogue, on a file system that tracks changes.

use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};

use crate::repo::tree::{Entry, decode_entry};
use crate::sources::catalogue::{self, Catalogue, StatKey};
use crate::sys::dir::DirHandle;
use crate::sys::stat::Stat;

/// What the catalogues have for each name in one directory: the metadata, and the line of the tree.
type Records = HashMap<Vec<u8>, Vec<(StatKey, Vec<u8>)>>;

/// The last backup of each job on this machine.
pub struct Saved {
    directory: PathBuf,
    /// Opened at the first question.
    catalogues: Option<Vec<Catalogue>>,
    /// The directory of the last question, and those of its ancestors that were asked about.
    open: Vec<(Vec<u8>, Records)>,
}

impl Saved {
    /// `state_dir` is the repository's.
    pub fn new(state_dir: &Path) -> Self {
        Self { directory: catalogue::directory(state_dir), catalogues: None, open: Vec::new() }
    }

    /// Whether the file `stat` in `dir` is known to have the contents and extended attributes of `entry`,
    /// which is at `path` in a snapshot. Ask in the order of a walk.
    pub fn has(&mut self, path: &[u8], entry: &Entry, dir: &DirHandle, stat: &Stat) -> bool {
        let key = StatKey::of(stat);
        let parent = &path[..path.iter().rposition(|byte| *byte == b'/').unwrap_or(0)];
        let records = self.records(parent).get(&entry.name).into_iter().flatten();
        let mut lines = records.filter(|(known, _)| *known == key).map(|(_, line)| decode_entry(line, 1));
        let is_entry = |saved: Entry| {
            (saved.kind, saved.size, &saved.chunks, &saved.holes, &saved.xattrs)
                == (entry.kind, entry.size, &entry.chunks, &entry.holes, &entry.xattrs)
        };
        lines.any(|saved| saved.is_ok_and(is_entry)) && dir.tracks_changes_of(stat)
    }

    /// The records of the directory `path`, which is empty for `/`.
    fn records(&mut self, path: &[u8]) -> &Records {
        self.open.retain(|(open, _)| path.starts_with(open));
        if self.open.last().is_none_or(|(open, _)| open != path) {
            let catalogues = self.catalogues.get_or_insert_with(|| {
                let files = fs::read_dir(&self.directory).into_iter().flatten().flatten();
                let files = files.map(|file| file.path()).filter(|path| catalogue::is_one(path));
                files.filter_map(|path| Catalogue::open(&path)).collect()
            });
            let spelled = if path.is_empty() { b"/" } else { path };
            let mut records = Records::new();
            for directory in catalogues.iter().filter_map(|catalogue| catalogue.directory(spelled)) {
                for entry in directory.entries().filter(|entry| !entry.line.is_empty()) {
                    records.entry(entry.name.to_vec()).or_default().push((entry.key, entry.line.to_vec()));
                }
            }
            self.open.push((path.to_vec(), records));
        }
        &self.open[self.open.len() - 1].1
    }
}
