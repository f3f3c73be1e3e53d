//! Compares listings to find and copy the objects that disk replicas are missing.
//!
//! A queue records what a location has missed, but the disk there may have been swapped or rolled back. Buckets and
//! `lifeboat serve` are left to `replica sync`: a host may lack permission to copy what others have written.
//!
//! A mirror with no room for newer snapshots must not receive the decisions that forget older ones: it would have none left.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::store::directory_of;
use crate::store::key::ObjectKey;
use crate::store::kind::{CopyOrder, ObjectKind};
use crate::store::replicas::breaker::BreakerState;
use crate::store::replicas::compare::{Liveness, ReplicaListings};
use crate::store::replicas::list::Holders;
use crate::store::replicas::{Replica, ReplicaSet, SyncContext, SyncStats};
use crate::store::scheme::Scheme;
use crate::sys::space;

impl Replica {
    /// Whether the replica is a directory, local or over SFTP.
    pub(crate) fn is_disk(&self) -> bool {
        let scheme = Scheme::of(&self.spec.url);
        scheme.is_on_disk() && !scheme.has_policy()
    }

    pub fn is_disk_mirror(&self) -> bool {
        !self.is_required() && self.is_disk()
    }
}

impl ReplicaSet {
    /// Copies missing objects to each `should_sync` disk, and records how many are still missing. Returns the objects on
    /// those disks that no required replica has.
    pub(crate) async fn sync_disks(
        self: &Arc<Self>,
        should_sync: fn(&Replica) -> bool,
        context: &SyncContext<'_>,
    ) -> BTreeSet<String> {
        let is_disk = |at: &usize| self.members[*at].is_disk() && self.members[*at].store().is_some();
        let disks: Vec<usize> =
            (0..self.members.len()).filter(is_disk).filter(|at| should_sync(&self.members[*at])).collect();
        // A sole required replica is complete by definition.
        if disks.iter().all(|at| self.members[*at].is_required() && self.required_members().count() == 1) {
            return BTreeSet::new();
        }
        let mut inventory = self.list_healthy().await;
        self.exclude_too_small(&inventory);
        for index in disks.iter().copied().filter(|at| self.members[*at].store().is_some()) {
            let (member, mut missing) = (&self.members[index], self.missing_keys(&inventory, index));
            if !missing.is_empty() && member.state() == BreakerState::Closed {
                // A disk that has failed earlier in this run was left out when the queues were drained.
                if member.is_disk_mirror() && self.drain_queue(index, context).await.copied_objects > 0 {
                    inventory = self.list_healthy().await;
                    if inventory.listings[index].is_ok() {
                        missing = self.missing_keys(&inventory, index);
                    }
                }
                self.copy_all(index, missing.iter().cloned().collect(), context, &mut SyncStats::default())
                    .await;
                // Objects that are missing only in this second listing are being written by another host.
                inventory = self.list_healthy().await;
                if inventory.listings[index].is_ok() {
                    missing = &missing & &self.missing_keys(&inventory, index);
                }
            }
            member
                .is_missing_data
                .store(missing.iter().any(|key| key.kind().properties().is_data), Ordering::Relaxed);
            missing.retain(|key| key.copy_order() != CopyOrder::Sidecar && !member.queue.contains(key));
            let has_listing_failed = inventory.listings[index].is_err() && member.queue.is_empty();
            member
                .unqueued_missing_count
                .store(missing.len() as u64 + u64::from(has_listing_failed), Ordering::Relaxed);
        }
        if inventory.unreachable_count > 0 {
            return BTreeSet::new();
        }
        inventory
            .holders
            .retain(|_, one| one.required_count == 0 && disks.iter().any(|at| one.size_on(*at).is_some()));
        inventory.holders.keys().map(ToString::to_string).collect()
    }

    /// Copies new data to the mirror `index` before the queued records that hide its old snapshots, as far as it has room.
    pub(super) async fn copy_before_decisions(
        self: &Arc<Self>,
        index: usize,
        context: &SyncContext<'_>,
        stats: &mut SyncStats,
    ) {
        let (inventory, failures_before) = (self.list_healthy().await, stats.failures.len());
        self.exclude_too_small(&inventory);
        if self.members[index].store().is_some() {
            self.copy_all(index, self.missing_keys(&inventory, index).into_iter().collect(), context, stats)
                .await;
            // They are tried again with the queue.
            stats.failures.truncate(failures_before);
        }
    }

    /// Excludes each local mirror that is too small for the repository, even without its garbage.
    pub async fn exclude_small_mirrors(&self) {
        let mut mirrors = self.members.iter().filter(|one| !one.is_required() && one.store().is_some());
        if mirrors.any(|one| directory_of(&one.spec.url).is_some()) {
            self.exclude_too_small(&self.list_healthy().await);
        }
    }

    fn exclude_too_small(&self, inventory: &ReplicaListings) {
        let live =
            inventory.holders.values().filter(|holders| inventory.classify(self, holders) == Liveness::Live);
        let needed_bytes = live.map(Holders::size).fold(0, u64::saturating_add);
        for (member, listing) in
            self.members.iter().zip(&inventory.listings).filter(|(one, _)| !one.is_required())
        {
            let free = directory_of(&member.spec.url).and_then(|dir| space::free(&dir).ok());
            let (Ok(objects), Some(free)) = (listing, free.filter(|free| free.total_bytes > 0)) else {
                continue;
            };
            let available_bytes =
                objects.iter().map(|meta| meta.size).fold(free.free_bytes, u64::saturating_add);
            if needed_bytes > available_bytes {
                let shortfall_mib = (needed_bytes - available_bytes).div_ceil(1 << 20);
                member.exclude(format!(
                    "no space left: the mirror needs {shortfall_mib} MiB more, and keeps its older snapshots until you run \
                     `forget --prune` or use a larger disk"
                ));
            }
        }
    }

    /// Skips remote replicas that have failed in this run. Local ones are always listed: a full disk counts as failed,
    /// but is readable.
    pub(super) async fn list_healthy(&self) -> ReplicaListings {
        let is_asked =
            |one: &Arc<Replica>| Scheme::of(&one.spec.url) == Scheme::Directory || one.is_participating();
        self.collect_listings_from("", &Vec::from_iter(self.members.iter().map(is_asked))).await
    }

    fn missing_keys(&self, inventory: &ReplicaListings, index: usize) -> BTreeSet<ObjectKey> {
        let is_missing = |(key, holders): &(&ObjectKey, &Holders)| {
            inventory.listings[index].is_ok()
                && !key.kind().properties().is_temporary
                && key.kind() != ObjectKind::Foreign
                && holders.size_on(index).is_none()
                && inventory.classify(self, holders) == Liveness::Live
        };
        inventory.holders.iter().filter(is_missing).map(|(key, _)| key.clone()).collect()
    }
}
