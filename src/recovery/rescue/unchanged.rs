//! Decides whether a database file left by an interrupted rescue has been modified since.
//!
//! Contents are compared instead of timestamps, because it is unknown when a killed rescue last wrote.

use std::fs::{self, File};
use std::io::{self, Read as _, Write};
use std::path::Path;

use engine::browse::browse_context::BrowseContext;
use engine::browse::cat::cat;
use engine::browse::path::SnapPath;
use engine::repo::snapshot::Snapshot;
use engine::sys::exact_path::bytes_of;

use crate::rescue::modified::{database_paths, target_path};

/// The snapshots that a rescue restores below `root`.
pub(crate) struct UnchangedCheck<'a> {
    pub browse_context: BrowseContext<'a>,
    pub snapshots: Vec<&'a Snapshot>,
    pub root: &'a Path,
}

impl UnchangedCheck<'_> {
    /// Whether the database `file` and its logs contain only data from the snapshots. False if unsure.
    pub(crate) fn is_unchanged(&self, file: &Path) -> bool {
        let paths = database_paths(file, self.root);
        paths.first().is_some_and(|database| paths.iter().all(|path| self.is_backed_up(path, database)))
    }

    fn is_backed_up(&self, path: &Path, database: &Path) -> bool {
        // SQLite's WAL index and Redis's AOF manifest hold no data.
        if path != database
            && ["-shm", ".manifest"].iter().any(|end| bytes_of(path).ends_with(end.as_bytes()))
        {
            return true;
        }
        let local_path = target_path(self.root, path);
        if let Ok(mut entries) = fs::read_dir(&local_path) {
            let child_path = |entry: fs::DirEntry| path.join(entry.file_name());
            return entries
                .all(|entry| entry.is_ok_and(|entry| self.is_backed_up(&child_path(entry), database)));
        }
        let has_copy = |snapshot: &&Snapshot| {
            let dumps = snapshot.attachments.iter();
            let dumps =
                dumps.filter(|dump| dump.details.get("path").is_some_and(|own| Path::new(own) == database));
            let dumps = dumps.filter_map(|dump| Some(Path::new(&dump.path).join(&dump.files.first()?.path)));
            dumps.chain([path.to_owned()]).any(|source| self.is_copy(&local_path, snapshot, &source))
        };
        matches!(fs::exists(&local_path), Ok(false)) || self.snapshots.iter().any(has_copy)
    }

    /// Whether the file `local_path` is a complete or partial copy of `source`.
    fn is_copy(&self, local_path: &Path, snapshot: &Snapshot, source: &Path) -> bool {
        let (Ok(file), Ok(source)) = (File::open(local_path), SnapPath::parse(bytes_of(source))) else {
            return false;
        };
        let mut comparison = ChunkMatcher { file, matches: true };
        // If the source is missing or damaged, part of the file stays unread and the check below fails.
        let _ = cat(&self.browse_context, snapshot, &source, &mut comparison);
        comparison.matches && matches!(comparison.file.read(&mut [0]), Ok(0))
    }
}

/// Compares chunks with a file. A restore writes chunks in any order, so a chunk that is still all zeros also
/// matches.
struct ChunkMatcher {
    file: File,
    matches: bool,
}

impl Write for ChunkMatcher {
    fn write(&mut self, chunk: &[u8]) -> io::Result<usize> {
        let mut file_chunk = Vec::with_capacity(chunk.len());
        self.matches &= (&self.file).take(chunk.len() as u64).read_to_end(&mut file_chunk).is_ok()
            && (chunk.starts_with(&file_chunk) || file_chunk.iter().all(|byte| *byte == 0));
        if self.matches { Ok(chunk.len()) } else { Err(io::ErrorKind::InvalidData.into()) }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
