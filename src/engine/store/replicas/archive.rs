//! Cold storage behind a set of replicas: an object is as warm as its warmest copy.
//!
//! Once a replica's copy is known to be cold, that replica is asked last, because a warm-up costs money and
//! time.

use std::sync::Arc;

use crate::store::archive::{Archive, WarmUp, Warmth};
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::replicas::breaker::State;
use crate::store::replicas::member::Member;
use crate::store::replicas::{ReplicatedStore, Set};
use crate::store::{Store, StoreFuture};

impl Archive for ReplicatedStore {
    /// A replica without archive classes does not prove the object warm, because it may lack the object.
    fn may_be_cold(&self, key: &Key) -> bool {
        let is_surely_warm = |member: &Arc<Member>| {
            let store = member.store();
            store.is_some_and(|store| store.archive().is_some_and(|archive| !archive.may_be_cold(key)))
        };
        !self.set().holders(key).any(is_surely_warm)
    }

    fn warmth<'a>(&'a self, key: &'a Key) -> StoreFuture<'a, Warmth> {
        Box::pin(async move { self.set().warmest(key).await.map(|(_, warmth)| warmth) })
    }

    /// Asks one replica: the one that is already warming the object up, or else the first that has it.
    fn warm_up<'a>(&'a self, key: &'a Key, how: WarmUp) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            let (member, warmth) = self.set().warmest(key).await?;
            if !matches!(warmth, Warmth::Cold(_)) {
                return Ok(());
            }
            let request = |store: Arc<dyn Store>| async move {
                match store.archive() {
                    Some(archive) => archive.warm_up(key, how).await,
                    None => Ok(()),
                }
            };
            member.ask(member.read_limit(0), None, request).await
        })
    }
}

impl Set {
    /// Healthy replicas that are believed to have the object, in the configured order.
    fn holders(&self, key: &Key) -> impl Iterator<Item = &Arc<Member>> {
        self.members().iter().filter(move |member| {
            member.state() == State::Closed && !member.queue.hides(key) && !member.queue.contains(key)
        })
    }

    /// The replica whose copy is the warmest, and how warm it is.
    async fn warmest(&self, key: &Key) -> Result<(&Member, Warmth), StoreError> {
        let mut best: Option<(&Member, Warmth)> = None;
        let mut failure = None;
        for member in self.holders(key) {
            let ask = |store: Arc<dyn Store>| async move {
                match store.archive() {
                    Some(archive) => archive.warmth(key).await,
                    None => store.stat(key).await.map(|_| Warmth::Warm),
                }
            };
            let warmth = match member.ask(member.read_limit(0), None, ask).await {
                Ok(warmth) => warmth,
                Err(error) => {
                    failure.get_or_insert(error);
                    continue;
                }
            };
            member.note_warmth(key, warmth == Warmth::Warm);
            if best.as_ref().is_none_or(|(_, best)| rank(warmth) < rank(*best)) {
                best = Some((member, warmth));
            }
            if warmth == Warmth::Warm {
                break;
            }
        }
        let nowhere = || StoreError::NotFound { location: self.location(), key: key.to_string() };
        best.ok_or_else(|| failure.unwrap_or_else(nowhere))
    }
}

fn rank(warmth: Warmth) -> u8 {
    match warmth {
        Warmth::Warm => 0,
        Warmth::Warming(_) => 1,
        Warmth::Cold(_) => 2,
    }
}
