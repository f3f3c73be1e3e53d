//! Chooses the snapshot for a name, and checks that its tree can be read.
//!
//! A snapshot's record may be intact while its tree is lost. Such a snapshot is skipped.

pub mod path;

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
    let read_full_list = || SnapshotList::read_for(client, keyring, std::slice::from_ref(name));
    let mut snapshot_list = SnapshotList::read_to_choose(client, keyring, name, filter, now)?;
    loop {
        let chosen = match snapshot_list.choose(name, filter, now) {
            Err(_) if snapshot_list.is_partial => {
                snapshot_list = read_full_list()?;
                continue;
            }
            chosen => chosen?,
        };
        context.repository.expect_snapshot(chosen.snapshot.id);
        let (id, host) = (chosen.snapshot.id, chosen.snapshot.host.clone());
        match context.read_tree(b"", &root_of(&chosen.snapshot)?) {
            Err(error) if error.is_localized_damage() && snapshot_list.is_partial => {
                snapshot_list = read_full_list()?
            }
            Err(error) if error.is_localized_damage() => {
                snapshot_list.snapshots.retain(|snapshot| snapshot.id != id);
                snapshot_list.unreadable.push(UnreadableRecord {
                    id,
                    host,
                    reason: chain(&error),
                    is_withheld: false,
                    is_key_too_old: false,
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
        let lost_before = lost.len();
        for snapshot in snapshot_list.newest_of_each(now) {
            if readable.contains(&snapshot.id) || !is_wanted(snapshot) {
                continue;
            }
            match check_readable(context, snapshot) {
                Err(error) if error.is_localized_damage() || error.kind() == ErrorKind::Damage => {
                    lost.push((snapshot.clone(), chain(&error)));
                }
                checked => {
                    checked?;
                    readable.insert(snapshot.id);
                }
            }
        }
        if lost.len() == lost_before {
            return Ok(lost);
        }
        snapshot_list.snapshots.retain(|one| !lost[lost_before..].iter().any(|(lost, _)| lost.id == one.id));
    }
}

/// Fails if the directory of a source or of a dump cannot be read.
fn check_readable(context: &BrowseContext<'_>, snapshot: &Snapshot) -> Result<(), BrowseError> {
    context.repository.expect_snapshot(snapshot.id);
    let root = root_of(snapshot)?;
    context.read_tree(b"", &root)?;
    let dumps = snapshot.attachments.iter().map(|one| one.path.clone().into());
    let mut lookup_cache = LookupCache::default();
    for path in snapshot.source_paths().into_iter().chain(dumps).filter(|path| path.is_absolute()) {
        let found = match lookup_cache.find(&root, bytes_of(&path), |list| context.read_tree(b"", list)) {
            Some(found) => Ok(found.entry),
            None => look_up(context, &root, &SnapPath::parse(bytes_of(&path))?),
        };
        match found {
            Ok(Some(entry)) if entry.kind == EntryKind::Dir => {
                context.read_tree(bytes_of(&path), &entry.chunks)?;
            }
            // An absent path is not damage: the snapshot records its own missing sources.
            Ok(_) | Err(BrowseError::NotFound { .. } | BrowseError::NotDirectory { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Like `choose`, for overwriting this machine's files: the host filter defaults to `own_hosts`.
pub fn choose_for_this_host(
    context: &BrowseContext<'_>,
    name: &SnapshotName,
    filter: &SnapshotFilter,
    own_hosts: &[String],
    now: Timestamp,
) -> Result<ChosenSnapshot, BrowseError> {
    if matches!(name.base, SnapshotSelector::Id(_)) || name.host.is_some() || !filter.hosts.is_empty() {
        return choose(context, name, filter, now);
    }
    let own_filter = SnapshotFilter { hosts: own_hosts.to_vec(), ..filter.clone() };
    let failure = match choose(context, name, &own_filter, now) {
        Ok(chosen) => return Ok(chosen),
        Err(failure) => failure,
    };
    let has_own_snapshot = choose(context, &SnapshotName::LATEST, &own_filter, now).is_ok();
    match choose(context, name, filter, now) {
        Ok(other) if !has_own_snapshot && !own_filter.matches_host(&other.snapshot.host) => {
            let (spec, host) = (name.to_string(), other.snapshot.host);
            let qualified_name = SnapshotName { host: Some(host.clone()), ..name.clone() }.to_string();
            Err(SnapshotError::OtherHost {
                spec,
                host,
                local_host: own_hosts.join(", "),
                full_spec: qualified_name,
            }
            .into())
        }
        _ => Err(failure),
    }
}
