//! Decides, for every kind of object, whether one that listings do not show is still needed.
//!
//! Too few replicas may have an object, or a bucket may hide it behind a marker. Listings cannot tell whether it was
//! lost or deleted on purpose, so the decision is based on the retained snapshots and their trees.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{PackName, SegmentName, SnapshotId};
use crate::base::monitor::{Interrupt, NullMonitor};
use crate::base::time::Clock as _;
use crate::index::segment::{segment_key, segment_name};
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::mark::{MarkOptions, mark};
use crate::pack::reader::{pack_key, pack_name};
use crate::repo::config::Config;
use crate::repo::hosts::info::HostNotes;
use crate::repo::keys::slots::removal;
use crate::repo::keys::{rotate, slots};
use crate::repo::objects::spare;
use crate::repo::open::Repository;
use crate::repo::read::verified;
use crate::repo::snapshot::Snapshot;
use crate::repo::status::compute;
use crate::repo::status::permit::PrunePermit;
use crate::repo::status::retained::{ObjectNeed, RetainedSet};
use crate::repo::validity::decisions::{self, Decision, DecisionKind};
use crate::repo::validity::epoch::{self, Epoch};
use crate::repo::validity::epoch_store;
use crate::repo::validity::standing::StoreHistory;
use crate::repo::wal;
use crate::store::client::Client;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::sidecar;
use crate::sys::clock::SystemClock;

/// Whether each of a set of objects is needed.
#[derive(Clone, Debug, Default)]
pub struct ObjectNeeds {
    by_key: BTreeMap<String, ObjectNeed>,
    /// Required to delete the garbage; `None` while a snapshot is lost or unreadable.
    pub permit: Option<PrunePermit>,
}

impl ObjectNeeds {
    /// Classifies by object name alone, which needs no repository key.
    pub fn without_key(keys: &BTreeSet<String>) -> Self {
        Self { by_key: keys.iter().map(|key| (key.clone(), classify_by_name(key))).collect(), permit: None }
    }

    pub(crate) fn need_of(&self, key: &str) -> ObjectNeed {
        self.by_key.get(key).copied().unwrap_or(ObjectNeed::Unknown)
    }

    /// The keys with this verdict.
    pub fn keys_with(&self, wanted: ObjectNeed) -> BTreeSet<String> {
        self.by_key.iter().filter(|(_, need)| **need == wanted).map(|(key, _)| key.clone()).collect()
    }
}

/// Classifies an object by its name alone.
fn classify_by_name(key: &str) -> ObjectNeed {
    match ObjectKind::of(key) {
        ObjectKind::Evidence if verified::is_list(key) => ObjectNeed::Optional,
        // Lifeboat deletes none of these.
        ObjectKind::Config
        | ObjectKind::Generation
        | ObjectKind::Evidence
        | ObjectKind::Runbook
        | ObjectKind::Barrier => ObjectNeed::Needed,
        ObjectKind::Session | ObjectKind::Probe | ObjectKind::EarlyClaim => ObjectNeed::Garbage,
        ObjectKind::Aside | ObjectKind::Parity | ObjectKind::Lookup | ObjectKind::Foreign => {
            ObjectNeed::Optional
        }
        ObjectKind::Slot
        | ObjectKind::Pack
        | ObjectKind::Segment
        | ObjectKind::Snapshot
        | ObjectKind::Epoch
        | ObjectKind::Decision
        | ObjectKind::HostNote
        | ObjectKind::Log => ObjectNeed::Unknown,
    }
}

/// False if no state of the repository can make the object `key` needed.
pub(crate) fn may_be_needed(key: &str) -> bool {
    matches!(classify_by_name(key), ObjectNeed::Needed | ObjectNeed::Unknown)
}

/// Whether the garbage `key` can be deleted without a collection.
pub fn is_directly_deletable(key: &str) -> bool {
    match ObjectKind::of(key) {
        ObjectKind::Snapshot | ObjectKind::Decision | ObjectKind::HostNote | ObjectKind::Log => true,
        // A command that is running may be storing or removing them right now.
        ObjectKind::Pack
        | ObjectKind::Segment
        | ObjectKind::Session
        | ObjectKind::Epoch
        | ObjectKind::Slot
        | ObjectKind::Probe
        | ObjectKind::Parity
        | ObjectKind::Lookup
        | ObjectKind::EarlyClaim => false,
        // These are never garbage.
        ObjectKind::Config
        | ObjectKind::Generation
        | ObjectKind::Evidence
        | ObjectKind::Runbook
        | ObjectKind::Aside
        | ObjectKind::Barrier
        | ObjectKind::Foreign => false,
    }
}

/// Classifies `keys` as far as a writer can: what a prune is known to have deleted is optional.
pub fn classify_as_writer(
    repository: &Repository,
    keys: &BTreeSet<String>,
) -> Result<ObjectNeeds, CollectError> {
    let (client, mut needs) =
        (repository.client(), classify_slots(repository.client(), repository.config(), keys)?);
    let snapshots =
        keys.iter().filter(|key| ObjectKind::of(key) == ObjectKind::Snapshot).flat_map(ObjectKey::new);
    let history = StoreHistory::read(client, &repository.config().public)?;
    if history.epoch.settled == 0 || !history.without_deleted(snapshots.collect(), client)?.is_empty() {
        return Ok(needs);
    }
    let index = repository.open_index()?;
    let hidden: HashSet<SegmentName> = keys.iter().filter_map(|key| segment_name(key)).collect();
    let described = index.described_in(&(&index.segments() - &hidden));
    for (key, need) in &mut needs.by_key {
        let is_pruned = match ObjectKind::of(key) {
            ObjectKind::Pack => pack_name(key).is_some_and(|name| !described.contains(&name)),
            ObjectKind::Epoch => classify_epoch(key, &history.epoch) == ObjectNeed::Garbage,
            kind => matches!(
                kind,
                ObjectKind::Snapshot | ObjectKind::Segment | ObjectKind::Decision | ObjectKind::HostNote
            ),
        };
        *need = if is_pruned { ObjectNeed::Optional } else { *need };
    }
    Ok(needs)
}

/// Classifies `keys` against the current state of the repository. Needs a maintainer's key.
pub fn classify_now(
    repository: &Repository,
    keys: &BTreeSet<String>,
    interrupt: &Interrupt,
) -> Result<ObjectNeeds, CollectError> {
    classify(
        repository,
        &RetainedSet::of(&compute::current(repository)?, SystemClock.now()),
        keys,
        None,
        interrupt,
    )
}

/// Like [`ObjectNeeds::without_key`], and also classifies the key slots among `keys`, which must be readable through
/// `client`.
pub(crate) fn classify_slots(
    client: &Client,
    config: &Config,
    keys: &BTreeSet<String>,
) -> Result<ObjectNeeds, CollectError> {
    let mut needs = ObjectNeeds::without_key(keys);
    let slot_keys: Vec<&str> =
        keys.iter().map(String::as_str).filter(|key| ObjectKind::of(key) == ObjectKind::Slot).collect();
    let verdicts = classify_slot_keys(client, config, keys, &slot_keys)?;
    needs.by_key.extend(slot_keys.into_iter().map(str::to_owned).zip(verdicts));
    Ok(needs)
}

/// Classifies `keys`, which must be readable through `repository`. If it is a view of all versions in a bucket,
/// `merged` has the segments that others have replaced. Reads every tree if there are packs or segments among the keys.
pub(crate) fn classify(
    repository: &Repository,
    retained: &RetainedSet,
    keys: &BTreeSet<String>,
    merged: Option<&HashSet<SegmentName>>,
    interrupt: &Interrupt,
) -> Result<ObjectNeeds, CollectError> {
    let mut needs = ObjectNeeds { permit: retained.prune_permit.clone(), ..ObjectNeeds::without_key(keys) };
    let mut kinds: BTreeMap<ObjectKind, Vec<&str>> = BTreeMap::new();
    keys.iter().for_each(|key| kinds.entry(ObjectKind::of(key)).or_default().push(key));
    let mut contents = None;
    for (kind, kind_keys) in kinds {
        let verdicts: Vec<ObjectNeed> = match kind {
            ObjectKind::Snapshot => kind_keys.iter().map(|key| retained.need_of_record(key)).collect(),
            ObjectKind::Pack | ObjectKind::Segment => {
                let contents = match &contents {
                    Some(contents) => contents,
                    None => contents
                        .insert(classify_packs_and_segments(repository, retained, keys, merged, interrupt)?),
                };
                kind_keys
                    .iter()
                    .map(|key| contents.get(*key).copied().unwrap_or(ObjectNeed::Optional))
                    .collect()
            }
            ObjectKind::Log => classify_wal(repository, retained, &kind_keys)?,
            ObjectKind::Epoch => {
                kind_keys.iter().map(|key| classify_epoch(key, &retained.visibility.epoch)).collect()
            }
            ObjectKind::Decision if merged.is_some() => classify_deleted_decisions(retained, &kind_keys),
            ObjectKind::Decision => classify_decisions(retained, &kind_keys),
            ObjectKind::HostNote => classify_host_notes(repository, retained, &kind_keys)?,
            ObjectKind::Slot => {
                classify_slot_keys(repository.client(), repository.config(), keys, &kind_keys)?
            }
            ObjectKind::Config
            | ObjectKind::Generation
            | ObjectKind::Session
            | ObjectKind::Evidence
            | ObjectKind::Runbook
            | ObjectKind::Probe
            | ObjectKind::Aside
            | ObjectKind::Parity
            | ObjectKind::Lookup
            | ObjectKind::Barrier
            | ObjectKind::EarlyClaim
            | ObjectKind::Foreign => continue,
        };
        needs.by_key.extend(kind_keys.into_iter().map(str::to_owned).zip(verdicts));
    }
    // An under-replicated sidecar is needed if its object is. One behind a delete marker can be regenerated.
    if merged.is_none() && keys.iter().any(|key| ObjectKind::of(key) == ObjectKind::Parity) {
        for meta in repository.client().list("")? {
            let need = needs.by_key.get(meta.key.as_str()).copied().unwrap_or(ObjectNeed::Needed);
            let sidecar_need =
                sidecar::key_of(&meta.key).and_then(|side| needs.by_key.get_mut(side.as_str()));
            sidecar_need.into_iter().filter(|_| need != ObjectNeed::Unknown).for_each(|own| *own = need);
        }
    }
    if epoch_store::is_undecided(repository.client(), &retained.visibility.epoch) {
        let garbage =
            needs.by_key.iter_mut().filter(|(key, need)| **need == ObjectNeed::Garbage && may_be_needed(key));
        garbage.for_each(|(_, need)| *need = ObjectNeed::Unknown);
    }
    Ok(needs)
}

fn needed_or_garbage(is_needed: bool) -> ObjectNeed {
    if is_needed { ObjectNeed::Needed } else { ObjectNeed::Garbage }
}

fn classify_wal(
    repository: &Repository,
    retained: &RetainedSet,
    keys: &[&str],
) -> Result<Vec<ObjectNeed>, CollectError> {
    let expired = retained.expired_logs(repository, repository.client().list(wal::PREFIX)?)?;
    let expired: HashSet<&str> = expired.iter().map(|meta| meta.key.as_str()).collect();
    let is_file = |key: &str| ObjectKey::new(key).is_ok_and(|key| wal::is_log_object(&key));
    let need = |key: &&str| {
        if is_file(key) { needed_or_garbage(!expired.contains(key)) } else { ObjectNeed::Optional }
    };
    Ok(keys.iter().map(need).collect())
}

fn classify_epoch(key: &str, newest: &Epoch) -> ObjectNeed {
    let key = spare::original_of(key).unwrap_or(key);
    let is_record = epoch::parse_record_key(key).is_some_and(|number| number <= newest.number);
    if epoch_store::is_obsolete(key, newest) {
        ObjectNeed::Garbage
    } else if is_record || newest.lists().any(|list| list.key() == key) {
        ObjectNeed::Needed
    } else {
        // A collector may be writing it.
        ObjectNeed::Optional
    }
}

fn classify_decisions(retained: &RetainedSet, keys: &[&str]) -> Vec<ObjectNeed> {
    let obsolete: HashSet<SnapshotId> = retained.obsolete_decisions().iter().map(|one| one.name).collect();
    let all = retained.visibility.decisions.all.iter();
    let by_key: HashMap<String, &Decision> = all.map(|one| (decisions::name_of(&one.name), one)).collect();
    let need = |key: &&str| match by_key.get(spare::original_of(key).unwrap_or(key)) {
        // An unreachable replica may have a protected snapshot, or a decision that an undo must still cancel.
        Some(one) if obsolete.contains(&one.name) && one.kind == DecisionKind::Forget => ObjectNeed::Garbage,
        // Readers apply a decision that any replica has, so all replicas need it.
        Some(_) => ObjectNeed::Needed,
        None => ObjectNeed::Optional,
    };
    keys.iter().map(need).collect()
}

/// Readers ignore a decision behind a delete marker, so it is needed only if undeleting it changes anything.
fn classify_deleted_decisions(retained: &RetainedSet, keys: &[&str]) -> Vec<ObjectNeed> {
    let original = |key: &str| spare::original_of(key).unwrap_or(key).to_owned();
    let hidden: HashSet<&str> = keys.iter().copied().collect();
    let obsolete: HashSet<SnapshotId> = retained.obsolete_decisions().iter().map(|one| one.name).collect();
    let all = &retained.visibility.decisions.all;
    let is_kept = |one: &&Decision| {
        !hidden.contains(decisions::name_of(&one.name).as_str())
            || one.kind != DecisionKind::Undo && !obsolete.contains(&one.name)
    };
    let kept_decisions: Vec<&Decision> = all.iter().filter(is_kept).collect();
    let undoing =
        all.iter().filter(|undo| kept_decisions.iter().any(|other| undo.cancels(other).next().is_some()));
    let needed: HashSet<String> =
        undoing.chain(kept_decisions.iter().copied()).map(|one| decisions::name_of(&one.name)).collect();
    keys.iter().map(|key| needed_or_garbage(needed.contains(&original(key)))).collect()
}

fn classify_host_notes(
    repository: &Repository,
    retained: &RetainedSet,
    keys: &[&str],
) -> Result<Vec<ObjectNeed>, CollectError> {
    let obsolete = HostNotes::read(repository)?.obsolete(&retained.visibility.epoch.revoked);
    let obsolete: HashSet<&str> = obsolete.iter().map(ObjectKey::as_str).collect();
    Ok(keys.iter().map(|key| needed_or_garbage(!obsolete.contains(key))).collect())
}

/// A missing slot without a removal record may have been deleted by hand to revoke it.
fn classify_slot_keys(
    client: &Client,
    config: &Config,
    hidden: &BTreeSet<String>,
    keys: &[&str],
) -> Result<Vec<ObjectNeed>, CollectError> {
    let listed = client.list(ObjectKind::Slot.prefix())?;
    let all = || listed.iter().map(|meta| meta.key.as_str());
    let removed: BTreeSet<String> =
        removal::leftover_objects(client, all()).into_values().flatten().collect();
    let visible: HashSet<&str> = all().filter(|key| !hidden.contains(*key)).collect();
    let need = |key: &&str| match spare::original_of(key).unwrap_or(key) {
        key if removed.contains(key) || rotate::is_outdated(key, config.current_generation()) => {
            ObjectNeed::Garbage
        }
        key if key.ends_with(removal::SUFFIX) || !slots::is_removed(key, &visible) => ObjectNeed::Needed,
        _ => ObjectNeed::Unknown,
    };
    Ok(keys.iter().map(need).collect())
}

/// The verdicts on the packs and segments among `keys`.
fn classify_packs_and_segments(
    repository: &Repository,
    retained: &RetainedSet,
    keys: &BTreeSet<String>,
    merged: Option<&HashSet<SegmentName>>,
    interrupt: &Interrupt,
) -> Result<BTreeMap<String, ObjectNeed>, CollectError> {
    let survey = repository.clone().load_with_all_packs()?;
    let packs: HashSet<PackName> = keys.iter().filter_map(|key| pack_name(key)).collect();
    let revoked = retained.visibility.epoch.revoked.iter().map(|key| key.0).collect();
    // Prefer the copies of a chunk that are in visible packs.
    let mark_options = MarkOptions {
        condemned: &packs,
        doomed: &HashSet::new(),
        revoked,
        previous_result: None,
        newest_snapshots: None,
    };
    let snapshots: Vec<Snapshot> = retained.snapshots().cloned().collect();
    let (needed, unmarked_need): (HashSet<PackName>, _) =
        match mark(&survey, &snapshots, &mark_options, &NullMonitor, interrupt) {
            Ok(marked) if retained.is_complete() => {
                (marked.needed_packs.into_keys().collect(), ObjectNeed::Garbage)
            }
            Ok(marked) => (marked.needed_packs.into_keys().collect(), ObjectNeed::Unknown),
            Err(error) if error.kind() == ErrorKind::Damage => (HashSet::new(), ObjectNeed::Unknown),
            Err(error) => return Err(error),
        };
    let need = |is_needed: bool| if is_needed { ObjectNeed::Needed } else { unmarked_need };
    let mut verdicts: BTreeMap<String, ObjectNeed> =
        packs.iter().map(|pack| (pack_key(pack), need(needed.contains(pack)))).collect();

    let index = survey.indexed.index();
    let hidden: HashSet<SegmentName> = keys.iter().filter_map(|key| segment_name(key)).collect();
    let visible = &index.segments() - &hidden;
    let undescribed = &needed - &index.described_in(&visible);
    // Visible segments may be false. A segment that was never merged is garbage only if a restorer has attested its
    // needed packs.
    let (unattested, unmerged) = match merged {
        Some(merged) => (&needed - &index.endorsed_packs(), &hidden - merged),
        None => (HashSet::new(), hidden.clone()),
    };
    let still_undescribed = &undescribed - &index.described_in(&unmerged);
    for name in &hidden {
        let segment_packs = index.described_in(&[*name].into());
        let is_needed = if unmerged.contains(name) {
            // Until the first collection, each snapshot requires all segments of its session.
            retained.visibility.epoch.settled == 0
                || !segment_packs.is_disjoint(&undescribed)
                || !segment_packs.is_disjoint(&unattested)
        } else {
            !segment_packs.is_disjoint(&still_undescribed)
        };
        verdicts.insert(segment_key(name), need(is_needed));
    }
    Ok(verdicts)
}
