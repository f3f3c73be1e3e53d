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
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::replicas::Set;
use crate::store::replicas::member::{Member, is_answer};
use crate::store::replicas::queue::Task;

/// Maximum background writes per replica. At the limit, new writes skip that replica.
const TAILS_MAX: usize = 4;
const LEAST_GRACE: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Put {
    New,
    Exists,
    Failed,
    /// The write failed without a clear answer, so the object may still have arrived.
    Unclear,
}

struct Puts {
    /// Each replica's result; `None` while its write is in progress.
    ended: Vec<Option<Put>>,
    /// Whether each unfinished write was queued as missed. Success removes the queue entry.
    queued: Vec<Arc<AtomicBool>>,
    why: Vec<String>,
}

impl Set {
    /// Writes `body` to every replica that can be reached; with `replaces`, it overwrites an existing object.
    pub(super) async fn write_everywhere(
        self: &Arc<Self>,
        key: &Key,
        body: Bytes,
        replaces: bool,
    ) -> Result<(), StoreError> {
        self.await_replicas(self.quorum()).await;
        let began = Instant::now();
        let targets = self.writable();
        let mut puts = Puts {
            ended: targets.iter().map(|go| if *go { None } else { Some(Put::Failed) }).collect(),
            queued: targets.iter().map(|_| Arc::default()).collect(),
            why: Vec::new(),
        };
        let (sender, mut answers) = mpsc::unbounded_channel();
        for at in (0..targets.len()).filter(|at| targets[*at]) {
            let (set, queued, sender) = (Arc::clone(self), Arc::clone(&puts.queued[at]), sender.clone());
            let (key, body) = (key.clone(), body.clone());
            tokio::spawn(async move {
                let member = &set.members[at];
                let is_hidden = member.queue.hides(&key);
                if is_hidden {
                    // If the delete fails, the write below reports the problem.
                    let _ = member.delete(&key).await;
                }
                let result = member.write(&key, body, replaces).await;
                if is_hidden && result.is_ok() {
                    set.caught_up(member, &key);
                }
                let has_arrived = matches!(result, Ok(()) | Err(StoreError::AlreadyExists { .. }));
                // There is no receiver once the quorum has been reached and the grace period is over.
                let _ = sender.send((at, result));
                set.end_tail(at, &queued, &key, has_arrived);
            });
        }
        drop(sender);
        let mut deadline: Option<Instant> = None;
        while self.is_waited_for(&puts.ended, deadline.is_some()) {
            let left =
                deadline.map_or(Duration::MAX, |deadline| deadline.saturating_duration_since(Instant::now()));
            let Ok(Some((at, result))) = tokio::time::timeout(left, answers.recv()).await else { break };
            puts.ended[at] = Some(self.outcome(at, result, &mut puts.why));
            if deadline.is_none() && self.count(&puts.ended, &[Put::New]) >= self.quorum() {
                let grace = (began.elapsed() * 4).max(LEAST_GRACE).min(self.options.timing.tail_grace);
                deadline = Some(Instant::now() + grace);
            }
        }
        self.hand_over(key, &mut puts, &mut answers);
        if puts.ended.contains(&Some(Put::New)) {
            // Another machine may have found the object on one replica, and copied it ahead of this write.
            for (at, put) in puts.ended.iter_mut().enumerate().filter(|(_, put)| **put == Some(Put::Exists)) {
                if self.copy(at, key, body.len() as u64).await.is_ok_and(|found| found == body) {
                    *put = Some(Put::New);
                }
            }
        }
        self.conclude(key, puts, replaces).await
    }

    /// Deletes `key` from every replica that may have received it. Failed deletes are queued.
    async fn take_back(&self, key: &Key, ended: &[Option<Put>]) {
        for (member, put) in self.members.iter().zip(ended) {
            let has_it = matches!(put, Some(Put::New | Put::Unclear));
            if has_it && member.delete(key).await.is_err() {
                self.missed(member, key, Task::Delete);
            }
        }
    }

    /// Which replicas to write to: all but those whose requests fail, unless the quorum needs them.
    fn writable(&self) -> Vec<bool> {
        let mut go: Vec<bool> = self
            .members
            .iter()
            .map(|member| member.tails.load(Ordering::SeqCst) < TAILS_MAX && member.takes_part())
            .collect();
        let is_required = |at: &usize| self.members[*at].is_required();
        let reached = (0..go.len()).filter(is_required).filter(|at| go[*at]).count();
        if reached < self.quorum() {
            (0..go.len()).filter(is_required).for_each(|at| go[at] = self.members[at].store().is_some());
        }
        go
    }

    /// Whether to keep waiting for a write. Once the quorum has the object, replicas that have not answered
    /// since an earlier write was left in the background are not waited for.
    fn is_waited_for(&self, puts: &[Option<Put>], has_quorum: bool) -> bool {
        let mut open = self.members.iter().zip(puts).filter(|(_, put)| put.is_none());
        open.any(|(member, _)| !has_quorum || member.silence().is_none())
    }

    fn outcome(&self, at: usize, result: Result<(), StoreError>, why: &mut Vec<String>) -> Put {
        match result {
            Ok(()) => Put::New,
            Err(StoreError::AlreadyExists { .. }) => Put::Exists,
            Err(error) => {
                why.push(format!("{}: {}", self.members[at].spec.name, chain(&error)));
                if is_answer(&error) { Put::Failed } else { Put::Unclear }
            }
        }
    }

    fn count(&self, puts: &[Option<Put>], wanted: &[Put]) -> usize {
        let counts = |(member, put): (&Arc<Member>, &Option<Put>)| {
            member.is_required() && put.is_some_and(|put| wanted.contains(&put))
        };
        self.members.iter().zip(puts).filter(|pair| counts(*pair)).count()
    }

    /// Queues writes that are still in progress, so that they can continue in the background.
    fn hand_over(
        &self,
        key: &Key,
        puts: &mut Puts,
        answers: &mut mpsc::UnboundedReceiver<(usize, Result<(), StoreError>)>,
    ) {
        for (at, member) in self.members.iter().enumerate().filter(|(at, _)| puts.ended[*at].is_none()) {
            self.missed(member, key, Task::Put);
            member.leave_behind();
            puts.queued[at].store(true, Ordering::SeqCst);
            puts.why.push(format!("{}: it is slow", member.spec.name));
        }
        // A write that finished while it was being queued may not have cleared its entry.
        while let Ok((at, result)) = answers.try_recv() {
            if puts.ended[at].is_none() {
                let outcome = self.outcome(at, result, &mut puts.why);
                puts.ended[at] = Some(outcome);
                self.end_tail(at, &puts.queued[at], key, matches!(outcome, Put::New | Put::Exists));
            }
        }
    }

    /// Finishes a background write, and removes its queue entry if the object `has_arrived`.
    fn end_tail(&self, at: usize, is_queued: &AtomicBool, key: &Key, has_arrived: bool) {
        if is_queued.swap(false, Ordering::SeqCst) {
            self.members[at].tails.fetch_sub(1, Ordering::SeqCst);
            if has_arrived {
                self.caught_up(&self.members[at], key);
            }
        }
    }

    async fn conclude(&self, key: &Key, puts: Puts, replaces: bool) -> Result<(), StoreError> {
        let ended = &puts.ended;
        let (new, there) = (self.count(ended, &[Put::New]), self.count(ended, &[Put::New, Put::Exists]));
        if new >= self.quorum() {
            // An existing object may have a different body, so queue it for replacement too.
            let has_missed =
                |put: &Option<Put>| matches!(put, Some(Put::Failed | Put::Unclear | Put::Exists));
            for (member, _) in self.members.iter().zip(ended).filter(|(_, put)| has_missed(put)) {
                self.missed(member, key, Task::Put);
            }
            return Ok(());
        }
        if there >= self.quorum() {
            // The key is taken. Remove the copies just written, which may differ from the existing object.
            for (member, _) in self.members.iter().zip(ended).filter(|(_, put)| **put == Some(Put::New)) {
                // If that fails, the queue replaces the object later.
                let _ = member.delete(key).await;
                self.missed(member, key, Task::Put);
            }
            return Err(StoreError::AlreadyExists { location: self.location(), key: key.to_string() });
        }
        // Only roll back a new decision. One being rewritten was already in force and must stay.
        if !replaces && key.kind() == ObjectKind::Decision {
            self.take_back(key, ended).await;
        }
        Err(self.not_enough(key, "write", new, puts.why))
    }

    /// Waits up to `limit` for background writes, but not for replicas silent for half that time.
    pub async fn settle(&self, limit: Duration) {
        let deadline = Instant::now() + limit;
        let may_end = |member: &Arc<Member>| {
            let is_silent = member.silence().is_some_and(|silence| silence >= limit / 2);
            member.tails.load(Ordering::SeqCst) > 0 && !is_silent
        };
        while Instant::now() < deadline && self.members.iter().any(may_end) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}
