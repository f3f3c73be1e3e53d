//! Compares listings to find and copy the objects that disk replicas are missing.
//!
//! A queue records what a location has missed, but the disk there may have been swapped or rolled back. Buckets and
//! `lifeboat serve` are left to `replica sync`: a host may lack permission to copy what others have written.
//!
//! A mirror with no room for newer snapshots must not receive the deletions of older ones: it would have none left.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::store::directory_of;
use crate::store::key::Key;
use crate::store::kind::{ObjectKind, Rank};
use crate::store::place::Scheme;
use crate::store::replicas::breaker::State;
use crate::store::replicas::compare::{Census, Standing};
use crate::store::replicas::{FillContext, Filled, Member, Set};
use crate::sys::space;

impl Member {
    /// Whether the replica is a directory, local or over SFTP.
    pub fn is_disk(&self) -> bool {
        !Scheme::of(&self.spec.url).has_policy()
    }

    pub fn is_disk_mirror(&self) -> bool {
        !self.is_required() && self.is_disk()
    }
}

impl Set {
    /// Copies missing objects to each `wanted` disk, and records how many are still missing. Returns the objects on
    /// those disks that no required replica has.
    pub async fn level(
        self: &Arc<Self>,
        wanted: fn(&Member) -> bool,
        filling: &FillContext<'_>,
    ) -> BTreeSet<String> {
        let is_disk = |at: &usize| self.members[*at].is_disk() && self.members[*at].store().is_some();
        let disks: Vec<usize> =
            (0..self.members.len()).filter(is_disk).filter(|at| wanted(&self.members[*at])).collect();
        // A sole required replica is complete by definition.
        if disks.iter().all(|at| self.members[*at].is_required() && self.required().count() == 1) {
            return BTreeSet::new();
        }
        let mut census = self.census_of_healthy().await;
        self.leave_out_by(&census);
        for at in disks.iter().copied().filter(|at| self.members[*at].store().is_some()) {
            let (member, mut lacking) = (&self.members[at], self.lacking(&census, at));
            if !lacking.is_empty() && member.state() == State::Closed {
                // A full disk has failed in this run, so the deletions that would make room are still queued.
                if member.is_disk_mirror() && self.drain(at, filling).await.copied_objects > 0 {
                    census = self.census_of_healthy().await;
                    if census.listings[at].is_ok() {
                        lacking = self.lacking(&census, at);
                    }
                }
                self.copy_all(at, lacking.iter().cloned().collect(), filling, &mut Filled::default()).await;
                // What is missing only now is being written by another host.
                census = self.census_of_healthy().await;
                if census.listings[at].is_ok() {
                    lacking = &lacking & &self.lacking(&census, at);
                }
            }
            member.lacks_data.store(lacking.iter().any(|key| key.kind().traits().is_data), Ordering::Relaxed);
            lacking.retain(|key| key.kind().traits().rank != Rank::Side && !member.queue.contains(key));
            let is_unlisted = census.listings[at].is_err() && member.queue.is_empty();
            member.lacking.store(lacking.len() as u64 + u64::from(is_unlisted), Ordering::Relaxed);
        }
        let is_left_over = |holders: &[(usize, u64)]| {
            holders.iter().all(|(at, _)| !self.members[*at].is_required())
                && holders.iter().any(|(at, _)| disks.contains(at))
        };
        let sees_all = self
            .members
            .iter()
            .zip(&census.listings)
            .all(|(one, listing)| listing.is_ok() || !one.is_required());
        census
            .holders
            .iter()
            .filter(|(_, holders)| sees_all && is_left_over(holders))
            .map(|(key, _)| key.to_string())
            .collect()
    }

    /// Copies new data to the mirror `at` before old data is deleted there, as far as it has room for both.
    pub(super) async fn fill_before_deleting(
        self: &Arc<Self>,
        at: usize,
        filling: &FillContext<'_>,
        filled: &mut Filled,
    ) {
        let (census, failures) = (self.census_of_healthy().await, filled.failures.len());
        self.leave_out_by(&census);
        if self.members[at].store().is_some() {
            self.copy_all(at, self.lacking(&census, at).into_iter().collect(), filling, filled).await;
            // They are tried again after the deletions.
            filled.failures.truncate(failures);
        }
    }

    /// Excludes each local mirror that is too small for the repository, even after its pending deletions.
    pub async fn leave_out_small_mirrors(&self) {
        if self
            .members
            .iter()
            .any(|one| !one.is_required() && one.store().is_some() && directory_of(&one.spec.url).is_some())
        {
            self.leave_out_by(&self.census_of_healthy().await);
        }
    }

    fn leave_out_by(&self, census: &Census) {
        for (member, listing) in
            self.members.iter().zip(&census.listings).filter(|(one, _)| !one.is_required())
        {
            let free = directory_of(&member.spec.url).and_then(|dir| space::free(&dir).ok());
            let (Ok(held), Some(free)) = (listing, free.filter(|free| free.total_bytes > 0)) else {
                continue;
            };
            let live =
                census.holders.values().filter(|holders| census.judge(self, holders) == Standing::Live);
            let needed_bytes = live.map(|holders| holders[0].1).fold(0, u64::saturating_add);
            let room_bytes = held.iter().map(|meta| meta.size).fold(free.bytes, u64::saturating_add);
            if needed_bytes > room_bytes {
                let mebibytes = (needed_bytes - room_bytes).div_ceil(1 << 20);
                member.exclude(format!(
                    "no space left: it needs {mebibytes} MiB more, and keeps its older snapshots until `forget --prune` or a \
                     larger disk has made room"
                ));
            }
        }
    }

    /// Skips remote replicas that have failed in this run. Local ones are always listed: a full disk counts as failed,
    /// but is readable.
    async fn census_of_healthy(&self) -> Census {
        let go =
            self.members.iter().map(|one| Scheme::of(&one.spec.url) == Scheme::Directory || one.takes_part());
        self.census_of("", &go.collect::<Vec<_>>()).await
    }

    fn lacking(&self, census: &Census, at: usize) -> BTreeSet<Key> {
        let is_lacking = |(key, holders): &(&Key, &Vec<(usize, u64)>)| {
            census.listings[at].is_ok()
                && !key.kind().traits().is_temporary
                && key.kind() != ObjectKind::Foreign
                && holders.iter().all(|(holder, _)| *holder != at)
                && census.judge(self, holders) == Standing::Live
        };
        census.holders.iter().filter(is_lacking).map(|(key, _)| key.clone()).collect()
    }
}
