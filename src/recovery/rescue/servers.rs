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
pub(crate) fn data_directories(
    browse_context: &BrowseContext<'_>,
    snapshot: &Snapshot,
) -> Result<Vec<PathBuf>, BrowseError> {
    let mut data_dirs = Vec::new();
    for (base, depth) in DATA_DIR_ROOTS {
        let mut candidates = vec![PathBuf::from(base)];
        for _ in 0..depth {
            let children: Result<Vec<_>, _> =
                candidates.iter().map(|dir| list_entries(browse_context, snapshot, dir)).collect();
            let dirs = children?.into_iter().flatten().filter(|(_, kind)| *kind == EntryKind::Dir);
            candidates = dirs.map(|(path, _)| path).collect();
        }
        for dir in candidates {
            let entries = list_entries(browse_context, snapshot, &dir)?;
            if MARKER_FILES.iter().any(|mark| entries.iter().any(|(path, _)| path.ends_with(mark))) {
                data_dirs.push(dir);
            }
        }
    }
    Ok(data_dirs)
}

/// Whether `snapshot` has a server's data in `dir` that was copied while the server was stopped.
pub(crate) fn was_stopped(
    browse_context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    dir: &Path,
) -> Result<bool, BrowseError> {
    let entries = list_entries(browse_context, snapshot, dir)?;
    let has = |name: &[u8]| entries.iter().any(|(path, _)| path.ends_with(path_of(name)));
    Ok(ServerFamily::stored_in(has).is_some()
        && ServerFamily::running_in(|name| has(name).then_some(1)).is_none())
}

/// The path and kind of each entry in `dir`, or of `dir` itself if it is a file; empty if it does not exist.
pub(crate) fn list_entries(
    browse_context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    dir: &Path,
) -> Result<Vec<(PathBuf, EntryKind)>, BrowseError> {
    let list = || {
        let root = root_of(snapshot)?;
        let tree = match look_up(browse_context, &root, &SnapPath::parse(bytes_of(dir))?)? {
            Some(entry) if entry.kind != EntryKind::Dir => return Ok(vec![(dir.to_owned(), entry.kind)]),
            entry => entry.map_or(root, |entry| entry.chunks),
        };
        let entries = browse_context.read_tree(bytes_of(dir), &tree)?.into_iter();
        Ok::<_, BrowseError>(entries.map(|entry| (dir.join(path_of(entry.name)), entry.kind)).collect())
    };
    match list() {
        // Unreadable directories are reported when they are restored.
        Err(error) if error.is_localized_damage() => Ok(Vec::new()),
        Err(BrowseError::NotFound { .. } | BrowseError::NotDirectory { .. }) => Ok(Vec::new()),
        listed => listed,
    }
}
