//! Brings replicas up to date: drains their queues, and copies objects missing from their listings.
//!
//! An object that too few replicas have may have been deleted on the others, and is only copied on request.
//!
//! Bodies are copied without being decrypted, so damage cannot be detected directly. An object is therefore
//! copied only if two replicas agree on it, or only one replica has it. A differing copy is replaced only by
//! one known to be correct. The process can be interrupted and rerun at any time.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use bytes::Bytes;
use serde::Serialize;
use tokio::task::JoinSet;

use crate::base::error_kind::chain;
use crate::base::limits;
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::{CopyOrder, LockCoverage};
use crate::store::replicas::ReplicaSet;
use crate::store::replicas::breaker::BreakerState;
use crate::store::replicas::compare::Liveness;
use crate::store::replicas::gather::join_before;
use crate::store::replicas::queue::MissedOperation;
use crate::store::replicas::replica::is_definite_response;

const COPY_CONCURRENCY: usize = 4;
const FAILURES_MAX: usize = 20;
/// The end of the message about copies that differ.
pub const DEEP_SYNC_HINT: &str =
    "; `lifeboat replica sync --deep` uses a key to determine which copy is correct";

/// Uses spare copies to distinguish good copies from damaged ones without a decryption key.
#[derive(Clone, Copy, Debug)]
pub struct SpareRules {
    /// The name of an object's spare copy, if it has one.
    pub spare_of: fn(&ObjectKey) -> Option<ObjectKey>,
    /// Whether a body is confirmed, by itself or by one of these spare copies.
    pub is_confirmed: fn(&ObjectKey, &Bytes, &[Bytes]) -> bool,
}

/// The limits and progress monitor for one catch-up run.
pub struct SyncContext<'a> {
    pub spare_rules: SpareRules,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
    pub deadline: Option<Instant>,
}

impl SyncContext<'_> {
    fn should_stop(&self) -> bool {
        self.interrupt.is_set() || self.deadline.is_some_and(|until| Instant::now() >= until)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct SyncStats {
    pub copied_objects: u64,
    pub copied_bytes: u64,
    /// Objects copied from the only reachable copy, so any damage went undetected.
    pub uncompared_objects: u64,
    pub deleted_objects: u64,
    #[serde(rename = "left_objects")]
    pub remaining_objects: u64,
    /// The first few failures.
    pub failures: Vec<String>,
}

impl SyncStats {
    /// Adds the work of an `earlier` pass, whose failures this one has repeated or overcome.
    pub fn add_work(&mut self, earlier: &Self) {
        self.copied_objects += earlier.copied_objects;
        self.copied_bytes += earlier.copied_bytes;
        self.uncompared_objects += earlier.uncompared_objects;
        self.deleted_objects += earlier.deleted_objects;
    }
}

impl ReplicaSet {
    /// Processes the queue of replica `index`.
    pub(crate) async fn drain_queue(self: &Arc<Self>, index: usize, context: &SyncContext<'_>) -> SyncStats {
        let member = &self.members[index];
        let mut stats = SyncStats::default();
        stats.failures.extend(member.queue.reload().err().map(|error| error.to_string()));
        if member.is_disk_mirror()
            && member.queue.entries().keys().any(|key| key.kind().properties().may_use_reserve)
        {
            self.copy_before_decisions(index, context, &mut stats).await;
        }
        let entries = member.queue.entries();
        if member.store().is_none() || entries.is_empty() {
            stats.remaining_objects = entries.len() as u64;
            return stats;
        }
        let keys = |task| {
            entries.iter().filter(move |(_, entry)| entry.operation == task).map(|(key, _)| key.clone())
        };
        for key in keys(MissedOperation::Delete) {
            if context.should_stop() {
                break;
            }
            match member.delete(&key).await {
                Ok(()) => {
                    self.record_caught_up(member, &key);
                    stats.deleted_objects += 1;
                }
                Err(error) => {
                    stats.failures.push(format!("{key}: {}", chain(&error)));
                    if !is_definite_response(&error) {
                        break;
                    }
                }
            }
        }
        self.copy_all(index, keys(MissedOperation::Put).collect(), context, &mut stats).await;
        stats.remaining_objects = member.queue.len() as u64;
        stats
    }

    /// Syncs the replicas `indices` with the others. Objects in `forced_keys` are copied however few replicas hold
    /// them.
    pub async fn sync(
        self: &Arc<Self>,
        indices: &[usize],
        forced_keys: &BTreeSet<String>,
        context: &SyncContext<'_>,
    ) -> Vec<SyncStats> {
        let mut all_stats = Vec::new();
        for index in indices {
            all_stats.push(self.drain_queue(*index, context).await);
        }
        let inventory = self.collect_listings("").await;
        for (stats, index) in all_stats.iter_mut().zip(indices) {
            if let Err(error) = &inventory.listings[*index] {
                stats.failures.push(chain(error));
                continue;
            }
            let (mut keys, mut unknown_count) = (Vec::new(), 0);
            let lacking = inventory.holders.iter().filter(|(_, one)| one.size_on(*index) != Some(one.size()));
            for (key, holders) in lacking {
                let is_forced = forced_keys.contains(key.as_str());
                match if is_forced { Liveness::Live } else { inventory.classify(self, holders) } {
                    Liveness::Live => keys.push((key.clone(), holders.size())),
                    Liveness::Unknown => unknown_count += 1,
                    Liveness::Extra => {}
                }
            }
            if unknown_count > 0 {
                stats.remaining_objects += unknown_count;
                stats.failures.push(format!(
                    "objects on too few replicas: {unknown_count}; they may have been deleted, and too few \
                     of the other replicas are reachable to confirm that"
                ));
            }
            let bytes = keys.iter().map(|(_, size)| *size).fold(0, u64::saturating_add);
            context.monitor.event(MonitorEvent::Total { files: keys.len() as u64, bytes });
            let (copied_before, count) = (stats.copied_objects, keys.len() as u64);
            self.copy_all(*index, keys.into_iter().map(|(key, _)| key).collect(), context, stats).await;
            stats.remaining_objects += count.saturating_sub(stats.copied_objects - copied_before);
        }
        all_stats
    }

    /// Copies `keys`, several at a time, but completes all objects of one rank before the next. After a
    /// failure, objects that may refer to the missing one are left for the next run.
    pub(super) async fn copy_all(
        self: &Arc<Self>,
        index: usize,
        mut keys: Vec<ObjectKey>,
        context: &SyncContext<'_>,
        stats: &mut SyncStats,
    ) {
        let member = &self.members[index];
        keys.sort_by_key(ObjectKey::copy_order);
        let mut failed_rank: Option<CopyOrder> = None;
        let ranks = keys.chunk_by(|one, next| one.copy_order() == next.copy_order());
        for batch in ranks.flat_map(|same| same.chunks(COPY_CONCURRENCY)) {
            if context.should_stop() {
                return;
            }
            let rank = batch[0].copy_order();
            if rank != CopyOrder::Records
                && failed_rank.is_some_and(|failed| failed < rank && failed != CopyOrder::Records)
            {
                continue;
            }
            let mut copying = JoinSet::new();
            for key in batch.iter().cloned() {
                let (set, spare_rules) = (Arc::clone(self), context.spare_rules);
                copying.spawn(async move {
                    let copied = set.copy_to(index, &key, spare_rules).await;
                    (key, copied)
                });
            }
            let mut is_down = false;
            while !copying.is_empty() {
                // When the time is up, the rest stays in the queue.
                let Some(copied) = join_before(&mut copying, context.deadline).await else { return };
                match copied {
                    // The replica refused the sidecar. Dequeue it, so that no backup waits for it.
                    Ok((key, Ok(_)))
                        if rank == CopyOrder::Sidecar && member.refuses_sidecars.load(Ordering::Relaxed) =>
                    {
                        self.record_caught_up(member, &key)
                    }
                    Ok((key, Ok((bytes, is_compared)))) => {
                        self.record_caught_up(member, &key);
                        stats.uncompared_objects += u64::from(!is_compared);
                        stats.copied_objects += 1;
                        stats.copied_bytes += bytes;
                        context.monitor.event(MonitorEvent::Advance { files: 1, bytes });
                    }
                    Ok((key, Err(error))) => {
                        failed_rank = failed_rank.or((!is_damage(&error)).then_some(rank));
                        is_down |= !member.is_participating();
                        if stats.failures.len() < FAILURES_MAX {
                            stats.failures.push(format!("{key}: {}", chain(&error)));
                        }
                    }
                    // The copy task died, so the object is still missing.
                    Err(_) => failed_rank = failed_rank.or(Some(rank)),
                }
            }
            if is_down {
                return;
            }
        }
    }

    /// Copies one object to replica `index`; returns the bytes copied and whether they were cross-checked.
    async fn copy_to(
        &self,
        index: usize,
        key: &ObjectKey,
        spare_rules: SpareRules,
    ) -> Result<(u64, bool), StoreError> {
        let member = &self.members[index];
        let other_copies = self.get_from_others(index, key).await?;
        // Deleted in the meantime: there is nothing left to copy.
        let Some(body) = other_copies.first() else { return Ok((0, true)) };
        if other_copies.iter().all(|other| other == body) {
            // The only reachable copy is compared with its spare copies.
            let spares =
                if other_copies.len() > 1 { Vec::new() } else { self.spares_of(key, spare_rules).await };
            let is_compared = other_copies.len() > 1 || (spare_rules.is_confirmed)(key, body, &spares);
            if !is_compared && !spares.is_empty() {
                let why = "the only reachable copy does not match its redundant copy; run `lifeboat repair`";
                return Err(self.quorum_error(key, "copy", why.into()));
            }
            match member.write(key, body.clone(), false).await {
                Ok(()) => return Ok((body.len() as u64, is_compared)),
                // Either a delayed write has arrived, or the replica holds a different body.
                Err(StoreError::AlreadyExists { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        self.settle_differences(index, key, spare_rules).await.map(|bytes| (bytes, true))
    }

    /// Gives replica `index` the correct one of several different copies, and returns the bytes written. Those that a spare copy
    /// confirms come first.
    async fn settle_differences(
        &self,
        index: usize,
        key: &ObjectKey,
        spare_rules: SpareRules,
    ) -> Result<u64, StoreError> {
        let (member, copies) =
            (&self.members[index], self.readable_copies(key, limits::PACK_MAX_BYTES).await);
        let (spares, mut candidates) =
            (self.spares_of(key, spare_rules).await, Vec::from_iter(copies.iter().flatten()));
        let is_confirmed = |copy: &&Bytes| (spare_rules.is_confirmed)(key, copy, &spares);
        let has_confirmed = candidates.iter().any(is_confirmed);
        candidates.retain(|copy| !has_confirmed || is_confirmed(copy));
        // A majority may hold the same damage. It decides only where a wrong choice is harmless, or against a write
        // that is known to have failed. A queued contested key proves no failure: reads queue every outvoted copy.
        let (do_agree, is_queued) =
            (candidates.iter().all(|one| *one == candidates[0]), member.queue.contains(key));
        let is_harmless = key.kind().properties().locking == LockCoverage::Never;
        let is_sure =
            do_agree || has_confirmed || is_harmless || is_queued && !key.kind().properties().is_contested;
        let has_majority = |body: &Bytes| {
            let pairs = self.members.iter().zip(&copies);
            pairs.filter(|(one, copy)| one.is_required() && copy.as_ref() == Some(body)).count()
                >= self.majority()
        };
        let chosen =
            candidates.into_iter().find(|body| do_agree || (is_sure || is_queued) && has_majority(body));
        let Some(chosen) = chosen else {
            let why = format!("the copies differ, and none was changed{DEEP_SYNC_HINT}");
            return Err(self.quorum_error(key, "copy", why));
        };
        for (other, _) in
            self.members.iter().zip(&copies).filter(|(_, one)| is_sure && one.as_ref() != Some(chosen))
        {
            self.record_missed(other, key, MissedOperation::Put);
        }
        let (name, bytes) = (&member.spec.name, chosen.len() as u64);
        match &copies[index] {
            Some(own) if own == chosen => {}
            _ if is_sure => {
                return Ok(bytes * u64::from(self.replace_copy(index, key, chosen.clone()).await?));
            }
            None => return member.write(key, chosen.clone(), false).await.map(|()| bytes),
            // It has only lost a vote, and may be the last intact copy.
            Some(_) => self.warn(format!(
                "replica {name} has a different copy of {key}, which was kept{DEEP_SYNC_HINT}"
            )),
        }
        Ok(0)
    }

    async fn spares_of(&self, key: &ObjectKey, spare_rules: SpareRules) -> Vec<Bytes> {
        let Some(spare) = (spare_rules.spare_of)(key) else { return Vec::new() };
        self.readable_copies(&spare, limits::SNAPSHOT_MAX_BYTES).await.into_iter().flatten().collect()
    }

    /// Reads the copies of the replicas other than `index` until two match. For a contested key, reads all of them.
    async fn get_from_others(&self, index: usize, key: &ObjectKey) -> Result<Vec<Bytes>, StoreError> {
        let (mut copies, mut failure) = (Vec::new(), None);
        let mut others = Vec::from_iter((0..self.members.len()).filter(|other| *other != index));
        others.sort_by_key(|other| self.members[*other].state() != BreakerState::Closed);
        for other in others {
            match self.read_copy(other, key, limits::PACK_MAX_BYTES).await {
                Ok(body) => {
                    let is_confirmed = copies.contains(&body);
                    copies.push(body);
                    if is_confirmed && !key.is_contested() {
                        break;
                    }
                }
                Err(StoreError::NotFound { .. }) => {}
                Err(error) => failure = Some(error),
            }
        }
        failure.filter(|_| copies.is_empty()).map_or(Ok(copies), Err)
    }
}

/// True if a copy failed because the source is damaged. Retrying cannot help, and one bad pack must not keep
/// every snapshot off the replica.
fn is_damage(error: &StoreError) -> bool {
    match error {
        StoreError::Quorum { action, .. } => *action == "copy",
        StoreError::Io { .. } => error.is_unreadable(),
        _ => matches!(error, StoreError::ShortRead { .. } | StoreError::TooLarge { .. }),
    }
}
