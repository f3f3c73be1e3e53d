//! The state of the replicas, for reports and commands.

use std::sync::atomic::Ordering;

use serde::Serialize;

use crate::base::time::Clock as _;
use crate::store::replicas::ReplicaSet;
use crate::store::replicas::breaker::BreakerState;
use crate::sys::clock::SystemClock;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ReplicaState {
    pub name: String,
    pub url: String,
    pub zone: Option<String>,
    pub role: &'static str,
    pub weight: u32,
    /// `ok`, `behind` (it works, but something is queued for it), or `down`.
    pub state: &'static str,
    /// Whether the replica can be read. True even if it is avoided for returning damaged data.
    #[serde(skip)]
    pub is_reachable: bool,
    pub missed_objects: u64,
    pub queued_objects: u64,
    /// Age of the oldest queue entry, in seconds.
    pub lag_seconds: u64,
    pub repaired_objects: u64,
    pub error: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ReplicaSetState {
    /// `degraded` if any replica is not `ok` or a snapshot is on too few replicas; otherwise `ok`.
    pub state: &'static str,
    pub write_quorum: usize,
    /// Snapshots on fewer replicas than the write quorum, according to the last listing.
    pub thin_snapshots: u64,
    /// Reads that were also sent to a second replica because the first was late.
    pub hedged_reads: u64,
    pub replicas: Vec<ReplicaState>,
}

impl ReplicaSetState {
    /// Whether any replica is not `ok`, or a snapshot is on too few of them.
    pub fn is_degraded(&self) -> bool {
        self.state != "ok"
    }
}

impl ReplicaSet {
    /// The state of the replicas, as far as this process knows.
    pub fn state(&self) -> ReplicaSetState {
        let now = SystemClock.now().seconds;
        let replicas: Vec<ReplicaState> = self
            .members()
            .iter()
            .map(|member| {
                let entries = member.queue.entries();
                let oldest = entries.values().map(|entry| entry.missed_at).min();
                let queued_objects =
                    entries.len() as u64 + member.unqueued_missing_count.load(Ordering::Relaxed);
                let error = member.last_error();
                let is_down = member.store().is_none() || member.state() != BreakerState::Closed;
                ReplicaState {
                    name: member.spec.name.clone(),
                    url: member.spec.url.clone(),
                    zone: member.spec.zone.clone(),
                    role: member.spec.role.as_str(),
                    weight: member.spec.weight,
                    state: match (is_down, queued_objects == 0) {
                        (true, _) => "down",
                        (false, false) => "behind",
                        (false, true) => "ok",
                    },
                    is_reachable: !is_down || member.is_avoided_for_damage(),
                    missed_objects: member.missed_count.load(Ordering::Relaxed),
                    queued_objects,
                    lag_seconds: oldest.map_or(0, |since| now.saturating_sub(since).max(0) as u64),
                    repaired_objects: member.repaired_count.load(Ordering::Relaxed),
                    error,
                }
            })
            .collect();
        let thin_snapshots = self.under_replicated_snapshots.load(Ordering::Relaxed);
        let is_ok = thin_snapshots == 0 && replicas.iter().all(|replica| replica.state == "ok");
        ReplicaSetState {
            state: if is_ok { "ok" } else { "degraded" },
            write_quorum: self.write_quorum(),
            thin_snapshots,
            hedged_reads: self.hedged_read_count.load(Ordering::Relaxed),
            replicas,
        }
    }
}
