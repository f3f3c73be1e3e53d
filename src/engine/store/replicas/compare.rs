//! Compares the replicas: quickly by listings and sizes, or deeply by the hashes of all copies.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use serde::Serialize;

use crate::base::error_kind::chain;
use crate::base::limits;
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::store::ObjectMeta;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::ReplicaSet;
use crate::store::replicas::list::{Holders, most_common};
use crate::store::replicas::replica::{ListResult, Replica};

/// A replica holds a repository only if it has this object.
const CONFIG_KEY: &str = ObjectKind::Config.prefix();

/// How much a comparison reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompareDepth {
    Listings,
    /// All copies of everything but packs, which are nearly all of a repository's size.
    Metadata,
    Contents,
}

impl CompareDepth {
    pub fn deep_if(is_deep: bool) -> Self {
        if is_deep { CompareDepth::Contents } else { CompareDepth::Listings }
    }
}

/// One replica compared with the union of all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ReplicaDiff {
    pub name: String,
    pub is_reachable: bool,
    pub error: Option<String>,
    pub objects: u64,
    pub bytes: u64,
    pub missing: Vec<String>,
    /// Objects that are on too few replicas: deleted on the others, lost there, or never acknowledged.
    pub extra: Vec<String>,
    /// Objects that the others have deleted, or that nothing needs.
    pub garbage: Vec<String>,
    /// Objects that cannot be classified while other replicas are unreachable.
    pub unjudged: Vec<String>,
    /// Objects that differ from most copies in size or, in a deep comparison, in contents.
    pub different: Vec<String>,
    pub unreadable: Vec<String>,
    /// Objects in cold storage, whose contents were therefore not compared.
    pub cold: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ReplicaComparison {
    pub objects: u64,
    pub bytes: u64,
    pub is_deep: bool,
    pub replicas: Vec<ReplicaDiff>,
    /// Extra objects on which nothing depends.
    #[serde(skip)]
    pub optional: BTreeSet<String>,
}

impl ReplicaComparison {
    /// The objects that are on too few replicas.
    pub fn extra_keys(&self) -> BTreeSet<String> {
        self.replicas.iter().flat_map(|one| &one.extra).cloned().collect()
    }

    /// Reclassifies the extra objects that are known to be `needed`, `garbage` or `optional`.
    pub fn classify_extra(
        &mut self,
        needed: &BTreeSet<String>,
        garbage: &BTreeSet<String>,
        optional: &BTreeSet<String>,
    ) {
        self.optional.clone_from(optional);
        for replica in self.replicas.iter_mut().filter(|one| one.is_reachable) {
            let extra: BTreeSet<String> = replica.extra.drain(..).collect();
            replica.missing.extend(needed - &extra);
            replica.garbage.extend(garbage & &extra);
            replica.extra.extend(&(&extra - needed) - garbage);
        }
    }

    /// The extra objects that may have been either deleted or lost on the other replicas.
    pub fn unclassified_keys(&self) -> BTreeSet<String> {
        &self.extra_keys() - &self.optional
    }

    /// Whether every replica has the whole repository. Leftovers of deletions do no harm.
    pub fn is_in_sync(&self) -> bool {
        let is_synced = |replica: &ReplicaDiff| {
            replica.is_reachable && replica.missing.is_empty() && !replica.is_damaged()
        };
        self.replicas.iter().all(is_synced)
    }
}

impl ReplicaDiff {
    pub fn is_damaged(&self) -> bool {
        !self.different.is_empty() || !self.unreadable.is_empty()
    }
}

/// The objects of all replicas, according to their listings.
pub(super) struct ReplicaListings {
    /// Each replica's listing, in the configured order.
    pub listings: Vec<ListResult>,
    pub holders: BTreeMap<ObjectKey, Holders>,
    /// Required replicas that hold no repository yet.
    empty_count: usize,
    /// Required replicas that could not be listed, and may hold anything.
    pub unreachable_count: usize,
}

/// Whether an object that some replicas have belongs to the repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Liveness {
    /// The object belongs to the repository.
    Live,
    /// Too few replicas have the object.
    Extra,
    /// The answer depends on replicas that are unreachable.
    Unknown,
}

impl ReplicaListings {
    /// Classifies an object by the replicas that hold it.
    pub(super) fn classify(&self, set: &ReplicaSet, holders: &Holders) -> Liveness {
        if set.is_live(holders.required_count, self.empty_count) {
            Liveness::Live
        } else if set.is_live(holders.required_count + self.unreachable_count, self.empty_count) {
            Liveness::Unknown
        } else {
            Liveness::Extra
        }
    }
}

impl ReplicaSet {
    pub(super) async fn collect_listings(&self, prefix: &str) -> ReplicaListings {
        self.collect_listings_from(prefix, &vec![true; self.members.len()]).await
    }

    /// Like [`Self::collect_listings`], but lists only the selected replicas.
    pub(super) async fn collect_listings_from(&self, prefix: &str, selected: &[bool]) -> ReplicaListings {
        // All the objects of a distant store may take minutes to list.
        let timeouts = self.options.timeouts;
        let grace = if prefix.is_empty() { timeouts.list_timeout } else { timeouts.mirror_listing() };
        let patience = (self.required_members().count(), grace);
        let responses = self.list_selected(prefix, selected, patience).await;
        let holders = self.holders_by_key(&responses);
        let unreachable_count = self.required_members().count() - self.count_responses(&responses);
        let or_excluded = |(answer, member): (Option<ListResult>, &Arc<Replica>)| {
            answer.unwrap_or_else(|| Err(member.excluded_error()))
        };
        let listings: Vec<ListResult> = responses.into_iter().zip(&self.members).map(or_excluded).collect();
        let is_empty = |objects: &Vec<ObjectMeta>| {
            prefix.is_empty() && objects.iter().all(|meta| meta.key.as_str() != CONFIG_KEY)
        };
        let required = self.members.iter().zip(&listings).filter(|(member, _)| member.is_required());
        let empty_count = required.filter(|(_, listing)| listing.as_ref().is_ok_and(is_empty)).count();
        ReplicaListings { listings, holders, empty_count, unreachable_count }
    }

    /// The snapshots that are held by fewer required replicas than the write quorum.
    pub(crate) async fn list_under_replicated(&self) -> Vec<ObjectKey> {
        let mut holders = self.collect_listings(ObjectKind::Snapshot.prefix()).await.holders;
        holders.retain(|_, holders| holders.required_count < self.write_quorum());
        holders.into_keys().collect()
    }

    /// Records how many of them were not deleted on purpose.
    pub(crate) fn record_under_replicated(&self, count: usize) {
        self.under_replicated_snapshots.store(count as u64, Ordering::Relaxed);
    }

    /// Compares listings and sizes, and the BLAKE3 hashes of the copies that `depth` includes.
    pub(crate) async fn compare(
        &self,
        depth: CompareDepth,
        monitor: &dyn Monitor,
        interrupt: &Interrupt,
    ) -> ReplicaComparison {
        let inventory = self.collect_listings("").await;
        let mut comparison =
            ReplicaComparison { is_deep: depth == CompareDepth::Contents, ..ReplicaComparison::default() };
        for (member, listing) in self.members.iter().zip(&inventory.listings) {
            let mut diff = ReplicaDiff { name: member.spec.name.clone(), ..ReplicaDiff::default() };
            match listing {
                Ok(listed) => {
                    diff.is_reachable = true;
                    diff.objects = listed.len() as u64;
                    diff.bytes = listed.iter().map(|meta| meta.size).fold(0, u64::saturating_add);
                }
                Err(error) => diff.error = Some(member.last_error().unwrap_or_else(|| chain(error))),
            }
            comparison.replicas.push(diff);
        }
        let mut to_read = Vec::new();
        for (key, holders) in &inventory.holders {
            let (liveness, size) = (inventory.classify(self, holders), holders.size());
            for (index, diff) in
                comparison.replicas.iter_mut().enumerate().filter(|(_, one)| one.is_reachable)
            {
                match (liveness, holders.size_on(index)) {
                    (Liveness::Extra, Some(_)) => diff.extra.push(key.to_string()),
                    (Liveness::Unknown, Some(_)) => diff.unjudged.push(key.to_string()),
                    (Liveness::Live, None) => diff.missing.push(key.to_string()),
                    (Liveness::Live, Some(own)) if own != size => diff.different.push(key.to_string()),
                    _ => {}
                }
            }
            if liveness != Liveness::Extra {
                comparison.objects += 1;
                comparison.bytes = comparison.bytes.saturating_add(size);
            }
            let is_read = comparison.is_deep || !key.kind().properties().is_bulk;
            to_read.extend((is_read && liveness == Liveness::Live).then_some((key, holders)));
        }
        if depth != CompareDepth::Listings {
            self.compare_contents(&to_read, &mut comparison, monitor, interrupt).await;
        }
        comparison
    }

    async fn compare_contents(
        &self,
        live: &[(&ObjectKey, &Holders)],
        comparison: &mut ReplicaComparison,
        monitor: &dyn Monitor,
        interrupt: &Interrupt,
    ) {
        let bytes = live.iter().map(|(_, holders)| holders.size()).fold(0, u64::saturating_add);
        monitor.event(MonitorEvent::Total { files: live.len() as u64, bytes });
        for (key, holders) in live {
            if interrupt.is_set() {
                return;
            }
            let mut hashes = Vec::new();
            for (index, _) in &holders.sizes {
                match self.read_copy(*index, key, limits::PACK_MAX_BYTES).await {
                    Ok(body) => hashes.push((*index, *blake3::hash(&body).as_bytes())),
                    Err(StoreError::Cold { .. }) => comparison.replicas[*index].cold += 1,
                    Err(error)
                        if error.affects_one_object() && !matches!(error, StoreError::Denied { .. }) =>
                    {
                        comparison.replicas[*index].unreadable.push(key.to_string());
                    }
                    // A copy that cannot be reached is not known to be wrong.
                    Err(error) => {
                        comparison.replicas[*index].is_reachable = false;
                        comparison.replicas[*index].error = Some(chain(&error));
                    }
                }
            }
            let common_hash = most_common(hashes.iter().map(|(_, hash)| *hash));
            let is_tie = hashes.len() == 2 && hashes[0].1 != hashes[1].1;
            for (index, hash) in &hashes {
                // If two copies differ, nothing here says which is right, so both are reported.
                if is_tie || Some(*hash) != common_hash {
                    comparison.replicas[*index].different.push(key.to_string());
                }
            }
            monitor.event(MonitorEvent::Advance { files: 1, bytes: holders.size() });
        }
        for diff in &mut comparison.replicas {
            diff.different.sort();
            diff.different.dedup();
        }
    }
}
