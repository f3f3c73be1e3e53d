//! Finds out which files other processes are using, from `/proc`.

use std::fs::{self, DirEntry};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use crate::sys::process;

/// A file's device and inode. Paths cannot be compared, because they differ inside containers.
pub type DeviceInode = (u64, u64);

pub struct OtherProcess {
    pub pid: u32,
    /// The kernel's name of the program, at most 15 characters.
    pub program: String,
}

/// The identity of the file at `path`, following links.
pub fn identity(path: impl AsRef<Path>) -> Option<DeviceInode> {
    fs::metadata(path).ok().map(|stat| (stat.dev(), stat.ino()))
}

/// All other processes.
pub fn other_processes() -> Vec<OtherProcess> {
    let own_pid = process::id();
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let program = |process| fs::read_to_string(format!("/proc/{process}/comm")).unwrap_or_default();
    let to_process = |process| OtherProcess { pid: process, program: program(process).trim().to_owned() };
    pids.filter(|process| *process != own_pid).map(to_process).collect()
}

impl OtherProcess {
    /// The process's working directory, if we have permission to read it.
    pub fn working_directory(&self) -> Option<DeviceInode> {
        identity(format!("/proc/{}/cwd", self.pid))
    }

    /// The entries of the process's `/proc/PID/fd`, if we have permission to read them.
    pub fn descriptors(&self) -> impl Iterator<Item = DirEntry> {
        fs::read_dir(format!("/proc/{}/fd", self.pid)).into_iter().flatten().flatten()
    }

    /// Regular files that the process has open for writing, except its standard streams. This takes system calls
    /// for each of its descriptors.
    pub fn writable_files(&self) -> Vec<DeviceInode> {
        let is_non_standard_fd = |name: &str| name.parse::<u32>().is_ok_and(|number| number > 2);
        let descriptors =
            self.descriptors().filter(|entry| entry.file_name().to_str().is_some_and(is_non_standard_fd));
        // The link's own mode shows how the file was opened.
        let writable =
            descriptors.filter(|entry| entry.metadata().is_ok_and(|link| link.mode() & 0o200 != 0));
        let files =
            writable.filter_map(|entry| fs::metadata(entry.path()).ok()).filter(|stat| stat.is_file());
        files.map(|stat| (stat.dev(), stat.ino())).collect()
    }
}

/// The systemd service that the process belongs to, according to its control group.
pub fn systemd_service(pid: u32) -> Option<String> {
    let groups = fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
    let unit = groups.lines().find_map(|line| line.split_once(":/system.slice/"))?.1;
    // Instances of a template have a slice of their own.
    unit.split('/')
        .find(|part| !part.ends_with(".slice"))
        .filter(|unit| unit.ends_with(".service"))
        .map(str::to_owned)
}

/// Where a database server keeps data outside of its working directory: PostgreSQL's tablespaces and logs,
/// and tables of MariaDB or MySQL that have a directory of their own.
pub fn external_data_dirs(pid: u32) -> Vec<DeviceInode> {
    let proc_dir = PathBuf::from(format!("/proc/{pid}"));
    // The process may be in a container, so its paths begin at its own root.
    let in_process_root = |path: &Path| match path.strip_prefix("/") {
        Ok(below) => proc_dir.join("root").join(below),
        Err(_) => path.to_owned(),
    };
    let list = |path: &Path| fs::read_dir(path).into_iter().flatten().flatten();
    let link_target = |entry: &DirEntry| {
        let path = entry.path();
        let target = fs::read_link(&path).ok()?;
        identity(if target.is_absolute() { in_process_root(&target) } else { path.with_file_name(target) })
    };
    let directory_of = |table: &Path| identity(in_process_root(table.parent()?));
    let mut data_dirs = Vec::new();
    for entry in list(&proc_dir.join("cwd")) {
        data_dirs.extend(link_target(&entry));
        for entry in list(&entry.path()).filter(|_| entry.file_type().is_ok_and(|kind| kind.is_dir())) {
            data_dirs.extend(link_target(&entry));
            // InnoDB's own kind of link: a text file with the table's path.
            if entry.path().extension().is_some_and(|end| end == "isl") {
                let table = fs::read_to_string(entry.path()).unwrap_or_default();
                data_dirs.extend(directory_of(Path::new(table.trim())));
            }
        }
    }
    let working_dir = fs::read_link(proc_dir.join("cwd")).unwrap_or_default();
    let open_paths = list(&proc_dir.join("fd")).filter_map(|entry| fs::read_link(entry.path()).ok());
    let tables = open_paths.filter(|path| path.extension().is_some_and(|end| end == "ibd"));
    let tables = tables.filter(|table| !table.starts_with(&working_dir));
    data_dirs.extend(tables.filter_map(|table| directory_of(&table)));
    data_dirs
}
