//! The processes of containers, and the files that they write to, from `/proc`.
//!
//! Docker and podman both put a container's id into the name of its control group.

use std::collections::{BTreeSet, HashSet};
use std::ffi::OsStr;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use engine::repo::tree::sqlite::is_sqlite;
use engine::sys::open_files::{OtherProcess, identity, other_processes, systemd_service};

use crate::container::record::ProjectRecord;
use crate::model::containers::Container;

const CGROUP_ROOT: &str = "/sys/fs/cgroup";

/// The id of the container that `process`, a directory of `/proc`, runs in; `None` for our own container.
pub fn container_id(process: &Path) -> Option<String> {
    let groups = fs::read_to_string(process.join("cgroup")).ok()?;
    let own_cgroups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let is_id = |word: &&str| word.len() == 64 && !own_cgroups.contains(word);
    groups.split(|letter: char| !letter.is_ascii_hexdigit()).rfind(is_id).map(str::to_owned)
}

/// The systemd service that runs `compose up` for the project in the foreground, if there is one.
pub fn supervisor(record: &ProjectRecord) -> Option<String> {
    let directory = record.directory.as_ref()?;
    let runs_project = |process: &OtherProcess| {
        let line = fs::read_to_string(format!("/proc/{}/cmdline", process.pid)).unwrap_or_default();
        let is_named =
            |word: &Path| word == directory || record.compose_files.iter().any(|file| file == word);
        line.contains("compose\0")
            && line.contains("\0up\0")
            && (process.working_directory().is_some_and(|own| Some(own) == identity(directory))
                || line.split(['\0', '=']).map(Path::new).any(is_named))
    };
    other_processes().into_iter().filter(runs_project).find_map(|holder| systemd_service(holder.pid))
}

/// Each process of `containers`, as its directory in `/proc`.
pub(crate) struct ContainerProcesses<'c>(Vec<(&'c Container, PathBuf)>);

impl<'c> ContainerProcesses<'c> {
    pub(crate) fn of(containers: &'c [Container]) -> Self {
        let all = fs::read_dir("/proc").into_iter().flatten().flatten().map(|entry| entry.path());
        let with_container = |process: PathBuf| {
            let id = container_id(&process)?;
            Some((containers.iter().find(|container| container.id == id)?, process))
        };
        Self(all.filter_map(with_container).collect())
    }

    /// The inodes of the files that are mapped for writing. Device numbers are omitted, because on btrfs and overlayfs
    /// they differ from those that `stat` reports.
    pub(crate) fn mapped_inodes(&self) -> HashSet<u64> {
        let mut inodes = HashSet::new();
        for (_, process) in &self.0 {
            let maps = fs::read(process.join("maps")).unwrap_or_default();
            inodes.extend(String::from_utf8_lossy(&maps).lines().filter_map(written_inode));
        }
        inodes
    }

    /// The mounts, as host paths, in which a database is open for writing. Downloads and logs do not count.
    pub(crate) fn database_mounts(&self) -> BTreeSet<PathBuf> {
        let mut written = BTreeSet::new();
        for (container, process) in &self.0 {
            let links = fs::read_dir(process.join("fd")).into_iter().flatten().flatten();
            // The link's own mode shows how the file was opened.
            let links = links.filter(|link| link.metadata().is_ok_and(|link| link.mode() & 0o200 != 0));
            for link in links {
                let file = fs::read_link(link.path()).ok();
                let mount = file.and_then(|file| container.mount_of(&file)?.path_outside.clone());
                written.extend(mount.filter(|_| is_database(process, &link.file_name())));
            }
        }
        written
    }

    /// The cgroup freezer file of `container`, if this process may write to it.
    pub(crate) fn freezer(&self, container: &Container) -> Option<PathBuf> {
        let (_, process) = self.0.iter().find(|(one, _)| one.id == container.id)?;
        let groups = fs::read_to_string(process.join("cgroup")).ok()?;
        let mut files = groups.lines().filter_map(|line| freezer_in(line, &container.id));
        files.find(|file| fs::File::options().write(true).open(file).is_ok())
    }
}

/// Whether file descriptor `fd` of `process` refers to a database file. Nearly all engines lock their files;
/// PostgreSQL does not, and SQLite only while it is busy.
fn is_database(process: &Path, fd: &OsStr) -> bool {
    let file = process.join("fd").join(fd);
    let fd_info = fs::read_to_string(process.join("fdinfo").join(fd)).unwrap_or_default();
    file.is_file()
        && (fd_info.contains("\nlock:") || process.join("cwd/PG_VERSION").exists() || is_sqlite(&file))
}

/// The inode in a line of `maps`, if that is a shared and writable mapping of a file.
fn written_inode(line: &str) -> Option<u64> {
    match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, "rw-s" | "rwxs", _, _, inode, ..] => inode.parse().ok().filter(|inode| *inode > 0),
        _ => None,
    }
}

/// The freezer of the container `id` according to a line of `cgroup`, of either version.
fn freezer_in(line: &str, id: &str) -> Option<PathBuf> {
    let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
    // The container may have created nested cgroups.
    let group = Path::new(group).ancestors().filter(|group| group.to_string_lossy().contains(id)).last()?;
    let group = group.strip_prefix("/").ok()?;
    match controllers {
        "" => Some(Path::new(CGROUP_ROOT).join(group).join("cgroup.freeze")),
        "freezer" => Some(Path::new(CGROUP_ROOT).join("freezer").join(group).join("freezer.state")),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_shared_writable_mappings_of_files_count() {
        let inode =
            |mode: &str, inode: &str| written_inode(&format!("7f00-7f08 {mode} 0000 fe:00 {inode}  /a b"));
        assert_eq!(inode("rw-s", "42"), Some(42));
        assert_eq!([inode("r--s", "42"), inode("rw-p", "42"), inode("rw-s", "0")], [None; 3]);
    }

    #[test]
    fn the_freezer_is_that_of_the_whole_container() {
        let file = |line: &str| freezer_in(line, "abc").map(|file| file.display().to_string());
        let second = "/sys/fs/cgroup/system.slice/docker-abc.scope/cgroup.freeze";
        assert_eq!(file("0::/system.slice/docker-abc.scope/init.scope").as_deref(), Some(second));
        assert_eq!(
            file("6:freezer:/docker/abc").as_deref(),
            Some("/sys/fs/cgroup/freezer/docker/abc/freezer.state")
        );
        assert_eq!([file("4:memory:/docker/abc"), file("0::/")], [None, None]);
    }
}
