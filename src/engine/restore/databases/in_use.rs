//! Finds databases in use among the files that a restore would replace or delete.
//!
//! A database server does not notice that its files were replaced. It keeps using the unlinked files, or
//! mixes old and new, and everything is lost when it stops. Replacing other open files, such as logs, does no
//! harm.
//!
//! Listing the open files of every process is slow on a busy host. So only servers are inspected, unless a SQLite
//! file is affected, and a restore into a new directory usually inspects no process at all.

use std::cell::OnceCell;
use std::collections::{BTreeMap, HashMap};
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use crate::repo::tree::sqlite::is_sqlite;
use crate::restore::databases::old_logs;
use crate::restore::error::DatabaseInUse;
use crate::restore::plan::RestorePlan;
use crate::sys::error::show_path;
use crate::sys::exact_path::{bytes_of, path_of};
use crate::sys::file::begins_with;
use crate::sys::open_files::{
    DeviceInode, OtherProcess, external_data_dirs, identity, other_processes, systemd_service,
};

/// Servers whose working directory contains their data, and nothing else.
const SERVERS: [&str; 4] = ["postgres", "postmaster", "mysqld", "mariadbd"];
/// Servers that write a few dump files to their working directory, which may hold unrelated files.
const DUMPING_SERVERS: [&str; 2] = ["redis-server", "valkey-server"];
const DUMP_SUFFIXES: [&str; 2] = [".rdb", ".aof"];
/// Files that identify the data directories of `SERVERS`.
const DATA_DIR_MARKERS: [&str; 4] = ["PG_VERSION", "ibdata1", "mysql.ibd", "aria_log_control"];
/// Name fragments of files that are safe to change while the server runs.
const HARMLESS_NAME_PARTS: [&str; 7] = [".log", ".err", ".conf", ".cnf", ".pem", ".crt", ".key"];
/// Magic bytes of a Redis dump, and of one of Valkey since version 9.
const REDIS_MAGICS: [&[u8]; 2] = [b"REDIS", b"VALKEY"];
/// Suffixes of a SQLite database's companion files.
const SQLITE_SUFFIXES: [&str; 3] = ["-wal", "-shm", "-journal"];

/// The databases in use in which `plan` would replace, delete or add files.
pub fn find_databases_in_use(plan: &RestorePlan) -> Vec<DatabaseInUse> {
    if is_clear_of_servers(plan) {
        return Vec::new();
    }
    let processes = other_processes();
    let mut search = InUseSearch::new(&plan.target, &processes);
    let deleted = plan.deletions.iter().map(|deletion| deletion.path(&plan.items));
    plan.overwritten().chain(deleted).for_each(|path| search.check_path(&path));
    for path in plan.added() {
        search.check_server_data(&path);
    }
    // A log used by a running program is not a leftover, even if its database file is unchanged.
    let mut old_log_conflicts = old_logs::find(plan);
    old_log_conflicts.iter().flat_map(|one| &one.paths).for_each(|path| search.check_path(bytes_of(path)));
    let describe = |(relative_path, holder): (Vec<u8>, &OtherProcess)| {
        let place = search.full_path(&relative_path);
        let display_path = show_path(place.as_os_str().as_bytes());
        let description = format!("{} (process {}) is using {display_path}", holder.program, holder.pid);
        let beside = SQLITE_SUFFIXES
            .iter()
            .filter(|_| !place.is_dir())
            .map(|end| path_of([&relative_path[..], end.as_bytes()].concat()));
        DatabaseInUse {
            paths: [path_of(&relative_path[..])].into_iter().chain(beside).collect(),
            relative_path: path_of(relative_path),
            description,
            hint: match systemd_service(holder.pid) {
                Some(unit) => format!("stop it with `systemctl stop {unit}`"),
                None => "stop that program".into(),
            },
        }
    };
    let found = search.in_use.iter().map(|(below, holder)| (below.clone(), *holder)).map(describe);
    let mut all: Vec<DatabaseInUse> = found.collect();
    old_log_conflicts.retain(|one| !all.iter().any(|used| used.relative_path == one.relative_path));
    all.extend(old_log_conflicts);
    all
}

/// Whether `plan` only fills a new directory that no server would take for a part of its data.
fn is_clear_of_servers(plan: &RestorePlan) -> bool {
    let Ok(target) = std::path::absolute(&plan.target) else { return false };
    let existing_ancestor = target.ancestors().find_map(|dir| dir.canonicalize().ok()).unwrap_or_default();
    let is_data_dir = |dir: &Path| {
        let is_tablespace = dir.file_name().is_some_and(|name| name.as_bytes().starts_with(b"PG_"));
        is_tablespace || DATA_DIR_MARKERS.iter().any(|name| dir.join(name).exists())
    };
    let is_dump = |path: Vec<u8>| DUMP_SUFFIXES.iter().any(|end| path.ends_with(end.as_bytes()));
    !target.exists()
        && !existing_ancestor.ancestors().chain([&*target]).any(is_data_dir)
        && !plan.added().any(is_dump)
}

/// Maps each file that one of `processes` has open to the first that does.
fn open_files<'a>(
    processes: impl DoubleEndedIterator<Item = &'a OtherProcess>,
) -> HashMap<DeviceInode, &'a OtherProcess> {
    processes
        .rev()
        .flat_map(|holder| holder.writable_files().into_iter().map(move |file| (file, holder)))
        .collect()
}

struct InUseSearch<'a> {
    target: &'a Path,
    processes: &'a [OtherProcess],
    /// The open files of `SERVERS`, and those of all processes.
    server_files: OnceCell<HashMap<DeviceInode, &'a OtherProcess>>,
    all_open_files: OnceCell<HashMap<DeviceInode, &'a OtherProcess>>,
    /// The servers' data directories.
    data_dirs: HashMap<DeviceInode, &'a OtherProcess>,
    /// Cached results of `server_of`, by directory.
    server_cache: HashMap<Vec<u8>, Option<(Vec<u8>, &'a OtherProcess)>>,
    in_use: BTreeMap<Vec<u8>, &'a OtherProcess>,
}

impl<'a> InUseSearch<'a> {
    fn new(target: &'a Path, processes: &'a [OtherProcess]) -> Self {
        let (mut data_dirs, root_id) = (HashMap::new(), identity("/"));
        for holder in processes
            .iter()
            .filter(|holder| is_one_of(&SERVERS, holder) || is_one_of(&DUMPING_SERVERS, holder))
        {
            // All processes of a server share one data directory, so handle it only once.
            if let Some(home) = holder
                .working_directory()
                .filter(|home| Some(*home) != root_id && !data_dirs.contains_key(home))
            {
                data_dirs.insert(home, holder);
                if is_one_of(&SERVERS, holder) {
                    data_dirs.extend(external_data_dirs(holder.pid).into_iter().map(|place| (place, holder)));
                }
            }
        }
        let (server_files, all_open_files, server_cache, in_use) = Default::default();
        Self { target, processes, server_files, all_open_files, data_dirs, server_cache, in_use }
    }

    fn full_path(&self, relative_path: &[u8]) -> PathBuf {
        self.target.join(OsStr::from_bytes(relative_path.strip_prefix(b"/").unwrap_or(relative_path)))
    }

    /// Checks a path that will be replaced or deleted, recursing into directories.
    fn check_path(&mut self, path: &[u8]) {
        let full_path = self.full_path(path);
        if full_path.symlink_metadata().is_ok_and(|stat| stat.is_dir()) {
            for entry in fs::read_dir(full_path).into_iter().flatten().flatten() {
                self.check_path(&[path, b"/", entry.file_name().as_bytes()].concat());
            }
            return;
        }
        if !self.check_server_data(path)
            && let Some((path, holder)) = self.open_database(path)
        {
            self.in_use.entry(path).or_insert(holder);
        }
    }

    /// Checks whether the file, which need not exist, is part of a server's data.
    fn check_server_data(&mut self, path: &[u8]) -> bool {
        if self.data_dirs.is_empty() {
            return false;
        }
        let (directory, name) = path.split_at(path.iter().rposition(|byte| *byte == b'/').unwrap_or(0));
        let used = match self.server_of(directory) {
            Some((home, server)) if is_one_of(&SERVERS, server) && is_data_file(name) => (home, server),
            Some((_, server))
                if is_one_of(&DUMPING_SERVERS, server)
                    && DUMP_SUFFIXES.iter().any(|end| name.ends_with(end.as_bytes())) =>
            {
                (path.to_vec(), server)
            }
            _ => return false,
        };
        self.in_use.entry(used.0).or_insert(used.1);
        true
    }

    /// The server data directory that is or contains `directory`, with its server.
    fn server_of(&mut self, directory: &[u8]) -> Option<(Vec<u8>, &'a OtherProcess)> {
        if let Some(known) = self.server_cache.get(directory) {
            return known.clone();
        }
        let server_at = |path: &Path| identity(path).and_then(|id| self.data_dirs.get(&id).copied());
        let found =
            match (server_at(&self.full_path(directory)), directory.iter().rposition(|byte| *byte == b'/')) {
                (Some(server), _) => Some((directory.to_vec(), server)),
                (None, Some(at)) => self.server_of(&directory[..at]),
                (None, None) => {
                    let target = fs::canonicalize(self.target).unwrap_or_default();
                    target.ancestors().find_map(server_at).map(|server| (Vec::new(), server))
                }
            };
        self.server_cache.insert(directory.to_vec(), found.clone());
        found
    }

    /// The open database that `path` belongs to: a SQLite file, or a server file outside its data directory.
    fn open_database(&self, path: &[u8]) -> Option<(Vec<u8>, &'a OtherProcess)> {
        let holder_of = |users: &HashMap<DeviceInode, &'a OtherProcess>, path: &[u8]| {
            if users.is_empty() { None } else { users.get(&identity(self.full_path(path))?).copied() }
        };
        let server_files = self
            .server_files
            .get_or_init(|| open_files(self.processes.iter().filter(|one| is_one_of(&SERVERS, one))));
        let server = holder_of(server_files, path).or_else(|| holder_of(&self.data_dirs, path));
        if let Some(server) = server.filter(|server| is_one_of(&SERVERS, server) && is_data_file(path)) {
            return Some((path.to_vec(), server));
        }
        let main_file =
            SQLITE_SUFFIXES.iter().find_map(|end| path.strip_suffix(end.as_bytes())).unwrap_or(path);
        if !is_sqlite(&self.full_path(main_file)) {
            return None;
        }
        let open = self.all_open_files.get_or_init(|| open_files(self.processes.iter()));
        Some((main_file.to_vec(), holder_of(open, path).or_else(|| holder_of(open, main_file))?))
    }
}

/// Whether the file is a SQLite database or a Redis dump.
pub fn is_database(file: &Path) -> bool {
    is_sqlite(file) || REDIS_MAGICS.iter().any(|magic| begins_with(file, magic))
}

fn is_one_of(programs: &[&str], holder: &OtherProcess) -> bool {
    programs.contains(&holder.program.as_str())
}

fn is_data_file(path: &[u8]) -> bool {
    let name = Path::new(OsStr::from_bytes(path)).file_name().unwrap_or_default().to_string_lossy();
    !HARMLESS_NAME_PARTS.iter().any(|part| name.contains(part))
}
