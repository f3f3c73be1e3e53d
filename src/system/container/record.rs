//! What a snapshot records of a compose project, in `/.lifeboat/project`: its containers, and its volumes as volumes.
//!
//! The files of a volume are saved under the path that they had. The record says whose they are, so that a rescue can
//! put them wherever the new runtime keeps that volume.

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::repo::snapshot::attachment::{
    AttachedFile, Attachment, ContributeError, Contributor, Necessity, Sink,
};
use crate::system::container::Runtime;
use crate::system::model::containers::{Container, ContainerNetwork, Volume};

pub const KIND: &str = "project";
pub const DIRECTORY: &str = "/.lifeboat/project";
pub const FILE_NAME: &str = "project.json";
/// The attachment's detail with a sentence about volumes that files alone do not bring back.
pub const CAVEAT: &str = "volumes";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub name: String,
    pub runtime: Runtime,
    /// `None` if the project was started from another machine or from a container, as by Portainer.
    pub directory: Option<PathBuf>,
    pub compose_files: Vec<PathBuf>,
    pub environment_files: Vec<PathBuf>,
    /// The variables of services whose values may have come from the shell that ran compose.
    #[serde(default)]
    pub open_variables: BTreeSet<String>,
    /// All that was to be saved of it.
    pub paths: Vec<PathBuf>,
    pub containers: Vec<Container>,
    pub volumes: Vec<SavedVolume>,
    /// Running containers whose services the compose files no longer have. They are not among `containers`.
    #[serde(default)]
    pub orphans: Vec<String>,
    /// The networks that its containers are in, and that compose has not made for it.
    #[serde(default)]
    pub networks: Vec<ContainerNetwork>,
    /// Data directories that are left out, because their servers are dumped; each with its container.
    pub dumped: Vec<(String, Top)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedVolume {
    pub volume: Volume,
    /// Where its files were; `None` if it has none, or they could not be reached.
    pub top: Option<Top>,
}

/// A directory with its owner and mode, which a runtime would choose anew.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Top {
    pub path: PathBuf,
    pub uid: u32,
    pub gid: u32,
    pub mode: u32,
}

impl Top {
    /// One that cannot be looked at is reported by the backup, as any source is.
    pub fn of(path: &Path) -> Self {
        let found = path.metadata().map(|found| (found.uid(), found.gid(), found.mode() & 0o7777));
        let (uid, gid, mode) = found.unwrap_or((0, 0, 0o755));
        Self { path: path.to_owned(), uid, gid, mode }
    }
}

/// Where a volume keeps its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backing<'a> {
    /// In the runtime's own directory.
    Runtime,
    /// In this directory of the machine.
    Directory(&'a str),
    Memory,
    /// On a share, on a device or with a plugin. It is mounted only while a container uses it.
    Elsewhere,
}

impl Volume {
    pub fn backing(&self) -> Backing<'_> {
        let option = |name: &str| self.options.get(name).map(String::as_str);
        let is_bind =
            option("o").is_some_and(|all| all.split(',').any(|one| one == "bind" || one == "rbind"));
        match (self.driver.as_str(), option("type"), option("device")) {
            ("local", Some("tmpfs"), _) => Backing::Memory,
            ("local", _, Some(directory)) if is_bind => Backing::Directory(directory),
            ("local", _, None) => Backing::Runtime,
            _ => Backing::Elsewhere,
        }
    }

    /// Whether the runtime has named it, so that a new container gets another one.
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

impl Record {
    /// The first container that has `volume`, and where it has it.
    pub fn user_of(&self, volume: &Volume) -> Option<(&Container, &str)> {
        self.containers.iter().find_map(|container| {
            let mount = container
                .mounts
                .iter()
                .find(|mount| mount.kind == "volume" && mount.source == volume.name)?;
            Some((container, mount.target.as_str()))
        })
    }

    /// A volume as people know it.
    pub fn title(&self, volume: &Volume) -> String {
        match self.user_of(volume).filter(|_| volume.is_anonymous()) {
            Some((container, target)) => {
                format!("the anonymous volume at {target} of {}", container.service())
            }
            None => format!("the volume {}", volume.name),
        }
    }

    /// The containers that belong running. If none ran, the project may have been stopped for its backup.
    pub fn wanted(&self) -> impl Iterator<Item = &Container> {
        let is_stopped = !self.containers.iter().any(|container| container.is_running);
        self.containers.iter().filter(move |container| container.is_running || is_stopped)
    }
}

/// Writes a record into the snapshot, and reports what the backup of the project lacks.
#[derive(Clone, Debug)]
pub struct ProjectContributor {
    pub record: Record,
    pub warnings: Vec<String>,
    pub lacks: Vec<String>,
}

impl Contributor for ProjectContributor {
    fn attachment(&self) -> Attachment {
        let volumes =
            self.record.volumes.iter().filter(|saved| saved.top.is_some()).map(|saved| &saved.volume);
        let volumes =
            volumes.filter(|volume| volume.is_anonymous() || volume.backing() == Backing::Elsewhere);
        let titles: Vec<String> = volumes.map(|volume| self.record.title(volume)).collect();
        Attachment {
            kind: KIND.to_owned(),
            name: self.record.name.clone(),
            path: DIRECTORY.to_owned(),
            details: (!titles.is_empty())
                .then(|| (CAVEAT.to_owned(), titles.join(", ")))
                .into_iter()
                .collect(),
            ..Attachment::default()
        }
    }

    fn necessity(&self) -> Necessity {
        Necessity::Wanted
    }

    fn contribute(&mut self, _: &mut Attachment, sink: &mut dyn Sink) -> Result<(), ContributeError> {
        self.warnings.iter().for_each(|warning| sink.warn(warning));
        self.lacks.iter().for_each(|lack| sink.lack(lack));
        let failed = |error: &dyn std::error::Error| {
            ContributeError(format!("the project cannot be recorded: {error}"))
        };
        let document = serde_json::to_vec(&self.record).map_err(|error| failed(&error))?;
        let file =
            AttachedFile { path: FILE_NAME.to_owned(), role: KIND.to_owned(), ..AttachedFile::default() };
        sink.put(file, &mut document.as_slice()).map(drop).map_err(|error| failed(&error))
    }
}
