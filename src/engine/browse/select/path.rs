//! Chooses the snapshot for a name together with a path. People know which file they want, but not which job saved it.
//!
//! The host and the path narrow the choice before the date does. Once this host is known to have had the path, no other
//! host's snapshot is chosen. `latest` means the newest snapshot of a job; a date means the newest snapshot until then
//! that has the path.

use std::collections::{BTreeMap, HashMap};
use std::path::Path;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::browse::browse_context::{BrowseContext, root_of};
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::walk::look_up;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::choose::name::{SnapshotFilter, SnapshotName, SnapshotSelector};
use crate::repo::snapshot::choose::{ChosenSnapshot, SnapshotList, describe, host_of, series};
use crate::sys::exact_path::path_of;
use crate::sys::parallel;
use crate::text::escape;

/// The most snapshots that are searched besides the newest of each job. It bounds the time that a mistyped path costs.
const SEARCHED_MAX: usize = 1024;
/// The snapshots that are searched at once.
const BATCH_SIZE: usize = 16;

/// Like [`super::choose`], among the snapshots that have `path`. If none fits, the result is the snapshot that `name` means
/// by itself, for the caller to report what it lacks.
pub fn choose(
    context: &BrowseContext<'_>,
    (name, path): (&SnapshotName, &SnapPath),
    filter: &SnapshotFilter,
    now: Timestamp,
) -> Result<ChosenSnapshot, BrowseError> {
    let first = super::choose(context, name, filter, now);
    let mut search = PathSearch::new(context, path);
    if path.is_root()
        || matches!(name.base, SnapshotSelector::Id(_))
        || first.as_ref().is_ok_and(|chosen| !search.lacks_path(&chosen.snapshot))
    {
        return first;
    }
    let repository = context.repository.repository();
    let named_hosts = name.host.as_ref().map_or(&filter.hosts[..], std::slice::from_ref);
    let first_host = first.as_ref().ok().map(|chosen| host_of(&chosen.snapshot));
    // The records of other hosts are read only if this host has never had the path.
    for is_own in [true, false] {
        if is_own && (filter.own_hosts.is_empty() || !named_hosts.is_empty()) {
            continue;
        }
        let hosts = if is_own { &filter.own_hosts[..] } else { named_hosts };
        let mut list = SnapshotList::read_hosts(repository.client(), repository.keyring(), hosts)?;
        if name.base != SnapshotSelector::Latest {
            list.read_dates(repository.client(), repository.keyring())?;
        }
        let mut snapshots = std::mem::take(&mut list.snapshots);
        snapshots.retain(|one| name.admits(one) && filter.matches(one) && (!is_own || filter.is_own(one)));
        // Among machines that share this host's name, this one comes first.
        let (near, far) = snapshots.into_iter().partition(|one| is_own && first_host == Some(host_of(one)));
        for jobs in [near, far].map(by_series) {
            let choose_in =
                |snapshots: &Vec<Snapshot>| search.choose_in(&mut list, snapshots, (name, filter), now);
            if let Some(found) = jobs.iter().filter_map(choose_in).max_by_key(|one| one.snapshot.time) {
                context.repository.expect_snapshot(found.snapshot.id);
                let note = format!("{path} is in {}", escape::text(&describe(&found.snapshot)));
                return Ok(ChosenSnapshot { note: Some(note), ..found });
            }
            if is_own && jobs.iter().any(|snapshots| search.newest_in(snapshots).is_some()) {
                return first;
            }
        }
    }
    first
}

/// Splits `snapshots` by host and job, and keeps their order.
pub fn by_series(snapshots: Vec<Snapshot>) -> Vec<Vec<Snapshot>> {
    let mut jobs: BTreeMap<String, Vec<Snapshot>> = BTreeMap::new();
    snapshots.into_iter().for_each(|snapshot| jobs.entry(series(&snapshot)).or_default().push(snapshot));
    jobs.into_values().collect()
}

/// Looks for one path in many snapshots.
pub struct PathSearch<'a> {
    context: &'a BrowseContext<'a>,
    path: &'a SnapPath,
    /// Whether each searched snapshot lacks the path.
    lacks: HashMap<SnapshotId, bool>,
    remaining: usize,
}

impl<'a> PathSearch<'a> {
    pub fn new(context: &'a BrowseContext<'a>, path: &'a SnapPath) -> Self {
        Self { context, path, lacks: HashMap::new(), remaining: SEARCHED_MAX }
    }

    /// The newest of one job's `snapshots`, given oldest first, that has the path.
    pub fn newest_in<'s>(&mut self, snapshots: &'s [Snapshot]) -> Option<&'s Snapshot> {
        let (newest, older) = snapshots.split_last()?;
        if !self.lacks_path(newest) {
            return Some(newest);
        }
        let path = path_of(self.path.to_bytes());
        let is_related = |source: &Path| path.starts_with(source) || source.starts_with(&path);
        let may_have_path = |one: &&Snapshot| one.source_paths().iter().any(|source| is_related(source));
        let older: Vec<&Snapshot> = older.iter().rev().filter(may_have_path).collect();
        for batch in older.chunks(BATCH_SIZE) {
            let unknown: Vec<&Snapshot> =
                batch.iter().copied().filter(|one| !self.lacks.contains_key(&one.id)).collect();
            self.remaining = self.remaining.checked_sub(unknown.len())?;
            let readers = self.context.repository.repository().client().concurrency(unknown.len());
            let results = parallel::map(readers, &unknown, |one| (one.id, self.is_absent_from(one)));
            self.lacks.extend(results);
            if let Some(found) = batch.iter().copied().find(|one| !self.lacks[&one.id]) {
                return Some(found);
            }
        }
        None
    }

    /// The snapshot with the path that `name` means among one job's `snapshots`. `list` supplies the evidence for dates.
    fn choose_in(
        &mut self,
        list: &mut SnapshotList,
        mut snapshots: &[Snapshot],
        (name, filter): (&SnapshotName, &SnapshotFilter),
        now: Timestamp,
    ) -> Option<ChosenSnapshot> {
        loop {
            list.snapshots = snapshots.to_vec();
            let chosen = list.choose(name, filter, now).ok()?;
            if !self.lacks_path(&chosen.snapshot) {
                return Some(chosen);
            }
            if name.base == SnapshotSelector::Latest || name.steps_back > 0 {
                return None;
            }
            let position = |id| snapshots.iter().position(|one| one.id == id);
            let earlier = self.newest_in(&snapshots[..=position(chosen.snapshot.id)?])?;
            snapshots = &snapshots[..=position(earlier.id)?];
        }
    }

    fn lacks_path(&mut self, snapshot: &Snapshot) -> bool {
        let lacks = self.lacks.get(&snapshot.id).copied().unwrap_or_else(|| self.is_absent_from(snapshot));
        self.lacks.insert(snapshot.id, lacks);
        lacks
    }

    /// A snapshot that cannot be read may have the path, and so is not passed over in silence.
    fn is_absent_from(&self, snapshot: &Snapshot) -> bool {
        let found = root_of(snapshot).and_then(|root| look_up(self.context, &root, self.path));
        matches!(found, Err(BrowseError::NotFound { .. } | BrowseError::NotDirectory { .. }))
    }
}
