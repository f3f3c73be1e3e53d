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

/// Maximum background writes per replica. At the limit, new writes skip that replica.
const BACKGROUND_WRITES_MAX: usize = 4;
const GRACE_MIN: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PutOutcome {
    New,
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
    /// Writes `body` to every replica that can be reached; with `replaces`, it overwrites an existing object.
    pub(super) async fn write_everywhere(
        self: &Arc<Self>,
        key: &ObjectKey,
        body: Bytes,
        replaces: bool,
    ) -> Result<(), StoreError> {
        self.await_replicas(self.quorum()).await;
        let began = Instant::now();
        let targets = self.writable();
        let mut puts = PutProgress {
            outcomes: targets
                .iter()
                .map(|selected| if *selected { None } else { Some(PutOutcome::Failed) })
                .collect(),
            queued: targets.iter().map(|_| Arc::default()).collect(),
            errors: Vec::new(),
        };
        let (sender, mut answers) = mpsc::unbounded_channel();
        for at in (0..targets.len()).filter(|at| targets[*at]) {
            let (set, queued, sender) = (Arc::clone(self), Arc::clone(&puts.queued[at]), sender.clone());
            let (key, body) = (key.clone(), body.clone());
            tokio::spawn(async move {
                let member = &set.members[at];
                let is_hidden = member.queue.has_pending_delete(&key);
                if is_hidden {
                    // If the delete fails, the write below reports the problem.
                    let _ = member.delete(&key).await;
                }
                let result = member.write(&key, body, replaces).await;
                if is_hidden && result.is_ok() {
                    set.record_caught_up(member, &key);
                }
                let has_arrived = matches!(result, Ok(()) | Err(StoreError::AlreadyExists { .. }));
                // There is no receiver once the quorum has been reached and the grace period is over.
                let _ = sender.send((at, result));
                set.finish_background_write(at, &queued, &key, has_arrived);
            });
        }
        drop(sender);
        let mut deadline: Option<Instant> = None;
        while self.should_wait(&puts.outcomes, deadline.is_some()) {
            let left =
                deadline.map_or(Duration::MAX, |deadline| deadline.saturating_duration_since(Instant::now()));
            let Ok(Some((at, result))) = tokio::time::timeout(left, answers.recv()).await else { break };
            puts.outcomes[at] = Some(self.outcome(at, result, &mut puts.errors));
            if deadline.is_none() && self.count(&puts.outcomes, &[PutOutcome::New]) >= self.quorum() {
                let grace = (began.elapsed() * 4).max(GRACE_MIN).min(self.options.timing.tail_grace);
                deadline = Some(Instant::now() + grace);
            }
        }
        self.move_to_background(key, &mut puts, &mut answers);
        if puts.outcomes.contains(&Some(PutOutcome::New)) {
            // Another machine may have found the object on one replica, and copied it ahead of this write.
            for (at, put) in
                puts.outcomes.iter_mut().enumerate().filter(|(_, put)| **put == Some(PutOutcome::Exists))
            {
                if self.read_copy(at, key, body.len() as u64).await.is_ok_and(|found| found == body) {
                    *put = Some(PutOutcome::New);
                }
            }
        }
        self.finish_write(key, puts, replaces).await
    }

    /// Deletes `key` from every replica that may have received it. Failed deletes are queued.
    async fn roll_back(&self, key: &ObjectKey, ended: &[Option<PutOutcome>]) {
        for (member, put) in self.members.iter().zip(ended) {
            let has_it = matches!(put, Some(PutOutcome::New | PutOutcome::Ambiguous));
            if has_it && member.delete(key).await.is_err() {
                self.record_missed(member, key, MissedOperation::Delete);
            }
        }
    }

    /// Which replicas to write to: all but those whose requests fail, unless the quorum needs them.
    fn writable(&self) -> Vec<bool> {
        let mut selected: Vec<bool> = self
            .members
            .iter()
            .map(|member| {
                member.background_writes.load(Ordering::SeqCst) < BACKGROUND_WRITES_MAX
                    && member.is_participating()
            })
            .collect();
        let is_required = |at: &usize| self.members[*at].is_required();
        let reached = (0..selected.len()).filter(is_required).filter(|at| selected[*at]).count();
        if reached < self.quorum() {
            (0..selected.len())
                .filter(is_required)
                .for_each(|at| selected[at] = self.members[at].store().is_some());
        }
        selected
    }

    /// Whether to keep waiting for a write. Once the quorum has the object, replicas that have not answered
    /// since an earlier write was left in the background are not waited for.
    fn should_wait(&self, puts: &[Option<PutOutcome>], has_quorum: bool) -> bool {
        let mut open = self.members.iter().zip(puts).filter(|(_, put)| put.is_none());
        open.any(|(member, _)| !has_quorum || member.silence().is_none())
    }

    fn outcome(&self, at: usize, result: Result<(), StoreError>, why: &mut Vec<String>) -> PutOutcome {
        match result {
            Ok(()) => PutOutcome::New,
            Err(StoreError::AlreadyExists { .. }) => PutOutcome::Exists,
            Err(error) => {
                why.push(format!("{}: {}", self.members[at].spec.name, chain(&error)));
                if is_definite_response(&error) { PutOutcome::Failed } else { PutOutcome::Ambiguous }
            }
        }
    }

    fn count(&self, puts: &[Option<PutOutcome>], wanted: &[PutOutcome]) -> usize {
        let counts = |(member, put): (&Arc<Replica>, &Option<PutOutcome>)| {
            member.is_required() && put.is_some_and(|put| wanted.contains(&put))
        };
        self.members.iter().zip(puts).filter(|pair| counts(*pair)).count()
    }

    /// Queues writes that are still in progress, so that they can continue in the background.
    fn move_to_background(
        &self,
        key: &ObjectKey,
        puts: &mut PutProgress,
        answers: &mut mpsc::UnboundedReceiver<(usize, Result<(), StoreError>)>,
    ) {
        for (at, member) in self.members.iter().enumerate().filter(|(at, _)| puts.outcomes[*at].is_none()) {
            self.record_missed(member, key, MissedOperation::Put);
            member.record_background_write();
            puts.queued[at].store(true, Ordering::SeqCst);
            puts.errors.push(format!("{}: it is slow", member.spec.name));
        }
        // A write that finished while it was being queued may not have cleared its entry.
        while let Ok((at, result)) = answers.try_recv() {
            if puts.outcomes[at].is_none() {
                let outcome = self.outcome(at, result, &mut puts.errors);
                puts.outcomes[at] = Some(outcome);
                self.finish_background_write(
                    at,
                    &puts.queued[at],
                    key,
                    matches!(outcome, PutOutcome::New | PutOutcome::Exists),
                );
            }
        }
    }

    /// Finishes a background write, and removes its queue entry if the object `has_arrived`.
    fn finish_background_write(&self, at: usize, is_queued: &AtomicBool, key: &ObjectKey, has_arrived: bool) {
        if is_queued.swap(false, Ordering::SeqCst) {
            self.members[at].background_writes.fetch_sub(1, Ordering::SeqCst);
            if has_arrived {
                self.record_caught_up(&self.members[at], key);
            }
        }
    }

    async fn finish_write(
        &self,
        key: &ObjectKey,
        puts: PutProgress,
        replaces: bool,
    ) -> Result<(), StoreError> {
        let ended = &puts.outcomes;
        let (new, there) = (
            self.count(ended, &[PutOutcome::New]),
            self.count(ended, &[PutOutcome::New, PutOutcome::Exists]),
        );
        if new >= self.quorum() {
            // An existing object may have a different body, so queue it for replacement too.
            let has_missed = |put: &Option<PutOutcome>| {
                matches!(put, Some(PutOutcome::Failed | PutOutcome::Ambiguous | PutOutcome::Exists))
            };
            for (member, _) in self.members.iter().zip(ended).filter(|(_, put)| has_missed(put)) {
                self.record_missed(member, key, MissedOperation::Put);
            }
            return Ok(());
        }
        if there >= self.quorum() {
            // The key is taken. Remove the copies just written, which may differ from the existing object.
            for (member, _) in
                self.members.iter().zip(ended).filter(|(_, put)| **put == Some(PutOutcome::New))
            {
                // If that fails, the queue replaces the object later.
                let _ = member.delete(key).await;
                self.record_missed(member, key, MissedOperation::Put);
            }
            return Err(StoreError::AlreadyExists { location: self.location(), key: key.to_string() });
        }
        // Only roll back a new decision. One being rewritten was already in force and must stay.
        if !replaces && key.kind() == ObjectKind::Decision {
            self.roll_back(key, ended).await;
        }
        Err(self.write_quorum_error(key, "write", new, puts.errors))
    }

    /// Waits up to `limit` for background writes, but not for replicas silent for half that time.
    pub(crate) async fn await_background_writes(&self, limit: Duration) {
        let deadline = Instant::now() + limit;
        let may_end = |member: &Arc<Replica>| {
            let is_silent = member.silence().is_some_and(|silence| silence >= limit / 2);
            member.background_writes.load(Ordering::SeqCst) > 0 && !is_silent
        };
        while Instant::now() < deadline && self.members.iter().any(may_end) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}
