//! State shared between requests: the repository, the last snapshot listing, and cached sizes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use crossbeam_channel::bounded;
use engine::base::error_kind::{ErrorKind, chain};
use engine::base::ids::SnapshotId;
use engine::base::lru::Lru;
use engine::base::monitor::{Interrupt, NullMonitor};
use engine::browse::browse_context::BrowseContext;
use engine::browse::growth::GrowthReport;
use engine::browse::path::SnapPath;
use engine::browse::sizes::DirectorySizes;
use engine::repo::hosts::{self, info};
use engine::repo::keys::revoke::{self, RevokeError};
use engine::repo::layout::host_for_key;
use engine::repo::read::IndexedRepository;
use engine::repo::reloading::watch::SnapshotWatch;
use engine::repo::reloading::{ReadFailure, ReloadingRepository};
use engine::repo::snapshot::choose::name::strip_machine_suffix;
use engine::repo::snapshot::choose::outline::HostSelection;
use engine::repo::snapshot::id_belongs_to;
use engine::repo::tree::TreeEntry;
use engine::sys::background::BackgroundTask;
use engine::sys::parallel::{self, lock};
use monitoring::health::report::HealthReport;

use crate::access::AccessControl;
use crate::catalogue::{SharedFolder, SiteCatalogue};

/// The minimum interval between checks for new snapshots, except for pages that list those of a local store.
const REFRESH_INTERVAL: Duration = Duration::from_secs(3);
/// How long a page waits for the store's snapshots or for the status, before it shows what was last known.
const REFRESH_WAIT: Duration = Duration::from_secs(3);
/// How long a page waits for the sizes of its folders.
const SIZES_WAIT: Duration = Duration::from_millis(80);
/// Maximum directories in the growth cache, over all entries.
const GROWTH_ROWS_MAX: u64 = 50_000;

pub struct SiteOptions {
    pub share: Option<SharedFolder>,
    /// The command-line options that select the same repository, each preceded by a space.
    pub command_options: String,
    /// Logs one line about a download.
    pub log: Box<dyn Fn(&str) + Send + Sync>,
    /// Evaluates the hosts' health, if that is possible. It is not called in a share.
    pub status: Box<dyn Fn() -> Option<HealthReport> + Send + Sync>,
}

pub struct PortalSite {
    pub access: AccessControl,
    pub(super) options: SiteOptions,
    pub(super) source: Arc<ReloadingRepository>,
    pub(super) sizes: DirectorySizes,
    pub(super) growth: Mutex<Lru<[u8; 32], Arc<GrowthReport>>>,
    watch: SnapshotWatch,
    catalogue: Mutex<Arc<SiteCatalogue>>,
    health: Mutex<Option<Arc<HealthReport>>>,
    snapshot_refresh: BackgroundTask,
    health_refresh: BackgroundTask,
    /// Cancels the running folder size calculation.
    size_count_interrupt: Mutex<Interrupt>,
    is_stale: AtomicBool,
    has_seen_damage: AtomicBool,
}

pub(super) fn browse_context<'a>(
    repository: &'a IndexedRepository,
    interrupt: &'a Interrupt,
) -> BrowseContext<'a> {
    BrowseContext { repository, monitor: &NullMonitor, interrupt, threads: parallel::worker_count(0).min(4) }
}

impl PortalSite {
    pub fn open(
        indexed: IndexedRepository,
        access: AccessControl,
        options: SiteOptions,
    ) -> Result<Arc<Self>, ReadFailure> {
        let source = Arc::new(ReloadingRepository::new(indexed));
        let hosts = options.share.iter().map(|share| strip_machine_suffix(&share.host).to_owned()).collect();
        let site = Self {
            access,
            options,
            watch: SnapshotWatch::new(Arc::clone(&source), HostSelection { hosts, needs_newest: false }),
            source,
            sizes: DirectorySizes::default(),
            growth: Mutex::new(Lru::new(GROWTH_ROWS_MAX)),
            catalogue: Mutex::default(),
            health: Mutex::default(),
            snapshot_refresh: BackgroundTask::default(),
            health_refresh: BackgroundTask::default(),
            size_count_interrupt: Mutex::default(),
            is_stale: AtomicBool::new(false),
            has_seen_damage: AtomicBool::new(false),
        };
        site.load()?;
        // The host may have had another name before.
        site.options.share.iter().try_for_each(|share| site.load_host(&share.host, None))?;
        Ok(Arc::new(site))
    }

    /// Reads the snapshots of `host`, and of the host that created `snapshot`, unless they are already loaded.
    pub(super) fn load_host(&self, host: &str, snapshot: Option<SnapshotId>) -> Result<(), ReadFailure> {
        let catalogue = self.catalogue();
        let owns_snapshot =
            |name: &String| snapshot.is_some_and(|id| id_belongs_to(&host_for_key(name), &id));
        let matching_hosts = catalogue
            .unloaded_hosts
            .iter()
            .filter(|(shown, names)| *shown == host || names.iter().any(owns_snapshot));
        let selection = HostSelection {
            hosts: matching_hosts.flat_map(|(_, names)| names).cloned().collect(),
            needs_newest: false,
        };
        if selection.hosts.is_empty() {
            return Ok(());
        }
        self.watch.extend_selection(selection);
        self.load()
    }

    pub fn catalogue(&self) -> Arc<SiteCatalogue> {
        Arc::clone(&lock(&self.catalogue))
    }

    pub fn has_seen_damage(&self) -> bool {
        self.has_seen_damage.load(Ordering::Relaxed)
    }

    /// True if the last check for new snapshots has failed.
    pub(super) fn is_stale(&self) -> bool {
        self.is_stale.load(Ordering::Relaxed)
    }

    /// Where `path` of the site is on its host.
    pub(super) fn host_path(&self, path: &SnapPath) -> SnapPath {
        self.options.share.as_ref().map_or_else(|| path.clone(), |share| share.path.join(path))
    }

    /// Prints a warning for the site's operator.
    pub(super) fn report(&self, kind: ErrorKind, why: &str) {
        self.has_seen_damage.fetch_or(kind == ErrorKind::Damage, Ordering::Relaxed);
        self.source.repository().monitor().warn(why);
    }

    fn load(&self) -> Result<(), ReadFailure> {
        self.watch.poll(|mut list| {
            let (indexed, no_interrupt) = (self.source.current(), Interrupt::default());
            let repository = indexed.repository();
            let revoked = match revoke::ensure_not_revoked(repository.client(), repository.keyring()) {
                Err(error @ RevokeError::Revoked) => {
                    return Err(ReadFailure::new(ErrorKind::Key, chain(&error)));
                }
                epoch => epoch.unwrap_or_default().revoked,
            };
            if let Err(error) = info::annotate_renames(repository, &mut list.snapshots, &revoked, |_| true) {
                self.report(
                    ErrorKind::Failed,
                    &format!("renamed hosts are shown under their old names: {}", chain(&error)),
                );
            }
            let result = SiteCatalogue::read(
                &browse_context(&indexed, &no_interrupt),
                &list,
                self.options.share.as_ref(),
                &self.catalogue(),
            );
            let catalogue = result.map_err(|error| ReadFailure::new(error.kind(), chain(&error)))?;
            catalogue.damage.iter().for_each(|why| self.report(ErrorKind::Damage, why));
            *lock(&self.catalogue) = Arc::new(catalogue);
            Ok(())
        })
    }

    /// Looks for new and forgotten snapshots, unless that was just done and it is not urgent.
    pub(super) fn refresh(self: &Arc<Self>, is_urgent: bool) {
        let site = Arc::clone(self);
        self.snapshot_refresh.run(
            if is_urgent { Duration::ZERO } else { REFRESH_INTERVAL },
            REFRESH_WAIT,
            move || {
                let failure = site.load().err().filter(|unread| unread.kind != ErrorKind::Interrupted);
                site.is_stale.store(failure.is_some(), Ordering::Relaxed);
                failure.inspect(|unread| {
                    site.report(unread.kind, &format!("new snapshots are not shown: {}", unread.reason))
                });
            },
        );
    }

    /// True if the status is not shown, because it would fetch every record of a long history.
    pub(super) fn skips_health(&self) -> bool {
        let repository = self.source.repository();
        repository.client().is_remote()
            && !self.catalogue().unloaded_hosts.is_empty()
            && !hosts::is_cached(repository)
    }

    pub(super) fn health(self: &Arc<Self>) -> Option<Arc<HealthReport>> {
        if self.skips_health() {
            return None;
        }
        let site = Arc::clone(self);
        self.health_refresh.run(REFRESH_INTERVAL, REFRESH_WAIT, move || {
            let health = (site.options.status)();
            *lock(&site.health) = health.map(Arc::new);
        });
        lock(&self.health).clone()
    }

    /// Computes the sizes of the folders in `entries`. A slow count continues in the background until another page
    /// starts one.
    pub(super) fn count_sizes(self: &Arc<Self>, entries: &[TreeEntry]) {
        let uncounted: Vec<TreeEntry> =
            entries.iter().filter(|one| self.sizes.cached_size(one).is_none()).cloned().collect();
        if uncounted.is_empty() {
            return;
        }
        let (site, interrupt, (done_sender, done_receiver)) =
            (Arc::clone(self), Interrupt::default(), bounded::<()>(0));
        std::mem::replace(&mut *lock(&self.size_count_interrupt), interrupt.clone()).set();
        // Whatever fails here only leaves a size unknown.
        let _ = thread::Builder::new().spawn(move || {
            let indexed = site.source.current();
            uncounted
                .iter()
                .for_each(|folder| drop(site.sizes.compute(&browse_context(&indexed, &interrupt), folder)));
            drop(done_sender);
        });
        let _ = done_receiver.recv_timeout(SIZES_WAIT);
    }
}
