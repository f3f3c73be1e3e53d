//! Tells from listings whether a mirror is *outdated*: it has missed a prune, and may have taken snapshots of an outage since.
//!
//! The next epoch record that reaches it makes them void. So a mirror is used beside a required replica only once that has
//! been ruled out, however slow it is.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::base::error_kind::chain;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::{Replica, ReplicaSet};
use crate::store::{ObjectMeta, Store};

type Keys = BTreeSet<ObjectKey>;
/// A mirror, and the keys of snapshots that only it has.
pub type MirrorSnapshots<'a> = (&'a Replica, Keys);

/// Each outdated mirror. Its snapshots include those that the missed prune has deleted; only a key tells the two apart. A
/// mirror that cannot be searched is excluded from this run.
pub fn suspects(client: &Client) -> Vec<MirrorSnapshots<'_>> {
    let members = client.store().replicas().into_iter().flat_map(|replicas| replicas.replica_set().members());
    let search = members.filter(|one| !one.is_required()).filter_map(|mirror| {
        let store = mirror.store()?;
        let keys = client.with_replicas_interruptible(|set| set.suspect_snapshots(mirror, store))?;
        Some((&**mirror, mirror.exclude_on_error(keys)))
    });
    search.filter(|(_, keys)| !keys.is_empty()).collect()
}

/// The key of the newest epoch record among `keys`. Those with a hyphen are the lists of a record.
pub fn newest_epoch<'a>(keys: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    keys.into_iter().filter(|key| !key.contains('-')).max()
}

impl Replica {
    pub(crate) fn exclude_on_error<T: Default>(&self, result: Result<T, StoreError>) -> T {
        result.inspect_err(|error| self.exclude(chain(error))).unwrap_or_default()
    }

    fn keys_of(&self, listing: Vec<ObjectMeta>) -> Keys {
        listing.into_iter().map(|meta| meta.key).filter(|key| !self.queue.has_pending_delete(key)).collect()
    }
}

impl ReplicaSet {
    /// The snapshots that only `mirror` has in its `store`, if it is outdated.
    pub(super) async fn suspect_snapshots(
        &self,
        mirror: &Replica,
        store: Arc<dyn Store>,
    ) -> Result<Keys, StoreError> {
        let is_gone = |one: &Arc<Replica>| !one.is_awaited.load(Ordering::SeqCst) && one.store().is_none();
        if self.required_members().all(is_gone) {
            return Ok(Keys::new());
        }
        let list = |kind: ObjectKind| {
            let store = Arc::clone(&store);
            async move { mirror.list_in(store, kind.prefix()).await.map(|listing| mirror.keys_of(listing)) }
        };
        // A backup without a quorum leaves a record of its failure beside its snapshot. This listing is usually empty.
        if let Ok(sessions) = list(ObjectKind::Session).await
            && (sessions.is_empty()
                || self.list_required(ObjectKind::Session).await.is_none_or(|keys| sessions.is_subset(&keys)))
        {
            return Ok(Keys::new());
        }
        let newest = |keys: Keys| newest_epoch(keys.iter().map(ObjectKey::as_str)).map(str::to_owned);
        let current = self.list_required(ObjectKind::Epoch).await.and_then(newest);
        if current.is_none() || newest(list(ObjectKind::Epoch).await?) >= current {
            return Ok(Keys::new());
        }
        let Some(snapshots) = self.list_required(ObjectKind::Snapshot).await else { return Ok(Keys::new()) };
        Ok(&list(ObjectKind::Snapshot).await? - &snapshots)
    }

    /// What the required replicas hold together. If none can be listed, they are excluded, and so reach no mirror.
    async fn list_required(&self, kind: ObjectKind) -> Option<Keys> {
        self.await_replicas(1).await;
        let selected =
            Vec::from_iter(self.members.iter().map(|one| one.is_required() && one.store().is_some()));
        let responses = self.list_selected(kind.prefix(), &selected, self.read_quorum()).await;
        let (mut keys, mut failures) = (None::<Keys>, Vec::new());
        for (member, response) in self.members.iter().zip(responses) {
            match response {
                Some(Ok(listing)) => keys.get_or_insert_default().extend(member.keys_of(listing)),
                Some(Err(error)) => failures.push((member, error)),
                None => {}
            }
        }
        if keys.is_none() {
            failures.iter().for_each(|(member, error)| member.exclude(chain(error)));
        }
        keys
    }
}
