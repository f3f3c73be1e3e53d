//! Gives a recovered cluster its configuration.
//!
//! If it is restored in place, the files go back to their original paths. Otherwise they are gathered in its data
//! directory. What must differ from the original is added to `postgresql.auto.conf`, which overrides all other files.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use engine::repo::wal::name::WalFile;
use engine::sys::file::sync_file_system;
use engine::sys::process;
use engine::text::{escape, format};
use machine::action::recovery::ClusterRole;

use crate::cluster::configuration::{self, ClusterConfig, ConfigReader, is_original_path_setting};
use crate::cluster::recover::RecoveryContext;
use crate::cluster::recover::directory::{
    create_parents, create_private_dir, entry_names, exists, remove, with_suffix,
};
use crate::cluster::recover::fetch::{StagedBackup, write_private};
use crate::cluster::recover::replay::{REPLICATION_ORIGINS, ReplayOutcome, origins_setting};
use crate::cluster::recover::target::{AUTO_CONF, TargetCluster};
use crate::error::{LoadError, cannot};
use crate::manifest::layout::{ConfigurationPaths, join_normalized};

/// PostgreSQL's default for the number of replication origins.
const DEFAULT_ORIGINS: u64 = 10;
/// A sandbox server has none of the original's settings.
const SANDBOX_PREPARED_TRANSACTIONS: u32 = 1000;
/// Preloaded libraries that start no background work.
const PASSIVE_LIBRARIES: [&str; 6] =
    ["", "auto_explain", "passwordcheck", "pg_prewarm", "pg_stat_statements", "pgaudit"];
const MINIMAL_CONFIG_FILES: [&str; 3] =
    ["# The base backup has no configuration; these are the defaults.\n", "local all all peer\n", ""];

/// The configuration written for a recovered cluster.
#[derive(Default)]
pub(crate) struct AppliedConfig {
    /// The paths of the three main files, if any is not in its default location.
    pub paths: Option<ConfigurationPaths>,
    /// What was added to `postgresql.auto.conf`.
    pub added_settings: BTreeMap<String, String>,
    pub remarks: Vec<String>,
    /// Files outside the data directory that differ from the existing ones.
    differing_files: Vec<(PathBuf, Vec<u8>)>,
    /// The final `postgresql.auto.conf` of a delta, which lets servers start again.
    final_auto_conf: Option<Vec<u8>>,
    unarchived_wal: Option<PathBuf>,
}

/// Reads the configuration of a base backup that has not saved it: from its own files, or else from this machine.
struct FallbackConfigReader<'a>(&'a TargetCluster<'a>);

impl FallbackConfigReader<'_> {
    fn at<T: Send>(&self, path: &Path, read: impl FnOnce(&Path) -> io::Result<T> + Send) -> Option<T> {
        match path.strip_prefix(&self.0.layout.data) {
            Ok(inner) => Some(self.0.data.staging.join(inner))
                .filter(|path| !path.is_symlink())
                .and_then(|path| read(&path).ok()),
            Err(_) => self.0.owner.run_as_unprivileged(|| read(path)).ok(),
        }
    }
}

impl ConfigReader for FallbackConfigReader<'_> {
    fn read(&mut self, path: &Path) -> Option<Vec<u8>> {
        self.at(path, |path| fs::read(path))
    }

    fn list(&mut self, directory: &Path) -> Option<Vec<String>> {
        self.at(directory, |dir| {
            Ok(entry_names(dir).into_iter().filter_map(|name| name.into_string().ok()).collect())
        })
    }
}

/// The directory of Debian's configuration for the data directory `data`, if this machine has one.
fn debian_directory(data: &Path, major: u32) -> Option<PathBuf> {
    let version_dir = PathBuf::from(format!("/etc/postgresql/{major}"));
    let is_for_data = |dir: &PathBuf| {
        let text = fs::read(dir.join("postgresql.conf")).unwrap_or_default();
        let mut settings = configuration::lines(&text).filter_map(configuration::parse_setting);
        settings.any(|(name, value)| name == "data_directory" && Path::new(&value) == data)
    };
    entry_names(&version_dir).into_iter().map(|name| version_dir.join(name)).find(is_for_data)
}

pub(crate) fn configure(
    target: &TargetCluster<'_>,
    staged_backup: &StagedBackup,
    replay_outcome: &ReplayOutcome,
    major: u32,
    context: &RecoveryContext<'_>,
) -> Result<AppliedConfig, LoadError> {
    let (stage, purpose) = (&target.data.staging, target.recovery.purpose);
    let mut config =
        AppliedConfig { unarchived_wal: staged_backup.unarchived_wal.clone(), ..AppliedConfig::default() };
    let mut auto_conf = Vec::new();
    if purpose == ClusterRole::Throwaway {
        config.add(
            "max_prepared_transactions",
            replay_outcome.limits.prepared_transactions().max(SANDBOX_PREPARED_TRANSACTIONS),
        );
        config.add(origins_setting(major), origin_count(stage).max(REPLICATION_ORIGINS));
        config.add("max_logical_replication_workers", 0);
        replay_outcome.wal_size_settings.iter().for_each(|(name, value)| config.add(name, value));
    } else {
        config.place_files(target, staged_backup, replay_outcome, major)?;
        config.add_differences(target, staged_backup, replay_outcome, major, context);
        let is_unwanted = |name: &str, value: &str| {
            !target.is_in_place && is_original_path_setting(name, value)
                || purpose == ClusterRole::Standby && name.starts_with("recovery_target")
        };
        auto_conf = configuration::comment_out(&staged_backup.auto_conf, is_unwanted);
    }
    config.added_settings.extend(target.recovery.settings.clone());
    auto_conf.extend(
        config
            .added_settings
            .iter()
            .flat_map(|(name, value)| configuration::format_setting(name, value).into_bytes()),
    );
    // The backup of a standby stays a standby only if it is restored in place.
    let stays_standby = target.is_in_place && !replay_outcome.has_run && purpose != ClusterRole::Throwaway;
    let signals = ["standby.signal", "recovery.signal"].map(|name| stage.join(name));
    target
        .owner
        .run_as(|| signals.iter().filter(|_| !stays_standby).try_for_each(|path| remove(path)))
        .map_err(cannot("clean up", stage))?;
    if purpose == ClusterRole::Standby {
        write_private(target.owner, &signals[0], b"")?;
    }
    if target.is_delta() {
        config.final_auto_conf = Some(auto_conf);
    } else {
        write_private(target.owner, &stage.join(AUTO_CONF), &auto_conf)?;
    }
    Ok(config)
}

/// The number of replication origins whose progress the cluster in `data` records.
fn origin_count(data: &Path) -> u64 {
    data.join("pg_logical/replorigin_checkpoint").metadata().map_or(0, |stat| stat.len() / 16)
}

impl AppliedConfig {
    fn add(&mut self, name: &str, value: impl ToString) {
        self.added_settings.insert(name.to_owned(), value.to_string());
    }

    fn place_files(
        &mut self,
        target: &TargetCluster<'_>,
        staged_backup: &StagedBackup,
        replay_outcome: &ReplayOutcome,
        major: u32,
    ) -> Result<(), LoadError> {
        let (layout, stage) = (&target.layout, &target.data.staging);
        let mut cluster_config = match layout.configuration.clone() {
            Some(paths) => ClusterConfig { paths, files: staged_backup.configuration.clone() },
            None => {
                let debian =
                    debian_directory(&layout.data, major).filter(|_| !exists(&stage.join("postgresql.conf")));
                let paths = ConfigurationPaths::default_in(debian.as_ref().unwrap_or(&layout.data));
                ClusterConfig::read(paths, Vec::new(), &mut FallbackConfigReader(target))
            }
        };
        for (name, path) in layout.certificates() {
            // A container has its own certificates, and an existing certificate may have been renewed.
            let is_usable = layout.mounts.is_some() && target.is_in_place || path.exists();
            if let Some(contents) = cluster_config.files.remove(&path).filter(|_| !is_usable) {
                write_private(target.owner, &stage.join(name), &contents)?;
                self.add(name, name);
                self.remarks.push(format!(
                    "{} is not on this machine; it was restored to the data directory as {name}",
                    escape::path(&path)
                ));
            }
        }
        let default_paths = ConfigurationPaths::default_in(&layout.data);
        if target.is_in_place && cluster_config.files.contains_key(&cluster_config.paths.main) {
            match self.restore_external_files(target, &cluster_config) {
                Ok(()) => {
                    self.paths = (cluster_config.paths.by_setting() != default_paths.by_setting())
                        .then_some(cluster_config.paths);
                    return Ok(());
                }
                Err(error) => self
                    .remarks
                    .push(format!("{}, so the configuration is in the data directory", error.message)),
            }
            self.differing_files.clear();
        }
        for (name, text) in cluster_config.self_contained_files(&layout.data) {
            let path = stage.join(&name);
            let create_parent = || path.parent().map_or(Ok(()), fs::create_dir_all);
            target.owner.run_as(create_parent).map_err(cannot("write", &path))?;
            write_private(target.owner, &path, &text)?;
        }
        if !exists(&stage.join("postgresql.conf")) {
            replay_outcome.wal_size_settings.iter().for_each(|(name, value)| self.add(name, value));
            // Without its configuration, nothing else would give the server the limits that its data may need.
            replay_outcome.limits.settings().for_each(|(name, value)| self.add(name, value));
        }
        for ((_, path), text) in ConfigurationPaths::default_in(stage)
            .by_setting()
            .into_iter()
            .zip(MINIMAL_CONFIG_FILES)
            .filter(|((_, path), _)| !exists(path))
        {
            write_private(target.owner, path, text.as_bytes())?;
            let name = path.file_name().unwrap_or_default().display();
            self.remarks.extend(
                (!text.is_empty())
                    .then(|| format!("the base backup has no {name}, so a minimal one was created")),
            );
        }
        Ok(())
    }

    /// Writes the files outside the data directory that are missing, and notes those that differ.
    fn restore_external_files(
        &mut self,
        target: &TargetCluster<'_>,
        cluster_config: &ClusterConfig,
    ) -> Result<(), LoadError> {
        let external_path =
            |path: &Path| target.layout.to_host_path(path).filter(|_| !path.starts_with(&target.layout.data));
        let ensure_dir = |dir: &Path| {
            let create = || create_parents(dir).and_then(|()| create_private_dir(dir, target.owner));
            // Debian's programs read the configuration of each cluster, whoever runs them.
            let make_readable =
                || fs::set_permissions(dir, std::os::unix::fs::PermissionsExt::from_mode(0o755));
            if exists(dir) {
                Ok(())
            } else {
                create().and_then(|()| target.owner.run_as(make_readable)).map_err(cannot("create", dir))
            }
        };
        for (path, text) in
            cluster_config.files.iter().filter_map(|(path, text)| Some((external_path(path)?, text)))
        {
            match fs::read(&path) {
                Ok(there) if there == *text => {}
                Ok(_) => self.differing_files.push((path, text.clone())),
                Err(_) => ensure_dir(&join_normalized(&path, ".."))
                    .and_then(|()| write_external_file(target, &path, text, None))?,
            }
        }
        cluster_config
            .paths
            .directories
            .iter()
            .filter_map(|dir| external_path(dir))
            .try_for_each(|dir| ensure_dir(&dir))
    }

    fn add_differences(
        &mut self,
        target: &TargetCluster<'_>,
        staged_backup: &StagedBackup,
        replay_outcome: &ReplayOutcome,
        major: u32,
        context: &RecoveryContext<'_>,
    ) {
        let (layout, purpose) = (&target.layout, target.recovery.purpose);
        let added_before = self.added_settings.clone();
        replay_outcome
            .limits
            .raised_since(&staged_backup.control.limits)
            .for_each(|(name, value)| self.add(name, value));
        let (setting, origins) = (origins_setting(major), origin_count(&target.data.staging));
        if origins > layout.setting(setting).and_then(|count| count.parse().ok()).unwrap_or(DEFAULT_ORIGINS) {
            // The WAL does not record the raised limit, so use twice the current count.
            self.add(setting, 2 * origins);
        }
        let raised = self.added_settings.iter().filter(|(name, _)| !added_before.contains_key(*name));
        let raised: Vec<String> = raised.map(|(name, value)| format!("{name} = {value}")).collect();
        if !raised.is_empty() {
            self.remarks.push(format!(
                "{AUTO_CONF} now sets the limits that were raised after the base backup: {}",
                raised.join(", ")
            ));
        }
        let prepared_count = entry_names(&target.data.staging.join("pg_twophase")).len() as u64;
        if prepared_count > 0 && purpose != ClusterRole::Standby {
            let count = format::pluralize(prepared_count, "transaction was", "transactions were");
            self.remarks.push(format!(
                "{count} prepared at the recovery point; pg_prepared_xacts shows what to commit or roll back"
            ));
        }
        if replay_outcome.has_new_unlogged {
            let text = "unlogged tables that the base backup does not list are empty too; \
                        find them in pg_class with relpersistence = 'u'";
            self.remarks.push(text.into());
        }
        if purpose == ClusterRole::Copy {
            self.add("archive_mode", "off");
        }
        if purpose == ClusterRole::Copy && !target.is_in_place {
            if layout.setting("synchronous_standby_names").is_some() {
                self.add("synchronous_standby_names", "");
            }
            let preloaded = layout.settings.get("shared_preload_libraries");
            // The setting is unknown if the backup used a replication-only role.
            if preloaded
                .is_none_or(|all| all.split(',').any(|name| !PASSIVE_LIBRARIES.contains(&name.trim())))
            {
                self.add("max_worker_processes", 0);
                let text = "background workers are disabled so that jobs of extensions such as pg_cron cannot reach the original; \
                            this also disables parallel queries. To enable them, run ALTER SYSTEM RESET max_worker_processes and restart";
                self.remarks.push(text.into());
            }
            if layout.has_subscriptions || origins > 0 {
                self.add("max_logical_replication_workers", 0);
                let text = "subscriptions are disabled, because they would consume changes meant for the original; \
                            to enable them, run ALTER SYSTEM RESET max_logical_replication_workers";
                self.remarks.push(text.into());
            }
        }
        if purpose == ClusterRole::Standby {
            self.add("primary_slot_name", "");
            // By default it follows the latest timeline, which may belong to a server that was promoted by mistake.
            let target_timeline =
                target.recovery.replay.as_ref().map_or(u32::MAX, |replay| replay.stretch.timeline);
            let files = entry_names(&target.wal_staging())
                .into_iter()
                .filter_map(|name| WalFile::parse(name.to_str()?));
            if let Some(later_timeline) =
                files.map(WalFile::timeline).filter(|timeline| *timeline > target_timeline).max()
            {
                self.add("recovery_target_timeline", target_timeline);
                self.remarks.push(format!(
                    "the WAL contains the later timeline {later_timeline}, so recovery_target_timeline is set to {target_timeline}"
                ));
            }
            if !["primary_slot_name", "restore_command"]
                .iter()
                .any(|name| target.recovery.settings.contains_key(*name))
            {
                let text = "the standby gets all further WAL from its primary; a replication slot (--set primary_slot_name=…) \
                            makes the primary keep it";
                self.remarks.push(text.into());
            }
            let primary = primary_conninfo(target, context);
            if !target.recovery.settings.contains_key("primary_conninfo") {
                self.remarks.push(format!(
                    "the standby follows \"{primary}\"; use --set primary_conninfo=… for another primary"
                ));
            }
            self.add("primary_conninfo", primary);
        }
    }

    /// Replaces the files that differ, once the cluster is in place. Returns the paths where old files are kept.
    pub(crate) fn finish(&mut self, target: &TargetCluster<'_>) -> Result<Vec<PathBuf>, LoadError> {
        let mut kept_paths = Vec::from_iter(self.unarchived_wal.take());
        for (path, text) in std::mem::take(&mut self.differing_files) {
            let mut numbered = (1..).map(|number: u64| with_suffix(&path, &format!("replaced-{number}")));
            let backup_path = numbered.find(|aside| !exists(aside)).unwrap_or_default();
            match write_external_file(target, &path, &text, Some(&backup_path)) {
                Ok(()) => kept_paths.push(backup_path),
                Err(error) => self
                    .remarks
                    .push(format!("{}; the file is unchanged, and differs from the backup", error.message)),
            }
        }
        if let Some(auto_conf) = self.final_auto_conf.take() {
            write_private(target.owner, &target.data.dir.join(AUTO_CONF), &auto_conf)?;
        }
        sync_file_system(&target.data.dir)?;
        Ok(kept_paths)
    }
}

/// Writes a file of the configuration with no more than the account's permissions; the old file is copied to `aside`.
fn write_external_file(
    target: &TargetCluster<'_>,
    path: &Path,
    text: &[u8],
    backup_path: Option<&Path>,
) -> Result<(), LoadError> {
    let write = || {
        use std::io::Write as _;
        use std::os::unix::fs::OpenOptionsExt as _;
        let mut file = fs::File::options().write(true).create(true).truncate(false).mode(0o640).open(path)?;
        backup_path.map(|aside| fs::copy(path, aside)).transpose()?;
        file.write_all(text)?;
        file.set_len(text.len() as u64)?;
        file.sync_all()
    };
    target.owner.run_as_unprivileged(write).map_err(cannot("write", path))
}

/// How a standby reaches the server that the backup was made from.
fn primary_conninfo(target: &TargetCluster<'_>, context: &RecoveryContext<'_>) -> String {
    let (details, layout) = (&context.dump.details, &target.layout);
    let is_local =
        |host: &&String| host.starts_with('/') || ["localhost", "127.0.0.1", "::1"].contains(&host.as_str());
    let recorded_host = details.get("socket").or(details.get("host"));
    let socket =
        layout.setting("unix_socket_directories").and_then(|all| all.split(',').next()).map(str::trim);
    let host = match recorded_host.filter(|host| !is_local(host)) {
        Some(remote) => Some(remote.as_str()),
        None if process::host_name() == context.snapshot.host => recorded_host.map(String::as_str).or(socket),
        None => Some(context.snapshot.host.as_str()),
    };
    let port = details.get("port").map(String::as_str).or(layout.setting("port"));
    let user = details.get("user").map(String::as_str);
    let format_parameter = |(name, value): (&str, Option<&str>)| {
        let value = value?.replace('\\', "\\\\").replace('\'', "\\'").replace(' ', "\\ ");
        Some(format!("{name}={value}"))
    };
    [("host", host), ("port", port), ("user", user)]
        .into_iter()
        .filter_map(format_parameter)
        .collect::<Vec<_>>()
        .join(" ")
}
