//! State shared between requests: the repository, the last snapshot listing, and cached sizes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use crossbeam_channel::bounded;
use engine::base::error_kind::{ErrorKind, chain};
use engine::base::ids::SnapshotId;
use engine::base::lru::Lru;
use engine::base::monitor::{Interrupt, Silent};
use engine::browse::growth::Growth;
use engine::browse::path::SnapPath;
use engine::browse::reading::Reading;
use engine::browse::sizes::Sizes;
use engine::repo::following::watch::SnapshotWatch;
use engine::repo::following::{Source, Unread};
use engine::repo::hosts::{self, members};
use engine::repo::keys::revoke::{self, RevokeError};
use engine::repo::layout::host_for_key;
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::belongs;
use engine::repo::snapshot::choose::name::plain;
use engine::repo::snapshot::choose::outline::Wanted;
use engine::repo::tree::Entry;
use engine::sys::errand::Errand;
use engine::sys::parallel::{self, lock};
use monitoring::health::picture::Health;

use crate::access::Access;
use crate::catalogue::{Catalogue, Share};

/// The minimum interval between checks for new snapshots, except for pages that list those of a local store.
const LOOK_PAUSE: Duration = Duration::from_secs(3);
/// How long a page waits for the store's snapshots or for the status, before it shows what was last known.
const LOOK_PATIENCE: Duration = Duration::from_secs(3);
/// How long a page waits for the sizes of its folders.
const SIZES_PATIENCE: Duration = Duration::from_millis(80);
/// Maximum directories in the growth cache, over all entries.
const GROWTH_ROWS_MAX: u64 = 50_000;

pub struct SiteOptions {
    pub share: Option<Share>,
    /// What a command needs to reach the same repository, each word with a space before it.
    pub command_options: String,
    /// Takes one line about a download.
    pub log: Box<dyn Fn(&str) + Send + Sync>,
    /// Evaluates the hosts' health, if that is possible. It is not called in a share.
    pub status: Box<dyn Fn() -> Option<Health> + Send + Sync>,
}

pub struct Site {
    pub access: Access,
    pub(super) options: SiteOptions,
    pub(super) source: Arc<Source>,
    pub(super) sizes: Sizes,
    pub(super) growth: Mutex<Lru<[u8; 32], Arc<Growth>>>,
    watch: SnapshotWatch,
    catalogue: Mutex<Arc<Catalogue>>,
    health: Mutex<Option<Arc<Health>>>,
    looking: Errand,
    judging: Errand,
    /// Ends the count of sizes that is under way.
    counting: Mutex<Interrupt>,
    is_stale: AtomicBool,
    has_met_damage: AtomicBool,
}

pub(super) fn reading<'a>(repository: &'a IndexedRepository, interrupt: &'a Interrupt) -> Reading<'a> {
    Reading { repository, monitor: &Silent, interrupt, threads: parallel::workers(0).min(4) }
}

impl Site {
    pub fn open(
        indexed: IndexedRepository,
        access: Access,
        options: SiteOptions,
    ) -> Result<Arc<Self>, Unread> {
        let source = Arc::new(Source::new(indexed));
        let hosts = options.share.iter().map(|share| plain(&share.host).to_owned()).collect();
        let site = Self {
            access,
            options,
            watch: SnapshotWatch::new(Arc::clone(&source), Wanted { hosts, needs_newest: false }),
            source,
            sizes: Sizes::default(),
            growth: Mutex::new(Lru::new(GROWTH_ROWS_MAX)),
            catalogue: Mutex::default(),
            health: Mutex::default(),
            looking: Errand::default(),
            judging: Errand::default(),
            counting: Mutex::default(),
            is_stale: AtomicBool::new(false),
            has_met_damage: AtomicBool::new(false),
        };
        site.load()?;
        // The host may have had another name before.
        site.options.share.iter().try_for_each(|share| site.enter(&share.host, None))?;
        Ok(Arc::new(site))
    }

    /// Reads the snapshots of `host`, and of the host that has made `snapshot`, unless they are already loaded.
    pub(super) fn enter(&self, host: &str, snapshot: Option<SnapshotId>) -> Result<(), Unread> {
        let catalogue = self.catalogue();
        let has_made = |name: &String| snapshot.is_some_and(|id| belongs(&host_for_key(name), &id));
        let meant =
            catalogue.closed.iter().filter(|(shown, names)| *shown == host || names.iter().any(has_made));
        let wanted =
            Wanted { hosts: meant.flat_map(|(_, names)| names).cloned().collect(), needs_newest: false };
        if wanted.hosts.is_empty() {
            return Ok(());
        }
        self.watch.open(wanted);
        self.load()
    }

    pub fn catalogue(&self) -> Arc<Catalogue> {
        Arc::clone(&lock(&self.catalogue))
    }

    pub fn has_met_damage(&self) -> bool {
        self.has_met_damage.load(Ordering::Relaxed)
    }

    /// True if the last check for new snapshots has failed.
    pub(super) fn is_stale(&self) -> bool {
        self.is_stale.load(Ordering::Relaxed)
    }

    /// Where `path` of the site is on its host.
    pub(super) fn on_host(&self, path: &SnapPath) -> SnapPath {
        self.options.share.as_ref().map_or_else(|| path.clone(), |share| share.path.join(path))
    }

    /// Warns the operator of the site.
    pub(super) fn report(&self, kind: ErrorKind, why: &str) {
        self.has_met_damage.fetch_or(kind == ErrorKind::Damage, Ordering::Relaxed);
        self.source.repository().listener().warn(why);
    }

    fn load(&self) -> Result<(), Unread> {
        self.watch.look(|mut list| {
            let (indexed, never) = (self.source.current(), Interrupt::default());
            let repository = indexed.repository();
            let revoked = match revoke::refuse(repository.client(), repository.keyring()) {
                Err(error @ RevokeError::Revoked) => return Err(Unread::new(ErrorKind::Key, chain(&error))),
                epoch => epoch.unwrap_or_default().revoked,
            };
            if let Err(error) = members::note_renames(repository, &mut list.snapshots, &revoked, |_| true) {
                self.report(
                    ErrorKind::Failed,
                    &format!("renamed hosts keep their old names: {}", chain(&error)),
                );
            }
            let read = Catalogue::read(
                &reading(&indexed, &never),
                &list,
                self.options.share.as_ref(),
                &self.catalogue(),
            );
            let catalogue = read.map_err(|error| Unread::new(error.kind(), chain(&error)))?;
            catalogue.damage.iter().for_each(|why| self.report(ErrorKind::Damage, why));
            *lock(&self.catalogue) = Arc::new(catalogue);
            Ok(())
        })
    }

    /// Looks for new and forgotten snapshots, unless that was just done and it is not urgent.
    pub(super) fn look(self: &Arc<Self>, is_urgent: bool) {
        let site = Arc::clone(self);
        self.looking.run(if is_urgent { Duration::ZERO } else { LOOK_PAUSE }, LOOK_PATIENCE, move || {
            let failure = site.load().err().filter(|unread| unread.kind != ErrorKind::Interrupted);
            site.is_stale.store(failure.is_some(), Ordering::Relaxed);
            failure.inspect(|unread| {
                site.report(unread.kind, &format!("new snapshots are not shown: {}", unread.why))
            });
        });
    }

    /// True if the status is not shown, because it would fetch every record of a long history.
    pub(super) fn skips_health(&self) -> bool {
        let repository = self.source.repository();
        repository.client().is_distant()
            && !self.catalogue().closed.is_empty()
            && !hosts::is_cached(repository)
    }

    pub(super) fn health(self: &Arc<Self>) -> Option<Arc<Health>> {
        if self.skips_health() {
            return None;
        }
        let site = Arc::clone(self);
        self.judging.run(LOOK_PAUSE, LOOK_PATIENCE, move || {
            let health = (site.options.status)();
            *lock(&site.health) = health.map(Arc::new);
        });
        lock(&self.health).clone()
    }

    /// Computes the sizes of the folders in `entries`. A slow count continues in the background until another page
    /// starts one.
    pub(super) fn count_sizes(self: &Arc<Self>, entries: &[Entry]) {
        let unknown: Vec<Entry> =
            entries.iter().filter(|one| self.sizes.known(one).is_none()).cloned().collect();
        if unknown.is_empty() {
            return;
        }
        let (site, interrupt, (running, ended)) = (Arc::clone(self), Interrupt::default(), bounded::<()>(0));
        std::mem::replace(&mut *lock(&self.counting), interrupt.clone()).set();
        // Whatever fails here only leaves a size unknown.
        let _ = thread::Builder::new().spawn(move || {
            let indexed = site.source.current();
            unknown.iter().for_each(|folder| drop(site.sizes.count(&reading(&indexed, &interrupt), folder)));
            drop(running);
        });
        let _ = ended.recv_timeout(SIZES_PATIENCE);
    }
}
