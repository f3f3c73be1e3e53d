//! Finds what a compose project keeps on this machine: its files, volumes and bind mounts.
//!
//! The containers are asked, not the compose file: they show what is really mounted, with variables filled in and
//! anonymous volumes included.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};

use engine::filter::Rules;
use engine::repo::tree::live_servers::Family;
use engine::sys::exact_path::path_of;
use engine::sys::mounts::Mounts;

use crate::container::named::Named;
use crate::container::pause::Writers;
use crate::container::processes::Processes;
use crate::container::record::{Backing, Record, SavedVolume, Top, outermost};
use crate::container::release::PINS;
use crate::container::{ContainerError, Runtime, first};
use crate::model::containers::{Container, ContainerMount, ContainerNetwork, Volume};

/// The label that Docker Compose and podman-compose both give their containers, and the prefix of their other labels.
pub const PROJECT: &str = "com.docker.compose.project";
/// The label of the containers that a drill or a sandbox has started.
pub const SANDBOX: &str = "lifeboat.sandbox";
/// Mounts that give a container a view of the machine, and hold nothing of the project.
const MACHINE: [&str; 7] = ["/proc", "/sys", "/dev", "/run", "/var/run", "/etc/localtime", "/etc/timezone"];
/// Exceptions below the system mounts that may hold real data.
const DATA: [&str; 2] = ["/dev/shm", "/run/media"];
/// Directories that hold far more than the project, if they are mounted whole.
const WHOLE: [&str; 4] = ["/", "/var/lib/docker", "/var/lib/docker/containers", "/var/lib/containers"];
/// How far below its mount a data directory is looked for: PostgreSQL's image has it in `18/docker`.
const DEPTH_MAX: usize = 2;
/// The files that compose looks for, in its order.
const USUAL_FILES: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];

/// The containers of one project, running or not.
pub struct Project {
    runtime: Runtime,
    containers: Vec<Container>,
}

/// The data to back up for a project, with warnings and omissions to report.
pub struct Survey {
    pub record: Record,
    pub warnings: Vec<String>,
    pub lacks: Vec<String>,
}

impl Project {
    /// Sorts `containers` into their projects; also returns those that belong to none.
    pub fn among(runtime: Runtime, containers: Vec<Container>) -> (Vec<Self>, Vec<Container>) {
        let (mut projects, mut others) = (BTreeMap::<String, Vec<Container>>::new(), Vec::new());
        for container in containers.into_iter().filter(|one| !one.labels.contains_key(SANDBOX)) {
            match container.labels.get(PROJECT) {
                Some(name) => projects.entry(name.clone()).or_default().push(container),
                None => others.push(container),
            }
        }
        (projects.into_values().map(|containers| Self { runtime, containers }).collect(), others)
    }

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
            let Some(mut found) = runtime.containers(&["--filter", &filter])? else { return Ok(None) };
            found.retain(belongs);
            let none = || format!("{} has no container of it", runtime.program());
            if found.is_empty() { Err(none()) } else { Ok(Some(found)) }
        });
        found.map(|(runtime, containers)| Self { runtime, containers })
    }

    /// The running containers that may write to what `record` saves.
    pub fn writers(mut self, record: &Record) -> Writers {
        self.containers
            .retain(|one| one.is_running && !one.is_paused && record.written_by(one).next().is_some());
        Writers { runtime: self.runtime, containers: self.containers }
    }

    /// Finds everything to back up, except the mounts that `rules` exclude.
    pub fn survey(&self, rules: &Rules) -> Result<Survey, ContainerError> {
        let (mut record, mut warnings, mut lacks) = (self.record(), Vec::new(), Vec::new());
        let mounted = Mounts::of_system().unwrap_or_default();
        for volume in self.volumes(&record.name).map_err(ContainerError)? {
            let path = match volume.backing() {
                Backing::Directory(directory) => Some(directory),
                Backing::Elsewhere
                    if !mounted.has(volume.path.as_ref()) && !has_entries(volume.path.as_ref()) =>
                {
                    lacks.push(format!(
                        "{} is not saved: it is mounted only while a container uses it",
                        record.title(&volume)
                    ));
                    None
                }
                Backing::Runtime | Backing::Elsewhere => Some(volume.path.as_str()),
                Backing::Memory => None,
            };
            record.volumes.push(SavedVolume { top: path.map(|path| Top::of(path.as_ref())), volume });
        }
        record.networks = self.external_networks(&record.name).map_err(ContainerError)?;
        let mut named = Named::default();
        match &record.directory {
            Some(directory) => record.compose_files.iter().for_each(|file| named.add(file, directory)),
            None => warnings.push(format!(
                "the compose file of {} is not on this machine, so it is not saved",
                record.name
            )),
        }
        let is_known = |one: &Container| named.services.contains(one.service());
        if named.unknown.is_empty() && !named.lacks_include && record.containers.iter().any(is_known) {
            let orphans = record.containers.extract_if(.., |one| !is_known(one));
            record.orphans = orphans.filter(|one| one.is_running).map(|one| one.name).collect();
        }
        warnings.extend(record.orphans.iter().map(|name| {
            format!(
                "a rescue will not create {name}, because no compose file has its service; if it is left over, remove it \
                 with `docker compose up -d --remove-orphans`"
            )
        }));
        if !named.unknown.is_empty() {
            let unknown = Vec::from_iter(named.unknown).join(", ");
            warnings.push(format!(
                "the files that {unknown} names are not known; add any outside the project to `sources`"
            ));
        }
        self.add_paths(&mut record, named.files, rules);
        Ok(Survey { record: Record { open_variables: named.open_variables, ..record }, warnings, lacks })
    }

    /// Fills in the paths of `record`: the project's `files`, and its mounts as far as `rules` allow.
    fn add_paths(&self, record: &mut Record, files: BTreeSet<PathBuf>, rules: &Rules) {
        let mounts = self.containers.iter().flat_map(|container| &container.mounts);
        let binds =
            mounts.filter(|mount| mount.kind != "volume").filter_map(|mount| mount.path_outside.clone());
        // A pattern such as `lib` or `docker` is not meant for the directories above a volume.
        let above = |saved: &SavedVolume, path: &Path| match saved.volume.backing() {
            Backing::Directory(_) => PathBuf::from("/"),
            _ => path.ancestors().nth(2).unwrap_or(path).to_owned(),
        };
        let volumes = record.volumes.iter().filter_map(|saved| Some((saved, &saved.top.as_ref()?.path)));
        let volumes: Vec<_> = volumes.map(|(saved, path)| (path.clone(), above(saved, path))).collect();
        let mut paths: Vec<PathBuf> = files.into_iter().filter(|path| holds_data(path)).collect();
        record.named_files = paths.iter().cloned().collect();
        for (path, top) in
            binds.map(|path| (path, "/".into())).chain(volumes).filter(|(path, _)| holds_data(path))
        {
            let real = path.canonicalize().unwrap_or_else(|_| path.clone());
            record.real_paths.extend((real != path).then(|| (path.clone(), real.clone())));
            if !rules.name(&path, &top) && !rules.name(&real, &top) {
                paths.push(path);
            } else if real.is_dir() && record.left_out.iter().all(|known| known.path != real) {
                record.left_out.push(Top::of(&real));
            }
        }
        if let Some((directory, real)) =
            record.directory.as_ref().and_then(|it| Some((it, it.canonicalize().ok()?)))
        {
            record.real_paths.extend((real != *directory).then(|| (directory.clone(), real)));
        }
        paths.extend(self.containers.iter().flat_map(own_files));
        paths.extend(led_away(&paths));
        record.paths = outermost(paths);
        record.in_use = Processes::of(&self.containers).database_mounts();
        let stopped =
            self.containers.iter().filter(|one| !one.is_running).flat_map(|one| record.written_by(one));
        let servers: Vec<PathBuf> = stopped.filter(|path| holds_server(path, DEPTH_MAX)).collect();
        record.in_use.extend(servers);
    }

    /// The record, still without paths and volumes.
    fn record(&self) -> Record {
        let is_service =
            |one: &&Container| one.labels.get("com.docker.compose.oneoff").is_none_or(|it| it != "True");
        let mut containers: Vec<Container> = self.containers.iter().filter(is_service).cloned().collect();
        containers.sort_by(|one, other| one.name.cmp(&other.name));
        let mut all = containers.iter().chain(&self.containers);
        let first = all.clone().find(|container| directory(container).is_some());
        let files = |label| first.map(|container| listed(container, label)).unwrap_or_default();
        let mut compose_files = files("config_files");
        compose_files.retain(|file| !file.to_string_lossy().ends_with(PINS));
        // A file that was renamed keeps its old name in the labels, until the containers are made anew.
        if let Some(directory) = first.and_then(directory).filter(|_| compose_files.is_empty()) {
            compose_files
                .extend(USUAL_FILES.iter().map(|name| directory.join(name)).find(|file| file.is_file()));
        }
        Record {
            name: all.find_map(|container| container.labels.get(PROJECT)).cloned().unwrap_or_default(),
            runtime: self.runtime,
            directory: first.and_then(directory),
            compose_files,
            environment_files: files("environment_file"),
            named_files: BTreeSet::new(),
            open_variables: BTreeSet::new(),
            paths: Vec::new(),
            volumes: Vec::new(),
            orphans: Vec::new(),
            networks: Vec::new(),
            dumped: Vec::new(),
            compose_program: Vec::new(),
            images: Vec::new(),
            left_out: Vec::new(),
            real_paths: BTreeMap::new(),
            in_use: BTreeSet::new(),
            containers,
        }
    }

    /// The volumes that the containers have, and those that compose has made for the project `name`.
    fn volumes(&self, name: &str) -> Result<Vec<Volume>, String> {
        let filter = format!("label={PROJECT}={name}");
        let own = self.runtime.ask(&["volume", "ls", "--quiet", "--filter", &filter])?.unwrap_or_default();
        let used = self
            .containers
            .iter()
            .flat_map(|container| &container.mounts)
            .filter(|mount| mount.kind == "volume");
        let names: BTreeSet<&str> =
            used.map(|mount| mount.source.as_str()).chain(own.split_whitespace()).collect();
        self.runtime.volumes(&Vec::from_iter(names))
    }

    fn external_networks(&self, name: &str) -> Result<Vec<ContainerNetwork>, String> {
        let used: BTreeSet<&String> =
            self.containers.iter().flat_map(|container| &container.networks).collect();
        let mut networks: Vec<_> = used.into_iter().filter_map(|one| self.runtime.network(one)).collect();
        if !networks.is_empty() {
            let filter = format!("label={PROJECT}={name}");
            let own = self.runtime.ask(&["network", "ls", "--format", "{{.Name}}", "--filter", &filter])?;
            networks.retain(|network| own.iter().flat_map(|own| own.lines()).all(|own| own != network.name));
        }
        Ok(networks)
    }

    /// The data directory of the server of `family` that runs in the container `name`.
    pub fn data_of(&self, name: &str, family: Family) -> Option<PathBuf> {
        let named = self.containers.iter().filter(|container| container.name == name);
        let mounts = named.flat_map(|container| &container.mounts).filter(|mount| mount.is_writable);
        let place = |mount: &ContainerMount| {
            let volumes = if mount.kind == "volume" {
                self.runtime.volumes(&[&mount.source]).ok()?
            } else {
                Vec::new()
            };
            match volumes.first().map(Volume::backing) {
                Some(Backing::Directory(directory)) => Some(directory.into()),
                _ => mount.path_outside.clone(),
            }
        };
        let mut level: Vec<PathBuf> = mounts.filter_map(place).filter(|path| holds_data(path)).collect();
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

/// The directory of a container's project, if this machine has it.
pub fn directory(container: &Container) -> Option<PathBuf> {
    let named = container.labels.get(&format!("{PROJECT}.working_dir")).map(PathBuf::from);
    named.filter(|dir| dir.is_absolute() && dir.try_exists().unwrap_or(true))
}

/// The files in a label of `container`.
pub fn listed(container: &Container, label: &str) -> Vec<PathBuf> {
    let (dir, list) = (directory(container), container.labels.get(&format!("{PROJECT}.{label}")));
    let named = dir.iter().zip(list).flat_map(|(dir, list)| list.split(',').map(|file| dir.join(file)));
    // A file that was read from standard input, or from a temporary directory, is still listed in the label.
    named.filter(|file| file.is_file()).collect()
}

/// The directory of a container's project, its compose files and its file of variables.
fn own_files(container: &Container) -> Vec<PathBuf> {
    let files = ["config_files", "environment_file"].into_iter().flat_map(|label| listed(container, label));
    files.chain(directory(container).filter(|dir| holds_data(dir))).collect()
}

/// The real paths of those `paths` for which the backup would otherwise save only a symlink.
fn led_away(paths: &[PathBuf]) -> Vec<PathBuf> {
    let away = |path: &PathBuf| {
        let top = paths.iter().filter(|top| path.starts_with(top)).min()?;
        let top = top.parent()?.canonicalize().ok()?.join(top.file_name()?);
        path.canonicalize().ok().filter(|real| !real.starts_with(top) && holds_data(real))
    };
    paths.iter().filter_map(away).collect()
}

/// Whether `directory` is a server's data directory, or holds nothing but one, at most `depth` levels down.
fn holds_server(directory: &Path, depth: usize) -> bool {
    let entries = directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
    let entries: Vec<PathBuf> = entries.filter(|path| !path.ends_with("lost+found")).take(2).collect();
    Family::stored_in(|name| directory.join(path_of(name)).exists()).is_some()
        || matches!(&entries[..], [only] if depth > 0 && holds_server(only, depth - 1))
}

fn has_entries(directory: &Path) -> bool {
    directory.read_dir().is_ok_and(|mut entries| entries.next().is_some())
}

pub fn holds_data(path: &Path) -> bool {
    let is_special = |kind: fs::FileType| kind.is_socket() || kind.is_char_device() || kind.is_block_device();
    (DATA.iter().any(|place| path.starts_with(place)) || !MACHINE.iter().any(|place| path.starts_with(place)))
        && !WHOLE.iter().any(|place| path == Path::new(place))
        && !path.metadata().is_ok_and(|found| is_special(found.file_type()))
}
