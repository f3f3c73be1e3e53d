//! Returns a store to its contents at an earlier time: plans the recovery of deleted and overwritten
//! objects, and executes the plan.
//!
//! This needs a bucket that keeps versions, but no key, because the config may be lost too. Objects added
//! since then are kept: the newest good backup may be among them. A deleted object is recovered by removing
//! its delete markers, which costs nothing. If an object was overwritten, or its markers cannot be removed,
//! its old version is read and written back.
//!
//! A deleted key slot was most likely removed on purpose: as long as the config and a restorer's slot
//! still exist, it is only recovered on request. Otherwise the repository was wiped, and all slots are
//! recovered.

pub mod copy;

use std::time::Duration;

use bytes::Bytes;
use serde::Serialize;

use crate::base::limits;
use crate::base::monitor::Event;
use crate::base::time::Timestamp;
use crate::maintain::budget::Budget;
use crate::maintain::lock::extend::{ObjectFailure, failure};
use crate::maintain::lock::versions::is_ours;
use crate::maintain::lock::{Context, LockError, Place, contents, for_all};
use crate::repo::keys::slots;
use crate::repo::layout::CONFIG_KEY;
use crate::repo::objects::spare;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::past::{at, by_key};
use crate::store::vault::{ObjectVersion, Vault, VersionId};

/// Largest object that is read into memory, even if the store reports a larger size.
const BODY_MAX_BYTES: u64 = limits::PACK_MAX_BYTES * 2;
/// Maximum bytes of objects in memory; a larger object is processed alone.
const BUDGET_BYTES: u64 = 512 << 20;

/// A change to an object since the given time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Change {
    /// The object is hidden by a delete marker.
    Deleted,
    /// The object's contents have changed.
    Overwritten,
    /// The object did not exist at the given time.
    Added,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Changed {
    pub key: Key,
    pub change: Change,
    pub since: Timestamp,
    /// The old version; `None` for added objects.
    pub then: Option<ObjectVersion>,
    /// The markers above the old version, newest first, if there is nothing else above it.
    markers: Vec<VersionId>,
}

/// The changes in a store since a given time.
#[derive(Debug, Default)]
pub struct Comparison {
    /// Objects that existed at that time, excluding sessions and probes.
    pub objects_then: u64,
    pub bytes_then: u64,
    /// Snapshots that existed at that time.
    pub snapshots_then: u64,
    pub changed: Vec<Changed>,
    pub first_change: Option<Timestamp>,
    pub last_change: Option<Timestamp>,
    /// Restorers' key slots that exist now and were not overwritten.
    pub slots_now: u64,
    /// The config is missing or was changed.
    pub is_config_lost: bool,
}

impl Comparison {
    /// The number of objects with this change, and their former size.
    pub fn count(&self, change: Change) -> (u64, u64) {
        let of = self.changed.iter().filter(|one| one.change == change);
        of.fold((0, 0), |(count, bytes), one| {
            (count + 1, bytes + one.then.as_ref().map_or(0, |then| then.size))
        })
    }

    /// Key slots that were removed while others still exist, with their companion files and spare copies.
    pub fn removed_slots(&self) -> impl Iterator<Item = &Changed> {
        let is_on_purpose = self.slots_now > 0 && !self.is_config_lost;
        let deleted = self.changed.iter().filter(move |one| is_on_purpose && one.change == Change::Deleted);
        let names: Vec<&str> = deleted.clone().filter_map(|one| slots::slot_name(one.key.as_str())).collect();
        deleted.filter(move |one| slot_of(&one.key).is_some_and(|slot| names.contains(&slot)))
    }

    /// True if anything was deleted or overwritten.
    pub fn has_losses(&self) -> bool {
        self.changed.iter().any(|one| one.change != Change::Added)
    }
}

#[derive(Debug, Default)]
pub struct Recovered {
    /// Objects recovered by removing the markers that hid them.
    pub unhidden: u64,
    pub rewritten: u64,
    pub rewritten_bytes: u64,
    /// Removed key slots that were not recovered.
    pub left_out: Vec<Key>,
    /// Objects that could not be recovered.
    pub troubles: Vec<ObjectFailure>,
}

/// Losses that are no further apart than this count as one event.
const ONE_WAVE: Duration = Duration::from_secs(3600);

/// True if objects of this name are temporary, and not worth recovering.
fn is_temporary(key: &Key) -> bool {
    matches!(key.as_str().split_once('/'), Some(("sessions" | "probe", _)))
}

/// True if objects of this name belong to a repository and are worth recovering.
fn is_wanted(key: &Key) -> bool {
    is_ours(key) && !is_temporary(key)
}

/// The name of the slot whose removal would delete the object `key`.
fn slot_of(key: &Key) -> Option<&str> {
    let original = spare::original_of(key.as_str()).unwrap_or(key.as_str());
    let (slot, extension) = original.strip_prefix(ObjectKind::Slot.prefix())?.rsplit_once('.')?;
    (extension != "removed").then_some(slot)
}

/// Finds the objects that have changed since `time`.
pub fn compare(place: &Place, time: Timestamp) -> Result<Comparison, LockError> {
    let all = contents::versions(place, place.vault()?, "").map_err(LockError::Store)?;
    let mut found = Comparison::default();
    for versions in by_key(&all).filter(|versions| is_wanted(&versions[0].key)) {
        let then = at(versions, time);
        if let Some(then) = then {
            found.objects_then += 1;
            // Saturate, because a server may report any size.
            found.bytes_then = found.bytes_then.saturating_add(then.size);
            found.snapshots_then += u64::from(then.key.kind() == ObjectKind::Snapshot);
        }
        let changed = changed(versions, then);
        let is_good = changed.as_ref().is_none_or(|changed| changed.change == Change::Added);
        found.slots_now +=
            u64::from(slots::is_restorer_slot(versions[0].key.as_str()) && !versions[0].is_marker && is_good);
        if let Some(changed) = changed {
            if changed.change != Change::Added {
                found.is_config_lost |= changed.key.as_str() == CONFIG_KEY;
                found.first_change = Some(found.first_change.map_or(changed.since, |t| t.min(changed.since)));
                found.last_change = found.last_change.max(Some(changed.since));
            }
            found.changed.push(changed);
        }
    }
    Ok(found)
}

/// The time just before the latest wave of losses (config, key slots or snapshots), if there was one.
pub fn before_losses(place: &Place) -> Result<Option<Timestamp>, LockError> {
    let all = place.client.finish(place.vault()?.versions("")).map_err(LockError::Store)?;
    let is_vital = |key: &Key| {
        key.as_str() == CONFIG_KEY
            || key.as_str().starts_with(ObjectKind::Slot.prefix())
            || key.kind() == ObjectKind::Snapshot
    };
    let lost = |versions: &[ObjectVersion]| {
        let (newest, older) = versions.split_first()?;
        // These objects are write-once, so a second version means a deletion or an overwrite.
        (is_vital(&newest.key) && !older.is_empty()).then_some(newest.modified)
    };
    let mut times: Vec<Timestamp> = by_key(&all).filter_map(lost).collect();
    times.sort_unstable();
    let Some(mut first) = times.pop() else { return Ok(None) };
    while let Some(time) = times.pop().filter(|time| *time >= first.minus(ONE_WAVE)) {
        first = time;
    }
    Ok(Some(first.minus(Duration::from_secs(1))))
}

fn changed(versions: &[ObjectVersion], then: Option<&ObjectVersion>) -> Option<Changed> {
    let newest = versions.first()?;
    let key = newest.key.clone();
    let Some(then) = then else {
        let since = newest.modified;
        return (!newest.is_marker).then_some(Changed {
            key,
            change: Change::Added,
            since,
            then: None,
            markers: Vec::new(),
        });
    };
    let above = versions.iter().take_while(|version| version.id != then.id);
    let above: Vec<&ObjectVersion> = above.collect();
    // Overwritten with the same contents: nothing to do.
    let is_same = !newest.is_marker && newest.size == then.size && newest.etag.is_some();
    if above.is_empty() || (is_same && newest.etag == then.etag) {
        return None;
    }
    let only_markers = above.iter().all(|version| version.is_marker);
    let markers = if only_markers { above.iter().map(|one| one.id.clone()).collect() } else { Vec::new() };
    let change = if newest.is_marker { Change::Deleted } else { Change::Overwritten };
    let since = above.iter().map(|version| version.modified).min().unwrap_or(newest.modified);
    Some(Changed { key, change, since, then: Some(then.clone()), markers })
}

/// How an object was recovered.
enum RecoveryMethod {
    Unhidden,
    Rewritten(u64),
}

/// Recovers deleted and overwritten objects. Snapshots come last, so that nobody reads a snapshot whose packs
/// are still missing. If `with_slots` is set, also recovers key slots that were removed while others still
/// exist.
pub fn execute(
    place: &Place,
    comparison: &Comparison,
    with_slots: bool,
    context: &Context<'_>,
) -> Result<Recovered, LockError> {
    let vault = place.vault()?;
    let removed = comparison.removed_slots().filter(|_| !with_slots);
    let left_out: Vec<Key> = removed.map(|one| one.key.clone()).collect();
    let lost = |one: &&Changed| one.change != Change::Added && !left_out.contains(&one.key);
    let is_snapshot = |one: &Changed| one.key.kind() == ObjectKind::Snapshot;
    let (last, first): (Vec<Changed>, Vec<Changed>) =
        comparison.changed.iter().filter(lost).cloned().partition(is_snapshot);
    context.monitor.event(Event::Stage("bringing back"));
    let budget = Budget::new(BUDGET_BYTES);
    let mut done = Recovered { left_out, ..Recovered::default() };
    for group in [first, last] {
        let work = |one: &Changed| bring_back(place, vault, one, &budget);
        for (one, result) in group.iter().zip(for_all(&group, context, work)?) {
            match result {
                Ok(RecoveryMethod::Unhidden) => done.unhidden += 1,
                Ok(RecoveryMethod::Rewritten(bytes)) => {
                    done.rewritten += 1;
                    done.rewritten_bytes += bytes;
                }
                Err(error) => done.troubles.push(failure(&one.key, &error)),
            }
        }
    }
    Ok(done)
}

fn bring_back(
    place: &Place,
    vault: &dyn Vault,
    one: &Changed,
    budget: &Budget,
) -> Result<RecoveryMethod, StoreError> {
    let Some(then) = &one.then else { return Ok(RecoveryMethod::Unhidden) };
    if !one.markers.is_empty() && unhide(place, vault, one)? {
        return Ok(RecoveryMethod::Unhidden);
    }
    let _held = budget.take(then.size);
    let body = read(place, vault, then)?;
    let bytes = body.len() as u64;
    place.client.put(&one.key, body)?;
    Ok(RecoveryMethod::Rewritten(bytes))
}

/// Removes the markers above an object; returns false if the credentials do not allow it.
fn unhide(place: &Place, vault: &dyn Vault, one: &Changed) -> Result<bool, StoreError> {
    for marker in &one.markers {
        match place.client.finish(vault.delete_version(&one.key, marker)) {
            Ok(()) => {}
            Err(StoreError::Denied { .. }) => return Ok(false),
            Err(error) => return Err(error),
        }
    }
    // Confirm that the object is back: somebody may have deleted it again meanwhile.
    match place.client.stat(&one.key) {
        Ok(_) => Ok(true),
        Err(StoreError::NotFound { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Reads a version completely, and checks its length.
fn read(place: &Place, vault: &dyn Vault, then: &ObjectVersion) -> Result<Bytes, StoreError> {
    check_size(place.client.location(), &then.key, then.size)?;
    let body = place.client.finish(vault.get_version(&then.key, &then.id, then.size))?;
    if body.len() as u64 == then.size {
        return Ok(body);
    }
    let (location, key) = (place.client.location(), then.key.to_string());
    Err(StoreError::ShortRead { location, key, range: 0..then.size, size: body.len() as u64 })
}

/// Rejects sizes that no repository object can have, because the store's figure is untrusted.
fn check_size(location: String, key: &Key, size: u64) -> Result<(), StoreError> {
    let (key, max) = (key.to_string(), BODY_MAX_BYTES);
    if size > max { Err(StoreError::TooLarge { location, key, size, max }) } else { Ok(()) }
}

#[cfg(test)]
mod tests;
