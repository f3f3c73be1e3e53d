//! Compares the replicas: quickly by listings and sizes, or deeply by the hashes of all copies.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use serde::Serialize;

use crate::base::error_kind::chain;
use crate::base::limits;
use crate::base::monitor::{Event, Interrupt, Monitor};
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::replicas::Set;
use crate::store::replicas::member::{Listing, Member};

/// A replica holds a repository only if it has this object.
const CONFIG: &str = ObjectKind::Config.prefix();

/// How much a comparison reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    Listings,
    /// All copies of everything but packs, which are nearly all of a repository's size.
    Metadata,
    Contents,
}

impl Depth {
    pub fn deep_if(is_deep: bool) -> Self {
        if is_deep { Depth::Contents } else { Depth::Listings }
    }
}

/// One replica compared with the union of all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Compared {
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
pub struct Comparison {
    pub objects: u64,
    pub bytes: u64,
    pub is_deep: bool,
    pub replicas: Vec<Compared>,
    /// Extra objects on which nothing depends.
    #[serde(skip)]
    pub optional: BTreeSet<String>,
}

impl Comparison {
    /// The objects that are on too few replicas.
    pub fn extra(&self) -> BTreeSet<String> {
        self.replicas.iter().flat_map(|one| &one.extra).cloned().collect()
    }

    /// Reclassifies the extra objects that are known to be `needed`, `garbage` or `optional`.
    pub fn settle(
        &mut self,
        needed: &BTreeSet<String>,
        garbage: &BTreeSet<String>,
        optional: &BTreeSet<String>,
    ) {
        self.optional.clone_from(optional);
        for one in self.replicas.iter_mut().filter(|one| one.is_reachable) {
            let extra: BTreeSet<String> = one.extra.drain(..).collect();
            one.missing.extend(needed - &extra);
            one.garbage.extend(garbage & &extra);
            one.extra.extend(&(&extra - needed) - garbage);
        }
    }

    /// The extra objects that may have been either deleted or lost on the other replicas.
    pub fn unsettled(&self) -> BTreeSet<String> {
        &self.extra() - &self.optional
    }

    pub fn is_settled(&self) -> bool {
        self.unsettled().is_empty()
    }

    /// Whether every replica has the whole repository. Leftovers of deletions do no harm.
    pub fn is_same(&self) -> bool {
        let same = |one: &Compared| one.is_reachable && one.missing.is_empty() && !one.is_damaged();
        self.replicas.iter().all(same)
    }
}

impl Compared {
    pub fn is_damaged(&self) -> bool {
        !self.different.is_empty() || !self.unreadable.is_empty()
    }
}

/// The objects of all replicas, according to their listings.
pub(super) struct Census {
    /// Each replica's listing, in the configured order.
    pub listings: Vec<Listing>,
    /// The replicas that have each object, and its size there.
    pub holders: BTreeMap<Key, Vec<(usize, u64)>>,
    /// Required replicas that hold no repository yet.
    empty: usize,
    /// Required replicas that could not be listed, and may hold anything.
    away: usize,
}

/// Whether an object that some replicas have belongs to the repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// The object belongs to the repository.
    Live,
    /// Too few replicas have the object.
    Extra,
    /// The answer depends on replicas that are unreachable.
    Unjudged,
}

impl Census {
    /// Classifies an object by the replicas that hold it.
    pub fn judge(&self, set: &Set, holders: &[(usize, u64)]) -> Standing {
        let required = holders.iter().filter(|(at, _)| set.members[*at].is_required()).count();
        if set.is_live(required, self.empty) {
            Standing::Live
        } else if set.is_live(required + self.away, self.empty) {
            Standing::Unjudged
        } else {
            Standing::Extra
        }
    }
}

impl Set {
    pub(super) async fn census(&self, prefix: &str) -> Census {
        self.census_of(prefix, &vec![true; self.members.len()]).await
    }

    /// Like [`Self::census`], but lists only the selected replicas.
    pub(super) async fn census_of(&self, prefix: &str, go: &[bool]) -> Census {
        let answers = self.list_all(prefix, go, usize::MAX).await;
        let told = |(answer, member): (Option<Listing>, &Arc<Member>)| {
            answer.unwrap_or_else(|| Err(member.left_out()))
        };
        let listings: Vec<Listing> = answers.into_iter().zip(&self.members).map(told).collect();
        let mut holders: BTreeMap<Key, Vec<(usize, u64)>> = BTreeMap::new();
        let (mut empty, mut away) = (0, 0);
        for ((at, member), listing) in self.members.iter().enumerate().zip(&listings) {
            let Ok(listed) = listing else {
                away += usize::from(member.is_required());
                continue;
            };
            let has_config = listed.iter().any(|meta| meta.key.as_str() == CONFIG);
            empty += usize::from(prefix.is_empty() && member.is_required() && !has_config);
            for meta in listed.iter().filter(|meta| !member.queue.hides(&meta.key)) {
                holders.entry(meta.key.clone()).or_default().push((at, meta.size));
            }
        }
        Census { listings, holders, empty, away }
    }

    /// Counts snapshots held by fewer required replicas than the write quorum.
    pub async fn count_thin_snapshots(&self) {
        let census = self.census(ObjectKind::Snapshot.prefix()).await;
        let is_thin = |holders: &&Vec<(usize, u64)>| {
            holders.iter().filter(|(at, _)| self.members[*at].is_required()).count() < self.quorum()
        };
        let count = census.holders.values().filter(is_thin).count() as u64;
        self.thin_snapshots.store(count, Ordering::Relaxed);
    }

    /// Compares listings and sizes, and the BLAKE3 hashes of the copies that `depth` includes.
    pub async fn compare(&self, depth: Depth, monitor: &dyn Monitor, interrupt: &Interrupt) -> Comparison {
        let census = self.census("").await;
        let mut compared = Comparison { is_deep: depth == Depth::Contents, ..Comparison::default() };
        for (member, listing) in self.members.iter().zip(&census.listings) {
            let mut one = Compared { name: member.spec.name.clone(), ..Compared::default() };
            match listing {
                Ok(listed) => {
                    one.is_reachable = true;
                    one.objects = listed.len() as u64;
                    one.bytes = listed.iter().map(|meta| meta.size).fold(0, u64::saturating_add);
                }
                Err(error) => one.error = Some(member.trouble().unwrap_or_else(|| chain(error))),
            }
            compared.replicas.push(one);
        }
        let mut live: BTreeMap<&Key, &Vec<(usize, u64)>> = BTreeMap::new();
        for (key, holders) in &census.holders {
            let standing = census.judge(self, holders);
            if standing == Standing::Extra {
                holders.iter().for_each(|(at, _)| compared.replicas[*at].extra.push(key.to_string()));
                continue;
            }
            let usual = most_common(holders.iter().map(|(_, size)| *size));
            compared.objects += 1;
            compared.bytes = compared.bytes.saturating_add(usual.unwrap_or(0));
            if standing == Standing::Unjudged {
                holders.iter().for_each(|(at, _)| compared.replicas[*at].unjudged.push(key.to_string()));
                continue;
            }
            live.insert(key, holders);
            for (at, one) in compared.replicas.iter_mut().enumerate().filter(|(_, one)| one.is_reachable) {
                match holders.iter().find(|(holder, _)| *holder == at) {
                    None => one.missing.push(key.to_string()),
                    Some((_, size)) if Some(*size) != usual => one.different.push(key.to_string()),
                    Some(_) => {}
                }
            }
        }
        if depth == Depth::Metadata {
            live.retain(|key, _| !key.kind().traits().is_bulk);
        }
        if depth != Depth::Listings {
            self.compare_contents(&live, &mut compared, monitor, interrupt).await;
        }
        compared
    }

    async fn compare_contents(
        &self,
        live: &BTreeMap<&Key, &Vec<(usize, u64)>>,
        compared: &mut Comparison,
        monitor: &dyn Monitor,
        interrupt: &Interrupt,
    ) {
        let bytes = live.values().filter_map(|holders| Some(holders.first()?.1)).fold(0, u64::saturating_add);
        monitor.event(Event::Total { files: live.len() as u64, bytes });
        for (key, holders) in live {
            if interrupt.is_set() {
                return;
            }
            let mut hashes = Vec::new();
            for (at, _) in *holders {
                match self.copy(*at, key, limits::PACK_MAX_BYTES).await {
                    Ok(body) => hashes.push((*at, *blake3::hash(&body).as_bytes())),
                    Err(StoreError::Cold { .. }) => compared.replicas[*at].cold += 1,
                    Err(error) if error.is_of_one_object() && !matches!(error, StoreError::Denied { .. }) => {
                        compared.replicas[*at].unreadable.push(key.to_string());
                    }
                    // A copy that cannot be reached is not known to be wrong.
                    Err(error) => {
                        compared.replicas[*at].is_reachable = false;
                        compared.replicas[*at].error = Some(chain(&error));
                    }
                }
            }
            let usual = most_common(hashes.iter().map(|(_, hash)| *hash));
            let is_tie = hashes.len() == 2 && hashes[0].1 != hashes[1].1;
            for (at, hash) in &hashes {
                // If two copies differ, nothing here says which is right, so both are reported.
                if is_tie || Some(*hash) != usual {
                    compared.replicas[*at].different.push(key.to_string());
                }
            }
            monitor.event(Event::Advance { files: 1, bytes: holders.first().map_or(0, |(_, size)| *size) });
        }
        for one in &mut compared.replicas {
            let once: BTreeSet<String> = std::mem::take(&mut one.different).into_iter().collect();
            one.different = once.into_iter().collect();
        }
    }
}

/// The most frequent value; in a tie, the largest.
pub(super) fn most_common<T: Ord + Copy>(values: impl Iterator<Item = T>) -> Option<T> {
    let mut counts: BTreeMap<T, usize> = BTreeMap::new();
    values.for_each(|value| *counts.entry(value).or_default() += 1);
    counts.into_iter().max_by_key(|(value, count)| (*count, *value)).map(|(value, _)| value)
}
