//! Finds the paths of a snapshot that are not restored because the target's system keeps its own.
//!
//! Packages reinstall most of them, but not files that users added there, so the report lists them.

use std::path::{Path, PathBuf};

use engine::browse::browse_context::BrowseContext;
use engine::browse::error::BrowseError;
use engine::filter::EntryPatterns;
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::EntryKind;
use engine::sys::exact_path::bytes_of;

use crate::rescue::plan_file::system_excludes;
use crate::rescue::servers::list_entries;

/// Directories whose contents are made by the kernel, at boot, or by Lifeboat.
const NO_DATA_DIRS: [&str; 5] = ["/.lifeboat", "/dev", "/proc", "/run", "/sys"];

/// The files and directories in the sources of `snapshot` that are left out on an installed system.
pub(crate) fn unrestored_paths(
    browse_context: &BrowseContext<'_>,
    snapshot: &Snapshot,
) -> Result<Vec<PathBuf>, BrowseError> {
    let sources = snapshot.source_paths();
    let patterns = system_excludes(&sources);
    // The patterns are built in, so they are valid.
    let excludes = EntryPatterns::new(&patterns).unwrap_or_default();
    let mut unrestored = Vec::new();
    for pattern in patterns.iter().filter(|pattern| pattern.starts_with('/')) {
        let path = pattern.trim_end_matches("/*");
        if NO_DATA_DIRS.contains(&path) || !sources.iter().any(|source| Path::new(path).starts_with(source)) {
            continue;
        }
        let parent = Path::new(path).parent().unwrap_or(Path::new("/"));
        match list_entries(browse_context, snapshot, parent)?
            .into_iter()
            .find(|(other, _)| other == Path::new(path))
        {
            Some((path, EntryKind::File)) => unrestored.push(path),
            Some((path, EntryKind::Dir)) => {
                let entries = list_entries(browse_context, snapshot, &path)?.into_iter();
                let (kept, restored): (Vec<_>, Vec<_>) = entries
                    .partition(|(path, kind)| excludes.covers(bytes_of(path), 0, *kind == EntryKind::Dir));
                if !restored.is_empty() {
                    unrestored.extend(kept.into_iter().map(|(path, _)| path));
                } else if !kept.is_empty() {
                    unrestored.push(path);
                }
            }
            _ => {}
        }
    }
    Ok(unrestored)
}
