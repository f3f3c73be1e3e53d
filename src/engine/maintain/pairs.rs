//! Inspects the small objects that have redundant copies: the config, key slots, epoch records and decisions.
//!
//! `check` reports these verdicts and `repair` acts on them, so the two cannot disagree.

use std::collections::{BTreeSet, HashSet};

use crate::maintain::restart;
use crate::repo::config::generations;
use crate::repo::keys::slots;
use crate::repo::keys::slots::companions;
use crate::repo::layout::{CONFIG_KEY, DECISIONS_PREFIX};
use crate::repo::objects::copies::compare_spare;
use crate::repo::objects::leftovers::leftovers;
use crate::repo::objects::spare::{self, SparePairState, spare_key};
use crate::repo::open::Repository;
use crate::repo::validity::decisions::DecisionError;
use crate::repo::validity::{epoch, epoch_store};
use crate::store::ObjectMeta;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::sys::parallel;

/// Number of concurrent comparisons: on a remote store each object costs a round trip.
const CONCURRENT_READS: usize = 16;

/// The state of an object and its redundant copy.
#[derive(Debug)]
pub(crate) enum PairState {
    Intact,
    /// One of the two is intact, and the other can be written from it.
    Repairable(SparePairState),
    /// The object was deleted on purpose, and its redundant copy is left.
    Leftover,
    /// This key slot is gone, and no record says that it was removed. If somebody deleted it by hand, it must
    /// not come back; if it was lost, its redundant copy is the last one.
    SlotMissing(String),
    /// Neither copy is intact.
    Lost(PairLoss),
    /// The store refuses to return it, which says nothing about its state.
    Unreadable(StoreError),
}

/// The consequence of losing both copies of an object.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PairLoss {
    /// The config, which can be rebuilt from an unlocked key.
    Config,
    /// A decision, which may have undone a `forget`.
    Decision,
    /// The newest epoch record, or a list that it needs, is lost.
    Epoch,
    /// This key slot cannot be opened, renewed or revoked any more.
    Slot(String),
    /// A list of key generations that is newer than the unlocked key.
    Generations,
    /// Nothing depends on the object, or the unlocked key has the same information.
    Harmless,
}

/// The state of every object among `listed`, a listing of the whole repository, that should have a copy.
pub(crate) fn inspect(
    repository: &Repository,
    listed: &[ObjectMeta],
) -> Result<Vec<(ObjectKey, PairState)>, DecisionError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let stored: HashSet<&str> = listed.iter().map(|meta| meta.key.as_str()).collect();
    let mut names = spare::logical_keys(stored.iter().copied());
    // Every repository must have a config, listed or not.
    names.insert(CONFIG_KEY);
    let keys: Vec<ObjectKey> =
        names.into_iter().map(ObjectKey::new).collect::<Result<_, _>>().map_err(DecisionError::Store)?;
    let compared = parallel::map(CONCURRENT_READS, &keys, |key| compare_spare(client, keyring, key));
    let has_missing = compared.iter().any(|pair| matches!(pair, Ok(SparePairState::Missing(_))));
    let leftover_keys = if has_missing { leftovers(repository, listed)? } else { BTreeSet::new() };
    let state = |key: &ObjectKey, pair: SparePairState| {
        let name = key.as_str();
        let slot = slots::slot_name(name).filter(|_| slots::is_removed(name, &stored));
        Ok(match (pair, slot) {
            (SparePairState::Intact, _) => PairState::Intact,
            (SparePairState::Missing(_), _) if leftover_keys.contains(name) => PairState::Leftover,
            (SparePairState::Missing(_), Some(slot)) => PairState::SlotMissing(slot.into()),
            (SparePairState::Missing(_), _) if is_unused_list(repository, name) => PairState::Intact,
            (SparePairState::Lost, _) if is_deleted(repository, key)? => PairState::Intact,
            (SparePairState::Lost, _) => PairState::Lost(loss_of(repository, name, &stored)),
            (pair, _) => PairState::Repairable(pair),
        })
    };
    let states = keys.into_iter().zip(compared).map(|(key, pair)| {
        let state = pair.and_then(|pair| state(&key, pair)).unwrap_or_else(PairState::Unreadable);
        (key, state)
    });
    Ok(states.collect())
}

fn loss_of(repository: &Repository, name: &str, stored: &HashSet<&str>) -> PairLoss {
    let generation_count = repository.config().public.generations.len();
    let generation = name.strip_prefix(generations::PREFIX).and_then(|number| number.parse::<usize>().ok());
    let is_stored = |slot: &&str| stored.iter().any(|key| slots::slot_name(key) == Some(*slot));
    match companions::dependent_slot(name, repository.config().current_generation()).filter(is_stored) {
        Some(slot) => PairLoss::Slot(slot.into()),
        None if name == CONFIG_KEY => PairLoss::Config,
        None if name.starts_with(DECISIONS_PREFIX) => PairLoss::Decision,
        None if name.starts_with(epoch::PREFIX) && !matches!(restart::find_damage(repository), Ok(None)) => {
            PairLoss::Epoch
        }
        None if generation.is_some_and(|number| number > generation_count) => PairLoss::Generations,
        None => PairLoss::Harmless,
    }
}

/// A list and its redundant copy are written at the same time, before any record names them.
fn is_unused_list(repository: &Repository, key: &str) -> bool {
    let newest = || epoch_store::newest(repository.client(), repository.keyring()).ok();
    let is_unused = |list| newest().is_some_and(|newest| newest.epoch.lists().all(|named| named != list));
    epoch::ListName::parse_key(key).is_some_and(is_unused)
}

/// True if the object and its copy were deleted since the listing. The config must always exist.
fn is_deleted(repository: &Repository, key: &ObjectKey) -> Result<bool, StoreError> {
    let exists = |key: &ObjectKey| match repository.client().stat(key) {
        Ok(_) => Ok(true),
        Err(error) if error.is_not_found() => Ok(false),
        Err(error) => Err(error),
    };
    Ok(key.as_str() != CONFIG_KEY && !exists(key)? && !exists(&spare_key(key)?)?)
}
