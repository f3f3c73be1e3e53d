//! Chooses the snapshot for a name, and checks that its tree can be read.
//!
//! A snapshot's record may be intact while its tree is lost. Such a snapshot is skipped.

use std::collections::HashSet;

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::time::Timestamp;
use crate::browse::browse_context::{BrowseContext, root_of};
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::walk::look_up;
use crate::repo::snapshot::choose::name::{SnapshotFilter, SnapshotName, SnapshotSelector};
use crate::repo::snapshot::choose::{self, ChosenSnapshot, SnapshotList, UnreadableRecord};
use crate::repo::snapshot::{Snapshot, SnapshotError};
use crate::repo::tree::EntryKind;
use crate::repo::tree::lookup::LookupCache;
use crate::sys::exact_path::bytes_of;

/// Like `repo::snapshot::choose`, but skips snapshots whose root is unreadable, unless `name` is an id.
pub fn choose(
    context: &BrowseContext<'_>,
    name: &SnapshotName,
    filter: &SnapshotFilter,
    now: Timestamp,
) -> Result<ChosenSnapshot, BrowseError> {
    let repository = context.repository.repository();
    let (client, keyring) = (repository.client(), repository.keyring());
    if matches!(name.base, SnapshotSelector::Id(_)) {
        let chosen = choose::choose(client, keyring, name, filter, now)?;
        context.repository.expect_snapshot(chosen.snapshot.id);
        return Ok(chosen);
    }
    let read_whole = || SnapshotList::read_for(client, keyring, std::slice::from_ref(name));
    let mut snapshot_list = SnapshotList::read_to_choose(client, keyring, name, filter, now)?;
    loop {
        let chosen = match snapshot_list.choose(name, filter, now) {
            Err(_) if snapshot_list.is_partial => {
                snapshot_list = read_whole()?;
                continue;
            }
            chosen => chosen?,
        };
        context.repository.expect_snapshot(chosen.snapshot.id);
        let (id, host) = (chosen.snapshot.id, chosen.snapshot.host.clone());
        match context.tree(b"", &root_of(&chosen.snapshot)?) {
            Err(error) if error.is_partial() && snapshot_list.is_partial => snapshot_list = read_whole()?,
            Err(error) if error.is_partial() => {
                snapshot_list.snapshots.retain(|snapshot| snapshot.id != id);
                snapshot_list.unreadable.push(UnreadableRecord {
                    id,
                    host,
                    why: chain(&error),
                    is_withheld: false,
                    lacks_key: false,
                });
            }
            read => {
                read?;
                return Ok(chosen);
            }
        }
    }
}

/// Drops unreadable snapshots until the newest of each job that `is_wanted` is readable. Returns the dropped
/// snapshots with the reasons.
pub fn drop_unreadable(
    context: &BrowseContext<'_>,
    snapshot_list: &mut SnapshotList,
    now: Timestamp,
    is_wanted: impl Fn(&Snapshot) -> bool,
) -> Result<Vec<(Snapshot, String)>, BrowseError> {
    let (mut readable, mut lost) = (HashSet::new(), Vec::new());
    loop {
        let before = lost.len();
        for one in snapshot_list.newest_of_each(now) {
            if readable.contains(&one.id) || !is_wanted(one) {
                continue;
            }
            match check_readable(context, one) {
                Err(error) if error.is_partial() || error.kind() == ErrorKind::Damage => {
                    lost.push((one.clone(), chain(&error)));
                }
                checked => {
                    checked?;
                    readable.insert(one.id);
                }
            }
        }
        if lost.len() == before {
            return Ok(lost);
        }
        snapshot_list.snapshots.retain(|one| !lost[before..].iter().any(|(lost, _)| lost.id == one.id));
    }
}

/// Fails if the directory of a source or of a dump cannot be read.
fn check_readable(context: &BrowseContext<'_>, snapshot: &Snapshot) -> Result<(), BrowseError> {
    context.repository.expect_snapshot(snapshot.id);
    let root = root_of(snapshot)?;
    context.tree(b"", &root)?;
    let dumps = snapshot.attachments.iter().map(|one| one.path.clone().into());
    let mut lookup_cache = LookupCache::default();
    for path in snapshot.source_paths().into_iter().chain(dumps).filter(|path| path.is_absolute()) {
        let found = match lookup_cache.find(&root, bytes_of(&path), |list| context.tree(b"", list)) {
            Some(found) => Ok(found.entry),
            None => look_up(context, &root, &SnapPath::parse(bytes_of(&path))?),
        };
        match found {
            Ok(Some(entry)) if entry.kind == EntryKind::Dir => {
                context.tree(bytes_of(&path), &entry.chunks)?;
            }
            // An absent path is not damage: the snapshot records its own missing sources.
            Ok(_) | Err(BrowseError::NotFound { .. } | BrowseError::NotDirectory { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Like `choose`, for overwriting this machine's files: the host filter defaults to `own`.
pub fn choose_own(
    context: &BrowseContext<'_>,
    name: &SnapshotName,
    filter: &SnapshotFilter,
    own: &[String],
    now: Timestamp,
) -> Result<ChosenSnapshot, BrowseError> {
    if matches!(name.base, SnapshotSelector::Id(_)) || name.host.is_some() || !filter.hosts.is_empty() {
        return choose(context, name, filter, now);
    }
    let owned = SnapshotFilter { hosts: own.to_vec(), ..filter.clone() };
    let failure = match choose(context, name, &owned, now) {
        Ok(chosen) => return Ok(chosen),
        Err(failure) => failure,
    };
    let has_own = choose(context, &SnapshotName::LATEST, &owned, now).is_ok();
    match choose(context, name, filter, now) {
        Ok(other) if !has_own && !owned.matches_host(&other.snapshot.host) => {
            let (spec, host) = (name.to_string(), other.snapshot.host);
            let full = SnapshotName { host: Some(host.clone()), ..name.clone() }.to_string();
            Err(SnapshotError::Foreign { spec, host, own: own.join(", "), full }.into())
        }
        _ => Err(failure),
    }
}
