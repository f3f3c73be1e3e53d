//! Writes to all replicas at once, acknowledged by the quorum.
//!
//! Once the quorum has the object, the other replicas get a grace period proportional to how long the quorum
//! took. A slower write is recorded durably as missed in its replica's queue, and continues in the
//! background. If it succeeds, the queue entry is removed.
//!
//! A decision record that misses the quorum is rolled back, or it would take effect once the other replicas
//! return. Other objects have no effect on their own, and can stay.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::task::JoinSet;

use crate::base::error_kind::chain;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::ReplicaSet;
use crate::store::replicas::gather::join_before;
use crate::store::replicas::queue::MissedOperation;
use crate::store::replicas::replica::{Replica, is_definite_response};
use crate::store::sidecar;

/// Maximum background writes per replica. At the limit, new writes skip that replica.
const BACKGROUND_WRITES_MAX: usize = 4;
const GRACE_MIN: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PutOutcome {
    Created,
    Exists,
    Failed,
    /// The write failed without a definite response, so the object may still have arrived.
    Ambiguous,
}

type WriteResult = Result<(), StoreError>;

impl ReplicaSet {
    /// Writes `body` to every replica that can be reached; with `overwrite`, it overwrites an existing object.
    pub(super) async fn write_everywhere(
        self: &Arc<Self>,
        key: &ObjectKey,
        body: Bytes,
        overwrite: bool,
    ) -> Result<(), StoreError> {
        self.await_replicas(self.write_quorum()).await;
        let (started_at, targets, mut writes) = (Instant::now(), self.write_targets(key), JoinSet::new());
        for index in (0..targets.len()).filter(|at| targets[*at]) {
            let (set, key, body) = (Arc::clone(self), key.clone(), body.clone());
            writes.spawn(
                async move { (index, set.write_to(&set.members[index], &key, body, overwrite).await) },
            );
        }
        // An outcome is `None` while its write is in progress.
        let mut outcomes =
            Vec::from_iter(targets.iter().map(|is_target| (!is_target).then_some(PutOutcome::Failed)));
        let (mut errors, mut deadline) = (Vec::new(), None);
        while self.should_wait(&outcomes, deadline.is_some())
            && let Some(joined) = join_before(&mut writes, deadline).await
        {
            let Ok((index, result)) = joined else { continue };
            outcomes[index] = Some(match result {
                Ok(()) => PutOutcome::Created,
                Err(StoreError::AlreadyExists { .. }) => PutOutcome::Exists,
                Err(error) => {
                    errors.push(format!("{}: {}", self.members[index].spec.name, chain(&error)));
                    if is_definite_response(&error) { PutOutcome::Failed } else { PutOutcome::Ambiguous }
                }
            });
            if deadline.is_none()
                && self.count_required_with(&outcomes, &[PutOutcome::Created]) >= self.write_quorum()
            {
                let grace = (started_at.elapsed() * 4).max(GRACE_MIN).min(self.options.timeouts.tail_grace);
                deadline = Some(Instant::now() + grace);
            }
        }
        for (member, _) in self.members.iter().zip(&outcomes).filter(|(_, put)| put.is_none()) {
            self.record_missed(member, key, MissedOperation::Put);
            member.record_background_write();
            errors.push(format!("{}: it is slow", member.spec.name));
        }
        if !writes.is_empty() {
            tokio::spawn(Arc::clone(self).finish_in_background(key.clone(), writes));
        }
        let is_created = outcomes.contains(&Some(PutOutcome::Created));
        for (at, put) in outcomes.iter_mut().enumerate() {
            // Another machine may have found the object on one replica, and copied it ahead of this write.
            let may_be_ours = is_created && *put == Some(PutOutcome::Exists);
            if may_be_ours
                && self.read_copy(at, key, body.len() as u64).await.is_ok_and(|found| found == body)
            {
                *put = Some(PutOutcome::Created);
            }
        }
        self.finish_write(key, &outcomes, errors, overwrite).await
    }

    async fn write_to(&self, member: &Replica, key: &ObjectKey, body: Bytes, overwrite: bool) -> WriteResult {
        if !member.queue.has_pending_delete(key) {
            return member.write(key, body, overwrite).await;
        }
        // If the delete fails, the write reports the problem.
        let _ = member.delete(key).await;
        member.write(key, body, overwrite).await.inspect(|()| self.record_caught_up(member, key))
    }

    /// Waits for `writes`, which are queued as missed, and removes the entries of those that succeed.
    async fn finish_in_background(
        self: Arc<Self>,
        key: ObjectKey,
        mut writes: JoinSet<(usize, WriteResult)>,
    ) {
        while let Some(Ok((index, result))) = writes.join_next().await {
            if matches!(result, Ok(()) | Err(StoreError::AlreadyExists { .. })) {
                self.record_caught_up(&self.members[index], &key);
            }
            self.members[index].background_writes.fetch_sub(1, Ordering::SeqCst);
        }
    }

    /// Deletes `key` from every replica that may have received it. Failed deletes are queued.
    async fn roll_back(&self, key: &ObjectKey, outcomes: &[Option<PutOutcome>]) {
        for (member, outcome) in self.members.iter().zip(outcomes) {
            let may_have_object = matches!(outcome, Some(PutOutcome::Created | PutOutcome::Ambiguous));
            if may_have_object && member.delete(key).await.is_err() {
                self.record_missed(member, key, MissedOperation::Delete);
            }
        }
    }

    /// Which replicas to write to: all but those whose requests fail, unless the quorum needs them.
    fn write_targets(&self, key: &ObjectKey) -> Vec<bool> {
        let is_snapshot = sidecar::object_of(key).as_ref().unwrap_or(key).kind() == ObjectKind::Snapshot;
        let is_below_quorum = self.is_below_quorum();
        // A full store may still accept a snapshot's record and its spare copy, which are worthless without their data. A
        // replica that lacks data gets them from its queue, after the data.
        let needs_data_first = |member: &Replica| {
            if is_below_quorum { member.is_required() } else { is_snapshot && !member.is_required() }
        };
        let mut selected = Vec::from_iter(self.members.iter().map(|member| {
            member.background_writes.load(Ordering::SeqCst) < BACKGROUND_WRITES_MAX
                && member.is_participating()
                && !(needs_data_first(member) && member.lacks_data())
        }));
        let required = || (0..self.members.len()).filter(|at| self.members[*at].is_required());
        if !is_below_quorum && required().filter(|at| selected[*at]).count() < self.write_quorum() {
            required().for_each(|at| selected[at] = self.members[at].store().is_some());
        }
        selected
    }

    /// Whether to keep waiting for a write. Once the quorum has the object, replicas that have not answered
    /// since an earlier write was left in the background are not waited for.
    fn should_wait(&self, outcomes: &[Option<PutOutcome>], has_quorum: bool) -> bool {
        let mut unfinished = self.members.iter().zip(outcomes).filter(|(_, put)| put.is_none());
        unfinished.any(|(member, _)| !has_quorum || member.time_without_response().is_none())
    }

    fn count_required_with(&self, outcomes: &[Option<PutOutcome>], wanted: &[PutOutcome]) -> usize {
        let is_match = |(member, put): (&Arc<Replica>, &Option<PutOutcome>)| {
            member.is_required() && put.is_some_and(|put| wanted.contains(&put))
        };
        self.members.iter().zip(outcomes).filter(|pair| is_match(*pair)).count()
    }

    async fn finish_write(
        &self,
        key: &ObjectKey,
        outcomes: &[Option<PutOutcome>],
        errors: Vec<String>,
        overwrite: bool,
    ) -> Result<(), StoreError> {
        use PutOutcome::{Created, Exists};
        let quorum = self.write_quorum();
        let created_count = self.count_required_with(outcomes, &[Created]);
        let members_with = |is_match: fn(Option<PutOutcome>) -> bool| {
            self.members
                .iter()
                .zip(outcomes)
                .filter(move |(_, put)| is_match(**put))
                .map(|(member, _)| member)
        };
        let queue = |member: &Arc<Replica>| self.record_missed(member, key, MissedOperation::Put);
        if created_count >= quorum {
            // An existing object may have a different body, so queue it for replacement too.
            members_with(|put| put.is_some_and(|put| put != Created)).for_each(queue);
            return Ok(());
        }
        if self.count_required_with(outcomes, &[Created, Exists]) >= quorum {
            // The key is taken. Remove the copies just written, which may differ from the existing object.
            for member in Vec::from_iter(members_with(|put| put == Some(Created))) {
                // If that fails, the queue replaces the object later.
                let _ = member.delete(key).await;
                queue(member);
            }
            return Err(StoreError::AlreadyExists { location: self.location(), key: key.to_string() });
        }
        if self.may_miss_quorum(key) && outcomes.contains(&Some(Created)) {
            members_with(|put| put != Some(Created)).for_each(queue);
            self.record_quorum_failure(self.describe_failures(errors));
            return Ok(());
        }
        // Only roll back a new decision. One being rewritten was already in force and must stay.
        if !overwrite && key.kind() == ObjectKind::Decision {
            self.roll_back(key, outcomes).await;
        }
        Err(self.write_quorum_error(key, "write", created_count, errors))
    }

    /// Waits up to `timeout` for background writes, but not for replicas silent for half that time.
    pub(crate) async fn await_background_writes(&self, timeout: Duration) {
        let deadline = Instant::now() + timeout;
        let is_worth_awaiting = |member: &Arc<Replica>| {
            let is_silent = member.time_without_response().is_some_and(|silence| silence >= timeout / 2);
            member.background_writes.load(Ordering::SeqCst) > 0 && !is_silent
        };
        while Instant::now() < deadline && self.members.iter().any(is_worth_awaiting) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}
