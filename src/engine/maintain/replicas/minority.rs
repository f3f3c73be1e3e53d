//! Decides whether under-replicated objects were lost by the other replicas or deleted on purpose.
//!
//! Lost objects must be copied back, whereas objects that `prune` deleted while a replica was offline must
//! not. Listings cannot distinguish the two cases, so this module uses the census and the snapshots' trees.

use std::collections::{BTreeSet, HashSet};

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{PackName, SnapshotId};
use crate::base::monitor::{Interrupt, Silent};
use crate::base::time::Clock as _;
use crate::index::segment::{segment_key, segment_name};
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::log;
use crate::maintain::collect::mark::{Choice, mark};
use crate::pack::reader::{pack_key, pack_name};
use crate::repo::census::clearance::{Clearance, Revoked};
use crate::repo::census::{Standing, take};
use crate::repo::config::generations;
use crate::repo::keys::rotate;
use crate::repo::keys::slots::certificates::is_renewal;
use crate::repo::keys::slots::is_removed;
use crate::repo::objects::spare;
use crate::repo::open::Repository;
use crate::repo::open::survey::Survey;
use crate::repo::snapshot::session::SESSIONS_PREFIX;
use crate::repo::snapshot::{self, Snapshot, snapshot_key};
use crate::repo::validity::epoch_store;
use crate::repo::validity::forget::{self, DecisionKind};
use crate::repo::validity::visible::Visibility;
use crate::repo::wal::log::Log;
use crate::repo::{layout, wal};
use crate::sys::clock::SystemClock;

/// Object keys by verdict. An object that cannot be classified is in neither set.
#[derive(Clone, Debug, Default)]
pub struct Classification {
    pub needed: BTreeSet<String>,
    pub garbage: BTreeSet<String>,
    /// What deleting the garbage takes; `None` while a snapshot is lost or unreadable.
    pub clearance: Option<Clearance>,
}

impl Classification {
    fn add(&mut self, key: String, is_needed: bool) {
        if is_needed { &mut self.needed } else { &mut self.garbage }.insert(key);
    }
}

/// True if losing the object `key` could mean losing a snapshot.
pub fn holds_data(key: &str) -> bool {
    pack_name(key).is_some()
        || snapshot::parse_key(key).is_some()
        || key.starts_with(generations::PREFIX)
        || key.starts_with(wal::PREFIX)
}

/// True if the garbage `key` can be deleted without a collection. Packs, segments and sessions cannot: a
/// running backup may be storing them right now.
pub fn is_record(key: &str) -> bool {
    snapshot::parse_key(key).is_some()
        || key.starts_with(layout::DECISIONS_PREFIX)
        || key.starts_with(wal::PREFIX)
}

/// Classifies `keys`; needs a maintainer's key. Reads all trees if `keys` includes packs or segments.
pub fn judge(
    repository: &Repository,
    keys: &BTreeSet<String>,
    interrupt: &Interrupt,
) -> Result<Classification, CollectError> {
    let census = take::now(repository)?;
    let (visibility, clearance) = (census.visibility(), census.clearance(Revoked::Keep).ok());
    let (mut verdicts, mut valid, mut shown) = (Classification::default(), HashSet::new(), Vec::new());
    for (entry, standing) in census.stored() {
        let key = snapshot_key(&entry.host, &entry.id);
        // A forgotten snapshot can still be brought back, unless it is unreadable and no ledger expects it.
        let is_given_up = standing == Standing::Forgotten && entry.snapshot.is_err();
        if standing != Standing::Void && (!is_given_up || visibility.ledger.contains(&entry.id)) {
            verdicts.add(key, true);
            valid.insert(entry.id);
            shown.extend(entry.snapshot.as_ref().ok().cloned());
        } else if clearance.as_ref().is_some_and(|clearance| clearance.allows(&key)) {
            verdicts.add(key, false);
        } else {
            // Its decision has to stay as long as it does.
            valid.extend(is_given_up.then_some(entry.id));
        }
    }
    let mut knows_all = clearance.is_some() && census.stored().next().is_some();
    judge_records(keys, visibility, &valid, &mut verdicts);
    verdicts.needed.extend(needed_keys(repository, keys)?);
    if keys.iter().any(|key| key.starts_with(wal::PREFIX)) {
        let expired = log::expired(Log::all(repository)?, &census, true, &[], SystemClock.now());
        let expired: HashSet<&str> = expired.iter().map(|meta| meta.key.as_str()).collect();
        for key in keys.iter().filter(|key| key.starts_with(wal::PREFIX)) {
            verdicts.add(key.clone(), clearance.is_none() || !expired.contains(key.as_str()));
        }
    }
    if keys.iter().any(|key| pack_name(key).is_some() || segment_name(key).is_some()) {
        let survey = repository.clone().survey_all()?;
        let packs: HashSet<PackName> = keys.iter().filter_map(|key| pack_name(key)).collect();
        let needed = needed_packs(&survey, &shown, &packs, visibility, interrupt)?;
        // A lost or damaged snapshot could need any pack, so in that case no data is classed as garbage.
        knows_all &= needed.is_some();
        let mut rule = |key, is_needed| {
            if is_needed || knows_all {
                verdicts.add(key, is_needed);
            }
        };
        let mut needed = needed.unwrap_or_default();
        packs.iter().for_each(|pack| rule(pack_key(pack), needed.contains(pack)));
        let index = survey.indexed.index();
        let (few, others): (HashSet<_>, HashSet<_>) =
            index.segments().into_iter().partition(|name| keys.contains(&segment_key(name)));
        needed = &needed - &index.described_in(&others);
        for name in few {
            rule(segment_key(&name), !index.described_in(&[name].into()).is_disjoint(&needed));
        }
    }
    if epoch_store::is_undecided(repository.client(), &visibility.epoch) {
        verdicts.garbage.clear();
    }
    Ok(Classification { needed: &verdicts.needed & keys, garbage: &verdicts.garbage & keys, clearance })
}

/// Classifies the sessions, decisions and epoch records among `keys`; `valid` are the snapshots that count.
fn judge_records(
    keys: &BTreeSet<String>,
    visibility: &Visibility,
    valid: &HashSet<SnapshotId>,
    verdicts: &mut Classification,
) {
    let mut spent = visibility.decisions.spent(valid);
    // A replica that is away may have a protected snapshot, or a decision that an undo must still cancel.
    spent.retain(|one| one.kind == DecisionKind::Forget);
    let is_spent = |key: &&String| {
        let key = spare::original_of(key).unwrap_or(key);
        key.starts_with(SESSIONS_PREFIX)
            || epoch_store::is_spent(key, &visibility.epoch)
            || spent.iter().any(|one| forget::name_of(&one.name) == key)
    };
    verdicts.garbage.extend(keys.iter().filter(is_spent).cloned());
    // Readers go by a decision that any replica has, so all replicas need it.
    for decision in &visibility.decisions.all {
        let name = forget::name_of(&decision.name);
        verdicts.needed.extend(keys.iter().filter(|key| key.starts_with(&name) && !is_spent(key)).cloned());
    }
    let lists = visibility.epoch.lists().map(|list| list.key());
    verdicts
        .needed
        .extend(lists.flat_map(|list| keys.iter().filter(move |key| key.starts_with(&list))).cloned());
}

/// The objects among `keys` that a rotation has written, for slots that enough replicas have. Any other slot
/// may have been removed.
fn needed_keys(repository: &Repository, keys: &BTreeSet<String>) -> Result<Vec<String>, CollectError> {
    let listed = repository.client().list("keys/")?;
    let slots: HashSet<&str> =
        listed.iter().map(|meta| meta.key.as_str()).filter(|key| !keys.contains(*key)).collect();
    let is_needed = |key: &&String| {
        let key = spare::original_of(key).unwrap_or(key);
        let is_current = !rotate::is_outdated(key, repository.config().current());
        key.starts_with(generations::PREFIX) || is_renewal(key) && is_current && !is_removed(key, &slots)
    };
    Ok(keys.iter().filter(is_needed).cloned().collect())
}

/// The packs that `snapshots` need, with as few of `avoided` as possible; `None` if a snapshot is damaged.
fn needed_packs(
    survey: &Survey,
    snapshots: &[Snapshot],
    avoided: &HashSet<PackName>,
    visibility: &Visibility,
    interrupt: &Interrupt,
) -> Result<Option<HashSet<PackName>>, CollectError> {
    let revoked = visibility.epoch.revoked.iter().map(|key| key.0).collect();
    let choice = Choice { condemned: avoided, doomed: &HashSet::new(), revoked, earlier: None };
    match mark(survey, snapshots, &choice, &Silent, interrupt) {
        Ok(marked) => Ok(Some(marked.needed.into_keys().collect())),
        Err(error) if error.kind() == ErrorKind::Damage => Ok(None),
        Err(error) => Err(error),
    }
}
