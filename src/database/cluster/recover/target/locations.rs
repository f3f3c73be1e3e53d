//! Decides where the WAL and each tablespace go.
//!
//! A cluster that goes into its original data directory gets all its original locations. Any other keeps its
//! tablespaces and its WAL inside its data directory, unless they are mapped, and never uses a directory of the
//! original.

use std::path::{Path, PathBuf};

use engine::repo::wal::base::SYSTEM_ID_KEY;
use engine::repo::wal::local::system_id_of;
use engine::text::escape::path as shown;

use crate::cluster::recover::RecoveryContext;
use crate::cluster::recover::directory::{ClusterDirectory, entry_names, is_mount_point, resolve_existing};
use crate::cluster::recover::target::checks::original_directory_error;
use crate::cluster::recover::target::{TablespaceLocation, TargetCluster, WAL_DIR};
use crate::error::LoadError;
use crate::manifest::layout::{TABLESPACES_DIR, join_normalized};

impl TargetCluster<'_> {
    pub(super) fn read_old_links(&mut self) {
        let dir = &self.data.dir;
        let spaces =
            entry_names(&dir.join("pg_tblspc")).into_iter().map(|name| Path::new("pg_tblspc").join(name));
        for name in spaces.chain([WAL_DIR.into()]) {
            let Ok(link) = dir.join(&name).read_link() else { continue };
            let near = || Some(join_normalized(dir.join(&name).parent()?, &link));
            let to = if link.is_absolute() { self.layout.to_host_path(&link) } else { near() };
            self.old_links.extend(to.map(|to| (name.clone(), resolve_existing(&to))));
        }
    }

    /// A location may be that of a tablespace which the WAL creates, but a name must be known.
    pub(super) fn check_map_names(&self) -> Result<(), LoadError> {
        let known: Vec<&str> =
            self.layout.tablespaces.iter().map(|space| space.name.as_str()).chain([WAL_DIR]).collect();
        match self.recovery.map.keys().find(|name| !name.starts_with('/') && !known.contains(&name.as_str()))
        {
            None => Ok(()),
            Some(name) => Err(LoadError::usage(format!(
                "the base backup has no place {name:?} to map; it has {}, and a later tablespace is named by its location",
                known.join(", ")
            ))),
        }
    }

    /// Where the directory with one of these `names` is mapped to.
    fn mapped(&self, names: [Option<&Path>; 2]) -> Option<TablespaceLocation> {
        let (_, to) = self.recovery.map.iter().find(|(from, _)| names.contains(&Some(Path::new(from))))?;
        let link = self
            .layout
            .to_server_path(Path::new(to))
            .filter(|_| self.is_in_place)
            .unwrap_or_else(|| to.into());
        Some(TablespaceLocation { dir: resolve_existing(Path::new(to)), link })
    }

    /// The original `location`, for a cluster that is restored in place.
    fn original(&self, location: &Path) -> Option<TablespaceLocation> {
        let dir = self.layout.to_host_path(location).filter(|dir| self.is_in_place && dir.is_absolute())?;
        Some(TablespaceLocation { dir: resolve_existing(&dir), link: location.to_owned() })
    }

    pub(super) fn wal_directory(&self) -> Option<(ClusterDirectory, Option<PathBuf>)> {
        let (own, recorded) = (self.data.dir.join(WAL_DIR), self.layout.log.as_deref());
        if is_mount_point(&own) {
            return Some((ClusterDirectory::new(own, None), None));
        }
        // The administrator may have moved the WAL since, and `pg_basebackup` does not report where it was.
        let present = self
            .old_links
            .get(Path::new(WAL_DIR))
            .filter(|dir| dir.is_dir())
            .and_then(|dir| self.layout.to_server_path(dir));
        let destination = self
            .mapped([Some(Path::new(WAL_DIR)), recorded])
            .or_else(|| self.original(present.as_deref().or(recorded)?));
        destination
            .filter(|destination| !destination.dir.starts_with(&self.data.dir))
            .map(|destination| (ClusterDirectory::new(destination.dir, None), Some(destination.link)))
    }

    /// Returns the tablespace's directory, if that lies outside the data directory and is new.
    pub(super) fn choose_tablespace_location(
        &mut self,
        oid: u32,
        name: Option<&str>,
        location: &Path,
        context: &RecoveryContext<'_>,
    ) -> Result<Option<ClusterDirectory>, LoadError> {
        let inner = format!("{TABLESPACES_DIR}/{oid}");
        let own = TablespaceLocation { dir: self.data.dir.join(&inner), link: format!("../{inner}").into() };
        // The administrator may have moved it since.
        let is_same = system_id_of(&self.data.dir)
            .is_ok_and(|system| context.dump.details.get(SYSTEM_ID_KEY) == Some(&system.to_string()));
        let present =
            self.old_links.get(Path::new(&format!("pg_tblspc/{oid}"))).filter(|dir| is_same && dir.is_dir());
        let is_moved = |dir: &&PathBuf| {
            self.layout.to_host_path(location).is_none_or(|then| resolve_existing(&then) != **dir)
        };
        let present = present.filter(is_moved).and_then(|dir| self.layout.to_server_path(dir));
        let destination = self
            .mapped([name.map(Path::new), Some(location)])
            .or_else(|| self.original(present.as_deref().unwrap_or(location)))
            .unwrap_or(own);
        let place =
            ClusterDirectory::new(destination.dir.clone(), Some(self.layout.version_directory.clone()));
        let is_new =
            !destination.dir.starts_with(&self.data.dir) && !self.external.contains_key(&destination.dir);
        // The WAL may drop a tablespace, and create another in its location.
        let is_shared = self.tablespaces.values().any(|other| other.dir == destination.dir) && name.is_some();
        if is_shared
            || self.wal.as_ref().is_some_and(|(log, _)| log.dir == destination.dir)
            || destination.dir == self.data.dir
        {
            return Err(LoadError::usage(format!(
                "two places of the cluster cannot both go to {}",
                shown(&destination.dir)
            )));
        }
        if is_new {
            if !self.is_in_place
                && self
                    .layout
                    .to_host_path(location)
                    .is_some_and(|it| resolve_existing(&it) == destination.dir)
            {
                return Err(original_directory_error(&destination.dir));
            }
            self.check_external_directory(&place, context)?;
            self.external.insert(destination.dir.clone(), place.clone());
        }
        self.tablespaces.insert(oid, destination);
        Ok(is_new.then_some(place))
    }
}
