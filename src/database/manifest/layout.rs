//! The directories of a cluster, and what its server needs to start again. The manifest of a base backup holds it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use engine::sys::owner::AccountIds;
use machine::container::exec::DatabaseContainer;
use serde::{Deserialize, Serialize};

/// The directories of a base backup that hold the data directory and the tablespaces.
pub(crate) const DATA_DIR: &str = "data";
pub(crate) const TABLESPACES_DIR: &str = "tablespaces";
/// Every base backup tool skips names with this prefix, which the server uses for temporary files.
pub(crate) const EXCLUDED_PREFIX: &str = "pgsql_tmp";

/// All paths are as the server sees them. A base backup of an earlier release has only the data directory.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterLayout {
    pub data: PathBuf,
    /// The target of `pg_wal`, if it is a symlink.
    pub log: Option<PathBuf>,
    pub tablespaces: Vec<Tablespace>,
    /// The name of the cluster's own directory in each tablespace, such as `PG_15_202209061`.
    pub version_directory: String,
    pub configuration: Option<ConfigurationPaths>,
    /// The effective values of the settings that a recovery needs.
    pub settings: BTreeMap<String, String>,
    /// Settings from the server's command line, which are in no file.
    pub options: BTreeMap<String, String>,
    pub has_subscriptions: bool,
    /// The replication slots, which no recovery restores.
    pub slots: BTreeSet<String>,
    /// The server's account, its name on this machine, and the mode of the data directory.
    pub owner: Option<AccountIds>,
    pub account: Option<String>,
    pub mode: Option<u32>,
    /// For a server in a container: the host paths of its mounted directories.
    pub mounts: Option<BTreeMap<PathBuf, PathBuf>>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Tablespace {
    pub oid: u32,
    pub name: String,
    pub location: PathBuf,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ConfigurationPaths {
    pub main: PathBuf,
    pub hba: PathBuf,
    pub ident: PathBuf,
    /// The directories that `include_dir` names, which must exist even if they are empty.
    #[serde(default)]
    pub directories: Vec<PathBuf>,
}

impl ConfigurationPaths {
    /// The paths for a server that is started with `-D directory`.
    pub(crate) fn default_in(directory: &Path) -> Self {
        let [main, hba, ident] =
            ["postgresql.conf", "pg_hba.conf", "pg_ident.conf"].map(|name| directory.join(name));
        Self { main, hba, ident, directories: Vec::new() }
    }

    /// Each of the three files with the setting that names it.
    pub(crate) fn by_setting(&self) -> [(&'static str, &Path); 3] {
        [("config_file", &self.main), ("hba_file", &self.hba), ("ident_file", &self.ident)]
    }
}

impl ClusterLayout {
    /// A layout that has only the mounts of `container`.
    pub fn of_container(container: Option<&DatabaseContainer>) -> Self {
        let mounts = |found: &DatabaseContainer| {
            let mounts = found.container.mounts.iter();
            mounts
                .filter_map(|mount| Some((PathBuf::from(&mount.target), mount.path_outside.clone()?)))
                .collect()
        };
        Self { mounts: container.map(mounts), ..Self::default() }
    }

    /// The TLS files outside the data directory, each with its setting.
    pub(crate) fn certificates(&self) -> impl Iterator<Item = (&str, PathBuf)> {
        let configured_files = self
            .settings
            .iter()
            .filter(|(name, _)| name.starts_with("ssl_") && self.setting("ssl") == Some("on"));
        configured_files
            .map(|(name, path)| (name.as_str(), join_normalized(&self.data, path)))
            .filter(|(_, path)| !path.starts_with(&self.data))
    }
    /// The host path of the server's `path`; `None` if it is only inside a container.
    pub fn to_host_path(&self, path: &Path) -> Option<PathBuf> {
        self.mounts.as_ref().map_or(Some(path.to_owned()), |mounts| remap_path(path, mounts.iter()))
    }

    /// The reverse of `to_host_path`.
    pub fn to_server_path(&self, path: &Path) -> Option<PathBuf> {
        let Some(mounts) = &self.mounts else { return Some(path.to_owned()) };
        remap_path(path, mounts.iter().map(|(inside, outside)| (outside, inside)))
    }

    pub(crate) fn setting(&self, name: &str) -> Option<&str> {
        self.settings.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// The directories that a server of this cluster writes to, as host paths.
    pub(crate) fn directories(&self) -> Vec<PathBuf> {
        let tablespace_dirs =
            self.tablespaces.iter().map(|space| space.location.join(&self.version_directory));
        let server_dirs = [self.data.clone()].into_iter().chain(self.log.clone()).chain(tablespace_dirs);
        server_dirs.filter(|path| path.is_absolute()).filter_map(|path| self.to_host_path(&path)).collect()
    }
}

/// Rewrites `path` by the pair in `moves` whose first directory is its longest prefix.
pub(crate) fn remap_path<'a>(
    path: &Path,
    moves: impl Iterator<Item = (&'a PathBuf, &'a PathBuf)>,
) -> Option<PathBuf> {
    let candidates = moves.filter_map(|(from, to)| Some((path.strip_prefix(from).ok()?, to)));
    let (rest, to) = candidates.min_by_key(|(rest, _)| rest.as_os_str().len())?;
    Some(to.components().chain(rest.components()).collect())
}

/// `path` as seen from `directory`, without `.` and `..`.
pub fn join_normalized(directory: &Path, path: impl AsRef<Path>) -> PathBuf {
    let mut normalized = PathBuf::new();
    for name in directory.join(path).components() {
        match name {
            Component::ParentDir => drop(normalized.pop()),
            name => normalized.push(name),
        }
    }
    normalized
}
