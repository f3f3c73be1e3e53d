//! The directories of a cluster that is being recovered, from when they are locked until they are released.

mod admit;
mod homes;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use engine::base::error_kind::ErrorKind;
use engine::sys::owner::Owner;
use engine::text::escape::path as shown;
use machine::action::recovery::{Occupant, Recovery};

use crate::cluster::recover::place::{Place, real, remove};
use crate::cluster::recover::{Supply, journal};
use crate::error::{LoadError, cannot};
use crate::manifest::layout::{Layout, TABLESPACES};

pub const AUTO: &str = "postgresql.auto.conf";
pub const LOG: &str = "pg_wal";
/// In `postgresql.auto.conf` of a cluster that is not finished.
pub const UNFINISHED: &str = "lifeboat-has-not-finished-this-recovery";

/// Where a tablespace goes.
#[derive(Clone, Debug)]
pub struct Home {
    /// Its directory on this machine.
    pub dir: PathBuf,
    /// What its link in `pg_tblspc` says.
    pub link: PathBuf,
}

pub struct Site<'a> {
    pub recovery: &'a Recovery,
    pub layout: Layout,
    pub owner: Owner,
    /// True if the data directory has the path of the original.
    pub is_in_place: bool,
    pub data: Place,
    /// The WAL directory, and the target of its link; there is no link if `pg_wal` is a mount point.
    pub log: Option<(Place, Option<PathBuf>)>,
    pub homes: BTreeMap<u32, Home>,
    /// The tablespace directories outside the data directory, by path.
    pub apart: BTreeMap<PathBuf, Place>,
    /// The links of the cluster that is there, each with the directory that it leads to.
    pub old_links: BTreeMap<PathBuf, PathBuf>,
    /// Keeps a second recovery out.
    lock: Option<File>,
}

impl Drop for Site<'_> {
    fn drop(&mut self) {
        // What is left is removed by the next attempt. A journal of moves must stay until then.
        if self.lock.is_some() && !journal::is_under_way(&self.data) {
            self.places().for_each(|place| drop(place.clear()));
        }
    }
}

impl<'a> Site<'a> {
    /// Checks and locks the target directories, and creates their staging directories.
    pub fn claim(
        recovery: &'a Recovery,
        layout: Layout,
        owner: Owner,
        supply: &Supply<'_>,
    ) -> Result<Self, LoadError> {
        let data = Place::new(real(Path::new(&recovery.directory)), None);
        let original = layout.outside(&layout.data).filter(|path| path.is_absolute());
        let is_in_place = original.is_some_and(|original| real(&original) == data.dir);
        let (log, homes, apart, old_links, lock) = Default::default();
        let mut site =
            Self { recovery, layout, owner, is_in_place, data, log, homes, apart, old_links, lock };
        site.admit(&site.data.dir, supply)?;
        site.take_over_attempt()?;
        site.admit_occupant(supply)?;
        site.read_old_links();
        site.expect_known_names()?;
        site.log = site.log_place();
        if let Some((place, _)) = &site.log {
            site.admit_apart(place, supply)?;
        }
        let mut new = Vec::new();
        for space in site.layout.tablespaces.clone() {
            new.extend(site.choose_home(space.oid, Some(&space.name), &space.location, supply)?);
        }
        let mut places = vec![site.data.clone()];
        places.extend(site.log.iter().map(|(place, _)| place.clone()).chain(new));
        site.expect_room(supply)?;
        site.data.make(owner)?;
        site.take_lock()?;
        for place in places {
            site.prepare(place)?;
        }
        Ok(site)
    }

    pub fn is_delta(&self) -> bool {
        self.recovery.occupant == Occupant::Overwrite
    }

    /// The data directory first.
    pub fn places(&self) -> impl Iterator<Item = &Place> {
        [&self.data].into_iter().chain(self.log.iter().map(|(place, _)| place)).chain(self.apart.values())
    }

    pub fn directories(&self) -> Vec<PathBuf> {
        self.places().map(|place| place.dir.clone()).collect()
    }

    /// The staging directory for the WAL.
    pub fn log_stage(&self) -> PathBuf {
        self.log.as_ref().map_or_else(|| self.data.stage.join(LOG), |(place, _)| place.stage.clone())
    }

    /// Where the tablespace that goes to `home` is prepared.
    pub fn stage_of(&self, home: &Home) -> PathBuf {
        match (self.apart.get(&home.dir), home.dir.strip_prefix(&self.data.dir)) {
            (Some(place), _) => place.stage.clone(),
            (None, inner) => self.data.stage.join(inner.unwrap_or(Path::new(TABLESPACES))),
        }
    }

    /// Adds a tablespace that the WAL creates at `location`. Returns true if that adds an external directory.
    pub fn add_tablespace(
        &mut self,
        oid: u32,
        location: &Path,
        supply: &Supply<'_>,
    ) -> Result<bool, LoadError> {
        if self.homes.contains_key(&oid) {
            return Ok(false);
        }
        let new = self.choose_home(oid, None, location, supply)?;
        if let Some(place) = new.clone() {
            self.prepare(place.clone())?;
            // Replaying the WAL recreates all of its contents.
            let old = place.dir.join(&self.layout.version_directory);
            self.owner
                .act(|| if self.is_delta() { remove(&old) } else { Ok(()) })
                .map_err(cannot("remove", &old))?;
        }
        Ok(new.is_some())
    }

    fn take_lock(&mut self) -> Result<(), LoadError> {
        let dir = &self.data.dir;
        if self.lock.is_none() && dir.is_dir() {
            let file = File::open(dir).map_err(cannot("open", dir))?;
            if matches!(file.try_lock(), Err(fs::TryLockError::WouldBlock)) {
                return Err(LoadError::new(
                    ErrorKind::Busy,
                    format!("another recovery is at work in {}", shown(dir)),
                ));
            }
            self.lock = Some(file);
        }
        Ok(())
    }

    fn prepare(&mut self, mut place: Place) -> Result<(), LoadError> {
        place.make(self.owner)?;
        place.clear()?;
        if !self.is_delta() {
            place.make_stage(self.owner)?;
        }
        match &mut self.log {
            _ if place.dir == self.data.dir => self.data = place,
            Some((log, _)) if log.dir == place.dir => *log = place,
            _ => drop(self.apart.insert(place.dir.clone(), place)),
        }
        Ok(())
    }
}
