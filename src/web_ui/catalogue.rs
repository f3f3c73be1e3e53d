//! The snapshots that the site shows. This is the one place that confines a share.
//!
//! In a share, the root of each snapshot is replaced with the tree of the shared folder. No tree refers to the one
//! above it, so no path, link, search or comparison can reach anything else. The folder is looked up without following
//! symlinks, because its owner could have replaced it with one.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;

use engine::base::error_kind::chain;
use engine::base::ids::SnapshotId;
use engine::browse::browse_context::{BrowseContext, root_of};
use engine::browse::error::BrowseError;
use engine::browse::path::SnapPath;
use engine::browse::walk::look_up_no_follow;
use engine::repo::snapshot::choose::name::{host_matches, machine_matches};
use engine::repo::snapshot::choose::{SnapshotList, host_of, series};
use engine::repo::snapshot::{RootChunks, Snapshot};
use engine::repo::tree::EntryKind;
use engine::sys::parallel;
use engine::text::format;

/// One folder of one host.
#[derive(Clone, Debug)]
pub struct SharedFolder {
    pub host: String,
    pub path: SnapPath,
}

/// A snapshot as the site sees it. Paths are below the shared folder, if there is one.
#[derive(Clone, Debug)]
pub(super) struct SiteSnapshot {
    /// Passed to `browse`. Pages use only its id and time.
    pub snapshot: Snapshot,
    pub host: String,
    /// Its job or its sources; in a share, only whether it covers the whole shared folder.
    pub label: String,
    pub sources: Vec<SnapPath>,
    /// Sources and disks that the backup could not reach, and dumps that it could not complete.
    pub missing: Vec<SnapPath>,
    /// Why the shared folder itself is incomplete.
    pub fault: Option<String>,
    /// True if the backup could not read everything; never set in a share, since the errors may be outside it.
    pub is_partial: bool,
    /// True if the backup detected a mass change; never set in a share.
    pub has_mass_change: bool,
    pub series: String,
}

impl SiteSnapshot {
    fn unrestricted(snapshot: &Snapshot) -> Self {
        let parse = |paths: Vec<PathBuf>| {
            paths.iter().flat_map(|path| SnapPath::parse(path.as_os_str().as_bytes())).collect()
        };
        let failed =
            snapshot.attachments.iter().filter(|one| one.fault.is_some() || !one.omissions.is_empty());
        Self {
            host: host_of(snapshot),
            label: snapshot.job.clone().unwrap_or_else(|| format::paths(&snapshot.sources)),
            sources: parse(snapshot.source_paths()),
            missing: parse(
                failed.map(|one| PathBuf::from(&one.path)).chain(snapshot.missing_paths()).collect(),
            ),
            fault: None,
            is_partial: snapshot.faults > 0,
            has_mass_change: snapshot.statistics.suspicion.is_some(),
            series: series(snapshot),
            snapshot: snapshot.clone(),
        }
    }

    /// `None` if the snapshot lacks the folder.
    fn for_share(
        browse_context: &BrowseContext<'_>,
        snapshot: &Snapshot,
        share: &SharedFolder,
    ) -> Result<Option<Self>, BrowseError> {
        let mut site_snapshot = Self { host: share.host.clone(), ..Self::unrestricted(snapshot) };
        if share.path.is_root() {
            return Ok(Some(site_snapshot));
        }
        let found = look_up_no_follow(browse_context, &root_of(snapshot)?, &share.path)?;
        let Some(folder) = found.filter(|entry| entry.kind == EntryKind::Dir) else { return Ok(None) };
        site_snapshot.snapshot.root = RootChunks::encode(&folder.chunks);
        let paths_in_share = |path: &SnapPath| {
            path.strip_prefix(&share.path).or(share.path.strip_prefix(path).map(|_| SnapPath::default()))
        };
        let [sources, missing]: [Vec<SnapPath>; 2] = [&site_snapshot.sources, &site_snapshot.missing]
            .map(|paths| paths.iter().filter_map(paths_in_share).collect());
        site_snapshot.snapshot.sources = sources.iter().map(SnapPath::to_string).collect();
        let covers_share = sources.is_empty() || sources.iter().any(SnapPath::is_root);
        let label = if covers_share { "" } else { "only a part of the shared folder" }.into();
        Ok(Some(Self {
            label,
            sources,
            missing,
            fault: folder.fault,
            is_partial: false,
            has_mass_change: false,
            ..site_snapshot
        }))
    }

    /// True if the backup was meant to save all of `path`.
    pub(crate) fn covers(&self, path: &SnapPath) -> bool {
        self.sources.iter().any(|source| path.strip_prefix(source).is_some())
    }
}

#[derive(Debug, Default)]
pub struct SiteCatalogue {
    /// Oldest first.
    pub(super) snapshots: Vec<SiteSnapshot>,
    /// The reasons why some snapshots are not shown.
    pub(super) damage: Vec<String>,
    /// The hosts whose snapshots have not all been read, each with the host names that its snapshots are stored under.
    pub(super) unloaded_hosts: BTreeMap<String, BTreeSet<String>>,
}

impl SiteCatalogue {
    /// Reuses the lookups already made in `earlier`.
    pub(super) fn read(
        browse_context: &BrowseContext<'_>,
        list: &SnapshotList,
        share: Option<&SharedFolder>,
        earlier: &Self,
    ) -> Result<Self, BrowseError> {
        let skipped = list.damage_warning(|host| share.is_none_or(|share| host_matches(&share.host, host)));
        let mut damage = Vec::from_iter(skipped.map(|skipped| skipped.text));
        let is_shared = |one: &Snapshot, share: &SharedFolder| {
            machine_matches(&share.host, one) || host_of(one) == share.host
        };
        let mut unloaded_hosts: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for one in list.snapshots.iter().filter(|one| list.is_abridged(one)) {
            if share.is_none_or(|share| is_shared(one, share)) {
                let host = share.map_or_else(|| host_of(one), |share| share.host.clone());
                unloaded_hosts.entry(host).or_default().insert(one.host.clone());
            }
        }
        let Some(share) = share else {
            let loaded = list
                .snapshots
                .iter()
                .map(SiteSnapshot::unrestricted)
                .filter(|one| !unloaded_hosts.contains_key(&one.host));
            return Ok(Self { snapshots: loaded.collect(), damage, unloaded_hosts });
        };
        let cached: HashMap<SnapshotId, &SiteSnapshot> =
            earlier.snapshots.iter().map(|one| (one.snapshot.id, one)).collect();
        let shared_snapshots: Vec<&Snapshot> =
            list.snapshots.iter().filter(|one| is_shared(one, share)).collect();
        let reader_count = browse_context
            .repository
            .repository()
            .client()
            .concurrency(shared_snapshots.len())
            .max(browse_context.threads);
        let lookups =
            parallel::map(reader_count, &shared_snapshots, |snapshot| match cached.get(&snapshot.id) {
                Some(shown) if shown.snapshot.renamed_to == snapshot.renamed_to => {
                    Ok(Some(SiteSnapshot::clone(shown)))
                }
                _ => SiteSnapshot::for_share(browse_context, snapshot, share),
            });
        let mut snapshots = Vec::new();
        for (snapshot, lookup) in shared_snapshots.iter().zip(lookups) {
            match lookup {
                Err(error)
                    if error.is_localized_damage() || matches!(error, BrowseError::DirectoryLost { .. }) =>
                {
                    damage.push(format!("skipped {}: {}", snapshot.id.short(), chain(&error)));
                }
                found => snapshots.extend(found?),
            }
        }
        Ok(Self { snapshots, damage, unloaded_hosts })
    }

    /// The hosts, with cloned hosts listed separately.
    pub fn machines(&self) -> BTreeSet<String> {
        self.snapshots.iter().map(|one| host_of(&one.snapshot)).collect()
    }

    pub(super) fn get(&self, id: SnapshotId) -> Option<&SiteSnapshot> {
        self.snapshots.iter().rfind(|one| one.snapshot.id == id)
    }

    pub(super) fn of_host<'a>(&'a self, host: &'a str) -> impl DoubleEndedIterator<Item = &'a SiteSnapshot> {
        self.snapshots.iter().filter(move |one| one.host == host)
    }

    /// The snapshots relevant to `path` of `site_snapshot`: those of its job, and others that saved it.
    pub(super) fn timeline<'a>(
        &'a self,
        site_snapshot: &'a SiteSnapshot,
        path: &SnapPath,
    ) -> Vec<&'a SiteSnapshot> {
        self.of_host(&site_snapshot.host)
            .filter(|one| one.series == site_snapshot.series || one.covers(path))
            .collect()
    }
}
