//! Audits locks: finds snapshots and objects whose lock is missing or expires soon. Queries the store for
//! every object, ignoring cached results.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use serde::Serialize;

use crate::base::ids::PackName;
use crate::base::monitor::Event;
use crate::base::time::Timestamp;
use crate::maintain::lock::extend::is_enough;
use crate::maintain::lock::ledger::Ledger;
use crate::maintain::lock::references::{References, SnapshotRoot};
use crate::maintain::lock::versions::HiddenObjects;
use crate::maintain::lock::{Context, LockError, Place, for_all, scope};
use crate::pack::reader::pack_key;
use crate::repo::census::kept::Kept;
use crate::repo::open::Repository;
use crate::repo::snapshot::object_key;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::Locking;
use crate::store::vault::{Guard, LockPolicy, Retention};

/// Maximum objects listed in a report; the rest are only counted.
const NAMED_MAX: usize = 1000;

/// The state of the locks of a snapshot or an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Cover {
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
pub struct SnapshotCover {
    pub id: String,
    pub host: String,
    /// The snapshot's start time; `None` if its record cannot be read.
    pub time: Option<Timestamp>,
    pub cover: Cover,
    /// The earliest lock expiry among the snapshot's objects; `None` if a lock is missing.
    pub until: Option<Timestamp>,
    /// Why the snapshot cannot be read.
    pub fault: Option<String>,
}

/// An object that is not locked for the requested time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ObjectCover {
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
pub struct PlaceAudit {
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
    pub records: RecordCover,
    /// Duration of a new lock, if objects must be locked.
    pub lock_for_seconds: Option<u64>,
    /// A lock is renewed when its remaining time falls to this value.
    pub renew_below_seconds: Option<u64>,
    /// The first `NAMED_MAX` objects counted in `losing` or `uncovered`.
    pub named: Vec<ObjectCover>,
    /// The chosen snapshots, oldest first.
    pub snapshots: Vec<SnapshotCover>,
}

/// The locks of runbooks, of evidence that must be kept, and of the records of decisions, collections and hosts.
/// Deleted WAL files count here too.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RecordCover {
    pub objects: u64,
    /// Objects whose lock expires within the requested time.
    pub losing: u64,
    /// Objects that are unlocked, deleted or overwritten.
    pub uncovered: u64,
}

impl PlaceAudit {
    /// True if every chosen snapshot and record is locked for the requested time. If there are no
    /// snapshots, they may have been deleted, so the answer is false.
    pub fn is_met(&self) -> bool {
        let are_records = self.records.losing == 0 && self.records.uncovered == 0;
        are_records
            && !self.snapshots.is_empty()
            && self.snapshots.iter().all(|one| one.cover == Cover::Covered)
    }
}

/// The parameters of an audit.
#[derive(Clone, Copy, Debug)]
pub struct Question<'a> {
    /// Report locks that expire within this time.
    pub within: Duration,
    /// Evidence younger than this must be kept.
    pub keep_evidence: Duration,
    /// The repository and its retained snapshots, needed to evaluate records that were deleted or overwritten.
    pub judge: Option<(&'a Repository, &'a Kept)>,
}

/// Audits one store and updates `ledger`, removing the entries of unlocked objects.
pub fn audit(
    place: &Place,
    references: &References,
    question: Question<'_>,
    ledger: &mut Ledger,
    now: Timestamp,
    context: &Context<'_>,
) -> Result<PlaceAudit, LockError> {
    let needed = now.plus(question.within);
    let guard = match place.client.store().vault() {
        Some(vault) => place.client.finish(vault.guard()).map_err(LockError::Store)?,
        None => Guard { versioning: Some(false), object_lock: Some(false), default_retention: None },
    };
    let records = scope::records(place, question.keep_evidence, now)?;
    let struck = HiddenObjects::of(place, now.minus(question.keep_evidence), question.judge)?;
    let asked = ask(place, references, (records, &struck), &guard, context)?;
    for (key, held) in &asked.held {
        ledger.note(key, held.retention());
    }
    let mut report = PlaceAudit {
        name: place.name.clone(),
        location: place.client.location(),
        is_locking: place.policy().is_some(),
        versioning: guard.versioning,
        object_lock: guard.object_lock,
        objects: asked.held.len() as u64,
        records: RecordCover { objects: asked.records.len() as u64, ..RecordCover::default() },
        lock_for_seconds: place.policy().map(|policy| policy.duration.as_secs()),
        renew_below_seconds: place.policy().map(|policy| policy.renew_below.as_secs()),
        ..PlaceAudit::default()
    };
    if let Some(policy) = place.policy() {
        report.due = asked.held.values().filter(|held| held.is_due(&policy, now)).count() as u64;
    }
    let by_key: BTreeMap<&String, &Held> = asked.held.iter().collect();
    for (key, held) in by_key {
        let until = held.until(now);
        let is_record = u64::from(asked.records.contains(key));
        match until {
            Some(until) if until > needed => continue,
            Some(_) => {
                report.losing += 1;
                report.records.losing += is_record;
            }
            None => {
                report.uncovered += 1;
                report.records.uncovered += is_record;
            }
        }
        if report.named.len() < NAMED_MAX {
            let mode = held.retention().map(|retention| retention.mode.as_str());
            let is_missing = matches!(held, Held::Missing);
            let is_overwritten = matches!(held, Held::Overwritten);
            report.named.push(ObjectCover { key: key.clone(), until, mode, is_missing, is_overwritten });
        }
    }
    report.snapshots = covers(references, &asked, needed, now)?;
    Ok(report)
}

/// The state of each snapshot; unreadable ones come last.
fn covers(
    references: &References,
    asked: &Asked,
    needed: Timestamp,
    now: Timestamp,
) -> Result<Vec<SnapshotCover>, LockError> {
    let common = asked.common.iter().map(|key| asked.state(key, now)).min().unwrap_or((true, None));
    let of_pack = |name: &PackName| asked.state(&pack_key(name), now);
    let mut covers = Vec::new();
    for (needing, least, fault) in references.least(of_pack) {
        let own = own_key(needing)?;
        let missing = matches!(asked.held.get(own.as_str()), Some(Held::Missing) | None);
        // A snapshot without packs only needs its own objects.
        let least = least.unwrap_or(common).min(common).min(asked.state(own.as_str(), now));
        let (is_itself, until) = least;
        let overwritten =
            (!is_itself).then_some("something that it needs was overwritten: see lifeboat recover");
        let missing = missing.then_some("it is not in this store");
        let fault = fault.or(missing).or(overwritten).map(str::to_owned);
        covers.push(SnapshotCover {
            id: needing.id.to_string(),
            host: needing.host.clone(),
            time: Some(needing.time),
            cover: match until {
                _ if fault.is_some() => Cover::Unreadable,
                Some(until) if until > needed => Cover::Covered,
                Some(_) => Cover::Losing,
                None => Cover::Uncovered,
            },
            until,
            fault,
        });
    }
    let damaged = references.damaged().iter().map(|one| SnapshotCover {
        id: one.id.to_string(),
        host: one.host.clone(),
        time: None,
        cover: Cover::Unreadable,
        until: None,
        fault: Some(one.what.clone()),
    });
    covers.extend(damaged);
    Ok(covers)
}

fn own_key(needing: &SnapshotRoot) -> Result<Key, LockError> {
    object_key(&needing.host, &needing.id).map_err(LockError::Store)
}

/// The store's answer about one object.
#[derive(Clone, Copy, Debug)]
enum Held {
    Locked(Retention),
    Free,
    Missing,
    Overwritten,
}

impl Held {
    fn retention(self) -> Option<Retention> {
        if let Held::Locked(retention) = self { Some(retention) } else { None }
    }

    /// True if the object's lock is due for renewal.
    fn is_due(self, policy: &LockPolicy, now: Timestamp) -> bool {
        match self {
            Held::Locked(retention) => !is_enough(retention, policy, now),
            Held::Free => true,
            Held::Missing | Held::Overwritten => false,
        }
    }

    /// When the lock expires; `None` if it is absent or has already expired.
    fn until(self, now: Timestamp) -> Option<Timestamp> {
        self.retention().map(|retention| retention.until).filter(|until| *until > now)
    }
}

/// The store's answers about all needed objects.
struct Asked {
    held: HashMap<String, Held>,
    /// Objects that every snapshot needs.
    common: Vec<String>,
    /// Evidence and runbooks.
    records: HashSet<String>,
}

impl Asked {
    /// Returns (not overwritten, lock expiry) for an object, so that the worst state sorts first.
    fn state(&self, key: &str, now: Timestamp) -> (bool, Option<Timestamp>) {
        let held = self.held.get(key);
        (!matches!(held, Some(Held::Overwritten)), held.and_then(|held| held.until(now)))
    }
}

fn ask(
    place: &Place,
    references: &References,
    (records, struck): (Vec<Key>, &HiddenObjects),
    guard: &Guard,
    context: &Context<'_>,
) -> Result<Asked, LockError> {
    // Every snapshot can be restored without the records of decisions, collections and hosts.
    let is_vital = |key: &Key| key.kind().traits().locking == Locking::Always;
    let (common, others): (Vec<Key>, Vec<Key>) = scope::common(place)?.into_iter().partition(is_vital);
    let records = [records, others].concat();
    let mut keys = common.clone();
    keys.extend(records.iter().cloned());
    keys.extend(scope::packs(references.packs().iter().copied())?);
    for needing in references.snapshots() {
        keys.push(own_key(needing)?);
    }
    context.monitor.event(Event::Stage("looking at locks"));
    let vault = place.client.store().vault().filter(|_| guard.object_lock != Some(false));
    let look = |key: &Key| match vault {
        Some(vault) => place.client.finish(vault.retention(key, None)),
        // The store has no locks, so only check that the object exists.
        None => place.client.stat(key).map(|_| None),
    };
    let mut held = HashMap::with_capacity(keys.len());
    for (key, answer) in keys.iter().zip(for_all(&keys, context, look)?) {
        let one = match answer {
            // A lock on the current version does not protect the original.
            Ok(_) if struck.overwritten.contains(key.as_str()) => Held::Overwritten,
            Ok(Some(retention)) => Held::Locked(retention),
            Ok(None) => Held::Free,
            // `prune` has replaced it since the listing.
            Err(StoreError::NotFound { .. }) if !is_vital(key) => continue,
            Err(StoreError::Denied { .. }) if !is_vital(key) => Held::Free,
            Err(StoreError::NotFound { .. }) => Held::Missing,
            Err(error) => return Err(LockError::Store(error)),
        };
        held.insert(key.to_string(), one);
    }
    // Deleted objects are in no listing, so there is nothing to query.
    held.extend(struck.deleted.iter().map(|key| (key.clone(), Held::Missing)));
    let common = common.iter().map(Key::to_string).collect();
    let records = records.iter().map(Key::to_string).chain(struck.deleted.iter().cloned()).collect();
    Ok(Asked { held, common, records })
}
