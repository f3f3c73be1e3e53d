//! Audits locks: finds snapshots and objects whose lock is missing or expires soon. Queries the store for
//! every object, ignoring cached results.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use serde::Serialize;

use crate::base::ids::PackName;
use crate::base::monitor::MonitorEvent;
use crate::base::time::Timestamp;
use crate::maintain::lock::cache::LockCache;
use crate::maintain::lock::extend::is_long_enough;
use crate::maintain::lock::references::{PackReferences, SnapshotRoot};
use crate::maintain::lock::versions::HiddenObjects;
use crate::maintain::lock::{LockContext, LockStore, ObjectLockError, parallel_map, scope};
use crate::pack::reader::pack_key;
use crate::repo::open::Repository;
use crate::repo::snapshot::object_key;
use crate::repo::status::retained::RetainedSet;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::LockCoverage;
use crate::store::vault::{BucketProtection, LockPolicy, ObjectRetention};

/// Maximum objects listed in a report; the rest are only counted.
const LISTED_MAX: usize = 1000;

/// The state of the locks of a snapshot or an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum LockStatus {
    /// Locked for longer than the requested time.
    Covered,
    /// The lock expires within the requested time.
    Losing,
    /// A required object has no lock at all.
    Uncovered,
    /// A required object is missing, damaged or overwritten, so the lock is useless.
    Unreadable,
}

/// One snapshot in one store.
#[derive(Clone, Debug, Serialize)]
pub struct SnapshotLockStatus {
    pub id: String,
    pub host: String,
    /// The snapshot's start time; `None` if its record cannot be read.
    pub time: Option<Timestamp>,
    pub cover: LockStatus,
    /// The earliest lock expiry among the snapshot's objects; `None` if a lock is missing.
    pub until: Option<Timestamp>,
    /// Why the snapshot cannot be read.
    pub fault: Option<String>,
}

/// An object that is not locked for the requested time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ObjectLockStatus {
    pub key: String,
    /// When the lock expires, if there is one.
    pub until: Option<Timestamp>,
    /// Governance or compliance.
    pub mode: Option<&'static str>,
    pub is_missing: bool,
    /// True if the object was overwritten, leaving the original as a hidden version whose lock is not
    /// renewed.
    pub is_overwritten: bool,
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct StoreAudit {
    /// The replica's name; `None` if there is only one store.
    pub name: Option<String>,
    pub location: String,
    /// True if the store is configured to lock objects.
    pub is_locking: bool,
    /// True if the store keeps versions; `None` if that cannot be queried.
    pub versioning: Option<bool>,
    pub object_lock: Option<bool>,
    /// Objects that must be kept.
    pub objects: u64,
    /// Objects whose lock expires within the requested time.
    pub losing: u64,
    /// Objects that are unlocked, missing or overwritten.
    pub uncovered: u64,
    /// Objects whose lock is due for renewal.
    pub due: u64,
    /// The counts for evidence and runbooks alone.
    pub records: RecordLockCounts,
    /// Duration of a new lock, if objects must be locked.
    pub lock_for_seconds: Option<u64>,
    /// A lock is renewed when its remaining time falls to this value.
    pub renew_below_seconds: Option<u64>,
    /// The first `LISTED_MAX` objects counted in `losing` or `uncovered`.
    pub named: Vec<ObjectLockStatus>,
    /// The chosen snapshots, oldest first.
    pub snapshots: Vec<SnapshotLockStatus>,
}

/// The locks of runbooks, of evidence that must be kept, and of the records of decisions, collections and hosts.
/// Deleted WAL files count here too.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RecordLockCounts {
    pub objects: u64,
    /// Objects whose lock expires within the requested time.
    pub losing: u64,
    /// Objects that are unlocked, deleted or overwritten.
    pub uncovered: u64,
}

impl StoreAudit {
    /// True if every chosen snapshot and record is locked for the requested time. If there are no
    /// snapshots, they may have been deleted, so the answer is false.
    pub fn is_satisfied(&self) -> bool {
        let are_records_covered = self.records.losing == 0 && self.records.uncovered == 0;
        are_records_covered
            && !self.snapshots.is_empty()
            && self.snapshots.iter().all(|one| one.cover == LockStatus::Covered)
    }
}

/// The parameters of an audit.
#[derive(Clone, Copy, Debug)]
pub struct AuditOptions<'a> {
    /// Report locks that expire within this time.
    pub expiry_window: Duration,
    /// Evidence younger than this must be kept.
    pub keep_evidence: Duration,
    /// The repository and its retained snapshots, needed to evaluate records that were deleted or overwritten.
    pub retained: Option<(&'a Repository, &'a RetainedSet)>,
}

/// Audits one store and updates `cache`, removing the entries of unlocked objects.
pub fn audit(
    store: &LockStore,
    references: &PackReferences,
    options: AuditOptions<'_>,
    cache: &mut LockCache,
    now: Timestamp,
    context: &LockContext<'_>,
) -> Result<StoreAudit, ObjectLockError> {
    let required_until = now.plus(options.expiry_window);
    let protection = match store.client.store().vault() {
        Some(vault) => store.client.block_on(vault.protection()).map_err(ObjectLockError::Store)?,
        None => {
            BucketProtection { versioning: Some(false), object_lock: Some(false), default_retention: None }
        }
    };
    let records = scope::record_keys(store, options.keep_evidence, now)?;
    let hidden = HiddenObjects::of(store, now.minus(options.keep_evidence), options.retained)?;
    let queried = query_locks(store, references, (records, &hidden), &protection, context)?;
    for (key, lock) in &queried.locks {
        cache.set(key, lock.retention());
    }
    let mut report = StoreAudit {
        name: store.name.clone(),
        location: store.client.location(),
        is_locking: store.policy().is_some(),
        versioning: protection.versioning,
        object_lock: protection.object_lock,
        objects: queried.locks.len() as u64,
        records: RecordLockCounts { objects: queried.records.len() as u64, ..RecordLockCounts::default() },
        lock_for_seconds: store.policy().map(|policy| policy.duration.as_secs()),
        renew_below_seconds: store.policy().map(|policy| policy.renew_below.as_secs()),
        ..StoreAudit::default()
    };
    if let Some(policy) = store.policy() {
        report.due = queried.locks.values().filter(|held| held.is_due(&policy, now)).count() as u64;
    }
    let by_key: BTreeMap<&String, &ObjectLock> = queried.locks.iter().collect();
    for (key, lock) in by_key {
        let until = lock.until(now);
        let is_record = u64::from(queried.records.contains(key));
        match until {
            Some(until) if until > required_until => continue,
            Some(_) => {
                report.losing += 1;
                report.records.losing += is_record;
            }
            None => {
                report.uncovered += 1;
                report.records.uncovered += is_record;
            }
        }
        if report.named.len() < LISTED_MAX {
            let mode = lock.retention().map(|retention| retention.mode.as_str());
            let is_missing = matches!(lock, ObjectLock::Missing);
            let is_overwritten = matches!(lock, ObjectLock::Overwritten);
            report.named.push(ObjectLockStatus { key: key.clone(), until, mode, is_missing, is_overwritten });
        }
    }
    report.snapshots = snapshot_statuses(references, &queried, required_until, now)?;
    Ok(report)
}

/// The state of each snapshot; unreadable ones come last.
fn snapshot_statuses(
    references: &PackReferences,
    queried: &QueriedLocks,
    required_until: Timestamp,
    now: Timestamp,
) -> Result<Vec<SnapshotLockStatus>, ObjectLockError> {
    let common = queried.common.iter().map(|key| queried.state(key, now)).min().unwrap_or((true, None));
    let pack_state = |name: &PackName| queried.state(&pack_key(name), now);
    let mut statuses = Vec::new();
    for (snapshot, weakest, fault) in references.min_by_pack(pack_state) {
        let snapshot_key = record_key(snapshot)?;
        let is_missing = matches!(queried.locks.get(snapshot_key.as_str()), Some(ObjectLock::Missing) | None);
        // A snapshot without packs only needs its own objects.
        let weakest = weakest.unwrap_or(common).min(common).min(queried.state(snapshot_key.as_str(), now));
        let (is_original, until) = weakest;
        let overwritten =
            (!is_original).then_some("an object that it needs was overwritten: see lifeboat recover");
        let missing = is_missing.then_some("it is not in this store");
        let fault = fault.or(missing).or(overwritten).map(str::to_owned);
        statuses.push(SnapshotLockStatus {
            id: snapshot.id.to_string(),
            host: snapshot.host.clone(),
            time: Some(snapshot.time),
            cover: match until {
                _ if fault.is_some() => LockStatus::Unreadable,
                Some(until) if until > required_until => LockStatus::Covered,
                Some(_) => LockStatus::Losing,
                None => LockStatus::Uncovered,
            },
            until,
            fault,
        });
    }
    let damaged = references.damaged().iter().map(|one| SnapshotLockStatus {
        id: one.id.to_string(),
        host: one.host.clone(),
        time: None,
        cover: LockStatus::Unreadable,
        until: None,
        fault: Some(one.reason.clone()),
    });
    statuses.extend(damaged);
    Ok(statuses)
}

fn record_key(snapshot: &SnapshotRoot) -> Result<ObjectKey, ObjectLockError> {
    object_key(&snapshot.host, &snapshot.id).map_err(ObjectLockError::Store)
}

/// The store's response for one object.
#[derive(Clone, Copy, Debug)]
enum ObjectLock {
    Locked(ObjectRetention),
    Unlocked,
    Missing,
    Overwritten,
}

impl ObjectLock {
    fn retention(self) -> Option<ObjectRetention> {
        if let ObjectLock::Locked(retention) = self { Some(retention) } else { None }
    }

    /// True if the object's lock is due for renewal.
    fn is_due(self, policy: &LockPolicy, now: Timestamp) -> bool {
        match self {
            ObjectLock::Locked(retention) => !is_long_enough(retention, policy, now),
            ObjectLock::Unlocked => true,
            ObjectLock::Missing | ObjectLock::Overwritten => false,
        }
    }

    /// When the lock expires; `None` if it is absent or has already expired.
    fn until(self, now: Timestamp) -> Option<Timestamp> {
        self.retention().map(|retention| retention.until).filter(|until| *until > now)
    }
}

/// The store's responses for all needed objects.
struct QueriedLocks {
    locks: HashMap<String, ObjectLock>,
    /// Objects that every snapshot needs.
    common: Vec<String>,
    /// Evidence and runbooks.
    records: HashSet<String>,
}

impl QueriedLocks {
    /// Returns (not overwritten, lock expiry) for an object, so that the worst state sorts first.
    fn state(&self, key: &str, now: Timestamp) -> (bool, Option<Timestamp>) {
        let lock = self.locks.get(key);
        (!matches!(lock, Some(ObjectLock::Overwritten)), lock.and_then(|held| held.until(now)))
    }
}

fn query_locks(
    store: &LockStore,
    references: &PackReferences,
    (records, hidden): (Vec<ObjectKey>, &HiddenObjects),
    protection: &BucketProtection,
    context: &LockContext<'_>,
) -> Result<QueriedLocks, ObjectLockError> {
    // Every snapshot can be restored without the records of decisions, collections and hosts.
    let is_always_locked = |key: &ObjectKey| key.kind().properties().locking == LockCoverage::Always;
    let (common, others): (Vec<ObjectKey>, Vec<ObjectKey>) =
        scope::common_keys(store)?.into_iter().partition(is_always_locked);
    let records = [records, others].concat();
    let mut keys = common.clone();
    keys.extend(records.iter().cloned());
    keys.extend(scope::pack_keys(references.packs().iter().copied())?);
    for snapshot in references.snapshots() {
        keys.push(record_key(snapshot)?);
    }
    context.monitor.event(MonitorEvent::Stage("checking locks"));
    let vault = store.client.store().vault().filter(|_| protection.object_lock != Some(false));
    let query = |key: &ObjectKey| match vault {
        Some(vault) => store.client.block_on(vault.retention(key, None)),
        // The store has no locks, so only check that the object exists.
        None => store.client.stat(key).map(|_| None),
    };
    let mut locks = HashMap::with_capacity(keys.len());
    for (key, response) in keys.iter().zip(parallel_map(&keys, context, query)?) {
        let lock = match response {
            // A lock on the current version does not protect the original.
            Ok(_) if hidden.overwritten.contains(key.as_str()) => ObjectLock::Overwritten,
            Ok(Some(retention)) => ObjectLock::Locked(retention),
            Ok(None) => ObjectLock::Unlocked,
            // `prune` has replaced it since the listing.
            Err(StoreError::NotFound { .. }) if !is_always_locked(key) => continue,
            Err(StoreError::Denied { .. }) if !is_always_locked(key) => ObjectLock::Unlocked,
            Err(StoreError::NotFound { .. }) => ObjectLock::Missing,
            Err(error) => return Err(ObjectLockError::Store(error)),
        };
        locks.insert(key.to_string(), lock);
    }
    // Deleted objects are in no listing, so there is nothing to query.
    locks.extend(hidden.deleted.iter().map(|key| (key.clone(), ObjectLock::Missing)));
    let common = common.iter().map(ObjectKey::to_string).collect();
    let records = records.iter().map(ObjectKey::to_string).chain(hidden.deleted.iter().cloned()).collect();
    Ok(QueriedLocks { locks, common, records })
}
