//! Detects that a file is unchanged since a backup read it, so that it need not be read again.
//!
//! Size and modification time prove nothing: reproducible builds can give every version the same values. Neither does a
//! change time before the backup, because another directory may have been moved into place. The proof is the inode
//! number and change time in a files cache, on a file system that tracks changes.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use crate::repo::tree::{TreeEntry, decode_entry};
use crate::sources::files_cache::{self, FilesCache, IgnoredMetadata, StatKey};
use crate::sys::dir::DirHandle;
use crate::sys::stat::Stat;

/// For each files cache, the byte range of one directory's remaining entries.
type CacheCursors = Vec<Range<usize>>;

/// Compares files with the files caches of all jobs on this machine.
pub(crate) struct UnchangedFiles {
    directory: PathBuf,
    /// Opened on the first query.
    caches: Option<Vec<FilesCache>>,
    /// The directory of the last query, and its ancestors that were queried before.
    dir_stack: Vec<(Vec<u8>, CacheCursors)>,
}

impl UnchangedFiles {
    /// `state_dir` is the repository's.
    pub(crate) fn new(state_dir: &Path) -> Self {
        Self { directory: files_cache::directory(state_dir), caches: None, dir_stack: Vec::new() }
    }

    /// Whether the file `stat` in `dir` is known to have the contents and extended attributes of `entry`, which is at
    /// `path` in a snapshot. Call it in walk order.
    pub(crate) fn matches(&mut self, path: &[u8], entry: &TreeEntry, dir: &DirHandle, stat: &Stat) -> bool {
        let key = StatKey::of(stat);
        let parent = &path[..path.iter().rposition(|byte| *byte == b'/').unwrap_or(0)];
        let records = self.records(parent).filter_map(|(cache, cursor)| cache.seek(cursor, &entry.name));
        let mut lines = records
            .filter(|known| known.key.matches(&key, IgnoredMetadata::default()))
            .map(|known| decode_entry(known.reusable_line, 1));
        let matches_entry = |saved: TreeEntry| {
            (saved.kind, saved.size, &saved.chunks, &saved.holes, &saved.xattrs)
                == (entry.kind, entry.size, &entry.chunks, &entry.holes, &entry.xattrs)
        };
        lines.any(|saved| saved.is_ok_and(matches_entry)) && dir.tracks_changes_of(stat)
    }

    /// Each files cache, with its remaining entries for the directory `path`, which is empty for `/`.
    fn records(&mut self, path: &[u8]) -> impl Iterator<Item = (&FilesCache, &mut Range<usize>)> {
        let caches = self.caches.get_or_insert_with(|| {
            let files = fs::read_dir(&self.directory).into_iter().flatten().flatten();
            let files = files.map(|file| file.path()).filter(|path| files_cache::is_cache_file(path));
            files.filter_map(|path| FilesCache::open(&path)).collect()
        });
        self.dir_stack.retain(|(open, _)| path.starts_with(open));
        if self.dir_stack.last().is_none_or(|(open, _)| open != path) {
            let dir_path = if path.is_empty() { b"/" } else { path };
            let cursors = caches.iter().map(|cache| cache.entries_of(dir_path)).collect();
            self.dir_stack.push((path.to_vec(), cursors));
        }
        caches.iter().zip(self.dir_stack.last_mut().into_iter().flat_map(|(_, cursors)| cursors))
    }
}
