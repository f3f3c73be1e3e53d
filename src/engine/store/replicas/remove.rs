//! Deletes from all replicas, acknowledged by the quorum. Deletions that a required replica misses are queued.
//!
//! A mirror that misses a prune keeps an older state of the repository, which may become the only one. So it loses no data
//! through its queue: `maintain::needs` finds its garbage, once it has caught up.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;

use crate::base::error_kind::chain;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::ReplicaSet;
use crate::store::replicas::breaker::BreakerState;
use crate::store::replicas::gather::gather;
use crate::store::replicas::queue::MissedOperation;

/// Minimum wait for a failing replica once a quorum has acknowledged the deletion.
const GRACE: Duration = Duration::from_millis(500);

/// Whether no snapshot depends on `key`, whatever the replicas that do not respond may hold.
fn is_always_safe_to_delete(key: &ObjectKey) -> bool {
    [ObjectKind::Slot, ObjectKind::Session].contains(&key.kind())
}

impl ReplicaSet {
    pub(super) async fn delete_everywhere(&self, key: &ObjectKey) -> Result<(), StoreError> {
        if self.is_incomplete() && !is_always_safe_to_delete(key) {
            let why = "too few replicas responded, so the deletion may be based on incomplete information"
                .to_owned();
            return Err(self.quorum_error(key, "delete", why));
        }
        let mut failures: Vec<(usize, StoreError)> = Vec::new();
        let mut removed_count = 0;
        let mut deletes = JoinSet::new();
        let mut outstanding = BTreeSet::new();
        for (index, member) in self.members.iter().enumerate() {
            if member.is_participating() || member.is_required() {
                let (member, key) = (Arc::clone(member), key.clone());
                deletes.spawn(async move { (index, member.delete(&key).await) });
                outstanding.insert(index);
            } else {
                failures.push((index, member.excluded_error()));
            }
        }
        // A distant replica is no failed one. A revoked slot can still be opened on any replica that keeps it.
        let are_healthy = outstanding.iter().all(|at| self.members[*at].state() == BreakerState::Closed);
        let is_worth_waiting =
            key.kind() == ObjectKind::Slot || are_healthy && key.kind() != ObjectKind::Session;
        let grace = if is_worth_waiting { self.options.timeouts.read_timeout } else { GRACE };
        gather(deletes, grace, |at, result| {
            outstanding.remove(&at);
            match result {
                Ok(()) => {
                    removed_count += usize::from(self.members[at].is_required());
                    self.record_caught_up(&self.members[at], key);
                }
                Err(error) => failures.push((at, error)),
            }
            removed_count >= self.write_quorum()
        })
        .await;
        for index in outstanding {
            self.members[index].record_too_slow();
            failures.push((index, self.members[index].excluded_error()));
        }
        // Queue session deletes even without a quorum: an ended session would only hold up `prune`.
        let always_queues = key.kind() == ObjectKind::Session;
        if removed_count >= self.write_quorum() || always_queues {
            for member in failures.iter().map(|(at, _)| &self.members[*at]) {
                if member.is_required() || is_always_safe_to_delete(key) {
                    self.record_missed(member, key, MissedOperation::Delete);
                } else {
                    self.record_caught_up(member, key);
                }
            }
        }
        if removed_count < self.write_quorum() {
            let errors: Vec<String> = failures
                .iter()
                .map(|(at, error)| format!("{}: {}", self.members[*at].spec.name, chain(error)))
                .collect();
            return Err(self.write_quorum_error(key, "delete", removed_count, errors));
        }
        Ok(())
    }
}
