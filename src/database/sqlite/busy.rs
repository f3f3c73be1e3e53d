//! Finds the SQLite files that services are writing to, which a plain backup would catch in the middle of a change.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use engine::repo::tree::sqlite::is_sqlite;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::open_files::{identity, other_processes, systemd_service};

use crate::sqlite::uri;

/// A file that has not changed for this long is unlikely to change while it is read.
const IDLE_AFTER: Duration = Duration::from_secs(60);
const QUERY_TIMEOUT: Duration = Duration::from_secs(20);

/// The busy files that match `is_wanted`. Interactive programs, such as browsers, keep their files locked, and are
/// skipped.
pub fn files(is_wanted: impl Fn(&Path) -> bool) -> BTreeSet<PathBuf> {
    let mut files = BTreeSet::new();
    for holder in other_processes().iter().filter(|holder| systemd_service(holder.pid).is_some()) {
        let written = holder.writable_files();
        let paths = holder.descriptors().filter_map(|link| fs::read_link(link.path()).ok());
        files.extend(
            paths.filter(|path| is_wanted(path) && identity(path).is_some_and(|it| written.contains(&it))),
        );
    }
    files.retain(|path| is_busy(path));
    files
}

fn is_busy(path: &Path) -> bool {
    let is_recent = |suffix: &&str| {
        let mut file = path.as_os_str().to_owned();
        file.push(suffix);
        fs::metadata(file)
            .and_then(|found| found.modified())
            .is_ok_and(|time| time.elapsed().unwrap_or_default() < IDLE_AFTER)
    };
    ["", "-wal"].iter().any(is_recent) && is_sqlite(path)
}

/// Fails with the reason unless `sqlite3` can read the file while its service runs.
pub fn ensure_readable(path: &Path) -> Result<(), String> {
    let args = ["-cmd".into(), ".timeout 5000".into(), uri(path), "PRAGMA schema_version".into()];
    match Invocation::new("sqlite3", args)
        .without_secrets()
        .with_timeout(QUERY_TIMEOUT)
        .run(ChildInput::Nothing, None)
    {
        Ok(finished) if finished.is_success() => Ok(()),
        Ok(finished) => Err(format!("sqlite3 {}", finished.describe())),
        Err(_) => Err("install sqlite3, and run `lifeboat setup` again".into()),
    }
}
