//! What a snapshot records of a project, in `/.lifeboat/project`: its containers and volumes. A project is a compose
//! project, or one container from `docker run`.
//!
//! The files of a volume are saved under the path that they had. The record maps them to their volume, so that a rescue
//! can put them wherever the new runtime keeps that volume.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::container::ContainerRuntime;
use crate::container::inspected::{Endpoint, Inspected};
use crate::container::network::SavedNetwork;
use crate::model::containers::{Container, ContainerMount, ContainerNetwork, ContainerVolume};

pub const KIND: &str = "project";
pub const DIRECTORY: &str = "/.lifeboat/project";
pub const FILE_NAME: &str = "project.json";
/// The output of `compose config`.
pub const RESOLVED_NAME: &str = "compose.yml";
/// The attachment detail key for a note about volumes that cannot be restored from files alone.
pub const CAVEAT_KEY: &str = "volumes";
/// The attachment detail key for the unhealthy services, one per line, as in `web kept restarting`.
pub const FAULTS_KEY: &str = "faults";
/// The attachment detail key for the services' images: one line per service, with its name and image id.
pub const IMAGES_KEY: &str = "images";
/// The attachment detail key for the names of the project's networks, one per line.
pub const NETWORKS_KEY: &str = "networks";
/// The label that Docker Compose and podman-compose both give their containers, and the prefix of their other labels.
pub const PROJECT_LABEL: &str = "com.docker.compose.project";
/// What precedes a container's name in the name of its record. No compose project has such a name, so earlier releases
/// cannot mistake one for it.
pub(crate) const STANDALONE_PREFIX: &str = "container ";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProjectRecord {
    pub name: String,
    pub runtime: ContainerRuntime,
    /// `None` if the project was started from another machine or from a container, as by Portainer.
    pub directory: Option<PathBuf>,
    pub compose_files: Vec<PathBuf>,
    pub environment_files: Vec<PathBuf>,
    /// The other files that its compose files refer to, such as `.env`.
    #[serde(default)]
    pub named_files: BTreeSet<PathBuf>,
    /// The variables of services whose values may have come from the shell that ran compose.
    #[serde(default)]
    pub open_variables: BTreeSet<String>,
    /// All paths of the project that were selected for the backup.
    pub paths: Vec<PathBuf>,
    pub containers: Vec<Container>,
    pub volumes: Vec<SavedVolume>,
    /// Running containers whose services are no longer in the compose files. Not included in `containers`.
    #[serde(default)]
    pub orphans: Vec<String>,
    /// External networks: those that the project's containers use, but compose did not create for it.
    #[serde(default)]
    pub networks: Vec<ContainerNetwork>,
    /// Data directories of servers that are dumped whole, each with its container. Only a paused project saves them.
    pub dumped: Vec<(String, RootDirectory)>,
    /// The installed compose command, such as `docker compose`; empty if there was none.
    #[serde(default)]
    pub compose_program: Vec<String>,
    /// Empty in records of earlier releases, which only stored each container's `image_id`.
    #[serde(default)]
    pub images: Vec<SavedImage>,
    /// Mounted directories that the job excludes.
    #[serde(default)]
    pub left_out: Vec<RootDirectory>,
    /// The real paths of bind mounts that are reached through a symlink.
    #[serde(default)]
    pub real_paths: BTreeMap<PathBuf, PathBuf>,
    /// The mounts in which a container had a database open for writing, or a stopped server had its data.
    #[serde(default)]
    pub in_use: BTreeSet<PathBuf>,
    /// The whole `inspect` of each container, by its name.
    #[serde(default)]
    pub inspected: BTreeMap<String, Inspected>,
    /// The names of the containers whose namespaces, volumes or links these use, by the name or id that they use.
    #[serde(default)]
    pub peers: BTreeMap<String, String>,
    /// The networks that the containers use, external or not.
    #[serde(default)]
    pub all_networks: Vec<SavedNetwork>,
    /// True if the owners of the files are those inside the user namespace of a rootless runtime.
    #[serde(default)]
    pub has_namespace_ids: bool,
}

/// An image that containers of the project run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedImage {
    pub id: String,
    /// The image name that the first of those containers uses.
    pub name: String,
    /// The digest references that pull exactly this image.
    pub digests: Vec<String>,
    /// Its archive, below the attachment's directory, if no registry has it.
    pub file: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedVolume {
    pub volume: ContainerVolume,
    /// The volume's root directory; `None` if it has no files, or they were inaccessible.
    pub top: Option<RootDirectory>,
}

/// A directory with its owner and mode, which a runtime would not preserve when it recreates it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RootDirectory {
    pub path: PathBuf,
    pub uid: u32,
    pub gid: u32,
    pub mode: u32,
}

impl RootDirectory {
    /// Uses defaults if `stat` fails; the backup reports that error, as for any source.
    pub fn of(path: &Path) -> Self {
        let ownership = path.metadata().map(|found| (found.uid(), found.gid(), found.mode() & 0o7777));
        let (uid, gid, mode) = ownership.unwrap_or((0, 0, 0o755));
        Self { path: path.to_owned(), uid, gid, mode }
    }

    /// The arguments that call `function` of a script with `path`, the owner and the mode.
    pub fn script_call(&self, function: &str, path: &Path) -> Vec<String> {
        let (owner, mode) = (format!("{}:{}", self.uid, self.gid), format!("{:o}", self.mode));
        vec![function.to_owned(), path.display().to_string(), owner, mode]
    }
}

/// Where a volume keeps its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VolumeBacking<'a> {
    /// In the runtime's own directory.
    Runtime,
    /// In this directory of the machine.
    Directory(&'a str),
    Memory,
    /// On a share, on a device or with a plugin. It is mounted only while a container uses it.
    External,
}

impl ContainerVolume {
    pub fn backing(&self) -> VolumeBacking<'_> {
        let option = |name: &str| self.options.get(name).map(String::as_str);
        let is_bind =
            option("o").is_some_and(|all| all.split(',').any(|one| one == "bind" || one == "rbind"));
        match (self.driver.as_str(), option("type"), option("device")) {
            ("local", Some("tmpfs"), _) => VolumeBacking::Memory,
            ("local", _, Some(directory)) if is_bind => VolumeBacking::Directory(directory),
            ("local", _, None) => VolumeBacking::Runtime,
            _ => VolumeBacking::External,
        }
    }

    /// Whether the runtime generated its name, so that a new container gets another volume.
    pub fn is_anonymous(&self) -> bool {
        self.name.len() == 64 && self.name.bytes().all(|byte| byte.is_ascii_hexdigit())
    }
}

impl Container {
    /// Its service in a compose project.
    pub fn service(&self) -> &str {
        self.labels.get("com.docker.compose.service").unwrap_or(&self.name)
    }
}

impl ProjectRecord {
    /// The name of its container, if it is one from `docker run`.
    pub fn standalone_name(&self) -> Option<&str> {
        self.name.strip_prefix(STANDALONE_PREFIX)
    }

    /// `project shop`, or `container notes`.
    pub fn title(&self) -> String {
        if self.standalone_name().is_some() { self.name.clone() } else { format!("project {}", self.name) }
    }

    /// Whether the value `name` of a job's `compose` means this project.
    pub fn is_named(&self, name: &str) -> bool {
        let given = Path::new(name).canonicalize().ok().filter(|_| name.contains('/'));
        let mut paths = self.directory.iter().chain(&self.compose_files);
        name == self.name || given.is_some() && paths.any(|own| own.canonicalize().ok() == given)
    }

    /// Whether `container`, of any machine, belongs to the project.
    pub fn has(&self, container: &Container) -> bool {
        match self.standalone_name() {
            Some(name) => container.name == name,
            None => container.labels.get(PROJECT_LABEL) == Some(&self.name),
        }
    }

    /// The project's containers that `runtime` has now.
    pub fn present_containers(&self, runtime: ContainerRuntime) -> Result<Vec<Container>, String> {
        let filter = match self.standalone_name() {
            Some(name) => format!("name={name}"),
            None => format!("label={PROJECT_LABEL}={}", self.name),
        };
        let mut containers = runtime.containers(&["--filter", &filter])?.unwrap_or_default();
        containers.retain(|one| self.has(one));
        Ok(containers)
    }

    /// Whether Docker can create the containers from their recorded settings, and compose on their machine could not.
    pub fn needs_recreation(&self) -> bool {
        self.runtime == ContainerRuntime::Docker
            && (self.compose_files.is_empty() || self.compose_program.is_empty())
            && self.containers.iter().all(|one| self.inspected.contains_key(&one.name))
    }

    pub fn endpoints_of(&self, container: &Container) -> Vec<Endpoint> {
        self.inspected.get(&container.name).map(Inspected::endpoints).unwrap_or_default()
    }

    /// The network `name`, as far as it is recorded.
    pub fn saved_network(&self, name: &str) -> Option<SavedNetwork> {
        let external = || self.networks.iter().find(|network| network.name == name).cloned();
        let whole = self.all_networks.iter().find(|saved| saved.network.name == name).cloned();
        whole.or_else(|| Some(SavedNetwork { network: external()?, ..SavedNetwork::default() }))
    }

    /// The containers that must be up before `container`, each with its condition in the words of `depends_on`.
    pub fn dependencies_of<'a>(&'a self, container: &'a Container) -> Vec<(&'a Container, &'a str)> {
        let label = container.labels.get("com.docker.compose.depends_on").map_or("", String::as_str);
        let references =
            self.inspected.get(&container.name).map(Inspected::peer_references).unwrap_or_default();
        let condition = |other: &Container| {
            let mut entries = label.split(',').map(|entry| entry.split(':'));
            let listed = entries.find_map(|mut parts| {
                (parts.next() == Some(other.service())).then(|| parts.next().unwrap_or("service_started"))
            });
            let is_peer = references.iter().any(|one| self.peers.get(one) == Some(&other.name));
            listed.or(is_peer.then_some("service_started"))
        };
        self.containers.iter().filter_map(|other| Some((other, condition(other)?))).collect()
    }

    /// The containers, each after those that it depends on.
    pub fn in_start_order(&self) -> Vec<&Container> {
        dependencies_first(self.containers.iter().collect(), |one, other| {
            self.dependencies_of(one).iter().any(|(needed, _)| needed.name == other.name)
        })
    }

    /// The first container that mounts `volume`, and the mount point.
    pub fn mounted_by(&self, volume: &ContainerVolume) -> Option<(&Container, &str)> {
        self.containers.iter().find_map(|container| {
            let mount = container
                .mounts
                .iter()
                .find(|mount| mount.kind == "volume" && mount.source == volume.name)?;
            Some((container, mount.target.as_str()))
        })
    }

    /// A volume's display name.
    pub fn volume_title(&self, volume: &ContainerVolume) -> String {
        match self.mounted_by(volume).filter(|_| volume.is_anonymous()) {
            Some((container, target)) => {
                format!("the anonymous volume at {target} of {}", container.service())
            }
            None => format!("the volume {}", volume.name),
        }
    }

    /// The real host path of the files of `mount`; `None` if the mount has no files on the host.
    pub fn path_of(&self, mount: &ContainerMount) -> Option<PathBuf> {
        let path = match mount.kind.as_str() {
            "volume" => {
                &self.volumes.iter().find(|saved| saved.volume.name == mount.source)?.top.as_ref()?.path
            }
            "bind" => Path::new(&mount.source),
            _ => return None,
        };
        Some(self.real_path(path))
    }

    /// The real path of `path` at the time of the backup, with symlinks resolved.
    pub fn real_path(&self, path: &Path) -> PathBuf {
        self.real_paths.get(path).map_or(path, PathBuf::as_path).to_owned()
    }

    /// The paths that the project's containers mount, read-only or writable.
    pub fn mounted_paths(&self) -> impl Iterator<Item = PathBuf> {
        self.containers.iter().flat_map(|one| &one.mounts).filter_map(|mount| self.path_of(mount))
    }

    /// The files that compose reads.
    pub fn files(&self) -> impl Iterator<Item = PathBuf> {
        let paths = self.compose_files.iter().chain(&self.environment_files).chain(&self.named_files);
        paths.cloned().chain(self.directory.iter().map(|directory| directory.join(".env")))
    }

    /// Whether `path` is saved only because it is inside one of the project's folders, as another project's data may.
    pub fn saves_incidentally(&self, path: &Path) -> bool {
        self.saves(path) && !self.mounted_paths().chain(self.files()).any(|own| own.starts_with(path))
    }

    /// Whether `path` is a user or system directory, even if the project keeps files in it: a home directory, /etc, or
    /// a top-level directory such as /srv that contains the project.
    pub fn is_shared_directory(&self, path: &Path) -> bool {
        let has_project =
            self.directory.as_ref().is_some_and(|directory| self.real_path(directory).starts_with(path));
        ["/root", "/home", "/etc"].iter().any(|known| path == Path::new(known))
            || path
                .parent()
                .is_some_and(|above| ["/home", "/var/home"].iter().any(|known| above == Path::new(known)))
            || has_project && path.components().count() <= 2
    }

    /// Whether the job is meant to save `path`.
    pub fn saves(&self, path: &Path) -> bool {
        let is_below = |saved_path: &PathBuf| {
            path.starts_with(saved_path)
                || self.real_paths.get(saved_path).is_some_and(|own| path.starts_with(own))
        };
        self.paths.iter().any(is_below) && !self.left_out.iter().any(|top| path.starts_with(&top.path))
    }

    /// The saved paths that `container` may write to.
    pub fn writable_by<'a>(&'a self, container: &'a Container) -> impl Iterator<Item = PathBuf> + 'a {
        let mounts = container.mounts.iter().filter(|mount| mount.is_writable);
        mounts.filter_map(|mount| self.path_of(mount)).filter(|path| self.saves(path))
    }

    /// The saved paths that any container may write to, excluding paths nested in others.
    pub fn writable_paths(&self) -> Vec<PathBuf> {
        outermost(self.containers.iter().flat_map(|container| self.writable_by(container)))
    }

    /// The writable paths that may hold the project's own data: its volumes, its directory, and wherever it had a
    /// database open for writing. Others may be shared with people and programs, like a media library.
    pub fn data_paths(&self) -> Vec<PathBuf> {
        let real = |path: &PathBuf| self.real_path(path);
        let volumes = self.volumes.iter().filter(|saved| saved.volume.backing() == VolumeBacking::Runtime);
        let mut project_paths: Vec<PathBuf> =
            volumes.filter_map(|saved| Some(saved.top.as_ref()?.path.clone())).collect();
        project_paths.extend(self.in_use.iter().chain(&self.directory).map(real));
        let is_within =
            |source: &&PathBuf| self.directory.as_ref().is_some_and(|top| source.starts_with(top));
        project_paths.extend(self.real_paths.keys().filter(is_within).map(real));
        let written = self.containers.iter().flat_map(|container| self.writable_by(container));
        outermost(written.filter(|path| {
            !self.is_shared_directory(path) && project_paths.iter().any(|own| path.starts_with(own))
        }))
    }

    /// The working directory and command line with which the compose `program` finds the project as it was started.
    pub fn compose_call(&self, program: &[String]) -> Option<(&Path, Vec<String>)> {
        let (directory, first) = (self.directory.as_deref()?, self.compose_files.first()?);
        let text = |path: &Path| path.display().to_string();
        let mut call = program.to_vec();
        if !self.name.is_empty() {
            call.extend(["-p".into(), self.name.clone()]);
        }
        if first.parent() != Some(directory) {
            call.extend(["--project-directory".into(), text(directory)]);
        }
        call.extend(self.compose_files.iter().flat_map(|file| ["-f".into(), text(file)]));
        call.extend(self.environment_files.iter().flat_map(|file| ["--env-file".into(), text(file)]));
        (!program.is_empty()).then_some((directory, call))
    }

    /// Sets the containers' faults from the text of the detail [`FAULTS_KEY`].
    pub fn with_faults(mut self, faults: &str) -> Self {
        for one in &mut self.containers {
            let mut lines = faults.lines().filter_map(|line| line.split_once(' '));
            one.fault =
                lines.find(|(service, _)| *service == one.service()).map(|(_, fault)| fault.to_owned());
        }
        self
    }

    /// The containers that should be running. If none ran, this is all of them: the project may have been stopped for
    /// its backup.
    pub fn containers_to_start(&self) -> impl Iterator<Item = &Container> {
        let is_stopped = self.is_stopped();
        self.containers.iter().filter(move |container| container.is_running || is_stopped)
    }

    pub fn is_stopped(&self) -> bool {
        !self.containers.iter().any(|container| container.is_running)
    }
}

/// Orders `items` so that each follows those that it `needs`. Otherwise, and in a cycle, their order stays.
pub fn dependencies_first<T>(mut items: Vec<T>, needs: impl Fn(&T, &T) -> bool) -> Vec<T> {
    let mut ordered = Vec::new();
    while !items.is_empty() {
        let is_ready =
            |at: &usize| (0..items.len()).all(|other| other == *at || !needs(&items[*at], &items[other]));
        let next = (0..items.len()).find(is_ready).unwrap_or(0);
        ordered.push(items.remove(next));
    }
    ordered
}

/// Sorts `paths`, and removes those nested in others.
pub fn outermost(paths: impl IntoIterator<Item = PathBuf>) -> Vec<PathBuf> {
    let mut paths = Vec::from_iter(paths);
    paths.sort();
    paths.dedup_by(|later, earlier| later.starts_with(earlier));
    paths
}
