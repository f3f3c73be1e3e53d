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
use crate::repo::following::watch::SnapshotWatch;
use crate::repo::following::{Source, Unread};
use crate::repo::open::Repository;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::choose::name::{self, Filter, SnapshotName};
use crate::repo::snapshot::choose::outline::Wanted;
use crate::repo::snapshot::choose::{SnapshotList, host_of};
use crate::repo::tree::ChunkList;
use crate::sys::clock::SystemClock;
use crate::sys::errand::Errand;
use crate::sys::parallel::lock;
use crate::text::format;

pub const LATEST: &str = "latest";
/// The directory of snapshots that were made without a job.
const NO_JOB: &str = "no-job";
const NAME_MAX_BYTES: usize = 240;
/// The shortest time between two listings of a remote store.
const DISTANT_PAUSE: Duration = Duration::from_secs(3);
/// How long a listing waits for the store.
pub const PATIENCE: Duration = Duration::from_secs(3);
/// The same for `latest`, where nothing would show that the answer is outdated.
pub const LATEST_PATIENCE: Duration = Duration::from_secs(30);

#[derive(Clone)]
pub enum Item {
    /// A directory of hosts, jobs or snapshots, by its path.
    Shelf(String),
    /// A link, by its target.
    Latest(String),
    Snapshot(SnapshotId, ChunkList),
}

#[derive(Default)]
pub struct Shelf {
    /// The time of the newest snapshot below it.
    pub time: Timestamp,
    pub items: BTreeMap<String, (Item, Timestamp)>,
    /// What must be read before it can be shown whole.
    closed: Option<Wanted>,
    /// Items that can be entered, but would only repeat others in a listing.
    unlisted: BTreeSet<String>,
}

impl Shelf {
    pub fn listed(&self) -> impl Iterator<Item = (&String, &(Item, Timestamp))> {
        self.items.iter().filter(|(name, _)| !self.unlisted.contains(*name))
    }
}

pub struct Shelves {
    listing: Arc<Listing>,
    looking: Errand,
}

struct Listing {
    watch: SnapshotWatch,
    repository: Repository,
    filter: Filter,
    shelves: Mutex<HashMap<String, Arc<Shelf>>>,
}

impl Shelves {
    pub fn open(source: Arc<Source>, filter: Filter) -> Result<Self, Unread> {
        let repository = source.repository().clone();
        let hosts: BTreeSet<String> = filter.hosts.iter().map(|host| name::plain(host).to_owned()).collect();
        let is_filtered = Filter { machine: None, ..filter.clone() } != Filter::default();
        // An outline does not show which hosts have begun a job or a tag lately.
        let needs_newest = hosts.is_empty() && is_filtered;
        let watch = SnapshotWatch::new(source, Wanted { hosts, needs_newest });
        let listing = Listing { watch, repository, filter, shelves: Mutex::default() };
        listing.read()?;
        if is_filtered && lock(&listing.shelves).is_empty() {
            let text = format!(
                "no snapshot matches{}, so the mount is empty; see `lifeboat snapshots`",
                listing.filter
            );
            listing.repository.listener().warn(&text);
        }
        Ok(Self { listing: Arc::new(listing), looking: Errand::default() })
    }

    /// The directory `path` as it was last seen; empty if it is gone. The top has the empty path.
    pub fn get(&self, path: &str) -> Arc<Shelf> {
        lock(&self.listing.shelves).get(path).cloned().unwrap_or_default()
    }

    /// Reads the directory `path` if it is not loaded yet, however long that takes. Returns false if that has failed.
    pub fn enter(&self, path: &str) -> bool {
        let Some(wanted) = self.get(path).closed.clone() else { return true };
        self.listing.watch.open(wanted);
        let warn = |unread: &Unread| {
            self.listing.repository.listener().warn(&format!("snapshots cannot be listed: {}", unread.why));
        };
        self.listing.read().inspect_err(warn).is_ok()
    }

    /// Looks for new and forgotten snapshots.
    pub fn look(&self, patience: Duration) {
        let listing = Arc::clone(&self.listing);
        let pause = if listing.repository.client().is_distant() { DISTANT_PAUSE } else { Duration::ZERO };
        self.looking.run(pause, patience, move || {
            if let Some(unread) = listing.read().err().filter(|unread| unread.kind != ErrorKind::Interrupted)
            {
                listing.repository.listener().warn(&format!("new snapshots are not shown: {}", unread.why));
            }
        });
    }
}

impl Listing {
    fn read(&self) -> Result<(), Unread> {
        self.watch.look(|mut list| {
            if let Some(skipped) = list.damage(|host| self.filter.fits_host(host)) {
                self.repository.listener().warn(&skipped.text);
            }
            list.snapshots.retain(|snapshot| self.filter.fits(snapshot));
            *lock(&self.shelves) = arrange(&list, &self.filter, SystemClock.now());
            Ok(())
        })
    }
}

/// Every directory above the snapshots of `list`, by its path.
fn arrange(list: &SnapshotList, filter: &Filter, now: Timestamp) -> HashMap<String, Arc<Shelf>> {
    let mut shelves: HashMap<String, (Shelf, SnapshotList)> = HashMap::new();
    let shared = shared_names(list);
    for (snapshot, names) in list.snapshots.iter().flat_map(|snapshot| paths_of(snapshot, &shared)) {
        let Some(root) = snapshot.root.read() else { continue };
        for (depth, name) in names.iter().enumerate() {
            let (shelf, below) = shelves.entry(names[..depth].join("/")).or_default();
            let item = match depth {
                2 => Item::Snapshot(snapshot.id, root.clone()),
                _ => Item::Shelf(names[..=depth].join("/")),
            };
            // The snapshots come oldest first, so the newest time stays.
            shelf.items.insert(name.clone(), (item, snapshot.time));
            if depth == 0 && shared.contains(name) {
                shelf.unlisted.insert(name.clone());
                continue;
            }
            shelf.time = snapshot.time;
            below.snapshots.push(snapshot.clone());
            if list.is_abridged(snapshot) && (depth > 0 || list.is_outline) {
                let closed = shelf.closed.get_or_insert_default();
                closed.needs_newest = depth == 0;
                closed.hosts.extend((depth > 0).then(|| snapshot.host.clone()));
            }
        }
    }
    let finish = |(path, (mut shelf, below)): (String, (Shelf, SnapshotList))| {
        if let (None, Ok(chosen)) = (&shelf.closed, below.choose(&SnapshotName::LATEST, filter, now)) {
            let target = names_of(&chosen.snapshot)[path.split_terminator('/').count()..].join("/");
            shelf.items.insert(LATEST.into(), (Item::Latest(target), chosen.snapshot.time));
        }
        (path, Arc::new(shelf))
    };
    shelves.into_iter().map(finish).collect()
}

/// The names of hosts that are listed by machine, as in `web[d0a5]`. They lead to the snapshots of all those machines,
/// because a path must stay valid when a second machine with that name appears.
fn shared_names(list: &SnapshotList) -> BTreeSet<String> {
    let hosts = |has_twin: bool| -> BTreeSet<String> {
        let snapshots = list.snapshots.iter().filter(|one| one.twin.is_some() == has_twin);
        snapshots.map(|one| plain(one.current_host())).collect()
    };
    &hosts(true) - &hosts(false)
}

fn paths_of<'s>(snapshot: &'s Snapshot, shared: &BTreeSet<String>) -> Vec<(&'s Snapshot, [String; 3])> {
    let (names, host) = (names_of(snapshot), plain(snapshot.current_host()));
    let second = shared.contains(&host).then(|| [host, names[1].clone(), names[2].clone()]);
    second.into_iter().chain([names]).map(|names| (snapshot, names)).collect()
}

/// Host, job and own name. The time is local, as `lifeboat snapshots` shows it, but without colons, which
/// many programs take for the end of a host's name.
fn names_of(snapshot: &Snapshot) -> [String; 3] {
    let time = format::timestamp(snapshot.time).replace(' ', "_").replace(':', "-");
    let job = snapshot.job.as_deref().unwrap_or(NO_JOB);
    [plain(&host_of(snapshot)), plain(job), format!("{time}_{}", snapshot.id.short())]
}

/// Makes `name` a valid directory name. Names that collide as a result share the directory.
fn plain(name: &str) -> String {
    let mut plain = name.replace(|c: char| c == '/' || c.is_control(), "_");
    while plain.len() > NAME_MAX_BYTES {
        plain.pop();
    }
    if matches!(plain.as_str(), "" | "." | ".." | LATEST) {
        plain.push('_');
    }
    plain
}
