//! Finds what a compose project keeps on this machine: its files, volumes and bind mounts.
//!
//! The containers are asked, not the compose file: they show what is really mounted, with variables filled in and
//! anonymous volumes included.

use std::fs;
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};

use crate::repo::tree::live_servers::Family;
use crate::system::container::{ContainerError, first};
use crate::system::model::containers::Container;

/// The label that Docker Compose and podman-compose both give their containers, and the stem of the others.
const PROJECT: &str = "com.docker.compose.project";
/// Mounts that give a container a view of the machine, and hold nothing of the project.
const MACHINE: [&str; 7] = ["/proc", "/sys", "/dev", "/run", "/var/run", "/etc/localtime", "/etc/timezone"];
/// Directories that hold far more than the project, if they are mounted whole.
const WHOLE: [&str; 4] = ["/", "/var/lib/docker", "/var/lib/docker/containers", "/var/lib/containers"];
/// How far below its mount a data directory is looked for: PostgreSQL's image has it in `18/docker`.
const DEPTH_MAX: usize = 2;

/// The containers of one project, running or not.
pub struct Project(Vec<Container>);

impl Project {
    /// The project with this name, or in this directory.
    pub fn find(name: &str) -> Result<Self, ContainerError> {
        let filter =
            if name.contains('/') { format!("label={PROJECT}") } else { format!("label={PROJECT}={name}") };
        let real = |path: &Path| fs::canonicalize(path).ok();
        let wanted = real(Path::new(name));
        let belongs = |container: &Container| {
            !name.contains('/')
                || own_files(container).iter().any(|own| wanted.is_some() && real(own) == wanted)
        };
        let found = first(&format!("the compose project {name}"), |runtime| {
            let Some(ids) = runtime.ask(&["ps", "--all", "--quiet", "--filter", &filter])? else {
                return Ok(None);
            };
            let ids: Vec<&str> = ids.split_whitespace().collect();
            let mut found =
                if ids.is_empty() { Vec::new() } else { runtime.inspect(&ids)?.unwrap_or_default() };
            found.retain(belongs);
            let none = || format!("{} has no container of it", runtime.program());
            if found.is_empty() { Err(none()) } else { Ok(Some(found)) }
        });
        found.map(|(_, containers)| Self(containers))
    }

    /// Everything to back up, sorted, without paths that lie below others.
    pub fn paths(&self) -> Vec<PathBuf> {
        let mounts = self
            .0
            .iter()
            .flat_map(|container| &container.mounts)
            .filter_map(|mount| mount.path_outside.clone());
        let mut paths: Vec<PathBuf> =
            self.0.iter().flat_map(own_files).chain(mounts.filter(|path| holds_data(path))).collect();
        paths.sort();
        paths.dedup_by(|later, earlier| later.starts_with(earlier));
        paths
    }

    /// The data directory of the server of `family` that runs in the container `name`.
    pub fn data_of(&self, name: &str, family: Family) -> Option<PathBuf> {
        let named = self.0.iter().filter(|container| container.name == name);
        let mounts = named.flat_map(|container| &container.mounts).filter(|mount| mount.is_writable);
        let mut level: Vec<PathBuf> =
            mounts.filter_map(|mount| mount.path_outside.clone()).filter(|path| holds_data(path)).collect();
        for _ in 0..=DEPTH_MAX {
            let runs = |dir: &&PathBuf| {
                let size_of = |name: &[u8]| Some(dir.join(str::from_utf8(name).ok()?).metadata().ok()?.len());
                Family::running_in(size_of) == Some(family)
            };
            let found: Vec<PathBuf> = level.iter().filter(runs).cloned().collect();
            // With several, it is not known which one is dumped.
            if !found.is_empty() {
                return found.first().filter(|_| found.len() == 1).cloned();
            }
            let entries = level.iter().flat_map(fs::read_dir).flatten().flatten();
            level = entries
                .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
                .map(|entry| entry.path())
                .collect();
        }
        None
    }
}

/// The directory of a container's project, its compose files and its file of variables.
fn own_files(container: &Container) -> Vec<PathBuf> {
    let label = |name: &str| container.labels.get(&format!("{PROJECT}.{name}"));
    let Some(dir) = label("working_dir").map(PathBuf::from).filter(|dir| dir.is_absolute()) else {
        return Vec::new();
    };
    let named =
        ["config_files", "environment_file"].into_iter().filter_map(label).flat_map(|list| list.split(','));
    // A file that was read from standard input, or from a temporary place, is named all the same.
    let files: Vec<PathBuf> = named.map(|file| dir.join(file)).filter(|file| file.is_file()).collect();
    files.into_iter().chain(holds_data(&dir).then_some(dir)).collect()
}

fn holds_data(path: &Path) -> bool {
    let is_special = |kind: fs::FileType| kind.is_socket() || kind.is_char_device() || kind.is_block_device();
    (path.starts_with("/dev/shm") || !MACHINE.iter().any(|place| path.starts_with(place)))
        && !WHOLE.iter().any(|place| path == Path::new(place))
        && !path.metadata().is_ok_and(|found| is_special(found.file_type()))
}
