//! Docker and podman containers, with their commands, images and volumes.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::container::inspected::Inspected;
use crate::model::SensitiveString;

/// The containers and everything needed to recreate them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ContainerInventory {
    /// One per installed engine, sorted by name.
    pub engines: Vec<ContainerEngine>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ContainerEngine {
    /// `docker` or `podman`.
    pub name: String,
    pub version: Option<String>,
    pub containers: Vec<Container>,
    pub images: Vec<ContainerImage>,
    pub volumes: Vec<ContainerVolume>,
    /// Networks, sorted by name, excluding the engine's built-in networks.
    pub networks: Vec<ContainerNetwork>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Container {
    pub name: String,
    pub id: String,
    /// The image name as requested, such as `postgres:16`.
    pub image: String,
    pub image_id: String,
    /// True if the container was running when captured.
    pub is_running: bool,
    /// Whether somebody has paused it. Not stored.
    #[serde(skip)]
    pub is_paused: bool,
    /// Not stored.
    #[serde(skip)]
    pub has_health_check: bool,
    /// A description of its failure, phrased to follow its name. Not stored.
    #[serde(skip)]
    pub fault: Option<String>,
    /// `no`, `always`, `unless-stopped`, `on-failure`.
    pub restart: String,
    pub entrypoint: Vec<String>,
    pub command: Vec<String>,
    pub environment: BTreeMap<String, SensitiveString>,
    pub labels: BTreeMap<String, String>,
    /// The user inside the container: `uid[:gid]` or a name.
    pub user: Option<String>,
    pub host_name: Option<String>,
    pub directory: Option<String>,
    /// `bridge`, `host`, `none` or a network's name.
    pub network_mode: String,
    pub networks: Vec<String>,
    pub ports: Vec<String>,
    pub mounts: Vec<ContainerMount>,
    pub is_privileged: bool,
    pub capabilities_added: Vec<String>,
    pub capabilities_dropped: Vec<String>,
    pub devices: Vec<String>,
    /// All that the runtime says of it. Stored only by a project's record, beside the container.
    #[serde(skip)]
    pub inspected: Inspected,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ContainerMount {
    /// `volume`, `bind`, `tmpfs`.
    pub kind: String,
    /// The volume's name, or the path on the host.
    pub source: String,
    pub target: String,
    pub is_writable: bool,
    /// Where a volume or bind mount is on the host. Not stored: `ContainerVolume` and `source` have the same information.
    #[serde(skip)]
    pub path_outside: Option<PathBuf>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ContainerImage {
    /// The `sha256:…` digest of the image's configuration.
    pub id: String,
    /// Names with tags, sorted.
    pub tags: Vec<String>,
    /// Names with digests (`name@sha256:…`), sorted, for pulling exactly the same image. Empty for an image
    /// that was built here and never pushed.
    pub digests: Vec<String>,
    pub size_bytes: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ContainerVolume {
    pub name: String,
    pub driver: String,
    /// The host directory that holds the volume's files.
    pub path: String,
    pub options: BTreeMap<String, String>,
    pub labels: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ContainerNetwork {
    pub name: String,
    pub driver: String,
    /// Subnets, each with its gateway if any, such as `10.1.0.0/16 via 10.1.0.1`.
    pub subnets: Vec<String>,
    pub options: BTreeMap<String, String>,
    /// True if the network has no external connectivity.
    pub is_internal: bool,
}
