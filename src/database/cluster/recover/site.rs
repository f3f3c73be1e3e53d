//! Decides where each place of a cluster goes, and refuses those that must not be written.
//!
//! A cluster that goes into its original data directory gets all its original places. Any other holds its
//! tablespaces and its log inside its data directory, unless they are mapped, and never gets a place of the original.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use crate::base::error_kind::ErrorKind;
use crate::database::cluster::layout::{Layout, TABLESPACES, UNSAVED, joined};
use crate::database::cluster::recover::error::{RecoveryError, cannot};
use crate::database::cluster::recover::place::{Place, exists, is_mount_point, names, real, remove};
use crate::database::cluster::recover::{Supply, journal};
use crate::database::cluster::{PLACE, TAR};
use crate::repo::wal::base::SYSTEM;
use crate::repo::wal::local::system_of;
use crate::sys::holders::{data_elsewhere, holders, identity};
use crate::sys::owner::Owner;
use crate::sys::{process, space};
use crate::system::action::recovery::{Occupant, Recovery};
use crate::system::action::task::Cause;
use crate::text::escape::path as shown;
use crate::text::format;

pub const LOG: &str = "pg_wal";
/// In `postgresql.auto.conf` of a cluster that is not finished.
pub const UNFINISHED: &str = "lifeboat-has-not-finished-this-recovery";
/// The first number that `initdb` gives to nothing.
const FIRST_OWN_OID: u64 = 16384;
/// How long the server of a killed attempt may take to notice.
const ENDING: Duration = Duration::from_secs(60);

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
    /// The log's place, and the link to it; none if `pg_wal` is a mount point.
    pub log: Option<(Place, Option<PathBuf>)>,
    pub homes: BTreeMap<u32, Home>,
    /// The places of the tablespaces that lie outside the data directory, by their directories.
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

/// The process of a server that runs in `dir`, or keeps data there.
fn server_in(dir: &Path) -> Option<u32> {
    let wanted = identity(dir)?;
    let mut servers: Vec<_> =
        holders().into_iter().filter(|it| ["postgres", "postmaster"].contains(&&*it.program)).collect();
    servers.sort_by_key(|server| (server.directory, server.process));
    servers.dedup_by_key(|server| server.directory);
    let uses = |process: u32| data_elsewhere(process).contains(&wanted);
    let found = servers.iter().find(|server| server.directory == Some(wanted) || uses(server.process));
    // Another account's processes do not show their directories.
    let named = fs::read_to_string(dir.join("postmaster.pid"))
        .ok()
        .and_then(|text| text.lines().next()?.parse().ok());
    let is_hidden = |pid: &u32| {
        let program = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
        program.starts_with("post")
            && identity(format!("/proc/{pid}/cwd")).is_none()
            && process::is_alive(*pid)
    };
    found.map(|server| server.process).or(named.filter(is_hidden))
}

impl<'a> Site<'a> {
    /// Checks the places of the base backup, and makes their stages.
    pub fn claim(
        recovery: &'a Recovery,
        layout: Layout,
        owner: Owner,
        supply: &Supply<'_>,
    ) -> Result<Self, RecoveryError> {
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

    /// Where the log is prepared.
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

    /// Adds a tablespace that the log creates at `location`. Returns true if it has a new place.
    pub fn add_tablespace(
        &mut self,
        oid: u32,
        location: &Path,
        supply: &Supply<'_>,
    ) -> Result<bool, RecoveryError> {
        if self.homes.contains_key(&oid) {
            return Ok(false);
        }
        let new = self.choose_home(oid, None, location, supply)?;
        if let Some(place) = new.clone() {
            self.prepare(place.clone())?;
            // The log has all of its contents.
            let old = place.dir.join(&self.layout.version_directory);
            self.owner
                .act(|| if self.is_delta() { remove(&old) } else { Ok(()) })
                .map_err(cannot("remove", &old))?;
        }
        Ok(new.is_some())
    }

    fn take_lock(&mut self) -> Result<(), RecoveryError> {
        let dir = &self.data.dir;
        if self.lock.is_none() && dir.is_dir() {
            let file = File::open(dir).map_err(cannot("open", dir))?;
            if matches!(file.try_lock(), Err(fs::TryLockError::WouldBlock)) {
                return Err(RecoveryError::new(
                    ErrorKind::Busy,
                    format!("another recovery is at work in {}", shown(dir)),
                ));
            }
            self.lock = Some(file);
        }
        Ok(())
    }

    /// Undoes and removes what a killed attempt has left.
    fn take_over_attempt(&mut self) -> Result<(), RecoveryError> {
        self.take_lock()?;
        let dir = &self.data.dir;
        // Earlier releases have worked here; a server that somebody has started there makes it theirs.
        let earlier = dir.join(".lifeboat-restore");
        let is_left = !earlier.join("postmaster.opts").exists() || earlier.join("lifeboat-recovery").exists();
        let own = self.data.stages().into_iter().chain(is_left.then(|| earlier.clone()));
        for stage in own.chain(self.is_unfinished().then(|| dir.clone())).filter(|stage| stage.is_dir()) {
            let begun = Instant::now();
            while let Some(pid) = server_in(&stage) {
                if begun.elapsed() > ENDING {
                    return Err(RecoveryError::failed(format!(
                        "a server is running in {}, as process {pid}",
                        shown(&stage)
                    )));
                }
                thread::sleep(Duration::from_millis(100));
            }
        }
        journal::undo(&self.data, self.owner)?;
        self.data.clear()?;
        if is_left { remove(&earlier).map_err(cannot("remove", &earlier)) } else { Ok(()) }
    }

    fn has_cluster(&self) -> bool {
        exists(&self.data.dir.join("PG_VERSION"))
    }

    fn is_unfinished(&self) -> bool {
        fs::read_to_string(self.data.dir.join("postgresql.auto.conf"))
            .is_ok_and(|text| text.contains(UNFINISHED))
    }

    /// True if the cluster that is there is as `initdb` made it.
    fn is_unused(&self) -> bool {
        let (base, spaces) = (self.data.dir.join("base"), names(&self.data.dir.join("pg_tblspc")));
        let databases = names(&base);
        let files = databases.iter().flat_map(|database| names(&base.join(database)));
        let is_own = |name: &std::ffi::OsString| {
            name.to_string_lossy().parse().is_ok_and(|oid: u64| oid >= FIRST_OWN_OID)
        };
        !databases.is_empty()
            && spaces.is_empty()
            && !files.chain(databases.clone()).any(|name| is_own(&name))
    }

    fn may_replace(&self) -> bool {
        match self.recovery.occupant {
            Occupant::Refuse => false,
            Occupant::SetAsideUnused => self.is_unused(),
            Occupant::SetAside | Occupant::Overwrite => true,
        }
    }

    /// The entries of the data directory that are replaced; a mount point for the log stays.
    pub fn old_contents(&self) -> Vec<std::ffi::OsString> {
        let mut contents = self.data.contents();
        contents.retain(|name| name != LOG || !is_mount_point(&self.data.dir.join(LOG)));
        contents
    }

    fn admit_occupant(&self, supply: &Supply<'_>) -> Result<(), RecoveryError> {
        let (dir, contents) = (&self.data.dir, self.old_contents());
        let is_cluster = self.has_cluster() || self.is_unfinished() || exists(&dir.join("global/pg_control"));
        let refusal = match () {
            () if exists(dir) && !dir.is_dir() => "is not a directory".to_owned(),
            () if contents.is_empty() => return Ok(()),
            () if !is_cluster => {
                "is not empty, and holds no cluster: move its contents away first".to_owned()
            }
            () if !self.may_replace() => {
                let text = format!("{} is not empty: it holds a cluster", shown(dir));
                return Err(RecoveryError::failed(text).because(Cause::Exists));
            }
            () => {
                match server_in(dir) {
                    Some(pid) => return Err(running(dir, pid)),
                    None if self.is_delta() => {
                        let other = system_of(dir)
                            .ok()
                            .filter(|it| supply.dump.details.get(SYSTEM) != Some(&it.to_string()));
                        match other.filter(|_| !self.is_unused()) {
                        Some(_) => "holds another cluster, which --delta would destroy; without it, that one is kept".to_owned(),
                        None => return Ok(()),
                    }
                    }
                    None => match contents.iter().find(|name| is_mount_point(&dir.join(name))) {
                        Some(name) => format!(
                            "has the mount point {}, which cannot be set aside; --delta can write there",
                            name.display()
                        ),
                        None => return Ok(()),
                    },
                }
            }
        };
        Err(RecoveryError::failed(format!("{} {refusal}", shown(dir))))
    }

    /// Fails if a server was started in any place since it was claimed.
    pub fn expect_stopped(&self) -> Result<(), RecoveryError> {
        let mut occupied = self.places().filter(|place| !place.is_direct() && !place.contents().is_empty());
        occupied.find_map(|place| Some(running(&place.dir, server_in(&place.dir)?))).map_or(Ok(()), Err)
    }

    fn read_old_links(&mut self) {
        let dir = &self.data.dir;
        let spaces = names(&dir.join("pg_tblspc")).into_iter().map(|name| Path::new("pg_tblspc").join(name));
        for name in spaces.chain([LOG.into()]) {
            let Ok(link) = dir.join(&name).read_link() else { continue };
            let near = || Some(joined(dir.join(&name).parent()?, &link));
            let to = if link.is_absolute() { self.layout.outside(&link) } else { near() };
            self.old_links.extend(to.map(|to| (name.clone(), real(&to))));
        }
    }

    /// A location may be that of a tablespace which the log creates, but a name must be known.
    fn expect_known_names(&self) -> Result<(), RecoveryError> {
        let known: Vec<&str> =
            self.layout.tablespaces.iter().map(|space| space.name.as_str()).chain([LOG]).collect();
        match self.recovery.map.keys().find(|name| !name.starts_with('/') && !known.contains(&name.as_str()))
        {
            None => Ok(()),
            Some(name) => Err(RecoveryError::usage(format!(
                "the base backup has no place {name:?} to map; it has {}, and a later tablespace is named by its location",
                known.join(", ")
            ))),
        }
    }

    /// Where the place with one of these `names` is mapped to.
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

    fn log_place(&self) -> Option<(Place, Option<PathBuf>)> {
        let (own, recorded) = (self.data.dir.join(LOG), self.layout.log.as_deref());
        if is_mount_point(&own) {
            return Some((Place::new(own, None), None));
        }
        // The administrator may have moved the log since, and `pg_basebackup` does not tell where it was.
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

    /// Returns the tablespace's place, if that lies outside the data directory and is new.
    fn choose_home(
        &mut self,
        oid: u32,
        name: Option<&str>,
        location: &Path,
        supply: &Supply<'_>,
    ) -> Result<Option<Place>, RecoveryError> {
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
        // The log may drop a tablespace, and create another in its location.
        let is_shared = self.homes.values().any(|other| other.dir == home.dir) && name.is_some();
        if is_shared
            || self.log.as_ref().is_some_and(|(log, _)| log.dir == home.dir)
            || home.dir == self.data.dir
        {
            return Err(RecoveryError::usage(format!(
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

    fn admit(&self, dir: &Path, supply: &Supply<'_>) -> Result<(), RecoveryError> {
        let refused = |refusal: crate::restore::guard::Refusal| {
            RecoveryError::usage(format!("{refusal}; {}", refusal.remedy()))
        };
        supply.guards.protected.admit_place(dir).map_err(refused)?;
        if let Some(store) = supply.guards.protected.store_inside(dir) {
            return Err(RecoveryError::usage(format!(
                "the repository {} is inside {}, whose contents are replaced: move it out, or name another directory",
                shown(&store),
                shown(dir)
            )));
        }
        // A cluster that was set aside there is no part of the original any more.
        let is_within = |own: &PathBuf| {
            dir.strip_prefix(real(own)).is_ok_and(|rest| !rest.to_string_lossy().starts_with(UNSAVED))
        };
        if !self.is_in_place && self.layout.directories().iter().any(|own| own.exists() && is_within(own)) {
            return Err(of_original(dir));
        }
        Ok(())
    }

    /// Checks a place outside the data directory.
    fn admit_apart(&self, place: &Place, supply: &Supply<'_>) -> Result<(), RecoveryError> {
        let dir = &place.dir;
        self.admit(&place.only.iter().fold(dir.clone(), |dir, only| dir.join(only)), supply)?;
        if place.contents().is_empty() {
            return Ok(());
        }
        if let Some(pid) = server_in(dir) {
            return Err(running(dir, pid));
        }
        let is_linked = self.old_links.values().any(|old| old == dir) || dir.starts_with(&self.data.dir);
        let is_log = place.only.is_some() || exists(&dir.join("archive_status")) || self.is_unfinished();
        // What has outlived the data directory is the original's too.
        let is_left = self.is_in_place
            && (!self.is_delta() || !self.has_cluster() || self.is_unused() || self.is_unfinished());
        let is_allowed = matches!(self.recovery.occupant, Occupant::SetAside | Occupant::Overwrite);
        match () {
            () if is_linked && self.may_replace() || is_left && is_log && is_allowed => Ok(()),
            () if is_left && is_log => {
                let text = format!("{} is not empty: it holds a part of a cluster", shown(dir));
                Err(RecoveryError::failed(text).because(Cause::Exists))
            }
            () => Err(RecoveryError::failed(format!(
                "{} holds files that are not those of the cluster in {}: move them away, or name another place with --map",
                shown(dir),
                shown(&self.data.dir)
            ))),
        }
    }

    fn prepare(&mut self, mut place: Place) -> Result<(), RecoveryError> {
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

    fn expect_room(&self, supply: &Supply<'_>) -> Result<(), RecoveryError> {
        let mut needs: BTreeMap<u64, (&Path, u64, u64)> = BTreeMap::new();
        for file in supply
            .dump
            .files
            .iter()
            .filter(|file| [PLACE, TAR].contains(&file.role.as_str()) && !self.is_delta())
        {
            let home = file.subject.parse().ok().and_then(|oid| self.homes.get(&oid));
            let dir = home.map_or(&self.data.dir, |home| &home.dir);
            let Some(room) = dir.ancestors().find_map(|above| space::free(above).ok()) else { continue };
            needs.entry(room.device).or_insert((dir, room.bytes, 0)).2 += file.bytes;
        }
        let Some((dir, free, needed)) = needs.into_values().find(|(_, free, needed)| free < needed) else {
            return Ok(());
        };
        let delta = if self.has_cluster() { "; --delta needs no room for a second cluster" } else { "" };
        let (needed, free) = (format::size(needed), format::size(free));
        Err(RecoveryError::failed(format!(
            "there is no room in {}: the cluster needs {needed}, and {free} are free{delta}",
            shown(dir)
        )))
    }
}

fn running(dir: &Path, pid: u32) -> RecoveryError {
    RecoveryError::failed(format!(
        "a server is running in {}, as process {pid}: stop it first, or name another directory",
        shown(dir)
    ))
}

fn of_original(dir: &Path) -> RecoveryError {
    RecoveryError::usage(format!(
        "{} is a place of the original cluster, which a copy must not touch",
        shown(dir)
    ))
}
