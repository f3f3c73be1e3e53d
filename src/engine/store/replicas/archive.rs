//! Cold storage behind a set of replicas: an object is as warm as its warmest copy.
//!
//! Once a replica's copy is known to be cold, that replica is asked last, because a warm-up costs money and
//! time.

use std::sync::Arc;

use crate::store::archive::{ArchiveStatus, ColdStorage, WarmUpRequest};
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::replicas::breaker::BreakerState;
use crate::store::replicas::replica::Replica;
use crate::store::replicas::{ReplicaSet, ReplicatedStore};
use crate::store::{Store, StoreFuture};

impl ColdStorage for ReplicatedStore {
    /// A replica without archive classes does not prove the object warm, because it may lack the object.
    fn may_be_cold(&self, key: &ObjectKey) -> bool {
        let is_surely_warm = |member: &Arc<Replica>| {
            let store = member.store();
            store.is_some_and(|store| store.cold_storage().is_some_and(|archive| !archive.may_be_cold(key)))
        };
        !self.replica_set().holders(key).any(is_surely_warm)
    }

    fn archive_status<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ArchiveStatus> {
        Box::pin(async move { self.replica_set().warmest_copy(key).await.map(|(_, warmth)| warmth) })
    }

    /// Asks one replica: the one that is already warming the object up, or else the first that has it.
    fn warm_up<'a>(&'a self, key: &'a ObjectKey, warm_up_request: WarmUpRequest) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            let (member, status) = self.replica_set().warmest_copy(key).await?;
            if !matches!(status, ArchiveStatus::Cold(_)) {
                return Ok(());
            }
            let request = |store: Arc<dyn Store>| async move {
                match store.cold_storage() {
                    Some(archive) => archive.warm_up(key, warm_up_request).await,
                    None => Ok(()),
                }
            };
            member.request(member.read_timeout(0), None, request).await
        })
    }
}

impl ReplicaSet {
    /// Healthy replicas that are believed to have the object, in the configured order.
    fn holders(&self, key: &ObjectKey) -> impl Iterator<Item = &Arc<Replica>> {
        self.members()
            .iter()
            .filter(move |one| one.state() == BreakerState::Closed && !one.queue.contains(key))
    }

    /// The replica whose copy is the warmest, and how warm it is.
    async fn warmest_copy(&self, key: &ObjectKey) -> Result<(&Replica, ArchiveStatus), StoreError> {
        let (mut copies, mut failure) = (Vec::new(), None);
        for member in self.holders(key) {
            let query_status = |store: Arc<dyn Store>| async move {
                match store.cold_storage() {
                    Some(archive) => archive.archive_status(key).await,
                    None => store.stat(key).await.map(|_| ArchiveStatus::Warm),
                }
            };
            match member.request(member.read_timeout(0), None, query_status).await {
                Ok(status) => {
                    member.set_warm(key, status == ArchiveStatus::Warm);
                    if status == ArchiveStatus::Warm {
                        return Ok((member, status));
                    }
                    copies.push((&**member, status));
                }
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        let warmest = copies.into_iter().min_by_key(|(_, status)| matches!(status, ArchiveStatus::Cold(_)));
        warmest.ok_or_else(|| failure.unwrap_or_else(|| self.not_found(key)))
    }
}
