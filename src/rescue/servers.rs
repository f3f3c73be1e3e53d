//! Finds the data directories of database servers in a snapshot.
//!
//! Even if there is no dump, these directories are not restored onto an installed system. The server's
//! package has already created an empty instance there, which may be running, and the files of two instances
//! must not be mixed.

use crate::browse::error::BrowseError;
use crate::browse::ls;
use crate::browse::path::SnapPath;
use crate::browse::reading::Reading;
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::EntryKind;

/// Usual locations of data directories, as (base path, depth below it).
const PLACES: [(&str, usize); 3] = [("/var/lib/postgresql", 2), ("/var/lib/pgsql", 1), ("/var/lib/mysql", 0)];
/// Marker files that identify a data directory.
const MARKS: [&str; 2] = ["PG_VERSION", "ibdata1"];

/// The data directories in `snapshot`.
pub fn directories(reading: &Reading<'_>, snapshot: &Snapshot) -> Result<Vec<String>, BrowseError> {
    let mut found = Vec::new();
    for (place, levels) in PLACES {
        let mut level = vec![place.to_owned()];
        for _ in 0..levels {
            let inside: Result<Vec<_>, _> = level.iter().map(|dir| inside(reading, snapshot, dir)).collect();
            let dirs = inside?.into_iter().flatten().filter(|(_, kind)| *kind == EntryKind::Dir);
            level = dirs.map(|(path, _)| path).collect();
        }
        for dir in level {
            let entries = inside(reading, snapshot, &dir)?;
            if MARKS.iter().any(|mark| entries.iter().any(|(path, _)| *path == format!("{dir}/{mark}"))) {
                found.push(dir);
            }
        }
    }
    Ok(found)
}

/// The path and kind of each entry in `dir`; empty if `dir` does not exist.
pub fn inside(
    reading: &Reading<'_>,
    snapshot: &Snapshot,
    dir: &str,
) -> Result<Vec<(String, EntryKind)>, BrowseError> {
    let mut entries = Vec::new();
    let mut see = |row: crate::browse::row::Row| {
        entries.push((row.path, row.kind));
        Ok(())
    };
    match ls::list(reading, snapshot, &SnapPath::parse(dir.as_bytes())?, false, &mut see) {
        Ok(_) => Ok(entries),
        // Unreadable directories are reported when they are restored.
        Err(error) if error.is_partial() || matches!(error, BrowseError::NotFound { .. }) => Ok(entries),
        Err(BrowseError::NotDirectory { .. }) => Ok(entries),
        Err(error) => Err(error),
    }
}
