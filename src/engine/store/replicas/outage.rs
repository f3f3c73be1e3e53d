//! Lets a backup go on below the write quorum, on whichever replicas are left.
//!
//! Its objects are queued for the others, but not acknowledged: the backup still fails. If a prune misses its snapshot,
//! the replica that has it is left out until the two histories are reconciled.
//! Contested keys and decisions always need the quorum.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::{Replica, ReplicaSet};
use crate::sys::parallel::lock;

#[derive(Debug, Default)]
pub(super) struct OutageState {
    is_allowed: AtomicBool,
    /// Why the first write that missed the quorum did so.
    cause: Mutex<Option<String>>,
}

impl ReplicaSet {
    /// Sets whether a write succeeds with any one replica. Only a backup may allow that, and it must then ask
    /// [`Self::quorum_failure`].
    pub fn allow_below_quorum(&self, is_allowed: bool) {
        self.outage.is_allowed.store(is_allowed, Ordering::SeqCst);
    }

    /// Why a write has succeeded without the quorum, if one has.
    pub fn quorum_failure(&self) -> Option<String> {
        lock(&self.outage.cause).clone()
    }

    pub(crate) fn is_below_quorum(&self) -> bool {
        self.outage.is_allowed.load(Ordering::SeqCst) && self.quorum_failure().is_some()
    }

    pub(super) fn may_miss_quorum(&self, key: &ObjectKey) -> bool {
        self.outage.is_allowed.load(Ordering::SeqCst)
            && !key.is_contested()
            && key.kind() != ObjectKind::Decision
    }

    pub(super) fn record_quorum_failure(&self, cause: String) {
        lock(&self.outage.cause).get_or_insert(cause);
    }

    /// The names of the replicas that have the object `snapshot`, and each of `packs` and of the segments that any replica
    /// has. What else they have missed does not matter: a backup that began during the outage has not seen it.
    pub(crate) async fn complete_holders(
        &self,
        snapshot: &ObjectKey,
        packs: &BTreeSet<String>,
    ) -> Vec<String> {
        let listed = self.list_healthy().await;
        let is_pack = |key: &ObjectKey| packs.contains(key.as_str());
        let is_needed =
            |key: &ObjectKey| key == snapshot || key.kind() == ObjectKind::Segment || is_pack(key);
        let has_all = |(index, member): &(usize, &std::sync::Arc<Replica>)| {
            let mut needed = listed.holders.iter().filter(|(key, _)| is_needed(key));
            listed.holders.contains_key(snapshot)
                && !member.queue.has_pending_put(is_pack)
                && needed.all(|(_, holders)| holders.size_on(*index).is_some())
        };
        self.members.iter().enumerate().filter(has_all).map(|(_, member)| member.spec.name.clone()).collect()
    }
}

impl Replica {
    /// Whether a pack or an index segment is queued for it, so that a snapshot on it alone may be incomplete.
    pub(crate) fn lacks_data(&self) -> bool {
        self.queue.has_pending_put(|key| [ObjectKind::Pack, ObjectKind::Segment].contains(&key.kind()))
    }
}
