//! Several stores as one: a repository on replicas. Writes go to all replicas at once, reads are spread, and
//! whatever one replica lacks, loses or damages comes from another.
//!
//! # Which replica decides
//! N replicas, of which R are *required*; the rest are *mirrors*, which get everything but have no vote. The
//! write quorum Q is at least a majority of R (two hosts that see different replicas could otherwise both
//! win). Any two quorums share a replica: every acknowledged object appears in a listing of R - Q + 1
//! required replicas.
//!
//! Nearly all keys are random and used once: their objects are written everywhere in parallel, and
//! acknowledged once Q replicas have them. The few keys that several hosts may race for
//! ([`ObjectKey::is_contested`]) are decided by vote. Each required replica votes, through its create-only write,
//! for the first body to reach it, and never changes that vote. A body held by a majority is *chosen*. Only
//! one body can have a majority, so two writers never both win, whichever replicas they see. If all votes are
//! cast without a majority, the body with the most votes is chosen, and the earliest replica breaks a tie.
//! Votes are final, so every host gets the same result. A writer that sees neither a majority nor all votes
//! reports an unknown outcome. Votes are cast in the configured order, so racing writers meet at the first
//! replica that both see; the later writer then proposes the body it found there to the remaining replicas. A
//! losing body is replaced only after the winner is chosen, which can only increase the winner's lead.
//!
//! All hosts must list the same required replicas in the same order, because both are part of the protocol.
//! After adding or removing a required replica, update every host's configuration before `prune` runs.
//!
//! # Degraded operation
//! Reads continue as long as one replica responds. But a listing from too few required replicas marks the set
//! *incomplete*, and an incomplete set deletes nothing but sessions and keys: `prune` never works from
//! incomplete information.
//!
//! A backup goes on below the write quorum, and then fails; see `outage`. A replica that has another history
//! than the others is left out; see `handshake`.
//!
//! A delete is acknowledged by Q replicas. This host then no longer sees the object, unless a mirror
//! has missed the delete. A required replica that missed it may still show it to other hosts until its queue is drained.
//!
//! Deliberately left out: erasure coding, consensus beyond one decision per key, and clocks.

mod archive;
pub(crate) mod breaker;
mod catch_up;
pub mod compare;
mod disk_sync;
mod gather;
pub(crate) mod handshake;
mod list;
mod outage;
mod pieces;
mod policy;
mod queue;
mod read;
mod remove;
mod repair;
mod replica;
pub mod spec;
mod speed;
pub mod status;
mod vote;
mod write;

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use bytes::Bytes;
use tokio::sync::Semaphore;

use crate::store::archive::ColdStorage;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
pub use crate::store::replicas::catch_up::{DEEP_SYNC_HINT, SpareRules, SyncContext, SyncStats};
use crate::store::replicas::queue::{MissedOperation, ReplicaQueue};
pub use crate::store::replicas::replica::{DivergedStore, Replica};
pub(crate) use crate::store::replicas::replica::{is_definite_response, timeout_message};
use crate::store::replicas::spec::{ReplicaSetOptions, ReplicaSpec, majority};
use crate::store::sidecar;
use crate::store::ssh::address::SshAddress;
use crate::store::{ObjectMeta, Store, StoreFuture};
use crate::sys::error::SysError;
use crate::sys::home::is_url;
use crate::sys::parallel::lock;

const WARNINGS_MAX: usize = 1000;
/// Maximum keys whose failed verifications are counted.
const SUSPECT_KEYS_MAX: usize = 65_536;

/// A replica's configuration, with its store or the reason the store could not be opened.
#[derive(Debug)]
pub(crate) struct OpenedReplica {
    pub spec: ReplicaSpec,
    pub store: Result<Arc<dyn Store>, String>,
}

/// Several stores acting as one. Clones share state.
#[derive(Clone, Debug)]
pub struct ReplicatedStore(Arc<ReplicaSet>);

#[derive(Debug, Default)]
pub struct ReplicaSet {
    members: Vec<Arc<Replica>>,
    options: ReplicaSetOptions,
    /// Reads so far, and how many of them were also sent to a second replica.
    read_count: AtomicU64,
    hedged_read_count: AtomicU64,
    /// Limits the pieces of large reads in progress.
    piece_permits: OnceLock<Semaphore>,
    /// Number of failed verifications per key.
    failed_verifications: Mutex<HashMap<ObjectKey, usize>>,
    is_incomplete: AtomicBool,
    outage: outage::OutageState,
    /// Held while the histories of the replicas are compared.
    admission: tokio::sync::Mutex<()>,
    /// See [`ReplicaSet::require_all`].
    requires_all: AtomicBool,
    /// Contested keys whose last read found a body, but none that is chosen.
    undecided_keys: Mutex<HashSet<ObjectKey>>,
    /// Snapshots on too few replicas, at the last count.
    under_replicated_snapshots: AtomicU64,
    warnings: Mutex<Vec<String>>,
}

#[derive(Debug, thiserror::Error)]
pub enum ReplicaSetError {
    #[error("the replicas cannot be used: {0}")]
    Spec(String),
    #[error("cannot record the writes that replicas have missed")]
    Queue(#[source] SysError),
}

impl ReplicatedStore {
    /// A set of `replicas`, in order. Missed writes are queued in the directory `queue_dir`, or else in memory.
    pub(crate) fn new(
        replicas: Vec<OpenedReplica>,
        options: ReplicaSetOptions,
        queue_dir: Option<&Path>,
    ) -> Result<Self, ReplicaSetError> {
        let specs: Vec<ReplicaSpec> = replicas.iter().map(|one| one.spec.clone()).collect();
        if let Some(why) = spec::validation_error(&specs, options.write_quorum) {
            return Err(ReplicaSetError::Spec(why));
        }
        let mut members = Vec::new();
        for OpenedReplica { spec, store } in replicas {
            let queue = queue_dir.map(|directory| ReplicaQueue::open(directory, &spec.name, spec.role));
            let queue = queue.transpose().map_err(ReplicaSetError::Queue)?.unwrap_or_default();
            members.push(Arc::new(Replica::new(spec, store, queue, options.timeouts)));
        }
        Ok(Self(Arc::new(ReplicaSet { members, options, ..ReplicaSet::default() })))
    }

    pub fn replica_set(&self) -> &Arc<ReplicaSet> {
        &self.0
    }
}

impl ReplicaSet {
    /// The replicas, in the configured order.
    pub fn members(&self) -> &[Arc<Replica>] {
        &self.members
    }

    /// The replicas that are left out because of their history.
    pub fn diverged_members(&self) -> impl Iterator<Item = (&Replica, &DivergedStore)> {
        self.members.iter().filter_map(|member| Some((&**member, member.diverged()?)))
    }

    /// Whether enough required replicas are in use for a write to succeed.
    pub fn has_quorum(&self) -> bool {
        self.count_available() >= self.write_quorum()
    }

    fn required_members(&self) -> impl Iterator<Item = &Arc<Replica>> {
        self.members.iter().filter(|member| member.is_required())
    }

    /// How many required replicas are a majority.
    fn majority(&self) -> usize {
        majority(self.required_members().count())
    }

    /// How many required replicas must acknowledge a write.
    fn write_quorum(&self) -> usize {
        self.options.write_quorum.unwrap_or_else(|| self.majority())
    }

    /// Whether an object held by `holder_count` required replicas is live, rather than left over from a missed
    /// deletion. An acknowledged deletion leaves at most R - Q copies. The `empty_count` replicas were never
    /// filled, so they do not count against the object.
    fn is_live(&self, holder_count: usize, empty_count: usize) -> bool {
        holder_count + empty_count + self.write_quorum() > self.required_members().count()
    }

    /// How many required replicas must respond so that no acknowledged object is overlooked.
    fn read_quorum(&self) -> usize {
        self.required_members().count() + 1 - self.write_quorum()
    }

    /// The replicas that have refused sidecars.
    pub(crate) fn members_refusing_sidecars(&self) -> impl Iterator<Item = &Arc<Replica>> {
        self.members.iter().filter(|one| one.refuses_sidecars.load(Ordering::Relaxed))
    }

    /// Takes the messages recorded since the last call.
    pub fn take_warnings(&self) -> Vec<String> {
        for member in self.members_refusing_sidecars() {
            self.warn(format!(
                "replica {} rejects parity data and redundant copies; {}",
                member.spec.name,
                sidecar::REFUSAL_HINT
            ));
        }
        std::mem::take(&mut *lock(&self.warnings))
    }

    fn warn(&self, text: String) {
        let mut warnings = lock(&self.warnings);
        if warnings.len() < WARNINGS_MAX && !warnings.contains(&text) {
            warnings.push(text);
        }
    }

    /// Notes that too few replicas responded to the last read.
    fn mark_incomplete(&self) {
        self.is_incomplete.store(true, Ordering::Release);
    }

    /// Whether the reads so far may have missed something newer.
    pub fn is_incomplete(&self) -> bool {
        self.is_incomplete.load(Ordering::Acquire)
    }

    /// Records durably that `member` missed `key`.
    fn record_missed(&self, member: &Replica, key: &ObjectKey, operation: MissedOperation) {
        match member.queue.add(key, operation) {
            Ok(is_new) => drop(member.missed_count.fetch_add(u64::from(is_new), Ordering::Relaxed)),
            Err(error) => self.warn(format!(
                "cannot record that replica {} missed {key} ({error}); run `lifeboat replica sync`",
                member.spec.name
            )),
        }
    }

    /// Records that `member` has caught up with `key`.
    fn record_caught_up(&self, member: &Replica, key: &ObjectKey) {
        if let Err(error) = member.queue.mark_done(key) {
            self.warn(format!("cannot write the queue of replica {}: {error}", member.spec.name));
        }
    }

    /// Records that a copy of `key` failed verification. The next read uses a single, different replica.
    pub(crate) fn mark_suspect(&self, key: &ObjectKey) {
        let mut failures = lock(&self.failed_verifications);
        if failures.len() >= SUSPECT_KEYS_MAX {
            failures.clear();
        }
        *failures.entry(key.clone()).or_default() += 1;
    }

    fn failed_verifications(&self, key: &ObjectKey) -> usize {
        lock(&self.failed_verifications).get(key).copied().unwrap_or(0)
    }

    fn location(&self) -> String {
        let url = &self.members[0].spec.url;
        match self.members[0].store() {
            Some(store) => store.location(),
            None if is_url(url) => {
                SshAddress::parse(url).and_then(Result::ok).map_or(url.clone(), |it| it.location())
            }
            // Match the directory store's spelling, so that state saved for this location is still found.
            None => std::path::absolute(url).map_or(url.clone(), |path| path.to_string_lossy().into_owned()),
        }
    }

    /// The error for a write that only `success_count` required replicas accepted; `why` has the others' errors.
    fn write_quorum_error(
        &self,
        key: &ObjectKey,
        action: &'static str,
        success_count: usize,
        why: Vec<String>,
    ) -> StoreError {
        let (quorum, failures) = (self.write_quorum(), self.describe_failures(why));
        self.quorum_error(
            key,
            action,
            format!("{success_count} of {quorum} required replicas succeeded: {failures}"),
        )
    }

    /// `why` has the errors of a request, each after its replica's name. Adds those of required replicas that were not asked.
    fn describe_failures(&self, mut why: Vec<String>) -> String {
        let is_named =
            |member: &Arc<Replica>| why.iter().any(|one| one.starts_with(&format!("{}: ", member.spec.name)));
        let others = self.required_members().filter(|member| !is_named(member));
        let other_errors: Vec<String> =
            others.filter_map(|one| Some(format!("{}: {}", one.spec.name, one.last_error()?))).collect();
        why.extend(other_errors);
        why.join("; ")
    }

    fn not_found(&self, key: &ObjectKey) -> StoreError {
        StoreError::NotFound { location: self.location(), key: key.to_string() }
    }

    fn quorum_error(&self, key: impl ToString, action: &'static str, why: String) -> StoreError {
        StoreError::Quorum { location: self.location(), key: key.to_string(), action, why: why.into() }
    }
}

impl Store for ReplicatedStore {
    fn location(&self) -> String {
        self.0.location()
    }

    fn create<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        if key.is_contested() {
            Box::pin(self.0.create_by_vote(key, body))
        } else {
            Box::pin(self.0.write_everywhere(key, body, false))
        }
    }

    fn put<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        Box::pin(self.0.write_everywhere(key, body, true))
    }

    fn get_bounded<'a>(&'a self, key: &'a ObjectKey, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        if key.is_contested() {
            Box::pin(self.0.get_winner(key, max_bytes))
        } else {
            Box::pin(self.0.get_anywhere(key, max_bytes))
        }
    }

    fn get_range<'a>(&'a self, key: &'a ObjectKey, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        Box::pin(self.0.get_range_anywhere(key, range))
    }

    fn stat<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ObjectMeta> {
        Box::pin(self.0.stat_anywhere(key))
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        Box::pin(self.0.list_union(prefix))
    }

    fn delete<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ()> {
        Box::pin(self.0.delete_everywhere(key))
    }

    fn replicas(&self) -> Option<&ReplicatedStore> {
        Some(self)
    }

    fn cold_storage(&self) -> Option<&dyn ColdStorage> {
        let has_cold_storage =
            |member: &Arc<Replica>| member.store().is_some_and(|one| one.cold_storage().is_some());
        self.0.members.iter().any(has_cold_storage).then_some(self)
    }
}

#[cfg(test)]
mod tests;
