//! Inspects the target directories, and refuses those that must not be written to.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use engine::base::monitor::MonitorEvent;
use engine::repo::wal::base::SYSTEM_ID_KEY;
use engine::repo::wal::local::system_id_of;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::open_files::{external_data_dirs, identity, other_processes, systemd_service};
use engine::sys::{process, space};
use engine::text::escape::path as shown;
use engine::text::format;
use machine::action::recovery::ExistingClusterPolicy;
use machine::action::task::FailureCause;

use crate::cluster::archiver;
use crate::cluster::recover::directory::{
    ClusterDirectory, entry_names, exists, is_mount_point, remove, resolve_existing,
};
use crate::cluster::recover::target::{TargetCluster, UNFINISHED_MARKER, WAL_DIR};
use crate::cluster::recover::{RecoveryContext, journal};
use crate::cluster::{DIRECTORY_ROLE, TAR_ROLE};
use crate::error::{LoadError, cannot};
use crate::manifest::layout::EXCLUDED_PREFIX;

/// The lowest OID of a user's object; `initdb` assigns only lower ones.
const FIRST_USER_OID: u64 = 16384;
/// How long the server of a killed attempt may take to exit.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(60);

/// The process of a server that runs in `dir`, or keeps data there.
fn server_in(dir: &Path) -> Option<u32> {
    let wanted = identity(dir)?;
    let mut servers: Vec<_> = other_processes()
        .into_iter()
        .filter(|it| ["postgres", "postmaster"].contains(&&*it.program))
        .collect();
    servers.sort_by_cached_key(|server| (server.working_directory(), server.pid));
    servers.dedup_by_key(|server| server.working_directory());
    let uses = |process: u32| external_data_dirs(process).contains(&wanted);
    let found = servers.iter().find(|server| server.working_directory() == Some(wanted) || uses(server.pid));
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
    found.map(|server| server.pid).or(named.filter(is_hidden))
}

/// Stops the server that runs in `dir`, if it can.
fn stop_server(dir: &Path, context: &RecoveryContext<'_>) {
    let text = fs::read_to_string(dir.join("postmaster.pid")).unwrap_or_default();
    let is_there =
        |pid: &u32| identity(format!("/proc/{pid}/cwd")).is_some_and(|found| Some(found) == identity(dir));
    let Some(pid) = text
        .lines()
        .next()
        .and_then(|line| line.parse().ok())
        .filter(is_there)
        .filter(|_| server_in(dir).is_some())
    else {
        return;
    };
    context
        .browse
        .monitor
        .event(MonitorEvent::Warning(&format!("the server in {} has no tables, and is stopped", shown(dir))));
    let stop = match systemd_service(pid).filter(|unit| unit.starts_with("postgresql")) {
        Some(unit) => Invocation::new("systemctl", ["stop", &unit]),
        None => Invocation::shell(r#"kill -INT "$server""#).with_env("server", pid.to_string()),
    };
    let is_stopping = stop
        .without_secrets()
        .run(ChildInput::Nothing, Some(context.browse.interrupt))
        .is_ok_and(|end| end.is_success());
    let begun = Instant::now();
    while is_stopping && server_in(dir).is_some() && begun.elapsed() < SHUTDOWN_TIMEOUT {
        thread::sleep(Duration::from_millis(100));
    }
}

impl TargetCluster<'_> {
    /// Undoes and removes what a killed attempt has left.
    pub(super) fn clean_up_previous_attempt(&mut self) -> Result<(), LoadError> {
        self.take_lock()?;
        let dir = &self.data.dir;
        // Earlier releases staged here. Leave the directory alone if a user has started a server in it.
        let earlier = dir.join(".lifeboat-restore");
        let is_left = !earlier.join("postmaster.opts").exists() || earlier.join("lifeboat-recovery").exists();
        let own = self.data.staging_paths().into_iter().chain(is_left.then(|| earlier.clone()));
        for stage in own.chain(self.is_unfinished().then(|| dir.clone())).filter(|stage| stage.is_dir()) {
            let begun = Instant::now();
            while let Some(pid) = server_in(&stage) {
                if begun.elapsed() > SHUTDOWN_TIMEOUT {
                    return Err(LoadError::failed(format!(
                        "a server is running in {}, as process {pid}",
                        shown(&stage)
                    )));
                }
                thread::sleep(Duration::from_millis(100));
            }
        }
        journal::undo(&self.data, self.owner)?;
        self.data.remove_staging()?;
        if is_left { remove(&earlier).map_err(cannot("remove", &earlier)) } else { Ok(()) }
    }

    fn has_cluster(&self) -> bool {
        exists(&self.data.dir.join("PG_VERSION"))
    }

    fn is_unfinished(&self) -> bool {
        fs::read_to_string(self.data.dir.join("postgresql.auto.conf"))
            .is_ok_and(|text| text.contains(UNFINISHED_MARKER))
    }

    /// True if the cluster that is there is as `initdb` made it.
    fn is_unused(&self) -> bool {
        let (base, spaces) = (self.data.dir.join("base"), entry_names(&self.data.dir.join("pg_tblspc")));
        let databases = entry_names(&base);
        let files = databases.iter().flat_map(|database| entry_names(&base.join(database)));
        let is_own = |name: &std::ffi::OsString| {
            name.to_string_lossy().parse().is_ok_and(|oid: u64| oid >= FIRST_USER_OID)
        };
        !databases.is_empty()
            && spaces.is_empty()
            && !files.chain(databases.clone()).any(|name| is_own(&name))
    }

    /// True if a cluster is there that has been in use.
    pub(crate) fn has_used_cluster(&self) -> bool {
        self.has_cluster() && !self.is_unused() && !self.is_unfinished()
    }

    fn may_replace(&self) -> bool {
        match self.recovery.occupant {
            ExistingClusterPolicy::Refuse => false,
            ExistingClusterPolicy::SetAsideUnused => self.is_unused(),
            ExistingClusterPolicy::SetAside | ExistingClusterPolicy::Overwrite => true,
        }
    }

    /// The entries of the data directory that are replaced; a mount point for the WAL stays.
    pub(crate) fn old_contents(&self) -> Vec<std::ffi::OsString> {
        let mut contents = self.data.contents();
        contents.retain(|name| name != WAL_DIR || !is_mount_point(&self.data.dir.join(WAL_DIR)));
        contents
    }

    pub(super) fn check_existing_cluster(&self, context: &RecoveryContext<'_>) -> Result<(), LoadError> {
        let (dir, contents) = (&self.data.dir, self.old_contents());
        let is_cluster = self.has_cluster() || self.is_unfinished() || exists(&dir.join("global/pg_control"));
        let refuse = |why: &str| Err(LoadError::failed(format!("{} {why}", shown(dir))));
        if exists(dir) && !dir.is_dir() {
            return refuse("is not a directory");
        }
        if contents.is_empty() {
            return Ok(());
        }
        if !is_cluster {
            return refuse("is not empty, and holds no cluster: move its contents away first");
        }
        let is_other = |system: u64| context.dump.details.get(SYSTEM_ID_KEY) != Some(&system.to_string());
        // Installing the package has started it. A container would only start it again. Machines from one image share
        // the cluster's identifier, but only the original has an archiver.
        if self.may_replace()
            && self.is_unused()
            && self.layout.mounts.is_none()
            && (system_id_of(dir).is_ok_and(is_other) || !archiver::has_archiver(dir))
        {
            stop_server(dir, context);
        }
        if !self.may_replace() {
            return refuse("is not empty: it holds a cluster")
                .map_err(|error| error.with_cause(FailureCause::Exists));
        }
        if let Some(pid) = server_in(dir) {
            return Err(server_running_error(dir, pid));
        }
        if self.is_delta() && system_id_of(dir).is_ok_and(is_other) && !self.is_unused() {
            return refuse(
                "holds another cluster, which --delta would destroy; without it, that one is kept",
            );
        }
        match contents.iter().find(|name| !self.is_delta() && is_mount_point(&dir.join(name))) {
            Some(name) => refuse(&format!(
                "has the mount point {}, which cannot be set aside; --delta can write there",
                name.display()
            )),
            None => Ok(()),
        }
    }

    /// Fails if a server was started in any target directory since it was claimed.
    pub(crate) fn ensure_stopped(&self) -> Result<(), LoadError> {
        let mut occupied =
            self.cluster_dirs().filter(|place| !place.is_unstaged() && !place.contents().is_empty());
        occupied
            .find_map(|place| Some(server_running_error(&place.dir, server_in(&place.dir)?)))
            .map_or(Ok(()), Err)
    }

    pub(super) fn check_directory(&self, dir: &Path, context: &RecoveryContext<'_>) -> Result<(), LoadError> {
        let refused = |refusal: engine::restore::guard::RestoreRefusal| {
            LoadError::usage(format!("{refusal}; {}", refusal.remedy()))
        };
        context.guards.protected.check_path(dir).map_err(refused)?;
        if let Some(store) = context.guards.protected.store_inside(dir) {
            return Err(LoadError::usage(format!(
                "the repository {} is inside {}, whose contents are replaced: move it out, or name another directory",
                shown(&store),
                shown(dir)
            )));
        }
        // A cluster that was set aside there is no part of the original any more.
        let is_within = |own: &PathBuf| {
            dir.strip_prefix(resolve_existing(own))
                .is_ok_and(|rest| !rest.to_string_lossy().starts_with(EXCLUDED_PREFIX))
        };
        if !self.is_in_place && self.layout.directories().iter().any(|own| own.exists() && is_within(own)) {
            return Err(original_directory_error(dir));
        }
        Ok(())
    }

    /// Checks a directory outside the data directory.
    pub(super) fn check_external_directory(
        &self,
        place: &ClusterDirectory,
        context: &RecoveryContext<'_>,
    ) -> Result<(), LoadError> {
        let dir = &place.dir;
        self.check_directory(&place.own_entry.iter().fold(dir.clone(), |dir, only| dir.join(only)), context)?;
        if place.contents().is_empty() {
            return Ok(());
        }
        if let Some(pid) = server_in(dir) {
            return Err(server_running_error(dir, pid));
        }
        let is_linked = self.old_links.values().any(|old| old == dir) || dir.starts_with(&self.data.dir);
        let is_log = place.own_entry.is_some() || exists(&dir.join("archive_status")) || self.is_unfinished();
        // Directories that survived the loss of the data directory belong to the original too.
        let is_left = self.is_in_place
            && (!self.is_delta() || !self.has_cluster() || self.is_unused() || self.is_unfinished());
        let is_allowed = matches!(
            self.recovery.occupant,
            ExistingClusterPolicy::SetAside | ExistingClusterPolicy::Overwrite
        );
        match () {
            () if is_linked && self.may_replace() || is_left && is_log && is_allowed => Ok(()),
            () if is_left && is_log => {
                let text = format!("{} is not empty: it holds a part of a cluster", shown(dir));
                Err(LoadError::failed(text).with_cause(FailureCause::Exists))
            }
            () => Err(LoadError::failed(format!(
                "{} holds files that are not those of the cluster in {}: move them away, or name another place with --map",
                shown(dir),
                shown(&self.data.dir)
            ))),
        }
    }

    pub(super) fn check_free_space(&self, context: &RecoveryContext<'_>) -> Result<(), LoadError> {
        let mut needs: BTreeMap<u64, (&Path, u64, u64)> = BTreeMap::new();
        for file in context
            .dump
            .files
            .iter()
            .filter(|file| [DIRECTORY_ROLE, TAR_ROLE].contains(&file.role.as_str()) && !self.is_delta())
        {
            let home = file.subject.parse().ok().and_then(|oid| self.tablespaces.get(&oid));
            let dir = home.map_or(&self.data.dir, |home| &home.dir);
            let Some(room) = dir.ancestors().find_map(|above| space::free(above).ok()) else { continue };
            needs.entry(room.device).or_insert((dir, room.free_bytes, 0)).2 += file.bytes;
        }
        let Some((dir, free, needed)) = needs.into_values().find(|(_, free, needed)| free < needed) else {
            return Ok(());
        };
        let delta = if self.has_cluster() { "; --delta needs no room for a second cluster" } else { "" };
        let (needed, free) = (format::size(needed), format::size(free));
        Err(LoadError::failed(format!(
            "there is no room in {}: the cluster needs {needed}, and {free} are free{delta}",
            shown(dir)
        )))
    }
}

fn server_running_error(dir: &Path, pid: u32) -> LoadError {
    LoadError::failed(format!(
        "a server is running in {}, as process {pid}: stop it first, or name another directory",
        shown(dir)
    ))
}

pub(super) fn original_directory_error(dir: &Path) -> LoadError {
    LoadError::usage(format!(
        "{} is a place of the original cluster, which a copy must not touch",
        shown(dir)
    ))
}
