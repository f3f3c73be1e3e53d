//! Queries Docker and podman about their containers, through their command-line clients.
//!
//! Using the programs keeps contexts, rootless setups and `DOCKER_HOST` working as the user has them.

pub mod compose;
pub mod contribute;
pub mod down;
pub mod exec;
pub mod inspected;
pub mod network;
pub mod pause;
pub mod processes;
pub mod record;
pub mod recreate;
mod references;
pub mod release;
pub mod rootless;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use engine::sys::command::{ChildInput, Invocation};
use serde::{Deserialize, Serialize};

use crate::container::inspected::Inspected;
use crate::container::network::SavedNetwork;
use crate::model::containers::{Container, ContainerMount, ContainerVolume};
use crate::parse::containers::{parse_containers, parse_images, parse_volumes};

const QUERY_TIMEOUT: Duration = Duration::from_secs(120);
const OUTPUT_MAX_BYTES: usize = 64 << 20;

/// A program that runs containers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ContainerRuntime {
    #[default]
    Docker,
    Podman,
}

/// A container or project that cannot be found.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ContainerError(pub String);

impl ContainerRuntime {
    pub const ALL: [ContainerRuntime; 2] = [ContainerRuntime::Docker, ContainerRuntime::Podman];

    pub fn program(self) -> &'static str {
        match self {
            ContainerRuntime::Docker => "docker",
            ContainerRuntime::Podman => "podman",
        }
    }

    /// The output of the program, or why there is none; `Ok(None)` if it is not installed.
    fn query(self, args: &[&str]) -> Result<Option<String>, String> {
        let mut invocation =
            Invocation::new(self.program(), args).without_secrets().with_timeout(QUERY_TIMEOUT);
        invocation.output_max_bytes = Some(OUTPUT_MAX_BYTES);
        match invocation.run(ChildInput::Nothing, None) {
            Ok(finished) if finished.is_success() => Ok(Some(finished.text())),
            Ok(finished) => Err(format!("{} {}", self.program(), finished.describe())),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(format!("{error}: {}", error.source)),
        }
    }

    fn inspect(self, names: &[&str]) -> Result<Option<Vec<Container>>, String> {
        let Some(text) = self.query(&[&["inspect", "--type", "container", "--"], names].concat())? else {
            return Ok(None);
        };
        let invalid = || format!("`{} inspect` printed invalid output", self.program());
        let mut containers = parse_containers(&text).ok_or_else(invalid)?;
        for whole in serde_json::from_str::<Vec<Inspected>>(&text).unwrap_or_default() {
            if let Some(container) = containers.iter_mut().find(|one| whole.0["Id"] == one.id.as_str()) {
                container.inspected = whole;
            }
        }
        Ok(Some(containers))
    }

    /// The names of the containers that `containers` refer to, by the names or ids that they use for them.
    fn peers_of(self, containers: &[Container]) -> BTreeMap<String, String> {
        let references = containers.iter().flat_map(|one| one.inspected.peer_references());
        references
            .filter_map(|peer| Some((peer.clone(), self.inspect(&[&peer]).ok()??.pop()?.name)))
            .collect()
    }

    /// The containers that `filters` select, running or not; `Ok(None)` if the runtime is not installed.
    pub fn containers(self, filters: &[&str]) -> Result<Option<Vec<Container>>, String> {
        let list = || {
            let Some(ids) = self.query(&[&["ps", "--all", "--quiet"], filters].concat())? else {
                return Ok(None);
            };
            let ids: Vec<&str> = ids.split_whitespace().collect();
            if ids.is_empty() { Ok(Some(Vec::new())) } else { self.inspect(&ids) }
        };
        // Retry once: a container may be removed between `ps` and `inspect`.
        list().or_else(|_: String| list())
    }

    /// Whether the engine is podman, possibly behind Docker's client.
    pub fn is_podman(self) -> bool {
        self == ContainerRuntime::Podman
            || self.query(&["version"]).is_ok_and(|text| text.unwrap_or_default().contains("Podman"))
    }

    /// The id of the image `name`, with its prefix, if this machine has it.
    pub fn image_id(self, name: &str) -> Option<String> {
        Some(parse_images(&self.query(&["image", "inspect", "--", name]).ok()??)?.pop()?.id)
    }

    fn volumes(self, names: &[&str]) -> Result<Vec<ContainerVolume>, String> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let text = self.query(&[&["volume", "inspect", "--"], names].concat())?.unwrap_or_default();
        parse_volumes(&text)
            .ok_or_else(|| format!("`{} volume inspect` printed invalid output", self.program()))
    }

    pub fn all_volumes(self) -> Result<Vec<ContainerVolume>, String> {
        let names = self.query(&["volume", "ls", "--quiet"])?.unwrap_or_default();
        self.volumes(&Vec::from_iter(names.split_whitespace()))
    }

    /// `None` for a built-in network, and for one that no longer exists.
    pub fn network(self, name: &str) -> Option<SavedNetwork> {
        SavedNetwork::parse(&self.query(&["network", "inspect", "--", name]).ok()??)
    }

    /// The directory in which the runtime stores its volumes; `None` if it does not respond.
    pub fn volume_directory(self) -> Option<PathBuf> {
        // `docker` may be podman under another name.
        let mut formats = ["{{.DockerRootDir}}/volumes", "{{.Store.VolumePath}}"].into_iter();
        formats.find_map(|format| {
            let path = PathBuf::from(self.query(&["info", "--format", format]).ok()??.trim());
            (path.is_absolute() && path != Path::new("/volumes")).then_some(path)
        })
    }

    /// The first installed compose program that works with this runtime.
    pub fn compose_command(self) -> Option<Vec<String>> {
        let candidates: &[&[&str]] = match self {
            ContainerRuntime::Docker => &[&["docker", "compose"], &["docker-compose"]],
            ContainerRuntime::Podman => &[&["podman-compose"], &["podman", "compose"], &["docker-compose"]],
        };
        let found = candidates.iter().find(|words| {
            let invocation =
                Invocation::new(words[0], words[1..].iter().chain(&["version"])).with_timeout(QUERY_TIMEOUT);
            invocation
                .without_secrets()
                .run(ChildInput::Nothing, None)
                .is_ok_and(|finished| finished.is_success())
        });
        found.map(|words| words.iter().map(|word| (*word).to_owned()).collect())
    }

    /// The first runtime that has `image` on this machine.
    pub fn with_image(image: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|runtime| matches!(runtime.query(&["image", "inspect", "--", image]), Ok(Some(_))))
    }
}

/// Returns the first runtime that has a result, or else the errors of all installed runtimes.
fn find_in_runtimes<T>(
    what: &str,
    query: impl Fn(ContainerRuntime) -> Result<Option<T>, String>,
) -> Result<(ContainerRuntime, T), ContainerError> {
    let mut reasons = Vec::new();
    for runtime in ContainerRuntime::ALL {
        match query(runtime) {
            Ok(Some(found)) => return Ok((runtime, found)),
            Ok(None) => {}
            Err(why) => reasons.push(why),
        }
    }
    let why =
        if reasons.is_empty() { "neither docker nor podman is installed".into() } else { reasons.join("; ") };
    Err(ContainerError(format!("cannot find {what}: {why}")))
}

/// The container with this name or id.
pub fn find(name: &str) -> Result<(ContainerRuntime, Container), ContainerError> {
    find_in_runtimes(&format!("the container {name}"), |runtime| {
        Ok(runtime.inspect(&[name])?.and_then(|mut found| found.pop()))
    })
}

/// Whether `text` can be the name of a container.
pub fn is_valid_name(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "_.-".contains(letter))
}

impl Container {
    /// The mount that contains the container's file `container_path`.
    fn mount_of(&self, container_path: &Path) -> Option<&ContainerMount> {
        self.mounts
            .iter()
            .filter(|mount| container_path.starts_with(&mount.target))
            .max_by_key(|mount| mount.target.len())
    }

    /// The host path of the container's file `container_path`; `None` if no volume or bind mount contains it.
    pub fn host_path(&self, container_path: &Path) -> Option<PathBuf> {
        let mount = self.mount_of(container_path)?;
        let rest = container_path.strip_prefix(&mount.target).ok()?;
        Some(mount.path_outside.as_ref()?.components().chain(rest.components()).collect())
    }
}
