//! Finds WAL files that are still needed, but are behind a delete marker.
//!
//! No record names these files, so a listing cannot tell that the newest ones are gone. Their versions can.

use std::collections::HashSet;

use crate::base::limits;
use crate::maintain::lock::{LockError, Place, contents};
use crate::repo::census::kept::Kept;
use crate::repo::keys::keyring::Keyring;
use crate::repo::objects::copies::{Verdict, verdict};
use crate::repo::open::Repository;
use crate::repo::wal::log::Log;
use crate::repo::wal::name::{File, Stored};
use crate::store::ObjectMeta;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::past::by_key;
use crate::store::vault::ObjectVersion;

/// A WAL file in one store, with the version that was stored first.
struct Found<'a> {
    stored: Stored,
    original: &'a ObjectVersion,
    is_hidden: bool,
}

/// The files among `all`, except deleted ones that have a visible file of the same name.
fn files(all: &[ObjectVersion]) -> Vec<Found<'_>> {
    let found = by_key(all).filter_map(|versions| {
        let original = versions.iter().rfind(|one| !one.is_marker)?;
        Some(Found { stored: Stored::parse(&original.key)?, original, is_hidden: versions[0].is_marker })
    });
    let mut found: Vec<Found<'_>> = found.collect();
    let name = |one: &Found<'_>| (one.stored.system, one.stored.name.clone());
    let in_sight: HashSet<(u64, String)> = found.iter().filter(|one| !one.is_hidden).map(name).collect();
    found.retain(|one| !one.is_hidden || !in_sight.contains(&name(one)));
    found
}

/// Whether `version` does not belong to the repository, such as a planted object that `recover` has hidden.
pub(super) fn is_junk(place: &Place, keyring: &Keyring, version: &ObjectVersion) -> bool {
    let Some(vault) = place.client.store().vault() else { return false };
    let body = place.client.finish(vault.get_version(&version.key, &version.id, limits::SEGMENT_MAX_BYTES));
    body.is_ok_and(|body| verdict(keyring, &|_| None, &version.key, &body) == Verdict::Bad)
}

/// The hidden files among the versions `all` that a recovery window needs.
pub(super) fn needed(
    place: &Place,
    all: &[ObjectVersion],
    (repository, kept): (&Repository, &Kept),
) -> Result<Vec<Key>, LockError> {
    let mut files = files(all);
    if !files.iter().any(|one| one.is_hidden) {
        return Ok(Vec::new());
    }
    // A timeline history file never expires, and a hidden one cannot be read.
    let is_history = |one: &Found<'_>| matches!(one.stored.file, File::History(_));
    let listed = files.iter().filter(|one| !one.is_hidden || !is_history(one));
    let listed = listed.map(|one| ObjectMeta { key: one.stored.key.clone(), size: 0, modified: None });
    let needed = kept.needed_log(Log::among(repository, listed)?);
    files.retain(|one| one.is_hidden && (is_history(one) || needed.contains(&one.stored.key)));
    files.retain(|one| !is_junk(place, repository.keyring(), one.original));
    Ok(files.into_iter().map(|one| one.stored.key).collect())
}

/// The name of the newest segment of the cluster `system`, if it is hidden in every store that has had it. `prune`
/// never deletes the end of the WAL.
pub fn end(places: &[Place], repository: &Repository, system: u64) -> Result<Option<String>, LockError> {
    let prefix = format!("{}{system}/", ObjectKind::Log.prefix());
    let is_segment = |stored: &Stored| matches!(stored.file, File::Segment(_));
    let mut newest = None;
    for place in places {
        let all = contents::listed(place, &prefix)?.unwrap_or_default();
        let mut files = files(&all);
        files.retain(|one| is_segment(&one.stored));
        let hidden = files.iter().rev().take_while(|one| one.is_hidden);
        let mut sound = hidden.filter(|one| !is_junk(place, repository.keyring(), one.original));
        newest = newest.max(sound.next().map(|one| one.stored.name.clone()));
    }
    let Some(name) = newest else { return Ok(None) };
    let log = Log::load(repository, system)?;
    let is_last = log.files.iter().all(|(stored, _)| !is_segment(stored) || stored.name < name);
    Ok(is_last.then_some(name))
}
