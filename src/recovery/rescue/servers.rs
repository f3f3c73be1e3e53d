//! Finds the data directories of database servers in a snapshot.
//!
//! Even if there is no dump, these directories are not restored onto an installed system. The server's
//! package has already created an empty instance there, which may be running, and the files of two instances
//! must not be mixed.

use std::path::{Path, PathBuf};

use engine::browse::browse_context::{BrowseContext, root_of};
use engine::browse::error::BrowseError;
use engine::browse::path::SnapPath;
use engine::browse::walk::look_up;
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::EntryKind;
use engine::repo::tree::live_servers::ServerFamily;
use engine::sys::exact_path::{bytes_of, path_of};

/// Usual locations of data directories, as (base path, depth below it).
const DATA_DIR_ROOTS: [(&str, usize); 3] =
    [("/var/lib/postgresql", 2), ("/var/lib/pgsql", 1), ("/var/lib/mysql", 0)];
/// Marker files that identify a data directory.
const MARKER_FILES: [&str; 2] = ["PG_VERSION", "ibdata1"];

/// The data directories in `snapshot`.
pub(crate) fn directories(
    reading: &BrowseContext<'_>,
    snapshot: &Snapshot,
) -> Result<Vec<PathBuf>, BrowseError> {
    let mut found = Vec::new();
    for (place, levels) in DATA_DIR_ROOTS {
        let mut level = vec![PathBuf::from(place)];
        for _ in 0..levels {
            let inside: Result<Vec<_>, _> =
                level.iter().map(|dir| list_entries(reading, snapshot, dir)).collect();
            let dirs = inside?.into_iter().flatten().filter(|(_, kind)| *kind == EntryKind::Dir);
            level = dirs.map(|(path, _)| path).collect();
        }
        for dir in level {
            let entries = list_entries(reading, snapshot, &dir)?;
            if MARKER_FILES.iter().any(|mark| entries.iter().any(|(path, _)| path.ends_with(mark))) {
                found.push(dir);
            }
        }
    }
    Ok(found)
}

/// Whether `snapshot` has a server's data in `dir` that was copied while the server was stopped.
pub(crate) fn was_stopped(
    reading: &BrowseContext<'_>,
    snapshot: &Snapshot,
    dir: &Path,
) -> Result<bool, BrowseError> {
    let entries = list_entries(reading, snapshot, dir)?;
    let has = |name: &[u8]| entries.iter().any(|(path, _)| path.ends_with(path_of(name)));
    Ok(ServerFamily::stored_in(has).is_some()
        && ServerFamily::running_in(|name| has(name).then_some(1)).is_none())
}

/// The path and kind of each entry in `dir`, or of `dir` itself if it is a file; empty if it does not exist.
pub(crate) fn list_entries(
    reading: &BrowseContext<'_>,
    snapshot: &Snapshot,
    dir: &Path,
) -> Result<Vec<(PathBuf, EntryKind)>, BrowseError> {
    let list = || {
        let root = root_of(snapshot)?;
        let tree = match look_up(reading, &root, &SnapPath::parse(bytes_of(dir))?)? {
            Some(entry) if entry.kind != EntryKind::Dir => return Ok(vec![(dir.to_owned(), entry.kind)]),
            entry => entry.map_or(root, |entry| entry.chunks),
        };
        let entries = reading.tree(bytes_of(dir), &tree)?.into_iter();
        Ok::<_, BrowseError>(entries.map(|entry| (dir.join(path_of(entry.name)), entry.kind)).collect())
    };
    match list() {
        // Unreadable directories are reported when they are restored.
        Err(error) if error.is_partial() => Ok(Vec::new()),
        Err(BrowseError::NotFound { .. } | BrowseError::NotDirectory { .. }) => Ok(Vec::new()),
        listed => listed,
    }
}
