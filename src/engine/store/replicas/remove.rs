//! Deletes from all replicas, acknowledged by the quorum. Deletions that a replica misses are queued.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;

use crate::base::error_kind::chain;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::replicas::Set;
use crate::store::replicas::gather::gather;
use crate::store::replicas::queue::Task;

/// The shortest wait for the others once the quorum has deleted.
const GRACE: Duration = Duration::from_millis(500);

impl Set {
    pub(super) async fn delete_everywhere(&self, key: &Key) -> Result<(), StoreError> {
        let is_slot = key.kind() == ObjectKind::Slot;
        let is_small_matter = is_slot || key.kind() == ObjectKind::Session;
        if self.is_incomplete() && !is_small_matter {
            let why =
                "too few replicas answered, so the deletion may be based on outdated information".to_owned();
            return Err(self.too_few(key, "delete", why));
        }
        let mut failed: Vec<(usize, StoreError)> = Vec::new();
        let mut removed = 0;
        let mut deletes = JoinSet::new();
        let mut late = BTreeSet::new();
        for (at, member) in self.members.iter().enumerate() {
            if member.takes_part() || member.is_required() {
                let (member, key) = (Arc::clone(member), key.clone());
                deletes.spawn(async move { (at, member.delete(&key).await) });
                late.insert(at);
            } else {
                failed.push((at, member.left_out()));
            }
        }
        // Wait longer for key slots: a revoked slot can still be opened on any replica that keeps it.

        let grace = if is_slot { self.options.timing.read_limit } else { GRACE };
        gather(deletes, grace, |at, result| {
            late.remove(&at);
            match result {
                Ok(()) => {
                    removed += usize::from(self.members[at].is_required());
                    self.caught_up(&self.members[at], key);
                }
                Err(error) => failed.push((at, error)),
            }
            removed >= self.quorum()
        })
        .await;
        for at in late {
            self.members[at].was_late();
            failed.push((at, self.members[at].left_out()));
        }
        // Queue session deletes even without a quorum: an ended session would only hold up `prune`.
        let is_final = key.kind() == ObjectKind::Session;
        if removed >= self.quorum() || is_final {
            failed.iter().for_each(|(at, _)| self.missed(&self.members[*at], key, Task::Delete));
        }
        if removed < self.quorum() {
            let told: Vec<String> = failed
                .iter()
                .map(|(at, error)| format!("{}: {}", self.members[*at].spec.name, chain(error)))
                .collect();
            return Err(self.not_enough(key, "delete", removed, told));
        }
        Ok(())
    }
}
