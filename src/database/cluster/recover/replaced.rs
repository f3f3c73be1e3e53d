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
        Self { slots: slots.collect(), settings: settings(target) }
    }

    /// Describes the lost slots and settings. Call this once the recovered cluster is in place.
    pub(crate) fn losses(self, target: &TargetCluster<'_>) -> Vec<String> {
        let now = settings(target);
        let shown = |(name, value): (String, String)| {
            if SECRET_KEYWORDS.iter().any(|word| name.contains(word)) {
                name
            } else {
                format!("{name} = '{value}'")
            }
        };
        let is_lost = |(name, value): &(String, String)| {
            now.get(name) != Some(value) && !target.recovery.settings.contains_key(name)
        };
        let settings: Vec<String> = self.settings.into_iter().filter(is_lost).map(shown).collect();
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
fn settings(target: &TargetCluster<'_>) -> BTreeMap<String, String> {
    let (data, files) = (&target.layout.data, &mut OwnerFileReader(target));
    let paths = target.layout.configuration.clone().unwrap_or_else(|| ConfigurationPaths::default_in(data));
    let mut found = ClusterConfig::read(paths.clone(), Vec::new(), files).files;
    let [main, ..] = paths.by_setting().map(|(_, path)| found.remove(path));
    let texts: Vec<Vec<u8>> = main
        .into_iter()
        .chain(found.into_values())
        .chain(configuration::ConfigReader::read(files, &data.join(AUTO_CONF)))
        .collect();
    texts.iter().flat_map(|text| configuration::lines(text)).filter_map(configuration::setting).collect()
}

/// The server's log files in the replaced data directory. They show what led to the recovery.
pub(crate) fn server_logs(target: &TargetCluster<'_>) -> Vec<PathBuf> {
    let (data, named) =
        (&target.data.dir, Path::new(target.layout.setting("log_directory").unwrap_or("log")));
    let named = named.strip_prefix(&target.layout.data).unwrap_or(named);
    let is_below =
        named.file_name().is_some() && named.components().all(|part| matches!(part, Component::Normal(_)));
    let collected = entry_names(&data.join(named))
        .into_iter()
        .filter(|_| is_below && !data.join(named).is_symlink())
        .map(|name| named.join(name));
    let is_log = |name: &PathBuf| {
        name.extension().is_some_and(|end| end == "log")
            || ["logfile", "serverlog"].map(Path::new).contains(&&**name)
    };
    let all = collected.chain(entry_names(data).into_iter().map(PathBuf::from).filter(is_log));
    all.filter(|path| target.is_in_place && data.join(path).is_file()).collect()
}

/// Hard-links the server logs into the new cluster; a delta leaves them in place. If a link fails, the file remains in
/// the old cluster.
pub(crate) fn keep_logs(target: &TargetCluster<'_>) {
    for path in
        server_logs(target).iter().filter(|_| !target.is_delta() && target.data.staging != target.data.dir)
    {
        let new = target.data.staging.join(path);
        let _ = target.owner.run_as_unprivileged(|| {
            new.parent().map_or(Ok(()), fs::create_dir_all)?;
            remove(&new)?;
            fs::hard_link(target.data.dir.join(path), &new)
        });
    }
}
