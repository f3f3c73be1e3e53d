//! Writes to all replicas at once, acknowledged by the quorum.
//!
//! Once the quorum has the object, the other replicas get a grace period proportional to how long the quorum
//! took. A slower write is recorded durably as missed in its replica's queue, and continues in the
//! background. If it succeeds, the queue entry is removed.
//!
//! A decision record that misses the quorum is rolled back, or it would take effect once the other replicas
//! return. Other objects have no effect on their own, and can stay.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::sync::mpsc;

use crate::base::error_kind::chain;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::ReplicaSet;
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

struct PutProgress {
    /// Each replica's result; `None` while its write is in progress.
    outcomes: Vec<Option<PutOutcome>>,
    /// Whether each unfinished write was queued as missed. Success removes the queue entry.
    queued: Vec<Arc<AtomicBool>>,
    errors: Vec<String>,
}

impl ReplicaSet {
    /// Writes `body` to every replica that can be reached; with `overwrite`, it overwrites an existing object.
    pub(super) async fn write_everywhere(
        self: &Arc<Self>,
        key: &ObjectKey,
        body: Bytes,
        overwrite: bool,
    ) -> Result<(), StoreError> {
        self.await_replicas(self.write_quorum()).await;
        let started_at = Instant::now();
        let targets = self.write_targets(key);
        let mut progress = PutProgress {
            outcomes: targets.iter().map(|is_target| (!is_target).then_some(PutOutcome::Failed)).collect(),
            queued: targets.iter().map(|_| Arc::default()).collect(),
            errors: Vec::new(),
        };
        let (sender, mut responses) = mpsc::unbounded_channel();
        for index in (0..targets.len()).filter(|at| targets[*at]) {
            let (set, queued, sender) =
                (Arc::clone(self), Arc::clone(&progress.queued[index]), sender.clone());
            let (key, body) = (key.clone(), body.clone());
            tokio::spawn(async move {
                let member = &set.members[index];
                let has_pending_delete = member.queue.has_pending_delete(&key);
                if has_pending_delete {
                    // If the delete fails, the write below reports the problem.
                    let _ = member.delete(&key).await;
                }
                let result = member.write(&key, body, overwrite).await;
                if has_pending_delete && result.is_ok() {
                    set.record_caught_up(member, &key);
                }
                let has_arrived = matches!(result, Ok(()) | Err(StoreError::AlreadyExists { .. }));
                // There is no receiver once the quorum has been reached and the grace period is over.
                let _ = sender.send((index, result));
                set.finish_background_write(index, &queued, &key, has_arrived);
            });
        }
        drop(sender);
        let mut deadline: Option<Instant> = None;
        while self.should_wait(&progress.outcomes, deadline.is_some()) {
            let time_left =
                deadline.map_or(Duration::MAX, |deadline| deadline.saturating_duration_since(Instant::now()));
            let Ok(Some((index, result))) = tokio::time::timeout(time_left, responses.recv()).await else {
                break;
            };
            progress.outcomes[index] = Some(self.classify_result(index, result, &mut progress.errors));
            if deadline.is_none()
                && self.count_required_with(&progress.outcomes, &[PutOutcome::Created]) >= self.write_quorum()
            {
                let grace = (started_at.elapsed() * 4).max(GRACE_MIN).min(self.options.timeouts.tail_grace);
                deadline = Some(Instant::now() + grace);
            }
        }
        self.move_to_background(key, &mut progress, &mut responses);
        if progress.outcomes.contains(&Some(PutOutcome::Created)) {
            // Another machine may have found the object on one replica, and copied it ahead of this write.
            for (at, put) in
                progress.outcomes.iter_mut().enumerate().filter(|(_, put)| **put == Some(PutOutcome::Exists))
            {
                if self.read_copy(at, key, body.len() as u64).await.is_ok_and(|found| found == body) {
                    *put = Some(PutOutcome::Created);
                }
            }
        }
        self.finish_write(key, progress, overwrite).await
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

    fn classify_result(
        &self,
        index: usize,
        result: Result<(), StoreError>,
        errors: &mut Vec<String>,
    ) -> PutOutcome {
        match result {
            Ok(()) => PutOutcome::Created,
            Err(StoreError::AlreadyExists { .. }) => PutOutcome::Exists,
            Err(error) => {
                errors.push(format!("{}: {}", self.members[index].spec.name, chain(&error)));
                if is_definite_response(&error) { PutOutcome::Failed } else { PutOutcome::Ambiguous }
            }
        }
    }

    fn count_required_with(&self, outcomes: &[Option<PutOutcome>], wanted: &[PutOutcome]) -> usize {
        let is_match = |(member, put): (&Arc<Replica>, &Option<PutOutcome>)| {
            member.is_required() && put.is_some_and(|put| wanted.contains(&put))
        };
        self.members.iter().zip(outcomes).filter(|pair| is_match(*pair)).count()
    }

    /// Queues writes that are still in progress, so that they can continue in the background.
    fn move_to_background(
        &self,
        key: &ObjectKey,
        progress: &mut PutProgress,
        responses: &mut mpsc::UnboundedReceiver<(usize, Result<(), StoreError>)>,
    ) {
        for (index, member) in
            self.members.iter().enumerate().filter(|(at, _)| progress.outcomes[*at].is_none())
        {
            self.record_missed(member, key, MissedOperation::Put);
            member.record_background_write();
            progress.queued[index].store(true, Ordering::SeqCst);
            progress.errors.push(format!("{}: it is slow", member.spec.name));
        }
        // A write that finished while it was being queued may not have cleared its entry.
        while let Ok((index, result)) = responses.try_recv() {
            if progress.outcomes[index].is_none() {
                let outcome = self.classify_result(index, result, &mut progress.errors);
                progress.outcomes[index] = Some(outcome);
                let has_arrived = matches!(outcome, PutOutcome::Created | PutOutcome::Exists);
                self.finish_background_write(index, &progress.queued[index], key, has_arrived);
            }
        }
    }

    /// Finishes a background write, and removes its queue entry if the object `has_arrived`.
    fn finish_background_write(
        &self,
        index: usize,
        is_queued: &AtomicBool,
        key: &ObjectKey,
        has_arrived: bool,
    ) {
        if is_queued.swap(false, Ordering::SeqCst) {
            self.members[index].background_writes.fetch_sub(1, Ordering::SeqCst);
            if has_arrived {
                self.record_caught_up(&self.members[index], key);
            }
        }
    }

    async fn finish_write(
        &self,
        key: &ObjectKey,
        progress: PutProgress,
        overwrite: bool,
    ) -> Result<(), StoreError> {
        use PutOutcome::{Created, Exists};
        let (outcomes, quorum) = (&progress.outcomes, self.write_quorum());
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
            self.record_quorum_failure(self.describe_failures(progress.errors));
            return Ok(());
        }
        // Only roll back a new decision. One being rewritten was already in force and must stay.
        if !overwrite && key.kind() == ObjectKind::Decision {
            self.roll_back(key, outcomes).await;
        }
        Err(self.write_quorum_error(key, "write", created_count, progress.errors))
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
