//! The directories of a cluster that is being recovered, from when they are locked until they are released.

mod checks;
mod locations;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use engine::base::error_kind::ErrorKind;
use engine::sys::owner::AccountIds;
use engine::text::escape::path as shown;
use machine::action::recovery::{ClusterRecovery, ExistingClusterPolicy};

use crate::cluster::recover::directory::{ClusterDirectory, remove, resolve_existing};
use crate::cluster::recover::{RecoveryContext, journal};
use crate::error::{LoadError, cannot};
use crate::manifest::layout::{ClusterLayout, TABLESPACES_DIR};

pub(crate) const AUTO_CONF: &str = "postgresql.auto.conf";
pub(crate) const WAL_DIR: &str = "pg_wal";
/// Marks the `postgresql.auto.conf` of an unfinished cluster.
pub(crate) const UNFINISHED_MARKER: &str = "lifeboat-has-not-finished-this-recovery";

/// Where a tablespace goes.
#[derive(Clone, Debug)]
pub(crate) struct TablespaceLocation {
    /// Its directory on this machine.
    pub dir: PathBuf,
    /// The target of its symlink in `pg_tblspc`.
    pub link: PathBuf,
}

pub(crate) struct TargetCluster<'a> {
    pub recovery: &'a ClusterRecovery,
    pub layout: ClusterLayout,
    pub owner: AccountIds,
    /// True if the data directory has the path of the original.
    pub is_in_place: bool,
    pub data: ClusterDirectory,
    /// The WAL directory, and the target of its link; there is no link if `pg_wal` is a mount point.
    pub wal: Option<(ClusterDirectory, Option<PathBuf>)>,
    pub tablespaces: BTreeMap<u32, TablespaceLocation>,
    /// The tablespace directories outside the data directory, by path.
    pub external: BTreeMap<PathBuf, ClusterDirectory>,
    /// The existing cluster's symlinks, each with its target directory.
    pub old_links: BTreeMap<PathBuf, PathBuf>,
    /// Prevents a concurrent recovery.
    lock: Option<File>,
}

impl Drop for TargetCluster<'_> {
    fn drop(&mut self) {
        // The next attempt removes any leftovers. A journal of moves must stay until then.
        if self.lock.is_some() && !journal::is_incomplete(&self.data) {
            self.cluster_dirs().for_each(|place| drop(place.remove_staging()));
        }
    }
}

impl<'a> TargetCluster<'a> {
    /// Checks and locks the target directories, and creates their staging directories.
    pub(crate) fn claim(
        recovery: &'a ClusterRecovery,
        layout: ClusterLayout,
        owner: AccountIds,
        context: &RecoveryContext<'_>,
    ) -> Result<Self, LoadError> {
        let data = ClusterDirectory::new(resolve_existing(Path::new(&recovery.directory)), None);
        let original = layout.to_host_path(&layout.data).filter(|path| path.is_absolute());
        let is_in_place = original.is_some_and(|original| resolve_existing(&original) == data.dir);
        let (wal_dir, locations, external_dirs, old_links, lock) = Default::default();
        let mut target = Self {
            recovery,
            layout,
            owner,
            is_in_place,
            data,
            wal: wal_dir,
            tablespaces: locations,
            external: external_dirs,
            old_links,
            lock,
        };
        target.check_directory(&target.data.dir, context)?;
        target.clean_up_previous_attempt()?;
        target.check_existing_cluster(context)?;
        target.read_old_links();
        target.check_map_names()?;
        target.wal = target.wal_directory();
        if let Some((place, _)) = &target.wal {
            target.check_external_directory(place, context)?;
        }
        let mut new = Vec::new();
        for tablespace in target.layout.tablespaces.clone() {
            new.extend(target.choose_tablespace_location(
                tablespace.oid,
                Some(&tablespace.name),
                &tablespace.location,
                context,
            )?);
        }
        let mut directories = vec![target.data.clone()];
        directories.extend(target.wal.iter().map(|(place, _)| place.clone()).chain(new));
        target.check_free_space(context)?;
        target.data.create(owner)?;
        target.take_lock()?;
        for directory in directories {
            target.prepare(directory)?;
        }
        Ok(target)
    }

    pub(crate) fn is_delta(&self) -> bool {
        self.recovery.occupant == ExistingClusterPolicy::Overwrite
    }

    /// All of the cluster's directories, the data directory first.
    pub(crate) fn cluster_dirs(&self) -> impl Iterator<Item = &ClusterDirectory> {
        [&self.data].into_iter().chain(self.wal.iter().map(|(place, _)| place)).chain(self.external.values())
    }

    pub(crate) fn directories(&self) -> Vec<PathBuf> {
        self.cluster_dirs().map(|place| place.dir.clone()).collect()
    }

    /// The staging directory for the WAL.
    pub(crate) fn wal_staging(&self) -> PathBuf {
        self.wal.as_ref().map_or_else(|| self.data.staging.join(WAL_DIR), |(place, _)| place.staging.clone())
    }

    /// Where the tablespace that goes to `location` is prepared.
    pub(crate) fn staging_of(&self, location: &TablespaceLocation) -> PathBuf {
        match (self.external.get(&location.dir), location.dir.strip_prefix(&self.data.dir)) {
            (Some(place), _) => place.staging.clone(),
            (None, inner) => self.data.staging.join(inner.unwrap_or(Path::new(TABLESPACES_DIR))),
        }
    }

    /// Adds a tablespace that the WAL creates at `location`. Returns true if that adds an external directory.
    pub(crate) fn add_tablespace(
        &mut self,
        oid: u32,
        location: &Path,
        context: &RecoveryContext<'_>,
    ) -> Result<bool, LoadError> {
        if self.tablespaces.contains_key(&oid) {
            return Ok(false);
        }
        let external_dir = self.choose_tablespace_location(oid, None, location, context)?;
        if let Some(directory) = external_dir.clone() {
            self.prepare(directory.clone())?;
            // Replaying the WAL recreates all of its contents.
            let version_dir = directory.dir.join(&self.layout.version_directory);
            self.owner
                .run_as(|| if self.is_delta() { remove(&version_dir) } else { Ok(()) })
                .map_err(cannot("remove", &version_dir))?;
        }
        Ok(external_dir.is_some())
    }

    fn take_lock(&mut self) -> Result<(), LoadError> {
        let dir = &self.data.dir;
        if self.lock.is_none() && dir.is_dir() {
            let file = File::open(dir).map_err(cannot("open", dir))?;
            if matches!(file.try_lock(), Err(fs::TryLockError::WouldBlock)) {
                return Err(LoadError::new(
                    ErrorKind::Busy,
                    format!("another recovery is running in {}", shown(dir)),
                ));
            }
            self.lock = Some(file);
        }
        Ok(())
    }

    fn prepare(&mut self, mut directory: ClusterDirectory) -> Result<(), LoadError> {
        directory.create(self.owner)?;
        directory.remove_staging()?;
        if !self.is_delta() {
            directory.create_staging(self.owner)?;
        }
        match &mut self.wal {
            _ if directory.dir == self.data.dir => self.data = directory,
            Some((log, _)) if log.dir == directory.dir => *log = directory,
            _ => drop(self.external.insert(directory.dir.clone(), directory)),
        }
        Ok(())
    }
}
