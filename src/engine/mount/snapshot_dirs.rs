//! The directories above the snapshots: `HOST/JOB/DATE_ID`, with a link `latest` on each level.
//!
//! The store is asked again when somebody lists one of them, follows `latest` or misses a name. An idle mount sends no
//! requests, and the last listing is kept while the store is unreachable.
//!
//! In a long history, a host's directory and the top-level `latest` are loaded lazily, on first access.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::SnapshotId;
use crate::base::time::{Clock as _, Timestamp};
use crate::repo::open::Repository;
use crate::repo::reloading::watch::SnapshotWatch;
use crate::repo::reloading::{ReadFailure, ReloadingRepository};
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::choose::name::{self, SnapshotFilter, SnapshotName};
use crate::repo::snapshot::choose::outline::HostSelection;
use crate::repo::snapshot::choose::{SnapshotList, host_of};
use crate::repo::tree::ChunkList;
use crate::sys::background::BackgroundTask;
use crate::sys::clock::SystemClock;
use crate::sys::parallel::lock;
use crate::text::format;

pub(crate) const LATEST: &str = "latest";
/// The directory of snapshots that were made without a job.
const NO_JOB: &str = "no-job";
const NAME_MAX_BYTES: usize = 240;
/// The shortest time between two listings of a remote store.
const REMOTE_REFRESH_INTERVAL: Duration = Duration::from_secs(3);
/// How long a listing waits for the store.
pub(crate) const REFRESH_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for `latest`. It is longer, because a stale target would go unnoticed.
pub(crate) const LATEST_REFRESH_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone)]
pub(crate) enum SnapshotDirEntry {
    /// A directory of hosts, jobs or snapshots, by its path.
    Dir(String),
    /// A link, by its target.
    Latest(String),
    Snapshot(SnapshotId, ChunkList),
}

#[derive(Default)]
pub(crate) struct SnapshotDir {
    /// The time of the newest snapshot below it.
    pub time: Timestamp,
    pub items: BTreeMap<String, (SnapshotDirEntry, Timestamp)>,
    /// The hosts to load before this directory can be listed in full.
    hosts_to_load: Option<HostSelection>,
    /// Items that can be entered, but would only repeat others in a listing.
    unlisted: BTreeSet<String>,
}

impl SnapshotDir {
    pub(crate) fn listed(&self) -> impl Iterator<Item = (&String, &(SnapshotDirEntry, Timestamp))> {
        self.items.iter().filter(|(name, _)| !self.unlisted.contains(*name))
    }
}

pub(crate) struct SnapshotDirs {
    state: Arc<SnapshotDirsState>,
    refresh_task: BackgroundTask,
}

struct SnapshotDirsState {
    watch: SnapshotWatch,
    repository: Repository,
    filter: SnapshotFilter,
    dirs: Mutex<HashMap<String, Arc<SnapshotDir>>>,
}

impl SnapshotDirs {
    pub(crate) fn open(
        source: Arc<ReloadingRepository>,
        filter: SnapshotFilter,
    ) -> Result<Self, ReadFailure> {
        let repository = source.repository().clone();
        let hosts: BTreeSet<String> =
            filter.hosts.iter().map(|host| name::strip_machine_suffix(host).to_owned()).collect();
        let is_filtered = filter.narrows();
        // An outline does not show which hosts have begun a job or a tag lately.
        let needs_newest = hosts.is_empty() && is_filtered;
        let watch = SnapshotWatch::new(source, HostSelection { hosts, needs_newest });
        let state = SnapshotDirsState { watch, repository, filter, dirs: Mutex::default() };
        state.read()?;
        if is_filtered && lock(&state.dirs).is_empty() {
            let text = format!(
                "no snapshot matches{}, so the mount is empty; see `lifeboat snapshots`",
                state.filter
            );
            state.repository.monitor().warn(&text);
        }
        Ok(Self { state: Arc::new(state), refresh_task: BackgroundTask::default() })
    }

    /// The directory `path` as it was last seen; empty if it is gone. The top has the empty path.
    pub(crate) fn get(&self, path: &str) -> Arc<SnapshotDir> {
        lock(&self.state.dirs).get(path).cloned().unwrap_or_default()
    }

    /// Reads the directory `path` if it is not loaded yet, however long that takes. Returns false if that has failed.
    pub(crate) fn load(&self, path: &str) -> bool {
        let Some(hosts) = self.get(path).hosts_to_load.clone() else { return true };
        self.state.watch.extend_selection(hosts);
        let warn = |error: &ReadFailure| {
            self.state.repository.monitor().warn(&format!("snapshots cannot be listed: {}", error.reason));
        };
        self.state.read().inspect_err(warn).is_ok()
    }

    /// Looks for new and forgotten snapshots.
    pub(crate) fn refresh(&self, timeout: Duration) {
        let state = Arc::clone(&self.state);
        let min_interval =
            if state.repository.client().is_remote() { REMOTE_REFRESH_INTERVAL } else { Duration::ZERO };
        self.refresh_task.run(min_interval, timeout, move || {
            if let Some(error) = state.read().err().filter(|error| error.kind != ErrorKind::Interrupted) {
                state.repository.monitor().warn(&format!("new snapshots are not shown: {}", error.reason));
            }
        });
    }
}

impl SnapshotDirsState {
    fn read(&self) -> Result<(), ReadFailure> {
        self.watch.poll(|mut list| {
            if let Some(skipped) = list.damage_warning(|host| self.filter.matches_host(host)) {
                self.repository.monitor().warn(&skipped.text);
            }
            list.snapshots.retain(|snapshot| self.filter.matches(snapshot));
            *lock(&self.dirs) = build_dirs(&list, &self.filter, SystemClock.now());
            Ok(())
        })
    }
}

/// Every directory above the snapshots of `list`, by its path.
fn build_dirs(
    list: &SnapshotList,
    filter: &SnapshotFilter,
    now: Timestamp,
) -> HashMap<String, Arc<SnapshotDir>> {
    let mut dirs: HashMap<String, (SnapshotDir, SnapshotList)> = HashMap::new();
    let shared = shared_names(list);
    for (snapshot, names) in list.snapshots.iter().flat_map(|snapshot| paths_of(snapshot, &shared)) {
        let Some(root) = snapshot.root.decode() else { continue };
        for (depth, name) in names.iter().enumerate() {
            let (dir, dir_snapshots) = dirs.entry(names[..depth].join("/")).or_default();
            let item = match depth {
                2 => SnapshotDirEntry::Snapshot(snapshot.id, root.clone()),
                _ => SnapshotDirEntry::Dir(names[..=depth].join("/")),
            };
            // The snapshots come oldest first, so the newest time stays.
            dir.items.insert(name.clone(), (item, snapshot.time));
            if depth == 0 && shared.contains(name) {
                dir.unlisted.insert(name.clone());
                continue;
            }
            dir.time = snapshot.time;
            dir_snapshots.snapshots.push(snapshot.clone());
            if list.is_abridged(snapshot) && (depth > 0 || list.is_outline) {
                let to_load = dir.hosts_to_load.get_or_insert_default();
                to_load.needs_newest = depth == 0;
                to_load.hosts.extend((depth > 0).then(|| snapshot.host.clone()));
            }
        }
    }
    let finish = |(path, (mut dir, dir_snapshots)): (String, (SnapshotDir, SnapshotList))| {
        if let (None, Ok(chosen)) =
            (&dir.hosts_to_load, dir_snapshots.choose(&SnapshotName::LATEST, filter, now))
        {
            let target = path_components(&chosen.snapshot)[path.split_terminator('/').count()..].join("/");
            dir.items.insert(LATEST.into(), (SnapshotDirEntry::Latest(target), chosen.snapshot.time));
        }
        (path, Arc::new(dir))
    };
    dirs.into_iter().map(finish).collect()
}

/// The names of hosts that are listed by machine, as in `web[d0a5]`. They lead to the snapshots of all those machines,
/// because a path must stay valid when a second machine with that name appears.
fn shared_names(list: &SnapshotList) -> BTreeSet<String> {
    let hosts = |is_cloned: bool| -> BTreeSet<String> {
        let snapshots = list.snapshots.iter().filter(|one| one.twin.is_some() == is_cloned);
        snapshots.map(|one| dir_name(one.current_host())).collect()
    };
    &hosts(true) - &hosts(false)
}

fn paths_of<'s>(snapshot: &'s Snapshot, shared: &BTreeSet<String>) -> Vec<(&'s Snapshot, [String; 3])> {
    let (names, host) = (path_components(snapshot), dir_name(snapshot.current_host()));
    let alias_path = shared.contains(&host).then(|| [host, names[1].clone(), names[2].clone()]);
    alias_path.into_iter().chain([names]).map(|names| (snapshot, names)).collect()
}

/// Host, job and own name. The time is local, as `lifeboat snapshots` shows it, but without colons, which
/// many programs take for the end of a host's name.
fn path_components(snapshot: &Snapshot) -> [String; 3] {
    let time = format::timestamp(snapshot.time).replace(' ', "_").replace(':', "-");
    let job = snapshot.job.as_deref().unwrap_or(NO_JOB);
    [dir_name(&host_of(snapshot)), dir_name(job), format!("{time}_{}", snapshot.id.short())]
}

/// Makes `name` a valid directory name. Names that collide as a result share the directory.
fn dir_name(name: &str) -> String {
    let mut sanitized = name.replace(|c: char| c == '/' || c.is_control(), "_");
    while sanitized.len() > NAME_MAX_BYTES {
        sanitized.pop();
    }
    if matches!(sanitized.as_str(), "" | "." | ".." | LATEST) {
        sanitized.push('_');
    }
    sanitized
}
