//! Deletes from all replicas, acknowledged by the quorum. Deletions that a replica misses are queued.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;

use crate::base::error_kind::chain;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::ReplicaSet;
use crate::store::replicas::gather::gather;
use crate::store::replicas::queue::MissedOperation;

/// Minimum wait for the remaining replicas once a quorum has acknowledged the deletion.
const GRACE: Duration = Duration::from_millis(500);

impl ReplicaSet {
    pub(super) async fn delete_everywhere(&self, key: &ObjectKey) -> Result<(), StoreError> {
        let is_slot = key.kind() == ObjectKind::Slot;
        let is_always_safe = is_slot || key.kind() == ObjectKind::Session;
        if self.is_incomplete() && !is_always_safe {
            let why =
                "too few replicas responded, so the deletion may be based on outdated information".to_owned();
            return Err(self.quorum_error(key, "delete", why));
        }
        let mut failed: Vec<(usize, StoreError)> = Vec::new();
        let mut removed = 0;
        let mut deletes = JoinSet::new();
        let mut late = BTreeSet::new();
        for (at, member) in self.members.iter().enumerate() {
            if member.is_participating() || member.is_required() {
                let (member, key) = (Arc::clone(member), key.clone());
                deletes.spawn(async move { (at, member.delete(&key).await) });
                late.insert(at);
            } else {
                failed.push((at, member.excluded_error()));
            }
        }
        // Wait longer for key slots: a revoked slot can still be opened on any replica that keeps it.

        let grace = if is_slot { self.options.timing.read_limit } else { GRACE };
        gather(deletes, grace, |at, result| {
            late.remove(&at);
            match result {
                Ok(()) => {
                    removed += usize::from(self.members[at].is_required());
                    self.record_caught_up(&self.members[at], key);
                }
                Err(error) => failed.push((at, error)),
            }
            removed >= self.quorum()
        })
        .await;
        for at in late {
            self.members[at].record_too_slow();
            failed.push((at, self.members[at].excluded_error()));
        }
        // Queue session deletes even without a quorum: an ended session would only hold up `prune`.
        let is_final = key.kind() == ObjectKind::Session;
        if removed >= self.quorum() || is_final {
            failed
                .iter()
                .for_each(|(at, _)| self.record_missed(&self.members[*at], key, MissedOperation::Delete));
        }
        if removed < self.quorum() {
            let errors: Vec<String> = failed
                .iter()
                .map(|(at, error)| format!("{}: {}", self.members[*at].spec.name, chain(error)))
                .collect();
            return Err(self.write_quorum_error(key, "delete", removed, errors));
        }
        Ok(())
    }
}
