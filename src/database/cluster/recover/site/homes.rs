//! Decides where the WAL and each tablespace go.
//!
//! A cluster that goes into its original data directory gets all its original locations. Any other keeps its
//! tablespaces and its WAL inside its data directory, unless they are mapped, and never uses a directory of the
//! original.

use std::path::{Path, PathBuf};

use engine::repo::wal::base::SYSTEM;
use engine::repo::wal::local::system_of;
use engine::text::escape::path as shown;

use crate::cluster::recover::Supply;
use crate::cluster::recover::place::{Place, is_mount_point, names, real};
use crate::cluster::recover::site::admit::of_original;
use crate::cluster::recover::site::{Home, LOG, Site};
use crate::error::LoadError;
use crate::manifest::layout::{TABLESPACES, joined};

impl Site<'_> {
    pub(super) fn read_old_links(&mut self) {
        let dir = &self.data.dir;
        let spaces = names(&dir.join("pg_tblspc")).into_iter().map(|name| Path::new("pg_tblspc").join(name));
        for name in spaces.chain([LOG.into()]) {
            let Ok(link) = dir.join(&name).read_link() else { continue };
            let near = || Some(joined(dir.join(&name).parent()?, &link));
            let to = if link.is_absolute() { self.layout.outside(&link) } else { near() };
            self.old_links.extend(to.map(|to| (name.clone(), real(&to))));
        }
    }

    /// A location may be that of a tablespace which the WAL creates, but a name must be known.
    pub(super) fn expect_known_names(&self) -> Result<(), LoadError> {
        let known: Vec<&str> =
            self.layout.tablespaces.iter().map(|space| space.name.as_str()).chain([LOG]).collect();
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
    fn mapped(&self, names: [Option<&Path>; 2]) -> Option<Home> {
        let (_, to) = self.recovery.map.iter().find(|(from, _)| names.contains(&Some(Path::new(from))))?;
        let link =
            self.layout.inside(Path::new(to)).filter(|_| self.is_in_place).unwrap_or_else(|| to.into());
        Some(Home { dir: real(Path::new(to)), link })
    }

    /// The original `location`, for a cluster that is restored in place.
    fn original(&self, location: &Path) -> Option<Home> {
        let dir = self.layout.outside(location).filter(|dir| self.is_in_place && dir.is_absolute())?;
        Some(Home { dir: real(&dir), link: location.to_owned() })
    }

    pub(super) fn log_place(&self) -> Option<(Place, Option<PathBuf>)> {
        let (own, recorded) = (self.data.dir.join(LOG), self.layout.log.as_deref());
        if is_mount_point(&own) {
            return Some((Place::new(own, None), None));
        }
        // The administrator may have moved the WAL since, and `pg_basebackup` does not report where it was.
        let present = self
            .old_links
            .get(Path::new(LOG))
            .filter(|dir| dir.is_dir())
            .and_then(|dir| self.layout.inside(dir));
        let home = self
            .mapped([Some(Path::new(LOG)), recorded])
            .or_else(|| self.original(present.as_deref().or(recorded)?));
        home.filter(|home| !home.dir.starts_with(&self.data.dir))
            .map(|home| (Place::new(home.dir, None), Some(home.link)))
    }

    /// Returns the tablespace's directory, if that lies outside the data directory and is new.
    pub(super) fn choose_home(
        &mut self,
        oid: u32,
        name: Option<&str>,
        location: &Path,
        supply: &Supply<'_>,
    ) -> Result<Option<Place>, LoadError> {
        let inner = format!("{TABLESPACES}/{oid}");
        let own = Home { dir: self.data.dir.join(&inner), link: format!("../{inner}").into() };
        // The administrator may have moved it since.
        let is_same = system_of(&self.data.dir)
            .is_ok_and(|system| supply.dump.details.get(SYSTEM) == Some(&system.to_string()));
        let present =
            self.old_links.get(Path::new(&format!("pg_tblspc/{oid}"))).filter(|dir| is_same && dir.is_dir());
        let is_moved = |dir: &&PathBuf| self.layout.outside(location).is_none_or(|then| real(&then) != **dir);
        let present = present.filter(is_moved).and_then(|dir| self.layout.inside(dir));
        let home = self
            .mapped([name.map(Path::new), Some(location)])
            .or_else(|| self.original(present.as_deref().unwrap_or(location)))
            .unwrap_or(own);
        let place = Place::new(home.dir.clone(), Some(self.layout.version_directory.clone()));
        let is_new = !home.dir.starts_with(&self.data.dir) && !self.apart.contains_key(&home.dir);
        // The WAL may drop a tablespace, and create another in its location.
        let is_shared = self.homes.values().any(|other| other.dir == home.dir) && name.is_some();
        if is_shared
            || self.log.as_ref().is_some_and(|(log, _)| log.dir == home.dir)
            || home.dir == self.data.dir
        {
            return Err(LoadError::usage(format!(
                "two places of the cluster cannot both go to {}",
                shown(&home.dir)
            )));
        }
        if is_new {
            if !self.is_in_place && self.layout.outside(location).is_some_and(|it| real(&it) == home.dir) {
                return Err(of_original(&home.dir));
            }
            self.admit_apart(&place, supply)?;
            self.apart.insert(home.dir.clone(), place.clone());
        }
        self.homes.insert(oid, home);
        Ok(is_new.then_some(place))
    }
}
