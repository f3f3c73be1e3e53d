//! Repairs the small objects from their redundant copies. Whatever is overwritten or deleted is quarantined first, except
//! for the remains of a key slot that a signed record says was removed.

use std::collections::BTreeSet;

use crate::base::time::Timestamp;
use crate::maintain::collect::error::CollectError;
use crate::maintain::pairs::{self, PairLoss, PairState};
use crate::maintain::repair::RepairReport;
use crate::repo::config::generations;
use crate::repo::init;
use crate::repo::keys::rotate;
use crate::repo::keys::slots::removal;
use crate::repo::layout::KEYS_PREFIX;
use crate::repo::objects::copies::compare_spare;
use crate::repo::objects::quarantine;
use crate::repo::objects::spare::{self, SparePairState, spare_key};
use crate::repo::open::{OpenError, Repository};
use crate::repo::status::permit::QuarantinePermit;
use crate::repo::validity::decisions::{DecisionKind, Decisions, write_decision};
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;

/// Rewrites whichever of an object and its redundant copy is damaged or missing.
pub fn repair_small_objects(
    repository: &Repository,
    report: &mut RepairReport,
    is_dry_run: bool,
    now: Timestamp,
) -> Result<(), CollectError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    for (key, state) in pairs::inspect(repository, &client.list("")?)? {
        let name = key.to_string();
        match &state {
            PairState::Intact | PairState::SlotMissing(_) => continue,
            PairState::Repairable(_) | PairState::Lost(PairLoss::Config) => report.objects_mended.push(name),
            PairState::Leftover | PairState::Lost(PairLoss::Harmless) => report.leftovers_deleted.push(name),
            PairState::Lost(PairLoss::Decision) => report.decisions_dropped += 1,
            PairState::Lost(_) => report.objects_lost.push(name),
            PairState::Unreadable(_) => report.unchecked.push(name),
        }
        if !is_dry_run {
            repair_one(repository, &key, state, report, now)?;
        }
    }
    // An exported key holds the later key generations, so their list can be rebuilt if it is lost.
    let generations = &repository.config().public.generations;
    let newest = generations.len() as u32;
    if newest > generations::newest(client)?.unwrap_or(1) {
        if !is_dry_run && let Ok(root) = keyring.root_key("writing the list of newer keys") {
            generations::add(client, root, generations)?;
        }
        report.objects_mended.push(generations::key_of(newest)?.to_string());
    }
    Ok(())
}

fn repair_one(
    repository: &Repository,
    key: &ObjectKey,
    state: PairState,
    report: &mut RepairReport,
    now: Timestamp,
) -> Result<(), CollectError> {
    let (client, spare) = (repository.client(), spare_key(key)?);
    let mut quarantine =
        |keys: &[&ObjectKey]| QuarantinePermit::quarantine(repository, keys, &mut report.kept_aside);
    match state {
        PairState::Repairable(pair) => {
            quarantine(&[if matches!(pair, SparePairState::NoSpare(_) | SparePairState::SpareDamaged(_)) {
                &spare
            } else {
                key
            }])?;
            spare::repair(client, key, &pair)?;
        }
        PairState::Leftover if key.as_str().starts_with(KEYS_PREFIX) => {
            removal::delete_leftover(client, key)?
        }
        PairState::Leftover | PairState::Lost(PairLoss::Harmless) => {
            match quarantine(&[&spare, key])?.delete(client) {
                // A restorer's policy may not allow it; `prune` deletes old records in time.
                Err(StoreError::Denied { .. }) => drop(report.leftovers_deleted.pop()),
                deleted => deleted?,
            }
        }
        PairState::Lost(PairLoss::Config) => {
            quarantine(&[key, &spare])?;
            init::rebuild_config(repository)?;
        }
        PairState::Lost(PairLoss::Decision) => {
            let permit = quarantine(&[&spare, key])?;
            report.snapshots_returned += drop_decision(repository, permit, now)?;
        }
        PairState::Intact | PairState::SlotMissing(_) | PairState::Lost(_) | PairState::Unreadable(_) => {}
    }
    Ok(())
}

/// Rewrites those of the `damaged` objects and redundant copies whose counterpart is intact, and does nothing else. A check
/// must have found them repairable: only a check can distinguish a lost object from a deleted one.
pub fn repair_pairs(
    repository: &Repository,
    damaged: &BTreeSet<ObjectKey>,
) -> Vec<(ObjectKey, Result<(), StoreError>)> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let repair = |name: &ObjectKey| {
        let key = ObjectKey::new(spare::original_of(name.as_str()).unwrap_or(name.as_str()))?;
        let pair = compare_spare(client, keyring, &key)?;
        quarantine::save(repository, name)?;
        spare::repair(client, &key, &pair)?;
        Ok(spare::compare(client, &key)? == SparePairState::Intact)
    };
    let paired = damaged.iter().filter(|key| key.kind().properties().has_spare);
    let results =
        paired.map(|key| (key.clone(), repair(key))).filter(|(_, is_intact)| !matches!(is_intact, Ok(false)));
    results.map(|(key, is_intact)| (key, is_intact.map(drop))).collect()
}

/// Deletes an unreadable decision. Because it may have undone a `forget`, all forgotten snapshots that still
/// exist are made visible again. Returns their number.
fn drop_decision(
    repository: &Repository,
    permit: QuarantinePermit,
    now: Timestamp,
) -> Result<u64, CollectError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let decisions = Decisions::read(client, keyring)?;
    let forgotten = decisions.forgotten();
    if !forgotten.is_empty() {
        write_decision(client, keyring, decisions.undo(DecisionKind::Forget, &forgotten), now)?;
    }
    permit.delete(client)?;
    Ok(forgotten.len() as u64)
}

/// Restores the key slot `slot` from its redundant copy, with the keys of any rotation that it has missed.
/// Returns its key; `None` if no such slot is missing.
pub fn restore_slot(
    repository: &Repository,
    slot: &str,
    is_dry_run: bool,
) -> Result<Option<ObjectKey>, CollectError> {
    let client = repository.client();
    let is_requested =
        |(_, state): &(ObjectKey, PairState)| matches!(state, PairState::SlotMissing(gone) if gone == slot);
    let Some((key, _)) = pairs::inspect(repository, &client.list("")?)?.into_iter().find(is_requested) else {
        return Ok(None);
    };
    if !is_dry_run {
        rotate::ensure_newest_keys(client, &repository.config().public, repository.keyring(), slot)
            .map_err(OpenError::Slot)?;
        if let pair @ SparePairState::Missing(_) = spare::compare(client, &key)? {
            spare::repair(client, &key, &pair)?;
        }
    }
    Ok(Some(key))
}
