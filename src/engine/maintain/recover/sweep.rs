//! Destroys versions that were hidden long ago, are no longer locked, and that nothing needs.
//!
//! A hidden version may be all that is left of a backup, so this requires the same permit as `prune`, and destroys
//! nothing while any data that is needed is hidden. A marker is removed last, when nothing below it can reappear.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::base::monitor::MonitorEvent;
use crate::base::time::Timestamp;
use crate::maintain::lock::extend::{ObjectFailure, object_failure};
use crate::maintain::lock::{LockContext, LockStore, parallel_map};
use crate::maintain::recover::RecoverError;
use crate::maintain::recover::history::{ObjectChange, VersionStack};
use crate::maintain::recover::keys;
use crate::maintain::recover::survey::VersionSurvey;
use crate::repo::open::Repository;
use crate::repo::status::compute;
use crate::repo::status::permit::PrunePermit;
use crate::repo::status::retained::ObjectNeed;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::{CopyOrder, ObjectKind};
use crate::store::vault::VersionId;

/// Versions of one object that can be destroyed.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ExpiredVersions {
    key: ObjectKey,
    /// The newest version or marker at the time of the plan.
    newest_version: VersionId,
    /// Oldest first, with their sizes.
    versions: Vec<(VersionId, u64)>,
    /// Markers to remove afterwards, oldest first; empty if an older version would reappear.
    markers: Vec<VersionId>,
}

/// What can be destroyed in one store.
#[derive(Debug, Default)]
pub struct SweepPlan {
    expired: Vec<ExpiredVersions>,
    /// Number of versions, without markers.
    pub version_count: u64,
    pub bytes: u64,
    /// Versions that are kept: hidden too recently, or needed.
    pub kept_count: u64,
    /// Objects whose valid version was overwritten: all their versions are kept.
    pub overwritten: Vec<ObjectKey>,
    /// Hidden objects that may be needed: all their versions are kept too.
    pub deleted: Vec<ObjectKey>,
}

#[derive(Debug, Default)]
pub struct VersionSweepStats {
    pub versions: u64,
    pub bytes: u64,
    pub markers: u64,
    pub locked: u64,
    pub failures: Vec<ObjectFailure>,
}

/// How long versions are kept.
#[derive(Clone, Copy, Debug)]
pub struct SweepAges {
    /// Since they were hidden.
    pub hidden: Duration,
    /// Since evidence was written.
    pub evidence: Duration,
}

/// The fingerprint of a repository that `opened` has displaced. Its versions look like garbage, but an intruder
/// may have made the change.
pub fn displaced_fingerprint(
    survey: &VersionSurvey,
    opened: &Repository,
) -> Result<Option<String>, RecoverError> {
    keys::predecessor(&survey.history, opened.config())
}

/// One plan for each store of `survey`, whose view is `opened`.
pub fn plan(
    (survey, opened): (&VersionSurvey, &Repository),
    ages: SweepAges,
    now: Timestamp,
    context: &LockContext<'_>,
) -> Result<Vec<SweepPlan>, RecoverError> {
    let verdicts =
        survey.classify((opened, compute::of_all_versions(opened, Vec::new())?), &[], now, context)?;
    let is_needed = |stack: &VersionStack| {
        let key = stack.key();
        let has_expired = key.kind() == ObjectKind::Evidence && stack.created_at() < now.minus(ages.evidence);
        let is_void =
            verdicts.void_records.contains(key.as_str()) && verdicts.retained.prune_permit.is_some();
        matches!(verdicts.needs.need_of(key.as_str()), ObjectNeed::Needed | ObjectNeed::Unknown)
            && !has_expired
            && !is_void
    };
    let mut plans: Vec<SweepPlan> = survey.history.stores.iter().map(|_| SweepPlan::default()).collect();
    for stack in survey.history.stacks() {
        let plan = &mut plans[stack.store_index];
        let keep_list = match stack.change() {
            Some(ObjectChange::Overwritten) if !stack.key().kind().properties().is_temporary => {
                Some(&mut plan.overwritten)
            }
            Some(ObjectChange::Deleted) if is_needed(stack) => Some(&mut plan.deleted),
            _ => None,
        };
        let expired = match keep_list {
            Some(named) => {
                named.push(stack.key().clone());
                None
            }
            None => Some(expired_versions(stack, now.minus(ages.hidden))),
        };
        let to_destroy = expired.iter().flat_map(|one| &one.versions);
        let count = to_destroy.clone().count() as u64;
        plan.version_count += count;
        plan.kept_count +=
            stack.versions.iter().skip(1).filter(|one| !one.is_delete_marker).count() as u64 - count;
        // Saturate, because a server may report any size.
        plan.bytes = to_destroy.map(|(_, bytes)| *bytes).fold(plan.bytes, u64::saturating_add);
        plan.expired.extend(expired.filter(|one| !one.versions.is_empty() || !one.markers.is_empty()));
    }
    Ok(plans)
}

/// The versions of `stack` that were hidden `cutoff`.
fn expired_versions(stack: &VersionStack, cutoff: Timestamp) -> ExpiredVersions {
    let (key, top) = (stack.key().clone(), stack.versions[0].id.clone());
    let mut expired = ExpiredVersions { key, newest_version: top, versions: Vec::new(), markers: Vec::new() };
    // Once a version is kept, all newer markers must be kept too.
    let mut is_nothing_kept = true;
    for (at, version) in stack.versions.iter().enumerate().rev() {
        let hidden_since = at.checked_sub(1).map(|newer| stack.versions[newer].modified);
        if version.is_delete_marker {
            expired
                .markers
                .extend((is_nothing_kept && version.modified <= cutoff).then(|| version.id.clone()));
        } else if hidden_since.is_some_and(|since| since <= cutoff) {
            expired.versions.push((version.id.clone(), version.size));
        } else {
            is_nothing_kept = false;
        }
    }
    expired
}

impl SweepPlan {
    /// The deleted or overwritten objects without which a snapshot or the WAL is incomplete.
    pub fn lost_objects(&self) -> impl Iterator<Item = &ObjectKey> {
        let is_vital = |key: &&ObjectKey| {
            key.kind().properties().is_data || key.kind().properties().copy_order == CopyOrder::Index
        };
        self.deleted.iter().chain(&self.overwritten).filter(is_vital)
    }

    /// Destroys the versions in `store`. Locked ones are kept and counted.
    pub fn execute(
        &self,
        store: &LockStore,
        _: &PrunePermit,
        context: &LockContext<'_>,
    ) -> Result<VersionSweepStats, RecoverError> {
        context.monitor.event(MonitorEvent::Stage("deleting old versions"));
        let (mut total, mut failures) = (VersionSweepStats::default(), BTreeMap::new());
        for swept in parallel_map(&self.expired, context, |hidden| destroy(store, hidden))? {
            total.versions += swept.versions;
            total.bytes = total.bytes.saturating_add(swept.bytes);
            total.markers += swept.markers;
            total.locked += swept.locked;
            failures.extend(swept.failures.into_iter().map(|failure| (failure.key.clone(), failure)));
        }
        total.failures = failures.into_values().collect();
        Ok(total)
    }
}

fn destroy(store: &LockStore, expired: &ExpiredVersions) -> VersionSweepStats {
    let mut stats = VersionSweepStats::default();
    let Some(vault) = store.client.store().vault() else { return stats };
    match store.client.block_on(vault.versions(expired.key.as_str())) {
        // The object may have been undeleted since the plan was made.
        Ok(all)
            if all
                .iter()
                .find(|one| one.key == expired.key)
                .is_some_and(|top| top.id == expired.newest_version) => {}
        Ok(_) => return stats,
        Err(error) => {
            return VersionSweepStats { failures: vec![object_failure(&expired.key, &error)], ..stats };
        }
    }
    for (id, bytes) in &expired.versions {
        match store.client.block_on(vault.delete_version(&expired.key, id)) {
            Ok(()) => {
                (stats.versions, stats.bytes) = (stats.versions + 1, stats.bytes.saturating_add(*bytes))
            }
            Err(StoreError::Locked { .. }) => stats.locked += 1,
            Err(error) => stats.failures.push(object_failure(&expired.key, &error)),
        }
    }
    for id in
        expired.markers.iter().filter(|_| stats.versions == expired.versions.len() as u64).collect::<Vec<_>>()
    {
        match store.client.block_on(vault.delete_version(&expired.key, id)) {
            Ok(()) => stats.markers += 1,
            Err(error) => stats.failures.push(object_failure(&expired.key, &error)),
        }
    }
    stats
}
