//! Finds out which replicas to use: those that respond, and contain the same repository with the same history.
//!
//! An unmounted disk leaves an empty directory, and the first write may recreate a lost bucket: neither
//! counts as a new replica. A replica that returns an error is excluded for the whole run, so nothing waits
//! for it again.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::oneshot;

use crate::base::error_kind::chain;
use crate::store::Store;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::replicas::ReplicaSet;
use crate::store::replicas::gather::gather;
use crate::store::replicas::replica::{DivergedStore, Replica, is_definite_response, timeout_message};
use crate::store::scheme::Scheme;

/// How long to wait for the other replicas after the first has responded.
const GRACE: Duration = Duration::from_millis(1500);
/// The same if one is on a remote of rclone, which has to start, renew its token and look up each folder of the path.
const RCLONE_GRACE: Duration = Duration::from_secs(15);

/// The object that identifies which repository a replica holds.
#[derive(Clone, Debug)]
pub(crate) struct IdentityObject {
    pub key: ObjectKey,
    pub max_bytes: u64,
    /// The repository that a copy belongs to; `None` if it is damaged.
    pub parse_id: fn(&Bytes) -> Option<String>,
    /// Given an intact copy, says which stores may be used together. It may block.
    pub judge: fn(&Bytes, &[Applicant]) -> Vec<Admission>,
}

/// A store whose history is compared with those before it.
#[derive(Clone)]
pub(crate) struct Applicant {
    pub store: Arc<dyn Store>,
    pub is_required: bool,
    /// True for one of several required replicas.
    pub is_voter: bool,
    /// How long its requests may take.
    pub timeout: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    Admitted,
    /// It has another history. These snapshots of it are unknown to the others.
    Diverged(Vec<ObjectKey>),
    /// Its history cannot be read, for this reason.
    Unknown(String),
}

impl ReplicaSet {
    /// Reads `identity_object` from every replica. Excludes those that do not respond, hold another repository, or are empty and
    /// not explicitly allowed to be. Returns the included replicas whose repository is unverified, and the id of the
    /// repository that most hold.
    pub(crate) async fn handshake(
        self: &Arc<Self>,
        identity_object: &IdentityObject,
        allowed_empty: &[String],
    ) -> (Vec<Arc<Replica>>, Option<String>) {
        let request = |member: &Arc<Replica>| {
            let (member, IdentityObject { key, max_bytes, .. }) =
                (Arc::clone(member), identity_object.clone());
            member
                .store()
                .map(|_| async move { member.get(&key, max_bytes, member.read_timeout(max_bytes)).await })
        };
        let id_of = |response: &Option<Result<Bytes, StoreError>>| {
            (identity_object.parse_id)(response.as_ref()?.as_ref().ok()?)
        };
        let has_remote = self.members.iter().any(|member| Scheme::of(&member.spec.url) == Scheme::Rclone);
        let (requests, grace) =
            (self.members.iter().map(request).collect(), if has_remote { RCLONE_GRACE } else { GRACE });
        let responses = gather(requests, grace, |all| {
            !self.options.awaits_all && all.iter().any(|one| id_of(one).is_some())
        })
        .await;
        let repository_ids = Vec::from_iter(responses.iter().map(id_of));
        let count = |id: &String| repository_ids.iter().flatten().filter(|other| *other == id).count();
        // In a tie, the first replica in the configured order wins.
        let Some(majority_id) = repository_ids.iter().flatten().rev().max_by_key(|id| count(id)).cloned()
        else {
            let has_responded = |response: &Option<Result<Bytes, StoreError>>| {
                response.as_ref().is_some_and(|answer| answer.as_ref().err().is_none_or(is_definite_response))
            };
            let responders = self.members.iter().zip(&responses).filter(|(_, answer)| has_responded(answer));
            return (responders.map(|(member, _)| Arc::clone(member)).collect(), None);
        };
        let is_usual = |body: &&Bytes| (identity_object.parse_id)(body).as_ref() == Some(&majority_id);
        let identity = responses.iter().flatten().flatten().find(is_usual).cloned().unwrap_or_default();
        let (mut unverified, mut late) = (Vec::new(), Vec::new());
        for ((member, response), id) in self.members.iter().zip(responses).zip(repository_ids) {
            match (response, id) {
                // A damaged copy is repaired by its reader.
                (Some(Ok(_)), None) => unverified.push(Arc::clone(member)),
                (Some(Ok(_)), Some(id)) if id == majority_id => {}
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
                        late.push((Arc::clone(member), store));
                    }
                }
            }
        }
        self.admit(identity_object, &identity, None).await;
        for (member, store) in late {
            let (set, object) = (Arc::clone(self), identity_object.clone());
            tokio::spawn(readmit_on_response(set, member, store, object, identity.clone()));
        }
        (unverified, Some(majority_id))
    }

    /// Leaves out the replicas that may not be used with the others, and then includes `newcomer` unless it is one of them.
    async fn admit(
        &self,
        object: &IdentityObject,
        identity: &Bytes,
        newcomer: Option<(&Replica, Arc<dyn Store>)>,
    ) {
        let _one_at_a_time = self.admission.lock().await;
        let is_newcomer =
            |member: &Replica| newcomer.as_ref().is_some_and(|(late, _)| late.spec.name == member.spec.name);
        let store_of = |member: &Replica| {
            if is_newcomer(member) { newcomer.clone().map(|(_, store)| store) } else { member.store() }
        };
        let mut members = Vec::from_iter(self.members.iter().filter_map(|one| Some((one, store_of(one)?))));
        members.sort_by_key(|(member, _)| !member.is_required());
        let (timeouts, has_vote) = (self.options.timeouts, self.required_members().count() > 1);
        let timeout = if self.options.awaits_all { timeouts.mirror_listing() } else { timeouts.read_timeout };
        let applicants = Vec::from_iter(members.iter().map(|(member, store)| Applicant {
            store: Arc::clone(store),
            is_required: member.is_required(),
            is_voter: has_vote && member.is_required(),
            // Nothing can be written without a sole required replica, however slow it is.
            timeout: if member.is_required() && !has_vote { timeouts.list_timeout } else { timeout },
        }));
        let verdicts = if applicants.len() > 1 {
            let (judge, identity, (sender, receiver)) = (object.judge, identity.clone(), oneshot::channel());
            // Not a task of the runtime, whose shutdown would wait for it.
            let _ = thread::Builder::new().spawn(move || drop(sender.send(judge(&identity, &applicants))));
            let unknown = Admission::Unknown("its history could not be compared".into());
            receiver.await.unwrap_or_else(|_| vec![unknown; members.len()])
        } else {
            vec![Admission::Admitted]
        };
        for ((member, store), verdict) in members.into_iter().zip(verdicts) {
            match verdict {
                Admission::Admitted if is_newcomer(member) => member.include(store),
                Admission::Admitted => {}
                Admission::Diverged(snapshots) => member.leave_out(DivergedStore { store, snapshots }),
                Admission::Unknown(why) => member.exclude(why),
            }
        }
    }

    /// Excludes each replica that has missed writes and no longer responds, unless the quorum needs it, so that
    /// nothing waits for it. Disks are kept: they are synced next, and on a slow link the response queues behind their
    /// data.
    pub(crate) async fn exclude_unresponsive(&self) {
        for member in self.members.iter().filter(|one| !one.is_disk() && !one.queue.is_empty()) {
            if !member.is_required() || self.count_available() > self.write_quorum() {
                member.responds_within(member.read_timeout(0) / 2).await;
            }
        }
    }

    /// How many required replicas are not excluded.
    pub(super) fn count_available(&self) -> usize {
        self.required_members().filter(|member| member.store().is_some()).count()
    }

    /// Waits for replicas that have not responded yet, until `count` required ones have.
    pub(super) async fn await_replicas(&self, count: usize) {
        let is_awaited = |member: &Arc<Replica>| member.is_awaited.load(Ordering::SeqCst);
        while self.count_available() < count && self.required_members().any(is_awaited) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Waits until every slow replica has been admitted or excluded.
    pub(super) async fn await_all_replicas(&self) {
        while self.members.iter().any(|member| member.is_awaited.load(Ordering::SeqCst)) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

/// The reason for excluding a replica that contains no repository.
pub(crate) fn no_repository_message(name: &str) -> String {
    format!("it contains no repository; mount it, or populate it with `lifeboat replica sync {name}`")
}

/// Readmits a slow replica once it has shown that it holds the repository of `identity`, with the same history.
async fn readmit_on_response(
    set: Arc<ReplicaSet>,
    member: Arc<Replica>,
    store: Arc<dyn Store>,
    identity_object: IdentityObject,
    identity: Bytes,
) {
    let timeout = member.read_timeout(0);
    let IdentityObject { key, max_bytes, parse_id, .. } = &identity_object;
    match tokio::time::timeout(timeout, store.get_bounded(key, *max_bytes)).await {
        Ok(Ok(body)) if parse_id(&body) != parse_id(&identity) => {
            member.exclude("it contains another repository".into())
        }
        Ok(Ok(_)) => set.admit(&identity_object, &identity, Some((&member, store))).await,
        Ok(Err(error)) => member.exclude(chain(&error)),
        Err(_) => member.exclude(timeout_message(timeout)),
    }
    member.is_awaited.store(false, Ordering::SeqCst);
}
