//! Destroys versions that were hidden long ago, are no longer locked, and that nothing needs.
//!
//! A hidden version may be all that is left of a backup, so this requires the same permit as `prune`, and destroys
//! nothing while any data that is needed is hidden. A marker is removed last, when nothing below it can reappear.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::base::monitor::MonitorEvent;
use crate::base::time::Timestamp;
use crate::maintain::lock::extend::{ObjectFailure, failure};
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
    top: VersionId,
    /// Oldest first, with their sizes.
    versions: Vec<(VersionId, u64)>,
    /// Markers to remove afterwards, oldest first; empty if an older version would reappear.
    markers: Vec<VersionId>,
}

/// What can be destroyed in one store.
#[derive(Debug, Default)]
pub struct SweepPlan {
    hidden: Vec<ExpiredVersions>,
    /// Number of versions, without markers.
    pub versions: u64,
    pub bytes: u64,
    /// Versions that are kept: hidden too recently, or needed.
    pub kept: u64,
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
pub fn displaced(survey: &VersionSurvey, opened: &Repository) -> Result<Option<String>, RecoverError> {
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
        let has_expired = key.kind() == ObjectKind::Evidence && stack.created() < now.minus(ages.evidence);
        let is_void = verdicts.void.contains(key.as_str()) && verdicts.kept.prune_permit.is_some();
        matches!(verdicts.needs.of(key.as_str()), ObjectNeed::Needed | ObjectNeed::Unknown)
            && !has_expired
            && !is_void
    };
    let mut plans: Vec<SweepPlan> = survey.history.stores.iter().map(|_| SweepPlan::default()).collect();
    for stack in survey.history.stacks() {
        let plan = &mut plans[stack.store];
        let named = match stack.change() {
            Some(ObjectChange::Overwritten) if !stack.key().kind().properties().is_temporary => {
                Some(&mut plan.overwritten)
            }
            Some(ObjectChange::Deleted) if is_needed(stack) => Some(&mut plan.deleted),
            _ => None,
        };
        let hidden = match named {
            Some(named) => {
                named.push(stack.key().clone());
                None
            }
            None => Some(expired_versions(stack, now.minus(ages.hidden))),
        };
        let going = hidden.iter().flat_map(|one| &one.versions);
        let count = going.clone().count() as u64;
        plan.versions += count;
        plan.kept += stack.versions.iter().skip(1).filter(|one| !one.is_marker).count() as u64 - count;
        // Saturate, because a server may report any size.
        plan.bytes = going.map(|(_, bytes)| *bytes).fold(plan.bytes, u64::saturating_add);
        plan.hidden.extend(hidden.filter(|one| !one.versions.is_empty() || !one.markers.is_empty()));
    }
    Ok(plans)
}

/// The versions of `stack` that were hidden `before`.
fn expired_versions(stack: &VersionStack, before: Timestamp) -> ExpiredVersions {
    let (key, top) = (stack.key().clone(), stack.versions[0].id.clone());
    let mut hidden = ExpiredVersions { key, top, versions: Vec::new(), markers: Vec::new() };
    // Once a version is kept, all newer markers must be kept too.
    let mut is_bare = true;
    for (at, one) in stack.versions.iter().enumerate().rev() {
        let hidden_since = at.checked_sub(1).map(|newer| stack.versions[newer].modified);
        if one.is_marker {
            hidden.markers.extend((is_bare && one.modified <= before).then(|| one.id.clone()));
        } else if hidden_since.is_some_and(|since| since <= before) {
            hidden.versions.push((one.id.clone(), one.size));
        } else {
            is_bare = false;
        }
    }
    hidden
}

impl SweepPlan {
    /// The deleted or overwritten objects without which a snapshot or the WAL is incomplete.
    pub fn lost(&self) -> impl Iterator<Item = &ObjectKey> {
        let is_vital = |key: &&ObjectKey| {
            key.kind().properties().is_data || key.kind().properties().rank == CopyOrder::Index
        };
        self.deleted.iter().chain(&self.overwritten).filter(is_vital)
    }

    /// Destroys the versions in `place`. Locked ones are kept and counted.
    pub fn execute(
        &self,
        place: &LockStore,
        _: &PrunePermit,
        context: &LockContext<'_>,
    ) -> Result<VersionSweepStats, RecoverError> {
        context.monitor.event(MonitorEvent::Stage("deleting old versions"));
        let (mut total, mut failures) = (VersionSweepStats::default(), BTreeMap::new());
        for swept in parallel_map(&self.hidden, context, |hidden| destroy(place, hidden))? {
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

fn destroy(place: &LockStore, hidden: &ExpiredVersions) -> VersionSweepStats {
    let mut swept = VersionSweepStats::default();
    let Some(vault) = place.client.store().vault() else { return swept };
    match place.client.block_on(vault.versions(hidden.key.as_str())) {
        // The object may have been undeleted since the plan was made.
        Ok(all) if all.iter().find(|one| one.key == hidden.key).is_some_and(|top| top.id == hidden.top) => {}
        Ok(_) => return swept,
        Err(error) => return VersionSweepStats { failures: vec![failure(&hidden.key, &error)], ..swept },
    }
    for (id, bytes) in &hidden.versions {
        match place.client.block_on(vault.delete_version(&hidden.key, id)) {
            Ok(()) => {
                (swept.versions, swept.bytes) = (swept.versions + 1, swept.bytes.saturating_add(*bytes))
            }
            Err(StoreError::Locked { .. }) => swept.locked += 1,
            Err(error) => swept.failures.push(failure(&hidden.key, &error)),
        }
    }
    for id in
        hidden.markers.iter().filter(|_| swept.versions == hidden.versions.len() as u64).collect::<Vec<_>>()
    {
        match place.client.block_on(vault.delete_version(&hidden.key, id)) {
            Ok(()) => swept.markers += 1,
            Err(error) => swept.failures.push(failure(&hidden.key, &error)),
        }
    }
    swept
}
