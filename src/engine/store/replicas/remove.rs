//! Deletes from all replicas, acknowledged by the quorum. Deletions that a required replica misses are queued.
//!
//! A mirror that misses a prune keeps an older state of the repository, which may become the only one. So it loses no data
//! through its queue: `maintain::needs` finds its garbage, once it has caught up.

use std::sync::Arc;
use std::time::Duration;

use crate::base::error_kind::chain;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::breaker::BreakerState;
use crate::store::replicas::gather::gather;
use crate::store::replicas::queue::MissedOperation;
use crate::store::replicas::{Replica, ReplicaSet};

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
        let is_asked =
            Vec::from_iter(self.members.iter().map(|one| one.is_participating() || one.is_required()));
        let request = |(member, is_asked): (&Arc<Replica>, &bool)| {
            let (member, key) = (Arc::clone(member), key.clone());
            is_asked.then_some(async move { member.delete(&key).await })
        };
        // A distant replica is no failed one. A revoked slot can still be opened on any replica that keeps it.
        let are_healthy = self
            .members
            .iter()
            .zip(&is_asked)
            .all(|(one, is_asked)| !is_asked || one.state() == BreakerState::Closed);
        let is_worth_waiting =
            key.kind() == ObjectKind::Slot || are_healthy && key.kind() != ObjectKind::Session;
        let grace = if is_worth_waiting { self.options.timeouts.read_timeout } else { GRACE };
        let deletes = self.members.iter().zip(&is_asked).map(request).collect();
        let responses = gather(deletes, grace, |all| self.count_responses(all) >= self.write_quorum()).await;
        let (removed_count, mut errors) = (self.count_responses(&responses), Vec::new());
        // Queue session deletes even without a quorum: an ended session would only hold up `prune`.
        let is_final = removed_count >= self.write_quorum() || key.kind() == ObjectKind::Session;
        for ((member, response), is_asked) in self.members.iter().zip(responses).zip(is_asked) {
            if is_asked && response.is_none() {
                member.record_too_slow();
            }
            let error = response.unwrap_or_else(|| Err(member.excluded_error())).err();
            if error.is_some() && is_final && (member.is_required() || is_always_safe_to_delete(key)) {
                self.record_missed(member, key, MissedOperation::Delete);
            } else if error.is_none() || is_final {
                self.record_caught_up(member, key);
            }
            errors.extend(error.map(|error| format!("{}: {}", member.spec.name, chain(&error))));
        }
        if removed_count < self.write_quorum() {
            return Err(self.write_quorum_error(key, "delete", removed_count, errors));
        }
        Ok(())
    }
}
