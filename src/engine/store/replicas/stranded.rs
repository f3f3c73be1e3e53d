//! Keeps a mirror whole while it is *stranded*: it has missed writes, and no required replica is there to complete it.
//!
//! Such a mirror holds an older state of the repository, and perhaps the only one. Its queued deletions belong to the newer
//! state. Without the objects that replace them, they would take its index, its epoch's lists and its packs.

use crate::store::key::ObjectKey;
use crate::store::replicas::remove::is_always_safe_to_delete;
use crate::store::replicas::{Replica, ReplicaSet};

impl Replica {
    fn is_lagging_mirror(&self) -> bool {
        !self.is_required() && self.store().is_some() && self.queue.has_pending_put(|_| true)
    }
}

impl ReplicaSet {
    /// Tells which deletions may be replayed on `member` now. The required replicas may have failed during this run.
    pub(super) fn may_replay_deletion(&self, member: &Replica) -> impl Fn(&ObjectKey) -> bool + use<> {
        let is_outage = self.required_members().all(|one| one.store().is_none() || !one.is_participating());
        let is_stranded = is_outage && member.is_lagging_mirror();
        move |key| !is_stranded || is_always_safe_to_delete(key)
    }

    /// For a run that begins without any required replica. Queued deletions hide their objects, and would later take packs
    /// that a backup has relied on meanwhile. So they are dropped, which leaves the mirror as if another machine had pruned.
    pub(super) fn drop_deletions_of_stranded_mirrors(&self) {
        for mirror in self.members.iter().filter(|member| member.is_lagging_mirror()) {
            if let Err(error) = mirror.queue.drop_deletions(|key| !is_always_safe_to_delete(key)) {
                self.warn(format!("cannot write the queue of replica {}: {error}", mirror.spec.name));
            }
        }
    }
}
