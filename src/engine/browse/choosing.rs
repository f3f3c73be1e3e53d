//! Chooses the snapshot for a name, and checks that its tree can be read.
//!
//! A snapshot's record may be intact while its tree is lost. Such a snapshot is skipped.

use std::collections::HashSet;

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::time::Timestamp;
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::reading::{Reading, root_of};
use crate::browse::walk::look_up;
use crate::repo::snapshot::choose::name::{Base, Filter, SnapshotName};
use crate::repo::snapshot::choose::{self, Chosen, SnapshotList, Unreadable};
use crate::repo::snapshot::{Snapshot, SnapshotError};
use crate::repo::tree::EntryKind;
use crate::repo::tree::lookup::Shortcut;
use crate::sys::exact_path::bytes_of;

/// Like `repo::snapshot::choose`, but skips snapshots whose root is unreadable, unless `name` is an id.
pub fn choose(
    reading: &Reading<'_>,
    name: &SnapshotName,
    filter: &Filter,
    now: Timestamp,
) -> Result<Chosen, BrowseError> {
    let repository = reading.repository.repository();
    let (client, keyring) = (repository.client(), repository.keyring());
    if matches!(name.base, Base::Id(_)) {
        let chosen = choose::choose(client, keyring, name, filter, now)?;
        reading.repository.expect_snapshot(chosen.snapshot.id);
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
        reading.repository.expect_snapshot(chosen.snapshot.id);
        let (id, host) = (chosen.snapshot.id, chosen.snapshot.host.clone());
        match reading.tree(b"", &root_of(&chosen.snapshot)?) {
            Err(error) if error.is_partial() && snapshot_list.is_partial => snapshot_list = read_whole()?,
            Err(error) if error.is_partial() => {
                snapshot_list.snapshots.retain(|snapshot| snapshot.id != id);
                snapshot_list.unreadable.push(Unreadable {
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
pub fn leave_unreadable(
    reading: &Reading<'_>,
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
            match look_at(reading, one) {
                Err(error) if error.is_partial() || error.kind() == ErrorKind::Damage => {
                    lost.push((one.clone(), chain(&error)));
                }
                looked => {
                    looked?;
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
fn look_at(reading: &Reading<'_>, snapshot: &Snapshot) -> Result<(), BrowseError> {
    reading.repository.expect_snapshot(snapshot.id);
    let root = root_of(snapshot)?;
    reading.tree(b"", &root)?;
    let dumps = snapshot.attachments.iter().map(|one| one.path.clone().into());
    let mut shortcut = Shortcut::default();
    for path in snapshot.source_paths().into_iter().chain(dumps).filter(|path| path.is_absolute()) {
        let found = match shortcut.find(&root, bytes_of(&path), |list| reading.tree(b"", list)) {
            Some(found) => Ok(found.entry),
            None => look_up(reading, &root, &SnapPath::parse(bytes_of(&path))?),
        };
        match found {
            Ok(Some(entry)) if entry.kind == EntryKind::Dir => {
                reading.tree(bytes_of(&path), &entry.chunks)?;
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
    reading: &Reading<'_>,
    name: &SnapshotName,
    filter: &Filter,
    own: &[String],
    now: Timestamp,
) -> Result<Chosen, BrowseError> {
    if matches!(name.base, Base::Id(_)) || name.host.is_some() || !filter.hosts.is_empty() {
        return choose(reading, name, filter, now);
    }
    let owned = Filter { hosts: own.to_vec(), ..filter.clone() };
    let failure = match choose(reading, name, &owned, now) {
        Ok(chosen) => return Ok(chosen),
        Err(failure) => failure,
    };
    let has_own = choose(reading, &SnapshotName::LATEST, &owned, now).is_ok();
    match choose(reading, name, filter, now) {
        Ok(other) if !has_own && !owned.fits_host(&other.snapshot.host) => {
            let (spec, host) = (name.to_string(), other.snapshot.host);
            let full = SnapshotName { host: Some(host.clone()), ..name.clone() }.to_string();
            Err(SnapshotError::Foreign { spec, host, own: own.join(", "), full }.into())
        }
        _ => Err(failure),
    }
}
