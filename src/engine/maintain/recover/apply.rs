//! Carries out a plan: in the store itself, or by copying the result to another store.
//!
//! A deleted object is recovered by removing its delete markers, which costs nothing. If it was overwritten, or the
//! markers cannot be removed, its valid version is read and written again. Planted objects get a delete marker.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::base::monitor::MonitorEvent;
use crate::maintain::budget::MemoryPool;
use crate::maintain::lock::extend::{ObjectFailure, object_failure};
use crate::maintain::lock::{LockContext, LockStore, parallel_map};
use crate::maintain::recover::RecoverError;
use crate::maintain::recover::history::{ObjectChange, VersionStack};
use crate::maintain::recover::plan::RecoverPlan;
use crate::pack::reader::pack_name;
use crate::repo::config::Config;
use crate::repo::keys::slots;
use crate::repo::objects::copies::{CopyValidity, verify_copy};
use crate::repo::status::permit::DeleteMarkerPermit;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::CopyOrder;
use crate::store::sidecar;

/// Maximum bytes of objects in memory; a larger object is processed alone.
const BUDGET_BYTES: u64 = 512 << 20;

#[derive(Debug, Default)]
pub struct RecoverStats {
    /// Objects recovered by removing their delete markers.
    pub undeleted: u64,
    pub rewritten: u64,
    pub rewritten_bytes: u64,
    /// Planted objects that are now behind a marker.
    pub hidden: u64,
    /// The recovered objects.
    pub keys: Vec<ObjectKey>,
    pub failures: Vec<ObjectFailure>,
}

#[derive(Debug, Default)]
pub struct RecoverCopyStats {
    pub objects: u64,
    pub bytes: u64,
    /// Objects that already existed with the same contents.
    pub existing: u64,
    pub failures: Vec<ObjectFailure>,
}

enum AppliedChange {
    Undeleted,
    Rewritten(u64),
    Hidden,
    Unchanged,
}

/// Groups `items` so that no object appears before those that it refers to.
fn group_by_copy_order<T>(
    items: impl Iterator<Item = T>,
    key: impl Fn(&T) -> &ObjectKey,
) -> impl Iterator<Item = Vec<T>> {
    let mut groups: BTreeMap<CopyOrder, Vec<T>> = BTreeMap::new();
    items.for_each(|item| groups.entry(key(&item).kind().properties().copy_order).or_default().push(item));
    groups.into_values()
}

impl RecoverPlan {
    /// Undoes the changes in the store `store_index`, which keeps versions.
    pub fn apply(&self, store_index: usize, context: &LockContext<'_>) -> Result<RecoverStats, RecoverError> {
        let store = &self.history.stores[store_index];
        self.apply_lock_policy(&store.client)?;
        let (budget, marker_permit) = (MemoryPool::new(BUDGET_BYTES), DeleteMarkerPermit::of(&store.client));
        context.monitor.event(MonitorEvent::Stage("recovering objects"));
        let mut stats = RecoverStats::default();
        for group in group_by_copy_order(self.steps(store_index), |(stack, _)| stack.key()) {
            let work = |(stack, change): &(&VersionStack, ObjectChange)| match (change, &marker_permit) {
                (ObjectChange::Planted, Some(versioned)) => {
                    versioned.hide(stack.key()).map(|()| AppliedChange::Hidden)
                }
                // The final verification reports it if it does any harm.
                (ObjectChange::Planted, None) => Ok(AppliedChange::Unchanged),
                _ => self.recover_object(store, stack, &budget),
            };
            for ((stack, change), result) in group.iter().zip(parallel_map(&group, context, work)?) {
                stats.keys.extend(
                    (result.is_ok() && *change != ObjectChange::Planted).then(|| stack.key().clone()),
                );
                match result {
                    Ok(AppliedChange::Undeleted) => stats.undeleted += 1,
                    Ok(AppliedChange::Rewritten(bytes)) => {
                        stats.rewritten += 1;
                        stats.rewritten_bytes += bytes;
                    }
                    Ok(AppliedChange::Hidden) => stats.hidden += 1,
                    Ok(AppliedChange::Unchanged) => {}
                    Err(error) => stats.failures.push(object_failure(stack.key(), &error)),
                }
            }
        }
        Ok(stats)
    }

    fn apply_lock_policy(&self, client: &Client) -> Result<(), StoreError> {
        let config = Config::load(&self.history.view(|key| !key.kind().properties().is_bulk)?);
        config
            .ok()
            .and_then(|config| config.lock_policy())
            .into_iter()
            .for_each(|policy| client.set_recorded_lock(policy));
        Ok(())
    }

    fn recover_object(
        &self,
        store: &LockStore,
        stack: &VersionStack,
        budget: &MemoryPool,
    ) -> Result<AppliedChange, StoreError> {
        let is_reinstated =
            slots::slot_name(stack.key().as_str()).is_some_and(|slot| self.reinstated_slots.contains(slot));
        if stack.newer_than_valid().iter().all(|one| one.is_delete_marker)
            && !is_reinstated
            && undelete(store, stack)?
        {
            return Ok(AppliedChange::Undeleted);
        }
        let _reservation = budget.reserve(stack.valid().map_or(0, |valid| valid.size));
        let Some((version_index, body)) = self.read_valid(stack)? else {
            return Ok(AppliedChange::Unchanged);
        };
        if version_index == 0 {
            return Ok(AppliedChange::Unchanged);
        }
        let bytes = body.len() as u64;
        match store.client.put(stack.key(), body.clone()) {
            // A role's policy allows only conditional writes, which succeed above a marker.
            Err(StoreError::Denied { .. }) if stack.versions[0].is_delete_marker => {
                store.client.create_without_sidecar(stack.key(), body)?
            }
            written => written?,
        }
        Ok(AppliedChange::Rewritten(bytes))
    }

    /// Reads the valid version of `stack`. For a pack with several versions, that is the first whose chunks verify: the
    /// oldest may have been repaired from a replica.
    fn read_valid(&self, stack: &VersionStack) -> Result<Option<(usize, Bytes)>, StoreError> {
        let Some(valid) = stack.valid_index else { return Ok(None) };
        let (first, distinct) = (self.history.read_version(stack, valid)?, stack.distinct_indices());
        let name = pack_name(stack.key().as_str()).filter(|_| distinct.len() > 1);
        if let Some((indexed, name)) = self.indexed.as_ref().zip(name) {
            let row = indexed.index().packs().into_iter().find(|row| row.name == name);
            let verify =
                |body: &Bytes| verify_copy(indexed.repository().keyring(), &|_| row, stack.key(), body);
            let others = distinct.into_iter().filter(|at| *at != valid);
            for at in others.filter(|at| Some(stack.versions[*at].size) == row.map(|row| row.sealed_len)) {
                let body = self.history.read_version(stack, at)?;
                if verify(&body) == CopyValidity::Valid && verify(&first) == CopyValidity::Invalid {
                    return Ok(Some((at, body)));
                }
            }
        }
        Ok(Some((valid, first)))
    }

    /// Copies the recovered repository to `target`. Skips existing objects, so that a copy can be resumed.
    pub fn copy(&self, target: &Client, context: &LockContext<'_>) -> Result<RecoverCopyStats, RecoverError> {
        let objects = self.history.objects.keys().filter(|key| self.contains(key));
        let stacks = objects.filter_map(|key| self.history.valid_stacks(key.as_str()).next());
        context.monitor.event(MonitorEvent::Stage("copying"));
        let (budget, mut stats) = (MemoryPool::new(BUDGET_BYTES), RecoverCopyStats::default());
        for group in group_by_copy_order(stacks, |stack| stack.key()) {
            let work = |stack: &&VersionStack| self.copy_one(stack, target, &budget);
            for (stack, result) in group.iter().zip(parallel_map(&group, context, work)?) {
                match result {
                    Ok(Some(bytes)) => {
                        (stats.objects, stats.bytes) = (stats.objects + 1, stats.bytes + bytes)
                    }
                    Ok(None) => stats.existing += 1,
                    Err(error) => stats.failures.push(object_failure(stack.key(), &error)),
                }
            }
        }
        Ok(stats)
    }

    /// Returns the bytes copied; `None` if `target` has the same contents already.
    fn copy_one(
        &self,
        stack: &VersionStack,
        target: &Client,
        budget: &MemoryPool,
    ) -> Result<Option<u64>, StoreError> {
        let key = stack.key();
        let existing = match target.stat(key) {
            Ok(there) => Some(there.size),
            Err(StoreError::NotFound { .. }) => None,
            Err(error) => return Err(error),
        };
        let size = stack.valid().map_or(0, |valid| valid.size);
        let _reservation = budget.reserve(size.saturating_mul(if existing.is_some() { 2 } else { 1 }));
        let Some((_, body)) = self.read_valid(stack)? else { return Ok(None) };
        let bytes = body.len() as u64;
        match existing {
            // Do not generate a sidecar: the original one is copied later, and may be needed to repair the object.
            None if sidecar::key_of(key).is_some_and(|side| self.contains(&side)) => {
                target.create_without_sidecar(key, body).map(|()| Some(bytes))
            }
            None => target.create(key, body).map(|()| Some(bytes)),
            Some(size) if size == bytes && target.get_bounded(key, size)? == body => Ok(None),
            Some(_) => Err(StoreError::AlreadyExists { location: target.location(), key: key.to_string() }),
        }
    }
}

/// Removes the markers above an object; returns false if the credentials do not allow it.
fn undelete(store: &LockStore, stack: &VersionStack) -> Result<bool, StoreError> {
    let Some(vault) = store.client.store().vault() else { return Ok(false) };
    for marker in stack.newer_than_valid() {
        match store.client.block_on(vault.delete_version(stack.key(), &marker.id)) {
            Ok(()) => {}
            Err(StoreError::Denied { .. } | StoreError::Locked { .. }) => return Ok(false),
            Err(error) => return Err(error),
        }
    }
    // Somebody may have deleted it again meanwhile.
    match store.client.stat(stack.key()) {
        Ok(there) => Ok(Some(there.size) == stack.valid().map(|valid| valid.size)),
        Err(StoreError::NotFound { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}
