//! Finds the valid version of each object by its signature, whatever the store says about dates.

use std::collections::{BTreeMap, HashSet};
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;

use crate::base::ids::SegmentName;
use crate::index::segment::{decode_segment, segment_name};
use crate::maintain::lock::{LockContext, parallel_map};
use crate::maintain::recover::RecoverError;
use crate::maintain::recover::history::{VersionHistory, VersionStack};
use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::publisher::verify_segment;
use crate::repo::objects::copies::{CopyValidity, verify_copy};
use crate::repo::objects::spare;
use crate::repo::validity::epoch_store;
use crate::repo::wal::archive::WalArchive;
use crate::repo::wal::name::{WalFile, WalObject};
use crate::store::ObjectMeta;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::sidecar;

/// Whether names of this kind are legitimately reused after deletion. If so, the newest version that verifies is the
/// valid one; otherwise the oldest is.
fn is_reused(kind: ObjectKind) -> bool {
    match kind {
        ObjectKind::Config
        | ObjectKind::Generation
        | ObjectKind::Epoch
        | ObjectKind::Runbook
        | ObjectKind::Session
        | ObjectKind::Probe
        | ObjectKind::Parity
        | ObjectKind::EarlyClaim => true,
        ObjectKind::Slot
        | ObjectKind::Pack
        | ObjectKind::Segment
        | ObjectKind::Snapshot
        | ObjectKind::Decision
        | ObjectKind::HostNote
        | ObjectKind::Evidence
        | ObjectKind::Log
        | ObjectKind::Aside
        | ObjectKind::Lookup
        | ObjectKind::Barrier
        | ObjectKind::Foreign => false,
    }
}

/// Reads the selected stacks, and marks the first version that `is_good` as valid. A redundant copy is verified by the
/// object that it contains.
pub(super) fn choose(
    history: &mut VersionHistory,
    is_selected: impl Fn(&VersionStack) -> bool,
    is_good: impl Fn(&ObjectKey, &Bytes) -> bool + Sync,
    context: &LockContext<'_>,
) -> Result<(), RecoverError> {
    let is_valid = |key: &ObjectKey, body: &Bytes| match spare::original_of(key.as_str()).map(ObjectKey::new)
    {
        Some(Ok(original)) => spare::decode(&original, body).is_some_and(|body| is_good(&original, &body)),
        _ => is_good(key, body),
    };
    let first_good = |stack: &&VersionStack| {
        let mut order = stack.distinct();
        if is_reused(stack.key().kind()) {
            order = (0..stack.versions.len()).filter(|at| !stack.versions[*at].is_marker).collect();
        }
        for at in order {
            match history.read_version(stack, at) {
                Ok(body) if is_valid(stack.key(), &body) => return Ok(Some(at)),
                Ok(_) | Err(StoreError::TooLarge { .. }) => {}
                // It was deleted since the listing.
                Err(StoreError::NotFound { .. }) => return Ok(stack.valid.filter(|_| !stack.is_hidden())),
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    };
    let selected: Vec<&VersionStack> =
        history.stacks().filter(|stack| stack.valid.is_some() && is_selected(stack)).collect();
    let chosen = parallel_map(&selected, context, first_good)?;
    let places: Vec<(ObjectKey, usize)> =
        selected.iter().map(|stack| (stack.key().clone(), stack.store)).collect();
    for ((key, place), sound) in places.into_iter().zip(chosen) {
        let (stacks, sound) = (history.objects.get_mut(&key).into_iter().flatten(), sound?);
        stacks.filter(|stack| stack.store == place).for_each(|stack| stack.valid = sound);
    }
    Ok(())
}

/// Verifies all but the keys and the packs. Returns the segments that others have replaced.
pub(super) fn verify(
    history: &mut VersionHistory,
    keyring: &Keyring,
    context: &LockContext<'_>,
) -> Result<HashSet<SegmentName>, RecoverError> {
    let merged = Mutex::new(HashSet::new());
    let is_selected = |stack: &VersionStack| match stack.key().kind() {
        ObjectKind::Segment
        | ObjectKind::Snapshot
        | ObjectKind::Epoch
        | ObjectKind::Decision
        | ObjectKind::HostNote
        | ObjectKind::Evidence
        | ObjectKind::Runbook => true,
        ObjectKind::Session => !stack.is_hidden(),
        ObjectKind::Log | ObjectKind::Parity => stack.distinct().len() > 1,
        // `keys` has done these, and `apply` verifies a pack when it writes one.
        ObjectKind::Config | ObjectKind::Generation | ObjectKind::Slot | ObjectKind::Pack => false,
        ObjectKind::Probe
        | ObjectKind::Aside
        | ObjectKind::Lookup
        | ObjectKind::Barrier
        | ObjectKind::EarlyClaim
        | ObjectKind::Foreign => false,
    };
    let is_good = |key: &ObjectKey, body: &Bytes| {
        if segment_name(key.as_str()).is_some() {
            let segment = decode_segment(keyring.index_identities(), body).ok();
            let segment = segment.filter(|segment| verify_segment(keyring, segment).is_ok());
            let mut merged = merged.lock().unwrap_or_else(PoisonError::into_inner);
            return segment.map(|segment| merged.extend(segment.header.replaces)).is_some();
        }
        verify_copy(keyring, &|_| None, key, body) != CopyValidity::Bad
            && !epoch_store::is_ignored(keyring, key.as_str(), body)
    };
    choose(history, is_selected, is_good, context)?;
    // Rejecting a file exposes its neighbours as new suspects, so repeat until none is left.
    let mut verified = HashSet::new();
    loop {
        let suspects = &wal_suspects(history) - &verified;
        if suspects.is_empty() {
            reject_planted_wal_sidecars(history);
            return Ok(merged.into_inner().unwrap_or_else(PoisonError::into_inner));
        }
        choose(history, |stack| suspects.contains(stack.key()), is_good, context)?;
        verified.extend(suspects);
    }
}

/// The sidecar of a planted segment would make the WAL look as if its end were lost.
fn reject_planted_wal_sidecars(history: &mut VersionHistory) {
    let is_planted =
        |key: &&ObjectKey| key.kind() == ObjectKind::Log && history.created(key.as_str()).is_none();
    let sidecars: HashSet<ObjectKey> =
        history.objects.keys().filter(is_planted).filter_map(sidecar::key_of).collect();
    history.reject(|key| sidecars.contains(key));
}

/// The WAL files that could be planted without replacing anything: conflicting files, timeline histories, and the ends
/// of each run of segments. Reading all would take as long as a restore.
fn wal_suspects(history: &VersionHistory) -> HashSet<ObjectKey> {
    let mut systems: BTreeMap<u64, Vec<(WalObject, ObjectMeta)>> = BTreeMap::new();
    let sound = history.objects.iter().filter(|(_, stacks)| stacks.iter().any(|one| one.valid.is_some()));
    for stored in sound.filter_map(|(key, _)| WalObject::parse(key)) {
        let meta = ObjectMeta { key: stored.key.clone(), size: 0, modified: None };
        systems.entry(stored.system).or_default().push((stored, meta));
    }
    let mut suspects = HashSet::new();
    for (system, files) in systems {
        let log = WalArchive::of(system, files, Vec::new());
        let place = |stored: &WalObject| match stored.file {
            WalFile::Segment(place) => Some((place.timeline, place.number(log.size_bits))),
            WalFile::History(_) | WalFile::Other(_) => None,
        };
        let taken: HashSet<(u32, u64)> = log.files.iter().filter_map(|(stored, _)| place(stored)).collect();
        let is_inside = |(timeline, number): (u32, u64)| {
            [number.wrapping_sub(1), number + 1].iter().all(|next| taken.contains(&(timeline, *next)))
        };
        let is_suspect =
            |one: &&WalObject| log.conflicts.contains(&one.name) || !place(one).is_some_and(is_inside);
        suspects.extend(log.files.iter().map(|(one, _)| one).filter(is_suspect).map(|one| one.key.clone()));
    }
    suspects
}
