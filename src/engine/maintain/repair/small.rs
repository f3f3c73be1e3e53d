//! Repairs the small objects from their spare copies. Whatever is overwritten or deleted is quarantined first, except
//! for the remains of a key slot that a signed record says was removed.

use std::collections::BTreeSet;

use crate::base::time::Timestamp;
use crate::maintain::collect::error::CollectError;
use crate::maintain::pairs::{self, Loss, State};
use crate::maintain::repair::RepairReport;
use crate::repo::census::clearance::KeptAside;
use crate::repo::config::generations;
use crate::repo::init;
use crate::repo::keys::rotate;
use crate::repo::keys::slots::removal;
use crate::repo::layout::KEYS_PREFIX;
use crate::repo::objects::aside;
use crate::repo::objects::copies::compare_spare;
use crate::repo::objects::spare::{self, Pair, spare_key};
use crate::repo::open::{OpenError, Repository};
use crate::repo::validity::forget::{DecisionKind, Decisions, decide};
use crate::store::error::StoreError;
use crate::store::key::Key;

/// Rewrites whichever of an object and its spare copy is damaged or missing.
pub fn repair_small(
    repository: &Repository,
    report: &mut RepairReport,
    is_dry_run: bool,
    now: Timestamp,
) -> Result<(), CollectError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    for (key, state) in pairs::judge(repository, &client.list("")?)? {
        let name = key.to_string();
        match &state {
            State::Sound | State::SlotGone(_) => continue,
            State::Mendable(_) | State::Lost(Loss::Config) => report.objects_mended.push(name),
            State::Leftover | State::Lost(Loss::Harmless) => report.leftovers_deleted.push(name),
            State::Lost(Loss::Decision) => report.decisions_dropped += 1,
            State::Lost(_) => report.objects_lost.push(name),
            State::Unread(_) => report.unchecked.push(name),
        }
        if !is_dry_run {
            mend(repository, &key, state, report, now)?;
        }
    }
    // An exported key holds the later key generations, so their list can be rebuilt if it is lost.
    let generations = &repository.config().public.generations;
    let newest = generations.len() as u32;
    if newest > generations::newest(client)?.unwrap_or(1) {
        if !is_dry_run && let Ok(root) = keyring.root("writing the list of newer keys") {
            generations::add(client, root, generations)?;
        }
        report.objects_mended.push(generations::key_of(newest)?.to_string());
    }
    Ok(())
}

fn mend(
    repository: &Repository,
    key: &Key,
    state: State,
    report: &mut RepairReport,
    now: Timestamp,
) -> Result<(), CollectError> {
    let (client, copy) = (repository.client(), spare_key(key)?);
    let mut keep = |keys: &[&Key]| KeptAside::keep(repository, keys, &mut report.kept_aside);
    match state {
        State::Mendable(pair) => {
            keep(&[if matches!(pair, Pair::Alone(_) | Pair::SpareDamaged(_)) { &copy } else { key }])?;
            spare::mend(client, key, &pair)?;
        }
        State::Leftover if key.as_str().starts_with(KEYS_PREFIX) => removal::delete_remnant(client, key)?,
        State::Leftover | State::Lost(Loss::Harmless) => {
            match keep(&[&copy, key])?.delete(client) {
                // A restorer's policy may not allow it; `prune` deletes old records in time.
                Err(StoreError::Denied { .. }) => drop(report.leftovers_deleted.pop()),
                deleted => deleted?,
            }
        }
        State::Lost(Loss::Config) => {
            keep(&[key, &copy])?;
            init::rebuild_config(repository)?;
        }
        State::Lost(Loss::Decision) => {
            let kept = keep(&[&copy, key])?;
            report.snapshots_returned += drop_decision(repository, kept, now)?;
        }
        State::Sound | State::SlotGone(_) | State::Lost(_) | State::Unread(_) => {}
    }
    Ok(())
}

/// Rewrites those of the `damaged` objects and spare copies whose counterpart is intact, and does nothing else. A check
/// must have found them repairable: only a check can distinguish a lost object from a deleted one.
pub fn mend_pairs(repository: &Repository, damaged: &BTreeSet<Key>) -> Vec<(Key, Result<(), StoreError>)> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let mend = |name: &Key| {
        let key = Key::new(spare::original_of(name.as_str()).unwrap_or(name.as_str()))?;
        let pair = compare_spare(client, keyring, &key)?;
        aside::keep(repository, name)?;
        spare::mend(client, &key, &pair)?;
        Ok(spare::compare(client, &key)? == Pair::Sound)
    };
    let paired = damaged.iter().filter(|key| key.kind().traits().has_spare);
    let tried =
        paired.map(|key| (key.clone(), mend(key))).filter(|(_, is_sound)| !matches!(is_sound, Ok(false)));
    tried.map(|(key, is_sound)| (key, is_sound.map(drop))).collect()
}

/// Deletes an unreadable decision. Because it may have undone a `forget`, all forgotten snapshots that still
/// exist are made visible again. Returns their number.
fn drop_decision(repository: &Repository, kept: KeptAside, now: Timestamp) -> Result<u64, CollectError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let decisions = Decisions::read(client, keyring)?;
    let forgotten = decisions.forgotten();
    if !forgotten.is_empty() {
        decide(client, keyring, decisions.undo(DecisionKind::Forget, &forgotten), now)?;
    }
    kept.delete(client)?;
    Ok(forgotten.len() as u64)
}

/// Brings back the key slot `slot` from its spare copy, with the keys of any rotation that it has missed.
/// Returns its key; `None` if no such slot is gone.
pub fn restore_slot(
    repository: &Repository,
    slot: &str,
    is_dry_run: bool,
) -> Result<Option<Key>, CollectError> {
    let client = repository.client();
    let is_meant = |(_, state): &(Key, State)| matches!(state, State::SlotGone(gone) if gone == slot);
    let Some((key, _)) = pairs::judge(repository, &client.list("")?)?.into_iter().find(is_meant) else {
        return Ok(None);
    };
    if !is_dry_run {
        rotate::catch_up(client, &repository.config().public, repository.keyring(), slot)
            .map_err(OpenError::Slot)?;
        if let pair @ Pair::Missing(_) = spare::compare(client, &key)? {
            spare::mend(client, &key, &pair)?;
        }
    }
    Ok(Some(key))
}
