//! Finds the valid version of each object by its signature, whatever the store says about dates.

use std::collections::{BTreeMap, HashSet};
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;

use crate::base::ids::SegmentName;
use crate::index::segment::{decode_segment, segment_name};
use crate::maintain::lock::{Context, for_all};
use crate::maintain::recover::RecoverError;
use crate::maintain::recover::history::{History, Stack};
use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::publisher::verify_segment;
use crate::repo::objects::copies::{Verdict, verdict};
use crate::repo::objects::spare;
use crate::repo::validity::epoch_store;
use crate::repo::wal::log::Log;
use crate::repo::wal::name::{File, Stored};
use crate::store::ObjectMeta;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::side;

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

/// Reads the selected stacks, and marks the first version that `is_good` as valid. A spare copy is verified by the
/// object that it contains.
pub(super) fn choose(
    history: &mut History,
    is_meant: impl Fn(&Stack) -> bool,
    is_good: impl Fn(&Key, &Bytes) -> bool + Sync,
    context: &Context<'_>,
) -> Result<(), RecoverError> {
    let judge = |key: &Key, body: &Bytes| match spare::original_of(key.as_str()).map(Key::new) {
        Some(Ok(original)) => spare::decode(&original, body).is_some_and(|body| is_good(&original, &body)),
        _ => is_good(key, body),
    };
    let first_good = |stack: &&Stack| {
        let mut order = stack.distinct();
        if is_reused(stack.key().kind()) {
            order = (0..stack.versions.len()).filter(|at| !stack.versions[*at].is_marker).collect();
        }
        for at in order {
            match history.read_version(stack, at) {
                Ok(body) if judge(stack.key(), &body) => return Ok(Some(at)),
                Ok(_) | Err(StoreError::TooLarge { .. }) => {}
                // It was deleted since the listing.
                Err(StoreError::NotFound { .. }) => return Ok(stack.sound.filter(|_| !stack.is_hidden())),
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    };
    let meant: Vec<&Stack> =
        history.stacks().filter(|stack| stack.sound.is_some() && is_meant(stack)).collect();
    let chosen = for_all(&meant, context, first_good)?;
    let places: Vec<(Key, usize)> = meant.iter().map(|stack| (stack.key().clone(), stack.place)).collect();
    for ((key, place), sound) in places.into_iter().zip(chosen) {
        let (stacks, sound) = (history.objects.get_mut(&key).into_iter().flatten(), sound?);
        stacks.filter(|stack| stack.place == place).for_each(|stack| stack.sound = sound);
    }
    Ok(())
}

/// Verifies all but the keys and the packs. Returns the segments that others have replaced.
pub(super) fn verify(
    history: &mut History,
    keyring: &Keyring,
    context: &Context<'_>,
) -> Result<HashSet<SegmentName>, RecoverError> {
    let merged = Mutex::new(HashSet::new());
    let is_meant = |stack: &Stack| match stack.key().kind() {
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
    let is_good = |key: &Key, body: &Bytes| {
        if segment_name(key.as_str()).is_some() {
            let segment = decode_segment(keyring.index_identities(), body).ok();
            let segment = segment.filter(|segment| verify_segment(keyring, segment).is_ok());
            let mut merged = merged.lock().unwrap_or_else(PoisonError::into_inner);
            return segment.map(|segment| merged.extend(segment.header.replaces)).is_some();
        }
        verdict(keyring, &|_| None, key, body) != Verdict::Bad
            && !epoch_store::is_ignored(keyring, key.as_str(), body)
    };
    choose(history, is_meant, is_good, context)?;
    // Rejecting a file exposes its neighbours as new suspects, so repeat until none is left.
    let mut verified = HashSet::new();
    loop {
        let suspects = &suspects_in_log(history) - &verified;
        if suspects.is_empty() {
            reject_sides_of_planted_log(history);
            return Ok(merged.into_inner().unwrap_or_else(PoisonError::into_inner));
        }
        choose(history, |stack| suspects.contains(stack.key()), is_good, context)?;
        verified.extend(suspects);
    }
}

/// The sidecar of a planted segment would make the WAL look as if its end were lost.
fn reject_sides_of_planted_log(history: &mut History) {
    let is_planted = |key: &&Key| key.kind() == ObjectKind::Log && history.created(key.as_str()).is_none();
    let sides: HashSet<Key> = history.objects.keys().filter(is_planted).filter_map(side::key_of).collect();
    history.reject(|key| sides.contains(key));
}

/// The WAL files that could be planted without replacing anything: conflicting files, timeline histories, and the ends
/// of each run of segments. Reading all would take as long as a restore.
fn suspects_in_log(history: &History) -> HashSet<Key> {
    let mut systems: BTreeMap<u64, Vec<(Stored, ObjectMeta)>> = BTreeMap::new();
    let sound = history.objects.iter().filter(|(_, stacks)| stacks.iter().any(|one| one.sound.is_some()));
    for stored in sound.filter_map(|(key, _)| Stored::parse(key)) {
        let meta = ObjectMeta { key: stored.key.clone(), size: 0, modified: None };
        systems.entry(stored.system).or_default().push((stored, meta));
    }
    let mut suspects = HashSet::new();
    for (system, files) in systems {
        let log = Log::of(system, files, Vec::new());
        let place = |stored: &Stored| match stored.file {
            File::Segment(place) => Some((place.timeline, place.number(log.size_bits))),
            File::History(_) | File::Other(_) => None,
        };
        let taken: HashSet<(u32, u64)> = log.files.iter().filter_map(|(stored, _)| place(stored)).collect();
        let is_inside = |(timeline, number): (u32, u64)| {
            [number.wrapping_sub(1), number + 1].iter().all(|next| taken.contains(&(timeline, *next)))
        };
        let is_suspect =
            |one: &&Stored| log.conflicts.contains(&one.name) || !place(one).is_some_and(is_inside);
        suspects.extend(log.files.iter().map(|(one, _)| one).filter(is_suspect).map(|one| one.key.clone()));
    }
    suspects
}
