//! Lists the union of all replicas, so that a lagging mirror hides nothing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::task::JoinSet;

use crate::store::ObjectMeta;
use crate::store::error::StoreError;
use crate::store::key::{ObjectKey, check_prefix};
use crate::store::kind::ObjectKind;
use crate::store::replicas::ReplicaSet;
use crate::store::replicas::compare::most_common;
use crate::store::replicas::gather::gather;
use crate::store::replicas::replica::{ListResult, Replica};

/// The shortest wait for replicas that the result does not depend on.
const GRACE_MIN: Duration = Duration::from_secs(1);

impl ReplicaSet {
    /// From now on, a listing fails unless every required replica with this history responds. A quorum only sees every
    /// acknowledged object as long as no replica has been replaced or rolled back. A mirror that does not list its
    /// snapshots is excluded.
    pub(crate) fn require_all(&self) {
        self.requires_all.store(true, Ordering::Relaxed);
    }

    /// Every object on any replica, ignoring copies that are queued for deletion.
    pub(super) async fn list_union(&self, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError> {
        // A read quorum of listings covers every acknowledged object, though slower replicas may have more.
        let responses = self.list_with_quorum(prefix, self.read_quorum()).await?;
        if self.count_responses(&responses) < self.read_quorum() {
            self.mark_incomplete();
        }
        Ok(self.merge_listings(responses, 0))
    }

    /// Every object held by a write quorum of the required replicas. A backup that has no quorum may rely on any object.
    pub(crate) async fn list_stored(&self, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError> {
        if self.is_below_quorum() {
            return self.list_union(prefix).await;
        }
        Ok(self
            .merge_listings(self.list_with_quorum(prefix, self.write_quorum()).await?, self.write_quorum()))
    }

    /// The keys that some replica holds, and that a required one is seen to lack.
    pub(crate) async fn list_unsynced(&self, prefix: &str) -> Result<Vec<ObjectKey>, StoreError> {
        let responses = self.list_with_quorum(prefix, self.write_quorum()).await?;
        let response_count = self.count_responses(&responses);
        let unsynced =
            self.copies_by_key(responses).into_iter().filter(|(_, (required, _))| *required < response_count);
        Ok(unsynced.map(|(key, _)| key).collect())
    }

    /// The keys that any replica holds, even if they are queued for deletion; `None` unless all respond.
    pub(crate) async fn list_everywhere(&self, prefix: &str) -> Option<Vec<ObjectKey>> {
        let patience = (self.required_members().count(), self.options.timeouts.read_timeout);
        let responses = self.list_selected(prefix, &vec![true; self.members.len()], patience).await;
        let listings: Vec<_> = responses.into_iter().map(|answer| answer?.ok()).collect::<Option<_>>()?;
        Some(listings.into_iter().flatten().map(|meta| meta.key).collect())
    }

    /// The listings of the replicas that respond. If all fail, returns the first error.
    async fn list_with_quorum(
        &self,
        prefix: &str,
        min_responses: usize,
    ) -> Result<Vec<Option<ListResult>>, StoreError> {
        check_prefix(prefix)?;
        let requires_all = self.requires_all.load(Ordering::Relaxed);
        let mandatory_count =
            self.required_members().filter(|one| requires_all && one.diverged().is_none()).count();
        // The listing may become a ledger, which voids the snapshots that it has missed wherever it arrives.
        let is_for_ledger = requires_all && prefix == ObjectKind::Snapshot.prefix();
        if is_for_ledger {
            self.await_all_replicas().await;
        }
        let min_responses = min_responses.max(mandatory_count);
        self.await_replicas(mandatory_count).await;
        // Replicas with an open breaker are asked only if the others are too few. A replica that returned
        // damaged data is always asked, because it may hold an object's only copy.
        let mut selected: Vec<bool> = self.members.iter().map(|member| member.is_participating()).collect();
        let required =
            self.members.iter().zip(&selected).filter(|(one, is_asked)| one.is_required() && **is_asked);
        if required.count() < min_responses {
            selected.fill(true);
        }
        let grace = if is_for_ledger { self.options.timeouts.mirror_listing() } else { GRACE_MIN };
        let mut responses = self.list_selected(prefix, &selected, (min_responses, grace)).await;
        let silent =
            self.members.iter().zip(&responses).filter(|(_, response)| !matches!(response, Some(Ok(_))));
        let (required, mirrors): (Vec<_>, Vec<_>) =
            silent.map(|(one, _)| one).partition(|one| one.is_required());
        for mirror in mirrors.into_iter().filter(|_| is_for_ledger) {
            mirror.exclude(
                mirror.last_error().unwrap_or_else(|| "it did not list its snapshots in time".into()),
            );
        }
        if responses.iter().flatten().all(Result::is_err) {
            let failure = responses.iter_mut().find_map(|answer| answer.take()?.err());
            return Err(failure.unwrap_or_else(|| self.members[0].excluded_error()));
        }
        if self.count_responses(&responses) < mandatory_count {
            let names = Vec::from_iter(required.iter().map(|one| one.spec.name.as_str()));
            return Err(self.quorum_error(prefix, "list", format!("no response from {}", names.join(", "))));
        }
        Ok(responses)
    }

    /// Lists the selected replicas. Once `min_responses` required replicas respond, the rest get at least `grace`.
    pub(super) async fn list_selected(
        &self,
        prefix: &str,
        selected: &[bool],
        (min_responses, grace): (usize, Duration),
    ) -> Vec<Option<ListResult>> {
        let mut listings = JoinSet::new();
        for (index, member) in self.members.iter().enumerate().filter(|(at, _)| selected[*at]) {
            let (member, prefix) = (Arc::clone(member), prefix.to_owned());
            listings.spawn(async move { (index, member.list(&prefix).await) });
        }
        let mut responses: Vec<Option<ListResult>> = self.members.iter().map(|_| None).collect();
        gather(listings, grace, |at, answer| {
            responses[at] = Some(answer);
            self.count_responses(&responses) >= min_responses
        })
        .await;
        responses
    }

    fn count_responses(&self, responses: &[Option<ListResult>]) -> usize {
        let has_responded = |(member, response): &(&Arc<Replica>, &Option<ListResult>)| {
            member.is_required() && matches!(response, Some(Ok(_)))
        };
        self.members.iter().zip(responses).filter(has_responded).count()
    }

    /// The objects that at least `min_holders` required replicas have.
    fn merge_listings(&self, responses: Vec<Option<ListResult>>, min_holders: usize) -> Vec<ObjectMeta> {
        let kept =
            self.copies_by_key(responses).into_values().filter(|(required, _)| *required >= min_holders);
        kept.filter_map(|(_, metas)| merge_metadata(metas)).collect()
    }

    /// For each key, the number of required replicas that have it, and what every replica says of it.
    fn copies_by_key(
        &self,
        responses: Vec<Option<ListResult>>,
    ) -> BTreeMap<ObjectKey, (usize, Vec<ObjectMeta>)> {
        let mut union: BTreeMap<ObjectKey, (usize, Vec<ObjectMeta>)> = BTreeMap::new();
        for (member, response) in self.members.iter().zip(responses) {
            let listed = response.and_then(Result::ok).unwrap_or_default();
            for meta in listed.into_iter().filter(|meta| !member.queue.has_pending_delete(&meta.key)) {
                let (required_holders, metas) = union.entry(meta.key.clone()).or_default();
                *required_holders += usize::from(member.is_required());
                metas.push(meta);
            }
        }
        union
    }
}

/// Merges metadata using the most common size. The larger wins a tie, because damage usually truncates.
fn merge_metadata(metas: Vec<ObjectMeta>) -> Option<ObjectMeta> {
    let size = most_common(metas.iter().map(|meta| meta.size))?;
    let modified = metas.iter().filter_map(|meta| meta.modified).min();
    let key = metas.into_iter().next()?.key;
    Some(ObjectMeta { key, size, modified })
}
