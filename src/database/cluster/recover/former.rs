//! The state of the replaced cluster that neither a base backup nor the WAL restores: slots, settings and server logs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Component, Path, PathBuf};

use machine::action::recovery::Purpose;

use crate::cluster::configuration::{self, Configuration};
use crate::cluster::recover::place::{names, remove};
use crate::cluster::recover::site::{AUTO, Site};
use crate::manifest::layout::ConfigurationPaths;

/// The values of such settings may hold a password.
const SECRET: [&str; 5] = ["conninfo", "command", "password", "secret", "key"];

#[derive(Default)]
pub struct Former {
    slots: BTreeSet<String>,
    settings: BTreeMap<String, String>,
}

impl Former {
    /// If the cluster is lost, its base backup says which slots it had.
    pub fn read(site: &Site<'_>) -> Self {
        if !site.is_in_place || site.recovery.purpose == Purpose::Throwaway {
            return Self::default();
        }
        if !site.has_former() {
            return Self { slots: site.layout.slots.clone(), ..Self::default() };
        }
        let slots =
            names(&site.data.dir.join("pg_replslot")).into_iter().filter_map(|name| name.into_string().ok());
        Self { slots: slots.collect(), settings: settings(site) }
    }

    /// Describes the lost slots and settings. Call this once the recovered cluster is in place.
    pub fn losses(self, site: &Site<'_>) -> Vec<String> {
        let now = settings(site);
        let shown = |(name, value): (String, String)| {
            if SECRET.iter().any(|word| name.contains(word)) { name } else { format!("{name} = '{value}'") }
        };
        let is_lost = |(name, value): &(String, String)| {
            now.get(name) != Some(value) && !site.recovery.settings.contains_key(name)
        };
        let settings: Vec<String> = self.settings.into_iter().filter(is_lost).map(shown).collect();
        let lists = [
            (
                "these replication slots are gone; create them again, and set up their standbys and subscribers anew",
                Vec::from_iter(self.slots),
            ),
            ("the replaced cluster had these settings, and the recovered one has not", settings),
        ];
        lists
            .into_iter()
            .filter(|(_, names)| !names.is_empty())
            .map(|(what, names)| format!("{what}: {}", names.join(", ")))
            .collect()
    }
}

/// Reads the server's paths on this machine, with no more than its account's permissions.
struct Files<'a>(&'a Site<'a>);

impl configuration::Reader for Files<'_> {
    fn read(&mut self, path: &Path) -> Option<Vec<u8>> {
        let path = self.0.layout.outside(path)?;
        self.0.owner.act_alone(|| fs::read(path)).ok()
    }

    fn list(&mut self, directory: &Path) -> Option<Vec<String>> {
        Some(
            names(&self.0.layout.outside(directory)?)
                .into_iter()
                .filter_map(|name| name.into_string().ok())
                .collect(),
        )
    }
}

/// The settings in the files at the original's paths. Included files usually override the main file;
/// `postgresql.auto.conf` overrides all.
fn settings(site: &Site<'_>) -> BTreeMap<String, String> {
    let (data, files) = (&site.layout.data, &mut Files(site));
    let paths = site.layout.configuration.clone().unwrap_or_else(|| ConfigurationPaths::usual(data));
    let mut found = Configuration::read(paths.clone(), Vec::new(), files).files;
    let [main, ..] = paths.each().map(|(_, path)| found.remove(path));
    let texts: Vec<Vec<u8>> = main
        .into_iter()
        .chain(found.into_values())
        .chain(configuration::Reader::read(files, &data.join(AUTO)))
        .collect();
    texts.iter().flat_map(|text| configuration::lines(text)).filter_map(configuration::setting).collect()
}

/// The server's log files in the replaced data directory. They show what led to the recovery.
pub fn logs(site: &Site<'_>) -> Vec<PathBuf> {
    let (data, named) = (&site.data.dir, Path::new(site.layout.setting("log_directory").unwrap_or("log")));
    let named = named.strip_prefix(&site.layout.data).unwrap_or(named);
    let is_below =
        named.file_name().is_some() && named.components().all(|part| matches!(part, Component::Normal(_)));
    let collected = names(&data.join(named))
        .into_iter()
        .filter(|_| is_below && !data.join(named).is_symlink())
        .map(|name| named.join(name));
    let is_log = |name: &PathBuf| {
        name.extension().is_some_and(|end| end == "log")
            || ["logfile", "serverlog"].map(Path::new).contains(&&**name)
    };
    let all = collected.chain(names(data).into_iter().map(PathBuf::from).filter(is_log));
    all.filter(|path| site.is_in_place && data.join(path).is_file()).collect()
}

/// Hard-links the server logs into the new cluster; a delta leaves them in place. If a link fails, the file remains in
/// the old cluster.
pub fn keep_logs(site: &Site<'_>) {
    for path in logs(site).iter().filter(|_| !site.is_delta() && site.data.stage != site.data.dir) {
        let new = site.data.stage.join(path);
        let _ = site.owner.act_alone(|| {
            new.parent().map_or(Ok(()), fs::create_dir_all)?;
            remove(&new)?;
            fs::hard_link(site.data.dir.join(path), &new)
        });
    }
}
