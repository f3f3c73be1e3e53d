//! The state of the replaced cluster that neither a base backup nor the WAL restores: slots, settings and server logs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Component, Path, PathBuf};

use machine::action::recovery::ClusterRole;

use crate::cluster::configuration::{self, ClusterConfig};
use crate::cluster::recover::directory::{entry_names, remove};
use crate::cluster::recover::target::{AUTO_CONF, TargetCluster};
use crate::manifest::layout::ConfigurationPaths;

/// The values of such settings may hold a password.
const SECRET_KEYWORDS: [&str; 5] = ["conninfo", "command", "password", "secret", "key"];

#[derive(Default)]
pub(crate) struct ReplacedCluster {
    slots: BTreeSet<String>,
    settings: BTreeMap<String, String>,
}

impl ReplacedCluster {
    /// If the cluster is lost, its base backup says which slots it had.
    pub(crate) fn read(target: &TargetCluster<'_>) -> Self {
        if !target.is_in_place || target.recovery.purpose == ClusterRole::Throwaway {
            return Self::default();
        }
        if !target.has_used_cluster() {
            return Self { slots: target.layout.slots.clone(), ..Self::default() };
        }
        let slots = entry_names(&target.data.dir.join("pg_replslot"))
            .into_iter()
            .filter_map(|name| name.into_string().ok());
        Self { slots: slots.collect(), settings: read_settings(target) }
    }

    /// Describes the lost slots and settings. Call this once the recovered cluster is in place.
    pub(crate) fn describe_losses(self, target: &TargetCluster<'_>) -> Vec<String> {
        let current_settings = read_settings(target);
        let format_setting = |(name, value): (String, String)| {
            if SECRET_KEYWORDS.iter().any(|word| name.contains(word)) {
                name
            } else {
                format!("{name} = '{value}'")
            }
        };
        let is_lost = |(name, value): &(String, String)| {
            current_settings.get(name) != Some(value) && !target.recovery.settings.contains_key(name)
        };
        let settings: Vec<String> = self.settings.into_iter().filter(is_lost).map(format_setting).collect();
        let lists = [
            (
                "these replication slots were not restored; recreate them, and set up their standbys and subscribers again",
                Vec::from_iter(self.slots),
            ),
            ("the replaced cluster had these settings, but the recovered one does not", settings),
        ];
        lists
            .into_iter()
            .filter(|(_, names)| !names.is_empty())
            .map(|(what, names)| format!("{what}: {}", names.join(", ")))
            .collect()
    }
}

/// Reads the server's paths on this machine, with no more than its account's permissions.
struct OwnerFileReader<'a>(&'a TargetCluster<'a>);

impl configuration::ConfigReader for OwnerFileReader<'_> {
    fn read(&mut self, path: &Path) -> Option<Vec<u8>> {
        let path = self.0.layout.to_host_path(path)?;
        self.0.owner.run_as_unprivileged(|| fs::read(path)).ok()
    }

    fn list(&mut self, directory: &Path) -> Option<Vec<String>> {
        Some(
            entry_names(&self.0.layout.to_host_path(directory)?)
                .into_iter()
                .filter_map(|name| name.into_string().ok())
                .collect(),
        )
    }
}

/// The settings in the files at the original's paths. Included files usually override the main file;
/// `postgresql.auto.conf` overrides all.
fn read_settings(target: &TargetCluster<'_>) -> BTreeMap<String, String> {
    let (data, files) = (&target.layout.data, &mut OwnerFileReader(target));
    let paths = target.layout.configuration.clone().unwrap_or_else(|| ConfigurationPaths::default_in(data));
    let mut config_files = ClusterConfig::read(paths.clone(), Vec::new(), files).files;
    let [main, ..] = paths.by_setting().map(|(_, path)| config_files.remove(path));
    let texts: Vec<Vec<u8>> = main
        .into_iter()
        .chain(config_files.into_values())
        .chain(configuration::ConfigReader::read(files, &data.join(AUTO_CONF)))
        .collect();
    texts
        .iter()
        .flat_map(|text| configuration::lines(text))
        .filter_map(configuration::parse_setting)
        .collect()
}

/// The server's log files in the replaced data directory. They show what led to the recovery.
pub(crate) fn server_logs(target: &TargetCluster<'_>) -> Vec<PathBuf> {
    let (data, log_dir) =
        (&target.data.dir, Path::new(target.layout.setting("log_directory").unwrap_or("log")));
    let log_dir = log_dir.strip_prefix(&target.layout.data).unwrap_or(log_dir);
    let is_in_data_dir = log_dir.file_name().is_some()
        && log_dir.components().all(|part| matches!(part, Component::Normal(_)));
    let collected = entry_names(&data.join(log_dir))
        .into_iter()
        .filter(|_| is_in_data_dir && !data.join(log_dir).is_symlink())
        .map(|name| log_dir.join(name));
    let is_log = |name: &PathBuf| {
        name.extension().is_some_and(|end| end == "log")
            || ["logfile", "serverlog"].map(Path::new).contains(&&**name)
    };
    let log_files = collected.chain(entry_names(data).into_iter().map(PathBuf::from).filter(is_log));
    log_files.filter(|path| target.is_in_place && data.join(path).is_file()).collect()
}

/// Hard-links the server logs into the new cluster; a delta leaves them in place. If a link fails, the file remains in
/// the old cluster.
pub(crate) fn keep_logs(target: &TargetCluster<'_>) {
    for path in
        server_logs(target).iter().filter(|_| !target.is_delta() && target.data.staging != target.data.dir)
    {
        let link_path = target.data.staging.join(path);
        let _ = target.owner.run_as_unprivileged(|| {
            link_path.parent().map_or(Ok(()), fs::create_dir_all)?;
            remove(&link_path)?;
            fs::hard_link(target.data.dir.join(path), &link_path)
        });
    }
}
