//! Finds out which replicas to use: those that respond and contain the same repository.
//!
//! An unmounted disk leaves an empty directory, and the first write may recreate a lost bucket: neither
//! counts as a new replica. A replica that returns an error is excluded for the whole run, so nothing waits
//! for it again.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use tokio::task::JoinSet;

use crate::base::error_kind::chain;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::ReplicaSet;
use crate::store::replicas::gather::gather;
use crate::store::replicas::replica::{Replica, is_definite_response};

/// How long to wait for the other replicas after the first has responded.
const GRACE: Duration = Duration::from_millis(1500);

/// The object that identifies which repository a replica holds.
#[derive(Clone, Debug)]
pub(crate) struct IdentityObject {
    pub key: ObjectKey,
    pub max_bytes: u64,
    /// The repository that a copy belongs to; `None` if it is damaged.
    pub identity: fn(&Bytes) -> Option<String>,
}

impl ReplicaSet {
    /// Reads `token` from every replica. Excludes those that do not respond, hold another repository, or are empty and
    /// not explicitly allowed to be. Returns the included replicas whose repository is unverified, and the id of the
    /// repository that most hold.
    pub(crate) async fn handshake(
        &self,
        token: &IdentityObject,
        allowed_empty: &[String],
    ) -> (Vec<Arc<Replica>>, Option<String>) {
        let mut asked = JoinSet::new();
        for (at, member) in self.members.iter().enumerate().filter(|(_, member)| member.store().is_some()) {
            let (member, key, max_bytes) = (Arc::clone(member), token.key.clone(), token.max_bytes);
            asked.spawn(async move { (at, member.get(&key, max_bytes, member.read_limit(max_bytes)).await) });
        }
        let mut answers: Vec<Option<Result<Bytes, StoreError>>> = self.members.iter().map(|_| None).collect();
        gather(asked, GRACE, |at, answer| {
            let is_good = answer.as_ref().is_ok_and(|body| (token.identity)(body).is_some());
            answers[at] = Some(answer);
            is_good
        })
        .await;
        let found: Vec<Option<String>> = answers
            .iter()
            .map(|answer| answer.as_ref().and_then(|body| (token.identity)(body.as_ref().ok()?)))
            .collect();
        let count = |id: &String| found.iter().flatten().filter(|other| *other == id).count();
        // In a tie, the first replica in the configured order wins.
        let Some(usual) = found.iter().flatten().rev().max_by_key(|id| count(id)).cloned() else {
            let has_answered = |answer: &Option<Result<Bytes, StoreError>>| {
                answer.as_ref().is_some_and(|answer| answer.as_ref().err().is_none_or(is_definite_response))
            };
            let answered = self.members.iter().zip(&answers).filter(|(_, answer)| has_answered(answer));
            return (answered.map(|(member, _)| Arc::clone(member)).collect(), None);
        };
        let mut unverified = Vec::new();
        for ((member, answer), id) in self.members.iter().zip(answers).zip(found) {
            match (answer, id) {
                // A damaged copy is repaired by its reader.
                (Some(Ok(_)), None) => unverified.push(Arc::clone(member)),
                (Some(Ok(_)), Some(id)) if id == usual => {}
                (Some(Ok(_)), Some(id)) => member.exclude(format!("it contains another repository, {id}")),
                (Some(Err(StoreError::NotFound { .. })), _) if allowed_empty.contains(&member.spec.name) => {
                    unverified.push(Arc::clone(member))
                }
                (Some(Err(StoreError::NotFound { .. } | StoreError::NoStore { .. })), _) => {
                    member.exclude(no_repository_message(&member.spec.name));
                }
                (Some(Err(error)), _) => member.exclude(chain(&error)),
                (None, _) => {
                    if let Some(store) = member.store() {
                        member.exclude("it has not responded yet".into());
                        member.is_awaited.store(true, Ordering::SeqCst);
                        tokio::spawn(await_answer(Arc::clone(member), store, token.clone(), usual.clone()));
                    }
                }
            }
        }
        (unverified, Some(usual))
    }

    /// Excludes each replica that has missed writes and no longer responds, unless the quorum needs it. A listing would
    /// wait minutes for it. Disks are kept: they are synced next, and on a slow link the response queues behind their
    /// data.
    pub(crate) async fn exclude_unresponsive(&self) {
        let Ok(key) = ObjectKey::new(ObjectKind::Config.prefix()) else { return };
        for member in self.members.iter().filter(|one| !one.is_disk() && !one.queue.is_empty()) {
            let is_needed = member.is_required() && self.count_available() <= self.quorum();
            let Some(store) = member.store().filter(|_| !is_needed) else { continue };
            let limit = member.read_limit(0) / 2;
            if tokio::time::timeout(limit, store.stat(&key)).await.is_err() {
                member.exclude(timeout_message(limit));
            }
        }
    }

    /// How many required replicas are not excluded.
    fn count_available(&self) -> usize {
        self.required().filter(|member| member.store().is_some()).count()
    }

    /// Waits for replicas that have not responded yet, until `count` required ones have.
    pub(super) async fn await_replicas(&self, count: usize) {
        let is_awaited = |member: &Arc<Replica>| member.is_awaited.load(Ordering::SeqCst);
        while self.count_available() < count && self.required().any(is_awaited) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

/// The reason for excluding a replica that contains no repository.
pub(crate) fn no_repository_message(name: &str) -> String {
    format!("it contains no repository; mount it, or populate it with `lifeboat replica sync {name}`")
}

fn timeout_message(limit: Duration) -> String {
    format!("it did not respond within {} s", limit.as_secs())
}

/// Readmits a slow replica once it has shown that it holds the repository `usual`.
async fn await_answer(
    member: Arc<Replica>,
    store: Arc<dyn crate::store::Store>,
    token: IdentityObject,
    usual: String,
) {
    let limit = member.read_limit(0);
    let asked = tokio::time::timeout(limit, store.get_bounded(&token.key, token.max_bytes)).await;
    match asked {
        Ok(Ok(body)) if (token.identity)(&body) == Some(usual) => member.include(store),
        Ok(Ok(_)) => member.exclude("it contains another repository".into()),
        Ok(Err(error)) => member.exclude(chain(&error)),
        Err(_) => member.exclude(timeout_message(limit)),
    }
    member.is_awaited.store(false, Ordering::SeqCst);
}
