//! Lists the union of all replicas, so that a lagging mirror hides nothing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::base::time::Timestamp;
use crate::store::ObjectMeta;
use crate::store::error::StoreError;
use crate::store::key::{ObjectKey, check_prefix};
use crate::store::kind::ObjectKind;
use crate::store::replicas::ReplicaSet;
use crate::store::replicas::gather::gather;
use crate::store::replicas::replica::{ListResult, Replica};

/// The shortest wait for replicas that the result does not depend on.
const GRACE_MIN: Duration = Duration::from_secs(1);

/// The replicas that list one object.
#[derive(Default)]
pub(super) struct Holders {
    /// The index of each, and the size of its copy.
    pub sizes: Vec<(usize, u64)>,
    pub required_count: usize,
    modified: Option<Timestamp>,
}

impl Holders {
    /// The most common size. The larger wins a tie, because damage usually truncates.
    pub(super) fn size(&self) -> u64 {
        most_common(self.sizes.iter().map(|(_, size)| *size)).unwrap_or(0)
    }

    pub(super) fn size_on(&self, index: usize) -> Option<u64> {
        self.sizes.iter().find(|(holder, _)| *holder == index).map(|(_, size)| *size)
    }
}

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
        let unsynced = self
            .holders_by_key(&responses)
            .into_iter()
            .filter(|(_, holders)| holders.required_count < response_count);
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
        let request = |(member, is_selected): (&Arc<Replica>, &bool)| {
            let (member, prefix) = (Arc::clone(member), prefix.to_owned());
            is_selected.then_some(async move { member.list(&prefix).await })
        };
        let requests = self.members.iter().zip(selected).map(request).collect();
        gather(requests, grace, |all| self.count_responses(all) >= min_responses).await
    }

    /// How many required replicas have succeeded.
    pub(super) fn count_responses<T>(&self, responses: &[Option<Result<T, StoreError>>]) -> usize {
        let pairs = self.members.iter().zip(responses);
        pairs.filter(|(member, response)| member.is_required() && matches!(response, Some(Ok(_)))).count()
    }

    /// The objects that at least `min_holders` required replicas have.
    fn merge_listings(&self, responses: Vec<Option<ListResult>>, min_holders: usize) -> Vec<ObjectMeta> {
        let kept =
            self.holders_by_key(&responses).into_iter().filter(|(_, one)| one.required_count >= min_holders);
        kept.map(|(key, holders)| ObjectMeta { key, size: holders.size(), modified: holders.modified })
            .collect()
    }

    pub(super) fn holders_by_key(&self, responses: &[Option<ListResult>]) -> BTreeMap<ObjectKey, Holders> {
        let mut union: BTreeMap<ObjectKey, Holders> = BTreeMap::new();
        for (index, (member, response)) in self.members.iter().zip(responses).enumerate() {
            let Some(Ok(listed)) = response else { continue };
            for meta in listed.iter().filter(|meta| !member.queue.has_pending_delete(&meta.key)) {
                let holders = union.entry(meta.key.clone()).or_default();
                holders.sizes.push((index, meta.size));
                holders.required_count += usize::from(member.is_required());
                holders.modified = holders.modified.into_iter().chain(meta.modified).min();
            }
        }
        union
    }
}

/// The most frequent value; in a tie, the largest.
pub(super) fn most_common<T: Ord + Copy>(values: impl Iterator<Item = T>) -> Option<T> {
    let mut counts: BTreeMap<T, usize> = BTreeMap::new();
    values.for_each(|value| *counts.entry(value).or_default() += 1);
    counts.into_iter().max_by_key(|(value, count)| (*count, *value)).map(|(value, _)| value)
}
