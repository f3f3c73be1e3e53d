//! Finds the data that a project stores on this machine: its files, volumes and bind mounts.
//!
//! It inspects the containers, not the compose file: they show what is really mounted, with variables filled in and
//! anonymous volumes included.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};

use engine::filter::ExcludeRules;
use engine::repo::tree::live_servers::ServerFamily;
use engine::sys::exact_path::path_of;
use engine::sys::mounts::MountTable;

use crate::container::network::SavedNetwork;
use crate::container::processes::ContainerProcesses;
use crate::container::record::{
    PROJECT_LABEL, ProjectRecord, RootDirectory, STANDALONE_PREFIX, SavedVolume, VolumeBacking, outermost,
};
use crate::container::references::ComposeReferences;
use crate::container::release::PINS_FILE_SUFFIX;
use crate::container::{ContainerError, ContainerRuntime, find, find_in_runtimes, rootless};
use crate::model::containers::{Container, ContainerMount, ContainerVolume};

/// The label of the containers that a drill or a sandbox has started.
pub const SANDBOX_LABEL: &str = "lifeboat.sandbox";
/// Mounts that give a container a view of the machine, and contain no project data.
const SYSTEM_MOUNTS: [&str; 7] =
    ["/proc", "/sys", "/dev", "/run", "/var/run", "/etc/localtime", "/etc/timezone"];
/// Exceptions below the system mounts that may hold real data.
const DATA_MOUNTS: [&str; 2] = ["/dev/shm", "/run/media"];
/// Directories that hold far more than the project, if they are mounted whole.
const TOO_BROAD_MOUNTS: [&str; 4] =
    ["/", "/var/lib/docker", "/var/lib/docker/containers", "/var/lib/containers"];
/// Maximum depth below a mount to search for a data directory. PostgreSQL's image uses `18/docker`.
const DEPTH_MAX: usize = 2;
/// The files that compose looks for, in its order.
const DEFAULT_COMPOSE_FILES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];

/// How a job names its project.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProjectName {
    /// The name or the directory of a compose project.
    Compose(String),
    /// The name of a container from `docker run`.
    Container(String),
}

/// The containers of one project, running or not.
pub struct ComposeProject {
    runtime: ContainerRuntime,
    containers: Vec<Container>,
    /// What an earlier backup has recorded of containers that no longer exist.
    earlier: Option<Box<ProjectRecord>>,
}

/// The data to back up for a project, with warnings and omissions to report.
pub struct ProjectScan {
    pub record: ProjectRecord,
    /// Its compose and environment files, if they lie in another container's volume.
    pub stack_files: Vec<PathBuf>,
    pub warnings: Vec<String>,
    pub omissions: Vec<String>,
}

impl ComposeProject {
    pub(crate) fn new(
        runtime: ContainerRuntime,
        containers: Vec<Container>,
        earlier: Option<ProjectRecord>,
    ) -> Self {
        Self { runtime, containers, earlier: earlier.map(Box::new) }
    }

    /// Sorts `containers` into their projects; also returns those that belong to none. A running container from
    /// `docker run` that is meant to stay is a project.
    pub fn group_containers(
        runtime: ContainerRuntime,
        containers: Vec<Container>,
    ) -> (Vec<Self>, Vec<Container>) {
        let (mut projects, mut standalone) = (BTreeMap::<String, Vec<Container>>::new(), Vec::new());
        let (is_docker, mut single) = (!runtime.is_podman(), Vec::new());
        for container in containers.into_iter().filter(|one| !one.labels.contains_key(SANDBOX_LABEL)) {
            match container.labels.get(PROJECT_LABEL) {
                Some(name) => projects.entry(name.clone()).or_default().push(container),
                None if is_docker && container.is_running && container.inspected.is_long_lived() => {
                    single.push(vec![container])
                }
                None => standalone.push(container),
            }
        }
        (projects.into_values().chain(single).map(|all| Self::new(runtime, all, None)).collect(), standalone)
    }

    pub fn find(name: &ProjectName) -> Result<Self, ContainerError> {
        let name = match name {
            ProjectName::Compose(name) => return Self::find_compose(name),
            ProjectName::Container(name) => name,
        };
        let (runtime, container) = find(name)?;
        match container.labels.get(PROJECT_LABEL) {
            // `inspect` also takes a name for the start of an id.
            _ if container.name != *name => Err(ContainerError(format!("no container has the name {name}"))),
            Some(project) => Err(ContainerError(format!(
                "the container {name} belongs to a compose project; give its job `compose = {project:?}` instead"
            ))),
            None => Ok(Self::new(runtime, vec![container], None)),
        }
    }

    /// The project with this name, or in this directory.
    fn find_compose(name: &str) -> Result<Self, ContainerError> {
        let filter = if name.contains('/') {
            format!("label={PROJECT_LABEL}")
        } else {
            format!("label={PROJECT_LABEL}={name}")
        };
        let canonical = |path: &Path| fs::canonicalize(path).ok();
        let project_dir = canonical(Path::new(name));
        let belongs_to_project = |container: &Container| {
            !name.contains('/')
                || project_files(container)
                    .iter()
                    .any(|own| project_dir.is_some() && canonical(own) == project_dir)
        };
        let found = find_in_runtimes(&format!("the compose project {name}"), |runtime| {
            let Some(mut project_containers) = runtime.containers(&["--filter", &filter])? else {
                return Ok(None);
            };
            project_containers.retain(belongs_to_project);
            let no_containers_error = || format!("{} has no containers for this project", runtime.program());
            if project_containers.is_empty() {
                Err(no_containers_error())
            } else {
                Ok(Some(project_containers))
            }
        });
        found.map(|(runtime, containers)| Self::new(runtime, containers, None))
    }

    /// Finds everything to back up, except the mounts that `rules` exclude.
    pub fn scan(&self, rules: &ExcludeRules) -> Result<ProjectScan, ContainerError> {
        let (mut record, mut warnings, mut omissions) = (self.base_record(), Vec::new(), Vec::new());
        let mount_table = MountTable::read().unwrap_or_default();
        for volume in self.volumes(&record.name).map_err(ContainerError)? {
            let path = match volume.backing() {
                VolumeBacking::Directory(directory) => Some(directory),
                VolumeBacking::External
                    if !mount_table.is_mount_point(volume.path.as_ref())
                        && !has_entries(volume.path.as_ref()) =>
                {
                    omissions.push(format!(
                        "{} is not saved: it is mounted only while a container uses it",
                        record.volume_title(&volume)
                    ));
                    None
                }
                VolumeBacking::Runtime | VolumeBacking::External => Some(volume.path.as_str()),
                VolumeBacking::Memory => None,
            };
            record
                .volumes
                .push(SavedVolume { top: path.map(|path| RootDirectory::of(path.as_ref())), volume });
        }
        self.add_networks(&mut record).map_err(ContainerError)?;
        let mut references = ComposeReferences::default();
        if let Some(directory) = &record.directory {
            record.compose_files.iter().for_each(|file| references.add(file, directory));
        }
        let is_elsewhere = record.compose_files.is_empty() && record.standalone_name().is_none();
        let stack_files = if is_elsewhere { self.stack_files() } else { Vec::new() };
        if is_elsewhere && record.directory.is_none() && stack_files.is_empty() {
            warnings.push(format!(
                "the compose file of {} is not on this machine, so it is not saved",
                record.name
            ));
        }
        let is_known = |one: &Container| references.services.contains(one.service());
        if references.unresolved.is_empty()
            && !references.has_missing_include
            && record.containers.iter().any(is_known)
        {
            let orphans = record.containers.extract_if(.., |one| !is_known(one));
            record.orphans = orphans.filter(|one| one.is_running).map(|one| one.name).collect();
        }
        warnings.extend(record.orphans.iter().map(|name| {
            format!(
                "a rescue will not create {name}, because no compose file defines its service; if it is an orphan, remove it \
                 with `docker compose up -d --remove-orphans`"
            )
        }));
        if !references.unresolved.is_empty() {
            let unknown = Vec::from_iter(references.unresolved).join(", ");
            warnings.push(format!(
                "cannot determine which files {unknown} refers to; add any that are outside the project to `sources`"
            ));
        }
        self.add_paths(&mut record, references.files, rules);
        Ok(ProjectScan {
            record: ProjectRecord { open_variables: references.shell_variables, ..record },
            stack_files,
            warnings,
            omissions,
        })
    }

    /// The files that the labels name, if they are paths inside another container, such as Portainer's `/data/compose/N`.
    fn stack_files(&self) -> Vec<PathBuf> {
        let label = |name: &str| self.containers.first()?.labels.get(&format!("{PROJECT_LABEL}.{name}"));
        let Some(directory) = label("working_dir").map(Path::new) else { return Vec::new() };
        let listed = |name: &str| label(name).into_iter().flat_map(|list| list.split(','));
        let names = listed("config_files").chain(listed("environment_file")).chain(["stack.env", ".env"]);
        let files_in = |manager: &Container| {
            let on_host = |name: &str| manager.host_path(&directory.join(name)).filter(|file| file.is_file());
            on_host(listed("config_files").next()?)?;
            let by_name =
                names.clone().filter_map(on_host).map(|file| (file.file_name().map(PathBuf::from), file));
            Some(BTreeMap::from_iter(by_name).into_values().collect())
        };
        self.runtime.containers(&[]).ok().flatten().iter().flatten().find_map(files_in).unwrap_or_default()
    }

    /// Fills in the paths of `record`: the project's `files`, and its mounts as far as `rules` allow.
    fn add_paths(&self, record: &mut ProjectRecord, files: BTreeSet<PathBuf>, rules: &ExcludeRules) {
        let mounts = self.containers.iter().flat_map(|container| &container.mounts);
        let binds =
            mounts.filter(|mount| mount.kind != "volume").filter_map(|mount| mount.path_outside.clone());
        // A pattern such as `lib` or `docker` must not match the parent directories of a volume.
        let volume_root = |saved: &SavedVolume, path: &Path| match saved.volume.backing() {
            VolumeBacking::Directory(_) => PathBuf::from("/"),
            _ => path.ancestors().nth(2).unwrap_or(path).to_owned(),
        };
        let volumes = record.volumes.iter().filter_map(|saved| Some((saved, &saved.top.as_ref()?.path)));
        let volumes: Vec<_> = volumes.map(|(saved, path)| (path.clone(), volume_root(saved, path))).collect();
        let mut paths: Vec<PathBuf> = files.into_iter().filter(|path| holds_data(path)).collect();
        record.named_files = paths.iter().cloned().collect();
        for (path, top) in
            binds.map(|path| (path, "/".into())).chain(volumes).filter(|(path, _)| holds_data(path))
        {
            let real = path.canonicalize().unwrap_or_else(|_| path.clone());
            record.real_paths.extend((real != path).then(|| (path.clone(), real.clone())));
            if !rules.excludes_directory(&path, &top) && !rules.excludes_directory(&real, &top) {
                paths.push(path);
            } else if real.is_dir() && record.left_out.iter().all(|known| known.path != real) {
                record.left_out.push(RootDirectory::of(&real));
            }
        }
        if let Some((directory, real)) =
            record.directory.as_ref().and_then(|it| Some((it, it.canonicalize().ok()?)))
        {
            record.real_paths.extend((real != *directory).then(|| (directory.clone(), real)));
        }
        paths.extend(self.containers.iter().flat_map(project_files));
        paths.extend(external_link_targets(&paths));
        record.paths = outermost(paths);
        record.in_use = ContainerProcesses::of(&self.containers).database_mounts();
        let stopped =
            self.containers.iter().filter(|one| !one.is_running).flat_map(|one| record.writable_by(one));
        let servers: Vec<PathBuf> =
            stopped.filter(|path| contains_only_server_data(path, DEPTH_MAX)).collect();
        record.in_use.extend(servers);
    }

    /// The record, still without paths and volumes.
    fn base_record(&self) -> ProjectRecord {
        let is_service =
            |one: &&Container| one.labels.get("com.docker.compose.oneoff").is_none_or(|it| it != "True");
        let mut containers: Vec<Container> = self.containers.iter().filter(is_service).cloned().collect();
        containers.sort_by(|one, other| one.name.cmp(&other.name));
        let mut candidates = containers.iter().chain(&self.containers);
        let first = candidates.clone().find(|container| directory(container).is_some());
        let files = |label| first.map(|container| files_in_label(container, label)).unwrap_or_default();
        let mut compose_files = files("config_files");
        compose_files.retain(|file| !file.to_string_lossy().ends_with(PINS_FILE_SUFFIX));
        // A file that was renamed keeps its old name in the labels, until the containers are recreated.
        if let Some(directory) = first.and_then(directory).filter(|_| compose_files.is_empty()) {
            compose_files.extend(default_compose_file(&directory));
        }
        let project = candidates.find_map(|container| container.labels.get(PROJECT_LABEL)).cloned();
        let standalone = containers.first().map(|one| format!("{STANDALONE_PREFIX}{}", one.name));
        let inspected = containers.iter().filter(|one| one.inspected.0.is_object());
        ProjectRecord {
            name: project.or(standalone).unwrap_or_default(),
            runtime: self.runtime,
            directory: first.and_then(directory),
            compose_files,
            environment_files: files("environment_file"),
            inspected: inspected.map(|one| (one.name.clone(), one.inspected.clone())).collect(),
            peers: self
                .earlier
                .as_ref()
                .map_or_else(|| self.runtime.peers_of(&containers), |old| old.peers.clone()),
            has_namespace_ids: rootless::is_in_namespace(),
            containers,
            ..ProjectRecord::default()
        }
    }

    /// The volumes that the containers use, and those that compose created for the project `name`.
    fn volumes(&self, name: &str) -> Result<Vec<ContainerVolume>, String> {
        let filter = format!("label={PROJECT_LABEL}={name}");
        let project_volumes =
            self.runtime.query(&["volume", "ls", "--quiet", "--filter", &filter])?.unwrap_or_default();
        let used = self
            .containers
            .iter()
            .flat_map(|container| &container.mounts)
            .filter(|mount| mount.kind == "volume");
        let names: BTreeSet<&str> =
            used.map(|mount| mount.source.as_str()).chain(project_volumes.split_whitespace()).collect();
        self.runtime.volumes(&Vec::from_iter(names))
    }

    fn add_networks(&self, record: &mut ProjectRecord) -> Result<(), String> {
        let used: BTreeSet<&String> =
            self.containers.iter().flat_map(|container| &container.networks).collect();
        let network =
            |name: &String| self.runtime.network(name).or_else(|| self.earlier.as_ref()?.saved_network(name));
        record.all_networks = used.into_iter().filter_map(network).collect();
        if record.all_networks.is_empty() {
            return Ok(());
        }
        let filter = format!("label={PROJECT_LABEL}={}", record.name);
        let listed = self.runtime.query(&["network", "ls", "--format", "{{.Name}}", "--filter", &filter])?;
        let is_external = |saved: &&SavedNetwork| {
            saved.labels.get(PROJECT_LABEL) != Some(&record.name)
                && listed.iter().flat_map(|own| own.lines()).all(|own| own != saved.network.name)
        };
        record.networks =
            record.all_networks.iter().filter(is_external).map(|saved| saved.network.clone()).collect();
        Ok(())
    }

    /// The data directory of the server of `family` that runs in the container `name`.
    pub fn data_directory_of(&self, name: &str, family: ServerFamily) -> Option<PathBuf> {
        let matching = self.containers.iter().filter(|container| container.name == name);
        let mounts = matching.flat_map(|container| &container.mounts).filter(|mount| mount.is_writable);
        let host_path_of = |mount: &ContainerMount| {
            let volumes = if mount.kind == "volume" {
                self.runtime.volumes(&[&mount.source]).ok()?
            } else {
                Vec::new()
            };
            match volumes.first().map(ContainerVolume::backing) {
                Some(VolumeBacking::Directory(directory)) => Some(directory.into()),
                _ => mount.path_outside.clone(),
            }
        };
        let mut level: Vec<PathBuf> =
            mounts.filter_map(host_path_of).filter(|path| holds_data(path)).collect();
        for _ in 0..=DEPTH_MAX {
            let has_running_server = |dir: &&PathBuf| {
                let size_of = |name: &[u8]| Some(dir.join(str::from_utf8(name).ok()?).metadata().ok()?.len());
                ServerFamily::running_in(size_of) == Some(family)
            };
            let found: Vec<PathBuf> = level.iter().filter(has_running_server).cloned().collect();
            // If there are several data directories, we cannot tell which one is dumped.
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

/// The file that compose finds by itself in `directory`.
pub(crate) fn default_compose_file(directory: &Path) -> Option<PathBuf> {
    DEFAULT_COMPOSE_FILES.iter().map(|name| directory.join(name)).find(|file| file.is_file())
}

/// The directory of a container's project, if this machine has it.
pub fn directory(container: &Container) -> Option<PathBuf> {
    let labelled_dir = container.labels.get(&format!("{PROJECT_LABEL}.working_dir")).map(PathBuf::from);
    labelled_dir.filter(|dir| dir.is_absolute() && dir.try_exists().unwrap_or(true))
}

/// The files listed in a label of `container`.
pub fn files_in_label(container: &Container, label: &str) -> Vec<PathBuf> {
    let (dir, list) = (directory(container), container.labels.get(&format!("{PROJECT_LABEL}.{label}")));
    let paths = dir.iter().zip(list).flat_map(|(dir, list)| list.split(',').map(|file| dir.join(file)));
    // A file that was read from standard input, or from a temporary directory, is still listed in the label.
    paths.filter(|file| file.is_file()).collect()
}

/// The directory of a container's project, its compose files and its environment file.
fn project_files(container: &Container) -> Vec<PathBuf> {
    let files =
        ["config_files", "environment_file"].into_iter().flat_map(|label| files_in_label(container, label));
    files.chain(directory(container).filter(|dir| holds_data(dir))).collect()
}

/// The real paths of those `paths` for which the backup would otherwise save only a symlink.
fn external_link_targets(paths: &[PathBuf]) -> Vec<PathBuf> {
    let external_target = |path: &PathBuf| {
        let top = paths.iter().filter(|top| path.starts_with(top)).min()?;
        let top = top.parent()?.canonicalize().ok()?.join(top.file_name()?);
        path.canonicalize().ok().filter(|real| !real.starts_with(top) && holds_data(real))
    };
    paths.iter().filter_map(external_target).collect()
}

/// Whether `directory` is a server's data directory, or contains only such a directory, at most `depth` levels down.
fn contains_only_server_data(directory: &Path, depth: usize) -> bool {
    let entries = directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
    let entries: Vec<PathBuf> = entries.filter(|path| !path.ends_with("lost+found")).take(2).collect();
    ServerFamily::stored_in(|name| directory.join(path_of(name)).exists()).is_some()
        || matches!(&entries[..], [only] if depth > 0 && contains_only_server_data(only, depth - 1))
}

fn has_entries(directory: &Path) -> bool {
    directory.read_dir().is_ok_and(|mut entries| entries.next().is_some())
}

pub fn holds_data(path: &Path) -> bool {
    let is_special = |kind: fs::FileType| kind.is_socket() || kind.is_char_device() || kind.is_block_device();
    (DATA_MOUNTS.iter().any(|place| path.starts_with(place))
        || !SYSTEM_MOUNTS.iter().any(|place| path.starts_with(place)))
        && !TOO_BROAD_MOUNTS.iter().any(|place| path == Path::new(place))
        && !path.metadata().is_ok_and(|found| is_special(found.file_type()))
}
