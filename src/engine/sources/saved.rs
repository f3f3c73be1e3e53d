//! Detects that a file is unchanged since a backup read it, so that it need not be read again.
//!
//! Size and modification time prove nothing: reproducible builds can give every version the same values. Neither does a
//! change time before the backup, because another directory may have been moved into place. The proof is the inode
//! number and change time in a files cache, on a file system that tracks changes.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use crate::repo::tree::{Entry, decode_entry};
use crate::sources::catalogue::{self, Catalogue, Leniency, StatKey};
use crate::sys::dir::DirHandle;
use crate::sys::stat::Stat;

/// For each files cache, the byte range of one directory's remaining entries.
type Rests = Vec<Range<usize>>;

/// Compares files with the files caches of all jobs on this machine.
pub struct Saved {
    directory: PathBuf,
    /// Opened on the first query.
    catalogues: Option<Vec<Catalogue>>,
    /// The directory of the last query, and its ancestors that were queried before.
    open: Vec<(Vec<u8>, Rests)>,
}

impl Saved {
    /// `state_dir` is the repository's.
    pub fn new(state_dir: &Path) -> Self {
        Self { directory: catalogue::directory(state_dir), catalogues: None, open: Vec::new() }
    }

    /// Whether the file `stat` in `dir` is known to have the contents and extended attributes of `entry`, which is at
    /// `path` in a snapshot. Call it in walk order.
    pub fn has(&mut self, path: &[u8], entry: &Entry, dir: &DirHandle, stat: &Stat) -> bool {
        let key = StatKey::of(stat);
        let parent = &path[..path.iter().rposition(|byte| *byte == b'/').unwrap_or(0)];
        let records = self.records(parent).filter_map(|(catalogue, rest)| catalogue.seek(rest, &entry.name));
        let mut lines = records
            .filter(|known| known.key.matches(&key, Leniency::default()))
            .map(|known| decode_entry(known.line, 1));
        let is_entry = |saved: Entry| {
            (saved.kind, saved.size, &saved.chunks, &saved.holes, &saved.xattrs)
                == (entry.kind, entry.size, &entry.chunks, &entry.holes, &entry.xattrs)
        };
        lines.any(|saved| saved.is_ok_and(is_entry)) && dir.tracks_changes_of(stat)
    }

    /// Each files cache, with its remaining entries for the directory `path`, which is empty for `/`.
    fn records(&mut self, path: &[u8]) -> impl Iterator<Item = (&Catalogue, &mut Range<usize>)> {
        let catalogues = self.catalogues.get_or_insert_with(|| {
            let files = fs::read_dir(&self.directory).into_iter().flatten().flatten();
            let files = files.map(|file| file.path()).filter(|path| catalogue::is_one(path));
            files.filter_map(|path| Catalogue::open(&path)).collect()
        });
        self.open.retain(|(open, _)| path.starts_with(open));
        if self.open.last().is_none_or(|(open, _)| open != path) {
            let spelled = if path.is_empty() { b"/" } else { path };
            let rests = catalogues.iter().map(|catalogue| catalogue.entries_of(spelled)).collect();
            self.open.push((path.to_vec(), rests));
        }
        catalogues.iter().zip(self.open.last_mut().into_iter().flat_map(|(_, rests)| rests))
    }
}
